/* What a reader of the age format must refuse. backup/encrypted.bats
 * compares with age itself. */
#include "../test.h"
#include "backup/age.h"
#include "base/err.h"

enum { CHUNK = 64 << 10, TAG = 16 };

static struct age_keys recipients = {.count = 1}, identities = {.count = 1};
static uint8_t content[2 * CHUNK];
static struct buf file = BUF_INIT(1 << 20), why = BUF_INIT(1024);

static int append(void *ctx, struct slice bytes)
{
    return buf_append_slice(ctx, bytes);
}

static void seal(size_t size)
{
    buf_reset(&file, file.max);
    struct age_writer *w =
        age_writer_new(&recipients, (struct byte_sink){append, &file});
    assert_int_equal(age_writer_add(w, slice_of(content, size)), 0);
    assert_int_equal(age_writer_end(w), 0);
    age_writer_free(w);
}

static int unseal(struct slice bytes)
{
    struct buf plain = BUF_INIT(1 << 20);
    buf_reset(&why, why.max);
    struct age_reader *r =
        age_reader_new(&identities, (struct byte_sink){append, &plain}, &why);
    int err = age_reader_add(r, bytes);
    err = err ? err : age_reader_end(r);
    assert_true(
        slice_starts(slice_of(content, sizeof content), buf_slice(&plain)));
    age_reader_free(r);
    buf_release(&plain);
    return err;
}

static void each_changed_byte_and_each_cut(void **state)
{
    seal(5);
    assert_int_equal(unseal(buf_slice(&file)), 0);
    for (size_t i = 0; i < file.size; i++) {
        assert_int_equal(unseal(slice_of(file.data, i)), ERR_CORRUPT);
        file.data[i] ^= 1;
        assert_int_not_equal(unseal(buf_slice(&file)), 0);
        file.data[i] ^= 1;
    }
}

static void missing_last_chunk_and_appended_bytes(void **state)
{
    seal(2 * CHUNK);
    assert_int_equal(unseal(buf_slice(&file)), 0);
    assert_int_equal(unseal(slice_of(file.data, file.size - CHUNK - TAG)),
                     ERR_CORRUPT);
    buf_append_byte(&file, 0);
    assert_int_equal(unseal(buf_slice(&file)), ERR_CORRUPT);
}

#define ZEROS                                                              \
    "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA" /* and one more digit: 32 \
                                                    bytes */
#define NINE "CQAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"
#define HEADER(stanzas) AGE_MAGIC stanzas "--- " ZEROS "A\n"

static void headers(void **state)
{
    static const struct {
        const char *text, *why;
    } all[] = {
        {HEADER("-> X25519 " NINE "A\n" ZEROS "A\n"),
         "does not match --identity"},
        {HEADER("-> unknown a b\n\n"), "does not match --identity"},
        {HEADER("-> scrypt a 18\n" ZEROS "A\n"), "passphrase"},
        {HEADER(""), "malformed"},
        {HEADER("-> unknown\n"), "malformed"},
        {HEADER("-> unknown  a\n\n"), "malformed"},
        {HEADER("-> X25519 " ZEROS "A\n" ZEROS "A\n"), "malformed"},
        {HEADER("-> X25519 " NINE "B\n" ZEROS "A\n"), "malformed"},
        {HEADER("-> X25519 " NINE "A=\n" ZEROS "A\n"), "malformed"},
        {HEADER("-> X25519 " NINE "A a\n" ZEROS "A\n"), "malformed"},
        {HEADER("-> X25519 " NINE "A\n" ZEROS "AA\n"), "malformed"},
        {HEADER("-> X25519 " NINE "A\r\n" ZEROS "A\r\n"), "malformed"},
    };
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        assert_int_not_equal(unseal(slice_str(all[i].text)), 0);
        if (!strstr(buf_text(&why), all[i].why)) {
            fail_msg("%zu: %s", i, buf_text(&why));
        }
    }
}

static void keys_as_people_save_them(void **state)
{
    struct buf text = BUF_INIT(1024), wide = BUF_INIT(1024);
    struct age_keys keys = {0};
    buf_append_str(&text, "# created: today\r\n  ");
    age_key_encode(identities.all[0], AGE_IDENTITY, &text);
    buf_append_str(&text, " # mine\r\n");
    buf_append_str(&wide, "\xff\xfe");
    for (size_t i = 0; i < text.size; i++) {
        buf_append(&wide, (uint8_t[]){text.data[i], 0}, 2);
    }
    assert_int_equal(
        age_keys_parse(&keys, AGE_IDENTITY, buf_slice(&wide), &why), 0);
    assert_memory_equal(keys.all[0], identities.all[0], AGE_KEY_SIZE);
    /* A public key of low order would give a secret that everybody knows. */
    buf_reset(&text, text.max);
    age_key_encode((uint8_t[AGE_KEY_SIZE]){0}, AGE_RECIPIENT, &text);
    assert_int_equal(
        age_keys_parse(&keys, AGE_RECIPIENT, buf_slice(&text), &why),
        ERR_INVALID);
    buf_release(&text);
    buf_release(&wide);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_changed_byte_and_each_cut),
        cmocka_unit_test(missing_last_chunk_and_appended_bytes),
        cmocka_unit_test(headers),
        cmocka_unit_test(keys_as_people_save_them),
    };
    age_key_generate(identities.all[0], recipients.all[0]);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
