/*
 * A local copy of the key-value pairs of a prefix: an array of pointers, sorted
 * by key. Inserting or deleting moves eight bytes for each later pair; up to
 * millions of pairs this takes less time than receiving the event.
 */
#include "base/array.h"
#include "recipes.h"

struct entry {
    struct entry *next; /* in cofre_view.gone */
    struct cofre_kv kv; /* its bytes follow the struct */
};

struct cofre_view {
    struct cofre *client;
    struct cofre_follower *follower;
    struct entry **entries;
    size_t count;
    size_t capacity;
    struct entry *gone; /* replaced pairs, which a callback may still read */
    int64_t revision;
    int code; /* error that ended the follower; COFRE_OK: it is running */
    char *why;
    void (*on_news)(void *ctx, const struct cofre_news *n);
    void (*on_end)(void *ctx, int code, const char *text);
    void *ctx;
};

static int view_compare(struct cofre_bytes a, struct cofre_bytes b)
{
    size_t size = a.size < b.size ? a.size : b.size;
    int order = size > 0 ? memcmp(a.data, b.data, size) : 0;
    return order != 0 ? order : (a.size > b.size) - (a.size < b.size);
}

/* Binary search. Returns the key's index, or where to insert it if false. */
static bool view_locate(const struct cofre_view *v, struct cofre_bytes key,
                        size_t *ret_index)
{
    size_t low = 0, high = v->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        int order = view_compare(v->entries[middle]->kv.key, key);
        if (order == 0) {
            *ret_index = middle;
            return true;
        }
        if (order < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    *ret_index = low;
    return false;
}

static struct entry *view_entry_new(const struct cofre_kv *kv)
{
    struct entry *e = mem_alloc(sizeof *e + kv->key.size + kv->value.size);
    char *bytes = (char *)(e + 1);
    *e = (struct entry){.kv = *kv};
    e->kv.key.data = bytes;
    e->kv.value.data = bytes + kv->key.size;
    memcpy(bytes, kv->key.data, kv->key.size);
    if (kv->value.size > 0) {
        memcpy(bytes + kv->key.size, kv->value.data, kv->value.size);
    }
    return e;
}

static void view_retire(struct cofre_view *v, struct entry *e)
{
    e->next = v->gone;
    v->gone = e;
}

static void view_free_entries(struct entry *e)
{
    while (e) {
        struct entry *next = e->next;
        free(e);
        e = next;
    }
}

/* Applies an event, and sets its previous pair. */
static void view_apply(struct cofre_view *v, struct cofre_event *e)
{
    size_t at;
    bool found = view_locate(v, e->kv.key, &at);
    size_t behind = (v->count - at) * sizeof *v->entries;
    e->has_previous = found;
    if (found) {
        e->previous = v->entries[at]->kv;
        view_retire(v, v->entries[at]);
    }
    if (e->is_delete && found) {
        memmove(v->entries + at, v->entries + at + 1,
                behind - sizeof *v->entries);
        v->count--;
    } else if (!e->is_delete) {
        if (!found) {
            ARRAY_RESERVE(v->entries, v->capacity, v->count + 1, 16);
            memmove(v->entries + at + 1, v->entries + at, behind);
            v->count++;
        }
        v->entries[at] = view_entry_new(&e->kv);
    }
}

/* Replaces the view's content by the pairs of `n`, and returns the differences
 * as events. Merges two lists that are both sorted by key. */
static struct cofre_event *view_replace(struct cofre_view *v,
                                        const struct cofre_news *n,
                                        size_t *ret_count)
{
    struct entry **old = v->entries;
    size_t old_count = v->count, i = 0, count = 0;
    struct cofre_event *events =
        mem_zalloc((old_count + n->event_count + 1) * sizeof *events);
    v->capacity = n->event_count;
    v->entries = mem_alloc((v->capacity + 1) * sizeof *v->entries);
    v->count = 0;
    for (size_t k = 0; k <= n->event_count; k++) {
        const struct cofre_kv *kv =
            k < n->event_count ? &n->events[k].kv : NULL;
        while (i < old_count &&
               (!kv || view_compare(old[i]->kv.key, kv->key) < 0)) {
            events[count++] = (struct cofre_event){
                .is_delete = true,
                .kv = {.key = old[i]->kv.key, .mod_revision = n->revision},
                .has_previous = true,
                .previous = old[i]->kv,
            };
            view_retire(v, old[i++]);
        }
        if (!kv) {
            break;
        }
        bool found =
            i < old_count && view_compare(old[i]->kv.key, kv->key) == 0;
        if (found && old[i]->kv.mod_revision == kv->mod_revision) {
            v->entries[v->count++] = old[i++];
            continue;
        }
        struct entry *e = view_entry_new(kv);
        events[count] =
            (struct cofre_event){.kv = e->kv, .has_previous = found};
        if (found) {
            events[count].previous = old[i]->kv;
            view_retire(v, old[i++]);
        }
        v->entries[v->count++] = e;
        count++;
    }
    free(old);
    *ret_count = count;
    return events;
}

static void view_on_news(void *ctx, const struct cofre_news *n)
{
    struct cofre_view *v = ctx;
    struct cofre_news changes = *n;
    struct cofre_event *events;
    if (n->is_anew) {
        events = view_replace(v, n, &changes.event_count);
    } else {
        events = mem_alloc((n->event_count + 1) * sizeof *events);
        for (size_t i = 0; i < n->event_count; i++) {
            events[i] = n->events[i];
            view_apply(v, &events[i]);
        }
    }
    changes.events = events;
    v->revision = n->revision;
    struct entry *gone = v->gone;
    v->gone = NULL;
    if (v->on_news && (changes.event_count > 0 || changes.is_anew)) {
        v->on_news(v->ctx, &changes); /* may free v */
    }
    view_free_entries(gone);
    free(events);
}

static void view_on_end(void *ctx, int code, const char *text)
{
    struct cofre_view *v = ctx;
    v->code = code;
    v->why = mem_strdup(text);
    if (v->on_end) {
        v->on_end(v->ctx, code, text);
    }
}

struct cofre_view *
cofre_view_new(struct cofre *c, struct cofre_bytes prefix,
               void (*news)(void *ctx, const struct cofre_news *n),
               void (*end)(void *ctx, int code, const char *text), void *ctx)
{
    struct cofre_view *v = mem_zalloc(sizeof *v);
    v->client = c;
    v->on_news = news;
    v->on_end = end;
    v->ctx = ctx;
    v->follower = cofre_follower_new(c, prefix, view_on_news, view_on_end, v);
    return v;
}

void cofre_view_free(struct cofre_view *v)
{
    if (!v) {
        return;
    }
    cofre_follower_free(v->follower);
    for (size_t i = 0; i < v->count; i++) {
        free(v->entries[i]);
    }
    free(v->entries);
    view_free_entries(v->gone);
    free(v->why);
    free(v);
}

int64_t cofre_view_revision(const struct cofre_view *v)
{
    return v->revision;
}

size_t cofre_view_count(const struct cofre_view *v)
{
    return v->count;
}

struct cofre_kv cofre_view_at(const struct cofre_view *v, size_t index)
{
    return v->entries[index]->kv;
}

bool cofre_view_find(const struct cofre_view *v, struct cofre_bytes key,
                     struct cofre_kv *ret_kv)
{
    size_t at;
    if (!view_locate(v, key, &at)) {
        return false;
    }
    if (ret_kv) {
        *ret_kv = v->entries[at]->kv;
    }
    return true;
}

bool cofre_view_oldest(const struct cofre_view *v, struct cofre_kv *ret_kv)
{
    const struct cofre_kv *oldest = NULL;
    for (size_t i = 0; i < v->count; i++) {
        const struct cofre_kv *kv = &v->entries[i]->kv;
        if (!oldest || kv->create_revision < oldest->create_revision) {
            oldest = kv;
        }
    }
    if (oldest && ret_kv) {
        *ret_kv = *oldest;
    }
    return oldest != NULL;
}

/* ---- waiting ---- */

enum { PROGRESS_MS = 200 };

struct view_target {
    const struct cofre_view *view;
    int64_t revision;
};

static bool view_has_revision(const void *ctx)
{
    const struct view_target *a = ctx;
    return a->view->code != COFRE_OK ||
           (a->view->revision > 0 && a->view->revision >= a->revision);
}

int cofre_view_progress(struct cofre_view *v)
{
    return client_follower_progress(v->follower, v->count);
}

/* The revision may belong to a change outside the prefix, so progress
 * notifications are needed. They are requested repeatedly, because a request is
 * lost when its stream fails. */
int cofre_view_wait(struct cofre_view *v, int64_t revision, uint64_t timeout_ms)
{
    struct cofre *c = v->client;
    const struct view_target a = {v, revision};
    uint64_t left_ms = timeout_ms ? timeout_ms : UINT64_MAX;
    int code = COFRE_DEADLINE_EXCEEDED;
    while (code == COFRE_DEADLINE_EXCEEDED && left_ms > 0) {
        uint64_t part_ms = left_ms < PROGRESS_MS ? left_ms : PROGRESS_MS;
        if (!view_has_revision(&a) && v->revision > 0) {
            cofre_view_progress(v);
        }
        code = client_run_until(c, view_has_revision, &a, part_ms);
        left_ms -= timeout_ms ? part_ms : 0;
    }
    return code != COFRE_OK || v->code == COFRE_OK
               ? code
               : client_error(c, v->code, v->why);
}
