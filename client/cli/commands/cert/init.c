/* init: the list of hosts, and the settings of each host and of the operator.
 */
#include "init.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <errno.h>
#include <limits.h>
#include <production/files.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "authfile/authfile.h"
#include "base/address.h"
#include "base/text.h"
#include "cli/commands/backup/backup.h"

#include "replica/replica.h"

#define LOCAL_BACKUPS "/var/lib/cofre/backups"

enum { BCRYPT_COST = 10, HOST_SIZE_MAX = 240 };

struct init_hosts {
    const char *list[MEMBERS_MAX];
    size_t count;
};

/* operator/hosts lists both sites, and operator/standbys the second one. */
struct init_sites {
    struct init_hosts all, main, standbys;
};

/* ---- the hosts ---- */

static size_t init_find_host(const struct init_hosts *h, const char *host)
{
    size_t i = 0;
    while (i < h->count && !address_host_equal(h->list[i], host)) {
        i++;
    }
    return i;
}

static bool init_has_host(const struct init_hosts *h, const char *host)
{
    return init_find_host(h, host) < h->count;
}

/* A host also names a directory, and appears in files that a shell reads. */
static bool init_is_host(const char *host)
{
    struct in6_addr address;
    size_t size = strlen(host);
    if (strchr(host, ':') || strspn(host, "0123456789.") == size) {
        return inet_pton(strchr(host, ':') ? AF_INET6 : AF_INET, host,
                         &address) == 1 &&
               !address_host_is_any(host);
    }
    for (size_t i = 0; i < size; i++) {
        if (!isalnum((unsigned char)host[i]) &&
            (i == 0 || !strchr(".-_", host[i]))) {
            return false;
        }
    }
    return size <= HOST_SIZE_MAX && strcasecmp(host, INIT_OPERATOR) != 0;
}

static void init_add_hosts(struct arena *a, struct init_hosts *h,
                           const char *text)
{
    char *rest = arena_strdup(a, text);
    for (const char *host; (host = strsep(&rest, ", \n[]"));) {
        if (!*host || init_has_host(h, host)) {
            continue;
        }
        if (!init_is_host(host)) {
            cli_exit(CLI_EXIT_BAD_ARGS,
                     "%s is not a valid host; use an IP address or a host "
                     "name, without a port",
                     cli_quoted(a, slice_str(host)));
        }
        if (h->count == MEMBERS_MAX) {
            cli_exit(CLI_EXIT_BAD_ARGS, "too many hosts (the maximum is %d)",
                     MEMBERS_MAX);
        }
        h->list[h->count++] = host;
    }
}

static const char *init_join_hosts(struct arena *a, const struct init_hosts *h,
                                   const char *separator, bool as_urls)
{
    const char *all = "";
    for (size_t i = 0; i < h->count; i++) {
        const char *one = h->list[i];
        if (as_urls) {
            one = arena_printf(
                a, strchr(one, ':') ? "https://[%s]:2379" : "https://%s:2379",
                one);
        }
        all = arena_printf(a, "%s%s%s", all, i ? separator : "", one);
    }
    return all;
}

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

/* ---- the operator's directory ---- */

static char *init_hash(struct arena *a, const char *password)
{
    char *hash = arena_alloc(a, AUTH_HASH_SIZE);
    if (auth_hash_password(password, BCRYPT_COST, hash) != 0) {
        cli_exit(CLI_EXIT_ERROR, "cannot hash a password");
    }
    return hash;
}

/* The operator may edit these files, and may move the backup key elsewhere. */
static void init_create_missing(const struct init *c)
{
    if (!init_has(c, INIT_OPERATOR, "users.yaml")) {
        if (!init_has(c, INIT_OPERATOR, "root.password")) {
            init_printf(c, INIT_OPERATOR, "root.password", "%s\n",
                        cli_random_password(c->arena));
        }
        init_write(
            c, INIT_OPERATOR, "users.yaml",
            slice_str("users:\n  root:\n    password-file: root.password\n"));
    }
    if (!init_has(c, INIT_OPERATOR, "id")) {
        init_printf(c, INIT_OPERATOR, "id", "%s\n",
                    cli_random_password(c->arena));
    }
    if (!init_has(c, INIT_OPERATOR, "backup.pub")) {
        init_printf(c, INIT_OPERATOR, "backup.pub", "%s\n",
                    backup_generate_key(
                        c->x, init_path(c, INIT_OPERATOR, "backup.key")));
    }
    if (!init_has(c, INIT_OPERATOR, "settings.env")) {
        init_write(c, INIT_OPERATOR, "settings.env",
                   slice_str(production_settings_env));
    }
}

/* The hosts get hashes instead of passwords. */
static void init_read_users(const struct init *c, struct buf *out)
{
    const char *path = init_path(c, INIT_OPERATOR, "users.yaml");
    struct authfile file;
    if (authfile_load(c->arena, path, &file, out) != 0) {
        cli_exit(CLI_EXIT_INVALID_INPUT, "%s: %s", path, buf_text(out));
    }
    if (!authfile_find_user(&file, AUTH_ROOT)) {
        cli_exit(CLI_EXIT_INVALID_INPUT, "%s must declare the user root", path);
    }
    for (size_t i = 0; i < file.user_count; i++) {
        struct authfile_user *u = &file.users[i];
        if (u->login == AUTHFILE_UNCHANGED) {
            cli_exit(CLI_EXIT_INVALID_INPUT,
                     "%s: line %zu: a new cluster needs a password setting for "
                     "every user",
                     path, u->name.line);
        }
        if (u->login == AUTHFILE_PASSWORD) {
            u->login = AUTHFILE_HASH;
            u->secret = init_hash(c->arena, u->secret);
        }
    }
    authfile_write(&file, out);
}

static void init_write_context(const struct init *c, const struct init_hosts *h)
{
    static const char *const files[][2] = {
        {"cacert", "trusted.pem"}, {"cert", "root.pem"}, {"key", "root.key"}};
    struct buf text = BUF_INIT(SIZE_MAX);
    buf_printf(
        &text,
        "current: cluster\ncontexts:\n  cluster:\n    endpoints: \"%s\"\n",
        init_join_hosts(c->arena, h, ",", true));
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        buf_printf(&text, "    %s: ", files[i][0]);
        text_json_string(&text,
                         slice_str(init_path(c, INIT_OPERATOR, files[i][1])));
        buf_append_byte(&text, '\n');
    }
    init_write(c, INIT_OPERATOR, "context.yaml", buf_slice(&text));
    buf_release(&text);
}

/* ---- a host's directory ---- */

/* One job writes to a shared destination. Without one, each host keeps its own
 * backups. */
static void init_write_settings(const struct init *c,
                                const struct init_sites *s, const char *host,
                                const char *settings)
{
    const char *shared = init_read_text(c, "backup-to");
    const char *hosts = init_join_hosts(c->arena, &s->main, ",", false);
    if (init_has_host(&s->standbys, host)) {
        hosts = arena_printf(
            c->arena, "%s\nCOFRE_STANDBY_OF=%s",
            init_join_hosts(c->arena, &s->standbys, ",", false), hosts);
    }
    init_printf(c, host, "cofre.env",
                "%s"
                "HostIP=%s\n"
                "COFRE_HOSTS=%s\n"
                "COMPOSE_PROFILES=%s\n"
                "BACKUP_TO='%s'\n"
                "BACKUP_VOLUME='%s'\n"
                "\n%s\n",
                production_cofre_env, host, hosts,
                init_find_host(&s->main, host) == 0 || !*shared ? "backup" : "",
                *shared ? shared : LOCAL_BACKUPS,
                *shared == '/' ? shared : LOCAL_BACKUPS, settings);
}

static void init_write_host(const struct init *c, const char *host,
                            struct slice users)
{
    static const char *const copies[] = {"trusted.pem", CLI_CERT_CRL,
                                         "trust.log", "backup.pub"};
    init_printf(c, host, "id", "%s %s\n", init_read_text(c, "id"), host);
    for (size_t i = 0; i < sizeof copies / sizeof *copies; i++) {
        init_write(c, host, copies[i], init_read(c, INIT_OPERATOR, copies[i]));
    }
    init_write(c, host, "users.yaml", users);
    init_write(c, host, "compose.yml", slice_str(production_compose_yml));
    init_write(c, host, "manage", slice_str(production_manage_sh));
    if (chmod(init_path(c, host, "manage"), 0700) != 0) {
        cli_exit(CLI_EXIT_IO, "%s: %s", init_path(c, host, "manage"),
                 strerror(errno));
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
        printf("%s writes backups to %s.\n", h->list[0], backups);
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
    struct buf users = BUF_INIT(SIZE_MAX);
    const char *backups = pflag_text(&x->flags, "backup");
    char root[PATH_MAX];
    cli_begin_local(x, CLI_TEXT_ONLY);
    if (!*c.root) {
        cli_refuse_usage(x, "--dir is empty");
    }
    if (pflag_given(&x->flags, "backup") &&
        ((*backups != '/' && strncmp(backups, "s3://", 5) != 0) ||
         strpbrk(backups, "'\\\r\n"))) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "--backup must be s3://BUCKET/PREFIX or an absolute path, "
                 "without quotes or backslashes");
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
    init_create_missing(&c);
    init_read_users(&c, &users);
    const char *settings = init_read_settings(&c);
    init_open_ca(&c, pflag_text(&x->flags, "rotate-ca"));
    if (*backups) {
        init_printf(&c, INIT_OPERATOR, "backup-to", "%s\n", backups);
    }
    for (size_t i = 0; i < removed.count; i++) {
        init_revoke(&c, removed.list[i]);
        init_retire(&c, arena_printf(c.arena, "%s/%s", root, removed.list[i]));
    }
    /* This may revoke certificates, so it precedes the copies of the list. */
    init_issue(&c, INIT_OPERATOR);
    for (size_t i = 0; i < hosts->count; i++) {
        init_make_directory(
            arena_printf(c.arena, "%s/%s", root, hosts->list[i]));
        init_issue(&c, hosts->list[i]);
    }
    init_log_trust(&c);
    for (size_t i = 0; i < hosts->count; i++) {
        init_write_host(&c, hosts->list[i], buf_slice(&users));
        init_write_settings(&c, &sites, hosts->list[i], settings);
    }
    /* This is written first, so that a new standby is never taken for a voter.
     */
    init_printf(&c, INIT_OPERATOR, "standbys", "%s\n",
                init_join_hosts(c.arena, &sites.standbys, "\n", false));
    init_printf(&c, INIT_OPERATOR, "hosts", "%s\n",
                init_join_hosts(c.arena, hosts, "\n", false));
    init_write_context(&c, &sites.main);
    init_print_summary(&c, &sites, is_new);
    pki_free(c.ca);
    buf_release(&users);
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
