/* The identity of a history: its text, and its comparison. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/bug.h"
#include "base/err.h"
#include "base/rng.h"
#include "base/text.h"
#include "formation/formation.h"

void history_encode(const struct history *h, char ret_text[HISTORY_TEXT_SIZE])
{
    snprintf(ret_text, HISTORY_TEXT_SIZE, "%" PRIx64 " %" PRIx64 " %" PRId64,
             h->id, h->parent, h->parting_revision);
}

int history_decode(const char *text, struct history *ret)
{
    char copy[HISTORY_TEXT_SIZE], *rest = copy;
    struct history h;
    uint64_t revision;
    if (snprintf(copy, sizeof copy, "%s", text) >= (int)sizeof copy) {
        return ERR_INVALID;
    }
    const char *id = strsep(&rest, " "), *parent = strsep(&rest, " ");
    if (rest == NULL || text_parse_u64(id, 16, &h.id) != 0 ||
        text_parse_u64(parent, 16, &h.parent) != 0 ||
        text_parse_u64(rest, 10, &revision) != 0 || revision > INT64_MAX) {
        return ERR_INVALID;
    }
    h.parting_revision = (int64_t)revision;
    *ret = h;
    return 0;
}

enum history_relation history_compare(const struct history *own,
                                      const struct history *other)
{
    if (HAS_BUG(LIFE_HISTORY_IGNORED)) {
        return HISTORY_SAME;
    }
    /* A restored member may know its parent before its own id. */
    if (other->id != 0 && other->id == own->parent) {
        return HISTORY_PARENT;
    }
    if (own->id != 0 && own->id == other->parent) {
        return HISTORY_CHILD;
    }
    if (own->id != 0 && other->id != 0) {
        return own->id == other->id ? HISTORY_SAME : HISTORY_UNRELATED;
    }
    /* Members that were restored from different snapshots of one history
       compare their revisions, and repair the minority:
       server/repair/restored.c. */
    if (own->id == 0 && other->id == 0 && own->parent == other->parent) {
        return HISTORY_SAME;
    }
    /* The members of one restore have not yet agreed on an id, but they have
       all begun with the same snapshot. */
    bool are_known = (own->id || own->parting_revision) &&
                     (other->id || other->parting_revision);
    return are_known && (own->parent != other->parent ||
                         own->parting_revision != other->parting_revision)
               ? HISTORY_UNRELATED
               : HISTORY_SAME;
}

uint64_t history_id_of_founders(const struct formation_volumes *founders)
{
    struct rng mixer = {0};
    for (uint32_t i = 0; i < founders->count; i++) {
        struct rng one = {founders->list[i]};
        mixer.state ^= rng_next(&one); /* independent of the order */
    }
    return rng_next(&mixer) | 1;
}
