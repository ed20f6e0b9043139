/*
 * A snapshot that becomes the store of a member. The installed store must
 * open, and a snapshot of it must give the same store again. Users, roles and
 * leases must be read or refused without a crash.
 */
#include "auth/auth.h"
#include "fuzz.h"
#include "lease/lease.h"
#include "lib/small_snapshot.h"
#include "mvcc/mvcc.h"

enum { NOTES_MAX = 64 << 20 };

struct store {
    struct kvdb *db;
    struct mvcc *mvcc;
};

static void on_fatal(void *ctx, int err, const char *text)
{
    CHECK(!"the store can be written");
}

static struct store open_store(const char *path)
{
    const struct kvdb_config config = {
        .path = path, .no_fsync = true, .no_thread = true, .fatal = on_fatal};
    struct store s;
    CHECK(kvdb_open(&config, &s.db) == 0);
    CHECK(mvcc_open(&(struct mvcc_config){.db = s.db}, &s.mvcc) == 0);
    kvdb_drain(s.db);
    return s;
}

static void close_store(struct store *s)
{
    mvcc_close(s->mvcc);
    kvdb_close(s->db);
}

/* ---- the content ---- */

static bool note_kv(void *ctx, const struct mvcc_kv *kv)
{
    buf_printf(ctx, "%lld ", (long long)kv->mod_revision);
    buf_append_slice(ctx, kv->encoded);
    return true;
}

static bool note_event(void *ctx, const struct mvcc_event *e)
{
    buf_printf(ctx, "%lld %d ", (long long)e->mod_revision, e->tombstone);
    buf_append_slice(ctx, bytes_slice(e->record));
    return true;
}

static int note_row(void *ctx, struct slice key, struct slice value)
{
    buf_append_slice(ctx, key);
    buf_append_slice(ctx, value);
    return 0;
}

static void note_all(const struct store *s, struct buf *notes)
{
    const struct mvcc_range all = {.key = slice_of("\0", 1),
                                   .end = slice_of("\0", 1)};
    int64_t count, from = mvcc_compact_revision(s->mvcc);
    buf_printf(notes, "%lld %lld %llu ", (long long)mvcc_revision(s->mvcc),
               (long long)from,
               (unsigned long long)mvcc_applied_index(s->mvcc));
    CHECK(mvcc_range(s->mvcc, &all, note_kv, notes, &count) == 0);
    CHECK(mvcc_history(s->mvcc, from < 1 ? 1 : from, note_event, notes) == 0);
    for (int table = KVDB_LEASE; table < KVDB_TABLE_COUNT; table++) {
        kvdb_each(s->db, (enum kvdb_table)table, note_row, notes);
    }
}

static void load_rows(const struct store *s)
{
    const struct auth_tokens tokens = {.kind = AUTH_NONE};
    struct auth *auth = auth_new(&tokens);
    struct lessor *lessor = lease_new(&(struct lessor_config){.db = s->db});
    int err = auth_load(auth, s->db);
    CHECK(err == 0 || err == ERR_CORRUPT);
    err = lease_load(lessor, s->db);
    CHECK(err == 0 || err == ERR_CORRUPT);
    if (err == 0) {
        CHECK(mvcc_each_leased(s->mvcc, lease_attach_row, lessor) == 0);
    }
    lease_free(lessor);
    auth_free(auth);
}

/* ---- a snapshot of the installed store ---- */

static void on_snapshot(void *ctx, struct mvcc_snapshot *snapshot, int err)
{
    CHECK(err == 0);
    *(struct mvcc_snapshot **)ctx = snapshot;
}

static void write_snapshot(const struct store *s, struct buf *out)
{
    struct mvcc_snapshot *snapshot = NULL;
    mvcc_snapshot_open(s->mvcc, on_snapshot, &snapshot);
    kvdb_drain(s->db);
    small_snapshot(mvcc_snapshot_source(snapshot), out);
    mvcc_snapshot_close(snapshot);
}

static int install(const char *dir, struct slice snapshot, const char *name,
                   char ret_path[300])
{
    char snapshot_path[300];
    uint64_t index, term;
    snprintf(snapshot_path, sizeof snapshot_path, "%s/image", dir);
    snprintf(ret_path, 300, "%s/%s", dir, name);
    fuzz_write(snapshot_path, snapshot);
    return mvcc_install(snapshot_path, ret_path, NULL, &index, &term);
}

static void run(struct slice input)
{
    const char *dir = fuzz_directory();
    struct buf first = BUF_INIT(NOTES_MAX), second = BUF_INIT(NOTES_MAX);
    struct buf snapshot = BUF_INIT(NOTES_MAX);
    char path[300];
    int err = install(dir, input, "first", path);
    CHECK(err == 0 || err == ERR_CORRUPT || err == ERR_UNSUPPORTED);
    if (err == 0) {
        struct store s = open_store(path);
        /* Loading adds missing rows, which the snapshot has written. */
        load_rows(&s);
        write_snapshot(&s, &snapshot);
        note_all(&s, &first);
        close_store(&s);
        CHECK(install(dir, buf_slice(&snapshot), "second", path) == 0);
        s = open_store(path);
        note_all(&s, &second);
        CHECK(slice_eq(buf_slice(&first), buf_slice(&second)));
        close_store(&s);
    }
    buf_release(&first);
    buf_release(&second);
    buf_release(&snapshot);
}

/* ---- seeds ---- */

static void put(const struct store *s, const char *key, const char *value,
                int64_t lease)
{
    struct mvcc_stat stat;
    int err = mvcc_stat(s->mvcc, slice_str(key), &stat);
    CHECK(mvcc_put(s->mvcc, slice_str(key), slice_str(value), lease,
                   err ? NULL : &stat) == 0);
}

static void fill(const struct store *s)
{
    int64_t count;
    mvcc_begin(s->mvcc);
    put(s, "a", "1", 0);
    put(s, "b", "2", 7);
    mvcc_end(s->mvcc, 1, 1);
    mvcc_begin(s->mvcc);
    put(s, "b", "3", 7);
    mvcc_end(s->mvcc, 2, 1);
    mvcc_begin(s->mvcc);
    CHECK(mvcc_delete_range(s->mvcc, slice_str("a"), slice_str(""), false, NULL,
                            NULL, &count) == 0);
    mvcc_end(s->mvcc, 3, 1);
}

/* A lease of 60 seconds, a user and a role, as their owners encode them. */
static void fill_rows(const struct store *s)
{
    kvdb_stage_put(s->db, KVDB_LEASE, slice_of("\0\0\0\0\0\0\0\7", 8),
                   slice_of("\x08\7\x10\x3c", 4));
    kvdb_stage_put(s->db, KVDB_AUTH, slice_str("authEnabled"),
                   slice_of("\1", 1));
    kvdb_stage_put(s->db, KVDB_AUTH, slice_str("authRevision"),
                   slice_of("\0\0\0\0\0\0\0\5", 8));
    kvdb_stage_put(s->db, KVDB_AUTH_USERS, slice_str("ann"),
                   slice_str("\x0a\3ann\x12\4hash\x1a\3app"));
    kvdb_stage_put(s->db, KVDB_AUTH_ROLES, slice_str("app"),
                   slice_str("\x0a\3app\x12\x0a\x08\2\x12\2a/\x1a\2a0"));
}

static void seeds(void)
{
    struct buf snapshot = BUF_INIT(NOTES_MAX);
    char path[300];
    snprintf(path, sizeof path, "%s/store", fuzz_directory());
    struct store s = open_store(path);
    fill(&s);
    write_snapshot(&s, &snapshot);
    fuzz_seed("keys", buf_slice(&snapshot));
    fill_rows(&s);
    mvcc_begin(s.mvcc);
    put(&s, "c", "", 0);
    mvcc_end(s.mvcc, 4, 1);
    write_snapshot(&s, &snapshot);
    fuzz_seed("rows", buf_slice(&snapshot));
    close_store(&s);
}

const struct fuzz_target fuzz_target = {
    .run = run, .seeds = seeds, .repair = small_snapshot_repair};
