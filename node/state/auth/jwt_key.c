#include "auth/jwt_key.h"

#include <openssl/core_names.h>
#include <openssl/ecdsa.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rsa.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/mem.h"
#include "base/pem.h"

enum { SIGNATURE_SIZE_MAX = 16 << 10, SECRET_SIZE_MAX = 1 << 20 };

enum family { RSA_PKCS1, RSA_PSS, ECDSA, EDDSA, HMAC_SHA };

static const struct method {
    const char *name;
    enum family family;
    const EVP_MD *(*digest)(void);
    size_t half; /* bytes of each of the two numbers of an ECDSA signature */
} methods[] = {
    {"RS256", RSA_PKCS1, EVP_sha256, 0}, {"RS384", RSA_PKCS1, EVP_sha384, 0},
    {"RS512", RSA_PKCS1, EVP_sha512, 0}, {"PS256", RSA_PSS, EVP_sha256, 0},
    {"PS384", RSA_PSS, EVP_sha384, 0},   {"PS512", RSA_PSS, EVP_sha512, 0},
    {"ES256", ECDSA, EVP_sha256, 32},    {"ES384", ECDSA, EVP_sha384, 48},
    {"ES512", ECDSA, EVP_sha512, 66},    {"EdDSA", EDDSA, EVP_md_null, 0},
    {"HS256", HMAC_SHA, EVP_sha256, 0},  {"HS384", HMAC_SHA, EVP_sha384, 0},
    {"HS512", HMAC_SHA, EVP_sha512, 0},
};

struct jwt_key {
    const struct method *method;
    EVP_PKEY *key;     /* NULL for HMAC_SHA */
    struct buf secret; /* only for HMAC_SHA */
    bool is_private;
};

/* ---- keys ---- */

static bool auth_jwt_key_is_given(const char *path)
{
    return path && *path;
}

/* The kind of key that the method needs; NULL: `key` is of this kind. A key on
 * another curve would create invalid signatures. */
static const char *wanted_kind(const struct method *m, EVP_PKEY *key)
{
    switch (m->family) {
    case RSA_PKCS1:
    case RSA_PSS:
        return EVP_PKEY_is_a(key, "RSA") ? NULL : "an RSA key";
    case ECDSA:
        return EVP_PKEY_is_a(key, "EC") &&
                       ((size_t)EVP_PKEY_get_bits(key) + 7) / 8 == m->half
                   ? NULL
               : m->half == 32 ? "a P-256 key"
               : m->half == 48 ? "a P-384 key"
                               : "a P-521 key";
    default:
        return EVP_PKEY_is_a(key, "ED25519") ? NULL : "an Ed25519 key";
    }
}

static int check_kind(const struct method *m, EVP_PKEY *key, const char *path,
                      struct buf *why)
{
    const char *wanted = wanted_kind(m, key);
    if (wanted) {
        buf_printf(why, "%s: %s needs %s", path, m->name, wanted);
        return ERR_INVALID;
    }
    return 0;
}

static int read_secret(struct jwt_key *k, const char *path, struct buf *why)
{
    if (!auth_jwt_key_is_given(path)) {
        buf_append_str(why, "missing key data: priv-key=FILE is not set");
        return ERR_INVALID;
    }
    int err = pem_read_bytes(path, &k->secret, why);
    if (err == 0 && k->secret.size == 0) {
        buf_printf(why, "missing key data: %s is empty", path);
        err = ERR_INVALID;
    }
    k->is_private = true;
    return err;
}

static int auth_jwt_key_read_pair(struct jwt_key *k, const struct jwt_config *c,
                                  struct buf *why)
{
    EVP_PKEY *public = NULL;
    int err = 0;
    if (auth_jwt_key_is_given(c->private_key_file)) {
        err = pem_read_key(c->private_key_file, &k->key, why);
        err =
            err ? err : check_kind(k->method, k->key, c->private_key_file, why);
        k->is_private = true;
    }
    if (err == 0 && auth_jwt_key_is_given(c->public_key_file)) {
        err = pem_read_public_key(c->public_key_file, &public, why);
        err =
            err ? err : check_kind(k->method, public, c->public_key_file, why);
    }
    if (err == 0 && k->key == NULL && public == NULL) {
        buf_append_str(
            why,
            "missing key data: neither pub-key=FILE nor priv-key=FILE is set");
        err = ERR_INVALID;
    } else if (err == 0 && k->key && public &&
               EVP_PKEY_eq(k->key, public) != 1) {
        buf_printf(why, "%s and %s are not a matching key pair",
                   c->public_key_file, c->private_key_file);
        err = ERR_INVALID;
    }
    if (err == 0 && k->key == NULL) {
        k->key = public;
        return 0;
    }
    EVP_PKEY_free(public);
    return err;
}

int jwt_key_new(const struct jwt_config *config, struct jwt_key **ret_key,
                struct buf *why)
{
    const struct method *m = NULL;
    for (size_t i = 0; i < sizeof methods / sizeof *methods; i++) {
        if (config->method && strcmp(methods[i].name, config->method) == 0) {
            m = &methods[i];
        }
    }
    if (m == NULL) {
        buf_printf(why,
                   "sign-method=%s: must be RS256, PS256, ES256 or HS256 (each "
                   "also with 384 or 512), or EdDSA",
                   config->method ? config->method : "");
        return ERR_INVALID;
    }
    struct jwt_key *k = mem_zalloc(sizeof *k);
    k->method = m;
    buf_init(&k->secret, SECRET_SIZE_MAX);
    int err = m->family == HMAC_SHA
                  ? read_secret(k, config->private_key_file, why)
                  : auth_jwt_key_read_pair(k, config, why);
    if (err) {
        jwt_key_free(k);
        return err;
    }
    *ret_key = k;
    return 0;
}

void jwt_key_free(struct jwt_key *k)
{
    if (k) {
        EVP_PKEY_free(k->key);
        if (k->secret.size) {
            OPENSSL_cleanse(k->secret.data, k->secret.size);
        }
        buf_release(&k->secret);
        free(k);
    }
}

const char *jwt_key_method(const struct jwt_key *k)
{
    return k->method->name;
}

/* ---- signatures ---- */

static unsigned make_mac(const struct jwt_key *k, struct slice text,
                         uint8_t ret_mac[EVP_MAX_MD_SIZE])
{
    unsigned size = 0;
    return HMAC(k->method->digest(), k->secret.data, (int)k->secret.size,
                text.data, text.size, ret_mac, &size)
               ? size
               : 0;
}

/* Begins signing or verifying. EdDSA includes its own digest. */
static EVP_MD_CTX *auth_jwt_key_begin(const struct jwt_key *k, bool signs)
{
    EVP_MD_CTX *md = EVP_MD_CTX_new();
    EVP_PKEY_CTX *options = NULL;
    const EVP_MD *digest =
        k->method->family == EDDSA ? NULL : k->method->digest();
    int ok = signs ? EVP_DigestSignInit(md, &options, digest, NULL, k->key)
                   : EVP_DigestVerifyInit(md, &options, digest, NULL, k->key);
    if (ok == 1 && k->method->family == RSA_PSS) {
        ok = EVP_PKEY_CTX_set_rsa_padding(options, RSA_PKCS1_PSS_PADDING) > 0 &&
             EVP_PKEY_CTX_set_rsa_pss_saltlen(options,
                                              signs ? RSA_PSS_SALTLEN_DIGEST
                                                    : RSA_PSS_SALTLEN_AUTO) > 0;
    }
    if (ok != 1) {
        EVP_MD_CTX_free(md);
        return NULL;
    }
    return md;
}

/* Converts an ECDSA signature from OpenSSL's format, DER, to that of a token,
 * two numbers of fixed size. */
static int append_halves(const struct jwt_key *k, struct slice der,
                         struct buf *to)
{
    const uint8_t *at = der.data;
    size_t half = k->method->half;
    ECDSA_SIG *s = d2i_ECDSA_SIG(NULL, &at, (long)der.size);
    int err = s && buf_reserve(to, 2 * half) == 0 &&
                      BN_bn2binpad(ECDSA_SIG_get0_r(s), to->data + to->size,
                                   (int)half) > 0 &&
                      BN_bn2binpad(ECDSA_SIG_get0_s(s),
                                   to->data + to->size + half, (int)half) > 0
                  ? 0
                  : ERR_INVALID;
    to->size += err ? 0 : 2 * half;
    ECDSA_SIG_free(s);
    return err;
}

/* The reverse of append_halves(). Returns the size of *ret_der; 0: invalid. */
static size_t join_halves(const struct jwt_key *k, struct slice halves,
                          uint8_t **ret_der)
{
    int half = (int)k->method->half;
    if (halves.size != 2 * k->method->half) {
        return 0;
    }
    ECDSA_SIG *s = ECDSA_SIG_new();
    ECDSA_SIG_set0(s, BN_bin2bn(halves.data, half, NULL),
                   BN_bin2bn(halves.data + half, half, NULL));
    int size = i2d_ECDSA_SIG(s, ret_der);
    ECDSA_SIG_free(s);
    return size < 0 ? 0 : (size_t)size;
}

int jwt_key_sign(const struct jwt_key *k, struct slice text,
                 struct buf *ret_signature)
{
    uint8_t bytes[SIGNATURE_SIZE_MAX];
    size_t size = sizeof bytes;
    if (!k->is_private) {
        return ERR_UNSUPPORTED;
    }
    if (k->method->family == HMAC_SHA) {
        size = make_mac(k, text, bytes);
        buf_append(ret_signature, bytes, size);
        return size ? 0 : ERR_INVALID;
    }
    EVP_MD_CTX *md = auth_jwt_key_begin(k, true);
    int ok = md && EVP_DigestSign(md, bytes, &size, text.data, text.size) == 1;
    EVP_MD_CTX_free(md);
    if (!ok) {
        return ERR_INVALID;
    }
    if (k->method->family == ECDSA) {
        return append_halves(k, slice_of(bytes, size), ret_signature);
    }
    buf_append(ret_signature, bytes, size);
    return 0;
}

bool jwt_key_verify(const struct jwt_key *k, struct slice text,
                    struct slice signature)
{
    uint8_t mac[EVP_MAX_MD_SIZE];
    if (k->method->family == HMAC_SHA) {
        size_t size = make_mac(k, text, mac);
        return size && size == signature.size &&
               CRYPTO_memcmp(mac, signature.data, size) == 0;
    }
    uint8_t *der = NULL;
    if (k->method->family == ECDSA) {
        signature = slice_of(NULL, join_halves(k, signature, &der));
        signature.data = der;
    }
    EVP_MD_CTX *md = auth_jwt_key_begin(k, false);
    bool is_good = md && signature.size &&
                   EVP_DigestVerify(md, signature.data, signature.size,
                                    text.data, text.size) == 1;
    EVP_MD_CTX_free(md);
    OPENSSL_free(der);
    return is_good;
}
