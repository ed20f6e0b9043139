/* The limit for unread responses, shared by connections. */
#include "../test.h"

#include "base/admission/memory.h"
#include "base/admission/slow_reader.h"
#include "base/machine.h"
#include "base/process_budget.h"

enum { MAX = 1 << 20 };

static void limits(void **state)
{
    struct memory_budget budget = {.unit = MAX};
    struct output_usage c = {.bytes = MAX};
    assert_true(memory_admits_read(&budget) &&
                memory_pressure(&budget) == PRESSURE_NONE);
    output_usage_report(&budget, &c);
    assert_true(memory_admits_read(&budget) &&
                memory_pressure(&budget) == PRESSURE_NONE);
    memory_count(&budget, MEMORY_READS, 1);
    assert_true(!memory_admits_read(&budget) &&
                memory_pressure(&budget) == PRESSURE_NONE);
    memory_count(&budget, MEMORY_READS, -1);
    memory_count(&budget, MEMORY_OUTPUT, 1);
    assert_true(!memory_admits_read(&budget) &&
                memory_pressure(&budget) != PRESSURE_NONE);
    assert_true(memory_admits_read(NULL) &&
                memory_pressure(NULL) == PRESSURE_NONE);
    budget.unit = 0;
    assert_true(memory_admits_read(&budget) &&
                memory_pressure(&budget) == PRESSURE_NONE);
}

/* Small changes are not reported, so that short answers cost nothing. */
static void reports(void **state)
{
    struct memory_budget budget = {.unit = MAX};
    struct output_usage c = {.bytes = ADMIT_OUTPUT_REPORT_BYTES - 1};
    output_usage_report(&budget, &c);
    assert_int_equal(budget.bytes[MEMORY_OUTPUT] + budget.holders, 0);
    c.bytes++;
    output_usage_report(&budget, &c);
    assert_int_equal(budget.bytes[MEMORY_OUTPUT], ADMIT_OUTPUT_REPORT_BYTES);
    assert_int_equal(budget.holders, 1);
    c.bytes = 1;
    output_usage_report(&budget, &c);
    assert_int_equal(budget.bytes[MEMORY_OUTPUT], ADMIT_OUTPUT_REPORT_BYTES);
    c.bytes = 0;
    output_usage_report(&budget, &c);
    assert_int_equal(budget.bytes[MEMORY_OUTPUT] + budget.holders, 0);
}

/* Only a connection that is not read, and has its share or more, is closed. */
static void stalled(void **state)
{
    struct memory_budget budget = {.unit = MAX};
    struct output_usage large = {.bytes = MAX}, small = {.bytes = MAX / 2},
                        reading = {.bytes = MAX};
    output_usage_report(&budget, &large);
    output_usage_report(&budget, &small);
    output_usage_report(&budget, &reading);
    for (uint64_t i = 1; i <= ADMIT_READER_STALL_MS / ADMIT_READER_CHECK_MS + 1;
         i++) {
        bool is_last = i == ADMIT_READER_STALL_MS / ADMIT_READER_CHECK_MS + 1;
        memory_note_wait(&budget);
        assert_int_equal(slow_reader_must_close(&budget, &large, 7), is_last);
        assert_false(slow_reader_must_close(&budget, &small, 7));
        assert_false(slow_reader_must_close(&budget, &reading, i));
    }
}

static void shared_events_do_not_hide_a_stalled_connection(void **state)
{
    struct memory_budget budget = {.unit = MAX};
    struct output_usage own[2] = {{.bytes = MAX}, {.bytes = MAX}};
    struct output_usage waiting = {.bytes = 4 * MAX, .shared = 4 * MAX};
    output_usage_report(&budget, &own[0]);
    output_usage_report(&budget, &own[1]);
    output_usage_report(&budget, &waiting);
    for (int i = 1; i <= ADMIT_READER_STALL_MS / ADMIT_READER_CHECK_MS; i++) {
        memory_note_wait(&budget);
        assert_int_equal(slow_reader_must_close(&budget, &own[0], 0),
                         i == ADMIT_READER_STALL_MS / ADMIT_READER_CHECK_MS);
    }
}

static void held_back_output_does_not_hide_a_stalled_connection(void **state)
{
    struct memory_budget budget = {.unit = MAX};
    struct output_usage stalled = {.bytes = MAX}, waiting = {.bytes = 2 * MAX};
    output_usage_report(&budget, &stalled);
    output_usage_report(&budget, &waiting);
    waiting.is_held_back = true;
    output_usage_report(&budget, &waiting);
    assert_int_equal(memory_unread(&budget), 3 * MAX);
    for (int i = 1; i <= ADMIT_READER_STALL_MS / ADMIT_READER_CHECK_MS; i++) {
        memory_note_wait(&budget);
        assert_int_equal(slow_reader_must_close(&budget, &stalled, 0),
                         i == ADMIT_READER_STALL_MS / ADMIT_READER_CHECK_MS);
    }
    waiting.bytes = 0;
    output_usage_report(&budget, &waiting);
    assert_int_equal(memory_unread(&budget), MAX);
    assert_int_equal(budget.holders, 1);
}

/* Returns the number of checks until the connection is closed; 0: never. */
static int checks_until_closed(uint64_t bytes_per_check, bool do_others_wait)
{
    struct memory_budget budget = {.unit = MAX};
    struct output_usage c = {.bytes = 2 * MAX};
    output_usage_report(&budget, &c);
    for (int i = 1; i < 1000; i++) {
        if (do_others_wait) {
            memory_note_wait(&budget);
        }
        if (slow_reader_must_close(&budget, &c, i * bytes_per_check)) {
            return i;
        }
    }
    return 0;
}

static void a_slow_reader_is_closed_only_while_others_wait(void **state)
{
    enum { IN_A_MINUTE = 2 * MAX / (60000 / ADMIT_READER_CHECK_MS) };
    assert_int_equal(checks_until_closed(0, false), 0);
    assert_int_equal(checks_until_closed(1, false), 0);
    assert_int_equal(checks_until_closed(IN_A_MINUTE + 1, true), 0);
    assert_int_equal(checks_until_closed(IN_A_MINUTE - 1, true),
                     ADMIT_READER_SLOW_MS / ADMIT_READER_CHECK_MS);
}

static void hard_pressure_closes_even_a_client_that_reads(void **state)
{
    enum { CHECKS = ADMIT_READER_HARD_MS / ADMIT_READER_CHECK_MS };
    struct memory_budget budget = {.unit = MAX};
    struct output_usage c = {.bytes = 2 * MAX}, idle = {.bytes = MAX};
    memory_count(&budget, MEMORY_CALLS, 4 * MAX);
    assert_int_equal(memory_for_responses(&budget), MAX);
    assert_int_equal(memory_pressure(&budget), PRESSURE_NONE);
    output_usage_report(&budget, &c);
    assert_int_equal(memory_pressure(&budget), PRESSURE_HARD);
    for (uint64_t i = 1; i <= CHECKS + 1; i++) {
        assert_int_equal(slow_reader_must_close(&budget, &c, i), i > CHECKS);
    }
    output_usage_report(&budget, &idle);
    assert_false(slow_reader_must_close(&budget, &idle, 0));
    assert_true(slow_reader_must_close(&budget, &idle, 0));
    memory_count(&budget, MEMORY_CALLS, -4 * MAX);
    assert_int_equal(memory_pressure(&budget), PRESSURE_SOFT);
    assert_false(slow_reader_must_close(&budget, &c, 9));
}

static void each_tenant_has_its_own_budget(void **state)
{
    struct memory_budget budget = {.unit = MAX};
    struct memory_holder first = {0}, second = {0};
    struct account_request large = {1, MEMORY_CALLS}, other = {2, MEMORY_CALLS},
                           small = {1, MEMORY_CALLS, .is_small = true};
    account_hold(&budget, &first, 1, MEMORY_CALLS, MAX);
    assert_true(account_allows(&budget, &large));
    account_hold(&budget, &second, 1, MEMORY_CALLS, 1);
    assert_false(account_allows(&budget, &large));
    assert_true(account_allows(&budget, &small) &&
                account_allows(&budget, &other));
    account_release(&second, MEMORY_CALLS);
    /* With more than two units in use, only light tenants get more. */
    account_hold(&budget, &second, 3, MEMORY_CALLS, MAX + 1);
    assert_true(!account_allows(&budget, &small) &&
                account_allows(&budget, &other));
    account_release(&first, MEMORY_CALLS);
    account_release(&second, MEMORY_CALLS);
    assert_int_equal(memory_counted(&budget), 0);
    assert_int_equal(budget.accounts.count, 0);
}

static int64_t free_bytes;

static int64_t measure(int64_t wanted)
{
    return free_bytes;
}

static void budgets_apply_only_with_limits(void **state)
{
    struct memory_budget budget = {
        .unit = MAX, .measure = measure, .bytes[MEMORY_OUTPUT] = 5 * MAX};
    free_bytes = 2 * MAX;
    assert_true(memory_admits_read(&budget) &&
                memory_pressure(&budget) == PRESSURE_NONE);
    assert_int_equal(memory_for_responses(&budget), 2 * MAX);
    assert_true(memory_allows(&budget, MEMORY_LASTING, MAX, false));
    assert_false(memory_allows(&budget, MEMORY_LARGE_REQUEST, MAX, false));
    free_bytes = 4 * MAX;
    assert_true(memory_allows(&budget, MEMORY_LARGE_REQUEST, MAX, false));
    budget.has_limits = true;
    assert_false(memory_admits_read(&budget) ||
                 memory_pressure(&budget) == PRESSURE_NONE);
    assert_int_equal(memory_for_responses(&budget), -MAX);
    assert_false(memory_allows(&budget, MEMORY_LASTING, MAX, false));
}

static void reads_wait_before_anything_is_rejected(void **state)
{
    struct memory_budget budget = {
        .unit = MAX, .measure = measure, .bytes[MEMORY_OUTPUT] = 5 * MAX};
    free_bytes = MAX - 1;
    assert_false(memory_pressure(&budget) == PRESSURE_NONE);
    for (int use = MEMORY_LASTING; use >= MEMORY_SMALL_REQUEST; use--) {
        assert_true(memory_allows(&budget, use, MAX, true));
        assert_true(atomic_exchange(&budget.waits, 0) > 0);
        assert_false(memory_pressure(&budget) == PRESSURE_HARD);
        free_bytes = MAX / 4 * use - 1;
        assert_false(memory_allows(&budget, use, MAX, true));
        assert_true(memory_allows(&budget, use, 1000, true));
    }
    assert_true(memory_pressure(&budget) == PRESSURE_HARD);
}

static void refusals_form_a_series_until_they_pause(void **state)
{
    struct refusals r = {0};
    for (uint64_t now_ms = 1; now_ms <= 3; now_ms++) {
        refusal_record(&r, now_ms, REFUSAL_LIMIT, slice_str("a"), "test");
    }
    assert_int_equal(r.next_log_ms[REFUSAL_LIMIT], 1 + REFUSAL_LOG_MS);
    assert_int_equal(refusal_recent_count(&r, 2 + REFUSAL_SERIES_MS), 3);
    assert_int_equal(refusal_recent_count(&r, 3 + REFUSAL_SERIES_MS), 0);
    refusal_record(&r, 3 + REFUSAL_SERIES_MS, REFUSAL_LIMIT, slice_str("a"),
                   "test");
    assert_int_equal(refusal_recent_count(&r, 3 + REFUSAL_SERIES_MS), 1);
    assert_int_equal(r.counts[REFUSAL_LIMIT], 4);
}

static void follows_memory(void **state)
{
    struct memory_budget budget;
    process_budget_init(&budget, 800);
    assert_int_equal(budget.unit, 100);
    assert_int_equal(process_budget_refresh(&budget), machine_memory_bytes());
    assert_int_equal(process_budget_refresh(&budget), 0);
    assert_int_equal(budget.unit, machine_memory_bytes() / 8);
    assert_true(budget.unit > 0);
}

static void many_tenants_within_their_budgets_need_free_memory(void **state)
{
    struct memory_budget budget = {
        .unit = MAX, .measure = measure, .has_limits = true};
    const struct account_request large = {1, MEMORY_CALLS},
                                 small = {1, MEMORY_CALLS, .is_small = true};
    free_bytes = 0;
    memory_count(&budget, MEMORY_CALLS, 2 * MAX);
    assert_true(account_allows(&budget, &large));
    memory_count(&budget, MEMORY_CALLS, 1);
    assert_false(account_allows(&budget, &large));
    assert_true(account_allows(&budget, &small));
    free_bytes = MAX;
    assert_true(account_allows(&budget, &large));
}

static void many_tenants_do_not_cause_hard_pressure(void **state)
{
    enum { TENANTS = 400, BYTES = 3 << 20 };
    static struct memory_holder held[TENANTS];
    struct memory_budget budget = {.unit = 16 << 20};
    for (int i = 0; i < TENANTS && memory_allowance(&budget) >= BYTES; i++) {
        budget.allowances++;
        memory_count(&budget, MEMORY_OUTPUT, BYTES);
    }
    assert_int_equal(memory_pressure(&budget), PRESSURE_SOFT);
    budget.bytes[MEMORY_OUTPUT] = 0;
    for (uint64_t i = 0; i < TENANTS && account_allows_http_output(&budget, i);
         i++) {
        account_hold(&budget, &held[i], i, MEMORY_HTTP_OUTPUT, BYTES);
        memory_count(&budget, MEMORY_OUTPUT, BYTES);
    }
    assert_int_equal(memory_pressure(&budget), PRESSURE_SOFT);
    for (int i = 0; i < TENANTS; i++) {
        account_release(&held[i], MEMORY_HTTP_OUTPUT);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(limits),
        cmocka_unit_test(reports),
        cmocka_unit_test(stalled),
        cmocka_unit_test(many_tenants_within_their_budgets_need_free_memory),
        cmocka_unit_test(many_tenants_do_not_cause_hard_pressure),
        cmocka_unit_test(held_back_output_does_not_hide_a_stalled_connection),
        cmocka_unit_test(shared_events_do_not_hide_a_stalled_connection),
        cmocka_unit_test(a_slow_reader_is_closed_only_while_others_wait),
        cmocka_unit_test(hard_pressure_closes_even_a_client_that_reads),
        cmocka_unit_test(each_tenant_has_its_own_budget),
        cmocka_unit_test(budgets_apply_only_with_limits),
        cmocka_unit_test(reads_wait_before_anything_is_rejected),
        cmocka_unit_test(refusals_form_a_series_until_they_pause),
        cmocka_unit_test(follows_memory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
