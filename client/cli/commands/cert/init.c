/* init: applies its arguments to the list of hosts, and writes the directories.
 */
#include "init.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>

/* ---- the hosts ---- */

/* Also gives the removed hosts the spelling that their directories have. */
static void init_subtract_hosts(const struct init *c, struct init_hosts *h,
                                struct init_hosts *removed)
{
    for (size_t i = 0; i < removed->count; i++) {
        size_t at = init_find_host(h, removed->list[i]);
        if (at == h->count &&
            init_has(c, INIT_OPERATOR "/issued", removed->list[i])) {
            continue; /* The command is being repeated. */
        }
        if (at == h->count) {
            cli_exit(CLI_EXIT_BAD_ARGS, "%s is not a host of this cluster",
                     removed->list[i]);
        }
        removed->list[i] = h->list[at];
        h->count--;
        memmove(h->list + at, h->list + at + 1,
                (h->count - at) * sizeof *h->list);
    }
}

/* ---- the sites ---- */

/* If no host is left at the main site, the standbys have taken over. */
static void init_divide_hosts(struct init_sites *s, struct init_hosts standbys)
{
    s->main.count = s->standbys.count = 0;
    for (size_t i = 0; i < s->all.count; i++) {
        struct init_hosts *site =
            init_has_host(&standbys, s->all.list[i]) ? &s->standbys : &s->main;
        site->list[site->count++] = s->all.list[i];
    }
    if (s->main.count == 0) {
        s->main = s->standbys;
        s->standbys.count = 0;
    }
}

/* Adds standbys, or swaps the sites if `named` is the main site. */
static void init_add_standbys(const struct init *c, struct init_sites *s,
                              const struct init_hosts *named)
{
    size_t main_count = 0;
    for (size_t i = 0; i < named->count; i++) {
        main_count += init_has_host(&s->main, named->list[i]);
    }
    if (s->main.count == 0 || (main_count && s->standbys.count == 0)) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "standbys need a main site with other hosts; add those first, "
                 "without --standby");
    }
    if (main_count &&
        (main_count != s->main.count || main_count != named->count)) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "to add standbys, list no host of the main site; to swap the "
                 "sites, list exactly these: %s",
                 init_join_hosts(c->arena, &s->main, " ", false));
    }
    struct init_hosts standbys = main_count ? *named : s->standbys;
    for (size_t i = 0; i < named->count; i++) {
        init_add_hosts(c->arena, &s->all, named->list[i]);
        init_add_hosts(c->arena, &standbys, named->list[i]);
    }
    init_divide_hosts(s, standbys);
}

/* Applies the arguments of the command to the hosts in s->all. */
static void init_arrange_sites(const struct init *c, struct init_sites *s,
                               int argc, char **argv)
{
    struct init_hosts standbys = {0}, named = {0};
    bool is_standby = pflag_bool(&c->x->flags, "standby");
    for (int i = 0; i < argc; i++) {
        init_add_hosts(c->arena, is_standby ? &named : &s->all, argv[i]);
    }
    if (is_standby && named.count == 0) {
        cli_refuse_usage(c->x, "--standby needs at least one host");
    }
    init_add_hosts(c->arena, &standbys, init_read_text(c, "standbys"));
    init_divide_hosts(s, standbys);
    if (is_standby) {
        init_add_standbys(c, s, &named);
    }
}

/* ---- the command ---- */

static void init_print_summary(const struct init *c, const struct init_sites *s,
                               bool is_new)
{
    const struct init_hosts *h = &s->main;
    const char *backups = init_read_text(c, "backup-to");
    printf("%s %s, for %s.\n", is_new ? "Created a new cluster in" : "Updated",
           c->root, init_join_hosts(c->arena, h, ", ", false));
    if (s->standbys.count) {
        printf("Standbys: %s.\n",
               init_join_hosts(c->arena, &s->standbys, ", ", false));
    }
    if (*backups) {
        printf("The hosts write backups to %s.\n", backups);
    } else {
        puts("Warning: each host keeps backups on its own disk; use --backup "
             "to store them elsewhere.");
    }
    if (h->count % 2 == 0) {
        printf("Warning: %zu hosts tolerate no more failures than %zu.\n",
               h->count, h->count - 1);
    }
    puts("Copy each host's directory to that host, and run there: ./manage "
         "install systemd|compose");
}

static void init_run(struct cli *x, int argc, char **argv)
{
    struct init c = {x, &x->flags.arena, pflag_text(&x->flags, "dir")};
    struct init_sites sites = {0};
    struct init_hosts *hosts = &sites.all, removed = {0};
    const char *backups = pflag_text(&x->flags, "backup");
    char root[PATH_MAX];
    cli_begin_local(x, CLI_TEXT_ONLY);
    if (!*c.root) {
        cli_refuse_usage(x, "--dir is empty");
    }
    if (pflag_given(&x->flags, "backup") && !init_is_destination(backups)) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "--backup must be s3://BUCKET/PREFIX or an absolute path, "
                 "without quotes or backslashes");
    }
    if (init_has(&c, INIT_OPERATOR, INIT_MANAGED)) {
        cli_exit(
            CLI_EXIT_BAD_ARGS,
            "a cluster.yaml describes %s, and init would drop its settings; "
            "use \"cluster apply\", or delete %s to return to init",
            c.root, init_path(&c, INIT_OPERATOR, INIT_MANAGED));
    }
    init_add_hosts(c.arena, hosts, init_read_text(&c, "hosts"));
    bool is_new = hosts->count == 0;
    init_add_hosts(c.arena, &removed, pflag_text(&x->flags, "remove"));
    init_subtract_hosts(&c, hosts, &removed);
    init_arrange_sites(&c, &sites, argc, argv);
    if (hosts->count == 0) {
        cli_refuse_usage(x, "the cluster in %s needs at least one host",
                         c.root);
    }
    init_make_directory(arena_printf(c.arena, "%s/" INIT_OPERATOR, c.root));
    if (!realpath(c.root, root)) {
        cli_exit(CLI_EXIT_IO, "%s: %s", c.root, strerror(errno));
    }
    c.root = root;
    init_write_all(&c, &sites, &removed, backups,
                   pflag_text(&x->flags, "rotate-ca"));
    init_print_summary(&c, &sites, is_new);
}

const struct cli_command cli_init = {
    .name = "init",
    .arguments = "[options] [host...]",
    .summary = "Prepares a cluster with TLS, authentication and backups",
    .details =
        "Writes a directory with certificates and settings for each host, and "
        "one with the\nkeys for the operator. It contacts no host.\n\n  init "
        "192.0.2.1 192.0.2.2 192.0.2.3 --backup s3://bucket/cofre\n\nRun it "
        "again to add hosts, or to renew certificates that expire within 180 "
        "days.\nIt never overwrites a key.",
    .group = "Utility commands",
    .flags =
        (const struct pflag[]){
            {"backup", PFLAG_STRING, "",
             "destination of backups: s3://BUCKET/PREFIX, or a directory that "
             "all hosts mount"},
            {"dir", PFLAG_STRING, "cofre-cluster",
             "directory for the cluster's files"},
            {"remove", PFLAG_LIST, "",
             "comma-separated hosts that have left; their certificates are "
             "revoked"},
            {"rotate-ca", PFLAG_STRING, "",
             "step in replacing the CA: trust, then sign, then finish"},
            {"standby", PFLAG_BOOL, "false",
             "add the hosts as standbys at a second site; with the hosts of "
             "the main site, swap the sites' roles"},
            {NULL}},
    .parent = &cli_root,
    .run = init_run,
};
