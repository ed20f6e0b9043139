/* Reads the TTLs of many leases, with many requests in each round trip. */
#ifndef CLIENT_BACKUP_LEASE_TTLS_H
#define CLIENT_BACKUP_LEASE_TTLS_H

#include "base/buf.h"
#include "cofre.h"
#include "restore/restore.h"

/* See source_lease_ttls(). */
int lease_ttls_query(struct cofre *c, struct restore_lease *leases,
                     size_t count, struct buf *why);

#endif
