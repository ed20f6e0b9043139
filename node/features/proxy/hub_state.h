/* Shared by the files of the hub. */
#ifndef PROXY_HUB_STATE_H
#define PROXY_HUB_STATE_H

#include "base/err.h"
#include "base/list.h"
#include "base/table.h"
#include "hub.h"
#include "proto/proto.h"

/* A response's header, and the newest one that came over a link. */
struct hub_header {
    uint64_t cluster_id;
    uint64_t member_id;
    int64_t revision;
    uint64_t raft_term;
};

struct hub {
    struct hub_config config;
    struct list links;
    uint64_t events_coalesced;
};

struct hub_link {
    struct hub *hub;
    struct list link; /* in hub->links */
    struct slice token;
    bool has_leader;
    void *uplink;
    bool is_up;
    struct list streams;
    struct list groups;
    struct list broadcasts; /* in order of creation */
    struct list pending;   /* broadcasts, in the order their creates went out */
    struct table by_id;    /* broadcasts with a watch id at the member */
    struct table by_range; /* groups */
    int64_t last_id;
    struct hub_header header;
};

/* The broadcasts of one range. */
struct hub_group {
    struct table_link table;
    struct list link;
    struct slice key; /* with the namespace's prefix; owned by the group */
    struct slice end;
    struct list broadcasts;
};

/* waiting (link down) -> pending (create sent) -> created -> freed; back to
 * waiting when the link is lost. */
struct hub_broadcast {
    struct hub_link *link;
    struct hub_group *group;
    struct table_link table;
    struct list in_group;
    struct list in_link;
    struct list in_pending;
    int64_t id; /* at the member; 0: waiting */
    /* Revision from which on events are still to come; 0: not known yet. */
    int64_t next;
    bool is_created;
    bool is_live; /* has caught up with the current revision */
    /* Began at a future revision. A member reports no progress on a stream with
     * such a watch. */
    bool is_ahead;
    struct list watchers;
    uint32_t count;
};

struct hub_watcher {
    struct table_link table;
    struct list in_stream;
    struct list in_broadcast;
    struct hub_stream *stream;
    struct hub_broadcast *broadcast; /* NULL: its client is slow */
    int64_t id;                      /* valid if has_id */
    int64_t next; /* first revision wanted; 0: from the current one on */
    bool has_id;  /* `id` was chosen by the client, or sent to it */
    bool is_created_sent; /* the "created" response was sent to the client */
    bool progress;
    bool prev_kv;
    bool no_put;
    bool no_delete;
    bool fragment;
    struct slice key; /* with the namespace's prefix; owned by the watcher */
    struct slice end;
};

struct hub_stream {
    struct hub *hub;
    struct hub_link *link; /* NULL: ended */
    struct list in_link;
    void *ctx;
    struct list watchers;
    struct table by_id;
    uint32_t count;
    uint32_t created_pending; /* watchers without a "created" response yet */
    int64_t next_id;
    bool is_slow;
    bool wants_progress;
};

/* ---- hub_link.c ---- */
struct hub_link *hub_link_get(struct hub *h, const struct credentials *c);
void hub_link_release(struct hub_link *l); /* if no stream is left */
/* Puts the watcher into a broadcast, a new one if need be. */
void hub_subscribe(struct hub_watcher *w);
/* Removes the watcher from its broadcast; a broadcast without watchers is
 * cancelled. */
void hub_unsubscribe(struct hub_watcher *w);
void hub_request_progress(struct hub_link *l);

/* ---- hub.c ---- */
/* Assigns the watch id: the client's choice, or an unused one. */
void hub_watcher_name(struct hub_watcher *w);
void hub_watcher_free(struct hub_watcher *w);

/* ---- hub_send.c: messages to clients ---- */
struct hub_response {
    const struct hub_header *header;
    int64_t watch_id;
    bool created;
    bool canceled;
    int64_t compact_revision;
    struct slice reason;
    bool fragment;
};
void hub_send(struct hub_stream *s, const struct hub_response *say,
              struct bytes *events);
void hub_send_created(struct hub_watcher *w, const struct hub_header *header);

/* The events of one response, encoded once in each of the variants that
 * watchers request. */
enum { HUB_FORMS = 8 };
struct hub_event {
    struct slice message;
    int64_t revision;
    bool is_delete;
};
struct hub_events {
    const struct hub *hub;
    struct hub_event *list;
    uint32_t count;
    struct bytes *forms[HUB_FORMS];
    bool is_made[HUB_FORMS];
    size_t bytes, prev_bytes; /* all events, and their previous values */
};
void hub_events_release(struct hub_events *e);
/* False: there is no memory for the watcher's copy of the events. */
bool hub_events_fit(const struct hub_watcher *w, const struct hub_events *e);
/* Sends the events that the watcher has requested and not seen yet, if any.
 * False: there are some, but its client is slow, and nothing was sent. */
bool hub_send_events(struct hub_watcher *w, const struct hub_header *header,
                     struct hub_events *e);

#endif
