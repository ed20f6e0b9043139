/* Parses URLs of servers (RFC 3986) as users write them. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/mem.h"
#include "base/text.h"
#include "httpclient/internal.h"

static bool httpclient_skip_scheme(const char **at, const char *scheme)
{
    size_t size = strlen(scheme);
    if (strncasecmp(*at, scheme, size) != 0) {
        return false;
    }
    *at += size;
    return true;
}

/* Copies path and query and encodes what they may not contain. Existing
 * percent signs stay, because the URL is already encoded for the most part. */
static void httpclient_copy_path(const char *from, size_t size, char *to)
{
    if (size == 0 || *from != '/') {
        *to++ = '/';
    }
    for (size_t i = 0; i < size; i++) {
        uint8_t b = (uint8_t)from[i];
        if (b <= ' ' || b >= 0x7f || strchr("\"<>\\^`{|}", b)) {
            to += sprintf(to, "%%%02X", b);
        } else {
            *to++ = (char)b;
        }
    }
    *to = '\0';
}

static const char *httpclient_parse_port(const char *text, size_t size,
                                         uint16_t *ret_port)
{
    char digits[8];
    uint64_t port;
    if (size >= sizeof digits) {
        return "the URL's port must be a number from 1 to 65535";
    }
    memcpy(digits, text, size);
    digits[size] = '\0';
    if (text_parse_u64(digits, 10, &port) != 0 || port == 0 ||
        port > UINT16_MAX) {
        return "the URL's port must be a number from 1 to 65535";
    }
    *ret_port = (uint16_t)port;
    return NULL;
}

static const char *httpclient_parse_host(const char *text, size_t size,
                                         struct httpclient_target *t)
{
    const char *colon = memrchr(text, ':', size);
    bool is_v6 = size && text[0] == '[';
    const char *end = is_v6 ? memchr(text, ']', size) : colon;
    if (is_v6 && !end) {
        return "the URL's host has no closing bracket";
    }
    end = is_v6 ? end + 1 : end ? end : text + size;
    size_t host_size = (size_t)(end - text);
    size_t port_size = size - host_size;
    uint16_t usual = t->is_tls ? 443 : 80;
    t->address.port = usual;
    if (port_size > 1) {
        const char *why =
            *end != ':'
                ? "the URL has unexpected text between the host and the port"
                : httpclient_parse_port(end + 1, port_size - 1,
                                        &t->address.port);
        if (why) {
            return why;
        }
    }
    if (host_size == 0) {
        return "the URL has no host";
    }
    if (host_size >= sizeof t->address.host) {
        return "the URL's host name is too long";
    }
    for (size_t i = 0; i < host_size; i++) {
        uint8_t b = (uint8_t)text[i];
        if (b >= 0x80) {
            return "the URL's host name is not ASCII; use its Punycode form "
                   "(xn--...)";
        }
        if (!isalnum(b) && !strchr(is_v6 ? "[]:.%" : "-._", b)) {
            return "the URL's host name contains an invalid character";
        }
    }
    snprintf(t->address.host, sizeof t->address.host, "%.*s",
             (int)(is_v6 ? host_size - 2 : host_size), text + is_v6);
    int written =
        snprintf(t->host, sizeof t->host, "%.*s", (int)host_size, text);
    if (t->address.port != usual) {
        snprintf(t->host + written, sizeof t->host - (size_t)written, ":%u",
                 t->address.port);
    }
    return NULL;
}

const char *httpclient_parse_url(const char *url,
                                 struct httpclient_target *ret_target)
{
    struct httpclient_target t = {0};
    const char *at = url;
    if (strlen(url) > HTTPCLIENT_URL_BYTES_MAX) {
        return "the URL is longer than 2048 bytes";
    }
    for (const char *c = url; *c; c++) {
        if ((uint8_t)*c < ' ' || *c == 0x7f) {
            return "the URL contains a control character";
        }
    }
    if (httpclient_skip_scheme(&at, "https://")) {
        t.is_tls = true;
    } else if (!httpclient_skip_scheme(&at, "http://")) {
        return "the URL does not start with http:// or https://";
    }
    size_t size = strcspn(at, "/?#");
    if (memchr(at, '@', size)) {
        return "the URL contains a user name or password, which is not "
               "supported";
    }
    const char *why = httpclient_parse_host(at, size, &t);
    if (why) {
        return why;
    }
    httpclient_copy_path(at + size, strcspn(at + size, "#"), t.path);
    *ret_target = t;
    return NULL;
}

void httpclient_host(const char *url, char ret_host[HTTPCLIENT_HOST_BYTES_MAX])
{
    struct httpclient_target *t = mem_zalloc(sizeof *t);
    httpclient_parse_url(url, t);
    memcpy(ret_host, t->host, HTTPCLIENT_HOST_BYTES_MAX);
    free(t);
}

const char *httpclient_check_url(const char *url)
{
    struct httpclient_target *t = mem_alloc(sizeof *t);
    const char *why = httpclient_parse_url(url, t);
    free(t);
    return why;
}
