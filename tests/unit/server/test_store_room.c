/* When a member stops applying entries because of a flush that takes long. */
#include "../apply/fixture.h"
#include "server/member/node.h"
#include "server/store/store.h"

static uint64_t now_ms = 1;

uint64_t __wrap_loop_now_ms(const struct loop *l);
uint64_t __wrap_loop_now_ms(const struct loop *l)
{
    return now_ms;
}

static void a_hung_flush_stops_no_leader_and_a_follower_briefly(void **state)
{
    static struct node n;
    struct fixture f;
    fx_open(&f);
    fx_put(&f, "key", "value", 0);
    n.store = (struct store){
        .mvcc = f.store.mvcc, .lessor = f.lessor, .flushing = true};
    n.budget.unit = (int64_t)mvcc_delta_bytes(f.store.mvcc);
    lease_promote(f.lessor, now_ms, 0);
    assert_true(node_store_has_room(&n, true));
    /* This is a follower, or a new leader that is still catching up. */
    lease_demote(f.lessor);
    assert_false(node_store_has_room(&n, true));
    now_ms += 1999;
    assert_false(node_store_has_room(&n, true));
    now_ms += 1;
    assert_true(node_store_has_room(&n, true));
    assert_true(node_store_has_room(&n, false));
    n.budget.unit /= 2; /* as if the delta had doubled */
    assert_false(node_store_has_room(&n, false));
    /* Twice the limit is never exceeded, however long the flush takes. */
    n.budget.unit--;
    for (int i = 0; i < 10; i++) {
        now_ms += 2000;
        assert_false(node_store_has_room(&n, true));
    }
    fx_stop(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_hung_flush_stops_no_leader_and_a_follower_briefly),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
