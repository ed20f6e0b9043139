/*
 * Members up to etcd 3.5 write some entries of the Raft log as requests of the
 * v2 API. This module converts them to entries of the present format. Pure.
 *
 * Callers are apply, for entries of such a member, and restore, when a node
 * takes over an etcd data directory.
 */
#ifndef V2ENTRY_V2ENTRY_H
#define V2ENTRY_V2ENTRY_H

#include "base/buf.h"

/* Appends the converted entry to `to`, if the request sets a member's name and
 * client URLs or the cluster's version; other requests have no effect here, and
 * nothing is appended. ERR_NOT_FOUND: `entry` is no request of the v2 API. */
int v2entry_convert(struct slice entry, struct buf *to);
/* Whether the entry is a request of the v2 API that stores a client's key. */
bool v2entry_writes_key(struct slice entry);

#endif
