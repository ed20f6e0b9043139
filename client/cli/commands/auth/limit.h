/* cofrectl quota and limit: limit.c sets them, limit_list.c prints them, and
 * amount.c reads their numbers. */
#ifndef CLIENT_CLI_LIMIT_H
#define CLIENT_CLI_LIMIT_H

#include "cli/cli.h"
#include "proto/limits.pb-c.h"

/* ---- amount.c ---- */
/* ---- limit.c ---- */
/* Makes a call of cofre.Limits; exits the process on failure. */
struct cofre_reply *cli_limits_call(struct cli *x,
                                    const ProtobufCMessage *request);

/* ---- limit_list.c ---- */
void cli_run_quota_list(struct cli *x, int argc, char **argv);
void cli_run_limit_list(struct cli *x, int argc, char **argv);
/* The higher part of a limit that is used, in percent. */
double cli_quota_percent(const Pblim__Quota *q);
/* Append the fields of a JSON object. */
void cli_quota_json(struct buf *out, const Pblim__Quota *q);
void cli_limit_json(struct buf *out, const Pblim__User *u);

#endif
