/* Applies lease grants, revokes and checkpoints. */
#include <stdlib.h>

#include "base/err.h"
#include "internal.h"

/* Size of an array for the fields of these messages: numbers in fields 1 and 2.
 */
enum { LEASE_FIELDS = 3 };

static int decode_numbers(struct slice message,
                          int64_t ret_numbers[LEASE_FIELDS])
{
    struct proto_field f;
    int more;
    while ((more = proto_next(&message, &f)) > 0) {
        if (f.wire == PROTO_VARINT && f.number < LEASE_FIELDS) {
            ret_numbers[f.number] = (int64_t)f.value;
        }
    }
    return more;
}

int apply_lease_grant(struct apply *a, struct slice message,
                      struct apply_out *out)
{
    int64_t numbers[LEASE_FIELDS] = {0};
    if (decode_numbers(message, numbers)) {
        return ERR_CORRUPT;
    }
    if (a->nospace_count) {
        out->err = ERR_NO_SPACE;
        return 0;
    }
    int64_t ttl_s;
    out->err = lease_grant(a->lessor, numbers[LEASE_GRANT_REQUEST_ID],
                           numbers[LEASE_GRANT_REQUEST_TTL], apply_clock_ms(a),
                           &ttl_s);
    if (out->err) {
        return 0;
    }
    limits_lease_granted(a->limits, numbers[LEASE_GRANT_REQUEST_ID],
                         a->who.user);
    int err = proto_add_u64(&out->body, LEASE_GRANT_RESPONSE_ID,
                            (uint64_t)numbers[LEASE_GRANT_REQUEST_ID]);
    err = err ? err
              : proto_add_u64(&out->body, LEASE_GRANT_RESPONSE_TTL,
                              (uint64_t)ttl_s);
    if (apply_over_quota(a, APPLY_COST_LEASE)) {
        out->err = ERR_NO_SPACE;
    }
    return err;
}

int apply_lease_revoke(struct apply *a, struct slice message,
                       struct apply_out *out)
{
    int64_t numbers[LEASE_FIELDS] = {0};
    if (decode_numbers(message, numbers)) {
        return ERR_CORRUPT;
    }
    out->err = apply_may_revoke(a, numbers[LEASE_REVOKE_REQUEST_ID]);
    if (out->err) {
        return 0;
    }
    struct slice *keys;
    size_t count;
    out->err =
        lease_keys(a->lessor, numbers[LEASE_REVOKE_REQUEST_ID], &keys, &count);
    if (out->err) {
        return 0;
    }
    int err = 0;
    int64_t gone;
    for (size_t i = 0; i < count && err == 0; i++) {
        err = mvcc_delete_range(*a->mvcc, keys[i], (struct slice){NULL, 0},
                                false, NULL, NULL, &gone);
        /* An error is ignored: the list may be incomplete. */
        proto_add_message(&out->lost_keys, 1, keys[i]);
    }
    out->lost_count = count;
    free(keys);
    limits_lease_revoked(a->limits, numbers[LEASE_REVOKE_REQUEST_ID]);
    return err ? err
               : lease_revoke(a->lessor, numbers[LEASE_REVOKE_REQUEST_ID]);
}

int apply_lease_checkpoint(struct apply *a, struct slice message,
                           struct apply_out *out)
{
    struct proto_field f;
    int more;
    while ((more = proto_next(&message, &f)) > 0) {
        int64_t numbers[LEASE_FIELDS] = {0};
        if (f.wire != PROTO_BYTES ||
            f.number != LEASE_CHECKPOINT_REQUEST_CHECKPOINTS) {
            continue;
        }
        if (decode_numbers(f.bytes, numbers)) {
            return ERR_CORRUPT;
        }
        lease_checkpoint(a->lessor, numbers[LEASE_CHECKPOINT_ID],
                         numbers[LEASE_CHECKPOINT_REMAINING_TTL]);
    }
    return more ? ERR_CORRUPT : 0;
}

void apply_each_lease(struct slice data,
                      void (*found)(void *ctx, int64_t lease), void *ctx)
{
    struct slice message;
    int64_t numbers[LEASE_FIELDS] = {0};
    uint32_t kind = apply_kind(data, &message);
    if (kind == ENTRY_LEASE_REVOKE && decode_numbers(message, numbers) == 0) {
        found(ctx, numbers[LEASE_REVOKE_REQUEST_ID]);
    }
    struct proto_field f;
    while (kind == ENTRY_LEASE_CHECKPOINT && proto_next(&message, &f) > 0) {
        if (f.wire == PROTO_BYTES && decode_numbers(f.bytes, numbers) == 0) {
            found(ctx, numbers[LEASE_CHECKPOINT_ID]);
        }
    }
}
