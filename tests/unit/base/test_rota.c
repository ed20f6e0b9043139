/* Queues that take turns. */
#include "../test.h"

#include "base/rota.h"

enum { CLIENTS = 300, FLOOD = 1000 };

static struct list *take_one(struct rota *r)
{
    struct list *item = rota_next(r)->next;
    list_remove(item);
    return item;
}

/* The clients' hashes all fall into one slot of the table. */
static void no_client_waits_behind_the_items_of_another(void **state)
{
    struct rota r;
    struct list flood[FLOOD], single[CLIENTS];
    rota_init(&r);
    for (int i = 0; i < FLOOD; i++) {
        rota_add(&r, 0, &flood[i]);
    }
    for (uint64_t i = 0; i < CLIENTS; i++) {
        rota_add(&r, (i + 1) << 32, &single[i]);
    }
    assert_ptr_equal(take_one(&r), &flood[0]);
    for (int i = 0; i < CLIENTS; i++) {
        assert_ptr_equal(take_one(&r), &single[i]);
    }
    for (int i = 1; i < FLOOD; i++) {
        assert_ptr_equal(take_one(&r), &flood[i]);
    }
    assert_null(rota_next(&r));
    assert_true(rota_is_idle(&r));
    rota_release(&r);
}

static void an_item_may_leave_before_its_turn(void **state)
{
    struct rota r;
    struct list a, b;
    rota_init(&r);
    rota_add(&r, 1, &a);
    rota_add(&r, 2, &b);
    list_remove(&a);
    assert_ptr_equal(take_one(&r), &b);
    rota_release(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_client_waits_behind_the_items_of_another),
        cmocka_unit_test(an_item_may_leave_before_its_turn),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
