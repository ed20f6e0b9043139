/*
 * Calls of a client to a server on the same loop, without a socket or HTTP/2.
 * Each side only queues its messages. They are handed over from a timer, so
 * that no callback of one side runs inside a function of the other:
 *
 *   grpc_client_send() -> client->stream -> grpc_receive_data() -> method
 *   on_message <- grpc_client_data() <- local->first <- grpc_send()
 */
#include "grpc/local.h"

#include <stdlib.h>

#include "base/admission/memory.h"
#include "base/clock.h"
#include "base/endian.h"
#include "grpc/client.h"

struct grpc_local {
    struct grpc_server *server;
    struct list link; /* in server->locals */
    /* In server->ready_locals or waiting_locals, if it has work. */
    struct waiter waiter;
    struct grpc_client_call *client;
    struct grpc_call *call;
    const char *path;       /* in the call's arena */
    struct h2_chunk *first; /* responses that the client has not got */
    struct h2_chunk **last;
    size_t queued;      /* bytes in them */
    uint64_t delivered; /* bytes that the client has got */
    struct output_usage output;
    size_t low;       /* see grpc_call_on_drain() */
    bool is_watched;  /* the method waits for `low` */
    bool is_started;  /* the server has seen the call */
    bool is_received; /* the server has seen the end of the requests */
    const char *text; /* of the status, in the call's arena */
};

static void grpc_local_report(struct grpc_local *l)
{
    size_t before = l->output.reported_own;
    output_usage_report(l->server->config.budget, &l->output);
    l->server->local_bytes += (int64_t)l->output.reported_own - (int64_t)before;
}

void grpc_local_wake(struct grpc_local *l)
{
    struct grpc_server *s = l->server;
    if (list_empty(&s->ready_locals)) {
        timer_start(s->local_timer, 0, 0);
    }
    if (list_empty(&l->waiter.link)) {
        list_append(&s->ready_locals, &l->waiter.link);
    }
}

/* ---- the client's side ---- */

void grpc_local_open(struct grpc_client_call *client, const char *path,
                     const char *const *metadata, uint64_t deadline_ms)
{
    struct grpc_server *s = client->channel->local;
    struct grpc_local *l = mem_zalloc(sizeof *l);
    struct grpc_call *c = grpc_call_new_of(s);
    l->server = s;
    l->client = client;
    l->call = c;
    l->path = arena_strdup(&c->arena, path);
    l->last = &l->first;
    list_init(&l->waiter.link);
    list_append(&s->locals, &l->link);
    client->local = c->local = l;
    client->is_open = true;
    c->method = grpc_methods_find(s, slice_str(path));
    if (deadline_ms) { /* the client's timer enforces it */
        c->deadline_ns = loop_now_ns(s->loop) + deadline_ms * 1000000;
    }
    for (size_t i = 0; metadata && metadata[i]; i += 2) {
        struct grpc_header *h = arena_alloc(&c->arena, sizeof *h);
        h->name = slice_str(arena_strdup(&c->arena, metadata[i]));
        h->value = slice_str(arena_strdup(&c->arena, metadata[i + 1]));
        h->next = c->metadata;
        c->metadata = h;
    }
    grpc_local_wake(l);
}

/* ---- the server's side ---- */

struct grpc_conn_state **grpc_local_conn_state(const struct grpc_local *l)
{
    return l->client->channel ? &l->client->channel->state : NULL;
}

bool grpc_call_is_local(const struct grpc_call *c)
{
    return c->front == NULL && c->local;
}

void grpc_local_write(struct grpc_local *l, struct h2_chunk *chunk)
{
    chunk->next = NULL;
    *l->last = chunk;
    l->last = &chunk->next;
    l->queued += h2_chunk_bytes(chunk);
    l->server->local_queued += h2_chunk_bytes(chunk);
    h2_chunk_count(chunk, &l->output);
    grpc_local_report(l);
    grpc_slow_readers_watch(l->server);
    grpc_local_wake(l);
}

void grpc_local_finish(struct grpc_local *l, const char *text)
{
    l->text = arena_strdup(&l->call->arena, text ? text : "");
    grpc_local_wake(l);
}

size_t grpc_local_queued(const struct grpc_local *l)
{
    return l->queued;
}

void grpc_local_watch_drain(struct grpc_local *l, size_t low)
{
    l->low = low;
    l->is_watched = true;
}

/* ---- between the two ---- */

/* Frees both sides. A client that has no status yet learns of a lost call. */
static void grpc_local_close(struct grpc_local *l)
{
    struct grpc_call *c = l->call;
    bool is_late = c->deadline_ns &&
                   loop_now_ns(l->server->loop) + 1000000 >= c->deadline_ns;
    grpc_call_settle(c, is_late ? GRPC_DEADLINE_EXCEEDED : GRPC_CANCELED);
    grpc_call_end(c);
    h2_chunks_free(l->first, NULL);
    l->server->local_queued -= l->queued;
    l->output.bytes = l->output.shared = 0;
    grpc_local_report(l);
    list_remove(&l->link);
    list_remove(&l->waiter.link);
    c->local = NULL;
    grpc_call_unref(c);
    l->client->local = NULL;
    grpc_client_close(&l->client->stream, H2_LOST);
    free(l);
}

static void grpc_local_start(struct grpc_local *l)
{
    struct grpc_call *c = l->call;
    l->is_started = true;
    if (l->server->is_stopping) {
        grpc_finish(c, GRPC_UNAVAILABLE, "the server is stopping");
    } else if (c->method == NULL) {
        grpc_finish(
            c, GRPC_UNIMPLEMENTED,
            grpc_methods_missing(l->server, &c->arena, slice_str(l->path)));
    } else if (c->method->kind == GRPC_BIDI_STREAM) {
        grpc_call_begin(c);
    }
}

static void grpc_local_pass_requests(struct grpc_local *l)
{
    struct h2_stream *from = &l->client->stream;
    if (!l->is_started) {
        grpc_local_start(l);
    }
    struct h2_chunk *first = from->first;
    from->first = NULL;
    from->last = &from->first;
    from->queued = 0;
    for (const struct h2_chunk *it = first; it; it = it->next) {
        grpc_receive_data(&l->call->stream, slice_of(it->data, it->size));
    }
    h2_chunks_free(first, NULL);
    if (from->is_ended && !l->is_received) {
        l->is_received = true;
        grpc_receive_end(&l->call->stream);
    }
}

/* False after the client has canceled the call, and while it is paused. */
static bool grpc_local_is_reading(const struct grpc_local *l)
{
    return l->client->channel && !l->client->channel->is_paused;
}

/* A copy waits only for HTTP clients, which either read or are
 * disconnected. */
static bool grpc_local_find_memory(struct grpc_call *c)
{
    struct memory_budget *budget = c->server->config.budget;
    if (memory_pressure(budget) == PRESSURE_NONE ||
        account_allows_http_output(budget, c->charge.owner)) {
        return true;
    }
    memory_note_wait(budget);
    return false;
}

/* A large message waits for the memory of its conversion, if connections hold
 * that memory. The messages of other local calls may be waiting too, so they
 * are no reason to wait. */
static bool grpc_local_awaits_memory(const struct grpc_local *l,
                                     const struct h2_chunk *chunk)
{
    /* A unary response is freed while it is copied. */
    enum { UNARY_COPIES = 2, STREAM_COPIES = 4 };
    const struct grpc_server *s = l->server;
    struct memory_budget *budget = s->config.budget;
    if (budget == NULL || chunk->size < GRPC_PREFIX_BYTES) {
        return false; /* not the first chunk of a message */
    }
    uint64_t bytes =
        (uint64_t)get_be32(chunk->data + 1) *
        (grpc_call_is_unary(l->call) ? UNARY_COPIES : STREAM_COPIES);
    int64_t stuck = (int64_t)s->local_queued,
            most = s->local_bytes + budget->bytes[MEMORY_SHARED_OUTPUT];
    return memory_request(budget, bytes,
                          -budget->bytes[MEMORY_READS] -
                              (stuck < most ? stuck : most)) == MEMORY_WAIT;
}

static bool grpc_local_wait(struct grpc_local *l)
{
    list_remove(&l->waiter.link);
    fair_queue_add(&l->server->waiting_locals, l->call->charge.owner,
                   &l->waiter, loop_now_ms(l->server->loop));
    return false;
}

/* A message of a stream is counted once, even if many streams share it, but
 * each client here converts it to a copy of up to six times the size. Returns
 * false if the message has to wait for time or memory. A call's first message
 * in a pass (`is_first`) never waits if it is small, so that lease renewals and
 * occasional events are not delayed. */
static bool grpc_local_may_copy(struct grpc_local *l,
                                const struct h2_chunk *chunk, bool is_first)
{
    struct grpc_server *s = l->server;
    size_t bytes = h2_chunk_bytes(chunk);
    bool is_small = bytes <= ADMIT_JSON_FREE_RESPONSE_BYTES;
    bool is_unary = grpc_call_is_unary(l->call);
    if (grpc_local_awaits_memory(l, chunk) ||
        (is_unary && l->delivered == 0 &&
         l->queued > ADMIT_HTTP_SMALL_RESPONSE_BYTES &&
         !grpc_local_find_memory(l->call))) {
        return grpc_local_wait(l);
    }
    if ((is_small && is_first) || is_unary) {
        return true;
    }
    /* Time is limited too, because some bytes are much slower to convert. */
    uint64_t now_ms = clock_rough_ms();
    if (s->copied_bytes == 0) {
        s->copies_end_ms = now_ms + ADMIT_JSON_PASS_RESPONSE_MS;
    }
    if (s->copied_bytes < ADMIT_JSON_PASS_RESPONSE_BYTES &&
        now_ms < s->copies_end_ms &&
        (is_small || grpc_local_find_memory(l->call))) {
        s->copied_bytes += bytes + ADMIT_JSON_RESPONSE_EXTRA_BYTES;
        return true;
    }
    return grpc_local_wait(l);
}

static void grpc_local_pass_responses(struct grpc_local *l)
{
    struct grpc_call *c = l->call;
    struct grpc_client_call *client = l->client;
    bool was_above = l->queued > l->low;
    uint64_t before = l->delivered;
    while (l->first && grpc_local_is_reading(l) &&
           grpc_local_may_copy(l, l->first, l->delivered == before)) {
        struct h2_chunk *chunk = l->first;
        l->first = chunk->next;
        l->last = l->first ? l->last : &l->first;
        l->queued -= h2_chunk_bytes(chunk);
        l->server->local_queued -= h2_chunk_bytes(chunk);
        l->delivered += h2_chunk_bytes(chunk);
        h2_chunk_uncount(chunk, &l->output);
        if (chunk->size) {
            grpc_client_data(&client->stream,
                             slice_of(chunk->data, chunk->size));
        }
        if (chunk->tail && chunk->tail->size) {
            grpc_client_data(&client->stream, bytes_slice(chunk->tail));
        }
        h2_chunk_free(chunk);
    }
    grpc_client_trim(client);
    grpc_local_report(l);
    if (l->is_watched && was_above && l->queued <= l->low &&
        grpc_call_alive(c)) {
        l->is_watched = false;
        c->resume(c);
    }
}

static void grpc_local_run(struct grpc_local *l)
{
    if (l->client->channel) {
        grpc_local_pass_requests(l);
        grpc_local_pass_responses(l);
    }
    if (l->text && l->first == NULL) {
        grpc_client_report(l->client, GRPC_ANSWERED, l->call->code, l->text);
    }
    if (l->client->channel == NULL) {
        grpc_local_close(l);
    }
}

/* Calls that get work in the meantime run in the next pass of the loop. */
void grpc_local_on_timer(void *server)
{
    struct grpc_server *s = server;
    struct list now;
    list_init(&now);
    /* Each pass begins with another tenant. */
    while (fair_queue_peek(&s->waiting_locals)) {
        fair_queue_end_turn(&s->waiting_locals);
        struct waiter *w =
            fair_queue_take(&s->waiting_locals, loop_now_ms(s->loop));
        list_append(&now, &w->link);
    }
    list_move_all(&now, &s->ready_locals);
    s->copied_bytes = 0;
    while (!list_empty(&now)) {
        struct list *it = now.next;
        list_remove(it);
        grpc_local_run(container_of(it, struct grpc_local, waiter.link));
    }
    if (list_empty(&s->ready_locals) &&
        fair_queue_is_idle(&s->waiting_locals)) {
        timer_stop(s->local_timer);
    } else if (list_empty(&s->ready_locals)) {
        timer_start(s->local_timer, s->copied_bytes ? 0 : ADMIT_MEMORY_RETRY_MS,
                    0);
    }
}

/* ---- all calls of a server ---- */

void grpc_local_finish_all(struct grpc_server *s, enum grpc_code code,
                           const char *text)
{
    list_each(it, next, &s->locals)
    {
        grpc_finish(container_of(it, struct grpc_local, link)->call, code,
                    text);
    }
}

void grpc_local_close_stalled(struct grpc_server *s)
{
    list_each(it, next, &s->locals)
    {
        struct grpc_local *l = container_of(it, struct grpc_local, link);
        l->output.is_held_back = grpc_local_is_reading(l);
        grpc_local_report(l);
        if (l->output.is_held_back) {
            l->output.stalled_ms = 0;
        } else if (slow_reader_must_close(s->config.budget, &l->output,
                                          l->delivered)) {
            struct slice client = grpc_call_metadata(l->call, GRPC_CLIENT_KEY);
            slow_reader_log(s->config.budget,
                            client.data ? (const char *)client.data : "",
                            l->output.bytes);
            grpc_local_close(l);
        }
    }
}

void grpc_local_close_all(struct grpc_server *s)
{
    while (!list_empty(&s->locals)) {
        grpc_local_close(container_of(s->locals.next, struct grpc_local, link));
    }
}
