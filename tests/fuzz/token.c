/*
 * Authentication tokens. A signed token must be accepted only with a correct
 * signature and valid claims, always for the same user, and must be refused
 * after one letter of its signature has changed. Simple tokens are only
 * compared.
 */
#include "auth/jwt.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "auth/auth.h"
#include "auth/internal.h"
#include "base/text.h"
#include "fuzz.h"

#define SECRET "a secret of more than 32 bytes, as it should be"
enum { NOW = 1800000000, TOKEN_MAX = 1 << 16 };

static struct jwt *key_of_seeds(void)
{
    static struct jwt *jwt;
    if (jwt == NULL) {
        struct buf why = BUF_INIT(1000);
        char path[64];
        int fd = fuzz_file(slice_str(SECRET), path);
        const struct jwt_config c = {"HS256", NULL, path, 300};
        CHECK(jwt_new(&c, &jwt, &why) == 0);
        close(fd);
    }
    return jwt;
}

/* The second check uses the cached result, which must be the same. */
static void check_signed(struct slice token)
{
    struct jwt *jwt = key_of_seeds();
    struct slice user, again;
    uint64_t revision, revision_again;
    int err = jwt_check(jwt, token, NOW, 8, &user, &revision);
    CHECK(err == 0 || err == ERR_BAD_TOKEN);
    if (err) {
        return;
    }
    CHECK(revision <= INT64_MAX);
    struct buf name = BUF_INIT(TOKEN_MAX), changed = BUF_INIT(TOKEN_MAX);
    buf_append_slice(&name, user);
    CHECK(jwt_check(jwt, token, NOW, 8, &again, &revision_again) == 0);
    CHECK(slice_eq(buf_slice(&name), again) && revision == revision_again);
    buf_append_slice(&changed, token);
    uint8_t *dot = memrchr(changed.data, '.', changed.size);
    dot[1] = dot[1] == 'e' ? 'f' : 'e';
    CHECK(jwt_check(jwt, buf_slice(&changed), NOW, 8, &again,
                    &revision_again) == ERR_BAD_TOKEN);
    buf_release(&changed);
    buf_release(&name);
}

static void check_simple(struct slice token)
{
    static struct auth *auth;
    struct auth_caller who = {0};
    static struct buf mine = BUF_INIT(100);
    if (auth == NULL) {
        const struct auth_tokens tokens = {.kind = AUTH_SIMPLE};
        auth = auth_new(&tokens);
        auth_token_add(auth, slice_str("ann"), slice_str("aBcDeFgH"), 7, 1,
                       &mine);
    }
    int err = auth_check_token(auth, token, 2, NOW, &who);
    CHECK(err == (slice_eq(token, buf_slice(&mine)) ||
                          slice_eq_str(token, "aBcDeFgH.6")
                      ? 0
                      : ERR_BAD_TOKEN));
    CHECK(err || slice_eq_str(who.user, "ann"));
}

static void run(struct slice input)
{
    check_signed(input);
    check_simple(input);
}

/* ---- the signature ---- */

static void append_coded(struct buf *to, struct slice bytes)
{
    size_t at = to->size;
    text_base64(to, bytes);
    for (; at < to->size && to->data[at] != '='; at++) {
        uint8_t *c = &to->data[at];
        *c = *c == '+' ? '-' : *c == '/' ? '_' : *c;
    }
    to->size = at;
}

/* Writes the correct signature after the second dot. */
static size_t repair(uint8_t *data, size_t size, size_t room)
{
    uint8_t mac[EVP_MAX_MD_SIZE];
    unsigned mac_size = 0;
    uint8_t *dot = size ? memchr(data, '.', size) : NULL;
    size_t rest = dot ? size - (size_t)(dot + 1 - data) : 0;
    dot = rest ? memchr(dot + 1, '.', rest) : NULL;
    if (dot == NULL) {
        return size;
    }
    size_t text_size = (size_t)(dot - data);
    struct buf token = BUF_INIT(2 * text_size + 100);
    buf_append(&token, data, text_size + 1);
    HMAC(EVP_sha256(), SECRET, sizeof SECRET - 1, data, text_size, mac,
         &mac_size);
    append_coded(&token, slice_of(mac, mac_size));
    if (token.size <= room) {
        memcpy(data, token.data, token.size);
        size = token.size;
    }
    buf_release(&token);
    return size;
}

static void seed(const char *name, const char *header, const char *claims)
{
    struct buf token = BUF_INIT(TOKEN_MAX);
    append_coded(&token, slice_str(header));
    buf_append_byte(&token, '.');
    append_coded(&token, slice_str(claims));
    buf_append_byte(&token, '.');
    CHECK(buf_reserve(&token, 100) == 0);
    token.size = repair(token.data, token.size, token.size + 100);
    fuzz_seed(name, buf_slice(&token));
    buf_release(&token);
}

static void seeds(void)
{
    static const char header[] = "{\"alg\":\"HS256\",\"typ\":\"JWT\"}";
    seed("signed", header,
         "{\"exp\":1800000300,\"revision\":7,\"username\":\"ann\"}");
    seed("not_yet", header,
         "{\"nbf\":1800000300.5,\"username\":\"\\u00e9\",\"revision\":1e3}");
    fuzz_seed("simple", slice_str("aBcDeFgH.7"));
}

const struct fuzz_target fuzz_target = {.run = run,
                                        .seeds = seeds,
                                        .repair = repair,
                                        .edges_per_byte = 2000,
                                        .heap_per_byte = 2000};
