/* Builds a host's view from what it knows, and calls member_decide(). */
#include <string.h>

#include "model.h"

enum {
    CLUSTER_ID = 7,
    FIRST_HISTORY_ID = 100,
    /* The last entry of the first state, and two removals. */
    EXTRA_ENTRIES_MAX = 3,
    CACHE_SLOTS = 1 << 23,
};

/* Each ends with the ID of its member. */
static char names[HOSTS_MAX][3] = {"h1", "h2", "h3", "h4", "h5"};

static struct history model_history(const struct history_state *histories,
                                    uint8_t number)
{
    const struct history_state *h = &histories[number];
    return (struct history){
        .id = FIRST_HISTORY_ID + number,
        .parent = number ? FIRST_HISTORY_ID + h->parent : 0,
        .parting_revision = number ? h->parent_length + 1 : 0,
    };
}

/* A standby that had not received the last recovery records that one, too. */
static void model_add_epochs(const struct history_state *histories,
                             uint8_t branch, struct lineage *l)
{
    const struct history_state *h = &histories[branch];
    struct epoch e = {.id = 1, .term = 2, .index = 1, .revision = 1};
    if (branch) {
        model_add_epochs(histories, h->parent_branch, l);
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

void model_make_report(const struct history_state *histories, uint32_t host,
                       const struct sighting *s, struct member_list *all,
                       struct formation_report *r)
{
    const struct history_state *h = &histories[s->data.branch];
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
    model_add_epochs(histories, s->data.branch, &r->lineage);
    r->lineage.history = model_history(histories, s->data.history);
    r->last_index = r->lineage.index = s->data.length;
    r->lineage.revision = s->data.length + 1;
    r->last_term = r->lineage.epochs[r->lineage.count - 1].term;
}

/* As a refusal advises it: by ID if the host with the command does not list the
 * member. */
static void model_list_names(const struct members *ms, uint8_t hosts,
                             char ret[MEMBER_TEXT_SIZE])
{
    *ret = '\0';
    EACH_NUMBER(i) {
        if (hosts & BIT(i)) {
            const char *id = names[i] + 1;
            ret = stpcpy(stpcpy(ret, members_find(ms, i + 1) ? names[i] : id),
                         ",");
        }
    }
}

/* The view is valid until the next call. */
static const struct member_view *model_make_view(const struct knowledge *k)
{
    static const struct member_store_requests denied = {2 * HOSTS_MAX, LATE_MS,
                                                        LATE_MS};
    static struct member_view v;
    static struct lifecycle state;
    static struct formation_report own, claim;
    static struct member_host others[HOSTS_MAX];
    static struct member_list lists[HOSTS_MAX], claim_list;
    static char claim_lost[MEMBER_TEXT_SIZE];
    const struct sighting *self = &k->seen[k->host];
    model_make_report(k->histories, k->host, self, &lists[k->host], &own);
    state.history = own.lineage.history;
    state.survivor = k->survivor;
    state.rejected_history_id =
        k->rejected_history ? FIRST_HISTORY_ID + k->rejected_history : 0;
    v = (struct member_view){
        .state = &state,
        .own = &own,
        .hosts = others,
        .has_joined = true,
        .is_listed = members_find(&own.members, k->host + 1) != NULL,
        .leaderless_ms = own.has_leader ? 0 : LATE_MS,
        .store = self->data.store == STORE_DAMAGED ? MEMBER_STORE_DAMAGED
                                                   : MEMBER_STORE_USUAL,
        .store_requests = k->is_store_denied ? &denied : NULL,
        .removal = k->removal,
        .may_propose = true,
        .request = {.kind = k->request, .is_confirmed = true},
        .request_ms = k->is_late ? LATE_MS : 0,
        .copy_age = "",
    };
    model_list_names(&own.members, k->declared_lost, v.request.lost);
    EACH_NUMBER(i) {
        if (i != k->host) {
            struct member_host *o = &others[v.host_count++];
            o->name = names[i];
            o->listed_id = members_find(&own.members, i + 1) ? i + 1 : 0;
            o->is_expected = o->has_result = o->has_log_end = true;
            o->is_connected = o->listed_id && k->peers & BIT(i);
            o->contact = k->seen[i].contact;
            o->failure_count = o->contact == MEMBER_SILENT ? 2 : 0;
            model_make_report(k->histories, i, &k->seen[i], &lists[i],
                              &o->report);
        }
    }
    if (k->claim.contact == MEMBER_REPORTED) {
        model_make_report(k->histories, k->claimant, &k->claim, &claim_list,
                          &claim);
        model_list_names(&claim.members, k->claim_lost, claim_lost);
        v.claim = &claim;
        v.claim_lost = claim_lost;
    }
    return &v;
}

/* The hosts that a refusal tells the operator to pass to --lost. */
static uint8_t model_parse_advice(struct buf *text)
{
    uint8_t hosts = 0;
    buf_append(text, "", 1);
    for (const char *at = strstr((const char *)text->data, "--lost");
         at && (at = strpbrk(at, "12345")); at++) {
        hosts |= BIT(*at - '1');
    }
    return hosts;
}

static struct choice model_call_decide(const struct knowledge *k)
{
    struct member_decision d;
    member_decide(model_make_view(k), &d);
    struct choice c = {
        .action = (uint8_t)d.action, .id = (uint8_t)d.id, .source = HOSTS_MAX};
    if (d.host) {
        c.source = (uint8_t)(d.host->report.member_id - 1);
        c.history = k->seen[c.source].data.history;
    }
    if (d.action == MEMBER_REJECT_RECOVERY) {
        c.history = (uint8_t)(d.id - FIRST_HISTORY_ID);
    } else if (d.action == MEMBER_REFUSE) {
        c.advised_lost = model_parse_advice(&d.text);
    }
    buf_release(&d.text);
    return c;
}

/* Decides with the shortest and with the longest logs that ANY_LENGTH may stand
 * for. */
static struct choice model_decide_for_any_length(const struct knowledge *k)
{
    struct knowledge shortest = *k, longest = *k;
    EACH_NUMBER(i) {
        const struct data *d = &k->seen[i].data;
        if (d->length == ANY_LENGTH) {
            uint8_t length =
                d->branch ? k->histories[d->branch].parent_length + 2 : 1;
            shortest.seen[i].data.length = length;
            longest.seen[i].data.length = length + EXTRA_ENTRIES_MAX;
        }
    }
    const struct choice c = model_call_decide(&shortest);
    if (memcmp(&shortest, &longest, sizeof longest) != 0) {
        const struct choice other = model_call_decide(&longest);
        if (memcmp(&c, &other, sizeof c) != 0) {
            model_fail("decides by a length that the model has dropped",
                       k->host);
        }
    }
    return c;
}

/* member_decide() is pure, and its view is built from *k alone, so a result can
 * be used again. */
struct choice model_choose(const struct knowledge *k)
{
    static struct {
        uint64_t hash;
        struct choice choice;
    } * cache;
    if (cache == NULL) {
        cache = visited_map(CACHE_SLOTS * sizeof *cache);
    }
    uint64_t hash = visited_hash(0, k, sizeof *k);
    size_t at = hash / 2 % CACHE_SLOTS;
    if (cache[at].hash != hash) {
        cache[at].hash = hash;
        cache[at].choice = model_decide_for_any_length(k);
    }
    return cache[at].choice;
}

bool model_sees_conflict(const struct knowledge *k, uint32_t other)
{
    const struct member_view *v = model_make_view(k);
    return member_relation(v, &v->hosts[other - (other > k->host)]) ==
           FORMATION_CONFLICT;
}
