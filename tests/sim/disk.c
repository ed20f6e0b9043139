/*
 * The disk that holds the log, and its page cache. A power failure may lose any
 * of the sectors that were written and not synced. A failed fdatasync() may
 * lose them, too: it reports the error once, and the page cache still returns
 * the new contents until the power fails or the cache is dropped. The store's
 * file keeps everything that LMDB has committed, since simulated crashes only
 * happen between commits.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "sim.h"
#include "wal/io.h"

enum { SECTOR = 512 };

/* The previous contents of a range that was written and not synced. */
struct sim_undo {
    struct sim_undo *next;
    int fd;
    off_t offset;
    size_t size;
    uint8_t before[];
};

/* Consecutive sectors whose contents in the page cache may differ from the
 * disk. */
struct sim_ghost {
    struct sim_ghost *next;
    int fd; /* kept open, so that the file's inode is not reused */
    off_t first;
    size_t count;
    bool *is_lost; /* for each sector */
    uint8_t *on_disk;
};

static bool is_same_file(int a, int b)
{
    struct stat x, y;
    if (fstat(a, &x) < 0 || fstat(b, &y) < 0) {
        abort();
    }
    return x.st_dev == y.st_dev && x.st_ino == y.st_ino;
}

static void read_sectors(int fd, off_t first, size_t count, uint8_t *to)
{
    if (pread(fd, to, count * SECTOR, first * SECTOR) < 0) {
        abort();
    }
}

static void write_sectors(int fd, off_t first, size_t count,
                          const uint8_t *from)
{
    if (pwrite(fd, from, count * SECTOR, first * SECTOR) < 0) {
        abort();
    }
}

static ssize_t write_noting(int fd, const struct iovec *iov, int count,
                            off_t offset)
{
    struct sim *s = sim_world();
    struct sim_member *m = s->running;
    if (m == NULL || !m->alive) {
        errno = EIO; /* the process has ended and cannot write any more */
        return -1;
    }
    if (m->full_until > s->now) {
        s->sync_failures++;
        errno = ENOSPC;
        return -1;
    }
    size_t size = 0;
    for (int i = 0; i < count; i++) {
        size += iov[i].iov_len;
    }
    struct sim_undo *u = mem_zalloc(sizeof *u + size);
    *u = (struct sim_undo){m->undo, fd, offset, size};
    if (pread(fd, u->before, size, offset) < 0) {
        abort();
    }
    m->undo = u;
    return pwritev(fd, iov, count, offset);
}

/* Restores the previous contents of a random half of the sectors. */
static void lose(struct sim *s, const struct sim_undo *u)
{
    size_t at = 0;
    while (at < u->size) {
        size_t size = SECTOR - (size_t)(u->offset + (off_t)at) % SECTOR;
        size = size < u->size - at ? size : u->size - at;
        if (sim_chance(&s->disk, 500) &&
            pwrite(u->fd, u->before + at, size, u->offset + (off_t)at) < 0) {
            abort();
        }
        at += size;
    }
}

static void ghost_free(struct sim_ghost *g)
{
    close(g->fd);
    free(g->is_lost);
    free(g->on_disk);
    free(g);
}

/* Drops the page cache of one file, or of all files (fd -1): later reads return
 * the contents of the disk. */
static void show_disk(struct sim_member *m, int fd)
{
    struct sim_ghost **at = &m->ghosts;
    while (*at) {
        struct sim_ghost *g = *at;
        if (fd >= 0 && !is_same_file(fd, g->fd)) {
            at = &g->next;
            continue;
        }
        for (size_t i = 0; i < g->count; i++) {
            if (g->is_lost[i]) {
                write_sectors(g->fd, g->first + (off_t)i, 1,
                              g->on_disk + i * SECTOR);
            }
        }
        *at = g->next;
        ghost_free(g);
    }
}

/* Records sectors that the disk has lost and the page cache still holds. Newer
 * writes come first in the list, so that show_disk() applies the oldest one
 * last. */
static void lose_unseen(struct sim *s, struct sim_member *m,
                        const struct sim_undo *u)
{
    struct sim_ghost *g = mem_zalloc(sizeof *g);
    g->fd = dup(u->fd);
    g->first = u->offset / SECTOR;
    g->count =
        (size_t)((u->offset + (off_t)u->size + SECTOR - 1) / SECTOR - g->first);
    g->is_lost = mem_zalloc(g->count * sizeof *g->is_lost);
    g->on_disk = mem_zalloc(g->count * SECTOR);
    uint8_t *shown = mem_zalloc(g->count * SECTOR);
    read_sectors(g->fd, g->first, g->count, shown);
    lose(s, u);
    read_sectors(g->fd, g->first, g->count, g->on_disk);
    write_sectors(g->fd, g->first, g->count, shown);
    for (size_t i = 0; i < g->count; i++) {
        g->is_lost[i] =
            memcmp(shown + i * SECTOR, g->on_disk + i * SECTOR, SECTOR) != 0;
    }
    free(shown);
    struct sim_ghost **last = &m->ghosts;
    while (*last) {
        last = &(*last)->next;
    }
    *last = g;
}

/* Sectors that were written again and synced are no longer lost. */
static void arrived(struct sim_member *m, const struct sim_undo *u)
{
    off_t first = u->offset / SECTOR;
    off_t last = (u->offset + (off_t)u->size - 1) / SECTOR;
    for (struct sim_ghost *g = m->ghosts; g; g = g->next) {
        for (size_t i = 0; i < g->count; i++) {
            off_t sector = g->first + (off_t)i;
            if (sector >= first && sector <= last &&
                is_same_file(u->fd, g->fd)) {
                g->is_lost[i] = false;
            }
        }
    }
}

static int sync_noting(int fd)
{
    struct sim *s = sim_world();
    struct sim_member *m = s->running;
    if (m == NULL || !m->alive) {
        errno = EIO;
        return -1;
    }
    bool fails = !s->is_calm && !(s->no_faults & SIM_NO_DISK) &&
                 sim_chance(&s->disk, s->weather.sync_fails_permille);
    struct sim_undo **at = &m->undo;
    while (*at) {
        struct sim_undo *u = *at;
        if (u->fd != fd) {
            at = &u->next;
            continue;
        }
        if (fails) {
            lose_unseen(s, m, u);
        } else {
            arrived(m, u);
        }
        *at = u->next;
        free(u);
    }
    errno = EIO;
    s->sync_failures += fails;
    return fails ? -1 : 0;
}

static int drop_cache(int fd)
{
    show_disk(sim_world()->running, fd);
    return 0;
}

static int reserve(int fd, off_t offset, off_t size)
{
    return ftruncate(fd, offset + size) == 0 ? 0 : errno;
}

/* The seed decides whether small frames are written as whole sectors. The real
 * file stays in the page cache, which holds the simulated disk. */
static uint32_t sector_bytes(int fd)
{
    static const uint32_t sizes[] = {0, SECTOR, WAL_IO_BLOCK_SIZE};
    return sizes[sim_setting("sector") / 5 % 3];
}

static int set_direct(int fd, bool is_on)
{
    return 0;
}

void sim_disk_use(void)
{
    static const struct wal_io faulty = {
        .pwritev = write_noting,
        .fdatasync = sync_noting,
        .fallocate = reserve,
        .drop_cache = drop_cache,
        .sector_bytes = sector_bytes,
        .set_direct = set_direct,
    };
    wal_io = &faulty;
}

void sim_disk_forget(struct sim_member *m)
{
    while (m->undo) {
        struct sim_undo *u = m->undo;
        m->undo = u->next;
        free(u);
    }
}

void sim_disk_crash(struct sim *s, struct sim_member *m)
{
    if (sim_chance(&s->disk, 700)) {
        for (struct sim_undo *u = m->undo; u; u = u->next) {
            lose(s, u);
        }
        show_disk(m, -1);
    } /* else the process has ended, and the kernel writes its page cache */
    sim_disk_forget(m);
}
