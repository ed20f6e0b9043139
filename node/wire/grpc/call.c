/*
 * Creates, ends and recycles the calls of a server. States of a call:
 *
 *   headers -> begun -> finished (responded, aborted, deadline exceeded)
 *           -> ended (on_end) -> recycled (last reference released)
 */
#include <assert.h>
#include <stdlib.h>

#include "base/address.h"
#include "grpc/local.h"
#include "grpc/relay.h"

struct grpc_call *grpc_call_new_of(struct grpc_server *s)
{
    struct grpc_call *c = s->free_calls;
    struct arena arena = {0};
    if (c) {
        s->free_calls = c->next_free;
        s->free_call_count--;
        arena = c->arena;
    } else {
        c = mem_zalloc((s->front ? 2 : 1) * sizeof *c);
    }
    *c = (struct grpc_call){.server = s, .arena = arena, .refs = 1};
    h2_stream_init(&c->stream);
    wheel_node_init(&c->deadline);
    s->call_count++;
    return c;
}

struct grpc_call *grpc_call_new(struct grpc_conn *gc)
{
    struct grpc_call *c = grpc_call_new_of(gc->server);
    c->conn = gc;
    c->waited_ms = conn_waited_ms(gc->conn);
    return c;
}

static void grpc_call_free(struct grpc_server *s, struct grpc_call *c)
{
    arena_release(&c->arena);
    if (s->front) {
        arena_release(&c[1].arena);
    }
    free(c);
}

static void grpc_call_recycle(struct grpc_call *c)
{
    struct grpc_server *s = c->server;
    arena_release(&c->scratch);
    buf_release(&c->reader.body);
    buf_release(&c->copy);
    buf_release(&c->held);
    s->head_bytes -= c->head_bytes;
    c->head_bytes = 0;
    c->is_awaited = false;
    grpc_call_count_partial(c);
    s->call_count--;
    if (c->charge.account && !s->is_freed) {
        s->config.on_released(s->config.ctx, &c->charge);
    }
    if (c->front) {
        grpc_back_release(c);
    } else if (s->free_call_count < GRPC_FREE_CALLS_MAX && !s->is_freed) {
        grpc_peer_unref(c->peer);
        arena_reset(&c->arena);
        if (s->front) { /* its thread has released its half of the call */
            arena_reset(&c[1].arena);
        }
        c->next_free = s->free_calls;
        s->free_calls = c;
        s->free_call_count++;
        if (s->free_call_count > GRPC_FREE_CALLS_KEPT && !s->is_trimming) {
            s->is_trimming = true;
            timer_start(s->trim_timer, GRPC_TRIM_MS, 0);
        }
        return;
    } else {
        grpc_peer_unref(c->peer);
        grpc_call_free(s, c);
    }
    if (s->is_freed) {
        grpc_server_release_if_unused(s);
    }
}

void grpc_call_trim(struct grpc_server *s, uint32_t keep)
{
    h2_memory_trim(&s->h2_memory);
    while (s->free_call_count > keep) {
        struct grpc_call *c = s->free_calls;
        s->free_calls = c->next_free;
        s->free_call_count--;
        grpc_call_free(s, c);
    }
}

/* Frees half of the unused calls at each run, so that memory is returned after
 * a burst. */
void grpc_call_trim_slowly(void *server)
{
    struct grpc_server *s = server;
    uint32_t half = s->free_call_count / 2;
    grpc_call_trim(s,
                   half > GRPC_FREE_CALLS_KEPT ? half : GRPC_FREE_CALLS_KEPT);
    s->is_trimming = s->free_call_count > GRPC_FREE_CALLS_KEPT;
    if (s->is_trimming) {
        timer_start(s->trim_timer, GRPC_TRIM_MS, 0);
    }
}

bool grpc_call_begin(struct grpc_call *c)
{
    const struct grpc_server_config *config = &c->server->config;
    if (config->on_handled) {
        c->started_ns = loop_pass_ns(c->server->loop);
    }
    if (config->on_started) {
        config->on_started(config->ctx, c->method);
    }
    if (config->intercept && !config->intercept(config->ctx, c)) {
        return false;
    }
    c->is_begun = !c->is_finished;
    return c->is_begun;
}

void grpc_call_settle_at(struct grpc_call *c, enum grpc_code code,
                         uint64_t now_ns)
{
    const struct grpc_server_config *config = &c->server->config;
    if (c->is_finished) {
        return;
    }
    c->is_finished = true;
    c->code = (uint8_t)code;
    wheel_remove(&c->server->wheel, &c->deadline);
    if (c->started_ns) {
        config->on_handled(config->ctx, c, code, now_ns - c->started_ns);
    }
}

void grpc_call_settle(struct grpc_call *c, enum grpc_code code)
{
    grpc_call_settle_at(c, code, loop_now_ns(c->server->loop));
}

void grpc_call_end(struct grpc_call *c)
{
    grpc_hold_forget(c);
    if (c->upload != GRPC_UPLOAD_NONE) {
        grpc_upload_forget(c);
    }
    if (c->is_begun && !c->has_ended) {
        c->has_ended = true;
        if (c->method->on_end) {
            c->method->on_end(c);
        }
    }
}

/* ---- public functions ---- */

const struct grpc_method *grpc_call_method(const struct grpc_call *c)
{
    return c->method;
}

void *grpc_call_user(const struct grpc_call *c)
{
    return c->method->user;
}

struct arena *grpc_call_arena(struct grpc_call *c)
{
    return &c->arena;
}

void grpc_call_set_ctx(struct grpc_call *c, void *ctx)
{
    c->ctx = ctx;
}

void *grpc_call_ctx(const struct grpc_call *c)
{
    return c->ctx;
}

struct slice grpc_call_find(const struct grpc_call *c, struct slice key)
{
    struct slice value = {NULL, 0};
    /* The list begins with the last header; the first one received counts. */
    for (const struct grpc_header *h = c->metadata; h; h = h->next) {
        if (slice_eq(h->name, key)) {
            value = h->value;
        }
    }
    return value;
}

const char *grpc_call_remote(const struct grpc_call *c)
{
    const struct grpc_peer *p = grpc_call_peer(c);
    return p ? p->remote : "";
}

struct slice grpc_call_address(const struct grpc_call *c)
{
    const struct grpc_peer *p = grpc_call_peer(c);
    if (c->local) {
        return address_strip_port(grpc_call_metadata(c, GRPC_CLIENT_KEY));
    }
    return p ? p->address : (struct slice){NULL, 0};
}

struct slice grpc_call_common_name(const struct grpc_call *c)
{
    const struct grpc_peer *p = grpc_call_peer(c);
    if (p == NULL || !p->has_name) {
        return (struct slice){NULL, 0};
    }
    return slice_of(p->name.size ? p->name.data : (const uint8_t *)"",
                    p->name.size);
}

uint64_t grpc_call_waited_ms(const struct grpc_call *c)
{
    return c->waited_ms;
}

uint64_t grpc_call_deadline_ns(const struct grpc_call *c)
{
    return c->deadline_ns;
}

bool grpc_call_alive(const struct grpc_call *c)
{
    return (c->conn || c->front || c->local) && !c->is_finished;
}

struct grpc_call *grpc_call_ref(struct grpc_call *c)
{
    c->refs++;
    return c;
}

void grpc_call_unref(struct grpc_call *c)
{
    assert(c->refs > 0);
    if (--c->refs == 0) {
        grpc_call_recycle(c);
    }
}

struct slice grpc_call_keep_message(struct grpc_call *c)
{
    if (!c->message_is_lasting) {
        c->message = arena_slice(&c->arena, c->message);
        c->message_is_lasting = true;
    }
    return c->message;
}

struct slice grpc_call_message(const struct grpc_call *c)
{
    return c->message;
}

uint64_t grpc_call_sent(const struct grpc_call *c)
{
    return c->message_bytes;
}

void grpc_call_set_meter(struct grpc_call *c, void *meter)
{
    c->meter = meter;
}

void **grpc_call_attachments(struct grpc_call *c)
{
    return &c->attachments;
}

void *grpc_call_meter(const struct grpc_call *c)
{
    return c->meter;
}

struct grpc_charge *grpc_call_charge(struct grpc_call *c)
{
    return &c->charge;
}

size_t grpc_call_queued(const struct grpc_call *c)
{
    if (c->local) {
        return grpc_local_queued(c->local);
    }
    return c->front
               ? (size_t)(c->sent_bytes - h2_stream_taken(&c->front->stream))
               : c->stream.queued;
}

void grpc_call_on_drain(struct grpc_call *c, size_t low,
                        void (*resume)(struct grpc_call *c))
{
    c->resume = resume;
    if (c->front) {
        grpc_back_watch_drain(c, low);
    } else if (c->local) {
        grpc_local_watch_drain(c->local, low);
    } else {
        h2_stream_watch_drain(&c->stream, low);
    }
}
