#include "load/load.h"

#include <stdio.h>
#include <stdlib.h>

#include "../test.h"

#include "base/rng.h"

enum { PUT, LIST, KINDS };

static struct load_row rows[LOAD_ROWS_MAX];

/* Reports a request as api/ does: large ones always, small ones as a random
 * sample. */
static void ask(struct load *l, const char *client, const char *key,
                const char *end, uint32_t kind, uint64_t bytes)
{
    struct load_request r = {
        .client = slice_str(client),
        .key = slice_str(key),
        .end = slice_str(end),
        .kind = kind,
        .sums = {.requests = 1, .bytes_out = bytes, .busy_ns = 10000},
    };
    load_count(l, kind, r.sums.bytes_in);
    load_count_answer(l, kind, 0, bytes);
    if (bytes < LOAD_LARGE_BYTES) {
        uint32_t n = load_draw(l);
        if (n == 0) {
            return;
        }
        r.is_sample = n > 1;
        r.sums.requests = n;
        r.sums.bytes_out *= n;
        r.sums.busy_ns *= n;
    }
    load_note(l, &r);
}

static uint32_t count_rows(const struct load *l, enum load_table_id id)
{
    uint32_t count = load_rows(l, id, rows);
    assert_true(count <= LOAD_ROWS_MAX);
    return count;
}

/* The row with this name in the result of the last count_rows(); NULL: there is
 * none. */
static const struct load_row *row(uint32_t count, const char *name)
{
    for (uint32_t i = 0; i < count; i++) {
        if (slice_eq_str(rows[i].name, name)) {
            return &rows[i];
        }
    }
    return NULL;
}

static void check_requests(uint32_t count, const char *name, uint64_t requests)
{
    const struct load_row *r = row(count, name);
    assert_non_null(r);
    uint64_t error = load_row_error(r);
    assert_in_range(r->sums.requests, requests > error ? requests - error : 0,
                    requests + error);
    assert_true(error < requests / 4);
}

/* A million keys and 5,000 clients. One client makes 20% of the requests, one
 * key gets 10%, one prefix 30%, and one client lists all keys. */
static void heavy_among_many(void **state)
{
    enum { REQUESTS = 1000000, EACH = REQUESTS / 10, LISTS = 50 };
    struct load *l = load_new(0, 5);
    struct rng rng = {.state = 11};
    char client[32], key[64];
    for (uint32_t i = 0; i < REQUESTS; i++) {
        uint64_t n = rng_below(&rng, 5000);
        snprintf(client, sizeof client, "10.1.%u.%u", (unsigned)(n / 250),
                 (unsigned)(n % 250));
        const char *who = i % 5 == 0 ? "busy" : client;
        if (i % 10 == 1) {
            ask(l, who, "/registry/leases/leader", "", PUT, 100);
            continue;
        }
        snprintf(key, sizeof key, "/registry/pods/ns-%u/pod-%u",
                 i % 10 < 5 ? 7 : (unsigned)rng_below(&rng, 1000), i);
        ask(l, who, key, "", PUT, 100);
        if (i % (REQUESTS / LISTS) == 0) {
            ask(l, "lister", "/registry/", "/registry0", LIST, 50 << 20);
        }
    }
    uint32_t count = count_rows(l, LOAD_BY_CLIENT);
    check_requests(count, "busy", 2 * EACH);
    const struct load_row *lister = row(count, "lister");
    assert_non_null(lister);
    assert_int_equal(lister->sums.requests, LISTS);
    assert_int_equal(lister->sums.bytes_out, (uint64_t)LISTS * (50 << 20));
    check_requests(count_rows(l, LOAD_BY_KEY), "/registry/leases/leader", EACH);

    count = count_rows(l, LOAD_BY_PREFIX);
    assert_true(count < 10);
    check_requests(count, "/registry/pods/ns-7/", 4 * EACH);
    check_requests(count, "/registry/pods/", 5 * EACH);
    check_requests(count, "/registry/leases/", EACH);
    assert_int_equal(row(count, "/registry/")->sums.bytes_out,
                     (uint64_t)LISTS * (50 << 20));

    struct load_sums puts, all = {0};
    load_kind(l, PUT, &puts);
    assert_int_equal(puts.requests, REQUESTS);
    for (uint32_t i = 0; i < count; i++) {
        all.requests += rows[i].sums.requests;
    }
    assert_in_range(all.requests, REQUESTS * 0.98, REQUESTS * 1.02);
    load_free(l);
}

/* Rare names are dropped. The count of a remaining name plus its error is at
 * least the true count. */
static void error_covers_what_was_missed(void **state)
{
    enum { NAMES = 4 * LOAD_CLIENTS, REQUESTS = 200000 };
    struct load *l = load_new(0, 3);
    struct rng rng = {.state = 17};
    uint64_t *counts = calloc(NAMES, sizeof *counts);
    char client[16];
    for (uint32_t i = 0; i < REQUESTS; i++) {
        uint64_t a = rng_below(&rng, NAMES), b = rng_below(&rng, NAMES);
        uint64_t n = a < b ? a : b;
        snprintf(client, sizeof client, "%u", (unsigned)n);
        counts[n]++;
        ask(l, client, "k", "", PUT, LOAD_LARGE_BYTES);
    }
    uint32_t count = count_rows(l, LOAD_BY_CLIENT);
    assert_int_equal(count, LOAD_CLIENTS);
    for (uint32_t i = 0; i < count; i++) {
        snprintf(client, sizeof client, "%.*s", (int)rows[i].name.size,
                 (const char *)rows[i].name.data);
        uint64_t truth = counts[atoi(client)];
        assert_true(rows[i].sums.requests <= truth);
        assert_true(rows[i].sums.requests + load_row_error(&rows[i]) >= truth);
    }
    free(counts);
    load_free(l);
}

/* With few requests the counts are exact, also after a period with many. */
static void few_are_counted_exactly(void **state)
{
    struct load *l = load_new(0, 1);
    for (int i = 0; i < 100000; i++) {
        ask(l, "a", "k", "", PUT, 100);
    }
    load_tick(l, LOAD_WINDOW_MS);
    load_tick(l, 2 * LOAD_WINDOW_MS);
    for (int i = 0; i < 444; i++) {
        ask(l, "b", "k", "", PUT, 100);
    }
    load_tick(l, 3 * LOAD_WINDOW_MS);
    assert_int_equal(count_rows(l, LOAD_BY_CLIENT), 1);
    assert_int_equal(rows[0].sums.requests, 444);
    assert_int_equal(rows[0].sums.bytes_out, 44400);
    assert_int_equal(load_row_error(&rows[0]), 0);
    load_free(l);
}

static bool is_odd(void *ctx, int64_t lease)
{
    return lease % 2;
}

static void owners_of_leases(void **state)
{
    struct load *l = load_new(0, 1);
    static struct load_owner owners[LOAD_OWNERS];
    assert_int_equal(load_leases(l, is_odd, NULL, owners), 0);
    for (int64_t i = 1; i <= 20; i++) {
        load_own(l, i, slice_str("a"));
    }
    load_own(l, 3, slice_str("b")); /* this client has renewed it last */
    assert_int_equal(load_leases(l, is_odd, NULL, owners), 2);
    assert_true(slice_eq_str(owners[0].client, "a"));
    assert_int_equal(owners[0].leases, 9);
    assert_int_equal(owners[1].leases, 1);
    /* Above the limit only the newest leases have an owner. */
    for (int64_t i = 0; i < 100000; i++) {
        load_own(l, 2 * i + 1, slice_str("c"));
    }
    assert_int_equal(load_leases(l, is_odd, NULL, owners), 1);
    assert_in_range(owners[0].leases, LOAD_OWNERS * 0.9, LOAD_OWNERS);
    load_free(l);
}

static void slow_requests_are_kept(void **state)
{
    struct load *l = load_new(0, 1);
    struct api_slow slow[LOAD_SLOW];
    assert_int_equal(load_slow_ones(l, 5, slow), 0);
    for (uint64_t i = 0; i < 40; i++) {
        char key[300];
        memset(key, 'k', sizeof key);
        load_note_slow(l, &(struct api_slow){.key = slice_of(key, sizeof key),
                                             .ended_ms = i,
                                             .took_ms = 1000 + i});
    }
    assert_int_equal(load_slow_ones(l, 40, slow), LOAD_SLOW);
    assert_int_equal(slow[0].took_ms, 1000 + LOAD_SLOW);
    assert_int_equal(slow[0].key.size, LOAD_TEXT_MAX);
    assert_int_equal(load_slow_ones(l, LOAD_SLOW_KEPT_MS + 30, slow), 9);
    load_free(l);
}

/* The counts cover two periods. Earlier requests are not counted. */
static void old_load_is_forgotten(void **state)
{
    struct load *l = load_new(1000, 1);
    ask(l, "a", "x/1", "", PUT, 20000);
    ask(l, "a", "x/1", "", PUT, 30000);
    load_tick(l, 1000 + LOAD_WINDOW_MS);
    ask(l, "a", "x/1", "", PUT, 25000);
    ask(l, "b", "x/2", "", PUT, 25000);
    uint32_t count = count_rows(l, LOAD_BY_CLIENT);
    assert_int_equal(count, 2);
    assert_int_equal(row(count, "a")->sums.requests, 3);
    assert_int_equal(load_span_ms(l, 9000), 8000);
    struct load_answer answers[2 * LOAD_LARGEST];
    assert_int_equal(load_largest(l, answers), 2);
    for (int i = 0; i < 2; i++) {
        bool is_a = slice_eq_str(answers[i].client, "a");
        assert_int_equal(answers[i].count, is_a ? 3 : 1);
        assert_int_equal(answers[i].bytes, is_a ? 30000 : 25000);
        assert_true(slice_eq_str(answers[i].key, is_a ? "x/1" : "x/2"));
    }
    load_tick(l, 1000 + 2 * LOAD_WINDOW_MS);
    assert_int_equal(row(count_rows(l, LOAD_BY_CLIENT), "a")->sums.requests, 1);
    load_tick(l, 1000 + 3 * LOAD_WINDOW_MS);
    assert_int_equal(count_rows(l, LOAD_BY_CLIENT), 0);
    assert_int_equal(count_rows(l, LOAD_BY_PREFIX), 0);
    assert_int_equal(load_largest(l, answers), 0);
    load_free(l);
}

static void check_prefix(const char *key, const char *end, const char *prefix)
{
    struct load *l = load_new(0, 1);
    ask(l, "a", key, end, LIST, 1 << 20);
    uint32_t count = count_rows(l, LOAD_BY_PREFIX);
    assert_int_equal(count, 1);
    if (!slice_eq_str(rows[0].name, prefix)) {
        fail_msg("%s..%s is in %.*s", key, end, (int)rows[0].name.size,
                 (const char *)rows[0].name.data);
    }
    load_free(l);
}

static void prefixes_of_requests(void **state)
{
    check_prefix("/a/b/c", "", "/a/b/");
    check_prefix("/a", "", "");
    check_prefix("user:17:name", "", "user:17:");
    check_prefix("plain", "", "");
    check_prefix("/a/b/", "/a/b0", "/a/b/");
    /* the remaining part of a paged list */
    check_prefix("/a/b/x", "/a/b0", "/a/b/");
    check_prefix("/a/b", "/a/c", "/a/");
    check_prefix("/a/b1", "/a/b7", "/a/");
    check_prefix("/a/1/x", "/b", "");
    char deep[600] = "";
    for (int i = 0; i < 299; i++) {
        deep[2 * i] = 'd';
        deep[2 * i + 1] = '/';
    }
    check_prefix(deep, "", "d/d/d/d/d/d/d/");
}

/* Long names with the same beginning are different, although only the beginning
 * is stored. */
static void long_names(void **state)
{
    struct load *l = load_new(0, 1);
    char a[400], b[400];
    memset(a, 'x', sizeof a);
    memset(b, 'x', sizeof b);
    a[398] = 'a';
    a[399] = b[399] = 0;
    for (int i = 0; i < 2; i++) {
        ask(l, "c", a, "", PUT, 1 << 20);
        ask(l, "c", b, "", PUT, 1 << 20);
        load_tick(l, LOAD_WINDOW_MS);
    }
    assert_int_equal(count_rows(l, LOAD_BY_KEY), 2);
    assert_int_equal(rows[0].sums.requests, 2);
    assert_int_equal(rows[0].name.size, LOAD_TEXT_MAX);
    assert_int_equal(rows[0].name_size, 399);
    load_free(l);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(heavy_among_many),
        cmocka_unit_test(error_covers_what_was_missed),
        cmocka_unit_test(few_are_counted_exactly),
        cmocka_unit_test(owners_of_leases),
        cmocka_unit_test(slow_requests_are_kept),
        cmocka_unit_test(old_load_is_forgotten),
        cmocka_unit_test(prefixes_of_requests),
        cmocka_unit_test(long_names),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
