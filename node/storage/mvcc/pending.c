/*
 * The pending index; see pending.h. Its rows stand in key order in one block.
 * All numbers are varints:
 *
 *   key's size | key | count * 2 + prev_leased | version ...
 *
 * The versions are encoded by mvcc_version_put().
 *
 * Ranges search the rows by bisection. Single keys, of which most are not
 * pending, are looked up in a hash table with linear probing.
 */
#include "pending.h"

#include <assert.h>
#include <stdlib.h>

#include "base/admission/memory.h"
#include "base/mem.h"
#include "base/table.h"
#include "base/varint.h"

struct place {
    uint32_t offset; /* where the row begins in `rows` */
    uint32_t hash;   /* kept so that a merge does not compute it again */
};

struct mvcc_pending {
    atomic_uint refs;
    uint32_t count;
    uint32_t slot_mask;
    /* A row's number + 1 in NUMBER_MASK, and the other bits of its hash, which
     * save reading the row. 0: the slot is free. */
    uint32_t *slots;
    struct place *places; /* one for each row, and one for the end */
    uint8_t *rows;
    /* Only the loop writes these; see mvcc_pending_retire(). */
    struct memory_budget *budget;
    bool is_counted;
};

#define NUMBER_MASK 0xfffffu

struct mvcc_pending *mvcc_pending_ref(struct mvcc_pending *p)
{
    if (p) {
        atomic_fetch_add_explicit(&p->refs, 1, memory_order_relaxed);
    }
    return p;
}

void mvcc_pending_unref(struct mvcc_pending *p)
{
    if (p &&
        atomic_fetch_sub_explicit(&p->refs, 1, memory_order_acq_rel) == 1) {
        if (p->is_counted) {
            memory_count(p->budget, MEMORY_READS,
                         -(int64_t)mvcc_pending_bytes(p));
        }
        free(p->slots);
        free(p->places);
        free(p->rows);
        free(p);
    }
}

void mvcc_pending_count_in(struct mvcc_pending *p, struct memory_budget *budget)
{
    if (p && budget) {
        p->budget = budget;
    }
}

void mvcc_pending_retire(struct mvcc_pending *p)
{
    if (p) {
        p->is_counted = true;
        memory_count(p->budget, MEMORY_READS, (int64_t)mvcc_pending_bytes(p));
    }
    mvcc_pending_unref(p);
}

uint32_t mvcc_pending_count(const struct mvcc_pending *p)
{
    return p ? p->count : 0;
}

static size_t mvcc_pending_rows_size(const struct mvcc_pending *p)
{
    return p ? p->places[p->count].offset : 0;
}

uint64_t mvcc_pending_bytes(const struct mvcc_pending *p)
{
    return p ? mvcc_pending_rows_size(p) + p->count * sizeof p->places[0] +
                   (p->slot_mask + 1) * sizeof p->slots[0]
             : 0;
}

/* ---- reading ---- */

static struct slice mvcc_pending_encoded(const struct mvcc_pending *p,
                                         uint32_t number)
{
    const struct place *at = &p->places[number];
    return slice_of(p->rows + at->offset, at[1].offset - at->offset);
}

/* Takes a varint. It needs no checks, because this file has written it. */
static inline uint64_t mvcc_pending_number(struct slice *rest)
{
    const uint8_t *at = rest->data;
    uint64_t number = *at & 0x7f;
    for (int shift = 7; *at++ & 0x80; shift += 7) {
        number |= (uint64_t)(*at & 0x7f) << shift;
    }
    *rest = slice_of(at, rest->size - (size_t)(at - rest->data));
    return number;
}

struct mvcc_pending_row mvcc_pending_row(const struct mvcc_pending *p,
                                         uint32_t number)
{
    struct slice rest = mvcc_pending_encoded(p, number);
    size_t key_size = mvcc_pending_number(&rest);
    struct slice key = slice_of(rest.data, key_size);
    rest = slice_from(rest, key_size);
    uint64_t field = mvcc_pending_number(&rest);
    return (struct mvcc_pending_row){.key = key,
                                     .versions = rest,
                                     .count = (uint32_t)(field >> 1),
                                     .prev_leased = field & 1};
}

uint32_t mvcc_pending_seek(const struct mvcc_pending *p, struct slice key)
{
    uint32_t low = 0, high = mvcc_pending_count(p);
    while (low < high) {
        uint32_t mid = low + (high - low) / 2;
        if (slice_cmp(mvcc_pending_row(p, mid).key, key) < 0) {
            low = mid + 1;
        } else {
            high = mid;
        }
    }
    return low;
}

bool mvcc_pending_take(struct mvcc_pending_row *row,
                       struct mvcc_version *ret_version)
{
    if (row->count == 0) {
        return false;
    }
    row->count--;
    return mvcc_version_take(&row->versions, ret_version);
}

bool mvcc_pending_at(struct mvcc_pending_row row, int64_t revision,
                     uint64_t *skipped, struct mvcc_version *ret_version)
{
    while (mvcc_pending_take(&row, ret_version)) {
        if (ret_version->main <= revision) {
            return true;
        }
        ++*skipped;
    }
    return false;
}

bool mvcc_pending_find(const struct mvcc_pending *p, struct slice key,
                       int64_t revision, uint64_t *skipped,
                       struct mvcc_version *ret_version)
{
    if (p == NULL) {
        return false;
    }
    uint32_t hash = (uint32_t)table_hash(key);
    for (uint32_t at = hash; p->slots[at & p->slot_mask]; at++) {
        uint32_t slot = p->slots[at & p->slot_mask];
        if ((slot ^ hash) <= NUMBER_MASK) {
            struct mvcc_pending_row row =
                mvcc_pending_row(p, (slot & NUMBER_MASK) - 1);
            if (slice_eq(row.key, key)) {
                return mvcc_pending_at(row, revision, skipped, ret_version);
            }
        }
    }
    return false;
}

/* ---- building ---- */

void mvcc_pending_merge_init(struct mvcc_pending_merge *g,
                             const struct mvcc_pending *old,
                             const struct mvcc_delta *delta)
{
    *g = (struct mvcc_pending_merge){.old = old};
    mvcc_tree_seek(&delta->tree, (struct slice){0}, &g->next_rec);
}

bool mvcc_pending_merge_next(struct mvcc_pending_merge *g)
{
    struct mvcc_rec *newest = mvcc_tree_at(&g->next_rec);
    bool has_row = g->next_row < mvcc_pending_count(g->old);
    if (!has_row && newest == NULL) {
        return false;
    }
    if (has_row) {
        g->row = mvcc_pending_row(g->old, g->next_row);
    }
    int order = !has_row         ? 1
                : newest == NULL ? -1
                                 : slice_cmp(g->row.key, mvcc_rec_key(newest));
    g->key = order <= 0 ? g->row.key : mvcc_rec_key(newest);
    g->next_row += order <= 0;
    g->row.count = order <= 0 ? g->row.count : 0;
    g->newest = order >= 0 ? newest : NULL;
    g->count = g->row.count;
    if (g->newest) {
        mvcc_tree_next(&g->next_rec);
    }
    for (const struct mvcc_rec *rec = g->newest; rec; rec = rec->prev) {
        g->count++;
        g->prev_leased = rec->prev_leased;
    }
    if (g->row.count) {
        g->prev_leased = g->row.prev_leased;
    }
    return true;
}

struct mvcc_pending *mvcc_pending_begin(const struct mvcc_pending *old,
                                        const struct mvcc_delta *delta)
{
    size_t size = mvcc_pending_rows_size(old);
    for (size_t i = 0; i < delta->rec_count; i++) {
        size += mvcc_delta_rec(delta, i)->key_size + 2 * VARINT_SIZE_MAX +
                MVCC_VERSION_PUT_SIZE_MAX;
    }
    size_t count = mvcc_pending_count(old) + delta->rec_count;
    assert(size <= UINT32_MAX && count < NUMBER_MASK);
    struct mvcc_pending *p = mem_zalloc(sizeof *p);
    atomic_init(&p->refs, 1);
    p->rows = mem_alloc(size + 1);
    p->places = mem_alloc((count + 1) * sizeof p->places[0]);
    p->places[0].offset = 0;
    return p;
}

void mvcc_pending_add(struct mvcc_pending *p,
                      const struct mvcc_pending_merge *g)
{
    struct place *at = &p->places[p->count++];
    at->hash = g->row.count ? g->old->places[g->next_row - 1].hash
                            : (uint32_t)table_hash(g->key);
    uint8_t *to = p->rows + at->offset;
    struct slice old = g->row.count ? g->row.versions : (struct slice){0};
    if (g->newest) {
        to = varint_put(to, g->key.size);
        to = mempcpy(to, g->key.data, g->key.size);
        to = varint_put(to, (uint64_t)g->count << 1 | g->prev_leased);
    } else {
        old = mvcc_pending_encoded(g->old, g->next_row - 1);
    }
    for (const struct mvcc_rec *rec = g->newest; rec; rec = rec->prev) {
        struct mvcc_version v;
        mvcc_rec_version(rec, &v);
        to = mvcc_version_put(to, &v);
    }
    if (old.size) {
        to = mempcpy(to, old.data, old.size);
    }
    at[1].offset = (uint32_t)(to - p->rows);
}

struct mvcc_pending *mvcc_pending_end(struct mvcc_pending *p)
{
    if (mvcc_pending_count(p) == 0) {
        mvcc_pending_unref(p);
        return NULL;
    }
    /* At most two thirds of the slots are used, so that probes are short. */
    uint32_t slot_count = 4;
    while (slot_count < p->count + p->count / 2 + 1) {
        slot_count *= 2;
    }
    p->slot_mask = slot_count - 1;
    p->slots = mem_zalloc(slot_count * sizeof p->slots[0]);
    for (uint32_t number = 0; number < p->count; number++) {
        uint32_t hash = p->places[number].hash, at = hash;
        while (p->slots[at & p->slot_mask]) {
            at++;
        }
        p->slots[at & p->slot_mask] = (hash & ~NUMBER_MASK) | (number + 1);
    }
    return p;
}
