/* The stored state, and the signature of requests to S3. */
#include "../test.h"

#include <stdlib.h>

#include "base/err.h"
#include "base/rng.h"
#include "witness/internal.h"

static void test_round_trip(void **state)
{
    struct rng rng = {.state = 7};
    for (int i = 0; i < 2000; i++) {
        struct raft_witness_state s = {.id = rng_next(&rng) | 1}, back;
        s.term = rng_next(&rng) >> 1;
        s.vote = rng_below(&rng, 2) ? rng_next(&rng) | 1 : 0;
        if (s.term && rng_below(&rng, 2)) {
            s.set_term = 1 + rng_below(&rng, s.term);
            s.set_count = 1 + (uint32_t)rng_below(&rng, RAFT_MEMBERS_MAX);
            s.set_index = rng_next(&rng) >> 1;
            s.set_time_s = (int64_t)rng_below(&rng, 1ull << 40);
        }
        for (uint32_t j = 0; j < s.set_count; j++) {
            s.set[j] = rng_next(&rng) | 1;
        }
        struct buf text = BUF_INIT(WITNESS_STATE_BYTES_MAX);
        witness_state_encode(&s, &text);
        assert_int_equal(witness_state_decode(buf_slice(&text), &back), 0);
        assert_memory_equal(&s, &back, sizeof s);
        buf_release(&text);
    }
}

static void test_malformed(void **state)
{
    static const char *const bad[] = {
        "",
        "{}",
        "{\"format\":2,\"witness\":\"1\",\"term\":1}",
        "{\"format\":1,\"witness\":\"0\",\"term\":1}",
        "{\"format\":1,\"witness\":\"x\",\"term\":1}",
        "{\"format\":1,\"witness\":\"1\",\"term\":-1}",
        "{\"format\":1,\"witness\":\"1\",\"term\":\"1\"}",
        "{\"format\":1,\"witness\":\"1\",\"term\":1,\"vote\":7}",
        "{\"format\":1,\"witness\":\"1\",\"term\":1,\"record\":{}}",
        "{\"format\":1,\"witness\":\"1\",\"term\":1,\"record\":{\"term\":2,"
        "\"members\":[\"1\"]}}",
        "{\"format\":1,\"witness\":\"1\",\"term\":1,\"record\":{\"term\":1,"
        "\"members\":[]}}",
    };
    struct raft_witness_state s;
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        assert_int_equal(witness_state_decode(slice_str(bad[i]), &s),
                         ERR_CORRUPT);
    }
    assert_int_equal(
        witness_state_decode(slice_str("{\"format\":1,\"witness\":\"1\","
                                       "\"term\":1,\"later\":true}"),
                             &s),
        0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_round_trip),
        cmocka_unit_test(test_malformed),

    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
