/*
 * Parses endpoints from command lines and configurations, for the proxies and
 * the client. Accepts all forms that etcdctl accepts.
 */
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/err.h"
#include "net/internal.h"

static const char blanks[] = " \t\r\n";

static bool net_endpoint_is_blank(uint8_t b)
{
    return memchr(blanks, b, sizeof blanks - 1) != NULL;
}

/* Removes surrounding blanks and quotes. */
static struct slice endpoint_trim(struct slice s)
{
    while (s.size && net_endpoint_is_blank(s.data[0])) {
        s = slice_from(s, 1);
    }
    while (s.size && net_endpoint_is_blank(s.data[s.size - 1])) {
        s.size--;
    }
    bool is_quoted =
        s.size >= 2 && s.data[0] == '"' && s.data[s.size - 1] == '"';
    return is_quoted ? endpoint_trim(slice_of(s.data + 1, s.size - 2)) : s;
}

bool endpoint_next(const char **list, struct slice *ret_text)
{
    while (**list) {
        size_t size = strcspn(*list, ",");
        struct slice one = endpoint_trim(slice_of(*list, size));
        *list += size + ((*list)[size] == ',');
        if (one.size) {
            *ret_text = one;
            return true;
        }
    }
    return false;
}

/* Skips a prefix, such as a URL scheme, whose case does not matter. False: the
 * text begins otherwise. */
static bool endpoint_skip_prefix(struct slice *s, const char *name)
{
    size_t size = strlen(name);
    if (s->size < size || strncasecmp((const char *)s->data, name, size) != 0) {
        return false;
    }
    *s = slice_from(*s, size);
    return true;
}

static int endpoint_parse_path(struct slice path, struct net_address *ret)
{
    struct net_address a = {0};
    endpoint_skip_prefix(&path, "//");
    if (path.size >= sizeof a.path) {
        return ERR_TOO_LARGE;
    }
    if (path.size == 0 || memchr(path.data, 0, path.size)) {
        return ERR_INVALID;
    }
    memcpy(a.path, path.data, path.size);
    *ret = a;
    return 0;
}

/* Parses HOST:PORT out of USER@HOST:PORT/PATH. */
static int endpoint_parse_address(struct slice s, struct net_address *ret)
{
    struct url url;
    char text[sizeof url.text];
    size_t size = 0;
    while (size < s.size && !memchr("/?#", s.data[size], 3)) {
        size++;
    }
    s.size = size;
    const uint8_t *at = s.size ? memrchr(s.data, '@', s.size) : NULL;
    s = at ? slice_from(s, (size_t)(at - s.data) + 1) : s;
    int length = snprintf(text, sizeof text, "http://%.*s", (int)s.size,
                          (const char *)s.data);
    if (length >= (int)sizeof text || url_parse(text, &url) != 0 ||
        url.address.port == 0) {
        return ERR_INVALID;
    }
    if (url.address.host[0] == '\0') {
        memcpy(url.address.host, "localhost", sizeof "localhost");
    }
    *ret = url.address;
    return 0;
}

int endpoint_parse(struct slice text, struct endpoint *ret_endpoint)
{
    struct endpoint e = {.kind = ENDPOINT_PLAIN};
    struct slice s = endpoint_trim(text);
    bool is_unix = endpoint_skip_prefix(&s, "unix:");
    if (!is_unix && endpoint_skip_prefix(&s, "unixs:")) {
        is_unix = true;
        e.kind = ENDPOINT_TLS;
    }
    const uint8_t *mark = memmem(s.data, s.size, "://", 3);
    bool is_http = !is_unix && endpoint_skip_prefix(&s, "http://");
    if (!is_unix && !is_http && endpoint_skip_prefix(&s, "https://")) {
        e.kind = ENDPOINT_TLS;
    } else if (!is_unix && !is_http && mark) {
        e.kind = ENDPOINT_OTHER;
        s = slice_from(s, (size_t)(mark - s.data) + 3);
    }
    e.has_scheme = is_unix || mark;
    int err = is_unix ? endpoint_parse_path(s, &e.address)
                      : endpoint_parse_address(s, &e.address);
    if (err == 0) {
        *ret_endpoint = e;
    }
    return err;
}

const char *endpoint_reason(int err)
{
    return err == ERR_UNSUPPORTED ? "TLS is not supported"
           : err == ERR_TOO_LARGE ? "the socket path is too long"
                                  : "expected host:port";
}

void endpoint_text(const struct net_address *a, char *ret_text, size_t room)
{
    bool is_v6 = strchr(a->host, ':') != NULL;
    if (a->path[0]) {
        snprintf(ret_text, room, "unix:%s", a->path);
    } else {
        snprintf(ret_text, room, "%s%s%s:%u", is_v6 ? "[" : "", a->host,
                 is_v6 ? "]" : "", a->port);
    }
}
