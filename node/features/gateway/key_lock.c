/*
 * Locks, and the renewal of lifetimes. A lock is that of the Lock service, so
 * it also excludes clients of gRPC. Its lease is renewed while the request
 * waits, and once more at the grant, where the lifetime thereby begins.
 */
#include "key.h"
#include "proto/proto.h"
#include "proto/rpc.pb-c.h"

enum { RENEWALS_PER_LIFETIME = 3, RENEWAL_MS_MAX = 10000 };

/* ---- renewal ---- */

/* Keeps the remaining seconds; 0: the lease has ended. */
static void key_take_renewal(struct gateway_call *c, struct slice message)
{
    struct proto_field f;
    c->key->renewed_s = 0;
    while (proto_next(&message, &f) == 1) {
        if (f.number == LEASE_KEEP_ALIVE_RESPONSE_TTL) {
            c->key->renewed_s = (int64_t)f.value;
        }
    }
}

static struct buf *key_renewal_message(struct gateway_call *c, int64_t lease)
{
    struct buf *m = key_message(c);
    proto_add_u64(m, LEASE_KEEP_ALIVE_REQUEST_ID, (uint64_t)lease);
    return m;
}

static void key_renewed(struct gateway_call *c)
{
    if (c->key->renewed_s <= 0) {
        key_refuse(c, 404, KEY_MISSING);
    } else {
        key_answer(c, 204, NULL, slice_str(""));
    }
}

static void key_renew_lease_of_key(struct gateway_call *c)
{
    static const struct key_step step = {RPC_PATH(Lease, LeaseKeepAlive),
                                         key_take_renewal, key_renewed};
    if (c->key->revision == 0) {
        key_refuse(c, 404, KEY_MISSING);
    } else if (c->key->lease_of_key == 0) {
        key_refuse(c, 409, "the key has no TTL");
    } else {
        key_renewal_message(c, c->key->lease_of_key);
        key_call(c, &step);
    }
}

void key_renew(struct gateway_call *c)
{
    gateway_metadata_set(&c->metadata, API_RENEWAL_KEY, "1");
    key_look_up(c, false, key_renew_lease_of_key);
}

/* ---- the grant ---- */

/* Keeps the path that ends the lock when it is deleted. */
static void key_keep_lock_path(struct gateway_call *c, struct slice key)
{
    c->answer.size = 0;
    buf_append_str(&c->answer, GATEWAY_KEY_PREFIX);
    key_put_name(&c->answer, key);
    buf_append_byte(&c->answer, '\n');
}

static void key_refuse_expired_lock(struct gateway_call *c)
{
    key_refuse(c, 503, "the lock expired before it was granted; try again");
}

static void key_answer_lock(struct gateway_call *c)
{
    if (c->key->renewed_s <= 0) {
        key_refuse_expired_lock(c);
        return;
    }
    key_add_revision(c, c->key->store_revision);
    key_answer(c, 200, KEY_TEXT, buf_slice(&c->answer));
}

static void key_locked(struct gateway_call *c)
{
    static const struct key_step step = {RPC_PATH(Lease, LeaseKeepAlive),
                                         key_take_renewal, key_answer_lock};
    key_interrupt(c);
    c->key->has_lock = true;
    key_renewal_message(c, c->key->lease);
    key_call(c, &step);
}

/* ---- waiting ---- */

/* If the lease has ended, the Lock service reports that. */
static void key_lock_renewed(struct gateway_call *c)
{
    c->key->stale_tokens = 0;
}

/* The Lock call continues during a login, so the request keeps its place. */
static void key_lock_not_renewed(struct gateway_call *c, enum grpc_code code,
                                 const char *text)
{
    if (key_needs_login(c->key, code, text)) {
        key_login_again(c);
    } else {
        key_fail(c, code, text);
    }
}

static void key_lock_renew(void *ctx)
{
    static const struct key_step step = {RPC_PATH(Lease, LeaseKeepAlive),
                                         key_take_renewal, key_lock_renewed,
                                         key_lock_not_renewed};
    struct gateway_call *c = ctx;
    /* An earlier renewal or its login may still be in progress. */
    if (c->rpc == NULL && c->key->queue == NULL) {
        key_renewal_message(c, c->key->lease);
        key_call(c, &step);
    }
}

static void key_lock_on_message(void *ctx, struct slice message)
{
    struct gateway_call *c = ctx;
    struct proto_field f;
    while (proto_next(&message, &f) == 1) {
        if (f.number == LOCK_RESPONSE_HEADER) {
            c->key->store_revision = key_read_header(f.bytes);
        } else if (f.number == LOCK_RESPONSE_KEY) {
            key_keep_lock_path(c, f.bytes);
        }
    }
}

static void key_lock_on_status(void *ctx, enum grpc_code code, const char *text)
{
    struct gateway_call *c = ctx;
    c->key->lock = NULL;
    if (code == GRPC_OK) {
        key_queue_leave(c->key);
        key_locked(c);
    } else if (strcmp(text, api_status_of(API_SESSION_EXPIRED).text) == 0) {
        key_queue_leave(c->key);
        key_refuse_expired_lock(c);
    } else {
        /* As in etcd, the Lock service drops the codes of most errors. */
        key_fail(c, code == GRPC_UNKNOWN ? api_code_of_text(text) : code, text);
    }
}

static void key_lock_ask(struct gateway_call *c)
{
    static const struct grpc_client_handler handler = {key_lock_on_message,
                                                       key_lock_on_status};
    struct gateway_key *k = c->key;
    /* The lease was granted, so its seconds fit as milliseconds. */
    uint64_t ms = (uint64_t)k->request.ttl_s * 1000 / RENEWALS_PER_LIFETIME;
    ms = ms < RENEWAL_MS_MAX ? ms : RENEWAL_MS_MAX;
    k->timer = timer_new(c->gateway->config.loop, key_lock_renew, c);
    timer_start(k->timer, ms, ms);
    struct buf *m = key_message(c);
    proto_add_bytes(m, LOCK_REQUEST_NAME, k->request.name);
    proto_add_u64(m, LOCK_REQUEST_LEASE, (uint64_t)k->lease);
    k->lock = key_start_rpc(c, RPC_PATH(Lock, Lock), &handler);
    grpc_client_half_close(k->lock);
}

static void key_lock_wait(struct gateway_call *c)
{
    if (c->key->lock == NULL) {
        key_lock_ask(c);
    }
    if (c->key->stale_tokens) { /* A renewal may have failed. */
        key_lock_renew(c);
    }
}

/* ---- without waiting ---- */

static void key_lock_tried(struct gateway_call *c)
{
    if (c->key->succeeded) {
        key_locked(c);
    } else {
        key_refuse(c, 409, "the lock is held by another client");
    }
}

/* Creates the key that the Lock service would create, NAME/LEASE, if there is
 * no other one under NAME/. */
static void key_lock_try(struct gateway_call *c)
{
    static const struct key_step step = {RPC_PATH(KV, Txn), key_take_txn,
                                         key_lock_tried};
    struct slice name = c->key->request.name;
    struct buf key = BUF_INIT(SIZE_MAX);
    struct buf *m = key_message(c);
    size_t outer, inner;
    buf_append_slice(&key, name);
    buf_append_byte(&key, '/' + 1);
    proto_begin(m, TXN_REQUEST_COMPARE, &outer);
    proto_add_u64(m, COMPARE_TARGET, PB__COMPARE__COMPARE_TARGET__CREATE);
    proto_add_bytes(m, COMPARE_RANGE_END, buf_slice(&key));
    key.data[name.size] = '/';
    proto_add_bytes(m, COMPARE_KEY, buf_slice(&key));
    proto_end(m, outer);
    buf_printf(&key, "%llx", (unsigned long long)c->key->lease);
    proto_begin(m, TXN_REQUEST_SUCCESS, &outer);
    proto_begin(m, REQUEST_OP_REQUEST_PUT, &inner);
    proto_add_bytes(m, PUT_REQUEST_KEY, buf_slice(&key));
    proto_add_u64(m, PUT_REQUEST_LEASE, (uint64_t)c->key->lease);
    proto_end(m, inner);
    proto_end(m, outer);
    key_keep_lock_path(c, buf_slice(&key));
    buf_release(&key);
    key_call(c, &step);
}

void key_lock(struct gateway_call *c)
{
    if (c->key->has_lock) {
        key_locked(c);
    } else if (c->key->request.is_impatient) {
        key_lock_try(c);
    } else {
        key_lock_wait(c);
    }
}
