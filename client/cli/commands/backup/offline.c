/* etcdutl defrag and migrate, which open the data directory of a member that is
 * stopped. */
#include "base/err.h"
#include "base/log.h"
#include "base/version.h"
#include "cli/cli.h"
#include "restore/restore.h"

static const struct pflag defrag_flags[] = {
    {"data-dir", PFLAG_STRING, "",
     "data directory of a stopped member (required)"},
    {NULL}};

static const struct pflag migrate_flags[] = {
    {"data-dir", PFLAG_STRING, "",
     "data directory of a stopped member (required)"},
    {"force", PFLAG_BOOL, "false",
     "has no effect, because there is only one storage version"},
    {"target-version", PFLAG_STRING, "",
     "target storage version, such as " ETCD_SERIES " (required)"},
    {NULL}};

static void require_flags(struct cli *x, const struct pflag *flags)
{
    struct buf missing = BUF_INIT(1024);
    for (; flags->name; flags++) {
        if (flags->kind == PFLAG_STRING &&
            !pflag_given(&x->flags, flags->name)) {
            buf_printf(&missing, "%s\"%s\"", missing.size ? ", " : "",
                       flags->name);
        }
    }
    if (missing.size) {
        cli_refuse_usage(x, "required flag(s) %.*s not set", (int)missing.size,
                         (const char *)missing.data);
    }
    buf_release(&missing);
}

static uint64_t wait_ms(struct cli *x)
{
    return (uint64_t)(pflag_int(&x->flags, "timeout") + 999999) / 1000000;
}

void cli_defrag_offline(struct cli *x, uint64_t lock_wait_ms)
{
    struct restore_sizes sizes;
    cli_begin_local(x, CLI_TEXT_ONLY);
    const char *dir = pflag_text(&x->flags, "data-dir");
    if (restore_use_directory(dir, lock_wait_ms, &sizes) != 0) {
        cli_exit(CLI_EXIT_ERROR, "Failed to defragment etcd data[%s] (%s)", dir,
                 restore_error_text());
    }
    if (sizes.is_converted) {
        log_warn("the store now has format 4, which earlier versions of cofre "
                 "cannot open; see \"Downgrade\" in docs/guides/upgrading.md");
    }
    log_info("finished defragmenting directory", LOG_STR("path", dir),
             LOG_UINT("previous-db-size-bytes", sizes.before),
             LOG_UINT("current-db-size-bytes", sizes.after));
}

static void run_defrag(struct cli *x, int argc, char **argv)
{
    require_flags(x, defrag_flags);
    cli_defrag_offline(x, wait_ms(x));
}

/* Parses the target version "X.Y". */
static void offline_read_version(const char *text, unsigned *ret_major,
                                 unsigned *ret_minor)
{
    char behind;
    if (sscanf(text, "%3u.%3u%c", ret_major, ret_minor, &behind) != 2 ||
        strspn(text, "0123456789.") != strlen(text)) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "wrong target version format, expected \"X.Y\", got \"%s\"",
                 text);
    }
    if (*ret_major < 3 || (*ret_major == 3 && *ret_minor < 5)) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "target version \"%s\" not supported. Minimal \"3.5\"", text);
    }
}

static void run_migrate(struct cli *x, int argc, char **argv)
{
    unsigned major, minor;
    require_flags(x, migrate_flags);
    cli_begin_local(x, CLI_TEXT_ONLY);
    const char *version = pflag_text(&x->flags, "target-version");
    offline_read_version(version, &major, &minor);
    if (restore_use_directory(pflag_text(&x->flags, "data-dir"), wait_ms(x),
                              NULL) != 0) {
        cli_exit(CLI_EXIT_ERROR, "%s", restore_error_text());
    }
    if (strcmp(version, ETCD_SERIES) != 0) {
        cli_exit(CLI_EXIT_ERROR,
                 "cannot create migration plan: version \"%u.%u.0\" is not "
                 "supported: cofre supports storage version " ETCD_SERIES
                 " only",
                 major, minor);
    }
    log_info("storage version up-to-date",
             LOG_STR("storage-version", ETCD_SERIES));
}

const struct cli_command cli_utl_defrag = {
    .name = "defrag",
    .summary = "Defragments the store in a data directory",
    .group = "Cluster maintenance commands",
    .flags = defrag_flags,
    .parent = &cli_utl_root,
    .run = run_defrag,
};

const struct cli_command cli_utl_migrate = {
    .name = "migrate",
    .summary = "Converts a data directory to another storage version",
    .group = "Cluster maintenance commands",
    .flags = migrate_flags,
    .parent = &cli_utl_root,
    .run = run_migrate,
};
