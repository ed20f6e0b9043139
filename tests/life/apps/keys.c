/* Applications that write: puts, deletions, and transactions that compare a key
 * with what they have read. */
#include <stdio.h>

#include "apps.h"
#include "base/table.h"

enum { VALUE_BYTES_MIN = 16, VALUE_BYTES_MAX = 200 };

const char *keys_pick(void)
{
    return arena_printf(&app->arena, "kv/%02" PRIu64, life_pick(KEY_COUNT));
}

ProtobufCBinaryData keys_new_value(size_t size)
{
    static uint32_t count;
    char *value = arena_zalloc(&app->arena, VALUE_BYTES_MIN + size);
    snprintf(value, VALUE_BYTES_MIN, "%" PRIu32, ++count);
    return proto_binary(slice_of(value, VALUE_BYTES_MIN + size));
}

static void keys_check_put(const char *key, ProtobufCBinaryData value,
                           const Pb__PutResponse *r, int64_t revision)
{
    const struct change *c = ledger_get(key, revision);
    REQUIRE(c && c->revision == revision);
    REQUIRE(c->value_hash == table_hash(proto_slice(value)));
    ledger_compare(ledger_get(key, revision - 1), r->prev_kv, true);
}

static void keys_put(const char *key, ProtobufCBinaryData value)
{
    const Pb__PutResponse *r = CALL(KV, Put, pb__put, .key = TEXT(key),
                                    .value = value, .prev_kv = true);
    if (r) {
        keys_check_put(key, value, r, r->header->revision);
    }
}

static void keys_delete(const char *key)
{
    ProtobufCBinaryData end = TEXT(life_chance(20) ? keys_pick() : "");
    app->next.errors = "permission denied"; /* for an inverted range */
    const Pb__DeleteRangeResponse *r =
        CALL(KV, DeleteRange, pb__delete_range, .key = TEXT(key),
             .range_end = end, .prev_kv = true);
    if (r == NULL) {
        return;
    }
    size_t count, left;
    const struct change **before = ledger_list(
        TEXT(key), end, r->header->revision - (r->deleted > 0), &count);
    ledger_list(TEXT(key), end, r->header->revision, &left);
    REQUIRE(left == 0 && (size_t)r->deleted == count && r->n_prev_kvs == count);
    for (size_t i = 0; i < count; i++) {
        ledger_compare(before[i], r->prev_kvs[i], true);
    }
}

#define OPERATION(KIND, kind, request)                              \
    MESSAGE(pb__request_op,                                         \
            .request_case = PB__REQUEST_OP__REQUEST_REQUEST_##KIND, \
            .request_##kind = (request))

/* An update as Kubernetes makes it, with a nested deletion and a list. */
static void keys_update(const char *key, ProtobufCBinaryData value)
{
    const char *other = keys_pick();
    app->next.is_read = true;
    const Pb__RangeResponse *old = CALL(KV, Range, pb__range, .key = TEXT(key),
                                        .serializable = life_chance(50));
    if (old == NULL || strcmp(key, other) == 0) {
        return;
    }
    int64_t expected = old->n_kvs ? old->kvs[0]->mod_revision : 0;
    Pb__Compare *same =
        MESSAGE(pb__compare, .key = TEXT(key),
                .target = PB__COMPARE__COMPARE_TARGET__MOD,
                .target_union_case = PB__COMPARE__TARGET_UNION_MOD_REVISION,
                .mod_revision = expected);
    if (expected && life_chance(50)) {
        same->target = PB__COMPARE__COMPARE_TARGET__VALUE;
        same->target_union_case = PB__COMPARE__TARGET_UNION_VALUE;
        same->value = old->kvs[0]->value;
    }
    Pb__RangeRequest *list =
        MESSAGE(pb__range_request, .key = TEXT("kv/"), .range_end = TEXT("kv0"),
                .limit = (int64_t)life_pick(5));
    Pb__RequestOp *deletion =
        OPERATION(DELETE_RANGE, delete_range,
                  MESSAGE(pb__delete_range_request, .key = TEXT(other)));
    Pb__RequestOp *then[] = {
        OPERATION(PUT, put,
                  MESSAGE(pb__put_request, .key = TEXT(key), .value = value,
                          .prev_kv = true)),
        OPERATION(
            TXN, txn,
            MESSAGE(pb__txn_request, .n_success = 1, .success = &deletion)),
        OPERATION(RANGE, range, list)};
    const Pb__TxnResponse *r =
        CALL(KV, Txn, pb__txn, .n_compare = 1, .compare = &same, .n_success = 3,
             .success = then, .n_failure = 1, .failure = then + 2);
    if (r == NULL) {
        return;
    }
    int64_t revision = r->header->revision;
    const struct change *found = ledger_get(key, revision - r->succeeded);
    REQUIRE(r->succeeded == ((found ? found->revision : 0) == expected));
    if (r->succeeded) {
        keys_check_put(key, value, r->responses[0]->response_put, revision);
        REQUIRE(ledger_get(other, revision) == NULL);
    }
    keys_check_range(list, r->responses[r->n_responses - 1]->response_range,
                     revision);
}

static void keys_step(void *state)
{
    const char *key = keys_pick();
    ProtobufCBinaryData value = keys_new_value(life_pick(VALUE_BYTES_MAX));
    uint64_t choice = life_pick(20);
    if (choice == 0 && workload.has_users) {
        app->next.errors = "permission denied";
        REQUIRE(!CALL(KV, Put, pb__put, .key = TEXT("heavy/forbidden")));
        app->token = NULL; /* as if the application had restarted */
    } else if (choice < 12) {
        keys_put(key, value);
    } else if (choice < 18) {
        keys_update(key, value);
    } else {
        keys_delete(key);
    }
}

void keys_begin(void)
{
    app_start("writer", "light", PACED(3 * SECOND), keys_step, NULL);
    app_start("writer", "light", PACED(6 * SECOND), keys_step, NULL);
}
