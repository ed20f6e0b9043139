/*
 * Returns free space of the store to the file system by defragmenting it
 * whenever most of the file is free. The store is copied in slices, with pauses
 * between them that leave the disk to other work.
 *
 * A defragmentation also protects the quota from a slow snapshot, whose read
 * transaction keeps freed pages from being reused. The snapshot continues to
 * read the old file, which stops growing, and writes continue in the new one.
 */
#include <stdio.h>

#include "base/err.h"
#include "base/log.h"
#include "server/member/node.h"
#include "space.h"

enum {
    FREE_BYTES_MIN = 128 << 20,
    SETTLED_BYTES = 16 << 20, /* a larger decrease means a running compaction */
    CHECKS_SKIPPED = 60,      /* after a failure */
    BYTES_TEXT_MAX = 32,
};

struct node_space {
    struct timer *timer;
    struct timer *pause;  /* between two slices of a defragmentation */
    uint32_t skip_checks; /* left to skip after a failure */
    uint64_t used_bytes;  /* at the last check */
    uint64_t file_bytes;  /* before the defragmentation under way */
};

static bool space_is_mostly_free(const struct kvdb_stats *s)
{
    uint64_t free_bytes = s->file_bytes - s->used_bytes;
    return free_bytes >= FREE_BYTES_MIN && free_bytes > s->used_bytes;
}

static void space_go_on(void *ctx)
{
    struct node *n = ctx;
    if (n->store.db) {
        kvdb_defragment_next(n->store.db);
    }
}

static void space_on_pause(void *ctx, uint64_t busy_ns)
{
    struct node *n = ctx;
    uint64_t share = n->config->free_space_disk_share;
    timer_start(n->space->pause, busy_ns * (100 - share) / share / 1000000, 0);
}

static void space_on_defragmented(void *ctx, int err)
{
    struct node *n = ctx;
    struct kvdb_stats now;
    if (err == ERR_CANCELED || n->store.db == NULL) {
        /* a snapshot is being installed, a client defragments, or the node
         * stops */
        return;
    }
    kvdb_get_stats(n->store.db, &now);
    if (err == ERR_NO_SPACE) {
        log_warn("cannot reclaim free space from the store file: not enough "
                 "disk space for a defragmented copy",
                 LOG_UINT("bytes", now.file_bytes),
                 LOG_UINT("bytes-of-the-copy", now.used_bytes));
    } else if (err) {
        log_warn("could not reclaim free space from the store file",
                 LOG_ERR(err));
    } else {
        log_info("reclaimed free space from the store file",
                 LOG_UINT("bytes-before", n->space->file_bytes),
                 LOG_UINT("bytes-now", now.file_bytes));
    }
    n->space->skip_checks = err ? CHECKS_SKIPPED : 0;
}

/* Starts when the used space has been stable for two checks, since a running
 * compaction will free more. */
static void space_check(void *ctx)
{
    struct node *n = ctx;
    struct node_space *s = n->space;
    struct kvdb_stats now;
    if (n->store.db == NULL || n->store.mvcc == NULL ||
        kvdb_is_defragmenting(n->store.db)) {
        return;
    }
    if (s->skip_checks) {
        s->skip_checks--;
        return;
    }
    kvdb_get_stats(n->store.db, &now);
    bool is_settled = now.used_bytes + SETTLED_BYTES > s->used_bytes;
    s->used_bytes = now.used_bytes;
    if (is_settled && space_is_mostly_free(&now)) {
        s->file_bytes = now.file_bytes;
        kvdb_defragment_slowly(n->store.db, space_on_pause,
                               space_on_defragmented, n);
    }
}

static void space_on_unpinned(void *ctx, int err)
{
    struct node *n = ctx;
    if (n->store.db) {
        kvdb_rewrite_end(n->store.db);
    }
    space_on_defragmented(n, err);
}

void node_space_after_commit(struct node *n)
{
    uint64_t quota = config_quota_bytes(n->config);
    struct kvdb_stats now;
    if (n->space == NULL || n->space->skip_checks || n->stopping ||
        quota == 0 || n->store.mvcc == NULL ||
        !mvcc_snapshot_grows_file(n->store.mvcc)) {
        return;
    }
    kvdb_get_stats(n->store.db, &now);
    /* The copy starts when free pages take more of the quota than is left. They
     * do not count while it runs, so writes continue and no second one starts.
     */
    uint64_t filled = now.filled_bytes + mvcc_delta_plain_bytes(n->store.mvcc);
    if (now.filled_free_bytes && filled + now.filled_free_bytes > quota) {
        log_info("defragmenting the store, because a slow snapshot keeps its "
                 "free pages from being reused",
                 LOG_UINT("free-bytes", now.file_bytes - now.used_bytes));
        n->space->file_bytes = now.file_bytes;
        kvdb_rewrite_begin(n->store.db);
        kvdb_defragment(n->store.db, space_on_unpinned, n);
    }
}

void node_space_start(struct node *n)
{
    uint64_t every_ms = (uint64_t)n->config->free_space_check_time_ns / 1000000;
    if (every_ms) {
        n->space = mem_zalloc(sizeof *n->space);
        n->space->pause = timer_new(n->loop, space_go_on, n);
        n->space->timer = timer_new(n->loop, space_check, n);
        timer_start(n->space->timer, every_ms, every_ms);
    }
}

/* ---- at the start ---- */

/* "10 MB" for 10485760: the format of go-humanize, which etcd uses. */
static void space_put_bytes(char to[BYTES_TEXT_MAX], uint64_t bytes)
{
    static const char *const units[] = {"B",  "kB", "MB", "GB",
                                        "TB", "PB", "EB"};
    double value = (double)bytes;
    int unit = 0;
    while (value >= 1000 && unit < 6) {
        value /= 1000;
        unit++;
    }
    snprintf(to, BYTES_TEXT_MAX, unit && value < 10 ? "%.1f %s" : "%.0f %s",
             value, units[unit]);
}

static void space_on_first_defragmented(void *ctx, int err)
{
    if (err) {
        log_warn("could not defragment at startup", LOG_ERR(err));
    }
}

int node_defragment_first(struct node *n)
{
    uint64_t least = n->config->defrag_threshold_mb << 20;
    if (least == 0) {
        return 0;
    }
    struct kvdb_stats stats;
    kvdb_get_stats(n->store.db, &stats);
    if (stats.file_bytes - stats.used_bytes >= least) {
        kvdb_defragment(n->store.db, space_on_first_defragmented, n);
        return 0;
    }
    char size[BYTES_TEXT_MAX], used[BYTES_TEXT_MAX], limit[BYTES_TEXT_MAX];
    space_put_bytes(size, stats.file_bytes);
    space_put_bytes(used, stats.used_bytes);
    space_put_bytes(limit, least);
    log_info("Skipping defragmentation",
             LOG_UINT("current-db-size-bytes", stats.file_bytes),
             LOG_STR("current-db-size", size),
             LOG_UINT("current-db-size-in-use-bytes", stats.used_bytes),
             LOG_STR("current-db-size-in-use", used),
             LOG_UINT("bootstrap-defrag-threshold-bytes", least),
             LOG_STR("bootstrap-defrag-threshold", limit));
    return 0;
}
