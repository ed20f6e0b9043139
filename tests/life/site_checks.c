/*
 * The invariants of runs with two sites, in addition to all others:
 *   - Except during a planned move, all voters are at one site.
 *   - Only a recovery begins a new history.
 *   - A standby has all writes that are older than the lag that it reports, and
 *     a takeover keeps them.
 *   - After a takeover, revisions and terms are above all that the lost site
 * has had.
 *   - A slow standby does not lengthen the voters' election timeout.
 */
#include <sys/param.h>

#include "life.h"
#include "server/history/history.h"
#include "server/survey/survey.h"

enum { CHECK_MS = SECOND, SETTLE_MS = 15 * SECOND, DEFAULT_ELECTION_MS = 1000 };

static uint32_t history_count_max = 1;
static bool has_had_far_voters;

/* The last recovery on a standby, until it has been checked. */
static struct {
    struct host *host; /* NULL: none */
    const struct known_history *history;
    uint64_t current_ms; /* It has promised the writes before this time. */
    uint64_t term;
} takeover;

/* -1: the member is no standby, or does not know its lag. */
static int64_t site_checks_lag_ms(struct node *n)
{
    struct arena arena;
    arena_init(&arena);
    const Pbf__Lag *lag =
        n->survey ? node_survey_view(n, 0, &arena)->own->lag : NULL;
    int64_t ms = lag ? lag->ms : -1;
    arena_release(&arena);
    return ms;
}

static void site_checks_voters(struct node *n)
{
    uint32_t sites = 0;
    for (uint32_t i = 0; i < n->members.count; i++) {
        const struct member *m = &n->members.list[i];
        sites |= (uint32_t)!m->is_learner << net_host_of(m->peer_urls[0])->site;
    }
    if (sites == 3) {
        life_fail("%s leads voters at both sites", n->config->name);
    }
    /* Split votes and the voters' own disks may lengthen the timeout. */
    bool is_settled =
        world.now_ms > branches_began_ms(branches_epoch(n)) + SETTLE_MS;
    uint32_t election_ms =
        health_status(replica_health(n->replica))->election_ms;
    if (election_ms > DEFAULT_ELECTION_MS && is_settled &&
        !has_had_far_voters && !life_has(FAULT_DISK_HANGS)) {
        life_fail("%s has an election timeout of %" PRIu32 " ms",
                  n->config->name, election_ms);
    }
}

/* After a restart, some of the writes are only in the log. */
static void site_checks_member(void *ctx)
{
    struct process *p = ctx;
    struct node *n = host_node(p->host);
    if (n == NULL) {
        return;
    }
    const struct raft_status *now = replica_status(n->replica);
    if (now->role == RAFT_LEADER &&
        mvcc_applied_term(n->store.mvcc) == now->term && !world.is_moving) {
        site_checks_voters(n);
    }
    int64_t lag_ms =
        replica_is_learner(n->replica) ? site_checks_lag_ms(n) : -1;
    if (lag_ms >= 0 && (uint64_t)lag_ms < world.now_ms - p->began_ms) {
        branches_check_read(p, world.now_ms - (uint64_t)lag_ms);
    }
}

static void site_checks_on_due(void *ctx)
{
    has_had_far_voters |= world.is_moving;
    if (world.history_count > history_count_max) {
        life_fail("a second cluster has been bootstrapped");
    }
    for (uint32_t i = 0; i < world.host_count; i++) {
        struct process *p = world.hosts[i].process;
        if (p) {
            life_after(0, p, site_checks_member, p);
        }
    }
    life_after(CHECK_MS, NULL, site_checks_on_due, NULL);
}

void site_checks_begin(void)
{
    site_checks_on_due(NULL);
}

static void site_checks_read_lag(void *ctx)
{
    int64_t lag_ms = site_checks_lag_ms(host_node(ctx));
    /* A power failure soon after the join can lose the first note of the lag.
     * The standby then reports no age, and so promises nothing. */
    uint64_t age_ms = lag_ms < 0 ? world.now_ms : (uint64_t)lag_ms;
    takeover.current_ms = world.now_ms - MIN(world.now_ms, age_ms);
}

void site_checks_allow_recovery(void)
{
    history_count_max++;
}

void site_checks_takeover(struct host *h)
{
    takeover.host = h;
    takeover.history = checks_history(host_node(h));
    for (uint32_t i = 0; i < world.host_count; i++) {
        const struct node *n = host_node(&world.hosts[i]);
        takeover.term = MAX(takeover.term, n ? replica_term(n->replica) : 0);
    }
    life_after(0, h->process, site_checks_read_lag, h);
    life_run_until(world.now_ms);
}

void site_checks_settled(void)
{
    const struct host *h = takeover.host;
    if (h == NULL) {
        return;
    }
    takeover.host = NULL;
    const struct content *c = branches_content(h->process);
    for (uint32_t i = 0; i < world.write_count; i++) {
        const struct write *w = &world.writes[i];
        if (w->history != takeover.history) {
            continue;
        }
        if (w->acknowledged_ms < takeover.current_ms &&
            !write_set_has(&c->keys, i)) {
            life_fail("the takeover has lost write %" PRIu32
                      ", which is older than the reported lag",
                      i + 1);
        }
        if (w->revision >= c->revision) {
            life_fail("the revision has fallen in the takeover");
        }
    }
    if (replica_term(host_node(h)->replica) <= takeover.term) {
        life_fail("the term has not risen in the takeover");
    }
}
