/*
 * The TLS handshake of a new connection. Its signatures cost as much CPU time
 * as hundreds of requests, so each step runs on the pool, and the loop waits
 * for bytes in between. If the certificate of a client must match its address,
 * which is an option for members, DNS look-ups follow:
 *
 *   waiting for bytes <-> working (pool) -> checking the address -> ended
 */
#include <errno.h>
#include <openssl/err.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/err.h"
#include "net/tls_address.h"

enum {
    WHY_MAX = 1024,
    TLS_RECORD_HANDSHAKE = 22, /* RFC 8446, section 5.1 */
    ADDRESS_CHECK_MS = 60000,  /* for all DNS look-ups together */
};

struct handshake {
    struct loop *loop;
    struct list link;   /* in the loop's `handshakes` or `silent` */
    uint64_t silent_ms; /* when it began to wait for the peer */
    int fd;
    struct tls *tls;
    char *server_name; /* NULL: server */
    bool takes_plain;
    enum net_protocols protocols;
    SSL *ssl;   /* owned by the pool while `is_working` */
    int result; /* SSL_ERROR_*; NONE: successful */
    struct buf why;
    bool is_plain_http; /* the client has sent an HTTP request instead */
    bool is_working;
    bool is_ended;               /* reported or cancelled */
    struct address_check *check; /* NULL: not started, or done */
    uv_poll_t *poll;
    struct timer *timer;
    void (*done)(void *ctx, struct conn *c, const char *why);
    void *ctx;
};

static void net_handshake_continue(struct handshake *h);

/* ---- on the pool ---- */

static void net_handshake_begin(struct handshake *h)
{
    h->ssl = tls_session(h->tls, &h->why);
    if (h->ssl == NULL) {
        return;
    }
    tls_use_socket(h->ssl, h->fd);
    tls_set_reason_buffer(h->ssl, &h->why);
    if (h->server_name) {
        /* An IP address is compared with the certificate's addresses, a host
         * name with its names. Only a host name may be sent as SNI (RFC 6066,
         * section 3). */
        const char *name = tls_server_name(h->tls, h->server_name);
        X509_VERIFY_PARAM *rules = SSL_get0_param(h->ssl);
        if (X509_VERIFY_PARAM_set1_ip_asc(rules, name) != 1) {
            X509_VERIFY_PARAM_set1_host(rules, name, 0);
            SSL_set_tlsext_host_name(h->ssl, name);
        }
        ERR_clear_error();
        SSL_set_connect_state(h->ssl);
    } else {
        tls_set_protocols(h->ssl, h->protocols);
        SSL_set_accept_state(h->ssl);
    }
}

static void net_handshake_work(void *ctx)
{
    struct handshake *h = ctx;
    h->result = SSL_ERROR_SSL;
    if (h->ssl == NULL) {
        net_handshake_begin(h);
    }
    if (h->ssl) {
        ERR_clear_error();
        int n = SSL_do_handshake(h->ssl);
        h->result = n == 1 ? SSL_ERROR_NONE : SSL_get_error(h->ssl, n);
        if (h->why.size == 0 && h->result != SSL_ERROR_NONE &&
            h->result != SSL_ERROR_WANT_READ &&
            h->result != SSL_ERROR_WANT_WRITE) {
            h->is_plain_http =
                ERR_GET_REASON(ERR_peek_error()) == SSL_R_HTTP_REQUEST;
            tls_reason(h->result, &h->why);
        }
    }
}

/* ---- on the loop ---- */

static void net_handshake_free_poll(uv_handle_t *handle)
{
    free(handle);
}

static void net_handshake_release(struct handshake *h)
{
    h->is_ended = true;
    list_remove(&h->link);
    if (h->poll) {
        uv_close((uv_handle_t *)h->poll, net_handshake_free_poll);
        h->poll = NULL;
    }
    timer_free(h->timer);
    h->timer = NULL;
    address_check_cancel(h->check);
    h->check = NULL;
    if (h->is_working) {
        return; /* net_handshake_worked() frees the rest */
    }
    h->loop->ended++;
    SSL_free(h->ssl);
    if (h->fd >= 0) {
        close(h->fd);
    }
    tls_unref(h->tls);
    buf_release(&h->why);
    free(h->server_name);
    free(h);
}

static void net_handshake_report(struct handshake *h, struct conn *c,
                                 const char *why)
{
    void (*done)(void *, struct conn *, const char *) = h->done;
    void *ctx = h->ctx;
    char *kept = mem_strdup(why ? why : "");
    h->loop->handshake_count--;
    net_handshake_release(h);
    done(ctx, c, kept);
    free(kept);
}

/* Makes a connection from the socket. NULL: out of file descriptors. */
static struct conn *net_handshake_make_conn(struct handshake *h)
{
    uv_close((uv_handle_t *)h->poll, net_handshake_free_poll);
    h->poll = NULL;
    struct conn *c = net_conn_new(h->loop, h->fd);
    h->fd = c ? -1 : h->fd;
    return c;
}

/* Closes after a failed handshake. The session has just sent an alert with the
 * reason. The connection is drained before it is closed: bytes left unread
 * would make the kernel send a reset, and the peer could lose the alert. */
static void net_handshake_refuse(struct handshake *h)
{
    struct conn *c = net_handshake_make_conn(h);
    if (c && h->is_plain_http) {
        net_conn_send_bad_request(c, NET_NEEDS_TLS_TEXT);
    }
    if (c) {
        conn_close(c, true);
    }
    net_handshake_report(h, NULL, buf_text(&h->why));
}

static void net_handshake_finish(struct handshake *h)
{
    struct conn *c = net_handshake_make_conn(h);
    if (c && h->ssl) {
        if (h->server_name == NULL) {
            h->loop->handshake_done_ms = loop_now_ms(h->loop);
        }
        tls_conn_use(c, h->ssl);
        h->ssl = NULL;
    }
    net_handshake_report(h, c, c ? NULL : "too many open files");
}

/* The handshake is complete, so no alert can tell the reason. */
static void net_handshake_refuse_address(struct handshake *h)
{
    struct conn *c = net_handshake_make_conn(h);
    if (c) {
        tls_conn_use(c, h->ssl);
        h->ssl = NULL;
        net_conn_send_bad_request(c, NET_WRONG_SOURCE_TEXT);
        conn_close(c, true);
    }
    net_handshake_report(h, NULL, buf_text(&h->why));
}

static void net_handshake_on_checked(void *ctx, bool fits)
{
    struct handshake *h = ctx;
    h->check = NULL;
    if (fits) {
        net_handshake_finish(h);
    } else {
        address_check_explain(h->fd, SSL_get0_peer_certificate(h->ssl),
                              &h->why);
        net_handshake_refuse_address(h);
    }
}

/* Starts the address check, if it is configured. The TLS handshake is complete
 * by now, so the peer does not notice a slow name server. */
static void net_handshake_check_address(struct handshake *h)
{
    X509 *cert = SSL_get0_peer_certificate(h->ssl);
    bool fits = true;
    if (h->server_name == NULL && cert && tls_checks_address(h->ssl)) {
        h->check = address_check_new(h->loop, h->fd, cert,
                                     net_handshake_on_checked, h, &fits);
    }
    if (h->check) {
        timer_start(h->timer, ADDRESS_CHECK_MS, 0);
    } else {
        net_handshake_on_checked(h, fits);
    }
}

/* Looks at a client's first byte, which distinguishes TLS from plain text. */
static void net_handshake_check_first_byte(struct handshake *h)
{
    uint8_t first = 0;
    ssize_t size = recv(h->fd, &first, 1, MSG_PEEK);
    if (size == 0 || (size < 0 && errno != EAGAIN)) {
        net_handshake_report(h, NULL, "");
    } else if (size == 1 && h->takes_plain && first != TLS_RECORD_HANDSHAKE) {
        net_handshake_finish(h);
    } else {
        net_handshake_continue(h);
    }
}

static void net_handshake_on_event(uv_poll_t *handle, int status, int events)
{
    struct handshake *h = handle->data;
    uv_poll_stop(h->poll);
    if (h->server_name == NULL && h->ssl == NULL) {
        net_handshake_check_first_byte(h);
    } else {
        net_handshake_continue(h);
    }
}

static void net_handshake_wait(struct handshake *h, int events)
{
    if (h->server_name == NULL) {
        h->silent_ms = loop_now_ms(h->loop);
        list_remove(&h->link);
        list_append(&h->loop->silent, &h->link);
    }
    uv_poll_start(h->poll, events, net_handshake_on_event);
}

static void net_handshake_worked(void *ctx)
{
    struct handshake *h = ctx;
    h->is_working = false;
    if (h->is_ended) {
        net_handshake_release(h);
        return;
    }
    switch (h->result) {
    case SSL_ERROR_NONE:
        net_handshake_check_address(h);
        return;
    case SSL_ERROR_WANT_READ:
        net_handshake_wait(h, UV_READABLE);
        return;
    case SSL_ERROR_WANT_WRITE:
        net_handshake_wait(h, UV_WRITABLE);
        return;
    default:
        net_handshake_refuse(h);
    }
}

static void net_handshake_continue(struct handshake *h)
{
    h->is_working = true;
    list_remove(&h->link);
    list_append(&h->loop->handshakes, &h->link);
    loop_offload(h->loop, net_handshake_work, net_handshake_worked, h);
}

static void net_handshake_on_timeout(void *ctx)
{
    const struct handshake *h = ctx;
    net_handshake_report(
        ctx, NULL,
        h->check ? "the DNS lookup of the client's address timed out"
                 : "the TLS handshake timed out");
}

struct handshake *handshake_new(const struct handshake_config *config)
{
    struct loop *l = config->loop;
    struct handshake *h = mem_zalloc(sizeof *h);
    uv_poll_t *poll = mem_zalloc(sizeof *poll);
    if (uv_poll_init(&l->uv, poll, config->fd) != 0) {
        free(poll);
        free(h);
        return NULL;
    }
    const char *name = config->server_name;
    *h = (struct handshake){
        .loop = l,
        .fd = config->fd,
        .tls = tls_ref(config->tls),
        .server_name = name ? mem_strdup(name) : NULL,
        .takes_plain = config->takes_plain,
        .protocols = config->protocols,
        .poll = poll,
        .done = config->done,
        .ctx = config->ctx,
    };
    buf_init(&h->why, WHY_MAX);
    poll->data = h;
    list_append(&l->handshakes, &h->link);
    l->handshake_count++;
    h->timer = timer_new(l, net_handshake_on_timeout, h);
    timer_start(h->timer, config->timeout_ms, 0);
    /* The client sends first. */
    net_handshake_wait(h, name ? UV_WRITABLE : UV_READABLE);
    return h;
}

static struct handshake *net_handshake_longest_silent(struct loop *l)
{
    return list_empty(&l->silent)
               ? NULL
               : container_of(l->silent.next, struct handshake, link);
}

bool net_handshakes_have_room(struct loop *l)
{
    const struct handshake *h = net_handshake_longest_silent(l);
    return l->handshake_count < TLS_HANDSHAKES_MAX ||
           (h && loop_now_ms(l) - h->silent_ms >= TLS_SILENCE_MS &&
            loop_now_ms(l) - l->handshake_done_ms >= TLS_SILENCE_MS);
}

void net_handshakes_make_room(struct loop *l)
{
    struct handshake *h = net_handshake_longest_silent(l);
    if (l->handshake_count >= TLS_HANDSHAKES_MAX && h) {
        net_handshake_report(h, NULL,
                             "the client stalled during the TLS handshake "
                             "while too many handshakes were pending");
    }
}

void handshake_cancel(struct handshake *h)
{
    h->loop->handshake_count--;
    net_handshake_release(h);
}

static void cancel_all(struct list *handshakes)
{
    while (!list_empty(handshakes)) {
        handshake_cancel(
            container_of(handshakes->next, struct handshake, link));
    }
}

void net_handshakes_cancel(struct loop *l)
{
    cancel_all(&l->handshakes);
    cancel_all(&l->silent);
}
