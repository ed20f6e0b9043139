/*
 * Adds later changes to a backup. A snapshot has its records in order of
 * revision, so the new ones follow the old ones. New leases are merged into the
 * sorted list of leases.
 */
#include <errno.h>
#include <string.h>

#include "base/endian.h"
#include "base/err.h"
#include "base/pace.h"
#include "base/varint.h"
#include "internal.h"
#include "proto/proto.h"
#include "snapshot/snapshot.h"

enum {
    KEY_SIZE_MAX = 18, /* main 8 | '_' | sub 8 | 't' for a deletion */
    LEASE_SIZE_MAX = 2 * (1 + VARINT_SIZE_MAX),
};

enum kind { KIND_OTHER, KIND_KEYS, KIND_LEASES };

struct extend {
    struct snapshot_reader *snapshot;
    const struct restore_changes *changes;
    uint32_t bucket;
    enum kind kind;
    bool is_at_changes; /* the snapshot has no more keys */
    int64_t last;       /* newest revision in the snapshot */
    size_t lease;       /* next one of changes->leases */
    bool has_record;    /* `key` and `value` are the snapshot's next lease */
    struct slice key, value;
    uint8_t key_bytes[KEY_SIZE_MAX];
    uint8_t value_bytes[LEASE_SIZE_MAX];
};

static int restore_extend_rewind(void *ctx)
{
    struct extend *e = ctx;
    e->bucket = 0;
    e->lease = 0;
    e->is_at_changes = e->has_record = false;
    return e->changes->rewind(e->changes->ctx);
}

static int restore_extend_next_bucket(void *ctx, struct slice *ret_name)
{
    struct extend *e = ctx;
    if (e->bucket == snapshot_reader_bucket_count(e->snapshot)) {
        return ERR_NOT_FOUND;
    }
    const char *name = snapshot_reader_bucket_name(e->snapshot, e->bucket++);
    e->kind = strcmp(name, "key") == 0     ? KIND_KEYS
              : strcmp(name, "lease") == 0 ? KIND_LEASES
                                           : KIND_OTHER;
    *ret_name = slice_str(name);
    return snapshot_reader_bucket(e->snapshot, name);
}

/* ---- keys ---- */

static int restore_extend_next_change(struct extend *e, struct slice *ret_key,
                                      struct slice *ret_value)
{
    struct restore_change c;
    int err;
    do {
        err = e->changes->next(e->changes->ctx, &c);
        if (err) {
            return err;
        }
    } while (c.revision <= e->last);
    put_be64(e->key_bytes, (uint64_t)c.revision);
    e->key_bytes[8] = '_';
    put_be64(e->key_bytes + 9, c.sub);
    e->key_bytes[KEY_SIZE_MAX - 1] = 't';
    *ret_key = slice_of(e->key_bytes, KEY_SIZE_MAX - !c.is_delete);
    *ret_value = c.kv;
    return 0;
}

static int next_key(struct extend *e, struct slice *ret_key,
                    struct slice *ret_value)
{
    if (!e->is_at_changes) {
        int err = snapshot_reader_next(e->snapshot, ret_key, ret_value);
        if (err == 0 && ret_key->size >= sizeof(uint64_t)) {
            e->last = (int64_t)get_be64(ret_key->data);
        }
        if (err != ERR_NOT_FOUND) {
            return err;
        }
        e->is_at_changes = true;
    }
    return restore_extend_next_change(e, ret_key, ret_value);
}

/* ---- leases ---- */

int64_t restore_lease_ttl(struct slice row)
{
    struct proto_field f;
    int64_t ttl_s = 0;
    while (proto_next(&row, &f) > 0) {
        ttl_s = f.number == LEASE_TTL ? (int64_t)f.value : ttl_s;
    }
    return ttl_s;
}

int restore_each_lease(const char *snapshot,
                       void (*visit)(void *ctx, const struct restore_lease *l),
                       void *ctx)
{
    struct snapshot_reader *r;
    struct slice id, row;
    int err = snapshot_reader_open(snapshot, &r);
    if (err) {
        return restore_fail_snapshot(err, snapshot);
    }
    err = snapshot_reader_bucket(r, "lease");
    while (!err && (err = snapshot_reader_next(r, &id, &row)) == 0) {
        if (id.size == sizeof(uint64_t)) {
            visit(ctx, &(struct restore_lease){(int64_t)get_be64(id.data),
                                               restore_lease_ttl(row)});
        }
    }
    snapshot_reader_close(r);
    return err == ERR_NOT_FOUND ? 0 : restore_fail_snapshot(err, snapshot);
}

static int encode_lease(struct extend *e, struct slice *ret_key,
                        struct slice *ret_value)
{
    const struct restore_lease *l = &e->changes->leases[e->lease++];
    uint8_t *end = e->value_bytes;
    put_be64(e->key_bytes, (uint64_t)l->id);
    *end++ = LEASE_ID << 3;
    end = varint_put(end, (uint64_t)l->id);
    *end++ = LEASE_TTL << 3;
    end = varint_put(end, (uint64_t)l->ttl_s);
    *ret_key = slice_of(e->key_bytes, sizeof(uint64_t));
    *ret_value = slice_of(e->value_bytes, (size_t)(end - e->value_bytes));
    return 0;
}

/* Merges both lists. If both have the same lease, that of the snapshot is
 * used, which may have a remaining TTL. */
static int next_lease(struct extend *e, struct slice *ret_key,
                      struct slice *ret_value)
{
    if (!e->has_record) {
        int err = snapshot_reader_next(e->snapshot, &e->key, &e->value);
        if (err && err != ERR_NOT_FOUND) {
            return err;
        }
        e->has_record = true;
        e->key = err ? slice_of(NULL, 0) : e->key;
    }
    if (e->lease < e->changes->lease_count) {
        const struct restore_lease *l = &e->changes->leases[e->lease];
        uint8_t id[sizeof(uint64_t)];
        put_be64(id, (uint64_t)l->id);
        int order =
            e->key.size ? slice_cmp(slice_of(id, sizeof id), e->key) : -1;
        if (order < 0 || (order == 0 && l->replaces &&
                          l->ttl_s != restore_lease_ttl(e->value))) {
            e->has_record = order < 0;
            return encode_lease(e, ret_key, ret_value);
        }
        e->lease += order == 0;
    }
    if (e->key.size == 0) {
        return ERR_NOT_FOUND;
    }
    e->has_record = false;
    *ret_key = e->key;
    *ret_value = e->value;
    return 0;
}

static int restore_extend_next_record(void *ctx, struct slice *ret_key,
                                      struct slice *ret_value)
{
    struct extend *e = ctx;
    return e->kind == KIND_KEYS ? next_key(e, ret_key, ret_value)
           : e->kind == KIND_LEASES
               ? next_lease(e, ret_key, ret_value)
               : snapshot_reader_next(e->snapshot, ret_key, ret_value);
}

/* ---- writing ---- */

struct output {
    int fd;
    struct pace pace;
    struct snapshot_hash *hash;
    int number; /* errno of a failed write, or 0 */
};

static int restore_extend_write_bytes(void *ctx, struct slice bytes)
{
    struct output *o = ctx;
    if (pace_write(&o->pace, o->fd, bytes) != 0) {
        o->number = errno;
        return errno == ENOSPC || errno == EDQUOT ? ERR_NO_SPACE : ERR_IO;
    }
    if (o->hash) {
        snapshot_hash_add(o->hash, bytes);
    }
    return 0;
}

static int write_hash(struct output *o)
{
    uint8_t hash[SNAPSHOT_HASH_SIZE];
    snapshot_hash_end(o->hash, hash);
    snapshot_hash_free(o->hash);
    o->hash = NULL;
    return restore_extend_write_bytes(o, slice_of(hash, sizeof hash));
}

int restore_write(const char *snapshot, const struct snapshot_source *source,
                  int fd)
{
    struct output o = {.fd = fd, .hash = snapshot_hash_new()};
    const struct snapshot_sink sink = {restore_extend_write_bytes, &o};
    uint64_t bytes = 0;
    int err = snapshot_measure(source, &bytes);
    err = err ? err : snapshot_write(source, bytes, &sink);
    err = err ? err : write_hash(&o);
    snapshot_hash_free(o.hash);
    if (o.number) {
        return restore_fail(err, "cannot write the backup: %s",
                            strerror(o.number));
    }
    return err ? restore_fail_snapshot(err, snapshot) : 0;
}

int restore_rewrite(const char *snapshot, struct snapshot_reader **reader,
                    const struct snapshot_source *source, int fd)
{
    int err = snapshot_reader_open(snapshot, reader);
    if (err) {
        return restore_fail_snapshot(err, snapshot);
    }
    err = restore_write(snapshot, source, fd);
    snapshot_reader_close(*reader);
    return err;
}

int restore_extend(const char *snapshot, const struct restore_changes *changes,
                   int fd)
{
    struct extend e = {.changes = changes};
    const struct snapshot_source source = {restore_extend_rewind,
                                           restore_extend_next_bucket,
                                           restore_extend_next_record, &e};
    return restore_rewrite(snapshot, &e.snapshot, &source, fd);
}
