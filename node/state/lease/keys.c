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
    for (struct lease_checked *c = lease->checked; c; c = c->older) {
        c->last = c->last == &k->in_lease ? k->in_lease.prev : c->last;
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
    while (lease->checked) {
        struct lease_checked *c = lease->checked;
        lease->checked = c->older;
        free(c);
    }
}

/* Finds or adds the record of this checker, and makes it the newest. NULL: the
 * lease has too few keys for that to pay. */
static struct lease_checked *lease_checked_by(struct lease *lease,
                                              const struct lease_checker *by)
{
    enum { FEW_KEYS = 16, RECORDS_MAX = 8 };
    if (lease->key_count <= FEW_KEYS) {
        return NULL;
    }
    struct lease_checked **link = &lease->checked, *c;
    for (int i = 1; (c = *link) != NULL; i++, link = &c->older) {
        bool is_same = c->rules == by->rules &&
                       slice_eq(slice_of(c->name, c->name_size), by->name);
        if (is_same || i == RECORDS_MAX) {
            *link = c->older;
            if (!is_same) {
                free(c);
                c = NULL;
            }
            break;
        }
    }
    if (c == NULL) {
        c = mem_alloc(sizeof *c + by->name.size);
        *c = (struct lease_checked){NULL, &lease->keys, by->rules,
                                    by->name.size};
        if (by->name.size) {
            memcpy(c->name, by->name.data, by->name.size);
        }
    }
    c->older = lease->checked;
    lease->checked = c;
    return c;
}

int lease_check_keys(struct lessor *l, int64_t id,
                     const struct lease_checker *by)
{
    struct lease *lease = lease_find(l, id);
    if (lease == NULL || lease->key_count == 0) {
        return 0;
    }
    struct lease_checked *checked = lease_checked_by(lease, by);
    const struct list *last = checked ? checked->last : &lease->keys;
    last = last->next == &lease->keys ? last->prev : last;
    int err = 0;
    while (err == 0 && last->next != &lease->keys) {
        const struct lease_key *k =
            container_of(last->next, struct lease_key, in_lease);
        err = by->check(by->ctx, slice_of(k->data, k->size));
        last = err ? last : last->next;
    }
    if (checked) {
        checked->last = last;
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
