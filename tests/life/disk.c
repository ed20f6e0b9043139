/* The volumes: log and store without threads, disks that hang, renames that a
 * power failure undoes, and damage of a log. */
#include <dirent.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "life.h"
#include "wal/io.h"

enum {
    SEGMENT_BYTES = 64 << 10,
    SECTOR_BYTES = 512,
    WRITE_MS_MAX = 8,
    FILE_BYTES_MAX = 64 << 20,
};

/* ---- folders ---- */

static int disk_remove_one(const char *path, const struct stat *st, int type,
                           struct FTW *at)
{
    return remove(path);
}

void disk_remove(const char *path)
{
    nftw(path, disk_remove_one, 16, FTW_DEPTH | FTW_PHYS);
}

static const char *copy_from, *copy_to;

static int disk_copy_one(const char *path, const struct stat *st, int type,
                         struct FTW *at)
{
    char *to = mem_printf("%s%s", copy_to, path + strlen(copy_from));
    struct buf bytes = BUF_INIT(FILE_BYTES_MAX);
    int failed = type == FTW_D ? mkdir(to, 0700)
                               : file_read(path, &bytes) ||
                                     file_put(to, buf_slice(&bytes));
    buf_release(&bytes);
    free(to);
    return failed;
}

void disk_copy(const char *from, const char *to)
{
    copy_from = from;
    copy_to = to;
    disk_remove(to);
    if (access(from, F_OK) == 0 && nftw(from, disk_copy_one, 16, FTW_PHYS)) {
        life_fail("cannot copy %s", from);
    }
}

/* ---- renames and syncs ---- */

struct renaming {
    struct renaming *older;
    char *from, *to;
    char *replaced; /* a link to the file that `to` has named; NULL: none */
};

REPLACES(rename);
int __wrap_rename(const char *from, const char *to)
{
    static uint32_t count;
    struct process *p = world.running;
    if (p == NULL) {
        return __real_rename(from, to);
    }
    char *replaced = mem_printf("%s/replaced%" PRIu32, world.dir, count++);
    const struct renaming r = {
        p->renamings, mem_strdup(from), mem_strdup(to),
        linkat(AT_FDCWD, to, AT_FDCWD, replaced, 0) == 0 ? replaced : NULL};
    int result = __real_rename(from, to);
    if (result == 0) {
        p->renamings = mem_dup(&r, sizeof r);
    }
    return result;
}

/* The journal of the file system keeps the order of renames. */
void disk_lose_renames(struct process *p)
{
    for (struct renaming *r = p->renamings; r && life_chance(70);
         r = r->older) {
        __real_rename(r->to, r->from);
        if (r->replaced) {
            __real_rename(r->replaced, r->to);
        }
    }
    p->renamings = NULL;
}

/* Each sync is a moment at which a start can be interrupted. */
REPLACES(fsync);
int __wrap_fsync(int fd)
{
    struct process *p = world.running;
    struct stat st;
    if (p == NULL) {
        return 0;
    }
    struct host *h = p->host;
    if (h->syncs_until_signal && --h->syncs_until_signal == 0) {
        host_signal(h);
    }
    if (h->syncs_until_crash && --h->syncs_until_crash == 0) {
        life_note(FAULT_CRASH_AT_SYNC);
        disk_lose_renames(p);
        process_end("loses power at a sync", life_pick(5 * SECOND));
    }
    if (p->renamings && fstat(fd, &st) == 0 && S_ISDIR(st.st_mode)) {
        p->renamings = NULL;
    }
    return 0;
}

/* ---- log and store ---- */

static int disk_reserve(int fd, off_t offset, off_t size)
{
    return ftruncate(fd, offset + size) == 0 ? 0 : errno;
}

static int disk_succeed(int fd)
{
    return 0;
}

static uint32_t disk_sector_bytes(int fd)
{
    return 0;
}

void disk_use(void)
{
    static const struct wal_io io = {
        .pwritev = pwritev,
        .fdatasync = disk_succeed,
        .fallocate = disk_reserve,
        .drop_cache = disk_succeed,
        .sector_bytes = disk_sector_bytes,
    };
    wal_io = &io;
}

/* Outside of a process it is the log of a restore, which has its thread. */
static struct wal_config disk_log_config(const struct wal_config *config)
{
    struct wal_config c = *config;
    c.segment_bytes = SEGMENT_BYTES;
    c.no_thread = world.running != NULL;
    return c;
}

static int disk_note_log(int err, struct wal *w)
{
    if (err == 0 && world.running) {
        world.running->wal = w;
    }
    return err;
}

REPLACES(wal_create);
int __wrap_wal_create(const struct wal_config *config,
                      const struct wal_identity *who, struct wal **ret_wal)
{
    const struct wal_config c = disk_log_config(config);
    int err = __real_wal_create(&c, who, ret_wal);
    return disk_note_log(err, err ? NULL : *ret_wal);
}

REPLACES(wal_open);
int __wrap_wal_open(const struct wal_config *config,
                    const struct wal_replay *replay,
                    struct wal_identity *ret_who, struct wal **ret_wal)
{
    const struct wal_config c = disk_log_config(config);
    int err = __real_wal_open(&c, replay, ret_who, ret_wal);
    return disk_note_log(err, err ? NULL : *ret_wal);
}

REPLACES(wal_close);
void __wrap_wal_close(struct wal *w)
{
    __real_wal_close(w);
    disk_note_log(0, NULL);
}

static void disk_write_log(void *ctx);

static void disk_begin_sync(struct process *p)
{
    p->is_writing = true;
    p->syncing = p->submitted;
    p->sync_began_ms = world.now_ms;
    life_after(1 + life_pick(WRITE_MS_MAX) + p->host->sync_ms, p,
               disk_write_log, p);
}

static void disk_write_log(void *ctx)
{
    struct process *p = ctx;
    if (p->host->hangs_until_ms > world.now_ms) {
        life_after(SECOND, p, disk_write_log, p);
        return;
    }
    p->is_writing = false;
    p->sync_took_ms = world.now_ms - p->sync_began_ms;
    if (p->wal) {
        wal_run(p->wal);
    }
    if (p->synced && p->node) {
        waker_wake(p->node->wal_waker);
    }
    p->synced = 0;
    if (world.has_apps && p->node && p->submitted > p->syncing) {
        p->synced = p->syncing;
        disk_begin_sync(p);
    }
}

REPLACES(wal_submit);
uint64_t __wrap_wal_submit(struct wal *w, bool sync)
{
    struct process *p = world.running;
    uint64_t sequence = __real_wal_submit(w, sync);
    if (p && sync) {
        p->submitted = sequence;
        if (!p->is_writing) {
            disk_begin_sync(p);
        }
    }
    return sequence;
}

/* wal_run() writes everything, but what was submitted during a sync has to wait
 * for the next one. */
REPLACES(wal_durable);
uint64_t __wrap_wal_durable(struct wal *w)
{
    const struct process *p = world.running;
    return p && p->synced ? p->synced : __real_wal_durable(w);
}

REPLACES(health_synced);
void __wrap_health_synced(struct health *h, uint64_t now_ms, uint64_t took_us)
{
    __real_health_synced(h, now_ms,
                         world.has_apps ? world.running->sync_took_ms * 1000
                                        : took_us);
}

REPLACES(replica_installed);
void __wrap_replica_installed(struct replica *r,
                              const struct raft_snapshot_meta *meta)
{
    world.running->installed_ms = world.now_ms;
    __real_replica_installed(r, meta);
}

bool disk_run_store(struct process *p)
{
    struct kvdb_stats stats;
    if (p->db == NULL || p->host->hangs_until_ms > world.now_ms ||
        p->store_busy_until_ms > world.now_ms || !kvdb_run(p->db)) {
        return false;
    }
    kvdb_get_stats(p->db, &stats);
    if (stats.commit_count != p->commit_count) {
        p->commit_count = stats.commit_count;
        p->store_busy_until_ms = world.now_ms + p->host->sync_ms;
    }
    return true;
}

static void disk_on_store_failure(void *ctx, int err, const char *text)
{
    life_fail("a store has failed: %s", text);
}

REPLACES(kvdb_open);
int __wrap_kvdb_open(const struct kvdb_config *config, struct kvdb **ret_db)
{
    struct kvdb_config c = *config;
    /* A defragmentation has to sync its rename. */
    c.no_fsync |= !world.has_apps;
    /* kvdb notes the map of such a store, in place of one that may be gone. */
    c.fatal = c.fatal ? c.fatal : disk_on_store_failure;
    c.no_thread = world.running != NULL;
    int err = __real_kvdb_open(&c, ret_db);
    /* Without a callback it is the new store of a snapshot. */
    if (err == 0 && world.running && config->notify) {
        world.running->db = *ret_db;
    }
    return err;
}

REPLACES(kvdb_close);
void __wrap_kvdb_close(struct kvdb *db)
{
    if (world.running && world.running->db == db) {
        world.running->db = NULL;
    }
    __real_kvdb_close(db);
}

/* ---- damage ---- */

static int disk_is_segment(const struct dirent *e)
{
    const char *dot = strrchr(e->d_name, '.');
    return dot && strcmp(dot, ".wal") == 0;
}

bool disk_damage_log(const struct host *h)
{
    char *directory = mem_printf("%s/member/wal", h->dir);
    struct dirent **names;
    struct buf bytes = BUF_INIT(FILE_BYTES_MAX);
    int count = scandir(directory, &names, disk_is_segment, alphasort);
    char *path = count > 0
                     ? mem_printf("%s/%s", directory,
                                  names[life_pick((uint64_t)count)]->d_name)
                     : NULL;
    if (path == NULL || file_read(path, &bytes) != 0) {
        return false;
    }
    size_t used = bytes.size;
    while (used && bytes.data[used - 1] == 0) {
        used--;
    }
    size_t sectors = used / SECTOR_BYTES / 2; /* those of the first half */
    if (sectors < 2) {
        return false;
    }
    size_t number = life_pick(sectors);
    uint8_t *sector = bytes.data + number * SECTOR_BYTES;
    if (life_chance(50)) {
        memcpy(sector, sector + SECTOR_BYTES, SECTOR_BYTES);
    } else {
        (void)!getrandom(sector, SECTOR_BYTES, 0);
    }
    return file_put(path, buf_slice(&bytes)) == 0;
}
