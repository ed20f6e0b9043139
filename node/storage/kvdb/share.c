/*
 * Other processes may read the store while its member runs. They register in
 * LMDB's lock file beside the store, so that LMDB does not reuse the pages that
 * they see. Store and lock file must therefore belong together. To ensure that,
 * a process locks the directory while it
 *
 * - replaces the store at the path, and its lock file,
 * - opens a store for writing,
 * - begins to read a store of another process.
 *
 * A reader that was killed stays registered until the next mdb_reader_check().
 */
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/err.h"
#include "base/mem.h"
#include "internal.h"

enum { WAIT_MS = 10000, POLL_MS = 5 };

/* Waits for the lock, which is only held for a moment. A file system without
 * locks on directories, as some network file systems are, is no error: LMDB's
 * shared memory does not work there either, so no other process reads. */
int kvdb_directory_lock(const char *path, int *ret_fd)
{
    const struct timespec pause = {.tv_nsec = POLL_MS * 1000000};
    char *copy = mem_strdup(path);
    int fd = open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    free(copy);
    if (fd < 0) {
        return kvdb_fail(ERR_IO, "%s: %m", path);
    }
    for (int ms = 0; flock(fd, LOCK_EX | LOCK_NB) != 0; ms += POLL_MS) {
        if (errno != EWOULDBLOCK) {
            break;
        }
        if (ms >= WAIT_MS) {
            close(fd);
            return kvdb_fail(
                ERR_BUSY, "%s: another process holds a lock on its directory",
                path);
        }
        nanosleep(&pause, NULL);
    }
    *ret_fd = fd;
    return 0;
}

void kvdb_directory_unlock(int fd)
{
    close(fd);
}

int kvdb_replace(const char *from, const char *path)
{
    int directory;
    int err = kvdb_directory_lock(path, &directory);
    if (err == 0) {
        char *lock = mem_printf("%s-lock", path);
        err = rename(from, path) == 0 ? 0 : kvdb_err(errno);
        if (err) {
            kvdb_fail(err, "cannot rename %s to %s: %m", from, path);
        } else {
            unlink(lock); /* it lists readers of the old store */
        }
        free(lock);
        kvdb_directory_unlock(directory);
    }
    return err;
}

/* ---- reading from another process ---- */

static int fail_reader(const char *path, int rc)
{
    /* LMDB identifies readers by their process ids. */
    return rc == EAGAIN
               ? kvdb_fail(ERR_BUSY,
                           "%s: the member that uses this store has the same "
                           "process ID in another container; run the command "
                           "in that container, or stop the member",
                           path)
               : kvdb_fail(kvdb_err(rc), "%s: %s", path, mdb_strerror(rc));
}

/* LMDB has created the lock file for this process's user. The node may later
 * run as the store's owner, who must be able to open it. */
static void chown_lock_file(const char *path, const char *lock)
{
    struct stat st;
    if (stat(path, &st) == 0 && st.st_uid != geteuid() &&
        chown(lock, st.st_uid, st.st_gid) != 0) {
        unlink(lock);
    }
}

/* Opens the store and begins a transaction under the directory's lock. A member
 * that replaces the file keeps the old one only for open transactions. */
static int open_for_reading(const char *path, MDB_env *env, MDB_txn **ret_txn)
{
    int directory;
    int err = kvdb_directory_lock(path, &directory);
    if (err != 0) {
        return err;
    }
    char *lock = mem_printf("%s-lock", path);
    bool is_new = access(lock, F_OK) != 0;
    int rc = mdb_env_set_mapsize(env, kvdb_map_bytes(path, 0));
    rc = rc ? rc
            : mdb_env_open(env, path, MDB_NOSUBDIR | MDB_RDONLY | MDB_NOTLS,
                           0600);
    if (rc == 0 && is_new) {
        chown_lock_file(path, lock);
    }
    free(lock);
    if (rc == 0) {
        rc = mdb_txn_begin(env, NULL, MDB_RDONLY, ret_txn);
    }
    kvdb_directory_unlock(directory);
    return rc ? fail_reader(path, rc) : 0;
}

int kvdb_copy(const char *from, const char *to)
{
    MDB_env *env;
    MDB_txn *txn;
    int rc = mdb_env_create(&env);
    if (rc != 0) {
        return fail_reader(from, rc);
    }
    int err = open_for_reading(from, env, &txn);
    if (err == 0) {
        rc = mdb_env_copy2(env, to, MDB_CP_COMPACT);
        mdb_txn_abort(txn);
        err = rc ? fail_reader(from, rc) : 0;
    }
    mdb_env_close(env);
    return err;
}
