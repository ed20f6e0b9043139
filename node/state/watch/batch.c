/*
 * A batch contains the events of one transaction or one catch-up pass, and for
 * each watcher the list of its events.
 */
#include <stdlib.h>

#include "base/array.h"
#include "internal.h"

enum { PAIRS_KEPT_MAX = 1 << 18 }; /* the arrays of a larger batch are freed */

enum { RECORD_OVERHEAD = 32 }; /* struct bytes, and the allocator's header */

static void watch_batch_free_arrays(struct watch_batch *b)
{
    free(b->events);
    free(b->pairs);
    free(b->slots);
    free(b->surplus);
    *b = (struct watch_batch){0};
}

void watch_batch_reset(struct watch_batch *b)
{
    for (uint32_t i = 0; i < b->event_count; i++) {
        bytes_unref(b->events[i].record);
        bytes_unref(b->events[i].plain);
        bytes_unref(b->events[i].with_prev);
    }
    for (uint32_t i = 0; i < b->slot_count; i++) {
        if (b->slots[i].watcher) {
            b->slots[i].watcher->batch = WATCH_NO_BATCH;
        }
        bytes_unref(b->slots[i].join.bytes);
    }
    b->event_count = b->pair_count = b->slot_count = 0;
    b->bytes = b->memory = 0;
    if (b->pair_capacity > PAIRS_KEPT_MAX) {
        watch_batch_free_arrays(b);
    }
}

void watch_batch_release(struct watch_batch *b)
{
    watch_batch_reset(b);
    watch_batch_free_arrays(b);
}

/* Finds or creates the watcher's slot. `lead` is as in the slot; 0: the watcher
 * is the first of its group. */
static struct watch_slot *watch_batch_slot_of(struct watch_batch *b,
                                              struct watcher *w, uint32_t lead)
{
    if (w->batch == WATCH_NO_BATCH) {
        ARRAY_RESERVE(b->slots, b->slot_capacity, b->slot_count + 1, 64);
        w->batch = b->slot_count + 1;
        b->slots[b->slot_count++] =
            (struct watch_slot){.watcher = w, .lead = lead ? lead : w->batch};
    }
    return &b->slots[w->batch - 1];
}

/* Adds an event to a watcher's list. Returns `lead` of its slot. */
static uint32_t watch_batch_add_pair(struct watch_batch *b, struct watcher *w,
                                     uint32_t event, uint32_t lead)
{
    ARRAY_RESERVE(b->pairs, b->pair_capacity, b->pair_count + 1, 64);
    b->pairs[b->pair_count++] = (struct watch_pair){.event = event};
    struct watch_slot *slot = watch_batch_slot_of(b, w, lead);
    if (slot->last) {
        b->pairs[slot->last - 1].next = b->pair_count;
    } else {
        slot->first = b->pair_count;
    }
    slot->last = b->pair_count;
    return slot->lead;
}

static uint32_t keep_event(struct watch_batch *b, const struct mvcc_event *e)
{
    ARRAY_RESERVE(b->events, b->event_capacity, b->event_count + 1, 64);
    b->events[b->event_count] = watch_event_of(e);
    bytes_ref(e->record);
    /* The records of new events are in the delta anyway. */
    b->memory +=
        sizeof *b->events +
        (b->audience == WATCH_LIVE ? 0 : RECORD_OVERHEAD + e->record->size);
    return b->event_count++;
}

struct batch_addition {
    struct watch_hub *hub;
    const struct mvcc_event *event;
    uint32_t visits;
    uint64_t visits_max;
    bool kept;
    uint32_t index;
};

static bool watch_batch_wants(const struct watcher *w,
                              const struct mvcc_event *e)
{
    return !(e->tombstone ? w->no_delete : w->no_put) &&
           e->mod_revision >= w->next_revision;
}

static void watch_batch_add_group(void *ctx, struct watch_group *g)
{
    struct batch_addition *f = ctx;
    struct watch_batch *b = &f->hub->batch;
    uint32_t lead = 0;
    list_each(it, next, &g->watchers[b->audience])
    {
        struct watcher *w = container_of(it, struct watcher, in_group);
        /* The first watcher of a pass stays in it, so each pass makes progress.
         */
        if (++f->visits > f->visits_max &&
            !(w->in_pass && w == f->hub->pass[0])) {
            ARRAY_RESERVE(b->surplus, b->surplus_capacity, b->surplus_count + 1,
                          64);
            b->surplus[b->surplus_count++] = w;
        } else if (watch_batch_wants(w, f->event)) {
            if (!f->kept) {
                f->index = keep_event(b, f->event);
                f->kept = true;
            }
            lead = watch_batch_add_pair(b, w, f->index, lead);
        }
    }
    b->bytes += lead ? f->event->record->size : 0;
}

void watch_batch_add(struct watch_hub *h, const struct mvcc_event *event)
{
    struct watch_batch *b = &h->batch;
    uint64_t max = h->config.work_max, spent = b->spent->matching;
    uint64_t work = WATCH_VISIT_WORK + event->key.size / WATCH_COMPARED_BYTES;
    struct batch_addition f = {
        .hub = h,
        .event = event,
        .visits_max = b->memory > WATCH_BATCH_MEMORY_MAX
                          ? 0
                          : WATCH_FREE_WATCHERS +
                                (spent < max ? (max - spent) / work : 0)};
    b->surplus_count = 0;
    watch_groups_of(h, b->audience, event->key, watch_batch_add_group, &f);
    b->spent->matching += f.visits * work;
    h->stats.work_total += f.visits * work;
}

void watch_batch_truncate(struct watch_batch *b, struct watch_slot *slot,
                          int64_t revision)
{
    uint32_t *link = &slot->first;
    slot->last = 0;
    while (*link &&
           b->events[b->pairs[*link - 1].event].mod_revision < revision) {
        slot->last = *link;
        link = &b->pairs[*link - 1].next;
    }
    *link = 0;
}
