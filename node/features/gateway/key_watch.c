/*
 * Waits for the next change, or sends all changes as server-sent events. Both
 * begin with a linearizable read. After it this member has every revision that
 * a client can have seen, so a later one is of another history.
 */
#include "base/text.h"
#include "key.h"
#include "proto/proto.h"
#include "proto/rpc.pb-c.h"

enum {
    /* Room for the lines around an event, and for one `too_large`. */
    EVENT_TEXT_BYTES = 512,
    /* Below the timeouts of proxies for a silent response: 50 s in Debian's
     * HAProxy, 60 s in nginx. */
    HEARTBEAT_MS = 10000,
};

struct key_watch_event {
    struct key_pair pair;
    bool is_delete;
};

static struct key_watch_event key_watch_read_event(struct slice message)
{
    struct key_watch_event e = {0};
    struct proto_field f;
    while (proto_next(&message, &f) == 1) {
        if (f.number == EVENT_TYPE) {
            e.is_delete = f.value == PB__EVENT__EVENT_TYPE__DELETE;
        } else if (f.number == EVENT_KV) {
            key_read_pair(f.bytes, &e.pair);
        }
    }
    return e;
}

/* ---- wait: the newest change is the response ---- */

static void key_watch_answer_change(struct gateway_call *c, struct slice events)
{
    struct gateway_key *k = c->key;
    struct proto_field f;
    size_t above = k->request.name.size;
    c->answer.size = 0;
    while (proto_next(&events, &f) == 1) {
        if (f.number != WATCH_RESPONSE_EVENTS) {
            continue;
        }
        struct key_watch_event e = key_watch_read_event(f.bytes);
        k->store_revision = e.pair.revision;
        k->revision = e.is_delete ? 0 : e.pair.revision;
        if (!k->request.is_folder) {
            c->answer.size = 0;
            buf_append_slice(&c->answer, e.pair.value);
        } else if (e.pair.key.size > above) {
            key_put_name(&c->answer, slice_from(e.pair.key, above));
            buf_append_byte(&c->answer, '\n');
        }
    }
    if (k->request.is_folder) {
        key_add_revision(c, k->store_revision);
        key_answer(c, 200, KEY_TEXT, buf_slice(&c->answer));
    } else {
        key_answer_state(c);
    }
}

static void key_watch_refuse_position(struct gateway_call *c)
{
    key_refuse(c, 410,
               "the changes after this revision are not available; read the "
               "keys again");
}

/* ---- follow ---- */

/* An id is the revision up to which the client has everything. */
static void key_watch_put_id(struct gateway_call *c, int64_t revision)
{
    const struct gateway_config *config = &c->gateway->config;
    uint64_t mark = config->mark ? config->mark(config->ctx, revision) : 0;
    c->key->request.after.revision = revision;
    buf_printf(&c->answer, "id: %lld", (long long)revision);
    if (mark) {
        buf_printf(&c->answer, "@%llx", (unsigned long long)mark);
    }
    buf_append_byte(&c->answer, '\n');
}

/* Only the last event of a revision has an id. */
static void key_watch_end_event(struct gateway_call *c, int64_t revision,
                                bool is_last)
{
    if (is_last) {
        key_watch_put_id(c, revision);
    }
    buf_append_byte(&c->answer, '\n');
}

static void key_watch_flush(struct gateway_call *c)
{
    c->handler->body(c->ctx, buf_slice(&c->answer));
    buf_release(&c->answer);
}

/* The response to the progress request moves the id of a quiet stream forward,
 * so that it does not fall behind a compaction. */
static void key_watch_on_heartbeat(void *ctx)
{
    struct gateway_call *c = ctx;
    if (!c->is_paused) {
        struct buf *m = key_message(c);
        proto_add_message(m, WATCH_REQUEST_PROGRESS_REQUEST, slice_str(""));
        grpc_client_send_bytes(c->rpc, buf_slice(m));
        c->handler->body(c->ctx, slice_str(":\n\n"));
    }
}

/* The first id lets a client resume that has not got an event yet. */
static void key_watch_begin_events(struct gateway_call *c)
{
    struct gateway_key *k = c->key;
    key_begin_stream(c, KEY_EVENTS);
    c->answer.size = 0;
    key_watch_end_event(c, k->request.after.revision, true);
    key_watch_flush(c);
    k->timer = timer_new(c->gateway->config.loop, key_watch_on_heartbeat, c);
    timer_start(k->timer, HEARTBEAT_MS, HEARTBEAT_MS);
}

/* The client would get the same revision again if it reconnected, so the id
 * moves past it. */
static void key_watch_end_too_large(struct gateway_call *c, int64_t revision)
{
    gateway_refuse(c, REFUSAL_WATCH,
                   "not enough memory to convert the events of one revision");
    buf_printf(&c->answer, "event: too_large\ndata: {\"revision\":%lld}\n",
               (long long)revision);
    key_watch_end_event(c, revision, true);
    key_watch_flush(c);
    gateway_call_end(c, true);
}

static void key_watch_send_events(struct gateway_call *c, struct slice message)
{
    struct buf *out = &c->answer;
    struct proto_field f;
    int64_t last = 0, revision = 0;
    gateway_limit_answer(c, message.size);
    out->size = 0;
    while (proto_next(&message, &f) == 1) {
        if (f.number == WATCH_RESPONSE_HEADER) {
            revision = key_read_header(f.bytes);
        }
        if (f.number != WATCH_RESPONSE_EVENTS) {
            continue;
        }
        struct key_watch_event e = key_watch_read_event(f.bytes);
        if (last) {
            key_watch_end_event(c, last, e.pair.revision != last);
        }
        last = e.pair.revision;
        /* JSON takes up to six bytes for one. */
        if (6 * (e.pair.key.size + e.pair.value.size) + EVENT_TEXT_BYTES >
            out->max - out->size) {
            key_watch_end_too_large(c, last);
            return;
        }
        buf_printf(out, "event: %s\ndata: {", e.is_delete ? "delete" : "put");
        text_json_field(out, "key", e.pair.key);
        buf_printf(out, ",\"revision\":%lld", (long long)last);
        if (!e.is_delete) {
            buf_append_byte(out, ',');
            text_json_field(out, "value", e.pair.value);
        }
        buf_append_str(out, "}\n");
    }
    /* Without events the response says that the client has everything up to
     * here. */
    if (last || revision > c->key->request.after.revision) {
        key_watch_end_event(c, last ? last : revision, true);
        key_watch_flush(c);
    }
}

/* The client reconnects, and continues with the changes of `next`. */
static void key_watch_end_compacted(struct gateway_call *c, int64_t next)
{
    if (!c->has_head) {
        key_begin_stream(c, KEY_EVENTS);
    }
    c->answer.size = 0;
    buf_printf(&c->answer, "event: compacted\ndata: {\"revision\":%lld}\n",
               (long long)next);
    key_watch_end_event(c, next - 1, true);
    key_watch_flush(c);
    gateway_call_end(c, true);
}

/* ---- both ---- */

struct key_watch_message {
    bool is_created, is_canceled, has_events;
    int64_t compacted;
    struct slice reason;
};

static struct key_watch_message key_watch_read(struct slice message)
{
    struct key_watch_message m = {0};
    struct proto_field f;
    while (proto_next(&message, &f) == 1) {
        m.is_created |= f.number == WATCH_RESPONSE_CREATED && f.value;
        m.is_canceled |= f.number == WATCH_RESPONSE_CANCELED && f.value;
        m.has_events |= f.number == WATCH_RESPONSE_EVENTS;
        if (f.number == WATCH_RESPONSE_COMPACT_REVISION) {
            m.compacted = (int64_t)f.value;
        } else if (f.number == WATCH_RESPONSE_CANCEL_REASON) {
            m.reason = f.bytes;
        }
    }
    m.compacted = proto_is_watch_denied(m.reason) ? 0 : m.compacted;
    return m;
}

/* A reason has the form "rpc error: code = PermissionDenied desc = TEXT". */
static void key_watch_canceled(struct gateway_call *c, struct slice reason)
{
    static const char mark[] = " desc = ";
    const char *text =
        arena_printf(&c->metadata.arena, "%.*s", (int)reason.size,
                     (const char *)reason.data);
    const char *desc = strstr(text, mark);
    enum grpc_code code =
        strstr(text, "code = PermissionDenied")    ? GRPC_PERMISSION_DENIED
        : strstr(text, "code = Unauthenticated")   ? GRPC_UNAUTHENTICATED
        : strstr(text, "code = ResourceExhausted") ? GRPC_RESOURCE_EXHAUSTED
                                                   : GRPC_INVALID_ARGUMENT;
    key_fail(c, code, desc ? desc + sizeof mark - 1 : text);
}

static void key_watch_on_message(struct gateway_call *c, struct slice message)
{
    struct key_watch_message m = key_watch_read(message);
    bool is_follow = c->key->request.action == KEY_FOLLOW;
    if (is_follow && m.is_created && !m.is_canceled) {
        key_watch_begin_events(c);
    } else if (m.compacted && is_follow) {
        key_watch_end_compacted(c, m.compacted);
    } else if (m.compacted && c->key->request.is_folder) {
        key_watch_refuse_position(c);
    } else if (m.compacted) {
        c->key->is_compacted = true;
        key_interrupt(c);
        key_watch(c);
    } else if (m.is_canceled) {
        key_watch_canceled(c, m.reason);
    } else if (is_follow) {
        key_watch_send_events(c, message);
    } else if (m.has_events) {
        key_watch_answer_change(c, message);
    }
}

/* The server has ended the stream, because it is stopping. */
static void key_watch_over(struct gateway_call *c)
{
    key_fail(c, GRPC_UNAVAILABLE, "the member is stopping");
}

/* Watches the changes after request.after. Without a leader the member would
 * not learn of any, so then it ends the watch. */
static void key_watch_open(struct gateway_call *c)
{
    static const struct key_step step = {RPC_PATH(Watch, Watch),
                                         key_watch_on_message, key_watch_over,
                                         .stays_open = true};
    const struct key_request *r = &c->key->request;
    struct buf *m = key_message(c);
    size_t mark;
    buf_release(&c->answer);
    gateway_metadata_set(&c->metadata, "hasleader", "true");
    proto_begin(m, WATCH_REQUEST_CREATE_REQUEST, &mark);
    proto_add_bytes(m, WATCH_CREATE_REQUEST_KEY,
                    r->is_folder ? key_folder_begin(c) : r->name);
    if (r->is_folder) {
        proto_add_bytes(m, WATCH_CREATE_REQUEST_RANGE_END, key_folder_end(c));
    }
    proto_add_u64(m, WATCH_CREATE_REQUEST_START_REVISION,
                  (uint64_t)(r->after.revision + 1));
    proto_add_u64(m, WATCH_CREATE_REQUEST_PROGRESS_NOTIFY,
                  r->action == KEY_FOLLOW);
    proto_end(m, mark);
    key_call(c, &step);
}

static void key_watch_place(struct gateway_call *c)
{
    struct gateway_key *k = c->key;
    struct key_position *after = &k->request.after;
    const struct gateway_config *config = &c->gateway->config;
    bool is_foreign =
        after->revision > k->store_revision ||
        (after->mark && config->has_revision &&
         !config->has_revision(config->ctx, after->mark, after->revision));
    bool is_value = k->request.action == KEY_WAIT && !k->request.is_folder;
    if (after->revision < 0) {
        after->revision = k->store_revision;
    }
    if (is_value && (is_foreign || k->revision > after->revision ||
                     (k->revision == 0 && k->is_compacted))) {
        key_answer_state(c); /* the key has changed, or may have */
    } else if (is_foreign && k->request.action == KEY_FOLLOW) {
        key_watch_end_compacted(c, k->store_revision + 1);
    } else if (is_foreign) {
        key_watch_refuse_position(c);
    } else {
        if (is_value && k->revision) { /* it has not changed up to now */
            after->revision = k->store_revision;
        }
        key_watch_open(c);
    }
}

void key_watch(struct gateway_call *c)
{
    const struct key_request *r = &c->key->request;
    key_look_up(c, r->action == KEY_WAIT && !r->is_folder, key_watch_place);
}
