/* Reads the write-ahead log of an etcd member. */
#ifndef DATADIR_ETCD_LOG_H
#define DATADIR_ETCD_LOG_H

#include <stdbool.h>
#include <stdint.h>

#include "base/bytes.h"

struct etcd_entry {
    uint64_t term;
    uint64_t index;
    uint32_t type;      /* enum raft_entry_type */
    struct bytes *data; /* NULL: none */
};

/* An entry's position in the log. */
struct etcd_position {
    uint64_t index;
    uint64_t term;
};

struct etcd_log {
    uint64_t member_id;
    uint64_t cluster_id;
    uint64_t term;
    uint64_t vote;
    uint64_t commit;
    uint64_t first; /* the log has all entries from this index on; 0: none */
    /* The entry before `entries`. term 0: unknown, since the log lacks it. */
    struct etcd_position base;
    struct etcd_entry *entries; /* those after `base` */
    size_t count;
    /* Entries up to `base` that change members or their attributes. Those of
     * etcd's v2 API were converted by v2entry_convert(). */
    struct etcd_entry *member_changes;
    size_t member_change_count;
    uint64_t v2_write_index;         /* the last write of a v2 key; 0: none */
    struct etcd_position *snapshots; /* in the order of their records */
    size_t snapshot_count;
};

/* Whether the directory has a file of etcd's log. */
bool etcd_log_exists(const char *dir);
bool etcd_log_is_file(const char *dir, const char *name);
/* Reads the log and returns the entries after `base`. If a snapshot from the
 * leader has replaced some of them, there is a gap, and ret_log->base is the
 * last index in it. A torn write at the end is ignored, as etcd does.
 * ERR_NOT_FOUND (no log), ERR_CORRUPT, ERR_IO. */
int etcd_log_read(const char *dir, uint64_t base, struct etcd_log *ret_log);
void etcd_log_release(struct etcd_log *log);
/* Moves `base` to `to`, and drops the entries up to there. */
void etcd_log_advance(struct etcd_log *log, struct etcd_position to);

#endif
