/*
 * Limits the memory of a tenant's open calls: their requests, and what the
 * methods keep while they wait. Responses count as unread (room.c).
 */
#include "internal.h"

enum {
    STREAM_BYTES = 2 << 10, /* the structs of an idle stream */
    UNARY_BYTES = 6 << 10,  /* a unary call also takes a whole arena block */
    /* Calls up to this size may exceed the limit by half, so that large calls
     * of a tenant do not stop its small ones. */
    SMALL_CALL_BYTES = 16 << 10,
    /* While all tenants together have twice the limit, each has this fraction
     * of it. */
    CROWDED_DIVISOR = 16,
    /* The same holds while the memory is full, but small calls have more. */
    FULL_DIVISOR = 3,
};

struct api_tenant *api_charged_tenant(struct grpc_call *call)
{
    return grpc_call_charge(call)->account;
}

static void api_charge_add(struct grpc_call *call, uint64_t bytes)
{
    grpc_call_charge(call)->bytes += bytes;
    api_charged_tenant(call)->call_bytes += bytes;
    api_of(call)->tenants.call_bytes += bytes;
}

static uint64_t api_charge_budget(const struct api *a,
                                  const struct api_tenant *t, bool is_small)
{
    uint64_t max = (uint64_t)a->config.budget->share;
    if (a->tenants.call_bytes > 2 * max) {
        max /= CROWDED_DIVISOR;
    } else if (t->call_bytes > max / CROWDED_DIVISOR &&
               unread_is_full(a->config.budget)) {
        max /= is_small ? FULL_DIVISOR : CROWDED_DIVISOR;
    }
    return max + (is_small ? max / 2 : 0);
}

static bool api_charge_fits(struct grpc_call *call, uint64_t bytes)
{
    const struct api *a = api_of(call);
    const struct grpc_charge *charge = grpc_call_charge(call);
    const struct api_tenant *t = charge->account;
    bool is_small = charge->bytes + bytes <= SMALL_CALL_BYTES;
    uint64_t own = t->call_bytes - charge->bytes;
    enum memory_use use = grpc_call_method(call)->kind == GRPC_BIDI_STREAM
                              ? MEMORY_LASTING
                          : is_small ? MEMORY_SMALL_REQUEST
                                     : MEMORY_LARGE_REQUEST;
    /* Without budgets, the large calls of many tenants can add up. */
    uint64_t used = is_small || api_is_strict(a)
                        ? own
                        : a->tenants.call_bytes - charge->bytes;
    return memory_allows(a->config.budget, use, used,
                         own <= api_charge_budget(a, t, is_small));
}

int api_charge(struct grpc_call *call, uint64_t bytes)
{
    struct api *a = api_of(call);
    uint64_t max = a->config.budget ? (uint64_t)a->config.budget->share : 0;
    if (max && a->tenants.call_bytes > max / CROWDED_DIVISOR &&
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
    return api_charge(call, (is_unary ? UNARY_BYTES : STREAM_BYTES) +
                                grpc_call_arena(call)->used +
                                grpc_call_charge(call)->relay_bytes +
                                grpc_call_message(call).size);
}

void api_released(struct api *a, const struct grpc_charge *charge)
{
    struct api_tenant *t = charge->account;
    api_room_release(a, charge);
    t->call_count--;
    t->call_bytes -= charge->bytes;
    a->tenants.call_bytes -= charge->bytes;
}
