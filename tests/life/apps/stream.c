/* A call of an application to one member. It has a local channel of its own, on
 * which the member's loop acts for the application. */
#include "apps.h"

struct parcel {
    struct list link;
    struct stream *stream;
    bool is_last;
    size_t size;
    uint8_t data[];
};

static struct list streams = {&streams, &streams};

static void stream_on_message(void *ctx, struct slice message)
{
    struct stream *s = ctx;
    struct parcel *p = mem_alloc(sizeof *p + message.size);
    p->size = message.size;
    proto_copy(p->data, message);
    list_append(&s->responses, &p->link);
    app_wake(s->owner);
}

static void stream_on_status(void *ctx, enum grpc_code code, const char *text)
{
    struct stream *s = ctx;
    s->call = NULL;
    s->has_ended = true;
    s->code = code;
    s->text = mem_strdup(text);
    list_remove(&s->link);
    app_wake(s->owner);
}

void apps_disconnect(const struct process *p)
{
    list_each(it, next, &streams)
    {
        struct stream *s = container_of(it, struct stream, link);
        if (s->process == p) {
            stream_on_status(s, GRPC_UNAVAILABLE, "connection reset");
        }
    }
}

bool stream_can_connect(const struct host *h)
{
    return host_node(h) && h->process->listens;
}

static void stream_on_open(void *ctx)
{
    static const struct grpc_client_handler handler = {stream_on_message,
                                                       stream_on_status};
    struct stream *s = ctx;
    const struct app *a = s->owner;
    const char *metadata[] = {GRPC_CLIENT_KEY,
                              a->is_heavy ? "198.51.100.2:1" : "198.51.100.1:1",
                              "hasleader",
                              s->needs_leader ? "true" : "false",
                              a->token ? "token" : NULL,
                              a->token,
                              NULL};
    s->channel =
        grpc_channel_new_local(&s->process->loop, s->process->node->grpc);
    s->call = grpc_client_start(s->channel, s->path, metadata, 0, &handler, s);
}

struct stream *stream_open(struct host *h, const char *path)
{
    struct stream *s = mem_alloc(sizeof *s);
    *s = (struct stream){app, h->process, path, world.now_ms};
    list_init(&s->responses);
    list_append(&streams, &s->link);
    life_after(0, s->process, stream_on_open, s);
    return s;
}

static void stream_on_send(void *ctx)
{
    struct parcel *p = ctx;
    if (p->stream->call) {
        grpc_client_send_bytes(p->stream->call, slice_of(p->data, p->size));
    }
    if (p->stream->call && p->is_last) {
        grpc_client_half_close(p->stream->call);
    }
    free(p);
}

void stream_send(struct stream *s, const ProtobufCMessage *m, bool is_last)
{
    struct parcel *p =
        mem_alloc(sizeof *p + protobuf_c_message_get_packed_size(m));
    p->stream = s;
    p->is_last = is_last;
    p->size = protobuf_c_message_pack(m, p->data);
    life_after(0, s->process, stream_on_send, p);
}

static struct parcel *stream_take_response(struct stream *s)
{
    struct list *first = s->responses.next;
    list_remove(first);
    return container_of(first, struct parcel, link);
}

/* Whatever one client has seen, a later linearizable read must see too. */
static void stream_note_header(const ProtobufCMessage *m)
{
    const ProtobufCFieldDescriptor *f = m->descriptor->fields;
    const Pb__ResponseHeader *header = NULL;
    if (f->descriptor == &pb__response_header__descriptor) {
        header = *(void *const *)((const char *)m + f->offset);
    }
    if (header && header->revision > ledger.seen_revision) {
        REQUIRE(header->revision <= ledger.revision);
        ledger.seen_revision = header->revision;
    }
}

void *stream_receive(struct stream *s, const ProtobufCMessageDescriptor *type,
                     uint64_t until_ms)
{
    while (list_empty(&s->responses)) {
        if (s->has_ended || world.now_ms >= until_ms) {
            return NULL;
        }
        app_wait(until_ms);
    }
    struct parcel *p = stream_take_response(s);
    ProtobufCAllocator allocator = grpc_arena_allocator(&app->arena);
    ProtobufCMessage *m =
        protobuf_c_message_unpack(type, &allocator, p->size, p->data);
    free(p);
    REQUIRE(m);
    stream_note_header(m);
    return m;
}

static void stream_on_pause(void *ctx)
{
    struct stream *s = ctx;
    grpc_channel_pause(s->channel, s->is_paused);
}

void stream_pause(struct stream *s, bool is_paused)
{
    s->is_paused = is_paused;
    life_after(0, s->process, stream_on_pause, s);
}

void stream_stall(struct stream *s, uint64_t ms)
{
    stream_pause(s, true);
    app_sleep(ms);
    stream_pause(s, false);
}

static void stream_on_close(void *ctx)
{
    struct stream *s = ctx;
    grpc_channel_free(s->channel);
    while (!list_empty(&s->responses)) {
        free(stream_take_response(s));
    }
    free(s->text);
    free(s);
}

void stream_close(struct stream *s)
{
    life_after(0, s->process, stream_on_close, s);
}
