/*
 * LeaseKeepAlive: a stream of lease ids, with responses in the same order. The
 * leader renews the lease; other members forward requests to the leader,
 * several at a time. A client with too many pending requests or unread
 * responses is stopped by flow control.
 *
 * etcd's protocol takes a connection for each forwarded renewal, so their
 * number is limited, and a distant follower could not keep up. Renewals that
 * wait for a slot are therefore sent as one batch in each tick. Those that the
 * batch does not renew, for whatever reason, wait for a slot again.
 *
 * A deposed leader that was stopped or partitioned may not know of its
 * successor, which will expire the lease on its own schedule. So each renewal
 * waits for a read index (Raft dissertation, section 6.4); all renewals of a
 * pass share one. The log need not be applied up to that index unless an entry
 * changes the lease.
 */
#include <stdlib.h>

#include "internal.h"
#include "proto/proto.h"

struct renewal {
    struct list link;
    /* NULL: it ended while the request was forwarded. */
    struct api_stream *stream;
    struct api *api;
    struct api_tenant *tenant; /* This tenant holds the forwarding slot. */
    struct waiter wait;
    bool is_forwarded; /* the leader has been asked */
    bool was_batched;
    /* The leader's response, which waits for those of earlier requests. */
    bool is_answered;
    int err;
    int64_t ttl_s;
    int64_t id;
    int64_t revision; /* for the header; read before the renewal */
    uint64_t started_ms;
};

struct keepalive {
    struct api_stream *stream;
    /* List of struct renewal; the first one is being handled. */
    struct list queue;
    uint32_t count;
    /* The first `confirmed` renewals of the queue arrived before a confirmed
     * read index. */
    uint32_t confirmed;
    uint32_t pending_confirmed; /* value of `confirmed` once `read` is done */
    bool is_reading;
    bool is_held; /* grpc_call_hold() stops the client */
    bool half_closed;
    struct replica_read read;
    /* The stream waits here for its turn to forward a renewal. */
    struct waiter turn;
    bool has_turn;
    struct list stalled_link; /* in api_leases.stalled */
};

struct renewal_batch {
    size_t count;
    struct renewal *renewals[API_KEEPALIVE_BATCH_MAX];
    int64_t leases[API_KEEPALIVE_BATCH_MAX];
};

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

static void api_keepalive_forwarded(void *ctx, int err, int64_t ttl_s);

static bool keepalive_take_turn(struct waiter *w);

/* False: the stream has to wait for its turn. */
static bool keepalive_may_forward(struct keepalive *ka)
{
    bool may =
        ka->has_turn ||
        api_slot_is_free(ka->stream->api, api_charged_tenant(ka->stream->call),
                         QUEUE_FORWARD);
    ka->has_turn = false;
    if (!may && list_empty(&ka->turn.link)) {
        api_queue_add(ka->stream->call, QUEUE_FORWARD, &ka->turn,
                      keepalive_take_turn);
    }
    if (!may && list_empty(&ka->stalled_link)) {
        list_append(&ka->stream->api->leases->stalled, &ka->stalled_link);
    }
    return may;
}

/* Forwards those of the first renewals in the queue that are not forwarded
 * yet. */
static void keepalive_forward(struct keepalive *ka)
{
    struct api *a = ka->stream->api;
    uint32_t count = 0;
    ka->confirmed = 0;
    list_each(it, next, &ka->queue)
    {
        struct renewal *r = container_of(it, struct renewal, link);
        if (count++ == API_KEEPALIVE_FORWARDS_MAX ||
            (!r->is_forwarded && !keepalive_may_forward(ka))) {
            break;
        }
        if (!r->is_forwarded) {
            r->is_forwarded = true;
            r->tenant = api_charged_tenant(ka->stream->call);
            api_slot_take(a, r->tenant, QUEUE_FORWARD);
            r->revision = mvcc_revision(*a->mvcc);
            a->config.callbacks.forward_keepalive(
                a->config.callbacks.ctx, r->id, api_keepalive_forwarded, r);
        }
    }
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

static void keepalive_run_queue(struct api_stream *s);
static bool keepalive_poll(struct waiter *w);

static struct renewal *keepalive_first(struct keepalive *ka)
{
    return container_of(ka->queue.next, struct renewal, link);
}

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
    keepalive_run_queue(ka->stream);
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
                keepalive_forward(ka);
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
            keepalive_forward(ka);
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

static void keepalive_run_queue(struct api_stream *s)
{
    keepalive_handle_queue(s);
    if (grpc_call_alive(s->call)) {
        keepalive_control_flow(s);
    }
}

static void keepalive_take_response(struct renewal *r, int err, int64_t ttl_s)
{
    struct api_stream *s = r->stream;
    if (!s) {
        free(r);
        return;
    }
    r->is_answered = true;
    r->err = err;
    r->ttl_s = ttl_s;
    if (r == keepalive_first(s->state)) {
        keepalive_run_queue(s);
    }
}

static void api_keepalive_forwarded(void *ctx, int err, int64_t ttl_s)
{
    struct renewal *r = ctx;
    api_slot_release(r->api, r->tenant, QUEUE_FORWARD);
    keepalive_take_response(r, err, ttl_s);
}

/* If this member has become the leader, the queue may wait for something else.
 */
static bool keepalive_is_forwarding(struct keepalive *ka)
{
    return !list_empty(&ka->queue) && !ka->is_reading &&
           list_empty(&keepalive_first(ka)->wait.link);
}

static bool keepalive_take_turn(struct waiter *w)
{
    struct keepalive *ka = container_of(w, struct keepalive, turn);
    if (keepalive_is_forwarding(ka)) {
        ka->has_turn = true;
        keepalive_run_queue(ka->stream);
        ka->has_turn = false;
    }
    return true;
}

static void keepalive_batch_done(void *ctx, const int64_t *ttls_s)
{
    struct renewal_batch *b = ctx;
    for (size_t i = 0; i < b->count; i++) {
        struct renewal *r = b->renewals[i];
        int64_t ttl_s = ttls_s ? ttls_s[i] : 0;
        if (ttl_s > 0 || r->stream == NULL) {
            keepalive_take_response(r, 0, ttl_s);
            continue;
        }
        r->is_forwarded = false;
        if (keepalive_is_forwarding(r->stream->state)) {
            keepalive_run_queue(r->stream);
        }
    }
    free(b);
}

static void keepalive_add_to_batch(struct keepalive *ka,
                                   struct renewal_batch *b)
{
    uint32_t count = 0;
    list_each(it, next, &ka->queue)
    {
        struct renewal *r = container_of(it, struct renewal, link);
        if (count++ == API_KEEPALIVE_FORWARDS_MAX) {
            break;
        }
        if (!r->is_forwarded && !r->was_batched) {
            r->is_forwarded = r->was_batched = true;
            r->revision = mvcc_revision(*r->api->mvcc);
            b->leases[b->count] = r->id;
            b->renewals[b->count++] = r;
        }
    }
}

void api_keepalive_batch(struct api *a)
{
    struct list *stalled = &a->leases->stalled;
    if (list_empty(stalled) || api_is_leader(a)) {
        return;
    }
    struct renewal_batch *b = mem_alloc(sizeof *b);
    b->count = 0;
    while (!list_empty(stalled) &&
           b->count + API_KEEPALIVE_FORWARDS_MAX <= API_KEEPALIVE_BATCH_MAX) {
        struct keepalive *ka =
            container_of(stalled->next, struct keepalive, stalled_link);
        list_remove(&ka->stalled_link);
        if (keepalive_is_forwarding(ka)) {
            keepalive_add_to_batch(ka, b);
        }
    }
    if (b->count == 0) {
        free(b);
        return;
    }
    a->config.callbacks.forward_keepalives(a->config.callbacks.ctx, b->leases,
                                           b->count, keepalive_batch_done, b);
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
            keepalive_forward(s->state);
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
    keepalive_run_queue(s);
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
        keepalive_run_queue(s);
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
