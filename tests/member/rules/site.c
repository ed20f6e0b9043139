/*
 * The promotions that member_decide() requests by itself. The standbys are at
 * the second site, and the operator promotes them and removes the first site's
 * voters. A host may lack --standby-of, and then list either site or both.
 */
#define HOST_FIELDS uint8_t site, flags, is_removed;
#define WORLD_FIELDS uint8_t was_recovered;
#include "rules.h"

#include "member/member.h"

enum { FLAGS_CORRECT, FLAGS_OWN_SITE, FLAGS_ALL_HOSTS };

/* The member whose promotion the host requests; 0: none. */
static uint64_t site_decide(const struct world *w, uint32_t host,
                            uint32_t proposal_count)
{
    static struct member_host hosts[HOSTS_MAX];
    static struct formation_report own;
    static const struct lifecycle state;
    const struct host *self = &w->hosts[host];
    struct member list[HOSTS_MAX];
    struct member_view v = {.state = &state,
                            .own = &own,
                            .hosts = hosts,
                            .has_joined = true,
                            .is_listed = true,
                            .is_leader = self->is_leader,
                            .may_propose = true,
                            .proposal_count = proposal_count};
    own.state = FORMATION_MEMBER;
    own.member_id = host + 1;
    own.members = (struct members){.list = list};
    own.has_leader = own.was_written = true;
    own.has_other_site = self->site && self->flags == FLAGS_CORRECT;
    own.lineage.count = 1;
    own.lineage.history.parent = w->was_recovered;
    own.lineage.epochs[0].recovered_from = w->was_recovered;
    EACH_HOST(i, w) {
        const struct host *h = &w->hosts[i];
        bool is_own = h->site == self->site || self->flags == FLAGS_ALL_HOSTS;
        if (!h->is_removed) {
            list[own.members.count++] =
                (struct member){.id = i + 1,
                                .name = "m",
                                .is_learner = h->is_learner,
                                .is_standby = h->is_learner};
        }
        if (!h->is_removed && i != host) {
            struct member_host *other = &hosts[v.host_count++];
            other->listed_id = i + 1;
            other->is_own_site = is_own;
            other->is_expected = is_own || own.has_other_site;
        }
    }
    struct member_decision d;
    member_decide(&v, &d);
    buf_release(&d.text);
    return d.action == MEMBER_PROMOTE ? d.id : 0;
}

static bool site_has_moved(const struct world *w)
{
    bool has_moved = true;
    EACH_HOST(i, w) {
        has_moved &= w->hosts[i].site || w->hosts[i].is_removed;
    }
    return has_moved;
}

static void site_expand_requests(const struct world *w, uint32_t host)
{
    const struct host *self = &w->hosts[host];
    uint32_t requested = 0;
    /* After a recovery, a host's list of its own site is believed. */
    bool is_one_site = w->was_recovered && self->flags == FLAGS_ALL_HOSTS;
    EACH_HOST(turn, w) {
        uint32_t id = (uint32_t)site_decide(w, host, turn);
        if (id) {
            requested |= BIT(id - 1);
            STEP("host %u has host %u promoted", host, id - 1,
                 rules_check(site_has_moved(w) || is_one_site,
                             "the voters are spread over both sites without "
                             "a command"),
                 next.hosts[id - 1].is_learner = false);
        }
    }
    EACH_HOST(i, w) {
        bool is_due = i == host
                          ? self->flags == FLAGS_CORRECT || w->was_recovered
                          : self->flags == FLAGS_CORRECT && self->is_leader;
        rules_check(!is_due || !site_has_moved(w) || !w->hosts[i].is_learner ||
                        requested & BIT(i),
                    "a standby stays one although its site has taken over");
    }
}

/* The survivor of a recovery is the only voter; standbys remain members. */
static void site_recover(struct world *w, uint32_t survivor)
{
    w->was_recovered = true;
    w->hosts[survivor].is_learner = false;
    EACH_HOST(i, w) {
        w->hosts[i].is_leader = i == survivor;
        w->hosts[i].is_removed |= i != survivor && !w->hosts[i].is_learner;
    }
}

void model_begin(const struct world *w)
{
    if (!w->has_witness) {
        STEP(
            "the standbys join", 0, 0,
            EACH_HOST(i, w) { next.hosts[i].site = next.hosts[i].is_learner; });
    }
}

void model_expand(const struct world *w)
{
    uint32_t leader = rules_leader(w);
    EACH_HOST(i, w) {
        const struct host *h = &w->hosts[i];
        if (h->is_removed) {
            continue;
        }
        site_expand_requests(w, i);
        if (!h->is_learner) {
            STEP("host %u is elected", i, 0,
                 next.hosts[leader].is_leader = false,
                 next.hosts[i].is_leader = true);
        }
        if (!h->site && !h->is_leader) {
            STEP("member remove %u", i, 0, next.hosts[i].is_removed = true);
        }
        if (w->command_count < COMMANDS_MAX) {
            STEP("member promote %u", i, 0, next.command_count++,
                 next.hosts[i].is_learner = false);
            STEP("cofre-recover on host %u", i, 0, next.command_count++,
                 site_recover(&next, i));
        }
        if (w->fault_count < FAULTS_MAX) {
            STEP("host %u lists only its site", i, 0, next.fault_count++,
                 next.hosts[i].flags = FLAGS_OWN_SITE);
            STEP("host %u lists both sites as its own", i, 0,
                 next.fault_count++, next.hosts[i].flags = FLAGS_ALL_HOSTS);
        }
    }
}
