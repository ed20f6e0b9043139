#include "retention.h"
#include "base/err.h"

#include <stdlib.h>
#include <string.h>

#include "recovery.h"

enum { DAY_S = 24 * 3600 };

/* True if the keys of the states after backup `b` can also be reconstructed
 * from `a`. */
static bool retention_replaces(const struct recovery_window *all, size_t count,
                               const struct repository_backup *a,
                               const struct repository_backup *b)
{
    bool is_complete = false;
    for (const struct recovery_window *w = all; w < all + count; w++) {
        if (recovery_is_base(b, w)) {
            if (!recovery_is_base(a, w)) {
                return false;
            }
            is_complete = true;
        }
    }
    return is_complete;
}

/* States between two backups are reconstructed from the earlier one. It
 * therefore expires only when the later one is too old as well, or when another
 * backup of the same day replaces it. */
static void retention_by_time(struct repository_list *list,
                              const struct retention_rule *rule)
{
    size_t count;
    struct recovery_window *all = recovery_windows(list, &count);
    const struct repository_backup *kept = NULL; /* of the same history */
    for (size_t i = 0; i + 1 < list->count; i++) {
        struct repository_backup *b = &list->all[i];
        if (b[1].label.history != b->label.history) {
            kept = NULL;
        } else if (kept) {
            b->is_expired = b->time <= rule->now - DAY_S &&
                            b->time / DAY_S == kept->time / DAY_S &&
                            kept->users == b->users &&
                            retention_replaces(all, count, kept, b);
            kept = b->is_expired ? kept : b;
        } else {
            b->is_expired = b[1].made <= rule->now - rule->keep_s;
            kept = b->is_expired ? NULL : b;
        }
    }
    free(all);
}

/* Whether another job has added to the history of `b` since `first` was made.
 */
static bool retention_is_foreign(const struct repository_list *list,
                                 const struct repository_backup *b,
                                 const struct repository_backup *first)
{
    while (b + 1 < list->all + list->count &&
           b[1].label.history == b->label.history) {
        b++;
    }
    return b->made > first->made;
}

/* Returns the oldest backup in the history of the job's newest one. */
static const struct repository_backup *
retention_find_own(const struct repository_list *list, const char *newest)
{
    const struct repository_backup *own = list->all, *end = own + list->count;
    while (own + 1 < end && strcmp(own->name, newest) != 0) {
        own++;
    }
    while (own > list->all && own[-1].label.history == own->label.history) {
        own--;
    }
    return own;
}

/* Counts the job's own history first, and leaves others to their own jobs. */
static void retention_by_count(struct repository_list *list,
                               const struct retention_rule *rule)
{
    size_t count;
    struct recovery_window *all = recovery_windows(list, &count);
    const struct repository_backup *own =
        retention_find_own(list, rule->newest);
    bool is_expired = false;
    int64_t newer = 0;
    for (int pass = 0; pass < 2; pass++) {
        for (size_t i = list->count; i-- > 0;) {
            struct repository_backup *b = &list->all[i];
            bool is_own = b->label.history == own->label.history;
            if (is_own != (pass == 0) ||
                (!is_own && retention_is_foreign(list, b, own))) {
                continue;
            }
            bool is_in_period =
                rule->every_s &&
                (rule->now - b->made) / rule->every_s < rule->keep - 1;
            is_expired |= newer >= rule->keep && !is_in_period;
            b->is_expired =
                is_expired ||
                (rule->every_s && newer / 2 >= rule->keep && b > list->all &&
                 b[-1].made / rule->every_s == b->made / rule->every_s &&
                 retention_replaces(all, count, b - 1, b));
            newer++;
        }
    }
    free(all);
}

/* No state can be reconstructed from the changes before the oldest backup that
 * is kept of their history. */
static void retention_choose_changes(struct repository_list *list,
                                     const struct recovery_point *last)
{
    const struct repository_backup *oldest = list->all;
    while (oldest->label.history != last->label.history || oldest->is_expired) {
        oldest++;
    }
    for (size_t i = 0; i < list->change_count; i++) {
        struct change_file *f = &list->changes[i];
        if (f->label.history != last->label.history) {
            continue;
        }
        bool is_earlier = f->until < oldest->made;
        if (f->label.is_set) {
            f->is_expired = f->last < oldest->revision + is_earlier;
        } else { /* its revisions may be those of another cluster */
            f->is_expired = is_earlier && (f->chain != last->chain ||
                                           f->last <= oldest->revision);
        }
    }
}

void retention_choose(struct repository_list *list,
                      const struct retention_rule *rule)
{
    size_t count;
    struct recovery_point *last = recovery_last_states(list, &count);
    if (rule->keep) {
        retention_by_count(list, rule);
    } else {
        retention_by_time(list, rule);
    }
    for (size_t i = 0; i < list->count; i++) {
        struct repository_backup *b = &list->all[i];
        if (i + 1 == list->count || b[1].label.history != b->label.history ||
            strcmp(b->name, rule->newest) == 0) {
            b->is_expired = false;
        }
    }
    for (size_t i = 0; i < count; i++) {
        retention_choose_changes(list, &last[i]);
    }
    free(last);
}

/* The oldest files go first, so that an interruption leaves later states whole.
 * A bucket may reject the deletion of a locked file, which must not prevent
 * deleting the others. There are many change files, and the recent ones come
 * last, so the first rejection ends their removal. */
int retention_remove(struct repository *d, const struct repository_list *list,
                     const struct retention_rule *rule, struct buf *why)
{
    struct buf later = BUF_INIT(why->max);
    int first = 0, err = 0;
    bool yields = false;
    for (size_t i = 0; !err && !yields && i < list->count; i++) {
        if (list->all[i].is_expired) {
            err = repository_remove(d, list->all[i].name, first ? &later : why);
            first = first ? first : err;
            err = err == ERR_DENIED || err == ERR_REFUSED ? 0 : err;
            yields = rule->yields && rule->yields(rule->ctx);
        }
    }
    for (size_t i = 0; !err && !yields && i < list->change_count; i++) {
        if (list->changes[i].is_expired) {
            err = repository_remove_changes(d, list->changes[i].name,
                                            first ? &later : why);
            yields = rule->yields && rule->yields(rule->ctx);
        }
    }
    buf_release(&later);
    return first ? first : err;
}

int retention_apply(struct repository *d, const struct retention_rule *rule,
                    struct buf *why)
{
    struct repository_list list;
    if (rule->keep == 0 && rule->keep_s == 0) {
        return 0;
    }
    int err = repository_list(d, &list, why);
    if (!err) {
        retention_choose(&list, rule);
        err = retention_remove(d, &list, rule, why);
        repository_list_release(&list);
    }
    return err;
}
