/*
 * TLS configuration of the proxy's three sides: towards the members, for its
 * own listeners, and towards its advertised address, which the health check
 * connects to.
 */
#ifndef PROXY_SECURE_H
#define PROXY_SECURE_H

#include "config.h"

struct secure {
    struct tls *members;       /* for gRPC; never NULL */
    struct tls *members_pages; /* for HTTP/1.1 */
    bool prefers_tls;          /* for endpoints without a scheme */
    struct tls *listener;      /* NULL: no TLS */
    struct tls *advertised;    /* NULL: no TLS */
};

/* Reads the files, and generates the listener's certificate if requested.
 * ERR_INVALID, ERR_IO: the reason is logged. */
int secure_open(struct secure *s, const struct proxy_config *c);
/* Call every day, on any thread: renews a generated certificate before it
 * expires. */
void secure_renew(const struct proxy_config *c);
void secure_close(struct secure *s); /* even after an error */

#endif
