/*
 * The handler of all requests, whichever version of HTTP they came by. It
 * checks their access, and passes them to the API or to route.c.
 */
#include <stdlib.h>
#include <strings.h>

#include "base/address.h"
#include "base/mem.h"
#include "internal.h"

const char *admin_header(const struct admin_request *rq, const char *name)
{
    const char *const *h = rq->head.headers;
    while (*h && strcasecmp(*h, name) != 0) {
        h += 2;
    }
    return *h ? h[1] : NULL;
}

bool admin_header_has(const struct admin_request *rq, const char *name,
                      const char *token)
{
    const char *list = admin_header(rq, name);
    static const char separators[] = ", \t";
    size_t size = strlen(token);
    while (list && *list) {
        list += strspn(list, separators);
        size_t n = strcspn(list, separators);
        if (n == size && strncasecmp(list, token, size) == 0) {
            return true;
        }
        list += n;
    }
    return false;
}

const char **admin_headers_copy(const char *const *list)
{
    size_t count = 0, bytes = 0;
    for (; list[count]; count++) {
        bytes += strlen(list[count]) + 1;
    }
    const char **copy = mem_alloc((count + 1) * sizeof *copy + bytes);
    char *to = (char *)(copy + count + 1);
    for (size_t i = 0; i < count; i++) {
        copy[i] = to;
        to = stpcpy(to, list[i]) + 1;
    }
    copy[count] = NULL;
    return copy;
}

void admin_count_long_head(struct admin *a, int64_t bytes)
{
    enum { COPIES = 3 };
    a->long_head_bytes += (uint64_t)bytes;
    memory_count(a->config.budget, MEMORY_CALLS, COPIES * bytes);
}

/* The API keeps several copies of a head, so long ones have a common limit. */
static void admin_request_check_head(struct admin_request *rq)
{
    const struct admin *a = rq->admin;
    size_t bytes = strlen(rq->head.target);
    for (const char *const *h = rq->head.headers; *h; h++) {
        bytes += strlen(*h) + sizeof *h;
    }
    if (bytes <= ADMIN_SHORT_HEAD_BYTES) {
        return;
    }
    if (!memory_allows(a->config.budget, MEMORY_LASTING, a->long_head_bytes,
                       a->long_head_bytes <=
                           a->config.memory_bytes /
                               ADMIT_HTTP_LONG_HEADS_DIVISOR)) {
        memory_refuse(a->config.budget, REFUSAL_MEMORY,
                      slice_str(rq->head.remote),
                      "too many open requests have long URLs or headers");
        rq->access = ADMIN_ACCESS_LONG_HEAD;
    } else {
        rq->long_head_bytes = (int64_t)bytes;
        admin_count_long_head(rq->admin, rq->long_head_bytes);
    }
}

static void admin_request_free(struct admin_request *rq)
{
    admin_count_long_head(rq->admin, -rq->long_head_bytes);
    if (rq->call) {
        rq->admin->config.api->cancel(rq->call);
    }
    if (rq->read) {
        rq->admin->callbacks.cancel_read(rq->admin->callbacks.ctx, rq->read);
        buf_release(&rq->lines);
    }
    list_remove(&rq->link);
    arena_release(&rq->arena);
    free(rq->answer_headers);
    free(rq->path);
    free(rq->host);
    free(rq->location);
    free(rq->origin);
    free(rq);
}

/* ---- the response ---- */

static bool admin_is_header_value(const char *value)
{
    while ((uint8_t)*value >= ' ' && *value != 0x7f) {
        value++;
    }
    return *value == '\0';
}

/* A header with a control character is left out: it may quote the request. */
static void admin_request_respond(struct admin_request *rq, int status,
                                  const char *const *headers,
                                  const struct slice *body)
{
    const char *all[2 * ADMIN_HEADERS_MAX + 1], **to = all;
    for (; *headers; headers += 2) {
        if (admin_is_header_value(headers[1])) {
            *to++ = headers[0];
            *to++ = headers[1];
        }
    }
    *admin_access_put_cors(rq, to) = NULL;
    if (rq->transport) {
        rq->transport->respond(rq->ctx, status, all, body);
    }
}

static void admin_request_finish(struct admin_request *rq, bool is_complete)
{
    const struct admin_transport *transport = rq->transport;
    void *ctx = rq->ctx;
    admin_request_free(rq);
    if (transport) {
        transport->end(ctx, is_complete);
    }
}

/* Pages need no login, and may never be read. When responses have used up their
 * memory, a few large ones still pass, so that monitoring continues. */
static bool admin_page_has_room(struct admin *a, size_t size)
{
    if (size <= ADMIT_HTTP_SMALL_PAGE_BYTES ||
        memory_for_responses(a->config.budget) > 0) {
        return true;
    }
    uint64_t now_ms = loop_now_ms(a->config.loop);
    bool is_due = now_ms >= a->next_page_ms;
    a->next_page_ms =
        is_due ? now_ms + ADMIT_HTTP_PAGE_PAUSE_MS : a->next_page_ms;
    return is_due;
}

void admin_reply(struct admin_request *rq, int status,
                 const char *const *headers, struct slice body)
{
    static const char *const text[] = {"Content-Type", ADMIN_TEXT, NULL};
    if (!admin_page_has_room(rq->admin, body.size)) {
        memory_refuse(rq->admin->config.budget, REFUSAL_MEMORY, slice_str(""),
                      "too many responses are unread");
        status = 503;
        headers = text;
        body = slice_str("too many responses are unread; try again\n");
    }
    admin_request_respond(rq, status, headers, &body);
    admin_request_finish(rq, true);
}

void admin_answer(struct admin_request *rq, int status,
                  const char *content_type, struct slice body)
{
    const char *headers[7] = {"Content-Type", content_type};
    size_t n = 2;
    if (rq->no_sniff || (rq->admin->callbacks.route && status >= 400)) {
        headers[n++] = "X-Content-Type-Options";
        headers[n++] = "nosniff";
    }
    if (status == 405) {
        headers[n++] = "Allow";
        headers[n++] = "GET";
    }
    admin_reply(rq, status, headers, body);
}

static void admin_request_on_head(void *ctx, int status,
                                  const char *const *headers, bool is_stream)
{
    struct admin_request *rq = ctx;
    if (is_stream) {
        admin_request_respond(rq, status, headers, NULL);
    } else {
        rq->status = status;
        rq->answer_headers = admin_headers_copy(headers);
    }
}

static void admin_request_on_body(void *ctx, struct slice data)
{
    struct admin_request *rq = ctx;
    if (rq->answer_headers) {
        admin_request_respond(rq, rq->status, rq->answer_headers, &data);
    } else {
        rq->transport->write(rq->ctx, data);
    }
}

static void admin_request_on_end(void *ctx, bool is_complete)
{
    struct admin_request *rq = ctx;
    rq->call = NULL;
    admin_request_finish(rq, is_complete);
}

static void admin_request_on_hold(void *ctx, bool is_held)
{
    struct admin_request *rq = ctx;
    rq->transport->hold(rq->ctx, is_held);
}

/* ---- the request ---- */

struct admin_request *admin_request_new(struct admin *a,
                                        const struct admin_head *head,
                                        const struct admin_transport *transport,
                                        void *ctx)
{
    static const struct admin_api_handler handler = {
        admin_request_on_head, admin_request_on_body, admin_request_on_end,
        admin_request_on_hold};
    struct admin_request *rq = mem_zalloc(sizeof *rq);
    rq->admin = a;
    rq->head = *head;
    rq->transport = transport;
    rq->ctx = ctx;
    list_append(&a->requests, &rq->link);
    admin_access_check(rq);
    if (rq->access == ADMIN_ACCESS_OK && rq->is_api) {
        admin_request_check_head(rq);
    }
    if (rq->access == ADMIN_ACCESS_OK && rq->is_api && !rq->is_websocket) {
        rq->call = a->config.api->start(a->config.api->ctx, head, rq->path,
                                        &handler, rq);
    }
    return rq;
}

void admin_request_body(struct admin_request *rq, struct slice data)
{
    if (rq->call) { /* other paths ignore the body */
        rq->admin->config.api->body(rq->call, data);
    }
}

void admin_request_end_body(struct admin_request *rq)
{
    if (rq->access != ADMIN_ACCESS_OK) {
        admin_access_answer(rq);
    } else if (rq->call) {
        rq->admin->config.api->body_end(rq->call);
    } else {
        rq->is_routed = true;
        admin_route(rq);
    }
}

void admin_request_pause(struct admin_request *rq, bool paused)
{
    rq->admin->config.api->pause(rq->call, paused);
}

void admin_request_cancel(struct admin_request *rq)
{
    if (rq->is_routed && rq->read == NULL) {
        rq->transport = NULL; /* admin_answer() frees it */
    } else {
        admin_request_free(rq);
    }
}

void admin_request_stop(struct admin_request *rq)
{
    if (rq->is_routed) {
        admin_answer(rq, 503, ADMIN_TEXT,
                     slice_str("the member is shutting down\n"));
    } else {
        admin_request_finish(rq, false);
    }
}

uint64_t admin_request_owner(const struct admin_request *rq)
{
    return rq->call
               ? rq->admin->config.api->client_of(rq->call)
               : table_hash(address_strip_port(slice_str(rq->head.remote)));
}

void admin_request_hold_output(const struct admin_request *rq,
                               struct memory_holder *h, size_t bytes)
{
    if (bytes <= ADMIT_HTTP_TINY_OUTPUT_BYTES) {
        account_release(h, MEMORY_HTTP_OUTPUT);
    } else if (rq) {
        account_hold(rq->admin->config.budget, h, admin_request_owner(rq),
                     MEMORY_HTTP_OUTPUT, bytes);
    }
}
