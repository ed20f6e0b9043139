#include "base/address.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/text.h"

enum { HOST_SIZE_MAX = 256 };

struct address_place {
    char host[HOST_SIZE_MAX];
    uint64_t port;
};

/* ---- hosts ---- */

static struct in6_addr address_mapped(struct in_addr v4)
{
    struct in6_addr ip = {.s6_addr = {[10] = 0xff, [11] = 0xff}};
    memcpy(ip.s6_addr + 12, &v4, sizeof v4);
    return ip;
}

/* IPv4 addresses are mapped to IPv6. False: the host is a name. */
static bool address_parse_ip(const char *host, struct in6_addr *ret)
{
    struct in_addr v4;
    if (inet_pton(AF_INET, host, &v4) == 1) {
        *ret = address_mapped(v4);
        return true;
    }
    return inet_pton(AF_INET6, host, ret) == 1;
}

static size_t address_name_size(const char *name)
{
    return strlen(name) - text_ends_with(name, ".");
}

bool address_host_equal(const char *a, const char *b)
{
    struct in6_addr x, y;
    if (address_parse_ip(a, &x) && address_parse_ip(b, &y)) {
        return IN6_ARE_ADDR_EQUAL(&x, &y);
    }
    size_t size = address_name_size(a);
    return size == address_name_size(b) && strncasecmp(a, b, size) == 0;
}

bool address_host_is_any(const char *host)
{
    return host[0] == '\0' || address_host_equal(host, "::") ||
           address_host_equal(host, "0.0.0.0");
}

bool address_host_is_loopback(const char *host)
{
    struct in6_addr ip;
    if (!address_parse_ip(host, &ip)) {
        return address_host_equal(host, "localhost");
    }
    return IN6_IS_ADDR_LOOPBACK(&ip) ||
           (IN6_IS_ADDR_V4MAPPED(&ip) && ip.s6_addr[12] == IN_LOOPBACKNET);
}

struct slice address_strip_port(struct slice remote)
{
    size_t end = remote.size;
    while (end > 0 && remote.data[end - 1] != ':') {
        end--;
    }
    if (end == 0 || remote.data[0] == '/') {
        return slice_of(remote.data, 0);
    }
    bool is_ipv6 = remote.data[0] == '[' && end > 2;
    return is_ipv6 ? slice_of(remote.data + 1, end - 3)
                   : slice_of(remote.data, end - 1);
}

/* ---- URLs ---- */

const char *address_after_scheme(const char *url)
{
    const char *slashes = strstr(url, "://");
    return slashes ? slashes + 3 : url;
}

/* False: it is a socket, whose path may look like "host:port", or invalid. */
static bool address_parse_place(const char *url, struct address_place *ret)
{
    const char *host = address_after_scheme(url), *colon = strrchr(host, ':');
    if (strncmp(url, "unix:", 5) == 0 || strncmp(url, "unixs:", 6) == 0 ||
        colon == NULL || colon - host >= HOST_SIZE_MAX) {
        return false;
    }
    int brackets = host[0] == '[' && colon[-1] == ']';
    snprintf(ret->host, sizeof ret->host, "%.*s",
             (int)(colon - host) - 2 * brackets, host + brackets);
    return text_parse_u64(colon + 1, 10, &ret->port) == 0;
}

static bool address_scheme_equal(const char *a, const char *b)
{
    size_t size = (size_t)(address_after_scheme(a) - a);
    return size == (size_t)(address_after_scheme(b) - b) &&
           strncasecmp(a, b, size) == 0;
}

bool address_place_equal(const char *a, const char *b)
{
    struct address_place x, y;
    return strcmp(address_after_scheme(a), address_after_scheme(b)) == 0 ||
           (address_parse_place(a, &x) && address_parse_place(b, &y) &&
            x.port == y.port && address_host_equal(x.host, y.host));
}

bool address_url_equal(const char *a, const char *b)
{
    return address_scheme_equal(a, b) && address_place_equal(a, b);
}

static struct in6_addr address_ip_of(const struct addrinfo *info)
{
    const void *address = info->ai_addr;
    return info->ai_family == AF_INET
               ? address_mapped(((const struct sockaddr_in *)address)->sin_addr)
               : ((const struct sockaddr_in6 *)address)->sin6_addr;
}

static bool address_lists_meet(const struct addrinfo *a,
                               const struct addrinfo *b)
{
    for (; a; a = a->ai_next) {
        for (const struct addrinfo *it = b; it; it = it->ai_next) {
            struct in6_addr x = address_ip_of(a), y = address_ip_of(it);
            if (IN6_ARE_ADDR_EQUAL(&x, &y)) {
                return true;
            }
        }
    }
    return false;
}

bool address_url_resolves_alike(const char *a, const char *b)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    struct address_place x, y;
    struct addrinfo *first = NULL, *second = NULL;
    if (address_url_equal(a, b)) {
        return true;
    }
    if (!address_scheme_equal(a, b) || !address_parse_place(a, &x) ||
        !address_parse_place(b, &y) || x.port != y.port ||
        getaddrinfo(x.host, NULL, &hints, &first) != 0) {
        return false;
    }
    bool is_alike = false;
    if (getaddrinfo(y.host, NULL, &hints, &second) == 0) {
        is_alike = address_lists_meet(first, second);
        freeaddrinfo(second);
    }
    freeaddrinfo(first);
    return is_alike;
}

static bool address_urls_cover(char *const *all, char *const *wanted,
                               uint32_t count,
                               bool (*equal)(const char *a, const char *b))
{
    bool is_found = true;
    for (uint32_t i = 0; is_found && i < count; i++) {
        is_found = false;
        /* Sorted lists mostly match at the same index. */
        for (uint32_t k = 0; !is_found && k < count; k++) {
            is_found = equal(all[(i + k) % count], wanted[i]);
        }
    }
    return is_found;
}

bool address_urls_match(char *const *a, uint32_t a_count, char *const *b,
                        uint32_t b_count,
                        bool (*equal)(const char *a, const char *b))
{
    return a_count == b_count && address_urls_cover(a, b, a_count, equal) &&
           address_urls_cover(b, a, a_count, equal);
}
