/* Starts requests for keys, makes their gRPC calls, and reads keys. */
#include "key.h"

#include <stdlib.h>

#include "base/mem.h"
#include "proto/proto.h"
#include "proto/rpc.pb-c.h"

/* ---- gRPC calls ---- */

struct buf *key_message(struct gateway_call *c)
{
    c->gateway->wire.size = 0;
    return &c->gateway->wire;
}

static void key_on_message(void *ctx, struct slice message)
{
    struct gateway_call *c = ctx;
    c->key->step->on_message(c, message);
}

static void key_on_status(void *ctx, enum grpc_code code, const char *text)
{
    struct gateway_call *c = ctx;
    const struct key_step *step = c->key->step;
    c->rpc = NULL;
    if (code == GRPC_OK) {
        step->then(c);
    } else if (step->failed) {
        step->failed(c, code, text);
    } else {
        key_fail(c, code, text);
    }
}

static void key_count_answer(struct gateway_key *k, size_t bytes)
{
    memory_count(k->call->gateway->config.budget, MEMORY_CALLS,
                 (int64_t)bytes - (int64_t)k->kept_bytes);
    k->kept_bytes = bytes;
}

void key_keep_answer(struct gateway_call *c)
{
    if (c->answer.size == 0) {
        buf_release(&c->answer);
    }
    buf_trim(&c->answer);
    key_count_answer(c->key, c->answer.capacity);
}

struct grpc_client_call *
key_start_rpc(struct gateway_call *c, const char *path,
              const struct grpc_client_handler *handler)
{
    struct buf *wire = &c->gateway->wire;
    gateway_update_pause(c);
    struct grpc_client_call *rpc = grpc_client_start(
        c->channel, path, c->metadata.list, c->deadline_ms, handler, c);
    grpc_client_send_bytes(rpc, buf_slice(wire));
    buf_reset(wire, GATEWAY_KEPT_BYTES);
    return rpc;
}

void key_call(struct gateway_call *c, const struct key_step *step)
{
    static const struct grpc_client_handler handler = {key_on_message,
                                                       key_on_status};
    key_keep_answer(c);
    c->key->step = step;
    c->rpc = key_start_rpc(c, step->rpc, &handler);
    if (!step->stays_open) {
        grpc_client_half_close(c->rpc);
    }
}

void key_interrupt(struct gateway_call *c)
{
    struct gateway_key *k = c->key;
    if (c->rpc) {
        grpc_client_cancel(c->rpc);
    }
    if (k->lock) {
        grpc_client_cancel(k->lock);
    }
    timer_free(k->timer);
    c->rpc = k->lock = NULL;
    k->timer = NULL;
}

/* ---- reading a key ---- */

void key_take_value(struct gateway_call *c, struct slice message)
{
    struct proto_field f;
    struct key_pair pair = {0};
    while (proto_next(&message, &f) == 1) {
        if (f.number == RANGE_RESPONSE_HEADER) {
            c->key->store_revision = key_read_header(f.bytes);
        } else if (f.number == RANGE_RESPONSE_KVS) {
            key_read_pair(f.bytes, &pair);
        }
    }
    c->key->revision = pair.revision;
    c->key->lease_of_key = pair.lease;
    c->answer.size = 0;
    buf_append_slice(&c->answer, pair.value);
}

static void key_looked_up(struct gateway_call *c)
{
    c->key->on_looked_up(c);
}

void key_look_up(struct gateway_call *c, bool needs_value,
                 void (*then)(struct gateway_call *c))
{
    static const struct key_step step = {RPC_PATH(KV, Range), key_take_value,
                                         key_looked_up};
    const struct key_request *r = &c->key->request;
    struct buf *m = key_message(c);
    proto_add_bytes(m, RANGE_REQUEST_KEY,
                    r->is_folder ? key_folder_begin(c) : r->name);
    proto_add_u64(m, RANGE_REQUEST_REVISION, (uint64_t)r->revision);
    proto_add_u64(m, RANGE_REQUEST_KEYS_ONLY, !needs_value);
    if (r->action == KEY_RENEW) {
        /* A keys_only Range returns the lease only if it is sorted by value. */
        proto_add_u64(m, RANGE_REQUEST_SORT_TARGET,
                      PB__RANGE_REQUEST__SORT_TARGET__VALUE);
    }
    c->key->on_looked_up = then;
    key_call(c, &step);
}

int64_t key_time_of(const struct gateway_call *c, int64_t revision)
{
    const struct gateway_config *config = &c->gateway->config;
    return config->times && revision
               ? config->times->of_revision(config->ctx, revision)
               : 0;
}

/* ---- the request ---- */

static void key_execute(struct gateway_call *c)
{
    const struct key_request *r = &c->key->request;
    switch (r->action) {
    case KEY_READ:
        if (c->key->next.size) {
            key_list_continue(c);
        } else {
            key_look_up(c, !r->is_folder,
                        r->is_folder ? key_list : key_answer_value);
        }
        break;
    case KEY_WAIT:
    case KEY_FOLLOW:
        key_watch(c);
        break;
    case KEY_WRITE:
        key_write(c);
        break;
    case KEY_INCREMENT:
        key_increment(c);
        break;
    case KEY_LOCK:
        key_lock(c);
        break;
    case KEY_RENEW:
        key_renew(c);
        break;
    case KEY_DELETE:
        key_delete(c);
        break;
    }
}

static void key_take_lease(struct gateway_call *c, struct slice message)
{
    struct proto_field f;
    while (proto_next(&message, &f) == 1) {
        if (f.number == LEASE_GRANT_RESPONSE_ID) {
            c->key->lease = (int64_t)f.value;
        }
    }
}

void key_act(struct gateway_call *c)
{
    static const struct key_step grant = {RPC_PATH(Lease, LeaseGrant),
                                          key_take_lease, key_execute, NULL};
    struct gateway_key *k = c->key;
    if (k->request.ttl_s && k->lease == 0) {
        proto_add_u64(key_message(c), LEASE_GRANT_REQUEST_TTL,
                      (uint64_t)k->request.ttl_s);
        key_call(c, &grant);
    } else {
        key_execute(c);
    }
}

bool gateway_is_key_path(const char *path)
{
    return strncmp(path, GATEWAY_KEY_PREFIX, sizeof GATEWAY_KEY_PREFIX - 1) ==
           0;
}

bool gateway_key_may_last(const char *method, const char *target,
                          const char *const *headers)
{
    struct arena arena;
    struct key_request r;
    const char *why;
    arena_init(&arena);
    int status = key_request_read(&arena, method, target, headers, &r, &why);
    arena_release(&arena);
    return status == 0 && (r.action == KEY_WAIT || r.action == KEY_FOLLOW ||
                           (r.action == KEY_LOCK && !r.is_impatient));
}

void gateway_key_start(struct gateway_call *c, const char *method,
                       const char *target, const char *const *headers)
{
    struct gateway_key *k = mem_zalloc(sizeof *k);
    c->key = k;
    k->call = c;
    list_init(&k->queue_link);
    list_init(&k->ready_link);
    buf_init(&k->next, SIZE_MAX);
    k->status = key_request_read(&c->metadata.arena, method, target, headers,
                                 &k->request, &k->why);
}

/* Finds the revision of the moment that the request names. */
static void key_find_moment(struct gateway_call *c)
{
    struct gateway_key *k = c->key;
    const struct gateway_config *config = &c->gateway->config;
    if (k->status || k->request.at == NULL) {
        return;
    }
    k->why = config->times
                 ? config->times->revision_at(config->ctx, k->request.at,
                                              &k->request.revision)
                 : "a proxy does not record the times of changes; send this "
                   "request to a member";
    k->status = k->why ? 400 : 0;
}

void gateway_key_body_end(struct gateway_call *c)
{
    struct gateway_key *k = c->key;
    key_find_moment(c);
    if (k->request.action != KEY_WRITE) { /* only a write uses its body */
        gateway_drop_body(c);
    }
    if (k->status) {
        key_refuse(c, k->status, k->why);
    } else if (c->early) {
        key_fail(c, c->early, c->early_text);
    } else if (c->is_too_large) {
        key_fail(c, GRPC_INVALID_ARGUMENT, PROTO_TOO_LARGE_TEXT);
    } else if (k->request.basic) {
        key_login(c);
    } else {
        key_act(c);
    }
}

void gateway_key_free(struct gateway_key *k)
{
    if (k) {
        key_interrupt(k->call);
        key_queue_leave(k);
        key_count_answer(k, 0);
        buf_release(&k->next);
        free(k);
    }
}
