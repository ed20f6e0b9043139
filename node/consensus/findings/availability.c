/*
 * Which failures the cluster survives, and the findings about members, links
 * and the witness. Where reports are missing or contradict each other, the
 * number of tolerated failures errs on the low side.
 */
#include "internal.h"

/* ---- members ---- */

/* NULL: `from` has no report, or does not know that member. */
static const Pbf__Contact *findings_contact(const struct survey_member *from,
                                            uint64_t id)
{
    for (size_t i = 0; from->report && i < from->report->n_contacts; i++) {
        if (from->report->contacts[i]->id == id) {
            return from->report->contacts[i];
        }
    }
    return NULL;
}

static bool findings_lacks_link(const struct survey_member *from,
                                const struct survey_member *to)
{
    const Pbf__Contact *c = findings_contact(from, to->id);
    return c && c->silent_s;
}

/* 0: the member is reachable from here, or from a member that is. A member that
 * has restarted knows only the time since then, so the longest time counts. */
static uint64_t findings_silent_s(const struct survey_view *v,
                                  const struct survey_member *about)
{
    uint64_t longest = 1;
    EACH_MEMBER(m, v) {
        const Pbf__Contact *c = findings_contact(m, about->id);
        if (c && c->silent_s == 0 && m->report != v->own) {
            return 0;
        }
        longest = c && c->silent_s > longest ? c->silent_s : longest;
    }
    return about->is_reachable ? 0 : longest;
}

/* Hosts that were added are missing in the lists of older hosts until these
 * restart, so one list that has the member is enough. */
static bool findings_is_unlisted(const struct survey_view *v,
                                 const struct survey_member *about)
{
    bool is_unlisted = false;
    EACH_MEMBER(m, v) {
        const Pbf__Contact *c = findings_contact(m, about->id);
        if (c && !c->is_unlisted) {
            return false;
        }
        is_unlisted |= c != NULL;
    }
    return is_unlisted;
}

/* Members know different things about each other, so one report is enough. */
static bool findings_is_stalled(const struct survey_view *v,
                                const struct survey_member *about)
{
    EACH_MEMBER(m, v) {
        for (size_t i = 0; m->report && i < m->report->n_stalled_members; i++) {
            if (m->report->stalled_members[i] == about->id) {
                return true;
            }
        }
    }
    return false;
}

static bool findings_is_healthy(const struct survey_view *v,
                                const struct survey_member *m)
{
    return m->is_reachable && !(m->report && m->report->unready[0]) &&
           !findings_is_stalled(v, m);
}

/* Whether a member follows a leader that responds, and that has not reported
 * that it no longer leads. */
static bool findings_has_leader(const struct survey_view *v)
{
    EACH_MEMBER(leader, v) {
        if (findings_silent_s(v, leader) ||
            (leader->report && leader->report->leader != leader->id)) {
            continue;
        }
        EACH_MEMBER(m, v) {
            if (m->report && m->report->leader == leader->id) {
                return true;
            }
        }
    }
    return false;
}

/* Returns whether the leader has `count` voters, too. This member may have
 * missed a change of the voters, or the leader's report may precede it. */
static bool findings_check_voters(struct findings *f, uint32_t count)
{
    EACH_MEMBER(m, f->view) {
        const Pbf__Report *r = m->report;
        if (r && r->leader == m->id && r->voter_count &&
            r->voter_count != count) {
            findings_add(f, FINDING_VOTERS_DIFFER, m,
                         arena_printf(f->arena, "%u", r->voter_count),
                         arena_printf(f->arena, "%u", count));
            return false;
        }
    }
    return true;
}

/* Adds the broken links, and returns the number of healthy voters that are all
 * connected to each other. Of each broken link one end is left out. So is a
 * member that runs twice, because the others may reach different copies. */
static uint32_t findings_check_links(struct findings *f)
{
    const struct survey_view *v = f->view;
    bool is_counted[MEMBERS_MAX];
    uint32_t count = 0;
    EACH_MEMBER(a, v) {
        bool counts = !a->is_learner && findings_is_healthy(v, a) &&
                      !(a->report && a->report->has_copy);
        for (const struct survey_member *b = v->members; b < a; b++) {
            if ((findings_lacks_link(a, b) || findings_lacks_link(b, a)) &&
                f->result->members[a - v->members]->silent_s == 0 &&
                f->result->members[b - v->members]->silent_s == 0) {
                findings_add(
                    f, FINDING_LINK_DOWN, b, a->name,
                    a->lag || b->lag
                        ? "a standby falls behind while it cannot reach the "
                          "leader"
                        : "the two members cannot be part of the same quorum");
                counts &= !is_counted[b - v->members];
            }
        }
        is_counted[a - v->members] = counts;
        count += counts;
    }
    return count;
}

static void findings_list_members(struct findings *f)
{
    const struct survey_view *v = f->view;
    Pbf__ListResponse *r = f->result;
    r->members =
        arena_alloc(f->arena, (v->member_count + 1) * sizeof *r->members);
    EACH_MEMBER(m, v) {
        Pbf__Member *row = arena_alloc(f->arena, sizeof *row);
        pbf__member__init(row);
        row->id = m->id;
        row->name = findings_clean(f, m->name);
        row->peer_url = findings_clean(f, m->peer_url);
        row->is_healthy = findings_is_healthy(v, m);
        row->silent_s = findings_silent_s(v, m);
        row->lag = m->lag;
        if (m->report) {
            row->version = findings_clean(
                f, arena_printf(f->arena, "cofre %s", m->report->version));
            row->commit = findings_clean(f, m->report->commit);
            row->last_term = m->report->last_term;
            row->last_index = m->report->last_index;
            row->published_client_port = m->report->published_client_port;
        } else if (m->program) {
            row->version = findings_clean(f, m->program);
        }
        r->members[r->n_members++] = row;
    }
}

static void findings_add_unready(struct findings *f,
                                 const struct survey_member *m)
{
    Pbf__Finding *it =
        findings_add(f, FINDING_MEMBER_UNREADY, m, m->report->unready, NULL);
    if (m->report->repair) {
        it->repair = arena_alloc(f->arena, sizeof *it->repair);
        pbf__repair__init(it->repair);
        it->repair->percent = m->report->repair->percent;
    }
}

static void findings_add_down(struct findings *f, const struct survey_member *m,
                              const char *span)
{
    findings_add(
        f,
        !m->lag && findings_is_unlisted(f->view, m) ? FINDING_MEMBER_UNLISTED
                                                    : FINDING_MEMBER_DOWN,
        m, span,
        m->lag          ? "this standby's data is not being updated"
        : m->is_learner ? "this learner prevents other members from joining"
                        : "it counts as a failed voter");
}

static void findings_check_members(struct findings *f, bool has_majority)
{
    const struct survey_view *v = f->view;
    enum { BEHIND_MS = 10000 };
    const char *names = "", *times = "";
    const struct survey_member *own_standby = NULL;
    EACH_MEMBER(m, v) {
        uint64_t silent_s = f->result->members[m - v->members]->silent_s;
        const char *span = findings_span(f, silent_s),
                   *comma = *names ? ", " : "";
        if (m->report && m->report->separate_host[0]) {
            findings_add(f, FINDING_SEPARATE_CLUSTER, m,
                         m->report->separate_host, NULL);
        }
        if (m->report && m->report->set_aside_path[0]) {
            findings_add(f, FINDING_WRITES_SET_ASIDE, m,
                         m->report->set_aside_writes,
                         m->report->set_aside_path);
        }
        if (m->report && m->report->unready[0]) {
            findings_add_unready(f, m);
        } else if (silent_s == 0 && findings_is_stalled(v, m)) {
            findings_add(f, FINDING_MEMBER_STALLED, m, NULL, NULL);
        }
        /* The other members may well run. */
        if (m->report == v->own && v->own->plaintext_urls[0] && !has_majority) {
            findings_add(f,
                         v->own->allows_plaintext ? FINDING_PLAINTEXT_REFUSED
                                                  : FINDING_TLS_MISSING,
                         m, v->own->plaintext_urls, NULL);
        }
        if (m->is_reachable && m->slow_cause && !m->lag) {
            findings_add(f, FINDING_MEMBER_SLOW, m, m->slow_cause, NULL);
        }
        if (m->lag && m->lag->ms >= BEHIND_MS && silent_s == 0) {
            findings_add(f, FINDING_STANDBY_BEHIND, m,
                         findings_span(f, (uint64_t)m->lag->ms / 1000), NULL);
        }
        own_standby = m->lag && m->report == v->own ? m : own_standby;
        /* Without a majority no member can be removed. */
        if (silent_s && !has_majority && !m->is_learner) {
            names = arena_printf(f->arena, "%s%s%s", names, comma, m->name);
            times = arena_printf(f->arena, "%s%s%s for %s", times, comma,
                                 m->name, span);
        } else if (silent_s && has_majority) {
            findings_add_down(f, m, span);
        }
    }
    if (!has_majority && v->own->plaintext_urls[0] == '\0') {
        /* A single voter can lack only the vote of its witness. */
        findings_add(
            f, own_standby ? FINDING_STANDBY_CUT_OFF : FINDING_NO_MAJORITY,
            own_standby, *names ? times : "the witness",
            *names ? names : "the witness storage");
    }
}

/* ---- the witness ---- */

/* What the voters report of the witness. */
struct findings_witness {
    uint32_t voter_count;
    bool is_wanted; /* the number of voters is even, and one of them has it */
    bool has_obstacle; /* a voter lacks the flag, or reports an error */
    bool is_in_use;
    /* The leader does not use the witness, and reports an error of it or has
     * waited for it too long. */
    bool fails_leader;
    /* All have the same witness and an entry of the current term, and the
     * witness would give each of them its vote. */
    bool is_settled;
    bool all_report; /* all are reachable, and none runs etcd or cofre 0.1 */
};

/* Whether `from` has missed a voter for longer than it takes to begin using the
 * witness. A storage that hangs causes an error only much later. */
static bool findings_is_overdue(const struct survey_view *v,
                                const struct survey_member *from)
{
    enum { OVERDUE_S = 5 };
    EACH_MEMBER(m, v) {
        const Pbf__Contact *c = findings_contact(from, m->id);
        if (!m->is_learner && c && c->silent_s >= OVERDUE_S) {
            return true;
        }
    }
    return false;
}

static struct findings_witness findings_witness_of(const struct survey_view *v)
{
    const Pbf__Report *own = v->own;
    struct findings_witness w = {.is_wanted = own->witness_id != 0,
                                 .is_settled = own->witness_id != 0,
                                 .all_report = true};
    EACH_MEMBER(m, v) {
        const Pbf__Report *r = m->report;
        if (m->is_learner) {
            continue;
        }
        w.voter_count++;
        w.all_report &= m->is_reachable && m->program == NULL;
        if (r == NULL) {
            w.is_settled &= !m->is_reachable || m->program;
            continue;
        }
        w.is_wanted |= r->has_witness_flag;
        w.has_obstacle |= !r->has_witness_flag || r->witness_error[0];
        w.is_in_use |= r->uses_witness;
        w.fails_leader |= r->leader == m->id && r->term >= own->term &&
                          !r->uses_witness &&
                          (r->witness_error[0] || findings_is_overdue(v, m));
        w.is_settled &= r->witness_id == own->witness_id &&
                        !r->lacks_witness_vote && r->term == own->term &&
                        r->last_term == own->term;
    }
    w.is_wanted &= w.voter_count % 2 == 0;
    return w;
}

bool findings_await_witness(const struct survey_view *v)
{
    struct findings_witness w = findings_witness_of(v);
    return w.is_wanted && w.all_report && !w.has_obstacle && !w.is_in_use &&
           !w.is_settled;
}

static const char *findings_replaced_names(struct findings *f)
{
    const char *names = "";
    EACH_MEMBER(m, f->view) {
        if (!m->is_learner && !m->is_reachable) {
            names = arena_printf(f->arena, "%s%s%s", names, *names ? ", " : "",
                                 m->name);
        }
    }
    return *names ? names : "a member that is missing log entries";
}

static void findings_add_newer(struct findings *f,
                               const struct survey_member *m)
{
    const Pbf__Report *r = m->report;
    Pbf__Finding *it =
        findings_add(f, FINDING_WAITS_FOR_NEWER, m, r->newer_members, NULL);
    if (r->newer) {
        it->newer = arena_alloc(f->arena, sizeof *it->newer);
        pbf__newer_data__init(it->newer);
        it->newer->members = findings_clean(f, r->newer->members);
        it->newer->since_s = r->newer->since_s;
        it->newer->entries = r->newer->entries;
    }
}

static void findings_add_witness_error(struct findings *f,
                                       const struct survey_member *m,
                                       const char *error)
{
    Pbf__Finding *it =
        findings_add(f, FINDING_WITNESS_UNAVAILABLE, m, error, NULL);
    it->witness_error = findings_clean(f, error);
}

static void findings_check_witness(struct findings *f,
                                   const struct findings_witness *w)
{
    const struct survey_view *v = f->view;
    bool lacks_flag = false, is_awaited = findings_await_witness(v);
    bool is_late = is_awaited && f->witness_wait_s >= FINDINGS_WITNESS_WAIT_S;
    EACH_MEMBER(m, v) {
        if (w->is_wanted && !m->is_learner && m->report &&
            !m->report->has_witness_flag) {
            findings_add(f, FINDING_WITNESS_NOT_SET, m, NULL, NULL);
            lacks_flag = true;
        }
    }
    EACH_MEMBER(m, v) {
        const Pbf__Report *r = m->report;
        if (r == NULL || m->is_learner) {
            continue;
        }
        if (r->newer_members[0]) {
            findings_add_newer(f, m);
        }
        if (r->uses_witness) {
            findings_add(f, FINDING_WITNESS_IN_USE, m,
                         findings_replaced_names(f), NULL);
        }
        /* The leader reports an error for a voter that lacks the flag. */
        if (r->witness_error[0] && !lacks_flag) {
            findings_add_witness_error(f, m, r->witness_error);
        } else if (is_late && r->leader == m->id) {
            findings_add_witness_error(f, m,
                                       "it is still not set up for all voters");
        }
    }
    if (is_awaited && !is_late) {
        findings_add(f, FINDING_WITNESS_PENDING, NULL, NULL, NULL);
    } else if (w->voter_count == 2 && v->own->witness_id == 0 &&
               (!w->is_wanted || (!w->all_report && !w->has_obstacle))) {
        findings_add(f, FINDING_NO_WITNESS, NULL, NULL, NULL);
    }
}

/* ---- the summary ---- */

static void findings_summarize(struct findings *f, uint32_t voters,
                               uint32_t healthy)
{
    static const char *const numbers[] = {"one", "two", "three", "four"};
    int32_t tolerated = f->result->tolerated_failures;
    const char *verdict =
        tolerated < 0    ? "accepts no writes"
        : tolerated == 0 ? "survives no failure"
        : tolerated <= 4
            ? arena_printf(f->arena, "survives the failure of any %s",
                           numbers[tolerated - 1])
            : arena_printf(f->arena, "survives the failure of any %d",
                           tolerated);
    f->result->summary = arena_printf(
        f->arena, "%u voter%s%s, %u healthy: %s", voters,
        voters == 1 ? "" : "s",
        f->view->own->witness_id ? " and a witness" : "", healthy, verdict);
}

void findings_check_availability(struct findings *f)
{
    const struct survey_view *v = f->view;
    const struct findings_witness w = findings_witness_of(v);
    /* A witness stays beside an odd number of voters until all respond. */
    bool has_witness = v->own->witness_id;
    uint32_t quorum = members_quorum(w.voter_count + has_witness);
    uint32_t answering = 0, writing = 0, healthy = 0;
    findings_list_members(f);
    EACH_MEMBER(m, v) {
        const Pbf__Member *row = f->result->members[m - v->members];
        bool answers = !m->is_learner && row->silent_s == 0;
        answering += answers;
        if (answers && m->report &&
            m->report->witness_age_ms > f->result->witness_age_ms) {
            f->result->witness_age_ms = m->report->witness_age_ms;
        }
        writing += answers && !findings_is_stalled(v, m);
        healthy += !m->is_learner && row->is_healthy;
    }
    bool has_leader =
        findings_has_leader(v) && answering + has_witness >= quorum;
    bool has_majority = has_leader || answering >= quorum;
    /* A member that has just joined knows no member yet. */
    if (w.voter_count) {
        findings_check_members(f, has_majority);
    }
    if (has_majority && !has_leader) {
        findings_add(f, FINDING_NO_LEADER, NULL, NULL, NULL);
    }
    findings_check_witness(f, &w);
    uint32_t votes =
        findings_check_links(f) +
        (has_witness && w.is_settled && !w.has_obstacle && !w.is_in_use);
    bool commits =
        has_leader && writing + (has_witness && !w.fails_leader) >= quorum;
    bool has_spare = votes > quorum && findings_check_voters(f, w.voter_count);
    f->result->tolerated_failures = !commits    ? -1
                                    : has_spare ? (int32_t)(votes - quorum)
                                                : 0;
    f->result->has_witness = has_witness;
    findings_summarize(f, w.voter_count, healthy);
}
