/* Proposes the entries of clients and of the member itself. */
#include <stdlib.h>

#include "internal.h"

/* Completes the change, and passes it to the hooks. */
static void api_call_report(struct api *a, struct api_change *change,
                            const struct api_entry *entry)
{
    change->is_kept = entry->data != NULL;
    change->field = entry->field;
    change->message = entry->message;
    API_CALL_HOOKS(a, applied, change);
}

/* ---- proposals without a waiting call ---- */

struct detached_proposal {
    struct list link;
    struct api *api;
    struct replica_proposal proposal;
    /* Only for entries caused by a client's call: */
    struct apply_out out;
    struct api_entry entry;
    const char *name;           /* the RPC's name */
    struct api_identity caller; /* in `names` */
    uint8_t *names;
    struct api_reserved reserved;
    bool is_own; /* proposed by this member, not by the client */
    struct api_undo undo;
};

static void free_detached(struct detached_proposal *o)
{
    list_remove(&o->link);
    apply_out_release(&o->out);
    api_entry_release(&o->entry);
    free(o->names);
    api_write_release(o->api, &o->reserved);
    free(o);
}

static int api_call_prepare(struct api *a, struct replica_proposal *p,
                            uint32_t field, struct slice message,
                            struct auth_caller caller);

/* False: there is nothing to undo. Otherwise `o` has a new entry. */
static bool detached_undo(struct detached_proposal *o)
{
    struct buf txn = BUF_INIT(SIZE_MAX);
    struct replica_proposal *p = &o->proposal;
    o->undo.encode(o->api, &o->out, o->undo.note, &txn);
    o->undo.encode = NULL;
    o->is_own = true;
    *p = (struct replica_proposal){.done = p->done, .out = p->out};
    bool has_entry =
        txn.size && api_call_prepare(o->api, p, ENTRY_TXN, buf_slice(&txn),
                                     api_root_caller(o->api)) == 0;
    if (has_entry) {
        if (o->entry.data) {
            api_entry_set(&o->entry, ENTRY_TXN, txn.size, p->data);
        }
        api_write_release(o->api, &o->reserved);
        apply_out_release(&o->out);
        apply_out_init(&o->out);
        replica_propose(o->api->config.replica, p);
    }
    buf_release(&txn);
    return has_entry;
}

static void detached_done(struct replica_proposal *p, int err)
{
    struct detached_proposal *o =
        container_of(p, struct detached_proposal, proposal);
    if (err == 0 && p->out) {
        struct api_change change = {.name = o->name,
                                    .who = o->caller,
                                    .out = &o->out,
                                    .is_own = o->is_own,
                                    .is_detached = true};
        api_call_report(o->api, &change, &o->entry);
        if (o->undo.encode && o->out.err == 0 && detached_undo(o)) {
            return;
        }
    }
    free_detached(o);
}

/* `call`: the client's call that caused the proposal, which may have ended;
 * NULL: none. */
static struct detached_proposal *detached_new(struct api *a,
                                              const struct grpc_call *call)
{
    struct detached_proposal *o = mem_zalloc(sizeof *o);
    o->api = a;
    apply_out_init(&o->out);
    if (call) {
        o->name = api_rpc_of(a, call)->name;
        o->caller = api_identity_of(call);
        o->names = mem_alloc(o->caller.user.size + o->caller.address.size + 1);
        uint8_t *address = proto_copy(o->names, o->caller.user);
        proto_copy(address, o->caller.address);
        o->caller.user.data = o->names;
        o->caller.address.data = address;
        o->proposal.out = &o->out;
    }
    list_append(&a->calls->detached, &o->link);
    return o;
}

/* The client has ended its call while the proposal may still be committed. The
 * hooks need the result, and its work stays reserved, so a detached proposal
 * takes its place. */
void api_call_detach(struct api_call *c)
{
    struct replica *r = c->api->config.replica;
    if (c->proposal.type != RAFT_ENTRY_NORMAL) {
        replica_propose_cancel(r, &c->proposal);
        return;
    }
    struct detached_proposal *o = detached_new(c->api, c->call);
    o->proposal.done = detached_done;
    o->undo = c->undo;
    o->entry = c->entry;
    o->out.lost_keys.max = c->out.lost_keys.max;
    c->entry.data = NULL;
    o->reserved = c->reserved;
    c->reserved = (struct api_reserved){0};
    if (!replica_propose_leave(r, &c->proposal, &o->proposal)) {
        free_detached(o);
    }
}

/* ---- entries ---- */
static struct bytes *api_encode_entry(uint32_t field, struct slice message,
                                      uint64_t id,
                                      const struct auth_caller *caller)
{
    uint8_t front[2 * VARINT_SIZE_MAX], end[2 * VARINT_SIZE_MAX];
    struct slice user = caller->user;
    size_t front_size =
        (size_t)(proto_u64(front, REQUEST_HEADER_ID, id) - front);
    size_t end_size = (size_t)(proto_u64(end, REQUEST_HEADER_AUTH_REVISION,
                                         caller->revision) -
                               end);
    size_t user_size =
        user.size
            ? proto_head_size(REQUEST_HEADER_USERNAME, user.size) + user.size
            : 0;
    size_t header_size = front_size + user_size + end_size;
    size_t size = proto_head_size(field, message.size) + message.size +
                  proto_head_size(ENTRY_HEADER, header_size) + header_size;
    struct bytes *b = bytes_new(size);
    uint8_t *to = proto_head(b->data, field, message.size);
    to = proto_copy(to, message);
    to = proto_head(to, ENTRY_HEADER, header_size);
    to = proto_copy(to, slice_of(front, front_size));
    if (user.size) {
        to = proto_head(to, REQUEST_HEADER_USERNAME, user.size);
        to = proto_copy(to, user);
    }
    proto_copy(to, slice_of(end, end_size));
    return b;
}

/* Builds the entry. API_REQUEST_TOO_LARGE. */
static int api_call_prepare(struct api *a, struct replica_proposal *p,
                            uint32_t field, struct slice message,
                            struct auth_caller caller)
{
    p->id = a->config.callbacks.next_request_id(a->config.callbacks.ctx);
    p->type = RAFT_ENTRY_NORMAL;
    struct bytes *data = api_encode_entry(field, message, p->id, &caller);
    if (data->size > a->config.request_bytes_max) {
        bytes_unref(data);
        return API_REQUEST_TOO_LARGE;
    }
    p->data = data;
    return 0;
}

static void api_call_proposal_done(struct replica_proposal *p, int err);

void api_applying(struct api *a, const struct raft_entry *e,
                  struct replica_proposal *p)
{
    if (p && p->out && e->type == RAFT_ENTRY_NORMAL) {
        struct apply_out *out = p->out;
        const struct api_call *c =
            p->done == api_call_proposal_done
                ? container_of(p, struct api_call, proposal)
                : NULL;
        out->body.max = api_body_bytes_max(a->config.budget,
                                           c ? c->reserved.response_bytes : 0);
    }
    if (p && p->done == api_call_proposal_done) {
        a->calls->applying = e->index;
        a->calls->applied_entry = bytes_slice(e->data);
        api_meter_begin(a, container_of(p, struct api_call, proposal)->call);
    }
}

static void api_call_proposal_done(struct replica_proposal *p, int err)
{
    struct api_call *c = container_of(p, struct api_call, proposal);
    struct api *a = c->api;
    /* api_applying() has started the measurement, except when the proposal
     * failed. */
    bool is_work =
        err == 0 && a->metered && a->metered == grpc_call_meter(c->call);
    c->waiting = API_IDLE;
    c->ready_ms = api_now_ms(a);
    c->index = err ? 0 : a->calls->applying;
    list_remove(&c->deferral.link);
    api_write_release(a, &c->reserved);
    if (err == 0) {
        struct api_change change = {.name = api_rpc_of(a, c->call)->name,
                                    .who.address = grpc_call_address(c->call),
                                    .out = &c->out};
        if (c->entry.data) {
            change.who = api_identity_as(a, c->call, c->out.user);
        }
        api_call_report(a, &change, &c->entry);
        a->calls->has_exceeded_quota |=
            c->out.err == ERR_NO_SPACE &&
            !apply_alarm_active(a->config.apply, PB__ALARM_TYPE__NOSPACE);
    }
    if (err == ERR_NO_LEADER) {
        /* The request timeout has passed while the proposal waited for a
         * leader. */
        err = API_NO_LEADER_DEADLINE;
    } else if (err == ERR_AGAIN) {
        err = API_TOO_MANY_REQUESTS;
    }
    if (err == 0 && !c->handles_apply_errors) {
        err = c->out.err;
    }
    if (err) {
        api_call_fail(c, err);
    } else {
        if (c->guard_bytes) {
            api_inherited_drop_guard(&c->out.body);
        }
        c->proceed(c);
    }
    a->calls->applied_entry = (struct slice){NULL, 0};
    api_meter_end(a, is_work);
}

/* A request that waits for a read index; in the call's memory. */
struct api_recheck {
    uint32_t field;
    struct slice message;
    void (*proceed)(struct api_call *c);
};

static void api_propose_again(struct api_call *c)
{
    api_propose(c, c->recheck->field, c->recheck->message, c->recheck->proceed);
}

/* A follower may lack the entry that has granted a permission, so it denies a
 * request only after a read index. */
static void api_propose_inherited(struct api_call *c,
                                  const struct auth_caller *caller,
                                  uint32_t field, struct slice message,
                                  void (*proceed)(struct api_call *c))
{
    struct arena arena;
    arena_init(&arena);
    int err = api_inherited_prepare(c, caller, field, &arena, &message);
    if (err == 0) {
        api_propose_as(c, caller, field, message, proceed);
    } else if (c->is_read || api_is_leader(c->api)) {
        api_call_fail(c, err);
    } else {
        struct arena *own = grpc_call_arena(c->call);
        c->recheck = arena_alloc(own, sizeof *c->recheck);
        /* The hooks need the client's request if it is denied. */
        message = message.data == grpc_call_message(c->call).data
                      ? grpc_call_keep_message(c->call)
                      : arena_slice(own, message);
        *c->recheck = (struct api_recheck){field, message, proceed};
        api_read(c, api_propose_again);
    }
    arena_release(&arena);
}

void api_propose(struct api_call *c, uint32_t field, struct slice message,
                 void (*proceed)(struct api_call *c))
{
    struct auth_caller caller = {0};
    /* A login may carry an expired token, which is ignored. */
    int err = field == ENTRY_AUTHENTICATE
                  ? 0
                  : api_get_caller(c->api, c->call, &caller);
    if (err == 0 && caller.user.size) {
        err = api_check_reserved(c->api, &caller, field, message);
    }
    c->guard_bytes = 0;
    if (err) {
        api_call_fail(c, err);
    } else if (apply_quirks(c->api->config.apply)) {
        api_propose_inherited(c, &caller, field, message, proceed);
    } else {
        api_propose_as(c, &caller, field, message, proceed);
    }
}

void api_propose_as(struct api_call *c, const struct auth_caller *caller,
                    uint32_t field, struct slice message,
                    void (*proceed)(struct api_call *c))
{
    int err = api_call_prepare(c->api, &c->proposal, field, message, *caller);
    if (err == 0 && c->api->writes->gate.peer_flush_lag &&
        !write_gate_admit_entry(&c->api->writes->gate, c->api->config.budget,
                                &api_charged_tenant(c->call)->writes.load,
                                message.size + sizeof(struct raft_entry))) {
        bytes_unref(c->proposal.data);
        c->proposal.data = NULL;
        err = API_TOO_MANY_REQUESTS;
    }
    if (err) {
        api_write_release(c->api, &c->reserved);
        api_call_fail(c, err);
        return;
    }
    api_entry_keep(c->api, c->call, &c->entry, field, message.size,
                   c->proposal.data, &c->out);
    c->entry.message.size -= c->entry.data ? c->guard_bytes : 0;
    c->proposal.out = &c->out;
    c->proposal.done = api_call_proposal_done;
    c->proceed = proceed;
    c->waiting = API_PROPOSED;
    c->proposed_bytes = (uint32_t)message.size;
    c->requested_ms = api_now_ms(c->api);
    api_call_propose_in_turn(c);
}

int api_propose_own(struct api *a, struct replica_proposal *p, uint32_t field,
                    struct slice message,
                    void (*done)(struct replica_proposal *p, int err))
{
    *p = (struct replica_proposal){.done = done, .out = p->out};
    int err = api_call_prepare(a, p, field, message, api_root_caller(a));
    if (err == 0) {
        replica_propose(a->config.replica, p);
    }
    return err;
}

int api_propose_leading(struct api *a, struct replica_proposal *p,
                        uint32_t field, struct slice message,
                        void (*done)(struct replica_proposal *p, int err))
{
    *p = (struct replica_proposal){.done = done, .out = p->out};
    int err = api_call_prepare(a, p, field, message, api_root_caller(a));
    return err ? err : replica_propose_leading(a->config.replica, p);
}

void api_propose_detached(struct api *a, const struct grpc_call *call,
                          uint32_t field, struct slice message)
{
    struct detached_proposal *o = detached_new(a, call);
    struct replica_proposal *p = &o->proposal;
    o->is_own = true;
    p->done = detached_done;
    if (api_call_prepare(a, p, field, message, api_root_caller(a)) != 0) {
        free_detached(o);
        return;
    }
    if (call) {
        api_entry_keep(a, call, &o->entry, field, message.size, p->data,
                       &o->out);
    }
    /* This entry skips the turns: the later a canceled Lock's key is deleted,
     * the likelier it is that a retry on another member has adopted the key. */
    replica_propose(a->config.replica, p);
}

void api_propose_txn(struct api *a, struct slice txn)
{
    api_propose_detached(a, NULL, ENTRY_TXN, txn);
}

void api_propose_detached_stop(struct api *a)
{
    list_each(it, next, &a->calls->detached)
    {
        struct detached_proposal *o =
            container_of(it, struct detached_proposal, link);
        replica_propose_cancel(a->config.replica, &o->proposal);
        free_detached(o);
    }
}
