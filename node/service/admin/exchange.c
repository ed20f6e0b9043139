/*
 * Passes a request for the gateway from the HTTP thread to the loop, and the
 * response back, both in pieces. The connection is suspended while it has
 * nothing to do, and resumed by the thread that provides work. The response
 * starts only after the end of the request body, as in etcd, because
 * libmicrohttpd supports nothing else.
 */
#include <netinet/in.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>

#include "base/mem.h"
#include "internal.h"

static const char prefix[] = "/v3/";
/* Paths of etcd 3.2 and 3.3, which old clients still use. */
static const char *const old_prefixes[] = {"/v3beta/", "/v3alpha/"};

/* Size of the old prefix of a path; 0: none. */
static size_t exchange_old_prefix_size(const char *path)
{
    for (size_t i = 0; i < sizeof old_prefixes / sizeof *old_prefixes; i++) {
        size_t size = strlen(old_prefixes[i]);
        if (strncmp(path, old_prefixes[i], size) == 0) {
            return size;
        }
    }
    return 0;
}

bool admin_exchange_is_wanted(const struct admin_port *port, const char *path)
{
    return !port->metrics_only && port->admin->config.gateway &&
           (strncmp(path, prefix, sizeof prefix - 1) == 0 ||
            gateway_is_key_path(path));
}

/* ---- both threads, with the mutex held ---- */

static bool admin_exchange_is_ready(const struct admin_exchange *x)
{
    return x->is_lost || (x->has_head && (x->is_stream || x->is_over));
}

static void exchange_suspend(struct admin_request *rq)
{
    rq->exchange->is_suspended = true;
    MHD_suspend_connection(rq->conn);
}

static void admin_exchange_resume(struct admin_request *rq)
{
    if (rq->exchange->is_suspended) {
        rq->exchange->is_suspended = false;
        MHD_resume_connection(rq->conn);
    }
}

static void admin_exchange_post(struct admin_request *rq)
{
    if (!rq->exchange->is_posted) {
        rq->exchange->is_posted = true;
        mailbox_post(&rq->admin->inbox, &rq->letter);
    }
}

/* ---- HTTP thread ---- */

bool admin_exchange_begin(struct admin_request *rq)
{
    struct admin_exchange *x = mem_zalloc(sizeof *x);
    admin_headers_read(&x->headers, rq->conn, NULL);
    if (rq->is_spare &&
        gateway_may_last(rq->method, rq->path, x->headers.list)) {
        free(x->headers.list);
        free(x);
        return false;
    }
    rq->exchange = x;
    x->owner = rq;
    buf_init(&x->upload, ADMIN_UPLOAD_BYTES_MAX);
    buf_init(&x->out, INT32_MAX);
    list_init(&x->link);
    const union MHD_ConnectionInfo *info =
        MHD_get_connection_info(rq->conn, MHD_CONNECTION_INFO_CONNECTION_FD);
    x->fd = info ? info->connect_fd : -1;
    return true;
}

void admin_exchange_normalize_path(struct admin_request *rq)
{
    size_t old = exchange_old_prefix_size(rq->path);
    if (old) {
        char *path = mem_printf("%s%s", prefix, rq->path + old);
        free(rq->path);
        rq->path = path;
    }
}

static size_t exchange_unsent(const struct admin_exchange *x)
{
    return x->out.size - x->out_at;
}

/* The sent part of a stream is removed when it is the larger one, so that each
 * byte is moved once at most. */
static void exchange_consume(struct admin_request *rq, size_t size)
{
    struct admin_exchange *x = rq->exchange;
    x->out_at += size;
    if (x->out_at >= exchange_unsent(x)) {
        buf_consume(&x->out, x->out_at);
        x->out_at = 0;
    }
    if (x->out.size == 0) {
        buf_release(&x->out);
    }
    if (exchange_unsent(x) <= ADMIN_OUT_LOW) {
        admin_exchange_post(rq); /* resume the gateway if it is paused */
    }
}

/* With HTTP/1.0, which nginx uses by default, a stream is complete when the
 * connection is closed. Only a reset tells the client that it is not. */
static void exchange_reset_connection(const struct admin_request *rq)
{
    const struct sockaddr none = {.sa_family = AF_UNSPEC};
    if (rq->is_http_1_0) {
        /* This fails on a Unix socket, which has no reset. */
        (void)!connect(rq->exchange->fd, &none, sizeof none);
    }
}

/* libmicrohttpd calls this for more of the response when the socket is
 * writable. The response of a unary call stays in memory until its end. */
static ssize_t exchange_read_response(void *cls, uint64_t position, char *to,
                                      size_t room)
{
    struct admin_request *rq = cls;
    struct admin_exchange *x = rq->exchange;
    ssize_t n = 0;
    pthread_mutex_lock(&rq->admin->mutex);
    size_t at = x->is_stream ? x->out_at : (size_t)position;
    room = room < ADMIN_BLOCK_BYTES ? room : ADMIN_BLOCK_BYTES;
    if (x->out.size > at && !x->is_lost) {
        size_t left = x->out.size - at;
        n = (ssize_t)(left < room ? left : room);
        memcpy(to, x->out.data + at, (size_t)n);
        x->sent += (size_t)n;
        if (x->is_stream) {
            exchange_consume(rq, (size_t)n);
        }
    } else if (x->is_over && !x->is_cut && !x->is_lost) {
        n = MHD_CONTENT_READER_END_OF_STREAM;
    } else if (x->is_over || x->is_lost || rq->admin->stopping) {
        exchange_reset_connection(rq);
        n = MHD_CONTENT_READER_END_WITH_ERROR;
    } else {
        exchange_suspend(rq);
    }
    pthread_mutex_unlock(&rq->admin->mutex);
    return n;
}

static enum MHD_Result respond(struct admin_request *rq)
{
    struct admin_exchange *x = rq->exchange;
    if (!x->has_head) {
        return MHD_NO; /* lost before the head: only close the connection */
    }
    /* A short response leaves in one packet with its head. */
    if (!x->is_stream && x->out.size <= ADMIN_BLOCK_BYTES) {
        return admin_reply_copy(rq, rq->status, x->answer_headers,
                                buf_slice(&x->out));
    }
    struct MHD_Response *r = MHD_create_response_from_callback(
        x->is_stream ? MHD_SIZE_UNKNOWN : x->out.size,
        x->is_stream ? ADMIN_STREAM_BLOCK_BYTES : ADMIN_BLOCK_BYTES,
        exchange_read_response, rq, NULL);
    return admin_reply(rq, rq->status, x->answer_headers, r);
}

/* Takes a piece of the request body; libmicrohttpd offers the rest again. */
static void exchange_take_upload(struct admin_request *rq, const char *body,
                                 size_t *body_size)
{
    struct buf *to = &rq->exchange->upload;
    size_t room = to->max - to->size;
    size_t n = *body_size < room ? *body_size : room;
    buf_append(to, body, n);
    *body_size -= n;
    admin_exchange_post(rq);
    if (*body_size) {
        exchange_suspend(rq);
    }
}

enum MHD_Result admin_exchange_request(struct admin_request *rq,
                                       const char *body, size_t *body_size)
{
    struct admin_exchange *x = rq->exchange;
    enum MHD_Result result = MHD_YES;
    pthread_mutex_lock(&rq->admin->mutex);
    bool is_first_end = *body_size == 0 && !x->is_upload_over;
    if (is_first_end) {
        x->is_upload_over = true;
        admin_exchange_post(rq);
    }
    if (rq->admin->stopping || x->is_lost) {
        result = MHD_NO;
    } else if (*body_size) {
        exchange_take_upload(rq, body, body_size);
    } else if (admin_exchange_is_ready(x)) {
        pthread_mutex_unlock(&rq->admin->mutex);
        return respond(rq);
    } else {
        exchange_suspend(rq);
    }
    pthread_mutex_unlock(&rq->admin->mutex);
    return result;
}

void admin_exchange_completed(struct admin_request *rq)
{
    struct admin *a = rq->admin;
    pthread_mutex_lock(&a->mutex);
    rq->exchange->is_completed = true;
    admin_exchange_post(rq);
    pthread_mutex_unlock(&a->mutex);
}

/* ---- loop thread: the response of the gateway ---- */

static void admin_exchange_on_head(void *ctx, int status,
                                   const char *const *headers, bool is_stream)
{
    struct admin_request *rq = ctx;
    struct admin_exchange *x = rq->exchange;
    pthread_mutex_lock(&rq->admin->mutex);
    x->answer_headers = admin_headers_copy(headers);
    rq->status = status;
    x->is_stream = is_stream;
    x->has_head = true;
    if (x->is_upload_over && admin_exchange_is_ready(x)) {
        admin_exchange_resume(rq);
    }
    pthread_mutex_unlock(&rq->admin->mutex);
}

static void admin_exchange_on_body(void *ctx, struct slice data)
{
    struct admin_request *rq = ctx;
    struct admin_exchange *x = rq->exchange;
    pthread_mutex_lock(&rq->admin->mutex);
    if (buf_append_slice(&x->out, data) != 0) {
        x->is_lost = true;
    }
    if (!x->is_stream) {
        buf_trim(&x->out);
    }
    size_t size = exchange_unsent(x);
    x->unread.bytes = x->out.capacity;
    if (x->is_upload_over && admin_exchange_is_ready(x)) {
        admin_exchange_resume(rq);
    }
    pthread_mutex_unlock(&rq->admin->mutex);
    unread_report(rq->admin->config.unread, &x->unread);
    if (x->is_stream && !x->is_paused && size > ADMIN_OUT_HIGH) {
        x->is_paused = true;
        gateway_pause(x->call, true);
    }
}

static void admin_exchange_on_end(void *ctx, bool is_complete)
{
    struct admin_request *rq = ctx;
    struct admin_exchange *x = rq->exchange;
    x->call = NULL;
    pthread_mutex_lock(&rq->admin->mutex);
    x->is_over = true;
    x->is_cut = !is_complete;
    if (x->is_upload_over) {
        admin_exchange_resume(rq);
    }
    pthread_mutex_unlock(&rq->admin->mutex);
}

static const struct gateway_handler handler = {
    admin_exchange_on_head, admin_exchange_on_body, admin_exchange_on_end};

/* ---- loop thread: the request ---- */

static void admin_exchange_hand_over(struct admin_request *rq,
                                     struct slice upload, bool is_upload_over)
{
    struct admin_exchange *x = rq->exchange;
    if (!x->is_begun) {
        x->is_begun = true;
        list_append(&rq->admin->exchanges, &x->link);
        x->call =
            gateway_start(rq->admin->config.gateway, rq->method, rq->path,
                          x->headers.remote, x->headers.list, &handler, rq);
        free(x->headers.list);
        x->headers.list = NULL;
    }
    if (x->call && upload.size) {
        gateway_body(x->call, upload);
    }
    if (x->call && is_upload_over && !x->is_body_end_sent) {
        x->is_body_end_sent = true;
        gateway_body_end(x->call);
    }
}

/* Cancels the gateway's call, if any, and closes the connection. */
static void exchange_abort(struct admin_request *rq)
{
    struct admin_exchange *x = rq->exchange;
    if (x->call) {
        gateway_cancel(x->call);
        x->call = NULL;
    }
    pthread_mutex_lock(&rq->admin->mutex);
    x->is_lost = true;
    admin_exchange_resume(rq);
    pthread_mutex_unlock(&rq->admin->mutex);
}

void admin_exchange_poll(struct admin_request *rq)
{
    struct admin *a = rq->admin;
    struct admin_exchange *x = rq->exchange;
    pthread_mutex_lock(&a->mutex);
    x->is_posted = false;
    struct buf upload = x->upload;
    buf_init(&x->upload, ADMIN_UPLOAD_BYTES_MAX);
    bool is_upload_over = x->is_upload_over, is_completed = x->is_completed;
    bool is_low = exchange_unsent(x) <= ADMIN_OUT_LOW;
    x->unread.bytes = x->out.capacity;
    if (!is_upload_over && !a->stopping) {
        admin_exchange_resume(rq); /* `upload` is empty again */
    }
    pthread_mutex_unlock(&a->mutex);
    unread_report(a->config.unread, &x->unread);
    if (is_completed) {
        if (x->call) {
            gateway_cancel(x->call);
        }
        admin_request_free(rq);
    } else if (a->stopping) {
        exchange_abort(rq);
    } else {
        if (x->is_paused && is_low && x->call) {
            x->is_paused = false;
            gateway_pause(x->call, false);
        }
        admin_exchange_hand_over(rq, buf_slice(&upload), is_upload_over);
    }
    buf_release(&upload);
}

static struct admin_request *exchange_request_of(struct list *it)
{
    struct admin_exchange *x = container_of(it, struct admin_exchange, link);
    return x->owner;
}

/* libmicrohttpd does not poll suspended connections, so hangups are found here.
 * The descriptor is still valid, since only this thread resumes the
 * connection. */
void admin_exchange_find_hangups(struct admin *a)
{
    enum { BATCH = 256 };
    struct pollfd fds[BATCH];
    struct admin_request *owners[BATCH];
    struct list *it = a->exchanges.next;
    while (it != &a->exchanges) {
        nfds_t n = 0;
        pthread_mutex_lock(&a->mutex);
        for (; it != &a->exchanges && n < BATCH; it = it->next) {
            struct admin_request *rq = exchange_request_of(it);
            if (rq->exchange->is_suspended && !rq->exchange->is_completed) {
                owners[n] = rq;
                fds[n++] = (struct pollfd){.fd = rq->exchange->fd,
                                           .events = POLLRDHUP};
            }
        }
        pthread_mutex_unlock(&a->mutex);
        if (n == 0 || poll(fds, n, 0) <= 0) {
            continue;
        }
        for (nfds_t i = 0; i < n; i++) {
            if (fds[i].revents) {
                exchange_abort(owners[i]);
            }
        }
    }
}

/* The descriptor is valid until admin_exchange_completed() has the mutex. */
static void exchange_shut_down(struct admin_request *rq)
{
    struct admin_exchange *x = rq->exchange;
    pthread_mutex_lock(&rq->admin->mutex);
    if (!x->is_completed) {
        shutdown(x->fd, SHUT_RDWR);
    }
    pthread_mutex_unlock(&rq->admin->mutex);
}

void admin_exchange_check_unread(struct admin *a)
{
    struct unread *u = a->config.unread;
    if (unread_has_room(u)) {
        return;
    }
    list_each(it, next, &a->exchanges)
    {
        struct admin_request *rq = exchange_request_of(it);
        struct admin_exchange *x = rq->exchange;
        pthread_mutex_lock(&a->mutex);
        size_t sent = x->sent;
        pthread_mutex_unlock(&a->mutex);
        if (unread_is_stalled(u, &x->unread, sent)) {
            unread_log_closed(u, x->headers.remote, x->unread.bytes);
            exchange_shut_down(rq);
        }
    }
}

void admin_exchange_stop_all(struct admin *a)
{
    list_each(it, next, &a->exchanges)
    {
        exchange_abort(exchange_request_of(it));
    }
}
