/* The steps of a host. It executes a decision as server/lifecycle/execute.c
 * does. */
#include <stddef.h>
#include <string.h>

#include "model.h"

uint8_t model_advised_lost;

/* ---- links and leaders ---- */

bool model_is_linked(const struct world *w, uint32_t a, uint32_t b)
{
    return w->hosts[a].runs && w->hosts[b].runs && !(w->cut[a] & BIT(b));
}

/* Without -mpopcnt, __builtin_popcount() is a call. */
static uint32_t model_count(uint32_t hosts)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < HOSTS_MAX; i++) {
        count += hosts >> i & 1;
    }
    return count;
}

static bool model_can_lead(const struct world *w, uint32_t host)
{
    const struct data *own = &w->hosts[host].data;
    uint32_t voters = w->histories[own->history].voters, ahead = 0;
    if (!(voters & w->peers[host] & BIT(host)) || own->branch != own->history ||
        own->store == STORE_ASIDE) {
        return false;
    }
    EACH_NUMBER(i) {
        ahead |= (uint32_t)(w->hosts[i].data.length > own->length) << i;
    }
    bool has_witness = layout.has_witness && own->history == 0;
    uint32_t votes = model_count(voters & w->peers[host] & ~ahead);
    votes += has_witness && !(voters & ahead) && !w->is_witness_revoked;
    return votes * 2 > model_count(voters) + has_witness;
}

void model_elect(struct world *w)
{
    uint32_t running[HISTORIES_MAX] = {0}, electable = 0;
    EACH_NUMBER(i) {
        const struct host *h = &w->hosts[i];
        running[h->data.history] |= (uint32_t)(h->runs & h->data.exists) << i;
    }
    EACH_NUMBER(i) {
        uint32_t peers = running[w->hosts[i].data.history];
        w->peers[i] = peers & BIT(i) ? peers & ~w->cut[i] : 0;
        electable |= (uint32_t)model_can_lead(w, i) << i;
    }
    EACH_NUMBER(i) {
        const struct history_state *h = &w->histories[w->hosts[i].data.history];
        uint32_t heard = (h->voters | h->standbys) & BIT(i) ? w->peers[i] : 0;
        w->leaders[i] = __builtin_ctz((electable & heard) | BIT(HOSTS_MAX));
    }
}

bool model_has_leader(const struct world *w, uint32_t host)
{
    return w->leaders[host] < HOSTS_MAX;
}

bool model_has_source(const struct world *w, uint32_t host)
{
    uint8_t removed = w->histories[w->hosts[host].data.history].removed;
    uint32_t peers = removed & BIT(host) ? 0 : w->peers[host] & ~removed;
    EACH_NUMBER(i) {
        if (peers & BIT(i) && w->hosts[i].data.store == STORE_INTACT) {
            return true;
        }
    }
    return false;
}

/* Notes that the commands that already have a report of the host have missed
 * its latest change. Before a claim this does not matter, because the claim
 * discards all reports. */
static void model_outdate_reports(struct world *w, uint32_t host)
{
    EACH_NUMBER(i) {
        if (w->hosts[i].claims && w->seen[i][host].contact == MEMBER_REPORTED) {
            w->record.missed[i] |= BIT(host);
        }
    }
}

void model_catch_up(struct world *w, uint32_t host)
{
    if (w->hosts[host].data.store == STORE_ASIDE && model_has_source(w, host)) {
        w->hosts[host].data.store = STORE_INTACT;
        model_end_request(w, host);
        model_outdate_reports(w, host);
        model_elect(w);
    }
    uint32_t leader = w->leaders[host];
    if (leader == HOSTS_MAX) {
        return;
    }
    struct data *own = &w->hosts[host].data;
    const struct data *theirs = &w->hosts[leader].data;
    /* A leader may return after it was taken for lost. */
    if (own->length != theirs->length) {
        model_outdate_reports(w, host);
    }
    if (own->length != theirs->length || own->branch != theirs->branch) {
        own->branch = theirs->branch;
        own->length = theirs->length;
        model_elect(w);
    }
}

/* ---- what a host knows ---- */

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

static struct knowledge model_know(const struct world *w, uint32_t host,
                                   const struct sighting *seen)
{
    const struct host *h = &w->hosts[host];
    struct knowledge k = {
        .layout = layout,
        .host = (uint8_t)host,
        .peers = w->peers[host],
        .survivor = h->data.survivor,
        .rejected_history = h->rejected_history,
        .removal = h->removal,
        /* Without a source, all requests for a store are eventually denied. */
        .is_store_denied =
            h->data.store == STORE_ASIDE && !model_has_source(w, host),
        .request = h->request,
        .declared_lost = h->declared_lost,
    };
    memcpy(k.histories, w->histories, sizeof k.histories);
    memcpy(k.seen, seen, sizeof k.seen);
    k.seen[host] = model_sight(w, host, host);
    return k;
}

/* ---- processes and requests ---- */

void model_end_request(struct world *w, uint32_t host)
{
    struct host *h = &w->hosts[host];
    h->request = h->declared_lost = h->claims = w->record.missed[host] = 0;
    memset(w->seen[host], 0, sizeof w->seen[host]);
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
    model_outdate_reports(w, host);
    w->hosts[host].runs = w->hosts[host].removal = 0;
    model_elect(w);
}

void model_wipe(struct world *w, uint32_t host)
{
    w->hosts[host] = (struct host){0};
    w->record.agreed[host] = 0;
    model_stop(w, host);
}

/* As server/lifecycle/execute_force.c. */
static void model_begin_history(struct world *w, uint32_t host)
{
    struct host *h = &w->hosts[host];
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

void model_start(struct world *w, uint32_t host)
{
    if (w->hosts[host].runs) {
        return;
    }
    w->hosts[host].runs = true;
    if (w->hosts[host].recovers) {
        model_begin_history(w, host);
    }
    model_elect(w);
}

/* ---- actions ---- */

struct connections {
    const struct world *world;
    uint32_t host;
};

static uint64_t model_connected_ms(void *ctx, uint64_t id)
{
    const struct connections *c = ctx;
    return c->world->peers[c->host] & BIT(id - 1) ? LATE_MS : 0;
}

static void model_remove(struct world *w, uint32_t host, uint64_t id)
{
    static struct formation_report own;
    struct member_list list;
    const struct sighting self = model_sight(w, host, host);
    model_make_report(w->histories, host, &self, &list, &own);
    const struct member_change c = {.type = RAFT_CONF_REMOVE_NODE,
                                    .member.id = id};
    struct history_state *h = &w->histories[w->hosts[host].data.history];
    if (model_has_leader(w, host) &&
        member_change_check(&own.members, &c, 1) == 0 &&
        member_change_check_strict(&own.members, &c, host + 1,
                                   model_connected_ms,
                                   &(struct connections){w, host}) == 0) {
        w->hosts[w->leaders[host]].data.length++;
        model_elect(w);
        EACH_NUMBER(i) {
            model_catch_up(w, i);
        }
        h->removed |= BIT(id - 1);
        h->voters &= ~h->removed;
        h->standbys &= ~h->removed;
        model_elect(w);
    }
}

/* The results become unknown, except for the failures. */
static void model_forget_reports(struct sighting seen[HOSTS_MAX])
{
    EACH_NUMBER(i) {
        if (seen[i].contact != MEMBER_SILENT) {
            seen[i] = (struct sighting){0};
        }
    }
}

/* Returns whether the host decides again. */
static bool model_execute(struct world *w, uint32_t host,
                          const struct choice *d)
{
    struct host *h = &w->hosts[host];
    checks_action(w, host, d);
    switch (d->action) {
    case MEMBER_STOP_REMOVED:
    case MEMBER_STOP_LEFT_BEHIND:
    case MEMBER_SUPERSEDE:
        model_wipe(w, host);
        return false;
    case MEMBER_SET_STORE_ASIDE:
    case MEMBER_PUT_STORE_BACK:
        h->data.store =
            d->action == MEMBER_PUT_STORE_BACK ? STORE_DAMAGED : STORE_ASIDE;
        model_stop(w, host);
        return false;
    case MEMBER_CLAIM:
        h->claims = true;
        model_forget_reports(w->seen[host]);
        return true;
    case MEMBER_PLEDGE:
        h->data.survivor = d->id;
        if (d->id) {
            h->claims = false;
            model_forget_reports(w->seen[host]);
        }
        return false;
    case MEMBER_FORCE:
        h->recovers = true;
        model_stop(w, host);
        return false;
    case MEMBER_FOLLOW:
        h->data.history = d->history;
        h->data.survivor = d->id;
        model_stop(w, host);
        return false;
    case MEMBER_REJECT_RECOVERY:
        h->rejected_history = d->history;
        return true;
    case MEMBER_CONFIRM_REMOVAL:
        h->removal = MEMBER_REMOVAL_SETTLED;
        return true;
    case MEMBER_REMOVE:
        model_remove(w, host, d->id);
        return false;
    case MEMBER_REFUSE:
        model_advised_lost = d->advised_lost;
        /* fall through */
    case MEMBER_GRANT:
        model_end_request(w, host);
        return false;
    case MEMBER_PROMOTE: /* of a standby after a recovery; not modeled */
        return false;
    default:
        model_fail("has no reason for this action", host);
    }
}

/* `claimant` is HOSTS_MAX if no claim is arriving. Returns the hash of the
 * actions, or 0 if it only waits. */
static uint64_t model_decide(struct world *w, uint32_t host,
                             const struct sighting *seen, uint32_t claimant,
                             bool is_late)
{
    uint64_t actions = 0;
    for (bool continues = w->hosts[host].data.exists; continues;) {
        struct knowledge k = model_know(w, host, seen);
        k.is_late = is_late;
        if (claimant < HOSTS_MAX) {
            k.request = MEMBER_NO_REQUEST;
            k.claimant = (uint8_t)claimant;
            k.claim = model_sight(w, host, claimant);
            k.claim_lost = w->hosts[claimant].declared_lost;
        }
        const struct choice c = model_choose(&k);
        if (c.action == MEMBER_WAIT) {
            break;
        }
        uint64_t words[2] = {actions};
        memcpy(&words[1], &c, sizeof c);
        actions = visited_hash(0, words, sizeof words);
        continues = model_execute(w, host, &c);
    }
    return actions;
}

uint64_t model_ask(struct world *w, uint32_t host, uint32_t other, bool is_late)
{
    struct host *h = &w->hosts[host];
    if (other != host) {
        if (h->claims && model_is_linked(w, host, other)) {
            model_decide(w, other, w->seen[other], host, false);
        }
        w->seen[host][other] = model_sight(w, host, other);
        if (w->seen[host][other].has_leader &&
            w->seen[host][other].data.branch == h->data.history &&
            h->data.branch == h->data.history) {
            w->seen[host][other].data.length = ANY_LENGTH;
        }
        w->record.missed[host] &= ~BIT(other);
    }
    return model_decide(w, host, w->seen[host], HOSTS_MAX, is_late);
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
    struct sighting seen[HOSTS_MAX] = {0};
    model_sight_all(w, host, seen);
    model_decide(w, host, seen, HOSTS_MAX, false);
}

bool model_reports_conflict(struct world *w, uint32_t host, uint32_t other)
{
    struct sighting seen[HOSTS_MAX] = {0};
    model_sight_all(w, host, seen);
    const struct knowledge k = model_know(w, host, seen);
    return model_sees_conflict(&k, other);
}

/* ---- hashes ---- */

uint64_t model_hash(const struct world *w, uint32_t skipped)
{
    uint64_t hash = visited_hash(0, w, offsetof(struct world, peers));
    EACH_NUMBER(i) {
        if (w->hosts[i].request && i != skipped) {
            hash = visited_hash(hash, w->seen[i], sizeof w->seen[i]);
        }
    }
    return hash;
}

uint64_t model_hash_context(const struct world *w, uint32_t host)
{
    struct sighting seen[HOSTS_MAX] = {0};
    model_sight_all(w, host, seen);
    const struct knowledge k = model_know(w, host, seen);
    return visited_hash(0, &k, sizeof k);
}
