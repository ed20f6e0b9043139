/*
 * Limits the memory of requests that are still arriving. Small ones have a
 * reserve, so that a flood of large ones does not stop them. Their senders are
 * not known yet, so when the reserve runs low too, the oldest are rejected.  */
#include "base/admission/memory.h"
#include "grpc/internal.h"

/* The budget is halved while memory is full, if evictions can achieve that. */
static bool grpc_partial_is_in_budget(const struct grpc_server *s,
                                      size_t reserve)
{
    size_t limit = s->partial_bytes_max + reserve, bytes = s->partial_bytes;
    return bytes <= limit &&
           (bytes <= limit / ADMIT_PARTIAL_FULL_DIVISOR ||
            bytes <= s->pinned_bytes + reserve / ADMIT_PARTIAL_FULL_DIVISOR ||
            !memory_is_full(s->config.budget));
}

/* On a small node, the limit is most of the memory, so without configured
 * limits the budget is at most two units. Uploads that wait do not grow. */
static bool grpc_partial_allows_large(const struct grpc_server *s)
{
    struct memory_budget *b = s->config.budget;
    bool is_in_budget = grpc_partial_is_in_budget(s, 0);
    if (!memory_is_strict(b)) {
        size_t unit = (size_t)b->unit, waiting = s->uploads.waiting_bytes;
        is_in_budget &=
            s->partial_bytes <= ADMIT_PARTIAL_LARGE_UNITS * unit +
                                    (waiting < unit ? waiting : unit);
    }
    return memory_allows(b, MEMORY_LARGE_REQUEST, s->partial_bytes,
                         is_in_budget);
}

/* Whether small requests fit into this many quarters of their reserve.
 * Rejecting them cannot make up for pinned requests. */
static bool grpc_partial_allows_small(const struct grpc_server *s,
                                      size_t quarters)
{
    size_t reserve =
        s->partial_bytes_max / ADMIT_PARTIAL_RESERVE_DIVISOR / 4 * quarters;
    return memory_allows(s->config.budget, MEMORY_SMALL_REQUEST,
                         (s->partial_bytes - s->pinned_bytes) / quarters,
                         grpc_partial_is_in_budget(s, reserve));
}

/* Evictions begin before new requests are rejected. */
static bool grpc_partial_is_crowded(const struct grpc_server *s)
{
    return !grpc_partial_allows_small(s, ADMIT_PARTIAL_EVICT_QUARTERS);
}

bool grpc_server_count_partial(struct grpc_server *s, struct grpc_partial *p,
                               size_t bytes,
                               void (*evict)(struct grpc_partial *p))
{
    evict = bytes ? evict : NULL;
    if (evict && !p->evict) {
        list_append(&s->partials, &p->link);
    } else if (!evict && p->evict) {
        list_remove(&p->link);
    }
    int64_t more = (int64_t)bytes - (int64_t)p->bytes;
    memory_count(s->is_freed ? NULL : s->config.budget, MEMORY_INPUT, more);
    s->partial_bytes += (size_t)more;
    s->pinned_bytes += (evict ? 0 : bytes) - (p->evict ? 0 : p->bytes);
    p->bytes = bytes;
    p->evict = evict;
    if (evict && grpc_partial_is_crowded(s) && !s->is_freed) {
        timer_start(s->eviction_timer, 0, 0);
    }
    if (more > 0 && bytes > ADMIT_PARTIAL_SMALL_BYTES) {
        return grpc_partial_allows_large(s);
    }
    /* The last quarter is for ordinary requests, until an eviction has run. */
    return grpc_partial_is_in_budget(s, 0) ||
           grpc_partial_allows_small(s, bytes <= ADMIT_PARTIAL_ORDINARY_BYTES ||
                                                more <= 0
                                            ? 4
                                            : ADMIT_PARTIAL_OPEN_QUARTERS);
}

void grpc_server_make_room(struct grpc_server *s,
                           const struct grpc_partial *kept)
{
    while (grpc_partial_is_crowded(s)) {
        struct list *oldest = s->partials.next;
        oldest = kept && oldest == &kept->link ? oldest->next : oldest;
        if (oldest == &s->partials) {
            break;
        }
        struct grpc_partial *p =
            container_of(oldest, struct grpc_partial, link);
        void (*evict)(struct grpc_partial *) = p->evict;
        grpc_server_count_partial(s, p, 0, NULL);
        evict(p);
    }
}

void grpc_partial_evict(void *server)
{
    grpc_server_make_room(server, NULL);
}

static void grpc_call_evict(struct grpc_partial *p)
{
    grpc_receive_refuse(container_of(p, struct grpc_call, partial));
}

/* Metadata counts about twice its memory. So does the call itself where the
 * limit is more than the usual eighth of the memory. */
static size_t grpc_call_awaited_bytes(const struct grpc_call *c)
{
    const struct memory_budget *budget = c->server->config.budget;
    bool is_tight =
        budget && budget->unit && budget->unit < ADMIT_PARTIAL_MIN_BYTES;
    size_t metadata = c->head_bytes ? GRPC_LONG_HEAD_BYTES : c->arena.used;
    return (is_tight ? ADMIT_PARTIAL_TIGHT_FACTOR : 1) * GRPC_IDLE_CALL_BYTES +
           ADMIT_PARTIAL_METADATA_FACTOR * metadata;
}

uint64_t grpc_call_owner(const struct grpc_call *c)
{
    return c->charge.owner || c->conn == NULL ? c->charge.owner
                                              : c->conn->client;
}

/* The messages of a paused stream wait for the node, so they are charged to
 * their tenant and never evicted. False: they do not fit. */
static bool grpc_call_count_buffered(struct grpc_call *c, size_t bytes)
{
    struct memory_budget *budget = c->server->config.budget;
    const struct account_request r = {.owner = grpc_call_owner(c),
                                      .kind = MEMORY_WAITING,
                                      .is_small =
                                          bytes <= ADMIT_SMALL_REQUEST_BYTES};
    bool grows = bytes > c->buffered.bytes;
    account_hold(budget, &c->buffered, r.owner, r.kind, bytes);
    return !grows || account_allows(budget, &r);
}

/* The small buffer that a stream keeps between messages does not count. */
bool grpc_call_count_partial(struct grpc_call *c)
{
    size_t body = c->reader.body.size ? c->reader.body.capacity : 0;
    size_t buffers = c->is_delivered ? 0 : body + c->copy.capacity;
    bool fits = !(c->is_paused || c->buffered.bytes) ||
                grpc_call_count_buffered(
                    c, c->is_paused ? buffers + c->held.capacity : 0);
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
