/* Single calls that must succeed, and volleys of calls. */
#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "greedy.h"

enum { TICK_MS = 20, PATIENCE_TICKS = 2000 / TICK_MS };

struct user root, greedy;
static _Thread_local struct buf last_response = BUF_INIT(SIZE_MAX);

struct proto_field field_of(struct slice message, uint32_t number)
{
    struct proto_field f, found = {0};
    while (proto_next(&message, &f) > 0) {
        found = f.number == number ? f : found;
    }
    return found;
}

uint64_t revision_of(struct slice response)
{
    return field_of(field_of(response, 1).bytes, RESPONSE_HEADER_REVISION)
        .value;
}

const struct url *user_url(const struct user *u)
{
    return u->uses_tls ? &node_tls_url : &nodes[u->node].url;
}

static struct grpc_channel *channel_to_node(const struct user *u)
{
    static struct tls *tls; /* only the greedy tenant's thread uses it */
    struct buf why = BUF_INIT(1000);
    struct grpc_channel *ch =
        grpc_channel_new(u->loop, &user_url(u)->address, DEADLINE_MS);
    if (u->uses_tls) {
        if (!tls &&
            tls_new(&(struct tls_config){.skips_verify = true}, &tls, &why)) {
            greedy_fail("cannot set up TLS: %s", buf_text(&why));
        }
        grpc_channel_use_tls(ch, tls);
    }
    return ch;
}

struct question {
    struct user *user;
    const char *path;
    bool must_repeat;
};

bool is_leader_change(const char *why)
{
    return node_count > 1 && why && strstr(why, "etcdserver: leader changed");
}

static void question_ended(void *ctx, enum grpc_code code, const char *why)
{
    struct question *q = ctx;
    q->must_repeat = is_leader_change(why);
    if (code != GRPC_OK && !q->must_repeat &&
        !(code == GRPC_RESOURCE_EXHAUSTED && q->user->may_be_refused)) {
        greedy_fail("%s of the user %s failed with %s: %s", q->path,
                    q->user->name, grpc_code_name(code), why);
    }
    loop_stop(q->user->loop);
}

void user_stream(struct user *u, const char *path, struct buf *request,
                 void (*on_message)(void *ctx, struct slice message))
{
    const struct grpc_client_handler handler = {on_message, question_ended};
    const char *metadata[] = {"token", u->token, NULL};
    struct question q = {u, path};
    do {
        struct grpc_client_call *c =
            grpc_client_start(u->channel, path, *u->token ? metadata : NULL,
                              DEADLINE_MS, &handler, &q);
        grpc_client_send_bytes(c, buf_slice(request));
        grpc_client_half_close(c);
        loop_run(u->loop);
    } while (q.must_repeat);
    buf_release(request);
}

static void keep_response(void *ctx, struct slice message)
{
    last_response.size = 0;
    buf_append_slice(&last_response, message);
}

struct slice user_ask(struct user *u, const char *path, struct buf *request)
{
    user_stream(u, path, request, keep_response);
    return buf_slice(&last_response);
}

void user_log_in(struct user *u, struct loop *l, size_t node, const char *name)
{
    struct buf b = BUF_INIT(SIZE_MAX);
    *u = (struct user){.loop = l, .name = name, .node = node};
    u->channel = channel_to_node(u);
    proto_add_bytes(&b, AUTHENTICATE_REQUEST_NAME, slice_str(name));
    proto_add_bytes(&b, AUTHENTICATE_REQUEST_PASSWORD, slice_str(name));
    struct slice response = user_ask(u, "/etcdserverpb.Auth/Authenticate", &b);
    struct slice token = field_of(response, AUTHENTICATE_RESPONSE_TOKEN).bytes;
    snprintf(u->token, sizeof u->token, "%.*s", (int)token.size,
             (const char *)token.data);
}

/* ---- volleys ---- */

static void volley_on_message(void *ctx, struct slice message)
{
    struct volley *v = ctx;
    if (v->watch_count) {
        v->answered++;
        v->succeeded += field_of(message, WATCH_RESPONSE_EVENTS).number != 0;
    }
}

static void volley_send(struct volley *v);

static void volley_on_status(void *ctx, enum grpc_code code, const char *why)
{
    struct volley *v = ctx;
    if (!v->timer) {
        return; /* volley_finish() is closing the connections */
    }
    if (code == GRPC_OK && v->is_denied) {
        greedy_fail("%s succeeded without permission", v->path);
    }
    if ((code == GRPC_PERMISSION_DENIED && !v->is_denied) ||
        code == GRPC_UNAUTHENTICATED || code == GRPC_INTERNAL ||
        code == GRPC_UNIMPLEMENTED ||
        strcmp(why ? why : "", PROTO_TOO_MANY_OPS_TEXT) == 0) {
        greedy_fail("%s was not accepted as valid: %s", v->path, why);
    }
    if (code != GRPC_OK && v->ended == v->succeeded) {
        printf("    first error of %s: %.110s\n", v->path, why);
    }
    v->ended++;
    v->answered += code != GRPC_DEADLINE_EXCEEDED;
    v->succeeded += code == GRPC_OK;
    volley_send(v);
}

static void volley_send(struct volley *v)
{
    static const struct grpc_client_handler handler = {volley_on_message,
                                                       volley_on_status};
    const char *metadata[] = {"token", greedy.token, NULL};
    struct buf b = BUF_INIT(SIZE_MAX);
    while (v->sent < v->count && v->sent - v->ended < v->window) {
        uint64_t index = v->sent++, at = index % v->connection_count;
        uint64_t deadline_ms = v->reader == ABANDONS_CALLS && at > 0
                                   ? 1 + rng_below(&v->rng, 300)
                                   : DEADLINE_MS;
        struct grpc_client_call *c = grpc_client_start(
            v->channels[at], v->path, metadata, deadline_ms, &handler, v);
        for (uint64_t i = 0; i == 0 || i < v->watch_count; i++) {
            b.size = 0;
            struct rng same = v->options;
            v->encode(&b, v->is_uniform ? &same : &v->rng, index);
            grpc_client_send_bytes(c, buf_slice(&b));
        }
        if (!v->watch_count) {
            grpc_client_half_close(c);
        }
    }
    buf_release(&b);
}

static struct volley *awaited;

static void volley_tick(void *ctx)
{
    struct volley *v = ctx;
    for (uint64_t i = 1; i < v->connection_count; i++) {
        bool is_resting = v->reader == READS_SLOWLY && (v->ticks + i) % 16;
        grpc_channel_pause(v->channels[i],
                           is_resting || v->reader == READS_NOTHING);
    }
    bool is_late = ++v->ticks > PATIENCE_TICKS && v->answered && !v->is_patient;
    if (v == awaited && (v->ended == v->count || is_late)) {
        loop_stop(greedy.loop);
    }
}

void volley_start(struct volley *v, struct rng *r)
{
    struct buf empty = BUF_INIT(0);
    v->rng.state = v->options.state = rng_next(r);
    v->window = v->window ? v->window : v->count;
    v->connection_count += v->connection_count == 0;
    v->channels = mem_alloc(v->connection_count * sizeof *v->channels);
    for (uint64_t i = 0; i < v->connection_count; i++) {
        /* Only a channel that is connected can be paused. */
        struct user u = greedy;
        u.may_be_refused = true;
        v->channels[i] = u.channel = channel_to_node(&u);
        user_ask(&u, MAINTENANCE "Status", &empty);
    }
    v->timer = timer_new(greedy.loop, volley_tick, v);
    timer_start(v->timer, TICK_MS, TICK_MS);
    volley_tick(v);
    volley_send(v);
}

void volley_abandon(struct volley *v)
{
    timer_free(v->timer);
    v->timer = NULL;
    for (uint64_t i = 0; i < v->connection_count; i++) {
        grpc_channel_free(v->channels[i]);
    }
    free(v->channels);
}

uint64_t volley_finish(struct volley *v)
{
    awaited = v;
    loop_run(greedy.loop);
    awaited = NULL;
    volley_abandon(v);
    return v->succeeded;
}
