/*
 * Applies a Txn in three phases. The first one evaluates all comparisons, also
 * of nested Txns, before anything is written, and so chooses the branches. The
 * second one checks the operations of these branches, which may reject the
 * whole Txn. The third one executes them. Recursion is limited by
 * APPLY_TXN_DEPTH_MAX, which is checked on the encoded message before it is
 * unpacked.
 */
#include "base/err.h"
#include "internal.h"

struct txn_run {
    struct apply *a;
    struct buf *body;
    /* For each Txn in the chosen branches, in preorder: whether its comparisons
     * hold. */
    bool *path;
    size_t path_count;
    size_t path_capacity;
    size_t at; /* index in `path` of the next Txn */
};

struct branch {
    Pb__RequestOp **ops;
    size_t count;
};

static struct branch branch_of(const Pb__TxnRequest *txn, bool success)
{
    return success ? (struct branch){txn->success, txn->n_success}
                   : (struct branch){txn->failure, txn->n_failure};
}

/* ---- depth, computed on the encoded message ---- */
static uint32_t depth_below(struct slice message, uint32_t level)
{
    uint32_t deepest = level;
    struct proto_field op, f;
    while (deepest <= APPLY_TXN_DEPTH_MAX && proto_next(&message, &op) > 0) {
        if (op.wire != PROTO_BYTES || (op.number != TXN_REQUEST_SUCCESS &&
                                       op.number != TXN_REQUEST_FAILURE)) {
            continue;
        }
        while (proto_next(&op.bytes, &f) > 0) {
            if (f.wire == PROTO_BYTES && f.number == REQUEST_OP_REQUEST_TXN) {
                uint32_t d = depth_below(f.bytes, level + 1);
                deepest = d > deepest ? d : deepest;
            }
        }
    }
    return deepest;
}

uint32_t apply_txn_depth(struct slice message)
{
    return depth_below(message, 1);
}

/* ---- cost ---- */
uint64_t apply_cost_put(struct slice key, struct slice value)
{
    return APPLY_COST_PUT + key.size + value.size;
}

static uint64_t cost_branch(struct branch b, bool with_nested)
{
    uint64_t cost = 0;
    for (size_t i = 0; i < b.count; i++) {
        const Pb__RequestOp *op = b.ops[i];
        if (op->request_case == PB__REQUEST_OP__REQUEST_REQUEST_PUT) {
            const Pb__PutRequest *put = op->request_put;
            cost += APPLY_COST_PUT + put->key.len + put->value.len;
        } else if (op->request_case == PB__REQUEST_OP__REQUEST_REQUEST_TXN &&
                   with_nested) {
            cost += apply_cost_txn(op->request_txn);
        }
    }
    return cost;
}

static uint64_t cost_branches(const Pb__TxnRequest *txn, bool with_nested)
{
    uint64_t success = cost_branch(branch_of(txn, true), with_nested);
    uint64_t failure = cost_branch(branch_of(txn, false), with_nested);
    return success > failure ? success : failure;
}

uint64_t apply_cost_txn(const Pb__TxnRequest *txn)
{
    return cost_branches(txn, true);
}

/* ---- phase 1: comparisons ---- */
static void path_add(struct txn_run *run, bool holds)
{
    if (run->path_count == run->path_capacity) {
        size_t capacity = run->path_capacity ? run->path_capacity * 2 : 16;
        bool *path = arena_alloc(&run->a->arena, capacity * sizeof *path);
        if (run->path_count) {
            memcpy(path, run->path, run->path_count * sizeof *path);
        }
        run->path = path;
        run->path_capacity = capacity;
    }
    run->path[run->path_count++] = holds;
}

static int apply_txn_compare(struct txn_run *run, const Pb__TxnRequest *txn)
{
    bool holds;
    int err = apply_compares(*run->a->mvcc, txn, &holds);
    if (err) {
        return err;
    }
    path_add(run, holds);
    struct branch b = branch_of(txn, holds);
    for (size_t i = 0; i < b.count && err == 0; i++) {
        if (b.ops[i]->request_case == PB__REQUEST_OP__REQUEST_REQUEST_TXN) {
            err = apply_txn_compare(run, b.ops[i]->request_txn);
        }
    }
    return err;
}

/* ---- phase 2: checks ---- */
static int apply_txn_check(struct txn_run *run, const Pb__TxnRequest *txn)
{
    struct branch b = branch_of(txn, run->path[run->at++]);
    int err = 0;
    for (size_t i = 0; i < b.count && err == 0; i++) {
        const Pb__RequestOp *op = b.ops[i];
        struct proto_range range;
        struct proto_put put;
        switch (op->request_case) {
        case PB__REQUEST_OP__REQUEST_REQUEST_RANGE:
            apply_range_of(op->request_range, &range);
            err = apply_check_range(run->a, &range);
            break;
        case PB__REQUEST_OP__REQUEST_REQUEST_PUT:
            apply_put_of(op->request_put, &put);
            err = apply_check_put(run->a, &put);
            break;
        case PB__REQUEST_OP__REQUEST_REQUEST_TXN:
            err = apply_txn_check(run, op->request_txn);
            break;
        default:
            break;
        }
    }
    return err;
}

/* ---- phase 3: execution ---- */
/* The buffer for the response; NULL: no response is needed, or it was dropped.
 */
static struct buf *body_of(const struct txn_run *run)
{
    return run->a->response_err ? NULL : run->body;
}

/* Inserts the header of an operation's response before the fields that begin at
 * `mark`. It has only the revision, which is known after the operation. */
static int apply_txn_put_header(struct txn_run *run, size_t mark)
{
    uint8_t header[3 * VARINT_SIZE_MAX], inner[2 * VARINT_SIZE_MAX];
    uint8_t *inner_end = proto_u64(inner, RESPONSE_HEADER_REVISION,
                                   (uint64_t)mvcc_txn_revision(*run->a->mvcc));
    struct slice message = slice_of(inner, (size_t)(inner_end - inner));
    uint8_t *end = proto_copy(
        proto_head(header, RANGE_RESPONSE_HEADER, message.size), message);
    size_t size = (size_t)(end - header);
    int err = buf_reserve(run->body, size);
    if (err == 0) {
        uint8_t *at = run->body->data + mark;
        memmove(at + size, at, run->body->size - mark);
        memcpy(at, header, size);
        run->body->size += size;
    }
    return err;
}

static int do_range(struct txn_run *run, const Pb__RangeRequest *request)
{
    struct proto_range range;
    struct buf *body = body_of(run);
    if (!body) {
        return 0;
    }
    apply_range_of(request, &range);
    return apply_check_response(run->a, apply_range(run->a, &range, body));
}

static int execute(struct txn_run *run, const Pb__TxnRequest *txn);

static int do_op(struct txn_run *run, const Pb__RequestOp *op)
{
    struct proto_put put;
    struct proto_delete del;
    switch (op->request_case) {
    case PB__REQUEST_OP__REQUEST_REQUEST_RANGE:
        return do_range(run, op->request_range);
    case PB__REQUEST_OP__REQUEST_REQUEST_PUT:
        apply_put_of(op->request_put, &put);
        return apply_do_put(run->a, &put, body_of(run));
    case PB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
        apply_delete_of(op->request_delete_range, &del);
        return apply_do_delete(run->a, &del, body_of(run));
    case PB__REQUEST_OP__REQUEST_REQUEST_TXN:
        return execute(run, op->request_txn);
    default:
        return ERR_CORRUPT;
    }
}

/* Begins a ResponseOp. Its field number in the oneof equals that of the
 * request. The header of a nested Txn is present but empty, as in etcd. */
static int frame_begin(struct txn_run *run, const Pb__RequestOp *op,
                       size_t *ret_outer, size_t *ret_inner)
{
    int err = proto_begin(run->body, TXN_RESPONSE_RESPONSES, ret_outer);
    err = err ? err
              : proto_begin(run->body, (uint32_t)op->request_case, ret_inner);
    if (err == 0 && op->request_case == PB__REQUEST_OP__REQUEST_REQUEST_TXN) {
        err = proto_add_message(run->body, TXN_RESPONSE_HEADER,
                                (struct slice){NULL, 0});
    }
    return apply_check_response(run->a, err);
}

static int frame_end(struct txn_run *run, const Pb__RequestOp *op, size_t outer,
                     size_t inner)
{
    int err = 0;
    if (op->request_case != PB__REQUEST_OP__REQUEST_REQUEST_TXN) {
        err = apply_txn_put_header(run, inner);
    }
    err = err ? err : proto_end(run->body, inner);
    err = err ? err : proto_end(run->body, outer);
    return apply_check_response(run->a, err);
}

static int execute_op(struct txn_run *run, const Pb__RequestOp *op)
{
    size_t outer = 0, inner = 0;
    int err = 0;
    if (body_of(run)) {
        err = frame_begin(run, op, &outer, &inner);
    }
    err = err ? err : do_op(run, op);
    if (err == 0 && body_of(run)) {
        err = frame_end(run, op, outer, inner);
    }
    return err;
}

static int execute(struct txn_run *run, const Pb__TxnRequest *txn)
{
    bool holds = run->path[run->at++];
    struct branch b = branch_of(txn, holds);
    int err = 0;
    if (body_of(run)) {
        err = apply_check_response(
            run->a, proto_add_u64(run->body, TXN_RESPONSE_SUCCEEDED, holds));
    }
    for (size_t i = 0; i < b.count && err == 0; i++) {
        err = execute_op(run, b.ops[i]);
    }
    return err;
}

static bool apply_txn_is_refusal(int err)
{
    return err == ERR_COMPACTED || err == ERR_FUTURE ||
           err == ERR_LEASE_NOT_FOUND || err == ERR_KEY_NOT_FOUND;
}

int apply_txn(struct apply *a, struct slice message, struct apply_out *out)
{
    if (apply_txn_depth(message) > APPLY_TXN_DEPTH_MAX) {
        return ERR_UNSUPPORTED;
    }
    const Pb__TxnRequest *txn =
        apply_unpack(a, &pb__txn_request__descriptor, message);
    if (!txn) {
        return ERR_CORRUPT;
    }
    uint64_t cost =
        cost_branches(txn, !(a->quirks & QUIRK_NESTED_WITHOUT_COST));
    if (cost && a->nospace_count) {
        out->err = ERR_NO_SPACE;
        return 0;
    }
    out->err = apply_may_txn(a, txn);
    if (out->err) {
        return 0;
    }
    struct txn_run run = {.a = a, .body = a->has_client ? &out->body : NULL};
    int err = apply_txn_compare(&run, txn);
    mvcc_ops_end(*a->mvcc); /* etcd uses a separate transaction to compare */
    err = err ? err : apply_txn_check(&run, txn);
    if (apply_txn_is_refusal(err) || apply_survives_damage(a, err)) {
        out->err = err;
        return 0;
    }
    if (err) {
        return err;
    }
    run.at = 0;
    err = execute(&run, txn);
    if (apply_over_quota(a, cost)) {
        out->err = ERR_NO_SPACE;
    }
    return err;
}
