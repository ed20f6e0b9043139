/* Estimates the work and the memory of a write before it is proposed. */
#include <stdlib.h>

#include "base/mem.h"
#include "internal.h"

enum {
    /* A request is in memory as received, as an entry, in the log's buffer and
     * as records. */
    REQUEST_COPIES = 4,
    /* A kept value is read, copied, and stored again. */
    KEPT_VALUE_COPIES = 3,
    WEIGH_RESPONSE_ROW = 16, /* the fields around a record in a response */
    /* Each nested Txn moves the responses in it, which is this much cheaper
       than reading them. */
    MOVE_DIVISOR = 4,
    /* A tombstone's record has this size plus its key. It reuses the memory
       that a leased key has had in its lease. */
    TOMBSTONE_RECORD_BYTES = 44,
};

struct apply_span {
    struct slice key, end;
    int64_t revision;
    /* At most so many values are returned; 0: all. They may be any of the
     * range, because others can be deleted first. */
    int64_t limit;
    uint64_t sum, largest, counted; /* sizes of records */
    uint32_t value_copies;          /* 0: no value is read */
    uint32_t level; /* the number of nested Txns around the operation */
    bool is_sorted;
    bool reads_all;   /* The limit does not reduce the work. */
    bool is_returned; /* the response has the keys */
    bool is_deleted;  /* each key gets a tombstone and an event */
};

/* ---- the operations ---- */

uint64_t apply_revocation_work(const struct apply *a, int64_t lease)
{
    return lease ? 2 * lease_key_bytes(a->lessor, lease, MVCC_ROW_WORK) : 0;
}

uint64_t apply_revocation_memory(const struct apply *a, int64_t lease)
{
    return lease_key_bytes(a->lessor, lease,
                           MVCC_TOMBSTONE_BYTES + sizeof(struct slice));
}

struct weigh_walk {
    bool is_memory_only;
    const struct apply *apply;
    struct apply_shape shape;
    struct apply_span *spans; /* NULL: the spans are only counted */
    uint32_t level;
};

static void weigh_add(struct weigh_walk *w, struct apply_span span)
{
    w->shape.work += MVCC_ROW_WORK;
    if (span.end.size == 0 && span.value_copies == 0) {
        return;
    }
    /* Taking a lock reads such a range, which may have a long history. */
    if (w->is_memory_only && span.end.size && !span.is_deleted &&
        (!span.is_returned || span.limit == 1)) {
        w->shape.value_count += span.is_returned;
        return;
    }
    w->shape.range_count += span.end.size > 0;
    w->shape.needs_weighing |= span.end.size > 0 || span.revision > 0 ||
                               (w->level > 1 && span.is_returned);
    span.level = w->level;
    w->shape.value_count += span.end.size ? 0 : span.value_copies;
    if (w->spans) {
        w->spans[w->shape.span_count] = span;
    }
    w->shape.span_count++;
}

static void weigh_add_put(struct weigh_walk *w, const struct proto_put *put)
{
    uint32_t copies = put->ignore_value ? KEPT_VALUE_COPIES : put->prev_kv;
    uint64_t lease_work = apply_revocation_work(w->apply, put->lease);
    if (lease_work > w->shape.lease_work) {
        w->shape.lease_work = lease_work;
    }
    if (put->lease && !lease_has_key(w->apply->lessor, put->lease, put->key)) {
        w->shape.leased += 2 * (MVCC_ROW_WORK + put->key.size);
    }
    w->shape.added += MVCC_ROW_WORK + 2 * put->key.size + put->value.size;
    weigh_add(w, (struct apply_span){.key = put->key,
                                     .value_copies = copies,
                                     .is_returned = put->prev_kv});
}

static void weigh_add_delete(struct weigh_walk *w, const struct proto_delete *d)
{
    weigh_add(w, (struct apply_span){.key = d->key,
                                     .end = d->end,
                                     .value_copies = d->prev_kv,
                                     .is_returned = d->prev_kv,
                                     .is_deleted = true});
}

static void weigh_add_range(struct weigh_walk *w, const struct proto_range *r)
{
    bool is_index_only = r->count_only || apply_range_is_index_only(r);
    bool reads_all = apply_range_is_filtered(r) || apply_range_is_sorted(r);
    weigh_add(w, (struct apply_span){
                     .key = r->key,
                     .end = r->end,
                     .revision = r->revision,
                     .limit = r->limit,
                     .value_copies = !is_index_only || r->end.size == 0,
                     .is_sorted = apply_range_is_sorted(r) && !r->count_only,
                     .reads_all = reads_all,
                     .is_returned = !r->count_only});
}

static void weigh_add_txn(struct weigh_walk *w, const Pb__TxnRequest *txn);

static void weigh_add_ops(struct weigh_walk *w, Pb__RequestOp *const *ops,
                          size_t count)
{
    struct proto_range range;
    struct proto_put put;
    struct proto_delete del;
    for (size_t i = 0; i < count; i++) {
        switch (ops[i]->request_case) {
        case PB__REQUEST_OP__REQUEST_REQUEST_RANGE:
            apply_range_of(ops[i]->request_range, &range);
            weigh_add_range(w, &range);
            break;
        case PB__REQUEST_OP__REQUEST_REQUEST_PUT:
            apply_put_of(ops[i]->request_put, &put);
            weigh_add_put(w, &put);
            break;
        case PB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
            apply_delete_of(ops[i]->request_delete_range, &del);
            weigh_add_delete(w, &del);
            break;
        case PB__REQUEST_OP__REQUEST_REQUEST_TXN:
            w->level++;
            weigh_add_txn(w, ops[i]->request_txn);
            w->level--;
            break;
        default:
            break;
        }
    }
}

static void weigh_add_txn(struct weigh_walk *w, const Pb__TxnRequest *txn)
{
    w->shape.work += MVCC_ROW_WORK;
    for (size_t i = 0; i < txn->n_compare; i++) {
        const Pb__Compare *c = txn->compare[i];
        weigh_add(w, (struct apply_span){.key = proto_slice(c->key),
                                         .end = proto_slice(c->range_end),
                                         .value_copies =
                                             apply_compare_reads_record(c)});
    }
    weigh_add_ops(w, txn->success, txn->n_success);
    weigh_add_ops(w, txn->failure, txn->n_failure);
}

static struct apply_shape weigh_walk(const struct apply *a,
                                     const struct apply_write *write,
                                     struct apply_span *spans)
{
    struct weigh_walk w = {.apply = a,
                           .is_memory_only = write->is_memory_only,
                           .shape.work = REQUEST_COPIES * write->message.size,
                           .spans = spans};
    if (write->put) {
        weigh_add_put(&w, write->put);
    } else if (write->del) {
        weigh_add_delete(&w, write->del);
    } else if (write->txn) {
        weigh_add_txn(&w, write->txn);
    }
    w.shape.memory = w.shape.work;
    if (write->revoked_lease) {
        w.shape.work +=
            MVCC_ROW_WORK + apply_revocation_work(a, write->revoked_lease);
        w.shape.memory += apply_revocation_memory(a, write->revoked_lease);
    }
    return w.shape;
}

struct apply_shape apply_shape_of(const struct apply *a,
                                  const struct apply_write *w)
{
    return weigh_walk(a, w, NULL);
}

/* ---- the depth ---- */

/* At the same key, ranges end, then spans begin, then single keys end. */
enum weigh_edge_kind { EDGE_RANGE_END, EDGE_BEGIN, EDGE_KEY_END };

struct weigh_edge {
    struct slice key;
    enum weigh_edge_kind kind;
};

static int weigh_edge_order(const void *first, const void *second)
{
    const struct weigh_edge *a = first, *b = second;
    int order = slice_cmp(a->key, b->key);
    return order ? order : (int)a->kind - (int)b->kind;
}

static uint32_t weigh_depth(const struct apply_span *spans, uint32_t count)
{
    struct weigh_edge *edges =
        mem_alloc((2 * (size_t)count + 1) * sizeof *edges);
    size_t n = 0;
    for (const struct apply_span *s = spans; s < spans + count; s++) {
        bool is_open = s->end.size == 1 && s->end.data[0] == 0;
        if (s->end.size == 0) {
            edges[n++] = (struct weigh_edge){s->key, EDGE_KEY_END};
        } else if (slice_cmp(s->key, s->end) < 0 && !is_open) {
            edges[n++] = (struct weigh_edge){s->end, EDGE_RANGE_END};
        } else if (!is_open) {
            continue;
        }
        edges[n++] = (struct weigh_edge){s->key, EDGE_BEGIN};
    }
    qsort(edges, n, sizeof *edges, weigh_edge_order);
    uint32_t depth = 0, most = 0;
    for (size_t i = 0; i < n; i++) {
        depth = edges[i].kind == EDGE_BEGIN ? depth + 1 : depth - 1;
        most = depth > most ? depth : most;
    }
    free(edges);
    return most;
}

/* ---- the store ---- */

struct weigh_step {
    struct mvcc *m;
    struct apply_weighing *weighing;
    struct apply_span *span;
    uint64_t end_work; /* the step ends at this mvcc_work() */
    bool is_cut;
    int err;
};

static bool weigh_continue(struct weigh_step *s, struct slice key, size_t bytes)
{
    if (s->span->end.size && (mvcc_work(s->m) >= s->end_work ||
                              mvcc_time_slice_is_over(s->m, bytes))) {
        s->is_cut = true;
        s->err = apply_continue_after(&s->weighing->from, key);
    }
    return !s->is_cut;
}

static bool weigh_skip(void *ctx, struct slice key)
{
    struct weigh_step *s = ctx;
    s->weighing->work += MVCC_ROW_WORK + key.size;
    s->weighing->history_work += MVCC_ROW_WORK + key.size;
    return weigh_continue(s, key, 0);
}

static bool weigh_visit(void *ctx, const struct mvcc_kv *kv)
{
    struct weigh_step *s = ctx;
    struct apply_span *span = s->span;
    uint64_t row = MVCC_ROW_WORK + kv->key.size;
    uint64_t size = span->value_copies ? kv->encoded.size : kv->key.size;
    span->sum += size + WEIGH_RESPONSE_ROW;
    span->largest = size > span->largest ? size : span->largest;
    uint64_t each = span->largest + WEIGH_RESPONSE_ROW;
    bool is_limited =
        span->limit > 0 && (uint64_t)span->limit <= span->sum / each;
    uint64_t more =
        (is_limited ? (uint64_t)span->limit * each : span->sum) - span->counted;
    span->counted += more;
    s->weighing->work +=
        row + (span->is_deleted ? row : 0) +
        span->value_copies *
            (span->reads_all ? size + WEIGH_RESPONSE_ROW : more);
    if (span->is_deleted) {
        s->weighing->memory +=
            kv->lease ? MVCC_TOMBSTONE_BYTES - TOMBSTONE_RECORD_BYTES
                      : MVCC_TOMBSTONE_BYTES + kv->key.size;
    } else if (span->is_sorted) {
        s->weighing->memory += sizeof *kv + kv->key.size;
    } else if (span->value_copies == KEPT_VALUE_COPIES) {
        s->weighing->memory += (KEPT_VALUE_COPIES - 1) * more;
    }
    if (span->is_returned) {
        s->weighing->bytes += more;
        s->weighing->work += more * span->level / MOVE_DIVISOR;
    }
    return weigh_continue(s, kv->key, kv->encoded.size);
}

void apply_weigh_begin(const struct apply *a, const struct apply_write *w,
                       const struct apply_shape *shape,
                       struct apply_weighing *ret)
{
    uint32_t count = shape->span_count;
    *ret = (struct apply_weighing){
        .spans = mem_alloc((count + 1) * sizeof *ret->spans), .count = count};
    weigh_walk(a, w, ret->spans);
    ret->depth = weigh_depth(ret->spans, count);
    buf_init(&ret->from, APPLY_BODY_BYTES_MAX);
}

int apply_weigh_step(struct mvcc *m, struct apply_weighing *g)
{
    struct weigh_step s = {
        .m = m, .weighing = g, .end_work = mvcc_work(m) + APPLY_STEP_WORK};
    mvcc_time_slice_begin(m);
    while (g->at < g->count && !s.is_cut && mvcc_work(m) < s.end_work) {
        struct apply_span *span = s.span = &g->spans[g->at];
        /* A future revision may exist when the write is applied. */
        const struct mvcc_range range = {
            .key = g->from.size ? buf_slice(&g->from) : span->key,
            .end = span->end,
            .revision =
                mvcc_check_revision(m, span->revision) ? 0 : span->revision,
            .keys_only = span->value_copies == 0,
            .sizes_only = true,
            .continues = g->from.size > 0,
            .skip = weigh_skip,
        };
        uint64_t sorted = mvcc_sorting_work(m);
        uint64_t skipped = mvcc_skipping_work(m);
        int err = mvcc_range(m, &range, weigh_visit, &s, NULL);
        g->work += mvcc_skipping_work(m) - skipped;
        /* The first span is exempt, so that such keys can always be deleted. */
        g->work += g->at ? mvcc_sorting_work(m) - sorted : 0;
        if (err || s.err) {
            return err ? err : s.err;
        }
        if (!s.is_cut) {
            g->from.size = 0;
            g->at++;
        }
    }
    return 0;
}

void apply_weigh_end(struct apply_weighing *g)
{
    free(g->spans);
    buf_release(&g->from);
    *g = (struct apply_weighing){0};
}

/* ---- committed entries ---- */

static void weigh_note_lease(void *write, int64_t lease)
{
    ((struct apply_write *)write)->revoked_lease = lease;
}

uint64_t apply_entry_memory(const struct apply *a, struct slice data)
{
    struct apply_write w = {.is_memory_only = true};
    struct proto_delete del;
    Pb__TxnRequest *txn = NULL;
    uint32_t kind = apply_kind(data, &w.message);
    if (kind == ENTRY_DELETE_RANGE &&
        proto_decode_delete(w.message, &del) == 0) {
        w.del = &del;
    } else if (kind == ENTRY_TXN &&
               apply_txn_depth(w.message) <= APPLY_TXN_DEPTH_MAX) {
        w.txn = txn =
            pb__txn_request__unpack(NULL, w.message.size, w.message.data);
    } else if (kind == ENTRY_LEASE_REVOKE) {
        apply_each_lease(data, weigh_note_lease, &w);
    }
    const struct apply_shape shape = apply_shape_of(a, &w);
    struct apply_weighing g;
    apply_weigh_begin(a, &w, &shape, &g);
    /* Applying the entry will report an error of the store. */
    while (g.at < g.count && apply_weigh_step(*a->mvcc, &g) == 0) {
    }
    uint64_t bytes = shape.memory + g.memory;
    apply_weigh_end(&g);
    pb__txn_request__free_unpacked(txn, NULL);
    return bytes;
}
