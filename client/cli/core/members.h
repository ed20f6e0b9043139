/* The members of a cluster, with endpoints that lead to them from this machine.
 */
#ifndef CLIENT_CLI_MEMBERS_H
#define CLIENT_CLI_MEMBERS_H

#include "cli/cli.h"

struct cli_member {
    uint64_t id;
    const char *name; /* "": it has not started yet */
    bool is_learner;
    char **endpoints;
    size_t endpoint_count;
};

/* Lists the members through x->client; the result is in the flags' arena. Their
 * endpoints are their client URLs. If those names resolve only inside the
 * cluster's network, as with containers, cofrectl uses the matching one of
 * --endpoints instead, or the port that the member is published at. A gRPC
 * proxy lists proxies instead of members, which terminates the process if the
 * command `needs_members`. */
struct cli_member *cli_members(struct cli *x, bool needs_members,
                               size_t *ret_count);

#endif
