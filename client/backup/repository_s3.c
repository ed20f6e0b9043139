/* The driver for repositories in an S3 bucket. */
#include <stdlib.h>

#include "base/err.h"
#include "repository.h"
#include "s3.h"

enum {
    PAGES_MAX = 10000, /* pages of a listing, of 1,000 objects each */
};

static char *repository_s3_list_path(const struct s3 *s, struct slice more)
{
    struct buf url = BUF_INIT(1 << 16);
    char *token = s3_plain_text(more);
    buf_append_str(&url, "/?");
    if (*token) {
        buf_append_str(&url, "continuation-token=");
        s3_append_encoded(&url, token, false);
        buf_append_str(&url, "&");
    }
    buf_append_str(&url, "delimiter=%2F&list-type=2&prefix=");
    s3_append_encoded(&url, s->place.prefix, false);
    free(token);
    return buf_detach_text(&url);
}

/* Calls `add` for each object of a ListObjectsV2 response. Names in a
 * repository have no character that XML escapes, so keys need no decoding. */
static void repository_s3_add_objects(
    struct slice answer,
    void (*add)(void *repository_s3_list, const struct repository_file *f),
    void *to)
{
    struct slice object, key, size, date;
    while (s3_next_element(&answer, "Contents", &object)) {
        struct slice rest = object, all = object;
        if (s3_next_element(&rest, "Key", &key) &&
            s3_next_element(&object, "Size", &size)) {
            const char *slash = memrchr(key.data, '/', key.size);
            const char *end = (const char *)key.data + key.size;
            const char *name = slash ? slash + 1 : (const char *)key.data;
            char *copy = strndup(name, (size_t)(end - name));
            bool has_date = s3_next_element(&all, "LastModified", &date);
            add(to, &(struct repository_file){
                        copy, strtoull((const char *)size.data, NULL, 10),
                        has_date ? s3_time(date) : 0});
            free(copy);
        }
    }
}

static int repository_s3_list(void *ctx,
                              void (*add)(void *repository_s3_list,
                                          const struct repository_file *f),
                              void *to, struct buf *why)
{
    struct s3 *s = ctx;
    struct buf answer = BUF_INIT(S3_ANSWER_MAX), last = BUF_INIT(S3_ANSWER_MAX);
    struct slice more = {0};
    int err = 0, page_count = 0;
    do {
        if (page_count++ == PAGES_MAX) {
            buf_printf(why,
                       "%s: there are too many other objects beside the "
                       "backups: give them a prefix of their own",
                       s->text);
            err = ERR_TOO_LARGE;
            break;
        }
        struct http_request r = {.method = "GET"};
        err = s3_send(s, &r, repository_s3_list_path(s, more), S3_EMPTY_SHA256,
                      NULL, &answer, why);
        if (err) {
            break;
        }
        repository_s3_add_objects(buf_slice(&answer), add, to);
        /* `more` points into the page it was read from: keep that page until
         * the next request is sent. */
        struct buf page = answer;
        answer = last;
        last = page;
        struct slice rest = buf_slice(&last);
        more = slice_of(NULL, 0);
        s3_next_element(&rest, "NextContinuationToken", &more);
    } while (more.size);
    buf_release(&answer);
    buf_release(&last);
    return err;
}

static int repository_s3_put(void *ctx, const char *name, const char *path,
                             struct buf *why)
{
    return s3_upload(ctx, name, path, why);
}

static int put_stream(void *ctx, const char *name, int fd,
                      int (*finish)(void *finish_ctx, const char *sum,
                                    uint64_t size, struct buf *why),
                      void *finish_ctx, struct buf *why)
{
    return s3_upload_stream(ctx, name, fd, finish, finish_ctx, why);
}

static int repository_s3_get(void *ctx, const char *name, FILE *into,
                             struct buf *why)
{
    struct buf answer = BUF_INIT(S3_ANSWER_MAX);
    struct http_request r = {.method = "GET", .into = into};
    int err = s3_send(ctx, &r, s3_object_path(ctx, name), S3_EMPTY_SHA256, NULL,
                      &answer, why);
    buf_release(&answer);
    return err;
}

/* In a bucket with versioning DELETE only adds a delete marker, and the old
 * version still takes space. */
static void repository_s3_report_versioning(struct s3 *s,
                                            struct buf *delete_marker)
{
    if (!s->is_versioning_reported &&
        strcmp(buf_text(delete_marker), "true") == 0) {
        s->is_versioning_reported = true;
        fprintf(stderr,
                "%s keeps old versions: deleted backups take space there until "
                "a lifecycle rule of the bucket removes them\n",
                s->text);
    }
}

static int repository_s3_remove(void *ctx, const char *name, struct buf *why)
{
    struct buf answer = BUF_INIT(S3_ANSWER_MAX);
    struct buf delete_marker = BUF_INIT(64);
    struct http_request r = {.method = "DELETE",
                             .wanted = "x-amz-delete-marker",
                             .header = &delete_marker};
    struct buf reason = BUF_INIT(why->max);
    int err = s3_send(ctx, &r, s3_object_path(ctx, name), S3_EMPTY_SHA256, NULL,
                      &answer, &reason);
    /* For a missing object Amazon S3 returns 204 and Google Cloud Storage 404.
     * An earlier request whose response was lost may have deleted it. */
    if (err == ERR_NOT_FOUND) {
        err = 0;
    } else {
        buf_append_slice(why, buf_slice(&reason));
    }
    repository_s3_report_versioning(ctx, &delete_marker);
    buf_release(&delete_marker);
    buf_release(&reason);
    buf_release(&answer);
    return err;
}

int repository_s3_open(const char *url, void **ret_ctx, struct buf *why)
{
    struct s3 *s;
    int err = s3_open(url, &s, why);
    *ret_ctx = err ? NULL : s;
    return err;
}

static int repository_s3_abort_uploads(void *ctx, const char *name,
                                       time_t before, struct buf *why)
{
    return s3_abort_uploads(ctx, name ? name : REPOSITORY_NAME_BEGIN,
                            name ? 0 : before, why);
}

static void repository_s3_hurry(void *ctx, bool is_hurried)
{
    struct s3 *s = ctx;
    s->is_hurried = is_hurried;
}

static void close_s3(void *ctx)
{
    s3_close(ctx);
}

const struct repository_driver repository_s3_driver = {
    .list = repository_s3_list,
    .put = repository_s3_put,
    .put_stream = put_stream,
    .get = repository_s3_get,
    .remove = repository_s3_remove,
    .abort_uploads = repository_s3_abort_uploads,
    .hurry = repository_s3_hurry,
    .close = close_s3,
};
