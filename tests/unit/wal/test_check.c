/* wal_check() while the writer appends, rotates and deletes. The writer runs
 * after each read of the check, as it does when reads are slow. */
#include "helper.h"

#include <errno.h>

static struct fixture *f;
static struct wal *w;
static uint64_t last_index;
static void (*after_read)(void);
static int read_errno; /* 0: reads succeed */

ssize_t __real_pread(int fd, void *to, size_t size, off_t offset);
ssize_t __wrap_pread(int fd, void *to, size_t size, off_t offset);
ssize_t __wrap_pread(int fd, void *to, size_t size, off_t offset)
{
    void (*run)(void) = after_read;
    if (read_errno) {
        errno = read_errno;
        return -1;
    }
    ssize_t got = __real_pread(fd, to, size, offset);
    if (run) {
        after_read = NULL; /* the writer reads, too */
        run();
        after_read = run;
    }
    return got;
}

static void append_frames(void)
{
    for (int i = 0; i < 3; i++) {
        wal_entry(w, 1, ++last_index, 0, slice_str("a promise"));
        wal_run(w);
    }
}

static void rotate(void)
{
    wal_rotate(w);
    append_frames();
}

static void release_all(void)
{
    rotate();
    wal_snapshot(w, last_index, 1, slice_str("conf"));
    wal_submit(w, true);
    wal_release(w, last_index);
    wal_run(w);
}

static int check(void)
{
    return wal_check(f->dir, wal_frame_end(w));
}

static int three_segments(void **state)
{
    f = fixture_new(4 << 20);
    f->config.no_thread = true;
    f->config.no_fsync = false; /* small frames bypass the page cache */
    last_index = 0;
    assert_int_equal(wal_create(&f->config, &identity, &w), 0);
    append_frames();
    rotate();
    rotate();
    return 0;
}

static int remove_log(void **state)
{
    after_read = NULL;
    read_errno = 0;
    wal_close(w);
    fixture_free(f);
    return 0;
}

static void sound_while_written(void **state)
{
    void (*const writers[])(void) = {append_frames, rotate, release_all};
    for (size_t i = 0; i < sizeof writers / sizeof *writers; i++) {
        after_read = writers[i];
        assert_int_equal(check(), 0);
    }
}

/* The first header then has a hard state and a snapshot record, for which the
 * check has no callbacks. */
static void sound_without_its_first_segments(void **state)
{
    wal_hard_state(w, 1, 1, last_index);
    wal_snapshot(w, last_index, 1, slice_str("conf"));
    wal_rotate(w);
    append_frames();
    wal_snapshot(w, last_index, 1, slice_str("conf"));
    wal_submit(w, true);
    wal_release(w, last_index);
    append_frames();
    struct wal_stats stats;
    wal_get_stats(w, &stats);
    assert_int_equal(stats.segment_count, 1);
    assert_int_equal(check(), 0);
}

/* A start cannot distinguish this from a torn write, but the writer knows that
 * the frame was durable. */
static void lost_last_frame_is_damage(void **state)
{
    static const uint8_t zeros[8];
    struct buf bytes = BUF_INIT(SIZE_MAX);
    struct last_file last = last_segment(f->dir);
    file_read(last.path, &bytes);
    while (bytes.data[bytes.size - 1] == 0) {
        bytes.size--;
    }
    int fd = open(last.path, O_WRONLY | O_CLOEXEC);
    assert_int_equal(pwrite(fd, zeros, 8, (off_t)bytes.size - 8), 8);
    close(fd);
    buf_release(&bytes);
    assert_int_equal(check(), ERR_CORRUPT);
    assert_null(strstr(wal_error_text(), "delete its data directory"));
}

static void lost_last_segment_is_damage(void **state)
{
    assert_int_equal(unlink(last_segment(f->dir).path), 0);
    assert_int_equal(check(), ERR_CORRUPT);
}

static void unreadable_sector_is_damage(void **state)
{
    read_errno = EIO;
    assert_int_equal(check(), ERR_CORRUPT);
    read_errno = ENOMEM;
    assert_int_equal(check(), ERR_IO);
}

#define TEST(name) \
    cmocka_unit_test_setup_teardown(name, three_segments, remove_log)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(sound_while_written),
        TEST(sound_without_its_first_segments),
        TEST(lost_last_frame_is_damage),
        TEST(lost_last_segment_is_damage),
        TEST(unreadable_sector_is_damage),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
