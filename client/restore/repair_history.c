/* The lineage of a repaired store: its old epochs, and a new history if its
 * data has changed. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "base/bug.h"
#include "base/err.h"
#include "base/file.h"
#include "base/mem.h"
#include "internal.h"
#include "kvdb/kvdb.h"
#include "lifecycle/lifecycle.h"

int restore_copy_epochs(const char *old_path, const char *fresh_path)
{
    const struct slice key = slice_str(LINEAGE_ROW);
    struct kvdb *old = NULL, *fresh;
    struct slice row;
    int err = kvdb_open(
        &(struct kvdb_config){.path = old_path, .no_fsync = true}, &old);
    /* A store also works without the row, which may be the damaged one. */
    if (err == 0 && kvdb_get(old, KVDB_STATE, key, &row) == 0 &&
        lineage_decode(row, &(struct lineage){0}) == 0) {
        err = kvdb_open(
            &(struct kvdb_config){.path = fresh_path, .no_fsync = true},
            &fresh);
        if (err == 0) {
            kvdb_stage_put(fresh, KVDB_STATE, key, row);
            err = kvdb_close_edited(fresh, fresh_path);
        }
    }
    kvdb_close(old);
    return err ? restore_fail(err, "cannot copy the epochs: %s", err_text(err))
               : 0;
}

/* In these phases, a start with the operator's usual flags serves nothing from
 * this store. */
static bool restore_is_leaving(const struct lifecycle *s)
{
    return s->phase == LIFECYCLE_OUTDATED || s->phase == LIFECYCLE_REQUESTED ||
           s->phase == LIFECYCLE_ADDED || s->phase == LIFECYCLE_ABANDONED ||
           s->phase == LIFECYCLE_REMOVED;
}

/* Peers may still have the lost records, so a member that has any continues
 * alone only if the operator forces it. Returns an errno. */
static int restore_change_phase(struct lifecycle *s, int64_t revision,
                                bool has_peers)
{
    s->store_differs = true;
    if (restore_is_leaving(s) || HAS_BUG(LIFE_REPAIR_REJOINS)) {
        return 0;
    }
    if (has_peers) {
        s->phase = LIFECYCLE_SALVAGED;
        return 0;
    }
    uint64_t id;
    if (getrandom(&id, sizeof id, 0) < 0) {
        return errno;
    }
    s->phase = LIFECYCLE_FORCING;
    lifecycle_begin_history(s, id, revision);
    return 0;
}

int restore_end_history(const char *copy, int64_t revision, bool has_peers)
{
    struct lifecycle state = {0};
    struct buf json = BUF_INIT(1 << 20);
    char *path = mem_printf("%s/member/" LIFECYCLE_FILE, copy);
    int number = file_read(path, &json);
    int err = number ? 0 : lifecycle_decode(buf_slice(&json), &state);
    if (err == 0 && (number == 0 || number == ENOENT)) {
        number = restore_change_phase(&state, revision, has_peers);
        json.size = 0;
        lifecycle_encode(&state, &json);
        number = number ? number : file_put(path, buf_slice(&json));
    }
    if (err || number) {
        err = restore_fail(err ? err : ERR_IO, "%s: %s", path,
                           err ? err_text(err) : strerror(number));
    }
    buf_release(&json);
    free(path);
    return err;
}
