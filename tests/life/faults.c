/* The faults of a run: failures of machines, and mistakes of the operator. Most
 * of them last long, so that the cluster has to work in spite of them. */
#include <stdio.h>
#include <unistd.h>

#include "life.h"

enum {
    LATENCY_MS_MAX = 10 * SECOND,
    STALL_MS_MAX = 6 * SECOND,
    AIM_MS = 20,
};

struct host *faults_pick_host(void)
{
    return &world.hosts[life_pick(world.host_count)];
}

static uint64_t faults_pick_duration_ms(void)
{
    return life_chance(50) ? life_pick(3 * SECOND) : life_pick(FAULT_MS_MAX);
}

char *faults_new_path(struct host *h)
{
    return mem_printf("%s.%" PRIu32, h->dir, h->copies++);
}

/* ---- machines ---- */

bool fault_CRASH(struct host *h)
{
    bool is_all = life_chance(15);
    for (uint32_t i = 0; i < world.host_count; i++) {
        if (is_all || h->number == i) {
            host_kill(&world.hosts[i], faults_pick_duration_ms());
        }
    }
    return true;
}

/* These two are noted when they strike. */
bool fault_CRASH_AT_SYNC(struct host *h)
{
    h->syncs_until_crash = 1 + (uint32_t)life_pick(20);
    return false;
}

bool fault_SIGNAL(struct host *h)
{
    host_signal(h);
    h->syncs_until_signal = (uint32_t)life_pick(6);
    return false;
}

static void faults_heal(void *ctx)
{
    memset(world.cut, 0, sizeof world.cut);
    life_trace("the links are healed");
}

static void faults_cut(const struct host *h, const struct host *only)
{
    for (uint32_t i = 0; i < world.host_count; i++) {
        if (i != h->number && (only == NULL || i == only->number)) {
            world.cut[i][h->number] = world.cut[h->number][i] = true;
            life_trace("%s is cut from h%" PRIu32, h->name, i);
        }
    }
}

bool fault_CUT(struct host *h)
{
    faults_cut(h, life_chance(70) ? NULL : faults_pick_host());
    life_after(faults_pick_duration_ms(), NULL, faults_heal, NULL);
    return world.host_count > 1;
}

bool fault_DISK_HANGS(struct host *h)
{
    h->hangs_until_ms = world.now_ms + faults_pick_duration_ms();
    life_trace("the disk of %s hangs until %" PRIu64, h->name,
               h->hangs_until_ms);
    return true;
}

bool fault_LOG_DAMAGED(struct host *h)
{
    host_kill(h, life_pick(3 * SECOND));
    world.needs_operator = true;
    life_trace("the log of %s is damaged", h->name);
    aside_forget(h);
    return disk_damage_log(h);
}

static void faults_find_damage(void *ctx)
{
    kvdb_note_damage(NULL, "a fault of the simulator");
}

void faults_delete_store(struct host *h)
{
    life_trace("the store of %s is deleted", h->name);
    life_note(FAULT_STORE_DAMAGED);
    aside_forget(h);
    /* Only the store shows that a log is older, so the host is now reverted. */
    if (h->old_log_history && h->has_refused) {
        branches_allow(h->old_log_history, h->old_log_ms);
    }
    unlink(mem_printf("%s/member/store.mdb", h->dir));
}

/* A store in which a read has found damage is still readable here, so a node
 * that finds no other one continues with all of its keys. */
bool fault_STORE_DAMAGED(struct host *h)
{
    const struct node *n = host_node(h);
    if (n == NULL || (world.has_apps &&
                      (world.host_count < 3 || !operator_sees_one_cluster()))) {
        return false;
    }
    /* A member with an outdated address is not repaired (consensus/README.md).
     */
    const struct member *self = members_find(&n->members, n->id);
    world.needs_operator |= self && !member_has_url(self, h->url);
    if (life_chance(50)) {
        life_trace("the store of %s is damaged", h->name);
        aside_forget(h);
        life_after(0, h->process, faults_find_damage, NULL);
        return true;
    }
    struct node *voters[HOSTS_MAX];
    world.needs_operator |= progress_find_voters(h, 0, voters) < 2;
    host_kill(h, life_pick(3 * SECOND));
    faults_delete_store(h);
    return true;
}

/* ---- the operator ---- */

static void faults_complete_list(void *ctx)
{
    struct host *h = ctx;
    if (h->is_alone) {
        h->is_alone = false;
        host_kill(h, 0);
    }
}

bool fault_LIST_DIFFERS(struct host *h)
{
    life_trace("%s gets a list of itself alone", h->name);
    h->is_alone = true;
    host_kill(h, 0);
    life_after(faults_pick_duration_ms(), NULL, faults_complete_list, h);
    return world.needs_operator = true;
}

bool fault_STATIC_FLAGS(struct host *h)
{
    return false; /* see faults_begin() */
}

/* With `auto`, a host cannot tell a bootstrap by flags from a cluster whose
 * data it has lost. */
static void faults_note_mixed_flags(void)
{
    for (uint32_t i = 0; i < world.host_count; i++) {
        world.needs_operator |=
            world.hosts[i].is_static != world.hosts[0].is_static;
    }
}

bool fault_REINSTALL(struct host *h)
{
    life_trace("all hosts are installed anew");
    for (uint32_t i = 0; i < world.host_count; i++) {
        operator_wipe(&world.hosts[i], life_pick(3 * SECOND));
    }
    faults_note_mixed_flags();
    return true;
}

/* The others return later, perhaps without a link to the recovered host. */
bool fault_RECOVER(struct host *h)
{
    if (host_node(h) == NULL) {
        return false;
    }
    for (uint32_t i = 0; life_chance(80) && i < world.host_count; i++) {
        if (i != h->number) {
            host_kill(&world.hosts[i], life_pick(40 * SECOND));
        }
    }
    if (life_chance(60)) {
        faults_cut(h, NULL);
        life_after(life_pick(FAULT_MS_MAX), NULL, faults_heal, NULL);
    }
    operator_force(h);
    return world.needs_operator = true;
}

static bool faults_restore(struct host *h, bool is_by_etcd)
{
    if (life_chance(50) && operator_restore(is_by_etcd)) {
        return world.needs_operator = true;
    }
    operator_back_up(h);
    return false;
}

bool fault_RESTORE(struct host *h)
{
    return faults_restore(h, false);
}

bool fault_RESTORE_BY_ETCD(struct host *h)
{
    return faults_restore(h, true);
}

static bool faults_may_be_stranded(const struct host *h)
{
    const struct node *n = host_node(h);
    return world.occurred >> FAULT_VOLUMES_REVERTED & 1 &&
           (n == NULL || !replica_has_leader(n->replica));
}

/* A host without data finds a moved member only through another member, or when
 * the operator restarts it with the new list. */
static bool faults_is_only_contact(const struct host *h)
{
    for (uint32_t i = 0; i < world.host_count; i++) {
        if (&world.hosts[i] != h && world.hosts[i].is_member) {
            return false;
        }
    }
    return world.host_count > 1;
}

/* One host gets a new address, and the others learn it at their next start; or
 * all restart with new addresses, or with those of each other. */
bool fault_MOVE(struct host *h)
{
    const struct host first = world.hosts[0];
    bool is_all = life_chance(50), rotates = is_all && life_chance(30);
    for (uint32_t i = 0; i < world.host_count; i++) {
        struct host *each = &world.hosts[i];
        const struct host *next = i + 1 < world.host_count ? each + 1 : &first;
        if (!is_all && each != h) {
            continue;
        }
        /* The cluster may list a host without data at its old address, and a
         * host on another branch is about to give up its data. */
        world.needs_operator |= !each->is_member ||
                                faults_may_be_stranded(each) ||
                                faults_is_only_contact(each);
        host_kill(each, life_pick(3 * SECOND));
        if (rotates) {
            each->address = next->address;
            each->url = next->url;
        } else {
            net_give_address(each);
        }
        life_trace("%s moves to %s", each->name, each->address);
    }
    return true;
}

static void faults_remove_member(void *ctx)
{
    struct host *h = ctx;
    const struct node *n = host_node(h);
    if (n && n->members.count > 1 && !world.is_calm) {
        life_note(FAULT_REMOVE);
        operator_remove(h, n->members.list[life_pick(n->members.count)].id);
    }
}

/* With a witness, the leader holds the request of a host whose disk hangs. */
bool fault_REMOVE(struct host *h)
{
    bool hangs =
        life_has(FAULT_DISK_HANGS) && life_chance(30) && fault_DISK_HANGS(h);
    life_after(hangs ? life_pick(STALL_MS_MAX) : 0, NULL, faults_remove_member,
               h);
    return false;
}

/* ---- the share ---- */

bool fault_SHARE_SLOW(struct host *h)
{
    return false; /* see faults_begin() */
}

bool fault_SHARE_SMB(struct host *h)
{
    return false; /* see share.c */
}

bool fault_SHARE_DOWN(struct host *h)
{
    world.share_down_until_ms = world.now_ms + faults_pick_duration_ms();
    life_trace("the share is down until %" PRIu64, world.share_down_until_ms);
    return true;
}

bool fault_SHARE_EMPTIED(struct host *h)
{
    life_trace("the share is emptied");
    disk_remove(share_path(0));
    return world.has_lost_share = true;
}

/* The map of a killed process's store stays in the address space. */
enum { AIMED_KILLS_MAX = 30 };

/* A single voter has a witness only for a moment, which a random time would
 * hardly meet. */
static void faults_aim_at_single_voter(void *ctx)
{
    for (uint32_t i = 0; i < world.host_count && !world.is_calm; i++) {
        struct host *h = &world.hosts[i];
        const struct node *n = host_node(h);
        if (n && n->members.witness &&
            raft_conf(replica_raft(n->replica))->voter_count == 1 &&
            life_chance(10) && world.aimed_kills++ < AIMED_KILLS_MAX) {
            host_kill(h, 0);
            fault_SHARE_EMPTIED(h);
            life_note(FAULT_SHARE_EMPTIED);
        }
    }
    if (!world.is_calm) {
        life_after(AIM_MS, NULL, faults_aim_at_single_voter, NULL);
    }
}

/* docs/guides/two-hosts.md forbids this while a host is down or disconnected.
 */
static void faults_revert_share(void *ctx)
{
    const struct node *first = host_node(&world.hosts[0]);
    struct raft_witness_state state;
    bool is_allowed = !world.is_calm && first && share_read(0, &state);
    for (uint32_t i = 0; is_allowed && i < world.host_count; i++) {
        const struct node *n = host_node(&world.hosts[i]);
        is_allowed = n && n->members.witness == state.id &&
                     replica_status(n->replica)->last_term > state.set_term &&
                     replica_status(n->replica)->last_term >= state.term &&
                     replica_status(n->replica)->last_term ==
                         replica_term(first->replica) &&
                     replica_has_leader(n->replica);
    }
    if (is_allowed) {
        life_trace("the share is reverted");
        life_note(FAULT_SHARE_REVERTED);
        disk_copy(ctx, share_path(0));
        world.has_lost_share = true;
    }
}

bool fault_SHARE_REVERTED(struct host *h)
{
    char *copy = faults_new_path(h);
    disk_copy(share_path(0), copy);
    life_after(life_pick(FAULT_MS_MAX), NULL, faults_revert_share, copy);
    return false;
}

bool fault_SHARE_COPIED(struct host *h)
{
    if (access(share_path(1), F_OK) == 0) {
        return false;
    }
    life_trace("%s is switched to a copy of the share", h->name);
    disk_copy(share_path(0), share_path(1));
    h->share = 1;
    host_kill(h, 0);
    world.copy_unseen_ms = world.share_copied_ms = world.now_ms;
    return true;
}

bool fault_SHARE_UNSET(struct host *h)
{
    h->lacks_witness = !h->lacks_witness;
    life_trace("%s is started %s --witness", h->name,
               h->lacks_witness ? "without" : "with");
    host_kill(h, 0);
    return true;
}

/* ---- the schedule ---- */

static void faults_on_due(void *ctx)
{
    static bool (*const faults[FAULT_KINDS])(struct host * h) = {
#define FAULT_FUNCTION(name) fault_##name,
        FAULTS(FAULT_FUNCTION)
#undef FAULT_FUNCTION
    };
    const uint64_t *pause_ms = ctx;
    if (world.is_calm || world.kinds == 0) {
        return;
    }
    enum fault kind;
    do {
        kind = (enum fault)life_pick(life_kind_count());
    } while (!life_has(kind));
    if (faults[kind](faults_pick_host())) {
        life_note(kind);
    }
    if (world.has_apps) {
        liveness_update();
    }
    life_after(life_pick(*pause_ms), NULL, faults_on_due, ctx);
}

void faults_begin(void)
{
    static uint64_t pause_ms;
    pause_ms = (10 + life_pick(50)) * SECOND;
    if (!world.has_witness) {
        world.kinds &= ~((1u << FAULT_REPAIR) - (1u << FAULT_SHARE_SLOW));
    }
    if (life_has(FAULT_SHARE_SLOW)) {
        life_note(FAULT_SHARE_SLOW);
        world.share_latency_ms =
            life_pick(life_chance(70) ? 2 * SECOND : LATENCY_MS_MAX);
    }
    if (life_has(FAULT_SHARE_EMPTIED)) {
        faults_aim_at_single_voter(NULL);
    }
    for (uint32_t i = 0; i < world.host_count; i++) {
        struct host *h = &world.hosts[i];
        h->is_static = life_has(FAULT_STATIC_FLAGS);
        h->syncs_until_crash =
            life_has(FAULT_CRASH_AT_SYNC) ? (uint32_t)life_pick(40) : 0;
        h->syncs_until_signal =
            life_has(FAULT_SIGNAL) ? (uint32_t)life_pick(40) : 0;
    }
    if (life_has(FAULT_STATIC_FLAGS)) {
        life_note(FAULT_STATIC_FLAGS);
    }
    life_trace("%" PRIu32 " hosts, faults %" PRIx32 ", share latency %" PRIu64,
               world.host_count, world.kinds, world.share_latency_ms);
    life_after(life_pick(pause_ms), NULL, faults_on_due, &pause_ms);
}

/* The operator also corrects the settings. */
void faults_end(void)
{
    life_trace("the faults end");
    world.is_calm = true;
    faults_heal(NULL);
    faults_note_mixed_flags();
    world.share_down_until_ms = 0;
    for (uint32_t i = 0; i < world.host_count; i++) {
        struct host *h = &world.hosts[i];
        if (h->is_alone || h->lacks_witness || h->share ||
            (h->process &&
             strcmp(h->process->config.initial_cluster_state, "auto") != 0)) {
            host_kill(h, 0);
        }
        h->is_alone = h->lacks_witness = h->is_static = false;
        h->share = h->syncs_until_crash = h->syncs_until_signal = 0;
        h->hangs_until_ms = h->start_ms = 0;
    }
}
