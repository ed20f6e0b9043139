/* What the files of the commands `endpoint` share: mainly the calls of
 * cofre.Findings/List. */
#ifndef CLIENT_CLI_FINDINGS_H
#define CLIENT_CLI_FINDINGS_H

#include "cli/cli.h"
#include "proto/findings.pb-c.h"

/* endpoint_health.c */
void cli_endpoint_health(struct cli *x, int argc, char **argv);

/* member_stop.c: asks x->client whether one node may stop, until the verdict is
 * final. Returns the exit status of `member ok-to-stop`, and its reason. */
int member_stop_check(struct cli *x, struct buf *why);

/* ---- findings.c ---- */
/* NULL: the call has failed. The result belongs to *ret_reply, which the caller
 * frees in any case. */
const Pbf__ListResponse *cli_findings_call(struct cofre *c, bool is_cached,
                                           struct cofre_reply **ret_reply);
/* Prints the summary and the findings on standard error, so that scripts find
 * only endpoints on standard output. */
void cli_findings_print_list(const Pbf__ListResponse *list);
/* Requests and prints them. Prints nothing if the call fails, as with etcd. */
void cli_findings_print(struct cofre *c);
/* Appends them as further fields of an open JSON object. Member IDs are
 * hexadecimal strings, as commands take them. */
void cli_findings_json(struct buf *out, const Pbf__ListResponse *list);
/* Waits while the cluster sets its witness up, so that a pair that is reported
 * as healthy for the first time survives a failure. False: that has not ended
 * within `timeout_ms`. */
bool cli_findings_await_witness(struct cofre *c, uint64_t timeout_ms);

#endif
