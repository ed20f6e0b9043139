/* The list of epochs, and the comparison of two lineages. */
#include "lineage/lineage.h"

#include <string.h>

#include "base/bug.h"

/* A new store has this revision, which no epoch writes. */
enum { EMPTY_REVISION = 1 };

#define LESSER(a, b) ((a) < (b) ? (a) : (b))

bool history_differs(const struct history *a, const struct history *b)
{
    if (HAS_BUG(LIFE_HISTORY_IGNORED) || !(a->id || b->id)) {
        return false;
    }
    if (a->id && b->id) {
        return a->id != b->id;
    }
    /* A member that cofre 0.3 has restored knows its origin before its id. */
    return (a->id ? b : a)->parting_revision &&
           (a->parent != b->parent ||
            a->parting_revision != b->parting_revision);
}

bool lineage_is_recovered_from(const struct lineage *l, uint64_t id)
{
    for (uint32_t i = 0; id && i < l->count; i++) {
        if (l->epochs[i].recovered_from == id) {
            return true;
        }
    }
    return false;
}

/* ---- the list ---- */

uint64_t lineage_epoch_id(const struct lineage *l, uint64_t term)
{
    for (uint32_t i = l->count; term > 1 && i > 0; i--) {
        if (l->epochs[i - 1].term == term) {
            return l->epochs[i - 1].id;
        }
    }
    return 0;
}

void lineage_begin(struct lineage *l, const struct epoch *e)
{
    if (l->count == LINEAGE_EPOCHS_MAX) {
        /* A recovery outlasts any number of elections: the leading run of
         * recoveries moves up by one epoch, if there is one without. */
        uint32_t i = 0;
        while (i < l->count && l->epochs[i].recovered_from) {
            i++;
        }
        for (; i > 0 && i < l->count; i--) {
            l->epochs[i].recovered_from = l->epochs[i - 1].recovered_from;
        }
        memmove(l->epochs, l->epochs + 1, --l->count * sizeof *e);
    }
    l->epochs[l->count++] = *e;
}

void lineage_end_at(struct lineage *l, uint64_t index, uint64_t term,
                    int64_t revision)
{
    while (l->count && l->epochs[l->count - 1].index > index) {
        l->count--;
    }
    if (index && (l->count == 0 || l->epochs[l->count - 1].term != term)) {
        l->epochs[0] =
            (struct epoch){.term = term, .index = index, .revision = revision};
        l->count = term != 0;
    }
    l->index = index;
    l->revision = revision;
}

/* ---- marks ---- */

uint32_t history_mark(uint64_t id)
{
    uint32_t mark = (uint32_t)(id ^ id >> 32);
    return mark ? mark : id != 0;
}

/* The id of the epoch that wrote `revision`; 0: not known. */
static uint64_t lineage_writer(const struct lineage *l, int64_t revision)
{
    for (uint32_t i = l->count; i > 0 && revision <= l->revision; i--) {
        if (l->epochs[i - 1].revision < revision) {
            return l->epochs[i - 1].id;
        }
    }
    return 0;
}

/* A cluster without a history id may have members that report no epochs. */
uint32_t lineage_mark(const struct lineage *l, int64_t revision)
{
    uint64_t writer = l->history.id && revision > EMPTY_REVISION &&
                              !HAS_BUG(LIFE_MARK_BY_HISTORY)
                          ? lineage_writer(l, revision)
                          : 0;
    return history_mark(l->history.id ^ writer << 1);
}

enum lineage_relation lineage_locate(const struct lineage *l, int64_t revision,
                                     uint32_t mark)
{
    uint32_t of_history = history_mark(l->history.id);
    if (mark == 0 || of_history == 0 || revision > l->revision) {
        return LINEAGE_UNKNOWN;
    }
    if (mark == lineage_mark(l, revision)) {
        return LINEAGE_ANCESTOR;
    }
    return mark == of_history || (revision > EMPTY_REVISION &&
                                  lineage_writer(l, revision) == 0)
               ? LINEAGE_UNKNOWN
               : LINEAGE_DIVERGED;
}

/* ---- the comparison ---- */

static bool epoch_is_same(const struct epoch *a, const struct epoch *b,
                          bool terms_count)
{
    return a->id && b->id && !HAS_BUG(LIFE_EPOCH_IGNORED)
               ? a->id == b->id
               : terms_count && a->term == b->term;
}

/* Finds an epoch that both have. Terms repeat in another history and after a
 * difference, so they count only where the overlap of the lists begins. A
 * recovery keeps the list, so there equal epochs without ids count, too. */
static bool lineage_find_shared(const struct lineage *a,
                                const struct lineage *b, bool is_one_history,
                                uint32_t *ret_in_a, uint32_t *ret_in_b)
{
    bool is_recovery = lineage_is_recovered_from(a, b->history.id) ||
                       lineage_is_recovered_from(b, a->history.id);
    for (uint32_t k = 0; k < b->count; k++) {
        for (uint32_t i = a->count; i-- > 0;) {
            const struct epoch *x = &a->epochs[i], *y = &b->epochs[k];
            bool is_kept =
                is_recovery && !x->id && !y->id && x->index == y->index;
            if (epoch_is_same(
                    x, y, (is_one_history || is_kept) && (i == 0 || k == 0))) {
                *ret_in_a = i;
                *ret_in_b = k;
                return true;
            }
        }
    }
    return false;
}

/* The last index and revision that `l` has of its epoch `i`. */
static struct lineage_comparison lineage_end_of(const struct lineage *l,
                                                uint32_t i)
{
    const struct epoch *next = i + 1 < l->count ? &l->epochs[i + 1] : NULL;
    return (struct lineage_comparison){
        .index = next ? next->index - 1 : l->index,
        .revision = next ? next->revision : l->revision,
    };
}

/* Whether `b` would have the first epoch of `a` if both were on one sequence.
 */
static bool lineage_is_covered(const struct lineage *a, const struct lineage *b)
{
    const struct epoch *first = &a->epochs[0];
    /* Terms never decrease along a log. */
    return first->index >= b->epochs[0].index &&
           (first->index <= b->index ||
            first->term < b->epochs[b->count - 1].term);
}

/* The last revision in common according to the histories; 0: none is known. */
static int64_t history_common_revision(const struct history *a,
                                       const struct history *b)
{
    return a->parent && a->parent == b->id   ? a->parting_revision
           : b->parent && b->parent == a->id ? b->parting_revision
           : a->parent && a->parent == b->parent
               ? LESSER(a->parting_revision, b->parting_revision)
               : 0;
}

struct lineage_comparison lineage_compare(const struct lineage *a,
                                          const struct lineage *b)
{
    struct lineage_comparison c = {.relation = LINEAGE_UNKNOWN};
    bool is_one_history = !history_differs(&a->history, &b->history);
    uint32_t i, k;
    if (lineage_find_shared(a, b, is_one_history, &i, &k)) {
        /* A recovery may take the term of a leader without epochs. */
        while (
            i + 1 < a->count && k + 1 < b->count &&
            a->epochs[i + 1].index == b->epochs[k + 1].index &&
            (is_one_history || !a->epochs[i + 1].id == !b->epochs[k + 1].id) &&
            epoch_is_same(&a->epochs[i + 1], &b->epochs[k + 1], true)) {
            i++;
            k++;
        }
        const struct lineage_comparison end_a = lineage_end_of(a, i),
                                        end_b = lineage_end_of(b, k);
        c.index = LESSER(end_a.index, end_b.index);
        c.revision = LESSER(end_a.revision, end_b.revision);
        bool a_has_more = a->index > c.index || a->revision > c.revision;
        bool b_has_more = b->index > c.index || b->revision > c.revision;
        c.relation = a_has_more
                         ? b_has_more ? LINEAGE_DIVERGED : LINEAGE_DESCENDANT
                     : b_has_more ? LINEAGE_ANCESTOR
                                  : LINEAGE_SAME;
    } else if (!is_one_history) {
        c.revision = history_common_revision(&a->history, &b->history);
        c.relation = c.revision ? LINEAGE_DIVERGED : LINEAGE_UNRELATED;
    } else if (a->count && b->count &&
               (lineage_is_covered(a, b) || lineage_is_covered(b, a))) {
        uint64_t first_a = a->epochs[0].index, first_b = b->epochs[0].index;
        c.relation = LINEAGE_DIVERGED;
        c.index = (first_a > first_b ? first_a : first_b) - 1;
    }
    return c;
}
