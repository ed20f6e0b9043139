/* Committed entries that are received from a follower. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/err.h"
#include "cluster.h"

/* Three members of which the third has missed "b" and "c". */
static struct cluster *one_behind(void)
{
    struct cluster *c = cluster_new();
    cluster_bootstrap(c, 3, 0, NULL);
    cluster_elect(c, 1);
    cluster_propose(c, 1, "a");
    cluster_settle(c);
    cluster_isolate(c, 3);
    cluster_propose(c, 1, "b");
    cluster_propose(c, 1, "c");
    cluster_settle(c);
    cluster_tick(c, 2, 1); /* it learns of the commit */
    cluster_drop_messages(c);
    return c;
}

static int give(struct cluster *c, uint64_t from, uint64_t to)
{
    struct raft_message m;
    assert_true(raft_give_committed(c->nodes[from].raft,
                                    cluster_status(c, to).commit, &m));
    m.to = to;
    int err = raft_take_committed(c->nodes[to].raft, &m);
    cluster_settle(c);
    return err;
}

static void taken_without_a_leader(void **state)
{
    struct cluster *c = one_behind();
    assert_int_equal(give(c, 2, 3), 0);
    assert_string_equal(cluster_applied(c, 3), "1 -\n2 a\n3 b\n4 c\n");
    /* A repetition has no effect. */
    assert_int_equal(give(c, 2, 3), 0);
    assert_string_equal(cluster_applied(c, 3), "1 -\n2 a\n3 b\n4 c\n");
    cluster_free(c);
}

/* The member has the entries, but did not know that they are committed. */
static void commit_is_learned(void **state)
{
    struct cluster *c = cluster_new();
    cluster_bootstrap(c, 2, 0, NULL);
    cluster_elect(c, 1);
    cluster_propose(c, 1, "a");
    cluster_pass(c, 1);
    while (cluster_status(c, 2).last_index < 2) {
        assert_true(cluster_deliver_one(c));
    }
    cluster_pass(c, 2);
    cluster_write_one(c, 2);
    cluster_write_one(c, 1);
    while (cluster_status(c, 1).commit < 2) {
        assert_true(cluster_deliver_one(c));
    }
    cluster_isolate(c, 1);
    cluster_drop_messages(c);
    assert_int_equal(cluster_status(c, 2).commit, 1);
    assert_int_equal(give(c, 1, 2), 0);
    assert_string_equal(cluster_applied(c, 2), "1 -\n2 a\n");
    cluster_free(c);
}

/* An uncommitted entry of an earlier leader is replaced. */
static void conflicting_entries_are_replaced(void **state)
{
    struct cluster *c = cluster_new();
    cluster_bootstrap(c, 3, 0, NULL);
    cluster_elect(c, 1);
    cluster_isolate(c, 1);
    cluster_propose(c, 1, "lost");
    cluster_settle(c);
    cluster_crash(c, 1);
    cluster_restart(c, 1);
    cluster_tick(c, 0, 40); /* 2 or 3 leads */
    cluster_propose(c, 2, "kept");
    cluster_settle(c);
    assert_int_equal(give(c, 2, 1), 0);
    assert_string_equal(cluster_applied(c, 1), "1 -\n2 -\n3 kept\n");
    assert_int_equal(cluster_status(c, 1).term, cluster_status(c, 2).term);
    cluster_free(c);
}

static void refused_behind_a_gap(void **state)
{
    struct cluster *c = one_behind();
    struct raft_message m;
    raft_compact(c->nodes[2].raft, 4);
    assert_true(raft_give_committed(c->nodes[2].raft, 2, &m));
    assert_int_equal(m.index, 4);
    assert_int_equal(raft_take_committed(c->nodes[3].raft, &m), ERR_NOT_FOUND);
    assert_int_equal(cluster_status(c, 3).commit, 2);
    cluster_free(c);
}

/* A member without a store repeats its offer every second, which is less than a
 * slow witness may need to vote. */
static void entries_behind_a_gap_end_no_election(void **state)
{
    struct cluster *c = one_behind();
    raft_compact(c->nodes[2].raft, 4);
    cluster_elect(c, 3);
    enum raft_role role = cluster_status(c, 3).role;
    assert_int_not_equal(role, RAFT_FOLLOWER);
    assert_int_equal(give(c, 2, 3), ERR_NOT_FOUND);
    assert_int_equal(cluster_status(c, 3).role, role);
    cluster_free(c);
}

static void ignored_by_a_leader(void **state)
{
    struct cluster *c = one_behind();
    uint64_t term = cluster_status(c, 1).term;
    assert_int_equal(give(c, 2, 1), 0);
    assert_int_equal(cluster_status(c, 1).role, RAFT_LEADER);
    assert_int_equal(cluster_status(c, 1).term, term);
    cluster_free(c);
}

/* The commit of a membership change must be durable before it takes effect.
 * After a crash the member might otherwise wait for the vote of a removed
 * member. */
static void committed_change_is_written(void **state)
{
    struct cluster *c = cluster_new();
    cluster_bootstrap(c, 2, 0, NULL);
    cluster_elect(c, 1);
    cluster_propose_conf(c, 1, RAFT_CONF_REMOVE_NODE, 2);
    cluster_settle(c);
    assert_true(cluster_status(c, 1).durable_commit >= 2);
    cluster_crash(c, 1);
    cluster_restart(c, 1);
    assert_true(cluster_status(c, 1).commit >= 2);
    cluster_free(c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(taken_without_a_leader),
        cmocka_unit_test(commit_is_learned),
        cmocka_unit_test(conflicting_entries_are_replaced),
        cmocka_unit_test(refused_behind_a_gap),
        cmocka_unit_test(entries_behind_a_gap_end_no_election),
        cmocka_unit_test(ignored_by_a_leader),
        cmocka_unit_test(committed_change_is_written),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
