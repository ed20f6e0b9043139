/*
 * cofre.Times/Callers: which client made which change through this member, for
 * users who may read the changed keys. To protect the
 * names and addresses of others, a request must name both revision and key of
 * each change, and both must match.
 */
#include "internal.h"

enum { CHANGES_MAX = 1000 };

/* Whether the key was put or deleted at that revision. For compacted revisions
 * only puts that are still current are known. */
static bool callers_has_changed(struct mvcc *m, struct slice key,
                                int64_t revision)
{
    int64_t compacted = mvcc_compact_revision(m);
    int64_t at = revision > compacted ? revision : compacted;
    struct mvcc_stat change;
    return revision > 0 && mvcc_change_at(m, key, at, &change) == 0 &&
           change.mod_revision == revision;
}

static void add_caller(const struct timeline *t, struct arena *arena,
                       const Pbt__Change *change, Pbt__CallersResponse *r)
{
    struct caller who;
    struct slice key = slice_of(change->key.data, change->key.len);
    if (callers_of(t->callers, change->revision, &who) != 0 ||
        !callers_has_changed(node_mvcc(t->node), key, change->revision)) {
        return;
    }
    Pbt__Caller *caller = arena_alloc(arena, sizeof *caller);
    pbt__caller__init(caller);
    caller->revision = change->revision;
    caller->user = proto_binary(arena_slice(arena, who.user));
    caller->address = arena_printf(arena, "%.*s", (int)who.address.size,
                                   (const char *)who.address.data);
    r->callers[r->n_callers++] = caller;
}

/* The same permissions as for reading each of the keys. */
static int callers_authorize(const struct timeline *t,
                             const struct grpc_call *call,
                             const Pbt__CallersRequest *rq)
{
    const struct auth *auth = node_auth(t->node);
    struct api *a = api_of(call);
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

struct callers_call {
    struct grpc_call *call;
    const Pbt__CallersRequest *request;
    size_t next_change;
    Pbt__CallersResponse response;
};

/* Looking up an old version of a busy key is expensive, so a call may need
 * several turns. */
static void callers_serve(struct api_call *c)
{
    struct callers_call *k = api_call_data(c);
    const struct timeline *t = api_rpc_state(k->call);
    const Pbt__CallersRequest *rq = k->request;
    while (t->callers && k->next_change < rq->n_changes) {
        add_caller(t, grpc_call_arena(k->call), rq->changes[k->next_change++],
                   &k->response);
        if (k->next_change < rq->n_changes &&
            api_call_pause(c, callers_serve)) {
            return;
        }
    }
    k->response.header = api_new_header(k->call);
    api_reply(k->call, &k->response.base);
}

void timeline_list_callers(struct grpc_call *call, struct slice message)
{
    const Pbt__CallersRequest *rq =
        grpc_unpack(call, &pbt__callers_request__descriptor, message);
    if (rq == NULL) {
        return;
    }
    if (rq->n_changes > CHANGES_MAX) {
        grpc_finish(
            call, GRPC_INVALID_ARGUMENT,
            "cofre: a request can ask for the callers of at most 1000 changes");
        return;
    }
    int err = callers_authorize(api_rpc_state(call), call, rq);
    if (err) {
        api_fail(call, err);
        return;
    }
    struct api_call *c = api_call_new_with(call, sizeof(struct callers_call));
    struct callers_call *k = api_call_data(c);
    *k = (struct callers_call){call, rq, 0, PBT__CALLERS_RESPONSE__INIT};
    k->response.callers = arena_alloc(
        grpc_call_arena(call), rq->n_changes * sizeof *k->response.callers + 1);
    api_call_take_turn(c, callers_serve);
}
