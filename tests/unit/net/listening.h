/* A loop with a listener, whose connections record what they receive. */
#ifndef TEST_NET_LISTENING_H
#define TEST_NET_LISTENING_H

#include "../test.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdint.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/err.h"
#include "net/net.h"

enum { PEERS_MAX = 32 };

struct peer {
    struct fixture *f;
    struct conn *conn;
    struct buf in;
    size_t to_send; /* bytes on_flush still has to make */
    int closed;     /* on_closed calls */
    int err;
};

struct fixture {
    struct loop *loop;
    struct listener *listener;
    struct timer *guard;
    struct dial *dial;
    struct peer served[PEERS_MAX];
    int served_count;
    struct peer client;
    int dial_err, dialed;
    bool close_all_on_data;
    bool timed_out;
    bool (*is_done)(struct fixture *f);
    const struct conn_handler *server_handler;
    int detached_fd;
};

static void check(struct fixture *f)
{
    if (f->is_done && f->is_done(f)) {
        loop_stop(f->loop);
    }
}

static void on_data(void *ctx, struct slice data)
{
    struct peer *p = ctx;
    buf_append_slice(&p->in, data);
    if (p->f->close_all_on_data) {
        for (int i = 0; i < p->f->served_count; i++) {
            if (p->f->served[i].closed == 0) {
                conn_close(p->f->served[i].conn, false);
            }
        }
    }
    check(p->f);
}

static bool on_flush(void *ctx, struct buf *out)
{
    struct peer *p = ctx;
    size_t n = p->to_send < NET_FLUSH_BYTES ? p->to_send : NET_FLUSH_BYTES;
    if (n == 0) {
        return false;
    }
    buf_reserve(out, n);
    memset(out->data + out->size, 'x', n);
    out->size += n;
    p->to_send -= n;
    return p->to_send > 0;
}

static void on_closed(void *ctx, int err)
{
    struct peer *p = ctx;
    p->closed++;
    p->err = err;
    check(p->f);
}

static const struct conn_handler handler = {
    .on_data = on_data, .on_flush = on_flush, .on_closed = on_closed};

static void on_accepted(void *ctx, struct conn *c)
{
    struct fixture *f = ctx;
    struct peer *p = &f->served[f->served_count++];
    *p = (struct peer){.f = f, .conn = c, .in = BUF_INIT(64 << 20)};
    conn_set_handler(c, f->server_handler, p);
    check(f);
}

static void on_guard(void *ctx)
{
    struct fixture *f = ctx;
    f->timed_out = true;
    loop_stop(f->loop);
}

static int set_up(void **state)
{
    struct fixture *f = calloc(1, sizeof *f);
    struct net_address a = {.host = "127.0.0.1"};
    assert_int_equal(loop_new(&f->loop), 0);
    assert_int_equal(listener_open(f->loop, &a, on_accepted, f, &f->listener),
                     0);
    f->server_handler = &handler;
    f->guard = timer_new(f->loop, on_guard, f);
    *state = f;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;
    listener_close(f->listener);
    timer_free(f->guard);
    loop_free(f->loop);
    for (int i = 0; i < f->served_count; i++) {
        buf_release(&f->served[i].in);
    }
    buf_release(&f->client.in);
    free(f);
    return 0;
}

static void run_until(struct fixture *f, bool (*is_done)(struct fixture *f))
{
    f->is_done = is_done;
    timer_start(f->guard, HANG_MS, 0);
    loop_run(f->loop);
    timer_stop(f->guard);
    assert_false(f->timed_out);
}

static bool all_served_closed(struct fixture *f)
{
    for (int i = 0; i < f->served_count; i++) {
        if (!f->served[i].closed) {
            return false;
        }
    }
    return true;
}

static int connect_raw(struct fixture *f)
{
    struct sockaddr_in in = {.sin_family = AF_INET,
                             .sin_port = htons(listener_port(f->listener)),
                             .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(connect(fd, (struct sockaddr *)&in, sizeof in), 0);
    return fd;
}

static bool one_served(struct fixture *f)
{
    return f->served_count == 1;
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

#endif
