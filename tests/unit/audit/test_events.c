/* The caller in the audit log for changes that are applied after their call has
 * ended. */
#include <unistd.h>

#define TESTED_FEATURE audit_feature
#include "../api/fake_node.h"

static char path[] = "audit.XXXXXX";

static const char *flag_of(const char *name)
{
    return strcmp(name, "audit-log") == 0 ? path
           : strstr(name, "rotation")     ? "{}"
                                          : "";
}

static int begin(void **state)
{
    strcpy(path, "audit.XXXXXX");
    int fd = mkstemp(path);
    assert_true(fd >= 0);
    close(fd);
    node.flag = flag_of;
    return feature_begin(state);
}

static int end(void **state)
{
    unlink(path);
    return feature_end(state);
}

/* Compares all lines of the audit log, and closes it. */
static void check(const char *const *parts)
{
    char text[4096] = "";
    feature_close();
    FILE *f = fopen(path, "r");
    assert_true(fread(text, 1, sizeof text - 1, f) < sizeof text - 1);
    fclose(f);
    const char *at = text;
    for (; *parts; parts++) {
        if (strstr(at, *parts) == NULL) {
            assert_string_equal(at, *parts);
        }
        at = strstr(at, *parts);
    }
    assert_null(strstr(text, "canary"));
}

static void begin_put(struct grpc_call *c, const char *key, int64_t lease)
{
    Pb__PutRequest put = PB__PUT_REQUEST__INIT;
    call_init(c, "/etcdserverpb.KV/Put");
    c->address = "10.0.0.1";
    c->common_name = "carl";
    put.key = data_of(key);
    put.value = data_of("canary");
    put.lease = lease;
    call_pb(c, &put);
}

static void a_client_that_has_gone(void **state)
{
    struct grpc_call c;
    begin_put(&c, "gone", 0);
    c.over = true;
    call_end(&c);
    commit();
    check((const char *[]){"\"user\":\"carl\",\"auth\":\"certificate\","
                           "\"address\":\"10.0.0.1\",\"method\":\"KV/Put\"",
                           "\"key\":\"gone\"", "\"revision\":2", NULL});
}

static void a_lease_that_expires(void **state)
{
    struct grpc_call c;
    Pb__LeaseGrantRequest grant = PB__LEASE_GRANT_REQUEST__INIT;
    grant.id = 0x77;
    grant.ttl = 2;
    call_init(&c, "/etcdserverpb.Lease/LeaseGrant");
    call_pb(&c, &grant);
    commit();
    call_end(&c);
    begin_put(&c, "short", 0x77);
    commit();
    call_end(&c);
    tick(20000);
    commit_all();
    check((const char *[]){
        "\"method\":\"Lease/LeaseGrant\",\"request\":{\"TTL\":2,\"ID\":\"77\"}",
        "\"key\":\"short\",\"lease\":\"77\"",
        "\"user\":\"\",\"auth\":\"none\",\"address\":\"\","
        "\"method\":\"Lease/Expired\",\"keys\":[{\"op\":\"delete\","
        "\"key\":\"short\"}],\"request\":{\"ID\":\"77\"}",
        NULL});
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_client_that_has_gone, begin, end),
        cmocka_unit_test_setup_teardown(a_lease_that_expires, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
