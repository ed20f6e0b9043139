/*
 * The invariants of availability:
 *   - While a majority and its links are healthy, writes complete, whatever
 *     other faults go on.
 *   - If a member reports that the cluster survives the failure of any k hosts,
 *     each choice of k hosts leaves such a majority.
 */
#include "findings/findings.h"
#include "life.h"
#include "server/history/history.h"
#include "server/peers/fetch.h"
#include "server/survey/survey.h"

enum {
    /* Writes complete within this time, and this many requests to the share. */
    PROGRESS_MS = 25 * SECOND,
    PROGRESS_REQUESTS = 14,
    LAST_WRITES_MS = 2 * SECOND,
    ASK_MS = 2 * SECOND,
    /* A verdict may be out of date for this long. Members check the witness's
       storage only once a minute. */
    VERDICT_MS = 16 * SECOND,
    VERDICT_SHARE_MS = 80 * SECOND,
};

bool progress_is_healthy(const struct host *h)
{
    const struct node *n = host_node(h);
    return n && n->removal == NULL && h->process->signal == 0 &&
           h->hangs_until_ms <= world.now_ms && slowness_tolerates_disk(h);
}

bool progress_is_linked(const struct host *a, const struct host *b)
{
    return net_is_up(a, b) && slowness_tolerates_link(a, b);
}

/* Members of two branches do not form a majority together. */
static bool progress_share_branch(const struct node *a, const struct node *b)
{
    if (!checks_history(a) || !checks_history(a)->may_branch) {
        return true;
    }
    const struct lineage_comparison c =
        lineage_compare(raft_lineage(replica_raft(a->replica)),
                        raft_lineage(replica_raft(b->replica)));
    const struct raft_status *x = replica_status(a->replica),
                             *y = replica_status(b->replica);
    /* Only the more recent log can win, and the other one must give way. */
    bool x_is_older = x->last_term != y->last_term
                          ? x->last_term < y->last_term
                          : x->last_index <= y->last_index;
    bool y_is_older = x->last_term != y->last_term
                          ? y->last_term < x->last_term
                          : y->last_index <= x->last_index;
    return c.relation != LINEAGE_DIVERGED ||
           (x_is_older && c.index >= x->commit) ||
           (y_is_older && c.index >= y->commit);
}

/* Whether `from` sends its messages for the member of `to` to that host. */
static bool progress_knows_address(const struct host *from,
                                   const struct host *to)
{
    const struct node *n = host_node(from);
    const struct member *m = members_find(&n->members, host_node(to)->id);
    struct url url;
    return node_member_url(n, m, &url) && net_host_of(url.text) == to;
}

uint32_t progress_find_voters(const struct host *of, uint32_t failed,
                              struct node **ret)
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
            m && !m->is_learner && !(failed >> h->number & 1) &&
            progress_is_healthy(h) &&
            node_history_id(other) == node_history_id(n) &&
            other->members.witness == n->members.witness &&
            other->members.removed_count == n->members.removed_count &&
            raft_conf(replica_raft(other->replica))->voter_count ==
                conf->voter_count;
        for (uint32_t k = 0; counts && k < count; k++) {
            counts = other->id != ret[k]->id &&
                     progress_is_linked(h, hosts[k]) &&
                     progress_knows_address(h, hosts[k]) &&
                     progress_knows_address(hosts[k], h) &&
                     progress_share_branch(other, ret[k]);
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
static bool progress_witness_helps(const struct host *h, struct node **voters,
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
        !config_text(voters[0]->config, "witness")[0]) {
        return false;
    }
    /* A candidate does not request the vote of the witness after a voter has
     * rejected it, even if the disk of that voter hangs: one of another branch,
     * or one with entries that the candidate's reverted log has lost. */
    for (uint32_t i = 0; i < world.host_count; i++) {
        const struct host *other = &world.hosts[i];
        const struct node *n = host_node(other);
        if (n && other->hangs_until_ms > world.now_ms && net_is_up(h, other) &&
            checks_history(n) == checks_history(voters[0]) &&
            (!progress_share_branch(n, voters[0]) ||
             (checks_history(n) && checks_history(n)->may_branch &&
              replica_status(n->replica)->last_index > now->last_index))) {
            return false;
        }
        /* A leader stays while a majority responds, even if it has lost its
         * storage and another member has a copy. */
        if (n && n->id == now->leader && net_is_up(h, other) &&
            other->process->share != h->process->share &&
            replica_status(n->replica)->role == RAFT_LEADER &&
            !share_read(other->process->share, &state)) {
            return false;
        }
    }
    enum raft_witness_answer answer = share_read(h->process->share, &state)
                                          ? raft_witness_decide(&state, &rq)
                                          : RAFT_WITNESS_MISSING;
    bool is_single =
        raft_conf(replica_raft(voters[0]->replica))->voter_count == 1;
    return answer == RAFT_WITNESS_GRANTED ||
           (is_single && answer == RAFT_WITNESS_MISSING);
}

bool progress_has_majority(const struct host *h, uint32_t failed)
{
    struct node *voters[HOSTS_MAX];
    const struct node *n = host_node(h);
    const struct raft_conf_state *conf = raft_conf(replica_raft(n->replica));
    uint32_t count = progress_find_voters(h, failed, voters);
    uint32_t needed = (conf->voter_count + (conf->witness != 0)) / 2 + 1;
    for (uint32_t i = 1; i < count && count < needed; i++) {
        if (!config_text(voters[i]->config, "witness")[0]) {
            return false;
        }
    }
    return count >= needed ||
           (count > 0 && count + 1 == needed && conf->witness &&
            progress_witness_helps(h, voters, count));
}

static bool progress_survives(const struct known_history *l, uint32_t failed)
{
    for (uint32_t i = 0; i < world.host_count; i++) {
        const struct host *h = &world.hosts[i];
        if (progress_is_healthy(h) && checks_history(host_node(h)) == l &&
            progress_has_majority(h, failed)) {
            return true;
        }
    }
    return false;
}

/* The hosts that run copies of one member, which take each other's messages.
 * Copies that have both led disturb all hosts until the operator stops one. */
static uint32_t progress_find_copies(const struct known_history *l)
{
    uint32_t hosts = 0;
    for (uint32_t i = 0; l->has_twins && i < world.host_count; i++) {
        const struct node *a = host_node(&world.hosts[i]);
        for (uint32_t k = 0; a && checks_history(a) == l && k < i; k++) {
            const struct node *b = host_node(&world.hosts[k]);
            if (b && b->id == a->id && checks_history(b) == l) {
                const struct lineage_comparison c =
                    lineage_compare(raft_lineage(replica_raft(a->replica)),
                                    raft_lineage(replica_raft(b->replica)));
                hosts |= c.relation == LINEAGE_DIVERGED ? UINT32_MAX
                                                        : 1u << i | 1u << k;
            }
        }
    }
    return hosts;
}

/* After a move, each host needs the new list. A leader without it is reached by
 * its followers, but cannot send them the snapshots that they may need. */
static bool progress_leader_lacks_list(const struct known_history *l)
{
    for (uint32_t i = 0; i < world.host_count; i++) {
        const struct host *h = &world.hosts[i];
        const struct node *n = host_node(h);
        if (!h->is_alone || n == NULL || checks_history(n) != l ||
            replica_status(n->replica)->role != RAFT_LEADER) {
            continue;
        }
        for (uint32_t k = 0; k < world.host_count; k++) {
            const struct node *other = host_node(&world.hosts[k]);
            if (other && other != n && members_find(&n->members, other->id) &&
                !progress_knows_address(h, &world.hosts[k])) {
                return true;
            }
        }
    }
    return false;
}

void progress_check(struct known_history *l)
{
    bool has_majority = progress_survives(l, progress_find_copies(l));
    if (!has_majority || l->healthy_ms < world.fault_ms) {
        l->healthy_ms = has_majority ? world.now_ms : UINT64_MAX;
        return;
    }
    l->healthy_ms = l->healthy_ms < world.now_ms ? l->healthy_ms : world.now_ms;
    uint64_t since_ms =
        l->healthy_ms > l->acknowledged_ms ? l->healthy_ms : l->acknowledged_ms;
    uint64_t limit_ms =
        PROGRESS_MS + PROGRESS_REQUESTS * world.share_latency_ms;
    /* The random clients may have missed the hosts of the majority. */
    if (world.now_ms - since_ms > limit_ms - LAST_WRITES_MS) {
        clients_write_everywhere();
    }
    if (world.now_ms - since_ms > limit_ms && progress_leader_lacks_list(l)) {
        l->healthy_ms = UINT64_MAX;
    } else if (world.now_ms - since_ms > limit_ms) {
        life_fail("history %" PRIx64 " has had a healthy majority for %" PRIu64
                  " ms, and no write completes",
                  l->id, world.now_ms - since_ms);
    }
}

/* ---- the verdict ---- */

/* The number of hosts that may fail, whichever they are; -1: there is no
 * majority. */
static int progress_count_tolerated(const struct known_history *l)
{
    int tolerated = HOSTS_MAX / 2;
    for (uint32_t failed = 0; failed < 1u << world.host_count; failed++) {
        int count = __builtin_popcount(failed);
        if (count <= tolerated && !progress_survives(l, failed)) {
            tolerated = count - 1;
        }
    }
    return tolerated;
}

static bool progress_is_witness_lost(const struct node *n)
{
    struct raft_witness_state state;
    uint64_t witness = n->members.witness;
    bool is_lost = world.share_down_until_ms > world.now_ms;
    for (uint32_t i = 0; witness && i < world.host_count; i++) {
        is_lost |=
            !share_read(world.hosts[i].share, &state) || state.id != witness;
    }
    return witness && is_lost;
}

/* A digest of what a verdict depends on. Each change takes its own time to be
 * noticed. */
static uint64_t progress_digest_causes(const struct node *n)
{
    uint64_t digest = progress_is_witness_lost(n);
    for (uint32_t i = 0; i < world.host_count; i++) {
        digest = digest << 1 | progress_is_healthy(&world.hosts[i]);
        for (uint32_t k = 0; k < i; k++) {
            digest = digest << 1 | !net_is_up(&world.hosts[i], &world.hosts[k]);
        }
    }
    return digest ^ world.share_down_until_ms << 32;
}

/* The model leaves out a member that has missed a change of the voters,
 * although it still votes. `n` has to know the change itself. */
static bool progress_has_lagging_voter(const struct node *n)
{
    for (uint32_t i = 0; i < world.host_count; i++) {
        const struct node *other = host_node(&world.hosts[i]);
        if (other && members_find(&n->members, other->id) &&
            checks_history(other) == checks_history(n) &&
            mvcc_applied_index(other->store.mvcc) < n->conf_index &&
            other->members.count == n->members.count &&
            other->members.removed_count == n->members.removed_count &&
            other->members.witness == n->members.witness) {
            return true;
        }
    }
    return false;
}

/* As cofre.Findings/List, which waits for new reports of all members. */
static void progress_ask_verdict(void *ctx)
{
    struct process *p = ctx;
    struct node *n = host_node(p->host);
    const struct known_history *l = n ? checks_history(n) : NULL;
    struct arena arena;
    if (l == NULL || n->survey == NULL) {
        return;
    }
    int tolerated = progress_count_tolerated(l);
    if (tolerated >= (int)n->members.count / 2) {
        p->wrong_verdict_ms = 0;
        return;
    }
    uint64_t causes = progress_digest_causes(n);
    bool is_of_share = progress_is_witness_lost(n) ||
                       world.occurred >> FAULT_SHARE_REVERTED & 1;
    uint64_t limit_ms = (is_of_share ? VERDICT_SHARE_MS : VERDICT_MS) +
                        PROGRESS_REQUESTS * world.share_latency_ms;
    arena_init(&arena);
    const struct survey_view *view = node_survey_view(n, p->refresh, &arena);
    const Pbf__ListResponse *r =
        view ? findings_compute(view, 0, &arena) : NULL;
    if (r &&
        (r->tolerated_failures <= tolerated || r->tolerated_failures < 1)) {
        p->wrong_verdict_ms = 0;
    } else if (r && (p->wrong_verdict_ms <= world.fault_ms ||
                     p->wrong_verdict_causes != causes)) {
        p->wrong_verdict_causes = causes;
        p->wrong_verdict_ms = world.now_ms;
    } else if (r && world.now_ms - p->wrong_verdict_ms > limit_ms &&
               r->tolerated_failures >
                   tolerated + progress_has_lagging_voter(n)) {
        life_fail("%s has reported for %" PRIu64
                  " ms \"%s\", but the cluster survives %d failures",
                  p->host->name, world.now_ms - p->wrong_verdict_ms, r->summary,
                  tolerated);
    }
    p->refresh = r ? node_survey_refresh(n) : p->refresh;
    arena_release(&arena);
}

static void progress_on_due(void *ctx)
{
    for (uint32_t i = 0; i < world.host_count; i++) {
        struct process *p = world.hosts[i].process;
        if (p) {
            life_after(0, p, progress_ask_verdict, p);
        }
    }
    life_after(ASK_MS, NULL, progress_on_due, NULL);
}

void progress_begin(void)
{
    progress_on_due(NULL);
}
