/*
 * The watch hub sends events to watchers. It stores which keys each watcher
 * watches and up to which revision it has received events. It does not depend
 * on gRPC: each stream has a callback that takes responses. Pure, except that
 * it reads mvcc.
 *
 * On the path of a Put: apply -> mvcc_end -> (server) watch_notify, which finds
 * the watchers by key (hash table) and by range (interval tree), encodes the
 * event once, and sends the same bytes to every stream.
 *
 *   created --> synced <-------------+    gets events from watch_notify()
 *      |          | deferred, or the | has received all events
 *      |          v store replaced   |
 *      +------> unsynced ------------+    gets events from watch_catch_up(),
 *                 |                       or from another thread (offload.c)
 *                 v its next revision was compacted
 *              cancelled
 *
 * A watcher's position is its next_revision: it has received all events below
 * that revision and none from it on. Nothing is buffered for a stream whose
 * client reads too slowly: its watchers become unsynced and get the events from
 * the history later. Watchers are deferred in the same way when a pass of the
 * loop has used up its budget, or memory is short. All events of a revision for
 * one watcher are in one response, unless it is fragmented. If they can never
 * fit into memory, the watcher is canceled as if that revision had been
 * compacted.
 *
 * Loop thread only, except for watch_offload_step().
 */
#ifndef WATCH_WATCH_H
#define WATCH_WATCH_H

#include <stdbool.h>
#include <stdint.h>

#include "base/bytes.h"
#include "base/slice.h"
#include "mvcc/mvcc.h"

struct memory_budget;

struct watch_hub;
struct watch_stream;

enum {
    /* Limits of one catch-up pass. The pass ends at the first revision after
     * one of them is reached. */
    WATCH_PASS_EVENTS_MAX = 8192,    /* events read */
    WATCH_PASS_REVISIONS_MAX = 1000, /* revisions with events for a watcher */
    /* Event bytes, counted once for each group of watchers that gets them. */
    WATCH_PASS_BYTES_MAX = 1 << 20,
    WATCH_PASS_PAIRS_MAX = 32768,  /* pairs of an event and a watcher */
    WATCH_PASS_WATCHERS_MAX = 512, /* watchers that take part */
    WATCH_PASS_LOOKS_MAX = 4096,   /* watchers examined for taking part */
    WATCH_PROGRESS_JITTER = 10,    /* percent of the progress interval */
    WATCH_PROGRESS_DOUBLINGS = 6,  /* limit for progress_doublings */
    /* The work of matching an event to a watcher, in bytes. Its key is compared
       with the watcher's range, which adds one for so many bytes. */
    WATCH_VISIT_WORK = 32,
    WATCH_COMPARED_BYTES = 32,
    /* A watch is short if its key and range_end together fit in this size. */
    WATCH_SHORT_BYTES_MAX = 1024,
};

/* One response, for the callback. `revision` is the header's, even if 0. */
struct watch_response {
    int64_t revision;
    int64_t watch_id;
    bool created;
    bool canceled;
    bool fragment;
    int64_t compact_revision;
    const char *cancel_reason; /* NULL: none */
    /* The encoded `events` fields; NULL: none. The callback takes a reference
     * if it keeps them. */
    struct bytes *events;
    uint32_t event_count;
};

/* Takes a response. False: the stream's queue is full. It then gets only
 * responses to its requests, and no events until watch_stream_resume(). Must
 * not call the hub. */
typedef bool watch_emit(void *ctx, const struct watch_response *response);

struct watch_config {
    /* Indirect, because a snapshot replaces the store. */
    struct mvcc *const *mvcc;
    /* Larger responses are split for watchers that asked for fragments. */
    uint64_t response_bytes_max;
    /* The budget of watch_notify() between two calls of watch_renew(), and that
     * of a catch-up pass: so much work for matching, and as much for encoding.
     * 0: no limit. */
    uint64_t work_max;
    struct memory_budget *budget;  /* NULL: memory is never short */
    uint64_t progress_interval_ms; /* 0: no progress notifications */
    uint64_t seed;                 /* for the jitter of the progress interval */
};

struct watch_hub *watch_new(const struct watch_config *config);
/* All streams must have been freed before. NULL is fine. */
void watch_free(struct watch_hub *h);

/* ---- streams and watchers ---- */
struct watch_stream *watch_stream_new(struct watch_hub *h, uint64_t now_ms,
                                      watch_emit *emit, void *ctx);
/* Frees the stream and its watchers; no response is sent. */
void watch_stream_free(struct watch_stream *s);
/* Marks the stream as full, as if its callback had returned false. */
void watch_stream_block(struct watch_stream *s);
void watch_stream_resume(struct watch_stream *s);
/* The stream's responses will be converted to JSON, which takes more memory. */
void watch_stream_expect_json(struct watch_stream *s);

struct watch_create {
    struct slice key; /* empty: the lowest key, "\0" */
    struct slice end;
    int64_t start_revision;
    int64_t watch_id; /* 0: the hub chooses one */
    bool progress_notify;
    bool prev_kv;
    bool fragment;
    bool no_put;
    bool no_delete;
};
/* Creates a watcher and sends a response with `created`. If the request is
 * invalid, the response has `created` and `canceled`. */
void watch_create(struct watch_stream *s, const struct watch_create *create);
/* Removes a watcher and sends a response with `canceled`. An unknown id is
 * ignored. */
void watch_cancel(struct watch_stream *s, int64_t watch_id);
/* Cancels the watchers for which `objection` returns a text, which becomes the
 * cancel_reason. It returns NULL for the others. */
void watch_review(struct watch_stream *s,
                  const char *(*objection)(void *ctx, struct slice key,
                                           struct slice end),
                  void *ctx);
/* Handles a progress request of the client. It gets a response only if all
 * watchers of the stream are synced and have reached their start revision, and
 * the stream is not full. */
void watch_progress(struct watch_stream *s);

/* ---- driving ---- */
/* Sends the last transaction's events to the synced watchers. To be called
 * after each mvcc_end(). */
void watch_notify(struct watch_hub *h);
/* Renews the budget of watch_notify(), once in each pass of the loop. */
void watch_renew(struct watch_hub *h);
/* Sends older events to unsynced watchers, in one bounded pass over the
 * history. True: another pass would find work now. *ret_err is an error of the
 * store; 0: none. */
bool watch_catch_up(struct watch_hub *h, int *ret_err);
/* True when a pass would find work. */
bool watch_wants_catch_up(const struct watch_hub *h);
/* Sends the periodic progress notifications that are due. */
void watch_tick(struct watch_hub *h, uint64_t now_ms);
/* The store was replaced by a snapshot: every watcher continues from the
 * history of the new one. */
void watch_resync(struct watch_hub *h);

/* The progress of a stream's watchers. */
struct watch_stream_stats {
    uint64_t watcher_count;
    uint64_t unsynced_count;
    /* Number of revisions that the slowest watcher has not received yet. */
    int64_t behind;
};
/* Examines at most *looks watchers, and subtracts their number from *looks. */
void watch_stream_get_stats(const struct watch_stream *s, uint64_t *looks,
                            struct watch_stream_stats *ret_stats);

struct watch_stats {
    uint64_t stream_count;
    uint64_t watcher_count;
    uint64_t unsynced_count; /* etcd calls them slow watchers */
    uint64_t events_total;
    uint64_t work_total; /* see WATCH_VISIT_WORK; and the bytes encoded */
    /* The total size of all watched ranges, and of those above
     * WATCH_SHORT_BYTES_MAX. */
    uint64_t key_bytes, long_key_bytes;
};
void watch_get_stats(const struct watch_hub *h, struct watch_stats *ret_stats);

static inline uint64_t watch_memory_bytes(const struct watch_stats *s)
{
    /* This includes the watcher's group and its entries in the hub's tables. */
    enum { WATCHER_BYTES = 300 };
    return s->watcher_count * WATCHER_BYTES + s->key_bytes;
}

/* Asserts the invariants of the hub. Its cost grows with the number of
 * watchers, so only tests and the simulator call it. */
void watch_check(const struct watch_hub *h);

/* ---- offload.c: another thread sends old events to a stream ---- */
enum {
    /* Streams that may use this at the same time. For all others, the hub reads
       the history once. */
    WATCH_OFFLOAD_STREAMS_MAX = 4,
};
struct watch_offload;
/* Detaches those watchers of the stream from the hub that have not received the
 * last `least` or more revisions of `history`. `history` must stay valid until
 * the last watch_offload_step(). `emit` is called on the other thread. NULL:
 * there are no such watchers, the stream is full, or WATCH_OFFLOAD_STREAMS_MAX
 * is reached. */
struct watch_offload *watch_offload_new(struct watch_stream *s,
                                        struct mvcc *history, int64_t least,
                                        watch_emit *emit, void *ctx);
/* Called by the other thread: one pass like that of watch_catch_up(). False: it
 * must not be called again, because all events were sent, a watcher was
 * cancelled, or the stream is full. */
bool watch_offload_step(struct watch_offload *a);
/* Returns the watchers to the hub, and frees `a`. The stream may have been
 * freed in the meantime. */
void watch_offload_end(struct watch_offload *a);

#endif
