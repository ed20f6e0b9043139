/*
 * Three replicas on a model of disks and TCP connections, in simulated time.
 * Each member has a clock with an origin of its own. Clients put through all
 * running members in turn.
 */
#include <stdlib.h>

#include "../test.h"
#include "base/endian.h"
#include "base/mem.h"
#include "base/rng.h"
#include "replica/replica.h"

enum { HOSTS = 3, RTO_MS_MIN = 200 };

struct packet {
    struct list link;
    uint64_t due_ms;
    struct raft_message message;
};

struct host {
    /* Set before site_start(). */
    struct health_config health;
    bool is_etcd; /* sends and reads no reports */
    uint64_t log_bytes_accepted_max;
    /* May change at any time. */
    bool waits_for_flush;
    uint64_t sync_ms;
    uint64_t frozen_until_ms;

    uint64_t id;
    struct replica *replica;
    struct list inbox[HOSTS]; /* by sender, in order */
    uint64_t tick_due_ms;
    uint64_t written, syncing; /* sequence numbers; syncing 0: the disk idles */
    uint64_t synced, sync_began_ms;
};

static struct site {
    struct host hosts[HOSTS];
    struct rng rng;
    uint64_t now_ms;
    uint64_t delay_ms; /* one way */
    uint32_t loss_percent;
    uint64_t witness; /* A witness with this id never responds; 0: none. */
    uint64_t put_period_ms; /* 0: no puts */
    uint64_t puts, puts_done, puts_failed, put_ms_worst;
} site;

static uint64_t clock_of(const struct host *h)
{
    return site.now_ms + h->id * 7654321;
}

static struct host *host_of(uint64_t id)
{
    return &site.hosts[id - 1];
}

static bool is_running(const struct host *h)
{
    return h->frozen_until_ms <= site.now_ms;
}

/* ---- callbacks ---- */

static uint64_t site_persist(void *ctx, const struct raft_ready *ready)
{
    return ++((struct host *)ctx)->written;
}

/* A lost packet is sent again after a timeout that doubles each time, and
 * delays all later ones. */
static void site_send(void *ctx, struct raft_message *messages, uint32_t count)
{
    struct host *from = ctx;
    for (uint32_t i = 0; i < count; i++) {
        struct host *to = host_of(messages[i].to);
        struct packet *p = mem_alloc(sizeof *p);
        p->message = messages[i];
        p->due_ms = site.now_ms + site.delay_ms;
        for (uint64_t rto = RTO_MS_MIN + 2 * site.delay_ms;
             rng_below(&site.rng, 100) < site.loss_percent; rto *= 2) {
            p->due_ms += rto;
        }
        if (from->is_etcd || to->is_etcd) {
            bytes_unref(p->message.health);
            p->message.health = NULL;
        }
        list_append(&to->inbox[from->id - 1], &p->link);
    }
}

static void site_apply(void *ctx, const struct raft_entry *e,
                       struct replica_proposal *p)
{
}

static bool site_may_apply(void *ctx, bool begins_pass)
{
    const struct host *h = ctx;
    return !h->waits_for_flush;
}

static void site_applied(void *ctx)
{
}

static void site_changed(void *ctx, const struct raft_status *before,
                         const struct raft_status *now)
{
}

static void site_note(void *ctx, bool is_debug, const char *text)
{
}

static uint64_t site_request_id(void *ctx, const struct raft_entry *e)
{
    return e->data ? get_be64(e->data->data) : 0;
}

/* ---- clients ---- */

struct put {
    struct replica_proposal proposal;
    uint64_t began_ms;
};

static void site_put_done(struct replica_proposal *p, int err)
{
    struct put *put = container_of(p, struct put, proposal);
    uint64_t ms = site.now_ms - put->began_ms;
    site.puts_done += err == 0;
    site.puts_failed += err != 0;
    site.put_ms_worst = ms > site.put_ms_worst ? ms : site.put_ms_worst;
    free(put);
}

static void site_put(struct host *h)
{
    struct put *put = mem_alloc(sizeof *put);
    *put = (struct put){
        {.id = site.puts, .data = bytes_new(8), .done = site_put_done},
        site.now_ms};
    put_be64(put->proposal.data->data, site.puts);
    replica_propose(h->replica, &put->proposal);
}

/* ---- time ---- */

static void site_step_disk(struct host *h)
{
    if (h->syncing && site.now_ms >= h->sync_began_ms + h->sync_ms) {
        health_synced(replica_health(h->replica), clock_of(h),
                      (site.now_ms - h->sync_began_ms) * 1000);
        h->synced = h->syncing;
        h->syncing = 0;
        replica_persisted(h->replica, h->synced);
    }
}

static void site_step(struct host *h, bool puts)
{
    if (site.now_ms >= h->tick_due_ms) {
        replica_tick(h->replica, clock_of(h));
        h->tick_due_ms =
            site.now_ms +
            health_status(replica_health(h->replica))->heartbeat_ms;
    }
    for (int from = 0; from < HOSTS; from++) {
        while (!list_empty(&h->inbox[from])) {
            struct packet *p =
                container_of(h->inbox[from].next, struct packet, link);
            if (p->due_ms > site.now_ms) {
                break;
            }
            list_remove(&p->link);
            replica_step(h->replica, &p->message);
            free(p);
        }
    }
    site_step_disk(h);
    if (puts) {
        site_put(h);
    }
    replica_pass(h->replica, clock_of(h));
    if (h->syncing == 0 && h->written > h->synced) {
        h->syncing = h->written;
        h->sync_began_ms = site.now_ms;
    }
}

static void site_run(uint64_t ms)
{
    while (ms--) {
        site.now_ms++;
        bool puts = site.put_period_ms && site.now_ms % site.put_period_ms == 0;
        site.puts += puts;
        for (uint64_t i = 0; i < HOSTS; i++) {
            if (is_running(&site.hosts[i])) {
                site_step(&site.hosts[i], puts && site.puts % HOSTS == i);
            }
        }
    }
}

/* The running member that leads in the highest term; NULL: none. */
static struct host *site_leader(void)
{
    struct host *leader = NULL;
    for (struct host *h = site.hosts; h < site.hosts + HOSTS; h++) {
        if (is_running(h) && replica_status(h->replica)->role == RAFT_LEADER &&
            (!leader ||
             replica_term(h->replica) > replica_term(leader->replica))) {
            leader = h;
        }
    }
    return leader;
}

/* The time until a member other than `old` leads, at most `ms_max`. */
static uint64_t site_run_until_replaced(const struct host *old, uint64_t ms_max)
{
    uint64_t began_ms = site.now_ms;
    while (site.now_ms - began_ms < ms_max &&
           (site_leader() == NULL || site_leader() == old)) {
        site_run(1);
    }
    return site.now_ms - began_ms;
}

/* ---- life cycle ---- */

/* One rack with fast disks. */
static void site_init(uint64_t seed)
{
    site = (struct site){.rng.state = seed, .put_period_ms = 50};
    for (uint64_t i = 0; i < HOSTS; i++) {
        site.hosts[i] = (struct host){
            .id = i + 1,
            .health = {.priority = 1, .can_lead = true, .adapts_timing = true},
            .sync_ms = 2,
            .tick_due_ms = rng_below(&site.rng, 100),
        };
    }
}

/* Returns the first leader. */
static struct host *site_start(void)
{
    const struct raft_restore restore = {
        .hard = {.term = 1},
        .snapshot = {.conf = {.voter_count = HOSTS,
                              .voters = {1, 2, 3},
                              .witness = site.witness}},
    };
    for (struct host *h = site.hosts; h < site.hosts + HOSTS; h++) {
        const struct replica_callbacks callbacks = {
            .persist = site_persist,
            .send = site_send,
            .apply = site_apply,
            .may_apply = site_may_apply,
            .applied = site_applied,
            .changed = site_changed,
            .note = site_note,
            .request_id = site_request_id,
            .ctx = h,
        };
        struct replica_config config = {
            .raft = {.id = h->id,
                     .election_ticks = 10,
                     .heartbeat_ticks = 1,
                     .pre_vote = true,
                     .check_quorum = true,
                     .message_bytes_max = 1 << 20,
                     .inflight_max = 4096,
                     .unstable_bytes_max = 128 << 10,
                     .log_bytes_accepted_max = h->log_bytes_accepted_max,
                     .log_bytes_reserve = 1 << 20,
                     .seed = rng_below(&site.rng, UINT32_MAX)},
            .health = h->health,
            .tick_ms = 100,
            .request_timeout_ms = 7000,
        };
        config.health.adapts_timing &= !h->is_etcd;
        for (int from = 0; from < HOSTS; from++) {
            list_init(&h->inbox[from]);
        }
        assert_int_equal(
            replica_new(&config, &restore, &callbacks, &h->replica), 0);
    }
    site_run_until_replaced(NULL, 30000);
    struct host *leader = site_leader();
    assert_non_null(leader);
    return leader;
}

static void site_end(void)
{
    for (struct host *h = site.hosts; h < site.hosts + HOSTS; h++) {
        replica_free(h->replica);
        for (int from = 0; from < HOSTS; from++) {
            list_each(it, next, &h->inbox[from])
            {
                struct packet *p = container_of(it, struct packet, link);
                raft_message_release(&p->message);
                free(p);
            }
        }
    }
}
