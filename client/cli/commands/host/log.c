/*
 * cofrectl log: writes a log line for the script cofre-start in the format of
 * the node that it starts. Format, level and output are those of the node's
 * configuration.
 */
#include <stdlib.h>
#include <unistd.h>

#include "base/log.h"
#include "cli/cli.h"

static const char *log_node_setting(const char *name)
{
    const char *value = getenv(name);
    return value ? value : "";
}

static void log_run_log(struct cli *x, int argc, char **argv)
{
    enum log_level level, least = LOG_LEVEL_INFO;
    if (argc != 2 || log_level_parse(argv[0], &level) != 0) {
        cli_refuse_usage(x, "log requires a level and a message");
    }
    const struct log_field name =
        LOG_STR("name", log_node_setting("ETCD_NAME"));
    bool is_console =
        strcmp(log_node_setting("ETCD_LOG_FORMAT"), "console") == 0;
    /* An invalid level is ignored: the node itself will report it. */
    log_level_parse(log_node_setting("ETCD_LOG_LEVEL"), &least);
    log_setup(least, is_console ? LOG_CONSOLE : LOG_JSON,
              strcmp(log_node_setting("ETCD_LOG_OUTPUTS"), "stdout") == 0
                  ? STDOUT_FILENO
                  : STDERR_FILENO);
    if (level >= log_level_general) {
        log_write(level, NULL, "init/start.sh", 0, argv[1], &name,
                  name.text.size > 0);
    }
}

/* Only for scripts: help does not list commands without a group. */
const struct cli_command cli_log = {
    .name = "log",
    .arguments = "<level> <text>",
    .summary = "Writes a log line in the same format as a node",
    .group = "",
    .parent = &cli_root,
    .run = log_run_log,
};
