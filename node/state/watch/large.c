/*
 * Watchers that wait for memory, because one revision has very many events for
 * them. That happens after a large deletion.
 */
#include "internal.h"

enum { MIB = 1 << 20, UNSENDABLE_MIB = (1 << 23) - 1 };

void watch_await_memory(struct watcher *w, uint64_t bytes)
{
    struct watch_hub *h = w->stream->hub;
    uint64_t mib = bytes / MIB + h->batch.memory / MIB + 1;
    /* If no response has taken the memory, the last estimate was too low. */
    const struct unread *u = h->config.unread;
    if (mib <= w->wanted_mib && u && unread_total(u) <= UNREAD_LARGE_BYTES) {
        mib = w->wanted_mib + w->wanted_mib / 8u + 1;
    }
    w->wanted_mib = mib < UNSENDABLE_MIB ? mib : UNSENDABLE_MIB;
    list_remove(&w->in_unsynced);
    list_append(&h->starved, &w->in_unsynced);
    h->starved_count++;
}

/* etcd's Go client reports no other kind of cancellation to its caller. */
static void watch_end_too_large(struct watch_hub *h, struct watcher *w)
{
    static const char reason[] =
        "cofre: the events of one revision exceed the node's free memory or 2 "
        "GiB; list the keys again";
    unread_refuse(h->config.unread, REFUSAL_WATCH, slice_str(""), reason);
    watch_end_compacted(w, w->next_revision + 1, reason);
}

void watch_check_starved(struct watch_hub *h)
{
    h->starved_count = 0;
    list_each(it, next, &h->starved)
    {
        struct watcher *w = container_of(it, struct watcher, in_unsynced);
        if (w->stream->blocked) {
            continue;
        }
        enum unread_verdict verdict =
            w->wanted_mib == UNSENDABLE_MIB
                ? UNREAD_TOO_LARGE
                : unread_request(h->config.unread,
                                 (uint64_t)w->wanted_mib * MIB,
                                 (int64_t)mvcc_flushing_bytes(*h->mvcc));
        if (verdict == UNREAD_TOO_LARGE) {
            watch_end_too_large(h, w);
        } else if (verdict == UNREAD_WAIT) {
            h->starved_count++;
        } else {
            list_remove(it);
            list_append(&h->crowded, it);
        }
    }
}
