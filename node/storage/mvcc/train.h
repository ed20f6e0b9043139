/*
 * Trains the dictionaries of compress.h, on the store thread. The samples come
 * from all over the store and from the delta that is being flushed, so that a
 * dictionary suits the whole mix of values and not only the latest kind.
 */
#ifndef MVCC_TRAIN_H
#define MVCC_TRAIN_H

#include "compress.h"
#include "delta.h"

/* What the store thread remembers between flushes. All zeros at first. */
struct mvcc_compression {
    struct compress_rule rule;
    uint64_t untrained_bytes; /* flushed since the last training */
    uint64_t interval_bytes;  /* the next one follows after so many */
    bool is_replacing;        /* repack.c is replacing the dictionaries */
};

/* Tests lower it. No dictionary is trained on fewer bytes of samples. */
extern size_t mvcc_train_bytes_min;

/* Before a flush: at growing intervals, trains a dictionary, and stores it if
 * it is clearly better than the newest one. */
int mvcc_train_if_due(MDB_txn *txn, const struct mvcc_tables *t,
                      struct mvcc_compression *c,
                      const struct mvcc_delta *delta);
/* Stores a dictionary that has only bytes of the records now in the store, or
 * "none" if these do not compress. */
int mvcc_train_anew(MDB_txn *txn, const struct mvcc_tables *t,
                    struct mvcc_compression *c, bool *ret_has_dictionary);
/* Trains a dictionary for the next records from `from` on, and stores it if it
 * is clearly better than the one with `rival_id`. ERR_CORRUPT. */
int mvcc_train_ahead(MDB_txn *txn, const struct mvcc_tables *t,
                     struct mvcc_compression *c, struct mvcc_rev from,
                     uint32_t rival_id, bool *ret_is_better);

#endif
