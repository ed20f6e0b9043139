/* Restoring a member from a snapshot, and the status of a snapshot. The tests
 * write snapshots in etcd's format record by record. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "snapshots.h"

#include "base/buf.h"
#include "base/endian.h"
#include "base/err.h"
#include "kvdb/kvdb.h"
#include "mvcc/mvcc.h"
#include "restore/restore.h"
#include "snapshot/snapshot.h"
#include "wal/wal.h"

#define SNAPSHOT "image.db"
#define CLUSTER "a=http://a:2380,b=http://b:2380,c=http://c:2380"

/* KeyValues: key, create, mod, version. */
#define KV_A2                           \
    "\x0a\x01"                          \
    "a\x10\x02\x18\x02\x20\x01\x2a\x01" \
    "1"
#define KV_A3                           \
    "\x0a\x01"                          \
    "a\x10\x02\x18\x03\x20\x02\x2a\x01" \
    "2"
#define KV_B4  \
    "\x0a\x01" \
    "b\x10\x04\x18\x04\x20\x01"
#define KV_DEL \
    "\x0a\x01" \
    "b"

static char index_bytes[17], scheduled_bytes[17], finished_bytes[17];

/* As etcd 3.4 leaves it: no term, no confState, no storageVersion. Two keys,
 * of which one is deleted again. */
static void make_old_snapshot(void)
{
    const struct row rows[] = {
        text_row("cluster", "clusterVersion", "3.4.0"),
        rev_row(2, false, KV_A2, sizeof KV_A2 - 1),
        rev_row(3, false, KV_A3, sizeof KV_A3 - 1),
        rev_row(4, false, KV_B4, sizeof KV_B4 - 1),
        rev_row(5, true, KV_DEL, sizeof KV_DEL - 1),
        text_row("members", "1", "{\"id\":1,\"peerURLs\":[\"http://o:1\"]}"),
        text_row("members_removed", "2", "removed"),
        number_row("consistent_index", 4711, index_bytes),
    };
    make_snapshot(SNAPSHOT, rows, sizeof rows / sizeof *rows);
}

static struct restore_options options(void)
{
    return (struct restore_options){
        .snapshot = SNAPSHOT,
        .data_dir = "data",
        .name = "b",
        .initial_cluster = CLUSTER,
        .token = "t",
        .advertise_peer_urls = "http://b:2380",
        .skip_hash_check = true,
    };
}

static bool is_there(const char *path)
{
    return access(path, F_OK) == 0;
}

static int clean(void **state)
{
    return system("rm -rf data wal wal.part " SNAPSHOT) == 0 ? 0 : -1;
}

/* ---- files after failures ---- */

struct seen {
    uint64_t index, term, commit;
    char mark;
    int entries;
    int members;
};

static int on_entry(void *ctx, uint64_t term, uint64_t index, uint32_t type,
                    struct slice data)
{
    ((struct seen *)ctx)->entries++;
    return 0;
}

static int on_hard_state(void *ctx, uint64_t term, uint64_t vote,
                         uint64_t commit)
{
    ((struct seen *)ctx)->commit = commit;
    return 0;
}

static int on_snapshot(void *ctx, uint64_t index, uint64_t term,
                       struct slice conf)
{
    struct seen *s = ctx;
    s->index = index;
    s->term = term;
    s->mark = conf.size ? (char)conf.data[0] : 0;
    return 0;
}

static int on_member(void *ctx, struct slice key, struct slice value)
{
    ((struct seen *)ctx)->members++;
    return 0;
}

static void log_fatal_test(void *ctx, int err, const char *text)
{
    fail_msg("%s", text);
}

static void check_log(const char *dir, struct seen *s)
{
    const struct wal_config wc = {.dir = dir, .fatal = log_fatal_test};
    const struct wal_replay replay = {on_entry, on_hard_state, on_snapshot, s};
    struct wal_identity who;
    struct wal *w;
    assert_int_equal(wal_open(&wc, &replay, &who, &w), 0);
    wal_close(w);
    assert_int_equal(s->mark, WAL_MARK_INSTALL);
    /* The index is greater than that of the three membership changes with which
     * a new cluster begins. */
    assert_int_equal(s->index, 4);
    assert_int_equal(s->commit, 4);
    assert_int_equal(s->term, 1);
    assert_int_equal(s->entries, 0);
    assert_true(who.member_id != 0 && who.cluster_id != 0);
}

static void check_store(const char *path, int64_t revision)
{
    struct kvdb *db;
    struct mvcc *m;
    struct seen s = {0};
    struct slice value;
    const struct kvdb_config kc = {.path = path, .no_fsync = true};
    assert_int_equal(kvdb_open(&kc, &db), 0);
    const struct mvcc_config mc = {.db = db};
    assert_int_equal(mvcc_open(&mc, &m), 0);
    assert_int_equal(mvcc_revision(m), revision);
    assert_int_equal(mvcc_applied_index(m), 4);
    struct mvcc_kv kv;
    assert_int_equal(mvcc_get(m, slice_str("a"), &kv), 0);
    assert_true(slice_eq_str(kv.value, "2"));
    assert_int_equal(kv.version, 2);
    assert_int_equal(mvcc_get(m, slice_str("b"), &kv), ERR_KEY_NOT_FOUND);
    assert_int_equal(kvdb_each(db, KVDB_MEMBERS, on_member, &s), 0);
    assert_int_equal(s.members, 3);
    assert_int_equal(kvdb_get(db, KVDB_MEMBERS, slice_str("1"), &value),
                     ERR_NOT_FOUND);
    assert_int_equal(kvdb_get(db, KVDB_MEMBERS_REMOVED, slice_str("2"), &value),
                     ERR_NOT_FOUND);
    /* The old cluster version is removed, and the members determine a new one.
     */
    assert_int_equal(
        kvdb_get(db, KVDB_CLUSTER, slice_str("clusterVersion"), &value),
        ERR_NOT_FOUND);
    mvcc_close(m);
    kvdb_close(db);
}

static void test_old_snapshot(void **state)
{
    struct restore_options o = options();
    struct seen s = {0};
    make_old_snapshot();
    assert_int_equal(restore_run(&o), 0);
    assert_false(is_there("data/member.part"));
    check_log("data/member/wal", &s);
    check_store("data/member/store.mdb", 5);
}

static void test_wal_dir_and_leftovers(void **state)
{
    struct restore_options o = options();
    struct seen s = {0};
    make_old_snapshot();
    o.wal_dir = "wal";
    /* left by an interrupted restore */
    assert_int_equal(system("mkdir -p data/member.part/wal wal.part && "
                            "touch data/member.part/store.mdb wal.part/x"),
                     0);
    assert_int_equal(restore_run(&o), 0);
    check_log("wal", &s);
    check_store("data/member/store.mdb", 5);
    assert_false(is_there("data/member/wal"));
    assert_false(is_there("wal.part"));
}

static void test_bumped(void **state)
{
    struct restore_options o = options();
    make_old_snapshot();
    o.bump_revision = 100;
    assert_int_equal(restore_run(&o), 0);
    check_store("data/member/store.mdb", 105);
    o.data_dir = "data/again";
    o.bump_revision = INT64_MAX;
    assert_int_equal(restore_run(&o), ERR_TOO_LARGE);
}

/* A forced recovery raises the revision by a compaction, without a record. */
static void test_bumped_after_a_forced_recovery(void **state)
{
    struct restore_options o = options();
    struct restore_status st;
    const struct row rows[] = {
        rev_row(3, false, KV_A3, sizeof KV_A3 - 1),
        number_row("finishedCompactRev", 1000, finished_bytes),
        number_row("scheduledCompactRev", 1000, scheduled_bytes),
    };
    make_snapshot(SNAPSHOT, rows, sizeof rows / sizeof *rows);
    assert_int_equal(restore_status_read(SNAPSHOT, ".", &st), 0);
    assert_int_equal(st.store_revision, 1000);
    o.bump_revision = 100;
    assert_int_equal(restore_run(&o), 0);
    check_store("data/member/store.mdb", 1100);
}

/* A failed restore leaves no files and no folder. */
static void test_refused(void **state)
{
    struct restore_options o = options();
    make_old_snapshot();
    o.name = "d";
    assert_int_equal(restore_run(&o), ERR_INVALID);
    assert_string_equal(restore_error_text(),
                        "couldn't find local name \"d\" in the initial "
                        "cluster configuration");
    o = options();
    o.advertise_peer_urls = "http://x:2380";
    assert_int_equal(restore_run(&o), ERR_INVALID);
    o = options();
    o.initial_cluster = "b";
    assert_int_equal(restore_run(&o), ERR_INVALID);
    o = options();
    o.skip_hash_check = false;
    assert_int_equal(restore_run(&o), ERR_INVALID);
    assert_string_equal(restore_error_text(),
                        "snapshot missing hash but --skip-hash-check=false");
    o = options();
    o.snapshot = "nowhere.db";
    assert_int_equal(restore_run(&o), ERR_NOT_FOUND);
    o = options();
    o.wal_dir = ".";
    assert_int_equal(restore_run(&o), ERR_EXISTS);
    assert_false(is_there("data"));
    assert_int_equal(system("mkdir data && touch data/x"), 0);
    o = options();
    assert_int_equal(restore_run(&o), ERR_EXISTS);
    assert_true(is_there("data/x"));
    assert_false(is_there("data/member"));
}

static void test_damaged(void **state)
{
    struct restore_options o = options();
    make_old_snapshot();
    FILE *f = fopen(SNAPSHOT, "r+");
    /* all pages after the two meta pages */
    assert_int_equal(fseek(f, 2L * SNAPSHOT_PAGE_SIZE, SEEK_SET), 0);
    for (int i = 0; i < SNAPSHOT_PAGE_SIZE; i++) {
        fputc(0xff, f);
    }
    fclose(f);
    o.wal_dir = "wal";
    assert_int_equal(restore_run(&o), ERR_CORRUPT);
    assert_false(is_there("data"));
    assert_false(is_there("wal"));
    assert_false(is_there("wal.part"));
    struct restore_status st;
    assert_int_equal(restore_status_read(SNAPSHOT, ".", &st), ERR_CORRUPT);
}

/* ---- status and hash ---- */

static void test_status(void **state)
{
    struct restore_status st;
    struct restore_hash h, again;
    make_old_snapshot();
    assert_int_equal(restore_status_read(SNAPSHOT, ".", &st), 0);
    assert_int_equal(st.revision, 5);
    assert_int_equal(st.key_count, 1);
    assert_string_equal(st.version, "");
    struct stat file;
    assert_int_equal(stat(SNAPSHOT, &file), 0);
    assert_int_equal(st.bytes, file.st_size);
    assert_int_equal(restore_hash_kv(SNAPSHOT, ".", 0, &h), 0);
    assert_int_equal(h.revision, 5);
    assert_int_equal(h.compact_revision, -1);
    assert_int_equal(restore_hash_kv(SNAPSHOT, ".", 3, &again), 0);
    assert_true(again.hash != h.hash);
    assert_int_equal(restore_hash_kv(SNAPSHOT, ".", 6, &again), ERR_FUTURE);
    assert_int_equal(restore_status_read("nowhere", ".", &st), ERR_NOT_FOUND);
    assert_string_equal(restore_error_text(),
                        "stat nowhere: no such file or directory");
    assert_int_equal(truncate(SNAPSHOT, 5000), 0);
    assert_int_equal(restore_status_read(SNAPSHOT, ".", &st), ERR_TOO_SMALL);
    assert_string_equal(restore_error_text(), "file size too small 5000");
}

/* The records that remain after a compaction to revision 4. If the compaction
 * was finished, all of them count; otherwise the result is that after its
 * completion. */
static void test_status_compacted(void **state)
{
    struct restore_status st;
    struct restore_hash h;
    for (int finished = 0; finished < 2; finished++) {
        const struct row rows[] = {
            rev_row(3, false, KV_A3, sizeof KV_A3 - 1),
            rev_row(4, false, KV_B4, sizeof KV_B4 - 1),
            rev_row(5, true, KV_DEL, sizeof KV_DEL - 1),
            number_row("consistent_index", 7, index_bytes),
            number_row("finishedCompactRev", finished ? 4 : 1, finished_bytes),
            number_row("scheduledCompactRev", 4, scheduled_bytes),
            text_row("meta", "storageVersion", "3.6.0"),
        };
        make_snapshot(SNAPSHOT, rows, sizeof rows / sizeof *rows);
        assert_int_equal(restore_status_read(SNAPSHOT, ".", &st), 0);
        assert_int_equal(st.key_count, 1);
        assert_string_equal(st.version, "3.6.0");
        assert_int_equal(restore_hash_kv(SNAPSHOT, ".", 0, &h), 0);
        assert_int_equal(h.compact_revision, 4);
        assert_int_equal(restore_hash_kv(SNAPSHOT, ".", 3, &h), ERR_COMPACTED);
    }
    /* Nothing temporary stays. */
    assert_int_equal(system("ls -d cofre-* >/dev/null 2>&1") == 0, 0);
}

/* bbolt accepts names that are too long for LMDB. */
static void test_long_role(void **state)
{
    struct restore_options o = options();
    char name[513];
    memset(name, 'x', 512);
    name[512] = '\0';
    memcpy(name, "team \"north\"", 12);
    const struct row rows[] = {
        text_row("authRoles", name, ""),
        number_row("consistent_index", 7, index_bytes),
    };
    make_snapshot(SNAPSHOT, rows, sizeof rows / sizeof *rows);
    assert_int_equal(restore_run(&o), ERR_UNSUPPORTED);
    assert_non_null(
        strstr(restore_error_text(),
               "the role name that starts with \"team \\\"north\\\"xxx"));
    assert_non_null(strstr(restore_error_text(), "is 512 bytes long"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(test_old_snapshot, clean),
        cmocka_unit_test_teardown(test_wal_dir_and_leftovers, clean),
        cmocka_unit_test_teardown(test_bumped, clean),
        cmocka_unit_test_teardown(test_bumped_after_a_forced_recovery, clean),
        cmocka_unit_test_teardown(test_refused, clean),
        cmocka_unit_test_teardown(test_damaged, clean),
        cmocka_unit_test_teardown(test_status, clean),
        cmocka_unit_test_teardown(test_status_compacted, clean),
        cmocka_unit_test_teardown(test_long_role, clean),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
