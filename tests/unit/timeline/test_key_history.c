/* The changes of a key, from the delta and from LMDB, and their callers. */
#define TESTED_FEATURE timeline_feature
#include "../api/fake_node.h"
#include "base/admission/thresholds.h"
#include "timeline/internal.h"

/* Puts the key, or deletes it if `value` is NULL. `address` NULL: the change
 * was made through another member. */
static void change(const char *key, const char *value, const char *address)
{
    struct mvcc *m = fake.store.mvcc;
    struct mvcc_stat stat;
    bool exists = mvcc_stat(m, slice_str(key), &stat) == 0;
    int64_t count;
    mvcc_begin(m);
    if (value) {
        mvcc_put(m, slice_str(key), slice_str(value), 0, exists ? &stat : NULL);
    } else {
        mvcc_delete_range(m, slice_str(key), (struct slice){NULL, 0}, false,
                          NULL, NULL, &count);
    }
    mvcc_end(m, ++fake.index, 1);
    if (address) {
        callers_note(((struct timeline *)node.state)->callers, mvcc_revision(m),
                     (struct caller){.address = slice_str(address)});
    }
}

static void ask(struct grpc_call *c, const char *key, int64_t before,
                int64_t limit)
{
    Pbt__HistoryRequest rq = PBT__HISTORY_REQUEST__INIT;
    rq.key = data_of(key);
    rq.before_revision = before;
    rq.limit = limit;
    call_init(c, "/cofre.Times/History");
    call_pb(c, &rq);
    confirm_reads(0);
}

/* As ask(), while the other member does not answer. */
static void ask_alone(struct grpc_call *c, const char *key, int64_t before,
                      int64_t limit)
{
    ask(c, key, before, limit);
    if (!c->finished) {
        fake_member_answers(node.asked_count - 1, slice_of(NULL, 0));
    }
}

/* Compares with "5 4d 2 ...", where "d" is a deletion and "+" stands for older
 * changes. */
static void check(struct grpc_call *c, const char *want)
{
    char text[256] = "";
    size_t size = 0;
    expect(c, GRPC_OK, "");
    Pbt__HistoryResponse *r =
        call_answer(c, 0, &pbt__history_response__descriptor);
    for (size_t i = 0; i < r->n_changes; i++) {
        const Pbt__KeyChange *k = r->changes[i];
        size += (size_t)snprintf(text + size, sizeof text - size, "%s%lld%s%s",
                                 i ? " " : "", (long long)k->revision,
                                 k->is_delete ? "d" : "", k->address);
    }
    snprintf(text + size, sizeof text - size, "%s", r->more ? " +" : "");
    assert_string_equal(text, want);
    FREE(r);
    call_end(c);
}

static void changes_across_deletions(void **state)
{
    struct grpc_call c;
    change("k", "1", ":a");
    change("k", "2", ":b");
    change("other", "1", ":c");
    change("k", NULL, ":c");
    store_flush(&fake.store);
    change("k", "3", ":d");
    for (int i = 0; i < 2; i++) {
        ask_alone(&c, "k", 0, 0);
        check(&c, "6:d 5d:c 3:b 2:a");
        ask_alone(&c, "k", 0, 2);
        check(&c, "6:d 5d:c +");
        ask_alone(&c, "k", 5, 2);
        check(&c, "3:b 2:a");
        ask_alone(&c, "k", 2, 0);
        check(&c, "");
        ask_alone(&c, "absent", 0, 0);
        check(&c, "");
        store_flush(&fake.store);
    }
}

static void a_long_key_has_short_pages_that_count_as_work(void **state)
{
    static char key[1500000];
    struct grpc_call c;
    memset(key, 'k', sizeof key - 1);
    for (int i = 0; i < 5; i++) {
        change(key, "1", ":a");
    }
    uint64_t work = mvcc_work(fake.store.mvcc);
    ask_alone(&c, key, 0, 0);
    check(&c, "6:a 5:a 4:a +");
    assert_true(mvcc_work(fake.store.mvcc) - work > 3 * sizeof key);
}

/* What a compaction keeps is listed, whether or not it has deleted the rest. */
static void compacted_changes(void **state)
{
    struct grpc_call c;
    struct mvcc *m = fake.store.mvcc;
    change("k", "1", ":a");
    change("k", "2", ":b");
    change("gone", "1", ":b");
    change("gone", NULL, ":b");
    change("k", "3", ":c");
    mvcc_begin(m);
    assert_int_equal(mvcc_compact(m, 5, NULL, NULL), 0);
    mvcc_end(m, ++fake.index, 1);
    for (int i = 0; i < 2; i++) {
        ask_alone(&c, "k", 0, 0);
        check(&c, "6:c 3:b");
        ask_alone(&c, "gone", 0, 0);
        check(&c, "");
        store_flush(&fake.store);
    }
}

static size_t pack_answer(uint8_t *to, int64_t revision, const char *address)
{
    Pbt__HistoryResponse r = PBT__HISTORY_RESPONSE__INIT;
    Pbt__KeyChange k = PBT__KEY_CHANGE__INIT, *list[] = {&k};
    k.revision = revision;
    k.address = (char *)(uintptr_t)address;
    r.changes = list;
    r.n_changes = 1;
    return pbt__history_response__pack(&r, to);
}

static void callers_from_other_members(void **state)
{
    struct grpc_call c;
    uint8_t answers[128];
    change("k", "1", NULL);
    change("k", "2", ":b");
    change("k", "3", NULL);
    ask(&c, "k", 0, 0);
    assert_false(c.finished);
    size_t size = pack_answer(answers, 2, ":x");
    size += pack_answer(answers + size, 3, ":y");
    fake_member_answers(node.asked_count - 1, slice_of(answers, size));
    check(&c, "4 3:b 2:x");
    /* no member answers */
    ask(&c, "k", 0, 0);
    fake_member_answers(node.asked_count - 1, slice_of(NULL, 0));
    check(&c, "4 3:b 2");
    /* the client has gone */
    ask(&c, "k", 0, 0);
    c.over = true;
    fake_member_answers(node.asked_count - 1, slice_of(answers, size));
    assert_int_equal(c.count, 0);
    call_end(&c);
    /* all callers are known: no other member is asked */
    change("j", "1", ":a");
    ask(&c, "j", 0, 0);
    check(&c, "5:a");
}

/* The second tenant asks last. */
static void queries_take_turns(void **state)
{
    enum { CALLS = 100 };
    static struct grpc_call calls[CALLS];
    Pbt__HistoryRequest rq = PBT__HISTORY_REQUEST__INIT;
    rq.key = data_of("k");
    change("k", "1", NULL);
    for (int i = 0; i < CALLS; i++) {
        call_init(&calls[i], "/cofre.Times/History");
        calls[i].address = i < CALLS - 1 ? "a" : "b";
        call_pb(&calls[i], &rq);
    }
    confirm_reads(0);
    for (int i = 0; i < CALLS; i++) {
        assert_in_range(node.asked_count - i, 1, ADMIT_QUERY_SLOTS);
        fake_member_answers(i, slice_of(NULL, 0));
        api_run_scheduler(fake.api);
    }
    assert_ptr_equal(node.asked[ADMIT_QUERY_SLOTS + 1].ctx,
                     api_call_data(grpc_call_ctx(&calls[CALLS - 1])));
    for (int i = 0; i < CALLS; i++) {
        check(&calls[i], "2");
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        FEATURE_TEST(changes_across_deletions),
        FEATURE_TEST(compacted_changes),
        FEATURE_TEST(a_long_key_has_short_pages_that_count_as_work),
        FEATURE_TEST(callers_from_other_members),
        FEATURE_TEST(queries_take_turns),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
