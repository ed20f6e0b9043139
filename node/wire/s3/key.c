#include "s3/key.h"

#include <jansson.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/mem.h"
#include "s3/xml.h"

enum { ID, SECRET, TOKEN, EXPIRATION, PART_COUNT };
/* Session tokens have about 4 KB, and Amazon names no limit. */
enum { VALUE_MAX = 16 << 10 };

void s3_key_release(struct s3_key *k)
{
    free(k->id);
    free(k->secret);
    free(k->token);
    *k = (struct s3_key){0};
}

/* Error messages refer to each text by its entry in `names`. */
static int s3_key_make(const char *const texts[PART_COUNT],
                       const char *const names[PART_COUNT], struct s3_key *ret,
                       struct buf *why)
{
    struct slice parts[PART_COUNT];
    for (int i = ID; i <= TOKEN; i++) {
        parts[i] = s3_trim(slice_str(texts[i] ? texts[i] : ""));
        /* ID and token are sent in headers. */
        bool is_plain = true;
        for (size_t k = 0; i != SECRET && k < parts[i].size; k++) {
            is_plain &= parts[i].data[k] > ' ' && parts[i].data[k] < 0x7f;
        }
        const char *fault =
            !is_plain
                ? "contains a space, a line break or another invalid character"
            : parts[i].size > VALUE_MAX        ? "is longer than 16 KiB"
            : i != TOKEN && parts[i].size == 0 ? "is missing"
                                               : NULL;
        if (fault) {
            buf_printf(why, "%s %s", names[i], fault);
            return ERR_INVALID;
        }
    }
    char **const fields[] = {&ret->id, &ret->secret, &ret->token};
    for (int i = ID; i <= TOKEN; i++) {
        *fields[i] =
            mem_printf("%.*s", (int)parts[i].size, (const char *)parts[i].data);
    }
    ret->expiration = texts[EXPIRATION] ? s3_time(texts[EXPIRATION]) : 0;
    return 0;
}

static bool s3_key_is_set(const char *text)
{
    return text && s3_trim(slice_str(text)).size;
}

int s3_key_from_variables(struct s3_key *ret, struct buf *why)
{
    static const char *const names[PART_COUNT] = {
        "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"};
    const char *texts[PART_COUNT] = {getenv(names[ID]), getenv(names[SECRET]),
                                     getenv(names[TOKEN])};
    if (s3_key_is_set(texts[ID]) != s3_key_is_set(texts[SECRET])) {
        buf_append_str(
            why,
            "set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or neither");
        return ERR_INVALID;
    }
    return s3_key_is_set(texts[ID]) ? s3_key_make(texts, names, ret, why)
                                    : ERR_NOT_FOUND;
}

int s3_key_from_profile(const struct s3_profile *p, struct s3_key *ret,
                        struct buf *why)
{
    static const char *const names[] = {
        "aws_access_key_id", "aws_secret_access_key", "aws_session_token",
        "x_security_token_expires"};
    /* The tools that write temporary keys do not agree on a name. */
    static const char *const other_names[] = {"aws_expiration", "expiration"};
    char *texts[PART_COUNT];
    for (int i = 0; i < PART_COUNT; i++) {
        texts[i] = s3_profile_get(p, names[i]);
    }
    for (size_t i = 0; i < 2 && !texts[EXPIRATION][0]; i++) {
        free(texts[EXPIRATION]);
        texts[EXPIRATION] = s3_profile_get(p, other_names[i]);
    }
    int err = s3_key_make((const char *const *)texts, names, ret, why);
    for (int i = 0; i < PART_COUNT; i++) {
        free(texts[i]);
    }
    return err;
}

int s3_key_parse_sts(struct slice response, struct s3_key *ret, struct buf *why)
{
    static const char *const names[] = {"AccessKeyId", "SecretAccessKey",
                                        "SessionToken", "Expiration"};
    const char *texts[PART_COUNT];
    struct s3_xml x;
    s3_xml_parse(response, &x);
    for (int i = 0; i < PART_COUNT; i++) {
        texts[i] = x.is_well_formed ? s3_xml_text(x.document, names[i]) : "";
    }
    int err = s3_key_make(texts, names, ret, why);
    s3_xml_release(&x);
    return err;
}

int s3_key_parse_container(struct slice response, struct s3_key *ret,
                           struct buf *why)
{
    static const char *const names[] = {"AccessKeyId", "SecretAccessKey",
                                        "Token", "Expiration"};
    const char *texts[PART_COUNT];
    json_t *json =
        json_loadb((const char *)response.data, response.size, 0, NULL);
    for (int i = 0; i < PART_COUNT; i++) {
        texts[i] = json_string_value(json_object_get(json, names[i]));
    }
    int err = s3_key_make(texts, names, ret, why);
    json_decref(json);
    return err;
}
