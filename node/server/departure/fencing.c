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
#include "server/member/state.h"
#include "server/peers/fetch.h"

enum { REQUEST_TIMEOUT_MS = 2000 };

struct fencing {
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

static bool fencing_is_retired(const struct fencing *f,
                               const struct members *ms)
{
    bool is_retired = f->id_count == 0 && ms->removed_count;
    for (uint32_t i = 0; i < f->id_count; i++) {
        is_retired |= members_is_removed(ms, f->ids[i]);
    }
    return is_retired && !HAS_BUG(LIFE_RETIRED_BELIEVED);
}

/* After a failed write, which is logged, the decision lasts until a restart. */
static void fencing_remember(struct node *n, uint64_t history_id)
{
    if (n->state.rejected_history_id != history_id) {
        n->state.rejected_history_id = history_id;
        node_state_save(n);
    }
}

static void fencing_decide(struct fencing *f, bool stays)
{
    struct node *n = f->node;
    if (f->is_decided || n->stopping) {
        return;
    }
    f->is_decided = true;
    if (!stays) {
        node_removed(n, true);
    } else if (f->id_count) {
        fencing_remember(n, f->history_id);
    } else {
        node_stranded_ask(n); /* The host's report names its members. */
    }
}

/* `ms` is the member list that the member `id` of this history has. */
static void fencing_add(struct fencing *f, uint64_t id,
                        const struct members *ms)
{
    const struct member *m = members_find(&f->node->members, id);
    f->heard_count += m && !m->is_learner;
    if (fencing_is_retired(f, ms) || (id && id == f->moved_id)) {
        fencing_decide(f, true);
    } else if (f->heard_count > f->voter_count / 2 && f->moved_id == 0) {
        fencing_decide(f, false);
    }
}

static void fencing_release(struct fencing *f)
{
    if (--f->pending == 0) {
        fencing_decide(f, false);
        free(f);
    }
}

static void fencing_on_response(void *ctx, int err, int status,
                                const char *cluster_id, struct slice body)
{
    struct fencing *f = ctx;
    const struct node *n = f->node;
    struct formation_report r;
    if (err == 0 && status == 200 && formation_report_decode(body, &r) == 0) {
        if (r.state == FORMATION_MEMBER &&
            r.members.cluster_id == n->cluster_id &&
            !history_differs(&n->state.history, &r.lineage.history)) {
            fencing_add(f, r.member_id, &r.members);
        }
        formation_report_release(&r);
    }
    fencing_release(f);
}

void node_fencing_begin(struct node *n, const struct formation_report *r,
                        bool is_unlisted)
{
    /* The member that has objected may be restarting now. */
    if (r && r->lineage.history.id &&
        r->lineage.history.id == n->state.rejected_history_id) {
        return;
    }
    struct fencing *f = mem_alloc(sizeof *f);
    *f = (struct fencing){
        .node = n,
        .history_id = r ? r->lineage.history.id : 0,
        .pending = 1,
        .moved_id = r && is_unlisted && members_find(&n->members, r->member_id)
                        ? r->member_id
                        : 0};
    for (uint32_t i = 0; r && i < r->members.count; i++) {
        f->ids[f->id_count++] = r->members.list[i].id;
    }
    for (uint32_t i = 0; i < n->members.count; i++) {
        f->voter_count += !n->members.list[i].is_learner;
    }
    fencing_add(f, n->id, &n->members);
    for (uint32_t i = 0; i < n->members.count && !f->is_decided && !n->stopping;
         i++) {
        const struct member *m = &n->members.list[i];
        struct url url;
        if (m->id != n->id && node_member_url(n, m, &url)) {
            f->pending++;
            node_fetch(n, &url, "GET", PEER_HOST_PATH, NULL, slice_of(NULL, 0),
                       REQUEST_TIMEOUT_MS, fencing_on_response, f);
        }
    }
    fencing_release(f);
}
