/*
 * Finds keys that a Txn would write twice. The branches of a nested Txn exclude
 * each other, so a key may be in both; deletions of a nested Txn conflict only
 * with puts later in the list. A deletion up to "\0" never conflicts, since its
 * range_end is compared literally, as in etcd.
 */
#include <stdlib.h>

#include "base/array.h"
#include "base/table.h"
#include "internal.h"

struct put_key {
    struct table_link link;
    struct slice key;
};

struct deletion {
    struct slice key;
    struct slice end; /* empty: a single key */
};

struct writes {
    struct table puts;
    /* Sorted by key, and each reaches further than the one before. */
    struct deletion *deletions;
    size_t deletion_count;
};

static void api_overlap_release(struct writes *w)
{
    for (size_t i = 0; i < w->puts.slot_count; i++) {
        struct table_link *link = w->puts.slots[i];
        while (link) {
            struct table_link *next = link->next;
            free(container_of(link, struct put_key, link));
            link = next;
        }
    }
    table_release(&w->puts);
    free(w->deletions);
}

static bool has_put(const struct writes *w, struct slice key)
{
    struct table_link *t = table_find(&w->puts, table_hash(key));
    for (; t; t = table_next(t)) {
        if (slice_eq(container_of(t, struct put_key, link)->key, key)) {
            return true;
        }
    }
    return false;
}

static bool is_deleted(const struct writes *w, struct slice key)
{
    size_t low = 0, high = w->deletion_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (slice_cmp(w->deletions[middle].key, key) <= 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    const struct deletion *d = low ? &w->deletions[low - 1] : NULL;
    return d &&
           (d->end.size ? slice_cmp(key, d->end) < 0 : slice_eq(d->key, key));
}

static int add_put(struct writes *w, struct slice key)
{
    if (has_put(w, key) || is_deleted(w, key)) {
        return API_DUPLICATE_KEY;
    }
    struct put_key *k = mem_alloc(sizeof *k);
    k->key = key;
    table_add(&w->puts, &k->link, table_hash(key));
    return 0;
}

static bool reaches_further(const struct deletion *a, const struct deletion *b)
{
    int order =
        slice_cmp(a->end.size ? a->end : a->key, b->end.size ? b->end : b->key);
    return order ? order > 0 : a->end.size == 0 && b->end.size > 0;
}

/* `more` is sorted by key. */
static void add_deletions(struct writes *w, const struct deletion *more,
                          size_t more_count)
{
    if (more_count == 0) {
        return;
    }
    struct deletion *all =
        mem_alloc((w->deletion_count + more_count) * sizeof *all);
    size_t count = 0;
    for (size_t i = 0, k = 0; i < w->deletion_count || k < more_count;) {
        bool is_old = k == more_count ||
                      (i < w->deletion_count &&
                       slice_cmp(w->deletions[i].key, more[k].key) <= 0);
        const struct deletion *d = is_old ? &w->deletions[i++] : &more[k++];
        if (count == 0 || reaches_further(d, &all[count - 1])) {
            all[count++] = *d;
        }
    }
    free(w->deletions);
    w->deletions = all;
    w->deletion_count = count;
}

static int compare_deletions(const void *a, const void *b)
{
    return slice_cmp(((const struct deletion *)a)->key,
                     ((const struct deletion *)b)->key);
}

static void add_deletions_of(struct writes *w, Pb__RequestOp **ops,
                             size_t op_count)
{
    struct deletion *list = NULL;
    size_t count = 0, capacity = 0;
    for (size_t i = 0; i < op_count; i++) {
        if (ops[i]->request_case ==
            PB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE) {
            const Pb__DeleteRangeRequest *d = ops[i]->request_delete_range;
            ARRAY_RESERVE(list, capacity, count + 1, 8);
            list[count++] = (struct deletion){proto_slice(d->key),
                                              proto_slice(d->range_end)};
        }
    }
    if (count) {
        qsort(list, count, sizeof *list, compare_deletions);
    }
    add_deletions(w, list, count);
    free(list);
}

/* `other`: the alternative branch; keys that it also puts are no duplicates. */
static int add_puts_of(struct writes *w, const struct writes *nested,
                       const struct writes *other)
{
    for (size_t i = 0; i < nested->puts.slot_count; i++) {
        struct table_link *link = nested->puts.slots[i];
        for (; link; link = link->next) {
            struct slice key = container_of(link, struct put_key, link)->key;
            if (other && has_put(other, key)) {
                continue;
            }
            int err = add_put(w, key);
            if (err) {
                return err;
            }
        }
    }
    return 0;
}

static int api_overlap_collect(Pb__RequestOp **ops, size_t count,
                               struct writes *w);

static int add_nested(struct writes *w, const Pb__TxnRequest *txn)
{
    struct writes success = {0}, failure = {0};
    int err = api_overlap_collect(txn->success, txn->n_success, &success);
    err =
        err ? err : api_overlap_collect(txn->failure, txn->n_failure, &failure);
    err = err ? err : add_puts_of(w, &success, NULL);
    err = err ? err : add_puts_of(w, &failure, &success);
    add_deletions(w, success.deletions, success.deletion_count);
    add_deletions(w, failure.deletions, failure.deletion_count);
    api_overlap_release(&success);
    api_overlap_release(&failure);
    return err;
}

static int api_overlap_collect(Pb__RequestOp **ops, size_t count,
                               struct writes *w)
{
    int err = 0;
    add_deletions_of(w, ops, count);
    for (size_t i = 0; i < count && err == 0; i++) {
        if (ops[i]->request_case == PB__REQUEST_OP__REQUEST_REQUEST_TXN) {
            err = add_nested(w, ops[i]->request_txn);
        }
    }
    for (size_t i = 0; i < count && err == 0; i++) {
        if (ops[i]->request_case == PB__REQUEST_OP__REQUEST_REQUEST_PUT) {
            err = add_put(w, proto_slice(ops[i]->request_put->key));
        }
    }
    return err;
}

int api_check_overlap(Pb__RequestOp **ops, size_t count)
{
    struct writes w = {0};
    int err = api_overlap_collect(ops, count, &w);
    api_overlap_release(&w);
    return err;
}
