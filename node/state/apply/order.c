/*
 * Executes Ranges that are not sorted by ascending key. This is a merge sort:
 * each step reads keys and sorts them into a run; after the last one, the runs
 * are merged up to the limit.
 */
#include <assert.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/mem.h"
#include "internal.h"

enum { NONE, ASCEND, DESCEND };
enum { BY_KEY, BY_VERSION, BY_CREATE, BY_MOD, BY_VALUE };

/* The sorted keys of one step. Those from `at` to `end` are not sent yet. */
struct run {
    struct mvcc_kv *kvs;
    size_t at, end, capacity;
    size_t number; /* number of keys in earlier runs; makes the sort stable */
};

struct apply_order {
    bool is_filtered;
    bool is_backward; /* by descending key: sent in reverse, without sorting */
    bool
        needs_values; /* to sort by; otherwise they are read for the response */
    struct arena keys; /* a decompressed value has an allocation of its own */
    size_t count;      /* keys in all runs */
    size_t bytes;      /* their memory */
    struct run *runs;  /* a heap after the last read, unless is_backward */
    size_t run_count, run_capacity;
    bool is_read; /* all keys have been read */
    size_t sent;
};

bool apply_range_is_sorted(const struct proto_range *r)
{
    return r->sort_target != BY_KEY || r->sort_order == DESCEND;
}

static int compare_i64(int64_t a, int64_t b)
{
    return a < b ? -1 : a > b;
}

static int compare_kv(const void *x, const void *y, void *ctx)
{
    const struct mvcc_kv *a = x, *b = y;
    const struct proto_range *r = ctx;
    int c;
    switch (r->sort_target) {
    case BY_VERSION:
        c = compare_i64(a->version, b->version);
        break;
    case BY_CREATE:
        c = compare_i64(a->create_revision, b->create_revision);
        break;
    case BY_MOD:
        c = compare_i64(a->mod_revision, b->mod_revision);
        break;
    case BY_VALUE:
        c = slice_cmp(a->value, b->value);
        break;
    default:
        c = slice_cmp(a->key, b->key);
        break;
    }
    return r->sort_order == DESCEND ? -c : c;
}

/* The number of keys to read; 0: all. If a request has a sort target, but
 * neither an order nor a filter, etcd reads only limit + 1 keys before it
 * sorts. Clients can see the difference, so this server does the same. */
static int64_t fetch_limit(const struct proto_range *r, bool filtered)
{
    if (r->limit <= 0 || r->limit == INT64_MAX || filtered ||
        r->sort_order != NONE) {
        return 0;
    }
    return r->limit + 1;
}

/* ---- reading ---- */
static void apply_order_add(struct apply_order *o, const struct mvcc_kv *kv)
{
    assert(!o->is_read && o->run_count > 0);
    struct run *r = &o->runs[o->run_count - 1];
    ARRAY_RESERVE(r->kvs, r->capacity, r->end + 1, 64);
    struct mvcc_kv *kept = &r->kvs[r->end++];
    *kept = *kv;
    o->count++;
    o->bytes += sizeof *kv;
    if (kv->is_expanded) {
        kept->encoded.data = mem_dup(kv->encoded.data, kv->encoded.size);
        kept->value.data =
            kept->encoded.data + (kv->value.data - kv->encoded.data);
        o->bytes += kv->encoded.size;
    }
    kept->key = arena_slice(&o->keys, kv->key);
    o->bytes += kv->key.size;
}

static void apply_order_release(struct apply_order *o, const struct mvcc_kv *kv)
{
    if (kv->is_expanded) {
        free((void *)(uintptr_t)kv->encoded.data);
        o->bytes -= kv->encoded.size;
    }
}

static void apply_order_free_runs(struct apply_order *o)
{
    for (size_t i = 0; i < o->run_count; i++) {
        struct run *r = &o->runs[i];
        for (size_t at = r->at; o->needs_values && at < r->end; at++) {
            apply_order_release(o, &r->kvs[at]);
        }
        free(r->kvs);
    }
    o->run_count = 0;
}

/* One step of the scan. mvcc_range() is also stopped within a step, when
 * `keep_max` keys are stored, so that the scan continues without values. */
struct reading {
    struct mvcc *m;
    struct apply_range_job *job;
    struct apply_order *order;
    size_t keep_max; /* number of keys to store; the others are only counted */
    bool has_rest;   /* mvcc_range() was stopped; job->from is the next key */
    bool is_step_over; /* the step has used up its keys or its time */
    int err;
};

static bool apply_order_stop_after(struct reading *r, struct slice key)
{
    r->err = apply_continue_after(&r->job->from, key);
    r->has_rest = r->job->range.end.size > 0; /* a single key has no rest */
    return false;
}

static bool apply_order_step_is_over(struct reading *r, size_t bytes)
{
    bool is_full = r->order->count == r->keep_max;
    int64_t seen_max = is_full ? APPLY_STEP_COUNTS : APPLY_STEP_KEYS;
    r->is_step_over =
        r->job->seen >= seen_max || mvcc_time_slice_is_over(r->m, bytes);
    return r->is_step_over;
}

static bool apply_order_keep(void *ctx, const struct mvcc_kv *kv)
{
    struct reading *r = ctx;
    struct apply_order *o = r->order;
    bool was_full = o->count == r->keep_max;
    r->job->count++;
    r->job->seen++;
    if (!was_full &&
        (!o->is_filtered || apply_range_passes(&r->job->range, kv))) {
        apply_order_add(o, kv);
    }
    bool gets_full = !was_full && o->count == r->keep_max;
    return gets_full || apply_order_step_is_over(r, kv->encoded.size)
               ? apply_order_stop_after(r, kv->key)
               : true;
}

static bool apply_order_skip(void *ctx, struct slice key)
{
    struct reading *r = ctx;
    r->job->seen++;
    return apply_order_step_is_over(r, 0) ? apply_order_stop_after(r, key)
                                          : true;
}

/* ---- merging the runs with a heap ---- */
static bool apply_order_is_before(const struct run *a, const struct run *b,
                                  struct proto_range *by)
{
    int c = compare_kv(&a->kvs[a->at], &b->kvs[b->at], by);
    return c < 0 || (c == 0 && a->number < b->number);
}

static void sift(struct apply_order *o, struct proto_range *by, size_t i)
{
    for (;;) {
        size_t first = i;
        for (size_t kid = 2 * i + 1; kid <= 2 * i + 2; kid++) {
            if (kid < o->run_count &&
                apply_order_is_before(&o->runs[kid], &o->runs[first], by)) {
                first = kid;
            }
        }
        if (first == i) {
            return;
        }
        struct run moved = o->runs[i];
        o->runs[i] = o->runs[first];
        o->runs[first] = moved;
        i = first;
    }
}

static void begin_run(struct apply_order *o)
{
    ARRAY_RESERVE(o->runs, o->run_capacity, o->run_count + 1, 4);
    o->runs[o->run_count++] = (struct run){.number = o->count};
}

static void end_run(struct apply_order *o, struct proto_range *by)
{
    struct run *r = &o->runs[o->run_count - 1];
    if (r->end == 0) {
        o->run_count--;
    } else if (!o->is_backward) {
        qsort_r(r->kvs, r->end, sizeof *r->kvs, compare_kv, by);
    }
}

static void end_reading(struct apply_order *o, struct proto_range *by)
{
    o->is_read = true;
    for (size_t i = o->is_backward ? 0 : o->run_count / 2; i > 0; i--) {
        sift(o, by, i - 1);
    }
}

/* The next key in order. It is valid until the next call, which first restores
 * the heap. */
static const struct mvcc_kv *apply_order_next(struct apply_order *o,
                                              struct proto_range *by)
{
    assert(o->is_read && o->sent < o->count);
    struct run *last = &o->runs[o->run_count - 1];
    struct run *r = o->is_backward ? last : &o->runs[0];
    if (r->at == r->end) {
        free(r->kvs);
        *r = *last;
        o->run_count--;
        r = o->is_backward ? r - 1 : r;
    }
    if (o->is_backward) {
        return &r->kvs[--r->end];
    }
    sift(o, by, 0);
    return &r->kvs[r->at++];
}

/* Keeps the `count` first keys as one run, so that a sort with a limit does not
 * hold all decompressed values. */
static void apply_order_prune(struct apply_order *o, struct proto_range *by,
                              size_t count)
{
    struct run best = {.kvs = mem_alloc(count * sizeof *best.kvs),
                       .capacity = count};
    end_reading(o, by);
    while (best.end < count) {
        best.kvs[best.end++] = *apply_order_next(o, by);
    }
    apply_order_free_runs(o);
    o->runs[o->run_count++] = best;
    o->count = count;
    o->is_read = false;
}

/* ---- steps ---- */
static int apply_order_read(struct mvcc *m, struct apply_range_job *job)
{
    struct proto_range *range = &job->range;
    struct apply_order *o = job->order;
    int64_t limit = fetch_limit(range, o->is_filtered);
    struct reading r = {.m = m,
                        .job = job,
                        .order = o,
                        .keep_max = limit ? (size_t)limit : SIZE_MAX};
    begin_run(o);
    do {
        bool begun = job->from.size > 0;
        struct mvcc_range look = {
            .key = begun ? buf_slice(&job->from) : range->key,
            .end = range->end,
            .revision = range->revision,
            .keys_only = !o->needs_values || o->count == r.keep_max,
            .skip = apply_order_skip,
        };
        r.has_rest = false;
        int err = mvcc_range(m, &look, apply_order_keep, &r, NULL);
        if (err || r.err) {
            return err ? err : r.err;
        }
    } while (r.has_rest && !r.is_step_over);
    end_run(o, range);
    if (!r.has_rest) {
        end_reading(o, range);
    } else if (o->needs_values && range->limit > 0 &&
               range->limit <= APPLY_STEP_KEYS &&
               o->count > 2 * (size_t)range->limit + 1 && limit == 0) {
        apply_order_prune(o, range, (size_t)range->limit + 1);
    }
    return 0;
}

static int apply_order_send(struct mvcc *m, struct apply_range_job *job,
                            struct buf *body, bool *ret_done)
{
    struct apply_order *o = job->order;
    struct proto_range *range = &job->range;
    bool is_limited = range->limit > 0 && (uint64_t)range->limit < o->count;
    size_t total = is_limited ? (size_t)range->limit : o->count;
    size_t body_max = body->size + APPLY_STEP_BYTES;
    int err = 0;
    bool is_time_over = false;
    for (int i = 0; err == 0 && i < APPLY_STEP_KEYS && o->sent < total &&
                    body->size <= body_max && !is_time_over;
         i++) {
        const struct mvcc_kv *kept = apply_order_next(o, range);
        struct mvcc_kv kv = *kept;
        if (!o->needs_values && !range->keys_only) {
            err = mvcc_get_at(m, kv.key, range->revision, &kv);
        }
        err = err ? err : apply_range_add(range, &kv, body);
        apply_order_release(o, kept);
        o->sent++;
        is_time_over = mvcc_time_slice_is_over(m, kv.encoded.size);
    }
    job->more = is_limited;
    *ret_done = o->sent == total;
    return err;
}

size_t apply_range_held_bytes(const struct apply_range_job *job)
{
    return job->from.capacity + (job->order ? job->order->bytes : 0);
}

void apply_order_free(struct apply_order *o)
{
    if (o) {
        apply_order_free_runs(o);
        arena_release(&o->keys);
        free(o->runs);
        free(o);
    }
}

static void apply_order_drop(struct apply_range_job *job)
{
    apply_order_free(job->order);
    job->order = NULL;
}

static struct apply_order *order_new(const struct proto_range *r)
{
    struct apply_order *o = mem_zalloc(sizeof *o);
    o->is_filtered = apply_range_is_filtered(r);
    o->is_backward = r->sort_target == BY_KEY;
    o->needs_values = r->sort_target == BY_VALUE;
    arena_init(&o->keys);
    return o;
}

/* If the first step cannot finish the Range, its keys and values may become
 * invalid. Then it sets job->is_store_pinned, and the next step starts again
 * from the beginning with a store that stays valid. */
int apply_range_sorted(struct mvcc *m, struct apply_range_job *job,
                       struct buf *body, bool *ret_done)
{
    size_t before = body->size;
    job->order = job->order ? job->order : order_new(&job->range);
    int err = job->order->is_read ? 0 : apply_order_read(m, job);
    if (err == 0 && job->order->is_read) {
        err = apply_order_send(m, job, body, ret_done);
    }
    if (err == 0 && !*ret_done && !job->is_store_pinned) {
        job->is_store_pinned = true;
        job->from.size = 0;
        job->count = 0;
        body->size = before;
        /* The read may now wait, and only the size counts as its memory. */
        if (before) {
            buf_trim(body);
        } else {
            buf_release(body);
        }
        apply_order_drop(job);
    }
    if (*ret_done) {
        apply_order_drop(job);
    }
    return err;
}
