/* Serves the HTTP requests of other members, except Raft's messages. */
#include <stdlib.h>

#include "base/err.h"
#include "base/text.h"
#include "internal.h"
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

#define PROMOTE_PREFIX "/members/promote/"

struct promotion {
    struct node *node;
    struct peer_request *rq;
};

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
    if (node_lease_answer(n, post, path, body, rq)) {
        return;
    }
    if (post && strncmp(path, PROMOTE_PREFIX, sizeof PROMOTE_PREFIX - 1) == 0) {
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
