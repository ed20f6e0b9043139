/* Repair of a damaged store: decides at start where the next store comes from,
 * and moves a store aside if a read found damage in it. See repair.h. */
#include "repair.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/err.h"
#include "base/file.h"
#include "base/log.h"
#include "server/leadership/stop.h"
#include "server/member/state.h"
#include "server/metrics/metrics.h"
#include "server/process/restart.h"
#include "server/store/boot_log.h"
#include "server/store/store.h"

enum {
    /* A longer log would not fit in the memory that a start uses for it: see
       boot_log_init(). */
    SEGMENTS_MAX = NODE_LOG_BYTES_WAITED_MAX / 64000000,
};

/* Environment variable of the restart by node_repair_keep_damaged(), and its
 * values. */
#define NO_SOURCE "COFRE_STORE_IS_LAST"
#define NO_SOURCE_DENIED "1"
#define NO_SOURCE_ABSENT "absent"

/* ---- at start ---- */

static bool repair_has_peers(const struct node *n, const struct members *ms)
{
    return ms->count > (members_find(ms, n->id) != NULL);
}

/* Without another source, a damaged store is better than none. An empty file
 * only marks a repair, and is no store. */
static bool repair_put_back_damaged(const struct node *n)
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

static bool repair_can_rebuild(const struct node *n)
{
    struct wal_stats stats;
    wal_get_stats(n->wal, &stats);
    return node_log_is_complete(n) && stats.segment_count <= SEGMENTS_MAX;
}

/* For damage with which the process cannot continue. Such a store serves no
 * key, so it is set aside even if no peer is known to have another one. */
static bool repair_may_have_source(const struct node *n,
                                   const struct members *others)
{
    return !n->repair.was_denied &&
           (repair_can_rebuild(n) || repair_has_peers(n, others));
}

void node_repair_choose(struct node *n, struct boot_log *log)
{
    struct node_repair *m = &n->repair;
    bool has_store = access(n->paths.store, F_OK) == 0;
    m->log_is_complete = boot_log_is_complete(log) && !n->state.store_differs;
    const char *no_source = getenv(NO_SOURCE);
    m->is_put_back = no_source && has_store;
    m->was_denied = no_source && strcmp(no_source, NO_SOURCE_DENIED) == 0;
    unsetenv(NO_SOURCE);
    node_copies_read_members(n, &n->joined);
    node_fault_handle(n, repair_may_have_source(n, &n->joined));
    uint64_t offset;
    if (restart_reason(&offset)) {
        log_error("the process stopped on an unreadable page in the store; the "
                  "store was moved aside",
                  LOG_STR("path", n->paths.store), LOG_UINT("offset", offset),
                  LOG_STR("set-aside-as", n->paths.damaged));
    }
    m->has_damaged_file = access(n->paths.damaged, F_OK) == 0;
    m->damaged_index = log->flushed;
    if (has_store || boot_log_is_empty(log)) {
        return;
    }
    node_copies_read_epochs(n, &m->lineage);
    if (m->log_is_complete && log->base_index == 0) {
        /* The file also marks that a repair is under way; it may be missing
         * because an operator has deleted the damaged store. */
        m->has_damaged_file = file_mark(n->paths.damaged) == 0;
        log_warn("the store is missing; rebuilding it from the write-ahead "
                 "log, which contains every entry",
                 LOG_STR("path", n->paths.store),
                 LOG_UINT("entries", log->count - log->first));
    } else if (repair_has_peers(n, &n->joined)) {
        m->lacks_store = true;
        if (n->state.store_differs) {
            boot_log_hide_beginning(log);
        }
        boot_log_without_store(log);
        m->has_damaged_file = file_mark(n->paths.damaged) == 0;
        m->log_base = log->store_least;
        log_warn("the store is missing; this member keeps its log and its "
                 "vote, and will serve clients once it has received a snapshot "
                 "from another member",
                 LOG_STR("path", n->paths.store),
                 LOG_ID("local-member-id", n->id));
    } else if (repair_put_back_damaged(n)) {
        m->is_put_back = true;
        m->has_damaged_file = false;
    }
}

/* ---- while it runs ---- */

static const struct kvdb_damage *repair_damage(const struct node *n)
{
    static const struct kvdb_damage earlier = {
        .what = "it was found before the last restart"};
    return kvdb_damage()           ? kvdb_damage()
           : n->repair.is_put_back ? &earlier
                                   : NULL;
}

void node_repair_view(const struct node *n, struct member_view *v)
{
    const struct node_repair *m = &n->repair;
    if (m->lacks_store) {
        return;
    }
    if (repair_damage(n)) {
        v->store = MEMBER_STORE_DAMAGED;
        v->can_rebuild = !m->is_put_back && repair_can_rebuild(n);
    } else if (m->has_damaged_file && v->has_flushed &&
               mvcc_durable_index(n->store.mvcc) >= m->damaged_index) {
        v->store = MEMBER_STORE_REPLACED;
    }
}

void node_repair_log_damage(struct node *n, const char *what_follows)
{
    const struct kvdb_damage *d = repair_damage(n);
    if (n->repair.logged_action != what_follows) {
        n->repair.logged_action = what_follows;
        log_error("the store is damaged", LOG_STR("path", n->paths.store),
                  LOG_INT("offset", d->has_offset ? (int64_t)d->offset : -1),
                  LOG_STR("damage", d->what),
                  LOG_STR("what-follows", what_follows));
    }
}

void node_repair_set_aside(struct node *n)
{
    if (node_fault_set_aside() != 0) {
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

void node_repair_finish(struct node *n)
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

void node_repair_pass(struct node *n)
{
    if (n->store.db && !n->stopping && !n->restarts && !n->repair.lacks_store &&
        repair_damage(n)) {
        /* other keys can still be read */
        kvdb_poll(n->store.db);
    }
}

void node_repair_tick(struct node *n)
{
    if (!n->repair.lacks_store && !n->stopping && n->store.mvcc) {
        node_fault_handle(n, repair_may_have_source(n, &n->members));
        node_copies_save(n);
    }
}

/* Applying the log may have led to the difference, so the store cannot be
 * rebuilt from it. */
void node_repair_diverged(struct node *n)
{
    n->state.store_differs = true;
    if (node_state_save(n) == 0) {
        n->repair.log_is_complete = false;
        kvdb_note_damage(
            NULL,
            "its contents differ from those of a majority of the members");
    }
}

/* ---- without a store ---- */

void node_repair_keep_damaged(struct node *n)
{
    bool was_denied = false;
    for (uint32_t i = 0; i < n->joined.count; i++) {
        was_denied |= peer_is_active(n->peers, n->joined.list[i].id);
    }
    n->repair.peers_without_store = 0;
    if (repair_put_back_damaged(n)) {
        setenv(NO_SOURCE, was_denied ? NO_SOURCE_DENIED : NO_SOURCE_ABSENT, 1);
        node_restart_soon(n);
    }
}

/* ---- metrics ---- */

void node_metrics_repair(struct node *n, struct buf *out)
{
    metric_gauge(out, "cofre_store_damaged",
                 "Whether the store or the write-ahead log is damaged and has "
                 "not been repaired yet.",
                 n->repair.lacks_store || kvdb_damage() != NULL ||
                     n->repair.is_put_back || n->repair.log_is_damaged);
    metric_gauge(out, "cofre_store_mended_timestamp_seconds",
                 "Time of the last repair, in seconds since the Unix epoch; 0 "
                 "if there has been none since startup.",
                 (double)n->repair.repaired_s);
}
