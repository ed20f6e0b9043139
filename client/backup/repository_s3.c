/* The driver for repositories in an S3 bucket. */
#include <stdlib.h>

#include "base/err.h"
#include "base/mem.h"
#include "base/text.h"
#include "repository.h"
#include "s3.h"

enum {
    PAGES_MAX = 10000, /* pages of a listing, of 1,000 objects each */
};

/* Where the next page of a listing begins. */
struct repository_s3_cursor {
    const char *parameter; /* NULL: there is no further page */
    char *value;
};

/* Signatures need the parameters in alphabetical order. Names are encoded,
 * because those of other objects may have characters that XML cannot carry. */
static char *repository_s3_list_path(const struct s3 *s,
                                     const struct repository_s3_cursor *at)
{
    struct buf url = BUF_INIT(1 << 16);
    bool is_marker = at->parameter && strcmp(at->parameter, "marker") == 0;
    buf_append_str(&url,
                   is_marker ? "/?delimiter=%2F&encoding-type=url&" : "/?");
    if (at->parameter) {
        buf_printf(&url, "%s=", at->parameter);
        s3_append_encoded(&url, at->value, false);
        buf_append_str(&url, "&");
    }
    buf_append_str(&url,
                   is_marker
                       ? "prefix="
                       : "delimiter=%2F&encoding-type=url&list-type=2&prefix=");
    s3_append_encoded(&url, s->place.prefix, false);
    return buf_detach_text(&url);
}

/* Some stores ignore encoding-type. The caller frees the name. */
static char *repository_s3_decode(bool is_encoded, const char *text)
{
    char *copy = mem_strdup(text);
    if (!is_encoded) {
        return copy;
    }
    struct buf name = BUF_INIT(SIZE_MAX);
    for (char *plus = copy; (plus = strchr(plus, '+'));) {
        *plus = ' ';
    }
    text_percent_decode(&name, slice_str(copy));
    free(copy);
    return buf_detach_text(&name);
}

static bool repository_s3_is_encoded(const struct s3_element *page)
{
    return strcmp(s3_xml_text(page, "EncodingType"), "url") == 0;
}

/* A store that knows only version 1 of the listing ignores list-type=2. It
 * sends NextMarker, or expects the last key of the page as the marker. False:
 * the page is not the last one, but does not lead further. */
static bool repository_s3_advance(const struct s3_element *page,
                                  struct repository_s3_cursor *at)
{
    const char *next = s3_xml_text(page, "NextContinuationToken");
    bool has_token = *next;
    if (!has_token && strcmp(s3_xml_text(page, "IsTruncated"), "true") != 0) {
        at->parameter = NULL;
        return true;
    }
    if (!has_token && !*(next = s3_xml_text(page, "NextMarker"))) {
        for (const struct s3_element *key = NULL;
             (key = s3_xml_next(page, key, "Key"));) {
            next = key->text;
        }
    }
    char *value = repository_s3_decode(
        !has_token && repository_s3_is_encoded(page), next);
    bool has_moved =
        *value && (at->value == NULL || strcmp(value, at->value) != 0);
    free(at->value);
    *at = (struct repository_s3_cursor){
        has_token ? "continuation-token" : "marker", value};
    return has_moved;
}

static void repository_s3_add_objects(
    const struct s3_element *page,
    void (*add)(void *list, const struct repository_file *f), void *to)
{
    bool is_encoded = repository_s3_is_encoded(page);
    for (const struct s3_element *object = NULL;
         (object = s3_xml_next(page, object, "Contents"));) {
        char *key =
            repository_s3_decode(is_encoded, s3_xml_text(object, "Key"));
        const char *size = s3_xml_text(object, "Size");
        const char *slash = strrchr(key, '/');
        if (*key && *size) {
            add(to, &(struct repository_file){
                        slash ? slash + 1 : key, strtoull(size, NULL, 10),
                        s3_time(s3_xml_text(object, "LastModified"))});
        }
        free(key);
    }
}

/* A page that is incomplete would hide the newest backups. */
static int repository_s3_read_page(const struct s3 *s, struct slice answer,
                                   struct repository_s3_cursor *at,
                                   void (*add)(void *list,
                                               const struct repository_file *f),
                                   void *to, struct buf *why)
{
    struct s3_xml xml;
    const char *fault = NULL;
    s3_xml_parse(answer, &xml);
    if (!xml.is_well_formed ||
        strncmp(xml.document[1].name, "List", strlen("List")) != 0 ||
        strcmp(xml.document[1].name, "ListAllMyBucketsResult") == 0) {
        fault = "the response is not a complete XML object listing; check "
                "AWS_ENDPOINT_URL";
    } else if (!repository_s3_advance(xml.document, at)) {
        fault = "the S3 server truncated the list of backups and did not send "
                "the rest";
    } else {
        repository_s3_add_objects(xml.document, add, to);
    }
    if (fault) {
        buf_printf(why, "%s: %s", s->text, fault);
    }
    s3_xml_release(&xml);
    return fault ? ERR_PROTOCOL : 0;
}

static int repository_s3_list(void *ctx,
                              void (*add)(void *list,
                                          const struct repository_file *f),
                              void *to, struct buf *why)
{
    struct s3 *s = ctx;
    struct buf answer = BUF_INIT(S3_ANSWER_MAX);
    struct repository_s3_cursor at = {0};
    int err = 0, page_count = 0;
    do {
        if (page_count++ == PAGES_MAX) {
            buf_printf(why,
                       "%s: too many other objects are stored alongside the "
                       "backups; use a dedicated prefix for backups",
                       s->text);
            err = ERR_TOO_LARGE;
            break;
        }
        struct http_request r = {.method = "GET"};
        err = s3_send(s, &r, repository_s3_list_path(s, &at), S3_EMPTY_SHA256,
                      NULL, &answer, why);
        err = err ? err
                  : repository_s3_read_page(s, buf_slice(&answer), &at, add, to,
                                            why);
    } while (!err && at.parameter);
    buf_release(&answer);
    free(at.value);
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
                "%s has versioning enabled, so deleted backups use space until "
                "a lifecycle rule on the bucket removes them\n",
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
