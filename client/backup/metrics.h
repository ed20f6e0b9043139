/* The state of a running backup job over HTTP: /metrics for Prometheus, and
 * /health, which fails while a part of the job does. */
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

#endif
