/* The settings with which store and log are opened, and what happens when one
 * of them fails. */
#include <errno.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/err.h"
#include "base/file.h"
#include "base/log.h"
#include "server/process/restart.h"
#include "store.h"

enum { DISK_FULL_BYTES = 1 << 20 }; /* less free space counts as a full disk */

void node_note_fatal_damage(struct node *n, const char *what)
{
    void (*restart)(struct node *, const char *) = n->repair.on_fatal_damage;
    if (restart) {
        restart(n, what);
    }
}

static void boot_wal_notified(void *ctx)
{
    struct node *n = ctx;
    waker_wake(n->wal_waker);
}

static void boot_on_storage_failure(void *ctx, int err, const char *text)
{
    /* No message that depends on the failed write has left this process, and
     * none may: exit here, without a clean-up that would write. */
    struct node *n = ctx;
    struct statvfs disk;
    uint64_t free_bytes = 0;
    if (err == ERR_CORRUPT) {
        node_note_fatal_damage(n, text);
    }
    if (statvfs(n->paths.member, &disk) == 0) {
        free_bytes = (uint64_t)disk.f_bavail * disk.f_frsize;
    }
    log_error(
        "storage failure; exiting to avoid acknowledging writes that are not "
        "durable",
        LOG_ERR(free_bytes < DISK_FULL_BYTES ? ERR_NO_SPACE : err),
        LOG_STR("cause", text), LOG_UINT("disk-free-bytes", free_bytes),
        LOG_STR("what-to-do", free_bytes < DISK_FULL_BYTES
                                  ? "free up disk space, then restart the node"
                                  : "check the disk, then restart the node"));
    log_flush(LOG_FLUSH_MS);
    _exit(1);
}

static void boot_db_notified(void *ctx)
{
    struct node *n = ctx;
    waker_wake(n->store.waker);
}

struct kvdb_config boot_kvdb_config(struct node *n)
{
    return (struct kvdb_config){
        .path = n->repair.lacks_store ? n->paths.blank : n->paths.store,
        .wanted_bytes =
            n->config->quota_given ? config_quota_bytes(n->config) : 0,
        .no_fsync = n->config->unsafe_no_fsync,
        .is_unpacked = n->wal && wal_keeps_old_format(n->wal),
        .notify = boot_db_notified,
        .fatal = boot_on_storage_failure,
        .ctx = n,
    };
}

struct wal_config boot_wal_config(struct node *n)
{
    return (struct wal_config){
        .dir = n->paths.wal,
        .no_fsync = n->config->unsafe_no_fsync,
        .notify = boot_wal_notified,
        .fatal = boot_on_storage_failure,
        .ctx = n,
    };
}
