/*
 * A read-only Txn: the comparisons, then the ranges of one branch, all at one
 * revision. Long ones are read in slices. Ranges are read by the I/O thread of
 * the client's connection if it has one; single keys are read on the loop,
 * which costs less than handing them over.
 *
 * The answer: TxnResponse{header, succeeded, ResponseOp{RangeResponse{header,
 * kvs ..., more, count}} ...}
 */
#include "base/clock.h"
#include "internal.h"
#include "proto/proto.h"

enum { RANGE_HEAD_BYTES_MAX = 6 * VARINT_SIZE_MAX };

/* Encodes the responses of a branch's ranges; on the loop or an I/O thread. */
struct answer {
    struct apply_range_job *jobs;
    size_t count, at;
    int64_t revision;
    struct api_parts *parts;
    struct buf *body;
    size_t mark; /* offset in `body` of the current range's response */
    bool has_begun;
    /* The current range is long: parts->items[head] is reserved for its head,
     * and the parts had `before` bytes when it began. */
    bool is_long;
    size_t head;
    size_t before;
};

struct txn_read {
    struct api_call base;
    const Pb__TxnRequest *txn;
    uint64_t auth_revision; /* at the start */
    int64_t revision;       /* revision that all comparisons and ranges read */
    struct apply_compare_job compares;
    struct answer answer;
    struct api_parts parts;
    /* For a sorted range; NULL: read the store itself. */
    struct mvcc_view *view;
};

/* ---- the answer ---- */
/* Encodes ResponseOp{RangeResponse{header}} up to the `size` bytes that follow
 * the header. */
static size_t api_txn_read_head_of(int64_t revision, size_t size,
                                   uint8_t to[RANGE_HEAD_BYTES_MAX])
{
    uint8_t fields[2 * VARINT_SIZE_MAX];
    uint8_t *end =
        proto_u64(fields, RESPONSE_HEADER_REVISION, (uint64_t)revision);
    struct slice header = slice_of(fields, (size_t)(end - fields));
    size_t range = proto_head_size(RANGE_RESPONSE_HEADER, header.size) +
                   header.size + size;
    size_t op = proto_head_size(RESPONSE_OP_RESPONSE_RANGE, range) + range;
    uint8_t *at = proto_head(to, TXN_RESPONSE_RESPONSES, op);
    at = proto_head(at, RESPONSE_OP_RESPONSE_RANGE, range);
    at = proto_copy(proto_head(at, RANGE_RESPONSE_HEADER, header.size), header);
    return (size_t)(at - to);
}

/* Moves the responses of earlier ranges from the body to the parts, and
 * reserves the next part for the head of this range. */
static void api_txn_read_begin_parts(struct answer *t)
{
    struct buf *body = t->body;
    struct slice earlier =
        slice_of(body->data + API_BODY_ROOM, t->mark - API_BODY_ROOM);
    if (earlier.size) {
        api_parts_take(t->parts, bytes_copy(earlier));
        memmove(body->data + API_BODY_ROOM, body->data + t->mark,
                body->size - t->mark);
        body->size -= earlier.size;
    }
    t->is_long = true;
    t->head = t->parts->count;
    t->before = t->parts->size;
    api_parts_take(t->parts, NULL);
}

static int txn_read_end_range(struct answer *t)
{
    uint8_t head[RANGE_HEAD_BYTES_MAX];
    apply_range_end(&t->jobs[t->at++]);
    if (t->is_long) {
        t->is_long = false;
        int err = api_parts_add(t->parts, t->body);
        size_t size =
            api_txn_read_head_of(t->revision, t->parts->size - t->before, head);
        api_parts_fill(t->parts, t->head, bytes_copy(slice_of(head, size)));
        return err;
    }
    size_t made = t->body->size - t->mark;
    size_t size = api_txn_read_head_of(t->revision, made, head);
    int err = buf_reserve(t->body, size);
    if (err == 0) {
        uint8_t *at = t->body->data + t->mark;
        memmove(at + size, at, made);
        memcpy(at, head, size);
        t->body->size += size;
    }
    return err;
}

static int api_txn_read_range(struct answer *t, struct mvcc *m)
{
    struct apply_range_job *job = &t->jobs[t->at];
    if (t->is_long) {
        return api_parts_step(m, t->parts, job, t->body);
    }
    t->mark = t->body->size;
    int err = apply_range_step(m, job, t->body);
    if (err == 0 && !job->done) {
        api_txn_read_begin_parts(t);
    }
    return err;
}

/* Reads one slice: several short ranges, or a part of a long one. The first one
 * is short, because many Txns may have to wait after it. */
static int api_txn_read_slice(struct answer *t, struct mvcc *m, bool *ret_done)
{
    int64_t seen = 0;
    size_t before = t->body->size;
    size_t most = t->has_begun ? API_SLICE_BYTES : APPLY_STEP_BYTES;
    uint64_t end_ms = clock_rough_ms() + API_SLICE_MS;
    t->has_begun = true;
    while (t->at < t->count && seen < APPLY_STEP_KEYS &&
           clock_rough_ms() <= end_ms && t->body->size - before < most) {
        const struct apply_range_job *job = &t->jobs[t->at];
        bool was_long = t->is_long;
        int err = api_txn_read_range(t, m);
        seen += job->seen;
        if (err || !job->done) {
            return err;
        }
        err = txn_read_end_range(t);
        if (err || was_long) {
            *ret_done = t->at == t->count;
            return err;
        }
    }
    *ret_done = t->at == t->count;
    return 0;
}

static void txn_read_end_answer(struct answer *t)
{
    for (; t->at < t->count; t->at++) {
        apply_range_end(&t->jobs[t->at]);
    }
}

/* ---- on the I/O thread of the connection ---- */
struct txn_handover {
    struct api_handover base;
    struct answer answer;
    bool holds;
    bool has_begun;
};

static int txn_read_handover_step(struct api_handover *w, struct mvcc *m,
                                  bool *ret_done)
{
    struct txn_handover *t = container_of(w, struct txn_handover, base);
    int err = t->has_begun
                  ? 0
                  : proto_add_u64(&w->body, TXN_RESPONSE_SUCCEEDED, t->holds);
    t->has_begun = true;
    return err ? err : api_txn_read_slice(&t->answer, m, ret_done);
}

static void txn_read_handover_release(struct api_handover *w)
{
    txn_read_end_answer(&container_of(w, struct txn_handover, base)->answer);
}

/* A view of all ranges at the Txn's revision. NULL: a range names another
 * revision, or all are single keys. */
static struct mvcc_view *txn_read_new_view(const struct txn_read *t, int thread)
{
    const struct answer *n = &t->answer;
    struct arena *arena = grpc_call_arena(t->base.call);
    struct mvcc_span *spans = arena_alloc(arena, n->count * sizeof *spans);
    bool is_any_long = false;
    for (size_t i = 0; i < n->count; i++) {
        const struct proto_range *r = &n->jobs[i].range;
        if (r->revision != t->revision) {
            return NULL;
        }
        spans[i] = (struct mvcc_span){r->key, r->end};
        is_any_long |= r->end.size > 0;
    }
    const struct mvcc_view_config of = {
        .spans = spans,
        .span_count = n->count,
        .revision = t->revision,
        .thread = (uint32_t)thread,
    };
    return is_any_long ? mvcc_view_new(*t->base.api->mvcc, arena, &of) : NULL;
}

static bool api_txn_read_hand_over(struct txn_read *t)
{
    int thread = grpc_call_thread(t->base.call);
    struct mvcc_view *view =
        thread >= 0 && t->answer.count ? txn_read_new_view(t, thread) : NULL;
    if (view == NULL) {
        return false;
    }
    struct txn_handover *w =
        arena_zalloc(grpc_call_arena(t->base.call), sizeof *w);
    api_handover_init(&w->base);
    w->base.view = view;
    w->base.read = txn_read_handover_step;
    w->base.release = txn_read_handover_release;
    w->holds = t->compares.holds;
    w->answer = t->answer;
    w->answer.parts = &w->base.parts;
    w->answer.body = &w->base.body;
    for (size_t i = 0; i < w->answer.count; i++) {
        w->answer.jobs[i].lasts = true;
    }
    t->answer.count = 0;
    api_handover_begin(t->base.api, t->base.call, &w->base, t->revision);
    return true;
}

/* ---- on the loop ---- */
static void api_txn_read_begin(struct txn_read *t)
{
    t->revision = mvcc_revision(*t->base.api->mvcc);
    apply_compare_begin(&t->compares, t->revision);
    api_body_begin(&t->base.out.body);
}

static void api_txn_read_release_all(struct txn_read *t)
{
    txn_read_end_answer(&t->answer);
    apply_compare_end(&t->compares);
    mvcc_view_free(t->view);
    t->view = NULL;
    api_parts_release(&t->parts);
}

static void api_txn_read_release(struct api_call *c)
{
    api_txn_read_release_all(container_of(c, struct txn_read, base));
}

/* In a Txn only revision 0 means the current one. Any other is taken literally,
 * so a negative one counts as compacted, except -1 if nothing was ever
 * compacted. */
static int txn_read_begin_range(struct txn_read *t,
                                const Pb__RangeRequest *asked)
{
    struct mvcc *m = *t->base.api->mvcc;
    struct proto_range range;
    apply_range_of(asked, &range);
    if (range.revision < mvcc_compact_revision(m) && range.revision != 0) {
        return ERR_COMPACTED;
    }
    range.revision = range.revision > 0 ? range.revision : t->revision;
    int err = apply_range_begin(m, &range, &t->answer.jobs[t->answer.count]);
    t->answer.count += err == 0;
    return err;
}

static int txn_read_begin_ranges(struct txn_read *t)
{
    bool holds = t->compares.holds;
    Pb__RequestOp **ops = holds ? t->txn->success : t->txn->failure;
    size_t count = holds ? t->txn->n_success : t->txn->n_failure;
    t->answer = (struct answer){
        .jobs = arena_alloc(grpc_call_arena(t->base.call),
                            count * sizeof *t->answer.jobs),
        .revision = t->revision,
        .parts = &t->parts,
        .body = &t->base.out.body,
    };
    int err = 0;
    for (size_t i = 0; i < count && err == 0; i++) {
        err = txn_read_begin_range(t, ops[i]->request_range);
    }
    return err;
}

/* Evaluates the comparisons and begins the ranges of one branch. *ret_over: an
 * I/O thread has taken over the call. */
static int api_txn_read_choose(struct txn_read *t, bool *ret_over)
{
    struct mvcc *m = *t->base.api->mvcc;
    mvcc_ops_begin(m);
    int err = apply_compare_step(m, t->txn, &t->compares);
    if (err || !t->compares.done) {
        return err;
    }
    err = txn_read_begin_ranges(t);
    mvcc_ops_end(m);
    if (err) {
        return err;
    }
    *ret_over = api_txn_read_hand_over(t);
    return *ret_over ? 0
                     : proto_add_u64(t->answer.body, TXN_RESPONSE_SUCCEEDED,
                                     t->compares.holds);
}

static int txn_read_on_loop(struct txn_read *t, bool *ret_done)
{
    struct api *a = t->base.api;
    struct answer *n = &t->answer;
    int err = 0;
    bool is_sorted = n->is_long && n->jobs[n->at].lasts;
    if (is_sorted && t->view == NULL) {
        err = api_view_on_loop(a, t->base.call, &n->jobs[n->at], &t->view);
    }
    struct mvcc *m = t->view ? mvcc_view_store(t->view) : *a->mvcc;
    do {
        err = err ? err : api_txn_read_slice(n, m, ret_done);
    } while (err == 0 && is_sorted && t->view == NULL && n->is_long);
    if (!n->is_long) {
        mvcc_view_free(t->view);
        t->view = NULL;
    }
    return err;
}

static int api_txn_read_answer(struct txn_read *t)
{
    struct api *a = t->base.api;
    return t->auth_revision == api_auth_revision(a)
               ? api_parts_respond(&t->parts, &t->base.out.body, a,
                                   t->base.call, t->revision)
               : ERR_OLD_RIGHTS;
}

/* True: the call is answered, or an I/O thread has taken it over. */
static bool api_txn_read_next_slice(struct txn_read *t)
{
    const struct api *a = t->base.api;
    bool is_over = false, is_done = false;
    int err = t->compares.done ? 0 : api_txn_read_choose(t, &is_over);
    if (err == 0 && !is_over && t->compares.done) {
        err = txn_read_on_loop(t, &is_done);
    }
    if (err == ERR_COMPACTED && t->revision < mvcc_compact_revision(*a->mvcc)) {
        api_txn_read_release_all(t);
        api_txn_read_begin(t);
        return false;
    }
    if (err == 0 && is_done) {
        err = api_txn_read_answer(t);
    }
    if (err) {
        api_fail(t->base.call, err);
    }
    return err || is_over || is_done;
}

static bool txn_read_run(struct api_wait *w)
{
    struct txn_read *t = container_of(w, struct txn_read, base.wait);
    struct api *a = t->base.api;
    bool is_work = api_work_begin(a, t->base.call);
    bool is_over = api_txn_read_next_slice(t);
    if (!is_over) {
        api_parts_count(&t->parts, &t->base.out.body);
    }
    api_work_end(a, is_work);
    return is_over;
}

static int may_read(struct txn_read *t)
{
    struct api *a = t->base.api;
    struct auth_caller who;
    int err = api_get_caller(a, t->base.call, &who);
    err = err ? err : apply_check_txn(a->config.apply, &who, t->txn);
    return err ? err : api_check_auth_revision(a, &who);
}

static void swap_scratch(struct txn_read *t)
{
    struct buf own = t->base.out.body;
    t->base.out.body = t->base.api->scratch;
    t->base.api->scratch = own;
}

/* Begins in the shared scratch buffer, since most answers are complete after
 * the first slice. */
static void api_txn_read_serve(struct api_call *c)
{
    struct txn_read *t = container_of(c, struct txn_read, base);
    int err = may_read(t);
    if (err) {
        api_fail(c->call, err);
        return;
    }
    t->auth_revision = api_auth_revision(c->api);
    swap_scratch(t);
    api_txn_read_begin(t);
    if (api_txn_read_next_slice(t)) {
        swap_scratch(t);
    } else {
        if (!list_empty(&c->api->reads)) {
            buf_trim(&t->base.out.body);
        }
        api_parts_count(&t->parts, &t->base.out.body);
        api_read_in_slices(c->api, &c->wait, txn_read_run);
    }
}

void api_txn_read(struct grpc_call *call, const Pb__TxnRequest *txn,
                  bool is_serializable)
{
    struct txn_read *t = api_call_new_sized(call, sizeof *t);
    t->base.release = api_txn_read_release;
    t->txn = txn;
    t->base.needs_room = true;
    t->parts.unread = t->base.api->config.unread;
    if (api_can_read_locally(t->base.api, is_serializable)) {
        api_begin_read(&t->base, api_txn_read_serve);
    } else {
        api_read(&t->base, api_txn_read_serve);
    }
}
