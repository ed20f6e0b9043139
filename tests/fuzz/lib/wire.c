#include "lib/wire.h"

#include <stdlib.h>

#include "base/err.h"
#include "base/mem.h"
#include "fuzz.h"

struct conn {
    const struct conn_handler *handler;
    void *ctx;
    bool wants_flush;
    bool is_closed;
};

static struct {
    void (*done)(void *ctx, struct conn *c, int err);
    void *ctx;
} dialed;

/* ---- for the target ---- */

struct conn *wire_new(void)
{
    return mem_zalloc(sizeof(struct conn));
}

bool wire_receive(struct conn *c, struct slice bytes)
{
    if (!c->is_closed && bytes.size) {
        c->handler->on_data(c->ctx, bytes);
    }
    return !c->is_closed;
}

void wire_send(struct conn *c, struct buf *out)
{
    while (c->wants_flush) {
        c->wants_flush = c->handler->on_flush(c->ctx, out);
    }
}

void wire_end(struct conn *c)
{
    if (c->handler) {
        c->handler->on_closed(c->ctx, ERR_CLOSED);
    }
    free(c);
}

struct conn *wire_dialed(void)
{
    void (*done)(void *ctx, struct conn *c, int err) = dialed.done;
    if (done == NULL) {
        return NULL;
    }
    struct conn *c = wire_new();
    dialed.done = NULL;
    done(dialed.ctx, c, 0);
    return c;
}

/* ---- connections, as net.h describes them ---- */

void conn_set_handler(struct conn *c, const struct conn_handler *h, void *ctx)
{
    c->handler = h;
    c->ctx = ctx;
}

void conn_want_flush(struct conn *c)
{
    c->wants_flush = true;
}

void conn_close(struct conn *c, bool drain)
{
    c->is_closed = true;
}

void conn_pause(struct conn *c, bool paused)
{
}

uint64_t conn_waited_ms(const struct conn *c)
{
    return 0;
}

void loop_count_request(struct loop *l, size_t bytes)
{
}

/* No target pauses a stream. */
void loop_await_turn(struct loop *l, struct waiter *t, uint64_t client)
{
    abort();
}

void loop_hold_requests(struct loop *l, bool holds)
{
}

void conn_set_client(struct conn *c, uint64_t client)
{
}

void conn_read_little(struct conn *c)
{
}

bool loop_holds_requests(const struct loop *l)
{
    return false;
}

size_t conn_flush_bytes(const struct conn *c)
{
    return NET_FLUSH_BYTES;
}

size_t conn_backlog(const struct conn *c)
{
    return 0;
}

const char *conn_remote(const struct conn *c)
{
    return "192.0.2.1:1000";
}

struct loop *conn_loop(const struct conn *c)
{
    return NULL;
}

bool conn_is_tls(const struct conn *c)
{
    return false;
}

bool conn_common_name(const struct conn *c, struct buf *ret_name)
{
    return false;
}

struct dial *net_dial_tls(struct loop *l, const struct net_address *a,
                          struct tls *t, uint64_t timeout_ms,
                          void (*done)(void *ctx, struct conn *c, int err),
                          void *ctx)
{
    static char is_under_way;
    dialed.done = done;
    dialed.ctx = ctx;
    return (struct dial *)(void *)&is_under_way;
}

void net_dial_cancel(struct dial *d)
{
    dialed.done = NULL;
}

const char *net_tls_reason(void)
{
    return "";
}

struct tls *tls_ref(struct tls *t)
{
    return t;
}

void tls_unref(struct tls *t)
{
}

/* ---- time ---- */

uint64_t loop_now_ms(const struct loop *l)
{
    return 1000;
}

/* Only the measurement of a thread's load needs libuv, and no target makes it.
 */
uv_loop_t *loop_uv(struct loop *l)
{
    abort();
}

uint64_t loop_pass_ns(struct loop *l)
{
    return loop_now_ns(l);
}

uint64_t loop_now_ns(const struct loop *l)
{
    return 1000000000;
}

struct timer *timer_new(struct loop *l, void (*fire)(void *ctx), void *ctx)
{
    return mem_zalloc(1);
}

void timer_start(struct timer *t, uint64_t after_ms, uint64_t repeat_ms)
{
}

void timer_stop(struct timer *t)
{
}

void timer_free(struct timer *t)
{
    free(t);
}

/* ---- what only I/O threads need: no target has any ---- */

int loop_new(struct loop **ret_loop)
{
    return ERR_UNSUPPORTED;
}

void loop_free(struct loop *l)
{
    abort();
}

void loop_run(struct loop *l)
{
    abort();
}

void loop_stop(struct loop *l)
{
    abort();
}

void loop_add_hook(struct loop *l, struct pass_hook *h)
{
    abort();
}

void loop_call(struct loop *l, void (*run)(void *ctx), void *ctx)
{
    abort();
}

struct waker *waker_new(struct loop *l, void (*fire)(void *ctx), void *ctx)
{
    abort();
}

void waker_wake(struct waker *w)
{
    abort();
}

void waker_free(struct waker *w)
{
    abort();
}

void conn_move(struct conn *c, struct loop *to,
               void (*arrived)(void *ctx, struct conn *c), void *ctx)
{
    abort();
}
