/*
 * Requests the report of each connected member: every ten seconds, every second
 * after a change, and immediately when a client asks. Reports do not travel in
 * heartbeats, because they are needed most while there is no leader.
 */
#include <stdlib.h>

#include "base/clock.h"
#include "base/err.h"
#include "base/table.h"
#include "records.h"
#include "server/history/history.h"
#include "server/membership/membership.h"
#include "server/peers/fetch.h"
#include "server/peers/forward.h"
#include "server/peers/plaintext.h"
#include "state.h"
#include "survey.h"

enum {
    TICK_MS = 1000,
    INTERVAL_MS = 10000,
    HURRY_MS = 4000,
    TIMEOUT_MS = 2000,
};

/* The requests that identify a program, in the order in which they are tried.
 * The first release of cofre has the same paths as etcd, but only the HTTP
 * server of Go redirects a path with two slashes. */
static const char *const probes[] = {
    [SURVEY_REPORTS] = NODE_REPORT_PATH,
    [SURVEY_COFRE_0_1] = NODE_STATUS_PATH,
    [SURVEY_ETCD] = "//version",
};

/* ---- requests ---- */

bool survey_is_reachable(const struct survey_peer *p)
{
    return p->connected_ms && !p->has_failed;
}

static void survey_set_report(struct survey_peer *p, Pbf__Report *report)
{
    if (p->report) {
        pbf__report__free_unpacked(p->report, NULL);
    }
    p->report = report;
    p->agreement = report && !p->has_failed ? revisions_compare(p->node, report)
                                            : SURVEY_UNCOMPARED;
}

static void survey_send(struct survey_peer *p, enum survey_program probe);

/* Older versions do not report it, and need more memory for the events of a
 * write. They rely on the admitting member to keep writes small, except those
 * too old to report their voters, which accept any write, as etcd does. */
static uint64_t survey_entry_memory_of(const struct node *n,
                                       const Pbf__Report *r)
{
    uint64_t eighth = (uint64_t)n->budget.unit,
             set = n->config->max_write_work_bytes;
    return r->entry_memory_bytes ? r->entry_memory_bytes
           : r->voter_count == 0 ? 0
           : set > eighth        ? set
                                 : eighth;
}

static void survey_on_answer(void *ctx, int err, int status,
                             const char *cluster_id, struct slice body)
{
    struct survey_peer *p = ctx;
    Pbf__Report *report = NULL;
    p->exchange = NULL;
    if (status == 404 && !p->is_identified && p->probe != SURVEY_ETCD) {
        survey_send(p, p->probe + 1);
        return;
    }
    if (status == 200 && p->probe == SURVEY_REPORTS) {
        report = survey_report_decode(body);
        p->has_failed = report == NULL || report->id != p->id;
    } else {
        p->has_failed = status == 0 || (status >= 400 && status != 404);
    }
    if (!p->has_failed && (report || !p->is_identified)) {
        p->program = status == 404 ? SURVEY_WITHOUT_USERS : p->probe;
        p->is_identified = true;
        p->knows_limits = report && report->knows_limits;
        p->knows_standbys = report && report->knows_standbys;
    }
    if (report && !p->has_failed) {
        backups_merge(&p->node->survey->backups, report);
        standby_note_report(p, report);
        p->entry_memory_bytes = survey_entry_memory_of(p->node, report);
    }
    survey_set_report(p, report);
    p->answered_refresh = p->asked_refresh;
}

static void survey_send(struct survey_peer *p, enum survey_program probe)
{
    const struct member *m = members_find(node_known_members(p->node), p->id);
    struct url url;
    if (!node_member_url(p->node, m, &url)) {
        p->has_failed = true;
        return;
    }
    p->probe = probe;
    bool checks_witness =
        p->report && p->answered_refresh < p->node->survey->probe_refresh;
    p->exchange = node_fetch(p->node, &url, "GET", probes[probe], NULL,
                             slice_str(checks_witness ? "witness" : ""),
                             TIMEOUT_MS, survey_on_answer, p);
}

static void survey_ask_those_due(struct node *n, uint64_t now_ms)
{
    struct node_survey *s = n->survey;
    for (uint32_t i = 0; i < s->peer_count && !n->stopping; i++) {
        struct survey_peer *p = s->peers[i];
        bool is_urgent = now_ms < s->hurry_until_ms || p->has_failed;
        bool is_due =
            p->asked_ms == 0 || p->asked_refresh != s->refresh ||
            now_ms - p->asked_ms >= (is_urgent ? TICK_MS / 2 : INTERVAL_MS);
        if (p->connected_ms && p->exchange == NULL && is_due) {
            p->asked_ms = now_ms;
            p->asked_refresh = s->refresh;
            survey_send(p, SURVEY_REPORTS);
        }
    }
}

/* ---- peers ---- */

/* Behind a new connection there may be a new process. */
static void survey_forget_connection(struct survey_peer *p)
{
    peer_fetch_cancel(p->exchange);
    p->exchange = NULL;
    survey_set_report(p, NULL);
    p->is_identified = p->has_failed = false;
    p->asked_ms = p->answered_refresh = 0;
}

static struct survey_peer *survey_find(const struct node_survey *s, uint64_t id)
{
    for (uint32_t i = 0; i < s->peer_count; i++) {
        if (s->peers[i]->id == id) {
            return s->peers[i];
        }
    }
    return NULL;
}

/* Updates the peers by the list of members and by the connections. */
static void survey_update_peers(struct node *n, uint64_t now_ms)
{
    struct node_survey *s = n->survey;
    const struct members *ms = node_known_members(n);
    struct peer_stats stats[MEMBERS_MAX];
    uint32_t count = peer_get_stats(n->peers, stats, MEMBERS_MAX);
    for (uint32_t i = s->peer_count; i-- > 0;) {
        if (members_find(ms, s->peers[i]->id) == NULL) {
            survey_forget_connection(s->peers[i]);
            free(s->peers[i]);
            s->peers[i] = s->peers[--s->peer_count];
        }
    }
    for (uint32_t i = 0; i < ms->count; i++) {
        uint64_t id = ms->list[i].id, connected_ms = 0;
        struct survey_peer *p = survey_find(s, id);
        if (id == n->id) {
            continue;
        }
        if (p == NULL) {
            p = s->peers[s->peer_count++] = mem_alloc(sizeof *p);
            *p = (struct survey_peer){.node = n, .id = id, .heard_ms = now_ms};
            /* Nothing has to wait for a standby to identify itself. */
            p->knows_limits = p->knows_standbys = ms->list[i].is_standby;
            p->program =
                ms->list[i].is_standby ? SURVEY_REPORTS : SURVEY_UNKNOWN;
        }
        for (uint32_t k = 0; k < count && k < MEMBERS_MAX; k++) {
            if (stats[k].id == id && stats[k].active) {
                connected_ms = stats[k].active_since_ms | 1;
            }
        }
        if (connected_ms != p->connected_ms) {
            p->connected_ms = connected_ms;
            survey_forget_connection(p);
        }
        /* A stopped process still accepts connections. */
        if (survey_is_reachable(p) && p->is_identified) {
            p->heard_ms = now_ms;
        }
    }
}

static void survey_poll(struct node *n)
{
    survey_update_peers(n, loop_now_ms(n->loop));
    survey_ask_those_due(n, loop_now_ms(n->loop));
}

/* ---- the view ---- */

static struct survey_member survey_member_of(struct node *n,
                                             const struct member *m,
                                             const Pbf__Report *own,
                                             struct arena *arena)
{
    static const char *const programs[] = {
        [SURVEY_COFRE_0_1] = "cofre 0.1",
        [SURVEY_ETCD] = "etcd",
        [SURVEY_WITHOUT_USERS] = "cofre 0.1",
    };
    const struct survey_peer *p = survey_find(n->survey, m->id);
    const char *url = m->peer_url_count ? m->peer_urls[0] : "";
    bool is_reachable = p == NULL || survey_is_reachable(p);
    struct buf slow = BUF_INIT(SIZE_MAX);
    node_health_describe(n, m->id, &slow);
    struct survey_member view = {
        .id = m->id,
        .name = m->name[0] ? m->name : url,
        .peer_url = url,
        .is_learner = m->is_learner,
        .lag = p ? standby_peer_lag(p, arena) : own->lag,
        .is_reachable = is_reachable,
        .program = p ? programs[p->program] : NULL,
        .report = p == NULL      ? own
                  : is_reachable ? p->report
                                 : NULL,
        .slow_cause = slow.size ? arena_strdup(arena, buf_text(&slow)) : NULL,
    };
    buf_release(&slow);
    return view;
}

static const struct survey_view *survey_make_view(struct node *n,
                                                  struct arena *arena)
{
    const struct members *ms = node_known_members(n);
    struct survey_member *members =
        arena_alloc(arena, (ms->count + 1) * sizeof *members);
    struct survey_view *view = arena_alloc(arena, sizeof *view);
    *view = (struct survey_view){.members = members,
                                 .member_count = ms->count,
                                 .own = report_own(n, arena),
                                 .now_s = clock_unix_s()};
    for (uint32_t i = 0; i < ms->count; i++) {
        members[i] = survey_member_of(n, &ms->list[i], view->own, arena);
    }
    return view;
}

uint64_t node_survey_refresh(struct node *n)
{
    return ++n->survey->refresh;
}

bool node_survey_has(struct node *n, uint64_t refresh)
{
    survey_poll(n);
    for (uint32_t i = 0; i < n->survey->peer_count && !n->stopping; i++) {
        const struct survey_peer *p = n->survey->peers[i];
        if (survey_is_reachable(p) && p->answered_refresh < refresh) {
            return false;
        }
    }
    return true;
}

const struct survey_view *node_survey_view(struct node *n, uint64_t refresh,
                                           struct arena *arena)
{
    return node_survey_has(n, refresh) ? survey_make_view(n, arena) : NULL;
}

int node_survey_find_etcd(void *ctx)
{
    struct node *n = ctx;
    int err = ERR_NOT_FOUND;
    survey_poll(n);
    for (uint32_t i = 0; i < n->survey->peer_count; i++) {
        const struct survey_peer *p = n->survey->peers[i];
        if (p->program == SURVEY_ETCD) {
            return 0;
        }
        if (p->program == SURVEY_UNKNOWN && survey_is_reachable(p)) {
            err = ERR_AGAIN;
        }
    }
    return err;
}

/* A cluster gets the ID of its history when all members are cofre 0.2 or later.
 * A member that has never started runs no program yet. */
int node_survey_check_users(void *ctx, bool adds, struct buf *ret_why)
{
    struct node *n = ctx;
    const struct members *ms = node_known_members(n);
    int err = 0;
    survey_poll(n);
    for (uint32_t i = 0; i < ms->count; i++) {
        const struct member *m = &ms->list[i];
        const struct survey_peer *p = survey_find(n->survey, m->id);
        if (p == NULL) {
            continue;
        }
        if (survey_is_reachable(p) && !p->is_identified) {
            err = node_history_id(n) ? err : ERR_AGAIN;
        } else if (p->program == SURVEY_WITHOUT_USERS) {
            buf_printf(ret_why,
                       "%s runs a version of cofre that does not support "
                       "authentication and would exit on this request; upgrade "
                       "it first",
                       m->name);
            return ERR_UNSUPPORTED;
        } else if (p->program == SURVEY_UNKNOWN && adds && m->name[0] &&
                   node_history_id(n) == 0) {
            buf_printf(ret_why,
                       "%s is not responding, and may be running a version of "
                       "cofre that does not support authentication; start or "
                       "remove it first",
                       m->name);
            return ERR_UNSUPPORTED;
        }
    }
    return err;
}

uint64_t node_survey_entry_memory(void *ctx, uint64_t *refresh)
{
    if (refresh) {
        *refresh = *refresh ? *refresh : node_survey_refresh(ctx);
        if (!node_survey_has(ctx, *refresh)) {
            return 0;
        }
    }
    const struct node_survey *s = ((struct node *)ctx)->survey;
    uint64_t least = UINT64_MAX;
    for (uint32_t i = 0; s && i < s->peer_count; i++) {
        uint64_t bytes = s->peers[i]->entry_memory_bytes;
        least = bytes && bytes < least ? bytes : least;
    }
    return least;
}

/* A silent voter may have a larger quota. One that responds without reporting
 * its quota, as etcd does, is taken to have the same. */
int node_survey_check_quota(void *ctx)
{
    struct node *n = ctx;
    const struct members *ms = node_known_members(n);
    uint32_t voter_count = 0, larger_count = 0;
    if (n->survey == NULL || !replica_has_leader(n->replica)) {
        return ERR_AGAIN;
    }
    survey_poll(n);
    for (uint32_t i = 0; i < ms->count; i++) {
        const struct survey_peer *p = survey_find(n->survey, ms->list[i].id);
        bool is_silent = p && !survey_is_reachable(p);
        if (ms->list[i].is_learner) {
            continue;
        }
        if (p && !is_silent && !p->is_identified) {
            return ERR_AGAIN;
        }
        const Pbf__Space *store = p && p->report ? p->report->store : NULL;
        voter_count++;
        larger_count +=
            is_silent ||
            (store && (store->limit_bytes == 0 ||
                       store->limit_bytes > config_quota_bytes(n->config)));
    }
    return larger_count * 2 >= voter_count ? ERR_MISMATCH : 0;
}

/* A member that has not responded since this one started is trusted only if the
 * cluster has had limits before. */
int node_survey_check_limits(void *ctx, struct buf *ret_why)
{
    struct node *n = ctx;
    const struct members *ms = node_known_members(n);
    int err = 0;
    survey_poll(n);
    for (uint32_t i = 0; i < ms->count; i++) {
        const struct member *m = &ms->list[i];
        const struct survey_peer *p = survey_find(n->survey, m->id);
        const char *name =
            m->name[0] || m->peer_url_count == 0 ? m->name : m->peer_urls[0];
        if (p && survey_is_reachable(p) && !p->is_identified) {
            err = ERR_AGAIN;
        } else if (p == NULL || p->knows_limits) {
            continue;
        } else if (p->program != SURVEY_UNKNOWN) {
            buf_printf(ret_why,
                       "cofre: member %s runs %s, which does not support "
                       "tenant limits; %s it first",
                       name,
                       p->program == SURVEY_ETCD ? "etcd"
                                                 : "an older version of cofre",
                       p->program == SURVEY_ETCD ? "replace" : "upgrade");
            return ERR_UNSUPPORTED;
        } else if (limits_revision(apply_limits(n->store.apply)) == 0) {
            buf_printf(ret_why,
                       "cofre: member %s is not responding, and may not "
                       "support tenant limits; start or remove it first",
                       name);
            return ERR_UNSUPPORTED;
        }
    }
    return err;
}

int node_survey_check_standbys(void *ctx, struct buf *ret_why)
{
    struct node *n = ctx;
    survey_poll(n);
    for (uint32_t i = 0; i < n->survey->peer_count; i++) {
        const struct survey_peer *p = n->survey->peers[i];
        const struct member *m = members_find(node_known_members(n), p->id);
        if (!p->knows_standbys) {
            buf_printf(ret_why,
                       p->program == SURVEY_UNKNOWN
                           ? "cofre: member %s is not responding, and may not "
                             "support standbys; start or remove it first"
                           : "cofre: member %s does not support standbys; "
                             "upgrade it first",
                       m->name[0] || m->peer_url_count == 0 ? m->name
                                                            : m->peer_urls[0]);
            return ERR_UNSUPPORTED;
        }
    }
    return 0;
}

/* ---- the tick ---- */

/* After a change that this member sees, the reports of the others are likely to
 * change, too. */
static bool survey_notice_changes(struct node *n)
{
    const struct raft_status *now = replica_status(n->replica);
    uint64_t situation = table_hash_u64(now->term, now->leader);
    situation = table_hash_u64(situation, n->conf_index);
    for (uint32_t i = 0; i < n->survey->peer_count; i++) {
        situation =
            table_hash_u64(situation, n->survey->peers[i]->connected_ms);
    }
    bool has_changed = situation != n->survey->situation;
    n->survey->situation = situation;
    return has_changed;
}

static void survey_on_tick(void *ctx)
{
    struct node *n = ctx;
    uint64_t now_ms = loop_now_ms(n->loop);
    struct arena arena;
    if (n->stopping) {
        return;
    }
    arena_init(&arena);
    report_tick(n, now_ms);
    survey_update_peers(n, now_ms);
    revisions_tick(n);
    bool is_urgent = survey_notice_changes(n);
    const struct survey_view *view = survey_make_view(n, &arena);
    plaintext_watch_rollback(&n->host.rollback, view);
    is_urgent |= node_findings_tick(n, view);
    if (is_urgent) {
        n->survey->hurry_until_ms = now_ms + HURRY_MS;
    }
    survey_ask_those_due(n, now_ms);
    arena_release(&arena);
}

void node_survey_start(struct node *n)
{
    n->survey = mem_zalloc(sizeof *n->survey);
    n->survey->timer = timer_new(n->loop, survey_on_tick, n);
    timer_start(n->survey->timer, TICK_MS, TICK_MS);
    report_start(n);
    standby_start(n);
}

void node_survey_stop(struct node *n)
{
    struct node_survey *s = n->survey;
    if (s == NULL) {
        return;
    }
    for (uint32_t i = 0; i < s->peer_count; i++) {
        survey_forget_connection(s->peers[i]);
        free(s->peers[i]);
    }
    report_stop(n);
    standby_stop(n);
    node_findings_forget(n);
    timer_free(s->timer);
    free(s);
    n->survey = NULL;
}
