/*
 * The history of all calls and events that clients of a cluster recorded, and a
 * check that it is consistent with a single store, whose revisions order all
 * changes.
 */
#ifndef WEATHER_HISTORY_H
#define WEATHER_HISTORY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum call_kind {
    CALL_PUT,
    CALL_SWAP,      /* a put if the key was last changed at `expected` */
    CALL_READ,      /* linearizable */
    CALL_STALE,     /* serializable */
    CALL_PAST,      /* at revision `at` */
    CALL_COUNT,     /* how many keys there are, linearizable */
    CALL_RENEW,     /* a lease; `value` is that of its key */
    CALL_INCREMENT, /* `value` is the sum, its decimal digits read as hex */
    CALL_LOCK,      /* held from start_us to end_us */
};

/* An answered call. All times are in microseconds, by one clock. */
struct call {
    enum call_kind kind;
    /* SWAP: the key had changed, so the call counts as a READ. */
    bool is_refused;
    uint32_t key;
    uint64_t value; /* unique among all writes; 0: no such key */
    int64_t revision;
    /* Reads: the revision that last changed the key; 0: no such key. */
    int64_t changed;
    int64_t at;       /* PAST */
    int64_t expected; /* SWAP */
    uint64_t count;   /* COUNT */
    uint64_t start_us, end_us;
    uint64_t ttl_us; /* RENEW */
};

/* An event that a watcher received. */
struct event {
    int64_t revision;
    uint32_t key;
    uint64_t value; /* 0: it was deleted */
    uint64_t at_us;
};

struct events {
    struct event *items;
    size_t count, capacity;
    int64_t first; /* the revision at which the watch began */
};

struct calls {
    struct call *items;
    size_t count, capacity;
};

/* A part of a POST that the target of the webhook has processed. */
struct delivery {
    enum {
        DELIVERY_CHANGE,
        DELIVERY_GAP,      /* the changes after `position` are missing */
        DELIVERY_KEY,      /* a key as it is at `position` */
        DELIVERY_KEYS_END, /* there is no other key at `position` */
    } kind;
    struct event event; /* the event describes a change or a key */
    int64_t position;
};

struct deliveries {
    struct delivery *items;
    size_t count, capacity;
};

struct history {
    struct calls calls;
    /* The first has all events, and the others are compared with it. The last
     * began when the failures had ended. */
    struct events *watchers;
    size_t watcher_count;
    uint32_t key_count;
    struct deliveries deliveries;
    bool is_all_delivered; /* false: they may end early */
};

void calls_add(struct calls *calls, struct call call);
void events_add(struct events *events, struct event event);
void deliveries_add(struct deliveries *all, struct delivery delivery);

/* Finds the last event of the key up to the revision. NULL: there is none. */
const struct event *history_find(const struct events *events, uint32_t key,
                                 int64_t revision);

/* Returns NULL when everything fits, else a text with the contradiction, which
 * the caller frees. */
char *history_check(const struct history *h);

/* Tests the check itself: spoils copies of a correct history, each in another
 * way, and returns how many of them history_check() accepts. Prints their names
 * to stderr. */
unsigned history_check_blind(const struct history *h);

#endif
