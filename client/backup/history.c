#include "history.h"

#include <openssl/rand.h>
#include <stdlib.h>

#include "base/err.h"

int backup_history_compare(struct source *s, const struct source_state *state,
                           int64_t revision, const struct label *label,
                           struct buf *record,
                           enum backup_history_relation *ret, struct buf *why)
{
    const struct lineage *l = &state->lineage;
    enum lineage_relation relation = lineage_locate(l, revision, label->id);
    *ret = BACKUP_HISTORY_OTHER;
    if (state->revision < revision || relation == LINEAGE_DIVERGED) {
        return 0;
    }
    int err = source_first_change(s, revision, record, why);
    if (err) {
        return err;
    }
    /* The changes are compared even if the marks are equal: a process keeps its
     * epoch when it is resumed from a snapshot of its memory. */
    struct slice change = buf_slice(record);
    bool has_none = slice_eq_str(change, LABEL_NO_RECORD);
    enum label_change kind = label->change_kind;
    if (kind == LABEL_CHANGE_NONE && change.size) {
        *ret = has_none ? BACKUP_HISTORY_SAME : BACKUP_HISTORY_OTHER;
    } else if (kind == LABEL_CHANGE_UNKNOWN || change.size == 0 || has_none) {
        /* A cluster does not lose its ID, though a proxy may hide it. */
        *ret = relation == LINEAGE_ANCESTOR      ? BACKUP_HISTORY_SAME
               : label->id && l->history.id == 0 ? BACKUP_HISTORY_OTHER
                                                 : BACKUP_HISTORY_UNKNOWN;
    } else if (label_hash(change, kind) == label->change) {
        *ret = BACKUP_HISTORY_SAME;
    } else if (relation == LINEAGE_ANCESTOR) {
        /* A compaction at this revision may have left only its later changes.
         */
        int64_t compact_revision = 0;
        err = source_compact_revision(s, revision, &compact_revision, why);
        *ret = compact_revision == revision ? BACKUP_HISTORY_SAME : *ret;
    }
    return err;
}

int backup_history_read_label(struct repository *d,
                              struct repository_list *list,
                              struct recovery_point *p, struct buf *why)
{
    struct buf plain = BUF_INIT(CHANGES_PLAIN_MAX);
    struct buf record = BUF_INIT(CHANGES_PLAIN_MAX);
    struct changes_record r;
    int err = 0;
    if (p->label.is_set) {
        return 0;
    }
    for (size_t i = list->change_count; i > 0 && !err && !record.size; i--) {
        const struct change_file *f = &list->changes[i - 1];
        if (f->label.is_set || f->chain != p->chain || f->last != p->revision) {
            continue;
        }
        buf_reset(&plain, plain.max);
        err = recovery_fetch_changes(d, list, f, &plain, why);
        struct slice rest = buf_slice(&plain);
        while (!err && !record.size && changes_next(&rest, &r) == 0) {
            if (r.kind == CHANGES_CHANGE && r.change.revision == p->revision) {
                changes_add(&record, &r.change);
            }
        }
    }
    label_set_change(&p->label,
                     p->revision > 1 ? buf_slice(&record)
                                     : slice_str(LABEL_NO_RECORD),
                     false);
    buf_release(&plain);
    buf_release(&record);
    return err;
}

static bool backup_history_is_restored(const struct source_state *state)
{
    return state->lineage.history.parent ||
           state->lineage.history.parting_revision;
}

static bool backup_history_is_marked(const struct lineage *l, uint64_t history,
                                     const struct label *label,
                                     int64_t revision)
{
    return label->history == history &&
           (label->id == history_mark(l->history.id) ||
            lineage_locate(l, revision, label->id) == LINEAGE_ANCESTOR);
}

/* Whether a history of the repository has come from the cluster when it had
 * this ID. The name does not show that if cofre 0.3 has begun it, or if the
 * cluster had no ID yet; the marks do. */
static bool backup_history_has_id(const struct repository_list *list,
                                  uint64_t history,
                                  const struct source_state *state, uint64_t id)
{
    struct lineage then = state->lineage;
    uint32_t mark = history_mark(id);
    bool has_id = (history & HISTORY_BITS_MASK) == (mark & HISTORY_BITS_MASK);
    then.history.id = id;
    for (size_t i = 0; i < list->count; i++) {
        const struct repository_backup *b = &list->all[i];
        has_id |=
            backup_history_is_marked(&then, history, &b->label, b->revision);
    }
    for (size_t i = 0; i < list->change_count; i++) {
        const struct change_file *p = &list->changes[i];
        has_id |= backup_history_is_marked(&then, history, &p->label, p->last);
    }
    return mark && has_id;
}

/* What is known about the cluster that is to be backed up. */
struct backup_history_cluster {
    struct source_state state;
    uint64_t users;        /* see source_users() */
    int64_t bump_revision; /* see backup_history_identify() */
};

/* Whether the cluster continues the history whose last state is `last`. */
static int backup_history_continues(
    struct repository *d, struct repository_list *list, struct source *s,
    const struct backup_history_cluster *c, struct recovery_point *last,
    enum backup_history_relation *ret, struct buf *why)
{
    const struct source_state *state = &c->state;
    struct buf record = BUF_INIT(CHANGES_PLAIN_MAX);
    size_t why_size = why->size;
    *ret = BACKUP_HISTORY_OTHER;
    /* Users change without a revision, so a revert may show only in their
     * version. A server without an ID may not report all parts of it. */
    if (c->bump_revision > last->revision ||
        (state->lineage.history.id && c->users < last->base.users)) {
        return 0;
    }
    int err = backup_history_read_label(d, list, last, why);
    if (err == ERR_CORRUPT) { /* it must not prevent new backups */
        why->size = why_size;
        err = 0;
    }
    err = err ? err
              : backup_history_compare(s, state, last->revision, &last->label,
                                       &record, ret, why);
    /* The ID of a restored cluster is new, and does not come from an upgrade.
     */
    if (*ret == BACKUP_HISTORY_UNKNOWN && backup_history_is_restored(state) &&
        last->label.id != history_mark(state->lineage.history.id) &&
        !backup_history_has_id(list, last->label.history, state,
                               state->lineage.history.id)) {
        *ret = BACKUP_HISTORY_OTHER;
    }
    buf_release(&record);
    return err;
}

/* The last digits of a new history's name. They show whether it has come from
 * the same cluster as an earlier one, and keep apart two clusters that begin at
 * the same time in one repository. */
static uint32_t backup_history_choose_bits(const struct source_state *state)
{
    uint32_t bits = history_mark(state->lineage.history.id);
    if (bits == 0 && RAND_bytes((uint8_t *)&bits, sizeof bits) != 1) {
        abort();
    }
    return bits & HISTORY_BITS_MASK;
}

/* Whether an operator has chosen the data of a new history, so that a restore
 * may prefer it to the earlier ones, whose last states are `all`. */
static bool backup_history_is_chosen(const struct repository_list *list,
                                     const struct recovery_point *all,
                                     size_t count,
                                     const struct backup_history_cluster *c)
{
    const struct lineage *l = &c->state.lineage;
    const struct recovery_point *newest = NULL;
    size_t written_count = 0;
    for (const struct recovery_point *p = all; p < all + count; p++) {
        /* A restore begins one history. A later one of that cluster is a
         * revert. */
        if (backup_history_has_id(list, p->label.history, &c->state,
                                  l->history.id)) {
            return false;
        }
        newest = recovery_is_empty(p) ? newest : p;
        written_count += !recovery_is_empty(p);
    }
    if (newest == NULL || !lineage_is_recovered_from(l, l->history.parent)) {
        return backup_history_is_restored(&c->state) || c->bump_revision > 0;
    }
    /* A recovery chooses a member, not a cluster. It takes the place of the
     * history that it continues. */
    bool continues = false;
    for (uint32_t i = 0; i < l->count; i++) {
        continues |=
            backup_history_has_id(list, newest->label.history, &c->state,
                                  l->epochs[i].recovered_from);
    }
    return continues &&
           (written_count == 1 || newest->label.history & HISTORY_RESTORED);
}

/* cofre 0.3 does not know marks with an epoch, so a downgrade splits one
 * cluster's backups into two histories. Sets *ret if the cluster, which
 * continues the newest history, also continues all those that compete with it.
 */
static int backup_history_is_split(struct repository *d,
                                   struct repository_list *list,
                                   struct source *s,
                                   const struct backup_history_cluster *c,
                                   struct recovery_point *all, size_t count,
                                   bool *ret, struct buf *why)
{
    uint32_t old_mark = history_mark(c->state.lineage.history.id);
    int err = 0;
    *ret = false;
    for (size_t i = count - 1;
         i > 0 && !(all[i].label.history & HISTORY_RESTORED); i--) {
        enum backup_history_relation relation = BACKUP_HISTORY_OTHER;
        if (recovery_is_empty(&all[i - 1])) {
            continue;
        }
        if (old_mark && all[i].label.id == old_mark &&
            all[i - 1].label.id != old_mark) {
            err = backup_history_continues(d, list, s, c, &all[i - 1],
                                           &relation, why);
        }
        *ret = err == 0 && relation == BACKUP_HISTORY_SAME;
        if (!*ret) {
            break;
        }
    }
    return err;
}

static int backup_history_identify_in(struct repository *d,
                                      struct repository_list *list,
                                      struct source *s,
                                      const struct backup_history_cluster *c,
                                      uint64_t *ret_history, struct buf *why)
{
    size_t count;
    struct recovery_point *all = recovery_last_states(list, &count);
    uint64_t newest = count ? all[count - 1].label.history : 0;
    bool is_restored = backup_history_is_chosen(list, all, count, c);
    bool is_continued = false, were_empty = true, is_split = false;
    /* A restore already asks which history to use, so an earlier one can
     * continue, as after a takeover that has left both sites running. */
    bool is_contested = false;
    int err = 0;
    for (size_t i = count; i > 0 && !err; i--) {
        enum backup_history_relation relation;
        err = backup_history_continues(d, list, s, c, &all[i - 1], &relation,
                                       why);
        if (i == count && relation != BACKUP_HISTORY_OTHER) {
            is_continued = true;
            err = err ? err
                      : backup_history_is_split(d, list, s, c, all, count,
                                                &is_split, why);
            if (relation == BACKUP_HISTORY_SAME || is_split) {
                break;
            }
        }
        if (relation == BACKUP_HISTORY_SAME &&
            !recovery_is_empty(&all[i - 1])) {
            if (all[i - 1].label.id && is_contested && !is_continued) {
                *ret_history = all[i - 1].label.history;
                free(all);
                return err;
            }
            /* An earlier cluster is back, or, without an ID, was restored. It
             * replaces empty ones without doubt, but not those that were
             * written to in the meantime. */
            is_continued = false;
            is_restored = were_empty || (is_restored && !all[i - 1].label.id);
            break;
        }
        if (were_empty && !recovery_is_empty(&all[i - 1])) {
            is_contested = !(all[i - 1].label.history & HISTORY_RESTORED);
            were_empty = false;
        }
    }
    free(all);
    uint64_t position = (newest >> HISTORY_POSITION_SHIFT) + 1;
    is_restored |= is_split;
    *ret_history = is_continued && !is_split
                       ? newest
                       : position << HISTORY_POSITION_SHIFT |
                             (is_restored ? HISTORY_RESTORED : 0) |
                             backup_history_choose_bits(&c->state);
    return err;
}

int backup_history_identify(struct repository *d, struct source *s,
                            int64_t bump_revision, uint64_t *ret_history,
                            struct buf *why)
{
    struct repository_list list = {0};
    struct backup_history_cluster c = {.bump_revision = bump_revision};
    int err = repository_list(d, &list, why);
    if (!err) {
        do {
            /* After the listing, which may have changes that the follower has
             * just stored. */
            err = source_query(s, &c.state, why);
            err = err ? err : source_users(s, &c.users, why);
            err = err ? err
                      : backup_history_identify_in(d, &list, s, &c, ret_history,
                                                   why);
        } while (err == ERR_AGAIN);
    }
    repository_list_release(&list);
    return err;
}
