/* The commands under `migrate`. */
#ifndef CLIENT_CLI_MIGRATE_H
#define CLIENT_CLI_MIGRATE_H

#include "cli/core/members.h"

/* What `migrate check` has found, as lines to print. */
struct migrate_report {
    struct buf problems; /* reasons not to continue */
    struct buf warnings;
};

/* migrate.c: adds a line, with its control characters escaped. */
void migrate_add(struct buf *lines, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* migrate.c: the members; exits the process if the endpoint cannot list them.
 */
struct cli_member *migrate_members(struct cli *x, size_t *ret_count);

/* A connection on which the member itself has responded. */
struct migrate_link {
    struct cofre *client; /* NULL: there is none, because of `why` */
    const char *endpoint, *why;
    struct cofre_reply *status;
};
/* migrate.c: tries the member's client URLs, and then --endpoints, because a
 * URL such as localhost may lead to another member. */
struct migrate_link migrate_reach(struct cli *x, const struct cli_member *m);
void migrate_leave(struct migrate_link *link);
/* migrate.c: exits the process if `code` shows that the user may not ask. */
void migrate_need_root(struct cofre *c, int code);

/* migrate_check.c, migrate_finalize.c */
void migrate_run_check(struct cli *x, int argc, char **argv);
void migrate_run_finalize(struct cli *x, int argc, char **argv);

/* migrate_compare.c: checks that these members have the same data. */
struct migrate_source {
    const struct cli_member *member;
    const char *endpoint;
};
void migrate_compare(struct cli *x, const struct migrate_source *sources,
                     size_t count, struct migrate_report *report);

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
