/*
 * Holds calls for keys back while unread responses exceed their limit
 * (base/admission/memory.h). The size of a response is unknown until a member
 * has sent it, so each call counts as PROXY_RESPONSE_BYTES until it ends or has
 * to wait for its client. Clients take turns. The proxy does not know users, so
 * a client is a token or an address.
 */
#include "base/machine.h"
#include "base/process_budget.h"
#include "internal.h"

struct waiting_call {
    struct waiter waiter;
    struct grpc_call *call;
};

bool proxy_admission_is_for(const struct grpc_call *call)
{
    static const char keys[] = RPC_OF_KV;
    return strncmp(grpc_call_method(call)->path, keys, sizeof keys - 1) == 0;
}

static uint64_t proxy_admission_client_of(const struct grpc_call *call)
{
    struct slice token = grpc_call_metadata(call, "token");
    token = token.size ? token : grpc_call_metadata(call, "authorization");
    return table_hash(token.size ? token : grpc_call_address(call));
}

/* Removes the call whose turn it is; NULL: none waits. */
static struct grpc_call *proxy_admission_next(struct proxy *p)
{
    struct waiter *w = fair_queue_take(&p->waiting, loop_now_ms(p->loop));
    if (w == NULL) {
        return NULL;
    }
    fair_queue_end_turn(&p->waiting);
    return container_of(w, struct waiting_call, waiter)->call;
}

/* The next response may be large, and is copied. */
static bool proxy_admission_is_free(struct proxy *p)
{
    struct memory_budget *budget = &p->budget;
    return memory_admits_read(budget) &&
           (memory_unread(budget) <= budget->unit ||
            memory_request(budget,
                           ADMIT_PROXY_FREE_UNITS * (uint64_t)budget->unit,
                           0) != MEMORY_WAIT);
}

static void proxy_admission_take(struct proxy *p, struct grpc_call *call)
{
    grpc_call_set_meter(call, p); /* marks the call as counted */
    memory_count(&p->budget, MEMORY_READS, PROXY_RESPONSE_BYTES);
}

bool proxy_admission_intercept(void *ctx, struct grpc_call *call)
{
    struct proxy *p = ctx;
    grpc_call_charge(call)->owner = proxy_admission_client_of(call);
    if (!proxy_admission_is_for(call)) {
        return true;
    }
    if (fair_queue_is_idle(&p->waiting) && proxy_admission_is_free(p)) {
        proxy_admission_take(p, call);
        return true;
    }
    struct waiting_call *w = arena_zalloc(grpc_call_arena(call), sizeof *w);
    w->call = grpc_call_ref(call);
    fair_queue_add(&p->waiting, grpc_call_charge(call)->owner, &w->waiter,
                   loop_now_ms(p->loop));
    grpc_call_hold(call);
    timer_start(p->retry, 0, 0);
    return true;
}

void proxy_admission_release(struct proxy *p, struct grpc_call *call)
{
    if (grpc_call_meter(call)) {
        grpc_call_set_meter(call, NULL);
        memory_count(&p->budget, MEMORY_READS, -PROXY_RESPONSE_BYTES);
        if (!fair_queue_is_idle(&p->waiting)) {
            timer_start(p->retry, 0, 0);
        }
    }
}

static void proxy_admission_retry(void *ctx)
{
    struct proxy *p = ctx;
    struct grpc_call *call;
    while (!fair_queue_is_idle(&p->waiting) && proxy_admission_is_free(p) &&
           (call = proxy_admission_next(p))) {
        if (grpc_call_alive(call)) {
            proxy_admission_take(p, call);
            grpc_call_resume(call);
        }
        grpc_call_unref(call);
    }
    if (!fair_queue_is_idle(&p->waiting)) {
        memory_note_wait(&p->budget);
        timer_start(p->retry, ADMIT_MEMORY_RETRY_MS, 0);
    }
}

void proxy_admission_open(struct proxy *p)
{
    process_budget_init(&p->budget, machine_memory_bytes());
    fair_queue_init(&p->waiting, QUEUE_MEMORY);
    p->retry = timer_new(p->loop, proxy_admission_retry, p);
}

void proxy_admission_close(struct proxy *p)
{
    for (struct grpc_call *call; (call = proxy_admission_next(p));) {
        grpc_call_unref(call);
    }
    fair_queue_release(&p->waiting);
    timer_free(p->retry);
}
