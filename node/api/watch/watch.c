/* Watch: decodes requests and encodes the responses of the watch hub. */
#include <stdio.h>

#include "internal.h"
#include "proto/proto.h"

/* ---- responses ---- */
void api_watch_drained(struct grpc_call *call)
{
    struct api_stream *s = grpc_call_ctx(call);
    s->blocked_count = 0;
    if (s->state) {
        watch_stream_resume(s->state);
        api_catch_up(s);
        grpc_call_resume(call);
    }
}

uint8_t *api_watch_head(uint8_t *to, const struct watch_response *r)
{
    to = proto_u64(to, WATCH_RESPONSE_WATCH_ID, (uint64_t)r->watch_id);
    to = proto_u64(to, WATCH_RESPONSE_CREATED, r->created);
    to = proto_u64(to, WATCH_RESPONSE_CANCELED, r->canceled);
    to = proto_u64(to, WATCH_RESPONSE_COMPACT_REVISION,
                   (uint64_t)r->compact_revision);
    if (r->cancel_reason) {
        struct slice reason = slice_str(r->cancel_reason);
        to = proto_copy(
            proto_head(to, WATCH_RESPONSE_CANCEL_REASON, reason.size), reason);
    }
    return proto_u64(to, WATCH_RESPONSE_FRAGMENT, r->fragment);
}

static bool api_watch_emit(void *ctx, const struct watch_response *r)
{
    struct api_stream *s = ctx;
    uint8_t head[API_WATCH_HEAD_BYTES_MAX];
    uint8_t *to =
        api_watch_head(head + api_header(s->api, r->revision, head), r);
    grpc_send_bytes(s->call, slice_of(head, (size_t)(to - head)), r->events);
    API_CALL_HOOKS(s->api, stream_response, s->call,
                   (size_t)(to - head) + (r->events ? r->events->size : 0),
                   bytes_slice(r->events), r->event_count);
    if (r->canceled && !r->created) {
        api_tenant_cancel_watch(s);
    }
    bool has_room = api_stream_takes_events(s, api_watch_drained);
    s->blocked_count += !has_room;
    return has_room;
}

/* ---- requests ---- */

/* A gRPC error as etcd formats it in cancel_reason. */
struct reason {
    char text[API_WATCH_HEAD_BYTES_MAX * 5 / 8];
};

static struct reason reason_of(const struct grpc_call *call, int err)
{
    struct api_status status = api_status_now(call, err);
    struct reason r;
    snprintf(r.text, sizeof r.text, "rpc error: code = %s desc = %s",
             grpc_code_name(status.code), status.text);
    return r;
}

struct watch_recheck {
    struct api_stream *stream;
    struct reason reason;
};

static const char *watch_cancel_reason(void *ctx, struct slice key,
                                       struct slice end)
{
    struct watch_recheck *r = ctx;
    int err = api_stream_authorize(r->stream, key, end);
    r->reason = reason_of(r->stream->call, err);
    return err ? r->reason.text : NULL;
}

static void api_watch_recheck_user(struct api_stream *s)
{
    struct watch_recheck r = {.stream = s};
    watch_review(s->state, watch_cancel_reason, &r);
}

/* Reported as a watch that is created and canceled immediately. The stream
 * stays open. */
static void api_watch_refuse(struct api_stream *s, int err)
{
    struct reason reason = reason_of(s->call, err);
    struct watch_response r = {
        .revision = mvcc_revision(*s->api->mvcc),
        .watch_id = -1,
        .created = true,
        .canceled = true,
        .cancel_reason = reason.text,
    };
    api_watch_emit(s, &r);
}

/* An empty key stands for "\0", the first key; without range_end the watch is
 * for one key. */
static int api_watch_authorize(struct api_stream *s,
                               const struct proto_watch_create *w)
{
    struct slice key = w->key.size ? w->key : slice_of("", 1);
    return w->start_revision < 0
               ? 0
               : api_authorize_keys(s->api, s->call, AUTH_READ, key, w->end);
}

int api_watch_check_size(const struct api *a, size_t size)
{
    struct memory_budget *budget = a->config.budget;
    struct watch_stats stats;
    watch_get_stats(a->config.watch, &stats);
    /* A tenant's number of watches or calls bounds the memory of short keys. */
    if (size > WATCH_SHORT_BYTES_MAX && budget && memory_is_strict(budget) &&
        stats.long_key_bytes + size >
            (uint64_t)budget->unit / ADMIT_WATCH_KEYS_DIVISOR) {
        return API_WATCH_KEYS_TOO_LARGE;
    }
    return memory_allows(budget, MEMORY_LASTING, watch_memory_bytes(&stats),
                         true)
               ? 0
               : API_NO_MEMORY;
}

static int api_watch_create(struct api_stream *s, struct slice message)
{
    struct proto_watch_create asked;
    int err = proto_decode_watch_create(message, &asked);
    int refusal = err ? 0 : api_watch_authorize(s, &asked);
    refusal = err || refusal ? refusal : api_tenant_check_watch(s);
    refusal =
        err || refusal
            ? refusal
            : api_watch_check_size(s->api, asked.key.size + asked.end.size);
    if (refusal) {
        API_CALL_HOOKS(s->api, watch_request, s->call, message, refusal);
        api_watch_refuse(s, refusal);
    } else if (err == 0) {
        struct watch_create c = {
            .key = asked.key,
            .end = asked.end,
            .start_revision = asked.start_revision,
            .watch_id = asked.watch_id,
            .progress_notify = asked.progress_notify,
            .prev_kv = asked.prev_kv,
            .fragment = asked.fragment,
            .no_put = asked.no_put,
            .no_delete = asked.no_delete,
        };
        api_stream_set_user(s);
        watch_create(s->state, &c);
        if (watch_wants_catch_up(s->api->config.watch)) {
            api_catch_up(s);
        }
    }
    return err;
}

static int api_watch_cancel(struct api_stream *s, struct slice message)
{
    int64_t id;
    int err = proto_decode_number(message, WATCH_CANCEL_REQUEST_WATCH_ID, &id);
    if (err == 0) {
        watch_cancel(s->state, id);
    }
    return err;
}

void api_watch(struct grpc_call *call, struct slice message)
{
    struct api_stream *s = grpc_call_ctx(call);
    if (!s->state) {
        s->state = watch_stream_new(s->api->config.watch, api_now_ms(s->api),
                                    api_watch_emit, s);
        s->recheck_user = api_watch_recheck_user;
        if (grpc_call_is_local(call)) {
            watch_stream_expect_json(s->state);
        }
    }
    /* The request is a oneof: if several are present, the last one counts. */
    struct proto_field f, request = {0};
    int more;
    while ((more = proto_next(&message, &f)) > 0) {
        if (f.wire == PROTO_BYTES &&
            f.number <= WATCH_REQUEST_PROGRESS_REQUEST) {
            request = f;
        }
    }
    int err = more;
    if (err == 0 && request.number == WATCH_REQUEST_CREATE_REQUEST) {
        err = api_watch_create(s, request.bytes);
    } else if (err == 0 && request.number == WATCH_REQUEST_CANCEL_REQUEST) {
        err = api_watch_cancel(s, request.bytes);
    } else if (err == 0 && request.number == WATCH_REQUEST_PROGRESS_REQUEST) {
        watch_progress(s->state);
    }
    if (err) {
        api_fail_unmarshal(call);
        return;
    }
    api_tenant_count_watches(s);
    if (s->blocked_count > API_WATCH_UNREAD_MAX) {
        grpc_call_hold(call); /* until api_watch_drained() */
    } else if (memory_pressure(s->api->config.budget) != PRESSURE_NONE &&
               grpc_call_queued(call) > ADMIT_WATCH_UNREAD_BYTES) {
        grpc_call_on_drain(call, ADMIT_WATCH_UNREAD_BYTES, api_watch_drained);
        grpc_call_hold(call);
    }
    API_CALL_HOOKS(s->api, watch_request, call, slice_of(NULL, 0), 0);
}

void api_watch_end(struct grpc_call *call)
{
    struct api_stream *s = grpc_call_ctx(call);
    api_tenant_end_watches(s);
    if (s->state) {
        watch_stream_free(s->state);
        s->state = NULL;
    }
    api_history_end(s);
    api_stream_end(call);
}
