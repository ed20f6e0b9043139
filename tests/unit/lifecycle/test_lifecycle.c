/* The steps of a start, for all phases and facts, and the state file. */
#include "../test.h"
#include "base/err.h"
#include "lifecycle/lifecycle.h"

enum { FLAGS = 7, LOGS = LIFECYCLE_LOG_SHORT + 1, MEMBER = 5 };

static struct lifecycle_facts facts_of(uint32_t number)
{
    return (struct lifecycle_facts){.is_automatic = number & 1,
                                    .forces = number & 2,
                                    .has_store_file = number & 4,
                                    .is_bootstrap_member = number & 8,
                                    .is_irreplaceable = number & 16,
                                    .is_store_open = number & 32,
                                    .was_written = number & 64,
                                    .log = number >> FLAGS,
                                    .log_member_id = MEMBER};
}

static void check_step(enum lifecycle_phase phase,
                       const struct lifecycle_facts *f)
{
    const struct lifecycle s = {.phase = phase, .member_id = MEMBER};
    switch (lifecycle_decide(&s, f)) {
    case LIFECYCLE_SERVE:
        assert_true(f->log == LIFECYCLE_LOG_OPEN && f->is_store_open);
        assert_true(phase == LIFECYCLE_NORMAL || phase == LIFECYCLE_LEARNER);
        assert_false(f->forces);
        break;
    case LIFECYCLE_SET_ASIDE: /* never data that nobody has given up */
        assert_true(phase == LIFECYCLE_ABANDONED ||
                    (phase == LIFECYCLE_REMOVED && f->is_automatic) ||
                    (phase == LIFECYCLE_YIELDING && f->is_store_open &&
                     !f->was_written));
        break;
    case LIFECYCLE_FORM:
        assert_true(f->is_automatic && !f->has_store_file);
        assert_int_equal(f->log, LIFECYCLE_LOG_ABSENT);
        break;
    case LIFECYCLE_FORCE:
        assert_true(f->forces || phase == LIFECYCLE_FORCING);
        assert_int_not_equal(f->log, LIFECYCLE_LOG_DAMAGED);
        break;
    case LIFECYCLE_REPLACE:
        assert_false(f->is_irreplaceable || f->forces);
        assert_int_not_equal(phase, LIFECYCLE_CONTRADICTED);
        break;
    default:
        break;
    }
}

static void steps_have_their_preconditions(void **state)
{
    for (uint32_t phase = 0; phase < LIFECYCLE_PHASES; phase++) {
        for (uint32_t number = 0; number < LOGS << FLAGS; number++) {
            const struct lifecycle_facts f = facts_of(number);
            check_step(phase, &f);
        }
    }
}

static void short_log_is_damage(void **state)
{
    const struct lifecycle s = {0};
    struct lifecycle_facts f = {.log = LIFECYCLE_LOG_OPEN,
                                .has_store_file = true,
                                .is_store_open = true};
    assert_int_equal(lifecycle_decide(&s, &f), LIFECYCLE_SERVE);
    f.log = LIFECYCLE_LOG_SHORT;
    assert_int_equal(lifecycle_decide(&s, &f), LIFECYCLE_MARK_OUTDATED);
    f.is_irreplaceable = true;
    assert_int_equal(lifecycle_decide(&s, &f), LIFECYCLE_REFUSE_LOG);
    f.forces = true;
    assert_int_equal(lifecycle_decide(&s, &f), LIFECYCLE_FORCE);
}

static void left_behind_serves_only_by_force(void **state)
{
    struct lifecycle s = {.phase = LIFECYCLE_REMOVED};
    struct lifecycle_facts f = {.log = LIFECYCLE_LOG_UNREAD};
    assert_int_equal(lifecycle_decide(&s, &f), LIFECYCLE_RESUME);
    s.is_left_behind = true;
    assert_int_equal(lifecycle_decide(&s, &f), LIFECYCLE_REFUSE_LEFT_BEHIND);
    f.forces = true;
    assert_int_equal(lifecycle_decide(&s, &f), LIFECYCLE_RESUME);
}

/* The member is removed while its host waits to be replaced, so the host joins
 * as a new member. lifecycle_enter() asserts that a transition exists. */
static void host_of_a_removed_member_can_be_added(void **state)
{
    static const enum lifecycle_phase phases[] = {
        LIFECYCLE_OUTDATED, LIFECYCLE_REQUESTED, LIFECYCLE_FORCING};
    for (size_t i = 0; i < sizeof phases / sizeof *phases; i++) {
        struct lifecycle s = {.phase = phases[i]};
        lifecycle_enter(&s, LIFECYCLE_ADDED);
        assert_int_equal(s.phase, LIFECYCLE_ADDED);
    }
}

/* Data directories contain this text, so it must be read in every version. */
static const char stored[] =
    "{\"format\":1,\"phase\":\"added\",\"history\":\"ac84 10f5 67\","
    "\"volume\":\"7\",\"founders\":[\"7\",\"9\"],\"member\":\"25d6\","
    "\"cluster\":\"5826\",\"promoted\":true,\"restored\":68,\"compared\":true,"
    "\"differs\":true,\"revokes\":\"3\"}\n";

static void file_of_format_1(void **state)
{
    struct buf text = BUF_INIT(4096);
    struct lifecycle s;
    assert_int_equal(lifecycle_decode(slice_str(stored), &s), 0);
    assert_int_equal(s.phase, LIFECYCLE_ADDED);
    assert_int_equal(s.history.id, 0xac84);
    assert_int_equal(s.history.parent, 0x10f5);
    assert_int_equal(s.history.parting_revision, 67);
    assert_int_equal(s.member_id, 0x25d6);
    lifecycle_encode(&s, &text);
    assert_memory_equal(buf_text(&text), stored, sizeof stored - sizeof "}\n");
    s.superseded_term = 12;
    s.is_left_behind = true;
    buf_reset(&text, text.max);
    lifecycle_encode(&s, &text);
    assert_int_equal(lifecycle_decode(buf_slice(&text), &s), 0);
    assert_int_equal(s.superseded_term, 12);
    assert_true(s.is_left_behind);
    buf_release(&text);
}

static void other_files_are_refused(void **state)
{
    struct lifecycle s;
    for (size_t size = 0; size + 2 < sizeof stored; size++) {
        assert_int_equal(lifecycle_decode(slice_of(stored, size), &s),
                         ERR_CORRUPT);
    }
    assert_int_equal(
        lifecycle_decode(slice_str("{\"format\":1,\"phase\":\"x\"}"), &s),
        ERR_CORRUPT);
    assert_int_equal(lifecycle_decode(slice_str("{\"format\":2}"), &s),
                     ERR_UNSUPPORTED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(steps_have_their_preconditions),
        cmocka_unit_test(short_log_is_damage),
        cmocka_unit_test(left_behind_serves_only_by_force),
        cmocka_unit_test(host_of_a_removed_member_can_be_added),
        cmocka_unit_test(file_of_format_1),
        cmocka_unit_test(other_files_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
