/* Membership changes: their log entries, and promotions requested from any
 * member. */
#include "fakes.h"
#include "proto/raft.pb-c.h"

static struct replica_proposal *proposed(void)
{
    assert_int_equal(count_of(&fake.proposals), 1);
    struct replica_proposal *p =
        container_of(fake.proposals.next, struct replica_proposal, link);
    assert_int_equal(p->type, RAFT_ENTRY_CONF_CHANGE);
    return p;
}

/* Checks the proposed entry, and reports it as applied. */
static void conclude(int type, uint64_t id, const char *context)
{
    struct replica_proposal *p = proposed();
    Pbr__ConfChange *cc =
        pbr__conf_change__unpack(NULL, p->data->size, p->data->data);
    assert_non_null(cc);
    assert_int_equal(cc->type, type);
    assert_true(id == 0 || cc->node_id == id);
    assert_int_equal(cc->id, p->id);
    char *want = context ? mem_printf("{\"id\":%llu%s",
                                      (unsigned long long)cc->node_id, context)
                         : mem_strdup("");
    assert_int_equal(cc->context.len, strlen(want));
    assert_memory_equal(cc->context.data ? cc->context.data
                                         : (const uint8_t *)"",
                        want, strlen(want));
    free(want);
    list_remove(&p->link);
    bytes_unref(p->data);
    pbr__conf_change__free_unpacked(cc, NULL);
    p->done(p, 0);
}

static void refused(struct grpc_call *c, enum grpc_code code, const char *text)
{
    assert_true(list_empty(&fake.proposals));
    expect(c, code, text);
    call_end(c);
}

static void add(void **state)
{
    struct grpc_call c;
    Pb__MemberAddRequest q = PB__MEMBER_ADD_REQUEST__INIT;
    char *urls[] = {(char *)(uintptr_t) " http://y:1 "};
    q.peerurls = urls;
    q.n_peerurls = 1;
    fake.api->config.learners_max = 2;
    for (int learner = 0; learner < 2; learner++) {
        q.islearner = learner;
        call_init(&c, "/etcdserverpb.Cluster/MemberAdd");
        call_pb(&c, &q);
        conclude(learner ? 3 : 0, 0,
                 learner ? ",\"peerURLs\":[\"http://y:1\"],\"isLearner\":true,"
                           "\"maxLearners\":\"2\"}"
                         : ",\"peerURLs\":[\"http://y:1\"]}");
        expect(&c, GRPC_OK, "");
        call_end(&c);
    }
}

static void remove_one(void **state)
{
    struct grpc_call c;
    Pb__MemberRemoveRequest q = PB__MEMBER_REMOVE_REQUEST__INIT;
    q.id = 8;
    call_init(&c, "/etcdserverpb.Cluster/MemberRemove");
    call_pb(&c, &q);
    conclude(1, 8, NULL);
    expect(&c, GRPC_OK, "");
    call_end(&c);
    /* The client cancels the call before the entry is committed. */
    call_init(&c, "/etcdserverpb.Cluster/MemberRemove");
    call_pb(&c, &q);
    call_end(&c);
    assert_true(list_empty(&fake.proposals));
}

static void update(void **state)
{
    Pb__MemberUpdateRequest q = PB__MEMBER_UPDATE_REQUEST__INIT;
    struct grpc_call c;
    char *urls[] = {(char *)(uintptr_t) "http://z:2",
                    (char *)(uintptr_t) "http://a:1"};
    q.id = 8;
    q.peerurls = urls;
    q.n_peerurls = 2;
    call_init(&c, "/etcdserverpb.Cluster/MemberUpdate");
    call_pb(&c, &q);
    assert_false(proposed()->repeats);
    conclude(2, 8, ",\"peerURLs\":[\"http://a:1\",\"http://z:2\"]}");
    expect(&c, GRPC_OK, "");
    call_end(&c);
}

static void begin_promote(struct grpc_call *c, uint64_t id)
{
    Pb__MemberPromoteRequest q = PB__MEMBER_PROMOTE_REQUEST__INIT;
    q.id = id;
    call_init(c, "/etcdserverpb.Cluster/MemberPromote");
    call_pb(c, &q);
}

static void promote_on_the_leader(void **state)
{
    static const char in_sync[] =
        "etcdserver: can only promote a learner member which is in sync with "
        "leader";
    struct grpc_call c;
    fake.progress_count = 2;
    fake.progress[0] = (struct raft_progress){.id = 7, .match = 100};
    fake.progress[1] = (struct raft_progress){.id = 8, .match = 89};
    begin_promote(&c, 8);
    refused(&c, 9, in_sync);
    begin_promote(&c, 99);
    confirm_reads(0);
    refused(&c, 5, "etcdserver: member not found");
    /* A follower may apply the entry that adds member 9 before the leader does.
     */
    begin_promote(&c, 9);
    assert_false(c.finished);
    fake.progress[2] = (struct raft_progress){.id = 9, .match = 1};
    fake.progress_count = 3;
    confirm_reads(0);
    refused(&c, 9, in_sync);
    fake.progress[1].match = 90;
    fake.promotion_err = ERR_AGAIN;
    begin_promote(&c, 8);
    refused(&c, 9, in_sync);
    fake.promotion_err = 0;
    begin_promote(&c, 8);
    fake.members.list[1].is_learner = false;
    conclude(0, 8, ",\"peerURLs\":null,\"isPromote\":true}");
    expect(&c, GRPC_OK, "");
    call_end(&c);
    /* The client cancels the call, and the promotion continues. */
    begin_promote(&c, 8);
    struct replica_proposal *p = proposed();
    c.over = true;
    list_remove(&p->link);
    bytes_unref(p->data);
    p->done(p, ERR_TIMEOUT);
    assert_false(c.finished);
    call_end(&c);
}

static void promote_on_a_follower_that_is_elected(void **state)
{
    struct grpc_call c;
    fake.status.role = RAFT_FOLLOWER;
    begin_promote(&c, 99);
    fake.status.role = RAFT_LEADER;
    fake.promote_done(fake.done_ctx, ERR_LEADER_CHANGED);
    confirm_reads(0);
    refused(&c, 5, "etcdserver: member not found");
}

static void promote_on_a_follower(void **state)
{
    struct grpc_call c;
    fake.status.role = RAFT_FOLLOWER;
    begin_promote(&c, 8);
    assert_int_equal(fake.promoting, 8);
    fake.promote_done(fake.done_ctx, ERR_BUSY);
    refused(&c, 2,
            "etcdserver: re-configuration failed due to not enough started "
            "members");
    begin_promote(&c, 8);
    fake.promote_done(fake.done_ctx, ERR_NO_LEADER);
    refused(&c, 14, "etcdserver: no leader");
    begin_promote(&c, 8);
    fake.promote_done(fake.done_ctx, 0);
    assert_false(c.finished); /* not applied by this member yet */
    fake.members.list[1].is_learner = false;
    api_applied(fake.api);
    api_run_scheduler(fake.api);
    expect(&c, GRPC_OK, "");
    call_end(&c);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, world_new, world_free)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(add),
        TEST(remove_one),
        TEST(update),
        TEST(promote_on_the_leader),
        TEST(promote_on_a_follower),
        TEST(promote_on_a_follower_that_is_elected),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
