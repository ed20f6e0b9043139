/*
 * Reports each request to the load summary (load/): its client, its keys, the
 * bytes received and sent, and the time that threads worked for it. That is the
 * time inside the method, for applying the entry, and for reading and encoding
 * the answer. Connections, TLS and the log serve all requests of a pass
 * together, so their time is assigned to none.
 *
 * Reading the clock for each put would cost too much, so puts and other small
 * requests are measured only if load_draw() samples them. Ranges and large
 * messages are always measured.
 *
 * On a bidirectional stream each message counts as a request, and the events
 * that a watch sends are counted as events.
 */
#include "internal.h"
#include "proto/proto.h"

/* "KV/Put": the columns of proto/rpcs.h, in the order of the methods. */
#define NAME(service, method, ...) #service "/" #method,
static const char *const names[] = {RPCS(NAME) RPCS_OF_MEMBERS(NAME)};

_Static_assert(sizeof names / sizeof *names <= LOAD_KINDS_MAX,
               "each method is a kind");

const char *api_method_name(uint32_t method)
{
    return names[method];
}

static uint32_t api_load_kind_of(const struct api *a,
                                 const struct grpc_call *call)
{
    return (uint32_t)(grpc_call_method(call) - a->methods);
}

static uint64_t now_ns(const struct api *a)
{
    return a->config.loop ? loop_now_ns(a->config.loop) : 0;
}

/* KIND_KV_Put, ...: indices into `names`. */
#define KIND(service, method, ...) KIND_##service##_##method,
enum { RPCS(KIND) RPCS_OF_MEMBERS(KIND) };

/* ---- keys ---- */

struct keys {
    struct slice key; /* no data: the request names no key */
    struct slice end; /* empty: a single key */
};

/* Field 1 of a Put, a Range or a DeleteRange is the key. The last two have
 * field 2 for the end of the range. */
static struct keys load_decode_keys(struct slice request, bool is_put)
{
    struct keys k = {0};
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

bool api_load_has_range_end(struct slice request)
{
    return load_decode_keys(request, false).end.size > 0;
}

static struct keys keys_of_compare(struct slice compare)
{
    struct proto_field f;
    while (proto_next(&compare, &f) > 0) {
        if (f.number == COMPARE_KEY && f.wire == PROTO_BYTES) {
            return (struct keys){.key = f.bytes};
        }
    }
    return (struct keys){0};
}

/* The keys of the first operation, or without one those of the last
 * comparison. */
static struct keys keys_of_txn(struct slice txn)
{
    struct keys k = {0};
    struct proto_field f, op;
    while (proto_next(&txn, &f) > 0) {
        if (f.number == TXN_REQUEST_COMPARE && f.wire == PROTO_BYTES) {
            k = keys_of_compare(f.bytes);
        } else if (f.wire == PROTO_BYTES && proto_next(&f.bytes, &op) > 0 &&
                   op.wire == PROTO_BYTES &&
                   op.number != REQUEST_OP_REQUEST_TXN) {
            return load_decode_keys(op.bytes,
                                    op.number == REQUEST_OP_REQUEST_PUT);
        }
    }
    return k;
}

static struct keys load_request_keys(uint32_t kind, struct slice message)
{
    switch (kind) {
    case KIND_KV_Put:
        return load_decode_keys(message, true);
    case KIND_KV_Range:
    case KIND_KV_RangeStream:
    case KIND_KV_DeleteRange:
        return load_decode_keys(message, false);
    case KIND_KV_Txn:
        return keys_of_txn(message);
    default:
        return (struct keys){0};
    }
}

/* ---- time ---- */

static void api_load_stop(struct api *a)
{
    a->metered->busy_ns += now_ns(a) - a->metered_ns;
    a->metered = NULL;
}

bool api_work_begin(struct api *a, struct grpc_call *call)
{
    struct api_meter *m = grpc_call_meter(call);
    if (m == NULL || a->metered) {
        return false;
    }
    a->metered = m;
    a->metered_ns = now_ns(a);
    return true;
}

void api_work_end(struct api *a, bool has_begun)
{
    /* Otherwise the call has ended, which stops the measurement. */
    if (has_begun && a->metered) {
        api_load_stop(a);
    }
}

/* ---- requests ---- */

/* The address is empty if the connection is closed. */
struct slice api_client_of(struct api *a, const struct grpc_call *call)
{
    struct auth_caller who;
    return api_get_caller(a, call, &who) == 0 && who.user.size
               ? who.user
               : grpc_call_address(call);
}

/* The request, or no data. After the method has returned, the message is valid
 * only if it was kept; otherwise take it from the entry being applied, whose
 * first field it is. */
static struct slice load_find_message(const struct api *a,
                                      const struct grpc_call *call)
{
    struct slice message = grpc_call_message(call), entry = a->applied_entry;
    struct proto_field f;
    bool is_entry = message.data == NULL && entry.data &&
                    proto_next(&entry, &f) > 0 && f.wire == PROTO_BYTES;
    return is_entry ? f.bytes : message;
}

struct slice api_key_of(const struct api *a, const struct grpc_call *call)
{
    const struct api_meter *m = grpc_call_meter(call);
    return m ? m->key
             : load_request_keys(api_load_kind_of(a, call),
                                 load_find_message(a, call))
                   .key;
}

/* `n`: the number of requests that this sample represents. */
static void api_load_note(struct api *a, const struct grpc_call *call,
                          struct keys keys, const struct load_sums *sums,
                          uint64_t n, uint64_t busy_ns)
{
    const struct load_request r = {
        .client = api_client_of(a, call),
        .key = keys.key,
        .end = keys.end,
        .kind = api_load_kind_of(a, call),
        .is_sample = n > 1,
        .sums = {.requests = n * sums->requests,
                 .events = n * sums->events,
                 .bytes_in = n * sums->bytes_in,
                 .bytes_out = n * sums->bytes_out,
                 .busy_ns = busy_ns},
    };
    load_note(a->config.load, &r);
    api_share_measure(a, call, keys.end.size > 0, &r.sums);
}

/* Requests that may take long are always measured; they are rare. */
static bool api_load_is_whole(uint32_t kind, struct slice message)
{
    switch (kind) {
    case KIND_KV_Range:
        return api_load_has_range_end(message);
    case KIND_KV_Put:
    case KIND_KV_DeleteRange:
    case KIND_KV_Txn:
    case KIND_Lease_LeaseKeepAlive:
        return message.size >= LOAD_LARGE_BYTES;
    default:
        return true;
    }
}

static struct api_meter *api_load_measure(struct grpc_call *call, uint32_t kind,
                                          struct slice message, uint32_t drawn,
                                          bool whole)
{
    struct arena *arena = grpc_call_arena(call);
    struct api_meter *m = grpc_call_meter(call);
    if (m == NULL) {
        struct keys keys = load_request_keys(kind, message);
        m = arena_zalloc(arena, sizeof *m);
        m->key = keys.key.data ? arena_slice(arena, keys.key) : keys.key;
        m->end = arena_slice(arena, keys.end);
        grpc_call_set_meter(call, m);
    }
    m->drawn = drawn;
    m->is_whole = whole;
    m->received = message.size;
    return m;
}

/* Records one message of a bidirectional stream. */
static void load_note_stream_message(struct api *a, struct grpc_call *call,
                                     struct api_meter *m)
{
    const struct load_sums sums = {.requests = 1, .bytes_in = m->received};
    if (m->drawn && grpc_call_alive(call)) {
        api_load_note(a, call, (struct keys){0}, &sums, m->drawn,
                      m->drawn * m->busy_ns);
    }
    m->busy_ns = 0;
}

/* Replaces on_message of each method. */
static void api_load_on_message(struct grpc_call *call, struct slice message)
{
    struct api *a = api_of(call);
    uint32_t kind = api_load_kind_of(a, call);
    const struct grpc_method *plain = &a->plain_methods[kind];
    uint32_t drawn = load_draw(a->config.load);
    load_count(a->config.load, kind, message.size);
    bool whole = api_load_is_whole(kind, message);
    if (!drawn && !whole) {
        plain->on_message(call, message);
        return;
    }
    struct api_meter *m = api_load_measure(call, kind, message, drawn, whole);
    struct api_tenant *t =
        kind == KIND_KV_Range && whole ? api_tenant_of(a, call) : NULL;
    if (t) {
        m->range_client = &t->fair;
        fair_open_range(&t->fair);
    }
    bool has_begun = api_work_begin(a, call);
    plain->on_message(call, message);
    api_work_end(a, has_begun);
    if (plain->kind == GRPC_BIDI_STREAM) {
        load_note_stream_message(a, call, m);
    }
}

void api_load_begin(struct api *a, const struct grpc_method *plain)
{
    a->plain_methods = plain;
    for (uint32_t i = 0; a->config.load && i < a->method_count; i++) {
        a->methods[i].on_message = api_load_on_message;
    }
}

/* The request was small and not sampled, but its answer may be large. */
static void load_end_unmeasured(struct api *a, const struct grpc_call *call,
                                uint64_t sent)
{
    if (sent >= LOAD_LARGE_BYTES) {
        struct slice message = load_find_message(a, call);
        const struct load_sums sums = {
            .requests = 1, .bytes_in = message.size, .bytes_out = sent};
        api_load_note(a, call,
                      load_request_keys(api_load_kind_of(a, call), message),
                      &sums, 1, 0);
    }
}

static void load_end_measured(struct api *a, const struct grpc_call *call,
                              struct api_meter *m, uint64_t sent)
{
    if (m == a->metered) {
        api_load_stop(a);
    }
    uint64_t busy_ns = m->busy_ns + atomic_load_explicit(&m->io_thread_ns,
                                                         memory_order_relaxed);
    const struct load_sums sums = {
        .requests = 1, .bytes_in = m->received, .bytes_out = sent};
    if (m->range_client) {
        fair_close_range(m->range_client, busy_ns, sent);
    }
    bool is_large = m->received + sent >= LOAD_LARGE_BYTES ||
                    (m->is_whole && busy_ns >= LOAD_LARGE_NS);
    if (is_large || m->drawn) {
        uint64_t n = is_large ? 1 : m->drawn;
        api_load_note(a, call, (struct keys){m->key, m->end}, &sums, n,
                      (m->is_whole ? n : m->drawn) * busy_ns);
    }
}

void api_load_end(struct api *a, const struct grpc_call *call)
{
    if (a->config.load == NULL ||
        grpc_call_method(call)->kind == GRPC_BIDI_STREAM) {
        return;
    }
    uint64_t sent = grpc_call_sent(call);
    struct api_meter *m = grpc_call_meter(call);
    load_count_answer(a->config.load, api_load_kind_of(a, call), 0, sent);
    if (m) {
        load_end_measured(a, call, m, sent);
    } else {
        load_end_unmeasured(a, call, sent);
    }
}

void api_load_lease(struct api *a, const struct grpc_call *call, int64_t lease)
{
    if (a->config.load) {
        load_own(a->config.load, lease, api_client_of(a, call));
    }
}

/* ---- answers on bidirectional streams ---- */

/* The key of the first event. `events` are repeated fields Event{2: KeyValue{1:
 * key}}. */
static struct keys keys_of_events(struct slice events)
{
    struct proto_field event, kv, key;
    if (proto_next(&events, &event) > 0 && event.wire == PROTO_BYTES) {
        while (proto_next(&event.bytes, &kv) > 0) {
            if (kv.number == EVENT_KV && kv.wire == PROTO_BYTES &&
                proto_next(&kv.bytes, &key) > 0 &&
                key.number == KEY_VALUE_KEY && key.wire == PROTO_BYTES) {
                return (struct keys){.key = key.bytes};
            }
        }
    }
    return (struct keys){0};
}

void api_load_answer(struct api *a, const struct grpc_call *call, size_t size,
                     struct slice events, uint32_t event_count)
{
    struct load *l = a->config.load;
    const struct load_sums sums = {.events = event_count, .bytes_out = size};
    if (l == NULL) {
        return;
    }
    load_count_answer(l, api_load_kind_of(a, call), event_count, size);
    bool is_large = size >= LOAD_LARGE_BYTES;
    uint32_t n = is_large ? 1 : load_draw(l);
    if (n) {
        api_load_note(a, call, keys_of_events(events), &sums, n, 0);
    }
}
