/*
 * Compares the store with the reference model of model.h: random transactions,
 * reads at old revisions, compactions, complete and interrupted flushes,
 * defragmentations and restarts, in both formats. All results of the module's
 * public functions are compared.
 */
#include "ranges.h"

#include "base/crc32c.h"
#include "mvcc/internal.h"

static void check_edges(struct model *w)
{
    struct mvcc_range range = {.key = w->keys[0], .revision = w->revision + 1};
    assert_int_equal(mvcc_range(w->f.m, &range, NULL, NULL, NULL), ERR_FUTURE);
    if (w->compact > 1) {
        range.revision = w->compact - 1;
        assert_int_equal(mvcc_range(w->f.m, &range, NULL, NULL, NULL),
                         ERR_COMPACTED);
        assert_int_equal(mvcc_history(w->f.m, w->compact - 1, NULL, NULL),
                         ERR_COMPACTED);
    }
}

/* After a start the store may still be counting its keys. */
static void check_count(struct model *w, bool is_known)
{
    struct mvcc_stats stats;
    mvcc_get_stats(w->f.m, &stats);
    if (is_known || stats.keys != -1) {
        assert_int_equal(stats.keys,
                         model_count(&w->all, 0, KEY_COUNT, w->revision));
    }
}

static void check_all(struct model *w)
{
    check_count(w, false);
    assert_int_equal(mvcc_revision(w->f.m), w->revision);
    assert_int_equal(mvcc_compact_revision(w->f.m), w->compact);
    for (int i = 0; i < KEY_COUNT; i++) {
        const struct model_change *c = model_live(&w->all, i, w->revision);
        struct mvcc_kv kv;
        struct mvcc_stat stat;
        int err = mvcc_get(w->f.m, w->keys[i], &kv);
        assert_int_equal(err, c ? 0 : ERR_KEY_NOT_FOUND);
        assert_int_equal(mvcc_stat(w->f.m, w->keys[i], &stat), err);
        if (c) {
            check_kv(w, &kv, c, false);
            assert_int_equal(stat.mod_revision, c->revision);
            assert_int_equal(stat.sub, c->sub);
            assert_int_equal(stat.lease, c->lease);
            assert_int_equal(stat.version, c->version);
            assert_int_equal(stat.create_revision, c->create_revision);
        }
    }
}

struct history {
    struct model *w;
    size_t next;
    bool exact; /* no compaction runs, so all old versions are deleted */
};

static bool visit_event(void *ctx, const struct mvcc_event *e)
{
    struct history *h = ctx;
    struct model *w = h->w;
    const struct model_change *c;
    for (;; h->next++) {
        assert_true(h->next < w->all.count);
        c = &w->all.changes[h->next];
        if (c->revision == e->mod_revision &&
            slice_eq(e->key, w->keys[c->key])) {
            break;
        }
        assert_false(model_is_kept(&w->all, c, w->compact));
    }
    h->next++;
    assert_int_equal(e->tombstone, c->is_delete);
    assert_int_equal(e->create_revision, c->create_revision);
    struct mvcc_kv kv;
    assert_int_equal(mvcc_record_decode(bytes_slice(e->record), &kv), 0);
    if (c->is_delete) {
        assert_int_equal(kv.mod_revision, c->revision);
        assert_true(slice_eq(kv.key, e->key));
    } else {
        check_kv(w, &kv, c, false);
    }
    return true;
}

static void check_history(struct model *w)
{
    int64_t from = w->compact < 0 ? 0 : w->compact;
    from += (int64_t)below(w, (unsigned)(w->revision - from + 2));
    struct history h = {.w = w};
    while (h.next < w->all.count && w->all.changes[h.next].revision < from) {
        h.next++;
    }
    assert_int_equal(mvcc_history(w->f.m, from, visit_event, &h), 0);
    for (; h.next < w->all.count; h.next++) {
        assert_false(
            model_is_kept(&w->all, &w->all.changes[h.next], w->compact));
    }
}

static void put(struct model *w, int key)
{
    char text[600];
    int64_t lease = below(w, 3), value = w->next_value++;
    fixture_put_one(&w->f, w->keys[key], value_of(value, text), lease);
    model_put(&w->all, w->revision + 1, key, value, lease);
}

struct deleted {
    struct model *w;
    int next_key;
    int end_key;
    bool values;
};

static void on_deleted(void *ctx, const struct mvcc_kv *kv)
{
    struct deleted *d = ctx;
    while (!model_live(&d->w->all, d->next_key, INT64_MAX)) {
        d->next_key++;
        assert_true(d->next_key < d->end_key);
    }
    check_kv(d->w, kv, model_live(&d->w->all, d->next_key, INT64_MAX),
             !d->values);
    d->next_key++;
}

static void delete_range(struct model *w)
{
    struct mvcc_range range = {0};
    int first;
    int end;
    make_range(w, &first, &end, &range);
    int64_t count = -1;
    struct deleted d = {w, first, end, below(w, 2)};
    assert_int_equal(mvcc_delete_range(w->f.m, range.key, range.end, d.values,
                                       on_deleted, &d, &count),
                     0);
    assert_int_equal(count, model_delete(&w->all, w->revision + 1, first, end));
}

static void check_events(struct model *w, size_t first)
{
    uint32_t count = 0;
    struct history h = {.w = w, .next = first};
    for (struct mvcc_event e; mvcc_get_event(w->f.m, count, &e); count++) {
        visit_event(&h, &e);
        assert_int_equal(h.next, first + count + 1);
    }
    assert_int_equal(count, w->all.count - first);
}

static bool hashed(const struct model *w, const struct model_change *c,
                   int64_t revision, bool keep_empty)
{
    if (c->revision > revision || !model_is_kept(&w->all, c, w->compact) ||
        (c->is_delete && c->revision == w->compact)) {
        return false;
    }
    return c->revision > w->compact || keep_empty ||
           model_live(&w->all, c->key, revision) == c;
}

static bool dies_at(const struct model *w, int64_t revision)
{
    for (size_t i = 0; i < w->all.count; i++) {
        if (w->all.changes[i].is_delete &&
            w->all.changes[i].revision == revision) {
            return true;
        }
    }
    return false;
}

/* `compacts`: the hash that a compaction to that revision stores. */
static uint32_t model_hash(struct model *w, int64_t revision, bool compacts)
{
    bool keep_empty = model_count(&w->all, 0, KEY_COUNT, revision) == 0 &&
                      !(compacts && dies_at(w, revision));
    uint32_t crc = crc32c(0, "key", 3);
    for (size_t i = 0; i < w->all.count; i++) {
        const struct model_change *c = &w->all.changes[i];
        if (!hashed(w, c, revision, keep_empty)) {
            continue;
        }
        char text[600];
        uint8_t rev[18];
        struct mvcc_kv kv = {.key = w->keys[c->key]};
        if (!c->is_delete) {
            kv.create_revision = c->create_revision;
            kv.mod_revision = c->revision;
            kv.version = c->version;
            kv.lease = c->lease;
            kv.value = value_of(c->value, text);
        }
        struct bytes *record = mvcc_record_new(&kv);
        crc = crc32c(
            crc, rev,
            mvcc_snapshot_rev_encode(c->revision, c->sub, c->is_delete, rev));
        crc = crc32c(crc, record->data, record->size);
        bytes_unref(record);
    }
    return crc;
}

static void compacted(void *ctx, int err)
{
    assert_true(err == 0 || err == ERR_CANCELED);
}

static void transaction(struct model *w)
{
    size_t first = w->all.count;
    mvcc_begin(w->f.m);
    if (below(w, 25) == 0) {
        int64_t revision = (int64_t)below(w, (unsigned)w->revision + 2);
        int expected = revision <= w->compact   ? ERR_COMPACTED
                       : revision > w->revision ? ERR_FUTURE
                                                : 0;
        if (expected == 0) {
            w->kept = (struct mvcc_hash){model_hash(w, revision, true),
                                         w->compact, revision};
        }
        int err = mvcc_compact(w->f.m, revision, compacted, NULL);
        assert_int_equal(err, expected);
        w->compact = err ? w->compact : revision;
    } else if (below(w, 6) == 0) {
        delete_range(w);
    } else {
        int key = (int)below(w, KEY_COUNT);
        for (unsigned n = below(w, 4); n > 0 && key < KEY_COUNT; n--) {
            put(w, key);
            key += 1 + (int)below(w, 10);
        }
    }
    bool changed = w->all.count > first;
    assert_int_equal(mvcc_txn_changed(w->f.m), changed);
    assert_int_equal(mvcc_txn_revision(w->f.m), w->revision + changed);
    mvcc_end(w->f.m, ++w->f.index, 3);
    w->revision += changed;
    assert_true(w->f.index < ENTRY_MAX);
    w->entries[w->f.index] =
        (struct entry){w->revision, w->compact, w->all.count};
    check_events(w, first);
}

static void attach(void *ctx, int64_t lease, struct slice key)
{
    struct model *w = ctx;
    for (int i = 0; i < KEY_COUNT; i++) {
        if (slice_eq(key, w->keys[i])) {
            const struct model_change *c = model_live(&w->all, i, w->revision);
            assert_non_null(c);
            assert_int_equal(c->lease, lease);
            w->next_value++; /* counts the calls for check_leased() */
            return;
        }
    }
    fail();
}

static void check_leased(struct model *w)
{
    int before = w->next_value;
    int expected = 0;
    for (int i = 0; i < KEY_COUNT; i++) {
        const struct model_change *c = model_live(&w->all, i, w->revision);
        expected += c && c->lease;
    }
    assert_int_equal(mvcc_each_leased(w->f.m, attach, w), 0);
    assert_int_equal(w->next_value - before, expected);
}

static int delete_key_count(struct kvdb_job *job, MDB_txn *txn)
{
    MDB_dbi table;
    MDB_val row = {4, "keys"};
    int rc = mdb_dbi_open(txn, "_state", 0, &table);
    rc = rc ? rc : mdb_del(txn, table, &row, NULL);
    return rc == MDB_NOTFOUND ? 0 : kvdb_err(rc);
}

static void ignore(struct kvdb_job *job, int err)
{
    assert_int_equal(err, 0);
}

/* Removes the number of keys, which earlier versions did not store. */
static void forget_count(void)
{
    struct kvdb_config config = {.path = FIXTURE_PATH, .no_fsync = true};
    struct kvdb_job job = {.run = delete_key_count, .done = ignore};
    struct kvdb *db;
    assert_int_equal(kvdb_open(&config, &db), 0);
    kvdb_submit(db, &job);
    kvdb_drain(db);
    kvdb_close(db);
}

/* After a restart the state must be that of the applied index on disk. */
static void reopen(struct model *w)
{
    uint64_t durable = mvcc_durable_index(w->f.m);
    end_looks(w);
    fixture_close(&w->f);
    if (below(w, 2)) {
        forget_count();
    }
    fixture_open(&w->f);
    assert_true(w->f.index >= durable);
    const struct entry *e = &w->entries[w->f.index];
    w->revision = e->revision;
    w->compact = e->compact;
    w->all.count = e->changes;
    check_all(w);
    check_leased(w);
    if (below(w, 2)) {
        kvdb_drain(w->f.db);
        check_count(w, true);
    }
}

static void cut_flush(struct model *w)
{
    kvdb_drain(w->f.db); /* no flush is running, so the limit may change */
    mvcc_flush_limits.steps_max = below(w, 6);
    int err = below(w, 2) ? fixture_flush(&w->f) : fixture_flush_records(&w->f);
    assert_true(err == 0 || err == ERR_CANCELED);
    check_all(w);
    uint64_t durable = mvcc_durable_index(w->f.m);
    mvcc_flush_limits.steps_max = UINT64_MAX;
    reopen(w);
    assert_int_equal(w->f.index, durable);
}

static void on_hash(void *ctx, int err, const struct mvcc_hash *hash)
{
    assert_int_equal(err, 0);
    *(struct mvcc_hash *)ctx = *hash;
}

static void check_hash(struct model *w)
{
    int64_t revision = w->compact < 1 ? 1 : w->compact;
    revision += (int64_t)below(w, (unsigned)(w->revision - revision + 1));
    struct mvcc_hash hash = {0};
    assert_int_equal(mvcc_hash_kv(w->f.m, revision, on_hash, &hash), 0);
    kvdb_drain(w->f.db);
    assert_int_equal(hash.hash_revision, revision);
    if (revision == w->compact && hash.compact_revision != w->compact) {
        /* the compaction has stored this hash, and a restart discards it */
        assert_int_equal(w->kept.hash_revision, revision);
        assert_int_equal(hash.compact_revision, w->kept.compact_revision);
        assert_int_equal(hash.hash, w->kept.hash);
        return;
    }
    assert_int_equal(hash.compact_revision, w->compact);
    assert_int_equal(hash.hash, model_hash(w, revision, false));
}

/* Views may hold too many replaced files open. */
static void defragmented(void *ctx, int err)
{
    assert_true(err == 0 || err == ERR_CANCELED || err == ERR_BUSY);
}

static void step(struct model *w)
{
    switch (below(w, 40)) {
    case 0:
        mvcc_flush(w->f.m, NULL, NULL);
        break;
    case 1:
    case 20:
    case 21:
        mvcc_flush_records(w->f.m, NULL, NULL);
        break;
    case 2:
    case 22:
        assert_int_equal(fixture_flush_records(&w->f), 0);
        break;
    case 23:
        if (below(w, 12) == 0) {
            mvcc_defragment(w->f.m, defragmented, NULL);
        }
        break;
    case 3:
        check_all(w);
        check_edges(w);
        break;
    case 4:
        if (below(w, 4) == 0) {
            reopen(w);
        }
        break;
    case 5:
        if (below(w, 4) == 0) {
            cut_flush(w);
        }
        break;
    case 6:
        check_history(w);
        break;
    case 7:
        check_hash(w);
        break;
    case 8:
    case 9:
    case 10:
        kvdb_poll(w->f.db);
        break;
    case 11:
    case 12:
    case 13:
    case 14:
    case 15:
    case 16:
        check_range(w);
        break;
    case 17:
    case 18:
    case 19:
        check_view(w);
        break;
    default:
        transaction(w);
    }
    mvcc_check(w->f.m);
}

static void run_seed(uint64_t seed, int steps)
{
    struct model *w = mem_zalloc(sizeof *w);
    w->rng.state = seed;
    w->revision = 1;
    w->compact = -1;
    w->entries[0] = (struct entry){1, -1, 0};
    mvcc_flush_limits.pages_max = 1 + below(w, 12);
    mvcc_flush_limits.versions_max = 1 + below(w, 8);
    mvcc_flush_limits.pending_bytes_max = 1 + below(w, 100000);
    mvcc_longkey_hash_mask = below(w, 2) ? 1 : UINT64_MAX;
    make_keys(w);
    mvcc_train_bytes_min = seed % 3 ? SIZE_MAX / 2 : 5000;
    fixture_new_as(&w->f, false, seed % 2);
    for (int i = 0; i < steps; i++) {
        step(w);
    }
    kvdb_drain(w->f.db);
    check_all(w);
    end_looks(w);
    assert_int_equal(w->f.fatal_err, 0);
    fixture_close(&w->f);
    for (int i = 0; i < KEY_COUNT; i++) {
        free((void *)(uintptr_t)w->keys[i].data);
    }
    free(w);
}

static void test_random(void **state)
{
    const char *text = getenv("SEED");
    uint64_t first = text ? strtoull(text, NULL, 10) : 1;
    const char *many = getenv("SEEDS");
    uint64_t count = text ? 1 : many ? strtoull(many, NULL, 10) : 12;
    for (uint64_t seed = first; seed < first + count; seed++) {
        fprintf(stderr, "seed %llu\n", (unsigned long long)seed);
        run_seed(seed, 3000);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_random),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
