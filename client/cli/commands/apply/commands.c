/* The `cluster` command, and those of its subcommands that end in `apply`. */
#include "run.h"

static void commands_refuse_interrupted(struct run *r)
{
    if (r->restore.phase == RESTORE_CLEARING) {
        cli_exit(CLI_EXIT_ERROR,
                 "a restore was interrupted while it moved the hosts' data "
                 "aside; run "
                 "\"cluster restore\" again, or abandon it by deleting "
                 "%s/" INIT_OPERATOR "/" RUN_RESTORING,
                 r->directory);
    }
}

/* Returns after the first observation. */
static struct run *commands_observe(struct cli *x, enum run_mode mode)
{
    struct run *r = run_begin(x, mode);
    commands_refuse_interrupted(r);
    run_render(r, "");
    run_connect(r);
    run_observe(r);
    return r;
}

static void commands_run_apply(struct cli *x, int argc, char **argv)
{
    if (argc) {
        cli_refuse_usage(x, "cluster apply takes no arguments; use --file");
    }
    bool is_dry = pflag_bool(&x->flags, "dry-run");
    struct run *r = commands_observe(x, is_dry ? RUN_READS : RUN_CHANGES);
    r->view.allows_downtime = pflag_bool(&x->flags, "allow-downtime");
    if (is_dry) {
        struct plan *p = arena_alloc(r->arena, sizeof *p);
        run_plan(r, p);
        run_print_plan(r, p);
    } else {
        run_converge(r);
    }
    run_end(r);
}

static void commands_run_recover(struct cli *x, int argc, char **argv)
{
    if (argc || strpbrk(pflag_text(&x->flags, "lost"), " \t\r\n")) {
        cli_refuse_usage(
            x, "cluster recover takes no arguments, and --lost no spaces");
    }
    bool is_confirmed = pflag_bool(&x->flags, "yes");
    struct run *r = commands_observe(x, is_confirmed ? RUN_CHANGES : RUN_READS);
    r->view.recovers = !r->view.has_quorum;
    if (r->view.has_quorum) {
        puts("The cluster has a quorum, and needs no recovery.");
    }
    if (is_confirmed) {
        run_converge(r);
    } else if (r->view.recovers) {
        struct plan *p = arena_alloc(r->arena, sizeof *p);
        run_plan(r, p);
        run_print_plan(r, p);
        const char *refusal = run_recover(r, false);
        if (refusal) {
            cli_exit(CLI_EXIT_ERROR, "%s", refusal);
        }
        puts("Nothing has been changed. To proceed, add --yes.");
    }
    run_end(r);
}

/* A host that has missed a step could not connect to the others after the next
 * one. */
static void commands_run_rotate(struct cli *x, int argc, char **argv)
{
    static const char *const advice[][2] = {
        {"trust", "Give all clients the new operator/trusted.pem, and then "
                  "run: cofrectl cluster rotate-ca sign"},
        {"sign", "Give the clients their new certificates and keys, and then "
                 "run: cofrectl cluster rotate-ca finish"},
        {"finish", "The old CA is no longer trusted. Give the clients "
                   "operator/trusted.pem again."}};
    size_t step = 0;
    while (argc == 1 && step < 3 && strcmp(argv[0], advice[step][0]) != 0) {
        step++;
    }
    if (argc != 1 || step == 3) {
        cli_refuse_usage(
            x,
            "cluster rotate-ca requires one argument: trust, sign or finish");
    }
    if (step > 0 && pflag_given(&x->flags, "ca")) {
        cli_refuse_usage(x, "--ca applies only to the step \"trust\"");
    }
    struct run *r = commands_observe(x, RUN_CHANGES);
    struct plan *p = arena_alloc(r->arena, sizeof *p);
    run_plan(r, p);
    for (size_t i = 0;
         i < r->view.count && !init_has_taken_step(&r->dir, argv[0]); i++) {
        if (!r->view.hosts[i].is_reachable ||
            r->view.hosts[i].needs_certificate) {
            cli_exit(CLI_EXIT_ERROR,
                     "%s does not have the current certificates; run \"cluster "
                     "apply\" first%s",
                     r->hosts[i].name, run_unreachable(r));
        }
    }
    r->dir.own_ca = init_read_own_ca(x);
    init_try_own_ca(&r->dir, &r->spec.voters, r->spec.names);
    init_try_own_ca(&r->dir, &r->spec.standbys, r->spec.names);
    run_render(r, argv[0]);
    pki_free(r->dir.own_ca);
    r->dir.own_ca = NULL;
    run_observe(r);
    run_converge(r);
    puts(advice[step][1]);
    run_end(r);
}

static const struct pflag apply_flags[] = {
    RUN_FILE_FLAG,
    RUN_WAIT_FLAG,
    {"allow-downtime", PFLAG_BOOL, "false",
     "restart nodes even if the cluster cannot serve without them"},
    {"dry-run", PFLAG_BOOL, "false",
     "print the plan without changing anything"},
    {NULL}};

static const struct pflag cluster_recover_flags[] = {
    RUN_FILE_FLAG,
    RUN_WAIT_FLAG,
    {"lost", PFLAG_STRING, "",
     "hosts on which an earlier recovery has begun, if they are permanently "
     "lost too"},
    {"yes", PFLAG_BOOL, "false",
     "confirm that the lost nodes are not running, and recover"},
    {NULL}};

static const struct pflag rotate_flags[] = {
    RUN_FILE_FLAG, RUN_WAIT_FLAG, RUN_CA_FLAGS, {NULL}};

const struct cli_command cli_cluster = {
    .name = "cluster",
    .summary =
        "Installs and maintains a cluster that one file describes, over ssh",
    .details = "Installs and maintains a cluster that one file describes, over "
               "ssh.\n\n"
               "  cluster init 192.0.2.1 192.0.2.2 192.0.2.3 --backup "
               "s3://bucket/cofre\n"
               "  cluster apply\n\nTo change the cluster, edit cluster.yaml, "
               "and run \"cluster apply\" again.",
    .group = "Cluster maintenance commands",
    .parent = &cli_root,
    .children = (const struct cli_command *const[]){
        &cli_cluster_init,
        CLI_COMMAND(&cli_cluster, "apply", "[options]",
                    "Makes the hosts match the file, one safe step at a time",
                    apply_flags, commands_run_apply),
        &cli_cluster_status, &cli_cluster_logs, &cli_cluster_restore,
        CLI_COMMAND(
            &cli_cluster, "recover", "[options]",
            "Continues the cluster on its surviving hosts after quorum is lost",
            cluster_recover_flags, commands_run_recover),
        CLI_COMMAND(&cli_cluster, "rotate-ca",
                    "[options] <trust | sign | finish>",
                    "Takes one of the three steps that replace the CA",
                    rotate_flags, commands_run_rotate),
        NULL}};
