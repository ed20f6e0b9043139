/*
 * Forwards calls that only the leader can serve to its peer URLs, with retries
 * until the request's timeout: renewals and remaining times of leases, since
 * only the leader counts them, and promotions, since only the leader knows the
 * learner's progress.
 */
#include <stdlib.h>

#include "base/err.h"
#include "fetch.h"
#include "forward.h"
#include "proto/lease.pb-c.h"
#include "proto/proto.h"
#include "server/member/node.h"

enum { ROUND_PAUSE_MS = 50 };

struct forward {
    struct node *node;
    char path[64];
    struct bytes *body; /* NULL: no body */
    char *token;        /* the client's auth token; NULL: none */
    uint64_t deadline_ms;
    bool is_repeated; /* not the first attempt */
    struct timer *pause;
    struct peer_exchange *exchange; /* This is NULL between attempts. */
    uint64_t leader; /* The last attempt went to this member; 0 means none. */
    void (*keepalive)(void *ctx, int err, int64_t ttl);
    void (*keepalives)(void *ctx, const int64_t *ttls_s);
    void (*timetolives)(void *ctx, const struct lease_info *infos);
    size_t lease_count; /* of a batch */
    void (*timetolive)(void *ctx, int err, Pb__LeaseTimeToLiveResponse *r);
    void (*promote)(void *ctx, int err);
    void *ctx;
};

static void forward_free(struct forward *f)
{
    peer_fetch_cancel(f->exchange);
    timer_free(f->pause);
    bytes_unref(f->body);
    free(f->token);
    free(f);
}

static void forward_conclude(struct forward *f, int err, int64_t ttl,
                             Pb__LeaseTimeToLiveResponse *r)
{
    if (f->keepalive) {
        f->keepalive(f->ctx, err, ttl);
    } else if (f->keepalives) {
        f->keepalives(f->ctx, NULL);
    } else if (f->timetolives) {
        f->timetolives(f->ctx, NULL);
    } else if (f->promote) {
        f->promote(f->ctx, err);
    } else {
        f->timetolive(f->ctx, err, r);
    }
    forward_free(f);
}

static void forward_retry(struct forward *f)
{
    if (loop_now_ms(f->node->loop) >= f->deadline_ms) {
        forward_conclude(f, f->leader ? ERR_TIMEOUT : ERR_NO_LEADER, 0, NULL);
    } else {
        timer_start(f->pause, ROUND_PAUSE_MS, 0);
    }
}

static void forward_read_keepalive(struct forward *f, struct slice body)
{
    Pb__LeaseKeepAliveResponse *r =
        pb__lease_keep_alive_response__unpack(NULL, body.size, body.data);
    if (r == NULL) {
        forward_retry(f);
        return;
    }
    int64_t ttl = r->ttl;
    pb__lease_keep_alive_response__free_unpacked(r, NULL);
    forward_conclude(f, 0, ttl, NULL);
}

static void forward_read_batch(struct forward *f, struct slice body)
{
    Pb__LeaseBatch *r = pb__lease_batch__unpack(NULL, body.size, body.data);
    f->keepalives(f->ctx, r && r->n_ttls == f->lease_count ? r->ttls : NULL);
    if (r) {
        pb__lease_batch__free_unpacked(r, NULL);
    }
    forward_free(f);
}

static void forward_read_times(struct forward *f, struct slice body)
{
    Pb__LeaseBatch *r = pb__lease_batch__unpack(NULL, body.size, body.data);
    struct lease_info *infos = NULL;
    if (r && r->n_ttls == f->lease_count && r->n_remainingttls == r->n_ttls) {
        infos = mem_alloc(f->lease_count * sizeof *infos);
        for (size_t i = 0; i < f->lease_count; i++) {
            infos[i] = (struct lease_info){.ttl_s = r->ttls[i],
                                           .remaining_s = r->remainingttls[i]};
        }
    }
    f->timetolives(f->ctx, infos);
    free(infos);
    if (r) {
        pb__lease_batch__free_unpacked(r, NULL);
    }
    forward_free(f);
}

static void forward_read_timetolive(struct forward *f, struct slice body)
{
    Pb__LeaseInternalResponse *r =
        pb__lease_internal_response__unpack(NULL, body.size, body.data);
    if (r == NULL || r->leasetimetoliveresponse == NULL) {
        if (r) {
            pb__lease_internal_response__free_unpacked(r, NULL);
        }
        forward_retry(f);
        return;
    }
    forward_conclude(f, 0, 0, r->leasetimetoliveresponse);
    pb__lease_internal_response__free_unpacked(r, NULL);
}

/* etcd's protocol uses each HTTP status for several errors, so the text in the
 * body identifies them. After any other response the request is repeated. */
static void forward_read_promotion(struct forward *f, int status,
                                   struct slice body)
{
    static const struct {
        const char *text;
        int err;
    } errors[] = {
        {FORWARD_NO_MEMBER_TEXT, ERR_NOT_FOUND},
        {FORWARD_NOT_A_LEARNER_TEXT, ERR_INVALID},
        {PROTO_LEARNER_NOT_READY_TEXT, ERR_AGAIN},
        {PROTO_NOT_ENOUGH_STARTED_TEXT, ERR_BUSY},
    };
    if (status == 200) {
        forward_conclude(f, 0, 0, NULL);
        return;
    }
    for (size_t i = 0; i < sizeof errors / sizeof *errors; i++) {
        if (body.size && memmem(body.data, body.size, errors[i].text,
                                strlen(errors[i].text))) {
            forward_conclude(f, errors[i].err, 0, NULL);
            return;
        }
    }
    forward_retry(f);
}

static void forward_answered(void *ctx, int err, int status,
                             const char *cluster_id, struct slice body)
{
    struct forward *f = ctx;
    f->exchange = NULL;
    if (f->node->stopping) {
        forward_conclude(f, ERR_CLOSED, 0, NULL);
    } else if (err == 0 && f->promote) {
        forward_read_promotion(f, status, body);
    } else if (err == 0 && status == 404) {
        /* For a batch, this means that the leader does not know the path. */
        forward_conclude(f, ERR_LEASE_NOT_FOUND, 0, NULL);
    } else if (err != 0 || status != 200) {
        forward_retry(f);
    } else if (f->keepalive) {
        forward_read_keepalive(f, body);
    } else if (f->keepalives) {
        forward_read_batch(f, body);
    } else if (f->timetolives) {
        forward_read_times(f, body);
    } else {
        forward_read_timetolive(f, body);
    }
}

static void forward_attempt(struct forward *f)
{
    struct node *n = f->node;
    const struct raft_status *now = replica_status(n->replica);
    const struct member *m = members_find(&n->members, now->leader);
    struct url url;
    f->leader = m ? m->id : 0;
    if (f->is_repeated && now->leader == n->id) {
        forward_conclude(f, ERR_LEADER_CHANGED, 0, NULL);
        return;
    }
    f->is_repeated = true;
    if (n->stopping) {
        forward_conclude(f, ERR_CLOSED, 0, NULL);
        return;
    }
    if (now->leader == n->id || !node_member_url(n, m, &url)) {
        forward_retry(f);
        return;
    }
    uint64_t now_ms = loop_now_ms(n->loop);
    uint64_t left = f->deadline_ms > now_ms ? f->deadline_ms - now_ms : 1;
    f->exchange =
        node_fetch_with(n, &n->forward_pool, &url, "POST", f->path,
                        f->body ? "application/protobuf" : NULL,
                        bytes_slice(f->body), left, forward_answered, f);
    if (f->token) {
        peer_fetch_field(f->exchange, "Authorization", f->token);
    }
    timer_start(f->pause, ROUND_PAUSE_MS, 0);
}

/* A frozen leader neither responds nor closes the connection, so an attempt is
 * abandoned as soon as another leader is known. */
static void forward_on_timer(void *ctx)
{
    struct forward *f = ctx;
    uint64_t leader = replica_status(f->node->replica)->leader;
    if (f->exchange && (leader == 0 || leader == f->leader)) {
        forward_retry(f);
        return;
    }
    peer_fetch_cancel(f->exchange);
    f->exchange = NULL;
    forward_attempt(f);
}

static struct forward *forward_new(struct node *n, const char *path,
                                   const ProtobufCMessage *request)
{
    struct forward *f = mem_zalloc(sizeof *f);
    f->node = n;
    snprintf(f->path, sizeof f->path, "%s", path);
    if (request) {
        f->body = bytes_new(protobuf_c_message_get_packed_size(request));
        protobuf_c_message_pack(request, f->body->data);
    }
    f->deadline_ms =
        loop_now_ms(n->loop) + config_request_timeout_ms(n->config);
    f->pause = timer_new(n->loop, forward_on_timer, f);
    return f;
}

static struct forward *forward_new_batch(struct node *n, const char *path,
                                         const int64_t *leases, size_t count)
{
    Pb__LeaseBatch request = PB__LEASE_BATCH__INIT;
    request.ids = (int64_t *)(uintptr_t)leases;
    request.n_ids = count;
    struct forward *f = forward_new(n, path, &request.base);
    f->lease_count = count;
    return f;
}

void node_forward_keepalive(void *ctx, int64_t lease,
                            void (*done)(void *done_ctx, int err, int64_t ttl),
                            void *done_ctx)
{
    Pb__LeaseKeepAliveRequest request = PB__LEASE_KEEP_ALIVE_REQUEST__INIT;
    request.id = lease;
    struct forward *f = forward_new(ctx, "/leases", &request.base);
    f->keepalive = done;
    f->ctx = done_ctx;
    forward_attempt(f);
}

void node_forward_keepalives(void *ctx, const int64_t *leases, size_t count,
                             void (*done)(void *done_ctx,
                                          const int64_t *ttls_s),
                             void *done_ctx)
{
    struct forward *f =
        forward_new_batch(ctx, NODE_LEASE_BATCH_PATH, leases, count);
    f->keepalives = done;
    f->ctx = done_ctx;
    forward_attempt(f);
}

void node_forward_timetolive(void *ctx, int64_t lease,
                             void (*done)(void *done_ctx, int err,
                                          Pb__LeaseTimeToLiveResponse *r),
                             void *done_ctx)
{
    Pb__LeaseTimeToLiveRequest ttl = PB__LEASE_TIME_TO_LIVE_REQUEST__INIT;
    Pb__LeaseInternalRequest request = PB__LEASE_INTERNAL_REQUEST__INIT;
    ttl.id = lease;
    request.leasetimetoliverequest = &ttl;
    struct forward *f = forward_new(ctx, "/leases/internal", &request.base);
    f->timetolive = done;
    f->ctx = done_ctx;
    forward_attempt(f);
}

void node_forward_timetolives(void *ctx, const int64_t *leases, size_t count,
                              void (*done)(void *done_ctx,
                                           const struct lease_info *infos),
                              void *done_ctx)
{
    struct forward *f =
        forward_new_batch(ctx, NODE_LEASE_TIMES_PATH, leases, count);
    f->timetolives = done;
    f->ctx = done_ctx;
    forward_attempt(f);
}

void node_forward_promote(void *ctx, uint64_t member, const char *token,
                          void (*done)(void *done_ctx, int err), void *done_ctx)
{
    char path[64];
    snprintf(path, sizeof path, "/members/promote/%llu",
             (unsigned long long)member);
    struct forward *f = forward_new(ctx, path, NULL);
    f->token = *token ? mem_strdup(token) : NULL;
    f->promote = done;
    f->ctx = done_ctx;
    forward_attempt(f);
}
