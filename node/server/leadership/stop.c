/*
 * The orderly stop: transfers the leadership, ends client connections, then
 * stops the loop; server_run() closes the rest.
 */
#include <signal.h>
#include <stdlib.h>

#include "base/log.h"
#include "base/mem.h"
#include "proto/proto.h"
#include "server/listeners/listen.h"
#include "stop.h"
#include "successor.h"

enum {
    TRANSFER_WAIT_MS = 2000,
    TRANSFER_POLL_MS = 10,
    HTTP_DRAIN_MS = 300,
    RESTART_DELAY_MS = 200,
};

struct stop {
    struct node *node;
    struct timer *timer;
    uint64_t until_ms;
    struct successors successors;
    uint64_t transferee; /* member id of the last attempt */
    uint64_t attempt_ms;
};

static void stop_wait_for_http(void *ctx)
{
    struct stop *s = ctx;
    struct node *n = s->node;
    if (!admin_is_busy(n->admin) || loop_now_ms(n->loop) >= s->until_ms) {
        timer_free(s->timer);
        free(s);
        loop_stop(n->loop);
    }
}

/* The gRPC connections have ended; wait until the HTTP clients have their
 * responses, too. */
static void stop_drained(void *ctx)
{
    struct node *n = ctx;
    struct stop *s = mem_zalloc(sizeof *s);
    s->node = n;
    s->until_ms = loop_now_ms(n->loop) + HTTP_DRAIN_MS;
    s->timer = timer_new(n->loop, stop_wait_for_http, s);
    timer_start(s->timer, 0, TRANSFER_POLL_MS);
}

void node_stop_clients(struct node *n)
{
    if (n->stopping) {
        return;
    }
    n->stopping = true;
    node_unlisten(n);
    replica_stop(n->replica);
    grpc_server_stop(n->grpc, GRPC_UNAVAILABLE, PROTO_STOPPED_TEXT,
                     stop_drained, n);
}

static bool stop_is_connected(void *ctx, uint64_t id)
{
    const struct node *n = ctx;
    return peer_is_active(n->peers, id);
}

/* Requests a transfer to the next candidate. False: none is left. */
static bool stop_transfer_next(struct stop *s)
{
    struct node *n = s->node;
    struct raft_progress all[MEMBERS_MAX];
    uint32_t count =
        raft_get_progress(replica_raft(n->replica), all, MEMBERS_MAX);
    uint64_t to = successor_next(&s->successors, all, count);
    if (to) {
        log_info("leadership transfer starting",
                 LOG_ID("local-member-id", n->id),
                 LOG_ID("current-leader-member-id", n->id),
                 LOG_ID("transferee-member-id", to));
        replica_transfer(n->replica, to);
        s->transferee = to;
        s->attempt_ms = loop_now_ms(n->loop);
    }
    return to != 0;
}

/* The transferee has disconnected, or has not become leader within half an
 * election timeout. */
static bool stop_transfer_has_failed(const struct stop *s)
{
    const struct node *n = s->node;
    return !peer_is_active(n->peers, s->transferee) ||
           loop_now_ms(n->loop) - s->attempt_ms >=
               n->config->election_timeout_ms / 2;
}

static void stop_end_transfer(struct stop *s, uint64_t new_leader)
{
    struct node *n = s->node;
    if (new_leader) {
        log_info("leadership transfer finished",
                 LOG_ID("local-member-id", n->id),
                 LOG_ID("old-leader-member-id", n->id),
                 LOG_ID("new-leader-member-id", new_leader));
    } else {
        log_warn("leadership transfer failed",
                 LOG_ID("local-member-id", n->id));
    }
    timer_free(s->timer);
    free(s);
    node_stop_clients(n);
}

static void stop_wait_for_transfer(void *ctx)
{
    struct stop *s = ctx;
    struct node *n = s->node;
    const struct raft_status *now = replica_status(n->replica);
    if (now->role != RAFT_LEADER && now->leader != 0) {
        stop_end_transfer(s, now->leader);
    } else if (loop_now_ms(n->loop) >= s->until_ms) {
        stop_end_transfer(s, 0);
    } else if (now->role == RAFT_LEADER && stop_transfer_has_failed(s)) {
        stop_transfer_next(s);
    }
}

void node_stop(struct node *n)
{
    const struct config *c = n->config;
    log_info("closing etcd server", LOG_STR("name", c->name),
             LOG_STR("data-dir", c->data_dir));
    struct stop *s = mem_zalloc(sizeof *s);
    s->node = n;
    health_resign(replica_health(n->replica));
    s->successors = (struct successors){
        .self = n->id,
        .preferred = health_status(replica_health(n->replica))->successor,
        .is_connected = stop_is_connected,
        .ctx = n};
    if (replica_status(n->replica)->role != RAFT_LEADER ||
        !stop_transfer_next(s)) {
        log_info("skipped leadership transfer; local server is not leader or "
                 "has no eligible transferee",
                 LOG_ID("local-member-id", n->id));
        free(s);
        node_stop_clients(n);
        return;
    }
    s->until_ms = loop_now_ms(n->loop) + TRANSFER_WAIT_MS;
    s->timer = timer_new(n->loop, stop_wait_for_transfer, s);
    timer_start(s->timer, TRANSFER_POLL_MS, TRANSFER_POLL_MS);
}

void node_terminate(struct node *n, int signal_number)
{
    if (n->signal) {
        return;
    }
    /* Also a member that stops in order to restart must exit. */
    n->signal = signal_number;
    if (!n->is_started) {
        loop_stop(n->loop);
    } else if (!n->stopping && !n->restarts) {
        log_info("received signal; shutting down",
                 LOG_STR("signal",
                         n->signal == SIGTERM ? "terminated" : "interrupt"));
        node_stop(n);
    }
}

static void stop_on_signal(void *ctx)
{
    node_terminate(ctx, loop_caught_signal());
}

void node_signals_start(struct node *n)
{
    loop_catch_signals(waker_new(n->loop, stop_on_signal, n));
}

static void stop_loop(void *ctx)
{
    struct node *n = ctx;
    loop_stop(n->loop);
}

void node_restart_soon(struct node *n)
{
    n->restarts = true;
    timer_start(timer_new(n->loop, stop_loop, n), RESTART_DELAY_MS, 0);
}
