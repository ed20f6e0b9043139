/*
 * Discovery of members by DNS: the SRV records (RFC 2782) of a domain for two
 * services, with TLS and without. Used once, when a client, a proxy or the
 * first members of a cluster start, with the C library's resolver and the
 * machine's resolv.conf. These functions block, so do not call them on a
 * running loop.
 */
#ifndef SRV_SRV_H
#define SRV_SRV_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"

enum {
    SRV_RECORDS_MAX = 64,
    SRV_ENDPOINT_SIZE_MAX = 300, /* see srv_endpoint_text() */
};

struct srv_record {
    char target[256]; /* a host name with the final dot */
    uint16_t port;
    uint16_t priority; /* the lowest is tried first */
    uint16_t weight;   /* share among records of the same priority */
    bool tls;          /* from the service with "-ssl" */
};

struct srv_list {
    struct srv_record list[SRV_RECORDS_MAX];
    uint32_t count;
};

/* Appends "https://host.:port" or "http://host.:port". */
void srv_endpoint_text(const struct srv_record *r, struct buf *out);

struct srv_domain {
    const char *service; /* NULL: "etcd-client"; "-ssl" is added for TLS */
    const char *domain;  /* "": no discovery */
    const char *name;    /* suffix of the services' names, "": none */
    bool insecure;       /* also use records without TLS */
    /* For srv_discover(): keeps only targets with a certificate that is for
     * their host and signed by this CA. NULL or "": certificates are not
     * checked. */
    const char *ca_file;
};

/* Finds the records of both services: those with TLS first, then by priority
 * and, within a priority, at random by weight. It is enough if one service has
 * a response. If none has, *ret_list is not touched, `why` gets both reasons
 * (up to 1 KiB), and the second service's error is returned: ERR_NOT_FOUND (no
 * such name, no record), ERR_TIMEOUT, ERR_REFUSED (no name server was reached),
 * ERR_UNAVAILABLE (the name server cannot or will not respond), ERR_CORRUPT,
 * ERR_INVALID (a target is not a host name). ERR_TOO_LARGE, also when the other
 * service has a response: more than SRV_RECORDS_MAX records. */
int srv_find(const struct srv_domain *d, struct srv_list *ret_list,
             struct buf *why);

/* The records of one name ("_etcd-server._tcp.example.com"), in the same order.
 * Errors of srv_find(). */
int srv_lookup(const char *name, struct srv_list *ret_list, struct buf *why);

/* For a proxy at its start: calls srv_find() and logs the result. Without
 * `insecure` it keeps only records with TLS whose target accepts a TCP
 * connection within five seconds. An empty list is not an error: then the
 * endpoints given by flags are used. Errors of srv_find(); ERR_INVALID also for
 * a CA that cannot be used. */
int srv_discover(const struct srv_domain *d, struct srv_list *ret_list,
                 struct buf *why);

#endif
