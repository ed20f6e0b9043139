/*
 * Shares the logins of a standby that is cut off with the other standbys,
 * because a client sends its token to any of its endpoints. A standby that
 * misses one rejects the token, and the client logs in again.
 */
#include "fetch.h"
#include "forward.h"
#include "server/member/node.h"

static void logins_on_response(void *ctx, int err, int status,
                               const char *cluster_id, struct slice body)
{
}

void node_share_login(void *ctx, struct slice login)
{
    struct node *n = ctx;
    for (uint32_t i = 0; i < n->members.count; i++) {
        const struct member *m = &n->members.list[i];
        struct url url;
        if (m->is_standby && m->id != n->id && node_member_url(n, m, &url)) {
            node_fetch(n, &url, "POST", NODE_LOGIN_PATH,
                       "application/octet-stream", login,
                       n->config->election_timeout_ms, logins_on_response,
                       NULL);
        }
    }
}

void node_login_answer(struct node *n, struct slice login,
                       struct peer_request *rq)
{
    bool is_accepted = n->has_joined && n->store.mvcc &&
                       !n->repair.lacks_store &&
                       api_accept_login(n->api, login);
    peer_answer_text(rq, is_accepted ? 200 : 409, "");
}
