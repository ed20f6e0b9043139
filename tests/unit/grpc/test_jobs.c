/* What an I/O thread does when memory is short or views expire. */
#include "base/admission/memory.h"
#include "harness.h"

static struct memory_budget budget = {.unit = 16 << 20};
static char tenants[2];

/* Never completes. `ctx` is the least urgent request to which it yields. */
static bool endless_work(struct grpc_call *c, void *ctx)
{
    return !grpc_call_alive(c) ||
           grpc_call_must_yield(c) >= *(const enum grpc_yield *)ctx;
}

static void given_back(struct grpc_call *c)
{
    grpc_finish(c, GRPC_NOT_FOUND, "given back");
}

/* The message is the tenant's number and the enum grpc_yield. */
static void hand_over(struct grpc_call *c, struct slice m)
{
    enum grpc_yield *least = arena_alloc(grpc_call_arena(c), sizeof *least);
    *least = m.data[1];
    grpc_call_charge(c)->owner = m.data[0];
    grpc_call_hand_over(c, endless_work, given_back, least);
}

static void start_job(struct fixture *f, struct exchange *x, uint8_t tenant,
                      enum grpc_yield least)
{
    custom = hand_over;
    begin(f, x, "/t.T/Custom");
    message(x, 0, (const uint8_t[]){tenant, (uint8_t)least}, 2);
    done(x);
}

static void other_tenants_do_not_wait_for_the_only_job_that_runs(void **state)
{
    struct fixture *f = *state;
    struct exchange first, same, other;
    budget.bytes[MEMORY_READS] = budget.unit + 1;
    start_job(f, &first, 0, GRPC_MAY_RETURN);
    start_job(f, &same, 0, GRPC_MAY_RETURN);
    start_job(f, &other, 1, GRPC_MAY_RETURN);
    WAIT_FOR(f, other.closed);
    spin(f);
    assert_false(first.closed || same.closed);
    budget.bytes[MEMORY_OUTPUT] += budget.unit + 1;
    run(f);
    budget.bytes[MEMORY_OUTPUT] -= budget.unit + 1;
    budget.bytes[MEMORY_READS] = 0;
    expect(&first, 200, GRPC_NOT_FOUND, "given back");
    expect(&other, 200, GRPC_NOT_FOUND, "given back");
}

static void a_job_must_return_when_its_view_expires(void **state)
{
    struct fixture *f = *state;
    struct exchange x;
    budget.views_expire = true;
    start_job(f, &x, 0, GRPC_MUST_RETURN);
    run(f);
    budget.views_expire = false;
    expect(&x, 200, GRPC_NOT_FOUND, "given back");
}

static void
a_stalled_client_is_closed_when_others_reach_the_ceiling(void **state)
{
    struct fixture *f = *state;
    struct exchange x;
    spin(f);
    conn_pause(f->conn, true);
    begin(f, &x, "/t.T/Flood");
    message(&x, 0, "m", 1);
    done(&x);
    WAIT_FOR(f, f->held);
    spin(f);
    budget.bytes[MEMORY_OUTPUT] += 4 * budget.unit;
    WAIT_FOR(f, f->ended);
    budget.bytes[MEMORY_OUTPUT] -= 4 * budget.unit;
    conn_pause(f->conn, false);
    WAIT_FOR(f, f->lost);
    buf_release(&x.body);
}

static void ended_calls_count_as_unread_behind_a_full_socket(void **state)
{
    /* Flow control lets each flood send 1 MiB, and together they fill the
     * socket. */
    enum { CALLS = 500, FLOODS = 15 };
    static struct exchange x[CALLS], floods[FLOODS];
    struct fixture *f = *state;
    spin(f);
    conn_pause(f->conn, true);
    for (int i = 0; i < FLOODS; i++) {
        begin(f, &floods[i], "/t.T/Flood");
        message(&floods[i], 0, "m", 1);
        done(&floods[i]);
        spin(f);
    }
    int64_t before = memory_unread(&budget);
    for (int i = 0; i < CALLS; i++) {
        begin(f, &x[i], "/t.T/Unknown");
        done(&x[i]);
    }
    for (int i = 0; memory_unread(&budget) - before < CALLS * (4 << 10); i++) {
        assert_true(i < 1000);
        spin(f);
    }
    conn_close(f->conn, false);
    for (int i = 0; memory_unread(&budget) != 0; i++) {
        assert_true(i < 1000);
        spin(f);
    }
}

enum { BURST = 300, OTHERS = 300 };
static atomic_int slice_count, slices_before_other;

static bool slow_work(struct grpc_call *c, void *ctx)
{
    if (ctx == &tenants[0]) {
        slice_count++;
        usleep(2000);
    } else {
        slices_before_other = slice_count;
    }
    grpc_finish(c, GRPC_NOT_FOUND, "done");
    return true;
}

/* All calls are handed over together, with the second tenant's calls last.
 * Only the first tenant's calls take time. */
static void hand_over_slow_work(struct grpc_call *c, struct slice m)
{
    static struct grpc_call *calls[BURST + OTHERS];
    static int count;
    calls[count++] = c;
    for (int i = 0; count == BURST + OTHERS && i < count; i++) {
        char *tenant = &tenants[i >= BURST];
        grpc_call_charge(calls[i])->owner = i >= BURST;
        grpc_call_hand_over(calls[i], slow_work, given_back, tenant);
    }
}

static void another_tenant_passes_a_burst_of_first_slices(void **state)
{
    struct fixture *f = *state;
    static struct exchange x[BURST + OTHERS];
    custom = hand_over_slow_work;
    for (int i = 0; i < BURST + OTHERS; i++) {
        begin(f, &x[i], "/t.T/Custom");
        message(&x[i], 0, "m", 1);
        done(&x[i]);
    }
    run(f);
    assert_int_equal(slice_count, BURST);
    assert_in_range(slices_before_other, 0, BURST - 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(other_tenants_do_not_wait_for_the_only_job_that_runs),
        TEST(a_job_must_return_when_its_view_expires),
        TEST(another_tenant_passes_a_burst_of_first_slices),
        TEST(a_stalled_client_is_closed_when_others_reach_the_ceiling),
        TEST(ended_calls_count_as_unread_behind_a_full_socket),
    };
    io_threads = 1;
    server_budget = &budget;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
