#include "recovery.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/err.h"
#include "base/mem.h"

/* ---- recovery windows ---- */

/* Files of cofre 0.1 may be of several clusters, so there the times must fit,
 * too. */
bool recovery_is_base(const struct repository_backup *b,
                      const struct recovery_window *w)
{
    bool is_in_time =
        b->time == w->chain || (b->time > w->chain && b->time <= w->until);
    return b->label.history == w->label.history &&
           (is_in_time || (b->label.is_set && w->label.is_set)) &&
           b->revision + 1 >= w->first_change && b->revision <= w->last;
}

/* Moves the window's start to its oldest full backup. False: it has none. */
static bool recovery_set_start(const struct repository_list *list,
                               struct recovery_window *w)
{
    const struct repository_backup *first = NULL;
    for (size_t i = list->count; i > 0; i--) {
        if (recovery_is_base(&list->all[i - 1], w)) {
            first = &list->all[i - 1];
        }
    }
    if (first) {
        w->from = first->time;
        w->first = first->revision;
    }
    return first != NULL;
}

struct recovery_window *recovery_windows(const struct repository_list *list,
                                         size_t *ret_count)
{
    struct recovery_window *all =
        mem_alloc((list->change_count + 1) * sizeof *all);
    size_t count = 0, kept = 0;
    for (size_t i = 0; i < list->change_count; i++) {
        const struct change_file *p = &list->changes[i];
        struct recovery_window w = {.label = p->label,
                                    .chain = p->chain,
                                    .until = p->until,
                                    .first_change = p->first,
                                    .last = p->last};
        /* A joined file may close several gaps between the files before it. */
        for (; count > 0; count--) {
            const struct recovery_window *before = &all[count - 1];
            if (before->label.history != w.label.history ||
                before->chain != w.chain || w.first_change > before->last + 1) {
                break;
            }
            w.first_change = MIN(before->first_change, w.first_change);
            w.until = MAX(before->until, w.until);
        }
        all[count++] = w;
    }
    for (size_t i = 0; i < count; i++) {
        if (recovery_set_start(list, &all[i])) {
            all[kept++] = all[i];
        }
    }
    *ret_count = kept;
    return all;
}

/* The window with this base that reaches furthest; NULL: there is none. */
static const struct recovery_window *
recovery_window_after(const struct recovery_window *all, size_t count,
                      const struct repository_backup *b)
{
    const struct recovery_window *best = NULL;
    for (const struct recovery_window *w = all; w < all + count; w++) {
        if (recovery_is_base(b, w) &&
            (!best || w->last > best->last ||
             (w->last == best->last && w->until > best->until))) {
            best = w;
        }
    }
    return best;
}

time_t recovery_until(const struct recovery_window *all, size_t count,
                      const struct repository_backup *b)
{
    const struct recovery_window *w = recovery_window_after(all, count, b);
    return w ? w->until : 0;
}

static void recovery_append_windows(const struct recovery_window *all,
                                    size_t count, struct buf *why)
{
    if (count == 0) {
        buf_append_str(why, "it contains only full backups (\"backup list\" "
                            "shows their times); use \"backup save --follow\" "
                            "to also save the changes between them");
        return;
    }
    buf_append_str(why, "you can restore any point in time from ");
    for (size_t i = 0; i < count; i++) {
        buf_printf(why, "%s%s to", i ? ", and from " : "",
                   backup_time_text(all[i].from).text);
        buf_printf(why, " %s (revisions %" PRId64 " to %" PRId64 ")",
                   backup_time_text(all[i].until).text, all[i].first,
                   all[i].last);
    }
}

/* ---- histories ---- */

static struct recovery_point
recovery_point_of(const struct repository_backup *b)
{
    return (struct recovery_point){.revision = b->revision,
                                   .revision_latest = b->revision,
                                   .base = *b,
                                   .time = b->time,
                                   .label = b->label};
}

/* `b` is the newest backup of its history. */
static struct recovery_point
recovery_last_state(const struct repository_list *list,
                    const struct recovery_window *windows, size_t count,
                    const struct repository_backup *b)
{
    struct recovery_point p = recovery_point_of(b);
    p.is_last = true;
    const struct recovery_window *w = recovery_window_after(windows, count, b);
    if (w) {
        p.revision = p.revision_latest = w->last;
        p.chain = w->chain;
        p.time = w->until > p.time || w->last > b->revision ? w->until : p.time;
        p.label = w->label.is_set || w->last > b->revision ? w->label : p.label;
    }
    for (size_t i = 0; i < list->change_count; i++) {
        const struct change_file *f = &list->changes[i];
        if (f->label.history == b->label.history &&
            (f->label.is_set || f->until > b->made) && f->last > p.revision &&
            f->last > p.unreachable_revision) {
            p.unreachable_revision = f->last;
        }
    }
    return p;
}

struct recovery_point *recovery_last_states(const struct repository_list *list,
                                            size_t *ret_count)
{
    size_t window_count, count = 0;
    struct recovery_window *windows = recovery_windows(list, &window_count);
    struct recovery_point *all = mem_alloc((list->count + 1) * sizeof *all);
    for (size_t i = 0; i < list->count; i++) {
        const struct repository_backup *b = &list->all[i];
        if (i + 1 == list->count || b[1].label.history != b->label.history) {
            all[count++] = recovery_last_state(list, windows, window_count, b);
        }
    }
    free(windows);
    *ret_count = count;
    return all;
}

bool recovery_is_empty(const struct recovery_point *p)
{
    return p->revision <= 1;
}

/* Whether `earlier` was still backed up after `later` had begun, as happens
 * when a restore drill writes to the same repository. */
static bool recovery_overlaps(const struct repository_list *list,
                              const struct recovery_point *earlier,
                              const struct recovery_point *later)
{
    const struct repository_backup *first = list->all;
    while (first->label.history != later->label.history) {
        first++;
    }
    return earlier->time > first->time ||
           earlier->label.history >> HISTORY_POSITION_SHIFT ==
               later->label.history >> HISTORY_POSITION_SHIFT;
}

/* Chooses among the last states of some histories; `count` is at least 1. */
static int recovery_choose_history(const struct repository *d,
                                   const struct repository_list *list,
                                   const struct recovery_point *all,
                                   size_t count, struct recovery_point *ret,
                                   struct buf *why)
{
    const struct recovery_point *newest = &all[count - 1];
    size_t written = 0;
    bool are_simultaneous = false;
    for (const struct recovery_point *p = all; p < all + count; p++) {
        if (!recovery_is_empty(p)) {
            newest = p;
            written++;
        }
    }
    for (const struct recovery_point *p = all; p < newest; p++) {
        are_simultaneous |=
            !recovery_is_empty(p) && recovery_overlaps(list, p, newest);
    }
    if (written < 2 ||
        (newest->label.history & HISTORY_RESTORED && !are_simultaneous)) {
        *ret = *newest;
        return 0;
    }
    buf_printf(why,
               "%s contains backups of several clusters; specify one of them:",
               repository_text(d));
    for (const struct recovery_point *p = all; p < all + count; p++) {
        if (!recovery_is_empty(p)) {
            buf_printf(why,
                       " %s/" RECOVERY_HISTORY_PREFIX
                       "%s (until %s, revision %" PRId64 ")%s",
                       repository_text(d),
                       label_history_text(p->label.history).text,
                       backup_time_text(p->time).text, p->revision,
                       p == newest ? "" : " or");
        }
    }
    return ERR_MISMATCH;
}

/* ---- the revision at a time ---- */

static int read_times(struct slice plain, struct times *t)
{
    struct changes_record r;
    int err;
    while ((err = changes_next(&plain, &r)) == 0) {
        if (r.kind == CHANGES_TIME) {
            times_append(t, r.time);
        }
    }
    return err == ERR_NOT_FOUND ? 0 : err;
}

static int fetch_times(struct repository *d, struct repository_list *list,
                       const struct change_file *p, struct times *t,
                       struct buf *why)
{
    struct buf plain = BUF_INIT(CHANGES_PLAIN_MAX);
    int err = recovery_fetch_changes(d, list, p, &plain, why);
    if (!err && read_times(buf_slice(&plain), t) != 0) {
        buf_printf(why, "%s/%s is damaged", repository_text(d), p->name);
        err = ERR_CORRUPT;
    }
    buf_release(&plain);
    return err;
}

/* The last revision that may have been made before second `at_s`; 0: none. */
static int64_t recovery_latest(const struct times *t, int64_t at_s)
{
    uint32_t i = t->count;
    while (i > 0 && t->spans[i - 1].from_s >= at_s) {
        i--;
    }
    return i ? t->spans[i - 1].revision : 0;
}

static bool recovery_is_in_chain(const struct change_file *f,
                                 const struct recovery_point *m)
{
    return f->label.history == m->label.history && f->chain == m->chain;
}

/* Finds the revision at the beginning of second `at_s`. A file may contain
 * changes made after its `until`. The next one does not repeat their times, so
 * earlier files are read until one has a revision that was certainly made
 * before. Later files may have revisions that were possibly made before. */
static int recovery_revision_at(struct repository *d,
                                struct repository_list *list, int64_t at_s,
                                struct recovery_point *m, struct buf *why)
{
    struct times_state s = {0};
    int64_t latest = 0;
    bool is_known = false;
    int err = 0;
    size_t i = 0;
    /* the chain's first change file that completes the changes before `at_s` */
    while (!recovery_is_in_chain(&list->changes[i], m) ||
           list->changes[i].until < at_s) {
        i++;
    }
    for (i++; !err && !is_known && i > 0 &&
              recovery_is_in_chain(&list->changes[i - 1], m);
         i--) {
        struct times t;
        times_init(&t);
        err = fetch_times(d, list, &list->changes[i - 1], &t, why);
        is_known = !err && times_at(&t, at_s, &s) == 0;
        int64_t possible = recovery_latest(&t, at_s);
        latest = possible > latest ? possible : latest;
        times_release(&t);
    }
    m->revision = s.revision;
    m->revision_latest = latest > s.revision ? latest : s.revision;
    return err;
}

static bool recovery_holds(const struct recovery_window *w, const struct at *at)
{
    return at->kind == AT_REVISION
               ? at->number >= w->first && at->number <= w->last
               : at->number >= w->from && at->number <= w->until;
}

/* Takes the newest base, for its users. Of those with the same revision as the
 * state, one that was made in the requested second or after it has later users.
 */
static void recovery_choose_base(const struct repository_list *list,
                                 const struct recovery_window *w,
                                 struct recovery_point *m)
{
    for (size_t i = 0; i < list->count; i++) {
        const struct repository_backup *b = &list->all[i];
        bool is_later =
            m->time && b->revision == m->revision && b->time >= m->time;
        if (recovery_is_base(b, w) && b->revision <= m->revision &&
            (!is_later || !m->base.name[0])) {
            m->base = *b;
        }
    }
}

/* The last window of a history that has the state; NULL: none. */
static const struct recovery_window *
recovery_find_window(const struct recovery_window *all, size_t count,
                     uint64_t history, const struct at *at)
{
    for (size_t i = count; i > 0; i--) {
        if (all[i - 1].label.history == history &&
            recovery_holds(&all[i - 1], at)) {
            return &all[i - 1];
        }
    }
    return NULL;
}

/* The last full backup of a history that was made at exactly this revision or
 * second; NULL: none. */
static const struct repository_backup *
recovery_find_backup(const struct repository_list *list, uint64_t history,
                     const struct at *at)
{
    for (size_t i = list->count; i > 0; i--) {
        const struct repository_backup *b = &list->all[i - 1];
        if (b->label.history == history &&
            at->number ==
                (at->kind == AT_REVISION ? b->revision : (int64_t)b->time)) {
            return b;
        }
    }
    return NULL;
}

static int recovery_find_in_window(struct repository *d,
                                   struct repository_list *list,
                                   const struct recovery_window *w,
                                   const struct at *at,
                                   struct recovery_point *ret, struct buf *why)
{
    struct recovery_point m = {.revision = at->number,
                               .revision_latest = at->number,
                               .chain = w->chain,
                               .label = w->label};
    int err = 0;
    if (at->kind != AT_REVISION) {
        m.time = at->number;
        err = recovery_revision_at(d, list, at->number, &m, why);
    }
    /* The window's first backup may contain changes made after its time, which
     * is that of its beginning. No earlier revision can be reconstructed. */
    m.revision = m.revision < w->first ? w->first : m.revision;
    recovery_choose_base(list, w, &m);
    *ret = m;
    return err;
}

/* Like recovery_find(). ERR_AGAIN: `list` has changed. */
static int recovery_find_in(struct repository *d, struct repository_list *list,
                            const struct at *at, struct recovery_point *ret,
                            struct buf *why)
{
    size_t window_count, history_count, count = 0;
    struct recovery_window *windows = recovery_windows(list, &window_count);
    struct recovery_point *candidates =
        recovery_last_states(list, &history_count);
    for (size_t i = 0; i < history_count; i++) {
        uint64_t history = candidates[i].label.history;
        if (!at || recovery_find_window(windows, window_count, history, at) ||
            recovery_find_backup(list, history, at)) {
            candidates[count++] = candidates[i];
        }
    }
    int err = ERR_NOT_FOUND;
    if (history_count == 0) {
        buf_printf(why, "%s contains no backup%s", repository_text(d),
                   d->has_selection ? " of this history" : "");
    } else if (count == 0) {
        buf_printf(why, "%s does not contain the requested state; ",
                   repository_text(d));
        recovery_append_windows(windows, window_count, why);
    } else {
        err = recovery_choose_history(d, list, candidates, count, ret, why);
    }
    if (!err && at) {
        uint64_t history = ret->label.history;
        const struct recovery_window *w =
            recovery_find_window(windows, window_count, history, at);
        if (w) {
            err = recovery_find_in_window(d, list, w, at, ret, why);
        } else {
            *ret = recovery_point_of(recovery_find_backup(list, history, at));
        }
    }
    free(candidates);
    free(windows);
    return err;
}

int recovery_find(struct repository *d, struct repository_list *list,
                  const struct at *at, struct recovery_point *ret,
                  struct buf *why)
{
    int err;
    do {
        err = recovery_find_in(d, list, at, ret, why);
    } while (err == ERR_AGAIN);
    return err;
}
