/*
 * The client's connections: connects when a call needs it, and opens the
 * waiting calls on the new connection.
 */
#include <stdio.h>
#include <stdlib.h>

#include "base/err.h"
#include "grpc/client.h"
#include "grpc/local.h"

static void grpc_link_retire(struct grpc_link *k)
{
    if (k->channel) {
        k->channel->link = NULL;
        k->channel = NULL;
    }
}

static void grpc_channel_fail_waiting(struct grpc_channel *ch, int err);

/* Closes a connection. If the server has not accepted it yet, the calls that
 * wait for it fail with `err`, because they have no stream that would end. */
static void grpc_link_close(struct grpc_link *k, bool is_graceful, int err)
{
    struct grpc_channel *waiting = k->greeting ? k->channel : NULL;
    grpc_link_retire(k);
    conn_close(k->conn, is_graceful);
    if (waiting) {
        grpc_channel_fail_waiting(waiting, err);
    }
}

/* ---- events ---- */

static void grpc_channel_on_output(void *ctx)
{
    struct grpc_link *k = ctx;
    conn_want_flush(k->conn);
}

static void grpc_channel_on_ping(void *ctx, bool is_ack)
{
}

static void grpc_channel_on_goaway(void *ctx, uint32_t code, struct slice debug)
{
    struct grpc_link *k = ctx;
    if (k->greeting) {
        k->is_rejected = true;
    } else {
        grpc_link_retire(k);
    }
}

static const struct h2_events events = {
    .on_header = grpc_client_header,
    .on_head = grpc_client_head,
    .on_data = grpc_client_data,
    .on_end = grpc_client_end,
    .on_close = grpc_client_close,
    .on_output = grpc_channel_on_output,
    .on_ping = grpc_channel_on_ping,
    .on_goaway = grpc_channel_on_goaway,
};

static void grpc_channel_open_waiting(struct grpc_channel *ch)
{
    list_each(it, safe, &ch->calls)
    {
        struct grpc_client_call *c =
            container_of(it, struct grpc_client_call, link);
        if (!c->is_open && ch->link) {
            grpc_client_open(c);
        }
    }
}

/* A connection counts as established only after the server has sent something,
 * which begins with its SETTINGS: the kernel also accepts connections for a
 * frozen process, and then the client must try the next endpoint. */
static void grpc_channel_on_data(void *ctx, struct slice data)
{
    struct grpc_link *k = ctx;
    grpc_keepalive_on_data(k);
    if (h2_conn_recv(k->h2, data) != 0 || k->is_rejected) {
        grpc_link_close(k, true, ERR_CLOSED);
    } else if (k->greeting) {
        timer_free(k->greeting);
        k->greeting = NULL;
        if (k->channel) {
            grpc_channel_open_waiting(k->channel);
        }
    }
}

static bool grpc_channel_on_flush(void *ctx, struct buf *out)
{
    struct grpc_link *k = ctx;
    if (h2_conn_send(k->h2, out, NET_FLUSH_BYTES)) {
        return true;
    }
    bool is_done = !k->channel && !h2_conn_stream_count(k->h2);
    if (is_done || h2_conn_is_over(k->h2)) {
        grpc_link_retire(k);
        conn_close(k->conn, true);
    }
    return false;
}

/* ---- connecting ---- */

static void grpc_channel_fail_waiting(struct grpc_channel *ch, int err)
{
    char text[400];
    if (err == ERR_TLS) {
        snprintf(text, sizeof text,
                 "connection error: desc = \"transport: authentication "
                 "handshake failed: %s\"",
                 net_tls_reason());
    } else {
        snprintf(text, sizeof text,
                 "connection error: desc = \"transport: Error while dialing: "
                 "dial tcp %s: %s\"",
                 ch->authority,
                 err == ERR_REFUSED ? "connect: connection refused"
                                    : err_text(err));
    }
    /* A handler may free the channel, so the waiting calls are moved out
     * first. */
    struct list failed;
    list_init(&failed);
    list_each(it, safe, &ch->calls)
    {
        struct grpc_client_call *c =
            container_of(it, struct grpc_client_call, link);
        if (!c->is_open) {
            list_remove(it);
            list_append(&failed, it);
        }
    }
    while (!list_empty(&failed)) {
        grpc_client_report(
            container_of(failed.next, struct grpc_client_call, link),
            GRPC_NEVER_SENT, GRPC_UNAVAILABLE, text);
    }
}

static void on_link_closed(void *ctx, int err)
{
    struct grpc_link *k = ctx;
    struct grpc_channel *ch = k->channel;
    bool was_greeted = k->greeting == NULL;
    timer_free(k->greeting);
    timer_free(k->probe);
    grpc_link_retire(k);
    h2_conn_free(k->h2); /* ends its calls, which calls on_status */
    free(k);
    if (ch && !was_greeted) {
        grpc_channel_fail_waiting(ch, err ? err : ERR_CLOSED);
    }
}

static const struct conn_handler handler = {.on_data = grpc_channel_on_data,
                                            .on_flush = grpc_channel_on_flush,
                                            .on_closed = on_link_closed};

/* Connected, but the server has sent nothing: a frozen process, or a full
 * backlog of connections. */
static void grpc_channel_on_silence(void *ctx)
{
    grpc_link_abort(ctx);
}

void grpc_link_abort(struct grpc_link *k)
{
    grpc_link_close(k, false, ERR_TIMEOUT);
}

static void grpc_channel_on_dialed(void *ctx, struct conn *conn, int err)
{
    struct grpc_channel *ch = ctx;
    ch->dial = NULL;
    if (!conn) {
        grpc_channel_fail_waiting(ch, err);
        return;
    }
    struct grpc_link *k = mem_zalloc(sizeof *k);
    k->channel = ch;
    k->conn = conn;
    struct h2_config config = {.is_client = true,
                               .concurrent_streams_max = UINT32_MAX,
                               .events = &events,
                               .ctx = k};
    k->h2 = h2_conn_new(&config);
    k->greeting = timer_new(ch->loop, grpc_channel_on_silence, k);
    timer_start(k->greeting, ch->dial_timeout_ms, 0);
    grpc_keepalive_begin(k, ch);
    conn_set_handler(conn, &handler, k);
    conn_want_flush(conn);
    ch->link = k;
}

void grpc_channel_connect(struct grpc_channel *ch)
{
    if (!ch->dial) {
        ch->dial =
            net_dial_tls(ch->loop, &ch->address, ch->tls, ch->dial_timeout_ms,
                         grpc_channel_on_dialed, ch);
    }
}

void grpc_channel_retire(struct grpc_channel *ch)
{
    if (ch->link) {
        conn_want_flush(ch->link->conn); /* closes it when no stream is left */
        grpc_link_retire(ch->link);
    }
}

/* ---- public functions ---- */

void grpc_channel_keepalive(struct grpc_channel *ch, uint64_t time_ms,
                            uint64_t timeout_ms)
{
    ch->keepalive_ms = time_ms;
    ch->keepalive_timeout_ms = timeout_ms;
}

struct grpc_channel *grpc_channel_new(struct loop *l,
                                      const struct net_address *address,
                                      uint64_t dial_timeout_ms)
{
    struct grpc_channel *ch = mem_zalloc(sizeof *ch);
    ch->loop = l;
    ch->address = *address;
    ch->dial_timeout_ms = dial_timeout_ms;
    list_init(&ch->calls);
    if (address->path[0]) {
        snprintf(ch->authority, sizeof ch->authority, "localhost");
    } else {
        endpoint_text(address, ch->authority, sizeof ch->authority);
    }
    return ch;
}

struct grpc_channel *grpc_channel_new_local(struct loop *l,
                                            struct grpc_server *server)
{
    struct grpc_channel *ch = mem_zalloc(sizeof *ch);
    ch->loop = l;
    ch->local = server;
    list_init(&ch->calls);
    return ch;
}

void grpc_channel_use_tls(struct grpc_channel *ch, struct tls *t)
{
    tls_unref(ch->tls);
    ch->tls = tls_ref(t);
}

void grpc_channel_pause(struct grpc_channel *ch, bool paused)
{
    if (ch->link) {
        conn_pause(ch->link->conn, paused);
    }
    ch->is_paused = paused;
    if (ch->local && !paused) {
        list_each(it, next, &ch->calls)
        {
            grpc_local_wake(
                container_of(it, struct grpc_client_call, link)->local);
        }
    }
}

void grpc_channel_free(struct grpc_channel *ch)
{
    if (!ch) {
        return;
    }
    net_dial_cancel(ch->dial);
    ch->dial = NULL;
    struct grpc_link *k = ch->link;
    if (k) {
        grpc_link_retire(k);
    }
    while (!list_empty(&ch->calls)) {
        grpc_client_report(
            container_of(ch->calls.next, struct grpc_client_call, link),
            GRPC_ANSWERED, GRPC_CANCELED,
            "grpc: the client connection is closing");
    }
    if (k) {
        conn_close(k->conn, false);
    }
    if (ch->state) {
        ch->state->release(ch->state);
    }
    tls_unref(ch->tls);
    free(ch);
}

void grpc_channel_limit_memory(struct grpc_channel *ch,
                               struct memory_budget *budget)
{
    ch->budget = budget;
}
