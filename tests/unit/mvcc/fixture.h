/* A store in the working folder, and functions with which tests change it. */
#ifndef TESTS_MVCC_FIXTURE_H
#define TESTS_MVCC_FIXTURE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/err.h"
#include "base/mem.h"
#include "mvcc/block.h"
#include "mvcc/index.h"
#include "mvcc/mvcc.h"

#define FIXTURE_PATH "store.db"

struct fixture {
    struct kvdb *db;
    struct mvcc *m;
    uint64_t index;
    int fatal_err;
    bool no_thread;   /* kvdb_drain() runs the jobs step by step */
    bool is_unpacked; /* a new store gets format 2 */
};

static inline void fixture_fatal(void *ctx, int err, const char *text)
{
    struct fixture *f = ctx;
    f->fatal_err = err;
}

static inline void fixture_open(struct fixture *f)
{
    struct kvdb_config config = {
        .path = FIXTURE_PATH,
        .no_fsync = true,
        .no_thread = f->no_thread,
        .is_unpacked = f->is_unpacked,
        .fatal = fixture_fatal,
        .ctx = f,
    };
    assert_int_equal(kvdb_open(&config, &f->db), 0);
    struct mvcc_config mc = {.db = f->db};
    assert_int_equal(mvcc_open(&mc, &f->m), 0);
    f->index = mvcc_applied_index(f->m);
}

static inline void fixture_close(struct fixture *f)
{
    mvcc_close(f->m);
    kvdb_close(f->db);
    f->m = NULL;
    f->db = NULL;
}

static inline void fixture_new_as(struct fixture *f, bool no_thread,
                                  bool is_unpacked)
{
    *f = (struct fixture){.no_thread = no_thread, .is_unpacked = is_unpacked};
    unlink(FIXTURE_PATH);
    unlink(FIXTURE_PATH "-lock");
    fixture_open(f);
}

static inline void fixture_new(struct fixture *f)
{
    fixture_new_as(f, false, false);
}

/* Creates a store without a thread: kvdb_drain() runs the jobs, one step of
 * each in turn. For tests that act between two steps. */
static inline void fixture_new_stepped(struct fixture *f)
{
    fixture_new_as(f, true, false);
}

static inline void fixture_reopen(struct fixture *f)
{
    fixture_close(f);
    fixture_open(f);
}

static inline void fixture_flushed(void *ctx, int err)
{
    *(int *)ctx = err;
}

/* Flushes and returns the result. */
static inline int fixture_flush(struct fixture *f)
{
    int err = 1;
    mvcc_flush(f->m, fixture_flushed, &err);
    kvdb_drain(f->db);
    assert_true(err <= 0);
    return err;
}

/* The same, but the rows of the index may stay pending. */
static inline int fixture_flush_records(struct fixture *f)
{
    int err = 1;
    mvcc_flush_records(f->m, fixture_flushed, &err);
    kvdb_drain(f->db);
    assert_true(err <= 0);
    return err;
}

static inline void fixture_put_one(struct fixture *f, struct slice key,
                                   struct slice value, int64_t lease)
{
    struct mvcc_stat stat;
    int err = mvcc_stat(f->m, key, &stat);
    assert_true(err == 0 || err == ERR_KEY_NOT_FOUND);
    assert_int_equal(mvcc_put(f->m, key, value, lease, err == 0 ? &stat : NULL),
                     0);
}

/* A transaction of one put. */
static inline void fixture_put(struct fixture *f, const char *key,
                               const char *value)
{
    mvcc_begin(f->m);
    fixture_put_one(f, slice_str(key), slice_str(value), 0);
    mvcc_end(f->m, ++f->index, 1);
}

static inline void fixture_delete(struct fixture *f, const char *key)
{
    int64_t count;
    mvcc_begin(f->m);
    assert_int_equal(mvcc_delete_range(f->m, slice_str(key), (struct slice){0},
                                       false, NULL, NULL, &count),
                     0);
    mvcc_end(f->m, ++f->index, 1);
}

static inline int fixture_compact(struct fixture *f, int64_t revision)
{
    int done = 1;
    mvcc_begin(f->m);
    int err = mvcc_compact(f->m, revision, fixture_flushed, &done);
    mvcc_end(f->m, ++f->index, 1);
    kvdb_drain(f->db);
    return err ? err : done;
}

static inline void fixture_expect(struct fixture *f, const char *key,
                                  const char *value)
{
    struct mvcc_kv kv;
    int err = mvcc_get(f->m, slice_str(key), &kv);
    if (value == NULL) {
        assert_int_equal(err, ERR_KEY_NOT_FOUND);
        return;
    }
    assert_int_equal(err, 0);
    assert_true(slice_eq_str(kv.value, value));
}

/* The number of records in LMDB. */
static inline uint64_t fixture_record_count(struct fixture *f)
{
    struct mvcc_records r;
    uint64_t count = 0;
    assert_int_equal(
        mvcc_records_open(kvdb_reader(f->db), kvdb_dbi(f->db, KVDB_REV), &r),
        0);
    while (mvcc_records_next(&r) == 0) {
        count++;
    }
    mvcc_records_close(&r);
    return count;
}

/* The number of versions in LMDB's index. */
static inline uint64_t fixture_version_count(struct fixture *f)
{
    MDB_cursor *cursor;
    MDB_val k, v;
    uint64_t count = 0;
    assert_int_equal(mdb_cursor_open(kvdb_reader(f->db),
                                     kvdb_dbi(f->db, KVDB_INDEX), &cursor),
                     0);
    while (mdb_cursor_get(cursor, &k, &v, MDB_NEXT) == 0) {
        struct mvcc_pack p = {0};
        struct mvcc_version version;
        count += !mvcc_is_pack(v);
        assert_true(!mvcc_is_pack(v) || mvcc_pack_open(k, v, &p) == 0);
        for (; p.versions.size; mvcc_pack_next(&p)) {
            for (struct slice rest = p.versions;
                 mvcc_version_take(&rest, &version);) {
                count++;
            }
        }
    }
    mdb_cursor_close(cursor);
    return count;
}

#endif
