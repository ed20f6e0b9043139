/*
 * Forwards bytes between two connections in both directions until either
 * closes: between a client and an endpoint, or between a TLS connection and a
 * plain socket. When one side does not read, reading from the other one stops:
 * at most JOIN_BYTES_HIGH and one read's bytes are buffered for each direction.
 */
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "net/internal.h"

enum { JOIN_BYTES_HIGH = 256 << 10 };

struct side {
    struct side *other;
    struct conn *conn; /* NULL: closed */
    struct buf out;    /* bytes to send to `conn` */
    bool is_paused;
};

struct join {
    struct side sides[2];
};

static void net_join_on_data(void *ctx, struct slice data)
{
    struct side *s = ctx, *to = s->other;
    if (to->conn == NULL) {
        return;
    }
    buf_append_slice(&to->out, data);
    conn_want_flush(to->conn);
    if (to->out.size + conn_backlog(to->conn) > JOIN_BYTES_HIGH) {
        s->is_paused = true;
        conn_pause(s->conn, true);
    }
}

/* Sends the buffered bytes and resumes reading from the other side. If the
 * other side has closed, this one is closed after the last byte, however slowly
 * it reads. */
static bool net_join_on_flush(void *ctx, struct buf *out)
{
    struct side *s = ctx, *from = s->other;
    if (from->conn == NULL && s->out.size == 0) {
        conn_close(s->conn, true);
        return false;
    }
    buf_append_slice(out, buf_slice(&s->out));
    buf_reset(&s->out, 0);
    if (from->is_paused && from->conn) {
        from->is_paused = false;
        conn_pause(from->conn, false);
    }
    return from->conn == NULL;
}

static void net_join_on_closed(void *ctx, int err)
{
    struct side *s = ctx, *other = s->other;
    s->conn = NULL;
    buf_release(&s->out);
    if (other->conn) {
        conn_want_flush(other->conn);
    } else {
        struct side *first = s < other ? s : other;
        free(container_of(first, struct join, sides[0]));
    }
}

void conn_join(struct conn *a, struct conn *b)
{
    static const struct conn_handler handler = {.on_data = net_join_on_data,
                                                .on_flush = net_join_on_flush,
                                                .on_closed =
                                                    net_join_on_closed};
    struct join *p = mem_zalloc(sizeof *p);
    struct conn *conns[2] = {a, b};
    for (int i = 0; i < 2; i++) {
        p->sides[i].other = &p->sides[1 - i];
        p->sides[i].conn = conns[i];
        buf_init(&p->sides[i].out, SIZE_MAX);
    }
    conn_set_handler(a, &handler, &p->sides[0]);
    conn_set_handler(b, &handler, &p->sides[1]);
}

struct conn *conn_decrypt(struct conn *c)
{
    int fds[2];
    if (!conn_is_tls(c)) {
        return c;
    }
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0,
                   fds) != 0) {
        conn_close(c, false);
        return NULL;
    }
    struct conn *inner = net_conn_new(c->loop, fds[0]);
    if (inner == NULL) {
        close(fds[0]);
        close(fds[1]);
        conn_close(c, false);
        return NULL;
    }
    conn_join(c, inner);
    struct conn *plain = net_conn_new(c->loop, fds[1]);
    if (plain == NULL) {
        close(fds[1]); /* The end of file closes the joined connections. */
    }
    return plain;
}
