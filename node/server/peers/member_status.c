/*
 * The status of any member for the console, which may reach only one of them:
 * members know each other by names that a browser may not resolve. Members get
 * it from each other over the peer port, as a StatusResponse in JSON.
 */
#include <stdlib.h>

#include "base/err.h"
#include "fetch.h"
#include "forward.h"
#include "pbjson/pbjson.h"
#include "server/internal.h"
#include "server/repair/repair.h"

enum { STATUS_BYTES_MAX = 64 << 10, TIMEOUT_MS = 2000 };

static const char json_type[] = "application/json";

/* Replaces the errors of the API, which are consequences of this one. */
static void member_status_set_error(const char *text, struct buf *json)
{
    while (text && json->size && json->data[json->size - 1] != '}') {
        json->size--;
    }
    if (text && json->size) {
        json->size--;
        buf_printf(json, ",\"errors\":[\"%s\"]}", text);
    }
}

static void member_status_encode_own(struct node *n, struct buf *out)
{
    struct buf message = BUF_INIT(STATUS_BYTES_MAX);
    api_status_encode(n->api, &message);
    pbjson_from_proto(&pb__status_response__descriptor, buf_slice(&message),
                      out);
    buf_release(&message);
    member_status_set_error(node_repair_state(n), out);
}

void node_status_answer(struct node *n, struct peer_request *rq)
{
    struct buf body = BUF_INIT(STATUS_BYTES_MAX);
    member_status_encode_own(n, &body);
    peer_answer(rq, 200, json_type, buf_slice(&body));
    buf_release(&body);
}

struct status_request {
    struct node *node;
    void (*done)(void *ctx, int status, struct slice json);
    void *ctx;
};

/* While the node stops, `admin` answers its requests itself. */
static void member_status_answered(void *ctx, int err, int status,
                                   const char *cluster_id, struct slice body)
{
    struct status_request *q = ctx;
    if (!q->node->stopping) {
        bool is_good = err == 0 && status == 200;
        q->done(q->ctx, is_good ? 200 : 502,
                is_good ? body : slice_str("{}\n"));
    }
    free(q);
}

void node_member_status(void *ctx, const char *token, uint64_t id,
                        void (*done)(void *done_ctx, int status,
                                     struct slice json),
                        void *done_ctx)
{
    struct node *n = ctx;
    const struct member *m = members_find(&n->members, id);
    struct url url;
    if (!api_is_user_token(n->api, token)) {
        done(done_ctx, 401, slice_str("{}\n"));
        return;
    }
    if (id == n->id) {
        struct buf body = BUF_INIT(STATUS_BYTES_MAX);
        member_status_encode_own(n, &body);
        done(done_ctx, 200, buf_slice(&body));
        buf_release(&body);
        return;
    }
    if (!node_member_url(n, m, &url)) {
        done(done_ctx, 404, slice_str("{}\n"));
        return;
    }
    struct status_request *q = mem_alloc(sizeof *q);
    *q = (struct status_request){n, done, done_ctx};
    node_fetch(n, &url, "GET", NODE_STATUS_PATH, NULL, (struct slice){NULL, 0},
               TIMEOUT_MS, member_status_answered, q);
}
