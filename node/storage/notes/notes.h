/*
 * Files beside the store with information that a member can do without, such as
 * the times of its backups. A thread of the pool writes them. Errors are
 * logged, and have no other effect. Loop thread only.
 */
#ifndef NOTES_NOTES_H
#define NOTES_NOTES_H

#include <semaphore.h>

#include "base/buf.h"
#include "net/net.h"

/* Format of such a file: records can be appended. */
struct notes_kind {
    const char *file; /* its name in the directory */
    const char *name; /* in log messages: "the times of revisions" */
    size_t bytes_max;
    /* Fills an empty list. ERR_CORRUPT: the list has the records before the
     * damage. */
    int (*decode)(void *list, struct slice bytes);
    /* Appends the records up to now_s that were not encoded yet; 0: all of
     * them. True: it has appended the whole list, which replaces the file. */
    bool (*encode)(void *list, int64_t now_s, struct buf *out);
    /* Writing has failed: the next encode() must append the whole list. */
    void (*encode_again)(void *list);
    /* The newest revision. NULL: the file is a single record. */
    int64_t (*revision)(const void *list);
};

struct notes {
    const struct notes_kind *kind;
    void *list;
    struct loop *loop;
    char *path;
    bool was_told;            /* the last failure was logged */
    int64_t begun_s, retry_s; /* last write, and earliest next one */
    /* While `is_busy`, these belong to the pool's thread. */
    bool is_busy;
    struct buf bytes;
    bool is_whole;
    int failure; /* errno */
    sem_t written;
};

/* Reads the file, and logs errors. */
void notes_open(struct notes *f, struct loop *l, const char *directory,
                const struct notes_kind *kind, void *list);
/* Starts writing new records, unless a write is under way. */
void notes_save(struct notes *f, int64_t now_s);
/* Writes the remaining records, synchronously. Call it after the loop has
 * ended. */
void notes_close(struct notes *f);

/* Deletes the file, and the temporary file of an interrupted write. */
void notes_delete(const char *directory, const struct notes_kind *kind);

#endif
