/* Replaces another member whose log is damaged or lost. See replace.h. */
#include "replace.h"

#include <stdlib.h>

#include "base/bug.h"
#include "base/err.h"
#include "base/log.h"
#include "server/member/node.h"
#include "server/membership/membership.h"

#define NO_MAJORITY "the other members would lose quorum without this one\n"

struct replace_request {
    struct node *node;
    struct peer_request *rq;
    uint64_t old_id;
};

static void replace_answer_members(struct node *n, struct peer_request *rq)
{
    struct buf json = BUF_INIT(1 << 20);
    node_members_json(n, &json);
    peer_answer(rq, 200, "application/json", buf_slice(&json));
    buf_release(&json);
}

static void replace_on_replaced(void *ctx, int err, uint64_t id)
{
    struct replace_request *h = ctx;
    if (err == 0) {
        log_warn("replaced a member whose log is damaged: removed it and added "
                 "a learner with the same URLs",
                 LOG_ID("removed-member-id", h->old_id),
                 LOG_ID("added-member-id", id));
        replace_answer_members(h->node, h->rq);
    } else if (err == ERR_BUSY || err == ERR_UNAVAILABLE) {
        peer_answer_text(h->rq, REPLACE_REJECTED, NO_MAJORITY);
    } else {
        peer_answer_text(h->rq, REPLACE_UNCERTAIN,
                         "the leader did not complete the membership change\n");
    }
    free(h);
}

/* A learner whose URLs differ from `old`, which means that another member is
 * joining. */
static const struct member *replace_find_joining(const struct members *ms,
                                                 const struct member *old)
{
    for (uint32_t i = 0; i < ms->count; i++) {
        const struct member *m = &ms->list[i];
        if (m->is_learner && (!m->is_standby || HAS_BUG(LIFE_STANDBY_BLOCKS)) &&
            !member_has_urls(m, old->peer_urls, old->peer_url_count)) {
            return m;
        }
    }
    return NULL;
}

/* An earlier request has replaced the member, but its response was lost. */
static bool replace_is_done(const struct members *ms, const struct member *old)
{
    const struct member *m =
        members_find_urls(ms, old->peer_urls, old->peer_url_count);
    return m && m->id != old->id && m->is_learner && m->name[0] == 0;
}

/* A removal that is appended without a majority would be committed later,
 * possibly by the very member that it removes. */
static bool replace_has_majority(struct node *n, const struct member *old)
{
    const struct members *ms = &n->members;
    uint32_t all = ms->witness != 0, present = all;
    for (uint32_t i = 0; i < ms->count; i++) {
        const struct member *m = &ms->list[i];
        all += !m->is_learner;
        present += !m->is_learner && m != old &&
                   (m->id == n->id || node_connected_ms(n, m->id));
    }
    return present >= members_quorum(all);
}

static void replace_member(struct node *n, const struct member *old,
                           bool is_retry, struct peer_request *rq)
{
    const struct members *ms = &n->members;
    const struct member *known = members_find(ms, old->id);
    bool is_standby = (known ? known : old)->is_standby;
    if (n->stopping || n->repair.lacks_store || old->id == n->id) {
        peer_answer_text(
            rq, REPLACE_UNAVAILABLE,
            "this member cannot replace another member right now\n");
    } else if (!replica_has_leader(n->replica)) {
        peer_answer_text(
            rq, REPLACE_UNAVAILABLE,
            "there is no leader: the other members do not have quorum\n");
    } else if (replace_is_done(ms, old)) {
        replace_answer_members(n, rq);
    } else if (known == NULL && !is_retry) {
        peer_answer_text(rq, 410,
                         "the member has been removed from the cluster\n");
    } else if (known == NULL && !members_is_removed(ms, old->id)) {
        peer_answer_text(rq, 403, "no member has this ID\n");
    } else if (known &&
               !member_has_urls(known, old->peer_urls, old->peer_url_count)) {
        peer_answer_text(rq, 403, "the member has different peer URLs\n");
    } else if (known && node_connected_ms(n, old->id)) {
        peer_answer_text(rq, REPLACE_REJECTED,
                         "a node with this member's ID is still running\n");
    } else if (known && !replace_has_majority(n, known)) {
        peer_answer_text(rq, REPLACE_REJECTED, NO_MAJORITY);
    } else if (!is_standby && replace_find_joining(ms, old) &&
               !(known && ms->witness)) {
        /* With a witness, no learner is promoted while a voter is silent: that
         * voter is removed first, and added when it asks again. */
        peer_answer_text(
            rq, known ? REPLACE_REJECTED : REPLACE_UNAVAILABLE,
            "another member is joining; only one may join at a time\n");
    } else {
        struct replace_request *h = mem_alloc(sizeof *h);
        *h = (struct replace_request){n, rq, old->id};
        struct member learner = {
            .name = "",
            .peer_urls = old->peer_urls,
            .peer_url_count = old->peer_url_count,
            .is_learner = true,
            .is_standby = is_standby,
        };
        api_replace(n->api, old->id, &learner, replace_on_replaced, h);
    }
}

void node_replace_answer(struct node *n, bool is_retry, struct slice body,
                         struct peer_request *rq)
{
    struct member old;
    if (member_from_json(body, &old, NULL) != 0) {
        peer_answer_text(rq, 400, "the request does not specify a member\n");
        return;
    }
    replace_member(n, &old, is_retry, rq);
    member_release(&old);
}
