/* cofre.Times/List. Every build serves it, because backups distinguish clusters
 * by the lineage in its response. The times of revisions are optional. */

#include "base/clock.h"
#include "features/feature.h"
#include "history.h"
#include "proto/lineage.pb-c.h"

struct times_call {
    struct grpc_call *call;
    int64_t after_revision;
};

/* The index of the first span after a revision. */
static uint32_t times_first_span(const struct times *t, int64_t after)
{
    uint32_t first = t->count;
    while (first > 0 && t->spans[first - 1].revision > after) {
        first--;
    }
    return first;
}

static void times_add_spans(const struct times *t, uint32_t first,
                            struct arena *arena, Pbt__TimesResponse *r)
{
    r->n_spans = t->count - first;
    Pbt__Span *spans = arena_alloc(arena, r->n_spans * sizeof *spans + 1);
    r->spans = arena_alloc(arena, r->n_spans * sizeof *r->spans + 1);
    for (size_t i = 0; i < r->n_spans; i++) {
        const struct times_span *s = &t->spans[first + i];
        pbt__span__init(&spans[i]);
        spans[i].revision = s->revision;
        spans[i].from_s = s->from_s;
        spans[i].to_s = s->to_s;
        r->spans[i] = &spans[i];
    }
}

static void times_put_lineage(const struct lineage *l, struct arena *arena,
                              Pbt__TimesResponse *r)
{
    struct bytes *encoded = lineage_encode(l);
    r->lineage = proto_binary(arena_slice(arena, bytes_slice(encoded)));
    bytes_unref(encoded);
    r->history_id = l->history.id;
    r->parent_history_id = l->history.parent;
    r->parting_revision = l->history.parting_revision;
}

static void times_serve(struct api_call *c)
{
    const struct times_call *q = api_call_data(c);
    struct node *n = api_rpc_state(q->call);
    struct arena *arena = grpc_call_arena(q->call);
    const struct times *times = node_times(n);
    uint32_t first = times ? times_first_span(times, q->after_revision) : 0;
    if (times &&
        !api_call_reserve_response(
            c, (times->count - first) * sizeof(Pbt__Span), times_serve)) {
        return;
    }
    int64_t compacted = mvcc_compact_revision(node_mvcc(n));
    Pbt__TimesResponse r = PBT__TIMES_RESPONSE__INIT;
    r.header = api_new_header(q->call);
    r.now_s = clock_unix_s();
    r.compact_revision = compacted > 0 ? compacted : 0;
    if (times) {
        times_add_spans(times, first, arena, &r);
    }
    times_put_lineage(node_lineage(n), arena, &r);
    api_reply(q->call, &r.base);
}

static void node_list_times(struct grpc_call *call, struct slice message)
{
    const Pbt__TimesRequest *request =
        grpc_unpack(call, &pbt__times_request__descriptor, message);
    if (request) {
        struct api_call *c = api_call_new_with(call, sizeof(struct times_call));
        *(struct times_call *)api_call_data(c) =
            (struct times_call){call, request->after_revision};
        api_call_take_turn(c, times_serve);
    }
}

const struct api_rpc node_history_rpcs[] = {RPCS_OF_HISTORY(API_RPC){0}};
