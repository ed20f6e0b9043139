/* Encodes, decodes and verifies signed tokens, and caches verified ones. */
#include "auth/jwt.h"

#include <jansson.h>
#include <math.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "auth/jwt_key.h"
#include "base/err.h"
#include "base/list.h"
#include "base/mem.h"
#include "base/table.h"
#include "base/text.h"

enum { TOKEN_SIZE_MAX = 64 << 10, CACHE_TOKENS_MAX = 4096 };

struct jwt {
    atomic_int refs;
    struct jwt_key *key;
    uint64_t ttl_s;
    struct table cache;
    struct list cache_order; /* the same, least recently used first */
};

/* A token with a valid signature. `text` is the token, followed by the user's
 * name. */
struct cached_token {
    struct table_link link;
    struct list order;
    uint64_t revision;
    bool is_provisional;
    double begins_s; /* the claim nbf, Unix time; 0: none */
    double ends_s;   /* the claim exp, Unix time; 0: none */
    size_t token_size;
    size_t user_size;
    uint8_t text[];
};

int jwt_new(const struct jwt_config *config, struct jwt **ret_jwt,
            struct buf *why)
{
    struct jwt_key *key;
    int err = jwt_key_new(config, &key, why);
    if (err) {
        return err;
    }
    struct jwt *j = mem_zalloc(sizeof *j);
    *j = (struct jwt){.refs = 1, .key = key, .ttl_s = config->ttl_s};
    list_init(&j->cache_order);
    *ret_jwt = j;
    return 0;
}

static void auth_jwt_cache_remove(struct jwt *j, struct cached_token *k)
{
    table_remove(&j->cache, &k->link);
    list_remove(&k->order);
    free(k);
}

struct jwt *jwt_ref(struct jwt *j)
{
    atomic_fetch_add(&j->refs, 1);
    return j;
}

void jwt_unref(struct jwt *j)
{
    if (j && atomic_fetch_sub(&j->refs, 1) == 1) {
        list_each(it, next, &j->cache_order)
        {
            auth_jwt_cache_remove(j,
                                  container_of(it, struct cached_token, order));
        }
        table_release(&j->cache);
        jwt_key_free(j->key);
        free(j);
    }
}

/* ---- base64url without padding (RFC 7515 section 2) ---- */

static void append_coded(struct buf *to, struct slice bytes)
{
    size_t at = to->size;
    text_base64(to, bytes);
    for (; at < to->size; at++) {
        uint8_t *c = &to->data[at];
        if (*c == '=') {
            to->size = at;
            break;
        }
        *c = *c == '+' ? '-' : *c == '/' ? '_' : *c;
    }
}

static int auth_jwt_decode(struct slice text, struct buf *ret_bytes)
{
    for (size_t i = 0; i < text.size; i++) {
        if (strchr("+/=", text.data[i])) {
            return ERR_INVALID;
        }
    }
    return text_parse_base64(text, ret_bytes);
}

/* ---- signing ---- */

int jwt_sign(const struct jwt *j, struct slice user, uint64_t revision,
             bool is_provisional, uint64_t now_s, struct buf *ret_token)
{
    struct buf part = BUF_INIT(TOKEN_SIZE_MAX);
    size_t start = ret_token->size;
    buf_printf(&part, "{\"alg\":\"%s\",\"typ\":\"JWT\"}",
               jwt_key_method(j->key));
    append_coded(ret_token, buf_slice(&part));
    part.size = 0;
    buf_printf(&part, "{\"exp\":%llu,\"revision\":%llu,\"username\":",
               (unsigned long long)(now_s + j->ttl_s),
               (unsigned long long)revision);
    text_json_string(&part, user);
    buf_append_str(&part, is_provisional ? ",\"provisional\":true}" : "}");
    buf_append_byte(ret_token, '.');
    append_coded(ret_token, buf_slice(&part));
    part.size = 0;
    int err = jwt_key_sign(
        j->key, slice_of(ret_token->data + start, ret_token->size - start),
        &part);
    if (err == 0) {
        buf_append_byte(ret_token, '.');
        append_coded(ret_token, buf_slice(&part));
    }
    buf_release(&part);
    return err;
}

/* ---- verifying ---- */

/* Splits HEADER.CLAIMS.SIGNATURE. */
static bool auth_jwt_split(struct slice token, struct slice ret_parts[3])
{
    for (int i = 0; i < 3; i++) {
        const uint8_t *dot =
            token.size ? memchr(token.data, '.', token.size) : NULL;
        if ((dot == NULL) != (i == 2)) {
            return false;
        }
        size_t size = dot ? (size_t)(dot - token.data) : token.size;
        ret_parts[i] = slice_of(token.data, size);
        token = dot ? slice_from(token, size + 1) : token;
    }
    return true;
}

/* The UTF-16 code unit of an escape \uXXXX; -1: `s` does not begin with one. */
static int32_t escaped_unit(struct slice s)
{
    char digits[5] = {0};
    if (s.size < 6 || s.data[0] != '\\' || s.data[1] != 'u') {
        return -1;
    }
    memcpy(digits, s.data + 2, 4);
    return strspn(digits, "0123456789abcdefABCDEF") == 4
               ? (int32_t)strtol(digits, NULL, 16)
               : -1;
}

/* The size of the escape at the beginning of `s`; a surrogate pair counts as
 * one. *ret_is_half: it is a surrogate without its other half. */
static size_t escape_size(struct slice s, bool *ret_is_half)
{
    int32_t unit = escaped_unit(s);
    bool is_high = unit >= 0xd800 && unit < 0xdc00;
    int32_t next = is_high ? escaped_unit(slice_from(s, 6)) : -1;
    bool is_pair = next >= 0xdc00 && next < 0xe000;
    *ret_is_half = unit >= 0xd800 && unit < 0xe000 && !is_pair;
    return is_pair ? 12 : unit >= 0 ? 6 : s.size > 1 ? 2 : 1;
}

/* Replaces invalid Unicode by U+FFFD, as Go does. Otherwise jansson would
 * reject the whole object, even if only an unused claim is invalid. */
static void replace_bad_unicode(struct slice json, struct buf *to)
{
    while (json.size) {
        size_t size = 1;
        bool is_bad = false;
        if (json.data[0] == '\\') {
            size = escape_size(json, &is_bad);
        } else {
            is_bad = text_utf8_decode(json, &size) < 0;
        }
        if (is_bad) {
            buf_append_str(to, "\xef\xbf\xbd");
        } else {
            buf_append(to, json.data, size);
        }
        json = slice_from(json, size);
    }
}

static json_t *read_json(struct slice part)
{
    struct buf text = BUF_INIT(TOKEN_SIZE_MAX);
    struct buf valid = BUF_INIT(3 * TOKEN_SIZE_MAX);
    json_t *o = NULL;
    if (auth_jwt_decode(part, &text) == 0 && text.size) {
        replace_bad_unicode(buf_slice(&text), &valid);
        /* Integers may have more than 64 bits, so they are read as reals. */
        o = json_loadb((const char *)valid.data, valid.size,
                       JSON_ALLOW_NUL | JSON_DECODE_INT_AS_REAL, NULL);
    }
    buf_release(&text);
    buf_release(&valid);
    if (!json_is_object(o)) {
        json_decref(o);
        return NULL;
    }
    return o;
}

/* Verifies the signature. The algorithm is the configured one; a token whose
 * header has another one is rejected (RFC 8725 section 3.1). */
static bool is_signed(const struct jwt *j, struct slice token,
                      const struct slice parts[3])
{
    struct buf signature = BUF_INIT(TOKEN_SIZE_MAX);
    json_t *header = read_json(parts[0]);
    const char *method = json_string_value(json_object_get(header, "alg"));
    struct slice text = slice_of(token.data, parts[0].size + 1 + parts[1].size);
    bool is_good = method && strcmp(method, jwt_key_method(j->key)) == 0 &&
                   auth_jwt_decode(parts[2], &signature) == 0 &&
                   jwt_key_verify(j->key, text, buf_slice(&signature));
    json_decref(header);
    buf_release(&signature);
    return is_good;
}

/* Reads an optional time. False: it is present but not a number. */
static bool auth_jwt_read_time(json_t *claims, const char *name, double *ret_s)
{
    const json_t *v = json_object_get(claims, name);
    *ret_s = json_number_value(v);
    return v == NULL || json_is_number(v);
}

static struct cached_token *read_claims(struct slice part, struct slice token)
{
    json_t *claims = read_json(part);
    const json_t *user = json_object_get(claims, "username");
    const json_t *number = json_object_get(claims, "revision");
    double revision = json_number_value(number), begins_s, ends_s;
    struct cached_token *k = NULL;
    if (auth_jwt_read_time(claims, "nbf", &begins_s) &&
        auth_jwt_read_time(claims, "exp", &ends_s) && json_is_string(user) &&
        json_is_number(number) && revision >= 0 && revision < 0x1p63) {
        size_t user_size = json_string_length(user);
        k = mem_alloc(sizeof *k + token.size + user_size);
        *k = (struct cached_token){.revision = (uint64_t)revision,
                                   .is_provisional = json_is_true(
                                       json_object_get(claims, "provisional")),
                                   .begins_s = begins_s,
                                   .ends_s = ends_s,
                                   .token_size = token.size,
                                   .user_size = user_size};
        memcpy(k->text, token.data, token.size);
        memcpy(k->text + token.size, json_string_value(user), user_size);
    }
    json_decref(claims);
    return k;
}

static struct cached_token *auth_jwt_cache_find(const struct jwt *j,
                                                struct slice token)
{
    struct table_link *it = table_find(&j->cache, table_hash(token));
    for (; it; it = table_next(it)) {
        struct cached_token *k = container_of(it, struct cached_token, link);
        if (slice_eq(slice_of(k->text, k->token_size), token)) {
            return k;
        }
    }
    return NULL;
}

static struct cached_token *auth_jwt_verify(struct jwt *j, struct slice token)
{
    struct slice parts[3];
    struct cached_token *k = token.size <= TOKEN_SIZE_MAX &&
                                     auth_jwt_split(token, parts) &&
                                     is_signed(j, token, parts)
                                 ? read_claims(parts[1], token)
                                 : NULL;
    if (k) {
        table_add(&j->cache, &k->link, table_hash(token));
        list_append(&j->cache_order, &k->order);
    }
    if (j->cache.count > CACHE_TOKENS_MAX) {
        auth_jwt_cache_remove(
            j, container_of(j->cache_order.next, struct cached_token, order));
    }
    return k;
}

int jwt_check(struct jwt *j, struct slice token, uint64_t now_s,
              uint64_t auth_revision, struct slice *ret_user,
              uint64_t *ret_revision)
{
    struct cached_token *k = auth_jwt_cache_find(j, token);
    k = k ? k : auth_jwt_verify(j, token);
    if (k == NULL) {
        return ERR_BAD_TOKEN;
    }
    double now = (double)now_s;
    if ((k->ends_s != 0 && now >= trunc(k->ends_s)) ||
        now < trunc(k->begins_s) ||
        (k->is_provisional && k->revision < auth_revision)) {
        auth_jwt_cache_remove(j, k);
        return ERR_BAD_TOKEN;
    }
    list_remove(&k->order);
    list_append(&j->cache_order, &k->order);
    *ret_user = slice_of(k->text + k->token_size, k->user_size);
    *ret_revision = k->revision;
    return 0;
}
