/* The contents of audit lines, and the filters that select them. */
#include <jansson.h>
#include <stdlib.h>

#include "../test.h"
#include "audit/internal.h"
#include "base/mem.h"
#include "proto/proto.h"
#include "proto/rpc.pb-c.h"

static char *packed; /* the encoded form of the last message */

static struct slice pack(const void *message)
{
    free(packed);
    packed = mem_alloc(protobuf_c_message_get_packed_size(message) + 1);
    return slice_of(packed,
                    protobuf_c_message_pack(message, (uint8_t *)packed));
}

static ProtobufCBinaryData bytes(const char *text)
{
    return proto_binary(slice_str(text));
}

static void check(const struct audit_event *e, const char *text)
{
    struct buf line = BUF_INIT(1 << 20);
    audit_put_line(e, "now", AUDIT_LINE_BYTES, &line);
    assert_string_equal(buf_text(&line), text);
    buf_release(&line);
}

static void a_put(void **state)
{
    Pb__PutRequest put = PB__PUT_REQUEST__INIT;
    put.key = bytes("a\"\n\x01\x7f\xc3\xa4");
    put.value = bytes("canary");
    put.lease = 0x1f;
    const struct audit_event e = {
        .method = "KV/Put",
        .user = slice_str("ann"),
        .address = slice_str("10.0.0.1"),
        .proof = API_PROOF_TOKEN,
        .type = &pb__put_request__descriptor,
        .message = pack(&put),
        .revision = 1234567890123,
    };
    check(&e, "{\"ts\":\"now\",\"user\":\"ann\",\"auth\":\"token\",\"address\":"
              "\"10.0.0.1\",\"method\":\"KV/Put\",\"keys\":[{\"op\":\"put\","
              "\"key\":\"a\\\"\\n\\u0001\x7f\xc3\xa4\",\"lease\":\"1f\"}],"
              "\"revision\":1234567890123,\"result\":\"OK\"}\n");
}

/* Two different keys that are not UTF-8 and would look the same if their
 * invalid bytes were replaced. */
static void keys_that_are_no_text(void **state)
{
    Pb__DeleteRangeRequest del = PB__DELETE_RANGE_REQUEST__INIT;
    del.key = bytes("a\xff");
    del.range_end = bytes("a\xfe");
    const struct audit_event e = {
        .method = "KV/DeleteRange",
        .type = &pb__delete_range_request__descriptor,
        .message = pack(&del),
        .result = "PermissionDenied",
        .error = "no",
    };
    check(&e, "{\"ts\":\"now\",\"user\":\"\",\"auth\":\"none\",\"address\":\"\""
              ",\"method\":\"KV/DeleteRange\",\"keys\":[{\"op\":\"delete\","
              "\"key\":\"a\\ufffd\",\"key_base64\":\"Yf8=\",\"range_end\":"
              "\"a\\ufffd\",\"range_end_base64\":\"Yf4=\"}],\"result\":"
              "\"PermissionDenied\",\"error\":\"no\"}\n");
}

static Pb__RequestOp op_put(Pb__PutRequest *put, const char *key)
{
    Pb__RequestOp op = PB__REQUEST_OP__INIT;
    pb__put_request__init(put);
    put->key = bytes(key);
    put->value = bytes("canary");
    op.request_case = PB__REQUEST_OP__REQUEST_REQUEST_PUT;
    op.request_put = put;
    return op;
}

static void count(void *n, const struct audit_op *op)
{
    (*(int *)n)++;
}

static int ops_of(const struct audit_event *e)
{
    int n = 0;
    audit_each_op(e, count, &n);
    return n;
}

/* The line of a successful transaction has the changes of the branch that was
 * executed. That of a refused one has all requested changes. */
static void a_transaction(void **state)
{
    Pb__PutRequest puts[3];
    Pb__RequestOp then[2] = {op_put(&puts[0], "a"), op_put(&puts[1], "b")};
    Pb__RequestOp other = op_put(&puts[2], "c"), get = PB__REQUEST_OP__INIT;
    Pb__RangeRequest range = PB__RANGE_REQUEST__INIT;
    Pb__Compare compare = PB__COMPARE__INIT;
    Pb__TxnRequest txn = PB__TXN_REQUEST__INIT;
    Pb__ResponseOp answers[2] = {PB__RESPONSE_OP__INIT, PB__RESPONSE_OP__INIT};
    Pb__TxnResponse answer = PB__TXN_RESPONSE__INIT;
    Pb__PutResponse done = PB__PUT_RESPONSE__INIT;
    char body[256];
    get.request_case = PB__REQUEST_OP__REQUEST_REQUEST_RANGE;
    get.request_range = &range;
    range.key = bytes("r");
    compare.key = bytes("x");
    txn.compare = (Pb__Compare *[]){&compare};
    txn.success = (Pb__RequestOp *[]){&then[0], &then[1]};
    txn.failure = (Pb__RequestOp *[]){&get, &other};
    txn.n_compare = 1;
    txn.n_success = txn.n_failure = 2;
    for (int i = 0; i < 2; i++) {
        answers[i].response_case = PB__RESPONSE_OP__RESPONSE_RESPONSE_PUT;
        answers[i].response_put = &done;
    }
    answer.responses = (Pb__ResponseOp *[]){&answers[0], &answers[1]};
    answer.n_responses = 2;
    struct audit_event e = {.method = "KV/Txn",
                            .type = &pb__txn_request__descriptor,
                            .message = pack(&txn),
                            .result = "OK"};
    assert_int_equal(ops_of(&e), 5);
    answer.succeeded = true;
    e.answer = slice_of(body, pb__txn_response__pack(&answer, (void *)body));
    assert_int_equal(ops_of(&e), 2);
    answer.succeeded = false;
    e.answer = slice_of(body, pb__txn_response__pack(&answer, (void *)body));
    check(&e, "{\"ts\":\"now\",\"user\":\"\",\"auth\":\"none\",\"address\":\"\""
              ",\"method\":\"KV/Txn\",\"keys\":[{\"op\":\"put\",\"key\":\"c\"}]"
              ",\"result\":\"OK\"}\n");
}

/* Passwords never appear in a line. */
static void fields_that_are_no_secret(void **state)
{
    Pb__AuthUserAddRequest add = PB__AUTH_USER_ADD_REQUEST__INIT;
    add.name = (char *)(uintptr_t) "bob";
    add.password = (char *)(uintptr_t) "canary";
    add.hashedpassword = (char *)(uintptr_t) "canary";
    struct audit_event e = {.method = "Auth/UserAdd",
                            .type = &pb__auth_user_add_request__descriptor,
                            .message = pack(&add),
                            .result = "OK"};
    check(&e, "{\"ts\":\"now\",\"user\":\"\",\"auth\":\"none\",\"address\":\"\""
              ",\"method\":\"Auth/UserAdd\",\"request\":{\"name\":\"bob\"},"
              "\"result\":\"OK\"}\n");
    Pb__Permission perm = PB__PERMISSION__INIT;
    perm.permtype = PB__PERMISSION__TYPE__READWRITE;
    perm.key = bytes("a");
    perm.range_end = bytes("b");
    Pb__AuthRoleGrantPermissionRequest grant =
        PB__AUTH_ROLE_GRANT_PERMISSION_REQUEST__INIT;
    grant.name = (char *)(uintptr_t) "r";
    grant.perm = &perm;
    e.type = &pb__auth_role_grant_permission_request__descriptor;
    e.message = pack(&grant);
    check(&e, "{\"ts\":\"now\",\"user\":\"\",\"auth\":\"none\",\"address\":\"\""
              ",\"method\":\"Auth/UserAdd\",\"keys\":[{\"op\":\"grant\",\"key\""
              ":\"a\",\"range_end\":\"b\"}],\"request\":{\"name\":\"r\","
              "\"permType\":\"READWRITE\"},\"result\":\"OK\"}\n");
    /* The key of such a role is the secret of a webhook. */
    grant.name = (char *)(uintptr_t) "cofre/hooks/app";
    perm.key = bytes("secret");
    e.message = pack(&grant);
    check(&e, "{\"ts\":\"now\",\"user\":\"\",\"auth\":\"none\",\"address\":\"\""
              ",\"method\":\"Auth/UserAdd\",\"keys\":[{\"op\":\"grant\",\"key\""
              ":\"cofre/hooks/app\"}],\"request\":{\"name\":"
              "\"cofre/hooks/app\",\"permType\":\"READWRITE\"},"
              "\"result\":\"OK\"}\n");
    char *urls[] = {(char *)(uintptr_t) "http://a:1",
                    (char *)(uintptr_t) "http://b:1"};
    Pb__MemberAddRequest member = PB__MEMBER_ADD_REQUEST__INIT;
    member.peerurls = urls;
    member.n_peerurls = 2;
    member.islearner = true;
    e.type = &pb__member_add_request__descriptor;
    e.message = pack(&member);
    check(&e, "{\"ts\":\"now\",\"user\":\"\",\"auth\":\"none\",\"address\":\"\""
              ",\"method\":\"Auth/UserAdd\",\"request\":{\"peerURLs\":["
              "\"http://a:1\",\"http://b:1\"],\"isLearner\":true},\"result\":"
              "\"OK\"}\n");
}

/* The size of a line is limited for any number, size and content of keys. */
static void many_and_long_keys(void **state)
{
    enum { KEYS = 300, SIZE = 100000 };
    char *key = mem_zalloc(SIZE + 1);
    struct buf keys = BUF_INIT(SIZE_MAX), line = BUF_INIT(SIZE_MAX);
    memset(key, '\xff', SIZE);
    for (int i = 0; i < KEYS; i++) {
        proto_add_message(&keys, 1, slice_of(key, SIZE));
    }
    const struct audit_event e = {.method = "Lease/LeaseRevoke",
                                  .lost_keys = buf_slice(&keys),
                                  .lost_count = 2 * KEYS,
                                  .result = "OK"};
    static const size_t limits[] = {AUDIT_LINE_BYTES, AUDIT_SYSLOG_LINE_BYTES};
    for (int i = 0; i < 2; i++) {
        line.size = 0;
        audit_put_line(&e, "now", limits[i], &line);
        assert_in_range(line.size, 1, limits[i]);
        json_t *root = json_loadb((char *)line.data, line.size, 0, NULL);
        size_t told = json_array_size(json_object_get(root, "keys"));
        json_int_t more =
            json_integer_value(json_object_get(root, "more_keys"));
        const json_t *first = json_array_get(json_object_get(root, "keys"), 0);
        assert_true(told > 0);
        assert_int_equal((json_int_t)told + more, 2 * KEYS);
        assert_int_equal(
            json_integer_value(json_object_get(first, "key_bytes")), SIZE);
        json_decref(root);
    }
    buf_release(&keys);
    buf_release(&line);
    free(key);
}

static void methods(void **state)
{
    assert_true(audit_is_wanted_method("", "KV/Put"));
    assert_true(audit_is_wanted_method(" , ", "KV/Put"));
    assert_true(audit_is_wanted_method("Auth, kv", "KV/Put"));
    assert_true(audit_is_wanted_method("put", "KV/Put"));
    assert_true(audit_is_wanted_method("x,KV/Put ", "KV/Put"));
    assert_false(audit_is_wanted_method("KV/Txn", "KV/Put"));
    assert_false(audit_is_wanted_method("Pu", "KV/Put"));
}

static bool touches(const char *prefixes, const char *key, const char *end,
                    size_t end_size)
{
    Pb__DeleteRangeRequest del = PB__DELETE_RANGE_REQUEST__INIT;
    del.key = bytes(key);
    del.range_end = proto_binary(slice_of(end, end_size));
    const struct audit_event e = {.method = "KV/DeleteRange",
                                  .type = &pb__delete_range_request__descriptor,
                                  .message = pack(&del)};
    return audit_is_wanted_event(prefixes, &e);
}

static void prefixes(void **state)
{
    const struct audit_event auth = {.method = "Auth/AuthEnable"};
    const struct audit_event lease = {.method = "Lease/LeaseGrant"};
    assert_true(audit_is_wanted_event("/a/", &auth));
    assert_false(audit_is_wanted_event("/a/", &lease));
    assert_true(audit_is_wanted_event("", &lease));
    assert_true(touches("/a/", "/a/b", "", 0));
    assert_true(touches("/b/, /a/", "/a/b", "", 0));
    assert_false(touches("/a/", "/a", "", 0));
    assert_false(touches("/a/", "/b/", "", 0));
    assert_true(touches("/a/", "/", "0", 1));
    assert_true(touches("/a/", "/a", "/b", 2));
    assert_true(touches("/a/", "/a/x", "/a/y", 4));
    assert_false(touches("/a/", "/", "/a/", 3));
    assert_false(touches("/a/", "/a0", "/b", 2));
    assert_true(touches("/a/", "a", "\0", 1) == false);
    assert_true(touches("/a/", "\1", "\0", 1));
}

static int release(void **state)
{
    free(packed);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_put),
        cmocka_unit_test(keys_that_are_no_text),
        cmocka_unit_test(a_transaction),
        cmocka_unit_test(fields_that_are_no_secret),
        cmocka_unit_test(many_and_long_keys),
        cmocka_unit_test(methods),
        cmocka_unit_test(prefixes),
    };
    return cmocka_run_group_tests(tests, NULL, release);
}
