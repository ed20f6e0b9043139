/* Sends signed requests to S3 and parses the responses. */
#include <stdlib.h>
#include <unistd.h>

#include "base/err.h"
#include "base/mem.h"
#include "base/s3_sign.h"
#include "base/text.h"
#include "s3.h"

enum {
    /* Attempts of a request, with exponential backoff: 25 s in total, and 4
     * minutes if the upload or download has begun. */
    TRIES_MAX = 8,
    PATIENT_TRIES_MAX = 16,
    PAUSE_SHIFT_MAX = 7,
    HURRIED_TRIES_MAX = 2,
    STS_TRIES_MAX = 4,
    HURRIED_TIMEOUT_MS = 10000,
};

/* ---- errors ---- */

static const char *s3_advice(struct slice code)
{
    static const struct {
        const char *code, *text;
    } all[] = {
        {"InvalidAccessKeyId", "check AWS_ACCESS_KEY_ID"},
        {"SignatureDoesNotMatch", "check AWS_SECRET_ACCESS_KEY"},
        {"NoSuchBucket", "make the bucket first, or check its name"},
        {"AccessDenied", "the key needs the right to list, read, write and "
                         "delete there"},
        {"ExpiredToken", "get a new AWS_SESSION_TOKEN"},
        {"RequestTimeTooSkewed", "set this machine's clock"},
        {"AuthorizationHeaderMalformed", "check AWS_REGION"},
        {"PermanentRedirect", "the bucket is in another region: set "
                              "AWS_REGION"},
        {"SecondLevelDomainForbidden", "set COFRE_S3_STYLE=host"},
        {"PathStyleDomainForbidden", "set COFRE_S3_STYLE=host"},
    };
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        if (slice_eq_str(code, all[i].code)) {
            return all[i].text;
        }
    }
    return "";
}

/* A response with status 200 may contain an error, because a server that works
 * for long sends the status first. */
static bool s3_is_success(int status, const struct buf *answer)
{
    struct slice rest = buf_slice(answer), error;
    return status / 100 == 2 && !s3_next_element(&rest, "Error", &error);
}

static int s3_explain_failure(const struct s3 *s, int status,
                              struct buf *answer, struct buf *why)
{

    if (status < 0) {
        buf_printf(why, "%s: %.*s", s->text, (int)answer->size,
                   (const char *)answer->data);
        return status;
    }
    struct slice code = s3_element(buf_slice(answer), "Code");
    buf_printf(why, "%s: ", s->text);
    s3_append_error(why, status, buf_slice(answer));
    if (*s3_advice(code)) {
        buf_printf(why, " (%s)", s3_advice(code));
    }
    bool is_denied = status == 403 &&
                     (slice_eq_str(code, "AccessDenied") || !*s3_advice(code));
    return status == 404   ? ERR_NOT_FOUND
           : is_denied     ? ERR_DENIED
           : status == 501 ? ERR_UNSUPPORTED
                           : ERR_REFUSED;
}

/* True if the same request may succeed later (docs.aws.amazon.com, "Error best
 * practices"). */
static bool s3_is_transient(const struct s3 *s, int status,
                            const struct buf *answer)
{
    static const char *const codes[] = {
        /* the connection was too slow, or damaged or lost a part of the body */
        "RequestTimeout", "IncompleteBody", "BadDigest",
        "XAmzContentSHA256Mismatch",
        /* another request changes the same object */
        "OperationAborted",
        /* with status 200 */
        "InternalError", "ServiceUnavailable", "SlowDown"};
    if (status < 0) {
        /* If the server has never responded, its address may be wrong. */
        return status == ERR_CLOSED ||
               (s->has_answered &&
                (status == ERR_UNAVAILABLE || status == ERR_TIMEOUT ||
                 status == ERR_TLS));
    }
    struct slice code = s3_element(buf_slice(answer), "Code");
    for (size_t i = 0; i < sizeof codes / sizeof *codes; i++) {
        if (slice_eq_str(code, codes[i])) {
            return true;
        }
    }
    return status == 408 || status == 429 || status == 500 ||
           (status > 501 && status < 505);
}

/* ---- requests ---- */

/* Gets a key, if the present one is due. ERR_DENIED: `why` has the reason. */
static int s3_renew_key(struct s3 *s, const struct http_request *next,
                        struct buf *why)
{
    struct s3_credentials *c = &s->place.credentials;
    struct buf form = BUF_INIT(S3_STS_BYTES_MAX),
               answer = BUF_INIT(S3_STS_BYTES_MAX);
    int err = s3_credentials_renew(c, &form, why);
    if (!err && form.size) {
        const struct http_request r = {
            .method = "POST",
            .url = c->sts_url,
            .headers = (const char *const[]){S3_STS_CONTENT_TYPE, NULL},
            .body = buf_slice(&form),
            .ca_file = s->place.ca_file,
            .timeout_ms = next->timeout_ms};
        int status = 0;
        for (unsigned tries = 0; tries < STS_TRIES_MAX; tries++) {
            usleep(tries ? s->pause_us << tries : 0);
            status = http_send(&r, &answer);
            /* STS may fail to reach the provider of the token. */
            if (!s3_is_transient(s, status, &answer) &&
                !slice_eq_str(s3_element(buf_slice(&answer), "Code"),
                              "IDPCommunicationError")) {
                break;
            }
        }
        err = s3_credentials_take(c, status < 0 ? 0 : status,
                                  buf_slice(&answer), why);
    }
    buf_release(&form);
    buf_release(&answer);
    return err;
}

/* Signs and sends one attempt. `signing` has the checksums of the body. Returns
 * as http_send(); ERR_DENIED: there is no key. *ret_has_adapted: see
 * s3_place_adapt(). */
static int s3_attempt(struct s3 *s, struct http_request *r, const char *path,
                      struct s3_signed *signing, struct buf *answer,
                      bool *ret_has_adapted)
{
    char *signature[S3_SIGNED_HEADERS_MAX], date[HTTP_DATE_SIZE] = "";
    const char *headers[S3_SIGNED_HEADERS_MAX + 2] = {NULL};
    *ret_has_adapted = false;
    buf_reset(answer, answer->max);
    /* A thread that ends the process may abort an upload at the same time. */
    pthread_mutex_lock(&s->lock);
    if (s3_renew_key(s, r, answer) != 0) {
        pthread_mutex_unlock(&s->lock);
        return ERR_DENIED;
    }
    char *url = mem_printf("%s%s", s->place.base, path);
    const char *authority = strstr(url, "://") + 3;
    signing->target = authority + strcspn(authority, "/");
    char *host =
        mem_printf("Host: %.*s", (int)(signing->target - authority), authority);
    /* Proxies drop a default port from the header, which the signature covers.
     */
    if (text_ends_with(host, url[4] == 's' ? ":443" : ":80")) {
        *strrchr(host, ':') = 0;
    }
    signing->host = host + strlen("Host: ");
    signing->unix_s = s3_place_now(&s->place);
    size_t count = s3_sign(signing, signature);
    pthread_mutex_unlock(&s->lock);
    memcpy(headers, signature, count * sizeof *headers);
    headers[count] = host;
    struct http_request sent = *r;
    sent.url = url;
    sent.headers = headers;
    sent.date = date;
    int status = http_send(&sent, answer);
    pthread_mutex_lock(&s->lock);
    *ret_has_adapted =
        s3_place_adapt(&s->place, status, buf_slice(answer), date);
    pthread_mutex_unlock(&s->lock);
    for (size_t i = 0; i < count; i++) {
        free(signature[i]);
    }
    free(host);
    free(url);
    return status;
}

/* Sets the files' positions for the next attempt. True: the last one has
 * received a part of the object, which the next one does not request again. */
static bool s3_resume(struct http_request *r, int status, off_t start)
{
    if (r->body_file) {
        fseeko(r->body_file, start, SEEK_SET);
    }
    if (!r->into) {
        return false;
    }
    uint64_t before = r->resume_at;
    r->resume_at = (uint64_t)(ftello(r->into) - start);
    if (status == 416) { /* the object has no byte after these */
        fseeko(r->into, start, SEEK_SET);
        r->resume_at = 0;
    }
    return r->resume_at > before;
}

static unsigned s3_tries_max(const struct s3 *s, const struct http_request *r)
{
    bool is_patient = s->is_patient || r->resume_at;
    return s->is_hurried ? HURRIED_TRIES_MAX
           : is_patient  ? PATIENT_TRIES_MAX
                         : TRIES_MAX;
}

static int s3_send_with_retries(struct s3 *s, struct http_request *r,
                                const char *path, struct s3_signed *signing,
                                struct buf *answer)
{
    FILE *file = r->body_file ? r->body_file : r->into;
    off_t start = file ? ftello(file) : 0;
    for (unsigned tries = 1;; tries++) {
        bool has_adapted;
        int status = s3_attempt(s, r, path, signing, answer, &has_adapted);
        s->has_answered = s->has_answered || status > 0;
        s->was_repeated = tries > 1;

        if (s3_is_success(status, answer) ||
            (!has_adapted && !s3_is_transient(s, status, answer) &&
             !(status == 416 && r->resume_at))) {
            return status;
        }
        if (s3_resume(r, status, start)) {
            tries = 1;
        }
        tries += status == ERR_TIMEOUT; /* such an attempt takes long */
        if (tries >= s3_tries_max(s, r)) {
            return status;
        }
        if (!has_adapted) {
            unsigned shift = tries - 1;
            usleep(s->pause_us
                   << (shift < PAUSE_SHIFT_MAX ? shift : PAUSE_SHIFT_MAX));
        }
    }
}

int s3_send(struct s3 *s, struct http_request *r, char *path, const char *sum,
            const char *md5, struct buf *answer, struct buf *why)
{
    struct s3_signed signing = {.key = &s->place.credentials.key,
                                .region = s->place.region,
                                .method = r->method,
                                .sha256 = sum,
                                .md5 = md5};
    r->ca_file = s->place.ca_file;
    r->timeout_ms = s->is_hurried ? HURRIED_TIMEOUT_MS : r->timeout_ms;
    int status = s3_send_with_retries(s, r, path, &signing, answer);
    free(path);
    return s3_is_success(status, answer)
               ? 0
               : s3_explain_failure(s, status, answer, why);
}

char *s3_object_path(const struct s3 *s, const char *name)
{
    struct buf path = BUF_INIT(1 << 14);
    buf_append_byte(&path, '/');
    s3_append_encoded(&path, s->place.prefix, true);
    s3_append_encoded(&path, name, true);
    return buf_detach_text(&path);
}
