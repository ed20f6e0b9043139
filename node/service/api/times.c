/* cofre.Times/Times: returns the time of each revision, as recorded by this
 * member. */
#include <time.h>

#include "internal.h"
#include "proto/times.pb-c.h"

static void add_spans(const struct times *t, int64_t after, struct arena *arena,
                      Pbt__TimesResponse *r)
{
    uint32_t first = t->count;
    while (first > 0 && t->spans[first - 1].revision > after) {
        first--;
    }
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

void api_times_list(struct grpc_call *call, struct slice message)
{
    const Pbt__TimesRequest *request = (const Pbt__TimesRequest *)grpc_unpack(
        call, &pbt__times_request__descriptor, message);
    if (!request) {
        return;
    }
    const struct api *a = api_of(call);
    int64_t compacted = mvcc_compact_revision(*a->mvcc);
    Pb__ResponseHeader header;
    api_header_pb(a, mvcc_revision(*a->mvcc), &header);
    Pbt__TimesResponse r = PBT__TIMES_RESPONSE__INIT;
    r.header = &header;
    r.now_s = time(NULL);
    r.compact_revision = compacted > 0 ? compacted : 0;
    const struct api_callbacks *callbacks = &a->config.callbacks;
    if (callbacks->times) {
        add_spans(callbacks->times(callbacks->ctx), request->after_revision,
                  grpc_call_arena(call), &r);
    }
    if (callbacks->identify_history) {
        callbacks->identify_history(callbacks->ctx, &r, grpc_call_arena(call));
    }
    grpc_reply(call, &r.base);
}
