/*
 * Election.Observe: the leader's value now, every later one, and when its
 * key goes, those of the next leader.
 *
 *   look --> [no leader: watch the prefix until a put] --> watch the key
 *    ^                                                          | it is deleted
 *    +----------------------------------------------------------+
 */
#include <stdlib.h>

#include "proto/election.pb-c.h"
#include "proto/proto.h"
#include "session.h"

struct observer {
    struct api_stream *stream;
    struct slice prefix;
    struct slice end; /* range_end of the prefix */
    struct replica_read read;
    bool reading;
    /* The token is checked once. After that, the stream follows its user's
     * permissions. */
    bool is_authorized;
    struct watch_stream *watch;
    bool any;        /* the whole prefix is watched, until the first put */
    bool over;       /* the current watch is finished */
    struct buf next; /* the key to watch next; empty: search for the leader */
    size_t next_charged;
    bool is_next_too_large;
    int64_t next_revision;
    struct waiter wake;
};

static void send_kv(struct observer *o, int64_t revision, struct slice kv)
{
    uint8_t header[API_HEADER_BYTES_MAX];
    size_t size = api_header(o->stream->api, revision, header);
    api_pass_spend(o->stream->api, kv.size);
    struct bytes *all = bytes_new(
        size + proto_head_size(LEADER_RESPONSE_KV, kv.size) + kv.size);
    uint8_t *to = proto_copy(all->data, slice_of(header, size));
    proto_copy(proto_head(to, LEADER_RESPONSE_KV, kv.size), kv);
    grpc_send_bytes(o->stream->call, (struct slice){NULL, 0}, all);
    bytes_unref(all);
}

/* ---- events ---- */
struct event {
    bool deleted;
    struct slice kv;
    struct slice key;
    int64_t mod_revision;
};

static struct event api_observe_decode(struct slice message)
{
    struct event e = {0};
    struct proto_field f;
    while (proto_next(&message, &f) > 0) {
        if (f.number == EVENT_TYPE && f.wire == PROTO_VARINT) {
            e.deleted = f.value == PB__EVENT__EVENT_TYPE__DELETE;
        } else if (f.number == EVENT_KV && f.wire == PROTO_BYTES) {
            e.kv = f.bytes;
        }
    }
    struct slice rest = e.kv;
    while (proto_next(&rest, &f) > 0) {
        if (f.number == KEY_VALUE_KEY && f.wire == PROTO_BYTES) {
            e.key = f.bytes;
        } else if (f.number == KEY_VALUE_MOD_REVISION &&
                   f.wire == PROTO_VARINT) {
            e.mod_revision = (int64_t)f.value;
        }
    }
    return e;
}

/* The call is charged for the longest key that it has kept. */
static void api_observe_keep_key(struct observer *o, struct slice key)
{
    size_t more = key.size > o->next_charged ? key.size - o->next_charged : 0;
    o->is_next_too_large = more && api_charge(o->stream->call, more) != 0;
    if (!o->is_next_too_large) {
        o->next_charged += more;
        o->next = (struct buf)BUF_INIT(key.size);
        buf_append_slice(&o->next, key);
    }
}

static void api_observe_take_event(struct observer *o, const struct event *e)
{
    if (!e->deleted) {
        send_kv(o, e->mod_revision, e->kv);
    }
    if (o->any && !e->deleted) {
        o->over = true;
        o->next_revision = e->mod_revision + 1;
        api_observe_keep_key(o, e->key);
    } else if (!o->any && e->deleted) {
        o->over = true;
    }
}

static bool api_observe_go_on(struct waiter *w);

static void api_observe_drained(struct grpc_call *call)
{
    struct observer *o = ((struct api_stream *)grpc_call_ctx(call))->state;
    if (o && o->watch) {
        watch_stream_resume(o->watch);
        api_schedule(o->stream->api);
    }
}

static bool api_observe_emit(void *ctx, const struct watch_response *r)
{
    struct observer *o = ctx;
    struct slice rest = bytes_slice(r->events);
    struct proto_field f;
    while (!o->over && proto_next(&rest, &f) > 0) {
        if (f.number == WATCH_RESPONSE_EVENTS && f.wire == PROTO_BYTES) {
            struct event e = api_observe_decode(f.bytes);
            api_observe_take_event(o, &e);
        }
    }
    o->over = o->over || r->canceled;
    if (o->over && list_empty(&o->wake.link)) {
        api_queue_add(o->stream->call, QUEUE_READ, &o->wake, api_observe_go_on);
    }
    return api_stream_takes_events(o->stream, api_observe_drained);
}

/* ---- steps ---- */
static void api_observe_stop_watching(struct observer *o)
{
    list_remove(&o->wake.link);
    if (o->watch) {
        watch_stream_free(o->watch);
        o->watch = NULL;
    }
}

static void api_observe_watch(struct observer *o,
                              const struct watch_create *create, bool any)
{
    struct api *a = o->stream->api;
    api_observe_stop_watching(o);
    /* The call is charged for its name, but a key under it may be far longer.
     */
    int err = any ? 0 : api_watch_check_size(a, create->key.size);
    if (err) {
        api_fail(o->stream->call, err);
        return;
    }
    o->any = any;
    o->over = false;
    o->watch =
        watch_stream_new(a->config.watch, api_now_ms(a), api_observe_emit, o);
    watch_create(o->watch, create);
    if (watch_wants_catch_up(a->config.watch)) {
        api_schedule(a);
    }
}

static void api_observe_look(struct observer *o)
{
    struct api *a = o->stream->api;
    struct mvcc_kv kv;
    int err = o->is_authorized
                  ? 0
                  : api_session_may_read(a, o->stream->call, o->prefix);
    o->is_authorized = err == 0;
    err = err ? err : api_session_find(a, o->prefix, INT64_MAX, true, &kv);
    if (err == ERR_KEY_NOT_FOUND) {
        struct watch_create all = {
            .key = o->prefix, .end = o->end, .no_delete = true};
        api_observe_watch(o, &all, true);
    } else if (err == API_OVER_LIMIT) {
        api_fail(o->stream->call, err);
    } else if (err) {
        grpc_finish(o->stream->call, GRPC_UNKNOWN,
                    "election: observe closed early");
    } else if (!api_allowance_take(o->stream->call, kv.encoded.size)) {
        api_queue_add(o->stream->call, api_allowance_give_back(o->stream->call),
                      &o->wake, api_observe_go_on);
    } else {
        send_kv(o, mvcc_revision(*a->mvcc), kv.encoded);
        struct watch_create one = {.key = kv.key};
        api_observe_watch(o, &one, false);
    }
}

static bool api_observe_go_on(struct waiter *w)
{
    struct observer *o = container_of(w, struct observer, wake);
    api_observe_stop_watching(o);
    struct buf key = o->next;
    o->next = (struct buf){0};
    if (o->is_next_too_large) {
        api_fail(o->stream->call, API_WATCH_KEYS_TOO_LARGE);
    } else if (key.size == 0) {
        api_observe_look(o);
    } else {
        struct watch_create one = {.key = buf_slice(&key),
                                   .start_revision = o->next_revision};
        api_observe_watch(o, &one, false);
    }
    buf_release(&key);
    return true;
}

/* ---- the method ---- */
static void api_observe_look_again(struct api_stream *s)
{
    const struct observer *o = s->state;
    if (api_stream_authorize(s, o->prefix, o->end)) {
        grpc_finish(s->call, GRPC_UNKNOWN, "election: observe closed early");
    }
}

static void observe_read_done(struct replica_read *rd, int err)
{
    struct observer *o = container_of(rd, struct observer, read);
    o->reading = false;
    if (err) {
        grpc_finish(o->stream->call, GRPC_UNKNOWN,
                    "election: observe closed early");
    } else {
        api_queue_add(o->stream->call, QUEUE_READ, &o->wake, api_observe_go_on);
    }
}

void api_observe(struct grpc_call *call, struct slice message)
{
    struct api_stream *stream = grpc_call_ctx(call);
    if (stream->state) {
        return; /* a second request message is ignored */
    }
    /* The name is copied into a range and a watch. */
    enum { REQUEST_COPIES = 5 };
    if (api_charge(call, REQUEST_COPIES * message.size)) {
        api_fail(call, API_OVER_LIMIT);
        return;
    }
    const Pbe__LeaderRequest *q =
        grpc_unpack(call, &pbe__leader_request__descriptor, message);
    if (!q) {
        return;
    }
    struct arena *arena = grpc_call_arena(call);
    struct observer *o = mem_zalloc(sizeof *o);
    o->stream = stream;
    o->prefix = api_session_prefix(arena, proto_slice(q->name));
    uint8_t *end = arena_dup(arena, o->prefix.data, o->prefix.size);
    end[o->prefix.size - 1]++;
    o->end = slice_of(end, o->prefix.size);
    list_init(&o->wake.link);
    stream->state = o;
    stream->recheck_user = api_observe_look_again;
    api_stream_set_user(stream);
    o->reading = true;
    o->read.done = observe_read_done;
    replica_read(stream->api->config.replica, &o->read);
}

void api_observe_end(struct grpc_call *call)
{
    struct api_stream *stream = grpc_call_ctx(call);
    struct observer *o = stream->state;
    if (o) {
        if (o->reading) {
            replica_read_cancel(stream->api->config.replica, &o->read);
        }
        api_observe_stop_watching(o);
        buf_release(&o->next);
        stream->state = NULL;
        free(o);
    }
    api_stream_end(call);
}
