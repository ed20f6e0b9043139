/* The phases of a data directory, and the state file. */
#include "../test.h"
#include "base/err.h"
#include "lifecycle/lifecycle.h"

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
        cmocka_unit_test(host_of_a_removed_member_can_be_added),
        cmocka_unit_test(file_of_format_1),
        cmocka_unit_test(other_files_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
