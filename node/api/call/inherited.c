/*
 * While the cluster version is inherited, members may apply entries with the
 * quirks of an older etcd (apply/quirks.c). This member proposes only entries
 * that every release applies alike: it checks a request by the current rules
 * first, and encodes it in a form on which all agree.
 */
#include "internal.h"

/* ---- permissions ---- */

/* Puts need no check here, because every release checks them. */
static int inherited_check(struct api_call *c, const struct auth_caller *caller,
                           uint32_t field, const void *request)
{
    struct apply *apply = c->api->config.apply;
    switch (field) {
    case ENTRY_TXN:
        return apply_alarm_active(apply, PB__ALARM_TYPE__NOSPACE) &&
                       apply_cost_txn(request)
                   ? ERR_NO_SPACE
                   : apply_check_txn(apply, caller, request);
    case ENTRY_DELETE_RANGE:
        return apply_check_delete(apply, caller, request);
    case ENTRY_LEASE_REVOKE:
        return apply_check_lease(apply, caller,
                                 ((const Pb__LeaseRevokeRequest *)request)->id,
                                 AUTH_WRITE);
    default:
        return 0;
    }
}

/* ---- guards ---- */

/* A range at a compacted or future revision must reject its Txn, but with
 * QUIRK_TXN_RANGES_DROPPED only a nested one does. So each branch gets a last
 * operation, the guard: a nested Txn that repeats such ranges for one key. */
static Pb__RequestOp **inherited_make_guard(struct arena *arena,
                                            Pb__RequestOp **ops, size_t count)
{
    Pb__TxnRequest *txn = arena_alloc(arena, sizeof *txn);
    pb__txn_request__init(txn);
    txn->success = arena_alloc(arena, (count + 1) * sizeof *txn->success);
    for (size_t i = 0; i < count; i++) {
        if (ops[i]->request_case == PB__REQUEST_OP__REQUEST_REQUEST_RANGE &&
            ops[i]->request_range->revision != 0) {
            Pb__RequestOp *op = arena_dup(arena, ops[i], sizeof *op);
            op->request_range = arena_alloc(arena, sizeof *op->request_range);
            pb__range_request__init(op->request_range);
            op->request_range->key = ops[i]->request_range->key;
            op->request_range->revision = ops[i]->request_range->revision;
            op->request_range->count_only = true;
            txn->success[txn->n_success++] = op;
        }
    }
    Pb__RequestOp *guard = arena_alloc(arena, sizeof *guard);
    pb__request_op__init(guard);
    guard->request_case = PB__REQUEST_OP__REQUEST_REQUEST_TXN;
    guard->request_txn = txn;
    return arena_dup(arena, &guard, sizeof guard);
}

/* A message that adds the guards if it follows the Txn; empty: none is needed.
 */
static Pb__TxnRequest inherited_make_guards(struct arena *arena,
                                            const Pb__TxnRequest *txn)
{
    Pb__TxnRequest guards = PB__TXN_REQUEST__INIT;
    guards.success = inherited_make_guard(arena, txn->success, txn->n_success);
    guards.failure = inherited_make_guard(arena, txn->failure, txn->n_failure);
    guards.n_success = guards.n_failure =
        guards.success[0]->request_txn->n_success ||
        guards.failure[0]->request_txn->n_success;
    return guards;
}

void api_inherited_drop_guard(struct buf *response)
{
    struct slice rest = buf_slice(response);
    struct proto_field f;
    size_t last_size = 0;
    for (size_t left = rest.size; proto_next(&rest, &f) > 0; left = rest.size) {
        last_size = left;
    }
    response->size -= last_size;
}

/* ---- the entry ---- */

static void *inherited_allocate(void *arena, size_t size)
{
    return arena_alloc(arena, size);
}

static void inherited_keep(void *arena, void *pointer)
{
}

/* The requests that reach the log as the client has encoded them, and that were
 * not validated by protobuf-c or contain ranges. */
static const ProtobufCMessageDescriptor *inherited_type_of(uint32_t field)
{
    switch (field) {
    case ENTRY_PUT:
        return &pb__put_request__descriptor;
    case ENTRY_DELETE_RANGE:
        return &pb__delete_range_request__descriptor;
    case ENTRY_TXN:
        return &pb__txn_request__descriptor;
    case ENTRY_COMPACTION:
        return &pb__compaction_request__descriptor;
    case ENTRY_LEASE_REVOKE:
        return &pb__lease_revoke_request__descriptor;
    default:
        return NULL;
    }
}

int api_inherited_prepare(struct api_call *c, const struct auth_caller *caller,
                          uint32_t field, struct arena *arena,
                          struct slice *message)
{
    const ProtobufCMessageDescriptor *type = inherited_type_of(field);
    if (type == NULL) {
        return auth_needs_admin(field) ? auth_check_admin(c->api->auth, caller)
                                       : 0;
    }
    ProtobufCAllocator allocator = {inherited_allocate, inherited_keep, arena};
    void *request = protobuf_c_message_unpack(
        type, &allocator, message->size,
        message->size ? message->data : (const uint8_t *)"");
    int err =
        request ? inherited_check(c, caller, field, request) : API_BAD_ENCODING;
    if (err) {
        return err;
    }
    Pb__TxnRequest guards = PB__TXN_REQUEST__INIT;
    if (field == ENTRY_TXN) {
        guards = inherited_make_guards(arena, request);
    }
    size_t size = protobuf_c_message_get_packed_size(request);
    c->guard_bytes = (uint32_t)pb__txn_request__get_packed_size(&guards);
    uint8_t *encoded = arena_alloc(arena, size + c->guard_bytes + 1);
    protobuf_c_message_pack(request, encoded);
    pb__txn_request__pack(&guards, encoded + size);
    *message = slice_of(encoded, size + c->guard_bytes);
    return 0;
}
