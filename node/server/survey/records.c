#include "records.h"

#include <stdio.h>
#include <sys/param.h>

enum {
    HOUR_S = 3600,
    SETTINGS_MAX = 32,
    SAMPLE_INTERVAL_MS = HOUR_S * 1000 / SURVEY_TREND_SAMPLES
};

void survey_trend_add(struct survey_trend *t, uint64_t now_ms, uint64_t bytes)
{
    if (t->count &&
        now_ms - t->samples[t->count - 1].at_ms < SAMPLE_INTERVAL_MS) {
        return;
    }
    if (t->count == SURVEY_TREND_SAMPLES) {
        memmove(t->samples, t->samples + 1, --t->count * sizeof *t->samples);
    }
    t->samples[t->count++] = (struct survey_sample){now_ms, bytes};
}

int64_t survey_trend_rate(const struct survey_trend *t, uint64_t now_ms,
                          uint64_t bytes)
{
    const struct survey_sample *oldest = &t->samples[0];
    if (t->count == 0 || now_ms - oldest->at_ms < SAMPLE_INTERVAL_MS) {
        return 0;
    }
    return (int64_t)(((double)bytes - (double)oldest->bytes) * HOUR_S * 1000 /
                     (double)(now_ms - oldest->at_ms));
}

bool survey_backups_add(struct survey_backups *b, int64_t time_s,
                        int64_t revision, int64_t now_s)
{
    uint32_t at = 0;
    while (at < b->count && b->list[at].time_s > time_s) {
        at++;
    }
    if (time_s <= 0 || time_s > now_s || at == SURVEY_BACKUPS_MAX ||
        (at < b->count && b->list[at].time_s == time_s)) {
        return false;
    }
    b->count += b->count < SURVEY_BACKUPS_MAX;
    memmove(b->list + at + 1, b->list + at,
            (b->count - at - 1) * sizeof *b->list);
    pbf__backup__init(&b->list[at]);
    b->list[at].time_s = time_s;
    b->list[at].revision = revision;
    return true;
}

/* Another member's clock may be ahead, and must not hide later results. */
bool survey_jobs_add(struct survey_jobs *j, const Pbf__BackupJobs *news,
                     int64_t now_ms)
{
    bool was_failing = j->error[0], had_worked = j->worked_ms;
    int64_t failed_ms = MIN(news->failed_ms, now_ms);
    j->worked_ms = MAX(j->worked_ms, MIN(news->worked_ms, now_ms));
    if (news->error[0] && failed_ms > j->failed_ms) {
        j->failed_ms = failed_ms;
        j->is_repeated = news->is_repeated;
        snprintf(j->error, sizeof j->error, "%s", news->error);
    }
    if (j->worked_ms > j->failed_ms + (j->is_repeated ? SURVEY_REPEAT_MS : 0)) {
        j->error[0] = '\0';
    }
    return was_failing != (j->error[0] != '\0') ||
           had_worked != (j->worked_ms != 0);
}

void survey_jobs_describe(struct survey_jobs *j, Pbf__BackupJobs *ret)
{
    pbf__backup_jobs__init(ret);
    ret->worked_ms = j->worked_ms;
    ret->failed_ms = j->failed_ms;
    ret->error = j->error;
    ret->is_repeated = j->is_repeated;
}

void survey_locks_enter_term(struct survey_locks *l, uint64_t term,
                             bool may_have_holders, uint64_t now_ms)
{
    if (l->term != term) {
        *l = (struct survey_locks){
            term, may_have_holders ? now_ms + SURVEY_LOCK_MS : 0};
    }
}

bool survey_locks_take(struct survey_locks *l, uint64_t destination,
                       uint64_t job, bool holds, uint64_t now_ms)
{
    const struct survey_lock taken = {destination, job,
                                      now_ms + SURVEY_LOCK_MS};
    struct survey_lock *unused = NULL;
    for (struct survey_lock *k = l->list; k < l->list + SURVEY_JOBS_MAX; k++) {
        if (k->until_ms <= now_ms) {
            unused = k;
        } else if (k->destination == destination) {
            *k = k->job == job ? taken : *k;
            return k->job == job;
        }
    }
    if (!holds && now_ms < l->inherited_until_ms) {
        return false;
    }
    if (unused) {
        *unused = taken;
    }
    return true;
}

void survey_report_encode(const Pbf__Report *r, struct buf *out)
{
    if (buf_reserve(out, pbf__report__get_packed_size(r)) == 0) {
        out->size += pbf__report__pack(r, out->data + out->size);
    }
}

Pbf__Report *survey_report_decode(struct slice bytes)
{
    Pbf__Report *r = pbf__report__unpack(NULL, bytes.size, bytes.data);
    if (r &&
        (r->n_contacts > MEMBERS_MAX || r->n_stalled_members > MEMBERS_MAX ||
         r->n_settings > SETTINGS_MAX)) {
        pbf__report__free_unpacked(r, NULL);
        return NULL;
    }
    return r;
}
