/* Serves the HTTP requests of other members, except Raft's messages. */
#include <stdlib.h>

#include "base/err.h"
#include "base/text.h"
#include "internal.h"
#include "proto/lease.pb-c.h"
#include "proto/proto.h"
#include "server/lifecycle/executor.h"
#include "server/membership/membership.h"
#include "server/membership/versions.h"
#include "server/peers/fetch.h"
#include "server/peers/forward.h"
#include "server/repair/corruption.h"
#include "server/repair/repair.h"
#include "server/repair/replace.h"
#include "server/survey/survey.h"

enum { BODY_MAX = 64 << 10 };

#define PROMOTE_PREFIX "/members/promote/"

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

struct promotion {
    struct node *node;
    struct peer_request *rq;
};

static const char protobuf[] = "application/protobuf";

void node_version_json(void *ctx, struct buf *out)
{
    struct node *n = ctx;
    buf_printf(out,
               "{\"etcdserver\":\"" ETCD_VERSION
               "\",\"etcdcluster\":\"%s\",\"storage\":\"%s\"",
               n->cluster_version ? n->cluster_version : "not_decided",
               n->cluster_version ? n->cluster_version : "unknown");
    if (version_is_inherited(version_parse(n->cluster_version))) {
        buf_printf(out, ",\"" VERSIONS_FOLLOWED_FIELD "\":\"%s\"",
                   version_format(n->followed_version).text);
    }
    buf_append_str(out, "}");
}

static void peer_paths_answer_message(struct peer_request *rq,
                                      const ProtobufCMessage *message)
{
    size_t size = protobuf_c_message_get_packed_size(message);
    uint8_t *bytes = mem_alloc(size);
    protobuf_c_message_pack(message, bytes);
    peer_answer(rq, 200, protobuf, slice_of(bytes, size));
    free(bytes);
}

static void peer_paths_answer_renewal(struct peer_request *rq, int64_t id,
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
        peer_paths_answer_message(rq, &answer.base);
    }
}

/* Waits for a read index: then a majority has confirmed that this member leads,
 * and everything that another member may have returned to a client is applied
 * here, unless `may_pass` finds that the unapplied entries cannot affect the
 * request. Calls `done` with 0. */
static void peer_paths_read_index(struct node *n, struct peer_request *rq,
                                  int64_t id, bool keys,
                                  void (*done)(struct replica_read *, int),
                                  replica_may_pass *may_pass)
{
    struct lease_request *q = mem_zalloc(sizeof *q);
    *q = (struct lease_request){n, rq, id, keys, {.done = done}};
    replica_read_early(n->replica, &q->read, may_pass);
}

static bool peer_paths_renewal_may_pass(struct replica_read *rd, uint64_t index)
{
    const struct lease_request *q =
        container_of(rd, struct lease_request, read);
    return api_lease_is_settled(q->node->api, q->id, index);
}

static void peer_paths_renew(struct replica_read *rd, int err)
{
    struct lease_request *q = container_of(rd, struct lease_request, read);
    int64_t ttl = 0;
    if (err == 0) {
        err = api_renew(q->node->api, q->id, &ttl);
    }
    peer_paths_answer_renewal(q->rq, q->id, ttl, err);
    free(q);
}

/* A keep-alive that a follower has forwarded. The lease is renewed if this
 * member is still the leader. */
static void peer_paths_keepalive(struct node *n, struct slice body,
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
        peer_paths_answer_renewal(rq, id, 0, ERR_NOT_LEADER);
        return;
    }
    peer_paths_read_index(n, rq, id, false, peer_paths_renew,
                          peer_paths_renewal_may_pass);
}

/* A lease that unapplied entries may change is left out instead, so that it
 * does not delay the others. */
static bool peer_paths_batch_may_pass(struct replica_read *rd, uint64_t index)
{
    container_of(rd, struct lease_batch, read)->unapplied_index = index;
    return true;
}

static void peer_paths_renew_batch(struct replica_read *rd, int err)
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
    peer_paths_answer_message(b->rq, &answer.base);
    free(answer.ttls);
    pb__lease_batch__free_unpacked(b->request, NULL);
    free(b);
}

static void peer_paths_answer_times(struct node *n,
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
    peer_paths_answer_message(rq, &answer.base);
    free(answer.ttls);
    free(answer.remainingttls);
}

static void peer_paths_times_ready(struct replica_read *rd, int err)
{
    struct lease_batch *b = container_of(rd, struct lease_batch, read);
    if (err || !lease_is_primary(b->node->store.lessor)) {
        peer_answer_text(b->rq, 500, "not a primary lessor\n");
    } else {
        peer_paths_answer_times(b->node, b->request, b->rq);
    }
    pb__lease_batch__free_unpacked(b->request, NULL);
    free(b);
}

/* `done` and `may_pass` are as in peer_paths_read_index(). */
static void peer_paths_batch(struct node *n, struct slice body,
                             struct peer_request *rq,
                             void (*done)(struct replica_read *, int),
                             replica_may_pass *may_pass)
{
    if (!lease_is_primary(n->store.lessor)) {
        peer_paths_answer_renewal(rq, 0, 0, ERR_NOT_LEADER);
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

static void peer_paths_answer_timetolive(struct node *n, int64_t id, bool keys,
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
    peer_paths_answer_message(rq, &answer.base);
    free(copies);
    free(list);
}

static void peer_paths_timetolive_ready(struct replica_read *rd, int err)
{
    struct lease_request *q = container_of(rd, struct lease_request, read);
    if (err || !lease_is_primary(q->node->store.lessor)) {
        peer_answer_text(q->rq, 500, "not a primary lessor\n");
    } else {
        peer_paths_answer_timetolive(q->node, q->id, q->keys, q->rq);
    }
    free(q);
}

static void peer_paths_timetolive(struct node *n, struct slice body,
                                  struct peer_request *rq)
{
    Pb__LeaseInternalRequest *request =
        pb__lease_internal_request__unpack(NULL, body.size, body.data);
    if (request == NULL || request->leasetimetoliverequest == NULL) {
        peer_answer_text(rq, 400, "error unmarshalling request\n");
    } else if (!lease_is_primary(n->store.lessor)) {
        peer_answer_text(rq, 500, "not a primary lessor\n");
    } else {
        peer_paths_read_index(n, rq, request->leasetimetoliverequest->id,
                              request->leasetimetoliverequest->keys,
                              peer_paths_timetolive_ready, NULL);
    }
    if (request) {
        pb__lease_internal_request__free_unpacked(request, NULL);
    }
}

/* ---- promotion ---- */

static void peer_paths_on_promoted(void *ctx, int err)
{
    struct promotion *p = ctx;
    struct buf body = BUF_INIT(1 << 20);
    switch (err) {
    case 0:
        node_members_json(p->node, &body);
        peer_answer(p->rq, 200, "application/json", buf_slice(&body));
        break;
    case ERR_NOT_FOUND:
        peer_answer_text(p->rq, 404, FORWARD_NO_MEMBER_TEXT "\n");
        break;
    case ERR_INVALID:
        peer_answer_text(p->rq, 412, FORWARD_NOT_A_LEARNER_TEXT "\n");
        break;
    case ERR_AGAIN:
        peer_answer_text(p->rq, 412, PROTO_LEARNER_NOT_READY_TEXT "\n");
        break;
    case ERR_BUSY:
        peer_answer(
            p->rq, 500, "application/json",
            slice_str("{\"message\":\"" PROTO_NOT_ENOUGH_STARTED_TEXT "\"}"));
        break;
    default:
        peer_answer(p->rq, 500, "application/json",
                    slice_str("{\"message\":\"Internal Server Error\"}"));
    }
    buf_release(&body);
    free(p);
}

static void peer_paths_promote(struct node *n, const char *text,
                               struct peer_request *rq)
{
    uint64_t id;
    if (text_parse_u64(text, 10, &id) != 0) {
        char *why = mem_printf("member %s not found in cluster\n", text);
        peer_answer_text(rq, 404, why);
        free(why);
        return;
    }
    struct promotion *p = mem_alloc(sizeof *p);
    *p = (struct promotion){n, rq};
    if (!api_is_admin_token(n->api, peer_request_authorization(rq))) {
        peer_paths_on_promoted(p, ERR_DENIED);
        return;
    }
    api_promote(n->api, id, peer_paths_on_promoted, p);
}

/* False: no feature has this path. */
static bool peer_paths_of_features(struct node *n, bool is_post,
                                   const char *path, struct slice body,
                                   struct peer_request *rq)
{
    NODE_EACH_FEATURE(f, n, peer_routes) {
        for (const struct feature_peer_route *r = f->is->peer_routes; r->path;
             r++) {
            if (r->is_post == is_post && strcmp(r->path, path) == 0) {
                r->answer(f->state, body, rq);
                return true;
            }
        }
    }
    return false;
}

void node_peer_request(void *ctx, const char *method, const char *path,
                       struct slice body, struct peer_request *rq)
{
    struct node *n = ctx;
    bool post = strcmp(method, "POST") == 0;
    bool leases = strcmp(path, "/leases") == 0;
    bool internal = strcmp(path, "/leases/internal") == 0;
    bool batch = strcmp(path, NODE_LEASE_BATCH_PATH) == 0;
    bool times = strcmp(path, NODE_LEASE_TIMES_PATH) == 0;
    if (leases || internal || batch || times) {
        if (!post) {
            peer_answer_text(rq, 405, "Method Not Allowed\n");
        } else if (body.size > BODY_MAX) {
            peer_answer_text(rq, 413, "request body too large\n");
        } else if (leases) {
            peer_paths_keepalive(n, body, rq);
        } else if (batch) {
            peer_paths_batch(n, body, rq, peer_paths_renew_batch,
                             peer_paths_batch_may_pass);
        } else if (times) {
            peer_paths_batch(n, body, rq, peer_paths_times_ready, NULL);
        } else {
            peer_paths_timetolive(n, body, rq);
        }
    } else if (post &&
               strncmp(path, PROMOTE_PREFIX, sizeof PROMOTE_PREFIX - 1) == 0) {
        peer_paths_promote(n, path + sizeof PROMOTE_PREFIX - 1, rq);
    } else if (strcmp(path, NODE_KEY_LEASE_PATH) == 0 && post) {
        node_key_lease_answer(n, body, rq);
    } else if (strcmp(path, NODE_LOGIN_PATH) == 0 && post) {
        node_login_answer(n, body, rq);
    } else if (strcmp(path, NODE_SNAPSHOT_PATH) == 0 && post) {
        node_snapshot_answer(n, body, rq);
    } else if (strcmp(path, PEER_ENTRIES_PATH) == 0 && post) {
        node_committed_answer(n, body, rq);
    } else if (strcmp(path, NODE_DIFFERS_PATH) == 0 && post) {
        node_repair_diverged(n);
        peer_answer_text(rq, 202, "this member will replace its store\n");
    } else if (strcmp(path, NODE_REPLACE_PATH) == 0 && post) {
        node_replace_answer(n, false, body, rq);
    } else if (strcmp(path, NODE_REPLACE_PATH "/again") == 0 && post) {
        node_replace_answer(n, true, body, rq);
    } else if (strcmp(path, "/members/hashkv") == 0 && !post) {
        peer_hash_answer(n, body, rq);
    } else if (strcmp(path, NODE_STATUS_PATH) == 0 && !post) {
        node_status_answer(n, rq);
    } else if (strcmp(path, NODE_REPORT_PATH) == 0 && !post) {
        node_report_answer(n, body, rq);
    } else if (strcmp(path, PEER_HOST_PATH) == 0 && !post) {
        node_host_answer(n, body, rq);
    } else if (strcmp(path, "/downgrade/enabled") == 0 && !post) {
        peer_answer_text(rq, 200, "false");
    } else if (!peer_paths_of_features(n, post, path, body, rq)) {
        peer_answer_text(rq, 404, "404 page not found\n");
    }
}
