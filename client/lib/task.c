/*
 * Calls, each a state machine on the handle's loop:
 *
 *   LOGIN -> CALL (one endpoint after the other) -> PAUSE -> CALL ... -> done
 *
 * A call tries the endpoints in turn until one can be reached, and starts
 * another round after a pause until its deadline. A request that may have
 * reached a server is retried only if it is a read. A call that is rejected
 * because its token is outdated starts again after a new login.
 */
#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "client.h"

enum { PAUSE_MS_MIN = 25, PAUSE_MS_MAX = 500, ATTEMPT_COUNT_MAX = 100 };
enum { OUTDATED_TOKENS_MAX = 10, OUTDATED_TOKEN_PAUSE_MS = 5 };
/* A request that a follower forwarded to a leader that then failed gets no
 * response. An idempotent call is retried after this time, which doubles with
 * each attempt, because the servers may be slow. */
enum { IDEMPOTENT_MS = 2000, CLEANUP_MS = 500, DOUBLINGS_MAX = 6 };

enum state { LOGIN, CALL, PAUSE, FAILED, COMPOSITE, DONE };

struct cofre_task {
    struct list link; /* in the client's `tasks` */
    struct cofre *client;
    struct client_method method;
    uint8_t *request;
    size_t request_size;
    enum state state;
    struct timer *timer; /* NULL until it is needed; see task_on_timer() */
    struct grpc_client_call *call;
    struct cofre_reply *reply;    /* NULL: no response yet */
    bool is_answered;             /* the stream has received a message */
    bool in_callback;             /* the stream's on_message or on_bytes runs */
    bool is_canceled_in_callback; /* cofre_cancel() is due after it */
    bool is_deadline_passed;      /* one last pass reads the sockets */
    uint64_t end_ns;              /* deadline, monotonic; 0: none */
    uint64_t sent_ns;             /* start of the current attempt */
    uint64_t pause_ms;
    uint64_t silence_ms;   /* see cofre_set_silence_limit() */
    size_t first_endpoint; /* index of the round's first endpoint */
    size_t tried_count;    /* endpoints of this round that did not execute it */
    size_t learner_refusals;  /* in this round */
    unsigned retry_count;     /* attempts that reached a server and failed */
    uint64_t outdated_tokens; /* tokens that servers rejected */
    uint64_t token_serial;
    int code;
    char *text;
    char *reason; /* why the previous attempt failed; NULL: unknown */
};

/* Writing the request takes several passes of the loop. */
static bool is_large(const struct cofre_task *t)
{
    return t->request_size > NET_FLUSH_BYTES;
}

static bool is_stream(const struct cofre_task *t)
{
    return t->method.on_message || t->method.on_bytes;
}

static void task_free(struct cofre_task *t)
{
    t->client->large_count -= is_large(t);
    list_remove(&t->link);
    timer_free(t->timer);
    cofre_reply_free(t->reply);
    if (t->method.is_login) {
        explicit_bzero(t->request, t->request_size); /* the password */
    }
    free(t->request);
    free(t->text);
    free(t->reason);
    free(t);
}

static void task_set_result(struct cofre_task *t, int code, const char *text)
{
    char *fresh = mem_strdup(text ? text : "");
    free(t->text);
    t->text = fresh;
    t->code = code;
}

static void task_finish(struct cofre_task *t)
{
    struct cofre *c = t->client;
    struct cofre_result result = {.code = t->code, .text = t->text};
    t->state = DONE;
    list_remove(&t->link);
    if (t->code == COFRE_OK && t->reply) {
        result.reply = t->reply;
    }
    client_enter(c); /* also from a timer: no callback may run the loop */
    t->method.on_done(t->method.ctx, &result);
    client_leave(c);
    task_free(t);
}

void client_end(struct cofre_task *t, int code, const char *text,
                struct cofre_reply *reply)
{
    task_set_result(t, code, text);
    t->reply = cofre_reply_keep(reply);
    task_finish(t);
}

static void task_on_timer(void *ctx);

static void task_start_timer(struct cofre_task *t, enum state state,
                             uint64_t ms)
{
    t->state = state;
    if (!t->timer) {
        t->timer = timer_new(t->client->loop, task_on_timer, t);
    }
    uv_update_time(loop_uv(t->client->loop));
    timer_start(t->timer, ms, 0);
}

/* Fails the task in the loop's next pass: on_done must not run inside
 * client_start(), nor while c->tasks is traversed. */
static void task_fail_deferred(struct cofre_task *t, int code, const char *text)
{
    task_set_result(t, code, text);
    task_start_timer(t, FAILED, 0);
}

/* Milliseconds until the deadline, rounded up; UINT64_MAX: no deadline. */
static uint64_t task_left_ms(const struct cofre_task *t)
{
    if (t->end_ns == 0) {
        return UINT64_MAX;
    }
    uint64_t now = loop_now_ns(t->client->loop);
    return now >= t->end_ns ? 0 : (t->end_ns - now + 999999) / 1000000;
}

/* Starts the timer of an attempt, if its time is limited. */
static void task_limit_attempt(struct cofre_task *t)
{
    uint64_t ms = task_left_ms(t);
    if (t->method.is_idempotent || t->silence_ms) {
        unsigned doublings =
            t->retry_count < DOUBLINGS_MAX ? t->retry_count : DOUBLINGS_MAX;
        uint64_t limit = t->method.is_cleanup ? CLEANUP_MS : IDEMPOTENT_MS;
        limit = (t->silence_ms ? t->silence_ms : limit) << doublings;
        ms = ms < limit ? ms : limit;
    }
    if (ms != UINT64_MAX) {
        task_start_timer(t, CALL, ms);
    }
}

/* Index of the endpoint of the current attempt. */
static size_t task_endpoint(const struct cofre_task *t)
{
    return t->method.endpoint ? t->method.endpoint - 1
                              : (t->first_endpoint + t->tried_count) %
                                    t->client->endpoint_count;
}

/* Makes new calls try this endpoint first. */
static void task_prefer_endpoint(const struct cofre_task *t, size_t index)
{
    if (!t->method.endpoint) {
        t->client->current = index % t->client->endpoint_count;
    }
}

static void task_report_failure(struct cofre_task *t, bool connected, int code,
                                const char *text)
{
    struct cofre *c = t->client;
    if (!c->on_failed || is_stream(t) || t->method.is_silent) {
        return;
    }
    struct cofre_failure f = {
        .target = c->endpoints[c->current].text,
        .method = t->method.path,
        .code = code,
        .text = text,
        .attempt = t->retry_count,
        .connected = connected,
    };
    c->on_failed(c->ctx, &f);
}

static void task_time_out(struct cofre_task *t, bool connected)
{
    static const char late[] = "context deadline exceeded";
    char *report = connected || !t->text
                       ? mem_strdup(late)
                       : client_balancer_error(t->text, t->reason);
    task_report_failure(t, connected, COFRE_DEADLINE_EXCEEDED, report);
    free(report);
    if (connected) { /* The member may be frozen or cut off from the others. */
        task_prefer_endpoint(t, task_endpoint(t) + 1);
    }
    char *text = t->reason && !t->client->imitates_etcd
                     ? mem_printf("%s: %s", late, t->reason)
                     : mem_strdup(late);
    task_set_result(t, COFRE_DEADLINE_EXCEEDED, text);
    free(text);
    task_finish(t);
}

/* Tries all endpoints again after a pause, which doubles with each round. */
static void task_start_next_round(struct cofre_task *t, uint64_t left)
{
    uint64_t ms = t->pause_ms < left ? t->pause_ms : left;
    t->pause_ms =
        t->pause_ms * 2 > PAUSE_MS_MAX ? PAUSE_MS_MAX : t->pause_ms * 2;
    t->tried_count = 0;
    t->learner_refusals = 0;
    task_start_timer(t, PAUSE, ms);
}

/* True if the server rejected the token; the call then starts again. */
static bool task_retry_with_new_token(struct cofre_task *t)
{
    struct cofre *c = t->client;
    if (t->is_answered || t->method.is_login ||
        t->outdated_tokens == OUTDATED_TOKENS_MAX ||
        !client_is_auth_outdated(c, t->text)) {
        return false;
    }
    /* If the serials differ, another call has already replaced the token. */
    if (t->token_serial == c->token_serial) {
        client_drop_token(c);
    }
    /* While users and roles are being changed, a new token may be outdated
     * immediately, so the pauses grow. */
    task_start_timer(t, LOGIN, t->outdated_tokens++ * OUTDATED_TOKEN_PAUSE_MS);
    return true;
}

/* Handles the status of a call that reached a server. */
static void task_on_reached_end(struct cofre_task *t)
{
    struct cofre *c = t->client;
    uint64_t left = task_left_ms(t);
    if (t->code == COFRE_OK) {
        task_finish(t);
        return;
    }
    if (t->code == COFRE_DEADLINE_EXCEEDED && left <= 1) {
        task_time_out(t, true);
        return;
    }
    task_report_failure(t, true, t->code, t->text);
    bool is_idempotent =
        t->method.is_idempotent || (t->silence_ms && !is_stream(t));
    bool may_repeat = is_idempotent || client_is_read(t->method.path);
    bool is_transient = t->code == COFRE_UNAVAILABLE ||
                        (is_idempotent && t->code == COFRE_DEADLINE_EXCEEDED);
    if (!is_transient || !may_repeat || ++t->retry_count >= ATTEMPT_COUNT_MAX) {
        if (!task_retry_with_new_token(t)) {
            task_finish(t);
        }
        return;
    }
    task_prefer_endpoint(t, c->current + 1);
    if (left == 0) {
        task_time_out(t, true);
    } else {
        task_start_next_round(t, left);
    }
}

static void task_on_attempt_end(struct cofre_task *t, enum grpc_end end,
                                int code, const char *text)
{
    struct cofre *c = t->client;
    t->call = NULL;
    if (t->timer) {
        timer_stop(t->timer);
    }
    if (code == COFRE_OK && !is_stream(t) &&
        (!t->reply || !t->reply->message)) {
        code = COFRE_INTERNAL;
        text = t->reply ? "cannot decode the response"
                        : "the call ended without a response";
    }
    if (code == COFRE_CANCELED && task_left_ms(t) <= 1) {
        /* The server has the deadline from grpc-timeout, and has canceled the
         * stream just before our timer. */
        code = COFRE_DEADLINE_EXCEEDED;
        text = "context deadline exceeded";
    }
    task_set_result(t, code, text);
    if (!client_may_try_next(c, end, t->text, &t->learner_refusals)) {
        task_prefer_endpoint(t, task_endpoint(t));
        task_on_reached_end(t);
    } else if (client_is_hopeless(c)) {
        task_report_failure(t, false, COFRE_UNAVAILABLE, t->reason);
        task_set_result(t, COFRE_UNAVAILABLE, t->reason);
        task_finish(t);
    } else if (++t->tried_count < c->endpoint_count) {
        task_start_timer(t, PAUSE, 0);
    } else if (task_left_ms(t) == 0) {
        task_time_out(t, false);
    } else {
        task_start_next_round(t, task_left_ms(t));
    }
}

/* Returns false if the stream must end with *ret_code. */
static bool task_decode_stream_message(struct cofre_task *t,
                                       struct slice message, int *ret_code)
{
    const struct client_method *method = &t->method;
    if (method->on_bytes) {
        return method->on_bytes(
            method->message_ctx,
            (struct cofre_bytes){message.data, message.size});
    }
    struct arena arena;
    arena_init(&arena);
    ProtobufCAllocator allocator = grpc_arena_allocator(&arena);
    ProtobufCMessage *m = protobuf_c_message_unpack(method->answer, &allocator,
                                                    message.size, message.data);
    bool goes_on = m && method->on_message(method->message_ctx, m);
    arena_release(&arena);
    *ret_code = m ? COFRE_OK : COFRE_INTERNAL;
    return goes_on;
}

static void task_take_stream_message(struct cofre_task *t, struct slice message)
{
    int code = COFRE_OK;
    t->is_answered = true;
    t->in_callback = true;
    bool goes_on = task_decode_stream_message(t, message, &code);
    t->in_callback = false;
    if (t->is_canceled_in_callback) {
        cofre_cancel(t);
    } else if (!goes_on) {
        grpc_client_cancel(t->call);
        t->call = NULL;
        task_fail_deferred(t, code, code ? "cannot decode a response" : "");
    } else if (t->silence_ms) {
        t->is_deadline_passed = false;
        task_limit_attempt(t);
    }
}

static void task_take_message(void *ctx, struct slice message)
{
    struct cofre_task *t = ctx;
    struct cofre *c = t->client;
    client_enter(c);
    if (is_stream(t)) {
        task_take_stream_message(t, message);
    } else if (!t->reply) { /* a unary call has one response: ignore others */
        t->reply = client_reply_new(t->method.answer, message);
        t->reply->sent_ns = t->sent_ns;
    }
    client_leave(c);
}

static void task_take_status(void *ctx, enum grpc_code code, const char *text)
{
    struct cofre_task *t = ctx;
    struct cofre *c = t->client;
    enum grpc_end end = grpc_client_ended_as(t->call);
    client_enter(c);
    free(t->reason);
    client_note_end(c, task_endpoint(t), end, (int)code, text);
    t->reason = c->cause ? mem_strdup(c->cause) : NULL;
    task_on_attempt_end(t, end, (int)code, text);
    client_leave(c);
}

struct cofre_task *client_idempotent(struct cofre_task *t)
{
    if (t) {
        t->method.is_idempotent = true;
        if (t->state == CALL) {
            task_limit_attempt(t);
        }
    }
    return t;
}

/* Sends the request to one endpoint. The task has its own deadline timer,
 * because that of the grpc module does not check for a response that has
 * already arrived. */
static void task_start_attempt(struct cofre_task *t)
{
    static const struct grpc_client_handler handler = {
        .on_message = task_take_message,
        .on_status = task_take_status,
    };
    struct cofre *c = t->client;
    const char *metadata[CLIENT_METADATA_COUNT];
    char timeout[24];
    uint64_t left = task_left_ms(t);
    if (t->tried_count == 0) {
        t->first_endpoint = c->current;
    }
    if (left == 0) {
        task_time_out(t, false);
        return;
    }
    size_t n = client_metadata(c, is_stream(t), metadata);
    if (left != UINT64_MAX) {
        bool is_long = left > 99999999; /* gRPC allows eight digits */
        snprintf(timeout, sizeof timeout, "%llu%c",
                 (unsigned long long)(is_long ? left / 1000 : left),
                 is_long ? 'S' : 'm');
        metadata[n++] = "grpc-timeout";
        metadata[n++] = timeout;
        metadata[n] = NULL;
    }
    task_limit_attempt(t);
    cofre_reply_free(t->reply);
    t->reply = NULL;
    t->state = CALL;
    t->is_deadline_passed = false;
    t->token_serial = c->token_serial;
    t->sent_ns = loop_now_ns(c->loop);
    t->call = grpc_client_start(client_channel(c, task_endpoint(t)),
                                t->method.path, metadata, 0, &handler, t);
    grpc_client_send_bytes(t->call, slice_of(t->request, t->request_size));
    if (!t->method.stays_open) {
        grpc_client_half_close(t->call);
    }
}

/* Starts the first attempt. The client has a token, or needs none. */
static void task_begin(struct cofre_task *t)
{
    uint64_t ms = t->method.timeout_ms;
    if (!t->method.path) {
        task_fail_deferred(t, COFRE_OK, "");
        return;
    }
    t->end_ns = ms ? loop_now_ns(t->client->loop) + ms * 1000000 : 0;
    t->pause_ms = PAUSE_MS_MIN;
    t->tried_count = 0;
    t->learner_refusals = 0;
    t->retry_count = 0;
    task_start_attempt(t);
}

static void task_log_in(struct cofre_task *t)
{
    t->state = LOGIN;
    if (t->method.is_login || !client_login_begin(t->client)) {
        task_begin(t);
    }
}

void client_login_ended(struct cofre *c, int code, const char *text)
{
    list_each(it, safe, &c->tasks)
    {
        struct cofre_task *t = container_of(it, struct cofre_task, link);
        if (t->state == LOGIN && !t->method.is_login && code == COFRE_OK) {
            task_begin(t);
        } else if (t->state == LOGIN && !t->method.is_login) {
            task_fail_deferred(t, code, text);
        }
    }
}

/* If the attempt has lasted longer than connecting may, its server has the
 * request, and the reason of an earlier attempt is not that of the timeout. */
static void task_forget_old_reason(struct cofre_task *t)
{
    uint64_t ms = (loop_now_ns(t->client->loop) - t->sent_ns) / 1000000;
    if (ms > t->client->dial_timeout_ms) {
        free(t->reason);
        t->reason = NULL;
        client_note_silence(t->client, task_endpoint(t));
    }
}

/* An attempt that is still connecting at the deadline has no result, so the
 * failure of the previous one is reported. */
static void task_abandon_attempt(struct cofre_task *t)
{
    bool is_connecting = !grpc_client_is_open(t->call);
    grpc_client_cancel(t->call);
    t->call = NULL;
    task_forget_old_reason(t);
    if (is_connecting && t->reason && task_left_ms(t) <= 1) {
        task_prefer_endpoint(t, task_endpoint(t) + 1);
        task_time_out(t, false);
    } else {
        task_on_attempt_end(t, GRPC_ANSWERED, COFRE_DEADLINE_EXCEEDED,
                            "context deadline exceeded");
    }
}

static void task_on_timer(void *ctx)
{
    struct cofre_task *t = ctx;
    t->client->is_due = true;
    switch (t->state) {
    case LOGIN:
        task_log_in(t);
        break;
    case PAUSE:
        task_start_attempt(t);
        break;
    case CALL:
        /* After a long callback libuv runs expired timers before it reads the
         * sockets. The response may have arrived in time, so the call times out
         * only after another pass. */
        if (!t->is_deadline_passed) {
            t->is_deadline_passed = true;
            timer_start(t->timer, 1, 0);
            break;
        }
        task_abandon_attempt(t);
        break;
    case FAILED:
        task_finish(t);
        break;
    case COMPOSITE:
    case DONE:
        break;
    }
}

struct cofre_task *client_start(struct cofre *c, const struct client_method *m,
                                const ProtobufCMessage *request)
{
    if (m->on_done == client_on_waited ? client_refuses_to_wait(c)
                                       : client_is_forked(c)) {
        return NULL;
    }
    struct cofre_task *t = mem_zalloc(sizeof *t);
    t->client = c;
    t->method = *m;
    t->silence_ms = c->silence_ms;
    list_append(&c->tasks, &t->link);
    client_wake(c);
    if (m->on_cancel) {
        t->state = COMPOSITE;
        return t;
    }
    t->request_size =
        request ? protobuf_c_message_get_packed_size(request) : m->request.size;
    if (t->request_size > c->request_bytes_max && !is_stream(t)) {
        char text[128];
        snprintf(text, sizeof text,
                 "trying to send message larger than max (%zu vs. %zu)",
                 t->request_size, c->request_bytes_max);
        t->request_size = 0;
        task_fail_deferred(t, COFRE_RESOURCE_EXHAUSTED, text);
        return t;
    }
    c->large_count += is_large(t);
    if (t->request_size > 0) {
        t->request = mem_alloc(t->request_size);
    }
    if (request) {
        protobuf_c_message_pack(request, t->request);
    } else if (t->request_size > 0) {
        memcpy(t->request, m->request.data, t->request_size);
    }
    t->method.request = (struct cofre_bytes){0}; /* the caller's memory */
    task_log_in(t);
    return t;
}

void cofre_cancel(struct cofre_task *t)
{
    if (!t || t->state == DONE || client_is_forked(t->client)) {
        return;
    }
    if (t->in_callback) {
        t->is_canceled_in_callback = true;
        return;
    }
    client_wake(t->client);
    if (t->method.on_cancel) {
        t->method.on_cancel(t->method.part);
    }
    if (t->call) {
        grpc_client_cancel(t->call);
    }
    task_free(t);
}

void client_cancel_all(struct cofre *c, bool except_cleanups)
{
    struct list cleanups;
    list_init(&cleanups);
    /* Oldest first: a composite task is older than the calls it has made, and
     * canceling it cancels them. */
    while (!list_empty(&c->tasks)) {
        struct cofre_task *t =
            container_of(c->tasks.next, struct cofre_task, link);
        if (except_cleanups && (t->method.is_cleanup || t->method.is_login)) {
            list_remove(&t->link);
            list_append(&cleanups, &t->link);
        } else {
            cofre_cancel(t);
        }
    }
    while (!list_empty(&cleanups)) {
        struct list *it = cleanups.next;
        list_remove(it);
        list_append(&c->tasks, it);
    }
}
