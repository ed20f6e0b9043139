#include "follow.h"

#include <stdlib.h>
#include <sys/param.h>
#include <time.h>

#include "base/clock.h"
#include "base/err.h"
#include "base/mem.h"
#include "history.h"

enum {
    /* The repository is listed after this many steps, and one more for each
     * AUDIT_FILES_PER_STEP change files that it has. */
    AUDIT_STEPS = 5,
    AUDIT_FILES_PER_STEP = 50,
    /* While the repository fails, no more changes are collected than this. */
    UNSTORED_BYTES_MAX = CHANGES_PLAIN_MAX / 4,
};

static const char other_cluster[] =
    "the stored changes belong to a different cluster";
static const char compacted[] =
    "changes were compacted before they could be backed up";

void follow_init(struct follow *f, struct repository *d, struct source *s,
                 struct source *observed)
{
    *f = (struct follow){.source = s, .steps_until_audit = AUDIT_STEPS};
    change_writer_init(&f->writer, d);
    observer_init(&f->observer, observed);
    times_init(&f->arrivals);
}

void follow_release(struct follow *f)
{
    source_unwatch(f->source);
    change_writer_release(&f->writer);
    observer_release(&f->observer);
    times_release(&f->arrivals);
}

/* ---- chains ---- */

static void follow_unwatch(struct follow *f)
{
    source_unwatch(f->source);
    f->is_watching = false;
}

static void follow_begin_chain(struct follow *f, const struct recovery_point *p)
{
    follow_unwatch(f);
    change_writer_begin(&f->writer, p->chain, p->time, p->revision);
    f->writer.label =
        (struct label){.is_set = true, .history = p->label.history};
    f->marked_revision = p->revision;
    f->mark = p->label.id;
    f->lineage = (struct lineage){0};
    f->writer.is_new = false;
    f->start_label = p->label;
    f->start_revision = p->revision;
    f->has_chain = true;
    times_release(&f->arrivals);
    if (p->revision > 0) {
        times_add(&f->arrivals, p->revision, 0, clock_unix_s());
    }
}

static void follow_end_chain(struct follow *f, const char *reason)
{
    follow_unwatch(f);
    f->has_chain = false;
    f->backup_reason = reason;
}

void follow_on_backup(struct follow *f, const struct save_result *r)
{
    const struct repository_backup *b = &r->backup;
    f->users = b->users;
    f->backup_count++;
    f->backup_reason = NULL;
    if (!f->has_chain || b->label.history != f->writer.label.history) {
        follow_begin_chain(f, &(struct recovery_point){.revision = b->revision,
                                                       .chain = b->time,
                                                       .time = b->time,
                                                       .label = b->label});
        buf_append_slice(&f->writer.newest_change, buf_slice(&r->change));
        f->writer.is_new = true;
    }
}

/* Finds the end of the newest chain of the newest history. It lies before the
 * last state if the process was killed just after a full backup. False: there
 * is none. */
static bool follow_find_chain(const struct repository_list *list,
                              struct recovery_point *ret)
{
    size_t history_count, count;
    struct recovery_point *last = recovery_last_states(list, &history_count);
    struct recovery_window *all = recovery_windows(list, &count);
    bool is_found = count && all[count - 1].label.history ==
                                 last[history_count - 1].label.history;
    if (is_found) {
        const struct recovery_window *w = &all[count - 1];
        *ret = last[history_count - 1];
        if (ret->chain == 0) {
            ret->revision = w->last;
            ret->chain = w->chain;
            ret->time = w->until;
            ret->label = w->label;
        }
    }
    free(all);
    free(last);
    return is_found;
}

/* Users, leases and compactions change without a revision, so the marks do not
 * show a revert that has undone only those. The election after it does. */
static int follow_check_base(struct follow *f, int64_t base_revision,
                             struct buf *why)
{
    struct source_state state;
    int err = source_query(f->source, &state, why);
    for (uint32_t i = 0; !err && i < state.lineage.count; i++) {
        const struct epoch *e = &state.lineage.epochs[i];
        if (e->id && e->revision == base_revision) {
            f->backup_reason =
                "a leader election has taken place since the last change";
        }
    }
    return err;
}

static int follow_resume(struct follow *f, struct buf *why)
{
    struct repository *d = f->writer.repository;
    struct repository_list list;
    struct recovery_point end;
    int err = repository_list(d, &list, why);
    if (err) {
        return err;
    }
    if (!follow_find_chain(&list, &end)) {
        follow_end_chain(f, "no changes have been stored yet");
    } else if ((err = backup_history_read_label(d, &list, &end, why)) == 0) {
        err = end.revision == end.base.revision
                  ? follow_check_base(f, end.revision, why)
                  : 0;
        if (!err) {
            follow_begin_chain(f, &end);
            f->users = end.base.users;
        }
    } else if (err == ERR_CORRUPT) {
        follow_end_chain(f, "the latest stored changes are damaged");
        buf_reset(why, why->max);
        err = 0;
    }
    repository_list_release(&list);
    return err == ERR_AGAIN ? 0 : err;
}

/* ---- the watch ---- */

static bool follow_on_event(void *ctx, const Pb__Event *event)
{
    struct follow *f = ctx;
    change_writer_take(&f->writer, event);
    if (f->writer.newest > times_revision(&f->arrivals)) {
        times_add(&f->arrivals, f->writer.newest, f->writer.until,
                  clock_unix_s());
    }
    return !change_writer_are_many(&f->writer);
}

/* Changes that have arrived since the last query have only the history's mark.
 */
static uint32_t follow_newest_mark(const struct follow *f)
{
    return f->marked_revision == f->writer.newest
               ? f->mark
               : history_mark(f->lineage.history.id);
}

/* Whether another cluster responds, or another branch. An ID that appears is
 * that of an upgrade. */
static bool follow_has_left(const struct follow *f,
                            const struct source_state *state)
{
    return state->revision < f->writer.newest ||
           (f->lineage.history.id &&
            f->lineage.history.id != state->lineage.history.id) ||
           lineage_compare(&f->lineage, &state->lineage).relation ==
               LINEAGE_DIVERGED ||
           lineage_locate(&state->lineage, f->marked_revision, f->mark) ==
               LINEAGE_DIVERGED;
}

/* Ends the chain unless the cluster has its last collected change, and belongs
 * to its history also by the backups that were stored after that change. */
static int follow_verify(struct follow *f, struct buf *why)
{
    struct change_writer *w = &f->writer;
    struct buf record = BUF_INIT(CHANGES_PLAIN_MAX);
    struct label expected = f->start_label;
    enum backup_history_relation relation = BACKUP_HISTORY_OTHER;
    struct source_state state;
    uint64_t history = 0;
    expected.id = follow_newest_mark(f);
    if (w->newest_change.size) {
        label_set_change(&expected, buf_slice(&w->newest_change), false);
    }
    int err = source_query(f->source, &state, why);
    if (!err && !follow_has_left(f, &state)) {
        f->lineage = state.lineage;
        err = backup_history_compare(f->source, &state, w->newest, &expected,
                                     &record, &relation, why);
    }
    if (!err && relation == BACKUP_HISTORY_SAME) {
        err =
            backup_history_identify(w->repository, f->source, 0, &history, why);
        relation =
            history == w->label.history ? relation : BACKUP_HISTORY_OTHER;
    }
    if (!err && relation != BACKUP_HISTORY_SAME) {
        follow_end_chain(
            f, relation == BACKUP_HISTORY_OTHER ? other_cluster
               : record.size
                   ? "the stored changes cannot be compared with the cluster"
                   : compacted);
    } else if (!err && w->newest_change.size == 0) {
        buf_append_slice(&w->newest_change, buf_slice(&record));
    }
    buf_release(&record);
    return err;
}

/* Handles the result of a wait for events. */
static int follow_check_watch(struct follow *f, int err)
{
    if (err == ERR_COMPACTED) {
        follow_end_chain(f, compacted);
        return 0;
    }
    if (err) {
        follow_unwatch(f);
    }
    return err;
}

static int follow_watch(struct follow *f, struct buf *why)
{
    int err = follow_verify(f, why);
    if (!err && f->has_chain) {
        err = source_watch(f->source, f->writer.newest + 1, follow_on_event, f,
                           why);
        f->is_watching = err == 0;
        observer_restart(&f->observer);
        err = follow_check_watch(f, err);
    }
    return err;
}

/* ---- storing ---- */

/* The times of the arrivals stand in for those that the member does not know.
 */
static void follow_complete_times(const struct follow *f,
                                  const struct times *recorded,
                                  struct times *ret)
{
    const struct times_span unknown =
        recorded->count == 0 ? (struct times_span){INT64_MAX, 0, INT64_MAX}
        : recorded->spans[0].from_s == 0 ? recorded->spans[0]
                                         : (struct times_span){0};
    times_init(ret);
    for (uint32_t i = 0; i < f->arrivals.count; i++) {
        const struct times_span *s = &f->arrivals.spans[i];
        times_append(
            ret, (struct times_span){MIN(s->revision, unknown.revision),
                                     s->from_s, MIN(s->to_s, unknown.to_s)});
    }
    for (uint32_t i = 0; i < recorded->count; i++) {
        times_append(ret, recorded->spans[i]);
    }
}

/* Only leases that the observer does not know yet cost a request. */
static int follow_read_ttls(struct follow *f, int64_t *ret_ttl_s,
                            struct buf *why)
{
    const struct change_writer *w = &f->writer;
    struct restore_lease *all = mem_zalloc((w->lease_count + 1) * sizeof *all);
    for (size_t i = 0; i < w->lease_count; i++) {
        all[i].id = w->leases[i];
        all[i].ttl_s = observer_lease_ttl(&f->observer, w->leases[i]);
    }
    int err = source_lease_ttls(f->source, all, w->lease_count, why);
    for (size_t i = 0; i < w->lease_count; i++) {
        ret_ttl_s[i] = all[i].ttl_s > 0 ? all[i].ttl_s : CHANGES_UNKNOWN_TTL_S;
    }
    free(all);
    return err;
}

/* `until`: all changes before this second are collected; 0: unknown. */
static int follow_store(struct follow *f, time_t until, struct buf *why)
{
    struct change_writer *w = &f->writer;
    struct times recorded;
    struct times_span newest;
    int64_t *ttl_s = mem_zalloc((w->lease_count + 1) * sizeof *ttl_s);
    w->label.id = follow_newest_mark(f);
    int err = follow_read_ttls(f, ttl_s, why);
    err = err ? err
              : source_times(f->source, w->last ? w->last - 1 : 0, &recorded,
                             why);
    if (!err) {
        if (until == 0 && times_of(&recorded, w->newest, &newest) == 0) {
            until = newest.from_s;
        }
        struct times all;
        follow_complete_times(f, &recorded, &all);
        err = change_writer_store(w, until, &all, ttl_s, why);
        times_release(&all);
        times_forget(&f->arrivals, w->last);
        times_release(&recorded);
    }
    free(ttl_s);
    return err;
}

/* Marks the newest change. The watch has outlasted the query of `before`, so
 * that lineage is the chain's. A later one is, too, if it has the same epoch.
 */
static int follow_mark(struct follow *f, const struct lineage *before,
                       struct buf *why)
{
    struct source_state now = {.lineage = *before};
    const struct lineage *l = &now.lineage;
    int64_t newest = f->writer.newest;
    int err = before->history.id && newest > before->revision
                  ? source_query(f->source, &now, why)
                  : 0;
    f->lineage = *before;
    if (!err && l->history.id == before->history.id &&
        l->count == before->count &&
        (l->count == 0 ||
         l->epochs[l->count - 1].id == before->epochs[l->count - 1].id)) {
        f->marked_revision = newest;
        f->mark = lineage_mark(l, newest);
    }
    return err;
}

/* Stores all changes up to the cluster's present revision. */
static int follow_catch_up(struct follow *f, struct buf *why)
{
    struct change_writer *w = &f->writer;
    struct source_state state;
    bool is_complete = false;
    uint64_t users;
    /* An observation is of the chain's cluster if the watch outlasts it. */
    bool is_observed = observer_is_ready(&f->observer);
    int err = source_query(f->source, &state, why);
    if (err) {
        return err;
    }
    /* Behind a proxy the watch may outlast its cluster. */
    if (follow_has_left(f, &state)) {
        follow_end_chain(f, other_cluster);
        return 0;
    }
    err = source_await(f->source, state.revision, FOLLOW_INTERVAL_MS,
                       &is_complete, why);
    if (err) {
        return follow_check_watch(f, err);
    }
    if (is_observed) {
        observer_deliver(&f->observer, w);
    }
    err = follow_mark(f, &state.lineage, why);
    err = err ? err : follow_store(f, is_complete ? state.now_s : 0, why);
    err = err ? err : source_users(f->source, &users, why);
    if (!err && users != f->users) {
        f->backup_reason = "users, roles or limits have changed";
    }
    /* An earlier backup would restore the access rules of the older etcd. */
    bool was_inherited = f->is_inherited;
    err = err ? err : source_is_inherited(f->source, &f->is_inherited, why);
    if (!err && was_inherited && !f->is_inherited) {
        f->backup_reason = "the migration from etcd has been finalized";
    }
    return err;
}

/* Ends the chain if its last change cannot be restored, for example because
 * files were deleted, or were written while their disk was not mounted. */
static void follow_take_audit(struct follow *f)
{
    struct housekeeping_audit a;
    if (!housekeeping_take_audit(&f->writer.housekeeping, &a)) {
        return;
    }
    f->steps_until_audit = AUDIT_STEPS + a.change_count / AUDIT_FILES_PER_STEP;
    if (!f->has_chain || a.tag != f->backup_count) {
        return;
    }
    if (a.is_restorable) {
        f->users = a.users;
    } else {
        follow_end_chain(
            f, "files needed to restore the latest changes are missing");
    }
}

int follow_step(struct follow *f, struct buf *why)
{
    follow_take_audit(f);
    int err = f->has_chain || f->backup_reason ? 0 : follow_resume(f, why);
    if (err || !f->has_chain) {
        return err;
    }
    if (f->writer.changes.size > UNSTORED_BYTES_MAX) {
        follow_unwatch(f);
        return follow_store(f, 0, why);
    }
    err = f->is_watching
              ? follow_check_watch(
                    f, source_collect(f->source, FOLLOW_INTERVAL_MS, why))
              : follow_watch(f, why);
    err = err || !f->has_chain ? err : follow_catch_up(f, why);
    f->steps_until_audit -= f->steps_until_audit > 0;
    if (!err && f->has_chain && f->steps_until_audit == 0) {
        housekeeping_ask_audit(
            &f->writer.housekeeping,
            &(struct housekeeping_audit){.history = f->writer.label.history,
                                         .last = f->writer.last,
                                         .tag = f->backup_count});
    }
    return err;
}
