/*
 * Random changes between the slices of a defragmentation. When the new file
 * replaces the old one, both must have the same rows.
 */
#include "fixture.h"

#include "base/rng.h"
#include "kvdb/internal.h"
#include "mvcc/internal.h"

enum { SEEDS = 60, TURNS = 1500, KEYS = 60, LONG_KEY = 590 };

struct world {
    struct fixture f;
    struct rng rng;
    bool is_busy;
    uint32_t replaced; /* finished defragmentations */
    uint32_t slow;     /* number of these with pauses */
    char keys[KEYS][LONG_KEY + 1];
};

static uint64_t below(struct world *w, uint64_t end)
{
    return rng_below(&w->rng, end);
}

/* ---- changes ---- */
static void put_some(struct world *w)
{
    char value[400];
    memset(value, 'v', sizeof value);
    mvcc_begin(w->f.m);
    uint64_t first = below(w, KEYS), count = 1 + below(w, 4);
    for (uint64_t i = first; i < first + count && i < KEYS; i++) {
        /* The first key has more versions than fit into a page. */
        fixture_put_one(&w->f, slice_str(w->keys[below(w, 3) ? i : 0]),
                        slice_of(value, below(w, sizeof value)),
                        below(w, 3) ? 0 : 1 + (int64_t)below(w, 5));
        first += below(w, 10);
        i = i < first ? first : i;
    }
    mvcc_end(w->f.m, ++w->f.index, 1);
}

static void compacted(void *ctx, int err)
{
}

static void compact(struct world *w)
{
    uint64_t span = (uint64_t)mvcc_revision(w->f.m) + 1;
    mvcc_begin(w->f.m);
    mvcc_compact(w->f.m, (int64_t)below(w, span), compacted, NULL);
    mvcc_end(w->f.m, ++w->f.index, 1);
}

static void stage(struct world *w)
{
    char key[8];
    static const char value[300];
    enum kvdb_table table = below(w, 2) ? KVDB_MEMBERS : KVDB_LEASE;
    snprintf(key, sizeof key, "%d", (int)below(w, 40));
    if (below(w, 30) == 0) {
        kvdb_stage_clear(w->f.db, table);
    } else if (below(w, 3) == 0) {
        kvdb_stage_del(w->f.db, table, slice_str(key));
    } else {
        kvdb_stage_put(w->f.db, table, slice_str(key),
                       slice_of(value, below(w, sizeof value)));
    }
}

/* Changes the checksum of a row in the index, as seal.c does. */
struct reseal {
    struct kvdb_job job;
    struct world *w;
};

static int reseal_run(struct kvdb_job *job, MDB_txn *txn)
{
    struct world *w = container_of(job, struct reseal, job)->w;
    MDB_cursor *cursor;
    MDB_val k = {strlen(w->keys[0]), w->keys[0]}, v;
    MDB_dbi table = kvdb_dbi(w->f.db, KVDB_INDEX);
    assert_int_equal(mdb_cursor_open(txn, table, &cursor), 0);
    int rc = mdb_cursor_get(cursor, &k, &v, MDB_SET_KEY);
    for (uint64_t n = below(w, 300); rc == 0 && n > 0; n--) {
        rc = mdb_cursor_get(cursor, &k, &v, MDB_NEXT_DUP);
    }
    if (rc == 0 && !mvcc_is_pack(v)) {
        enum { CHECK_AT = 20 };
        uint8_t version[MVCC_VERSION_SIZE];
        memcpy(version, v.mv_data, sizeof version);
        memset(version + CHECK_AT, 0, 2);
        v.mv_data = version;
        if (!mvcc_version_seal(kvdb_slice(k), version)) {
            fail();
        }
        if (below(w, 2)) {
            memset(version + CHECK_AT, 0, 2);
        }
        assert_int_equal(kvdb_cursor_replace(cursor, &k, &v), 0);
    }
    mdb_cursor_close(cursor);
    return 0;
}

static void reseal_done(struct kvdb_job *job, int err)
{
    assert_true(err == 0 || err == ERR_CANCELED);
    free(container_of(job, struct reseal, job));
}

static void reseal(struct world *w)
{
    struct reseal *r = mem_zalloc(sizeof *r);
    r->job = (struct kvdb_job){.run = reseal_run, .done = reseal_done};
    r->w = w;
    kvdb_submit(w->f.db, &r->job);
}

static void change(struct world *w)
{
    uint64_t kind = below(w, 100);
    if (kind < 60) {
        put_some(w);
    } else if (kind < 72) {
        fixture_delete(&w->f, w->keys[below(w, KEYS)]);
    } else if (kind < 84) {
        stage(w);
    } else if (kind < 94) {
        (below(w, 3) ? mvcc_flush_records : mvcc_flush)(w->f.m, NULL, NULL);
    } else if (kind < 97) {
        reseal(w);
    } else {
        compact(w);
    }
}

/* ---- the two files ---- */
static void compare(struct world *w, MDB_txn *old, MDB_txn *new, int table)
{
    MDB_cursor *at[2];
    MDB_val k[2], v[2];
    MDB_dbi dbi = w->f.db->dbi[table];
    assert_int_equal(mdb_cursor_open(old, dbi, &at[0]), 0);
    assert_int_equal(mdb_cursor_open(new, dbi, &at[1]), 0);
    for (int rc = 0; rc == 0;) {
        rc = mdb_cursor_get(at[0], &k[0], &v[0], MDB_NEXT);
        assert_int_equal(mdb_cursor_get(at[1], &k[1], &v[1], MDB_NEXT), rc);
        if (rc == 0) {
            assert_true(slice_eq(kvdb_slice(k[0]), kvdb_slice(k[1])));
            assert_true(slice_eq(kvdb_slice(v[0]), kvdb_slice(v[1])));
        }
    }
    mdb_cursor_close(at[0]);
    mdb_cursor_close(at[1]);
}

/* Runs one step of the store thread. Transactions that began earlier must still
 * read the old contents. */
static void run_step(struct world *w)
{
    struct kvdb *db = w->f.db;
    MDB_env *env = db->env;
    MDB_txn *old, *new;
    assert_int_equal(mdb_txn_begin(env, NULL, MDB_RDONLY, &old), 0);
    kvdb_run(db);
    if (db->env != env) {
        assert_int_equal(mdb_txn_begin(db->env, NULL, MDB_RDONLY, &new), 0);
        for (int t = 0; t < KVDB_TABLE_COUNT; t++) {
            compare(w, old, new, t);
        }
        mdb_txn_abort(new);
        w->replaced++;
    }
    mdb_txn_abort(old);
    kvdb_poll(db);
}

/* ---- defragmentations ---- */
static void done(void *ctx, int err)
{
    struct world *w = ctx;
    assert_true(err == 0 || err == ERR_CANCELED);
    w->is_busy = false;
}

static void done_slowly(void *ctx, int err)
{
    struct world *w = ctx;
    w->slow += err == 0;
    done(ctx, err);
}

static void pause_begins(void *ctx, uint64_t busy_ns)
{
    assert_true(busy_ns > 0);
}

static void begin(struct world *w)
{
    if (w->is_busy) {
        return;
    }
    w->is_busy = true;
    if (below(w, 2)) {
        kvdb_defragment(w->f.db, done, w);
    } else {
        kvdb_defragment_slowly(w->f.db, pause_begins, done_slowly, w);
    }
}

static void run_seed(uint64_t seed, uint32_t *replaced, uint32_t *slow)
{
    struct world w = {.rng.state = seed};
    for (int i = 0; i < KEYS; i++) {
        snprintf(w.keys[i], sizeof w.keys[i], "%0*d", i % 9 ? 6 : LONG_KEY, i);
    }
    mvcc_flush_limits.pages_max = 1 + below(&w, 30);
    kvdb_slice_bytes = 100 + below(&w, 20000);
    fixture_new_stepped(&w.f);
    for (int i = 0; i < TURNS; i++) {
        if (below(&w, 2)) {
            change(&w);
        } else if (below(&w, 10) == 0) {
            begin(&w);
        } else {
            kvdb_defragment_next(w.f.db);
            run_step(&w);
        }
    }
    fixture_reopen(&w.f); /* also in the middle of one */
    assert_false(w.is_busy);
    mvcc_check(w.f.m);
    fixture_close(&w.f);
    assert_int_equal(w.f.fatal_err, 0);
    *replaced += w.replaced;
    *slow += w.slow;
}

static void both_files_have_the_same_rows(void **state)
{
    uint32_t replaced = 0, slow = 0;
    const char *one = getenv("SEED");
    for (uint64_t seed = 1; seed <= SEEDS && !one; seed++) {
        run_seed(seed, &replaced, &slow);
    }
    if (one) {
        run_seed(strtoull(one, NULL, 10), &replaced, &slow);
        return;
    }
    assert_true(slow >= SEEDS && replaced - slow >= SEEDS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(both_files_have_the_same_rows),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
