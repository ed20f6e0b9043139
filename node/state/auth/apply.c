/* Applies entries that change or read users, roles and permissions. */
#include <stdlib.h>

#include "auth/internal.h"
#include "base/endian.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/text.h"

enum { FIELDS = 5, READWRITE = 2 };

/* The entry that is being applied. All fields of these requests are strings or
 * messages with the field numbers 1 to 4. */
struct task {
    struct auth *a;
    const struct auth_caller *who;
    struct slice fields[FIELDS];
    bool has_permission; /* the permission is present, even if it is empty */
    uint64_t index;
    uint64_t now_ms;
    struct buf *body;
};

static int auth_apply_read_fields(struct slice message, struct task *t)
{
    struct proto_field f;
    int more;
    while ((more = proto_next(&message, &f)) > 0) {
        if (f.number < FIELDS && f.wire == PROTO_BYTES) {
            t->fields[f.number] = f.bytes;
            t->has_permission |=
                f.number == AUTH_ROLE_GRANT_PERMISSION_REQUEST_PERM;
        }
    }
    return more;
}

/* ---- rows ---- */

void auth_save_revision(struct auth *a)
{
    uint8_t bytes[8];
    a->revision++;
    put_be64(bytes, a->revision);
    if (a->db) {
        kvdb_stage_put(a->db, KVDB_AUTH, slice_str("authRevision"),
                       slice_of(bytes, sizeof bytes));
    }
}

/* Drops the cached permissions of all users, after a role has changed. */
static void drop_all_spans(struct auth *a)
{
    for (size_t i = 0; i < a->users.count; i++) {
        auth_spans_drop(auth_user_of(a->users.list[i]));
    }
}

static int save_row(struct auth *a, struct auth_table *table, struct buf *row)
{
    int err = auth_table_put(a, table, buf_slice(row));
    if (err == 0) {
        auth_save_revision(a);
        drop_all_spans(a);
    }
    buf_release(row);
    return err;
}

/* The fields of a user's row. etcd writes the options even if they are empty.
 */
struct user_fields {
    struct slice name;
    struct slice hash;
    struct slice *roles;
    size_t role_count;
    struct slice options;
};

static struct buf user_row(const struct user_fields *f)
{
    struct buf row = BUF_INIT(AUTH_ROW_BYTES_MAX);
    proto_add_bytes(&row, USER_NAME, f->name);
    proto_add_bytes(&row, USER_PASSWORD, f->hash);
    for (size_t i = 0; i < f->role_count; i++) {
        proto_add_message(&row, USER_ROLES, f->roles[i]);
    }
    proto_add_message(&row, USER_OPTIONS, f->options);
    return row;
}

static struct user_fields fields_of(const struct auth_user *u)
{
    return (struct user_fields){
        .name = u->row.name,
        .hash = u->hash,
        .roles = u->roles,
        .role_count = u->role_count,
        .options = u->options,
    };
}

static int put_user(struct auth *a, const struct user_fields *f)
{
    struct buf row = user_row(f);
    return save_row(a, &a->users, &row);
}

/* ---- enabling and disabling ---- */

static void save_state(struct auth *a, bool is_on)
{
    uint8_t byte = is_on;
    a->is_on = is_on;
    a->enable_count += is_on;
    if (a->db) {
        kvdb_stage_put(a->db, KVDB_AUTH, slice_str("authEnabled"),
                       slice_of(&byte, 1));
    }
}

static int auth_apply_enable(struct task *t)
{
    struct auth *a = t->a;
    if (a->is_on) {
        return 0;
    }
    const struct auth_user *root = auth_user_find(a, slice_str(AUTH_ROOT));
    if (root == NULL || !root->is_admin) {
        return root ? ERR_NO_ROOT_ROLE : ERR_NO_ROOT_USER;
    }
    save_state(a, true);
    return 0;
}

static int disable(struct task *t)
{
    if (t->a->is_on) {
        save_state(t->a, false);
        auth_save_revision(t->a);
        auth_tokens_drop(t->a, (struct slice){NULL, 0});
    }
    return 0;
}

static int auth_apply_status(struct task *t)
{
    proto_add_u64(t->body, AUTH_STATUS_RESPONSE_ENABLED, t->a->is_on);
    proto_add_u64(t->body, AUTH_STATUS_RESPONSE_AUTH_REVISION, t->a->revision);
    return 0;
}

/* Applies an Authenticate request. The member that proposed it has checked the
 * password. */
static int auth_apply_log_in(struct task *t)
{
    struct slice hash;
    struct slice user = t->fields[INTERNAL_AUTHENTICATE_REQUEST_NAME];
    int err = auth_get_hash(t->a, user, &hash);
    if (err) {
        return err == ERR_NO_PASSWORD ? ERR_BAD_LOGIN : err;
    }
    if (t->a->scheme.kind != AUTH_SIMPLE) {
        return t->a->scheme.kind == AUTH_SIGNED ? 0 : ERR_BAD_LOGIN;
    }
    struct buf token = BUF_INIT(1 << 10);
    auth_token_add(t->a, user,
                   t->fields[INTERNAL_AUTHENTICATE_REQUEST_SIMPLE_TOKEN],
                   t->index, t->now_ms, &token);
    proto_add_bytes(t->body, AUTHENTICATE_RESPONSE_TOKEN, buf_slice(&token));
    buf_release(&token);
    return 0;
}

/* ---- users ---- */

/* Hashes a password that an entry of etcd 3.4 contains as plain text; every
 * member creates a hash of its own. As in etcd 3.4, only the first
 * AUTH_PASSWORD_BYTES_MAX bytes are used. */
static int hash_plain(const struct auth *a, struct slice password,
                      struct buf *ret_hash)
{
    char hash[AUTH_HASH_SIZE];
    size_t size = password.size < AUTH_PASSWORD_BYTES_MAX
                      ? password.size
                      : AUTH_PASSWORD_BYTES_MAX;
    char *text = mem_printf("%.*s", (int)size, (const char *)password.data);
    int err = auth_hash_password(text, a->scheme.bcrypt_cost, hash);
    free(text);
    buf_append_str(ret_hash, err ? "" : hash);
    return err ? ERR_NO_PASSWORD : 0;
}

/* Decodes the hash, which a request has as base64. */
static int read_hash(const struct auth *a, struct slice hash,
                     struct slice password, struct buf *ret_hash)
{
    if (hash.size == 0 && password.size) {
        return hash_plain(a, password, ret_hash);
    }
    return text_parse_base64(hash, ret_hash) ? ERR_NO_PASSWORD : 0;
}

static int user_add(struct task *t)
{
    struct slice name = t->fields[AUTH_USER_ADD_REQUEST_NAME];
    if (name.size == 0) {
        return ERR_USER_EMPTY;
    }
    if (auth_user_find(t->a, name)) {
        return ERR_USER_EXISTS;
    }
    struct buf hash = BUF_INIT(1 << 20);
    struct user_fields f = {
        .name = name, .options = t->fields[AUTH_USER_ADD_REQUEST_OPTIONS]};
    int err =
        auth_says_no_password(f.options)
            ? 0
            : read_hash(t->a, t->fields[AUTH_USER_ADD_REQUEST_HASHED_PASSWORD],
                        t->fields[AUTH_USER_ADD_REQUEST_PASSWORD], &hash);
    f.hash = buf_slice(&hash);
    err = err ? err : put_user(t->a, &f);
    buf_release(&hash);
    return err;
}

static int user_delete(struct task *t)
{
    struct auth *a = t->a;
    struct slice name = t->fields[AUTH_USER_DELETE_REQUEST_NAME];
    if (a->is_on && slice_eq_str(name, AUTH_ROOT)) {
        return ERR_BAD_AUTH_CHANGE;
    }
    if (!auth_user_find(a, name)) {
        return ERR_USER_NOT_FOUND;
    }
    auth_table_remove(a, &a->users, name);
    auth_save_revision(a);
    auth_tokens_drop(a, name);
    return 0;
}

static int change_password(struct task *t)
{
    struct slice name = t->fields[AUTH_USER_CHANGE_PASSWORD_REQUEST_NAME];
    const struct auth_user *u = auth_user_find(t->a, name);
    if (u == NULL) {
        return ERR_USER_NOT_FOUND;
    }
    struct buf hash = BUF_INIT(1 << 20);
    struct user_fields f = fields_of(u);
    int err =
        u->has_no_password
            ? 0
            : read_hash(
                  t->a,
                  t->fields[AUTH_USER_CHANGE_PASSWORD_REQUEST_HASHED_PASSWORD],
                  t->fields[AUTH_USER_CHANGE_PASSWORD_REQUEST_PASSWORD], &hash);
    f.hash = buf_slice(&hash);
    err = err ? err : put_user(t->a, &f);
    buf_release(&hash);
    if (err == 0) {
        auth_tokens_drop(t->a, name);
    }
    return err;
}

static int compare_names(const void *a, const void *b)
{
    return slice_cmp(*(const struct slice *)a, *(const struct slice *)b);
}

static int grant_role(struct task *t)
{
    struct auth *a = t->a;
    struct slice role = t->fields[AUTH_USER_GRANT_ROLE_REQUEST_ROLE];
    const struct auth_user *u =
        auth_user_find(a, t->fields[AUTH_USER_GRANT_ROLE_REQUEST_USER]);
    if (u == NULL) {
        return ERR_USER_NOT_FOUND;
    }
    if (!slice_eq_str(role, AUTH_ROOT) && !auth_role_find(a, role)) {
        return ERR_ROLE_NOT_FOUND;
    }
    if (auth_user_has(u, role)) {
        return 0;
    }
    struct user_fields f = fields_of(u);
    f.roles = mem_alloc((u->role_count + 1) * sizeof *f.roles);
    memcpy(f.roles, u->roles, u->role_count * sizeof *f.roles);
    f.roles[f.role_count++] = role;
    qsort(f.roles, f.role_count, sizeof *f.roles, compare_names);
    int err = put_user(a, &f);
    free(f.roles);
    return err;
}

/* The user's fields without a role. The caller frees the list of roles. */
static struct user_fields without_role(const struct auth_user *u,
                                       struct slice role)
{
    struct user_fields f = fields_of(u);
    f.roles = mem_alloc((u->role_count + 1) * sizeof *f.roles);
    f.role_count = 0;
    for (size_t i = 0; i < u->role_count; i++) {
        if (!slice_eq(u->roles[i], role)) {
            f.roles[f.role_count++] = u->roles[i];
        }
    }
    return f;
}

static int revoke_role(struct task *t)
{
    struct auth *a = t->a;
    struct slice name = t->fields[AUTH_USER_REVOKE_ROLE_REQUEST_NAME];
    struct slice role = t->fields[AUTH_USER_REVOKE_ROLE_REQUEST_ROLE];
    if (a->is_on && slice_eq_str(name, AUTH_ROOT) &&
        slice_eq_str(role, AUTH_ROOT)) {
        return ERR_BAD_AUTH_CHANGE;
    }
    const struct auth_user *u = auth_user_find(a, name);
    if (u == NULL || !auth_user_has(u, role)) {
        return u ? ERR_ROLE_NOT_GRANTED : ERR_USER_NOT_FOUND;
    }
    struct user_fields f = without_role(u, role);
    int err = put_user(a, &f);
    free(f.roles);
    return err;
}

static int user_get(struct task *t)
{
    struct slice name = t->fields[AUTH_USER_GET_REQUEST_NAME];
    int err = auth_check_admin(t->a, t->who);
    if (err && !slice_eq(name, t->who->user)) {
        return err;
    }
    const struct auth_user *u = auth_user_find(t->a, name);
    if (u == NULL) {
        return ERR_USER_NOT_FOUND;
    }
    for (size_t i = 0; i < u->role_count; i++) {
        proto_add_message(t->body, AUTH_USER_GET_RESPONSE_ROLES, u->roles[i]);
    }
    return 0;
}

static int add_names(struct task *t, const struct auth_table *table,
                     uint32_t field)
{
    for (size_t i = 0; i < table->count; i++) {
        proto_add_message(t->body, field, table->list[i]->name);
    }
    return 0;
}

static int user_list(struct task *t)
{
    return add_names(t, &t->a->users, AUTH_USER_LIST_RESPONSE_USERS);
}

/* ---- roles ---- */

static int role_list(struct task *t)
{
    return add_names(t, &t->a->roles, AUTH_ROLE_LIST_RESPONSE_ROLES);
}

static int role_add(struct task *t)
{
    struct slice name = t->fields[AUTH_ROLE_ADD_REQUEST_NAME];
    if (name.size == 0) {
        return ERR_ROLE_EMPTY;
    }
    if (auth_role_find(t->a, name)) {
        return ERR_ROLE_EXISTS;
    }
    struct buf row = BUF_INIT(AUTH_ROW_BYTES_MAX);
    proto_add_bytes(&row, ROLE_NAME, name);
    return save_row(t->a, &t->a->roles, &row);
}

/* Deletes a role and removes it from all users, with a single increment of the
 * revision. */
static int role_delete(struct task *t)
{
    struct auth *a = t->a;
    struct slice role = t->fields[AUTH_ROLE_DELETE_REQUEST_ROLE];
    if (a->is_on && slice_eq_str(role, AUTH_ROOT)) {
        return ERR_BAD_AUTH_CHANGE;
    }
    if (!auth_role_find(a, role)) {
        return ERR_ROLE_NOT_FOUND;
    }
    auth_table_remove(a, &a->roles, role);
    for (size_t i = 0; i < a->users.count; i++) {
        const struct auth_user *u = auth_user_of(a->users.list[i]);
        if (auth_user_has(u, role)) {
            struct user_fields f = without_role(u, role);
            struct buf row = user_row(&f);
            auth_table_put(a, &a->users, buf_slice(&row));
            buf_release(&row);
            free(f.roles);
        }
    }
    auth_save_revision(a);
    drop_all_spans(a);
    return 0;
}

static void add_permission(struct buf *to, uint32_t field,
                           const struct auth_permission *p)
{
    size_t mark;
    proto_begin(to, field, &mark);
    proto_add_u64(to, PERMISSION_PERM_TYPE, p->type);
    proto_add_bytes(to, PERMISSION_KEY, p->key);
    proto_add_bytes(to, PERMISSION_RANGE_END, p->end);
    proto_end(to, mark);
}

static int role_get(struct task *t)
{
    struct slice name = t->fields[AUTH_ROLE_GET_REQUEST_ROLE];
    const struct auth_user *own = auth_user_find(t->a, t->who->user);
    int err = auth_check_admin(t->a, t->who);
    if (err && !(own && auth_user_has(own, name))) {
        return err;
    }
    const struct auth_role *r = auth_role_find(t->a, name);
    static const struct auth_permission all = {.type = READWRITE,
                                               .end = {(const uint8_t *)"", 1}};
    if (r == NULL) {
        return ERR_ROLE_NOT_FOUND;
    }
    if (slice_eq_str(name, AUTH_ROOT)) {
        add_permission(t->body, AUTH_ROLE_GET_RESPONSE_PERM, &all);
        return 0;
    }
    for (size_t i = 0; i < r->count; i++) {
        add_permission(t->body, AUTH_ROLE_GET_RESPONSE_PERM,
                       &r->permissions[i]);
    }
    return 0;
}

static bool is_range(const struct auth_permission *p)
{
    bool is_open = p->end.size == 1 && p->end.data[0] == 0;
    return p->key.size &&
           (p->end.size == 0 || is_open || slice_cmp(p->key, p->end) < 0);
}

void auth_accept_any_range(struct auth *a, bool is_on)
{
    a->accepts_any_range = is_on;
}

static bool auth_apply_is_same(const struct auth_permission *a,
                               const struct auth_permission *b)
{
    return slice_eq(a->key, b->key) && slice_eq(a->end, b->end);
}

/* The index of the first permission for `key`, or with `is_end` of the first
 * one for a greater key. */
static size_t find_permission(const struct auth_role *r, struct slice key,
                              bool is_end)
{
    size_t at = 0;
    while (at < r->count &&
           slice_cmp(r->permissions[at].key, key) < (is_end ? 1 : 0)) {
        at++;
    }
    return at;
}

/* Replaces only the first permission for the key, if it has the same end. A
 * later one with the same range stays beside the new one. etcd does the same,
 * and members must agree on the permissions of a role. */
static int grant_permission(struct task *t)
{
    struct auth_permission p = {0};
    if (!t->has_permission) {
        return ERR_RIGHT_MISSING;
    }
    if (auth_read_permission(t->fields[AUTH_ROLE_GRANT_PERMISSION_REQUEST_PERM],
                             &p) ||
        !(is_range(&p) || t->a->accepts_any_range)) {
        return ERR_BAD_AUTH_CHANGE;
    }
    const struct auth_role *r = auth_role_find(
        t->a, t->fields[AUTH_ROLE_GRANT_PERMISSION_REQUEST_NAME]);
    if (r == NULL) {
        return ERR_ROLE_NOT_FOUND;
    }
    size_t at = find_permission(r, p.key, false);
    bool replaces =
        at < r->count && auth_apply_is_same(&r->permissions[at], &p);
    at = replaces ? at : find_permission(r, p.key, true);
    /* The others are copied as they are, because a role may have thousands. */
    const uint8_t *before =
        slice_end(at ? r->permissions[at - 1].encoded : r->row.name);
    const uint8_t *after =
        replaces ? slice_end(r->permissions[at].encoded) : before;
    struct slice all = r->row.bytes;
    struct buf row = BUF_INIT(AUTH_ROW_BYTES_MAX);
    buf_append(&row, all.data, (size_t)(before - all.data));
    add_permission(&row, ROLE_KEY_PERMISSION, &p);
    buf_append(&row, after, (size_t)(slice_end(all) - after));
    return save_row(t->a, &t->a->roles, &row);
}

static int revoke_permission(struct task *t)
{
    const struct auth_role *r = auth_role_find(
        t->a, t->fields[AUTH_ROLE_REVOKE_PERMISSION_REQUEST_ROLE]);
    const struct auth_permission revoked = {
        .key = t->fields[AUTH_ROLE_REVOKE_PERMISSION_REQUEST_KEY],
        .end = t->fields[AUTH_ROLE_REVOKE_PERMISSION_REQUEST_RANGE_END]};
    if (r == NULL) {
        return ERR_ROLE_NOT_FOUND;
    }
    size_t kept = 0;
    struct buf row = BUF_INIT(AUTH_ROW_BYTES_MAX);
    proto_add_bytes(&row, ROLE_NAME, r->row.name);
    for (size_t i = 0; i < r->count; i++) {
        if (!auth_apply_is_same(&r->permissions[i], &revoked)) {
            add_permission(&row, ROLE_KEY_PERMISSION, &r->permissions[i]);
            kept++;
        }
    }
    if (kept == r->count) {
        buf_release(&row);
        return ERR_RIGHT_NOT_GRANTED;
    }
    return save_row(t->a, &t->a->roles, &row);
}

/* ---- auth_apply() ---- */

static const struct {
    uint32_t kind;
    bool is_open; /* allowed for users without the role root */
    int (*run)(struct task *t);
} kinds[] = {
    {ENTRY_AUTH_ENABLE, false, auth_apply_enable},
    {ENTRY_AUTH_DISABLE, false, disable},
    {ENTRY_AUTHENTICATE, true, auth_apply_log_in},
    {ENTRY_AUTH_STATUS, true, auth_apply_status},
    {ENTRY_AUTH_USER_ADD, false, user_add},
    {ENTRY_AUTH_USER_DELETE, false, user_delete},
    {ENTRY_AUTH_USER_GET, true, user_get},
    {ENTRY_AUTH_USER_CHANGE_PASSWORD, false, change_password},
    {ENTRY_AUTH_USER_GRANT_ROLE, false, grant_role},
    {ENTRY_AUTH_USER_REVOKE_ROLE, false, revoke_role},
    {ENTRY_AUTH_USER_LIST, false, user_list},
    {ENTRY_AUTH_ROLE_LIST, false, role_list},
    {ENTRY_AUTH_ROLE_ADD, false, role_add},
    {ENTRY_AUTH_ROLE_DELETE, false, role_delete},
    {ENTRY_AUTH_ROLE_GET, true, role_get},
    {ENTRY_AUTH_ROLE_GRANT_PERMISSION, false, grant_permission},
    {ENTRY_AUTH_ROLE_REVOKE_PERMISSION, false, revoke_permission},
};

bool auth_needs_admin(uint32_t kind)
{
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        if (kinds[i].kind == kind) {
            return !kinds[i].is_open;
        }
    }
    return false;
}

int auth_apply(struct auth *a, uint32_t kind, struct slice message,
               const struct auth_caller *who, uint64_t index, uint64_t now_ms,
               struct buf *body)
{
    struct task t = {
        .a = a, .who = who, .index = index, .now_ms = now_ms, .body = body};
    if (auth_apply_read_fields(message, &t)) {
        return ERR_INVALID;
    }
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        if (kinds[i].kind == kind) {
            int err = kinds[i].is_open ? 0 : auth_check_admin(a, who);
            return err ? err : kinds[i].run(&t);
        }
    }
    return ERR_INVALID;
}
