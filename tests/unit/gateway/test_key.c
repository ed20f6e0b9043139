/* Heads of requests under /kv/, and names and ranges as text. */
#include "../test.h"

#include "base/buf.h"
#include "gateway/key.h"

enum { HEADERS_MAX = 3 };

struct row {
    const char *method, *target;
    const char *headers[2 * HEADERS_MAX + 1];
    int status;
    const char *name;
    enum key_action action;
};

static const struct row rows[] = {
    {"GET", "/kv/app/color", {NULL}, 0, "app/color", KEY_READ},
    {"HEAD", "/kv/a", {NULL}, 0, "a", KEY_READ},
    {"PUT", "/kv//registry/pods", {NULL}, 0, "/registry/pods", KEY_WRITE},
    {"GET", "/kv/a/../b", {NULL}, 0, "a/../b", KEY_READ},
    {"GET", "/kv/two%20words%3f", {NULL}, 0, "two words?", KEY_READ},
    {"GET", "/kv/caf\xc3\xa9", {NULL}, 0, "caf\xc3\xa9", KEY_READ},
    {"GET", "/kv/a+b", {NULL}, 0, "a+b", KEY_READ},
    {"PUT", "/kv/ends%2F", {NULL}, 0, "ends/", KEY_WRITE},
    {"GET", "/kv/a?wait", {NULL}, 0, "a", KEY_WAIT},
    {"GET", "/kv/a?wait=true&after=17", {NULL}, 0, "a", KEY_WAIT},
    {"GET", "/kv/a?after=17", {NULL}, 0, "a", KEY_WAIT},
    {"GET", "/kv/a?wait=false", {NULL}, 0, "a", KEY_READ},
    {"GET", "/kv/a?&rev=3&", {NULL}, 0, "a", KEY_READ},
    {"GET", "/kv/a/", {"Accept", "text/event-stream"}, 0, "a/", KEY_FOLLOW},
    {"POST", "/kv/n?increment=-2", {NULL}, 0, "n", KEY_INCREMENT},
    {"POST", "/kv/n?lock&ttl=1m", {NULL}, 0, "n", KEY_LOCK},
    {"DELETE", "/kv/a/?recurse", {NULL}, 0, "a/", KEY_DELETE},
    {"PUT", "/kv/a", {"if-match", "W/\"17\""}, 0, "a", KEY_WRITE},
    {"PUT", "/kv/a", {"If-None-Match", "*"}, 0, "a", KEY_WRITE},
    {"PUT", "/kv/a", {"If-Match", "\"x\", \"3\""}, 0, "a", KEY_WRITE},
    {"GET", "/kv/a/", {"If-None-Match", "\"3\""}, 0, "a/", KEY_READ},
    {"GET", "/kv/a?wait", {"If-None-Match", "\"3\""}, 0, "a", KEY_WAIT},
    {"GET", "/kv/a?after=%2217-gzip%22", {NULL}, 0, "a", KEY_WAIT},
    {"GET", "/kv/a?after=17@9f", {NULL}, 0, "a", KEY_WAIT},
    {"POST", "/kv/a?lock&ttl=5&wait=false", {NULL}, 0, "a", KEY_LOCK},
    {"POST", "/kv/a?renew", {NULL}, 0, "a", KEY_RENEW},
    {"POST", "/kv/a?renew&ttl=5", {NULL}, 400, NULL, 0},
    {"GET", "/kv/a?after=-1", {NULL}, 400, NULL, 0},
    {"GET", "/kv/a?after=17@", {NULL}, 400, NULL, 0},
    {"GET", "/kv/a?after=9223372036854775808", {NULL}, 400, NULL, 0},
    {"DELETE", "/kv/a/?recurse", {"If-Match", "*"}, 400, NULL, 0},
    {"POST", "/kv/a?increment", {"If-Unmodified-Since", "x"}, 400, NULL, 0},
    {"PUT", "/kv/a", {"If-Match", "x"}, 400, NULL, 0},
    {"PUT", "/kv/a", {"If-Match", "\"17"}, 400, NULL, 0},
    {"PUT", "/kv/a", {"If-Match", "99999999999999999999"}, 400, NULL, 0},
    {"PUT", "/kv/a", {"Content-Encoding", "gzip"}, 415, NULL, 0},
    {"PUT", "/kv/a", {"Content-Range", "bytes 2-3/4"}, 400, NULL, 0},
    {"POST", "/kv/a", {"Content-Type", "multipart/form-data"}, 415, NULL, 0},
    {"PUT", "/kv/a/", {NULL}, 400, NULL, 0},
    {"PUT", "/kv/", {NULL}, 400, NULL, 0},
    {"PUT", "/kv/a%2", {NULL}, 400, NULL, 0},
    {"PUT", "/kv/a%zz", {NULL}, 400, NULL, 0},
    {"PUT", "/kv/a?ttl=0", {NULL}, 400, NULL, 0},
    {"PUT", "/kv/a?ttl=-5s", {NULL}, 400, NULL, 0},
    {"PUT", "/kv/a?ttl=5%00", {NULL}, 400, NULL, 0},
    {"PUT", "/kv/a?increment", {NULL}, 400, NULL, 0},
    {"GET", "/kv/a?ttl=5", {NULL}, 400, NULL, 0},
    {"GET", "/kv/a?what", {NULL}, 400, NULL, 0},
    {"GET", "/kv/a?recurse", {NULL}, 400, NULL, 0},
    {"GET", "/kv/a?rev=2&wait", {NULL}, 400, NULL, 0},
    {"DELETE", "/kv/a/", {NULL}, 400, NULL, 0},
    {"POST", "/kv/a?lock", {NULL}, 400, NULL, 0},
    {"PATCH", "/kv/a", {NULL}, 405, NULL, 0},
};

static void heads(void **state)
{
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        const struct row *r = &rows[i];
        struct arena arena;
        struct key_request got;
        const char *why = NULL;
        arena_init(&arena);
        int status = key_request_read(&arena, r->method, r->target, r->headers,
                                      &got, &why);
        if (status != r->status || (status == 0) != (why == NULL) ||
            (status == 0 &&
             (got.action != r->action || !slice_eq_str(got.name, r->name)))) {
            fail_msg("%s %s: %d %s", r->method, r->target, status,
                     why ? why : "");
        }
        arena_release(&arena);
    }
}

static void lifetimes_are_rounded_up(void **state)
{
    static const struct {
        const char *target;
        int64_t seconds;
    } ttls[] = {
        {"/kv/a?ttl=30", 30}, {"/kv/a?ttl=1m30s", 90}, {"/kv/a?ttl=100ms", 1}};
    for (size_t i = 0; i < sizeof ttls / sizeof *ttls; i++) {
        struct arena arena;
        struct key_request got;
        const char *why, *const none[] = {NULL};
        arena_init(&arena);
        assert_int_equal(
            key_request_read(&arena, "PUT", ttls[i].target, none, &got, &why),
            0);
        assert_int_equal(got.ttl_s, ttls[i].seconds);
        arena_release(&arena);
    }
}

/* Each line of a list can be appended to a URL. */
static void names_as_text(void **state)
{
    struct buf b = BUF_INIT(1000);
    key_put_name(&b, slice_str("a/b c\n?#%\xff\xc3\xa9\xc2\x9b{1}"));
    assert_string_equal(buf_text(&b), "a/b%20c%0A%3F%23%25%FF\xc3\xa9%C2%9B"
                                      "%7B1%7D");
    b.size = 0;
    key_put_value(&b, slice_str("50 % of\n\x1b[2J"));
    assert_string_equal(buf_text(&b), "50 %25 of%0A%1B[2J");
    buf_release(&b);
}

static void ranges(void **state)
{
    static const struct {
        const char *header;
        int status;
        size_t from, to;
    } all[] = {
        {"bytes=0-0", 206, 0, 1},
        {"bytes=2-", 206, 2, 10},
        {"bytes=-3", 206, 7, 10},
        {"bytes=-30", 206, 0, 10},
        {"bytes=5-99", 206, 5, 10},
        {"bytes=10-", 416, 10, 10},
        {"bytes=-0", 416, 10, 10},
        {"bytes=3-2", 0, 0, 0},
        {"bytes=0-1,4-5", 0, 0, 0},
        {"bytes=-", 0, 0, 0},
        {"lines=1-2", 0, 0, 0},
        {"bytes=", 0, 0, 0},
        {"bytes=99999999999999999999-", 0, 0, 0},
    };
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        size_t from = 0, to = 0;
        assert_int_equal(key_find_range(all[i].header, 10, &from, &to),
                         all[i].status);
        assert_int_equal(from, all[i].from);
        assert_int_equal(to, all[i].to);
    }
}

#define BEFORE "Sun, 06 Nov 1994 08:49:36 GMT"
#define THEN "Sun, 06 Nov 1994 08:49:37 GMT"

/* The key was last changed in revision 17, at THEN. */
static void preconditions(void **state)
{
    static const struct {
        const char *method;
        const char *headers[2 * HEADERS_MAX + 1];
        enum key_verdict verdict;
    } all[] = {
        {"PUT", {"If-Match", "\"3\", \"a,b\" ,W/\"17\""}, KEY_PROCEED},
        {"PUT", {"If-Match", "\"17\"", "If-Match", "\"3\""}, KEY_PROCEED},
        {"PUT", {"If-Match", "\"17-gzip\""}, KEY_PROCEED},
        {"PUT", {"If-Match", "\"17-x\", \"170\""}, KEY_FAILED},
        {"PUT", {"If-Match", ""}, KEY_FAILED},
        {"PUT", {"If-None-Match", "*"}, KEY_FAILED},
        {"GET", {"If-None-Match", "\"3\", \"17\""}, KEY_NOT_MODIFIED},
        {"GET", {"If-None-Match", "*", "If-Match", "3"}, KEY_FAILED},
        {"PUT", {"If-Unmodified-Since", THEN}, KEY_PROCEED},
        {"PUT", {"If-Unmodified-Since", BEFORE}, KEY_FAILED},
        {"PUT",
         {"If-Unmodified-Since", "Sunday, 06-Nov-94 08:49:36 GMT"},
         KEY_FAILED},
        {"PUT",
         {"If-Unmodified-Since", "Sun Nov  6 08:49:36 1994"},
         KEY_FAILED},
        {"PUT", {"If-Unmodified-Since", "yesterday"}, KEY_PROCEED},
        {"PUT", {"If-Unmodified-Since", BEFORE, "If-Match", "17"}, KEY_PROCEED},
        {"GET", {"If-Modified-Since", THEN}, KEY_NOT_MODIFIED},
        {"GET", {"If-Modified-Since", BEFORE}, KEY_PROCEED},
        {"PUT", {"If-Modified-Since", THEN}, KEY_PROCEED},
        {"GET", {"If-Modified-Since", THEN, "If-None-Match", "3"}, KEY_PROCEED},
        {"GET", {"If-Range", "\"17\""}, KEY_PROCEED},
        {"GET", {"If-Range", "\"3\""}, KEY_PROCEED_WHOLE},
        {"GET", {"If-Range", "W/\"17\""}, KEY_PROCEED_WHOLE},
        {"GET", {"If-Range", "\"17-gzip\""}, KEY_PROCEED_WHOLE},
        {"GET", {"If-Range", THEN}, KEY_PROCEED_WHOLE},
    };
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        struct arena arena;
        struct key_request r;
        const char *why;
        arena_init(&arena);
        assert_int_equal(key_request_read(&arena, all[i].method, "/kv/a",
                                          all[i].headers, &r, &why),
                         0);
        if (key_evaluate(&r.conditions, r.action == KEY_READ, 17, 784111777) !=
            all[i].verdict) {
            fail_msg("%s %s: %s", all[i].method, all[i].headers[0],
                     all[i].headers[1]);
        }
        arena_release(&arena);
    }
    /* A proxy does not know the time, so the key may have changed. */
    const struct key_conditions since = {.unmodified_since = THEN};
    assert_int_equal(key_evaluate(&since, false, 17, 0), KEY_FAILED);
}

static void empty_parameters_take_no_memory(void **state)
{
    static const char *const no_headers[] = {NULL};
    char target[1000] = "/kv/a?";
    struct arena arena;
    struct key_request r;
    const char *why;
    memset(target + strlen(target), '&', 900);
    arena_init(&arena);
    assert_int_equal(
        key_request_read(&arena, "GET", target, no_headers, &r, &why), 0);
    assert_in_range(arena.used, 0, 100);
    arena_release(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(heads),
        cmocka_unit_test(lifetimes_are_rounded_up),
        cmocka_unit_test(names_as_text),
        cmocka_unit_test(ranges),
        cmocka_unit_test(preconditions),
        cmocka_unit_test(empty_parameters_take_no_memory)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
