/* Checks the permissions that an operation needs. */
#include "internal.h"

static const struct slice one_key = {NULL, 0};

/* A user who attaches a key to a lease can revoke the lease, which deletes its
 * other keys, or keep them alive. So the user must be allowed to write them. */
int apply_check_lease(struct apply *a, const struct auth_caller *who,
                      int64_t lease, enum auth_right right)
{
    if (!auth_is_on(a->auth) || auth_check_admin(a->auth, who) == 0) {
        return 0;
    }
    /* One key decides for all others in the same range of the permissions. */
    struct slice from = slice_str(""), key;
    while (from.data && lease_seek_key(a->lessor, lease, from, &key)) {
        int err = auth_check_keys(a->auth, who, right, key, one_key);
        if (err) {
            return err;
        }
        from = auth_permitted_end(a->auth, who, right, key);
    }
    return 0;
}

static int check_put(struct apply *a, const struct auth_caller *who,
                     const struct proto_put *put)
{
    int err = auth_check_keys(a->auth, who, AUTH_WRITE, put->key, one_key);
    if (err == 0 && put->lease) {
        err = apply_check_lease(a, who, put->lease, AUTH_WRITE);
    }
    if (err == 0 && put->prev_kv) {
        err = auth_check_keys(a->auth, who, AUTH_READ, put->key, one_key);
    }
    return err;
}

int apply_may_put(struct apply *a, const struct proto_put *put)
{
    return auth_is_on(a->auth) ? check_put(a, &a->who, put) : 0;
}

int apply_may_delete(struct apply *a, const struct auth_caller *who,
                     const struct proto_delete *del)
{
    int err = auth_check_keys(a->auth, who, AUTH_WRITE, del->key, del->end);
    if (err == 0 && del->prev_kv) {
        err = auth_check_keys(a->auth, who, AUTH_READ, del->key, del->end);
    }
    return err;
}

int apply_check_delete(struct apply *a, const struct auth_caller *who,
                       const Pb__DeleteRangeRequest *request)
{
    struct proto_delete del;
    apply_delete_of(request, &del);
    return apply_may_delete(a, who, &del);
}

int apply_may_revoke(struct apply *a, int64_t lease)
{
    struct slice key;
    int err = a->quirks & QUIRK_REVOKE_CHECKS_ROOT &&
                      lease_seek_key(a->lessor, lease, slice_str(""), &key)
                  ? auth_check_keys(a->auth, &a->who, AUTH_WRITE, key, one_key)
                  : 0;
    return err ? err : apply_check_lease(a, &a->who, lease, AUTH_WRITE);
}

/* ---- Txn; `quirks` names the checks to leave out ---- */

static int apply_rights_check_ops(struct apply *a,
                                  const struct auth_caller *who,
                                  Pb__RequestOp **ops, size_t count,
                                  uint32_t quirks);

static int check_txn(struct apply *a, const struct auth_caller *who,
                     const Pb__TxnRequest *txn, uint32_t quirks)
{
    int err = 0;
    for (size_t i = 0; i < txn->n_compare && err == 0; i++) {
        const Pb__Compare *c = txn->compare[i];
        err = auth_check_keys(a->auth, who, AUTH_READ, proto_slice(c->key),
                              proto_slice(c->range_end));
    }
    err = err ? err
              : apply_rights_check_ops(a, who, txn->success, txn->n_success,
                                       quirks);
    return err ? err
               : apply_rights_check_ops(a, who, txn->failure, txn->n_failure,
                                        quirks);
}

static int apply_rights_check_op(struct apply *a, const struct auth_caller *who,
                                 const Pb__RequestOp *op, uint32_t quirks)
{
    struct proto_put put;
    switch (op->request_case) {
    case PB__REQUEST_OP__REQUEST_REQUEST_RANGE:
        return auth_check_keys(a->auth, who, AUTH_READ,
                               proto_slice(op->request_range->key),
                               proto_slice(op->request_range->range_end));
    case PB__REQUEST_OP__REQUEST_REQUEST_PUT:
        apply_put_of(op->request_put, &put);
        put.lease = quirks & QUIRK_TXN_LEASE_UNCHECKED ? 0 : put.lease;
        put.prev_kv = put.prev_kv && !(quirks & QUIRK_TXN_PREV_KV_UNCHECKED);
        return check_put(a, who, &put);
    case PB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
        return apply_check_delete(a, who, op->request_delete_range);
    case PB__REQUEST_OP__REQUEST_REQUEST_TXN:
        return quirks & QUIRK_NESTED_UNCHECKED
                   ? 0
                   : check_txn(a, who, op->request_txn, quirks);
    default:
        return 0;
    }
}

static int apply_rights_check_ops(struct apply *a,
                                  const struct auth_caller *who,
                                  Pb__RequestOp **ops, size_t count,
                                  uint32_t quirks)
{
    int err = 0;
    for (size_t i = 0; i < count && err == 0; i++) {
        err = apply_rights_check_op(a, who, ops[i], quirks);
    }
    return err;
}

int apply_may_txn(struct apply *a, const Pb__TxnRequest *txn)
{
    return auth_is_on(a->auth) ? check_txn(a, &a->who, txn, a->quirks) : 0;
}

int apply_check_txn(struct apply *a, const struct auth_caller *who,
                    const Pb__TxnRequest *txn)
{
    return auth_is_on(a->auth) ? check_txn(a, who, txn, 0) : 0;
}

int apply_check_txn_keys(struct apply *a, const struct auth_caller *who,
                         const Pb__TxnRequest *txn)
{
    return auth_is_on(a->auth)
               ? check_txn(a, who, txn, QUIRK_TXN_LEASE_UNCHECKED)
               : 0;
}
