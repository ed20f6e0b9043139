/* Txn: read.c serves those that only read, all others are proposed. */
#include "internal.h"

enum {
    /* A larger request may have so many operations that it waits for its turn
       to be decoded. */
    SMALL_TXN_BYTES = 16 << 10,
    /* The work of decoding and checking, for each byte of decoded memory. */
    DECODED_BYTE_WORK = 4,
};

static bool only_ranges(Pb__RequestOp **ops, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (ops[i]->request_case != PB__REQUEST_OP__REQUEST_REQUEST_RANGE) {
            return false;
        }
    }
    return true;
}

static bool all_serializable(Pb__RequestOp **ops, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (!ops[i]->request_range->serializable) {
            return false;
        }
    }
    return true;
}

static bool is_read_only(const Pb__TxnRequest *txn)
{
    return only_ranges(txn->success, txn->n_success) &&
           only_ranges(txn->failure, txn->n_failure);
}

static bool api_txn_is_serializable(const Pb__TxnRequest *txn)
{
    return all_serializable(txn->success, txn->n_success) &&
           all_serializable(txn->failure, txn->n_failure);
}

/* The server charges a call for its growth only during on_message. */
static void api_txn_serve(struct grpc_call *call, struct slice message,
                          bool has_waited)
{
    struct api *a = api_of(call);
    if (apply_txn_depth(message) > APPLY_TXN_DEPTH_MAX) {
        api_fail(call, API_TOO_MANY_OPS);
        return;
    }
    if (has_waited && api_charge(call, 0) != 0) {
        api_fail(call, API_OVER_LIMIT);
        return;
    }
    size_t used_before = grpc_call_arena(call)->used;
    const Pb__TxnRequest *txn =
        grpc_unpack(call, &pb__txn_request__descriptor, message);
    if (!txn) {
        return;
    }
    size_t decoded = grpc_call_arena(call)->used - used_before;
    api_pass_spend(a, DECODED_BYTE_WORK * decoded);
    if (has_waited) {
        api_grown(call);
    }
    bool writes = !is_read_only(txn);
    int err = writes && api_is_standby(a)
                  ? API_STANDBY
                  : api_check_quota(a, apply_cost_txn(txn));
    err = err ? err : api_check_txn(txn, a->config.txn_ops_max);
    err = err ? err : api_check_overlap(txn->success, txn->n_success);
    err = err ? err : api_check_overlap(txn->failure, txn->n_failure);
    if (err) {
        api_fail(call, err);
        return;
    }
    if (writes) {
        const struct apply_write w = {.txn = txn, .message = message};
        api_write(api_call_new(call), &w, api_respond_applied);
        return;
    }
    api_keep_request(a, call);
    api_txn_read(call, txn, api_txn_is_serializable(txn));
}

struct waiting_txn {
    struct api_call base;
    struct slice message;
};

/* The call's context has served only for waiting, and is replaced. */
static void api_txn_take_turn(struct api_call *c)
{
    api_call_end(c->call);
    grpc_call_set_ctx(c->call, NULL);
    api_txn_serve(c->call, container_of(c, struct waiting_txn, base)->message,
                  true);
}

void api_kv_txn(struct grpc_call *call, struct slice message)
{
    if (message.size <= SMALL_TXN_BYTES || api_may_read_now(api_of(call))) {
        api_txn_serve(call, message, false);
    } else {
        struct waiting_txn *w = api_call_new_sized(call, sizeof *w);
        w->message = grpc_call_keep_message(call);
        api_call_await(&w->base, QUEUE_READ, api_txn_take_turn);
    }
}
