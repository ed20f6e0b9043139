/*
 * Format 4 with thousands of keys: blocks, packs, compression and conversion.
 * test_model.c has few keys, and checks all other functions.
 */
#include <fcntl.h>

#include "fixture.h"

#include "base/crc32c.h"
#include "base/file.h"
#include "base/rng.h"
#include "mvcc/internal.h"

enum { KEYS = 3000, VALUE_BYTES_MAX = 40000 };

/* The store, and the seed of each key's value; 0: the key does not exist. */
struct world {
    struct fixture f;
    struct rng rng;
    uint64_t values[KEYS];
};

static struct mvcc_flush_limits usual;

static int reset_limits(void **state)
{
    mvcc_flush_limits = usual;
    return 0;
}

/* Keys ascend with their numbers. Some are too long for a pack, or for LMDB. */
static struct slice key_of(int number)
{
    static char key[700];
    int size = snprintf(key, sizeof key, "/registry/pods/%04d", number);
    int more = number % 97 == 0   ? 600
               : number % 89 == 0 ? 230 + number % 13
                                  : number % 3;
    memset(key + size, 'x', (size_t)more);
    return slice_of(key, (size_t)(size + more));
}

/* Text that resembles that of other seeds and little of itself, so that it
 * needs a dictionary. */
static struct slice text_of(uint64_t seed, size_t size)
{
    static char text[VALUE_BYTES_MAX];
    struct rng common = {seed % 3}, own = {seed};
    for (size_t i = 0; i < size; i++) {
        uint64_t letter = rng_below(&common, 64);
        text[i] = (char)('0' + (i % 100 < 6 ? rng_below(&own, 64) : letter));
    }
    return slice_of(text, size);
}

static struct slice noise_of(uint64_t seed, size_t size)
{
    static uint8_t noise[VALUE_BYTES_MAX];
    struct rng rng = {seed};
    for (size_t i = 0; i < size; i++) {
        noise[i] = (uint8_t)rng_next(&rng);
    }
    return slice_of(noise, size);
}

static struct slice value_of(uint64_t seed)
{
    size_t most = seed % 200 == 0 ? VALUE_BYTES_MAX
                  : seed % 4 == 0 ? 3000
                                  : 150;
    return (seed % 5 ? text_of : noise_of)(seed, seed / 1000 % most);
}

static void put(struct fixture *f, struct slice key, struct slice value)
{
    mvcc_begin(f->m);
    fixture_put_one(f, key, value, 0);
    mvcc_end(f->m, ++f->index, 1);
}

static struct kvdb_stats stats_of(struct fixture *f)
{
    struct kvdb_stats stats;
    kvdb_get_stats(f->db, &stats);
    return stats;
}

static void defragment(struct fixture *f)
{
    int err = 1;
    mvcc_defragment(f->m, fixture_flushed, &err);
    kvdb_drain(f->db);
    assert_int_equal(err, 0);
}

static int scrub(struct fixture *f)
{
    struct mvcc_scrub s = {0};
    int err = 0;
    while (err == 0) {
        assert_int_equal(mvcc_scrub_begin(f->m, &s), 0);
        err = mvcc_scrub_read(&s, 50000);
        mvcc_scrub_end(&s);
    }
    return err == ERR_NOT_FOUND ? 0 : err;
}

/* ---- random changes ---- */

/* A few keys get most changes, so that their versions outgrow a pack. */
static void change_some(struct world *w, int count)
{
    for (int i = 0; i < count; i++) {
        int key = (int)rng_below(&w->rng, KEYS);
        int run = rng_below(&w->rng, 30) ? 1 : (int)rng_below(&w->rng, 100);
        key = rng_below(&w->rng, 3) ? key : key / 300 * 300 + 1;
        bool deletes = rng_below(&w->rng, 5) == 0;
        mvcc_begin(w->f.m);
        for (; run > 0 && key < KEYS; run--, key++) {
            w->values[key] = deletes ? 0 : rng_next(&w->rng) | 1024;
            if (deletes) {
                assert_int_equal(mvcc_delete_range(w->f.m, key_of(key),
                                                   slice_of(NULL, 0), false,
                                                   NULL, NULL, NULL),
                                 0);
            } else {
                fixture_put_one(&w->f, key_of(key), value_of(w->values[key]),
                                key % 7 == 0);
            }
        }
        mvcc_end(w->f.m, ++w->f.index, 1);
    }
}

struct walk {
    const uint64_t *values;
    int next;
};

static bool expect_next(void *ctx, const struct mvcc_kv *kv)
{
    struct walk *at = ctx;
    while (at->next < KEYS && at->values[at->next] == 0) {
        at->next++;
    }
    assert_true(at->next < KEYS);
    assert_true(slice_eq(kv->key, key_of(at->next)));
    assert_true(slice_eq(kv->value, value_of(at->values[at->next++])));
    return true;
}

static void expect_range(struct world *w, const uint64_t *values,
                         int64_t revision, int first)
{
    struct walk at = {values, first};
    struct bytes *key = bytes_copy(key_of(first));
    const struct mvcc_range range = {
        .key = bytes_slice(key), .end = slice_of("", 1), .revision = revision};
    int64_t count, expected = 0;
    for (int i = first; i < KEYS; i++) {
        expected += values[i] != 0;
    }
    assert_int_equal(mvcc_range(w->f.m, &range, expect_next, &at, &count), 0);
    assert_int_equal(count, expected);
    bytes_unref(key);
}

static void expect_all(struct world *w)
{
    expect_range(w, w->values, 0, 0);
    for (int i = 0; i < KEYS; i++) {
        struct mvcc_kv kv;
        assert_int_equal(mvcc_get(w->f.m, key_of(i), &kv),
                         w->values[i] ? 0 : ERR_KEY_NOT_FOUND);
        assert_true(w->values[i] == 0 ||
                    slice_eq(kv.value, value_of(w->values[i])));
    }
    assert_int_equal(scrub(&w->f), 0);
    assert_null(kvdb_damage());
}

/* The stored sum and CRCs must be those of the plain records. */
static void expect_plain_size(struct fixture *f)
{
    struct mvcc_records r;
    struct slice row;
    uint64_t sum = 0;
    assert_int_equal(
        mvcc_records_open(kvdb_reader(f->db), f->m->tables.rev, &r), 0);
    while (mvcc_records_next(&r) == 0) {
        struct mvcc_stored s;
        struct mvcc_kv kv;
        assert_int_equal(mvcc_records_read(&r, &s), 0);
        assert_int_equal(mvcc_expand(kvdb_reader(f->db), &f->m->tables, &s,
                                     &f->m->expanded, &kv),
                         0);
        sum += r.block.is_single ? 0 : kv.encoded.size + 33;
        uint32_t crc = 7,
                 plain_crc = crc32c(crc, kv.encoded.data, kv.encoded.size);
        struct buf scratch = BUF_INIT(SIZE_MAX);
        assert_int_equal(mvcc_add_to_crc(kvdb_reader(f->db), &f->m->tables, &s,
                                         &scratch, &crc),
                         0);
        assert_int_equal(crc, plain_crc);
        assert_true(kv.value.size < MVCC_LARGE_VALUE_SIZE ||
                    scratch.capacity == 0);
        buf_release(&scratch);
    }
    mvcc_records_close(&r);
    bool has_row = kvdb_get(f->db, KVDB_STATE, slice_str("size"), &row) == 0;
    assert_int_equal(has_row ? get_be64(row.data) : 0, sum);
    assert_true(stats_of(f).filled_bytes >= sum);
}

static void run_some_steps(struct world *w)
{
    for (uint64_t n = rng_below(&w->rng, 40); n > 0; n--) {
        kvdb_run(w->f.db);
        kvdb_poll(w->f.db);
    }
}

/* Flushes, compactions and defragmentations take turns step by step, and a
 * crash may come after any step. */
static void random_round(struct world *w)
{
    static uint64_t before[KEYS];
    int64_t revision = mvcc_revision(w->f.m);
    memcpy(before, w->values, sizeof before);
    if (rng_below(&w->rng, 3) == 0) {
        mvcc_defragment(w->f.m, NULL, NULL);
    }
    run_some_steps(w);
    change_some(w, (int)rng_below(&w->rng, 600));
    mvcc_begin(w->f.m);
    if (rng_below(&w->rng, 3) == 0) {
        mvcc_compact(w->f.m, revision, NULL, NULL);
    }
    mvcc_end(w->f.m, ++w->f.index, 1);
    (rng_below(&w->rng, 2) ? mvcc_flush : mvcc_flush_records)(w->f.m, NULL,
                                                              NULL);
    run_some_steps(w);
    expect_range(w, before, revision, (int)rng_below(&w->rng, KEYS));
    if (rng_below(&w->rng, 3) == 0) {
        kvdb_cancel(w->f.db);
        fixture_reopen(&w->f);
        if (mvcc_revision(w->f.m) == revision) {
            memcpy(w->values, before, sizeof before);
        }
    }
    assert_int_equal(fixture_flush_records(&w->f), 0);
    expect_all(w);
    expect_plain_size(&w->f);
}

static void random_changes_keep_all_data(void **state)
{
    const char *seeds = getenv("SEEDS");
    for (uint64_t seed = 1; seed <= (seeds ? strtoull(seeds, NULL, 10) : 4);
         seed++) {
        struct world *w = mem_zalloc(sizeof *w);
        w->rng.state = seed;
        mvcc_flush_limits.pages_max = 2 + rng_below(&w->rng, 40);
        fixture_new_as(&w->f, true, seed % 2);
        for (int round = 0; round < 14; round++) {
            random_round(w);
        }
        defragment(&w->f);
        expect_all(w);
        assert_int_equal(w->f.fatal_err, 0);
        fixture_close(&w->f);
        free(w);
    }
}

/* ---- formats ---- */

static void expect_format(struct fixture *f, const char *name)
{
    struct slice row;
    assert_int_equal(kvdb_get(f->db, KVDB_STATE, slice_str("format"), &row), 0);
    assert_true(slice_eq_str(row, name));
}

static uint64_t row_count(struct fixture *f, enum kvdb_table table)
{
    MDB_stat stat;
    assert_int_equal(
        mdb_stat(kvdb_reader(f->db), kvdb_dbi(f->db, table), &stat), 0);
    return stat.ms_entries;
}

static void on_copied(void *ctx, int err)
{
    assert_int_equal(err, 0);
}

static void old_format_stays_until_a_defragmentation(void **state)
{
    struct world *w = mem_zalloc(sizeof *w);
    fixture_new_as(&w->f, true, true);
    change_some(w, 2000);
    assert_int_equal(fixture_compact(&w->f, 1000), 0);
    kvdb_defragment(w->f.db, on_copied, NULL);
    kvdb_drain(w->f.db);
    w->f.is_unpacked = false;
    fixture_reopen(&w->f);
    change_some(w, 500);
    assert_int_equal(fixture_flush(&w->f), 0);
    expect_format(&w->f, "cofre-kv 2");
    uint64_t records = fixture_record_count(&w->f),
             bytes = stats_of(&w->f).used_bytes;
    assert_int_equal(row_count(&w->f, KVDB_REV), records);
    assert_int_equal(row_count(&w->f, KVDB_INDEX), records);

    /* A start completes the conversion that a crash has interrupted. */
    mvcc_flush_limits.pages_max = 4;
    mvcc_defragment(w->f.m, NULL, NULL);
    for (int i = 0; i < 5; i++) {
        kvdb_run(w->f.db);
    }
    kvdb_cancel(w->f.db);
    fixture_reopen(&w->f);
    expect_format(&w->f, "cofre-kv 3 to 4");
    expect_all(w);
    kvdb_drain(w->f.db);
    expect_format(&w->f, "cofre-kv 4");
    expect_all(w);
    expect_plain_size(&w->f);
    assert_int_equal(fixture_record_count(&w->f), records);
    assert_true(row_count(&w->f, KVDB_REV) < records / 10);
    assert_true(row_count(&w->f, KVDB_INDEX) < records / 3);
    assert_true(stats_of(&w->f).file_bytes < bytes * 3 / 4);
    fixture_close(&w->f);
    free(w);
}

/* A reader pins the old pages, so the file grows while its rows are rewritten.
 */
static void conversion_does_not_use_up_the_quota(void **state)
{
    struct fixture f;
    int err = 1;
    fixture_new_as(&f, true, true);
    for (int i = 0; i < 1000; i++) {
        put(&f, key_of(i), noise_of((uint64_t)i, 1900));
    }
    assert_int_equal(fixture_flush(&f), 0);
    struct kvdb_stats before = stats_of(&f);
    struct kvdb_read_txn *reader = kvdb_read_txn_ref(f.db, 0);
    uint64_t file_bytes = 0;
    mvcc_defragment(f.m, fixture_flushed, &err);
    while (err == 1) {
        kvdb_run(f.db);
        kvdb_poll(f.db);
        assert_true(stats_of(&f).filled_bytes <= before.filled_bytes * 21 / 20);
        file_bytes = stats_of(&f).file_bytes > file_bytes
                         ? stats_of(&f).file_bytes
                         : file_bytes;
    }
    assert_int_equal(err, 0);
    assert_true(file_bytes > before.file_bytes * 3 / 2);
    kvdb_read_txn_unref(reader);
    fixture_close(&f);
}

static void interrupted_defragmentation_does_not_use_up_the_quota(void **state)
{
    struct fixture f;
    fixture_new_stepped(&f);
    for (int i = 0; i < 1000; i++) {
        static uint8_t value[3000]; /* only compressed values are rewritten */
        memcpy(value, noise_of((uint64_t)i, 2000).data, 2000);
        put(&f, key_of(i), slice_of(value, sizeof value));
    }
    assert_int_equal(fixture_flush(&f), 0);
    struct kvdb_stats before = stats_of(&f);
    struct kvdb_read_txn *reader = kvdb_read_txn_ref(f.db, 0);
    mvcc_defragment(f.m, NULL, NULL);
    while (stats_of(&f).file_bytes < before.file_bytes * 3 / 2) {
        assert_true(kvdb_run(f.db));
        kvdb_poll(f.db);
    }
    kvdb_read_txn_unref(reader);
    kvdb_cancel(f.db);
    fixture_reopen(&f);
    assert_true(stats_of(&f).filled_bytes <= before.filled_bytes * 21 / 20);
    kvdb_drain(f.db);
    assert_true(stats_of(&f).filled_bytes <= before.filled_bytes * 21 / 20);
    fixture_reopen(&f);
    assert_false(kvdb_run(f.db));
    fixture_close(&f);
}

/* ---- sizes ---- */

static void pages_are_nearly_full(void **state)
{
    static const size_t sizes[] = {256, 1400, 2100, 4200, 9000};
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        struct fixture f;
        char key[32];
        size_t count = (4 << 20) / sizes[i];
        fixture_new(&f);
        for (size_t n = 0; n < count; n++) {
            snprintf(key, sizeof key, "key-%08x", (unsigned)n * 2654435761u);
            put(&f, slice_str(key), noise_of(n, sizes[i]));
        }
        assert_int_equal(fixture_flush(&f), 0);
        assert_true(stats_of(&f).used_bytes < count * (sizes[i] + 50) * 9 / 8);
        fixture_close(&f);
    }
}

/* Each compaction rewrites most blocks. 7.4 MB are live, and 1.9 MB obsolete.
 */
static void compactions_leave_few_free_pages(void **state)
{
    struct fixture f;
    struct rng rng = {1};
    char key[32];
    fixture_new_stepped(&f);
    for (uint64_t n = 0; n < 30000; n++) {
        snprintf(key, sizeof key, "key-%04d",
                 (int)(n < 8000 ? n : rng_below(&rng, 8000)));
        put(&f, slice_str(key), noise_of(n, 900));
        if (n % 2000 == 1999) {
            assert_int_equal(fixture_compact(&f, mvcc_revision(f.m)), 0);
        }
    }
    assert_in_range(stats_of(&f).file_bytes, 9000000, 14000000);
    fixture_close(&f);
}

/* etcd 3.7 takes about 2,480 bytes for each of these keys. */
static void updates_do_not_use_up_the_quota(void **state)
{
    enum { COUNT = 4000, ROUND = COUNT / 20 };
    struct fixture f;
    struct rng rng = {1};
    char key[32];
    fixture_new_stepped(&f);
    for (uint64_t n = 0; n < COUNT + 40 * ROUND; n++) {
        snprintf(key, sizeof key, "k%d",
                 (int)(n < COUNT ? n : rng_below(&rng, COUNT)));
        put(&f, slice_str(key), noise_of(n, 1700 + rng_below(&rng, 200)));
        if (n >= COUNT && n % ROUND == 0) {
            assert_int_equal(fixture_compact(&f, mvcc_revision(f.m)), 0);
        }
    }
    assert_true(stats_of(&f).file_bytes > COUNT * 2480);
    assert_in_range(stats_of(&f).size_bytes, COUNT * 1700, COUNT * 2480);
    fixture_close(&f);
}

/* Only an entropy coder shrinks certificates, hashes and other encoded bytes.
 */
static void hexadecimal_values_are_compressed(void **state)
{
    enum { COUNT = 200, SIZE = 8000 };
    struct fixture f;
    struct rng rng = {1};
    struct mvcc_kv kv;
    char text[SIZE];
    fixture_new_stepped(&f);
    for (int n = 0; n < COUNT; n++) {
        for (size_t i = 0; i < sizeof text; i++) {
            text[i] = "0123456789abcdef"[rng_below(&rng, 16)];
        }
        put(&f, key_of(n), slice_of(text, sizeof text));
    }
    assert_int_equal(fixture_flush(&f), 0);
    assert_true(stats_of(&f).file_bytes < COUNT * SIZE * 3 / 4);
    assert_int_equal(mvcc_get(f.m, key_of(COUNT - 1), &kv), 0);
    assert_true(slice_eq(kv.value, slice_of(text, sizeof text)));
    fixture_close(&f);
}

static void put_texts(struct fixture *f, int first, int count)
{
    for (int i = first; i < first + count; i++) {
        put(f, key_of(i), text_of((uint64_t)i, 1000));
    }
    assert_int_equal(fixture_flush(f), 0);
}

static void quota_counts_uncompressed_records(void **state)
{
    struct fixture f;
    fixture_new(&f);
    put_texts(&f, 0, KEYS);
    assert_true(stats_of(&f).file_bytes < KEYS * 1000 / 3);
    assert_true(stats_of(&f).filled_bytes > KEYS * 1000);
    assert_true(stats_of(&f).size_in_use_bytes > KEYS * 1000);
    fixture_close(&f);
}

/* Maintenance jobs defragment if the two sizes differ enough. */
static void compaction_reports_the_freed_pages(void **state)
{
    struct fixture f;
    fixture_new_stepped(&f);
    for (uint64_t n = 0; n < 100; n++) {
        put(&f, key_of(1), noise_of(n, 40000));
    }
    assert_int_equal(fixture_flush(&f), 0);
    struct kvdb_stats before = stats_of(&f);
    assert_int_equal(fixture_compact(&f, mvcc_revision(f.m)), 0);
    assert_int_equal(stats_of(&f).size_bytes, before.size_bytes);
    assert_true(stats_of(&f).size_in_use_bytes < 200000);
    assert_true(stats_of(&f).filled_bytes < before.filled_bytes * 3 / 4);
    defragment(&f);
    assert_true(stats_of(&f).size_bytes < 200000);
    fixture_close(&f);
}

/* A member that receives a snapshot has no free pages, as after a
 * defragmentation. Monitors compare the sizes of the members. */
static void size_above_the_file_omits_free_pages(void **state)
{
    struct fixture f;
    fixture_new_stepped(&f);
    put_texts(&f, 0, KEYS);
    put_texts(&f, 0, KEYS);
    assert_true(stats_of(&f).size_bytes > 2 * KEYS * 1000);
    assert_int_equal(fixture_compact(&f, mvcc_revision(f.m)), 0);
    struct kvdb_stats compacted = stats_of(&f);
    assert_true(compacted.used_bytes < compacted.file_bytes);
    assert_true(compacted.file_bytes < compacted.size_in_use_bytes);
    defragment(&f);
    assert_int_equal(stats_of(&f).size_bytes, compacted.size_bytes);
    fixture_close(&f);
}

/* A registry of services. etcd 3.7 takes 120 bytes for each of these records.
 */
static void quota_does_not_count_the_index(void **state)
{
    enum { SERVICES = 20000 };
    struct fixture f;
    struct rng rng = {1};
    char key[64];
    fixture_new_stepped(&f);
    for (int n = 0; n < SERVICES * 6 / 5; n++) {
        unsigned number =
            (unsigned)(n < SERVICES ? (uint64_t)n : rng_below(&rng, SERVICES));
        snprintf(key, sizeof key, "/services/%08x/%018u", number * 2654435761u,
                 number);
        mvcc_begin(f.m);
        fixture_put_one(&f, slice_str(key), slice_str("10.20.30.40:8080"),
                        (INT64_C(1) << 60) + number % 100);
        mvcc_end(f.m, ++f.index, 1);
        if (n % 400 == 399) {
            assert_int_equal(fixture_compact(&f, mvcc_revision(f.m)), 0);
        }
    }
    assert_true(stats_of(&f).file_bytes > SERVICES * 150);
    assert_in_range(stats_of(&f).size_bytes, stats_of(&f).file_bytes / 3,
                    SERVICES * 120);
    fixture_close(&f);
}

/* While a snapshot is read, each commit adds the pages that it copies to the
 * file. */
static void leased_keys_are_indexed_in_few_commits(void **state)
{
    struct fixture f;
    char key[32];
    fixture_new(&f);
    struct kvdb_read_txn *reader = kvdb_read_txn_ref(f.db, 0);
    for (unsigned n = 0; n < 30000; n++) {
        snprintf(key, sizeof key, "/sessions/%08x", n * 2654435761u);
        mvcc_begin(f.m);
        fixture_put_one(&f, slice_str(key), slice_str("10.0.0.1:8080"), 7);
        mvcc_end(f.m, ++f.index, 1);
    }
    assert_int_equal(fixture_flush(&f), 0);
    assert_true(stats_of(&f).file_bytes < 2 * stats_of(&f).used_bytes);
    kvdb_read_txn_unref(reader);
    fixture_close(&f);
}

/* ---- dictionaries ---- */

static size_t count_in_file(struct slice text, off_t *ret_first)
{
    struct buf all = BUF_INIT(64 << 20);
    size_t count = 0;
    assert_int_equal(file_read(FIXTURE_PATH, &all), 0);
    for (const uint8_t *at = all.data;
         (at = memmem(at, (size_t)(all.data + all.size - at), text.data,
                      text.size));
         at++) {
        if (count++ == 0) {
            *ret_first = at - all.data;
        }
    }
    buf_release(&all);
    return count;
}

static const char secret[] = "password=9d1c0e7f55aa41b2b8f3c6d7e8a90b1c";

static void put_secrets(struct fixture *f)
{
    for (int i = 0; i < KEYS; i++) {
        char key[32], value[200];
        snprintf(key, sizeof key, "secret/%d", i);
        snprintf(value, sizeof value,
                 "user=service-%d\n%s\nhost=db-%d.example.org\n", i, secret,
                 i * 7);
        fixture_put(f, key, value);
    }
    assert_int_equal(fixture_flush(f), 0);
}

/* The defragmentation is requested while the compaction still runs. */
static void deleted_values_leave_the_dictionary(void **state)
{
    struct fixture f;
    off_t at;
    fixture_new_stepped(&f);
    put_secrets(&f);
    put_texts(&f, 0, 300);
    mvcc_begin(f.m);
    assert_int_equal(mvcc_delete_range(f.m, slice_str("secret/"),
                                       slice_str("secret0"), false, NULL, NULL,
                                       NULL),
                     0);
    mvcc_end(f.m, ++f.index, 1);
    assert_int_equal(fixture_flush(&f), 0);
    size_t copies = count_in_file(slice_str(secret), &at);
    assert_true(copies >= 2 && copies < KEYS / 2);
    mvcc_begin(f.m);
    assert_int_equal(mvcc_compact(f.m, mvcc_revision(f.m), NULL, NULL), 0);
    mvcc_end(f.m, ++f.index, 1);
    defragment(&f);
    assert_int_equal(count_in_file(slice_str(secret), &at), 0);
    struct mvcc_kv kv;
    assert_int_equal(mvcc_get(f.m, key_of(5), &kv), 0);
    assert_true(kv.is_expanded && slice_eq(kv.value, text_of(5, 1000)));
    fixture_close(&f);
}

static void new_kind_of_values_gets_a_dictionary(void **state)
{
    struct fixture f;
    fixture_new(&f);
    put_secrets(&f);
    uint64_t before = stats_of(&f).used_bytes;
    put_texts(&f, 0, KEYS);
    assert_true(stats_of(&f).used_bytes - before < KEYS * 1000 / 3);
    fixture_expect(&f, "secret/0",
                   "user=service-0\npassword="
                   "9d1c0e7f55aa41b2b8f3c6d7e8a90b1c\nhost=db-0.example.org\n");
    fixture_close(&f);
}

/* Values of one kind share their parts, which nearly fill a dictionary. */
static struct slice value_of_kind(uint64_t kind, uint64_t seed)
{
    enum { PARTS = 200, PART_BYTES = 200 };
    static uint8_t value[10 * PART_BYTES];
    struct rng rng = {seed};
    for (size_t at = 0; at < sizeof value; at += PART_BYTES) {
        uint64_t part = kind * PARTS + rng_below(&rng, PARTS);
        memcpy(value + at, noise_of(part, PART_BYTES).data, PART_BYTES);
    }
    return slice_of(value, sizeof value);
}

static void defragmentation_keeps_each_kind_compressed(void **state)
{
    enum { KINDS = 3, COUNT = 3000 };
    struct fixture f;
    struct mvcc_kv kv;
    fixture_new_stepped(&f);
    for (uint64_t n = 0; n < KINDS * COUNT; n++) {
        put(&f, key_of((int)n), value_of_kind(n / COUNT, n));
        if (n % COUNT == COUNT - 1) {
            f.m->compression.interval_bytes = 1;
            assert_int_equal(fixture_flush(&f), 0);
        }
    }
    uint64_t before = stats_of(&f).used_bytes;
    defragment(&f);
    assert_in_range(stats_of(&f).used_bytes, 0, before * 5 / 4);
    fixture_reopen(&f);
    for (uint64_t n = 0; n < KINDS * COUNT; n += 7) {
        assert_int_equal(mvcc_get(f.m, key_of((int)n), &kv), 0);
        assert_true(slice_eq(kv.value, value_of_kind(n / COUNT, n)));
    }
    fixture_close(&f);
}

/* Changes a byte of the first intact copy of the dictionary. */
static void damage_dictionary(struct fixture *f, size_t percent)
{
    struct buf unused = BUF_INIT(SIZE_MAX);
    struct slice dictionary;
    uint64_t offset;
    assert_int_equal(mvcc_dictionary_get(kvdb_reader(f->db), f->m->tables.state,
                                         1, &unused, &dictionary),
                     0);
    assert_true(kvdb_find_place(
        dictionary.data + dictionary.size * percent / 100, &offset));
    int fd = open(FIXTURE_PATH, O_RDWR | O_CLOEXEC);
    assert_int_equal(pwrite(fd, "\xff", 1, (off_t)offset), 1);
    close(fd);
    fixture_reopen(f);
}

/* The last test, because damage stays recorded for the process. */
static void damaged_dictionary_gives_no_wrong_bytes(void **state)
{
    struct fixture f;
    struct mvcc_kv kv;
    int err = 1;
    fixture_new(&f);
    put_texts(&f, 0, KEYS);
    damage_dictionary(&f, 50);
    assert_null(kvdb_damage());
    assert_int_equal(scrub(&f), ERR_CORRUPT);
    assert_non_null(strstr(kvdb_damage()->what, "dictionary"));
    assert_int_equal(mvcc_get(f.m, key_of(5), &kv), 0);
    assert_true(slice_eq(kv.value, text_of(5, 1000)));
    damage_dictionary(&f, 50);
    assert_int_equal(mvcc_get(f.m, key_of(5), &kv), ERR_CORRUPT);
    mvcc_defragment(f.m, fixture_flushed, &err);
    kvdb_drain(f.db);
    assert_int_equal(err, ERR_CORRUPT);
    put_texts(&f, 5, 1);
    assert_int_equal(mvcc_get(f.m, key_of(5), &kv), 0);
    assert_int_equal(f.fatal_err, 0);
    fixture_close(&f);

    /* The copies are joined if they are damaged in different places. */
    fixture_new(&f);
    put_texts(&f, 0, KEYS);
    damage_dictionary(&f, 90);
    damage_dictionary(&f, 10);
    assert_int_equal(mvcc_get(f.m, key_of(5), &kv), 0);
    assert_true(slice_eq(kv.value, text_of(5, 1000)));
    fixture_close(&f);
}

static void repeated_values_keep_their_content(void **state)
{
    static const uint64_t seeds[] = {1, 1, 2, 1, 3, 3, 1, 4, 1, 4, 4};
    enum { COUNT = sizeof seeds / sizeof *seeds };
    static uint8_t values[5][2000];
    const size_t sizes[] = {0, 300, 300, 300, 2000};
    struct fixture f;
    struct mvcc_kv kv;
    values[2][299] = 1;
    memcpy(values[3], noise_of(1, 300).data, 300);
    fixture_new(&f);
    for (int i = 0; i < COUNT; i++) {
        put(&f, key_of(i), slice_of(values[seeds[i]], sizes[seeds[i]]));
    }
    fixture_flush(&f);
    for (int i = 0; i < COUNT; i++) {
        assert_int_equal(mvcc_get(f.m, key_of(i), &kv), 0);
        assert_true(
            slice_eq(kv.value, slice_of(values[seeds[i]], sizes[seeds[i]])));
        assert_int_equal(kv.is_expanded, seeds[i] != 3);
    }
    fixture_close(&f);
}

static size_t checksummed_bytes;

uint32_t __real_crc32c(uint32_t crc, const void *data, size_t size);
uint32_t __wrap_crc32c(uint32_t crc, const void *data, size_t size);
uint32_t __wrap_crc32c(uint32_t crc, const void *data, size_t size)
{
    checksummed_bytes += size;
    return __real_crc32c(crc, data, size);
}

/* Quotas look up the size of each value that a write replaces, and count that
 * as the work of one row. */
static void size_of_a_large_value_is_found_without_reading_it(void **state)
{
    static uint8_t value[2 * VALUE_BYTES_MAX];
    struct fixture f;
    struct mvcc_kv kv;
    int64_t size;
    fixture_new(&f);
    memcpy(value, noise_of(1, VALUE_BYTES_MAX).data, VALUE_BYTES_MAX);
    put(&f, key_of(1), slice_of(value, sizeof value));
    fixture_flush(&f);
    checksummed_bytes = 0;
    assert_int_equal(mvcc_value_size(f.m, key_of(1), &size), 0);
    assert_int_equal(size, sizeof value);
    assert_true(checksummed_bytes < MVCC_PAGE_SIZE);
    assert_int_equal(mvcc_get(f.m, key_of(1), &kv), 0);
    assert_true(kv.is_expanded && checksummed_bytes >= VALUE_BYTES_MAX);
    fixture_close(&f);
}

int main(void)
{
    usual = mvcc_flush_limits;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(random_changes_keep_all_data, reset_limits),
        cmocka_unit_test_teardown(old_format_stays_until_a_defragmentation,
                                  reset_limits),
        cmocka_unit_test(conversion_does_not_use_up_the_quota),
        cmocka_unit_test(interrupted_defragmentation_does_not_use_up_the_quota),
        cmocka_unit_test(size_of_a_large_value_is_found_without_reading_it),
        cmocka_unit_test(repeated_values_keep_their_content),
        cmocka_unit_test(pages_are_nearly_full),
        cmocka_unit_test(compactions_leave_few_free_pages),
        cmocka_unit_test(updates_do_not_use_up_the_quota),
        cmocka_unit_test(hexadecimal_values_are_compressed),
        cmocka_unit_test(quota_counts_uncompressed_records),
        cmocka_unit_test(compaction_reports_the_freed_pages),
        cmocka_unit_test(size_above_the_file_omits_free_pages),
        cmocka_unit_test(quota_does_not_count_the_index),
        cmocka_unit_test(leased_keys_are_indexed_in_few_commits),
        cmocka_unit_test(deleted_values_leave_the_dictionary),
        cmocka_unit_test(new_kind_of_values_gets_a_dictionary),
        cmocka_unit_test(defragmentation_keeps_each_kind_compressed),
        cmocka_unit_test(damaged_dictionary_gives_no_wrong_bytes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
