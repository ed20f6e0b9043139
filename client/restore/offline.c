/* Opens, defragments and copies the store of a stopped member. */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/err.h"
#include "base/mem.h"
#include "internal.h"
#include "kvdb/kvdb.h"
#include "mvcc/mvcc.h"

enum { LOCK_POLL_MS = 50 };

/* ---- a store as a file ---- */

bool restore_is_store(const char *path)
{
    /* LMDB's magic number, after the first page's header of 16 bytes. */
    static const uint32_t magic = 0xBEEFC0DE;
    uint32_t seen = 0;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    bool is_store =
        fd >= 0 && pread(fd, &seen, sizeof seen, 16) == 4 && seen == magic;
    if (fd >= 0) {
        close(fd);
    }
    return is_store;
}

int restore_copy_store(const char *from, const char *to)
{
    int err = kvdb_copy(from, to);
    return err ? restore_fail(err, "%s", kvdb_error_text()) : 0;
}

int restore_store_open(const char *path, bool only_snapshots,
                       struct restore_store *ret_store)
{
    const struct kvdb_config kc = {.path = path, .no_fsync = true};
    struct restore_store s = {0};
    int err = kvdb_open(&kc, &s.db);
    if (err) {
        return restore_fail(err, "%s", kvdb_error_text());
    }
    const struct mvcc_config mc = {
        .db = s.db, .only_snapshots = only_snapshots, .is_copy = true};
    err = mvcc_open(&mc, &s.mvcc);
    if (err) {
        kvdb_close(s.db);
        return restore_fail(err, "store error: %s", err_text(err));
    }
    *ret_store = s;
    return 0;
}

void restore_store_close(struct restore_store *s)
{
    mvcc_close(s->mvcc);
    kvdb_close(s->db);
}

/* ---- a data directory ---- */

static int find_store(const char *data_dir, char **ret_path)
{
    char *path = mem_printf("%s/member/store.mdb", data_dir);
    char *etcd = mem_printf("%s/member/snap/db", data_dir);
    int err = 0;
    if (access(path, F_OK) == 0) {
        *ret_path = path;
        path = NULL;
    } else if (access(etcd, F_OK) == 0) {
        err = restore_fail(ERR_UNSUPPORTED,
                           "this is an etcd data directory; use the etcdutl "
                           "from the same etcd release");
    } else {
        err = restore_fail(ERR_NOT_FOUND, "stat %s: no such file or directory",
                           path);
    }
    free(path);
    free(etcd);
    return err;
}

/* Opens the store, and waits while a running member has locked it. */
static int restore_offline_open_store(const char *path, uint64_t wait_ms,
                                      struct kvdb **ret_db)
{
    const struct kvdb_config config = {.path = path};
    const struct timespec pause = {.tv_nsec = LOCK_POLL_MS * 1000000};
    uint64_t waited_ms = 0;
    int err;
    while ((err = kvdb_open(&config, ret_db)) == ERR_BUSY &&
           (wait_ms == 0 || waited_ms < wait_ms)) {
        nanosleep(&pause, NULL);
        waited_ms += LOCK_POLL_MS;
    }
    return err == ERR_BUSY
               ? restore_fail(
                     err, "the data directory is in use by a running member")
           : err ? restore_fail(err, "%s", kvdb_error_text())
                 : 0;
}

static void restore_offline_on_defragmented(void *ctx, int err)
{
    *(int *)ctx = err;
}

static bool restore_offline_is_compacting(const struct mvcc *m)
{
    struct mvcc_stats stats;
    mvcc_get_stats(m, &stats);
    return stats.compacted_revision < mvcc_compact_revision(m);
}

/* A member that was stopped during a compaction still has values that must not
 * be copied to the new file. */
static int restore_offline_finish_compaction(struct kvdb *db)
{
    struct mvcc *m;
    int err =
        mvcc_open(&(struct mvcc_config){.db = db, .only_snapshots = true}, &m);
    if (err) {
        return err;
    }
    bool is_compacting = restore_offline_is_compacting(m);
    mvcc_close(m);
    if (!is_compacting) {
        return 0;
    }
    err = mvcc_open(&(struct mvcc_config){.db = db, .is_copy = true}, &m);
    if (err) {
        return err;
    }
    kvdb_drain(db);
    if (restore_offline_is_compacting(m)) {
        err = kvdb_damage() ? ERR_CORRUPT : ERR_IO;
    }
    mvcc_close(m);
    return err;
}

static int defragment(struct kvdb *db, struct restore_sizes *ret_sizes)
{
    struct kvdb_stats stats;
    struct mvcc *m;
    kvdb_get_stats(db, &stats);
    ret_sizes->before = stats.file_bytes;
    ret_sizes->is_converted = !kvdb_is_packed(db);
    int err = restore_offline_finish_compaction(db);
    if (err) {
        return restore_fail(err, "cannot finish the last compaction: %s",
                            err_text(err));
    }
    err =
        mvcc_open(&(struct mvcc_config){.db = db, .only_snapshots = true}, &m);
    if (err == 0) {
        mvcc_defragment(m, restore_offline_on_defragmented, &err);
        kvdb_drain(db);
        mvcc_close(m);
    }
    kvdb_get_stats(db, &stats);
    ret_sizes->after = stats.file_bytes;
    return err ? restore_fail(err, "%s", err_text(err)) : 0;
}

int restore_use_directory(const char *data_dir, uint64_t wait_ms,
                          struct restore_sizes *ret_sizes)
{
    struct kvdb *db = NULL;
    char *path = NULL;
    int err = find_store(data_dir, &path);
    if (err == 0) {
        err = restore_offline_open_store(path, wait_ms, &db);
    }
    if (err == 0 && ret_sizes) {
        err = defragment(db, ret_sizes);
    }
    kvdb_close(db);
    free(path);
    return err;
}
