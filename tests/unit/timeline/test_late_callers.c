/* The recorded caller of changes that are applied after their call has ended.
 */
#define TESTED_FEATURE timeline_feature
#include "../api/fake_node.h"
#include "proto/times.pb-c.h"
#include "timeline/internal.h"

static void begin_put(struct grpc_call *c, const char *key, const char *address)
{
    Pb__PutRequest put = PB__PUT_REQUEST__INIT;
    call_init(c, "/etcdserverpb.KV/Put");
    c->address = address;
    put.key = data_of(key);
    call_pb(c, &put);
}

/* Checks the recorded caller of the change, as returned by Times.Callers. */
static void check(const char *key, int64_t revision, const char *address)
{
    struct grpc_call c;
    Pbt__Change change = PBT__CHANGE__INIT, *list[] = {&change};
    Pbt__CallersRequest rq = PBT__CALLERS_REQUEST__INIT;
    change.key = data_of(key);
    change.revision = revision;
    rq.changes = list;
    rq.n_changes = 1;
    call_init(&c, "/cofre.Times/Callers");
    call_pb(&c, &rq);
    expect(&c, GRPC_OK, "");
    Pbt__CallersResponse *r =
        call_answer(&c, 0, &pbt__callers_response__descriptor);
    assert_int_equal(r->n_callers, 1);
    assert_int_equal(r->callers[0]->revision, revision);
    assert_string_equal(r->callers[0]->address, address);
    assert_int_equal(r->callers[0]->user.len, 0);
    FREE(r);
    call_end(&c);
}

/* Entries that the member proposes by itself have no caller. */
static void own_changes(void **state)
{
    Pb__PutRequest put = PB__PUT_REQUEST__INIT;
    uint8_t message[64];
    put.key = data_of("a");
    size_t size = pb__put_request__pack(&put, message);
    api_propose_detached(fake.api, NULL, ENTRY_PUT, slice_of(message, size));
    commit();
    assert_int_equal(mvcc_revision(fake.store.mvcc), 2);
    assert_int_equal(callers_revision(((struct timeline *)node.state)->callers),
                     0);
}

static void a_client_that_has_gone(void **state)
{
    struct grpc_call a, b;
    begin_put(&a, "a", "10.0.0.1");
    begin_put(&b, "b", "10.0.0.2");
    call_end(&a);
    commit();
    call_end(&b);
    check("a", 2, "10.0.0.1");
    check("b", 3, "10.0.0.2");
    /* the member stops before the entry is applied */
    begin_put(&a, "a", "10.0.0.3");
    call_end(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        FEATURE_TEST(own_changes),
        FEATURE_TEST(a_client_that_has_gone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
