/* Invariants of the hub, which hold between any two calls. */
#include <assert.h>

#include "internal.h"

/* A watcher is either synced, or in the queue, or offloaded. Only one with a
 * start revision in the future has a next revision above the current one + 1.
 */
static void check_watcher(const struct watch_stream *s, const struct watcher *w)
{
    assert(w->stream == s);
    assert((w->synced || w->is_offloaded) == list_empty(&w->in_unsynced));
    assert(!w->is_offloaded || (!w->synced && s->offload));
    assert(w->synced == !list_empty(&w->in_group));
    assert(!list_empty(&w->in_early) ||
           w->next_revision <= mvcc_revision(*s->hub->mvcc) + 1);
    assert(w->batch == WATCH_NO_BATCH && !w->in_pass);
}

static void check_stream(const struct watch_stream *s)
{
    uint64_t count = 0, unsynced = 0, progress = 0, offload = 0;
    list_each(it, safe, &s->watchers)
    {
        const struct watcher *w = container_of(it, struct watcher, in_stream);
        check_watcher(s, w);
        count++;
        unsynced += !w->synced;
        progress += w->progress_notify;
        offload += w->is_offloaded;
    }
    assert(offload == s->offloaded_count);
    assert(count == s->watcher_count);
    assert(unsynced == s->unsynced_count);
    assert(progress == s->progress_count);
}

void watch_check(const struct watch_hub *h)
{
    uint64_t count = 0, unsynced = 0, ready = 0, queued = 0, offload = 0;
    list_each(it, safe, &h->streams)
    {
        const struct watch_stream *s =
            container_of(it, struct watch_stream, in_hub);
        check_stream(s);
        count += s->watcher_count;
        unsynced += s->unsynced_count;
        ready += s->blocked ? 0 : s->unsynced_count - s->offloaded_count;
        offload += s->offloaded_count;
    }
    list_each(jt, safer, &h->unsynced)
    {
        queued++;
    }
    list_each(jt, safer, &h->crowded)
    {
        queued++;
    }
    list_each(jt, safer, &h->large)
    {
        queued++;
    }
    assert(count == h->stats.watcher_count && count == h->ids.count);
    assert(unsynced == h->stats.unsynced_count && unsynced == queued + offload);
    assert(ready == h->ready);
}
