#include "history.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/log.h"
#include "proto/proto.h"
#include "server/internal.h"
#include "server/membership/membership.h"
#include "server/peers/fetch.h"
#include "server/start/state.h"

enum {
    REQUEST_TIMEOUT_MS = 2000,
    /* The pause after a failed survey doubles up to the second number. */
    PAUSE_MS_MIN = 200,
    PAUSE_MS_MAX = 10000,
    /* A host with another history is reported for this long after its last
       connection, and logged once in this time. */
    FOREIGN_MS = 30000,
    TROUBLE_MAX = 256,
};

struct node_history {
    struct node *node;
    char text[HISTORY_TEXT_SIZE]; /* see node_history_text() */
    /* The leader's survey of the other members. */
    uint32_t requests_left;
    bool is_supported; /* all members that have answered support ids, and have
                          none */
    struct history origin; /* a restored member has reported this history */
    uint64_t conf_index;   /* node.conf_index at the beginning of the survey */
    uint64_t next_ms, pause_ms;
    struct replica_proposal proposal;
    bool is_proposing;
    /* The last member with another history; id 0: none. */
    uint64_t foreign_id, foreign_ms, logged_ms;
    char trouble[TROUBLE_MAX];
};

static struct node_history *history_of(struct node *n)
{
    if (n->history == NULL) {
        n->history = mem_zalloc(sizeof *n->history);
        n->history->node = n;
    }
    return n->history;
}

void node_history_stop(struct node *n)
{
    free(n->history);
    n->history = NULL;
}

uint64_t node_history_id(const struct node *n)
{
    return n->state.history.id;
}

void node_history_stage(struct node *n)
{
    char id[24];
    struct slice key = slice_str(LIFECYCLE_HISTORY_ROW), stored;
    snprintf(id, sizeof id, "%" PRIx64, node_history_id(n));
    if (node_history_id(n) != 0 && n->store.db != NULL &&
        (kvdb_get(n->store.db, KVDB_META, key, &stored) != 0 ||
         !slice_eq_str(stored, id))) {
        kvdb_stage_put(n->store.db, KVDB_META, key, slice_str(id));
    }
}

/* Without the id in its state, this member could be taken for one of another
 * history after a restart. */
void node_history_adopt(struct node *n, const struct history *h)
{
    if (node_history_id(n) != 0 || h->id == 0) {
        return;
    }
    n->state.history = *h;
    if (node_state_save(n) != 0) {
        log_fatal("cannot store the identity of the cluster's history");
    }
    node_history_stage(n);
    log_info("the history of the cluster has an identity",
             LOG_ID("history-id", h->id), LOG_ID("parent-id", h->parent));
}

/* ---- connections ---- */

const char *node_history_text(void *ctx)
{
    struct node *n = ctx;
    history_encode(&n->state.history, history_of(n)->text);
    return n->history->text;
}

static void history_note_foreign(struct node *n, uint64_t from,
                                 const struct history *other)
{
    struct node_history *h = history_of(n);
    h->foreign_id = from;
    h->foreign_ms = loop_now_ms(n->loop);
    if (h->logged_ms == 0 || h->foreign_ms - h->logged_ms >= FOREIGN_MS) {
        h->logged_ms = h->foreign_ms;
        log_error("a peer has the data of another history, which was founded, "
                  "restored or recovered separately; refusing its messages",
                  LOG_ID("remote-peer-id", from),
                  LOG_ID("its-history-id", other->id),
                  LOG_ID("history-id", node_history_id(n)),
                  LOG_STR("what-to-do",
                          "decide which data stay; on the other hosts run "
                          "cofre-recover --join, or move the data away"));
    }
}

enum peer_history node_history_compare(void *ctx, uint64_t from,
                                       const char *text, bool is_accepted)
{
    struct node *n = ctx;
    struct history other;
    if (history_decode(text, &other) != 0) {
        return PEER_HISTORY_SAME; /* an etcd, or cofre 0.1 */
    }
    enum history_relation relation = history_compare(&n->state.history, &other);
    if (relation == HISTORY_SAME) {
        if (is_accepted) {
            node_history_adopt(n, &other);
        }
        return PEER_HISTORY_SAME;
    }
    if (relation == HISTORY_PARENT && members_is_removed(&n->members, from)) {
        return PEER_HISTORY_LEFT_BEHIND;
    }
    history_note_foreign(n, from, &other);
    return PEER_HISTORY_OTHER;
}

const char *node_history_trouble(struct node *n)
{
    struct node_history *h = n->history;
    const struct member *m =
        h ? members_find(&n->members, h->foreign_id) : NULL;
    if (m == NULL || loop_now_ms(n->loop) - h->foreign_ms >= FOREIGN_MS ||
        node_connected_ms(n, m->id)) {
        return NULL;
    }
    snprintf(h->trouble, sizeof h->trouble,
             "%s forms a separate cluster: its data are of another history",
             m->name[0] ? m->name : m->peer_urls[0]);
    return h->trouble;
}

/* ---- a cluster without an id ---- */

/* A restore has set the parent, but not in a member that has joined since. */
static struct history history_draw(struct node *n)
{
    struct history h = n->state.history.parting_revision
                           ? n->state.history
                           : history_of(n)->origin;
    h.id = node_random();
    return h;
}

void node_history_start(struct node *n)
{
    if (node_history_id(n) == 0 && n->state.history.parting_revision &&
        n->members.count == 1) {
        const struct history drawn = history_draw(n);
        node_history_adopt(n, &drawn);
    }
}

static void history_on_applied(struct replica_proposal *p, int err)
{
    container_of(p, struct node_history, proposal)->is_proposing = false;
}

static void history_propose(struct node_history *h)
{
    struct node *n = h->node;
    const struct history drawn = history_draw(n);
    char text[HISTORY_TEXT_SIZE];
    history_encode(&drawn, text);
    h->proposal.done = history_on_applied;
    h->is_proposing =
        node_propose_setting(n, MEMBER_CHANGE_HISTORY, text, &h->proposal);
}

static void history_on_report(void *ctx, int err, int status,
                              const char *cluster_id, struct slice body)
{
    struct node_history *h = ctx;
    struct node *n = h->node;
    struct formation_report r = {0};
    h->is_supported &= err == 0 && status == 200 &&
                       formation_report_decode(body, &r) == 0 &&
                       r.knows_histories && r.history.id == 0 &&
                       r.members.cluster_id == n->cluster_id;
    /* A member from another snapshot is refused once the others have an id, so
       it must be connected before. */
    if (r.history.parting_revision &&
        r.history.parting_revision != n->state.history.parting_revision) {
        h->is_supported &= node_connected_ms(n, r.member_id) != 0;
    }
    if (h->is_supported && r.history.parting_revision) {
        h->origin = r.history;
    }
    formation_report_release(&r);
    if (--h->requests_left == 0 && h->is_supported && !n->stopping &&
        h->conf_index == n->conf_index && node_history_id(n) == 0) {
        history_propose(h);
    }
}

void node_history_tick(struct node *n)
{
    uint64_t now_ms = loop_now_ms(n->loop);
    if (node_history_id(n) != 0 ||
        replica_status(n->replica)->role != RAFT_LEADER ||
        raft_conf_change_pending(replica_raft(n->replica))) {
        return;
    }
    if (n->members.count == 1) {
        const struct history drawn = history_draw(n);
        node_history_adopt(n, &drawn);
        return;
    }
    struct node_history *h = history_of(n);
    if (h->requests_left || h->is_proposing || now_ms < h->next_ms) {
        return;
    }
    h->pause_ms = h->pause_ms ? 2 * h->pause_ms : PAUSE_MS_MIN;
    h->pause_ms = h->pause_ms < PAUSE_MS_MAX ? h->pause_ms : PAUSE_MS_MAX;
    h->next_ms = now_ms + h->pause_ms;
    h->conf_index = n->conf_index;
    h->is_supported = true;
    for (uint32_t i = 0; i < n->members.count; i++) {
        const struct member *m = &n->members.list[i];
        if (m->id != n->id) {
            bool is_sent = node_get(n, m->peer_urls[0], NODE_HOST_PATH,
                                    REQUEST_TIMEOUT_MS, history_on_report, h);
            h->requests_left += is_sent;
            h->is_supported &= is_sent;
        }
    }
}
