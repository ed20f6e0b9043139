/*
 * A file in the age format, and a file of keys. A file has the same result in
 * pieces as in one, and only what the seeds have is ever decrypted.
 */
#include "backup/age.h"
#include "fuzz.h"

static const char content[] = "the plain text";
static const struct age_keys identities = {.all = {{8, 7, 6}}, .count = 1};

static int append(void *ctx, struct slice bytes)
{
    return buf_append_slice(ctx, bytes);
}

static int decrypt(struct slice input, size_t piece_max)
{
    struct buf plain = BUF_INIT(1 << 20), why = BUF_INIT(1024);
    struct age_reader *r =
        age_reader_new(&identities, (struct byte_sink){append, &plain}, &why);
    int err = piece_max ? 0 : age_reader_add(r, input);
    while (piece_max && !err && input.size) {
        err = age_reader_add(r, fuzz_cut(&input, piece_max));
    }
    err = err ? err : age_reader_end(r);
    CHECK(err ? why.size > 0 && !memchr(why.data, '\n', why.size)
              : slice_eq_str(buf_slice(&plain), content));
    age_reader_free(r);
    buf_release(&plain);
    buf_release(&why);
    return err;
}

static void parse_keys(struct slice input, enum age_key_kind kind)
{
    struct age_keys keys = {0}, again = {0};
    struct buf text = BUF_INIT(1024), why = BUF_INIT(1024);
    if (age_keys_parse(&keys, kind, input, &why) == 0) {
        age_key_encode(keys.all[0], kind, &text);
        CHECK(age_keys_parse(&again, kind, buf_slice(&text), &why) == 0);
        CHECK(memcmp(keys.all[0], again.all[0], AGE_KEY_SIZE) == 0);
    }
    buf_release(&text);
    buf_release(&why);
}

static void run(struct slice input)
{
    CHECK(decrypt(input, 0) == decrypt(input, 40));
    parse_keys(input, AGE_RECIPIENT);
    parse_keys(input, AGE_IDENTITY);
}

static void make_file(struct buf *out)
{
    struct age_keys recipients = {.count = 2};
    age_key_public((uint8_t[AGE_KEY_SIZE]){64}, recipients.all[0]);
    age_key_public(identities.all[0], recipients.all[1]);
    struct age_writer *w =
        age_writer_new(&recipients, (struct byte_sink){append, out});
    age_writer_add(w, slice_str(content));
    age_writer_end(w);
    age_writer_free(w);
}

/* The memory with which OpenSSL starts is no cost of an input. */
__attribute__((constructor)) static void start_openssl(void)
{
    struct buf b = BUF_INIT(1 << 12);
    make_file(&b);
    CHECK(decrypt(buf_slice(&b), 0) == 0);
    buf_release(&b);
}

static void seeds(void)
{
    struct buf b = BUF_INIT(1 << 12);
    uint8_t recipient[AGE_KEY_SIZE];
    make_file(&b);
    fuzz_seed("file", buf_slice(&b));
    age_key_public(identities.all[0], recipient);
    buf_reset(&b, b.max);
    buf_append_str(&b, "# a comment\r\n");
    age_key_encode(recipient, AGE_RECIPIENT, &b);
    fuzz_seed("recipients", buf_slice(&b));
    buf_release(&b);
}

const struct fuzz_target fuzz_target = {
    .run = run, .seeds = seeds, .edges_per_byte = 2000, .heap_per_byte = 20000};
