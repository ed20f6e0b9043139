/*
 * The witness as an object in S3. Its versions are named by their ETags, and
 * conditional writes (If-None-Match, If-Match) make a replacement atomic. Some
 * servers ignore these headers, so a replacement that verifies the storage is
 * repeated with each of them and a condition that is false: a server that
 * accepts such a write cannot be used.
 */
#include <stdlib.h>

#include "base/err.h"
#include "httpclient/httpclient.h"
#include "internal.h"
#include "net/net.h"
#include "s3/s3.h"

enum {
    S3_RESPONSE_BYTES_MAX = 64 << 10,
    S3_PROBES = 2,
    /* A request is repeated after pauses that double from this, with up to as
       much at random, so that two members do not collide again. */
    S3_PAUSE_MS = 100,
    S3_REPEATS_MAX = 3,
    S3_WHY_MAX = 4096,
};

/* How the server takes the ETag in If-Match. Ceph rejects the standard form. */
enum witness_s3_etags { ETAGS_UNTRIED, ETAGS_QUOTED, ETAGS_BARE };

struct witness_s3;
/* `r` NULL: the request could not be signed, and s->why has the reason. */
typedef void witness_s3_handler(struct witness_s3 *s,
                                const struct httpclient_response *r);

struct witness_s3 {
    struct witness_storage base;
    struct witness_storage_done done;
    struct loop *loop;
    struct httpclient *client;
    struct timer *timer; /* starts each attempt */
    struct s3_place place;
    char host[HTTPCLIENT_HOST_BYTES_MAX];
    enum witness_s3_etags etags;
    struct buf why;

    /* The request under way. */
    const char *method;
    char *condition; /* a header; NULL: none */
    struct slice body;
    witness_s3_handler *handler;
    uint32_t repeats;
    bool may_have_written; /* an earlier attempt may have been executed */

    /* The replacement under way. */
    struct witness_version seen;
    bool verifies;
    uint32_t probes_sent;
    struct buf bytes;
};

/* ---- requests ---- */

/* The URL of the object, whose name is the prefix without its last slash. */
static char *witness_s3_url(const struct s3_place *place)
{
    struct buf url = BUF_INIT(SIZE_MAX);
    buf_printf(&url, "%s/", place->base);
    s3_append_encoded(&url, place->prefix, true);
    url.size--;
    return buf_detach_text(&url);
}

static void witness_s3_on_response(void *ctx,
                                   const struct httpclient_response *r)
{
    struct witness_s3 *s = ctx;
    /* 409: another write is under way. */
    bool is_busy = r->err == 0 &&
                   (r->status == 409 || r->status == 429 || r->status == 503);
    bool has_adapted =
        r->err == 0 &&
        s3_place_adapt(&s->place,
                       &(struct s3_response){
                           r->status, r->body, httpclient_header(r, "Date"),
                           httpclient_header(r, "x-amz-bucket-region")});
    if ((!is_busy && !has_adapted) || s->repeats == S3_REPEATS_MAX) {
        s->handler(s, r);
        return;
    }
    uint64_t pause_ms = (uint64_t)S3_PAUSE_MS << s->repeats++;
    s->may_have_written |= r->status == 503;
    timer_start(s->timer,
                is_busy ? pause_ms + loop_now_ns(s->loop) / 1000 % pause_ms : 0,
                0);
}

static void witness_s3_send_signed(struct witness_s3 *s)
{
    char *url = witness_s3_url(&s->place), sum[S3_SHA256_HEX_SIZE];
    char *signature[S3_SIGNED_HEADERS_MAX];
    const char *headers[S3_SIGNED_HEADERS_MAX + 2] = {NULL};
    httpclient_host(url, s->host);
    s3_sha256(s->body, sum);
    const struct s3_signed rq = {
        .method = s->method,
        .host = s->host,
        .target = strchr(strstr(url, "://") + 3, '/'),
        .sha256 = sum,
    };
    size_t count = s3_place_sign(&s->place, rq, signature);
    memcpy(headers, signature, count * sizeof *headers);
    headers[count] = s->condition;
    const struct httpclient_request request = {
        .method = s->method,
        .url = url,
        .headers = headers,
        .body = s->body,
        .timeout_ms = WITNESS_TIMEOUT_MS,
        .response_bytes_max = S3_RESPONSE_BYTES_MAX,
        .done = witness_s3_on_response,
        .ctx = s,
    };
    httpclient_send(s->client, &request);
    for (size_t i = 0; i < count; i++) {
        free(signature[i]);
    }
    free(url);
}

static void witness_s3_on_key(void *ctx, const struct httpclient_response *r)
{
    struct witness_s3 *s = ctx;
    if (s3_credentials_take(&s->place.credentials, s3_place_now(&s->place),
                            r->err ? 0 : r->status,
                            r->err ? slice_str(r->cause) : r->body,
                            &s->why) == 0) {
        witness_s3_send_signed(s);
    } else {
        s->handler(s, NULL);
    }
}

static void witness_s3_attempt(void *ctx)
{
    struct witness_s3 *s = ctx;
    const struct s3_key_request *asked = &s->place.credentials.request;
    buf_reset(&s->why, S3_WHY_MAX);
    int err = s3_credentials_renew(&s->place.credentials,
                                   s3_place_now(&s->place), &s->why);
    if (err == 0) {
        witness_s3_send_signed(s);
    } else if (err != ERR_AGAIN) {
        s->handler(s, NULL);
    } else {
        const struct httpclient_request request = {
            .method = asked->method,
            .url = asked->url,
            .headers = (const char *const[]){asked->header, NULL},
            .body = buf_slice(&asked->body),
            .timeout_ms = WITNESS_TIMEOUT_MS / 2,
            .response_bytes_max = S3_KEY_BYTES_MAX,
            .done = witness_s3_on_key,
            .ctx = s,
        };
        httpclient_send(s->client, &request);
    }
}

/* Takes over `condition`. */
static void witness_s3_send(struct witness_s3 *s, const char *method,
                            char *condition, struct slice body,
                            witness_s3_handler *handler)
{
    free(s->condition);
    s->method = method;
    s->condition = condition;
    s->body = body;
    s->handler = handler;
    s->repeats = 0;
    s->may_have_written = false;
    timer_start(s->timer, 0, 0);
}

static void witness_s3_get(struct witness_s3 *s, witness_s3_handler *handler)
{
    witness_s3_send(s, "GET", NULL, slice_of(NULL, 0), handler);
}

/* The status of a complete response; 0: there is none. */
static int witness_s3_status(const struct httpclient_response *r)
{
    return r && r->err == 0 ? r->status : 0;
}

/* The text of a failed request, valid until the next one. */
static const char *witness_s3_why(struct witness_s3 *s,
                                  const struct httpclient_response *r)
{
    if (r && r->err) {
        buf_append_str(&s->why, r->cause);
    } else if (r) {
        const struct s3_error e = s3_error_parse(r->body);
        buf_printf(&s->why, "%s: ", s->host);
        s3_error_append(&s->why, r->status, &e);
        s3_error_append_remedy(&s->why, r->status, &e);
    }
    return buf_text(&s->why);
}

static bool witness_s3_lacks_object(const struct httpclient_response *r)
{
    if (witness_s3_status(r) != 404) {
        return false;
    }
    const struct s3_error e = s3_error_parse(r->body);
    return s3_error_is_missing(r->status, &e);
}

/* ---- reading ---- */

static void witness_s3_on_read(struct witness_s3 *s,
                               const struct httpclient_response *r)
{
    struct witness_version version = {""};
    const char *etag =
        witness_s3_status(r) == 200 ? httpclient_header(r, "ETag") : "";
    if (witness_s3_lacks_object(r)) {
        s->done.read(s->done.ctx, 0, slice_of(NULL, 0), &version, NULL);
    } else if (etag[0] == '\0' || strlen(etag) >= sizeof version.text) {
        s->done.read(s->done.ctx, ERR_IO, slice_of(NULL, 0), &version,
                     witness_s3_why(s, r));
    } else {
        snprintf(version.text, sizeof version.text, "%s", etag);
        s->done.read(s->done.ctx, 0, r->body, &version, NULL);
    }
}

static void witness_s3_on_created(struct witness_s3 *s,
                                  const struct httpclient_response *r)
{
    witness_s3_get(s, witness_s3_on_read);
}

/* Without the permission s3:ListBucket a missing object is a 403, like one that
 * may not be read. An empty object, which counts as none, is created unless one
 * exists; a 403 after that is a real one. */
static void witness_s3_on_first_read(struct witness_s3 *s,
                                     const struct httpclient_response *r)
{
    if (witness_s3_status(r) == 403 && s3_error_is(r->body, "AccessDenied")) {
        witness_s3_send(s, "PUT", mem_strdup("If-None-Match: *"),
                        slice_of(NULL, 0), witness_s3_on_created);
    } else {
        witness_s3_on_read(s, r);
    }
}

static void witness_s3_read(struct witness_storage *base)
{
    witness_s3_get(container_of(base, struct witness_s3, base),
                   witness_s3_on_first_read);
}

/* ---- replacing ---- */

/* `etag` "": the object must not exist. */
static void witness_s3_put(struct witness_s3 *s, const char *etag,
                           witness_s3_handler *handler)
{
    size_t quote = s->etags == ETAGS_BARE && etag[0] == '"' && etag[1];
    char *condition =
        etag[0] ? mem_printf("If-Match: %.*s", (int)(strlen(etag) - 2 * quote),
                             etag + quote)
                : mem_strdup("If-None-Match: *");
    witness_s3_send(s, "PUT", condition, buf_slice(&s->bytes), handler);
}

static bool witness_s3_was_refused(const struct httpclient_response *r)
{
    return witness_s3_lacks_object(r) || witness_s3_status(r) == 412 ||
           witness_s3_status(r) == 409;
}

static witness_s3_handler witness_s3_on_probed, witness_s3_on_written;

/* Sends the next condition that is false for an object that exists. */
static void witness_s3_probe(struct witness_s3 *s)
{
    static const char *const etags[S3_PROBES] = {
        "", "\"00000000000000000000000000000000\""};
    if (s->verifies && s->probes_sent < S3_PROBES) {
        witness_s3_put(s, etags[s->probes_sent++], witness_s3_on_probed);
    } else {
        s->done.replaced(s->done.ctx, 0, NULL);
    }
}

static void witness_s3_on_probed(struct witness_s3 *s,
                                 const struct httpclient_response *r)
{
    if (witness_s3_was_refused(r)) {
        witness_s3_probe(s);
    } else if (witness_s3_status(r) / 100 == 2) {
        s->etags = ETAGS_UNTRIED;
        buf_printf(&s->why,
                   "%s ignores the header %.*s, which a witness requires",
                   s->host, (int)strcspn(s->condition, ":"), s->condition);
        s->done.replaced(s->done.ctx, ERR_UNSUPPORTED, buf_text(&s->why));
    } else {
        s->done.replaced(s->done.ctx, ERR_IO, witness_s3_why(s, r));
    }
}

/* If the rejected version is still the newest, the server wants the ETag
 * without quotes. That form is then verified as well. */
static void witness_s3_on_compared(struct witness_s3 *s,
                                   const struct httpclient_response *r)
{
    if (witness_s3_status(r) == 200 &&
        strcmp(httpclient_header(r, "ETag"), s->seen.text) == 0) {
        s->etags = ETAGS_BARE;
        s->verifies = true;
        witness_s3_put(s, s->seen.text, witness_s3_on_written);
    } else {
        s->done.replaced(s->done.ctx, ERR_EXISTS, NULL);
    }
}

static void witness_s3_on_written(struct witness_s3 *s,
                                  const struct httpclient_response *r)
{
    bool is_untried = s->etags == ETAGS_UNTRIED && s->seen.text[0] == '"';
    /* A 409 that outlasts the retries, or a 404 for a new object, is reported
     * as an error of the store, not as a concurrent write. */
    bool has_lost_race = witness_s3_status(r) == 412 ||
                         (witness_s3_lacks_object(r) && s->seen.text[0]);
    if (witness_s3_status(r) / 100 == 2) {
        s->etags = is_untried ? ETAGS_QUOTED : s->etags;
        witness_s3_probe(s);
    } else if (!has_lost_race || s->may_have_written) {
        s->done.replaced(s->done.ctx, ERR_IO, witness_s3_why(s, r));
    } else if (is_untried && r->status == 412) {
        witness_s3_get(s, witness_s3_on_compared);
    } else {
        s->done.replaced(s->done.ctx, ERR_EXISTS, NULL);
    }
}

static void witness_s3_replace(struct witness_storage *base,
                               const struct witness_version *seen,
                               struct slice bytes, bool verifies)
{
    struct witness_s3 *s = container_of(base, struct witness_s3, base);
    s->seen = *seen;
    s->verifies = verifies;
    s->probes_sent = 0;
    buf_reset(&s->bytes, WITNESS_STATE_BYTES_MAX);
    buf_append(&s->bytes, bytes.data, bytes.size);
    witness_s3_put(s, s->seen.text, witness_s3_on_written);
}

/* ---- the storage ---- */

static void witness_s3_close(struct witness_storage *base)
{
    struct witness_s3 *s = container_of(base, struct witness_s3, base);
    httpclient_free(s->client);
    timer_free(s->timer);
    s3_place_release(&s->place);
    buf_release(&s->bytes);
    buf_release(&s->why);
    free(s->condition);
    free(s);
}

int witness_s3_open(struct loop *loop, const char *url,
                    const struct witness_storage_done *done,
                    struct witness_storage **ret_storage, char **ret_why)
{
    struct s3_place place;
    struct buf why = BUF_INIT(S3_WHY_MAX);
    int err = s3_place_read(url, &place, &why);
    if (err == 0 && place.prefix[0] == '\0') {
        s3_place_release(&place);
        buf_printf(&why, "\"%s\" has no object name after the bucket", url);
        err = ERR_INVALID;
    }
    if (err) {
        *ret_why = buf_detach_text(&why);
        return err;
    }
    struct witness_s3 *s = mem_zalloc(sizeof *s);
    *s = (struct witness_s3){
        .base = {witness_s3_read, witness_s3_replace, witness_s3_close},
        .done = *done,
        .loop = loop,
        .client = httpclient_new(loop),
        .timer = timer_new(loop, witness_s3_attempt, s),
        .place = place,
        .why = why,
        .bytes = BUF_INIT(WITNESS_STATE_BYTES_MAX),
    };
    httpclient_use_ca(s->client, place.ca_file);
    *ret_storage = &s->base;
    return 0;
}
