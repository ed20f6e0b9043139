/*
 * Holds calls for keys back while unread responses exceed their limit
 * (base/unread.h). The size of a response is unknown until a member has sent
 * it, so each call counts as PROXY_RESPONSE_BYTES until it ends.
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

static void proxy_room_take(struct proxy *p, struct grpc_call *call)
{
    grpc_call_set_meter(call, p); /* marks the call as counted */
    unread_count_read(&p->unread, PROXY_RESPONSE_BYTES);
}

bool proxy_room_intercept(void *ctx, struct grpc_call *call)
{
    struct proxy *p = ctx;
    if (!proxy_room_is_for(call)) {
        return true;
    }
    if (list_empty(&p->waiting) && unread_may_begin(&p->unread)) {
        proxy_room_take(p, call);
        return true;
    }
    struct room_wait *w = arena_zalloc(grpc_call_arena(call), sizeof *w);
    w->call = grpc_call_ref(call);
    list_append(&p->waiting, &w->link);
    grpc_call_hold(call);
    timer_start(p->room, UNREAD_RETRY_MS, 0);
    return true;
}

void proxy_room_release(struct proxy *p, struct grpc_call *call)
{
    if (grpc_call_meter(call)) {
        grpc_call_set_meter(call, NULL);
        unread_count_read(&p->unread, -PROXY_RESPONSE_BYTES);
    }
}

static void proxy_room_retry(void *ctx)
{
    struct proxy *p = ctx;
    while (!list_empty(&p->waiting) && unread_may_begin(&p->unread)) {
        struct room_wait *w =
            container_of(p->waiting.next, struct room_wait, link);
        struct grpc_call *call = w->call;
        list_remove(&w->link);
        if (grpc_call_alive(call)) {
            proxy_room_take(p, call);
            grpc_call_resume(call);
        }
        grpc_call_unref(call);
    }
    if (!list_empty(&p->waiting)) {
        timer_start(p->room, UNREAD_RETRY_MS, 0);
    }
}

void proxy_room_open(struct proxy *p)
{
    unread_init(&p->unread);
    list_init(&p->waiting);
    p->room = timer_new(p->loop, proxy_room_retry, p);
}

void proxy_room_close(struct proxy *p)
{
    while (!list_empty(&p->waiting)) {
        struct room_wait *w =
            container_of(p->waiting.next, struct room_wait, link);
        list_remove(&w->link);
        grpc_call_unref(w->call);
    }
    timer_free(p->room);
}
