/*
 * LeaseTimeToLive, which a follower forwards to the leader.
 *
 * As with renewals (keepalive_forward.c), the calls that wait for a forwarding
 * slot are sent as one batch in each tick. They keep their places in the queue,
 * so a leader that accepts no batches does not delay them.
 */
#include <stdlib.h>

#include "internal.h"
#include "proto/proto.h"

struct ttl_call {
    struct api_call base;
    int64_t id;
    bool keys;
    struct lease_info info; /* as the leader has it */
    /* While it waits for a slot, it is in api_leases.unasked or in a batch. */
    struct list unasked_link;
    struct ttl_call **batch_entry;
};

struct ttl_batch {
    size_t count;
    struct ttl_call *calls[API_LEASE_BATCH_MAX]; /* NULL: it no longer waits */
    int64_t leases[API_LEASE_BATCH_MAX];
};

static const struct lease_info lease_missing = {.remaining_s = -1};

static int lease_encode_keys(struct api *a, int64_t id, struct buf *body)
{
    struct slice *keys;
    size_t count;
    int err = lease_keys(a->config.lessor, id, &keys, &count);
    if (err) {
        return err;
    }
    api_pass_spend(a, count * MVCC_ROW_WORK);
    for (size_t i = 0; i < count && err == 0; i++) {
        err =
            proto_add_message(body, LEASE_TIME_TO_LIVE_RESPONSE_KEYS, keys[i]);
    }
    free(keys);
    return err;
}

static bool lease_reserve_response(struct ttl_call *t,
                                   void (*retry)(struct api_call *c))
{
    const struct lessor *l = t->base.api->config.lessor;
    uint64_t bytes =
        t->keys ? lease_key_bytes(l, t->id, API_LEASE_ROW_BYTES) : 0;
    return api_call_reserve_response(&t->base, bytes, retry);
}

static void lease_answer_ttl(const struct ttl_call *t)
{
    const struct api_call *c = &t->base;
    struct api *a = c->api;
    struct buf *body = &a->scratch;
    api_body_begin(body);
    int64_t id = t->id;
    int err = proto_add_u64(body, LEASE_TIME_TO_LIVE_RESPONSE_ID, (uint64_t)id);
    err = err ? err
              : proto_add_u64(body, LEASE_TIME_TO_LIVE_RESPONSE_TTL,
                              (uint64_t)t->info.remaining_s);
    err = err ? err
              : proto_add_u64(body, LEASE_TIME_TO_LIVE_RESPONSE_GRANTED_TTL,
                              (uint64_t)t->info.ttl_s);
    if (err == 0 && t->info.ttl_s && t->keys) {
        err = api_authorize_lease(a, c->call, id, AUTH_READ);
        err = err ? err : lease_encode_keys(a, id, body);
    }
    if (err) {
        api_fail(c->call, err);
    } else {
        api_respond_body(a, c->call, mvcc_revision(*a->mvcc), body);
    }
}

static void lease_answer_with_own_keys(struct api_call *c)
{
    struct ttl_call *t = container_of(c, struct ttl_call, base);
    if (!lease_exists(c->api->config.lessor, t->id)) {
        t->info = lease_missing;
    }
    if (lease_reserve_response(t, lease_answer_with_own_keys)) {
        lease_answer_ttl(t);
    }
}

static void lease_serve_ttl(struct api_call *c);

/* Only the times come from the leader. A follower lists the keys itself, since
 * it could not know beforehand how much memory the leader's list takes. */
static void lease_answer_as_follower(struct ttl_call *t)
{
    if (t->keys && t->info.ttl_s) {
        api_read(&t->base, lease_answer_with_own_keys);
    } else {
        lease_answer_ttl(t);
    }
}

static void lease_leave_batch(struct api_call *c)
{
    struct ttl_call *t = container_of(c, struct ttl_call, base);
    list_remove(&t->unasked_link);
    if (t->batch_entry) {
        *t->batch_entry = NULL;
        t->batch_entry = NULL;
    }
}

static void lease_batch_done(void *ctx, const struct lease_info *infos)
{
    struct ttl_batch *b = ctx;
    for (size_t i = 0; i < b->count; i++) {
        struct ttl_call *t = b->calls[i];
        if (t == NULL) {
            continue;
        }
        t->batch_entry = NULL;
        if (infos && grpc_call_alive(t->base.call)) {
            struct api *a = t->base.api;
            fair_queue_remove(&a->scheduler->queues[QUEUE_FORWARD],
                              &t->base.wait, api_now_ms(a));
            t->info = infos[i];
            lease_answer_as_follower(t);
        }
    }
    free(b);
}

void api_time_to_live_batch(struct api *a)
{
    struct list *unasked = &a->leases->unasked;
    if (list_empty(unasked) || api_is_leader(a)) {
        return;
    }
    struct ttl_batch *b = mem_alloc(sizeof *b);
    for (b->count = 0; b->count < API_LEASE_BATCH_MAX && !list_empty(unasked);
         b->count++) {
        struct ttl_call *t =
            container_of(unasked->next, struct ttl_call, unasked_link);
        list_remove(&t->unasked_link);
        t->batch_entry = &b->calls[b->count];
        b->calls[b->count] = t;
        b->leases[b->count] = t->id;
    }
    a->config.callbacks.forward_timetolives(a->config.callbacks.ctx, b->leases,
                                            b->count, lease_batch_done, b);
}

static void api_lease_forwarded(void *ctx, int err,
                                Pb__LeaseTimeToLiveResponse *r)
{
    struct api_call *c = ctx;
    struct grpc_call *call = c->call;
    struct ttl_call *t = container_of(c, struct ttl_call, base);
    api_slot_release(c->api, api_charged_tenant(call), QUEUE_FORWARD);
    t->info = err ? lease_missing
                  : (struct lease_info){.ttl_s = r->grantedttl,
                                        .remaining_s = r->ttl};
    if (!grpc_call_alive(call)) {
        /* the client has gone */
    } else if (err && err != ERR_LEASE_NOT_FOUND) {
        api_call_fail(c, err);
    } else {
        lease_answer_as_follower(t);
    }
    grpc_call_unref(call);
}

static void lease_forward_ttl(struct api_call *c)
{
    struct ttl_call *t = container_of(c, struct ttl_call, base);
    struct api *a = c->api;
    lease_leave_batch(c);
    if (api_is_leader(a)) { /* elected while the call waited */
        api_call_await(c, QUEUE_READ, lease_serve_ttl);
    } else {
        api_slot_take(a, api_charged_tenant(c->call), QUEUE_FORWARD);
        grpc_call_ref(c->call);
        a->config.callbacks.forward_timetolive(a->config.callbacks.ctx, t->id,
                                               api_lease_forwarded, c);
    }
}

static void lease_answer_as_leader(struct api_call *c)
{
    struct ttl_call *t = container_of(c, struct ttl_call, base);
    struct api *a = c->api;
    if (!lease_is_primary(a->config.lessor)) {
        api_call_await(c, QUEUE_READ, lease_serve_ttl);
    } else if (lease_reserve_response(t, lease_answer_as_leader)) {
        t->info = lease_missing;
        lease_get(a->config.lessor, t->id, api_now_ms(a), &t->info);
        lease_answer_ttl(t);
    }
}

/* A deposed leader knows neither the leases that its successor has granted nor
 * their renewals, so a leader responds only after a read index. */
static void lease_serve_ttl(struct api_call *c)
{
    struct ttl_call *t = container_of(c, struct ttl_call, base);
    if (api_is_leader(c->api)) {
        api_read(c, lease_answer_as_leader);
    } else {
        list_append(&c->api->leases->unasked, &t->unasked_link);
        api_call_await_slot(c, QUEUE_FORWARD, lease_forward_ttl);
    }
}

static void lease_ttl_failed(struct api_call *c, int err)
{
    if (err == ERR_LEADER_CHANGED) {
        api_call_await(c, QUEUE_READ, lease_serve_ttl);
    } else {
        api_fail(c->call, err);
    }
}

void api_lease_time_to_live(struct grpc_call *call, struct slice message)
{
    uint64_t numbers[3] = {0};
    if (api_lease_decode_numbers(message, numbers)) {
        api_fail_unmarshal(call);
        return;
    }
    struct ttl_call *t = api_call_new_sized(call, sizeof *t);
    t->id = (int64_t)numbers[LEASE_TIME_TO_LIVE_REQUEST_ID];
    t->keys = numbers[LEASE_TIME_TO_LIVE_REQUEST_KEYS] != 0;
    list_init(&t->unasked_link);
    t->base.failed = lease_ttl_failed;
    t->base.release = lease_leave_batch;
    lease_serve_ttl(&t->base);
}
