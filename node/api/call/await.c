/* Lets unary calls wait in the queues of admission/. */
#include "internal.h"

static bool api_call_admit_proposal(struct waiter *w)
{
    struct api_call *c = container_of(w, struct api_call, deferral);
    api_pass_spend(c->api, c->proposal.data->size);
    replica_propose_admit(c->api->config.replica, &c->proposal);
    return true;
}

void api_call_propose_in_turn(struct api_call *c)
{
    struct api *a = c->api;
    c->proposal.is_deferred =
        !fair_queue_is_idle(&a->scheduler->queues[QUEUE_PROPOSAL]) ||
        !replica_window_is_open(a->config.replica);
    if (c->proposal.is_deferred) {
        api_queue_add(c->call, QUEUE_PROPOSAL, &c->deferral,
                      api_call_admit_proposal);
    }
    replica_propose(a->config.replica, &c->proposal);
}

static bool api_call_on_turn(struct waiter *w)
{
    struct api_call *c = container_of(w, struct api_call, wait);
    struct api *a = c->api;
    bool is_work = api_meter_begin(a, c->call);
    c->proceed(c);
    api_meter_end(a, is_work);
    return true;
}

void api_call_await(struct api_call *c, enum queue_kind need,
                    void (*proceed)(struct api_call *c))
{
    c->proceed = proceed;
    api_queue_add(c->call, need, &c->wait, api_call_on_turn);
}

void api_call_take_turn(struct api_call *c, void (*proceed)(struct api_call *c))
{
    if (api_may_read_now(c->api)) {
        proceed(c);
    } else {
        api_call_await(c, QUEUE_READ, proceed);
    }
}

void api_call_await_slot(struct api_call *c, enum queue_kind need,
                         void (*proceed)(struct api_call *c))
{
    if (api_slot_is_free(c->api, api_charged_tenant(c->call), need)) {
        proceed(c);
    } else {
        api_call_await(c, need, proceed);
    }
}

bool api_call_reserve_response(struct api_call *c, uint64_t bytes,
                               void (*retry)(struct api_call *c))
{
    /* The responses of earlier calls may have grown since this one began. */
    if (api_charge(c->call, 0) != 0) {
        api_call_fail(c, API_OVER_LIMIT);
        return false;
    }
    if (!api_allowance_take(c->call, bytes)) {
        api_call_await(c, api_allowance_give_back(c->call), retry);
        return false;
    }
    api_pass_spend(c->api, bytes);
    return true;
}

bool api_call_pause(struct api_call *c, void (*proceed)(struct api_call *c))
{
    if (api_pass_has_time(c->api)) {
        return false;
    }
    api_call_await(c, QUEUE_READ, proceed);
    return true;
}

static void api_call_on_peers(struct api_call *c)
{
    api_slot_take(c->api, api_charged_tenant(c->call), QUEUE_QUERY);
    c->with_peers(c);
}

void api_call_take_peers(struct api_call *c,
                         void (*proceed)(struct api_call *c))
{
    c->with_peers = proceed;
    api_call_await_slot(c, QUEUE_QUERY, api_call_on_peers);
}

void api_release_peers(struct grpc_call *call)
{
    api_slot_release(api_of(call), api_charged_tenant(call), QUEUE_QUERY);
}
