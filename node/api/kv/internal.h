/* The KV service. */
#ifndef API_KV_INTERNAL_H
#define API_KV_INTERNAL_H

#include "api/quota/internal.h"
#include "ranges.h"

enum {
    API_SLICE_BYTES = 512 << 10, /* a slice ends soon after this many bytes */
    /* No range begins later than this in a slice. */
    API_SLICE_MS = 5,
    API_STREAM_FIRST_KEYS = 10,       /* in the first RangeStreamResponse */
    API_STREAM_QUEUE_BYTES = 1 << 20, /* reading pauses while more is unsent */
    /* An I/O thread sends this much before it needs a new view of the store. */
    API_STREAM_OFFLOADED_BYTES = 16 << 20,
};

/* ---- check.c ---- */
int api_check_range(const struct proto_range *r);
int api_check_put(const struct proto_put *p);
int api_check_delete(const struct proto_delete *d);
int api_check_txn(const Pb__TxnRequest *txn, uint32_t ops_max);

/* ---- kv.c ---- */
api_method api_kv_put, api_kv_delete_range, api_kv_compact;

/* ---- overlap.c ---- */
int api_check_overlap(Pb__RequestOp **ops, size_t count);

/* ---- range_stream.c ---- */
api_method api_kv_range_stream;
void api_kv_range_stream_end(struct grpc_call *call);

/* ---- read.c ---- */
api_method api_kv_range;

/* ---- txn.c ---- */
api_method api_kv_txn;

/* ---- write.c ---- */
/* Proposes a write of keys, now or later, or rejects it. A Txn, and a message
 * that is not the call's own, must be in the call's memory. */
void api_write(struct api_call *c, const struct apply_write *w,
               void (*proceed)(struct api_call *c));
/* Also resumes held writes, or rejects those that have waited too long. */
void api_write_tick(struct api *a);
bool api_write_run(struct waiter *job);

#endif
