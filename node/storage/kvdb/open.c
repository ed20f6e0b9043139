/* Opens and closes the LMDB file: lock, map, tables, format. */
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/err.h"
#include "base/file.h"
#include "base/mem.h"
#include "internal.h"

/* Size of the reserved address range, far larger than any store. */
#define MAP_BYTES_MAX ((size_t)1 << 40)
#define MAP_BYTES_MIN ((size_t)1 << 26)

/* Offsets in the first page of an LMDB file: its magic number (MDB_MAGIC) and
 * its page size, which is that of the machine that created the file. */
enum { MAGIC_AT = 16, PAGE_SIZE_AT = 40, PAGE_BYTES_MAX = 1 << 15 };
#define MAGIC 0xbeefc0deu

/* The row of KVDB_STATE that names the program and the format of the file. In
 * format 2 the rows of the index have checksums. A program that only knows
 * format 1 would misread them, so the name changes before the first row is
 * migrated. Format 3 is format 2 with an index that lags behind the records.
 * The name changes back when the index is complete, as after an orderly stop.
 * Format 4 may have blocks, packs and dictionaries besides such rows, and its
 * index may always lag.
 */
#define FORMAT_KEY "format"
#define FORMAT_NAME "cofre-kv "
#define FORMAT_1 "cofre-kv 1"
#define FORMAT_1_TO_2 "cofre-kv 1 to 2"
#define FORMAT_2 "cofre-kv 2"
#define FORMAT_3 "cofre-kv 3"
#define FORMAT_3_TO_4 "cofre-kv 3 to 4"
#define FORMAT_4 "cofre-kv 4"

static const struct {
    const char *name;
    unsigned flags;
} tables[KVDB_TABLE_COUNT] = {
    [KVDB_REV] = {"_rev", 0},
    [KVDB_INDEX] = {"_index", MDB_DUPSORT | MDB_DUPFIXED},
    [KVDB_LONG_KEY] = {"_long_key", 0},
    [KVDB_LEASE_KEY] = {"_lease_key", 0},
    [KVDB_STATE] = {"_state", 0},
    [KVDB_META] = {"meta", 0},
    [KVDB_LEASE] = {"lease", 0},
    [KVDB_ALARM] = {"alarm", 0},
    [KVDB_AUTH] = {"auth", 0},
    [KVDB_AUTH_USERS] = {"authUsers", 0},
    [KVDB_AUTH_ROLES] = {"authRoles", 0},
    [KVDB_MEMBERS] = {"members", 0},
    [KVDB_MEMBERS_REMOVED] = {"members_removed", 0},
    [KVDB_CLUSTER] = {"cluster", 0},
};

static _Thread_local char error_text[512];
static _Thread_local int last_code; /* last error of LMDB, see kvdb_err() */

const char *kvdb_error_text(void)
{
    return error_text;
}

int kvdb_fail(int err, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    vsnprintf(error_text, sizeof error_text, format, args);
    va_end(args);
    return err;
}

const char *kvdb_reason(int err)
{
    return last_code && kvdb_err(last_code) == err ? mdb_strerror(last_code)
                                                   : err_text(err);
}

/* The ERR_* for MDB_BAD_TXN, by which LMDB rejects all calls in a transaction
 * after an error. That error may be unknown, because mdb_cursor_open() does not
 * return it for a page that it cannot read. */
static int after_failure(void)
{
    int before = last_code ? kvdb_err(last_code) : 0;
    return before == ERR_NO_SPACE || before == ERR_NOMEM
               ? ERR_IO
               : kvdb_note_damage(NULL, "a page cannot be read");
}

int kvdb_err(int lmdb_code)
{
    if (lmdb_code != 0 && lmdb_code != MDB_NOTFOUND &&
        lmdb_code != MDB_BAD_TXN) {
        last_code = lmdb_code;
    }
    switch (lmdb_code) {
    case 0:
        return 0;
    case MDB_NOTFOUND:
    case ENOENT:
        return ERR_NOT_FOUND;
    case MDB_KEYEXIST:
        return ERR_EXISTS;
    case MDB_MAP_FULL:
    case ENOSPC:
    case EDQUOT:
    case EFBIG:
        return ERR_NO_SPACE;
    case MDB_CORRUPTED:
    case MDB_PAGE_NOTFOUND:
    case MDB_CURSOR_FULL: /* a cycle of pages */
    case MDB_PAGE_FULL:
    case MDB_INCOMPATIBLE: /* a page of another table */
        return kvdb_note_damage(NULL, "%s", mdb_strerror(lmdb_code));
    case MDB_INVALID:
    case MDB_VERSION_MISMATCH:
        return ERR_CORRUPT;
    case MDB_BAD_VALSIZE:
    case EINVAL:
        return ERR_INVALID;
    case ENOMEM:
        return ERR_NOMEM;
    case MDB_BAD_TXN:
        return after_failure();
    default:
        return ERR_IO;
    }
}

static int lock_file(struct kvdb *db)
{
    db->lock_fd = open(db->path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (db->lock_fd < 0) {
        return kvdb_fail(errno == ENOSPC ? ERR_NO_SPACE : ERR_IO, "%s: %m",
                         db->path);
    }
    if (flock(db->lock_fd, LOCK_EX | LOCK_NB) != 0) {
        return kvdb_fail(errno == EWOULDBLOCK ? ERR_BUSY : ERR_IO, "%s: %m",
                         db->path);
    }
    return 0;
}

static int settle_file(struct kvdb *db)
{
    return file_settle(db->lock_fd, fdatasync, file_drop_cache) == 0
               ? 0
               : kvdb_fail(ERR_IO,
                           "%s: cannot reread the file from disk after a "
                           "failed sync: %m; " FILE_SETTLE_HELP,
                           db->path);
}

static uint32_t number_at(struct slice file, size_t at)
{
    uint32_t number = 0;
    if (file.size >= at + sizeof number) {
        memcpy(&number, file.data + at, sizeof number);
    }
    return number;
}

/* Whether a crash has interrupted the creation of the file, in which LMDB
 * writes the first two pages: it has only zeros, or only the first page. Such a
 * file never had data. */
static bool is_half_made(struct slice file)
{
    if (number_at(file, MAGIC_AT) != MAGIC) {
        return file.size <= 2 * PAGE_BYTES_MAX && slice_is_zero(file);
    }
    uint32_t page = number_at(file, PAGE_SIZE_AT);
    return file.size < PAGE_SIZE_AT + sizeof page ||
           (page <= PAGE_BYTES_MAX && file.size < 2 * page);
}

/* Truncates a half-created file, which LMDB then creates again. */
static int clear_half_made(struct kvdb *db)
{
    const size_t most = 2 * PAGE_BYTES_MAX + 1;
    uint8_t *start = mem_alloc(most);
    ssize_t size = pread(db->lock_fd, start, most, 0);
    bool is_well = size <= 0 || !is_half_made(slice_of(start, (size_t)size)) ||
                   ftruncate(db->lock_fd, 0) == 0;
    free(start);
    return size >= 0 && is_well ? 0 : kvdb_fail(ERR_IO, "%s: %m", db->path);
}

/* LMDB aborts the process when this function returns. */
static void on_assert(MDB_env *env, const char *text)
{
    kvdb_try_abort(text);
    struct kvdb *db = mdb_env_get_userctx(env);
    if (db && db->fatal) {
        db->fatal(db->ctx, ERR_CORRUPT, text);
    }
}

size_t kvdb_map_bytes(const char *path, uint64_t wanted_bytes)
{
    struct rlimit limit = {RLIM_INFINITY};
    struct stat st = {0};
    getrlimit(RLIMIT_AS, &limit);
    stat(path, &st);
    /* A defragmentation needs a second map, and the heap gets the last third.
     */
    uint64_t share = limit.rlim_cur / 3;
    uint64_t needed =
        MAX(MIN(wanted_bytes, MAP_BYTES_MAX), (uint64_t)st.st_size);
    uint64_t bytes = MIN(MAX(share, needed + needed / 4), MAP_BYTES_MAX);
    return roundup(bytes, PAGE_BYTES_MAX * 2);
}

static int open_env_once(struct kvdb *db, unsigned flags, size_t map_bytes)
{
    int rc = mdb_env_create(&db->env);
    if (rc != 0) {
        return rc;
    }
    mdb_env_set_userctx(db->env, db);
    mdb_env_set_assert(db->env, on_assert);
    if ((rc = mdb_env_set_mapsize(db->env, map_bytes)) == 0 &&
        (rc = mdb_env_set_maxdbs(db->env, KVDB_TABLE_COUNT)) == 0 &&
        (rc = mdb_env_set_maxreaders(db->env, KVDB_READERS_MAX)) == 0) {
        rc = mdb_env_open(db->env, db->path, flags, 0600);
    }
    if (rc != 0) {
        mdb_env_close(db->env);
        db->env = NULL;
    }
    return rc;
}

static int open_env(struct kvdb *db, bool no_fsync)
{
    unsigned flags = MDB_NOSUBDIR | MDB_NORDAHEAD | MDB_NOTLS;
    if (no_fsync) {
        flags |= MDB_NOSYNC;
    }
    int directory;
    int err = kvdb_directory_lock(db->path, &directory);
    if (err != 0) {
        return err;
    }
    if (db->map_bytes == 0) {
        db->map_bytes = kvdb_map_bytes(db->path, db->wanted_bytes);
    }
    int rc = open_env_once(db, flags, db->map_bytes);
    /* valgrind rejects a large map with EINVAL. */
    while ((rc == ENOMEM || rc == EINVAL) && db->map_bytes > MAP_BYTES_MIN) {
        db->map_bytes /= 2;
        rc = open_env_once(db, flags, db->map_bytes);
    }
    kvdb_directory_unlock(directory);
    if (rc != 0) {
        return kvdb_fail(
            kvdb_err(rc), "%s: %s%s", db->path, mdb_strerror(rc),
            rc == ENOMEM ? "; raise the address space limit (ulimit -v)" : "");
    }
    return 0;
}

/* Extends the file to the size that LMDB expects, because a read beyond its end
 * would raise SIGBUS. A file may be shorter, since LMDB does not write free
 * pages at the end. If it was truncated by mistake, LMDB reports an error when
 * it reads the zeros. */
static int fill_to_size(struct kvdb *db)
{
    MDB_envinfo info;
    MDB_stat stat;
    struct stat st;
    mdb_env_info(db->env, &info);
    mdb_env_stat(db->env, &stat);
    off_t need = (off_t)(info.me_last_pgno + 1) * stat.ms_psize;
    if (fstat(db->lock_fd, &st) != 0 ||
        (st.st_size < need && ftruncate(db->lock_fd, need) != 0)) {
        return kvdb_fail(ERR_IO, "%s: %m", db->path);
    }
    return 0;
}

static int write_format(const struct kvdb *db, MDB_txn *txn, const char *format)
{
    MDB_val key = kvdb_val(slice_str(FORMAT_KEY));
    MDB_val value = {strlen(format), (void *)(uintptr_t)format};
    return kvdb_row_put(txn, db->dbi[KVDB_STATE], &key, &value);
}

static int check_format(struct kvdb *db, MDB_txn *txn, bool is_new)
{
    if (is_new) {
        return write_format(db, txn, kvdb_is_packed(db) ? FORMAT_4 : FORMAT_2);
    }
    MDB_val key = kvdb_val(slice_str(FORMAT_KEY));
    MDB_val found;
    int rc = mdb_get(txn, db->dbi[KVDB_STATE], &key, &found);
    if (rc != 0) {
        return rc == MDB_NOTFOUND ? MDB_VERSION_MISMATCH : rc;
    }
    struct slice format = kvdb_slice(found);
    db->is_converting = slice_eq_str(format, FORMAT_3_TO_4);
    db->is_packed = db->is_converting || slice_eq_str(format, FORMAT_4);
    if (db->is_packed || slice_eq_str(format, FORMAT_2) ||
        slice_eq_str(format, FORMAT_3)) {
        return 0;
    }
    db->is_migrating = true;
    if (slice_eq_str(format, FORMAT_1_TO_2)) {
        return 0;
    }
    if (slice_eq_str(format, FORMAT_1)) {
        return write_format(db, txn, FORMAT_1_TO_2);
    }
    db->is_newer = slice_starts(format, slice_str(FORMAT_NAME));
    return MDB_VERSION_MISMATCH;
}

bool kvdb_is_migrating(const struct kvdb *db)
{
    return db->is_migrating;
}

int kvdb_finish_migration(const struct kvdb *db, MDB_txn *txn)
{
    return kvdb_mark_lagging_index(db, txn, false);
}

int kvdb_mark_lagging_index(const struct kvdb *db, MDB_txn *txn, bool lags)
{
    return kvdb_is_packed(db)
               ? 0
               : kvdb_err(write_format(db, txn, lags ? FORMAT_3 : FORMAT_2));
}

bool kvdb_is_packed(const struct kvdb *db)
{
    return db->is_packed;
}

bool kvdb_is_converting(const struct kvdb *db)
{
    return db->is_converting;
}

int kvdb_begin_conversion(struct kvdb *db, MDB_txn *txn)
{
    int err = kvdb_err(write_format(db, txn, FORMAT_3_TO_4));
    db->is_packed = db->is_converting = err == 0;
    return err;
}

int kvdb_finish_conversion(struct kvdb *db, MDB_txn *txn)
{
    db->is_converting = false;
    return kvdb_err(write_format(db, txn, FORMAT_4));
}

/* Uses the row with the format, which every store has. The map is global, so
 * only the member's own store, which has `fatal`, may set it. */
void kvdb_find_map(struct kvdb *db, MDB_txn *reader)
{
    MDB_val key = kvdb_val(slice_str(FORMAT_KEY));
    MDB_val value;
    if (db->fatal && mdb_get(reader, db->dbi[KVDB_STATE], &key, &value) == 0) {
        kvdb_note_map(reader, value.mv_data);
    }
}

static int open_tables(struct kvdb *db)
{
    MDB_envinfo info;
    mdb_env_info(db->env, &info);
    bool is_new = info.me_last_txnid == 0;
    MDB_txn *txn = NULL;
    int rc = mdb_txn_begin(db->env, NULL, 0, &txn);
    for (int i = 0; rc == 0 && i < KVDB_TABLE_COUNT; i++) {
        rc = mdb_dbi_open(txn, tables[i].name,
                          tables[i].flags | (is_new ? MDB_CREATE : 0),
                          &db->dbi[i]);
        if (rc == MDB_NOTFOUND) {
            rc = MDB_INVALID;
        }
        if (rc == 0 && (i == KVDB_REV || i == KVDB_INDEX)) {
            rc = mdb_set_compare(txn, db->dbi[i], kvdb_compare_keys);
        }
    }
    if (rc == 0) {
        rc = check_format(db, txn, is_new);
    }
    if (rc == 0 && kvdb_is_packed(db)) {
        rc = mdb_set_compare(txn, db->dbi[KVDB_REV], kvdb_compare_revisions);
    }
    if (rc == 0) {
        rc = mdb_txn_commit(txn);
    } else if (txn) {
        mdb_txn_abort(txn);
    }
    if (rc == 0) {
        rc = mdb_txn_begin(db->env, NULL, MDB_RDONLY, &db->reader);
    }
    if (rc == 0 && db->fatal) {
        kvdb_find_map(db, db->reader);
        if (kvdb_check_tables(db->reader) != 0) {
            return kvdb_fail(ERR_CORRUPT, "%s: the list of tables is damaged",
                             db->path);
        }
    }
    if (db->is_newer) {
        return kvdb_fail(ERR_UNSUPPORTED,
                         "%s: the store was written by a newer version of "
                         "cofre; start that version instead",
                         db->path);
    }
    if (rc == MDB_INVALID || rc == MDB_VERSION_MISMATCH) {
        return kvdb_fail(ERR_CORRUPT, "%s: not a cofre store", db->path);
    }
    if (rc != 0) {
        return kvdb_fail(kvdb_err(rc), "%s: %s", db->path, mdb_strerror(rc));
    }
    return 0;
}

int kvdb_open_files(struct kvdb *db, bool no_fsync)
{
    int err = lock_file(db);
    if (err == 0 && !no_fsync) {
        err = settle_file(db);
    }
    if (err == 0) {
        err = clear_half_made(db);
    }
    if (err == 0) {
        err = open_env(db, no_fsync);
    }
    if (err == 0) {
        err = fill_to_size(db);
    }
    return err ? err : open_tables(db);
}

void kvdb_close_files(struct kvdb *db)
{
    kvdb_read_txns_renew(db);
    MDB_txn *unused = atomic_exchange(&db->next_reader, NULL);
    if (unused) {
        mdb_txn_abort(unused);
    }
    if (db->reader) {
        mdb_txn_abort(db->reader);
    }
    for (uint32_t i = 0; i < db->retired_count; i++) {
        close(db->retired[i].fd);
        kvdb_close_env(db->retired[i].env, db->path);
    }
    if (db->env) {
        kvdb_close_env(db->env, db->path);
    }
    if (db->lock_fd >= 0) {
        close(db->lock_fd);
    }
}

static void kvdb_open_release(struct kvdb *db)
{
    kvdb_close_files(db);
    free(db->stage.data);
    free(db->path);
    free(db);
}

int kvdb_open(const struct kvdb_config *config, struct kvdb **ret_db)
{
    struct kvdb *db = mem_zalloc(sizeof *db);
    db->path = mem_strdup(config->path);
    db->lock_fd = -1;
    db->no_fsync = config->no_fsync;
    db->wanted_bytes = config->wanted_bytes;
    db->no_thread = config->no_thread;
    db->is_packed = !config->is_unpacked;
    db->notify = config->notify;
    db->before_flush = config->before_flush;
    db->fatal = config->fatal;
    db->ctx = config->ctx;
    db->last = &db->first;
    list_init(&db->defrags);
    int err = kvdb_open_files(db, config->no_fsync);
    if (err == 0) {
        kvdb_twin_delete_leftover(db->path);
        err = kvdb_store_start(db);
    }
    if (err != 0) {
        kvdb_open_release(db);
        return err;
    }
    *ret_db = db;
    return 0;
}

void kvdb_close(struct kvdb *db)
{
    if (db == NULL) {
        return;
    }
    kvdb_defrag_close(db);
    kvdb_store_stop(db);
    kvdb_open_release(db);
}
