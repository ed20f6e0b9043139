/*
 * The endpoints of the TCP gateway. Pure: chooses the next one and skips
 * inactive ones. Endpoints from SRV records have priorities and weights, others
 * have zeros.
 */
#ifndef TCPPROXY_POOL_H
#define TCPPROXY_POOL_H

#include "base/rng.h"
#include "net/net.h"
#include "srv/srv.h"

enum { POOL_COUNT_MAX = 64 };

struct pool_endpoint {
    struct net_address address;
    char text[280]; /* host:port, as it is logged */
    uint16_t priority;
    uint16_t weight;
    bool is_inactive;
};

struct pool {
    struct pool_endpoint list[POOL_COUNT_MAX];
    uint32_t count;
    uint32_t next;
    struct rng rng; /* the caller seeds it */
};

/* Parses like endpoint_next() and endpoint_parse(), but ignores the scheme,
 * since bytes are forwarded unread. ERR_INVALID: `bad`, of `room` bytes, gets
 * the invalid endpoint; ERR_TOO_LARGE; ERR_NOT_FOUND: the list is empty. */
int pool_parse(struct pool *p, const char *endpoints, char *bad, size_t room);
/* Uses SRV records, whether with TLS or without, since bytes are forwarded
 * unread. */
void pool_take_records(struct pool *p, const struct srv_list *l);
/* Chooses at random, by weight, among the active endpoints with the lowest
 * priority; those of weight 0 together get one client in a hundred. If all of
 * them have weight 0, takes the next active endpoint in turn, whatever its
 * priority, as etcd's gateway does. NULL: no endpoint is active. */
struct pool_endpoint *pool_next(struct pool *p);

#endif
