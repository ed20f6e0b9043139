/*
 * Compares a cluster with a file. etcd's API changes one thing per request, so
 * the order matters: all grants precede the revocations, which lets clients
 * keep working while their access moves to another permission or role.
 */
#include <stdlib.h>

#include "internal.h"

struct planner {
    struct arena *arena;
    struct authfile_step **next;
    struct planner *revocations; /* These steps follow all grants. */
};

/* Appends a step, and returns its empty request. */
static void *authfile_add_step(struct planner *p, uint32_t kind,
                               const ProtobufCMessageDescriptor *type,
                               const char *action, const char *name)
{
    struct arena *a = p->arena;
    struct authfile_step *s = arena_alloc(a, sizeof *s);
    *s = (struct authfile_step){
        .kind = kind,
        .request = arena_alloc(a, type->sizeof_message),
        .description = arena_printf(a, "%s %s", action,
                                    authfile_quote(a, slice_str(name)))};
    protobuf_c_message_init(type, s->request);
    *p->next = s;
    p->next = &s->next;
    return s->request;
}

/* ---- roles ---- */

static const struct authfile_permission *
authfile_find_range(const struct authfile_role *r,
                    const struct authfile_permission *range)
{
    return r && r->permission_count
               ? bsearch(range, r->permissions, r->permission_count,
                         sizeof *range, authfile_compare_ranges)
               : NULL;
}

static const char *authfile_describe(struct arena *a,
                                     const struct authfile_permission *one,
                                     bool grants)
{
    struct slice key, end;
    const char *field = authfile_range_field(one, &key, &end);
    return arena_printf(
        a, "%s %s on %s %s%s%s %s role", grants ? "grant" : "revoke",
        authfile_access_names[one->access], field, authfile_quote(a, key),
        end.size ? " up to " : "", end.size ? authfile_quote(a, end) : "",
        grants ? "to" : "from");
}

static void authfile_plan_grant(struct planner *p, char *role,
                                const struct authfile_permission *one)
{
    Pb__AuthRoleGrantPermissionRequest *r =
        authfile_add_step(p, ENTRY_AUTH_ROLE_GRANT_PERMISSION,
                          &pb__auth_role_grant_permission_request__descriptor,
                          authfile_describe(p->arena, one, true), role);
    r->name = role;
    r->perm = arena_alloc(p->arena, sizeof *r->perm);
    pb__permission__init(r->perm);
    r->perm->permtype = one->access - 1;
    r->perm->key = proto_binary(one->key);
    r->perm->range_end = proto_binary(one->end);
}

static void authfile_plan_revoke(struct planner *p, char *role,
                                 const struct authfile_permission *one)
{
    Pb__AuthRoleRevokePermissionRequest *r =
        authfile_add_step(p, ENTRY_AUTH_ROLE_REVOKE_PERMISSION,
                          &pb__auth_role_revoke_permission_request__descriptor,
                          authfile_describe(p->arena, one, false), role);
    r->role = role;
    r->key = proto_binary(one->key);
    r->range_end = proto_binary(one->end);
}

/* `old` is NULL for a new role. */
static void authfile_plan_role(struct planner *p,
                               const struct authfile_role *old,
                               const struct authfile_role *role)
{
    char *name = role->name.text;
    if (old == NULL) {
        Pb__AuthRoleAddRequest *r = authfile_add_step(
            p, ENTRY_AUTH_ROLE_ADD, &pb__auth_role_add_request__descriptor,
            "add role", name);
        r->name = name;
    }
    for (size_t i = 0; i < role->permission_count; i++) {
        const struct authfile_permission *wanted = &role->permissions[i];
        const struct authfile_permission *held =
            authfile_find_range(old, wanted);
        bool narrows = held && (held->access & ~wanted->access);
        /* A grant replaces only the first permission with its key. */
        if (narrows && held->shares_key) {
            authfile_plan_revoke(p->revocations, name, held);
        }
        if (held == NULL || held->access != wanted->access) {
            authfile_plan_grant(narrows ? p->revocations : p, name, wanted);
        }
    }
    for (size_t i = 0; old && i < old->permission_count; i++) {
        if (!authfile_find_range(role, &old->permissions[i])) {
            authfile_plan_revoke(p->revocations, name, &old->permissions[i]);
        }
    }
}

/* ---- users ---- */

static void authfile_set_secret(struct arena *a, const struct authfile_user *u,
                                char **password, char **hash)
{
    if (u->login == AUTHFILE_PASSWORD) {
        *password = u->secret;
    } else if (u->login == AUTHFILE_HASH) {
        struct buf text = BUF_INIT(SIZE_MAX);
        text_base64(&text, slice_str(u->secret));
        *hash = authfile_text(a, buf_slice(&text));
        buf_release(&text);
    }
}

static void authfile_plan_login(struct planner *p,
                                const struct authfile_user *old,
                                const struct authfile_user *u)
{
    char *name = u->name.text;
    if (old == NULL) {
        Pb__AuthUserAddRequest *r = authfile_add_step(
            p, ENTRY_AUTH_USER_ADD, &pb__auth_user_add_request__descriptor,
            "add user", name);
        r->name = name;
        r->options = arena_alloc(p->arena, sizeof *r->options);
        pb__user_add_options__init(r->options);
        r->options->no_password = u->login == AUTHFILE_NO_PASSWORD;
        authfile_set_secret(p->arena, u, &r->password, &r->hashedpassword);
    } else if ((u->login == AUTHFILE_HASH &&
                strcmp(u->secret, old->secret) != 0) ||
               (u->login == AUTHFILE_PASSWORD &&
                auth_check_password(u->secret, old->secret) != 0)) {
        Pb__AuthUserChangePasswordRequest *r = authfile_add_step(
            p, ENTRY_AUTH_USER_CHANGE_PASSWORD,
            &pb__auth_user_change_password_request__descriptor,
            "change the password of user", name);
        r->name = name;
        authfile_set_secret(p->arena, u, &r->password, &r->hashedpassword);
    }
}

static void authfile_plan_user_roles(struct planner *p,
                                     const struct authfile_user *old,
                                     const struct authfile_user *u)
{
    struct arena *a = p->arena;
    char *name = u->name.text;
    for (size_t i = 0; i < u->role_count; i++) {
        char *role = u->roles[i].text;
        if (old == NULL || !AUTHFILE_FIND(old->roles, old->role_count, role)) {
            Pb__AuthUserGrantRoleRequest *r = authfile_add_step(
                p, ENTRY_AUTH_USER_GRANT_ROLE,
                &pb__auth_user_grant_role_request__descriptor,
                arena_printf(a, "grant role %s to user",
                             authfile_quote(a, slice_str(role))),
                name);
            r->user = name;
            r->role = role;
        }
    }
    for (size_t i = 0; old && i < old->role_count; i++) {
        char *role = old->roles[i].text;
        if (!AUTHFILE_FIND(u->roles, u->role_count, role)) {
            Pb__AuthUserRevokeRoleRequest *r = authfile_add_step(
                p->revocations, ENTRY_AUTH_USER_REVOKE_ROLE,
                &pb__auth_user_revoke_role_request__descriptor,
                arena_printf(a, "revoke role %s from user",
                             authfile_quote(a, slice_str(role))),
                name);
            r->name = name;
            r->role = role;
        }
    }
}

/* ---- the whole file ---- */

static void authfile_plan_prune(struct planner *p, const struct authfile *now,
                                const struct authfile *f)
{
    for (size_t i = 0; i < now->user_count; i++) {
        char *name = now->users[i].name.text;
        if (!authfile_find_user(f, name)) {
            Pb__AuthUserDeleteRequest *r = authfile_add_step(
                p, ENTRY_AUTH_USER_DELETE,
                &pb__auth_user_delete_request__descriptor, "delete user", name);
            r->name = name;
        }
    }
    for (size_t i = 0; i < now->role_count; i++) {
        char *name = now->roles[i].name.text;
        if (!AUTHFILE_FIND(f->roles, f->role_count, name)) {
            Pb__AuthRoleDeleteRequest *r = authfile_add_step(
                p, ENTRY_AUTH_ROLE_DELETE,
                &pb__auth_role_delete_request__descriptor, "delete role", name);
            r->role = name;
        }
    }
}

static int authfile_check_lockout(const struct authfile *now,
                                  const struct authfile_goal *goal,
                                  const char *name, struct buf *why)
{
    const struct authfile_user *old = authfile_find_user(now, name),
                               *u = authfile_find_user(goal->file, name);
    bool is_locked_out =
        u ? !AUTHFILE_FIND(u->roles, u->role_count, AUTH_ROOT) : goal->prunes;
    return old && is_locked_out
               ? authfile_fail(
                     why, u ? &u->name : &old->name,
                     "would be locked out; list this user with the role root")
               : 0;
}

static int authfile_check_goal(const struct authfile *now,
                               const struct authfile_goal *goal,
                               struct buf *why)
{
    for (size_t i = 0; i < goal->file->user_count; i++) {
        const struct authfile_user *u = &goal->file->users[i],
                                   *old = authfile_find_user(now, u->name.text);
        if (old == NULL && u->login == AUTHFILE_UNCHANGED) {
            return authfile_fail(why, &u->name,
                                 "is a new user, and needs password-file, "
                                 "password-env, password-hash or no-password");
        }
        if (old && u->login != AUTHFILE_UNCHANGED &&
            (u->login == AUTHFILE_NO_PASSWORD) !=
                (old->login == AUTHFILE_NO_PASSWORD)) {
            return authfile_fail(why, &u->name,
                                 "exists with a different no-password setting, "
                                 "which cannot be changed");
        }
    }
    int err = authfile_check_lockout(now, goal, AUTH_ROOT, why);
    return err ? err : authfile_check_lockout(now, goal, goal->caller, why);
}

int authfile_plan(struct arena *a, const struct authfile *now,
                  const struct authfile_goal *goal,
                  struct authfile_step **ret_first, struct buf *why)
{
    const struct authfile *f = goal->file;
    struct authfile_step *revoked = NULL, *last = NULL;
    struct planner revocations = {a, &revoked}, at_end = {a, &last};
    struct planner p = {a, ret_first, &revocations};
    int err = authfile_check_goal(now, goal, why);
    if (err) {
        return err;
    }
    const struct authfile_user *root = authfile_find_user(f, AUTH_ROOT);
    if (root && !now->has_root_role && !authfile_find_user(now, AUTH_ROOT)) {
        authfile_plan_role(&p, NULL, &(struct authfile_role){root->name});
    }
    for (size_t i = 0; i < f->role_count; i++) {
        const struct authfile_role *r = &f->roles[i];
        authfile_plan_role(
            &p, AUTHFILE_FIND(now->roles, now->role_count, r->name.text), r);
    }
    for (size_t i = 0; i < f->user_count; i++) {
        const struct authfile_user *u = &f->users[i],
                                   *old = authfile_find_user(now, u->name.text);
        bool is_caller = old && strcmp(u->name.text, goal->caller) == 0;
        authfile_plan_login(is_caller ? &at_end : &p, old, u);
        authfile_plan_user_roles(&p, old, u);
    }
    if (goal->prunes) {
        authfile_plan_prune(&revocations, now, f);
    }
    *revocations.next = last;
    *p.next = revoked;
    return 0;
}
