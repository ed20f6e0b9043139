/* Writes the members and the identity of a cluster to a store that is not in
 * use. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/file.h"
#include "base/mem.h"
#include "datadir.h"
#include "kvdb/kvdb.h"
#include "lifecycle/lifecycle.h"

static void stage(struct kvdb *db, enum kvdb_table table, uint64_t id,
                  struct slice value)
{
    char key[20];
    snprintf(key, sizeof key, "%llx", (unsigned long long)id);
    kvdb_stage_put(db, table, slice_str(key), value);
}

static void stage_all(struct kvdb *db, const struct members *ms)
{
    kvdb_stage_clear(db, KVDB_MEMBERS);
    kvdb_stage_clear(db, KVDB_MEMBERS_REMOVED);
    for (uint32_t i = 0; i < ms->count; i++) {
        struct buf json = BUF_INIT(1 << 20);
        member_to_json(&ms->list[i], true, &json);
        stage(db, KVDB_MEMBERS, ms->list[i].id, buf_slice(&json));
        buf_release(&json);
    }
    for (uint32_t i = 0; i < ms->removed_count; i++) {
        stage(db, KVDB_MEMBERS_REMOVED, ms->removed[i], slice_str("removed"));
    }
}

/* With `ret_history_id`, also deletes the rows of the old cluster, and returns
 * the id of its history; 0: it had none. The witness's row is always deleted:
 * etcd keeps it from a snapshot, but a cluster with an etcd voter has no
 * witness. */
static int restore_edit_store(const char *store, const struct members *ms,
                              uint64_t *ret_history_id)
{
    const struct kvdb_config config = {.path = store};
    struct kvdb *db = NULL;
    int err = kvdb_open(&config, &db);
    if (err != 0) {
        return restore_fail(err, "%s: %s", store, kvdb_error_text());
    }
    if (ms) {
        stage_all(db, ms);
    }
    if (ret_history_id) {
        struct slice key = slice_str(LIFECYCLE_HISTORY_ROW), row;
        char id[24] = "";
        if (kvdb_get(db, KVDB_META, key, &row) == 0) {
            snprintf(id, sizeof id, "%.*s", (int)row.size,
                     (const char *)row.data);
        }
        *ret_history_id = strtoull(id, NULL, 16);
        kvdb_stage_del(db, KVDB_META, key);
        kvdb_stage_del(db, KVDB_CLUSTER, slice_str("clusterVersion"));
    }
    kvdb_stage_del(db, KVDB_META, slice_str("cofreWitness"));
    err = kvdb_close_edited(db, store);
    return err ? restore_fail(err, "cannot write %s: %s", store, err_text(err))
               : 0;
}

int restore_write_members(const char *store, const struct members *ms)
{
    return restore_edit_store(store, ms, NULL);
}

int restore_begin_history(const char *member, const struct members *ms,
                          const struct mvcc_restored *restored)
{
    struct lifecycle state = {.restored_revision = restored->revision};
    char *store = mem_printf("%s/store.mdb", member);
    int err = restore_edit_store(store, ms, &state.history.id);
    free(store);
    if (err) {
        return err;
    }
    struct buf json = BUF_INIT(1 << 20);
    char *path = mem_printf("%s/" LIFECYCLE_FILE, member);
    lifecycle_begin_history(&state, 0, restored->unbumped_revision);
    lifecycle_encode(&state, &json);
    int number = file_put(path, buf_slice(&json));
    free(path);
    buf_release(&json);
    return number ? restore_fail(number == ENOSPC ? ERR_NO_SPACE : ERR_IO,
                                 "cannot write to %s: %s", member,
                                 strerror(number))
                  : 0;
}
