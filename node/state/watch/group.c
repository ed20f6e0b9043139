/* Groups of watchers of the same key or range, which are looked up for each
 * event. */
#include <stdlib.h>

#include "internal.h"

static size_t group_long_bytes(const struct watch_group *g)
{
    size_t size = g->key.size + g->end.size;
    return size > WATCH_SHORT_BYTES_MAX ? size : 0;
}

static struct watch_group *group_new(struct watch_hub *h, struct slice key,
                                     struct slice end)
{
    struct watch_group *g = mem_zalloc(sizeof *g + key.size + end.size);
    uint8_t *bytes = (uint8_t *)(g + 1);
    if (key.size) {
        memcpy(bytes, key.data, key.size);
    }
    if (end.size) {
        memcpy(bytes + key.size, end.data, end.size);
    }
    g->key = slice_of(bytes, key.size);
    g->end = slice_of(bytes + key.size, end.size);
    list_init(&g->watchers[WATCH_LIVE]);
    list_init(&g->watchers[WATCH_IN_PASS]);
    h->stats.key_bytes += g->key.size + g->end.size;
    h->stats.long_key_bytes += group_long_bytes(g);
    return g;
}

static struct watch_group *watch_group_find_key(struct watch_hub *h,
                                                struct slice key, uint64_t hash)
{
    struct table_link *t = table_find(&h->groups, hash);
    for (; t; t = table_next(t)) {
        struct watch_group *g = container_of(t, struct watch_group, link);
        if (slice_eq(g->key, key)) {
            return g;
        }
    }
    return NULL;
}

struct watch_group *watch_group_get(struct watch_hub *h, struct slice key,
                                    struct slice end)
{
    struct watch_group *g;
    if (end.size == 0) {
        uint64_t hash = table_hash(key);
        g = watch_group_find_key(h, key, hash);
        if (!g) {
            g = group_new(h, key, end);
            table_add(&h->groups, &g->link, hash);
        }
    } else {
        g = watch_tree_find(h->ranges, key, end);
        if (!g) {
            g = group_new(h, key, end);
            h->ranges = watch_tree_insert(h->ranges, g);
        }
    }
    g->watcher_count++;
    return g;
}

void watch_group_put(struct watch_hub *h, struct watch_group *g)
{
    if (--g->watcher_count) {
        return;
    }
    if (g->end.size == 0) {
        table_remove(&h->groups, &g->link);
    } else {
        h->ranges = watch_tree_remove(h->ranges, g);
    }
    h->stats.key_bytes -= g->key.size + g->end.size;
    h->stats.long_key_bytes -= group_long_bytes(g);
    free(g);
}

void watch_group_join(struct watcher *w, enum watch_audience audience)
{
    struct watch_group *g = w->group;
    bool is_first = list_empty(&g->watchers[audience]);
    list_append(&g->watchers[audience], &w->in_group);
    if (is_first && g->end.size) {
        watch_tree_refresh(w->stream->hub->ranges, g);
    }
}

void watch_group_leave(struct watcher *w, enum watch_audience audience)
{
    struct watch_group *g = w->group;
    list_remove(&w->in_group);
    if (list_empty(&g->watchers[audience]) && g->end.size) {
        watch_tree_refresh(w->stream->hub->ranges, g);
    }
}

void watch_groups_of(struct watch_hub *h, enum watch_audience audience,
                     struct slice key,
                     void (*found)(void *ctx, struct watch_group *g), void *ctx)
{
    if (h->groups.count) {
        struct watch_group *g = watch_group_find_key(h, key, table_hash(key));
        if (g) {
            found(ctx, g);
        }
    }
    watch_tree_stab(h->ranges, audience, key, found, ctx);
}
