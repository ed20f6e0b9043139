/* Completes keys in a shell. */
#ifndef CLIENT_CLI_COMPLETE_KEYS_H
#define CLIENT_CLI_COMPLETE_KEYS_H

#include "cli/cli.h"

/* Appends the commands that take keys as patterns of a shell's `case`. */
void cli_complete_keys_paths(struct buf *out);
void cli_complete_keys(struct cli *x, int argc, char **argv);

#endif
