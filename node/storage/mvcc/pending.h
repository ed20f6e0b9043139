/*
 * The pending index: the versions whose records LMDB has, and whose rows its
 * index may lack. A flush rewrites each page of the index that has a changed
 * key. A pending version takes a tenth of the memory of a small record, so ten
 * times as many changes share these pages as fit into a delta.
 *
 * The struct is immutable: each flush merges it with the frozen delta into a
 * new one. Any thread may read it. NULL is an empty one in all functions.
 *
 * If it has a version of a key, it also has all later ones that are not in a
 * delta. It is never stored; redo.c rebuilds it from the records after a crash.
 */
#ifndef MVCC_PENDING_H
#define MVCC_PENDING_H

#include "delta.h"

struct mvcc_pending;

/* The pending versions of one key. */
struct mvcc_pending_row {
    struct slice key;
    struct slice versions; /* newest first; see mvcc_pending_take() */
    uint32_t count;
    bool prev_leased; /* the version before the oldest may have had a lease */
};

/* Visits the keys of a pending index and of a newer delta in key order. */
struct mvcc_pending_merge {
    const struct mvcc_pending *old;
    uint32_t next_row;
    struct mvcc_tree_cursor next_rec;
    /* The present key. One of its two sources may be missing. */
    struct slice key;
    struct mvcc_pending_row row; /* `count` is 0 if `old` lacks the key */
    struct mvcc_rec *newest;     /* NULL if the delta lacks the key */
    uint32_t count;              /* versions in both sources */
    bool prev_leased;            /* as in the row, for both sources */
};

struct mvcc_pending *mvcc_pending_ref(struct mvcc_pending *p);
void mvcc_pending_unref(struct mvcc_pending *p);
/* Releases the store's reference. Until the last view has ended, the memory
 * then counts in the `unread` that was passed to mvcc_pending_count_in(). */
void mvcc_pending_retire(struct mvcc_pending *p);
void mvcc_pending_count_in(struct mvcc_pending *p,
                           struct memory_budget *budget);
/* The memory that is in use. */
uint64_t mvcc_pending_bytes(const struct mvcc_pending *p);

/* ---- reading: the rows are numbered from 0 in key order ---- */
uint32_t mvcc_pending_count(const struct mvcc_pending *p);
struct mvcc_pending_row mvcc_pending_row(const struct mvcc_pending *p,
                                         uint32_t number);
/* The number of the first row with a key >= `key`. */
uint32_t mvcc_pending_seek(const struct mvcc_pending *p, struct slice key);
/* Removes the newest version from the row; false if none is left. */
bool mvcc_pending_take(struct mvcc_pending_row *row,
                       struct mvcc_version *ret_version);
/* The newest version with main <= revision. Adds the number of newer ones to
 * *skipped. *ret_version is overwritten even if there is none. */
bool mvcc_pending_at(struct mvcc_pending_row row, int64_t revision,
                     uint64_t *skipped, struct mvcc_version *ret_version);
/* As mvcc_pending_at(), for the row of `key`, if there is one. */
bool mvcc_pending_find(const struct mvcc_pending *p, struct slice key,
                       int64_t revision, uint64_t *skipped,
                       struct mvcc_version *ret_version);

/* ---- building ---- */
void mvcc_pending_merge_init(struct mvcc_pending_merge *g,
                             const struct mvcc_pending *old,
                             const struct mvcc_delta *delta);
/* Moves to the next key, which is the first one after init; false at the end.
 */
bool mvcc_pending_merge_next(struct mvcc_pending_merge *g);
/* Begins a pending index that has room for all keys of such a merge. Both
 * sources together must have less than 4 GiB and a million records. */
struct mvcc_pending *mvcc_pending_begin(const struct mvcc_pending *old,
                                        const struct mvcc_delta *delta);
/* Appends the merge's present key with all its versions. */
void mvcc_pending_add(struct mvcc_pending *p,
                      const struct mvcc_pending_merge *g);
/* Makes `p` readable and returns it; frees it and returns NULL if it is empty.
 */
struct mvcc_pending *mvcc_pending_end(struct mvcc_pending *p);

#endif
