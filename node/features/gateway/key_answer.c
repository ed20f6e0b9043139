/* Responses to requests for keys. */
#include <assert.h>
#include <time.h>

#include "base/clock.h"
#include "base/http_date.h"
#include "base/text.h"
#include "key.h"
#include "proto/proto.h"

void key_add_header(struct gateway_call *c, const char *name, const char *value)
{
    struct gateway_key *k = c->key;
    assert(k->header_count < 2 * ADMIN_ANSWER_HEADERS_MAX);
    k->headers[k->header_count++] = name;
    k->headers[k->header_count++] = value;
}

void key_add_revision(struct gateway_call *c, int64_t revision)
{
    if (revision) {
        key_add_header(
            c, "ETag",
            arena_printf(&c->metadata.arena, "\"%lld\"", (long long)revision));
    }
}

/* The key may change again within the present second, and a date of this second
 * would then validate the old value. */
static void key_add_time(struct gateway_call *c, int64_t time_s)
{
    time_t now = clock_unix_s(), at = time_s < now ? time_s : now - 1;
    char text[40];
    struct tm t;
    if (at &&
        strftime(text, sizeof text, HTTP_DATE_FORMAT, gmtime_r(&at, &t))) {
        key_add_header(c, "Last-Modified",
                       arena_strdup(&c->metadata.arena, text));
    }
}

/* Browsers show stored content, and never execute it. */
static void key_add_type(struct gateway_call *c, const char *type)
{
    key_add_header(c, "Content-Type", type);
    key_add_header(c, "X-Content-Type-Options", "nosniff");
    key_add_header(c, "Content-Security-Policy", "sandbox");
}

/* Only values are stored by caches. The ETag of a list is the same as text and
 * as JSON, so a cache could not validate it. */
static void key_add_caching(struct gateway_call *c)
{
    const struct key_request *r = &c->key->request;
    bool is_value = r->action == KEY_READ && !r->is_folder;
    key_add_header(c, "Cache-Control", is_value ? "no-cache" : "no-store");
    if (is_value) {
        key_add_header(c, "Vary", "Accept");
    }
}

void key_answer(struct gateway_call *c, int status, const char *type,
                struct slice body)
{
    if (type) {
        key_add_type(c, type);
    }
    key_add_caching(c);
    c->has_head = true;
    c->handler->head(c->ctx, status, c->key->headers, false);
    c->handler->body(c->ctx, body);
    gateway_call_end(c, true);
}

void key_begin_stream(struct gateway_call *c, const char *type)
{
    key_add_type(c, type);
    key_add_caching(c);
    key_add_header(c, GATEWAY_UNBUFFERED_NAME, GATEWAY_UNBUFFERED_VALUE);
    c->has_head = true;
    c->handler->head(c->ctx, 200, c->key->headers, true);
}

/* ---- errors ---- */

static void key_answer_error(struct gateway_call *c)
{
    struct gateway_key *k = c->key;
    const char *line = arena_printf(&c->metadata.arena, "%s\n", k->why);
    if (k->status == 401) {
        key_add_header(c, "WWW-Authenticate",
                       "Basic realm=\"cofre\", charset=\"UTF-8\"");
    } else if (k->status == 405) {
        key_add_header(c, "Allow", "GET, HEAD, PUT, POST, DELETE");
    }
    key_answer(c, k->status, KEY_TEXT, slice_str(line));
}

static void key_ignore(struct gateway_call *c, struct slice message)
{
}

static void key_not_revoked(struct gateway_call *c, enum grpc_code code,
                            const char *text)
{
    key_answer_error(c); /* the lease expires by itself */
}

/* Ends a response that has begun. The cause is in its last line, because a
 * proxy may hide that the connection was closed early. */
static void key_cut_short(struct gateway_call *c, int status, const char *text)
{
    struct buf *out = &c->answer;
    out->size = 0;
    if (c->key->request.action == KEY_FOLLOW) {
        buf_printf(out,
                   "event: error\ndata: {\"status\":%d,\"message\":", status);
        text_json_string(out, slice_str(text));
        buf_append_str(out, "}\n\n");
    } else {
        buf_append_str(out,
                       c->key->request.is_json ? "\n# error: " : "# error: ");
        key_put_value(out, slice_str(text));
        buf_append_byte(out, '\n');
    }
    c->handler->body(c->ctx, buf_slice(out));
    gateway_call_end(c, false);
}

void key_refuse(struct gateway_call *c, int status, const char *text)
{
    static const struct key_step revoke = {RPC_PATH(Lease, LeaseRevoke),
                                           key_ignore, key_answer_error,
                                           key_not_revoked};
    struct gateway_key *k = c->key;
    k->status = status;
    k->why = arena_strdup(&c->metadata.arena, text);
    key_interrupt(c);
    if (c->has_head) {
        key_cut_short(c, status, k->why);
        return;
    }
    if (k->lease == 0) {
        key_answer_error(c);
        return;
    }
    proto_add_u64(key_message(c), LEASE_REVOKE_REQUEST_ID, (uint64_t)k->lease);
    k->lease = 0;
    c->answer.size = 0;
    key_call(c, &revoke);
}

static int key_status_of(enum grpc_code code, const char *text)
{
    if (strcmp(text, PROTO_USER_EMPTY_TEXT) == 0) {
        return 401;
    }
    if (strcmp(text, PROTO_TOO_LARGE_TEXT) == 0) {
        return 413;
    }
    if (strcmp(text, PROTO_COMPACTED_TEXT) == 0) {
        return 410;
    }
    if (strcmp(text, PROTO_TOO_MANY_REQUESTS_TEXT) == 0) {
        return 429;
    }
    return code == GRPC_RESOURCE_EXHAUSTED ? 507 : gateway_http_status(code);
}

void key_fail(struct gateway_call *c, enum grpc_code code, const char *text)
{
    struct gateway_key *k = c->key;
    int status = key_status_of(code, text);
    key_interrupt(c);
    if (code == GRPC_UNAVAILABLE) {
        /* Otherwise each would wait for a timeout of its own. */
        key_queue_fail_others(k, code, text);
    }
    key_queue_leave(k);
    /* After any status but 200 an EventSource would not reconnect again. */
    if (!c->has_head && status == 503 && k->request.action == KEY_FOLLOW &&
        k->request.is_resumed) {
        key_begin_stream(c, KEY_EVENTS);
    }
    /* A list can continue after its response has begun. */
    if ((!c->has_head || k->request.action == KEY_READ) &&
        key_needs_login(k, code, text)) {
        key_login_again(c);
    } else {
        key_refuse(c, status, text);
    }
}

/* ---- a value ---- */

bool key_answer_verdict(struct gateway_call *c, enum key_verdict verdict)
{
    if (verdict == KEY_FAILED) {
        key_refuse(c, 412, KEY_CHANGED);
    } else if (verdict == KEY_NOT_MODIFIED) {
        key_answer(c, 304, NULL, slice_str(""));
    }
    return verdict == KEY_FAILED || verdict == KEY_NOT_MODIFIED;
}

/* Keeps only the part of the value that the Range header names. Returns the
 * HTTP status. */
static int key_cut_range(struct gateway_call *c, struct slice *value)
{
    size_t from = 0, to = value->size, size = value->size;
    const char *range = c->key->request.range;
    int status = range ? key_find_range(range, size, &from, &to) : 0;
    if (status == 206) {
        *value = slice_of(value->data + from, to - from);
        key_add_header(c, "Content-Range",
                       arena_printf(&c->metadata.arena, "bytes %zu-%zu/%zu",
                                    from, to - 1, size));
    } else if (status == 416) {
        key_add_header(c, "Content-Range",
                       arena_printf(&c->metadata.arena, "bytes */%zu", size));
    }
    return status ? status : 200;
}

void key_answer_value(struct gateway_call *c)
{
    const struct gateway_key *k = c->key;
    struct slice value = buf_slice(&c->answer);
    int64_t time_s = key_time_of(c, k->revision);
    enum key_verdict verdict =
        key_evaluate(&k->request.conditions, true, k->revision, time_s);
    if (k->revision == 0) {
        key_refuse(c, 404, KEY_MISSING);
        return;
    }
    key_add_revision(c, k->revision);
    key_add_time(c, time_s);
    if (key_answer_verdict(c, verdict)) {
        return;
    }
    /* The type is that of the whole value, also for a part of it. */
    bool is_text = text_is_utf8(value) && !memchr(value.data, 0, value.size);
    int status = verdict == KEY_PROCEED ? key_cut_range(c, &value) : 200;
    if (status == 416) {
        key_refuse(c, status,
                   "the requested range starts beyond the end of the value");
        return;
    }
    key_answer(c, status, is_text ? KEY_TEXT : "application/octet-stream",
               value);
}

void key_answer_state(struct gateway_call *c)
{
    if (c->key->revision == 0) {
        key_add_revision(c, c->key->store_revision);
    }
    key_answer_value(c);
}
