/*
 * RangeStream: a range as a series of messages. The first one is small; the
 * number of keys in each further one follows from the size of the last. Header,
 * more and count are in the last message. The range is read in slices, and only
 * as fast as the client takes them, so memory holds one message and what the
 * connection has queued. Only a range sorted by a target other than the key is
 * read completely first, by the loop.
 *
 * If the client's connection has an I/O thread, that thread reads and sends all
 * messages but the last, in rounds. For each round the loop gives it a view of
 * the store from the next key on. There is no view while the client does not
 * read.
 *
 * While memory is short, a stream sends its first ADMIT_SMALL_RESPONSE_BYTES as
 * freely as a small Range. It needs half of its tenant's allowance only for the
 * rest.
 */
#include <stdlib.h>

#include "base/clock.h"
#include "base/err.h"
#include "internal.h"
#include "proto/proto.h"

enum { CHARGE_BYTES_MIN = 1 << 10 };

enum range_stream_step {
    STEP_MORE,
    STEP_WAIT,     /* for the client to read, or for a new view of the store */
    STEP_OUTGROWN, /* The next message needs an allowance. */
    STEP_LAST,     /* the last message is complete, or an error occurred */
};

struct range_stream {
    struct api *api;
    struct grpc_call *call;
    struct replica_read read;
    bool reading;
    struct api_long_read slices;
    struct api_meter *meter;
    uint64_t auth_revision; /* at the start */
    int64_t revision;       /* in the response header */
    int64_t paused_bytes;   /* see range_stream_set_paused() */
    size_t charged_bytes;   /* see range_stream_charge() */
    bool is_rationed;       /* limited by the tenant's allowance */
    bool is_small;          /* The next slice is made without an allowance. */
    bool has_outgrown;      /* A slice has ended with STEP_OUTGROWN. */
    bool is_offloaded;      /* an I/O thread owns the fields below */
    bool is_gone;           /* the call ended while is_offloaded */

    struct proto_range range;
    enum range_stream_step step;
    int err;
    bool has_job;
    struct apply_range_job job;
    struct mvcc_view *view; /* NULL: read the store itself */
    struct arena view_arena;
    struct buf until; /* end of the key range that `view` covers */
    size_t sent_bytes;
    size_t round_end_bytes;      /* A round ends above this `sent_bytes`. */
    struct api_parts parts;      /* the current message */
    struct buf body;             /* the end of the current message */
    size_t message_bytes_target; /* target size of a message in bytes */
    int64_t message_keys;        /* keys in a message */
    bool is_sorted;              /* by a target other than the key */
    /* Only if is_sorted: the range has been read completely into `sorted`. */
    bool is_read;
    struct buf sorted;
    struct slice unsent; /* the part of `sorted` not sent yet */
};

/* ---- messages: on any thread ---- */
static bool range_stream_is_one_message(const struct range_stream *s)
{
    return s->range.limit < 0;
}

static size_t range_stream_message_size(const struct range_stream *s)
{
    return s->parts.size + s->body.size - API_BODY_ROOM;
}

/* A message ends at its number of keys, or at twice its target size. */
static void range_stream_begin_message(struct range_stream *s)
{
    buf_release(&s->body); /* no limit counts unused capacity */
    api_body_begin(&s->body);
    if (!range_stream_is_one_message(s)) {
        s->job.pause_sent = s->job.sent + s->message_keys;
        s->job.pause_bytes = 2 * s->message_bytes_target;
    }
}

/* Cuts the next message from a sorted response, at field boundaries. The last
 * message also gets the fields after the last key. */
static int range_stream_cut_sorted(struct range_stream *s)
{
    struct slice all = s->unsent, next = all;
    struct proto_field f;
    int64_t keys = 0;
    while (proto_next(&next, &f) > 0) {
        bool is_key = f.number == RANGE_RESPONSE_KVS;
        if (is_key && !range_stream_is_one_message(s) &&
            (keys == s->message_keys ||
             all.size - s->unsent.size >= 2 * s->message_bytes_target)) {
            break;
        }
        keys += is_key;
        s->unsent = next;
    }
    return buf_append(&s->body, all.data, all.size - s->unsent.size);
}

static void range_stream_adapt_keys(struct range_stream *s, size_t size)
{
    if (size < s->message_bytes_target / 2 && s->message_keys < INT32_MAX) {
        s->message_keys *= 2;
    } else if (size > 2 * s->message_bytes_target && s->message_keys > 1) {
        s->message_keys /= 2;
    }
}

/* RangeStreamResponse{RangeResponse{header, kvs ...}} */
static int range_stream_send(struct range_stream *s, struct grpc_call *call,
                             struct slice header)
{
    uint8_t head[API_HEADER_BYTES_MAX + 2 * VARINT_SIZE_MAX];
    uint8_t *to = proto_head(head, RANGE_STREAM_RESPONSE_RANGE_RESPONSE,
                             header.size + range_stream_message_size(s));
    to = proto_copy(to, header);
    int err = api_parts_add(&s->parts, &s->body);
    if (err == 0) {
        api_parts_send(&s->parts, call, slice_of(head, (size_t)(to - head)));
    }
    return err;
}

/* Returns true if a small stream now needs an allowance. */
static bool range_stream_exceeds_small(const struct range_stream *s)
{
    if (!s->is_small) {
        return false;
    }
    if (s->is_sorted) {
        return !s->is_read || s->sorted.size > ADMIT_SMALL_RESPONSE_BYTES;
    }
    return s->job.paused && (range_stream_is_one_message(s) ||
                             range_stream_message_size(s) == 0);
}

/* Reads one slice. *ret_whole: a message is complete; *ret_last: it is the last
 * one. */
static int range_stream_read(struct range_stream *s, struct mvcc *m,
                             bool *ret_whole, bool *ret_last)
{
    int err = 0;
    if (!s->is_sorted) {
        s->job.room_bytes =
            s->is_small
                ? API_BODY_ROOM + ADMIT_SMALL_RESPONSE_BYTES - s->sent_bytes
                : 0;
        err = api_parts_step(m, &s->parts, &s->job, &s->body);
        *ret_last = s->job.done;
        *ret_whole = s->job.done || s->job.paused;
        return err;
    }
    if (!s->is_read) {
        /* Memory may have been freed while the stream waited. */
        size_t max = api_body_bytes_max(s->parts.budget, 0);
        s->sorted.max = max > s->sorted.max ? max : s->sorted.max;
        err = apply_range_step(m, &s->job, &s->sorted);
        s->is_read = err == 0 && s->job.done;
        s->unsent = buf_slice(&s->sorted);
    }
    if (err == 0 && s->is_read && !range_stream_exceeds_small(s)) {
        err = range_stream_cut_sorted(s);
        *ret_whole = true;
        *ret_last = s->unsent.size == 0;
    }
    return err;
}

static int range_stream_count(struct range_stream *s)
{
    return api_parts_count(&s->parts, s->body.capacity + s->sorted.size +
                                          s->until.capacity +
                                          apply_range_held_bytes(&s->job) +
                                          mvcc_view_bytes(s->view));
}

/* A sorted range does not wait for its client: its memory is taken already, and
 * only as output does it count against the connection. */
static bool range_stream_is_ahead(const struct range_stream *s,
                                  const struct grpc_call *call)
{
    return !s->is_sorted && grpc_call_queued(call) > API_STREAM_QUEUE_BYTES;
}

/* Reads one slice, and sends the message if it is complete and not the last. */
static enum range_stream_step api_range_stream_step(struct range_stream *s,
                                                    struct grpc_call *call,
                                                    struct mvcc *m)
{
    bool is_whole = false, is_last = false;
    s->err = range_stream_read(s, m, &is_whole, &is_last);
    s->err = s->err ? s->err : range_stream_count(s);
    if (s->err || is_last) {
        return STEP_LAST;
    }
    if (range_stream_exceeds_small(s)) {
        return STEP_OUTGROWN;
    }
    if (!is_whole) {
        return s->job.is_short ? STEP_WAIT : STEP_MORE;
    }
    size_t size = range_stream_message_size(s);
    s->err = range_stream_send(s, call, (struct slice){NULL, 0});
    if (s->err) {
        return STEP_LAST;
    }
    range_stream_adapt_keys(s, size);
    range_stream_begin_message(s);
    s->sent_bytes += size;
    s->err = range_stream_count(s);
    return s->err                           ? STEP_LAST
           : range_stream_is_ahead(s, call) ? STEP_WAIT
                                            : STEP_MORE;
}

/* ---- the I/O thread ---- */
static bool api_range_stream_work(struct grpc_call *call, void *ctx)
{
    struct range_stream *s = ctx;
    uint64_t since_ns = s->meter ? clock_now_ns() : 0;
    bool yields = grpc_call_must_yield(call) && grpc_call_alive(call);
    s->step = yields ? STEP_WAIT : STEP_LAST;
    s->err = yields ? 0 : ERR_CLOSED;
    if (grpc_call_alive(call) && !yields) {
        s->step = api_range_stream_step(
            s, call, s->view ? mvcc_view_store(s->view) : NULL);
    }
    bool is_over = s->step != STEP_MORE || s->sent_bytes > s->round_end_bytes;
    if (is_over) {
        mvcc_view_free(s->view);
        s->view = NULL;
    }
    api_handover_worked(s->meter, since_ns);
    return is_over;
}

/* ---- the loop ---- */
/* While a stream waits for its client, its memory counts as an unread response,
 * because only unread responses cause a stalled connection to be closed. */
static void range_stream_set_paused(struct range_stream *s, bool is_paused)
{
    int64_t bytes = is_paused ? (int64_t)s->parts.unread_bytes : 0;
    memory_count(s->parts.budget, MEMORY_OUTPUT, bytes - s->paused_bytes);
    memory_count(s->parts.budget, MEMORY_READS, s->paused_bytes - bytes);
    s->paused_bytes = bytes;
}

/* Any number of streams may be between two messages, so the key at which a
 * stream continues is charged to its tenant, and so is the message of a small
 * stream. False: s->err is set. */
static bool range_stream_charge(struct range_stream *s)
{
    size_t bytes = s->job.from.capacity;
    if (s->is_small) {
        s->err = api_parts_charge(&s->parts, s->call, &s->charged_bytes);
    } else if (bytes > s->charged_bytes + CHARGE_BYTES_MIN) {
        s->err = api_charge(s->call, bytes - s->charged_bytes);
        s->charged_bytes = bytes;
    }
    return s->err == 0;
}

static void range_stream_release(struct range_stream *s)
{
    range_stream_set_paused(s, false);
    if (s->has_job) {
        apply_range_end(&s->job);
    }
    mvcc_view_free(s->view);
    s->has_job = false;
    s->view = NULL;
    arena_release(&s->view_arena);
    buf_release(&s->until);
    api_parts_release(&s->parts);
    buf_release(&s->body);
    buf_release(&s->sorted);
}

static void range_stream_free(struct range_stream *s)
{
    range_stream_release(s);
    free(s);
}

/* As in etcd, any change of users or roles ends the stream. */
static int range_stream_check_rights(const struct range_stream *s)
{
    return s->auth_revision != api_auth_revision(s->api) ? ERR_OLD_RIGHTS : 0;
}

static void api_range_stream_finish(struct range_stream *s)
{
    struct api *a = s->api;
    uint8_t header[API_HEADER_BYTES_MAX];
    int err = s->err ? s->err : range_stream_check_rights(s);
    if (err == 0) {
        err = range_stream_send(
            s, s->call, slice_of(header, api_header(a, s->revision, header)));
    }
    /* The call stays open until its client has read the last message. */
    range_stream_release(s);
    if (err) {
        api_fail(s->call, err);
    } else {
        grpc_finish(s->call, GRPC_OK, NULL);
    }
}

static void api_range_stream_schedule(struct range_stream *s);
static bool api_range_stream_start(struct waiter *w);

static void api_range_stream_await_allowance(struct grpc_call *call)
{
    struct api_stream *stream = grpc_call_ctx(call);
    struct range_stream *s = stream->state;
    if (s && grpc_call_alive(call)) {
        api_allowance_take(call, 0);
        api_queue_add(call, QUEUE_ALLOWANCE, &s->slices.waiter,
                      api_range_stream_start);
    }
}

/* A stream waits for an allowance only while it holds no output, because
 * waiting streams could otherwise use up that allowance, or keep memory short.
 * If the stream has sent nothing, it begins again later, at a newer revision.
 */
static void range_stream_outgrow(struct range_stream *s)
{
    s->has_outgrown = true;
    if (s->sent_bytes == 0) {
        range_stream_release(s);
        s->is_read = false;
    }
    if (!range_stream_charge(s)) {
        api_range_stream_finish(s);
    } else if (grpc_call_queued(s->call)) {
        grpc_call_on_drain(s->call, 0, api_range_stream_await_allowance);
    } else {
        api_range_stream_await_allowance(s->call);
    }
}

static void api_range_stream_drained(struct grpc_call *call)
{
    struct api_stream *stream = grpc_call_ctx(call);
    struct range_stream *s = stream->state;
    if (s && grpc_call_alive(call)) {
        range_stream_set_paused(s, false);
        api_range_stream_schedule(s);
    }
}

/* True: the queue is full; the stream continues when the client has read. */
static bool range_stream_wait_for_client(struct range_stream *s)
{
    if (!range_stream_is_ahead(s, s->call)) {
        return false;
    }
    range_stream_set_paused(s, true);
    grpc_call_on_drain(s->call, API_STREAM_QUEUE_BYTES / 4,
                       api_range_stream_drained);
    return true;
}

/* A view of the store from the next key on. NULL: the loop has to read. */
static struct mvcc_view *range_stream_new_view(struct range_stream *s,
                                               uint32_t thread)
{
    struct mvcc *m = *s->api->mvcc;
    const struct buf *from = &s->job.from;
    const struct mvcc_span span = {from->size ? buf_slice(from) : s->range.key,
                                   s->range.end};
    const struct mvcc_view_config of = {
        .spans = &span,
        .span_count = 1,
        .revision = s->job.range.revision,
        .thread = thread,
        .resume_key = &s->until,
        .budget = s->api->config.budget,
    };
    return mvcc_check_revision(m, of.revision) == 0
               ? mvcc_view_new(m, &s->view_arena, &of)
               : NULL;
}

static void api_range_stream_returned(struct grpc_call *call, void *ctx)
{
    struct range_stream *s = ctx;
    s->is_offloaded = false;
    s->job.until = (struct slice){NULL, 0}; /* the end of the freed view */
    buf_release(&s->until);
    arena_release(&s->view_arena);
    range_stream_count(s);
    if (s->is_gone) {
        range_stream_free(s);
    } else if (s->step == STEP_LAST || !range_stream_charge(s)) {
        api_range_stream_finish(s);
    } else if (!range_stream_wait_for_client(s)) {
        api_range_stream_schedule(s);
    }
}

static bool api_range_stream_offload(struct range_stream *s)
{
    int thread = grpc_call_thread(s->call);
    /* A sorted range cannot give up its view until all its keys are read. */
    if (thread < 0 || s->is_rationed || (s->is_sorted && !s->is_read)) {
        return false;
    }
    if (!s->is_read) {
        s->view = range_stream_new_view(s, (uint32_t)thread);
        s->job.until = s->view ? buf_slice(&s->until) : (struct slice){NULL, 0};
        if (s->view == NULL) {
            buf_release(&s->until);
            arena_release(&s->view_arena);
            return false;
        }
    }
    range_stream_count(s); /* the next slice reports any error */
    s->round_end_bytes = s->sent_bytes + API_STREAM_OFFLOADED_BYTES;
    s->is_offloaded = true;
    grpc_call_offload(s->call, api_range_stream_work, api_range_stream_returned,
                      s);
    return true;
}

/* Reads on the loop. A sorted range needs a view, or must be read in one slice,
 * because the store may not change until it is complete. A small sorted range
 * is sent in one step, so that the stream holds nothing without an allowance.
 */
static enum range_stream_step range_stream_step_on_loop(struct range_stream *s)
{
    struct api *a = s->api;
    bool is_held = s->is_sorted && !s->is_read && s->job.is_store_pinned;
    if (is_held && s->view == NULL) {
        s->err = api_view_on_loop(a, &s->job, &s->slices, &s->view);
    } else if (api_view_has_expired(a, &s->slices)) {
        s->err = API_SORT_TOO_SLOW;
    }
    if (s->err) {
        return STEP_LAST;
    }
    struct mvcc *m = s->view ? mvcc_view_store(s->view) : *a->mvcc;
    enum range_stream_step step;
    do {
        step = api_range_stream_step(s, s->call, m);
    } while (step == STEP_MORE &&
             (s->is_read ? s->is_small : is_held && s->view == NULL));
    if (s->is_read || step == STEP_LAST) {
        mvcc_view_free(s->view);
        s->view = NULL;
        s->slices.view_ms = 0;
    }
    return step;
}

static bool api_range_stream_next_slice(struct range_stream *s)
{
    s->err = range_stream_check_rights(s);
    if (s->err == 0 && api_range_stream_offload(s)) {
        return true;
    }
    enum range_stream_step step =
        s->err ? STEP_LAST : range_stream_step_on_loop(s);
    if (step == STEP_OUTGROWN) {
        range_stream_outgrow(s);
        return true;
    }
    if (step == STEP_LAST || !range_stream_charge(s)) {
        api_range_stream_finish(s);
        return true;
    }
    return step == STEP_WAIT && range_stream_wait_for_client(s);
}

static bool api_range_stream_run(struct waiter *w)
{
    struct range_stream *s =
        container_of(w, struct range_stream, slices.waiter);
    struct api *a = s->api;
    bool is_work = api_meter_begin(a, s->call);
    bool is_over = api_range_stream_next_slice(s);
    api_meter_end(a, is_work);
    return is_over;
}

static bool range_stream_may_be_small(const struct range_stream *s)
{
    size_t bytes = s->is_sorted ? s->sorted.size
                                : s->sent_bytes + s->parts.size + s->body.size;
    return !s->has_outgrown && !s->job.is_store_pinned &&
           bytes <= ADMIT_SMALL_RESPONSE_BYTES;
}

/* Takes the memory for the next slice. False: the allowance is used up. */
static bool range_stream_reserve(struct range_stream *s)
{
    bool is_short = !memory_admits_read(s->api->config.budget);
    s->is_small = is_short && range_stream_may_be_small(s);
    bool has_room =
        s->is_small
            ? api_allowance_take(s->call, ADMIT_SMALL_RESPONSE_BYTES)
            : api_allowance_take_half(s->call, s->parts.unread_bytes +
                                                   grpc_call_queued(s->call));
    s->is_small &= has_room;
    s->is_rationed = is_short && has_room;
    return has_room;
}

/* A small stream reserves nothing, so it checks memory again in its turn. */
static bool api_range_stream_run_rationed(struct waiter *w)
{
    struct range_stream *s =
        container_of(w, struct range_stream, slices.waiter);
    if ((s->is_small && !range_stream_reserve(s)) || !api_range_stream_run(w)) {
        api_range_stream_schedule(s);
    }
    return true;
}

/* While memory is short, only a stream that is small or within its tenant's
 * allowance goes on. */
static bool api_range_stream_ration(struct waiter *w)
{
    struct range_stream *s =
        container_of(w, struct range_stream, slices.waiter);
    range_stream_reserve(s);
    if (s->is_rationed) {
        api_queue_add(s->call, QUEUE_READ, w, api_range_stream_run_rationed);
    }
    return s->is_rationed;
}

static void api_range_stream_schedule(struct range_stream *s)
{
    if (!api_range_stream_ration(&s->slices.waiter)) {
        api_read_in_slices(s->call, &s->slices, api_range_stream_run,
                           api_range_stream_ration);
    }
}

static bool range_stream_is_listing(const struct range_stream *s)
{
    return grpc_call_metadata(s->call, API_LISTING_KEY).data &&
           s->range.end.size && s->range.limit == 0 && !s->range.count_only &&
           !s->is_sorted;
}

/* Returns false if the call has failed. */
static bool range_stream_begin(struct range_stream *s)
{
    struct api *a = s->api;
    int err = api_authorize_read(a, s->call, s->range.key, s->range.end);
    s->auth_revision = api_auth_revision(a);
    err = err ? err : apply_range_begin(*a->mvcc, &s->range, &s->job);
    if (err) {
        api_fail(s->call, err);
        return false;
    }
    s->has_job = true;
    s->job.is_listing = range_stream_is_listing(s);
    s->revision = mvcc_revision(*a->mvcc);
    s->message_keys = API_STREAM_FIRST_KEYS;
    range_stream_begin_message(s);
    return true;
}

static bool api_range_stream_start(struct waiter *w)
{
    struct range_stream *s =
        container_of(w, struct range_stream, slices.waiter);
    if (!range_stream_reserve(s)) {
        api_range_stream_await_allowance(s->call);
    } else if ((s->has_job || range_stream_begin(s)) &&
               (s->is_rationed || !api_pass_has_time(s->api) ||
                !api_range_stream_next_slice(s))) {
        api_range_stream_schedule(s);
    }
    return true;
}

static void api_range_stream_read_done(struct replica_read *rd, int err)
{
    struct range_stream *s = container_of(rd, struct range_stream, read);
    struct api *a = s->api;
    bool is_work = api_meter_begin(a, s->call);
    s->reading = false;
    if (err) {
        api_fail(s->call, err);
    } else {
        api_range_stream_start(&s->slices.waiter);
    }
    api_meter_end(a, is_work);
}

/* ---- the method ---- */
static int api_range_stream_check(const struct proto_range *r)
{
    int err = api_check_range(r);
    if (err) {
        return err;
    }
    bool by_key = r->sort_target == PB__RANGE_REQUEST__SORT_TARGET__KEY;
    if (r->sort_order != PB__RANGE_REQUEST__SORT_ORDER__NONE &&
        !(by_key && r->sort_order == PB__RANGE_REQUEST__SORT_ORDER__ASCEND)) {
        return API_STREAM_SORT;
    }
    bool filters = r->min_mod_revision || r->max_mod_revision ||
                   r->min_create_revision || r->max_create_revision;
    return filters ? API_STREAM_FILTER : 0;
}

static struct range_stream *range_stream_new(struct api_stream *stream,
                                             const struct proto_range *range)
{
    struct range_stream *s = mem_zalloc(sizeof *s);
    struct api *a = stream->api;
    s->api = a;
    s->call = stream->call;
    s->parts.budget = a->config.budget;
    s->meter = grpc_call_meter(s->call);
    s->range = *range;
    s->is_sorted = !range->count_only &&
                   range->sort_target != PB__RANGE_REQUEST__SORT_TARGET__KEY;
    s->message_bytes_target = a->config.request_bytes_max;
    buf_init(&s->sorted, 0);
    buf_init(&s->body, APPLY_BODY_BYTES_MAX);
    buf_init(&s->until, APPLY_BODY_BYTES_MAX);
    arena_init(&s->view_arena);
    list_init(&s->slices.waiter.link);
    return s;
}

void api_kv_range_stream(struct grpc_call *call, struct slice message)
{
    struct api_stream *stream = grpc_call_ctx(call);
    if (stream->state) {
        return; /* a second request message is ignored */
    }
    struct proto_range range;
    if (proto_decode_range(grpc_call_keep_message(call), &range)) {
        api_fail_unmarshal(call);
        return;
    }
    int err = api_range_stream_check(&range);
    if (err == 0 && range.serializable && api_cannot_catch_up(stream->api)) {
        err = API_NOT_JOINED;
    }
    err = err ? err : api_charge(call, sizeof(struct range_stream));
    if (err) {
        api_fail(call, err);
        return;
    }
    struct range_stream *s = range_stream_new(stream, &range);
    stream->state = s;
    if (api_can_read_locally(stream->api, range.serializable)) {
        api_range_stream_start(&s->slices.waiter);
        return;
    }
    s->reading = true;
    s->read.done = api_range_stream_read_done;
    replica_read(stream->api->config.replica, &s->read);
}

void api_kv_range_stream_end(struct grpc_call *call)
{
    struct api_stream *stream = grpc_call_ctx(call);
    struct range_stream *s = stream->state;
    if (s) {
        if (s->reading) {
            replica_read_cancel(stream->api->config.replica, &s->read);
        }
        list_remove(&s->slices.waiter.link);
        stream->state = NULL;
        s->is_gone = true;
        if (!s->is_offloaded) {
            range_stream_free(s);
        }
    }
    api_stream_end(call);
}
