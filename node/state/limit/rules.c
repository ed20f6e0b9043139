/* Applies the entries that set limits, and counts the leases of users. */
#include <stdlib.h>

#include "base/endian.h"
#include "base/err.h"
#include "internal.h"
#include "proto/proto.h"

/* ---- rules by name ---- */

struct limit_rule *limit_rule_find(const struct limit_rules *rules,
                                   struct slice name)
{
    for (struct table_link *t = table_find(&rules->by_name, table_hash(name));
         t; t = table_next(t)) {
        struct limit_rule *r = container_of(t, struct limit_rule, link);
        if (slice_eq(r->of.name, name)) {
            return r;
        }
    }
    return NULL;
}

struct limit_rule *limit_rule_get(struct limit_rules *rules, struct slice name)
{
    struct limit_rule *r = limit_rule_find(rules, name);
    if (r == NULL) {
        r = mem_zalloc(sizeof *r + name.size);
        r->of.name = slice_of(memcpy(r + 1, name.data, name.size), name.size);
        table_add(&rules->by_name, &r->link, table_hash(name));
        list_append(&rules->all, &r->in_all);
    }
    return r;
}

void limit_rule_drop_unused(struct limit_rules *rules, struct limit_rule *r)
{
    if (!r->is_set && r->of.lease_count == 0) {
        table_remove(&rules->by_name, &r->link);
        list_remove(&r->in_all);
        free(r);
    }
}

void limit_rules_clear(struct limit_rules *rules)
{
    list_each(it, next, &rules->all)
    {
        free(container_of(it, struct limit_rule, in_all));
    }
    table_release(&rules->by_name);
    *rules = (struct limit_rules){0};
    list_init(&rules->all);
}

const struct limit_user *limits_of_user(const struct limits *l,
                                        struct slice name)
{
    const struct limit_rule *r = limit_rule_find(&l->users, name);
    return r ? &r->of : NULL;
}

void limits_each_user(const struct limits *l,
                      void (*visit)(void *ctx, const struct limit_user *u),
                      void *ctx)
{
    list_each(it, next, &l->users.all)
    {
        visit(ctx, &container_of(it, struct limit_rule, in_all)->of);
    }
}

const struct limit_numbers *limits_of_roles(const struct limits *l)
{
    return l->has_roles ? &l->roles : NULL;
}

bool limits_exist(const struct limits *l)
{
    return l->set_count || l->has_roles;
}

uint64_t limits_revision(const struct limits *l)
{
    return l->revision;
}

/* ---- entries ---- */

const char *limits_check(const Pblim__SetRequest *r)
{
    int64_t of_space = r->max_bytes | r->max_keys;
    int64_t of_user = r->share_percent | r->share_weight | r->max_watches |
                      r->max_connections | r->max_leases;
    if ((r->prefix.len > 0) + (r->each_role != 0) + (r->user.len > 0) != 1) {
        return "a limit must apply to exactly one of: a prefix, each role, or "
               "a user";
    }
    if (r->prefix.len + r->user.len > LIMIT_NAME_SIZE_MAX) {
        return "the prefix or user name of a limit cannot be longer than 400 "
               "bytes";
    }
    if (of_space < 0 || of_user < 0) {
        return "a limit cannot be negative";
    }
    if (r->user.len ? of_space : of_user) {
        return "byte and key limits apply only to prefixes; all other limits "
               "apply only to users";
    }
    if ((r->remove != 0) == (of_space || of_user)) {
        return "a request must either set a limit or remove all limits";
    }
    if (r->share_percent > 100 || r->share_weight > LIMIT_WEIGHT_MAX ||
        (r->share_percent && r->share_weight)) {
        return "a share must be either a percentage from 1 to 100 or a weight "
               "from 1 to 1000";
    }
    return NULL;
}

static void limit_merge_numbers(struct limit_numbers *n,
                                const Pblim__SetRequest *r)
{
    if (r->remove) {
        *n = (struct limit_numbers){0};
    }
    if (r->share_percent || r->share_weight) {
        n->share_percent = r->share_percent;
        n->share_weight = r->share_weight;
    }
    n->bytes = r->max_bytes ? r->max_bytes : n->bytes;
    n->keys = r->max_keys ? r->max_keys : n->keys;
    n->watches = r->max_watches ? r->max_watches : n->watches;
    n->connections = r->max_connections ? r->max_connections : n->connections;
    n->leases = r->max_leases ? r->max_leases : n->leases;
}

static struct slice limit_name_in(const Pblim__SetRequest *r)
{
    return proto_slice(r->user.len ? r->user : r->prefix);
}

struct limit_numbers limit_rules_merge(struct limits *l,
                                       const Pblim__SetRequest *r)
{
    if (r->each_role) {
        l->has_roles = !r->remove;
        limit_merge_numbers(&l->roles, r);
        return l->roles;
    }
    struct limit_rules *rules = r->user.len ? &l->users : &l->prefixes;
    struct limit_rule *rule = limit_rule_get(rules, limit_name_in(r));
    l->set_count -= rule->is_set;
    rule->is_set = !r->remove;
    l->set_count += rule->is_set;
    limit_merge_numbers(&rule->of.numbers, r);
    struct limit_numbers numbers = rule->of.numbers;
    limit_rule_drop_unused(rules, rule);
    return numbers;
}

static void limit_stage_rule(const struct limits *l, const Pblim__SetRequest *r,
                             struct limit_numbers n)
{
    uint8_t bytes[LIMIT_NAME_SIZE_MAX + 12 * (1 + VARINT_SIZE_MAX)];
    Pblim__SetRequest row = PBLIM__SET_REQUEST__INIT;
    row.prefix = r->prefix;
    row.each_role = r->each_role;
    row.user = r->user;
    row.max_bytes = n.bytes;
    row.max_keys = n.keys;
    row.share_percent = n.share_percent;
    row.share_weight = n.share_weight;
    row.max_watches = n.watches;
    row.max_connections = n.connections;
    row.max_leases = n.leases;
    size_t size = pblim__set_request__pack(&row, bytes);
    limit_stage(l,
                r->each_role  ? LIMIT_ROW_ROLES
                : r->user.len ? LIMIT_ROW_USER
                              : LIMIT_ROW_PREFIX,
                limit_name_in(r), slice_of(r->remove ? NULL : bytes, size));
}

int limits_set(struct limits *l, const Pblim__SetRequest *r)
{
    if (limits_check(r)) {
        return ERR_INVALID;
    }
    const struct limit_rule *rule = limit_rule_find(
        r->user.len ? &l->users : &l->prefixes, limit_name_in(r));
    bool exists = r->each_role ? l->has_roles : rule && rule->is_set;
    if (!exists && r->remove) {
        return ERR_NOT_FOUND;
    }
    if (!exists && !r->each_role && l->set_count >= LIMIT_RULES_MAX) {
        return ERR_TOO_LARGE;
    }
    limit_stage_rule(l, r, limit_rules_merge(l, r));
    limit_stage_number(l, LIMIT_ROW_REVISION, ++l->revision);
    if (r->each_role) {
        limit_update_roles(l);
    } else if (r->prefix.len) {
        limit_update_prefix(l, proto_slice(r->prefix));
    }
    limit_observe(l);
    return 0;
}

/* ---- leases ---- */

/* Without any limit the cluster may have etcd members, whose
 * snapshots must equal ours. The owner is then only in memory. */
static void limit_stage_owner(const struct limits *l, int64_t lease,
                              struct slice user)
{
    uint8_t id[8];
    put_be64(id, (uint64_t)lease);
    if (l->revision) {
        limit_stage(l, LIMIT_ROW_LEASE, slice_of(id, sizeof id), user);
    }
}

void limits_lease_granted(struct limits *l, int64_t lease, struct slice user)
{
    if (user.size) {
        struct limit_rule *owner = limit_rule_get(&l->users, user);
        owner->of.lease_count++;
        idmap_put(&l->owners, (uint64_t)lease, owner);
        limit_stage_owner(l, lease, user);
    }
}

struct slice limits_lease_owner(const struct limits *l, int64_t lease)
{
    const struct limit_rule *owner = idmap_get(&l->owners, (uint64_t)lease);
    return owner ? owner->of.name : slice_str("");
}

void limits_lease_revoked(struct limits *l, int64_t lease)
{
    struct limit_rule *owner = idmap_take(&l->owners, (uint64_t)lease);
    if (owner) {
        owner->of.lease_count--;
        limit_rule_drop_unused(&l->users, owner);
        limit_stage_owner(l, lease, (struct slice){NULL, 0});
    }
}
