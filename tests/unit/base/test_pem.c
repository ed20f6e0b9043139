/* Certificates and keys in all common formats, made by the openssl command. */
#include "../test.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/pem.h"
#include "base/rng.h"

static void shell(const char *command)
{
    assert_int_equal(system(command), 0);
}

static int set_up(void **state)
{
    shell("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 "
          "-nodes -keyout a.key -out a.pem -subj /CN=a -days 2 2>/dev/null");
    shell("openssl x509 -in a.pem -outform DER -out a.der");
    shell("openssl ec -in a.key -out sec1.key 2>/dev/null");
    shell("openssl ec -in a.key -outform DER -out a.key.der 2>/dev/null");
    shell("openssl ec -in a.key -aes128 -passout pass:x -out locked.key "
          "2>/dev/null");
    return 0;
}

/* 0, or ERR_INVALID with the reason. */
static int read_certs(const char *path, int count, char why[500])
{
    STACK_OF(X509) *list = NULL;
    struct buf text = BUF_INIT(400);
    int err = pem_read_certificates(path, &list, &text);
    snprintf(why, 500, "%.*s", (int)text.size, (const char *)text.data);
    if (err == 0) {
        assert_int_equal(sk_X509_num(list), count);
        sk_X509_pop_free(list, X509_free);
    }
    buf_release(&text);
    return err;
}

static int read_key(const char *path, char why[500])
{
    EVP_PKEY *key = NULL;
    struct buf text = BUF_INIT(400);
    int err = pem_read_key(path, &key, &text);
    snprintf(why, 500, "%.*s", (int)text.size, (const char *)text.data);
    assert_int_equal(err == 0, key != NULL);
    EVP_PKEY_free(key);
    buf_release(&text);
    return err;
}

static void files_of_every_kind(void **state)
{
    char why[500];
    shell("{ echo Bag Attributes; cat a.pem; echo; echo chain:; cat a.pem; } "
          ">two.pem");
    shell("sed 's/$/\\r/' two.pem >windows.pem");
    shell("{ printf '\\357\\273\\277'; cat a.pem; } >marked.pem");
    shell("{ printf '\\377\\376'; iconv -t UTF-16LE a.pem; } >little.pem");
    shell("{ printf '\\376\\377'; iconv -t UTF-16BE a.pem; } >big.pem");
    shell("cat a.key a.pem >both.pem");
    shell("sed 's/^/    /' both.pem >yaml.pem");
    assert_int_equal(read_certs("two.pem", 2, why), 0);
    assert_int_equal(read_certs("windows.pem", 2, why), 0);
    assert_int_equal(read_certs("marked.pem", 1, why), 0);
    assert_int_equal(read_certs("little.pem", 1, why), 0);
    assert_int_equal(read_certs("big.pem", 1, why), 0);
    assert_int_equal(read_certs("a.der", 1, why), 0);
    assert_int_equal(read_certs("both.pem", 1, why), 0);
    assert_int_equal(read_key("both.pem", why), 0);
    assert_int_equal(read_certs("yaml.pem", 1, why), 0);
    assert_int_equal(read_key("yaml.pem", why), 0);
    assert_int_equal(read_key("a.key", why), 0);
    assert_int_equal(read_key("sec1.key", why), 0);
    assert_int_equal(read_key("a.key.der", why), 0);
}

static void what_is_wrong_is_named(void **state)
{
    char why[500];
    shell(": >empty; head -c 300 a.pem >half.pem; echo hello >text");
    assert_int_equal(read_certs("empty", 0, why), ERR_INVALID);
    assert_string_equal(why, "empty: no certificate found: the file is empty");
    assert_int_equal(read_certs("a.key", 0, why), ERR_INVALID);
    assert_string_equal(
        why, "a.key: no certificate found: the file contains a private key");
    assert_int_equal(read_certs("half.pem", 0, why), ERR_INVALID);
    assert_int_equal(read_certs("text", 0, why), ERR_INVALID);
    assert_int_equal(read_certs("nowhere", 0, why), ERR_INVALID);
    assert_string_equal(why, "open nowhere: no such file or directory");
    assert_int_equal(read_certs(".", 0, why), ERR_INVALID);
    assert_string_equal(why, "open .: Is a directory");
    assert_int_equal(read_key("a.pem", why), ERR_INVALID);
    assert_string_equal(why,
                        "a.pem: no key found: the file contains a certificate");
    assert_int_equal(read_key("locked.key", why), ERR_INVALID);
    assert_string_equal(why, "locked.key: the key is password-protected; save "
                             "it without a password");
}

/* A damaged file is read or refused, without a crash. */
static void damaged_files(void **state)
{
    static const char *const files[] = {"a.pem", "a.der", "a.key", "a.key.der"};
    struct rng rng = {.state = 11};
    for (int round = 0; round < 2000; round++) {
        uint8_t bytes[4096];
        char why[500];
        FILE *f = fopen(files[round % 4], "rb");
        size_t size = fread(bytes, 1, sizeof bytes, f);
        fclose(f);
        for (uint64_t i = rng_below(&rng, 4) + 1; i > 0; i--) {
            bytes[rng_below(&rng, size)] = (uint8_t)rng_below(&rng, 256);
        }
        f = fopen("damaged", "wb");
        fwrite(bytes, 1, rng_below(&rng, 3) ? size : rng_below(&rng, size), f);
        fclose(f);
        int err = read_certs("damaged", 1, why);
        assert_true(err == 0 || (err == ERR_INVALID && why[0]));
        err = read_key("damaged", why);
        assert_true(err == 0 || (err == ERR_INVALID && why[0]));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(files_of_every_kind),
        cmocka_unit_test(what_is_wrong_is_named),
        cmocka_unit_test(damaged_files),
    };
    return cmocka_run_group_tests(tests, set_up, NULL);
}
