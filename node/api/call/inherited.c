/*
 * While the cluster version is inherited, entries are applied with the quirks
 * of an older etcd (apply/quirks.c). So that they cannot be exploited through
 * this member, it checks a request by the current rules before it proposes it,
 * and writes the entry in a form on which all members agree.
 */
#include "internal.h"

/* ---- permissions ---- */

/* A key that joins a foreign lease exposes no other key, so a Txn may attach
 * one if etcd allowed that. */
static int inherited_check_txn(struct api_call *c,
                               const struct auth_caller *caller,
                               const Pb__TxnRequest *txn)
{
    struct apply *apply = c->api->config.apply;
    int err = apply_check_txn(apply, caller, txn);
    if (err && apply_quirks(apply) & QUIRK_TXN_LEASE_UNCHECKED &&
        apply_check_txn_keys(apply, caller, txn) == 0) {
        api_note_tolerated(c->api, c->call, err);
        return 0;
    }
    return err;
}

/* Puts need no check here, because every release checks them. */
static int inherited_check(struct api_call *c, const struct auth_caller *caller,
                           uint32_t field, const void *request)
{
    struct apply *apply = c->api->config.apply;
    switch (field) {
    case ENTRY_TXN:
        return inherited_check_txn(c, caller, request);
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

static bool inherited_names_revision(const Pb__RequestOp *op)
{
    return op->request_case == PB__REQUEST_OP__REQUEST_REQUEST_RANGE &&
           op->request_range->revision > 0;
}

/* A range at a compacted or future revision must reject its Txn, but with
 * QUIRK_TXN_RANGES_UNCHECKED only a nested one does. So each branch gets a last
 * operation, the guard: a nested Txn that repeats such ranges for one key.
 * Returns their number. */
static size_t inherited_add_guard(struct arena *arena, Pb__RequestOp ***ops,
                                  size_t *count)
{
    Pb__TxnRequest *guard = arena_alloc(arena, sizeof *guard);
    pb__txn_request__init(guard);
    guard->success = arena_alloc(arena, (*count + 1) * sizeof *guard->success);
    Pb__RequestOp **all = arena_alloc(arena, (*count + 1) * sizeof *all);
    for (size_t i = 0; i < *count; i++) {
        all[i] = (*ops)[i];
        if (inherited_names_revision(all[i])) {
            Pb__RangeRequest *range = arena_alloc(arena, sizeof *range);
            pb__range_request__init(range);
            range->key = all[i]->request_range->key;
            range->revision = all[i]->request_range->revision;
            range->count_only = true;
            Pb__RequestOp *op = arena_alloc(arena, sizeof *op);
            *op = *all[i];
            op->request_range = range;
            guard->success[guard->n_success++] = op;
        }
    }
    Pb__RequestOp *last = all[(*count)++] = arena_alloc(arena, sizeof *last);
    pb__request_op__init(last);
    last->request_case = PB__REQUEST_OP__REQUEST_REQUEST_TXN;
    last->request_txn = guard;
    *ops = all;
    return guard->n_success;
}

static bool inherited_guard(struct arena *arena, Pb__TxnRequest *txn)
{
    Pb__TxnRequest guarded = *txn;
    size_t count =
        inherited_add_guard(arena, &guarded.success, &guarded.n_success) +
        inherited_add_guard(arena, &guarded.failure, &guarded.n_failure);
    if (count) {
        *txn = guarded;
    }
    return count > 0;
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
    c->has_guard = field == ENTRY_TXN && inherited_guard(arena, request);
    uint8_t *encoded =
        arena_alloc(arena, protobuf_c_message_get_packed_size(request) + 1);
    *message = slice_of(encoded, protobuf_c_message_pack(request, encoded));
    return 0;
}
