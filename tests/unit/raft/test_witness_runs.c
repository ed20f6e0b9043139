/*
 * Random runs of two or four Raft cores with a witness. Messages are lost and
 * reordered, disks lag, members crash, and the witness executes and answers
 * requests late or never. Unlike tests/sim it has no store and no log files, so
 * that a million runs are feasible. WITNESS_SEED is the first seed, and
 * WITNESS_RUNS their number; WITNESS_BUG names a bug of base/bug.h.
 */
#include "../test.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/bug.h"
#include "base/rng.h"
#include "cluster.h"

enum {
    RUNS = 1000,
    WITNESS_ID = 77,
    STORM_TICKS = 250,
    STEPS_PER_TICK = 12,
    CALM_TICKS_MAX = 1000,
    REQUESTS_MAX = 16,
    TERMS_MAX = 1024,
};

/* A pending request to the witness. */
struct request {
    struct raft_witness_request rq;
    bool is_orphan; /* the sender has crashed after the request */
    bool is_executed;
    enum raft_witness_answer answer;
    uint64_t term;
};

struct run {
    uint64_t seed;
    struct rng rng;
    struct cluster *c;
    uint32_t voters;
    bool is_calm;
    struct request requests[REQUESTS_MAX];
    uint32_t request_count;
    uint64_t leaders[TERMS_MAX]; /* by term */
    uint32_t proposals;
    bool has_used_witness;
};

static bool chance(struct run *r, uint32_t percent)
{
    return rng_below(&r->rng, 100) < percent;
}

static uint32_t draw_below(struct run *r, uint32_t count)
{
    return (uint32_t)rng_below(&r->rng, count);
}

/* ---- the witness ---- */

static void queue_request(void *ctx, const struct raft_witness_request *rq)
{
    struct run *r = ctx;
    if (r->request_count < REQUESTS_MAX) {
        r->requests[r->request_count++] = (struct request){.rq = *rq};
    } else {
        raft_witness_answered(r->c->nodes[rq->from].raft, rq,
                              RAFT_WITNESS_FAILED, 0);
    }
}

/* Executes a request, or answers one that has been executed. */
static void step_witness(struct run *r)
{
    if (r->request_count == 0) {
        return;
    }
    struct request *q = &r->requests[draw_below(r, r->request_count)];
    bool fails = !r->is_calm && chance(r, 8);
    if (!q->is_executed && !fails) {
        q->answer = raft_witness_decide(&r->c->witness, &q->rq);
        q->term = r->c->witness.term;
        q->is_executed = true;
        return;
    }
    struct request done = *q;
    *q = r->requests[--r->request_count];
    if (!done.is_orphan) {
        raft_witness_answered(r->c->nodes[done.rq.from].raft, &done.rq,
                              fails ? RAFT_WITNESS_FAILED : done.answer,
                              fails ? 0 : done.term);
    }
}

/* ---- Raft's properties ---- */

static void check_safety(struct run *r)
{
    struct slice longest = {0};
    for (uint64_t id = 1; id <= r->voters; id++) {
        struct slice applied = buf_slice(&r->c->nodes[id].applied);
        size_t common =
            applied.size < longest.size ? applied.size : longest.size;
        if (common && memcmp(applied.data, longest.data, common) != 0) {
            fail_msg("seed %" PRIu64 ": members have applied different entries",
                     r->seed);
        }
        longest = applied.size > longest.size ? applied : longest;
        if (r->c->nodes[id].raft == NULL) {
            continue;
        }
        struct raft_status s = cluster_status(r->c, id);
        r->has_used_witness |= s.uses_witness;
        if (s.role != RAFT_LEADER) {
            continue;
        }
        assert_true(s.term < TERMS_MAX);
        if (r->leaders[s.term] && r->leaders[s.term] != id) {
            fail_msg("seed %" PRIu64 ": two leaders in term %" PRIu64, r->seed,
                     s.term);
        }
        r->leaders[s.term] = id;
    }
}

/* Whether all members have applied an entry after `index`. */
static bool all_are_past(struct run *r, uint64_t index)
{
    for (uint64_t id = 1; id <= r->voters; id++) {
        if (r->c->nodes[id].applied_index <= index) {
            return false;
        }
    }
    return true;
}

/* ---- a run ---- */

static void inject_fault(struct run *r)
{
    struct cluster *c = r->c;
    uint64_t id = 1 + draw_below(r, r->voters);
    switch (draw_below(r, 8)) {
    case 0:
        if (c->nodes[id].raft) {
            cluster_crash(c, id);
            for (uint32_t i = 0; i < r->request_count; i++) {
                r->requests[i].is_orphan |= r->requests[i].rq.from == id;
            }
        }
        break;
    case 1:
        c->cut[id][1 + draw_below(r, r->voters)] = true;
        break;
    case 2: /* a partition into two halves, which both reach the witness */
        for (uint64_t a = 1; a <= r->voters; a++) {
            for (uint64_t b = 1; b <= r->voters; b++) {
                c->cut[a][b] = (a + id) % r->voters * 2 / r->voters !=
                               (b + id) % r->voters * 2 / r->voters;
            }
        }
        break;
    case 3:
        c->nodes[id].disk_held = true;
        break;
    case 4:
        cluster_heal(c);
        break;
    default:
        c->nodes[id].disk_held = false;
        if (c->nodes[id].raft == NULL) {
            cluster_restart(c, id);
        }
        break;
    }
}

static void step_network(struct run *r)
{
    struct cluster *c = r->c;
    if (c->net_count > 1 && !r->is_calm && chance(r, 10)) {
        uint32_t other = draw_below(r, c->net_count);
        struct cluster_mail first = c->net[0];
        c->net[0] = c->net[other];
        c->net[other] = first;
    }
    cluster_deliver_one(c);
}

/* The members' clocks differ: each one misses some ticks. */
static void run_tick(struct run *r)
{
    struct cluster *c = r->c;
    for (uint64_t id = 1; id <= r->voters; id++) {
        if (c->nodes[id].raft && chance(r, 90)) {
            raft_tick(c->nodes[id].raft);
        }
        if (c->nodes[id].raft && chance(r, 10)) {
            char text[16];
            snprintf(text, sizeof text, "p%" PRIu32, ++r->proposals);
            cluster_propose(c, id, text);
        }
    }
    for (uint32_t i = 0; i < STEPS_PER_TICK * r->voters; i++) {
        uint64_t id = 1 + draw_below(r, r->voters);
        cluster_pass(c, id);
        if (!c->nodes[id].disk_held && chance(r, 70)) {
            cluster_write_one(c, id);
        }
        step_network(r);
    }
    if (chance(r, 70)) {
        step_witness(r);
    }
    check_safety(r);
}

/* Returns whether a leader has committed entries with the witness. */
static bool run_witness_seed(uint64_t seed)
{
    struct run r = {.seed = seed,
                    .rng = {seed},
                    .c = cluster_new(),
                    .voters = seed % 4 ? 2 : 4};
    struct raft_config config = cluster_config(0);
    config.election_ticks = 5;
    config.seed = seed;
    config.pre_vote = chance(&r, 75);
    cluster_bootstrap(r.c, r.voters, 0, &config);
    cluster_set_witness(r.c, WITNESS_ID);
    r.c->witness_queue = queue_request;
    r.c->witness_ctx = &r;
    uint32_t fault_percent = 5 + draw_below(&r, 25);
    for (uint32_t tick = 0; tick < STORM_TICKS; tick++) {
        if (chance(&r, fault_percent)) {
            inject_fault(&r);
        }
        run_tick(&r);
    }
    uint64_t applied = 0;
    r.is_calm = true;
    cluster_heal(r.c);
    for (uint64_t id = 1; id <= r.voters; id++) {
        struct cluster_node *n = &r.c->nodes[id];
        n->disk_held = false;
        if (n->raft == NULL) {
            cluster_restart(r.c, id);
        }
        applied = n->applied_index > applied ? n->applied_index : applied;
    }
    for (uint32_t tick = 0; !all_are_past(&r, applied); tick++) {
        if (tick == CALM_TICKS_MAX) {
            fail_msg("seed %" PRIu64 ": no progress without faults", seed);
        }
        run_tick(&r);
    }
    cluster_free(r.c);
    return r.has_used_witness;
}

static void test_runs(void **state)
{
    uint64_t first = test_env_number("WITNESS_SEED", 1), used = 0;
    uint64_t runs = test_env_number("WITNESS_RUNS", RUNS);
    const char *bug = getenv("WITNESS_BUG");
    assert_true(bug == NULL || bug_set(bug));
    for (uint64_t seed = first; seed < first + runs; seed++) {
        used += run_witness_seed(seed);
    }
    print_message("%" PRIu64 " of %" PRIu64 " runs have used the witness\n",
                  used, runs);
    assert_true(runs < RUNS || used > runs / 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_runs)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
