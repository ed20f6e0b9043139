/* While memory admits no further read, the clients that cause this must not
 * stop the others. So small responses are still made, and each tenant has an
 * allowance for larger ones that it has not read yet. */
#include "internal.h"

bool api_allowance_has_half(const struct api *a, const struct api_tenant *t)
{
    return t->response_bytes < memory_allowance(a->config.budget) / 2;
}

/* A response over HTTP may still be unread when its call is released. */
static bool api_awaits_http_clients(struct grpc_call *call)
{
    return grpc_call_is_local(call) &&
           !account_allows_http_output(api_of(call)->config.budget,
                                       grpc_call_charge(call)->owner);
}

enum queue_kind api_allowance_give_back(struct grpc_call *call)
{
    api_allowance_take(call, 0);
    return api_allowance_has_half(api_of(call), api_charged_tenant(call)) &&
                   !api_awaits_http_clients(call)
               ? QUEUE_MEMORY
               : QUEUE_ALLOWANCE;
}

bool api_allowance_take(struct grpc_call *call, uint64_t bytes)
{
    struct api *a = api_of(call);
    struct grpc_charge *charge = grpc_call_charge(call);
    struct api_tenant *t = charge->account;
    struct memory_budget *budget = a->config.budget;
    if (bytes == 0 || memory_admits_read(budget) ||
        (bytes <= ADMIT_SMALL_RESPONSE_BYTES &&
         memory_for_responses(budget) > 0)) {
        bytes = 0;
    } else if (t->response_bytes - charge->response_bytes + bytes >
                   memory_allowance(budget) ||
               api_awaits_http_clients(call)) {
        a->passes->is_short = true;
        return false;
    }
    if (bytes != charge->response_bytes) {
        budget->allowances += t->response_bytes == 0;
        t->response_bytes += bytes - charge->response_bytes;
        budget->allowances -= t->response_bytes == 0;
    }
    charge->response_bytes = bytes;
    return true;
}

bool api_allowance_take_half(struct grpc_call *call, uint64_t bytes)
{
    struct api *a = api_of(call);
    const struct grpc_charge *charge = grpc_call_charge(call);
    uint64_t half = memory_allowance(a->config.budget) / 2;
    /* The allowance varies, so a read that has begun keeps what it has. */
    if (charge->response_bytes > half && charge->response_bytes >= bytes) {
        return true;
    }
    return api_allowance_take(call, bytes > half ? bytes : half + 1);
}

void api_allowance_release(struct api *a, const struct grpc_charge *charge)
{
    struct api_tenant *t = charge->account;
    if (charge->response_bytes) {
        assert(t->response_bytes >= charge->response_bytes);
        t->response_bytes -= charge->response_bytes;
        a->config.budget->allowances -= t->response_bytes == 0;
        api_write_wake(a);
    }
}
