/* reclaim: compacts, defragments every member and disarms NOSPACE, which is
 * what a cluster needs after "database space exceeded". */
#include <inttypes.h>
#include <unistd.h>

#include "base/text.h"
#include "cli/core/members.h"
#include "cli/core/progress.h"

struct reclaim_member {
    uint64_t id;
    const char *name;
    bool is_learner;
    struct cofre *client; /* NULL: no endpoint leads to it */
    int64_t first_bytes;  /* its size before the compaction */
};

struct reclaim_sizes {
    int64_t file, in_use;
    int64_t quota; /* 0: the member does not report it; negative: none */
};

static const char *reclaim_bytes_text(struct cli *x, int64_t bytes)
{
    struct buf text = BUF_INIT(64);
    text_bytes(&text, (uint64_t)bytes);
    const char *copy = arena_strdup(&x->flags.arena, buf_text(&text));
    buf_release(&text);
    return copy;
}

/* ---- the members ---- */

/* Keeps the connection for the member that responds at `endpoint`. */
static void reclaim_try_endpoint(struct cli *x, const char *endpoint,
                                 struct reclaim_member *all, size_t count,
                                 uint64_t *ret_leader)
{
    struct cofre_status status;
    struct cofre *c = cli_try_open(x, endpoint);
    if (c && cofre_status(c, &status) == COFRE_OK) {
        *ret_leader = status.leader;
        for (size_t i = 0; i < count && c; i++) {
            if (all[i].id == status.member_id && all[i].client == NULL) {
                all[i].client = c;
                all[i].first_bytes = status.db_size;
                c = NULL;
            }
        }
    }
    cofre_close(c);
}

/* The given endpoints come first, because the advertised URLs may work only
 * inside the cluster's network. The leader is the last of the result. */
static struct reclaim_member *reclaim_find_members(struct cli *x,
                                                   size_t *ret_count)
{
    size_t count, given;
    const struct cli_member *members = cli_members(x, true, &count);
    uint64_t leader = 0;
    struct reclaim_member *all =
        arena_zalloc(&x->flags.arena, count * sizeof *all);
    for (size_t i = 0; i < count; i++) {
        const struct cli_member *m = &members[i];
        all[i] = (struct reclaim_member){
            .id = m->id,
            .name = m->name[0]
                        ? m->name
                        : arena_printf(&x->flags.arena, "%" PRIx64, m->id),
            .is_learner = m->is_learner};
    }
    char **endpoints = cli_endpoints(x, &given);
    for (size_t i = 0; i < given; i++) {
        reclaim_try_endpoint(x, endpoints[i], all, count, &leader);
    }
    for (size_t i = 0; i < count; i++) {
        const struct cli_member *m = &members[i];
        for (size_t k = 0; k < m->endpoint_count && !all[i].client; k++) {
            reclaim_try_endpoint(x, m->endpoints[k], all, count, &leader);
        }
    }
    for (size_t i = 0; i + 1 < count; i++) {
        if (all[i].id == leader) {
            struct reclaim_member last = all[count - 1];
            all[count - 1] = all[i];
            all[i] = last;
        }
    }
    *ret_count = count;
    return all;
}

/* ---- the steps ---- */

static int reclaim_read_sizes(struct cofre *c, struct reclaim_sizes *ret)
{
    struct cofre_reply *reply = NULL;
    Pb__StatusRequest request = PB__STATUS_REQUEST__INIT;
    int code = cli_try_call(c, &request.base, &reply);
    if (code == COFRE_OK) {
        const Pb__StatusResponse *m = CLI_MESSAGE(Pb__StatusResponse, reply);
        *ret =
            (struct reclaim_sizes){m->dbsize, m->dbsizeinuse, m->dbsizequota};
    }
    cofre_reply_free(reply);
    return code;
}

/* Only the member that got the request has surely finished the compaction. The
 * others have once their stores stop shrinking. */
static int reclaim_await_compaction(struct cofre *c, struct reclaim_sizes *ret)
{
    int code = reclaim_read_sizes(c, ret);
    for (int64_t before = INT64_MAX;
         code == COFRE_OK && ret->in_use < before;) {
        before = ret->in_use;
        sleep(1);
        code = reclaim_read_sizes(c, ret);
    }
    return code;
}

/* Returns false, and prints the reason, if the member is not defragmented. */
static bool reclaim_defragment(struct cli *x, const struct reclaim_member *m,
                               struct reclaim_sizes *ret_after)
{
    Pb__DefragmentRequest request = PB__DEFRAGMENT_REQUEST__INIT;
    if (m->client == NULL) {
        fprintf(stderr,
                "%s: not defragmented: the member is not responding; add its "
                "address to --endpoints\n",
                m->name);
        return false;
    }
    cli_progress_begin(
        x, arena_printf(&x->flags.arena, "defragmenting %s", m->name), 0);
    int code = reclaim_await_compaction(m->client, ret_after);
    cofre_set_call_timeout(m->client, 0);
    code = code ? code : cli_try_call(m->client, &request.base, NULL);
    code = code ? code : reclaim_read_sizes(m->client, ret_after);
    cli_progress_end();
    if (code != COFRE_OK) {
        fprintf(stderr, "%s: not defragmented: %s\n", m->name,
                cli_error_text(m->client, &x->flags.arena));
        return false;
    }
    printf("%s: %s, was %s\n", m->name, reclaim_bytes_text(x, ret_after->file),
           reclaim_bytes_text(x, m->first_bytes));
    fflush(stdout);
    return true;
}

/* The alarm CORRUPT stays. */
static void reclaim_disarm(struct cli *x)
{
    Pb__AlarmRequest request = PB__ALARM_REQUEST__INIT;
    struct cofre_reply *reply = cli_call(x, &request.base, NULL);
    const Pb__AlarmResponse *raised = CLI_MESSAGE(Pb__AlarmResponse, reply);
    bool has_disarmed = false;
    request.action = PB__ALARM_REQUEST__ALARM_ACTION__DEACTIVATE;
    request.alarm = PB__ALARM_TYPE__NOSPACE;
    for (size_t i = 0; i < raised->n_alarms; i++) {
        if (raised->alarms[i]->alarm == PB__ALARM_TYPE__NOSPACE) {
            request.memberid = raised->alarms[i]->memberid;
            cofre_reply_free(cli_call(x, &request.base, NULL));
            has_disarmed = true;
        }
    }
    if (has_disarmed) {
        puts("Disarmed the alarm NOSPACE");
    }
    cofre_reply_free(reply);
}

static void reclaim_run(struct cli *x, int argc, char **argv)
{
    /* A store that is fuller would raise the alarm again almost immediately. */
    enum { FULL_PERCENT = 95 };
    const char *full = NULL;
    size_t count, failed = 0;
    cli_begin(x, CLI_TEXT_ONLY);
    cli_connect(x, true);
    struct reclaim_member *all = reclaim_find_members(x, &count);
    printf("Compacted to revision %" PRId64 "\n", cli_compact_current(x, true));
    fflush(stdout);
    for (size_t i = 0; i < count; i++) {
        struct reclaim_sizes now;
        if (!reclaim_defragment(x, &all[i], &now)) {
            failed += !all[i].is_learner; /* a learner may reject the request */
        } else if (now.quota > 0 &&
                   now.file / FULL_PERCENT >= now.quota / 100) {
            full = arena_printf(&x->flags.arena,
                                "%s still uses %s of its %s quota", all[i].name,
                                reclaim_bytes_text(x, now.file),
                                reclaim_bytes_text(x, now.quota));
        }
        cofre_close(all[i].client);
    }
    if (full) {
        cli_exit(
            CLI_EXIT_ERROR,
            "%s; delete keys (`cofrectl du` shows the largest prefixes) or "
            "increase --quota-backend-bytes, then run this command again",
            full);
    }
    reclaim_disarm(x);
    if (failed) {
        cli_exit(CLI_EXIT_ERROR, "%zu of %zu members were not defragmented",
                 failed, count);
    }
}

const struct cli_command cli_reclaim = {
    .name = "reclaim",
    .summary =
        "Deletes all old revisions, frees their space and disarms NOSPACE",
    .details = "Recovers from \"database space exceeded\". Compacts to the "
               "current revision,\ndefragments every member, and disarms the "
               "NOSPACE alarm if the stores have free\nspace. Keys keep their "
               "current values. Earlier values are lost, and watchers "
               "that\nare behind must read the keys again. Learners reject "
               "defragmentation, which is\nreported but is not an error.",
    .group = "Cluster maintenance commands",
    .parent = &cli_root,
    .run = reclaim_run,
};
