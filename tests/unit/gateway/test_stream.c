/* Streaming calls over HTTP. */
#include "harness.h"

#include "gateway/internal.h"

static void watch(void **state)
{
    static const char body[] = "{\"create_request\":{}} "
                               "{\"cancel_request\":{\"watch_id\":\"1\"}}[1";
    struct answer a;
    begin(&a, "POST", "/v3/watch", no_headers);
    for (size_t i = 0; i < sizeof body - 1; i++) { /* one byte at a time */
        gateway_body(a.call, slice_of(body + i, 1));
    }
    gateway_body_end(a.call);
    while (fixture->half_ends == 0 || a.body.size < 80) {
        turn();
    }
    assert_int_equal(a.status, 200);
    assert_true(a.is_stream);
    /* The end of the body does not end the watch. */
    assert_int_equal(a.ends, 0);
    buf_append_byte(&a.body, 0);
    assert_string_equal((char *)a.body.data,
                        "{\"result\":{\"watch_id\":\"2\",\"created\":true}}\n"
                        "{\"result\":{\"watch_id\":\"4\",\"created\":true}}\n");
    a.body.size = 0;
    grpc_finish(fixture->held, GRPC_UNAVAILABLE, "etcdserver: no leader");
    while (a.ends == 0) {
        turn();
    }
    buf_append_byte(&a.body, 0);
    assert_string_equal((char *)a.body.data,
                        "{\"error\":{\"code\":14,\"message\":\"etcdserver: no "
                        "leader\",\"grpc_code\":14,\"http_code\":503}}\n");
    done(&a);
}

/* Scanning the body again for each byte would not end within the time of a
 * test. */
static void a_long_request_byte_by_byte(void **state)
{
    struct answer a;
    begin(&a, "POST", "/v3/watch", no_headers);
    struct buf *body = &a.call->body;
    body->max = 1 << 20;
    gateway_body(a.call, slice_str("{\"create_request\":{\"unknown\":\""));
    while (body->size < body->max - 10) {
        gateway_body(a.call, slice_str("}"));
    }
    gateway_body(a.call, slice_str("\"}}"));
    while (a.body.size == 0) {
        turn();
    }
    assert_int_equal(a.status, 200);
    gateway_cancel(a.call);
    done(&a);
}

static void send_canceled(int64_t id, bool is_refusal)
{
    Pb__WatchResponse r = PB__WATCH_RESPONSE__INIT;
    r.watch_id = id;
    r.created = is_refusal;
    r.canceled = true;
    grpc_send(fixture->held, &r.base);
}

/* Two watches: the server cancels one after the other, or refuses the second at
 * once. */
static void answer_ends_with_last_watch(void **state)
{
    static const char body[] = "{\"create_request\":{}}";
    for (int refused = 0; refused < 2; refused++) {
        struct answer a;
        begin(&a, "POST", "/v3/watch", no_headers);
        gateway_body(a.call, slice_str(body));
        gateway_body(a.call, slice_str(body));
        while (a.body.size < 80) {
            turn();
        }
        send_canceled(2, refused);
        while (a.body.size < 120) {
            turn();
        }
        gateway_body_end(a.call);
        assert_int_equal(a.ends, 0);
        send_canceled(3, false);
        while (a.ends == 0) {
            turn();
        }
        assert_int_equal(a.status, 200);
        done(&a);
    }
}

/* The watch is refused before the end of the request. */
static void answer_ends_with_body(void **state)
{
    struct answer a;
    begin(&a, "POST", "/v3/watch", no_headers);
    gateway_body(a.call, slice_str("{\"create_request\":{}}"));
    while (a.heads == 0) {
        turn();
    }
    send_canceled(2, true);
    while (a.body.size < 80) {
        turn();
    }
    assert_int_equal(a.ends, 0);
    gateway_body_end(a.call);
    assert_int_equal(a.ends, 1);
    done(&a);
}

static void cancel_stream(void **state)
{
    struct answer a;
    begin(&a, "POST", "/v3/watch", no_headers);
    gateway_body(a.call, slice_str("{\"create_request\":{}}"));
    while (a.heads == 0) {
        turn();
    }
    gateway_cancel(a.call);
    while (fixture->ends == 0) {
        turn();
    }
    assert_int_equal(a.ends, 0);
    done(&a);
}

static void keep_alive(void **state)
{
    struct answer a;
    assert_string_equal(
        ask(&a, "/v3/lease/keepalive", "{\"ID\":1}{\"ID\":2}", no_headers),
        "{\"result\":{\"TTL\":\"5\"}}\n"
        "{\"result\":{\"TTL\":\"5\"}}\n");
    done(&a);
    static const char *const nothing[] = {"", "{\"ID\":[}", " \n"};
    for (size_t i = 0; i < 3; i++) {
        assert_string_equal(
            ask(&a, "/v3/lease/keepalive", nothing[i], no_headers), "");
        assert_int_equal(a.status, 200);
        done(&a);
    }
}

static void error_before_the_first_message(void **state)
{
    struct answer a;
    assert_string_equal(
        ask(&a, "/v3/election/observe", "{}", no_headers),
        "{\"error\":{\"code\":12,\"message\":\"unknown service "
        "v3electionpb.Election\",\"grpc_code\":12,\"http_code\":501}}");
    assert_int_equal(a.status, 501);
    assert_false(a.is_stream);
    done(&a);
}

/* A client stops reading: the buffered bytes are bounded, and none are lost. */
static void slow_reader(void **state)
{
    struct answer a;
    begin(&a, "POST", "/v3/maintenance/snapshot", no_headers);
    gateway_body_end(a.call);
    while (a.heads == 0) {
        turn();
    }
    gateway_pause(a.call, true);
    size_t before;
    int flooded, still = 0;
    do { /* until no bytes arrive for a while */
        before = a.body.size;
        flooded = fixture->flooded;
        for (int i = 0; i < 50; i++) {
            uv_run(loop_uv(fixture->loop), UV_RUN_NOWAIT);
        }
        still = before == a.body.size && flooded == fixture->flooded ? still + 1
                                                                     : 0;
    } while (still < 3);
    assert_in_range(fixture->flooded, 1, FLOOD_MESSAGES / 2);
    assert_in_range(a.body.size, 0, 4 << 20);
    gateway_pause(a.call, false);
    while (a.ends == 0) {
        turn();
    }
    assert_int_equal(fixture->flooded, FLOOD_MESSAGES);
    size_t lines = 0;
    for (size_t i = 0; i < a.body.size; i++) {
        lines += a.body.data[i] == '\n';
    }
    assert_int_equal(lines, FLOOD_MESSAGES);
    done(&a);
}

static void many_small_messages_are_converted_in_turns(void **state)
{
    enum { COUNT = 100000 };
    static const char message[] = "{\"ID\":1}";
    struct answer a;
    begin(&a, "POST", "/v3/lease/keepalive", no_headers);
    a.call->body.max = SIZE_MAX;
    for (int i = 0; i < COUNT; i++) {
        gateway_body(a.call, slice_str(message));
    }
    assert_true(a.call->body.size > COUNT / 2 * strlen(message));
    gateway_body_end(a.call);
    while (a.ends == 0) {
        turn();
    }
    int answer_count = 0;
    for (size_t i = 0; i < a.body.size; i++) {
        answer_count += a.body.data[i] == '\n';
    }
    assert_int_equal(answer_count, COUNT);
    done(&a);
}

static void a_stream_is_held_while_its_messages_take_turns(void **state)
{
    enum { COUNT = 20000 };
    static char text[2 * COUNT + 1];
    struct answer a;
    for (int i = 0; i < COUNT; i++) {
        memcpy(text + 2 * i, "{}", 2);
    }
    begin(&a, "POST", "/v3/lease/keepalive", no_headers);
    a.call->body.max = SIZE_MAX;
    gateway_body(a.call, slice_str(text));
    assert_in_range(a.call->body.size, COUNT, 2 * COUNT - 2);
    while (a.call->body.size) {
        assert_true(a.is_held);
        turn();
    }
    assert_false(a.is_held);
    gateway_body_end(a.call);
    while (a.ends == 0) {
        turn();
    }
    done(&a);
}

static void a_message_above_the_limit_ends_a_watch(void **state)
{
    struct answer a;
    char *huge = mem_printf("{%*s", 7 * MESSAGE_MAX, "}");
    begin(&a, "POST", "/v3/watch", no_headers);
    gateway_body(a.call, slice_str("{\"create_request\":{}}"));
    while (a.body.size == 0) {
        turn();
    }
    gateway_body(a.call, slice_str(huge));
    assert_int_equal(a.ends, 1);
    assert_non_null(strstr(buf_text(&a.body), "message larger than max"));
    done(&a);
    free(huge);
}

static void white_space_before_a_request_is_not_kept(void **state)
{
    struct answer a;
    begin(&a, "POST", "/v3/watch", no_headers);
    gateway_body(a.call, slice_str(" \n"));
    assert_int_equal(a.call->partial.bytes, 0);
    gateway_body(a.call, slice_str("   {"));
    assert_int_equal(a.call->body.size, 1);
    gateway_body(a.call, slice_str("\"create_request\":{}}"));
    while (a.body.size == 0) {
        turn();
    }
    assert_int_equal(a.status, 200);
    grpc_finish(fixture->held, GRPC_OK, NULL);
    while (a.ends == 0) {
        turn();
    }
    done(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(watch),
        T(a_long_request_byte_by_byte),
        T(white_space_before_a_request_is_not_kept),
        T(answer_ends_with_last_watch),
        T(answer_ends_with_body),
        T(cancel_stream),
        T(keep_alive),
        T(error_before_the_first_message),
        T(slow_reader),
        T(a_message_above_the_limit_ends_a_watch),
        T(many_small_messages_are_converted_in_turns),
        T(a_stream_is_held_while_its_messages_take_turns),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
