/* Distinguishes public addresses from those of special purpose (RFC 6890 and
 * the registries of IANA that it established). */
#include <arpa/inet.h>
#include <netinet/in.h>
#include <string.h>

#include "httpclient/internal.h"

struct httpclient_block {
    uint8_t prefix[16];
    uint8_t bits;
};

static const struct httpclient_block special_v4[] = {
    {{0}, 8},             /* "this network"; connects to the host itself */
    {{10}, 8},            /* private */
    {{100, 64}, 10},      /* shared between a provider and its customers */
    {{127}, 8},           /* loopback */
    {{169, 254}, 16},     /* link-local; metadata services of clouds */
    {{172, 16}, 12},      /* private */
    {{192, 0, 0}, 24},    /* protocol assignments */
    {{192, 0, 2}, 24},    /* documentation */
    {{192, 88, 99}, 24},  /* 6to4 relays */
    {{192, 168}, 16},     /* private */
    {{198, 18}, 15},      /* benchmarks */
    {{198, 51, 100}, 24}, /* documentation */
    {{203, 0, 113}, 24},  /* documentation */
    {{224}, 3},           /* multicast, reserved, broadcast */
};

/* The only public block of IPv6 is 2000::/3; these are exceptions in it. */
static const struct httpclient_block special_v6[] = {
    {{0x20, 0x01, 0x00}, 23},       /* protocol assignments, Teredo */
    {{0x20, 0x01, 0x0d, 0xb8}, 32}, /* documentation */
    {{0x3f, 0xff, 0x00}, 20},       /* documentation */
};

bool httpclient_has_prefix(const uint8_t *address, const uint8_t *prefix,
                           size_t bits)
{
    size_t whole = bits / 8, rest = bits % 8;
    return memcmp(prefix, address, whole) == 0 &&
           (rest == 0 || (prefix[whole] ^ address[whole]) >> (8 - rest) == 0);
}

static bool httpclient_block_has(const struct httpclient_block *b,
                                 const uint8_t *address)
{
    return httpclient_has_prefix(address, b->prefix, b->bits);
}

static bool httpclient_is_public_v4(const uint8_t *address)
{
    for (size_t i = 0; i < sizeof special_v4 / sizeof *special_v4; i++) {
        if (httpclient_block_has(&special_v4[i], address)) {
            return false;
        }
    }
    return true;
}

static bool httpclient_is_public_v6(const uint8_t *address)
{
    /* Addresses that a host or a gateway translates to IPv4: ::ffff:0:0/96,
     * 64:ff9b::/96 (NAT64), 2002::/16 (6to4). */
    static const struct httpclient_block mapped = {{[10] = 0xff, [11] = 0xff},
                                                   96};
    static const struct httpclient_block nat64 = {{0, 0x64, 0xff, 0x9b}, 96};
    static const struct httpclient_block six_to_four = {{0x20, 0x02}, 16};
    static const struct httpclient_block global = {{0x20}, 3};
    if (httpclient_block_has(&mapped, address) ||
        httpclient_block_has(&nat64, address)) {
        return httpclient_is_public_v4(address + 12);
    }
    if (httpclient_block_has(&six_to_four, address)) {
        return httpclient_is_public_v4(address + 2);
    }
    for (size_t i = 0; i < sizeof special_v6 / sizeof *special_v6; i++) {
        if (httpclient_block_has(&special_v6[i], address)) {
            return false;
        }
    }
    return httpclient_block_has(&global, address);
}

bool httpclient_is_public(const struct sockaddr *address)
{
    if (address->sa_family == AF_INET) {
        struct sockaddr_in in;
        memcpy(&in, address, sizeof in);
        return httpclient_is_public_v4((const uint8_t *)&in.sin_addr);
    }
    if (address->sa_family == AF_INET6) {
        struct sockaddr_in6 in6;
        memcpy(&in6, address, sizeof in6);
        return httpclient_is_public_v6(in6.sin6_addr.s6_addr);
    }
    return false;
}
