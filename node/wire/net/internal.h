/* Private to net: the event loop's state and the connection. */
#ifndef NET_INTERNAL_H
#define NET_INTERNAL_H

#include <stdatomic.h>
#include <sys/types.h>

#include "net/net.h"

enum {
    NET_READ_BYTES = 256 << 10,
    /* Bytes per read from connections with clients' requests while the loop has
     * other work to do. What requests lead to, such as events for watchers, is
     * done in passes of bounded length. If each pass began with many new
     * requests, the events would be delayed more and more. */
    NET_READ_CROWDED = 32 << 10,
    /* The same applies after a pass has read so much, since thousands of
     * connections with full sockets would make it take seconds. */
    NET_READ_PASS_BYTES = 4 << 20,
    NET_QUEUE_SAMPLES_MAX = 64,
    NET_OUT_BYTES_MAX = 256 << 20, /* limit for one on_flush */
    NET_LINGER_MS = 1000,
    NET_REST_MS = 10,
};

enum { NET_REASONS = 16 };

struct loop {
    uv_loop_t uv;
    uv_check_t check;     /* after each poll: runs the pass */
    uv_prepare_t prepare; /* before each poll: runs the pass again for work that
                             timers have queued */
    uv_idle_t idle;       /* while active, the poll does not block */
    struct list soon;     /* timers with a delay of 0 */
    bool is_crowded;      /* see NET_READ_CROWDED */
    /* The sum that loop_count_request() has counted in this pass. */
    size_t read_bytes;
    bool holds_requests;     /* see loop_hold_requests() */
    uint64_t read_ms;        /* spent on reading requests in this pass */
    struct fair_queue input; /* see input_queue.c */
    size_t flushed_bytes;    /* output in this pass */
    /* The unsent output that all connections and joins keep. */
    size_t backlog_bytes;
    uint64_t accepts_slowly_until_ms; /* The clock is clock_rough_ms(). */
    uint64_t pass_ns;                 /* see loop_pass_ns(); 0: not read yet */
    struct timer *reaper;             /* closes the connections in `leaving` */
    struct timer *revocations; /* see tls_revocation.c; NULL: not needed */
    struct list hooks;
    struct list conns;  /* all */
    uint64_t ended;     /* see loop_closed_count() */
    struct list dirty;  /* connections whose on_flush is due */
    struct list closed; /* connections whose on_closed is due, or that are to be
                           freed */
    struct list leaving;    /* draining or lingering, in order of `leave_ms` */
    uint8_t *read_buf;      /* shared by all connections */
    struct buf out;         /* likewise */
    struct list handshakes; /* all handshakes that are not in `silent` */
    struct list silent; /* server handshakes that wait for the client, longest
                           wait first */
    uint32_t handshake_count;   /* in `handshakes` and `silent` */
    uint64_t handshake_done_ms; /* when a client last completed its handshake */
    uint64_t rejected_ms;       /* start of the interval of `rejected` */
    uint32_t rejected[NET_REASONS]; /* connections, by a hash of the reason */
    struct list queries;            /* DNS look-ups of net_dial() in progress */
    struct net_bulk *bulk;          /* NULL until the first job */
    struct net_bulk *heavy;         /* likewise */
    struct net_lookups *lookups;    /* likewise */
    struct net_confirmed *confirmed; /* likewise */
    struct net_calls *calls;         /* from loop_call() */
    struct list wakers;
    uv_poll_t wake_poll;
    int wake_fd;           /* eventfd that ends the poll */
    bool is_running;       /* false: embedded in another loop, which polls
                              uv_backend_fd() */
    atomic_bool is_asleep; /* the next waker_wake() must write to `wake_fd` */
};

void net_conn_send_bad_request(struct conn *c, const char *why);

/* Returns 0, or -1 without a file descriptor for wake-ups. */
int net_wakers_init(struct loop *l);
void net_wakers_free(struct loop *l);
/* Called after loop_run(): from now on waker_wake() writes to `wake_fd`,
 * because the program may poll the loop's file descriptor itself. */
void net_wakers_leave(struct loop *l);
/* Runs the callbacks of the wakers that were called. Called after each poll. */
void net_wakers_run(struct loop *l);
/* Announces that the loop is about to block in the poll. False: a waker was
 * called, so the poll must not block. */
bool net_wakers_sleep(struct loop *l);

void net_bulk_free(struct net_bulk *b);

/* The queue of loop_call(). Freeing it runs the remaining calls. */
struct net_calls *net_calls_new(struct loop *l);
void net_calls_free(struct net_calls *calls);

/* States: open -> draining -> lingering -> closed; every state may go to closed
 * directly.
 *
 * Draining: sends the remaining output. Lingering: our side is shut down and
 * incoming bytes are dropped, so that the kernel does not respond to them with
 * a reset that would overtake our last bytes.
 *
 * An open connection whose socket has failed (`is_broken`) is read to its end
 * first, because the bytes that arrived before a reset are valid. Its output is
 * dropped. */
enum conn_state {
    CONN_OPEN,
    CONN_DRAINING,
    CONN_LINGERING,
    CONN_CLOSED,
};

/* Estimates how long bytes wait in a socket that receives faster than it is
 * read; see queue.c. */
struct net_queue {
    uint64_t since_ms; /* when the socket was last empty */
    uint64_t taken;    /* bytes read since `since_ms` */
    uint32_t count;
    struct net_queue_sample {
        uint64_t ms;
        uint64_t bytes;               /* received since `since_ms` */
    } samples[NET_QUEUE_SAMPLES_MAX]; /* oldest first */
};
/* Records that `taken` bytes were read and `left` bytes remain. Returns the
 * latest time at which the next unread byte can have arrived; 0: the socket has
 * not been behind for long enough to matter. */
uint64_t net_queue_read(struct net_queue *q, uint64_t now_ms, size_t taken,
                        size_t left);
/* Records that `n` bytes were read from the connection into a buffer of
 * `most`. */
void net_queue_note(struct conn *c, size_t n, size_t most);

/* Transport of a connection: plain or TLS. recv and send return the number of
 * bytes, 0 at the orderly end (recv), ERR_AGAIN, ERR_IO or ERR_TIMEOUT; after
 * ERR_TLS neither may be called again. */
struct conn_ops {
    ssize_t (*recv)(struct conn *c, void *data, size_t size, bool peek);
    ssize_t (*send)(struct conn *c, const void *data, size_t size);
    int (*shut)(struct conn *c);  /* ends the output; 0, or ERR_AGAIN */
    void (*free)(struct conn *c); /* may be NULL */
};

struct conn {
    struct loop *loop;
    const struct conn_ops *ops;
    void *ops_ctx; /* TLS session; NULL: plain */
    const struct conn_handler *handler;
    void *ctx;
    uv_poll_t *poll; /* outlives the conn until its close callback */
    int fd;          /* -1 once closed */
    int events;      /* the events of `poll` */
    enum conn_state state;
    int err; /* for on_closed */
    bool is_broken;
    bool is_shutting; /* `shut` has returned ERR_AGAIN */
    bool has_end; /* recv has returned bytes and also met the end of the stream
                     or an error */
    int end;      /* that result: 0 or ERR_* */
    bool is_at_end; /* on_end was called */
    bool wants_flush;
    bool is_paused;
    bool is_resting;    /* not polled until `rest` fires */
    struct timer *rest; /* NULL: never needed */
    bool is_reported;   /* on_closed was called, or must not be called */
    size_t sent;        /* bytes of `backlog` that are sent */
    struct buf backlog; /* output that the socket has not taken; usually empty
                           and not allocated */
    struct list link;
    struct list dirty_link;
    struct list closed_link;
    struct list leave_link;
    struct waiter turn;
    uint64_t client; /* see conn_set_client() */
    /* The last read added this much to loop.read_bytes. */
    size_t last_read_bytes;
    bool was_slow;     /* handling the last read took long */
    bool reads_little; /* see conn_read_little() */
    uint64_t leave_ms;
    bool is_overdue; /* `leave_ms` had passed at the last check */
    /* output in the kernel at the start of the current NET_DRAIN_MS */
    int unread_bytes;
    struct net_queue *queue;  /* NULL: the last read emptied the socket */
    uint64_t next_arrival_ms; /* arrival of the next bytes; 0: just now */
    uint64_t waited_ms;
    bool is_revocable;        /* see tls_revocation.c */
    uint64_t checked_version; /* see tls_session_is_revoked() */
    char remote[72];
};

/* Makes a connection from a connected, non-blocking socket. NULL: libuv cannot
 * watch the socket, which the caller still owns. */
struct conn *net_conn_new(struct loop *l, int fd);
/* Detaches the TLS session, if there is one; the caller owns it. */
void net_conn_make_plain(struct conn *c);
/* Flushes connections with output and calls on_closed of closed ones; true if a
 * callback ran. */
bool net_conn_pass(struct loop *l);
/* Returns the number of bytes that wait in the socket. */
int net_conn_received_bytes(const struct conn *c);
/* Reads from a connection that has left its line. */
bool net_conn_take_turn(struct waiter *t);
/* False: the connection need not wait, and may be read now. */
bool net_input_join(struct conn *c);
/* Passes requests to the handler, and counts what they cost. `began_ms` is
 * clock_rough_ms() before they were read, so that decrypting counts too. */
void net_input_deliver(struct conn *c, struct slice data, uint64_t began_ms);
/* Reads from the connections in line, until the pass has read enough. */
void net_input_serve(struct loop *l);
void net_conn_reap(struct loop *l);
void net_conn_free_all(struct loop *l);

/* Returns the lowest of the last `reserved` file descriptors below the limit of
 * open files. */
int net_files_end(uint32_t reserved);

int net_error(int number); /* errno -> ERR_* */
/* Converts an IP address or the path of a Unix socket; false: the host is a
 * name. */
bool net_address_numeric(const struct net_address *a,
                         struct sockaddr_storage *ret_ss, socklen_t *ret_size);

#endif
