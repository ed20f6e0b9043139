/*
 * The proxy's own entry under --resolver-prefix: the wiring of a session
 * (session.h) to the members. On the loop thread.
 */
#ifndef PROXY_REGISTRATION_H
#define PROXY_REGISTRATION_H

#include "namespace.h"
#include "upstream.h"

struct registration;

struct registration_config {
    /* Must outlive the registration, like the texts. */
    struct upstream *upstream;
    const struct name_space *name_space;
    const char *prefix;
    const char *address; /* the advertised address */
    const char *name;    /* host name */
    int64_t ttl_s;
};

/* Registers the proxy and keeps it registered until registration_leave() or
 * registration_free(). */
struct registration *registration_new(const struct registration_config *c);
/* Revokes the lease, so that clients stop using this proxy. True: `left` is
 * called once, after this returns, when the lease is revoked or that has
 * failed, within REGISTRATION_LEAVE_MS. False: there is no lease to revoke. */
enum { REGISTRATION_LEAVE_MS = 1000 };
bool registration_leave(struct registration *r, void (*left)(void *ctx),
                        void *ctx);
/* Stops immediately; the lease, if any, expires later. NULL is allowed. */
void registration_free(struct registration *r);

#endif
