/* Merges the clients' lease keep-alives, for streams.c. */
#include "keeper.h"

#include <stdlib.h>

#include "base/list.h"
#include "base/table.h"
#include "proto/proto.h"

static const char path[] = RPC_PATH(Lease, LeaseKeepAlive);

struct keeper {
    struct keeper_config config;
    struct list shared;
    struct keeper_stats stats;
};

/* A stream to a member, for all clients with the same credentials. */
struct shared_stream {
    struct keeper *keeper;
    struct list in_keeper;
    struct slice token;
    bool has_leader;
    void *uplink;
    bool is_up;
    struct list streams;
    struct list renewals; /* in the order they were sent */
    struct table by_id;
};

/* A lease renewal that waits for a member's response. */
struct renewal {
    struct table_link table;
    struct list in_shared;
    int64_t id;
    struct list waiters;
    /* Requests that arrived after this renewal was sent and need the next
     * one. */
    struct list next_waiters;
};

struct keeper_waiter {
    struct list in_renewal;
    struct list in_stream;
    struct keeper_stream *stream;
};

struct keeper_stream {
    struct keeper *keeper;
    struct shared_stream *shared; /* NULL: ended */
    struct list in_shared;
    struct list waiters;
    uint32_t count;
    bool is_half_closed;
    void *ctx;
};

/* ---- renewals ---- */

static struct renewal *keeper_find_renewal(const struct shared_stream *shared,
                                           int64_t id)
{
    struct table_link *t =
        table_find(&shared->by_id, table_hash_u64((uint64_t)id, 0));
    for (; t; t = table_next(t)) {
        struct renewal *a = container_of(t, struct renewal, table);
        if (a->id == id) {
            return a;
        }
    }
    return NULL;
}

static void keeper_send_renewal(struct shared_stream *shared,
                                const struct renewal *a)
{
    struct buf b = BUF_INIT(64);
    proto_add_u64(&b, LEASE_KEEP_ALIVE_REQUEST_ID, (uint64_t)a->id);
    shared->keeper->config.ops.send(shared->uplink, buf_slice(&b));
    shared->keeper->stats.sent++;
    buf_release(&b);
}

static void waiter_free(struct keeper_waiter *w)
{
    list_remove(&w->in_renewal);
    list_remove(&w->in_stream);
    w->stream->count--;
    free(w);
}

/* Moves the waiters for the next renewal to the current ones. */
static void keeper_take_next_waiters(struct renewal *a)
{
    while (!list_empty(&a->next_waiters)) {
        struct list *w = a->next_waiters.next;
        list_remove(w);
        list_append(&a->waiters, w);
    }
}

static void keeper_free_renewal(struct shared_stream *shared, struct renewal *a)
{
    keeper_take_next_waiters(a);
    while (!list_empty(&a->waiters)) {
        waiter_free(
            container_of(a->waiters.next, struct keeper_waiter, in_renewal));
    }
    table_remove(&shared->by_id, &a->table);
    list_remove(&a->in_shared);
    free(a);
}

static void end_if_done(struct keeper_stream *s)
{
    if (s->is_half_closed && s->count == 0) {
        s->keeper->config.end(s->ctx, GRPC_OK, NULL);
    }
}

/* ---- the uplink's events ---- */

static void proxy_keeper_on_up(void *ctx)
{
    struct shared_stream *shared = ctx;
    shared->is_up = true;
    list_each(it, safe, &shared->renewals)
    {
        struct renewal *a = container_of(it, struct renewal, in_shared);
        keeper_take_next_waiters(a);
        keeper_send_renewal(shared, a);
    }
}

static void proxy_keeper_on_message(void *ctx, struct slice message)
{
    struct shared_stream *shared = ctx;
    int64_t id;
    struct renewal *a =
        proto_decode_number(message, LEASE_KEEP_ALIVE_RESPONSE_ID, &id) == 0
            ? keeper_find_renewal(shared, id)
            : NULL;
    if (a == NULL) {
        return;
    }
    while (!list_empty(&a->waiters)) {
        struct keeper_waiter *w =
            container_of(a->waiters.next, struct keeper_waiter, in_renewal);
        struct keeper_stream *s = w->stream;
        waiter_free(w);
        shared->keeper->config.emit(s->ctx, message);
        end_if_done(s);
    }
    keeper_take_next_waiters(a);
    if (list_empty(&a->waiters)) {
        keeper_free_renewal(shared, a);
    } else {
        keeper_send_renewal(shared, a);
    }
}

static void shared_free(struct shared_stream *shared)
{
    while (!list_empty(&shared->renewals)) {
        keeper_free_renewal(shared, container_of(shared->renewals.next,
                                                 struct renewal, in_shared));
    }
    list_remove(&shared->in_keeper);
    table_release(&shared->by_id);
    free((void *)(uintptr_t)shared->token.data);
    free(shared);
}

/* Renewals are idempotent, so pending ones are sent again after a loss. */
static bool proxy_keeper_on_down(void *ctx, enum grpc_code code,
                                 const char *text)
{
    struct shared_stream *shared = ctx;
    struct keeper *k = shared->keeper;
    shared->is_up = false;
    if (uplink_may_resume(code, text, shared->has_leader)) {
        return true;
    }
    while (!list_empty(&shared->streams)) {
        struct keeper_stream *s =
            container_of(shared->streams.next, struct keeper_stream, in_shared);
        list_remove(&s->in_shared);
        s->shared = NULL;
        k->config.end(s->ctx, code, text);
    }
    shared_free(shared);
    return false;
}

static struct shared_stream *shared_get(struct keeper *k,
                                        const struct credentials *c)
{
    static const struct uplink_handler handler = {
        proxy_keeper_on_up, proxy_keeper_on_message, proxy_keeper_on_down};
    list_each(it, safe, &k->shared)
    {
        struct shared_stream *shared =
            container_of(it, struct shared_stream, in_keeper);
        if (slice_eq(shared->token, c->token) &&
            shared->has_leader == c->has_leader) {
            return shared;
        }
    }
    struct shared_stream *shared = mem_zalloc(sizeof *shared);
    shared->keeper = k;
    shared->token =
        slice_of(c->token.size ? mem_dup(c->token.data, c->token.size) : NULL,
                 c->token.size);
    shared->has_leader = c->has_leader;
    list_init(&shared->streams);
    list_init(&shared->renewals);
    list_append(&k->shared, &shared->in_keeper);
    shared->uplink = k->config.ops.open(k->config.ops.ctx, path, c->metadata,
                                        &handler, shared);
    return shared;
}

/* ---- interface ---- */

struct keeper *keeper_new(const struct keeper_config *config)
{
    struct keeper *k = mem_zalloc(sizeof *k);
    k->config = *config;
    list_init(&k->shared);
    return k;
}

void keeper_free(struct keeper *k)
{
    free(k);
}

struct keeper_stream *keeper_stream_new(struct keeper *k,
                                        const struct credentials *c, void *ctx)
{
    struct keeper_stream *s = mem_zalloc(sizeof *s);
    s->keeper = k;
    s->ctx = ctx;
    list_init(&s->waiters);
    s->shared = shared_get(k, c);
    list_append(&s->shared->streams, &s->in_shared);
    return s;
}

void keeper_stream_free(struct keeper_stream *s)
{
    struct shared_stream *shared = s->shared;
    while (!list_empty(&s->waiters)) {
        waiter_free(
            container_of(s->waiters.next, struct keeper_waiter, in_stream));
    }
    list_remove(&s->in_shared);
    free(s);
    if (shared && list_empty(&shared->streams)) {
        shared->keeper->config.ops.close(shared->uplink);
        shared_free(shared);
    }
}

int keeper_stream_message(struct keeper_stream *s, struct slice message)
{
    struct shared_stream *shared = s->shared;
    int64_t id;
    int err = proto_decode_number(message, LEASE_KEEP_ALIVE_REQUEST_ID, &id);
    if (err || shared == NULL) {
        return err;
    }
    struct renewal *a = keeper_find_renewal(shared, id);
    bool is_first = a == NULL;
    if (is_first) {
        a = mem_zalloc(sizeof *a);
        a->id = id;
        list_init(&a->waiters);
        list_init(&a->next_waiters);
        list_append(&shared->renewals, &a->in_shared);
        table_add(&shared->by_id, &a->table, table_hash_u64((uint64_t)id, 0));
    }
    struct keeper_waiter *w = mem_zalloc(sizeof *w);
    w->stream = s;
    /* A client starts the TTL when it sends its request, so a renewal that was
     * sent earlier must not satisfy it. */
    list_append(is_first || !shared->is_up ? &a->waiters : &a->next_waiters,
                &w->in_renewal);
    list_append(&s->waiters, &w->in_stream);
    s->count++;
    s->keeper->stats.received++;
    if (is_first && shared->is_up) {
        keeper_send_renewal(shared, a);
    }
    return 0;
}

uint32_t keeper_stream_waiting(const struct keeper_stream *s)
{
    return s->count;
}

void keeper_stream_half_close(struct keeper_stream *s)
{
    s->is_half_closed = true;
    end_if_done(s);
}

void keeper_get_stats(const struct keeper *k, struct keeper_stats *ret)
{
    *ret = k->stats;
}
