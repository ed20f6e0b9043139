#include "records.h"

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
