#include "base/s3_credentials.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <strings.h>
#include <time.h>
#include <unistd.h>

#include "base/err.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/s3_place.h"
#include "base/s3_xml.h"
#include "base/text.h"

enum {
    /* STS grants at least 15 minutes. A fixed interval needs no agreement of
       the clocks. */
    RENEW_S = 600,
    RETRY_S = 30,
    FILE_MAX = 1 << 20,
    /* Session tokens have about 4 KB, and Amazon names no limit. */
    VALUE_MAX = 16 << 10,
};

static int64_t s3_clock_s(void)
{
    struct timespec now;
    clock_gettime(CLOCK_BOOTTIME, &now);
    return now.tv_sec;
}

static struct slice s3_trim(struct slice s)
{
    while (s.size && isspace(s.data[0])) {
        s = slice_from(s, 1);
    }
    while (s.size && isspace(s.data[s.size - 1])) {
        s.size--;
    }
    return s;
}

/* ---- keys ---- */

void s3_key_release(struct s3_key *k)
{
    free(k->id);
    free(k->secret);
    free(k->token);
    *k = (struct s3_key){0};
}

/* `parts` are id, secret and token; `names` are theirs, for messages. */
static int s3_key_make(const struct slice parts[3], const char *const names[3],
                       struct s3_key *ret, struct buf *why)
{
    char *texts[3];
    for (int i = 0; i < 3; i++) {
        /* Id and token are sent in headers. */
        bool is_plain = true;
        for (size_t k = 0; i != 1 && k < parts[i].size; k++) {
            is_plain &= parts[i].data[k] > ' ' && parts[i].data[k] < 0x7f;
        }
        const char *fault = !is_plain ? "has a blank or a line end in it"
                            : parts[i].size > VALUE_MAX
                                ? "is longer than 16 KiB"
                            : i < 2 && parts[i].size == 0 ? "is missing"
                                                          : NULL;
        if (fault) {
            buf_printf(why, "%s %s", names[i], fault);
            return ERR_INVALID;
        }
    }
    for (int i = 0; i < 3; i++) {
        texts[i] = mem_printf("%.*s", (int)parts[i].size,
                              parts[i].size ? (const char *)parts[i].data : "");
    }
    *ret = (struct s3_key){texts[0], texts[1], texts[2]};
    return 0;
}

/* Takes the next line from `rest`, without white space around it and without a
 * comment, which begins a line or follows a blank. */
static struct slice s3_take_line(struct slice *rest)
{
    const uint8_t *end = memchr(rest->data, '\n', rest->size);
    struct slice line =
        slice_of(rest->data, end ? (size_t)(end - rest->data) : rest->size);
    *rest = slice_from(*rest, line.size + (end != NULL));
    for (size_t i = 0; i < line.size; i++) {
        if ((line.data[i] == '#' || line.data[i] == ';') &&
            (i == 0 || isspace(line.data[i - 1]))) {
            line.size = i;
        }
    }
    return s3_trim(line);
}

int s3_key_parse_profile(struct slice text, const char *profile,
                         struct s3_key *ret, struct buf *why)
{
    static const char *const names[] = {
        "aws_access_key_id", "aws_secret_access_key", "aws_session_token"};
    struct buf plain = BUF_INIT(FILE_MAX);
    struct slice parts[3] = {{0}};
    bool is_inside = false, is_found = false;
    buf_append_slice(&plain, text);
    text_drop_byte_order_mark(&plain);
    for (struct slice rest = buf_slice(&plain); rest.size;) {
        struct slice line = s3_take_line(&rest);
        const uint8_t *sign =
            line.size ? memchr(line.data, '=', line.size) : NULL;
        if (line.size > 1 && line.data[0] == '[' &&
            line.data[line.size - 1] == ']') {
            is_inside = slice_eq_str(
                s3_trim(slice_of(line.data + 1, line.size - 2)), profile);
            is_found |= is_inside;
        } else if (is_inside && sign) {
            size_t at = (size_t)(sign - line.data);
            struct slice name = s3_trim(slice_of(line.data, at));
            struct slice value = s3_trim(slice_from(line, at + 1));
            if (value.size > 1 &&
                (value.data[0] == '"' || value.data[0] == '\'') &&
                value.data[value.size - 1] == value.data[0]) {
                value = slice_of(value.data + 1, value.size - 2);
            }
            for (int i = 0; i < 3; i++) {
                if (name.size == strlen(names[i]) &&
                    strncasecmp((const char *)name.data, names[i], name.size) ==
                        0) {
                    parts[i] = value;
                }
            }
        }
    }
    if (!is_found) {
        buf_printf(why, "there is no profile [%s]", profile);
    }
    int err = is_found ? s3_key_make(parts, names, ret, why) : ERR_INVALID;
    buf_release(&plain);
    return err;
}

int s3_key_parse_sts(struct slice response, struct s3_key *ret, struct buf *why)
{
    static const char *const names[] = {"AccessKeyId", "SecretAccessKey",
                                        "SessionToken"};
    char *texts[3];
    struct slice parts[3];
    for (int i = 0; i < 3; i++) {
        texts[i] = s3_plain_text(s3_element(response, names[i]));
        parts[i] = s3_trim(slice_str(texts[i]));
    }
    int err = s3_key_make(parts, names, ret, why);
    for (int i = 0; i < 3; i++) {
        free(texts[i]);
    }
    return err;
}

/* ---- sources ---- */

static int s3_read_file(const char *path, struct buf *text, struct buf *why)
{
    int number = file_read(path, text);
    if (number) {
        buf_append_str(why, strerror(number));
    }
    return number ? ERR_INVALID : 0;
}

static int s3_read_profile(struct s3_credentials *c, struct buf *why)
{
    struct buf text = BUF_INIT(FILE_MAX), reason = BUF_INIT(2048);
    struct s3_key key;
    int err = s3_read_file(c->file, &text, &reason);
    err =
        err ? err
            : s3_key_parse_profile(buf_slice(&text), c->profile, &key, &reason);
    if (err) {
        buf_printf(why, "%s: %s", c->file, buf_text(&reason));
    } else {
        s3_key_release(&c->key);
        c->key = key;
    }
    buf_release(&text);
    buf_release(&reason);
    return err;
}

/* NULL: the variables are not set. */
static char *s3_optional_variable(const char *name, const char *other)
{
    char *text = s3_place_variable(name, other);
    if (*text == 0) {
        free(text);
        return NULL;
    }
    return text;
}

static int s3_find_in_variables(struct s3_credentials *c, struct buf *why)
{
    static const char *const names[] = {
        "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"};
    struct slice parts[3];
    for (int i = 0; i < 3; i++) {
        const char *text = getenv(names[i]);
        parts[i] = s3_trim(slice_str(text ? text : ""));
    }
    if (!parts[0].size != !parts[1].size) {
        buf_append_str(
            why, "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or neither");
        return ERR_INVALID;
    }
    return parts[0].size ? s3_key_make(parts, names, &c->key, why)
                         : ERR_NOT_FOUND;
}

static int s3_find_web_identity(struct s3_credentials *c, const char *region,
                                const char *domain, struct buf *why)
{
    if (!(c->file =
              s3_optional_variable("AWS_WEB_IDENTITY_TOKEN_FILE", NULL))) {
        return ERR_NOT_FOUND;
    }
    c->role = s3_optional_variable("AWS_ROLE_ARN", NULL);
    c->session = s3_optional_variable("AWS_ROLE_SESSION_NAME", NULL);
    c->sts_url =
        s3_optional_variable("AWS_ENDPOINT_URL_STS", "AWS_ENDPOINT_URL");
    if (!c->sts_url) {
        c->sts_url = mem_printf("https://sts.%s.%s/", region, domain);
    }
    if (!c->role) {
        buf_append_str(why, "AWS_WEB_IDENTITY_TOKEN_FILE needs AWS_ROLE_ARN");
    }
    return c->role ? 0 : ERR_INVALID;
}

static int s3_find_profile(struct s3_credentials *c, struct buf *why)
{
    const char *home = getenv("HOME");
    c->profile = s3_optional_variable("AWS_PROFILE", NULL);
    c->file = s3_optional_variable("AWS_SHARED_CREDENTIALS_FILE", NULL);
    bool is_named = c->profile || c->file;
    c->profile = c->profile ? c->profile : mem_strdup("default");
    c->file =
        c->file ? c->file : mem_printf("%s/.aws/credentials", home ? home : "");
    c->renew_s = s3_clock_s() + RENEW_S;
    return is_named || access(c->file, F_OK) == 0 ? s3_read_profile(c, why)
                                                  : ERR_NOT_FOUND;
}

int s3_credentials_find(const char *region, const char *domain,
                        struct s3_credentials *ret, struct buf *why)
{
    struct s3_credentials c = {0};
    int err = s3_find_in_variables(&c, why);
    err = err == ERR_NOT_FOUND ? s3_find_web_identity(&c, region, domain, why)
                               : err;
    err = err == ERR_NOT_FOUND ? s3_find_profile(&c, why) : err;
    if (err) {
        s3_credentials_release(&c);
    }
    *ret = c;
    return err;
}

void s3_credentials_release(struct s3_credentials *c)
{
    s3_key_release(&c->key);
    free(c->file);
    free(c->profile);
    free(c->role);
    free(c->session);
    free(c->sts_url);
    *c = (struct s3_credentials){0};
}

/* ---- renewal ---- */

/* After a failure the old key is used until the store refuses it. Releases
 * `reason`. */
static int s3_end_renewal(struct s3_credentials *c, int err, struct buf *reason,
                          struct buf *why)
{
    c->renew_s = s3_clock_s() + (err ? RETRY_S : RENEW_S);
    if (!c->key.id) {
        buf_append_slice(why, buf_slice(reason));
    }
    buf_release(reason);
    return c->key.id ? 0 : ERR_DENIED;
}

int s3_credentials_renew(struct s3_credentials *c, struct buf *form,
                         struct buf *why)
{
    struct buf reason = BUF_INIT(4096), token = BUF_INIT(S3_STS_BYTES_MAX / 4);
    if (!c->file || (c->key.id && s3_clock_s() < c->renew_s)) {
        return 0;
    }
    if (c->profile) {
        return s3_end_renewal(c, s3_read_profile(c, &reason), &reason, why);
    }
    buf_printf(&reason, "AWS_WEB_IDENTITY_TOKEN_FILE=%s: ", c->file);
    int err = s3_read_file(c->file, &token, &reason);
    if (err) {
        buf_release(&token);
        return s3_end_renewal(c, err, &reason, why);
    }
    text_drop_byte_order_mark(&token);
    struct slice trimmed = s3_trim(buf_slice(&token));
    char *text = mem_printf("%.*s", (int)trimmed.size,
                            trimmed.size ? (const char *)trimmed.data : "");
    buf_append_str(
        form, "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn=");
    s3_append_encoded(form, c->role, false);
    buf_append_str(form, "&RoleSessionName=");
    s3_append_encoded(form, c->session ? c->session : "cofre", false);
    buf_append_str(form, "&WebIdentityToken=");
    s3_append_encoded(form, text, false);
    free(text);
    buf_release(&token);
    buf_release(&reason);
    return 0;
}

int s3_credentials_take(struct s3_credentials *c, int status, struct slice body,
                        struct buf *why)
{
    struct buf reason = BUF_INIT(4096);
    struct s3_key key;
    int err = ERR_DENIED;
    buf_printf(&reason, "no key for the role %s: ", c->role);
    if (status == 200) {
        err = s3_key_parse_sts(body, &key, &reason);
    } else if (status == 0) {
        buf_append_slice(&reason, body);
    } else {
        s3_append_error(&reason, status, body);
    }
    if (!err) {
        s3_key_release(&c->key);
        c->key = key;
    }
    return s3_end_renewal(c, err, &reason, why);
}

bool s3_credentials_expire(struct s3_credentials *c)
{
    if (c->file) {
        s3_key_release(&c->key);
    }
    return c->file != NULL;
}
