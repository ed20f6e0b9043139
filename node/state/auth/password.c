#include "auth/auth.h"

#include <crypt.h>
#include <openssl/crypto.h>
#include <openssl/rand.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/mem.h"
#include "base/text.h"

enum { SALT_BYTES = 16 };

/* Hashes a password. The memory of crypt_rn() is erased, since it contains keys
 * derived from the password. */
static int auth_password_run(const char *password, const char *setting,
                             char ret_hash[AUTH_HASH_SIZE])
{
    struct crypt_data *data = mem_zalloc(sizeof *data);
    const char *hash = crypt_rn(password, setting, data, sizeof *data);
    int err = hash && strlen(hash) < AUTH_HASH_SIZE ? 0 : ERR_INVALID;
    if (err == 0) {
        snprintf(ret_hash, AUTH_HASH_SIZE, "%s", hash);
    }
    OPENSSL_cleanse(data, sizeof *data);
    free(data);
    return err;
}

const char *auth_trim_password(struct buf *text)
{
    text_drop_byte_order_mark(text);
    while (text->size && memchr("\r\n", text->data[text->size - 1], 2)) {
        text->size--;
    }
    if (text->size == 0 || strcspn(buf_text(text), "\r\n") != text->size) {
        return "the file must contain exactly one line, with the password";
    }
    return text->size > AUTH_PASSWORD_BYTES_MAX
               ? "the password is longer than 72 bytes"
               : NULL;
}

int auth_hash_password(const char *password, uint32_t cost,
                       char ret_hash[AUTH_HASH_SIZE])
{
    char random[SALT_BYTES], setting[CRYPT_GENSALT_OUTPUT_SIZE];
    if (strlen(password) > AUTH_PASSWORD_BYTES_MAX) {
        return ERR_TOO_LARGE;
    }
    if (RAND_bytes((unsigned char *)random, sizeof random) != 1 ||
        !crypt_gensalt_rn("$2b$", cost, random, sizeof random, setting,
                          sizeof setting)) {
        return ERR_INVALID;
    }
    return auth_password_run(password, setting, ret_hash);
}

/* Go's bcrypt writes the prefix $2a$ for the algorithm that libxcrypt calls
 * $2b$. */
int auth_check_password(const char *password, const char *hash)
{
    char setting[AUTH_HASH_SIZE], made[AUTH_HASH_SIZE];
    if (strlen(hash) >= sizeof setting || strncmp(hash, "$2", 2) != 0) {
        return ERR_BAD_LOGIN;
    }
    snprintf(setting, sizeof setting, "%s", hash);
    if (setting[2] == 'a') {
        setting[2] = 'b';
    }
    size_t size = strlen(setting);
    return auth_password_run(password, setting, made) == 0 &&
                   strlen(made) == size &&
                   CRYPTO_memcmp(made, setting, size) == 0
               ? 0
               : ERR_BAD_LOGIN;
}
