/* The commands under `migrate`. */
#ifndef CLIENT_CLI_MIGRATE_H
#define CLIENT_CLI_MIGRATE_H

#include "cli/cli.h"

/* What `migrate check` has found, as lines to print. */
struct migrate_report {
    struct buf problems; /* reasons not to continue */
    struct buf warnings;
};

/* migrate.c: adds a line, with its control characters escaped. */
void migrate_add(struct buf *lines, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* migrate.c: a client for the member's endpoints; NULL: it has no valid one. */
struct cli_member;
struct cofre *migrate_open(struct cli *x, const struct cli_member *m);

/* migrate_check.c, migrate_finalize.c */
void migrate_run_check(struct cli *x, int argc, char **argv);
void migrate_run_finalize(struct cli *x, int argc, char **argv);

/* migrate_host.c: checks the etcd processes on this host that are among these
 * members, and prints which those are. Returns the last one; NULL: none. */
const struct cli_member *migrate_check_host(uint64_t cluster_id,
                                            const struct cli_member *members,
                                            size_t count,
                                            struct migrate_report *report);

/* ---- etcd_process.c: other processes, as /proc shows them ---- */

/* Calls `found` for each process whose name begins with "etcd", and which has a
 * write-ahead log open. `log_dir` is a path for this process; NULL: the process
 * belongs to another user, so its files are unknown. */
void etcd_process_each(void (*found)(void *ctx, int pid, const char *log_dir),
                       void *ctx);
/* Runs `cofre check-takeover` with the arguments, variables, user and view of
 * the files that the process has. Returns the exit status. */
int etcd_process_check(int pid, struct buf *ret_output);

#endif
