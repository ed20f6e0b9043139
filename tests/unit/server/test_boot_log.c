/* Starts with a log, but without a store. */
#include "../test.h"
#include "server/start/boot.h"

static void append(struct boot_log *log, uint64_t from, uint64_t to)
{
    for (uint64_t i = from; i <= to; i++) {
        assert_int_equal(
            boot_log_append(log, 1, i, RAFT_ENTRY_NORMAL, slice_str("x")), 0);
    }
}

static void snapshot(struct boot_log *log, uint64_t index, uint8_t mark)
{
    struct wal_replay replay;
    boot_log_replay(log, &replay);
    assert_int_equal(replay.snapshot(log, index, 1, slice_of(&mark, 1)), 0);
}

static void whole_from_the_first_entry(void **state)
{
    struct boot_log log;
    boot_log_init(&log, UINT64_MAX, UINT64_MAX);
    assert_false(boot_log_is_complete(&log));
    append(&log, 1, 9);
    snapshot(&log, 8, BOOT_MARK_FLUSH);
    append(&log, 10, 12);
    assert_true(boot_log_is_complete(&log));
    assert_int_equal(log.base_index, 0);
    boot_log_release(&log);
}

static void append_epoch(struct boot_log *log, uint64_t term, uint64_t index,
                         uint64_t id)
{
    struct bytes *data = epoch_entry_encode(id, 0);
    assert_int_equal(
        boot_log_append(log, term, index, RAFT_ENTRY_NORMAL, bytes_slice(data)),
        0);
    bytes_unref(data);
}

static bool is_foreign(struct boot_log *log, uint64_t term, uint64_t id)
{
    static struct node n;
    n.repair.lineage = (struct lineage){.count = 1, .epochs[0] = {id, term}};
    log->lacks_store = true;
    return boot_log_is_foreign(log, &n);
}

static void epochs_tie_the_log_to_its_store(void **state)
{
    const uint8_t flush[] = {BOOT_MARK_FLUSH, 0, 0, 0, 0, 0, 0, 0, 21};
    struct boot_log log;
    struct wal_replay replay;
    boot_log_init(&log, UINT64_MAX, UINT64_MAX);
    boot_log_replay(&log, &replay);
    /* Only the record of a flush has the ID of term 2. */
    assert_int_equal(replay.snapshot(&log, 8, 2, slice_of(flush, sizeof flush)),
                     0);
    assert_false(is_foreign(&log, 2, 21));
    assert_false(is_foreign(&log, 2, 0));
    assert_true(is_foreign(&log, 2, 23));
    append_epoch(&log, 3, 9, 31);
    assert_true(is_foreign(&log, 3, 33));
    append_epoch(&log, 3, 9, 33); /* replaces the uncommitted entry */
    assert_false(is_foreign(&log, 3, 33));
    snapshot(&log, 20, BOOT_MARK_INSTALL);
    assert_false(is_foreign(&log, 2, 23));
    boot_log_release(&log);
}

static void not_after_an_snapshot(void **state)
{
    struct boot_log log;
    boot_log_init(&log, UINT64_MAX, UINT64_MAX);
    append(&log, 1, 9);
    snapshot(&log, 20, BOOT_MARK_INSTALL);
    append(&log, 21, 22);
    assert_false(boot_log_is_complete(&log));
    boot_log_release(&log);
}

static void not_without_its_oldest_segment(void **state)
{
    struct boot_log log;
    boot_log_init(&log, UINT64_MAX, UINT64_MAX);
    append(&log, 7, 9);
    assert_false(boot_log_is_complete(&log));
    /* Raft needs the term of the entry before the first one that it keeps. */
    boot_log_without_store(&log);
    assert_int_equal(log.base_index, 7);
    assert_int_equal(log.base_term, 1);
    boot_log_release(&log);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(whole_from_the_first_entry),
        cmocka_unit_test(epochs_tie_the_log_to_its_store),
        cmocka_unit_test(not_after_an_snapshot),
        cmocka_unit_test(not_without_its_oldest_segment),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
