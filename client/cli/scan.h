/* Reads all keys of a range, in pages of one revision. */
#ifndef CLIENT_CLI_SCAN_H
#define CLIENT_CLI_SCAN_H

#include "cli.h"

struct cli_scan {
    struct cli *x;
    struct cofre *client;
    const char *prefix;
    int64_t revision; /* 0: the newest; cli_scan() sets it */
    /* Called for each key in order; `kv` is valid during the call. */
    void (*visit)(void *ctx, const struct cofre_kv *kv);
    void *ctx;
};

/* Ends the process after an error. */
void cli_scan(struct cli_scan *s);
/* The number of keys with a prefix; 0 after an error, which the following calls
 * report. */
uint64_t cli_count_keys(struct cofre *c, const char *prefix);

#endif
