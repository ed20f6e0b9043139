/*
 * Sends a revision with more events than a batch can hold, such as a large
 * deletion. One response is built at a time, in slices, and is shared by all
 * waiting watchers with the same range and options.
 */
#include <stdlib.h>

#include "base/admission/memory.h"
#include "base/array.h"
#include "base/err.h"
#include "internal.h"

enum {
    /* A response is copied, converted to JSON and copied again. The names of
     * the fields add to each event. */
    JSON_COPIES = 4,
    JSON_EVENT_BYTES = 320,
};

struct watch_fragment {
    struct bytes *events;
    size_t capacity;
    uint32_t count;
};

struct watch_large {
    struct watch_hub *hub;
    struct watch_group *group;
    int64_t revision;
    unsigned options;
    const struct watcher
        *reader; /* one of its watchers; valid during a slice */
    uint32_t next_sub;
    bool is_complete;
    uint64_t bytes, slice_end_bytes;
    struct watch_fragment
        *fragments; /* only one, unless fragments were requested */
    size_t fragment_count, fragment_capacity;
};

void watch_large_enqueue(struct watcher *w, int64_t revision)
{
    watch_advance(w, revision);
    list_remove(&w->in_unsynced);
    list_append(&w->stream->hub->large, &w->in_unsynced);
}

static unsigned watch_large_options(const struct watcher *w)
{
    return w->prev_kv | w->fragment << 1 | w->no_put << 2 | w->no_delete << 3 |
           w->stream->is_json << 4;
}

static bool watch_large_is_for(const struct watch_large *l,
                               const struct watcher *w)
{
    return w->group == l->group && w->next_revision == l->revision &&
           watch_large_options(w) == l->options;
}

void watch_large_abort(struct watch_hub *h)
{
    struct watch_large *l = h->building;
    if (l == NULL) {
        return;
    }
    for (size_t i = 0; i < l->fragment_count; i++) {
        bytes_unref(l->fragments[i].events);
    }
    memory_count(h->config.budget, MEMORY_READS, -(int64_t)l->bytes);
    watch_group_put(h, l->group);
    free(l->fragments);
    free(l);
    h->building = NULL;
}

/* ---- building ---- */

static void watch_large_append(struct watch_large *l, struct slice event)
{
    uint64_t limit =
        l->reader->fragment ? l->hub->config.response_bytes_max : 0;
    struct watch_fragment *f =
        l->fragment_count ? &l->fragments[l->fragment_count - 1] : NULL;
    if (f == NULL ||
        (limit &&
         f->events->size + event.size + WATCH_RESPONSE_OVERHEAD >= limit)) {
        ARRAY_RESERVE(l->fragments, l->fragment_capacity, l->fragment_count + 1,
                      1);
        f = &l->fragments[l->fragment_count++];
        *f = (struct watch_fragment){.events = bytes_new(0)};
    }
    size_t size = f->events->size + event.size;
    if (size > f->capacity) {
        f->capacity = size + size / 8; /* doubling could exceed `ulimit -d` */
        f->events = mem_realloc(f->events, sizeof *f->events + f->capacity);
    }
    memcpy(f->events->data + f->events->size, event.data, event.size);
    f->events->size = (uint32_t)size;
    f->count++;
    l->bytes += event.size;
}

static bool watch_large_wants(const struct watcher *w,
                              const struct mvcc_event *e)
{
    struct slice first = w->group->key, end = w->group->end;
    bool is_open = end.size == 1 && end.data[0] == 0;
    bool is_in_range = end.size ? slice_cmp(e->key, first) >= 0 &&
                                      (is_open || slice_cmp(e->key, end) < 0)
                                : slice_eq(e->key, first);
    return is_in_range && !(e->tombstone ? w->no_delete : w->no_put);
}

static bool watch_large_visit(void *ctx, const struct mvcc_event *e)
{
    struct watch_large *l = ctx;
    if (e->mod_revision != l->revision) {
        return false;
    }
    if (e->sub > l->next_sub &&
        (l->bytes >= l->slice_end_bytes ||
         mvcc_time_slice_is_over(*l->hub->mvcc, e->record->size))) {
        l->next_sub = e->sub;
        l->is_complete = false;
        return false;
    }
    if (watch_large_wants(l->reader, e)) {
        struct bytes *event = watch_encode_event(l->hub, e, l->reader->prev_kv);
        watch_large_append(l, bytes_slice(event));
        bytes_unref(event);
    }
    return true;
}

static int watch_large_read_slice(struct watch_large *l)
{
    struct mvcc *m = *l->hub->mvcc;
    uint64_t before = l->bytes;
    l->slice_end_bytes = before + WATCH_PASS_BYTES_MAX;
    l->is_complete = true;
    mvcc_time_slice_begin(m);
    int err =
        mvcc_history_resume(m, l->revision, l->next_sub, watch_large_visit, l);
    memory_count(l->hub->config.budget, MEMORY_READS,
                 (int64_t)(l->bytes - before));
    return err;
}

/* Whether another slice fits, and the copies of what has been built. */
static enum memory_verdict
watch_large_request_memory(const struct watch_large *l)
{
    uint64_t bytes = ADMIT_WATCH_LARGE_EXTRA_BYTES + WATCH_PASS_BYTES_MAX;
    if (!l->reader->fragment &&
        l->bytes > INT32_MAX - WATCH_RESPONSE_OVERHEAD) {
        return MEMORY_TOO_LARGE;
    }
    if (!l->reader->fragment && l->reader->stream->is_json && l->bytes) {
        bytes += JSON_COPIES * l->bytes +
                 (uint64_t)l->fragments[0].count * JSON_EVENT_BYTES;
    }
    return memory_request(l->hub->config.budget, bytes,
                          (int64_t)mvcc_flushing_bytes(*l->hub->mvcc) -
                              (int64_t)l->bytes);
}

/* ---- the end ---- */

static void watch_large_requeue(struct watch_large *l, struct watcher *w)
{
    list_remove(&w->in_unsynced);
    list_append(&l->hub->unsynced, &w->in_unsynced);
}

/* A stream that has become full gets the response too, because building it
 * again would take more memory. */
static void watch_large_send(struct watch_large *l, struct watcher *w)
{
    bool has_room = true;
    for (size_t i = 0; i < l->fragment_count; i++) {
        const struct watch_response r = {
            .revision = mvcc_revision(*l->hub->mvcc),
            .watch_id = w->id,
            .fragment = i + 1 < l->fragment_count,
            .events = l->fragments[i].events,
            .event_count = l->fragments[i].count,
        };
        has_room = w->stream->emit(w->stream->ctx, &r) && has_room;
        l->hub->stats.events_total += r.event_count;
    }
    w->had_events = true;
    watch_advance(w, l->revision + 1);
    watch_large_requeue(l, w);
    if (!has_room) {
        watch_stream_block(w->stream);
    }
}

static void watch_large_cancel(struct watch_large *l, struct watcher *w)
{
    static const char reason[] =
        "cofre: the events of one revision exceed the node's free memory or 2 "
        "GiB; list the keys again";
    memory_refuse(l->hub->config.budget, REFUSAL_WATCH, slice_str(""), reason);
    watch_end_compacted(w, l->revision + 1, reason);
}

static void watch_large_finish(struct watch_large *l,
                               void (*finish)(struct watch_large *l,
                                              struct watcher *w))
{
    list_each(it, next, &l->hub->large)
    {
        struct watcher *w = container_of(it, struct watcher, in_unsynced);
        if (watch_large_is_for(l, w)) {
            finish(l, w);
        }
    }
    watch_large_abort(l->hub);
}

/* A watcher of the response that is being built, or else the next in line. */
static const struct watcher *watch_large_find_reader(struct watch_hub *h)
{
    list_each(it, next, &h->large)
    {
        const struct watcher *w = container_of(it, struct watcher, in_unsynced);
        if (h->building ? watch_large_is_for(h->building, w)
                        : !w->stream->blocked) {
            return w;
        }
    }
    return NULL;
}

int watch_large_step(struct watch_hub *h)
{
    const struct watcher *w = watch_large_find_reader(h);
    if (w == NULL) {
        watch_large_abort(h);
        return 0;
    }
    if (h->building == NULL) {
        if (memory_pressure(h->config.budget) != PRESSURE_NONE) {
            return ERR_AGAIN;
        }
        h->building = mem_alloc(sizeof *h->building);
        *h->building = (struct watch_large){
            .hub = h,
            .group = watch_group_get(h, w->group->key, w->group->end),
            .revision = w->next_revision,
            .options = watch_large_options(w)};
    }
    struct watch_large *l = h->building;
    l->reader = w;
    enum memory_verdict verdict = watch_large_request_memory(l);
    if (verdict == MEMORY_WAIT) {
        return ERR_AGAIN;
    }
    if (verdict == MEMORY_TOO_LARGE || l->is_complete) {
        watch_large_finish(l, verdict == MEMORY_FITS ? watch_large_send
                                                     : watch_large_cancel);
        return 0;
    }
    int err = watch_large_read_slice(l);
    if (err) {
        /* A pass cancels the watchers if the revision was compacted. */
        watch_large_finish(l, watch_large_requeue);
    }
    return err == ERR_COMPACTED ? 0 : err;
}
