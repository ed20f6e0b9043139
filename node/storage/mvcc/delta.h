/*
 * The changes that LMDB does not have yet: records in order of revision, each
 * linked to the previous record of the same key, and a tree by key that leads
 * to the newest record of each. A frozen delta is read by several threads and
 * changed by none.
 */
#ifndef MVCC_DELTA_H
#define MVCC_DELTA_H

#include "record.h"
#include "tree.h"

struct memory_budget;

enum {
    MVCC_CHUNK_RECS = 256,
    MVCC_PATH_KEY_SIZE_MAX = 256,
};

struct mvcc_rec {
    struct bytes *record;
    struct mvcc_rec *prev; /* the key's previous record here, or NULL */
    int64_t main;
    int64_t create_revision;
    int64_t version;
    int64_t lease;
    uint32_t sub;
    uint32_t key_size : 29;
    uint32_t tombstone : 1;
    /* The previous version had a lease: its row in KVDB_LEASE_KEY must be
     * deleted. */
    uint32_t prev_leased : 1;
};

struct mvcc_delta {
    atomic_uint refs;
    struct mvcc_tree tree;
    struct mvcc_rec **chunks;
    size_t rec_count;
    size_t chunk_capacity;
    uint64_t bytes;       /* The delta uses this much memory. */
    uint64_t plain_bytes; /* The records have this size in a snapshot. */
    uint64_t index;       /* Raft index of the last closed transaction */
    uint64_t term;
    int64_t revision;
    /* The delta is counted here if a view still keeps it after its flush. */
    struct memory_budget *budget;
    bool is_counted;

    /* The path of the last search and its key, because a put follows the
     * mvcc_stat() of its key. */
    struct mvcc_path path;
    bool is_path_cached;
    uint32_t path_key_size;
    uint8_t path_key[MVCC_PATH_KEY_SIZE_MAX];
};

struct mvcc_delta *mvcc_delta_new(void);
/* Adds a reference for a view. NULL is fine. */
struct mvcc_delta *mvcc_delta_ref(struct mvcc_delta *d);
/* Releases a reference; the last one frees it, on any thread. */
void mvcc_delta_unref(struct mvcc_delta *d);

static inline struct mvcc_rec *mvcc_delta_rec(const struct mvcc_delta *d,
                                              size_t i)
{
    return &d->chunks[i / MVCC_CHUNK_RECS][i % MVCC_CHUNK_RECS];
}

static inline struct slice mvcc_rec_key(const struct mvcc_rec *rec)
{
    return mvcc_record_key(rec->record->data, rec->key_size);
}

/* The newest record of the key with main <= revision, or NULL. Adds the number
 * of newer ones to *skipped. Caches the key's path in the tree for an append
 * that may follow. */
struct mvcc_rec *mvcc_delta_find(struct mvcc_delta *d, struct slice key,
                                 int64_t revision, uint64_t *skipped);
/* The same without the cached path, for a delta that other threads read. */
struct mvcc_rec *mvcc_delta_find_shared(const struct mvcc_delta *d,
                                        struct slice key, int64_t revision,
                                        uint64_t *skipped);
struct mvcc_rec *mvcc_rec_at(struct mvcc_rec *newest, int64_t revision,
                             uint64_t *skipped);
/* Takes over the record's reference and sets rec->prev. A record without a key,
 * with which a restore raises the revision, is not added to the tree. */
struct mvcc_rec *mvcc_delta_append(struct mvcc_delta *d,
                                   const struct mvcc_rec *rec);
/* Index of the first record with main >= revision. */
size_t mvcc_delta_lower(const struct mvcc_delta *d, int64_t revision);

void mvcc_rec_version(const struct mvcc_rec *rec,
                      struct mvcc_version *ret_version);
/* A checksum of what the index has of the record: all but its value. */
uint32_t mvcc_rec_digest(const struct mvcc_rec *rec);

#endif
