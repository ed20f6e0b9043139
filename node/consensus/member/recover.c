/*
 * cofre-recover: whether this member may continue without a quorum, and how the
 * members that can reach each other agree on one survivor.
 *
 * The survivor sends its report to all others as a claim. Each stores a pledge
 * to it, and agrees to no other recovery until it has seen that claim end. The
 * survivor continues only when every member that responds has pledged.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/bug.h"
#include "internal.h"

enum {
    /* A member believes in a dead leader until its election timeout, and a
     * pledge outlasts its claim until the next report. */
    REFUSAL_MS = 2500,
    DEADLINE_MS = 30000,
    ID_TEXT_SIZE = 17,
};

/* Raft's rule for the more up-to-date log. */
static bool recover_has_more(const struct formation_report *a,
                             const struct formation_report *b)
{
    return a->last_term > b->last_term ||
           (a->last_term == b->last_term && a->last_index > b->last_index);
}

static bool recover_wins_tie(const struct formation_report *a,
                             const struct formation_report *b)
{
    return recover_has_more(a, b) ||
           (!recover_has_more(b, a) && a->member_id < b->member_id);
}

/* A member that is still joining is not in its own list. */
static bool recover_can_survive(const struct formation_report *r)
{
    return !r->lacks_store && members_find(&r->members, r->member_id);
}

/* Whether the report is that of another member that the recovery affects. It
 * may have been added after the last entry that this member has. */
static bool recover_is_other(const struct member_view *v,
                             const struct formation_report *r)
{
    return member_is_peer(v, r) && r->member_id != v->own->member_id &&
           !members_is_removed(&v->own->members, r->member_id);
}

#define EACH_OTHER(h, v) \
    EACH_HOST(h, v)      \
        if (h->contact == MEMBER_REPORTED && recover_is_other(v, &h->report))

static const char *recover_name(const struct members *ms, uint64_t id,
                                char ret_id[ID_TEXT_SIZE])
{
    const struct member *m = members_find(ms, id);
    snprintf(ret_id, ID_TEXT_SIZE, "%" PRIx64, id);
    return m && m->name[0] ? m->name : ret_id;
}
#define NAME_IN(ms, id) recover_name(ms, id, (char[ID_TEXT_SIZE]){0})
#define NAME_OF(r) NAME_IN(&(r)->members, (r)->member_id)

static bool recover_lists(const char *list, const char *word)
{
    for (const char *at = list; *at; at += strspn(at, ", ")) {
        size_t size = strcspn(at, ", ");
        if (size == strlen(word) && strncmp(at, word, size) == 0) {
            return true;
        }
        at += size;
    }
    return false;
}

/* Whether the operator has declared the member lost, and it is not running. */
static bool recover_is_declared_lost(const struct member_view *v,
                                     const char *lost, uint64_t id)
{
    char id_text[ID_TEXT_SIZE];
    const char *name = recover_name(&v->own->members, id, id_text);
    return (recover_lists(lost, name) || recover_lists(lost, id_text)) &&
           member_find_running(v, id) == NULL;
}

/* ---- pledges ---- */

/* A silent survivor may be restarting, so only a report ends its claim. */
static bool recover_claim_has_ended(const struct member_view *v, uint64_t id)
{
    const struct member_host *running = member_find_running(v, id);
    const struct member_host *listed = member_find_listed(v, id);
    if (v->own->has_leader || members_is_removed(&v->own->members, id)) {
        return true;
    }
    if (HAS_BUG(MEMBER_SILENCE_RELEASES) && listed && member_is_down(listed)) {
        return true;
    }
    return running ? running->report.survivor != id
                   : listed && listed->contact == MEMBER_REPORTED &&
                         listed->report.state == FORMATION_WAITING;
}

static bool recover_accepts_claim(const struct member_view *v)
{
    const struct formation_report *own = v->own, *claim = v->claim;
    if (!recover_is_other(v, claim) || own->has_leader ||
        (recover_can_survive(own) && recover_has_more(own, claim) &&
         !HAS_BUG(MEMBER_STANDBY_IGNORED))) {
        return false;
    }
    /* The command may be run on several hosts at once. */
    if (own->survivor == own->member_id) {
        return recover_wins_tie(claim, own);
    }
    return own->survivor == 0 || own->survivor == claim->member_id ||
           recover_is_declared_lost(v, v->claim_lost, own->survivor);
}

bool member_decide_pledge(const struct member_view *v,
                          struct member_decision *d)
{
    uint64_t pledged = v->state->survivor;
    if (v->claim && recover_accepts_claim(v)) {
        return member_choose(d, MEMBER_PLEDGE, v->claim->member_id, NULL);
    }
    d->needs_reports |= pledged != 0;
    /* The reports of the claimant are older than a claim that is arriving. */
    return pledged && v->claim == NULL && recover_claim_has_ended(v, pledged) &&
           member_choose(d, MEMBER_PLEDGE, 0, NULL);
}

/* ---- the verdict ---- */

static bool recover_is_standby(const struct formation_report *r)
{
    const struct member *m = members_find(&r->members, r->member_id);
    return m && m->is_standby;
}

static bool recover_is_voter(const struct formation_report *r)
{
    const struct member *m = members_find(&r->members, r->member_id);
    return m && !m->is_learner;
}

/* Hosts that have bootstrapped a new cluster have the IDs of the old one, so
 * their leader may not be this member's. */
static bool recover_refuse_leader(const struct member_view *v, struct buf *why)
{
    const struct formation_report *own = v->own;
    const struct formation_report *working = own->has_leader ? own : NULL;
    EACH_HOST(h, v) {
        const struct formation_report *r = &h->report;
        if (working == NULL && h->contact == MEMBER_REPORTED && r->has_leader &&
            r->members.cluster_id == own->members.cluster_id &&
            (members_find(&own->members, r->member_id) ||
             recover_is_other(v, r))) {
            working = r;
        }
    }
    if (working && recover_is_standby(own) && recover_is_voter(working)) {
        buf_printf(why,
                   "%s has a leader, but this standby is not following it; "
                   "check the standby's log. If the main site has lost its "
                   "data and formed a new cluster, stop it and run this "
                   "command again",
                   NAME_OF(working));
    } else if (working) {
        buf_append_str(why, "the cluster has a leader and is working; there is "
                            "nothing to recover");
    }
    return working;
}

/* A firewall or a wrong certificate may hide only a member's peer port. */
static bool recover_refuse_hidden(const struct member_view *v, struct buf *why)
{
    EACH_LISTED(m, &v->own->members) {
        const struct member_host *listed = member_find_listed(v, m->id);
        char id[ID_TEXT_SIZE];
        const char *name = recover_name(&v->own->members, m->id, id);
        if (listed && listed->contact == MEMBER_SILENT &&
            member_find_running(v, m->id) == NULL &&
            recover_lists(v->request.serving, id)) {
            buf_printf(why,
                       "%s is running, but this node cannot reach its peer "
                       "port; check the firewall and the peer certificates, or "
                       "stop that node",
                       name);
            return true;
        }
    }
    return false;
}

struct recover_count {
    uint32_t voters, responding;
    const struct member *opaque; /* a voter that runs, but hides its log */
};

static struct recover_count recover_count_voters(const struct member_view *v)
{
    struct recover_count c = {0};
    EACH_LISTED(m, &v->own->members) {
        const struct member_host *running = member_find_running(v, m->id);
        const struct member_host *listed = member_find_listed(v, m->id);
        bool is_opaque = running ? !running->has_log_end
                                 : listed && listed->contact == MEMBER_OPAQUE;
        if (!m->is_learner) {
            c.voters++;
            c.responding += running || is_opaque || m->id == v->own->member_id;
            c.opaque = is_opaque ? m : c.opaque;
        }
    }
    return c;
}

static bool recover_refuse_quorum(const struct member_view *v, struct buf *why)
{
    const struct recover_count c = recover_count_voters(v);
    /* A witness stays alongside an odd number of voters until all respond. */
    if (c.responding >=
        members_quorum(c.voters + (v->own->members.witness != 0))) {
        buf_printf(
            why,
            "%" PRIu32 " of %" PRIu32
            " voting members are responding, which is a quorum. "
            "Check whether a network or disk problem is preventing them "
            "from electing a leader. If their logs report that they have "
            "committed different entries, first run cofre-recover --join "
            "on the hosts whose data you want to discard",
            c.responding, c.voters);
    } else if (c.opaque) {
        buf_printf(
            why,
            "%s is running and may have more writes, but does not report "
            "its last log position. Start this version of cofre on its "
            "data directory and try again, or stop it to discard those "
            "writes",
            NAME_IN(&v->own->members, c.opaque->id));
    }
    return why->size;
}

/* Of equal logs, a voter's is preferred, because the clients use its site. Any
 * voter will do, but only one standby, so that the command can be run on each.
 */
static bool recover_is_better(const struct formation_report *a,
                              const struct formation_report *b)
{
    if (b->lacks_store) {
        return true;
    }
    if (recover_is_voter(a) != recover_is_voter(b) &&
        HAS_BUG(MEMBER_STANDBY_IGNORED)) {
        return recover_is_voter(a);
    }
    if (recover_has_more(a, b) || recover_has_more(b, a)) {
        return recover_has_more(a, b);
    }
    return !recover_is_voter(b) &&
           (recover_is_voter(a) ||
            (recover_is_standby(a) && recover_is_standby(b) &&
             a->member_id < b->member_id));
}

static bool recover_refuse_worse(const struct member_view *v, struct buf *why)
{
    const struct formation_report *own = v->own, *best = own;
    EACH_OTHER(h, v) {
        const struct formation_report *r = &h->report;
        if (h->has_log_end && recover_can_survive(r) &&
            recover_is_better(r, best)) {
            best = r;
        }
    }
    if (own->lacks_store) {
        buf_printf(why, "this node has lost its store; run this command on %s",
                   best != own
                       ? NAME_OF(best)
                       : "a node that still has one, or restore a backup");
    } else if (best == own && !v->is_listed) {
        buf_append_str(why, "this node has not received its cluster's data, or "
                            "has been removed. If it has earlier data in "
                            "member.removed-*, see docs/guides/lost-quorum.md");
    } else if (best == own) {
        return false;
    } else if (recover_is_voter(best) && !recover_is_voter(own)) {
        buf_printf(why,
                   recover_is_standby(own)
                       ? "%s is still running at the main site; run this "
                         "command there, or stop that node first"
                       : "this node is a learner; run this command on %s",
                   NAME_OF(best));
    } else if (recover_has_more(best, own)) {
        buf_printf(why,
                   "%s has more recent data; run this command on that node, or "
                   "stop that node to discard its later writes",
                   NAME_OF(best));
    } else {
        buf_printf(why,
                   "%s has the same data, and only one standby may take over; "
                   "run this command on that node",
                   NAME_OF(best));
    }
    return true;
}

static bool recover_is_rival(const struct member_view *v, uint64_t id)
{
    return id && id != v->own->member_id &&
           !recover_is_declared_lost(v, v->request.lost, id) &&
           !HAS_BUG(MEMBER_PLEDGE_IGNORED);
}

/* Another member to which this one or a responding one has pledged; 0: none. */
static uint64_t recover_find_rival(const struct member_view *v)
{
    EACH_OTHER(h, v) {
        if (recover_is_rival(v, h->report.survivor)) {
            return h->report.survivor;
        }
    }
    return recover_is_rival(v, v->state->survivor) ? v->state->survivor : 0;
}

/* Whether the host is a standby in a history that has ended this member's. Its
 * lineage shows that only once it has received the recovery. */
static bool recover_has_followed(const struct member_view *v,
                                 const struct member_host *h)
{
    const struct formation_report *r = &h->report;
    return h->contact == MEMBER_REPORTED && recover_is_standby(r) &&
           members_find(&v->own->members, r->member_id) &&
           v->state->history.id &&
           r->lineage.history.parent == v->state->history.id &&
           r->lineage.history.id != v->state->rejected_history_id;
}

static bool recover_refuse_second(const struct member_view *v, struct buf *why)
{
    uint64_t rival = recover_find_rival(v);
    EACH_HOST(h, v) {
        if (member_is_recovery(v, h)) {
            buf_printf(why,
                       "the cluster has already been recovered on %s, and this "
                       "node will join it",
                       h->name);
            return true;
        }
        if (recover_has_followed(v, h)) {
            buf_printf(why,
                       "%s is following an earlier recovery; start the "
                       "recovered node, or run this command on %s",
                       h->name, h->name);
            return true;
        }
    }
    if (rival == 0) {
        return false;
    }
    const char *name = NAME_IN(&v->own->members, rival);
    buf_printf(why,
               "a recovery has already begun on %s; wait for that node to "
               "restart. If it is permanently lost, too, stop it and run: "
               "cofre-recover --yes --lost %s%s%s",
               name, v->request.lost, v->request.lost[0] ? "," : "", name);
    return true;
}

static void recover_list_members(const struct member_view *v, bool are_running,
                                 const char *before, const char *after,
                                 struct buf *out)
{
    bool is_first = true;
    EACH_LISTED(m, &v->own->members) {
        if (m->id != v->own->member_id &&
            (member_find_running(v, m->id) != NULL) == are_running) {
            buf_printf(out, "%s%s", is_first ? before : " ",
                       m->name[0] ? m->name : "-");
            is_first = false;
        }
    }
    buf_append_str(out, is_first ? "" : after);
}

static void recover_describe(const struct member_view *v, struct buf *out)
{
    const struct recover_count c = recover_count_voters(v);
    if (recover_is_standby(v->own)) {
        buf_printf(out,
                   "%s\nStop or isolate the main site first. If it still runs, "
                   "both sites will accept writes,\nand a lock can have a "
                   "holder at each.\n",
                   v->copy_age);
    }
    buf_printf(out,
               "%" PRIu32 " of %" PRIu32
               " voting members are responding. Quorum is lost, so the cluster "
               "cannot accept writes.\n",
               c.responding, c.voters);
    EACH_OTHER(h, v) {
        if (recover_has_more(&h->report, v->own)) {
            buf_printf(
                out,
                "%s has a longer log, but %s. Its later writes will be lost.\n",
                NAME_IN(&v->own->members, h->report.member_id),
                h->report.lacks_store ? "has no store" : "is still joining");
        }
    }
    recover_list_members(v, false, "Lost: ", "\n", out);
    buf_append_str(out, "This node will continue as a single-member cluster, "
                        "with everything in its log");
    /* The main site's hosts need another setting before they can join. */
    if (!recover_is_standby(v->own) || c.responding == 0) {
        recover_list_members(v, true, "; ", " will join it", out);
    }
    buf_append_str(out, ".\nWrites acknowledged only by the lost nodes will be "
                        "lost. If enough of those nodes\ncan still be started, "
                        "start them instead.\n");
}

/* A host of which it is not known yet whether it runs; NULL: none. */
static const struct member_host *
recover_find_unknown(const struct member_view *v)
{
    EACH_HOST(h, v) {
        if (h->contact == MEMBER_UNKNOWN ||
            (h->contact == MEMBER_SILENT && !member_is_down(h))) {
            return h;
        }
    }
    return NULL;
}

/* A host that could pledge and has not; NULL: none. Older versions cannot. */
static const struct member_host *
recover_find_unpledged(const struct member_view *v)
{
    EACH_OTHER(h, v) {
        if (h->report.has_log_end && h->report.survivor != v->own->member_id &&
            !HAS_BUG(MEMBER_PLEDGE_IGNORED)) {
            return h;
        }
    }
    return NULL;
}

bool member_decide_recovery(const struct member_view *v,
                            struct member_decision *d)
{
    const struct member_host *awaited = recover_find_unknown(v);
    bool has_claimed = v->own->survivor == v->own->member_id;
    if (recover_refuse_leader(v, &d->text) ||
        (awaited == NULL && (recover_refuse_second(v, &d->text) ||
                             recover_refuse_hidden(v, &d->text) ||
                             recover_refuse_quorum(v, &d->text) ||
                             recover_refuse_worse(v, &d->text)))) {
        return v->request_ms >= REFUSAL_MS &&
               member_choose(d, MEMBER_REFUSE, 0, NULL);
    }
    if (awaited == NULL && v->request.is_confirmed) {
        if (!has_claimed) {
            return member_choose(d, MEMBER_CLAIM, 0, NULL);
        }
        awaited = recover_find_unpledged(v);
    }
    if (awaited) {
        buf_printf(&d->text,
                   "%s has neither agreed to the recovery nor stopped "
                   "responding; try again, or stop that node",
                   awaited->name);
        return v->request_ms >= DEADLINE_MS &&
               member_choose(d, MEMBER_REFUSE, 0, NULL);
    }
    recover_describe(v, &d->text);
    return member_choose(
        d, v->request.is_confirmed ? MEMBER_FORCE : MEMBER_GRANT, 0, NULL);
}
