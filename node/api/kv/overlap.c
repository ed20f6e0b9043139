/*
 * Finds keys that a Txn would write twice. The branches of a nested Txn exclude
 * each other, so a key may be in both; deletions of a nested Txn conflict only
 * with puts later in the list. A deletion up to "\0" never conflicts, since its
 * range_end is compared literally, as in etcd.
 */
#include <stdlib.h>

#include "base/array.h"
#include "internal.h"

struct deletion {
    struct slice key;
    struct slice end; /* empty: a single key */
};

struct writes {
    struct slice *puts; /* the keys, sorted */
    size_t put_count;
    /* Sorted by key, and each reaches further than the one before. */
    struct deletion *deletions;
    size_t deletion_count;
};

static void api_overlap_release(struct writes *w)
{
    free(w->puts);
    free(w->deletions);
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

/* Moves the puts of `from` to `to`. True: both have put the same key. A key is
 * merged once for each operation on its way to the top, so --max-txn-ops bounds
 * the cost. */
static bool merge_puts(struct writes *to, struct writes *from)
{
    size_t total = to->put_count + from->put_count, count = 0;
    struct slice *all;
    if (to->put_count == 0 || from->put_count == 0) {
        all = to->put_count ? to->puts : from->puts;
        count = total;
    } else {
        all = mem_alloc(total * sizeof *all);
        for (size_t i = 0, k = 0; i + k < total;) {
            int order = i == to->put_count ? 1
                        : k == from->put_count
                            ? -1
                            : slice_cmp(to->puts[i], from->puts[k]);
            all[count++] = order <= 0 ? to->puts[i] : from->puts[k];
            i += order <= 0;
            k += order >= 0;
        }
        free(to->puts);
        free(from->puts);
    }
    to->puts = all;
    to->put_count = count;
    from->puts = NULL;
    from->put_count = 0;
    return count < total;
}

static int add_puts(struct writes *w, struct writes *more)
{
    for (size_t i = 0; w->deletion_count && i < more->put_count; i++) {
        if (is_deleted(w, more->puts[i])) {
            return API_DUPLICATE_KEY;
        }
    }
    return merge_puts(w, more) ? API_DUPLICATE_KEY : 0;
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

static int compare_puts(const void *a, const void *b)
{
    return slice_cmp(*(const struct slice *)a, *(const struct slice *)b);
}

static int add_puts_of(struct writes *w, Pb__RequestOp **ops, size_t op_count)
{
    struct writes own = {0};
    size_t capacity = 0;
    int err = 0;
    for (size_t i = 0; i < op_count; i++) {
        if (ops[i]->request_case == PB__REQUEST_OP__REQUEST_REQUEST_PUT) {
            ARRAY_RESERVE(own.puts, capacity, own.put_count + 1, 8);
            own.puts[own.put_count++] = proto_slice(ops[i]->request_put->key);
        }
    }
    if (own.put_count > 1) {
        qsort(own.puts, own.put_count, sizeof *own.puts, compare_puts);
    }
    for (size_t i = 1; i < own.put_count && err == 0; i++) {
        err = slice_eq(own.puts[i - 1], own.puts[i]) ? API_DUPLICATE_KEY : 0;
    }
    err = err ? err : add_puts(w, &own);
    api_overlap_release(&own);
    return err;
}

static int api_overlap_collect(Pb__RequestOp **ops, size_t count,
                               struct writes *w);

static int add_nested(struct writes *w, const Pb__TxnRequest *txn)
{
    struct writes success = {0}, failure = {0};
    int err = api_overlap_collect(txn->success, txn->n_success, &success);
    err =
        err ? err : api_overlap_collect(txn->failure, txn->n_failure, &failure);
    merge_puts(&success, &failure);
    err = err ? err : add_puts(w, &success);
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
    return err ? err : add_puts_of(w, ops, count);
}

int api_check_overlap(Pb__RequestOp **ops, size_t count)
{
    struct writes w = {0};
    int err = api_overlap_collect(ops, count, &w);
    api_overlap_release(&w);
    return err;
}
