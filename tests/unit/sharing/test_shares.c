/* Shares of a simulated member: one processor, which serves the admitted
 * requests in their order. */
#include "../test.h"
#include "base/admission/thresholds.h"
#include "base/rng.h"
#include "sharing/shares.h"

enum {
    CLIENTS_MAX = 12,
    CALLS_MAX = 64,
    MS_NS = 1000000,
    WARM_MS = 5000,
    RUN_MS = 25000,
};

struct client;

struct call {
    struct shares_waiter waiter;
    struct list in_queue;
    struct client *client;
    bool is_open;
    uint64_t left_ns, began_ms;
};

struct client {
    struct shares_client fair;
    uint64_t cost_ns;
    uint32_t call_count; /* open at the same time */
    uint32_t every_ms;   /* 0: a new call as soon as one has ended */
    struct call calls[CALLS_MAX];
    /* These are measured after WARM_MS. */
    uint64_t served_ns, served_count, latency_ms, delayed_before;
};

static struct {
    struct shares fair;
    struct client clients[CLIENTS_MAX];
    int count;
    struct list queue;
    uint64_t now_ms, busy_ns;
} w;

static void begin(void)
{
    if (w.queue.next) {
        fair_queue_release(&w.fair.waiting);
    }
    memset(&w, 0, sizeof w);
    list_init(&w.queue);
    shares_init(&w.fair, 0);
}

static struct client *add(uint64_t cost_us, uint32_t calls, uint32_t every_ms)
{
    struct client *c = &w.clients[w.count++];
    *c = (struct client){
        .cost_ns = cost_us * 1000, .call_count = calls, .every_ms = every_ms};
    shares_client_init(&c->fair);
    return c;
}

static bool is_wanted(void *ctx, struct shares_waiter *waiter)
{
    return true;
}

static void enqueue(void *ctx, struct shares_waiter *waiter)
{
    list_append(&w.queue, &container_of(waiter, struct call, waiter)->in_queue);
}

static void send_calls(struct client *c)
{
    for (uint32_t i = 0; i < c->call_count; i++) {
        struct call *call = &c->calls[i];
        if (call->is_open || (c->every_ms && w.now_ms % c->every_ms)) {
            continue;
        }
        *call =
            (struct call){.waiter = {.client = &c->fair, .lane = SHARES_READ},
                          .client = c,
                          .is_open = true,
                          .left_ns = c->cost_ns,
                          .began_ms = w.now_ms};
        if (shares_admit(&w.fair, &c->fair, SHARES_READ, 0, w.now_ms)) {
            enqueue(NULL, &call->waiter);
        } else {
            shares_wait(&w.fair, &call->waiter, w.now_ms);
        }
    }
}

static void serve_one_ms(void)
{
    for (uint64_t left_ns = MS_NS; left_ns && !list_empty(&w.queue);) {
        struct call *call = container_of(w.queue.next, struct call, in_queue);
        struct client *c = call->client;
        uint64_t ns = call->left_ns < left_ns ? call->left_ns : left_ns;
        left_ns -= ns;
        w.busy_ns += ns;
        c->served_ns += ns;
        if ((call->left_ns -= ns) == 0) {
            list_remove(&call->in_queue);
            call->is_open = false;
            c->served_count++;
            c->latency_ms += w.now_ms - call->began_ms;
            shares_measure(&w.fair, &c->fair, SHARES_READ, 1,
                           c->cost_ns - ADMIT_SHARE_REQUEST_NS, 0);
        }
    }
}

static void run(void)
{
    for (uint64_t ms = 1; ms <= RUN_MS; ms++) {
        w.now_ms++;
        for (int i = 0; i < w.count; i++) {
            struct client *c = &w.clients[i];
            send_calls(c);
            if (ms == WARM_MS) {
                c->served_ns = c->served_count = c->latency_ms = 0;
                c->delayed_before = c->fair.delayed_count;
            }
        }
        shares_dispatch(&w.fair, w.now_ms, is_wanted, enqueue, NULL);
        serve_one_ms();
        if (ms % 100 == 0) {
            shares_tick(&w.fair, w.now_ms, (double)w.busy_ns / 100 / MS_NS);
            w.busy_ns = 0;
        }
    }
}

static uint64_t permille_of(const struct client *c)
{
    return c->served_ns / (RUN_MS - WARM_MS) / 1000;
}

static uint64_t delays_of(const struct client *c)
{
    return c->fair.delayed_count - c->delayed_before;
}

static void nobody_waits_alone_or_on_an_idle_member(void **state)
{
    begin();
    struct client *alone = add(500, 50, 0);
    alone->fair.percent_max = 10;
    run();
    assert_int_equal(permille_of(alone), 1000);
    assert_int_equal(w.fair.delayed_count, 0);

    begin();
    add(700, 10, 10)->fair.percent_max = 10;
    add(50, 1, 10);
    run();
    assert_int_equal(w.fair.delayed_count, 0);
}

/* Without shares each would get time in proportion to cost and open calls. */
static void greedy_clients_get_time_by_their_weights(void **state)
{
    uint64_t first = test_env_number("SEED", 1);
    for (uint64_t seed = first; seed < first + 10; seed++) {
        struct rng r = {seed};
        uint64_t weights = 0, all = 0;
        begin();
        for (uint64_t n = 2 + rng_below(&r, 5); n > 0; n--) {
            struct client *c = add(100 + rng_below(&r, 5000),
                                   20 + (uint32_t)rng_below(&r, 40), 0);
            c->fair.weight = 1 + (uint32_t)rng_below(&r, 3);
            weights += c->fair.weight;
        }
        run();
        for (int i = 0; i < w.count; i++) {
            all += permille_of(&w.clients[i]);
        }
        assert_in_range(all, 850, 1000);
        assert_false(w.fair.is_reserving);
        for (int i = 0; i < w.count; i++) {
            uint64_t due = all * w.clients[i].fair.weight / weights;
            assert_in_range(permille_of(&w.clients[i]), due * 9 / 10,
                            due * 11 / 10);
        }
    }
}

static void light_clients_do_not_wait_behind_a_greedy_one(void **state)
{
    begin();
    struct client *greedy = add(2000, 60, 0);
    for (int i = 0; i < 10; i++) {
        add(50, 1, 10);
    }
    run();
    assert_in_range(permille_of(greedy), 150, 500);
    assert_true(w.fair.is_reserving);
    for (int i = 1; i < w.count; i++) {
        const struct client *c = &w.clients[i];
        assert_int_equal(delays_of(c), 0);
        /* Without shares it would be 120 ms. */
        assert_in_range(c->latency_ms / c->served_count, 0, 2);
    }
}

static void a_cap_holds_and_root_never_waits(void **state)
{
    begin();
    struct client *capped = add(500, 50, 0), *other = add(500, 50, 0);
    struct client *root = add(500, 2, 5);
    capped->fair.percent_max = 10;
    root->fair.percent_max = 1;
    root->fair.is_exempt = true;
    run();
    assert_in_range(permille_of(capped), 80, 110);
    assert_in_range(permille_of(other), 200, 800);
    assert_int_equal(root->fair.delayed_count, 0);

    /* The cap ends with the others' load. */
    other->call_count = root->call_count = 0;
    run();
    assert_int_equal(delays_of(capped), 0);
    assert_true(shares_client_is_idle(&other->fair));
}

/* 300 ms at a tenth of the capacity are paid after 3 s, within WARM_MS. */
static void a_client_pays_what_its_requests_cost(void **state)
{
    begin();
    struct client *capped = add(300000, 1, 0);
    add(1000, 8, 10);
    capped->fair.percent_max = 10;
    run();
    capped->cost_ns = 10000;
    run();
    assert_int_equal(delays_of(capped), 0);

    /* Paying for all of this burst would take minutes. */
    capped->cost_ns = 400000000;
    capped->call_count = 50;
    run();
    capped->cost_ns = 10000;
    capped->call_count = 1;
    run();
    run();
    assert_int_equal(delays_of(capped), 0);
}

static uint32_t open_ranges(struct client *c)
{
    while (c->fair.open_range_count < 1000 &&
           shares_admit(&w.fair, &c->fair, SHARES_RANGE, 0, 0)) {
        shares_open_range(&c->fair);
    }
    return c->fair.open_range_count;
}

static void close_ranges(struct client *c, uint64_t bytes)
{
    while (c->fair.open_range_count) {
        shares_close_range(&c->fair);
        shares_measure_range(&c->fair, 0, bytes);
    }
}

static void beside_others_few_long_ranges_are_open(void **state)
{
    begin();
    struct client *first = add(1, 0, 0), *second = add(1, 0, 0);
    assert_int_equal(open_ranges(first), 1000);
    assert_int_equal(open_ranges(second), 4);
    close_ranges(first, 100 << 20);
    assert_int_equal(open_ranges(first), 2);
    assert_true(shares_admit(&w.fair, &first->fair, SHARES_READ, 0, 0));
    for (int round = 0; round < 2; round++) {
        close_ranges(second, 1000);
        open_ranges(second);
    }
    assert_int_equal(second->fair.open_range_count, 1000);
}

/* Returns how long a request waits on an idle member after a costly burst. */
static uint64_t wait_after_burst(uint32_t percent_max)
{
    begin();
    struct client *other = add(1, 0, 0), *c = add(1, 0, 0);
    c->fair.percent_max = percent_max;
    while (!w.fair.is_sharing) {
        shares_admit(&w.fair, &other->fair, SHARES_READ, 0, w.now_ms);
        shares_admit(&w.fair, &c->fair, SHARES_READ, 0, w.now_ms);
        shares_tick(&w.fair, w.now_ms += 100, 1);
    }
    shares_admit(&w.fair, &c->fair, SHARES_READ, 0, w.now_ms);
    shares_measure(&w.fair, &c->fair, SHARES_READ, 1, 2000 * MS_NS, 0);
    c->calls[0].waiter =
        (struct shares_waiter){.client = &c->fair, .lane = SHARES_READ};
    shares_wait(&w.fair, &c->calls[0].waiter, w.now_ms);
    uint64_t began_ms = w.now_ms;
    while (w.fair.waiting_count) {
        shares_admit(&w.fair, &other->fair, SHARES_READ, 0, w.now_ms);
        shares_tick(&w.fair, w.now_ms += 100, 0);
        shares_dispatch(&w.fair, w.now_ms, is_wanted, enqueue, NULL);
    }
    return w.now_ms - began_ms;
}

static void an_idle_member_forgives_a_debt_unless_there_is_a_cap(void **state)
{
    assert_in_range(wait_after_burst(0), 100, 600);
    assert_in_range(wait_after_burst(10), 4000, 6000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nobody_waits_alone_or_on_an_idle_member),
        cmocka_unit_test(greedy_clients_get_time_by_their_weights),
        cmocka_unit_test(light_clients_do_not_wait_behind_a_greedy_one),
        cmocka_unit_test(a_cap_holds_and_root_never_waits),
        cmocka_unit_test(a_client_pays_what_its_requests_cost),
        cmocka_unit_test(beside_others_few_long_ranges_are_open),
        cmocka_unit_test(an_idle_member_forgives_a_debt_unless_there_is_a_cap),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
