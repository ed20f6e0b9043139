/*
 * Records which client made which change through this member, and returns that
 * (cofre.Times/Callers) to users who may read the changed keys. To protect the
 * names and addresses of others, a request must name both revision and key of
 * each change, and both must match.
 */
#include "internal.h"
#include "proto/times.pb-c.h"

enum { CHANGES_MAX = 1000 };

void api_note_caller(const struct api *a, const struct apply_out *out,
                     struct slice address)
{
    if (a->config.callers && out->has_changed) {
        callers_note(a->config.callers, out->revision,
                     (struct caller){.user = out->user, .address = address});
    }
}

/* Whether the key was put or deleted at that revision. For compacted revisions
 * only puts that are still current are known. */
static bool api_callers_has_changed(struct api *a, struct slice key,
                                    int64_t revision)
{
    int64_t compacted = mvcc_compact_revision(*a->mvcc);
    int64_t at = revision > compacted ? revision : compacted;
    struct mvcc_stat change;
    return revision > 0 && mvcc_change_at(*a->mvcc, key, at, &change) == 0 &&
           change.mod_revision == revision;
}

static void add_caller(struct api *a, struct arena *arena,
                       const Pbt__Change *change, Pbt__CallersResponse *r)
{
    struct caller who;
    struct slice key = slice_of(change->key.data, change->key.len);
    if (callers_of(a->config.callers, change->revision, &who) != 0 ||
        !api_callers_has_changed(a, key, change->revision)) {
        return;
    }
    Pbt__Caller *caller = arena_alloc(arena, sizeof *caller);
    pbt__caller__init(caller);
    caller->revision = change->revision;
    caller->user = proto_binary(who.user);
    caller->address = arena_printf(arena, "%.*s", (int)who.address.size,
                                   (const char *)who.address.data);
    r->callers[r->n_callers++] = caller;
}

/* The same permissions as for reading each of the keys. */
static int callers_authorize(struct api *a, const struct grpc_call *call,
                             const Pbt__CallersRequest *rq)
{
    const struct auth *auth = apply_auth(a->config.apply);
    struct auth_caller who;
    int err = api_get_caller(a, call, &who);
    err = err ? err : auth_check_known(auth, &who);
    for (size_t i = 0; err == 0 && i < rq->n_changes; i++) {
        ProtobufCBinaryData key = rq->changes[i]->key;
        err =
            auth_check_keys(auth, &who, AUTH_READ, slice_of(key.data, key.len),
                            (struct slice){NULL, 0});
    }
    return err ? err : api_check_auth_revision(a, &who);
}

void api_times_callers(struct grpc_call *call, struct slice message)
{
    struct api *a = api_of(call);
    const Pbt__CallersRequest *rq =
        grpc_unpack(call, &pbt__callers_request__descriptor, message);
    if (rq == NULL) {
        return;
    }
    int err = rq->n_changes > CHANGES_MAX ? API_TOO_MANY_CHANGES
                                          : callers_authorize(a, call, rq);
    if (err) {
        api_fail(call, err);
        return;
    }
    Pb__ResponseHeader header;
    api_header_pb(a, mvcc_revision(*a->mvcc), &header);
    Pbt__CallersResponse r = PBT__CALLERS_RESPONSE__INIT;
    struct arena *arena = grpc_call_arena(call);
    r.header = &header;
    r.callers = arena_alloc(arena, rq->n_changes * sizeof *r.callers + 1);
    for (size_t i = 0; a->config.callers && i < rq->n_changes; i++) {
        add_caller(a, arena, rq->changes[i], &r);
    }
    api_reply(call, &r.base);
}
