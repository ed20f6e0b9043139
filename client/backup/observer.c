#include "observer.h"
#include "base/clock.h"

enum {
    PAUSE_S_MIN = 2,
    LEASES_PER_S = 500, /* listed, on average */
    KNOWN_TTLS_PER_STEP = 32,
    HASH_BYTES_PER_S = 1 << 20, /* of the store, on average */
};

void observer_init(struct observer *o, struct source *s)
{
    *o = (struct observer){.source = s, .pause_s = PAUSE_S_MIN};
    pthread_mutex_init(&o->lock, NULL);
}

void observer_release(struct observer *o)
{
    observation_release(&o->last);
    pthread_mutex_destroy(&o->lock);
}

/* Reads the leases, and the TTLs of those that are new. The others take turns,
 * because a client may grant an ID again with another TTL. */
static int observer_read_leases(struct observer *o, struct observation *now,
                                bool *ret_have_changed, struct buf *why)
{
    size_t kept = 0, known_count = 0;
    int err = source_leases(o->source, now->revision, now, why);
    o->first_reread = o->first_reread + KNOWN_TTLS_PER_STEP < now->lease_count
                          ? o->first_reread + KNOWN_TTLS_PER_STEP
                          : 0;
    for (size_t i = 0; i < now->lease_count; i++) {
        const struct restore_lease *known =
            observation_lease(&o->last, now->leases[i].id);
        if (known && (i < o->first_reread ||
                      i >= o->first_reread + KNOWN_TTLS_PER_STEP)) {
            now->leases[i] = *known;
        }
    }
    err =
        err ? err
            : source_lease_ttls(o->source, now->leases, now->lease_count, why);
    for (size_t i = 0; !err && i < now->lease_count; i++) {
        const struct restore_lease l = now->leases[i];
        const struct restore_lease *known = observation_lease(&o->last, l.id);
        known_count += known && known->ttl_s == l.ttl_s;
        now->leases[kept] = l;
        kept += l.ttl_s > 0;
    }
    now->lease_count = kept;
    *ret_have_changed = known_count != kept || kept != o->last.lease_count;
    return err;
}

/* Sets both revisions, and the hash if it is known. `last` is of the
 * same cluster. */
static int observer_read_store(struct observer *o,
                               const struct observation *last,
                               struct observation *now, struct buf *why)
{
    struct source_state state;
    int err = source_query(o->source, &state, why);
    if (err) {
        return err;
    }
    now->revision = state.revision;
    now->compact_revision = last->compact_revision;
    err = source_compact_revision(o->source, now->revision,
                                  &now->compact_revision, why);
    now->has_hash = last->has_hash && last->revision == now->revision &&
                    last->compact_revision == now->compact_revision;
    now->hash = last->hash;
    return err;
}

static int observer_read_hash(struct observer *o, struct observation *now,
                              struct buf *why)
{
    uint64_t store_bytes = 0;
    int err =
        source_hash(o->source, now->revision, true, now, &store_bytes, why);
    /* After a failure the next step does without a hash. */
    o->hash_wait_s =
        (int64_t)(store_bytes / HASH_BYTES_PER_S) + (err ? 2 * o->pause_s : 0);
    return err;
}

int observer_step(struct observer *o, struct buf *why)
{
    static const struct observation none;
    struct observation now = {.time_s = clock_unix_s()};
    bool have_leases_changed = false;
    o->hash_wait_s -= o->pause_s;
    pthread_mutex_lock(&o->lock);
    uint64_t watch = o->is_ready ? 0 : o->watch_count;
    pthread_mutex_unlock(&o->lock);
    if (watch == 0) {
        return 0;
    }
    const struct observation *last = watch == o->last_watch ? &o->last : &none;
    int err = observer_read_store(o, last, &now, why);
    err = err ? err : observer_read_leases(o, &now, &have_leases_changed, why);
    /* A hash may take minutes, and the leases must be those of now.time_s. */
    if (!err && !now.has_hash && o->hash_wait_s <= 0) {
        err = observer_read_hash(o, &now, why);
    }
    if (err) {
        observation_release(&now);
        return err;
    }
    bool is_new = have_leases_changed || now.revision != last->revision ||
                  now.compact_revision != last->compact_revision ||
                  now.has_hash != last->has_hash;
    o->pause_s = PAUSE_S_MIN + (int64_t)now.lease_count / LEASES_PER_S;
    pthread_mutex_lock(&o->lock);
    o->last_watch = watch;
    observation_release(&o->last);
    o->last = now;
    o->is_ready = is_new && watch == o->watch_count;
    pthread_mutex_unlock(&o->lock);
    return 0;
}

void observer_restart(struct observer *o)
{
    pthread_mutex_lock(&o->lock);
    o->watch_count++;
    o->is_ready = false;
    pthread_mutex_unlock(&o->lock);
}

bool observer_is_ready(struct observer *o)
{
    pthread_mutex_lock(&o->lock);
    bool is_ready = o->is_ready;
    pthread_mutex_unlock(&o->lock);
    return is_ready;
}

int64_t observer_lease_ttl(struct observer *o, int64_t id)
{
    pthread_mutex_lock(&o->lock);
    const struct restore_lease *l = observation_lease(&o->last, id);
    int64_t ttl_s = l && o->last_watch == o->watch_count ? l->ttl_s : 0;
    pthread_mutex_unlock(&o->lock);
    return ttl_s;
}

void observer_deliver(struct observer *o, struct change_writer *to)
{
    pthread_mutex_lock(&o->lock);
    change_writer_observe(to, &o->last);
    o->is_ready = false;
    pthread_mutex_unlock(&o->lock);
}
