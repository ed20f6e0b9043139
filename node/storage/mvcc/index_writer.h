/*
 * Changes KVDB_INDEX within one write transaction, one key after the other. A
 * key in a pack is changed in memory, and the pack is written once when the
 * selection leaves it, so ascending order is by far the cheapest. A key whose
 * versions outgrow the pack gets its own row.
 *
 * Keys are those of the table, with a substitute for a long one (longkey.h).
 */
#ifndef MVCC_INDEX_WRITER_H
#define MVCC_INDEX_WRITER_H

#include "pack.h"

struct mvcc_index_writer {
    bool is_packed; /* false: the store has the old format */
    struct mvcc_pack_writer
        out; /* the open span's keys before the selected one */

    /* The span is the range of keys up to the next row that stays in the table.
     * It begins with the entries of a pack, or with none. */
    bool is_span_open;
    bool is_span_changed; /* then that pack's row is deleted */
    struct mvcc_pack in;  /* the entries after the selected key */
    uint8_t pack_key[MVCC_PACKED_KEY_SIZE_MAX];
    uint8_t pack[MVCC_PACK_SIZE_MAX];
    uint8_t end[KVDB_KEY_SIZE_MAX + 1]; /* the first key beyond the span */
    size_t end_size;                    /* 0: there is none */

    /* The selected key. It has its own row unless a span is open. */
    uint8_t key[KVDB_KEY_SIZE_MAX];
    size_t key_size;
    bool has_put; /* a version was put into its row, whose pages are counted */
    struct mvcc_version *versions; /* in a span; oldest first */
    size_t count, capacity;
    size_t found; /* position of the version that was returned last */
};

/* The caller has to call mvcc_index_writer_end() even after a failure. */
int mvcc_index_writer_begin(struct mvcc_index_writer *w, MDB_txn *txn,
                            const struct mvcc_tables *tables);
/* Completes the changes, unless `err` is a failure; ERR_AGAIN is none. Returns
 * its own error, or else `err`. */
int mvcc_index_writer_end(struct mvcc_index_writer *w, int err);

/* Selects the key for the following functions. It need not exist. */
int mvcc_index_writer_select(struct mvcc_index_writer *w, MDB_val key);
/* Adding a version that the key has changes nothing. */
int mvcc_index_writer_add(struct mvcc_index_writer *w,
                          const struct mvcc_version *v);
/* The newest version with main <= revision, and the oldest of all.
 * ERR_NOT_FOUND. */
int mvcc_index_writer_at(struct mvcc_index_writer *w, int64_t revision,
                         struct mvcc_version *ret_version);
int mvcc_index_writer_oldest(struct mvcc_index_writer *w,
                             struct mvcc_version *ret_version);
/* Removes the version that one of these two has just returned. */
int mvcc_index_writer_remove(struct mvcc_index_writer *w);

/* Without a selected key: moves the row after the key in `position` into packs
 * with its neighbours, if it can be packed, and updates `position`, which is
 * empty at first. ERR_NOT_FOUND: there is no such row. */
int mvcc_index_writer_repack(struct mvcc_index_writer *w, struct buf *position);

#endif
