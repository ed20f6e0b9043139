/*
 * The list as bytes to which more can be appended: a line of text, and one or
 * two halves. A half is a row of items, each of which begins with a number:
 *
 *   0   seal     4 bytes: crc-32c over the half's items so far, seals left out
 *   1   person   sizes of the user's name and of the address, 2 bytes each |
 *                both texts. People count from 0 on
 *   2   begin    the first item of a half
 *   3+  record   3 + (person << 2 | has gap << 1 | has count) | gap | count
 *
 * A record is about the revisions after the last one before: a gap of some that
 * are not known, and then one more than the count. So a change takes one byte
 * where the others before it are known, and two where other members took some.
 */
#include "base/crc32c.h"
#include "base/endian.h"
#include "base/err.h"
#include "base/varint.h"
#include "callers_list.h"

static const char magic[10] = "callers 1\n";
enum { HAS_GAP = 2, HAS_COUNT = 1 };

/* ---- items ---- */

static const uint8_t *read_person(const uint8_t *at, const uint8_t *end,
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

const uint8_t *callers_read(const uint8_t *at, const uint8_t *end,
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
    case CALLERS_SEAL:
        if (end - at < 4) {
            return NULL;
        }
        ret->crc = get_le32(at);
        return at + 4;
    case CALLERS_PERSON:
        return read_person(at, end, ret);
    case CALLERS_BEGIN:
        return at;
    case CALLERS_RECORD:
        return callers_encode_read_record(at, end, head - CALLERS_RECORD,
                                          before, ret);
    }
    return NULL;
}

/* A new half begins before this one is full, so this never exceeds the buffer's
 * maximum. */
static uint8_t *callers_reserve(struct callers_half *h)
{
    if (h->bytes.capacity - h->bytes.size < CALLERS_ITEMS_MAX) {
        buf_reserve(&h->bytes, CALLERS_ITEMS_MAX);
    }
    return h->bytes.data + h->bytes.size;
}

static void callers_set_end(struct callers_half *h, const uint8_t *end)
{
    h->bytes.size = (size_t)(end - h->bytes.data);
}

void callers_write_begin(struct callers_half *h)
{
    callers_set_end(h, varint_put(callers_reserve(h), CALLERS_BEGIN));
}

static uint8_t *callers_encode_write_text(uint8_t *to, struct slice text)
{
    if (text.size) {
        memcpy(to, text.data, text.size);
    }
    return to + text.size;
}

void callers_write_person(struct callers_half *h, struct caller who)
{
    uint8_t *to = varint_put(callers_reserve(h), CALLERS_PERSON);
    put_le16(to, (uint16_t)who.user.size);
    put_le16(to + 2, (uint16_t)who.address.size);
    uint8_t *end = callers_encode_write_text(
        callers_encode_write_text(to + CALLERS_SIZES, who.user), who.address);
    callers_add_person(h, (uint32_t)(to - h->bytes.data));
    callers_set_end(h, end);
}

void callers_write_record(struct callers *c)
{
    struct callers_half *h = c->newer;
    if (c->first == 0) {
        return;
    }
    uint64_t gap = (uint64_t)(c->first - h->revision - 1);
    uint64_t more = (uint64_t)(c->revision - c->first);
    callers_add_mark(h);
    uint8_t *to = varint_put(callers_reserve(h),
                             CALLERS_RECORD + ((uint64_t)c->who << 2 |
                                               (gap ? HAS_GAP : 0) |
                                               (more ? HAS_COUNT : 0)));
    to = gap ? varint_put(to, gap) : to;
    to = more ? varint_put(to, more) : to;
    callers_set_end(h, to);
    h->revision = c->revision;
    c->first = 0;
}

static void callers_write_seal(struct callers_half *h)
{
    if (h->sealed == h->bytes.size) {
        return;
    }
    h->crc =
        crc32c(h->crc, h->bytes.data + h->sealed, h->bytes.size - h->sealed);
    uint8_t *to = varint_put(callers_reserve(h), CALLERS_SEAL);
    put_le32(to, h->crc);
    callers_set_end(h, to + 4);
    h->sealed = h->bytes.size;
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
    callers_write_seal(c->newer);
    if (is_whole && c->older) {
        callers_write_seal(c->older);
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

/* Size of a half up to its last valid seal; 0: none. */
static size_t callers_valid_size(struct slice half)
{
    const uint8_t *at = half.data, *end = half.data + half.size;
    const uint8_t *sealed = at, *good = at;
    struct callers_item item;
    int64_t revision = 0;
    uint64_t people = 0;
    uint32_t crc = 0;
    while (at < end) {
        const uint8_t *next = callers_read(at, end, revision, &item);
        if (next == NULL || (item.kind == CALLERS_BEGIN) != (at == half.data) ||
            (item.kind == CALLERS_RECORD && item.who >= people)) {
            break;
        }
        if (item.kind == CALLERS_RECORD) {
            revision = item.last;
        } else if (item.kind == CALLERS_PERSON &&
                   ++people > CALLERS_PEOPLE_MAX) {
            break;
        } else if (item.kind == CALLERS_SEAL) {
            crc = crc32c(crc, sealed, (size_t)(at - sealed));
            if (crc != item.crc) {
                break;
            }
            sealed = good = next;
        }
        at = next;
    }
    return (size_t)(good - half.data);
}

/* Fills the empty newer half with validated bytes. */
static void callers_encode_load(struct callers *c, struct slice half)
{
    struct callers_half *h = c->newer;
    struct callers_item item;
    const uint8_t *end = half.data + half.size;
    h->bytes.size = 0;
    for (const uint8_t *at = half.data, *next; at < end; at = next) {
        next = callers_read(at, end, h->revision, &item);
        if (item.kind == CALLERS_RECORD) {
            callers_add_mark(h);
            h->revision = c->revision = item.last;
        }
        buf_append(&h->bytes, at, (size_t)(next - at));
        if (item.kind == CALLERS_PERSON) {
            callers_add_person(h, (uint32_t)(h->bytes.size - item.text_size));
        } else if (item.kind == CALLERS_SEAL) {
            h->crc = item.crc;
        }
    }
    h->sealed = h->encoded = h->bytes.size;
}

int callers_decode(struct callers *c, struct slice bytes)
{
    if (!slice_starts(bytes, slice_of(magic, sizeof magic))) {
        return ERR_CORRUPT;
    }
    bytes = slice_from(bytes, sizeof magic);
    while (bytes.size) {
        size_t size = callers_valid_size(bytes);
        if (size == 0 || size > CALLERS_HALF_BYTES_MAX || c->older) {
            return ERR_CORRUPT;
        }
        callers_begin_half(c);
        callers_encode_load(c, slice_of(bytes.data, size));
        bytes = slice_from(bytes, size);
    }
    c->is_patched = false;
    return 0;
}
