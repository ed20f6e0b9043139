/* Sets the log's outputs, level and format. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/err.h"
#include "base/journal.h"
#include "base/log.h"
#include "base/mem.h"
#include "internal.h"
#include "logfile/logfile.h"

/* The entries of --log-outputs without duplicates. */
struct output_names {
    const char *items[LOG_OUTPUTS_MAX];
    int count;
};

static const char journal[] = "systemd/journal";

static bool config_log_is_file(const char *name)
{
    return strcmp(name, "default") != 0 && strcmp(name, "stderr") != 0 &&
           strcmp(name, "stdout") != 0 && strcmp(name, journal) != 0;
}

static void config_log_append(void *file, struct slice line)
{
    int number = errno;
    logfile_write(file, line); /* a failure cannot be logged anywhere */
    errno = number;
}

/* 0 or an errno. */
static int config_log_open_file(const char *name,
                                const struct logfile_rules *rules,
                                struct log_output *ret)
{
    struct stat st;
    if (stat(name, &st) == 0 && !S_ISREG(st.st_mode)) {
        /* Pipes and devices are neither rotated nor reopened. */
        ret->fd = open(name, O_WRONLY | O_APPEND | O_CLOEXEC);
        return ret->fd < 0 ? errno : 0;
    }
    struct logfile *file = logfile_new(name, rules);
    int number = logfile_open(file);
    if (number) {
        logfile_free(file);
        return number;
    }
    logfile_catch_hangup();
    *ret = (struct log_output){.write = config_log_append, .ctx = file};
    return 0;
}

static int config_log_open_output(const char *name, bool is_only,
                                  const struct logfile_rules *rules,
                                  struct log_output *ret, struct buf *why)
{
    *ret = (struct log_output){.fd = STDERR_FILENO};
    if (strcmp(name, "stderr") == 0 || strcmp(name, "default") == 0) {
        if (!is_only && name[0] == 'd') {
            buf_append_str(
                why, "multi logoutput for \"default\" is not supported yet");
            return ERR_INVALID;
        }
        return 0;
    }
    if (strcmp(name, "stdout") == 0) {
        ret->fd = STDOUT_FILENO;
        return 0;
    }
    if (strcmp(name, journal) == 0) {
        int number = journal_open(ret);
        if (number) {
            log_warn("the journal is not available; logging to standard error "
                     "until it is",
                     LOG_STR("path", JOURNAL_SOCKET),
                     LOG_STR("error", strerror(number)));
        }
        return 0;
    }
    int number = config_log_open_file(name, rules, ret);
    if (number) {
        buf_printf(why, "open sink \"%s\": open %s: %s", name, name,
                   number == ENOENT ? "no such file or directory"
                                    : strerror(number));
        return ERR_IO;
    }
    return 0;
}

static bool config_log_is_among(const char *name, const struct output_names *n)
{
    for (int i = 0; i < n->count; i++) {
        if (strcmp(n->items[i], name) == 0) {
            return true;
        }
    }
    return false;
}

/* Splits `list` in place; the names point into it. */
static int config_log_split(char *list, struct output_names *ret,
                            struct buf *why)
{
    ret->count = 0;
    for (char *name; (name = strsep(&list, ",")) != NULL;) {
        name = config_trim(name);
        if (name[0] == '\0' || config_log_is_among(name, ret)) {
            continue;
        }
        if (ret->count == LOG_OUTPUTS_MAX) {
            buf_printf(why, "more than %d log outputs", LOG_OUTPUTS_MAX);
            return ERR_INVALID;
        }
        ret->items[ret->count++] = name;
    }
    return 0;
}

/* Rotation requires a single file; standard output and error may be used
 * besides. */
static int config_log_read_rotation(const struct config *c,
                                    const struct output_names *n,
                                    struct logfile_rules *ret, struct buf *why)
{
    int files = 0;
    *ret = (struct logfile_rules){0};
    if (!c->enable_log_rotation) {
        return 0;
    }
    for (int i = 0; i < n->count; i++) {
        files += config_log_is_file(n->items[i]);
    }
    if (files > 1 || (files == 0 && n->count <= 1)) {
        buf_append_str(why, "--log-outputs requires a single file path when "
                            "--log-rotate-config-json is defined");
        return ERR_INVALID;
    }
    return logfile_rules_parse(c->log_rotation_config_json, ret, why);
}

static int config_log_open_outputs(const struct config *c,
                                   struct output_names *n,
                                   struct log_output outputs[LOG_OUTPUTS_MAX],
                                   struct buf *why)
{
    static const char nowhere[] = "/dev/null";
    struct logfile_rules rules;
    int err = config_log_read_rotation(c, n, &rules, why);
    if (config_log_is_among(nowhere,
                            n)) { /* disables all other outputs, as in etcd */
        *n = (struct output_names){{nowhere}, 1};
    }
    for (int i = 0; err == 0 && i < n->count; i++) {
        err = config_log_open_output(n->items[i], n->count == 1, &rules,
                                     &outputs[i], why);
    }
    return err;
}

static int config_log_set_level(const struct config *c, struct buf *why)
{
    log_setup(LOG_LEVEL_INFO,
              strcmp(c->log_format, "console") == 0 ? LOG_CONSOLE : LOG_JSON,
              STDERR_FILENO);
    return log_set_level(c->log_level, why);
}

int config_open_log(struct config *c, struct buf *why)
{
    char *list = mem_strdup(c->log_outputs);
    struct log_output outputs[LOG_OUTPUTS_MAX] = {{0}};
    struct output_names output_names;
    int err = config_log_split(list, &output_names, why);
    err = err ? err : config_log_open_outputs(c, &output_names, outputs, why);
    err = err ? err : config_log_set_level(c, why);
    if (err == 0 && output_names.count) {
        log_set_outputs(outputs, output_names.count);
    }
    for (int i = 0; i < output_names.count; i++) {
        c->has_log_file |= config_log_is_file(output_names.items[i]);
    }
    free(list);
    return err;
}
