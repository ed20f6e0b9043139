/*
 * One check: compute this member's hash, request the other members' hashes of
 * the same revision, wait for a read index (then every entry that they had
 * applied is applied here), compute this member's hash again, compare.
 */
#include <stdlib.h>

#include "base/err.h"
#include "base/log.h"
#include "corruption.h"
#include "repair.h"
#include "server/member/state.h"
#include "server/peers/fetch.h"

enum {
    REPAIR_REQUEST_TIMEOUT_MS = 5000,
    /* How long to wait for a member whose hash could make a majority: about the
       time of a restart. */
    WAIT_MS = 10000,
    AGAIN_MS = 500,
};

struct node_corruption {
    struct node *node;
    struct timer *periodic, *compactions;
    struct peer_hash_round *round;
    bool is_busy; /* a check is under way */
    bool is_reading;
    struct replica_read read;
    struct mvcc_hash own;
    struct peer_hashes others;
    /* Hashes stored by compactions, the one being compared, and the last
     * revision on which all members agreed. */
    struct mvcc_hash kept[MVCC_HASHES_KEPT];
    uint32_t kept_count, kept_at;
    int64_t agreed_revision;
    /* Since when members differ without a majority; 0: they do not. */
    uint64_t undecided_ms, compaction_undecided_ms;
    /* The member that gave no response to the last request for a repair; 0:
     * none. */
    uint64_t unanswered;
    void (*first_done)(struct node *n, int err);
};

static bool corruption_leads(const struct node *n)
{
    return !n->stopping && replica_status(n->replica)->role == RAFT_LEADER;
}

void node_corruption_raise(struct node *n, const uint64_t *ids, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        log_error("the members' data is inconsistent; raising the CORRUPT "
                  "alarm. Replace the member that has the wrong data",
                  LOG_ID("local-member-id", n->id),
                  LOG_ID("member-id", ids[i]));
        api_raise_corrupt(n->api, ids[i]);
    }
}

/* Starts the next check after AGAIN_MS, and the following ones after the usual
 * period. */
static void corruption_retry_soon(struct timer *t, int64_t period_ns)
{
    uint64_t ms = (uint64_t)period_ns / 1000000;
    timer_start(t, AGAIN_MS, ms || period_ns == 0 ? ms : 1);
}

/* ---- a member that differs from a majority ---- */

struct repair_request {
    struct node *node;
    uint64_t member;
};

/* A member that gives no response may be restarting for its repair already. The
 * alarm would stop all writes, so the hashes are compared once more. */
static void corruption_repair_answered(void *ctx, int err, int status,
                                       const char *cluster_id,
                                       struct slice body)
{
    struct repair_request *v = ctx;
    struct node *n = v->node;
    struct node_corruption *c = n->repair.corruption;
    uint64_t id = v->member;
    free(v);
    if (!corruption_leads(n)) {
        return;
    }
    bool checks_again = err && c->unanswered != id;
    c->unanswered = checks_again ? id : 0;
    if (checks_again) {
        c->agreed_revision = 0;
        if (c->periodic) {
            corruption_retry_soon(c->periodic,
                                  n->config->corrupt_check_time_ns);
        }
        if (c->compactions) {
            corruption_retry_soon(c->compactions,
                                  n->config->compact_hash_check_time_ns);
        }
    } else if (err || status != 202) {
        node_corruption_raise(n, &id, 1);
    }
}

static void corruption_request_repair(struct node *n, uint64_t id)
{
    const struct member *m = members_find(&n->members, id);
    struct url url;
    if (!node_member_url(n, m, &url)) {
        node_corruption_raise(n, &id, 1);
        return;
    }
    struct repair_request *v = mem_alloc(sizeof *v);
    *v = (struct repair_request){n, id};
    log_warn("a member's data differs from the majority's; asking it to repair "
             "its store",
             LOG_ID("local-member-id", n->id), LOG_ID("member-id", id));
    node_fetch(n, &url, "POST", NODE_DIFFERS_PATH, NULL,
               (struct slice){NULL, 0}, REPAIR_REQUEST_TIMEOUT_MS,
               corruption_repair_answered, v);
}

/* Has the members in `wrong` repaired. Id 0 means that no hash has a majority.
 */
static void corruption_settle(struct node *n, const uint64_t *wrong,
                              uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        if (wrong[i] == 0) {
            node_corruption_raise(n, &wrong[i], 1);
        } else if (wrong[i] == n->id) {
            node_repair_diverged(n);
        } else {
            corruption_request_repair(n, wrong[i]);
        }
    }
}

/* Whether to repeat the check soon instead of raising an alarm: members differ
 * without a majority, and the hash of a member that has not responded could
 * make one. */
static bool corruption_should_retry(struct node *n, bool is_undecided,
                                    const struct peer_hashes *others,
                                    uint64_t *since_ms)
{
    uint64_t now = loop_now_ms(n->loop);
    bool is_any_silent = false;
    for (uint32_t i = 0; i < others->count; i++) {
        is_any_silent |= others->list[i].err != 0;
    }
    if (!is_undecided || !is_any_silent) {
        *since_ms = 0;
        return false;
    }
    if (*since_ms == 0) {
        *since_ms = now;
        log_warn("the members' data is inconsistent, and a member that could "
                 "break the tie is not responding; waiting for it",
                 LOG_ID("local-member-id", n->id));
    }
    return now < *since_ms + WAIT_MS;
}

/* Ends a check that cannot be completed. ERR_CANCELED and ERR_CLOSED mean that
 * this member is not the leader any more, or stops. */
static void corruption_abort(struct node_corruption *c, int err)
{
    c->is_busy = false;
    if (err != ERR_CANCELED && err != ERR_CLOSED) {
        log_warn("could not compare the members' data",
                 LOG_ID("local-member-id", c->node->id), LOG_ERR(err));
    }
}

/* ---- periodic checks by the leader ---- */

static void corruption_hashed_again(void *ctx, int err,
                                    const struct mvcc_hash *hash)
{
    struct node_corruption *c = ctx;
    struct node *n = c->node;
    if (err || !corruption_leads(n)) {
        corruption_abort(c, err ? err : ERR_CANCELED);
        return;
    }
    uint64_t ids[MEMBERS_MAX + 1], wrong[MEMBERS_MAX + 1];
    bool all;
    uint32_t count = corruption_compare(n->id, &c->own, hash, &c->others, ids);
    uint32_t wrong_count = count ? corruption_compare_compaction(
                                       n->id, &c->own, &c->others, wrong, &all)
                                 : 0;
    bool is_decided = wrong_count && wrong[0];
    c->is_busy = false;
    if (corruption_should_retry(n, count && !is_decided, &c->others,
                                &c->undecided_ms)) {
        corruption_retry_soon(c->periodic, n->config->corrupt_check_time_ns);
        return;
    }
    if (is_decided) {
        corruption_settle(n, wrong, wrong_count);
    } else {
        node_corruption_raise(n, ids, count);
    }
    log_info("finished peer corruption check",
             LOG_UINT("number-of-peers-checked", c->others.count));
}

static void corruption_read_done(struct replica_read *rd, int err)
{
    struct node_corruption *c = container_of(rd, struct node_corruption, read);
    c->is_reading = false;
    if (err == 0) {
        err = corruption_leads(c->node)
                  ? mvcc_hash_kv(c->node->store.mvcc, 0,
                                 corruption_hashed_again, c)
                  : ERR_CANCELED;
    }
    if (err) {
        corruption_abort(c, err);
    }
}

static void corruption_answered(void *ctx, const struct peer_hashes *hashes)
{
    struct node_corruption *c = ctx;
    struct node *n = c->node;
    c->round = NULL;
    c->others = *hashes;
    if (!corruption_leads(n)) {
        corruption_abort(c, ERR_CANCELED);
        return;
    }
    c->is_reading = true;
    c->read = (struct replica_read){
        .done = corruption_read_done,
        .deadline_ms =
            loop_now_ms(n->loop) + config_request_timeout_ms(n->config),
    };
    replica_read(n->replica, &c->read);
}

static void corruption_hashed(void *ctx, int err, const struct mvcc_hash *hash)
{
    struct node_corruption *c = ctx;
    if (err || !corruption_leads(c->node)) {
        corruption_abort(c, err ? err : ERR_CANCELED);
        return;
    }
    c->own = *hash;
    c->round =
        peer_hash_query(c->node, hash->hash_revision, corruption_answered, c);
}

static void corruption_on_periodic(void *ctx)
{
    struct node_corruption *c = ctx;
    if (c->is_busy || !corruption_leads(c->node)) {
        return;
    }
    c->is_busy = true;
    int err = mvcc_hash_kv(c->node->store.mvcc, 0, corruption_hashed, c);
    if (err) {
        corruption_abort(c, err);
    }
}

static void corruption_compare_once(struct node *n)
{
    if (n->repair.corruption->periodic == NULL) {
        /* Not started: the timer is only for a repetition while a member does
         * not respond. */
        n->repair.corruption->periodic =
            timer_new(n->loop, corruption_on_periodic, n->repair.corruption);
    }
    corruption_on_periodic(n->repair.corruption);
}

/* Snapshots of one history and revision may still differ, and an etcd member
 * does not tell from which one it was restored. */
void node_corruption_tick(struct node *n)
{
    if (n->state.restored_revision == 0 || n->state.is_restore_compared ||
        n->stopping || replica_status(n->replica)->leader == 0) {
        return;
    }
    for (uint32_t i = 0; i < n->members.count; i++) {
        uint64_t id = n->members.list[i].id;
        if (id != n->id && n->members.list[i].client_url_count == 0) {
            return;
        }
    }
    n->state.is_restore_compared = true;
    node_state_save_async(n, NULL);
    corruption_compare_once(n);
}

/* ---- hashes of compactions ---- */

static void corruption_next_compaction(struct node_corruption *c);

static void corruption_finish_compactions(struct node_corruption *c)
{
    c->is_busy = false;
    log_info("finished compaction hash check",
             LOG_UINT("number-of-hashes-checked", c->kept_at));
}

static void corruption_compaction_answered(void *ctx,
                                           const struct peer_hashes *hashes)
{
    struct node_corruption *c = ctx;
    struct node *n = c->node;
    const struct mvcc_hash *own = &c->kept[c->kept_at++];
    uint64_t ids[MEMBERS_MAX + 1];
    bool all;
    c->round = NULL;
    if (!corruption_leads(n)) {
        corruption_abort(c, ERR_CANCELED);
        return;
    }
    uint32_t count =
        corruption_compare_compaction(n->id, own, hashes, ids, &all);
    if (corruption_should_retry(n, count && ids[0] == 0, hashes,
                                &c->compaction_undecided_ms)) {
        corruption_retry_soon(c->compactions,
                              n->config->compact_hash_check_time_ns);
        c->is_busy = false;
        return;
    }
    corruption_settle(n, ids, count);
    if (count || all) {
        c->agreed_revision = own->hash_revision;
        corruption_finish_compactions(c);
    } else {
        corruption_next_compaction(c);
    }
}

static void corruption_next_compaction(struct node_corruption *c)
{
    if (c->kept_at == c->kept_count ||
        c->kept[c->kept_at].hash_revision <= c->agreed_revision) {
        corruption_finish_compactions(c);
        return;
    }
    c->round = peer_hash_query(c->node, c->kept[c->kept_at].hash_revision,
                               corruption_compaction_answered, c);
}

static void corruption_on_compactions(void *ctx)
{
    struct node_corruption *c = ctx;
    if (c->is_busy || !corruption_leads(c->node) ||
        c->node->members.count < 2) {
        return;
    }
    log_info("starting compact hash check",
             LOG_ID("local-member-id", c->node->id));
    c->is_busy = true;
    c->kept_count =
        mvcc_kept_hashes(c->node->store.mvcc, c->kept, MVCC_HASHES_KEPT);
    c->kept_at = 0;
    corruption_next_compaction(c);
}

/* ---- before serving ---- */

static void corruption_first_answered(void *ctx,
                                      const struct peer_hashes *hashes)
{
    struct node_corruption *c = ctx;
    struct node *n = c->node;
    int err = 0;
    c->round = NULL;
    c->is_busy = false;
    for (uint32_t i = 0; i < hashes->count; i++) {
        const struct peer_hash_answer *p = &hashes->list[i];
        if (p->err) {
            log_info("skipped a member whose data could not be compared",
                     LOG_ID("remote-peer-id", p->id), LOG_ERR(p->err));
        } else if (p->hash.compact_revision == c->own.compact_revision &&
                   p->hash.hash != c->own.hash) {
            log_error("found data inconsistency with peers",
                      LOG_ID("local-member-id", n->id),
                      LOG_ID("remote-peer-id", p->id),
                      LOG_INT("revision", c->own.hash_revision),
                      LOG_UINT("local-hash", c->own.hash),
                      LOG_UINT("remote-hash", p->hash.hash));
            err = ERR_CORRUPT;
        }
    }
    if (err == 0) {
        log_info("completed initial corruption check",
                 LOG_ID("local-member-id", n->id));
    }
    c->first_done(n, err);
}

static void corruption_first_failed(struct node_corruption *c, int err)
{
    corruption_abort(c, err);
    c->first_done(c->node, err);
}

static void corruption_first_hashed(void *ctx, int err,
                                    const struct mvcc_hash *hash)
{
    struct node_corruption *c = ctx;
    if (err || c->node->stopping) {
        corruption_first_failed(c, err ? err : ERR_CANCELED);
        return;
    }
    c->own = *hash;
    c->round = peer_hash_query(c->node, hash->hash_revision,
                               corruption_first_answered, c);
}

void node_corruption_first(struct node *n,
                           void (*done)(struct node *n, int err))
{
    struct node_corruption *c = n->repair.corruption;
    log_info("starting initial corruption check",
             LOG_ID("local-member-id", n->id));
    c->is_busy = true;
    c->first_done = done;
    int err = mvcc_hash_kv(n->store.mvcc, 0, corruption_first_hashed, c);
    if (err) {
        corruption_first_failed(c, err);
    }
}

/* ---- start and stop ---- */

int node_corruption_new(struct node *n)
{
    n->repair.corruption = mem_zalloc(sizeof *n->repair.corruption);
    n->repair.corruption->node = n;
    return 0;
}

static struct timer *corruption_start_timer(struct node *n, int64_t period_ns,
                                            void (*fire)(void *ctx), void *ctx)
{
    uint64_t ms = (uint64_t)period_ns / 1000000;
    struct timer *t = timer_new(n->loop, fire, ctx);
    timer_start(t, ms ? ms : 1, ms ? ms : 1);
    return t;
}

void node_corruption_start(struct node *n)
{
    const struct config *config = n->config;
    struct node_corruption *c = n->repair.corruption;
    if (config->corrupt_check_time_ns > 0) {
        c->periodic = corruption_start_timer(n, config->corrupt_check_time_ns,
                                             corruption_on_periodic, c);
    }
    if (config->gates & GATE_COMPACT_HASH_CHECK) {
        c->compactions =
            corruption_start_timer(n, config->compact_hash_check_time_ns,
                                   corruption_on_compactions, c);
    }
}

void node_corruption_stop(struct node *n)
{
    struct node_corruption *c = n->repair.corruption;
    if (c == NULL) {
        return;
    }
    if (c->is_reading) {
        replica_read_cancel(n->replica, &c->read);
        c->is_reading = false;
    }
    peer_hash_cancel(c->round);
    c->round = NULL;
    timer_free(c->periodic);
    timer_free(c->compactions);
    c->periodic = c->compactions = NULL;
}

void node_corruption_free(struct node *n)
{
    free(n->repair.corruption);
    n->repair.corruption = NULL;
}
