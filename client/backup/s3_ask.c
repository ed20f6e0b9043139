/* Sends signed requests to S3 and parses the responses. */
#include <stdlib.h>
#include <unistd.h>

#include "base/err.h"
#include "base/mem.h"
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
    /* One attempt while the old key still works, so that changes wait little.
     */
    EARLY_RENEWAL_TIMEOUT_MS = 2000,
    HURRIED_TIMEOUT_MS = 10000,
};

/* ---- errors ---- */

/* A response with status 200 may contain an error, because a server that works
 * for long sends the status first. */
static bool s3_is_success(int status, const struct buf *answer)
{
    return status / 100 == 2 && !s3_error_parse(buf_slice(answer)).is_present;
}

static int s3_explain_failure(const struct s3 *s, int status,
                              struct buf *answer, struct buf *why)
{
    if (status < 0) {
        buf_printf(why, "%s: %.*s", s->text, (int)answer->size,
                   (const char *)answer->data);
        return status;
    }
    const struct s3_error e = s3_error_parse(buf_slice(answer));
    buf_printf(why, "%s: ", s->text);
    s3_error_append(why, status, &e);
    s3_error_append_remedy(why, status, &e);
    return s3_error_is_missing(status, &e)  ? ERR_NOT_FOUND
           : s3_error_is_denial(status, &e) ? ERR_DENIED
           : status == 501                  ? ERR_UNSUPPORTED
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
        "XAmzContentSHA256Mismatch", "ClientDisconnect", "ClientDisconnected",
        /* another request changes the same object */
        "OperationAborted", "ConcurrentModification",
        /* STS is busy, or cannot reach the provider of the token */
        "Throttling", "IDPCommunicationError",
        /* with status 200 */
        "InternalError", "ServiceUnavailable", "SlowDown"};
    if (status < 0) {
        /* If the server has never responded, its address may be wrong. */
        return status == ERR_CLOSED ||
               (s->has_answered &&
                (status == ERR_UNAVAILABLE || status == ERR_TIMEOUT ||
                 status == ERR_TLS));
    }
    const struct s3_error e = s3_error_parse(buf_slice(answer));
    for (size_t i = 0; i < sizeof codes / sizeof *codes; i++) {
        if (strcmp(e.code, codes[i]) == 0) {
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
    struct buf answer = BUF_INIT(S3_KEY_BYTES_MAX);
    int err = s3_credentials_renew(c, s3_place_now(&s->place), why);
    if (err == ERR_AGAIN) {
        const struct http_request r = {
            .method = c->request.method,
            .url = c->request.url,
            .headers = (const char *const[]){c->request.header, NULL},
            .body = buf_slice(&c->request.body),
            .is_direct = c->request.is_direct,
            .ca_file = s->place.ca_file,
            .timeout_ms =
                c->key.id ? EARLY_RENEWAL_TIMEOUT_MS : next->timeout_ms};
        int status = 0;
        for (unsigned tries = 0; tries < (c->key.id ? 1 : STS_TRIES_MAX);
             tries++) {
            usleep(tries ? s->pause_us << tries : 0);
            status = http_send(&r, &answer);
            /* STS also rejects a valid token if it fails to fetch the keys of
             * the token's issuer. */
            if (!s3_is_transient(s, status, &answer) &&
                !s3_error_is(buf_slice(&answer), "InvalidIdentityToken")) {
                break;
            }
        }
        err = s3_credentials_take(c, s3_place_now(&s->place),
                                  status < 0 ? 0 : status, buf_slice(&answer),
                                  why);
    }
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
    char *signature[S3_SIGNED_HEADERS_MAX];
    struct http_notes notes = {"", ""};
    const char *headers[S3_SIGNED_HEADERS_MAX + 2] = {NULL};
    *ret_has_adapted = false;
    buf_reset(answer, answer->max);
    /* A thread that terminates the process may abort an upload at the same
     * time. */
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
    size_t count = s3_place_sign(&s->place, *signing, signature);
    pthread_mutex_unlock(&s->lock);
    memcpy(headers, signature, count * sizeof *headers);
    headers[count] = host;
    struct http_request sent = *r;
    sent.url = url;
    sent.headers = headers;
    sent.notes = &notes;
    int status = http_send(&sent, answer);
    pthread_mutex_lock(&s->lock);
    *ret_has_adapted = s3_place_adapt(
        &s->place, &(struct s3_response){status, buf_slice(answer), notes.date,
                                         notes.bucket_region});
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
    struct s3_signed signing = {.method = r->method, .sha256 = sum, .md5 = md5};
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
