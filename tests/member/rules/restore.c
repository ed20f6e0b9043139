/*
 * A restore, and the starts that follow it, on real files in each directory
 * layout. A start is server_run() in a child process, up to the point where the
 * member would contact others. Up to two starts are killed, before any rename
 * or deletion. The files are rebuilt for each state.
 */
#define WORLD_FIELDS                                              \
    uint8_t layout, tool;                                         \
    uint8_t keeps_old_log;     /* the restore lacked --wal-dir */ \
    uint8_t kills[FAULTS_MAX]; /* the calls that end the processes */
#include "rules.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "../../lib/etcd_records.h"
#include "base/endian.h"
#include "base/err.h"
#include "base/file.h"
#include "features/feature.h"
#include "restore/restore.h"
#include "server/lifecycle/internal.h"
#include "server/server.h"
#include "snapshot/snapshot.h"

enum { HAS_WAL_DIR = 1, LINKS_MEMBER = 2, LINKS_WAL = 4, LAYOUT_COUNT = 6 };
enum { ETCDUTL, COFRECTL };
/* The exit status of a child. The node's own is 1. */
enum { RESTORED, REFUSED, KILLED, REJOINS, CRASHED };
enum { OLD_HISTORY = 7, OLD_MEMBER = 1 };

#define PEER_URL "http://127.0.0.1:2380"

/* ---- the child ---- */

static uint32_t calls_left; /* 0: the process is not killed */

static void restore_count_call(void)
{
    if (calls_left && --calls_left == 0) {
        _exit(KILLED);
    }
}

REPLACES(rename);
int __wrap_rename(const char *from, const char *to)
{
    restore_count_call();
    return __real_rename(from, to);
}

REPLACES(unlink);
int __wrap_unlink(const char *path)
{
    if (access(path, F_OK) == 0) {
        restore_count_call();
    }
    return __real_unlink(path);
}

/* A killed process loses no writes, so these would only cost time. */
REPLACES(fsync);
int __wrap_fsync(int fd)
{
    return 0;
}

REPLACES(fdatasync);
int __wrap_fdatasync(int fd)
{
    return 0;
}

/* A start would read the whole of a segment that is reserved. */
REPLACES(posix_fallocate);
int __wrap_posix_fallocate(int fd, off_t offset, off_t size)
{
    return 0;
}

REPLACES(execute_ask_hosts);
int __wrap_execute_ask_hosts(struct node *n, struct execute_start *s)
{
    _exit(REJOINS);
}

REPLACES(execute_replace);
int __wrap_execute_replace(struct node *n, const char *why)
{
    _exit(REJOINS);
}

/* Members of the old history must reject this one, and its log must be the
 * restored one. */
REPLACES(boot_start_replica);
int __wrap_boot_start_replica(struct node *n, struct boot_log *log,
                              boot_get_callbacks *get_callbacks)
{
    const struct history old = {.id = OLD_HISTORY};
    _exit(history_differs(&n->state.history, &old) && n->id != OLD_MEMBER
              ? RESTORED
              : REJOINS);
}

static int restore_start(const struct world *w)
{
    char *argv[] = {"cofre",
                    "--name=m",
                    "--data-dir=data",
                    "--initial-cluster=m=" PEER_URL,
                    "--initial-advertise-peer-urls=" PEER_URL,
                    "--initial-cluster-state=auto",
                    "--log-outputs=log",
                    w->layout & HAS_WAL_DIR ? "--wal-dir=wal" : NULL,
                    NULL};
    static struct config c;
    int status = REFUSED;
    server_add_features();
    return config_load(w->layout & HAS_WAL_DIR ? 8 : 7, argv, &c, &status) ==
                   CONFIG_RUN
               ? server_run(&c)
               : status;
}

static bool restore_has_wal_dir(const struct world *w)
{
    return w->layout & HAS_WAL_DIR && !w->keeps_old_log;
}

static int restore_with_cofrectl(const struct world *w)
{
    const struct restore_options o = {
        .snapshot = "snapshot",
        .data_dir = "data",
        .wal_dir = restore_has_wal_dir(w) ? "wal" : "",
        .name = "m",
        .initial_cluster = "m=" PEER_URL,
        .token = FORMATION_DEFAULT_TOKEN,
        .advertise_peer_urls = PEER_URL,
        .skip_hash_check = true,
    };
    return restore_run(&o) == 0 ? RESTORED : REFUSED;
}

static int restore_fork(int (*run)(const struct world *w),
                        const struct world *w, uint32_t kill_at)
{
    int status = -1;
    pid_t child = fork();
    if (child == 0) {
        alarm(60);
        calls_left = kill_at;
        _exit(run(w));
    }
    waitpid(child, &status, 0);
    return WIFEXITED(status) ? WEXITSTATUS(status) : CRASHED;
}

/* ---- the files ---- */

static void restore_must(bool has_succeeded)
{
    if (!has_succeeded) {
        perror("cannot prepare the files");
        exit(2);
    }
}

static void restore_make_directory(const char *path)
{
    bool made;
    restore_must(file_make_directory(path, &made) == 0);
}

/* A store of etcd 3.6 with one member, from a cluster that cofre has run. */
static const struct row {
    const char *bucket, *key, *value;
    size_t size;
} rows[] = {
#define ROW(bucket, key, value)              \
    {                                        \
        bucket, key, value, sizeof value - 1 \
    }
    ROW("members", "a", "{\"id\":10,\"peerURLs\":[\"" PEER_URL "\"]}"),
    ROW("meta", LIFECYCLE_HISTORY_ROW, "7"),
    ROW("meta", "consistent_index", "\0\0\0\0\0\0\0\1"),
    ROW("meta", "storageVersion", "3.6.0"),
    {""},
};
static const struct row *row;
static const char *bucket;

static int restore_rewind(void *ctx)
{
    row = rows;
    return 0;
}

static int restore_next_bucket(void *ctx, struct slice *ret_name)
{
    bucket = row->bucket;
    *ret_name = slice_str(bucket);
    return bucket[0] ? 0 : ERR_NOT_FOUND;
}

static int restore_next_row(void *ctx, struct slice *ret_key,
                            struct slice *ret_value)
{
    if (strcmp(row->bucket, bucket) != 0) {
        return ERR_NOT_FOUND;
    }
    *ret_key = slice_str(row->key);
    *ret_value = slice_of(row->value, row->size);
    row++;
    return 0;
}

static int restore_append(void *ctx, struct slice bytes)
{
    buf_append_slice(ctx, bytes);
    return 0;
}

static void restore_put_snapshot(const char *path)
{
    struct buf file = BUF_INIT(SIZE_MAX);
    const struct snapshot_source source = {restore_rewind, restore_next_bucket,
                                           restore_next_row};
    const struct snapshot_sink sink = {restore_append, &file};
    uint64_t bytes;
    restore_must(snapshot_measure(&source, &bytes) == 0 &&
                 snapshot_write(&source, bytes, &sink) == 0 &&
                 file_put(path, buf_slice(&file)) == 0);
    buf_release(&file);
}

/* Its log has only a snapshot in term 1. */
static void restore_with_etcdutl(const struct world *w)
{
    const char *wal = restore_has_wal_dir(w) ? "wal" : "data/member/wal";
    char *path = mem_printf("%s/%016x-%016x.wal", wal, 0, 0);
    struct buf log = BUF_INIT(SIZE_MAX);
    uint32_t crc = 0;
    restore_make_directory("data/member/snap");
    restore_make_directory(wal);
    restore_put_snapshot("data/member/snap/db");
    etcd_record(&log, &crc, CRC, NULL);
    etcd_record_numbers(&log, &crc, METADATA, 10, 99, 0, NULL);
    etcd_record_numbers(&log, &crc, SNAPSHOT, 0, 0, 0, NULL);
    etcd_record_numbers(&log, &crc, SNAPSHOT, 1, 1, 0, NULL);
    etcd_record_numbers(&log, &crc, HARD_STATE, 1, 10, 1, NULL);
    restore_must(file_put(path, buf_slice(&log)) == 0);
    buf_release(&log);
    free(path);
}

static void restore_on_log_failed(void *ctx, int err, const char *text)
{
    abort();
}

static int restore_put_old_log(const struct world *w)
{
    struct wal *log;
    restore_make_directory("wal");
    restore_must(
        wal_create(
            &(struct wal_config){.dir = "wal", .fatal = restore_on_log_failed},
            &(struct wal_identity){OLD_MEMBER, 99}, &log) == 0);
    wal_snapshot(log, 100, 5, slice_of(&(uint8_t){WAL_MARK_INSTALL}, 1));
    wal_hard_state(log, 5, 0, 100);
    for (uint64_t sequence = wal_submit(log, true);
         wal_durable(log) < sequence;) {
        usleep(100);
    }
    wal_close(log);
    return 0;
}

static void restore_link(const char *path, const char *name)
{
    char *here = get_current_dir_name();
    char *target = mem_printf("%s/%s", here, name);
    restore_must(rename(path, target) == 0 && symlink(target, path) == 0);
    free(here);
    free(target);
}

/* ---- the search ---- */

/* Returns the result of the first start that is not killed. *ret_kills: the
 * number of processes that were. */
static int restore_play(const struct world *w, uint32_t *ret_kills)
{
    uint32_t kills = 0;
    int status = RESTORED;
    if (w->keeps_old_log) {
        restore_must(restore_fork(restore_put_old_log, w, 0) == 0);
    }
    if (w->tool == ETCDUTL) {
        restore_with_etcdutl(w);
    } else {
        restore_put_snapshot("snapshot");
        restore_must(restore_fork(restore_with_cofrectl, w, 0) == RESTORED);
    }
    if (w->layout & LINKS_WAL) {
        restore_link("data/member/wal", "linked-wal");
    }
    if (w->layout & LINKS_MEMBER) {
        restore_link("data/member", "linked-member");
    }
    do {
        status = restore_fork(restore_start, w,
                              kills < w->fault_count ? w->kills[kills] : 0);
    } while (status == KILLED && ++kills);
    *ret_kills = kills;
    return status;
}

void model_begin(const struct world *w)
{
    static const uint8_t layouts[LAYOUT_COUNT] = {0,
                                                  HAS_WAL_DIR,
                                                  LINKS_MEMBER,
                                                  LINKS_MEMBER | HAS_WAL_DIR,
                                                  LINKS_WAL,
                                                  LINKS_MEMBER | LINKS_WAL};
    for (uint32_t i = 0; w->host_count == 1 && i < 2 * LAYOUT_COUNT; i++) {
        uint8_t layout = layouts[i / 2], tool = i % 2;
        STEP("tool %u restores to layout %u", tool, layout,
             next.layout = layout, next.tool = tool);
        if (layout & HAS_WAL_DIR) {
            STEP("tool %u restores without the --wal-dir of layout %u", tool,
                 layout, next.layout = layout, next.tool = tool,
                 next.keeps_old_log = true);
        }
    }
}

void model_expand(const struct world *w)
{
    /* Files in memory halve the time. */
    char *directory =
        mem_printf("%s/cofre-restore.XXXXXX",
                   access("/dev/shm", W_OK) == 0 ? "/dev/shm" : P_tmpdir);
    uint32_t kills;
    restore_must(mkdtemp(directory) && chdir(directory) == 0);
    int status = restore_play(w, &kills);
    /* A restart must not change the result. */
    int again = kills < FAULTS_MAX ? restore_fork(restore_start, w, 0) : status;
    restore_must(chdir("/") == 0 && file_remove_tree(directory) == 0);
    free(directory);
    rules_check(status != CRASHED && again != CRASHED,
                "a start crashes or hangs");
    rules_check(status != REJOINS && again != REJOINS,
                "a restored member continues the old history");
    rules_check(w->keeps_old_log || (status == RESTORED && again == RESTORED),
                "a restored member does not start");
    if (kills < w->fault_count) {
        return; /* The process has made fewer calls. */
    }
    if (kills) {
        STEP("that start is killed before call %u instead",
             w->kills[kills - 1] + 1u, 0, next.kills[kills - 1]++);
    }
    if (kills < FAULTS_MAX) {
        STEP("the next start is killed before call 1", 0, 0,
             next.kills[next.fault_count++] = 1);
    }
}
