/*
 * An observation is what the running cluster reported about one of its
 * revisions. No watch reports compactions and leases, so a restore takes them
 * from here, and `backup prove` compares a backup with the hash. It is stored
 * as a record of changes.h, and encoded as numbers of varint.h:
 *
 *   time_s, revision, compact_revision, hash + 1 (0: none), number of leases,
 *   and for each lease the difference from the previous ID, and ttl_s
 *
 * Further bytes are ignored, so that later versions can add fields. Pure.
 */
#ifndef CLIENT_BACKUP_OBSERVATION_H
#define CLIENT_BACKUP_OBSERVATION_H

#include "base/buf.h"
#include "restore/restore.h"

/* Zeroed: there is none. */
struct observation {
    int64_t time_s; /* when it began, by the clock of the backup job */
    int64_t revision;
    int64_t compact_revision; /* 0: nothing is compacted */
    bool has_hash;
    uint32_t hash; /* HashKV, which depends on both revisions */
    /* Owned, in the order of observation_lease_order(). A TTL of 0 was not
     * read. */
    struct restore_lease *leases;
    size_t lease_count;
};

void observation_release(struct observation *o);
void observation_encode(const struct observation *o, struct buf *out);
/* ERR_CORRUPT. */
int observation_decode(struct slice bytes, struct observation *ret);

/* Compares two leases for qsort(), as a snapshot orders them. */
int observation_lease_order(const void *a, const void *b);
/* NULL: the cluster did not have this lease. */
struct restore_lease *observation_lease(const struct observation *o,
                                        int64_t id);

#endif
