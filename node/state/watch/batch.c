/*
 * A batch contains the events of one transaction or one catch-up pass, and for
 * each watcher the list of its events. An event is encoded at most twice, with
 * and without prev_kv, regardless of the number of watchers.
 */
#include <assert.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/err.h"
#include "internal.h"
#include "proto/proto.h"

enum {
    EVENT_DELETE = 1,
    /* Largest size of a response's header, ids and flags. */
    RESPONSE_OVERHEAD = 96,
};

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
    b->bytes = 0;
}

void watch_batch_release(struct watch_batch *b)
{
    watch_batch_reset(b);
    free(b->events);
    free(b->pairs);
    free(b->slots);
    *b = (struct watch_batch){0};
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
    slot->count++;
    return slot->lead;
}

static uint32_t keep_event(struct watch_batch *b, const struct mvcc_event *e)
{
    ARRAY_RESERVE(b->events, b->event_capacity, b->event_count + 1, 64);
    b->events[b->event_count] = (struct watch_event){
        .record = bytes_ref(e->record),
        .mod_revision = e->mod_revision,
        .tombstone = e->tombstone,
        .created = !e->tombstone && e->create_revision == e->mod_revision,
    };
    return b->event_count++;
}

struct batch_addition {
    struct watch_hub *hub;
    const struct mvcc_event *event;
    bool (*wants)(const struct watcher *w, const struct mvcc_event *event);
    bool kept;
    uint32_t index;
};

static bool filtered(const struct watcher *w, const struct mvcc_event *e)
{
    return e->tombstone ? w->no_delete : w->no_put;
}

static void watch_batch_add_group(void *ctx, struct watch_group *g)
{
    struct batch_addition *f = ctx;
    uint32_t lead = 0;
    list_each(it, next, &g->watchers)
    {
        struct watcher *w = container_of(it, struct watcher, in_group);
        if (filtered(w, f->event) || !f->wants(w, f->event)) {
            continue;
        }
        if (!f->kept) {
            f->index = keep_event(&f->hub->batch, f->event);
            f->kept = true;
        }
        lead = watch_batch_add_pair(&f->hub->batch, w, f->index, lead);
    }
    f->hub->batch.bytes += lead ? f->event->record->size : 0;
}

void watch_batch_add(struct watch_hub *h, const struct mvcc_event *event,
                     bool (*wants)(const struct watcher *w,
                                   const struct mvcc_event *event))
{
    struct batch_addition f = {.hub = h, .event = event, .wants = wants};
    watch_groups_of(h, event->key, watch_batch_add_group, &f);
}

/* The key inside an encoded KeyValue. */
static struct slice watch_batch_key_of(const struct bytes *record)
{
    struct slice rest = bytes_slice(record);
    struct proto_field f;
    while (proto_next(&rest, &f) > 0) {
        if (f.number == KEY_VALUE_KEY && f.wire == PROTO_BYTES) {
            return f.bytes;
        }
    }
    return (struct slice){NULL, 0};
}

static struct bytes *watch_batch_encode(const struct watch_event *e,
                                        struct slice prev)
{
    size_t size = proto_head_size(EVENT_KV, e->record->size) + e->record->size;
    size += e->tombstone ? 2 : 0;
    if (prev.data) {
        size += proto_head_size(EVENT_PREV_KV, prev.size) + prev.size;
    }
    struct bytes *b =
        bytes_new(proto_head_size(WATCH_RESPONSE_EVENTS, size) + size);
    uint8_t *to = proto_head(b->data, WATCH_RESPONSE_EVENTS, size);
    to = proto_u64(to, EVENT_TYPE, e->tombstone ? EVENT_DELETE : 0);
    to = proto_head(to, EVENT_KV, e->record->size);
    to = proto_copy(to, bytes_slice(e->record));
    if (prev.data) {
        to = proto_head(to, EVENT_PREV_KV, prev.size);
        to = proto_copy(to, prev);
    }
    assert(to == b->data + b->size);
    return b;
}

/* The encoded `events` field of one event; the event owns it. */
static struct bytes *encoded(struct watch_hub *h, struct watch_event *e,
                             bool prev_kv)
{
    if (!prev_kv || e->created) {
        if (!e->plain) {
            e->plain = watch_batch_encode(e, (struct slice){NULL, 0});
        }
        return e->plain;
    }
    if (!e->with_prev) {
        struct mvcc_kv kv;
        struct slice prev = {NULL, 0};
        mvcc_note_range(*h->mvcc);
        /* If the previous version is compacted or absent, there is no prev_kv.
         */
        if (mvcc_get_at(*h->mvcc, watch_batch_key_of(e->record),
                        e->mod_revision - 1, &kv) == 0) {
            prev = kv.encoded;
        }
        e->with_prev = watch_batch_encode(e, prev);
    }
    return e->with_prev;
}

/* The events of one response, a part of a watcher's list. */
struct part {
    uint32_t first; /* index + 1 of the first pair */
    uint32_t count;
    uint64_t bytes;
    uint32_t last_event;
};

/* Takes events from `pair` on, at least one, up to the limit for a response. */
static struct part watch_batch_cut(struct watch_hub *h, const struct watcher *w,
                                   uint32_t pair)
{
    struct watch_batch *b = &h->batch;
    struct part part = {.first = pair};
    uint64_t limit = w->fragment ? h->config.response_bytes_max : 0;
    while (pair) {
        const struct watch_pair *p = &b->pairs[pair - 1];
        struct bytes *e = encoded(h, &b->events[p->event], w->prev_kv);
        uint64_t more = part.bytes + e->size;
        if (limit && part.count && more + RESPONSE_OVERHEAD >= limit) {
            break;
        }
        part.bytes = more;
        part.count++;
        part.last_event = p->event;
        pair = p->next;
    }
    return part;
}

static struct bytes *copy_events(struct watch_hub *h, const struct watcher *w,
                                 const struct part *part)
{
    const struct watch_batch *b = &h->batch;
    struct bytes *all = bytes_new(part->bytes);
    uint8_t *to = all->data;
    uint32_t pair = part->first;
    for (uint32_t i = 0; i < part->count; i++) {
        const struct watch_pair *p = &b->pairs[pair - 1];
        struct bytes *e = encoded(h, &b->events[p->event], w->prev_kv);
        to = proto_copy(to, bytes_slice(e));
        pair = p->next;
    }
    return all;
}

/* The concatenated events of one response; the caller owns the reference. The
 * cached ones of the group are reused if the first event, the last event and
 * the number of events are equal. Then all events are, since a filter omits
 * either all puts or all deletions. */
static struct bytes *watch_batch_join(struct watch_hub *h,
                                      const struct watch_slot *slot,
                                      const struct part *part)
{
    struct watch_batch *b = &h->batch;
    const struct watcher *w = slot->watcher;
    uint32_t first = b->pairs[part->first - 1].event;
    if (part->count == 1) {
        return bytes_ref(encoded(h, &b->events[first], w->prev_kv));
    }
    struct watch_join *j = &b->slots[slot->lead - 1].join;
    bool is_same = j->bytes && j->first == first &&
                   j->last == part->last_event && j->count == part->count &&
                   j->prev_kv == w->prev_kv;
    if (!is_same) {
        bytes_unref(j->bytes);
        *j = (struct watch_join){copy_events(h, w, part), first,
                                 part->last_event, part->count, w->prev_kv};
    }
    return bytes_ref(j->bytes);
}

static uint32_t watch_batch_skip(const struct watch_batch *b,
                                 const struct part *part)
{
    uint32_t pair = part->first;
    for (uint32_t i = 0; i < part->count; i++) {
        pair = b->pairs[pair - 1].next;
    }
    return pair;
}

bool watch_batch_emit(struct watch_hub *h, const struct watch_slot *slot,
                      int64_t revision)
{
    struct watcher *w = slot->watcher;
    bool room = true;
    uint32_t pair = slot->first;
    /* Sends all fragments of a response, even if the stream is full after the
     * first. */
    while (pair) {
        struct part part = watch_batch_cut(h, w, pair);
        pair = watch_batch_skip(&h->batch, &part);
        struct watch_response r = {
            .revision = revision,
            .watch_id = w->id,
            .fragment = pair != 0,
            .events = watch_batch_join(h, slot, &part),
            .event_count = part.count,
        };
        room = w->stream->emit(w->stream->ctx, &r) && room;
        bytes_unref(r.events);
        h->stats.events_total += part.count;
    }
    w->had_events = true;
    return room;
}
