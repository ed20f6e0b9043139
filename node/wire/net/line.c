/*
 * Decides when a connection with clients' requests is read. Once a pass has
 * read enough, connections wait in line. The poll reports sockets in the same
 * order each time, so the last ones would starve otherwise.
 *
 * Each client has its own lines, and all lines take turns, so a client with
 * thousands of connections delays the others by only a few turns. A client has
 * several lines, because many applications may share one user or address: a
 * short request does not wait behind their bursts either.
 */
#include "base/clock.h"
#include "net/internal.h"

enum {
    SHORT_BYTES_MAX = 4 << 10,
    CHEAP_BYTES_MAX = 256 << 10,
    /* Time is limited too, because bytes do not show what every frame costs. */
    TURN_MS = 20,
    PASS_MS_MAX = 100,
};

enum net_line_kind { LINE_SHORT, LINE_LONG, LINE_COSTLY, LINE_BUFFERED };

void loop_count_request(struct loop *l, size_t bytes)
{
    l->read_bytes += bytes;
    l->is_crowded |= l->read_bytes > NET_READ_PASS_BYTES;
}

void net_line_deliver(struct conn *c, struct slice data, uint64_t began_ms)
{
    struct loop *l = c->loop;
    size_t bytes_before = l->read_bytes;
    loop_count_request(l, data.size);
    c->handler->on_data(c->ctx, data);
    uint64_t took_ms = clock_rough_ms() - began_ms;
    l->read_ms += took_ms;
    c->was_slow = took_ms > TURN_MS;
    c->last_read_bytes = l->read_bytes - bytes_before;
}

void loop_hold_requests(struct loop *l, bool holds)
{
    l->holds_requests = holds;
}

bool loop_holds_requests(const struct loop *l)
{
    return l->holds_requests;
}

void conn_set_client(struct conn *c, uint64_t client)
{
    c->client = client;
}

static bool net_line_may_read(const struct loop *l)
{
    return !l->holds_requests && l->read_bytes < NET_READ_PASS_BYTES_MAX &&
           l->read_ms < PASS_MS_MAX;
}

bool loop_has_room(const struct loop *l)
{
    return net_line_may_read(l) && rota_is_idle(&l->lines);
}

static enum net_line_kind net_line_kind_of(const struct conn *c)
{
    if (c->was_slow || c->last_read_bytes > CHEAP_BYTES_MAX) {
        return LINE_COSTLY;
    }
    return net_conn_received_bytes(c) <= SHORT_BYTES_MAX ? LINE_SHORT
                                                         : LINE_LONG;
}

bool net_line_join(struct conn *c)
{
    struct loop *l = c->loop;
    if (c->state != CONN_OPEN || !c->handler->has_requests ||
        loop_has_room(l)) {
        return false;
    }
    if (list_empty(&c->turn.link)) {
        c->turn.take = net_conn_take_turn;
        rota_add(&l->lines, table_hash_u64(c->client, net_line_kind_of(c)),
                 &c->turn.link);
    }
    return true;
}

void loop_await_turn(struct loop *l, struct loop_turn *t, uint64_t client)
{
    rota_add(&l->lines, table_hash_u64(client, LINE_BUFFERED), &t->link);
}

/* A turn is many cheap reads, or one costly read. */
static void net_line_take_turn(struct loop *l, struct list *line)
{
    size_t end_bytes = l->read_bytes + NET_READ_PASS_BYTES;
    uint64_t spent_ms = l->read_ms, began_ms = clock_rough_ms();
    while (!list_empty(line) && net_line_may_read(l) &&
           l->read_bytes < end_bytes && l->read_ms < spent_ms + TURN_MS) {
        struct loop_turn *t = container_of(line->next, struct loop_turn, link);
        list_remove(&t->link);
        t->take(t);
        l->read_ms = spent_ms + (clock_rough_ms() - began_ms);
    }
}

void net_line_serve(struct loop *l)
{
    struct list *line;
    while (!rota_is_idle(&l->lines) && net_line_may_read(l) &&
           (line = rota_next(&l->lines))) {
        net_line_take_turn(l, line);
    }
}
