/*
 * Reports each request to the load summary: its client, its keys, the
 * bytes received and sent, and the time that threads worked for it. That is the
 * time inside the method, for applying the entry, and for reading and encoding
 * the response. Connections, TLS and the log serve all requests of a pass
 * together, so their time is assigned to none.
 *
 * Reading the clock for each put would cost too much, so puts and other small
 * requests are measured only if load_draw() samples them. Ranges and large
 * messages are always measured.
 *
 * On a bidirectional stream each message counts as a request, and the events
 * that a watch sends are counted as events.
 */
#include "state.h"

/* Which requests of an RPC are measured even if they are not sampled. */
enum load_measure {
    MEASURE_ALL, /* they may take long, and are rare */
    MEASURE_RANGES,
    MEASURE_LARGE,
};

/* In the call's memory. */
struct load_meter {
    struct api_meter base;
    uint64_t received; /* the size of the last request message */
    uint32_t drawn;    /* the result of load_draw(); 0: not sampled */
    bool is_whole;     /* every request of this kind and size is measured */
};

/* ---- requests ---- */

struct slice load_client_of(const struct grpc_call *call)
{
    struct auth_caller who;
    return api_get_caller(api_of(call), call, &who) == 0 && who.user.size
               ? who.user
               : grpc_call_address(call);
}

/* `n`: the number of requests that this sample represents. */
static void load_note_call(struct load *l, const struct grpc_call *call,
                           struct api_keys keys, const struct load_sums *sums,
                           uint64_t n, uint64_t busy_ns)
{
    const struct load_request r = {
        .client = load_client_of(call),
        .key = keys.key,
        .end = keys.end,
        .kind = api_rpc_index(call),
        .is_sample = n > 1,
        .sums = {.requests = n * sums->requests,
                 .events = n * sums->events,
                 .bytes_in = n * sums->bytes_in,
                 .bytes_out = n * sums->bytes_out,
                 .busy_ns = busy_ns},
    };
    load_note(l, &r);
    if (r.sums.requests) {
        api_report_cost(call,
                        &(struct api_cost){.is_range = keys.end.size > 0,
                                           .requests = r.sums.requests,
                                           .busy_ns = busy_ns,
                                           .bytes_out = r.sums.bytes_out});
    }
}

static struct load_meter *load_meter_of(struct grpc_call *call,
                                        struct slice message)
{
    struct arena *arena = grpc_call_arena(call);
    struct load_meter *m = grpc_call_meter(call);
    if (m == NULL) {
        struct api_keys keys = api_request_keys(call, message);
        m = arena_zalloc(arena, sizeof *m);
        m->base.keys.key =
            keys.key.data ? arena_slice(arena, keys.key) : keys.key;
        m->base.keys.end = arena_slice(arena, keys.end);
        grpc_call_set_meter(call, m);
    }
    return m;
}

static void load_on_message(void *state, struct grpc_call *call,
                            struct slice message)
{
    const struct load_state *s = state;
    uint32_t kind = api_rpc_index(call), drawn = load_draw(s->load);
    load_count(s->load, kind, message.size);
    bool is_whole = s->measures[kind] == MEASURE_LARGE
                        ? message.size >= LOAD_LARGE_BYTES
                        : s->measures[kind] == MEASURE_ALL ||
                              api_request_keys(call, message).end.size > 0;
    if (!drawn && !is_whole) {
        api_serve(call, message);
        return;
    }
    struct load_meter *m = load_meter_of(call, message);
    m->drawn = drawn;
    m->is_whole = is_whole;
    m->received = message.size;
    if (grpc_call_method(call)->kind != GRPC_BIDI_STREAM) {
        api_serve(call, message);
        return;
    }
    m->base.busy_ns = 0;
    api_serve(call, message);
    if (drawn && grpc_call_alive(call)) {
        const struct load_sums sums = {.requests = 1, .bytes_in = message.size};
        load_note_call(s->load, call, (struct api_keys){0}, &sums, drawn,
                       drawn * m->base.busy_ns);
    }
}

static void load_end_measured(struct load *l, const struct grpc_call *call,
                              const struct load_meter *m, uint64_t sent)
{
    uint64_t busy_ns = api_meter_ns(&m->base);
    const struct load_sums sums = {
        .requests = 1, .bytes_in = m->received, .bytes_out = sent};
    bool is_large = m->received + sent >= LOAD_LARGE_BYTES ||
                    (m->is_whole && busy_ns >= LOAD_LARGE_NS);
    if (is_large || m->drawn) {
        uint64_t n = is_large ? 1 : m->drawn;
        load_note_call(l, call, m->base.keys, &sums, n,
                       (m->is_whole ? n : m->drawn) * busy_ns);
    }
}

static void load_on_ended(void *state, struct grpc_call *call,
                          enum grpc_code code, int err)
{
    const struct load_state *s = state;
    if (grpc_call_method(call)->kind == GRPC_BIDI_STREAM) {
        return;
    }
    uint64_t sent = grpc_call_sent(call);
    const struct load_meter *m = grpc_call_meter(call);
    load_count_answer(s->load, api_rpc_index(call), 0, sent);
    if (m) {
        load_end_measured(s->load, call, m, sent);
    } else if (sent >= LOAD_LARGE_BYTES) {
        struct slice message = api_request_of(call);
        const struct load_sums sums = {
            .requests = 1, .bytes_in = message.size, .bytes_out = sent};
        load_note_call(s->load, call, api_request_keys(call, message), &sums, 1,
                       0);
    }
}

static void load_on_lease_used(void *state, const struct grpc_call *call,
                               int64_t lease)
{
    const struct load_state *s = state;
    load_own(s->load, lease, load_client_of(call));
}

static void load_on_slow(void *state, const struct api_slow *call)
{
    const struct load_state *s = state;
    load_note_slow(s->load, call);
}

/* ---- responses on bidirectional streams ---- */

/* The key of the first event. `events` are repeated fields Event{2: KeyValue{1:
 * key}}. */
static struct api_keys load_keys_of_events(struct slice events)
{
    struct proto_field event, kv, key;
    if (proto_next(&events, &event) > 0 && event.wire == PROTO_BYTES) {
        while (proto_next(&event.bytes, &kv) > 0) {
            if (kv.number == EVENT_KV && kv.wire == PROTO_BYTES &&
                proto_next(&kv.bytes, &key) > 0 &&
                key.number == KEY_VALUE_KEY && key.wire == PROTO_BYTES) {
                return (struct api_keys){.key = key.bytes};
            }
        }
    }
    return (struct api_keys){0};
}

/* Not inlined, so that the many events that are not sampled save no registers.
 */
static __attribute__((noinline)) void
load_note_events(struct load *l, const struct grpc_call *call, size_t bytes,
                 struct slice events, uint32_t event_count, uint32_t n)
{
    const struct load_sums sums = {.events = event_count, .bytes_out = bytes};
    load_note_call(l, call, load_keys_of_events(events), &sums, n, 0);
}

static void load_on_stream_response(void *state, const struct grpc_call *call,
                                    size_t bytes, struct slice events,
                                    uint32_t event_count)
{
    const struct load_state *s = state;
    load_count_answer(s->load, api_rpc_index(call), event_count, bytes);
    uint32_t n = bytes >= LOAD_LARGE_BYTES ? 1 : load_draw(s->load);
    if (n) {
        load_note_events(s->load, call, bytes, events, event_count, n);
    }
}

void load_begin_measuring(struct load_state *s)
{
    static const struct api_hooks hooks = {
        .serve = load_on_message,
        .ended = load_on_ended,
        .stream_response = load_on_stream_response,
        .lease_used = load_on_lease_used,
        .slow = load_on_slow,
    };
    static const struct {
        const char *name;
        enum load_measure measure;
    } frequent[] = {
        {"KV/Range", MEASURE_RANGES},
        {"KV/Put", MEASURE_LARGE},
        {"KV/DeleteRange", MEASURE_LARGE},
        {"KV/Txn", MEASURE_LARGE},
        {"Lease/LeaseKeepAlive", MEASURE_LARGE},
    };
    struct api *a = node_api(s->node);
    for (uint32_t kind = 0; api_rpc_at(a, kind); kind++) {
        for (size_t i = 0; i < sizeof frequent / sizeof *frequent; i++) {
            if (strcmp(load_kind_name(s, kind), frequent[i].name) == 0) {
                s->measures[kind] = frequent[i].measure;
            }
        }
    }
    api_add_hooks(a, &hooks, s);
}
