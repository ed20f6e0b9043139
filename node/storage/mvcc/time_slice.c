/* Time slices of long reads on the loop thread. */
#include "internal.h"

enum {
    TIME_SLICE_MS = 5,
    /* Number of bytes after which the clock is read again; each key adds
     * KEY_BYTES. The clock is thus read more than once per page of the index.
     */
    CLOCK_BYTES = 1024,
    KEY_BYTES = 16,
    /* Long keys count as much work, even if they take little time. */
    SLICE_WORK_MAX = 16 << 20,
};

void mvcc_time_slice_begin(struct mvcc *m)
{
    m->slice_start_ms = m->now_ms ? m->now_ms() : 0;
    m->slice_start_work = mvcc_work(m);
    m->slice_bytes = 0;
    m->reads_ahead = m->is_slice_late;
    m->is_slice_late = false;
}

bool mvcc_time_slice_is_over(struct mvcc *m, size_t bytes)
{
    if (mvcc_work(m) - m->slice_start_work >= SLICE_WORK_MAX) {
        return true;
    }
    m->slice_bytes += KEY_BYTES + bytes;
    if (m->slice_bytes < CLOCK_BYTES || !m->now_ms) {
        return false;
    }
    m->slice_bytes = 0;
    m->is_slice_late = m->now_ms() - m->slice_start_ms >= TIME_SLICE_MS;
    return m->is_slice_late;
}

uint64_t mvcc_work(const struct mvcc *m)
{
    return m->work + mvcc_skipping_work(m);
}

uint64_t mvcc_skipping_work(const struct mvcc *m)
{
    return m->skipped * MVCC_SKIP_WORK;
}

uint64_t mvcc_sorting_work(const struct mvcc *m)
{
    return m->sorting_work;
}
