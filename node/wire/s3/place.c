#include "s3/place.h"

#include <ctype.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/clock.h"
#include "base/err.h"
#include "base/http_date.h"
#include "base/mem.h"

enum {
    SETTING_MAX = 1024,
    /* A larger difference of the clocks may be why a request is rejected.
       Amazon allows 15 minutes, other servers 5. */
    SKEW_S_MIN = 120,
};

void s3_append_encoded(struct buf *out, const char *text, bool keeps_slash)
{
    for (; *text; text++) {
        unsigned char c = (unsigned char)*text;
        if (isalnum(c) || strchr("-_.~", c) || (c == '/' && keeps_slash)) {
            buf_append_byte(out, c);
        } else {
            buf_printf(out, "%%%02X", c);
        }
    }
}

/* Returns the value of the first of two environment variables that is set,
 * without surrounding white space, which pasted values often have. */
char *s3_place_variable(const char *name, const char *other)
{
    const char *text = getenv(name);
    text = (!text || !*text) && other ? getenv(other) : text;
    text = text ? text : "";
    text += strspn(text, " \t\r\n");
    size_t size = strlen(text);
    while (size && isspace((unsigned char)text[size - 1])) {
        size--;
    }
    return strndup(text, size);
}

static const char *s3_place_domain(const char *region)
{
    return strncmp(region, "cn-", 3) == 0 ? "amazonaws.com.cn"
                                          : "amazonaws.com";
}

/* Returns the bucket's URL, in path style or virtual-hosted style (`is_host`).
 * At Amazon a bucket whose name has dots needs path style, because the wildcard
 * certificate covers only one label. */
static char *s3_place_bucket_url(const char *endpoint, const char *region,
                                 const char *bucket, bool is_host)
{
    const char *domain = s3_place_domain(region);
    struct buf url = BUF_INIT(4096);
    size_t size = strlen(endpoint);
    while (size && endpoint[size - 1] == '/') {
        size--;
    }
    if (size && is_host) { /* https://bucket.store for https://store */
        const char *host = (const char *)memmem(endpoint, size, "://", 3) + 3;
        buf_printf(&url, "%.*s%s.%.*s", (int)(host - endpoint), endpoint,
                   bucket, (int)(endpoint + size - host), host);
    } else if (size) {
        buf_printf(&url, "%.*s/", (int)size, endpoint);
        s3_append_encoded(&url, bucket, false);
    } else if (strchr(bucket, '.')) {
        buf_printf(&url, "https://s3.%s.%s/%s", region, domain, bucket);
    } else {
        buf_printf(&url, "https://%s.s3.%s.%s", bucket, region, domain);
    }
    return buf_detach_text(&url);
}

static bool s3_place_has_host_name(const char *endpoint)
{
    const char *host = strstr(endpoint, "://");
    size_t size = host ? strcspn(host + 3, ":/") : 0;
    return size && host[3] != '[' && strspn(host + 3, "0123456789.") != size;
}

/* Returns the URL to use if the server turns out to accept the bucket only in
 * the host name; "": an address cannot have it there, or the style is chosen.
 */
static char *s3_place_host_base(const char *endpoint, const char *bucket,
                                const char *style)
{
    return !s3_place_has_host_name(endpoint) || *style
               ? mem_strdup("")
               : s3_place_bucket_url(endpoint, "", bucket, true);
}

static char *s3_place_prefix(const char *from)
{
    struct buf prefix = BUF_INIT(4096);
    from += strspn(from, "/");
    size_t size = strlen(from);
    while (size && from[size - 1] == '/') {
        size--;
    }
    if (size) {
        buf_printf(&prefix, "%.*s/", (int)size, from);
    }
    return buf_detach_text(&prefix);
}

/* True if the text may be used in a header or a URL without encoding. */
static bool s3_place_is_plain(const char *text)
{
    const char *end = text;
    while (*end > ' ' && *end < 0x7f) {
        end++;
    }
    return *end == 0 && end - text <= SETTING_MAX;
}

/* True if the region belongs to a partition whose domain is not Amazon's usual
 * one (docs.aws.amazon.com, "AWS Partitions"). */
static bool s3_place_needs_endpoint(const char *region)
{
    return strncmp(region, "eusc-", 5) == 0 || strstr(region, "-iso");
}

static bool s3_place_is_region(const char *text)
{
    return strspn(text, "abcdefghijklmnopqrstuvwxyz"
                        "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
                        "0123456789-_") == strlen(text);
}

static int s3_place_check_encryption(const struct s3_place *p, struct buf *why)
{
    bool is_kms =
        strcmp(p->sse, "aws:kms") == 0 || strcmp(p->sse, "aws:kms:dsse") == 0;
    if (*p->sse && !is_kms && strcmp(p->sse, "AES256") != 0) {
        buf_append_str(why,
                       "COFRE_S3_SSE must be AES256, aws:kms or aws:kms:dsse");
    } else if (*p->kms_key && !is_kms) {
        buf_append_str(why, "COFRE_S3_KMS_KEY requires COFRE_S3_SSE=aws:kms");
    } else if (!s3_place_is_plain(p->kms_key)) {
        buf_append_str(why, "COFRE_S3_KMS_KEY must be the ID or ARN of a key");
    } else {
        return 0;
    }
    return ERR_INVALID;
}

static int s3_place_check(const char *url, const char *bucket,
                          const char *endpoint, const char *region,
                          const char *style, struct buf *why)
{
    const char *host = strstr(url, "://"), *at = strchr(url, '@');
    if (host && at && memchr(host + 1, ':', strcspn(host + 3, "/") + 2)) {
        buf_append_str(why,
                       "the bucket URL must not contain credentials; set "
                       "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY instead");
    } else if (strncasecmp(url, "s3://", 5) != 0 || !*bucket ||
               strlen(url) > SETTING_MAX) {
        buf_printf(why, "\"%s\": expected s3://bucket or s3://bucket/prefix",
                   url);
    } else if (!*endpoint && strspn(bucket, "abcdefghijklmnopqrstuvwxyz"
                                            "0123456789.-") != strlen(bucket)) {
        buf_printf(why,
                   "\"%s\" is not a valid Amazon S3 bucket name; use only "
                   "lowercase letters, digits, dots and hyphens",
                   bucket);
    } else if (*endpoint && strncmp(endpoint, "http://", 7) != 0 &&
               strncmp(endpoint, "https://", 8) != 0) {
        buf_printf(why,
                   "AWS_ENDPOINT_URL, or the profile's endpoint_url, is "
                   "\"%s\", but it must start with https:// or http://",
                   endpoint);
    } else if (*style && strcasecmp(style, "path") != 0 &&
               strcasecmp(style, "host") != 0) {
        buf_printf(why,
                   "COFRE_S3_STYLE is \"%s\", but it must be path (bucket in "
                   "the URL path) or host (bucket in the host name)",
                   style);
    } else if (!s3_place_is_plain(endpoint)) {
        buf_printf(why, "AWS_ENDPOINT_URL is not a valid URL");
    } else if (!s3_place_is_region(region)) {
        buf_printf(why,
                   "AWS_REGION, or the profile's region, is \"%s\", which is "
                   "not a valid region",
                   region);
    } else if (!*endpoint && s3_place_needs_endpoint(region)) {
        buf_printf(why,
                   "the region %s has its own domain; set AWS_ENDPOINT_URL to "
                   "its S3 endpoint",
                   region);
    } else {
        return 0;
    }
    return ERR_INVALID;
}

void s3_place_release(struct s3_place *p)
{
    char *const all[] = {p->base,   p->host_base, p->prefix, p->bucket,
                         p->region, p->ca_file,   p->sse,    p->kms_key};
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        free(all[i]);
    }
    s3_credentials_release(&p->credentials);
    *p = (struct s3_place){0};
}

/* Returns the first text that is not empty, and frees the other. */
static char *s3_place_prefer(char *first, char *second)
{
    char *chosen = *first ? first : second;
    free(chosen == first ? second : first);
    return chosen;
}

/* The style of a profile applies only to its own endpoint. */
static char *s3_place_style(const struct s3_profile *profile,
                            const char *endpoint)
{
    char *text = s3_profile_get(profile, "s3.addressing_style");
    char *own = s3_profile_endpoint(profile, "s3");
    const char *style =
        strcmp(own, endpoint) != 0 || !s3_place_has_host_name(own) ? ""
        : strcmp(text, "virtual") == 0                             ? "host"
        : strcmp(text, "path") == 0                                ? "path"
                                                                   : "";
    free(own);
    free(text);
    return s3_place_prefer(s3_place_variable("COFRE_S3_STYLE", NULL),
                           mem_strdup(style));
}

static int s3_place_find_credentials(struct s3_place *p, const char *url,
                                     const struct s3_profile *profile,
                                     struct buf *why)
{
    /* A mistyped name must not send the backups of another store to Amazon. */
    if (p->is_amazon && profile->is_named && !s3_profile_exists(profile) &&
        profile->config.text.size &&
        memmem(profile->config.text.data, profile->config.text.size,
               "endpoint_url", strlen("endpoint_url"))) {
        buf_printf(why, "%s: profile [%s] not found", profile->config.path,
                   profile->name);
        return ERR_INVALID;
    }
    char *sts_url =
        mem_printf("https://sts.%s.%s/", p->region, s3_place_domain(p->region));
    int err = s3_credentials_find(profile, sts_url, &p->credentials, why);
    if (err == ERR_NOT_FOUND) {
        buf_printf(why,
                   "%s: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or "
                   "AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN, or create "
                   "~/.aws/credentials",
                   url);
    }
    free(sts_url);
    return err ? ERR_INVALID : 0;
}

int s3_place_read(const char *url, struct s3_place *ret, struct buf *why)
{
    struct s3_profile profile;
    s3_profile_read(&profile);
    const char *rest = strlen(url) > 5 ? url + 5 : "";
    char *endpoint = s3_place_prefer(
        s3_place_variable("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"),
        s3_profile_endpoint(&profile, "s3"));
    char *region =
        s3_place_prefer(s3_place_variable("AWS_REGION", "AWS_DEFAULT_REGION"),
                        s3_profile_get(&profile, "region"));
    char *style = s3_place_style(&profile, endpoint);
    struct s3_place p = {
        .bucket = strndup(rest, strcspn(rest, "/")),
        .prefix = s3_place_prefix(rest + strcspn(rest, "/")),
        .region = s3_place_prefer(region, mem_strdup("us-east-1")),
        .is_amazon = !*endpoint,
        .ca_file = s3_place_prefer(s3_place_variable("AWS_CA_BUNDLE", NULL),
                                   s3_profile_get(&profile, "ca_bundle")),
        .sse = s3_place_variable("COFRE_S3_SSE", NULL),
        .kms_key = s3_place_variable("COFRE_S3_KMS_KEY", NULL),
    };
    int err = s3_place_check(url, p.bucket, endpoint, p.region, style, why);
    err = err ? err : s3_place_check_encryption(&p, why);
    err = err ? err : s3_place_find_credentials(&p, url, &profile, why);
    if (err == 0) {
        p.base = s3_place_bucket_url(endpoint, p.region, p.bucket,
                                     strcasecmp(style, "host") == 0);
        p.host_base = s3_place_host_base(endpoint, p.bucket, style);
        *ret = p;
    } else {
        s3_place_release(&p);
    }
    free(style);
    free(endpoint);
    s3_profile_release(&profile);
    return err;
}

int64_t s3_place_now(const struct s3_place *p)
{
    return clock_unix_s() + p->clock_offset_s;
}

size_t s3_place_sign(const struct s3_place *p, struct s3_signed rq,
                     char *ret_headers[S3_SIGNED_HEADERS_MAX])
{
    /* Other requests, also for parts, are rejected if they name an encryption.
     */
    const char *query = strchr(rq.target, '?');
    bool creates =
        query ? strcmp(query, "?uploads=") == 0 : strcmp(rq.method, "PUT") == 0;
    rq.key = &p->credentials.key;
    rq.region = p->region;
    rq.unix_s = s3_place_now(p);
    rq.sse = creates && *p->sse ? p->sse : NULL;
    rq.kms_key = creates && *p->kms_key ? p->kms_key : NULL;
    return s3_sign(&rq, ret_headers);
}

/* ---- learning from responses ---- */

static bool s3_place_adapt_region(struct s3_place *p, const char *region)
{
    if (!*region || strcmp(region, p->region) == 0 ||
        !s3_place_is_region(region) ||
        (p->is_amazon && s3_place_needs_endpoint(region))) {
        return false;
    }
    free(p->region);
    p->region = mem_strdup(region);
    if (p->is_amazon) {
        free(p->base);
        p->base = s3_place_bucket_url("", region, p->bucket, false);
    }
    return true;
}

/* A key that was rotated or revoked is replaced once; the next one may be just
 * as wrong. */
static bool s3_place_adapt_key(struct s3_place *p, const char *code)
{
    static const char *const codes[] = {"InvalidAccessKeyId", "InvalidToken",
                                        "InvalidTokenId",
                                        "TokenRefreshRequired", "Unauthorized"};
    bool is_stale = strcmp(code, "ExpiredToken") == 0;
    for (size_t i = 0; i < sizeof codes / sizeof *codes; i++) {
        is_stale |= !p->has_fresh_key && strcmp(code, codes[i]) == 0;
    }
    p->has_fresh_key = is_stale;
    return is_stale && s3_credentials_expire(&p->credentials);
}

bool s3_place_adapt(struct s3_place *p, const struct s3_response *r)
{
    int64_t date_s;
    bool is_redirect = r->status == 301 || r->status == 307;
    if (!is_redirect && r->status != 400 && r->status != 401 &&
        r->status != 403) {
        p->has_fresh_key = false;
        return false;
    }
    /* Servers have different codes for a wrong time, and HEAD has none. */
    if (http_date_parse(r->date, &date_s) &&
        llabs(date_s - s3_place_now(p)) > SKEW_S_MIN) {
        p->clock_offset_s = date_s - clock_unix_s();
        return true;
    }
    const struct s3_error e = s3_error_parse(r->body);
    if ((is_redirect || r->status == 400) &&
        s3_place_adapt_region(p, *r->region ? r->region : e.region)) {
        return true;
    }
    if (*p->host_base && (strcmp(e.code, "SecondLevelDomainForbidden") == 0 ||
                          strcmp(e.code, "PathStyleDomainForbidden") == 0 ||
                          strcmp(e.code, "VirtualHostDomainRequired") == 0)) {
        free(p->base);
        p->base = p->host_base;
        p->host_base = mem_strdup("");
        return true;
    }
    return s3_place_adapt_key(p, e.code);
}
