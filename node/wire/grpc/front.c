/*
 * The part of a server on an I/O thread: sends complete messages to the
 * server's thread, and its responses to the clients. See relay.h.
 */
#include <stdlib.h>

#include "base/admission/memory.h"
#include "base/err.h"
#include "base/thread.h"
#include "grpc/relay.h"

static struct grpc_front *grpc_front_of(const struct grpc_call *c)
{
    return c->server->front;
}

/* ---- batches ---- */

enum { ITEMS_BYTES = 4096 }; /* enough for most batches */

struct relay_batch *grpc_batch_new(struct grpc_front *f)
{
    struct relay_batch *b = mem_zalloc(sizeof *b);
    b->front = f;
    buf_init(&b->items, SIZE_MAX);
    buf_reserve(&b->items, ITEMS_BYTES);
    buf_init(&b->bytes, SIZE_MAX);
    return b;
}

void grpc_batch_free(struct relay_batch *b)
{
    buf_release(&b->items);
    buf_release(&b->bytes);
    free(b);
}

/* ---- requests ---- */

static struct relay_batch *grpc_front_batch(struct grpc_front *f)
{
    f->out = f->out ? f->out : grpc_batch_new(f);
    return f->out;
}

void grpc_front_count(struct grpc_front *f, size_t bytes)
{
    uint32_t count = (uint32_t)(1 + bytes / RELAY_REQUEST_BYTES);
    grpc_front_batch(f)->request_count += count;
    f->request_count += count;
}

static void grpc_front_add(struct relay_batch *b, const struct relay_request *r)
{
    buf_append(&b->items, r, sizeof *r);
    grpc_front_count(b->front, r->kind == RELAY_MESSAGE ? r->size : 0);
}

static void grpc_front_pass_on(struct grpc_call *c, enum relay_kind kind,
                               struct slice lasting)
{
    const struct relay_request r = {
        .call = c,
        .kind = kind,
        .code = c->code,
        .data = lasting.data,
        .size = (uint32_t)lasting.size,
    };
    grpc_front_add(grpc_front_batch(grpc_front_of(c)), &r);
}

static const struct slice nothing = {NULL, 0};

/* Takes references for the server's thread, which uses the call's memory from
 * now on. */
static void grpc_front_share_call(struct grpc_call *c)
{
    grpc_call_ref(c);
    c->charge.relay_bytes = (uint32_t)(sizeof *c + c->arena.used);
    c->peer = c->conn->peer;
    c->peer->refs++;
}

static bool grpc_front_on_begin(void *ctx, struct grpc_call *c)
{
    if (c->method->kind == GRPC_BIDI_STREAM) {
        grpc_front_share_call(c);
        grpc_front_pass_on(c, RELAY_BEGIN, nothing);
    }
    return true;
}

/* A long message stays out of the arena, so that a rejection can free it. */
static struct slice grpc_front_keep_message(struct grpc_call *c)
{
    enum { SHORT_BYTES = 2 << 10 };
    if (c->message_is_lasting || c->message.size <= SHORT_BYTES) {
        return grpc_call_keep_message(c);
    }
    c->copy.max = c->message.size;
    buf_append_slice(&c->copy, c->message);
    return buf_slice(&c->copy);
}

static void grpc_front_on_message(struct grpc_call *c, struct slice message)
{
    static const uint8_t none[1];
    if (c->method->kind != GRPC_BIDI_STREAM) {
        grpc_front_share_call(c);
        message = grpc_front_keep_message(c);
        grpc_front_pass_on(
            c, RELAY_MESSAGE,
            slice_of(message.size ? message.data : none, message.size));
        return;
    }
    struct relay_batch *b = grpc_front_batch(grpc_front_of(c));
    const struct relay_request r = {
        .call = c,
        .kind = RELAY_MESSAGE,
        .at = b->bytes.size,
        .size = (uint32_t)message.size,
    };
    buf_append_slice(&b->bytes, message);
    grpc_front_add(b, &r);
}

static void grpc_front_on_half_close(struct grpc_call *c)
{
    grpc_front_pass_on(c, RELAY_HALF_CLOSE, nothing);
}

/* The call has finished, but its status may wait behind a full socket. */
static void grpc_front_count_unsent(struct grpc_call *c)
{
    if (!c->is_unsent && !c->has_ended) {
        c->is_unsent = true;
        grpc_front_of(c)->unsent_count++;
    }
}

void grpc_front_expire(struct grpc_call *c)
{
    if (c->is_begun && !c->has_ended) {
        c->has_expired = true;
        grpc_front_count_unsent(c);
        grpc_front_pass_on(c, RELAY_EXPIRED, nothing);
    }
}

/* Sends the last request of a call. A unary call that was completed in time
 * needs none, since no other request for it is in flight. */
static void grpc_front_on_end(struct grpc_call *c)
{
    grpc_front_of(c)->unsent_count -= c->is_unsent;
    if (!c->is_released || c->has_expired || c->method->kind != GRPC_UNARY) {
        bool has_answer = c->method->kind == GRPC_UNARY;
        grpc_call_ref(c);
        grpc_front_pass_on(
            c, RELAY_CLOSE,
            slice_of(NULL, has_answer ? c->handed_over_bytes : 0));
    }
}

void grpc_front_on_drained(struct grpc_call *c)
{
    grpc_front_pass_on(c, RELAY_DRAINED, nothing);
}

/* ---- flow control towards the server's thread ---- */

static uint64_t grpc_front_pending(const struct grpc_front *f)
{
    return f->request_count -
           atomic_load_explicit(&f->handled_count, memory_order_relaxed);
}

void grpc_front_check(struct grpc_front *f)
{
    if (grpc_front_pending(f) > RELAY_REQUESTS_MAX) {
        loop_hold_requests(f->loop, true);
    }
}

void grpc_front_return_call(struct grpc_call *c, size_t queued)
{
    const struct relay_request r = {
        .call = grpc_call_ref(c),
        .kind = RELAY_RETURNED,
        .at = c->handed_over_count,
        .size = (uint32_t)queued,
    };
    c->handed_over_bytes = c->handed_over_count = 0;
    grpc_front_add(grpc_front_batch(grpc_front_of(c)), &r);
}

/* ---- responses ---- */

static void grpc_front_take_answer(struct relay_answer *a)
{
    struct grpc_call *c = a->call;
    if (a->is_rejected) {
        grpc_receive_drop_message(c);
    }
    for (struct h2_chunk *k = a->first; k; k = k->next) {
        memory_count(c->server->config.budget, MEMORY_OUTPUT,
                     -grpc_relayed_bytes(k));
    }
    if (grpc_call_alive(c)) {
        grpc_reply_chunks(c, a->first);
    } else {
        h2_chunks_free(a->first, NULL);
    }
    if (a->low != SIZE_MAX && grpc_call_alive(c)) {
        grpc_call_on_drain(c, a->low, grpc_front_on_drained);
        /* The queue has drained since the request. */
        if (!c->stream.is_above) {
            c->stream.is_watched = false;
            grpc_front_on_drained(c);
        }
    }
    if (a->flow == RELAY_FLOW_HOLD && grpc_call_alive(c)) {
        grpc_call_hold(c);
    } else if (a->flow == RELAY_FLOW_RESUME) {
        grpc_call_resume(c);
    }
    if (a->closes_conn) {
        grpc_call_close_conn(c);
    }
    if (a->is_finished) {
        grpc_front_count_unsent(c);
        grpc_finish(c, a->code, a->text);
    }
    if (a->work) {
        grpc_jobs_start(a);
    }
    c->is_released |= a->releases > 0;
    for (; a->releases; a->releases--) {
        grpc_call_unref(c);
    }
}

static void grpc_front_take_batch(struct relay_batch *answers)
{
    struct relay_answer *a = (void *)answers->items.data;
    struct relay_answer *end = a + answers->items.size / sizeof *a;
    for (; a < end; a++) {
        grpc_front_take_answer(a);
    }
    grpc_batch_free(answers);
}

void grpc_front_take(struct grpc_front *f)
{
    struct mail *l = mailbox_take(&f->answers);
    /* The responses of earlier passes have had their chance to leave. */
    atomic_store_explicit(&f->has_many_unsent, f->unsent_count > GRPC_FEW_CALLS,
                          memory_order_relaxed);
    grpc_jobs_begin_burst(f);
    while (l) {
        struct relay_batch *b = (struct relay_batch *)l;
        l = l->next;
        grpc_front_take_batch(b);
    }
    if (grpc_front_pending(f) < RELAY_REQUESTS_MAX / 2) {
        loop_hold_requests(f->loop, false);
    }
}

static void grpc_front_on_answers(void *ctx)
{
    grpc_front_take(ctx);
}

/* ---- clients ---- */

/* ---- the thread ---- */

static void grpc_front_post(struct pass_hook *h)
{
    struct grpc_front *f = container_of(h, struct grpc_front, hook);
    if (f->out || f->has_state_changed) {
        struct relay_batch *b = grpc_front_batch(f);
        f->out = NULL;
        f->has_state_changed = false;
        b->closed_count = f->closed_count;
        b->is_drained = f->is_drained;
        b->wants_answer = loop_holds_requests(f->loop) ||
                          grpc_front_pending(f) > RELAY_REQUESTS_MAX / 2;
        mailbox_post(&f->owner->relay->requests, &b->mail);
    }
}

static void grpc_front_wake(void *ctx)
{
    waker_wake(((struct grpc_front *)ctx)->waker);
}

static void *grpc_front_run(void *ctx)
{
    loop_run(((struct grpc_front *)ctx)->loop);
    return NULL;
}

static struct grpc_method *
grpc_front_copy_methods(const struct grpc_server_config *config)
{
    struct grpc_method *all =
        mem_dup(config->methods, config->method_count * sizeof *all);
    for (uint32_t i = 0; i < config->method_count; i++) {
        all[i].on_message = grpc_front_on_message;
        all[i].on_half_close = grpc_front_on_half_close;
        all[i].on_end = grpc_front_on_end;
    }
    return all;
}

int grpc_front_start(struct grpc_front *f, struct grpc_server *owner,
                     uint32_t count)
{
    int err = loop_new(&f->loop);
    if (err) {
        return err;
    }
    struct grpc_server_config config = owner->config;
    f->owner = owner;
    f->methods = grpc_front_copy_methods(&config);
    config.methods = f->methods;
    config.on_started = NULL;
    config.on_handled = NULL;
    config.intercept = grpc_front_on_begin;
    config.ctx = f;
    f->server = grpc_server_new(f->loop, &config);
    f->server->front = f;
    f->server->partial_bytes_max /= count;
    f->waker = waker_new(f->loop, grpc_front_on_answers, f);
    f->jobs_timer = timer_new(f->loop, grpc_jobs_on_timer, f);
    fair_queue_init(&f->jobs, QUEUE_SLICE);
    fair_queue_init(&f->new_jobs, QUEUE_READ);
    mailbox_init(&f->answers, grpc_front_wake, f);
    f->hook.run = grpc_front_post;
    loop_add_hook(f->loop, &f->hook);
    return thread_start(&f->thread, "io", grpc_front_run, f) ? ERR_IO : 0;
}
