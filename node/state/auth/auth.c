/* Loads users and roles from the store, and checks permissions. */
#include "auth/auth.h"

#include <stdlib.h>

#include "auth/internal.h"
#include "auth/jwt.h"
#include "base/endian.h"
#include "base/err.h"
#include "base/mem.h"

enum { TOKEN_TTL_MS = 300000, BCRYPT_COST = 10 };

struct auth *auth_new(const struct auth_tokens *tokens)
{
    struct auth *a = mem_zalloc(sizeof *a);
    a->revision = 1;
    a->scheme = *tokens;
    a->scheme.ttl_ms = tokens->ttl_ms ? tokens->ttl_ms : TOKEN_TTL_MS;
    a->scheme.bcrypt_cost =
        tokens->bcrypt_cost ? tokens->bcrypt_cost : BCRYPT_COST;
    list_init(&a->token_order);
    auth_tables_init(a);
    return a;
}

void auth_free(struct auth *a)
{
    if (a) {
        auth_tokens_drop(a, (struct slice){NULL, 0});
        table_release(&a->tokens);
        auth_table_clear(&a->users);
        auth_table_clear(&a->roles);
        jwt_unref(a->scheme.jwt);
        free(a);
    }
}

/* ---- the store ---- */

static int load_user(void *ctx, struct slice key, struct slice value)
{
    struct auth *a = ctx;
    return auth_table_load(&a->users, value);
}

static int load_role(void *ctx, struct slice key, struct slice value)
{
    struct auth *a = ctx;
    return auth_table_load(&a->roles, value);
}

static int load_number(void *ctx, struct slice key, struct slice value)
{
    struct auth *a = ctx;
    if (slice_eq_str(key, "authEnabled")) {
        a->is_on = value.size == 1 && value.data[0] == 1;
        a->enable_count += a->is_on;
    } else if (slice_eq_str(key, "authRevision")) {
        if (value.size != 8) {
            return ERR_CORRUPT;
        }
        a->revision = get_be64(value.data);
    }
    return 0;
}

int auth_load(struct auth *a, struct kvdb *db)
{
    a->db = db;
    a->is_on = false;
    a->revision = 0;
    struct auth_table users_before = a->users;
    a->users.list = NULL;
    a->users.count = 0;
    auth_table_clear(&a->roles);
    int err = kvdb_each(db, KVDB_AUTH, load_number, a);
    if (err == 0 && a->revision == 0) {
        auth_save_revision(a); /* etcd's first revision is 1, too */
    }
    err = err ? err : kvdb_each(db, KVDB_AUTH_USERS, load_user, a);
    /* A snapshot skips the entries that would have revoked tokens. */
    auth_tokens_drop_changed(a, &users_before);
    auth_table_clear(&users_before);
    return err ? err : kvdb_each(db, KVDB_AUTH_ROLES, load_role, a);
}

void auth_each_row(const struct auth *a,
                   void (*visit)(void *ctx, bool is_user, struct slice name,
                                 struct slice row),
                   void *ctx)
{
    for (size_t i = 0; i < a->users.count; i++) {
        visit(ctx, true, a->users.list[i]->name, a->users.list[i]->bytes);
    }
    for (size_t i = 0; i < a->roles.count; i++) {
        visit(ctx, false, a->roles.list[i]->name, a->roles.list[i]->bytes);
    }
}

bool auth_is_on(const struct auth *a)
{
    return a->is_on;
}

uint64_t auth_enable_count(const struct auth *a)
{
    return a->enable_count;
}

uint64_t auth_revision(const struct auth *a)
{
    return a->revision;
}

/* ---- authorization ---- */

int auth_check_known(const struct auth *a, const struct auth_caller *who)
{
    return a->is_on && who->user.size == 0 ? ERR_USER_EMPTY : 0;
}

int auth_check_admin(const struct auth *a, const struct auth_caller *who)
{
    int err = auth_check_known(a, who);
    if (!a->is_on || err) {
        return err;
    }
    const struct auth_user *u = auth_user_find(a, who->user);
    return u == NULL ? ERR_USER_NOT_FOUND : u->is_admin ? 0 : ERR_DENIED;
}

int auth_check_keys(const struct auth *a, const struct auth_caller *who,
                    enum auth_right right, struct slice key, struct slice end)
{
    if (!a->is_on) {
        return 0;
    }
    if (who->revision == 0) {
        return ERR_USER_EMPTY;
    }
    if (who->revision < a->revision) {
        return ERR_OLD_RIGHTS;
    }
    struct auth_user *u = auth_user_find(a, who->user);
    return u && (u->is_admin || auth_covers(a, u, right, key, end))
               ? 0
               : ERR_DENIED;
}

int auth_get_hash(const struct auth *a, struct slice user,
                  struct slice *ret_hash)
{
    if (!a->is_on) {
        return ERR_AUTH_OFF;
    }
    const struct auth_user *u = auth_user_find(a, user);
    if (u == NULL) {
        return ERR_BAD_LOGIN;
    }
    if (u->has_no_password) {
        return ERR_NO_PASSWORD;
    }
    *ret_hash = u->hash;
    return 0;
}

int auth_get_secret(const struct auth *a, struct slice role,
                    struct slice *ret_secret)
{
    const struct auth_role *r = auth_role_find(a, role);
    if (r == NULL) {
        return ERR_ROLE_NOT_FOUND;
    }
    if (r->count != 1) {
        return ERR_RIGHT_MISSING;
    }
    *ret_secret = r->permissions[0].key;
    return 0;
}

struct slice auth_prefix_end(struct slice prefix, uint8_t *to)
{
    size_t size = prefix.size;
    while (size && prefix.data[size - 1] == UINT8_MAX) {
        size--;
    }
    if (size == 0) {
        return slice_of("", 1);
    }
    memcpy(to, prefix.data, size);
    to[size - 1]++;
    return slice_of(to, size);
}

void auth_each_writable_prefix(const struct auth *a,
                               void (*visit)(void *ctx, struct slice prefix),
                               void *ctx)
{
    struct buf end = BUF_INIT(SIZE_MAX);
    for (size_t i = 0; i < a->roles.count; i++) {
        const struct auth_role *r = auth_role_of(a->roles.list[i]);
        for (size_t k = 0; k < r->count; k++) {
            const struct auth_permission *p = &r->permissions[k];
            bool may_write = p->type == 1 || p->type == 2;
            if (may_write && p->key.size &&
                buf_reserve(&end, p->key.size) == 0 &&
                slice_eq(p->end, auth_prefix_end(p->key, end.data))) {
                visit(ctx, p->key);
            }
        }
    }
    buf_release(&end);
}
