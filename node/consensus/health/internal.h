/* Private header of health/: the state, and functions that its files share. All
 * times are on the module's own clock, see health_config.time_divisor. */
#ifndef HEALTH_INTERNAL_H
#define HEALTH_INTERNAL_H

#include "health.h"

enum {
    HEALTH_SECOND_MS = 1000,
    HEALTH_WINDOW_S = 60,
    /* Five times the p99 that etcd's documentation asks of a disk. */
    HEALTH_FSYNC_SLOW_US = 50000,
    /* A disk is slow, and a follower fit to lead, after this time without an
     * exception. */
    HEALTH_SUSTAINED_MS = 2000,
    HEALTH_STALL_SLOW_MS = 500,
    /* A sync or a flush that takes this long counts as hung. */
    HEALTH_STUCK_MS = 5000,
};

/* The samples of the last minute, summarized for each second. */
struct health_series {
    struct health_second {
        uint32_t second; /* since the clock's origin; valid if `count` */
        uint32_t count, least, worst;
        uint64_t sum;
    } seconds[HEALTH_WINDOW_S];
};

struct health_summary {
    uint32_t second_count; /* seconds that have a sample */
    uint32_t median_mean;  /* median of the seconds' means */
    uint32_t median_least; /* median of the seconds' minimums */
    uint32_t worst;
};

/* Another member of Raft's configuration. */
struct health_peer {
    struct health_member report;
    bool has_report;
    bool is_new;          /* health_received() has not seen `report` yet */
    uint64_t reported_ms; /* arrival of `report` */
    uint64_t sent_tick;   /* tick of the last report to this member */
    /* The rest is used by the leader, and reset with each new leader. */
    uint64_t table_due_ms; /* next report with all members */
    uint64_t echo_ms;      /* sent_ms of a new response; 0: none */
    struct health_series *rtt;
    uint32_t unreported_ticks; /* ticks of responses without a report */
    uint64_t fit_ms;           /* start of its fitness to lead; 0: unfit */
    uint32_t rank; /* position in the order of succession; 0: none */
};

struct health {
    struct health_config config;
    struct raft *raft;
    uint64_t now_ms;
    uint64_t tick_count;
    uint64_t tick_due_ms; /* 0: before the first tick */
    struct health_status status;

    struct health_member own;
    struct health_series fsyncs, stalls;
    uint64_t summarized_s;
    uint32_t last_fsyncs_us[3]; /* newest first */
    uint32_t writing_ms;        /* lower bound of the current sync's age */
    bool was_writing;           /* the same sync ran at the previous tick */
    uint64_t slow_since_ms;     /* 0: the disk is fast now */
    uint64_t fast_since_ms;     /* 0: the disk is slow now */
    uint64_t flush_lag_ms;      /* `own.flush_lag` changed at this time. */
    /* On a follower, `sum` and `lag` are 0. */
    struct {
        uint64_t sum; /* This adds up the lags that prevent a majority. */
        uint64_t changed_ms; /* `sum` changed at this time. */
        uint64_t lag;        /* Heartbeats carry this as `majority_lag`. */
    } majority;

    struct health_peer *peers;
    uint32_t peer_count;
    bool has_news; /* health_received() has work */

    uint64_t leader; /* the last known one; 0: none since the start */
    uint64_t leader_since_ms;
    uint32_t
        unreported_ticks; /* since the leader's last report, or its election */

    /* The fields of the last report in a heartbeat. */
    struct health_order {
        uint64_t leader;
        uint64_t arrived_ms; /* 0: none */
        bool is_new;
        uint64_t sent_ms; /* to be repeated in the response; 0: none */
        uint32_t election_ms;
        uint32_t rank;
        bool has_replicated_index;
        uint64_t replicated_index;
        uint64_t majority_lag;
    } order;

    struct health_timing {
        uint32_t election_ms;  /* in force */
        uint64_t lowerable_ms; /* since when less suffices; 0: it does not */
        uint32_t peaks_ms[2];  /* worst delays of this and the last period */
        uint64_t peak_period;  /* number of this period */
        uint64_t overlap_until_ms; /* see health_overlap_ms() */
        uint64_t term;             /* at the last tick */
        uint32_t leaderless_terms; /* begun since the last leader */
        bool is_agreed;            /* leader: all voters follow its timing */
        bool has_rank;             /* follower: its timeout is not random */
    } timing;

    struct health_leadership {
        /* Recent changes of the leader, and the time of the last one. */
        uint32_t change_count;
        uint64_t changed_ms;
        uint64_t pinned_until_ms;
        /* Commit indexes of earlier ticks; see leadership_is_fit(). */
        uint64_t commits[2];
        /* The last transfer that this member took part in, or that its leader
         * has reported. */
        struct health_transfer {
            uint64_t from, to;
            uint64_t term; /* the term that `from` has led */
            enum health_reason reason;
        } transfer;
    } leadership;
};

/* series.c */
void health_series_add(struct health_series *s, uint64_t now_ms,
                       uint64_t value);
/* Sorts `values` and returns the one at position `n`, counted from 0. */
uint32_t health_nth_least(uint32_t *values, uint32_t count, uint32_t n);
struct health_summary health_series_summary(const struct health_series *s,
                                            uint64_t now_ms);

/* health.c */
/* Advances the clock to a time of the caller, and records a stall. */
void health_set_time(struct health *h, uint64_t caller_ms);
/* NULL: `id` is this member, or not in the configuration. */
struct health_peer *health_find(const struct health *h, uint64_t id);
/* Whether the peer's report is recent. */
bool health_is_current(const struct health *h, const struct health_peer *p);
void health_add_obstacle(struct health *h, enum health_obstacle obstacle,
                         uint64_t id);

/* The leader's progress of the other voters. */
struct health_voters {
    struct raft_progress list[RAFT_MEMBERS_MAX];
    uint32_t count;
};

/* timing.c. `voters` is empty unless this member leads. */
void health_timing_init(struct health *h, uint32_t tick_ms,
                        uint32_t election_ticks);
void health_timing_tick(struct health *h, const struct raft_status *now,
                        const struct health_voters *voters);
/* Whether the cluster is of a kind that gains from a fast election. */
bool health_timing_may_hurry(const struct health *h);

/* leadership.c */
void health_leadership_changed(struct health *h, const struct raft_status *now);
/* The higher one of the current and the median duration of a sync. */
uint64_t health_fsync_us(const struct health_member *m);
/* Only on the leader. */
void health_leadership_tick(struct health *h, const struct raft_status *now,
                            const struct health_voters *voters);
/* The time after the last change of the leader in which no other is begun. */
uint64_t health_leadership_rest_ms(const struct health *h);

#endif
