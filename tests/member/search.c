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
    /* With more hosts, a round of requests is one step, or the states would not
       fit in memory. */
    INTERLEAVED_HOSTS_MAX = 3,
};

struct layout layout;

static struct visited visited;

/* ---- steps ---- */

static struct step {
    const char *text;
    uint32_t a, b; /* hosts, or a set of hosts */
} path[DEPTH_MAX];
static uint32_t depth;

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

static void search_visit(struct world *w);

/* Runs `change` on a copy of *w, named `next`, and searches on from there. */
#define STEP(text, a, b, change)                   \
    do {                                           \
        struct world next = *w;                    \
        path[depth++] = (struct step){text, a, b}; \
        change;                                    \
        if (memcmp(&next, w, sizeof next) != 0) {  \
            search_visit(&next);                   \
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
}

static void search_lose_disk(struct world *w, uint32_t host)
{
    w->faults_left--;
    w->hosts[host] = (struct host){0};
}

static void search_damage(struct world *w, uint32_t host)
{
    w->faults_left--;
    w->hosts[host].data.store = STORE_DAMAGED;
    memset(w->hosts[host].seen, 0, sizeof w->hosts[host].seen);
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

static void search_command(struct world *w, uint32_t host,
                           enum member_request_kind kind, uint8_t lost)
{
    w->commands_left--;
    model_begin_request(w, host, kind, lost);
}

/* Any command may be run on any host at any time. */
static void search_commands(const struct world *w, uint32_t host)
{
    STEP("cofre-leave", host, 0, search_command(&next, host, MEMBER_LEAVE, 0));
    STEP("cofre-recover --yes", host, 0,
         search_command(&next, host, MEMBER_RECOVER, 0));
    EACH_NUMBER(i) {
        /* For other hosts, the option has no effect. */
        if (i != host && (w->hosts[i].claims || w->hosts[i].agreed)) {
            STEP("cofre-recover --yes --lost", host, i,
                 search_command(&next, host, MEMBER_RECOVER, (uint8_t)BIT(i)));
        }
    }
}

static void search_ask_all(struct world *w, uint32_t host)
{
    EACH_NUMBER(i) {
        if (w->hosts[host].request) {
            model_ask(w, host, i, false);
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
    if (h->request == MEMBER_NO_REQUEST) {
        STEP("look", host, 0, model_look(&next, host));
    } else {
        STEP("give up the command", host, 0, model_end_request(&next, host));
    }
    if (h->request == MEMBER_LEAVE) {
        STEP("decide", host, 0, model_ask(&next, host, host, false));
    } else if (h->request && layout.host_count > INTERLEAVED_HOSTS_MAX) {
        STEP("ask all", host, 0, search_ask_all(&next, host));
    } else if (h->request) {
        EACH_NUMBER(i) {
            STEP("ask", host, i, model_ask(&next, host, i, false));
        }
    }
    if (w->commands_left) {
        search_commands(w, host);
    }
}

static void search_visit(struct world *w)
{
    checks_note_state(w);
    if (!visited_add(&visited, w, sizeof *w)) {
        return;
    }
    if (depth + 1 >= DEPTH_MAX) {
        model_fail("has a longer run than the search can follow", HOSTS_MAX);
    }
    checks_remedy(w);
    empty_check_hosts(w);
    EACH_NUMBER(i) {
        search_host(w, i);
    }
    STEP("repair the links", 0, 0, memset(next.cut, 0, sizeof next.cut));
    if (w->faults_left) {
        search_faults(w);
    }
}

/* At first, any of the hosts may lack the last entry. */
static uint64_t search_layout(uint32_t faults, uint32_t commands)
{
    uint8_t all = (uint8_t)(BIT(layout.host_count) - 1);
    uint8_t voters = (uint8_t)(BIT(layout.voter_count) - 1);
    free(visited.slots);
    memset(&visited, 0, sizeof visited);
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
        path[0] = (struct step){"behind", behind, 0};
        depth = 1;
        search_visit(&w);
    }
    return visited.count;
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
