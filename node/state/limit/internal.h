/* Private header of limit/. */
#ifndef LIMIT_INTERNAL_H
#define LIMIT_INTERNAL_H

#include "base/idmap.h"
#include "base/table.h"
#include "limit.h"

#define LIMIT_ROW_PREFIX LIMIT_ROWS "prefix/"
#define LIMIT_ROW_ROLES LIMIT_ROWS "roles"
#define LIMIT_ROW_USER LIMIT_ROWS "user/"
#define LIMIT_ROW_REVISION LIMIT_ROWS "revision"
#define LIMIT_ROW_USE LIMIT_USE_ROWS "prefix/"
#define LIMIT_ROW_USE_REVISION LIMIT_USE_ROWS "counted"
#define LIMIT_ROW_LEASE LIMIT_USE_ROWS "lease/"

/* Bits of quota_account.origins. */
enum { LIMIT_BY_PREFIX = 1, LIMIT_BY_ROLE = 2 };

/* A prefix with a quota, or a user with limits or leases. */
struct limit_rule {
    struct limit_user of;
    bool is_set; /* `of.numbers` has a row */
    struct table_link link;
    struct list in_all;
};

struct limit_rules {
    struct table by_name;
    struct list all;
};

struct limits {
    const struct auth *auth;
    const struct lessor *lessor;
    struct kvdb *db;
    struct mvcc *mvcc;
    uint64_t revision;
    struct limit_rules prefixes, users;
    uint32_t set_count; /* rules with `is_set` */
    bool has_roles;
    struct limit_numbers roles;
    struct idmap owners; /* lease -> struct limit_rule */
    struct quota_book book;
};

/* ---- rules.c ---- */
struct limit_rule *limit_rule_find(const struct limit_rules *rules,
                                   struct slice name);
/* Adds a missing rule. */
struct limit_rule *limit_rule_get(struct limit_rules *rules, struct slice name);
/* Frees the rule if it has neither numbers nor leases. */
void limit_rule_drop_unused(struct limit_rules *rules, struct limit_rule *r);
void limit_rules_clear(struct limit_rules *rules);
/* Changes the rules in memory. Returns the new numbers. */
struct limit_numbers limit_rules_merge(struct limits *l,
                                       const Pblim__SetRequest *r);

/* ---- rows.c ---- */
/* Stages the row `kind` + `name`; a value without data deletes it. */
void limit_stage(const struct limits *l, const char *kind, struct slice name,
                 struct slice value);
void limit_stage_number(const struct limits *l, const char *row,
                        uint64_t number);

/* ---- accounts.c ---- */
/* Gives the prefix an account with the limits of the rules, or removes it. */
void limit_update_prefix(struct limits *l, struct slice prefix);
/* The same for all prefixes of roles. */
void limit_update_roles(struct limits *l);
/* Observes the store if there is an account. */
void limit_observe(struct limits *l);

#endif
