/* Shared by unary calls: propose, read, wait, respond. */
#include <assert.h>
#include <stdlib.h>

#include "internal.h"
#include "proto/proto.h"

void *api_call_new_sized(struct grpc_call *call, size_t size)
{
    /* The method's on_end callback removes the call from api->calls. */
    assert(grpc_call_method(call)->on_end);
    struct api_call *c = arena_zalloc(grpc_call_arena(call), size);
    c->api = api_of(call);
    c->call = call;
    c->began_ms = api_now_ms(c->api);
    list_append(&c->api->calls, &c->link);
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
    const struct grpc_method *m = grpc_call_method(call);
    bool is_unary = m->on_end == api_call_end || m->on_end == api_session_end;
    return is_unary ? grpc_call_ctx(call) : NULL;
}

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
    const char *name;        /* the RPC's name */
    struct api_identity who; /* in `names` */
    uint8_t *names;
    struct api_reserved reserved;
    bool is_own; /* proposed by this member, not by the client */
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

static void detached_done(struct replica_proposal *p, int err)
{
    struct detached_proposal *o =
        container_of(p, struct detached_proposal, proposal);
    if (err == 0 && p->out) {
        struct api_change change = {.name = o->name,
                                    .who = o->who,
                                    .out = &o->out,
                                    .is_own = o->is_own,
                                    .is_detached = true};
        api_call_report(o->api, &change, &o->entry);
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
        o->who = api_identity_of(call);
        o->names = mem_alloc(o->who.user.size + o->who.address.size + 1);
        uint8_t *address = proto_copy(o->names, o->who.user);
        proto_copy(address, o->who.address);
        o->who.user.data = o->names;
        o->who.address.data = address;
        o->proposal.out = &o->out;
    }
    list_append(&a->detached, &o->link);
    return o;
}

/* The client has ended its call while the proposal may still be committed. The
 * hooks need the result, and its work stays reserved, so a detached proposal
 * takes its place. */
static void api_call_detach(struct api_call *c)
{
    struct replica *r = c->api->config.replica;
    if (c->proposal.type != RAFT_ENTRY_NORMAL) {
        replica_propose_cancel(r, &c->proposal);
        return;
    }
    struct detached_proposal *o = detached_new(c->api, c->call);
    o->proposal.done = detached_done;
    o->entry = c->entry;
    o->out.lost_keys.max = c->out.lost_keys.max;
    c->entry.data = NULL;
    o->reserved = c->reserved;
    c->reserved = (struct api_reserved){0};
    if (!replica_propose_leave(r, &c->proposal, &o->proposal)) {
        free_detached(o);
    }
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
    if (c->queued) {
        api_write_dequeue(c);
    }
    api_write_release(c->api, &c->reserved);
    api_entry_release(&c->entry);
    apply_out_release(&c->out);
}

bool api_is_leader(const struct api *a)
{
    return replica_status(a->config.replica)->role == RAFT_LEADER;
}

void api_call_fail(struct api_call *c, int err)
{
    if (c->failed) {
        c->failed(c, err);
    } else {
        api_fail(c->call, err);
    }
}

/* ---- entries ---- */
static struct bytes *api_encode_entry(uint32_t field, struct slice message,
                                      uint64_t id,
                                      const struct auth_caller *who)
{
    uint8_t front[2 * VARINT_SIZE_MAX], end[2 * VARINT_SIZE_MAX];
    struct slice user = who->user;
    size_t front_size =
        (size_t)(proto_u64(front, REQUEST_HEADER_ID, id) - front);
    size_t end_size =
        (size_t)(proto_u64(end, REQUEST_HEADER_AUTH_REVISION, who->revision) -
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

/* Builds the entry; API_* or ERR_* if it may not be proposed. Without a call it
 * is the member's own entry and gets root's permissions. */
static int api_call_prepare(struct api *a, struct replica_proposal *p,
                            uint32_t field, struct slice message,
                            const struct grpc_call *call)
{
    struct auth_caller who = {0};
    /* A login may carry an expired token, which is ignored. */
    bool has_token = call && field != ENTRY_AUTHENTICATE;
    int err = has_token ? api_get_caller(a, call, &who) : 0;
    err = err ? err : api_check_reserved(a, &who, field, message);
    if (err == 0 && field == ENTRY_LEASE_GRANT && call) {
        err = api_tenant_check_lease(a, call, &who);
        err = err ? err : api_memory_check_leases(a);
    }
    if (err) {
        return err;
    }
    if (!call) {
        who = api_root_caller(a);
    }
    p->id = a->config.callbacks.next_request_id(a->config.callbacks.ctx);
    p->type = RAFT_ENTRY_NORMAL;
    struct bytes *data = api_encode_entry(field, message, p->id, &who);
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
        a->applying = e->index;
        a->applied_entry = bytes_slice(e->data);
        api_work_begin(a, container_of(p, struct api_call, proposal)->call);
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
    c->index = err ? 0 : a->applying;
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
        a->has_exceeded_quota |=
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
        c->proceed(c);
    }
    a->applied_entry = (struct slice){NULL, 0};
    api_work_end(a, is_work);
}

void api_propose(struct api_call *c, uint32_t field, struct slice message,
                 void (*proceed)(struct api_call *c))
{
    int err = api_call_prepare(c->api, &c->proposal, field, message, c->call);
    if (err == 0 && c->api->writes.gate.peer_flush_lag &&
        !write_gate_admit_entry(&c->api->writes.gate, c->api->config.budget,
                                &api_charged_tenant(c->call)->writes.load,
                                message.size + sizeof(struct raft_entry))) {
        bytes_unref(c->proposal.data);
        c->proposal.data = NULL;
        err = API_TOO_MANY_REQUESTS;
    }
    if (err) {
        api_call_fail(c, err);
        return;
    }
    if (field == ENTRY_LEASE_GRANT) {
        api_write_reserve_lease(c);
    }
    api_entry_keep(c->api, c->call, &c->entry, field, message.size,
                   c->proposal.data, &c->out);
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
    int err = api_call_prepare(a, p, field, message, NULL);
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
    int err = api_call_prepare(a, p, field, message, NULL);
    return err ? err : replica_propose_leading(a->config.replica, p);
}

void api_propose_detached(struct api *a, const struct grpc_call *call,
                          uint32_t field, struct slice message)
{
    struct detached_proposal *o = detached_new(a, call);
    struct replica_proposal *p = &o->proposal;
    o->is_own = true;
    p->done = detached_done;
    if (api_call_prepare(a, p, field, message, NULL) != 0) {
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
    list_each(it, next, &a->detached)
    {
        struct detached_proposal *o =
            container_of(it, struct detached_proposal, link);
        replica_propose_cancel(a->config.replica, &o->proposal);
        free_detached(o);
    }
}

/* ---- reads and waits ---- */
static void api_call_read_done(struct replica_read *rd, int err)
{
    struct api_call *c = container_of(rd, struct api_call, read);
    struct api *a = c->api;
    bool is_work = api_work_begin(a, c->call);
    c->waiting = API_IDLE;
    c->ready_ms = api_now_ms(a);
    if (err) {
        api_call_fail(c, err);
    } else {
        api_call_take_turn(c, c->proceed);
    }
    api_work_end(a, is_work);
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

void api_wait_for(struct api *a, struct waiter *w,
                  bool (*poll)(struct waiter *w))
{
    w->run = poll;
    list_append(&a->waits, &w->link);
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

/* ---- responses ---- */
size_t api_header(const struct api *a, int64_t revision,
                  uint8_t to[API_HEADER_BYTES_MAX])
{
    enum { HEAD_BYTES = 2 }; /* tag and a size below 128 */
    uint8_t *fields = to + HEAD_BYTES;
    memcpy(fields, a->ids, sizeof a->ids);
    uint8_t *end = proto_u64(fields + a->ids_size, RESPONSE_HEADER_REVISION,
                             (uint64_t)revision);
    end = proto_u64(end, RESPONSE_HEADER_RAFT_TERM,
                    replica_term(a->config.replica));
    /* Every response has its header in the same field. */
    proto_head(to, PUT_RESPONSE_HEADER, (size_t)(end - fields));
    return (size_t)(end - to);
}

void api_header_pb(const struct api *a, int64_t revision,
                   Pb__ResponseHeader *ret_header)
{
    pb__response_header__init(ret_header);
    ret_header->cluster_id = a->config.members->cluster_id;
    ret_header->member_id = a->config.member_id;
    ret_header->revision = revision;
    ret_header->raft_term = replica_term(a->config.replica);
}

Pb__ResponseHeader *api_new_header(struct grpc_call *call)
{
    const struct api *a = api_of(call);
    Pb__ResponseHeader *header =
        arena_alloc(grpc_call_arena(call), sizeof *header);
    api_header_pb(a, mvcc_revision(*a->mvcc), header);
    return header;
}

void api_respond(struct api *a, struct grpc_call *call, int64_t revision,
                 struct slice body)
{
    uint8_t head[API_HEADER_BYTES_MAX + API_SMALL_BODY];
    size_t size = api_header(a, revision, head);
    if (body.size <= API_SMALL_BODY) {
        proto_copy(head + size, body);
        grpc_send_bytes(call, slice_of(head, size + body.size), NULL);
    } else {
        struct bytes *tail = bytes_copy(body);
        grpc_send_bytes(call, slice_of(head, size), tail);
        bytes_unref(tail);
    }
    grpc_finish(call, GRPC_OK, NULL);
}

void api_respond_body(struct api *a, struct grpc_call *call, int64_t revision,
                      struct buf *body)
{
    struct slice content = slice_from(buf_slice(body), API_BODY_ROOM);
    if (content.size <= API_SCRATCH_KEEP) {
        api_respond(a, call, revision, content);
        return;
    }
    uint8_t head[API_HEADER_BYTES_MAX];
    size_t size = api_header(a, revision, head);
    struct bytes *tail = api_body_detach(body);
    grpc_send_bytes(call, slice_of(head, size), tail);
    bytes_unref(tail);
    grpc_finish(call, GRPC_OK, NULL);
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
