/* What the files of the commands `endpoint` share: mainly the calls of
 * cofre.Findings/List. */
#ifndef CLIENT_CLI_FINDINGS_H
#define CLIENT_CLI_FINDINGS_H

#include "cli.h"
#include "proto/findings.pb-c.h"

/* endpoint_health.c */
void cli_endpoint_health(struct cli *x, int argc, char **argv);

/* ---- findings.c ---- */
/* NULL: the call has failed. The result belongs to *ret_reply, which the caller
 * frees in any case. */
const Pbf__ListResponse *cli_findings_call(struct cofre *c, bool is_cached,
                                           struct cofre_reply **ret_reply);
/* Prints the summary and the findings on standard error, so that scripts find
 * only endpoints on standard output. False: the server has no such service, or
 * has not responded. */
bool cli_findings_print(struct cofre *c);
/* Waits while the cluster sets its witness up, so that a pair that is reported
 * as healthy for the first time survives a failure. False: that has not ended
 * within `timeout_ms`. */
bool cli_findings_await_witness(struct cofre *c, uint64_t timeout_ms);

struct cli_version {
    const char *number, *commit; /* "": the server is etcd, or cofre 0.1 */
};

/* The version of the member that responds, allocated in `arena`. */
struct cli_version cli_findings_version(struct cofre *c, struct arena *arena);

#endif
