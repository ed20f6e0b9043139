/*
 * A repository stores the backups of one cluster, and the changes between them
 * (changes.h), in a directory or under s3://bucket/prefix. README.md describes
 * its layout and its invariants.
 *
 * A backup consists of two files: a snapshot of the store, and the checksum of
 * that file in the format of `sha256sum`. The name has the time in UTC, the
 * revision, a label (label.h), the version of the users, and the encodings:
 *
 *   cofre-20261219T010203Z-4711LABEL-u14.db.zst.age
 *   cofre-20261219T010203Z-4711LABEL-u14.db.zst.age.sha256
 *
 * The checksum is stored first and removed last, so that each snapshot has one.
 * A third file, whose name ends in .observed, is stored last and removed first.
 * It has an observation, and is encoded like a change file.
 * The functions ignore all other files in a repository.
 *
 * repository.c calls one of two drivers, repository_directory.c and
 * repository_s3.c. Functions return 0 or ERR_*; after an error `why` has one
 * line of text.
 */
#ifndef CLIENT_BACKUP_REPOSITORY_H
#define CLIENT_BACKUP_REPOSITORY_H

#include <stdint.h>
#include <stdio.h>
#include <time.h>

#include "changes.h"
#include "codec.h"

enum {
    REPOSITORY_NAME_SIZE = 160,
    REPOSITORY_SUM_SIZE = 65,    /* SHA-256 in hexadecimal, and a zero byte */
    REPOSITORY_WHY_MAX = 1 << 16 /* maximum of the caller's `why` */
};

struct repository_backup {
    char name[REPOSITORY_NAME_SIZE];
    time_t time; /* as in the name, by the clock of the host that made it */
    /* The same, or earlier if the repository had the file before that time,
     * because the clock was ahead. Orders the backups. */
    time_t made;
    int64_t revision;
    struct label label;
    uint64_t users; /* source_users(); 0: unknown */
    bool is_compressed, is_encrypted;
    uint64_t size;   /* bytes */
    bool is_expired; /* no longer needed; set by retention_choose() */
};

struct repository_list {
    /* Sorted by history, and within one the oldest first. */
    struct repository_backup *all;
    size_t count;
    /* Sorted by history, chain, `last`, `first` and `until`. */
    struct change_file *changes;
    size_t change_count;
};

struct repository;

/* Opens the repository `where`, a path or an s3:// URL. For S3, credentials and
 * endpoint come from the AWS_* environment variables; no request is sent yet.
 * `for_writing` creates a missing directory. ERR_INVALID, ERR_NOT_FOUND,
 * ERR_IO. */
int repository_open(const char *where, bool for_writing,
                    struct repository **ret_repository, struct buf *why);
void repository_close(struct repository *d);
/* The `where` of repository_open(), without trailing slashes. */
const char *repository_text(const struct repository *d);
/* The directory in which the caller creates the file for repository_store(). */
const char *repository_scratch(const struct repository *d);

/* Sets the keys, which must exist as long as the repository: `recipients` for
 * new change files, `identities` for all that is read. NULL: none. */
void repository_set_keys(struct repository *d,
                         const struct age_keys *recipients,
                         const struct age_keys *identities);
/* Makes repository_store() check that no other job has interfered. */
void repository_expect_others(struct repository *d);
bool repository_encrypts(const struct repository *d);
/* From now on lists have only the files of this history. */
void repository_select(struct repository *d, uint64_t history);

int repository_list(struct repository *d, struct repository_list *ret_list,
                    struct buf *why);
void repository_list_release(struct repository_list *list);
/* Whether one of these backups has this name. */
bool repository_has_backup(const struct repository_backup *all, size_t count,
                           const char *name);

/* Stores the file at `path`, which the caller has encoded as `b` says and has
 * synced, and sets b->name. A directory repository moves the file. */
int repository_store(struct repository *d, const char *path,
                     struct repository_backup *b, struct buf *why);
/* True for S3. For a directory repository the caller creates the file in
 * repository_scratch(), which needs no copy. */
bool repository_takes_streams(const struct repository *d);
/* Stores the bytes read from `fd` until end of file, and sets b->name and
 * b->size. `check` is called then, and returns an error if the backup is
 * incomplete; after an error nothing is stored. */
int repository_store_stream(struct repository *d, int fd,
                            struct repository_backup *b,
                            int (*check)(void *ctx, struct buf *why), void *ctx,
                            struct buf *why);
/* Verifies the SHA-256 of a backup, and copies it, decrypted and decompressed,
 * to the empty file `into`. ERR_CORRUPT: the checksum does not match, or is
 * malformed. ERR_DENIED: the private key is missing. */
int repository_fetch(struct repository *d, const char *name, FILE *into,
                     struct buf *why);
/* Whether the checksum of a backup is known to be missing or malformed. */
bool repository_lacks_sum(struct repository *d, const char *name);
int repository_remove(struct repository *d, const char *name, struct buf *why);

/* Stores the observation of the backup `name`. */
int repository_store_observation(struct repository *d, const char *name,
                                 const struct observation *o, struct buf *why);
/* ERR_NOT_FOUND: the backup has none. */
int repository_fetch_observation(struct repository *d, const char *name,
                                 struct observation *ret, struct buf *why);

/* ---- change files; gzip has their checksum ---- */
/* Stores `bytes` as a change file, encrypted if there are recipients, and sets
 * p->name and p->size. */
int repository_store_changes(struct repository *d, struct slice bytes,
                             struct change_file *p, struct buf *why);
/* Appends the change file's uncompressed content to `plain`. ERR_CORRUPT: `why`
 * names the change file. */
int repository_fetch_changes(struct repository *d, const char *name,
                             struct buf *plain, struct buf *why);
int repository_remove_changes(struct repository *d, const char *name,
                              struct buf *why);

/* Sets b->name from the other fields. */
void repository_make_name(struct repository_backup *b);
/* Parses a backup's name. False: `name` is not that of a
 * backup. */
bool repository_parse_name(const char *name, struct repository_backup *ret);
/* Computes the SHA-256 of an open file from its beginning. ERR_IO. */
int repository_sum(FILE *file, char ret_sum[REPOSITORY_SUM_SIZE]);

struct backup_time_text {
    char text[32]; /* "2026-12-19T01:02:03Z" */
};
struct backup_time_text backup_time_text(time_t time);

/* ---- private to repository*.c and leftovers.c ---- */

/* Each `name` is that of a backup, of its checksum or observation, or of a
 * change file. */
struct repository_file {
    const char *name;
    uint64_t size; /* bytes */
    time_t stored; /* by the clock of the repository; 0: unknown */
};

struct repository_driver {
    /* Calls `add` for each file in the repository. */
    int (*list)(void *ctx,
                void (*add)(void *list, const struct repository_file *f),
                void *list, struct buf *why);
    /* Sets repository_file.stored. NULL: the repository has a clock of its own.
     */
    void (*date)(void *ctx, const char *name, time_t stored);
    /* Atomic: the complete file appears under `name`, or nothing. */
    int (*put)(void *ctx, const char *name, const char *path, struct buf *why);
    /* As s3_upload_stream(). NULL: streams are not supported. */
    int (*put_stream)(void *ctx, const char *name, int fd,
                      int (*finish)(void *finish_ctx, const char *sum,
                                    uint64_t size, struct buf *why),
                      void *finish_ctx, struct buf *why);
    int (*get)(void *ctx, const char *name, FILE *into, struct buf *why);
    int (*remove)(void *ctx, const char *name, struct buf *why);
    /* Aborts uploads of the backup `name` that are not complete. NULL: those of
     * all backups that were begun before `before`. ERR_DENIED: the key lacks
     * the permission. */
    int (*abort_uploads)(void *ctx, const char *name, time_t before,
                         struct buf *why);
    /* From now on a request fails after seconds if the server does not respond.
     * These two are NULL for a directory. */
    void (*hurry)(void *ctx, bool is_hurried);
    void (*close)(void *ctx);
};

struct repository {
    const struct repository_driver *driver;
    void *ctx;
    char *text;
    const char *scratch;
    const struct age_keys *recipients, *identities;
    bool is_shared; /* a job of an older version may ignore the lock */
    bool has_selection;
    uint64_t selected_history;
};
#define REPOSITORY_NAME_BEGIN "cofre-"
#define REPOSITORY_SUM_END ".sha256" /* follows the backup's name */
#define REPOSITORY_OBSERVATION_END ".observed"

/* Stores `bytes` as the file `name`. */
int repository_store_bytes(struct repository *d, const char *name,
                           struct slice bytes, struct buf *why);

int repository_directory_open(const char *path, bool for_writing,
                              void **ret_ctx, struct buf *why);
extern const struct repository_driver repository_directory_driver;
int repository_s3_open(const char *url, void **ret_ctx, struct buf *why);
extern const struct repository_driver repository_s3_driver;

#endif
