/*
 * Users, roles and their permissions on keys. They are changed by entries, so
 * they are identical on every member. apply checks permissions before it
 * applies an entry, and api before it serves a read.
 *
 * Rows have the format of an etcd snapshot. All are in memory, and are staged
 * in kvdb with the entry that changed them. Each change increments the revision
 * of auth. A request that was authenticated at an older revision is rejected,
 * and the client retries it.
 *
 * Pure: the time is an argument. Loop thread only, unless noted otherwise.
 */
#ifndef AUTH_AUTH_H
#define AUTH_AUTH_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/slice.h"
#include "kvdb/kvdb.h"

struct auth;
struct jwt;

/* The kind of tokens that clients get when they log in, and send with each
 * request. */
struct auth_tokens {
    enum {
        AUTH_SIMPLE, /* a random text, which all members keep in memory */
        AUTH_SIGNED, /* a JSON Web Token, see jwt.h */
        AUTH_NONE,   /* nobody can log in */
    } kind;
    uint64_t ttl_ms; /* an unused simple token expires then; 0: 5 minutes */
    struct jwt *jwt; /* for AUTH_SIGNED */
    /* For hashing a password that an old entry has as plain text; 0: 10. */
    uint32_t bcrypt_cost;
};

/* Parses the value of --auth-token ("simple", "jwt,sign-method=...", ""), and
 * reads the key files in it. ERR_INVALID: `why` has the reason. */
int auth_tokens_parse(const char *text, struct auth_tokens *ret_tokens,
                      struct buf *why);

/* Takes over the contents of `tokens`. */
struct auth *auth_new(const struct auth_tokens *tokens);
void auth_free(struct auth *a); /* NULL is fine */
/* Replaces all users and roles by those in `db`, at start and after a snapshot
 * was installed. ERR_CORRUPT, ERR_IO. */
int auth_load(struct auth *a, struct kvdb *db);

bool auth_is_on(const struct auth *a);
/* How often this process has applied an AuthEnable, or loaded a state with
 * authentication on. */
uint64_t auth_enable_count(const struct auth *a);
uint64_t auth_revision(const struct auth *a);
/* Calls `visit` with each encoded User and Role. */
void auth_each_row(const struct auth *a,
                   void (*visit)(void *ctx, bool is_user, struct slice name,
                                 struct slice row),
                   void *ctx);

/* ---- authorization ---- */

#define AUTH_ROOT "root" /* name of both the user and the role */

/* The authenticated user of a request, as in an entry's header. All zero: the
 * request had no token. */
struct auth_caller {
    struct slice user;
    uint64_t revision; /* revision of auth when the token was checked */
};

enum auth_right { AUTH_READ, AUTH_WRITE };

/* Each of these functions returns 0 while auth is disabled. */

/* Any authenticated user is allowed. ERR_USER_EMPTY: there is none. */
int auth_check_known(const struct auth *a, const struct auth_caller *who);
/* Only users with the role root are allowed. ERR_USER_EMPTY,
 * ERR_USER_NOT_FOUND, ERR_DENIED. */
int auth_check_admin(const struct auth *a, const struct auth_caller *who);
/* The user must have `right` on a key or a whole range; `end` is as in a
 * RangeRequest, and empty for one key. ERR_USER_EMPTY; ERR_OLD_RIGHTS: the
 * revision of auth has changed since authentication; ERR_DENIED. */
int auth_check_keys(const struct auth *a, const struct auth_caller *who,
                    enum auth_right right, struct slice key, struct slice end);
/* For a key that auth_check_keys() has permitted to a user who is not root: the
 * end of the permitted range around it. No data: the range has no end. */
struct slice auth_permitted_end(const struct auth *a,
                                const struct auth_caller *who,
                                enum auth_right right, struct slice key);

/* Returns the range_end of a prefix; `to` holds prefix.size bytes. */
struct slice auth_prefix_end(struct slice prefix, uint8_t *to);
/* Calls `visit` for each permission to write that a role has on a prefix. */
void auth_each_writable_prefix(const struct auth *a,
                               void (*visit)(void *ctx, struct slice prefix),
                               void *ctx);

/* A secret that only root can read: the key of the only permission of a role
 * that no user has. Roles are replicated like keys, but there is no permission
 * to read them. Valid until the next entry. ERR_ROLE_NOT_FOUND,
 * ERR_RIGHT_MISSING. */
int auth_get_secret(const struct auth *a, struct slice role,
                    struct slice *ret_secret);

/* ---- authentication ---- */

/* The hash of a user's password, valid until the next entry. ERR_AUTH_OFF;
 * ERR_BAD_LOGIN: no such user; ERR_NO_PASSWORD: the user cannot log in with
 * one. */
int auth_get_hash(const struct auth *a, struct slice user,
                  struct slice *ret_hash);
/* Finds the user of a token; ret_who->user is valid until the next call or
 * entry. A simple token's TTL restarts. `now_ms` is monotonic, `unix_s` is the
 * real time. ERR_BAD_TOKEN. */
int auth_check_token(struct auth *a, struct slice token, uint64_t now_ms,
                     uint64_t unix_s, struct auth_caller *ret_who);
/* The key for signing a token after the entry of a login was applied; NULL:
 * tokens are simple, and the entry's response contains one. */
struct jwt *auth_signer(const struct auth *a);
/* Whether only root may propose an entry of this kind. */
bool auth_needs_admin(uint32_t kind);
/* Whether a role may be granted a range that contains no key. */
void auth_accept_any_range(struct auth *a, bool is_on);
/* Selects the form of new simple tokens; see tokens.c. */
void auth_issue_etcd_tokens(struct auth *a, bool is_on);
/* Returns the index at the end of a simple token; 0: it is malformed. */
uint64_t auth_token_split(struct slice token, struct slice *ret_letters);
struct jwt *jwt_ref(struct jwt *j);
void jwt_unref(struct jwt *j); /* NULL is fine */
/* Appends a signed token. May be called on any thread, since signing can take
 * milliseconds. ERR_UNSUPPORTED: there is no private key; ERR_INVALID: OpenSSL
 * failed. A provisional token is for a password that may have been changed, and
 * is valid only where auth is still at `revision`. */
int jwt_sign(const struct jwt *j, struct slice user, uint64_t revision,
             bool is_provisional, uint64_t now_s, struct buf *ret_token);

/* True when the encoded UserAddOptions have no_password. */
bool auth_says_no_password(struct slice options);

/* Passwords are stored as bcrypt hashes. These functions may be called on any
 * thread; each takes tens of milliseconds by design. */
enum {
    AUTH_HASH_SIZE = 64,
    AUTH_PASSWORD_BYTES_MAX = 72, /* bcrypt ignores the rest */
};
/* Removes what editors add to a file with a password. Returns why the rest is
 * not a valid password, or NULL. */
const char *auth_trim_password(struct buf *text);
/* ERR_TOO_LARGE: over AUTH_PASSWORD_BYTES_MAX. */
int auth_hash_password(const char *password, uint32_t cost,
                       char ret_hash[AUTH_HASH_SIZE]);
/* ERR_BAD_LOGIN: the password does not match. */
int auth_check_password(const char *password, const char *hash);

/* ---- entries ---- */

/* Applies the entry `index` of this kind (ENTRY_AUTH...), proposed by `who`,
 * and appends the response's fields after the header. ERR_INVALID: the entry is
 * malformed or has another kind. Other errors are for the client, see
 * base/err.h. */
int auth_apply(struct auth *a, uint32_t kind, struct slice message,
               const struct auth_caller *who, uint64_t index, uint64_t now_ms,
               struct buf *body);

#endif
