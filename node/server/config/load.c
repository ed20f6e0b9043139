/*
 * Loads the configuration for main(): from the configuration file alone if
 * there is one, else from flags and ETCD_* variables.
 */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "internal.h"

/* Old flags of etcd, which are accepted and ignored without a warning. */
static const char *const silent_flags[] = {
    "cluster-active-size",
    "cluster-remove-delay",
    "cluster-sync-interval",
    "config",
    "force",
    "max-result-buffer",
    "max-retry-attempts",
    "peer-heartbeat-interval",
    "peer-election-timeout",
    "retry-interval",
    "snapshot",
    "v",
    "vv",
    "test.coverprofile",
    "test.outputdir",
};

void config_set_defaults(struct config *c)
{
    struct buf why = BUF_INIT(CONFIG_WHY_MAX);
    for (size_t i = 0; i < flag_count; i++) {
        if (flag_table[i].use != FLAG_RENAMED) {
            flag_set(c, &flag_table[i], flag_table[i].fallback, &why);
        }
        if (flag_table[i].type == FLAG_URLS) {
            struct url_list *l = (void *)((char *)c + flag_table[i].offset);
            l->is_default = true;
        }
    }
    buf_release(&why);
}

void config_release(struct config *c)
{
    for (size_t i = 0; i < flag_count; i++) {
        void *field = (char *)c + flag_table[i].offset;
        if (flag_table[i].use == FLAG_RENAMED) {
            continue;
        }
        if (flag_table[i].type == FLAG_URLS) {
            url_list_release(field);
        } else if (flag_table[i].type == FLAG_STRING ||
                   flag_table[i].type == FLAG_STATE) {
            free(*(char **)field);
            *(char **)field = NULL;
        }
    }
    free(c->shown_arguments);
    c->shown_arguments = NULL;
}

/* Prints `text`, which it frees, and the usage. */
static int config_load_usage_error(int *ret_status, char *text)
{
    char *shown = config_without_logins(text);
    fprintf(stderr, "%s\n", shown);
    free(shown);
    free(text);
    flag_print_usage(STDERR_FILENO);
    *ret_status = 2;
    return ERR_INVALID;
}

static bool config_load_is_silent(const char *name, size_t size)
{
    for (size_t i = 0; i < sizeof silent_flags / sizeof *silent_flags; i++) {
        if (strlen(silent_flags[i]) == size &&
            memcmp(silent_flags[i], name, size) == 0) {
            return true;
        }
    }
    return false;
}

/* One argument, -x or --x, with its value behind '=' or in the next one. */
static int config_load_parse_flag(struct config *c, char **argv, int argc,
                                  int *at, int *ret_status)
{
    const char *arg = argv[*at] + (argv[*at][1] == '-' ? 2 : 1);
    const char *eq = strchr(arg, '=');
    size_t size = eq ? (size_t)(eq - arg) : strlen(arg);
    char *name = mem_printf("%.*s", (int)size, arg);
    const struct flag *f = flag_find(arg, size);
    int err = 0;
    if (f == NULL && (strcmp(name, "h") == 0 || strcmp(name, "help") == 0)) {
        flag_print_help(STDOUT_FILENO);
        *ret_status = 0;
        err = ERR_CANCELED;
    } else if (f == NULL && config_load_is_silent(arg, size)) {
        err = 0;
    } else if (f == NULL) {
        err = config_load_usage_error(
            ret_status, mem_printf("flag provided but not defined: -%s", name));
    } else {
        const char *value = eq ? eq + 1 : NULL;
        if (value == NULL && f->type == FLAG_BOOL) {
            value = "true";
        } else if (value == NULL && *at + 1 < argc) {
            value = argv[++*at];
        }
        struct buf why = BUF_INIT(CONFIG_WHY_MAX);
        if (value == NULL) {
            err = config_load_usage_error(
                ret_status, mem_printf("flag needs an argument: -%s", name));
        } else if (flag_set(c, f, value, &why) != 0) {
            const char *what = f->type == FLAG_BOOL ? "boolean value" : "value";
            const char *where = f->type == FLAG_BOOL ? "" : "flag ";
            char *shown = flag_shown_value(f, value);
            err = config_load_usage_error(
                ret_status,
                mem_printf("invalid %s \"%s\" for %s-%s: %.*s", what, shown,
                           where, name, (int)why.size, (const char *)why.data));
            free(shown);
        } else {
            c->origins[f - flag_table] = CONFIG_FROM_FLAG;
        }
        buf_release(&why);
    }
    free(name);
    return err;
}

/* Parses all flags, and prints errors. *ret_word: the first argument that is
 * not a flag, if any. */
static int config_load_parse_arguments(struct config *c, int argc, char **argv,
                                       const char **ret_word, int *ret_status)
{
    for (int i = 1; i < argc; i++) {
        if (strcmp(argv[i], "--") == 0) {
            *ret_word = i + 1 < argc ? argv[i + 1] : NULL;
            return 0;
        }
        if (argv[i][0] != '-' || argv[i][1] == '\0') {
            *ret_word = argv[i];
            return 0;
        }
        int err = config_load_parse_flag(c, argv, argc, &i, ret_status);
        if (err) {
            return err;
        }
    }
    return 0;
}

/* The first two are etcd's texts, because users' scripts look for them. */
static const char *const deprecations[][2] = {
    {"max-snapshots",
     "--max-snapshots is deprecated in 3.6 and will be decommissioned in 3.8."},
    {"v2-deprecation",
     "--v2-deprecation is deprecated and scheduled for removal in v3.8. The "
     "default value is enforced, ignoring user input."},
    {"enable-v2", "--enable-v2 has no effect: cofre serves only the v3 API"},
    {"experimental-enable-v2v3",
     "--experimental-enable-v2v3 has no effect: cofre serves only the v3 API"},
};

/* The caller frees the text. */
static char *config_load_warning(const struct flag *f)
{
    if (f->use == FLAG_RENAMED && flag_successor(f)->use == FLAG_WORKS) {
        return mem_printf("--%s is deprecated; %s", f->name, f->help);
    }
    for (size_t i = 0; i < sizeof deprecations / sizeof *deprecations; i++) {
        if (strcmp(f->name, deprecations[i][0]) == 0) {
            return mem_strdup(deprecations[i][1]);
        }
    }
    return mem_printf("--%s has no effect in cofre", f->name);
}

static void config_load_warn(const struct config *c)
{
    for (size_t i = 0; i < flag_count; i++) {
        if (flag_is_obsolete(&flag_table[i]) &&
            c->origins[i] != CONFIG_FROM_DEFAULT) {
            char *text = config_load_warning(&flag_table[i]);
            log_warn(text);
            free(text);
        }
    }
}

static enum config_origin config_load_origin(const struct config *c,
                                             const char *flag)
{
    return c->origins[flag_find(flag, strlen(flag)) - flag_table];
}

static void config_load_note_origins(struct config *c)
{
    /* Listen URLs from a file do not require advertised URLs, as in etcd. */
    enum config_origin listen = config_load_origin(c, "listen-client-urls");
    c->listen_client_given =
        listen != CONFIG_FROM_DEFAULT && listen != CONFIG_FROM_FILE;
    c->advertise_client_given =
        config_load_origin(c, "advertise-client-urls") != CONFIG_FROM_DEFAULT;
    c->quota_given =
        config_load_origin(c, "quota-backend-bytes") != CONFIG_FROM_DEFAULT;
    c->timing_given =
        config_load_origin(c, "heartbeat-interval") != CONFIG_FROM_DEFAULT ||
        config_load_origin(c, "election-timeout") != CONFIG_FROM_DEFAULT;
}

/* Removes trailing slashes, since paths are made by appending "/name". */
static void config_load_trim_slashes(char *path)
{
    size_t size = strlen(path);
    while (size > 1 && path[size - 1] == '/') {
        path[--size] = '\0';
    }
}

char *config_own_entry(const struct config *c)
{
    struct buf entry = BUF_INIT(SIZE_MAX);
    const struct url_list *own = &c->initial_advertise_peer_urls;
    for (uint32_t i = 0; i < own->count; i++) {
        buf_printf(&entry, "%s%s=%s", i ? "," : "", c->name, own->urls[i]);
    }
    return buf_detach_text(&entry);
}

/* Derives the data directory and --initial-cluster from the name if they are
 * not set. */
static void config_load_derive(struct config *c)
{
    config_load_trim_slashes(c->data_dir);
    config_load_trim_slashes(c->wal_dir);
    if (c->data_dir[0] == '\0') {
        free(c->data_dir);
        c->data_dir = mem_printf("%s.etcd", c->name);
        log_warn("'data-dir' was empty; using default",
                 LOG_STR("data-dir", c->data_dir));
    }
    if (c->initial_cluster[0] == '\0' && !c->finds_members) {
        free(c->initial_cluster);
        c->initial_cluster = config_own_entry(c);
    }
}

/* A configuration file replaces all flags and variables, except --auth-file,
 * without which the node would serve everyone. */
static int config_load_read_sources(struct config *c, struct buf *why)
{
    char *path = c->config_file[0] ? mem_strdup(c->config_file)
                                   : config_variable("ETCD_CONFIG_FILE");
    if (path == NULL) {
        return config_read_environment(c, why);
    }
    char *auth_file = c->auth_file[0] ? mem_strdup(c->auth_file)
                                      : config_variable("ETCD_AUTH_FILE");
    config_release(c);
    *c = (struct config){.has_file = true};
    config_set_defaults(c);
    int err = config_read_file(c, path, why);
    if (auth_file && !c->auth_file[0]) {
        text_replace(&c->auth_file, auth_file);
    } else {
        free(auth_file);
    }
    free(path);
    return err;
}

static enum config_action config_load_as(bool is_dry_run, int argc, char **argv,
                                         struct config *c, int *ret_status)
{
    *c = (struct config){0};
    if (argc > 1 && strcmp(argv[1], "--print-variables") == 0) {
        *ret_status = config_print_variables(argc - 2, argv + 2);
        return CONFIG_EXIT;
    }
    config_set_defaults(c);
    const char *word = NULL;
    int err = config_load_parse_arguments(c, argc, argv, &word, ret_status);
    if (err == 0 && c->version) {
        config_print_version();
        *ret_status = 0;
        err = ERR_CANCELED;
    }
    if (err) {
        return CONFIG_EXIT;
    }
    struct buf why = BUF_INIT(CONFIG_WHY_MAX);
    if (word) {
        buf_printf(&why, "\"%s\" is not a valid flag", word);
        for (const struct config_feature *f = config_features; f->name; f++) {
            if (!f->is_built) {
                buf_append_str(&why, " or a command in this build, which omits "
                                     "some features; see --version");
                break;
            }
        }
        err = ERR_INVALID;
    } else {
        err = config_load_read_sources(c, &why);
    }
    config_load_note_origins(c);
    c->is_dry_run = is_dry_run;
    if (err == 0 && !is_dry_run) {
        err = config_open_log(c, &why);
    }
    c->shown_arguments = config_shown_arguments(argc, argv);
    log_info("Running: ", LOG_RAW("args", c->shown_arguments));
    if (err == 0) {
        err = config_verify(c, &why);
    }
    if (err == 0) {
        config_load_warn(c);
        config_load_derive(c);
    } else {
        char *shown = config_without_logins(buf_text(&why));
        log_warn("failed to verify flags", LOG_STR("error", shown));
        free(shown);
        *ret_status = 1;
    }
    buf_release(&why);
    return err ? CONFIG_EXIT : CONFIG_RUN;
}

enum config_action config_load(int argc, char **argv, struct config *c,
                               int *ret_status)
{
    return config_load_as(false, argc, argv, c, ret_status);
}

enum config_action config_load_dry_run(int argc, char **argv, struct config *c,
                                       int *ret_status)
{
    return config_load_as(true, argc, argv, c, ret_status);
}
