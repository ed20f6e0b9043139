/* Writes the members and the identity of a cluster to a store that is not in
 * use. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/version.h"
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

/* What a restored store keeps of its cluster. */
struct former_cluster {
    uint64_t history_id; /* 0: it had none */
    struct version version;
};

/* Deletes a row, and copies its value. */
static void restore_take_row(struct kvdb *db, enum kvdb_table table,
                             const char *key, char *ret_text, size_t size)
{
    struct slice row;
    ret_text[0] = '\0';
    if (kvdb_get(db, table, slice_str(key), &row) == 0) {
        snprintf(ret_text, size, "%.*s", (int)row.size, (const char *)row.data);
    }
    kvdb_stage_del(db, table, slice_str(key));
}

/* With `ret_former`, also deletes the rows of the old cluster. The witness's
 * row is always deleted: etcd keeps it from a snapshot, but a cluster with an
 * etcd voter has no witness. */
static int restore_edit_store(const char *store, const struct members *ms,
                              struct former_cluster *ret_former)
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
    if (ret_former) {
        char text[24];
        restore_take_row(db, KVDB_META, LIFECYCLE_HISTORY_ROW, text,
                         sizeof text);
        ret_former->history_id = strtoull(text, NULL, 16);
        restore_take_row(db, KVDB_CLUSTER, "clusterVersion", text, sizeof text);
        ret_former->version = version_parse(text);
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

static int restore_put_file(const char *member, const char *name,
                            struct slice content)
{
    char *path = mem_printf("%s/%s", member, name);
    int number = file_put(path, content);
    free(path);
    return number ? restore_fail(number == ENOSPC ? ERR_NO_SPACE : ERR_IO,
                                 "cannot write to %s: %s", member,
                                 strerror(number))
                  : 0;
}

int restore_begin_history(const char *member, const struct members *ms,
                          const struct mvcc_restored *restored)
{
    struct former_cluster former = {0};
    char *store = mem_printf("%s/store.mdb", member);
    int err = restore_edit_store(store, ms, &former);
    free(store);
    /* The first leader gives the new cluster this version. */
    if (err == 0 && version_is_inherited(former.version)) {
        char *series = mem_printf("%" PRIu32 ".%" PRIu32, former.version.major,
                                  former.version.minor);
        err =
            restore_put_file(member, VERSION_FOLLOWED_FILE, slice_str(series));
        free(series);
    }
    if (err) {
        return err;
    }
    struct lifecycle state = {.restored_revision = restored->revision,
                              .history.id = former.history_id};
    struct buf json = BUF_INIT(1 << 20);
    lifecycle_begin_history(&state, 0, restored->unbumped_revision);
    lifecycle_encode(&state, &json);
    err = restore_put_file(member, LIFECYCLE_FILE, buf_slice(&json));
    buf_release(&json);
    return err;
}
