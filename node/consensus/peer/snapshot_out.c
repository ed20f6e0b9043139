/*
 * Sends a store snapshot with POST /raft/snapshot. The body consists of the
 * MSG_SNAP, the snapshot and its hash. The bulk threads produce the snapshot in
 * slices: one is produced while the previous one is being sent, so memory is
 * bounded by two slices and the connection's output buffer.
 *
 *   producing the first slice -> connecting -> sending -> awaiting the response
 *
 * The first slice is produced before connecting, because the receiver closes a
 * connection without data after 5 s.
 */
#include <inttypes.h>
#include <stdlib.h>

#include "base/endian.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "peer/internal.h"

struct peer_snapshot_out {
    struct list link;
    struct peers *peers; /* NULL: freed */
    struct loop *loop;
    uint64_t id;
    uint64_t index;
    struct buf head; /* length of the message, message */
    uint64_t snapshot_bytes;
    uint64_t body_bytes; /* snapshot and hash */
    void (*closed)(void *ctx);
    void *ctx;
    struct peer_client *client;
    /* Used only by the bulk thread while is_job_running: */
    struct snapshot_writer *writer;
    struct snapshot_hash *hash;
    struct buf making; /* the next slice */
    int job_err;
    /* Used only by the loop thread: */
    struct buf ready; /* the finished slice, to be sent next */
    uint64_t made;    /* bytes of the body up to the end of `ready` */
    bool is_job_running;
    bool is_over; /* completed or failed; to be reported and freed */
    int err;
    int status;
    uint64_t started_ns;
};

/* ---- on a bulk thread ---- */

static void make_slice(void *ctx)
{
    struct peer_snapshot_out *s = ctx;
    while (s->job_err == 0 && s->making.size < PEER_SNAPSHOT_SLICE_BYTES) {
        struct slice bytes;
        s->job_err = snapshot_writer_next(s->writer, &bytes);
        if (s->job_err == 0) {
            buf_append_slice(&s->making, bytes);
            snapshot_hash_add(s->hash, bytes);
        }
    }
    if (s->job_err == ERR_NOT_FOUND) { /* the snapshot is complete */
        uint8_t hash[SNAPSHOT_HASH_SIZE];
        snapshot_hash_end(s->hash, hash);
        buf_append(&s->making, hash, sizeof hash);
        s->job_err = 0;
    }
}

/* ---- the end ---- */

/* Releases the source early, since it keeps an old state of the store alive. */
static void close_source(struct peer_snapshot_out *s)
{
    if (s->closed) {
        snapshot_writer_free(s->writer);
        s->writer = NULL;
        snapshot_hash_free(s->hash);
        s->hash = NULL;
        s->closed(s->ctx);
        s->closed = NULL;
    }
}

static void free_snapshot(struct peer_snapshot_out *s)
{
    list_remove(&s->link);
    close_source(s);
    buf_release(&s->head);
    buf_release(&s->making);
    buf_release(&s->ready);
    free(s);
}

/* Ends the transfer. peer_snapshot_out_reap() reports and frees it when no job
 * is running. */
static void end_sending(struct peer_snapshot_out *s, int err)
{
    if (s->is_over) {
        return;
    }
    s->is_over = true;
    s->err = err;
    peer_client_close(s->client);
    s->client = NULL;
    if (s->peers) {
        peers_later(s->peers);
    }
}

static void log_end(const struct peer_snapshot_out *s)
{
    struct peers *peers = s->peers;
    uint64_t took_ns = loop_now_ns(s->loop) - s->started_ns;
    if (s->err == 0) {
        log_info("sent database snapshot", LOG_UINT("snapshot-index", s->index),
                 LOG_ID("remote-peer-id", s->id),
                 LOG_UINT("bytes", s->snapshot_bytes),
                 LOG_STR("size", peer_size_text(s->snapshot_bytes).text),
                 LOG_DURATION("took", took_ns));
    } else {
        log_warn("failed to send database snapshot",
                 LOG_UINT("snapshot-index", s->index),
                 LOG_ID("local-member-id", peers->config.self),
                 LOG_ID("remote-peer-id", s->id),
                 LOG_UINT("bytes", s->snapshot_bytes),
                 LOG_INT("status", s->status), LOG_ERR(s->err));
    }
}

void peer_snapshot_out_reap(struct peers *peers)
{
    struct list over;
    list_init(&over);
    list_each(it, safe, &peers->snapshots_out)
    {
        struct peer_snapshot_out *s =
            container_of(it, struct peer_snapshot_out, link);
        if (s->is_over && !s->is_job_running) {
            list_remove(it);
            list_append(&over, it);
        }
    }
    while (!list_empty(&over)) {
        struct peer_snapshot_out *s =
            container_of(over.next, struct peer_snapshot_out, link);
        uint64_t id = s->id;
        bool ok = s->err == 0;
        log_end(s);
        free_snapshot(s);
        peers->config.callbacks.snapshot_sent(peers->config.callbacks.ctx, id,
                                              ok);
    }
}

void peer_snapshot_out_cancel(struct peers *peers, uint64_t id)
{
    list_each(it, safe, &peers->snapshots_out)
    {
        struct peer_snapshot_out *s =
            container_of(it, struct peer_snapshot_out, link);
        if (s->id == id) {
            end_sending(s, ERR_CANCELED);
        }
    }
}

void peer_snapshot_out_orphan(struct peers *peers)
{
    list_each(it, safe, &peers->snapshots_out)
    {
        struct peer_snapshot_out *s =
            container_of(it, struct peer_snapshot_out, link);
        list_remove(it);
        s->peers = NULL;
        end_sending(s, ERR_CANCELED);
        if (!s->is_job_running) {
            free_snapshot(s);
        }
    }
}

/* ---- on the loop thread ---- */

static void on_made(void *ctx);

static void peer_snapshot_out_start_job(struct peer_snapshot_out *s)
{
    s->is_job_running = true;
    loop_offload_bulk(s->loop, make_slice, on_made, s);
}

static const struct peer_client_events events;

static void peer_snapshot_out_dial(struct peer_snapshot_out *s)
{
    struct peer *p = peers_find(s->peers, s->id);
    if (!p || !peer_url(p)) {
        end_sending(s, ERR_NOT_FOUND);
        return;
    }
    s->client = peer_connect(p, &events, s);
}

/* Sends a finished slice as soon as the previous one has been sent. */
static void hand_over_slice(struct peer_snapshot_out *s)
{
    if (s->is_job_running || s->ready.size || !s->making.size) {
        return;
    }
    struct buf made = s->making;
    s->making = s->ready;
    s->ready = made;
    s->making.size = 0;
    s->made += made.size;
    if (s->made < s->body_bytes) {
        peer_snapshot_out_start_job(s);
    } else {
        close_source(s);
    }
}

static void on_made(void *ctx)
{
    struct peer_snapshot_out *s = ctx;
    s->is_job_running = false;
    if (!s->peers) {
        free_snapshot(s);
        return;
    }
    if (s->is_over) {
        peers_later(s->peers);
        return;
    }
    if (s->job_err != 0 || !s->making.size ||
        s->making.size > s->body_bytes - s->made) {
        end_sending(s, s->job_err ? s->job_err : ERR_CORRUPT);
        return;
    }
    hand_over_slice(s);
    if (!s->client) {
        peer_snapshot_out_dial(s);
    } else {
        peer_client_flush(s->client);
    }
}

static void peer_snapshot_out_on_connected(void *ctx)
{
    struct peer_snapshot_out *s = ctx;
    peer_client_start_request(s->client, "POST", "/raft/snapshot");
    struct buf *out = peer_client_out(s->client);
    peers_put_identity(s->peers, out);
    buf_printf(out,
               "Content-Type: application/octet-stream\r\n" PEER_HASH_FIELD
               ": " PEER_HASH_SHA256 "\r\n"
               "Content-Length: %" PRIu64 "\r\n\r\n",
               s->head.size + s->body_bytes);
    buf_append_slice(out, buf_slice(&s->head));
    peer_client_flush(s->client);
    peer_client_limit(s->client, PEER_SNAPSHOT_STALL_MS);
}

/* Called when the socket has taken all previous output. */
static bool peer_snapshot_out_on_flush(void *ctx, struct buf *out)
{
    struct peer_snapshot_out *s = ctx;
    if (s->made == s->body_bytes) {
        peer_client_limit(s->client, PEER_SNAPSHOT_ANSWER_MS);
    }
    buf_append_slice(out, buf_slice(&s->ready));
    struct peer *p = peers_find(s->peers, s->id);
    if (p) {
        p->sent_bytes += s->ready.size;
    }
    s->ready.size = 0;
    hand_over_slice(s);
    return s->ready.size > 0;
}

static int peer_snapshot_out_on_head(void *ctx, const struct http1 *http)
{
    struct peer_snapshot_out *s = ctx;
    s->status = http1_status(http);
    return 0;
}

static int peer_snapshot_out_on_body(void *ctx, struct slice bytes)
{
    return 0;
}

static int peer_snapshot_out_on_complete(void *ctx, bool keeps_alive)
{
    struct peer_snapshot_out *s = ctx;
    if (s->status == 100) {
        return 0;
    }
    bool is_sent = s->made == s->body_bytes && !s->ready.size;
    bool is_taken = s->status == 204 || s->status == 200;
    end_sending(s, is_sent && is_taken ? 0 : ERR_REFUSED);
    return 0;
}

static void peer_snapshot_out_on_closed(void *ctx, int err)
{
    struct peer_snapshot_out *s = ctx;
    s->client = NULL;
    end_sending(s, err ? err : ERR_CLOSED);
}

static const struct peer_client_events events = {
    .connected = peer_snapshot_out_on_connected,
    .flush = peer_snapshot_out_on_flush,
    .head = peer_snapshot_out_on_head,
    .body = peer_snapshot_out_on_body,
    .complete = peer_snapshot_out_on_complete,
    .closed = peer_snapshot_out_on_closed,
};

/* ---- public functions ---- */

void peer_send_snapshot(struct peers *peers, struct raft_message *m,
                        const struct snapshot_source *source,
                        uint64_t snapshot_bytes, void (*closed)(void *ctx),
                        void *ctx)
{
    struct peer_snapshot_out *s = mem_zalloc(sizeof *s);
    s->peers = peers;
    s->loop = peers->loop;
    s->id = m->to;
    s->index = m->snapshot ? m->snapshot->index : 0;
    s->writer = snapshot_writer_new(source, snapshot_bytes);
    s->snapshot_bytes = snapshot_bytes;
    s->body_bytes = snapshot_bytes + SNAPSHOT_HASH_SIZE;
    s->hash = snapshot_hash_new();
    s->closed = closed;
    s->ctx = ctx;
    s->started_ns = loop_now_ns(peers->loop);
    buf_init(&s->making, 16 << 20);
    buf_init(&s->ready, 16 << 20);
    uint8_t length[8];
    buf_init(&s->head, sizeof length + peer_message_size(m));
    put_be64(length, peer_message_size(m));
    buf_append(&s->head, length, sizeof length);
    peer_encode_message(m, &s->head);
    raft_message_release(m);
    list_append(&peers->snapshots_out, &s->link);
    log_info("sending database snapshot", LOG_UINT("snapshot-index", s->index),
             LOG_ID("remote-peer-id", s->id), LOG_UINT("bytes", snapshot_bytes),
             LOG_STR("size", peer_size_text(snapshot_bytes).text));
    peer_snapshot_out_start_job(s);
}
