/* Writes the operator's directory, and derives those of the hosts from it. */
#include <errno.h>
#include <production/files.h>
#include <sys/stat.h>

#include "authfile/authfile.h"
#include "base/text.h"
#include "cli/commands/backup/backup.h"
#include "init.h"

enum { BCRYPT_COST = 10, SETTINGS_ID_SIZE = 16 };

/* ---- the operator's directory ---- */

/* A password keeps its hash, so that the hosts' files change only with it. */
static char *init_hash(struct arena *a, const char *password,
                       const struct authfile_user *before)
{
    if (before && before->login == AUTHFILE_HASH &&
        auth_check_password(password, before->secret) == 0) {
        return before->secret;
    }
    char *hash = arena_alloc(a, AUTH_HASH_SIZE);
    if (auth_hash_password(password, BCRYPT_COST, hash) != 0) {
        cli_exit(CLI_EXIT_ERROR, "cannot hash a password");
    }
    return hash;
}

/* The operator may edit these files, and may move the backup key elsewhere. */
void init_create_missing(const struct init *c)
{
    if (!init_has(c, INIT_OPERATOR, "users.yaml") &&
        !(c->declared && c->declared->users_path)) {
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
    const char *path = c->declared && c->declared->users_path
                           ? c->declared->users_path
                           : init_path(c, INIT_OPERATOR, "users.yaml");
    struct authfile file, before;
    if (authfile_parse(c->arena,
                       slice_str(init_read_text(c, INIT_HASHED_USERS)), &before,
                       out) != 0) {
        before = (struct authfile){0};
        out->size = 0;
    }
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
            u->secret = init_hash(c->arena, u->secret,
                                  authfile_find_user(&before, u->name.text));
        }
    }
    authfile_write(&file, out);
    init_write(c, INIT_OPERATOR, INIT_HASHED_USERS, buf_slice(out));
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

/* Changes with the settings that a node reads only when it starts, so that its
 * environment shows whether it needs a restart. */
static const char *init_settings_id(const struct init *c, const char *settings)
{
    const struct init_names lines = init_split_lines(c->arena, settings);
    const char *const ignored[] = {"#",
                                   ";",
                                   "BACKUP_",
                                   "COFRE_RESTORE",
                                   "COFRE_CLUSTER_EXISTS",
                                   strstr(settings, "WITNESS=") ? "#" : "AWS_"};
    struct buf all = BUF_INIT(SIZE_MAX);
    buf_printf(&all, "%s%s", production_cofre_env,
               strstr(settings, "\nCOFRE_IMAGE=") ? production_compose_yml
                                                  : "");
    for (size_t i = 0; i < lines.count; i++) {
        bool counts = true;
        for (size_t k = 0; k < sizeof ignored / sizeof *ignored; k++) {
            counts &=
                strncmp(lines.list[i], ignored[k], strlen(ignored[k])) != 0;
        }
        if (counts) {
            buf_printf(&all, "%s\n", lines.list[i]);
        }
    }
    const char *id = arena_printf(c->arena, "%.*s", SETTINGS_ID_SIZE,
                                  init_digest(c->arena, buf_slice(&all)));
    buf_release(&all);
    return id;
}

/* The voters' jobs take turns at a shared destination; an older version has no
 * lock, and runs only the first host's. Without such a destination, each host
 * keeps its own backups. */
static void init_write_settings(const struct init *c,
                                const struct init_sites *s, const char *host,
                                const char *settings)
{
    const char *shared = init_read_text(c, "backup-to");
    bool is_overridden =
        strstr(arena_printf(c->arena, "\n%s", settings), "\nCOMPOSE_PROFILES=");
    const char *hosts = init_join_hosts(c->arena, &s->main, ",", false);
    if (init_has_host(&s->standbys, host)) {
        hosts = arena_printf(
            c->arena, "%s\nCOFRE_STANDBY_OF=%s",
            init_join_hosts(c->arena, &s->standbys, ",", false), hosts);
    }
    init_printf(
        c, host, "cofre.env",
        "%s"
        "HostIP=%s\n"
        "COFRE_HOSTS=%s\n"
        "COMPOSE_PROFILES=%s\n"
        "BACKUP_LOCK=%s\n"
        "COFRE_SETTINGS_ID=%s\n"
        "BACKUP_TO='%s'\n"
        "BACKUP_VOLUME='%s'\n"
        "\n%s\n",
        production_cofre_env, host, hosts,
        init_find_host(&s->main, host) == 0 || !*shared ? "backup" : "",
        *shared && !is_overridden && init_has_host(&s->main, host) ? "true"
                                                                   : "false",
        init_settings_id(c, settings), *shared ? shared : INIT_LOCAL_BACKUPS,
        *shared == '/' ? shared : INIT_LOCAL_BACKUPS, settings);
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

/* ---- all directories ---- */

bool init_is_destination(const char *text)
{
    return (*text == '/' || strncmp(text, "s3://", strlen("s3://")) == 0) &&
           !strpbrk(text, "'\\\r\n");
}

/* With cluster.yaml, any change makes other copies of the directory outdated,
 * because applying one of them would undo it. */
static const char *init_describe_state(const struct init *c,
                                       const struct init_sites *s,
                                       const char *settings, struct slice users)
{
    struct buf all = BUF_INIT(SIZE_MAX);
    buf_printf(&all, "%s %s %s",
               init_join_hosts(c->arena, &s->main, ",", false),
               init_read_text(c, "backup-to"), settings);
    buf_append_slice(&all, users);
    for (size_t i = 0; i < s->all.count; i++) {
        buf_append_slice(&all, init_read(c, s->all.list[i], "node.pem"));
    }
    for (size_t i = 0; i < c->declared->clients.count; i++) {
        buf_append_str(
            &all,
            init_read_text(c, arena_printf(c->arena, "clients/%s.pem",
                                           c->declared->clients.list[i])));
    }
    buf_append_str(&all, c->declared->version);
    const char *digest = init_digest(c->arena, buf_slice(&all));
    buf_release(&all);
    return digest;
}

void init_write_all(struct init *c, const struct init_sites *s,
                    const struct init_hosts *removed, const char *backup_to,
                    const char *rotation_step)
{
    const struct init_hosts *hosts = &s->all;
    struct buf users = BUF_INIT(SIZE_MAX);
    init_create_missing(c);
    init_read_users(c, &users);
    const char *settings = init_read_settings(c);
    if (c->declared) {
        settings =
            arena_printf(c->arena, "%s\n%s", settings, c->declared->variables);
    }
    init_open_ca(c, rotation_step);
    if (*backup_to || c->declared) {
        init_printf(c, INIT_OPERATOR, "backup-to", "%s\n", backup_to);
    }
    for (size_t i = 0; i < removed->count; i++) {
        init_revoke(c, removed->list[i]);
        init_retire(c,
                    arena_printf(c->arena, "%s/%s", c->root, removed->list[i]));
    }
    /* This may revoke certificates, so it precedes the copies of the list. */
    init_issue(c, INIT_OPERATOR);
    for (size_t i = 0; i < hosts->count; i++) {
        init_make_directory(
            arena_printf(c->arena, "%s/%s", c->root, hosts->list[i]));
        init_issue(c, hosts->list[i]);
    }
    if (c->declared) {
        init_issue_clients(c);
    }
    init_log_trust(
        c, c->declared ? init_describe_state(c, s, settings, buf_slice(&users))
                       : NULL);
    for (size_t i = 0; i < hosts->count; i++) {
        init_write_host(c, hosts->list[i], buf_slice(&users));
        init_write_settings(c, s, hosts->list[i], settings);
    }
    /* This is written first, so that a new standby is never taken for a voter.
     */
    init_printf(c, INIT_OPERATOR, "standbys", "%s\n",
                init_join_hosts(c->arena, &s->standbys, "\n", false));
    init_printf(c, INIT_OPERATOR, "hosts", "%s\n",
                init_join_hosts(c->arena, hosts, "\n", false));
    init_write_context(c, &s->main);
    if (!c->is_repeated && !c->is_dry) {
        init_warn_of_expiry(c);
    }
    pki_free(c->ca);
    c->ca = NULL;
    buf_release(&users);
}
