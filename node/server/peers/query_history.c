/*
 * The changes of a key as other members have recorded them: each knows only the
 * callers of changes made through it. Members get them from each other over the
 * peer port, as an encoded HistoryResponse.
 */
#include <stdlib.h>

#include "base/err.h"
#include "fetch.h"
#include "forward.h"
#include "server/internal.h"

enum { ANSWERS_BYTES_MAX = 4 << 20, ANSWER_TIMEOUT_MS = 1000 };

static const char protobuf_type[] = "application/protobuf";

void node_history_answer(struct node *n, struct slice body,
                         struct peer_request *rq)
{
    struct buf answer = BUF_INIT(ANSWERS_BYTES_MAX);
    if (!n->repair.lacks_store) {
        api_key_history_encode(n->api, body, &answer);
    }
    peer_answer(rq, 200, protobuf_type, buf_slice(&answer));
    buf_release(&answer);
}

struct history_query {
    uint32_t pending; /* members that have not answered */
    struct buf answers;
    void (*done)(void *ctx, struct slice answers);
    void *ctx;
};

static void query_history_conclude(struct history_query *q)
{
    if (q->pending == 0) {
        q->done(q->ctx, buf_slice(&q->answers));
        buf_release(&q->answers);
        free(q);
    }
}

/* A member that does not answer, or of an earlier version, adds no callers. */
static void query_history_answered(void *ctx, int err, int status,
                                   const char *cluster_id, struct slice body)
{
    struct history_query *q = ctx;
    if (err == 0 && status == 200) {
        buf_append_slice(&q->answers, body);
    }
    q->pending--;
    query_history_conclude(q);
}

void node_query_history(void *ctx, const ProtobufCMessage *request,
                        void (*done)(void *done_ctx, struct slice answers),
                        void *done_ctx)
{
    struct node *n = ctx;
    struct bytes *body = bytes_new(protobuf_c_message_get_packed_size(request));
    struct history_query *q = mem_zalloc(sizeof *q);
    protobuf_c_message_pack(request, body->data);
    buf_init(&q->answers, ANSWERS_BYTES_MAX);
    q->done = done;
    q->ctx = done_ctx;
    for (uint32_t i = 0; i < n->members.count; i++) {
        const struct member *m = &n->members.list[i];
        struct url url;
        if (m->id != n->id && node_member_url(n, m, &url)) {
            q->pending++;
            node_fetch(n, &url, "POST", NODE_HISTORY_PATH, protobuf_type,
                       bytes_slice(body), ANSWER_TIMEOUT_MS,
                       query_history_answered, q);
        }
    }
    bytes_unref(body);
    query_history_conclude(q);
}
