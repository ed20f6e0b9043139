/* The leader revokes expired leases through the log, a few at a time. */
#include "internal.h"
#include "proto/proto.h"

static void expire_revoked(struct replica_proposal *p, int err)
{
    struct api_revoke *r = container_of(p, struct api_revoke, proposal);
    /* After an error the lessor returns the lease again later. The next
     * revocation is not proposed here, while entries are being applied. */
    r->busy = false;
    if (err == 0) {
        api_audit_expired(r->api, r->lease, &r->out);
        api_later(r->api);
    }
    apply_out_release(&r->out);
}

/* NULL: too many revocations are pending, or they delete too many keys. */
static struct api_revoke *expire_free_slot(struct api *a)
{
    struct api_revoke *slot = NULL;
    uint64_t work = 0;
    for (struct api_revoke *r = a->revokes; r < a->revokes + API_REVOKES_MAX;
         r++) {
        work += r->busy ? r->work : 0;
        slot = slot || r->busy ? slot : r;
    }
    return work <= a->config.write_work_max / 16 ? slot : NULL;
}

static bool expire_revoke_one(struct api *a, struct api_revoke *r)
{
    int64_t id;
    if (lease_expired(a->config.lessor, api_now_ms(a), &id, 1) == 0) {
        return false;
    }
    uint8_t message[1 + VARINT_SIZE_MAX];
    uint8_t *end = proto_u64(message, LEASE_REVOKE_REQUEST_ID, (uint64_t)id);
    r->api = a;
    r->busy = true;
    r->lease = id;
    r->work = apply_revocation_work(a->config.apply, id);
    apply_out_init(&r->out);
    r->out.lost_keys.max = a->audits_leases ? API_LOST_KEYS_BYTES : 0;
    r->proposal.out = a->audits_leases ? &r->out : NULL;
    /* Never forwarded: a partitioned old leader may think that a lease has
     * expired which was renewed with the new leader. */
    if (api_propose_leading(a, &r->proposal, ENTRY_LEASE_REVOKE,
                            slice_of(message, (size_t)(end - message)),
                            expire_revoked)) {
        r->busy = false;
        return false;
    }
    return true;
}

void api_expire_leases(struct api *a)
{
    if (!lease_is_primary(a->config.lessor)) {
        return;
    }
    if (api_now_ms(a) >= a->revoke_refill_ms) {
        a->revoke_refill_ms = api_now_ms(a) + API_REVOKE_PERIOD_MS;
        a->revoke_budget = API_REVOKES_PER_TICK;
    }
    struct api_revoke *r;
    while (a->revoke_budget > 0 && (r = expire_free_slot(a)) != NULL) {
        if (!expire_revoke_one(a, r)) {
            return;
        }
        a->revoke_budget--;
    }
}

void api_expire_stop(struct api *a)
{
    for (uint32_t i = 0; i < API_REVOKES_MAX; i++) {
        if (a->revokes[i].busy) {
            replica_propose_cancel(a->config.replica, &a->revokes[i].proposal);
        }
    }
    if (a->nospace_busy) {
        replica_propose_cancel(a->config.replica, &a->nospace);
    }
}
