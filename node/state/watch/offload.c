/*
 * Lets the I/O thread of a stream's connection send old events to its watchers,
 * up to the last revision in LMDB. The watchers are copied into a second hub,
 * which belongs to that thread and reads only the history in LMDB. In the main
 * hub they are offloaded: unsynced, but not in the queue. When the thread has
 * finished, they take over next_revision from their copies and return to the
 * queue, and the main hub sends the remaining events.
 *
 * When a watcher that is offloaded is cancelled, no event may follow the
 * response with `canceled`. That response passes through the same thread, after
 * the events of the current pass. Before each further pass, the thread checks
 * is_stopped.
 */
#include <stdatomic.h>
#include <stdlib.h>

#include "base/mem.h"
#include "internal.h"

enum {
    LOOKS_MAX = 4096,     /* watchers of the stream that are examined */
    QUEUE_LOOKS_MAX = 64, /* unsynced watchers examined by are_many_behind() */
};

struct watch_offload {
    struct mvcc *history;
    struct watch_stream *stream; /* NULL: it was freed */
    struct watch_hub *from;      /* the main hub */
    struct watch_hub *hub;       /* the other thread's hub */
    struct watch_stream *copies; /* the stream in `hub`, with the copies */
    atomic_bool is_stopped;
};

static void watch_offload_copy(struct watch_offload *a, struct watcher *w)
{
    const struct watch_create c = {
        .key = w->group->key,
        .end = w->group->end,
        .watch_id = w->id,
        .prev_kv = w->prev_kv,
        .fragment = w->fragment,
        .no_put = w->no_put,
        .no_delete = w->no_delete,
    };
    watch_unsync(watch_add(a->copies, &c, c.key), w->next_revision);
    list_remove(&w->in_unsynced);
    w->is_offloaded = true;
    a->stream->offloaded_count++;
    a->from->ready--;
}

static struct watch_offload *watch_offload_create(struct watch_stream *s,
                                                  struct mvcc *history,
                                                  watch_emit *emit, void *ctx)
{
    struct watch_offload *a = mem_zalloc(sizeof *a);
    const struct watch_config config = {
        .mvcc = &a->history,
        .response_bytes_max = s->hub->config.response_bytes_max,
        .work_max = s->hub->config.work_max,
    };
    a->history = history;
    a->stream = s;
    a->from = s->hub;
    a->hub = watch_new(&config);
    a->hub->is_offload = true;
    a->copies = watch_stream_new(a->hub, 0, emit, ctx);
    s->offload = a;
    s->hub->offloaded_count++;
    return a;
}

/* True when more than WATCH_OFFLOAD_STREAMS_MAX other streams are behind. Then
 * it costs less if the main hub reads the history once for all of them. */
static bool are_many_behind(const struct watch_stream *s)
{
    const struct watch_stream *others[WATCH_OFFLOAD_STREAMS_MAX];
    int count = 0, looks = QUEUE_LOOKS_MAX;
    list_each(it, next, &s->hub->unsynced)
    {
        const struct watch_stream *other =
            container_of(it, struct watcher, in_unsynced)->stream;
        int i = 0;
        while (i < count && others[i] != other) {
            i++;
        }
        if (looks-- == 0) {
            return false;
        }
        if (i < count || other == s || other->blocked) {
            continue;
        }
        if (count == WATCH_OFFLOAD_STREAMS_MAX) {
            return true;
        }
        others[count++] = other;
    }
    return false;
}

struct watch_offload *watch_offload_new(struct watch_stream *s,
                                        struct mvcc *history, int64_t least,
                                        watch_emit *emit, void *ctx)
{
    int64_t first = mvcc_compact_revision(history);
    first = first > s->offload_from ? first : s->offload_from;
    int64_t last = mvcc_revision(history) + 1 - least;
    int looks = LOOKS_MAX;
    if (s->blocked || s->offload || s->unsynced_count == 0 ||
        s->hub->offloaded_count == WATCH_OFFLOAD_STREAMS_MAX ||
        are_many_behind(s)) {
        return NULL;
    }
    list_each(it, next, &s->watchers)
    {
        struct watcher *w = container_of(it, struct watcher, in_stream);
        if (looks-- == 0 || s->offloaded_count == WATCH_PASS_WATCHERS_MAX) {
            break;
        }
        if (!w->synced && w->next_revision >= first &&
            w->next_revision <= last) {
            watch_offload_copy(
                s->offload ? s->offload
                           : watch_offload_create(s, history, emit, ctx),
                w);
        }
    }
    return s->offload;
}

bool watch_offload_step(struct watch_offload *a)
{
    int err; /* ignored: the main hub will get the same error */
    return !atomic_load(&a->is_stopped) && watch_catch_up(a->hub, &err) &&
           a->hub->too_large == 0;
}

void watch_offload_stop(struct watch_offload *a)
{
    atomic_store(&a->is_stopped, true);
}

void watch_offload_forget(struct watch_offload *a)
{
    if (a) {
        a->stream = NULL;
    }
}

static void watch_offload_take_back(struct watch_stream *s,
                                    const struct watcher *copy)
{
    struct watcher *w = watch_find(s, copy->id);
    if (w && w->is_offloaded) { /* otherwise a new watcher has the id */
        w->is_offloaded = false;
        w->had_events |= copy->had_events;
        watch_advance(w, copy->next_revision);
        s->offloaded_count--;
        s->hub->ready += !s->blocked;
        list_append(&s->hub->unsynced, &w->in_unsynced);
    }
}

void watch_offload_end(struct watch_offload *a)
{
    struct watch_stream *s = a->stream;
    list_each(it, next, &a->copies->watchers)
    {
        if (s) {
            watch_offload_take_back(
                s, container_of(it, struct watcher, in_stream));
        }
    }
    if (s) {
        s->offload = NULL;
        if (a->hub->too_large) {
            s->offload_from = a->hub->too_large + 1;
        }
    }
    a->from->offloaded_count--;
    a->from->stats.events_total += a->hub->stats.events_total;
    watch_stream_free(a->copies);
    watch_free(a->hub);
    free(a);
}
