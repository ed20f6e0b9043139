/*
 * The witness as an object in S3. Its versions are named by their ETags, and
 * conditional writes (If-None-Match, If-Match) make a replacement atomic. Some
 * servers ignore these headers, so a replacement that verifies the storage is
 * repeated with each of them and a condition that is false: a server that
 * accepts such a write cannot be used.
 */
#include <stdlib.h>
#include <time.h>

#include "base/err.h"
#include "base/s3_place.h"
#include "httpclient/httpclient.h"
#include "internal.h"

enum { S3_RESPONSE_BYTES_MAX = 64 << 10, S3_PROBES = 2 };

/* Conditions that are false for an object that exists. */
static const char *const s3_probes[S3_PROBES] = {
    "If-None-Match: *", "If-Match: \"00000000000000000000000000000000\""};

struct witness_s3 {
    struct witness_storage base;
    struct witness_storage_done done;
    struct httpclient *client;
    struct s3_place place;
    char *url;
    char host[HTTPCLIENT_HOST_BYTES_MAX];
    /* The operation under way. */
    bool verifies;
    uint32_t probes_sent;
    struct buf bytes;
};

static void witness_s3_send(struct witness_s3 *s, const char *method,
                            const char *condition, struct slice body,
                            void (*done)(void *ctx,
                                         const struct httpclient_response *r))
{
    const char *after_scheme = strstr(s->url, "://") + 3;
    char *signature[WITNESS_SIGV4_HEADERS] = {NULL};
    const struct witness_sigv4 rq = {
        .region = s->place.region,
        .key_id = s->place.key_id,
        .secret = s->place.secret,
        .token = s->place.token,
        .method = method,
        .host = s->host,
        .path = strchr(after_scheme, '/'),
        .body = body,
        .unix_s = time(NULL),
    };
    witness_sigv4_sign(&rq, signature);
    const char *headers[WITNESS_SIGV4_HEADERS + 2] = {NULL};
    size_t count = 0;
    for (size_t i = 0; i < WITNESS_SIGV4_HEADERS && signature[i]; i++) {
        headers[count++] = signature[i];
    }
    headers[count] = condition;
    const struct httpclient_request request = {
        .method = method,
        .url = s->url,
        .headers = headers,
        .body = body,
        .timeout_ms = WITNESS_TIMEOUT_MS,
        .response_bytes_max = S3_RESPONSE_BYTES_MAX,
        .done = done,
        .ctx = s,
    };
    httpclient_send(s->client, &request);
    for (size_t i = 0; i < WITNESS_SIGV4_HEADERS; i++) {
        free(signature[i]);
    }
}

/* The text of a failed request; the caller frees it. */
static char *witness_s3_why(const struct witness_s3 *s,
                            const struct httpclient_response *r)
{
    /* The code of S3's errors, as in <Code>AccessDenied</Code>. */
    static const char tag[] = "<Code>";
    const uint8_t *code =
        r->body.size ? memmem(r->body.data, r->body.size, tag, sizeof tag - 1)
                     : NULL;
    if (r->cause[0]) {
        return mem_strdup(r->cause);
    }
    code = code ? code + sizeof tag - 1 : r->body.data;
    size_t left = code ? (size_t)(r->body.data + r->body.size - code) : 0;
    const uint8_t *end = left ? memchr(code, '<', left) : NULL;
    return mem_printf("%s: the server responds with %d %.*s", s->host,
                      r->status, end ? (int)(end - code) : 0,
                      (const char *)code);
}

/* A 404 is also the response to a bucket that does not exist. */
static bool witness_s3_lacks_object(const struct httpclient_response *r)
{
    static const char code[] = "<Code>NoSuchBucket<";
    return r->err == 0 && r->status == 404 &&
           !(r->body.size &&
             memmem(r->body.data, r->body.size, code, sizeof code - 1));
}

static void witness_s3_on_read(void *ctx, const struct httpclient_response *r)
{
    struct witness_s3 *s = ctx;
    struct witness_version version = {""};
    if (witness_s3_lacks_object(r)) {
        s->done.read(s->done.ctx, 0, slice_of(NULL, 0), &version, NULL);
        return;
    }
    const char *etag = r->err ? "" : httpclient_header(r, "ETag");
    if (r->err || r->status != 200 || etag[0] == '\0' ||
        strlen(etag) >= sizeof version.text) {
        char *why = witness_s3_why(s, r);
        s->done.read(s->done.ctx, ERR_IO, slice_of(NULL, 0), &version, why);
        free(why);
        return;
    }
    snprintf(version.text, sizeof version.text, "%s", etag);
    s->done.read(s->done.ctx, 0, r->body, &version, NULL);
}

static void witness_s3_read(struct witness_storage *base)
{
    struct witness_s3 *s = container_of(base, struct witness_s3, base);
    witness_s3_send(s, "GET", NULL, slice_of(NULL, 0), witness_s3_on_read);
}

static void witness_s3_on_written(void *ctx,
                                  const struct httpclient_response *r)
{
    struct witness_s3 *s = ctx;
    char *why = NULL;
    bool has_written = r->err == 0 && r->status / 100 == 2;
    /* 409: another write is under way. */
    bool was_refused = witness_s3_lacks_object(r) ||
                       (r->err == 0 && (r->status == 412 || r->status == 409));
    int err = has_written ? 0 : was_refused ? ERR_EXISTS : ERR_IO;
    if (s->probes_sent && err != ERR_IO) {
        err = has_written ? ERR_UNSUPPORTED : 0;
    }
    if (err == 0 && s->verifies && s->probes_sent < S3_PROBES) {
        witness_s3_send(s, "PUT", s3_probes[s->probes_sent++],
                        buf_slice(&s->bytes), witness_s3_on_written);
        return;
    }
    if (err == ERR_UNSUPPORTED) {
        const char *probe = s3_probes[s->probes_sent - 1];
        why = mem_printf("%s ignores the header %.*s, which a witness needs",
                         s->host, (int)strcspn(probe, ":"), probe);
    } else if (err == ERR_IO) {
        why = witness_s3_why(s, r);
    }
    s->done.replaced(s->done.ctx, err, why);
    free(why);
}

static void witness_s3_replace(struct witness_storage *base,
                               const struct witness_version *seen,
                               struct slice bytes, bool verifies)
{
    struct witness_s3 *s = container_of(base, struct witness_s3, base);
    char *condition = seen->text[0] ? mem_printf("If-Match: %s", seen->text)
                                    : mem_strdup("If-None-Match: *");
    s->verifies = verifies;
    s->probes_sent = 0;
    buf_reset(&s->bytes, WITNESS_STATE_BYTES_MAX);
    buf_append(&s->bytes, bytes.data, bytes.size);
    witness_s3_send(s, "PUT", condition, buf_slice(&s->bytes),
                    witness_s3_on_written);
    free(condition);
}

static void witness_s3_close(struct witness_storage *base)
{
    struct witness_s3 *s = container_of(base, struct witness_s3, base);
    httpclient_free(s->client);
    s3_place_release(&s->place);
    buf_release(&s->bytes);
    free(s->url);
    free(s);
}

/* The URL of the object: its name is everything after the bucket. */
static char *witness_s3_url(const struct s3_place *place)
{
    struct buf url = BUF_INIT(HTTPCLIENT_URL_BYTES_MAX);
    char *name = mem_strdup(place->prefix);
    name[strlen(name) - 1] = '\0'; /* a prefix ends in a slash */
    buf_printf(&url, "%s/", place->base);
    s3_append_encoded(&url, name, true);
    free(name);
    return buf_detach_text(&url);
}

int witness_s3_open(struct loop *loop, const char *url,
                    const struct witness_storage_done *done,
                    struct witness_storage **ret_storage, char **ret_why)
{
    struct s3_place place;
    struct buf why = BUF_INIT(4096);
    int err = s3_place_read(url, &place, &why);
    if (err == 0 && place.prefix[0] == '\0') {
        s3_place_release(&place);
        buf_printf(&why, "\"%s\" has no name after the bucket", url);
        err = ERR_INVALID;
    }
    if (err) {
        *ret_why = buf_detach_text(&why);
        return err;
    }
    buf_release(&why);
    struct witness_s3 *s = mem_zalloc(sizeof *s);
    *s = (struct witness_s3){
        .base = {witness_s3_read, witness_s3_replace, witness_s3_close},
        .done = *done,
        .client = httpclient_new(loop),
        .place = place,
        .url = witness_s3_url(&place),
        .bytes = BUF_INIT(WITNESS_STATE_BYTES_MAX),
    };
    httpclient_use_ca(s->client, place.ca_file);
    httpclient_host(s->url, s->host);
    *ret_storage = &s->base;
    return 0;
}
