/* cofrectl quota and limit: limit.c sets them, limit_list.c prints them, and
 * amount.c reads their numbers. */
#ifndef CLIENT_CLI_LIMIT_H
#define CLIENT_CLI_LIMIT_H

#include "cli.h"
#include "proto/limits.pb-c.h"

/* ---- amount.c ---- */
#define CLI_NO_LIMIT INT64_MAX
/* These return a number from 1 to 2^56, or CLI_NO_LIMIT for "none" and
 * "unlimited". ERR_INVALID; ERR_TOO_LARGE. */
/* "400MB", "1.5 GiB", "400m", "400Mi", or bytes without a unit. */
int cli_parse_size(const char *text, int64_t *ret_bytes);
/* "100000", "100,000", "100_000", "100k" or "1.5M". */
int cli_parse_count(const char *text, int64_t *ret_count);
/* "10%" or "2x"; "none" is "1x". The other result is 0. ERR_INVALID. */
int cli_parse_share(const char *text, int64_t *ret_percent,
                    int64_t *ret_weight);

/* ---- limit.c ---- */
/* Makes a call of cofre.Limits; ends the process on failure. */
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
