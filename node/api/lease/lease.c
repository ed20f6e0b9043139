/* LeaseGrant, LeaseRevoke, LeaseLeases. */
#include <stdlib.h>

#include "internal.h"
#include "proto/proto.h"

int api_lease_decode_numbers(struct slice message, uint64_t ret_numbers[3])
{
    struct proto_field f;
    int more;
    while ((more = proto_next(&message, &f)) > 0) {
        if (f.wire == PROTO_VARINT && f.number < 3) {
            ret_numbers[f.number] = f.value;
        }
    }
    return more;
}

void api_propose_grant(struct api_call *c, struct slice message,
                       void (*proceed)(struct api_call *c))
{
    struct auth_caller caller;
    int err = api_get_caller(c->api, c->call, &caller);
    err = err ? err : api_tenant_check_lease(c->api, c->call, &caller);
    err = err ? err : api_memory_check_leases(c->api);
    if (err) {
        api_call_fail(c, err);
        return;
    }
    struct api_tenant *t = api_tenant_of(c->api, c->call);
    if (t) {
        c->reserved = (struct api_reserved){.tenant = t, .is_lease = true};
        t->writes.lease_count++;
    }
    api_propose_as(c, &caller, ENTRY_LEASE_GRANT, message, proceed);
}

struct grant_call {
    struct api_call base;
    uint64_t id, ttl_s;
};

/* Translates ERR_TOO_LARGE here, since it has another meaning for other
 * methods. */
static void lease_grant_applied(struct api_call *c)
{
    if (c->out.err == ERR_TOO_LARGE) {
        api_fail(c->call, API_LEASE_TTL_TOO_LARGE);
    } else if (c->out.err) {
        api_fail(c->call, c->out.err);
    } else {
        API_CALL_HOOKS(c->api, lease_used, c->call,
                       (int64_t)container_of(c, struct grant_call, base)->id);
        api_respond_applied(c);
    }
}

static void lease_grant_propose(struct api_call *c)
{
    const struct grant_call *g = container_of(c, struct grant_call, base);
    uint8_t request[2 * (1 + VARINT_SIZE_MAX)];
    uint8_t *end = proto_u64(request, LEASE_GRANT_REQUEST_TTL, g->ttl_s);
    end = proto_u64(end, LEASE_GRANT_REQUEST_ID, g->id);
    api_propose_grant(c, slice_of(request, (size_t)(end - request)),
                      lease_grant_applied);
}

/* A client that repeats a grant must learn that it has the lease, even if that
 * lease was the last one within its limit. */
static void lease_grant_failed(struct api_call *c, int err)
{
    const struct grant_call *g = container_of(c, struct grant_call, base);
    if (err == API_OVER_LIMIT && (c->is_read || api_is_leader(c->api)) &&
        lease_exists(c->api->config.lessor, (int64_t)g->id)) {
        api_fail(c->call, API_LEASE_EXISTS);
    } else if (!api_tenant_confirms_refusal(c, err, lease_grant_propose)) {
        api_fail(c->call, err);
    }
}

void api_lease_grant(struct grpc_call *call, struct slice message)
{
    struct api *a = api_of(call);
    uint64_t numbers[3] = {0};
    if (api_lease_decode_numbers(message, numbers)) {
        api_fail_unmarshal(call);
        return;
    }
    int err = api_check_quota(a, APPLY_COST_LEASE);
    if (err) {
        api_fail(call, err);
        return;
    }
    while (numbers[LEASE_GRANT_REQUEST_ID] == 0) {
        numbers[LEASE_GRANT_REQUEST_ID] =
            a->config.callbacks.next_request_id(a->config.callbacks.ctx) &
            INT64_MAX;
    }
    struct grant_call *g = api_call_new_sized(call, sizeof *g);
    g->id = numbers[LEASE_GRANT_REQUEST_ID];
    g->ttl_s = numbers[LEASE_GRANT_REQUEST_TTL];
    g->base.handles_apply_errors = true;
    g->base.failed = lease_grant_failed;
    lease_grant_propose(&g->base);
}

struct revoke_call {
    struct api_call base;
    struct apply_write write;
};

static void lease_revoke_after_read(struct api_call *c)
{
    const struct revoke_call *r = container_of(c, struct revoke_call, base);
    c->failed = NULL;
    int err = api_authorize_lease(c->api, c->call, r->write.revoked_lease,
                                  AUTH_WRITE);
    if (err) {
        api_call_fail(c, err);
    } else {
        api_write(c, &r->write, api_respond_applied);
    }
}

static void lease_revoke_read(struct api_call *c)
{
    api_read(c, lease_revoke_after_read);
}

static void lease_revoke_read_failed(struct api_call *c, int err)
{
    if (err == ERR_LEADER_CHANGED) {
        api_call_await(c, QUEUE_READ, lease_revoke_read);
    } else {
        api_fail(c->call, err);
    }
}

/* A revocation without permission is kept out of the log, where it would delay
 * the lease's renewals (unapplied.c). This member may be behind, so it can
 * trust neither a denial nor a lease without keys before a read index. */
static bool lease_revoke_needs_read(const struct revoke_call *r)
{
    struct api *a = r->base.api;
    int64_t id = r->write.revoked_lease;
    struct auth_caller caller;
    struct slice key;
    if (!auth_is_on(a->auth) || api_get_caller(a, r->base.call, &caller) != 0 ||
        auth_check_admin(a->auth, &caller) == 0) {
        return false;
    }
    return !lease_seek_key(a->config.lessor, id, slice_str(""), &key) ||
           apply_check_lease(a->config.apply, &caller, id, AUTH_WRITE) != 0;
}

void api_lease_revoke(struct grpc_call *call, struct slice message)
{
    uint64_t numbers[3] = {0};
    if (api_lease_decode_numbers(message, numbers)) {
        api_fail_unmarshal(call);
        return;
    }
    struct revoke_call *r = api_call_new_sized(call, sizeof *r);
    r->write = (struct apply_write){
        .revoked_lease = (int64_t)numbers[LEASE_REVOKE_REQUEST_ID],
        .message = message};
    if (lease_revoke_needs_read(r)) {
        r->write.message = grpc_call_keep_message(call);
        r->base.failed = lease_revoke_read_failed;
        lease_revoke_read(&r->base);
    } else {
        api_write(&r->base, &r->write, api_respond_applied);
    }
}

/* ---- list ---- */
static void lease_serve_list(struct api_call *c)
{
    struct api *a = c->api;
    struct grpc_call *call = c->call;
    if (!api_call_reserve_response(
            c, lease_count(a->config.lessor) * API_LEASE_ROW_BYTES,
            lease_serve_list)) {
        return;
    }
    struct buf *body = &a->scratch;
    api_body_begin(body);
    int64_t *ids;
    size_t count = lease_list(a->config.lessor, &ids);
    api_pass_spend(a, count * MVCC_ROW_WORK);
    struct auth_caller caller;
    int err = count ? api_get_caller(a, call, &caller) : 0;
    for (size_t i = 0; i < count && err == 0; i++) {
        err = apply_check_lease(a->config.apply, &caller, ids[i], AUTH_READ);
    }
    err = api_tolerate(a, call, err);
    for (size_t i = 0; i < count && err == 0; i++) {
        uint8_t status[1 + VARINT_SIZE_MAX];
        uint8_t *end = proto_u64(status, LEASE_STATUS_ID, (uint64_t)ids[i]);
        err = proto_add_message(body, LEASE_LEASES_RESPONSE_LEASES,
                                slice_of(status, (size_t)(end - status)));
    }
    free(ids);
    if (err) {
        api_fail(call, err);
    } else {
        api_respond_body(a, call, mvcc_revision(*a->mvcc), body);
    }
}

void api_lease_leases(struct grpc_call *call, struct slice message)
{
    if (grpc_unpack(call, &pb__lease_leases_request__descriptor, message)) {
        api_call_take_turn(api_call_new(call), lease_serve_list);
    }
}
