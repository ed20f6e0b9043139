/*
 * --initial-cluster-state=auto: a host without data collects the reports of the
 * expected hosts, and does what formation_decide() returns, until it can start.
 * In the meantime it responds to the others on its peer URLs.
 */
#include "form.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/err.h"
#include "base/file.h"
#include "base/log.h"
#include "base/text.h"
#include "boot.h"
#include "server/aside/aside.h"
#include "server/listeners/certificates.h"
#include "server/listeners/listen.h"
#include "server/member/state.h"
#include "server/neighbours/neighbours.h"
#include "server/peers/fetch.h"
#include "server/process/restart.h"
#include "server/repair/replace.h"

enum {
    REQUEST_MS = 2000,
    PAUSE_MS = 500,
    /* The wait can last for days, so the pause becomes longer. */
    PAUSE_LONG_MS = 2000,
    ROUNDS_SHORT = 100,
    WHY_MAX = 64 << 10,
};

/* ---- the expected hosts ---- */

/* Sets --initial-cluster to the expected hosts, with this one at the URLs that
 * it advertises. */
static void form_list_hosts(struct config *c)
{
    struct buf list = BUF_INIT(SIZE_MAX);
    char *copy = mem_strdup(c->initial_cluster), *rest = copy;
    size_t name_size = strlen(c->name);
    for (char *entry; (entry = strsep(&rest, ",")) != NULL;) {
        entry += strspn(entry, " \t\r\n");
        bool is_own =
            strncmp(entry, c->name, name_size) == 0 && entry[name_size] == '=';
        if (entry[0] && !is_own) {
            buf_printf(&list, "%s%s", list.size ? "," : "", entry);
        }
    }
    char *own = config_own_entry(c);
    buf_printf(&list, "%s%s", list.size ? "," : "", own);
    free(own);
    free(copy);
    free(c->initial_cluster);
    c->initial_cluster = buf_detach_text(&list);
}

/* The program of NODE_RESTORE_PROGRAM sets this variable to "REVISION TIME"
 * when it has read the backups. If it is set, the program restores them. */
static struct formation_backup form_read_backup(void)
{
    const char *text = getenv("COFRE_RESTORE_STATE");
    struct formation_backup b = {.state = FORMATION_BACKUP_UNREAD};
    if (text && text[0]) {
        char *time_text;
        b.state = FORMATION_BACKUP_READ;
        b.revision = strtoll(text, &time_text, 10);
        b.time_s = strtoll(time_text, NULL, 10);
    }
    return b;
}

static bool form_expects_name(const struct form *f, const char *name)
{
    for (uint32_t i = 0; i < f->expected.count; i++) {
        if (strcmp(f->expected.list[i].name, name) == 0) {
            return true;
        }
    }
    return false;
}

static void form_read_former(struct form *f)
{
    struct formation *s = &f->state;
    node_aside_read_members(f->node, &f->former);
    s->has_seen_standby = members_count_standbys(&f->former) > 0;
    if (f->expected.count == 1) {
        return;
    }
    uint32_t expected_count = 0, other_count = 0;
    for (uint32_t i = 0; i < f->former.count; i++) {
        const struct member *m = &f->former.list[i];
        bool is_expected = form_expects_name(f, m->name) ||
                           formation_find_host(&f->expected, m);
        expected_count += is_expected;
        other_count += !is_expected && m->name[0];
    }
    /* A list with new hosts reuses this one for another cluster. */
    s->has_moved_away = other_count && (s->has_seen_standby ||
                                        expected_count >= f->expected.count);
    members_release(&f->former);
}

static int form_begin(struct form *f)
{
    struct node *n = f->node;
    struct config *c = n->config;
    const char *why = NULL;
    bool is_made;
    int err = boot_discover(n);
    if (err) {
        return err;
    }
    form_list_hosts(c);
    if (node_expected_hosts(c, &f->expected, &why) != 0) {
        log_error("bootstrap failed", LOG_STR("error", why),
                  LOG_STR("initial-cluster", c->initial_cluster));
        return ERR_INVALID;
    }
    if (file_make_directory(c->data_dir, &is_made) != 0) {
        return boot_make_directories(n); /* logs the missing permission */
    }
    struct formation *s = &f->state;
    struct buf expects = BUF_INIT(WHY_MAX);
    /* Other parts of the state may be of data that an operator has deleted. The
     * bootstrap members of another list of hosts would give two clusters one
     * history. */
    if (n->state.phase != LIFECYCLE_REQUESTED) {
        const struct lifecycle old = n->state;
        n->state = (struct lifecycle){.volume = old.volume,
                                      .cluster_id = f->expected.cluster_id};
        if (old.cluster_id == 0 || old.cluster_id == f->expected.cluster_id) {
            n->state.bootstrap_members = old.bootstrap_members;
        }
    }
    n->state.volume = n->state.volume ? n->state.volume : node_random();
    s->bootstrap_members = n->state.bootstrap_members;
    s->volume = n->state.volume;
    s->expected = &f->expected;
    for (uint32_t i = 0; i < f->expected.count; i++) {
        if (strcmp(f->expected.list[i].name, c->name) == 0) {
            s->self = &f->expected.list[i];
        }
    }
    form_read_former(f);
    const char *restore = getenv(NODE_RESTORE);
    s->restores = restore && restore[0];
    s->backup = form_read_backup();
    if (strcmp(c->initial_cluster_token, FORMATION_DEFAULT_TOKEN) != 0) {
        s->token = c->initial_cluster_token;
    }
    /* cofre-start sets this variable, unless an even number is intended. */
    const char *count = getenv("COFRE_LISTED_COUNT");
    s->listed_count = count ? (uint32_t)strtoul(count, NULL, 10) : 0;
    formation_expect(&f->expected, c->initial_cluster_token, s->restores,
                     &expects);
    /* The other hosts then do not bootstrap either. */
    buf_append_str(&expects, s->has_moved_away
                                 ? "; its cluster has continued on other hosts"
                                 : "");
    s->expects = buf_detach_text(&expects);
    s->began_ms = loop_clock_ms(n->loop);
    return node_state_save(n);
}

static void form_release_reports(struct form *f)
{
    for (uint32_t i = 0; i < f->expected.count; i++) {
        formation_report_release(&f->reports[i]);
    }
    formation_report_release(&f->caller);
}

static void form_end(struct form *f)
{
    form_release_reports(f);
    boot_replace_end(f->replacing);
    members_release(&f->expected);
    members_release(&f->former);
    member_release(&f->caller_host);
    free(f->state.expects);
    free(f->replacing_list);
    free(f->logged);
}

/* ---- requests of other hosts ---- */

static void form_on_request(void *ctx, const char *method, const char *path,
                            struct slice body, struct peer_request *rq)
{
    struct form *f = ctx;
    if (strcmp(path, PEER_HOST_PATH) != 0) {
        /* A follower may still take this host for its leader, and would read
         * 404 as "lease not found". */
        bool is_lease = slice_starts(slice_str(path), slice_str("/leases"));
        peer_answer_text(rq, is_lease ? 503 : 404,
                         "this host has no data yet\n");
        return;
    }
    struct buf json = BUF_INIT(WHY_MAX);
    const struct formation_report r = {
        .state = FORMATION_WAITING,
        .process = f->node->host.process,
        .volume = f->state.volume,
        .expects = f->state.expects,
        .bootstrap_members = f->state.bootstrap_members,
        .backup = f->state.backup,
    };
    formation_report_encode(&r, &json);
    peer_answer(rq, 200, "application/json", buf_slice(&json));
    buf_release(&json);
}

static void form_on_called(void *ctx, const char *urls)
{
    struct form *f = ctx;
    struct url url;
    char *first = mem_printf("%.*s", (int)strcspn(urls, ","), urls);
    f->state.called_ms = loop_clock_ms(f->node->loop);
    if (url_parse(first, &url) == 0) {
        char *list[] = {url.text};
        member_release(&f->caller_host);
        f->caller_host = member_copy(&(struct member){
            .name = first, .peer_urls = list, .peer_url_count = 1});
    }
    free(first);
}

static struct tls *form_dial_tls(void *ctx, const struct url *url)
{
    const struct form *f = ctx;
    return node_dial_tls(f->node, url);
}

static int form_listen(struct form *f)
{
    struct node *n = f->node;
    const struct peer_config pc = {
        .loop = n->loop,
        .own_urls = n->config->initial_advertise_peer_urls.text,
        .snapshot_dir = n->paths.snap,
        .election_timeout_ms = n->config->election_timeout_ms,
        .read_timeout_ms = REQUEST_MS,
        .write_timeout_ms = REQUEST_MS,
        .callbacks = {.called = form_on_called,
                      .request = form_on_request,
                      .tls = form_dial_tls,
                      .ctx = f},
    };
    n->peers = peers_new(&pc);
    return node_listen_for_peers(n);
}

static void form_unlisten(struct node *n)
{
    node_unlisten(n);
    peers_free(n->peers);
    n->peers = NULL;
}

/* ---- reports of other hosts ---- */

struct form_request {
    struct form *form;
    struct formation_report *report;
    const struct member *host;
    uint32_t *left; /* requests without a response */
    bool is_second; /* GET /members, since it does not know PEER_HOST_PATH */
};

static void form_send(const struct form_request *q);

static const char *form_explain(int err)
{
    switch (err) {
    case ERR_NOT_FOUND:
        return "host name not found";
    case ERR_UNAVAILABLE:
        return "no DNS server responded";
    case ERR_TLS:
        return "TLS handshake failed; check that both hosts have certificates "
               "from the same CA";
    case ERR_UNSUPPORTED:
        return "its URL uses https://, but this host has no certificates";
    case ERR_PROTOCOL:
        return "another program is listening at that address";
    default:
        return NULL;
    }
}

static void form_read_members(struct formation_report *r, int status,
                              const char *cluster_id, struct slice body)
{
    if (status == 200 && members_from_json(body, &r->members) == 0 &&
        r->members.count) {
        r->state = FORMATION_MEMBER;
        r->members.cluster_id = strtoull(cluster_id, NULL, 16);
        r->has_leader = r->was_written = true;
    } else {
        const char *why = peer_explain_response(status, body);
        r->why = why ? why : form_explain(ERR_PROTOCOL);
    }
}

static void form_answered(void *ctx, int err, int status,
                          const char *cluster_id, struct slice body)
{
    struct form_request *q = ctx;
    struct formation_report *r = q->report;
    if (err) {
        r->why = form_explain(err);
    } else if (q->is_second) {
        form_read_members(r, status, cluster_id, body);
    } else if (status != 200 || formation_report_decode(body, r) != 0) {
        q->is_second = true;
        form_send(q);
        free(q);
        return;
    } else if (r->process == q->form->node->host.process) {
        formation_report_release(r);
        r->why = "its name or address points to this host";
    }
    if (--*q->left == 0) {
        loop_stop(q->form->node->loop);
    }
    free(q);
}

static void form_send(const struct form_request *q)
{
    struct form_request *copy = mem_alloc(sizeof *copy);
    *copy = *q;
    /* members_parse() has checked the URL. */
    node_get(q->form->node, q->host->peer_urls[0],
             q->is_second ? "/members" : PEER_HOST_PATH, REQUEST_MS,
             form_answered, copy);
}

/* A cluster does not connect to a host that it has removed. The host asks its
 * former members in turn, and keeps asking one that reports a leader. */
static void form_choose_former(struct form *f)
{
    for (uint32_t i = 0; i < f->former.count && !f->caller.has_leader; i++) {
        const struct member *m =
            &f->former.list[(f->state.rounds + i) % f->former.count];
        if (m->peer_url_count &&
            !member_has_url(f->state.self, m->peer_urls[0])) {
            member_release(&f->caller_host);
            f->caller_host = member_copy(m);
            f->state.has_former_members = true;
            return;
        }
    }
}

static void form_collect(struct form *f)
{
    uint32_t left = 0;
    form_choose_former(f);
    form_release_reports(f);
    for (uint32_t i = 0; i < f->expected.count; i++) {
        const struct member *host = &f->expected.list[i];
        if (host != f->state.self) {
            left++;
            form_send(&(struct form_request){.form = f,
                                             .report = &f->reports[i],
                                             .host = host,
                                             .left = &left});
        }
    }
    f->state.caller = f->caller_host.peer_url_count ? &f->caller : NULL;
    if (f->state.caller) {
        left++;
        form_send(&(struct form_request){.form = f,
                                         .report = &f->caller,
                                         .host = &f->caller_host,
                                         .left = &left});
    }
    if (left) {
        boot_run_loop(f->node);
    }
}

/* ---- decisions ---- */

/* Logs why this host waits, once for each reason. Takes over `why`. */
static void form_log(struct form *f, char *why)
{
    if (text_replace(&f->logged, why)) {
        log_warn(why);
    }
}

static int form_add(struct form *f, const struct formation_report *cluster,
                    bool is_standby)
{
    struct node *n = f->node;
    struct buf why = BUF_INIT(WHY_MAX);
    struct members all;
    uint64_t id;
    if (!f->has_asked) {
        f->has_asked = true;
        log_info(is_standby
                     ? "asking the cluster to add this host as a standby"
                     : "asking the cluster to add this host as a learner",
                 LOG_ID("cluster-id", cluster->members.cluster_id));
    }
    int err =
        form_add_member(n, &cluster->members, is_standby, &id, &all, &why);
    if (err == 0) {
        n->state.history = cluster->lineage.history;
        n->state.is_promoted = true;
        err = boot_make_directories(n);
        err = err ? err : replacement_note_added(n, &all, id);
        members_release(&all);
    } else {
        form_log(f, mem_printf("the cluster did not add this host: %s",
                               buf_text(&why)));
        err = ERR_AGAIN;
    }
    buf_release(&why);
    return err;
}

static int form_replace(struct form *f, const struct formation_decision *d)
{
    struct node *n = f->node;
    const struct members *ms = &d->cluster->members;
    struct buf list = BUF_INIT(WHY_MAX * MEMBERS_MAX);
    members_to_json(ms, &list);
    /* The requests go to the URLs in the list, which may change in the
     * meantime. */
    if (text_replace(&f->replacing_list, buf_detach_text(&list)) ||
        f->replacing == NULL) {
        int err = boot_make_directories(n);
        err = err ? err : replacement_write_members(n, ms);
        if (err) {
            return err;
        }
        n->id = d->old->id;
        n->cluster_id = ms->cluster_id;
        n->state.history = d->cluster->lineage.history;
        log_warn("data directory is empty; asking the cluster to replace this "
                 "member",
                 LOG_ID("lost-member-id", n->id),
                 LOG_ID("cluster-id", n->cluster_id));
        boot_replace_end(f->replacing);
        f->replacing = boot_replace_begin(
            n,
            "data directory is empty; this member is waiting to be replaced");
    }
    struct buf why = BUF_INIT(WHY_MAX);
    enum replace_result result =
        f->replacing ? boot_replace_round(f->replacing) : NOT_SUPPORTED;
    if (result == NOT_SUPPORTED &&
        form_remove_member(n, ms, d->old->id, &why) != 0) {
        form_log(f, mem_printf("the cluster did not remove the lost member: %s",
                               buf_text(&why)));
    }
    buf_release(&why);
    /* After a removal the next round adds this host. */
    return result == REPLACED ? 0 : result == NOT_STORED ? ERR_IO : ERR_AGAIN;
}

int boot_check_no_restore(void)
{
    const char *backup = getenv(NODE_RESTORE);
    const char *setting = backup && backup[0]
                              ? NODE_RESTORE
                              : getenv("COFRE_UNSUPPORTED_RESTORE");
    if (setting == NULL) {
        return 0;
    }
    log_error("this node has no data, and cannot restore the backup that a "
              "setting asks for",
              LOG_STR("setting", setting),
              LOG_STR("what-to-do",
                      "remove the setting, or run cofre-start with "
                      "COFRE_RESTORE=FILE and without a configuration file"));
    return ERR_INVALID;
}

static int form_found(struct form *f, const struct formation_decision *d)
{
    struct node *n = f->node;
    /* The report of a bootstrap member that has started; NULL: none has. */
    const struct formation_report *cluster = d->cluster;
    if (cluster == NULL && boot_check_no_restore() != 0) {
        return ERR_INVALID;
    }
    for (uint32_t i = 0; d->first_members && i < d->first_members->count; i++) {
        members_put(f->first_members, &d->first_members->list[i]);
        f->first_members->cluster_id = d->first_members->cluster_id;
    }
    log_info(cluster ? "starting as one of the initial members"
                     : "bootstrapping a new cluster",
             LOG_STR("initial-cluster", n->config->initial_cluster));
    n->state.history = cluster
                           ? cluster->lineage.history
                           : (struct history){history_id_of_bootstrap_members(
                                 &n->state.bootstrap_members)};
    n->state.is_promoted = false;
    int err = boot_make_directories(n);
    return err ? err : node_state_enter(n, LIFECYCLE_NORMAL);
}

/* The program that reads or restores the backup then starts the node again. */
static int form_restore(struct form *f)
{
    struct node *n = f->node;
    const char *program = getenv(NODE_RESTORE_PROGRAM);
    form_unlisten(n);
    if (program && access(program, X_OK) == 0) {
        log_flush(LOG_FLUSH_MS);
        restart_as(program);
    }
    log_error("cannot restore the backup",
              LOG_STR("error", "start this node with cofre-start"),
              LOG_STR("backup", getenv(NODE_RESTORE)));
    return ERR_INVALID;
}

/* Turns a decision to join into a wait if the store exceeds the quota. */
static void form_check_quota(struct form *f, struct formation_decision *d)
{
    if (d->action != FORMATION_ADD && d->action != FORMATION_ADD_STANDBY &&
        d->action != FORMATION_REPLACE) {
        return;
    }
    const struct member *host =
        d->cluster == &f->caller ? &f->caller_host
                                 : &f->expected.list[d->cluster - f->reports];
    if (!boot_fits_quota(f->node, host->peer_urls[0], &d->why)) {
        d->action = FORMATION_WAIT;
    }
}

/* One round. 0: this host can start; ERR_AGAIN: not yet. */
static int form_step(struct form *f)
{
    struct formation_decision d;
    struct formation_volumes before = f->state.bootstrap_members;
    int err = 0;
    form_collect(f);
    formation_decide(&f->state, f->reports, loop_clock_ms(f->node->loop), &d);
    if (memcmp(&before, &f->state.bootstrap_members, sizeof before) != 0) {
        f->node->state.bootstrap_members = f->state.bootstrap_members;
        err = node_state_save(f->node);
    }
    form_check_quota(f, &d);
    if (d.why.size) {
        form_log(f, mem_strdup(buf_text(&d.why)));
    }
    if (err == 0) {
        switch (d.action) {
        case FORMATION_WAIT:
            err = ERR_AGAIN;
            break;
        case FORMATION_BOOTSTRAP:
            err = form_found(f, &d);
            break;
        case FORMATION_READ_BACKUPS:
        case FORMATION_RESTORE:
            err = form_restore(f);
            break;
        case FORMATION_ADD:
        case FORMATION_ADD_STANDBY:
            err = form_add(f, d.cluster, d.action == FORMATION_ADD_STANDBY);
            break;
        case FORMATION_REPLACE:
            err = form_replace(f, &d);
            break;
        }
    }
    buf_release(&d.why);
    return err;
}

/* ---- interface ---- */

int boot_form(struct node *n, struct members *ret_first_members)
{
    struct form f = {.node = n, .first_members = ret_first_members};
    int err = form_begin(&f);
    err = err ? err : form_listen(&f);
    while (err == 0 && (err = form_step(&f)) == ERR_AGAIN) {
        boot_pause(n, f.state.rounds < ROUNDS_SHORT ? PAUSE_MS : PAUSE_LONG_MS);
        err = 0;
    }
    if (n->peers) {
        form_unlisten(n);
    }
    form_end(&f);
    return err;
}

/* With its data this host is a member. If it loses log and store, it must not
 * be one of the bootstrap members again. */
int boot_leave_bootstrap_members(struct node *n)
{
    struct lifecycle *s = &n->state;
    bool needs_volume = s->volume == 0;
    for (uint32_t i = 0; i < s->bootstrap_members.count; i++) {
        needs_volume |= s->bootstrap_members.list[i] == s->volume;
    }
    if (!needs_volume) {
        return 0;
    }
    s->volume = node_random();
    return node_state_save(n);
}
