/* Samples of the last minute. Each second has the same weight, so that the
 * thousands of syncs of a fast second do not hide the two of a slow one. */
#include <stdlib.h>

#include "internal.h"

void health_series_add(struct health_series *s, uint64_t now_ms, uint64_t value)
{
    uint32_t second = (uint32_t)(now_ms / HEALTH_SECOND_MS);
    uint32_t sample = value < UINT32_MAX ? (uint32_t)value : UINT32_MAX;
    struct health_second *to = &s->seconds[second % HEALTH_WINDOW_S];
    if (to->count == 0 || to->second != second) {
        *to = (struct health_second){.second = second, .least = sample};
    }
    to->count++;
    to->sum += sample;
    to->least = sample < to->least ? sample : to->least;
    to->worst = sample > to->worst ? sample : to->worst;
}

static int health_series_compare(const void *a, const void *b)
{
    uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;
    return (x > y) - (x < y);
}

uint32_t health_nth_least(uint32_t *values, uint32_t count, uint32_t n)
{
    qsort(values, count, sizeof *values, health_series_compare);
    return values[n];
}

struct health_summary health_series_summary(const struct health_series *s,
                                            uint64_t now_ms)
{
    uint32_t now = (uint32_t)(now_ms / HEALTH_SECOND_MS);
    uint32_t means[HEALTH_WINDOW_S], leasts[HEALTH_WINDOW_S], count = 0;
    struct health_summary summary = {0};
    for (uint32_t i = 0; i < HEALTH_WINDOW_S; i++) {
        const struct health_second *it = &s->seconds[i];
        if (it->count && now - it->second < HEALTH_WINDOW_S) {
            means[count] = (uint32_t)(it->sum / it->count);
            leasts[count++] = it->least;
            summary.worst =
                it->worst > summary.worst ? it->worst : summary.worst;
        }
    }
    if (count) {
        summary.second_count = count;
        summary.median_mean = health_nth_least(means, count, (count - 1) / 2);
        summary.median_least = health_nth_least(leasts, count, (count - 1) / 2);
    }
    return summary;
}
