#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "history.h"

static void *grown(void *items, size_t count, size_t *capacity, size_t size)
{
    if (count < *capacity) {
        return items;
    }
    *capacity = *capacity ? *capacity * 2 : 1024;
    return mem_realloc(items, *capacity * size);
}

void calls_add(struct calls *c, struct call call)
{
    c->items = grown(c->items, c->count, &c->capacity, sizeof *c->items);
    c->items[c->count++] = call;
}

void events_add(struct events *e, struct event event)
{
    e->items = grown(e->items, e->count, &e->capacity, sizeof *e->items);
    e->items[e->count++] = event;
}

void deliveries_add(struct deliveries *d, struct delivery delivery)
{
    d->items = grown(d->items, d->count, &d->capacity, sizeof *d->items);
    d->items[d->count++] = delivery;
}

/* ---- all events, by revision ---- */

struct truth {
    const struct events *events;
    uint64_t *values; /* the values of all writes, ascending */
    size_t value_count;
    uint64_t *keys; /* the number of keys after each event */
    uint64_t *ends; /* by key: when a watcher first received its deletion */
};

/* The number of events up to the revision. */
static size_t count_to(const struct events *e, int64_t revision)
{
    size_t low = 0, high = e->count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (e->items[middle].revision <= revision) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

const struct event *history_find(const struct events *e, uint32_t key,
                                 int64_t revision)
{
    for (size_t i = count_to(e, revision); i > 0; i--) {
        if (e->items[i - 1].key == key) {
            return &e->items[i - 1];
        }
    }
    return NULL;
}

static int by_value(const void *a, const void *b)
{
    const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

static uint64_t *ends_of_keys(const struct history *h)
{
    uint64_t *ends = mem_zalloc((h->key_count + 1) * sizeof *ends);
    for (size_t w = 0; w < h->watcher_count; w++) {
        const struct events *e = &h->watchers[w];
        for (size_t i = 0; i < e->count; i++) {
            uint64_t *end = &ends[e->items[i].key], at_us = e->items[i].at_us;
            if (e->items[i].value == 0 && (*end == 0 || at_us < *end)) {
                *end = at_us;
            }
        }
    }
    return ends;
}

static void truth_init(const struct history *h, struct truth *ret_truth)
{
    const struct events *e = h->watchers;
    struct truth t = {.events = e,
                      .values = mem_zalloc((e->count + 1) * sizeof(uint64_t)),
                      .keys = mem_zalloc((e->count + 1) * sizeof(uint64_t)),
                      .ends = ends_of_keys(h)};
    bool *is_there = mem_zalloc(h->key_count + 1);
    uint64_t keys = 0;
    for (size_t i = 0; i < e->count; i++) {
        const struct event *now = &e->items[i];
        if (now->value) {
            t.values[t.value_count++] = now->value;
        }
        keys += (uint64_t)(now->value != 0) - is_there[now->key];
        is_there[now->key] = now->value != 0;
        t.keys[i] = keys;
    }
    free(is_there);
    qsort(t.values, t.value_count, sizeof *t.values, by_value);
    *ret_truth = t;
}

static void truth_release(struct truth *t)
{
    free(t->values);
    free(t->keys);
    free(t->ends);
}

/* ---- the rules: NULL, or what is wrong ---- */

static char *check_order(const struct truth *t)
{
    for (size_t i = 1; i < t->events->count; i++) {
        const struct event *e = &t->events->items[i];
        if (e->revision <= e[-1].revision) {
            return mem_printf("revision %" PRId64 " comes after %" PRId64,
                              e->revision, e[-1].revision);
        }
    }
    for (size_t i = 1; i < t->value_count; i++) {
        if (t->values[i] == t->values[i - 1]) {
            return mem_printf("%" PRIx64 " was written twice", t->values[i]);
        }
    }
    return NULL;
}

static char *check_write(const struct truth *t, const struct call *c)
{
    size_t n = count_to(t->events, c->revision);
    const struct event *e = n ? &t->events->items[n - 1] : NULL;
    if (!e || e->revision != c->revision || e->key != c->key ||
        e->value != c->value) {
        return mem_printf("%" PRIx64 ", acknowledged at revision %" PRId64
                          ", is lost",
                          c->value, c->revision);
    }
    if (c->kind == CALL_SWAP) {
        const struct event *old =
            history_find(t->events, c->key, c->revision - 1);
        int64_t changed = old && old->value ? old->revision : 0;
        if (changed != c->expected) {
            return mem_printf("%" PRIx64 " was to follow revision %" PRId64
                              ", and followed %" PRId64,
                              c->value, c->expected, changed);
        }
    }
    return NULL;
}

static char *check_read(const struct truth *t, const struct call *c)
{
    const int64_t at = c->kind == CALL_PAST ? c->at : c->revision;
    const struct event *e = history_find(t->events, c->key, at);
    uint64_t value = e ? e->value : 0;
    int64_t changed = value ? e->revision : 0;
    return value == c->value && changed == c->changed
               ? NULL
               : mem_printf("key %" PRIu32 " is %" PRIx64 " of %" PRId64
                            " at revision %" PRId64 ", and was read as %" PRIx64
                            " of %" PRId64,
                            c->key, value, changed, at, c->value, c->changed);
}

static char *check_count(const struct truth *t, const struct call *c)
{
    size_t n = count_to(t->events, c->revision);
    uint64_t keys = n ? t->keys[n - 1] : 0;
    return keys == c->count ? NULL
                            : mem_printf("%" PRIu64 " keys at revision %" PRId64
                                         " were counted as %" PRIu64,
                                         keys, c->revision, c->count);
}

/* No client revokes the lease of a key: it ends when its time is over. */
static char *check_lease(const struct truth *t, const struct call *c)
{
    const uint64_t end_us = t->ends[c->key], due_us = c->start_us + c->ttl_us;
    if (!end_us) {
        return mem_printf("the lease of %" PRIx64 " never ended", c->value);
    }
    return end_us >= due_us ? NULL
                            : mem_printf("the lease of %" PRIx64
                                         " ended %" PRIu64 " us early",
                                         c->value, due_us - end_us);
}

static uint64_t counter_of(const struct event *e)
{
    char digits[24];
    snprintf(digits, sizeof digits, "%" PRIx64, e ? e->value : 0);
    return strtoull(digits, NULL, 10);
}

static char *check_increment(const struct truth *t, const struct call *c)
{
    uint64_t before =
        counter_of(history_find(t->events, c->key, c->revision - 1));
    uint64_t after = counter_of(history_find(t->events, c->key, c->revision));
    return after == before + 1
               ? check_write(t, c)
               : mem_printf("an increment made %" PRIu64 " of %" PRIu64, after,
                            before);
}

static char *check_call(const struct truth *t, const struct call *c)
{
    switch (c->kind) {
    case CALL_PUT:
    case CALL_SWAP:
        return c->is_refused ? check_read(t, c) : check_write(t, c);
    case CALL_READ:
    case CALL_STALE:
    case CALL_PAST:
        return check_read(t, c);
    case CALL_COUNT:
        return check_count(t, c);
    case CALL_RENEW:
        return check_lease(t, c);
    case CALL_INCREMENT:
        return check_increment(t, c);
    case CALL_LOCK:
        break;
    }
    return NULL;
}

static int by_start(const void *a, const void *b)
{
    return by_value(&(*(const struct call *const *)a)->start_us,
                    &(*(const struct call *const *)b)->start_us);
}

static int by_end(const void *a, const void *b)
{
    return by_value(&(*(const struct call *const *)a)->end_us,
                    &(*(const struct call *const *)b)->end_us);
}

/* A call that began after an answer has at least the revision of that answer; a
 * write has a later one. */
static char *check_real_time(const struct calls *calls)
{
    const size_t n = calls->count;
    const struct call **starts = mem_alloc((n + 1) * sizeof(void *));
    const struct call **ends = mem_alloc((n + 1) * sizeof(void *));
    for (size_t i = 0; i < n; i++) {
        starts[i] = ends[i] = &calls->items[i];
    }
    qsort(starts, n, sizeof *starts, by_start);
    qsort(ends, n, sizeof *ends, by_end);
    char *wrong = NULL;
    int64_t seen = 0;
    for (size_t i = 0, ended = 0; i < n && !wrong; i++) {
        const struct call *c = starts[i];
        while (ends[ended]->end_us < c->start_us) {
            seen = ends[ended]->revision > seen ? ends[ended]->revision : seen;
            ended++;
        }
        const bool is_write = (c->kind == CALL_PUT || c->kind == CALL_SWAP ||
                               c->kind == CALL_INCREMENT) &&
                              !c->is_refused;
        const bool is_ordered = is_write || c->is_refused ||
                                c->kind == CALL_READ || c->kind == CALL_COUNT;
        if (is_ordered && c->revision < seen + is_write) {
            wrong = mem_printf("a %s at revision %" PRId64
                               " began after revision %" PRId64 " was seen",
                               is_write ? "write" : "read", c->revision, seen);
        }
    }
    free(starts);
    free(ends);
    return wrong;
}

/* No client gets the lock while another one holds it. */
static char *check_lock(const struct calls *calls)
{
    const struct call **held = mem_alloc((calls->count + 1) * sizeof(void *));
    size_t n = 0;
    for (size_t i = 0; i < calls->count; i++) {
        if (calls->items[i].kind == CALL_LOCK) {
            held[n++] = &calls->items[i];
        }
    }
    qsort(held, n, sizeof *held, by_start);
    char *wrong = NULL;
    for (size_t i = 1; i < n && !wrong; i++) {
        if (held[i]->start_us < held[i - 1]->end_us) {
            wrong = mem_printf("two had the lock for %" PRIu64 " us",
                               held[i - 1]->end_us - held[i]->start_us);
        }
    }
    free(held);
    return wrong;
}

static char *check_watcher(const struct events *truth, const struct events *w)
{
    const size_t before = count_to(truth, w->first - 1);
    for (size_t i = before; i < truth->count; i++) {
        const struct event *e = &truth->items[i];
        const struct event *got =
            i - before < w->count ? &w->items[i - before] : NULL;
        if (!got || got->revision != e->revision || got->key != e->key ||
            got->value != e->value) {
            return mem_printf("a watcher got revision %" PRId64
                              " in place of %" PRId64,
                              got ? got->revision : 0, e->revision);
        }
    }
    return w->count == truth->count - before
               ? NULL
               : mem_strdup("a watcher got too much");
}

/* The number of different keys that were delivered for the same position as
 * `end`, and before it. */
static uint64_t count_delivered_keys(const struct history *h,
                                     const struct delivery *end)
{
    bool *is_there = mem_zalloc(h->key_count);
    uint64_t count = 0;
    for (const struct delivery *d = h->deliveries.items; d < end; d++) {
        if (d->kind == DELIVERY_KEY && d->position == end->position) {
            count += !is_there[d->event.key];
            is_there[d->event.key] = true;
        }
    }
    free(is_there);
    return count;
}

/* The target of the webhook may get a change again, but misses none unless it
 * gets all keys in its place. */
static char *check_deliveries(const struct history *h, const struct truth *t)
{
    size_t known = 0; /* the events that the target has, or needs no more */
    for (size_t i = 0; i < h->deliveries.count; i++) {
        const struct delivery *d = &h->deliveries.items[i];
        bool is_change = d->kind == DELIVERY_CHANGE;
        int64_t at = is_change ? d->event.revision : d->position;
        const struct event *e = history_find(t->events, d->event.key, at);
        size_t n = count_to(t->events, at);
        if ((is_change || d->kind == DELIVERY_KEY) &&
            (!e || e->revision != d->event.revision ||
             e->value != d->event.value)) {
            return mem_printf("the webhook posted %" PRIx64
                              " for revision %" PRId64,
                              d->event.value, at);
        }
        if ((is_change && n > known + 1) ||
            (d->kind == DELIVERY_GAP && n > known)) {
            return mem_printf("the webhook skipped revision %" PRId64,
                              t->events->items[known].revision);
        }
        if (d->kind == DELIVERY_KEYS_END &&
            count_delivered_keys(h, d) != (n ? t->keys[n - 1] : 0)) {
            return mem_printf("the webhook skipped keys of revision %" PRId64,
                              at);
        }
        if ((is_change || d->kind == DELIVERY_KEYS_END) && n > known) {
            known = n;
        }
    }
    return h->is_all_delivered && known < t->events->count
               ? mem_printf("the webhook stopped before revision %" PRId64,
                            t->events->items[known].revision)
               : NULL;
}

char *history_check(const struct history *h)
{
    struct truth t;
    truth_init(h, &t);
    char *wrong = check_order(&t);
    for (size_t i = 0; i < h->calls.count && !wrong; i++) {
        wrong = check_call(&t, &h->calls.items[i]);
    }
    for (size_t i = 1; i < h->watcher_count && !wrong; i++) {
        wrong = check_watcher(t.events, &h->watchers[i]);
    }
    if (!wrong) {
        wrong = check_real_time(&h->calls);
    }
    if (!wrong) {
        wrong = check_deliveries(h, &t);
    }
    if (!wrong) {
        wrong = check_lock(&h->calls);
    }
    truth_release(&t);
    return wrong;
}
