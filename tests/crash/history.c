#include "history.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/rng.h"
#include "base/table.h"
#include "proto/rpc.pb-c.h"

enum {
    KEYS = 16,
    LEASES = 4,
    ROLES = 3,
    VALUE_SMALL = 300,
    VALUE_LARGE = 20000, /* larger than a segment of this log */
    KEPT = 8,            /* revisions that a compaction leaves */
    TTL_S = 3600,
};

/* The random parts of a call. */
struct turn {
    struct cofre *c;
    struct rng rng;
    char key[8];
    int64_t lease;
    uint8_t value[VALUE_LARGE];
    size_t size;
};

static struct cofre_bytes value_of(const struct turn *t)
{
    return (struct cofre_bytes){t->value, t->size};
}

static int put(struct turn *t)
{
    return cofre_put(t->c, COFRE_STR(t->key), value_of(t), NULL, NULL);
}

static int put_large(struct turn *t)
{
    t->size = VALUE_LARGE - rng_below(&t->rng, VALUE_LARGE / 2);
    return put(t);
}

static int put_leased(struct turn *t)
{
    return cofre_put(t->c, COFRE_STR(t->key), value_of(t),
                     &(struct cofre_put_options){.lease = t->lease}, NULL);
}

static int remove_one(struct turn *t)
{
    return cofre_delete(t->c, COFRE_STR(t->key), NULL, NULL, NULL);
}

static int remove_many(struct turn *t)
{
    t->key[strlen(t->key) - 1] = '\0';
    return cofre_delete(t->c, COFRE_STR(t->key),
                        &(struct cofre_delete_options){.prefix = true}, NULL,
                        NULL);
}

static int transact(struct turn *t)
{
    struct cofre_txn *txn = cofre_txn_new();
    cofre_txn_if_number(txn, COFRE_STR(t->key), COFRE_TARGET_VERSION,
                        COFRE_EQUAL, 0);
    cofre_txn_put(txn, true, COFRE_STR(t->key), value_of(t), 0);
    cofre_txn_delete(txn, false, COFRE_STR(t->key), (struct cofre_bytes){0});
    cofre_txn_put(txn, true, COFRE_STR("txn/made"), value_of(t), 0);
    cofre_txn_put(txn, false, COFRE_STR("txn/found"), value_of(t), 0);
    int code = cofre_txn_commit(t->c, txn, NULL, NULL);
    cofre_txn_free(txn);
    return code;
}

static int grant(struct turn *t)
{
    return cofre_lease_grant(t->c, TTL_S, t->lease, NULL, NULL);
}

static int end_lease(struct turn *t)
{
    return cofre_lease_revoke(t->c, t->lease);
}

static int add_role(struct turn *t)
{
    char name[] = {'r', (char)('0' + rng_below(&t->rng, ROLES)), '\0'};
    Pb__AuthRoleAddRequest add = PB__AUTH_ROLE_ADD_REQUEST__INIT;
    add.name = name;
    return cofre_call(t->c, "/etcdserverpb.Auth/RoleAdd", &add.base,
                      &pb__auth_role_add_response__descriptor, NULL);
}

static int compact(struct turn *t)
{
    struct cofre_reply *reply = NULL;
    int code = cofre_get(t->c, COFRE_STR("a"), NULL, &reply);
    if (code != COFRE_OK) {
        return code;
    }
    int64_t revision = cofre_reply_header(reply).revision;
    cofre_reply_free(reply);
    return revision > KEPT
               ? cofre_compact(t->c, revision - KEPT, rng_below(&t->rng, 2))
               : COFRE_OK;
}

static int defragment(struct turn *t)
{
    Pb__DefragmentRequest all = PB__DEFRAGMENT_REQUEST__INIT;
    return cofre_call(t->c, "/etcdserverpb.Maintenance/Defragment", &all.base,
                      &pb__defragment_response__descriptor, NULL);
}

static int back_up(struct turn *t)
{
    int fd = memfd_create("backup", MFD_CLOEXEC);
    if (fd < 0) {
        return COFRE_INTERNAL;
    }
    int code = cofre_snapshot(t->c, fd, NULL, NULL, NULL);
    close(fd);
    return code;
}

static const struct {
    unsigned weight;
    int (*make)(struct turn *t);
} kinds[] = {
    {30, put},        {6, put_large}, {8, put_leased}, {8, remove_one},
    {3, remove_many}, {12, transact}, {8, grant},      {4, end_lease},
    {4, add_role},    {7, compact},   {6, defragment}, {4, back_up},
};

static unsigned draw_kind(struct rng *ret_rng, uint64_t seed, unsigned done)
{
    ret_rng->state = seed * 0x10001 + done;
    unsigned at = (unsigned)rng_below(ret_rng, 100), kind = 0;
    while (at >= kinds[kind].weight) {
        at -= kinds[kind++].weight;
    }
    return kind;
}

/* Returns its kind. */
static unsigned draw_turn(struct turn *t, uint64_t seed, unsigned done)
{
    unsigned kind = draw_kind(&t->rng, seed, done);
    snprintf(t->key, sizeof t->key, "k/%02u",
             (unsigned)rng_below(&t->rng, KEYS));
    t->lease = 1 + (int64_t)rng_below(&t->rng, LEASES);
    t->size = rng_below(&t->rng, VALUE_SMALL);
    /* Small values resemble each other. Large ones do not compress, so cuts.c
     * finds them on the disk. */
    struct rng common = {seed};
    for (size_t i = 0; i < sizeof t->value; i++) {
        bool is_own = kinds[kind].make == put_large || i < 8;
        t->value[i] = (uint8_t)rng_next(is_own ? &t->rng : &common);
    }
    return kind;
}

bool history_is_large(uint64_t seed, unsigned done, uint8_t *ret_value,
                      size_t size)
{
    struct turn *t = mem_zalloc(sizeof *t);
    bool is_large = kinds[draw_turn(t, seed, done)].make == put_large;
    memcpy(ret_value, t->value, size);
    free(t);
    return is_large;
}

int history_call(struct cofre *c, uint64_t seed, unsigned done)
{
    struct turn *t = mem_zalloc(sizeof *t);
    t->c = c;
    unsigned kind = draw_turn(t, seed, done);
    int code = kinds[kind].make(t);
    free(t);
    switch (code) {
    case COFRE_NOT_FOUND:           /* no such lease */
    case COFRE_FAILED_PRECONDITION: /* the lease or role exists */
    case COFRE_OUT_OF_RANGE:        /* compacted already */
        return COFRE_OK;
    default:
        return code;
    }
}

/* ---- the store as a text ---- */

/* Each prints one part. False: the node did not answer. */

static bool tell_keys(FILE *to, struct cofre *c)
{
    struct cofre_reply *r = NULL;
    if (cofre_get(c, (struct cofre_bytes){"", 1},
                  &(struct cofre_get_options){.range_end = {"", 1}},
                  &r) != COFRE_OK) {
        return false;
    }
    fprintf(to, "revision %" PRId64 "\n", cofre_reply_header(r).revision);
    for (size_t i = 0; i < cofre_reply_kv_count(r); i++) {
        struct cofre_kv kv = cofre_reply_kv(r, i);
        fprintf(to,
                "key %.*s made %" PRId64 " changed %" PRId64 " version %" PRId64
                " lease %" PRId64 " value %016" PRIx64 "\n",
                (int)kv.key.size, (const char *)kv.key.data, kv.create_revision,
                kv.mod_revision, kv.version, kv.lease,
                table_hash(slice_of(kv.value.data, kv.value.size)));
    }
    cofre_reply_free(r);
    return true;
}

static bool tell_past(FILE *to, struct cofre *c)
{
    Pb__HashKVRequest newest = PB__HASH_KVREQUEST__INIT;
    struct cofre_reply *r = NULL;
    if (cofre_call(c, "/etcdserverpb.Maintenance/HashKV", &newest.base,
                   &pb__hash_kvresponse__descriptor, &r) != COFRE_OK) {
        return false;
    }
    const Pb__HashKVResponse *past = (const void *)cofre_reply_message(r);
    fprintf(to, "past %08" PRIx32 " from %" PRId64 " on\n", past->hash,
            past->compact_revision);
    cofre_reply_free(r);
    return true;
}

static bool tell_leases(FILE *to, struct cofre *c)
{
    for (int64_t id = 1; id <= LEASES; id++) {
        int64_t left_s, ttl_s = 0;
        if (cofre_lease_time_to_live(c, id, &left_s, &ttl_s) != COFRE_OK) {
            return false;
        }
        if (left_s >= 0) {
            fprintf(to, "lease %" PRId64 " for %" PRId64 " s\n", id, ttl_s);
        }
    }
    return true;
}

static bool tell_roles(FILE *to, struct cofre *c)
{
    Pb__AuthRoleListRequest all = PB__AUTH_ROLE_LIST_REQUEST__INIT;
    struct cofre_reply *r = NULL;
    if (cofre_call(c, "/etcdserverpb.Auth/RoleList", &all.base,
                   &pb__auth_role_list_response__descriptor, &r) != COFRE_OK) {
        return false;
    }
    const Pb__AuthRoleListResponse *roles =
        (const void *)cofre_reply_message(r);
    for (size_t i = 0; i < roles->n_roles; i++) {
        fprintf(to, "role %s\n", roles->roles[i]);
    }
    cofre_reply_free(r);
    return true;
}

char *history_state(struct cofre *c)
{
    char *text = NULL;
    size_t size;
    FILE *to = open_memstream(&text, &size);
    if (!to) {
        return NULL;
    }
    bool is_whole = tell_keys(to, c) && tell_past(to, c) &&
                    tell_leases(to, c) && tell_roles(to, c);
    if (fclose(to) != 0 || !is_whole) {
        free(text);
        return NULL;
    }
    return text;
}
