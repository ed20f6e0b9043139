#include "cli/commands/top/top.h"

#include "../test.h"

#include "base/rng.h"
#include "base/text.h"

static void check(const char *name, size_t size, size_t width, const char *want)
{
    struct buf out = BUF_INIT(4096);
    top_text(&out, slice_of(name, size), width);
    if (!slice_eq_str(buf_slice(&out), want)) {
        fail_msg("\"%.*s\", not \"%s\"", (int)out.size, (const char *)out.data,
                 want);
    }
    buf_release(&out);
}
#define CHECK(name, width, want) check(name, sizeof(name) - 1, width, want)

static void names(void **state)
{
    CHECK("/a/b", 20, "/a/b");
    CHECK("caf\u00e9 \u65e5\u672c", 9, "caf\u00e9 \u65e5\u672c");
    CHECK("\x1b[2J\n\t\0\x7f", 40, "\\x1b[2J\\x0a\\x09\\x00\\x7f");
    CHECK("\xff\xe6\x97", 40, "\\xff\\xe6\\x97");
    CHECK("a\u202eb\u200bc\u0301", 40, "a\\u202eb\\u200bc\\u0301");
    CHECK("\U0001f600", 40, "\\U0001f600");
}

static void long_names(void **state)
{
    CHECK("0123456789", 10, "0123456789");
    CHECK("0123456789", 9, "0123\u20266789");
    CHECK("0123456789", 2, "\u20269");
    CHECK("0123456789", 1, "\u2026");
    CHECK("0123456789", 0, "");
    /* No character is cut, and no escape. */
    CHECK("\u65e5\u672c\u8a9e", 4, "\u2026\u8a9e");
    CHECK("ab\x1b\x1b\x1b", 8, "ab\u2026\\x1b");
}

/* Whatever the bytes are, nothing reaches the terminal that moves its cursor,
 * and the columns are kept. */
static void any_bytes(void **state)
{
    struct rng rng = {.state = 7};
    for (int i = 0; i < 20000; i++) {
        uint8_t name[40];
        struct buf out = BUF_INIT(4096);
        size_t size = rng_below(&rng, sizeof name), width = rng_below(&rng, 60);
        for (size_t k = 0; k < size; k++) {
            name[k] = (uint8_t)rng_next(&rng);
        }
        top_text(&out, slice_of(name, size), width);
        assert_true(text_is_utf8(buf_slice(&out)));
        size_t characters = 0;
        for (size_t k = 0; k < out.size; k++) {
            assert_true(out.data[k] >= 0x20 && out.data[k] != 0x7f);
            characters += (out.data[k] & 0xc0) != 0x80;
        }
        assert_true(characters <= width);
        buf_release(&out);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(names),
        cmocka_unit_test(long_names),
        cmocka_unit_test(any_bytes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
