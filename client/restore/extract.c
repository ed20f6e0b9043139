/* Makes the backup of one prefix from that of a whole store. */
#include <string.h>

#include "base/endian.h"
#include "base/err.h"
#include "base/idmap.h"
#include "internal.h"
#include "proto/proto.h"
#include "snapshot/snapshot.h"

struct extract {
    struct snapshot_reader *snapshot;
    struct slice prefix;
    uint32_t next_bucket;
    const char *bucket;
    /* The leases of the kept records. The bucket "lease" follows "key". */
    struct idmap leases;
};

static int restore_extract_rewind(void *ctx)
{
    struct extract *e = ctx;
    e->next_bucket = 0;
    return 0;
}

static int restore_extract_next_bucket(void *ctx, struct slice *ret_name)
{
    struct extract *e = ctx;
    if (e->next_bucket == snapshot_reader_bucket_count(e->snapshot)) {
        return ERR_NOT_FOUND;
    }
    e->bucket = snapshot_reader_bucket_name(e->snapshot, e->next_bucket++);
    *ret_name = slice_str(e->bucket);
    return snapshot_reader_bucket(e->snapshot, e->bucket);
}

/* A record without a key stays, because a restore has raised the revision with
 * it. */
static bool restore_extract_keeps_record(struct extract *e, struct slice kv)
{
    struct proto_field f;
    struct slice key = e->prefix;
    uint64_t lease = 0;
    while (proto_next(&kv, &f) > 0) {
        key = f.number == KEY_VALUE_KEY ? f.bytes : key;
        lease = f.number == KEY_VALUE_LEASE ? f.value : lease;
    }
    bool is_kept = slice_starts(key, e->prefix);
    if (is_kept && lease) {
        idmap_put(&e->leases, lease, e);
    }
    return is_kept;
}

/* The rows of "meta" that begin with "cofre" describe the whole cluster: its
 * history, its witness and the limits of all tenants. */
static bool restore_extract_keeps(struct extract *e, struct slice key,
                                  struct slice value)
{
    if (strcmp(e->bucket, "key") == 0) {
        return restore_extract_keeps_record(e, value);
    }
    if (strcmp(e->bucket, "lease") == 0) {
        uint64_t id = key.size == sizeof id ? get_be64(key.data) : 0;
        return id && idmap_get(&e->leases, id);
    }
    if (strcmp(e->bucket, "meta") == 0) {
        return !slice_starts(key, slice_str("cofre"));
    }
    return strncmp(e->bucket, "auth", 4) != 0 &&
           strcmp(e->bucket, "alarm") != 0;
}

static int restore_extract_next_record(void *ctx, struct slice *ret_key,
                                       struct slice *ret_value)
{
    struct extract *e = ctx;
    int err;
    do {
        err = snapshot_reader_next(e->snapshot, ret_key, ret_value);
    } while (err == 0 && !restore_extract_keeps(e, *ret_key, *ret_value));
    return err;
}

int restore_extract(const char *snapshot, struct slice prefix, int fd)
{
    struct extract e = {.prefix = prefix};
    const struct snapshot_source source = {restore_extract_rewind,
                                           restore_extract_next_bucket,
                                           restore_extract_next_record, &e};
    int err = restore_rewrite(snapshot, &e.snapshot, &source, fd);
    idmap_release(&e.leases);
    return err;
}
