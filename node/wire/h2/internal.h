/* Private to h2. */
#ifndef H2_INTERNAL_H
#define H2_INTERNAL_H

#include "h2/h2.h"

struct h2_conn {
    nghttp2_session *ng;
    const struct h2_events *events;
    void *ctx;
    struct list streams;
    struct list drained;          /* streams whose on_drain is due */
    struct buf *out;              /* during h2_conn_send() */
    size_t limit;                 /* soft limit for out->size */
    struct h2_stream *current;    /* the last one looked up */
    struct memory_budget *budget; /* NULL: not counted */
    struct output_usage own_output;
    /* h2_conn_count_frames() has added this much to own_output.bytes. */
    size_t frame_bytes;
    uint64_t output_bytes; /* DATA that was sent, ever */
    uint64_t
        output_at_ping; /* the same when a held PING was last acknowledged */
    uint32_t stream_count;
    /* Streams that the peer has opened, including rejected ones whose reset has
     * not been sent. */
    uint32_t table_count, table_count_peak;
    uint64_t read_work;   /* see READ_WORK_MAX */
    uint32_t early_count; /* streams with is_early */
    uint32_t sent_count;  /* see h2_conn_sent_count() */
    uint32_t head_bytes;  /* size of the header block that is being read */
    uint32_t initial_window_bytes;
    bool is_client;
    bool holds_ping;
    bool has_goaway; /* GOAWAY was sent or received */
};

/* memory.c: creates `c->ng`. Returns nghttp2's error code. */
int h2_memory_new_server(struct h2_conn *c, struct h2_memory *m,
                         const nghttp2_session_callbacks *callbacks,
                         const nghttp2_option *options);

/* ping.c: acknowledges a PING, now or later. Returns nghttp2's error code,
 * which means a flood. */
int h2_ping_receive(struct h2_conn *c, const uint8_t data[8]);
/* Acknowledges a held PING if enough has been sent. True: the ACK is queued. */
bool h2_ping_check(struct h2_conn *c);

/* stream.c: nghttp2's callbacks for a stream's output. */
ssize_t h2_stream_read(nghttp2_session *ng, int32_t id, uint8_t *data,
                       size_t room, uint32_t *flags, nghttp2_data_source *src,
                       void *ctx);
int h2_stream_send_data(nghttp2_session *ng, nghttp2_frame *frame,
                        const uint8_t *head, size_t size,
                        nghttp2_data_source *src, void *ctx);
void h2_stream_drop_output(struct h2_stream *st);
/* Removes the chunk from the count of unread output. */
static inline void h2_conn_count_sent(struct h2_conn *c,
                                      const struct h2_chunk *k)
{
    if (c->budget) {
        h2_chunk_uncount(k, &c->own_output);
    }
}

static inline void h2_conn_notify(struct h2_conn *c)
{
    c->events->on_output(c->ctx);
}

#endif
