/*
 * A new cluster whose members were restored from different snapshots: the ids
 * are equal, so that Raft works, and the data are not. The state of the data
 * directory has the revision at which `snapshot restore` ended. After the first
 * start, each member compares this revision with those of the others, once. One
 * that differs from a majority gets another store; without a majority the alarm
 * CORRUPT refuses all writes. If all are equal, the leader compares the hashes.
 */
#include <stdlib.h>

#include "base/err.h"
#include "base/log.h"
#include "corruption.h"
#include "repair.h"
#include "server/peers/fetch.h"
#include "server/start/state.h"

enum { TICK_MS = 500, REQUEST_TIMEOUT_MS = 2000 };

struct restored_member {
    struct node *node;
    uint64_t id;
    bool is_asked, has_answered;
    int64_t revision; /* 0: it was not restored, but has joined */
};

struct node_restored {
    struct timer *timer;
    struct restored_member others[MEMBERS_MAX];
};

static void restored_on_answer(void *ctx, int err, int status,
                               const char *cluster_id, struct slice body)
{
    struct restored_member *o = ctx;
    struct formation_report r;
    o->is_asked = false;
    if (err) {
        return;
    }
    /* An etcd or an older version has no report: only hashes can be compared.
     */
    o->has_answered = true;
    o->revision = o->node->state.restored_revision;
    if (status == 200 && formation_report_decode(body, &r) == 0) {
        o->revision = r.restored_revision;
        o->has_answered = r.state == FORMATION_MEMBER;
        formation_report_release(&r);
    }
}

void node_restored_stop(struct node *n)
{
    if (n->repair.restored) {
        timer_free(n->repair.restored->timer);
        free(n->repair.restored);
        n->repair.restored = NULL;
    }
}

/* All other members have answered. `revisions` begins with that of this
 * member. */
static void restored_decide(struct node *n, const int64_t *revisions,
                            uint32_t count)
{
    int64_t own = revisions[0], right = own;
    uint32_t restored = 0, most = 0;
    for (uint32_t i = 0; i < count; i++) {
        uint32_t equal = 0;
        for (uint32_t k = 0; revisions[i] && k < count; k++) {
            equal += revisions[k] == revisions[i];
        }
        restored += revisions[i] != 0;
        right = equal > most ? revisions[i] : right;
        most = equal > most ? equal : most;
    }
    if (most == restored) {
        node_corruption_compare_once(n);
    } else if (most * 2 <= restored) {
        log_error("the members were restored from different snapshots, and no "
                  "majority from the same one: refusing writes",
                  LOG_ID("local-member-id", n->id), LOG_INT("revision", own),
                  LOG_STR("what-to-do",
                          "restore all members from one snapshot, each with an "
                          "empty data directory"));
        api_raise_corrupt(n->api, 0);
        right = own;
    } else if (own != right) {
        log_error("this member was restored from another snapshot than the "
                  "majority; it gets another store",
                  LOG_ID("local-member-id", n->id), LOG_INT("revision", own),
                  LOG_INT("revision-of-the-majority", right));
        /* With the origin of its own snapshot, the others would refuse it after
         * the restart. */
        if (n->state.history.id == 0) {
            n->state.history = (struct history){0};
        }
        node_repair_diverged(n);
    }
    node_restored_stop(n);
    n->state.restored_revision = right;
    n->state.is_restore_compared = true;
    node_state_save(n);
}

static void restored_on_tick(void *ctx)
{
    struct node *n = ctx;
    int64_t revisions[MEMBERS_MAX] = {n->state.restored_revision};
    uint32_t count = 1, missing = 0;
    if (n->stopping || !replica_has_leader(n->replica)) {
        return;
    }
    for (uint32_t i = 0; i < n->members.count; i++) {
        const struct member *m = &n->members.list[i];
        struct restored_member *o = &n->repair.restored->others[i];
        if (m->id == n->id) {
            continue;
        }
        if (o->id != m->id && !o->is_asked) {
            *o = (struct restored_member){.node = n, .id = m->id};
        }
        if (!o->has_answered && !o->is_asked) {
            o->is_asked = m->peer_url_count &&
                          node_get(n, m->peer_urls[0], NODE_HOST_PATH,
                                   REQUEST_TIMEOUT_MS, restored_on_answer, o);
        }
        missing += !o->has_answered;
        revisions[count++] = o->revision;
    }
    if (missing == 0) {
        restored_decide(n, revisions, count);
    }
}

void node_restored_start(struct node *n)
{
    if (n->state.restored_revision && !n->state.is_restore_compared) {
        n->repair.restored = mem_zalloc(sizeof *n->repair.restored);
        n->repair.restored->timer = timer_new(n->loop, restored_on_tick, n);
        timer_start(n->repair.restored->timer, 0, TICK_MS);
    }
}
