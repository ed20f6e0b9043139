/*
 * The parts of a member, one row for each, with the functions that the member
 * calls:
 *
 *   open     when log, store and replica exist, before entries are applied
 *   start    when the ports are open
 *   tick     every heartbeat interval
 *   metrics  for /metrics
 *   stop     when the loop has ended, also if `open` or `start` was not called
 *
 * The number before a function is its position in that column, since the
 * columns need different orders. Equal numbers follow the order of the rows.
 */
#include "internal.h"
#include "server/audit_log/audit.h"
#include "server/history/aside.h"
#include "server/history/history.h"
#include "server/membership/publish.h"
#include "server/notes/callers.h"
#include "server/notes/times.h"
#include "server/repair/corruption.h"
#include "server/start/boot.h"
#include "server/start/root_password.h"
#include "server/store/space.h"
#include "server/survey/survey.h"
#include "server/webhooks/hooks.h"
#include "server/witness/witness.h"

/* The compiler reports a position that does not fit in its bit field. */
enum { POSITION_BITS = 5, POSITION_MAX = (1 << POSITION_BITS) - 1 };

static const struct feature {
    /* Without a store (repair/repair.h), open, start and tick are skipped. */
    bool needs_store;
    struct {
        unsigned position : POSITION_BITS; /* 0: there is no function */
        int (*call)(struct node *n);       /* logs its error */
    } open;
    struct {
        unsigned position : POSITION_BITS;
        void (*call)(struct node *n);
    } start, tick, stop;
    struct {
        unsigned position : POSITION_BITS;
        void (*call)(struct node *n, struct buf *out);
    } metrics;
} features[] = {
    /* Parts on which the others depend. */
    {.start = {4, node_timers_start}},
    {.start = {6, node_start_role},
     .tick = {3, node_replica_tick},
     .stop = {6, node_replica_stop}},
    {.open = {4, node_services_start}, .tick = {6, node_services_tick}},
    {.open = {5, node_peers_start}},
    {.open = {8, node_admin_start}, .tick = {13, node_admin_tick}},

    /* Features of every member. */
    {.metrics = {7, node_metrics_audit}, .stop = {11, node_audit_close}},
    {.metrics = {9, node_metrics_certificates},
     .stop = {16, node_release_certificates}},
    {.tick = {4, node_health_tick}, .metrics = {1, node_metrics_health}},
    {.tick = {12, node_history_tick}, .stop = {9, node_history_stop}},
    {.tick = {14, node_stranded_tick}},
    {.start = {1, node_aside_start}, .stop = {4, node_aside_stop}},
    {.metrics = {4, node_metrics_load}},
    {.metrics = {4, node_metrics_limits}},
    {.start = {3, node_look_ahead_new}, .tick = {2, node_look_ahead_tick}},
    {.tick = {1, node_measure_tick}, .metrics = {3, node_metrics_work}},
    {.metrics = {8, node_metrics_process}},
    {.start = {9, node_repair_start}, .metrics = {6, node_metrics_repair}},
    {.start = {5, node_space_start}},
    {.open = {6, node_survey_start},
     .metrics = {2, node_metrics_findings},
     .stop = {2, node_survey_stop}},
    {.open = {7, node_witness_start},
     .tick = {5, node_witness_tick},
     .stop = {8, node_witness_stop}},

    /* Features of a member that has a store. */
    {.needs_store = true,
     .open = {3, node_callers_open},
     .tick = {8, node_callers_tick},
     .stop = {12, node_callers_close}},
    {.needs_store = true,
     .open = {9, node_corruption_new},
     .start = {8, node_corruption_start},
     .stop = {1, node_corruption_stop}},
    {.needs_store = true, .open = {1, node_defragment_first}},
    {.needs_store = true,
     .start = {11, node_hooks_start},
     .tick = {9, node_hooks_tick},
     .metrics = {5, node_metrics_hooks},
     .stop = {7, node_hooks_stop}},
    {.needs_store = true,
     .start = {1, node_log_listeners},
     .stop = {15, node_unlisten}},
    {.needs_store = true,
     .start = {12, node_neighbours_start},
     .stop = {3, node_neighbours_stop}},
    {.needs_store = true,
     .start = {7, node_publish_start},
     .tick = {11, node_publish_check},
     .stop = {14, node_publish_stop}},
    {.needs_store = true,
     .tick = {10, node_recent_tick},
     .stop = {13, node_recent_free}},
    {.needs_store = true,
     .start = {13, node_root_password_start},
     .tick = {15, node_root_password_tick},
     .stop = {13, node_root_password_stop}},
    {.needs_store = true, .start = {10, node_scrub_start}},
    {.needs_store = true,
     .open = {2, node_times_open},
     .tick = {7, node_times_tick},
     .stop = {10, node_times_close}},
    {.needs_store = true,
     .start = {2, node_version_start},
     .stop = {5, node_version_stop}},
};

/* Visits the rows `f` that have a function in `column`, in its order. */
#define EACH_FEATURE(f, column)                                      \
    for (int position = 1; position <= POSITION_MAX; position++)     \
        for (const struct feature *f = features;                     \
             f < features + sizeof features / sizeof *features; f++) \
            if (f->column.position == position)

static bool feature_is_active(const struct feature *f, const struct node *n)
{
    return !f->needs_store || !n->repair.lacks_store;
}

int node_features_open(struct node *n)
{
    EACH_FEATURE(f, open) {
        int err = feature_is_active(f, n) ? f->open.call(n) : 0;
        if (err) {
            return err;
        }
    }
    return 0;
}

void node_features_start(struct node *n)
{
    EACH_FEATURE(f, start) {
        if (feature_is_active(f, n)) {
            f->start.call(n);
        }
    }
}

void node_features_tick(struct node *n)
{
    EACH_FEATURE(f, tick) {
        if (feature_is_active(f, n)) {
            f->tick.call(n);
        }
    }
}

void node_features_metrics(struct node *n, struct buf *out)
{
    EACH_FEATURE(f, metrics) {
        f->metrics.call(n, out);
    }
}

void node_features_stop(struct node *n)
{
    EACH_FEATURE(f, stop) {
        f->stop.call(n);
    }
}
