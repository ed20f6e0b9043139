/*
 * Records the caller of each revision, and finds it again. The list has two
 * generations; when the newer one is full, the older one is dropped.
 *
 * The file is appended to. It has a line of text, and then the items of one or
 * two generations. Each item begins with a varint:
 *
 *   0   checksum  CRC-32C of the generation's other items so far, 4 bytes
 *   1   caller    sizes of the user's name and of the address, 2 bytes each |
 *                 both texts. The callers of a generation are numbered from 0
 *   2   begin     the first item of a generation
 *   3+  record    3 + (caller << 2 | has gap << 1 | has count) | gap | count
 *
 * A record continues after the last revision of the previous one: it skips
 * `gap` revisions whose callers are not known, and covers `count` + 1. So a
 * change takes one byte, or two if other members took the changes before it.
 */
#include "callers.h"

#include <stdlib.h>

#include "base/crc32c.h"
#include "base/endian.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/table.h"
#include "base/varint.h"

enum {
    /* Distance of marks: a query decodes about this many bytes. */
    CALLERS_MARK_BYTES = 512,
    CALLERS_MARKS_MAX = CALLERS_GENERATION_BYTES_MAX / CALLERS_MARK_BYTES + 1,
    CALLERS_SLOTS = 4 * CALLERS_DISTINCT_MAX, /* a power of two */
    /* Room for a caller, a record and a checksum. */
    CALLERS_ITEMS_MAX = 2048,
};

/* An item at which decoding may begin. */
struct callers_mark {
    int64_t revision; /* last revision before this item */
    uint32_t at;
};

struct callers_generation {
    struct buf bytes;
    size_t summed;    /* bytes covered by a checksum */
    size_t encoded;   /* bytes returned by callers_encode() */
    uint32_t crc;     /* checksum of those bytes without the checksums */
    int64_t revision; /* newest revision; 0: none */
    uint32_t caller_count, mark_count;
    uint32_t callers[CALLERS_DISTINCT_MAX]; /* offsets of their texts */
    /* Hash table of indices into `callers`, plus 1. */
    uint16_t slots[CALLERS_SLOTS];
    struct callers_mark marks[CALLERS_MARKS_MAX];
};

struct callers {
    struct callers_generation *newer, *older; /* NULL: none yet */
    int64_t revision;                         /* callers_revision() */
    /* First revision of the current record, which extends to `revision` and is
     * not encoded yet. 0: no current record. */
    int64_t first;
    uint32_t who;
    bool is_patched; /* the encoded list is invalid: encode everything again */
};

/* Bytes of the two sizes before a caller's texts. */
enum { CALLERS_SIZES = 4 };
enum callers_kind {
    CALLERS_CHECKSUM,
    CALLERS_CALLER,
    CALLERS_BEGIN, /* start of a generation */
    CALLERS_RECORD,
};
struct callers_item {
    enum callers_kind kind;
    uint32_t crc;        /* CHECKSUM */
    size_t text_size;    /* CALLER */
    uint64_t who;        /* RECORD */
    int64_t first, last; /* RECORD */
};

static const uint8_t *callers_read(const uint8_t *at, const uint8_t *end,
                                   int64_t before, struct callers_item *ret);
static void callers_write_begin(struct callers_generation *g);
static void callers_write_caller(struct callers_generation *g,
                                 struct caller who);
static void callers_write_record(struct callers *c);

struct callers *callers_new(void)
{
    struct callers *c = mem_zalloc(sizeof *c);
    c->is_patched = true;
    return c;
}

static void free_generation(struct callers_generation *g)
{
    if (g) {
        buf_release(&g->bytes);
        free(g);
    }
}

void callers_free(struct callers *c)
{
    if (c) {
        free_generation(c->newer);
        free_generation(c->older);
        free(c);
    }
}

int64_t callers_revision(const struct callers *c)
{
    return c->revision;
}

bool callers_cut(struct callers *c, int64_t revision)
{
    if (c->revision <= revision) {
        return false;
    }
    free_generation(c->newer);
    free_generation(c->older);
    *c = (struct callers){.is_patched = true};
    return true;
}

/* ---- generations ---- */

/* Replaces the older generation by the newer one, and begins an empty newer
 * one. */
static void callers_begin_generation(struct callers *c)
{
    free_generation(c->older);
    c->older = c->newer;
    c->newer = mem_zalloc(sizeof *c->newer);
    buf_init(&c->newer->bytes, CALLERS_GENERATION_BYTES_MAX);
    callers_write_begin(c->newer);
    c->is_patched = true;
}

static bool callers_is_full(const struct callers_generation *g)
{
    return g->bytes.size + 2 * CALLERS_ITEMS_MAX >
               CALLERS_GENERATION_BYTES_MAX ||
           g->caller_count == CALLERS_DISTINCT_MAX;
}

/* Call before a record is appended: sets a mark if one is due. */
static void callers_add_mark(struct callers_generation *g)
{
    size_t next =
        g->mark_count ? g->marks[g->mark_count - 1].at + CALLERS_MARK_BYTES : 0;
    if (g->bytes.size >= next) {
        g->marks[g->mark_count++] = (struct callers_mark){
            .revision = g->revision, .at = (uint32_t)g->bytes.size};
    }
}

/* ---- callers ---- */

static struct caller caller_at(const struct callers_generation *g, uint32_t at)
{
    const uint8_t *sizes = g->bytes.data + at, *texts = sizes + CALLERS_SIZES;
    size_t user = get_le16(sizes);
    return (struct caller){
        .user = slice_of(texts, user),
        .address = slice_of(texts + user, get_le16(sizes + 2)),
    };
}

/* The first and last 8 bytes of a text. For short texts, as most are, they
 * contain all of it, so each put compares them without a loop. */
struct ends {
    uint64_t first, last;
};
enum { SHORT_SIZE = sizeof(struct ends) };

static inline struct ends text_ends_of(struct slice s)
{
    struct ends e = {0};
    if (s.size >= sizeof e.first) {
        memcpy(&e.first, s.data, sizeof e.first);
        memcpy(&e.last, s.data + s.size - sizeof e.last, sizeof e.last);
    } else if (s.size >= sizeof(uint32_t)) {
        memcpy(&e.first, s.data, sizeof(uint32_t));
        memcpy(&e.last, s.data + s.size - sizeof(uint32_t), sizeof(uint32_t));
    } else if (s.size) {
        e.first = (uint64_t)s.data[0] << 8 | s.data[s.size / 2];
        e.last = s.data[s.size - 1];
    }
    return e;
}

static inline bool callers_is_text(struct slice a, struct slice b)
{
    if (a.size != b.size || a.size > SHORT_SIZE) {
        return slice_eq(a, b);
    }
    struct ends x = text_ends_of(a), y = text_ends_of(b);
    return x.first == y.first && x.last == y.last;
}

static inline bool callers_is_same(struct caller a, struct caller b)
{
    return callers_is_text(a.address, b.address) &&
           callers_is_text(a.user, b.user);
}

static inline uint64_t hash_of(struct slice s)
{
    struct ends e = text_ends_of(s);
    return s.size > SHORT_SIZE ? table_hash(s)
                               : (e.first ^ e.last << 1) * 0x9e3779b97f4a7c15u;
}

static uint16_t *callers_slot_of(struct callers_generation *g,
                                 struct caller who)
{
    uint64_t hash = (hash_of(who.user) >> 7) + hash_of(who.address);
    size_t i = (hash >> 32) % CALLERS_SLOTS;
    while (g->slots[i] &&
           !callers_is_same(caller_at(g, g->callers[g->slots[i] - 1u]), who)) {
        i = (i + 1) % CALLERS_SLOTS;
    }
    return &g->slots[i];
}

/* Adds the caller whose item was appended last; their texts are at offset
 * `at`. */
static void callers_add_caller(struct callers_generation *g, uint32_t at)
{
    uint16_t *slot = callers_slot_of(g, caller_at(g, at));
    g->callers[g->caller_count++] = at;
    *slot = (uint16_t)g->caller_count;
}

static uint32_t callers_index_of(struct callers_generation *g,
                                 struct caller who)
{
    const uint16_t *slot = callers_slot_of(g, who);
    if (*slot == 0) {
        callers_write_caller(g, who);
        return g->caller_count - 1;
    }
    return *slot - 1u;
}

/* Truncates at a character boundary of UTF-8. */
static void callers_truncate(struct slice *text)
{
    if (text->size > CALLERS_TEXT_MAX) {
        text->size = CALLERS_TEXT_MAX;
        while (text->size > 0 && (text->data[text->size] & 0xc0) == 0x80) {
            text->size--;
        }
    }
}

/* ---- interface ---- */

void callers_note(struct callers *c, int64_t revision, struct caller who)
{
    callers_truncate(&who.user);
    callers_truncate(&who.address);
    if (c->first && revision == c->revision + 1 &&
        callers_is_same(caller_at(c->newer, c->newer->callers[c->who]), who)) {
        c->revision = revision;
        return;
    }
    callers_cut(c, revision - 1);
    callers_write_record(c);
    if (c->newer == NULL || callers_is_full(c->newer)) {
        callers_begin_generation(c);
    }
    c->who = callers_index_of(c->newer, who);
    c->first = c->revision = revision;
}

static bool callers_find(const struct callers_generation *g, int64_t revision,
                         struct caller *ret_who)
{
    uint32_t low = 0, high = g->mark_count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (g->marks[middle].revision < revision) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    if (low == 0 || revision > g->revision) {
        return false;
    }
    const struct callers_mark *mark = &g->marks[low - 1];
    const uint8_t *at = g->bytes.data + mark->at;
    const uint8_t *end = g->bytes.data + g->bytes.size;
    struct callers_item item = {.last = mark->revision};
    do {
        at = callers_read(at, end, item.last, &item);
    } while (item.last < revision || item.kind != CALLERS_RECORD);
    if (item.first > revision) {
        return false;
    }
    *ret_who = caller_at(g, g->callers[item.who]);
    return true;
}

int callers_of(const struct callers *c, int64_t revision,
               struct caller *ret_who)
{
    if (c->first && revision >= c->first && revision <= c->revision) {
        *ret_who = caller_at(c->newer, c->newer->callers[c->who]);
        return 0;
    }
    bool is_there = (c->newer && callers_find(c->newer, revision, ret_who)) ||
                    (c->older && callers_find(c->older, revision, ret_who));
    return is_there ? 0 : ERR_NOT_FOUND;
}

static const char magic[10] = "callers 1\n";
enum { HAS_GAP = 2, HAS_COUNT = 1 };

/* ---- the items of the file ---- */

static const uint8_t *read_caller(const uint8_t *at, const uint8_t *end,
                                  struct callers_item *ret)
{
    if (end - at < CALLERS_SIZES) {
        return NULL;
    }
    ret->text_size = CALLERS_SIZES + (size_t)get_le16(at) + get_le16(at + 2);
    return (size_t)(end - at) < ret->text_size ? NULL : at + ret->text_size;
}

static const uint8_t *callers_encode_read_record(const uint8_t *at,
                                                 const uint8_t *end,
                                                 uint64_t head, int64_t before,
                                                 struct callers_item *ret)
{
    uint64_t gap = 0, more = 0;
    if (head & HAS_GAP) {
        at = varint_get(at, end, &gap);
    }
    if (at && head & HAS_COUNT) {
        at = varint_get(at, end, &more);
    }
    if (at == NULL || gap >= INT64_MAX - (uint64_t)before ||
        more > INT64_MAX - (uint64_t)before - gap - 1) {
        return NULL;
    }
    ret->who = head >> 2;
    ret->first = before + (int64_t)gap + 1;
    ret->last = ret->first + (int64_t)more;
    return at;
}

/* Decodes the item at `at`; `before`: the last revision before it. Returns the
 * end of the item; NULL: it is incomplete or invalid. */
static const uint8_t *callers_read(const uint8_t *at, const uint8_t *end,
                                   int64_t before, struct callers_item *ret)
{
    uint64_t head;
    at = varint_get(at, end, &head);
    if (at == NULL) {
        return NULL;
    }
    ret->kind =
        head < CALLERS_RECORD ? (enum callers_kind)head : CALLERS_RECORD;
    switch (ret->kind) {
    case CALLERS_CHECKSUM:
        if (end - at < 4) {
            return NULL;
        }
        ret->crc = get_le32(at);
        return at + 4;
    case CALLERS_CALLER:
        return read_caller(at, end, ret);
    case CALLERS_BEGIN:
        return at;
    case CALLERS_RECORD:
        return callers_encode_read_record(at, end, head - CALLERS_RECORD,
                                          before, ret);
    }
    return NULL;
}

/* A new generation begins before this one is full, so this never exceeds the
 * buffer's maximum. */
static uint8_t *callers_reserve(struct callers_generation *g)
{
    if (g->bytes.capacity - g->bytes.size < CALLERS_ITEMS_MAX) {
        buf_reserve(&g->bytes, CALLERS_ITEMS_MAX);
    }
    return g->bytes.data + g->bytes.size;
}

static void callers_set_end(struct callers_generation *g, const uint8_t *end)
{
    g->bytes.size = (size_t)(end - g->bytes.data);
}

static void callers_write_begin(struct callers_generation *g)
{
    callers_set_end(g, varint_put(callers_reserve(g), CALLERS_BEGIN));
}

static uint8_t *callers_encode_write_text(uint8_t *to, struct slice text)
{
    if (text.size) {
        memcpy(to, text.data, text.size);
    }
    return to + text.size;
}

static void callers_write_caller(struct callers_generation *g,
                                 struct caller who)
{
    uint8_t *to = varint_put(callers_reserve(g), CALLERS_CALLER);
    put_le16(to, (uint16_t)who.user.size);
    put_le16(to + 2, (uint16_t)who.address.size);
    uint8_t *end = callers_encode_write_text(
        callers_encode_write_text(to + CALLERS_SIZES, who.user), who.address);
    callers_add_caller(g, (uint32_t)(to - g->bytes.data));
    callers_set_end(g, end);
}

/* Encodes the current record, if there is one. */
static void callers_write_record(struct callers *c)
{
    struct callers_generation *g = c->newer;
    if (c->first == 0) {
        return;
    }
    uint64_t gap = (uint64_t)(c->first - g->revision - 1);
    uint64_t more = (uint64_t)(c->revision - c->first);
    callers_add_mark(g);
    uint8_t *to = varint_put(callers_reserve(g),
                             CALLERS_RECORD + ((uint64_t)c->who << 2 |
                                               (gap ? HAS_GAP : 0) |
                                               (more ? HAS_COUNT : 0)));
    to = gap ? varint_put(to, gap) : to;
    to = more ? varint_put(to, more) : to;
    callers_set_end(g, to);
    g->revision = c->revision;
    c->first = 0;
}

static void callers_write_checksum(struct callers_generation *g)
{
    if (g->summed == g->bytes.size) {
        return;
    }
    g->crc =
        crc32c(g->crc, g->bytes.data + g->summed, g->bytes.size - g->summed);
    uint8_t *to = varint_put(callers_reserve(g), CALLERS_CHECKSUM);
    put_le32(to, g->crc);
    callers_set_end(g, to + 4);
    g->summed = g->bytes.size;
}

/* ---- the list ---- */

bool callers_encode(struct callers *c, struct buf *out)
{
    bool is_whole = c->is_patched;
    c->is_patched = false;
    if (is_whole) {
        buf_append(out, magic, sizeof magic);
    }
    if (c->newer == NULL) {
        return is_whole;
    }
    callers_write_record(c);
    callers_write_checksum(c->newer);
    if (is_whole && c->older) {
        callers_write_checksum(c->older);
        buf_append_slice(out, buf_slice(&c->older->bytes));
    }
    buf_append_slice(out, slice_from(buf_slice(&c->newer->bytes),
                                     is_whole ? 0 : c->newer->encoded));
    c->newer->encoded = c->newer->bytes.size;
    return is_whole;
}

void callers_encode_again(struct callers *c)
{
    c->is_patched = true;
}

/* Size of a generation up to its last valid checksum; 0: none. */
static size_t callers_valid_size(struct slice generation)
{
    const uint8_t *at = generation.data,
                  *end = generation.data + generation.size;
    const uint8_t *summed = at, *good = at;
    struct callers_item item;
    int64_t revision = 0;
    uint64_t callers = 0;
    uint32_t crc = 0;
    while (at < end) {
        const uint8_t *next = callers_read(at, end, revision, &item);
        if (next == NULL ||
            (item.kind == CALLERS_BEGIN) != (at == generation.data) ||
            (item.kind == CALLERS_RECORD && item.who >= callers)) {
            break;
        }
        if (item.kind == CALLERS_RECORD) {
            revision = item.last;
        } else if (item.kind == CALLERS_CALLER &&
                   ++callers > CALLERS_DISTINCT_MAX) {
            break;
        } else if (item.kind == CALLERS_CHECKSUM) {
            crc = crc32c(crc, summed, (size_t)(at - summed));
            if (crc != item.crc) {
                break;
            }
            summed = good = next;
        }
        at = next;
    }
    return (size_t)(good - generation.data);
}

/* Fills the empty newer generation with validated bytes. */
static void callers_encode_load(struct callers *c, struct slice generation)
{
    struct callers_generation *g = c->newer;
    struct callers_item item;
    const uint8_t *end = generation.data + generation.size;
    g->bytes.size = 0;
    for (const uint8_t *at = generation.data, *next; at < end; at = next) {
        next = callers_read(at, end, g->revision, &item);
        if (item.kind == CALLERS_RECORD) {
            callers_add_mark(g);
            g->revision = c->revision = item.last;
        }
        buf_append(&g->bytes, at, (size_t)(next - at));
        if (item.kind == CALLERS_CALLER) {
            callers_add_caller(g, (uint32_t)(g->bytes.size - item.text_size));
        } else if (item.kind == CALLERS_CHECKSUM) {
            g->crc = item.crc;
        }
    }
    g->summed = g->encoded = g->bytes.size;
}

int callers_decode(struct callers *c, struct slice bytes)
{
    if (!slice_starts(bytes, slice_of(magic, sizeof magic))) {
        return ERR_CORRUPT;
    }
    bytes = slice_from(bytes, sizeof magic);
    while (bytes.size) {
        size_t size = callers_valid_size(bytes);
        if (size == 0 || size > CALLERS_GENERATION_BYTES_MAX || c->older) {
            return ERR_CORRUPT;
        }
        callers_begin_generation(c);
        callers_encode_load(c, slice_of(bytes.data, size));
        bytes = slice_from(bytes, size);
    }
    c->is_patched = false;
    return 0;
}
