/* migrate: commands for the switch from etcd. */
#include "migrate.h"

#include <stdarg.h>
#include <stdlib.h>

#include "cli/commands/top/top.h"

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

struct cli_member *migrate_members(struct cli *x, size_t *ret_count)
{
    Pb__MemberListRequest request = PB__MEMBER_LIST_REQUEST__INIT;
    if (cli_try_call(x->client, &request.base, NULL) != COFRE_OK &&
        strstr(cofre_error_text(x->client), "learner")) {
        cli_exit(
            CLI_EXIT_ERROR,
            "a learner cannot list the members; set --endpoints to a voter");
    }
    return cli_members(x, true, ret_count);
}

void migrate_need_root(struct cofre *c, int code)
{
    if (code == COFRE_PERMISSION_DENIED || code == COFRE_INVALID_ARGUMENT) {
        cli_exit(CLI_EXIT_ERROR, "%s; run this command with --user root",
                 cofre_error_text(c));
    }
}

void migrate_leave(struct migrate_link *link)
{
    cofre_reply_free(link->status);
    cofre_close(link->client);
    link->status = NULL;
    link->client = NULL;
}

static struct migrate_link
migrate_try(struct cli *x, const struct cli_member *m, const char *endpoint)
{
    struct arena *a = &x->flags.arena;
    struct migrate_link link = {cli_try_open(x, endpoint), endpoint};
    Pb__StatusRequest request = PB__STATUS_REQUEST__INIT;
    if (link.client == NULL) {
        link.why = arena_printf(a, "%s is not a valid endpoint", endpoint);
        return link;
    }
    cofre_set_failed(link.client, NULL, NULL);
    int code = cli_try_call(link.client, &request.base, &link.status);
    migrate_need_root(link.client, code);
    if (code != COFRE_OK) {
        link.why = arena_strdup(a, cofre_error_text(link.client));
    } else if (cofre_reply_header(link.status).member_id != m->id) {
        link.why =
            arena_printf(a,
                         "its client URL %s leads to another member; add "
                         "its address to --endpoints",
                         endpoint);
    }
    if (link.why) {
        migrate_leave(&link);
    }
    return link;
}

static bool migrate_is_own_url(const struct cli_member *m, const char *endpoint)
{
    for (size_t i = 0; i < m->endpoint_count; i++) {
        if (strstr(m->endpoints[i], endpoint)) {
            return true;
        }
    }
    return false;
}

struct migrate_link migrate_reach(struct cli *x, const struct cli_member *m)
{
    size_t count;
    char **given = cli_endpoints(x, &count);
    struct migrate_link link = {0};
    /* Voters omit the client URLs of standbys. */
    const char *why = m->name[0] ? "it is a standby; set --endpoints to it"
                                 : "it has not started";
    for (size_t i = 0; i < m->endpoint_count && link.client == NULL; i++) {
        link = migrate_try(x, m, m->endpoints[i]);
        why = link.why;
    }
    for (size_t i = 0; i < count && link.client == NULL && m->name[0]; i++) {
        if (!migrate_is_own_url(m, given[i])) {
            link = migrate_try(x, m, given[i]);
        }
    }
    link.why = link.client ? NULL : why;
    return link;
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
                    "Checks the members' versions, alarms, quotas, hashes and "
                    "v2 data, and prints the\nnext step. On a member's host, "
                    "run it as root to also check etcd's flags,\nconfiguration "
                    "file, certificates and data directory. It changes "
                    "nothing, and\nexits with 7 if it finds a problem.",
                .parent = &cli_migrate,
                .run = migrate_run_check,
            },
            &(const struct cli_command){
                .name = "finalize",
                .summary = "Ends a migration from etcd 3.5 or 3.6",
                .details =
                    "Raises the cluster version to 3.7. Afterward, you cannot "
                    "roll back directly to\netcd 3.5 or 3.6, and the access "
                    "rules of 3.7 apply. With --dry-run, it exits\nwith 7 if a "
                    "member prevents this or a client may be rejected.",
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
