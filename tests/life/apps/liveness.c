/*
 * Decides when a member has to serve requests. The cluster is *settled* once it
 * has had a majority that is fast enough, and no fault has begun or ended, for
 * SETTLE_MS. It must then have a leader, and elections must stop. The leader,
 * and each healthy voter that is connected to it, must serve every request.
 */
#include <sys/param.h>

#include "api/internal.h"
#include "apps.h"
#include "base/table.h"

enum {
    CHECK_MS = 250,
    SETTLE_MS = 15 * SECOND,
    /* The slowest disk, link and witness each add this many of their delays. */
    SETTLE_DELAYS = 10,
    /* One moves the leadership off a slow disk. The use of the witness may end
       before that, and again after it if the slow member votes late. */
    ELECTIONS_MAX = 3,
    LEADERLESS_MS = 15 * SECOND,
    /* A light client gets each response in this time, next to a heavy one, */
    DEADLINE_MS = 5 * SECOND,
    /* unless the slowest disk, link and witness together take longer than this.
     */
    DEADLINE_DELAYS_MS = 500,
};

static struct {
    uint64_t conditions, disturbances;
    uint64_t settled_ms, delays_ms;
    struct process *leader; /* NULL: none has committed an entry of its term */
    uint64_t term, term_ms, led_ms;
    uint32_t election_count;
} cluster;

void liveness_disturb(void)
{
    cluster.disturbances++;
}

/* A digest of the faults in force, and of the voters. */
static uint64_t liveness_digest_conditions(uint64_t *ret_delays_ms)
{
    uint64_t digest = cluster.disturbances, sync_ms = 0, round_trip_ms = 0;
#define ADD(value) (digest = digest * 1000003 + (value))
    ADD(world.share_down_until_ms > world.now_ms);
    ADD(world.share_latency_ms);
    for (uint32_t i = 0; i < world.host_count; i++) {
        const struct host *h = &world.hosts[i];
        const struct node *n = host_node(h);
        ADD(n ? h->process->began_ms + (uint64_t)h->process->signal : 0);
        ADD(n ? raft_conf(replica_raft(n->replica))->voter_count : 0);
        ADD(n ? n->members.witness : 0);
        /* Clients wait while a new cluster creates its users. */
        ADD(n && workload.has_users && !api_auth_revision(n->api) ? world.now_ms
                                                                  : 0);
        ADD(h->hangs_until_ms + (h->hangs_until_ms > world.now_ms));
        ADD(h->sync_ms);
        sync_ms = MAX(sync_ms, MIN(h->sync_ms, SYNC_MS_MAX));
        for (uint32_t k = 0; k < i; k++) {
            ADD(world.cut[i][k] + 2 * h->round_trip_ms[k]);
            round_trip_ms = MAX(round_trip_ms, h->round_trip_ms[k]);
        }
    }
#undef ADD
    *ret_delays_ms =
        sync_ms + round_trip_ms +
        (world.is_calm && slowness_is_tolerated() ? 0 : world.share_latency_ms);
    return digest;
}

static void liveness_find_leader(void)
{
    cluster.leader = NULL;
    for (uint32_t i = 0; i < world.host_count; i++) {
        const struct node *n = host_node(&world.hosts[i]);
        if (n && lease_is_primary(n->store.lessor) &&
            replica_term(n->replica) >= cluster.term) {
            if (replica_term(n->replica) > cluster.term) {
                cluster.term = replica_term(n->replica);
                cluster.term_ms = world.now_ms;
                cluster.election_count++;
                life_trace("%s leads in term %" PRIu64, world.hosts[i].name,
                           cluster.term);
            }
            cluster.leader = world.hosts[i].process;
            cluster.led_ms = world.now_ms;
        }
    }
}

void liveness_update(void)
{
    uint64_t delays_ms, conditions = liveness_digest_conditions(&delays_ms);
    if (conditions != cluster.conditions) {
        cluster.conditions = conditions;
        cluster.delays_ms = delays_ms;
        cluster.settled_ms =
            world.now_ms + SETTLE_MS + SETTLE_DELAYS * delays_ms;
    }
    liveness_find_leader();
    if (world.now_ms < cluster.settled_ms) {
        cluster.election_count = 0;
        cluster.led_ms = world.now_ms;
    }
}

uint64_t liveness_serving_ms(const struct process *p)
{
    liveness_update();
    const struct process *leader = cluster.leader;
    p = p ? p : leader;
    if (world.now_ms < cluster.settled_ms || leader == NULL || !p->is_alive ||
        replica_status(leader->node->replica)->transferee ||
        !progress_is_healthy(p->host) || !progress_is_healthy(leader->host) ||
        !progress_is_linked(p->host, leader->host)) {
        return UINT64_MAX;
    }
    const struct member *m = members_find(&leader->node->members, p->node->id);
    /* The followers learn of a new leader after a round trip and a sync. */
    uint64_t known_ms = cluster.term_ms + p->host->sync_ms +
                        slowness_round_trip_ms(p->host, leader->host) +
                        CHECK_MS;
    return m && !m->is_learner && progress_has_majority(leader->host, 0)
               ? MAX(cluster.settled_ms, known_ms)
               : UINT64_MAX;
}

void liveness_check_deadline(const struct stream *s, uint64_t sent_ms)
{
    uint64_t took_ms = world.now_ms - sent_ms;
    if (took_ms > DEADLINE_MS && strcmp(app->user, "light") == 0 &&
        sent_ms >= liveness_serving_ms(s->process) &&
        cluster.delays_ms <= DEADLINE_DELAYS_MS) {
        life_fail("%s: %s on %s has taken %" PRIu64 " ms", app->name, s->path,
                  s->process->host->name, took_ms);
    }
}

static bool liveness_has_majority(void)
{
    for (uint32_t i = 0; i < world.host_count; i++) {
        if (progress_is_healthy(&world.hosts[i]) &&
            progress_has_majority(&world.hosts[i], 0)) {
            return true;
        }
    }
    return false;
}

static void liveness_on_due(void *ctx)
{
    liveness_update();
    bool is_leaderless = world.now_ms > cluster.led_ms + LEADERLESS_MS;
    if ((cluster.leader == NULL || cluster.election_count) &&
        world.now_ms >= cluster.settled_ms && !liveness_has_majority()) {
        liveness_disturb();
    } else if (is_leaderless || cluster.election_count > ELECTIONS_MAX) {
        life_fail("a majority is healthy, but %s",
                  is_leaderless ? "has no leader" : "elections do not stop");
    }
    life_after(CHECK_MS, NULL, liveness_on_due, NULL);
}

void liveness_begin(void)
{
    liveness_on_due(NULL);
}

const char *liveness_find_leak(const struct node *n)
{
#define CHECK(counter)   \
    if (counter) {       \
        return #counter; \
    }
    const struct api *a = n->api;
    const struct memory_budget *budget = &n->budget;
    struct watch_stats watches;
    watch_get_stats(n->store.watch, &watches);
    CHECK(watches.stream_count || watches.watcher_count || watches.key_bytes);
    for (enum memory_kind kind = 0; kind < MEMORY_KINDS; kind++) {
        CHECK(kind != MEMORY_STORE && budget->bytes[kind]);
    }
    CHECK(budget->queued || budget->holders || budget->accounts.count);
    CHECK(budget->promised || budget->uploads);
    CHECK(a->writes->gate.work || a->writes->memory || a->writes->space);
    CHECK(!list_empty(&a->calls->unary) || !list_empty(&a->calls->streams));
    CHECK(!list_empty(&a->waits) || !list_empty(&a->calls->detached));
    CHECK(!fair_queue_is_idle(&a->scheduler->slices));
    for (const struct list *it = a->tenants->all.next; it != &a->tenants->all;
         it = it->next) {
        const struct api_tenant *t =
            (const void *)((const char *)it -
                           offsetof(struct api_tenant, in_all));
        CHECK(t->stream_count || t->watch_count || t->renewal_count);
        CHECK(t->call_count || t->call_bytes || t->response_bytes);
        CHECK(t->writes.load.work || t->writes.added || t->writes.leased);
        CHECK(t->writes.lease_count);
    }
    for (size_t i = 0; i < QUEUE_INPUT; i++) {
        CHECK(a->scheduler->slot_counts[i] ||
              !fair_queue_is_idle(&a->scheduler->queues[i]));
    }
    return NULL;
#undef CHECK
}
