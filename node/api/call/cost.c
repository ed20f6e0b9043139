/* What calls cost: the keys that they concern, the time that threads work for
 * them, and what slow ones have waited for. */
#include "internal.h"

/* With so many proposed bytes that are not applied, the log is saturated. */
enum { LOG_BUSY_BYTES = 4 << 20 };

/* ---- keys ---- */

/* Field 1 of a Put, a Range or a DeleteRange is the key. The last two have
 * field 2 for the end of the range. */
static struct api_keys cost_decode_keys(struct slice request, bool is_put)
{
    struct api_keys k = {0};
    struct proto_field f;
    while (proto_next(&request, &f) > 0 && f.number <= 2 && !k.end.size) {
        if (f.wire == PROTO_BYTES && f.number == 1) {
            k.key = f.bytes;
        } else if (f.wire == PROTO_BYTES && !is_put) {
            k.end = f.bytes;
        }
    }
    return k;
}

static struct api_keys cost_keys_of_compare(struct slice compare)
{
    struct proto_field f;
    while (proto_next(&compare, &f) > 0) {
        if (f.number == COMPARE_KEY && f.wire == PROTO_BYTES) {
            return (struct api_keys){.key = f.bytes};
        }
    }
    return (struct api_keys){0};
}

/* The keys of the first operation, or without one those of the last
 * comparison. */
static struct api_keys cost_keys_of_txn(struct slice txn)
{
    struct api_keys k = {0};
    struct proto_field f, op;
    while (proto_next(&txn, &f) > 0) {
        if (f.number == TXN_REQUEST_COMPARE && f.wire == PROTO_BYTES) {
            k = cost_keys_of_compare(f.bytes);
        } else if (f.wire == PROTO_BYTES && proto_next(&f.bytes, &op) > 0 &&
                   op.wire == PROTO_BYTES &&
                   op.number != REQUEST_OP_REQUEST_TXN) {
            return cost_decode_keys(op.bytes,
                                    op.number == REQUEST_OP_REQUEST_PUT);
        }
    }
    return k;
}

struct api_keys api_request_keys(const struct grpc_call *call,
                                 struct slice message)
{
    switch (api_rpc_index(call)) {
    case RPC_KV_Txn:
        return cost_keys_of_txn(message);
    case RPC_KV_Put:
        return cost_decode_keys(message, true);
    case RPC_KV_Range:
    case RPC_KV_RangeStream:
    case RPC_KV_DeleteRange:
        return cost_decode_keys(message, false);
    default:
        return (struct api_keys){0};
    }
}

/* After the method has returned, the message is valid only if it was kept.
 * Otherwise it is the first field of the entry that is being applied. */
struct slice api_request_of(const struct grpc_call *call)
{
    struct slice message = grpc_call_message(call);
    struct slice entry = api_of(call)->calls->applied_entry;
    struct proto_field f;
    bool is_entry = message.data == NULL && entry.data &&
                    proto_next(&entry, &f) > 0 && f.wire == PROTO_BYTES;
    return is_entry ? f.bytes : message;
}

/* ---- time ---- */

double api_busy_part(struct api *a)
{
    const struct api_callbacks *callbacks = &a->config.callbacks;
    double threads =
        callbacks->busy_part ? callbacks->busy_part(callbacks->ctx) : 0;
    uint64_t bytes = 0;
    list_each(it, next, &a->calls->unary)
    {
        const struct api_call *c = container_of(it, struct api_call, link);
        bytes += c->waiting == API_PROPOSED ? c->proposed_bytes : 0;
    }
    double log = bytes < LOG_BUSY_BYTES ? (double)bytes / LOG_BUSY_BYTES : 1;
    return log > threads ? log : threads;
}

void api_set_saturation(struct api *a, enum api_saturation saturation)
{
    a->scheduler->saturation = saturation;
}

enum api_saturation api_saturation(const struct api *a)
{
    return a->scheduler->saturation;
}

/* ---- slow calls ----
 * The times are those of the loop's passes, which cost nothing to record and
 * are exact enough for a warning. */

static uint64_t elapsed_ms(uint64_t from, uint64_t to)
{
    return from && to > from ? to - from : 0;
}

/* A write waits for a leader, for the local log, for the majority, and to be
 * applied. */
static void slow_fill_write(const struct api *a, const struct api_call *c,
                            struct api_slow *s)
{
    const struct api_callbacks *callbacks = &a->config.callbacks;
    uint64_t written = 0, synced = 0;
    if (callbacks->log_times) {
        callbacks->log_times(callbacks->ctx, c->index, &written, &synced);
    }
    written = written ? written : c->requested_ms;
    synced = synced ? synced : written;
    /* A majority may have had the entry before the local disk. */
    synced = synced < c->ready_ms ? synced : c->ready_ms;
    s->queue_ms += elapsed_ms(c->requested_ms, written);
    s->log_ms = elapsed_ms(written, synced);
    s->majority_ms = elapsed_ms(synced, c->ready_ms);
    s->apply_ms = elapsed_ms(c->ready_ms, s->ended_ms);
}

static void slow_fill_read(const struct api *a, const struct grpc_call *call,
                           const struct api_call *c, struct api_slow *s)
{
    const struct api_meter *m = grpc_call_meter(call);
    uint64_t ready = c->ready_ms ? c->ready_ms : c->requested_ms;
    uint64_t answered =
        m ? atomic_load_explicit(&m->answered_ms, memory_order_relaxed) : 0;
    answered = answered ? answered : s->ended_ms;
    s->majority_ms = elapsed_ms(c->requested_ms, c->ready_ms);
    s->store_ms = elapsed_ms(ready, answered);
    s->client_ms = elapsed_ms(answered, s->ended_ms);
}

static void api_explain_call(struct api *a, const struct grpc_call *call,
                             uint64_t took_ms, struct api_slow *ret_slow)
{
    const struct api_call *c = api_call_of(call);
    const struct api_meter *m = grpc_call_meter(call);
    struct auth_caller caller;
    bool is_user = api_get_caller(a, call, &caller) == 0 && caller.user.size;
    struct api_slow *s = ret_slow;
    *s = (struct api_slow){
        .client = is_user ? caller.user : grpc_call_address(call),
        .key =
            m ? m->keys.key : api_request_keys(call, api_request_of(call)).key,
        .kind = api_rpc_index(call),
        .ended_ms = api_clock_ms(a),
        .took_ms = took_ms,
    };
    uint64_t began_ms = s->ended_ms - s->took_ms;
    if (c == NULL || c->requested_ms == 0) {
        /* Neither proposed nor requested a read index. */
        s->queue_ms = c ? s->took_ms : 0;
    } else {
        s->queue_ms = elapsed_ms(began_ms, c->requested_ms);
        if (c->index) {
            slow_fill_write(a, c, s);
        } else if (c->is_read) {
            slow_fill_read(a, call, c, s);
        } else {
            s->majority_ms = elapsed_ms(c->requested_ms, s->ended_ms);
        }
    }
}

void api_explain_slow(struct api *a, const struct grpc_call *call,
                      uint64_t took_ns, struct api_slow *ret_slow)
{
    api_explain_call(a, call, took_ns / 1000000, ret_slow);
    API_CALL_HOOKS(a, slow, ret_slow);
}

void api_each_call(struct api *a,
                   bool (*visit)(void *ctx, const struct api_slow *call),
                   void *ctx)
{
    list_each(it, next, &a->calls->unary)
    {
        const struct api_call *c = container_of(it, struct api_call, link);
        struct api_slow slow;
        api_explain_call(a, c->call, api_now_ms(a) - c->began_ms, &slow);
        if (!visit(ctx, &slow)) {
            return;
        }
    }
}

void api_each_stream(struct api *a,
                     void (*visit)(void *ctx, const struct grpc_call *call,
                                   struct watch_stream *watches),
                     void *ctx)
{
    list_each(it, next, &a->calls->streams)
    {
        const struct api_stream *s = container_of(it, struct api_stream, link);
        bool is_watch = api_rpc_index(s->call) == RPC_Watch_Watch;
        visit(ctx, s->call, is_watch ? s->state : NULL);
    }
}
