/*
 * Decides when a connection with clients' requests is read. Once a pass has
 * read enough, connections wait in line. The poll reports sockets in the same
 * order each time, so the last ones would starve otherwise.
 *
 * There are three lines, which take turns, so that a short request does not
 * wait behind thousands of connections that each have a burst.
 */
#include "base/clock.h"
#include "net/internal.h"

enum {
    SHORT_BYTES_MAX = 4 << 10,
    CHEAP_BYTES_MAX = 256 << 10,
    /* Time is limited too, because bytes do not show what every frame costs. */
    CHEAP_MS_MAX = 20,
    PASS_MS_MAX = 100,
};

void loop_count_request(struct loop *l, size_t bytes)
{
    l->read_bytes += bytes;
    l->is_crowded |= l->read_bytes > NET_READ_PASS_BYTES;
}

void net_line_deliver(struct conn *c, struct slice data)
{
    struct loop *l = c->loop;
    size_t bytes_before = l->read_bytes;
    uint64_t began_ms = clock_rough_ms();
    loop_count_request(l, data.size);
    c->handler->on_data(c->ctx, data);
    uint64_t took_ms = clock_rough_ms() - began_ms;
    l->read_ms += took_ms;
    c->was_slow = took_ms > CHEAP_MS_MAX;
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

bool net_line_is_empty(const struct loop *l)
{
    return list_empty(&l->lines[NET_LINE_SHORT]) &&
           list_empty(&l->lines[NET_LINE_LONG]) &&
           list_empty(&l->lines[NET_LINE_COSTLY]);
}

static bool net_line_may_read(const struct loop *l)
{
    return !l->holds_requests && l->read_bytes < NET_READ_PASS_BYTES_MAX &&
           l->read_ms < PASS_MS_MAX;
}

static enum net_line net_line_of(const struct conn *c)
{
    if (c->was_slow || c->last_read_bytes > CHEAP_BYTES_MAX) {
        return NET_LINE_COSTLY;
    }
    return net_conn_received_bytes(c) <= SHORT_BYTES_MAX ? NET_LINE_SHORT
                                                         : NET_LINE_LONG;
}

bool net_line_join(struct conn *c)
{
    struct loop *l = c->loop;
    if (c->state != CONN_OPEN || !c->handler->has_requests ||
        (net_line_may_read(l) && net_line_is_empty(l))) {
        return false;
    }
    if (list_empty(&c->line_link)) {
        list_append(&l->lines[net_line_of(c)], &c->line_link);
    }
    return true;
}

void net_line_serve(struct loop *l)
{
    while (!net_line_is_empty(l) && net_line_may_read(l)) {
        l->line_at = (l->line_at + 1) % NET_LINES;
        struct list *line = &l->lines[l->line_at];
        /* A turn is many cheap reads, or one costly read. */
        size_t end = l->read_bytes + NET_READ_PASS_BYTES;
        while (!list_empty(line) && net_line_may_read(l) &&
               l->read_bytes < end) {
            struct conn *c = container_of(line->next, struct conn, line_link);
            list_remove(&c->line_link);
            net_conn_take_turn(c);
        }
    }
}
