/* Private to audit/: the format of a line, and the thread that writes it. */
#ifndef AUDIT_INTERNAL_H
#define AUDIT_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>

#include "audit.h"

enum {
    AUDIT_LINE_BYTES = 64 << 10,       /* maximum of a line */
    AUDIT_SYSLOG_LINE_BYTES = 8 << 10, /* accepted by syslog servers */
    AUDIT_TIME_SIZE = 48,
};

/* ---- request.c ---- */
struct audit_op {
    const char *what; /* "put", "delete", "read", "grant", "revoke" */
    struct slice key;
    struct slice end; /* empty: a single key */
    int64_t lease;    /* lease of a put; 0: none */
};
/* Calls `see` for each key or range in the event. */
void audit_each_op(const struct audit_event *e,
                   void (*see)(void *ctx, const struct audit_op *op),
                   void *ctx);
/* Appends the other fields of the request, except secret ones, as members of a
 * JSON object. No further field is begun once `out` has `most` bytes. */
void audit_put_fields(const ProtobufCMessageDescriptor *type,
                      struct slice message, size_t most, struct buf *out);

/* ---- line.c ---- */
/* Formats the current time as in a line. */
void audit_time(char to[AUDIT_TIME_SIZE]);
/* Appends the line. Keys that would make it longer than `bytes_max` are omitted
 * and counted in "more_keys". */
void audit_put_line(const struct audit_event *e, const char *time,
                    size_t bytes_max, struct buf *out);

/* ---- filter.c ---- */
/* `list`: the flag's value, comma-separated. */
bool audit_is_wanted_method(const char *list, const char *method);
/* Whether the event concerns a key that begins with one of the prefixes, or no
 * keys or leases at all. */
bool audit_is_wanted_event(const char *list, const struct audit_event *e);

/* ---- output.c ---- */
struct audit_output {
    struct logfile *file; /* NULL: not a file */
    int fd;               /* standard output, or syslog's socket; -1 */
    bool is_syslog;
};
/* 0 or an errno. */
int audit_output_open(struct audit_output *o, const char *place,
                      const struct logfile_rules *rules);
/* Like logfile_write(). */
size_t audit_output_write(struct audit_output *o, struct slice lines);
void audit_output_close(struct audit_output *o);

/* ---- writer.c: the thread ---- */
struct audit_writer {
    const char *place;
    struct audit_output output;
    pthread_t thread;
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    atomic_bool is_busy; /* the thread is writing `lines` */
    struct buf lines;    /* owned by the thread while is_busy */
    struct buf last;     /* the final lines, from audit_writer_stop() */
    bool is_stopping;
    bool is_failing; /* a failure was logged; thread only */
};
/* 0 or an errno. `w` and `place` must stay until audit_writer_stop(). */
int audit_writer_start(struct audit_writer *w, const char *place,
                       const struct logfile_rules *rules);
/* Hands the lines to the thread and leaves an empty buffer. False: the thread
 * is busy. */
bool audit_writer_give(struct audit_writer *w, struct buf *lines);
/* Hands over the last lines and ends the thread. False: the thread is blocked
 * in a write, so `w` must not be freed. */
bool audit_writer_stop(struct audit_writer *w, struct buf *last);

#endif
