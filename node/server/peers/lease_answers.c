/* The leader's responses to the lease requests that forward.c sends. */
#include <stdlib.h>

#include "base/err.h"
#include "forward.h"
#include "proto/lease.pb-c.h"
#include "server/member/node.h"

enum { BODY_MAX = 64 << 10 };

struct lease_request {
    struct node *node;
    struct peer_request *rq;
    int64_t id;
    bool keys; /* the response lists the lease's keys */
    struct replica_read read;
};

struct lease_batch {
    struct node *node;
    struct peer_request *rq;
    Pb__LeaseBatch *request;
    uint64_t unapplied_index; /* the read index; 0: it was applied */
    struct replica_read read;
};

static const char protobuf[] = "application/protobuf";

static void lease_answers_send_message(struct peer_request *rq,
                                       const ProtobufCMessage *message)
{
    size_t size = protobuf_c_message_get_packed_size(message);
    uint8_t *bytes = mem_alloc(size);
    protobuf_c_message_pack(message, bytes);
    peer_answer(rq, 200, protobuf, slice_of(bytes, size));
    free(bytes);
}

static void lease_answers_send_renewal(struct peer_request *rq, int64_t id,
                                       int64_t ttl, int err)
{
    if (err == ERR_LEASE_NOT_FOUND || err == ERR_AGAIN) {
        peer_answer_text(rq, 404, "lease not found\n");
    } else if (err == ERR_BUSY) { /* the follower repeats the request */
        peer_answer_text(rq, 503, "the renewal is not committed yet\n");
    } else if (err) {
        peer_answer_text(rq, 400, "not a primary lessor\n");
    } else {
        Pb__LeaseKeepAliveResponse answer = PB__LEASE_KEEP_ALIVE_RESPONSE__INIT;
        answer.id = id;
        answer.ttl = ttl;
        lease_answers_send_message(rq, &answer.base);
    }
}

/* Waits for a read index: then a majority has confirmed that this member leads,
 * and everything that another member may have returned to a client is applied
 * here, unless `may_pass` finds that the unapplied entries cannot affect the
 * request. Calls `done` with 0. */
static void lease_answers_read_index(struct node *n, struct peer_request *rq,
                                     int64_t id, bool keys,
                                     void (*done)(struct replica_read *, int),
                                     replica_may_pass *may_pass)
{
    struct lease_request *q = mem_zalloc(sizeof *q);
    *q = (struct lease_request){n, rq, id, keys, {.done = done}};
    replica_read_early(n->replica, &q->read, may_pass);
}

static bool lease_answers_renewal_may_pass(struct replica_read *rd,
                                           uint64_t index)
{
    const struct lease_request *q =
        container_of(rd, struct lease_request, read);
    return api_lease_is_settled(q->node->api, q->id, index);
}

static void lease_answers_renew(struct replica_read *rd, int err)
{
    struct lease_request *q = container_of(rd, struct lease_request, read);
    int64_t ttl = 0;
    if (err == 0) {
        err = api_renew(q->node->api, q->id, &ttl);
    }
    lease_answers_send_renewal(q->rq, q->id, ttl, err);
    free(q);
}

/* A keep-alive that a follower has forwarded. The lease is renewed if this
 * member is still the leader. */
static void lease_answers_keepalive(struct node *n, struct slice body,
                                    struct peer_request *rq)
{
    Pb__LeaseKeepAliveRequest *request =
        pb__lease_keep_alive_request__unpack(NULL, body.size, body.data);
    if (request == NULL) {
        peer_answer_text(rq, 400, "error unmarshalling request\n");
        return;
    }
    int64_t id = request->id;
    pb__lease_keep_alive_request__free_unpacked(request, NULL);
    if (!lease_is_primary(n->store.lessor)) {
        lease_answers_send_renewal(rq, id, 0, ERR_NOT_LEADER);
        return;
    }
    lease_answers_read_index(n, rq, id, false, lease_answers_renew,
                             lease_answers_renewal_may_pass);
}

/* A lease that unapplied entries may change is left out instead, so that it
 * does not delay the others. */
static bool lease_answers_batch_may_pass(struct replica_read *rd,
                                         uint64_t index)
{
    container_of(rd, struct lease_batch, read)->unapplied_index = index;
    return true;
}

static void lease_answers_renew_batch(struct replica_read *rd, int err)
{
    struct lease_batch *b = container_of(rd, struct lease_batch, read);
    struct api *api = b->node->api;
    Pb__LeaseBatch answer = PB__LEASE_BATCH__INIT;
    answer.n_ttls = b->request->n_ids;
    answer.ttls = mem_zalloc(answer.n_ttls * sizeof *answer.ttls);
    for (size_t i = 0; err == 0 && i < answer.n_ttls; i++) {
        int64_t id = b->request->ids[i];
        if (b->unapplied_index == 0 ||
            api_lease_is_settled(api, id, b->unapplied_index)) {
            api_renew(api, id, &answer.ttls[i]);
        }
    }
    lease_answers_send_message(b->rq, &answer.base);
    free(answer.ttls);
    pb__lease_batch__free_unpacked(b->request, NULL);
    free(b);
}

static void lease_answers_send_times(struct node *n,
                                     const Pb__LeaseBatch *request,
                                     struct peer_request *rq)
{
    Pb__LeaseBatch answer = PB__LEASE_BATCH__INIT;
    answer.n_ttls = answer.n_remainingttls = request->n_ids;
    answer.ttls = mem_alloc(request->n_ids * sizeof *answer.ttls);
    answer.remainingttls = mem_alloc(request->n_ids * sizeof *answer.ttls);
    for (size_t i = 0; i < request->n_ids; i++) {
        struct lease_info info = {.remaining_s = -1};
        lease_get(n->store.lessor, request->ids[i], loop_now_ms(n->loop),
                  &info);
        answer.ttls[i] = info.ttl_s;
        answer.remainingttls[i] = info.remaining_s;
    }
    lease_answers_send_message(rq, &answer.base);
    free(answer.ttls);
    free(answer.remainingttls);
}

static void lease_answers_times_ready(struct replica_read *rd, int err)
{
    struct lease_batch *b = container_of(rd, struct lease_batch, read);
    if (err || !lease_is_primary(b->node->store.lessor)) {
        peer_answer_text(b->rq, 500, "not a primary lessor\n");
    } else {
        lease_answers_send_times(b->node, b->request, b->rq);
    }
    pb__lease_batch__free_unpacked(b->request, NULL);
    free(b);
}

/* `done` and `may_pass` are as in lease_answers_read_index(). */
static void lease_answers_batch(struct node *n, struct slice body,
                                struct peer_request *rq,
                                void (*done)(struct replica_read *, int),
                                replica_may_pass *may_pass)
{
    if (!lease_is_primary(n->store.lessor)) {
        lease_answers_send_renewal(rq, 0, 0, ERR_NOT_LEADER);
        return;
    }
    Pb__LeaseBatch *request =
        pb__lease_batch__unpack(NULL, body.size, body.data);
    if (request == NULL) {
        peer_answer_text(rq, 400, "error unmarshalling request\n");
        return;
    }
    struct lease_batch *b = mem_alloc(sizeof *b);
    *b = (struct lease_batch){n, rq, request, .read.done = done};
    replica_read_early(n->replica, &b->read, may_pass);
}

static void lease_answers_send_timetolive(struct node *n, int64_t id, bool keys,
                                          struct peer_request *rq)
{
    Pb__ResponseHeader header = PB__RESPONSE_HEADER__INIT;
    Pb__LeaseTimeToLiveResponse ttl = PB__LEASE_TIME_TO_LIVE_RESPONSE__INIT;
    Pb__LeaseInternalResponse answer = PB__LEASE_INTERNAL_RESPONSE__INIT;
    struct lease_info info;
    struct slice *list = NULL;
    ProtobufCBinaryData *copies = NULL;
    size_t count = 0;
    ttl.header = &header;
    ttl.id = id;
    ttl.ttl = -1;
    if (lease_get(n->store.lessor, id, loop_now_ms(n->loop), &info) == 0) {
        ttl.ttl = info.remaining_s;
        ttl.grantedttl = info.ttl_s;
        if (keys && lease_keys(n->store.lessor, id, &list, &count) == 0) {
            copies = mem_alloc(count * sizeof *copies);
            for (size_t i = 0; i < count; i++) {
                copies[i].len = list[i].size;
                copies[i].data = (uint8_t *)(uintptr_t)list[i].data;
            }
            ttl.keys = copies;
            ttl.n_keys = count;
        }
    }
    answer.leasetimetoliveresponse = &ttl;
    lease_answers_send_message(rq, &answer.base);
    free(copies);
    free(list);
}

static void lease_answers_timetolive_ready(struct replica_read *rd, int err)
{
    struct lease_request *q = container_of(rd, struct lease_request, read);
    if (err || !lease_is_primary(q->node->store.lessor)) {
        peer_answer_text(q->rq, 500, "not a primary lessor\n");
    } else {
        lease_answers_send_timetolive(q->node, q->id, q->keys, q->rq);
    }
    free(q);
}

static void lease_answers_timetolive(struct node *n, struct slice body,
                                     struct peer_request *rq)
{
    Pb__LeaseInternalRequest *request =
        pb__lease_internal_request__unpack(NULL, body.size, body.data);
    if (request == NULL || request->leasetimetoliverequest == NULL) {
        peer_answer_text(rq, 400, "error unmarshalling request\n");
    } else if (!lease_is_primary(n->store.lessor)) {
        peer_answer_text(rq, 500, "not a primary lessor\n");
    } else {
        lease_answers_read_index(n, rq, request->leasetimetoliverequest->id,
                                 request->leasetimetoliverequest->keys,
                                 lease_answers_timetolive_ready, NULL);
    }
    if (request) {
        pb__lease_internal_request__free_unpacked(request, NULL);
    }
}

bool node_lease_answer(struct node *n, bool is_post, const char *path,
                       struct slice body, struct peer_request *rq)
{
    bool renewal = strcmp(path, "/leases") == 0;
    bool query = strcmp(path, "/leases/internal") == 0;
    bool renewals = strcmp(path, NODE_LEASE_BATCH_PATH) == 0;
    bool queries = strcmp(path, NODE_LEASE_TIMES_PATH) == 0;
    if (!renewal && !query && !renewals && !queries) {
        return false;
    }
    if (!is_post) {
        peer_answer_text(rq, 405, "Method Not Allowed\n");
    } else if (body.size > BODY_MAX) {
        peer_answer_text(rq, 413, "request body too large\n");
    } else if (renewal) {
        lease_answers_keepalive(n, body, rq);
    } else if (query) {
        lease_answers_timetolive(n, body, rq);
    } else if (renewals) {
        lease_answers_batch(n, body, rq, lease_answers_renew_batch,
                            lease_answers_batch_may_pass);
    } else {
        lease_answers_batch(n, body, rq, lease_answers_times_ready, NULL);
    }
    return true;
}
