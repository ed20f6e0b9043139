/*
 * host recover: recovers a cluster that has permanently lost quorum. The node
 * of this host continues as a cluster of one member, which the others join.
 * With --join the node gives up the separate cluster that it belongs to, and
 * joins that of the other hosts. The kit has it as cofre-recover. Without --yes
 * it only prints what it would do.
 *
 * A login needs a leader, so the members are known from the data directory and
 * from their metrics.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <math.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/container.h"
#include "base/file.h"
#include "base/text.h"
#include "host.h"
#include "proto/findings.pb-c.h"
#include "replica/replica.h"

enum { SURVEYS_MAX = 5, INTERVAL_MS = 2000 };

struct recover_member {
    uint64_t id;
    const char *name;
    bool is_voter, is_standby, answers, has_leader;
    bool hides_log;       /* it runs, but reports no last log index */
    bool lacks_store;     /* it waits for the store of another member */
    bool has_witness;     /* its cluster has or needs a witness */
    uint64_t term, index; /* position of the last log entry */
    double lag_s;         /* of a standby; -1 or infinite: not known */
};

struct recover_survey {
    struct recover_member list[MEMBERS_MAX];
    size_t count;
};

/* ---- the members ---- */

/* A member that has moved is not at its listed client URL, and without a leader
 * the list cannot change. The node of this host may still have its report. */
static void recover_add_reports(struct cli *x, struct recover_survey *s)
{
    Pbf__ListRequest request = PBF__LIST_REQUEST__INIT;
    struct cofre_reply *reply = NULL;
    if (x->client == NULL) {
        return;
    }
    /* Reports need a login if there are users, and cofre 0.1 has none. */
    if (cli_try_call(x->client, &request.base, &reply) != COFRE_OK) {
        cofre_close(x->client);
        x->client = NULL;
        return;
    }
    const Pbf__ListResponse *all = CLI_MESSAGE(Pbf__ListResponse, reply);
    for (size_t i = 0; i < all->n_members; i++) {
        const Pbf__Member *m = all->members[i];
        for (struct recover_member *r = s->list; r < s->list + s->count; r++) {
            if (r->id == m->id && m->last_index && m->silent_s == 0) {
                r->has_leader =
                    r->answers ? r->has_leader : all->tolerated_failures >= 0;
                r->answers = true;
                r->term = m->last_term;
                r->index = m->last_index;
            }
        }
    }
    cofre_reply_free(reply);
}

static uint64_t recover_id_of(struct buf *metrics)
{
    return cli_metric_id(buf_text(metrics), "etcd_server_id", "server_id");
}

static void recover_read_state(struct buf *metrics, struct recover_member *ret)
{
    const char *text = buf_text(metrics);
    char lag[80];
    snprintf(lag, sizeof lag,
             "cofre_standby_lag_seconds{member_id=\"%" PRIx64 "\"}", ret->id);
    ret->lag_s = cli_metric(text, lag);
    double term = cli_metric(text, "cofre_raft_last_log_term");
    double index = cli_metric(text, "cofre_raft_last_log_index");
    ret->answers = term >= 0 && index >= 0;
    ret->hides_log = !ret->answers;
    ret->term = ret->answers ? (uint64_t)term : 0;
    ret->index = ret->answers ? (uint64_t)index : 0;
    ret->has_leader = cli_metric(text, "etcd_server_has_leader") > 0;
    ret->has_witness = cli_metric(text, "cofre_witness_available") >= 0;
    ret->lacks_store =
        cli_metric(text, "cofre_store_damaged") > 0 &&
        cli_metric(text, "etcd_debugging_mvcc_current_revision") <= 1;
}

/* Requests the metrics of the other members, at all their URLs. */
static void recover_ask_others(struct cli *x, const struct members *all,
                               uint64_t self, struct recover_survey *s)
{
    struct cli_metrics list[MEMBERS_MAX * MEMBER_URLS_MAX];
    struct buf answers[MEMBERS_MAX * MEMBER_URLS_MAX];
    struct recover_member *owners[MEMBERS_MAX * MEMBER_URLS_MAX];
    const struct member *own = members_find(all, self);
    size_t count = 0;
    for (uint32_t i = 0; i < all->count; i++) {
        const struct member *m = &all->list[i];
        for (uint32_t k = 0; m != own && k < m->client_url_count;
             k++, count++) {
            buf_init(&answers[count], CLI_METRICS_MAX);
            list[count] =
                (struct cli_metrics){m->client_urls[k], &answers[count]};
            owners[count] = &s->list[i];
        }
    }
    /* A lost site drops packets, and its standby has already waited for it. */
    cli_read_all_metrics(x, list, count,
                         own && own->is_standby
                             ? (uint64_t)pflag_int(&x->flags, "dial-timeout") /
                                   1000000
                             : cli_metrics_timeout_ms(x));
    for (size_t i = 0; i < count; i++) {
        /* Another member may have that URL now. */
        if (recover_id_of(&answers[i]) == owners[i]->id) {
            recover_read_state(&answers[i], owners[i]);
        }
        buf_release(&answers[i]);
    }
}

static void recover_read_members(struct cli *x, const struct host_node *h,
                                 struct members *ret)
{
    const char *path = host_path(x, h, "member/members");
    struct buf json = BUF_INIT(MEMBERS_JSON_MAX);
    int number = file_read(path, &json);
    if (number || members_from_json(buf_slice(&json), ret) != 0) {
        cli_exit(CLI_EXIT_IO,
                 "cannot read the members of this node's cluster: %s: %s", path,
                 number ? strerror(number) : "the file is damaged");
    }
    buf_release(&json);
}

/* Also sets h->id. */
static void recover_look(struct cli *x, struct host_node *h,
                         struct recover_survey *ret)
{
    struct members all;
    struct buf own = BUF_INIT(CLI_METRICS_MAX);
    size_t count;
    const char *own_url = cli_endpoints(x, &count)[0];
    h->id = cli_read_metrics(x, own_url, &own) == 0 ? recover_id_of(&own) : 0;
    if (h->id == 0) {
        cli_exit(CLI_EXIT_BAD_CONNECTION,
                 "the node on this host is not responding at %s, or does not "
                 "serve /metrics there",
                 own_url);
    }
    recover_read_members(x, h, &all);
    *ret = (struct recover_survey){0};
    for (uint32_t i = 0; i < all.count && i < MEMBERS_MAX; i++) {
        const struct member *m = &all.list[i];
        struct recover_member *r = &ret->list[ret->count++];
        r->id = m->id;
        r->name = arena_strdup(&x->flags.arena, m->name);
        r->is_voter = !m->is_learner;
        r->is_standby = m->is_standby;
        if (m->id == h->id) {
            recover_read_state(&own, r);
        }
    }
    recover_ask_others(x, &all, h->id, ret);
    buf_release(&own);
    members_release(&all);
    recover_add_reports(x, ret);
}

static bool recover_is_equal(const struct recover_survey *a,
                             const struct recover_survey *b)
{
    bool is_equal = a->count == b->count;
    for (size_t i = 0; is_equal && i < a->count; i++) {
        const struct recover_member *m = &a->list[i], *n = &b->list[i];
        is_equal = m->id == n->id && m->answers == n->answers &&
                   m->hides_log == n->hides_log &&
                   m->has_leader == n->has_leader && m->term == n->term &&
                   m->index == n->index;
    }
    return is_equal;
}

/* A standby that has just stopped may be restarting for its own takeover. */
static void recover_keep_standbys(const struct recover_survey *before,
                                  struct recover_survey *s)
{
    for (size_t i = 0; i < s->count && i < before->count; i++) {
        const struct recover_member *m = &before->list[i];
        if (m->is_standby && m->id == s->list[i].id && !s->list[i].answers) {
            s->list[i] = *m;
        }
    }
}

/* Returns the first survey that equals the previous one, or the last. A single
 * one can be wrong: a node reports a dead leader until its election timeout,
 * and a busy node may not respond in time. */
static void recover_look_twice(struct cli *x, struct host_node *h,
                               struct recover_survey *ret)
{
    struct recover_survey before;
    uint64_t began_ms = clock_now_ns() / 1000000;
    recover_look(x, h, ret);
    for (int i = 1; i < SURVEYS_MAX; i++) {
        before = *ret;
        uint64_t took_ms = clock_now_ns() / 1000000 - began_ms;
        usleep(took_ms < INTERVAL_MS ? (INTERVAL_MS - took_ms) * 1000 : 0);
        began_ms = clock_now_ns() / 1000000;
        recover_look(x, h, ret);
        recover_keep_standbys(&before, ret);
        if (recover_is_equal(&before, ret)) {
            return;
        }
    }
}

/* ---- the checks ---- */

static bool recover_has_more(const struct recover_member *a,
                             const struct recover_member *b)
{
    return a->term > b->term || (a->term == b->term && a->index > b->index);
}

static void recover_print_longer_logs(const struct recover_survey *s,
                                      const struct recover_member *self)
{
    for (size_t i = 0; i < s->count; i++) {
        const struct recover_member *m = &s->list[i];
        if (m->answers && recover_has_more(m, self)) {
            printf(
                "%s has a longer log, but %s. Its later writes will be lost.\n",
                m->name, m->lacks_store ? "has no store" : "is a learner");
        }
    }
}

/* Exits the process unless this standby has the best data that is left. Equal
 * logs are usual, and the lowest ID then wins, because the command may be run
 * on all hosts at once. */
static void recover_check_standby(const struct recover_survey *s,
                                  const struct recover_member *self)
{
    const struct recover_member *best = self;
    for (size_t i = 0; i < s->count; i++) {
        const struct recover_member *m = &s->list[i];
        if (m->is_standby && m->answers && !m->lacks_store &&
            (recover_has_more(m, best) ||
             (!recover_has_more(best, m) && m->id < best->id))) {
            best = m;
        }
    }
    if (best != self) {
        cli_exit(CLI_EXIT_ERROR, "%s has %s; run this command on that node",
                 best->name,
                 recover_has_more(best, self)
                     ? "more recent data"
                     : "the same data, and only one standby may take over");
    }
    if (self->lag_s < 0 || isinf(self->lag_s)) {
        puts("This standby does not know when it was last up to date. It may "
             "lack any write.");
    } else {
        char stamp[32];
        time_t at = (time_t)((double)clock_unix_s() - self->lag_s);
        strftime(stamp, sizeof stamp, "%Y-%m-%d %H:%M:%S UTC", gmtime(&at));
        printf(
            "This standby's copy is %.0f s old: it has all writes up to %s.\n",
            self->lag_s, stamp);
    }
    puts("Stop or isolate the main site first. If it still runs, both sites "
         "will accept writes,\n"
         "and a lock can have a holder at each.");
}

/* Hosts that have bootstrapped a new cluster have the IDs of the old one, so
 * their leader may not be this standby's. */
static void recover_refuse_working(const struct recover_survey *s,
                                   const struct host_node *h,
                                   const struct recover_member *working)
{
    for (const struct recover_member *m = s->list; m < s->list + s->count;
         m++) {
        if (m->id == h->id && m->is_standby && !m->has_leader &&
            working->is_voter) {
            cli_exit(CLI_EXIT_ERROR,
                     "%s has a leader, but this standby is not following it; "
                     "check the standby's log. If the main site has lost its "
                     "data and formed a new cluster, stop it and run this "
                     "command again",
                     working->name);
        }
    }
    cli_exit(CLI_EXIT_ERROR, "the cluster has a leader and is working; "
                             "there is nothing to recover");
}

/* Exits the process unless this node may continue alone: there is no leader, no
 * majority of the voters responds, and no voter with a store has a log that is
 * more up to date by Raft's rule. */
static void recover_check(const struct recover_survey *s,
                          const struct host_node *h)
{
    const struct recover_member *self = NULL, *best = NULL;
    const struct recover_member *unknown = NULL;
    size_t voters = 0, alive = 0;
    for (size_t i = 0; i < s->count; i++) {
        const struct recover_member *m = &s->list[i];
        /* An ordinary learner does not notice that its leader is gone. */
        if (m->has_leader && (m->is_voter || m->is_standby)) {
            recover_refuse_working(s, h, m);
        }
        voters += m->is_voter;
        alive += m->is_voter && (m->answers || m->hides_log);
        unknown = m->is_voter && m->hides_log && !m->answers ? m : unknown;
        self = m->id == h->id ? m : self;
        if (m->is_voter && m->answers && !m->lacks_store &&
            (best == NULL || recover_has_more(m, best))) {
            best = m;
        }
    }
    /* A witness stays alongside an odd number of voters until all respond. */
    if (alive * 2 > voters + (self && self->has_witness)) {
        cli_exit(CLI_EXIT_ERROR,
                 "%zu of %zu voting members are responding, which is a quorum. "
                 "Check whether a network or disk problem is preventing them "
                 "from electing a leader. If their logs report that they have "
                 "committed different entries, first run cofre-recover --join "
                 "on the hosts whose data you want to discard",
                 alive, voters);
    }
    if (self == NULL || !self->answers) {
        cli_exit(CLI_EXIT_ERROR, "this node is not a member, or does not "
                                 "report its last log position");
    } else if (unknown) {
        cli_exit(
            CLI_EXIT_ERROR,
            "%s is running and may have more writes, but does not report its "
            "last log position. Start this version of cofre on its data "
            "directory and try again, or stop it to discard those writes",
            unknown->name);
    } else if (self->lacks_store) {
        cli_exit(CLI_EXIT_ERROR,
                 "this node has lost its store; run this command on %s",
                 best ? best->name
                      : "a node that still has one, or restore a backup");
    } else if (best && !self->is_voter) {
        cli_exit(CLI_EXIT_ERROR,
                 self->is_standby
                     ? "%s is still running at the main site; run this command "
                       "there, or stop that node first"
                     : "this node is a learner; run this command on %s",
                 best->name);
    } else if (best && recover_has_more(best, self)) {
        cli_exit(CLI_EXIT_ERROR,
                 "%s has more recent data; run this command on that node",
                 best->name);
    } else if (self->is_standby) {
        recover_check_standby(s, self);
    }
    printf("%zu of %zu voting members are responding. Quorum is lost, so the "
           "cluster cannot accept writes.\n",
           alive, voters);
    recover_print_longer_logs(s, self);
}

static void recover_print_names(const struct recover_survey *s, bool answers,
                                uint64_t but, const char *before,
                                const char *after)
{
    bool is_first = true;
    for (size_t i = 0; i < s->count; i++) {
        const struct recover_member *m = &s->list[i];
        if (m->answers == answers && m->id != but) {
            printf("%s%s", is_first ? before : " ", m->name[0] ? m->name : "-");
            is_first = false;
        }
    }
    printf("%s", is_first ? "" : after);
}

/* ---- the change ---- */

static void recover_mark(struct cli *x, const struct host_node *h,
                         const char *name, const char *text)
{
    host_put(x, h, name, slice_str(text));
    if (kill(h->process, SIGTERM) != 0) {
        cli_exit(CLI_EXIT_IO, "%s: %s", h->data_dir, strerror(errno));
    }
}

/* False: the node serves no snapshot, and x->client has the cause. */
static bool recover_save(struct cli *x, const char *path)
{
    Pb__StatusRequest request = PB__STATUS_REQUEST__INIT;
    x->client = cli_open_one(x, pflag_text(&x->flags, "endpoints"));
    if (cofre_login(x->client) != COFRE_OK ||
        cli_try_call(x->client, &request.base, NULL) != COFRE_OK) {
        return false;
    }
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0) {
        cli_exit(CLI_EXIT_IO, "%s: %s", path, strerror(errno));
    }
    cofre_stream_without_leader(x->client);
    cofre_set_call_timeout(x->client, 0);
    bool is_saved = cofre_snapshot(x->client, fd, NULL, NULL, NULL) == COFRE_OK;
    if (!is_saved) {
        unlink(path);
    } else if (fsync(fd) != 0) {
        cli_exit(CLI_EXIT_IO, "%s: %s", path, strerror(errno));
    }
    close(fd);
    return is_saved;
}

/* The node may be one that cannot serve clients. Its next start keeps the old
 * files in any case. */
static void recover_join(struct cli *x)
{
    struct host_node h;
    char time_text[TEXT_STAMP_SIZE];
    host_find_local(x, &h);
    if (!pflag_bool(&x->flags, "yes")) {
        printf(
            "This node will abandon its own cluster and join the cluster of "
            "the other hosts.\nIts data will be saved in %s first.\nNothing "
            "has been changed. To proceed, run: cofre-recover --join --yes\n",
            h.data_dir);
        return;
    }
    text_stamp(clock_unix_s(), time_text);
    const char *backup = arena_printf(&x->flags.arena, "%s/separate-%s.db",
                                      h.data_dir, time_text);
    if (recover_save(x, backup)) {
        printf("The data has been saved to %s.\n", backup);
    } else {
        printf("No snapshot was saved: %s\nThe node will keep its old files in "
               "%s/member.removed-<time>.\n",
               cli_error_text(x->client, &x->flags.arena), h.data_dir);
    }
    recover_mark(x, &h, "yields", "by command\n");
    puts(
        "The node is restarting and will join the cluster of the other hosts.");
}

void host_run_recover(struct cli *x, int argc, char **argv)
{
    struct host_node h;
    struct recover_survey s;
    if (argc) {
        cli_refuse_usage(
            x, "this command takes no arguments, only --join and --yes");
    }
    cli_begin(x, CLI_TEXT_ONLY);
    if (pflag_bool(&x->flags, "join")) {
        recover_join(x);
        return;
    }
    host_find_local(x, &h);
    x->client = cli_open_one(x, pflag_text(&x->flags, "endpoints"));
    recover_look_twice(x, &h, &s);
    recover_check(&s, &h);
    recover_print_names(&s, false, 0, "Lost: ", "\n");
    printf("This node will continue as a single-member cluster, with "
           "everything in its log");
    recover_print_names(&s, true, h.id, "; ", " will join it");
    printf(
        ".\nWrites acknowledged only by the lost nodes will be lost. If enough "
        "of those nodes\ncan still be started, start them instead.\n");
    if (pflag_bool(&x->flags, "yes")) {
        recover_mark(x, &h, CONTAINER_RECOVER, "");
        puts("The node is restarting. Nodes without data will join "
             "automatically.");
    } else {
        puts("Nothing has been changed. To proceed, run: cofre-recover --yes");
    }
}
