/* Shared declarations of the store commands. */
#ifndef CLIENT_CLI_STORE_H
#define CLIENT_CLI_STORE_H

#include "cli/cli.h"

extern const struct cli_command store_repair;

/* Replaces the path of the temporary copy in an error text by `folder`, the
 * directory that the user has given. In the flags' arena. */
char *store_name_directory(struct cli *x, const char *why, const char *copy,
                           const char *directory);

#endif
