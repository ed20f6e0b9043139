/*
 * Shares the logins of a standby that is cut off with the other standbys,
 * because a client sends its token to any of its endpoints. A standby that
 * misses one rejects the token, and the client logs in again.
 */
#include <stdlib.h>

#include "fetch.h"
#include "forward.h"
#include "server/member/node.h"

/* An unreachable standby delays each login by this much. */
enum { WAIT_MS = 200 };

struct shared_login {
    uint32_t pending; /* requests, and one while they are being started */
    struct timer *limit;
    void (*done)(void *ctx); /* NULL: it has been called */
    void *ctx;
};

static void logins_stop_waiting(void *ctx)
{
    struct shared_login *s = ctx;
    void (*done)(void *) = s->done;
    s->done = NULL;
    if (done) {
        done(s->ctx);
    }
}

static void logins_count_down(struct shared_login *s)
{
    if (--s->pending == 0) {
        logins_stop_waiting(s);
        timer_free(s->limit);
        free(s);
    }
}

static void logins_on_response(void *ctx, int err, int status,
                               const char *cluster_id, struct slice body)
{
    logins_count_down(ctx);
}

void node_share_login(void *ctx, struct slice login,
                      void (*done)(void *done_ctx), void *done_ctx)
{
    struct node *n = ctx;
    struct shared_login *s = mem_alloc(sizeof *s);
    *s = (struct shared_login){
        .pending = 1,
        .limit = timer_new(n->loop, logins_stop_waiting, s),
        .done = done,
        .ctx = done_ctx,
    };
    timer_start(s->limit, WAIT_MS, 0);
    for (uint32_t i = 0; i < n->members.count; i++) {
        const struct member *m = &n->members.list[i];
        struct url url;
        if (m->is_standby && m->id != n->id && node_member_url(n, m, &url)) {
            s->pending++;
            node_fetch(n, &url, "POST", NODE_LOGIN_PATH,
                       "application/octet-stream", login,
                       n->config->election_timeout_ms, logins_on_response, s);
        }
    }
    logins_count_down(s);
}

void node_login_answer(struct node *n, struct slice login,
                       struct peer_request *rq)
{
    bool is_accepted = n->has_joined && n->store.mvcc &&
                       !n->repair.lacks_store &&
                       api_accept_login(n->api, login);
    peer_answer_text(rq, is_accepted ? 200 : 409, "");
}
