/*
 * Promotions of standbys. The leader's replica runs on an imitation of Raft,
 * which notices a failure only some time after it has happened.
 */
#define HOST_FIELDS                                                          \
    uint8_t match;      /* its last entry that the leader knows is synced */ \
    uint8_t is_overdue; /* it has failed for longer than Raft's timeouts */  \
    /* For each request: */                                                  \
    uint8_t is_target[COMMANDS_MAX], match_before[COMMANDS_MAX];             \
    uint8_t has_worked[COMMANDS_MAX]; /* at some time since it began */
#define WORLD_FIELDS                          \
    uint8_t last_index, phases[COMMANDS_MAX]; \
    uint8_t is_pending; /* a promotion is not applied yet */
#include "rules.h"

#include "base/err.h"
#include "proto/proto.h"
#include "replica/internal.h"

enum { IDLE, PROBING, PROPOSED, APPENDED };
enum { LEADER = 0, TIMEOUT_MS = 7000, LONG_TICKS = 100 };

/* ---- Raft ---- */

static struct world *now;

REPLACES(raft_get_progress);
uint32_t __wrap_raft_get_progress(const struct raft *r,
                                  struct raft_progress *ret, uint32_t capacity)
{
    EACH_HOST(i, now) {
        const struct host *h = &now->hosts[i];
        bool is_silent = h->is_overdue && !rules_is_linked(now, LEADER, i);
        bool is_stalled = h->is_overdue && h->match < now->last_index;
        ret[i] = (struct raft_progress){
            .id = i + 1,
            .match = h->match,
            .is_learner = h->is_learner,
            .is_silent = is_silent || (is_stalled && now->has_witness),
            .is_stalled = is_stalled,
            .silent_ticks = is_silent ? LONG_TICKS : 0,
        };
    }
    return now->host_count;
}

REPLACES(raft_term);
uint64_t __wrap_raft_term(const struct raft *r)
{
    return 1;
}

REPLACES(raft_conf);
const struct raft_conf_state *__wrap_raft_conf(const struct raft *r)
{
    static struct raft_conf_state conf;
    conf.witness = now->has_witness;
    return &conf;
}

REPLACES(raft_get_status);
void __wrap_raft_get_status(const struct raft *r, struct raft_status *ret)
{
    *ret = (struct raft_status){.role = RAFT_LEADER};
}

REPLACES(raft_conf_change_pending);
bool __wrap_raft_conf_change_pending(const struct raft *r)
{
    return now->is_pending;
}

REPLACES(raft_propose);
int __wrap_raft_propose(struct raft *r, enum raft_entry_type type,
                        struct bytes *data, uint64_t id)
{
    now->last_index++;
    return 0;
}

/* ---- the leader ---- */

static struct replica replica;
static struct replica_promotion promotions[COMMANDS_MAX];

static uint32_t promotion_target(const struct world *w, uint32_t q)
{
    uint32_t target = 0;
    while (!w->hosts[target].is_target[q]) {
        target++;
    }
    return target;
}

static void promotion_end(struct world *w, uint32_t q)
{
    w->phases[q] = IDLE;
    EACH_HOST(i, w) {
        struct host *h = &w->hosts[i];
        h->is_target[q] = h->match_before[q] = h->has_worked[q] = 0;
    }
}

static void promotion_on_confirmed(struct replica_promotion *p, int err)
{
    uint32_t q = (uint32_t)(p - promotions);
    now->phases[q] = PROPOSED;
    if (err) {
        promotion_end(now, q);
    }
}

/* Restores the replica's memory from the state. */
static void promotion_load(struct world *w)
{
    now = w;
    replica.config.request_timeout_ms = TIMEOUT_MS;
    replica.waits_for_witness = false;
    list_init(&replica.promotions);
    for (uint32_t q = 0; q < COMMANDS_MAX; q++) {
        struct replica_promotion *p = &promotions[q];
        p->done = promotion_on_confirmed;
        if (w->phases[q] == PROBING) {
            p->learner = promotion_target(w, q) + 1;
            p->term = 1;
            p->deadline_ms = TIMEOUT_MS;
            p->before_count = w->host_count;
            EACH_HOST(i, w) {
                p->before[i].id = i + 1;
                p->before[i].match = w->hosts[i].match_before[q];
            }
            list_append(&replica.promotions, &p->link);
        }
    }
}

static void promotion_note_working(struct world *w)
{
    EACH_HOST(i, w) {
        bool works = rules_can_sync(w, LEADER, i);
        w->hosts[i].is_overdue &= !works;
        for (uint32_t q = 0; q < COMMANDS_MAX; q++) {
            w->hosts[i].has_worked[q] |=
                works && (w->phases[q] == PROBING || w->phases[q] == PROPOSED);
        }
    }
}

/* Whether the learner and a quorum of the future voters have worked since the
 * request. What fails later than that, no evidence can show. */
static bool promotion_is_safe(const struct world *w, uint32_t q)
{
    uint32_t target = promotion_target(w, q), voters = 0, working = 0;
    EACH_HOST(i, w) {
        if (!w->hosts[i].is_learner || i == target) {
            voters++;
            working += w->hosts[i].has_worked[q];
        }
    }
    return w->hosts[target].has_worked[q] && working * 2 > voters;
}

static bool promotion_waits(uint32_t target)
{
    static struct bytes *changes[HOSTS_MAX];
    if (changes[target] == NULL) {
        char *json = mem_printf(
            "{\"id\":%u,\"peerURLs\":null,\"isPromote\":true}", target + 1);
        changes[target] = proto_conf_change(1, RAFT_CONF_ADD_NODE, target + 1,
                                            slice_str(json));
    }
    return replica_change_waits(&replica, changes[target]);
}

static void promotion_append(struct world *w, uint32_t q)
{
    uint32_t target = promotion_target(w, q);
    if (w->hosts[target].is_learner) {
        rules_check(promotion_is_safe(w, q),
                    "a promotion leaves no working quorum, or promotes a "
                    "standby that does not work");
        rules_check(!w->hosts[target].is_overdue,
                    "a standby is promoted long after it has failed");
    }
    promotion_end(w, q);
    w->hosts[target].is_target[q] = w->is_pending = true;
    w->phases[q] = APPENDED;
}

/* The leader retries a proposal that has to wait. */
static void promotion_propose(struct world *w, uint32_t q)
{
    promotion_load(w);
    if (!promotion_waits(promotion_target(w, q))) {
        promotion_append(w, q);
    } else if (replica.waits_for_witness && !w->is_pending &&
               rules_can_commit(w, LEADER)) {
        uint32_t working = 0;
        EACH_HOST(i, w) {
            working += !w->hosts[i].is_learner && w->hosts[i].has_worked[q];
        }
        rules_check(working * 2 > rules_count_voters(w),
                    "the witness is removed although the voters need it");
        w->has_witness = w->is_witness_lost = false;
    }
}

static void promotion_apply(struct world *w, uint32_t q)
{
    if (rules_can_commit(w, LEADER)) {
        w->hosts[promotion_target(w, q)].is_learner = w->is_pending = false;
        promotion_end(w, q);
    }
}

static void promotion_serve(struct world *w)
{
    promotion_note_working(w);
    promotion_load(w);
    replica_promotions_serve(&replica);
}

static void promotion_request(struct world *w, uint32_t q, uint32_t target)
{
    promotion_load(w);
    w->phases[q] = PROBING;
    w->hosts[target].is_target[q] = true;
    promotion_note_working(w);
    promotions[q].learner = target + 1;
    replica_confirm_promotion(&replica, &promotions[q]);
    for (uint32_t i = 0; w->phases[q] == PROBING && i < w->host_count; i++) {
        w->hosts[i].match_before[q] = (uint8_t)promotions[q].before[i].match;
    }
}

static bool promotion_may_sync(const struct world *w, uint32_t host)
{
    return rules_can_sync(w, LEADER, host) &&
           w->hosts[host].match < w->last_index;
}

/* ---- the search ---- */

/* Without further faults, a request succeeds if the standby and a quorum work.
 * The removal of a witness needs all voters. */
static void promotion_check_progress(const struct world *from, uint32_t target)
{
    struct world w = *from;
    uint32_t voters = rules_count_voters(&w), working = 0;
    EACH_HOST(i, &w) {
        working += !w.hosts[i].is_learner && rules_can_sync(&w, LEADER, i);
    }
    if (!rules_can_sync(&w, LEADER, target) || !rules_can_commit(&w, LEADER) ||
        (w.has_witness && working < voters)) {
        return;
    }
    promotion_request(&w, 0, target);
    EACH_HOST(i, &w) {
        w.hosts[i].match += promotion_may_sync(&w, i);
    }
    promotion_serve(&w);
    for (int tries = 0; tries < 2 && w.phases[0] == PROPOSED; tries++) {
        promotion_propose(&w, 0);
    }
    rules_check(w.phases[0] == APPENDED, "a safe promotion is refused");
}

/* It matters only whether a host lacks entries, and whether it has synced one
 * since a request. */
static void promotion_renumber(struct world *w)
{
    EACH_HOST(i, w) {
        struct host *h = &w->hosts[i];
        uint8_t match = h->match < w->last_index ? 1 : 2;
        for (uint32_t q = 0; q < COMMANDS_MAX; q++) {
            bool is_awaited =
                w->phases[q] == PROBING && h->match == h->match_before[q];
            h->match_before[q] = is_awaited ? match : 0;
        }
        h->match = match;
    }
    w->last_index = 2;
}

void model_begin(const struct world *w)
{
    rules_normalize = promotion_renumber;
    if (rules_count_voters(w) < w->host_count) {
        rules_add(w);
    }
}

static void promotion_expand_host(const struct world *w, uint32_t i)
{
    const struct host *h = &w->hosts[i];
    if (w->command_count < COMMANDS_MAX) {
        STEP("member promote %u", i, 0,
             promotion_request(&next, next.command_count++, i));
    }
    if (promotion_may_sync(w, i)) {
        STEP("host %u syncs an entry", i, 0, next.hosts[i].match++,
             promotion_serve(&next));
    }
    if (rules_can_sync(w, LEADER, i)) {
        return;
    }
    STEP("host %u is repaired", i, 0, next.hosts[i].is_down = false,
         next.hosts[i].is_hung = false, promotion_note_working(&next));
    if (h->is_down || h->match < w->last_index) {
        STEP("host %u is overdue", i, 0, next.hosts[i].is_overdue = true,
             promotion_serve(&next));
    }
}

void model_expand(const struct world *w)
{
    bool is_idle = true;
    /* The requests end with the leader. To it, a cut link is a host that is
     * down. */
    if (w->hosts[LEADER].is_down) {
        return;
    }
    for (uint32_t q = 0; q < COMMANDS_MAX; q++) {
        is_idle &= w->phases[q] == IDLE;
        if (w->phases[q] == PROPOSED) {
            STEP("request %u is proposed", q, 0, promotion_propose(&next, q));
        }
        if (w->phases[q] == APPENDED) {
            STEP("request %u is applied", q, 0, promotion_apply(&next, q),
                 promotion_serve(&next));
        } else if (w->phases[q] != IDLE) {
            STEP("request %u times out", q, 0, promotion_end(&next, q));
        }
    }
    EACH_HOST(i, w) {
        if (is_idle && w->hosts[i].is_learner) {
            promotion_check_progress(w, i);
        }
    }
    if (is_idle && w->command_count == COMMANDS_MAX) {
        return;
    }
    EACH_HOST(i, w) {
        promotion_expand_host(w, i);
    }
    rules_add_faults(w, FAULT_DOWN | FAULT_HUNG | FAULT_WITNESS);
}
