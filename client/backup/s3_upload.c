/*
 * Uploads a file to S3, in a single PUT or, if it is larger than a part, as a
 * multipart upload, in which a failure costs only the time of one part.
 */
#include <errno.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/err.h"
#include "base/mem.h"
#include "base/text.h"
#include "s3.h"
#include "scratch.h"

/* Limits of common stores. Scaleway accepts 1,000 parts, Amazon 10,000. */
enum { PARTS_MAX = 1000, STREAM_PARTS_MAX = 10000 };

enum {
    SHA256_HEX_SIZE = 65,
    MD5_BASE64_SIZE = 25,
    ETAG_SIZE_MAX = 1024,
};
/* A stream may have 64 GB in PARTS_MAX parts of this size, each of which is
 * buffered in TMPDIR. */
static const uint64_t part_size_default = (uint64_t)64 << 20;

struct upload {
    struct s3 *s;
    FILE *file;
    const char *name; /* the object's name under the prefix */
    char *object;     /* the object's path relative to the bucket's URL */
    char *id;         /* UploadId of the multipart upload, percent-encoded */
    uint64_t size;    /* bytes of the parts that were sent */
    /* CreateMultipartUpload was repeated, and each attempt may have created an
     * upload */
    bool may_have_duplicates;
    struct buf answer;
    struct buf parts; /* body of CompleteMultipartUpload */
    struct buf *why;
};

/* ---- checksums; buckets with Object Lock require Content-MD5 ---- */

struct sums {
    char sha256[SHA256_HEX_SIZE];
    char md5[MD5_BASE64_SIZE];
};

static bool s3_upload_begin(EVP_MD_CTX *c, const EVP_MD *kind)
{
    return c && EVP_DigestInit_ex(c, kind, NULL) == 1;
}

static bool read_sums(FILE *file, uint64_t size, EVP_MD_CTX *sha256,
                      EVP_MD_CTX *md5)
{
    uint8_t bytes[1 << 14];
    while (size) {
        size_t n =
            fread(bytes, 1, size < sizeof bytes ? size : sizeof bytes, file);
        if (n == 0 || EVP_DigestUpdate(sha256, bytes, n) != 1 ||
            EVP_DigestUpdate(md5, bytes, n) != 1) {
            return false;
        }
        size -= n;
    }
    return true;
}

/* Computes the checksums of the next `size` bytes, and restores the file's
 * position. */
static bool s3_upload_find_sums(FILE *file, uint64_t size, struct sums *ret)
{
    uint8_t digest[EVP_MAX_MD_SIZE];
    unsigned length = 0;
    off_t start = ftello(file);
    EVP_MD_CTX *sha256 = EVP_MD_CTX_new(), *md5 = EVP_MD_CTX_new();
    bool is_ok = s3_upload_begin(sha256, EVP_sha256()) &&
                 s3_upload_begin(md5, EVP_md5()) &&
                 read_sums(file, size, sha256, md5) &&
                 EVP_DigestFinal_ex(sha256, digest, &length) == 1;
    if (is_ok) {
        text_hex(digest, length, ret->sha256);
    }
    is_ok = is_ok && EVP_DigestFinal_ex(md5, digest, &length) == 1;
    if (is_ok) {
        EVP_EncodeBlock((uint8_t *)ret->md5, digest, (int)length);
    }
    EVP_MD_CTX_free(sha256);
    EVP_MD_CTX_free(md5);
    return is_ok && fseeko(file, start, SEEK_SET) == 0;
}

/* ---- requests ---- */

/* Uploads the next `size` bytes of the file to `path`, which it frees. */
static int s3_upload_send_bytes(struct upload *u, uint64_t size, char *path,
                                struct buf *etag)
{
    struct sums sums;
    if (!s3_upload_find_sums(u->file, size, &sums)) {
        buf_printf(u->why, "cannot read the backup file");
        free(path);
        return ERR_IO;
    }
    /* A server may write all bytes to disk before it responds; allow for 16
     * MiB/s. */
    struct http_request r = {.method = "PUT",
                             .body_file = u->file,
                             .body_size = size,
                             .wanted = "ETag",
                             .header = etag,
                             .timeout_ms = HTTP_TIMEOUT_MS_DEFAULT +
                                           (unsigned)(size >> 14)};
    return s3_send(u->s, &r, path, sums.sha256, sums.md5, &u->answer, u->why);
}

/* docs.aws.amazon.com, "Uploading and copying objects using multipart
 * upload" */
static int s3_upload_begin_parts(struct upload *u)
{
    struct http_request r = {.method = "POST"};
    struct s3_xml xml;
    int err = s3_send(u->s, &r, mem_printf("%s?uploads=", u->object),
                      S3_EMPTY_SHA256, NULL, &u->answer, u->why);
    u->may_have_duplicates = u->s->was_repeated;
    s3_xml_parse(buf_slice(&u->answer), &xml);
    const char *id = s3_xml_text(xml.document, "UploadId");
    if (err == 0 && !*id) {
        buf_printf(u->why, "%s: the server does not support multipart uploads",
                   u->s->text);
        err = ERR_UNSUPPORTED;
    }
    if (err == 0) {
        struct buf encoded = BUF_INIT(S3_URL_MAX);
        s3_append_encoded(&encoded, id, false);
        u->id = buf_detach_text(&encoded);
        free(atomic_exchange(&u->s->open_upload,
                             mem_printf("%s?uploadId=%s", u->object, u->id)));
        buf_append_str(&u->parts, "<CompleteMultipartUpload>");
    }
    s3_xml_release(&xml);
    return err;
}

static int s3_upload_send_part(struct upload *u, unsigned number, uint64_t size)
{
    struct buf etag = BUF_INIT(ETAG_SIZE_MAX);
    u->s->is_patient = true;
    char *path =
        mem_printf("%s?partNumber=%u&uploadId=%s", u->object, number, u->id);
    int err = s3_upload_send_bytes(u, size, path, &etag);
    u->s->is_patient = false;
    if (err == 0 && etag.size == 0) {
        buf_printf(u->why,
                   "%s: the server did not return an ETag for an uploaded part",
                   u->s->text);
        err = ERR_REFUSED;
    }
    if (err == 0) {
        buf_printf(&u->parts,
                   "<Part><PartNumber>%u</PartNumber><ETag>%s</ETag></Part>",
                   number, buf_text(&etag));
        u->size += size;
    }
    buf_release(&etag);
    return err;
}

/* True if the object exists and has all bytes of the upload. */
static bool s3_upload_is_complete(struct upload *u)
{
    struct buf size = BUF_INIT(32), ignored = BUF_INIT(u->why->max);
    struct http_request r = {
        .method = "HEAD", .wanted = "Content-Length", .header = &size};
    uint64_t found = 0;
    bool is_there = s3_send(u->s, &r, mem_strdup(u->object), S3_EMPTY_SHA256,
                            NULL, &u->answer, &ignored) == 0 &&
                    text_parse_u64(buf_text(&size), 10, &found) == 0 &&
                    found == u->size;
    buf_release(&size);
    buf_release(&ignored);
    return is_there;
}

/* Sends CompleteMultipartUpload. If the response to an earlier attempt was
 * lost, the upload no longer exists, but the object does. */
static int s3_upload_complete(struct upload *u)
{
    struct sums sums;
    buf_append_str(&u->parts, "</CompleteMultipartUpload>");
    FILE *body = fmemopen(u->parts.data, u->parts.size, "r");
    bool is_ok = body && s3_upload_find_sums(body, u->parts.size, &sums);
    if (body) {
        fclose(body);
    }
    if (!is_ok) {
        buf_printf(u->why, "out of memory");
        return ERR_IO;
    }
    struct http_request r = {.method = "POST",
                             .body = buf_slice(&u->parts),
                             .timeout_ms = 10 * HTTP_TIMEOUT_MS_DEFAULT};
    struct buf reason = BUF_INIT(u->why->max);
    u->s->is_patient = true;
    int err = s3_send(u->s, &r, mem_printf("%s?uploadId=%s", u->object, u->id),
                      sums.sha256, sums.md5, &u->answer, &reason);
    u->s->is_patient = false;
    if (err == ERR_NOT_FOUND && s3_upload_is_complete(u)) {
        err = 0;
    }
    if (err) {
        buf_append_slice(u->why, buf_slice(&reason));
    }
    buf_release(&reason);
    return err;
}

/* Completes the multipart upload if `err` is 0, and aborts it otherwise.
 * Uploads that cannot be aborted now are removed by leftovers.h. */
static int s3_upload_end_parts(struct upload *u, int err)
{
    struct buf ignored = BUF_INIT(u->why->max);
    err = err ? err : s3_upload_complete(u);
    if (err) {
        /* Stored parts are billed until the upload is aborted. */
        struct http_request r = {.method = "DELETE"};
        u->s->is_hurried = true;
        s3_send(u->s, &r, mem_printf("%s?uploadId=%s", u->object, u->id),
                S3_EMPTY_SHA256, NULL, &u->answer, &ignored);
        u->s->is_hurried = false;
    } else if (u->may_have_duplicates) {
        free(atomic_exchange(&u->s->open_upload, NULL));
        s3_abort_uploads(u->s, u->name, 0, &ignored);
    }
    buf_release(&ignored);
    return err;
}

static int s3_upload_multipart(struct upload *u, uint64_t size, uint64_t part)
{
    if (size / part >= PARTS_MAX) {
        part = size / PARTS_MAX + 1;
    }
    int err = s3_upload_begin_parts(u);
    if (err) {
        return err;
    }
    for (unsigned number = 1; err == 0 && size; number++) {
        uint64_t now = size < part ? size : part;
        err = s3_upload_send_part(u, number, now);
        size -= now;
    }
    return s3_upload_end_parts(u, err);
}

static struct upload upload_of(struct s3 *s, const char *name, FILE *file,
                               struct buf *why)
{
    return (struct upload){
        .s = s,
        .file = file,
        .name = name,
        .object = s3_object_path(s, name),
        .answer = BUF_INIT(S3_ANSWER_MAX),
        .parts = BUF_INIT(STREAM_PARTS_MAX * (ETAG_SIZE_MAX + 128)),
        .why = why,
    };
}

static void s3_upload_release(struct upload *u)
{
    free(atomic_exchange(&u->s->open_upload, NULL));
    if (u->file) {
        fclose(u->file);
    }
    free(u->object);
    free(u->id);
    buf_release(&u->answer);
    buf_release(&u->parts);
}

int s3_upload(struct s3 *s, const char *name, const char *path, struct buf *why)
{
    struct upload u = upload_of(s, name, fopen(path, "re"), why);
    if (!u.file || fseeko(u.file, 0, SEEK_END) != 0) {
        buf_printf(why, "cannot read %s", path);
        s3_upload_release(&u);
        return ERR_IO;
    }
    uint64_t size = (uint64_t)ftello(u.file);
    uint64_t part = s->part_size ? s->part_size : part_size_default;
    rewind(u.file);
    int err = size > part ? s3_upload_multipart(&u, size, part) : 0;
    if (size <= part || (err == ERR_UNSUPPORTED && size <= S3_PUT_MAX)) {
        buf_reset(why, why->max);
        err = s3_upload_send_bytes(&u, size, mem_strdup(u.object), NULL);
    }
    s3_upload_release(&u);
    return err;
}

/* ---- streams of unknown size ---- */

/* Copies up to `room` bytes from `fd` to the temporary file. */
static int fill_part(struct upload *u, int fd, uint64_t room, EVP_MD_CTX *all,
                     uint64_t *ret_size)
{
    uint8_t bytes[1 << 16];
    ssize_t n = 1;
    *ret_size = 0;
    rewind(u->file);
    while (*ret_size < room && n != 0) {
        uint64_t left = room - *ret_size;
        n = read(fd, bytes, left < sizeof bytes ? left : sizeof bytes);
        if (n < 0 && errno == EINTR) {
            continue;
        }
        if (n < 0 || fwrite(bytes, 1, (size_t)n, u->file) != (size_t)n ||
            EVP_DigestUpdate(all, bytes, (size_t)n) != 1) {
            buf_printf(u->why, "%s: %s", scratch_place(), strerror(errno));
            return ERR_IO;
        }
        *ret_size += (uint64_t)n;
    }
    rewind(u->file);
    return 0;
}

static int send_stream(struct upload *u, int fd, EVP_MD_CTX *all)
{
    uint64_t room = u->s->part_size ? u->s->part_size : part_size_default;
    uint64_t size = room;
    int err = 0;
    for (unsigned number = 1; err == 0 && size == room; number++) {
        err = fill_part(u, fd, room, all, &size);
        if (err == 0 && number > STREAM_PARTS_MAX) {
            buf_printf(u->why, "%s: the upload needs more than %d parts",
                       u->s->text, STREAM_PARTS_MAX);
            err = ERR_TOO_LARGE;
        }
        if (err == 0 && (size || number == 1)) {
            err = s3_upload_send_part(u, number, size);
        }
        if (number > PARTS_MAX &&
            (err == ERR_TOO_LARGE || err == ERR_REFUSED)) {
            buf_append_str(u->why, " (increase COFRE_S3_PART_MIB)");
        }
    }
    return err;
}

int s3_upload_stream(struct s3 *s, const char *name, int fd,
                     int (*finish)(void *ctx, const char *sum, uint64_t size,
                                   struct buf *why),
                     void *ctx, struct buf *why)
{
    uint8_t digest[EVP_MAX_MD_SIZE];
    char sum[SHA256_HEX_SIZE];
    unsigned size = 0;
    int part_fd = -1;
    char *path = scratch_file_make(scratch_place(), &part_fd, why);
    if (!path) {
        return ERR_IO;
    }
    struct upload u = upload_of(s, name, fdopen(part_fd, "w+"), why);
    EVP_MD_CTX *all = EVP_MD_CTX_new();
    int err = u.file && s3_upload_begin(all, EVP_sha256())
                  ? s3_upload_begin_parts(&u)
                  : ERR_IO;
    if (err == 0) {
        err = send_stream(&u, fd, all);
        if (err == 0) {
            EVP_DigestFinal_ex(all, digest, &size);
            text_hex(digest, size, sum);
            err = finish(ctx, sum, u.size, why);
        }
        err = s3_upload_end_parts(&u, err);
    }
    EVP_MD_CTX_free(all);
    s3_upload_release(&u);
    scratch_remove(path);
    return err;
}
