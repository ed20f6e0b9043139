/* The steps of a start, for all phases and facts. */
#include "../test.h"
#include "member/member.h"

enum { FLAGS = 10, LOGS = MEMBER_LOG_UNFINISHED + 1, MEMBER = 5 };

static enum member_action decide(const struct lifecycle *s,
                                 const struct member_start *f)
{
    struct member_decision d;
    member_decide(&(struct member_view){.state = s, .start = f}, &d);
    return d.action;
}

static struct member_start facts_of(uint32_t number)
{
    return (struct member_start){.is_automatic = number & 1,
                                 .forces = number & 2,
                                 .has_store_file = number & 4,
                                 .is_bootstrap_member = number & 8,
                                 .is_irreplaceable = number & 16,
                                 .can_rebuild = number & 32,
                                 .was_written = number & 64,
                                 .has_peers = number & 128,
                                 .store = number >> 8 & 3,
                                 .is_log_empty =
                                     number >> FLAGS == MEMBER_LOG_UNFINISHED,
                                 .log = number >> FLAGS,
                                 .log_member_id = MEMBER};
}

static void check_step(enum lifecycle_phase phase, const struct member_start *f)
{
    const struct lifecycle s = {.phase = phase, .member_id = MEMBER};
    switch (decide(&s, f)) {
    case MEMBER_SERVE:
        assert_true(f->log == MEMBER_LOG_OPEN && f->store == MEMBER_FILE_OPEN);
        assert_true(phase == LIFECYCLE_NORMAL || phase == LIFECYCLE_LEARNER);
        assert_false(f->forces);
        break;
    case MEMBER_SET_ASIDE: /* never data that nobody has given up */
        assert_true(phase == LIFECYCLE_ABANDONED ||
                    (phase == LIFECYCLE_REMOVED && f->is_automatic) ||
                    (phase == LIFECYCLE_YIELDING &&
                     f->store == MEMBER_FILE_OPEN && !f->was_written));
        break;
    case MEMBER_ASK_HOSTS:
        assert_true(f->is_automatic && !f->has_store_file);
        assert_int_equal(f->log, MEMBER_LOG_ABSENT);
        break;
    case MEMBER_BEGIN_HISTORY:
        assert_true(f->forces || phase == LIFECYCLE_FORCING);
        assert_int_not_equal(f->log, MEMBER_LOG_DAMAGED);
        break;
    case MEMBER_REPLACE:
        assert_false(f->is_irreplaceable || f->forces);
        assert_int_not_equal(phase, LIFECYCLE_CONTRADICTED);
        break;
    case MEMBER_PUT_STORE_BACK:
        assert_false(f->can_rebuild || f->has_peers);
        break;
    default:
        break;
    }
}

static void steps_have_their_preconditions(void **state)
{
    for (uint32_t phase = 0; phase < LIFECYCLE_PHASES; phase++) {
        for (uint32_t number = 0; number < LOGS << FLAGS; number++) {
            const struct member_start f = facts_of(number);
            check_step(phase, &f);
        }
    }
}

static void short_log_is_damage(void **state)
{
    const struct lifecycle s = {0};
    struct member_start f = {.log = MEMBER_LOG_OPEN,
                             .has_store_file = true,
                             .store = MEMBER_FILE_OPEN};
    assert_int_equal(decide(&s, &f), MEMBER_SERVE);
    f.log = MEMBER_LOG_SHORT;
    assert_int_equal(decide(&s, &f), MEMBER_MARK_OUTDATED);
    f.is_irreplaceable = true;
    assert_int_equal(decide(&s, &f), MEMBER_FAIL_LOG);
    f.forces = true;
    assert_int_equal(decide(&s, &f), MEMBER_BEGIN_HISTORY);
}

static void left_behind_serves_only_by_force(void **state)
{
    struct lifecycle s = {.phase = LIFECYCLE_REMOVED};
    struct member_start f = {.log = MEMBER_LOG_UNREAD};
    assert_int_equal(decide(&s, &f), MEMBER_RESUME);
    s.is_left_behind = true;
    assert_int_equal(decide(&s, &f), MEMBER_FAIL_LEFT_BEHIND);
    f.forces = true;
    assert_int_equal(decide(&s, &f), MEMBER_RESUME);
}

static void only_a_node_without_a_member_inherits(void **state)
{
    struct lifecycle s = {0};
    struct member_start f = {
        .orphan = &(struct member_directory){.has_store_file = true}};
    assert_int_equal(decide(&s, &f), MEMBER_INHERIT);
    f.log = MEMBER_LOG_UNREAD; /* Its store is being repaired. */
    assert_int_equal(decide(&s, &f), MEMBER_WAIT);
    f.has_left = true;
    assert_int_equal(decide(&s, &f), MEMBER_INHERIT);
    f.has_left = false;
    s.phase = LIFECYCLE_REMOVED;
    assert_int_equal(decide(&s, &f), MEMBER_INHERIT);
}

static void only_a_stopped_member_is_inherited(void **state)
{
    static const struct member_directory others[] = {
        {.has_store_file = false},
        {.has_store_file = true, .is_locked = true},
        {.has_store_file = true, .has_left = true},
        {.has_store_file = true, .phase = LIFECYCLE_REMOVED},
    };
    for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
        assert_int_equal(decide(&(struct lifecycle){0},
                                &(struct member_start){.orphan = &others[i]}),
                         MEMBER_WAIT);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(steps_have_their_preconditions),
        cmocka_unit_test(short_log_is_damage),
        cmocka_unit_test(left_behind_serves_only_by_force),
        cmocka_unit_test(only_a_node_without_a_member_inherits),
        cmocka_unit_test(only_a_stopped_member_is_inherited),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
