/*
 * Settles one question for members, hosts, backups, event IDs and the witness:
 * do two positions lie on the same sequence of writes, and up to which point?
 *
 * Raft identifies an entry by its index and term. That holds only while no
 * member forgets a vote: after a volume is reverted, a restore or a forced
 * recovery, a term can have a second leader with other entries. So each leader
 * also draws a random epoch ID and writes it in the first entry of its term.
 * Two logs that have the same epoch are equal up to the point at which the
 * first of them leaves it.
 *
 *   m1, m2   |--- a1, term 2 ---|--- 7f, term 3 ------|--- c4, term 4 --->
 *   m3       |--- a1, term 2 ---|--- 7f, term 3 ---|--- e0, term 4 --->
 *
 * Here m1 and m3 have diverged where e0 begins. README.md in the parent
 * directory describes what a member does about it.
 *
 * Pure. Raft keeps the lineage of its log, and the server that of the store.
 */
#ifndef LINEAGE_LINEAGE_H
#define LINEAGE_LINEAGE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/bytes.h"

/* The row of the store's state table that has the encoded lineage. */
#define LINEAGE_ROW "lineage"

/* The ids of cluster and members derive from URLs and token, so they repeat. A
 * bootstrap, a restore and a forced recovery each begin a history with an id of
 * its own, which outlasts the bounded list of epochs. */
struct history {
    uint64_t id;              /* 0: not known yet */
    uint64_t parent;          /* 0: none, or not known */
    int64_t parting_revision; /* the last one that is also the parent's */
};

/* The entries of one term. */
struct epoch {
    /* 0: not known, as when the leader was an etcd member. Such an epoch is
     * compared by its term. */
    uint64_t id;
    uint64_t term;
    uint64_t index;   /* the first entry that is known to belong to it */
    int64_t revision; /* the store's revision before that entry */
    /* A forced recovery has left the history with this id. It began this epoch,
     * or an earlier one that was dropped from the list. */
    uint64_t recovered_from;
};

enum { LINEAGE_EPOCHS_MAX = 64 };

/* A position, and the epochs that lead to it. Raft does not know revisions, and
 * leaves them 0. */
struct lineage {
    struct history history;
    uint64_t index;
    int64_t revision;
    uint32_t count;
    struct epoch epochs[LINEAGE_EPOCHS_MAX]; /* oldest first, without a gap */
};

/* What `a` is to `b`. */
enum lineage_relation {
    LINEAGE_SAME,
    LINEAGE_ANCESTOR,   /* b has all of a, and more */
    LINEAGE_DESCENDANT, /* a has all of b, and more */
    LINEAGE_DIVERGED,   /* each has something that the other lacks */
    LINEAGE_UNRELATED,  /* the histories have nothing known in common */
    LINEAGE_UNKNOWN,    /* one ends before the known epochs of the other */
};

struct lineage_comparison {
    enum lineage_relation relation;
    /* The logs differ after this index, and the stores are equal up to this
     * revision. Both are exact if there is a common epoch. */
    uint64_t index;
    int64_t revision;
};

struct lineage_comparison lineage_compare(const struct lineage *a,
                                          const struct lineage *b);

/* Whether the ids show that these are two histories, whose members must not
 * replicate to each other even where their data is still equal. */
bool history_differs(const struct history *a, const struct history *b);

/* Whether forced recoveries lead from the history `id` to that of `l`. */
bool lineage_is_recovered_from(const struct lineage *l, uint64_t id);

/* Event IDs and the names of backups have room only for a revision and 32 bits.
 * This mark is made from the history and the epoch that wrote the revision. If
 * the epoch is not known, it is the history's mark, which is 0 without an id.
 */
uint32_t lineage_mark(const struct lineage *l, int64_t revision);
uint32_t history_mark(uint64_t id);
/* What the state with this revision and mark is to `l`: LINEAGE_ANCESTOR, even
 * if it is the same, LINEAGE_DIVERGED, or LINEAGE_UNKNOWN if only one of the
 * two knows the epoch, or `l` has not reached the revision. */
enum lineage_relation lineage_locate(const struct lineage *l, int64_t revision,
                                     uint32_t mark);

/* The ID that the first entry of this term has in the log; 0: not known. Term 1
 * has no leader, and therefore no such entry. */
uint64_t lineage_epoch_id(const struct lineage *l, uint64_t term);
/* Appends an epoch. The oldest one is dropped if the list is full. */
void lineage_begin(struct lineage *l, const struct epoch *e);
/* Moves the end of `l` to the entry `index` of `term`, and drops later epochs.
 * If that entry is not in the last remaining epoch, a program without lineages
 * has continued the log, and the list starts again there. */
void lineage_end_at(struct lineage *l, uint64_t index, uint64_t term,
                    int64_t revision);

/* ---- encode.c ---- */

enum { HISTORY_TEXT_SIZE = 16 + 1 + 16 + 1 + 19 + 1 };
/* "ID PARENT REVISION", the ids in hexadecimal. ERR_INVALID. */
void history_encode(const struct history *h, char ret_text[HISTORY_TEXT_SIZE]);
int history_decode(const char *text, struct history *ret);

struct bytes *lineage_encode(const struct lineage *l);
/* ERR_INVALID; *ret is then empty. */
int lineage_decode(struct slice bytes, struct lineage *ret);

/* The data of the first entry of an epoch. */
struct bytes *epoch_entry_encode(uint64_t id, uint64_t recovered_from);
/* Sets ret->id and ret->recovered_from. False: `data` is another entry's. */
bool epoch_entry_decode(struct slice data, struct epoch *ret);

#endif
