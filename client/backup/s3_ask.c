/* Sends signed requests to S3 and parses the responses. */
#include <stdlib.h>
#include <unistd.h>

#include "base/err.h"
#include "base/mem.h"
#include "s3.h"

enum {
    /* Attempts of a request, with exponential backoff: 25 s in total, and 4
     * minutes if the upload or download has begun. */
    TRIES_MAX = 8,
    PATIENT_TRIES_MAX = 16,
    PAUSE_SHIFT_MAX = 7,
    HURRIED_TRIES_MAX = 2,
    HURRIED_TIMEOUT_MS = 10000,
};

bool s3_next_element(struct slice *in, const char *name, struct slice *ret)
{
    char open[32], close[32];
    size_t open_size = (size_t)snprintf(open, sizeof open, "<%s>", name);
    size_t close_size = (size_t)snprintf(close, sizeof close, "</%s>", name);
    const uint8_t *begin =
        in->size ? memmem(in->data, in->size, open, open_size) : NULL;
    if (!begin) {
        return false;
    }
    begin += open_size;
    size_t size = (size_t)(in->data + in->size - begin);
    const uint8_t *end = memmem(begin, size, close, close_size);
    if (!end) {
        return false;
    }
    *ret = slice_of(begin, (size_t)(end - begin));
    *in = slice_from(slice_of(begin, size), ret->size + close_size);
    return true;
}

char *s3_plain_text(struct slice text)
{
    static const struct {
        const char *escape;
        char is;
    } all[] = {{"&amp;", '&'},  {"&lt;", '<'},    {"&gt;", '>'},
               {"&quot;", '"'}, {"&apos;", '\''}, {"&#34;", '"'},
               {"&#39;", '\''}, {"&#38;", '&'}};
    char *out = strndup(text.size ? (const char *)text.data : "", text.size);
    char *to = out;
    for (const char *from = out; *from;) {
        char c = *from;
        size_t size = 1;
        for (size_t i = 0; c == '&' && i < sizeof all / sizeof *all; i++) {
            if (strncmp(from, all[i].escape, strlen(all[i].escape)) == 0) {
                c = all[i].is;
                size = strlen(all[i].escape);
            }
        }
        *to++ = c;
        from += size;
    }
    *to = 0;
    return out;
}

time_t s3_time(struct slice text)
{
    struct tm tm = {0};
    char *copy = strndup(text.size ? (const char *)text.data : "", text.size);
    time_t time = strptime(copy, "%Y-%m-%dT%H:%M:%S", &tm) ? timegm(&tm) : 0;
    free(copy);
    return time;
}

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

/* The code of an error response; empty: it has none. */
static struct slice s3_error_code(const struct buf *answer)
{
    struct slice rest = buf_slice(answer), code = {0};
    s3_next_element(&rest, "Code", &code);
    return code;
}

static int s3_explain_failure(const struct s3 *s, int status,
                              struct buf *answer, struct buf *why)
{
    struct slice message = {0};
    if (status < 0) {
        buf_printf(why, "%s: %.*s", s->text, (int)answer->size,
                   (const char *)answer->data);
        return status;
    }
    struct slice code = s3_error_code(answer), rest = buf_slice(answer);
    s3_next_element(&rest, "Message", &message);
    char *words = s3_plain_text(message);
    buf_printf(why, "%s: the server answers %d %.*s%s%s", s->text, status,
               (int)code.size, (const char *)code.data, *words ? ": " : "",
               words);
    free(words);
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
    struct slice code = s3_error_code(answer);
    for (size_t i = 0; i < sizeof codes / sizeof *codes; i++) {
        if (slice_eq_str(code, codes[i])) {
            return true;
        }
    }
    return status == 408 || status == 429 || status == 500 ||
           (status > 501 && status < 505);
}

/* ---- requests ---- */

/* Puts the bucket into the host name if the response requires that. */
static bool s3_switch_style(struct s3 *s, int status, const struct buf *answer)
{
    struct slice code = s3_error_code(answer);
    if (status != 403 || !*s->host_base ||
        (!slice_eq_str(code, "SecondLevelDomainForbidden") &&
         !slice_eq_str(code, "PathStyleDomainForbidden"))) {
        return false;
    }
    free(s->base);
    s->base = s->host_base;
    s->host_base = mem_strdup("");
    return true;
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
                                const char *path, struct buf *answer)
{
    FILE *file = r->body_file ? r->body_file : r->into;
    off_t start = file ? ftello(file) : 0;
    for (unsigned tries = 1;; tries++) {
        char *url = mem_printf("%s%s", s->base, path);
        r->url = url;
        int status = http_send(r, answer);
        free(url);
        s->has_answered = s->has_answered || status > 0;
        s->was_repeated = tries > 1;
        bool has_switched = s3_switch_style(s, status, answer);
        if (s3_is_success(status, answer) ||
            (!has_switched && !s3_is_transient(s, status, answer) &&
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
        if (!has_switched) {
            unsigned shift = tries - 1;
            usleep(s->pause_us
                   << (shift < PAUSE_SHIFT_MAX ? shift : PAUSE_SHIFT_MAX));
        }
    }
}

int s3_send(struct s3 *s, struct http_request *r, char *path, const char *sum,
            const char *md5, struct buf *answer, struct buf *why)
{
    char *sum_header = mem_printf("x-amz-content-sha256: %s", sum);
    char *token_header = mem_printf("x-amz-security-token: %s", s->token);
    char *md5_header = mem_printf("Content-MD5: %s", md5 ? md5 : "");
    const char *headers[4] = {sum_header};
    size_t count = 1;
    if (*s->token) {
        headers[count++] = token_header;
    }
    if (md5) {
        headers[count++] = md5_header;
    }
    r->headers = headers;
    r->sign = s->sign;
    r->key_id = s->key_id;
    r->secret = s->secret;
    r->ca_file = s->ca_file;
    r->timeout_ms = s->is_hurried ? HURRIED_TIMEOUT_MS : r->timeout_ms;
    int status = s3_send_with_retries(s, r, path, answer);
    free(sum_header);
    free(token_header);
    free(md5_header);
    free(path);
    return s3_is_success(status, answer)
               ? 0
               : s3_explain_failure(s, status, answer, why);
}

char *s3_object_path(const struct s3 *s, const char *name)
{
    struct buf path = BUF_INIT(1 << 14);
    buf_append_byte(&path, '/');
    s3_append_encoded(&path, s->prefix, true);
    s3_append_encoded(&path, name, true);
    return buf_detach_text(&path);
}
