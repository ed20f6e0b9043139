/*
 * Forwards a follower's lease renewals to the leader.
 *
 * etcd's protocol takes a connection for each forwarded renewal, so their
 * number is limited, and a distant follower could not keep up. Renewals that
 * wait for a slot are therefore sent as one batch in each tick. Those that the
 * batch does not renew, for whatever reason, wait for a slot again.
 */
#include <stdlib.h>

#include "keepalive.h"

struct renewal_batch {
    size_t count;
    struct renewal *renewals[API_LEASE_BATCH_MAX];
    int64_t leases[API_LEASE_BATCH_MAX];
};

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
        api_keepalive_run_queue(s);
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
        api_keepalive_run_queue(ka->stream);
        ka->has_turn = false;
    }
    return true;
}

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

void api_keepalive_forward(struct keepalive *ka)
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
            api_keepalive_run_queue(r->stream);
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
           b->count + API_KEEPALIVE_FORWARDS_MAX <= API_LEASE_BATCH_MAX) {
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
