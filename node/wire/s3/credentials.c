#include "s3/credentials.h"

#include <stdlib.h>
#include <sys/param.h>

#include "base/address.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "s3/error.h"
#include "s3/place.h"

enum {
    /* For keys without an expiration, and for files, which may change earlier.
     * STS grants at least 15 minutes. */
    RENEW_S = 600,
    /* A key is renewed this long before it expires, or after half of its
     * lifetime if that is later. */
    MARGIN_S = 300,
    RETRY_S = 30,
    WHY_MAX = 4096,
};

static int64_t s3_clock_s(void)
{
    struct timespec now;
    clock_gettime(CLOCK_BOOTTIME, &now);
    return now.tv_sec;
}

/* ---- sources; ERR_NOT_FOUND: it is not configured ---- */

/* Takes ownership of `token_file`, `role` and `session`. */
static int s3_use_web_identity(struct s3_credentials *c, char *token_file,
                               char *role, char *session,
                               const struct s3_profile *p, const char *sts_url)
{
    c->source = S3_SOURCE_WEB_IDENTITY;
    c->token_file = token_file;
    c->role = role;
    c->session = session;
    char *given = s3_place_variable("AWS_ENDPOINT_URL_STS", "AWS_ENDPOINT_URL");
    char *configured = s3_profile_endpoint(p, "sts");
    c->request.method = "POST";
    c->request.url = mem_strdup(*given        ? given
                                : *configured ? configured
                                              : sts_url);
    c->request.header =
        mem_strdup("Content-Type: application/x-www-form-urlencoded");
    free(given);
    free(configured);
    return *role ? 0 : ERR_INVALID;
}

static int s3_find_web_identity(struct s3_credentials *c,
                                const struct s3_profile *p, const char *sts_url,
                                struct buf *why)
{
    char *file = s3_place_variable("AWS_WEB_IDENTITY_TOKEN_FILE", NULL);
    if (!*file) {
        free(file);
        return ERR_NOT_FOUND;
    }
    int err = s3_use_web_identity(
        c, file, s3_place_variable("AWS_ROLE_ARN", NULL),
        s3_place_variable("AWS_ROLE_SESSION_NAME", NULL), p, sts_url);
    if (err) {
        buf_append_str(why,
                       "AWS_WEB_IDENTITY_TOKEN_FILE requires AWS_ROLE_ARN");
    }
    return err;
}

static bool s3_has_setting(const struct s3_profile *p, const char *setting)
{
    char *text = s3_profile_get(p, setting);
    bool has = *text;
    free(text);
    return has;
}

static int s3_read_profile_key(const struct s3_profile *p, struct s3_key *ret,
                               struct buf *why)
{
    struct buf reason = BUF_INIT(WHY_MAX);
    int err = ERR_INVALID;
    if (p->error) {
        buf_append_str(why, p->error);
    } else if (!s3_profile_exists(p)) {
        buf_printf(why, "%s: profile [%s] not found", p->credentials.path,
                   p->name);
    } else if ((err = s3_key_from_profile(p, ret, &reason)) != 0) {
        buf_printf(why, "%s: %s", p->credentials.path, buf_text(&reason));
    }
    buf_release(&reason);
    return err;
}

static int s3_find_in_profile(struct s3_credentials *c,
                              const struct s3_profile *p, const char *sts_url,
                              struct buf *why)
{
    static const char *const unsupported[] = {"role_arn", "credential_process",
                                              "sso_session", "sso_start_url",
                                              "login_session"};
    if (p->error || (p->is_named && !s3_profile_exists(p)) ||
        s3_has_setting(p, "aws_access_key_id") ||
        s3_has_setting(p, "aws_secret_access_key")) {
        c->source = S3_SOURCE_PROFILE;
        return s3_read_profile_key(p, &c->key, why);
    }
    if (s3_has_setting(p, "web_identity_token_file") &&
        s3_has_setting(p, "role_arn")) {
        return s3_use_web_identity(
            c, s3_profile_get(p, "web_identity_token_file"),
            s3_profile_get(p, "role_arn"),
            s3_profile_get(p, "role_session_name"), p, sts_url);
    }
    for (size_t i = 0; i < sizeof unsupported / sizeof *unsupported; i++) {
        if (s3_has_setting(p, unsupported[i])) {
            buf_printf(why,
                       "the profile [%s] uses %s, which is not supported; set "
                       "the variables printed by `aws configure "
                       "export-credentials --format env`",
                       p->name, unsupported[i]);
            return ERR_INVALID;
        }
    }
    return ERR_NOT_FOUND;
}

/* Without TLS the token may go only to this host, or to the agents of ECS and
 * EKS. */
static bool s3_is_container_url(const char *url)
{
    static const char *const agents[] = {"169.254.170.2", "169.254.170.23",
                                         "fd00:ec2::23"};
    if (strncmp(url, "http://", 7) != 0) {
        return strncmp(url, "https://", 8) == 0;
    }
    const char *at = url + 7 + (url[7] == '[');
    char *host = strndup(at, strcspn(at, url[7] == '[' ? "]" : ":/"));
    bool is_allowed = address_host_is_loopback(host);
    for (size_t i = 0; i < sizeof agents / sizeof *agents; i++) {
        is_allowed |= address_host_equal(host, agents[i]);
    }
    free(host);
    return is_allowed && !memchr(at, '@', strcspn(at, "/"));
}

static int s3_find_container(struct s3_credentials *c, struct buf *why)
{
    char *path =
        s3_place_variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", NULL);
    c->source = S3_SOURCE_CONTAINER;
    c->request.method = "GET";
    c->request.url =
        *path ? mem_printf("http://169.254.170.2/%s", path + (*path == '/'))
              : s3_place_variable("AWS_CONTAINER_CREDENTIALS_FULL_URI", NULL);
    c->request.is_direct = strncmp(c->request.url, "http://", 7) == 0;
    c->token_file =
        s3_place_variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", NULL);
    free(path);
    if (!*c->request.url) {
        return ERR_NOT_FOUND;
    }
    if (!s3_is_container_url(c->request.url)) {
        buf_append_str(
            why, "AWS_CONTAINER_CREDENTIALS_FULL_URI must use https://, unless "
                 "it points to a loopback, ECS or EKS Pod Identity address");
        return ERR_INVALID;
    }
    return 0;
}

/* An expiration in the past, as with a wrong clock, must not cause a renewal
 * for each request. */
static void s3_plan_renewal(struct s3_credentials *c, time_t now,
                            bool has_failed)
{
    int64_t left_s = c->key.expiration - now;
    int64_t wait_s = !c->key.expiration ? RENEW_S
                     : left_s <= 0      ? RETRY_S
                                        : left_s - MIN(MARGIN_S, left_s / 2);
    int64_t most_s = has_failed                       ? RETRY_S
                     : c->source == S3_SOURCE_PROFILE ? RENEW_S
                                                      : wait_s;
    c->renew_s = s3_clock_s() + MIN(wait_s, most_s);
}

int s3_credentials_find(const struct s3_profile *profile, const char *sts_url,
                        struct s3_credentials *ret, struct buf *why)
{
    struct s3_credentials c = {.request.body = BUF_INIT(S3_KEY_BYTES_MAX)};
    int err = s3_key_from_variables(&c.key, why);
    if (err == ERR_NOT_FOUND) {
        err = s3_find_web_identity(&c, profile, sts_url, why);
    }
    if (err == ERR_NOT_FOUND) {
        err = s3_find_in_profile(&c, profile, sts_url, why);
    }
    if (err == ERR_NOT_FOUND) {
        err = s3_find_container(&c, why);
    }
    s3_plan_renewal(&c, clock_unix_s(), false);
    if (err) {
        s3_credentials_release(&c);
    }
    *ret = c;
    return err;
}

void s3_credentials_release(struct s3_credentials *c)
{
    s3_key_release(&c->key);
    free(c->token_file);
    free(c->role);
    free(c->session);
    free(c->request.url);
    free(c->request.header);
    buf_release(&c->request.body);
    *c = (struct s3_credentials){0};
}

/* ---- renewal ---- */

/* `key` NULL: the renewal has failed, and the old key is used until the store
 * rejects it. Releases `reason`. */
static int s3_end_renewal(struct s3_credentials *c, time_t now,
                          const struct s3_key *key, struct buf *reason,
                          struct buf *why)
{
    if (key) {
        s3_key_release(&c->key);
        c->key = *key;
    }
    s3_plan_renewal(c, now, !key);
    if (!c->key.id) {
        buf_append_slice(why, buf_slice(reason));
    }
    buf_release(reason);
    return c->key.id ? 0 : ERR_DENIED;
}

/* The caller frees the token. NULL: `why` has the reason. */
static char *s3_read_token(const struct s3_credentials *c, struct buf *why)
{
    const char *variable = c->source == S3_SOURCE_CONTAINER
                               ? "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"
                               : "AWS_WEB_IDENTITY_TOKEN_FILE";
    if (!*c->token_file) {
        return s3_place_variable("AWS_CONTAINER_AUTHORIZATION_TOKEN", NULL);
    }
    struct buf text = BUF_INIT(S3_KEY_BYTES_MAX / 4);
    int number = file_read(c->token_file, &text);
    if (number) {
        buf_printf(why, "%s=%s: %s", variable, c->token_file, strerror(number));
    }
    text_drop_byte_order_mark(&text);
    struct slice trimmed = s3_trim(buf_slice(&text));
    char *token =
        number ? NULL
               : mem_printf("%.*s", (int)trimmed.size,
                            trimmed.size ? (const char *)trimmed.data : "");
    buf_release(&text);
    return token;
}

static int s3_prepare_request(struct s3_credentials *c, struct buf *why)
{
    struct buf *form = &c->request.body;
    char *token = s3_read_token(c, why);
    int err = token ? 0 : ERR_INVALID;
    if (token && c->source == S3_SOURCE_WEB_IDENTITY) {
        buf_reset(form, 0);
        buf_append_str(
            form,
            "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn=");
        s3_append_encoded(form, c->role, false);
        buf_append_str(form, "&RoleSessionName=");
        s3_append_encoded(form, *c->session ? c->session : "cofre", false);
        buf_append_str(form, "&WebIdentityToken=");
        s3_append_encoded(form, token, false);
    } else if (token && strpbrk(token, "\r\n")) {
        buf_append_str(
            why, "the container's authorization token contains a line break");
        err = ERR_INVALID;
    } else if (token) {
        free(c->request.header);
        c->request.header =
            *token ? mem_printf("Authorization: %s", token) : NULL;
    }
    free(token);
    return err;
}

int s3_credentials_renew(struct s3_credentials *c, time_t now, struct buf *why)
{
    struct buf reason = BUF_INIT(WHY_MAX);
    if (c->source == S3_SOURCE_VARIABLES ||
        (c->key.id && s3_clock_s() < c->renew_s)) {
        return 0;
    }
    if (c->source == S3_SOURCE_PROFILE) {
        struct s3_profile p;
        struct s3_key key;
        s3_profile_read(&p);
        int err = s3_read_profile_key(&p, &key, &reason);
        s3_profile_release(&p);
        return s3_end_renewal(c, now, err ? NULL : &key, &reason, why);
    }
    return s3_prepare_request(c, &reason) == 0
               ? ERR_AGAIN
               : s3_end_renewal(c, now, NULL, &reason, why);
}

int s3_credentials_take(struct s3_credentials *c, time_t now, int status,
                        struct slice body, struct buf *why)
{
    struct buf reason = BUF_INIT(WHY_MAX);
    bool is_container = c->source == S3_SOURCE_CONTAINER;
    struct s3_key key;
    int err = ERR_DENIED;
    if (is_container) {
        buf_append_str(&reason,
                       "cannot get credentials from the container's credential "
                       "provider (EKS Pod Identity or ECS): ");
    } else {
        buf_printf(&reason,
                   "cannot get credentials for the role %s: ", c->role);
    }
    if (status == 200) {
        err = is_container ? s3_key_parse_container(body, &key, &reason)
                           : s3_key_parse_sts(body, &key, &reason);
    } else if (status == 0) {
        buf_append_slice(&reason, body);
    } else {
        const struct s3_error e = s3_error_parse(body);
        s3_error_append(&reason, status, &e);
        s3_error_append_sts_remedy(&reason, &e);
        if (is_container && body.size) { /* plain text, or JSON */
            body.size = MIN(body.size, sizeof e.message / 4);
            text_quote(&reason, s3_trim(body));
        }
    }
    return s3_end_renewal(c, now, err ? NULL : &key, &reason, why);
}

bool s3_credentials_expire(struct s3_credentials *c)
{
    if (c->source != S3_SOURCE_VARIABLES) {
        s3_key_release(&c->key);
    }
    return c->source != S3_SOURCE_VARIABLES;
}
