/* What a member records over time for its report. Pure. */
#ifndef SERVER_SURVEY_RECORDS_H
#define SERVER_SURVEY_RECORDS_H

#include "features/feature.h"

/* Decodes the report of another member; free it with
 * pbf__report__free_unpacked(). NULL: it is malformed, or exceeds a limit. */
Pbf__Report *survey_report_decode(struct slice bytes);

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

#endif
