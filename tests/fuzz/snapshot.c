/*
 * Snapshots, as in a backup or sent by a member. Keys must ascend; reading a
 * bucket twice must give the same records; a snapshot that is written from
 * these records must have the same content.
 */
#include "snapshot/snapshot.h"

#include "base/endian.h"
#include "fuzz.h"
#include "lib/small_snapshot.h"
#include "snapshot/format.h"

enum { SNAPSHOT_MAX = 16 << 20 };

/* ---- the records of a snapshot as the source of another one ---- */

struct source {
    struct snapshot_reader *reader;
    uint32_t next;
    size_t bytes; /* bytes read since the last rewind */
};

static int source_rewind(void *ctx)
{
    struct source *s = ctx;
    s->next = 0;
    s->bytes = 0;
    return 0;
}

static int source_bucket(void *ctx, struct slice *ret_name)
{
    struct source *s = ctx;
    if (s->next == snapshot_reader_bucket_count(s->reader)) {
        return ERR_NOT_FOUND;
    }
    const char *name = snapshot_reader_bucket_name(s->reader, s->next++);
    *ret_name = slice_str(name);
    return snapshot_reader_bucket(s->reader, name);
}

static int source_record(void *ctx, struct slice *ret_key,
                         struct slice *ret_value)
{
    struct source *s = ctx;
    int err = snapshot_reader_next(s->reader, ret_key, ret_value);
    s->bytes += err ? 0 : ret_key->size + ret_value->size;
    return err;
}

static struct snapshot_source source_of(struct source *s)
{
    return (struct snapshot_source){source_rewind, source_bucket, source_record,
                                    s};
}

/* ---- the content ---- */

/* Appends the buckets with all their records. */
static int note_all(struct snapshot_reader *r, struct buf *notes)
{
    struct source s = {r};
    struct slice name, key, value;
    int err = 0;
    while ((err = source_bucket(&s, &name)) == 0) {
        struct buf last = BUF_INIT(SNAPSHOT_KEY_SIZE_MAX);
        buf_printf(notes, "%s:", (const char *)name.data);
        while ((err = source_record(&s, &key, &value)) == 0) {
            CHECK(key.size && key.size <= SNAPSHOT_KEY_SIZE_MAX);
            CHECK(slice_cmp(buf_slice(&last), key) < 0);
            last.size = 0;
            buf_append_slice(&last, key);
            buf_printf(notes, "%zu %zu ", key.size, value.size);
            buf_append_slice(notes, key);
            buf_append_slice(notes, value);
        }
        buf_release(&last);
        if (err != ERR_NOT_FOUND) {
            return err;
        }
    }
    CHECK(s.bytes <= snapshot_reader_bytes(r));
    return err == ERR_NOT_FOUND ? 0 : err;
}

static int to_buf(void *ctx, struct slice bytes)
{
    return buf_append_slice(ctx, bytes);
}

/* Writes the snapshot with our encoder, which lays out other pages, and reads
 * it. */
static void write_again(struct snapshot_reader *r, struct slice notes)
{
    struct source s = {r};
    const struct snapshot_source source = source_of(&s);
    struct buf file = BUF_INIT(SNAPSHOT_MAX), again = BUF_INIT(SNAPSHOT_MAX);
    const struct snapshot_sink sink = {to_buf, &file};
    uint64_t bytes;
    int err = snapshot_measure(&source, &bytes);
    CHECK(err == 0 || err == ERR_TOO_LARGE);
    if (err == 0 && bytes < SNAPSHOT_MAX) {
        char path[64];
        CHECK(snapshot_write(&source, bytes, &sink) == 0);
        CHECK(file.size == bytes);
        int fd = fuzz_file(buf_slice(&file), path);
        CHECK(snapshot_reader_open(path, &r) == 0);
        CHECK(note_all(r, &again) == 0);
        CHECK(slice_eq(notes, buf_slice(&again)));
        snapshot_reader_close(r);
        close(fd);
    }
    buf_release(&file);
    buf_release(&again);
}

static void run(struct slice input)
{
    struct buf first = BUF_INIT(SNAPSHOT_MAX), second = BUF_INIT(SNAPSHOT_MAX);
    struct snapshot_reader *r;
    char path[64];
    int fd = fuzz_file(input, path);
    int err = snapshot_reader_open(path, &r);
    if (err == 0) {
        err = note_all(r, &first);
        CHECK(note_all(r, &second) == err);
        /* When both readings fail, the second may have read more than the
         * first, so only their errors are compared. */
        if (err == 0) {
            CHECK(slice_eq(buf_slice(&first), buf_slice(&second)));
            write_again(r, buf_slice(&first));
        }
        snapshot_reader_close(r);
    }
    CHECK(err == 0 || (err == ERR_CORRUPT && *snapshot_error_text()) ||
          err == ERR_NOT_FOUND);
    close(fd);
    buf_release(&first);
    buf_release(&second);
}

/* ---- seeds ---- */

struct rows {
    int bucket, row;
};

static int rows_rewind(void *ctx)
{
    *(struct rows *)ctx = (struct rows){-1, 0};
    return 0;
}

static int rows_bucket(void *ctx, struct slice *ret_name)
{
    static const char *const names[] = {"key", "lease", "meta"};
    struct rows *r = ctx;
    r->row = 0;
    if (++r->bucket == 3) {
        return ERR_NOT_FOUND;
    }
    *ret_name = slice_str(names[r->bucket]);
    return 0;
}

static int rows_record(void *ctx, struct slice *ret_key,
                       struct slice *ret_value)
{
    static const char keys[] = "aAbBcCdD", value[] = "a value";
    struct rows *r = ctx;
    if (r->row == 4 - r->bucket) {
        return ERR_NOT_FOUND;
    }
    *ret_key = slice_of(keys + 2 * r->row, 2);
    *ret_value = slice_of(value, (size_t)r->row++);
    return 0;
}

enum { PAGE = 1024, KEY_AT = 500 };

/* Appends a page with `count` keys of one letter each, "a" + `first` and on. */
static void add_page(struct buf *b, uint16_t flags, uint16_t count, int first)
{
    uint8_t page[PAGE] = {0};
    uint64_t id = b->size / PAGE;
    bool is_leaf = flags == SNAPSHOT_PAGE_LEAF;
    snapshot_head_encode(page, &(struct snapshot_page_head){
                                   .id = id, .flags = flags, .count = count});
    for (uint16_t i = 0; i < count; i++) {
        uint32_t at = SNAPSHOT_HEADER_SIZE + i * SNAPSHOT_ELEMENT_SIZE;
        page[KEY_AT + i] = (uint8_t)('a' + first + i);
        put_le32(page + at + (is_leaf ? 4 : 0), KEY_AT + i - at);
        put_le32(page + at + (is_leaf ? 8 : 4), 1);
        if (!is_leaf) {
            put_le64(page + at + 8, id + 1 + i);
        }
    }
    buf_append(b, page, sizeof page);
}

/* The first bucket gets a tree of its own: a branch with two leaves. */
static void add_tree(struct buf *b)
{
    uint8_t *root = b->data + SNAPSHOT_FIRST_PAGE * PAGE;
    uint8_t *first = root + SNAPSHOT_HEADER_SIZE;
    put_le64(first + get_le32(first + 4) + get_le32(first + 8), b->size / PAGE);
    add_page(b, SNAPSHOT_PAGE_BRANCH, 2, 0);
    add_page(b, SNAPSHOT_PAGE_LEAF, 1, 0);
    add_page(b, SNAPSHOT_PAGE_LEAF, 3, 1);
    for (int i = 0; i < 2; i++) {
        put_le64(b->data + i * PAGE + SNAPSHOT_HEADER_SIZE + 40,
                 b->size / PAGE);
    }
    small_snapshot_repair(b->data, b->size, b->size);
}

static void seeds(void)
{
    struct rows rows;
    const struct snapshot_source source = {rows_rewind, rows_bucket,
                                           rows_record, &rows};
    struct buf b = BUF_INIT(1 << 20);
    small_snapshot(&source, &b);
    fuzz_seed("inside", buf_slice(&b));
    add_tree(&b);
    fuzz_seed("tree", buf_slice(&b));
    buf_release(&b);
}

const struct fuzz_target fuzz_target = {.run = run,
                                        .seeds = seeds,
                                        .repair = small_snapshot_repair,
                                        .edges_per_byte = 1000};
