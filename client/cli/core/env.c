/* Global flags from the environment: COFRECTL_<FLAG> and ETCDCTL_<FLAG>. */
#include <ctype.h>
#include <stdlib.h>

#include "base/log.h"
#include "base/mem.h"
#include "cli/cli.h"

extern char **environ;

const struct pflag cli_global_flags[] = {
    {"context", PFLAG_STRING, "",
     "use the flags saved under this name by \"context set\""},
    {"auth-jwt-token", PFLAG_STRING, "",
     "authentication token to use instead of --user"},
    {"cacert", PFLAG_STRING, "", "CA bundle for verifying server certificates"},
    {"cert", PFLAG_STRING, "", "TLS client certificate file"},
    {"command-timeout", PFLAG_DURATION, "5s",
     "timeout for short-running commands, excluding the time to connect"},
    {"debug", PFLAG_BOOL, "false", "write debug logs to standard error"},
    {"dial-timeout", PFLAG_DURATION, "2s",
     "timeout for establishing a connection"},
    {"discovery-srv", PFLAG_STRING, "",
     "domain to query for SRV records that list the endpoints", 'd'},
    {"discovery-srv-name", PFLAG_STRING, "",
     "service name suffix for SRV discovery"},
    {"endpoints", PFLAG_LIST, "127.0.0.1:2379",
     "comma-separated list of servers (host:port)"},
    {"hex", PFLAG_BOOL, "false", "print byte strings in hexadecimal"},
    {"insecure-discovery", PFLAG_BOOL, "true",
     "accept SRV records for endpoints without TLS"},
    {"insecure-skip-tls-verify", PFLAG_BOOL, "false",
     "skip verification of the server's certificate (for testing only)"},
    {"insecure-transport", PFLAG_BOOL, "true", "connect without TLS"},
    {"keepalive-time", PFLAG_DURATION, "2s",
     "idle time after which a keepalive probe is sent"},
    {"keepalive-timeout", PFLAG_DURATION, "6s",
     "timeout for the response to a keepalive probe"},
    {"key", PFLAG_STRING, "", "TLS client key file"},
    {"max-recv-bytes", PFLAG_INT, "0",
     "maximum response size in bytes (0: 2 GiB)"},
    {"max-request-bytes", PFLAG_INT, "0",
     "maximum request size in bytes (0: 2 MiB)"},
    {"password", PFLAG_STRING, "",
     "password; if set, --user is only the user name"},
    {"user", PFLAG_STRING, "",
     "name[:password]; prompts for the password if it is omitted"},
    {"write-out", PFLAG_STRING, "simple",
     "output format (fields, json, protobuf, simple, table)", 'w'},
    {NULL}};

enum { NAME_SIZE_MAX = 128 };
static const char *const prefixes[] = {"COFRECTL_", "ETCDCTL_"};

static void env_variable(const char *prefix, const char *flag,
                         char ret_name[NAME_SIZE_MAX])
{
    size_t n = strlen(prefix);
    memcpy(ret_name, prefix, n);
    for (; *flag && n + 1 < NAME_SIZE_MAX; flag++) {
        ret_name[n++] =
            *flag == '-' ? '_' : (char)toupper((unsigned char)*flag);
    }
    ret_name[n] = 0;
}

const char *cli_env_get(const char *name)
{
    char full[NAME_SIZE_MAX];
    for (size_t i = 0; i < 2; i++) {
        env_variable(prefixes[i], name, full);
        if (getenv(full)) {
            return getenv(full);
        }
    }
    return NULL;
}

static void env_apply_one(struct cli *x, const struct pflag *flag)
{
    struct pflag_value *v = pflag_find(&x->flags, flag->name);
    bool set = false;
    for (size_t i = 0; i < 2; i++) {
        char full[NAME_SIZE_MAX];
        env_variable(prefixes[i], flag->name, full);
        const char *text = getenv(full);
        if (!text) {
            continue;
        }
        if (v->given && !cli_emulates_etcd(x)) {
            return; /* the command line takes precedence */
        }
        if (v->given) {
            log_fatal("conflicting environment variable is shadowed by "
                      "corresponding command-line flag (either unset "
                      "environment variable or disable flag))",
                      LOG_STR("environment-variable", full));
        }
        if (set || *text == 0) {
            continue;
        }
        const char *error = cli_flag_set(x, v, text);
        v->given = false;
        if (error) {
            log_warn("ignoring environment variable with an invalid value",
                     LOG_STR("environment-variable", full),
                     LOG_STR("error", error));
        }
        set = true;
    }
}

static bool env_is_known(const struct cli *x, const char *variable_text,
                         const char *prefix)
{
    static const char *const more[] = {"watch-key", "watch-range-end", "api"};
    /* ETCDCTL_API=3 is in many scripts. An etcdctl warns of it. */
    size_t count = sizeof more / sizeof *more - cli_emulates_etcd(x);
    char full[NAME_SIZE_MAX];
    size_t size = strcspn(variable_text, "=");
    for (const struct pflag *f = x->global; f->name; f++) {
        env_variable(prefix, f->name, full);
        if (strlen(full) == size && strncmp(full, variable_text, size) == 0) {
            return true;
        }
    }
    for (size_t i = 0; i < count; i++) {
        env_variable(prefix, more[i], full);
        if (strlen(full) == size && strncmp(full, variable_text, size) == 0) {
            return true;
        }
    }
    return false;
}

void cli_env_apply(struct cli *x)
{
    for (const struct pflag *f = x->global; f->name; f++) {
        env_apply_one(x, f);
    }
    for (char **e = environ; *e; e++) {
        for (size_t i = 0; i < 2; i++) {
            if (strncmp(*e, prefixes[i], strlen(prefixes[i])) == 0 &&
                !env_is_known(x, *e, prefixes[i])) {
                log_warn("unrecognized environment variable",
                         LOG_STR("environment-variable", *e));
            }
        }
    }
}
