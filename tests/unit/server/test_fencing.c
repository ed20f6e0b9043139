/* Whether a member leaves its cluster for a recovery on another host. */
#include "../test.h"

#include "formation/formation.h"
#include "server/departure/departure.h"
#include "server/member/node.h"
#include "server/member/state.h"

enum { SELF = 1, RETIRED = 2, SUCCESSOR = 3, HISTORY = 7 };

static struct buf state_file = BUF_INIT(SIZE_MAX);
static bool has_left;

__typeof__(node_state_save) __wrap_node_state_save;
int __wrap_node_state_save(const struct node *n)
{
    state_file.size = 0;
    lifecycle_encode(&n->state, &state_file);
    return 0;
}

__typeof__(node_removed) __wrap_node_removed;
void __wrap_node_removed(struct node *n, bool is_left_behind)
{
    has_left = true;
}

static void meet_recovery(struct node *n, uint64_t history_id, uint64_t id)
{
    struct formation_report r = {.member_id = id,
                                 .lineage.history.id = history_id};
    members_put(&r.members, &(struct member){.id = id, .name = ""});
    node_fencing_begin(n, &r, false);
    members_release(&r.members);
}

/* Once the retired host's cluster has replaced that host, its members no longer
 * show that it is retired. */
static void rejected_recovery_stays_rejected_after_a_restart(void **state)
{
    static struct node n = {.id = SELF};
    members_put(&n.members, &(struct member){.id = SELF, .name = ""});
    members_put(&n.members, &(struct member){.id = RETIRED, .name = ""});
    members_remove(&n.members, RETIRED);
    node_state_save(&n);
    meet_recovery(&n, HISTORY, RETIRED);

    n = (struct node){.id = SELF, .members = n.members};
    assert_int_equal(lifecycle_decode(buf_slice(&state_file), &n.state), 0);
    meet_recovery(&n, HISTORY, SUCCESSOR);
    assert_false(has_left);
    meet_recovery(&n, HISTORY + 1, SUCCESSOR);
    assert_true(has_left);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(rejected_recovery_stays_rejected_after_a_restart),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
