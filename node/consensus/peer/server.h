/* An accepted connection. server.c reads requests and writes responses,
 * routes.c handles the requests. */
#ifndef PEER_SERVER_H
#define PEER_SERVER_H

#include "peer/internal.h"

enum peer_route {
    ROUTE_NONE,
    ROUTE_STREAM,
    ROUTE_RAFT,
    ROUTE_SNAPSHOT,
    ROUTE_PROBING,
    ROUTE_MEMBERS,
    ROUTE_VERSION,
    ROUTE_ENTRIES, /* PEER_ENTRIES_PATH, handled by callbacks.request */
    ROUTE_OTHER,   /* handled by callbacks.request */
};

struct peer_server {
    struct list link;
    struct peers *peers; /* NULL: freed */
    struct conn *conn;
    struct http1 http;
    struct buf out;  /* responses that the socket has not taken yet */
    struct buf body; /* request body, for routes that need it as a whole */
    struct buf rest; /* input after a request that has no response yet */
    enum peer_route route;
    const char *allow; /* the field Allow of a 405 response; NULL: none */
    bool is_plain;     /* the response has no X- fields */
    bool keeps_alive;
    bool is_answered;
    bool is_complete; /* the request has been read completely */
    bool has_input;
    bool is_reading; /* read_requests() is running */
    bool is_closing;
    uint64_t progress_ms; /* last time that bytes were sent or received */
    size_t discarded;     /* request body bytes read after the response */
    struct peer_request *request;
    struct peer_outstream *stream;
    struct peer_snapshot_in *snapshot;
};

struct peer_request {
    struct peer_server *server; /* NULL: the connection has closed */
    char *authorization;
};

/* Handles the head of a request. Invalid requests get their response
 * immediately. */
void peer_route_head(struct peer_server *s);
/* Handles a request after its body has been read. */
void peer_route_complete(struct peer_server *s);
/* Limit on the size of the request's body. */
size_t peer_route_body_max(const struct peer_server *s);

#endif
