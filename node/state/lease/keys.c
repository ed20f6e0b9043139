/* Stores which keys are attached to which lease. */
#include <assert.h>
#include <stdlib.h>

#include "base/bug.h"
#include "base/err.h"
#include "internal.h"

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

static void lease_unlink_key(struct lease_key *k)
{
    struct lease *lease = k->lease;
    if (lease->checked && lease->checked->last == &k->in_lease) {
        lease->checked->last = k->in_lease.prev;
    }
    list_remove(&k->in_lease);
    lease->key_count--;
    lease->key_bytes -= k->size;
}

static void drop_key(struct lessor *l, struct lease_key *k)
{
    table_remove(&l->keys, &k->link);
    lease_unlink_key(k);
    free(k);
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
    if (k) {
        lease_unlink_key(k);
    } else {
        k = mem_alloc(sizeof *k + key.size);
        k->size = (uint32_t)key.size;
        if (key.size) {
            memcpy(k->data, key.data, key.size);
        }
        table_add(&l->keys, &k->link, hash);
    }
    k->lease = lease;
    list_append(&lease->keys, &k->in_lease);
    lease->key_count++;
    lease->key_bytes += k->size;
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
        drop_key(l, k);
    }
}

void lease_drop_keys(struct lessor *l, struct lease *lease)
{
    list_each(it, next, &lease->keys)
    {
        drop_key(l, container_of(it, struct lease_key, in_lease));
    }
    assert(lease->key_count == 0);
    free(lease->checked);
    lease->checked = NULL;
}

/* The list element up to which the keys have passed this check before. */
static const struct list *lease_checked_until(struct lease *lease,
                                              const struct lease_checker *by)
{
    enum { FEW_KEYS = 16 }; /* not worth remembering */
    struct lease_checked *c = lease->checked;
    if (c && c->rules == by->rules &&
        slice_eq(slice_of(c->name, c->name_size), by->name)) {
        return c->last;
    }
    free(c);
    c = lease->checked = lease->key_count > FEW_KEYS
                             ? mem_alloc(sizeof *c + by->name.size)
                             : NULL;
    if (c) {
        *c = (struct lease_checked){&lease->keys, by->rules, by->name.size};
        if (by->name.size) {
            memcpy(c->name, by->name.data, by->name.size);
        }
    }
    return &lease->keys;
}

int lease_check_keys(struct lessor *l, int64_t id,
                     const struct lease_checker *by)
{
    struct lease *lease = lease_find(l, id);
    if (lease == NULL || lease->key_count == 0) {
        return 0;
    }
    const struct list *last = lease_checked_until(lease, by);
    last = last->next == &lease->keys ? last->prev : last;
    int err = 0;
    while (err == 0 && last->next != &lease->keys) {
        const struct lease_key *k =
            container_of(last->next, struct lease_key, in_lease);
        err = by->check(by->ctx, slice_of(k->data, k->size));
        last = err ? last : last->next;
    }
    if (lease->checked) {
        lease->checked->last = last;
    }
    return err;
}

static int compare_slices(const void *a, const void *b)
{
    return slice_cmp(*(const struct slice *)a, *(const struct slice *)b);
}

int lease_keys(const struct lessor *l, int64_t id, struct slice **ret_keys,
               size_t *ret_count)
{
    struct lease *lease = lease_find(l, id);
    if (!lease) {
        return ERR_LEASE_NOT_FOUND;
    }
    struct slice *keys = mem_alloc((lease->key_count + 1) * sizeof *keys);
    size_t count = 0;
    list_each(it, next, &lease->keys)
    {
        struct lease_key *k = container_of(it, struct lease_key, in_lease);
        keys[count++] = slice_of(k->data, k->size);
    }
    assert(count == lease->key_count);
    qsort(keys, count, sizeof *keys, compare_slices);
    *ret_keys = keys;
    *ret_count = count;
    return 0;
}

uint64_t lease_key_bytes(const struct lessor *l, int64_t id, uint64_t each)
{
    const struct lease *lease = lease_find(l, id);
    return lease ? lease->key_bytes + lease->key_count * each : 0;
}
