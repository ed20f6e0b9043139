/* The leader revokes expired leases through the log, a few at a time. Their
 * owners take turns, so that the leases of one do not delay those of others. */
#include <stdlib.h>

#include "internal.h"
#include "proto/proto.h"

/* An expired lease that waits for its owner's turn; in api.expiries. */
struct expiry {
    struct waiter wait;
    struct api *api;
    int64_t lease;
};

static void expire_report(const struct api_revoke *r)
{
    if (!r->api->keeps_expiries || r->out.err) {
        return;
    }
    uint8_t message[1 + VARINT_SIZE_MAX];
    const uint8_t *end =
        proto_u64(message, LEASE_REVOKE_REQUEST_ID, (uint64_t)r->lease);
    const struct api_change change = {
        .name = API_LEASE_EXPIRED,
        .out = &r->out,
        .is_own = true,
        .is_detached = true,
        .is_kept = true,
        .field = ENTRY_LEASE_REVOKE,
        .message = slice_of(message, (size_t)(end - message)),
    };
    api_report_change(r->api, &change);
}

static void expire_revoked(struct replica_proposal *p, int err)
{
    struct api_revoke *r = container_of(p, struct api_revoke, proposal);
    /* After an error the lessor returns the lease again later. The next
     * revocation is not proposed here, while entries are being applied. */
    r->busy = false;
    if (err == 0) {
        expire_report(r);
        api_schedule(r->api);
    }
    apply_out_release(&r->out);
}

/* NULL: too many revocations are pending, or they delete too many keys. */
static struct api_revoke *expire_free_slot(struct api *a)
{
    struct api_revoke *slot = NULL;
    uint64_t work = 0;
    for (struct api_revoke *r = a->leases->revokes;
         r < a->leases->revokes + API_REVOKES_MAX; r++) {
        work += r->busy ? r->work : 0;
        slot = slot || r->busy ? slot : r;
    }
    return work <= a->writes->gate.limit / 16 ? slot : NULL;
}

/* A lease that has waited may be gone, or a change of leader may have restarted
 * its TTL. */
static bool expire_take_turn(struct waiter *w)
{
    struct expiry *e = container_of(w, struct expiry, wait);
    struct api *a = e->api;
    int64_t id = e->lease;
    free(idmap_take(&a->leases->expiries, (uint64_t)id));
    if (!lease_has_expired(a->config.lessor, id, api_now_ms(a))) {
        return true;
    }
    struct api_revoke *r = expire_free_slot(a);
    a->leases->revoke_budget--;
    uint8_t message[1 + VARINT_SIZE_MAX];
    uint8_t *end = proto_u64(message, LEASE_REVOKE_REQUEST_ID, (uint64_t)id);
    r->api = a;
    r->busy = true;
    r->lease = id;
    r->work = apply_revocation_work(a->config.apply, id);
    apply_out_init(&r->out);
    r->out.lost_keys.max = a->keeps_expiries ? API_LOST_KEYS_BYTES : 0;
    r->proposal.out = a->keeps_expiries ? &r->out : NULL;
    /* Never forwarded: a partitioned old leader may think that a lease has
     * expired which was renewed with the new leader. */
    if (api_propose_leading(a, &r->proposal, ENTRY_LEASE_REVOKE,
                            slice_of(message, (size_t)(end - message)),
                            expire_revoked)) {
        r->busy = false;
    }
    return true;
}

static void expire_collect(struct api *a)
{
    enum { COLLECTED_MAX = 1024 };
    int64_t ids[COLLECTED_MAX];
    size_t count =
        lease_expired(a->config.lessor, api_now_ms(a), ids, COLLECTED_MAX);
    for (size_t i = 0; i < count; i++) {
        if (idmap_get(&a->leases->expiries, (uint64_t)ids[i])) {
            continue;
        }
        struct slice owner = limits_lease_owner(a->limits, ids[i]);
        struct expiry *e = mem_alloc(sizeof *e);
        *e = (struct expiry){.api = a, .lease = ids[i]};
        idmap_put(&a->leases->expiries, (uint64_t)ids[i], e);
        api_queue_add_as(a, table_hash(owner), QUEUE_REVOCATION, &e->wait,
                         expire_take_turn);
    }
    if (count == COLLECTED_MAX) {
        api_schedule(a);
    }
}

static void expire_forget_all(struct api *a)
{
    for (size_t i = 0; i < a->leases->expiries.capacity; i++) {
        struct expiry *e = a->leases->expiries.slots[i].value;
        if (a->leases->expiries.slots[i].id) {
            list_remove(&e->wait.link);
            free(e);
        }
    }
    idmap_release(&a->leases->expiries);
    a->leases->expiries = (struct idmap){0};
}

/* A renewal may have to wait until the committed entries are applied, so leases
 * get a grace period as long as that wait. The period shrinks gradually, which
 * lets queued renewals through. No renewal waits beyond the request timeout. */
void api_expire_adjust_grace(struct api *a)
{
    struct api_grace *g = &a->leases->grace;
    const struct raft_status *s = replica_status(a->config.replica);
    uint64_t now_ms = api_clock_ms(a), elapsed_ms = now_ms - g->tick_ms;
    if (g->tick_ms == 0 || !lease_is_primary(a->config.lessor) ||
        s->applied >= s->commit) {
        g->applied_ms = g->index_ms = now_ms;
        g->index = 0;
    } else if (s->applied >= g->index) {
        g->applied_ms = g->index_ms;
        g->index = s->commit;
        g->index_ms = now_ms;
    }
    uint64_t wait_ms = now_ms - g->applied_ms;
    uint64_t timeout_ms = a->config.request_timeout_ms;
    uint64_t period_ms = g->period_ms > wait_ms + elapsed_ms
                             ? g->period_ms - elapsed_ms
                             : wait_ms;
    g->period_ms = period_ms < timeout_ms ? period_ms : timeout_ms;
    g->tick_ms = now_ms;
    lease_set_grace(a->config.lessor, now_ms, g->period_ms);
}

/* Renewals have waited in the sockets during the step, so its time is added to
 * the grace period. */
void api_expire_excuse_step(struct api *a, uint64_t work)
{
    struct api_grace *g = &a->leases->grace;
    if (work < ADMIT_LONG_STEP_WORK || g->tick_ms == 0) {
        return;
    }
    uint64_t now_ms = api_clock_ms(a);
    g->period_ms += now_ms - g->tick_ms;
    lease_set_grace(a->config.lessor, g->tick_ms, g->period_ms);
    g->tick_ms = now_ms;
}

void api_expire_leases(struct api *a)
{
    if (!lease_is_primary(a->config.lessor)) {
        expire_forget_all(a);
        return;
    }
    if (api_now_ms(a) >= a->leases->revoke_refill_ms) {
        a->leases->revoke_refill_ms = api_now_ms(a) + API_REVOKE_PERIOD_MS;
        a->leases->revoke_budget = API_REVOKES_PER_TICK;
    }
    expire_collect(a);
    while (a->leases->revoke_budget > 0 && expire_free_slot(a) &&
           api_queue_run_next(a, QUEUE_REVOCATION)) {
    }
}

void api_expire_stop(struct api *a)
{
    expire_forget_all(a);
    for (uint32_t i = 0; i < API_REVOKES_MAX; i++) {
        if (a->leases->revokes[i].busy) {
            replica_propose_cancel(a->config.replica,
                                   &a->leases->revokes[i].proposal);
        }
    }
}
