/* The permissions of a user as ranges of keys, merged from all roles of the
 * user. */
#include <stdlib.h>

#include "auth/internal.h"

enum { READS = 0, WRITES = 1, READS_AND_WRITES = 2 };

void auth_spans_drop(struct auth_user *u)
{
    u->has_spans = false;
    arena_reset(&u->arena);
}

/* The smallest key after `key`, which is `key` and a zero byte. */
static struct slice auth_spans_after(struct arena *arena, struct slice key)
{
    uint8_t *bytes = arena_alloc(arena, key.size + 1);
    *proto_copy(bytes, key) = 0;
    return slice_of(bytes, key.size + 1);
}

static bool auth_spans_is_open(struct slice end)
{
    return end.size == 1 && end.data[0] == 0;
}

static struct auth_span span_of(struct arena *arena, struct slice key,
                                struct slice end)
{
    struct auth_span s = {.from = key};
    if (!auth_spans_is_open(end)) {
        s.to = end.size ? end : auth_spans_after(arena, key);
    }
    return s;
}

static bool ends_before(struct slice to, struct slice key)
{
    return to.data && slice_cmp(to, key) < 0;
}

static int auth_spans_compare(const void *a, const void *b)
{
    return slice_cmp(((const struct auth_span *)a)->from,
                     ((const struct auth_span *)b)->from);
}

/* Sorts the spans, and merges those that overlap or are adjacent. */
static void auth_spans_merge(struct auth_spans *s)
{
    size_t count = 0;
    if (s->count) {
        qsort(s->list, s->count, sizeof *s->list, auth_spans_compare);
    }
    for (size_t i = 0; i < s->count; i++) {
        struct auth_span *last = count ? &s->list[count - 1] : NULL;
        if (last == NULL || ends_before(last->to, s->list[i].from)) {
            s->list[count++] = s->list[i];
        } else if (last->to.data && (s->list[i].to.data == NULL ||
                                     slice_cmp(last->to, s->list[i].to) < 0)) {
            last->to = s->list[i].to;
        }
    }
    s->count = count;
}

static void auth_spans_collect(const struct auth *a, struct auth_user *u)
{
    size_t most = 0;
    for (size_t i = 0; i < u->role_count; i++) {
        const struct auth_role *r = auth_role_find(a, u->roles[i]);
        most += r ? r->count : 0;
    }
    for (int right = AUTH_READ; right <= AUTH_WRITE; right++) {
        u->spans[right] = (struct auth_spans){
            .list = arena_alloc(&u->arena,
                                (most + 1) * sizeof *u->spans[right].list)};
    }
    for (size_t i = 0; i < u->role_count; i++) {
        const struct auth_role *r = auth_role_find(a, u->roles[i]);
        for (size_t k = 0; r && k < r->count; k++) {
            const struct auth_permission *p = &r->permissions[k];
            struct auth_span s = span_of(&u->arena, p->key, p->end);
            struct auth_spans *read = &u->spans[AUTH_READ];
            struct auth_spans *write = &u->spans[AUTH_WRITE];
            if (p->type == READS || p->type == READS_AND_WRITES) {
                read->list[read->count++] = s;
            }
            if (p->type == WRITES || p->type == READS_AND_WRITES) {
                write->list[write->count++] = s;
            }
        }
    }
    auth_spans_merge(&u->spans[AUTH_READ]);
    auth_spans_merge(&u->spans[AUTH_WRITE]);
    u->has_spans = true;
}

/* The last span that begins at the key or before it. */
static const struct auth_span *auth_spans_find(const struct auth_spans *s,
                                               struct slice key)
{
    size_t low = 0, high = s->count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (slice_cmp(s->list[middle].from, key) <= 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low ? &s->list[low - 1] : NULL;
}

bool auth_covers(const struct auth *a, struct auth_user *u,
                 enum auth_right right, struct slice key, struct slice end)
{
    if (!u->has_spans) {
        auth_spans_collect(a, u);
    }
    const struct auth_span *s = auth_spans_find(&u->spans[right], key);
    if (s == NULL || key.size == 0 ||
        (s->to.data && slice_cmp(key, s->to) >= 0)) {
        return false;
    }
    return end.size == 0 || s->to.data == NULL ||
           (!auth_spans_is_open(end) && slice_cmp(end, s->to) <= 0);
}

struct slice auth_permitted_end(const struct auth *a,
                                const struct auth_caller *who,
                                enum auth_right right, struct slice key)
{
    return auth_spans_find(&auth_user_find(a, who->user)->spans[right], key)
        ->to;
}
