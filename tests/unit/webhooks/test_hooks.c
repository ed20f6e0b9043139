/* What is posted to targets that accept, fail or do not answer. */
#include "harness.h"

static void
test_changes_arrive_in_order_and_only_those_below_the_prefix(void **state)
{
    put("app/before", "1");
    put(HOOKS_PREFIX "app", HOOK("app/"));
    run_after(0);
    assert_int_equal(f.count, 0);
    put("app/a", "1");
    put("other", "1");
    expect(0, "{\"hook\":\"app\",\"events\":[" PUT("app/a", "4", "1") "]}");
    assert_string_equal(f.posts[0].url, "http://h/");
    assert_string_equal(f.posts[0].id, "app-3-4");
    assert_string_equal(f.posts[0].signature, "");
    /* While the first POST is under way, changes are collected. */
    put("app/a", "2");
    del("app/a");
    run_after(0);
    assert_int_equal(f.count, 1);
    answer(0, 200);
    expect(0, "{\"hook\":\"app\",\"events\":[" PUT(
                  "app/a", "6", "2") ",{\"type\":\"delete\",\"key\":\"app/a\","
                                     "\"revision\":7}]}");
    answer(0, 204);
    assert_int_equal(f.count, 0);
}

static void test_bytes_that_are_not_text_are_base64(void **state)
{
    put(HOOKS_PREFIX "app", HOOK("app/"));
    run_after(0);
    put("app/\xff", "\x80\"");
    expect(0, "{\"hook\":\"app\",\"events\":[{\"type\":\"put\",\"key_base64\":"
              "\"YXBwL/8=\",\"revision\":3,\"value_base64\":\"gCI=\"}]}");
}

static void
test_a_failing_target_gets_the_same_again_and_delays_no_other(void **state)
{
    put(HOOKS_PREFIX "app", HOOK("app/"));
    put(HOOKS_PREFIX "all", HOOK(""));
    run_after(0);
    put("app/a", "1");
    run_after(0);
    assert_int_equal(f.count, 2);
    char *first = mem_strdup(f.posts[1].body), *id = mem_strdup(f.posts[1].id);
    answer(1, 0);
    assert_string_equal(f.reports, "app: no answer");
    put("app/b", "1");
    answer(0, 200); /* "all" continues */
    assert_int_equal(f.count, 1);
    answer(0, 200);
    run_after(HOOKS_RETRY_MS_MIN - 1);
    assert_int_equal(f.count, 0);
    run_after(1);
    assert_int_equal(f.count, 1);
    assert_string_equal(f.posts[0].body, first);
    assert_string_equal(f.posts[0].id, id);
    /* The pause grows, up to its maximum. */
    uint64_t wait = HOOKS_RETRY_MS_MIN;
    for (int i = 0; i < 10; i++) {
        answer(0, i % 2 ? 410 : 503);
        wait = 2 * wait < HOOKS_RETRY_MS_MAX ? 2 * wait : HOOKS_RETRY_MS_MAX;
        run_after(wait - 1);
        assert_int_equal(f.count, 0);
        run_after(1);
        assert_int_equal(f.count, 1);
    }
    /* The target asks for a longer one. */
    answer_with(0, &(struct hooks_result){.status = 429,
                                          .location = "",
                                          .retry_after_ms = 2 * wait});
    run_after(2 * wait - 1);
    assert_int_equal(f.count, 0);
    run_after(1);
    answer(0, 200);
    assert_string_equal(f.reports, "app: works");
    expect(0, "{\"hook\":\"app\",\"events\":[" PUT("app/b", "5", "1") "]}");
    free(first);
    free(id);
}

static void
test_progress_is_written_rarely_and_a_new_leader_continues_there(void **state)
{
    put(HOOKS_PREFIX "app", HOOK("app/"));
    run_after(0);
    put("app/a", "1");
    run_after(0);
    answer(0, 200);
    assert_int_equal(f.saves, 0);
    run_after(HOOKS_SAVE_MS);
    assert_int_equal(f.saves, 1);
    apply_save(HOOKS_PREFIX "app" HOOKS_PROGRESS, "{\"revision\":3}");
    /* Writing progress is no progress. */
    run_after(HOOKS_SAVE_MS);
    run_after(HOOKS_SAVE_MS);
    assert_int_equal(f.saves, 1);
    /* Neither the deposed leader nor the new one posts the first change again;
     * the second one may come twice. */
    put("app/a", "2");
    run_after(0);
    f.leads = false;
    run_after(0);
    assert_int_equal(f.count, 0);
    f.leads = true;
    expect(0, "{\"hook\":\"app\",\"events\":[" PUT("app/a", "5", "2") "]}");
    answer(0, 500);
    run_after(HOOKS_SAVE_STATE_MS);
    assert_int_equal(f.saves, 2);
    apply_save(HOOKS_PREFIX "app" HOOKS_PROGRESS,
               "{\"revision\":3,\"error\":\"the target returned "
               "500\",\"since\":1700000000}");
}

static void apply_each_save(void)
{
    for (int i = 0; i < f.pending_count; i++) {
        Pb__TxnRequest *txn = f.pending[i];
        const Pb__PutRequest *p = txn->success[0]->request_put;
        char *key = strndup((const char *)p->key.data, p->key.len);
        begin();
        change(key, proto_slice(p->value));
        end();
        free(key);
        pb__txn_request__free_unpacked(txn, NULL);
    }
    f.pending_count = 0;
    run_after(0);
}

static void test_compacted_writes_of_progress_are_no_gap(void **state)
{
    f.keeps_saves = true;
    put(HOOKS_PREFIX "a", HOOK("app/"));
    put(HOOKS_PREFIX "b", HOOK("app/"));
    put(HOOKS_PREFIX "c", HOOK("app/"));
    for (int round = 0; round < 3; round++) {
        if (round == 1) { /* its progress disappears with it */
            del(HOOKS_PREFIX "a" HOOKS_PROGRESS);
            del(HOOKS_PREFIX "a");
        } else {
            put("other", "1");
        }
        run_after(0);
        int saves = -1;
        for (int i = 0; i < 4; i++) {
            saves = f.saves;
            run_after(HOOKS_SAVE_MS);
            apply_each_save();
        }
        assert_int_equal(f.saves, saves);
        f.leads = false;
        run_after(0);
        if (round == 2) {
            put("app/missed", "1");
            put("other", "2");
        }
        compact(mvcc_revision(f.store.mvcc));
        f.leads = true;
        run_after(0);
        run_after(0);
        assert_int_equal(f.count, round == 2 ? 2 : 0);
    }
    assert_non_null(strstr(f.posts[0].body, "\"gap\""));
}

static void test_without_hooks_nothing_is_watched(void **state)
{
    struct watch_stats stats;
    put("app/a", "1");
    run_after(0);
    watch_get_stats(f.watch, &stats);
    assert_int_equal(stats.watcher_count, 0);
    put(HOOKS_PREFIX "app", HOOK("app/"));
    run_after(0);
    watch_get_stats(f.watch, &stats);
    assert_int_equal(stats.watcher_count, 2);
    del(HOOKS_PREFIX "app");
    run_after(0);
    watch_get_stats(f.watch, &stats);
    assert_int_equal(stats.watcher_count, 0);
}

static void test_a_removed_hook_posts_nothing_more(void **state)
{
    put(HOOKS_PREFIX "app", HOOK("app/"));
    run_after(0);
    put("app/a", "1");
    run_after(0);
    assert_int_equal(f.count, 1);
    del(HOOKS_PREFIX "app");
    run_after(0);
    assert_int_equal(f.count, 0);
    /* One with the same name begins anew, whatever progress is left. */
    put(HOOKS_PREFIX "app" HOOKS_PROGRESS, "{\"revision\":1}");
    put(HOOKS_PREFIX "app", HOOK("app/"));
    run_after(0);
    assert_int_equal(f.count, 0);
    put("app/b", "1");
    expect(0, "{\"hook\":\"app\",\"events\":[" PUT("app/b", "7", "1") "]}");
}

static void test_a_transaction_is_one_post_unless_it_is_large(void **state)
{
    static char large[LARGE + 1];
    memset(large, 'x', LARGE);
    put(HOOKS_PREFIX "app", HOOK("app/"));
    run_after(0);
    put("app/first", "1"); /* is under way while the others are collected */
    run_after(0);
    put("app/a", large);
    begin();
    change("app/b", slice_str(large));
    change("app/c", slice_str(large));
    change("app/d", slice_str("1"));
    end();
    answer(0, 200);
    /* The transaction would be cut, so it begins a POST of its own. */
    assert_string_equal(f.posts[0].id, "app-2-4");
    answer(0, 200);
    assert_string_equal(f.posts[0].id, "app-2-5-1");
    assert_non_null(strstr(f.posts[0].body, "],\"more\":true}"));
    answer(0, 200);
    assert_string_equal(f.posts[0].id, "app-2-5");
    assert_non_null(strstr(f.posts[0].body, PUT("app/d", "5", "1") "]}"));
    answer(0, 200);
    assert_int_equal(f.count, 0);
}

static void
test_compacted_changes_are_named_and_the_present_state_follows(void **state)
{
    put("app/old", "1");
    put("app/gone", "1");
    put(HOOKS_PREFIX "all", HOOK(""));
    run_after(0);
    put("app/a", "1");
    run_after(0);
    put("app/a", "2");
    del("app/gone");
    put("app/a", "3");
    compact(8);
    answer(0, 200);
    expect(0, "{\"hook\":\"all\",\"events\":[],\"gap\":{\"after\":5,\"until\":8"
              "},\"more\":true}");
    put("app/b", "1"); /* is no part of the state at revision 8 */
    answer(0, 200);
    expect(0, "{\"hook\":\"all\",\"events\":[" PUT("app/a", "8", "3") "," PUT(
                  "app/old", "2", "1") "]}");
    answer(0, 200);
    expect(0, "{\"hook\":\"all\",\"events\":[" PUT("app/b", "9", "1") "]}");
}

static void put_signature(struct buf *to, const char *key)
{
    uint8_t sum[EVP_MAX_MD_SIZE];
    unsigned size;
    char *text = mem_printf("%s.1700000000.%s", f.posts[0].id, f.posts[0].body);
    HMAC(EVP_sha256(), key, (int)strlen(key), (const uint8_t *)text,
         strlen(text), sum, &size);
    buf_append_str(to, to->size ? " v1," : "v1,");
    text_base64(to, slice_of(sum, size));
    free(text);
}

static void test_a_signature_can_be_verified(void **state)
{
    static const struct {
        const char *secret, *keys[2];
    } all[] = {
        {"whsec_MDEyMzQ1Njc4OQ==", {"0123456789"}},
        {"MDEyMzQ1Njc4OQ==", {"MDEyMzQ1Njc4OQ==", "0123456789"}},
        {"no base64!", {"no base64!"}},
    };
    put(HOOKS_PREFIX "app",
        "{\"prefix\":\"app/\",\"url\":\"http://h/\",\"signed\":true}");
    run_after(0);
    put("app/a", "1");
    run_after(0);
    assert_int_equal(f.count, 0); /* nothing is sent without its signature */
    assert_non_null(strstr(f.reports, "the signing secret is missing"));
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        struct buf wanted = BUF_INIT(200);
        f.secret = all[i].secret;
        run_after(HOOKS_RETRY_MS_MAX);
        for (size_t k = 0; k < 2 && all[i].keys[k]; k++) {
            put_signature(&wanted, all[i].keys[k]);
        }
        assert_string_equal(f.posts[0].signature, buf_text(&wanted));
        buf_release(&wanted);
        answer(0, 403);
    }
}

static void test_headers_are_sent_only_to_their_url(void **state)
{
    put(HOOKS_PREFIX "app",
        "{\"prefix\":\"app/\",\"url\":\"http://h/\",\"headers\":true}");
    f.headers = "http://other/\nAuthorization: Bearer a, b";
    run_after(0);
    put("app/a", "1");
    run_after(0);
    assert_int_equal(f.count, 0);
    assert_non_null(strstr(f.reports, "the headers for this URL are missing"));
    f.headers = "http://h/\nX-A: 1\nAuthorization: Bearer a, b";
    run_after(HOOKS_RETRY_MS_MAX);
    assert_string_equal(f.posts[0].authorization, "Bearer a, b");
    static const char *const bad[] = {
        "", "A", "A b: 1", "A: 1\r\nB: 2", "A: 1\n", "A: 1\ncontent-LENGTH: 0"};
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        assert_non_null(hooks_check_headers(bad[i]));
    }
    struct buf many = BUF_INIT(1000);
    for (int i = 0; i <= HOOKS_OWN_HEADERS_MAX; i++) {
        buf_printf(&many, "%sA%d: 1", i ? "\n" : "", i);
        assert_int_equal(hooks_check_headers(buf_text(&many)) == NULL,
                         i < HOOKS_OWN_HEADERS_MAX);
    }
    buf_release(&many);
}

static void test_a_changed_hook_keeps_its_changes(void **state)
{
    put(HOOKS_PREFIX "app", HOOK("app/"));
    run_after(0);
    put("app/a", "1");
    run_after(0);
    answer_with(0, &(struct hooks_result){
                       .status = 308, .location = "https://u:p@new/secret"});
    assert_string_equal(f.reports,
                        "app: the target returned 308, a redirect to "
                        "https://new; change the URL with \"hook set --url\"");
    put(HOOKS_PREFIX "app", "{\"prefix\":\"app/\",\"url\":\"https://new/\"}");
    expect(0, "{\"hook\":\"app\",\"events\":[" PUT("app/a", "3", "1") "]}");
    assert_string_equal(f.posts[0].url, "https://new/");
}

static void test_another_history_has_other_ids(void **state)
{
    f.mark = 0x9f;
    put(HOOKS_PREFIX "app", HOOK("app/"));
    run_after(0);
    put("app/a", "1");
    run_after(0);
    assert_string_equal(f.posts[0].id, "app-2-3-h9f");
}

/* Answers as a target that refuses bodies above `limit` with `status`, until
 * nothing waits. The keys app/000 ... must arrive in order; returns their
 * number. */
static int receive_all(size_t limit, int status)
{
    int count = 0;
    for (int posts = 0; f.count; posts++) {
        bool fits = strlen(f.posts[0].body) <= limit;
        const char *at = fits ? f.posts[0].body : "";
        while ((at = strstr(at, "\"key\":\"app/"))) {
            at += strlen("\"key\":\"app/");
            assert_int_equal(atoi(at), count++);
        }
        assert_true(posts < 50);
        answer(0, fits ? 200 : status);
        run_after(status == 413 ? 0 : HOOKS_RETRY_MS_MAX);
    }
    return count;
}

static void test_a_backlog_is_split_for_a_target_with_a_limit(void **state)
{
    static const int statuses[] = {413, 500, 0};
    char key[20], value[1001] = "";
    memset(value, 'x', sizeof value - 1);
    /* As single changes, as one transaction, and as the state after a gap. */
    for (int round = 0; round < 3; round++) {
        f.leads = false;
        run_after(0);
        del(HOOKS_PREFIX "app");
        put(HOOKS_PREFIX "app", HOOK("app/"));
        for (int i = 0; i < 150; i++) {
            snprintf(key, sizeof key, "app/%03d", i);
            if (round != 1 || i == 0) {
                begin();
            }
            change(key, slice_str(value));
            if (round != 1 || i == 149) {
                end();
            }
        }
        if (round == 2) {
            compact(mvcc_revision(f.store.mvcc));
        }
        f.leads = true;
        run_after(0);
        assert_int_equal(receive_all(100000, statuses[round]), 150);
    }
    assert_int_equal(f.omitted, 0);
}

static void test_a_value_that_is_refused_alone_is_named(void **state)
{
    put(HOOKS_PREFIX "app", HOOK("app/"));
    run_after(0);
    put("app/a", "large");
    put("app/b", "1");
    run_after(0);
    answer(0, 413);
    answer(0, 413); /* the size was not the cause */
    assert_int_equal(f.count, 0);
    run_after(HOOKS_RETRY_MS_MIN);
    expect(0, "{\"hook\":\"app\",\"events\":[" PUT("app/a", "3", "large") "]}");
    answer(0, 413);
    expect(0,
           "{\"hook\":\"app\",\"events\":[{\"type\":\"put\",\"key\":\"app/a\","
           "\"revision\":3,\"value_omitted\":5}]}");
    answer(0, 200);
    assert_int_equal(f.omitted, 3);
    expect(0, "{\"hook\":\"app\",\"events\":[" PUT("app/b", "4", "1") "]}");
}

static void test_an_invalid_hook_is_reported(void **state)
{
    put(HOOKS_PREFIX "app", "nonsense");
    run_after(0);
    put("app/a", "1");
    run_after(HOOKS_SAVE_STATE_MS);
    assert_string_equal(f.reports,
                        "app: the hook's value is not a JSON object");
    apply_save(HOOKS_PREFIX "app" HOOKS_PROGRESS,
               "the hook's value is not a JSON object");
    put(HOOKS_PREFIX "app", HOOK("app/"));
    run_after(0);
    put("app/b", "1");
    run_after(0);
    assert_int_equal(f.count, 1);
}

static void count_hook(void *ctx, const struct hooks_stats *stats)
{
    ++*(int *)ctx;
    assert_int_equal(stats->behind, 0);
}

static void test_a_hook_beyond_the_limit_waits_and_stops_no_other(void **state)
{
    for (int i = HOOKS_MAX; i >= 0; i--) {
        char key[60];
        snprintf(key, sizeof key, HOOKS_PREFIX "%03d", i);
        put(key, i == HOOKS_MAX ? HOOK("old") : i ? HOOK("x") : HOOK("new"));
    }
    run_after(0);
    int count = 0;
    hooks_each(f.hooks, count_hook, &count);
    assert_int_equal(count, HOOKS_MAX);
    assert_non_null(strstr(
        f.reports, "000: the limit of 64 active hooks has been reached"));
    put("new", "1");
    put("old", "1");
    expect(0, "{\"hook\":\"064\",\"events\":[" PUT("old", "68", "1") "]}");
    answer(0, 200);
    assert_int_equal(f.count, 0);
    del(HOOKS_PREFIX "001");
    run_after(HOOKS_RETRY_MS_MIN);
    expect(0, "{\"hook\":\"000\",\"events\":[" PUT("new", "67", "1") "]}");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
#define TEST(t) cmocka_unit_test_setup_teardown(t, set_up, tear_down)
        TEST(test_changes_arrive_in_order_and_only_those_below_the_prefix),
        TEST(test_bytes_that_are_not_text_are_base64),
        TEST(test_a_failing_target_gets_the_same_again_and_delays_no_other),
        TEST(test_progress_is_written_rarely_and_a_new_leader_continues_there),
        TEST(test_compacted_writes_of_progress_are_no_gap),
        TEST(test_without_hooks_nothing_is_watched),
        TEST(test_a_removed_hook_posts_nothing_more),
        TEST(test_a_transaction_is_one_post_unless_it_is_large),
        TEST(test_compacted_changes_are_named_and_the_present_state_follows),
        TEST(test_a_signature_can_be_verified),
        TEST(test_an_invalid_hook_is_reported),
        TEST(test_a_hook_beyond_the_limit_waits_and_stops_no_other),
        TEST(test_headers_are_sent_only_to_their_url),
        TEST(test_a_changed_hook_keeps_its_changes),
        TEST(test_another_history_has_other_ids),
        TEST(test_a_backlog_is_split_for_a_target_with_a_limit),
        TEST(test_a_value_that_is_refused_alone_is_named),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
