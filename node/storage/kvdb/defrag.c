/*
 * Defragmentation: copies every row to a new file, which then replaces the old
 * one, while the loop continues to read and write. The file is copied in slices
 * (twin.c), between which the store thread runs other jobs.
 *
 *   copy and compare slices -> sync -> rename -> sync the directory
 *           -> use the new file
 *
 * If a crash comes before the rename, the next start deletes the new file;
 * after the rename the new file is complete. Read transactions on the old file
 * stay valid (the loop's until the next kvdb_poll(), those of snapshots and
 * hashes). The old environment is closed when the last of them has ended.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/err.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/release.h"
#include "internal.h"

struct defrag {
    struct kvdb_job job;
    struct kvdb *db;
    void (*done)(void *ctx, int err);
    void *ctx;
    atomic_bool is_superseded;
    /* loop thread */
    struct list link;
    void (*pause)(void *ctx, uint64_t busy_ns); /* NULL: no pauses */
    bool is_paused;
    /* store thread; the loop's while the job is not submitted */
    struct kvdb_twin *twin;
    bool has_more;
    uint64_t busy_ns; /* duration of the last slice */
};

/* ---- replacing the file ---- */
static void use_new_file(struct kvdb *db, struct kvdb *to)
{
    db->retired[db->retired_count++] =
        (struct kvdb_retired){db->env, db->lock_fd};
    db->env = to->env;
    db->lock_fd = to->lock_fd;
    atomic_fetch_add(&db->commit_count, 1);
    mdb_env_set_userctx(db->env, db);
    kvdb_find_map(db, to->reader);
    MDB_txn *unused = atomic_exchange(&db->next_reader, to->reader);
    if (unused) {
        mdb_txn_abort(unused);
    }
}

/* Renames the file and its lock file, which has the table of readers. An error
 * is returned if the first rename fails, and then nothing has changed. *ret_rc
 * is the errno of the second one, or 0. */
static int rename_both(const char *from, const char *to, int *ret_rc)
{
    int directory;
    int err = kvdb_directory_lock(to, &directory);
    if (err != 0) {
        return err;
    }
    char *new_lock = mem_printf("%s-lock", from);
    char *lock = mem_printf("%s-lock", to);
    if (rename(from, to) != 0) {
        err = errno == ENOSPC ? ERR_NO_SPACE : ERR_IO;
    } else {
        *ret_rc = rename(new_lock, lock) == 0 ? 0 : errno;
    }
    free(new_lock);
    free(lock);
    kvdb_directory_unlock(directory);
    return err;
}

/* After the rename the new file must be used, whatever fails later, since the
 * old one has no name any more. */
static int replace_store_file(struct kvdb *db, struct kvdb *to)
{
    int rc = 0;
    int moved = rename_both(to->path, db->path, &rc);
    if (moved != 0) {
        return moved;
    }
    if (rc == 0 && !db->no_fsync) {
        rc = file_sync_name(db->path) == 0
                 ? mdb_env_set_flags(to->env, MDB_NOSYNC, 0)
                 : errno;
    }
    int err = kvdb_err(rc);
    if (err) {
        kvdb_store_fail(db, err, "cannot replace", mdb_strerror(rc));
    }
    use_new_file(db, to);
    return err;
}

static bool is_stopped(const struct defrag *d)
{
    return atomic_load(&d->db->closing) || atomic_load(&d->db->no_defrag) ||
           atomic_load(&d->is_superseded);
}

/* ---- the store thread's part ---- */
static int kvdb_defrag_begin(struct defrag *d)
{
    struct kvdb *db = d->db;
    if (db->retired_count == KVDB_RETIRED_MAX) {
        return ERR_BUSY;
    }
    int err = kvdb_twin_new(db, &d->twin);
    if (err == 0) {
        db->twin = d->twin;
    }
    return err;
}

static void drop_twin(struct defrag *d)
{
    d->db->twin = NULL;
    kvdb_twin_free(d->twin, d->twin && d->twin->to.env == d->db->env);
    d->twin = NULL;
}

static int run_slice(struct defrag *d)
{
    struct kvdb *db = d->db;
    if (db->failed) {
        return ERR_IO;
    }
    if (is_stopped(d)) {
        return ERR_CANCELED;
    }
    int err = d->twin ? 0 : kvdb_defrag_begin(d);
    if (err == 0) {
        err = kvdb_twin_copy_slice(d->twin);
    }
    return err ? err : replace_store_file(db, &d->twin->to);
}

static int defrag_run(struct kvdb_job *job, MDB_txn *txn)
{
    struct defrag *d = container_of(job, struct defrag, job);
    uint64_t start_ns = clock_now_ns();
    int err = run_slice(d);
    d->has_more = err == ERR_AGAIN;
    d->busy_ns = clock_now_ns() - start_ns;
    bool may_pause = d->has_more && d->twin->bytes_to_copy == 0;
    if (!d->has_more) {
        drop_twin(d);
    }
    return may_pause && d->pause ? 0 : err;
}

/* ---- the loop's part ---- */
static struct defrag *first(struct kvdb *db)
{
    return list_empty(&db->defrags)
               ? NULL
               : container_of(db->defrags.next, struct defrag, link);
}

static void submit(struct defrag *d)
{
    d->is_paused = false;
    kvdb_submit(d->db, &d->job);
}

static void defrag_done(struct kvdb_job *job, int err)
{
    struct defrag *d = container_of(job, struct defrag, job);
    struct kvdb *db = d->db;
    if (err == 0 && d->has_more) {
        d->is_paused = true;
        if (is_stopped(d)) {
            submit(d);
        } else {
            d->pause(d->ctx, d->busy_ns);
        }
        return;
    }
    if (d->twin) {
        drop_twin(d); /* the job was canceled between two slices */
    }
    list_remove(&d->link);
    if (first(db)) {
        submit(first(db));
    }
    d->done(d->ctx, err);
    free(d);
    kvdb_close_retired_soon(db);
}

static void kvdb_defrag_add(struct kvdb *db,
                            void (*pause)(void *ctx, uint64_t busy_ns),
                            void (*done)(void *ctx, int err), void *ctx)
{
    struct defrag *d = mem_zalloc(sizeof *d);
    d->job = (struct kvdb_job){
        .run = defrag_run, .done = defrag_done, .no_txn = true};
    d->db = db;
    d->pause = pause;
    d->done = done;
    d->ctx = ctx;
    list_append(&db->defrags, &d->link);
    if (first(db) == d) {
        submit(d);
    }
}

void kvdb_defragment(struct kvdb *db, void (*done)(void *ctx, int err),
                     void *ctx)
{
    list_each(it, safe, &db->defrags)
    {
        struct defrag *d = container_of(it, struct defrag, link);
        atomic_store(&d->is_superseded, d->pause != NULL);
    }
    kvdb_defragment_next(db);
    kvdb_defrag_add(db, NULL, done, ctx);
}

void kvdb_defragment_slowly(struct kvdb *db,
                            void (*pause)(void *ctx, uint64_t busy_ns),
                            void (*done)(void *ctx, int err), void *ctx)
{
    kvdb_defrag_add(db, pause, done, ctx);
}

void kvdb_defragment_next(struct kvdb *db)
{
    struct defrag *d = first(db);
    if (d && d->is_paused) {
        submit(d);
    }
}

bool kvdb_is_defragmenting(const struct kvdb *db)
{
    return db->rewrite_count || !list_empty(&db->defrags);
}

void kvdb_defragment_stop(struct kvdb *db)
{
    if (db) {
        atomic_store(&db->no_defrag, true);
    }
}

void kvdb_defrag_close(struct kvdb *db)
{
    kvdb_defragment_stop(db);
    kvdb_defragment_next(db);
}

/* ---- replaced files ---- */
void kvdb_close_retired(struct kvdb *db)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < db->retired_count; i++) {
        if (kvdb_is_read(db->retired[i].env)) {
            db->retired[kept++] = db->retired[i];
        } else {
            mdb_env_close(db->retired[i].env);
            release_file(db->retired[i].fd);
        }
    }
    db->retired_count = kept;
}

/* A job that does nothing: the store thread calls kvdb_close_retired() after
 * every job. */
static int close_retired_run(struct kvdb_job *job, MDB_txn *txn)
{
    return 0;
}

static void close_retired_done(struct kvdb_job *job, int err)
{
    free(job);
}

void kvdb_close_retired_soon(struct kvdb *db)
{
    struct kvdb_job *job = mem_zalloc(sizeof *job);
    *job = (struct kvdb_job){
        .run = close_retired_run, .done = close_retired_done, .no_txn = true};
    kvdb_submit(db, job);
}
