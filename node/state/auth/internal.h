/* Private header of auth/: the state, and functions that its files share. */
#ifndef AUTH_INTERNAL_H
#define AUTH_INTERNAL_H

#include "auth/auth.h"
#include "base/arena.h"
#include "base/list.h"
#include "base/table.h"
#include "proto/proto.h"

enum { AUTH_ROW_BYTES_MAX = 64 << 20 };

/* A range of keys on which a user has a permission. */
struct auth_span {
    struct slice from; /* inclusive */
    struct slice to;   /* exclusive; NULL data: no end */
};

struct auth_spans {
    struct auth_span *list; /* sorted, disjoint and not adjacent */
    size_t count;
};

/* The common first part of a user and a role. `bytes` is the row in the store;
 * the name and all other slices point into it. */
struct auth_row {
    struct slice bytes;
    struct slice name;
};

struct auth_user {
    struct auth_row row;
    struct slice hash;
    struct slice *roles; /* sorted */
    size_t role_count;
    struct slice options; /* encoded UserAddOptions */
    bool has_no_password;
    bool is_admin;
    /* Cache of the permissions of all roles. It is built when needed first, and
     * dropped by each change. */
    bool has_spans;
    struct auth_spans spans[2]; /* by enum auth_right */
    struct arena arena;         /* memory for the spans */
};

struct auth_permission {
    uint64_t type; /* 0: read, 1: write, 2: both; others have no effect */
    struct slice key;
    struct slice end;
    struct slice encoded; /* the whole permission, in the role's row */
};

struct auth_role {
    struct auth_row row;
    struct auth_permission *permissions; /* sorted by key */
    size_t count;
};

/* All users or all roles, sorted by name. */
struct auth_table {
    struct auth_row **list;
    size_t count;
    enum kvdb_table table;
    struct auth_row *(*read)(struct slice bytes); /* NULL: malformed */
    void (*free)(struct auth_row *row);
};

struct auth {
    bool issues_etcd_tokens;
    bool accepts_any_range;
    struct kvdb *db;
    bool is_on;
    uint64_t enable_count;
    uint64_t revision;
    struct auth_table users;
    struct auth_table roles;
    struct auth_tokens scheme;
    struct table tokens;     /* simple tokens */
    struct list token_order; /* the same, least recently used first */
};

/* ---- rows.c ---- */
void auth_tables_init(struct auth *a);
void auth_table_clear(struct auth_table *t);
/* Adds a row or replaces the one with the same name, and stages it in kvdb.
 * ERR_INVALID: it is malformed; ERR_TOO_LARGE: its name is too long. */
int auth_table_put(struct auth *a, struct auth_table *t, struct slice bytes);
void auth_table_remove(struct auth *a, struct auth_table *t, struct slice name);
/* Adds a row that was read from the store. ERR_CORRUPT: it is malformed. */
int auth_table_load(struct auth_table *t, struct slice bytes);
struct auth_row *auth_table_find(const struct auth_table *t, struct slice name);

static inline struct auth_user *auth_user_of(struct auth_row *row)
{
    return row ? container_of(row, struct auth_user, row) : NULL;
}
static inline struct auth_role *auth_role_of(struct auth_row *row)
{
    return row ? container_of(row, struct auth_role, row) : NULL;
}
static inline struct auth_user *auth_user_find(const struct auth *a,
                                               struct slice name)
{
    return auth_user_of(auth_table_find(&a->users, name));
}
static inline struct auth_role *auth_role_find(const struct auth *a,
                                               struct slice name)
{
    return auth_role_of(auth_table_find(&a->roles, name));
}
/* ERR_INVALID: malformed. */
int auth_read_permission(struct slice message, struct auth_permission *ret);
bool auth_user_has(const struct auth_user *u, struct slice role);

/* ---- apply.c ---- */
/* Increments the revision and stages its row. */
void auth_save_revision(struct auth *a);

/* ---- spans.c ---- */
void auth_spans_drop(struct auth_user *u);
/* True when the user has `right` on the whole range. */
bool auth_covers(const struct auth *a, struct auth_user *u,
                 enum auth_right right, struct slice key, struct slice end);

/* ---- tokens.c ---- */
/* Creates the simple token PREFIX.INDEX for the user. */
void auth_token_add(struct auth *a, struct slice user, struct slice prefix,
                    uint64_t index, uint64_t now_ms, struct buf *ret_token);
/* Removes the simple tokens of one user, or all if user.data is NULL. */
void auth_tokens_drop(struct auth *a, struct slice user);
/* Removes those of users who are gone, or had another password in `before`. */
void auth_tokens_drop_changed(struct auth *a, const struct auth_table *before);

#endif
