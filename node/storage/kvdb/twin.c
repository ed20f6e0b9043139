/*
 * The new file of a defragmentation, called the store's twin. It is copied in
 * slices while the store is written to.
 *
 * A slice is the next rows of one table. It is read in its own transaction,
 * because a long one would prevent the reuse of free pages. Changes of rows
 * that were already copied are repeated in the new file after each commit
 * (change.c).
 *
 * The table of revisions is by far the largest. It is copied first, and at the
 * end the rows that were appended in the meantime. So changes of the index,
 * which are at random positions, are written twice only while the index and the
 * small tables are copied.
 */
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/err.h"
#include "base/mem.h"
#include "internal.h"

size_t kvdb_slice_bytes = 4 << 20;

/* One slice of a table. */
struct table_slice {
    struct kvdb_twin *t;
    enum kvdb_table table;
    struct kvdb_copied *copied;
    MDB_txn *txn; /* read transaction of the old file */
    MDB_cursor *from;
    MDB_cursor *to;
    uint32_t rows;
    bool is_last;
};

static bool same_val(MDB_val a, MDB_val b)
{
    return slice_eq(kvdb_slice(a), kvdb_slice(b));
}

/* ---- the last copied row ---- */
static MDB_val copied_key(struct kvdb_copied *p)
{
    return (MDB_val){p->key_size, p->key};
}

static MDB_val copied_value(struct kvdb_copied *p)
{
    return (MDB_val){p->value_size, p->value};
}

static void set_copied(struct table_slice *s, MDB_val key, MDB_val value)
{
    struct kvdb_copied *p = s->copied;
    memmove(p->key, key.mv_data, key.mv_size);
    p->key_size = key.mv_size;
    if (kvdb_is_multi(s->table)) {
        memmove(p->value, value.mv_data, value.mv_size);
        p->value_size = value.mv_size;
    }
}

/* Moves the cursor to the first row after the last copied one, which may have
 * been deleted since. */
static int seek_uncopied(MDB_cursor *at, struct table_slice *s,
                         MDB_val *ret_key, MDB_val *ret_value)
{
    struct kvdb_copied *p = s->copied;
    if (p->key_size == 0) {
        return mdb_cursor_get(at, ret_key, ret_value, MDB_FIRST);
    }
    *ret_key = copied_key(p);
    if (kvdb_is_multi(s->table)) {
        *ret_value = copied_value(p);
        int rc = mdb_cursor_get(at, ret_key, ret_value, MDB_GET_BOTH_RANGE);
        if (rc != MDB_NOTFOUND) {
            return rc == 0 && same_val(*ret_value, copied_value(p))
                       ? mdb_cursor_get(at, ret_key, ret_value, MDB_NEXT)
                       : rc;
        }
    }
    *ret_key = copied_key(p);
    int rc = mdb_cursor_get(at, ret_key, ret_value, MDB_SET_RANGE);
    return rc == 0 && same_val(*ret_key, copied_key(p))
               ? mdb_cursor_get(at, ret_key, ret_value, MDB_NEXT_NODUP)
               : rc;
}

/* ---- a slice ---- */
/* Large tables are written with MDB_APPEND, so that their pages are full. For a
 * key with several values, that flag is only allowed for the first one. */
static unsigned kvdb_twin_flags_of(const struct table_slice *s, MDB_val key,
                                   MDB_val last)
{
    return s->table <= KVDB_LEASE_KEY && !same_val(key, last) ? MDB_APPEND : 0;
}

static int copy_rows(struct table_slice *s)
{
    MDB_val k, v;
    MDB_val last = copied_key(s->copied);
    size_t bytes = 0;
    int rc = seek_uncopied(s->from, s, &k, &v);
    while (rc == 0 && bytes < kvdb_slice_bytes) {
        kvdb_read_ahead(&s->t->ahead, v.mv_data);
        rc = mdb_cursor_put(s->to, &k, &v, kvdb_twin_flags_of(s, k, last));
        if (rc != 0) {
            return kvdb_err(rc);
        }
        bytes += k.mv_size + v.mv_size;
        s->rows++;
        last = k;
        rc = mdb_cursor_get(s->from, &k, &v, MDB_NEXT);
    }
    s->t->bytes_to_copy -=
        bytes < s->t->bytes_to_copy ? bytes : s->t->bytes_to_copy;
    s->is_last = rc == MDB_NOTFOUND;
    return rc == 0 || s->is_last ? 0 : kvdb_err(rc);
}

static int write_table_slice(struct table_slice *s)
{
    MDB_txn *txn;
    struct kvdb *to = &s->t->to;
    int err = kvdb_err(mdb_txn_begin(to->env, NULL, 0, &txn));
    if (err) {
        return err;
    }
    err = kvdb_err(mdb_cursor_open(txn, to->dbi[s->table], &s->to));
    if (err == 0) {
        err = copy_rows(s);
        mdb_cursor_close(s->to);
    }
    if (err) {
        mdb_txn_abort(txn);
        return err;
    }
    return kvdb_err(mdb_txn_commit(txn));
}

/* Compares the slice in both files, and then records its last row as copied. */
static int compare_rows(struct table_slice *s)
{
    MDB_val k[2], v[2];
    int rc = seek_uncopied(s->from, s, &k[0], &v[0]);
    int other = seek_uncopied(s->to, s, &k[1], &v[1]);
    for (uint32_t left = s->rows; left > 0; left--) {
        if (rc != 0 || other != 0 || !same_val(k[0], k[1]) ||
            !same_val(v[0], v[1])) {
            return ERR_CORRUPT;
        }
        if (left == 1) {
            set_copied(s, k[0], v[0]);
            break;
        }
        rc = mdb_cursor_get(s->from, &k[0], &v[0], MDB_NEXT);
        other = mdb_cursor_get(s->to, &k[1], &v[1], MDB_NEXT);
    }
    return 0;
}

static int compare_table_slice(struct table_slice *s)
{
    struct kvdb *to = &s->t->to;
    int err = kvdb_err(mdb_txn_renew(to->reader));
    if (err == 0) {
        err = kvdb_err(mdb_cursor_open(to->reader, to->dbi[s->table], &s->to));
        if (err == 0) {
            err = compare_rows(s);
            mdb_cursor_close(s->to);
        }
        mdb_txn_reset(to->reader);
    }
    return err;
}

static int copy_table_slice(struct table_slice *s)
{
    MDB_dbi dbi = s->t->from->dbi[s->table];
    int err = kvdb_err(mdb_cursor_open(s->txn, dbi, &s->from));
    if (err == 0) {
        err = write_table_slice(s);
        if (err == 0) {
            err = compare_table_slice(s);
        }
        mdb_cursor_close(s->from);
    }
    return err;
}

/* Compares the number of rows in both files, as a check that no change was
 * missed. The rows themselves were compared when they were copied. */
static int check_counts(struct kvdb_twin *t, MDB_txn *txn)
{
    int err = 0;
    for (int i = 0; err == 0 && i < KVDB_TABLE_COUNT; i++) {
        MDB_stat old, new;
        err = kvdb_err(mdb_stat(txn, t->from->dbi[i], &old));
        if (err == 0) {
            err = kvdb_err(mdb_stat(t->to.reader, t->to.dbi[i], &new));
        }
        if (err == 0 && old.ms_entries != new.ms_entries) {
            err = ERR_CORRUPT;
        }
    }
    return err;
}

/* Leaves the new file's read transaction open: the loop takes it over. */
static int kvdb_twin_finish(struct kvdb_twin *t, MDB_txn *txn)
{
    int err = t->from->no_fsync ? 0 : kvdb_err(mdb_env_sync(t->to.env, 1));
    if (err == 0) {
        err = kvdb_err(mdb_txn_renew(t->to.reader));
    }
    return err ? err : check_counts(t, txn);
}

static int copy_next_slice(struct kvdb_twin *t, MDB_txn *txn)
{
    /* At the end, the revisions that were added in the meantime. */
    bool is_end = t->tables_copied == KVDB_TABLE_COUNT;
    enum kvdb_table table =
        is_end ? KVDB_REV : (enum kvdb_table)t->tables_copied;
    struct table_slice s = {
        .t = t, .table = table, .copied = &t->copied[table], .txn = txn};
    int err = copy_table_slice(&s);
    if (err == 0 && s.is_last) {
        if (is_end) {
            return kvdb_twin_finish(t, txn);
        }
        s.copied->is_complete = table != KVDB_REV;
        t->tables_copied++;
    }
    if (err == 0 && pace_file(&t->pace, t->to.lock_fd) != 0) {
        err = kvdb_err(errno);
    }
    return err ? err : ERR_AGAIN;
}

int kvdb_twin_copy_slice(struct kvdb_twin *t)
{
    MDB_txn *txn;
    int err = t->err ? t->err : kvdb_check_room(t->from, kvdb_slice_bytes);
    if (err == 0) {
        err = kvdb_err(mdb_txn_begin(t->from->env, NULL, MDB_RDONLY, &txn));
    }
    if (err == 0) {
        err = copy_next_slice(t, txn);
        mdb_txn_abort(txn);
    }
    return err;
}

/* ---- the file ---- */
static void kvdb_twin_remove_file(const char *path)
{
    char *lock = mem_printf("%s-lock", path);
    unlink(lock);
    free(lock);
    unlink(path);
}

static char *path_of_new(const char *path)
{
    return mem_printf("%s.defrag", path);
}

void kvdb_twin_delete_leftover(const char *path)
{
    char *rest = path_of_new(path);
    kvdb_twin_remove_file(rest);
    free(rest);
}

static int check_room_for_all(const struct kvdb_twin *t)
{
    MDB_txn *txn;
    uint64_t file_bytes, used_bytes;
    int err = kvdb_err(mdb_txn_begin(t->from->env, NULL, MDB_RDONLY, &txn));
    if (err) {
        return err;
    }
    kvdb_measure(txn, &file_bytes, &used_bytes);
    mdb_txn_abort(txn);
    return kvdb_check_room(t->from, used_bytes);
}

int kvdb_twin_new(struct kvdb *db, struct kvdb_twin **ret_twin)
{
    struct kvdb_twin *t = mem_zalloc(sizeof *t);
    *ret_twin = t;
    kvdb_twin_delete_leftover(db->path);
    t->from = db;
    t->to.path = path_of_new(db->path);
    t->to.lock_fd = -1;
    t->to.is_packed = kvdb_is_packed(db);
    t->to.map_bytes = db->map_bytes; /* it will take the place of `db` */
    int err = check_room_for_all(t);
    if (err == 0) {
        /* Without fsync, because the file is synced once at the end. If a crash
         * comes first, the next start deletes the file. */
        err = kvdb_open_files(&t->to, true);
    }
    if (err == 0 && memcmp(t->to.dbi, db->dbi, sizeof t->to.dbi) != 0) {
        err = ERR_MISMATCH;
    }
    if (err == 0) {
        mdb_txn_reset(t->to.reader);
    }
    return err;
}

void kvdb_twin_free(struct kvdb_twin *t, bool is_placed)
{
    if (t == NULL) {
        return;
    }
    if (!is_placed) {
        kvdb_close_files(&t->to);
        kvdb_twin_remove_file(t->to.path);
    }
    free(t->to.path);
    free(t->changes.data);
    free(t);
}
