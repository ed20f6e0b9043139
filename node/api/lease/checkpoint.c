/* The leader replicates the remaining TTL of long leases through the log, so
 * that the next leader neither restarts the whole TTL nor, after a renewal,
 * expires them early. */
#include <stdlib.h>

#include "base/err.h"
#include "internal.h"
#include "proto/proto.h"

enum {
    CHECKPOINT_BYTES_MAX =
        2 * (1 + VARINT_SIZE_MAX), /* encoded LeaseCheckpoint */
    CHECKPOINT_FIELD_BYTES_MAX = 1 + VARINT_SIZE_MAX + CHECKPOINT_BYTES_MAX,
};

static uint8_t *api_checkpoint_encode(uint8_t *to, int64_t lease,
                                      int64_t remaining_s)
{
    uint8_t inner[CHECKPOINT_BYTES_MAX];
    uint8_t *end = proto_u64(inner, LEASE_CHECKPOINT_ID, (uint64_t)lease);
    end = proto_u64(end, LEASE_CHECKPOINT_REMAINING_TTL, (uint64_t)remaining_s);
    struct slice one = slice_of(inner, (size_t)(end - inner));
    return proto_copy(
        proto_head(to, LEASE_CHECKPOINT_REQUEST_CHECKPOINTS, one.size), one);
}

/* A checkpoint with the remaining TTL 0, which restores the whole TTL. */
struct api_reset {
    struct list link;
    struct api *api;
    int64_t lease;
    bool is_proposed; /* false: its proposal has failed */
    struct replica_proposal proposal;
};

static void api_reset_free(struct api_reset *r)
{
    idmap_take(&r->api->leases->resets_by_lease, (uint64_t)r->lease);
    list_remove(&r->link);
    free(r);
}

static void api_reset_done(struct replica_proposal *p, int err)
{
    struct api_reset *r = container_of(p, struct api_reset, proposal);
    r->is_proposed = false;
    if (err == 0) {
        api_reset_free(r);
    }
}

int api_renew(struct api *a, int64_t lease, int64_t *ret_ttl_s)
{
    bool checkpoint;
    int64_t ttl_s;
    struct api_reset *r =
        idmap_get(&a->leases->resets_by_lease, (uint64_t)lease);
    int err = lease_renew(a->config.lessor, lease, api_clock_ms(a), &ttl_s,
                          &checkpoint);
    if (err) {
        return err;
    }
    bool may_be_pending =
        a->leases->checkpoint_busy && ttl_s > LEASE_CHECKPOINT_S;
    if (r == NULL && !checkpoint && !may_be_pending) {
        *ret_ttl_s = ttl_s;
        return 0;
    }
    /* The log has a shorter remaining TTL for this lease, or may get it from
     * the pending checkpoint. The next leader would use it, so the client must
     * not rely on the renewal before the reset is committed. */
    if (r == NULL) {
        r = mem_alloc(sizeof *r);
        *r = (struct api_reset){.api = a, .lease = lease};
        list_append(&a->leases->resets, &r->link);
        idmap_put(&a->leases->resets_by_lease, (uint64_t)lease, r);
    }
    if (!r->is_proposed) {
        uint8_t message[CHECKPOINT_FIELD_BYTES_MAX];
        uint8_t *end = api_checkpoint_encode(message, lease, 0);
        r->is_proposed =
            api_propose_leading(a, &r->proposal, ENTRY_LEASE_CHECKPOINT,
                                slice_of(message, (size_t)(end - message)),
                                api_reset_done) == 0;
    }
    return ERR_BUSY;
}

static void checkpointed(struct replica_proposal *p, int err)
{
    container_of(p, struct api_leases, checkpoint)->checkpoint_busy = false;
}

void api_checkpoint_leases(struct api *a)
{
    uint64_t now_ms = api_now_ms(a);
    if (!a->config.lease_checkpoints || a->leases->checkpoint_busy ||
        now_ms < a->leases->checkpoint_next_ms) {
        return;
    }
    a->leases->checkpoint_next_ms = now_ms + API_CHECKPOINT_PERIOD_MS;
    struct lease_remainder due[API_CHECKPOINTS_MAX];
    size_t count = lease_checkpoints_due(a->config.lessor, now_ms, due,
                                         API_CHECKPOINTS_MAX);
    if (count == 0) {
        return;
    }
    uint8_t *message = mem_alloc(count * CHECKPOINT_FIELD_BYTES_MAX),
            *end = message;
    for (size_t i = 0; i < count; i++) {
        end = api_checkpoint_encode(end, due[i].id, due[i].remaining_s);
    }
    /* Only one pending entry: without a quorum they would pile up. */
    a->leases->checkpoint_busy = true;
    if (api_propose_leading(a, &a->leases->checkpoint, ENTRY_LEASE_CHECKPOINT,
                            slice_of(message, (size_t)(end - message)),
                            checkpointed)) {
        a->leases->checkpoint_busy = false;
    }
    free(message);
}

void api_checkpoint_stop(struct api *a)
{
    if (a->leases->checkpoint_busy) {
        replica_propose_cancel(a->config.replica, &a->leases->checkpoint);
    }
    list_each(it, next, &a->leases->resets)
    {
        struct api_reset *r = container_of(it, struct api_reset, link);
        if (r->is_proposed) {
            replica_propose_cancel(a->config.replica, &r->proposal);
        }
        api_reset_free(r);
    }
    idmap_release(&a->leases->resets_by_lease);
}
