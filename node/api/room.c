/*
 * Room for responses, and for the work of reads in one pass of the loop.
 *
 * While unread responses exceed their limit (base/admission/memory.h), large
 * ones wait. The clients that cause this must not stop the others, so small
 * responses are still made, and each tenant has an allowance for responses that
 * it has not read yet.
 */
#include "internal.h"

/* ---- work ---- */

static uint64_t api_room_work_with(const struct api *a,
                                   const struct watch_stats *watches)
{
    return (*a->mvcc ? mvcc_work(*a->mvcc) : 0) + watches->work_total +
           a->passes.spent;
}

uint64_t api_room_work(const struct api *a)
{
    struct watch_stats watches;
    watch_get_stats(a->config.watch, &watches);
    return api_room_work_with(a, &watches);
}

uint64_t api_room_work_since(const struct api *a, uint64_t before)
{
    uint64_t work = api_room_work(a);
    return work >= before ? work - before : 0; /* a new store begins at 0 */
}

void api_room_spend(struct api *a, uint64_t work)
{
    a->passes.spent += work;
}

void api_room_renew(struct api *a)
{
    uint64_t before = a->passes.reads_began, work = api_room_work(a);
    a->passes.reads_began = work;
    api_expire_excuse_step(a, work > before ? work - before : 0);
}

bool api_room_in_pass(const struct api *a)
{
    return a->config.loop == NULL ||
           api_room_work_since(a, a->passes.reads_began) < ADMIT_PASS_WORK;
}

/* ---- allowances ---- */

bool api_room_has_half(const struct api *a, const struct api_tenant *t)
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

enum queue_kind api_room_need(struct grpc_call *call)
{
    api_room_take(call, 0);
    return api_room_has_half(api_of(call), api_charged_tenant(call)) &&
                   !api_awaits_http_clients(call)
               ? QUEUE_MEMORY
               : QUEUE_ALLOWANCE;
}

bool api_room_take(struct grpc_call *call, uint64_t bytes)
{
    struct api *a = api_of(call);
    struct grpc_charge *charge = grpc_call_charge(call);
    struct api_tenant *t = charge->account;
    struct memory_budget *u = a->config.budget;
    if (bytes == 0 || memory_admits_read(u) ||
        (bytes <= ADMIT_SMALL_BYTES && memory_for_responses(u) > 0)) {
        bytes = 0;
    } else if (t->response_bytes - charge->response_bytes + bytes >
                   memory_allowance(u) ||
               api_awaits_http_clients(call)) {
        a->passes.is_short = true;
        return false;
    }
    t->response_bytes += bytes - charge->response_bytes;
    charge->response_bytes = bytes;
    return true;
}

bool api_room_take_alone(struct grpc_call *call, uint64_t bytes)
{
    struct api *a = api_of(call);
    const struct grpc_charge *charge = grpc_call_charge(call);
    uint64_t half = memory_allowance(a->config.budget) / 2;
    /* The allowance varies, so a read that has begun keeps what it has. */
    if (charge->response_bytes > half && charge->response_bytes >= bytes) {
        return true;
    }
    return api_room_take(call, bytes > half ? bytes : half + 1);
}

void api_room_release(struct api *a, const struct grpc_charge *charge)
{
    struct api_tenant *t = charge->account;
    if (charge->response_bytes) {
        assert(t->response_bytes >= charge->response_bytes);
        t->response_bytes -= charge->response_bytes;
        api_write_wake(a);
    }
}

/* ---- passes ---- */

/* The store and the watch hub count their own memory. */
static void api_room_report(struct api *a, const struct watch_stats *watches)
{
    struct memory_budget *b = a->config.budget;
    int64_t delta = *a->mvcc ? (int64_t)mvcc_delta_bytes(*a->mvcc) : 0;
    atomic_store_explicit(&b->bytes[MEMORY_STORE], delta, memory_order_relaxed);
    atomic_store_explicit(&b->bytes[MEMORY_WATCHES],
                          (int64_t)watch_memory_bytes(watches),
                          memory_order_relaxed);
    api_lag_set_own(a, delta && write_gate_store_lags(
                                    b, mvcc_flushing_bytes(*a->mvcc) > 0));
}

void api_room_end_pass(struct pass_hook *h)
{
    struct api *a = container_of(h, struct api, passes.hook);
    struct api_passes *p = &a->passes;
    struct watch_stats watches;
    watch_get_stats(a->config.watch, &watches);
    uint64_t work = api_room_work_with(a, &watches);
    if (work > p->began + p->work_max) {
        p->work_max = work - p->began;
    }
    p->began = p->reads_began = work;
    a->tenants.has_stats = false;
    watch_renew(a->config.watch);
    if (a->config.budget) {
        api_room_report(a, &watches);
    }
    if (p->is_short && memory_admits_read(a->config.budget)) {
        p->is_short = false;
        api_write_wake(a);
    }
}
