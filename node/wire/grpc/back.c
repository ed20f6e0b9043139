/*
 * The server thread's side of calls whose connections are on I/O threads:
 * passes their messages to the methods, and collects the responses. See
 * relay.h.
 */
#include "base/admission/memory.h"
#include "base/endian.h"
#include "grpc/relay.h"

/* ---- responses ---- */

/* The batch of this pass. */
static struct relay_batch *replies_of(struct grpc_front *f)
{
    if (f->replies == NULL) {
        f->replies = grpc_batch_new(f);
        f->pass++;
    }
    return f->replies;
}

/* The response of this pass to a call's front. */
static struct relay_answer *grpc_back_answer_of(struct grpc_call *c)
{
    struct grpc_front *f = c->io_front;
    struct buf *items = &replies_of(f)->items;
    if (c->answer_pass != f->pass) {
        const struct relay_answer a = {.call = c->front, .low = SIZE_MAX};
        c->answer_pass = f->pass;
        c->answer_at = items->size;
        buf_append(items, &a, sizeof a);
    }
    return (void *)(items->data + c->answer_at);
}

void grpc_back_write(struct grpc_call *c, struct h2_chunk *chunk)
{
    struct relay_answer *a = grpc_back_answer_of(c);
    chunk->next = NULL;
    if (a->last) {
        a->last->next = chunk;
    } else {
        a->first = chunk;
    }
    a->last = chunk;
    memory_count(c->server->config.budget, MEMORY_OUTPUT,
                 grpc_relayed_bytes(chunk));
    c->sent_bytes += h2_chunk_bytes(chunk);
}

/* Ends the call at the end of the pass, since the method may use it until it
 * returns. */
static void grpc_back_end_at_pass(struct grpc_call *c)
{
    struct grpc_relay *r = c->server->relay;
    c->next_free = NULL;
    if (r->ending) {
        r->ending_last->next_free = c;
    } else {
        r->ending = c;
    }
    r->ending_last = c;
}

void grpc_back_finish(struct grpc_call *c, enum grpc_code code,
                      const char *text)
{
    struct relay_answer *a = grpc_back_answer_of(c);
    a->is_finished = true;
    a->code = (uint8_t)code;
    a->text = text ? arena_strdup(&c->arena, text) : NULL;
    grpc_back_end_at_pass(c);
}

int grpc_call_thread(const struct grpc_call *c)
{
    const struct grpc_front *f = c->io_front;
    return f ? (int)(f - f->relay->fronts) : -1;
}

void grpc_call_hand_over(struct grpc_call *c,
                         bool (*work)(struct grpc_call *c, void *ctx),
                         void (*given_back)(struct grpc_call *c), void *ctx)
{
    struct relay_answer *a = grpc_back_answer_of(c);
    a->work = work;
    a->work_ctx = ctx;
    a->owner = c->charge.owner;
    c->resume = given_back;
}

void grpc_call_offload(struct grpc_call *c,
                       bool (*work)(struct grpc_call *c, void *ctx),
                       void (*returned)(struct grpc_call *c, void *ctx),
                       void *ctx)
{
    grpc_call_hand_over(grpc_call_ref(c), work, c->resume, ctx);
    grpc_back_answer_of(c)->is_offloaded = true;
    c->returned = returned;
    c->returned_ctx = ctx;
}

void grpc_back_close_conn(struct grpc_call *c)
{
    grpc_back_answer_of(c)->closes_conn = true;
}

void grpc_back_watch_drain(struct grpc_call *c, size_t low)
{
    grpc_back_answer_of(c)->low = low;
}

void grpc_back_pause(struct grpc_call *c, bool paused)
{
    grpc_back_answer_of(c)->flow = paused ? RELAY_FLOW_HOLD : RELAY_FLOW_RESUME;
}

void grpc_back_release(struct grpc_call *c)
{
    if (c->io_front->loop == NULL) {
        grpc_call_unref(c->front);
    } else {
        grpc_back_answer_of(c)->releases++;
    }
}

/* ---- requests ---- */

static void grpc_back_begin(struct grpc_call *c, struct grpc_call *front)
{
    struct grpc_front *f = front->server->front;
    size_t own = offsetof(struct grpc_call, server);
    memset((char *)c + own, 0, sizeof *c - own);
    c->server = f->owner;
    c->method = f->owner->config.methods + (front->method - f->methods);
    c->metadata = front->metadata;
    c->charge.relay_bytes = front->charge.relay_bytes;
    c->deadline_ns = front->deadline_ns;
    c->waited_ms = front->waited_ms;
    c->peer = front->peer;
    c->front = front;
    c->io_front = f;
    c->refs = 1;
    wheel_node_init(&c->deadline);
    c->server->call_count++;
}

/* Buffers a message of a held stream, by way of receive.c, which expects it
 * with a prefix. */
static void grpc_back_hold_message(struct grpc_call *c, struct slice message)
{
    uint8_t prefix[GRPC_PREFIX_BYTES] = {0};
    put_be32(prefix + 1, (uint32_t)message.size);
    grpc_receive_data(&c->stream, slice_of(prefix, sizeof prefix));
    grpc_receive_data(&c->stream, message);
}

static void grpc_back_take_message(struct grpc_call *c, struct slice message)
{
    bool is_single = c->method->kind != GRPC_BIDI_STREAM;
    if (is_single || !(c->is_finished || c->is_paused)) {
        grpc_receive_message(c, message, is_single);
    } else if (!c->is_finished) {
        grpc_back_hold_message(c, message);
    }
    if (is_single && !c->is_begun) {
        c->message = (struct slice){NULL, 0};
        grpc_back_answer_of(c)->is_rejected = true;
    }
}

/* The front has finished the call before this pass began. */
static void grpc_back_settle(struct grpc_call *c, enum grpc_code code)
{
    if (!c->is_finished) {
        grpc_call_settle_at(c, code, loop_pass_ns(c->server->loop));
        grpc_back_end_at_pass(c);
    }
}

static void grpc_back_close_call(struct grpc_call *c,
                                 const struct relay_request *r)
{
    if (r->size) {
        grpc_reply_count(c, 1, r->size);
    }
    grpc_back_settle(c, r->code);
    c->is_closed = true;
    if (c->awaits_close) {
        grpc_call_unref(c);
    }
    grpc_back_release(c); /* the reference of this request */
}

static void grpc_back_take_request(const struct relay_request *r,
                                   struct slice message)
{
    struct grpc_call *c = r->call + 1;
    switch ((enum relay_kind)r->kind) {
    case RELAY_BEGIN:
        grpc_back_begin(c, r->call);
        grpc_call_begin(c);
        break;
    case RELAY_MESSAGE:
        if (r->data) {
            grpc_back_begin(c, r->call);
        }
        grpc_back_take_message(c, message);
        break;
    case RELAY_HALF_CLOSE:
        grpc_receive_end(&c->stream);
        break;
    case RELAY_DRAINED:
        if (c->resume && grpc_call_alive(c)) {
            c->resume(c);
        }
        break;
    case RELAY_RETURNED:
        c->sent_bytes += r->size;
        grpc_reply_count(c, r->at, r->size - r->at * GRPC_PREFIX_BYTES);
        c->returned(c, c->returned_ctx);
        grpc_call_unref(c);   /* reference of grpc_call_offload() */
        grpc_back_release(c); /* the reference of this request */
        break;
    case RELAY_EXPIRED:
        grpc_back_settle(c, r->code);
        break;
    case RELAY_CLOSE:
        grpc_back_close_call(c, r);
        break;
    }
}

void grpc_back_take(struct relay_batch *requests)
{
    const struct relay_request *r = (void *)requests->items.data;
    const struct relay_request *end = r + requests->items.size / sizeof *r;
    struct grpc_front *f = requests->front;
    f->closed_by_front_count = requests->closed_count;
    for (; r < end; r++) {
        bool is_here = r->kind == RELAY_MESSAGE && r->data == NULL;
        const uint8_t *data = is_here ? requests->bytes.data + r->at : r->data;
        grpc_back_take_request(r, slice_of(data, r->size));
    }
    f->handled_count += requests->request_count;
    if (requests->wants_answer) {
        replies_of(f); /* makes a batch, which may stay empty */
    }
    if (requests->is_drained && !f->has_reported_drained) {
        f->has_reported_drained = true;
        f->relay->undrained--;
        grpc_server_report_drained(f->owner);
    }
    grpc_batch_free(requests);
}

void grpc_back_end_calls(struct grpc_relay *r)
{
    while (r->ending) {
        struct grpc_call *c = r->ending;
        r->ending = c->next_free;
        grpc_call_end(c);
        bool is_large = c->charge.bytes + c->charge.response_bytes >
                        GRPC_LARGE_CHARGE_BYTES;
        c->awaits_close =
            !c->is_closed && (is_large || c->io_front->has_many_unsent);
        if (!c->awaits_close) {
            grpc_call_unref(c);
        }
    }
}
