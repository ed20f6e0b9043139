/* Hash: CRC-32C over the whole store in the order of a snapshot, bucket by
 * bucket, without the rows that differ between members with equal data. */
#include <stdlib.h>

#include "base/crc32c.h"
#include "internal.h"
#include "snapshot/snapshot.h"

struct hash {
    struct api *api;
    struct grpc_call *call; /* referenced */
    struct mvcc_snapshot *snapshot;
    uint32_t crc;
    int err;
};

static bool api_hash_is_left_out(struct slice bucket, struct slice key)
{
    return slice_eq_str(bucket, "meta") &&
           (slice_starts(key, slice_str(LIMIT_USE_ROWS)) ||
            slice_eq_str(key, "consistent_index") ||
            slice_eq_str(key, "term") || slice_eq_str(key, "storageVersion"));
}

static int api_hash_add_bucket(struct hash *h,
                               const struct snapshot_source *source,
                               struct slice bucket)
{
    struct slice key, value;
    int err;
    h->crc = crc32c(h->crc, bucket.data, bucket.size);
    while ((err = source->next_record(source->ctx, &key, &value)) == 0) {
        if (!api_hash_is_left_out(bucket, key)) {
            h->crc = crc32c(h->crc, key.data, key.size);
            h->crc = crc32c(h->crc, value.data, value.size);
        }
    }
    return err == ERR_NOT_FOUND ? 0 : err;
}

/* On the thread pool. */
static void api_hash_work(void *ctx)
{
    struct hash *h = ctx;
    const struct snapshot_source *source = mvcc_snapshot_source(h->snapshot);
    struct slice bucket;
    int err = source->rewind(source->ctx);
    while (err == 0 && (err = source->next_bucket(source->ctx, &bucket)) == 0) {
        err = api_hash_add_bucket(h, source, bucket);
    }
    h->err = err == ERR_NOT_FOUND ? 0 : err;
}

static void api_hash_hashed(void *ctx)
{
    struct hash *h = ctx;
    if (h->snapshot) {
        mvcc_snapshot_close(h->snapshot);
    }
    if (!grpc_call_alive(h->call)) {
        /* the client has gone */
    } else if (h->err) {
        api_fail(h->call, h->err);
    } else {
        Pb__ResponseHeader header;
        api_header_pb(h->api, mvcc_revision(*h->api->mvcc), &header);
        Pb__HashResponse r = PB__HASH_RESPONSE__INIT;
        r.header = &header;
        r.hash = h->crc;
        grpc_reply(h->call, &r.base);
    }
    grpc_call_unref(h->call);
    free(h);
}

static void api_hash_opened(void *ctx, struct mvcc_snapshot *snapshot, int err)
{
    struct hash *h = ctx;
    struct loop *loop = h->api->config.loop;
    h->snapshot = snapshot;
    h->err = err;
    if (err) {
        api_hash_hashed(h);
    } else if (loop) {
        loop_offload(loop, api_hash_work, api_hash_hashed, h);
    } else {
        api_hash_work(h);
        api_hash_hashed(h);
    }
}

void api_hash(struct grpc_call *call, struct slice message)
{
    if (!grpc_unpack(call, &pb__hash_request__descriptor, message)) {
        return;
    }
    struct hash *h = mem_zalloc(sizeof *h);
    h->api = api_of(call);
    h->call = grpc_call_ref(call);
    mvcc_snapshot_open(*h->api->mvcc, api_hash_opened, h);
}
