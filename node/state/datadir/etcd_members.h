/* Reads the members of a cluster from the files of etcd up to 3.5. */
#ifndef DATADIR_ETCD_MEMBERS_H
#define DATADIR_ETCD_MEMBERS_H

#include "etcd_log.h"
#include "replica/replica.h"

/*
 * Returns the members as of the index `at`. In those versions the v2 store has
 * the members: a copy is in the newest snapshot, and the log has later changes.
 * The list in snap/db is not reliable, since it may have members of an earlier
 * cluster from whose backup this one was restored. *ret_has_keys: the v2 store
 * also has keys, or got some after its snapshot. ERR_CORRUPT, ERR_IO.
 */
int etcd_members_read(const char *snap_dir, const struct etcd_log *log,
                      uint64_t at, int64_t learners_max,
                      struct members *ret_members, bool *ret_has_keys);

#endif
