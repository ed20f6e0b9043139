/* Status, Alarm, HashKV, Defragment, MoveLeader. */
#include "base/log.h"
#include "base/version.h"
#include "internal.h"
#include "proto/proto.h"

/* ---- Status ---- */
static char *alarm_text(struct arena *arena, const struct apply_alarm *alarm)
{
    unsigned long long member = alarm->member_id;
    const char *name = alarm->type == PB__ALARM_TYPE__NOSPACE   ? "NOSPACE"
                       : alarm->type == PB__ALARM_TYPE__CORRUPT ? "CORRUPT"
                                                                : NULL;
    return name ? arena_printf(arena, "memberID:%llu alarm:%s", member, name)
                : arena_printf(arena, "memberID:%llu alarm:%d", member,
                               alarm->type);
}

static void add_errors(const struct api *a, struct arena *arena,
                       Pb__StatusResponse *r)
{
    size_t count;
    const struct apply_alarm *alarms = apply_alarms(a->config.apply, &count);
    const struct api_callbacks *callbacks = &a->config.callbacks;
    char *other = callbacks->status_error
                      ? callbacks->status_error(callbacks->ctx, arena)
                      : NULL;
    r->errors = arena_alloc(arena, (count + 2) * sizeof *r->errors);
    if (r->leader == 0) {
        r->errors[r->n_errors++] =
            arena_strdup(arena, api_status_of(API_NO_LEADER).text);
    }
    for (size_t i = 0; i < count; i++) {
        r->errors[r->n_errors++] = alarm_text(arena, &alarms[i]);
    }
    if (other) {
        r->errors[r->n_errors++] = other;
    }
}

/* The response is allocated in the arena. */
static Pb__StatusResponse *api_maintenance_status_of(const struct api *a,
                                                     struct arena *arena)
{
    const struct raft_status *s = replica_status(a->config.replica);
    struct kvdb_stats stats;
    kvdb_get_stats(*a->db, &stats);
    const char *storage =
        a->config.callbacks.cluster_version(a->config.callbacks.ctx);
    Pb__StatusResponse *r = arena_alloc(arena, sizeof *r);
    pb__status_response__init(r);
    r->header = arena_alloc(arena, sizeof *r->header);
    api_header_pb(a, mvcc_revision(*a->mvcc), r->header);
    r->downgradeinfo = arena_alloc(arena, sizeof *r->downgradeinfo);
    pb__downgrade_info__init(r->downgradeinfo);
    const char *target;
    r->downgradeinfo->enabled =
        a->config.callbacks.downgrade(a->config.callbacks.ctx, &target);
    r->downgradeinfo->targetversion = arena_strdup(arena, target);
    r->version = arena_strdup(arena, ETCD_VERSION);
    r->dbsize = (int64_t)stats.size_bytes;
    r->dbsizeinuse = (int64_t)stats.size_in_use_bytes;
    r->dbsizequota =
        a->config.quota_bytes ? (int64_t)a->config.quota_bytes : -1;
    r->leader = s->leader;
    r->raftindex = s->commit;
    r->raftterm = s->term;
    r->raftappliedindex = s->applied;
    r->islearner = s->is_learner;
    r->storageversion = arena_strdup(arena, storage ? storage : "");
    add_errors(a, arena, r);
    return r;
}

void api_status_rpc(struct grpc_call *call, struct slice message)
{
    if (grpc_unpack(call, &pb__status_request__descriptor, message)) {
        grpc_reply(call, &api_maintenance_status_of(api_of(call),
                                                    grpc_call_arena(call))
                              ->base);
    }
}

void api_status_encode(const struct api *a, struct buf *ret_message)
{
    struct arena arena;
    arena_init(&arena);
    const Pb__StatusResponse *r = api_maintenance_status_of(a, &arena);
    size_t size = pb__status_response__get_packed_size(r);
    if (buf_reserve(ret_message, size) == 0) {
        ret_message->size +=
            pb__status_response__pack(r, ret_message->data + ret_message->size);
    }
    arena_release(&arena);
}

/* ---- Alarm: reads go through the log, too ---- */
static int alarm_check_request(struct grpc_call *call, const uint64_t *numbers)
{
    uint64_t action = numbers[ALARM_REQUEST_ACTION];
    if (action > PB__ALARM_REQUEST__ALARM_ACTION__DEACTIVATE ||
        numbers[ALARM_REQUEST_ALARM] > PB__ALARM_TYPE__CORRUPT) {
        return API_BAD_ALARM;
    }
    return action == PB__ALARM_REQUEST__ALARM_ACTION__GET ? 0
           : api_is_standby(api_of(call))
               ? API_STANDBY
               : api_authorize_admin(api_of(call), call);
}

void api_alarm_rpc(struct grpc_call *call, struct slice message)
{
    uint64_t numbers[ALARM_REQUEST_ALARM + 1] = {0};
    struct slice rest = message;
    struct proto_field f;
    int more;
    while ((more = proto_next(&rest, &f)) > 0) {
        if (f.wire == PROTO_VARINT && f.number <= ALARM_REQUEST_ALARM) {
            numbers[f.number] = f.value;
        }
    }
    if (more < 0) {
        api_fail_unmarshal(call);
        return;
    }
    int err = alarm_check_request(call, numbers);
    if (err) {
        api_fail(call, err);
        return;
    }
    /* Health checks list the alarms, so no share limits this call. Unknown
     * fields must therefore stay out of the log. */
    uint8_t known[ALARM_REQUEST_ALARM * (1 + VARINT_SIZE_MAX)], *end = known;
    for (uint32_t number = 1; number <= ALARM_REQUEST_ALARM; number++) {
        end = proto_u64(end, number, numbers[number]);
    }
    api_propose(api_call_new(call), ENTRY_ALARM,
                slice_of(known, (size_t)(end - known)), api_respond_applied);
}

/* ---- HashKV ---- */
static void api_maintenance_hashed(void *ctx, int err,
                                   const struct mvcc_hash *hash)
{
    struct api_call *c = ctx;
    struct grpc_call *call = c->call;
    if (!grpc_call_alive(call)) {
        /* the client has gone */
    } else if (err) {
        api_fail(call, err);
    } else {
        Pb__ResponseHeader header;
        api_header_pb(c->api, mvcc_revision(*c->api->mvcc), &header);
        Pb__HashKVResponse r = PB__HASH_KVRESPONSE__INIT;
        r.header = &header;
        r.hash = hash->hash;
        r.compact_revision = hash->compact_revision;
        r.hash_revision = hash->hash_revision;
        grpc_reply(call, &r.base);
    }
    grpc_call_unref(call);
}

void api_hash_kv(struct grpc_call *call, struct slice message)
{
    int64_t revision;
    if (proto_decode_number(message, HASH_KVREQUEST_REVISION, &revision) != 0) {
        api_fail_unmarshal(call);
        return;
    }
    struct api_call *c = api_call_new(call);
    if (revision < 0) {
        api_fail(call, API_FUTURE);
        return;
    }
    grpc_call_ref(call);
    int err = mvcc_hash_kv(*c->api->mvcc, revision, api_maintenance_hashed, c);
    if (err) {
        api_fail(call, err);
        grpc_call_unref(call);
    }
}

/* ---- Defragment: of this member, in the background ---- */
static void maintenance_defragmented(void *ctx, int err)
{
    struct grpc_call *call = ctx;
    if (!grpc_call_alive(call)) {
        /* the client has gone */
    } else if (err) {
        grpc_finish(call, GRPC_UNKNOWN, err_text(err));
    } else {
        Pb__DefragmentResponse r = PB__DEFRAGMENT_RESPONSE__INIT;
        grpc_reply(call, &r.base);
    }
    grpc_call_unref(call);
}

static void maintenance_defragment(struct api_call *c)
{
    if (!kvdb_is_packed(*c->api->db)) {
        log_warn("defragmentation converts the store to format 4, which "
                 "earlier versions of cofre cannot open; see \"Downgrade\" in "
                 "docs/guides/upgrading.md");
    }
    mvcc_defragment(*c->api->mvcc, maintenance_defragmented,
                    grpc_call_ref(c->call));
}

/* A follower first catches up, so that values which were deleted and compacted
 * before the call do not reach the new file. A member that has lost its leader
 * cannot, but must still be able to free disk space. */
void api_defragment(struct grpc_call *call, struct slice message)
{
    if (!grpc_unpack(call, &pb__defragment_request__descriptor, message)) {
        return;
    }
    struct api_call *c = api_call_new(call);
    const struct raft_status *now = replica_status(c->api->config.replica);
    if (now->role != RAFT_LEADER && (now->leader || !c->api->has_joined)) {
        api_read(c, maintenance_defragment);
    } else {
        maintenance_defragment(c);
    }
}

/* ---- MoveLeader ---- */
struct move_call {
    struct api_call base;
    uint64_t target;
};

static bool leader_moved(struct waiter *w)
{
    struct move_call *m = container_of(w, struct move_call, base.wait);
    struct api_call *c = &m->base;
    const struct raft_status *s = replica_status(c->api->config.replica);
    if (s->leader != m->target) {
        return false; /* the caller's deadline ends it otherwise */
    }
    Pb__MoveLeaderResponse r = PB__MOVE_LEADER_RESPONSE__INIT;
    grpc_reply(c->call, &r.base);
    return true;
}

void api_move_leader(struct grpc_call *call, struct slice message)
{
    int64_t target;
    if (proto_decode_number(message, MOVE_LEADER_REQUEST_TARGET_ID, &target) !=
        0) {
        api_fail_unmarshal(call);
        return;
    }
    struct api *a = api_of(call);
    const struct member *m = members_find(a->config.members, target);
    if (!api_is_leader(a)) {
        api_fail(call, API_NOT_LEADER);
    } else if (!m || m->is_learner) {
        api_fail(call, API_BAD_TRANSFEREE);
    } else {
        struct move_call *move = api_call_new_sized(call, sizeof *move);
        move->target = target;
        replica_move_leader(a->config.replica, target);
        if (!leader_moved(&move->base.wait)) {
            api_wait_for(a, &move->base.wait, leader_moved);
        }
    }
}
