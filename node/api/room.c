/*
 * Room for responses, and for the work of reads in one pass of the loop.
 *
 * While unread responses exceed their limit (base/admission/memory.h), large
 * ones wait. The clients that cause this must not stop the others, so small
 * responses are still made, and each tenant has an allowance for responses that
 * it has not read yet.
 */
#include "internal.h"

enum {
    /* An allowance is this fraction of what is left below the ceiling. */
    ALLOWANCE_DIVISOR = 8,
    HTTP_BYTES_PER_MS = 1000,
    COPY_BURST_MS = 1000,
    /* A copy may be this many times the largest request, which covers any
       message of a RangeStream. */
    COPY_REQUESTS_MAX = 4,
};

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

static uint64_t api_room_allowance(const struct api *a)
{
    int64_t share = memory_for_responses(a->config.budget) / ALLOWANCE_DIVISOR;
    return share > ADMIT_LARGE_BYTES ? (uint64_t)share : ADMIT_LARGE_BYTES;
}

static uint64_t api_room_held(const struct api *a, const struct api_tenant *t)
{
    uint64_t now_ms = api_now_ms(a);
    uint64_t left_ms =
        t->http_until_ms > now_ms ? t->http_until_ms - now_ms : 0;
    return t->response_bytes + left_ms * HTTP_BYTES_PER_MS;
}

bool api_room_has_half(const struct api *a, const struct api_tenant *t)
{
    return api_room_held(a, t) < api_room_allowance(a) / 2;
}

enum queue_kind api_room_need(struct grpc_call *call)
{
    api_room_take(call, 0);
    return api_room_has_half(api_of(call), api_charged_tenant(call))
               ? QUEUE_MEMORY
               : QUEUE_ALLOWANCE;
}

bool api_room_take(struct grpc_call *call, uint64_t bytes)
{
    struct api *a = api_of(call);
    struct grpc_charge *charge = grpc_call_charge(call);
    struct api_tenant *t = charge->account;
    const struct memory_budget *u = a->config.budget;
    if (bytes == 0 || memory_admits_read(u) ||
        (bytes <= ADMIT_SMALL_BYTES && memory_for_responses(u) > 0)) {
        bytes = 0;
    } else if (api_room_held(a, t) - charge->response_bytes + bytes >
               api_room_allowance(a)) {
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
    uint64_t half = api_room_allowance(a) / 2;
    /* The allowance varies, so a read that has begun keeps what it has. */
    if (charge->response_bytes > half && charge->response_bytes >= bytes) {
        return true;
    }
    return api_room_take(call, bytes > half ? bytes : half + 1);
}

static void api_room_count_http(const struct api *a, uint64_t *until_ms,
                                uint64_t bytes)
{
    uint64_t now_ms = api_now_ms(a);
    *until_ms =
        (*until_ms > now_ms ? *until_ms : now_ms) + bytes / HTTP_BYTES_PER_MS;
}

/* Copies have a rate of their own, so that a tenant's reads and its streams
 * cannot starve each other. */
bool api_may_copy(struct grpc_call *call, size_t bytes)
{
    const struct api *a = api_of(call);
    struct api_tenant *t = api_charged_tenant(call);
    if (t->copies_until_ms > api_now_ms(a) + COPY_BURST_MS ||
        (bytes > ADMIT_LARGE_BYTES &&
         bytes / COPY_REQUESTS_MAX > a->config.request_bytes_max)) {
        return false;
    }
    api_room_count_http(a, &t->copies_until_ms, bytes);
    return true;
}

/* Over HTTP, a response may still be unread when its call is released. So while
 * memory is tight, its part of the allowance returns gradually. */
void api_room_release(struct api *a, const struct grpc_charge *charge)
{
    struct api_tenant *t = charge->account;
    if (charge->response_bytes == 0) {
        return;
    }
    t->response_bytes -= charge->response_bytes;
    const struct memory_budget *u = a->config.budget;
    if (unread_is_tight(u) || memory_for_responses(u) <= 0) {
        api_room_count_http(a, &t->http_until_ms,
                            charge->local_bytes < charge->response_bytes
                                ? charge->local_bytes
                                : charge->response_bytes);
    }
    api_write_wake(a);
}

/* ---- passes ---- */

/* Reports the memory that is not responses, if it has changed much. */
static void api_room_report(struct api *a, const struct watch_stats *watches)
{
    int64_t delta = *a->mvcc ? (int64_t)mvcc_delta_bytes(*a->mvcc) : 0;
    /* A slow flush alone must not make requests fail. */
    int64_t most = a->config.budget->share;
    bool is_short = delta >= most / 4 && delta && !api_is_strict(a) &&
                    mvcc_flushing_bytes(*a->mvcc) &&
                    unread_is_full(a->config.budget);
    api_lag_set_own(a, most && (delta >= most || is_short));
    int64_t bytes =
        (delta < most ? delta : most) +
        (int64_t)(a->tenants.call_bytes + watch_memory_bytes(watches));
    int64_t more = bytes - a->passes.reported_bytes;
    if (more > ADMIT_SMALL_BYTES || more < -ADMIT_SMALL_BYTES) {
        a->passes.reported_bytes = bytes;
        unread_count_others(a->config.budget, more);
        api_write_wake(a);
    }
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
