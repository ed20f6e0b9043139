/* Encodes the greedy tenant's requests for the current data set. Sizes are
 * drawn from a logarithmic scale, so that some requests are just below each
 * limit of the node, wherever it is. */
#include <stdio.h>

#include "greedy.h"
#include "proto/keys.pb-c.h"

enum {
    OPS_MAX = 128, /* the default of --max-txn-ops */
    /* Range, DeleteRange and WatchCreate have their keys in these fields. */
    KEY = 1,
    RANGE_END = 2,
};

struct data_set data;

static void add_padding(struct buf *b, uint64_t size)
{
    buf_reserve(b, size);
    memset(b->data + b->size, 'x', size);
    b->size += size;
}

/* The store keeps padding in a few bytes, and noise at its full size. */
static void add_value(struct buf *b, uint64_t index)
{
    struct rng noise = {index};
    size_t start = b->size;
    add_padding(b, data.value_bytes);
    for (size_t at = start; data.is_noise && at + 8 <= b->size; at += 8) {
        memcpy(b->data + at, &(uint64_t){rng_next(&noise)}, 8);
    }
}

static void add_key_text(struct buf *b, uint64_t index)
{
    buf_printf(b, GREEDY_PREFIX "%lu/", (unsigned long)data.id);
    add_padding(b, data.shared_bytes);
    buf_printf(b, "%07lu", (unsigned long)index);
    add_padding(b, data.tail_bytes);
}

void add_key(struct buf *b, uint32_t field, uint64_t index)
{
    size_t mark;
    proto_begin(b, field, &mark);
    add_key_text(b, index);
    proto_end(b, mark);
}

/* An upper bound for a key and the fields around it. */
static uint64_t key_bytes(void)
{
    return data.shared_bytes + data.tail_bytes + 64;
}

uint64_t span_bytes(void)
{
    return 2 * (data.shared_bytes + data.tail_bytes) + 100;
}

/* Adds a range of about count / 2^shift keys. With 0 it is the whole prefix, or
 * open-ended. */
static void add_span(struct buf *b, struct rng *r, uint64_t shift,
                     uint32_t key_field, uint32_t end_field)
{
    if (shift == 0) {
        proto_add_bytes(b, key_field, slice_str(GREEDY_PREFIX));
        proto_add_bytes(b, end_field,
                        PICK(r, 0, 1) ? slice_str(GREEDY_END)
                                      : slice_of("", 1));
        return;
    }
    uint64_t count = 1 + (data.count >> shift);
    uint64_t first = PICK(r, 0, 1) * rng_below(r, data.count - count + 1);
    add_key(b, key_field, first);
    add_key(b, end_field, first + count);
}

static uint64_t draw_shift(struct rng *r)
{
    return PICK(r, 0, 0, 0, 1, 1, 2, 3, 5, 8);
}

static uint64_t draw_old_revision(struct rng *r)
{
    return data.first_revision +
           rng_below(r, data.revision - data.first_revision + 1);
}

static void requests_add_put(struct buf *b, uint64_t index, bool ignores_value,
                             bool wants_previous)
{
    add_key(b, PUT_REQUEST_KEY, index % data.count);
    if (!ignores_value) {
        size_t mark;
        proto_begin(b, PUT_REQUEST_VALUE, &mark);
        add_value(b, index);
        proto_end(b, mark);
    }
    proto_add_u64(b, PUT_REQUEST_LEASE, data.is_leased ? data.lease : 0);
    proto_add_u64(b, PUT_REQUEST_PREV_KV, wants_previous);
    proto_add_u64(b, PUT_REQUEST_IGNORE_VALUE, ignores_value);
}

static void add_range(struct buf *b, struct rng *r, uint64_t shift)
{
    add_span(b, r, shift, KEY, RANGE_END);
    proto_add_u64(b, RANGE_REQUEST_LIMIT, PICK(r, 0, 0, 0, 1, 500));
    proto_add_u64(b, RANGE_REQUEST_REVISION,
                  PICK(r, 0, 0, 1) * draw_old_revision(r));
    proto_add_u64(b, RANGE_REQUEST_SERIALIZABLE, PICK(r, 0, 1));
    proto_add_u64(b, RANGE_REQUEST_KEYS_ONLY, PICK(r, 0, 0, 0, 1));
    proto_add_u64(b, RANGE_REQUEST_COUNT_ONLY, PICK(r, 0, 0, 0, 0, 1));
}

static void add_order(struct buf *b, struct rng *r)
{
    if (PICK(r, 0, 1)) {
        proto_add_u64(b, RANGE_REQUEST_SORT_ORDER, 1 + rng_below(r, 2));
        proto_add_u64(b, RANGE_REQUEST_SORT_TARGET, rng_below(r, 5));
    }
}

/* With a filter that matches no key, much work yields a small response. */
static void add_revision_filter(struct buf *b, struct rng *r)
{
    proto_add_u64(b, RANGE_REQUEST_MAX_MOD_REVISION, PICK(r, 0, 0, 1));
}

struct marks op_begin(struct buf *b, uint32_t branch, uint32_t request)
{
    struct marks m;
    proto_begin(b, branch, &m.op);
    proto_begin(b, request, &m.request);
    return m;
}

void op_end(struct buf *b, struct marks m)
{
    proto_end(b, m.request);
    proto_end(b, m.op);
}

/* ---- many puts in one Txn ---- */

static uint64_t puts_that_fit(uint64_t value_bytes)
{
    uint64_t count = REQUEST_BYTES_MAX / (key_bytes() + value_bytes);
    count = count < data.count ? count : data.count;
    return count < 4096 ? count : 4096;
}

uint64_t keys_per_fill(void)
{
    return puts_that_fit(data.value_bytes);
}

/* A nested Txn may have the operations that its parents leave, so 64 times 64
 * puts is the most for two levels. */
static void add_puts(struct buf *b, uint64_t first, uint64_t count,
                     bool ignores_value, bool wants_previous)
{
    for (uint64_t i = 0; i < count;) {
        struct marks txn =
            op_begin(b, TXN_REQUEST_SUCCESS, REQUEST_OP_REQUEST_TXN);
        do {
            struct marks put =
                op_begin(b, TXN_REQUEST_SUCCESS, REQUEST_OP_REQUEST_PUT);
            requests_add_put(b, first + i, ignores_value, wants_previous);
            op_end(b, put);
        } while (++i < count && i % 64);
        op_end(b, txn);
    }
}

void encode_fill(struct buf *b, struct rng *r, uint64_t index)
{
    add_puts(b, index * keys_per_fill(), keys_per_fill(), false, false);
}

void encode_rewrite(struct buf *b, struct rng *r, uint64_t index)
{
    uint64_t count = 1 + ((puts_that_fit(0) - 1) >> draw_shift(r));
    add_puts(b, index * count, count, true, PICK(r, 0, 1));
}

/* ---- deep and wide Txns ---- */

struct txn_plan {
    uint64_t width, shift;
    uint32_t request; /* The kind of the innermost operations; 0: there are only
                         comparisons. */
    bool has_compares;
};

static void requests_add_txn(struct buf *b, struct rng *r,
                             const struct txn_plan *p, uint64_t depth)
{
    for (uint64_t i = 0; i < p->width; i++) {
        if (b->size + 4 * key_bytes() > REQUEST_BYTES_MAX) {
            return;
        }
        if (p->has_compares || !p->request) {
            /* It holds for every key, so that all of them are read. */
            size_t mark;
            proto_begin(b, TXN_REQUEST_COMPARE, &mark);
            proto_add_u64(b, COMPARE_RESULT, 3 /* NOT_EQUAL */);
            proto_add_u64(b, COMPARE_TARGET, PICK(r, 2, 3) /* MOD, VALUE */);
            add_span(b, r, p->shift, COMPARE_KEY, COMPARE_RANGE_END);
            proto_add_bytes(b, COMPARE_VALUE, slice_str("y"));
            proto_end(b, mark);
        }
        uint32_t request = depth > 1 ? REQUEST_OP_REQUEST_TXN : p->request;
        if (!request) {
            continue;
        }
        struct marks m = op_begin(b, TXN_REQUEST_SUCCESS, request);
        if (depth > 1) {
            requests_add_txn(b, r, p, depth - 1);
        } else if (request == REQUEST_OP_REQUEST_RANGE) {
            add_range(b, r, p->shift);
            add_order(b, r);
        } else {
            add_span(b, r, p->shift, KEY, RANGE_END);
            proto_add_u64(b, DELETE_RANGE_REQUEST_PREV_KV, PICK(r, 0, 1));
        }
        op_end(b, m);
    }
}

/* Leaves room for one more operation. */
static void add_drawn_txn(struct buf *b, struct rng *r, uint32_t request)
{
    uint64_t depth = PICK(r, 1, 1, 1, 2, 3, 12, OPS_MAX - 1);
    struct txn_plan p = {.request = request};
    p.width = 1 + (((OPS_MAX - 1) / depth - 1) >> PICK(r, 0, 0, 2, 4, 6));
    p.shift = PICK(r, 0, 0, 1, 3, 5, 7, 10, 13, 20);
    p.has_compares = PICK(r, 0, 1);
    requests_add_txn(b, r, &p, depth);
}

void encode_reading_txn(struct buf *b, struct rng *r, uint64_t index)
{
    add_drawn_txn(b, r, PICK(r, 0, REQUEST_OP_REQUEST_RANGE));
}

void encode_writing_txn(struct buf *b, struct rng *r, uint64_t index)
{
    /* Deletions are rare, because they leave nothing to read for the others. */
    if (rng_below(r, 6) == 0) {
        add_drawn_txn(b, r, REQUEST_OP_REQUEST_DELETE_RANGE);
        return;
    }
    struct marks m = op_begin(b, TXN_REQUEST_SUCCESS, REQUEST_OP_REQUEST_PUT);
    proto_add_bytes(b, PUT_REQUEST_KEY, slice_str(GREEDY_PREFIX "written"));
    op_end(b, m);
    encode_reading_txn(b, r, index);
}

/* Both branches of each level have `width` operations. */
static void add_tree_of_puts(struct buf *b, uint64_t width, uint64_t depth,
                             uint64_t *index)
{
    for (uint64_t i = 0; i < 2 * width; i++) {
        if (b->size + 4096 + key_bytes() > REQUEST_BYTES_MAX ||
            *index == data.count) {
            return;
        }
        struct marks m = op_begin(
            b, i < width ? TXN_REQUEST_SUCCESS : TXN_REQUEST_FAILURE,
            depth > 1 ? REQUEST_OP_REQUEST_TXN : REQUEST_OP_REQUEST_PUT);
        if (depth > 1) {
            add_tree_of_puts(b, width, depth - 1, index);
        } else {
            add_key(b, PUT_REQUEST_KEY, (*index)++);
        }
        op_end(b, m);
    }
}

/* As many puts as fit into a request, inside as many levels as are left. */
void encode_tall_txn(struct buf *b, struct rng *r, uint64_t index)
{
    enum { WIDTH = 9, DEPTH = 4 };
    struct marks levels[OPS_MAX - WIDTH * DEPTH];
    uint64_t count = PICK(r, 0, 1, 1) * (sizeof levels / sizeof *levels);
    for (uint64_t i = 0; i < count; i++) {
        levels[i] = op_begin(b, TXN_REQUEST_SUCCESS, REQUEST_OP_REQUEST_TXN);
    }
    add_tree_of_puts(b, WIDTH, DEPTH, &(uint64_t){0});
    while (count-- > 0) {
        op_end(b, levels[count]);
    }
}

/* ---- other requests ---- */

void encode_put(struct buf *b, struct rng *r, uint64_t index)
{
    bool ignores_value = PICK(r, 0, 1);
    requests_add_put(b, index, ignores_value, PICK(r, 0, 1));
}

/* The key is the quiet tenant's, so the entry stores nothing. */
void encode_denied_put(struct buf *b, struct rng *r, uint64_t index)
{
    size_t mark;
    proto_add_bytes(b, PUT_REQUEST_KEY, slice_str(QUIET_PREFIX "denied"));
    proto_begin(b, PUT_REQUEST_VALUE, &mark);
    add_value(b, index);
    proto_end(b, mark);
}

void encode_range(struct buf *b, struct rng *r, uint64_t index)
{
    add_range(b, r, draw_shift(r));
    add_order(b, r);
}

void encode_stream(struct buf *b, struct rng *r, uint64_t index)
{
    add_range(b, r, draw_shift(r));
}

/* A scan covers the whole prefix. Its request is short, so thousands of them
 * fit into a tenant's memory. */
void encode_scan(struct buf *b, struct rng *r, uint64_t index)
{
    add_range(b, r, 0);
    add_order(b, r);
    add_revision_filter(b, r);
}

/* RangeStream accepts a sort target, but neither a sort order nor a filter. */
void encode_stream_scan(struct buf *b, struct rng *r, uint64_t index)
{
    add_range(b, r, 0);
    proto_add_u64(b, RANGE_REQUEST_SORT_TARGET, PICK(r, 0, 0, 0, 3, 4));
}

/* The Txn's response is small, so no memory limit ends the call. */
void encode_scanning_txn(struct buf *b, struct rng *r, uint64_t index)
{
    uint32_t field =
        PICK(r, RANGE_REQUEST_COUNT_ONLY, RANGE_REQUEST_MAX_MOD_REVISION);
    for (uint64_t n = PICK(r, 2, 16, OPS_MAX); n > 0; n--) {
        struct marks m =
            op_begin(b, TXN_REQUEST_SUCCESS, REQUEST_OP_REQUEST_RANGE);
        add_span(b, r, 0, KEY, RANGE_END);
        proto_add_u64(b, field, 1);
        op_end(b, m);
    }
}

/* Puts a key of 1 MB among the data set, where no range expects it. */
void encode_long_key(struct buf *b, struct rng *r, uint64_t index)
{
    size_t mark;
    proto_begin(b, PUT_REQUEST_KEY, &mark);
    add_key_text(b, at_most(index * 9, data.count - 1));
    add_padding(b, 1000000);
    proto_end(b, mark);
}

void encode_delete(struct buf *b, struct rng *r, uint64_t index)
{
    add_span(b, r, draw_shift(r), KEY, RANGE_END);
    proto_add_u64(b, DELETE_RANGE_REQUEST_PREV_KV, PICK(r, 0, 1, 1));
}

void encode_watch(struct buf *b, struct rng *r, uint64_t index)
{
    size_t mark;
    proto_begin(b, WATCH_REQUEST_CREATE_REQUEST, &mark);
    add_span(b, r, draw_shift(r), KEY, RANGE_END);
    proto_add_u64(b, WATCH_CREATE_REQUEST_START_REVISION,
                  PICK(r, 0, 1) * draw_old_revision(r));
    proto_add_u64(b, WATCH_CREATE_REQUEST_PREV_KV, PICK(r, 0, 1, 1));
    proto_add_u64(b, WATCH_CREATE_REQUEST_FRAGMENT, PICK(r, 0, 1));
    proto_end(b, mark);
}

/* For LeaseTimeToLive, which lists the keys, and for LeaseRevoke, which ignores
 * the second field. */
void encode_lease(struct buf *b, struct rng *r, uint64_t index)
{
    proto_add_u64(b, LEASE_TIME_TO_LIVE_REQUEST_ID, data.lease);
    proto_add_u64(b, LEASE_TIME_TO_LIVE_REQUEST_KEYS, 1);
}

/* Every key under the name counts as an earlier holder of the lock, so a call
 * with the name of the data set searches it and then waits. */
void encode_lock(struct buf *b, struct rng *r, uint64_t index)
{
    size_t mark;
    proto_begin(b, LOCK_REQUEST_NAME, &mark);
    buf_printf(b, GREEDY_PREFIX "%lu", (unsigned long)data.id);
    if (index % 8 == 0) {
        buf_printf(b, "-free-%lu", (unsigned long)index);
    }
    proto_end(b, mark);
    proto_add_u64(b, LOCK_REQUEST_LEASE, data.lease);
}

/* Each stream watches a key of its own, so no event is shared. */
void encode_key_watch(struct buf *b, struct rng *r, uint64_t index)
{
    size_t mark;
    proto_begin(b, WATCH_REQUEST_CREATE_REQUEST, &mark);
    add_key(b, KEY, index % data.count);
    proto_add_u64(b, WATCH_CREATE_REQUEST_PREV_KV, 1);
    proto_end(b, mark);
}

/* Many watchers of the whole data set, each with a range of its own. */
void encode_crowded_watch(struct buf *b, struct rng *r, uint64_t index)
{
    char end[32];
    size_t mark;
    snprintf(end, sizeof end, GREEDY_END "%lu",
             (unsigned long)rng_below(r, 5000));
    proto_begin(b, WATCH_REQUEST_CREATE_REQUEST, &mark);
    proto_add_bytes(b, KEY, slice_str(GREEDY_PREFIX));
    proto_add_bytes(b, RANGE_END, slice_str(end));
    proto_add_u64(b, WATCH_CREATE_REQUEST_PREV_KV, PICK(r, 0, 1));
    proto_end(b, mark);
}

/* For Leader and Observe, to which the data set is a queue of candidates. Some
 * names are long instead. */
void encode_leader(struct buf *b, struct rng *r, uint64_t index)
{
    size_t mark;
    proto_begin(b, LEADER_REQUEST_NAME, &mark);
    buf_printf(b, GREEDY_PREFIX "%lu", (unsigned long)data.id);
    add_padding(b, index % 4 == 3 ? ELECTION_BYTES_MAX : 0);
    proto_end(b, mark);
}

/* All candidates wait behind the data set, and share one key. */
void encode_campaign(struct buf *b, struct rng *r, uint64_t index)
{
    size_t mark;
    encode_leader(b, r, index);
    proto_add_u64(b, CAMPAIGN_REQUEST_LEASE, data.lease);
    proto_begin(b, CAMPAIGN_REQUEST_VALUE, &mark);
    add_padding(b, index % 4 == 3 ? 0 : ELECTION_BYTES_MAX);
    proto_end(b, mark);
}

/* For Keys/List, with a search for a long part of a name. */
void encode_key_list(struct buf *b, struct rng *r, uint64_t index)
{
    Pbk__ListRequest rq = PBK__LIST_REQUEST__INIT;
    struct buf part = BUF_INIT(SIZE_MAX);
    add_padding(&part, 1 + data.shared_bytes / 2);
    buf_append_byte(&part, '0');
    rq.key = proto_binary(slice_str(GREEDY_PREFIX));
    rq.range_end = proto_binary(slice_str(GREEDY_END));
    rq.contains = proto_binary(slice_of(part.data, PICK(r, 0, part.size)));
    rq.largest = PICK(r, 0, 1);
    buf_reserve(b, pbk__list_request__get_packed_size(&rq));
    b->size += pbk__list_request__pack(&rq, b->data + b->size);
    buf_release(&part);
}

/* Decoded, these take many times their size. */
void encode_unknown_fields(struct buf *b, struct rng *r, uint64_t index)
{
    for (uint64_t size = REQUEST_BYTES_MAX >> PICK(r, 0, 0, 3, 8);
         b->size < size;) {
        proto_add_u64(b, 15, 1);
    }
}
