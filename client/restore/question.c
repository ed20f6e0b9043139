/* Reads keys and hashes of a snapshot, and trims it, by means of a temporary
 * store that is created from it. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/endian.h"
#include "base/err.h"
#include "base/file.h"
#include "base/idmap.h"
#include "base/mem.h"
#include "internal.h"
#include "mvcc/mvcc.h"
#include "snapshot/snapshot.h"

struct scratch {
    char *directory;
    char *path;
    struct restore_store store;
};

static void scratch_close(struct scratch *s)
{
    restore_store_close(&s->store);
    if (s->directory) {
        file_remove_tree(s->directory);
    }
    free(s->directory);
    free(s->path);
}

static int scratch_begin(const char *snapshot, struct scratch *s)
{
    int err = restore_store_open(s->path, false, &s->store);
    return err ? restore_fail_snapshot(err, snapshot) : 0;
}

static int scratch_open(const char *snapshot, const char *directory,
                        struct scratch *s)
{
    const struct mvcc_restore how = {.index = 1, .term = 1};
    struct mvcc_restored restored;
    *s =
        (struct scratch){.directory = mem_printf("%s/cofre-XXXXXX", directory)};
    if (mkdtemp(s->directory) == NULL) {
        int err =
            restore_fail(ERR_IO, "cannot create a temporary store in %s: %s",
                         directory, strerror(errno));
        free(s->directory);
        s->directory = NULL;
        return err;
    }
    s->path = mem_printf("%s/store.mdb", s->directory);
    if (restore_is_store(snapshot)) {
        int err = restore_copy_store(snapshot, s->path);
        return err ? err : scratch_begin(snapshot, s);
    }
    int err = mvcc_restore(snapshot, s->path, &how, &restored);
    return err ? restore_fail_snapshot(err, snapshot)
               : scratch_begin(snapshot, s);
}

static void scratch_note_result(void *ctx, int err)
{
    *(int *)ctx = err;
}

/* Does nothing if the store is compacted that far. It is opened again, because
 * it would otherwise return the hash from before the compaction. */
static int scratch_compact(const char *snapshot, struct scratch *s,
                           int64_t revision)
{
    struct mvcc *m = s->store.mvcc;
    int result = ERR_CANCELED;
    if (revision <= 0 || revision <= mvcc_compact_revision(m)) {
        return 0;
    }
    mvcc_begin(m);
    int err = mvcc_compact(m, revision, scratch_note_result, &result);
    mvcc_end(m, mvcc_applied_index(m) + 1, 1);
    kvdb_drain(s->store.db);
    restore_store_close(&s->store);
    s->store = (struct restore_store){0};
    err = err ? err : result;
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
    put_be64(id, (uint64_t)lease);
    return lease && kvdb_get(db, KVDB_LEASE, slice_of(id, sizeof id), &row) == 0
               ? restore_lease_ttl(row)
               : 0;
}

static bool visit_key(void *ctx, const struct mvcc_kv *kv)
{
    const struct reading *r = ctx;
    return r->visit(r->ctx,
                    &(struct restore_key){
                        kv->key, kv->value, kv->lease,
                        restore_question_lease_ttl(r->db, kv->lease),
                        kv->create_revision, kv->mod_revision, kv->version});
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
    return restore_hash_kv_compacted(snapshot, scratch, 0, revision, ret_hash);
}

int restore_hash_kv_compacted(const char *snapshot, const char *scratch,
                              int64_t compact_revision, int64_t revision,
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
    err = err ? err : scratch_compact(snapshot, &s, compact_revision);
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

/* ---- trimming ---- */

struct trimming {
    struct kvdb *db;
    struct idmap attached; /* the leases that keys have */
    bool (*keeps_lease)(void *ctx, int64_t id);
    void *ctx;
};

static void restore_trim_attach(void *ctx, int64_t lease, struct slice key)
{
    struct trimming *t = ctx;
    idmap_put(&t->attached, (uint64_t)lease, t);
}

static int restore_trim_lease(void *ctx, struct slice key, struct slice row)
{
    struct trimming *t = ctx;
    uint64_t id = key.size == sizeof id ? get_be64(key.data) : 0;
    if (id && t->keeps_lease && !idmap_get(&t->attached, id) &&
        !t->keeps_lease(t->ctx, (int64_t)id)) {
        kvdb_stage_del(t->db, KVDB_LEASE, key);
    }
    return 0;
}

static int restore_trim_store(const char *snapshot, struct restore_store *s,
                              struct trimming *t, int fd)
{
    int flushed = ERR_CANCELED;
    int err = mvcc_each_leased(s->mvcc, restore_trim_attach, t);
    err = err ? err : kvdb_each(s->db, KVDB_LEASE, restore_trim_lease, t);
    mvcc_flush(s->mvcc, scratch_note_result, &flushed);
    kvdb_drain(s->db); /* also finishes a compaction that the snapshot began */
    err = err ? err : flushed;
    struct mvcc_snapshot *trimmed = err ? NULL : restore_open_snapshot(s);
    if (!trimmed) {
        return restore_fail_snapshot(err ? err : ERR_CORRUPT, snapshot);
    }
    err = ftruncate(fd, 0) == 0 && lseek(fd, 0, SEEK_SET) == 0
              ? restore_write(snapshot, mvcc_snapshot_source(trimmed), fd)
              : restore_fail(ERR_IO, "cannot write the backup: %s",
                             strerror(errno));
    mvcc_snapshot_close(trimmed);
    return err;
}

int restore_trim(const char *snapshot, const char *scratch,
                 int64_t compact_revision,
                 bool (*keeps_lease)(void *ctx, int64_t id), void *ctx, int fd)
{
    struct scratch s;
    struct trimming t = {.keeps_lease = keeps_lease, .ctx = ctx};
    int err = scratch_open(snapshot, scratch, &s);
    err = err ? err : scratch_compact(snapshot, &s, compact_revision);
    t.db = s.store.db;
    err = err ? err : restore_trim_store(snapshot, &s.store, &t, fd);
    idmap_release(&t.attached);
    scratch_close(&s);
    return err;
}
