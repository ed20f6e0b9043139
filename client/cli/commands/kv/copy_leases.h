/* copy: grants the leases of the copied keys in the destination. */
#ifndef CLIENT_CLI_COPY_LEASES_H
#define CLIENT_CLI_COPY_LEASES_H

#include "base/idmap.h"
#include "cli/cli.h"

struct copy_lease {
    int64_t id;    /* the ID in the destination; 0: it no longer exists in the
                      source */
    int64_t ttl_s; /* the TTL that was granted */
    struct copy_lease *next_in_batch;
    bool is_in_batch;
};

/* Zeroed before its first use, but for `x` and `to`. The functions exit the
 * process after an error. */
struct copy_leases {
    struct cli *x;
    struct cofre *to;
    struct idmap by_source;   /* id in the source -> struct copy_lease */
    struct copy_lease *batch; /* the leases of the keys that are not sent yet */
};

/* Returns the lease in the destination for a key of the current batch; 0: the
 * lease has expired or been revoked since the key was read, so the key is gone.
 */
int64_t copy_leases_use(struct copy_leases *l, int64_t source_id);
/* Grants those leases of the batch again that have expired in the destination.
 * False: there is none. */
bool copy_leases_revive(struct copy_leases *l);
void copy_leases_end_batch(struct copy_leases *l);

#endif
