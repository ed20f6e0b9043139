/* Range, Put, DeleteRange, Compact. */
#include "internal.h"
#include "proto/proto.h"

/* ---- Range ---- */
struct range_call {
    struct api_call base;
    struct proto_range range;
    bool has_job;           /* `job` has begun */
    bool is_kept;           /* `range` points into the call's memory */
    uint64_t auth_revision; /* at the start */
    struct apply_range_job job;
    /* For sorted ranges; NULL: read the store itself. */
    struct mvcc_view *view;
    struct api_parts parts; /* the answer without its end in base.out.body */
};

static void api_kv_release_range(struct api_call *c)
{
    struct range_call *r = container_of(c, struct range_call, base);
    if (r->has_job) {
        apply_range_end(&r->job);
    }
    mvcc_view_free(r->view);
    api_parts_release(&r->parts);
}

static int api_kv_answer(struct range_call *r)
{
    struct api *a = r->base.api;
    return r->auth_revision == api_auth_revision(a)
               ? api_parts_respond(&r->parts, &r->base.out.body, a,
                                   r->base.call, r->base.out.revision)
               : ERR_OLD_RIGHTS;
}

/* The revision was compacted between two slices. A request for the newest
 * revision starts again, since nothing has been answered yet. */
static int api_kv_restart_range(struct range_call *r)
{
    if (r->range.revision > 0) {
        return ERR_COMPACTED;
    }
    struct proto_range range = r->job.range;
    range.revision = 0;
    apply_range_end(&r->job);
    api_parts_release(&r->parts);
    api_body_begin(&r->base.out.body);
    r->base.out.revision = mvcc_revision(*r->base.api->mvcc);
    return apply_range_begin(*r->base.api->mvcc, &range, &r->job);
}

static int api_kv_read_slice(struct range_call *r)
{
    struct api *a = r->base.api;
    int err = r->job.lasts && r->view == NULL
                  ? api_view_on_loop(a, r->base.call, &r->job, &r->view)
                  : 0;
    struct mvcc *m = r->view ? mvcc_view_store(r->view) : *a->mvcc;
    do {
        err = err ? err
                  : api_parts_step(m, &r->parts, &r->job, &r->base.out.body);
    } while (err == 0 && r->job.lasts && r->view == NULL && !r->job.done);
    return err;
}

static bool api_kv_next_slice(struct range_call *r)
{
    int err = api_kv_read_slice(r);
    if (err == ERR_COMPACTED) {
        err = api_kv_restart_range(r);
    }
    if (err == 0 && r->job.done) {
        err = api_kv_answer(r);
    }
    if (err) {
        api_fail(r->base.call, err);
    } else if (!r->job.done) {
        api_parts_count(&r->parts, &r->base.out.body);
    }
    return err || r->job.done;
}

static bool api_kv_range_slice(struct api_wait *w)
{
    struct range_call *r = container_of(w, struct range_call, base.wait);
    struct api *a = r->base.api;
    bool is_work = api_work_begin(a, r->base.call);
    bool is_over = api_kv_next_slice(r);
    api_work_end(a, is_work);
    return is_over;
}

/* The range needs more than one slice. The answer so far, and the key and
 * range_end of the request, move to memory that outlives this function. */
static int api_kv_continue_in_slices(struct range_call *r)
{
    struct api *a = r->base.api;
    size_t made = a->scratch.size;
    if (!r->is_kept) {
        struct proto_range range;
        int err =
            proto_decode_range(grpc_call_keep_message(r->base.call), &range);
        if (err) {
            return err;
        }
        r->job.range.key = range.key;
        r->job.range.end = range.end;
    }
    struct buf empty = r->base.out.body;
    r->base.out.body = a->scratch;
    a->scratch = empty;
    bool is_alone = list_empty(&a->reads);
    if (!is_alone) {
        buf_trim(&r->base.out.body);
        api_parts_count(&r->parts, &r->base.out.body);
    }
    if (!is_alone || made < APPLY_STEP_BYTES ||
        !api_kv_range_slice(&r->base.wait)) {
        api_read_in_slices(a, &r->base.wait, api_kv_range_slice);
    }
    return 0;
}

static void api_kv_serve_range(struct api_call *c)
{
    struct range_call *r = container_of(c, struct range_call, base);
    struct api *a = r->base.api;
    int err = api_authorize_read(a, c->call, r->range.key, r->range.end);
    if (err == 0 && r->is_kept && api_range_handover(a, c->call, &r->range)) {
        return;
    }
    api_body_begin(&a->scratch);
    r->auth_revision = api_auth_revision(a);
    err = err ? err : apply_range_begin(*a->mvcc, &r->range, &r->job);
    if (err == 0) {
        r->has_job = true;
        r->base.out.revision = mvcc_revision(*a->mvcc);
        err = apply_range_step(*a->mvcc, &r->job, &a->scratch);
    }
    if (err == 0 && r->job.done) {
        api_respond_body(a, r->base.call, r->base.out.revision, &a->scratch);
    } else if (err == 0) {
        err = api_kv_continue_in_slices(r);
    }
    if (err) {
        api_fail(r->base.call, err);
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
    if (!range.serializable && replica_is_learner(a->config.replica)) {
        /* As api_intercept() does for other methods; this error precedes those
         * of the request. */
        err = API_LEARNER;
    }
    if (err) {
        api_fail(call, err);
        return;
    }
    struct range_call *r = api_call_new_sized(call, sizeof *r);
    r->base.release = api_kv_release_range;
    r->base.needs_room = true;
    r->parts.unread = a->config.unread;
    r->range = range;
    r->is_kept = is_message_kept;
    bool is_local = api_can_read_locally(a, range.serializable);
    if (is_local) {
        r->base.requested_ms = api_now_ms(a);
        r->base.is_read = true;
    }
    if (is_local && unread_may_begin(a->config.unread)) {
        api_kv_serve_range(&r->base);
        return;
    }
    /* Key and range_end must outlive this function: decode the message again
     * from the call's memory. */
    r->is_kept = true;
    if (!is_message_kept &&
        proto_decode_range(grpc_call_keep_message(call), &r->range)) {
        api_fail_unmarshal(call);
        return;
    }
    if (is_local) {
        api_begin_read(&r->base, api_kv_serve_range);
    } else {
        api_read(&r->base, api_kv_serve_range);
    }
}

/* ---- Put ---- */
void api_kv_put(struct grpc_call *call, struct slice message)
{
    struct proto_put put;
    if (proto_decode_put(message, &put)) {
        api_fail_unmarshal(call);
        return;
    }
    int err = api_check_quota(api_of(call), apply_cost_put(put.key, put.value));
    err = err ? err : api_check_put(&put);
    if (err) {
        api_fail(call, err);
        return;
    }
    api_propose(api_call_new(call), ENTRY_PUT, message, api_respond_applied);
}

/* ---- DeleteRange ---- */
void api_kv_delete_range(struct grpc_call *call, struct slice message)
{
    struct proto_delete del;
    if (proto_decode_delete(message, &del)) {
        api_fail_unmarshal(call);
        return;
    }
    int err = api_check_delete(&del);
    if (err) {
        api_fail(call, err);
        return;
    }
    api_propose(api_call_new(call), ENTRY_DELETE_RANGE, message,
                api_respond_applied);
}

/* ---- Compact ---- */
struct compact_call {
    struct api_call base;
    bool physical; /* answer after the old records are deleted */
    bool applied;
    bool is_deleted;
};

/* The old records are deleted. The call may have ended, but its memory is
 * valid: compaction_applied() has taken a reference. */
static void physically_compacted(struct apply_out *out, int err)
{
    struct compact_call *k = container_of(out, struct compact_call, base.out);
    struct api_call *c = &k->base;
    if (!k->applied) {
        k->is_deleted = true;
        return;
    }
    if (grpc_call_alive(c->call)) {
        if (err) {
            api_fail(c->call, err);
        } else {
            api_respond_applied(c);
        }
    }
    grpc_call_unref(c->call);
}

static void compaction_applied(struct api_call *c)
{
    struct compact_call *k = container_of(c, struct compact_call, base);
    if (!k->physical || k->is_deleted) {
        api_respond_applied(c);
        return;
    }
    k->applied = true;
    grpc_call_ref(c->call);
}

void api_kv_compact(struct grpc_call *call, struct slice message)
{
    struct proto_field f;
    struct slice rest = message;
    bool physical = false;
    int more;
    while ((more = proto_next(&rest, &f)) > 0) {
        if (f.number == COMPACTION_REQUEST_PHYSICAL && f.wire == PROTO_VARINT) {
            physical = f.value != 0;
        }
    }
    if (more < 0) {
        api_fail_unmarshal(call);
        return;
    }
    struct compact_call *k = api_call_new_sized(call, sizeof *k);
    k->physical = physical;
    if (physical) {
        k->base.out.compacted = physically_compacted;
    }
    api_propose(&k->base, ENTRY_COMPACTION, message, compaction_applied);
}
