/*
 * Connections: reads sockets, hands the bytes to the handler, and sends what
 * on_flush has appended.
 */
#include <assert.h>
#include <linux/sockios.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/err.h"
#include "net/internal.h"
#include "net/tls.h"

enum {
    /* Flushes are small while the loop's backlogs, or its output in this pass,
     * total this much. */
    BACKLOGS_BYTES_HIGH = 8 << 20,
    PASS_BYTES_HIGH = 16 << 20,
    SMALL_FLUSH_BYTES = 8 << 10,
};

static void conn_release_backlog(struct conn *c)
{
    c->loop->backlog_bytes -= c->backlog.size;
    buf_release(&c->backlog);
    c->sent = 0;
}

/* ---- state ---- */

static void on_poll(uv_poll_t *h, int status, int events);

static void conn_update_events(struct conn *c)
{
    int events = c->backlog.size || c->is_shutting ? UV_WRITABLE : 0;
    bool reads =
        (c->state == CONN_OPEN && c->handler && !c->is_paused &&
         !c->is_resting && !c->is_at_end && list_empty(&c->turn.link)) ||
        c->state == CONN_LINGERING;
    events |= reads ? UV_READABLE : 0;
    if (events == c->events || c->fd < 0 || c->is_broken) {
        return;
    }
    c->events = events;
    if (events) {
        uv_poll_start(c->poll, events, on_poll);
    } else {
        uv_poll_stop(c->poll);
    }
}

static void net_conn_free_poll(uv_handle_t *h)
{
    free(h);
}

static void conn_release_fd(struct conn *c)
{
    timer_free(c->rest);
    c->rest = NULL;
    uv_close((uv_handle_t *)c->poll,
             net_conn_free_poll); /* stops polling immediately */
    c->poll = NULL;
    c->fd = -1;
    c->events = 0;
}

static void conn_enter_closed(struct conn *c, int err)
{
    if (c->state == CONN_CLOSED) {
        return;
    }
    c->err = c->state == CONN_OPEN ? err : c->err;
    c->state = CONN_CLOSED;
    int fd = c->fd;
    conn_release_fd(c);
    close(fd);
    list_remove(&c->dirty_link);
    list_remove(&c->leave_link);
    list_remove(&c->closed_link);
    list_append(&c->loop->closed, &c->closed_link);
}

static void conn_set_leave_deadline(struct conn *c, uint64_t ms)
{
    struct loop *l = c->loop;
    list_remove(&c->leave_link);
    c->leave_ms = loop_now_ms(l) + ms;
    c->is_overdue = false;
    if (list_empty(&l->leaving)) {
        timer_start(l->reaper, NET_LINGER_MS, 0);
    }
    list_append(&l->leaving, &c->leave_link);
}

/* Output in the kernel that the peer has not acknowledged. */
static int conn_unsent_bytes(const struct conn *c)
{
    int bytes = 0;
    return ioctl(c->fd, SIOCOUTQ, &bytes) == 0 ? bytes : 0;
}

static void conn_extend_drain(struct conn *c)
{
    c->unread_bytes = conn_unsent_bytes(c);
    conn_set_leave_deadline(c, NET_DRAIN_MS);
}

static void conn_finish_drain(struct conn *c)
{
    c->is_shutting = c->ops->shut(c) == ERR_AGAIN;
    if (c->is_shutting) {
        conn_update_events(c);
        return;
    }
    c->state = CONN_LINGERING;
    conn_set_leave_deadline(c, NET_LINGER_MS);
    list_remove(&c->closed_link);
    list_append(&c->loop->closed, &c->closed_link);
    conn_update_events(c);
}

/* Stops sending and polling; net_conn_flush() reads the bytes that arrived
 * before the error. Requests are dropped instead, because no response could be
 * sent. */
static void conn_enter_broken(struct conn *c, int err)
{
    if (c->state != CONN_OPEN || c->handler == NULL ||
        c->handler->has_requests || err == ERR_TLS) {
        conn_enter_closed(c, err);
        return;
    }
    c->is_broken = true;
    c->err = err;
    c->events = 0;
    uv_poll_stop(c->poll);
    conn_release_backlog(c);
    c->wants_flush = false;
    list_remove(&c->dirty_link);
    conn_want_flush(c);
}

static void net_conn_free(struct conn *c)
{
    assert(c->fd < 0);
    c->loop->ended++;
    if (c->ops->free) {
        c->ops->free(c);
    }
    list_remove(&c->link);
    list_remove(&c->turn.link);
    list_remove(&c->dirty_link);
    list_remove(&c->leave_link);
    list_remove(&c->closed_link);
    conn_release_backlog(c);
    free(c->queue);
    free(c);
}

/* ---- reading ---- */

/* Bytes that were received and not read. */
int net_conn_received_bytes(const struct conn *c)
{
    int bytes = 0;
    ioctl(c->fd, FIONREAD, &bytes);
    return bytes;
}

/* True if the peer has half-closed the connection. */
static bool conn_is_half_closed(const struct conn *c)
{
    struct pollfd p = {.fd = c->fd, .events = POLLRDHUP};
    return poll(&p, 1, 0) == 1;
}

static void conn_on_rested(void *ctx)
{
    struct conn *c = ctx;
    c->is_resting = false;
    conn_update_events(c);
}

/* Stops polling for NET_REST_MS. */
static void conn_rest(struct conn *c)
{
    if (!c->rest) {
        c->rest = timer_new(c->loop, conn_on_rested, c);
    }
    c->is_resting = true;
    conn_update_events(c);
    timer_start(c->rest, NET_REST_MS, 0);
}

/* Calls on_readable for received bytes. So that it is not called again for the
 * same bytes, the socket's low-water mark (SO_RCVLOWAT) is set past them. A
 * Unix socket ignores the mark; it is polled again after a rest. A handler may
 * close or detach the connection; net_conn_pass() frees it only later, so its
 * state may be read afterwards. */
static void conn_call_on_readable(struct conn *c)
{
    const struct conn_handler *h = c->handler;
    int seen = net_conn_received_bytes(c), family = 0;
    h->on_readable(c->ctx);
    if (c->state != CONN_OPEN || c->handler != h) {
        return;
    }
    if (conn_is_half_closed(c) && net_conn_received_bytes(c) == seen) {
        conn_enter_closed(c, 0); /* the handler waits for more in vain */
        return;
    }
    /* Bytes that have arrived since then call the handler again. */
    int low = seen + 1;
    socklen_t size = sizeof family;
    setsockopt(c->fd, SOL_SOCKET, SO_RCVLOWAT, &low, sizeof low);
    getsockopt(c->fd, SOL_SOCKET, SO_DOMAIN, &family, &size);
    if (family == AF_UNIX) {
        conn_rest(c);
    }
}

static size_t conn_read_bytes(const struct conn *c)
{
    const struct conn_handler *h = c->handler;
    if (c->was_slow ||
        (h && h->forwards && c->loop->backlog_bytes >= BACKLOGS_BYTES_HIGH)) {
        return TLS_RECORD_BYTES;
    }
    return h && h->has_requests && (c->loop->is_crowded || c->reads_little)
               ? NET_READ_CROWDED
               : NET_READ_BYTES;
}

void conn_read_little(struct conn *c)
{
    c->reads_little = true;
}

static void conn_deliver(struct conn *c, size_t size, uint64_t began_ms)
{
    struct slice data = slice_of(c->loop->read_buf, size);
    if (c->handler->has_requests) {
        net_input_deliver(c, data, began_ms);
    } else {
        c->handler->on_data(c->ctx, data);
    }
}

/* `err` is 0 if the peer has half-closed the connection. */
static void conn_end_input(struct conn *c, int err)
{
    if (err || c->state != CONN_OPEN || !c->handler || !c->handler->on_end) {
        conn_enter_closed(c, err);
        return;
    }
    c->is_at_end = true;
    conn_update_events(c);
    c->handler->on_end(c->ctx);
}

static void conn_read(struct conn *c)
{
    bool has_requests = c->handler && c->handler->has_requests;
    size_t most = conn_read_bytes(c);
    uint64_t began_ms = has_requests ? clock_rough_ms() : 0;
    ssize_t n = c->ops->recv(c, c->loop->read_buf, most, false);
    if (has_requests && n > 0) {
        net_queue_note(c, (size_t)n, most);
    }
    if (n == ERR_AGAIN) {
        return;
    }
    if (n <= 0) {
        conn_end_input(c, (int)n);
    } else if (c->state == CONN_OPEN) {
        conn_deliver(c, (size_t)n, began_ms);
    }
    if (c->has_end) { /* the poll does not report it again */
        conn_end_input(c, c->end);
    }
}

/* Reads the bytes that a broken connection received before the error, one piece
 * in each pass. */
static void net_conn_read_rest(struct conn *c)
{
    const struct conn_handler *h = c->handler;
    if (c->state != CONN_OPEN || h == NULL) {
        conn_enter_closed(c, c->err);
        return;
    }
    if (c->is_paused) {
        return;
    }
    if (h->on_readable) {
        h->on_readable(c->ctx);
        if (c->state == CONN_OPEN && c->handler == h) {
            conn_enter_closed(c, c->err); /* no more bytes will arrive */
        }
        return;
    }
    ssize_t n = c->ops->recv(c, c->loop->read_buf, conn_read_bytes(c), false);
    if (n <= 0) {
        conn_enter_closed(c, c->err);
        return;
    }
    conn_deliver(c, (size_t)n, clock_rough_ms());
    conn_want_flush(c);
}

bool net_conn_take_turn(struct waiter *t)
{
    struct conn *c = container_of(t, struct conn, turn);
    conn_update_events(c);
    if (c->state == CONN_OPEN && (c->events & UV_READABLE) &&
        c->handler->has_requests) {
        conn_read(c);
    }
    return true;
}

/* ---- writing ---- */

static void conn_send_backlog(struct conn *c)
{
    struct buf *b = &c->backlog;
    ssize_t n = c->ops->send(c, b->data + c->sent, b->size - c->sent);
    if (n == ERR_AGAIN) {
        return;
    }
    if (n < 0) {
        conn_enter_broken(c, (int)n);
        return;
    }
    c->sent += (size_t)n;
    if (c->sent == b->size) {
        conn_release_backlog(c);
    }
    if (c->state == CONN_DRAINING) {
        conn_extend_drain(c);
    }
}

/* Sends what the socket takes and copies the rest to the backlog. */
static void send_out(struct conn *c, const struct buf *out)
{
    ssize_t n = c->ops->send(c, out->data, out->size);
    if (n == ERR_AGAIN) {
        n = 0;
    }
    if (n < 0) {
        conn_enter_broken(c, (int)n);
        return;
    }
    if (n > 0 && c->state == CONN_DRAINING) {
        conn_extend_drain(c);
    }
    struct slice rest = slice_from(buf_slice(out), (size_t)n);
    if (rest.size) {
        buf_append_slice(&c->backlog, rest);
        c->loop->backlog_bytes += c->backlog.size;
        c->sent = 0;
        /* A flush that on_flush has asked for waits for the backlog too. */
        list_remove(&c->dirty_link);
    }
}

size_t conn_flush_bytes(const struct conn *c)
{
    const struct loop *l = c->loop;
    return l->backlog_bytes < BACKLOGS_BYTES_HIGH &&
                   l->flushed_bytes < PASS_BYTES_HIGH
               ? NET_FLUSH_BYTES
               : SMALL_FLUSH_BYTES;
}

static void net_conn_flush(struct conn *c)
{
    struct buf *out = &c->loop->out;
    bool more = false;
    assert(c->backlog.size == 0); /* new output would overtake it */
    c->wants_flush = false;
    /* Small flushes repeat, so that full sockets do not slow down others. */
    size_t left = NET_FLUSH_BYTES / conn_flush_bytes(c);
    while (left-- > 0 && c->handler && c->handler->on_flush) {
        out->size = 0;
        more = c->handler->on_flush(c->ctx, out);
        if (out->size && c->state != CONN_CLOSED && !c->is_broken) {
            send_out(c, out);
        }
        c->loop->flushed_bytes += out->size;
        buf_reset(out, 2 * NET_FLUSH_BYTES);
        if (!more || c->loop->flushed_bytes >= PASS_BYTES_HIGH ||
            c->backlog.size || c->is_broken || c->state != CONN_OPEN) {
            break;
        }
    }
    if (c->state == CONN_CLOSED) {
        return;
    }
    if (more) {
        conn_want_flush(c);
    }
    if (c->is_broken) {
        net_conn_read_rest(c);
        return;
    }
    if (c->state == CONN_DRAINING && !c->backlog.size && !c->wants_flush) {
        conn_finish_drain(c);
        return;
    }
    conn_update_events(c);
}

static void on_poll(uv_poll_t *h, int status, int events)
{
    struct conn *c = h->data;
    if (status < 0) {
        int number = 0;
        socklen_t size = sizeof number;
        getsockopt(c->fd, SOL_SOCKET, SO_ERROR, &number, &size);
        conn_enter_broken(c, number ? net_error(number) : ERR_IO);
        return;
    }
    if ((events & UV_WRITABLE) && c->backlog.size) {
        conn_send_backlog(c);
        if (c->state == CONN_CLOSED || c->is_broken) {
            return;
        }
        if (!c->backlog.size) {
            c->wants_flush = false;
            conn_want_flush(c);
        }
        conn_update_events(c);
    }
    if ((events & UV_WRITABLE) && c->is_shutting) {
        conn_finish_drain(c);
        return;
    }
    if (!(events & UV_READABLE) || !(c->events & UV_READABLE)) {
        return;
    }
    if (c->state == CONN_OPEN && c->handler->on_readable) {
        conn_call_on_readable(c);
    } else if (net_input_join(c)) {
        conn_update_events(c);
    } else {
        conn_read(c);
    }
}

/* ---- the pass ---- */

bool net_conn_pass(struct loop *l)
{
    bool ran = false;
    struct list batch;
    list_init(&batch);
    list_move_all(&batch, &l->dirty);
    while (!list_empty(&batch)) {
        struct conn *c = container_of(batch.next, struct conn, dirty_link);
        list_remove(&c->dirty_link);
        net_conn_flush(c);
        ran = true;
    }
    while (!list_empty(&l->closed)) {
        struct conn *c = container_of(l->closed.next, struct conn, closed_link);
        list_remove(&c->closed_link);
        bool is_first = !c->is_reported;
        c->is_reported = true;
        if (is_first && c->handler && c->handler->on_closed) {
            c->handler->on_closed(c->ctx, c->err);
            c->handler = NULL;
            ran = true;
        }
        if (c->state == CONN_CLOSED) {
            net_conn_free(c);
        }
    }
    return ran;
}

void net_conn_reap(struct loop *l)
{
    uint64_t now = loop_now_ms(l);
    list_each(it, safe, &l->leaving)
    {
        struct conn *c = container_of(it, struct conn, leave_link);
        if (c->leave_ms > now) {
            continue;
        }
        if (c->state == CONN_DRAINING &&
            conn_unsent_bytes(c) < c->unread_bytes) {
            conn_extend_drain(c); /* the peer still reads: a new deadline */
        } else if (!c->is_overdue) {
            /* Closed only at the second check: if this process was suspended,
             * the first one comes before the sockets have been polled. */
            c->is_overdue = true;
        } else {
            conn_enter_closed(c, ERR_CLOSED);
        }
    }
    if (!list_empty(&l->leaving)) {
        timer_start(l->reaper, NET_LINGER_MS / 4, 0);
    }
}

void net_conn_free_all(struct loop *l)
{
    while (!list_empty(&l->conns)) {
        list_each(it, safe, &l->conns)
        {
            conn_enter_closed(container_of(it, struct conn, link), ERR_CLOSED);
        }
        net_conn_pass(l);
    }
}

/* ---- public functions ---- */

struct conn *net_conn_new(struct loop *l, int fd)
{
    struct conn *c = mem_zalloc(sizeof *c);
    c->loop = l;
    net_conn_make_plain(c);
    c->fd = fd;
    c->poll = mem_zalloc(sizeof *c->poll);
    if (uv_poll_init(&l->uv, c->poll, fd) != 0) {
        free(c->poll);
        free(c);
        return NULL;
    }
    c->poll->data = c;
    buf_init(&c->backlog, NET_OUT_BYTES_MAX);
    list_append(&l->conns, &c->link);
    list_init(&c->dirty_link);
    list_init(&c->closed_link);
    list_init(&c->leave_link);
    list_init(&c->turn.link);
    int on = 1, idle_s = 30, interval_s = 10, probes = 3;
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
    setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle_s, sizeof idle_s);
    setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &interval_s, sizeof interval_s);
    setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &probes, sizeof probes);
    struct sockaddr_storage ss = {0};
    socklen_t size = sizeof ss;
    getpeername(fd, (struct sockaddr *)&ss, &size);
    net_address_text(&ss, size, c->remote, sizeof c->remote);
    return c;
}

struct conn *conn_adopt(struct loop *l, int fd)
{
    int flags = fcntl(fd, F_GETFL);
    return flags >= 0 && fcntl(fd, F_SETFL, flags | O_NONBLOCK) == 0
               ? net_conn_new(l, fd)
               : NULL;
}

static void net_conn_resume_reading(struct conn *c)
{
    if (c->is_broken) {
        conn_want_flush(c);
    } else {
        conn_update_events(c);
    }
}

void conn_set_handler(struct conn *c, const struct conn_handler *h, void *ctx)
{
    if (c->handler && c->handler->on_readable && c->fd >= 0) {
        int low = 1;
        setsockopt(c->fd, SOL_SOCKET, SO_RCVLOWAT, &low, sizeof low);
    }
    c->handler = h;
    c->ctx = ctx;
    c->is_resting = false;
    net_conn_resume_reading(c);
}

void conn_want_flush(struct conn *c)
{
    if (c->wants_flush || c->state > CONN_DRAINING) {
        return;
    }
    c->wants_flush = true;
    if (!c->backlog
             .size) { /* otherwise on_flush follows when the backlog is sent */
        list_append(&c->loop->dirty, &c->dirty_link);
    }
}

void conn_close(struct conn *c, bool drain)
{
    if (!drain) {
        conn_enter_closed(c, ERR_CLOSED);
    } else if (c->state == CONN_OPEN) {
        c->state = CONN_DRAINING;
        c->err = ERR_CLOSED;
        conn_extend_drain(c);
        conn_update_events(c);
        conn_want_flush(c);
    }
}

void conn_pause(struct conn *c, bool paused)
{
    c->is_paused = paused;
    net_conn_resume_reading(c);
}

uint64_t conn_waited_ms(const struct conn *c)
{
    return c->waited_ms;
}

size_t conn_backlog(const struct conn *c)
{
    return c->backlog.size - c->sent;
}

const char *conn_remote(const struct conn *c)
{
    return c->remote;
}

struct loop *conn_loop(const struct conn *c)
{
    return c->loop;
}

int conn_detach_fd(struct conn *c)
{
    int fd = c->fd, low = 1;
    setsockopt(fd, SOL_SOCKET, SO_RCVLOWAT, &low, sizeof low);
    conn_release_fd(c);
    c->state = CONN_CLOSED;
    c->is_reported = true;
    c->handler = NULL;
    list_remove(&c->dirty_link);
    list_remove(&c->leave_link);
    list_append(&c->loop->closed, &c->closed_link);
    return fd;
}

int conn_peek(struct conn *c, void *data, size_t size)
{
    if (c->fd < 0) {
        return ERR_CLOSED;
    }
    ssize_t n = c->ops->recv(c, data, size, true);
    if (n == ERR_AGAIN) {
        return 0;
    }
    return n > 0 ? (int)n : ERR_CLOSED;
}
