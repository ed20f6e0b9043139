/* Compressed frames: their size, restarts, segments, damage and old logs. */
#include "helper.h"

#include "base/rng.h"
#include "wal/codec.h"

enum { ENTRY_BYTES = 2000, ENTRIES = 300 };

struct log {
    struct fixture *f;
    struct wal *w;
    struct buf want;
    uint64_t index;
};

static struct log log_new(uint64_t segment_bytes)
{
    struct log l = {.f = fixture_new(segment_bytes),
                    .want = BUF_INIT(SIZE_MAX)};
    l.f->config.no_thread = true;
    assert_int_equal(wal_create(&l.f->config, &identity, &l.w), 0);
    return l;
}

static void log_free(struct log *l)
{
    wal_close(l->w);
    buf_release(&l->want);
    fixture_free(l->f);
}

static void reopen(struct log *l)
{
    struct buf got = BUF_INIT(SIZE_MAX);
    assert_int_equal(wal_check(l->f->dir, wal_frame_end(l->w)), 0);
    wal_close(l->w);
    assert_int_equal(open_noting(l->f, &got, &l->w), 0);
    assert_text(&got, &l->want);
    buf_release(&got);
}

/* Writes a frame for each entry, and returns the bytes written. The entries are
 * random; if they are `similar`, only in their first bytes do they differ. */
static uint64_t append(struct log *l, int count, bool similar)
{
    struct wal_stats before, after;
    wal_get_stats(l->w, &before);
    for (int i = 0; i < count; i++) {
        uint8_t data[ENTRY_BYTES];
        struct rng own = {++l->index}, common = {0};
        for (size_t at = 0; at < sizeof data; at++) {
            data[at] = (uint8_t)rng_next(similar && at > 50 ? &common : &own);
        }
        put_entry(l->w, &l->want, 1, l->index, slice_of(data, sizeof data));
        wal_submit(l->w, true);
        wal_run(l->w);
    }
    wal_get_stats(l->w, &after);
    return after.bytes_written - before.bytes_written;
}

static void frames_refer_to_earlier_ones(void **state)
{
    struct log l = log_new(8 << 20);
    for (int restart = 0; restart < 3; restart++) {
        assert_true(append(&l, ENTRIES, true) < ENTRIES * ENTRY_BYTES / 4);
        reopen(&l);
    }
    log_free(&l);
}

static void attempts_pause_and_resume(void **state)
{
    struct log l = log_new(8 << 20);
    assert_true(append(&l, 100, false) < 100 * (ENTRY_BYTES + 100));
    append(&l, ENTRIES, true);
    assert_true(append(&l, 100, true) < 100 * ENTRY_BYTES / 4);
    reopen(&l);
    log_free(&l);
}

/* Otherwise a start would have to replay many times as many entries. */
static void segments_count_plain_bytes(void **state)
{
    struct log l = log_new(ENTRIES * ENTRY_BYTES);
    for (int restart = 0; restart < 5; restart++) {
        append(&l, ENTRIES / 2, true);
        reopen(&l);
    }
    assert_int_equal(count_segments(l.f->dir), 3);
    log_free(&l);
}

static void last_frame_is_torn_or_damaged(void **state)
{
    struct log l = log_new(1 << 20);
    struct buf file = BUF_INIT(SIZE_MAX), got = BUF_INIT(SIZE_MAX);
    size_t start = WAL_HEADER_SIZE + append(&l, 100, true), kept = l.want.size;
    size_t end = start + append(&l, 1, true);
    assert_true(end - start < ENTRY_BYTES / 4);
    wal_close(l.w);
    struct last_file last = last_segment(l.f->dir);
    file_read(last.path, &file);
    for (size_t at = start; at < end; at += 3) {
        file.data[at] ^= 0x10;
        file_write(last.path, file.data, end + 4096);
        assert_int_equal(open_noting(l.f, &got, &l.w), ERR_CORRUPT);
        file.data[at] ^= 0x10;
    }
    memset(file.data + end - 40, 0, 40);
    file_write(last.path, file.data, file.size);
    assert_int_equal(open_noting(l.f, &got, &l.w), 0);
    l.want.size = kept;
    assert_text(&got, &l.want);
    l.index--;
    append(&l, 100, true);
    reopen(&l);
    buf_release(&file);
    buf_release(&got);
    log_free(&l);
}

static void old_log_keeps_its_format(void **state)
{
    struct log l = log_new(ENTRIES * ENTRY_BYTES);
    struct buf header = BUF_INIT(SIZE_MAX);
    wal_header_encode(&header, &(struct wal_header){.is_plain = true,
                                                    .identity = identity,
                                                    .frame_number = 1});
    file_write(last_segment(l.f->dir).path, header.data, header.size);
    reopen(&l);
    for (int restart = 0; restart < 2; restart++) {
        assert_true(append(&l, ENTRIES, true) > ENTRIES * ENTRY_BYTES);
        reopen(&l);
        assert_true(wal_keeps_old_format(l.w));
    }
    wal_rotate(l.w);
    append(&l, 1, true);
    wal_leave_old_format(l.w);
    append(&l, 1, true);
    reopen(&l);
    assert_false(wal_keeps_old_format(l.w));
    append(&l, ENTRIES, true);
    assert_true(append(&l, ENTRIES, true) < ENTRIES * ENTRY_BYTES / 4);
    reopen(&l);
    assert_false(wal_keeps_old_format(l.w));
    buf_release(&header);
    log_free(&l);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(frames_refer_to_earlier_ones),
        cmocka_unit_test(attempts_pause_and_resume),
        cmocka_unit_test(segments_count_plain_bytes),
        cmocka_unit_test(last_frame_is_torn_or_damaged),
        cmocka_unit_test(old_log_keeps_its_format),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
