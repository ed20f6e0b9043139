/* Stores which keys are attached to which lease. */
#include <assert.h>
#include <search.h>
#include <stdlib.h>

#include "base/bug.h"
#include "base/err.h"
#include "internal.h"

/* The memory of a lease, and of a key without its text. This includes the nodes
 * and slots that refer to them, and the allocator's overhead. */
enum { LEASE_BYTES = 200, LEASED_KEY_BYTES = 96 };

struct lease_key *lease_find_key(const struct lessor *l, struct slice key,
                                 uint64_t hash)
{
    struct table_link *t = table_find(&l->keys, hash);
    for (; t; t = table_next(t)) {
        struct lease_key *k = container_of(t, struct lease_key, link);
        if (slice_eq(slice_of(k->data, k->size), key)) {
            return k;
        }
    }
    return NULL;
}

static struct slice lease_key_of(const struct lease_key *k)
{
    return slice_of(k->data, k->size);
}

static int lease_compare_keys(const void *a, const void *b)
{
    return slice_cmp(lease_key_of(a), lease_key_of(b));
}

static void lease_unlink_key(struct lease_key *k)
{
    struct lease *lease = k->lease;
    tdelete(k, &lease->keys, lease_compare_keys);
    lease->key_count--;
    lease->key_bytes -= k->size;
}

static void lease_note_size(struct lessor *l, const struct lease *lease)
{
    if (l->largest == NULL || lease->key_count > l->largest->key_count) {
        l->largest = lease;
    }
}

void lease_replace_largest(struct lessor *l, size_t key_count)
{
    /* The search must cost less than deleting the keys did. */
    enum { SLOTS_PER_KEY = 64 };
    l->largest = NULL;
    if (l->leases.capacity > SLOTS_PER_KEY * key_count) {
        return;
    }
    for (size_t i = 0; i < l->leases.capacity; i++) {
        if (l->leases.slots[i].id) {
            lease_note_size(l, l->leases.slots[i].value);
        }
    }
}

int lease_attach(struct lessor *l, int64_t id, struct slice key)
{
    struct lease *lease = lease_find(l, id);
    if (!lease) {
        return ERR_LEASE_NOT_FOUND;
    }
    uint64_t hash = table_hash(key);
    struct lease_key *k =
        HAS_BUG(LEASE_SHARES_KEY) ? NULL : lease_find_key(l, key, hash);
    if (k && k->lease == lease) {
        return 0;
    }
    if (k) {
        lease_unlink_key(k);
    } else {
        k = mem_alloc(sizeof *k + key.size);
        k->size = (uint32_t)key.size;
        if (key.size) {
            memcpy(k->data, key.data, key.size);
        }
        table_add(&l->keys, &k->link, hash);
        l->key_bytes += key.size;
    }
    k->lease = lease;
    mem_check(tsearch(k, &lease->keys, lease_compare_keys));
    lease->key_count++;
    lease->key_bytes += k->size;
    lease_note_size(l, lease);
    return 0;
}

void lease_attach_row(void *ctx, int64_t lease, struct slice key)
{
    (void)lease_attach(ctx, lease, key);
}

void lease_detach(struct lessor *l, int64_t id, struct slice key)
{
    struct lease_key *k = lease_find_key(l, key, table_hash(key));
    if (k && k->lease->id == id) {
        table_remove(&l->keys, &k->link);
        l->key_bytes -= key.size;
        lease_unlink_key(k);
        free(k);
    }
}

static void lease_forget_key(const void *node, VISIT visit, void *table)
{
    if (visit == postorder || visit == leaf) {
        table_remove(table, &(*(struct lease_key *const *)node)->link);
    }
}

void lease_drop_keys(struct lessor *l, struct lease *lease)
{
    twalk_r(lease->keys, lease_forget_key, &l->keys);
    tdestroy(lease->keys, free);
    lease->keys = NULL;
    l->key_bytes -= lease->key_bytes;
    lease->key_count = lease->key_bytes = 0;
}

struct lease_seek {
    struct slice from;
    const struct lease_key **found;
};

/* The last key that is not before `from` on a search path is its successor. */
static int lease_compare_sought(const void *sought, const void *key)
{
    const struct lease_seek *s = sought;
    int order = slice_cmp(s->from, lease_key_of(key));
    if (order <= 0) {
        *s->found = key;
    }
    return order;
}

bool lease_seek_key(const struct lessor *l, int64_t id, struct slice from,
                    struct slice *ret_key)
{
    const struct lease *lease = lease_find(l, id);
    const struct lease_key *found = NULL;
    if (lease) {
        tfind(&(struct lease_seek){from, &found}, &lease->keys,
              lease_compare_sought);
    }
    if (found) {
        *ret_key = lease_key_of(found);
    }
    return found != NULL;
}

static void lease_collect_key(const void *node, VISIT visit, void *ctx)
{
    struct slice **next = ctx;
    if (visit == postorder || visit == leaf) {
        *(*next)++ = lease_key_of(*(struct lease_key *const *)node);
    }
}

int lease_keys(const struct lessor *l, int64_t id, struct slice **ret_keys,
               size_t *ret_count)
{
    struct lease *lease = lease_find(l, id);
    if (!lease) {
        return ERR_LEASE_NOT_FOUND;
    }
    struct slice *keys = mem_alloc((lease->key_count + 1) * sizeof *keys);
    struct slice *next = keys;
    twalk_r(lease->keys, lease_collect_key, &next);
    assert(next == keys + lease->key_count);
    *ret_keys = keys;
    *ret_count = lease->key_count;
    return 0;
}

uint64_t lease_key_bytes(const struct lessor *l, int64_t id, uint64_t each)
{
    const struct lease *lease = lease_find(l, id);
    return lease ? lease->key_bytes + lease->key_count * each : 0;
}

bool lease_has_key(const struct lessor *l, int64_t id, struct slice key)
{
    const struct lease_key *k = lease_find_key(l, key, table_hash(key));
    return k && k->lease->id == id;
}

uint64_t lease_memory_bytes(const struct lessor *l)
{
    return l->leases.count * LEASE_BYTES + l->keys.count * LEASED_KEY_BYTES +
           l->key_bytes;
}

int64_t lease_largest(const struct lessor *l)
{
    return l->largest ? l->largest->id : 0;
}
