/* Members that were reverted to an older copy of their disk, so that a term has
 * two leaders. */
#include "../test.h"
#include "cluster.h"

struct copy {
    struct raft_hard_state hard;
    uint64_t entry_count;
};

static struct copy copy_of(struct cluster *c, uint64_t id)
{
    return (struct copy){c->nodes[id].hard, c->nodes[id].entry_count};
}

/* The member must have only appended entries since the copy. */
static void revert(struct cluster *c, uint64_t id, struct copy to)
{
    struct cluster_node *n = &c->nodes[id];
    cluster_crash(c, id);
    while (n->entry_count > to.entry_count) {
        bytes_unref(n->entries[--n->entry_count].data);
    }
    n->hard = to.hard;
    n->applied_index = n->applied_term = 0;
    n->config.seed++;
    cluster_restart(c, id);
}

static void commit(struct cluster *c, uint64_t id, const char *text)
{
    assert_int_equal(cluster_propose(c, id, text), 0);
    cluster_settle(c);
}

static bool has_entry(struct cluster *c, uint64_t id, uint64_t index,
                      const char *text)
{
    const struct raft_entry *e = raft_entry_at(c->nodes[id].raft, index);
    return e && slice_eq_str(bytes_slice(e->data), text);
}

/* Returns three members, of which member 1 is the leader. */
static struct cluster *cluster_with_epochs(void)
{
    struct cluster *c = cluster_new();
    struct raft_config config = cluster_config(0);
    config.has_epochs = true;
    config.check_quorum = false;
    cluster_bootstrap(c, 3, 0, &config);
    cluster_elect(c, 1);
    return c;
}

/* Members 3 and 1 lead term 2 one after the other. Each has an entry of its own
 * at index 3; that of member 3 is committed if `is_committed`. Member 3 is cut
 * off, and has restarted. */
static struct cluster *term_repeated(bool is_committed)
{
    struct cluster *c = cluster_with_epochs();
    struct copy early = copy_of(c, 1);
    cluster_isolate(c, 2);
    cluster_elect(c, 3);
    commit(c, 3, "alice");
    struct copy last = copy_of(c, 3);
    last.hard.commit = is_committed ? 3 : 1;
    revert(c, 3, last);
    revert(c, 1, early);
    cluster_heal(c);
    cluster_isolate(c, 3);
    cluster_elect(c, 1);
    commit(c, 1, "bob");
    assert_true(has_entry(c, 3, 3, "alice") && has_entry(c, 2, 3, "bob"));
    assert_int_equal(cluster_status(c, 2).last_term,
                     cluster_status(c, 3).last_term);
    return c;
}

static void uncommitted_entries_of_the_other_leader_are_replaced(void **state)
{
    struct cluster *c = term_repeated(false);
    cluster_heal(c);
    cluster_tick(c, 1, 2);
    assert_true(has_entry(c, 3, 3, "bob"));
    assert_int_equal(cluster_status(c, 3).commit, 3);
    assert_int_equal(cluster_status(c, 3).superseded_by, 0);
    cluster_free(c);
}

static void committed_entries_are_superseded_in_a_later_term(void **state)
{
    struct cluster *c = term_repeated(true);
    cluster_heal(c);
    cluster_tick(c, 1, 1);
    assert_int_equal(cluster_status(c, 3).superseded_by, 0);
    assert_int_equal(cluster_status(c, 1).role, RAFT_FOLLOWER);
    cluster_elect(c, 2);
    cluster_tick(c, 2, 1);
    assert_int_equal(cluster_status(c, 3).superseded_by, 2);
    assert_int_equal(cluster_status(c, 3).leader, 0);
    assert_true(has_entry(c, 3, 3, "alice"));
    cluster_free(c);
}

static void no_read_index_for_the_other_branch(void **state)
{
    struct cluster *c = term_repeated(true);
    struct raft_message m = {.type = RAFT_MSG_READ_INDEX,
                             .from = 3,
                             .to = 1,
                             .term = 2,
                             .entry_count = 1,
                             .entries = mem_zalloc(sizeof *m.entries)};
    m.entries[0].data = bytes_new(sizeof(uint64_t));
    memset(m.entries[0].data->data, 0, sizeof(uint64_t));
    cluster_heal(c);
    cluster_isolate(c, 2);
    assert_int_equal(raft_step(c->nodes[1].raft, &m), 0);
    cluster_settle(c);
    assert_int_equal(c->nodes[3].read_count, 0);
    cluster_free(c);
}

static void no_vote_for_the_other_branch(void **state)
{
    struct cluster *c = term_repeated(true);
    cluster_heal(c);
    cluster_isolate(c, 1);
    cluster_tick(c, 0, 50);
    for (uint64_t id = 2; id <= 3; id++) {
        assert_int_not_equal(cluster_status(c, id).role, RAFT_LEADER);
        assert_int_equal(cluster_status(c, id).superseded_by, 0);
        assert_int_equal(cluster_status(c, id).conflict_member, 5 - id);
    }
    cluster_free(c);
}

/* Member 2 lacks "bob", and could overwrite it with the vote of an empty log.
 */
static void emptied_member_votes_only_for_the_surviving_branch(void **state)
{
    struct cluster *c = cluster_new();
    cluster_bootstrap(c, 3, 0, NULL);
    cluster_elect(c, 2);
    cluster_isolate(c, 2);
    cluster_tick(c, 0, 50);
    uint64_t leader = cluster_status(c, 1).leader, emptied = 4 - leader;
    commit(c, leader, "bob");
    c->nodes[emptied].config.log_term_min = cluster_status(c, leader).term;
    revert(c, emptied, (struct copy){0});
    cluster_heal(c);
    cluster_isolate(c, leader);
    cluster_tick(c, 0, 50);
    assert_int_equal(cluster_status(c, 2).leader, 0);
    cluster_heal(c);
    cluster_tick(c, 0, 50);
    assert_true(has_entry(c, 2, 3, "bob"));
    cluster_free(c);
}

/* An etcd leader sends no lineage; its terms show the difference. */
static void leader_without_epochs_supersedes_by_terms(void **state)
{
    struct cluster *c = cluster_new();
    cluster_bootstrap(c, 3, 0, NULL);
    cluster_elect(c, 1);
    struct copy early = copy_of(c, 1);
    cluster_isolate(c, 2);
    commit(c, 1, "alice");
    revert(c, 1, early);
    cluster_heal(c);
    cluster_isolate(c, 3);
    cluster_tick(c, 0, 50);
    cluster_heal(c);
    cluster_tick(c, 0, 3);
    assert_int_equal(cluster_status(c, 3).superseded_by,
                     cluster_status(c, 1).leader);
    assert_int_not_equal(cluster_status(c, 1).leader, 0);
    cluster_free(c);
}

/* Member 3 has "alice" in term 3, at an index where the others have term 2. */
static void terms_decide_when_the_common_epoch_is_forgotten(void **state)
{
    struct cluster *c = cluster_with_epochs();
    struct copy early = copy_of(c, 1);
    cluster_isolate(c, 2);
    cluster_elect(c, 3);
    cluster_elect(c, 1);
    commit(c, 1, "alice");
    revert(c, 1, early);
    cluster_heal(c);
    cluster_isolate(c, 3);
    cluster_elect(c, 2);
    for (int i = 0; i < 5; i++) {
        commit(c, 2, "bob");
    }
    for (int i = 0; i < LINEAGE_EPOCHS_MAX + 6; i++) {
        cluster_elect(c, 1 + i % 2);
    }
    cluster_heal(c);
    cluster_tick(c, 2, 3);
    assert_int_equal(cluster_status(c, 3).superseded_by, 2);
    cluster_free(c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(uncommitted_entries_of_the_other_leader_are_replaced),
        cmocka_unit_test(committed_entries_are_superseded_in_a_later_term),
        cmocka_unit_test(no_read_index_for_the_other_branch),
        cmocka_unit_test(no_vote_for_the_other_branch),
        cmocka_unit_test(emptied_member_votes_only_for_the_surviving_branch),
        cmocka_unit_test(leader_without_epochs_supersedes_by_terms),
        cmocka_unit_test(terms_decide_when_the_common_epoch_is_forgotten),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
