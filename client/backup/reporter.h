/*
 * Reports the results of a backup job to the cluster, and holds the job's lock
 * (proto/backups.proto). Servers without that service, such as etcd, get no
 * reports, and do not make a job wait.
 */
#ifndef CLIENT_BACKUP_REPORTER_H
#define CLIENT_BACKUP_REPORTER_H

#include "cofre.h"

struct reporter_config {
    struct cofre *client; /* with the job's endpoints */
    /* Opens a client for the leader's URL; NULL: the URL is invalid. It is
     * called on the reporter's thread. */
    struct cofre *(*open)(void *ctx, const char *url);
    void *ctx;
    const char *locked_destination; /* NULL: the job takes no lock */
    /* Called every minute, on the caller's thread, until the job has the lock.
     */
    void (*on_wait)(void *wait_ctx);
    void *wait_ctx;
};

/* Sends one report. A `revision` of 0 and an `error` of "" mean none. */
void reporter_send(struct cofre *c, int64_t revision, const char *error,
                   bool is_repeated);

/* Waits for the lock, if there is one, and starts a thread that reports the
 * state of metrics.h. The process gets SIGTERM when it loses the lock, or gives
 * it up because it keeps failing. 0 or an errno. */
int reporter_start(const struct reporter_config *config);

#endif
