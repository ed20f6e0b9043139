/* The Lock service: the creator of the oldest key under the name holds the
 * lock. */
#include "proto/lock.pb-c.h"
#include "proto/proto.h"
#include "session.h"

/* ---- Lock ---- */
static void api_lock_acquired(struct api_session *s)
{
    Pb__ResponseHeader header;
    api_header_pb(s->base.api, mvcc_revision(*s->base.api->mvcc), &header);
    Pbl__LockResponse r = PBL__LOCK_RESPONSE__INIT;
    r.header = &header;
    r.key = proto_binary(s->key);
    s->queued = false;
    grpc_reply(s->base.call, &r.base);
}

static void api_lock_in_queue(struct api_session *s)
{
    api_session_wait(s, API_SESSION_EXPIRED, api_lock_acquired);
}

static void lock_enter_queue(struct api_session *s)
{
    api_session_enter(s, api_lock_in_queue);
}

void api_lock(struct grpc_call *call, struct slice message)
{
    struct proto_field f;
    struct slice name = {NULL, 0};
    int64_t lease = 0;
    int more;
    while ((more = proto_next(&message, &f)) > 0) {
        if (f.number == LOCK_REQUEST_NAME && f.wire == PROTO_BYTES) {
            name = f.bytes;
        } else if (f.number == LOCK_REQUEST_LEASE && f.wire == PROTO_VARINT) {
            lease = (int64_t)f.value;
        }
    }
    if (more < 0) {
        api_fail_unmarshal(call);
        return;
    }
    struct api_session *s = api_session_new(call, sizeof *s);
    if (s) {
        s->name = arena_slice(grpc_call_arena(call), name);
        s->keeps_value = true;
        api_session_begin(s, lease, lock_enter_queue);
    }
}

/* ---- Unlock ---- */
void api_unlock(struct grpc_call *call, struct slice message)
{
    struct proto_field f;
    struct slice key = {NULL, 0}, rest = message;
    int more;
    while ((more = proto_next(&rest, &f)) > 0) {
        if (f.number == UNLOCK_REQUEST_KEY && f.wire == PROTO_BYTES) {
            key = f.bytes;
        }
    }
    if (more < 0) {
        api_fail_unmarshal(call);
        return;
    }
    struct api_session *s = api_session_new(call, sizeof *s);
    if (s == NULL) {
        return;
    }
    if (key.size == 0) {
        api_session_fail(&s->base, API_KEY_EMPTY);
        return;
    }
    struct arena *arena = grpc_call_arena(call);
    uint8_t *del = arena_alloc(arena, 2 * VARINT_SIZE_MAX + key.size);
    uint8_t *end =
        proto_copy(proto_head(del, DELETE_RANGE_REQUEST_KEY, key.size), key);
    api_propose(&s->base, ENTRY_DELETE_RANGE,
                slice_of(del, (size_t)(end - del)), api_session_respond_header);
}
