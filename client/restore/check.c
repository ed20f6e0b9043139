/*
 * Checks whether a node can start on a data directory. Opens log and store as a
 * start does, and reads every record. Opening may repair and convert files, so
 * this is done to a copy.
 */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/err.h"
#include "base/mem.h"
#include "internal.h"
#include "kvdb/kvdb.h"
#include "mvcc/mvcc.h"
#include "proto/proto.h"
#include "wal/wal.h"

enum { LEARNERS_MAX = 1 << 20 }; /* no limit: --max-learners is unknown here */

/* ---- the log ---- */

struct log_summary {
    uint64_t base; /* index before the first entry */
    uint64_t last;
    uint64_t term;
    bool is_begun;
    bool has_gap; /* entries are missing; restore_error_text() is set */
};

static int restore_check_on_entry(void *ctx, uint64_t term, uint64_t index,
                                  uint32_t type, struct slice data)
{
    struct log_summary *s = ctx;
    if (!s->is_begun) {
        s->is_begun = true;
        s->base = s->last = index - 1;
    }
    if (index <= s->base) {
        return 0;
    }
    if (index > s->last + 1) {
        s->has_gap = true;
        return restore_fail(
            ERR_CORRUPT,
            "the log contains entry %llu directly after entry %llu",
            (unsigned long long)index, (unsigned long long)s->last);
    }
    s->last = index;
    return 0;
}

static int restore_check_on_hard_state(void *ctx, uint64_t term, uint64_t vote,
                                       uint64_t commit)
{
    ((struct log_summary *)ctx)->term = term;
    return 0;
}

static int restore_check_on_snapshot(void *ctx, uint64_t index, uint64_t term,
                                     struct slice mark)
{
    struct log_summary *s = ctx;
    if (mark.size && mark.data[0] == WAL_MARK_INSTALL) {
        s->is_begun = true;
        s->base = s->last = index;
    }
    return 0;
}

static void restore_on_log_failure(void *ctx, int err, const char *text)
{
    restore_fail(err, "%s", text);
}

int restore_read_log(const char *dir, const struct wal_replay *replay,
                     struct wal_identity *ret_who, struct wal_stats *ret_stats)
{
    const struct wal_config config = {.dir = dir,
                                      .no_fsync = true,
                                      .no_thread = true,
                                      .fatal = restore_on_log_failure};
    struct wal *w;
    int err = wal_open(&config, replay, ret_who, &w);
    if (err == 0) {
        wal_get_stats(w, ret_stats);
        wal_close(w);
    }
    return err;
}

static int restore_check_read_log(const char *dir, struct log_summary *seen,
                                  struct restore_check *ret)
{
    const struct wal_replay replay = {restore_check_on_entry,
                                      restore_check_on_hard_state,
                                      restore_check_on_snapshot, seen};
    struct wal_identity who;
    struct wal_stats stats;
    int err = restore_read_log(dir, &replay, &who, &stats);
    if (err) {
        return seen->has_gap ? err : restore_fail(err, "%s", wal_error_text());
    }
    ret->member_id = who.member_id;
    ret->cluster_id = who.cluster_id;
    ret->log_last = seen->last;
    ret->term = seen->term;
    ret->torn_bytes = stats.torn_bytes_cut;
    return 0;
}

/* ---- the store ---- */

static int count_row(void *ctx, struct slice key, struct slice value)
{
    ++*(uint32_t *)ctx;
    return 0;
}

/* Checks that the record found by the index has this key and revision. */
static bool is_record_of_key(void *ctx, const struct mvcc_kv *kv)
{
    struct slice rest = kv->encoded;
    struct proto_field f;
    int64_t mod = 0;
    bool has_key = kv->key.size == 0;
    while (proto_next(&rest, &f) > 0) {
        has_key |= f.number == KEY_VALUE_KEY && slice_eq(f.bytes, kv->key);
        mod = f.number == KEY_VALUE_MOD_REVISION ? (int64_t)f.value : mod;
    }
    *(bool *)ctx = has_key && mod == kv->mod_revision;
    return *(bool *)ctx;
}

static int read_index(struct mvcc *m, int64_t *ret_count)
{
    const struct mvcc_range all = {.key = slice_of("", 1),
                                   .end = slice_of("", 1)};
    bool is_good = true;
    int err = mvcc_range(m, &all, is_record_of_key, &is_good, ret_count);
    return err || is_good ? err : ERR_CORRUPT;
}

static void on_snapshot(void *ctx, struct mvcc_snapshot *snapshot, int err)
{
    *(struct mvcc_snapshot **)ctx = snapshot;
}

struct mvcc_snapshot *restore_open_snapshot(const struct restore_store *s)
{
    struct mvcc_snapshot *snapshot = NULL;
    mvcc_snapshot_open(s->mvcc, on_snapshot, &snapshot);
    kvdb_drain(s->db);
    return snapshot;
}

/* Counts the keys by the records alone, without the index. */
static int read_records(const struct restore_store *store, int64_t *ret_count)
{
    struct restore_count c = {.compacted = mvcc_compact_revision(store->mvcc)};
    struct mvcc_snapshot *snapshot = restore_open_snapshot(store);
    struct slice name, rev, kv;
    int64_t revision;
    if (!snapshot) {
        return ERR_CORRUPT;
    }
    const struct snapshot_source *s = mvcc_snapshot_source(snapshot);
    int err = s->rewind(s->ctx);
    while (!err && !(err = s->next_bucket(s->ctx, &name))) {
        bool is_keys = slice_eq_str(name, "key");
        while ((err = s->next_record(s->ctx, &rev, &kv)) == 0 &&
               (!is_keys ||
                (err = restore_count_record(&c, rev, kv, &revision)) == 0)) {
        }
        err = err == ERR_NOT_FOUND ? 0 : err;
    }
    mvcc_snapshot_close(snapshot);
    /* Without c.empty_key, because the index does not have that record. */
    *ret_count = c.live;
    return err == ERR_NOT_FOUND ? 0 : err;
}

/* Finds what a running node would find in the background. */
static int restore_check_scrub(struct mvcc *m)
{
    struct mvcc_scrub scrub = {0};
    int err = mvcc_scrub_begin(m, &scrub);
    if (err == 0) {
        err = mvcc_scrub_read(&scrub, UINT64_MAX);
        mvcc_scrub_end(&scrub);
    }
    return err == ERR_NOT_FOUND ? 0 : err;
}

static int restore_check_read_all(const struct restore_store *s,
                                  struct restore_check *ret)
{
    int64_t count = 0;
    kvdb_drain(s->db); /* finishes an interrupted compaction */
    int err = read_index(s->mvcc, &ret->key_count);
    err = err ? err : read_records(s, &count);
    err = err ? err : count == ret->key_count ? 0 : ERR_CORRUPT;
    err = err ? err : restore_check_scrub(s->mvcc);
    return err ? restore_fail(err, "cannot read the store: %s", err_text(err))
               : 0;
}

static int restore_check_read_store(const char *path, struct restore_check *ret)
{
    struct restore_store s;
    struct kvdb_stats stats;
    int err = restore_store_open(path, false, &s);
    if (err) {
        return err;
    }
    kvdb_get_stats(s.db, &stats);
    ret->store_bytes = stats.file_bytes;
    ret->revision = mvcc_revision(s.mvcc);
    ret->store_index = mvcc_durable_index(s.mvcc);
    kvdb_each(s.db, KVDB_MEMBERS, count_row, &ret->member_count);
    kvdb_each(s.db, KVDB_AUTH_USERS, count_row, &ret->user_count);
    err = restore_check_read_all(&s, ret);
    restore_store_close(&s);
    return err;
}

/* ---- log and store ---- */

static int restore_check_take_over(const char *copy, struct restore_check *ret)
{
    const struct restore_etcd etcd = {copy, "", LEARNERS_MAX};
    struct restore_taken taken;
    int err = restore_take_over(&etcd, &taken);
    if (!err && taken.member_id) {
        ret->is_etcd = true;
        memcpy(ret->version, taken.version, sizeof ret->version);
    }
    return err;
}

static int read_both(const char *log, const char *store,
                     struct restore_check *ret)
{
    struct log_summary seen = {0};
    bool has_store = access(store, F_OK) == 0;
    int has_log = wal_exists(log);
    if (has_log < 0) {
        return restore_fail(has_log, "%s", wal_error_text());
    }
    if (!has_log || !has_store) {
        return restore_fail(ERR_NOT_FOUND, "%s",
                            has_log     ? "found a log but no store"
                            : has_store ? "found a store but no log; specify "
                                          "the log directory with --wal-dir"
                                        : "found neither a log nor a store");
    }
    int err = restore_check_read_log(log, &seen, ret);
    err = err ? err : restore_check_read_store(store, ret);
    if (!err && ret->store_index < seen.base) {
        err = restore_fail(
            ERR_CORRUPT,
            "the store ends at entry %llu, but the log starts after entry "
            "%llu; they are from different points in time",
            (unsigned long long)ret->store_index,
            (unsigned long long)seen.base);
    }
    return err;
}

int restore_check(const char *copy, struct restore_check *ret_check)
{
    char *log = mem_printf("%s/member/wal", copy);
    char *store = mem_printf("%s/member/store.mdb", copy);
    *ret_check = (struct restore_check){0};
    int err = restore_check_take_over(copy, ret_check);
    err = err ? err : read_both(log, store, ret_check);
    free(log);
    free(store);
    return err;
}
