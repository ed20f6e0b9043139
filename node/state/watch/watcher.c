/* Life cycle and state changes of streams and watchers, and the requests of
 * clients. */
#include <assert.h>
#include <stdlib.h>

#include "base/bug.h"
#include "internal.h"
#include "proto/proto.h"

static const char RANGE_EMPTY[] = "mvcc: watcher range is empty";
static const char DUPLICATE_ID[] =
    "mvcc: duplicate watch ID provided on the WatchStream";
static const char COMPACTED[] = PROTO_COMPACTED_TEXT;

static uint64_t id_hash(const struct watch_stream *s, int64_t id)
{
    return table_hash_u64((uint64_t)(uintptr_t)s, (uint64_t)id);
}

struct watcher *watch_find(const struct watch_stream *s, int64_t id)
{
    struct table_link *t = table_find(&s->hub->ids, id_hash(s, id));
    for (; t; t = table_next(t)) {
        struct watcher *w = container_of(t, struct watcher, by_id);
        if (w->stream == s && w->id == id) {
            return w;
        }
    }
    return NULL;
}

/* ---- states ---- */
bool watch_is_early(const struct watcher *w, int64_t revision)
{
    return !list_empty(&w->in_early) && w->next_revision > revision;
}

void watch_advance(struct watcher *w, int64_t next_revision)
{
    if (w->next_revision < next_revision) {
        w->next_revision = next_revision;
        list_remove(&w->in_early);
    }
}

void watch_unsync(struct watcher *w, int64_t next_revision)
{
    watch_advance(w, next_revision);
    if (w->synced) {
        w->synced = false;
        watch_group_leave(w, WATCH_LIVE);
        if (!HAS_BUG(WATCH_FORGOTTEN)) {
            list_append(&w->stream->hub->unsynced, &w->in_unsynced);
        }
        w->stream->unsynced_count++;
        w->stream->hub->stats.unsynced_count++;
        w->stream->hub->ready += !w->stream->blocked;
    }
}

void watch_sync(struct watcher *w)
{
    assert(!w->synced);
    w->synced = true;
    watch_group_join(w, WATCH_LIVE);
    list_remove(&w->in_unsynced);
    w->stream->unsynced_count--;
    w->stream->hub->stats.unsynced_count--;
    if (w->is_offloaded) {
        w->is_offloaded = false;
        w->stream->offloaded_count--;
        watch_offload_stop(w->stream->offload);
    } else {
        w->stream->hub->ready -= !w->stream->blocked;
    }
}

void watch_drop(struct watcher *w)
{
    struct watch_stream *s = w->stream;
    struct watch_hub *h = s->hub;
    assert(w->batch == WATCH_NO_BATCH);
    if (!w->synced) {
        watch_sync(w);
    }
    table_remove(&h->ids, &w->by_id);
    watch_group_leave(w, WATCH_LIVE);
    list_remove(&w->in_early);
    list_remove(&w->in_stream);
    watch_group_put(h, w->group);
    s->watcher_count--;
    s->progress_count -= w->progress_notify;
    h->stats.watcher_count--;
    free(w);
}

/* ---- streams ---- */
static void schedule_progress(struct watch_stream *s, uint64_t now_ms)
{
    struct watch_hub *h = s->hub;
    uint64_t interval = h->config.progress_interval_ms << s->progress_doublings;
    uint64_t jitter = interval * WATCH_PROGRESS_JITTER / 100;
    s->progress_due_ms = now_ms + interval + rng_below(&h->rng, jitter + 1);
}

struct watch_stream *watch_stream_new(struct watch_hub *h, uint64_t now_ms,
                                      watch_emit *emit, void *ctx)
{
    struct watch_stream *s = mem_zalloc(sizeof *s);
    s->hub = h;
    s->emit = emit;
    s->ctx = ctx;
    list_init(&s->watchers);
    list_init(&s->early);
    list_append(&h->streams, &s->in_hub);
    schedule_progress(s, now_ms);
    h->stats.stream_count++;
    return s;
}

void watch_stream_free(struct watch_stream *s)
{
    list_each(it, next, &s->watchers)
    {
        watch_drop(container_of(it, struct watcher, in_stream));
    }
    watch_offload_forget(s->offload);
    list_remove(&s->in_hub);
    s->hub->stats.stream_count--;
    free(s);
}

void watch_stream_expect_json(struct watch_stream *s)
{
    s->is_json = true;
}

void watch_stream_block(struct watch_stream *s)
{
    if (!s->blocked) {
        s->blocked = true;
        s->hub->ready -= s->unsynced_count - s->offloaded_count;
    }
}

void watch_stream_resume(struct watch_stream *s)
{
    if (s->blocked) {
        s->blocked = false;
        s->hub->ready += s->unsynced_count - s->offloaded_count;
    }
}

/* ---- requests ---- */
static void refuse_watcher(struct watch_stream *s, const char *reason)
{
    struct watch_response r = {
        .revision = mvcc_revision(*s->hub->mvcc),
        .watch_id = -1,
        .created = true,
        .canceled = true,
        .cancel_reason = reason,
    };
    s->emit(s->ctx, &r);
}

static bool watch_range_is_empty(struct slice key, struct slice end)
{
    bool is_open_end = end.size == 1 && end.data[0] == 0;
    return end.size && !is_open_end && slice_cmp(key, end) >= 0;
}

static int64_t pick_id(struct watch_stream *s)
{
    while (watch_find(s, s->next_id)) {
        s->next_id++;
    }
    return s->next_id++;
}

struct watcher *watch_add(struct watch_stream *s, const struct watch_create *c,
                          struct slice key)
{
    struct watch_hub *h = s->hub;
    struct watcher *w = mem_zalloc(sizeof *w);
    w->stream = s;
    w->id = c->watch_id ? c->watch_id : pick_id(s);
    w->progress_notify = c->progress_notify;
    w->prev_kv = c->prev_kv;
    w->fragment = c->fragment;
    w->no_put = c->no_put;
    w->no_delete = c->no_delete;
    w->synced = true;
    list_init(&w->in_unsynced);
    list_init(&w->in_early);
    w->group = watch_group_get(h, key, c->end);
    watch_group_join(w, WATCH_LIVE);
    list_append(&s->watchers, &w->in_stream);
    table_add(&h->ids, &w->by_id, id_hash(s, w->id));
    s->watcher_count++;
    s->progress_count += w->progress_notify;
    h->stats.watcher_count++;
    return w;
}

void watch_create(struct watch_stream *s, const struct watch_create *create)
{
    struct slice key = create->key;
    if (key.size == 0) {
        key = slice_of("\0", 1);
    }
    if (create->start_revision < 0) {
        refuse_watcher(s, COMPACTED);
        return;
    }
    if (watch_range_is_empty(key, create->end)) {
        refuse_watcher(s, RANGE_EMPTY);
        return;
    }
    if (create->watch_id && watch_find(s, create->watch_id)) {
        refuse_watcher(s, DUPLICATE_ID);
        return;
    }
    struct watcher *w = watch_add(s, create, key);
    int64_t revision = mvcc_revision(*s->hub->mvcc);
    if (create->start_revision == 0) {
        w->next_revision = revision + 1;
    } else if (create->start_revision > revision) {
        w->next_revision = create->start_revision;
        list_append(&s->early, &w->in_early);
    } else {
        watch_unsync(w, create->start_revision);
    }
    struct watch_response r = {
        .revision = revision,
        .watch_id = w->id,
        .created = true,
    };
    s->emit(s->ctx, &r);
}

void watch_end_compacted(struct watcher *w, int64_t compact_revision,
                         const char *reason)
{
    struct watch_response r = {
        .watch_id = w->id,
        .canceled = true,
        .compact_revision = compact_revision,
        .cancel_reason = reason,
    };
    struct watch_stream *s = w->stream;
    watch_drop(w);
    s->emit(s->ctx, &r);
}

static void watch_end(struct watcher *w)
{
    struct watch_stream *s = w->stream;
    struct watch_response r = {
        .revision = mvcc_revision(*s->hub->mvcc),
        .watch_id = w->id,
        .canceled = true,
    };
    watch_drop(w);
    s->emit(s->ctx, &r);
}

void watch_cancel(struct watch_stream *s, int64_t watch_id)
{
    struct watcher *w = watch_find(s, watch_id);
    if (w) {
        watch_end(w);
    }
}

void watch_review(struct watch_stream *s,
                  const char *(*objection)(void *ctx, struct slice key,
                                           struct slice end),
                  void *ctx)
{
    list_each(it, next, &s->watchers)
    {
        struct watcher *w = container_of(it, struct watcher, in_stream);
        const char *reason = objection(ctx, w->group->key, w->group->end);
        if (reason) {
            watch_end_compacted(w, w->next_revision, reason);
        }
    }
}

void watch_progress(struct watch_stream *s)
{
    int64_t revision = mvcc_revision(*s->hub->mvcc);
    if (s->watcher_count == 0 || s->unsynced_count || s->blocked) {
        return;
    }
    list_each(it, next, &s->early)
    {
        if (watch_is_early(container_of(it, struct watcher, in_early),
                           revision)) {
            return;
        }
        list_remove(it);
    }
    struct watch_response r = {.revision = revision, .watch_id = -1};
    s->emit(s->ctx, &r);
}

void watch_stream_get_stats(const struct watch_stream *s, uint64_t *looks,
                            struct watch_stream_stats *ret_stats)
{
    int64_t next = mvcc_revision(*s->hub->mvcc) + 1;
    *ret_stats = (struct watch_stream_stats){
        .watcher_count = s->watcher_count,
        .unsynced_count = s->unsynced_count,
    };
    if (s->unsynced_count == 0) {
        return;
    }
    for (const struct list *it = s->watchers.next; it != &s->watchers && *looks;
         it = it->next) {
        const struct watcher *w = container_of((struct list *)(uintptr_t)it,
                                               struct watcher, in_stream);
        int64_t behind = w->synced ? 0 : next - w->next_revision;
        ret_stats->behind =
            behind > ret_stats->behind ? behind : ret_stats->behind;
        --*looks;
    }
}

static void progress_of(struct watch_stream *s, int64_t revision)
{
    list_each(it, next, &s->watchers)
    {
        struct watcher *w = container_of(it, struct watcher, in_stream);
        if (w->progress_notify && !w->had_events && w->synced &&
            !watch_is_early(w, revision)) {
            struct watch_response r = {.revision = revision, .watch_id = w->id};
            /* The loop continues on a full stream, since the last watchers
             * would otherwise never get a notification. */
            if (!s->emit(s->ctx, &r)) {
                watch_stream_block(s);
            }
        }
        w->had_events = false;
    }
}

/* Notifications of thousands of watchers may take longer than the interval.
 * Then the interval grows, so that the client has time for events and for new
 * watches. */
static void adapt_progress(struct watch_stream *s)
{
    if (s->blocked && s->progress_doublings < WATCH_PROGRESS_DOUBLINGS) {
        s->progress_doublings++;
    } else if (!s->blocked && !s->was_blocked && s->progress_doublings) {
        s->progress_doublings--;
    }
    s->was_blocked = s->blocked;
}

void watch_tick(struct watch_hub *h, uint64_t now_ms)
{
    if (h->config.progress_interval_ms == 0) {
        return;
    }
    int64_t revision = mvcc_revision(*h->mvcc);
    list_each(it, next, &h->streams)
    {
        struct watch_stream *s = container_of(it, struct watch_stream, in_hub);
        if (now_ms < s->progress_due_ms) {
            continue;
        }
        adapt_progress(s);
        schedule_progress(s, now_ms);
        if (s->progress_count && !s->blocked) {
            progress_of(s, revision);
        }
    }
}
