/*
 * cofre.Keys/List: searches names, finds locks and deleted keys, and adds up
 * sizes. A request reads for one time slice (mvcc_time_slice_is_over()) and
 * returns the key at which the next one has to continue.
 */
#include <ctype.h>
#include <stdlib.h>

#include "features/feature.h"
#include "proto/features/rpcs.h"
#include "proto/keys.pb-c.h"

enum {
    KEY_LIST_ENTRIES_MAX = 1000, /* in a response */
    /* Entries from which a request selects the largest ones. */
    KEY_LIST_LARGEST_OF = 10000,
    /* A request ends once the names of its entries have this size. */
    KEY_LIST_NAME_BYTES = 1 << 20,
    KEY_LIST_LOWER_KEEP = 4 << 10, /* a larger buffer is not reused */
};

struct search_state {
    struct node *node;
    struct buf lower; /* a name in lower case */
};

struct list_call {
    struct grpc_call *call;
    struct search_state *state;
    const Pbk__ListRequest *request;
    struct slice contains; /* in lower case */
    size_t limit;
    size_t stop; /* number of entries at which the request ends */
    Pbk__Entry *entries;
    size_t count, capacity;
    size_t name_bytes;
    int64_t read;
    struct slice next_key; /* empty: the range is complete */
};

/* ---- which keys are listed ---- */

/* Whether the name is one that the request searches for. */
static bool key_list_is_wanted(const struct list_call *l, struct slice name)
{
    if (l->contains.size == 0 || name.size < l->contains.size) {
        return l->contains.size == 0;
    }
    struct buf *lower = &l->state->lower;
    buf_reset(lower, KEY_LIST_LOWER_KEEP);
    buf_append_slice(lower, name);
    for (size_t i = 0; i < lower->size; i++) {
        lower->data[i] = (uint8_t)tolower(lower->data[i]);
    }
    return memmem(lower->data, lower->size, l->contains.data, l->contains.size);
}

static bool key_list_is_lock(const struct mvcc_kv *kv)
{
    char end[24];
    if (kv->lease == 0) {
        return false;
    }
    size_t size = (size_t)snprintf(end, sizeof end, "/%llx",
                                   (unsigned long long)kv->lease);
    return kv->key.size > size &&
           memcmp(kv->key.data + kv->key.size - size, end, size) == 0;
}

/* Size of the common prefix that the key is counted for; 0: it is an entry of
 * its own. A separator directly after the skipped bytes belongs to the name
 * that follows: "/a/b" is in "/a/". */
static size_t key_list_prefix_size(const Pbk__ListRequest *rq, struct slice key)
{
    struct slice separator = slice_of(rq->separator.data, rq->separator.len);
    size_t at = rq->skip > 0 ? (size_t)rq->skip : 0;
    if (separator.size == 0 || at >= key.size) {
        return 0;
    }
    if (slice_starts(slice_from(key, at), separator)) {
        at += separator.size;
    }
    const uint8_t *found =
        memmem(key.data + at, key.size - at, separator.data, separator.size);
    return found ? (size_t)(found - key.data) + separator.size : 0;
}

/* ---- entries ---- */

static Pbk__Entry *api_key_list_add(struct list_call *l, struct slice name)
{
    struct arena *arena = grpc_call_arena(l->call);
    if (l->count == l->capacity) {
        size_t capacity = l->capacity ? 2 * l->capacity : 64;
        Pbk__Entry *larger = arena_alloc(arena, capacity * sizeof *larger);
        if (l->count) {
            memcpy(larger, l->entries, l->count * sizeof *larger);
        }
        l->entries = larger;
        l->capacity = capacity;
    }
    Pbk__Entry *e = &l->entries[l->count++];
    pbk__entry__init(e);
    l->name_bytes += name.size;
    e->name = proto_binary(arena_slice(arena, name));
    return e;
}

static void key_list_count(struct list_call *l, const struct mvcc_kv *kv)
{
    size_t prefix = key_list_prefix_size(l->request, kv->key);
    Pbk__Entry *e = l->count ? &l->entries[l->count - 1] : NULL;
    struct slice name = slice_of(kv->key.data, prefix ? prefix : kv->key.size);
    if (e == NULL || !prefix || !e->is_prefix ||
        !slice_eq(name, slice_of(e->name.data, e->name.len))) {
        e = api_key_list_add(l, name);
        e->is_prefix = prefix > 0;
    }
    e->keys++;
    if (l->request->largest) {
        e->bytes += (int64_t)(kv->key.size + kv->value.size);
    }
    if (!prefix) {
        e->create_revision = kv->create_revision;
        e->lease = kv->lease;
    }
}

static bool key_list_go_on(struct list_call *l, struct slice key, size_t bytes)
{
    if (l->count < l->stop && l->name_bytes < KEY_LIST_NAME_BYTES &&
        !mvcc_time_slice_is_over(node_mvcc(l->state->node), key.size + bytes)) {
        return true;
    }
    uint8_t *next = arena_zalloc(grpc_call_arena(l->call), key.size + 1);
    memcpy(next, key.data, key.size);
    l->next_key = slice_of(next, key.size + 1);
    return false;
}

static bool key_list_visit(void *ctx, const struct mvcc_kv *kv)
{
    struct list_call *l = ctx;
    l->read++;
    if (!l->request->deleted && key_list_is_wanted(l, kv->key) &&
        (!l->request->locks || key_list_is_lock(kv))) {
        key_list_count(l, kv);
    }
    return key_list_go_on(l, kv->key, kv->value.size);
}

/* Called for each key that is deleted. */
static bool key_list_skip(void *ctx, struct slice key)
{
    struct list_call *l = ctx;
    struct mvcc *m = node_mvcc(l->state->node);
    struct mvcc_stat change;
    if (l->request->deleted && key_list_is_wanted(l, key) &&
        mvcc_change_at(m, key, mvcc_revision(m), &change) == 0) {
        api_key_list_add(l, key);
        l->read++;
    }
    return key_list_go_on(l, key, 0);
}

static int key_list_compare_sizes(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;
    return (x < y) - (x > y);
}

/* Keeps the `limit` largest entries, and the first and the last one, which may
 * be parts of larger ones. */
static void key_list_select_largest(struct list_call *l)
{
    if (l->count <= l->limit) {
        return;
    }
    int64_t *sizes =
        arena_alloc(grpc_call_arena(l->call), l->count * sizeof *sizes);
    for (size_t i = 0; i < l->count; i++) {
        sizes[i] = l->entries[i].bytes;
    }
    qsort(sizes, l->count, sizeof *sizes, key_list_compare_sizes);
    int64_t least = sizes[l->limit - 1];
    size_t equal = 0; /* entries of the size `least` that are kept */
    while (equal < l->limit && sizes[l->limit - 1 - equal] == least) {
        equal++;
    }
    size_t kept = 0;
    for (size_t i = 0; i < l->count; i++) {
        const Pbk__Entry *e = &l->entries[i];
        bool is_large = e->bytes > least || (e->bytes == least && equal > 0);
        if (is_large || i == 0 || i == l->count - 1) {
            equal -= is_large && e->bytes == least;
            l->entries[kept++] = *e;
        }
    }
    l->count = kept;
}

/* ---- the call ---- */

static void key_list_reply(struct list_call *l)
{
    Pbk__ListResponse r = PBK__LIST_RESPONSE__INIT;
    r.header = api_new_header(l->call);
    r.n_entries = l->count;
    r.entries =
        arena_alloc(grpc_call_arena(l->call), l->count * sizeof *r.entries + 1);
    for (size_t i = 0; i < l->count; i++) {
        r.entries[i] = &l->entries[i];
    }
    r.next_key = proto_binary(l->next_key);
    r.read = l->read;
    api_reply(l->call, &r.base);
}

static void key_list_serve(struct api_call *c)
{
    struct list_call *l = api_call_data(c);
    const Pbk__ListRequest *rq = l->request;
    struct mvcc *m = node_mvcc(l->state->node);
    struct mvcc_range range = {
        .key = slice_of(rq->key.data, rq->key.len),
        .end = slice_of(rq->range_end.data, rq->range_end.len),
        .keys_only = !rq->largest,
        .skip = key_list_skip,
    };
    int err =
        api_authorize_read(api_of(l->call), l->call, range.key, range.end);
    if (err == 0 &&
        !api_call_reserve_response(c, KEY_LIST_NAME_BYTES, key_list_serve)) {
        return;
    }
    if (err == 0) {
        mvcc_time_slice_begin(m);
        err = mvcc_range(m, &range, key_list_visit, l, NULL);
    }
    if (err) {
        api_fail(l->call, err);
        return;
    }
    if (rq->largest) {
        key_list_select_largest(l);
    }
    key_list_reply(l);
}

static void key_list_begin(struct grpc_call *call, struct slice message)
{
    const Pbk__ListRequest *rq =
        grpc_unpack(call, &pbk__list_request__descriptor, message);
    if (rq == NULL) {
        return;
    }
    if (rq->key.len == 0) {
        api_fail(call, API_KEY_EMPTY);
        return;
    }
    struct api_call *c = api_call_new_with(call, sizeof(struct list_call));
    struct list_call *l = api_call_data(c);
    l->call = call;
    l->state = api_rpc_state(call);
    l->request = rq;
    l->limit = rq->limit > 0 && rq->limit < KEY_LIST_ENTRIES_MAX
                   ? (size_t)rq->limit
                   : KEY_LIST_ENTRIES_MAX;
    l->stop = rq->largest ? KEY_LIST_LARGEST_OF : l->limit;
    for (size_t i = 0; i < rq->contains.len; i++) {
        rq->contains.data[i] = (uint8_t)tolower(rq->contains.data[i]);
    }
    l->contains = slice_of(rq->contains.data, rq->contains.len);
    api_read(c, key_list_serve);
}

static int search_start(void *state)
{
    struct search_state *s = state;
    buf_init(&s->lower, SIZE_MAX);
    return 0;
}

static void search_close(void *state)
{
    struct search_state *s = state;
    buf_release(&s->lower);
}

static const struct api_rpc rpcs[] = {SEARCH_RPCS(API_RPC){0}};

const struct feature search_feature = {
    .state_bytes = sizeof(struct search_state),
    .rpcs = rpcs,
    .start = search_start,
    .close = search_close,
};
