/* Makes invalid histories from a valid one, to test history_check(). */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "history.h"

/* Finds the first call of this kind in the second half that was not refused; a
 * deletion does not count as CALL_PUT. NULL: there is none. */
static struct call *pick(struct history *h, enum call_kind kind)
{
    for (size_t i = h->calls.count / 2; i < h->calls.count; i++) {
        struct call *c = &h->calls.items[i];
        if (c->kind == kind && !c->is_refused &&
            (kind != CALL_PUT || c->value)) {
            return c;
        }
    }
    return NULL;
}

/* Changes the event for all watchers, so that only the rule under test
 * can find the difference. */
static void change_value(struct history *h, int64_t revision, uint64_t value)
{
    for (size_t w = 0; w < h->watcher_count; w++) {
        const struct events *e = &h->watchers[w];
        for (size_t i = 0; i < e->count; i++) {
            if (e->items[i].revision == revision) {
                e->items[i].value = value;
            }
        }
    }
}

/* Each changes a call, or events. */

static void lose_write(struct history *h, struct call *c)
{
    change_value(h, c->revision, UINT64_MAX);
}

static void write_twice(struct history *h, struct call *c)
{
    const struct event *e = history_find(h->watchers, c->key, c->revision);
    const struct event *other = e == h->watchers->items ? e + 1 : e - 1;
    change_value(h, other->revision, e->value);
}

static void swap_blindly(struct history *h, struct call *c)
{
    c->expected++;
}

/* A correct answer for revision 0, which was long past. */
static void read_old(struct history *h, struct call *c)
{
    c->revision = 0;
    c->value = 0;
    c->changed = 0;
}

static void read_wrong(struct history *h, struct call *c)
{
    c->value++;
}

static void count_wrong(struct history *h, struct call *c)
{
    c->count++;
}

static void end_lease_early(struct history *h, struct call *c)
{
    c->ttl_us = UINT64_MAX / 2;
}

static void share_lock(struct history *h, struct call *c)
{
    c->end_us = UINT64_MAX;
}

static void miss_event(struct history *h, struct call *c)
{
    struct events *w = &h->watchers[1];
    size_t at = w->count / 2;
    memmove(w->items + at, w->items + at + 1,
            (w->count - at - 1) * sizeof *w->items);
    w->count--;
}

static void repeat_event(struct history *h, struct call *c)
{
    struct events *w = &h->watchers[1];
    w->items[w->count / 2] = w->items[w->count / 2 - 1];
}

static void change_order(struct history *h, struct call *c)
{
    const struct events *w = &h->watchers[1];
    struct event *e = &w->items[w->count / 2], first = e[0];
    e[0] = e[1];
    e[1] = first;
}

static void count_twice(struct history *h, struct call *c)
{
    c->value += 0x1000000;
    change_value(h, c->revision, c->value);
}

/* The target gets the second change, and not the first. */
static void skip_delivery(struct history *h, struct call *c)
{
    static struct delivery second;
    second.event = h->watchers->items[1];
    h->deliveries = (struct deliveries){&second, 1, 1};
}

static const struct {
    const char *name;
    enum call_kind kind; /* of the call that spoil() gets */
    void (*spoil)(struct history *h, struct call *c);
} ways[] = {
    {"a lost write", CALL_PUT, lose_write},
    {"a value written twice", CALL_PUT, write_twice},
    {"a swap after a change", CALL_SWAP, swap_blindly},
    {"a read of the past", CALL_READ, read_old},
    {"a read of what never was", CALL_STALE, read_wrong},
    {"a read of a wrong past", CALL_PAST, read_wrong},
    {"a wrong count", CALL_COUNT, count_wrong},
    {"a lease that ends early", CALL_RENEW, end_lease_early},
    {"a lock that two have", CALL_LOCK, share_lock},
    {"a watch with a gap", CALL_PUT, miss_event},
    {"a watch with a repeat", CALL_PUT, repeat_event},
    {"a watch in disorder", CALL_PUT, change_order},
    {"an increment by too much", CALL_INCREMENT, count_twice},
    {"a webhook that skips a change", CALL_PUT, skip_delivery},
};

static struct events copy_events(const struct events *e)
{
    return (struct events){mem_dup(e->items, e->count * sizeof *e->items),
                           e->count, e->count, e->first};
}

unsigned history_check_blind(const struct history *h)
{
    unsigned blind = 0;
    for (size_t i = 0; i < sizeof ways / sizeof ways[0]; i++) {
        struct history copy = *h;
        copy.calls.items =
            mem_dup(h->calls.items, h->calls.count * sizeof *h->calls.items);
        /* Only the rule under test is to find a changed event. */
        copy.deliveries.count = 0;
        copy.is_all_delivered = false;
        copy.watchers = mem_alloc(h->watcher_count * sizeof *h->watchers);
        for (size_t w = 0; w < h->watcher_count; w++) {
            copy.watchers[w] = copy_events(&h->watchers[w]);
        }
        char *wrong = NULL;
        struct call *c = pick(&copy, ways[i].kind);
        if (c) {
            ways[i].spoil(&copy, c);
            wrong = history_check(&copy);
        }
        if (!wrong) {
            fprintf(stderr, "%s %s\n", ways[i].name,
                    c ? "is not found" : "cannot be tried");
            blind++;
        }
        free(wrong);
        free(copy.calls.items);
        for (size_t w = 0; w < h->watcher_count; w++) {
            free(copy.watchers[w].items);
        }
        free(copy.watchers);
    }
    return blind;
}
