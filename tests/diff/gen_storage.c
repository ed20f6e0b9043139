/*
 * Runs that continue on the data of earlier ones: 20,000 keys with values that
 * compress in different degrees, read at old revisions, hashed, compacted and
 * defragmented. diff.sh kills the cofre between them.
 */
#include <stdio.h>

#include "diff.h"

#define KV "/etcdserverpb.KV/"
#define MAINTENANCE "/etcdserverpb.Maintenance/"

enum { KEYS = 20000, STEPS = 150, PAST_REVISIONS = 300 };

/* Keys ascend with their numbers. Some are too long for a pack, or for LMDB. */
static ProtobufCBinaryData stored_key(struct gen *g, uint64_t number)
{
    char key[700];
    int more = number % 211 == 0 ? 600 : number % 199 == 0 ? 240 : 1;
    int size = snprintf(key, sizeof key, "/registry/%05u/%0*u",
                        (unsigned)number, more, (unsigned)number % 7);
    return gen_bytes(g, key, (size_t)size);
}

/* A few keys get many versions. */
static uint64_t stored_number(struct gen *g)
{
    return gen_chance(g, 25) ? gen_below(g, 40) * 500 : gen_below(g, KEYS);
}

/* Values of one kind share most of their bytes; those of kind 0 none. The kinds
 * change over time, so that new dictionaries are trained. */
static ProtobufCBinaryData stored_value(struct gen *g, uint64_t era)
{
    uint64_t dice = gen_below(g, 1000), kind = gen_below(g, 5);
    size_t size = gen_below(g, dice < 400   ? 100
                               : dice < 950 ? 2500
                               : dice < 999 ? 12000
                                            : 200000);
    struct rng common = {era + kind};
    uint8_t *data = arena_alloc(&g->run->arena, size + 1);
    for (size_t i = 0; i < size; i++) {
        uint8_t letter = (uint8_t)('0' + rng_below(&common, 64));
        data[i] =
            kind == 0 || i % 128 < 8 ? (uint8_t)rng_next(&g->rng) : letter;
    }
    return (ProtobufCBinaryData){size, data};
}

static int64_t stored_revision(struct gen *g)
{
    return MARK_REVISION + g->revisions - (int64_t)gen_below(g, PAST_REVISIONS);
}

static void stored_puts(struct gen *g, uint64_t era)
{
    Pb__TxnRequest *t = GEN_NEW(g, Pb__TxnRequest, PB__TXN_REQUEST__INIT);
    size_t count = 1 + gen_below(g, gen_chance(g, 50) ? 3 : 100);
    uint64_t first = stored_number(g), stride = gen_chance(g, 50) ? 1 : 197;
    t->success = arena_alloc(&g->run->arena, count * sizeof *t->success);
    for (; t->n_success < count; t->n_success++) {
        Pb__RequestOp *op = GEN_NEW(g, Pb__RequestOp, PB__REQUEST_OP__INIT);
        op->request_case = PB__REQUEST_OP__REQUEST_REQUEST_PUT;
        op->request_put = GEN_NEW(g, Pb__PutRequest, PB__PUT_REQUEST__INIT);
        op->request_put->key =
            stored_key(g, (first + t->n_success * stride) % KEYS);
        op->request_put->value = stored_value(g, era);
        op->request_put->prev_kv = gen_chance(g, 10);
        t->success[t->n_success] = op;
    }
    gen_add(g, STEP_CALL, KV "Txn", t, &pb__txn_response__descriptor);
    g->revisions++;
}

static void stored_delete(struct gen *g)
{
    Pb__DeleteRangeRequest *d =
        GEN_NEW(g, Pb__DeleteRangeRequest, PB__DELETE_RANGE_REQUEST__INIT);
    uint64_t first = stored_number(g);
    d->key = stored_key(g, first);
    d->range_end =
        stored_key(g, first + 1 + gen_below(g, gen_chance(g, 20) ? 700 : 10));
    d->prev_kv = gen_chance(g, 50);
    gen_add(g, STEP_CALL, KV "DeleteRange", d,
            &pb__delete_range_response__descriptor);
}

/* Keys are the only sort target without ties, whose order etcd leaves open. */
static void stored_range(struct gen *g)
{
    Pb__RangeRequest *r = GEN_NEW(g, Pb__RangeRequest, PB__RANGE_REQUEST__INIT);
    uint64_t first = stored_number(g);
    r->key = stored_key(g, first);
    if (gen_chance(g, 70)) {
        r->range_end =
            stored_key(g, first + gen_below(g, gen_chance(g, 10) ? 3000 : 100));
    }
    r->revision = gen_chance(g, 50) ? stored_revision(g) : 0;
    r->limit = gen_chance(g, 30) ? (int64_t)gen_below(g, 50) : 0;
    r->keys_only = gen_chance(g, 15);
    r->sort_order =
        gen_chance(g, 20) ? PB__RANGE_REQUEST__SORT_ORDER__DESCEND : 0;
    gen_add(g, STEP_CALL, KV "Range", r, &pb__range_response__descriptor);
}

static void stored_upkeep(struct gen *g)
{
    if (gen_chance(g, 10)) {
        gen_add(g, STEP_CALL, MAINTENANCE "Defragment",
                GEN_NEW(g, Pb__DefragmentRequest, PB__DEFRAGMENT_REQUEST__INIT),
                &pb__defragment_response__descriptor);
    } else {
        gen_add(g, STEP_CALL, MAINTENANCE "HashKV",
                GEN_NEW(g, Pb__HashKVRequest, PB__HASH_KVREQUEST__INIT),
                &pb__hash_kvresponse__descriptor);
    }
}

void gen_storage_run(struct run *r, uint64_t seed, int members)
{
    struct gen g = {.rng = {seed}, .run = r, .members = members};
    arena_init(&r->arena);
    r->count = 0;
    while (r->count < STEPS) {
        uint64_t dice = gen_below(&g, 200);
        if (dice < 90) {
            stored_puts(&g, seed / 20);
        } else if (dice < 110) {
            stored_delete(&g);
        } else if (dice < 199) {
            stored_range(&g);
        } else {
            stored_upkeep(&g);
        }
    }
    /* Last, so that the compaction may still run when the cofre is killed. */
    if (gen_chance(&g, 50)) {
        Pb__CompactionRequest *c =
            GEN_NEW(&g, Pb__CompactionRequest, PB__COMPACTION_REQUEST__INIT);
        c->revision = stored_revision(&g);
        gen_add(&g, STEP_CALL, KV "Compact", c,
                &pb__compaction_response__descriptor);
    }
    r->calls = r->count;
}
