/* The second cluster of make-mirror, copy and diff, which has flags of its own.
 */
#ifndef CLIENT_CLI_DESTINATION_H
#define CLIENT_CLI_DESTINATION_H

#include "cli/cli.h"

/* Rows for the table of a command's flags. */
/* clang-format off */
#define DESTINATION_FLAGS                                                      \
    {"dest-cacert", PFLAG_STRING, "", \
     "like --cacert, for the destination"}, \
    {"dest-cert", PFLAG_STRING, "", \
     "like --cert, for the destination"}, \
    {"dest-insecure-transport", PFLAG_BOOL, "true",                            \
     "connect to the destination without TLS"},                                \
    {"dest-key", PFLAG_STRING, "", \
     "like --key, for the destination"}, \
    {"dest-password", PFLAG_STRING, "",                                        \
     "password for the destination; if set, --dest-user is only the user " \
     "name"}, \
    {"dest-user", PFLAG_STRING, "", "name[:password] for the destination"}
/* clang-format on */

/* Opens a client; `config` has the endpoints, and may have a callback. Exits
 * the process if a flag is invalid. */
struct cofre *destination_open(struct cli *x, struct cofre_config config);
/* Exits the process unless a server responds within --command-timeout; on a
 * terminal immediately if all refuse the connection. The calls of `c` keep this
 * timeout. */
void destination_check(struct cli *x, struct cofre *c);

#endif
