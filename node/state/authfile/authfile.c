/* The sorted lists of a struct authfile, and how a member's state becomes one.
 */
#include <stdlib.h>

#include "base/mem.h"
#include "internal.h"

const char *const authfile_access_names[4] = {"", "read", "write", "readwrite"};

char *authfile_text(struct arena *a, struct slice s)
{
    char *text = arena_zalloc(a, s.size + 1);
    return s.size ? memcpy(text, s.data, s.size) : text;
}

const char *authfile_quote(struct arena *a, struct slice s)
{
    struct buf quoted = BUF_INIT(SIZE_MAX);
    text_quote(&quoted, s);
    const char *text = authfile_text(a, buf_slice(&quoted));
    buf_release(&quoted);
    return text;
}

int authfile_fail(struct buf *why, const struct authfile_name *name,
                  const char *reason)
{
    if (name->line) {
        buf_printf(why, "line %zu: ", name->line);
    }
    text_quote(why, slice_str(name->text));
    buf_printf(why, " %s", reason);
    return ERR_INVALID;
}

/* ---- lists ---- */

/* The capacity is the next power of two. */
void *authfile_grow(struct arena *a, void *list, size_t count, size_t size)
{
    if (count & (count - 1)) {
        return list;
    }
    void *larger = arena_zalloc(a, (count ? 2 * count : 1) * size);
    return count ? memcpy(larger, list, count * size) : larger;
}

void *authfile_find(const void *list, size_t count, size_t size,
                    const char *name)
{
    return count ? bsearch(&name, list, count, size, text_order) : NULL;
}

struct authfile_user *authfile_find_user(const struct authfile *f,
                                         const char *name)
{
    return AUTHFILE_FIND(f->users, f->user_count, name);
}

int authfile_compare_ranges(const void *a, const void *b)
{
    const struct authfile_permission *x = a, *y = b;
    int order = slice_cmp(x->key, y->key);
    return order ? order : slice_cmp(x->end, y->end);
}

static void authfile_sort_names(void *list, size_t count, size_t size)
{
    if (count) {
        qsort(list, count, size, text_order);
    }
}

static void authfile_merge_permissions(struct authfile_role *r)
{
    if (r->permission_count == 0) {
        return;
    }
    struct authfile_permission *last = r->permissions;
    qsort(last, r->permission_count, sizeof *last, authfile_compare_ranges);
    for (size_t i = 1; i < r->permission_count; i++) {
        struct authfile_permission p = r->permissions[i];
        p.shares_key = slice_eq(p.key, last->key);
        last->shares_key |= p.shares_key;
        if (authfile_compare_ranges(&p, last) == 0) {
            last->access |= p.access;
        } else {
            *++last = p;
        }
    }
    r->permission_count = (size_t)(last - r->permissions) + 1;
}

void authfile_sort(struct authfile *f)
{
    authfile_sort_names(f->users, f->user_count, sizeof *f->users);
    authfile_sort_names(f->roles, f->role_count, sizeof *f->roles);
    for (size_t i = 0; i < f->user_count; i++) {
        struct authfile_user *u = &f->users[i];
        authfile_sort_names(u->roles, u->role_count, sizeof *u->roles);
    }
    for (size_t i = 0; i < f->role_count; i++) {
        authfile_merge_permissions(&f->roles[i]);
    }
}

const char *authfile_range_field(const struct authfile_permission *p,
                                 struct slice *ret_key, struct slice *ret_end)
{
    const struct slice zero = slice_of("", 1), none = slice_str("");
    uint8_t *end = mem_alloc(p->key.size + 1);
    bool is_prefix = slice_eq(p->end, auth_prefix_end(p->key, end));
    bool is_open = slice_eq(p->end, zero);
    bool is_all = is_open && (p->key.size == 0 || slice_eq(p->key, zero));
    free(end);
    *ret_key = is_all ? none : p->key;
    *ret_end = is_prefix || is_open ? none : p->end;
    return is_prefix || is_all ? "prefix" : is_open ? "from-key" : "key";
}

/* ---- a member's state ---- */

struct listing {
    struct arena *arena;
    struct slice hidden_prefix;
    Pbu__ListResponse *list;
};

static void authfile_list_row(void *ctx, bool is_user, struct slice name,
                              struct slice row)
{
    const struct listing *l = ctx;
    Pbu__ListResponse *r = l->list;
    if (is_user) {
        *AUTHFILE_APPEND(l->arena, r->users, r->n_users) = proto_binary(row);
    } else if (!slice_starts(name, l->hidden_prefix)) {
        *AUTHFILE_APPEND(l->arena, r->roles, r->n_roles) = proto_binary(row);
    }
}

void authfile_list(struct arena *a, const struct auth *auth,
                   const char *hidden_prefix, Pbu__ListResponse *ret)
{
    pbu__list_response__init(ret);
    ret->enabled = auth_is_on(auth);
    auth_each_row(auth, authfile_list_row,
                  &(struct listing){a, slice_str(hidden_prefix), ret});
}

static bool authfile_decode_user(struct arena *a, ProtobufCBinaryData row,
                                 struct authfile *f)
{
    Pb__User *m = pb__user__unpack(NULL, row.len, row.data);
    if (m == NULL) {
        return false;
    }
    struct authfile_user *u = AUTHFILE_APPEND(a, f->users, f->user_count);
    u->name.text = authfile_text(a, proto_slice(m->name));
    u->secret = authfile_text(a, proto_slice(m->password));
    u->login = m->options && m->options->no_password ? AUTHFILE_NO_PASSWORD
               : u->secret[0]                        ? AUTHFILE_HASH
                                                     : AUTHFILE_UNCHANGED;
    for (size_t i = 0; i < m->n_roles; i++) {
        AUTHFILE_APPEND(a, u->roles, u->role_count)->text =
            arena_strdup(a, m->roles[i]);
    }
    bool is_text = strlen(u->name.text) == m->name.len;
    pb__user__free_unpacked(m, NULL);
    return is_text;
}

static bool authfile_decode_role(struct arena *a, ProtobufCBinaryData row,
                                 struct authfile *f)
{
    Pb__Role *m = pb__role__unpack(NULL, row.len, row.data);
    if (m == NULL) {
        return false;
    }
    struct authfile_role r = {.name.text =
                                  authfile_text(a, proto_slice(m->name))};
    for (size_t i = 0; i < m->n_keypermission; i++) {
        const Pb__Permission *p = m->keypermission[i];
        /* Other types grant nothing. */
        if ((unsigned)p->permtype <= PB__PERMISSION__TYPE__READWRITE) {
            *AUTHFILE_APPEND(a, r.permissions, r.permission_count) =
                (struct authfile_permission){
                    arena_slice(a, proto_slice(p->key)),
                    arena_slice(a, proto_slice(p->range_end)), p->permtype + 1};
        }
    }
    if (strcmp(r.name.text, AUTH_ROOT) == 0) {
        f->has_root_role = true;
    } else {
        *AUTHFILE_APPEND(a, f->roles, f->role_count) = r;
    }
    bool is_text = strlen(r.name.text) == m->name.len;
    pb__role__free_unpacked(m, NULL);
    return is_text;
}

int authfile_from_list(struct arena *a, const Pbu__ListResponse *list,
                       struct authfile *ret, struct buf *why)
{
    struct authfile f = {0};
    bool is_valid = true;
    for (size_t i = 0; i < list->n_users; i++) {
        is_valid &= authfile_decode_user(a, list->users[i], &f);
    }
    for (size_t i = 0; i < list->n_roles; i++) {
        is_valid &= authfile_decode_role(a, list->roles[i], &f);
    }
    if (!is_valid) {
        buf_append_str(why, "the cluster has a user or role that is malformed, "
                            "or has a NUL byte in its name");
        return ERR_INVALID;
    }
    authfile_sort(&f);
    *ret = f;
    return 0;
}
