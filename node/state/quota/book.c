/*
 * The sorted list of accounts. All prefixes that begin with a prefix follow it
 * directly. So each prefix of a key is also one of the last account that is not
 * above the key, and can be reached from there by `parent`.
 */
#include <stdlib.h>

#include "base/array.h"
#include "base/endian.h"
#include "quota.h"

void quota_book_init(struct quota_book *b)
{
    *b = (struct quota_book){0};
    list_init(&b->changed);
    list_init(&b->counting);
}

static void quota_unref(struct quota_account *a)
{
    if (--a->refs == 0) {
        buf_release(&a->uncounted);
        free(a);
    }
}

static void quota_close_account(struct quota_account *a)
{
    list_remove(&a->in_changed);
    list_remove(&a->in_counting);
    a->parent = NULL;
    quota_unref(a);
}

void quota_book_release(struct quota_book *b)
{
    for (size_t i = 0; i < b->count; i++) {
        quota_close_account(b->accounts[i]);
    }
    free(b->accounts);
    quota_book_init(b);
}

/* Unequal results have the order of their names, which saves most comparisons
 * of strings. */
static uint64_t quota_sort_key(const struct quota_book *b, struct slice name)
{
    uint8_t padded[8] = {0};
    struct slice rest = slice_from(name, b->common_size);
    return get_be64(rest.size >= sizeof padded
                        ? rest.data
                        : memcpy(padded, rest.data, rest.size));
}

/* The number of accounts whose prefixes are not above the key. */
static size_t quota_place_after(const struct quota_book *b, struct slice key)
{
    size_t low = 0, high = b->count;
    if (high == 0) {
        return 0;
    }
    struct slice common = slice_of(b->accounts[0]->prefix.data, b->common_size);
    if (!slice_starts(key, common)) {
        return slice_cmp(key, common) < 0 ? 0 : high;
    }
    uint64_t sort_key = quota_sort_key(b, key);
    while (low < high) {
        size_t middle = (low + high) / 2;
        const struct quota_account *a = b->accounts[middle];
        if (a->sort_key < sort_key ||
            (a->sort_key == sort_key && slice_cmp(a->prefix, key) <= 0)) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

struct quota_account *quota_find(const struct quota_book *b, struct slice key)
{
    size_t after = quota_place_after(b, key);
    struct quota_account *a = after ? b->accounts[after - 1] : NULL;
    while (a && !slice_starts(key, a->prefix)) {
        a = a->parent;
    }
    return a;
}

struct quota_account *quota_get(const struct quota_book *b, struct slice prefix)
{
    struct quota_account *a = quota_find(b, prefix);
    return a && a->prefix.size == prefix.size ? a : NULL;
}

/* Gives the accounts under `prefix`, from position `at` on, another parent. */
static void quota_move_children(struct quota_book *b, size_t at,
                                struct slice prefix,
                                const struct quota_account *from,
                                struct quota_account *to)
{
    for (; at < b->count && slice_starts(b->accounts[at]->prefix, prefix);
         at++) {
        if (b->accounts[at]->parent == from) {
            b->accounts[at]->parent = to;
        }
    }
}

/* The account must not be in the list yet. */
static void quota_update_sort_keys(struct quota_book *b,
                                   struct quota_account *a)
{
    size_t size = b->count ? 0 : a->prefix.size;
    while (b->count && size < b->common_size && size < a->prefix.size &&
           a->prefix.data[size] == b->accounts[0]->prefix.data[size]) {
        size++;
    }
    if (size != b->common_size) {
        b->common_size = size;
        for (size_t i = 0; i < b->count; i++) {
            b->accounts[i]->sort_key =
                quota_sort_key(b, b->accounts[i]->prefix);
        }
    }
    a->sort_key = quota_sort_key(b, a->prefix);
}

struct quota_account *quota_add(struct quota_book *b, struct slice prefix)
{
    struct quota_account *parent = quota_find(b, prefix);
    if (parent && parent->prefix.size == prefix.size) {
        return parent;
    }
    struct quota_account *a = mem_zalloc(sizeof *a + prefix.size);
    a->prefix = slice_of(memcpy(a + 1, prefix.data, prefix.size), prefix.size);
    a->parent = parent;
    a->limit = (struct quota_size){QUOTA_NONE, QUOTA_NONE};
    a->refs = 1;
    buf_init(&a->uncounted, SIZE_MAX);
    buf_append_slice(&a->uncounted, prefix);
    list_append(&b->changed, &a->in_changed);
    list_append(&b->counting, &a->in_counting);

    quota_update_sort_keys(b, a);
    size_t at = quota_place_after(b, prefix);
    ARRAY_RESERVE(b->accounts, b->capacity, b->count + 1, 16);
    memmove(b->accounts + at + 1, b->accounts + at,
            (b->count++ - at) * sizeof(struct quota_account *));
    b->accounts[at] = a;
    quota_move_children(b, at + 1, prefix, parent, a);
    return a;
}

void quota_remove(struct quota_book *b, struct quota_account *a)
{
    size_t after = quota_place_after(b, a->prefix);
    quota_move_children(b, after, a->prefix, a, a->parent);
    memmove(b->accounts + after - 1, b->accounts + after,
            (b->count-- - after) * sizeof(struct quota_account *));
    quota_close_account(a);
}

static bool quota_is_trade(const struct quota_claim *c)
{
    return c->growth.bytes &&
           (c->net.bytes < c->growth.bytes || c->net.keys < c->growth.keys);
}

void quota_reserve(struct quota_account *a, const struct quota_claim *c)
{
    a->reserved.bytes += c->worst.bytes;
    a->reserved.keys += c->worst.keys;
    a->reserved_key_space += c->key_space;
    a->trade_count += quota_is_trade(c);
    a->refs++;
}

void quota_release(struct quota_account *a, const struct quota_claim *c)
{
    a->reserved.bytes -= c->worst.bytes;
    a->reserved.keys -= c->worst.keys;
    a->reserved_key_space -= c->key_space;
    a->trade_count -= quota_is_trade(c);
    quota_unref(a);
}
