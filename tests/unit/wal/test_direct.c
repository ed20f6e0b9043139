/* Small frames as whole sectors. O_DIRECT is only recorded and its alignment
 * checked here, so that the tests do not depend on the file system. */
#include "helper.h"

#include <errno.h>

#include "wal/compress.h"
#include "wal/direct.h"
#include "wal/io.h"

static struct buf want = BUF_INIT(1 << 20);
static struct buf got = BUF_INIT(1 << 20);

static struct {
    uint32_t sector_bytes; /* as reported to the log */
    uint32_t alignment;    /* as required */
    bool refuses_direct;
    int direct_errno; /* 0: direct writes succeed */
    ino_t direct_inode;
    uint64_t direct_writes, cached_writes, bytes;
} disk;

static ino_t inode_of(int fd)
{
    struct stat st;
    assert_int_equal(fstat(fd, &st), 0);
    return st.st_ino;
}

static ssize_t disk_pwritev(int fd, const struct iovec *iov, int count,
                            off_t offset)
{
    bool is_direct = inode_of(fd) == disk.direct_inode;
    uint64_t bits = (uint64_t)offset;
    for (int i = 0; i < count; i++) {
        bits |= (uintptr_t)iov[i].iov_base | iov[i].iov_len;
    }
    if (is_direct && (bits % disk.alignment || disk.direct_errno)) {
        errno = disk.direct_errno ? disk.direct_errno : EINVAL;
        return -1;
    }
    disk.direct_writes += is_direct;
    disk.cached_writes += !is_direct;
    ssize_t size = pwritev(fd, iov, count, offset);
    disk.bytes += (uint64_t)size;
    return size;
}

static int disk_fdatasync(int fd)
{
    return 0;
}

static uint32_t disk_sector_bytes(int fd)
{
    return disk.sector_bytes;
}

static int disk_set_direct(int fd, bool is_on)
{
    if (disk.refuses_direct) {
        errno = EINVAL;
        return -1;
    }
    disk.direct_inode = is_on ? inode_of(fd) : 0;
    return 0;
}

static struct fixture *f;
static struct wal *w;
static uint64_t last_index;

static void create(uint64_t segment_bytes, uint32_t sector_bytes)
{
    static struct wal_io io;
    io = wal_io_system;
    io.pwritev = disk_pwritev;
    io.fdatasync = disk_fdatasync;
    io.sector_bytes = disk_sector_bytes;
    io.set_direct = disk_set_direct;
    wal_io = &io;
    wal_compress_after_bytes =
        UINT64_MAX; /* frames have the sizes that tests choose */
    memset(&disk, 0, sizeof disk);
    disk.sector_bytes = disk.alignment = sector_bytes;
    last_index = 0;
    f = fixture_new(segment_bytes);
    f->config.no_fsync = false;
    f->config.no_thread = true;
    assert_int_equal(wal_create(&f->config, &identity, &w), 0);
    disk.cached_writes = disk.bytes = 0;
}

static void put_frames(int count, size_t size)
{
    static uint8_t data[2 * WAL_DIRECT_FRAME_BYTES_MAX];
    for (int i = 0; i < count; i++) {
        memset(data, (int)(++last_index % 255) + 1, size);
        put_entry(w, &want, 1, last_index, slice_of(data, size));
        wal_submit(w, true);
        wal_run(w);
    }
}

/* The log must have all entries, and only zeros after them. */
static void reopen(void)
{
    struct wal_stats stats;
    assert_int_equal(f->fatal_err, 0);
    wal_close(w);
    disk.direct_inode = 0;
    assert_int_equal(open_noting(f, &got, &w), 0);
    assert_text(&got, &want);
    wal_get_stats(w, &stats);
    assert_int_equal(stats.torn_bytes_cut, 0);
}

static void finish(void)
{
    wal_close(w);
    fixture_free(f);
    buf_release(&want);
    buf_release(&got);
    want = got = (struct buf)BUF_INIT(1 << 20);
    wal_io = &wal_io_system;
}

/* A frame costs its own bytes twice, once as zeros, and one sector more. */
static void small_frames_write_sectors(void **state)
{
    struct wal_stats stats;
    create(4 << 20, 512);
    put_frames(1000, 400);
    wal_get_stats(w, &stats);
    assert_int_equal(disk.direct_writes, 1000);
    assert_int_equal(disk.cached_writes, 0);
    assert_in_range(disk.bytes, 2 * stats.bytes_written,
                    2 * stats.bytes_written + 1000 * 512 +
                        WAL_DIRECT_ZEROS_BYTES);
    reopen();
    finish();
}

static void large_frames_use_the_page_cache(void **state)
{
    create(4 << 20, 512);
    put_frames(1, WAL_DIRECT_FRAME_BYTES_MAX - 100);
    assert_int_equal(disk.direct_writes, 1);
    put_frames(1, WAL_DIRECT_FRAME_BYTES_MAX);
    assert_int_equal(disk.cached_writes, 1);
    put_frames(40, 20000);
    put_frames(1, 10); /* a single small frame changes nothing */
    assert_int_equal(disk.direct_writes, 1);
    put_frames(40, 10);
    assert_true(disk.direct_writes > 1);
    reopen();
    finish();
}

/* Segments whose size is no multiple of a block, restarts, and changes between
 * both kinds of writes. */
static void mixed_frames_are_all_kept(void **state)
{
    for (uint32_t sector = 512; sector <= 4096; sector *= 8) {
        create(300001, sector);
        for (uint32_t i = 1; i <= 600; i++) {
            put_frames(1, i % 41 ? i * 37 % 1500 : i * 4999 % 60000);
            if (i % 97 == 0) {
                reopen();
            }
        }
        assert_true(disk.direct_writes > 300 && count_segments(f->dir) > 2);
        reopen();
        finish();
    }
}

static void refusal_falls_back_to_the_page_cache(void **state)
{
    create(1 << 20, 512);
    disk.refuses_direct = true;
    put_frames(20, 100);
    assert_int_equal(disk.cached_writes, 20);
    reopen();
    finish();

    create(1 << 20, 512);
    disk.alignment = 4096;
    put_frames(20, 100);
    assert_int_equal(disk.cached_writes, 19); /* the first one has zeros */
    reopen();
    finish();
}

static void failed_direct_write_is_fatal(void **state)
{
    create(1 << 20, 512);
    put_frames(1, 100);
    disk.direct_errno = EIO;
    put_frames(2, 100);
    assert_int_equal(f->fatal_err, ERR_IO);
    assert_int_equal(wal_durable(w), 1);
    assert_int_equal(disk.cached_writes, 0);
    finish();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(small_frames_write_sectors),
        cmocka_unit_test(large_frames_use_the_page_cache),
        cmocka_unit_test(mixed_frames_are_all_kept),
        cmocka_unit_test(refusal_falls_back_to_the_page_cache),
        cmocka_unit_test(failed_direct_write_is_fatal),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
