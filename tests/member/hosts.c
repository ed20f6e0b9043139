/* Builds a host's view from the model, and executes the decision as
 * server/lifecycle/execute.c does. */
#include <stdio.h>
#include <string.h>

#include "model.h"

enum { CLUSTER_ID = 7, FIRST_HISTORY_ID = 100, LATE_MS = 60000 };

static char names[HOSTS_MAX][3] = {"h1", "h2", "h3", "h4", "h5"};
char model_refusal[512];

/* ---- links and leaders ---- */

bool model_is_linked(const struct world *w, uint32_t a, uint32_t b)
{
    return w->hosts[a].runs && w->hosts[b].runs && !(w->cut[a] & BIT(b));
}

static bool model_replicates(const struct world *w, uint32_t a, uint32_t b)
{
    const struct data *x = &w->hosts[a].data, *y = &w->hosts[b].data;
    return model_is_linked(w, a, b) && x->exists && y->exists &&
           x->history == y->history;
}

static bool model_can_lead(const struct world *w, uint32_t host)
{
    const struct data *own = &w->hosts[host].data;
    uint32_t voters = w->histories[own->history].voters, votes = 0;
    bool has_witness = layout.has_witness && own->history == 0;
    bool is_newest = true;
    EACH_NUMBER(i) {
        bool is_voter = voters & BIT(i);
        bool has_more = w->hosts[i].data.length > own->length;
        votes += is_voter && model_replicates(w, host, i) && !has_more;
        is_newest &= !is_voter || !has_more;
    }
    votes += has_witness && is_newest && !w->is_witness_revoked;
    return voters & BIT(host) && own->branch == own->history &&
           own->store != STORE_ASIDE &&
           votes * 2 > (uint32_t)__builtin_popcount(voters) + has_witness;
}

/* HOSTS_MAX: the host hears none. */
static uint32_t model_find_leader(const struct world *w, uint32_t host)
{
    const struct history_state *h = &w->histories[w->hosts[host].data.history];
    EACH_NUMBER(i) {
        if ((h->voters | h->standbys) & BIT(host) &&
            model_replicates(w, host, i) && model_can_lead(w, i)) {
            return i;
        }
    }
    return HOSTS_MAX;
}

bool model_has_leader(const struct world *w, uint32_t host)
{
    return model_find_leader(w, host) < HOSTS_MAX;
}

bool model_has_source(const struct world *w, uint32_t host)
{
    uint8_t removed = w->histories[w->hosts[host].data.history].removed;
    EACH_NUMBER(i) {
        if (model_replicates(w, host, i) && !(removed & (BIT(host) | BIT(i))) &&
            w->hosts[i].data.store == STORE_INTACT) {
            return true;
        }
    }
    return false;
}

/* Notes that the commands that already have a report of the host have missed
 * its latest change. */
static void model_outdate_reports(struct world *w, uint32_t host)
{
    EACH_NUMBER(i) {
        if (w->hosts[i].seen[host].contact == MEMBER_REPORTED) {
            w->hosts[i].missed |= BIT(host);
        }
    }
}

void model_catch_up(struct world *w, uint32_t host)
{
    if (w->hosts[host].data.store == STORE_ASIDE && model_has_source(w, host)) {
        w->hosts[host].data.store = STORE_INTACT;
        model_end_request(w, host);
        model_outdate_reports(w, host);
    }
    uint32_t leader = model_find_leader(w, host);
    if (leader < HOSTS_MAX) {
        /* A leader may return after it was taken for lost. */
        if (w->hosts[host].data.length != w->hosts[leader].data.length) {
            model_outdate_reports(w, host);
        }
        w->hosts[host].data.branch = w->hosts[leader].data.branch;
        w->hosts[host].data.length = w->hosts[leader].data.length;
    }
}

/* ---- the view ---- */

static struct history model_history(const struct world *w, uint8_t number)
{
    const struct history_state *h = &w->histories[number];
    return (struct history){
        .id = FIRST_HISTORY_ID + number,
        .parent = number ? FIRST_HISTORY_ID + h->parent : 0,
        .parting_revision = number ? h->parent_length + 1 : 0,
    };
}

/* A standby that had not received the last recovery records that one, too. */
static void model_add_epochs(const struct world *w, uint8_t branch,
                             struct lineage *l)
{
    const struct history_state *h = &w->histories[branch];
    struct epoch e = {.id = 1, .term = 2, .index = 1, .revision = 1};
    if (branch) {
        model_add_epochs(w, h->parent_branch, l);
        e = (struct epoch){.id = 2 * branch,
                           .term = 2 + 2 * branch,
                           .index = h->parent_length + 1,
                           .revision = h->parent_length + 1,
                           .recovered_from =
                               FIRST_HISTORY_ID + h->parent_branch};
        lineage_begin(l, &e);
        e.id++;
        e.term++;
        e.index++;
        e.recovered_from = FIRST_HISTORY_ID + h->parent;
    }
    lineage_begin(l, &e);
}

struct member model_member(uint32_t host)
{
    static char *urls[HOSTS_MAX] = {"http://h1:1", "http://h2:1", "http://h3:1",
                                    "http://h4:1", "http://h5:1"};
    return (struct member){.id = host + 1,
                           .name = names[host],
                           .peer_urls = &urls[host],
                           .peer_url_count = 1,
                           .client_urls = &urls[host],
                           .client_url_count = 1};
}

void model_make_report(const struct world *w, uint32_t host,
                       const struct sighting *s, struct member_list *all,
                       struct formation_report *r)
{
    const struct history_state *h = &w->histories[s->data.branch];
    /* The rest stays 0. Clearing the list of epochs would take most of the
     * search's time. */
    r->state = s->contact != MEMBER_REPORTED ? FORMATION_SILENT
               : s->data.exists              ? FORMATION_MEMBER
                                             : FORMATION_WAITING;
    r->process = r->volume = host + 1;
    r->member_id = s->data.exists ? host + 1 : 0;
    r->has_leader = s->has_leader;
    r->was_written = r->has_log_end = s->data.exists;
    r->survivor = s->data.survivor;
    r->lacks_store = s->data.store == STORE_ASIDE;
    r->is_unready = s->data.store != STORE_INTACT;
    r->members = (struct members){.list = all->list, .removed = all->removed};
    r->lineage.count = 0;
    r->lineage.history = (struct history){0};
    if (!s->data.exists) {
        return;
    }
    r->members.cluster_id = CLUSTER_ID;
    r->members.witness = layout.has_witness && s->data.branch == 0;
    EACH_NUMBER(i) {
        bool is_standby = h->standbys & BIT(i);
        if (h->removed & BIT(i)) {
            all->removed[r->members.removed_count++] = i + 1;
        } else {
            struct member *m = &all->list[r->members.count++];
            *m = model_member(i);
            m->is_learner = m->is_standby = is_standby;
        }
    }
    model_add_epochs(w, s->data.branch, &r->lineage);
    r->lineage.history = model_history(w, s->data.history);
    r->last_index = r->lineage.index = s->data.length;
    r->lineage.revision = s->data.length + 1;
    r->last_term = r->lineage.epochs[r->lineage.count - 1].term;
}

struct sighting model_sight(const struct world *w, uint32_t from, uint32_t host)
{
    const struct host *h = &w->hosts[host];
    struct sighting s = {.contact = MEMBER_SILENT};
    if (model_is_linked(w, from, host)) {
        s = (struct sighting){MEMBER_REPORTED, model_has_leader(w, host),
                              h->data};
        s.data.survivor = h->claims ? host + 1 : h->data.survivor;
    }
    return s;
}

static void model_list_names(uint8_t hosts, char ret[MEMBER_TEXT_SIZE])
{
    *ret = '\0';
    EACH_NUMBER(i) {
        if (hosts & BIT(i)) {
            ret = stpcpy(stpcpy(ret, names[i]), ",");
        }
    }
}

/* The view is valid until the next call. */
static struct member_view *model_make_view(const struct world *w, uint32_t host,
                                           const struct sighting *seen)
{
    static struct member_view v;
    static struct lifecycle state;
    static struct formation_report own;
    static struct member_host others[HOSTS_MAX];
    static struct member_list lists[HOSTS_MAX];
    const struct host *h = &w->hosts[host];
    const struct sighting self = model_sight(w, host, host);
    model_make_report(w, host, &self, &lists[host], &own);
    state.history = own.lineage.history;
    state.survivor = h->data.survivor;
    state.rejected_history_id =
        h->rejected_history ? FIRST_HISTORY_ID + h->rejected_history : 0;
    v = (struct member_view){
        .state = &state,
        .own = &own,
        .hosts = others,
        .has_joined = true,
        .is_listed = members_find(&own.members, host + 1) != NULL,
        .leaderless_ms = own.has_leader ? 0 : LATE_MS,
        .store = h->data.store == STORE_DAMAGED ? MEMBER_STORE_DAMAGED
                                                : MEMBER_STORE_USUAL,
        .removal = h->removal,
        .may_propose = true,
        .request = {.kind = h->request, .is_confirmed = true},
        .copy_age = "",
    };
    model_list_names(h->declared_lost, v.request.lost);
    EACH_NUMBER(i) {
        if (i != host) {
            struct member_host *o = &others[v.host_count++];
            o->name = names[i];
            o->listed_id = members_find(&own.members, i + 1) ? i + 1 : 0;
            o->is_expected = o->has_result = o->has_log_end = true;
            o->is_connected = o->listed_id && model_replicates(w, host, i);
            o->contact = seen[i].contact;
            o->failure_count = o->contact == MEMBER_SILENT ? 2 : 0;
            model_make_report(w, i, &seen[i], &lists[i], &o->report);
        }
    }
    return &v;
}

/* ---- processes and requests ---- */

void model_end_request(struct world *w, uint32_t host)
{
    struct host *h = &w->hosts[host];
    h->request = h->declared_lost = h->claims = h->missed = 0;
    memset(h->seen, 0, sizeof h->seen);
}

void model_begin_request(struct world *w, uint32_t host,
                         enum member_request_kind kind, uint8_t declared_lost)
{
    model_end_request(w, host);
    w->hosts[host].request = kind;
    w->hosts[host].declared_lost = declared_lost;
}

void model_stop(struct world *w, uint32_t host)
{
    model_end_request(w, host);
    w->hosts[host].runs = w->hosts[host].removal = 0;
}

/* As server/start/boot_force.c. */
void model_start(struct world *w, uint32_t host)
{
    struct host *h = &w->hosts[host];
    h->runs = true;
    if (!h->recovers) {
        return;
    }
    uint8_t standbys = w->histories[h->data.branch].standbys & ~BIT(host);
    w->histories[w->history_count] = (struct history_state){
        .voters = BIT(host),
        .standbys = standbys,
        .removed = (BIT(layout.host_count) - 1) & ~(standbys | BIT(host)),
        .parent = h->data.history,
        .parent_branch = h->data.branch,
        .parent_length = h->data.length,
    };
    h->data.history = h->data.branch = w->history_count++;
    h->data.length += 2;
    h->data.survivor = h->recovers = 0;
    w->is_witness_revoked = layout.has_witness;
}

/* ---- actions ---- */

struct connections {
    const struct world *world;
    uint32_t host;
};

static uint64_t model_connected_ms(void *ctx, uint64_t id)
{
    const struct connections *c = ctx;
    return model_replicates(c->world, c->host, (uint32_t)id - 1) ? LATE_MS : 0;
}

static void model_remove(struct world *w, uint32_t host,
                         const struct member_view *v, uint64_t id)
{
    const struct member_change c = {.type = RAFT_CONF_REMOVE_NODE,
                                    .member.id = id};
    struct history_state *h = &w->histories[w->hosts[host].data.history];
    if (model_has_leader(w, host) &&
        member_change_check(&v->own->members, &c, 1) == 0 &&
        member_change_check_strict(&v->own->members, &c, host + 1,
                                   model_connected_ms,
                                   &(struct connections){w, host}) == 0) {
        w->hosts[model_find_leader(w, host)].data.length++;
        EACH_NUMBER(i) {
            model_catch_up(w, i);
        }
        h->removed |= BIT(id - 1);
        h->voters &= ~h->removed;
        h->standbys &= ~h->removed;
    }
}

static void model_forget_reports(struct host *h)
{
    EACH_NUMBER(i) {
        if (h->seen[i].contact != MEMBER_SILENT) {
            h->seen[i] = (struct sighting){0};
        }
    }
}

/* Returns whether the host decides again. */
static bool model_execute(struct world *w, uint32_t host,
                          const struct member_view *v,
                          const struct member_decision *d)
{
    struct host *h = &w->hosts[host];
    uint64_t their_id = d->host ? d->host->report.lineage.history.id : 0;
    checks_action(w, host, d);
    switch (d->action) {
    case MEMBER_STOP_REMOVED:
    case MEMBER_STOP_LEFT_BEHIND:
    case MEMBER_SUPERSEDE:
        model_stop(w, host);
        *h = (struct host){0};
        return false;
    case MEMBER_SET_STORE_ASIDE:
    case MEMBER_PUT_STORE_BACK:
        h->data.store =
            d->action == MEMBER_PUT_STORE_BACK ? STORE_DAMAGED : STORE_ASIDE;
        model_stop(w, host);
        return false;
    case MEMBER_CLAIM:
        h->claims = true;
        model_forget_reports(h);
        return true;
    case MEMBER_PLEDGE:
        h->data.survivor = (uint8_t)d->id;
        if (d->id) {
            h->claims = false;
            model_forget_reports(h);
        }
        return false;
    case MEMBER_FORCE:
        h->recovers = true;
        model_stop(w, host);
        return false;
    case MEMBER_FOLLOW:
        h->data.history = (uint8_t)(their_id - FIRST_HISTORY_ID);
        h->data.survivor = (uint8_t)d->id;
        model_stop(w, host);
        return false;
    case MEMBER_REJECT_RECOVERY:
        h->rejected_history = (uint8_t)(d->id - FIRST_HISTORY_ID);
        return true;
    case MEMBER_CONFIRM_REMOVAL:
        h->removal = MEMBER_REMOVAL_SETTLED;
        return true;
    case MEMBER_REMOVE:
        model_remove(w, host, v, d->id);
        return false;
    case MEMBER_REFUSE:
        snprintf(model_refusal, sizeof model_refusal, "%.*s", (int)d->text.size,
                 (const char *)d->text.data);
        /* fall through */
    case MEMBER_GRANT:
        model_end_request(w, host);
        return false;
    case MEMBER_PROMOTE: /* of a standby after a recovery; not modeled */
    case MEMBER_WAIT:
        return false;
    default:
        model_fail("has no reason for this action", host);
    }
}

/* `claimant` is HOSTS_MAX if no claim is arriving. */
static void model_decide(struct world *w, uint32_t host,
                         const struct sighting *seen, uint32_t claimant,
                         bool is_late)
{
    static const struct member_store_requests denied = {2 * HOSTS_MAX, LATE_MS,
                                                        LATE_MS};
    static struct formation_report claim;
    static struct member_list list;
    char lost[MEMBER_TEXT_SIZE];
    for (bool continues = w->hosts[host].data.exists; continues;) {
        struct member_view *v = model_make_view(w, host, seen);
        struct member_decision d;
        v->request_ms = is_late ? LATE_MS : 0;
        /* Without a source, all requests for a store are eventually denied. */
        if (v->own->lacks_store && !model_has_source(w, host)) {
            v->store_requests = &denied;
        }
        if (claimant < HOSTS_MAX) {
            const struct sighting s = model_sight(w, host, claimant);
            model_make_report(w, claimant, &s, &list, &claim);
            v->request.kind = MEMBER_NO_REQUEST;
            v->claim = &claim;
            model_list_names(w->hosts[claimant].declared_lost, lost);
            v->claim_lost = lost;
        }
        member_decide(v, &d);
        continues = model_execute(w, host, v, &d);
        buf_release(&d.text);
    }
}

void model_ask(struct world *w, uint32_t host, uint32_t other, bool is_late)
{
    struct host *h = &w->hosts[host];
    if (other != host) {
        if (h->claims && model_is_linked(w, host, other)) {
            model_decide(w, other, w->hosts[other].seen, host, false);
        }
        h->seen[other] = model_sight(w, host, other);
    }
    model_decide(w, host, h->seen, HOSTS_MAX, is_late);
}

static void model_sight_all(const struct world *w, uint32_t host,
                            struct sighting ret[HOSTS_MAX])
{
    EACH_NUMBER(i) {
        ret[i] = model_sight(w, host, i);
    }
}

void model_look(struct world *w, uint32_t host)
{
    struct sighting seen[HOSTS_MAX];
    model_sight_all(w, host, seen);
    model_decide(w, host, seen, HOSTS_MAX, false);
}

bool model_reports_conflict(struct world *w, uint32_t host, uint32_t other)
{
    struct sighting seen[HOSTS_MAX];
    model_sight_all(w, host, seen);
    const struct member_view *v = model_make_view(w, host, seen);
    return member_relation(v, &v->hosts[other - (other > host)]) ==
           FORMATION_CONFLICT;
}
