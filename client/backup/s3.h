/*
 * An S3 client with the operations that backups need. s3/place.h reads its
 * configuration.
 *
 * Paths and queries must be in the canonical form of s3/sign.h.
 *
 * Functions return 0 or ERR_*; after an error `why` has one line of text.
 */
#ifndef CLIENT_BACKUP_S3_H
#define CLIENT_BACKUP_S3_H

#include <pthread.h>
#include <stdatomic.h>
#include <time.h>

#include "base/buf.h"
#include "http.h"
#include "s3/s3.h"

enum {
    S3_ANSWER_MAX = 4 << 20, /* a page of ListObjectsV2 is below 1 MiB */
    S3_URL_MAX = 1 << 16,
};
/* Bytes of a part or of an object in a single PUT: Amazon accepts 5 GiB,
 * Cloudflare R2 5 MiB less. */
#define S3_PUT_MAX ((uint64_t)(5 * 1024 - 5) << 20)

struct s3 {
    char *text; /* "s3://bucket" */
    struct s3_place place;
    pthread_mutex_t lock; /* for what changes in `place` */
    /* bytes; larger files are uploaded in parts; 0: the default */
    uint64_t part_size;
    bool is_hurried; /* see repository_driver.hurry */
    bool is_patient; /* a multipart upload would be lost: wait for minutes */
    /* path and query of the multipart upload that is not complete; NULL: none.
     * A thread that terminates the process takes it. */
    _Atomic(char *) open_upload;
    unsigned pause_us; /* between the first two attempts of a request */
    bool has_answered; /* the server has responded to a request */
    bool was_repeated; /* the last request took more than one attempt */
    bool is_versioning_reported; /* the message about the bucket's versioning
                                    was printed */
};

/* s3_open.c */
int s3_open(const char *url, struct s3 **ret_s3, struct buf *why);
void s3_close(struct s3 *s);

/* s3_ask.c */
#define S3_EMPTY_SHA256 \
    "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
/* Signs `r` and sends it to `path`, which it frees: path and query relative to
 * the bucket's URL. Retries while the server is busy or the connection fails,
 * and resumes a download where it was interrupted. `sum` is the body's SHA-256
 * in hexadecimal, `md5` its MD5 in base64; `md5` NULL: there is no body.
 * ERR_NOT_FOUND; ERR_DENIED: the key lacks the permission; ERR_UNSUPPORTED: the
 * server does not have this operation; ERR_REFUSED: another error of the
 * server. */
int s3_send(struct s3 *s, struct http_request *r, char *path, const char *sum,
            const char *md5, struct buf *answer, struct buf *why);
/* Returns an object's path relative to the bucket's URL; the caller frees it.
 */
char *s3_object_path(const struct s3 *s, const char *name);

/* s3_upload.c: uploads are atomic, the object appears complete or not at all.
 */
int s3_upload(struct s3 *s, const char *name, const char *path,
              struct buf *why);
/* Uploads the bytes read from `fd` until end of file. Each part is buffered in
 * a temporary file. `finish` is called with the SHA-256 and the number of all
 * bytes before the upload is completed; if it returns an error, no object
 * appears. */
int s3_upload_stream(struct s3 *s, const char *name, int fd,
                     int (*finish)(void *ctx, const char *sum, uint64_t size,
                                   struct buf *why),
                     void *ctx, struct buf *why);

/* s3_uploads.c: aborts the multipart uploads of objects with the prefix
 * `begin`. `before` 0: all of them; else those that were begun before. */
int s3_abort_uploads(struct s3 *s, const char *begin, time_t before,
                     struct buf *why);

#endif
