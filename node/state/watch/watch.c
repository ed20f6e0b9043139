/*
 * Sends events to watchers: new ones after each transaction, older ones in
 * catch-up passes over the history.
 */
#include "watch.h"

#include <assert.h>
#include <stdlib.h>

#include "base/admission/memory.h"
#include "base/bug.h"
#include "base/err.h"
#include "internal.h"

struct watch_hub *watch_new(const struct watch_config *config)
{
    struct watch_hub *h = mem_zalloc(sizeof *h);
    h->config = *config;
    h->config.work_max = config->work_max ? config->work_max : UINT64_MAX;
    h->mvcc = config->mvcc;
    h->revision = mvcc_revision(*h->mvcc);
    h->rng.state = config->seed;
    list_init(&h->streams);
    list_init(&h->unsynced);
    list_init(&h->crowded);
    list_init(&h->large);
    return h;
}

void watch_free(struct watch_hub *h)
{
    if (h) {
        assert(list_empty(&h->streams));
        watch_large_abort(h);
        watch_batch_release(&h->batch);
        table_release(&h->groups);
        table_release(&h->ids);
        free(h);
    }
}

void watch_get_stats(const struct watch_hub *h, struct watch_stats *ret_stats)
{
    *ret_stats = h->stats;
}

void watch_resync(struct watch_hub *h)
{
    /* Synced watchers have received all events up to the old store's revision.
     * Those whose start revision is still in the future stay synced. */
    int64_t next = h->revision + 1;
    h->revision = mvcc_revision(*h->mvcc);
    list_each(it, safe, &h->streams)
    {
        struct watch_stream *s = container_of(it, struct watch_stream, in_hub);
        list_each(jt, safer, &s->watchers)
        {
            struct watcher *w = container_of(jt, struct watcher, in_stream);
            if (w->synced && !watch_is_early(w, h->revision) &&
                !HAS_BUG(WATCH_GAP)) {
                watch_unsync(w, next);
            }
        }
    }
}

static void move_to_end(struct list *queue, struct watcher *w)
{
    list_remove(&w->in_unsynced);
    list_append(queue, &w->in_unsynced);
}

/* ---- new events ---- */
void watch_notify(struct watch_hub *h)
{
    h->revision = mvcc_revision(*h->mvcc);
    if (h->stats.watcher_count == 0) {
        return;
    }
    struct watch_batch *b = &h->batch;
    int64_t revision = h->revision;
    b->audience = WATCH_LIVE;
    b->spent = &h->live;
    struct mvcc_event event;
    for (uint32_t i = 0; mvcc_get_event(*h->mvcc, i, &event); i++) {
        watch_batch_add(h, &event);
        for (uint32_t k = 0; k < b->surplus_count; k++) {
            watch_unsync(b->surplus[k], revision);
            move_to_end(&h->crowded, b->surplus[k]);
        }
    }
    for (uint32_t i = 0; i < b->slot_count; i++) {
        struct watcher *w = b->slots[i].watcher;
        if (w->synced &&
            watch_respond(h, &b->slots[i], i, revision) == revision) {
            watch_unsync(w, revision);
        }
    }
    watch_batch_reset(b);
    b->spent = NULL;
}

void watch_renew(struct watch_hub *h)
{
    h->live = (struct watch_spent){0};
}

/* ---- catching up ---- */
static void watch_leave_pass(struct watcher *w)
{
    w->in_pass = false;
    watch_group_leave(w, WATCH_IN_PASS);
}

struct pass {
    struct watch_hub *hub;
    int64_t revision;        /* revision of the last event */
    uint32_t read;           /* number of events read */
    uint32_t sent_revisions; /* revisions with events for a watcher */
    uint32_t events_before;  /* events in the batch before `revision` */
    bool is_late;            /* see mvcc_time_slice_is_over() */
    bool is_too_large;       /* `revision` does not fit into the batch */
    uint64_t full_bytes;     /* the batch's memory when it became full, or 0 */
    bool cut;                /* the pass ended early, before `revision` */
};

static bool pass_full(const struct pass *p)
{
    const struct watch_batch *b = &p->hub->batch;
    return p->is_late || p->read >= WATCH_PASS_EVENTS_MAX ||
           p->sent_revisions >= WATCH_PASS_REVISIONS_MAX ||
           b->pair_count >= WATCH_PASS_PAIRS_MAX ||
           b->spent->matching > p->hub->config.work_max / 2 ||
           b->bytes >= WATCH_PASS_BYTES_MAX;
}

static bool watch_read_event(void *ctx, const struct mvcc_event *event)
{
    struct pass *p = ctx;
    if (event->mod_revision != p->revision) {
        p->sent_revisions += p->hub->batch.event_count > p->events_before;
        p->events_before = p->hub->batch.event_count;
        p->revision = event->mod_revision;
        if (pass_full(p)) {
            p->cut = true;
            return false;
        }
    }
    uint64_t memory = p->hub->batch.memory;
    if (memory > WATCH_BATCH_MEMORY_MAX) {
        /* Only the first watcher can have added to a full batch. */
        p->full_bytes = p->full_bytes ? p->full_bytes : memory;
        p->is_too_large = memory > p->full_bytes + WATCH_PASS_BYTES_MAX;
        if (p->is_too_large) {
            return false;
        }
    }
    p->read++;
    p->is_late = mvcc_time_slice_is_over(*p->hub->mvcc, event->record->size) ||
                 p->is_late;
    watch_batch_add(p->hub, event);
    for (uint32_t i = 0; i < p->hub->batch.surplus_count; i++) {
        watch_leave_pass(p->hub->batch.surplus[i]);
        move_to_end(&p->hub->crowded, p->hub->batch.surplus[i]);
    }
    return true;
}

/* The lowest next revision among the first watchers of the queue; 0: none. */
static int64_t watch_find_lowest(struct watch_hub *h, int64_t compacted)
{
    int64_t lowest = 0;
    uint32_t looks = WATCH_PASS_WATCHERS_MAX;
    list_each(it, next, &h->unsynced)
    {
        const struct watcher *w = container_of(it, struct watcher, in_unsynced);
        if (looks-- == 0) {
            break;
        }
        if (w->next_revision >= compacted && !w->stream->blocked &&
            (lowest == 0 || w->next_revision < lowest)) {
            lowest = w->next_revision;
        }
    }
    return lowest;
}

/* Chooses the watchers of a pass, and cancels those whose next revision was
 * compacted. A pass begins at the next revision of the first watcher in the
 * queue whose stream is not full; watchers with a higher next revision take
 * part too. Afterwards all of them move to the end of the queue, so that a
 * watcher that is far behind does not keep the others waiting. If that leaves
 * watchers out, the next pass begins at the lowest revision instead. Otherwise
 * a queue in descending order would read the same events once for each.
 * Returns the revision at which the pass begins. */
static int64_t watch_choose_pass(struct watch_hub *h)
{
    int64_t from = 0, compacted = mvcc_compact_revision(*h->mvcc);
    uint64_t looks = h->stats.unsynced_count;
    looks = looks < WATCH_PASS_LOOKS_MAX ? looks : WATCH_PASS_LOOKS_MAX;
    h->pass_count = 0;
    h->is_turn_of_crowded =
        !list_empty(&h->crowded) &&
        memory_pressure(h->config.budget) == PRESSURE_NONE &&
        (!h->is_turn_of_crowded || list_empty(&h->unsynced));
    struct list *queue = h->is_turn_of_crowded ? &h->crowded : &h->unsynced;
    if (h->has_left_out && !h->is_turn_of_crowded) {
        from = watch_find_lowest(h, compacted);
        h->has_left_out = false;
    }
    bool is_of_first = from == 0 && !h->is_turn_of_crowded;
    list_each(it, next, queue)
    {
        struct watcher *w = container_of(it, struct watcher, in_unsynced);
        if (looks-- == 0 || h->pass_count == WATCH_PASS_WATCHERS_MAX) {
            break;
        }
        if (w->next_revision < compacted) {
            watch_end_compacted(w, compacted, NULL);
        } else if (w->stream->blocked) {
            move_to_end(queue, w);
        } else if (w->next_revision < from) {
            h->has_left_out |= is_of_first;
        } else {
            from = from ? from : w->next_revision;
            w->in_pass = true;
            watch_group_join(w, WATCH_IN_PASS);
            h->pass[h->pass_count++] = w;
        }
    }
    return from;
}

/* Ends a pass for one watcher: sends its events of the batch, after which it
 * has received all events below `next_revision`, if the budget allows it. */
static void watch_end_pass_for(struct watch_hub *h, uint32_t rank,
                               int64_t next_revision, int64_t current)
{
    struct watcher *w = h->pass[rank];
    if (w->batch) {
        struct watch_slot *slot = &h->batch.slots[w->batch - 1];
        int64_t unsent = watch_respond(h, slot, rank, current);
        if (unsent == 0) {
            return;
        }
        if (slot->first == 0 && !w->stream->blocked) {
            watch_advance(w, unsent);
            move_to_end(&h->crowded, w);
            return;
        }
        next_revision = unsent < next_revision ? unsent : next_revision;
    }
    /* The pass may have ended below this watcher's next revision. If that is in
     * the future, the watcher becomes synced. */
    if (w->next_revision < next_revision) {
        watch_advance(w, next_revision);
        move_to_end(&h->unsynced, w);
    }
    if (w->next_revision > current) {
        watch_sync(w);
    }
}

static void watch_end_pass(struct watch_hub *h, int64_t next_revision, bool ok)
{
    int64_t current = mvcc_revision(*h->mvcc);
    for (uint32_t i = 0; i < h->pass_count; i++) {
        if (h->pass[i]->in_pass) {
            watch_leave_pass(h->pass[i]);
            if (ok) {
                watch_end_pass_for(h, i, next_revision, current);
            }
        }
    }
}

/* Sends the first watcher of a pass its events before a revision that is too
 * large. If it has none, large.c sends that revision. */
static void watch_defer_first(struct watch_hub *h, int64_t revision)
{
    struct watch_batch *b = &h->batch;
    struct watcher *w = h->pass[0];
    struct watch_slot *slot = &b->slots[w->batch - 1];
    watch_leave_pass(w);
    watch_batch_truncate(b, slot, revision);
    if (slot->first) {
        watch_end_pass_for(h, 0, revision, mvcc_revision(*h->mvcc));
    } else {
        watch_large_enqueue(w, revision);
    }
}

bool watch_wants_catch_up(const struct watch_hub *h)
{
    return h->ready > 0 || h->building;
}

bool watch_catch_up(struct watch_hub *h, int *ret_err)
{
    *ret_err = 0;
    if (memory_pressure(h->config.budget) == PRESSURE_HARD) {
        return false;
    }
    int large_err = watch_large_step(h);
    int64_t from = watch_choose_pass(h);
    if (h->pass_count == 0) {
        *ret_err = large_err == ERR_AGAIN ? 0 : large_err;
        return large_err == 0 && watch_wants_catch_up(h) &&
               (h->building ||
                memory_pressure(h->config.budget) == PRESSURE_NONE);
    }
    struct pass p = {.hub = h, .revision = from - 1};
    struct watch_spent spent = {0};
    h->batch.audience = WATCH_IN_PASS;
    h->batch.spent = &spent;
    mvcc_time_slice_begin(*h->mvcc);
    int err = 0;
    if (from <= mvcc_revision(*h->mvcc)) {
        err = mvcc_history(*h->mvcc, from, watch_read_event, &p);
    }
    if (p.is_too_large && h->is_offload) {
        h->too_large = p.revision;
    } else if (p.is_too_large) {
        watch_defer_first(h, p.revision);
    }
    watch_end_pass(h, p.cut ? p.revision : mvcc_revision(*h->mvcc) + 1,
                   err == 0 && !p.is_too_large);
    watch_batch_reset(&h->batch);
    h->batch.spent = NULL;
    *ret_err = err;
    return err == 0 && watch_wants_catch_up(h);
}
