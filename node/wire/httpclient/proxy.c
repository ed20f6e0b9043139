/* The settings HTTPS_PROXY and NO_PROXY, as curl and Go read them. */
#include <arpa/inet.h>
#include <stdlib.h>
#include <strings.h>

#include "base/mem.h"
#include "base/text.h"
#include "httpclient/internal.h"

bool httpclient_parse_address(const char *host, struct sockaddr_storage *ret)
{
    struct sockaddr_in in = {.sin_family = AF_INET};
    struct sockaddr_in6 in6 = {.sin6_family = AF_INET6};
    *ret = (struct sockaddr_storage){0};
    /* Unlike inet_pton() it accepts all forms that a proxy may, such as
     * 0x7f.1. */
    if (inet_aton(host, &in.sin_addr)) {
        memcpy(ret, &in, sizeof in);
    } else if (inet_pton(AF_INET6, host, &in6.sin6_addr) == 1) {
        memcpy(ret, &in6, sizeof in6);
    }
    return ret->ss_family != AF_UNSPEC;
}

static struct slice httpclient_address_bytes(const struct sockaddr_storage *a)
{
    return a->ss_family == AF_INET
               ? slice_of(&((const struct sockaddr_in *)a)->sin_addr, 4)
               : slice_of(&((const struct sockaddr_in6 *)a)->sin6_addr, 16);
}

/* `block` is an address, or ADDRESS/BITS. It is overwritten. */
static bool httpclient_is_in_block(char *block, const char *host)
{
    struct sockaddr_storage first, address;
    char *slash = strchr(block, '/');
    uint64_t bits = 0;
    if (slash) {
        *slash = '\0';
    }
    if (!httpclient_parse_address(block, &first) ||
        !httpclient_parse_address(host, &address) ||
        first.ss_family != address.ss_family ||
        (slash && text_parse_u64(slash + 1, 10, &bits) != 0)) {
        return false;
    }
    struct slice a = httpclient_address_bytes(&first);
    struct slice b = httpclient_address_bytes(&address);
    bits = slash ? bits : 8 * a.size;
    return bits <= 8 * a.size && httpclient_has_prefix(b.data, a.data, bits);
}

/* Whether the host is this domain, or in it. */
static bool httpclient_is_in_domain(const char *domain, const char *host)
{
    domain += strspn(domain, "*.");
    size_t size = strlen(domain), all = strlen(host);
    size -= size && domain[size - 1] == '.';
    all -= all && host[all - 1] == '.';
    return size && size <= all &&
           strncasecmp(host + all - size, domain, size) == 0 &&
           (size == all || host[all - size - 1] == '.');
}

/* `item` is HOST, HOST:PORT or [ADDRESS]:PORT. It is overwritten. */
static bool httpclient_is_named(char *item, const struct net_address *a)
{
    struct sockaddr_storage unused;
    char *bracket = item[0] == '[' ? strchr(item, ']') : NULL;
    char *colon = strchr(bracket ? bracket : item, ':');
    uint64_t port;
    if (colon && strchr(colon + 1, ':') == NULL) {
        *colon = '\0';
        if (text_parse_u64(colon + 1, 10, &port) != 0 || port != a->port) {
            return false;
        }
    }
    if (bracket) {
        *bracket = '\0';
        item++;
    }
    return httpclient_parse_address(a->host, &unused)
               ? httpclient_is_in_block(item, a->host)
               : httpclient_is_in_domain(item, a->host);
}

bool httpclient_is_direct(const char *no_proxy, const struct net_address *a)
{
    char *list = mem_printf("localhost,127.0.0.0/8,::1,%s", no_proxy);
    char *rest = list, *item;
    bool is_direct = false;
    while (!is_direct && (item = strsep(&rest, ", \t"))) {
        is_direct = strcmp(item, "*") == 0 || httpclient_is_named(item, a);
    }
    free(list);
    return is_direct;
}

void httpclient_append_login(struct buf *out, struct slice user_info)
{
    struct buf login = BUF_INIT(SIZE_MAX);
    text_percent_decode(&login, user_info);
    buf_append_str(&login,
                   memchr(user_info.data, ':', user_info.size) ? "" : ":");
    buf_append_str(out, "Basic ");
    text_base64(out, buf_slice(&login));
    buf_release(&login);
}

const char *httpclient_parse_proxy(const char *url,
                                   struct net_address *ret_address,
                                   struct buf *ret_header)
{
    static const char scheme[] = "http://";
    if (strncasecmp(url, scheme, sizeof scheme - 1) == 0) {
        url += sizeof scheme - 1;
    } else if (strstr(url, "://")) {
        return "the URL does not start with http://";
    }
    const char *at = strrchr(url, '@');
    char *plain = mem_printf("%s%s", scheme, at ? at + 1 : url);
    struct httpclient_target *t = mem_alloc(sizeof *t);
    const char *why = httpclient_parse_url(plain, t);
    if (why == NULL) {
        *ret_address = t->address;
    }
    if (why == NULL && at) {
        buf_append_str(ret_header, "Proxy-Authorization: ");
        httpclient_append_login(ret_header, slice_of(url, (size_t)(at - url)));
        buf_append_str(ret_header, "\r\n");
    }
    free(t);
    free(plain);
    return why;
}
