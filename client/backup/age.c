/* Header and payload of age files. */
#include "age.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/kdf.h>
#include <openssl/rand.h>
#include <stdlib.h>

#include "base/endian.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/text.h"

enum {
    FILE_KEY_SIZE = 16,
    NONCE_SIZE = 16,
    TAG_SIZE = 16,
    MAC_SIZE = 32,
    CHUNK_SIZE = 64 << 10,
    BODY_COLUMNS = 64,
    HEADER_MAX = 256 << 10,
};

/* ---- primitives; OpenSSL fails here only without memory or entropy ---- */

static void age_hmac(struct slice key, struct slice text, uint8_t ret[MAC_SIZE])
{
    if (!HMAC(EVP_sha256(), key.data, (int)key.size, text.data, text.size, ret,
              NULL)) {
        abort();
    }
}

static void age_hkdf(struct slice secret, struct slice salt, const char *info,
                     uint8_t ret[AGE_KEY_SIZE])
{
    size_t size = AGE_KEY_SIZE;
    EVP_PKEY_CTX *c = EVP_PKEY_CTX_new_id(EVP_PKEY_HKDF, NULL);
    if (!c || EVP_PKEY_derive_init(c) != 1 ||
        EVP_PKEY_CTX_set_hkdf_md(c, EVP_sha256()) != 1 ||
        EVP_PKEY_CTX_set1_hkdf_key(c, secret.data, (int)secret.size) != 1 ||
        (salt.size &&
         EVP_PKEY_CTX_set1_hkdf_salt(c, salt.data, (int)salt.size) != 1) ||
        EVP_PKEY_CTX_add1_hkdf_info(c, (const uint8_t *)info,
                                    (int)strlen(info)) != 1 ||
        EVP_PKEY_derive(c, ret, &size) != 1) {
        abort();
    }
    EVP_PKEY_CTX_free(c);
}

struct age_cipher {
    EVP_CIPHER_CTX *ctx;
    uint64_t counter; /* number of the next chunk */
};

static void age_cipher_init(struct age_cipher *c, struct slice secret,
                            struct slice salt, const char *info, bool encrypts)
{
    uint8_t key[AGE_KEY_SIZE];
    age_hkdf(secret, salt, info, key);
    *c = (struct age_cipher){.ctx = EVP_CIPHER_CTX_new()};
    if (!c->ctx || EVP_CipherInit_ex(c->ctx, EVP_chacha20_poly1305(), NULL, key,
                                     NULL, encrypts) != 1) {
        abort();
    }
    OPENSSL_cleanse(key, sizeof key);
}

/* Encrypts or decrypts `size` bytes in place; their tag follows them. False:
 * the tag does not match. */
static bool age_cipher_run(struct age_cipher *c, uint8_t *data, size_t size,
                           bool is_last)
{
    uint8_t nonce[12] = {[11] = is_last}, *tag = data + size;
    bool encrypts = EVP_CIPHER_CTX_is_encrypting(c->ctx);
    int done;
    put_be64(nonce + 3, c->counter++);
    bool is_ok = EVP_CipherInit_ex(c->ctx, NULL, NULL, NULL, nonce, -1) == 1 &&
                 (encrypts || EVP_CIPHER_CTX_ctrl(c->ctx, EVP_CTRL_AEAD_SET_TAG,
                                                  TAG_SIZE, tag) == 1) &&
                 EVP_CipherUpdate(c->ctx, data, &done, data, (int)size) == 1 &&
                 EVP_CipherFinal_ex(c->ctx, tag, &done) == 1;
    if (encrypts &&
        (!is_ok || EVP_CIPHER_CTX_ctrl(c->ctx, EVP_CTRL_AEAD_GET_TAG, TAG_SIZE,
                                       tag) != 1)) {
        abort();
    }
    return is_ok;
}

/* Wraps or unwraps the file key at the beginning of `body`, in place. */
static bool age_wrap(const uint8_t secret[AGE_KEY_SIZE],
                     const uint8_t share[AGE_KEY_SIZE],
                     const uint8_t recipient[AGE_KEY_SIZE],
                     uint8_t body[FILE_KEY_SIZE + TAG_SIZE], bool encrypts)
{
    uint8_t salt[2 * AGE_KEY_SIZE];
    struct age_cipher c;
    memcpy(salt, share, AGE_KEY_SIZE);
    memcpy(salt + AGE_KEY_SIZE, recipient, AGE_KEY_SIZE);
    age_cipher_init(&c, slice_of(secret, AGE_KEY_SIZE),
                    slice_of(salt, sizeof salt), "age-encryption.org/v1/X25519",
                    encrypts);
    bool is_ok = age_cipher_run(&c, body, FILE_KEY_SIZE, false);
    EVP_CIPHER_CTX_free(c.ctx);
    return is_ok;
}

/* `header` ends with the three dashes of its last line. */
static void age_header_mac(const uint8_t file_key[FILE_KEY_SIZE],
                           struct slice header, uint8_t ret[MAC_SIZE])
{
    uint8_t key[AGE_KEY_SIZE];
    age_hkdf(slice_of(file_key, FILE_KEY_SIZE), slice_str(""), "header", key);
    age_hmac(slice_of(key, sizeof key), header, ret);
}

/* Base64 without padding. */
static void age_append_base64(struct buf *out, struct slice bytes)
{
    text_base64(out, bytes);
    out->size -= (3 - bytes.size % 3) % 3;
}

/* Decodes at most one line of a body. Returns the number of bytes; -1: the text
 * is not the only base64 of its bytes that age allows. */
static int age_parse_base64(struct slice text, uint8_t ret[BODY_COLUMNS])
{
    struct buf bytes = BUF_INIT(256), again = BUF_INIT(256);
    int size = -1;
    if (text.size <= BODY_COLUMNS && text_parse_base64(text, &bytes) == 0) {
        age_append_base64(&again, buf_slice(&bytes));
        size = slice_eq(buf_slice(&again), text) ? (int)bytes.size : -1;
    }
    if (size > 0) {
        memcpy(ret, bytes.data, bytes.size);
    }
    buf_release(&bytes);
    buf_release(&again);
    return size;
}

/* Copies bytes from `in` until `chunk` has `room` of them. */
static void age_fill(uint8_t *chunk, size_t *size, size_t room,
                     struct slice *in)
{
    size_t n = in->size < room - *size ? in->size : room - *size;
    memcpy(chunk + *size, in->data, n);
    *size += n;
    *in = slice_from(*in, n);
}

/* ---- writing ---- */

struct age_writer {
    struct byte_sink sink;
    struct buf header; /* with the nonce; empty when the sink has it */
    struct age_cipher cipher;
    size_t size;
    uint8_t chunk[CHUNK_SIZE + TAG_SIZE];
};

struct age_writer *age_writer_new(const struct age_keys *recipients,
                                  struct byte_sink sink)
{
    struct age_writer *w = mem_zalloc(sizeof *w);
    uint8_t file_key[FILE_KEY_SIZE], nonce[NONCE_SIZE], mac[MAC_SIZE];
    w->sink = sink;
    buf_init(&w->header, HEADER_MAX);
    if (RAND_priv_bytes(file_key, sizeof file_key) != 1 ||
        RAND_bytes(nonce, sizeof nonce) != 1) {
        abort();
    }
    buf_append_str(&w->header, AGE_MAGIC);
    for (size_t i = 0; i < recipients->count; i++) {
        uint8_t ephemeral[AGE_KEY_SIZE], share[AGE_KEY_SIZE];
        uint8_t secret[AGE_KEY_SIZE], body[FILE_KEY_SIZE + TAG_SIZE];
        age_key_generate(ephemeral, share);
        if (!age_key_agree(ephemeral, recipients->all[i], secret)) {
            abort();
        }
        memcpy(body, file_key, FILE_KEY_SIZE);
        age_wrap(secret, share, recipients->all[i], body, true);
        OPENSSL_cleanse(ephemeral, sizeof ephemeral);
        OPENSSL_cleanse(secret, sizeof secret);
        buf_append_str(&w->header, "-> X25519 ");
        age_append_base64(&w->header, slice_of(share, sizeof share));
        buf_append_byte(&w->header, '\n');
        age_append_base64(&w->header, slice_of(body, sizeof body));
        buf_append_byte(&w->header, '\n');
    }
    buf_append_str(&w->header, "---");
    age_header_mac(file_key, buf_slice(&w->header), mac);
    buf_append_byte(&w->header, ' ');
    age_append_base64(&w->header, slice_of(mac, sizeof mac));
    buf_append_byte(&w->header, '\n');
    buf_append(&w->header, nonce, sizeof nonce);
    age_cipher_init(&w->cipher, slice_of(file_key, sizeof file_key),
                    slice_of(nonce, sizeof nonce), "payload", true);
    OPENSSL_cleanse(file_key, sizeof file_key);
    return w;
}

static int age_writer_flush(struct age_writer *w, bool is_last)
{
    size_t size = w->size;
    int err =
        w->header.size ? w->sink.write(w->sink.ctx, buf_slice(&w->header)) : 0;
    w->header.size = w->size = 0;
    age_cipher_run(&w->cipher, w->chunk, size, is_last);
    return err ? err
               : w->sink.write(w->sink.ctx,
                               slice_of(w->chunk, size + TAG_SIZE));
}

int age_writer_add(struct age_writer *w, struct slice plain)
{
    int err = 0;
    while (!err && plain.size) {
        /* A full chunk waits for the next byte, since it may be the last. */
        err = w->size == CHUNK_SIZE ? age_writer_flush(w, false) : 0;
        age_fill(w->chunk, &w->size, CHUNK_SIZE, &plain);
    }
    return err;
}

int age_writer_end(struct age_writer *w)
{
    return age_writer_flush(w, true);
}

void age_writer_free(struct age_writer *w)
{
    if (w) {
        EVP_CIPHER_CTX_free(w->cipher.ctx);
        buf_release(&w->header);
        free(w);
    }
}

/* ---- reading ---- */

struct age_reader {
    const struct age_keys *identities;
    struct byte_sink sink;
    struct buf *why;
    struct buf header;
    size_t line_start; /* offset of the header's incomplete line */
    bool has_header;
    bool has_file_key;
    uint8_t file_key[FILE_KEY_SIZE];
    struct age_cipher cipher; /* its ctx is NULL until the nonce is read */
    size_t size;
    uint8_t chunk[CHUNK_SIZE + TAG_SIZE];
};

static int age_reader_refuse(struct age_reader *r, const char *reason)
{
    buf_append_str(r->why, reason);
    return ERR_CORRUPT;
}

/* Removes the text before the next `end` from `rest`, and `end` itself. */
static struct slice age_take_until(struct slice *rest, char end)
{
    const uint8_t *at = rest->size ? memchr(rest->data, end, rest->size) : NULL;
    struct slice text =
        slice_of(rest->data, at ? (size_t)(at - rest->data) : rest->size);
    *rest = slice_from(*rest, text.size + (at != NULL));
    return text;
}

/* Arguments are words of visible ASCII characters, between single blanks. */
static bool age_are_arguments(struct slice text)
{
    uint8_t previous = ' ';
    for (size_t i = 0; i < text.size; previous = text.data[i++]) {
        uint8_t c = text.data[i];
        if (c < ' ' || c > '~' || (c == ' ' && previous == ' ')) {
            return false;
        }
    }
    return previous != ' ';
}

/* Reads the body of a stanza from `rest`, and tries each identity on it. Other
 * types than X25519 are skipped. False: it is malformed. */
static bool age_reader_stanza(struct age_reader *r, struct slice arguments,
                              struct slice *rest)
{
    uint8_t share[BODY_COLUMNS], body[BODY_COLUMNS];
    size_t body_size = 0;
    struct slice line;
    do {
        line = age_take_until(rest, '\n');
        int size = age_parse_base64(line, body);
        if (size < 0) {
            return false;
        }
        body_size += (size_t)size;
    } while (line.size == BODY_COLUMNS);
    if (!slice_eq_str(age_take_until(&arguments, ' '), "X25519")) {
        return true;
    }
    if (age_parse_base64(arguments, share) != AGE_KEY_SIZE ||
        body_size != FILE_KEY_SIZE + TAG_SIZE) {
        return false;
    }
    for (size_t i = 0; i < r->identities->count && !r->has_file_key; i++) {
        uint8_t secret[AGE_KEY_SIZE], own[AGE_KEY_SIZE];
        uint8_t copy[FILE_KEY_SIZE + TAG_SIZE];
        if (!age_key_agree(r->identities->all[i], share, secret)) {
            return false;
        }
        age_key_public(r->identities->all[i], own);
        memcpy(copy, body, sizeof copy);
        r->has_file_key = age_wrap(secret, share, own, copy, false);
        memcpy(r->file_key, copy, FILE_KEY_SIZE);
    }
    return true;
}

/* Parses the complete header, whose last line begins at r->line_start. */
static int age_reader_header(struct age_reader *r)
{
    static const char malformed[] = "its age header is malformed";
    struct slice rest = slice_of(r->header.data, r->line_start);
    struct slice last = slice_from(buf_slice(&r->header), r->line_start + 3);
    uint8_t mac[BODY_COLUMNS], expected[MAC_SIZE];
    bool has_passphrase = false, is_post_quantum = false;
    if (!slice_starts(rest, slice_str(AGE_MAGIC)) || last.data[0] != ' ' ||
        age_parse_base64(slice_of(last.data + 1, last.size - 2), mac) !=
            MAC_SIZE) {
        return age_reader_refuse(r, malformed);
    }
    rest = slice_from(rest, strlen(AGE_MAGIC));
    for (size_t count = 0; rest.size || count == 0; count++) {
        struct slice line = age_take_until(&rest, '\n');
        if (count == AGE_KEYS_MAX || !slice_starts(line, slice_str("-> ")) ||
            !age_are_arguments(slice_from(line, 3)) || rest.size == 0 ||
            !age_reader_stanza(r, slice_from(line, 3), &rest)) {
            return age_reader_refuse(r, malformed);
        }
        is_post_quantum |= slice_starts(line, slice_str("-> mlkem768"));
        has_passphrase |= slice_starts(line, slice_str("-> scrypt "));
    }
    if (!r->has_file_key || has_passphrase) {
        buf_append_str(
            r->why,
            has_passphrase ? "it is encrypted with a passphrase; decrypt it "
                             "with age -d first"
            : is_post_quantum
                ? "it is encrypted to a post-quantum key; decrypt it with age "
                  "-d first"
                : "it is encrypted to a key that does not match --identity");
        return ERR_DENIED;
    }
    age_header_mac(r->file_key, slice_of(r->header.data, r->line_start + 3),
                   expected);
    r->has_header = CRYPTO_memcmp(mac, expected, MAC_SIZE) == 0;
    return r->has_header
               ? 0
               : age_reader_refuse(r, "its age header has been modified");
}

/* Takes the bytes of the header's current line from `in`. */
static int age_reader_line(struct age_reader *r, struct slice *in)
{
    const uint8_t *end = memchr(in->data, '\n', in->size);
    size_t size = end ? (size_t)(end - in->data) + 1 : in->size;
    if (buf_append(&r->header, in->data, size) != 0) {
        return age_reader_refuse(r, "its age header is not terminated");
    }
    *in = slice_from(*in, size);
    struct slice line = slice_from(buf_slice(&r->header), r->line_start);
    if (end && slice_starts(line, slice_str("---"))) {
        return age_reader_header(r);
    }
    r->line_start = end ? r->header.size : r->line_start;
    return 0;
}

static int age_reader_flush(struct age_reader *r, bool is_last)
{
    /* Only the chunk of an empty file may be empty. */
    if (r->size < TAG_SIZE + (size_t)(r->cipher.counter > 0) ||
        !age_cipher_run(&r->cipher, r->chunk, r->size - TAG_SIZE, is_last)) {
        return age_reader_refuse(
            r, "its encrypted content has been modified or truncated");
    }
    struct slice plain = slice_of(r->chunk, r->size - TAG_SIZE);
    r->size = 0;
    return r->sink.write(r->sink.ctx, plain);
}

struct age_reader *age_reader_new(const struct age_keys *identities,
                                  struct byte_sink sink, struct buf *why)
{
    struct age_reader *r = mem_zalloc(sizeof *r);
    r->identities = identities;
    r->sink = sink;
    r->why = why;
    buf_init(&r->header, HEADER_MAX);
    return r;
}

int age_reader_add(struct age_reader *r, struct slice bytes)
{
    int err = 0;
    while (!err && bytes.size) {
        if (!r->has_header) {
            err = age_reader_line(r, &bytes);
        } else if (!r->cipher.ctx) {
            age_fill(r->chunk, &r->size, NONCE_SIZE, &bytes);
            if (r->size == NONCE_SIZE) {
                age_cipher_init(
                    &r->cipher, slice_of(r->file_key, FILE_KEY_SIZE),
                    slice_of(r->chunk, NONCE_SIZE), "payload", false);
                r->size = 0;
            }
        } else if (r->size == sizeof r->chunk) {
            err = age_reader_flush(r, false);
        } else {
            age_fill(r->chunk, &r->size, sizeof r->chunk, &bytes);
        }
    }
    return err;
}

int age_reader_end(struct age_reader *r)
{
    return r->cipher.ctx
               ? age_reader_flush(r, true)
               : age_reader_refuse(r, "it is truncated within its age header");
}

void age_reader_free(struct age_reader *r)
{
    if (r) {
        EVP_CIPHER_CTX_free(r->cipher.ctx);
        OPENSSL_cleanse(r->file_key, FILE_KEY_SIZE);
        buf_release(&r->header);
        free(r);
    }
}
