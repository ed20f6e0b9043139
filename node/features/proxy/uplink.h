/*
 * A bidirectional stream to a member, shared by all clients with the same
 * credentials. When it is lost, it is opened again at the next endpoint, until
 * it is freed.
 */
#ifndef PROXY_UPLINK_H
#define PROXY_UPLINK_H

#include "grpc/grpc.h"

/* The credentials of a client, which are forwarded to the member. */
struct credentials {
    const char *const *metadata; /* name, value ..., NULL */
    struct slice token;          /* the part that names the user */
    bool has_leader;             /* hasleader: true */
};

struct uplink_handler {
    void (*up)(void *ctx); /* The stream is open: send all requests again. */
    void (*message)(void *ctx, struct slice message);
    /* The stream is lost. Return true to open it again, false to free it. */
    bool (*down)(void *ctx, enum grpc_code code, const char *text);
};

/* The functions of uplinks, so that tests can replace the members. */
struct uplink_ops {
    /* `up` is called after this has returned. Metadata is copied. */
    void *(*open)(void *ctx, const char *path, const char *const *metadata,
                  const struct uplink_handler *h, void *h_ctx);
    void (*send)(void *uplink, struct slice message);
    void (*close)(void *uplink);
    void *ctx; /* context of `open` */
};

struct upstream;
/* The functions for real members. */
struct uplink_ops uplink_ops_of(struct upstream *u);

/* Whether to open a stream again that ended with this status, because the
 * connection or its member was lost. Any other status is forwarded to the
 * clients. */
bool uplink_may_resume(enum grpc_code code, const char *text, bool has_leader);

#endif
