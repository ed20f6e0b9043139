/*
 * gRPC over HTTP/2 (h2), server and client side, on the loop thread. It handles
 * frames, metadata, deadlines and status, and knows nothing of the services:
 * those register methods.
 *
 * On the path of a Put: conn bytes -> h2 -> grpc_method.on_message with the
 * message bytes -> (api) ... -> grpc_send() + grpc_finish() -> the bytes leave
 * at the end of the pass.
 */
#ifndef GRPC_GRPC_H
#define GRPC_GRPC_H

#include <protobuf-c/protobuf-c.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/arena.h"
#include "base/bytes.h"
#include "base/list.h"
#include "net/net.h"

enum grpc_code {
    GRPC_OK = 0,
    GRPC_CANCELED = 1,
    GRPC_UNKNOWN = 2,
    GRPC_INVALID_ARGUMENT = 3,
    GRPC_DEADLINE_EXCEEDED = 4,
    GRPC_NOT_FOUND = 5,
    GRPC_ALREADY_EXISTS = 6,
    GRPC_PERMISSION_DENIED = 7,
    GRPC_RESOURCE_EXHAUSTED = 8,
    GRPC_FAILED_PRECONDITION = 9,
    GRPC_ABORTED = 10,
    GRPC_OUT_OF_RANGE = 11,
    GRPC_UNIMPLEMENTED = 12,
    GRPC_INTERNAL = 13,
    GRPC_UNAVAILABLE = 14,
    GRPC_DATA_LOSS = 15,
    GRPC_UNAUTHENTICATED = 16,
};

/* "OK", "Canceled", ... as Go and Prometheus spell them. */
const char *grpc_code_name(enum grpc_code code);

struct grpc_call;
struct grpc_server;
struct h2_stream;

enum grpc_kind { GRPC_UNARY, GRPC_SERVER_STREAM, GRPC_BIDI_STREAM };

struct grpc_method {
    const char *path; /* "/etcdserverpb.KV/Put" */
    enum grpc_kind kind;
    /* Called with each complete message of the request, which is borrowed until
     * this returns; see grpc_call_keep_message(). A unary call gets exactly
     * one. */
    void (*on_message)(struct grpc_call *call, struct slice message);
    /* Only for streams: the client has half-closed. NULL: ignored. */
    void (*on_half_close)(struct grpc_call *call);
    /* The call has ended (responded, reset, deadline exceeded, connection
     * lost): releases what grpc_call_ctx() holds. Called exactly once if
     * on_message has run or the stream has begun. NULL: nothing to release. */
    void (*on_end)(struct grpc_call *call);
    void *user;
};

/* Plain HTTP/2 requests, which are not gRPC calls. Over TLS browsers and curl
 * choose HTTP/2, so their requests arrive here, too. Their handler is that of
 * module admin. */
struct grpc_header {
    struct grpc_header *next;
    struct slice name;
    struct slice value;
};
struct grpc_page_request {
    struct memory_budget *budget; /* the server's; may be NULL */
    struct slice method;
    struct slice path;
    struct slice authority;            /* empty: the host header has it */
    const struct grpc_header *headers; /* in the order of arrival */
    /* The client's address, as in conn_remote(). */
    const char *remote;
};
struct grpc_pages {
    /* A request's headers have arrived; they are borrowed until this returns.
     * The response goes to `st`. Returns the argument of the functions below.
     * All of them run on the connection's loop, which is `l`. */
    void *(*begin)(void *ctx, struct loop *l, struct h2_stream *st,
                   const struct grpc_page_request *rq);
    void (*on_data)(void *page, struct slice data);
    void (*on_end)(void *page); /* the request is complete */
    void (*on_drain)(void *page);
    void (*on_close)(void *page); /* the stream is closed; the last call */
    void *ctx;
};

/* The memory of a call, and whom the server's owner has charged for it. */
struct grpc_charge {
    void *account;  /* NULL: nobody */
    uint64_t owner; /* the tenant in fair queues and memory accounts */
    uint64_t bytes;
    uint64_t
        response_bytes; /* besides `bytes`; set only while memory is short */
    /* This is the size of the call and its metadata on an I/O thread, or 0. */
    uint32_t relay_bytes;
};

struct grpc_server_config {
    uint32_t message_bytes_max;      /* limit for received messages */
    uint32_t concurrent_streams_max; /* UINT32_MAX: not announced */
    struct memory_budget *budget;    /* NULL: no limit */
    uint64_t keepalive_min_time_ms;
    uint64_t keepalive_interval_ms;
    uint64_t keepalive_timeout_ms;
    const struct grpc_method *methods;
    uint32_t method_count;
    /* For metrics and the request log; may be NULL. */
    void (*on_started)(void *ctx, const struct grpc_method *m);
    void (*on_handled)(void *ctx, struct grpc_call *call, enum grpc_code code,
                       uint64_t took_ns);
    /* After on_message, the arena of a charged call exceeds its charge. */
    void (*on_grown)(void *ctx, struct grpc_call *call);
    /* The memory of a charged call is freed, which may be long after its end if
     * the client does not read the response. */
    void (*on_released)(void *ctx, const struct grpc_charge *charge);
    /* Called for each call before its method (leader and learner checks).
     * false: it has responded with grpc_finish(). May be NULL. */
    bool (*intercept)(void *ctx, struct grpc_call *call);
    void *ctx;
    /* Serves plain HTTP/2 requests on connections with TLS. NULL: they are
     * rejected. It must outlive the server. */
    const struct grpc_pages *pages;
};

struct grpc_server_stats {
    uint64_t bytes_received; /* in messages, without their prefixes */
    uint64_t bytes_sent;
    uint64_t messages_received;
    uint64_t messages_sent;
    uint32_t connection_count;
    uint64_t closed_count; /* connections that have ended */
};

struct grpc_server *grpc_server_new(struct loop *l,
                                    const struct grpc_server_config *config);
/* Serves connections that are accepted from now on by `threads` I/O threads;
 * the methods still run on the server's thread. ERR_IO: the threads cannot be
 * started. */
int grpc_server_spread(struct grpc_server *s, uint32_t threads);
/* Serves a connection that begins with the HTTP/2 preface, and takes it
 * over. */
void grpc_server_accept(struct grpc_server *s, struct conn *c);
/* The same, on the server's own thread in any case. */
void grpc_server_accept_here(struct grpc_server *s, struct conn *c);
/* Sends GOAWAY on every connection and ends open streams with `code` and
 * `text`. Then `drained` is called once, within a second. */
void grpc_server_stop(struct grpc_server *s, enum grpc_code code,
                      const char *text, void (*drained)(void *ctx), void *ctx);
void grpc_server_free(struct grpc_server *s);
/* Numbers of messages of one method. */
struct grpc_method_stats {
    uint64_t received;
    uint64_t sent;
};
void grpc_server_get_method_stats(const struct grpc_server *s,
                                  const struct grpc_method *m,
                                  struct grpc_method_stats *ret);
void grpc_server_get_stats(const struct grpc_server *s,
                           struct grpc_server_stats *ret);

/* Requests that are still arriving have a common limit for their memory. This
 * is the part of one of them; it begins as all zeros, and must end at 0 bytes.
 */
struct grpc_partial {
    size_t bytes;
    struct list link;
    void (*evict)(struct grpc_partial *p);
};
/* Sets the bytes of the request. False: the limit is exceeded, and the request
 * must be rejected unless it is complete. `evict` may be called later, and
 * must then reject the request and free its bytes; NULL: never. */
bool grpc_server_count_partial(struct grpc_server *s, struct grpc_partial *p,
                               size_t bytes,
                               void (*evict)(struct grpc_partial *p));
/* Evicts the oldest requests, except `kept`, while the reserve is low. One pass
 * can read enough to use up the reserve, so a transport calls this whenever a
 * request grows. No other request may be in the middle of a callback. */
void grpc_server_make_room(struct grpc_server *s,
                           const struct grpc_partial *kept);
#define GRPC_PARTIAL_TEXT "grpc: too many bytes of incomplete messages"

/* The part of the time since the last call in which the busiest of the server's
 * threads has not waited for events, from 0 to 1. The first call returns 0. */
double grpc_server_busy_part(struct grpc_server *s);

/* ---- a call, server side ---- */
const struct grpc_method *grpc_call_method(const struct grpc_call *c);
void *grpc_call_user(const struct grpc_call *c); /* grpc_method.user */
/* Memory that lives as long as the call. */
struct arena *grpc_call_arena(struct grpc_call *c);
void grpc_call_set_ctx(struct grpc_call *c, void *ctx);
void *grpc_call_ctx(const struct grpc_call *c);
/* The first metadata value for a lower-case key; size 0 and data NULL when
 * absent. Headers of the transport are not kept (te, content-type, user-agent,
 * grpc-*, host, :authority ...). */
struct slice grpc_call_find(const struct grpc_call *c, struct slice key);
static inline struct slice grpc_call_metadata(const struct grpc_call *c,
                                              const char *key)
{
    return grpc_call_find(c, slice_str(key));
}
const char *grpc_call_remote(const struct grpc_call *c);
/* The client's IP address; empty over a Unix socket. For a call through
 * grpc_channel_new_local() it is the value of GRPC_CLIENT_KEY. */
struct slice grpc_call_address(const struct grpc_call *c);
/* The common name in the client's certificate. No data: the client has
 * presented none, or the call comes from this process. */
struct slice grpc_call_common_name(const struct grpc_call *c);
/* The services' state for a connection begins with this struct. `release` is
 * called on any thread, after the end of the connection. */
struct grpc_conn_state {
    void (*release)(struct grpc_conn_state *state);
};
/* The place for the state of the call's connection, where NULL is at first.
 * NULL: the call has no connection. */
struct grpc_conn_state **grpc_call_conn_state(const struct grpc_call *c);
/* Connections with the same owner share their turns at reading. The first owner
 * is the hash of the address. */
void grpc_call_set_conn_owner(const struct grpc_call *c, uint64_t owner);
struct grpc_conn_info {
    const char *remote;
    struct slice common_name;
    uint64_t age_ms;
    const struct grpc_conn_state *state; /* may be NULL */
};
/* Visits all connections of the call's server, oldest first. The I/O threads
 * cannot accept or close one in the meantime. */
void grpc_call_each_conn(const struct grpc_call *c,
                         void (*visit)(void *ctx,
                                       const struct grpc_conn_info *info),
                         void *ctx);
/* Sends GOAWAY on the call's connection, which closes when its calls have
 * ended. Call it before grpc_finish(). */
void grpc_call_close_conn(struct grpc_call *c);
/* The deadline on the clock of loop_now_ns(); 0: none. */
uint64_t grpc_call_deadline_ns(const struct grpc_call *c);
/* conn_waited_ms() at the time when the call's headers were read. */
uint64_t grpc_call_waited_ms(const struct grpc_call *c);
/* False after the call was reset, lost or finished; then sending does nothing.
 * A pointer to the call stays valid until on_end returns, or longer with
 * grpc_call_ref(). */
bool grpc_call_alive(const struct grpc_call *c);
struct grpc_call *grpc_call_ref(struct grpc_call *c);
void grpc_call_unref(struct grpc_call *c);
/* Holds messages back from the method until grpc_call_resume(), and stops the
 * client by flow control. Inside `intercept`, which then returns true, and at
 * any time on a bidi stream. Take a reference until then, because the call may
 * end before. Only messages that were already received are buffered. Those of a
 * stream are delivered after grpc_call_resume() has returned. */
void grpc_call_hold(struct grpc_call *c);
void grpc_call_resume(struct grpc_call *c);
/* Returns the current message in memory that lives as long as the call, to
 * which it may have to be copied. Only inside `intercept` and on_message. */
struct slice grpc_call_keep_message(struct grpc_call *c)
    __attribute__((warn_unused_result));

/* The request's message, inside `intercept` and on_message, and after them if
 * it was kept. No data: it is not available any more. */
struct slice grpc_call_message(const struct grpc_call *c);

/* Encodes and sends one message. */
void grpc_send(struct grpc_call *c, const ProtobufCMessage *message);
/* Sends one encoded message. `head` is copied, and `tail` (may be NULL) is
 * referenced, so that one encoding serves many calls. */
void grpc_send_bytes(struct grpc_call *c, struct slice head,
                     struct bytes *tail);
/* The same with several tails, in order; each is released when it is sent. For
 * long responses: allocating and freeing one large buffer for every response
 * would take a third of the CPU time of a 1 MiB Range. */
void grpc_send_parts(struct grpc_call *c, struct slice head,
                     struct bytes *const *parts, size_t count);
/* Ends the call with a status. `text` is copied; NULL: none. A unary call that
 * ends with OK must have sent its message. Further calls do nothing. */
void grpc_finish(struct grpc_call *c, enum grpc_code code, const char *text);
/* grpc_send + grpc_finish(OK). */
void grpc_reply(struct grpc_call *c, const ProtobufCMessage *message);
/* Whether the call comes from grpc_channel_new_local(). */
bool grpc_call_is_local(const struct grpc_call *c);
/* Number of bytes in all messages that were sent. */
uint64_t grpc_call_sent(const struct grpc_call *c);
/* A pointer for the module that measures load; NULL until it is set. */
void grpc_call_set_meter(struct grpc_call *c, void *meter);
void *grpc_call_meter(const struct grpc_call *c);
/* Another pointer for the service, which is NULL at first. */
void **grpc_call_attachments(struct grpc_call *c);
/* The server's owner sets `account` and `bytes`, which are zero at first. */
struct grpc_charge *grpc_call_charge(struct grpc_call *c);
/* Bytes that were sent but not yet passed to the socket, because of flow
 * control or a slow reader. */
size_t grpc_call_queued(const struct grpc_call *c);
/* Calls `resume` once, when grpc_call_queued() falls from above `low` to `low`
 * or less. */
void grpc_call_on_drain(struct grpc_call *c, size_t low,
                        void (*resume)(struct grpc_call *c));

/* Index of the I/O thread that has the call's connection; -1: the server's own
 * thread. */
int grpc_call_thread(const struct grpc_call *c);
/* Has the I/O thread respond to a unary call. There `work` gets the call's
 * struct on that thread, must send and finish, and is called again, between
 * other work, until it returns true. If the client has closed the call in the
 * meantime, it is not alive, and `work` only releases its resources. `ctx` may
 * be in the call's arena. If `work` yields, `given_back` runs on the server's
 * thread while the call is alive. */
void grpc_call_hand_over(struct grpc_call *c,
                         bool (*work)(struct grpc_call *c, void *ctx),
                         void (*given_back)(struct grpc_call *c), void *ctx);
/* Unless the result is GRPC_RUN, `work` must neither read nor send. To let the
 * server's thread continue the call, `work` releases its resources and
 * returns true. */
enum grpc_yield {
    GRPC_RUN,
    GRPC_MAY_RETURN,  /* memory is short */
    GRPC_MUST_RETURN, /* see memory_view_has_expired() */
};
enum grpc_yield grpc_call_must_yield(const struct grpc_call *c);
/* Has the I/O thread send messages of a stream. `work` is called there as
 * above, but does not finish the call. When it has returned true, `returned`
 * runs on the server's thread, even after on_end; until then nothing else may
 * be sent. The call's memory stays valid. */
void grpc_call_offload(struct grpc_call *c,
                       bool (*work)(struct grpc_call *c, void *ctx),
                       void (*returned)(struct grpc_call *c, void *ctx),
                       void *ctx);

/* Unpacks a message into the call's arena; on a bidi stream, into memory that
 * lives until the next message. On failure it finishes the call with
 * GRPC_INTERNAL and returns NULL. More than 300 levels of nesting are a
 * failure. */
void *grpc_unpack(struct grpc_call *c, const ProtobufCMessageDescriptor *d,
                  struct slice message);
/* A protobuf-c allocator over an arena. */
ProtobufCAllocator grpc_arena_allocator(struct arena *a);

/* ---- client side: a call is valid until on_status or cancel ---- */
/* A client for one address. It connects when a call needs a connection, and
 * reconnects after a loss. */
struct grpc_channel;
struct grpc_client_call;

/* Whether the server has executed a call that has ended. */
enum grpc_end {
    /* See the status, which may also come from this client: a deadline or an
     * error. */
    GRPC_ANSWERED,
    GRPC_NEVER_SENT, /* not executed: there was no connection */
    /* Not executed: the server has rejected the stream (REFUSED_STREAM, or a
     * stream ID above the last one of a GOAWAY). */
    GRPC_REFUSED,
    GRPC_LOST, /* unknown: the connection was lost during the call */
};

struct grpc_client_handler {
    void (*on_message)(void *ctx, struct slice message); /* borrowed */
    /* Called exactly once. `text` is borrowed. GRPC_UNAVAILABLE: the connection
     * could not be made or was lost. */
    void (*on_status)(void *ctx, enum grpc_code code, const char *text);
};

struct grpc_channel *grpc_channel_new(struct loop *l,
                                      const struct net_address *address,
                                      uint64_t dial_timeout_ms);
/* Metadata in which this process names the client for which it makes a call, as
 * in conn_remote(). It is ignored on other connections. */
#define GRPC_CLIENT_KEY "x-forwarded-for"
/* A channel to a server on the same loop, whose calls need no socket. The
 * server must outlive it. */
struct grpc_channel *grpc_channel_new_local(struct loop *l,
                                            struct grpc_server *server);
/* For a server's own channel, whose responses it copies for its clients: a call
 * fails if there is no memory for that. */
void grpc_channel_limit_memory(struct grpc_channel *ch,
                               struct memory_budget *budget);
#define GRPC_NO_MEMORY_TEXT                                               \
    "cofre: not enough memory to pass on the response; paginate, or add " \
    "memory. If the request was a write, it has been applied"
/* Uses TLS for future connections. */
void grpc_channel_use_tls(struct grpc_channel *ch, struct tls *t);
/* Stops or resumes reading. While it is stopped, the server's output fills the
 * sockets, and the server sees a slow reader. */
void grpc_channel_pause(struct grpc_channel *ch, bool paused);
/* For future connections: after `time_ms` without a received byte while calls
 * are open, a PING is sent; after `timeout_ms` more the connection is closed,
 * and its calls end with GRPC_UNAVAILABLE. 0: never. */
void grpc_channel_keepalive(struct grpc_channel *ch, uint64_t time_ms,
                            uint64_t timeout_ms);
/* Open calls end with GRPC_CANCELED. */
void grpc_channel_free(struct grpc_channel *ch);
/* Starts a call. `metadata` is name, value, name, value ..., NULL.
 * `deadline_ms` 0: none. */
struct grpc_client_call *
grpc_client_start(struct grpc_channel *ch, const char *path,
                  const char *const *metadata, uint64_t deadline_ms,
                  const struct grpc_client_handler *h, void *ctx);
void grpc_client_send(struct grpc_client_call *c,
                      const ProtobufCMessage *message);
/* The same with an encoded message, which is copied. */
void grpc_client_send_bytes(struct grpc_client_call *c, struct slice message);
void grpc_client_half_close(struct grpc_client_call *c);
/* Resets the stream with CANCEL; on_status is not called. */
void grpc_client_cancel(struct grpc_client_call *c);
/* False while the call waits for a connection. */
bool grpc_client_is_open(const struct grpc_client_call *c);
/* How the call has ended. Only inside on_status. */
enum grpc_end grpc_client_ended_as(const struct grpc_client_call *c);

/* ---- gzip ---- */
int grpc_gzip_pack(const struct slice *parts, size_t count, struct buf *out);
/* Unpacks all members of a gzip file. ERR_TOO_LARGE: more than out->max;
 * ERR_CORRUPT: with the reason. */
int grpc_gzip_unpack(struct slice in, struct buf *out, const char **ret_why);

#endif
