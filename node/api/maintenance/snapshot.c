/*
 * Snapshot: the store as one file, generated while it is sent. Bulk threads
 * measure its size and generate it in batches; the next batch starts when the
 * client has read most of the last one. So memory stays at a few hundred KiB
 * for any size of the store.
 *
 *   open (store thread) -> measure (bulk) -> [fill (bulk) -> send (loop)]*
 *
 * A call that requires a leader first waits for a read index, so its snapshot
 * has all acknowledged writes even if a proxy has chosen a member that lags.
 */
#include <stdlib.h>

#include "base/version.h"
#include "internal.h"
#include "proto/proto.h"
#include "snapshot/snapshot.h"

struct snapshot {
    struct api *api;
    struct api_stream *stream; /* NULL: the client has gone */
    struct replica_read read;
    bool is_reading; /* `read` is pending */
    struct mvcc_snapshot *snapshot;
    struct snapshot_writer *writer;
    struct snapshot_hash *hash;
    uint64_t bytes;
    uint64_t sent;
    int64_t revision; /* the store had this revision when it was opened */
    /* Owned by a bulk thread while `busy`, else by the loop. */
    struct buf filled;
    bool busy; /* the store thread or a bulk thread is using this struct */
    bool at_end;
    int err;
};

static void snapshot_free(struct snapshot *s)
{
    if (s->is_reading) {
        replica_read_cancel(s->api->config.replica, &s->read);
    }
    snapshot_writer_free(s->writer);
    if (s->snapshot) {
        mvcc_snapshot_close(s->snapshot);
    }
    snapshot_hash_free(s->hash);
    buf_release(&s->filled);
    free(s);
}

/* True if the client has gone or an error occurred; then s is freed. */
static bool snapshot_abandoned(struct snapshot *s)
{
    s->busy = false;
    if (s->stream && s->err == 0) {
        return false;
    }
    if (s->stream) {
        s->stream->state = NULL;
        grpc_finish(s->stream->call, GRPC_UNKNOWN, err_text(s->err));
    }
    snapshot_free(s);
    return true;
}

/* ---- sending ---- */
static void snapshot_send_blob(struct snapshot *s, struct slice blob,
                               uint64_t remaining)
{
    uint8_t message[API_SNAPSHOT_CHUNK + 64];
    uint8_t *to =
        proto_u64(message, SNAPSHOT_RESPONSE_REMAINING_BYTES, remaining);
    to = proto_copy(proto_head(to, SNAPSHOT_RESPONSE_BLOB, blob.size), blob);
    const struct api_callbacks *callbacks = &s->api->config.callbacks;
    struct version cluster =
        version_parse(callbacks->cluster_version(callbacks->ctx));
    struct version_text series = version_format(
        version_is_inherited(cluster) ? version_series(cluster)
                                      : version_parse(ETCD_STORAGE_VERSION));
    struct slice version = slice_str(series.text);
    to = proto_copy(proto_head(to, SNAPSHOT_RESPONSE_VERSION, version.size),
                    version);
    grpc_send_bytes(s->stream->call, slice_of(message, (size_t)(to - message)),
                    NULL);
}

static void snapshot_send_filled(struct snapshot *s)
{
    size_t at = 0;
    while (s->filled.size - at >= API_SNAPSHOT_CHUNK ||
           (s->at_end && s->filled.size > at)) {
        size_t size = s->filled.size - at;
        size = size > API_SNAPSHOT_CHUNK ? API_SNAPSHOT_CHUNK : size;
        s->sent += size;
        snapshot_send_blob(s, slice_of(s->filled.data + at, size),
                           s->bytes - s->sent);
        at += size;
    }
    buf_consume(&s->filled, at);
}

/* ---- bulk thread ---- */
static void api_snapshot_fill(void *ctx)
{
    struct snapshot *s = ctx;
    size_t want = (size_t)API_SNAPSHOT_CHUNK * API_SNAPSHOT_BATCH;
    while (s->err == 0 && !s->at_end && s->filled.size < want) {
        struct slice piece;
        int err = snapshot_writer_next(s->writer, &piece);
        if (err == ERR_NOT_FOUND) {
            s->at_end = true;
        } else if (err) {
            s->err = err;
        } else {
            snapshot_hash_add(s->hash, piece);
            s->err = buf_append_slice(&s->filled, piece);
        }
    }
}

static void api_snapshot_filled(void *ctx);

static void snapshot_next_batch(struct snapshot *s)
{
    s->busy = true;
    loop_offload_bulk(s->api->config.loop, api_snapshot_fill,
                      api_snapshot_filled, s);
}

static void api_snapshot_drained(struct grpc_call *call)
{
    struct api_stream *stream = grpc_call_ctx(call);
    struct snapshot *s = stream->state;
    if (s && !s->busy) {
        snapshot_next_batch(s);
    }
}

static void api_snapshot_filled(void *ctx)
{
    struct snapshot *s = ctx;
    if (snapshot_abandoned(s)) {
        return;
    }
    snapshot_send_filled(s);
    struct api_stream *stream = s->stream;
    if (s->at_end) {
        uint8_t hash[SNAPSHOT_HASH_SIZE];
        snapshot_hash_end(s->hash, hash);
        snapshot_send_blob(s, slice_of(hash, sizeof hash), 0);
        const struct api_callbacks *callbacks = &s->api->config.callbacks;
        if (callbacks->backed_up) {
            callbacks->backed_up(callbacks->ctx, grpc_call_remote(stream->call),
                                 s->revision);
        }
        grpc_finish(stream->call, GRPC_OK, NULL);
        stream->state = NULL;
        snapshot_free(s);
        return;
    }
    struct grpc_call *call = stream->call;
    if (grpc_call_queued(call) > API_SNAPSHOT_CHUNK) {
        grpc_call_on_drain(call, API_SNAPSHOT_CHUNK, api_snapshot_drained);
    } else {
        snapshot_next_batch(s);
    }
}

static void api_snapshot_measure(void *ctx)
{
    struct snapshot *s = ctx;
    s->err = snapshot_measure(mvcc_snapshot_source(s->snapshot), &s->bytes);
}

static void api_snapshot_measured(void *ctx)
{
    struct snapshot *s = ctx;
    if (snapshot_abandoned(s)) {
        return;
    }
    s->writer =
        snapshot_writer_new(mvcc_snapshot_source(s->snapshot), s->bytes);
    snapshot_next_batch(s);
}

static void api_snapshot_opened(void *ctx, struct mvcc_snapshot *snapshot,
                                int err)
{
    struct snapshot *s = ctx;
    s->snapshot = err ? NULL : snapshot;
    s->err = err;
    if (snapshot_abandoned(s)) {
        return;
    }
    s->busy = true;
    loop_offload_bulk(s->api->config.loop, api_snapshot_measure,
                      api_snapshot_measured, s);
}

static void api_snapshot_begin(struct replica_read *read, int err)
{
    struct snapshot *s = container_of(read, struct snapshot, read);
    s->is_reading = false;
    if (err) {
        api_fail(s->stream->call, err); /* api_snapshot_end() frees `s` */
        return;
    }
    s->revision = mvcc_revision(*s->api->mvcc);
    s->busy = true;
    mvcc_snapshot_open(*s->api->mvcc, api_snapshot_opened, s);
}

/* ---- the method ---- */
void api_snapshot(struct grpc_call *call, struct slice message)
{
    struct api_stream *stream = grpc_call_ctx(call);
    if (stream->state) {
        return; /* a second request message is ignored */
    }
    if (!grpc_unpack(call, &pb__snapshot_request__descriptor, message)) {
        return;
    }
    struct snapshot *s = mem_zalloc(sizeof *s);
    s->api = stream->api;
    s->stream = stream;
    s->hash = snapshot_hash_new();
    buf_init(&s->filled, SIZE_MAX);
    stream->state = s;
    if (stream->has_leader) {
        s->read.done = api_snapshot_begin;
        s->is_reading = true;
        replica_read(s->api->config.replica, &s->read);
    } else {
        api_snapshot_begin(&s->read, 0);
    }
}

void api_snapshot_end(struct grpc_call *call)
{
    struct api_stream *stream = grpc_call_ctx(call);
    struct snapshot *s = stream->state;
    if (s) {
        stream->state = NULL;
        s->stream = NULL;
        if (!s->busy) {
            snapshot_free(s);
        }
    }
    api_stream_end(call);
}
