/*
 * Takes over an etcd data directory. The member keeps its ids, term, vote and
 * store, and the entries of its log that are not in the store. Etcd's files are
 * not changed, but moved to another directory at the end (see place.h).
 */
#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/endian.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/text.h"
#include "datadir.h"
#include "etcd_log.h"
#include "etcd_members.h"
#include "mvcc/mvcc.h"
#include "place.h"
#include "snapshot/snapshot.h"
#include "wal/wal.h"

enum {
    LOCK_WAIT_MS = 5000,
    LOCK_POLL_MS = 50,
    LOG_POLL_US = 1000,
    CHECK_TRIES = 5,
    LOG_BYTES = 64000000, /* size of the log's first segment */
};

struct taking {
    int64_t learners_max;
    struct place place;
    char *snapshot;
    int lock;
    struct etcd_position applied; /* last entry that is applied in the store */
    bool has_members; /* the store has the members: etcd 3.6 or later */
    struct members members;
    struct etcd_log log;
    bool is_restored; /* by etcd's tools, and no etcd has run on it since */
    uint64_t snapshot_bytes;
    struct restore_taken *taken;
    atomic_int failed;
};

static bool restore_take_over_exists(const char *path)
{
    return access(path, F_OK) == 0;
}

/* ---- the store ---- */

/* Takes the lock that a running etcd holds. Waits for one that is just
 * stopping. */
static int lock_etcd_store(struct taking *t)
{
    const struct timespec pause = {.tv_nsec = LOCK_POLL_MS * 1000000};
    /* for writing if possible, since NFS requires that for an exclusive lock */
    t->lock = open(t->snapshot, O_RDWR | O_CLOEXEC);
    if (t->lock < 0) {
        t->lock = open(t->snapshot, O_RDONLY | O_CLOEXEC);
    }
    if (t->lock < 0) {
        return restore_fail(ERR_IO, "%s: %s", t->snapshot, strerror(errno));
    }
    for (int ms = 0; flock(t->lock, LOCK_EX | LOCK_NB) != 0;
         ms += LOCK_POLL_MS) {
        if (errno != EWOULDBLOCK) {
            return restore_fail(ERR_IO, "cannot lock %s: %s", t->snapshot,
                                strerror(errno));
        }
        if (ms >= LOCK_WAIT_MS) {
            return restore_fail(ERR_BUSY,
                                "etcd is still running on this data directory");
        }
        nanosleep(&pause, NULL);
    }
    return 0;
}

/* Reads applied index, term and versions from a small bucket. */
static int restore_take_over_read_rows(struct taking *t,
                                       struct snapshot_reader *r,
                                       const char *bucket)
{
    struct slice key, value;
    int err = snapshot_reader_bucket(r, bucket);
    while (err == 0 && (err = snapshot_reader_next(r, &key, &value)) == 0) {
        if (slice_eq_str(key, "consistent_index") && value.size == 8) {
            t->applied.index = get_be64(value.data);
        } else if (slice_eq_str(key, "term") && value.size == 8) {
            t->applied.term = get_be64(value.data);
        } else if (slice_eq_str(key, "clusterVersion")) {
            snprintf(t->taken->version, sizeof t->taken->version, "%.*s",
                     (int)value.size, (const char *)value.data);
        } else if (slice_eq_str(key, "storageVersion")) {
            /* etcd 3.5 keeps this row if a snapshot from cofre has it. */
            t->has_members = !slice_eq_str(value, "3.5.0");
        }
    }
    return err == ERR_NOT_FOUND ? 0 : err;
}

static int read_etcd_store(struct taking *t)
{
    struct snapshot_reader *r;
    t->applied = (struct etcd_position){0};
    t->has_members = false;
    int err = snapshot_reader_open(t->snapshot, &r);
    if (err == 0) {
        t->snapshot_bytes = snapshot_reader_bytes(r);
        err = restore_take_over_read_rows(t, r, "meta");
        err = err ? err : restore_take_over_read_rows(t, r, "cluster");
        snapshot_reader_close(r);
    }
    return err ? restore_fail_snapshot(err, t->snapshot) : 0;
}

/* ---- the log ---- */

/* The newest committed snapshot of the log; index 0: none. */
static struct etcd_position newest_snapshot(const struct etcd_log *log)
{
    struct etcd_position newest = {0};
    for (size_t i = 0; i < log->snapshot_count; i++) {
        if (log->snapshots[i].index <= log->commit &&
            log->snapshots[i].index >= newest.index) {
            newest = log->snapshots[i];
        }
    }
    return newest;
}

/* Uses a snapshot that etcd had received from the leader, but had not yet
 * installed when it stopped. */
static int use_received_snapshot(struct taking *t,
                                 struct etcd_position snapshot)
{
    free(t->snapshot);
    t->snapshot = mem_printf("%s/snap/%016llx.snap.db", t->place.member,
                             (unsigned long long)snapshot.index);
    if (!restore_take_over_exists(t->snapshot)) {
        return restore_fail(
            ERR_CORRUPT,
            "the store is older than the start of the log, and %s is missing",
            t->snapshot);
    }
    int err = read_etcd_store(t);
    if (err == 0 && t->applied.index < snapshot.index) {
        t->applied = snapshot;
    }
    etcd_log_advance(&t->log, t->applied);
    return err;
}

/* Before etcd 3.5 the store has no term, so it is that of the log's entry or of
 * the snapshot. */
static int find_term(struct taking *t, struct etcd_position snapshot)
{
    if (t->applied.term == 0) {
        t->applied.term =
            t->log.base.index == t->applied.index ? t->log.base.term : 0;
    }
    if (t->applied.term == 0 && snapshot.index == t->applied.index) {
        t->applied.term = snapshot.term;
    }
    return t->applied.term || t->applied.index == 0
               ? 0
               : restore_fail(ERR_CORRUPT, "log entry %llu is missing",
                              (unsigned long long)t->applied.index);
}

static int restore_take_over_read_log(struct taking *t)
{
    int err = etcd_log_read(t->place.log, t->applied.index, &t->log);
    if (err) {
        return err;
    }
    struct etcd_position snapshot = newest_snapshot(&t->log);
    if (snapshot.index > t->applied.index) {
        err = use_received_snapshot(t, snapshot);
    }
    if (err == 0 && t->log.base.index > t->applied.index) {
        err = restore_fail(ERR_CORRUPT, "log entry %llu is missing",
                           (unsigned long long)t->applied.index + 1);
    }
    return err ? err : find_term(t, snapshot);
}

static int restore_take_over_read_members(struct taking *t)
{
    if (t->has_members) {
        return 0;
    }
    char *dir = mem_printf("%s/snap", t->place.member);
    int err = etcd_members_read(dir, &t->log, t->applied.index, t->learners_max,
                                &t->members, &t->taken->has_v2_keys);
    free(dir);
    return err;
}

/* ---- the new files ---- */

/* Called on the log's writer thread. */
static void restore_take_over_log_failed(void *ctx, int err, const char *text)
{
    atomic_store((atomic_int *)ctx, err);
}

static int restore_take_over_make_log(struct taking *t, const char *dir)
{
    const struct wal_config config = {
        .dir = dir, .fatal = restore_take_over_log_failed, .ctx = &t->failed};
    const struct wal_identity who = {t->log.member_id, t->log.cluster_id};
    const uint8_t mark = WAL_MARK_INSTALL;
    struct wal *w;
    int err = wal_create(&config, &who, &w);
    if (err != 0) {
        return restore_fail(err, "%s", wal_error_text());
    }
    wal_snapshot(w, t->applied.index, t->applied.term, slice_of(&mark, 1));
    for (size_t i = 0; i < t->log.count; i++) {
        const struct etcd_entry *e = &t->log.entries[i];
        wal_entry(w, e->term, e->index, e->type, bytes_slice(e->data));
    }
    wal_hard_state(w, t->log.term, t->log.vote, t->log.commit);
    uint64_t sequence = wal_submit(w, true);
    while (err == 0 && wal_durable(w) < sequence) {
        usleep(LOG_POLL_US);
        err = atomic_load(&t->failed);
    }
    wal_close(w);
    return err ? restore_fail(err, "cannot write the log in %s: %s", dir,
                              err_text(err))
               : 0;
}

static int restore_take_over_check_room(const struct taking *t)
{
    const struct place *p = &t->place;
    uint64_t log_here = p->is_log_outside ? 0 : LOG_BYTES;
    int err =
        restore_directory_check_room(p->member, t->snapshot_bytes + log_here);
    return err || !p->is_log_outside
               ? err
               : restore_directory_check_room(p->log, LOG_BYTES);
}

static int restore_take_over_make_store(struct taking *t)
{
    const struct mvcc_restore how = {.index = t->applied.index,
                                     .term = t->applied.term};
    char *store = mem_printf("%s/store.mdb", t->place.part);
    struct mvcc_restored restored;
    int err = mvcc_restore(t->snapshot, store, &how, &restored);
    err = err ? restore_fail_snapshot(err, t->snapshot) : 0;
    const struct members *ms = t->has_members ? NULL : &t->members;
    if (err == 0 && t->is_restored) {
        err = restore_begin_history(t->place.part, ms, &restored);
    } else if (err == 0) {
        err = restore_write_members(store, ms);
    }
    free(store);
    return err;
}

/* etcd's restore leaves a snapshot in term 1, which never has a leader. Such a
 * member begins as one that run.c has restored, one entry later. */
static void restore_take_over_check_restored(struct taking *t)
{
    t->is_restored = t->log.term == 1 && t->log.count == 0 &&
                     t->applied.index &&
                     newest_snapshot(&t->log).index == t->applied.index;
    if (t->is_restored) {
        t->log.commit = ++t->applied.index;
    }
}

static int make_member(struct taking *t)
{
    restore_take_over_check_restored(t);
    int err = place_begin(&t->place);
    err = err ? err : restore_take_over_check_room(t);
    err = err ? err : restore_take_over_make_store(t);
    err = err ? err : restore_take_over_make_log(t, t->place.part_log);
    if (err) {
        place_abandon(&t->place);
        return err;
    }
    struct restore_taken *taken = t->taken;
    char when[TEXT_STAMP_SIZE];
    text_stamp(clock_unix_s(), when);
    snprintf(taken->aside, sizeof taken->aside, "etcd-%s-%s",
             taken->version[0] ? taken->version : "old", when);
    return place_replace(&t->place, taken->aside);
}

/* If etcd is started on cofre's data directory, it creates a second store. */
static int restore_take_over_check_one_store(const struct taking *t)
{
    char *own = mem_printf("%s/store.mdb", t->place.member);
    int err =
        restore_take_over_exists(own)
            ? restore_fail(
                  ERR_EXISTS,
                  "found both a cofre store (%s) and an etcd store (%s); move "
                  "the one that you do not want out of the data directory",
                  own, t->snapshot)
            : 0;
    free(own);
    return err;
}

static int taking_read(struct taking *t)
{
    int err = read_etcd_store(t);
    err = err ? err : restore_take_over_read_log(t);
    return err ? err : restore_take_over_read_members(t);
}

static int restore_take_over_take(struct taking *t)
{
    int err = restore_take_over_check_one_store(t);
    err = err ? err : lock_etcd_store(t);
    err = err ? err : taking_read(t);
    err = err ? err : make_member(t);
    t->taken->member_id = t->log.member_id;
    t->taken->index = t->applied.index;
    t->taken->entry_count = t->log.count;
    return err;
}

static void taking_init(struct taking *t, const struct restore_etcd *etcd,
                        struct restore_taken *ret_taken)
{
    *t = (struct taking){
        .learners_max = etcd->learners_max, .lock = -1, .taken = ret_taken};
    *ret_taken = (struct restore_taken){0};
    place_init(&t->place, etcd->data_dir, etcd->wal_dir);
    t->snapshot = mem_printf("%s/snap/db", t->place.member);
}

static void taking_release(struct taking *t)
{
    if (t->lock >= 0) {
        close(t->lock);
    }
    etcd_log_release(&t->log);
    members_release(&t->members);
    place_release(&t->place);
    free(t->snapshot);
}

int restore_take_over(const struct restore_etcd *etcd,
                      struct restore_taken *ret_taken)
{
    struct taking t;
    taking_init(&t, etcd, ret_taken);
    int err = restore_take_over_exists(t.snapshot) ? restore_take_over_take(&t)
                                                   : place_finish(&t.place);
    if (err == 0 && !restore_take_over_exists(t.snapshot) &&
        etcd_log_exists(t.place.log)) {
        err = restore_fail(
            ERR_NOT_FOUND,
            "found an etcd write-ahead log, but its store is missing: %s",
            t.snapshot);
    }
    taking_release(&t);
    return err;
}

/* ---- checks that change nothing ---- */

static int taking_check_names(const struct taking *t)
{
    static const char *const buckets[] = {"authUsers", "authRoles"};
    struct snapshot_reader *r;
    struct slice name = {NULL, 0}, row;
    int err = snapshot_reader_open(t->snapshot, &r);
    if (err) {
        return restore_fail_snapshot(err, t->snapshot);
    }
    for (size_t i = 0; i < sizeof buckets / sizeof *buckets; i++) {
        int more = snapshot_reader_bucket(r, buckets[i]);
        while (more == 0 && name.size <= KVDB_KEY_SIZE_MAX) {
            more = snapshot_reader_next(r, &name, &row);
        }
    }
    snapshot_reader_close(r);
    return name.size <= KVDB_KEY_SIZE_MAX
               ? 0
               : restore_fail(ERR_UNSUPPORTED,
                              "a user or role has a name longer than %d bytes; "
                              "delete it first",
                              KVDB_KEY_SIZE_MAX);
}

static int taking_check(struct taking *t)
{
    int err = restore_take_over_exists(t->snapshot)
                  ? restore_take_over_check_one_store(t)
                  : restore_fail(ERR_NOT_FOUND, "%s: %s", t->snapshot,
                                 strerror(errno));
    err = err ? err : taking_read(t);
    err = err ? err : taking_check_names(t);
    err = err ? err : place_check(&t->place);
    return err ? err : restore_take_over_check_room(t);
}

/* The files of a running etcd can change between two reads, and then look
 * damaged. */
int restore_preview_take_over(const struct restore_etcd *etcd,
                              struct restore_taken *ret_taken)
{
    int err = ERR_CORRUPT;
    for (int i = 0; i < CHECK_TRIES && err == ERR_CORRUPT; i++) {
        struct taking t;
        taking_init(&t, etcd, ret_taken);
        err = taking_check(&t);
        taking_release(&t);
    }
    return err;
}

int restore_read_etcd_ids(const char *log_dir, uint64_t *ret_cluster_id,
                          uint64_t *ret_member_id)
{
    struct etcd_log log;
    int err = ERR_CORRUPT;
    for (int i = 0; i < CHECK_TRIES && err == ERR_CORRUPT; i++) {
        err = etcd_log_read(log_dir, INT64_MAX, &log);
    }
    if (err == 0) {
        *ret_cluster_id = log.cluster_id;
        *ret_member_id = log.member_id;
        etcd_log_release(&log);
    }
    return err;
}
