/*
 * Starts and stops the HTTP thread, and passes requests between it and the
 * loop.
 */
#include "admin.h"

#include <stdlib.h>

#include "base/err.h"
#include "base/mem.h"
#include "internal.h"

static const char stopping_text[] = "the member is stopping\n";

/* ---- HTTP thread ---- */

static void admin_begin(struct admin_request *rq)
{
    rq->access = admin_access_check(rq);
    if (rq->access == ADMIN_ACCESS_OK &&
        admin_exchange_is_wanted(rq->port, rq->path)) {
        rq->is_websocket =
            !gateway_is_key_path(rq->path) && admin_websocket_is_wanted(rq);
        if (rq->is_websocket ? rq->is_spare : !admin_exchange_begin(rq)) {
            rq->access = ADMIN_ACCESS_TOO_MANY;
        }
    }
}

/* Posts the request to the loop and suspends the connection until the loop has
 * answered. */
static enum MHD_Result admin_post_to_loop(struct admin_request *rq)
{
    struct admin *a = rq->admin;
    rq->is_posted_to_loop = true;
    admin_read_query(rq);
    pthread_mutex_lock(&a->mutex);
    bool ok = !a->stopping;
    if (ok) {
        MHD_suspend_connection(rq->conn);
        mailbox_post(&a->inbox, &rq->letter);
    }
    pthread_mutex_unlock(&a->mutex);
    return ok ? MHD_YES : MHD_NO;
}

void *admin_on_target(void *cls, const char *target,
                      struct MHD_Connection *conn)
{
    struct admin_port *port = cls;
    struct admin_request *rq = mem_zalloc(sizeof *rq);
    rq->admin = port->admin;
    rq->port = port;
    rq->conn = conn;
    rq->is_spare = admin_port_is_spare(conn);
    rq->is_tls = admin_port_is_tls(conn);
    rq->target = mem_strdup(target);
    buf_init(&rq->body, ADMIN_BODY_MAX);
    return rq;
}

/* libmicrohttpd calls this with the head, with each piece of the body, at its
 * end, and when the connection is resumed. */
enum MHD_Result admin_on_request(void *cls, struct MHD_Connection *conn,
                                 const char *path, const char *method,
                                 const char *version, const char *body,
                                 size_t *body_size, void **state)
{
    struct admin_request *rq = *state;
    if (rq->method == NULL) {
        admin_access_read(rq, path);
        rq->method = mem_strdup(method);
        rq->is_http_1_0 = strcmp(version, MHD_HTTP_VERSION_1_0) == 0;
        admin_begin(rq);
        return rq->access != ADMIN_ACCESS_OK && admin_access_is_expecting(rq)
                   ? admin_access_answer(rq)
                   : MHD_YES;
    }
    if (rq->exchange) {
        return admin_exchange_request(rq, body, body_size);
    }
    if (*body_size) {
        *body_size = 0; /* other paths ignore the body */
        return MHD_YES;
    }
    if (rq->access != ADMIN_ACCESS_OK) {
        return admin_access_answer(rq);
    }
    if (rq->is_websocket) {
        return admin_websocket_answer(rq);
    }
    if (admin_page_is_wanted(rq)) {
        return admin_page_answer(rq);
    }
    return rq->is_posted_to_loop ? admin_respond(rq) : admin_post_to_loop(rq);
}

void admin_request_free(struct admin_request *rq)
{
    struct admin_exchange *x = rq->exchange;
    if (x) {
        list_remove(&x->link);
        x->unread.bytes = 0;
        unread_report(rq->admin->config.unread, &x->unread);
        buf_release(&x->upload);
        buf_release(&x->out);
        free(x->headers.list);
        free(x->answer_headers);
        free(x);
    }
    admin_websocket_free(rq->websocket);
    free(rq->target);
    free(rq->path);
    free(rq->host);
    free(rq->method);
    free(rq->location);
    buf_release(&rq->body);
    free(rq);
}

void admin_on_completed(void *cls, struct MHD_Connection *conn, void **state,
                        enum MHD_RequestTerminationCode why)
{
    struct admin_request *rq = *state;
    if (rq && rq->exchange) {
        admin_exchange_completed(rq);
    } else if (rq) {
        admin_request_free(rq);
    }
    *state = NULL;
}

/* ---- begin and end ---- */

static void close_ports(struct admin *a)
{
    if (a->client.daemon) {
        MHD_stop_daemon(a->client.daemon);
    }
    if (a->metrics.daemon) {
        MHD_stop_daemon(a->metrics.daemon);
    }
    mailbox_release(&a->inbox);
    mailbox_release(&a->upgraded);
    pthread_mutex_destroy(&a->mutex);
    free(a);
}

int admin_new(const struct admin_config *config, struct admin **ret_admin)
{
    struct admin *a = mem_zalloc(sizeof *a);
    a->config = *config;
    a->callbacks = config->callbacks;
    a->metrics.metrics_only = true;
    list_init(&a->waiting);
    list_init(&a->exchanges);
    list_init(&a->websockets);
    pthread_mutex_init(&a->mutex, NULL);
    mailbox_init(&a->inbox, a->callbacks.wake, a->callbacks.ctx);
    mailbox_init(&a->upgraded, a->callbacks.wake, a->callbacks.ctx);
    int err = admin_port_open(a, &a->client);
    if (err == 0 && config->has_metrics_port) {
        err = admin_port_open(a, &a->metrics);
    }
    if (err) {
        close_ports(a);
        return err;
    }
    *ret_admin = a;
    return 0;
}

/* libmicrohttpd can be stopped only when no connection is suspended: `stopping`
 * prevents new suspensions, and the pending requests are answered. */
void admin_free(struct admin *a)
{
    if (a == NULL) {
        return;
    }
    pthread_mutex_lock(&a->mutex);
    a->stopping = true;
    pthread_mutex_unlock(&a->mutex);
    admin_poll(a);
    while (!list_empty(&a->waiting)) {
        struct admin_request *rq =
            container_of(a->waiting.next, struct admin_request, link);
        admin_answer(rq, 503, "text/plain; charset=utf-8",
                     slice_str(stopping_text));
    }
    admin_exchange_stop_all(a);
    admin_websocket_stop_all(a);
    MHD_stop_daemon(a->client.daemon);
    a->client.daemon = NULL;
    if (a->metrics.daemon) {
        MHD_stop_daemon(a->metrics.daemon);
        a->metrics.daemon = NULL;
    }
    admin_poll(a); /* frees the exchanges that were completed by stopping */
    close_ports(a);
}

void admin_accept(struct admin *a, struct conn *c)
{
    admin_port_take(&a->client, c, conn_is_tls(c));
}

void admin_accept_page(struct admin *a, struct conn *c)
{
    admin_port_take(&a->client, c, true);
}

void admin_accept_metrics(struct admin *a, struct conn *c)
{
    admin_port_take(&a->metrics, c, conn_is_tls(c));
}

static void admin_poll_request(struct admin *a, struct admin_request *rq)
{
    if (rq->exchange) {
        admin_exchange_poll(rq);
        return;
    }
    list_append(&a->waiting, &rq->link);
    if (a->stopping) {
        admin_answer(rq, 503, "text/plain; charset=utf-8",
                     slice_str(stopping_text));
    } else {
        admin_route(rq);
    }
}

void admin_poll(struct admin *a)
{
    struct letter *l = mailbox_take(&a->inbox);
    while (l) {
        struct letter *next = l->next;
        admin_poll_request(a, container_of(l, struct admin_request, letter));
        l = next;
    }
    admin_websocket_poll(a);
}

bool admin_is_busy(const struct admin *a)
{
    return !list_empty(&a->exchanges);
}

void admin_tick(struct admin *a, uint64_t now_ms)
{
    if (now_ms - a->hangup_poll_ms >= ADMIN_HANGUP_POLL_MS) {
        a->hangup_poll_ms = now_ms;
        admin_exchange_find_hangups(a);
    }
    if (now_ms - a->unread_poll_ms >= UNREAD_CHECK_MS) {
        a->unread_poll_ms = now_ms;
        admin_exchange_check_unread(a);
    }
}

/* ---- complete responses ---- */

void admin_answer(struct admin_request *rq, int status,
                  const char *content_type, struct slice body)
{
    list_remove(&rq->link);
    rq->status = status;
    rq->content_type = content_type;
    rq->no_sniff |= rq->admin->callbacks.route && status >= 400;
    buf_append_slice(&rq->body, body);
    MHD_resume_connection(rq->conn);
}

enum MHD_Result admin_respond(struct admin_request *rq)
{
    const char *headers[7] = {"Content-Type", rq->content_type};
    size_t n = 2;
    if (rq->no_sniff) {
        headers[n++] = "X-Content-Type-Options";
        headers[n++] = "nosniff";
    }
    if (rq->status == 405) {
        headers[n++] = "Allow";
        headers[n++] = "GET";
    }
    return admin_reply_copy(rq, rq->status, headers, buf_slice(&rq->body));
}
