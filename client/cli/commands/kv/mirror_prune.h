/*
 * make-mirror --prune: finds the keys of the destination that the source no
 * longer has. The functions retry while a cluster is unavailable, and exit the
 * process after any other error. They remove the clients' call timeouts.
 */
#ifndef CLIENT_CLI_MIRROR_PRUNE_H
#define CLIENT_CLI_MIRROR_PRUNE_H

#include "cli/cli.h"

struct mirror_side {
    struct cofre *client;
    const char *prefix; /* "": all keys */
};

struct mirror_prune {
    struct cli *x;
    struct mirror_side source, destination;
    /* Called for each stale key with the name that it had in the source, which
     * is valid during the call. */
    void (*on_stale)(void *ctx, struct slice source_key);
    void *ctx;
};

/* Exits the process unless both prefixes are readable, and pruning cannot
 * delete keys of the source itself. It changes no key. */
void mirror_prune_check(const struct mirror_prune *p);
/* Compares the destination with the source at `revision`, in constant memory.
 * Returns the number of stale keys. */
uint64_t mirror_prune_run(const struct mirror_prune *p, int64_t revision);

#endif
