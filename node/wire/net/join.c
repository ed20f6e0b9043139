/*
 * Forwards bytes between two connections in both directions until either
 * closes: between a client and an endpoint, or between a TLS connection and a
 * plain socket. When one side does not read, reading from the other one stops:
 * at most conn_flush_bytes() and two reads are buffered for each direction.
 */
#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/address.h"
#include "base/admission/memory.h"
#include "base/admission/slow_reader.h"
#include "net/internal.h"

enum {
    /* Limits what a socket pair holds, which no limit can count. */
    PAIR_BYTES = 32 << 10,
};

struct side {
    struct side *other;
    struct conn *conn; /* NULL: closed */
    struct buf out;    /* bytes to send to `conn` */
    bool is_paused;
    /* Only for a client of conn_decrypt(): */
    struct memory_budget *budget;
    struct output_usage output;
    struct timer *timer; /* runs net_join_check_client() */
    bool is_checking;
    size_t input_bytes; /* counted in `limit`: read, and not passed on yet */
    uint64_t queued;    /* all bytes that were ever added to `out` */
};

struct join {
    struct side sides[2];
};

static size_t net_join_unsent(const struct side *s)
{
    return s->conn ? s->out.size + conn_backlog(s->conn) : 0;
}

static void net_join_count_input(struct side *s)
{
    size_t bytes = net_join_unsent(s->other);
    memory_count(s->budget, MEMORY_INPUT,
                 (int64_t)bytes - (int64_t)s->input_bytes);
    s->input_bytes = bytes;
}

static void net_join_count_unread(struct side *s)
{
    s->output.bytes = net_join_unsent(s);
    output_usage_report(s->budget, &s->output);
    net_join_count_input(s);
    bool must_check =
        s->output.bytes || s->input_bytes || s->is_paused || s->conn == NULL;
    if (!must_check) {
        timer_stop(s->timer);
    } else if (!s->is_checking) {
        timer_start(s->timer, ADMIT_READER_CHECK_MS, ADMIT_READER_CHECK_MS);
    }
    s->is_checking = must_check;
}

/* Whether the client has half-closed behind bytes that the server does not
 * read. A connection that is paused is not polled. */
static bool net_join_has_hung_up(const struct side *s)
{
    if (s->conn->is_at_end) {
        return net_join_unsent(s->other) > 0;
    }
    return s->is_paused &&
           poll(&(struct pollfd){s->conn->fd, POLLRDHUP}, 1, 0) > 0;
}

static void net_join_check_client(void *ctx)
{
    struct side *s = ctx;
    net_join_count_unread(s);
    if (s->conn == NULL) {
        /* The server has had time to read the client's last bytes. The server
         * may not read more until its response ends, and a watch never ends. */
        conn_close(s->other->conn, false);
    } else if (net_join_has_hung_up(s)) {
        conn_close(s->conn, false);
    } else if (memory_pressure(s->budget) != PRESSURE_NONE &&
               slow_reader_must_close(s->budget, &s->output,
                                      s->queued - s->output.bytes)) {
        slow_reader_log(s->budget, conn_remote(s->conn), s->output.bytes);
        conn_close(s->conn, false);
    }
}

static void net_join_on_data(void *ctx, struct slice data)
{
    struct side *s = ctx, *to = s->other;
    if (to->conn == NULL) {
        return;
    }
    buf_append_slice(&to->out, data);
    to->conn->loop->backlog_bytes += data.size;
    conn_want_flush(to->conn);
    to->queued += data.size;
    if (net_join_unsent(to) > (memory_pressure(to->budget) == PRESSURE_NONE
                                   ? conn_flush_bytes(to->conn)
                                   : 0)) {
        s->is_paused = true;
        conn_pause(s->conn, true);
    }
    if (to->timer || s->timer) {
        net_join_count_unread(to->timer ? to : s);
    }
}

static void net_join_on_end(void *ctx)
{
    struct side *s = ctx;
    if (s->other->conn) {
        conn_want_flush(s->other->conn);
    }
}

static void net_join_release_out(struct side *s)
{
    s->conn->loop->backlog_bytes -= s->out.size;
    buf_release(&s->out);
}

/* Sends the buffered bytes and resumes reading from the other side. If the
 * other side has closed or half-closed, this one does the same after the
 * last byte, however slowly it reads. */
static bool net_join_on_flush(void *ctx, struct buf *out)
{
    struct side *s = ctx, *from = s->other;
    bool has_ended = from->conn == NULL || from->conn->is_at_end;
    if (has_ended && s->out.size == 0) {
        if (from->conn) {
            shutdown(s->conn->fd, SHUT_WR);
        } else {
            conn_close(s->conn, true);
        }
        return false;
    }
    buf_append_slice(out, buf_slice(&s->out));
    net_join_release_out(s);
    /* If the socket does not take all bytes, the timer counts the rest. */
    net_join_count_input(from);
    if (from->is_paused && from->conn) {
        from->is_paused = false;
        conn_pause(from->conn, false);
    }
    return has_ended;
}

static void net_join_on_closed(void *ctx, int err)
{
    struct side *s = ctx, *other = s->other;
    net_join_release_out(s);
    s->conn = NULL;
    if (s->timer || other->timer) {
        net_join_count_unread(s->timer ? s : other);
    }
    if (other->conn) {
        conn_want_flush(other->conn);
    } else {
        struct side *first = s < other ? s : other;
        timer_free(first->timer);
        free(container_of(first, struct join, sides[0]));
    }
}

static struct join *net_join_new(struct conn *a, struct conn *b)
{
    static const struct conn_handler handler = {.on_data = net_join_on_data,
                                                .on_flush = net_join_on_flush,
                                                .on_closed = net_join_on_closed,
                                                .forwards = true};
    struct join *p = mem_zalloc(sizeof *p);
    struct conn *conns[2] = {a, b};
    for (int i = 0; i < 2; i++) {
        p->sides[i].other = &p->sides[1 - i];
        p->sides[i].conn = conns[i];
        buf_init(&p->sides[i].out, SIZE_MAX);
    }
    conn_set_handler(a, &handler, &p->sides[0]);
    conn_set_handler(b, &handler, &p->sides[1]);
    return p;
}

void conn_join(struct conn *a, struct conn *b)
{
    net_join_new(a, b);
}

struct conn *conn_decrypt(struct conn *c, struct memory_budget *budget)
{
    static const struct conn_handler requests = {.on_data = net_join_on_data,
                                                 .on_flush = net_join_on_flush,
                                                 .on_end = net_join_on_end,
                                                 .on_closed =
                                                     net_join_on_closed,
                                                 .has_requests = true,
                                                 .forwards = true};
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
    struct side *client = &net_join_new(c, inner)->sides[0];
    conn_set_handler(c, &requests, client);
    conn_set_client(c,
                    table_hash(address_strip_port(slice_str(conn_remote(c)))));
    client->budget = budget;
    client->timer = timer_new(c->loop, net_join_check_client, client);
    setsockopt(fds[1], SOL_SOCKET, SO_SNDBUF, &(int){PAIR_BYTES}, sizeof(int));
    struct conn *plain = net_conn_new(c->loop, fds[1]);
    if (plain == NULL) {
        close(fds[1]); /* The end of file closes the joined connections. */
    }
    return plain;
}
