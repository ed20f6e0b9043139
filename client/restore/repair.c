/*
 * Repairs a damaged store: all records with a right checksum are copied through
 * a snapshot to a new store, which builds a new index.
 *
 * The log stays as it is. If records are lost, as much of it as possible is
 * applied first, and the next start is a forced recovery, which begins a new
 * history.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/array.h"
#include "base/bug.h"
#include "base/bytes.h"
#include "base/endian.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/pace.h"
#include "internal.h"
#include "kvdb/kvdb.h"
#include "mvcc/mvcc.h"
#include "proto/proto.h"

struct loss {
    int64_t revision;
    struct bytes *key;  /* NULL: unknown */
    bool is_from_index; /* otherwise from the damaged record, and perhaps wrong
                         */
};

struct losses {
    struct loss *list;
    size_t count, capacity;
    bool is_complete; /* set before the records are read a second time */
    int64_t revision;
    uint64_t index; /* of the old store */
};

/* ---- the old store ---- */

/* Returns the key of a damaged record, or NULL. The key is the first field, so
 * it is often intact. */
static struct bytes *restore_repair_key_of(struct slice kv)
{
    struct proto_field f;
    bool has_key = proto_next(&kv, &f) > 0 && f.number == KEY_VALUE_KEY;
    return has_key && f.bytes.size ? bytes_copy(f.bytes) : NULL;
}

static void add_loss(struct losses *l, struct loss loss)
{
    ARRAY_RESERVE(l->list, l->capacity, l->count + 1, 16);
    l->list[l->count++] = loss;
}

static void clear_losses(struct losses *l)
{
    for (size_t i = 0; i < l->count; i++) {
        bytes_unref(l->list[i].key);
    }
    free(l->list);
    *l = (struct losses){0};
}

/* Hidden records mean damaged pages, to which nothing must be written. */
static bool has_only_damaged_records(const struct losses *l)
{
    for (size_t i = 0; i < l->count; i++) {
        if (l->list[i].revision == 0) {
            return false;
        }
    }
    return l->count > 0;
}

static void on_skipped_record(void *ctx, int64_t revision, struct slice kv)
{
    struct losses *l = ctx;
    if (!l->is_complete) {
        add_loss(l, (struct loss){.revision = revision,
                                  .key = restore_repair_key_of(kv)});
    }
}

struct output {
    int fd;
    struct pace pace;
};

static int restore_repair_write_bytes(void *ctx, struct slice bytes)
{
    struct output *o = ctx;
    return pace_write(&o->pace, o->fd, bytes) == 0 ? 0
           : errno == ENOSPC                       ? ERR_NO_SPACE
                                                   : ERR_IO;
}

static int restore_repair_write_snapshot(struct mvcc_snapshot *snapshot,
                                         const char *path,
                                         struct losses *losses)
{
    const struct snapshot_source *source = mvcc_snapshot_source(snapshot);
    struct output o = {
        .fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600)};
    const struct snapshot_sink sink = {restore_repair_write_bytes, &o};
    uint64_t bytes = 0;
    if (o.fd < 0) {
        return restore_fail(ERR_IO, "%s: %s", path, strerror(errno));
    }
    mvcc_snapshot_skip_damaged(snapshot, on_skipped_record, losses);
    int err = snapshot_measure(source, &bytes);
    losses->is_complete = true;
    err = err ? err : snapshot_write(source, bytes, &sink);
    close(o.fd);
    if (err == ERR_NO_SPACE) {
        return restore_fail(err,
                            "the disk has no room for an uncompressed copy of "
                            "the records (%llu bytes)",
                            (unsigned long long)bytes);
    }
    return err ? restore_fail(err, "cannot read the store: %s", err_text(err))
               : 0;
}

static int restore_repair_read_old(const char *path, const char *snapshot_path,
                                   struct losses *losses)
{
    struct restore_store s;
    int err = restore_store_open(path, true, &s);
    if (err) {
        return err;
    }
    struct mvcc_snapshot *snapshot = restore_open_snapshot(&s);
    if (snapshot) {
        err = restore_repair_write_snapshot(snapshot, snapshot_path, losses);
        losses->revision = mvcc_revision(s.mvcc);
        losses->index = mvcc_durable_index(s.mvcc);
    } else {
        err = restore_fail(ERR_CORRUPT, "cannot read the store: %s",
                           err_text(ERR_CORRUPT));
    }
    mvcc_snapshot_close(snapshot);
    restore_store_close(&s);
    return err;
}

/* ---- what is lost ---- */

struct comparison {
    struct mvcc *old, *fresh;
    struct losses *losses;
    bool has_failed; /* The old index could not be read for some key. */
};

static bool note_missing_key(void *ctx, const struct mvcc_kv *old)
{
    struct comparison *c = ctx;
    struct mvcc_stat last;
    int err =
        mvcc_change_at(c->fresh, old->key, mvcc_revision(c->fresh), &last);
    /* After a crash the old index may lack a later deletion. */
    if (err || (last.version == 0 && last.mod_revision <= old->mod_revision)) {
        add_loss(c->losses,
                 (struct loss){old->mod_revision, bytes_copy(old->key), true});
    }
    return true;
}

static bool note_outdated_key(void *ctx, const struct mvcc_kv *fresh)
{
    struct comparison *c = ctx;
    struct mvcc_stat last;
    int err = mvcc_change_at(c->old, fresh->key, mvcc_revision(c->old), &last);
    if (err == ERR_KEY_NOT_FOUND) {
        /* A compaction may have removed the key's deletion, but skipped the
         * damaged block with its value. */
        last.mod_revision = mvcc_compact_revision(c->old);
        err = 0;
    }
    c->has_failed |= err != 0;
    if (err == 0 && last.mod_revision > fresh->mod_revision) {
        add_loss(c->losses, (struct loss){last.mod_revision,
                                          bytes_copy(fresh->key), true});
    }
    return true;
}

static int compare_indexes(void *ctx)
{
    struct comparison *c = ctx;
    const struct mvcc_range all = {
        .key = slice_of("", 1), .end = slice_of("", 1), .keys_only = true};
    c->has_failed |= mvcc_range(c->old, &all, note_missing_key, c, NULL) != 0;
    return mvcc_range(c->fresh, &all, note_outdated_key, c, NULL);
}

/* Damage can hide or falsify the keys of records, but the old index still has
 * them. False: it is damaged too, or lacks the last records before a crash, so
 * further keys may be lost. */
static bool name_lost_keys(const char *old_path, struct mvcc *fresh,
                           struct losses *losses)
{
    struct restore_store old;
    if (restore_store_open(old_path, true, &old) != 0) {
        return false;
    }
    bool is_recovered = mvcc_recover(old.mvcc) == 0;
    if (!is_recovered) {
        restore_store_close(&old);
        if (restore_store_open(old_path, true, &old) != 0) {
            return false;
        }
    }
    struct comparison c = {old.mvcc, fresh, losses};
    int err = kvdb_try(compare_indexes, &c);
    restore_store_close(&old);
    return is_recovered && err == 0 && !c.has_failed;
}

/* By revision, and those from the index first. */
static int compare_losses(const void *a, const void *b)
{
    const struct loss *x = a, *y = b;
    return x->revision != y->revision
               ? (x->revision > y->revision) - (x->revision < y->revision)
               : y->is_from_index - x->is_from_index;
}

static void report_loss(struct mvcc *m, const struct loss *l,
                        struct restore_tail *tail)
{
    struct mvcc_kv kv;
    struct restore_lost one = {.revision = l->revision};
    if (l->key) {
        one.key = bytes_slice(l->key);
        one.now = mvcc_get(m, one.key, &kv) == 0 ? kv.mod_revision : 0;
    }
    tail->report(tail->ctx, &one);
    if (one.now <= one.revision) {
        restore_tail_add_loss(tail, one.key);
    }
}

static void report_losses(const char *old_path, struct mvcc *fresh,
                          struct losses *losses, struct restore_tail *tail)
{
    size_t record_count = losses->count;
    bool has_all_names = name_lost_keys(old_path, fresh, losses);
    qsort(losses->list, losses->count, sizeof *losses->list, compare_losses);
    /* Hidden records have revision 0. One line stands for all of them. */
    if (!has_all_names ||
        (losses->count == record_count && losses->list[0].revision == 0)) {
        report_loss(fresh, &(struct loss){0}, tail);
    }
    int64_t named = 0; /* the last revision that the index has named */
    for (size_t i = 0; i < losses->count; i++) {
        const struct loss *l = &losses->list[i];
        named = l->is_from_index ? l->revision : named;
        if (l->is_from_index || l->revision != named) {
            report_loss(fresh, l, tail);
        }
    }
}

/* ---- the new store ---- */

/* Syncs everything, because the caller may delete the old directory next. */
int restore_sync_all(const char *directory)
{
    int fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int err = fd >= 0 && syncfs(fd) == 0
                  ? 0
                  : restore_fail(ERR_IO, "%s: %s", directory, strerror(errno));
    if (fd >= 0) {
        close(fd);
    }
    return err;
}

static int make_repaired_store(const char *snapshot, const char *fresh)
{
    uint64_t index, term;
    int err = mvcc_install(snapshot, fresh, NULL, &index, &term);
    return err ? restore_fail(err, "cannot create the new store: %s",
                              err_text(err))
               : 0;
}

/* A key that reverts to a value whose lease has ended would never expire. */
static void revive_lease(const struct restore_store *s, struct slice key)
{
    struct mvcc_stat stat;
    uint8_t id[8], row[4 * VARINT_SIZE_MAX];
    if (mvcc_stat(s->mvcc, key, &stat) != 0 || stat.lease == 0) {
        return;
    }
    put_be64(id, (uint64_t)stat.lease);
    if (kvdb_get(s->db, KVDB_LEASE, slice_of(id, sizeof id),
                 &(struct slice){0}) == ERR_NOT_FOUND) {
        uint8_t *end = proto_u64(proto_u64(row, LEASE_ID, (uint64_t)stat.lease),
                                 LEASE_TTL, 1);
        kvdb_stage_put(s->db, KVDB_LEASE, slice_of(id, sizeof id),
                       slice_of(row, (size_t)(end - row)));
    }
}

/* The log's entries must get their original revisions, even if the last records
 * are lost. The old revisions have gaps, so they are compacted. */
static int restore_repair_settle(const char *old_path, const char *fresh_path,
                                 struct losses *losses,
                                 struct restore_tail *tail)
{
    struct restore_store s;
    int err = restore_store_open(fresh_path, false, &s);
    if (err == 0) {
        report_losses(old_path, s.mvcc, losses, tail);
        for (size_t i = 0; i < tail->lost_count; i++) {
            if (tail->lost[i].size) {
                revive_lease(&s, tail->lost[i]);
            }
        }
        losses->revision += HAS_BUG(LIFE_REPAIR_BUMPS_FIRST);
        mvcc_raise_revision(s.mvcc, losses->revision - mvcc_revision(s.mvcc));
        mvcc_flush(s.mvcc, NULL, NULL);
        kvdb_drain(s.db);
        restore_store_close(&s);
    }
    return err;
}

static int restore_repair_replace(const char *fresh, const char *store)
{
    char *locks[] = {mem_printf("%s-lock", fresh),
                     mem_printf("%s-lock", store)};
    for (size_t i = 0; i < sizeof locks / sizeof *locks; i++) {
        unlink(locks[i]);
        free(locks[i]);
    }
    return rename(fresh, store) == 0
               ? 0
               : restore_fail(ERR_IO, "%s: %s", store, strerror(errno));
}

int restore_repair(const char *copy,
                   void (*lost)(void *ctx, const struct restore_lost *),
                   void *ctx, bool *ret_has_peers)
{
    struct restore_tail tail = {.report = lost, .ctx = ctx};
    struct losses losses = {0};
    struct restore_check check;
    char *store = mem_printf("%s/member/store.mdb", copy);
    char *fresh = mem_printf("%s/member/store.new.mdb", copy);
    char *snapshot = mem_printf("%s/member/repair.db", copy);
    /* A member that waits for a new store has moved its own aside. */
    char *aside = mem_printf("%s/member/store.damaged.mdb", copy);
    kvdb_try_catch_faults();
    int err =
        access(store, F_OK) == 0 || rename(aside, store) == 0
            ? restore_repair_read_old(store, snapshot, &losses)
            : restore_fail(ERR_NOT_FOUND, "%s: %s", store, strerror(errno));
    if (err == 0 && has_only_damaged_records(&losses) &&
        !HAS_BUG(LIFE_REPAIR_BUMPS_FIRST) &&
        restore_replay(copy, store, losses.index)) {
        clear_losses(&losses);
        unlink(snapshot);
        err = restore_repair_read_old(store, snapshot, &losses);
    }
    err = err ? err : make_repaired_store(snapshot, fresh);
    unlink(snapshot);
    if (err == 0 && losses.count) {
        err = restore_repair_settle(store, fresh, &losses, &tail);
    }
    err = err ? err : restore_copy_epochs(store, fresh);
    err = err ? err : restore_repair_replace(fresh, store);
    err = err ? err : restore_check(copy, &check);
    if (err == 0 && losses.count) {
        err = restore_tail_read(&tail, copy, &check);
        *ret_has_peers = check.member_count > 1 || tail.adds_member;
        err = err ? err
                  : restore_end_history(copy, check.revision, *ret_has_peers);
    }
    err = err ? err : restore_sync_all(copy);
    free(tail.lost);
    clear_losses(&losses);
    free(store);
    free(aside);
    free(fresh);
    free(snapshot);
    return err;
}
