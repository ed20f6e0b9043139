/*
 * LeaseKeepAlive: a stream of lease ids, with responses in the same order. The
 * leader renews the lease; other members forward requests to the leader,
 * several at a time. A client with too many pending requests or unread
 * responses is stopped by flow control.
 *
 * A deposed leader that was stopped or partitioned may not know of its
 * successor, which will expire the lease on its own schedule. So each renewal
 * waits for a read index (Raft dissertation, section 6.4); all renewals of a
 * pass share one. The log need not be applied up to that index unless an entry
 * changes the lease.
 */
#include <stdlib.h>

#include "keepalive.h"
#include "proto/proto.h"

static void api_keepalive_answer_renewal(struct renewal *r, int64_t ttl_s)
{
    uint8_t head[API_HEADER_BYTES_MAX + 2 * (1 + VARINT_SIZE_MAX)];
    uint8_t *to = head + api_header(r->api, r->revision, head);
    to = proto_u64(to, LEASE_KEEP_ALIVE_RESPONSE_ID, (uint64_t)r->id);
    to = proto_u64(to, LEASE_KEEP_ALIVE_RESPONSE_TTL, (uint64_t)ttl_s);
    grpc_send_bytes(r->stream->call, slice_of(head, (size_t)(to - head)), NULL);
    API_CALL_HOOKS(r->stream->api, stream_response, r->stream->call,
                   (size_t)(to - head), (struct slice){NULL, 0}, 0);
}

/* Responds to the renewal, removes it from its stream and frees it. */
static void keepalive_end_renewal(struct renewal *r, int err, int64_t ttl_s)
{
    struct api_stream *s = r->stream;
    struct keepalive *ka = s->state;
    if (err == ERR_LEASE_NOT_FOUND) {
        err = 0;
        ttl_s = 0;
    }
    if (err) {
        api_fail(s->call, err);
    } else {
        if (ttl_s > 0) {
            API_CALL_HOOKS(s->api, lease_used, s->call, r->id);
        }
        api_keepalive_answer_renewal(r, ttl_s);
    }
    list_remove(&r->link);
    list_remove(&r->wait.link);
    ka->count--;
    api_charged_tenant(s->call)->renewal_count--;
    ka->confirmed -= ka->confirmed > 0;
    free(r);
}

/* True: the response is sent, and r is freed. */
static bool keepalive_try_renewal(struct renewal *r)
{
    struct api *a = r->api;
    const struct raft_status *s = replica_status(a->config.replica);
    if (!lease_is_primary(a->config.lessor)) {
        return false;
    }
    int64_t ttl_s = 0;
    int err = api_renew(a, r->id, &ttl_s);
    if (err == ERR_AGAIN) {
        /* Its revocation is proposed; TTL 0 once that is applied. */
        return false;
    }
    if (err == ERR_BUSY) {
        return false; /* until the reset of its checkpoint is applied */
    }
    if (err == ERR_LEASE_NOT_FOUND && s->applied < s->commit) {
        return false; /* its grant may be committed but not applied yet */
    }
    keepalive_end_renewal(r, err, ttl_s);
    return true;
}

static bool keepalive_poll(struct waiter *w);

static void api_keepalive_read_done(struct replica_read *rd, int err)
{
    struct keepalive *ka = container_of(rd, struct keepalive, read);
    struct renewal *r = keepalive_first(ka);
    ka->is_reading = false;
    if (err == ERR_LEADER_CHANGED) {
        /* The lessor is demoted only after this callback. */
        r->started_ms = api_now_ms(r->api);
        api_wait_for(r->api, &r->wait, keepalive_poll);
        api_schedule(r->api);
        return;
    }
    if (err == 0) {
        ka->confirmed = ka->pending_confirmed;
    } else {
        keepalive_end_renewal(r, err, 0);
    }
    api_keepalive_run_queue(ka->stream);
}

/* If only the first renewals may pass, the others get a read of their own. */
static bool keepalive_may_pass(struct replica_read *rd, uint64_t index)
{
    struct keepalive *ka = container_of(rd, struct keepalive, read);
    uint32_t count = 0;
    list_each(it, next, &ka->queue)
    {
        const struct renewal *r = container_of(it, struct renewal, link);
        if (count == ka->pending_confirmed ||
            !api_lease_is_settled(r->api, r->id, index)) {
            break;
        }
        count++;
    }
    ka->pending_confirmed = count ? count : ka->pending_confirmed;
    return count > 0;
}

/* The queue does not shrink until the read index is there. */
static void keepalive_confirm_leadership(struct keepalive *ka)
{
    if (!ka->is_reading) {
        ka->is_reading = true;
        ka->pending_confirmed = ka->count;
        ka->read = (struct replica_read){.done = api_keepalive_read_done};
        replica_read_early(ka->stream->api->config.replica, &ka->read,
                           keepalive_may_pass);
    }
}

static bool keepalive_needs_read_index(const struct keepalive *ka)
{
    return ka->confirmed == 0 &&
           lease_is_primary(ka->stream->api->config.lessor);
}

/* Handles the renewals in order, until one has to wait. */
static void keepalive_handle_queue(struct api_stream *s)
{
    struct api *a = s->api;
    struct keepalive *ka = s->state;
    while (!list_empty(&ka->queue) && grpc_call_alive(s->call)) {
        struct renewal *r = keepalive_first(ka);
        if (r->is_answered && r->err != ERR_LEADER_CHANGED) {
            keepalive_end_renewal(r, r->err, r->ttl_s);
            continue;
        }
        if (r->is_forwarded && !r->is_answered) {
            if (!api_is_leader(a)) {
                api_keepalive_forward(ka);
            }
            return;
        }
        r->is_forwarded = r->is_answered = false;
        if (keepalive_needs_read_index(ka)) {
            keepalive_confirm_leadership(ka);
            return;
        }
        r->revision = mvcc_revision(*a->mvcc);
        r->started_ms = api_now_ms(a);
        if (keepalive_try_renewal(r)) {
            continue;
        }
        if (lease_is_primary(a->config.lessor) || api_is_leader(a)) {
            api_wait_for(a, &r->wait, keepalive_poll);
        } else {
            api_keepalive_forward(ka);
        }
        return;
    }
    if (list_empty(&ka->queue) && ka->half_closed) {
        grpc_finish(s->call, GRPC_OK, NULL);
    }
}

static void keepalive_drained(struct grpc_call *call);

/* Stops the client, or lets it continue. */
static void keepalive_control_flow(struct api_stream *s)
{
    struct keepalive *ka = s->state;
    size_t most = memory_pressure(s->api->config.budget) == PRESSURE_NONE
                      ? API_KEEPALIVE_UNREAD_BYTES
                      : ADMIT_KEEPALIVE_UNREAD_BYTES;
    bool is_unread = grpc_call_queued(s->call) > most;
    if (is_unread) {
        grpc_call_on_drain(s->call, most / 2, keepalive_drained);
    }
    uint32_t count_max =
        api_charged_tenant(s->call)->renewal_count > API_KEEPALIVE_TENANT_MAX
            ? 2
            : API_KEEPALIVE_QUEUE_MAX;
    if (!ka->is_held && (is_unread || ka->count >= count_max)) {
        ka->is_held = true;
        grpc_call_hold(s->call);
    } else if (ka->is_held && !is_unread && ka->count <= count_max / 2) {
        ka->is_held = false;
        grpc_call_resume(s->call);
    }
}

static void keepalive_drained(struct grpc_call *call)
{
    struct api_stream *s = grpc_call_ctx(call);
    if (s->state) {
        keepalive_control_flow(s);
    }
}

void api_keepalive_run_queue(struct api_stream *s)
{
    keepalive_handle_queue(s);
    if (grpc_call_alive(s->call)) {
        keepalive_control_flow(s);
    }
}

static bool keepalive_poll(struct waiter *w)
{
    struct renewal *r = container_of(w, struct renewal, wait);
    struct api_stream *s = r->stream;
    struct api *a = r->api;
    uint64_t waited_ms = api_now_ms(a) - r->started_ms;
    if (keepalive_needs_read_index(s->state)) {
        list_remove(&r->wait.link);
    } else if (!keepalive_try_renewal(r)) {
        bool leading = lease_is_primary(a->config.lessor) || api_is_leader(a);
        if (!leading) {
            /* Leadership was lost in the meantime: ask the new leader. */
            list_remove(&r->wait.link);
            api_keepalive_forward(s->state);
            return true;
        }
        bool exists = lease_exists(a->config.lessor, r->id);
        if (!exists && waited_ms >= API_APPLIED_WAIT_MS) {
            keepalive_end_renewal(r, API_TIMEOUT_APPLY, 0);
        } else if (waited_ms >= a->config.request_timeout_ms) {
            keepalive_end_renewal(r, API_TIMEOUT, 0);
        } else {
            return false;
        }
    }
    api_keepalive_run_queue(s);
    return true;
}

void api_keepalive(struct grpc_call *call, struct slice message)
{
    struct api_stream *s = grpc_call_ctx(call);
    struct keepalive *ka = s->state;
    if (!ka) {
        ka = s->state = arena_zalloc(grpc_call_arena(call), sizeof *ka);
        ka->stream = s;
        list_init(&ka->queue);
        list_init(&ka->turn.link);
        list_init(&ka->stalled_link);
    }
    int64_t id;
    if (proto_decode_number(message, LEASE_KEEP_ALIVE_REQUEST_ID, &id) != 0) {
        api_fail_unmarshal(call);
        return;
    }
    int err = api_tolerate(s->api, call,
                           api_authorize_lease(s->api, call, id, AUTH_WRITE));
    if (err) {
        api_fail(call, err);
        return;
    }
    struct renewal *r = mem_zalloc(sizeof *r);
    r->stream = s;
    r->api = s->api;
    r->id = id;
    list_init(&r->wait.link);
    list_append(&ka->queue, &r->link);
    ka->count++;
    api_charged_tenant(call)->renewal_count++;
    if (ka->count == 1 || keepalive_first(ka)->is_forwarded) {
        api_keepalive_run_queue(s);
    } else {
        keepalive_control_flow(s);
    }
}

void api_keepalive_half_close(struct grpc_call *call)
{
    struct api_stream *s = grpc_call_ctx(call);
    struct keepalive *ka = s->state;
    if (!ka || list_empty(&ka->queue)) {
        grpc_finish(call, GRPC_OK, NULL);
    } else {
        ka->half_closed = true;
    }
}

void api_keepalive_end(struct grpc_call *call)
{
    struct api_stream *s = grpc_call_ctx(call);
    struct keepalive *ka = s->state;
    if (ka) {
        list_remove(&ka->turn.link);
        list_remove(&ka->stalled_link);
        api_charged_tenant(call)->renewal_count -= ka->count;
    }
    if (ka && ka->is_reading) {
        replica_read_cancel(s->api->config.replica, &ka->read);
    }
    while (ka && !list_empty(&ka->queue)) {
        struct renewal *r = keepalive_first(ka);
        list_remove(&r->link);
        list_remove(&r->wait.link);
        if (r->is_forwarded && !r->is_answered) {
            r->stream = NULL; /* the callback frees it */
        } else {
            free(r);
        }
    }
    s->state = NULL;
    api_stream_end(call);
}
