/* Queries the state of a member that repairs its store and rejects clients. */
#ifndef CLIENT_CLI_REPAIR_STATE_H
#define CLIENT_CLI_REPAIR_STATE_H

#include "cli/cli.h"

/* Asks the healthy member at `via`, of which `healthy` is a client, for the
 * state of the member at `endpoint`. Returns its message about the repair, in
 * the flags' arena; NULL: there is none. */
const char *repair_state_query(struct cli *x, struct cofre *healthy,
                               const char *via, const char *endpoint);

#endif
