/* Converts the messages of streaming calls, such as /v3/watch and
 * /v3/maintenance/snapshot. */
#include "base/err.h"
#include "base/text.h"
#include "internal.h"
#include "proto/proto.h"

void gateway_stream_error_json(struct buf *out, enum grpc_code code,
                               const char *text)
{
    buf_printf(out, "{\"error\":{\"code\":%d,\"message\":", code);
    text_json_string(out, slice_str(text));
    buf_printf(out, ",\"grpc_code\":%d,\"http_code\":%d}}", code,
               gateway_http_status(code));
}

/* Whether the message has this field with a value other than 0. */
static bool gateway_stream_has_field(struct slice message, uint32_t number)
{
    struct proto_field f;
    while (proto_next(&message, &f) == 1) {
        if (f.number == number) {
            return f.wire != PROTO_VARINT || f.value != 0;
        }
    }
    return false;
}

static bool gateway_stream_is_watch(const struct gateway_call *c)
{
    return strcmp(c->route->json_path, "/v3/watch") == 0;
}

/* Sends the first JSON value of `rest`, and removes it. 1: sent; 0: incomplete.
 */
static int gateway_stream_send_next(struct gateway_call *c, struct slice *rest,
                                    bool is_end, struct buf *why)
{
    struct slice value;
    size_t next = 0;
    struct buf *wire = &c->gateway->wire;
    int rc = pbjson_scan_more(&c->scanner, *rest, is_end, &value, &next, why);
    if (rc != 1) {
        return rc;
    }
    wire->size = 0;
    rc = pbjson_to_proto(c->route->request, value, wire, why);
    if (rc < 0) {
        return rc;
    }
    if (c->rpc == NULL) {
        gateway_call_open(c);
    }
    c->open_watches +=
        gateway_stream_is_watch(c) &&
        gateway_stream_has_field(buf_slice(wire), WATCH_REQUEST_CREATE_REQUEST);
    grpc_client_send_bytes(c->rpc, buf_slice(wire));
    *rest = slice_from(*rest, next);
    return 1;
}

/* Ends the response with its last watch. A client whose request is complete
 * could only wait in vain, after a compaction or a lost permission; now it
 * notices, and can watch again. True: the call is freed. */
static bool gateway_stream_end_if_unwatched(struct gateway_call *c)
{
    if (!c->is_body_complete || !c->was_canceled || c->open_watches > 0) {
        return false;
    }
    grpc_client_cancel(c->rpc);
    c->rpc = NULL;
    gateway_stream_status(c, GRPC_OK, "");
    return true;
}

void gateway_stream_body(struct gateway_call *c, bool is_end)
{
    struct buf why = BUF_INIT(64 << 10);
    struct slice rest = buf_slice(&c->body);
    int rc = 1;
    bool has_more = false;
    while (rc == 1 && !c->is_body_bad && !has_more) {
        size_t size = rest.size;
        rc = gateway_stream_send_next(c, &rest, is_end, &why);
        bool may_continue =
            gateway_conversion_count(c, rc == 1 ? size - rest.size : size);
        has_more = rc == 1 && rest.size && !may_continue;
    }
    if (rest.size < c->body.size) {
        buf_consume(&c->body, c->body.size - rest.size);
    }
    /* If the rest of the body is not JSON, a keep-alive ends as if the body
     * were complete. A watch continues with the earlier requests; without any
     * it is rejected, since it would wait forever. */
    if (rc < 0) {
        if (why.size == 0) {
            buf_append_str(&why, "the request is too large");
        }
        c->is_body_bad = true;
        gateway_drop_body(c);
        if (gateway_stream_is_watch(c) && c->rpc == NULL) {
            c->early = GRPC_INVALID_ARGUMENT;
            c->early_text = arena_strdup(&c->metadata.arena, buf_text(&why));
        }
    }
    buf_release(&why);
    if (has_more) {
        gateway_conversion_wait(c);
    }
    if (!is_end || has_more) {
        return;
    }
    if (c->early) {
        gateway_call_fail(c, c->early, c->early_text);
        return;
    }
    if (c->rpc == NULL) {
        gateway_call_open(c);
    }
    c->is_body_complete = true;
    gateway_drop_body(c);
    if (!gateway_stream_end_if_unwatched(c)) {
        /* A watch continues after the half-close. */
        grpc_client_half_close(c->rpc);
    }
}

void gateway_stream_message(struct gateway_call *c, struct slice message)
{
    struct buf *out = &c->answer;
    out->size = 0;
    buf_append_str(out, "{\"result\":");
    int err = pbjson_from_proto(c->route->response, message, out);
    if (err == 0) {
        err = buf_append_str(out, "}\n");
    }
    if (err) {
        grpc_client_cancel(c->rpc);
        c->rpc = NULL;
        if (err == ERR_TOO_LARGE) {
            gateway_stream_status(
                c, GRPC_RESOURCE_EXHAUSTED,
                gateway_refuse(c, REFUSAL_MEMORY, GRPC_NO_MEMORY_TEXT));
        } else {
            gateway_stream_status(
                c, GRPC_INTERNAL,
                "the response could not be converted to JSON");
        }
        return;
    }
    if (!c->has_head) {
        gateway_call_head(c, GRPC_OK, "", true, true);
    }
    c->handler->body(c->ctx, buf_slice(out));
    buf_release(out);
    if (gateway_stream_is_watch(c) &&
        gateway_stream_has_field(message, WATCH_RESPONSE_CANCELED)) {
        c->was_canceled = true;
        c->open_watches--;
        gateway_stream_end_if_unwatched(c);
    }
}

void gateway_stream_status(struct gateway_call *c, enum grpc_code code,
                           const char *text)
{
    if (!c->has_head && code != GRPC_OK) {
        gateway_call_fail(c, code, text);
        return;
    }
    if (!c->has_head) { /* The call has succeeded without a message. */
        gateway_call_head(c, GRPC_OK, "", true, false);
    } else if (code != GRPC_OK) {
        c->answer.size = 0;
        gateway_stream_error_json(&c->answer, code, text);
        buf_append_byte(&c->answer, '\n');
        c->handler->body(c->ctx, buf_slice(&c->answer));
    }
    gateway_call_end(c, true);
}
