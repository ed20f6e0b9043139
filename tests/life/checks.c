/*
 * The invariants, across all clusters of a run. branches.c has those of the
 * stores, aside.c those of data that is given up, and progress.c those of
 * availability. The others are:
 *   - Two histories never have the same witness, and a member that starts after
 *     a recovery does not lead with the old one.
 *   - A change of members is not appended after its client's timeout.
 *   - A process ends soon after SIGTERM.
 */
#include <sys/param.h>

#include "life.h"
#include "proto/raft.pb-c.h"
#include "server/history/history.h"

enum {
    CHECK_MS = 500,
    STOP_MS = 10 * SECOND,
    /* A write that a reverted log had may be acknowledged this much later. */
    IN_FLIGHT_MS = 8 * SECOND,
    VERIFY_MS = 8 * SECOND,
    VERIFY_REQUESTS = 14,
    WITNESSES_MAX = 1024,
};

struct known_history *checks_history(const struct node *n)
{
    uint64_t id = node_history_id(n);
    for (uint32_t i = 0; id && i < world.history_count; i++) {
        if (world.histories[i]->id == id) {
            return world.histories[i];
        }
    }
    if (id == 0) {
        return NULL;
    }
    if (world.history_count == HISTORIES_MAX) {
        life_fail("the run has too many histories");
    }
    struct known_history *l = mem_zalloc(sizeof *l);
    l->id = id;
    l->healthy_ms = UINT64_MAX;
    return world.histories[world.history_count++] = l;
}

/* Before the members have compared the storage, both sides may win. */
static void checks_allow_twins(const struct process *p)
{
    struct known_history *l = p->node ? checks_history(p->node) : NULL;
    if (l && p->node->members.witness && world.copy_unseen_ms &&
        p->share != 0 &&
        replica_status(p->node->replica)->role == RAFT_LEADER) {
        branches_allow(l, world.share_copied_ms -
                              MIN(world.share_copied_ms, IN_FLIGHT_MS));
        l->has_twins = world.needs_operator = true;
    }
}

REPLACES(wal_entry);
void __wrap_wal_entry(struct wal *wal, uint64_t term, uint64_t index,
                      uint32_t type, struct slice data)
{
    Pbr__ConfChange *c =
        type == RAFT_ENTRY_CONF_CHANGE
            ? pbr__conf_change__unpack(NULL, data.size, data.data)
            : NULL;
    struct write *w = c ? clients_write_of(c->id) : NULL;
    if (w && !w->is_appended &&
        world.now_ms >
            w->sent_ms +
                config_request_timeout_ms(&world.running->config) * 3 / 2) {
        life_fail("a removal is appended %" PRIu64 " ms after its request",
                  world.now_ms - w->sent_ms);
    }
    if (w) {
        w->is_appended = true;
    }
    checks_allow_twins(world.running);
    branches_note_entry(data);
    __real_wal_entry(wal, term, index, type, data);
}

static void checks_witness(const struct process *p, struct known_history *l)
{
    static struct {
        uint64_t id;
        const struct known_history *history;
    } witnesses[WITNESSES_MAX];
    const struct node *n = p->node;
    const struct raft_status *now = replica_status(n->replica);
    uint32_t i = 0;
    while (witnesses[i].id && witnesses[i].id != n->members.witness) {
        i++;
    }
    if (witnesses[i].id == 0) {
        witnesses[i].id = n->members.witness;
        witnesses[i].history = l;
    } else if (witnesses[i].history != l && now->role == RAFT_LEADER) {
        life_fail("two histories have witness %" PRIx64, n->members.witness);
    }
    if (now->uses_witness && l->revoked_ms && p->began_ms > l->revoked_ms &&
        l->revoked_witness == n->members.witness && !world.has_lost_share &&
        !world.copy_unseen_ms && p->share == 0 &&
        raft_conf(replica_raft(n->replica))->voter_count > 1) {
        life_fail("%s leads with the witness after a recovery", p->host->name);
    }
    checks_allow_twins(p);
}

/* ---- time that the members get to use the share ---- */

static bool checks_all_use_share(void)
{
    bool has_leader = false;
    for (uint32_t i = 0; i < world.host_count; i++) {
        const struct host *h = &world.hosts[i];
        const struct node *n = host_node(h);
        struct node *voters[HOSTS_MAX];
        if (!progress_is_healthy(h) || h->process->share != h->share ||
            !config_text(n->config, "witness")[0] ||
            progress_find_voters(h, 0, voters) != world.host_count) {
            return false;
        }
        has_leader |= replica_status(n->replica)->role == RAFT_LEADER;
    }
    return has_leader && world.share_down_until_ms <= world.now_ms;
}

static uint64_t checks_verify_ms(void)
{
    return VERIFY_MS + VERIFY_REQUESTS * world.share_latency_ms;
}

/* The members must notice a copy when they have been connected for a while. */
static void checks_copy(void)
{
    if (world.copy_unseen_ms && !checks_all_use_share()) {
        world.copy_unseen_ms = world.now_ms;
    } else if (world.now_ms > world.copy_unseen_ms + checks_verify_ms()) {
        world.copy_unseen_ms = 0;
    }
}

/* A recovered member must have revoked the witness when it has run for a while
 * with access to the share. */
static void checks_recovery(struct process *p)
{
    const struct node *n = p->node;
    if (!n->config->force_new_cluster || p->share != 0 ||
        !config_text(n->config, "witness")[0] ||
        world.now_ms < p->began_ms + checks_verify_ms() ||
        world.share_down_until_ms > p->began_ms) {
        return;
    }
    for (uint32_t i = 0; i < world.history_count; i++) {
        struct known_history *l = world.histories[i];
        if (l->id == n->state.history.parent && l->revoked_ms == 0) {
            l->revoked_ms = world.now_ms;
            l->revoked_witness = p->host->recovered_witness;
        }
    }
}

static void checks_on_due(void *ctx)
{
    for (uint32_t i = 0; i < world.host_count; i++) {
        struct host *h = &world.hosts[i];
        struct process *p = h->process;
        struct known_history *l = host_node(h) ? checks_history(p->node) : NULL;
        if (p && p->signal && world.now_ms > p->signal_ms + STOP_MS) {
            life_fail("%s runs on after SIGTERM", h->name);
        }
        if (p) {
            h->is_member = l && p->node->has_joined &&
                           p->node->removal == NULL &&
                           p->node->state.phase == LIFECYCLE_NORMAL;
        }
        if (l) {
            checks_recovery(p);
            aside_note_durable(p);
        }
        if (l && p->node->members.witness) {
            checks_witness(p, l);
        }
    }
    for (uint32_t i = 0; i < world.history_count; i++) {
        progress_check(world.histories[i]);
    }
    checks_copy();
    life_after(CHECK_MS, NULL, checks_on_due, NULL);
}

void checks_begin(void)
{
    checks_on_due(NULL);
    branches_begin();
    progress_begin();
}
