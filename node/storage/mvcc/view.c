/*
 * Views: the content of ranges at one revision, to be read by another thread. A
 * view has a read transaction of LMDB, references to the frozen delta and the
 * pending index, and copies of the records in the active delta, because the
 * loop continues to change that delta.
 */
#include <stdlib.h>

#include "base/admission/memory.h"
#include "internal.h"

enum {
    COPIES_MAX = 50000, /* records; copying one takes the loop 0.2 us */
    /* Limits for a view that may end early: records copied and examined. */
    PART_COPIES_MAX = 2000,
    PART_EXAMINED_MAX = 10000,
    /* The memory of a copy with its place in the tree, and also its work. */
    COPY_BYTES = sizeof(struct mvcc_rec) + 24,
};

struct mvcc_view {
    struct mvcc m; /* has only the fields that reads use */
    struct kvdb_read_txn *reader;
    struct mvcc_delta *copied; /* has the records of m.active; NULL: none */
    bool is_on_heap;
};

static bool mvcc_view_is_behind(const struct mvcc_span *span, struct slice key)
{
    if (span->end.size == 0) {
        return !slice_eq(key, span->key);
    }
    bool has_end = span->end.size != 1 || span->end.data[0] != 0;
    return has_end && slice_cmp(key, span->end) >= 0;
}

static size_t copies_max(const struct mvcc_view_config *config)
{
    return config->thread == KVDB_THREAD_LOOP ? SIZE_MAX : COPIES_MAX;
}

/* Copies the records of a span. False: there are more than the limit. */
static bool copy_span(struct mvcc *m, const struct mvcc_view_config *config,
                      const struct mvcc_span *span, struct mvcc_delta *copy)
{
    struct mvcc_tree_cursor at;
    size_t examined = 0;
    mvcc_tree_seek(&m->active->tree, span->key, &at);
    for (struct mvcc_rec *r; (r = mvcc_tree_at(&at)); mvcc_tree_next(&at)) {
        struct slice key = mvcc_rec_key(r);
        if (mvcc_view_is_behind(span, key)) {
            break;
        }
        if (config->resume_key && (copy->rec_count == PART_COPIES_MAX ||
                                   examined++ == PART_EXAMINED_MAX)) {
            return buf_append_slice(config->resume_key, key) == 0;
        }
        m->work += COPY_BYTES;
        const struct mvcc_rec *seen =
            mvcc_rec_at(r, config->revision, &m->skipped);
        if (seen && copy->rec_count == copies_max(config)) {
            return false;
        }
        if (seen) {
            bytes_ref(seen->record);
            mvcc_delta_append(copy, seen);
        }
    }
    return true;
}

/* Copies the active delta's records at the revision. NULL: too many. */
static struct mvcc_delta *copy_active(struct mvcc *m,
                                      const struct mvcc_view_config *config)
{
    struct mvcc_delta *copy = mvcc_delta_new();
    bool is_newer = m->active->rec_count == 0 ||
                    mvcc_delta_rec(m->active, 0)->main > config->revision;
    /* Each span may examine the whole delta and copy nothing. */
    uint64_t end_work = m->work + 2 * COPIES_MAX * COPY_BYTES;
    for (size_t i = 0; !is_newer && i < config->span_count; i++) {
        if (m->work > end_work ||
            !copy_span(m, config, &config->spans[i], copy)) {
            mvcc_delta_unref(copy);
            return NULL;
        }
    }
    return copy;
}

/* Takes over the references to the deltas. */
static struct mvcc_view *mvcc_view_begin(struct mvcc *m, struct arena *arena,
                                         uint32_t thread,
                                         struct memory_budget *budget,
                                         struct mvcc_delta *active,
                                         struct mvcc_delta *frozen)
{
    struct kvdb_read_txn *reader = kvdb_read_txn_ref(m->db, thread);
    if (reader == NULL) {
        mvcc_delta_unref(active);
        mvcc_delta_unref(frozen);
        return NULL;
    }
    struct mvcc_view *v =
        arena ? arena_alloc(arena, sizeof *v) : mem_alloc(sizeof *v);
    mvcc_pending_count_in(m->pending, budget);
    v->is_on_heap = arena == NULL;
    v->reader = reader;
    v->copied = NULL;
    v->m = (struct mvcc){
        .view_txn = reader->txn,
        .now_ms = m->now_ms,
        .tables = m->tables,
        .revision = m->revision,
        .compact_revision = m->compact_revision,
        .active = active,
        .frozen = frozen,
        .pending = mvcc_pending_ref(m->pending),
    };
    return v;
}

struct mvcc_view *mvcc_view_of_history(struct mvcc *m, struct arena *arena,
                                       uint32_t thread,
                                       struct memory_budget *budget)
{
    if (!memory_admits_read(budget)) {
        return NULL;
    }
    struct mvcc_view *v =
        mvcc_view_begin(m, arena, thread, budget, mvcc_delta_new(), NULL);
    if (v) {
        v->m.revision = mvcc_first_in_delta(m) - 1;
    }
    return v;
}

static struct mvcc_delta *mvcc_view_keep(struct mvcc_delta *d,
                                         const struct mvcc_view_config *config)
{
    if (d && config->budget) {
        d->budget = config->budget;
    }
    return mvcc_delta_ref(d);
}

struct mvcc_view *mvcc_view_new(struct mvcc *m, struct arena *arena,
                                const struct mvcc_view_config *config)
{
    if (config->thread != KVDB_THREAD_LOOP &&
        !memory_admits_read(config->budget)) {
        return NULL;
    }
    bool is_one = config->span_count == 1 && config->spans->end.size == 0;
    if (is_one && mvcc_in_delta(m, config->spans->key, config->revision)) {
        return NULL; /* the loop responds without reading a page */
    }
    struct mvcc_delta *copy = is_one ? NULL : copy_active(m, config);
    if (!is_one && copy == NULL) {
        return NULL;
    }
    struct mvcc_view *v =
        mvcc_view_begin(m, arena, config->thread, config->budget, copy,
                        is_one ? NULL : mvcc_view_keep(m->frozen, config));
    if (v && copy && copy->rec_count) {
        v->copied = mvcc_view_keep(m->active, config);
    }
    return v;
}

uint64_t mvcc_view_bytes(const struct mvcc_view *v)
{
    if (v == NULL) {
        return 0;
    }
    const struct mvcc *m = &v->m;
    return (m->active ? m->active->rec_count * COPY_BYTES : 0) +
           m->expanded.capacity +
           (m->bucket.capacity + m->point.bucket.capacity) *
               sizeof *m->bucket.entries;
}

struct mvcc *mvcc_view_peek(struct mvcc_view *v)
{
    return &v->m;
}

struct mvcc *mvcc_view_store(struct mvcc_view *v)
{
    struct mvcc_index *point = &v->m.point;
    if (point->cursor == NULL && v->reader->cursor) {
        *point = (struct mvcc_index){.txn = v->reader->txn,
                                     .long_key = v->m.tables.long_key,
                                     .cursor = v->reader->cursor};
        v->reader->cursor = NULL;
    }
    return &v->m;
}

void mvcc_view_free(struct mvcc_view *v)
{
    if (v) {
        /* Returns the cursor for the next view's look-ups. If this view has
         * none, another one on its thread may be using it. */
        if (v->m.point.cursor && v->reader->cursor == NULL) {
            v->reader->cursor = v->m.point.cursor;
            v->m.point.cursor = NULL;
        }
        mvcc_index_close(&v->m.point);
        mvcc_records_close(&v->m.point_records);
        buf_release(&v->m.expanded);
        free(v->m.bucket.entries);
        mvcc_delta_unref(v->m.active);
        mvcc_delta_unref(v->m.frozen);
        mvcc_delta_unref(v->copied);
        mvcc_pending_unref(v->m.pending);
        kvdb_read_txn_unref(v->reader);
        if (v->is_on_heap) {
            free(v);
        }
    }
}
