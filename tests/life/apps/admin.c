/* An administrator's routine work, next to the other applications. */
#include <sys/param.h>

#include "apps.h"
#include "proto/health.pb-c.h"
#include "proto/limits.pb-c.h"
#include "proto/users.pb-c.h"

/* These calls take as long as the disk needs. */
enum { MAINTENANCE_MS = 20 * SECOND };

static void admin_compact(void)
{
    int64_t revision = ledger.seen_revision - (int64_t)life_pick(20);
    if (revision > 0) {
        bool is_physical = life_chance(30);
        ledger.compacted = MAX(ledger.compacted, revision);
        app->next.errors = PROTO_COMPACTED_TEXT;
        app->next.cancel_ms = is_physical ? MAINTENANCE_MS : 0;
        CALL(KV, Compact, pb__compaction, .revision = revision,
             .physical = is_physical);
    }
}

static void admin_compare_hashes(void)
{
    const Pb__HashKVResponse *r[2];
    const Pb__HashKVRequest *rq =
        MESSAGE(pb__hash_kvrequest, .revision = MAX(ledger.seen_revision, 1));
    for (size_t i = 0; i < 2; i++) {
        app->next.errors = PROTO_COMPACTED_TEXT "|" PROTO_FUTURE_TEXT;
        app->next.cancel_ms = MAINTENANCE_MS;
        r[i] = client_call(RPC_PATH(Maintenance, HashKV), &rq->base,
                           &pb__hash_kvresponse__descriptor);
    }
    REQUIRE(!r[0] || !r[1] || r[0]->hash == r[1]->hash ||
            r[0]->compact_revision != r[1]->compact_revision);
}

static void admin_defragment(void)
{
    app->next.cancel_ms = MAINTENANCE_MS;
    /* A damaged store is moved aside, even while it is being copied. */
    app->next.errors =
        life_has(FAULT_STORE_DAMAGED) ? "input/output error" : NULL;
    CALL(Maintenance, Defragment, pb__defragment);
}

static void admin_save_snapshot(void)
{
    struct stream *s = client_open(RPC_PATH(Maintenance, Snapshot));
    uint64_t left = UINT64_MAX;
    if (s == NULL) {
        return;
    }
    SEND(s, pb__snapshot_request, true);
    stream_stall(s, life_pick(2 * SECOND));
    for (const Pb__SnapshotResponse *r;
         (r = RECEIVE(s, pb__snapshot_response,
                      world.now_ms + MAINTENANCE_MS));) {
        REQUIRE(r->remaining_bytes <= left);
        left = r->remaining_bytes;
    }
    if (s->has_ended && s->code == GRPC_OK) {
        REQUIRE(left == 0);
        stream_close(s);
    } else {
        client_give_up(s, s->opened_ms,
                       "no response|EOF"); /* as a slow reader */
    }
}

static void admin_inspect(void)
{
    const Pb__StatusResponse *status = CALL(Maintenance, Status, pb__status);
    REQUIRE(status == NULL || status->raftappliedindex <= status->raftindex);
    const Pb__AlarmResponse *alarms = CALL(Maintenance, Alarm, pb__alarm);
    REQUIRE(alarms == NULL || alarms->n_alarms == 0);
    const Pb__AuthStatusResponse *auth =
        CALL(Auth, AuthStatus, pb__auth_status);
    REQUIRE(auth == NULL || auth->enabled == workload.has_users);
    CALL(Lease, LeaseLeases, pb__lease_leases);
    CALL(Health, Check, pbh__health_check);
}

static void admin_move_leader(void)
{
    const struct node *to = host_node(faults_pick_host());
    if (to && !world.is_calm && life_chance(30)) {
        liveness_disturb();
        app->next.errors = "not leader|bad leader transferee";
        CALL(Maintenance, MoveLeader, pb__move_leader, .targetid = to->id);
    }
}

/* The learner never starts. It is removed before anything else is done, because
 * it would keep a host from joining. */
static bool has_learner;

static void admin_add_learner(void)
{
    char *url = arena_strdup(&app->arena, "http://192.0.2.200:2380");
    if (liveness_serving_ms(NULL) > world.now_ms ||
        !operator_sees_one_cluster()) {
        return;
    }
    has_learner = true;
    app->next.errors = world.is_calm ? NULL
                                     : PROTO_UNHEALTHY_TEXT
                           "|" PROTO_TOO_MANY_LEARNERS_TEXT;
    const Pb__MemberAddResponse *r =
        CALL(Cluster, MemberAdd, pb__member_add, .n_peerurls = 1,
             .peerurls = &url, .islearner = true);
    if (r) {
        app->next.errors = PROTO_LEARNER_NOT_READY_TEXT
            "|member not found|" PROTO_NOT_ENOUGH_STARTED_TEXT;
        REQUIRE(!CALL(Cluster, MemberPromote, pb__member_promote,
                      .id = r->member->id));
    }
}

static bool admin_remove_learner(void)
{
    const Pb__MemberListResponse *r =
        has_learner
            ? CALL(Cluster, MemberList, pb__member_list, .linearizable = true)
            : NULL;
    for (size_t i = 0; r && i < r->n_members; i++) {
        if (net_host_of(r->members[i]->peerurls[0]) == NULL) {
            app->next.errors = "member not found";
            CALL(Cluster, MemberRemove, pb__member_remove,
                 .id = r->members[i]->id);
            app_sleep(SECOND); /* As in etcd, an ID depends on the second. */
            return true;
        }
    }
    return false;
}

static void admin_manage_user(void)
{
    static uint32_t count;
    char *name = arena_printf(&app->arena, "guest%" PRIu32, count++);
    if (!CALL(Auth, RoleAdd, pb__auth_role_add, .name = name) ||
        !CALL(Auth, UserAdd, pb__auth_user_add, .name = name,
              .password = name) ||
        !CALL(Auth, RoleGrantPermission, pb__auth_role_grant_permission,
              .name = name,
              .perm = MESSAGE(pb__permission, .key = TEXT(name))) ||
        !CALL(Auth, UserGrantRole, pb__auth_user_grant_role, .user = name,
              .role = name) ||
        workload.is_leaving) {
        return;
    }
    const Pb__AuthUserGetResponse *user =
        CALL(Auth, UserGet, pb__auth_user_get, .name = name);
    REQUIRE(user == NULL || user->n_roles == 1);
    if (life_chance(50)) {
        bool is_revoked =
            CALL(Auth, RoleRevokePermission, pb__auth_role_revoke_permission,
                 .role = name, .key = TEXT(name));
        const Pb__AuthRoleGetResponse *role =
            CALL(Auth, RoleGet, pb__auth_role_get, .role = name);
        REQUIRE(!role || !is_revoked || role->n_perm == 0);
        CALL(Auth, UserRevokeRole, pb__auth_user_revoke_role, .name = name,
             .role = name);
        CALL(Auth, UserChangePassword, pb__auth_user_change_password,
             .name = name, .password = name + 1);
    } else if (CALL(Auth, RoleDelete, pb__auth_role_delete, .role = name) &&
               CALL(Auth, UserDelete, pb__auth_user_delete, .name = name)) {
        const Pb__AuthUserListResponse *all =
            CALL(Auth, UserList, pb__auth_user_list);
        for (size_t i = 0; all && i < all->n_users; i++) {
            REQUIRE(strcmp(all->users[i], name) != 0);
        }
    }
}

static void admin_limit_tenant(void)
{
    /* The first limit needs a report from every member. It also limits all
     * connections by the memory, and here each call has one. */
    app->next.errors = "is not responding";
    if (!CALL(Limits, Set, pblim__set,
              .user = TEXT(workload.has_users ? "light" : "198.51.100.1"),
              .max_connections = INT64_MAX, .max_watches = INT64_MAX,
              .max_leases = INT64_MAX)) {
        return;
    }
    Pblim__SetRequest *rq =
        MESSAGE(pblim__set_request, .remove = life_chance(20));
    int64_t sets = !rq->remove;
    if (life_chance(50)) {
        rq->prefix = TEXT("heavy/");
        rq->max_bytes = sets * (1 + (int64_t)life_pick(world.memory_bytes / 8));
    } else if (life_chance(30)) {
        rq->each_role = true;
        rq->max_keys = sets * 2 * KEY_COUNT;
    } else {
        rq->user = TEXT(workload.has_users ? "heavy" : "198.51.100.2");
        rq->max_connections = sets * (1 + (int64_t)life_pick(40));
        rq->max_watches = rq->max_leases = sets;
    }
    app->next.errors = "limit not found|is not responding";
    client_call(RPC_PATH(Limits, Set), &rq->base,
                &pblim__set_response__descriptor);
    const Pblim__ListResponse *r = CALL(Limits, List, pblim__list);
    for (size_t i = 0; r && i < r->n_quotas; i++) {
        const Pblim__Quota *q = r->quotas[i];
        size_t count;
        ledger_list(TEXT("heavy/"), TEXT("heavy0"), r->header->revision,
                    &count);
        REQUIRE(q->is_counting || strcmp(app_text(q->prefix), "heavy/") != 0 ||
                (size_t)q->keys == count);
    }
}

static void admin_step(void *state)
{
    static void (*const tasks[])(void) = {
        admin_compact,     admin_compact,       admin_compare_hashes,
        admin_defragment,  admin_save_snapshot, admin_inspect,
        admin_move_leader, admin_add_learner,   admin_add_learner,
        admin_manage_user, admin_limit_tenant,
    };
    if (!admin_remove_learner()) {
        tasks[life_pick(sizeof tasks / sizeof *tasks)]();
    }
}

void admin_begin(void)
{
    app_start("admin", "root", 12 * SECOND, admin_step, NULL);
}
