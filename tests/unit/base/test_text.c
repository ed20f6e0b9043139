#include "../test.h"
#include "base/err.h"
#include "base/rng.h"
#include "base/text.h"

static void check_text(struct buf *b, const char *want)
{
    buf_append_byte(b, '\0');
    assert_string_equal((const char *)b->data, want);
    b->size = 0;
}

static void durations_print_as_go_prints_them(void **state)
{
    static const struct {
        int64_t ns;
        const char *text;
    } rows[] = {
        {0, "0s"},
        {1, "1ns"},
        {1500, "1.5\u00b5s"},
        {2000000, "2ms"},
        {1234567, "1.234567ms"},
        {1000000000, "1s"},
        {90000000000, "1m30s"},
        {3600000000000, "1h0m0s"},
        {3661500000000, "1h1m1.5s"},
        {-1500000, "-1.5ms"},
    };
    struct buf b = BUF_INIT(1000);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        text_duration(&b, rows[i].ns);
        check_text(&b, rows[i].text);
        int64_t back;
        assert_int_equal(text_parse_duration(rows[i].text, &back), 0);
        assert_int_equal(back, rows[i].ns);
    }
    buf_release(&b);
}

static void bad_durations_are_refused(void **state)
{
    static const char *const rows[] = {"",    "5", "1x",    ".s", "s",
                                       "1h2", "-", "1..5s", "abc"};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        int64_t ns = 77;
        assert_int_equal(text_parse_duration(rows[i], &ns), ERR_INVALID);
        assert_int_equal(ns, 77);
    }
}

static void numbers_at_their_limits(void **state)
{
    uint64_t u = 0;
    int64_t i = 0;
    assert_int_equal(text_parse_u64("18446744073709551615", 10, &u), 0);
    assert_true(u == UINT64_MAX);
    assert_int_equal(text_parse_u64("18446744073709551616", 10, &u),
                     ERR_TOO_LARGE);
    assert_int_equal(text_parse_u64("0x1F", 0, &u), 0);
    assert_int_equal(u, 31);
    assert_int_equal(text_parse_u64("0b101", 0, &u), 0);
    assert_int_equal(u, 5);
    assert_int_equal(text_parse_u64("1_000", 0, &u), 0);
    assert_int_equal(u, 1000);
    assert_int_equal(text_parse_u64("0", 0, &u), 0);
    assert_int_equal(u, 0);
    assert_int_equal(text_parse_u64("", 10, &u), ERR_INVALID);
    assert_int_equal(text_parse_u64("12a", 10, &u), ERR_INVALID);
    assert_int_equal(text_parse_u64("-1", 10, &u), ERR_INVALID);
    assert_int_equal(text_parse_i64("-9223372036854775808", 10, &i), 0);
    assert_true(i == INT64_MIN);
    assert_int_equal(text_parse_i64("9223372036854775808", 10, &i),
                     ERR_TOO_LARGE);
}

static void json_strings_are_escaped_and_utf8(void **state)
{
    struct buf b = BUF_INIT(1000);
    text_json_string(&b, slice_str("a\"b\\c\n\t\x01\u00e9"));
    check_text(&b, "\"a\\\"b\\\\c\\n\\t\\u0001\u00e9\"");
    text_json_string(&b, slice_of("\xff\xc0\x80z", 4));
    check_text(&b, "\"\\ufffd\\ufffd\\ufffdz\"");
    buf_release(&b);
}

static void a_long_json_string_is_the_same_as_its_pieces(void **state)
{
    static const char *const pieces[][2] = {
        {"a", "a"},          {"\x1f", "\\u001f"},
        {"\r", "\\r"},       {"\"", "\\\""},
        {"\x7f", "\x7f"},    {"\u20ac", "\u20ac"},
        {"\xff", "\\ufffd"}, {"\U0001f600", "\U0001f600"}};
    struct rng r = {1};
    for (int round = 0; round < 200; round++) {
        struct buf in = BUF_INIT(SIZE_MAX), want = in, got = in;
        bool is_text = true;
        buf_append_byte(&want, '"');
        for (uint64_t left = rng_below(&r, 1000); left; left--) {
            uint64_t i = rng_below(&r, 1 + round % 8);
            buf_append_str(&in, pieces[i][0]);
            buf_append_str(&want, pieces[i][1]);
            is_text &= strcmp(pieces[i][0], "\xff") != 0;
        }
        buf_append_byte(&want, '"');
        assert_int_equal(text_json_string(&got, buf_slice(&in)), is_text);
        assert_string_equal(buf_text(&got), buf_text(&want));
        buf_release(&in);
        buf_release(&want);
        buf_release(&got);
    }
}

static void utf8_has_one_spelling_for_each_character(void **state)
{
    static const struct {
        const char *text;
        bool want;
    } rows[] = {
        {"", true},
        {"3.5", true},
        {"\xc3\xa9", true},
        {"\xe2\x82\xac", true},
        {"\xf0\x9f\x98\x80", true},
        {"\xc0\x80", false},
        {"\xc3", false},
        {"\x80", false},
        {"\xed\xa0\x80", false},
        {"\xe0\x80\x80", false},
        {"\xf4\x90\x80\x80", false},
        {"\xf5\x80\x80\x80", false},
        {"\xe2\x82", false},
        {"\xc3(", false},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        assert_int_equal(text_is_utf8(slice_str(rows[i].text)), rows[i].want);
    }
}

static void base64_both_ways(void **state)
{
    static const char *const rows[][2] = {{"", ""},
                                          {"f", "Zg=="},
                                          {"fo", "Zm8="},
                                          {"foo", "Zm9v"},
                                          {"foob", "Zm9vYg=="},
                                          {"fooba", "Zm9vYmE="},
                                          {"foobar", "Zm9vYmFy"}};
    struct buf b = BUF_INIT(1000);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        text_base64(&b, slice_str(rows[i][0]));
        check_text(&b, rows[i][1]);
        assert_int_equal(text_parse_base64(slice_str(rows[i][1]), &b), 0);
        check_text(&b, rows[i][0]);
    }
    assert_int_equal(text_parse_base64(slice_str("Zg"), &b), 0);
    check_text(&b, "f");
    assert_int_equal(text_parse_base64(slice_str("-_8="), &b), 0);
    b.size = 0;
    assert_int_equal(text_parse_base64(slice_str("Z"), &b), ERR_INVALID);
    assert_int_equal(text_parse_base64(slice_str("Z!=="), &b), ERR_INVALID);
    assert_int_equal(text_parse_base64(slice_str("Zg="), &b), ERR_INVALID);
    buf_release(&b);
}

static void ends_of_texts(void **state)
{
    assert_true(text_ends_with("abc", "bc"));
    assert_true(text_ends_with("abc", ""));
    assert_false(text_ends_with("bc", "abc"));
    assert_false(text_ends_with("abcd", "bc"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(durations_print_as_go_prints_them),
        cmocka_unit_test(bad_durations_are_refused),
        cmocka_unit_test(numbers_at_their_limits),
        cmocka_unit_test(json_strings_are_escaped_and_utf8),
        cmocka_unit_test(a_long_json_string_is_the_same_as_its_pieces),
        cmocka_unit_test(utf8_has_one_spelling_for_each_character),
        cmocka_unit_test(base64_both_ways),
        cmocka_unit_test(ends_of_texts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
