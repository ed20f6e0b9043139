/*
 * Verifies the store in the background, in slices spread over
 * --store-scrub-period, and after each pass over the store the log. The first
 * pass after a start is faster, since a hardware failure may have caused
 * the restart. A thread of low priority reads the slices. The page cache evicts
 * pages that were read only once first, so the pages in use stay.
 *
 * A running member repairs its log alone: it continues in a new segment, and
 * deletes the damaged one as soon as its entries are in the store. If it
 * restarted before that, it would have to be replaced (replace.h).
 */
#include <stdlib.h>

#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"
#include "repair.h"
#include "server/member/node.h"
#include "server/store/store.h"

enum {
    SLICE_BYTES = 1 << 20,
    PAUSE_MS_MIN = 1000, /* limits reading to 86 GB a day */
    /* small stores are verified more often than the flag says */
    PAUSE_MS_MAX = 30 * 1000,
    QUICK_SLICES = 1000,
};

struct node_scrub {
    struct node *node;
    struct timer *timer;
    struct mvcc_scrub place;
    bool is_busy;
    int err;
    uint64_t passes, slices;
    uint64_t frame_end;   /* the argument of wal_check() */
    char log_error[1024]; /* the reason if that has failed */
};

static void scrub_read_slice(void *ctx)
{
    struct node_scrub *s = ctx;
    s->err = mvcc_scrub_read(&s->place, SLICE_BYTES);
    mvcc_scrub_end(&s->place);
}

static void scrub_schedule(struct node_scrub *s)
{
    struct node *n = s->node;
    struct kvdb_stats stats;
    kvdb_get_stats(n->store.db, &stats);
    uint64_t period_ms = (uint64_t)n->config->store_scrub_period_ns / 1000000;
    uint64_t slices = stats.used_bytes / SLICE_BYTES + 1;
    bool is_quick = s->passes == 0 && s->slices < QUICK_SLICES;
    uint64_t pause_ms = is_quick ? 0 : period_ms / slices;
    pause_ms = pause_ms > PAUSE_MS_MIN ? pause_ms : PAUSE_MS_MIN;
    timer_start(s->timer, pause_ms < PAUSE_MS_MAX ? pause_ms : PAUSE_MS_MAX, 0);
}

/* ---- the log ---- */

static void scrub_read_log(void *ctx)
{
    struct node_scrub *s = ctx;
    s->err = wal_check(s->node->paths.wal, s->frame_end);
    snprintf(s->log_error, sizeof s->log_error, "%s", wal_error_text());
}

static void scrub_renew_log(struct node_scrub *s)
{
    struct node *n = s->node;
    if (!n->repair.log_is_damaged) {
        log_error("the write-ahead log is damaged; this member is continuing "
                  "in a new segment, and will delete the damaged one once its "
                  "entries are in the store",
                  LOG_STR("path", n->paths.wal),
                  LOG_STR("damage", s->log_error));
        n->repair.log_is_damaged = true;
        wal_rotate(n->wal);
        node_store_flush(n);
    }
}

static void scrub_log_checked(void *ctx)
{
    struct node_scrub *s = ctx;
    struct node *n = s->node;
    s->is_busy = false;
    if (n->stopping || n->store.db == NULL || n->store.mvcc == NULL) {
        return;
    }
    if (s->err == ERR_CORRUPT) {
        scrub_renew_log(s);
    } else if (s->err) {
        log_warn("cannot verify the write-ahead log",
                 LOG_STR("error", s->log_error));
    } else if (n->repair.log_is_damaged) {
        n->repair.log_is_damaged = false;
        n->repair.repaired_s = clock_unix_s();
        log_warn("the write-ahead log has been repaired; check the disk",
                 LOG_STR("path", n->paths.wal));
    }
    scrub_schedule(s);
}

/* ---- the store ---- */

/* mvcc_scrub_read() reports damage through kvdb_damage(), which
 * node_repair_view() reads. */
static void scrub_slice_checked(void *ctx)
{
    struct node_scrub *s = ctx;
    struct node *n = s->node;
    s->is_busy = false;
    s->slices++;
    if (n->stopping || n->store.db == NULL || n->store.mvcc == NULL) {
        return;
    }
    if (s->err == ERR_NOT_FOUND) {
        if (s->passes++ == 0) {
            log_info("verified the entire store; no damage found");
        }
        s->frame_end = wal_frame_end(n->wal);
        s->is_busy = true;
        loop_offload_bulk(n->loop, scrub_read_log, scrub_log_checked, s);
    } else {
        scrub_schedule(s);
    }
}

static void scrub_next_slice(void *ctx)
{
    struct node_scrub *s = ctx;
    struct node *n = s->node;
    if (n->stopping || s->is_busy) {
        return;
    }
    if (n->store.db == NULL || n->store.mvcc == NULL ||
        mvcc_scrub_begin(n->store.mvcc, &s->place) != 0) {
        timer_start(s->timer, PAUSE_MS_MIN, 0);
        return;
    }
    s->is_busy = true;
    loop_offload_bulk(n->loop, scrub_read_slice, scrub_slice_checked, s);
}

void node_scrub_start(struct node *n)
{
    if (n->config->store_scrub_period_ns <= 0) {
        return;
    }
    struct node_scrub *s = mem_zalloc(sizeof *s);
    s->node = n;
    s->timer = timer_new(n->loop, scrub_next_slice, s);
    n->repair.scrub = s;
    scrub_schedule(s);
}
