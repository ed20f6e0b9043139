/*
 * With users, only root may change keys under API_RESERVED_PREFIX, because they
 * can make a leader send any key elsewhere. Members that run etcd would apply
 * such an entry whoever has proposed it, so it is rejected before it is
 * proposed.
 */
#include <stdlib.h>

#include "base/log.h"
#include "internal.h"
#include "proto/proto.h"

static bool reserved_count_key(void *ctx, const struct mvcc_kv *kv)
{
    *(bool *)ctx = true;
    return false;
}

/* Whether a deletion would delete a reserved key. A range that only could do so
 * is allowed, because users delete all their keys with one. */
static bool reserved_is_deleted(struct api *a, struct slice key,
                                struct slice end)
{
    static const char first[] = API_RESERVED_PREFIX;
    struct slice from = slice_of(first, sizeof first - 1);
    char after[sizeof first];
    memcpy(after, first, sizeof after);
    after[from.size - 1]++;
    struct slice to = slice_of(after, from.size);
    if (end.size == 0) {
        return slice_starts(key, from);
    }
    bool is_open = end.size == 1 && end.data[0] == 0;
    from = slice_cmp(key, from) > 0 ? key : from;
    to = !is_open && slice_cmp(end, to) < 0 ? end : to;
    if (slice_cmp(from, to) >= 0) {
        return false;
    }
    const struct mvcc_range range = {
        .key = from, .end = to, .limit = 1, .keys_only = true};
    bool found = false;
    return mvcc_range(*a->mvcc, &range, reserved_count_key, &found, NULL) !=
               0 ||
           found;
}

static bool reserved_is_put(struct slice message)
{
    struct proto_put put;
    return proto_decode_put(message, &put) == 0 &&
           slice_starts(put.key, slice_str(API_RESERVED_PREFIX));
}

static bool reserved_is_in_delete(struct api *a, struct slice message)
{
    struct proto_delete del;
    return proto_decode_delete(message, &del) == 0 &&
           reserved_is_deleted(a, del.key, del.end);
}

static bool reserved_is_in_txn(struct api *a, struct slice txn, int depth)
{
    struct proto_field f, op;
    bool found = false;
    while (!found && depth < APPLY_TXN_DEPTH_MAX && proto_next(&txn, &f) > 0) {
        if (f.wire != PROTO_BYTES || (f.number != TXN_REQUEST_SUCCESS &&
                                      f.number != TXN_REQUEST_FAILURE)) {
            continue;
        }
        while (!found && proto_next(&f.bytes, &op) > 0) {
            if (op.number == REQUEST_OP_REQUEST_PUT) {
                found = reserved_is_put(op.bytes);
            } else if (op.number == REQUEST_OP_REQUEST_DELETE_RANGE) {
                found = reserved_is_in_delete(a, op.bytes);
            } else if (op.number == REQUEST_OP_REQUEST_TXN) {
                found = reserved_is_in_txn(a, op.bytes, depth + 1);
            }
        }
    }
    return found;
}

/* Whether the end of a lease would delete a reserved key. */
static bool reserved_is_leased(struct api *a, struct slice message)
{
    struct proto_field f;
    int64_t id = 0;
    while (proto_next(&message, &f) > 0) {
        id = f.number == LEASE_REVOKE_REQUEST_ID ? (int64_t)f.value : id;
    }
    struct slice *keys;
    size_t count;
    if (lease_keys(a->config.lessor, id, &keys, &count) != 0) {
        return false;
    }
    bool found = false;
    for (size_t i = 0; i < count && !found; i++) {
        found = slice_starts(keys[i], slice_str(API_RESERVED_PREFIX));
    }
    free(keys);
    return found;
}

int api_check_reserved(struct api *a, const struct auth_caller *caller,
                       uint32_t field, struct slice message)
{
    const struct auth *auth = apply_auth(a->config.apply);
    /* Requests without a user are rejected when they are applied. */
    if (!auth_is_on(auth) || caller->user.size == 0 ||
        auth_check_admin(auth, caller) == 0) {
        return 0;
    }
    bool found = field == ENTRY_PUT ? reserved_is_put(message)
                 : field == ENTRY_DELETE_RANGE
                     ? reserved_is_in_delete(a, message)
                 : field == ENTRY_TXN ? reserved_is_in_txn(a, message, 0)
                 : field == ENTRY_LEASE_REVOKE ? reserved_is_leased(a, message)
                                               : false;
    return found ? ERR_DENIED : 0;
}

void api_use_reserved_keys(struct api *a)
{
    a->calls->ignores_reserved = true;
}

void api_reserved_tick(struct api *a)
{
    const struct slice zero = slice_of("", 1);
    if (!a->calls->ignores_reserved && reserved_is_deleted(a, zero, zero)) {
        a->calls->ignores_reserved = true;
        log_warn("the keys under " API_RESERVED_PREFIX
                 " configure a feature that is not included in this build of "
                 "cofre; they have no effect while this member is the leader",
                 LOG_STR("what-to-do", "run the default build on this member"));
    }
}
