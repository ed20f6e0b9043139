/* Leases, keys and queue places of Lock and Election, see session.h. */
#include "session.h"

#include <inttypes.h>

#include "proto/proto.h"

/* ---- failures ---- */
void api_session_fail(struct api_call *c, int err)
{
    struct api_status s = api_status_now(c->call, err);
    bool has_code = s.code == GRPC_DEADLINE_EXCEEDED || err == API_OVER_LIMIT;
    c->api->failure = err; /* for api_ended() */
    grpc_finish(c->call, has_code ? s.code : GRPC_UNKNOWN, s.text);
    c->api->failure = 0;
}

void *api_session_new(struct grpc_call *call, size_t size)
{
    /* The name is copied into the key, a Txn and the watches. */
    enum { REQUEST_COPIES = 13 };
    if (api_charge(call, REQUEST_COPIES * grpc_call_message(call).size)) {
        api_fail(call, API_OVER_LIMIT);
        return NULL;
    }
    struct api_session *s = api_call_new_sized(call, size);
    list_init(&s->wake.link);
    s->base.failed = api_session_fail;
    return s;
}

void api_session_respond_header(struct api_call *c)
{
    api_respond(c->api, c->call, c->out.revision, (struct slice){NULL, 0});
}

/* ---- proposals ---- */
/* The next step may propose, which must not happen while entries are being
 * applied. */
static void api_session_applied(struct api_call *c)
{
    api_call_await(c, QUEUE_READ, api_session_of(c)->proceed);
}

/* ---- the lease ---- */
static void api_session_granted(struct api_call *c)
{
    c->failed = api_session_fail;
    api_session_of(c)->next(api_session_of(c));
}

static void api_session_grant(struct api_call *c)
{
    struct api_session *s = api_session_of(c);
    uint8_t message[2 * (1 + VARINT_SIZE_MAX)];
    uint8_t *end =
        proto_u64(message, LEASE_GRANT_REQUEST_TTL, API_SESSION_TTL_S);
    end = proto_u64(end, LEASE_GRANT_REQUEST_ID, (uint64_t)s->lease);
    s->proceed = api_session_granted;
    api_propose_grant(c, slice_of(message, (size_t)(end - message)),
                      api_session_applied);
}

static void api_session_grant_failed(struct api_call *c, int err)
{
    if (!api_tenant_confirms_refusal(c, err, api_session_grant)) {
        api_session_fail(c, err);
    }
}

void api_session_begin(struct api_session *s, int64_t lease,
                       void (*next)(struct api_session *s))
{
    s->lease = lease;
    s->next = next;
    if (lease) {
        next(s);
        return;
    }
    struct api *a = s->base.api;
    int err = api_check_quota(a, APPLY_COST_LEASE);
    if (err) {
        api_session_fail(&s->base, err);
        return;
    }
    while (s->lease == 0) {
        s->lease = (int64_t)(a->config.callbacks.next_request_id(
                                 a->config.callbacks.ctx) &
                             INT64_MAX);
    }
    s->base.failed = api_session_grant_failed;
    api_session_grant(&s->base);
}

/* ---- transactions ---- */
static void api_session_write(struct api_session *s, const Pb__TxnRequest *txn,
                              uint64_t cost,
                              void (*applied)(struct api_call *c))
{
    struct api_call *c = &s->base;
    int err = api_check_quota(c->api, cost);
    err = err ? err : api_check_txn(txn, c->api->config.txn_ops_max);
    if (err) {
        api_session_fail(c, err);
        return;
    }
    apply_out_release(&c->out);
    apply_out_init(&c->out);
    size_t size = protobuf_c_message_get_packed_size(&txn->base);
    uint8_t *data = arena_alloc(grpc_call_arena(c->call), size);
    protobuf_c_message_pack(&txn->base, data);
    struct apply_write w = {.message = slice_of(data, size)};
    w.txn = grpc_unpack(c->call, &pb__txn_request__descriptor, w.message);
    if (w.txn) {
        api_write(c, &w, applied);
    }
}

void api_session_txn(struct api_session *s, const Pb__TxnRequest *txn,
                     uint64_t cost, void (*proceed)(struct api_call *c))
{
    s->proceed = proceed;
    api_session_write(s, txn, cost, api_session_applied);
}

/* Returns the last field of the message with this number; all zeros: none. */
static struct proto_field session_find_field(struct slice message,
                                             uint32_t number)
{
    struct proto_field f, found = {0};
    while (proto_next(&message, &f) > 0) {
        if (f.number == number) {
            found = f;
        }
    }
    return found;
}

bool api_txn_succeeded(const struct api_call *c)
{
    return session_find_field(buf_slice(&c->out.body), TXN_RESPONSE_SUCCEEDED)
               .value != 0;
}

/* ---- the key ---- */
struct slice api_session_prefix(struct arena *arena, struct slice name)
{
    uint8_t *text = arena_alloc(arena, name.size + 1);
    *proto_copy(text, name) = '/';
    return slice_of(text, name.size + 1);
}

static struct slice api_session_key_of(const struct api_session *s)
{
    struct arena *arena = grpc_call_arena(s->base.call);
    bool minus = s->lease < 0;
    uint64_t size = minus ? 0 - (uint64_t)s->lease : (uint64_t)s->lease;
    char hex[24];
    int n = snprintf(hex, sizeof hex, "%s%" PRIx64, minus ? "-" : "", size);
    uint8_t *text = arena_alloc(arena, s->prefix.size + (size_t)n);
    proto_copy(proto_copy(text, s->prefix), slice_of(hex, (size_t)n));
    return slice_of(text, s->prefix.size + (size_t)n);
}

/* The key in the Txn's last response; empty: that is no Range. */
static struct slice session_find_kv(const struct apply_out *out)
{
    struct slice txn = buf_slice(&out->body);
    struct slice op = session_find_field(txn, TXN_RESPONSE_RESPONSES).bytes;
    struct slice range =
        session_find_field(op, RESPONSE_OP_RESPONSE_RANGE).bytes;
    return session_find_field(range, RANGE_RESPONSE_KVS).bytes;
}

/* `version`: that of the key before the proposal. A key that another call has
 * written in the meantime stays, because that call may be this one's retry. */
static void session_undo_enter(struct api *a, const struct apply_out *out,
                               int64_t version, struct buf *ret_txn)
{
    struct slice kv = session_find_kv(out);
    int64_t written = (int64_t)session_find_field(kv, KEY_VALUE_VERSION).value;
    const struct api_place p = {
        session_find_field(kv, KEY_VALUE_KEY).bytes,
        (int64_t)session_find_field(kv, KEY_VALUE_CREATE_REVISION).value,
        out->revision};
    if (written == 1 || written == version + 1) {
        api_session_encode_leave(a, &p, ret_txn);
    }
}

static void session_go_on(struct api_call *c)
{
    api_session_of(c)->next(api_session_of(c));
}

static void session_entered(struct api_call *c)
{
    struct api_session *s = api_session_of(c);
    int64_t created = (int64_t)session_find_field(session_find_kv(&c->out),
                                                  KEY_VALUE_CREATE_REVISION)
                          .value;
    c->undo.encode = NULL;
    s->mod_revision = c->out.revision;
    s->create_revision = created ? created : s->mod_revision;
    s->queued = true;
    /* For an existing key, etcd reports the revision before the update. */
    s->header_revision =
        s->mod_revision - (s->create_revision != s->mod_revision);
    buf_release(&c->out.body);
    api_call_await(c, QUEUE_READ, session_go_on);
}

void api_session_enter(struct api_session *s,
                       void (*next)(struct api_session *s))
{
    s->prefix = api_session_prefix(grpc_call_arena(s->base.call), s->name);
    s->key = api_session_key_of(s);
    s->next = next;
    int err = api_session_may_read(s->base.api, s->base.call, s->prefix);
    if (err) {
        api_session_fail(&s->base, err);
        return;
    }
    Pb__Compare absent = PB__COMPARE__INIT;
    absent.target = PB__COMPARE__COMPARE_TARGET__CREATE;
    absent.target_union_case = PB__COMPARE__TARGET_UNION_CREATE_REVISION;
    absent.key = proto_binary(s->key);
    Pb__PutRequest put = PB__PUT_REQUEST__INIT;
    put.key = proto_binary(s->key);
    put.value = proto_binary(s->value);
    put.lease = s->lease;
    Pb__RangeRequest get = PB__RANGE_REQUEST__INIT;
    get.key = proto_binary(s->key);
    get.keys_only = true;
    Pb__PutRequest touch = PB__PUT_REQUEST__INIT;
    touch.key = put.key;
    touch.ignore_value = touch.ignore_lease = true;
    Pb__RequestOp write = PB__REQUEST_OP__INIT, rewrite = write, read = write;
    write.request_case = rewrite.request_case =
        PB__REQUEST_OP__REQUEST_REQUEST_PUT;
    write.request_put = &put;
    rewrite.request_put = &touch;
    read.request_case = PB__REQUEST_OP__REQUEST_REQUEST_RANGE;
    read.request_range = &get;
    Pb__TxnRequest txn = PB__TXN_REQUEST__INIT;
    txn.compare = (Pb__Compare *[]){&absent};
    txn.success = (Pb__RequestOp *[]){&write, &read};
    txn.failure = (Pb__RequestOp *[]){&rewrite, &read};
    if (s->keeps_value) {
        txn.n_compare = txn.n_success = 1;
        txn.n_failure = 2;
    } else {
        txn.n_success = 2;
    }
    struct mvcc_stat known;
    bool exists = mvcc_stat(*s->base.api->mvcc, s->key, &known) == 0;
    s->base.undo =
        (struct api_undo){session_undo_enter, exists ? known.version : 0};
    api_session_write(s, &txn, apply_cost_put(s->key, s->value),
                      session_entered);
}
