/* The entries of the log as they are read at a start. */
#ifndef SERVER_BOOT_LOG_H
#define SERVER_BOOT_LOG_H

#include "server/member/node.h"

/*
 * Entries of the log in order. Entries that the store has already are dropped
 * while the log is read, but for the newest, which followers may need.
 */
struct boot_log {
    struct raft_hard_state hard;
    uint64_t installed; /* index of the last snapshot that was installed */
    struct raft_entry *entries;
    uint64_t first; /* position of the oldest entry in `entries` */
    uint64_t count; /* end of the used positions */
    uint64_t capacity;
    uint64_t bytes;
    /* index and term of the entry before the oldest one kept */
    uint64_t base_index;
    uint64_t base_term;
    /* last index flushed to the store, by the log's records */
    uint64_t flushed;
    uint64_t flushed_term;
    uint64_t oldest;  /* index of the first entry read; 0: none yet */
    bool lacks_store; /* see boot_log_without_store() */
    /* Only with lacks_store: the least index that a new store must have. */
    uint64_t store_least;
    /* Limits for flushed entries that are kept for followers. */
    uint64_t keep_entries;
    uint64_t keep_bytes;
    /* The IDs of the last epochs, from their first entries and from the records
     * of flushes. */
    struct lineage epochs;
    bool is_behind_store; /* the store is ahead of the log, whose entries were
                             all dropped */
};

/* First byte of a snapshot record in the WAL: the store was flushed up to this
 * index, or replaced by a snapshot. BOOT_MARK_FLUSH may be followed by the ID
 * of the epoch of that index, in 8 bytes. */
enum {
    BOOT_MARK_FLUSH = WAL_MARK_FLUSH,
    BOOT_MARK_INSTALL = WAL_MARK_INSTALL,
};

void boot_log_init(struct boot_log *log, uint64_t keep_entries,
                   uint64_t keep_bytes);
void boot_log_release(struct boot_log *log);
void boot_log_clear(struct boot_log *log); /* state after boot_log_init() */
int boot_log_append(struct boot_log *log, uint64_t term, uint64_t index,
                    uint32_t type, struct slice data);
/* Whether the log is of another history or branch than the open store, or than
 * the lost one. */
bool boot_log_is_foreign(const struct boot_log *log, const struct node *n);
void boot_log_replay(struct boot_log *log, struct wal_replay *ret_replay);
/* The log was created, but has no record. */
bool boot_log_is_empty(const struct boot_log *log);
/* The log has every entry since index 1, so that a store can be rebuilt from
 * it. */
bool boot_log_is_complete(const struct boot_log *log);
/* Drops entry 1, so that no other member can build its store from this log. */
void boot_log_hide_beginning(struct boot_log *log);
/* The store is missing: start Raft from the log alone. */
void boot_log_without_store(struct boot_log *log);
/* Index of the last entry that may create keys, users or limits; 0: none. */
uint64_t boot_log_last_write(const struct boot_log *log);
/* Whether entries between the store and the log's first one are missing. */
bool boot_log_has_gap(const struct boot_log *log, const struct node *n);
/* Whether the store has entries after the log's last one. A flush waits for the
 * log, so the log has lost entries that were synced. */
bool boot_log_is_short(const struct boot_log *log, const struct node *n);
/* The state from which Raft starts, given the open store. It borrows entries
 * from `log`. ERR_CORRUPT: boot_log_has_gap(). */
int boot_log_restore(struct boot_log *log, const struct node *n,
                     struct raft_restore *ret_restore);
/* Index of the last entry up to `applied` that raised the revision; 0: none. */
uint64_t boot_log_raised_index(const struct boot_log *log, uint64_t applied);

#endif
