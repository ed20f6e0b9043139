/*
 * cofrectl context: names for clusters, each with the flags that reach it. They
 * are in one file of nested pairs (pairs.h):
 *
 *   contexts:
 *     prod:
 *       endpoints: "https://192.0.2.1:2379"
 *   current: prod
 */
#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "cli/cli.h"
#include "cli/formats/pairs.h"

#define CURRENT "current"
#define CONTEXTS "contexts/"
#define HOST_CONTEXTS "/etc/cofre/context.yaml"

enum { FILE_BYTES_MAX = 1 << 20 };

/* The flags that a context holds. Those of a group belong together: a context's
 * password is not combined with another user. */
static const struct {
    const char *name;
    enum {
        GROUP_ADDRESS,
        GROUP_TRUST,
        GROUP_CERTIFICATE,
        GROUP_LOGIN,
        GROUPS
    } group;
    bool is_path;
} settings[] = {
    {"endpoints", GROUP_ADDRESS},
    {"discovery-srv", GROUP_ADDRESS},
    {"discovery-srv-name", GROUP_TRUST},
    {"insecure-discovery", GROUP_TRUST},
    {"insecure-skip-tls-verify", GROUP_TRUST},
    {"insecure-transport", GROUP_TRUST},
    {"cacert", GROUP_TRUST, true},
    {"cert", GROUP_CERTIFICATE, true},
    {"key", GROUP_CERTIFICATE, true},
    {"user", GROUP_LOGIN},
    {"password", GROUP_LOGIN},
    {"auth-jwt-token", GROUP_LOGIN},
};
enum { SETTINGS = sizeof settings / sizeof *settings };

struct contexts {
    struct arena *arena; /* the flags own this arena */
    const char *path;    /* NULL: the user has no home directory */
    struct pairs file;
};

/* ---- the file ---- */

static const char *context_text(struct contexts *c, struct slice s)
{
    return arena_printf(c->arena, "%.*s", (int)s.size,
                        s.size ? (const char *)s.data : "");
}

/* The name of the context that has this key; NULL: it is no setting. */
static const char *context_of_key(struct contexts *c, struct slice key)
{
    const char *text = context_text(c, key);
    const char *name =
        slice_starts(key, slice_str(CONTEXTS)) ? text + strlen(CONTEXTS) : "";
    const char *slash = strchr(name, '/');
    for (size_t i = 0; slash && i < SETTINGS; i++) {
        if (strcmp(slash + 1, settings[i].name) == 0) {
            return context_text(c, slice_of(name, (size_t)(slash - name)));
        }
    }
    return NULL;
}

/* With `uses_host`, the file of `manage install` stands in for a missing one.
 */
static struct contexts context_load_from(struct cli *x, bool uses_host)
{
    const char *directory = getenv("XDG_CONFIG_HOME"), *home = getenv("HOME");
    struct contexts c = {.arena = &x->flags.arena};
    struct buf text = BUF_INIT(FILE_BYTES_MAX);
    struct stat st;
    const char *file = getenv("COFRE_CONTEXTS");
    if (file && *file) {
        c.path = file;
    } else if (directory && *directory) {
        c.path = arena_printf(c.arena, "%s/cofre/contexts.yaml", directory);
    } else if (home && *home) {
        c.path = arena_printf(c.arena, "%s/.config/cofre/contexts.yaml", home);
    }
    if (uses_host && !(file && *file) &&
        !(c.path && access(c.path, F_OK) == 0) &&
        access(HOST_CONTEXTS, R_OK) == 0) {
        c.path = HOST_CONTEXTS;
    }
    /* After `su`, HOME may be a directory that this user cannot enter. */
    if (!c.path || stat(c.path, &st) != 0 || st.st_size == 0) {
        return c;
    }
    if (st.st_mode & (S_IRWXG | S_IRWXO)) {
        cli_exit(CLI_EXIT_INVALID_INPUT,
                 "other users can access %s, which may contain passwords; run "
                 "\"chmod 600\" on it",
                 c.path);
    }
    int number = file_read(c.path, &text);
    if (number) {
        cli_exit(CLI_EXIT_IO, "cannot read %s: %s", c.path, strerror(number));
    }
    if (pairs_read(&text, c.path, PAIRS_YAML, &c.file) != 0) {
        cli_exit(CLI_EXIT_INVALID_INPUT, "%s, %s", c.path, c.file.why);
    }
    if (c.file.notes
            .size) { /* such as a password that YAML reads as a comment */
        fprintf(stderr, "%s, %s", c.path, buf_text(&c.file.notes));
    }
    buf_release(&text);
    for (size_t i = 0; i < c.file.count; i++) {
        struct pair p = c.file.list[i];
        if (!slice_eq_str(p.key, CURRENT) && !context_of_key(&c, p.key)) {
            cli_exit(CLI_EXIT_INVALID_INPUT,
                     "%s, line %zu: %s is not a valid context setting", c.path,
                     p.line, cli_quoted(c.arena, p.key));
        }
    }
    return c;
}

static struct contexts context_load(struct cli *x)
{
    return context_load_from(x, false);
}

static const char *context_key(struct contexts *c, const char *name,
                               const char *setting)
{
    return arena_printf(c->arena, CONTEXTS "%s/%s", name, setting);
}

/* "": the file does not have the key. */
static const char *context_get(struct contexts *c, const char *key)
{
    for (size_t i = 0; i < c->file.count; i++) {
        if (slice_eq_str(c->file.list[i].key, key)) {
            return context_text(c, c->file.list[i].value);
        }
    }
    return "";
}

/* Keeps the list sorted. An empty value is not saved. */
static void context_put(struct contexts *c, const char *key, const char *value)
{
    struct pairs *f = &c->file;
    size_t at = 0;
    while (at < f->count && slice_cmp(f->list[at].key, slice_str(key)) < 0) {
        at++;
    }
    if (at == f->count || !slice_eq_str(f->list[at].key, key)) {
        f->list = mem_realloc(f->list, (f->count + 1) * sizeof *f->list);
        memmove(f->list + at + 1, f->list + at,
                (f->count++ - at) * sizeof *f->list);
    }
    f->list[at] = (struct pair){slice_str(key), slice_str(value)};
}

static void context_save(struct cli *x, struct contexts *c)
{
    struct buf text = BUF_INIT(SIZE_MAX);
    bool is_made;
    if (!c->path) {
        cli_exit(CLI_EXIT_ERROR, "neither HOME nor XDG_CONFIG_HOME is set");
    }
    struct pairs_writer *w = pairs_writer_new(&text, PAIRS_YAML, true);
    for (size_t i = 0; i < c->file.count; i++) {
        if (c->file.list[i].value.size) {
            pairs_write(w, c->file.list[i].key, c->file.list[i].value);
        }
    }
    pairs_writer_end(w);
    umask(S_IRWXG | S_IRWXO);
    int number =
        file_make_directory(cli_directory_of(x, c->path), &is_made) != 0
            ? errno
            : file_put(c->path, buf_slice(&text));
    if (number) {
        cli_exit(CLI_EXIT_IO, "cannot write %s: %s", c->path, strerror(number));
    }
    buf_release(&text);
    pairs_release(&c->file);
}

/* The endpoints or the domain; "": there is no such context. */
static const char *context_address(struct contexts *c, const char *name)
{
    const char *domain = context_get(c, context_key(c, name, "discovery-srv"));
    return *domain ? domain : context_get(c, context_key(c, name, "endpoints"));
}

static void context_require(struct contexts *c, const char *name)
{
    if (!*context_address(c, name)) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "context %s does not exist; see \"context list\"",
                 cli_quoted(c->arena, slice_str(name)));
    }
}

/* ---- for all commands ---- */

void cli_context_apply(struct cli *x)
{
    const char *name = pflag_text(&x->flags, "context");
    bool is_named = *name != 0, is_set[GROUPS] = {false};
    for (size_t i = 0; i < SETTINGS; i++) {
        const char *variable = is_named ? NULL : cli_env_get(settings[i].name);
        is_set[settings[i].group] |=
            pflag_given(&x->flags, settings[i].name) || (variable && *variable);
    }
    if (!is_named && is_set[GROUP_ADDRESS]) {
        return; /* another cluster must not get the context's credentials */
    }
    if (!is_named && x->command->parent == &cli_host) {
        return; /* `host leave` must not remove a member of another cluster */
    }
    struct contexts c =
        context_load_from(x, !is_named && !is_set[GROUP_CERTIFICATE]);
    name = is_named ? name : context_get(&c, CURRENT);
    if (*name) {
        context_require(&c, name);
    }
    /* A password alone completes the context's user. */
    is_set[GROUP_LOGIN] &= *pflag_text(&x->flags, "user") ||
                           *pflag_text(&x->flags, "auth-jwt-token");
    is_set[GROUP_TRUST] = false;
    for (size_t i = 0; *name && i < SETTINGS; i++) {
        struct pflag_value *v = pflag_find(&x->flags, settings[i].name);
        const char *variable = is_named ? NULL : cli_env_get(settings[i].name);
        if (v->given || (variable && *variable)) {
            continue;
        }
        const char *text =
            is_set[settings[i].group]
                ? ""
                : context_get(&c, context_key(&c, name, settings[i].name));
        const char *error =
            pflag_set(&x->flags, v, *text ? text : v->flag->initial);
        if (error) {
            cli_exit(CLI_EXIT_INVALID_INPUT, "%s, %s: %s", c.path,
                     settings[i].name, error);
        }
        v->given = false;
    }
    pairs_release(&c.file);
}

/* ---- commands ---- */

static void context_run_set(struct cli *x, int argc, char **argv)
{
    if (argc != 1 || !*argv[0] || strchr(argv[0], '/')) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "context set requires one name, which must not contain /");
    }
    struct contexts c = context_load(x);
    for (size_t i = 0; i < SETTINGS; i++) {
        const char *text = pflag_text(&x->flags, settings[i].name);
        if (!pflag_given(&x->flags, settings[i].name)) {
            continue;
        }
        /* Symbolic links stay, since renewed certificates replace them. */
        if (settings[i].is_path && *text && *text != '/') {
            char *directory = get_current_dir_name();
            if (!directory) {
                cli_exit(CLI_EXIT_IO,
                         "cannot determine the current directory: %m");
            }
            text = arena_printf(c.arena, "%s/%s", directory, text);
            free(directory);
        }
        context_put(&c, context_key(&c, argv[0], settings[i].name), text);
    }
    if (!*context_address(&c, argv[0])) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "a context requires --endpoints or --discovery-srv");
    }
    context_save(x, &c);
    printf("Context %s saved\n", argv[0]);
}

static void context_run_use(struct cli *x, int argc, char **argv)
{
    if (argc != 1) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "context use requires one name, or \"\" for no context");
    }
    struct contexts c = context_load(x);
    if (*argv[0]) {
        context_require(&c, argv[0]);
    }
    context_put(&c, CURRENT, argv[0]);
    context_save(x, &c);
    printf("Now using %s%s\n", *argv[0] ? "context " : "no context", argv[0]);
    const char *endpoints = cli_env_get("endpoints");
    if (*argv[0] && endpoints && *endpoints) {
        fputs("In this shell, COFRECTL_ENDPOINTS or ETCDCTL_ENDPOINTS takes "
              "precedence.\n",
              stderr);
    }
}

static void context_run_remove(struct cli *x, int argc, char **argv)
{
    if (argc != 1) {
        cli_exit(CLI_EXIT_BAD_ARGS, "context remove requires one name");
    }
    struct contexts c = context_load(x);
    context_require(&c, argv[0]);
    for (size_t i = 0; i < SETTINGS; i++) {
        context_put(&c, context_key(&c, argv[0], settings[i].name), "");
    }
    if (strcmp(context_get(&c, CURRENT), argv[0]) == 0) {
        context_put(&c, CURRENT, "");
    }
    context_save(x, &c);
    printf("Context %s removed\n", argv[0]);
}

static void context_run_list(struct cli *x, int argc, char **argv)
{
    struct contexts c = context_load(x);
    const char *last = "";
    for (size_t i = 0; i < c.file.count; i++) {
        const char *name = context_of_key(&c, c.file.list[i].key);
        if (!name || strcmp(name, last) == 0) {
            continue;
        }
        const char *user = context_get(&c, context_key(&c, name, "user"));
        printf("%c %-15s %s%s%.*s\n",
               strcmp(context_get(&c, CURRENT), name) == 0 ? '*' : ' ', name,
               context_address(&c, name), *user ? " as " : "",
               (int)strcspn(user, ":"), user);
        last = name;
    }
    if (!*last) {
        puts("no contexts are defined");
    }
    pairs_release(&c.file);
}

const struct cli_command cli_context = {
    .name = "context",
    .summary =
        "Manages named connection settings: endpoints, certificates, user",
    .details =
        "Saves endpoints, certificates and a user under a name. Contexts are "
        "stored in\n~/.config/cofre/contexts.yaml, which must be readable only "
        "by its owner.\nCOFRE_CONTEXTS names another file.\n\n  context set "
        "prod --endpoints "
        "https://192.0.2.1:2379 --cacert ca.pem --user ann\n  context use "
        "prod\n  --context prod get app/color\n\nThe current context is used "
        "unless a flag or an environment variable specifies\nendpoints.",
    .group = "Utility commands",
    .parent = &cli_root,
    .children = (const struct cli_command *const[]){
        CLI_COMMAND(
            &cli_context, "set", "<name> --endpoints <list> [options]",
            "Saves the given connection flags; an empty value removes a flag",
            NULL, context_run_set),
        CLI_COMMAND(&cli_context, "use", "<name>", "Sets the current context",
                    NULL, context_run_use),
        CLI_COMMAND(&cli_context, "list", NULL,
                    "Lists the contexts; * marks the current one", NULL,
                    context_run_list),
        CLI_COMMAND(&cli_context, "remove", "<name>", "Removes a context", NULL,
                    context_run_remove),
        NULL}};
