/*
 * The part of a file's name that says to which history the file belongs, and by
 * which a cluster can be recognized as the one that continues it:
 *
 *   -2r9f3c2a-i1234abcd-c5678ef01
 *    history  mark      change
 *
 * README.md describes histories. Pure.
 */
#ifndef CLIENT_BACKUP_LABEL_H
#define CLIENT_BACKUP_LABEL_H

#include "base/buf.h"

/* A history is a number: its position among those of the repository, from 1,
 * then HISTORY_RESTORED and bits of the cluster's ID, or random ones. Histories
 * therefore sort in the order in which they began, whatever the clocks have
 * shown. 0 is the history of the files of cofre 0.1, whose names have no label.
 */
enum {
    HISTORY_BITS_MASK = (1 << 24) - 1,
    HISTORY_RESTORED = 1 << 24, /* it began with the data of another one */
    HISTORY_POSITION_SHIFT = 32,
};

struct label_history_text {
    char text[24]; /* position, "r" if restored or else "n", the bits */
};
struct label_history_text label_history_text(uint64_t history);
bool label_history_parse(const char *text, uint64_t *ret);

/* What a label has of the first change of the file's last revision. */
enum label_change {
    LABEL_CHANGE_UNKNOWN = 0,
    LABEL_CHANGE_NONE = 'n', /* the store is empty, or has just been restored */
    LABEL_CHANGE_WHOLE = 'c', /* a hash of the change */
    LABEL_CHANGE_SHORT = 's', /* the same, with only 16 bits of key and value */
};
/* In place of a record of changes.h: the revision has no change. */
#define LABEL_NO_RECORD "n"

struct label {
    bool is_set; /* false: a file of cofre 0.1 */
    uint64_t history;
    uint32_t id; /* lineage_mark() of the file's last revision; 0: none */
    enum label_change change_kind;
    uint32_t change;
};

/* `record` is a change as in changes.h, or LABEL_NO_RECORD; empty: unknown. */
uint32_t label_hash(struct slice record, enum label_change kind);
/* Sets the change, after l->id. A hash allows to test guesses, so the name of
 * an encrypted file has the short one, and none at all if there is a mark. */
void label_set_change(struct label *l, struct slice record, bool is_encrypted);

void label_append(const struct label *l, struct buf *name);
/* Reads the label at the beginning of `text`, if there is one, and returns the
 * rest. The caller verifies the name by making it again. */
const char *label_parse(const char *text, struct label *ret);

#endif
