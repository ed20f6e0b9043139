/* The Cluster, Auth and Users services. */
#ifndef API_CLUSTER_INTERNAL_H
#define API_CLUSTER_INTERNAL_H

#include "api/call/internal.h"

/* ---- auth.c ---- */
void api_auth_enable(struct grpc_call *call, struct slice message);
void api_auth_disable(struct grpc_call *call, struct slice message);
void api_auth_status(struct grpc_call *call, struct slice message);
void api_auth_user_get(struct grpc_call *call, struct slice message);
void api_auth_user_list(struct grpc_call *call, struct slice message);
void api_auth_user_delete(struct grpc_call *call, struct slice message);
void api_auth_grant_role(struct grpc_call *call, struct slice message);
void api_auth_revoke_role(struct grpc_call *call, struct slice message);
void api_auth_role_get(struct grpc_call *call, struct slice message);
void api_auth_role_list(struct grpc_call *call, struct slice message);
void api_auth_role_delete(struct grpc_call *call, struct slice message);
void api_auth_grant_permission(struct grpc_call *call, struct slice message);
void api_auth_revoke_permission(struct grpc_call *call, struct slice message);
void api_auth_authenticate(struct grpc_call *call, struct slice message);
void api_auth_user_add(struct grpc_call *call, struct slice message);
void api_auth_change_password(struct grpc_call *call, struct slice message);
void api_auth_role_add(struct grpc_call *call, struct slice message);

/* ---- cluster.c ---- */
/* The members as protobuf messages, in the arena. */
Pb__Member **api_members(struct api *a, struct arena *arena);
void api_member_list(struct grpc_call *call, struct slice message);

/* ---- downgrade.c ---- */
void api_downgrade(struct grpc_call *call, struct slice message);

/* ---- member.c ---- */
/* member_change_check_strict() if strict_reconfig is set, otherwise 0. */
int api_check_strict(struct api *a, const struct member_change *change);
/* Encodes and proposes the change. The caller sets p->out and p->done. */
void api_propose_change(struct api *a, const struct member_change *change,
                        struct replica_proposal *p);
/* The id of a member added now: a hash of its URLs and the time. */
uint64_t api_new_member_id(const struct member *m);
void api_member_add(struct grpc_call *call, struct slice message);
void api_member_remove(struct grpc_call *call, struct slice message);
void api_member_update(struct grpc_call *call, struct slice message);
void api_member_promote(struct grpc_call *call, struct slice message);

/* ---- users.c ---- */
void api_users_list(struct grpc_call *call, struct slice message);

#endif
