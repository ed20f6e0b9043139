/*
 * A segment of the log. If it opens, new entries can be appended, and the next
 * opening must not truncate anything. If it does not open, every attempt must
 * fail with an error text.
 */
#include "wal/wal.h"

#include "base/crc32c.h"
#include "base/endian.h"
#include "fuzz.h"
#include "wal/codec.h"
#include "wal/compress.h"
#include "wal/segment.h"

enum { FILE_BYTES = 1 << 14, NOTES_MAX = 1 << 20 };

static void on_fatal(void *ctx, int err, const char *text)
{
    CHECK(!"the log can be written");
}

static int note_entry(void *ctx, uint64_t term, uint64_t index, uint32_t type,
                      struct slice data)
{
    buf_printf(ctx, "e %llu %llu %u %zu ", (unsigned long long)term,
               (unsigned long long)index, type, data.size);
    return buf_append_slice(ctx, data);
}

static int note_hard_state(void *ctx, uint64_t term, uint64_t vote,
                           uint64_t commit)
{
    return buf_printf(ctx, "h %llu %llu %llu ", (unsigned long long)term,
                      (unsigned long long)vote, (unsigned long long)commit);
}

static int note_snapshot(void *ctx, uint64_t index, uint64_t term,
                         struct slice conf)
{
    buf_printf(ctx, "s %llu %llu %zu ", (unsigned long long)index,
               (unsigned long long)term, conf.size);
    return buf_append_slice(ctx, conf);
}

static struct wal_config config_of(const char *dir)
{
    return (struct wal_config){.dir = dir,
                               .segment_bytes = FILE_BYTES,
                               .no_fsync = true,
                               .no_thread = true,
                               .fatal = on_fatal};
}

static int open_log(const char *dir, struct buf *notes, struct wal **ret_wal)
{
    const struct wal_replay replay = {note_entry, note_hard_state,
                                      note_snapshot, notes};
    const struct wal_config config = config_of(dir);
    struct wal_identity identity;
    return wal_open(&config, &replay, &identity, ret_wal);
}

/* Zeros follow the input, as in a preallocated segment. */
static void write_segment(const char *dir, struct slice input)
{
    static const uint8_t zeros[WAL_HEADER_SIZE];
    const uint8_t *head = input.size < WAL_HEADER_SIZE ? zeros : input.data;
    struct wal_segment segment = {get_le64(head + 32), get_le64(head + 40)};
    char name[WAL_SEGMENT_NAME_SIZE], path[400];
    wal_segment_name(name, &segment);
    snprintf(path, sizeof path, "%s/%s", dir, name);
    fuzz_write(path, input);
    CHECK(truncate(path, FILE_BYTES) == 0);
}

static void go_on(const char *dir, struct wal *w, struct buf *notes)
{
    struct buf again = BUF_INIT(NOTES_MAX);
    struct wal_stats stats;
    wal_entry(w, 7, 8, 1, slice_str("new"));
    wal_hard_state(w, 7, 2, 8);
    uint64_t number = wal_submit(w, true);
    wal_run(w);
    CHECK(wal_durable(w) >= number);
    wal_close(w);
    note_entry(notes, 7, 8, 1, slice_str("new"));
    note_hard_state(notes, 7, 2, 8);
    CHECK(open_log(dir, &again, &w) == 0);
    CHECK(slice_eq(buf_slice(notes), buf_slice(&again)));
    wal_get_stats(w, &stats);
    CHECK(stats.torn_bytes_cut == 0);
    wal_close(w);
    buf_release(&again);
}

static void run(struct slice input)
{
    const char *dir = fuzz_directory();
    struct buf notes = BUF_INIT(NOTES_MAX), again = BUF_INIT(NOTES_MAX);
    struct wal *w = NULL;
    write_segment(dir, input);
    int err = open_log(dir, &notes, &w);
    if (err == 0) {
        go_on(dir, w, &notes);
    } else {
        CHECK(err == ERR_CORRUPT || err == ERR_UNSUPPORTED);
        CHECK(strstr(wal_error_text(), dir));
        CHECK(open_log(dir, &again, &w) == err);
        CHECK(slice_eq(buf_slice(&notes), buf_slice(&again)));
    }
    buf_release(&notes);
    buf_release(&again);
}

/* ---- checksums ---- */

static size_t padded(size_t size)
{
    return (size + 7) & ~(size_t)7;
}

/* Returns the chained checksum after the records. */
static uint32_t repair_records(uint8_t *data, size_t size, uint32_t chain)
{
    size_t at = 0;
    while (size - at > WAL_RECORD_SIZE) {
        size_t total =
            padded(WAL_RECORD_SIZE + (size_t)get_le32(data + at + 4));
        if (total > size - at) {
            break;
        }
        chain = crc32c(chain, data + at + 4, total - 4);
        put_le32(data + at, chain);
        at += total;
    }
    return chain;
}

static void repair_frames(uint8_t *data, size_t size, size_t at)
{
    struct wal_position position = {get_le64(data + 16), get_le64(data + 32),
                                    at};
    struct wal_frame frame = {.number = get_le64(data + 48),
                              .chain = get_le32(data + 100)};
    while (size - at >= WAL_FRAME_SIZE && get_le32(data + at)) {
        position.offset = at;
        frame.size = get_le32(data + at + 4);
        frame.zero_sectors = get_le32(data + at + 16);
        frame.plain_size = get_le32(data + at + 24);
        wal_frame_encode(data + at, &frame, &position);
        at += WAL_FRAME_SIZE;
        if (size - at < (size_t)frame.size + WAL_TRAILER_SIZE) {
            break;
        }
        if (frame.plain_size && frame.size >= 4) {
            put_le32(data + at, crc32c(0, data + at + 4, frame.size - 4));
        } else {
            frame.chain = repair_records(data + at, frame.size, frame.chain);
        }
        frame.number++;
        at += frame.size;
        memcpy(data + at, wal_trailer, WAL_TRAILER_SIZE);
        at += WAL_TRAILER_SIZE;
    }
}

static size_t repair(uint8_t *data, size_t size, size_t room)
{
    if (size < WAL_HEADER_SIZE) {
        return size;
    }
    size_t head = get_le32(data + 12);
    if (head >= WAL_HEADER_SIZE && head <= size) {
        uint32_t crc = crc32c(0, data, WAL_HEADER_SIZE - 4);
        put_le32(data + 108,
                 crc32c(crc, data + WAL_HEADER_SIZE, head - WAL_HEADER_SIZE));
        repair_frames(data, size, head);
    }
    return size;
}

/* ---- seeds ---- */

static void seed(const char *name, void (*fill)(struct wal *w))
{
    const char *dir = fuzz_directory();
    const struct wal_config config = config_of(dir);
    const struct wal_identity identity = {0xa1, 0xc1};
    struct buf file = BUF_INIT(2 << 20);
    char path[400];
    struct wal *w;
    CHECK(wal_create(&config, &identity, &w) == 0);
    fill(w);
    wal_submit(w, true);
    wal_close(w);
    snprintf(path, sizeof path, "%s/%016x-%016x.wal", dir, 0, 1);
    fuzz_read(path, &file);
    while (file.size && file.data[file.size - 1] == 0) {
        file.size--;
    }
    fuzz_seed(name, buf_slice(&file));
    buf_release(&file);
}

static void fill_one(struct wal *w)
{
    wal_hard_state(w, 1, 2, 0);
    wal_entry(w, 1, 1, 0, slice_str("first"));
}

static void fill_three(struct wal *w)
{
    static const char zeros[700];
    fill_one(w);
    wal_submit(w, true);
    wal_run(w);
    wal_entry(w, 1, 2, 1, slice_of(zeros, sizeof zeros));
    wal_entry(w, 2, 2, 0, slice_str("instead"));
    wal_submit(w, true);
    wal_run(w);
    wal_snapshot(w, 2, 2, slice_str("Fconf"));
    wal_hard_state(w, 3, 0, 2);
}

static void seeds(void)
{
    seed("one", fill_one);
    seed("three", fill_three);
    wal_compress_after_bytes = 0;
    seed("compressed", fill_three);
}

const struct fuzz_target fuzz_target = {
    .run = run, .seeds = seeds, .repair = repair, .edges_per_byte = 1000};
