/*
 * The invariants, across all clusters of a run:
 *   - Members of one history never have different writes at one revision.
 *   - A linearizable read has each write that its history has acknowledged
 *     before, and the same keys as the leader that has confirmed it.
 *   - A node sets data with acknowledged writes aside only after its removal,
 *     or by a command.
 *   - While a majority and its links are healthy, writes complete, whatever
 *     other faults go on.
 *   - Two histories never have the same witness, and a member that starts after
 *     a recovery does not lead with the old one.
 *   - A change of members is not appended after its client's timeout.
 *   - A process ends soon after SIGTERM.
 * A log that is reverted cannot always be recognized, see checks_excuse().
 */
#include "base/table.h"
#include "life.h"
#include "proto/raft.pb-c.h"
#include "server/history/history.h"
#include "server/start/boot.h"

enum {
    CHECK_MS = 500,
    STOP_MS = 10 * SECOND,
    /* Writes complete within this time, and this many requests to the share. */
    PROGRESS_MS = 25 * SECOND,
    PROGRESS_REQUESTS = 14,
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

/* ---- safety ---- */

/* The writes that the reverted member has forgotten may be lost; afterwards
 * each branch lacks those of the other. */
void checks_excuse(struct known_history *l, uint64_t since_ms)
{
    l->may_branch = true;
    l->lossy_since_ms = l->lossy_since_ms && l->lossy_since_ms < since_ms
                            ? l->lossy_since_ms
                            : since_ms;
}

REPLACES(apply_entry);
int __wrap_apply_entry(struct apply *a, uint64_t index, uint64_t term,
                       struct slice data, struct apply_out *out)
{
    const struct node *n = world.running->node;
    int64_t before = mvcc_revision(n->store.mvcc);
    int err = __real_apply_entry(a, index, term, data, out);
    int64_t revision = mvcc_revision(n->store.mvcc);
    struct known_history *l = checks_history(n);
    if (l == NULL || l->may_branch || revision == before) {
        return err;
    }
    for (uint32_t at = (uint32_t)(revision % WRITES_MAX);;
         at = (at + 1) % WRITES_MAX) {
        struct applied *known = &l->applied[at];
        if (known->revision == 0) {
            *known = (struct applied){revision, table_hash(data)};
        }
        if (known->revision == revision && known->digest != table_hash(data)) {
            life_fail("%s has another write at revision %" PRId64
                      " than another member of history %" PRIx64,
                      n->config->name, revision, l->id);
        }
        if (known->revision == revision) {
            return err;
        }
    }
}

static bool checks_note_key(void *ctx, const struct mvcc_kv *kv)
{
    int64_t *revisions = ctx;
    uint32_t number = 0;
    for (size_t i = 0; i < kv->key.size; i++) {
        number = number * 10 + (uint32_t)(kv->key.data[i] - '0');
    }
    revisions[number - 1] = kv->mod_revision;
    return true;
}

/* For each write its revision in the store; 0: it is not there. */
static int64_t *checks_read_keys(const struct node *n)
{
    const struct mvcc_range digits = {
        .key = slice_str("0"), .end = slice_str(":"), .keys_only = true};
    int64_t *revisions =
        mem_zalloc((world.write_count + 1) * sizeof *revisions);
    if (mvcc_range(n->store.mvcc, &digits, checks_note_key, revisions, NULL) !=
        0) {
        life_fail("the store of %s cannot be read", n->config->name);
    }
    return revisions;
}

static void checks_compare_leader(const struct node *n, const int64_t *own)
{
    const struct raft_status status = *replica_status(n->replica);
    for (uint32_t i = 0; i < world.host_count; i++) {
        const struct node *leader = host_node(&world.hosts[i]);
        if (leader == NULL || leader == n || leader->id != status.leader ||
            replica_term(leader->replica) != status.term ||
            !peer_is_active(leader->peers, n->id) ||
            !peer_is_active(n->peers, leader->id)) {
            continue;
        }
        int64_t *other = checks_read_keys(leader);
        int64_t common =
            mvcc_revision(n->store.mvcc) < mvcc_revision(leader->store.mvcc)
                ? mvcc_revision(n->store.mvcc)
                : mvcc_revision(leader->store.mvcc);
        for (uint32_t k = 0; k < world.write_count; k++) {
            if ((own[k] > common ? 0 : own[k]) !=
                (other[k] > common ? 0 : other[k])) {
                life_fail("%s serves write %" PRIu32 " at revision %" PRId64
                          ", its leader %s at %" PRId64,
                          n->config->name, k + 1, own[k], leader->config->name,
                          other[k]);
            }
        }
        free(other);
    }
}

void checks_read(struct process *p, uint64_t began_ms)
{
    const struct node *n = p->node;
    const struct known_history *l = checks_history(n);
    if (l == NULL || l->is_unchecked) {
        return;
    }
    int64_t *own = checks_read_keys(n);
    for (uint32_t i = 0; i < world.write_count; i++) {
        const struct write *w = &world.writes[i];
        if (w->history == l && w->acknowledged_ms < began_ms && own[i] == 0 &&
            !(l->may_branch && w->acknowledged_ms >= l->lossy_since_ms)) {
            life_fail("%s lacks write %" PRIu32 ", which history %" PRIx64
                      " has acknowledged",
                      n->config->name, i + 1, l->id);
        }
    }
    checks_compare_leader(n, own);
    free(own);
}

REPLACES(boot_set_aside);
int __wrap_boot_set_aside(struct node *n, const char *why)
{
    for (uint32_t i = 0; i < world.write_count; i++) {
        const struct write *w = &world.writes[i];
        if (n->state.phase == LIFECYCLE_YIELDING && w->history &&
            w->history->id == node_history_id(n) && w->member_id == n->id &&
            w->is_durable && !w->history->may_branch) {
            life_fail("%s gives up write %" PRIu32 " without a command",
                      n->config->name, i + 1);
        }
    }
    return __real_boot_set_aside(n, why);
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
        l->revoked_witness == n->members.witness && !l->is_unchecked &&
        !world.has_lost_share && !world.copy_unseen_ms && p->share == 0 &&
        raft_conf(replica_raft(n->replica))->voter_count > 1) {
        life_fail("%s leads with the witness after a recovery", p->host->name);
    }
    /* Before the members have compared the storage, both sides may win. A
     * candidate may lead and write before the next check. */
    if (world.copy_unseen_ms && p->share != 0 &&
        (now->role == RAFT_CANDIDATE || now->role == RAFT_LEADER)) {
        checks_excuse(l, world.now_ms - IN_FLIGHT_MS);
        l->is_unchecked = true;
    }
}

/* ---- progress ---- */

static bool checks_is_healthy(const struct host *h)
{
    const struct node *n = host_node(h);
    return n && n->removal == NULL && h->process->signal == 0 &&
           h->hangs_until_ms <= world.now_ms;
}

/* The healthy voters that agree with `n` on the configuration, and have links
 * to each other; `n` is one of them. */
static uint32_t checks_find_voters(const struct host *of, struct node **ret)
{
    const struct node *n = host_node(of);
    const struct raft_conf_state *conf = raft_conf(replica_raft(n->replica));
    const struct host *hosts[HOSTS_MAX];
    uint32_t count = 0;
    for (uint32_t i = 0; i < world.host_count; i++) {
        const struct host *h =
            &world.hosts[(of->number + i) % world.host_count];
        struct node *other = host_node(h);
        const struct member *m =
            other ? members_find(&n->members, other->id) : NULL;
        bool counts =
            m && !m->is_learner && checks_is_healthy(h) &&
            net_host_of(m->peer_urls[0]) == h &&
            node_history_id(other) == node_history_id(n) &&
            other->members.witness == n->members.witness &&
            other->members.removed_count == n->members.removed_count &&
            raft_conf(replica_raft(other->replica))->voter_count ==
                conf->voter_count;
        for (uint32_t k = 0; counts && k < count; k++) {
            counts = net_is_up(h, hosts[k]);
        }
        if (counts) {
            hosts[count] = h;
            ret[count++] = other;
        } else if (i == 0) {
            return 0;
        }
    }
    return count;
}

/* Whether the witness would vote for the first of the voters. */
static bool checks_witness_helps(const struct host *h, struct node **voters,
                                 uint32_t count)
{
    const struct raft_status *now = replica_status(voters[0]->replica);
    struct raft_witness_state state;
    struct raft_witness_request rq = {
        .kind = RAFT_WITNESS_PRE_VOTE,
        .witness = voters[0]->members.witness,
        .from = now->id,
        .term = INT64_MAX,
        .log_term = now->last_term,
        .index = now->last_index,
        .member_count = count,
    };
    for (uint32_t i = 0; i < count; i++) {
        rq.members[i] = voters[i]->id;
    }
    if (world.share_down_until_ms > world.now_ms ||
        !voters[0]->config->witness[0]) {
        return false;
    }
    enum raft_witness_answer answer = share_read(h->process->share, &state)
                                          ? raft_witness_decide(&state, &rq)
                                          : RAFT_WITNESS_MISSING;
    bool is_single =
        raft_conf(replica_raft(voters[0]->replica))->voter_count == 1;
    return answer == RAFT_WITNESS_GRANTED ||
           (is_single && answer == RAFT_WITNESS_MISSING);
}

static bool checks_has_majority(const struct host *h)
{
    struct node *voters[HOSTS_MAX];
    const struct node *n = host_node(h);
    const struct raft_conf_state *conf = raft_conf(replica_raft(n->replica));
    uint32_t count = checks_find_voters(h, voters);
    uint32_t needed = (conf->voter_count + (conf->witness != 0)) / 2 + 1;
    for (uint32_t i = 1; i < count && count < needed; i++) {
        if (!voters[i]->config->witness[0]) {
            return false;
        }
    }
    return count >= needed ||
           (count > 0 && count + 1 == needed && conf->witness &&
            checks_witness_helps(h, voters, count));
}

static void checks_progress(struct known_history *l)
{
    bool has_majority = false;
    for (uint32_t i = 0; i < world.host_count && !has_majority; i++) {
        const struct host *h = &world.hosts[i];
        has_majority = checks_is_healthy(h) &&
                       checks_history(host_node(h)) == l &&
                       checks_has_majority(h);
    }
    if (!has_majority || l->is_unchecked || l->healthy_ms < world.fault_ms) {
        l->healthy_ms = has_majority ? world.now_ms : UINT64_MAX;
        return;
    }
    l->healthy_ms = l->healthy_ms < world.now_ms ? l->healthy_ms : world.now_ms;
    uint64_t since_ms =
        l->healthy_ms > l->acknowledged_ms ? l->healthy_ms : l->acknowledged_ms;
    if (world.now_ms - since_ms >
        PROGRESS_MS + PROGRESS_REQUESTS * world.share_latency_ms) {
        life_fail("history %" PRIx64 " has had a healthy majority for %" PRIu64
                  " ms, and no write completes",
                  l->id, world.now_ms - since_ms);
    }
}

/* ---- time that the members get to use the share ---- */

static bool checks_all_use_share(void)
{
    bool has_leader = false;
    for (uint32_t i = 0; i < world.host_count; i++) {
        const struct host *h = &world.hosts[i];
        const struct node *n = host_node(h);
        struct node *voters[HOSTS_MAX];
        if (!checks_is_healthy(h) || h->process->share != h->share ||
            !n->config->witness[0] ||
            checks_find_voters(h, voters) != world.host_count) {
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
        !n->config->witness[0] ||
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
        if (l) {
            checks_recovery(p);
        }
        if (l && p->node->members.witness) {
            checks_witness(p, l);
        }
    }
    for (uint32_t i = 0; i < world.history_count; i++) {
        checks_progress(world.histories[i]);
    }
    checks_copy();
    life_after(CHECK_MS, NULL, checks_on_due, NULL);
}

void checks_begin(void)
{
    checks_on_due(NULL);
}
