/*
 * Holds calls for keys back while unread responses exceed their limit
 * (base/admission/memory.h). The size of a response is unknown until a member
 * has sent it, so each call counts as PROXY_RESPONSE_BYTES until it ends or has
 * to wait for its client. Clients take turns. The proxy does not know users, so
 * a client is a token or an address.
 */
#include "internal.h"

struct room_wait {
    struct list link;
    struct grpc_call *call;
};

static bool proxy_room_is_for(const struct grpc_call *call)
{
    static const char keys[] = RPC_OF_KV;
    return strncmp(grpc_call_method(call)->path, keys, sizeof keys - 1) == 0;
}

static uint64_t proxy_room_client_of(const struct grpc_call *call)
{
    struct slice token = grpc_call_metadata(call, "token");
    token = token.size ? token : grpc_call_metadata(call, "authorization");
    return table_hash(token.size ? token : grpc_call_address(call));
}

/* Removes the call whose turn it is; NULL: none waits. */
static struct grpc_call *proxy_room_next(struct proxy *p)
{
    struct list *queue = rota_next(&p->waiting);
    if (queue == NULL) {
        return NULL;
    }
    struct room_wait *w = container_of(queue->next, struct room_wait, link);
    list_remove(&w->link);
    return w->call;
}

/* The next response may be large, and is copied. */
static bool proxy_room_is_free(struct proxy *p)
{
    struct memory_budget *u = &p->budget;
    return memory_admits_read(u) &&
           (memory_unread(u) <= u->share ||
            memory_request(u, 3 * (uint64_t)u->share, 0) != MEMORY_WAIT);
}

static void proxy_room_take(struct proxy *p, struct grpc_call *call)
{
    grpc_call_set_meter(call, p); /* marks the call as counted */
    unread_count_read(&p->budget, PROXY_RESPONSE_BYTES);
}

bool proxy_room_intercept(void *ctx, struct grpc_call *call)
{
    struct proxy *p = ctx;
    if (!proxy_room_is_for(call)) {
        return true;
    }
    if (rota_is_idle(&p->waiting) && proxy_room_is_free(p)) {
        proxy_room_take(p, call);
        return true;
    }
    struct room_wait *w = arena_zalloc(grpc_call_arena(call), sizeof *w);
    w->call = grpc_call_ref(call);
    rota_add(&p->waiting, proxy_room_client_of(call), &w->link);
    grpc_call_hold(call);
    timer_start(p->room, ADMIT_RETRY_MS, 0);
    return true;
}

void proxy_room_release(struct proxy *p, struct grpc_call *call)
{
    if (grpc_call_meter(call)) {
        grpc_call_set_meter(call, NULL);
        unread_count_read(&p->budget, -PROXY_RESPONSE_BYTES);
    }
}

static void proxy_room_retry(void *ctx)
{
    struct proxy *p = ctx;
    struct grpc_call *call;
    while (!rota_is_idle(&p->waiting) && proxy_room_is_free(p) &&
           (call = proxy_room_next(p))) {
        if (grpc_call_alive(call)) {
            proxy_room_take(p, call);
            grpc_call_resume(call);
        }
        grpc_call_unref(call);
    }
    if (!rota_is_idle(&p->waiting)) {
        memory_note_wait(&p->budget);
        timer_start(p->room, ADMIT_RETRY_MS, 0);
    }
}

void proxy_room_open(struct proxy *p)
{
    process_budget_init(&p->budget);
    rota_init(&p->waiting);
    p->room = timer_new(p->loop, proxy_room_retry, p);
}

void proxy_room_close(struct proxy *p)
{
    for (struct grpc_call *call; (call = proxy_room_next(p));) {
        grpc_call_unref(call);
    }
    rota_release(&p->waiting);
    timer_free(p->room);
}
