/* The state of a running backup job, for reporter.h and over HTTP: /metrics for
 * Prometheus, and /health, which fails while a part of the job does. */
#ifndef CLIENT_BACKUP_METRICS_H
#define CLIENT_BACKUP_METRICS_H

#include <stdbool.h>
#include <stdint.h>
#include <time.h>

struct backup_metrics {
    int64_t every_s;  /* interval between two backups */
    int64_t newest_s; /* Unix time of the newest backup; 0: there is none */
    int64_t newest_bytes;
    int64_t newest_revision;
    uint64_t failures;
};
/* Starts a thread that serves both paths on this port. ERR_IO. */
int backup_metrics_serve(uint16_t port);
void backup_metrics_set(const struct backup_metrics *m);
/* Sets the time before which all changes are in the repository. Thread-safe. */
void backup_metrics_follow(time_t until);

enum backup_part { BACKUP_PART_FULL, BACKUP_PART_CHANGES, BACKUP_PARTS };
/* Thread-safe. */
void backup_health_set(enum backup_part part, bool works);
/* Marks the start of an attempt to store changes. The job is unhealthy if the
 * attempt has not set BACKUP_PART_CHANGES after 30 seconds. Thread-safe. */
void backup_health_begin_step(void);

/* Marks a part as failing, like backup_health_set(), and keeps the reason. */
void backup_health_fail(enum backup_part part, const char *error);
/* A job that waits for its lock is healthy while it reaches the cluster. */
void backup_health_set_waiting(bool is_waiting);
/* Marks the start of a full backup; backup_health_end_saving() gets its
 * revision, or 0 after a failure. */
void backup_health_begin_saving(void);
void backup_health_end_saving(int64_t revision);
/* Notes evidence other than a full backup that the destination works. */
void backup_health_confirm(void);

/* What the job has to tell the cluster. */
struct backup_news {
    uint64_t stored_count;   /* of full backups by this process */
    int64_t stored_revision; /* of the last one */
    bool is_saving;
    bool works;
    char error[512];     /* "": none, or it may pass */
    uint64_t failing_ms; /* since the first of a series of errors */
};
void backup_health_read(struct backup_news *ret);

#endif
