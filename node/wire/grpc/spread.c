/* Distributes a server's connections to I/O threads, and stops these threads.
 * A front is the part of the server on one of them; see relay.h. */
#include <stdlib.h>

#include "grpc/relay.h"

static void grpc_spread_take_requests(void *ctx)
{
    struct grpc_relay *r = ctx;
    struct mail *l = mailbox_take(&r->requests);
    while (l) {
        struct relay_batch *b = (struct relay_batch *)l;
        l = l->next;
        grpc_back_take(b);
    }
}

static void grpc_spread_wake(void *ctx)
{
    waker_wake(((struct grpc_relay *)ctx)->waker);
}

static void grpc_spread_post_answers(struct pass_hook *h)
{
    struct grpc_relay *r = container_of(h, struct grpc_relay, hook);
    grpc_back_end_calls(r);
    for (uint32_t i = 0; i < r->count; i++) {
        struct grpc_front *f = &r->fronts[i];
        if (f->replies) {
            struct relay_batch *b = f->replies;
            f->replies = NULL;
            mailbox_post(&f->answers, &b->mail);
        }
    }
}

/* ---- connections ---- */

static void grpc_spread_on_arrived(void *ctx, struct conn *c)
{
    const struct grpc_front *f = ctx;
    grpc_server_accept(f->server, c);
}

static uint32_t grpc_spread_conn_count(const struct grpc_front *f)
{
    return f->accepted_count - f->closed_by_front_count;
}

void grpc_spread_accept(struct grpc_server *s, struct conn *c)
{
    struct grpc_relay *r = s->relay;
    struct grpc_front *least = &r->fronts[0];
    for (uint32_t i = 1; i < r->count; i++) {
        if (grpc_spread_conn_count(&r->fronts[i]) <
            grpc_spread_conn_count(least)) {
            least = &r->fronts[i];
        }
    }
    least->accepted_count++;
    conn_move(c, least->loop, grpc_spread_on_arrived, least);
}

void grpc_spread_add_stats(const struct grpc_server *s,
                           struct grpc_server_stats *to)
{
    for (uint32_t i = 0; s->relay && i < s->relay->count; i++) {
        const struct grpc_front *f = &s->relay->fronts[i];
        to->connection_count += grpc_spread_conn_count(f);
        to->closed_count += f->closed_by_front_count;
    }
}

/* ---- stop ---- */

static void grpc_spread_on_front_drained(void *ctx)
{
    struct grpc_front *f = ctx;
    f->is_drained = true;
    f->has_state_changed = true;
}

static void grpc_spread_stop_front(void *ctx)
{
    struct grpc_front *f = ctx;
    const struct grpc_relay *r = f->owner->relay;
    grpc_server_stop(f->server, r->stop_code, r->stop_text,
                     grpc_spread_on_front_drained, f);
}

void grpc_spread_stop(struct grpc_server *s, enum grpc_code code,
                      const char *text)
{
    struct grpc_relay *r = s->relay;
    r->undrained = r->count;
    r->stop_code = code;
    r->stop_text = text;
    for (uint32_t i = 0; i < r->count; i++) {
        loop_call(r->fronts[i].loop, grpc_spread_stop_front, &r->fronts[i]);
    }
}

static void grpc_spread_stop_loop(void *ctx)
{
    loop_stop(ctx);
}

/* Runs the remaining work of both threads on this one, until no call of the
 * front waits for the other side. */
static void grpc_spread_run_remaining(struct grpc_relay *r,
                                      struct grpc_front *f)
{
    while (f->out || f->replies || f->answers.first || r->ending) {
        if (f->out) {
            struct relay_batch *b = f->out;
            f->out = NULL;
            grpc_back_take(b);
        }
        grpc_spread_post_answers(&r->hook);
        grpc_front_take(f);
        grpc_jobs_end(f);
    }
}

/* Closes the connections of a front whose thread has exited. */
static void grpc_spread_close_front(struct grpc_relay *r, struct grpc_front *f)
{
    f->server->is_stopping = true;
    f->server->is_pinned = true;
    grpc_server_free(f->server);
    grpc_spread_run_remaining(r, f);
    waker_free(f->waker);
    timer_free(f->jobs_timer);
    mailbox_release(&f->answers);
    loop_free(f->loop);
    f->loop = NULL;
    f->server->is_pinned = false;
    grpc_server_release_if_unused(f->server);
}

/* A front is released when its last call is freed, which may be long after its
 * connections are closed. */
void grpc_front_release(struct grpc_front *f)
{
    struct grpc_relay *r = f->relay;
    free(f->methods);
    if (--r->unreleased == 0) {
        free(r->fronts);
        free(r);
    }
}

void grpc_spread_free(struct grpc_server *s)
{
    struct grpc_relay *r = s->relay;
    if (r == NULL) {
        return;
    }
    uint32_t count = r->count;
    for (uint32_t i = 0; i < count; i++) {
        loop_call(r->fronts[i].loop, grpc_spread_stop_loop, r->fronts[i].loop);
        pthread_join(r->fronts[i].thread, NULL);
    }
    grpc_spread_take_requests(r);
    list_remove(&r->hook.link);
    waker_free(r->waker);
    mailbox_release(&r->requests);
    for (uint32_t i = 0; i < count; i++) {
        grpc_spread_close_front(r, &r->fronts[i]);
    }
    s->relay = NULL;
}

/* ---- start ---- */

int grpc_server_spread(struct grpc_server *s, uint32_t threads)
{
    struct grpc_relay *r = mem_zalloc(sizeof *r);
    r->fronts = mem_zalloc(threads * sizeof *r->fronts);
    r->waker = waker_new(s->loop, grpc_spread_take_requests, r);
    mailbox_init(&r->requests, grpc_spread_wake, r);
    r->hook.run = grpc_spread_post_answers;
    loop_add_hook(s->loop, &r->hook);
    s->relay = r;
    for (uint32_t i = 0; i < threads; i++) {
        r->fronts[i].relay = r;
        int err = grpc_front_start(&r->fronts[i], s, threads);
        if (err) {
            return err;
        }
        r->count++;
        r->unreleased++;
    }
    return 0;
}
