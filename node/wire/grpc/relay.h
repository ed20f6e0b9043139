/*
 * Connections of a server on I/O threads. A front is the part of the server on
 * one I/O thread, which reads and writes HTTP/2; complete messages go to the
 * server's thread, where the methods run as they do without fronts:
 *
 *   h2 -> head.c, receive.c -> front.c  -- requests -->  back.c -> method
 *   h2 <- reply.c <----------- front.c  <- responses --  back.c <- grpc_send()
 *
 * Everything that a pass of one loop sends to the other goes in one batch. A
 * call is two structs in one allocation: call[0] belongs to the front's thread
 * and has the stream, call[1] belongs to the server's thread and is passed to
 * the method. The front frees both after its stream is closed and the server's
 * thread has released the call.
 */
#ifndef GRPC_RELAY_H
#define GRPC_RELAY_H

#include "base/admission/thresholds.h"
#include "base/mailbox.h"
#include "grpc/internal.h"

enum {
    /* A front stops reading while more than this many of its requests wait for
     * the server's thread. */
    RELAY_REQUESTS_MAX = 4096,
    /* A message counts as one more request for each so many bytes. */
    RELAY_REQUEST_BYTES = 4 << 10,
};

enum relay_kind {
    RELAY_BEGIN,      /* a bidi stream's headers are complete */
    RELAY_MESSAGE,    /* a message; for other calls the first request */
    RELAY_HALF_CLOSE, /* the client has half-closed the stream */
    RELAY_DRAINED, /* the queue has drained (see `low`), or a job has yielded */
    RELAY_RETURNED, /* the work of grpc_call_offload() has ended */
    RELAY_EXPIRED,  /* the deadline has passed; the reset may not be sent yet */
    RELAY_CLOSE,    /* the stream is closed; the last request */
};

struct relay_request {
    struct grpc_call *call; /* call[0], which belongs to the front */
    /* Message in the call's memory; NULL: in batch->bytes. */
    const uint8_t *data;
    size_t at; /* offset in batch->bytes; RELAY_RETURNED: messages sent */
    /* Size of the message. RELAY_CLOSE: size of the response, if the front has
     * made it. RELAY_RETURNED: size of the sent messages with their
     * prefixes. */
    uint32_t size;
    uint8_t kind;
    uint8_t code; /* RELAY_EXPIRED, RELAY_CLOSE: the call's status */
};

/* Whether the front passes on the messages of a stream; grpc_call_hold(). */
enum relay_flow { RELAY_FLOW_SAME, RELAY_FLOW_HOLD, RELAY_FLOW_RESUME };

/* Everything that one pass of the server's loop sends to one call. */
struct relay_answer {
    struct grpc_call *call; /* call[0], which belongs to the front */
    struct h2_chunk *first; /* messages with their prefixes */
    struct h2_chunk *last;
    size_t low; /* see grpc_call_on_drain(); SIZE_MAX: not set */
    const char *text;
    /* Work of grpc_call_hand_over() or grpc_call_offload(); NULL: none. */
    bool (*work)(struct grpc_call *c, void *ctx);
    void *work_ctx;
    uint64_t owner; /* see grpc_charge */
    uint8_t code;
    enum relay_flow flow;
    bool is_offloaded; /* by grpc_call_offload(): send RELAY_RETURNED */
    bool is_finished;
    bool is_rejected; /* No method got the call's only message. */
    bool closes_conn; /* see grpc_call_close_conn() */
    uint8_t releases; /* number of references to the front's call to release */
};

struct relay_batch {
    struct mail mail; /* first */
    struct grpc_front *front;
    struct buf items;       /* relay_request or relay_answer */
    struct buf bytes;       /* messages of streams */
    uint32_t request_count; /* see RELAY_REQUEST_BYTES */
    uint32_t closed_count;  /* connections of the front that have closed */
    bool is_drained;        /* the front has stopped */
    /* The front needs a batch, even an empty one, to resume reading. */
    bool wants_answer;
};

/* Data about a client that does not change, so that the server's thread may
 * read it at any time. Only the front's thread counts references. */
struct grpc_peer {
    struct list link; /* in grpc_server.peers, while it is connected */
    uint64_t accepted_ms;
    uint32_t refs;
    bool has_name;
    struct buf name; /* common name in the certificate */
    char remote[72];
    struct slice address; /* the IP address in `remote` */
    /* Only the server's thread sets it, while it has a call of the client. */
    struct grpc_conn_state *state;
    /* The owner from grpc_call_set_conn_owner(), or a hash of the address. */
    atomic_uint_least64_t client;
};

struct grpc_front {
    struct grpc_relay *relay;
    struct grpc_server *owner;
    struct loop *loop; /* NULL after the thread has exited */
    struct grpc_server *server;
    /* The owner's, with the callbacks of front.c. */
    struct grpc_method *methods;
    pthread_t thread;
    struct pass_hook hook;
    struct waker *waker;
    struct mailbox answers;
    struct relay_batch *out;    /* requests of this pass; NULL: none */
    struct fair_queue new_jobs; /* jobs that wait for their first slice */
    uint64_t burst_end_ms;      /* until then, first slices need not wait */
    struct fair_queue jobs;     /* from grpc_call_hand_over()  */
    /* Runs the next slice of `jobs` after the sockets. */
    struct timer *jobs_timer;
    uint32_t closed_count;
    bool is_drained;
    bool has_state_changed; /* `closed_count` or `is_drained` has changed */
    uint32_t unsent_count;  /* calls with `is_unsent` */
    uint64_t request_count; /* requests sent to the server's thread, ever */

    /* Requests that the server's thread has handled. */
    atomic_uint_least64_t handled_count;
    atomic_bool has_many_unsent; /* see GRPC_LARGE_CHARGE_BYTES */

    /* Fields of the server's thread: */
    struct relay_batch *replies;    /* responses of this pass; NULL: none */
    uint64_t pass;                  /* counts the batches */
    uint32_t accepted_count;        /* connections passed to the front */
    uint32_t closed_by_front_count; /* `closed_count` as reported */
    bool has_reported_drained;      /* `is_drained` as reported */
    uint64_t idle_ns;               /* as in struct grpc_server */
};

/* The fronts of a server. */
struct grpc_relay {
    struct grpc_front *fronts;
    uint32_t count;
    uint32_t undrained;  /* fronts that have not stopped yet */
    uint32_t unreleased; /* fronts that still have calls */
    struct mailbox requests;
    struct waker *waker;
    struct pass_hook hook;
    /* Calls finished in this pass, linked by `next_free`. */
    struct grpc_call *ending;
    struct grpc_call *ending_last;
    enum grpc_code stop_code;
    const char *stop_text;
};

struct relay_batch *grpc_batch_new(struct grpc_front *f);
void grpc_batch_free(struct relay_batch *b);

/* ---- front.c: on the front's thread ---- */
/* Counts a request toward RELAY_REQUESTS_MAX until the server's thread takes
 * this pass's batch. The handler of pages sends its own mail to that thread, so
 * its heads and bodies count too. */
void grpc_front_count(struct grpc_front *f, size_t bytes);
/* Stops reading if the front is too far ahead. */
void grpc_front_check(struct grpc_front *f);
int grpc_front_start(struct grpc_front *f, struct grpc_server *owner,
                     uint32_t count);
void grpc_front_take(struct grpc_front *f); /* takes the responses */
void grpc_front_on_drained(struct grpc_call *c);
/* Reports that the call's deadline has passed. */
void grpc_front_expire(struct grpc_call *c);
/* Ends grpc_call_offload(), which has added `queued` bytes to the stream. */
void grpc_front_return_call(struct grpc_call *c, size_t queued);

/* ---- jobs.c: on the front's thread ---- */
/* Precedes a series of grpc_jobs_start(), which share a limited time. */
void grpc_jobs_begin_burst(struct grpc_front *f);
void grpc_jobs_start(const struct relay_answer *a);
void grpc_jobs_on_timer(void *front);
/* Completes all jobs of the front, whose calls are not alive any more. */
void grpc_jobs_end(struct grpc_front *f);

/* ---- connection.c ---- */
/* Set and release gc->peer, on the connection's thread. */
void grpc_peer_open(struct grpc_conn *gc);
void grpc_peer_close(struct grpc_conn *gc);
/* Call when gc->peer->client differs from gc->client. */
void grpc_peer_change_client(struct grpc_conn *gc);
void grpc_peer_unref(struct grpc_peer *p);
/* NULL: the call has no connection. */
struct grpc_peer *grpc_call_peer(const struct grpc_call *c);

/* ---- back.c: on the server's thread ---- */
void grpc_back_take(struct relay_batch *requests);
/* Ends the calls that were finished in this pass. */
void grpc_back_end_calls(struct grpc_relay *r);
void grpc_back_write(struct grpc_call *c, struct h2_chunk *chunk);
void grpc_back_finish(struct grpc_call *c, enum grpc_code code,
                      const char *text);
void grpc_back_close_conn(struct grpc_call *c);
void grpc_back_watch_drain(struct grpc_call *c, size_t low);
/* Messages that are on their way still arrive. */
void grpc_back_pause(struct grpc_call *c, bool paused);
/* Releases the front's half of a call: the server's thread does not use it any
 * more. */
void grpc_back_release(struct grpc_call *c);

/* ---- spread.c ---- */
void grpc_spread_accept(struct grpc_server *s, struct conn *c);
/* Adds the fronts' numbers of connections. */
void grpc_spread_add_stats(const struct grpc_server *s,
                           struct grpc_server_stats *to);
void grpc_spread_stop(struct grpc_server *s, enum grpc_code code,
                      const char *text);
void grpc_spread_free(struct grpc_server *s);
/* Call it when the front's last call is gone. */
void grpc_front_release(struct grpc_front *f);

/* A chunk counts as so many unread bytes until the front has it. */
static inline int64_t grpc_relayed_bytes(const struct h2_chunk *k)
{
    return k->size >= ADMIT_RELAY_COUNTED_BYTES ? k->size : 0;
}

#endif
