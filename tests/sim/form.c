/*
 * The bootstrap_members of a run begin without data and start through
 * formation_decide(), as a starting node does: they arrive late, crash
 * between two rounds, and do not reach each other while the network is cut. A
 * member that has started may therefore run, write and change the cluster for a
 * while before the last one starts. tests/unit/formation/test_runs.c has what a
 * run has not: lost volumes, separate clusters, and different lists of hosts.
 */
#include <inttypes.h>

#include "server/membership/membership.h"
#include "sim.h"

enum {
    ROUND_MS = 5,
    /* A run takes seconds. Formation waits as long before a cluster is formed,
     * so its clock runs faster. */
    CLOCK_FACTOR = 100,
    ARRIVAL_MS_MAX = 200,
    CRASH_PERMILLE = 30,
};

static struct sim_member *host_of(struct sim *s, const struct member *expected)
{
    uint32_t i = 0;
    while (strcmp(s->members[i].url, expected->peer_urls[0]) != 0) {
        i++;
    }
    return &s->members[i];
}

static void begin_host(struct sim *s, struct sim_member *m)
{
    struct sim_host *h = &m->host;
    h->process = rng_next(&s->hosts);
    h->state = (struct formation){
        .expected = &s->bootstrap_members,
        .self = members_find(&s->bootstrap_members, m->id),
        .expects = (char *)(uintptr_t) "sim",
        .volume = h->volume,
        .bootstrap_members = h->stored,
        .began_ms = s->now * CLOCK_FACTOR,
    };
}

static struct formation_report report_of(struct sim *s,
                                         const struct sim_member *from,
                                         const struct sim_member *to)
{
    const struct sim_host *h = &to->host;
    struct formation_report r = {
        .process = h->process,
        .volume = h->volume,
        .bootstrap_members = h->waits ? h->state.bootstrap_members : h->stored,
    };
    if (from == to || !sim_net_is_up(s, from->place, to->place) ||
        sim_chance(&s->hosts, s->is_calm ? 0 : s->weather.drop_permille)) {
        return r;
    }
    if (h->waits && h->process) {
        r.state = FORMATION_WAITING;
        r.expects = h->state.expects;
    } else if (to->alive && to->frozen_until <= s->now) {
        r.state = FORMATION_MEMBER;
        r.member_id = to->id;
        r.members = *node_known_members(&to->node);
        r.members.cluster_id = s->cluster_id;
        r.has_leader = replica_has_leader(to->node.replica);
        r.was_written = s->acked > 0;
    }
    return r;
}

static void run_round(struct sim *s, struct sim_member *m)
{
    struct formation_report reports[MEMBERS_MAX];
    struct formation_decision d;
    struct sim_host *h = &m->host;
    for (uint32_t i = 0; i < s->bootstrap_members.count; i++) {
        reports[i] = report_of(s, m, host_of(s, &s->bootstrap_members.list[i]));
    }
    formation_decide(&h->state, reports, s->now * CLOCK_FACTOR, &d);
    bool is_listed =
        d.cluster && members_find(&d.cluster->members, m->id) != NULL;
    if (!s->is_calm && sim_chance(&s->hosts, CRASH_PERMILLE)) {
        /* before the bootstrap_members are stored */
        begin_host(s, m);
    } else {
        h->stored = h->state.bootstrap_members;
        /* A member that has never learned the bootstrap_members cannot vouch
         * for this one, which is then replaced. The simulator of tests/life
         * does that.
         */
        h->waits = d.action == FORMATION_WAIT ||
                   (d.action == FORMATION_REPLACE &&
                    d.cluster->bootstrap_members.count == 0);
    }
    if (h->waits) {
        /* continues in the next round */
    } else if (d.action == FORMATION_BOOTSTRAP) {
        sim_trace(s, "m%" PRIu32 " is a founder", m->place);
        sim_member_bootstrap(s, m, &s->bootstrap_members);
    } else if (d.action == FORMATION_ADD && !is_listed) {
        /* The others have removed it. client.c adds members. */
        sim_trace(s, "m%" PRIu32 " was removed before it started", m->place);
        m->is_gone = true;
    } else {
        sim_fail(s, "m%" PRIu32 " is a founder, and formation decides %d",
                 m->place, (int)d.action);
    }
    buf_release(&d.why);
}

void sim_form_begin(struct sim *s)
{
    s->hosts.state = s->seed * 0x9e3779b97f4a7c15u + 5;
    for (uint32_t i = 0; i < s->member_count; i++) {
        struct sim_host *h = &s->members[i].host;
        h->waits = true;
        h->volume = rng_next(&s->hosts);
        h->due = s->now + 1 + sim_pick(&s->hosts, ARRIVAL_MS_MAX);
    }
}

void sim_form_step(struct sim *s, struct sim_member *m)
{
    struct sim_host *h = &m->host;
    if (!h->waits || h->due > s->now) {
        return;
    }
    h->due = s->now + ROUND_MS;
    if (h->process == 0) {
        begin_host(s, m);
    }
    run_round(s, m);
}
