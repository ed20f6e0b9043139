/*
 * One HTTP/2 connection on top of nghttp2, client or server: bytes in, bytes
 * out, without a socket or a clock. It owns its settings and limits and the
 * output queue of each stream. What headers and data mean is up to grpc.
 *
 * On the path of a Put: socket bytes -> h2_conn_recv() -> on_begin, on_header,
 * on_head, on_data, on_end -> ... -> h2_stream_respond(), h2_stream_write(),
 * h2_stream_end() -> h2_conn_send() -> socket bytes.
 *
 * Events come only from inside h2_conn_recv(), h2_conn_send() and
 * h2_conn_free(). An event may call every function except these three.
 */
#ifndef H2_H2_H
#define H2_H2_H

#include <nghttp2/nghttp2.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/admission/slow_reader.h"
#include "base/arena.h"
#include "base/buf.h"
#include "base/bytes.h"
#include "base/list.h"

enum {
    H2_STREAM_WINDOW_BYTES = 1 << 20,
    H2_CONN_WINDOW_BYTES = 16 << 20,
    /* A header list, counted as in RFC 9113, section 6.5.2. */
    H2_HEAD_BYTES_MAX = 1 << 20,
    /* The limit in our SETTINGS. It is lower because nghttp2 closes the whole
     * connection for a single header above it, while a peer that knows the
     * limit rejects only the call. */
    H2_HEAD_BYTES_ANNOUNCED = 64 << 10,
};

/* The code for on_close when the connection was lost. */
#define H2_LOST UINT32_MAX

struct h2_conn;

/* A piece of output: `size` bytes here, then `tail`. */
struct h2_chunk {
    struct h2_chunk *next;
    struct bytes *tail;           /* may be NULL */
    struct memory_budget *budget; /* where the tail is counted; may be NULL */
    uint32_t size;
    bool is_heap; /* freed after it is sent; false: in an arena */
    uint8_t data[];
};

/* Allocates a chunk with uninitialised content in arena `a`; NULL: on the
 * heap. */
struct h2_chunk *h2_chunk_new(struct arena *a, size_t size);
void h2_chunk_free(struct h2_chunk *c);
/* Takes a reference to `tail`, and counts it in `budget`, which may be NULL. */
void h2_chunk_set_tail(struct h2_chunk *c, struct bytes *tail,
                       struct memory_budget *budget);

/* The bytes to be sent. */
static inline size_t h2_chunk_bytes(const struct h2_chunk *c)
{
    return c->size + (c->tail ? c->tail->size : 0);
}

/* Adds the chunk to the unread output of a connection. */
static inline void h2_chunk_count(const struct h2_chunk *c,
                                  struct output_usage *to)
{
    to->bytes += sizeof *c + h2_chunk_bytes(c);
    to->shared += h2_chunk_bytes(c) - c->size;
}

static inline void h2_chunk_uncount(const struct h2_chunk *c,
                                    struct output_usage *from)
{
    from->bytes -= sizeof *c + h2_chunk_bytes(c);
    from->shared -= h2_chunk_bytes(c) - c->size;
}

/* Frees the chunks before `end`; NULL: all. */
void h2_chunks_free(struct h2_chunk *first, const struct h2_chunk *end);

/* Embedded in the caller's object, which must live until on_close. */
struct h2_stream {
    /* NULL before the stream is opened and after it is closed. */
    struct h2_conn *conn;
    struct list link;       /* private to h2 */
    struct list drain_link; /* private to h2 */
    struct h2_chunk *first; /* output queue */
    struct h2_chunk **last;
    size_t taken;  /* bytes of `first` that are sent */
    size_t queued; /* bytes in the whole queue */
    /* See h2_stream_taken(). */
    atomic_uint_least64_t taken_total;
    size_t low;        /* see h2_stream_watch_drain */
    size_t unconsumed; /* bytes received while `is_paused` */
    const nghttp2_nv *trailers;
    size_t trailer_count;
    int32_t id;
    bool is_watched;     /* on_drain is requested */
    bool is_above;       /* `queued` has been above `low` since then */
    bool is_responded;   /* its header block is submitted */
    bool is_deferred;    /* nghttp2 waits for data */
    bool is_ended;       /* no more output will be queued */
    bool is_early;       /* ended before the peer has ended its side */
    bool is_reset;       /* RST_STREAM is submitted */
    bool is_remote_done; /* the peer has sent END_STREAM */
    bool is_unsent;      /* a request that was never sent */
    bool is_paused;      /* see h2_stream_pause() */
    /* Its DATA frames alternate with those of other streams (RFC 9218). */
    bool is_incremental;
};

void h2_stream_init(struct h2_stream *st);

struct h2_events {
    /* Server: a request begins; NULL rejects it. */
    struct h2_stream *(*on_begin)(void *ctx, int32_t id);
    void (*on_header)(struct h2_stream *st, struct slice name,
                      struct slice value);
    /* A header block is complete; `is_trailers`: it follows the data. */
    void (*on_head)(struct h2_stream *st, bool is_trailers);
    /* Part of the body, borrowed from the bytes of h2_conn_recv(). */
    void (*on_data)(struct h2_stream *st, struct slice data);
    void (*on_end)(struct h2_stream *st); /* END_STREAM was received */
    /* The last event of a stream; its unsent output is dropped. `code` is
     * HTTP/2's error code; REFUSED_STREAM: the peer has not processed the
     * request. */
    void (*on_close)(struct h2_stream *st, uint32_t code);
    void (*on_drain)(struct h2_stream *st);
    void (*on_output)(void *ctx); /* call h2_conn_send() */
    void (*on_ping)(void *ctx, bool is_ack);
    void (*on_goaway)(void *ctx, uint32_t code, struct slice debug);
};

/* Memory that the connections of a thread share; see memory.c. It starts as all
 * zeros, and its fields are private to h2. */
enum { H2_MEMORY_CLASSES = 16 };
struct h2_memory {
    struct h2_block *kept[H2_MEMORY_CLASSES]; /* free blocks by size */
    uint32_t kept_count;
    bool offers_frame; /* a session is being created, and has no frame buffer */
    uint8_t frame[16384 + 64]; /* a frame with its header and padding */
};
/* Frees the kept blocks: at any time, and after the last connection. */
void h2_memory_trim(struct h2_memory *m);

struct h2_config {
    bool is_client;
    uint32_t concurrent_streams_max; /* UINT32_MAX: not announced */
    uint32_t initial_window_bytes;   /* 0: H2_STREAM_WINDOW_BYTES */
    /* Counts the output of all connections; may be NULL. */
    struct memory_budget *budget;
    /* Only for a server, and it must outlive the connection; may be NULL. */
    struct h2_memory *memory;
    const struct h2_events *events;
    void *ctx;
};

/* Makes a connection, and queues its SETTINGS and a client's preface. */
struct h2_conn *h2_conn_new(const struct h2_config *config);
/* Closes all open streams (on_close with H2_LOST). */
void h2_conn_free(struct h2_conn *c);

/* Processes received bytes. ERR_PROTOCOL: not HTTP/2, or a flood of frames;
 * then send the queued output and close. */
int h2_conn_recv(struct h2_conn *c, struct slice data);
/* Appends about `room` bytes of frames; true when there may be more. */
bool h2_conn_send(struct h2_conn *c, struct buf *out, size_t room);
/* True if neither side will send anything more, so that the connection can be
 * closed. */
bool h2_conn_is_over(struct h2_conn *c);
void h2_conn_ping(struct h2_conn *c);
/* A server may delay the ACK of a PING, see ping.c. If this is true in
 * on_ping, the caller has to call h2_conn_answer_ping() soon. */
bool h2_conn_holds_ping(const struct h2_conn *c);
void h2_conn_answer_ping(struct h2_conn *c);
/* Sends GOAWAY, which rejects new streams; open ones continue. */
void h2_conn_goaway(struct h2_conn *c, uint32_t code, const char *debug);
uint32_t h2_conn_stream_count(const struct h2_conn *c);
/* The most streams that the peer has had open at once, even if rejected. */
uint32_t h2_conn_stream_count_peak(const struct h2_conn *c);
/* Number of queued frames, without DATA. */
size_t h2_conn_frame_count(const struct h2_conn *c);
/* SETTINGS_MAX_HEADER_LIST_SIZE of the peer; UINT32_MAX: not announced. */
uint32_t h2_conn_head_bytes_max(const struct h2_conn *c);
/* Number of HEADERS and DATA frames sent. */
uint32_t h2_conn_sent_count(const struct h2_conn *c);
/* The memory of the connection's output queues, counted only if
 * h2_config.budget is set. */
size_t h2_conn_unread(const struct h2_conn *c);
/* Counts so many bytes as unread for each frame that is queued now. */
void h2_conn_count_frames(struct h2_conn *c, size_t bytes);
/* Call every ADMIT_READER_CHECK_MS while there is no room for responses. True:
 * the connection should be closed, see slow_reader_must_close(). */
bool h2_conn_is_stalled(struct h2_conn *c);
/* Calls `visit` for each stream, which may end or reset the stream, but not
 * free it. */
void h2_conn_each(struct h2_conn *c,
                  void (*visit)(struct h2_stream *st, void *ctx), void *ctx);

/* Client: opens a stream with this header block and sends the output that is
 * already queued. If the flags of `nv` say NO_COPY, its memory must live until
 * on_close. ERR_UNAVAILABLE: no stream IDs are left, or the peer has sent
 * GOAWAY. */
int h2_stream_request(struct h2_stream *st, struct h2_conn *c,
                      const nghttp2_nv *nv, size_t count);
/* Server: sends the interim response 100 (Continue). */
void h2_stream_continue(struct h2_stream *st);
/* Server: sends the first header block. `is_end`: nothing follows it. */
void h2_stream_respond(struct h2_stream *st, const nghttp2_nv *nv, size_t count,
                       bool is_end);
/* Queues the chunk and takes it over. */
void h2_stream_write(struct h2_stream *st, struct h2_chunk *c);
/* Ends the output, after the trailers (NULL, 0: none), which must live until
 * on_close. If the peer has not ended its side by then, RST_STREAM(NO_ERROR)
 * follows. */
void h2_stream_end(struct h2_stream *st, const nghttp2_nv *trailers,
                   size_t count);
/* Resets the stream and drops its queue. on_close comes from the next
 * h2_conn_send(). */
void h2_stream_reset(struct h2_stream *st, uint32_t code);
/* Raises a smaller initial window to H2_STREAM_WINDOW_BYTES. */
void h2_stream_widen(struct h2_stream *st);
/* While a stream is paused, its window is not extended: the peer can send at
 * most H2_STREAM_WINDOW_BYTES more, which still arrive as on_data. */
void h2_stream_pause(struct h2_stream *st, bool paused);
/* Requests one call of on_drain, when `queued` falls from above `low` to `low`
 * or less. */
void h2_stream_watch_drain(struct h2_stream *st, size_t low);

/* Number of bytes that have left the queue since the stream began; any thread
 * may call it. Output that was compressed on its way counts with its
 * uncompressed size. */
static inline uint64_t h2_stream_taken(const struct h2_stream *st)
{
    return atomic_load_explicit(&st->taken_total, memory_order_relaxed);
}
static inline void h2_stream_count_taken(struct h2_stream *st, uint64_t more)
{
    atomic_store_explicit(&st->taken_total, h2_stream_taken(st) + more,
                          memory_order_relaxed);
}

#endif
