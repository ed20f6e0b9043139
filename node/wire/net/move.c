/* Requests from one loop's thread to another loop: to run a function, or to
 * take over a connection. */
#include <stdlib.h>
#include <unistd.h>

#include "base/mailbox.h"
#include "net/tls.h"

/* ---- functions ---- */

struct net_calls {
    struct mailbox box;
    struct waker *waker;
};

struct call {
    struct mail mail; /* first, for the mailbox */
    void (*run)(void *ctx);
    void *ctx;
};

static void net_move_wake(void *ctx)
{
    waker_wake(((struct net_calls *)ctx)->waker);
}

static void net_move_run_calls(void *ctx)
{
    struct net_calls *calls = ctx;
    struct mail *l = mailbox_take(&calls->box);
    while (l) {
        struct call *call = (struct call *)l;
        l = l->next;
        call->run(call->ctx);
        free(call);
    }
}

struct net_calls *net_calls_new(struct loop *l)
{
    struct net_calls *calls = mem_zalloc(sizeof *calls);
    calls->waker = waker_new(l, net_move_run_calls, calls);
    mailbox_init(&calls->box, net_move_wake, calls);
    return calls;
}

void net_calls_free(struct net_calls *calls)
{
    net_move_run_calls(calls);
    waker_free(calls->waker);
    mailbox_release(&calls->box);
    free(calls);
}

void loop_call(struct loop *l, void (*run)(void *ctx), void *ctx)
{
    struct call *call = mem_alloc(sizeof *call);
    *call = (struct call){.run = run, .ctx = ctx};
    mailbox_post(&l->calls->box, &call->mail);
}

/* ---- connections ---- */

struct move {
    struct loop *to;
    int fd;
    const struct conn_ops *ops;
    void *ops_ctx;
    char remote[sizeof((struct conn *)0)->remote];
    void (*arrived)(void *ctx, struct conn *c);
    void *ctx;
};

static void net_move_arrive(void *ctx)
{
    struct move *m = ctx;
    struct conn *c = net_conn_new(m->to, m->fd);
    if (c == NULL) {
        struct conn lost = {.ops_ctx = m->ops_ctx};
        if (m->ops->free) {
            m->ops->free(&lost);
        }
        close(m->fd);
    } else {
        c->ops = m->ops;
        c->ops_ctx = m->ops_ctx;
        memcpy(c->remote, m->remote, sizeof c->remote);
        tls_revocation_watch(c);
        m->arrived(m->ctx, c);
    }
    free(m);
}

void conn_move(struct conn *c, struct loop *to,
               void (*arrived)(void *ctx, struct conn *c), void *ctx)
{
    if (c->loop == to) {
        arrived(ctx, c);
        return;
    }
    if (c->fd < 0) {
        return; /* closed in the meantime */
    }
    struct move *m = mem_alloc(sizeof *m);
    *m = (struct move){
        .to = to,
        .ops = c->ops,
        .ops_ctx = c->ops_ctx,
        .arrived = arrived,
        .ctx = ctx,
    };
    memcpy(m->remote, c->remote, sizeof m->remote);
    net_conn_make_plain(c);
    m->fd = conn_detach_fd(c);
    loop_call(to, net_move_arrive, m);
}
