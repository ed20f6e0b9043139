/*
 * HashKV between members: requests the hashes of a revision from the other
 * members, and serves such requests. Both bodies are JSON.
 */
#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>

#include "base/err.h"
#include "corruption.h"
#include "server/peers/fetch.h"

/* etcd's protocol has the status 400 for both, and these texts in the body. */
static const char compacted_text[] =
    "mvcc: required revision has been compacted";
static const char future_text[] =
    "mvcc: required revision is a future revision";

enum { BODY_MAX = 1024, ASK_TIMEOUT_MS = 60000 };

static const char path[] = "/members/hashkv";

/* ---- requests ---- */

struct peer_hash_request {
    struct peer_hash_round *round;
    struct peer_hash_answer *answer;
    struct peer_exchange *exchange;
};

struct peer_hash_round {
    struct node *node;
    int64_t revision;
    uint32_t waiting;
    struct peer_hashes hashes;
    struct peer_hash_request requests[MEMBERS_MAX];
    struct timer *none; /* without peers: calls `done` from the loop */
    void (*done)(void *ctx, const struct peer_hashes *hashes);
    void *ctx;
};

static void peer_hash_finish(void *ctx)
{
    struct peer_hash_round *r = ctx;
    r->done(r->ctx, &r->hashes);
    timer_free(r->none);
    free(r);
}

static int peer_hash_read_answer(struct slice body,
                                 struct peer_hash_answer *ret)
{
    json_t *root = json_loadb((const char *)body.data, body.size, 0, NULL);
    if (!json_is_object(root)) {
        json_decref(root);
        return ERR_PROTOCOL;
    }
    json_t *header = json_object_get(root, "header");
    ret->revision = json_integer_value(json_object_get(header, "revision"));
    ret->hash.hash =
        (uint32_t)json_integer_value(json_object_get(root, "hash"));
    ret->hash.compact_revision =
        json_integer_value(json_object_get(root, "compact_revision"));
    ret->hash.hash_revision =
        json_integer_value(json_object_get(root, "hash_revision"));
    json_decref(root);
    return 0;
}

static void peer_hash_answered(void *ctx, int err, int status,
                               const char *cluster_id, struct slice body)
{
    struct peer_hash_request *a = ctx;
    struct peer_hash_round *r = a->round;
    a->exchange = NULL;
    if (err == 0 && status != 200) {
        err = slice_starts(body, slice_str(future_text)) ? ERR_FUTURE
                                                         : ERR_UNAVAILABLE;
    }
    a->answer->err = err ? err : peer_hash_read_answer(body, a->answer);
    if (--r->waiting == 0) {
        peer_hash_finish(r);
    }
}

static void peer_hash_request_one(struct peer_hash_round *r,
                                  const struct member *m)
{
    struct peer_hash_answer *answer = &r->hashes.list[r->hashes.count];
    struct peer_hash_request *a = &r->requests[r->hashes.count++];
    struct url url;
    *answer = (struct peer_hash_answer){
        .id = m->id, .is_standby = m->is_standby, .err = ERR_UNAVAILABLE};
    if (!node_member_url(r->node, m, &url)) {
        return;
    }
    char body[64], cluster[32];
    int size =
        snprintf(body, sizeof body, "{\"revision\":%" PRId64 "}", r->revision);
    snprintf(cluster, sizeof cluster, "%" PRIx64, r->node->cluster_id);
    *a = (struct peer_hash_request){.round = r, .answer = answer};
    a->exchange = node_fetch(r->node, &url, "GET", path, "application/json",
                             slice_of(body, (size_t)size), ASK_TIMEOUT_MS,
                             peer_hash_answered, a);
    peer_fetch_field(a->exchange, "X-Etcd-Cluster-ID", cluster);
    r->waiting++;
}

struct peer_hash_round *
peer_hash_query(struct node *n, int64_t revision,
                void (*done)(void *ctx, const struct peer_hashes *hashes),
                void *ctx)
{
    struct peer_hash_round *r = mem_zalloc(sizeof *r);
    r->node = n;
    r->revision = revision;
    r->done = done;
    r->ctx = ctx;
    for (uint32_t i = 0; i < n->members.count; i++) {
        const struct member *m = &n->members.list[i];
        if (m->id != n->id) {
            peer_hash_request_one(r, m);
        }
    }
    if (r->waiting == 0) {
        r->none = timer_new(n->loop, peer_hash_finish, r);
        timer_start(r->none, 0, 0);
    }
    return r;
}

void peer_hash_cancel(struct peer_hash_round *r)
{
    if (r == NULL) {
        return;
    }
    for (uint32_t i = 0; i < r->hashes.count; i++) {
        peer_fetch_cancel(r->requests[i].exchange);
    }
    timer_free(r->none);
    free(r);
}

/* ---- responses ---- */

struct hash_request {
    struct node *node;
    struct peer_request *rq;
};

static void peer_hash_put_number(struct buf *out, const char *name,
                                 int64_t value)
{
    if (value) { /* etcd's JSON omits zero fields */
        buf_printf(out, ",\"%s\":%" PRId64, name, value);
    }
}

static void peer_hash_hashed(void *ctx, int err, const struct mvcc_hash *hash)
{
    struct hash_request *h = ctx;
    struct buf body = BUF_INIT(BODY_MAX);
    if (err == 0) {
        buf_printf(&body, "{\"header\":{\"revision\":%" PRId64 "}",
                   mvcc_revision(h->node->store.mvcc));
        peer_hash_put_number(&body, "hash", hash->hash);
        peer_hash_put_number(&body, "compact_revision", hash->compact_revision);
        peer_hash_put_number(&body, "hash_revision", hash->hash_revision);
        buf_append_str(&body, "}\n");
        peer_answer(h->rq, 200, "application/json", buf_slice(&body));
    } else if (err == ERR_COMPACTED || err == ERR_FUTURE) {
        buf_printf(&body, "%s\n",
                   err == ERR_COMPACTED ? compacted_text : future_text);
        peer_answer(h->rq, 400, "text/plain; charset=utf-8", buf_slice(&body));
    } else {
        buf_printf(&body, "%s\n", err_text(err));
        peer_answer(h->rq, 500, "text/plain; charset=utf-8", buf_slice(&body));
    }
    buf_release(&body);
    free(h);
}

void peer_hash_answer(struct node *n, struct slice body,
                      struct peer_request *rq)
{
    json_t *root = json_loadb((const char *)body.data, body.size, 0, NULL);
    json_t *revision = json_object_get(root, "revision");
    if (!json_is_object(root) || (revision && !json_is_integer(revision))) {
        json_decref(root);
        peer_answer(rq, 400, "text/plain; charset=utf-8",
                    slice_str("error unmarshalling request\n"));
        return;
    }
    int64_t asked = json_integer_value(revision);
    json_decref(root);
    struct hash_request *h = mem_alloc(sizeof *h);
    *h = (struct hash_request){n, rq};
    int err = asked < 0
                  ? ERR_FUTURE
                  : mvcc_hash_kv(n->store.mvcc, asked, peer_hash_hashed, h);
    if (err) {
        peer_hash_hashed(h, err, NULL);
    }
}
