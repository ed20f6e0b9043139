/* Verification of signed tokens, and parsing of --auth-token. */
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/pem.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "../test.h"
#include "auth/auth.h"
#include "auth/jwt.h"
#include "base/err.h"
#include "base/rng.h"
#include "base/text.h"

enum { NOW = 1800000000, HOUR = 3600 };

static void write_file(const char *name, const char *text)
{
    FILE *f = fopen(name, "w");
    assert_non_null(f);
    fputs(text, f);
    fclose(f);
}

/* Writes NAME.key and NAME.pub. */
static void write_pair(const char *name, EVP_PKEY *key)
{
    char path[64];
    assert_non_null(key);
    snprintf(path, sizeof path, "%s.key", name);
    FILE *f = fopen(path, "w");
    assert_int_equal(PEM_write_PrivateKey(f, key, NULL, NULL, 0, NULL, NULL),
                     1);
    fclose(f);
    snprintf(path, sizeof path, "%s.pub", name);
    f = fopen(path, "w");
    assert_int_equal(PEM_write_PUBKEY(f, key), 1);
    fclose(f);
    EVP_PKEY_free(key);
}

static int make_files(void **state)
{
    write_file("secret", "a secret of more than 32 bytes, as it should be");
    write_file("other", "another secret of more than 32 bytes, too......");
    write_pair("rsa", EVP_RSA_gen(2048));
    write_pair("ec", EVP_EC_gen("P-256"));
    write_pair("ed", EVP_PKEY_Q_keygen(NULL, NULL, "ED25519"));
    return 0;
}

static struct jwt *open_key(const char *method, const char *public_file,
                            const char *private_file)
{
    struct buf why = BUF_INIT(1000);
    struct jwt *j = NULL;
    const struct jwt_config c = {method, public_file, private_file, 300};
    if (jwt_new(&c, &j, &why)) {
        fail_msg("%s: %.*s", method, (int)why.size, (const char *)why.data);
    }
    buf_release(&why);
    return j;
}

static int check(struct jwt *j, struct slice token, uint64_t now_s)
{
    struct slice user;
    uint64_t revision;
    int err = jwt_check(j, token, now_s, 8, &user, &revision);
    if (err == 0) {
        assert_int_equal(revision, 7);
        assert_true(slice_eq_str(user, "Jos\xc3\xa9 \"root\""));
    }
    return err;
}

static struct buf token_of(const struct jwt *j)
{
    struct buf t = BUF_INIT(1 << 16);
    assert_int_equal(
        jwt_sign(j, slice_str("Jos\xc3\xa9 \"root\""), 7, false, NOW, &t), 0);
    return t;
}

/* A token is refused if it has another key, another method with the same key,
 * no method, or a changed bit. */
static void is_ours(void **state)
{
    static const char *const rows[][3] = {
        {"RS256", "rsa.pub", "rsa.key"}, {"RS512", "rsa.pub", "rsa.key"},
        {"PS384", "rsa.pub", "rsa.key"}, {"ES256", "ec.pub", "ec.key"},
        {"EdDSA", "ed.pub", "ed.key"},   {"HS256", NULL, "secret"},
        {"HS512", NULL, "secret"},       {"HS256", NULL, "other"},
    };
    enum { ROWS = sizeof rows / sizeof *rows };
    struct rng rng = {1};
    for (int i = 0; i < ROWS; i++) {
        struct jwt *j = open_key(rows[i][0], rows[i][1], rows[i][2]);
        struct buf token = token_of(j);
        assert_int_equal(check(j, buf_slice(&token), NOW), 0);
        for (int k = 0; k < ROWS; k++) {
            struct jwt *other = open_key(rows[k][0], rows[k][1], rows[k][2]);
            assert_int_equal(check(other, buf_slice(&token), NOW),
                             i == k ? 0 : ERR_BAD_TOKEN);
            jwt_unref(other);
        }
        for (int n = 0; n < 200; n++) {
            size_t at = rng_below(&rng, token.size);
            uint8_t was = token.data[at];
            token.data[at] ^= (uint8_t)(1u << rng_below(&rng, 8));
            /* Some bits of the last letter of a part are unused. */
            bool is_spare = at + 1 == token.size || token.data[at + 1] == '.';
            if (!is_spare) {
                assert_int_equal(check(j, buf_slice(&token), NOW),
                                 ERR_BAD_TOKEN);
            }
            token.data[at] = was;
        }
        buf_release(&token);
        jwt_unref(j);
    }
}

/* Signs a token with these claims by the correct key, and checks it. */
static int check_claims(const char *header, const char *claims)
{
    struct jwt *j = open_key("HS256", NULL, "secret");
    struct buf token = BUF_INIT(4096);
    static const char secret[] =
        "a secret of more than 32 bytes, as it should be";
    unsigned char mac[32];
    unsigned int size = sizeof mac;
    const char *parts[] = {header, claims};
    for (int i = 0; i < 3; i++) {
        if (i == 2) {
            token.size--;
            HMAC(EVP_sha256(), secret, sizeof secret - 1, token.data,
                 token.size, mac, &size);
            buf_append_byte(&token, '.');
        }
        size_t at = token.size;
        text_base64(&token, i == 2 ? slice_of(mac, size) : slice_str(parts[i]));
        size_t end = at;
        for (; end < token.size && token.data[end] != '='; end++) {
            uint8_t *c = &token.data[end];
            *c = *c == '+' ? '-' : *c == '/' ? '_' : *c;
        }
        token.size = end;
        buf_append_byte(&token, '.');
    }
    token.size--;
    struct slice user;
    uint64_t revision;
    int err = jwt_check(j, buf_slice(&token), NOW, 8, &user, &revision);
    buf_release(&token);
    jwt_unref(j);
    return err;
}

#define CLAIMING(value) "{\"username\":\"a\",\"revision\":7,\"x\":" value "}"

static void claims(void **state)
{
    static const char good[] = "{\"alg\":\"HS256\",\"typ\":\"JWT\"}";
    static const struct {
        const char *header;
        const char *claims;
        int want;
    } rows[] = {
        {good, "{\"username\":\"a\",\"revision\":7,\"exp\":1800000001}", 0},
        {good, "{\"username\":\"a\",\"revision\":7}", 0},
        {good, "{\"username\":\"a\",\"revision\":7,\"exp\":1800000000}", -1},
        {good, "{\"username\":\"a\",\"revision\":7,\"exp\":\"soon\"}", -1},
        {good, "{\"username\":\"a\",\"revision\":7,\"nbf\":1800003600}", -1},
        {good, "{\"username\":\"a\",\"revision\":7,\"nbf\":1800000000}", 0},
        {good, "{\"username\":\"a\",\"revision\":-1}", -1},
        {good, "{\"username\":\"a\",\"revision\":\"7\"}", -1},
        {good, "{\"username\":\"a\"}", -1},
        {good, "{\"revision\":7}", -1},
        {good, "{\"username\":7,\"revision\":7}", -1},
        {good, "[]", -1},
        {good, "", -1},
        /* Other claims may have any valid value. */
        {good, CLAIMING("99999999999999999999999999"), 0},
        {good, CLAIMING("\"\\u0000\""), 0},
        {good, CLAIMING("\"\\ud800\""), 0},
        {good, CLAIMING("\"\\udc00\\ud83d\\n\""), 0},
        {good, CLAIMING("\"\\ud83d\\ude00 \\\\ud800\""), 0},
        {good, CLAIMING("\"Jos\xe9\""), 0},
        {good, CLAIMING("\"\\u00\""), -1},
        {"{\"alg\":\"none\"}", "{\"username\":\"a\",\"revision\":7}", -1},
        {"{\"alg\":\"HS512\"}", "{\"username\":\"a\",\"revision\":7}", -1},
        {"{}", "{\"username\":\"a\",\"revision\":7}", -1},
        {"", "{\"username\":\"a\",\"revision\":7}", -1},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        int err = check_claims(rows[i].header, rows[i].claims);
        if (err != (rows[i].want ? ERR_BAD_TOKEN : 0)) {
            fail_msg("row %zu: %s", i, err_name(err));
        }
    }
}

/* The clocks of the signer and of this member may differ by an hour. A cached
 * result ends with the token's lifetime. */
static void clocks(void **state)
{
    struct jwt *j = open_key("ES256", "ec.pub", "ec.key");
    struct buf token = token_of(j);
    assert_int_equal(check(j, buf_slice(&token), NOW - HOUR), 0);
    assert_int_equal(check(j, buf_slice(&token), NOW + 299), 0);
    assert_int_equal(check(j, buf_slice(&token), NOW + 300), ERR_BAD_TOKEN);
    assert_int_equal(check(j, buf_slice(&token), NOW + HOUR), ERR_BAD_TOKEN);
    buf_release(&token);
    jwt_unref(j);
    /* A public key cannot sign. */
    j = open_key("ES256", "ec.pub", NULL);
    buf_init(&token, 4096);
    assert_int_equal(jwt_sign(j, slice_str("a"), 1, false, NOW, &token),
                     ERR_UNSUPPORTED);
    buf_release(&token);
    jwt_unref(j);
}

static void no_token(void **state)
{
    static const char *const rows[] = {
        "", ".", "..", "...", "a.b.c", "e30.e30.", "e30.e30.e30", "\xff.\xff."};
    struct jwt *j = open_key("HS256", NULL, "secret");
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        assert_int_equal(check(j, slice_str(rows[i]), NOW), ERR_BAD_TOKEN);
    }
    jwt_unref(j);
}

/* ---- --auth-token ---- */

static void options(void **state)
{
    static const struct {
        const char *text;
        const char *why; /* NULL: the text is valid */
    } rows[] = {
        {"simple", NULL},
        {"", NULL},
        {"jwt,sign-method=HS256,priv-key=secret", NULL},
        {"jwt,sign-method=HS256,priv-key=secret,ttl=1h,more=1", NULL},
        {"jwt,sign-method=RS256,pub-key=rsa.pub", NULL},
        {"jwt,sign-method=RS256,pub-key=rsa.pub,priv-key=rsa.key,ttl=", NULL},
        {"Simple", "unknown token type Simple; must be simple or jwt"},
        {"jwt", "sign-method"},
        {"simple,x", "x is not of the form NAME=VALUE"},
        {"jwt,sign-method=HS255,priv-key=secret", "HS255"},
        {"jwt,sign-method=RS256,pub-key=missing", "missing"},
        {"jwt,sign-method=RS256,pub-key=ec.pub", "ec.pub"},
        {"jwt,sign-method=ES256,priv-key=secret", "secret"},
        {"jwt,sign-method=HS256,priv-key=secret,ttl=soon", "ttl=soon"},
        {"jwt,sign-method=HS256,sign-method=HS256", "more than once"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct auth_tokens t = {0};
        struct buf why = BUF_INIT(1000);
        int err = auth_tokens_parse(rows[i].text, &t, &why);
        buf_append_byte(&why, 0);
        if ((err == 0) != (rows[i].why == NULL) ||
            (err && !strstr((const char *)why.data, rows[i].why))) {
            fail_msg("%s: %s", rows[i].text, (const char *)why.data);
        }
        buf_release(&why);
        jwt_unref(t.jwt);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(is_ours), cmocka_unit_test(claims),
        cmocka_unit_test(clocks),  cmocka_unit_test(no_token),
        cmocka_unit_test(options),
    };
    return cmocka_run_group_tests(tests, make_files, NULL);
}
