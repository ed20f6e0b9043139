/* The gateway against a gRPC server of a few methods, in one process. */
#include "harness.h"

#include "gateway/key.h"
#include "grpc/internal.h"
#include "proto/proto.h"

#include "base/admission/memory.h"
#include "gateway/internal.h"

static void unary(void **state)
{
    struct answer a;
    assert_string_equal(
        ask(&a, "/v3/kv/range", "{\"key\":\"Zm9v\"} more", no_headers),
        "{\"kvs\":[{\"key\":\"Zm9v\"}],\"count\":\"3\"}");
    assert_int_equal(a.status, 200);
    assert_false(a.is_stream);
    assert_string_equal(a.headers,
                        "Content-Type: application/json\n"
                        "Grpc-Metadata-Content-Type: application/grpc\n");
    done(&a);
    assert_string_equal(ask(&a, "/v3/kv/range", "", no_headers),
                        "{\"kvs\":[{}]}");
    done(&a);
    assert_int_equal(fixture->ends, 2);
}

static void metadata(void **state)
{
    static const char *const headers[] = {"Authorization",
                                          "tok.1",
                                          "Accept",
                                          "*/*",
                                          "Grpc-Metadata-X-Y",
                                          "z",
                                          "Grpc-Metadata-TE",
                                          "no",
                                          "Grpc-Metadata-Host",
                                          "no",
                                          "Grpc-Metadata-a b",
                                          "no",
                                          "Connection",
                                          "close",
                                          "grpc-timeout",
                                          "5S",
                                          "Grpc-Metadata-X-Forwarded-For",
                                          "198.51.100.1:1",
                                          NULL};
    struct answer a;
    ask(&a, "/v3/kv/range", "{}", headers);
    assert_int_equal(a.status, 200);
    assert_string_equal(fixture->metadata,
                        "authorization=tok.1;grpcgateway-accept=*/*;"
                        "grpcgateway-authorization=tok.1;x-y=z;");
    assert_string_equal(fixture->address, "192.0.2.1");
    assert_true(fixture->deadline_ns > 0);
    done(&a);
    ask(&a, "/v3/kv/range", "{}", no_headers);
    assert_string_equal(fixture->metadata, "");
    assert_true(fixture->deadline_ns == 0);
    done(&a);
}

/* No header is dropped, however many precede it. */
static void many_headers(void **state)
{
    const char *headers[201];
    char names[100][32];
    for (int i = 0; i < 100; i++) {
        snprintf(names[i], sizeof names[i], "Grpc-Metadata-h%d", i);
        headers[2 * i] = names[i];
        headers[2 * i + 1] = "v";
    }
    headers[198] = "Authorization";
    headers[200] = NULL;
    struct answer a;
    ask(&a, "/v3/kv/range", "{}", headers);
    assert_int_equal(a.status, 200);
    assert_string_equal(fixture->metadata,
                        "authorization=v;grpcgateway-authorization=v;");
    done(&a);
}

static void statuses(void **state)
{
    static const int http[] = {0,   499, 500, 400, 504, 404, 409, 403, 429,
                               400, 409, 400, 501, 500, 503, 500, 401};
    for (int code = 1; code <= 16; code++) {
        char request[64], want[160];
        /* m_put evaluates the last byte of the message */
        snprintf(request, sizeof request, "{\"lease\":%d}", code);
        snprintf(want, sizeof want,
                 "{\"code\":%d,\"message\":\"as \\\"you\\\" said\","
                 "\"error\":\"as \\\"you\\\" said\"}",
                 code);
        struct answer a;
        assert_string_equal(ask(&a, "/v3/kv/put", request, no_headers), want);
        assert_int_equal(a.status, http[code]);
        assert_string_equal(a.headers,
                            code == 16 ? "Content-Type: application/json\n"
                                         "WWW-Authenticate: as \"you\" said\n"
                                       : "Content-Type: application/json\n");
        done(&a);
    }
}

static void refused_at_once(void **state)
{
    static const struct {
        const char *method, *path, *timeout, *body;
        int status;
        const char *answer;
    } rows[] = {
        {"GET", "/v3/kv/range", NULL, "", 501,
         "{\"code\":12,\"message\":\"Method Not Allowed\",\"error\":\"Method "
         "Not Allowed\"}"},
        {"POST", "/v3/kv/nope", NULL, "{}", 404,
         "{\"code\":5,\"message\":\"Not Found\",\"error\":\"Not Found\"}"},
        {"POST", "/v3/kv/range", "5", "{}", 400,
         "{\"code\":3,\"message\":\"invalid grpc-timeout: "
         "5\",\"error\":\"invalid grpc-timeout: 5\"}"},
        {"POST", "/v3/kv/range", "-1S", "{}", 400,
         "{\"code\":3,\"message\":\"invalid grpc-timeout: "
         "-1S\",\"error\":\"invalid grpc-timeout: -1S\"}"},
        {"POST", "/v3/kv/range", "999u", "{}", 504,
         "{\"code\":4,\"message\":\"context deadline "
         "exceeded\",\"error\":\"context deadline exceeded\"}"},
        {"POST", "/v3/kv/range", NULL, "{", 400,
         "{\"code\":3,\"message\":\"unexpected EOF\",\"error\":\"unexpected "
         "EOF\"}"},
        {"POST", "/v3/watch", NULL, "[", 400,
         "{\"code\":3,\"message\":\"unexpected EOF\",\"error\":\"unexpected "
         "EOF\"}"},
        {"POST", "/v3/watch", NULL, "{\"create_request\":1}", 400,
         "{\"code\":3,\"message\":\"proto: syntax error (line 1:19): "
         "unexpected token 1\",\"error\":\"proto: syntax error (line 1:19): "
         "unexpected token 1\"}"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        const char *headers[] = {rows[i].timeout ? "Grpc-Timeout" : NULL,
                                 rows[i].timeout, NULL};
        struct answer a;
        begin(&a, rows[i].method, rows[i].path, headers);
        gateway_body(a.call, slice_str(rows[i].body));
        /* The response follows the end of the body. */
        assert_int_equal(a.heads, 0);
        gateway_body_end(a.call);
        assert_int_equal(a.ends, 1);
        assert_int_equal(a.status, rows[i].status);
        buf_append_byte(&a.body, 0);
        assert_string_equal((char *)a.body.data, rows[i].answer);
        done(&a);
    }
    assert_int_equal(fixture->ends, 0); /* no gRPC call was made */
}

static void unimplemented(void **state)
{
    struct answer a;
    assert_string_equal(
        ask(&a, "/v3/lock/lock", "{}", no_headers),
        "{\"code\":12,\"message\":\"unknown service "
        "v3lockpb.Lock\",\"error\":\"unknown service v3lockpb.Lock\"}");
    assert_int_equal(a.status, 501);
    done(&a);
}

static void too_large(void **state)
{
    char *text = mem_alloc(8 * MESSAGE_MAX);
    for (int is_huge = 0; is_huge < 2; is_huge++) {
        size_t size = (is_huge ? 7 : 2) * MESSAGE_MAX;
        memset(text, 'A', size);
        memcpy(text, "{\"key\":\"", 8);
        memcpy(text + size, "\"}", 3);
        struct answer a;
        ask(&a, "/v3/kv/range", text, no_headers);
        assert_int_equal(a.status, 429);
        assert_non_null(strstr((char *)a.body.data,
                               "\"code\":8,\"message\":\"grpc: received "
                               "message larger than max ("));
        done(&a);
    }
    free(text);
}

static void deadline(void **state)
{
    static const char *const headers[] = {"Grpc-Timeout", "30m", NULL};
    struct answer a;
    assert_string_equal(ask(&a, "/v3/kv/deleterange", "{}", headers),
                        "{\"code\":4,\"message\":\"context deadline "
                        "exceeded\",\"error\":\"context deadline exceeded\"}");
    assert_int_equal(a.status, 504);
    done(&a);
}

static void cancel_unary(void **state)
{
    struct answer a;
    begin(&a, "POST", "/v3/kv/deleterange", no_headers);
    gateway_body_end(a.call);
    while (!fixture->held) {
        turn();
    }
    gateway_cancel(a.call);
    while (fixture->ends == 0) {
        turn();
    }
    assert_int_equal(a.heads + a.ends, 0);
}

static struct slice user_of(void *ctx, const char *token)
{
    return slice_of(token, 1);
}

static void large_bodies_are_converted_in_turns(void **state)
{
    enum { COUNT = 100, BODY_BYTES = 20000 };
    static const char *const quiet[] = {"Authorization", "b", NULL};
    static struct answer answers[COUNT];
    char *body = mem_printf("%*s", BODY_BYTES, "{}");
    fixture->gateway->config.user_of = user_of;
    for (int i = 0; i < COUNT; i++) {
        const char token[] = {'a', (char)('0' + i % 70), 0};
        const char *const greedy[] = {"Authorization", token, "Content-Length",
                                      "20000", NULL};
        begin(&answers[i], "POST", "/v3/kv/range", greedy);
        gateway_body(answers[i].call, slice_str(body));
        assert_int_equal(answers[i].call->body.capacity, BODY_BYTES);
        gateway_body_end(answers[i].call);
    }
    gateway_cancel(answers[COUNT - 1].call);
    struct answer a;
    ask(&a, "/v3/kv/range", body, quiet);
    assert_int_equal(a.status, 200);
    assert_int_equal(answers[COUNT - 2].ends, 0);
    done(&a);
    for (int i = 0; i < COUNT - 1; i++) {
        while (answers[i].ends == 0) {
            turn();
        }
        assert_int_equal(answers[i].status, 200);
        done(&answers[i]);
    }
    free(body);
}

static void a_request_belongs_to_the_user_of_its_basic_login(void **state)
{
    static const char *const basic[] = {"Authorization", "Basic YTpi", NULL};
    static const char *const token[] = {"Authorization", "q1", NULL};
    struct answer a, b;
    fixture->gateway->config.user_of = user_of;
    begin(&a, "POST", "/kv/n?increment", basic);
    begin(&b, "POST", "/kv/n?increment", token);
    gateway_metadata_set(&a.call->metadata, "token", "q2");
    assert_int_equal(gateway_hash_client(a.call), gateway_hash_client(b.call));
    gateway_cancel(a.call);
    gateway_cancel(b.call);
}

static uint64_t client_with(const char *const *headers)
{
    struct answer a;
    begin(&a, "POST", "/v3/kv/put", headers);
    uint64_t client = gateway_hash_client(a.call);
    gateway_cancel(a.call);
    return client;
}

/* As in the API, only the first value of a name counts. */
static void headers_cannot_choose_the_client_of_a_request(void **state)
{
    static const char *const forwarded[] = {"Grpc-Metadata-X-Forwarded-For",
                                            "192.0.2.9:1", NULL};
    static const char *const one[] = {"Authorization", "q1", NULL};
    static const char *const two[] = {"Authorization", "q1", "Authorization",
                                      "x", NULL};
    fixture->gateway->config.user_of = user_of;
    assert_int_equal(client_with(forwarded), client_with(no_headers));
    assert_int_equal(client_with(two), client_with(one));
    assert_int_not_equal(client_with(one), client_with(no_headers));
}

/* Passes one message of a RangeStream to a list. */
static void list_one_key(struct gateway_call *c, const char *key,
                         size_t value_bytes)
{
    struct buf b = BUF_INIT(SIZE_MAX);
    char *value = mem_printf("%0*d", (int)value_bytes, 0);
    size_t range, pair;
    proto_begin(&b, RANGE_STREAM_RESPONSE_RANGE_RESPONSE, &range);
    proto_begin(&b, RANGE_RESPONSE_KVS, &pair);
    proto_add_bytes(&b, KEY_VALUE_KEY, slice_str(key));
    proto_add_bytes(&b, KEY_VALUE_VALUE, slice_str(value));
    proto_end(&b, pair);
    proto_end(&b, range);
    c->key->step->on_message(c, buf_slice(&b));
    buf_release(&b);
    free(value);
}

static void a_waiting_list_keeps_only_what_is_counted(void **state)
{
    struct memory_budget budget = {.unit = 1 << 20};
    struct answer a;
    fixture->gateway->config.budget = &budget;
    begin(&a, "GET", "/kv/a/?recurse&values", no_headers);
    key_list(a.call);
    list_one_key(a.call, "a/1", 20000);
    assert_int_equal(a.body.size, 0);
    assert_int_equal(budget.bytes[MEMORY_CALLS], a.call->answer.capacity);
    /* The response begins early when memory is short. */
    budget.bytes[MEMORY_OUTPUT] = 4 * budget.unit;
    list_one_key(a.call, "a/2", 10);
    assert_true(a.body.size > 20000);
    budget.bytes[MEMORY_OUTPUT] = 0;
    list_one_key(a.call, "a/3", 20000);
    assert_true(a.body.size > 40000);
    assert_int_equal(a.call->answer.capacity, 0);
    assert_int_equal(budget.bytes[MEMORY_CALLS], 0);
    gateway_cancel(a.call);
    buf_release(&a.body);
    fixture->gateway->config.budget = NULL;
}

/* An etcd member behind a proxy ignores API_LISTING_KEY. */
static void a_list_calls_again_after_keys_that_were_not_skipped(void **state)
{
    struct answer a;
    begin(&a, "GET", "/kv/a/", no_headers);
    key_list(a.call);
    uintptr_t first_call = (uintptr_t)a.call->rpc;
    list_one_key(a.call, "a/b/", 1);
    list_one_key(a.call, "a/c/1", 1);
    assert_int_equal((uintptr_t)a.call->rpc, first_call);
    list_one_key(a.call, "a/c/2", 1);
    assert_int_not_equal((uintptr_t)a.call->rpc, first_call);
    assert_true(slice_eq_str(buf_slice(&a.call->key->next), "a/c0"));
    assert_true(slice_eq_str(buf_slice(&a.call->answer), "b/\nc/\n"));
    gateway_cancel(a.call);
}

/* Returns the status of a list whose revision is compacted after one key. */
static int status_after_compaction(const char *path, size_t value_bytes)
{
    struct answer a;
    begin(&a, "GET", path, no_headers);
    struct gateway_call *c = a.call;
    key_list(c);
    list_one_key(c, "a/1", value_bytes);
    key_interrupt(c);
    c->key->step->failed(c, GRPC_OUT_OF_RANGE, PROTO_COMPACTED_TEXT);
    if (a.status == 0) {
        assert_string_equal(c->key->step->rpc, RPC_PATH(KV, Range));
        assert_int_equal(c->key->names, 0);
        assert_int_equal(c->key->next.size, 0);
    }
    while (a.status && a.ends == 0) {
        turn();
    }
    if (a.call) {
        gateway_cancel(a.call);
    }
    done(&a);
    return a.status;
}

static void a_list_that_has_sent_nothing_survives_a_compaction(void **state)
{
    assert_int_equal(status_after_compaction("/kv/a/?values", 1), 0);
    assert_int_equal(status_after_compaction("/kv/a/?values&rev=5", 1), 410);
    assert_int_equal(status_after_compaction("/kv/a/?values", 70000), 200);
}

/* No timer runs in this test, as if all bodies arrived in one pass. */
static void growing_bodies_leave_room_for_a_small_one(void **state)
{
    enum { COUNT = 200, PIECE_BYTES = 1000 };
    const struct admin_api *api = gateway_api(fixture->gateway);
    struct answer *flood = mem_alloc(COUNT * sizeof *flood), a;
    char *piece = mem_printf("%*s", PIECE_BYTES, "");
    fixture->server->partial_bytes_max = COUNT * PIECE_BYTES;
    for (int i = 0; i < COUNT; i++) {
        begin(&flood[i], "POST", "/v3/kv/range", no_headers);
        api->body(flood[i].call, slice_str(piece));
    }
    for (int i = 0; i < COUNT; i++) {
        api->body(flood[i].call, slice_str(piece));
    }
    begin(&a, "POST", "/v3/kv/range", no_headers);
    api->body(a.call, slice_str("{\"key\":\"Zm9v\"}"));
    api->body(a.call, slice_str(piece));
    api->body(a.call, slice_str(piece));
    api->body_end(a.call);
    while (a.ends == 0) {
        turn();
    }
    assert_int_equal(a.status, 200);
    for (int i = 0; i < COUNT; i++) {
        gateway_cancel(flood[i].call);
    }
    done(&a);
    free(piece);
    free(flood);
}

static void begin_conditional_put(struct answer *a, const char *token,
                                  size_t bytes)
{
    const char *const headers[] = {"If-Match", "*", "Authorization", token,
                                   NULL};
    char *value = mem_printf("%*s", (int)bytes, "");
    begin(a, "PUT", "/kv/a", headers);
    gateway_body(a->call, slice_str(value));
    gateway_body_end(a->call);
    free(value);
}

static void complete_bodies_within_an_allowance_are_not_evicted(void **state)
{
    enum { COUNT = 300, BYTES = 4000, KEPT = (1 << 20) / BYTES + 1 };
    static struct memory_budget budget = {.unit = 1 << 20};
    fixture->gateway->config.budget = &budget;
    struct answer *flood = mem_alloc(COUNT * sizeof *flood), quiet, tiny;
    for (int i = 0; i < COUNT; i++) {
        begin_conditional_put(&flood[i], "greedy", BYTES);
    }
    begin_conditional_put(&quiet, "quiet", BYTES);
    begin_conditional_put(&tiny, "greedy", 1000);
    fixture->server->partial_bytes_max = BYTES;
    grpc_partial_evict(fixture->server);
    assert_int_equal(quiet.call->body.size, BYTES);
    assert_int_equal(tiny.call->body.size, 1000);
    gateway_cancel(tiny.call);
    for (int i = 0; i < COUNT; i++) {
        assert_int_equal(flood[i].call->body.size, i < KEPT ? BYTES : 0);
        gateway_cancel(flood[i].call);
    }
    gateway_cancel(quiet.call);
    assert_int_equal(fixture->server->partial_bytes, 0);
    free(flood);
}

/* A second attempt would find the request's own key, and report a conflict. */
static void an_acquired_lock_is_only_renewed_after_a_new_login(void **state)
{
    struct answer a;
    begin(&a, "POST", "/kv/job?lock&ttl=5&wait=false", no_headers);
    struct gateway_key *k = a.call->key;
    k->lease = 1;
    key_act(a.call);
    k->succeeded = true;
    k->step->then(a.call);
    key_interrupt(a.call);
    key_act(a.call);
    assert_string_equal(k->step->rpc, RPC_PATH(Lease, LeaseKeepAlive));
    gateway_cancel(a.call);
}

static void the_lookup_of_a_renewal_is_marked(void **state)
{
    struct answer a;
    ask(&a, "/kv/a?renew", "", no_headers);
    assert_string_equal(fixture->metadata, API_RENEWAL_KEY "=1;");
    done(&a);
}

static void a_paused_request_does_not_block_a_login(void **state)
{
    static const char *const headers[] = {"Authorization", "Basic YTpi", NULL};
    struct answer paused, other;
    begin(&paused, "GET", "/kv/a", headers);
    gateway_pause(paused.call, true);
    gateway_body_end(paused.call);
    ask(&other, "/kv/a?renew", "", headers);
    assert_int_equal(other.status, 404);
    assert_int_equal(paused.heads, 0);
    gateway_cancel(paused.call);
    done(&other);
}

/* 128 requests of a tenant may wait. */
static struct memory_budget strict = {.unit = 16 << 20, .has_limits = true};

static void send_as(struct answer *a, const char *token, const char *body)
{
    const char *const headers[] = {"Authorization", token, NULL};
    begin(a, "POST", "/v3/kv/range", headers);
    gateway_body(a->call, slice_str(body));
    gateway_body_end(a->call);
}

static void few_bodies_of_a_client_may_wait(void **state)
{
    enum { COUNT = 300 };
    static struct answer answers[COUNT];
    char *body = mem_printf("%*s", 5000, "{}");
    int rejected_count = 0;
    fixture->gateway->config.budget = &strict;
    for (int i = 0; i < COUNT; i++) {
        send_as(&answers[i], i < COUNT - 1 ? "greedy" : "quiet", body);
    }
    for (int i = 0; i < COUNT; i++) {
        while (answers[i].ends == 0) {
            turn();
        }
        rejected_count += answers[i].status == 429;
        assert_true(answers[i].status == 200 || (i >= 128 && i < COUNT - 1));
        done(&answers[i]);
    }
    assert_in_range(rejected_count, 100, COUNT - 128);
    free(body);
}

static void a_rejected_stream_fails_before_its_body_ends(void **state)
{
    enum { COUNT = 300 };
    static struct answer answers[COUNT];
    char *large = mem_printf("%*s", 5000, "{}");
    char *small = mem_printf("%*s", 1000, "{}");
    fixture->gateway->config.budget = &strict;
    for (int i = 0; i < COUNT; i++) {
        begin(&answers[i], "POST", "/v3/watch", no_headers);
        gateway_body(answers[i].call, slice_str(i < COUNT - 1 ? large : small));
    }
    assert_int_equal(answers[COUNT - 2].status, 429);
    assert_int_equal(answers[COUNT - 2].ends, 1);
    assert_true(answers[COUNT - 1].call->was_sent);
    for (int i = 0; i < COUNT; i++) {
        if (answers[i].ends == 0) {
            gateway_cancel(answers[i].call);
        }
        buf_release(&answers[i].body);
    }
    free(large);
    free(small);
}

static void few_increments_of_a_client_may_wait(void **state)
{
    enum { COUNT = 200, ADMITTED = 1 + 128 }; /* The first does not wait. */
    static struct answer answers[COUNT];
    fixture->gateway->config.budget = &strict;
    for (int i = 0; i < COUNT; i++) {
        begin(&answers[i], "POST", "/kv/n?increment", no_headers);
        gateway_body_end(answers[i].call);
        assert_int_equal(answers[i].status, i < ADMITTED ? 0 : 429);
    }
    for (int i = 0; i < COUNT; i++) {
        if (i < ADMITTED) {
            gateway_cancel(answers[i].call);
        }
        buf_release(&answers[i].body);
    }
    assert_int_equal(strict.accounts.count, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(unary),
        T(metadata),
        T(many_headers),
        T(statuses),
        T(refused_at_once),
        T(unimplemented),
        T(too_large),
        T(deadline),
        T(cancel_unary),
        T(large_bodies_are_converted_in_turns),
        T(few_bodies_of_a_client_may_wait),
        T(few_increments_of_a_client_may_wait),
        T(a_rejected_stream_fails_before_its_body_ends),
        T(growing_bodies_leave_room_for_a_small_one),
        T(complete_bodies_within_an_allowance_are_not_evicted),
        T(an_acquired_lock_is_only_renewed_after_a_new_login),
        T(headers_cannot_choose_the_client_of_a_request),
        T(a_request_belongs_to_the_user_of_its_basic_login),
        T(a_waiting_list_keeps_only_what_is_counted),
        T(a_list_that_has_sent_nothing_survives_a_compaction),
        T(a_list_calls_again_after_keys_that_were_not_skipped),
        T(the_lookup_of_a_renewal_is_marked),
        T(a_paused_request_does_not_block_a_login),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
