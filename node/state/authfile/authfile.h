/*
 * Users, roles and permissions as a YAML file, and the requests that make a
 * cluster match one. The node uses this for --auth-file, and cofrectl for `auth
 * apply` and `auth export`. docs/guides/users.md describes the format.
 *
 * All memory comes from the caller's arena. A function that fails returns
 * ERR_INVALID, and appends the line and the reason to `why`.
 */
#ifndef AUTHFILE_AUTHFILE_H
#define AUTHFILE_AUTHFILE_H

#include "auth/auth.h"
#include "base/arena.h"
#include "proto/users.pb-c.h"

enum { AUTHFILE_BYTES_MAX = 16 << 20, AUTHFILE_NAME_BYTES_MAX = 511 };

/* The first member of users and roles, whose lists are sorted by it. */
struct authfile_name {
    char *text;
    size_t line; /* 0: not from a file */
};

enum { AUTHFILE_READ = 1, AUTHFILE_WRITE = 2 };
/* Indexed by those bits, whose value is also Permission.Type plus one. */
extern const char *const authfile_access_names[4];

struct authfile_permission {
    struct slice key, end; /* as in a RangeRequest */
    unsigned access;
    bool shares_key; /* Another permission of the role has the same key. */
};

struct authfile_role {
    struct authfile_name name;
    struct authfile_permission *permissions; /* sorted, one for each range */
    size_t permission_count;
};

enum authfile_login {
    AUTHFILE_UNCHANGED, /* The user must exist, and keeps its password. */
    AUTHFILE_NO_PASSWORD,
    AUTHFILE_HASH,
    AUTHFILE_PASSWORD,
    /* authfile_load() replaces these two by AUTHFILE_PASSWORD. */
    AUTHFILE_PASSWORD_FILE,
    AUTHFILE_PASSWORD_ENV,
};

struct authfile_user {
    struct authfile_name name;
    enum authfile_login login;
    char *secret; /* the hash, password, path or variable */
    struct authfile_name *roles;
    size_t role_count;
};

/* The role root is built in, and is not listed. */
struct authfile {
    struct authfile_user *users;
    struct authfile_role *roles;
    size_t user_count, role_count;
    bool has_root_role; /* A cluster has created it. */
};

int authfile_parse(struct arena *a, struct slice text, struct authfile *ret,
                   struct buf *why);
/* Parses a file, and reads the passwords that it refers to. */
int authfile_load(struct arena *a, const char *path, struct authfile *ret,
                  struct buf *why);
/* Appends the file. Passwords are written only as hashes. */
void authfile_write(const struct authfile *f, struct buf *out);

/* Describes a member's users and roles, except the roles whose names have
 * `hidden_prefix`. Valid until the next entry. */
void authfile_list(struct arena *a, const struct auth *auth,
                   const char *hidden_prefix, Pbu__ListResponse *ret);
/* The result does not refer to `list`. */
int authfile_from_list(struct arena *a, const Pbu__ListResponse *list,
                       struct authfile *ret, struct buf *why);
/* NULL: there is none. */
struct authfile_user *authfile_find_user(const struct authfile *f,
                                         const char *name);

struct authfile_step {
    struct authfile_step *next;
    uint32_t kind; /* ENTRY_AUTH_* */
    ProtobufCMessage *request;
    const char *description; /* without secrets or control characters */
};

struct authfile_goal {
    const struct authfile *file;
    bool prunes; /* deletes the users and roles that the file lacks */
    /* The user who sends the requests; "": none. It must remain an
     * administrator. Its password is changed last, because that ends its
     * session. */
    const char *caller;
};

/* Lists the requests that turn `now` into the goal. *ret_first is NULL if there
 * are none. Each plaintext password is compared with its hash, which is slow.
 */
int authfile_plan(struct arena *a, const struct authfile *now,
                  const struct authfile_goal *goal,
                  struct authfile_step **ret_first, struct buf *why);

#endif
