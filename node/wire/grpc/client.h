/* Private to the client: channels, their connections, and calls. */
#ifndef GRPC_CLIENT_H
#define GRPC_CLIENT_H

#include "grpc/grpc.h"
#include "grpc/reader.h"
#include "h2/h2.h"

enum { GRPC_CLIENT_HEADERS_MAX = 64 };

/* A connection of a channel. After a GOAWAY the channel no longer uses it for
 * new calls, but its open calls continue. */
struct grpc_link {
    struct grpc_channel *channel; /* NULL: retired */
    struct conn *conn;
    struct h2_conn *h2;
    /* Limits the wait for the server's SETTINGS; NULL: received, calls may be
     * sent. */
    struct timer *greeting;
    bool is_rejected; /* a GOAWAY has arrived together with the SETTINGS */
    /* Fields of keepalive.c; `probe` is NULL without keepalive. */
    struct timer *probe;
    uint64_t last_read_ms;
    uint64_t keepalive_ms;
    uint64_t keepalive_timeout_ms;
    bool is_probing; /* no byte received since our PING */
};

struct grpc_channel {
    struct loop *loop;
    struct net_address address;
    struct grpc_server *local;    /* NULL: connects to `address` */
    struct memory_budget *budget; /* see grpc_channel_limit_memory() */
    bool is_paused; /* with `local`: responses are not handed over */
    /* With `local`, grpc_call_conn_state() points here. */
    struct grpc_conn_state *state;
    uint64_t dial_timeout_ms;
    uint64_t keepalive_ms; /* 0: no keepalive */
    uint64_t keepalive_timeout_ms;
    char authority[300];
    struct tls *tls; /* NULL: without TLS */
    struct dial *dial;
    struct grpc_link *link; /* NULL: not connected */
    struct list calls;      /* calls whose status has not been reported */
};

/* States: waiting -> open -> reported (on_status has run). Freed when reported
 * and not open. */
struct grpc_client_call {
    struct h2_stream stream;      /* first */
    struct grpc_channel *channel; /* NULL once reported */
    struct list link;             /* in channel->calls */
    const struct grpc_client_handler *handler;
    void *ctx;
    struct arena arena; /* the request's headers, the status' text */
    struct grpc_reader reader;
    struct grpc_local *local; /* NULL: the call uses HTTP/2 */
    struct timer *deadline;
    uint64_t deadline_ms; /* on the loop's clock; 0: none */
    size_t nv_count;
    bool is_open;
    bool is_too_large; /* its headers exceed the server's limit */
    uint32_t head_bytes_max;
    bool has_status;
    int http_status;
    enum grpc_code code;
    char *text;
    enum grpc_end end;
    nghttp2_nv nv[]; /* GRPC_CLIENT_HEADERS_MAX; a local call has none */
};

/* Handlers for the events of a client's HTTP/2 streams, for channel.c. */
void grpc_client_header(struct h2_stream *st, struct slice name,
                        struct slice value);
void grpc_client_head(struct h2_stream *st, bool is_trailers);
void grpc_client_data(struct h2_stream *st, struct slice data);
void grpc_client_end(struct h2_stream *st);
void grpc_client_close(struct h2_stream *st, uint32_t code);

/* Frees the memory of the last message, unless another one has begun. */
void grpc_client_trim(struct grpc_client_call *c);
/* Opens the call's stream on the channel's link. */
void grpc_client_open(struct grpc_client_call *c);
/* Calls on_status, once; the call may be freed afterwards. */
void grpc_client_report(struct grpc_client_call *c, enum grpc_end end,
                        enum grpc_code code, const char *text);
/* Closes the connection immediately; its open calls end with GRPC_LOST, and
 * those that wait for it with GRPC_NEVER_SENT. */
void grpc_link_abort(struct grpc_link *k);
void grpc_keepalive_begin(struct grpc_link *k, const struct grpc_channel *ch);
/* Call it when bytes are received. */
void grpc_keepalive_on_data(struct grpc_link *k);
void grpc_channel_connect(struct grpc_channel *ch);
/* The next call gets a connection of its own. */
void grpc_channel_retire(struct grpc_channel *ch);

#endif
