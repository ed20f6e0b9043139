/* Writes the lines of the log, as JSON or for a console. */
#include "log.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "buf.h"
#include "clock.h"
#include "err.h"
#include "log_writer.h"
#include "mem.h"
#include "text.h"

enum { LINE_MAX_BYTES = 64 << 10, SITES_MAX = 127 };

_Atomic enum log_level log_level_least = LOG_LEVEL_INFO;
_Atomic enum log_level log_level_general = LOG_LEVEL_INFO;
/* The names of all components, separated by blanks. */
static const char log_components[] = COFRE_COMPONENTS;
/* The components that are named come from log_find_component(); NULL ends the
 * list. */
static const char *_Atomic log_named[LOG_COMPONENTS_MAX + 1];
static enum log_style chosen_style;
static struct log_output log_outputs[LOG_OUTPUTS_MAX] = {{.fd = STDERR_FILENO}};
static int log_output_count = 1;

static const char *const level_words[] = {"debug", "info",  "warn",
                                          "error", "panic", "fatal"};

void log_setup(enum log_level least, enum log_style style, int fd)
{
    log_level_least = log_level_general = least;
    log_named[0] = NULL;
    chosen_style = style;
    log_set_outputs(&(struct log_output){.fd = fd}, 1);
}

void log_set_outputs(const struct log_output *outputs, int count)
{
    memcpy(log_outputs, outputs, (size_t)count * sizeof *outputs);
    log_output_count = count;
}

int log_level_parse(const char *word, enum log_level *ret_level)
{
    for (int i = 0; i <= LOG_LEVEL_FATAL; i++) {
        if (strcasecmp(word, level_words[i]) == 0) {
            *ret_level = (enum log_level)i;
            return 0;
        }
    }
    if (strcasecmp(word, "warning") == 0) {
        *ret_level = LOG_LEVEL_WARN;
        return 0;
    }
    if (strcasecmp(word, "dpanic") == 0) {
        *ret_level = LOG_LEVEL_PANIC;
        return 0;
    }
    return ERR_INVALID;
}

enum log_level log_level_of_line(struct slice line)
{
    /* The level is the first value in JSON, and follows the time on a console.
     */
    const uint8_t *before =
        memchr(line.data, chosen_style == LOG_JSON ? ':' : '\t', line.size);
    struct slice rest =
        before ? slice_from(line, (size_t)(before - line.data) + 1 +
                                      (chosen_style == LOG_JSON))
               : line;
    for (int i = 0; i <= LOG_LEVEL_FATAL; i++) {
        if (slice_starts(rest, slice_str(level_words[i]))) {
            return (enum log_level)i;
        }
    }
    return LOG_LEVEL_INFO;
}

/* The new name of a component, up to a blank; NULL: it was not renamed. */
static const char *log_present_name(const char *name)
{
    static const char renamed[] = " " COFRE_FORMER_COMPONENTS;
    char *old = mem_printf(" %s=", name);
    const char *found = strstr(renamed, old);
    free(old);
    return found ? strchr(found, '=') + 1 : NULL;
}

/* Returns the name in static memory, up to a blank; NULL: there is no such
 * component. */
static const char *log_find_component(const char *name)
{
    size_t size = strlen(name);
    for (const char *p = log_components; (p = strstr(p, name)) != NULL;
         p += size) {
        if ((p == log_components || p[-1] == ' ') &&
            (p[size] == ' ' || p[size] == '\0')) {
            return p;
        }
    }
    return log_present_name(name);
}

/* `list` is changed. `ret_named` must be all NULL. */
static int log_parse_components(char *list, const char **ret_named,
                                struct buf *why)
{
    int count = 0;
    for (char *name; (name = strsep(&list, ", ")) != NULL;) {
        if (name[0] == '\0') {
            continue;
        }
        if (count == LOG_COMPONENTS_MAX) {
            buf_printf(why, "the log level specifies more than %d components",
                       LOG_COMPONENTS_MAX);
            return ERR_INVALID;
        }
        if ((ret_named[count++] = log_find_component(name)) == NULL) {
            buf_printf(
                why,
                "unknown log component \"%.32s\"; valid components are: %s",
                name, log_components);
            return ERR_INVALID;
        }
    }
    return 0;
}

int log_set_level(const char *text, struct buf *why)
{
    const char *named[LOG_COMPONENTS_MAX] = {NULL};
    enum log_level level = LOG_LEVEL_INFO;
    char *components = mem_strdup(text), *word = strsep(&components, ":");
    int err = word[0] ? log_level_parse(word, &level) : 0;
    if (err) {
        buf_printf(why, "unrecognized level: \"%.32s\"", word);
    } else {
        err = log_parse_components(components, named, why);
    }
    free(word);
    if (err) {
        return err;
    }
    for (int i = 0; i < LOG_COMPONENTS_MAX; i++) {
        log_named[i] = named[i];
    }
    log_level_general = named[0] ? LOG_LEVEL_INFO : level;
    log_level_least = level < log_level_general ? level : log_level_general;
    return 0;
}

void log_get_level(struct buf *out)
{
    const char *name;
    buf_append_str(out, level_words[log_level_least]);
    for (int i = 0; (name = log_named[i]) != NULL; i++) {
        buf_printf(out, "%c%.*s", i ? ',' : ':', (int)strcspn(name, " "), name);
    }
}

bool log_component_enabled(const char *file)
{
    const char *name;
    for (int i = 0; (name = log_named[i]) != NULL; i++) {
        char directory[32];
        snprintf(directory, sizeof directory, "/%.*s/", (int)strcspn(name, " "),
                 name);
        /* The features run as parts of the server. */
        if (strstr(file, directory) || (strcmp(directory, "/server/") == 0 &&
                                        strstr(file, "/features/"))) {
            return true;
        }
    }
    return false;
}

static void base_log_put_time(struct buf *b)
{
    struct timespec now;
    struct tm tm;
    char day[40], zone[8];
    clock_gettime(CLOCK_REALTIME, &now);
    localtime_r(&now.tv_sec, &tm);
    strftime(day, sizeof day, "%Y-%m-%dT%H:%M:%S", &tm);
    strftime(zone, sizeof zone, "%z", &tm);
    buf_printf(b, "%s.%06ld%s", day, now.tv_nsec / 1000,
               strcmp(zone, "+0000") == 0 ? "Z" : zone);
}

static void base_log_put_value(struct buf *b, const struct log_field *f)
{
    switch (f->kind) {
    case LOG_KIND_STR:
        text_json_string(b, f->text);
        break;
    case LOG_KIND_INT:
        buf_printf(b, "%" PRId64, f->number);
        break;
    case LOG_KIND_UINT:
        buf_printf(b, "%" PRIu64, (uint64_t)f->number);
        break;
    case LOG_KIND_ID:
        buf_printf(b, "\"%" PRIx64 "\"", (uint64_t)f->number);
        break;
    case LOG_KIND_BOOL:
        buf_append_str(b, f->number ? "true" : "false");
        break;
    case LOG_KIND_DURATION:
        buf_append_byte(b, '"');
        text_duration(b, f->number);
        buf_append_byte(b, '"');
        break;
    case LOG_KIND_RAW:
        buf_append_slice(b, f->text);
        break;
    }
}

/* The last directory and the file: "server/start.c:12". */
static void base_log_put_caller(struct buf *b, const char *file, int line)
{
    const char *start = file;
    int slashes = 0;
    for (const char *p = file + strlen(file); p > file && slashes < 2; p--) {
        if (p[-1] == '/' && ++slashes == 2) {
            start = p;
        }
    }
    buf_printf(b, "%s:%d", start, line);
}

static void put_json(struct buf *b, enum log_level level, const char *logger,
                     const char *file, int line, const char *msg,
                     const struct log_field *fields, int count)
{
    buf_printf(b, "{\"level\":\"%s\",\"ts\":\"", level_words[level]);
    base_log_put_time(b);
    buf_append_byte(b, '"');
    if (logger) {
        buf_printf(b, ",\"logger\":\"%s\"", logger);
    }
    buf_append_str(b, ",\"caller\":\"");
    base_log_put_caller(b, file, line);
    buf_append_str(b, "\",\"msg\":");
    text_json_string(b, slice_str(msg));
    for (int i = 0; i < count; i++) {
        buf_append_byte(b, ',');
        text_json_string(b, slice_str(fields[i].key));
        buf_append_byte(b, ':');
        base_log_put_value(b, &fields[i]);
    }
    buf_append_byte(b, '}');
}

static void put_console(struct buf *b, enum log_level level, const char *logger,
                        const char *file, int line, const char *msg,
                        const struct log_field *fields, int count)
{
    base_log_put_time(b);
    buf_printf(b, "\t%s\t", level_words[level]);
    if (logger) {
        buf_printf(b, "%s\t", logger);
    }
    base_log_put_caller(b, file, line);
    buf_printf(b, "\t%s", msg);
    for (int i = 0; i < count; i++) {
        buf_append_str(b, i == 0 ? "\t{" : ", ");
        text_json_string(b, slice_str(fields[i].key));
        buf_append_str(b, ": ");
        base_log_put_value(b, &fields[i]);
    }
    if (count) {
        buf_append_byte(b, '}');
    }
}

static void put_plain(struct buf *b, enum log_level level, const char *logger,
                      const char *file, int line, const char *msg,
                      const struct log_field *fields, int count)
{
    const char *word = level == LOG_LEVEL_WARN ? "warning" : level_words[level];
    buf_printf(b, "%c%s: %s", word[0] & ~0x20, word + 1, msg);
    for (int i = 0; i < count; i++) {
        buf_printf(b, "%s%s ", i == 0 ? " (" : ", ", fields[i].key);
        base_log_put_value(b, &fields[i]);
    }
    if (count) {
        buf_append_byte(b, ')');
    }
}

static void log_format(struct buf *b, enum log_level level, const char *logger,
                       const char *file, int line, const char *msg,
                       const struct log_field *fields, int count)
{
    (chosen_style == LOG_JSON ? put_json
     : chosen_style == LOG_CONSOLE
         ? put_console
         : put_plain)(b, level, logger, file, line, msg, fields, count);
    buf_append_byte(b, '\n');
}

/* Returns how often this line of the source has logged in the current second.
 * Lines that share a slot only reset each other's count. */
static uint32_t log_count_repeat(const char *file, int line)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    static struct log_site {
        const char *file;
        int line;
        uint32_t count;
        uint64_t second;
    } sites[SITES_MAX];
    uint64_t second = clock_rough_ms() / 1000;
    pthread_mutex_lock(&lock);
    struct log_site *s = &sites[((uintptr_t)file + (size_t)line) % SITES_MAX];
    if (s->file != file || s->line != line || s->second != second) {
        *s = (struct log_site){file, line, 0, second};
    }
    uint32_t count = ++s->count;
    pthread_mutex_unlock(&lock);
    return count;
}

void log_write(enum log_level level, const char *logger, const char *file,
               int line, const char *msg, const struct log_field *fields,
               int count)
{
    const struct log_field warning = LOG_STR("warning", msg);
    /* A client can cause some warnings with every request, and would fill the
     * disk. */
    uint32_t repeats = level == LOG_LEVEL_WARN && log_writer_is_on()
                           ? log_count_repeat(file, line)
                           : 0;
    if (repeats > LOG_REPEATS_MAX + 1) {
        return;
    }
    if (repeats > LOG_REPEATS_MAX) {
        msg = "a warning repeats too often; omitting it for the rest of this "
              "second";
        fields = &warning;
        count = 1;
    }
    struct buf b = BUF_INIT(LINE_MAX_BYTES);
    log_format(&b, level, logger, file, line, msg, fields, count);
    if (log_writer_is_on()) {
        log_writer_put(buf_slice(&b));
    }
    for (int i = 0; i < log_output_count && !log_writer_is_on(); i++) {
        log_writer_write(&log_outputs[i], buf_slice(&b));
    }
    buf_release(&b);
}

static void log_append_dropped_line(struct buf *line, uint64_t count)
{
    const struct log_field dropped = LOG_UINT("dropped-lines", count);
    log_format(
        line, LOG_LEVEL_WARN, NULL, __FILE__, __LINE__,
        "log lines were dropped because this output could not accept them",
        &dropped, 1);
}

static void log_flush_at_exit(void)
{
    log_flush(LOG_FLUSH_MS);
}

void log_detach(void)
{
    if (!log_writer_is_on() && log_writer_start(log_outputs, log_output_count,
                                                log_append_dropped_line)) {
        atexit(log_flush_at_exit);
    }
}

/* exit() joins libuv's thread pool, which aborts on a thread of that pool, and
 * hangs while one of them waits for a disk. So a server avoids it. */
_Noreturn void log_exit(void)
{
    if (log_writer_is_on()) {
        log_flush(LOG_FLUSH_MS);
        _exit(1);
    }
    exit(1);
}
