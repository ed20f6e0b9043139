/*
 * Range, and a Txn that only reads: its comparisons, then the ranges of one
 * branch, all at one revision. Long reads are made in slices: by the I/O thread
 * of the client's connection if it has one, otherwise by the loop.
 *
 * The loop reads the store itself, and takes a view only for a sorted range. A
 * view copies the delta, and keeps LMDB from reusing pages for as long as the
 * read waits for slow clients.
 */
#include "base/mem.h"
#include "internal.h"
#include "proto/proto.h"

struct read_call {
    struct api_call base;
    struct api_long_read slices;
    uint64_t auth_revision; /* its value when the call began */
    struct api_ranges ranges;
    bool has_jobs; /* the comparisons are over, the ranges begun */
    /* Memory has been short, so the read continues only within its tenant's
     * allowance.
     */
    bool is_rationed;
    /* The read is too large for an allowance, so it is not rationed again. */
    bool is_too_large;
    /* Each offer to an I/O thread uses the call's memory, so a read that begins
     * again stays on the loop. */
    bool was_offered;
    size_t charged_bytes;      /* see api_parts_charge() */
    const Pb__TxnRequest *txn; /* NULL: the call is a Range */
    union {
        struct apply_compare_job compares;
        struct {
            struct proto_range range;
            bool is_kept; /* `range` points into the call's memory */
            struct apply_range_job job;
        };
    };
};

/* ---- slices ---- */
static void api_read_release(struct api_call *c)
{
    struct read_call *r = container_of(c, struct read_call, base);
    api_ranges_release(&r->ranges);
    list_remove(&r->slices.waiter.link);
    r->slices.view_ms = 0;
    if (r->txn) {
        apply_compare_end(&r->compares);
    }
}

static void api_read_take_revision(struct read_call *r)
{
    r->has_jobs = false;
    r->ranges.revision = mvcc_revision(*r->base.api->mvcc);
    if (r->txn) {
        apply_compare_begin(&r->compares, r->ranges.revision);
    }
}

/* Evaluates comparisons, and after the last one begins the ranges of the
 * branch. In a Txn only revision 0 means the current one. Any other is taken
 * literally, so a negative one counts as compacted, except -1 if nothing was
 * ever compacted. */
static int api_read_choose_branch(struct read_call *r, struct mvcc *m)
{
    struct api_ranges *ranges = &r->ranges;
    mvcc_ops_begin(m);
    int err = apply_compare_step(m, r->txn, &r->compares);
    if (err || !r->compares.done) {
        return err;
    }
    buf_release(&r->compares.from);
    bool holds = r->compares.holds;
    Pb__RequestOp **ops = holds ? r->txn->success : r->txn->failure;
    size_t count = holds ? r->txn->n_success : r->txn->n_failure;
    ranges->has_succeeded = holds;
    ranges->jobs = count ? mem_alloc(count * sizeof *ranges->jobs) : NULL;
    for (size_t i = 0; i < count && err == 0; i++) {
        struct proto_range range;
        apply_range_of(ops[i]->request_range, &range);
        bool is_compacted =
            range.revision < mvcc_compact_revision(m) && range.revision != 0;
        range.revision = range.revision > 0 ? range.revision : ranges->revision;
        err = is_compacted ? ERR_COMPACTED
                           : apply_range_begin(m, &range, &ranges->jobs[i]);
        ranges->count += err == 0;
    }
    mvcc_ops_end(m);
    r->has_jobs = err == 0;
    return err;
}

static int api_read_begin_jobs(struct read_call *r)
{
    struct mvcc *m = *r->base.api->mvcc;
    if (r->txn) {
        return api_read_choose_branch(r, m);
    }
    /* After a restart, writes may have come since the last slice. */
    r->ranges.revision = mvcc_revision(m);
    int err = apply_range_begin(m, &r->range, &r->job);
    r->ranges.jobs = &r->job;
    r->ranges.count = r->has_jobs = err == 0;
    return err;
}

int api_view_on_loop(struct api *a, const struct apply_range_job *job,
                     struct api_long_read *w, struct mvcc_view **ret_view)
{
    const struct mvcc_span span = {job->range.key, job->range.end};
    const struct mvcc_view_config of = {
        .spans = &span,
        .span_count = 1,
        .revision = job->range.revision,
        .thread = KVDB_THREAD_LOOP,
        .budget = a->config.budget,
    };
    int err = mvcc_check_revision(*a->mvcc, of.revision);
    if (err == 0) {
        *ret_view = mvcc_view_new(*a->mvcc, NULL, &of);
        w->view_ms = *ret_view ? api_now_ms(a) : 0;
    }
    return err;
}

/* The store may not change under a sorted range, so without a view the whole
 * range is read in one step. */
static int api_read_on_loop(struct api *a, struct api_ranges *r,
                            struct api_long_read *w)
{
    if (api_view_has_expired(a, w)) {
        return API_SORT_TOO_SLOW;
    }
    r->parts.is_paced = a->scheduler->saturation == API_CROWDED;
    bool is_sorted = r->is_long && r->jobs[r->at].is_store_pinned;
    int err = is_sorted && r->view == NULL
                  ? api_view_on_loop(a, &r->jobs[r->at], w, &r->view)
                  : 0;
    struct mvcc *m = r->view ? mvcc_view_store(r->view) : *a->mvcc;
    do {
        err = err ? err : api_ranges_read_slice(r, m);
    } while (err == 0 && is_sorted && r->view == NULL && r->is_long);
    if (r->view && !r->is_long) {
        mvcc_view_free(r->view);
        r->view = NULL;
        w->view_ms = 0;
    }
    return err;
}

static void api_read_begin(struct api_call *c);
static void api_read_keep_range(struct read_call *r);

static void api_read_again(struct grpc_call *call)
{
    struct api_call *c = grpc_call_ctx(call);
    api_read_release(c);
    api_call_await(c, QUEUE_READ, api_read_begin);
}

static const struct apply_range_job *api_read_job(const struct read_call *r)
{
    const struct api_ranges *ranges = &r->ranges;
    return ranges->at < ranges->count ? &ranges->jobs[ranges->at] : NULL;
}

/* A long sorted range also holds a copy of the delta. */
static bool api_read_is_pinned(const struct read_call *r)
{
    return api_read_job(r) && api_read_job(r)->is_store_pinned;
}

static uint64_t api_read_held_bytes(const struct read_call *r)
{
    const struct apply_range_job *job = api_read_job(r);
    if (!r->has_jobs) {
        return r->txn ? r->compares.from.capacity : 0;
    }
    return r->ranges.parts.size + r->ranges.body->size +
           (job ? apply_range_held_bytes(job) : 0);
}

/* False: the read is given up, and begins again when there is memory. */
static bool api_read_fits_allowance(struct read_call *r)
{
    uint64_t bytes = api_read_held_bytes(r);
    if (api_read_is_pinned(r) ? api_allowance_take_half(r->base.call, bytes)
                              : api_allowance_take(r->base.call, bytes)) {
        return true;
    }
    api_read_keep_range(r);
    api_read_release(&r->base);
    buf_release(&r->base.out.body);
    enum queue_kind need = api_allowance_give_back(r->base.call);
    r->is_too_large = need == QUEUE_MEMORY;
    api_call_await(&r->base, need, api_read_begin);
    return false;
}

/* A call stays open until its client has read the response, so the read gives
 * up its memory here. Finishing the call may free `r`. */
static void api_read_finish(struct read_call *r, int err)
{
    struct api *a = r->base.api;
    struct grpc_call *call = r->base.call;
    int64_t revision = r->ranges.revision;
    struct api_parts parts = r->ranges.parts;
    struct buf own = r->base.out.body;
    struct buf *body = r->ranges.body == &a->scratch ? &a->scratch : &own;
    r->ranges.parts = (struct api_parts){.budget = parts.budget};
    buf_init(&r->base.out.body, own.max);
    api_read_release(&r->base);
    err = err ? err : api_parts_respond(&parts, body, a, call, revision);
    if (err) {
        api_fail(call, err);
    }
    api_parts_release(&parts);
    buf_release(&own);
}

/* The gateway converts a response in one step, which delays other tenants. */
static bool api_read_exceeds_http_budget(const struct read_call *r)
{
    const struct memory_budget *budget = r->ranges.parts.budget;
    return grpc_call_is_local(r->base.call) && budget && budget->unit &&
           memory_is_strict(budget) &&
           r->ranges.parts.size >
               (uint64_t)budget->unit / ADMIT_HTTP_RANGE_DIVISOR;
}

/* True: the call has its response, waits for memory, or an I/O thread has taken
 * it over. */
static bool api_read_next_slice(struct read_call *r)
{
    struct api *a = r->base.api;
    struct grpc_call *call = r->base.call;
    struct api_ranges *ranges = &r->ranges;
    int err = 0;
    if (!r->has_jobs) {
        err = api_read_begin_jobs(r);
        if (r->has_jobs && !r->is_rationed && !r->was_offered) {
            r->was_offered = true;
            if (api_hand_over(a, call, ranges, api_read_again)) {
                return true;
            }
        }
    }
    if (r->has_jobs) {
        err = api_read_on_loop(a, ranges, &r->slices);
    }
    if (err == 0 && r->is_rationed && !api_read_fits_allowance(r)) {
        return true;
    }
    if (err == ERR_COMPACTED &&
        ranges->revision < mvcc_compact_revision(*a->mvcc)) {
        /* The revision was compacted between two slices. Nothing has been sent
         * yet, so the read starts again at the newest one. */
        api_read_release(&r->base);
        api_read_take_revision(r);
        return false;
    }
    if (err == 0 && ranges->parts.size && api_read_exceeds_http_budget(r)) {
        err = API_HTTP_RESPONSE_TOO_LARGE;
    }
    if (err == 0 && (!r->has_jobs || ranges->at < ranges->count)) {
        err = r->has_jobs
                  ? api_ranges_count(ranges)
                  : api_parts_count(&ranges->parts, r->compares.from.capacity);
        if (err == 0) {
            return false;
        }
    } else if (err == 0 && r->auth_revision != api_auth_revision(a)) {
        err = ERR_OLD_RIGHTS;
    }
    if (err == 0 && r->txn == NULL && ranges->body == &a->scratch) {
        api_respond_body(a, call, ranges->revision, ranges->body);
    } else {
        api_read_finish(r, err);
    }
    return true;
}

static bool api_read_continue(struct waiter *w)
{
    struct read_call *r = container_of(w, struct read_call, slices.waiter);
    struct api *a = r->base.api;
    bool is_work = api_meter_begin(a, r->base.call);
    bool is_over = api_read_next_slice(r);
    api_meter_end(a, is_work);
    return is_over;
}

static void api_read_continue_rationed(struct api_call *c);

static void api_read_await_rationed(struct read_call *r)
{
    int err = 0;
    if (!api_read_is_pinned(r) &&
        api_read_held_bytes(r) <= ADMIT_SMALL_RESPONSE_BYTES) {
        buf_trim(r->ranges.body);
        err =
            api_parts_charge(&r->ranges.parts, r->base.call, &r->charged_bytes);
    }
    if (err) {
        api_read_finish(r, err);
    } else {
        api_call_await(&r->base, QUEUE_READ, api_read_continue_rationed);
    }
}

static void api_read_continue_rationed(struct api_call *c)
{
    struct read_call *r = container_of(c, struct read_call, base);
    if (!api_read_next_slice(r)) {
        api_read_await_rationed(r);
    }
}

static bool api_read_ration(struct waiter *w)
{
    struct read_call *r = container_of(w, struct read_call, slices.waiter);
    if (r->is_too_large || !api_ranges_are_small(&r->ranges)) {
        return false;
    }
    r->is_rationed = true;
    api_call_await(&r->base, QUEUE_READ, api_read_continue_rationed);
    return true;
}

/* ---- the first slice ---- */
/* Lets the key and range_end of a Range outlive the function that got the
 * request, which has been decoded before. */
static void api_read_keep_range(struct read_call *r)
{
    if (r->txn == NULL && !r->is_kept) {
        proto_decode_range(grpc_call_keep_message(r->base.call), &r->range);
        r->job.range.key = r->range.key;
        r->job.range.end = r->range.end;
        r->is_kept = true;
    }
}

static int api_read_authorize(struct read_call *r)
{
    struct api *a = r->base.api;
    if (r->txn == NULL) {
        return api_authorize_read(a, r->base.call, r->range.key, r->range.end);
    }
    struct auth_caller caller;
    int err = api_get_caller(a, r->base.call, &caller);
    err = err ? err : apply_check_txn(a->config.apply, &caller, r->txn);
    return err ? err : api_check_auth_revision(a, &caller);
}

/* Begins in the shared scratch buffer, since most responses are complete after
 * the first slice. */
static void api_read_serve(struct api_call *c)
{
    struct read_call *r = container_of(c, struct read_call, base);
    struct api *a = c->api;
    int err = api_read_authorize(r);
    if (err) {
        api_fail(c->call, err);
        return;
    }
    r->auth_revision = api_auth_revision(a);
    r->ranges.body = &a->scratch;
    api_read_take_revision(r);
    if (api_read_next_slice(r)) {
        return;
    }
    api_read_keep_range(r);
    struct buf *body = r->ranges.body = &c->out.body;
    if (r->ranges.has_begun) {
        struct buf empty = *body;
        *body = a->scratch;
        a->scratch = empty;
    }
    if (r->is_rationed) {
        buf_trim(body);
        api_read_await_rationed(r);
        return;
    }
    /* A Range that has filled its short first slice gets a whole one
     * immediately, unless other reads wait. */
    bool is_alone = fair_queue_is_idle(&a->scheduler->queues[QUEUE_SLICE]);
    if (is_alone && r->txn == NULL && body->size >= APPLY_STEP_BYTES &&
        api_read_continue(&r->slices.waiter)) {
        return;
    }
    if (!is_alone) {
        buf_trim(body);
    }
    api_read_in_slices(c->call, &r->slices, api_read_continue, api_read_ration);
}

static void api_read_begin(struct api_call *c)
{
    struct read_call *r = container_of(c, struct read_call, base);
    r->is_rationed = !memory_admits_read(c->api->config.budget);
    api_read_serve(c);
}

/* ---- the lookup of a renewal ---- */
static void api_read_on_key_lease(void *ctx, int err, struct slice response)
{
    struct read_call *r = ctx;
    struct api_call *c = &r->base;
    struct grpc_call *call = c->call;
    struct api *a = c->api;
    api_slot_release(a, api_charged_tenant(call), QUEUE_FORWARD);
    if (err == 0 && grpc_call_alive(call) && c->waiting == API_READING &&
        api_read_authorize(r) == 0) {
        replica_read_cancel(a->config.replica, &c->read);
        c->waiting = API_IDLE;
        api_respond(a, call, mvcc_revision(*a->mvcc), response);
    }
    grpc_call_unref(call);
}

/* A follower that waits for its disk cannot complete a read, but can still
 * forward renewals. So after a short wait it asks the leader too. Its own read
 * continues, because the leader may be slower, or may not know the request. */
static bool api_read_poll_renewal(struct waiter *w)
{
    struct read_call *r = container_of(w, struct read_call, base.deferral);
    struct api_call *c = &r->base;
    struct api *a = c->api;
    struct api_tenant *t = api_charged_tenant(c->call);
    if (c->waiting != API_READING || api_is_leader(a)) {
        return true;
    }
    if (api_now_ms(a) - c->requested_ms < ADMIT_LEASE_LOOKUP_MS ||
        !replica_has_leader(a->config.replica) ||
        a->scheduler->slot_counts[QUEUE_FORWARD] >= ADMIT_LEASE_LOOKUP_SLOTS ||
        !api_slot_is_free(a, t, QUEUE_FORWARD)) {
        return false;
    }
    api_slot_take(a, t, QUEUE_FORWARD);
    grpc_call_ref(c->call);
    a->config.callbacks.forward_key_lease(a->config.callbacks.ctx, r->range.key,
                                          api_read_on_key_lease, r);
    return true;
}

static bool api_read_is_for_renewal(const struct read_call *r)
{
    return r->range.keys_only && r->range.end.size == 0 &&
           r->range.revision == 0 &&
           grpc_call_metadata(r->base.call, API_RENEWAL_KEY).data;
}

/* ---- the methods ---- */
static struct read_call *api_read_call_new(struct grpc_call *call)
{
    struct read_call *r = api_call_new_sized(call, sizeof *r);
    r->base.release = api_read_release;
    list_init(&r->slices.waiter.link);
    r->ranges.parts.budget = r->base.api->config.budget;
    return r;
}

void api_txn_read(struct grpc_call *call, const Pb__TxnRequest *txn,
                  bool is_serializable)
{
    if (is_serializable && api_cannot_catch_up(api_of(call))) {
        api_fail(call, API_NOT_JOINED);
        return;
    }
    struct read_call *r = api_read_call_new(call);
    r->txn = txn;
    r->ranges.is_txn = true;
    if (api_can_read_locally(r->base.api, is_serializable)) {
        api_call_take_turn(&r->base, api_read_begin);
    } else {
        api_read(&r->base, api_read_begin);
    }
}

void api_kv_range(struct grpc_call *call, struct slice message)
{
    struct proto_range range;
    /* Messages from an I/O thread are in the call's memory already. */
    bool is_message_kept = grpc_call_thread(call) >= 0;
    message = is_message_kept ? grpc_call_keep_message(call) : message;
    if (proto_decode_range(message, &range)) {
        api_fail_unmarshal(call);
        return;
    }
    struct api *a = api_of(call);
    int err = api_check_range(&range);
    if (!range.serializable && replica_is_learner(a->config.replica) &&
        !api_is_standby(a)) {
        /* As api_intercept() does for other methods; this error precedes those
         * of the request. */
        err = API_LEARNER;
    } else if (err == 0 && range.serializable && api_cannot_catch_up(a)) {
        err = API_NOT_JOINED;
    }
    if (err) {
        api_fail(call, err);
        return;
    }
    struct read_call *r = api_read_call_new(call);
    r->range = range;
    r->is_kept = is_message_kept;
    if (!api_can_read_locally(a, range.serializable)) {
        api_read_keep_range(r);
        if (api_read_is_for_renewal(r) &&
            a->config.callbacks.forward_key_lease) {
            api_wait_for(a, &r->base.deferral, api_read_poll_renewal);
        }
        api_read(&r->base, api_read_begin);
        return;
    }
    r->base.requested_ms = api_now_ms(a);
    r->base.is_read = true;
    if (!api_may_read_now(a)) {
        api_read_keep_range(r);
    }
    api_call_take_turn(&r->base, api_read_begin);
}
