/*
 * Encryption in the age format, version 1, with X25519 keys (C2SP, "age"). The
 * writer needs only public keys. A file is:
 *
 *   age-encryption.org/v1
 *   -> X25519 SHARE        a stanza for each recipient: an ephemeral public
 * key, BODY                   and the file key of 16 bytes, wrapped
 *   --- MAC                HMAC-SHA-256 of the header, by the file key
 *   a nonce of 16 bytes, then chunks of 64 KiB with ChaCha20-Poly1305
 *
 * The format guarantees that a file is complete and unchanged. It does not
 * prove who made it: anyone who has a public key can write one.
 *
 * Writers and readers pass their output to a sink as soon as a chunk is
 * complete. After an error `why` has one line of text, unless the sink failed.
 */
#ifndef CLIENT_BACKUP_AGE_H
#define CLIENT_BACKUP_AGE_H

#include "base/buf.h"

#define AGE_MAGIC "age-encryption.org/v1\n"
#define AGE_ARMOR_MAGIC "-----BEGIN AGE ENCRYPTED FILE-----"
enum {
    AGE_KEY_SIZE = 32,
    AGE_KEYS_MAX = 128, /* in a list, and stanzas in a header */
};

struct byte_sink {
    int (*write)(void *ctx, struct slice bytes); /* 0 or ERR_* */
    void *ctx;
};

/* ---- age_keys.c ---- */
enum age_key_kind {
    AGE_RECIPIENT, /* a public key: age1... */
    AGE_IDENTITY,  /* a private key: AGE-SECRET-KEY-1... */
};

struct age_keys {
    uint8_t all[AGE_KEYS_MAX][AGE_KEY_SIZE];
    size_t count;
};

/* Adds the keys of a file's content, which are separated by white space; "#"
 * begins a comment. ERR_INVALID, including when there is no key;
 * ERR_UNSUPPORTED: there are only private keys that cofre cannot use. `why`
 * never quotes the text, which may be a secret. */
int age_keys_parse(struct age_keys *keys, enum age_key_kind kind,
                   struct slice text, struct buf *why);
void age_key_encode(const uint8_t key[AGE_KEY_SIZE], enum age_key_kind kind,
                    struct buf *out);
void age_key_generate(uint8_t ret_private[AGE_KEY_SIZE],
                      uint8_t ret_public[AGE_KEY_SIZE]);
void age_key_public(const uint8_t private_key[AGE_KEY_SIZE],
                    uint8_t ret_public[AGE_KEY_SIZE]);
/* X25519. False: the public key has a low order, so the secret is zero. */
bool age_key_agree(const uint8_t private_key[AGE_KEY_SIZE],
                   const uint8_t public_key[AGE_KEY_SIZE],
                   uint8_t ret_secret[AGE_KEY_SIZE]);

/* ---- age.c ---- */
struct age_writer;
/* `recipients` has at least one key of age_keys_parse(). */
struct age_writer *age_writer_new(const struct age_keys *recipients,
                                  struct byte_sink sink);
int age_writer_add(struct age_writer *w, struct slice plain);
int age_writer_end(struct age_writer *w);
void age_writer_free(struct age_writer *w); /* accepts NULL */

struct age_reader;
/* `identities` and `why` must exist as long as the reader. */
struct age_reader *age_reader_new(const struct age_keys *identities,
                                  struct byte_sink sink, struct buf *why);
/* ERR_DENIED: no identity fits. ERR_CORRUPT. The output is complete only after
 * age_reader_end() has succeeded. */
int age_reader_add(struct age_reader *r, struct slice bytes);
int age_reader_end(struct age_reader *r);
void age_reader_free(struct age_reader *r); /* accepts NULL */

#endif
