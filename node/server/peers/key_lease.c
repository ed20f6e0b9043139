/*
 * A linearizable lookup of a key's lease on the leader, for a follower that is
 * behind. The request's body is the key. The response is a RangeResponse with
 * only mod_revision and lease, so its size is independent of the data.
 */
#include <stdlib.h>

#include "base/err.h"
#include "fetch.h"
#include "forward.h"
#include "proto/proto.h"
#include "server/member/node.h"

/* ---- the follower ---- */

struct key_lease_query {
    struct node *node;
    void (*done)(void *ctx, int err, struct slice response);
    void *ctx;
};

static void key_lease_on_response(void *ctx, int err, int status,
                                  const char *cluster_id, struct slice body)
{
    struct key_lease_query *q = ctx;
    if (q->node->stopping) {
        err = ERR_CLOSED;
    } else if (err == 0 && status != 200) {
        err = ERR_AGAIN;
    }
    q->done(q->ctx, err, body);
    free(q);
}

void node_forward_key_lease(void *ctx, struct slice key,
                            void (*done)(void *done_ctx, int err,
                                         struct slice response),
                            void *done_ctx)
{
    struct node *n = ctx;
    const struct key_lease_query q = {n, done, done_ctx};
    uint64_t leader = replica_status(n->replica)->leader;
    struct url url;
    if (!node_member_url(n, members_find(&n->members, leader), &url)) {
        done(done_ctx, ERR_NO_LEADER, slice_of(NULL, 0));
        return;
    }
    node_fetch_with(n, &n->forward_pool, &url, "POST", NODE_KEY_LEASE_PATH,
                    "application/octet-stream", key,
                    config_request_timeout_ms(n->config), key_lease_on_response,
                    mem_dup(&q, sizeof q));
}

/* ---- the leader ---- */

struct key_lease_read {
    struct node *node;
    struct peer_request *rq;
    struct bytes *key;
    struct replica_read read;
};

static int key_lease_encode(struct node *n, struct slice key, struct buf *out)
{
    struct mvcc_stat stat;
    int err = lease_is_primary(n->store.lessor)
                  ? mvcc_stat(n->store.mvcc, key, &stat)
                  : ERR_NOT_LEADER;
    if (err == 0) {
        size_t mark;
        proto_begin(out, RANGE_RESPONSE_KVS, &mark);
        proto_add_u64(out, KEY_VALUE_MOD_REVISION, (uint64_t)stat.mod_revision);
        proto_add_u64(out, KEY_VALUE_LEASE, (uint64_t)stat.lease);
        proto_end(out, mark);
    }
    return err == ERR_KEY_NOT_FOUND ? 0 : err;
}

static void key_lease_on_read(struct replica_read *rd, int err)
{
    struct key_lease_read *r = container_of(rd, struct key_lease_read, read);
    struct buf response = BUF_INIT(SIZE_MAX);
    if (err || key_lease_encode(r->node, bytes_slice(r->key), &response)) {
        peer_answer_text(r->rq, 503, "cannot read the key\n");
    } else {
        peer_answer(r->rq, 200, "application/protobuf", buf_slice(&response));
    }
    buf_release(&response);
    bytes_unref(r->key);
    free(r);
}

void node_key_lease_answer(struct node *n, struct slice key,
                           struct peer_request *rq)
{
    if (key.size == 0) {
        peer_answer_text(rq, 400, "the key is empty\n");
    } else if (!lease_is_primary(n->store.lessor)) {
        peer_answer_text(rq, 503, "not a primary lessor\n");
    } else {
        struct key_lease_read *r = mem_alloc(sizeof *r);
        *r = (struct key_lease_read){
            n, rq, bytes_copy(key), {.done = key_lease_on_read}};
        replica_read(n->replica, &r->read);
    }
}
