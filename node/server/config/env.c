/* Environment variables: ETCD_DATA_DIR sets --data-dir, and so on. */
#include <ctype.h>
#include <stdlib.h>

#include "base/log.h"
#include "base/mem.h"
#include "internal.h"

extern char **environ;

static const char prefix[] = "ETCD_";

static const struct flag *config_env_find_flag(const char *variable,
                                               size_t size)
{
    char name[128];
    if (size >= sizeof name) {
        return NULL;
    }
    for (size_t i = 0; i < size; i++) {
        name[i] = variable[i] == '_'
                      ? '-'
                      : (char)tolower((unsigned char)variable[i]);
        if (islower((unsigned char)variable[i])) {
            return NULL;
        }
    }
    return flag_find(name, size);
}

/* Removes quotes around a value: env files that no shell reads, as for `docker
 * --env-file`, keep them. */
static char *config_env_unquote(const char *name, const char *value)
{
    size_t size = strlen(value);
    bool is_quoted = size >= 2 && (value[0] == '"' || value[0] == '\'') &&
                     value[size - 1] == value[0];
    if (!is_quoted) {
        return mem_strdup(value);
    }
    log_warn("ignoring the quotes around the value of an environment variable",
             LOG_STR("variable-name", name));
    return mem_printf("%.*s", (int)size - 2, value + 1);
}

static int config_env_use(struct config *c, const struct flag *f,
                          const char *name, const char *value, struct buf *why)
{
    struct buf reason = BUF_INIT(CONFIG_WHY_MAX);
    char *shown = flag_shown_value(f, value);
    int err = flag_set(c, f, value, &reason);
    if (err) {
        buf_printf(why, "invalid value \"%s\" for %s: %.*s", shown, name,
                   (int)reason.size, (const char *)reason.data);
    } else {
        c->origins[f - flag_table] = CONFIG_FROM_ENV;
        log_info("recognized and used environment variable",
                 LOG_STR("variable-name", name),
                 LOG_STR("variable-value", shown));
    }
    free(shown);
    buf_release(&reason);
    return err;
}

static int config_env_read_variable(struct config *c, const char *entry,
                                    struct buf *why)
{
    const char *eq = strchr(entry, '=');
    if (eq == NULL) {
        return 0;
    }
    size_t size = (size_t)(eq - entry), skip = sizeof prefix - 1;
    const struct flag *f = config_env_find_flag(entry + skip, size - skip);
    char *name = mem_printf("%.*s", (int)size, entry);
    int err = 0;
    if (strcmp(name, "ETCD_VERSION") == 0) {
        log_warn("cannot set special environment variable",
                 LOG_STR("key", name), LOG_STR("value", eq + 1));
    } else if (f == NULL) {
        if (strcmp(name, "ETCD_UNSUPPORTED_ARCH") != 0) {
            log_warn("unrecognized environment variable",
                     LOG_STR("environment-variable", name));
        }
    } else if (eq[1] == '\0') {
        /* Compose files pass a setting that is not set as an empty one. */
    } else if (c->origins[f - flag_table] == CONFIG_FROM_FLAG) {
        log_fatal("conflicting environment variable is shadowed by "
                  "corresponding command-line flag (either unset "
                  "environment variable or disable flag))",
                  LOG_STR("environment-variable", name));
    } else {
        char *value = config_env_unquote(name, eq + 1);
        err = config_env_use(c, f, name, value, why);
        err = err && flag_forgive(f, name, why) ? 0 : err;
        free(value);
    }
    free(name);
    return err;
}

char *config_variable(const char *name)
{
    const char *value = getenv(name);
    return value && value[0] ? config_env_unquote(name, value) : NULL;
}

int config_read_environment(struct config *c, struct buf *why)
{
    for (char **e = environ; *e; e++) {
        if (strncmp(*e, prefix, sizeof prefix - 1) == 0) {
            int err = config_env_read_variable(c, *e, why);
            if (err) {
                return err;
            }
        }
    }
    return 0;
}
