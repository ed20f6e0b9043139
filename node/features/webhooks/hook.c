/* One hook: takes changes from the watch hub, and decides what to post next. */
#include <stdlib.h>

#include "base/err.h"
#include "base/text.h"
#include "internal.h"

enum {
    ERROR_BYTES_MAX = 400,
    /* Parts that the watch hub may send at once, see hook_emit(). */
    PARTS_GROWTH = 8,
    /* Failures in a row after which a body is halved without a 413. */
    SPLIT_FAILURES = 2,
    SPLIT_BYTES_MIN = 16 << 10, /* such failures halve no smaller body */
    /* Successes after which a lowered limit of the body is doubled. */
    GROWTH_POSTS = 100,
};

void hook_prefix_end(struct slice prefix, struct buf *ret)
{
    while (prefix.size && prefix.data[prefix.size - 1] == 0xff) {
        prefix.size--;
    }
    buf_append_slice(ret, prefix);
    if (prefix.size) {
        ret->data[prefix.size - 1]++;
    } else {
        buf_append_byte(ret, 0); /* all keys from the first on */
    }
}

/* ---- the watch hub ---- */

/* Takes one response and reports the stream as full: the hub sends later
 * changes when these are delivered. */
static bool hook_emit(void *ctx, const struct watch_response *r)
{
    struct hook *h = ctx;
    if (r->canceled) {
        h->is_compacted = true;
    }
    if (r->events) {
        if (h->part_count % PARTS_GROWTH == 0) {
            h->parts = mem_realloc(h->parts, (h->part_count + PARTS_GROWTH) *
                                                 sizeof *h->parts);
        }
        h->parts[h->part_count++] = bytes_ref(r->events);
    }
    h->all->callbacks.wake(h->all->callbacks.ctx);
    return r->events == NULL;
}

void hook_watch(struct hook *h)
{
    struct buf end = BUF_INIT(SIZE_MAX);
    hook_prefix_end(buf_slice(&h->row.prefix), &end);
    const struct watch_create create = {
        .key = buf_slice(&h->row.prefix),
        .end = buf_slice(&end),
        .start_revision = h->delivered + 1,
        .fragment = true,
    };
    h->is_compacted = false;
    h->stream = watch_stream_new(h->all->watch, h->all->now_ms, hook_emit, h);
    watch_create(h->stream, &create);
    buf_release(&end);
}

static void hook_drop_parts(struct hook *h)
{
    for (size_t i = 0; i < h->part_count; i++) {
        bytes_unref(h->parts[i]);
    }
    free(h->parts);
    h->parts = NULL;
    h->part_count = 0;
    h->place.part = h->place.at = 0;
}

static void hook_unwatch(struct hook *h)
{
    if (h->stream) {
        watch_stream_free(h->stream);
        h->stream = NULL;
    }
}

/* ---- results ---- */

static void hook_end_failure(struct hook *h)
{
    if (h->error) {
        h->all->callbacks.report(h->all->callbacks.ctx, h->name, NULL);
        free(h->error);
        h->error = NULL;
    }
    h->failures_in_row = 0;
    h->retry_ms = 0;
}

void hook_fail(struct hook *h, uint64_t retry_after_ms, char *error)
{
    uint64_t wait = HOOKS_RETRY_MS_MIN;
    for (uint32_t i = 0; i < h->failures_in_row && wait < HOOKS_RETRY_MS_MAX;
         i++) {
        wait *= 2;
    }
    wait = wait < HOOKS_RETRY_MS_MAX ? wait : HOOKS_RETRY_MS_MAX;
    if (retry_after_ms > HOOKS_RETRY_AFTER_MS_MAX) {
        retry_after_ms = HOOKS_RETRY_AFTER_MS_MAX;
    }
    h->retry_ms =
        h->all->now_ms + (wait > retry_after_ms ? wait : retry_after_ms);
    h->failures_in_row++;
    h->failures++;
    if (strlen(error) > ERROR_BYTES_MAX) {
        error[ERROR_BYTES_MAX] = '\0';
    }
    if (!h->error) {
        h->since_s = h->all->unix_s;
        h->all->callbacks.report(h->all->callbacks.ctx, h->name, error);
    }
    free(h->error);
    h->error = error;
}

static char *hook_explain(const struct hooks_result *r)
{
    if (r->status == 0) {
        return mem_strdup(r->cause);
    }
    if (r->status / 100 == 3 && *r->location) {
        /* The error is logged, and the path of a URL may be a secret. */
        char *to = text_url_without_user(r->location);
        const char *host = strstr(to, "://");
        int size = host ? (int)(host + 3 + strcspn(host + 3, "/?#") - to) : 0;
        char *text =
            mem_printf("the target returned %d, a redirect to %.*s%s; change "
                       "the URL with \"hook set --url\"",
                       r->status, size, to, host ? "" : "another path");
        free(to);
        return text;
    }
    return mem_printf("the target returned %d%s", r->status,
                      r->status == 410
                          ? " (Gone); remove the hook if it is no longer needed"
                          : "");
}

/* The changes before `next_place` were delivered, or need not be. */
static void hook_advance(struct hook *h)
{
    h->place = h->next_place;
    h->delivered = h->place.revision - !h->place.is_whole;
    if (!hook_has_change(h)) {
        hook_drop_parts(h);
        watch_stream_resume(h->stream);
    }
}

static void hook_advance_state(struct hook *h)
{
    if (h->phase == HOOK_GAP) {
        h->phase = HOOK_STATE;
        h->key_count = 0;
        h->cursor.size = 0;
        buf_append_slice(&h->cursor, buf_slice(&h->row.prefix));
        if (h->cursor.size == 0) {
            buf_append_byte(&h->cursor, 0); /* the first key */
        }
    } else if (h->next_cursor.size) {
        h->key_count += h->event_count;
        h->cursor.size = 0;
        buf_append_slice(&h->cursor, buf_slice(&h->next_cursor));
    } else {
        h->phase = HOOK_CHANGES;
        h->delivered = h->gap_until;
        hook_watch(h);
    }
}

/* Makes the next body smaller if the failure may be due to the size of this
 * one. Targets also report that as 400 or 500, close the connection, or run out
 * of time. True: it is certain, and a smaller body exists. */
static bool hook_shrink(struct hook *h, const struct hooks_result *r,
                        size_t size)
{
    bool is_certain = r->status == 413;
    bool is_likely = h->failures_in_row >= SPLIT_FAILURES &&
                     size > SPLIT_BYTES_MIN && !r->is_unsent &&
                     (r->status == 0 || r->status == 400 || r->status == 500 ||
                      r->status == 502 || r->status == 504);
    if (h->event_count > 1 && (is_certain || is_likely)) {
        h->body_bytes_max = size / 2;
        h->posts_at_limit = 0;
        return is_certain;
    }
    /* After a failure without the value, the next attempt has it again. */
    h->omits_value = is_certain && h->event_count == 1 && !h->omits_value;
    return h->omits_value;
}

void hooks_posted(struct hook *h, const struct hooks_result *r)
{
    const struct hooks_callbacks *callbacks = &h->all->callbacks;
    size_t size = h->body.size;
    h->is_posting = false;
    buf_reset(&h->body, 0);
    if (r->status / 100 != 2) {
        if (hook_shrink(h, r, size)) {
            h->failures++;
            callbacks->wake(callbacks->ctx);
        } else {
            hook_fail(h, r->retry_after_ms, hook_explain(r));
        }
        return;
    }
    if (h->omits_value) {
        h->omits_value = false;
        callbacks->report_omitted(callbacks->ctx, h->name, h->first_revision);
    }
    if (++h->posts_at_limit >= GROWTH_POSTS) {
        h->posts_at_limit = 0;
        h->body_bytes_max = h->body_bytes_max < HOOKS_BODY_BYTES / 2
                                ? 2 * h->body_bytes_max
                                : HOOKS_BODY_BYTES;
    }
    h->posts++;
    hook_end_failure(h);
    if (h->phase == HOOK_CHANGES) {
        hook_advance(h);
    } else {
        hook_advance_state(h);
    }
    callbacks->wake(callbacks->ctx);
}

/* ---- the next POST ---- */

static void hook_begin_gap(struct hook *h)
{
    hook_unwatch(h);
    h->phase = HOOK_GAP;
    h->omits_value = false;
    h->gap_until = mvcc_revision(h->all->store);
}

/* Nothing is missing if only writes of progress were compacted. */
static void hook_handle_compaction(struct hook *h)
{
    int64_t last_lost = mvcc_compact_revision(h->all->store) - 1;
    if (h->delivered < last_lost &&
        hook_skip_progress(h->all, h->delivered) >= last_lost) {
        hook_unwatch(h);
        h->delivered = last_lost;
        hook_watch(h);
    } else {
        hook_begin_gap(h);
    }
}

static void hook_run_phase(struct hook *h)
{
    if (h->phase == HOOK_CHANGES && h->part_count) {
        if (hook_encode_changes(h)) {
            hook_post(h);
            return;
        }
        hook_advance(h);
    }
    if (h->phase == HOOK_CHANGES && h->part_count == 0 && h->is_compacted) {
        hook_handle_compaction(h);
    }
    int err = 0;
    if (h->phase == HOOK_STATE) {
        err = hook_encode_state(h);
        if (err == ERR_COMPACTED) {
            hook_begin_gap(h);
            err = 0;
        }
    }
    if (h->phase == HOOK_GAP) {
        hook_encode_gap(h);
    }
    if (err) {
        hook_fail(h, 0, mem_strdup(err_text(err)));
    } else if (h->phase != HOOK_CHANGES) {
        hook_post(h);
    }
}

/* ---- progress ---- */

int64_t hook_position(const struct hook *h)
{
    struct watch_stream_stats stats;
    uint64_t looks = 0;
    if (h->phase != HOOK_CHANGES || h->part_count || h->is_compacted ||
        !h->stream) {
        return h->delivered;
    }
    watch_stream_get_stats(h->stream, &looks, &stats);
    return stats.unsynced_count ? h->delivered : mvcc_revision(h->all->store);
}

int64_t hook_skip_progress(const struct hooks *all, int64_t revision)
{
    for (int64_t before = -1; before != revision;) {
        before = revision;
        list_each(it, next, &all->list)
        {
            const struct hook *h = container_of(it, struct hook, link);
            revision += h->saved.mod_revision == revision + 1;
        }
    }
    return revision;
}

/* Progress is written whenever a new leader would not reach the hook's position
 * without the history. */
static void hook_save_progress(struct hook *h)
{
    const struct hooks *all = h->all;
    int64_t revision = hook_position(h);
    bool is_changed = !h->error != !h->saved.error;
    bool is_new = is_changed || h->resumable < revision ||
                  (h->error && strcmp(h->error, h->saved.error) != 0);
    uint64_t pause = is_changed ? HOOKS_SAVE_STATE_MS : HOOKS_SAVE_MS;
    if (is_new && all->now_ms - h->saved_ms >= pause) {
        h->saved_ms = all->now_ms;
        hook_save(h, revision);
    }
}

void hook_run(struct hook *h)
{
    const char *fault =
        h->is_surplus ? "the limit of 64 active hooks has been reached; this "
                        "hook will start when an older one is removed"
                      : h->row.fault;
    if (fault) {
        if (!h->error || strcmp(h->error, fault) != 0) {
            hook_fail(h, 0, mem_strdup(fault));
        }
    } else if (!h->is_posting && h->all->now_ms >= h->retry_ms) {
        hook_run_phase(h);
        if (h->error && hook_position(h) == mvcc_revision(h->all->store)) {
            hook_end_failure(h); /* its cause is gone, and nothing waits */
        }
    }
    hook_save_progress(h);
}

/* ---- life ---- */

struct hook *hook_new(struct hooks *all, const char *name)
{
    struct hook *h = mem_zalloc(sizeof *h);
    h->all = all;
    h->name = mem_strdup(name);
    h->saved_ms = all->now_ms;
    h->body_bytes_max = HOOKS_BODY_BYTES;
    buf_init(&h->body, SIZE_MAX);
    buf_init(&h->cursor, SIZE_MAX);
    buf_init(&h->next_cursor, SIZE_MAX);
    list_append(&all->list, &h->link);
    return h;
}

void hook_free(struct hook *h)
{
    if (h->is_posting) {
        h->all->callbacks.cancel(h->all->callbacks.ctx, h);
    }
    hook_unwatch(h);
    hook_drop_parts(h);
    list_remove(&h->link);
    hook_row_release(&h->row);
    hook_progress_release(&h->saved);
    buf_release(&h->body);
    buf_release(&h->cursor);
    buf_release(&h->next_cursor);
    free(h->error);
    free(h->name);
    free(h);
}
