/*
 * Visits every state that up to two faults and two commands can reach.
 *   member_model HOSTS FAULTS COMMANDS [BUG]
 * It searches all layouts with up to HOSTS hosts. BUG is one of base/bug.h.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bug.h"
#include "model.h"

enum {
    FAULTS_MAX = 2,
    COMMANDS_MAX = HISTORIES_MAX - 2,
    DEPTH_MAX = 4096,
    PENDING_MAX = 16 * DEPTH_MAX,
    OUTCOME_SLOTS = 1 << 21,
};

struct layout layout;

static struct step path[DEPTH_MAX];
static uint32_t depth;

void model_fail(const char *text, uint32_t host)
{
    printf("FAILED with %d voters, %d standbys%s:\n", layout.voter_count,
           layout.host_count - layout.voter_count,
           layout.has_witness ? " and a witness" : "");
    for (const struct step *s = path; s < path + depth; s++) {
        steps_print(s);
    }
    if (host < HOSTS_MAX) {
        printf("host %" PRIu32 " %s\n", host, text);
    } else {
        printf("the cluster %s\n", text);
    }
    exit(1);
}

/* ---- successors ---- */

/* The states without an observer, and those with one. */
static struct visited visited;
static struct graph graph;
static uint64_t state_count;

/* The successors of the states on the path. All those of one state are computed
 * before any is looked up, so that their cache misses overlap. */
static struct successor {
    struct world world;
    struct step step;
    uint32_t observer;
    uint64_t hash; /* without the observer's results */
} pending[PENDING_MAX];
static uint32_t pending_count;

static void search_extend_path(struct step s)
{
    if (depth == DEPTH_MAX || pending_count == PENDING_MAX) {
        model_fail("has a longer run than the search can follow", HOSTS_MAX);
    }
    path[depth++] = s;
}

/* An observer is a host whose cofre-recover has results, but does not claim.
 * Most states differ only in these results. HOSTS_MAX: there is none, or the
 * search does not distinguish it yet. */
static uint32_t search_find_observer(const struct world *w)
{
    static const struct sighting none[HOSTS_MAX];
    if (w->commands_left || !steps_has_rounds()) {
        return HOSTS_MAX;
    }
    EACH_NUMBER(i) {
        if (w->hosts[i].request == MEMBER_RECOVER && !w->hosts[i].claims &&
            memcmp(w->seen[i], none, sizeof none) != 0) {
            return i;
        }
    }
    return HOSTS_MAX;
}

/* With more faults and commands left, a state has all the runs that it has with
 * fewer. */
static uint64_t search_rank(const struct world *w)
{
    uint64_t budgets =
        (BIT(w->faults_left) - 1) << COMMANDS_MAX | (BIT(w->commands_left) - 1);
    return budgets << CHECKS_RANK_BITS | checks_rank(&w->record);
}

static void search_try(const struct world *w, enum step_kind kind, uint32_t a,
                       uint32_t b, uint32_t lost)
{
    const struct step step = {kind, a, b, lost};
    search_extend_path(step);
    struct successor *s = &pending[pending_count];
    s->world = *w;
    steps_apply(&s->world, step);
    depth--;
    if (memcmp(&s->world, w, sizeof *w) == 0) {
        return;
    }
    checks_note_state(&s->world);
    s->step = step;
    s->observer = search_find_observer(&s->world);
    s->hash = model_hash(&s->world, s->observer);
    if (s->observer < HOSTS_MAX) {
        const uint64_t rest[] = {s->observer, search_rank(&s->world)};
        s->hash = visited_hash(s->hash, rest, sizeof rest);
    }
    visited_prefetch(s->observer < HOSTS_MAX ? &graph.numbers : &visited,
                     s->hash);
    pending_count++;
}

/* Any set of voters may crash at once, and the sites may be separated. */
static void search_try_faults(const struct world *w)
{
    uint32_t all = BIT(layout.host_count) - 1;
    uint32_t main_site = BIT(layout.voter_count) - 1;
    for (uint32_t hosts = 1; hosts <= main_site; hosts++) {
        search_try(w, STEP_CRASH, hosts, 0, 0);
    }
    search_try(w, STEP_CUT, main_site, all & ~main_site, 0);
    EACH_NUMBER(i) {
        if (i >= layout.voter_count) {
            search_try(w, STEP_CRASH, BIT(i), 0, 0);
        }
        search_try(w, STEP_LOSE_DISK, i, 0, 0);
        if (w->hosts[i].data.exists) {
            search_try(w, STEP_DAMAGE, i, 0, 0);
        }
        search_try(w, STEP_CUT, BIT(i), all & ~BIT(i), 0);
        for (uint32_t k = 0; k < i; k++) {
            search_try(w, STEP_CUT, BIT(i), BIT(k), 0);
        }
    }
}

/* The number of different steps that a running cofre-recover can take. */
static uint32_t search_count_asks(void)
{
    return steps_has_rounds() ? 1 : layout.host_count;
}

/* Whether the host has begun a recovery of which a trace remains. For other
 * hosts, --lost has no effect. */
static bool search_is_survivor(const struct world *w, uint32_t host)
{
    bool has_pledge = false;
    EACH_NUMBER(i) {
        has_pledge |= w->hosts[i].data.survivor == host + 1;
    }
    return has_pledge || w->hosts[host].claims || w->record.agreed[host];
}

/* Any command may be run on any host at any time. */
static void search_try_commands(const struct world *w, uint32_t host)
{
    search_try(w, STEP_LEAVE, host, 0, 0);
    for (uint32_t other = 0; other < search_count_asks(); other++) {
        search_try(w, STEP_RECOVER, host, other, 0);
        EACH_NUMBER(i) {
            if (i != host && search_is_survivor(w, i)) {
                search_try(w, STEP_RECOVER, host, other, BIT(i));
            }
        }
    }
}

/* The requests of each cofre-recover, except that on `skipped`. */
static void search_try_asks(const struct world *w, uint32_t skipped)
{
    EACH_NUMBER(i) {
        if (i != skipped && w->hosts[i].request == MEMBER_RECOVER) {
            for (uint32_t other = 0; other < search_count_asks(); other++) {
                search_try(w, STEP_ASK, i, other, 0);
            }
        }
    }
}

/* All other steps. With no command left, none reads an observer's results. */
static void search_try_events(const struct world *w)
{
    bool has_cut = false;
    EACH_NUMBER(i) {
        const struct host *h = &w->hosts[i];
        has_cut |= w->cut[i];
        if (!h->runs) {
            search_try(w, STEP_START, i, 0, 0);
        } else if (h->data.exists) {
            search_try(w, STEP_CATCH_UP, i, 0, 0);
            search_try(w, h->request ? STEP_GIVE_UP : STEP_LOOK, i, 0, 0);
            if (h->request == MEMBER_LEAVE) {
                search_try(w, STEP_ASK, i, 0, 0);
            } else if (!h->request && w->commands_left) {
                search_try_commands(w, i);
            }
        }
    }
    if (has_cut) {
        search_try(w, STEP_REPAIR_LINKS, 0, 0, 0);
    }
    if (w->faults_left) {
        search_try_faults(w);
    }
}

/* ---- states with an observer ---- */

/*
 * The states that differ only in the observer's results share a node of the
 * graph. An event keeps these results or discards them, but never reads them,
 * so the events are tried only for the first state of a node. Those that keep
 * the results become its edges.
 */

static void search_visit_pending(uint32_t first);

static void search_expand_node(const struct world *w, uint32_t observer,
                               uint32_t node)
{
    uint32_t first = pending_count, kept = first;
    empty_check_hosts(w);
    search_try_events(w);
    graph.nodes[node].context = model_hash_context(w, observer);
    for (uint32_t i = first; i < pending_count; i++) {
        const struct successor *s = &pending[i];
        if (s->observer == observer) {
            graph_add_edge(&graph, node, s->step, graph_find(&graph, s->hash));
        } else {
            pending[kept++] = *s;
        }
    }
    pending_count = kept;
}

/* The hash of the observer's first actions in a round, and of the results that
 * it has after them. It determines the rest of the round. Until then, the round
 * has involved no other host, so it depends only on the node's context. */
static uint64_t search_find_outcome(struct world w, uint32_t observer)
{
    EACH_NUMBER(i) {
        uint64_t actions = model_ask(&w, observer, i, false);
        if (actions) {
            return visited_hash(actions + i, w.seen[observer], sizeof *w.seen);
        }
    }
    return 1;
}

/* Whether no other state of the node has had a round with the same outcome. */
static bool search_is_round_new(const struct world *w, uint32_t observer,
                                uint32_t node, uint64_t results)
{
    static struct {
        uint64_t hash, outcome;
    } * cache;
    if (cache == NULL) {
        cache = visited_map(OUTCOME_SLOTS * sizeof *cache);
    }
    const uint64_t key[] = {graph.nodes[node].context, results};
    uint64_t hash = visited_hash(0, key, sizeof key);
    size_t at = hash / 2 % OUTCOME_SLOTS;
    if (cache[at].hash != hash) {
        search_extend_path((struct step){STEP_ASK, observer});
        cache[at].hash = hash;
        cache[at].outcome = search_find_outcome(*w, observer);
        depth--;
    }
    return graph_mark(&graph, node, cache[at].outcome);
}

/* `results` is the hash of the observer's. */
static void search_visit_node(const struct world *w, uint32_t observer,
                              uint32_t node, uint64_t results)
{
    uint32_t first = pending_count;
    state_count++;
    if (graph.nodes[node].context == 0) {
        search_expand_node(w, observer, node);
    }
    bool is_new = search_is_round_new(w, observer, node, results);
    search_try_asks(w, is_new ? HOSTS_MAX : observer);
    for (uint32_t i = 0; i < graph.nodes[node].edge_count; i++) {
        const struct edge e = graph.edges[graph.nodes[node].first_edge + i];
        if (graph_mark(&graph, e.node, results)) {
            struct world next = *w;
            search_extend_path(e.step);
            steps_apply(&next, e.step);
            checks_note_state(&next);
            search_visit_node(&next, observer, e.node, results);
            depth--;
        }
    }
    search_visit_pending(first);
}

/* ---- the search ---- */

static void search_visit(const struct world *w)
{
    uint32_t first = pending_count;
    state_count++;
    checks_remedy(w);
    empty_check_hosts(w);
    search_try_asks(w, HOSTS_MAX);
    search_try_events(w);
    search_visit_pending(first);
}

/* Visits the successors from `first` on that are new, and removes them all. */
static void search_visit_pending(uint32_t first)
{
    for (uint32_t i = first; i < pending_count; i++) {
        const struct successor *s = &pending[i];
        const struct world *w = &s->world;
        search_extend_path(s->step);
        if (s->observer < HOSTS_MAX) {
            uint32_t node = graph_find(&graph, s->hash);
            uint64_t results =
                visited_hash(0, w->seen[s->observer], sizeof *w->seen);
            if (graph_mark(&graph, node, results)) {
                search_visit_node(w, s->observer, node, results);
            }
        } else if (visited_add(&visited, s->hash, search_rank(w))) {
            search_visit(w);
        }
        depth--;
    }
    pending_count = first;
}

/* At first, any of the hosts may lack the last entry. */
static uint64_t search_layout(uint32_t faults, uint32_t commands)
{
    uint8_t all = (uint8_t)(BIT(layout.host_count) - 1);
    uint8_t voters = (uint8_t)(BIT(layout.voter_count) - 1);
    visited_clear(&visited);
    graph_clear(&graph);
    checks_begin_layout();
    state_count = 0;
    for (uint32_t behind = 0; behind < all; behind++) {
        struct world w = {
            .histories = {{.voters = voters, .standbys = all & ~voters}},
            .history_count = 1,
            .faults_left = (uint8_t)faults,
            .commands_left = (uint8_t)commands,
        };
        /* A standby receives entries only from a voter that has them. */
        if ((behind & voters) == voters) {
            continue;
        }
        EACH_NUMBER(i) {
            w.hosts[i] = (struct host){
                .runs = true,
                .data = {.exists = true, .length = behind & BIT(i) ? 1 : 2}};
        }
        model_elect(&w);
        path[0] = (struct step){STEP_BEHIND, behind};
        depth = 1;
        if (visited_add(&visited, model_hash(&w, HOSTS_MAX), search_rank(&w))) {
            search_visit(&w);
        }
    }
    return state_count;
}

int main(int argc, char **argv)
{
    /* HOSTS may be a single layout: VOTERS+STANDBYS, and "w" for a witness. */
    uint32_t first = 0, standbys = 0;
    char suffix = 0;
    bool is_single = argc > 3 && sscanf(argv[1], "%" SCNu32 "+%" SCNu32 "%c",
                                        &first, &standbys, &suffix) > 1;
    uint32_t hosts_max = first + standbys;
    uint32_t faults = argc > 3 ? (uint32_t)atoi(argv[2]) : 0;
    uint32_t commands = argc > 3 ? (uint32_t)atoi(argv[3]) : 0;
    uint64_t total = 0;
    if (hosts_max < 1 || hosts_max > HOSTS_MAX || faults > FAULTS_MAX ||
        commands > COMMANDS_MAX || argc > 5 ||
        (argc == 5 && !bug_set(argv[4]))) {
        fputs("usage: member_model HOSTS FAULTS COMMANDS [BUG]\n", stderr);
        return 2;
    }
    for (uint32_t hosts = 1; hosts <= hosts_max; hosts++) {
        for (uint32_t voters = 1; voters <= hosts; voters++) {
            for (uint32_t witness = 0; witness <= (voters % 2 == 0);
                 witness++) {
                if (is_single && (hosts != hosts_max || voters != first ||
                                  witness != (suffix == 'w'))) {
                    continue;
                }
                layout = (struct layout){(uint8_t)hosts, (uint8_t)voters,
                                         (uint8_t)witness};
                uint64_t count = search_layout(faults, commands);
                printf("%" PRIu32 " voters, %" PRIu32 " standbys%s: %" PRIu64
                       " states\n",
                       voters, hosts - voters, witness ? ", a witness" : "",
                       count);
                fflush(stdout);
                total += count;
            }
        }
    }
    printf("%" PRIu64 " states in all\n", total);
    return total ? 0 : 2;
}
