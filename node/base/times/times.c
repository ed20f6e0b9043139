/* The list of spans and its queries. */
#include "times.h"
#include "base/minmax.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/err.h"
#include "base/mem.h"

enum { FIRST_CAPACITY = 64 };

void times_init(struct times *t)
{
    *t = (struct times){.is_patched = true};
}

void times_release(struct times *t)
{
    free(t->spans);
    times_init(t);
}

int64_t times_revision(const struct times *t)
{
    return t->count ? t->spans[t->count - 1].revision : 0;
}

static void times_invalidate_encoded(struct times *t)
{
    t->sealed = 0;
    t->is_patched = true;
}

/* Merges pairs of spans in the older half. */
static void times_merge_old(struct times *t)
{
    uint32_t pairs = t->count / 4;
    for (uint32_t i = 0; i < pairs; i++) {
        const struct times_span *a = &t->spans[2 * i], *b = a + 1;
        t->spans[i] = (struct times_span){
            .revision = b->revision,
            .from_s = min_i64(a->from_s, b->from_s),
            .to_s = max_i64(a->to_s, b->to_s),
        };
    }
    memmove(t->spans + pairs, t->spans + 2 * (size_t)pairs,
            (t->count - 2 * pairs) * sizeof *t->spans);
    t->count -= pairs;
    times_invalidate_encoded(t);
}

void times_add(struct times *t, int64_t revision, int64_t from_s, int64_t to_s)
{
    assert(revision > times_revision(t));
    struct times_span *last = t->count ? &t->spans[t->count - 1] : NULL;
    /* Only a span of at most one second takes in further revisions. */
    if (t->count > t->sealed && last->to_s == to_s &&
        from_s - last->from_s <= 1) {
        last->revision = revision;
        last->from_s = min_i64(last->from_s, from_s);
        return;
    }
    if (t->count == TIMES_SPANS_MAX) {
        times_merge_old(t);
    }
    ARRAY_RESERVE(t->spans, t->capacity, t->count + 1, FIRST_CAPACITY);
    t->spans[t->count++] = (struct times_span){
        .revision = revision, .from_s = min_i64(from_s, to_s), .to_s = to_s};
}

void times_doubt(struct times *t, int64_t now_s)
{
    uint32_t at = t->count;
    while (at > 0 && t->spans[at - 1].to_s > now_s) {
        at--;
    }
    int64_t good_s = at ? t->spans[at - 1].to_s : 0;
    for (uint32_t i = at; i < t->count; i++) {
        t->spans[i].from_s = min_i64(t->spans[i].from_s, good_s);
    }
    if (at < t->count) {
        times_invalidate_encoded(t);
    }
}

/* Index of the first span that contains or follows `revision`; `count`:
 * none. */
static uint32_t times_find(const struct times *t, int64_t revision)
{
    uint32_t low = 0, high = t->count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (t->spans[middle].revision < revision) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

void times_append(struct times *t, struct times_span span)
{
    if (span.revision > times_revision(t)) {
        t->sealed = t->count;
        times_add(t, span.revision, span.from_s, span.to_s);
    }
}

void times_forget(struct times *t, int64_t revision)
{
    uint32_t old = times_find(t, revision);
    if (old == 0 || old < t->count / 2) {
        return;
    }
    t->count -= old;
    memmove(t->spans, t->spans + old, t->count * sizeof *t->spans);
    times_invalidate_encoded(t);
}

void times_cut(struct times *t, int64_t revision)
{
    if (times_revision(t) <= revision) {
        return;
    }
    uint32_t at = times_find(t, revision);
    t->spans[at].revision = revision;
    t->count = revision ? at + 1 : 0;
    times_invalidate_encoded(t);
}

int times_of(const struct times *t, int64_t revision,
             struct times_span *ret_span)
{
    uint32_t at = times_find(t, revision);
    if (at == t->count) {
        return ERR_NOT_FOUND;
    }
    *ret_span = t->spans[at];
    return 0;
}

/* After the clock was set back, the times of spans may not ascend, so all of
 * them are examined. */
int times_at(const struct times *t, int64_t at_s, struct times_state *ret)
{
    uint32_t certain = 0, possible = 0;
    while (certain < t->count && t->spans[certain].to_s < at_s) {
        certain++;
    }
    for (uint32_t i = certain; i < t->count; i++) {
        if (t->spans[i].from_s < at_s) {
            possible = i + 1;
        }
    }
    if (certain == 0) {
        return ERR_NOT_FOUND;
    }
    ret->revision = t->spans[certain - 1].revision;
    ret->revision_latest =
        possible > certain ? t->spans[possible - 1].revision : ret->revision;
    return 0;
}

bool times_was_empty(const struct times *t, int64_t at_s)
{
    return t->count > 1 && t->spans[0].revision == 1 &&
           t->spans[1].from_s >= t->spans[0].to_s && at_s <= t->spans[1].from_s;
}

int64_t times_first_s(const struct times *t)
{
    return t->count ? t->spans[0].to_s + 1 : 0;
}
