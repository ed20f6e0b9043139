/*
 * Makes the responses of a batch. An event is encoded at most twice, with and
 * without prev_kv, regardless of the number of watchers. Those of a large
 * revision are encoded directly into the response, which halves their memory.
 */
#include <assert.h>

#include "internal.h"
#include "proto/proto.h"

enum {
    EVENT_DELETE = 1,
    /* Largest size of a response's header, ids and flags. */
    RESPONSE_OVERHEAD = 96,
    /* A response gets no further revision once it has this size. A pass does
     * not know the size of previous values when it reads the events. */
    RESPONSE_FULL_BYTES = 3 * WATCH_PASS_BYTES_MAX,
    /* A batch keeps the encodings of its events up to this total. */
    ENCODED_BYTES_MAX = 4 << 20,
    /* A response is copied, converted to JSON and copied again. The names of
     * the fields add to each event. */
    JSON_COPIES = 5,
    JSON_EVENT_BYTES = 320,
};

static struct bytes *watch_response_alloc(struct watch_hub *h, size_t size)
{
    h->batch.spent->encoding += size;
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

/* Empty if the previous version is compacted or absent. */
static struct slice watch_event_read_prev(struct watch_hub *h,
                                          const struct watch_event *e)
{
    struct mvcc_kv kv;
    if (!e->is_measured) {
        mvcc_note_range(*h->mvcc);
    }
    return mvcc_get_at(*h->mvcc, watch_response_key_of(e->record),
                       e->mod_revision - 1, &kv) == 0
               ? kv.encoded
               : (struct slice){NULL, 0};
}

static size_t watch_event_content_size(const struct watch_event *e,
                                       size_t prev_size)
{
    return (e->tombstone ? 2 : 0) + proto_head_size(EVENT_KV, e->record->size) +
           e->record->size +
           (prev_size ? proto_head_size(EVENT_PREV_KV, prev_size) + prev_size
                      : 0);
}

static size_t watch_event_field_size(const struct watch_event *e,
                                     size_t prev_size)
{
    size_t size = watch_event_content_size(e, prev_size);
    return proto_head_size(WATCH_RESPONSE_EVENTS, size) + size;
}

static uint8_t *watch_event_encode(uint8_t *to, const struct watch_event *e,
                                   struct slice prev)
{
    to = proto_head(to, WATCH_RESPONSE_EVENTS,
                    watch_event_content_size(e, prev.size));
    to = proto_u64(to, EVENT_TYPE, e->tombstone ? EVENT_DELETE : 0);
    to = proto_head(to, EVENT_KV, e->record->size);
    to = proto_copy(to, bytes_slice(e->record));
    return prev.size
               ? proto_copy(proto_head(to, EVENT_PREV_KV, prev.size), prev)
               : to;
}

static struct bytes **watch_event_cache(struct watch_event *e, bool prev_kv)
{
    return prev_kv && !e->created ? &e->with_prev : &e->plain;
}

/* The encoded `events` field of one event; the event owns it. */
static struct bytes *encoded(struct watch_hub *h, struct watch_event *e,
                             bool prev_kv)
{
    struct bytes **cache = watch_event_cache(e, prev_kv);
    if (*cache == NULL) {
        struct slice prev = cache == &e->with_prev ? watch_event_read_prev(h, e)
                                                   : (struct slice){NULL, 0};
        *cache = watch_response_alloc(h, watch_event_field_size(e, prev.size));
        watch_event_encode((*cache)->data, e, prev);
        h->batch.encoded_bytes += (*cache)->size;
    }
    return *cache;
}

/* The size of that field. */
static size_t watch_event_size(struct watch_hub *h, struct watch_event *e,
                               bool prev_kv)
{
    struct bytes **cache = watch_event_cache(e, prev_kv);
    if (*cache || h->batch.encoded_bytes < ENCODED_BYTES_MAX) {
        return (*cache ? *cache : encoded(h, e, prev_kv))->size;
    }
    if (cache == &e->plain) {
        return watch_event_field_size(e, 0);
    }
    if (!e->is_measured) {
        e->prev_size = (uint32_t)watch_event_read_prev(h, e).size;
        e->is_measured = true;
        h->batch.spent->encoding += e->prev_size;
    }
    return watch_event_field_size(e, e->prev_size);
}

/* Writes at most watch_event_size() bytes, and fewer only if the store has
 * failed since then. */
static uint8_t *watch_event_copy(struct watch_hub *h, struct watch_event *e,
                                 bool prev_kv, uint8_t *to)
{
    const struct bytes *cached = *watch_event_cache(e, prev_kv);
    if (cached) {
        return proto_copy(to, bytes_slice(cached));
    }
    struct slice prev = prev_kv && e->prev_size ? watch_event_read_prev(h, e)
                                                : (struct slice){NULL, 0};
    assert(prev.size <= e->prev_size);
    return watch_event_encode(to, e, prev);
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
        uint64_t more =
            part.bytes + watch_event_size(h, &b->events[p->event], w->prev_kv);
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
    struct bytes *all = watch_response_alloc(h, part->bytes);
    uint8_t *to = all->data;
    uint32_t pair = part->first;
    for (uint32_t i = 0; i < part->count; i++) {
        const struct watch_pair *p = &b->pairs[pair - 1];
        to = watch_event_copy(h, &b->events[p->event], w->prev_kv, to);
        pair = p->next;
    }
    all->size = (uint32_t)(to - all->data);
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

/* Shortens the watcher's list to the whole revisions that fit in `bytes_max`,
 * whose size is *ret_bytes. Returns the first revision that is left out;
 * INT64_MAX: none is. */
static int64_t watch_response_fit(struct watch_hub *h, struct watch_slot *slot,
                                  uint64_t bytes_max, uint64_t *ret_bytes)
{
    struct watch_batch *b = &h->batch;
    int64_t revision = 0;
    uint64_t bytes = 0;
    /* Only a single revision may exceed this. Thousands of streams may each
     * hold a response, so it is low while memory is tight. */
    uint64_t several_max = unread_is_tight(h->config.unread)
                               ? WATCH_FREE_BYTES
                               : WATCH_SHORT_RESPONSE_BYTES;
    for (uint32_t pair = slot->first; pair; pair = b->pairs[pair - 1].next) {
        struct watch_event *e = &b->events[b->pairs[pair - 1].event];
        bool is_new = e->mod_revision != revision;
        revision = e->mod_revision;
        if (is_new) {
            *ret_bytes = bytes;
            bytes_max =
                bytes && several_max < bytes_max ? several_max : bytes_max;
        }
        if ((is_new && bytes >= RESPONSE_FULL_BYTES) ||
            (slot->watcher->prev_kv && bytes_max <= WATCH_FREE_BYTES &&
             watch_response_prev_exceeds(h, e, bytes_max)) ||
            (bytes += watch_event_size(h, e, slot->watcher->prev_kv)) >
                bytes_max) {
            watch_batch_truncate(b, slot, revision);
            return revision;
        }
    }
    *ret_bytes = bytes;
    return INT64_MAX;
}

/* Empties the watcher's list, and returns its first revision. */
static int64_t watch_response_withhold(const struct watch_batch *b,
                                       struct watch_slot *slot)
{
    int64_t first = b->events[b->pairs[slot->first - 1].event].mod_revision;
    slot->first = 0;
    return first;
}

/* The memory that a large response lacks now; 0: it can be sent. */
static uint64_t watch_response_shortage(const struct watch_hub *h,
                                        const struct watch_slot *slot,
                                        uint64_t bytes)
{
    const struct watcher *w = slot->watcher;
    if (!w->fragment && bytes > INT32_MAX - RESPONSE_OVERHEAD) {
        return WATCH_UNSENDABLE;
    }
    if (!w->fragment && w->stream->is_json) {
        bytes = JSON_COPIES * bytes + (uint64_t)slot->count * JSON_EVENT_BYTES;
    }
    return unread_fits(h->config.unread, bytes) ? 0 : bytes;
}

/* Whether the watcher can share a large response of its group. */
static bool watch_response_exists(const struct watch_batch *b,
                                  const struct watch_slot *slot)
{
    const struct watch_join *j = &b->slots[slot->lead - 1].join;
    const struct watcher *w = slot->watcher;
    return j->bytes && j->bytes->size > WATCH_SHORT_RESPONSE_BYTES &&
           !w->fragment && !w->stream->is_json && j->prev_kv == w->prev_kv &&
           j->count == slot->count &&
           j->first == b->pairs[slot->first - 1].event &&
           j->last == b->pairs[slot->last - 1].event;
}

int64_t watch_respond(struct watch_hub *h, struct watch_slot *slot,
                      uint32_t rank, int64_t revision)
{
    const struct watch_config *c = &h->config;
    struct watch_batch *b = &h->batch;
    struct watcher *w = slot->watcher;
    bool has_room = unread_has_room(c->unread);
    bool is_live = b->audience == WATCH_LIVE;
    bool is_spent = b->spent->encoding >= c->work_max;
    /* A catch-up pass has few watchers, so each may get a small response. */
    bool is_rationed =
        (is_live && is_spent) || (!has_room && unread_left(c->unread) <= 0);
    if (w->stream->blocked || (is_rationed && rank >= WATCH_FREE_WATCHERS) ||
        (!has_room && unread_is_critical(c->unread))) {
        return watch_response_withhold(b, slot);
    }
    /* Only a catch-up pass of the main hub makes the largest responses, when no
     * write's response is in memory beside them. */
    bool is_single = slot->first == slot->last;
    bool is_least =
        is_spent || (!(has_room && is_single) && unread_left(c->unread) <= 0);
    bool is_short = is_least || !has_room;
    uint64_t bytes_max = is_least        ? WATCH_FREE_BYTES
                         : is_short      ? WATCH_SHORT_RESPONSE_BYTES
                         : is_live       ? c->work_max
                         : h->is_offload ? RESPONSE_FULL_BYTES
                                         : UINT64_MAX;
    uint64_t bytes = 0;
    bool is_sized = is_single ? is_short : !watch_response_exists(b, slot);
    int64_t next =
        is_sized ? watch_response_fit(h, slot, bytes_max, &bytes) : INT64_MAX;
    uint64_t shortage = bytes > WATCH_SHORT_RESPONSE_BYTES
                            ? watch_response_shortage(h, slot, bytes)
                            : 0;
    if (shortage) {
        next = watch_response_withhold(b, slot);
        if (!is_live) {
            watch_advance(w, next);
            watch_await_memory(w, shortage);
            return 0;
        }
    } else if (slot->first == 0) {
        h->too_large = h->is_offload && !is_short ? next : h->too_large;
    } else if (!watch_response_emit(h, slot, revision)) {
        watch_stream_block(w->stream);
    }
    return next;
}
