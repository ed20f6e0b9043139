/* Access rules: CORS, the host whitelist, and redirects to normalized paths. */
#include <stdlib.h>

#include "base/mem.h"
#include "base/text.h"
#include "internal.h"

/* Whether the comma-separated list contains `item`. */
static bool access_is_named(const char *list, struct slice item)
{
    while (*list) {
        size_t n = strcspn(list, ",");
        if (slice_eq(slice_of(list, n), item)) {
            return true;
        }
        list += n + (list[n] == ',');
    }
    return false;
}

/* Whether the comma-separated list contains `item` or "*", or is empty. */
static bool access_is_listed(const char *list, struct slice item)
{
    return list[strspn(list, ",")] == 0 ||
           access_is_named(list, slice_str("*")) || access_is_named(list, item);
}

static const char *admin_access_header(struct admin_request *rq,
                                       const char *name)
{
    return MHD_lookup_connection_value(rq->conn, MHD_HEADER_KIND, name);
}

/* Whether --cors names the origin. Browsers leave the usual port out, which
 * etcd's flag requires. */
static bool access_is_origin_named(const struct admin_request *rq,
                                   const char *origin)
{
    const char *list = rq->admin->config.cors;
    if (list == NULL || origin == NULL) {
        return false;
    }
    char *with_port =
        mem_printf("%s:%d", origin, strncmp(origin, "https:", 6) ? 80 : 443);
    bool is_named = access_is_named(list, slice_str(origin)) ||
                    access_is_named(list, slice_str(with_port));
    free(with_port);
    return is_named;
}

/* Whether a browser has sent the request for a page of another origin. Browsers
 * send Sec-Fetch-Site only to localhost and over TLS. Otherwise the origin is
 * compared with the host, which a proxy may have moved to another header. */
static bool access_is_cross_site(struct admin_request *rq, const char *origin)
{
    const char *site = admin_access_header(rq, "Sec-Fetch-Site");
    const char *forwarded = admin_access_header(rq, "X-Forwarded-Host");
    if (site) {
        return strcmp(site, "same-origin") != 0 && strcmp(site, "none") != 0;
    }
    const char *host = origin ? strstr(origin, "://") : NULL;
    return origin &&
           !(host && (strcasecmp(host + 3, rq->host) == 0 ||
                      (forwarded && strcasecmp(host + 3, forwarded) == 0)));
}

/* A browser sends forms and opens websockets without a preflight request, so
 * these must be refused here. That all origins may read responses is the
 * default of --cors, and does not count. */
static bool access_is_foreign(struct admin_request *rq)
{
    const char *origin = admin_access_header(rq, "Origin");
    bool is_read =
        (strcmp(rq->method, "GET") == 0 || strcmp(rq->method, "HEAD") == 0) &&
        !admin_websocket_is_wanted(rq);
    return !is_read && admin_exchange_is_wanted(rq->port, rq->path) &&
           access_is_cross_site(rq, origin) &&
           !access_is_origin_named(rq, origin);
}

static void access_add_cors(struct admin_request *rq, struct MHD_Response *r)
{
    const char *origin = admin_access_header(rq, "Origin");
    const char *list = rq->admin->config.cors;
    if (list == NULL) {
        return;
    }
    bool is_key = gateway_is_key_path(rq->path);
    bool is_any = !is_key && access_is_listed(list, (struct slice){NULL, 0});
    if (!is_any && strstr(list, "://")) {
        MHD_add_response_header(r, "Vary", "Origin");
    }
    if (!is_any && !access_is_origin_named(rq, origin)) {
        return;
    }
    MHD_add_response_header(r, "Access-Control-Allow-Methods",
                            "POST, GET, OPTIONS, PUT, DELETE");
    MHD_add_response_header(r, "Access-Control-Allow-Origin",
                            is_any ? "*" : origin);
    MHD_add_response_header(
        r, "Access-Control-Allow-Headers",
        is_key ? "accept, content-type, authorization, cache-control, "
                 "if-match, if-none-match, if-modified-since, "
                 "if-unmodified-since, if-range, range, last-event-id"
               : "accept, content-type, authorization");
    if (is_key) {
        MHD_add_response_header(r, "Access-Control-Expose-Headers",
                                "ETag, Content-Range");
    }
}

bool admin_access_is_expecting(struct admin_request *rq)
{
    const char *expect = admin_access_header(rq, "Expect");
    return expect && strcasecmp(expect, "100-continue") == 0;
}

/* A client that does not wait would not read an early response; its body is
 * read and dropped. */
static bool access_announces_too_much(struct admin_request *rq)
{
    const char *length = admin_access_header(rq, "Content-Length");
    uint64_t size = 0;
    if (!admin_access_is_expecting(rq) || length == NULL ||
        text_parse_u64(length, 10, &size) != 0) {
        return false;
    }
    return admin_exchange_is_wanted(rq->port, rq->path)
               ? gateway_is_too_large(rq->admin->config.gateway, rq->path, size)
               : size > ADMIN_BODY_MAX;
}

static struct slice access_host_name(const char *host)
{
    size_t n = strlen(host), digits = n;
    while (digits && host[digits - 1] >= '0' && host[digits - 1] <= '9') {
        digits--;
    }
    if (digits && host[digits - 1] == ':') {
        n = digits - 1;
    }
    if (n >= 2 && host[0] == '[' && host[n - 1] == ']') {
        return slice_of(host + 1, n - 2);
    }
    return slice_of(host, n);
}

enum MHD_Result admin_reply(struct admin_request *rq, int status,
                            const char *const *headers, struct MHD_Response *r)
{
    if (r == NULL) {
        return MHD_NO;
    }
    for (size_t i = 0; headers[i]; i += 2) {
        MHD_add_response_header(r, headers[i], headers[i + 1]);
    }
    access_add_cors(rq, r);
    if (rq->is_spare) {
        MHD_add_response_header(r, "Connection", "close");
    }
    enum MHD_Result ok = MHD_queue_response(rq->conn, (unsigned)status, r);
    MHD_destroy_response(r);
    return ok;
}

enum MHD_Result admin_reply_copy(struct admin_request *rq, int status,
                                 const char *const *headers, struct slice body)
{
    return admin_reply(
        rq, status, headers,
        MHD_create_response_from_buffer(body.size, (void *)(uintptr_t)body.data,
                                        MHD_RESPMEM_MUST_COPY));
}

static enum MHD_Result access_refuse_host(struct admin_request *rq,
                                          struct slice host)
{
    struct buf b = BUF_INIT(64 << 10);
    buf_printf(&b,
               "\netcd received your request, but the Host header was "
               "unrecognized.\n\nEither of these helps:\n"
               "- Talk to it over TLS: any host name is good there.\n"
               "- Add the host name to the list:\n"
               "  - e.g. etcd --host-whitelist \"%.*s\"\n\n"
               "The list is a guard against DNS rebinding "
               "(CVE-2018-5702).\n\n",
               (int)host.size, (const char *)host.data);
    static const char *const headers[] = {
        "Content-Type", "text/plain; charset=utf-8", "X-Content-Type-Options",
        "nosniff", NULL};
    enum MHD_Result ok = admin_reply_copy(rq, 421, headers, buf_slice(&b));
    buf_release(&b);
    return ok;
}

/* Removes empty, "." and ".." segments from a path. NULL: the path is
 * normalized already. */
static char *access_normalize_path(const char *path)
{
    char *to = mem_alloc(strlen(path) + 2), *end = to;
    for (const char *p = path; *p;) {
        size_t n = strcspn(++p, "/"); /* after the slash */
        if (n == 2 && p[0] == '.' && p[1] == '.') {
            while (end > to && *--end != '/') {
            }
        } else if (n && !(n == 1 && p[0] == '.')) {
            *end++ = '/';
            memcpy(end, p, n);
            end += n;
        }
        p += n;
    }
    if (end == to || path[strlen(path) - 1] == '/') {
        *end++ = '/';
    }
    *end = '\0';
    if (strcmp(to, path) == 0) {
        free(to);
        return NULL;
    }
    return to;
}

/* The target may be an absolute URL (RFC 9112, section 3.2.2); its host then
 * replaces the Host header. Returns what follows the host. */
static const char *access_skip_host(const char *target, struct slice *host)
{
    static const char *const schemes[] = {"http://", "https://"};
    for (size_t i = 0; i < sizeof schemes / sizeof *schemes; i++) {
        size_t scheme = strlen(schemes[i]);
        if (strncasecmp(target, schemes[i], scheme) == 0) {
            *host = slice_of(target + scheme, strcspn(target + scheme, "/?"));
            const char *path = target + scheme + host->size;
            return *path == '/' ? path : "/";
        }
    }
    return target;
}

void admin_access_read(struct admin_request *rq, const char *path)
{
    const char *header = admin_access_header(rq, "Host");
    struct slice host = slice_str(header ? header : "");
    const char *target = access_skip_host(rq->target, &host);
    rq->host = mem_printf("%.*s", (int)host.size, (const char *)host.data);
    /* The key itself may contain what decoding would change: %2F, ".." */
    rq->path = mem_strdup(
        gateway_is_key_path(target) ? target : access_skip_host(path, &host));
    admin_exchange_normalize_path(rq);
}

enum admin_access admin_access_check(struct admin_request *rq)
{
    if (rq->port->metrics_only) {
        return ADMIN_ACCESS_OK;
    }
    struct slice name = access_host_name(rq->host);
    if (!rq->is_tls &&
        !access_is_listed(rq->admin->config.host_whitelist, name)) {
        return ADMIN_ACCESS_HOST;
    }
    if (strcmp(rq->method, "OPTIONS") == 0) {
        return ADMIN_ACCESS_OPTIONS;
    }
    if (access_is_foreign(rq)) {
        return ADMIN_ACCESS_ORIGIN;
    }
    if (access_announces_too_much(rq)) {
        return ADMIN_ACCESS_TOO_LARGE;
    }
    if (gateway_is_key_path(rq->path)) {
        return ADMIN_ACCESS_OK; /* each byte is part of the key */
    }
    if (strcmp(rq->path, "/kv") == 0 && rq->admin->config.gateway) {
        rq->location = mem_strdup(GATEWAY_KEY_PREFIX);
    } else if (strcmp(rq->path, "/v3") == 0 && rq->admin->config.gateway) {
        rq->location = mem_strdup("/v3/");
    } else if (rq->path[0] == '/') {
        rq->location = access_normalize_path(rq->path);
    }
    return rq->location ? ADMIN_ACCESS_REDIRECT : ADMIN_ACCESS_OK;
}

enum MHD_Result admin_access_answer(struct admin_request *rq)
{
    const char *const place[] = {"Location", rq->location, NULL};
    static const char *const none[] = {NULL};
    static const char *const plain[] = {"Content-Type",
                                        "text/plain; charset=utf-8", NULL};
    switch (rq->access) {
    case ADMIN_ACCESS_HOST:
        return access_refuse_host(rq, access_host_name(rq->host));
    case ADMIN_ACCESS_ORIGIN:
        return admin_reply_copy(
            rq, 403, plain,
            slice_str("pages of this origin may not send this request; --cors "
                      "names those that may\n"));
    case ADMIN_ACCESS_TOO_LARGE:
        return admin_reply_copy(rq, 413, plain,
                                slice_str("the request is too large\n"));
    case ADMIN_ACCESS_REDIRECT:
        return admin_reply_copy(rq, 307, place, slice_str(""));
    case ADMIN_ACCESS_TOO_MANY:
        return admin_reply_copy(rq, 503, plain,
                                slice_str("too many connections\n"));
    default:
        return admin_reply_copy(rq, 200, none, slice_str(""));
    }
}
