/* Records callers, and finds them by revision. */
#include "callers.h"

#include <stdlib.h>

#include "base/endian.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/table.h"
#include "callers_list.h"

struct callers *callers_new(void)
{
    struct callers *c = mem_zalloc(sizeof *c);
    c->is_patched = true;
    return c;
}

static void free_half(struct callers_half *h)
{
    if (h) {
        buf_release(&h->bytes);
        free(h);
    }
}

void callers_free(struct callers *c)
{
    if (c) {
        free_half(c->newer);
        free_half(c->older);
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
    free_half(c->newer);
    free_half(c->older);
    *c = (struct callers){.is_patched = true};
    return true;
}

/* ---- halves ---- */

void callers_begin_half(struct callers *c)
{
    free_half(c->older);
    c->older = c->newer;
    c->newer = mem_zalloc(sizeof *c->newer);
    buf_init(&c->newer->bytes, CALLERS_HALF_BYTES_MAX);
    callers_write_begin(c->newer);
    c->is_patched = true;
}

static bool callers_is_full(const struct callers_half *h)
{
    return h->bytes.size + 2 * CALLERS_ITEMS_MAX > CALLERS_HALF_BYTES_MAX ||
           h->people_count == CALLERS_PEOPLE_MAX;
}

void callers_add_mark(struct callers_half *h)
{
    size_t next =
        h->mark_count ? h->marks[h->mark_count - 1].at + CALLERS_MARK_BYTES : 0;
    if (h->bytes.size >= next) {
        h->marks[h->mark_count++] = (struct callers_mark){
            .revision = h->revision, .at = (uint32_t)h->bytes.size};
    }
}

/* ---- people ---- */

static struct caller person_at(const struct callers_half *h, uint32_t at)
{
    const uint8_t *sizes = h->bytes.data + at, *texts = sizes + CALLERS_SIZES;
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

static uint16_t *callers_slot_of(struct callers_half *h, struct caller who)
{
    uint64_t hash = (hash_of(who.user) >> 7) + hash_of(who.address);
    size_t i = (hash >> 32) % CALLERS_SLOTS;
    while (h->slots[i] &&
           !callers_is_same(person_at(h, h->people[h->slots[i] - 1u]), who)) {
        i = (i + 1) % CALLERS_SLOTS;
    }
    return &h->slots[i];
}

void callers_add_person(struct callers_half *h, uint32_t at)
{
    uint16_t *slot = callers_slot_of(h, person_at(h, at));
    h->people[h->people_count++] = at;
    *slot = (uint16_t)h->people_count;
}

static uint32_t callers_person_index(struct callers_half *h, struct caller who)
{
    const uint16_t *slot = callers_slot_of(h, who);
    if (*slot == 0) {
        callers_write_person(h, who);
        return h->people_count - 1;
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
        callers_is_same(person_at(c->newer, c->newer->people[c->who]), who)) {
        c->revision = revision;
        return;
    }
    callers_cut(c, revision - 1);
    callers_write_record(c);
    if (c->newer == NULL || callers_is_full(c->newer)) {
        callers_begin_half(c);
    }
    c->who = callers_person_index(c->newer, who);
    c->first = c->revision = revision;
}

static bool callers_find(const struct callers_half *h, int64_t revision,
                         struct caller *ret_who)
{
    uint32_t low = 0, high = h->mark_count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (h->marks[middle].revision < revision) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    if (low == 0 || revision > h->revision) {
        return false;
    }
    const struct callers_mark *mark = &h->marks[low - 1];
    const uint8_t *at = h->bytes.data + mark->at;
    const uint8_t *end = h->bytes.data + h->bytes.size;
    struct callers_item item = {.last = mark->revision};
    do {
        at = callers_read(at, end, item.last, &item);
    } while (item.last < revision || item.kind != CALLERS_RECORD);
    if (item.first > revision) {
        return false;
    }
    *ret_who = person_at(h, h->people[item.who]);
    return true;
}

int callers_of(const struct callers *c, int64_t revision,
               struct caller *ret_who)
{
    if (c->first && revision >= c->first && revision <= c->revision) {
        *ret_who = person_at(c->newer, c->newer->people[c->who]);
        return 0;
    }
    bool is_there = (c->newer && callers_find(c->newer, revision, ret_who)) ||
                    (c->older && callers_find(c->older, revision, ret_who));
    return is_there ? 0 : ERR_NOT_FOUND;
}
