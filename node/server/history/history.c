#include "history.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/log.h"
#include "server/member/node.h"
#include "server/member/state.h"

enum {
    /* A member whose data does not fit is reported for this long after its last
       message, and logged once in this time. */
    FOREIGN_MS = 30000,
    TROUBLE_MAX = 256,
};

struct node_history {
    char text[HISTORY_TEXT_SIZE]; /* see node_history_text() */
    /* What the members have sent last; the oldest row is reused. */
    struct history_sender {
        uint64_t id;
        struct history history;
        bool has_accepted; /* it has accepted a stream of this member */
    } senders[MEMBERS_MAX];
    uint32_t next_sender;
    struct replica_proposal proposal;
    bool is_proposing;
    uint64_t conflict_count; /* Raft's, at the last tick */
    /* The last member whose data does not fit; id 0: none. */
    uint64_t foreign_id, foreign_ms, logged_ms;
    bool is_other_history;
    char trouble[TROUBLE_MAX];
};

static struct node_history *history_of(struct node *n)
{
    if (n->history == NULL) {
        n->history = mem_zalloc(sizeof *n->history);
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

/* This member's history, even if its id is still being saved. */
static const struct history *history_chosen(const struct node *n)
{
    return node_history_id(n) == 0 && n->adopted_history.id
               ? &n->adopted_history
               : &n->state.history;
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

/* ---- connections ---- */

static bool history_has_started(const struct node *n, uint64_t id)
{
    const struct member *m = members_find(&n->members, id);
    return m == NULL || m->client_url_count > 0;
}

/* Whether this member has run under an etcd leader, and its cluster has had no
 * history id since. */
static bool history_is_inherited(struct node *n)
{
    if (node_history_id(n) || n->state.history.parting_revision ||
        n->store.mvcc == NULL || members_find(&n->members, n->id) == NULL ||
        !history_has_started(n, n->id)) {
        return false;
    }
    const struct lineage *l = node_lineage(n);
    for (uint32_t i = 0; i < l->count; i++) {
        if (l->epochs[i].id == 0 && l->epochs[i].term > 1) {
            return true;
        }
    }
    return false;
}

/* A member with inherited data sends its revision in place of the parent, which
 * older versions ignore without an id and a parting revision. */
const char *node_history_text(void *ctx)
{
    struct node *n = ctx;
    struct history h = n->state.history;
    if (history_is_inherited(n)) {
        h.parent = (uint64_t)node_lineage(n)->revision;
    }
    history_encode(&h, history_of(n)->text);
    return n->history->text;
}

static struct history_sender *history_find_sender(struct node *n, uint64_t id)
{
    struct node_history *h = history_of(n);
    for (uint32_t i = 0; id && i < MEMBERS_MAX; i++) {
        if (h->senders[i].id == id) {
            return &h->senders[i];
        }
    }
    return NULL;
}

struct history node_history_of_member(struct node *n, uint64_t id)
{
    const struct history_sender *s = history_find_sender(n, id);
    return s ? s->history : (struct history){0};
}

/* Whether any member has accepted a stream of this one, in this history or
 * before it had an id. */
static bool history_has_accepted(struct node *n, uint64_t history_id)
{
    for (uint32_t i = 0; i < MEMBERS_MAX; i++) {
        const struct history_sender *s = &history_of(n)->senders[i];
        if (s->has_accepted &&
            (s->history.id == history_id || s->history.id == 0)) {
            return true;
        }
    }
    return false;
}

/* Returns whether the member is due to be logged. */
static bool history_note_foreign(struct node *n, uint64_t id,
                                 bool is_other_history)
{
    struct node_history *h = history_of(n);
    h->foreign_id = id;
    h->foreign_ms = loop_now_ms(n->loop);
    h->is_other_history = is_other_history;
    bool is_due =
        h->logged_ms == 0 || h->foreign_ms - h->logged_ms >= FOREIGN_MS;
    h->logged_ms = is_due ? h->foreign_ms : h->logged_ms;
    return is_due;
}

/* A member that was restored from a different snapshot than the majority is
 * admitted until it has run once, so that the leader supersedes its log. Later
 * such a member is the first of the next restore, and must keep its data. It
 * responds only to those that have admitted it. */
static bool history_is_misrestored(struct node *n, uint64_t from,
                                   const struct history *other,
                                   bool has_accepted)
{
    const struct history *own = history_chosen(n);
    return own->parting_revision && other->parting_revision &&
           own->parent == other->parent && !history_has_started(n, from) &&
           (has_accepted || replica_has_leader(n->replica));
}

enum peer_history node_history_compare(void *ctx, uint64_t from,
                                       const char *text, bool is_accepted)
{
    struct node *n = ctx;
    struct node_history *h = history_of(n);
    struct history other;
    if (history_decode(text, &other) != 0) {
        return PEER_HISTORY_SAME; /* an etcd member, or cofre 0.1 */
    }
    struct history_sender *s = history_find_sender(n, from);
    is_accepted |= s && s->has_accepted && s->history.id == other.id;
    bool is_inherited = !other.id && !other.parting_revision && other.parent;
    /* Data that ends before this history's restore is of an earlier cluster
     * with the same ids. */
    bool is_left_over =
        is_inherited && (int64_t)other.parent < n->state.restored_revision;
    other.parent = is_inherited ? 0 : other.parent;
    /* Only the others can tell whether this member's data is left over. */
    if (other.id && other.parting_revision && !is_accepted &&
        history_is_inherited(n) && !history_has_accepted(n, other.id)) {
        return PEER_HISTORY_OTHER;
    }
    if (!is_left_over &&
        (!history_differs(history_chosen(n), &other) ||
         history_is_misrestored(n, from, &other, is_accepted))) {
        is_accepted |= s && s->has_accepted && s->history.id == 0 &&
                       history_is_inherited(n);
        s = s ? s : &h->senders[h->next_sender++ % MEMBERS_MAX];
        *s = (struct history_sender){from, other, is_accepted};
        return PEER_HISTORY_SAME;
    }
    if (formation_has_left_behind(node_lineage(n), &n->members, other.id,
                                  from)) {
        return PEER_HISTORY_LEFT_BEHIND;
    }
    if (history_note_foreign(n, from, true)) {
        log_error("a peer has data from a different cluster history (it was "
                  "bootstrapped, restored or recovered separately); rejecting "
                  "its messages",
                  LOG_ID("remote-peer-id", from),
                  LOG_ID("its-history-id", other.id),
                  LOG_ID("history-id", node_history_id(n)),
                  LOG_STR("what-to-do",
                          "restore all members from the same snapshot; or "
                          "choose the data to keep, and on the other hosts run "
                          "cofre-recover --join or move the data elsewhere"));
    }
    return PEER_HISTORY_OTHER;
}

/* With a leader, one side gives its log up and the conflict ends by itself. */
static void history_check_conflicts(struct node *n)
{
    struct node_history *h = history_of(n);
    const struct raft_status *now = replica_status(n->replica);
    bool is_new = now->conflict_count != h->conflict_count;
    h->conflict_count = now->conflict_count;
    if (is_new && now->leader == 0 &&
        history_note_foreign(n, now->conflict_member, false)) {
        log_error("a peer is missing entries that this member has committed, "
                  "so one of the two is running on an older copy of its data; "
                  "they cannot form a quorum together",
                  LOG_ID("remote-peer-id", now->conflict_member),
                  LOG_STR("what-to-do",
                          "start the other members; if there is still no "
                          "leader, run cofre-recover --join on the hosts whose "
                          "data you want to discard, and then cofre-recover on "
                          "the host whose data you want to keep"));
    }
}

const char *node_history_trouble(struct node *n)
{
    struct node_history *h = history_of(n);
    const struct member *m = members_find(&n->members, h->foreign_id);
    if (m == NULL || loop_now_ms(n->loop) - h->foreign_ms >= FOREIGN_MS ||
        (h->is_other_history ? node_connected_ms(n, m->id) != 0
                             : replica_has_leader(n->replica))) {
        return NULL;
    }
    snprintf(h->trouble, sizeof h->trouble,
             h->is_other_history
                 ? "%s belongs to a separate cluster: its data has a different "
                   "history"
                 : "%s and this member have committed different entries",
             m->name[0] ? m->name : m->peer_urls[0]);
    return h->trouble;
}

/* ---- a member without an id ---- */

static void history_on_saved(struct node *n)
{
    const struct history h = n->state.history = *history_chosen(n);
    n->adopted_history = (struct history){0};
    node_history_stage(n);
    log_info("recorded the cluster's history ID", LOG_ID("history-id", h.id),
             LOG_ID("parent-id", h.parent));
}

/* Without the id in its state, this member could be taken for one of another
 * history after a restart. So until the id is on the disk, the member does not
 * report it, applies no entries, and does not flush its store. */
static void history_adopt(struct node *n, struct history h)
{
    if (history_chosen(n)->id != 0 || h.id == 0) {
        return;
    }
    n->adopted_history = h;
    if (n->tick) {
        node_state_save_async(n, history_on_saved);
    } else { /* The member does not serve yet. */
        node_state_save(n);
        history_on_saved(n);
    }
}

/* The parent, which a restore has set, stays. */
static struct history history_with_id(const struct node *n, uint64_t id)
{
    struct history h = n->state.history;
    h.id = id;
    return h;
}

/* A member that was restored alone draws its id, so that it differs from hosts
 * that are left from an earlier restore of the same snapshot. */
void node_history_start(struct node *n)
{
    if (node_history_id(n) == 0 && node_is_as_restored(n)) {
        history_adopt(n,
                      history_with_id(n, n->members.count == 1
                                             ? node_random()
                                             : node_lineage(n)->epochs[0].id));
    }
}

/* The leader's id is first: the entry may be from before a forced recovery. */
void node_history_applied(struct node *n, const struct history *h)
{
    struct raft_status now;
    raft_get_status(replica_raft(n->replica), &now);
    history_adopt(n, node_history_of_member(n, now.leader));
    history_adopt(n, *h);
}

static void history_on_applied(struct replica_proposal *p, int err)
{
    container_of(p, struct node_history, proposal)->is_proposing = false;
}

/* A leader knows that there is no id if it has applied the whole log itself, or
 * if all members have said that they have none. It makes none beside an etcd
 * member, whose clients would not get it. */
static void history_lead(struct node *n)
{
    struct node_history *h = history_of(n);
    struct raft_progress all[MEMBERS_MAX];
    uint32_t count =
        raft_get_progress(replica_raft(n->replica), all, MEMBERS_MAX);
    bool lack_all_id = true, has_etcd = false;
    for (uint32_t i = 0; i < count; i++) {
        const struct history_sender *s = history_find_sender(n, all[i].id);
        lack_all_id &= s ? s->history.id == 0 : all[i].id == n->id;
        has_etcd |= s == NULL && all[i].id != n->id && all[i].match;
        if (s && all[i].match) {
            history_adopt(n, s->history);
        }
    }
    if (history_chosen(n)->id || has_etcd || h->is_proposing ||
        raft_conf_change_pending(replica_raft(n->replica)) ||
        !(lack_all_id || node_lineage(n)->epochs[0].index == 1)) {
        return;
    }
    const struct history drawn = history_with_id(n, node_random());
    char text[HISTORY_TEXT_SIZE];
    if (count == 1) {
        history_adopt(n, drawn);
        return;
    }
    history_encode(&drawn, text);
    h->proposal.done = history_on_applied;
    h->is_proposing =
        node_propose_setting(n, MEMBER_CHANGE_HISTORY, text, &h->proposal);
}

void node_history_tick(struct node *n)
{
    const struct raft_status *now = replica_status(n->replica);
    uint64_t leader = now->leader;
    history_check_conflicts(n);
    if (n->stopping || leader == 0) {
        return;
    }
    if (node_history_id(n) == 0 && leader == n->id) {
        history_lead(n);
    } else if (node_history_id(n) == 0) {
        history_adopt(n, node_history_of_member(n, leader));
    }
}
