/*
 * A recovered host claims that this member is left behind. The member may have
 * missed that host's removal, so it asks its peers before it gives up its data.
 * It leaves as soon as a majority has not objected, because that majority could
 * accept writes, or when the remaining requests have failed.
 */
#include <stdlib.h>

#include "base/bug.h"
#include "departure.h"
#include "server/member/node.h"
#include "server/peers/fetch.h"

enum { REQUEST_TIMEOUT_MS = 2000 };

struct hearing {
    struct node *node;
    uint64_t history_id;       /* of the recovered cluster */
    uint64_t ids[MEMBERS_MAX]; /* its members */
    uint32_t id_count;         /* 0: they are not known */
    uint32_t pending, voter_count, heard_count;
    /* The member that the host runs at a new address; 0: its address is listed.
     * If the original responds too, the host only has a copy. */
    uint64_t moved_id;
    bool is_decided;
};

static bool hearing_is_retired(const struct hearing *h,
                               const struct members *ms)
{
    bool is_retired = h->id_count == 0 && ms->removed_count;
    for (uint32_t i = 0; i < h->id_count; i++) {
        is_retired |= members_is_removed(ms, h->ids[i]);
    }
    return is_retired && !HAS_BUG(LIFE_RETIRED_BELIEVED);
}

static void hearing_decide(struct hearing *h, bool stays)
{
    struct node *n = h->node;
    if (h->is_decided || n->stopping) {
        return;
    }
    h->is_decided = true;
    if (!stays) {
        node_removed(n, true);
    } else if (h->id_count) {
        n->host.overruled_history_id = h->history_id;
    } else {
        node_stranded_ask(n); /* The host's report names its members. */
    }
}

/* `ms` is the member list that the member `id` of this history has. */
static void hearing_add(struct hearing *h, uint64_t id,
                        const struct members *ms)
{
    const struct member *m = members_find(&h->node->members, id);
    h->heard_count += m && !m->is_learner;
    if (hearing_is_retired(h, ms) || (id && id == h->moved_id)) {
        hearing_decide(h, true);
    } else if (h->heard_count > h->voter_count / 2 && h->moved_id == 0) {
        hearing_decide(h, false);
    }
}

static void hearing_release(struct hearing *h)
{
    if (--h->pending == 0) {
        hearing_decide(h, false);
        free(h);
    }
}

static void hearing_on_response(void *ctx, int err, int status,
                                const char *cluster_id, struct slice body)
{
    struct hearing *h = ctx;
    const struct node *n = h->node;
    struct formation_report r;
    if (err == 0 && status == 200 && formation_report_decode(body, &r) == 0) {
        if (r.state == FORMATION_MEMBER &&
            r.members.cluster_id == n->cluster_id &&
            !history_differs(&n->state.history, &r.lineage.history)) {
            hearing_add(h, r.member_id, &r.members);
        }
        formation_report_release(&r);
    }
    hearing_release(h);
}

void node_hearing_begin(struct node *n, const struct formation_report *r,
                        bool is_outsider)
{
    /* The member that has objected may be restarting now. */
    if (r && r->lineage.history.id &&
        r->lineage.history.id == n->host.overruled_history_id) {
        return;
    }
    struct hearing *h = mem_alloc(sizeof *h);
    *h = (struct hearing){
        .node = n,
        .history_id = r ? r->lineage.history.id : 0,
        .pending = 1,
        .moved_id = r && is_outsider && members_find(&n->members, r->member_id)
                        ? r->member_id
                        : 0};
    for (uint32_t i = 0; r && i < r->members.count; i++) {
        h->ids[h->id_count++] = r->members.list[i].id;
    }
    for (uint32_t i = 0; i < n->members.count; i++) {
        h->voter_count += !n->members.list[i].is_learner;
    }
    hearing_add(h, n->id, &n->members);
    for (uint32_t i = 0; i < n->members.count && !h->is_decided && !n->stopping;
         i++) {
        const struct member *m = &n->members.list[i];
        struct url url;
        if (m->id != n->id && node_member_url(n, m, &url)) {
            h->pending++;
            node_fetch(n, &url, "GET", PEER_HOST_PATH, NULL, slice_of(NULL, 0),
                       REQUEST_TIMEOUT_MS, hearing_on_response, h);
        }
    }
    hearing_release(h);
}
