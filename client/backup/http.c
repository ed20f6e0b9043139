#include "http.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include <curl/curl.h>

#include "base/err.h"
#include "base/pace.h"
#include "base/trust.h"

struct exchange {
    const struct http_request *request;
    CURL *curl;
    struct buf *answer;
    size_t sent;          /* bytes of `body` that were sent */
    off_t file_start;     /* initial position of `body_file` */
    bool is_answer_begun; /* `into` has received bytes */
    int error;            /* ERR_* of a callback; 0: none */
    int system_error;     /* errno of a failed file operation; 0: none */
    struct pace pace;     /* limits dirty pages while `into` is written */
};

static long http_status_of(const struct exchange *x)
{
    long status = 0;
    curl_easy_getinfo(x->curl, CURLINFO_RESPONSE_CODE, &status);
    return status;
}

/* A server may ignore the range and send the whole body, with status 200. It
 * then replaces the bytes that `into` has. */
static int http_rewind_answer(struct exchange *x)
{
    off_t resume_at = (off_t)x->request->resume_at;
    if (x->is_answer_begun || resume_at == 0 || http_status_of(x) == 206) {
        return 0;
    }
    return fseeko(x->request->into, -resume_at, SEEK_CUR);
}

static size_t on_answer(char *data, size_t one, size_t size, void *ctx)
{
    struct exchange *x = ctx;
    if (x->request->into && http_status_of(x) / 100 == 2) {
        size_t written = http_rewind_answer(x) == 0
                             ? fwrite(data, 1, size, x->request->into)
                             : 0;
        x->is_answer_begun = true;
        if (written != size ||
            pace_file(&x->pace, fileno(x->request->into)) != 0) {
            x->error = ERR_IO;
            x->system_error = errno;
        }
        return x->error ? 0 : written;
    }
    if (buf_append(x->answer, data, size) != 0) {
        x->error = ERR_TOO_LARGE;
        return 0;
    }
    return size;
}

static size_t http_on_body(char *to, size_t one, size_t room, void *ctx)
{
    struct exchange *x = ctx;
    const struct http_request *r = x->request;
    if (r->body_file) {
        /* libcurl requests whole buffers, and the file may continue after the
         * body. */
        off_t at = ftello(r->body_file) - x->file_start;
        uint64_t left = r->body_size - (uint64_t)at;
        size_t read =
            fread(to, 1, room * one < left ? room * one : left, r->body_file);
        if (read == 0 && left > 0) {
            x->error = ERR_IO;
            x->system_error = ferror(r->body_file) ? errno : 0;
            return CURL_READFUNC_ABORT;
        }
        return read;
    }
    size_t left = r->body.size - x->sent;
    size_t size = room * one < left ? room * one : left;
    if (size) {
        memcpy(to, r->body.data + x->sent, size);
    }
    x->sent += size;
    return size;
}

/* libcurl rewinds the body if it has to send it again, for example on a new
 * connection. */
static int on_seek(void *ctx, curl_off_t offset, int origin)
{
    struct exchange *x = ctx;
    if (origin != SEEK_SET) {
        return CURL_SEEKFUNC_CANTSEEK;
    }
    x->sent = (size_t)offset;
    return x->request->body_file &&
                   fseeko(x->request->body_file, x->file_start + offset,
                          SEEK_SET) != 0
               ? CURL_SEEKFUNC_FAIL
               : CURL_SEEKFUNC_OK;
}

static void set_body(struct exchange *x)
{
    const struct http_request *r = x->request;
    uint64_t size = r->body_file ? r->body_size : r->body.size;
    if (size == 0 && strcmp(r->method, "PUT") != 0 &&
        strcmp(r->method, "POST") != 0) {
        return;
    }
    x->file_start = r->body_file ? ftello(r->body_file) : 0;
    curl_easy_setopt(x->curl, CURLOPT_UPLOAD, 1L);
    curl_easy_setopt(x->curl, CURLOPT_INFILESIZE_LARGE, (curl_off_t)size);
    curl_easy_setopt(x->curl, CURLOPT_READFUNCTION, http_on_body);
    curl_easy_setopt(x->curl, CURLOPT_READDATA, x);
    curl_easy_setopt(x->curl, CURLOPT_SEEKFUNCTION, on_seek);
    curl_easy_setopt(x->curl, CURLOPT_SEEKDATA, x);
}

static CURLcode on_context(CURL *curl, void *ssl_ctx, void *is_public)
{
    trust_like_go(ssl_ctx);
    if (is_public) {
        trust_public(ssl_ctx);
    }
    return CURLE_OK;
}

/* Appends scheme, host and port, without the credentials that a URL may have
 * before the host. */
static void append_server(struct buf *out, const char *url)
{
    const char *host = strstr(url, "://");
    host = host ? host + 3 : url;
    size_t size = strcspn(host, "/?#");
    const char *at = memrchr(host, '@', size);
    const char *begin = at ? at + 1 : host;
    buf_printf(out, "%.*s%.*s", (int)(host - url), url,
               (int)(host + size - begin), begin);
}

static int http_explain(struct exchange *x, CURLcode code, const char *text)
{
    struct buf *out = x->answer;
    buf_reset(out, out->max);
    append_server(out, x->request->url);
    if (x->error == ERR_TOO_LARGE) {
        buf_printf(out, ": the response is larger than %zu bytes", out->max);
        return ERR_TOO_LARGE;
    }
    if (x->error) {
        buf_printf(out, ": %s",
                   x->system_error
                       ? strerror(x->system_error)
                       : "the file was truncated during the upload");
        return x->system_error == ENOSPC ? ERR_NO_SPACE : ERR_IO;
    }
    buf_printf(out, ": %s", *text ? text : curl_easy_strerror(code));
    switch (code) {
    case CURLE_URL_MALFORMAT:
    case CURLE_UNSUPPORTED_PROTOCOL:
        return ERR_INVALID;
    case CURLE_OPERATION_TIMEDOUT:
        return ERR_TIMEOUT;
    case CURLE_PEER_FAILED_VERIFICATION:
    case CURLE_SSL_CACERT_BADFILE:
    case CURLE_SSL_CONNECT_ERROR:
        return ERR_TLS;
    case CURLE_COULDNT_CONNECT:
    case CURLE_COULDNT_RESOLVE_HOST:
    case CURLE_COULDNT_RESOLVE_PROXY:
        return ERR_UNAVAILABLE;
    default:
        return ERR_CLOSED;
    }
}

static CURL *open_curl(void)
{
    static bool is_ready;
    if (!is_ready) {
        curl_global_init(CURL_GLOBAL_DEFAULT);
        is_ready = true;
    }
    CURL *curl = curl_easy_init();
    if (!curl) {
        abort(); /* no memory */
    }
    return curl;
}

/* False: the line is another header than `name`. */
static bool http_header_value(struct slice line, const char *name,
                              struct slice *ret)
{
    size_t at = strlen(name), end = line.size;
    if (line.size <= at ||
        strncasecmp((const char *)line.data, name, at) != 0 ||
        line.data[at++] != ':') {
        return false;
    }
    while (at < end && isspace(line.data[at])) {
        at++;
    }
    while (end > at && isspace(line.data[end - 1])) {
        end--;
    }
    *ret = slice_of(line.data + at, end - at);
    return true;
}

static void http_note(struct slice line, const char *name,
                      char ret[HTTP_NOTE_SIZE])
{
    struct slice value;
    if (http_header_value(line, name, &value)) {
        snprintf(ret, HTTP_NOTE_SIZE, "%.*s", (int)value.size,
                 (const char *)value.data);
    }
}

/* Receives each header line of the response, which is not terminated by a zero
 * byte. */
static size_t http_on_header(char *line, size_t one, size_t size, void *ctx)
{
    const struct http_request *r = ctx;
    struct slice value;
    if (r->header &&
        http_header_value(slice_of(line, size), r->wanted, &value)) {
        buf_reset(r->header, r->header->max);
        buf_append_slice(r->header, value);
    }
    if (r->notes) {
        http_note(slice_of(line, size), "Date", r->notes->date);
        http_note(slice_of(line, size), "x-amz-bucket-region",
                  r->notes->bucket_region);
    }
    return size;
}

int http_send(const struct http_request *r, struct buf *answer)
{
    struct exchange x = {.request = r, .answer = answer, .curl = open_curl()};
    char text[CURL_ERROR_SIZE] = "", range[32];
    buf_reset(answer, answer->max);
    curl_easy_setopt(x.curl, CURLOPT_ERRORBUFFER, text);
    curl_easy_setopt(x.curl, CURLOPT_URL, r->url);
    /* the signature covers the path */
    curl_easy_setopt(x.curl, CURLOPT_PATH_AS_IS, 1L);
    curl_easy_setopt(x.curl, CURLOPT_PROTOCOLS_STR, "http,https");
    curl_easy_setopt(x.curl, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(x.curl, CURLOPT_USERAGENT, "cofrectl/" COFRE_VERSION);
    set_body(&x);
    curl_easy_setopt(x.curl, CURLOPT_CUSTOMREQUEST, r->method);
    if (strcmp(r->method, "HEAD") == 0) {
        curl_easy_setopt(x.curl, CURLOPT_NOBODY, 1L);
    }
    if (r->resume_at) {
        snprintf(range, sizeof range, "%" PRIu64 "-", r->resume_at);
        curl_easy_setopt(x.curl, CURLOPT_RANGE, range);
    }
    curl_easy_setopt(x.curl, CURLOPT_WRITEFUNCTION, on_answer);
    curl_easy_setopt(x.curl, CURLOPT_WRITEDATA, &x);
    curl_easy_setopt(x.curl, CURLOPT_HEADERFUNCTION, http_on_header);
    curl_easy_setopt(x.curl, CURLOPT_HEADERDATA, r);
    if (r->is_direct) {
        curl_easy_setopt(x.curl, CURLOPT_NOPROXY, "*");
    }
    if (r->socket) {
        curl_easy_setopt(x.curl, CURLOPT_UNIX_SOCKET_PATH, r->socket);
    }
    bool is_public = r->ca_file == NULL || *r->ca_file == '\0';
    curl_easy_setopt(x.curl, CURLOPT_CAINFO, is_public ? NULL : r->ca_file);
    curl_easy_setopt(x.curl, CURLOPT_CAPATH, NULL);
    curl_easy_setopt(x.curl, CURLOPT_SSL_CTX_FUNCTION, on_context);
    curl_easy_setopt(x.curl, CURLOPT_SSL_CTX_DATA, is_public ? x.curl : NULL);
    long ms = r->timeout_ms ? (long)r->timeout_ms : HTTP_TIMEOUT_MS_DEFAULT;
    curl_easy_setopt(x.curl, CURLOPT_CONNECTTIMEOUT_MS, ms);
    curl_easy_setopt(x.curl, CURLOPT_LOW_SPEED_LIMIT, 1L);
    curl_easy_setopt(x.curl, CURLOPT_LOW_SPEED_TIME, (ms + 999) / 1000);
    struct curl_slist *headers = NULL;
    for (const char *const *h = r->headers; h && *h; h++) {
        struct curl_slist *longer = curl_slist_append(headers, *h);
        headers = longer ? longer : headers;
    }
    curl_easy_setopt(x.curl, CURLOPT_HTTPHEADER, headers);
    CURLcode code = curl_easy_perform(x.curl);
    int result = code == CURLE_OK ? (int)http_status_of(&x)
                                  : http_explain(&x, code, text);
    curl_slist_free_all(headers);
    curl_easy_cleanup(x.curl);
    return result;
}
