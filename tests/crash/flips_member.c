/*
 * Takes a damaged store through what a member without peers does with it:
 *
 *   start -> writes and a compaction -> crash -> restart -> store repair
 *         -> start, which applies the rest of the log
 *
 * The seed selects the moment of the crash, and may omit the steps before the
 * repair. Afterwards every key must be correct or listed as lost, and a member
 * that has lost one must not continue its history, so it cannot rejoin with it.
 */
#include "flips_member.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/err.h"
#include "base/file.h"
#include "base/rng.h"
#include "lifecycle/lifecycle.h"
#include "mvcc/mvcc.h"
#include "proto/proto.h"
#include "restore/restore.h"
#include "wal/wal.h"

enum {
    KEYS = 600,
    VALUE_BYTES = 200,
    /* Log indexes: the last entries that the index, the records and the log
     * have at the time of the damage. Each entry changes one key. */
    INDEXED = 1000,
    FLUSHED = 1100,
    LOGGED = 1130,
    CRASH_STEPS_MAX = 8,
};

/* ---- the entries ---- */

static int key_of_entry(uint64_t index)
{
    return (int)(index * 11 % KEYS);
}

static bool is_deletion(uint64_t index)
{
    return index > KEYS && index % 7 == 0;
}

static struct slice name_of_key(int key)
{
    static char name[32];
    snprintf(name, sizeof name, "key-%06d", key);
    return slice_str(name);
}

/* A third stays plain; the others are compressed with a dictionary. */
static struct slice value_of_entry(uint64_t index)
{
    static uint8_t value[VALUE_BYTES];
    struct rng common = {index % 3 ? index % 2 : index};
    for (size_t at = 0; at < sizeof value; at++) {
        value[at] = (uint8_t)rng_next(&common);
    }
    memcpy(value, &index, sizeof index);
    return slice_of(value, sizeof value);
}

static int apply_change(struct mvcc *m, uint64_t index)
{
    struct slice key = name_of_key(key_of_entry(index));
    struct mvcc_stat stat;
    int err = mvcc_stat(m, key, &stat);
    if (err && err != ERR_KEY_NOT_FOUND) {
        return err;
    }
    return is_deletion(index)
               ? mvcc_delete_range(m, key, slice_of(NULL, 0), false, NULL, NULL,
                                   NULL)
               : mvcc_put(m, key, value_of_entry(index), 0, err ? NULL : &stat);
}

static int apply_until(struct mvcc *m, uint64_t last)
{
    int err = 0;
    for (uint64_t i = mvcc_applied_index(m) + 1; err == 0 && i <= last; i++) {
        mvcc_begin(m);
        err = apply_change(m, i);
        mvcc_end(m, i, 1);
    }
    return err;
}

/* The repair applies these entries. The last one is the compaction. */
static void log_entry(struct wal *w, uint64_t index)
{
    struct buf request = BUF_INIT(SIZE_MAX), entry = BUF_INIT(SIZE_MAX);
    struct slice key = name_of_key(key_of_entry(index));
    uint32_t kind = ENTRY_PUT;
    if (index > LOGGED) {
        kind = ENTRY_COMPACTION;
        proto_add_u64(&request, COMPACTION_REQUEST_REVISION, index);
    } else if (is_deletion(index)) {
        kind = ENTRY_DELETE_RANGE;
        proto_add_message(&request, DELETE_RANGE_REQUEST_KEY, key);
    } else {
        proto_add_message(&request, PUT_REQUEST_KEY, key);
        proto_add_message(&request, PUT_REQUEST_VALUE, value_of_entry(index));
    }
    proto_add_message(&entry, kind, buf_slice(&request));
    wal_entry(w, 1, index, 0, buf_slice(&entry));
    buf_release(&request);
    buf_release(&entry);
}

void make_member(const char *directory)
{
    struct kvdb *db;
    struct mvcc *m;
    mkdir(directory, 0700);
    if (open_store(directory, &db, &m) != 0) {
        exit(2);
    }
    apply_until(m, INDEXED);
    mvcc_flush(m, NULL, NULL);
    kvdb_drain(db);
    apply_until(m, FLUSHED);
    mvcc_flush_records(m, NULL, NULL);
    mvcc_close(m);
    kvdb_close(db);
    pack_store(directory);

    const struct wal_config config = {.dir = "member/wal",
                                      .segment_bytes = 64 << 10,
                                      .no_fsync = true,
                                      .no_thread = true,
                                      .fatal = storage_failed};
    struct wal *w;
    mkdir("member", 0700);
    if (wal_create(&config, &(struct wal_identity){1, 2}, &w) != 0) {
        exit(2);
    }
    for (uint64_t i = FLUSHED + 1; i <= LOGGED + 1; i++) {
        log_entry(w, i);
    }
    wal_hard_state(w, 1, 1, LOGGED + 1);
    wal_submit(w, true);
    wal_run(w);
    wal_close(w);
}

/* ---- before the repair ---- */

/* A damaged page can hide a key until the next scrub; see flips.c. A deletion
 * then reports that it has deleted nothing, which the model does not follow. */
static void run_and_crash(uint64_t steps)
{
    struct kvdb *db;
    struct mvcc *m;
    /* A node does not start if its log begins after the end of its store. */
    if (open_store("member", &db, &m) != 0 || mvcc_applied_index(m) < FLUSHED ||
        apply_until(m, LOGGED) != 0 || mvcc_revision(m) != LOGGED + 1) {
        return;
    }
    if (mvcc_applied_index(m) == LOGGED) {
        mvcc_begin(m);
        mvcc_compact(m, mvcc_revision(m), NULL, NULL);
        mvcc_end(m, LOGGED + 1, 1);
    }
    while (steps-- > 0 && kvdb_run(db)) {
        kvdb_poll(db);
    }
}

/* The damage may end the process earlier. False: it does not end. */
static bool run_member(uint64_t steps)
{
    int status;
    pid_t pid = fork();
    if (pid == 0) {
        alarm(WAIT_S);
        run_and_crash(steps);
        _exit(0);
    }
    waitpid(pid, &status, 0);
    return !WIFSIGNALED(status) || WTERMSIG(status) != SIGALRM;
}

/* ---- after the repair ---- */

struct report {
    bool is_listed[KEYS];
    bool has_unnamed; /* It says that more is lost than it can name. */
};

static void note_lost(void *ctx, const struct restore_lost *l)
{
    struct report *r = ctx;
    r->has_unnamed |= l->key.size == 0;
    for (int key = 0; l->now <= l->revision && key < KEYS; key++) {
        r->is_listed[key] |= slice_eq(l->key, name_of_key(key));
    }
}

static bool has_result_of(struct mvcc *m, uint64_t index)
{
    struct mvcc_kv kv;
    int err = mvcc_get(m, name_of_key(key_of_entry(index)), &kv);
    return is_deletion(index)
               ? err == ERR_KEY_NOT_FOUND
               : err == 0 && slice_eq(kv.value, value_of_entry(index));
}

static bool has_ended_history(void)
{
    struct lifecycle state;
    struct buf json = BUF_INIT(SIZE_MAX);
    bool has_ended = file_read("member/" LIFECYCLE_FILE, &json) == 0 &&
                     lifecycle_decode(buf_slice(&json), &state) == 0 &&
                     state.phase == LIFECYCLE_FORCING;
    buf_release(&json);
    return has_ended;
}

static enum outcome verify_member(const struct report *r)
{
    struct kvdb *db;
    struct mvcc *m;
    enum outcome worst = RIGHT;
    if (open_store("member", &db, &m) != 0 || apply_until(m, LOGGED) != 0) {
        return WRONG;
    }
    kvdb_drain(db);
    for (uint64_t i = LOGGED - KEYS + 1; i <= LOGGED; i++) {
        enum outcome one = has_result_of(m, i)             ? RIGHT
                           : r->is_listed[key_of_entry(i)] ? LISTED
                           : r->has_unnamed                ? UNNAMED
                                                           : WRONG;
        worst = one > worst ? one : worst;
    }
    bool is_same = worst == RIGHT && mvcc_revision(m) == LOGGED + 1;
    return is_same || has_ended_history() ? worst : WRONG;
}

enum outcome try_member(uint64_t seed)
{
    struct rng rng = {~seed};
    struct report report = {0};
    bool has_peers;
    unlink("member/" LIFECYCLE_FILE);
    unlink("member/repair.db");
    unlink("member/store.new.mdb");
    uint64_t starts = rng_below(&rng, 4);
    if ((starts > 0 && !run_member(rng_below(&rng, CRASH_STEPS_MAX))) ||
        (starts > 1 && !run_member(UINT64_MAX))) {
        return WRONG;
    }
    if (restore_repair(".", note_lost, &report, &has_peers) != 0) {
        fprintf(stderr, "%s\n", restore_error_text());
        return BEYOND_REPAIR;
    }
    return verify_member(&report);
}
