/* X25519 keys, and their text in Bech32 (BIP 173). */
#include <ctype.h>
#include <openssl/evp.h>
#include <openssl/rand.h>
#include <stdlib.h>

#include "age.h"
#include "base/err.h"
#include "base/text.h"

enum {
    KEY_DIGITS = 52, /* of 5 bits; the last 4 bits are zero */
    CHECKSUM_DIGITS = 6,
    TEXT_MAX = 1 << 20,
};

static const char bech32_digits[] = "qpzry9x8gf2tvdw0s3jn54khce6mua7l";
static const char *const prefixes[] = {
    [AGE_RECIPIENT] = "age", [AGE_IDENTITY] = "age-secret-key-"};

/* ---- X25519; OpenSSL fails here only without memory or entropy ---- */

static EVP_PKEY *age_key_import(const uint8_t private_key[AGE_KEY_SIZE])
{
    EVP_PKEY *key = EVP_PKEY_new_raw_private_key(EVP_PKEY_X25519, NULL,
                                                 private_key, AGE_KEY_SIZE);
    if (!key) {
        abort();
    }
    return key;
}

void age_key_public(const uint8_t private_key[AGE_KEY_SIZE],
                    uint8_t ret_public[AGE_KEY_SIZE])
{
    size_t size = AGE_KEY_SIZE;
    EVP_PKEY *key = age_key_import(private_key);
    if (EVP_PKEY_get_raw_public_key(key, ret_public, &size) != 1) {
        abort();
    }
    EVP_PKEY_free(key);
}

void age_key_generate(uint8_t ret_private[AGE_KEY_SIZE],
                      uint8_t ret_public[AGE_KEY_SIZE])
{
    if (RAND_priv_bytes(ret_private, AGE_KEY_SIZE) != 1) {
        abort();
    }
    age_key_public(ret_private, ret_public);
}

bool age_key_agree(const uint8_t private_key[AGE_KEY_SIZE],
                   const uint8_t public_key[AGE_KEY_SIZE],
                   uint8_t ret_secret[AGE_KEY_SIZE])
{
    size_t size = AGE_KEY_SIZE;
    EVP_PKEY *own = age_key_import(private_key);
    EVP_PKEY *peer = EVP_PKEY_new_raw_public_key(EVP_PKEY_X25519, NULL,
                                                 public_key, AGE_KEY_SIZE);
    EVP_PKEY_CTX *c = EVP_PKEY_CTX_new(own, NULL);
    bool is_ok = c && peer && EVP_PKEY_derive_init(c) == 1 &&
                 EVP_PKEY_derive_set_peer(c, peer) == 1 &&
                 EVP_PKEY_derive(c, ret_secret, &size) == 1;
    EVP_PKEY_CTX_free(c);
    EVP_PKEY_free(peer);
    EVP_PKEY_free(own);
    return is_ok && !slice_is_zero(slice_of(ret_secret, AGE_KEY_SIZE));
}

/* ---- Bech32 ---- */

static uint32_t bech32_step(uint32_t sum, unsigned digit)
{
    static const uint32_t generator[] = {0x3b6a57b2, 0x26508e6d, 0x1ea119fa,
                                         0x3d4233dd, 0x2a1462b3};
    uint32_t next = (sum & 0x1ffffff) << 5 ^ digit;
    for (int i = 0; i < 5; i++) {
        next ^= sum >> (25 + i) & 1 ? generator[i] : 0;
    }
    return next;
}

void age_key_encode(const uint8_t key[AGE_KEY_SIZE], enum age_key_kind kind,
                    struct buf *out)
{
    const char *prefix = prefixes[kind];
    size_t start = out->size;
    uint32_t sum = 1;
    for (const char *c = prefix; *c; c++) {
        sum = bech32_step(sum, (unsigned)*c >> 5);
    }
    sum = bech32_step(sum, 0);
    for (const char *c = prefix; *c; c++) {
        sum = bech32_step(sum, *c & 31);
    }
    buf_printf(out, "%s1", prefix);
    for (unsigned bit = 0; bit < 5 * KEY_DIGITS; bit += 5) {
        unsigned at = bit / 8;
        unsigned pair =
            key[at] << 8 | (at + 1 < AGE_KEY_SIZE ? key[at + 1] : 0);
        unsigned digit = pair >> (11 - bit % 8) & 31;
        sum = bech32_step(sum, digit);
        buf_append_byte(out, (uint8_t)bech32_digits[digit]);
    }
    for (int i = 0; i < CHECKSUM_DIGITS; i++) {
        sum = bech32_step(sum, 0);
    }
    for (int i = CHECKSUM_DIGITS - 1; i >= 0; i--) {
        buf_append_byte(out, (uint8_t)bech32_digits[(sum ^ 1) >> 5 * i & 31]);
    }
    for (size_t i = start; kind == AGE_IDENTITY && i < out->size; i++) {
        out->data[i] = (uint8_t)toupper(out->data[i]);
    }
}

/* A word is valid if encoding its key gives the word again, which verifies
 * prefix, case, padding and checksum. */
static bool age_key_decode(struct slice word, enum age_key_kind kind,
                           uint8_t ret[AGE_KEY_SIZE])
{
    size_t start = strlen(prefixes[kind]) + 1, size = 0;
    unsigned bits = 0, bit_count = 0;
    if (word.size != start + KEY_DIGITS + CHECKSUM_DIGITS) {
        return false;
    }
    for (size_t i = start; size < AGE_KEY_SIZE; i++) {
        const char *digit = memchr(bech32_digits, tolower(word.data[i]), 32);
        if (!digit) {
            return false;
        }
        bits = bits << 5 | (unsigned)(digit - bech32_digits);
        bit_count += 5;
        if (bit_count >= 8) {
            bit_count -= 8;
            ret[size++] = (uint8_t)(bits >> bit_count);
        }
    }
    struct buf again = BUF_INIT(256);
    age_key_encode(ret, kind, &again);
    bool is_valid = slice_eq(buf_slice(&again), word);
    buf_release(&again);
    return is_valid;
}

/* ---- lists of keys ---- */

/* Whether age has a use for the word, but cofre has none. */
static bool age_key_is_foreign(struct slice word)
{
    return slice_starts(word, slice_str("AGE-SECRET-KEY-PQ-1")) ||
           slice_starts(word, slice_str("AGE-PLUGIN-"));
}

/* Returns NULL, or why the word is not a key of this kind. */
static const char *age_keys_add(struct age_keys *keys, enum age_key_kind kind,
                                struct slice word)
{
    static const uint8_t any_private[AGE_KEY_SIZE] = {1};
    uint8_t key[AGE_KEY_SIZE], secret[AGE_KEY_SIZE];
    if (keys->count == AGE_KEYS_MAX) {
        return "too many keys (the maximum is 128)";
    }
    if (age_key_decode(word, kind, key) &&
        (kind == AGE_IDENTITY || age_key_agree(any_private, key, secret))) {
        memcpy(keys->all[keys->count++], key, AGE_KEY_SIZE);
        return NULL;
    }
    if (slice_starts(word, slice_str("AGE-SECRET-KEY-PQ-1")) ||
        (slice_starts(word, slice_str("age1pq1")) && word.size > 100)) {
        return "post-quantum keys are not supported; generate a key pair with "
               "\"backup keygen\"";
    }
    if (slice_starts(word, slice_str("ssh-")) ||
        slice_starts(word, slice_str("-----BEGIN")) ||
        slice_starts(word, slice_str("age-encryption.org")) ||
        slice_starts(word, slice_str("AGE-PLUGIN-"))) {
        return "SSH keys, plugin keys and passphrase-protected keys are not "
               "supported; generate a key pair with \"backup keygen\"";
    }
    if (kind == AGE_RECIPIENT) {
        return age_key_decode(word, AGE_IDENTITY, key)
                   ? "this is a private key, but encryption requires the "
                     "public key (age1...)"
                   : "invalid public key (expected 62 characters starting with "
                     "age1)";
    }
    return age_key_decode(word, AGE_RECIPIENT, key)
               ? "this is a public key, but decryption requires the private "
                 "key (AGE-SECRET-KEY-1...)"
               : "invalid private key (expected 74 characters starting with "
                 "AGE-SECRET-KEY-1)";
}

int age_keys_parse(struct age_keys *keys, enum age_key_kind kind,
                   struct slice text, struct buf *why)
{
    struct buf plain = BUF_INIT(TEXT_MAX);
    const char *reason = NULL, *skipped = NULL;
    size_t count_before = keys->count, line = 1;
    buf_append_slice(&plain, text);
    text_drop_byte_order_mark(&plain);
    for (size_t at = 0, end; at < plain.size && !reason; at = end) {
        bool is_comment = plain.data[at] == '#';
        end = at + 1;
        if (isspace(plain.data[at])) {
            line += plain.data[at] == '\n';
            continue;
        }
        while (end < plain.size && (is_comment ? plain.data[end] != '\n'
                                               : !isspace(plain.data[end]))) {
            end++;
        }
        struct slice word = slice_of(plain.data + at, end - at);
        reason = is_comment ? NULL : age_keys_add(keys, kind, word);
        /* People keep all their private keys in one file. A recipient is never
         * skipped, because its owner expects to read the backup. */
        if (kind == AGE_IDENTITY && age_key_is_foreign(word)) {
            skipped = reason;
            reason = NULL;
        }
    }
    buf_release(&plain);
    if (reason && line > 1) {
        buf_printf(why, "line %zu: ", line);
    }
    if (reason || keys->count == count_before) {
        buf_append_str(why, reason    ? reason
                            : skipped ? skipped
                                      : "no key found");
        return !reason && skipped ? ERR_UNSUPPORTED : ERR_INVALID;
    }
    return 0;
}
