/* Access rules: CORS, the host whitelist, and redirects to normalized paths. */
#include <stdlib.h>
#include <strings.h>

#include "base/log.h"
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
static bool access_is_cross_site(const struct admin_request *rq)
{
    const char *origin = admin_header(rq, "Origin");
    const char *site = admin_header(rq, "Sec-Fetch-Site");
    const char *forwarded = admin_header(rq, "X-Forwarded-Host");
    if (site) {
        return strcmp(site, "same-origin") != 0 && strcmp(site, "none") != 0;
    }
    const char *host = origin ? strstr(origin, "://") : NULL;
    return origin &&
           !(host && (strcasecmp(host + 3, rq->host) == 0 ||
                      (forwarded && strcasecmp(host + 3, forwarded) == 0)));
}

/* A browser sends forms and opens websockets without a preflight request, so
 * these must be rejected here. That all origins may read responses is the
 * default of --cors, and does not count. */
static bool access_is_foreign(struct admin_request *rq)
{
    bool is_read = (strcmp(rq->head.method, "GET") == 0 ||
                    strcmp(rq->head.method, "HEAD") == 0) &&
                   !rq->is_websocket;
    return !is_read && rq->is_api && access_is_cross_site(rq) && !rq->origin;
}

const char **admin_access_put_cors(const struct admin_request *rq,
                                   const char **to)
{
    const char *list = rq->admin->config.cors;
    if (list == NULL) {
        return to;
    }
    bool is_key = rq->is_raw;
    bool is_any = !is_key && access_is_listed(list, (struct slice){NULL, 0});
    if (!is_any && strstr(list, "://")) {
        *to++ = "Vary";
        *to++ = "Origin";
    }
    if (!is_any && !rq->origin) {
        return to;
    }
    *to++ = "Access-Control-Allow-Methods";
    *to++ = "POST, GET, OPTIONS, PUT, DELETE";
    *to++ = "Access-Control-Allow-Origin";
    *to++ = is_any ? "*" : rq->origin;
    *to++ = "Access-Control-Allow-Headers";
    *to++ = is_key ? "accept, content-type, authorization, cache-control, "
                     "if-match, if-none-match, if-modified-since, "
                     "if-unmodified-since, if-range, range, last-event-id"
                   : "accept, content-type, authorization";
    if (is_key) {
        *to++ = "Access-Control-Expose-Headers";
        *to++ = "ETag, Content-Range";
    }
    return to;
}

static bool access_is_expecting(const struct admin_request *rq)
{
    const char *expect = admin_header(rq, "Expect");
    return expect && strcasecmp(expect, "100-continue") == 0;
}

bool admin_access_refuses_body(const struct admin_request *rq)
{
    return rq->access != ADMIN_ACCESS_OK && access_is_expecting(rq);
}

/* A client that does not wait would not read an early response; its body is
 * read and dropped. */
static bool access_announces_too_much(struct admin_request *rq)
{
    const char *length = admin_header(rq, "Content-Length");
    uint64_t size = 0;
    if (!access_is_expecting(rq) || length == NULL ||
        text_parse_u64(length, 10, &size) != 0) {
        return false;
    }
    const struct admin_api *api = rq->admin->config.api;
    return rq->is_api ? api->is_too_large(api->ctx, rq->path, size)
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

static void access_refuse_host(struct admin_request *rq, struct slice host)
{
    struct buf b = BUF_INIT(64 << 10);
    buf_printf(
        &b,
        "\netcd received your request, but the Host header was "
        "unrecognized.\n\nTo fix this, do one of the following:\n- Connect "
        "over TLS, which allows any host name.\n- Add the host name to the "
        "whitelist:\n  - e.g. etcd --host-whitelist \"%.*s\"\n\nThe whitelist "
        "protects against DNS rebinding attacks (CVE-2018-5702).\n\n",
        (int)host.size, (const char *)host.data);
    static const char *const headers[] = {
        "Content-Type", ADMIN_TEXT, "X-Content-Type-Options", "nosniff", NULL};
    admin_reply(rq, 421, headers, buf_slice(&b));
    buf_release(&b);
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

/* Decodes a path, and replaces the prefixes of etcd 3.2 and 3.3, which old
 * clients still use. A path with %00 stays encoded, and names nothing. */
static char *access_decode_path(const char *target)
{
    static const char *const old_prefixes[] = {"/v3beta/", "/v3alpha/"};
    struct slice raw = slice_of(target, strcspn(target, "?"));
    struct buf path = BUF_INIT(SIZE_MAX);
    for (size_t i = 0; i < sizeof old_prefixes / sizeof *old_prefixes; i++) {
        if (path.size == 0 && slice_starts(raw, slice_str(old_prefixes[i]))) {
            buf_append_str(&path, "/v3/");
            raw = slice_from(raw, strlen(old_prefixes[i]));
        }
    }
    if (memmem(raw.data, raw.size, "%00", 3)) {
        buf_append_slice(&path, raw);
    } else {
        text_percent_decode(&path, raw);
    }
    return buf_detach_text(&path);
}

static bool access_has_prefix(const char *path, const char *prefix)
{
    return strncmp(path, prefix, strlen(prefix)) == 0;
}

/* Whether the path is the prefix without its final slash. */
static bool access_lacks_slash(const char *path, const char *prefix)
{
    return strlen(path) + 1 == strlen(prefix) &&
           access_has_prefix(prefix, path);
}

static void access_read(struct admin_request *rq)
{
    const char *header = admin_header(rq, "Host");
    const char *origin = admin_header(rq, "Origin");
    struct slice host = slice_str(header ? header : "");
    const char *target = access_skip_host(rq->head.target, &host);
    const struct admin_api *api = rq->admin->config.api;
    rq->is_raw = api && access_has_prefix(target, api->raw_prefix);
    rq->host = mem_printf("%.*s", (int)host.size, (const char *)host.data);
    /* The key itself may contain what decoding would change: %2F, ".." */
    rq->path = rq->is_raw ? mem_strdup(target) : access_decode_path(target);
    rq->origin = access_is_origin_named(rq, origin) ? mem_strdup(origin) : NULL;
    rq->is_api = !rq->head.is_metrics_only && api &&
                 (rq->is_raw || access_has_prefix(rq->path, api->prefix));
    rq->is_websocket = rq->is_api && !rq->is_raw &&
                       admin_header_has(rq, "Connection", "upgrade") &&
                       admin_header_has(rq, "Upgrade", "websocket");
}

static enum admin_access access_decide(struct admin_request *rq)
{
    const struct admin_api *api = rq->admin->config.api;
    if (rq->head.is_metrics_only) {
        return ADMIN_ACCESS_OK;
    }
    struct slice name = access_host_name(rq->host);
    if (!rq->head.is_tls &&
        !access_is_listed(rq->admin->config.host_whitelist, name)) {
        return ADMIN_ACCESS_HOST;
    }
    if (strcmp(rq->head.method, "OPTIONS") == 0) {
        return ADMIN_ACCESS_OPTIONS;
    }
    if (access_is_foreign(rq)) {
        return ADMIN_ACCESS_ORIGIN;
    }
    if (access_announces_too_much(rq)) {
        return ADMIN_ACCESS_TOO_LARGE;
    }
    if (rq->head.is_spare && rq->is_api &&
        (rq->is_websocket || api->may_last(api->ctx, &rq->head, rq->path))) {
        memory_refuse(rq->admin->config.budget, REFUSAL_CONNECTIONS,
                      slice_str(rq->head.remote),
                      "too many HTTP connections are open");
        return ADMIN_ACCESS_TOO_MANY;
    }
    if (rq->is_raw) {
        return ADMIN_ACCESS_OK; /* each byte is part of the key */
    }
    if (api && access_lacks_slash(rq->path, api->raw_prefix)) {
        rq->location = mem_strdup(api->raw_prefix);
    } else if (api && access_lacks_slash(rq->path, api->prefix)) {
        rq->location = mem_strdup(api->prefix);
    } else if (rq->path[0] == '/') {
        rq->location = access_normalize_path(rq->path);
    }
    return rq->location ? ADMIN_ACCESS_REDIRECT : ADMIN_ACCESS_OK;
}

void admin_access_check(struct admin_request *rq)
{
    access_read(rq);
    rq->access = access_decide(rq);
}

void admin_access_answer(struct admin_request *rq)
{
    const char *const place[] = {"Location", rq->location, NULL};
    static const char *const none[] = {NULL};
    static const char *const plain[] = {"Content-Type", ADMIN_TEXT, NULL};
    const char *origin = admin_header(rq, "Origin");
    switch (rq->access) {
    case ADMIN_ACCESS_HOST:
        access_refuse_host(rq, access_host_name(rq->host));
        break;
    case ADMIN_ACCESS_ORIGIN:
        log_debug("rejected a cross-origin request",
                  LOG_STR("origin", origin ? origin : ""),
                  LOG_STR("host", rq->host));
        admin_reply(rq, 403, plain,
                    slice_str("this request is not allowed from this origin; "
                              "to allow it, add the origin to --cors\n"));
        break;
    case ADMIN_ACCESS_TOO_LARGE:
        admin_reply(rq, 413, plain, slice_str("the request is too large\n"));
        break;
    case ADMIN_ACCESS_REDIRECT:
        admin_reply(rq, 307, place, slice_str(""));
        break;
    case ADMIN_ACCESS_LONG_HEAD:
        admin_reply(rq, 503, plain,
                    slice_str("too many open requests have long URLs or "
                              "headers\n"));
        break;
    case ADMIN_ACCESS_TOO_MANY:
        admin_reply(rq, 503, plain, slice_str("too many connections\n"));
        break;
    default:
        admin_reply(rq, 200, none, slice_str(""));
    }
}
