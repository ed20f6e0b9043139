/* Aborts multipart uploads that nobody completes. */
#include <stdlib.h>

#include "base/err.h"
#include "base/mem.h"
#include "s3.h"

/* Sends AbortMultipartUpload to `path`, which it frees. */
static int s3_uploads_abort(struct s3 *s, char *path, struct buf *why)
{
    struct buf answer = BUF_INIT(S3_ANSWER_MAX), reason = BUF_INIT(why->max);
    struct http_request r = {.method = "DELETE"};
    int err = s3_send(s, &r, path, S3_EMPTY_SHA256, NULL, &answer, &reason);
    err = err == ERR_NOT_FOUND ? 0 : err;
    if (err) {
        buf_append_slice(why, buf_slice(&reason));
    }
    buf_release(&answer);
    buf_release(&reason);
    return err;
}

/* Aborts the uploads of a ListMultipartUploads response that were begun before
 * `before`; 0: all. */
static int s3_uploads_abort_listed(struct s3 *s, struct slice answer,
                                   time_t before, struct buf *why)
{
    struct s3_xml xml;
    const struct s3_element *upload = NULL;
    int err = 0;
    s3_xml_parse(answer, &xml);
    while (!err && (upload = s3_xml_next(xml.document, upload, "Upload"))) {
        const char *key = s3_xml_text(upload, "Key");
        const char *id = s3_xml_text(upload, "UploadId");
        time_t begun = s3_time(s3_xml_text(upload, "Initiated"));
        if (!*key || !*id || (before && (begun == 0 || begun >= before))) {
            continue;
        }
        struct buf path = BUF_INIT(S3_URL_MAX);
        buf_append_byte(&path, '/');
        s3_append_encoded(&path, key, true);
        buf_append_str(&path, "?uploadId=");
        s3_append_encoded(&path, id, false);
        err = s3_uploads_abort(s, buf_detach_text(&path), why);
    }
    s3_xml_release(&xml);
    return err;
}

int s3_abort_uploads(struct s3 *s, const char *begin, time_t before,
                     struct buf *why)
{
    struct buf answer = BUF_INIT(S3_ANSWER_MAX), path = BUF_INIT(S3_URL_MAX);
    struct http_request r = {.method = "GET"};
    /* This one needs no permission to list uploads. */
    char *open = before ? NULL : atomic_exchange(&s->open_upload, NULL);
    int open_err = open ? s3_uploads_abort(s, open, why) : 0;
    buf_append_str(&path, "/?prefix=");
    s3_append_encoded(&path, s->place.prefix, false);
    s3_append_encoded(&path, begin, false);
    buf_append_str(&path, "&uploads=");
    int err = s3_send(s, &r, buf_detach_text(&path), S3_EMPTY_SHA256, NULL,
                      &answer, why);
    if (!err) {
        err = s3_uploads_abort_listed(s, buf_slice(&answer), before, why);
    }
    buf_release(&answer);
    return err ? err : open_err;
}
