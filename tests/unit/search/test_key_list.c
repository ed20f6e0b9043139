/* Searches and sizes: requests that read a part of the keys each. */
#define TESTED_FEATURE search_feature
#include "../api/fake_node.h"
#include "proto/keys.pb-c.h"

static void put(const char *key, size_t size)
{
    static uint8_t value[4096];
    struct mvcc *m = fake.store.mvcc;
    mvcc_begin(m);
    mvcc_put(m, slice_str(key), slice_of(value, size), 0, NULL);
    mvcc_end(m, ++fake.index, 1);
}

/* Repeats the request until the range is complete, and calls `take` for each
 * entry. Returns the number of requests. */
static int list_all(Pbk__ListRequest *rq,
                    void (*take)(void *ctx, const Pbk__Entry *e), void *ctx)
{
    uint8_t next[64] = "a";
    int requests = 0;
    rq->range_end = data_of("z");
    rq->key = data_of("a");
    while (rq->key.len) {
        struct grpc_call c;
        call_init(&c, "/cofre.Keys/List");
        call_pb(&c, rq);
        confirm_reads(0);
        expect(&c, GRPC_OK, "");
        Pbk__ListResponse *r =
            call_answer(&c, 0, &pbk__list_response__descriptor);
        for (size_t i = 0; i < r->n_entries; i++) {
            take(ctx, r->entries[i]);
        }
        rq->key = (ProtobufCBinaryData){r->next_key.len, next};
        for (size_t i = 0; i < r->next_key.len; i++) {
            next[i] = r->next_key.data[i];
        }
        FREE(r);
        call_end(&c);
        requests++;
    }
    return requests;
}

static void take_count(void *ctx, const Pbk__Entry *e)
{
    ++*(int *)ctx;
}

/* On a slow disk a request ends with its time slice, even if it has found
 * nothing. */
static void a_search_in_slices(void **state)
{
    char key[16];
    for (int i = 0; i < 2000; i++) {
        snprintf(key, sizeof key, "k%04d", i);
        put(key, 1);
    }
    Pbk__ListRequest rq = PBK__LIST_REQUEST__INIT;
    int found = 0;
    rq.contains = data_of("K19");
    store_look_ms = 3;
    int requests = list_all(&rq, take_count, &found);
    store_look_ms = 0;
    assert_int_equal(found, 100);
    assert_true(requests > 5);
    found = 0;
    rq.limit = 30;
    assert_int_equal(list_all(&rq, take_count, &found), 4);
    assert_int_equal(found, 100);
}

struct sums {
    int64_t keys, bytes, most;
};

static void take_sums(void *ctx, const Pbk__Entry *e)
{
    struct sums *s = ctx;
    bool is_large = strncmp((const char *)e->name.data, "large/", 6) == 0;
    s->keys += is_large ? e->keys : 0;
    s->bytes += is_large ? e->bytes : 0;
    s->most = !is_large && e->bytes > s->most ? e->bytes : s->most;
}

/* The parts of a prefix add up to its size, and no larger entry is left out. */
static void the_largest_in_slices(void **state)
{
    char key[32];
    for (int i = 0; i < 500; i++) {
        snprintf(key, sizeof key, "large/%04d", i);
        put(key, 90);
        snprintf(key, sizeof key, "k%04d/a", i);
        put(key, i == 250 ? 4000 : 1);
    }
    Pbk__ListRequest rq = PBK__LIST_REQUEST__INIT;
    struct sums sums = {0};
    rq.largest = true;
    rq.separator = data_of("/");
    rq.limit = 1;
    store_look_ms = 3;
    assert_true(list_all(&rq, take_sums, &sums) > 5);
    store_look_ms = 0;
    assert_int_equal(sums.keys, 500);
    assert_int_equal(sums.bytes, 500 * 100);
    assert_int_equal(sums.most, 4007);
}

/* Trying each position of each name would not end within the time of a test. */
static void long_names_are_searched_and_returned_in_parts(void **state)
{
    enum { KEYS = 30, NAME_BYTES = 400000 };
    static char name[NAME_BYTES + 1];
    memset(name, 'B', NAME_BYTES);
    for (int i = 0; i < KEYS; i++) {
        memcpy(name + NAME_BYTES - 3, (char[]){'x', '-', (char)('A' + i)}, 3);
        put(name, 1);
    }
    Pbk__ListRequest rq = PBK__LIST_REQUEST__INIT;
    struct grpc_call c;
    rq.key = data_of("A");
    rq.range_end = data_of("C");
    rq.contains = (ProtobufCBinaryData){NAME_BYTES / 2 - 2,
                                        (uint8_t *)name + NAME_BYTES / 2};
    call_init(&c, "/cofre.Keys/List");
    call_pb(&c, &rq);
    confirm_reads(0);
    expect(&c, GRPC_OK, "");
    assert_in_range(c.sent.size, NAME_BYTES, 5 * NAME_BYTES);
    call_end(&c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        FEATURE_TEST(a_search_in_slices),
        FEATURE_TEST(the_largest_in_slices),
        FEATURE_TEST(long_names_are_searched_and_returned_in_parts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
