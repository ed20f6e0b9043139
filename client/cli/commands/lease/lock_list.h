/* cofrectl lock --list */
#ifndef CLIENT_CLI_LOCK_LIST_H
#define CLIENT_CLI_LOCK_LIST_H

#include "cli/cli.h"

/* Prints the locks with the prefix `prefix`, and their holders. */
void cli_lock_list(struct cli *x, const char *prefix);

#endif
