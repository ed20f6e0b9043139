#include "base/s3_place.h"

#include <ctype.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/err.h"
#include "base/mem.h"
#include "base/s3_xml.h"

enum {
    SETTING_MAX = 1024,
    /* A larger difference of the clocks may be why a request is refused. Amazon
       allows 15 minutes, other servers 5. */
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

/* Returns the URL to use if the server turns out to accept the bucket only in
 * the host name; "": an address cannot have it there, or the style is chosen.
 */
static char *s3_place_host_base(const char *endpoint, const char *bucket,
                                const char *style)
{
    const char *host = strstr(endpoint, "://");
    size_t size = host ? strcspn(host + 3, ":/") : 0;
    bool is_address =
        size == 0 || host[3] == '[' || strspn(host + 3, "0123456789.") == size;
    return is_address || *style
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

static int s3_place_check(const char *url, const char *bucket,
                          const char *endpoint, const char *region,
                          const char *style, struct buf *why)
{
    const char *host = strstr(url, "://"), *at = strchr(url, '@');
    if (host && at && memchr(host + 1, ':', strcspn(host + 3, "/") + 2)) {
        buf_append_str(why, "the URL of a bucket has no keys: set "
                            "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");
    } else if (strncasecmp(url, "s3://", 5) != 0 || !*bucket ||
               strlen(url) > SETTING_MAX) {
        buf_printf(why, "\"%s\": write s3://bucket or s3://bucket/prefix", url);
    } else if (!*endpoint && strspn(bucket, "abcdefghijklmnopqrstuvwxyz"
                                            "0123456789.-") != strlen(bucket)) {
        buf_printf(why,
                   "\"%s\" is no bucket of Amazon's: their names have small "
                   "letters, digits, dots and hyphens",
                   bucket);
    } else if (*endpoint && strncmp(endpoint, "http://", 7) != 0 &&
               strncmp(endpoint, "https://", 8) != 0) {
        buf_printf(why,
                   "AWS_ENDPOINT_URL is \"%s\": it begins with https:// or "
                   "http://",
                   endpoint);
    } else if (*style && strcasecmp(style, "path") != 0 &&
               strcasecmp(style, "host") != 0) {
        buf_printf(why,
                   "COFRE_S3_STYLE is \"%s\": path puts the bucket behind the "
                   "store's name, host in front of it",
                   style);
    } else if (!s3_place_is_plain(endpoint)) {
        buf_printf(why, "AWS_ENDPOINT_URL is no URL");
    } else if (strspn(region, "abcdefghijklmnopqrstuvwxyz"
                              "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
                              "0123456789-_") != strlen(region)) {
        buf_printf(why, "AWS_REGION is \"%s\", which is no region", region);
    } else if (!*endpoint && s3_place_needs_endpoint(region)) {
        buf_printf(why,
                   "the region %s has a domain of its own: set "
                   "AWS_ENDPOINT_URL to its S3 endpoint",
                   region);
    } else {
        return 0;
    }
    return ERR_INVALID;
}

void s3_place_release(struct s3_place *p)
{
    char *const all[] = {p->base, p->host_base, p->prefix, p->region,
                         p->ca_file};
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        free(all[i]);
    }
    s3_credentials_release(&p->credentials);
    *p = (struct s3_place){0};
}

int s3_place_read(const char *url, struct s3_place *ret, struct buf *why)
{
    const char *rest = strlen(url) > 5 ? url + 5 : "";
    char *bucket = strndup(rest, strcspn(rest, "/"));
    char *endpoint =
        s3_place_variable("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL");
    char *region = s3_place_variable("AWS_REGION", "AWS_DEFAULT_REGION");
    char *style = s3_place_variable("COFRE_S3_STYLE", NULL);
    const char *at = *region ? region : "us-east-1";
    struct s3_place p = {
        .prefix = s3_place_prefix(rest + strlen(bucket)),
        .region = mem_strdup(at),
        .ca_file = s3_place_variable("AWS_CA_BUNDLE", NULL),
    };
    int err = s3_place_check(url, bucket, endpoint, at, style, why);
    err =
        err ? err
            : s3_credentials_find(at, s3_place_domain(at), &p.credentials, why);
    if (err == ERR_NOT_FOUND) {
        buf_printf(why,
                   "%s: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or "
                   "AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN, or write "
                   "~/.aws/credentials",
                   url);
        err = ERR_INVALID;
    }
    if (err == 0) {
        p.base = s3_place_bucket_url(endpoint, at, bucket,
                                     strcasecmp(style, "host") == 0);
        p.host_base = s3_place_host_base(endpoint, bucket, style);
        *ret = p;
    } else {
        s3_place_release(&p);
    }
    free(style);
    free(bucket);
    free(endpoint);
    free(region);
    return err;
}

int64_t s3_place_now(const struct s3_place *p)
{
    return time(NULL) + p->clock_offset_s;
}

bool s3_place_adapt(struct s3_place *p, int status, struct slice body,
                    const char *date)
{
    struct tm tm = {0};
    if (status != 400 && status != 401 && status != 403) {
        return false;
    }
    /* Servers have different codes for a wrong time, and HEAD has none. */
    if (strptime(date, "%a, %d %b %Y %H:%M:%S", &tm) &&
        llabs(timegm(&tm) - s3_place_now(p)) > SKEW_S_MIN) {
        p->clock_offset_s = timegm(&tm) - time(NULL);
        return true;
    }
    struct slice code = s3_element(body, "Code");
    if (*p->host_base && (slice_eq_str(code, "SecondLevelDomainForbidden") ||
                          slice_eq_str(code, "PathStyleDomainForbidden"))) {
        free(p->base);
        p->base = p->host_base;
        p->host_base = mem_strdup("");
        return true;
    }
    return slice_eq_str(code, "ExpiredToken") &&
           s3_credentials_expire(&p->credentials);
}
