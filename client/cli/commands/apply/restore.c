/*
 * cluster restore. Unlike the other steps, giving up the hosts' data does not
 * follow from what they report, so operator/restoring records the phase, the
 * location, the time and the key's path, one on each line.
 */
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

#include "cli/commands/backup/backup.h"
#include "run.h"

void run_load_restore(struct run *r)
{
    char *rest = init_read_text(&r->dir, RUN_RESTORING);
    const char *lines[4];
    for (size_t i = 0; i < 4; i++) {
        lines[i] = rest ? strsep(&rest, "\n") : "";
    }
    r->restore =
        (struct run_restore){atoi(lines[0]), lines[1], lines[2], lines[3]};
}

static void run_save_restore(struct run *r)
{
    init_printf(&r->dir, INIT_OPERATOR, RUN_RESTORING, "%d\n%s\n%s\n%s\n",
                r->restore.phase, r->restore.from, r->restore.at,
                r->restore.identity);
}

bool run_advance_restore(struct run *r)
{
    bool is_restored = r->restore.phase == RESTORE_STARTING;
    for (size_t i = 0; i < r->view.count; i++) {
        is_restored &=
            r->view.hosts[i].wanted != ROLE_VOTER || r->view.hosts[i].serves;
    }
    if (is_restored) {
        r->restore.phase = RESTORE_DONE;
        run_save_restore(r);
        run_render(r, "");
    }
    return is_restored;
}

void run_end_restore(struct run *r)
{
    unlink(init_path(&r->dir, INIT_OPERATOR, RUN_RESTORING));
}

/* ---- the command ---- */

static struct run_restore restore_read_flags(struct run *r)
{
    struct pflag_set *f = &r->x->flags;
    const char *from = pflag_text(f, "from"), *at = pflag_text(f, "at"),
               *key = pflag_text(f, "identity");
    char identity[PATH_MAX];
    from = *from                ? from
           : *r->spec.backup_to ? r->spec.backup_to
                                : INIT_LOCAL_BACKUPS;
    key = *key ? key : init_path(&r->dir, INIT_OPERATOR, "backup.key");
    if (!init_is_destination(from)) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "--from must be s3://BUCKET/PREFIX or an absolute "
                 "path on the hosts, without quotes or backslashes");
    }
    /* An age would mean another time on each host. */
    if (*at && (strspn(at, "0123456789") != 4 || at[4] != '-')) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "--at must be a time, such as 2027-01-31T14:05:30Z");
    }
    if (*at) {
        at = arena_strdup(r->arena,
                          backup_time_text(backup_read_at(at).number).text);
    }
    if (!realpath(key, identity)) {
        cli_exit(CLI_EXIT_IO,
                 "%s: %s; name the backups' private key with --identity", key,
                 strerror(errno));
    }
    return (struct run_restore){RESTORE_CLEARING, from, at,
                                arena_strdup(r->arena, identity)};
}

/* Returns the hosts that have data. */
static const char *restore_check_hosts(struct run *r)
{
    const char *names = "";
    struct plan *p = arena_alloc(r->arena, sizeof *p);
    r->view.is_split = false; /* both clusters are given up */
    run_plan(r, p);
    for (size_t i = 0; i < r->view.count; i++) {
        const struct plan_host *h = &r->view.hosts[i];
        if (h->wanted && !h->is_reachable) {
            cli_exit(
                CLI_EXIT_ERROR,
                "a host that is left out could continue the old cluster; if it "
                "is permanently lost, remove it from %s%s",
                r->file, run_unreachable(r));
        }
        if (h->has_data) {
            names = arena_printf(r->arena, "%s%s%s", names, *names ? ", " : "",
                                 r->hosts[i].name);
        }
    }
    return names;
}

/* No data is given up until the future voters have read the whole backup: all
 * of them from S3, and otherwise one, because each may have its own. */
static void restore_check_backups(struct run *r)
{
    bool is_shared = *r->restore.from != '/';
    const char *refusals = "";
    for (size_t i = 0; i < r->view.count; i++) {
        struct run_host *h = &r->hosts[i];
        if (r->view.hosts[i].wanted != ROLE_VOTER) {
            continue;
        }
        if (run_stage(r, h) && run_provide_program(r, h)) {
            remote_put(&h->remote, "from", slice_str(r->restore.from));
            remote_put(&h->remote, "at", slice_str(r->restore.at));
        }
        if (remote_run(&h->remote, "fetch_backup from at") != 0) {
            refusals = arena_printf(r->arena, "%s\n  %s: %s", refusals, h->name,
                                    run_output(r, h));
        } else if (!is_shared) {
            return;
        }
    }
    if (*refusals) {
        cli_exit(CLI_EXIT_ERROR,
                 "the backup cannot be restored; no node has been stopped%s",
                 refusals);
    }
}

/* All nodes stop first, because a node without data would join the others. */
static void restore_clear_hosts(struct run *r)
{
    static const char *const requests[] = {"stop", "set_aside"};
    run_save_restore(r);
    for (size_t k = 0; k < 2; k++) {
        for (size_t i = 0; i < r->view.count; i++) {
            struct run_host *h = &r->hosts[i];
            if (!r->view.hosts[i].is_installed) {
                continue;
            }
            if (remote_run(&h->remote, "%s", requests[k]) != 0) {
                cli_exit(CLI_EXIT_ERROR,
                         "%s: %s\nRun the command again to continue.", h->name,
                         run_output(r, h));
            }
            if (k == 1 && h->remote.output.size) {
                printf("%s: %s\n", h->name, run_output(r, h));
            }
        }
    }
    r->restore.phase = RESTORE_STARTING;
    run_save_restore(r);
}

static void restore_run_command(struct cli *x, int argc, char **argv)
{
    if (argc) {
        cli_refuse_usage(x, "cluster restore takes no arguments; use --from");
    }
    struct run *r = run_begin(x, RUN_CHANGES);
    const struct run_restore asked = restore_read_flags(r);
    bool continues = r->restore.phase > RESTORE_CLEARING &&
                     strcmp(asked.from, r->restore.from) == 0 &&
                     strcmp(asked.at, r->restore.at) == 0;
    if (continues) {
        r->restore.identity = asked.identity;
    } else {
        r->restore = asked;
    }
    run_render(r, "");
    run_connect(r);
    run_observe(r);
    if (r->restore.phase == RESTORE_DONE && !r->view.has_quorum) {
        continues = false; /* the restored cluster has failed too */
        r->restore = asked;
        run_render(r, "");
        run_observe(r);
    }
    if (continues) {
        puts("Finishing the previous restore. To restore again, repeat the "
             "command afterwards.");
    }
    if (!continues) {
        const char *names = restore_check_hosts(r);
        if (*names) {
            restore_check_backups(r);
        }
        if (*names && !pflag_bool(&x->flags, "yes")) {
            cli_exit(CLI_EXIT_UNMET,
                     "these hosts have data, which may be newer than the "
                     "backup: %s\nTo "
                     "keep it, run \"cluster apply\" or \"cluster recover\". "
                     "To stop "
                     "them and move it aside, add --yes.",
                     names);
        }
        restore_clear_hosts(r);
        run_observe(r);
    }
    run_converge(r);
    run_end(r);
}

const struct cli_command cli_cluster_restore = {
    .name = "restore",
    .arguments = "[options]",
    .summary =
        "Replaces the cluster with one that is restored from its backups",
    .flags =
        (const struct pflag[]){
            RUN_FILE_FLAG,
            RUN_WAIT_FLAG,
            {"at", PFLAG_STRING, "",
             "restore the state at this time instead of the latest one"},
            {"from", PFLAG_STRING, "",
             "location of the backups, as the hosts see it (default: the "
             "file's destination)"},
            {"identity", PFLAG_STRING, "",
             "private key of the backups (default: operator/backup.key)"},
            {"yes", PFLAG_BOOL, "false",
             "stop the hosts that have data, and move their data aside"},
            {NULL}},
    .parent = &cli_cluster,
    .run = restore_run_command,
};
