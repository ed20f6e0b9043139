/* Private header of watch/: the state, and functions that its files share. */
#ifndef WATCH_INTERNAL_H
#define WATCH_INTERNAL_H

#include "base/list.h"
#include "base/rng.h"
#include "base/table.h"
#include "watch.h"

/* The watchers of one key or one range. */
struct watch_group {
    struct list watchers;
    struct slice key; /* owned */
    struct slice end; /* owned; empty: the group watches one key */
    union {
        struct table_link link; /* for one key: in watch_hub.groups */
        struct {                /* for a range: node of the interval tree */
            struct watch_group *left;
            struct watch_group *right;
            /* The group with the greatest end in this subtree. */
            const struct watch_group *last;
            int height;
        };
    };
};

enum { WATCH_NO_BATCH = 0 };

/* Clients may create many watchers, so the size of this struct is checked
 * below. */
struct watcher {
    struct list in_group;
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
    bool future : 1;       /* created with a start revision in the future */
    bool in_pass : 1;      /* takes part in the running catch-up pass */
    bool had_events : 1;   /* received events since the last progress tick */
    bool is_offloaded : 1; /* see offload.c */
};
_Static_assert(sizeof(struct watcher) <= 400, "budget of a watcher");

struct watch_stream {
    struct watch_hub *hub;
    struct list in_hub;
    struct list watchers;
    uint64_t watcher_count;
    uint64_t unsynced_count;
    uint64_t progress_count;       /* watchers with progress_notify */
    uint64_t offloaded_count;      /* unsynced watchers that are offloaded */
    struct watch_offload *offload; /* NULL: none are */
    int64_t next_id;
    uint64_t progress_due_ms;
    /* The interval is doubled this many times, because the client was still
     * reading the last notifications when the next were due. */
    uint8_t progress_doublings;
    bool was_blocked; /* `blocked` when notifications were due the last time */
    bool blocked;     /* its queue is full */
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
    uint32_t count;
    uint32_t lead; /* index + 1 of the slot with the `join` of its group */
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
    struct list
        unsynced;   /* queue of unsynced watchers that are not offloaded */
    uint64_t ready; /* number of these whose stream is not full */
    uint32_t offloaded_count; /* streams with a struct watch_offload */
    struct watch_batch batch;
    /* The watchers that take part in the running catch-up pass. */
    struct watcher *pass[WATCH_PASS_WATCHERS_MAX];
    uint32_t pass_count;
    struct rng rng;
    struct watch_stats stats;
};

/* group.c */
/* Finds or creates the group of this range; an empty `end` means one key. */
struct watch_group *watch_group_get(struct watch_hub *h, struct slice key,
                                    struct slice end);
/* Frees the group when it has no watchers left. */
void watch_group_put(struct watch_hub *h, struct watch_group *g);
/* Calls `found` for each group whose key or range contains `key`. */
void watch_groups_of(struct watch_hub *h, struct slice key,
                     void (*found)(void *ctx, struct watch_group *g),
                     void *ctx);
/* tree.c */
struct watch_group *watch_tree_find(struct watch_group *root, struct slice key,
                                    struct slice end);
struct watch_group *watch_tree_insert(struct watch_group *root,
                                      struct watch_group *g);
struct watch_group *watch_tree_remove(struct watch_group *root,
                                      struct watch_group *g);
/* Calls `found` for each group whose range contains `key`. */
void watch_tree_stab(struct watch_group *root, struct slice key,
                     void (*found)(void *ctx, struct watch_group *g),
                     void *ctx);

/* batch.c */
void watch_batch_release(struct watch_batch *b);
void watch_batch_reset(struct watch_batch *b);
/* Adds an event for all watchers of its key for which `wants` returns true. */
void watch_batch_add(struct watch_hub *h, const struct mvcc_event *event,
                     bool (*wants)(const struct watcher *w,
                                   const struct mvcc_event *event));
/* Sends the events of one watcher. False: its stream is full now. */
bool watch_batch_emit(struct watch_hub *h, const struct watch_slot *slot,
                      int64_t revision);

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

#endif
