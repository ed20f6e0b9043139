/*
 * Repairs a damaged store: all records with a right checksum are copied through
 * a snapshot to a new store, which builds a new index.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/pace.h"
#include "base/revision_clock.h"
#include "internal.h"
#include "kvdb/kvdb.h"
#include "mvcc/mvcc.h"
#include "proto/proto.h"

struct loss {
    int64_t revision;
    struct bytes *key; /* NULL: unknown */
};

struct losses {
    struct loss *list;
    size_t count, capacity;
    bool is_complete; /* set before the records are read a second time */
    uint64_t index, term;
    int64_t revision;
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

static void add_loss(void *ctx, int64_t revision, struct slice kv)
{
    struct losses *l = ctx;
    if (l->is_complete) {
        return;
    }
    ARRAY_RESERVE(l->list, l->capacity, l->count + 1, 16);
    l->list[l->count++] = (struct loss){revision, restore_repair_key_of(kv)};
}

struct output {
    int fd;
    struct pace pace;
};

static int restore_repair_write_bytes(void *ctx, struct slice bytes)
{
    struct output *o = ctx;
    return pace_write(&o->pace, o->fd, bytes);
}

static int restore_repair_write_snapshot(struct mvcc_snapshot *snapshot,
                                         const char *path,
                                         struct losses *losses)
{
    const struct snapshot_source *source = mvcc_snapshot_source(snapshot);
    struct output o = {
        .fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600)};
    const struct snapshot_sink sink = {restore_repair_write_bytes, &o};
    uint64_t bytes;
    if (o.fd < 0) {
        return restore_fail(ERR_IO, "%s: %s", path, strerror(errno));
    }
    mvcc_snapshot_skip_damaged(snapshot, add_loss, losses);
    int err = snapshot_measure(source, &bytes);
    losses->is_complete = true;
    err = err ? err : snapshot_write(source, bytes, &sink);
    close(o.fd);
    return err ? restore_fail(err, "the store: %s", err_text(err)) : 0;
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
        losses->index = mvcc_snapshot_index(snapshot);
        losses->term = mvcc_snapshot_term(snapshot);
    } else {
        err = restore_fail(ERR_CORRUPT, "the store: %s", err_text(ERR_CORRUPT));
    }
    mvcc_snapshot_close(snapshot);
    restore_store_close(&s);
    return err;
}

/* ---- the new store ---- */

static void report_loss(struct mvcc *m, const struct loss *l,
                        void (*lost)(void *ctx, const struct restore_lost *),
                        void *ctx)
{
    struct mvcc_kv kv;
    struct restore_lost one = {.revision = l->revision};
    if (l->key) {
        one.key = bytes_slice(l->key);
        one.now = mvcc_get(m, one.key, &kv) == 0 ? kv.mod_revision : 0;
    }
    lost(ctx, &one);
}

static int report_losses(const char *path, const struct losses *losses,
                         void (*lost)(void *ctx, const struct restore_lost *),
                         void *ctx)
{
    struct restore_store s;
    int err = restore_store_open(path, false, &s);
    if (err) {
        return err;
    }
    for (size_t i = 0; i < losses->count; i++) {
        report_loss(s.mvcc, &losses->list[i], lost, ctx);
    }
    restore_store_close(&s);
    return 0;
}

/* Syncs everything, because the caller may delete the old directory next. */
static int sync_all(const char *folder)
{
    int fd = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int err = fd >= 0 && syncfs(fd) == 0
                  ? 0
                  : restore_fail(ERR_IO, "%s: %s", folder, strerror(errno));
    if (fd >= 0) {
        close(fd);
    }
    return err;
}

/* Clients may have seen the lost records. If there are any, the revision is
 * raised and the history compacted, which cancels all watches, so that clients
 * read the keys again. */
static int make_repaired_store(const char *snapshot, const char *fresh,
                               const struct losses *losses)
{
    struct mvcc_restore restore = {.index = losses->index,
                                   .term = losses->term,
                                   .bump_revision =
                                       revision_clock_skip(losses->revision)};
    uint64_t index, term;
    struct mvcc_restored restored;
    int err = losses->count
                  ? mvcc_restore(snapshot, fresh, &restore, &restored)
                  : mvcc_install(snapshot, fresh, NULL, &index, &term);
    return err ? restore_fail(err, "the new store: %s", err_text(err)) : 0;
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
                   void *ctx)
{
    struct losses losses = {0};
    struct restore_check check;
    char *store = mem_printf("%s/member/store.mdb", copy);
    char *fresh = mem_printf("%s/member/store.new.mdb", copy);
    char *snapshot = mem_printf("%s/member/repair.db", copy);
    int err =
        access(store, F_OK) == 0
            ? restore_repair_read_old(store, snapshot, &losses)
            : restore_fail(ERR_NOT_FOUND, "%s: %s", store, strerror(errno));
    err = err ? err : make_repaired_store(snapshot, fresh, &losses);
    unlink(snapshot);
    err = err ? err : report_losses(fresh, &losses, lost, ctx);
    err = err ? err : restore_repair_replace(fresh, store);
    err = err ? err : restore_check(copy, &check);
    err = err ? err : sync_all(copy);
    for (size_t i = 0; i < losses.count; i++) {
        if (losses.list[i].key) {
            bytes_unref(losses.list[i].key);
        }
    }
    free(losses.list);
    free(store);
    free(fresh);
    free(snapshot);
    return err;
}
