/* Ends the edit of a store that no member is using. */
#include <stdlib.h>
#include <unistd.h>

#include "base/mem.h"
#include "kvdb/kvdb.h"

struct kvdb_edit {
    struct kvdb_job job;
    int err;
};

/* The job only commits the staged rows. */
static int kvdb_edit_run(struct kvdb_job *job, MDB_txn *txn)
{
    return 0;
}

static void kvdb_edit_done(struct kvdb_job *job, int err)
{
    container_of(job, struct kvdb_edit, job)->err = err;
}

int kvdb_close_edited(struct kvdb *db, const char *path)
{
    struct kvdb_edit edit = {
        .job = {.run = kvdb_edit_run, .done = kvdb_edit_done, .staged = true}};
    kvdb_submit(db, &edit.job);
    kvdb_drain(db);
    kvdb_close(db);
    char *lock = mem_printf("%s-lock", path);
    unlink(lock);
    free(lock);
    return edit.err;
}
