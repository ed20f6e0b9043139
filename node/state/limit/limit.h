/*
 * The limits of tenants, as root has set them by entries: quotas of prefixes,
 * and shares and counts of users. This module keeps the accounts of quota/ up
 * to date with the store and the roles, and counts the leases of each user. It
 * rejects nothing, so that an entry has the same effect as in etcd: api checks
 * requests before it proposes them.
 *
 * The rows are in the table "meta", and so in snapshots and backups, but in no
 * range, watch or HashKV:
 *
 *   cofreLimit/prefix/PREFIX, cofreLimit/roles, cofreLimit/user/NAME
 *                            a pblim.SetRequest
 *   cofreLimit/revision      the number of changes of these rows
 *   cofreUse/prefix/PREFIX   see quota_encode(); missing: not counted yet
 *   cofreUse/counted         the revision of the store that these rows describe
 *   cofreUse/lease/ID        the name of the user who was granted the lease
 *
 * Numbers have 8 bytes, big endian. A cluster in which no limit was ever set
 * has none of these rows. Programs that change keys and do not know the rows,
 * such as etcd or `backup fetch --at`, leave a lower cofreUse/counted; then
 * all prefixes are counted again. So does cofre 0.3, whose counts can be wrong,
 * and which has the same number in cofreUse/revision.
 *
 * Pure, except that it reads mvcc. Loop thread only.
 */
#ifndef LIMIT_LIMIT_H
#define LIMIT_LIMIT_H

#include "auth/auth.h"
#include "lease/lease.h"
#include "mvcc/mvcc.h"
#include "proto/limits.pb-c.h"
#include "quota/quota.h"

#define LIMIT_ROWS "cofreLimit/"
/* Members count at different times, so these rows may differ between them. */
#define LIMIT_USE_ROWS "cofreUse/"

enum {
    LIMIT_NAME_SIZE_MAX = 400, /* bytes of a prefix or a user's name */
    LIMIT_RULES_MAX = 50000,   /* prefixes and users with limits of their own */
    LIMIT_WEIGHT_MAX = 1000,
    /* For users without the role root, unless others are set. */
    LIMIT_WATCHES_DEFAULT = 100000,
    LIMIT_CONNECTIONS_DEFAULT = 10000,
    LIMIT_LEASES_DEFAULT = 1000000,
};

/* The numbers of a pblim.SetRequest. 0: not set. */
struct limit_numbers {
    int64_t bytes, keys;
    int64_t share_percent, share_weight;
    int64_t watches, connections, leases;
};

struct limit_user {
    struct slice name;
    struct limit_numbers numbers;
    int64_t lease_count;
};

struct limits;

struct limits *limits_new(const struct auth *auth, const struct lessor *lessor);
void limits_free(struct limits *l); /* NULL is fine */
/* Replaces everything by the rows of a store, after auth_load() and
 * lease_load(), and becomes its observer. ERR_CORRUPT, ERR_IO. */
int limits_load(struct limits *l, struct kvdb *db, struct mvcc *m);

/* ---- when entries are applied ---- */
/* NULL, or why the request is invalid. */
const char *limits_check(const Pblim__SetRequest *r);
/* ERR_INVALID: see limits_check(); ERR_NOT_FOUND: there is nothing to remove;
 * ERR_TOO_LARGE: LIMIT_RULES_MAX. */
int limits_set(struct limits *l, const Pblim__SetRequest *r);
/* Call it after the permissions of a role have changed. */
void limits_follow_roles(struct limits *l);
/* `user` empty: the lease has no owner. */
void limits_lease_granted(struct limits *l, int64_t lease, struct slice user);
void limits_lease_revoked(struct limits *l, int64_t lease);
/* Empty if the lease has no owner. Valid until the next entry. */
struct slice limits_lease_owner(const struct limits *l, int64_t lease);

/* ---- between entries ---- */
/* Counts one slice of the keys that existed before their quota. *ret_more: some
 * are left. Errors of mvcc_range(). */
int limits_count_slice(struct limits *l, bool *ret_more);

/* The book keeps its address. */
struct quota_book *limits_book(struct limits *l);
/* Whether the account's prefix has no quota but that of each role. */
bool limits_is_of_role(const struct quota_account *a);
/* Whether any quota or limit is set. */
bool limits_exist(const struct limits *l);
/* The number of changes of limits in this cluster. */
uint64_t limits_revision(const struct limits *l);
/* NULL: there is no quota for each role. */
const struct limit_numbers *limits_of_roles(const struct limits *l);
/* NULL: the user has neither limits nor leases. Valid until the next entry. */
const struct limit_user *limits_of_user(const struct limits *l,
                                        struct slice name);
/* Calls `visit` for each of these users, in any order. */
void limits_each_user(const struct limits *l,
                      void (*visit)(void *ctx, const struct limit_user *u),
                      void *ctx);

#endif
