/*
 * Makes one full backup: receives the snapshot, verifies it, finds its history,
 * observes the cluster at its revision, and stores both, compressed and
 * encrypted if that is wanted. A linearizable read comes first, so the backup
 * has all writes that were acknowledged before.
 */
#ifndef CLIENT_BACKUP_SAVE_H
#define CLIENT_BACKUP_SAVE_H

#include "repository.h"
#include "source.h"

enum save_stage {
    SAVE_CONNECTING,
    SAVE_RECEIVING, /* up to here, another endpoint may succeed */
    SAVE_VERIFYING,
    SAVE_STORING,
};

struct save_options {
    struct codec codec;
    /* Uploads the snapshot while it is received, without a file. It is then not
     * verified, and may have later revisions than its name. */
    bool streams;
    /* Tests the plain snapshot before it is stored. NULL: no. */
    int (*prove)(void *ctx, const char *path, const struct observation *o,
                 struct buf *why);
    /* A stage begins. `fd` is the file that grows in it; -1: none. May be NULL.
     */
    void (*on_stage)(void *ctx, enum save_stage stage, int fd);
    void *ctx;
};

struct save_result {
    struct repository_backup backup;
    struct buf change;     /* of its revision; see source_first_change() */
    int64_t key_count;     /* -1: unknown */
    enum save_stage stage; /* the last one that has begun */
    /* Why the backup has no observation; "": it has one. */
    char unobserved_reason[256];
};

/* The caller releases ret->change, even after an error. */
int save_backup(struct repository *d, struct source *s,
                const struct save_options *o, struct save_result *ret,
                struct buf *why);

#endif
