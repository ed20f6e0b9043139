/*
 * Environments of closed stores that still have read transactions, as when a
 * store is replaced while a snapshot of it is being sent. LMDB's environment
 * must outlive its transactions, so it is kept here until they have ended.
 */
#include <stdlib.h>
#include <unistd.h>

#include "base/mem.h"
#include "internal.h"

static struct {
    pthread_mutex_t mutex;
    MDB_env **envs;
    uint32_t count;
} replaced = {.mutex = PTHREAD_MUTEX_INITIALIZER};

/* Receives a line of LMDB's list of readers, which is only "(no active
 * readers)" if there is none. */
static int detect_reader(const char *line, void *ctx)
{
    *(bool *)ctx = line[0] != '(';
    return 0;
}

bool kvdb_is_read(MDB_env *env)
{
    bool read = true;
    int dead;
    mdb_reader_check(env, &dead);
    return mdb_reader_list(env, detect_reader, &read) < 0 || read;
}

/* Defers the closing to kvdb_sweep(). The lock file, which has the table of
 * readers, is deleted, so that the next environment at this path does not share
 * it. */
static void defer_close(MDB_env *env, const char *path)
{
    char *lock = mem_printf("%s-lock", path);
    unlink(lock);
    free(lock);
    pthread_mutex_lock(&replaced.mutex);
    replaced.envs = mem_realloc(replaced.envs,
                                (replaced.count + 1) * sizeof *replaced.envs);
    replaced.envs[replaced.count++] = env;
    pthread_mutex_unlock(&replaced.mutex);
}

void kvdb_close_env(MDB_env *env, const char *path)
{
    if (kvdb_is_read(env)) {
        mdb_env_set_userctx(env, NULL); /* struct kvdb will be freed */
        defer_close(env, path);
    } else {
        kvdb_forget_map(env);
        mdb_env_close(env);
    }
}

uint32_t kvdb_sweep(void)
{
    pthread_mutex_lock(&replaced.mutex);
    uint32_t kept = 0;
    for (uint32_t i = 0; i < replaced.count; i++) {
        if (kvdb_is_read(replaced.envs[i])) {
            replaced.envs[kept++] = replaced.envs[i];
        } else {
            kvdb_forget_map(replaced.envs[i]);
            mdb_env_close(replaced.envs[i]);
        }
    }
    replaced.count = kept;
    pthread_mutex_unlock(&replaced.mutex);
    return kept;
}
