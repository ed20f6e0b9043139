/* The life of a unary call that waits for an entry, a read index or a
 * condition. */
#include <assert.h>

#include "internal.h"
#include "proto/proto.h"

void *api_call_new_sized(struct grpc_call *call, size_t size)
{
    /* The method's on_end callback removes the call from api->calls->unary. */
    assert(grpc_call_method(call)->on_end);
    struct api_call *c = arena_zalloc(grpc_call_arena(call), size);
    c->api = api_of(call);
    c->call = call;
    c->began_ms = api_now_ms(c->api);
    list_append(&c->api->calls->unary, &c->link);
    list_init(&c->wait.link);
    list_init(&c->deferral.link);
    apply_out_init(&c->out);
    grpc_call_set_ctx(call, c);
    return c;
}

struct api_call *api_call_new(struct grpc_call *call)
{
    return api_call_new_sized(call, sizeof(struct api_call));
}

struct api_call *api_call_new_with(struct grpc_call *call, size_t bytes)
{
    return api_call_new_sized(call, sizeof(struct api_call) + bytes);
}

void *api_call_data(struct api_call *c)
{
    return c + 1;
}

struct api_call *api_call_of(const struct grpc_call *call)
{
    return api_rpc_of(api_of(call), call)->has_api_call ? grpc_call_ctx(call)
                                                        : NULL;
}

void api_call_end(struct grpc_call *call)
{
    struct api_call *c = grpc_call_ctx(call);
    if (!c) {
        return;
    }
    if (c->waiting == API_PROPOSED) {
        api_call_detach(c);
    } else if (c->waiting == API_READING) {
        replica_read_cancel(c->api->config.replica, &c->read);
    }
    c->waiting = API_IDLE;
    list_remove(&c->link);
    list_remove(&c->wait.link);
    list_remove(&c->deferral.link);
    if (c->release) {
        c->release(c);
    }
    if (c->dequeue) {
        c->dequeue(c);
    }
    api_write_release(c->api, &c->reserved);
    api_entry_release(&c->entry);
    apply_out_release(&c->out);
}

void api_call_fail(struct api_call *c, int err)
{
    if (c->failed) {
        c->failed(c, err);
    } else {
        api_fail(c->call, err);
    }
}

/* ---- reads and waits ---- */
static void api_call_read_done(struct replica_read *rd, int err)
{
    struct api_call *c = container_of(rd, struct api_call, read);
    struct api *a = c->api;
    bool is_work = api_meter_begin(a, c->call);
    c->waiting = API_IDLE;
    c->ready_ms = api_now_ms(a);
    if (err) {
        api_call_fail(c, err);
    } else {
        api_set_caught_up(a);
        api_call_take_turn(c, c->proceed);
    }
    api_meter_end(a, is_work);
}

void api_read(struct api_call *c, void (*proceed)(struct api_call *c))
{
    c->read.done = api_call_read_done;
    c->proceed = proceed;
    c->waiting = API_READING;
    c->requested_ms = api_now_ms(c->api);
    c->is_read = true;
    replica_read(c->api->config.replica, &c->read);
}

static bool api_call_on_poll(struct waiter *w)
{
    struct api_call *c = container_of(w, struct api_call, wait);
    return c->poll(c);
}

void api_call_poll(struct api_call *c, bool (*poll)(struct api_call *c))
{
    c->poll = poll;
    if (!poll(c)) {
        api_wait_for(c->api, &c->wait, api_call_on_poll);
    }
}

void api_respond_applied(struct api_call *c)
{
    /* The call may outlive the pass, and only what is sent counts as unread. */
    struct buf body = c->out.body;
    c->out.body = (struct buf)BUF_INIT(body.max);
    if (body.size <= API_SCRATCH_KEEP) {
        api_respond(c->api, c->call, c->out.revision, buf_slice(&body));
    } else {
        api_body_adopt(&body);
        api_respond_body(c->api, c->call, c->out.revision, &body);
    }
    buf_release(&body);
}

struct slice api_entry_of(const struct grpc_call *call, uint32_t *ret_field)
{
    const struct api_call *c = api_call_of(call);
    if (c == NULL || c->entry.data == NULL) {
        return slice_of(NULL, 0);
    }
    *ret_field = c->entry.field;
    return c->entry.message;
}

bool api_tenant_confirms_refusal(struct api_call *c, int err,
                                 void (*again)(struct api_call *c))
{
    struct api *a = c->api;
    if (err != API_OVER_LIMIT || c->is_read || api_is_leader(a)) {
        return false;
    }
    a->refused_counts[a->last_refusal_kind]--;
    api_read(c, again);
    return true;
}
