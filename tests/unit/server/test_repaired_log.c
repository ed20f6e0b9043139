/* After `store repair` has dropped records, the log still has them. No store
 * may be built from that log, because it would differ from the repaired one. */
#include "../store.h"
#include "../test.h"

#include "base/file.h"
#include "server/aside/aside.h"
#include "server/lifecycle/internal.h"
#include "server/member/node.h"
#include "server/member/state.h"
#include "server/repair/repair.h"
#include "server/store/boot_log.h"

static char own_url[] = "http://a:2380";
static struct config config = {
    .initial_cluster = "a=http://a:2380,b=http://b:2380",
    .initial_cluster_token = "token",
    .initial_advertise_peer_urls = {.urls = {own_url}, .count = 1},
};
static struct node node;
static struct boot_log whole_log;

__typeof__(node_state_save) __wrap_node_state_save;
int __wrap_node_state_save(const struct node *n)
{
    return 0;
}

__typeof__(node_aside_is_compared) __wrap_node_aside_is_compared;
bool __wrap_node_aside_is_compared(const struct node *n)
{
    return true;
}

__typeof__(wal_get_stats) __wrap_wal_get_stats;
void __wrap_wal_get_stats(struct wal *w, struct wal_stats *ret)
{
    *ret = (struct wal_stats){.segment_count = 1};
}

static int lose_repaired_store(void **state)
{
    node = (struct node){.config = &config,
                         .state.store_differs = true,
                         .paths = {.member = ".",
                                   .store = "store.mdb",
                                   .damaged = "store.damaged.mdb",
                                   .epochs = "epochs",
                                   .blank = "store.new.blank.mdb",
                                   .incoming = "store.new.mdb",
                                   .snap = "snap",
                                   .member_list = "members"}};
    boot_log_init(&whole_log, UINT64_MAX, UINT64_MAX);
    for (uint64_t index = 1; index <= 3; index++) {
        assert_int_equal(boot_log_append(&whole_log, 1, index,
                                         RAFT_ENTRY_NORMAL, slice_str("x")),
                         0);
    }
    return 0;
}

static int release(void **state)
{
    unlink(node.paths.damaged);
    members_release(&node.joined);
    boot_log_release(&whole_log);
    return 0;
}

/* Raft sends a snapshot to a new member only if the log lacks entry 1. */
static void member_offers_no_log_from_the_first_entry(void **state)
{
    struct member_start facts = {0};
    assert_int_equal(execute_check_store(&node, true, &whole_log, &facts), 0);
    assert_true(facts.store == MEMBER_FILE_MISSING && facts.has_peers &&
                !facts.can_rebuild);
    execute_without_store(&node, MEMBER_REQUEST_STORE, &whole_log);
    assert_true(node.repair.lacks_store);
    assert_int_equal(whole_log.base_index, 1);
}

/* The store was repaired while it was being rebuilt, and may be lost again. */
static void log_stays_unusable_after_a_rebuild(void **state)
{
    struct test_store s;
    store_new(&s);
    mvcc_begin(s.mvcc);
    mvcc_end(s.mvcc, 1, 1);
    mvcc_flush(s.mvcc, NULL, NULL);
    kvdb_drain(s.db);
    node.store.mvcc = s.mvcc;
    node.repair.has_damaged_file = file_mark(node.paths.damaged) == 0;
    execute_finish_repair(&node);
    assert_int_not_equal(node.repair.repaired_s, 0);
    assert_true(node.state.store_differs);
    store_close(&s);
}

#define TEST(name) \
    cmocka_unit_test_setup_teardown(name, lose_repaired_store, release)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(member_offers_no_log_from_the_first_entry),
        TEST(log_stays_unusable_after_a_rebuild),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
