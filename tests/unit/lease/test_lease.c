#include "../test.h"

#include <stdint.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/rng.h"
#include "lease/lease.h"

static struct lessor *fresh(void)
{
    struct lessor_config config = {.ttl_min_s = 2, .retry_ms = 7000};
    return lease_new(&config);
}

static int64_t grant(struct lessor *l, int64_t id, int64_t ttl, uint64_t now)
{
    int64_t effective = 0;
    assert_int_equal(lease_grant(l, id, ttl, now, &effective), 0);
    return effective;
}

static void ttl_limits(void **state)
{
    struct lessor *l = fresh();
    int64_t ttl = 99;
    assert_int_equal(lease_grant(l, 0, 5, 0, &ttl), ERR_LEASE_NOT_FOUND);
    assert_int_equal(lease_grant(l, 1, LEASE_TTL_MAX + 1, 0, &ttl),
                     ERR_TOO_LARGE);
    assert_int_equal(ttl, 99);
    assert_int_equal(grant(l, 1, LEASE_TTL_MAX, 0), LEASE_TTL_MAX);
    assert_int_equal(lease_grant(l, 1, 5, 0, &ttl), ERR_EXISTS);
    /* The limit of the TTL is checked before the id. */
    assert_int_equal(lease_grant(l, 1, LEASE_TTL_MAX + 1, 0, &ttl),
                     ERR_TOO_LARGE);
    assert_int_equal(grant(l, 2, 0, 0), 2);
    assert_int_equal(grant(l, 3, -7, 0), 2);
    assert_int_equal(grant(l, 4, 1, 0), 2);
    assert_int_equal(grant(l, 5, 2, 0), 2);
    assert_int_equal(grant(l, -6, 3, 0), 3);
    assert_int_equal(lease_count(l), 6);
    lease_free(l);
}

static void follower_never_expires(void **state)
{
    struct lessor *l = fresh();
    int64_t id, ttl;
    bool checkpoint;
    grant(l, 1, 5, 1000);
    assert_int_equal(lease_expired(l, UINT64_MAX / 2, &id, 1), 0);
    assert_int_equal(lease_renew(l, 1, 1000, &ttl, &checkpoint),
                     ERR_NOT_LEADER);
    struct lease_info info;
    assert_int_equal(lease_get(l, 1, 999999, &info), 0);
    assert_int_equal(info.remaining_s, 5);
    lease_free(l);
}

static void expiry_renewal_retry(void **state)
{
    struct lessor *l = fresh();
    int64_t id = 0, ttl;
    bool checkpoint;
    grant(l, 1, 5, 0);
    lease_promote(l, 1000, 2000); /* the lease expires at 8000 */
    assert_int_equal(lease_expired(l, 8000, &id, 1), 0);
    assert_int_equal(lease_renew(l, 1, 8000, &ttl, &checkpoint), 0);
    assert_int_equal(ttl, 5);
    assert_false(checkpoint);
    assert_int_equal(lease_expired(l, 13000, &id, 1), 0);
    assert_int_equal(lease_expired(l, 13001, &id, 1), 1);
    assert_int_equal(id, 1);
    /* An expired lease is returned again only after the retry interval. */
    assert_int_equal(lease_expired(l, 20001, &id, 1), 0);
    assert_int_equal(lease_expired(l, 20002, &id, 1), 1);
    assert_int_equal(lease_renew(l, 1, 13001, &ttl, &checkpoint), ERR_AGAIN);
    assert_int_equal(lease_revoke(l, 1), 0);
    assert_int_equal(lease_renew(l, 1, 13000, &ttl, &checkpoint),
                     ERR_LEASE_NOT_FOUND);
    assert_int_equal(lease_revoke(l, 1), ERR_LEASE_NOT_FOUND);
    lease_free(l);
}

static void a_grace_period_revives_no_lease(void **state)
{
    struct lessor *l = fresh();
    int64_t ids[2], ttl;
    bool checkpoint;
    lease_promote(l, 1000, 0);
    grant(l, 1, 2, 1000);
    grant(l, 2, 5, 1000);
    grant(l, 3, 5, 1000);
    lease_set_grace(l, 4000, 3000);
    assert_int_equal(lease_renew(l, 1, 4000, &ttl, &checkpoint), ERR_AGAIN);
    assert_int_equal(lease_revoke(l, 1), 0);
    assert_int_equal(lease_expired(l, 9000, ids, 2), 0);
    assert_int_equal(lease_renew(l, 2, 9000, &ttl, &checkpoint), 0);
    assert_false(lease_has_expired(l, 3, 9000));
    assert_int_equal(lease_expired(l, 9001, ids, 2), 1);
    assert_int_equal(ids[0], 3);
    lease_set_grace(l, 9001, 7000);
    assert_true(lease_has_expired(l, 3, 9001));
    lease_free(l);
}

static void remaining_is_truncated(void **state)
{
    struct lessor *l = fresh();
    struct lease_info info;
    lease_promote(l, 0, 0);
    grant(l, 1, 10, 0);
    assert_int_equal(lease_get(l, 1, 1, &info), 0);
    assert_int_equal(info.remaining_s, 9);
    assert_int_equal(info.ttl_s, 10);
    assert_int_equal(lease_get(l, 1, 9001, &info), 0);
    assert_int_equal(info.remaining_s, 0);
    assert_int_equal(lease_get(l, 1, 50000, &info), 0);
    assert_int_equal(info.remaining_s, 0);
    assert_int_equal(lease_get(l, 2, 0, &info), ERR_LEASE_NOT_FOUND);
    lease_free(l);
}

static void checkpoints(void **state)
{
    struct lessor *l = fresh();
    int64_t id, ttl;
    bool checkpoint;
    grant(l, 1, 1000, 0);
    lease_checkpoint(l, 1, 100);
    lease_checkpoint(l, 9, 100); /* an unknown lease has no effect */
    lease_promote(l, 0, 500);
    assert_int_equal(lease_expired(l, 100500, &id, 1), 0);
    assert_int_equal(lease_renew(l, 1, 100000, &ttl, &checkpoint), 0);
    assert_true(checkpoint);
    assert_int_equal(ttl, 1000);
    assert_int_equal(lease_renew(l, 1, 100001, &ttl, &checkpoint), 0);
    assert_false(checkpoint);
    assert_int_equal(lease_expired(l, 1100001, &id, 1), 0);
    assert_int_equal(lease_expired(l, 1100002, &id, 1), 1);
    lease_demote(l);
    assert_false(lease_is_primary(l));
    assert_int_equal(lease_expired(l, UINT64_MAX / 2, &id, 1), 0);
    lease_free(l);
}

static void what_is_left_is_told_now_and_then(void **state)
{
    struct lessor *l = fresh();
    struct lease_remainder due[4];
    int64_t ttl;
    bool checkpoint;
    grant(l, 1, 1000, 0);
    grant(l, 2, 600, 0);
    /* less than one interval would remain at its checkpoint */
    grant(l, 3, 400, 0);
    /* only a leader's lessor makes checkpoints */
    assert_int_equal(lease_checkpoints_due(l, 0, due, 4), 0);
    lease_promote(l, 0, 0);
    assert_int_equal(lease_checkpoints_due(l, 299999, due, 4), 0);
    assert_int_equal(lease_checkpoints_due(l, 300000, due, 4), 1);
    assert_int_equal(due[0].id, 1);
    assert_int_equal(due[0].remaining_s, 700);
    /* A checkpoint is due until it is applied, and then again after the next
     * interval. The remaining time is rounded up, because otherwise the next
     * leader would end the lease too early. */
    assert_int_equal(lease_checkpoints_due(l, 310999, due, 4), 1);
    assert_int_equal(due[0].remaining_s, 690);
    lease_checkpoint(l, 1, 690);
    assert_int_equal(lease_checkpoints_due(l, 609999, due, 4), 0);
    assert_int_equal(lease_checkpoints_due(l, 610000, due, 4), 1);
    assert_int_equal(due[0].remaining_s, 390);
    /* A renewal restarts the interval. */
    assert_int_equal(lease_renew(l, 1, 610000, &ttl, &checkpoint), 0);
    assert_true(checkpoint);
    lease_checkpoint(l, 1, 0);
    assert_int_equal(lease_checkpoints_due(l, 909999, due, 4), 0);
    assert_int_equal(lease_checkpoints_due(l, 910000, due, 4), 1);
    lease_free(l);
}

static void all_are_looked_at_in_turn(void **state)
{
    struct lessor *l = fresh();
    enum { COUNT = 50000 };
    bool *seen = calloc(COUNT + 1, sizeof *seen);
    struct lease_remainder due[100];
    lease_promote(l, 0, 0);
    for (int64_t id = 1; id <= COUNT; id++) {
        grant(l, id, 1000, 0);
    }
    /* All due checkpoints are returned, in any number of parts. */
    size_t found = 0, rounds = 0;
    while (found < COUNT && rounds++ < 3 * COUNT / 100) {
        size_t count = lease_checkpoints_due(l, 400000, due, 100);
        for (size_t i = 0; i < count; i++) {
            found += !seen[due[i].id];
            seen[due[i].id] = true;
            lease_checkpoint(l, due[i].id, due[i].remaining_s);
        }
    }
    assert_int_equal(found, COUNT);
    assert_int_equal(lease_checkpoints_due(l, 400000, due, 100), 0);
    free(seen);
    lease_free(l);
}

static void keys_move_and_go(void **state)
{
    struct lessor *l = fresh();
    struct slice *keys;
    size_t count;
    grant(l, 1, 5, 0);
    grant(l, 2, 5, 0);
    assert_int_equal(lease_attach(l, 3, slice_str("a")), ERR_LEASE_NOT_FOUND);
    lease_attach_row(l, 3, slice_str("a"));
    assert_int_equal(lease_attach(l, 1, slice_str("b")), 0);
    assert_int_equal(lease_attach(l, 1, slice_str("a")), 0);
    assert_int_equal(lease_attach(l, 1, slice_str("a")), 0);
    assert_int_equal(lease_attach(l, 1, slice_str("c")), 0);
    assert_int_equal(lease_attach(l, 2, slice_str("b")), 0);
    lease_detach(l, 1, slice_str("b")); /* not attached any more */
    lease_detach(l, 1, slice_str("zzz"));
    lease_check(l);
    assert_int_equal(lease_keys(l, 1, &keys, &count), 0);
    assert_int_equal(count, 2);
    assert_true(slice_eq_str(keys[0], "a"));
    assert_true(slice_eq_str(keys[1], "c"));
    free(keys);
    assert_int_equal(lease_keys(l, 2, &keys, &count), 0);
    assert_int_equal(count, 1);
    assert_true(slice_eq_str(keys[0], "b"));
    free(keys);
    assert_int_equal(lease_revoke(l, 2), 0);
    assert_int_equal(lease_keys(l, 2, &keys, &count), ERR_LEASE_NOT_FOUND);
    lease_free(l);
}

/* When a new leader renews many leases at once, their expiry is spread, so that
 * the number per second does not exceed the limit. */
static void promotion_spreads(void **state)
{
    enum { COUNT = 3000 };
    struct lessor *l = fresh();
    static int64_t ids[COUNT];
    for (int64_t i = 1; i <= COUNT; i++) {
        grant(l, i, 10, 0);
    }
    lease_promote(l, 0, 1000);
    assert_int_equal(lease_expired(l, 11000, ids, COUNT), 0);
    size_t left = COUNT;
    for (uint64_t now = 11001; left > 0; now += 1000) {
        size_t n = lease_expired(l, now, ids, COUNT);
        assert_int_equal(
            n, left < LEASE_SPREAD_PER_SECOND ? left : LEASE_SPREAD_PER_SECOND);
        left -= n;
    }
    lease_free(l);
    l = fresh();
    for (int64_t i = 1; i < LEASE_SPREAD_FROM; i++) {
        grant(l, i, 10, 0);
    }
    lease_promote(l, 0, 1000);
    assert_int_equal(lease_expired(l, 11001, ids, COUNT),
                     LEASE_SPREAD_FROM - 1);
    lease_free(l);
}

/* Compares the heap with a plain array. The test counts microseconds and the
 * lessor milliseconds, and no lease may end early. */
static void heap_model(void **state)
{
    enum { IDS = 200, STEPS = 20000 };
    struct rng rng = {42};
    struct lessor_config config = {.ttl_min_s = 1, .retry_ms = 1 << 30};
    struct lessor *l = lease_new(&config);
    uint64_t expiry[IDS + 1] = {0}; /* 0: no lease */
    uint64_t end_us[IDS + 1] = {0};
    uint64_t now_us = 0;
    lease_promote(l, 0, 0);
    for (int i = 0; i < STEPS; i++) {
        int64_t id = 1 + (int64_t)rng_below(&rng, IDS), ttl;
        bool checkpoint;
        now_us += rng_below(&rng, 50000);
        uint64_t now = now_us / 1000;
        switch (rng_below(&rng, 4)) {
        case 0:
            if (!expiry[id]) {
                ttl = grant(l, id, 1 + (int64_t)rng_below(&rng, 20), now);
                expiry[id] = now + (uint64_t)ttl * 1000;
                end_us[id] = now_us + (uint64_t)ttl * 1000000;
            }
            break;
        case 1:
            assert_int_equal(lease_revoke(l, id),
                             expiry[id] ? 0 : ERR_LEASE_NOT_FOUND);
            expiry[id] = 0;
            break;
        case 2: {
            int want = !expiry[id]        ? ERR_LEASE_NOT_FOUND
                       : expiry[id] < now ? ERR_AGAIN
                                          : 0;
            assert_int_equal(lease_renew(l, id, now, &ttl, &checkpoint), want);
            if (want == 0) {
                expiry[id] = now + (uint64_t)ttl * 1000;
                end_us[id] = now_us + (uint64_t)ttl * 1000000;
            }
            break;
        }
        default: {
            int64_t out[IDS];
            size_t n = lease_expired(l, now, out, IDS), due = 0;
            for (int64_t k = 1; k <= IDS; k++) {
                due += expiry[k] && expiry[k] < now;
            }
            assert_int_equal(n, due);
            for (size_t k = 0; k < n; k++) {
                assert_true(expiry[out[k]] && expiry[out[k]] < now);
                assert_true(end_us[out[k]] <= now_us);
                assert_int_equal(lease_revoke(l, out[k]), 0);
                expiry[out[k]] = 0;
            }
        }
        }
        lease_check(l);
    }
    int64_t *ids;
    size_t count = lease_list(l, &ids);
    for (size_t i = 1; i < count; i++) {
        assert_true(expiry[ids[i - 1]] <= expiry[ids[i]]);
    }
    free(ids);
    lease_free(l);
}

static void seeking_finds_the_next_attached_key(void **state)
{
    enum { KEYS = 64, STEPS = 50000 };
    struct lessor *l = fresh();
    struct rng r = {test_env_number("SEED", 1)};
    uint64_t attached[3] = {0}; /* for each lease; 0 stands for none */
    grant(l, 1, 10, 0);
    grant(l, 2, 10, 0);
    for (int i = 0; i < STEPS; i++) {
        uint8_t key = (uint8_t)rng_below(&r, KEYS);
        int64_t id = rng_below(&r, 3) ? 1 : 2 * (int64_t)rng_below(&r, 2);
        for (int64_t k = 0; k < 3; k++) {
            attached[k] &= ~(UINT64_C(1) << key);
            if (id == 0) {
                lease_detach(l, k, slice_of(&key, 1));
            }
        }
        attached[id] |= UINT64_C(1) << key;
        lease_attach(l, id, slice_of(&key, 1));
        uint8_t from = (uint8_t)rng_below(&r, KEYS);
        uint64_t later = attached[1] >> from;
        struct slice found;
        assert_int_equal(lease_seek_key(l, 1, slice_of(&from, 1), &found),
                         later != 0);
        if (later) {
            assert_int_equal(found.data[0], from + __builtin_ctzll(later));
        }
    }
    lease_check(l);
    lease_free(l);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ttl_limits),
        cmocka_unit_test(follower_never_expires),
        cmocka_unit_test(expiry_renewal_retry),
        cmocka_unit_test(a_grace_period_revives_no_lease),
        cmocka_unit_test(remaining_is_truncated),
        cmocka_unit_test(checkpoints),
        cmocka_unit_test(what_is_left_is_told_now_and_then),
        cmocka_unit_test(all_are_looked_at_in_turn),
        cmocka_unit_test(keys_move_and_go),
        cmocka_unit_test(promotion_spreads),
        cmocka_unit_test(heap_model),
        cmocka_unit_test(seeking_finds_the_next_attached_key),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
