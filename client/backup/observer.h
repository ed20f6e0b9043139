/*
 * Observes the cluster for the follower, which stores the observations with the
 * changes. A member may take minutes for a hash, so the observer has a
 * connection and a thread of its own. The pauses grow with the store and with
 * the number of leases, which limits the load on the cluster.
 */
#ifndef CLIENT_BACKUP_OBSERVER_H
#define CLIENT_BACKUP_OBSERVER_H

#include <pthread.h>

#include "change_writer.h"
#include "source.h"

struct observer {
    pthread_mutex_t lock;
    uint64_t watch_count; /* the number of observer_restart() calls */
    bool is_ready;        /* the follower has not taken `last` yet */
    struct observation last;
    uint64_t last_watch; /* `watch_count` when `last` began */

    /* Used by the observer's thread alone. */
    struct source *source;
    int64_t pause_s;     /* until the next step */
    size_t first_reread; /* index of the first known lease whose TTL was read */
    int64_t hash_wait_s; /* until the next hash */
};

void observer_init(struct observer *o, struct source *s);
void observer_release(struct observer *o);
/* Makes an observation, and offers it if it differs from the previous one. The
 * caller waits o->pause_s between two steps. */
int observer_step(struct observer *o, struct buf *why);

/* ---- for the follower's thread ---- */
/* A watch has begun. Earlier observations may be of another cluster, and are
 * discarded. */
void observer_restart(struct observer *o);
bool observer_is_ready(struct observer *o);
/* The TTL of a lease in the last observation of this watch; 0: not known. */
int64_t observer_lease_ttl(struct observer *o, int64_t id);
/* Passes on the observation that is ready. */
void observer_deliver(struct observer *o, struct change_writer *to);

#endif
