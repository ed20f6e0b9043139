/* The actions for a store that is missing or damaged. See repair/repair.h. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/bug.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/file.h"
#include "base/log.h"
#include "internal.h"
#include "server/aside/aside.h"
#include "server/leadership/stop.h"
#include "server/process/restart.h"
#include "server/repair/repair.h"
#include "server/snapshots/snapshots.h"
#include "server/store/store.h"

enum {
    /* A longer log would not fit in the memory that a start uses for it: see
       boot_log_init(). */
    SEGMENTS_MAX = NODE_LOG_BYTES_WAITED_MAX / 64000000,
};

/* Environment variable of the restart by execute_restart_with_damaged(), and
 * its values. */
#define NO_SOURCE "COFRE_STORE_IS_LAST"
#define NO_SOURCE_DENIED "1"
#define NO_SOURCE_ABSENT "absent"

static bool execute_has_peers(const struct node *n, const struct members *ms)
{
    return ms->count > (members_find(ms, n->id) != NULL);
}

static bool execute_can_rebuild(const struct node *n)
{
    struct wal_stats stats;
    wal_get_stats(n->wal, &stats);
    return node_log_is_complete(n) && stats.segment_count <= SEGMENTS_MAX;
}

/* ---- damage with which the process cannot continue ---- */

static void execute_on_fatal_damage(struct node *n, const char *what)
{
    if (rename(n->paths.store, n->paths.damaged) != 0 && errno != ENOENT) {
        log_error("cannot move the damaged store aside",
                  LOG_STR("path", n->paths.store),
                  LOG_STR("error", strerror(errno)));
        return;
    }
    file_sync_directory(n->paths.member);
    log_error("the store is damaged and was moved aside; restarting this "
              "member without it",
              LOG_STR("path", n->paths.store), LOG_STR("damage", what),
              LOG_STR("set-aside-as", n->paths.damaged));
    execute_start_again();
}

/* There will be no time to ask. Such a store serves no key, so it is set aside
 * even if no peer is known to have another one. */
static void execute_expect_damage(struct node *n, const struct members *ms)
{
    bool may_have_source = !n->repair.was_denied &&
                           (execute_can_rebuild(n) || execute_has_peers(n, ms));
    n->repair.on_fatal_damage =
        may_have_source ? execute_on_fatal_damage : NULL;
}

void node_lifecycle_upkeep(struct node *n)
{
    node_aside_tick(n);
    if (!n->repair.lacks_store && !n->stopping && n->store.mvcc) {
        execute_expect_damage(n, &n->members);
        node_copies_save(n);
    }
}

/* ---- at a start ---- */

int execute_check_store(struct node *n, bool had_log,
                        const struct boot_log *log, struct member_start *f)
{
    struct node_repair *m = &n->repair;
    int err = node_snapshot_finish(n, log->installed);
    bool has_store = access(n->paths.store, F_OK) == 0;
    f->store = MEMBER_FILE_READY;
    execute_catch_faults(n);
    if (err || !had_log) {
        m->log_is_complete = !has_store;
        return err;
    }
    m->log_is_complete = boot_log_is_complete(log) && !n->state.store_differs;
    const char *no_source = getenv(NO_SOURCE);
    m->is_put_back = no_source && has_store;
    m->was_denied = no_source && strcmp(no_source, NO_SOURCE_DENIED) == 0;
    unsetenv(NO_SOURCE);
    node_copies_read_members(n, &n->joined);
    execute_expect_damage(n, &n->joined);
    uint64_t offset;
    if (restart_reason(&offset)) {
        log_error("the process stopped on an unreadable page in the store; the "
                  "store was moved aside",
                  LOG_STR("path", n->paths.store), LOG_UINT("offset", offset),
                  LOG_STR("set-aside-as", n->paths.damaged));
    }
    m->has_damaged_file = access(n->paths.damaged, F_OK) == 0;
    m->damaged_index = log->flushed;
    if (!has_store && !boot_log_is_empty(log)) {
        node_copies_read_epochs(n, &m->lineage);
        f->store = MEMBER_FILE_MISSING;
        f->can_rebuild = m->log_is_complete && log->base_index == 0;
        f->has_peers = execute_has_peers(n, &n->joined);
    }
    return 0;
}

/* An empty file only marks a repair, and is no store. */
static bool execute_put_back(const struct node *n)
{
    struct stat st;
    bool is_back = stat(n->paths.damaged, &st) == 0 && st.st_size > 0 &&
                   rename(n->paths.damaged, n->paths.store) == 0;
    if (is_back) {
        log_error("the store is damaged, and no other member can send a copy",
                  LOG_STR("path", n->paths.store),
                  LOG_STR("what-to-do", "restore from a backup"));
    }
    return is_back;
}

void execute_without_store(struct node *n, enum member_action action,
                           struct boot_log *log)
{
    struct node_repair *m = &n->repair;
    if (action == MEMBER_PUT_STORE_BACK) {
        m->is_put_back = execute_put_back(n);
        m->has_damaged_file &= !m->is_put_back;
        return;
    }
    /* The file also marks that a repair is under way; it may be missing
     * because an operator has deleted the damaged store. */
    m->has_damaged_file = file_mark(n->paths.damaged) == 0;
    if (action == MEMBER_REBUILD_STORE) {
        log_warn("the store is missing; rebuilding it from the write-ahead "
                 "log, which contains every entry",
                 LOG_STR("path", n->paths.store),
                 LOG_UINT("entries", log->count - log->first));
        return;
    }
    m->lacks_store = true;
    if (n->state.store_differs) {
        boot_log_hide_beginning(log);
    }
    boot_log_without_store(log);
    m->log_base = log->store_least;
    log_warn("the store is missing; this member keeps its log and its "
             "vote, and will serve clients once it has received a snapshot "
             "from another member",
             LOG_STR("path", n->paths.store), LOG_ID("local-member-id", n->id));
}

/* A store that cannot be opened, or that ends before the log begins, is
 * repaired if that is possible. */
int execute_open_store(struct node *n, bool had_log, struct boot_log *log)
{
    if (had_log && n->state.store_differs && !n->repair.lacks_store &&
        !n->config->force_new_cluster && access(n->paths.store, F_OK) != 0 &&
        !HAS_BUG(LIFE_REPAIR_UNDONE)) {
        return boot_refuse(
            "the store is missing, and the write-ahead log would rebuild "
            "different data",
            n->paths.store,
            "restore from a backup, or start once with --force-new-cluster");
    }
    int err = node_store_open(n);
    if (err == ERR_CORRUPT && had_log) {
        node_note_fatal_damage(n, "it cannot be opened");
    } else if (err == 0 && !boot_log_is_short(log, n) &&
               boot_log_is_foreign(log, n)) {
        /* The log or the store may have the only copy of acknowledged writes.
         */
        return boot_refuse(
            "the write-ahead log and the store come from different cluster "
            "histories or branches",
            n->paths.wal,
            "put back the matching data and WAL directories; or empty both, "
            "and the cluster will replace this member");
    } else if (err == 0 && boot_log_has_gap(log, n)) {
        node_note_fatal_damage(n, "it ends before the log begins");
    }
    return err;
}

/* ---- while the member runs ---- */

void execute_view_store(const struct node *n, struct member_view *v)
{
    const struct node_repair *m = &n->repair;
    if (m->lacks_store) {
        return;
    }
    if (node_repair_damage(n)) {
        v->store = MEMBER_STORE_DAMAGED;
        v->can_rebuild = !m->is_put_back && execute_can_rebuild(n);
    } else if (m->has_damaged_file && v->has_flushed &&
               mvcc_durable_index(n->store.mvcc) >= m->damaged_index) {
        v->store = MEMBER_STORE_REPLACED;
    }
}

void execute_set_store_aside(struct node *n)
{
    if (rename(n->paths.store, n->paths.damaged) != 0) {
        node_repair_log_damage(
            n, "no automatic repair: the file cannot be renamed");
        return;
    }
    node_repair_log_damage(
        n, "the file has been moved aside, and this member will "
           "restart without it");
    file_sync_directory(n->paths.member);
    n->restarts = true;
    node_stop(n);
}

void execute_finish_repair(struct node *n)
{
    n->repair.has_damaged_file = false;
    n->repair.repaired_s = clock_unix_s();
    log_warn("the store has been repaired; check the disk",
             LOG_STR("path", n->paths.store),
             LOG_INT("revision", mvcc_revision(n->store.mvcc)),
             LOG_STR("deleted", n->paths.damaged));
    if (unlink(n->paths.damaged) != 0) {
        log_warn("cannot delete the damaged store",
                 LOG_STR("path", n->paths.damaged),
                 LOG_STR("error", strerror(errno)));
    }
}

void execute_restart_with_damaged(struct node *n)
{
    bool was_denied = false;
    for (uint32_t i = 0; i < n->joined.count; i++) {
        was_denied |= peer_is_active(n->peers, n->joined.list[i].id);
    }
    n->repair.peers_without_store = 0;
    if (execute_put_back(n)) {
        setenv(NO_SOURCE, was_denied ? NO_SOURCE_DENIED : NO_SOURCE_ABSENT, 1);
        node_restart_soon(n);
    }
}
