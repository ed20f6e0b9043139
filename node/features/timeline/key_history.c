/*
 * cofre.Times/History: the changes of a key across its deletions, each with its
 * time and its caller. A member knows only the callers of changes made through
 * it, so it sends the request to the other members if callers are missing, and
 * takes them from their responses.
 */
#include <stdlib.h>

#include "base/err.h"
#include "internal.h"

enum {
    HISTORY_CHANGES_MAX = 100,
    CHANGE_BYTES = 160, /* the memory of a change with a typical caller */
    LOOKED_UP_BYTES_MAX = 4 << 20,
    ANSWER_BYTES_MAX = 4 << 20,
    ANSWER_TIMEOUT_MS = 1000,
};

static const char protobuf_type[] = "application/protobuf";

struct history_call {
    struct grpc_call *call;
    const Pbt__HistoryRequest *request;
    Pbt__HistoryResponse response;
    uint32_t pending_count; /* members that have not responded */
};

static Pbt__KeyChange *key_history_describe(const struct timeline *t,
                                            struct arena *arena,
                                            const struct mvcc_stat *change)
{
    const struct times *times = node_times(t->node);
    struct times_span span;
    struct caller who;
    Pbt__KeyChange *c = arena_alloc(arena, sizeof *c);
    pbt__key_change__init(c);
    c->revision = change->mod_revision;
    c->is_delete = change->version == 0;
    if (times && times_of(times, c->revision, &span) == 0) {
        c->from_s = span.from_s;
        c->to_s = span.to_s;
    }
    if (t->callers && callers_of(t->callers, c->revision, &who) == 0) {
        struct slice user = arena_slice(arena, who.user);
        c->user = proto_binary(user);
        c->address = arena_printf(arena, "%.*s", (int)who.address.size,
                                  (const char *)who.address.data);
    }
    return c;
}

/* Reads the changes from the newest to the oldest, each by one look-up. */
static int key_history_read(const struct timeline *t, struct arena *arena,
                            const Pbt__HistoryRequest *rq,
                            Pbt__HistoryResponse *ret)
{
    struct slice key = slice_of(rq->key.data, rq->key.len);
    int64_t compacted = mvcc_compact_revision(node_mvcc(t->node));
    int64_t limit = rq->limit > 0 && rq->limit < HISTORY_CHANGES_MAX
                        ? rq->limit
                        : HISTORY_CHANGES_MAX;
    /* Each look-up hashes or compares the whole key. */
    int64_t affordable = 1 + (int64_t)(LOOKED_UP_BYTES_MAX / (key.size + 1));
    limit = limit < affordable ? limit : affordable;
    int64_t at = mvcc_revision(node_mvcc(t->node));
    if (rq->before_revision > 0 && rq->before_revision <= at) {
        at = rq->before_revision - 1;
    }
    struct mvcc_stat change;
    int err = 0;
    pbt__history_response__init(ret);
    ret->compact_revision = compacted > 0 ? compacted : 0;
    ret->changes = arena_alloc(arena, (size_t)limit * sizeof *ret->changes);
    while (at > 0 && at >= compacted &&
           (err = mvcc_change_at(node_mvcc(t->node), key, at, &change)) == 0) {
        if (ret->n_changes == (size_t)limit) {
            ret->more = true;
            break;
        }
        ret->changes[ret->n_changes++] =
            key_history_describe(t, arena, &change);
        at = change.mod_revision - 1;
    }
    return err == ERR_KEY_NOT_FOUND ? 0 : err;
}

void timeline_answer_history(void *state, struct slice body,
                             struct peer_request *rq)
{
    const struct timeline *t = state;
    struct arena arena;
    struct slice answer = {NULL, 0};
    Pbt__HistoryResponse response;
    Pbt__HistoryRequest *request =
        pbt__history_request__unpack(NULL, body.size, body.data);
    arena_init(&arena);
    if (request && t->is_recording &&
        key_history_read(t, &arena, request, &response) == 0) {
        uint8_t *packed = arena_alloc(
            &arena, pbt__history_response__get_packed_size(&response) + 1);
        answer =
            slice_of(packed, pbt__history_response__pack(&response, packed));
    }
    peer_answer(rq, 200, protobuf_type, answer);
    arena_release(&arena);
    if (request) {
        pbt__history_request__free_unpacked(request, NULL);
    }
}

/* ---- the callers that other members have recorded ---- */

static bool key_history_has_caller(const Pbt__KeyChange *c)
{
    return c->user.len || *c->address;
}

static bool key_history_is_complete(const Pbt__HistoryResponse *r)
{
    for (size_t i = 0; i < r->n_changes; i++) {
        if (!key_history_has_caller(r->changes[i])) {
            return false;
        }
    }
    return true;
}

static void key_history_take_callers(struct history_call *h,
                                     const Pbt__HistoryResponse *theirs)
{
    struct arena *arena = grpc_call_arena(h->call);
    for (size_t i = 0; i < theirs->n_changes; i++) {
        const Pbt__KeyChange *from = theirs->changes[i];
        for (size_t k = 0; k < h->response.n_changes; k++) {
            Pbt__KeyChange *to = h->response.changes[k];
            if (to->revision == from->revision && !key_history_has_caller(to)) {
                to->user = proto_binary(arena_slice(
                    arena, slice_of(from->user.data, from->user.len)));
                to->address = arena_strdup(arena, from->address);
            }
        }
    }
}

static void key_history_reply(struct history_call *h)
{
    h->response.header = api_new_header(h->call);
    api_reply(h->call, &h->response.base);
}

/* A member that does not respond, or that lacks this feature, adds no callers.
 */
static void key_history_on_answer(void *ctx, int err, int status,
                                  const char *cluster_id, struct slice body)
{
    struct history_call *h = ctx;
    struct grpc_call *call = h->call;
    Pbt__HistoryResponse *theirs =
        status == 200 && body.size <= ANSWER_BYTES_MAX && grpc_call_alive(call)
            ? pbt__history_response__unpack(NULL, body.size, body.data)
            : NULL;
    if (theirs) {
        key_history_take_callers(h, theirs);
        pbt__history_response__free_unpacked(theirs, NULL);
    }
    if (--h->pending_count == 0) {
        api_release_peers(call);
        if (grpc_call_alive(call)) {
            key_history_reply(h);
        }
        grpc_call_unref(call);
    }
}

static void key_history_query(struct api_call *c)
{
    struct history_call *h = api_call_data(c);
    const struct timeline *t = api_rpc_state(h->call);
    const struct members *ms = node_members(t->node);
    struct bytes *body =
        bytes_new(pbt__history_request__get_packed_size(h->request));
    pbt__history_request__pack(h->request, body->data);
    grpc_call_ref(h->call);
    /* This function counts as one more member, since there may be no other. */
    h->pending_count = 1;
    for (uint32_t i = 0; i < ms->count; i++) {
        h->pending_count +=
            ms->list[i].id != node_id(t->node) &&
            node_ask_member(t->node, &ms->list[i], "POST",
                            TIMELINE_HISTORY_PATH, protobuf_type,
                            bytes_slice(body), ANSWER_TIMEOUT_MS,
                            key_history_on_answer, h);
    }
    bytes_unref(body);
    key_history_on_answer(h, 0, 0, "", slice_of(NULL, 0));
}

/* ---- the call ---- */

static void key_history_serve(struct api_call *c)
{
    struct history_call *h = api_call_data(c);
    const Pbt__HistoryRequest *rq = h->request;
    int err = api_authorize_read(api_of(h->call), h->call, proto_slice(rq->key),
                                 slice_of(NULL, 0));
    err = err ? err
              : key_history_read(api_rpc_state(h->call),
                                 grpc_call_arena(h->call), rq, &h->response);
    if (err) {
        api_fail(h->call, err);
    } else if (key_history_is_complete(&h->response)) {
        key_history_reply(h);
    } else if (api_charge(h->call, h->response.n_changes * CHANGE_BYTES) != 0) {
        api_fail(h->call, API_OVER_LIMIT);
    } else {
        api_call_take_peers(c, key_history_query);
    }
}

void timeline_key_history(struct grpc_call *call, struct slice message)
{
    const Pbt__HistoryRequest *rq =
        grpc_unpack(call, &pbt__history_request__descriptor, message);
    if (rq == NULL) {
        return;
    }
    if (rq->key.len == 0) {
        api_fail(call, API_KEY_EMPTY);
        return;
    }
    struct api_call *c = api_call_new_with(call, sizeof(struct history_call));
    struct history_call *h = api_call_data(c);
    h->call = call;
    h->request = rq;
    api_read(c, key_history_serve);
}
