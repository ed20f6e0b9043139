/* All hooks: follows their keys while this member is the leader. */
#include "webhooks/webhooks.h"

#include <stdlib.h>

#include "internal.h"

enum { ROWS_MAX = 16 * HOOKS_MAX }; /* keys read under HOOKS_PREFIX */

/* ---- the keys under HOOKS_PREFIX ---- */

static bool hooks_emit_own(void *ctx, const struct watch_response *r)
{
    struct hooks *all = ctx;
    if (r->events) {
        all->is_stale = true;
        all->callbacks.wake(all->callbacks.ctx);
    }
    return true;
}

static struct hook *hooks_find(const struct hooks *all, struct slice name)
{
    list_each(it, next, &all->list)
    {
        struct hook *h = container_of(it, struct hook, link);
        if (slice_eq_str(name, h->name)) {
            return h;
        }
    }
    return NULL;
}

static void hooks_read_hook(struct hooks *all, struct slice name,
                            const struct mvcc_kv *kv)
{
    struct hook *h = hooks_find(all, name);
    if (h && h->mod_revision == kv->mod_revision) {
        h->is_seen = true;
        return;
    }
    /* A hook with another prefix or URL continues behind the changes that were
     * delivered before. */
    int64_t delivered = kv->create_revision;
    if (h && h->id == kv->create_revision) {
        delivered = hook_position(h);
    }
    if (h) {
        hook_free(h);
    }
    char *text = mem_printf("%.*s", (int)name.size, (const char *)name.data);
    h = hook_new(all, text);
    free(text);
    h->is_seen = true;
    h->id = kv->create_revision;
    h->mod_revision = kv->mod_revision;
    h->delivered = h->saved.revision = delivered;
    hook_row_read(kv->value, &h->row);
}

static void hooks_read_progress(struct hooks *all, struct slice name,
                                const struct mvcc_kv *kv)
{
    struct hook *h = hooks_find(all, name);
    if (h == NULL || !h->is_seen || h->saved.mod_revision == kv->mod_revision) {
        return;
    }
    hook_progress_release(&h->saved);
    hook_progress_read(kv, &h->saved);
    if (h->saved.mod_revision < h->id) {
        /* It is that of a removed hook with the same name. */
        hook_progress_release(&h->saved);
        h->saved.revision = h->id;
        h->saved.mod_revision = kv->mod_revision;
    }
    if (!h->stream && h->phase == HOOK_CHANGES && !h->error) {
        /* The hook has not begun: it continues where another leader ended. */
        if (h->saved.revision > h->delivered) {
            h->delivered = h->saved.revision;
        }
        h->error = h->saved.error ? mem_strdup(h->saved.error) : NULL;
        h->since_s = h->saved.since_s;
    }
}

struct hooks_reading {
    struct hooks *all;
    uint32_t rows;
};

/* The key of a hook is less than that of its progress, so it comes first. */
static bool hooks_read_row(void *ctx, const struct mvcc_kv *kv)
{
    struct hooks_reading *r = ctx;
    struct slice name = slice_from(kv->key, sizeof HOOKS_PREFIX - 1);
    struct slice end = slice_str(HOOKS_PROGRESS);
    if (hooks_is_name(name)) {
        hooks_read_hook(r->all, name, kv);
    } else if (name.size > end.size &&
               slice_eq(slice_from(name, name.size - end.size), end)) {
        name.size -= end.size;
        hooks_read_progress(r->all, name, kv);
    }
    return ++r->rows < ROWS_MAX;
}

/* Of two hooks of one transaction, that with the lesser name is older. */
static uint32_t hooks_count_older(const struct hooks *all, const struct hook *h)
{
    uint32_t count = 0;
    list_each(it, next, &all->list)
    {
        const struct hook *other = container_of(it, struct hook, link);
        count += other->id < h->id ||
                 (other->id == h->id && strcmp(other->name, h->name) < 0);
    }
    return count;
}

static void hooks_reload(struct hooks *all)
{
    struct hooks_reading r = {.all = all};
    struct buf end = BUF_INIT(sizeof HOOKS_PREFIX);
    hook_prefix_end(slice_str(HOOKS_PREFIX), &end);
    const struct mvcc_range range = {.key = slice_str(HOOKS_PREFIX),
                                     .end = buf_slice(&end)};
    list_each(it, next, &all->list)
    {
        container_of(it, struct hook, link)->is_seen = false;
    }
    /* After an error of the store the keys are read again at the next run. */
    all->is_stale =
        mvcc_range(all->store, &range, hooks_read_row, &r, NULL) != 0;
    buf_release(&end);
    list_each(it, next, &all->list)
    {
        struct hook *h = container_of(it, struct hook, link);
        if (!h->is_seen && !all->is_stale) {
            hook_free(h);
        }
    }
    list_each(it, next, &all->list)
    {
        struct hook *h = container_of(it, struct hook, link);
        h->resumable = hook_skip_progress(all, h->saved.revision);
        h->is_surplus = hooks_count_older(all, h) >= HOOKS_MAX;
        if (!h->stream && h->phase == HOOK_CHANGES && !h->row.fault &&
            !h->is_surplus) {
            hook_watch(h);
        }
    }
}

/* ---- public functions ---- */

static void hooks_unwatch_keys(struct hooks *all)
{
    if (all->own) {
        watch_stream_free(all->own);
        all->own = NULL;
    }
}

/* Without hooks there is no watcher, because each one costs time in every
 * write: then the keys are read after changes of the store. */
static void hooks_watch_keys(struct hooks *all)
{
    struct buf end = BUF_INIT(sizeof HOOKS_PREFIX);
    hook_prefix_end(slice_str(HOOKS_PREFIX), &end);
    const struct watch_create create = {.key = slice_str(HOOKS_PREFIX),
                                        .end = buf_slice(&end)};
    all->own = watch_stream_new(all->watch, all->now_ms, hooks_emit_own, all);
    watch_create(all->own, &create);
    buf_release(&end);
}

static void hooks_follow_keys(struct hooks *all)
{
    int64_t revision = mvcc_revision(all->store);
    if (all->is_stale || (!all->own && all->read_revision != revision)) {
        all->read_revision = revision;
        hooks_reload(all);
    }
    if (list_empty(&all->list)) {
        hooks_unwatch_keys(all);
    } else if (!all->own) {
        hooks_watch_keys(all);
    }
}

static void hooks_stop(struct hooks *all)
{
    while (!list_empty(&all->list)) {
        hook_free(container_of(all->list.next, struct hook, link));
    }
    hooks_unwatch_keys(all);
}

void hooks_run(struct hooks *all, struct mvcc *store, uint64_t now_ms,
               int64_t unix_s)
{
    all->now_ms = now_ms;
    all->unix_s = unix_s;
    if (store != all->store) {
        hooks_stop(all);
        all->store = store;
        all->is_stale = true;
    }
    if (!store) {
        return;
    }
    hooks_follow_keys(all);
    list_each(it, next, &all->list)
    {
        hook_run(container_of(it, struct hook, link));
    }
    if (!list_empty(&all->list) && watch_wants_catch_up(all->watch)) {
        all->callbacks.catch_up(all->callbacks.ctx);
    }
}

void hooks_each(struct hooks *all,
                void (*visit)(void *ctx, const struct hooks_stats *stats),
                void *ctx)
{
    list_each(it, next, &all->list)
    {
        const struct hook *h = container_of(it, struct hook, link);
        const struct hooks_stats stats = {
            .name = h->name,
            .behind = mvcc_revision(all->store) - hook_position(h),
            .posts = h->posts,
            .failures = h->failures,
            .is_failing = h->error != NULL,
        };
        if (!h->is_surplus) {
            visit(ctx, &stats);
        }
    }
}

struct hooks *hooks_new(struct watch_hub *watch,
                        const struct hooks_callbacks *callbacks)
{
    struct hooks *all = mem_zalloc(sizeof *all);
    all->watch = watch;
    all->callbacks = *callbacks;
    list_init(&all->list);
    return all;
}

void hooks_free(struct hooks *all)
{
    if (all) {
        hooks_stop(all);
        free(all);
    }
}
