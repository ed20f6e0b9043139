#ifndef HTTPCLIENT_INTERNAL_H
#define HTTPCLIENT_INTERNAL_H

#include "httpclient/httpclient.h"
#include "net/net.h"

/* The parts of a URL that a request needs. */
struct httpclient_target {
    bool is_tls;
    struct net_address address;
    /* for the header Host; has the port unless it is usual */
    char host[HTTPCLIENT_HOST_BYTES_MAX];
    /* Path and query, percent-encoded: each byte of the URL may become three */
    char path[3 * HTTPCLIENT_URL_BYTES_MAX + 2];
};

/* Returns NULL, or the reason why the URL is malformed. */
const char *httpclient_parse_url(const char *url,
                                 struct httpclient_target *ret_target);

/* public.c: whether the first `bits` of both are equal. */
bool httpclient_has_prefix(const uint8_t *address, const uint8_t *prefix,
                           size_t bits);

/* proxy.c */
/* False: the host is a name. */
bool httpclient_parse_address(const char *host, struct sockaddr_storage *ret);
/* Whether the server is this host itself, or is named by NO_PROXY. */
bool httpclient_is_direct(const char *no_proxy, const struct net_address *a);
/* Reads [http://][USER:PASSWORD@]HOST[:PORT], and appends the header for the
 * user. Returns NULL, or the reason why the URL is malformed. */
const char *httpclient_parse_proxy(const char *url,
                                   struct net_address *ret_address,
                                   struct buf *ret_header);

#endif
