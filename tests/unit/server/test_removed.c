/* A peer reports the removal of a member that cannot campaign. */
#include "../replica/rig.h"

#include "server/lifecycle/executor.h"
#include "server/member/node.h"

static void (*poll_removal)(void *ctx);

__typeof__(loop_now_ms) __wrap_loop_now_ms;
uint64_t __wrap_loop_now_ms(const struct loop *l)
{
    return rig.now_ms;
}

__typeof__(timer_new) __wrap_timer_new;
struct timer *__wrap_timer_new(struct loop *l, void (*fire)(void *ctx),
                               void *ctx)
{
    poll_removal = fire;
    return NULL;
}

__typeof__(timer_start) __wrap_timer_start;
void __wrap_timer_start(struct timer *t, uint64_t after_ms, uint64_t repeat_ms)
{
}

static bool believes_report(struct node *n)
{
    node_removed_soon(n);
    poll_removal(n);
    return n->removal != NULL;
}

/* Such a member never forgets its last leader, which has stopped sending to it.
 */
static void report_counts_once_the_leader_is_silent(void **state)
{
    static struct node n = {.id = SELF};
    struct raft_conf_state conf;
    start(3);
    n.replica = rig.r;
    raft_apply_conf_change(replica_raft(rig.r), RAFT_CONF_ADD_LEARNER, SELF,
                           &conf);
    replica_step(rig.r, &(struct raft_message){.type = RAFT_MSG_HEARTBEAT,
                                               .from = OTHER,
                                               .to = SELF,
                                               .term = 1});
    pass();
    assert_false(believes_report(&n));
    tick(30);
    assert_true(replica_has_leader(rig.r));
    assert_true(believes_report(&n));
    finish();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(report_counts_once_the_leader_is_silent),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
