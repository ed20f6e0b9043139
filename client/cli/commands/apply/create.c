/* cluster init: writes cluster.yaml, for a new directory or one from `init`. */
#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/text.h"
#include "run.h"

static void create_append_value(struct buf *out, const char *value)
{
    if (!strchr("/abcdefghijklmnopqrstuvwxyz0123456789", *value) ||
        strpbrk(value, " #\"*,[]{}") || text_ends_with(value, ":") ||
        strcmp(value, "null") == 0) {
        text_json_string(out, slice_str(value));
    } else {
        buf_append_str(out, value);
    }
    buf_append_byte(out, '\n');
}

/* Without a value, the key is a comment with an example. */
static void create_append_key(struct buf *out, const char *key,
                              const char *value, const char *example)
{
    buf_printf(out, "%s%s: ", *value ? "" : "#", key);
    create_append_value(out, *value ? value : example);
}

static void create_append_list(struct buf *out, const char *key,
                               const char *const *list, size_t count)
{
    buf_printf(out, "%s:%s\n", key, count ? "" : " []");
    for (size_t i = 0; i < count; i++) {
        buf_append_str(out, "  - ");
        create_append_value(out, list[i]);
    }
}

static void create_format(const struct spec *s, bool is_new, struct buf *out)
{
    buf_append_str(out, "# After a change, run: cofrectl cluster apply\n");
    create_append_list(out, "voters", s->voters.list, s->voters.count);
    buf_append_str(out,
                   "# Hosts at a second site, which keep a read-only copy.\n");
    create_append_list(out, "standbys", s->standbys.list, s->standbys.count);
    buf_append_str(out, "\n# systemd or compose\n");
    create_append_key(out, "runtime", s->is_compose ? "compose" : "systemd",
                      "");
    create_append_key(out, "version", COFRE_VERSION, "");
    if (s->is_compose) {
        create_append_key(out, "image", s->image, "registry.example.com/cofre");
    } else {
        create_append_key(out, "packages", "", "/path/to/packages");
    }
    buf_append_str(out,
                   "# root, or a user who may run sudo without a password\n");
    create_append_key(out, "ssh-user", s->ssh_user, "admin");
    buf_append_str(out, "\n# The keys and passwords. Keep this directory out "
                        "of version control.\n");
    create_append_key(out, "directory", s->directory, "");
    create_append_key(out, "users", s->users, "");
    buf_append_str(out, "# Further names in the hosts' certificates, such as a "
                        "load balancer's.\n");
    create_append_list(out, "names", s->names.list, s->names.count);
    buf_append_str(
        out, "# Users that get a certificate.\nclients: []\n\nbackup:\n  ");
    create_append_key(out, "to", s->backup_to, "s3://bucket/cofre");
    buf_append_str(
        out,
        "  #every: 1h\n  #keep: 48\n\n# Any flag of the node.\nsettings:\n");
    buf_append_str(out, is_new ? "  auto-compaction-retention: 1h\n" : "");
    buf_append_str(out, "  #quota-backend-bytes: 8GiB\n");
}

/* ---- a new directory ---- */

/* Temporary credentials would stop working on the hosts. */
static void create_write_secrets(const struct init *dir, const char *backup_to)
{
    static const char *const names[] = {"AWS_ACCESS_KEY_ID",
                                        "AWS_SECRET_ACCESS_KEY", "AWS_REGION",
                                        "AWS_ENDPOINT_URL"};
    const char *token = getenv("AWS_SESSION_TOKEN");
    bool uses_s3 = strncmp(backup_to, "s3://", strlen("s3://")) == 0;
    const char *text = "# Variables for all hosts that must not be in "
                       "cluster.yaml. Put single quotes around a\n"
                       "# value that contains $, # or a backslash.\n";
    const char *copied = "";
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        const char *value = getenv(names[i]);
        bool copies = uses_s3 && !(token && *token) && value && *value &&
                      !strpbrk(value, "'\\\r\n");
        text = arena_printf(dir->arena, "%s%s%s='%s'\n", text,
                            copies ? "" : "#", names[i], copies ? value : "");
        copied = copies ? arena_printf(dir->arena, "%s %s", copied, names[i])
                        : copied;
    }
    init_write(dir, INIT_OPERATOR, "settings.env", slice_str(text));
    if (uses_s3) {
        printf("The hosts get their S3 credentials from %s.\n",
               init_path(dir, INIT_OPERATOR, "settings.env"));
    }
    if (*copied) {
        printf("Copied there from your environment:%s\n", copied);
    }
}

/* ---- a directory from init ---- */

/* Returns the image in settings.env without its tag; "": there is none. */
static const char *create_import_image(const struct init *dir)
{
    const char *text =
        arena_printf(dir->arena, "\n%s", init_read_text(dir, "settings.env"));
    char *image = arena_strdup(dir->arena, "");
    for (const char *at = text; (at = strstr(at + 1, "COFRE_IMAGE="));) {
        if (at[-1] != '#') {
            const char *value = at + strlen("COFRE_IMAGE=");
            value += strspn(value, "'\"");
            image = arena_printf(dir->arena, "%.*s",
                                 (int)strcspn(value, "'\" @\n"), value);
        }
    }
    char *slash = strrchr(image, '/');
    (slash ? slash : image)[strcspn(slash ? slash : image, ":")] = '\0';
    return image;
}

static void create_import(const struct init *dir, const struct init_hosts *all,
                          struct spec *s)
{
    init_add_hosts(dir->arena, &s->standbys, init_read_text(dir, "standbys"));
    s->names.list =
        arena_alloc(dir->arena, SPEC_NAMES_MAX * sizeof *s->names.list);
    for (size_t i = 0; i < all->count; i++) {
        const struct init_names extra = init_extra_names(dir, all->list[i]);
        for (size_t k = 0; k < extra.count && s->names.count < SPEC_NAMES_MAX;
             k++) {
            if (!init_has_name(&s->names, extra.list[k])) {
                s->names.list[s->names.count++] = extra.list[k];
            }
        }
        if (!init_has_host(&s->standbys, all->list[i])) {
            s->voters.list[s->voters.count++] = all->list[i];
        }
    }
    s->backup_to =
        *s->backup_to ? s->backup_to : init_read_text(dir, "backup-to");
    s->image = *s->image ? s->image : create_import_image(dir);
    s->is_compose |= *s->image != '\0';
    /* The guide for init has used this account. */
    s->ssh_user = *s->ssh_user ? s->ssh_user : "root";
}

/* ---- the command ---- */

static void create_check(struct cli *x, struct slice text)
{
    struct buf why = BUF_INIT(SIZE_MAX);
    if (spec_parse(&x->flags.arena, text, &(struct spec){0}, &why) != 0) {
        cli_exit(CLI_EXIT_BAD_ARGS, "%s", strstr(buf_text(&why), ": ") + 2);
    }
}

static void create_run_command(struct cli *x, int argc, char **argv)
{
    struct pflag_set *f = &x->flags;
    struct run paths = {
        .x = x, .arena = &f->arena, .file = pflag_text(f, "file")};
    struct spec s = {.image = pflag_text(f, "image"),
                     .ssh_user = pflag_text(f, "ssh-user"),
                     .directory = pflag_text(f, "dir"),
                     .backup_to = pflag_text(f, "backup")};
    struct init dir = {
        .x = x, .arena = &f->arena, .root = run_path(&paths, s.directory)};
    struct init_hosts known = {0};
    struct buf text = BUF_INIT(SIZE_MAX);
    cli_begin_local(x, CLI_TEXT_ONLY);
    if (access(paths.file, F_OK) == 0) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "%s already exists; edit it, and run \"cluster apply\"",
                 paths.file);
    }
    s.is_compose = pflag_bool(f, "compose") || *s.image;
    s.users =
        arena_printf(&f->arena, "%s/" INIT_OPERATOR "/users.yaml", s.directory);
    init_add_hosts(&f->arena, &known, init_read_text(&dir, "hosts"));
    if (known.count && (argc || pflag_given(f, "ca"))) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "%s already has a cluster; to import it, omit the hosts and "
                 "--ca, or "
                 "choose another directory with --dir",
                 dir.root);
    }
    for (int i = 0; i < argc; i++) {
        init_add_hosts(&f->arena, &s.voters, argv[i]);
    }
    if (known.count) {
        create_import(&dir, &known, &s);
    } else if (s.voters.count == 0 || !*s.directory) {
        cli_refuse_usage(x, "cluster init requires the hosts, or a --dir from "
                            "\"cofrectl init\"");
    }
    create_format(&s, known.count == 0, &text);
    create_check(x, buf_slice(&text));
    dir.own_ca = init_read_own_ca(x);
    init_try_own_ca(&dir, &s.voters, s.names);
    init_make_directory(init_path(&dir, INIT_OPERATOR, ""));
    init_write(&dir, ".", ".gitignore", slice_str("*\n"));
    if (known.count) {
        /* Its hosts may have had data, even if none has any now. */
        init_printf(&dir, INIT_OPERATOR, RUN_EXISTED, "%s", "");
    } else if (!init_has(&dir, INIT_OPERATOR, "settings.env")) {
        create_write_secrets(&dir, s.backup_to);
    }
    init_create_missing(&dir);
    init_open_ca(&dir, "");
    int number = file_put(paths.file, buf_slice(&text));
    if (number || chmod(paths.file, 0644) != 0) {
        cli_exit(CLI_EXIT_IO, "cannot write %s: %s", paths.file,
                 strerror(number ? number : errno));
    }
    struct run *r = run_begin(x, RUN_CHANGES);
    run_render(r, "");
    printf("Wrote %s. Keep a copy of %s, which is secret: the backups cannot "
           "be restored "
           "without it.\nNext, run: cofrectl cluster apply\n",
           paths.file, r->directory);
    run_end(r);
    pki_free(dir.own_ca);
    pki_free(dir.ca);
    buf_release(&text);
}

const struct cli_command cli_cluster_init = {
    .name = "init",
    .arguments = "[options] [host...]",
    .summary = "Writes cluster.yaml, and creates the cluster's keys",
    .details = "Writes cluster.yaml, and creates the cluster's keys. It "
               "contacts no host. Without\n"
               "hosts, it imports the directory of \"cofrectl init\".",
    .flags =
        (const struct pflag[]){
            RUN_FILE_FLAG,
            RUN_CA_FLAGS,
            {"backup", PFLAG_STRING, "",
             "destination of backups: s3://BUCKET/PREFIX, or a directory that "
             "all hosts mount"},
            {"compose", PFLAG_BOOL, "false",
             "run the nodes with Docker Compose instead of systemd"},
            {"dir", PFLAG_STRING, "cofre-cluster",
             "directory for the keys, relative to the file"},
            {"image", PFLAG_STRING, "",
             "image for Docker Compose; implies --compose"},
            {"ssh-user", PFLAG_STRING, "",
             "user on the hosts: root, or one who may run sudo without a "
             "password"},
            {NULL}},
    .parent = &cli_cluster,
    .run = create_run_command,
};
