/*
 * cofre.Load/Summary: returns the load summary of this member. The server only
 * counts; sorting and formatting are the client's work.
 */
#include <stdlib.h>

#include "base/array.h"
#include "proto/load.pb-c.h"
#include "state.h"

enum {
    WATCHERS_MAX = 256,            /* clients whose watches are listed */
    WATCHES_EXAMINED_MAX = 100000, /* watches examined for one response */
};

/* ---- rows ---- */

static Pbload__Row *new_row(struct arena *arena, struct slice name,
                            const struct load_sums *sums)
{
    Pbload__Row *r = arena_alloc(arena, sizeof *r);
    pbload__row__init(r);
    r->name = proto_binary(name);
    r->requests = sums->requests;
    r->events = sums->events;
    r->bytes_in = sums->bytes_in;
    r->bytes_out = sums->bytes_out;
    r->busy_ns = sums->busy_ns;
    return r;
}

static Pbload__Row **list_rows(const struct load *l, enum load_table_id id,
                               struct arena *arena, size_t *ret_count)
{
    struct load_row *rows = arena_alloc(arena, LOAD_ROWS_MAX * sizeof *rows);
    uint32_t count = load_rows(l, id, rows);
    Pbload__Row **list = arena_alloc(arena, (count + 1) * sizeof *list);
    for (uint32_t i = 0; i < count; i++) {
        list[i] = new_row(arena, rows[i].name, &rows[i].sums);
        list[i]->is_cut = rows[i].name.size < rows[i].name_size;
        list[i]->requests_error = load_row_error(&rows[i]);
    }
    *ret_count = count;
    return list;
}

static void list_kinds(const struct load_state *s, struct arena *arena,
                       Pbload__SummaryResponse *r)
{
    r->kinds = arena_alloc(arena, API_RPCS_MAX * sizeof *r->kinds);
    for (uint32_t i = 0; api_rpc_at(node_api(s->node), i); i++) {
        struct load_sums sums;
        load_kind(s->load, i, &sums);
        if (sums.requests || sums.events || sums.bytes_out) {
            r->kinds[r->n_kinds++] =
                new_row(arena, slice_str(load_kind_name(s, i)), &sums);
        }
    }
}

static void list_answers(const struct load_state *s, struct arena *arena,
                         Pbload__SummaryResponse *r)
{
    struct load_answer answers[2 * LOAD_LARGEST];
    r->n_answers = load_largest(s->load, answers);
    r->answers = arena_alloc(arena, sizeof answers);
    for (size_t i = 0; i < r->n_answers; i++) {
        Pbload__Answer *to = arena_alloc(arena, sizeof *to);
        pbload__answer__init(to);
        to->client = proto_binary(answers[i].client);
        to->kind = arena_strdup(arena, load_kind_name(s, answers[i].kind));
        to->key = proto_binary(answers[i].key);
        to->range_end = proto_binary(answers[i].end);
        to->bytes = answers[i].bytes;
        to->busy_ns = answers[i].busy_ns;
        to->count = answers[i].count;
        r->answers[i] = to;
    }
}

static void list_slow(const struct load_state *s, struct arena *arena,
                      Pbload__SummaryResponse *r)
{
    struct api_slow slow[LOAD_SLOW];
    uint64_t now_ms = loop_now_ms(node_loop(s->node));
    r->n_slow = load_slow_ones(s->load, now_ms, slow);
    r->slow = arena_alloc(arena, (r->n_slow + 1) * sizeof *r->slow);
    for (size_t i = 0; i < r->n_slow; i++) {
        Pbload__Slow *to = arena_alloc(arena, sizeof *to);
        pbload__slow__init(to);
        to->client = proto_binary(slow[i].client);
        to->kind = arena_strdup(arena, load_kind_name(s, slow[i].kind));
        to->key = proto_binary(slow[i].key);
        to->ago_ms = now_ms > slow[i].ended_ms ? now_ms - slow[i].ended_ms : 0;
        to->took_ms = slow[i].took_ms;
        to->queue_ms = slow[i].queue_ms;
        to->log_ms = slow[i].log_ms;
        to->majority_ms = slow[i].majority_ms;
        to->apply_ms = slow[i].apply_ms;
        to->store_ms = slow[i].store_ms;
        to->client_ms = slow[i].client_ms;
        r->slow[i] = to;
    }
}

/* ---- watches ---- */

static int summary_by_client(const void *a, const void *b)
{
    const Pbload__Watcher *x = *(Pbload__Watcher *const *)a;
    const Pbload__Watcher *y = *(Pbload__Watcher *const *)b;
    size_t size = x->client.len < y->client.len ? x->client.len : y->client.len;
    int order = size ? memcmp(x->client.data, y->client.data, size) : 0;
    return order ? order
                 : (x->client.len > y->client.len) -
                       (x->client.len < y->client.len);
}

/* Most revisions behind first, then most unread bytes, then most watches. */
static int summary_by_weight(const void *a, const void *b)
{
    const Pbload__Watcher *x = *(Pbload__Watcher *const *)a;
    const Pbload__Watcher *y = *(Pbload__Watcher *const *)b;
    if (x->behind != y->behind) {
        return x->behind < y->behind ? 1 : -1;
    }
    if (x->unread_bytes != y->unread_bytes) {
        return x->unread_bytes < y->unread_bytes ? 1 : -1;
    }
    return (x->watches < y->watches) - (x->watches > y->watches);
}

struct summary_watchers {
    struct arena *arena;
    uint64_t examine_budget;
    Pbload__Watcher **list; /* on the heap; one for each stream */
    size_t count, capacity;
};

static void summary_add_stream(void *ctx, const struct grpc_call *call,
                               struct watch_stream *watches)
{
    struct summary_watchers *all = ctx;
    struct watch_stream_stats stats;
    if (watches == NULL) {
        return;
    }
    Pbload__Watcher *w = arena_alloc(all->arena, sizeof *w);
    watch_stream_get_stats(watches, &all->examine_budget, &stats);
    pbload__watcher__init(w);
    w->client = proto_binary(load_client_of(call));
    w->streams = 1;
    w->watches = stats.watcher_count;
    w->behind = stats.behind;
    w->unread_bytes = grpc_call_queued(call);
    ARRAY_RESERVE(all->list, all->capacity, all->count + 1, 16);
    all->list[all->count++] = w;
}

static void summary_merge(Pbload__Watcher *to, const Pbload__Watcher *w)
{
    to->streams += w->streams;
    to->watches += w->watches;
    to->behind = w->behind > to->behind ? w->behind : to->behind;
    to->unread_bytes += w->unread_bytes;
}

static void list_watchers(const struct load_state *s, struct arena *arena,
                          Pbload__SummaryResponse *r)
{
    struct summary_watchers all = {arena, WATCHES_EXAMINED_MAX};
    api_each_stream(node_api(s->node), summary_add_stream, &all);
    size_t count = all.count;
    if (count == 0) {
        return;
    }
    Pbload__Watcher **list = arena_dup(arena, all.list, count * sizeof *list);
    free(all.list);
    qsort(list, count, sizeof *list, summary_by_client);
    r->watchers = list;
    for (size_t i = 0; i < count; i++) {
        if (r->n_watchers &&
            summary_by_client(&list[r->n_watchers - 1], &list[i]) == 0) {
            summary_merge(list[r->n_watchers - 1], list[i]);
        } else {
            list[r->n_watchers++] = list[i];
        }
    }
    qsort(list, r->n_watchers, sizeof *list, summary_by_weight);
    r->n_watchers = r->n_watchers < WATCHERS_MAX ? r->n_watchers : WATCHERS_MAX;
}

/* ---- leases ---- */

static bool summary_is_there(void *ctx, int64_t lease)
{
    return lease_exists(ctx, lease);
}

static void list_owners(const struct load_state *s, struct arena *arena,
                        Pbload__SummaryResponse *r)
{
    struct load_owner *owners =
        arena_alloc(arena, LOAD_OWNERS * sizeof *owners);
    r->leases = lease_count(node_lessor(s->node));
    r->n_owners =
        load_leases(s->load, summary_is_there, node_lessor(s->node), owners);
    r->owners = arena_alloc(arena, (r->n_owners + 1) * sizeof *r->owners);
    for (size_t i = 0; i < r->n_owners; i++) {
        r->owners[i] = arena_alloc(arena, sizeof *r->owners[i]);
        pbload__owner__init(r->owners[i]);
        r->owners[i]->client = proto_binary(owners[i].client);
        r->owners[i]->leases = owners[i].leases;
    }
}

static void list_slow_members(const struct load_state *s, struct arena *arena,
                              Pbload__SummaryResponse *r)
{
    const struct members *ms = node_members(s->node);
    struct buf text = BUF_INIT(SIZE_MAX);
    r->slow_members =
        arena_alloc(arena, (ms->count + 1) * sizeof *r->slow_members);
    for (uint32_t i = 0; i < ms->count; i++) {
        buf_reset(&text, SIZE_MAX);
        node_health_describe(s->node, ms->list[i].id, &text);
        if (text.size) {
            Pbload__SlowMember *m = arena_alloc(arena, sizeof *m);
            pbload__slow_member__init(m);
            m->id = ms->list[i].id;
            m->cause = arena_strdup(arena, buf_text(&text));
            r->slow_members[r->n_slow_members++] = m;
        }
    }
    buf_release(&text);
}

void load_summary(struct grpc_call *call, struct slice message)
{
    const struct load_state *s = api_rpc_state(call);
    struct arena *arena = grpc_call_arena(call);
    struct load *l = s->load;
    if (!grpc_unpack(call, &pbload__summary_request__descriptor, message)) {
        return;
    }
    Pbload__SummaryResponse r = PBLOAD__SUMMARY_RESPONSE__INIT;
    r.header = api_new_header(call);
    list_slow_members(s, arena, &r);
    if (l) {
        r.span_ms = load_span_ms(l, loop_now_ms(node_loop(s->node)));
        r.clients = list_rows(l, LOAD_BY_CLIENT, arena, &r.n_clients);
        r.prefixes = list_rows(l, LOAD_BY_PREFIX, arena, &r.n_prefixes);
        r.keys = list_rows(l, LOAD_BY_KEY, arena, &r.n_keys);
        list_kinds(s, arena, &r);
        list_answers(s, arena, &r);
        list_watchers(s, arena, &r);
        list_owners(s, arena, &r);
        list_slow(s, arena, &r);
    }
    grpc_reply(call, &r.base);
}
