/* cluster status and cluster logs, which change nothing. */
#include <inttypes.h>
#include <unistd.h>

#include "base/text.h"
#include "run.h"

enum { HOST_COLUMNS = 4, DAY_S = 24 * 3600 };

static const char *status_state(const struct plan_host *h)
{
    return !h->is_reachable  ? "unreachable"
           : h->is_foreign   ? "unusable"
           : h->serves       ? "serving"
           : h->runs         ? "not serving"
           : h->is_installed ? "stopped"
                             : "not installed";
}

static void status_print_hosts(struct run *r)
{
    static const char *const roles[] = {"-", "learner", "standby", "voter"};
    const char *cells[(MEMBERS_MAX + 1) * HOST_COLUMNS] = {"HOST", "ROLE",
                                                           "STATE", "VERSION"};
    struct buf out = BUF_INIT(SIZE_MAX);
    for (size_t i = 0; i < r->view.count; i++) {
        const char **row = cells + (i + 1) * HOST_COLUMNS;
        row[0] = r->hosts[i].name;
        row[1] = roles[r->view.hosts[i].role];
        row[2] = status_state(&r->view.hosts[i]);
        row[3] = run_value(r, &r->hosts[i],
                           r->spec.is_compose ? "image" : "version");
    }
    cli_table(&out, cells, HOST_COLUMNS, r->view.count + 1);
    cli_print_buf(&out);
}

static void status_print_backups(const struct run_health *h)
{
    struct buf age = BUF_INIT(SIZE_MAX);
    text_duration(&age, h->backup_age_s * CLI_NS_PER_S);
    if (h->backup_age_s < 0) {
        puts("Last full backup: none is known");
    } else {
        printf("Last full backup: %s ago\n", buf_text(&age));
    }
    buf_release(&age);
}

static void status_print_expiry(void *ctx, const char *label,
                                const struct pki_pair *p)
{
    struct buf end = BUF_INIT(SIZE_MAX);
    int64_t left_s = pki_seconds_left(p);
    pki_describe_end(p, &end);
    if (left_s < 0) {
        printf("  %s  EXPIRED   %s\n", buf_text(&end), label);
    } else {
        printf("  %s  %4" PRId64 " days %s\n", buf_text(&end), left_s / DAY_S,
               label);
    }
    buf_release(&end);
}

/* The copy has the certificates that `apply` would renew, so it is not read. */
static void status_print_certificates(struct run *r)
{
    struct init real = r->dir;
    real.root = r->directory;
    puts("Certificates expire:");
    for (size_t i = 0; i < r->view.count; i++) {
        struct run_host *h = &r->hosts[i];
        if (r->view.hosts[i].is_installed &&
            remote_run(&h->remote, "certificate") == 0) {
            init_write(&r->dir, h->name, "installed.pem",
                       buf_slice(&h->remote.output));
            struct pki_pair *p =
                cli_cert_read(init_path(&r->dir, h->name, "installed.pem"));
            status_print_expiry(NULL,
                                arena_printf(r->arena, "host %s", h->name), p);
            pki_free(p);
        }
    }
    init_each_certificate(&real, status_print_expiry, NULL);
}

static const char *status_find_problem(struct run *r)
{
    if (!r->view.has_quorum) {
        return "the cluster has no quorum";
    }
    for (size_t i = 0; i < r->view.count; i++) {
        const struct plan_host *h = &r->view.hosts[i];
        if (h->wanted && !h->serves) {
            return arena_printf(r->arena, "%s is %s", r->hosts[i].name,
                                status_state(h));
        }
    }
    return r->health.problem ? r->health.problem : r->health.backup_error;
}

static void status_run_command(struct cli *x, int argc, char **argv)
{
    if (argc) {
        cli_refuse_usage(x, "cluster status takes no arguments");
    }
    struct run *r = run_begin(x, RUN_READS);
    const struct run_health *h = &r->health;
    struct plan *p = arena_alloc(r->arena, sizeof *p);
    run_render(r, "");
    run_connect(r);
    run_observe(r);
    status_print_hosts(r);
    if (h->summary) {
        printf("%s\n%s", h->summary, h->findings);
        status_print_backups(h);
    }
    status_print_certificates(r);
    run_plan(r, p);
    run_print_plan(r, p);
    const char *problem = status_find_problem(r);
    if (problem) {
        cli_exit(CLI_EXIT_ERROR, "%s", problem);
    }
    run_end(r);
}

static void status_run_logs(struct cli *x, int argc, char **argv)
{
    struct run *r = run_begin(x, RUN_READS);
    struct init_hosts all = {0}, named = {0};
    int64_t lines = pflag_int(&x->flags, "lines");
    const char *failed = "";
    if (lines < 1) {
        cli_refuse_usage(x, "--lines must be positive");
    }
    for (; all.count < r->view.count; all.count++) {
        all.list[all.count] = r->hosts[all.count].name;
    }
    for (int i = 0; i < argc; i++) {
        init_add_hosts(r->arena, &named, argv[i]);
    }
    for (size_t i = 0; i < named.count; i++) {
        if (!init_has_host(&all, named.list[i])) {
            cli_exit(CLI_EXIT_BAD_ARGS, "%s is not a host of this cluster",
                     named.list[i]);
        }
    }
    for (struct run_host *h = r->hosts; h < r->hosts + r->view.count; h++) {
        if (argc && !init_has_host(&named, h->name)) {
            continue;
        }
        run_open(r, h);
        if (remote_run(&h->remote, "logs %" PRId64, lines) != 0) {
            failed = arena_printf(r->arena, "%s %s", failed, h->name);
        }
        printf("==> %s\n%s\n", h->name, run_output(r, h));
    }
    if (*failed) {
        cli_exit(CLI_EXIT_ERROR, "cannot read the logs of:%s", failed);
    }
    run_end(r);
}

const struct cli_command cli_cluster_status = {
    .name = "status",
    .arguments = "[options]",
    .summary = "Shows the hosts, the backups, the certificates and the pending "
               "changes",
    .flags = (const struct pflag[]){RUN_FILE_FLAG, {NULL}},
    .parent = &cli_cluster,
    .run = status_run_command,
};

const struct cli_command cli_cluster_logs = {
    .name = "logs",
    .arguments = "[options] [host...]",
    .summary =
        "Shows the last lines that the nodes and the backup jobs have logged",
    .flags = (const struct pflag[]){RUN_FILE_FLAG,
                                    {"lines", PFLAG_INT, "50",
                                     "number of lines for each host", 'n'},
                                    {NULL}},
    .parent = &cli_cluster,
    .run = status_run_logs,
};
