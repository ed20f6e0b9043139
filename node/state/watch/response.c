/*
 * Makes the responses of a batch. An event is encoded at most twice, with and
 * without prev_kv, regardless of the number of watchers.
 */
#include <assert.h>

#include "base/admission/memory.h"
#include "base/minmax.h"
#include "internal.h"
#include "proto/proto.h"

enum {
    EVENT_DELETE = 1,
    /* A response gets no further revision once it has this size. A pass does
     * not know the size of previous values when it reads the events. */
    RESPONSE_FULL_BYTES = 3 * WATCH_PASS_BYTES_MAX,
};

static struct bytes *watch_response_alloc(struct watch_hub *h, size_t size)
{
    if (h->batch.spent) {
        h->batch.spent->encoding += size;
    }
    h->stats.work_total += size;
    return bytes_new(size);
}

/* The key inside an encoded KeyValue. */
static struct slice watch_response_key_of(const struct bytes *record)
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

static struct bytes *watch_response_encode(struct watch_hub *h,
                                           const struct watch_event *e,
                                           struct slice prev)
{
    size_t size = proto_head_size(EVENT_KV, e->record->size) + e->record->size;
    size += e->tombstone ? 2 : 0;
    if (prev.data) {
        size += proto_head_size(EVENT_PREV_KV, prev.size) + prev.size;
    }
    struct bytes *b = watch_response_alloc(
        h, proto_head_size(WATCH_RESPONSE_EVENTS, size) + size);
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
            e->plain = watch_response_encode(h, e, (struct slice){NULL, 0});
        }
        return e->plain;
    }
    if (!e->with_prev) {
        struct mvcc_kv kv;
        struct slice prev = {NULL, 0};
        mvcc_note_range(*h->mvcc);
        /* If the previous version is compacted or absent, there is no prev_kv.
         */
        if (mvcc_get_at(*h->mvcc, watch_response_key_of(e->record),
                        e->mod_revision - 1, &kv) == 0) {
            prev = kv.encoded;
        }
        e->with_prev = watch_response_encode(h, e, prev);
    }
    return e->with_prev;
}

struct bytes *watch_encode_event(struct watch_hub *h,
                                 const struct mvcc_event *event, bool prev_kv)
{
    struct watch_event e = watch_event_of(event);
    return encoded(h, &e, prev_kv);
}

/* The events of one response, a part of a watcher's list. */
struct part {
    uint32_t first; /* index + 1 of the first pair */
    uint32_t count;
    uint64_t bytes;
    uint32_t last_event;
};

/* Takes events from `pair` on, at least one, up to the limit for a response. */
static struct part watch_response_cut(struct watch_hub *h,
                                      const struct watcher *w, uint32_t pair)
{
    struct watch_batch *b = &h->batch;
    struct part part = {.first = pair};
    uint64_t limit = w->fragment ? h->config.response_bytes_max : 0;
    while (pair) {
        const struct watch_pair *p = &b->pairs[pair - 1];
        struct bytes *e = encoded(h, &b->events[p->event], w->prev_kv);
        uint64_t more = part.bytes + e->size;
        if (limit && part.count && more + WATCH_RESPONSE_OVERHEAD >= limit) {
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
    struct bytes *all = watch_response_alloc(h, part->bytes);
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
static struct bytes *watch_response_join(struct watch_hub *h,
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

static uint32_t watch_response_skip(const struct watch_batch *b,
                                    const struct part *part)
{
    uint32_t pair = part->first;
    for (uint32_t i = 0; i < part->count; i++) {
        pair = b->pairs[pair - 1].next;
    }
    return pair;
}

/* False: the watcher's stream is full now. */
static bool watch_response_emit(struct watch_hub *h,
                                const struct watch_slot *slot, int64_t revision)
{
    struct watcher *w = slot->watcher;
    bool room = true;
    uint32_t pair = slot->first;
    /* Sends all fragments of a response, even if the stream is full after the
     * first. */
    while (pair) {
        struct part part = watch_response_cut(h, w, pair);
        pair = watch_response_skip(&h->batch, &part);
        struct watch_response r = {
            .revision = revision,
            .watch_id = w->id,
            .fragment = pair != 0,
            .events = watch_response_join(h, slot, &part),
            .event_count = part.count,
        };
        room = w->stream->emit(w->stream->ctx, &r) && room;
        bytes_unref(r.events);
        h->stats.events_total += part.count;
    }
    w->had_events = true;
    return room;
}

/* Whether the event's previous value alone is larger than `room`. Encoding it
 * to find that out would take its memory for each of hundreds of watchers. */
static bool watch_response_prev_exceeds(struct watch_hub *h,
                                        const struct watch_event *e,
                                        uint64_t room)
{
    int64_t size;
    return !e->created && !e->with_prev &&
           mvcc_value_size_at(*h->mvcc, watch_response_key_of(e->record),
                              e->mod_revision - 1, &size) == 0 &&
           (uint64_t)size > room;
}

/* Shortens the watcher's list to the whole revisions that fit in `bytes_max`.
 * Returns the first revision that is left out; INT64_MAX: none is. */
static int64_t watch_response_fit(struct watch_hub *h, struct watch_slot *slot,
                                  uint64_t bytes_max)
{
    struct watch_batch *b = &h->batch;
    uint32_t *begin =
        &slot->first; /* the link to the first pair of `revision` */
    int64_t revision = 0;
    uint64_t bytes = 0;
    /* Thousands of streams may each hold a response, so under pressure only a
     * single revision may be large. */
    int64_t batch_max = INT64_MAX;
    if (memory_pressure(h->config.budget) != PRESSURE_NONE) {
        batch_max = max_i64(memory_for_responses(h->config.budget) /
                                ADMIT_WATCH_BATCH_DIVISOR,
                            WATCH_FREE_BYTES);
    }
    for (uint32_t *link = begin; *link; link = &b->pairs[*link - 1].next) {
        struct watch_event *e = &b->events[b->pairs[*link - 1].event];
        bool is_new = e->mod_revision != revision;
        begin = is_new ? link : begin;
        revision = e->mod_revision;
        if (begin != &slot->first && bytes_max > (uint64_t)batch_max) {
            bytes_max = (uint64_t)batch_max;
        }
        if ((is_new && bytes >= RESPONSE_FULL_BYTES) ||
            (slot->watcher->prev_kv && bytes_max <= WATCH_FREE_BYTES &&
             watch_response_prev_exceeds(h, e, bytes_max)) ||
            (bytes += encoded(h, e, slot->watcher->prev_kv)->size) >
                bytes_max) {
            *begin = 0;
            return revision;
        }
    }
    return INT64_MAX;
}

int64_t watch_respond(struct watch_hub *h, struct watch_slot *slot,
                      uint32_t rank, int64_t revision)
{
    const struct watch_config *c = &h->config;
    struct watch_batch *b = &h->batch;
    struct watcher *w = slot->watcher;
    enum memory_pressure pressure = memory_pressure(c->budget);
    bool is_live = b->audience == WATCH_LIVE;
    bool is_spent = b->spent->encoding >= c->work_max;
    bool is_short = is_spent || pressure != PRESSURE_NONE;
    /* A catch-up pass has few watchers, so each may get a small response. */
    if (w->stream->blocked ||
        (is_short && (pressure == PRESSURE_HARD ||
                      (is_live && is_spent && rank >= WATCH_FREE_WATCHERS)))) {
        int64_t first = b->events[b->pairs[slot->first - 1].event].mod_revision;
        slot->first = 0;
        return first;
    }
    bool is_single = slot->first == slot->last;
    uint64_t bytes_max =
        is_spent ? WATCH_FREE_BYTES : WATCH_SHORT_RESPONSE_BYTES;
    int64_t next = is_short || !is_single
                       ? watch_response_fit(h, slot, bytes_max)
                       : INT64_MAX;
    if (slot->first) {
        if (!watch_response_emit(h, slot, revision)) {
            watch_stream_block(w->stream);
        }
    } else if (is_short || is_live) {
        return next;
    } else if (h->is_offload) {
        h->too_large = next;
    } else {
        watch_large_enqueue(w, next);
        return 0;
    }
    return next;
}
