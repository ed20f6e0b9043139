/*
 * The response to a Range, or to the ranges of a Txn that only reads, made in
 * slices. One thread at a time owns it: the loop (read.c), or the I/O thread of
 * the client's connection (handover.c).
 */
#ifndef API_RANGES_H
#define API_RANGES_H

#include "response_parts.h"

struct api_meter;
struct api_long_read;

struct api_ranges {
    /* The jobs from `at` to `count` have begun and not ended. Those of a Txn
     * are on the heap. */
    struct apply_range_job *jobs;
    size_t count, at;
    int64_t revision; /* the revision for the response header */
    bool is_txn;
    bool has_succeeded; /* TxnResponse.succeeded */
    /* The response after its header is `parts`, followed by `body`. */
    struct api_parts parts;
    struct buf *body;
    struct mvcc_view *view; /* NULL: the loop reads the store itself */
    bool has_begun;         /* a slice has run */
    bool is_long;           /* the current range needs several slices */
    /* Only for a Txn: the offset in `body` of the current range's response. If
     * the range is long, parts.items[head] is reserved for its head, and the
     * parts had `before` bytes when it began. */
    size_t mark, head, before;
};

/* ---- ranges.c ---- */
/* Reads one slice: several short ranges, or a part of a long one. The response
 * is complete when `at` has reached `count`. Errors of api_parts_step(). */
int api_ranges_read_slice(struct api_ranges *r, struct mvcc *m);
/* api_parts_count() for a response that is not complete. */
int api_ranges_count(struct api_ranges *r);
/* Whether the response so far fits into any tenant's allowance. */
bool api_ranges_are_small(const struct api_ranges *r);
/* Releases all but `body`, and leaves a response without ranges. */
void api_ranges_release(struct api_ranges *r);

/* ---- handover.c ---- */
/* Lets the I/O thread of the call's connection make and send the response,
 * before its first slice. False: the loop has to read it. The caller has
 * checked permissions; the jobs and their keys must live as long as the
 * call. If memory gets short, the thread may give up and have `again` called.
 */
bool api_hand_over(struct api *a, struct grpc_call *call, struct api_ranges *r,
                   void (*again)(struct grpc_call *call));
/* On the I/O thread: adds the time since since_ns to the call's meter, which
 * may be NULL. */
void api_handover_worked(struct api_meter *m, uint64_t since_ns);

/* ---- read.c ---- */
/* Serves a read-only Txn; `txn` lives as long as the call. */
void api_txn_read(struct grpc_call *call, const Pb__TxnRequest *txn,
                  bool is_serializable);
/* A view of the store for a sorted Range that the loop reads in several slices;
 * sets w->view_ms. *ret_view NULL: no view is available, so read everything in
 * one slice. ERR_COMPACTED. */
int api_view_on_loop(struct api *a, const struct apply_range_job *job,
                     struct api_long_read *w, struct mvcc_view **ret_view);

#endif
