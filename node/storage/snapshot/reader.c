/*
 * Reads a snapshot depth first, with one page for each level of the tree in
 * memory. The file is not trusted:
 *
 * - each page has its own number,
 * - elements are inside their page,
 * - keys ascend, and are inside the interval that the parent page defines,
 * - no page is used twice (`seen`).
 */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/endian.h"
#include "base/err.h"
#include "base/mem.h"
#include "snapshot/error.h"
#include "snapshot/format.h"
#include "snapshot/snapshot.h"

enum {
    BUCKETS_MAX = 1024,
    PAGE_SIZE_MIN = 1024,
    PAGE_SIZE_DOUBLINGS = 14,
    PAGE_KEEP = 64 * 1024, /* memory that a level keeps for its next page */
    HOLE_BYTES_MIN = 64 * 1024, /* smaller holes are not punched */
    /* Consumed bytes after which a hole is punched. */
    HOLE_BYTES_MAX = 4 << 20,
};

struct level {
    struct buf page;
    struct snapshot_page_head head;
    uint32_t next; /* next element */
};

struct bucket {
    struct buf name;
    struct buf value; /* see BUCKET in format.h */
    bool visited;     /* read since `seen` was reset */
};

struct snapshot_reader {
    int fd;
    uint64_t file_bytes;
    struct snapshot_meta meta;
    uint8_t *seen;         /* bitmap of the pages that were read */
    uint8_t *seen_in_list; /* bitmap of the pages with the list of buckets */
    struct bucket *buckets;
    uint32_t bucket_count;
    struct level levels[SNAPSHOT_LEVELS_MAX];
    int depth;   /* levels in use; 0: at the end, or in no bucket */
    int failed;  /* error of the current bucket, or 0 */
    int hole_fd; /* the file for punching holes; -1: none are punched */
    /* The range that was read since the last hole was punched. */
    uint64_t consumed_from;
    uint64_t consumed_to;
};

static int damaged(const char *text)
{
    return snapshot_fail(ERR_CORRUPT, text);
}

static int read_at(const struct snapshot_reader *r, uint64_t offset, void *to,
                   size_t size)
{
    uint8_t *p = to;
    while (size) {
        ssize_t n = pread(r->fd, p, size, (off_t)offset);
        if (n < 0 && errno == EINTR) {
            continue;
        }
        if (n < 0) {
            return snapshot_fail(ERR_IO, "the snapshot cannot be read");
        }
        if (n == 0) {
            return damaged("the file is shorter than its header says");
        }
        p += n;
        offset += (uint64_t)n;
        size -= (size_t)n;
    }
    return 0;
}

/* --- punching holes --- */

static void stop_consuming(struct snapshot_reader *r)
{
    if (r->hole_fd >= 0) {
        close(r->hole_fd);
        r->hole_fd = -1;
    }
}

static void punch_hole(struct snapshot_reader *r)
{
    uint64_t size = r->consumed_to - r->consumed_from;
    if (size >= HOLE_BYTES_MIN &&
        fallocate(r->hole_fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
                  (off_t)r->consumed_from, (off_t)size) != 0) {
        stop_consuming(r);
    }
    r->consumed_from = r->consumed_to;
}

static void mark_consumed(struct snapshot_reader *r, uint64_t from,
                          uint64_t size)
{
    if (r->hole_fd < 0) {
        return;
    }
    if (from != r->consumed_to) {
        punch_hole(r);
        r->consumed_from = from;
    }
    r->consumed_to = from + size;
    if (r->consumed_to - r->consumed_from >= HOLE_BYTES_MAX) {
        punch_hole(r);
    }
}

/* --- pages --- */

static size_t bitmap_size(const struct snapshot_reader *r)
{
    return (size_t)(r->meta.high_water / 8 + 1);
}

static int mark_seen(struct snapshot_reader *r, uint64_t page, uint64_t count)
{
    for (uint64_t i = page; i < page + count; i++) {
        uint8_t bit = (uint8_t)(1u << (i % 8));
        if (r->seen[i / 8] & bit) {
            return damaged("a page is used twice");
        }
        r->seen[i / 8] |= bit;
    }
    return 0;
}

/* The interval of keys that the pages above allow for the page at `depth`: from
 * *ret_least on, and below *ret_limit unless that is empty. */
static void interval(const struct snapshot_reader *r, int depth,
                     struct slice *ret_least, struct slice *ret_limit)
{
    struct snapshot_element e;
    *ret_least = *ret_limit = slice_of(NULL, 0);
    if (depth > 0) {
        const struct level *l = &r->levels[depth - 1];
        snapshot_element_decode(buf_slice(&l->page), &l->head, l->next - 1, &e);
        *ret_least = e.key;
    }
    for (int i = depth - 1; i >= 0; i--) {
        const struct level *l = &r->levels[i];
        if (l->next < l->head.count) {
            snapshot_element_decode(buf_slice(&l->page), &l->head, l->next, &e);
            *ret_limit = e.key;
            return;
        }
    }
}

static int check_elements(const struct snapshot_reader *r, int depth,
                          const struct level *l)
{
    struct slice last, limit;
    interval(r, depth, &last, &limit);
    for (uint32_t i = 0; i < l->head.count; i++) {
        struct snapshot_element e;
        if (!snapshot_element_decode(buf_slice(&l->page), &l->head, i, &e)) {
            return damaged("an element extends beyond its page");
        }
        int order = slice_cmp(last, e.key);
        if (order > 0 || (i > 0 && order == 0)) {
            return damaged("keys are out of order");
        }
        if (limit.size && slice_cmp(e.key, limit) >= 0) {
            return damaged("a key is outside its page's key range");
        }
        last = e.key;
    }
    return 0;
}

/* Verifies the page in r->levels[r->depth] and makes it the current one. */
static int enter_page(struct snapshot_reader *r)
{
    struct level *l = &r->levels[r->depth];
    if (l->head.flags != SNAPSHOT_PAGE_LEAF &&
        l->head.flags != SNAPSHOT_PAGE_BRANCH) {
        return damaged("a page has the wrong type");
    }
    if (l->head.flags == SNAPSHOT_PAGE_BRANCH && l->head.count == 0) {
        return damaged("a branch page is empty");
    }
    if (l->head.count > SNAPSHOT_COUNT_MAX) {
        return damaged("a page has too many elements");
    }
    l->next = 0;
    int err = check_elements(r, r->depth, l);
    if (err == 0) {
        r->depth++;
    }
    return err;
}

static int push_page(struct snapshot_reader *r, uint64_t page)
{
    uint64_t size = r->meta.page_size;
    uint8_t head_bytes[SNAPSHOT_HEADER_SIZE];
    if (r->depth == SNAPSHOT_LEVELS_MAX) {
        return damaged("the tree is too deep");
    }
    if (page < SNAPSHOT_FIRST_PAGE || page >= r->meta.high_water) {
        return damaged("a page number is outside the file");
    }
    int err = read_at(r, page * size, head_bytes, sizeof head_bytes);
    if (err < 0) {
        return err;
    }
    struct level *l = &r->levels[r->depth];
    l->head = snapshot_head_decode(head_bytes);
    uint64_t count = 1 + (uint64_t)l->head.overflow;
    if (l->head.id != page) {
        return damaged("a page has another page's number");
    }
    if (count > r->meta.high_water - page) {
        return damaged("a page extends beyond the end of the file");
    }
    err = mark_seen(r, page, count);
    if (err < 0) {
        return err;
    }
    buf_reset(&l->page, PAGE_KEEP);
    err = buf_reserve(&l->page, (size_t)(count * size));
    if (err < 0) {
        return damaged("a page is too large");
    }
    err = read_at(r, page * size, l->page.data, (size_t)(count * size));
    if (err < 0) {
        return err;
    }
    l->page.size = (size_t)(count * size);
    mark_consumed(r, page * size, count * size);
    return enter_page(r);
}

static int push_inline(struct snapshot_reader *r, struct slice page)
{
    struct level *l = &r->levels[r->depth];
    if (page.size < SNAPSHOT_HEADER_SIZE) {
        return damaged("a bucket's page is truncated");
    }
    l->head = snapshot_head_decode(page.data);
    if (l->head.flags != SNAPSHOT_PAGE_LEAF) {
        return damaged("a page has the wrong type");
    }
    buf_reset(&l->page, PAGE_KEEP);
    int err = buf_append_slice(&l->page, page);
    return err < 0 ? damaged("a page is too large") : enter_page(r);
}

/* Returns the next element of a leaf; ERR_NOT_FOUND after the last one. */
static int next_element(struct snapshot_reader *r,
                        struct snapshot_element *ret_element)
{
    while (r->depth > 0) {
        struct level *l = &r->levels[r->depth - 1];
        if (l->next == l->head.count) {
            r->depth--;
            continue;
        }
        struct snapshot_element e;
        if (!snapshot_element_decode(buf_slice(&l->page), &l->head, l->next,
                                     &e)) {
            return damaged("an element extends beyond its page");
        }
        l->next++;
        if (l->head.flags == SNAPSHOT_PAGE_LEAF) {
            *ret_element = e;
            return 0;
        }
        int err = push_page(r, e.child);
        if (err < 0) {
            return err;
        }
    }
    return ERR_NOT_FOUND;
}

/* --- opening --- */

static bool meta_at(const struct snapshot_reader *r, uint64_t offset,
                    struct snapshot_meta *ret_meta)
{
    uint8_t bytes[SNAPSHOT_META_SIZE];
    offset += SNAPSHOT_HEADER_SIZE;
    if (offset + sizeof bytes > r->file_bytes ||
        read_at(r, offset, bytes, sizeof bytes) < 0) {
        return false;
    }
    return snapshot_meta_decode(bytes, ret_meta);
}

static bool page_size_fits(uint32_t size)
{
    return size >= PAGE_SIZE_MIN &&
           size <= (uint32_t)PAGE_SIZE_MIN << PAGE_SIZE_DOUBLINGS &&
           (size & (size - 1)) == 0;
}

/* Finds the intact meta with the higher transaction id. If the first one is
 * damaged, the page size is unknown, and the second one is searched at every
 * possible one. */
static int read_metas(struct snapshot_reader *r)
{
    struct snapshot_meta a, b;
    bool has_a = meta_at(r, 0, &a) && page_size_fits(a.page_size);
    bool has_b = false;
    for (int i = 0; !has_b && i <= PAGE_SIZE_DOUBLINGS; i++) {
        uint64_t size = has_a ? a.page_size : (uint64_t)PAGE_SIZE_MIN << i;
        has_b = meta_at(r, size, &b) && b.page_size == size;
        if (has_a) {
            break;
        }
    }
    if (!has_a && !has_b) {
        return damaged("both headers are damaged");
    }
    r->meta = !has_a || (has_b && b.txid > a.txid) ? b : a;
    if (r->meta.high_water <= SNAPSHOT_FIRST_PAGE ||
        r->meta.high_water > r->file_bytes / r->meta.page_size) {
        return damaged("the file is shorter than its header says");
    }
    return 0;
}

static int snapshot_reader_add_bucket(struct snapshot_reader *r,
                                      const struct snapshot_element *e)
{
    if (!e->is_bucket || e->value.size < SNAPSHOT_BUCKET_SIZE) {
        return damaged("the list of buckets has an entry that is not a bucket");
    }
    if (memchr(e->key.data, 0, e->key.size)) {
        /* Names are compared as C strings, so it could equal another one. */
        return damaged("a bucket name contains a null byte");
    }
    if (r->bucket_count == BUCKETS_MAX) {
        return damaged("there are too many buckets");
    }
    r->buckets =
        mem_realloc(r->buckets, (r->bucket_count + 1) * sizeof *r->buckets);
    struct bucket *b = &r->buckets[r->bucket_count++];
    *b = (struct bucket){0};
    buf_init(&b->name, SNAPSHOT_KEY_SIZE_MAX + 1);
    buf_init(&b->value, e->value.size);
    buf_append_slice(&b->name, e->key);
    buf_append_byte(&b->name, 0);
    b->name.size--; /* without the zero, which makes it a C string */
    buf_append_slice(&b->value, e->value);
    return 0;
}

static int read_buckets(struct snapshot_reader *r)
{
    struct snapshot_element e;
    int err = push_page(r, r->meta.root);
    while (err == 0) {
        err = next_element(r, &e);
        if (err == 0) {
            err = snapshot_reader_add_bucket(r, &e);
        }
    }
    return err == ERR_NOT_FOUND ? 0 : err;
}

static int snapshot_reader_open_file(struct snapshot_reader *r,
                                     const char *path)
{
    struct stat st;
    r->fd = open(path, O_RDONLY | O_CLOEXEC);
    if (r->fd < 0) {
        return errno == ENOENT
                   ? snapshot_fail(ERR_NOT_FOUND, "the file does not exist")
                   : snapshot_fail(ERR_IO, "the snapshot cannot be opened");
    }
    if (fstat(r->fd, &st) < 0 || !S_ISREG(st.st_mode)) {
        return snapshot_fail(ERR_IO, "the snapshot is not a regular file");
    }
    r->file_bytes = (uint64_t)st.st_size;
    return 0;
}

int snapshot_reader_open(const char *path, struct snapshot_reader **ret_reader)
{
    struct snapshot_reader *r = mem_zalloc(sizeof *r);
    r->hole_fd = -1;
    for (int i = 0; i < SNAPSHOT_LEVELS_MAX; i++) {
        /* Enough for a value of the maximum size. */
        buf_init(&r->levels[i].page, (size_t)1 << 32);
    }
    int err = snapshot_reader_open_file(r, path);
    if (err == 0) {
        err = read_metas(r);
    }
    if (err == 0) {
        r->seen = mem_zalloc(bitmap_size(r));
        r->seen_in_list = mem_zalloc(bitmap_size(r));
        err = read_buckets(r);
        memcpy(r->seen_in_list, r->seen, bitmap_size(r));
    }
    if (err < 0) {
        snapshot_reader_close(r);
        return err;
    }
    *ret_reader = r;
    return 0;
}

void snapshot_reader_close(struct snapshot_reader *r)
{
    if (r == NULL) {
        return;
    }
    for (int i = 0; i < SNAPSHOT_LEVELS_MAX; i++) {
        buf_release(&r->levels[i].page);
    }
    for (uint32_t i = 0; i < r->bucket_count; i++) {
        buf_release(&r->buckets[i].name);
        buf_release(&r->buckets[i].value);
    }
    free(r->buckets);
    free(r->seen);
    free(r->seen_in_list);
    stop_consuming(r);
    if (r->fd >= 0) {
        close(r->fd);
    }
    free(r);
}

void snapshot_reader_consume(struct snapshot_reader *r, const char *path)
{
    r->hole_fd = open(path, O_WRONLY | O_CLOEXEC);
}

uint64_t snapshot_reader_bytes(const struct snapshot_reader *r)
{
    return r->meta.high_water * r->meta.page_size;
}

uint32_t snapshot_reader_bucket_count(const struct snapshot_reader *r)
{
    return r->bucket_count;
}

const char *snapshot_reader_bucket_name(const struct snapshot_reader *r,
                                        uint32_t i)
{
    return (const char *)r->buckets[i].name.data;
}

/* --- reading --- */

int snapshot_reader_bucket(struct snapshot_reader *r, const char *name)
{
    r->depth = 0;
    r->failed = 0;
    for (uint32_t i = 0; i < r->bucket_count; i++) {
        struct bucket *b = &r->buckets[i];
        if (!slice_eq_str(buf_slice(&b->name), name)) {
            continue;
        }
        /* When a bucket is read a second time, a new pass over the buckets has
         * begun: only within one pass must no page be used twice. */
        if (b->visited) {
            memcpy(r->seen, r->seen_in_list, bitmap_size(r));
            for (uint32_t k = 0; k < r->bucket_count; k++) {
                r->buckets[k].visited = false;
            }
        }
        b->visited = true;
        uint64_t root = get_le64(b->value.data);
        r->failed = root ? push_page(r, root)
                         : push_inline(r, slice_from(buf_slice(&b->value),
                                                     SNAPSHOT_BUCKET_SIZE));
        return r->failed;
    }
    return snapshot_fail(ERR_NOT_FOUND, "the bucket does not exist");
}

int snapshot_reader_next(struct snapshot_reader *r, struct slice *ret_key,
                         struct slice *ret_value)
{
    struct snapshot_element e;
    if (r->failed < 0) {
        return r->failed;
    }
    int err = next_element(r, &e);
    if (err == 0 && e.is_bucket) {
        err = damaged("a bucket contains a nested bucket");
    }
    if (err < 0) {
        r->failed = err == ERR_NOT_FOUND ? 0 : err;
        return err;
    }
    *ret_key = e.key;
    *ret_value = e.value;
    return 0;
}
