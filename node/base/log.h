/*
 * The log: one line for each event, as JSON or for a console, with the fields
 * in the order that log shippers for etcd expect. Pure modules do not log; they
 * return what happened.
 *
 *   log_info("added member", LOG_ID("added-peer-id", id),
 *            LOG_STR("added-peer-peer-urls", urls));
 *
 * Thread-safe: a line is one write(2). After log_detach() it is made by another
 * thread, so that a blocked output does not stop the caller.
 *
 * A component is the module that a line comes from, by the directory of its
 * source file (raft, wal, mvcc ...), or the layer that has the module
 * (consensus, storage, proxy ...).
 */
#ifndef BASE_LOG_H
#define BASE_LOG_H

#include <stdbool.h>
#include <stdint.h>

#include "slice.h"

struct buf;

enum log_level {
    LOG_LEVEL_DEBUG,
    LOG_LEVEL_INFO,
    LOG_LEVEL_WARN,
    LOG_LEVEL_ERROR,
    LOG_LEVEL_PANIC,
    LOG_LEVEL_FATAL,
};

enum log_kind {
    LOG_KIND_STR,
    LOG_KIND_INT,
    LOG_KIND_UINT,
    LOG_KIND_ID, /* lower hex string */
    LOG_KIND_BOOL,
    LOG_KIND_DURATION, /* nanoseconds, printed as 1.5ms */
    LOG_KIND_RAW,      /* JSON text, printed as it is */
};

struct log_field {
    const char *key;
    enum log_kind kind;
    struct slice text;
    int64_t number;
};

#define LOG_STR(k, v)                                          \
    (struct log_field)                                         \
    {                                                          \
        .key = (k), .kind = LOG_KIND_STR, .text = slice_str(v) \
    }
#define LOG_SLICE(k, v)                               \
    (struct log_field)                                \
    {                                                 \
        .key = (k), .kind = LOG_KIND_STR, .text = (v) \
    }
#define LOG_NUMBER_(k, kind_, v)                            \
    (struct log_field)                                      \
    {                                                       \
        .key = (k), .kind = (kind_), .number = (int64_t)(v) \
    }
#define LOG_INT(k, v) LOG_NUMBER_(k, LOG_KIND_INT, v)
#define LOG_UINT(k, v) LOG_NUMBER_(k, LOG_KIND_UINT, v)
#define LOG_ID(k, v) LOG_NUMBER_(k, LOG_KIND_ID, v)
#define LOG_BOOL(k, v) LOG_NUMBER_(k, LOG_KIND_BOOL, v)
#define LOG_DURATION(k, ns) LOG_NUMBER_(k, LOG_KIND_DURATION, ns)
#define LOG_RAW(k, v)                                          \
    (struct log_field)                                         \
    {                                                          \
        .key = (k), .kind = LOG_KIND_RAW, .text = slice_str(v) \
    }
#define LOG_ERR(err) LOG_STR("error", err_text(err))

enum log_style {
    LOG_JSON,
    LOG_CONSOLE, /* etcd's console format */
    LOG_PLAIN,   /* for people at a terminal: "Warning: text (key "value")" */
};
/* Sets the lowest level to log and the output; call it before any thread
 * starts. Defaults: JSON, info, standard error. */
void log_setup(enum log_level least, enum log_style style, int fd);
/* An output for lines: the function `write`, which may be called by any thread,
 * or, if it is NULL, the file descriptor `fd`. */
struct log_output {
    int fd;
    void (*write)(void *ctx, struct slice line);
    void *ctx;
};
enum { LOG_OUTPUTS_MAX = 8 };
/* Each line goes to all of these, and nowhere else. */
void log_set_outputs(const struct log_output *outputs, int count);

/* From now on each output has a thread that writes its lines. If one cannot be
 * started, the calling threads still write them. Call it after
 * log_set_outputs(). exit() waits for pending lines, for at most LOG_FLUSH_MS.
 */
void log_detach(void);
/* After log_detach(), each warning is logged at most this often in a second. */
enum { LOG_REPEATS_MAX = 100 };
/* Waits until all pending lines are written. Call it before _exit(), exec or a
 * signal that terminates the process: only exit() does it by itself. */
enum { LOG_FLUSH_MS = 1000 };
void log_flush(uint64_t timeout_ms);
/* Number of lines dropped since the start, because an output was too slow. */
uint64_t log_dropped(void);

/* In upper or lower case: debug info warn (or warning) error dpanic panic
 * fatal. ERR_INVALID for another word. */
int log_level_parse(const char *word, enum log_level *ret_level);
/* The level of a line that an output has received. */
enum log_level log_level_of_line(struct slice line);

/* Sets the level as --log-level spells it: "debug", or "debug:raft,mvcc" for
 * these components alone, with info for the others. Other threads may log in
 * the meantime. ERR_INVALID, with the reason in `why`, changes nothing. */
enum { LOG_COMPONENTS_MAX = 16 };
int log_set_level(const char *text, struct buf *why);
/* Appends the level in the same form. */
void log_get_level(struct buf *out);

/* Whether log_set_level() has named the component of the source file `file`
 * (__FILE__). */
bool log_component_enabled(const char *file);

/* The lowest level of any component, and that of components that are not named.
 */
extern _Atomic enum log_level log_level_least, log_level_general;
static inline bool log_enabled(enum log_level level, const char *file)
{
    return level >= log_level_least &&
           (level >= log_level_general || log_component_enabled(file));
}

void log_write(enum log_level level, const char *logger, const char *file,
               int line, const char *msg, const struct log_field *fields,
               int count);

#define LOG_AT(level, logger, msg, ...)                                    \
    do {                                                                   \
        if (log_enabled(level, __FILE__)) {                                \
            const struct log_field fields_[] = {{0}, ##__VA_ARGS__};       \
            log_write(level, logger, __FILE__, __LINE__, msg, fields_ + 1, \
                      (int)(sizeof fields_ / sizeof *fields_) - 1);        \
        }                                                                  \
    } while (0)
#define log_debug(msg, ...) LOG_AT(LOG_LEVEL_DEBUG, NULL, msg, ##__VA_ARGS__)
#define log_info(msg, ...) LOG_AT(LOG_LEVEL_INFO, NULL, msg, ##__VA_ARGS__)
#define log_warn(msg, ...) LOG_AT(LOG_LEVEL_WARN, NULL, msg, ##__VA_ARGS__)
#define log_error(msg, ...) LOG_AT(LOG_LEVEL_ERROR, NULL, msg, ##__VA_ARGS__)

/* Logs at fatal level and exits with status 1. */
#define log_fatal(msg, ...)                                \
    do {                                                   \
        LOG_AT(LOG_LEVEL_FATAL, NULL, msg, ##__VA_ARGS__); \
        log_exit();                                        \
    } while (0)
_Noreturn void log_exit(void);

#endif
