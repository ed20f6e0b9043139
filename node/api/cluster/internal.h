/* The Cluster, Auth and Users services. */
#ifndef API_CLUSTER_INTERNAL_H
#define API_CLUSTER_INTERNAL_H

#include "api/call/internal.h"

/* ---- auth.c ---- */
api_method api_auth_enable, api_auth_disable, api_auth_status,
    api_auth_user_get, api_auth_user_list, api_auth_user_delete,
    api_auth_grant_role, api_auth_revoke_role, api_auth_role_get,
    api_auth_role_list, api_auth_role_delete, api_auth_grant_permission,
    api_auth_revoke_permission, api_auth_authenticate, api_auth_user_add,
    api_auth_change_password, api_auth_role_add;

/* ---- cluster.c ---- */
/* The members as protobuf messages, in the arena. */
Pb__Member **api_members(struct api *a, struct arena *arena);
api_method api_member_list;

/* ---- downgrade.c ---- */
api_method api_downgrade;

/* ---- member.c ---- */
/* member_change_check_strict() if strict_reconfig is set, otherwise 0. */
int api_check_strict(struct api *a, const struct member_change *change);
/* Encodes and proposes the change. The caller sets p->out and p->done. */
void api_propose_change(struct api *a, const struct member_change *change,
                        struct replica_proposal *p);
/* The id of a member added now: a hash of its URLs and the time. */
uint64_t api_new_member_id(const struct member *m);
api_method api_member_add, api_member_remove, api_member_update,
    api_member_promote;

/* ---- users.c ---- */
api_method api_users_list;

#endif
