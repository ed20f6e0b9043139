/* Reads keys and hashes of a snapshot by means of a temporary store that is
 * created from it. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/endian.h"
#include "base/err.h"
#include "base/mem.h"
#include "internal.h"
#include "mvcc/mvcc.h"
#include "proto/proto.h"
#include "snapshot/snapshot.h"

struct scratch {
    char *folder;
    char *path;
    struct restore_store store;
};

static void scratch_close(struct scratch *s)
{
    restore_store_close(&s->store);
    if (s->folder) {
        restore_folder_remove(s->folder);
    }
    free(s->folder);
    free(s->path);
}

static int scratch_begin(const char *snapshot, struct scratch *s)
{
    int err = restore_store_open(s->path, false, &s->store);
    return err ? restore_fail_snapshot(err, snapshot) : 0;
}

static int scratch_open(const char *snapshot, const char *folder,
                        struct scratch *s)
{
    const struct mvcc_restore how = {.index = 1, .term = 1};
    int64_t revision;
    *s = (struct scratch){.folder = mem_printf("%s/cofre-XXXXXX", folder)};
    if (mkdtemp(s->folder) == NULL) {
        int err =
            restore_fail(ERR_IO, "cannot make a temporary store in %s: %s",
                         folder, strerror(errno));
        free(s->folder);
        s->folder = NULL;
        return err;
    }
    s->path = mem_printf("%s/store.mdb", s->folder);
    if (restore_is_store(snapshot)) {
        int err = restore_copy_store(snapshot, s->path);
        return err ? err : scratch_begin(snapshot, s);
    }
    int err = mvcc_restore(snapshot, s->path, &how, &revision);
    return err ? restore_fail_snapshot(err, snapshot)
               : scratch_begin(snapshot, s);
}

/* ---- keys ---- */

int restore_count_keys(const char *snapshot, const char *scratch,
                       int64_t *ret_count)
{
    struct scratch s;
    const struct mvcc_range all = {
        .key = slice_of("", 1), .end = slice_of("", 1), .count_only = true};
    int err = scratch_open(snapshot, scratch, &s);
    if (err == 0) {
        err = mvcc_range(s.store.mvcc, &all, NULL, NULL, ret_count);
    }
    scratch_close(&s);
    return err;
}

struct reading {
    bool (*visit)(void *ctx, const struct restore_key *key);
    void *ctx;
    struct kvdb *db;
};

static int64_t restore_question_lease_ttl(struct kvdb *db, int64_t lease)
{
    uint8_t id[sizeof lease];
    struct slice row = {NULL, 0};
    struct proto_field f;
    int64_t ttl_s = 0;
    put_be64(id, (uint64_t)lease);
    if (lease && kvdb_get(db, KVDB_LEASE, slice_of(id, sizeof id), &row) == 0) {
        while (proto_next(&row, &f) > 0) {
            ttl_s = f.number == LEASE_TTL ? (int64_t)f.value : ttl_s;
        }
    }
    return ttl_s;
}

static bool visit_key(void *ctx, const struct mvcc_kv *kv)
{
    const struct reading *r = ctx;
    return r->visit(r->ctx, &(struct restore_key){
                                kv->key, kv->value, kv->lease,
                                restore_question_lease_ttl(r->db, kv->lease)});
}

int restore_read_range(const char *snapshot, const char *scratch,
                       struct slice key, struct slice end,
                       bool (*visit)(void *ctx, const struct restore_key *key),
                       void *ctx, int64_t *ret_revision)
{
    struct scratch s;
    struct reading r = {visit, ctx};
    const struct mvcc_range range = {.key = key, .end = end};
    int err = scratch_open(snapshot, scratch, &s);
    if (err == 0) {
        r.db = s.store.db;
        err = mvcc_range(s.store.mvcc, &range, visit_key, &r, NULL);
        err = err ? restore_fail_snapshot(err, snapshot) : 0;
    }
    if (err == 0) {
        *ret_revision = mvcc_revision(s.store.mvcc);
    }
    scratch_close(&s);
    return err;
}

/* ---- hash ---- */

struct hash_answer {
    int err;
    struct mvcc_hash hash;
};

static void restore_question_hashed(void *ctx, int err,
                                    const struct mvcc_hash *hash)
{
    struct hash_answer *a = ctx;
    a->err = err;
    if (err == 0) {
        a->hash = *hash;
    }
}

int restore_hash_kv(const char *snapshot, const char *scratch, int64_t revision,
                    struct restore_hash *ret_hash)
{
    struct scratch s;
    struct hash_answer a = {.err = ERR_CANCELED};
    struct stat file;
    int err = restore_find_file(snapshot, &file);
    if (err != 0) {
        return err;
    }
    err = scratch_open(snapshot, scratch, &s);
    if (err == 0) {
        err = mvcc_hash_kv(s.store.mvcc, revision, restore_question_hashed, &a);
        if (err == 0) {
            kvdb_drain(s.store.db); /* runs a resumed compaction and the hash */
            err = a.err;
        }
        if (err == ERR_COMPACTED || err == ERR_FUTURE) {
            restore_fail(err,
                         err == ERR_COMPACTED
                             ? "mvcc: required revision has been compacted"
                             : "mvcc: required revision is a future revision");
        } else if (err != 0) {
            restore_fail_snapshot(err, snapshot);
        }
    }
    scratch_close(&s);
    if (err == 0) {
        *ret_hash = (struct restore_hash){a.hash.hash, a.hash.hash_revision,
                                          a.hash.compact_revision};
    }
    return err;
}
