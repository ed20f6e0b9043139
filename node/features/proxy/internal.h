/* Shared by the files of proxy/. */
#ifndef PROXY_INTERNAL_H
#define PROXY_INTERNAL_H

#include "base/admission/fair_queue.h"
#include "base/admission/memory.h"
#include "base/err.h"
#include "cache.h"
#include "config.h"
#include "gateway/gateway.h"
#include "grpc/grpc.h"
#include "hub.h"
#include "keeper.h"
#include "namespace.h"
#include "registration.h"
#include "roster.h"
#include "secure.h"
#include "sync.h"
#include "upstream.h"

enum {
    /* Least limit for a client's message; --max-send-bytes may raise it. */
    PROXY_MESSAGE_BYTES_MAX = 4 << 20,
    PROXY_RESPONSE_BYTES = 1 << 20, /* see admission.c */
    PROXY_DIAL_MS = 2000,
    /* upstream_config.no_leader_retries. With the pauses of uplink.c, 24
     * retries take ten seconds, which is enough for several elections. */
    PROXY_NO_LEADER_RETRIES = 24,
    PROXY_ADMIN_TICK_MS = 500,
    PROXY_DAY_MS = 24 * 3600 * 1000,
    /* Unsent bytes to a client at which reading from the member pauses, and at
     * which it resumes. */
    PROXY_STREAM_QUEUE_BYTES = 1 << 20,
    PROXY_STREAM_DRAINED_BYTES = 256 << 10,
    PROXY_METHODS_MAX = 64,
    PROXY_CODES = 17,
    PROXY_METADATA_MAX = 5, /* metadata names that are forwarded */
};

struct proxy;

/* A row of the table of RPCs (routes.c). */
struct proxy_route {
    const char *path;
    enum grpc_kind kind;
    void (*on_message)(struct grpc_call *call, struct slice message);
    void (*on_half_close)(struct grpc_call *call);
    void (*on_end)(struct grpc_call *call);
    bool waits_for_member; /* as in struct upstream_request */
    bool is_idempotent;    /* may be sent twice */
};

struct proxy_method {
    struct proxy *proxy;
    const struct proxy_route *route;
    uint64_t started;
    uint64_t handled[PROXY_CODES];
};

struct proxy {
    struct proxy_config *config;
    struct loop *loop;
    struct secure secure;
    struct upstream *upstream;
    struct grpc_server *grpc;
    struct memory_budget
        budget; /* admission.c has this and the following two */
    struct fair_queue waiting;
    struct timer *retry;
    struct admin_http2 pages;
    struct grpc_method methods[PROXY_METHODS_MAX];
    struct proxy_method method_states[PROXY_METHODS_MAX];
    uint32_t method_count;
    struct name_space name_space;
    struct cache *cache;
    struct hub *hub;
    struct keeper *keeper;
    /* Serves /v3/ through the proxy's own gRPC server. */
    struct gateway *gateway;
    struct admin *admin;
    struct timer *admin_timer;
    struct timer *day_timer; /* NULL until the proxy listens */
    struct listener *listener;
    struct listener *metrics_listener;
    struct list http;                /* requests waiting for a member, http.c */
    struct grpc_channel *advertised; /* NULL: no advertised address */
    char host[256];
    struct sync *sync;                 /* NULL: the endpoints do not change */
    struct registration *registration; /* NULL: no resolver prefix */
    struct roster *roster;             /* NULL: no resolver prefix */
    int stopping; /* number of parts that must stop before the loop may end */
    struct loop_signals signals;
};

/* Metadata forwarded to the member: names and values in the call's arena. */
struct proxy_metadata {
    const char *list[2 * PROXY_METADATA_MAX + 1];
    /* The client's credentials: the values of "token" and "authorization". */
    struct slice token;
    bool has_leader; /* hasleader: true */
};
void proxy_metadata_read(struct grpc_call *call, struct proxy_metadata *ret);

/* forward.c: a call with a single request, which is forwarded to a member. In
 * the call's arena. */
struct proxy_forward {
    struct proxy *proxy;
    struct grpc_call *call;
    struct upstream_call *up; /* NULL: finished */
    struct proxy_metadata metadata;
    bool is_paused;
    bool has_answer;
    struct buf rewritten; /* the rewritten request, if it differs */
    /* The response made by to_client(), until it is sent. */
    struct bytes *answer;
    /* Called for each response of the member; may set `answer`, which then
     * replaces it. Returns NULL or an error text, with which the call ends as
     * INTERNAL. NULL: forward responses unchanged. */
    const char *(*to_client)(struct proxy_forward *f, struct slice answer);
    /* Called once when a started call has ended, before the client gets the
     * status. NULL: nothing to do. */
    void (*settled)(struct proxy_forward *f, enum grpc_code code);
    /* Private to kv.c: */
    struct cache_fill fill;
    struct slice request; /* as received from the client */
    bool is_filling;
};
struct proxy *proxy_of(const struct grpc_call *call);
struct proxy_forward *proxy_forward_new(struct grpc_call *call);
/* Sends `message`, which must live as long as the call. */
void proxy_forward_start(struct proxy_forward *f, struct slice message);
void proxy_forward_message(struct grpc_call *call, struct slice message);
void proxy_forward_end(struct grpc_call *call);
/* Ends the call with INTERNAL, as a server does for a malformed message. */
void proxy_fail_unmarshal(struct grpc_call *call);

/* admission.c */
void proxy_admission_open(struct proxy *p);
void proxy_admission_close(struct proxy *p);
/* For grpc_server_config.intercept. */
bool proxy_admission_intercept(void *ctx, struct grpc_call *call);
/* Whether the call is one for keys, which may have to wait for memory. */
bool proxy_admission_is_for(const struct grpc_call *call);
/* Call at the end of each call. */
void proxy_admission_release(struct proxy *p, struct grpc_call *call);

/* kv.c */
void proxy_range_message(struct grpc_call *call, struct slice message);
void proxy_put_message(struct grpc_call *call, struct slice message);
void proxy_delete_message(struct grpc_call *call, struct slice message);
void proxy_txn_message(struct grpc_call *call, struct slice message);
void proxy_compact_message(struct grpc_call *call, struct slice message);
void proxy_range_stream_message(struct grpc_call *call, struct slice message);
void proxy_timetolive_message(struct grpc_call *call, struct slice message);
void proxy_writing_message(struct grpc_call *call, struct slice message);
void proxy_auth_message(struct grpc_call *call, struct slice message);

/* member.c */
void proxy_memberlist_message(struct grpc_call *call, struct slice message);

/* streams.c */
void proxy_watch_message(struct grpc_call *call, struct slice message);
void proxy_watch_end(struct grpc_call *call);
void proxy_keepalive_message(struct grpc_call *call, struct slice message);
void proxy_keepalive_half_close(struct grpc_call *call);
void proxy_keepalive_end(struct grpc_call *call);
void proxy_streams_open(struct proxy *p);
void proxy_streams_close(struct proxy *p);

/* routes.c */
extern const struct proxy_route proxy_routes[];
extern const uint32_t proxy_route_count;

/* http.c */
void proxy_http_route(void *ctx, struct admin_request *rq, const char *method,
                      const char *path);
void proxy_http_close(struct proxy *p);

/* metrics.c */
void proxy_metrics(struct proxy *p, struct buf *out);

#endif
