/*
 * `member ok-to-stop`, judged by findings_compute() and findings_judge_stop().
 * Each request of the command may go to another member. Members notice a lost
 * connection immediately, a hung disk only some time after a write, and a lost
 * witness only when they check it.
 */
#define HOST_FIELDS                                                        \
    uint8_t synced;       /* the index of its last durable entry */        \
    uint8_t is_overdue;   /* it has lacked an entry for SURVEY_STALL_S */  \
    uint8_t has_old_tail; /* its log has more entries, of an older term */ \
    uint8_t is_older;     /* its version does not report what is synced */
#define WORLD_FIELDS                               \
    uint8_t last_index, is_witness_missed;         \
    /* The command that is running: */             \
    uint8_t probe_index, wait, is_witness_checked; \
    uint8_t was_safe; /* when it began; no evidence shows a later fault */
#include "rules.h"

#include "findings/findings.h"

enum { TERM = 2, OLD_TAIL_INDEX = 9 };
enum { WAIT_SHORT, WAIT_STALL, WAIT_END };
static const uint64_t waited_ms[] = {0, (SURVEY_STALL_S + 2) * 1000, 15000};

static struct arena arena;
#define NEW(type, count) (type *)arena_alloc(&arena, (count) * sizeof(type))

/* ---- reports ---- */

static void stop_report_member(const struct world *w, uint32_t host,
                               uint32_t about, Pbf__Report *r)
{
    const struct host *h = &w->hosts[host], *other = &w->hosts[about];
    if (about != host) {
        Pbf__Contact *c = r->contacts[r->n_contacts++] = NEW(Pbf__Contact, 1);
        pbf__contact__init(c);
        c->id = about + 1;
        c->silent_s = !rules_is_linked(w, host, about);
    }
    if (h->is_leader && other->is_overdue && !other->is_learner) {
        r->stalled_members[r->n_stalled_members++] = about + 1;
    }
    if ((h->is_leader || about == host) && !h->is_older) {
        Pbf__Synced *s = r->synced[r->n_synced++] = NEW(Pbf__Synced, 1);
        pbf__synced__init(s);
        s->id = about + 1;
        s->index =
            about == host && h->has_old_tail ? OLD_TAIL_INDEX : other->synced;
    }
}

static Pbf__Report *stop_report(const struct world *w, uint32_t host)
{
    const struct host *h = &w->hosts[host];
    uint32_t leader = rules_leader(w);
    bool follows = rules_is_linked(w, host, leader);
    Pbf__Report *r = NEW(Pbf__Report, 1);
    pbf__report__init(r);
    r->id = host + 1;
    r->leader = follows ? leader + 1 : 0;
    r->term = TERM;
    r->last_term = h->has_old_tail ? TERM - 1 : TERM;
    r->last_index = h->is_leader ? w->last_index : h->synced;
    r->voter_count = rules_count_voters(w);
    r->contacts = NEW(Pbf__Contact *, HOSTS_MAX);
    r->synced = NEW(Pbf__Synced *, HOSTS_MAX);
    r->stalled_members = NEW(uint64_t, HOSTS_MAX);
    EACH_HOST(i, w) {
        stop_report_member(w, host, i, r);
    }
    if (w->has_witness) {
        r->witness_id = r->has_witness_flag = true;
        r->witness_error = w->is_witness_missed ? "lost" : "";
        r->witness_age_ms = w->is_witness_checked ? 0 : waited_ms[w->wait] + 1;
    }
    return r;
}

static const Pbf__StopVerdict *stop_judge(const struct world *w, uint32_t asked)
{
    struct survey_member members[HOSTS_MAX];
    Pbf__StopCheck check = PBF__STOP_CHECK__INIT;
    arena_reset(&arena);
    EACH_HOST(i, w) {
        bool is_reachable = rules_is_linked(w, asked, i);
        members[i] = (struct survey_member){
            .id = i + 1,
            .name = "m",
            .peer_url = "",
            .is_learner = w->hosts[i].is_learner,
            .is_reachable = is_reachable,
            .report = is_reachable ? stop_report(w, i) : NULL,
        };
    }
    const struct survey_view view = {members, w->host_count,
                                     members[asked].report};
    check.probe_index = w->probe_index;
    check.waited_ms = waited_ms[w->wait];
    return findings_judge_stop(&view, findings_compute(&view, 0, &arena),
                               &check, &arena);
}

/* ---- the truth ---- */

static bool stop_is_safe(const struct world *w)
{
    EACH_HOST(stopped, w) {
        struct world rest = *w;
        bool has_leader = false;
        rest.hosts[stopped].is_down = true;
        EACH_HOST(i, w) {
            has_leader |= !w->hosts[i].is_hung && rules_can_commit(&rest, i);
        }
        if (!has_leader) {
            return false;
        }
    }
    return true;
}

/* Whether the voters without any fault have a vote to spare. */
static bool stop_must_pass(const struct world *w)
{
    uint32_t voters = rules_count_voters(w), votes = 0;
    bool counts_witness = w->has_witness && !w->is_witness_lost;
    EACH_HOST(i, w) {
        const struct host *h = &w->hosts[i];
        votes += !h->is_learner && !h->is_down && !h->is_hung && !h->cut;
        /* The witness votes only for members with an entry of this term. */
        counts_witness &= !h->has_old_tail;
    }
    return votes + counts_witness > members_quorum(voters + w->has_witness);
}

/* ---- steps ---- */

static bool stop_lacks_entry(const struct world *w, uint32_t host)
{
    return w->hosts[host].synced < w->last_index || w->hosts[host].has_old_tail;
}

static void stop_sync(struct world *w, uint32_t host)
{
    struct host *h = &w->hosts[host];
    if (rules_can_sync(w, rules_leader(w), host)) {
        h->synced = w->last_index;
        h->is_overdue = h->has_old_tail = false;
    }
}

static void stop_check_witness(struct world *w)
{
    w->is_witness_checked = w->has_witness && w->probe_index;
    w->is_witness_missed = w->is_witness_lost;
}

static void stop_wait(struct world *w)
{
    w->wait++;
    EACH_HOST(i, w) {
        w->hosts[i].is_overdue = stop_lacks_entry(w, i);
    }
}

/* The command begins each request with a linearizable read. */
static bool stop_may_ask(const struct world *w, uint32_t host)
{
    uint32_t leader = rules_leader(w);
    return rules_is_linked(w, host, leader) && !w->hosts[host].is_older &&
           !w->hosts[host].has_old_tail;
}

/* Between commands, all that can sync have the entry 1. */
static void stop_end_command(struct world *w)
{
    EACH_HOST(i, w) {
        stop_sync(w, i);
        w->hosts[i].synced = w->hosts[i].synced == w->last_index;
    }
    w->last_index = 1;
    w->probe_index = w->wait = w->is_witness_checked = w->was_safe = 0;
}

/* Returns whether the command has passed. */
static bool stop_ask(struct world *w, uint32_t host)
{
    if (w->probe_index == 0) {
        w->command_count++;
        w->was_safe = stop_is_safe(w);
    }
    const Pbf__StopVerdict *v = stop_judge(w, host);
    rules_check(!v->is_safe || w->was_safe,
                "ok-to-stop passes, but a stop would end all writes");
    rules_check(!v->is_pending || w->wait < WAIT_END, "ok-to-stop never ends");
    if (v->is_pending) {
        w->probe_index = (uint8_t)v->probe_index;
        w->last_index += w->last_index < w->probe_index;
    } else {
        stop_end_command(w);
    }
    return v->is_safe;
}

static void stop_check_progress(const struct world *from, uint32_t host)
{
    struct world w = *from;
    bool has_passed = false;
    EACH_HOST(i, &w) {
        stop_sync(&w, i);
    }
    if (w.hosts[host].cut || !stop_must_pass(&w)) {
        return;
    }
    for (has_passed = stop_ask(&w, host); w.probe_index;) {
        EACH_HOST(i, &w) {
            stop_sync(&w, i);
        }
        stop_check_witness(&w);
        stop_wait(&w);
        has_passed = stop_ask(&w, host);
    }
    rules_check(has_passed, "ok-to-stop fails although a stop is safe");
}

/* After the command has passed, the operator may stop any node. */
static void stop_expand_request(const struct world *w, uint32_t host)
{
    struct world asked = *w;
    rules_name("ok-to-stop asks host %u", host, 0);
    bool has_passed = stop_ask(&asked, host);
    rules_add(&asked);
    for (uint32_t i = 0; has_passed && i < w->host_count; i++) {
        STEP("ok-to-stop passes on host %u, and host %u is stopped", host, i,
             next = asked, next.hosts[i].is_down = true);
    }
}

static void stop_expand_host(const struct world *w, uint32_t i)
{
    uint32_t leader = rules_leader(w);
    if (stop_may_ask(w, i)) {
        if (w->probe_index == 0) {
            stop_check_progress(w, i);
        }
        stop_expand_request(w, i);
    }
    if (!w->hosts[i].is_learner) {
        STEP("host %u syncs its log", i, 0, stop_sync(&next, i));
    }
    if (w->hosts[leader].is_down && rules_can_commit(w, i) &&
        !w->hosts[i].is_hung && !stop_lacks_entry(w, i)) {
        STEP("host %u is elected", i, 0, next.hosts[leader].is_leader = false,
             next.hosts[i].is_leader = true);
    }
    if (w->fault_count < FAULTS_MAX && w->command_count == 0) {
        STEP("host %u runs an older version", i, 0, next.fault_count++,
             next.hosts[i].is_older = true);
        STEP("host %u lags", i, 0, next.fault_count++,
             next.hosts[i].synced = i == leader);
        STEP("host %u has entries of an older term", i, 0, next.fault_count++,
             next.hosts[i].has_old_tail = i != leader);
    }
}

void model_begin(const struct world *w)
{
    struct world first = *w;
    stop_end_command(&first);
    rules_add(&first);
}

void model_expand(const struct world *w)
{
    if (w->probe_index == 0 && w->command_count == COMMANDS_MAX) {
        return;
    }
    EACH_HOST(i, w) {
        stop_expand_host(w, i);
    }
    STEP("the members check the witness", 0, 0, stop_check_witness(&next));
    if (w->probe_index && w->wait < WAIT_END) {
        STEP("time passes", 0, 0, stop_wait(&next));
    }
    /* A command that may pass leads to no other state by an earlier fault. */
    if (!w->was_safe) {
        rules_add_faults(w,
                         FAULT_DOWN | FAULT_HUNG | FAULT_CUT | FAULT_WITNESS);
    }
}
