/*
 * Runs with a main site and a site of standbys. Storms of faults alternate with
 * the procedures of docs/guides/standby.md, after each of which the hosts must
 * reach their roles without further commands. site_checks.c has the invariants.
 */
#include "api/api.h"
#include "life.h"

enum {
    STEPS_MAX = 3,
    LOOK_MS = SECOND,
    PATIENCE_MS = 120 * SECOND,
    STORM_MS_MAX = 50 * SECOND,
    /* Voters at both sites need such a link during a planned move. */
    WAN_MS_MAX = FIXED_TIMING_MS_MAX,
};

#define EACH_HOST(h) \
    for (struct host *h = world.hosts; h < world.hosts + world.host_count; h++)

bool sites_is_standby(const struct host *h)
{
    return h->site != world.main_site;
}

uint32_t sites_count_main(void)
{
    uint32_t count = 0;
    EACH_HOST(h) {
        count += !sites_is_standby(h);
    }
    return count;
}

static void sites_set_wan(uint64_t round_trip_ms)
{
    life_trace("a round trip between the sites takes %" PRIu64 " ms",
               round_trip_ms);
    EACH_HOST(a) {
        for (uint32_t k = 0; k < a->number; k++) {
            a->round_trip_ms[k] =
                a->site != world.hosts[k].site ? round_trip_ms : 0;
        }
    }
}

static void sites_cut_wan(bool is_down)
{
    life_trace("the link between the sites is %s", is_down ? "down" : "up");
    world.is_wan_down = is_down;
}

static void sites_pass(uint64_t ms_max)
{
    life_run_until(world.now_ms + life_pick(ms_max));
}

/* Calls `is_done` until it is true. */
static void sites_await(bool (*is_done)(struct host *h), struct host *h,
                        const char *what)
{
    for (uint64_t until_ms = world.now_ms + PATIENCE_MS; !is_done(h);) {
        if (world.now_ms > until_ms) {
            life_fail("%s %s", h->name, what);
        }
        life_run_until(world.now_ms + LOOK_MS);
    }
}

static void sites_begin_faults(void)
{
    world.is_calm = false;
    faults_begin();
}

static void sites_settle(void)
{
    faults_end();
    sites_cut_wan(false);
    sites_set_wan(life_pick(WAN_MS_MAX));
    EACH_HOST(h) {
        h->sync_ms = 0;
    }
    world.needs_operator = false;
    operator_repair();
    site_checks_settled();
}

/* The cluster's member for a host, according to the leader; NULL: none. */
static const struct member *sites_member_of(struct host *h)
{
    const struct host *leader = operator_find_leader();
    return leader ? members_find_urls(&host_node(leader)->members, &h->url, 1)
                  : NULL;
}

/* ---- failures that the cluster repairs ---- */

static void sites_damage(struct host *h)
{
    const struct host *leader = operator_find_leader();
    uint64_t kind = life_pick(4);
    if (kind == 0) {
        operator_wipe(h, life_pick(3 * SECOND));
    } else if (kind == 1) {
        fault_LOG_DAMAGED(h);
    } else if (kind == 2) {
        fault_STORE_DAMAGED(h);
    } else if (leader && sites_member_of(h)) {
        operator_remove(&world.hosts[leader->number], sites_member_of(h)->id);
    }
}

/* Standbys may be arbitrarily slow, and may lose anything. */
static void sites_storm(void)
{
    sites_begin_faults();
    for (uint64_t left = 1 + life_pick(4); left; left--) {
        struct host *h = faults_pick_host();
        if (life_chance(30)) {
            sites_cut_wan(!world.is_wan_down);
        } else if (life_chance(30)) {
            sites_set_wan(life_pick(3 * SECOND));
        } else if (sites_is_standby(h) && life_chance(30)) {
            h->sync_ms = life_pick(8 * SECOND);
        } else if (sites_is_standby(h)) {
            sites_damage(h);
        }
        sites_pass(STORM_MS_MAX / 2);
    }
}

static bool sites_is_voter(struct host *h)
{
    const struct member *m = sites_member_of(h);
    const struct node *n = host_node(h);
    return m && n && n->id == m->id && !m->is_learner &&
           n->state.phase == LIFECYCLE_NORMAL;
}

/* A voter loses its disk while no standby responds. */
static void sites_repair_voter(void)
{
    struct host *h = &world.hosts[world.main_site ? world.host_count - 1 : 0];
    if (sites_count_main() == 3) {
        sites_cut_wan(true);
        sites_pass(20 * SECOND);
        operator_wipe(h, life_pick(3 * SECOND));
        sites_await(sites_is_voter, h,
                    "is not replaced while the standbys are down");
    }
}

/* The standbys follow cofre-recover at the main site, and rejoin after
 * --force-new-cluster. */
static void sites_recover_main(void)
{
    struct host *h = &world.hosts[world.main_site ? world.host_count - 1 : 0];
    sites_cut_wan(life_chance(50));
    site_checks_allow_recovery();
    EACH_HOST(other) {
        if (other != h && !sites_is_standby(other) && life_chance(80)) {
            other->is_lost = true;
            host_kill(other, 0);
        }
    }
    sites_pass(20 * SECOND);
    if (operator_request(h, MEMBER_RECOVER)) {
        world.has_recovered = true;
    } else {
        operator_force(h);
    }
    sites_pass(STORM_MS_MAX);
    EACH_HOST(other) {
        other->is_lost = false;
    }
}

/* ---- a planned move ---- */

static void sites_on_promoted(void *ctx, int err)
{
    life_trace("the promotion ends: %s", err_name(err));
}

static void sites_send_promotion(void *ctx)
{
    struct node *n = host_node(world.running->host);
    const struct member *m = sites_member_of(ctx);
    if (n && m) {
        api_promote(n->api, m->id, sites_on_promoted, NULL);
    }
}

static bool sites_promote(struct host *h)
{
    struct host *leader = operator_find_leader();
    if (leader && sites_member_of(h) && sites_member_of(h)->is_learner) {
        life_after(0, leader->process, sites_send_promotion, h);
    }
    return sites_is_voter(h);
}

static bool sites_demote(struct host *h)
{
    const struct member *m = sites_member_of(h);
    if (m && !m->is_learner && world.seed % 2) {
        operator_request(h, MEMBER_LEAVE);
        m = sites_member_of(h);
    } else if (m && !m->is_learner) {
        operator_remove(operator_find_leader(), m->id);
    }
    return operator_find_leader() && (m == NULL || m->is_learner);
}

static void sites_give_setting(struct host *h, bool has_setting)
{
    life_trace("%s is restarted %s --standby-of", h->name,
               has_setting ? "with" : "without");
    h->has_standby_flag = has_setting;
    host_kill(h, life_pick(3 * SECOND));
}

static void sites_crash_sometimes(void)
{
    if (life_chance(30)) {
        host_kill(faults_pick_host(), life_pick(10 * SECOND));
    }
}

static void sites_move(void)
{
    life_trace("the operator moves the cluster");
    world.is_moving = true;
    world.main_site ^= 1;
    EACH_HOST(h) {
        if (sites_is_standby(h)) {
            sites_give_setting(h, true);
        }
    }
    EACH_HOST(h) {
        sites_crash_sometimes();
        if (!sites_is_standby(h)) {
            sites_await(sites_promote, h, "cannot be promoted");
        }
    }
    EACH_HOST(h) {
        sites_crash_sometimes();
        if (sites_is_standby(h)) {
            sites_await(sites_demote, h, "cannot be removed");
        }
    }
}

/* ---- the loss of the main site, and its return ---- */

/* The operator runs the command on one standby after the other, and goes on
 * after a success, as a loop over the hosts does. A standby that is down during
 * a takeover is taken for lost, so the loop begins only when all are running.
 */
static bool sites_recover_anywhere(struct host *unused)
{
    struct host *survivor = NULL;
    EACH_HOST(h) {
        if (sites_is_standby(h) && host_node(h) == NULL) {
            return false;
        }
    }
    EACH_HOST(h) {
        if (!sites_is_standby(h) || host_node(h) == NULL) {
            continue;
        }
        if (survivor == NULL) {
            site_checks_takeover(h);
        }
        if (!operator_request(h, MEMBER_RECOVER)) {
            continue;
        }
        if (survivor) {
            life_fail("%s and %s have both taken over", survivor->name,
                      h->name);
        }
        survivor = h;
        world.has_recovered = true;
        if (life_chance(50)) {
            host_kill(h, life_pick(20 * SECOND));
        }
    }
    return survivor;
}

static bool sites_has_left(struct host *h)
{
    return h->process && h->process->node == NULL && h->process->listens;
}

static void sites_return(void)
{
    /* Hosts that have neither data nor the setting would bootstrap a cluster.
     */
    bool has_data = false;
    EACH_HOST(h) {
        if (sites_is_standby(h) && life_chance(25)) {
            operator_wipe(h, 0);
        } else if (sites_is_standby(h)) {
            has_data = true;
        }
    }
    EACH_HOST(h) {
        if (sites_is_standby(h) && (!has_data || life_chance(30))) {
            sites_give_setting(h, true);
        }
        h->is_lost = false;
    }
    sites_cut_wan(false);
    EACH_HOST(h) {
        if (sites_is_standby(h) && !h->has_standby_flag) {
            sites_await(sites_has_left, h, "is not fenced");
        }
    }
    sites_pass(STORM_MS_MAX);
    EACH_HOST(h) {
        if (sites_is_standby(h) && !h->has_standby_flag) {
            sites_give_setting(h, true);
        }
    }
}

/* The operator may have failed to stop the old site, which then goes on
 * accepting writes. */
static void sites_take_over(void)
{
    bool keeps_running = life_chance(40);
    sites_begin_faults();
    sites_pass(STORM_MS_MAX / 2);
    sites_cut_wan(true);
    sites_pass(10 * SECOND);
    faults_end();
    EACH_HOST(h) {
        h->is_lost = !sites_is_standby(h) && !keeps_running;
        if (h->is_lost || life_chance(20)) {
            host_kill(h, 0);
        }
    }
    site_checks_allow_recovery();
    sites_await(sites_recover_anywhere, world.hosts,
                "has no standby that may take over");
    world.main_site ^= 1;
    sites_crash_sometimes();
    sites_pass(STORM_MS_MAX);
    sites_return();
}

/* ---- a run ---- */

void sites_draw(void)
{
    static const uint32_t counts[] = {1, 1, 2, 3, 3, 3};
    uint32_t main_count = counts[life_pick(6)],
             standby_count = counts[life_pick(6)];
    world.host_count = main_count + standby_count;
    world.has_witness = main_count == 2 || standby_count == 2;
    world.adapts_timing = life_chance(50);
    EACH_HOST(h) {
        h->site = h - world.hosts >= main_count;
        h->has_standby_flag = sites_is_standby(h);
    }
}

void sites_run(void)
{
    static void (*const steps[])(void) = {
        sites_storm,        sites_storm,     sites_repair_voter,
        sites_recover_main, sites_move,      sites_move,
        sites_take_over,    sites_take_over, sites_take_over};
    site_checks_begin();
    sites_pass(STORM_MS_MAX);
    sites_settle();
    for (uint64_t left = 1 + life_pick(STEPS_MAX); left; left--) {
        steps[life_pick(sizeof steps / sizeof *steps)]();
        sites_settle();
        world.is_moving = false;
        /* The operator may forget to delete the setting at the new main site.
         */
        EACH_HOST(h) {
            if (h->has_standby_flag && !sites_is_standby(h) &&
                life_chance(50)) {
                sites_give_setting(h, false);
                sites_settle();
            }
        }
    }
}
