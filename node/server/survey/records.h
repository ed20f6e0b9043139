/* What a member records over time for its report. Pure. */
#ifndef SERVER_SURVEY_RECORDS_H
#define SERVER_SURVEY_RECORDS_H

#include "features/feature.h"

/* Decodes the report of another member; free it with
 * pbf__report__free_unpacked(). NULL: it is malformed, or exceeds a limit. */
Pbf__Report *survey_report_decode(struct slice bytes);
void survey_report_encode(const Pbf__Report *r, struct buf *out);

enum { SURVEY_TREND_SAMPLES = 12, SURVEY_BACKUPS_MAX = 4 };

/* The growth of a size in the last hour. Zeroed: no samples. */
struct survey_trend {
    struct survey_sample {
        uint64_t at_ms, bytes;
    } samples[SURVEY_TREND_SAMPLES]; /* the oldest one is first */
    uint32_t count;
};

/* Takes a sample if one is due. */
void survey_trend_add(struct survey_trend *t, uint64_t now_ms, uint64_t bytes);
/* Bytes per hour; 0: the samples cover less than five minutes. */
int64_t survey_trend_rate(const struct survey_trend *t, uint64_t now_ms,
                          uint64_t bytes);

/* The last backups of the cluster, the newest first. Each member adds those of
 * the others' reports, so the record outlasts the loss of a member. */
struct survey_backups {
    Pbf__Backup list[SURVEY_BACKUPS_MAX];
    uint32_t count;
};

/* False: the record is unchanged, because the backup is known, older than all
 * recorded ones, or later than `now_s`. */
bool survey_backups_add(struct survey_backups *b, int64_t time_s,
                        int64_t revision, int64_t now_s);

enum {
    SURVEY_ERROR_BYTES_MAX = 512,
    /* A repeated error has reached all members by then. */
    SURVEY_REPEAT_MS = 15000,
    SURVEY_JOBS_MAX = 8, /* that make a backup, or hold a lock, at one time */
    SURVEY_LOCK_MS = 10000,
};

/* The fields of Pbf__BackupJobs, merged in the same way. */
struct survey_jobs {
    int64_t worked_ms, failed_ms;
    char error[SURVEY_ERROR_BYTES_MAX + 1];
    bool is_repeated;
};

/* True: a failure has begun or ended, or a job has worked for the first time.
 */
bool survey_jobs_add(struct survey_jobs *j, const Pbf__BackupJobs *news,
                     int64_t now_ms);
/* The result refers to `j`. */
void survey_jobs_describe(struct survey_jobs *j, Pbf__BackupJobs *ret);

/* The locks of backup jobs, which a leader grants. Zeroed: none. */
struct survey_locks {
    uint64_t term;
    uint64_t inherited_until_ms; /* an earlier leader's locks last until then */
    struct survey_lock {
        uint64_t destination, job, until_ms;
    } list[SURVEY_JOBS_MAX];
};

/* Forgets the locks if the term has changed. */
void survey_locks_enter_term(struct survey_locks *l, uint64_t term,
                             bool may_have_holders, uint64_t now_ms);
/* Returns whether the job has the lock. If the list is full, it does. */
bool survey_locks_take(struct survey_locks *l, uint64_t destination,
                       uint64_t job, bool holds, uint64_t now_ms);

#endif
