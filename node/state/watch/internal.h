/* Private header of watch/: the state, and functions that its files share. */
#ifndef WATCH_INTERNAL_H
#define WATCH_INTERNAL_H

#include "base/list.h"
#include "base/rng.h"
#include "base/table.h"
#include "watch.h"

/* The watchers that an event is matched against. All others cost nothing. */
enum watch_audience {
    WATCH_LIVE,    /* the synced ones */
    WATCH_IN_PASS, /* those that take part in the running catch-up pass */
    WATCH_AUDIENCES,
};

/* Even without a budget, an event reaches this many watchers, and a revision
 * has this many responses, of up to WATCH_FREE_BYTES each. So the watchers of
 * one client seldom delay those of another. */
enum { WATCH_FREE_WATCHERS = 8, WATCH_FREE_BYTES = 16 << 10 };

enum {
    /* The largest response that a batch makes of several events, or while
     * memory is short: the largest event fits. large.c makes the others. */
    WATCH_SHORT_RESPONSE_BYTES = 4 << 20,
    /* Largest size of a response's header, ids and flags. */
    WATCH_RESPONSE_OVERHEAD = 96,
    /* With this much memory, a batch takes events only for the first watcher of
       its pass. */
    WATCH_BATCH_MEMORY_MAX = 8 << 20,
};

/* The part of watch_config.work_max that is used. */
struct watch_spent {
    uint64_t matching, encoding;
};

/* The watchers of one key or one range. */
struct watch_group {
    struct list watchers[WATCH_AUDIENCES];
    uint64_t watcher_count; /* includes those in no audience */
    struct slice key;       /* owned */
    struct slice end;       /* owned; empty: the group watches one key */
    union {
        struct table_link link; /* for one key: in watch_hub.groups */
        struct {                /* for a range: node of the interval tree */
            struct watch_group *left;
            struct watch_group *right;
            /* Of the groups in this subtree that have watchers in the audience,
             * the one with the greatest end; NULL: none has. */
            const struct watch_group *last[WATCH_AUDIENCES];
            int height;
        };
    };
};

enum { WATCH_NO_BATCH = 0 };

/* Clients may create many watchers, so the size of this struct is checked
 * below. */
struct watcher {
    struct list in_group; /* empty when in no audience */
    struct list in_early; /* see watch_stream.early */
    struct list in_stream;
    struct list in_unsynced; /* empty when synced or offloaded */
    struct table_link by_id; /* hub.ids */
    struct watch_group *group;
    struct watch_stream *stream;
    int64_t id;
    int64_t next_revision; /* first revision whose events it has not received */
    uint32_t batch;        /* index + 1 of its slot in the current batch */
    bool progress_notify : 1;
    bool prev_kv : 1;
    bool fragment : 1;
    bool no_put : 1;
    bool no_delete : 1;
    bool synced : 1;
    bool in_pass : 1;      /* takes part in the running catch-up pass */
    bool had_events : 1;   /* received events since the last progress tick */
    bool is_offloaded : 1; /* see offload.c */
};
_Static_assert(sizeof(struct watcher) <= 400, "budget of a watcher");

struct watch_stream {
    struct watch_hub *hub;
    struct list in_hub;
    struct list watchers;
    struct list early; /* those whose start revision may be in the future */
    uint64_t watcher_count;
    uint64_t unsynced_count;
    uint64_t progress_count;       /* watchers with progress_notify */
    uint64_t offloaded_count;      /* unsynced watchers that are offloaded */
    struct watch_offload *offload; /* NULL: none are */
    int64_t offload_from; /* earlier revisions are too large for offload.c */
    int64_t next_id;
    uint64_t progress_due_ms;
    /* The interval is doubled this many times, because the client was still
     * reading the last notifications when the next were due. */
    uint8_t progress_doublings;
    bool was_blocked; /* `blocked` when notifications were due the last time */
    bool blocked;     /* its queue is full */
    bool is_json;
    watch_emit *emit;
    void *ctx;
};

/* An event of a batch. Its two encodings are created when needed. */
struct watch_event {
    struct bytes *record;
    int64_t mod_revision;
    bool tombstone;
    bool created;
    struct bytes *plain;     /* the `events` field without prev_kv */
    struct bytes *with_prev; /* the `events` field with prev_kv */
};

/* Borrows the record. */
static inline struct watch_event watch_event_of(const struct mvcc_event *e)
{
    return (struct watch_event){
        .record = e->record,
        .mod_revision = e->mod_revision,
        .tombstone = e->tombstone,
        .created = !e->tombstone && e->create_revision == e->mod_revision,
    };
}

/* An event for a watcher; element of the watcher's linked list in a batch. */
struct watch_pair {
    uint32_t event; /* index in watch_batch.events */
    uint32_t next;  /* index + 1 of the next pair; 0: last */
};

/* The concatenated encodings of several events for one watcher. They are
 * cached, since other watchers of its group mostly get the same events. */
struct watch_join {
    struct bytes *bytes; /* NULL: empty cache */
    uint32_t first;      /* index of the first event */
    uint32_t last;       /* index of the last event */
    uint32_t count;
    bool prev_kv;
};

/* A watcher of a batch with its list of pairs. */
struct watch_slot {
    struct watcher *watcher;
    uint32_t first; /* index + 1 of the first pair */
    uint32_t last;  /* index + 1 of the last pair */
    uint32_t lead;  /* index + 1 of the slot with the `join` of its group */
    struct watch_join join; /* used only in the first slot of a group */
};

/* The events of one transaction or one catch-up pass, with their watchers. */
struct watch_batch {
    struct watch_event *events;
    uint32_t event_count, event_capacity;
    struct watch_pair *pairs;
    uint32_t pair_count, pair_capacity;
    struct watch_slot *slots;
    uint32_t slot_count, slot_capacity;
    uint64_t bytes;
    uint64_t memory; /* an estimate for the events and their records */
    enum watch_audience audience;
    struct watch_spent *spent;
    /* The watchers that the last event has found beyond the budget. */
    struct watcher **surplus;
    uint32_t surplus_count, surplus_capacity;
};

struct watch_hub {
    struct watch_config config;
    struct mvcc *const *mvcc;
    /* Synced watchers have received all events up to this revision. */
    int64_t revision;
    struct table groups;        /* groups of one key, by key */
    struct watch_group *ranges; /* groups of a range: root of the tree */
    struct table ids;           /* (stream, id) -> watcher */
    struct list streams;
    /* The unsynced watchers that are not offloaded. Those that have exceeded
     * the budget of a pass are `crowded`; the two queues have passes in turn,
     * unless memory is short.
     */
    struct list unsynced, crowded;
    struct list large;            /* a third queue, for large.c */
    struct watch_large *building; /* NULL: no large response is being built */
    bool is_turn_of_crowded;
    bool has_left_out;        /* see watch_choose_pass() */
    uint64_t ready;           /* number of these whose stream is not full */
    uint32_t offloaded_count; /* streams with a struct watch_offload */
    struct watch_batch batch;
    /* watch_notify() has spent this much since the last watch_renew(). */
    struct watch_spent live;
    /* The hub of offload.c leaves large revisions to the main hub. */
    bool is_offload;
    int64_t too_large; /* the revision at which it has stopped; 0: none */
    /* The watchers that take part in the running catch-up pass. */
    struct watcher *pass[WATCH_PASS_WATCHERS_MAX];
    uint32_t pass_count;
    struct rng rng;
    struct watch_stats stats;
};

/* group.c */
/* Finds or creates the group of this range, and counts a watcher for it. An
 * empty `end` means one key. */
struct watch_group *watch_group_get(struct watch_hub *h, struct slice key,
                                    struct slice end);
/* Frees the group when its last watcher is gone. */
void watch_group_put(struct watch_hub *h, struct watch_group *g);
void watch_group_join(struct watcher *w, enum watch_audience audience);
void watch_group_leave(struct watcher *w, enum watch_audience audience);
/* Calls `found` for each group whose key or range contains `key`. It may leave
 * out those without watchers in the audience. */
void watch_groups_of(struct watch_hub *h, enum watch_audience audience,
                     struct slice key,
                     void (*found)(void *ctx, struct watch_group *g),
                     void *ctx);

/* tree.c */
struct watch_group *watch_tree_find(struct watch_group *root, struct slice key,
                                    struct slice end);
struct watch_group *watch_tree_insert(struct watch_group *root,
                                      struct watch_group *g);
struct watch_group *watch_tree_remove(struct watch_group *root,
                                      struct watch_group *g);
/* Call it when an audience of `g` has become empty, or is no longer empty. */
void watch_tree_refresh(struct watch_group *root, const struct watch_group *g);
/* Calls `found` for each group with watchers in the audience whose range
 * contains `key`. */
void watch_tree_stab(struct watch_group *root, enum watch_audience audience,
                     struct slice key,
                     void (*found)(void *ctx, struct watch_group *g),
                     void *ctx);

/* batch.c */
void watch_batch_release(struct watch_batch *b);
void watch_batch_reset(struct watch_batch *b);
/* Adds an event for the watchers of its key in the batch's audience. The caller
 * has to take the batch's `surplus` out of the audience. */
void watch_batch_add(struct watch_hub *h, const struct mvcc_event *event);

/* Removes the events from `revision` on from a watcher's list. */
void watch_batch_truncate(struct watch_batch *b, struct watch_slot *slot,
                          int64_t revision);

/* response.c */
/* Sends a watcher its events of the batch, if the budget allows it. `rank`: the
 * number of watchers before it in the batch. The watcher needs the history from
 * the returned revision on, or INT64_MAX if it got all events. If it got none,
 * slot->first is 0 afterwards. 0: large.c has taken it over. */
int64_t watch_respond(struct watch_hub *h, struct watch_slot *slot,
                      uint32_t rank, int64_t revision);

/* The encoded `events` field of one event; the caller owns it. */
struct bytes *watch_encode_event(struct watch_hub *h,
                                 const struct mvcc_event *event, bool prev_kv);

/* large.c */
/* Takes over an unsynced watcher that has all events before `revision`. */
void watch_large_enqueue(struct watcher *w, int64_t revision);
/* Builds a slice of a response, or sends it. ERR_AGAIN: it waits for memory;
 * errors of the store. */
int watch_large_step(struct watch_hub *h);
/* Frees the response that is being built, if any. */
void watch_large_abort(struct watch_hub *h);

/* offload.c */
/* Stops the other thread, because one of the detached watchers is removed. */
void watch_offload_stop(struct watch_offload *a);
/* The stream is being freed. `a` may be NULL. */
void watch_offload_forget(struct watch_offload *a);

/* watcher.c */
struct watcher *watch_find(const struct watch_stream *s, int64_t id);
/* Adds a synced watcher without sending a response. */
struct watcher *watch_add(struct watch_stream *s, const struct watch_create *c,
                          struct slice key);
/* Makes a watcher unsynced: it has not received events from this revision on.
 */
void watch_unsync(struct watcher *w, int64_t next_revision);
void watch_sync(struct watcher *w);
/* Removes and frees a watcher without sending a response. */
void watch_drop(struct watcher *w);
/* Removes a watcher, with a response that makes the client list its keys again.
 * etcd's Go client reports no other kind of cancellation to its caller. */
void watch_end_compacted(struct watcher *w, int64_t compact_revision,
                         const char *reason);
/* Whether the watcher's start revision is above `revision`. */
bool watch_is_early(const struct watcher *w, int64_t revision);
/* The watcher has received all events below this revision. */
void watch_advance(struct watcher *w, int64_t next_revision);

#endif
