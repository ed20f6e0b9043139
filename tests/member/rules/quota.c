/*
 * Members with different quotas. A host joins if formation_fits_quota() agrees.
 * A write goes through api_check_quota(), which asks node_survey_check_quota()
 * before it raises the NOSPACE alarm.
 */
#define HOST_FIELDS                                                     \
    uint8_t quota;                                                      \
    uint8_t is_new;     /* it has not responded since its last start */ \
    uint8_t is_waiting; /* its alarm waits for a response */
#define WORLD_FIELDS uint8_t store, has_alarm;
#include "rules.h"

#include "api/quota/internal.h"
#include "server/member/node.h"
#include "server/peers/fetch.h"
#include "server/survey/state.h"

/* In bytes. The store exceeds none of the limits, the first, or both. */
enum { UNLIMITED = 0, SMALL = 20, LARGE = 40 };
static const uint8_t quotas[] = {UNLIMITED, SMALL, LARGE};
static const uint8_t stores[] = {10, 30, 50};

static struct world *now;
static uint32_t writer;

/* ---- what surrounds the member ---- */

REPLACES(kvdb_get_stats);
void __wrap_kvdb_get_stats(struct kvdb *db, struct kvdb_stats *ret)
{
    *ret = (struct kvdb_stats){.filled_bytes = now->store};
}

REPLACES(mvcc_delta_plain_bytes);
uint64_t __wrap_mvcc_delta_plain_bytes(const struct mvcc *m)
{
    return 0;
}

REPLACES(apply_set_store_bytes);
void __wrap_apply_set_store_bytes(struct apply *a, uint64_t bytes)
{
}

REPLACES(api_alarm_is_raised);
bool __wrap_api_alarm_is_raised(const struct api *a, uint64_t member,
                                int32_t type)
{
    return false;
}

REPLACES(api_propose_own);
int __wrap_api_propose_own(struct api *a, struct replica_proposal *p,
                           uint32_t field, struct slice message,
                           void (*done)(struct replica_proposal *p, int err))
{
    now->has_alarm = true;
    return 0;
}

REPLACES(loop_now_ms);
uint64_t __wrap_loop_now_ms(const struct loop *l)
{
    return 1;
}

static bool quota_has_leader(const struct world *w, uint32_t host)
{
    bool has_leader = false;
    EACH_HOST(i, w) {
        has_leader |= rules_is_linked(w, host, i) && rules_can_commit(w, i);
    }
    return has_leader;
}

REPLACES(replica_has_leader);
bool __wrap_replica_has_leader(struct replica *r)
{
    return quota_has_leader(now, writer);
}

REPLACES(peer_get_stats);
uint32_t __wrap_peer_get_stats(const struct peers *peers,
                               struct peer_stats *ret, uint32_t count_max)
{
    EACH_HOST(i, now) {
        ret[i] = (struct peer_stats){.id = i + 1,
                                     .active = rules_is_linked(now, writer, i)};
    }
    return now->host_count;
}

/* ---- the member ---- */

static struct node *quota_load_node(const struct world *w, uint32_t host)
{
    static struct member list[HOSTS_MAX];
    static struct survey_peer peers[HOSTS_MAX];
    static Pbf__Report reports[HOSTS_MAX];
    static Pbf__Space spaces[HOSTS_MAX];
    static struct node_survey survey;
    static struct config config;
    static struct node n = {.config = &config, .survey = &survey};
    config.quota_backend_bytes =
        w->hosts[host].quota ? w->hosts[host].quota : -1;
    n.id = host + 1;
    n.members = (struct members){.list = list, .count = w->host_count};
    survey.peer_count = 0;
    EACH_HOST(i, w) {
        const struct host *h = &w->hosts[i];
        bool is_linked = rules_is_linked(w, host, i);
        list[i] = (struct member){.id = i + 1, .is_learner = h->is_learner};
        spaces[i].limit_bytes = h->quota;
        reports[i].store = &spaces[i];
        peers[i] = (struct survey_peer){
            .id = i + 1,
            .connected_ms = is_linked,
            .asked_ms = 1,
            .is_identified = is_linked && !h->is_new,
            .report = is_linked && !h->is_new ? &reports[i] : NULL,
        };
        if (i != host) {
            survey.peers[survey.peer_count++] = &peers[i];
        }
    }
    return &n;
}

static bool quota_fits(const struct world *w, uint32_t quota)
{
    return quota == UNLIMITED || w->store < quota;
}

/* A client writes through the host, or its timer repeats a waiting alarm. */
static void quota_run(struct world *w, uint32_t host, bool is_write)
{
    static struct quota_book book;
    static struct api_calls calls;
    static struct api_quotas state;
    static struct kvdb *db;
    static struct mvcc *mvcc;
    static struct api a = {.db = &db,
                           .mvcc = &mvcc,
                           .book = &book,
                           .calls = &calls,
                           .quotas = &state};
    struct host *self = &w->hosts[host];
    uint32_t fitting = 0;
    now = w;
    writer = host;
    a.config.quota_bytes = self->quota;
    a.config.callbacks.check_quota = node_survey_check_quota;
    a.config.callbacks.ctx = quota_load_node(w, host);
    state.nospace_busy = false;
    calls.has_exceeded_quota = self->is_waiting;
    if (is_write) {
        rules_check((api_check_quota(&a, 1) == 0) == quota_fits(w, self->quota),
                    "a member does not apply its own quota to a write");
    } else {
        api_quota_tick(&a);
    }
    self->is_waiting = calls.has_exceeded_quota;
    EACH_HOST(i, w) {
        fitting += !w->hosts[i].is_learner && quota_fits(w, w->hosts[i].quota);
    }
    rules_check(!w->has_alarm || fitting * 2 < rules_count_voters(w),
                "the alarm stops all writes, although the store fits the "
                "quotas of half of the voters");
}

/* ---- the search ---- */

/* Once its peers have responded, a full member raises the alarm if it reaches a
 * majority of voters whose quotas are no larger. */
static void quota_check_progress(const struct world *from, uint32_t host)
{
    struct world w = *from;
    uint32_t quota = w.hosts[host].quota, agreeing = 0;
    quota_run(&w, host, true);
    EACH_HOST(i, &w) {
        struct host *h = &w.hosts[i];
        h->is_new = false;
        agreeing += !h->is_learner && rules_is_linked(&w, host, i) &&
                    h->quota != UNLIMITED && h->quota <= quota;
    }
    quota_run(&w, host, false);
    rules_check(w.has_alarm || quota_fits(&w, quota) ||
                    agreeing * 2 <= rules_count_voters(&w) ||
                    !quota_has_leader(&w, host),
                "a full cluster raises no alarm");
}

static void quota_join(struct world *w, uint32_t asked, uint8_t quota)
{
    struct buf why = BUF_INIT(SIZE_MAX);
    bool joins =
        formation_fits_quota(quota, w->store, w->hosts[asked].quota, &why);
    buf_release(&why);
    /* A full cluster must still be able to replace a member. */
    uint32_t theirs = w->hosts[asked].quota;
    bool is_smaller = theirs == UNLIMITED || quota < theirs;
    rules_check(!joins || quota_fits(w, quota) || !is_smaller,
                "a host joins although only its own quota is too small");
    rules_check(joins || (!quota_fits(w, quota) && is_smaller),
                "a host with a sufficient quota is refused");
    w->command_count++;
    if (joins) {
        w->hosts[w->host_count++] =
            (struct host){.quota = quota, .is_new = true};
        w->has_witness = w->is_witness_lost = false;
    }
}

static void quota_restart(struct world *w, uint32_t host, uint8_t quota)
{
    struct host *h = &w->hosts[host];
    w->fault_count++;
    h->quota = quota;
    h->is_new = true;
    h->is_down = h->is_waiting = false;
}

void model_begin(const struct world *w)
{
    for (uint32_t s = 0; s < sizeof stores; s++) {
        STEP(
            "the store has %u bytes, and each quota is %u", stores[s], LARGE,
            next.store = stores[s], next.hosts[0].is_leader = false;
            EACH_HOST(i, w) { next.hosts[i].quota = LARGE; });
    }
}

void model_expand(const struct world *w)
{
    if (w->has_alarm) {
        return;
    }
    EACH_HOST(i, w) {
        for (uint32_t q = 0; q < sizeof quotas; q++) {
            if (w->fault_count < FAULTS_MAX) {
                STEP("host %u restarts with the quota %u", i, quotas[q],
                     quota_restart(&next, i, quotas[q]));
            }
            if (w->command_count < COMMANDS_MAX && w->host_count < HOSTS_MAX &&
                quota_has_leader(w, i)) {
                STEP("a host with the quota %u joins host %u", quotas[q], i,
                     quota_join(&next, i, quotas[q]));
            }
        }
        if (!w->hosts[i].is_down) {
            STEP("a client writes through host %u", i, 0,
                 quota_check_progress(w, i), quota_run(&next, i, true));
            STEP("host %u ticks", i, 0, quota_run(&next, i, false));
            STEP("host %u responds", i, 0, next.hosts[i].is_new = false);
        }
    }
    rules_add_faults(w, FAULT_DOWN | FAULT_CUT | FAULT_WITNESS);
}
