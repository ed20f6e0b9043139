/* cofre.Times/Times: returns the time of each revision, as recorded by this
 * member. */
#include <time.h>

#include "internal.h"
#include "proto/times.pb-c.h"

struct times_call {
    struct api_call base;
    int64_t after_revision;
};

/* The index of the first span after a revision. */
static uint32_t api_times_first_span(const struct times *t, int64_t after)
{
    uint32_t first = t->count;
    while (first > 0 && t->spans[first - 1].revision > after) {
        first--;
    }
    return first;
}

static void add_spans(const struct times *t, uint32_t first,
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

static void api_times_serve(struct api_call *c)
{
    const struct api *a = c->api;
    struct grpc_call *call = c->call;
    const struct api_callbacks *callbacks = &a->config.callbacks;
    const struct times *times =
        callbacks->times ? callbacks->times(callbacks->ctx) : NULL;
    int64_t after = container_of(c, struct times_call, base)->after_revision;
    uint32_t first = times ? api_times_first_span(times, after) : 0;
    if (times &&
        !api_call_take_room(c, (times->count - first) * sizeof(Pbt__Span),
                            api_times_serve)) {
        return;
    }
    int64_t compacted = mvcc_compact_revision(*a->mvcc);
    Pb__ResponseHeader header;
    api_header_pb(a, mvcc_revision(*a->mvcc), &header);
    Pbt__TimesResponse r = PBT__TIMES_RESPONSE__INIT;
    r.header = &header;
    r.now_s = time(NULL);
    r.compact_revision = compacted > 0 ? compacted : 0;
    if (times) {
        add_spans(times, first, grpc_call_arena(call), &r);
    }
    if (callbacks->identify_history) {
        callbacks->identify_history(callbacks->ctx, &r, grpc_call_arena(call));
    }
    api_reply(call, &r.base);
}

void api_times_list(struct grpc_call *call, struct slice message)
{
    const Pbt__TimesRequest *request =
        grpc_unpack(call, &pbt__times_request__descriptor, message);
    if (request) {
        struct times_call *t = api_call_new_sized(call, sizeof *t);
        t->after_revision = request->after_revision;
        api_call_take_turn(&t->base, api_times_serve);
    }
}
