/* Writes the rows of limit.h, and reads them at the start. */
#include <stdlib.h>

#include "base/endian.h"
#include "internal.h"
#include "proto/proto.h"

void limit_stage(const struct limits *l, const char *kind, struct slice name,
                 struct slice value)
{
    uint8_t bytes[KVDB_KEY_SIZE_MAX];
    const uint8_t *end = proto_copy(proto_copy(bytes, slice_str(kind)), name);
    struct slice key = slice_of(bytes, (size_t)(end - bytes));
    if (value.data) {
        kvdb_stage_put(l->db, KVDB_META, key, value);
    } else {
        kvdb_stage_del(l->db, KVDB_META, key);
    }
}

void limit_stage_number(const struct limits *l, const char *row,
                        uint64_t number)
{
    uint8_t bytes[8];
    put_be64(bytes, number);
    limit_stage(l, row, (struct slice){NULL, 0}, slice_of(bytes, sizeof bytes));
}

/* 0: the row is missing. */
static uint64_t limit_read_number(const struct limits *l, const char *row)
{
    struct slice value;
    return kvdb_get(l->db, KVDB_META, slice_str(row), &value) == 0 &&
                   value.size == 8
               ? get_be64(value.data)
               : 0;
}

static int limit_load_rule(void *ctx, struct slice key, struct slice value)
{
    struct limits *l = ctx;
    if (!slice_starts(key, slice_str(LIMIT_ROWS)) ||
        slice_eq_str(key, LIMIT_ROW_REVISION)) {
        return 0;
    }
    Pblim__SetRequest *r =
        pblim__set_request__unpack(NULL, value.size, value.data);
    int err = r && !r->remove && limits_check(r) == NULL
                  ? 0
                  : kvdb_note_damage(
                        value.data, "cannot parse a limit record in the store");
    if (err == 0) {
        limit_rules_merge(l, r);
    }
    if (err == 0 && r->prefix.len) {
        limit_update_prefix(l, proto_slice(r->prefix));
    }
    if (r) {
        pblim__set_request__free_unpacked(r, NULL);
    }
    return err;
}

struct limit_loading {
    struct limits *limits;
    bool is_current; /* the rows of use describe the store's revision */
};

/* Deletes rows that another program has outdated. */
static int limit_load_use(void *ctx, struct slice key, struct slice value)
{
    const struct limit_loading *loading = ctx;
    struct limits *l = loading->limits;
    struct slice use = slice_str(LIMIT_ROW_USE);
    struct slice lease = slice_str(LIMIT_ROW_LEASE);
    if (slice_starts(key, use)) {
        struct quota_account *a =
            quota_get(&l->book, slice_from(key, use.size));
        if (a && loading->is_current) {
            quota_decode(a, value);
        } else {
            kvdb_stage_del(l->db, KVDB_META, key);
        }
    } else if (slice_starts(key, lease) && key.size == lease.size + 8) {
        uint64_t id = get_be64(key.data + lease.size);
        if (id && value.size && lease_exists(l->lessor, (int64_t)id)) {
            struct limit_rule *owner = limit_rule_get(&l->users, value);
            owner->of.lease_count++;
            idmap_put(&l->owners, id, owner);
        } else {
            kvdb_stage_del(l->db, KVDB_META, key);
        }
    }
    return 0;
}

static void limit_clear(struct limits *l)
{
    limit_rules_clear(&l->prefixes);
    limit_rules_clear(&l->users);
    idmap_release(&l->owners);
    quota_book_release(&l->book);
    l->owners = (struct idmap){0};
    l->roles = (struct limit_numbers){0};
    l->has_roles = false;
    l->set_count = 0;
}

int limits_load(struct limits *l, struct kvdb *db, struct mvcc *m)
{
    limit_clear(l);
    l->db = db;
    l->mvcc = m;
    l->revision = limit_read_number(l, LIMIT_ROW_REVISION);
    if (l->revision == 0) {
        return 0;
    }
    struct limit_loading loading = {
        l, limit_read_number(l, LIMIT_ROW_USE_REVISION) ==
               (uint64_t)mvcc_revision(m)};
    int err = kvdb_each(db, KVDB_META, limit_load_rule, l);
    if (err == 0) {
        limit_update_roles(l);
        limit_observe(l);
    }
    return err ? err : kvdb_each(db, KVDB_META, limit_load_use, &loading);
}

struct limits *limits_new(const struct auth *auth, const struct lessor *lessor)
{
    struct limits *l = mem_zalloc(sizeof *l);
    l->auth = auth;
    l->lessor = lessor;
    list_init(&l->prefixes.all);
    list_init(&l->users.all);
    quota_book_init(&l->book);
    return l;
}

void limits_free(struct limits *l)
{
    if (l) {
        limit_clear(l);
        free(l);
    }
}
