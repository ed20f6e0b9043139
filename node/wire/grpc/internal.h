/* Private to grpc: the server, its connections, and calls. */
#ifndef GRPC_INTERNAL_H
#define GRPC_INTERNAL_H

#include <pthread.h>

#include "base/admission/account.h"
#include "base/admission/fair_queue.h"
#include "base/table.h"
#include "grpc/grpc.h"
#include "grpc/reader.h"
#include "grpc/wheel.h"
#include "h2/h2.h"

enum {
    GRPC_PREFIX_BYTES = 5,
    GRPC_FREE_CALLS_MAX = 1024,
    GRPC_FREE_CALLS_KEPT = 64, /* kept while the server is idle */
    GRPC_TRIM_MS = 2000,
    /* When more response frames than this are unsent, the server stops reading
     * from the client. */
    GRPC_UNREAD_FRAMES_MAX = 10000,
    GRPC_LONG_HEAD_BYTES = 4 << 10,
    /* A call is counted at a fixed size, which must include its error. */
    GRPC_ECHOED_BYTES_MAX = 128,
    GRPC_CONNECTION_BYTES = 10 << 10, /* the memory of an idle connection */
    /* With a larger charge, a call stays charged until its I/O thread has
     * closed the stream, which costs one more message between the threads.
     * So does every call while over GRPC_FEW_CALLS responses wait there. */
    GRPC_LARGE_CHARGE_BYTES = 16 << 10,
    /* Once a thread has one call for so many bytes of the limit for incomplete
     * messages, a connection with GRPC_FEW_STREAMS streams can open no more. */
    GRPC_IDLE_CALL_BYTES = 1 << 10,
    GRPC_FEW_STREAMS = 100,
    /* While a thread has fewer calls, those without a message are not counted.
     */
    GRPC_FEW_CALLS = 1024,
    /* A client can choose stream IDs that collide in nghttp2's table. With more
       streams than this, a full read could then take over 100 ms. */
    GRPC_SLOW_STREAMS = 2048,
    GRPC_STOP_MS = 800,
    GRPC_COMMON_NAME_MAX = 64 << 10,
    GRPC_STRIKES_MAX = 2,
    GRPC_PING_HOLD_MS = 100, /* see h2_conn_holds_ping() */
};

enum {
    GRPC_PSEUDO_PATH = 1 << 0,
    GRPC_PSEUDO_METHOD = 1 << 1,
    GRPC_PSEUDO_AUTHORITY = 1 << 2,
    GRPC_PSEUDO_SCHEME = 1 << 3,
};

/* The parts of a request's header block that can be checked only at its end.
 * Strings are in the call's arena. */
struct grpc_head {
    struct slice path;         /* only if no method has this path */
    struct slice http_method;  /* only if it is not POST */
    struct slice authority;    /* only if `has_pages` is set */
    struct slice content_type; /* only if it is not "application/grpc" */
    struct slice timeout;
    struct slice encoding; /* only if neither identity nor gzip */
    /* Status text for invalid -bin metadata; NULL: valid. */
    const char *bad_binary;
    uint16_t host_count;
    uint8_t pseudo; /* GRPC_PSEUDO_* that were received */
    bool has_plain; /* a regular header was received */
    bool has_post;
};

enum grpc_upload {
    GRPC_UPLOAD_NONE,
    GRPC_UPLOAD_WAITING,
    GRPC_UPLOAD_RESERVED,
    GRPC_UPLOAD_UNLIMITED,
};

/* See upload.c. Both lists have the oldest call first. */
struct grpc_uploads {
    struct list waiting, reserved;
    size_t waiting_bytes; /* the initial windows of `waiting` */
    uint32_t round;       /* counts the runs of `timer` */
    struct timer *timer;
};

struct grpc_call {
    struct h2_stream stream; /* first */
    struct grpc_head head;
    size_t head_bytes; /* memory for headers beyond GRPC_LONG_HEAD_BYTES */
    /* This holds a decompressed message, or an I/O thread's copy of one. */
    struct buf copy;
    nghttp2_nv content_type;
    /* Result of grpc_pages.begin; NULL: a gRPC call. */
    void *page;
    /* Message bytes sent while `was_handed_over`. */
    uint64_t handed_over_bytes;
    uint32_t handed_over_count; /* number of these messages */
    struct list upload_link;
    uint64_t upload_ms; /* when the upload was admitted */
    struct arena arena;

    /* With I/O threads each call has two of these structs (relay.h). That of
     * the server's thread uses only the arena and the fields from here on. */
    struct grpc_server *server;
    const struct grpc_method *method;
    struct grpc_header *metadata;
    uint64_t deadline_ns;
    uint64_t waited_ms;          /* see grpc_call_waited_ms() */
    struct grpc_peer *peer;      /* with I/O threads; else see conn->peer */
    struct grpc_conn *conn;      /* NULL once the stream is closed */
    struct grpc_local *local;    /* local.c; NULL: the call came by HTTP/2 */
    struct grpc_call *front;     /* the half with the stream; see relay.h */
    struct grpc_front *io_front; /* the I/O thread with the connection */
    /* Bidi streams: memory for the current message. */
    struct arena scratch;
    struct grpc_reader reader;
    struct grpc_partial partial;
    struct slice message; /* while on_message runs */
    /* It is in memory that lives as long as the call. */
    bool message_is_lasting;
    bool is_held;
    bool is_paused;      /* bidi stream: held, or `held` is not delivered yet */
    bool is_queued;      /* `turn` is in line. */
    bool is_half_closed; /* half-closed while the stream was paused */
    struct buf held;     /* bidi stream: bytes received while paused */
    size_t held_at;      /* bytes at the front of `held` that are delivered */
    struct waiter turn;
    struct memory_holder buffered; /* the buffers of a paused stream */
    /* Other calls: the message received while held. */
    struct slice held_message;
    bool is_awaited; /* see grpc_call_await_message() */
    bool is_gzip;
    bool is_plain_type; /* the response's content-type is "application/grpc" */
    bool is_begun;
    bool is_finished;
    bool has_ended; /* on_end has run */
    /* The server's thread has released it; see relay.h. */
    bool is_released;
    /* For the server's thread: the stream is closed; the call has ended, and is
     * kept until then. */
    bool is_closed, awaits_close;
    bool is_unsent;     /* on an I/O thread: finished, but the stream is open */
    bool has_expired;   /* on an I/O thread: RELAY_EXPIRED was sent */
    uint8_t upload;     /* enum grpc_upload */
    uint8_t must_yield; /* enum grpc_yield */
    /* Served by its I/O thread; see grpc_call_hand_over(). */
    bool was_handed_over;
    uint8_t code; /* status, once finished */
    bool has_message;
    /* The only message is complete. It counts toward the relay's pending
     * requests or the call's charge, and no longer as partial. */
    bool is_delivered;
    uint32_t refs;
    void *ctx;
    void *meter, *attachments;
    struct grpc_charge charge;
    uint64_t message_bytes; /* in sent messages */
    void (*resume)(struct grpc_call *c);
    struct wheel_node deadline;
    uint64_t started_ns;
    struct grpc_call *next_free;
    uint64_t answer_pass; /* The rest is used only if `front` is set. */
    uint64_t sent_bytes;
    size_t answer_at;
    /* See grpc_call_offload(). */
    void (*returned)(struct grpc_call *c, void *ctx);
    void *returned_ctx;
};

struct grpc_conn {
    struct grpc_server *server;
    struct conn *conn;
    struct h2_conn *h2;
    struct list link;
    struct timer *keepalive;
    struct timer
        *ping_timer;  /* acknowledges a held PING; NULL: none was held yet */
    uint64_t read_ms; /* when bytes were last received */
    uint64_t ping_seen_ms; /* when the peer's last PING was received */
    uint32_t sent_at_ping; /* number of frames sent by then */
    struct grpc_peer *peer;
    uint64_t client;       /* this thread's copy of peer->client */
    uint32_t upload_round; /* the last one in which it had a reservation */
    uint8_t strikes;
    bool is_pinging; /* our PING is not acknowledged yet */
    bool is_leaving;
    bool is_paused; /* reading is paused until the client reads responses */
    bool has_pages; /* plain HTTP/2 requests are served */
};

struct grpc_server {
    struct loop *loop;
    struct grpc_server_config config;
    struct grpc_server_stats stats;
    struct grpc_method_stats *method_stats; /* parallel to config.methods */
    const struct grpc_method **slots;       /* hash table of paths */
    uint32_t slot_mask;
    struct list conns;
    /* The peers of `conns`, and of the connections of the server's fronts. */
    struct list peers;
    pthread_mutex_t peers_mutex;
    struct h2_memory h2_memory;       /* shared by all of `conns` */
    struct list locals;               /* calls of this process, see local.c */
    struct list ready_locals;         /* those with something to hand over */
    struct fair_queue waiting_locals; /* see grpc_local_may_copy() */
    size_t copied_bytes;
    uint64_t copies_end_ms; /* No copy of this pass begins later. */
    struct timer *local_timer;
    size_t head_bytes;   /* This is the sum over all calls. */
    size_t local_queued; /* the responses that local clients have not got */
    int64_t local_bytes; /* the part of MEMORY_OUTPUT that local calls hold */
    struct grpc_call *free_calls;
    uint32_t free_call_count;
    uint32_t call_count; /* calls in use */
    size_t partial_bytes;
    size_t partial_bytes_max;
    size_t pinned_bytes;  /* partial bytes that cannot be evicted */
    struct list partials; /* those that can be evicted, oldest first */
    struct timer *eviction_timer;
    struct grpc_uploads uploads;
    /* The work of gzip in the pass that began at this time. */
    size_t gzip_bytes;
    size_t swollen_bytes; /* see grpc_receive_inflate() */
    uint64_t gzip_pass_ns;
    struct timer *trim_timer;
    bool is_trimming;
    struct wheel wheel;
    struct timer *wheel_timer;
    uint64_t wheel_armed_ms; /* 0: not armed */
    struct timer *stop_timer;
    struct timer *slow_reader_timer; /* runs while `is_checking` */
    bool is_checking;
    void (*drained)(void *ctx);
    void *drained_ctx;
    bool is_stopping;
    bool is_drained; /* its own connections are closed; for fronts see
                        relay->undrained */
    /* grpc_server_free() was called; calls still exist. */
    bool is_freed;
    bool is_pinned; /* its memory stays, even if it is freed and has no calls */
    /* The time and the loop's idle time at the last grpc_server_busy_part(). */
    uint64_t measured_ns, idle_ns;
    struct grpc_relay *relay; /* NULL: no I/O threads */
    struct grpc_front *front; /* set if this is the server of a front */
};

#define GRPC_NV(n, v)                                                         \
    {                                                                         \
        .name = (uint8_t *)(uintptr_t)(n), .namelen = sizeof(n) - 1,          \
        .value = (uint8_t *)(uintptr_t)(v), .valuelen = sizeof(v) - 1,        \
        .flags = NGHTTP2_NV_FLAG_NO_COPY_NAME | NGHTTP2_NV_FLAG_NO_COPY_VALUE \
    }

/* methods.c */
void grpc_methods_build(struct grpc_server *s);
const struct grpc_method *grpc_methods_find(const struct grpc_server *s,
                                            struct slice path);
/* The status text for an unknown method. */
const char *grpc_methods_missing(const struct grpc_server *s, struct arena *a,
                                 struct slice path);

/* call.c */
struct grpc_call *grpc_call_new(struct grpc_conn *gc);
/* The same without a connection. */
struct grpc_call *grpc_call_new_of(struct grpc_server *s);
/* Marks the call as finished and reports its status to on_handled, once. */
void grpc_call_settle(struct grpc_call *c, enum grpc_code code);
void grpc_call_settle_at(struct grpc_call *c, enum grpc_code code,
                         uint64_t now_ns);
void grpc_call_end(struct grpc_call *c); /* calls on_end, once */
void grpc_call_trim(struct grpc_server *s, uint32_t keep);
void grpc_call_trim_slowly(void *server);
/* Reports the start and calls the interceptor. False: the call is finished. */
bool grpc_call_begin(struct grpc_call *c);
static inline bool grpc_call_is_unary(const struct grpc_call *c)
{
    return !c->method || c->method->kind == GRPC_UNARY;
}
static inline struct grpc_call *grpc_call_of(struct h2_stream *st)
{
    return container_of(st, struct grpc_call, stream);
}

/* gzip.c */
/* Sets the counts of gzip to 0 in a new pass of the loop. */
void grpc_gzip_renew(struct grpc_server *s);

/* head.c */
void grpc_head_header(struct h2_stream *st, struct slice name,
                      struct slice value);
void grpc_head_done(struct h2_stream *st, bool is_trailers);

/* page.c: true if this is a plain HTTP/2 request, which is served. */
bool grpc_page_begin(struct grpc_call *c);

/* partial.c */
/* The owner of the call or, if that is unknown, of its connection. */
uint64_t grpc_call_owner(const struct grpc_call *c);
/* Counts the call's buffers as partial or, while it is paused, as buffered. */
bool grpc_call_count_partial(struct grpc_call *c);
/* Counts a call whose head is complete as a request that is still arriving,
 * until its message is there and its sender can be charged. */
void grpc_call_await_message(struct grpc_call *c);
void grpc_partial_evict(void *server); /* the callback of eviction_timer */

/* upload.c */
uint32_t grpc_upload_window(const struct grpc_server *s); /* a new stream's */
/* Call after receiving data, if more may follow. */
void grpc_upload_check(struct grpc_call *c);
void grpc_upload_forget(struct grpc_call *c);
void grpc_upload_on_timer(void *server);

/* hold.c */
/* Removes the call from the line in which resumed streams wait. */
void grpc_hold_forget(struct grpc_call *c);

/* receive.c */
/* Passes the current message to the method or, while the call is held, keeps
 * it. */
void grpc_receive_give(struct grpc_call *c);
/* Consumes `data` up to the end of a message, and delivers that message. */
void grpc_receive_next(struct grpc_call *c, struct slice *data);
/* Counts the call's buffers, and rejects it if they have no room. */
void grpc_receive_check_room(struct grpc_call *c);
/* Ends a call because there is no memory for its request. */
void grpc_receive_refuse(struct grpc_call *c);
/* Frees the last message, which the method does not need. */
void grpc_receive_drop_message(struct grpc_call *c);
/* Passes one message to the method. `is_lasting`: its memory lives as long as
 * the call. */
void grpc_receive_message(struct grpc_call *c, struct slice message,
                          bool is_lasting);
void grpc_receive_data(struct h2_stream *st, struct slice data);
void grpc_receive_end(struct h2_stream *st);

/* reply.c */
/* Adds sent messages to the statistics. */
void grpc_reply_count(struct grpc_call *c, size_t count, size_t bytes);
/* Sends messages with prefixes, as encoded by another thread. */
void grpc_reply_chunks(struct grpc_call *c, struct h2_chunk *first);
/* Finishes with a single header block that has an HTTP status. */
void grpc_reply_refuse(struct grpc_call *c, const char *http_status,
                       enum grpc_code code, const char *text);

/* server.c */
/* Sends GOAWAY, once. */
void grpc_server_leave(struct grpc_conn *gc, uint32_t code, const char *debug);
/* Calls `drained` of grpc_server_stop() once all connections are closed. */
void grpc_server_report_drained(struct grpc_server *s);
/* Frees the server, after grpc_server_free(), when no call is left. */
void grpc_server_release_if_unused(struct grpc_server *s);

/* slow_readers.c */
/* Call it after output was queued: starts the checks if there is no room. */
void grpc_slow_readers_watch(struct grpc_server *s);
/* Call after reading from a connection whose socket is full. Reading may be
 * paused. */
void grpc_slow_readers_note_backlog(struct grpc_conn *gc);
void grpc_slow_readers_check(
    void *server); /* the callback of slow_reader_timer */

/* deadline.c */
void grpc_deadline_set(struct grpc_call *c, uint64_t timeout_ns);
void grpc_deadline_fire(void *ctx);

/* status.c */
/* Encodes a status text for grpc-message: %XX for all bytes but printable
 * ASCII. */
struct slice grpc_status_encode(struct arena *a, const char *text);
/* Decodes grpc-message in place; returns the new size. */
size_t grpc_status_decode(char *text, size_t size);
/* The part of a request's header that a response may repeat. */
static inline struct slice grpc_status_shorten(struct slice s)
{
    return slice_of(s.data, s.size < GRPC_ECHOED_BYTES_MAX
                                ? s.size
                                : GRPC_ECHOED_BYTES_MAX);
}
/* Shortens a string, and quotes it like Go's %q. */
const char *grpc_status_quote(struct arena *a, struct slice s);

#endif
