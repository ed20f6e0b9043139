/*
 * Parses HTTP/1.1 requests and responses with llhttp.
 */
#include "http1/http1.h"

#include <strings.h>

#include "base/clock.h"
#include "base/err.h"

static struct http1 *http1_of_parser(llhttp_t *parser)
{
    return parser->data;
}

static int http1_fail(struct http1 *h, int err)
{
    h->err = err;
    return HPE_USER;
}

static int http1_add(struct http1 *h, struct buf *to, const char *at,
                     size_t size)
{
    if (buf_append(to, at, size) != 0) {
        return http1_fail(h, ERR_TOO_LARGE);
    }
    return 0;
}

static int http1_on_begin(llhttp_t *parser)
{
    struct http1 *h = http1_of_parser(parser);
    buf_reset(&h->target, 256);
    buf_reset(&h->fields, 1024);
    h->is_head_whole = false;
    h->has_no_body = false;
    return 0;
}

static int http1_on_target(llhttp_t *parser, const char *at, size_t size)
{
    return http1_add(http1_of_parser(parser), &http1_of_parser(parser)->target,
                     at, size);
}

static int http1_on_target_end(llhttp_t *parser)
{
    return http1_add(http1_of_parser(parser), &http1_of_parser(parser)->target,
                     "", 1);
}

/* Trailer fields after a chunked body are ignored. */
static int http1_on_field(llhttp_t *parser, const char *at, size_t size)
{
    struct http1 *h = http1_of_parser(parser);
    return h->is_head_whole ? 0 : http1_add(h, &h->fields, at, size);
}

static int http1_on_field_end(llhttp_t *parser)
{
    return http1_on_field(parser, "", 1);
}

static int http1_on_head(llhttp_t *parser)
{
    struct http1 *h = http1_of_parser(parser);
    h->is_head_whole = true;
    int err = h->events->head(h->ctx);
    return err ? http1_fail(h, err) : h->has_no_body;
}

static int http1_on_body(llhttp_t *parser, const char *at, size_t size)
{
    struct http1 *h = http1_of_parser(parser);
    int err = h->events->body(h->ctx, slice_of(at, size));
    return err ? http1_fail(h, err) : 0;
}

static int http1_on_complete(llhttp_t *parser)
{
    struct http1 *h = http1_of_parser(parser);
    int err = h->events->complete(h->ctx);
    return err ? http1_fail(h, err) : HPE_PAUSED;
}

static const llhttp_settings_t settings = {
    .on_message_begin = http1_on_begin,
    .on_url = http1_on_target,
    .on_url_complete = http1_on_target_end,
    .on_header_field = http1_on_field,
    .on_header_field_complete = http1_on_field_end,
    .on_header_value = http1_on_field,
    .on_header_value_complete = http1_on_field_end,
    .on_headers_complete = http1_on_head,
    .on_body = http1_on_body,
    .on_message_complete = http1_on_complete,
};

void http1_init(struct http1 *h, bool is_server,
                const struct http1_events *events, void *ctx)
{
    *h = (struct http1){.events = events, .ctx = ctx};
    llhttp_init(&h->parser, is_server ? HTTP_REQUEST : HTTP_RESPONSE,
                &settings);
    h->parser.data = h;
    buf_init(&h->target, HTTP1_TARGET_BYTES_MAX);
    buf_init(&h->fields, HTTP1_HEAD_BYTES_MAX);
}

void http1_release(struct http1 *h)
{
    buf_release(&h->target);
    buf_release(&h->fields);
}

int http1_read(struct http1 *h, struct slice bytes, size_t *ret_used)
{
    const char *data = (const char *)bytes.data;
    llhttp_errno_t e = llhttp_execute(&h->parser, data, bytes.size);
    if (e == HPE_OK) {
        *ret_used = bytes.size;
        return 0;
    }
    if (e == HPE_PAUSED) {
        *ret_used = (size_t)(llhttp_get_error_pos(&h->parser) - data);
        return 0;
    }
    return h->err ? h->err : ERR_PROTOCOL;
}

void http1_resume(struct http1 *h)
{
    llhttp_resume(&h->parser);
}

int http1_finish(struct http1 *h)
{
    llhttp_errno_t e = llhttp_finish(&h->parser);
    if (e == HPE_OK || e == HPE_PAUSED) {
        return 0;
    }
    return h->err ? h->err : ERR_PROTOCOL;
}

static const char *http1_find(const struct http1 *h, const char *name)
{
    const char *at = (const char *)h->fields.data;
    const char *end = at ? at + h->fields.size : at;
    while (at < end) {
        const char *value = at + strlen(at) + 1;
        if (strcasecmp(at, name) == 0) {
            return value;
        }
        at = value + strlen(value) + 1;
    }
    return NULL;
}

const char *http1_field(const struct http1 *h, const char *name)
{
    const char *value = http1_find(h, name);
    return value ? value : "";
}

bool http1_has_field(const struct http1 *h, const char *name)
{
    return http1_find(h, name) != NULL;
}

const char *http1_method(const struct http1 *h)
{
    return llhttp_method_name((llhttp_method_t)h->parser.method);
}

int http1_status(const struct http1 *h)
{
    return h->parser.status_code;
}

bool http1_keeps_alive(const struct http1 *h)
{
    return llhttp_should_keep_alive(&h->parser);
}

const char *http1_reason(int status)
{
    static const struct {
        int status;
        const char *text;
    } reasons[] = {
        {200, "OK"},
        {204, "No Content"},
        {400, "Bad Request"},
        {404, "Not Found"},
        {405, "Method Not Allowed"},
        {408, "Request Timeout"},
        {410, "Gone"},
        {412, "Precondition Failed"},
        {413, "Request Entity Too Large"},
        {431, "Request Header Fields Too Large"},
        {500, "Internal Server Error"},
        {503, "Service Unavailable"},
        {504, "Gateway Timeout"},
    };
    for (size_t i = 0; i < sizeof reasons / sizeof *reasons; i++) {
        if (reasons[i].status == status) {
            return reasons[i].text;
        }
    }
    return "Status";
}

void http1_date(struct buf *out)
{
    static const char *const days[] = {"Sun", "Mon", "Tue", "Wed",
                                       "Thu", "Fri", "Sat"};
    static const char *const months[] = {"Jan", "Feb", "Mar", "Apr",
                                         "May", "Jun", "Jul", "Aug",
                                         "Sep", "Oct", "Nov", "Dec"};
    time_t now = clock_unix_s();
    struct tm t;
    gmtime_r(&now, &t);
    buf_printf(out, "Date: %s, %02d %s %d %02d:%02d:%02d GMT\r\n",
               days[t.tm_wday], t.tm_mday, months[t.tm_mon], t.tm_year + 1900,
               t.tm_hour, t.tm_min, t.tm_sec);
}
