/* The NAS with the witness's directory, on which witness/directory.c works: its
 * latency and outages, and the behaviour of Linux's client for SMB. */
#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "base/file.h"
#include "life.h"
#include "witness/internal.h"

char *share_path(uint32_t number)
{
    return mem_printf("%s/share%" PRIu32, world.dir, number);
}

bool share_read(uint32_t number, struct raft_witness_state *ret)
{
    char *path = share_path(number);
    DIR *dir = opendir(path);
    uint64_t newest = 0;
    for (struct dirent *e; dir && (e = readdir(dir)) != NULL;) {
        uint64_t version = strtoull(e->d_name, NULL, 10);
        newest = version > newest ? version : newest;
    }
    if (dir) {
        closedir(dir);
    }
    char *file = mem_printf("%s/%" PRIu64, path, newest);
    struct buf bytes = BUF_INIT(WITNESS_STATE_BYTES_MAX);
    bool has = file_read(file, &bytes) == 0 &&
               witness_state_decode(buf_slice(&bytes), ret) == 0;
    buf_release(&bytes);
    free(file);
    free(path);
    return has;
}

/* ---- operations: each takes effect at one moment between start and end ----
 */

static void share_on_done(void *ctx)
{
    struct lookup *q = ctx;
    if (!q->is_cancelled) {
        q->done(q);
    }
}

/* A share that is down blocks its clients, as a hard mount of NFS does. */
static void share_on_due(void *ctx)
{
    struct lookup *q = ctx;
    if (world.share_down_until_ms > world.now_ms) {
        life_after(SECOND, world.running, share_on_due, q);
        return;
    }
    q->run(q);
    life_after(1 + world.share_latency_ms / 2, world.running, share_on_done, q);
}

REPLACES(lookup_start);
void __wrap_lookup_start(struct loop *l, struct lookup *q)
{
    uint64_t half_ms = world.share_latency_ms / 2;
    life_after(half_ms - life_pick(half_ms / 4), l->process, share_on_due, q);
}

REPLACES(lookup_cancel);
void __wrap_lookup_cancel(struct loop *l, struct lookup *q)
{
    q->is_cancelled = true;
}

/* ---- SMB ---- */

REPLACES(link);
int __wrap_link(const char *from, const char *to)
{
    if (!life_has(FAULT_SHARE_SMB)) {
        return __real_link(from, to);
    }
    life_note(FAULT_SHARE_SMB);
    errno = EOPNOTSUPP;
    return -1;
}

/* The client refuses only names that it has in its cache. */
REPLACES(renameat2);
int __wrap_renameat2(int from_dir, const char *from, int to_dir, const char *to,
                     unsigned flags)
{
    struct process *p = world.running;
    if (p->created && strcmp(p->created, to) == 0) {
        errno = EEXIST;
        return -1;
    }
    p->created = mem_strdup(to);
    return renameat(from_dir, from, to_dir, to);
}
