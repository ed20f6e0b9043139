/*
 * Compares hosts and URLs by what they address. Different texts may be one
 * address: [::1] and [0:0:0:0:0:0:0:1], 10.0.0.1 and ::ffff:10.0.0.1, or
 * host names that differ in case or in a final dot.
 *
 * The IDs of members and the checks of replicated membership changes must agree
 * with etcd's, and therefore use the text.
 */
#ifndef BASE_ADDRESS_H
#define BASE_ADDRESS_H

#include <stdbool.h>
#include <stdint.h>

#include "slice.h"

/* Hosts have no brackets. */
bool address_host_equal(const char *a, const char *b);
/* Whether a listener on this host accepts connections to all addresses. */
bool address_host_is_any(const char *host);
bool address_host_is_loopback(const char *host);
/* Returns the IP address in "10.0.0.1:4711" or "[fe80::1]:4711"; empty for a
 * Unix socket's path. */
struct slice address_strip_port(struct slice remote);

/* Returns what follows "://", or the whole text if it has no scheme. */
const char *address_after_scheme(const char *url);
/* Compares "host:port" or the paths of sockets. A scheme is ignored. */
bool address_place_equal(const char *a, const char *b);
bool address_url_equal(const char *a, const char *b);
/* Whether the URLs are equal, or lead to a common IP address with the same
 * scheme and port. Blocks while names are resolved. */
bool address_url_resolves_alike(const char *a, const char *b);

/* Whether two lists have the same URLs by `equal`, in any order. */
bool address_urls_match(char *const *a, uint32_t a_count, char *const *b,
                        uint32_t b_count,
                        bool (*equal)(const char *a, const char *b));

#endif
