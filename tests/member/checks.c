/* The rules. They use what is really so in the model, not what a host has seen.
 */
#include <string.h>

#include "model.h"

/* Enough for a claim, the pledges and the decision. */
enum { ROUNDS = 4 };

/* The states whose remedy has been checked, before and after they settle. */
static struct visited calm_states, settled_states;

void checks_note_state(struct world *w)
{
    struct record *r = &w->record;
    uint32_t released = 0;
    EACH_NUMBER(i) {
        const struct data *d = &w->hosts[i].data;
        /* The old cluster works again only if a host that the operator has
         * declared lost is running. */
        if (!d->exists || (d->survivor && model_has_leader(w, i))) {
            released |= BIT(i);
        }
        /* checks_force() no longer reads the bit in these cases. */
        if (d->history == d->branch || r->declared_lost) {
            r->unmet &= ~BIT(i);
        }
    }
    EACH_NUMBER(i) {
        r->agreed[i] &= ~released;
        r->missed[i] |= w->hosts[i].claims ? released : 0;
    }
}

uint64_t checks_rank(const struct record *r)
{
    uint32_t all = BIT(HOSTS_MAX) - 1;
    uint64_t rank = r->unmet << HOSTS_MAX | (all & ~r->declared_lost);
    EACH_NUMBER(i) {
        rank = rank << HOSTS_MAX | r->agreed[i];
        rank = rank << HOSTS_MAX | (all & ~r->missed[i]);
    }
    return rank;
}

/* The history from which the host has recovered, or is about to. */
static uint8_t checks_ended_history(const struct world *w, uint32_t host)
{
    const struct host *h = &w->hosts[host];
    return h->recovers ? h->data.history : w->histories[h->data.history].parent;
}

static void checks_force(struct world *w, uint32_t host)
{
    struct host *h = &w->hosts[host];
    uint8_t removed = w->histories[h->data.branch].removed, present = 0;
    EACH_NUMBER(i) {
        const struct data *other = &w->hosts[i].data;
        bool is_absent = w->record.missed[host] & BIT(i) ||
                         !model_is_linked(w, host, i) ||
                         w->seen[host][i].contact == MEMBER_SILENT;
        if (is_absent || removed & BIT(i) || !other->exists) {
            continue;
        }
        present |= BIT(i);
        if (other->history == h->data.history && other->store != STORE_ASIDE &&
            other->branch == h->data.branch && other->length > h->data.length) {
            model_fail("recovers although a running host has newer data", host);
        }
    }
    EACH_NUMBER(i) {
        if (i != host && w->record.agreed[i] & present &&
            checks_ended_history(w, i) == h->data.history &&
            !(w->record.declared_lost & (BIT(i) | BIT(host)))) {
            model_fail("begins a second recovery", host);
        }
    }
    if (h->data.history != h->data.branch && w->record.unmet & BIT(host) &&
        w->record.declared_lost == 0) {
        model_fail("recovers again before it has met the recovered host", host);
    }
    if (model_has_leader(w, host)) {
        model_fail("recovers a cluster that has a leader", host);
    }
    w->record.agreed[host] = 0;
    EACH_NUMBER(i) {
        bool is_peer = w->hosts[i].data.history == h->data.history;
        w->record.agreed[host] |= is_peer ? present & BIT(i) : 0;
    }
}

/* A standby may leave the old cluster, and then follow a recovery. */
static bool checks_is_removed(const struct world *w, uint32_t host)
{
    const struct data *own = &w->hosts[host].data;
    return (w->histories[own->history].removed |
            w->histories[own->branch].removed) &
           BIT(host);
}

/* A copy may be given up after a removal, or for a recovered history that has
 * no place for it, or lacks some of its entries. */
static void checks_give_up(const struct world *w, uint32_t host,
                           const struct choice *d)
{
    const struct data *own = &w->hosts[host].data;
    if (checks_is_removed(w, host)) {
        return;
    }
    const struct data *theirs =
        d->source < HOSTS_MAX ? &w->hosts[d->source].data : own;
    if (w->history_count == 1) {
        model_fail("gives up its data without a recovery", host);
    }
    const struct history_state *h = &w->histories[theirs->history];
    if (theirs->exists && h->standbys & BIT(host) &&
        h->parent_branch == own->branch && h->parent_length >= own->length) {
        model_fail("gives up a copy that the recovered cluster continues",
                   host);
    }
}

/* A command's reports may be a few seconds old, so a fault may have struck the
 * source since. The remedy then has to bring the store back. */
static void checks_set_aside(const struct world *w, uint32_t host)
{
    const struct host *h = &w->hosts[host];
    bool is_removed = w->histories[h->data.history].removed & BIT(host);
    if (!h->request && !is_removed && !model_has_source(w, host)) {
        model_fail("gives up its store without a replacement", host);
    }
}

void checks_action(struct world *w, uint32_t host, const struct choice *d)
{
    if (d->action == MEMBER_FOLLOW) {
        w->record.unmet |= BIT(host);
    } else if (d->action == MEMBER_PLEDGE) {
        w->record.unmet &= ~BIT(host);
    } else if (d->action == MEMBER_CLAIM) {
        w->record.declared_lost |= w->hosts[host].declared_lost;
    } else if (d->action == MEMBER_SET_STORE_ASIDE) {
        checks_set_aside(w, host);
    } else if (d->action == MEMBER_FORCE) {
        checks_force(w, host);
    } else if (d->action == MEMBER_STOP_REMOVED ||
               d->action == MEMBER_STOP_LEFT_BEHIND ||
               d->action == MEMBER_SUPERSEDE) {
        checks_give_up(w, host, d);
    }
}

/* ---- when the faults have ended ---- */

/* The hosts in `lost` never run again. */
static void checks_settle(struct world *w, uint8_t lost)
{
    struct world before;
    do {
        before = *w;
        EACH_NUMBER(i) {
            if (!(lost & BIT(i))) {
                model_start(w, i);
                model_catch_up(w, i);
                model_look(w, i);
                checks_note_state(w);
            }
        }
    } while (memcmp(&before, w, sizeof before) != 0);
}

/* Runs cofre-recover --yes, and again with --lost if it says so. */
static bool checks_recover(struct world *w, uint32_t host, uint8_t lost)
{
    model_advised_lost = 0;
    model_begin_request(w, host, MEMBER_RECOVER, lost);
    checks_note_state(w);
    for (uint32_t round = 0; round < ROUNDS; round++) {
        EACH_NUMBER(i) {
            if (w->hosts[host].request) {
                model_ask(w, host, i, round == ROUNDS - 1);
            }
        }
    }
    uint8_t advised = lost | model_advised_lost;
    return w->hosts[host].recovers ||
           (advised != lost && checks_recover(w, host, advised));
}

static bool checks_is_member(const struct world *w, uint32_t host)
{
    const struct host *h = &w->hosts[host];
    return h->runs && h->data.exists && !checks_is_removed(w, host);
}

/* Hosts without data join whichever cluster has a leader. */
static void checks_remedy_without(struct world w, uint8_t lost)
{
    bool has_leader = false, has_data = false;
    checks_settle(&w, lost);
    /* Many states settle to the same one. The key must stay odd. */
    if (!visited_add(&settled_states, model_hash(&w, HOSTS_MAX) + 2 * lost,
                     checks_rank(&w.record))) {
        return;
    }
    EACH_NUMBER(i) {
        has_data |= checks_is_member(&w, i);
        has_leader |= model_has_leader(&w, i);
    }
    EACH_NUMBER(i) {
        if (!has_leader && checks_is_member(&w, i)) {
            has_leader = checks_recover(&w, i, 0);
        }
    }
    if (has_data && !has_leader) {
        model_fail("has no leader, and no host may recover", HOSTS_MAX);
    }
    checks_settle(&w, lost);
    EACH_NUMBER(i) {
        EACH_NUMBER(k) {
            if (checks_is_member(&w, i) && model_has_leader(&w, k) &&
                w.hosts[i].data.history != w.hosts[k].data.history &&
                !model_reports_conflict(&w, i, k) &&
                !model_reports_conflict(&w, k, i)) {
                model_fail("stays in another history, and nobody reports it",
                           i);
            }
        }
    }
}

void checks_remedy(const struct world *w)
{
    uint8_t down = 0;
    EACH_NUMBER(i) {
        if (w->hosts[i].request) {
            return;
        }
        down |= w->hosts[i].runs ? 0 : BIT(i);
    }
    /* States that differ only in their cuts and budgets have one result. */
    struct world calm = *w;
    memset(calm.cut, 0, sizeof calm.cut);
    if (!visited_add(&calm_states, model_hash(&calm, HOSTS_MAX),
                     checks_rank(&w->record))) {
        return;
    }
    model_elect(&calm);
    checks_remedy_without(calm, 0);
    if (down) {
        checks_remedy_without(calm, down);
    }
}

void checks_begin_layout(void)
{
    visited_clear(&calm_states);
    visited_clear(&settled_states);
}
