/* Random ranges of the store, compared with the model: immediately, and through
 * views that are read later. */
#ifndef TESTS_MVCC_RANGES_H
#define TESTS_MVCC_RANGES_H

#include "model.h"

#include "mvcc/record.h"

static void check_kv(const struct model *w, const struct mvcc_kv *kv,
                     const struct model_change *c, bool keys_only)
{
    char text[600];
    assert_non_null(c);
    assert_true(slice_eq(kv->key, w->keys[c->key]));
    assert_int_equal(kv->create_revision, c->create_revision);
    assert_int_equal(kv->mod_revision, c->revision);
    assert_int_equal(kv->version, c->version);
    assert_int_equal(kv->lease, c->lease);
    if (keys_only) {
        assert_int_equal(kv->value.size, 0);
    } else {
        assert_true(slice_eq(kv->value, value_of(c->value, text)));
        struct bytes *again = mvcc_record_new(kv);
        assert_true(slice_eq(bytes_slice(again), kv->encoded));
        bytes_unref(again);
    }
}

struct visit {
    struct model *w;
    int next_key;
    int end_key;
    int64_t revision;
    bool keys_only;
    int64_t seen;
    int64_t stop_at;
};

static bool visit(void *ctx, const struct mvcc_kv *kv)
{
    struct visit *v = ctx;
    while (v->next_key < v->end_key &&
           !model_live(&v->w->all, v->next_key, v->revision)) {
        v->next_key++;
    }
    assert_true(v->next_key < v->end_key);
    check_kv(v->w, kv, model_live(&v->w->all, v->next_key, v->revision),
             v->keys_only);
    v->next_key++;
    v->seen++;
    return v->seen != v->stop_at;
}

/* Makes a random range, as a request and as indices of keys. */
static void make_range(struct model *w, int *ret_first, int *ret_end,
                       struct mvcc_range *ret_range)
{
    int first = (int)below(w, KEY_COUNT);
    int end = (int)below(w, KEY_COUNT + 2);
    ret_range->key = w->keys[first];
    if (end >= KEY_COUNT) {
        ret_range->end = slice_of("\0", 1);
        end = KEY_COUNT;
    } else if (below(w, 3) == 0) {
        ret_range->end = (struct slice){0};
        end = first + 1;
    } else {
        ret_range->end = w->keys[end];
    }
    *ret_first = first;
    *ret_end = end;
}

static void check_range(struct model *w)
{
    struct mvcc_range range = {0};
    int first;
    int end;
    make_range(w, &first, &end, &range);
    int64_t least = w->compact < 1 ? 1 : w->compact;
    int64_t revision =
        least + (int64_t)below(w, (unsigned)(w->revision - least + 1));
    bool newest = below(w, 2);
    range.revision = newest ? 0 : revision;
    revision = newest ? w->revision : revision;
    range.limit = below(w, 3) ? 0 : 1 + below(w, 5);
    range.keys_only = below(w, 2);
    struct visit v = {.w = w,
                      .next_key = first,
                      .end_key = end,
                      .revision = revision,
                      .keys_only = range.keys_only,
                      .stop_at = below(w, 4) ? -1 : 2};
    int64_t live = model_count(&w->all, first, end, revision);
    int64_t expected = live;
    if (range.limit && range.limit < expected) {
        expected = range.limit;
    }
    if (v.stop_at == 2 && expected > 2) {
        expected = 2;
    }
    int64_t count = -1;
    bool counted = below(w, 2);
    assert_int_equal(
        mvcc_range(w->f.m, &range, visit, &v, counted ? &count : NULL), 0);
    assert_int_equal(v.seen, expected);
    if (counted) {
        assert_int_equal(count, live);
    }
    range.count_only = true;
    assert_int_equal(mvcc_range(w->f.m, &range, NULL, NULL, &count), 0);
    assert_int_equal(count, live);
}

/* ---- views, which stay as they were ---- */

struct look {
    struct mvcc_view *view; /* NULL: free */
    struct arena arena;
    struct mvcc_range range;
    int first, end;
};

enum { LOOKS = 4 };
static struct look looks[LOOKS];

static void begin_look(struct model *w, unsigned thread)
{
    struct look *l = &looks[thread];
    int64_t least = w->compact < 1 ? 1 : w->compact;
    l->range = (struct mvcc_range){0};
    make_range(w, &l->first, &l->end, &l->range);
    l->range.revision =
        below(w, 2)
            ? w->revision
            : least + (int64_t)below(w, (unsigned)(w->revision - least + 1));
    l->range.keys_only = below(w, 2);
    const struct mvcc_span span = {l->range.key, l->range.end};
    const struct mvcc_view_config of = {.spans = &span,
                                        .span_count = 1,
                                        .revision = l->range.revision,
                                        .thread = thread};
    l->view = mvcc_view_new(w->f.m, &l->arena, &of);
    /* There is no view only for a single key in the delta. */
    assert_true(l->view || l->range.end.size == 0);
}

static void end_look(struct model *w, struct look *l)
{
    if (l->view == NULL) {
        return;
    }
    int64_t revision = l->range.revision, count = -1;
    struct visit v = {.w = w,
                      .next_key = l->first,
                      .end_key = l->end,
                      .revision = revision,
                      .keys_only = l->range.keys_only,
                      .stop_at = -1};
    int64_t live = model_count(&w->all, l->first, l->end, revision);
    assert_int_equal(
        mvcc_range(mvcc_view_store(l->view), &l->range, visit, &v, &count), 0);
    assert_int_equal(v.seen, live);
    assert_int_equal(count, live);
    mvcc_view_free(l->view);
    l->view = NULL;
    arena_release(&l->arena);
}

static void end_looks(struct model *w)
{
    for (int i = 0; i < LOOKS; i++) {
        end_look(w, &looks[i]);
    }
}

static void check_view(struct model *w)
{
    unsigned thread = below(w, LOOKS);
    if (looks[thread].view) {
        end_look(w, &looks[thread]);
    } else {
        begin_look(w, thread);
    }
}

#endif
