/*
 * Limits the memory of requests that are still arriving. Small ones have a
 * reserve, so that a flood of large ones does not stop them. Their senders are
 * not known yet, so when the reserve runs low too, the oldest are rejected. So
 * are large ones that take long while the node is short of memory.
 */
#include "grpc/internal.h"

enum {
    /* For example a call whose message follows in the same packet. */
    TINY_BYTES = 16 << 10,
    STALE_MS = 2000,
    STALE_CHECK_MS = 500,
    /* This fraction of the limit does not depend on the node's other memory. */
    GRANTED_DIVISOR = 8,
};

/* The reserve is 4/16 of the limit. Half of it starts the eviction. The last
 * quarter is for tiny requests, in case an eviction cannot free enough. */
static size_t grpc_partial_limit(const struct grpc_server *s, size_t sixteenths)
{
    return s->partial_bytes_max + s->partial_bytes_max / 16 * sixteenths;
}

/* While the node's memory is full, the limit is halved, as far as evictions can
 * achieve that. */
static bool grpc_partial_exceeds(const struct grpc_server *s, size_t sixteenths)
{
    size_t limit = grpc_partial_limit(s, sixteenths);
    size_t reserve = limit - s->partial_bytes_max;
    bool is_over_budget = s->partial_bytes > limit ||
                          (s->partial_bytes > limit / 2 &&
                           s->partial_bytes > s->pinned_bytes + reserve / 2 &&
                           unread_is_full(s->config.budget));
    const struct memory_budget *u = s->config.budget;
    /* On a small node, the limit is most of the memory. Uploads that wait do
     * not grow, so they get some more. */
    if (sixteenths == 0 && !memory_is_strict(u)) {
        size_t max = (size_t)u->share, waiting = s->uploads.waiting_bytes;
        is_over_budget |=
            s->partial_bytes > 2 * max + (waiting < max ? waiting : max);
    }
    /* Rejecting small requests cannot make up for pinned ones. The division
     * makes evictions begin before new requests are rejected. */
    return sixteenths ? !memory_allows(s->config.budget, MEMORY_SMALL_REQUEST,
                                       (s->partial_bytes - s->pinned_bytes) /
                                           sixteenths,
                                       !is_over_budget)
                      : !memory_allows(s->config.budget, MEMORY_LARGE_REQUEST,
                                       s->partial_bytes, !is_over_budget);
}

static bool grpc_partial_is_crowded(const struct grpc_server *s)
{
    return grpc_partial_exceeds(s, 2);
}

static bool grpc_partial_exceeds_grant(const struct grpc_server *s)
{
    return s->partial_bytes > s->partial_bytes_max / GRANTED_DIVISOR;
}

bool grpc_server_count_partial(struct grpc_server *s, struct grpc_partial *p,
                               size_t bytes,
                               void (*evict)(struct grpc_partial *p))
{
    evict = bytes ? evict : NULL;
    if (evict && !p->evict) {
        list_append(&s->partials, &p->link);
        p->since_ms = loop_now_ms(s->loop);
    } else if (!evict && p->evict) {
        list_remove(&p->link);
    }
    int64_t more = (int64_t)bytes - (int64_t)p->bytes;
    unread_count_others(s->is_freed ? NULL : s->config.budget, more);
    s->partial_bytes += (size_t)more;
    s->pinned_bytes += (evict ? 0 : bytes) - (p->evict ? 0 : p->bytes);
    p->bytes = bytes;
    p->evict = evict;
    if (evict && grpc_partial_is_crowded(s) && !s->is_freed) {
        timer_start(s->eviction_timer, 0, 0);
    } else if (evict && grpc_partial_exceeds_grant(s) && !s->checks_stale &&
               !s->is_freed) {
        s->checks_stale = true;
        s->waits_before =
            s->config.budget ? atomic_load(&s->config.budget->waits) : 0;
        timer_start(s->eviction_timer, STALE_CHECK_MS, 0);
    }
    if (more > 0 && bytes > GRPC_PARTIAL_SMALL_BYTES &&
        grpc_partial_exceeds_grant(s) && unread_is_full(s->config.budget)) {
        return false;
    }
    if (bytes <= TINY_BYTES || more <= 0) {
        return s->partial_bytes <= grpc_partial_limit(s, 4) ||
               !grpc_partial_exceeds(s, 4);
    }
    return !grpc_partial_exceeds(s, bytes <= GRPC_PARTIAL_SMALL_BYTES ? 3 : 0);
}

/* The next request to reject; NULL: none. `has_waited`: another request has
 * waited for memory since the last check. */
static struct grpc_partial *grpc_partial_find_victim(struct grpc_server *s,
                                                     bool has_waited)
{
    const struct memory_budget *u = s->config.budget;
    bool is_crowded = grpc_partial_is_crowded(s);
    bool is_short = u && grpc_partial_exceeds_grant(s) &&
                    (unread_is_full(u) ||
                     (has_waited &&
                      unread_spare(u) <
                          (memory_is_strict(u) ? 3 * u->share : u->share / 2)));
    list_each(it, next, &s->partials)
    {
        struct grpc_partial *p = container_of(it, struct grpc_partial, link);
        bool is_stale =
            is_short && loop_now_ms(s->loop) - p->since_ms >= STALE_MS;
        if (!is_crowded && !is_stale) {
            break;
        }
        if (is_crowded || p->bytes > GRPC_PARTIAL_SMALL_BYTES) {
            return p;
        }
    }
    return NULL;
}

static void grpc_partial_reject(struct grpc_server *s, struct grpc_partial *p)
{
    void (*evict)(struct grpc_partial *) = p->evict;
    grpc_server_count_partial(s, p, 0, NULL);
    evict(p);
}

void grpc_server_make_room(struct grpc_server *s,
                           const struct grpc_partial *kept)
{
    while (grpc_partial_is_crowded(s)) {
        struct list *oldest = s->partials.next;
        oldest = oldest == &kept->link ? oldest->next : oldest;
        if (oldest == &s->partials) {
            break;
        }
        grpc_partial_reject(s, container_of(oldest, struct grpc_partial, link));
    }
}

void grpc_partial_evict(void *server)
{
    struct grpc_server *s = server;
    uint32_t waits =
        s->config.budget ? atomic_load(&s->config.budget->waits) : 0;
    bool has_waited = waits != s->waits_before;
    s->waits_before = waits;
    for (struct grpc_partial *p;
         (p = grpc_partial_find_victim(s, has_waited));) {
        grpc_partial_reject(s, p);
    }
    s->checks_stale = grpc_partial_exceeds_grant(s);
    if (s->checks_stale) {
        timer_start(s->eviction_timer, STALE_CHECK_MS, 0);
    }
}

static void grpc_call_evict(struct grpc_partial *p)
{
    grpc_receive_refuse(container_of(p, struct grpc_call, partial));
}

/* Metadata counts about twice its memory. So does the call itself where the
 * limit is more than the usual eighth of the memory. */
static size_t grpc_call_awaited_bytes(const struct grpc_call *c)
{
    const struct memory_budget *u = c->server->config.budget;
    bool is_tight = u && u->share && u->share < GRPC_PARTIAL_BYTES_MIN;
    size_t metadata = c->head_bytes ? GRPC_LONG_HEAD_BYTES : c->arena.used;
    return (is_tight ? 4 : 1) * GRPC_IDLE_CALL_BYTES + 6 * metadata;
}

/* The small buffer that a stream keeps between messages does not count. */
bool grpc_call_count_partial(struct grpc_call *c)
{
    size_t body = c->reader.body.size ? c->reader.body.capacity : 0;
    size_t buffers = c->is_delivered ? 0 : body + c->copy.capacity;
    bool fits =
        !(c->is_paused || c->buffered.amount) ||
        grpc_buffered_count(c, c->is_paused ? buffers + c->held.capacity : 0);
    size_t bytes = (c->is_paused ? 0 : buffers) + c->head_bytes;
    bool is_awaited = c->is_awaited && !c->has_message && !c->is_finished;
    bytes += is_awaited ? grpc_call_awaited_bytes(c) : 0;
    if (bytes == 0 && c->partial.bytes == 0) {
        return fits;
    }
    bool is_unfinished =
        is_awaited || (grpc_reader_is_cut(&c->reader) && !c->is_paused);
    return grpc_server_count_partial(c->server, &c->partial, bytes,
                                     is_unfinished ? grpc_call_evict : NULL) &&
           fits;
}

void grpc_call_await_message(struct grpc_call *c)
{
    grpc_server_make_room(c->server, &c->partial);
    c->is_awaited = true;
    if (!grpc_call_count_partial(c)) {
        grpc_receive_refuse(c);
    }
}
