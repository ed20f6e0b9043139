/* The leader's group commit, on a model in which each round takes a fixed time.
 */
#include "../test.h"

#include "base/rng.h"
#include "replica/group.h"

enum { STEP_US = 50, ROUNDS_MAX = 1024, THINK_US = 200, CLIENTS_MAX = 64 };

struct load {
    uint64_t round_us;
    uint64_t rate; /* independent requests per second */
    int clients;   /* Each of these clients waits for its response. */
};

struct model {
    struct replica_group group;
    struct rng rng;
    uint64_t now_us, last, released, commit;
    uint64_t timer_us; /* UINT64_MAX: not running */
    struct round {
        uint64_t index, end_us;
    } rounds[ROUNDS_MAX];
    uint64_t begun, ended;
    struct client {
        /* The client waits for the entry at this index, unless it is 0. */
        uint64_t index;
        uint64_t due_us;
    } clients[CLIENTS_MAX];
};

struct result {
    uint64_t entries, rounds, held_passes;
    uint32_t longest_wait_ms;
};

static void step_clients(struct model *m, int count)
{
    for (struct client *c = m->clients; c < m->clients + count; c++) {
        if (c->index && c->index <= m->commit) {
            c->index = 0;
            c->due_us = m->now_us + rng_below(&m->rng, THINK_US);
        } else if (c->index == 0 && c->due_us <= m->now_us) {
            c->index = ++m->last;
        }
    }
}

static struct result run(struct model *m, struct load load, uint64_t seconds)
{
    struct result r = {0};
    uint64_t first = m->last, end_us = m->now_us + seconds * 1000000;
    for (; m->now_us < end_us; m->now_us += STEP_US) {
        uint64_t before = m->last + m->commit;
        while (m->ended < m->begun &&
               m->rounds[m->ended % ROUNDS_MAX].end_us <= m->now_us) {
            m->commit = m->rounds[m->ended++ % ROUNDS_MAX].index;
        }
        m->last += rng_below(&m->rng, 1000000) < load.rate * STEP_US;
        step_clients(m, load.clients);
        /* The leader has a pass only when something wakes it. */
        if (m->last + m->commit == before && m->now_us < m->timer_us) {
            continue;
        }
        uint32_t wait_ms =
            replica_group_step(&m->group, m->now_us / 1000, m->last, m->commit);
        m->timer_us = wait_ms ? m->now_us + wait_ms * 1000 : UINT64_MAX;
        r.held_passes += wait_ms > 0;
        r.longest_wait_ms =
            wait_ms > r.longest_wait_ms ? wait_ms : r.longest_wait_ms;
        if (wait_ms == 0 && m->released < m->last) {
            m->released = m->last;
            m->rounds[m->begun++ % ROUNDS_MAX] =
                (struct round){m->last, m->now_us + load.round_us};
            r.rounds++;
        }
    }
    r.entries = m->last - first;
    return r;
}

static struct result run_new(struct load load, uint64_t seed)
{
    struct model m = {.rng = {seed}, .now_us = 1000000};
    return run(&m, load, 60);
}

static void independent_requests_share_rounds(void **state)
{
    for (uint64_t seed = 1; seed <= 5; seed++) {
        struct result r = run_new((struct load){600, 1000}, seed);
        assert_true(r.entries > 5 * r.rounds / 2);
        assert_int_equal(r.longest_wait_ms, 3);
    }
}

static void a_lone_client_never_waits(void **state)
{
    for (uint64_t round_us = 50; round_us < 30000; round_us *= 2) {
        struct result r = run_new((struct load){round_us, .clients = 1}, 1);
        assert_true(r.entries > 1000);
        assert_int_equal(r.held_passes, 0);
    }
}

static void a_lone_client_stops_waiting_after_other_load(void **state)
{
    struct model m = {.rng = {1}, .now_us = 1000000};
    assert_true(run(&m, (struct load){600, 1000}, 2).held_passes > 0);
    assert_in_range(run(&m, (struct load){600, .clients = 1}, 10).held_passes,
                    1, 20);
}

static void waiting_clients_keep_their_throughput(void **state)
{
    for (int clients = 2; clients <= CLIENTS_MAX; clients *= 2) {
        struct result r = run_new((struct load){600, .clients = clients}, 1);
        /* Without any hold a request takes a round, the pause and a step. */
        uint64_t best = 60000000u / (600 + THINK_US / 2 + STEP_US);
        assert_true(r.entries > best * (uint64_t)clients * 9 / 10);
    }
}

static void fast_rounds_get_no_interval(void **state)
{
    struct result r = run_new((struct load){STEP_US, 1000}, 1);
    assert_true(r.entries < r.rounds * 11 / 10);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(independent_requests_share_rounds),
        cmocka_unit_test(a_lone_client_never_waits),
        cmocka_unit_test(a_lone_client_stops_waiting_after_other_load),
        cmocka_unit_test(waiting_clients_keep_their_throughput),
        cmocka_unit_test(fast_rounds_get_no_interval),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
