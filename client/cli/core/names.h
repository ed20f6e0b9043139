/* Lists the names of keys, without reading their values. */
#ifndef CLIENT_CLI_NAMES_H
#define CLIENT_CLI_NAMES_H

#include "cli/cli.h"

struct cli_names {
    struct slice first, end; /* the range, as in a RangeRequest */
    /* Keys that are equal up to a "/" after their first `skip` bytes are one
     * name, a folder, which ends with this "/". */
    bool has_folders;
    size_t skip;
    /* Called in order; returns false to stop. */
    bool (*visit)(void *ctx, struct slice name);
    void *ctx;
};

/* The range of all keys with a prefix; in the flags' arena. */
struct cli_names cli_names_below(struct cli *x, const char *prefix);
/* Reads the names at one revision, by x->client. Returns a code of cofre.h. */
int cli_names_read(struct cli *x, const struct cli_names *n);
/* Prints a name and a line end, escaped as `get` does. */
void cli_names_print(struct cli *x, struct slice name);

#endif
