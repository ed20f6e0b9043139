/*
 * The table of the core's RPCs. Modules that serve, check or translate RPCs
 * generate their own tables from these rows, so an RPC that is missing
 * somewhere does not compile.
 *
 *   service, method   as in gRPC and in the metrics
 *   kind              GRPC_* of enum grpc_kind
 *   needs             which permission a caller needs; see struct api_rpc
 *   does              whether it reads, writes entries, or acts without one
 *   json              the path under /v3/, and the messages
 *   node              the functions that serve it: api/api.c
 *   proxy             whether a proxy may hold or repeat it, and how
 */
#ifndef PROTO_RPCS_H
#define PROTO_RPCS_H

/* "/etcdserverpb.KV/Range" */
#define RPC_PATH(service, method) RPC_OF_##service #method
#define RPC_OF_KV "/etcdserverpb.KV/"
#define RPC_OF_Watch "/etcdserverpb.Watch/"
#define RPC_OF_Lease "/etcdserverpb.Lease/"
#define RPC_OF_Cluster "/etcdserverpb.Cluster/"
#define RPC_OF_Maintenance "/etcdserverpb.Maintenance/"
#define RPC_OF_Auth "/etcdserverpb.Auth/"
#define RPC_OF_Lock "/v3lockpb.Lock/"
#define RPC_OF_Election "/v3electionpb.Election/"
#define RPC_OF_Health "/grpc.health.v1.Health/"
#define RPC_OF_Backups "/cofre.Backups/"
#define RPC_OF_Limits "/cofre.Limits/"
#define RPC_OF_Node "/cofre.Node/"
#define RPC_OF_Findings "/cofre.Findings/"
#define RPC_OF_Migration "/cofre.Migration/"
#define RPC_OF_Times "/cofre.Times/"
#define RPC_OF_Users "/cofre.Users/"

/* The column `json` has the messages' names in snake case. protoc-gen-c does
 * not split KVRequest and KVResponse into two words. */
#define pb__hash_kv_request__descriptor pb__hash_kvrequest__descriptor
#define pb__hash_kv_response__descriptor pb__hash_kvresponse__descriptor

/* clang-format off */
#define RPCS(X) \
    X(KV,          Range,                UNARY,         KEYS,    READS,  PATH("kv/range", pb, range),                               CALL(kv_range),               READ(range))        \
    X(KV,          RangeStream,          SERVER_STREAM, KEYS,    READS,  NO_PATH,                                                   STREAM(kv_range_stream),      WAIT(range_stream)) \
    X(KV,          Put,                  UNARY,         KEYS,    WRITES, PATH("kv/put", pb, put),                                   CALL(kv_put),                 WAIT(put))          \
    X(KV,          DeleteRange,          UNARY,         KEYS,    WRITES, PATH("kv/deleterange", pb, delete_range),                  CALL(kv_delete_range),        WAIT(delete))       \
    X(KV,          Txn,                  UNARY,         KEYS,    WRITES, PATH("kv/txn", pb, txn),                                   CALL(kv_txn),                 WAIT(txn))          \
    X(KV,          Compact,              UNARY,         ADMIN,   WRITES, PATH("kv/compaction", pb, compaction),                     CALL(kv_compact),             WAIT(compact))      \
    X(Watch,       Watch,                BIDI_STREAM,   KEYS,    READS,  PATH("watch", pb, watch),                                  STREAM(watch),                STREAM(watch))      \
    X(Lease,       LeaseGrant,           UNARY,         USER,    WRITES, PATH("lease/grant", pb, lease_grant),                      CALL(lease_grant),            WAIT(forward))      \
    X(Lease,       LeaseRevoke,          UNARY,         USER,    WRITES, PATH("lease/revoke", pb, lease_revoke),                    CALL(lease_revoke),           WAIT(writing))      \
    X(Lease,       LeaseKeepAlive,       BIDI_STREAM,   USER,    READS,  PATH("lease/keepalive", pb, lease_keep_alive),             BIDI(keepalive),              BIDI(keepalive))    \
    X(Lease,       LeaseTimeToLive,      UNARY,         USER,    READS,  PATH("lease/timetolive", pb, lease_time_to_live),          CALL(lease_time_to_live),     READ(timetolive))   \
    X(Lease,       LeaseLeases,          UNARY,         USER,    READS,  PATH("lease/leases", pb, lease_leases),                    CALL(lease_leases),        READ(forward))      \
    X(Cluster,     MemberList,           UNARY,         USER,    READS,  PATH("cluster/member/list", pb, member_list),              CALL(member_list),            REPEAT(memberlist)) \
    X(Cluster,     MemberAdd,            UNARY,         ADMIN,   ACTS,   PATH("cluster/member/add", pb, member_add),                CALL(member_add),             ONCE(forward))      \
    X(Cluster,     MemberRemove,         UNARY,         ADMIN,   ACTS,   PATH("cluster/member/remove", pb, member_remove),          CALL(member_remove),          ONCE(forward))      \
    X(Cluster,     MemberUpdate,         UNARY,         ADMIN,   ACTS,   PATH("cluster/member/update", pb, member_update),          CALL(member_update),          ONCE(forward))      \
    X(Cluster,     MemberPromote,        UNARY,         ADMIN,   ACTS,   PATH("cluster/member/promote", pb, member_promote),        CALL(member_promote),         ONCE(forward))      \
    X(Maintenance, Status,               UNARY,         USER,    READS,  PATH("maintenance/status", pb, status),                    AT_ONCE(status_rpc),          ONCE(forward))      \
    X(Maintenance, Alarm,                UNARY,         USER,    WRITES, PATH("maintenance/alarm", pb, alarm),                      CALL(alarm_rpc),              ONCE(forward))      \
    X(Maintenance, HashKV,               UNARY,         ADMIN,   READS,  PATH("maintenance/hashkv", pb, hash_kv),                   CALL(hash_kv),                ONCE(forward))      \
    X(Maintenance, Hash,                 UNARY,         ADMIN,   READS,  PATH("maintenance/hash", pb, hash),                        AT_ONCE(hash),                ONCE(forward))      \
    X(Maintenance, Defragment,           UNARY,         ADMIN,   ACTS,   PATH("maintenance/defragment", pb, defragment),            CALL(defragment),             ONCE(forward))      \
    X(Maintenance, Downgrade,            UNARY,         ADMIN,   WRITES, PATH("maintenance/downgrade", pb, downgrade),              CALL(downgrade),              ONCE(forward))      \
    X(Maintenance, MoveLeader,           UNARY,         ADMIN,   ACTS,   PATH("maintenance/transfer-leadership", pb, move_leader),  CALL(move_leader),            ONCE(forward))      \
    X(Maintenance, Snapshot,             SERVER_STREAM, ADMIN,   ACTS,   PATH("maintenance/snapshot", pb, snapshot),                STREAM(snapshot),             ONCE(forward))      \
    X(Auth,        AuthEnable,           UNARY,         ENTRY,   WRITES, PATH("auth/enable", pb, auth_enable),                      CALL(auth_enable),            ONCE(auth))         \
    X(Auth,        AuthDisable,          UNARY,         ENTRY,   WRITES, PATH("auth/disable", pb, auth_disable),                    CALL(auth_disable),           ONCE(auth))         \
    X(Auth,        AuthStatus,           UNARY,         ENTRY,   READS,  PATH("auth/status", pb, auth_status),                      CALL(auth_status),            ONCE(forward))      \
    X(Auth,        Authenticate,         UNARY,         NOTHING, WRITES, PATH("auth/authenticate", pb, authenticate),               CALL(auth_authenticate),      ONCE(forward))      \
    X(Auth,        UserAdd,              UNARY,         ENTRY,   WRITES, PATH("auth/user/add", pb, auth_user_add),                  CALL(auth_user_add),          ONCE(auth))         \
    X(Auth,        UserGet,              UNARY,         ENTRY,   READS,  PATH("auth/user/get", pb, auth_user_get),                  CALL(auth_user_get),          ONCE(forward))      \
    X(Auth,        UserList,             UNARY,         ENTRY,   READS,  PATH("auth/user/list", pb, auth_user_list),                CALL(auth_user_list),         ONCE(forward))      \
    X(Auth,        UserDelete,           UNARY,         ENTRY,   WRITES, PATH("auth/user/delete", pb, auth_user_delete),            CALL(auth_user_delete),       ONCE(auth))         \
    X(Auth,        UserChangePassword,   UNARY,         ENTRY,   WRITES, PATH("auth/user/changepw", pb, auth_user_change_password), CALL(auth_change_password),   ONCE(auth))         \
    X(Auth,        UserGrantRole,        UNARY,         ENTRY,   WRITES, PATH("auth/user/grant", pb, auth_user_grant_role),         CALL(auth_grant_role),        ONCE(auth))         \
    X(Auth,        UserRevokeRole,       UNARY,         ENTRY,   WRITES, PATH("auth/user/revoke", pb, auth_user_revoke_role),       CALL(auth_revoke_role),       ONCE(auth))         \
    X(Auth,        RoleAdd,              UNARY,         ENTRY,   WRITES, PATH("auth/role/add", pb, auth_role_add),                  CALL(auth_role_add),          ONCE(auth))         \
    X(Auth,        RoleGet,              UNARY,         ENTRY,   READS,  PATH("auth/role/get", pb, auth_role_get),                  CALL(auth_role_get),          ONCE(forward))      \
    X(Auth,        RoleList,             UNARY,         ENTRY,   READS,  PATH("auth/role/list", pb, auth_role_list),                CALL(auth_role_list),         ONCE(forward))      \
    X(Auth,        RoleDelete,           UNARY,         ENTRY,   WRITES, PATH("auth/role/delete", pb, auth_role_delete),            CALL(auth_role_delete),       ONCE(auth))         \
    X(Auth,        RoleGrantPermission,  UNARY,         ENTRY,   WRITES, PATH("auth/role/grant", pb, auth_role_grant_permission),   CALL(auth_grant_permission),  ONCE(auth))         \
    X(Auth,        RoleRevokePermission, UNARY,         ENTRY,   WRITES, PATH("auth/role/revoke", pb, auth_role_revoke_permission), CALL(auth_revoke_permission), ONCE(auth))         \
    X(Lock,        Lock,                 UNARY,         KEYS,    WRITES, PATH("lock/lock", pbl, lock),                              SESSION(lock),                ONCE(writing))      \
    X(Lock,        Unlock,               UNARY,         KEYS,    WRITES, PATH("lock/unlock", pbl, unlock),                          SESSION(unlock),              ONCE(writing))      \
    X(Election,    Campaign,             UNARY,         KEYS,    WRITES, PATH("election/campaign", pbe, campaign),                  SESSION(campaign),            ONCE(writing))      \
    X(Election,    Proclaim,             UNARY,         KEYS,    WRITES, PATH("election/proclaim", pbe, proclaim),                  SESSION(proclaim),            ONCE(writing))      \
    X(Election,    Leader,               UNARY,         KEYS,    READS,  PATH("election/leader", pbe, leader),                      SESSION(leader),              ONCE(forward))      \
    X(Election,    Resign,               UNARY,         KEYS,    WRITES, PATH("election/resign", pbe, resign),                      SESSION(resign),              ONCE(writing))      \
    X(Election,    Observe,              SERVER_STREAM, KEYS,    READS,  PATH("election/observe", pbe, leader),                     STREAM(observe),              ONCE(forward))

/* Served only by members, since they return data about the member that
 * responds. */
#define RPCS_OF_MEMBERS(X) \
    X(Health, Check,   UNARY,         NOTHING, READS,  NO_PATH, AT_ONCE(health_check)) \
    X(Health, Watch,   SERVER_STREAM, NOTHING, READS,  NO_PATH, OPEN(health_watch))    \
    X(Health, List,    UNARY,         NOTHING, READS,  NO_PATH, AT_ONCE(health_list))  \
    X(Limits, Set,     UNARY,         ADMIN,   WRITES, PATH("limits/set", pblim, set), CALL(limits_set)) \
    X(Limits, List,    UNARY,         USER,    READS,  PATH("limits/list", pblim, list), CALL(limits_list)) \
    X(Users,  List,    UNARY,         ADMIN,   READS,  PATH("users/list", pbu, list), CALL(users_list)) \
    X(Node,   Connections, UNARY,     ADMIN,   READS,  PATH("node/connections", pbn, connections), AT_ONCE(node_connections)) \
    X(Node,   LogLevel, UNARY,        ADMIN,   ACTS,   PATH("node/log-level", pbn, log_level), AT_ONCE(node_log_level))

/* Served by server/, which adds them to the API as a feature does. */
#define RPCS_OF_HISTORY(X) \
    X(Times,  List,    UNARY,         USER,    READS,  NO_PATH, UNARY(node_list_times))
#define RPCS_OF_FINDINGS(X) \
    X(Findings, List,  UNARY,         USER,    READS,  PATH("findings/list", pbf, list), EVERYWHERE(findings_list))
/* These change nothing that an audit log should record every few seconds. */
#define RPCS_OF_BACKUPS(X) \
    X(Backups, Report, UNARY,         ADMIN,   READS,  NO_PATH, EVERYWHERE(backups_report)) \
    X(Backups, Lock,   UNARY,         ADMIN,   READS,  NO_PATH, EVERYWHERE(backups_lock))
#define RPCS_OF_MIGRATION(X) \
    X(Migration, Finalize, UNARY,     ADMIN,   ACTS,   PATH("migration/finalize", pbmig, finalize), EVERYWHERE(finalize_serve))
/* clang-format on */

#endif
