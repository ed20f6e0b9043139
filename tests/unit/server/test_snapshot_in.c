/* A member without a store receives one from a peer. */
#include "../replica/rig.h"

#include <unistd.h>

#include "server/leadership/stop.h"
#include "server/member/node.h"
#include "server/snapshots/snapshots.h"
#include "server/store/boot_log.h"

enum { LAST_INDEX = 5, EPOCH = 11, LATER_EPOCH = 12 };

static struct node node = {.repair.lacks_store = true,
                           .paths = {.member = ".",
                                     .store = "store.mdb",
                                     .incoming = "store.new.mdb"}};
static const struct lineage own = {
    .index = LAST_INDEX, .count = 1, .epochs[0] = {EPOCH, 1, 1}};
static int response_status;

__typeof__(loop_offload_bulk) __wrap_loop_offload_bulk;
void __wrap_loop_offload_bulk(struct loop *l, void (*work)(void *ctx),
                              void (*done)(void *ctx), void *ctx)
{
    work(ctx);
    done(ctx);
}

/* The store stays empty, because only its position matters. */
__typeof__(mvcc_install) __wrap_mvcc_install;
int __wrap_mvcc_install(const char *snapshot_path, const char *db_path,
                        const struct mvcc_install *options, uint64_t *ret_index,
                        uint64_t *ret_term)
{
    *ret_index = options->least_index;
    *ret_term = 1;
    return 0;
}

__typeof__(raft_lineage) __wrap_raft_lineage;
const struct lineage *__wrap_raft_lineage(const struct raft *r)
{
    return &own;
}

__typeof__(peer_answer) __wrap_peer_answer;
void __wrap_peer_answer(struct peer_request *rq, int status, const char *type,
                        struct slice body)
{
    response_status = status;
}

__typeof__(node_restart_soon) __wrap_node_restart_soon;
void __wrap_node_restart_soon(struct node *n)
{
}

static void on_fatal(void *ctx, int err, const char *text)
{
    fail_msg("%s", text);
}

/* Raft has committed the entries up to LAST_INDEX, but has not synced them. */
static int receive_entries(void **state)
{
    static int number;
    static char dir[16];
    snprintf(dir, sizeof dir, "wal%d", number++);
    const struct wal_config config = {.dir = dir,
                                      .segment_bytes = 64 << 10,
                                      .no_fsync = true,
                                      .fatal = on_fatal};
    assert_int_equal(
        wal_create(&config, &(struct wal_identity){1, 2}, &node.wal), 0);
    struct raft_message m = {.type = RAFT_MSG_APP,
                             .from = OTHER,
                             .to = SELF,
                             .term = 1,
                             .commit = LAST_INDEX,
                             .entry_count = LAST_INDEX};
    m.entries = mem_zalloc(LAST_INDEX * sizeof *m.entries);
    for (uint64_t i = 0; i < LAST_INDEX; i++) {
        m.entries[i] = (struct raft_entry){.term = 1, .index = i + 1};
    }
    start(3);
    node.replica = rig.r;
    replica_step(rig.r, &m);
    pass();
    return 0;
}

static int release(void **state)
{
    unlink(node.paths.store);
    wal_close(node.wal);
    finish();
    return 0;
}

/* Returns whether the log has got a record of the installation. */
static bool receive_store(const struct lineage *theirs)
{
    uint64_t frame_end = wal_frame_end(node.wal);
    struct raft_message m = {.type = RAFT_MSG_SNAP,
                             .context = lineage_encode(theirs),
                             .snapshot = mem_zalloc(sizeof *m.snapshot)};
    m.snapshot->index = theirs->index;
    node_snapshot_arrived(&node, &m, "snapshot", 0, NULL);
    return wal_frame_end(node.wal) != frame_end;
}

/* The record would discard later entries, which this member has acknowledged.
 */
static void store_within_the_durable_log_needs_no_record(void **state)
{
    sync_log();
    assert_false(receive_store(&own));
    assert_int_equal(response_status, 204);
}

/* Without the record, the next start would find the store ahead of the log. */
static void store_that_arrives_with_its_last_entry_is_recorded(void **state)
{
    assert_true(receive_store(&own));
    assert_int_equal(response_status, 204);
}

/* The sender knows the last epoch of this log, but has left it at an entry that
 * is committed here. */
static void store_of_a_later_branch_is_rejected(void **state)
{
    struct lineage theirs = own;
    theirs.epochs[theirs.count++] = (struct epoch){LATER_EPOCH, 2, LAST_INDEX};
    theirs.index = LAST_INDEX + 2;
    sync_log();
    assert_false(receive_store(&theirs));
    assert_int_equal(response_status, 500);
    assert_int_not_equal(access(node.paths.store, F_OK), 0);
}

static void store_of_a_later_epoch_is_accepted(void **state)
{
    struct lineage theirs = own;
    theirs.epochs[theirs.count++] =
        (struct epoch){LATER_EPOCH, 2, LAST_INDEX + 1};
    theirs.index = LAST_INDEX + 2;
    sync_log();
    assert_true(receive_store(&theirs));
    assert_int_equal(response_status, 204);
}

#define TEST(name) \
    cmocka_unit_test_setup_teardown(name, receive_entries, release)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(store_within_the_durable_log_needs_no_record),
        TEST(store_that_arrives_with_its_last_entry_is_recorded),
        TEST(store_of_a_later_branch_is_rejected),
        TEST(store_of_a_later_epoch_is_accepted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
