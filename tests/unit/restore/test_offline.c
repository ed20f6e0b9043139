/* Defragmentation of a stopped member's store. */
#include <sys/stat.h>

#include "../mvcc/fixture.h"

#include "base/file.h"
#include "restore/restore.h"

#define STORE_PATH "member/store.mdb"

static const char secret[] = "password=9d1c0e7f55aa41b2";

static bool store_has(const char *text)
{
    struct buf all = BUF_INIT(64 << 20);
    assert_int_equal(file_read(STORE_PATH, &all), 0);
    bool has = memmem(all.data, all.size, text, strlen(text)) != NULL;
    buf_release(&all);
    return has;
}

/* Leaves a store whose compaction is on disk, but has deleted nothing. */
static void stop_during_compaction(bool is_unpacked)
{
    struct fixture f;
    int flushed = 1;
    fixture_new_as(&f, true, is_unpacked);
    fixture_put(&f, "secret", secret);
    fixture_delete(&f, "secret");
    fixture_put(&f, "kept", "a current value");
    mvcc_begin(f.m);
    assert_int_equal(mvcc_compact(f.m, mvcc_revision(f.m), NULL, NULL), 0);
    mvcc_flush(f.m, fixture_flushed, &flushed);
    mvcc_end(f.m, ++f.index, 1);
    while (flushed == 1) {
        assert_true(kvdb_run(f.db));
        kvdb_poll(f.db);
    }
    fixture_close(&f);
    mkdir("member", 0700);
    assert_int_equal(rename(FIXTURE_PATH, STORE_PATH), 0);
}

static void interrupted_compaction_is_finished(void **state)
{
    for (int is_unpacked = 0; is_unpacked <= 1; is_unpacked++) {
        struct restore_sizes sizes;
        struct fixture f = {0};
        stop_during_compaction(is_unpacked);
        assert_true(store_has(secret));
        assert_int_equal(restore_use_directory(".", 1, &sizes), 0);
        assert_false(store_has(secret));
        assert_int_equal(rename(STORE_PATH, FIXTURE_PATH), 0);
        fixture_open(&f);
        fixture_expect(&f, "kept", "a current value");
        fixture_close(&f);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(interrupted_compaction_is_finished),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
