/* What a member records over time for its report. */
#include "internal.h"

enum { SAMPLE_INTERVAL_MS = HOUR_S * 1000 / FINDINGS_TREND_SAMPLES };

void findings_trend_add(struct findings_trend *t, uint64_t now_ms,
                        uint64_t bytes)
{
    if (t->count &&
        now_ms - t->samples[t->count - 1].at_ms < SAMPLE_INTERVAL_MS) {
        return;
    }
    if (t->count == FINDINGS_TREND_SAMPLES) {
        memmove(t->samples, t->samples + 1, --t->count * sizeof *t->samples);
    }
    t->samples[t->count++] = (struct findings_sample){now_ms, bytes};
}

int64_t findings_trend_rate(const struct findings_trend *t, uint64_t now_ms,
                            uint64_t bytes)
{
    const struct findings_sample *oldest = &t->samples[0];
    if (t->count == 0 || now_ms - oldest->at_ms < SAMPLE_INTERVAL_MS) {
        return 0;
    }
    return (int64_t)(((double)bytes - (double)oldest->bytes) * HOUR_S * 1000 /
                     (double)(now_ms - oldest->at_ms));
}

bool findings_backups_add(struct findings_backups *b, int64_t time_s,
                          int64_t revision, int64_t now_s)
{
    uint32_t at = 0;
    while (at < b->count && b->list[at].time_s > time_s) {
        at++;
    }
    if (time_s <= 0 || time_s > now_s || at == FINDINGS_BACKUPS_MAX ||
        (at < b->count && b->list[at].time_s == time_s)) {
        return false;
    }
    b->count += b->count < FINDINGS_BACKUPS_MAX;
    memmove(b->list + at + 1, b->list + at,
            (b->count - at - 1) * sizeof *b->list);
    pbf__backup__init(&b->list[at]);
    b->list[at].time_s = time_s;
    b->list[at].revision = revision;
    return true;
}
