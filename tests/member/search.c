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
    /* With more hosts, a round of requests is one step, or the states would not
       fit in memory. */
    INTERLEAVED_HOSTS_MAX = 3,
};

struct layout layout;

static struct visited visited;
static uint64_t state_count;

/* ---- steps ---- */

static struct step {
    const char *text;
    uint32_t a, b; /* hosts, or a set of hosts */
} path[DEPTH_MAX];
static uint32_t depth;

/* The successors of the states on the path. All those of one state are computed
 * before any is looked up, so that their cache misses overlap. */
static struct successor {
    struct world world;
    struct step step;
    uint64_t hash;
} pending[PENDING_MAX];
static uint32_t pending_count;

void model_fail(const char *text, uint32_t host)
{
    printf("FAILED with %d voters, %d standbys%s:\n", layout.voter_count,
           layout.host_count - layout.voter_count,
           layout.has_witness ? " and a witness" : "");
    for (uint32_t i = 0; i < depth; i++) {
        printf("  %s %" PRIx32 " %" PRIx32 "\n", path[i].text, path[i].a,
               path[i].b);
    }
    if (host < HOSTS_MAX) {
        printf("host %" PRIu32 " %s\n", host, text);
    } else {
        printf("the cluster %s\n", text);
    }
    exit(1);
}

/* Adds the result of the last step on the path. */
static void search_push(struct world *w)
{
    if (depth == DEPTH_MAX || pending_count == PENDING_MAX) {
        model_fail("has a longer run than the search can follow", HOSTS_MAX);
    }
    checks_note_state(w);
    struct successor *s = &pending[pending_count++];
    s->world = *w;
    s->step = path[depth - 1];
    s->hash = model_hash(w);
    visited_prefetch(&visited, s->hash);
}

/* Runs `change` on a copy of *w, named `next`, which becomes a successor. */
#define STEP(text, a, b, change)                   \
    do {                                           \
        struct world next = *w;                    \
        path[depth++] = (struct step){text, a, b}; \
        change;                                    \
        if (memcmp(&next, w, sizeof next) != 0) {  \
            search_push(&next);                    \
        }                                          \
        depth--;                                   \
    } while (0)

static void search_crash(struct world *w, uint32_t hosts)
{
    w->faults_left--;
    EACH_NUMBER(i) {
        if (hosts & BIT(i)) {
            model_stop(w, i);
        }
    }
}

static void search_cut(struct world *w, uint32_t these, uint32_t those)
{
    w->faults_left--;
    EACH_NUMBER(i) {
        w->cut[i] |= these & BIT(i) ? those : those & BIT(i) ? these : 0;
    }
    model_elect(w);
}

static void search_repair_links(struct world *w)
{
    memset(w->cut, 0, sizeof w->cut);
    model_elect(w);
}

static void search_lose_disk(struct world *w, uint32_t host)
{
    w->faults_left--;
    model_wipe(w, host);
}

static void search_damage(struct world *w, uint32_t host)
{
    w->faults_left--;
    w->hosts[host].data.store = STORE_DAMAGED;
    model_elect(w);
    memset(w->seen[host], 0, sizeof w->seen[host]);
}

/* Any set of voters may crash at once, and the sites may be separated. */
static void search_faults(const struct world *w)
{
    uint32_t all = BIT(layout.host_count) - 1;
    uint32_t main_site = BIT(layout.voter_count) - 1;
    for (uint32_t hosts = 1; hosts <= main_site; hosts++) {
        STEP("crash", hosts, 0, search_crash(&next, hosts));
    }
    STEP("cut", main_site, all & ~main_site,
         search_cut(&next, main_site, all & ~main_site));
    EACH_NUMBER(i) {
        STEP("crash", BIT(i), 0, search_crash(&next, BIT(i)));
        STEP("lose the disk", i, 0, search_lose_disk(&next, i));
        if (w->hosts[i].data.exists) {
            STEP("damage the store", i, 0, search_damage(&next, i));
        }
        STEP("cut", BIT(i), all & ~BIT(i),
             search_cut(&next, BIT(i), all & ~BIT(i)));
        for (uint32_t k = 0; k < i; k++) {
            STEP("cut", BIT(i), BIT(k), search_cut(&next, BIT(i), BIT(k)));
        }
    }
}

/* The number of different steps that a running command can take. */
static uint32_t search_count_asks(enum member_request_kind kind)
{
    return kind == MEMBER_RECOVER && layout.host_count <= INTERLEAVED_HOSTS_MAX
               ? layout.host_count
               : 1;
}

/* cofre-leave needs no reports, so it only decides. */
static void search_ask(struct world *w, uint32_t host, uint32_t other)
{
    if (w->hosts[host].request == MEMBER_LEAVE) {
        model_ask(w, host, host, false);
    } else if (layout.host_count <= INTERLEAVED_HOSTS_MAX) {
        model_ask(w, host, other, false);
    } else {
        EACH_NUMBER(i) {
            if (w->hosts[host].request) {
                model_ask(w, host, i, false);
            }
        }
    }
}

/* A command begins with its first step that changes anything. Until then, no
 * host could notice it, so an earlier beginning would add no behavior. */
static void search_begin(struct world *w, uint32_t host,
                         enum member_request_kind kind, uint8_t lost,
                         uint32_t other)
{
    const struct world before = *w;
    model_begin_request(w, host, kind, lost);
    search_ask(w, host, other);
    struct world effect = *w;
    effect.hosts[host].request = effect.hosts[host].declared_lost = 0;
    if (memcmp(&effect, &before, sizeof effect) == 0) {
        *w = before;
    } else {
        w->commands_left--;
    }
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
static void search_commands(const struct world *w, uint32_t host)
{
    static const char *const with_lost[HOSTS_MAX] = {
        "cofre-recover --yes --lost 0, ask",
        "cofre-recover --yes --lost 1, ask",
        "cofre-recover --yes --lost 2, ask",
        "cofre-recover --yes --lost 3, ask",
        "cofre-recover --yes --lost 4, ask"};
    STEP("cofre-leave", host, 0, search_begin(&next, host, MEMBER_LEAVE, 0, 0));
    for (uint32_t other = 0; other < search_count_asks(MEMBER_RECOVER);
         other++) {
        STEP("cofre-recover --yes, ask", host, other,
             search_begin(&next, host, MEMBER_RECOVER, 0, other));
        EACH_NUMBER(i) {
            if (i != host && search_is_survivor(w, i)) {
                STEP(with_lost[i], host, other,
                     search_begin(&next, host, MEMBER_RECOVER, (uint8_t)BIT(i),
                                  other));
            }
        }
    }
}

static void search_host(const struct world *w, uint32_t host)
{
    const struct host *h = &w->hosts[host];
    if (!h->runs) {
        STEP("start", host, 0, model_start(&next, host));
        return;
    }
    if (!h->data.exists) {
        return;
    }
    STEP("catch up", host, 0, model_catch_up(&next, host));
    if (h->request) {
        STEP("give up the command", host, 0, model_end_request(&next, host));
        for (uint32_t i = 0; i < search_count_asks(h->request); i++) {
            STEP("ask", host, i, search_ask(&next, host, i));
        }
        return;
    }
    STEP("look", host, 0, model_look(&next, host));
    if (w->commands_left) {
        search_commands(w, host);
    }
}

static void search_expand(const struct world *w)
{
    EACH_NUMBER(i) {
        search_host(w, i);
    }
    STEP("repair the links", 0, 0, search_repair_links(&next));
    if (w->faults_left) {
        search_faults(w);
    }
}

/* With more faults and commands left, a state has all the runs that it has with
 * fewer. */
static uint64_t search_rank(const struct world *w)
{
    uint64_t budgets =
        (BIT(w->faults_left) - 1) << COMMANDS_MAX | (BIT(w->commands_left) - 1);
    return budgets << CHECKS_RANK_BITS | checks_rank(&w->record);
}

static void search_visit(const struct world *w)
{
    uint32_t first = pending_count;
    state_count++;
    checks_remedy(w);
    empty_check_hosts(w);
    search_expand(w);
    for (uint32_t i = first; i < pending_count; i++) {
        if (visited_add(&visited, pending[i].hash,
                        search_rank(&pending[i].world))) {
            path[depth++] = pending[i].step;
            search_visit(&pending[i].world);
            depth--;
        }
    }
    pending_count = first;
}

/* At first, any of the hosts may lack the last entry. */
static uint64_t search_layout(uint32_t faults, uint32_t commands)
{
    uint8_t all = (uint8_t)(BIT(layout.host_count) - 1);
    uint8_t voters = (uint8_t)(BIT(layout.voter_count) - 1);
    visited_clear(&visited);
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
        path[0] = (struct step){"behind", behind, 0};
        depth = 1;
        if (visited_add(&visited, model_hash(&w), search_rank(&w))) {
            search_visit(&w);
        }
    }
    return state_count;
}

int main(int argc, char **argv)
{
    uint32_t hosts_max = argc > 3 ? (uint32_t)atoi(argv[1]) : 0;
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
    return 0;
}
