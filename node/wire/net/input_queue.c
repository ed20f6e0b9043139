/*
 * Decides when a connection with clients' requests is read. Once a pass has
 * read enough, connections wait in a fair queue. The poll reports sockets in
 * the same order each time, so the last ones would starve otherwise.
 *
 * Many applications may share one user or address, so each class of a tenant's
 * input has its own turns. A short request then does not wait behind bursts.
 */
#include "base/admission/thresholds.h"
#include "base/clock.h"
#include "net/internal.h"

enum net_input_kind { INPUT_SHORT, INPUT_LONG, INPUT_COSTLY, INPUT_BUFFERED };

void loop_count_request(struct loop *l, size_t bytes)
{
    l->read_bytes += bytes;
    l->is_crowded |= l->read_bytes > NET_READ_PASS_BYTES;
}

void net_input_deliver(struct conn *c, struct slice data, uint64_t began_ms)
{
    struct loop *l = c->loop;
    size_t bytes_before = l->read_bytes;
    loop_count_request(l, data.size);
    c->handler->on_data(c->ctx, data);
    uint64_t took_ms = clock_rough_ms() - began_ms;
    l->read_ms += took_ms;
    c->was_slow = took_ms > ADMIT_INPUT_COSTLY_MS;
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

static bool net_input_may_read(const struct loop *l)
{
    return !l->holds_requests && l->read_bytes < ADMIT_INPUT_PASS_BYTES &&
           l->read_ms < ADMIT_INPUT_PASS_MS;
}

bool loop_has_room(const struct loop *l)
{
    return net_input_may_read(l) && fair_queue_is_idle(&l->input);
}

static enum net_input_kind net_input_kind_of(const struct conn *c)
{
    if (c->was_slow || c->last_read_bytes > NET_READ_BYTES) {
        return INPUT_COSTLY;
    }
    return net_conn_received_bytes(c) <= ADMIT_INPUT_SHORT_BYTES ? INPUT_SHORT
                                                                 : INPUT_LONG;
}

bool net_input_join(struct conn *c)
{
    struct loop *l = c->loop;
    if (c->state != CONN_OPEN || !c->handler->has_requests ||
        loop_has_room(l)) {
        return false;
    }
    if (list_empty(&c->turn.link)) {
        c->turn.run = net_conn_take_turn;
        fair_queue_add(&l->input,
                       table_hash_u64(c->client, net_input_kind_of(c)),
                       &c->turn, loop_now_ms(l));
    }
    return true;
}

void loop_await_turn(struct loop *l, struct waiter *t, uint64_t client)
{
    fair_queue_add(&l->input, table_hash_u64(client, INPUT_BUFFERED), t,
                   loop_now_ms(l));
}

void net_input_serve(struct loop *l)
{
    struct waiter *w;
    while (!fair_queue_is_idle(&l->input) && net_input_may_read(l) &&
           (w = fair_queue_take(&l->input, loop_now_ms(l)))) {
        size_t bytes_before = l->read_bytes;
        uint64_t spent_ms = l->read_ms, began_ms = clock_rough_ms();
        w->run(w);
        uint64_t took_ms = clock_rough_ms() - began_ms;
        l->read_ms = spent_ms + took_ms;
        fair_queue_charge(&l->input,
                          l->read_bytes - bytes_before +
                              took_ms * ADMIT_TURN_WORK / ADMIT_INPUT_TURN_MS);
    }
}
