/* migrate: commands for the switch from etcd. */
#include "migrate.h"

#include <stdarg.h>
#include <stdlib.h>

#include "cli/commands/top/top.h"
#include "cli/core/members.h"

enum { LINE_COLUMNS = 1024 };

void migrate_add(struct buf *lines, const char *format, ...)
{
    char *text;
    va_list arguments;
    va_start(arguments, format);
    int size = vasprintf(&text, format, arguments);
    va_end(arguments);
    if (size < 0) {
        cli_exit(CLI_EXIT_ERROR, "out of memory");
    }
    buf_append_str(lines, "  ");
    top_text(lines, slice_str(text), LINE_COLUMNS);
    buf_append_str(lines, "\n");
    free(text);
}

struct cofre *migrate_open(struct cli *x, const struct cli_member *m)
{
    struct buf list = BUF_INIT(SIZE_MAX);
    for (size_t i = 0; i < m->endpoint_count; i++) {
        buf_printf(&list, "%s%s", i ? "," : "", m->endpoints[i]);
    }
    struct cofre *c = list.size ? cli_try_open(x, buf_text(&list)) : NULL;
    if (c) {
        cofre_set_failed(c, NULL, NULL);
    }
    buf_release(&list);
    return c;
}

const struct cli_command cli_migrate = {
    .name = "migrate",
    .summary = "Commands for migrating from etcd",
    .group = "Cluster maintenance commands",
    .parent = &cli_root,
    .children =
        (const struct cli_command *const[]){
            &(const struct cli_command){
                .name = "check",
                .summary = "Checks whether it is safe to migrate from etcd",
                .details =
                    "Checks the cluster's versions, alarms, quotas and v2 "
                    "data, "
                    "and prints the next step.\nOn a member's host, run it as "
                    "root to also check etcd's flags, configuration file,\n"
                    "certificates and data directory. It changes nothing, and "
                    "exits with 7 if it finds\na problem.",
                .parent = &cli_migrate,
                .run = migrate_run_check,
            },
            &(const struct cli_command){
                .name = "finalize",
                .summary = "Ends a migration from etcd 3.5 or 3.6",
                .details =
                    "Raises the cluster version to 3.7. Afterward, etcd 3.5 "
                    "and "
                    "3.6 can neither join the\ncluster nor restore its "
                    "snapshots, and the access rules of 3.7 apply. With "
                    "--dry-run,\nit exits with 7 if a member prevents this or "
                    "a client would be rejected.",
                .flags =
                    (const struct pflag[]){{"dry-run", PFLAG_BOOL, "false",
                                            "only list the calls that would "
                                            "be rejected afterward"},
                                           {NULL}},
                .parent = &cli_migrate,
                .run = migrate_run_finalize,
            },
            NULL},
};
