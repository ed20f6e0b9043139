/*
 * Limits the memory of a tenant's open calls: their requests, and what the
 * methods keep while they wait. Responses count as unread (allowance.c).
 */
#include "internal.h"

/* Other threads share the account, so a few small calls do not update it. */
static inline void api_charge_tenant(const struct api *a, struct api_tenant *t,
                                     uint64_t bytes)
{
    t->call_bytes = bytes;
    bytes -= bytes % ADMIT_ACCOUNT_STEP_BYTES;
    if (bytes != t->calls.bytes) {
        account_hold(a->config.budget, &t->calls, t->link.hash, MEMORY_CALLS,
                     bytes);
    }
}

static void api_charge_add(struct grpc_call *call, uint64_t bytes)
{
    struct grpc_charge *charge = grpc_call_charge(call);
    struct api_tenant *t = charge->account;
    charge->bytes += bytes;
    api_charge_tenant(api_of(call), t, t->call_bytes + bytes);
}

static bool api_charge_fits(struct grpc_call *call, uint64_t bytes)
{
    const struct grpc_charge *charge = grpc_call_charge(call);
    const struct account_request r = {
        .owner = charge->owner,
        .kind = MEMORY_CALLS,
        .held_bytes = charge->bytes,
        .is_small = charge->bytes + bytes <= ADMIT_SMALL_REQUEST_BYTES,
        .is_lasting = grpc_call_method(call)->kind == GRPC_BIDI_STREAM,
    };
    return account_allows(api_of(call)->config.budget, &r);
}

int api_charge(struct grpc_call *call, uint64_t bytes)
{
    struct api *a = api_of(call);
    const struct memory_budget *b = a->config.budget;
    /* Below the smallest budget, there is nothing to check. */
    if (b && b->bytes[MEMORY_CALLS] > b->unit / ADMIT_CROWDED_DIVISOR &&
        !api_charge_fits(call, bytes)) {
        const struct api_tenant *t = api_charged_tenant(call);
        struct buf *text = api_tenant_refusal(a, API_LIMIT_MEMORY);
        buf_append_str(text, "the in-flight requests of ");
        api_tenant_quote(text, t->name);
        buf_append_str(text, " use all the memory that is available to them; "
                             "send fewer or smaller concurrent requests");
        return API_OVER_LIMIT;
    }
    api_charge_add(call, bytes);
    return 0;
}

void api_grown(struct grpc_call *call)
{
    api_charge_add(call, grpc_call_arena(call)->used);
}

void api_resume(struct grpc_call *call)
{
    if (grpc_call_alive(call) && api_charged_tenant(call) &&
        grpc_call_method(call)->kind != GRPC_BIDI_STREAM &&
        api_charge(call, 0) != 0) {
        api_fail(call, API_OVER_LIMIT);
    }
    grpc_call_resume(call);
}

void api_reply(struct grpc_call *call, const ProtobufCMessage *message)
{
    uint64_t used = grpc_call_arena(call)->used;
    uint64_t charged = grpc_call_charge(call)->bytes;
    if (used > charged && api_charge(call, used - charged) != 0) {
        api_charge_add(call, used - charged); /* a failed call keeps it too */
        api_fail(call, API_OVER_LIMIT);
    } else {
        grpc_reply(call, message);
    }
}

int api_charge_begin(struct grpc_call *call, struct api_tenant *t)
{
    grpc_call_charge(call)->account = t;
    grpc_call_charge(call)->owner = t->link.hash;
    t->call_count++;
    bool is_unary = grpc_call_method(call)->kind == GRPC_UNARY;
    return api_charge(call, (is_unary ? ADMIT_CALL_BYTES : ADMIT_STREAM_BYTES) +
                                grpc_call_arena(call)->used +
                                grpc_call_charge(call)->relay_bytes +
                                grpc_call_message(call).size);
}

void api_released(struct api *a, const struct grpc_charge *charge)
{
    struct api_tenant *t = charge->account;
    api_allowance_release(a, charge);
    assert(t->call_count > 0 && t->call_bytes >= charge->bytes);
    t->call_count--;
    api_charge_tenant(a, t, t->call_bytes - charge->bytes);
}
