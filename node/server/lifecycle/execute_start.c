/* Decides and executes, from the start of the process until the member has a
 * replica. */
#include <assert.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/err.h"
#include "base/log.h"
#include "internal.h"
#include "server/aside/aside.h"
#include "server/history/history.h"
#include "server/member/state.h"
#include "server/neighbours/neighbours.h"
#include "server/process/restart.h"

static const char *const start_step_names[] = {
    [MEMBER_SET_ASIDE] = "set-aside",
    [MEMBER_ASK_HOSTS] = "ask-hosts",
    [MEMBER_FORM] = "form",
    [MEMBER_CREATE_LOG] = "create-log",
    [MEMBER_OPEN_LOG] = "open-log",
    [MEMBER_DROP_LOG] = "drop-log",
    [MEMBER_MARK_OUTDATED] = "mark-outdated",
    [MEMBER_REPLACE] = "replace",
    [MEMBER_BEGIN_LOG] = "begin-log",
    [MEMBER_CHECK_STORE] = "check-store",
    [MEMBER_REBUILD_STORE] = "rebuild-store",
    [MEMBER_REQUEST_STORE] = "request-store",
    [MEMBER_PUT_STORE_BACK] = "put-store-back",
    [MEMBER_OPEN_STORE] = "open-store",
    [MEMBER_RESUME] = "resume",
    [MEMBER_BEGIN_HISTORY] = "force",
    [MEMBER_SERVE] = "serve",
    [MEMBER_FAIL_LEFT_BEHIND] = "refuse-left-behind",
    [MEMBER_FAIL_SALVAGED] = "refuse-salvaged",
    [MEMBER_FAIL_LOG] = "refuse-log",
};

/* Reads the state, and looks which files the data directory has. */
static int start_look(struct node *n, struct execute_start *s)
{
    int has_log = wal_exists(n->paths.wal);
    n->state = (struct lifecycle){0};
    /* First, because its error names the directory's owner. */
    int err = has_log ? boot_make_directories(n) : 0;
    if (err == 0 && has_log < 0) {
        err = boot_refuse("cannot open the write-ahead log", n->paths.wal,
                          wal_error_text());
    }
    err = err ? err : node_state_load(n);
    n->config->force_new_cluster |= n->state.recovers;
    s->facts = (struct member_start){
        .is_automatic = boot_is_automatic(n),
        .forces = n->config->force_new_cluster,
        .has_store_file = access(n->paths.store, F_OK) == 0,
        .log = has_log ? MEMBER_LOG_UNREAD : MEMBER_LOG_ABSENT,
    };
    /* A store received from another member may be older than the flushes that
     * the log records, so keep more entries. */
    bool has_own_store =
        s->facts.has_store_file && access(n->paths.damaged, F_OK) != 0;
    boot_log_init(
        &s->log,
        has_own_store ? n->config->snapshot_catchup_entries : UINT64_MAX,
        has_own_store ? NODE_LOG_BYTES_MAX : NODE_LOG_BYTES_WAITED_MAX);
    return err;
}

/* Modules keep parts of a store that was open, so the process begins again. */
_Noreturn void execute_start_again(void)
{
    log_flush(LOG_FLUSH_MS);
    restart_now();
}

static int start_set_aside(struct node *n, struct execute_start *s)
{
    node_storage_close(n);
    int err =
        n->state.phase == LIFECYCLE_REMOVED ? node_aside_record_store(n) : 0;
    err = err ? err : node_aside_keep_replaced(n);
    err =
        err ? err
            : node_aside_directory(
                  n,
                  n->state.phase == LIFECYCLE_REMOVED
                      ? "this node was removed from the cluster; its old data "
                        "has been moved aside"
                      : "this node is leaving its own cluster to join another "
                        "host's cluster; its data has been moved aside");
    if (err == 0 && s->facts.store == MEMBER_FILE_OPEN) {
        execute_start_again();
    }
    return err ? err : start_look(n, s);
}

static int start_create_log(struct node *n, struct execute_start *s)
{
    if (!s->facts.is_bootstrap_member && !s->facts.has_store_file) {
        /* The state may be that of data which an operator has deleted. */
        n->state = (struct lifecycle){0};
        unlink(n->paths.state);
    }
    s->facts.log = MEMBER_LOG_OPEN;
    int err = boot_create_log(n, &s->first_members, &s->log);
    members_release(&s->first_members);
    return err;
}

static int start_open_log(struct node *n, struct execute_start *s)
{
    s->had_log = true;
    int err = boot_open_log(n, &s->log);
    /* The log of a member that joins is empty until the leader fills it. */
    if (err == 0 && boot_log_is_empty(&s->log) && !boot_is_joining(n) &&
        n->state.phase == LIFECYCLE_NORMAL) {
        err = boot_finish_first_start(n, &s->log);
        if (err == ERR_MISMATCH) {
            s->facts.log = MEMBER_LOG_UNFINISHED;
            s->facts.is_log_empty = true;
            return 0;
        }
    }
    s->facts.log_member_id = n->id;
    s->facts.is_log_empty = boot_log_is_empty(&s->log);
    s->facts.log = err ? MEMBER_LOG_DAMAGED : MEMBER_LOG_OPEN;
    /* A crash while the old log was moved aside may have left a part of it. */
    bool is_damaged = err == ERR_CORRUPT || (err == ERR_NOT_FOUND &&
                                             n->state.phase == LIFECYCLE_ADDED);
    if (err == 0 || is_damaged || err == ERR_INVALID /* already logged */) {
        return is_damaged ? 0 : err;
    }
    return boot_refuse("cannot open the write-ahead log", n->paths.wal,
                       wal_error_text());
}

static int start_drop_log(struct node *n)
{
    log_warn("the first start was interrupted, and the host list has changed "
             "since then; starting over",
             LOG_STR("path", n->paths.wal));
    node_storage_close(n);
    int err = node_aside_move(n, false);
    if (err == 0) {
        node_aside_delete_log(n);
        execute_start_again();
    }
    return err;
}

static int start_replace(struct node *n, struct execute_start *s)
{
    int err = execute_replace(
        n, s->facts.log == MEMBER_LOG_DAMAGED
               ? wal_error_text()
               : "it is missing entries that this member has acknowledged");
    s->facts.is_irreplaceable = err == ERR_NOT_FOUND;
    return err == ERR_NOT_FOUND ? 0 : err;
}

static int start_begin_log(struct node *n, struct execute_start *s)
{
    if (s->facts.log == MEMBER_LOG_ABSENT) {
        node_log_settings(n, true);
    }
    boot_log_clear(&s->log);
    if (s->facts.is_automatic) {
        /* Hosts that were cloned while they waited have the same number.
         * boot_leave_bootstrap_members() draws a new one. */
        n->state.volume = 0;
    }
    s->had_log = true;
    s->facts.log = MEMBER_LOG_OPEN;
    return execute_begin_log(n);
}

static int start_open_store(struct node *n, struct execute_start *s)
{
    int err = execute_open_store(n, s->had_log, &s->log);
    if (err) {
        return err;
    }
    n->host.last_write_index = boot_log_last_write(&s->log);
    s->facts.store = MEMBER_FILE_OPEN;
    s->facts.was_written = node_was_written(n);
    /* Without syncs a power failure may cut the log anywhere. */
    if (boot_log_is_short(&s->log, n) && !n->config->unsafe_no_fsync) {
        s->facts.log = MEMBER_LOG_SHORT;
        s->facts.is_irreplaceable = n->members.count <= 1;
    }
    return 0;
}

static int start_mark_outdated(struct node *n)
{
    log_error("the write-ahead log is behind the store: it is an older copy, "
              "or the disk has lost writes",
              LOG_STR("path", n->paths.wal),
              LOG_UINT("store-index", mvcc_durable_index(n->store.mvcc)));
    int err = node_state_enter(n, LIFECYCLE_OUTDATED);
    if (err == 0) {
        execute_start_again();
    }
    return err;
}

static int start_force(struct node *n, struct execute_start *s)
{
    s->facts.forces = false;
    s->facts.log = MEMBER_LOG_OPEN;
    int err = execute_begin_history(n, &s->log);
    if (err == 0) {
        restart_note_forced();
    }
    return err;
}

static int start_resume(struct node *n)
{
    if (n->state.phase == LIFECYCLE_YIELDING) {
        log_warn("this node has received data in the meantime; keeping it",
                 LOG_STR("path", n->paths.member));
    }
    bool is_learner = n->state.phase == LIFECYCLE_ADDED || n->state.is_promoted;
    return node_state_enter(n,
                            is_learner ? LIFECYCLE_LEARNER : LIFECYCLE_NORMAL);
}

static int start_refuse_log(const struct node *n, const struct execute_start *s)
{
    if (s->facts.log == MEMBER_LOG_DAMAGED) {
        return boot_refuse("cannot open the write-ahead log", n->paths.wal,
                           wal_error_text());
    }
    if (s->facts.log == MEMBER_LOG_UNFINISHED) {
        return boot_refuse_first_start(n);
    }
    if (s->facts.log == MEMBER_LOG_SHORT) {
        return boot_refuse(
            "the write-ahead log is behind the store, so it has lost "
            "acknowledged writes",
            n->paths.wal,
            "put the complete log back, or restore from a backup; or start "
            "once with --force-new-cluster to continue from the store alone");
    }
    return boot_refuse(
        "this data directory is missing writes that its member has "
        "acknowledged",
        n->paths.wal,
        "remove the member from the cluster, and add it again with an empty "
        "data directory");
}

static int start_execute(struct node *n, struct execute_start *s,
                         struct member_decision *d,
                         boot_get_callbacks *get_callbacks)
{
    switch (d->action) {
    case MEMBER_SET_ASIDE:
        return start_set_aside(n, s);
    case MEMBER_ASK_HOSTS:
        return execute_ask_hosts(n, s);
    case MEMBER_FORM:
        return execute_form(n, s, &d->formation);
    case MEMBER_CREATE_LOG:
        return start_create_log(n, s);
    case MEMBER_OPEN_LOG:
        return start_open_log(n, s);
    case MEMBER_DROP_LOG:
        return start_drop_log(n);
    case MEMBER_MARK_OUTDATED:
        return start_mark_outdated(n);
    case MEMBER_REPLACE:
        return start_replace(n, s);
    case MEMBER_BEGIN_LOG:
        return start_begin_log(n, s);
    case MEMBER_CHECK_STORE:
        return execute_check_store(n, s->had_log, &s->log, &s->facts);
    case MEMBER_REBUILD_STORE:
    case MEMBER_REQUEST_STORE:
    case MEMBER_PUT_STORE_BACK:
        execute_without_store(n, d->action, &s->log);
        s->facts.store = MEMBER_FILE_READY;
        return 0;
    case MEMBER_OPEN_STORE:
        return start_open_store(n, s);
    case MEMBER_RESUME:
        return start_resume(n);
    case MEMBER_BEGIN_HISTORY:
        return start_force(n, s);
    case MEMBER_SERVE:
        log_info(s->had_log ? "restarting local member"
                            : "starting local member",
                 LOG_ID("local-member-id", n->id),
                 LOG_ID("cluster-id", n->cluster_id));
        int err = s->facts.is_automatic ? boot_leave_bootstrap_members(n) : 0;
        return err ? err : boot_start_replica(n, &s->log, get_callbacks);
    case MEMBER_FAIL_LEFT_BEHIND:
        return boot_refuse(
            "the member has been permanently removed from the cluster, which "
            "has continued without it",
            n->paths.member,
            "start with --initial-cluster-state=auto to rejoin, or move the "
            "data elsewhere and add the member again; to continue with this "
            "data instead, start once with --force-new-cluster");
    case MEMBER_FAIL_SALVAGED:
        return boot_refuse(
            "store repair has lost records, so this member cannot rejoin its "
            "cluster with this data",
            n->paths.member,
            "if another member has an intact store, start on the original data "
            "directory or an empty one; otherwise, stop all members and start "
            "this one once with --force-new-cluster");
    default:
        assert(d->action == MEMBER_FAIL_LOG);
        return start_refuse_log(n, s);
    }
}

int node_boot(struct node *n, boot_get_callbacks *get_callbacks)
{
    struct execute_start s = {0};
    n->host.process = node_random();
    int err = boot_check_not_etcd(n);
    err = err ? err : start_look(n, &s);
    if (err == 0 && !s.facts.is_automatic && !s.facts.has_store_file &&
        s.facts.log == MEMBER_LOG_ABSENT && !boot_is_joining(n)) {
        err = boot_check_no_restore();
    }
    execute_listen(n);
    while (err == 0 && n->replica == NULL) {
        struct member_decision d;
        member_decide(
            &(struct member_view){.state = &n->state, .start = &s.facts}, &d);
        log_debug("next startup step",
                  LOG_STR("step", start_step_names[d.action]),
                  LOG_STR("phase", lifecycle_phase_name(n->state.phase)));
        if (d.action != MEMBER_ASK_HOSTS && d.action != MEMBER_FORM) {
            execute_end_form(n, &s);
        }
        err = start_execute(n, &s, &d, get_callbacks);
    }
    execute_end_form(n, &s);
    boot_log_release(&s.log);
    if (err == 0) {
        node_history_start(n);
    } else if (n->state.recovers) {
        /* The next start can then have the cluster repair this member. */
        n->state.recovers = false;
        node_state_save(n);
    }
    return err;
}
