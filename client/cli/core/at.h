/*
 * Converts a time or age, as in undo --at and history --since, to a revision.
 * The server provides the times of its revisions; etcd has none, so that only
 * revisions can be given.
 */
#ifndef CLIENT_CLI_AT_H
#define CLIENT_CLI_AT_H

#include "backup/revision_times.h"
#include "base/at_parse.h"
#include "cli/cli.h"

/* Like at_parse(), but invalid input terminates the process. */
struct at at_read(const char *text, int64_t now_s);
/* Exits the process if a flag's value is invalid; "" is valid. Call it before
 * the arguments are counted: a time with a blank but without quotes also yields
 * an extra argument, whose error would mislead. */
void at_check(const char *text);

/* Like revision_times_query() for all revisions, but a failure exits the
 * process. If the server has no times, queries the other endpoints. */
void at_query_history(struct cli *x, struct revision_times *ret);
/* Prints why the output has no times, if no endpoint has them. */
void at_explain_missing_times(const struct revision_times *h);
/* Returns the revision that `text` names. If its state cannot be read, exits
 * the process with the reason and the available revisions. */
int64_t at_revision(struct cli *x, const struct revision_times *h,
                    const char *text);
/* As at_revision() for the value of --at, with a query of the times; 0: the
 * value is "". */
int64_t at_revision_of_flag(struct cli *x, const char *text);
/* Exits the process because the server has compacted `revision`. */
_Noreturn void at_refuse_compacted(const struct revision_times *h,
                                   int64_t revision);
/* Appends a revision's time as "2026-12-24 14:05:30 CET", or as two such times
 * if it is known only within these bounds. Appends nothing if it is unknown. */
void at_time_text(const struct revision_times *h, int64_t revision,
                  struct buf *out);

#endif
