/* An application that reads: paginated, sorted and streamed lists, and
 * read-only transactions. */
#include <sys/param.h>

#include "apps.h"

static int lists_compare(const Pb__RangeRequest *rq, const Pb__KeyValue *a,
                         const Pb__KeyValue *b)
{
    switch (rq->sort_target) {
    case PB__RANGE_REQUEST__SORT_TARGET__VERSION:
        return (int)(a->version - b->version);
    case PB__RANGE_REQUEST__SORT_TARGET__CREATE:
        return (int)(a->create_revision - b->create_revision);
    case PB__RANGE_REQUEST__SORT_TARGET__MOD:
        return (int)(a->mod_revision - b->mod_revision);
    case PB__RANGE_REQUEST__SORT_TARGET__VALUE:
        return slice_cmp(proto_slice(a->value), proto_slice(b->value));
    default:
        return slice_cmp(proto_slice(a->key), proto_slice(b->key));
    }
}

void keys_check_range(const Pb__RangeRequest *rq, const Pb__RangeResponse *r,
                      int64_t revision)
{
    size_t count;
    revision = rq->revision ? rq->revision : revision;
    const struct change **all =
        ledger_list(rq->key, rq->range_end, revision, &count);
    size_t listed = rq->limit ? MIN(count, (size_t)rq->limit) : count;
    int sign =
        rq->sort_order == PB__RANGE_REQUEST__SORT_ORDER__DESCEND ? -1 : 1;
    REQUIRE((size_t)r->count == count);
    REQUIRE(r->n_kvs == (rq->count_only ? 0 : listed));
    REQUIRE(rq->count_only || r->more == (listed < count));
    for (size_t i = 0; i < r->n_kvs; i++) {
        const Pb__KeyValue *kv = r->kvs[i];
        ledger_compare(rq->sort_order ? ledger_get(app_text(kv->key), revision)
                                      : all[i],
                       kv, !rq->keys_only);
        REQUIRE(i == 0 || sign * lists_compare(rq, r->kvs[i - 1], kv) <= 0);
    }
}

static const Pb__RangeResponse *lists_range(const Pb__RangeRequest *rq)
{
    int64_t seen = ledger.seen_revision;
    app->next.is_read = true;
    app->next.errors = PROTO_COMPACTED_TEXT;
    const Pb__RangeResponse *r = client_call(RPC_PATH(KV, Range), &rq->base,
                                             &pb__range_response__descriptor);
    if (r) {
        REQUIRE(rq->serializable || r->header->revision >= seen);
        keys_check_range(rq, r, r->header->revision);
    } else if (strstr(app->error, PROTO_COMPACTED_TEXT)) {
        REQUIRE(rq->revision && rq->revision < ledger.compacted);
    }
    return r;
}

/* Each page may come from another member. */
static void lists_paginate(Pb__RangeRequest *rq)
{
    rq->limit = 3 + (int64_t)life_pick(KEY_COUNT / 2);
    for (const Pb__RangeResponse *r; (r = lists_range(rq)) && r->more;) {
        const char *key = app_text(r->kvs[r->n_kvs - 1]->key);
        rq->key = proto_binary(slice_of(key, strlen(key) + 1));
        rq->revision = rq->revision ? rq->revision : r->header->revision;
    }
}

static void lists_read_in_txn(Pb__RangeRequest *rq)
{
    int64_t seen = ledger.seen_revision;
    const char *key = keys_pick();
    Pb__Compare *absent =
        MESSAGE(pb__compare, .key = TEXT(key),
                .target_union_case = PB__COMPARE__TARGET_UNION_VERSION);
    Pb__RequestOp *op = MESSAGE(
        pb__request_op, .request_case = PB__REQUEST_OP__REQUEST_REQUEST_RANGE,
        .request_range = rq);
    const Pb__TxnResponse *r =
        CALL(KV, Txn, pb__txn, .n_compare = 1, .compare = &absent,
             .n_success = 1, .success = &op, .n_failure = 1, .failure = &op);
    if (r) {
        REQUIRE(r->header->revision >= seen);
        REQUIRE(r->succeeded == !ledger_get(key, r->header->revision));
        keys_check_range(rq, r->responses[0]->response_range,
                         r->header->revision);
    }
}

void lists_stream(const Pb__RangeRequest *rq, uint64_t pause_ms)
{
    int64_t seen = ledger.seen_revision;
    struct stream *s = client_open(RPC_PATH(KV, RangeStream));
    Pb__KeyValue *kvs[KEY_COUNT];
    Pb__RangeResponse all = {.kvs = kvs};
    if (s == NULL) {
        return;
    }
    stream_send(s, &rq->base, true);
    stream_stall(s, pause_ms);
    for (const Pb__RangeStreamResponse *part;
         (part =
              RECEIVE(s, pb__range_stream_response, world.now_ms + CALL_MS));) {
        const Pb__RangeResponse *r = part->range_response;
        for (size_t i = 0; i < r->n_kvs; i++) {
            REQUIRE(all.n_kvs < KEY_COUNT);
            kvs[all.n_kvs++] = r->kvs[i];
        }
        all.header = r->header ? r->header : all.header;
        all.count = r->count;
        all.more = r->more;
    }
    if (!s->has_ended || s->code != GRPC_OK) {
        client_give_up(s, s->opened_ms, PROTO_COMPACTED_TEXT);
        return;
    }
    REQUIRE(all.header && all.header->revision >= seen);
    keys_check_range(rq, &all, all.header->revision);
    stream_close(s);
}

static void lists_step(void *state)
{
    Pb__RangeRequest *rq = MESSAGE(pb__range_request, .key = TEXT("kv/"),
                                   .range_end = TEXT("kv0"));
    rq->keys_only = life_chance(20);
    rq->limit = life_chance(50) ? (int64_t)life_pick(KEY_COUNT) : 0;
    switch (life_pick(6)) {
    case 0:
        lists_paginate(rq);
        break;
    case 1:
        lists_read_in_txn(rq);
        break;
    case 2:
        lists_stream(rq, 0);
        break;
    case 3:
        rq->sort_order = 1 + (int)life_pick(2);
        rq->sort_target = (int)life_pick(5);
        lists_range(rq);
        break;
    case 4:
        rq->revision = (int64_t)life_pick((uint64_t)ledger.seen_revision + 1);
        rq->count_only = life_chance(20);
        lists_range(rq);
        break;
    default:
        rq->key = TEXT(keys_pick());
        rq->range_end.len = 0;
        rq->serializable = life_chance(30);
        lists_range(rq);
    }
}

void lists_begin(void)
{
    app_start("reader", "light", 3 * SECOND, lists_step, NULL);
}
