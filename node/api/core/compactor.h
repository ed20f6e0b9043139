/*
 * Decides when to compact automatically, and up to which revision. Pure: it
 * sees only times and revisions.
 *
 * periodic: samples the revision ten times in each period, or in each hour if
 * the period is longer. After the first period it compacts, once in each period
 * or hour, to the revision of one period ago. Members that do not lead sample
 * too, so that a new leader can continue.
 *
 * revision: every five minutes, compacts all revisions except the last `keep`.
 */
#ifndef API_COMPACTOR_H
#define API_COMPACTOR_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum api_compaction_mode {
    API_COMPACT_NEVER,
    API_COMPACT_PERIODIC,
    API_COMPACT_REVISION,
};

enum {
    API_COMPACT_HOUR_MS = 3600 * 1000,
    API_COMPACT_REVISION_MS = 5 * 60 * 1000,
};

struct api_compactor {
    enum api_compaction_mode mode;
    uint64_t period_ms;
    int64_t keep; /* revisions to keep */
    uint64_t interval_ms;
    uint64_t sample_ms;
    size_t sample_max;
    int64_t *samples; /* oldest first */
    size_t sample_count;
    size_t sample_capacity;
    uint64_t next_ms;
    uint64_t success_ms;
    uint64_t wait_ms; /* time from success_ms to the next compaction */
    int64_t last;     /* last compacted revision */
    int64_t asked;    /* revision being compacted; 0: none */
    bool started;
};

/* `retention`: milliseconds or revisions, depending on mode; 0: never
 * compact. */
void api_compactor_init(struct api_compactor *c, enum api_compaction_mode mode,
                        int64_t retention);
void api_compactor_release(struct api_compactor *c);
/* Call at each tick. Returns the revision to compact at now, 0: none. After a
 * revision, returns 0 until api_compactor_done(). */
int64_t api_compactor_due(struct api_compactor *c, uint64_t now_ms,
                          bool is_leader, int64_t revision);
/* `ok`: the revision is compacted, by this proposal or another one. */
void api_compactor_done(struct api_compactor *c, uint64_t now_ms, bool ok);

#endif
