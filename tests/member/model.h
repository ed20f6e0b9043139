/*
 * A small model of hosts, disks and links around the real member_decide().
 * search.c visits every reachable state; README.md describes what it checks.
 */
#ifndef MEMBER_MODEL_H
#define MEMBER_MODEL_H

#include "member/member.h"

enum {
    HOSTS_MAX = 5,
    /* The first, one for each command, and one for the final remedy. */
    HISTORIES_MAX = 4,
    LATE_MS = 60000, /* longer than every timeout */
    /* A command does not remember the length of a log that has a leader,
     * because no decision depends on it. views.c checks that. */
    ANY_LENGTH = UINT8_MAX,
    NOBODY = 0, /* Host i is the member i + 1. */
};

#define BIT(host) (1u << (host))
#define EACH_NUMBER(i) for (uint32_t i = 0; i < layout.host_count; i++)

/* The voters come first, and then the standbys. */
struct layout {
    uint8_t host_count, voter_count, has_witness;
};
extern struct layout layout;

enum { STORE_INTACT, STORE_DAMAGED, STORE_ASIDE };

/* What a host reports. All structs of the state consist of bytes, so that they
 * have no padding, and can be hashed. */
struct data {
    uint8_t exists;
    uint8_t history;
    uint8_t branch; /* the history whose entries its log ends with */
    uint8_t length; /* of the log */
    uint8_t survivor;
    uint8_t store;
};

struct sighting {
    uint8_t contact; /* enum member_contact */
    uint8_t has_leader;
    struct data data;
};

struct host {
    uint8_t runs;
    struct data data;
    uint8_t recovers, removal, rejected_history;
    /* The command that is running. */
    uint8_t request, claims;
    uint8_t declared_lost; /* the set of hosts in --lost */
};

struct history_state {
    uint8_t voters, standbys, removed; /* sets of hosts */
    /* The history and the log that the survivor had. */
    uint8_t parent, parent_branch, parent_length;
};

/* What the checks remember of a run. No host acts on it. */
struct record {
    /* The hosts that have stopped or changed since they last responded to a
     * host's claim, and those that took part in its recovery. */
    uint8_t missed[HOSTS_MAX], agreed[HOSTS_MAX];
    /* The hosts that follow a recovery, and have neither its entries nor had a
     * report or a claim since. */
    uint8_t unmet;
    uint8_t declared_lost; /* those that a claim with --lost has overruled */
};

struct world {
    struct host hosts[HOSTS_MAX];
    struct history_state histories[HISTORIES_MAX];
    uint8_t history_count;
    uint8_t cut[HOSTS_MAX]; /* the hosts that each cannot reach */
    uint8_t is_witness_revoked;
    /* model_elect() derives these from the fields above: the hosts with which
     * each replicates, including itself, and its leader (HOSTS_MAX: none). */
    uint8_t peers[HOSTS_MAX], leaders[HOSTS_MAX];
    struct record record;
    uint8_t faults_left, commands_left;
    /* The results that each host's command has. Zeroed without a command. */
    struct sighting seen[HOSTS_MAX][HOSTS_MAX];
};

/* visited.c */
/* A set of states. Each is a hash and a set of bits, its rank. A state covers
 * those with the same hash whose rank is a subset of its own. */
struct visited {
    struct visited_slot *slots;
    uint64_t capacity, count;
};
/* The result is odd, so never 0. `seed` is 0, or the hash of the preceding
 * parts. */
uint64_t visited_hash(uint64_t seed, const void *state, size_t size);
/* Adds the state and returns true, unless one in the set covers it. */
bool visited_add(struct visited *v, uint64_t hash, uint64_t rank);
/* Begins to load the memory that visited_add() will need. */
void visited_prefetch(const struct visited *v, uint64_t hash);
void visited_clear(struct visited *v);
/* Zeroed memory for a large table. */
void *visited_map(size_t size);

enum step_kind {
    STEP_BEHIND,
    STEP_CRASH,
    STEP_CUT,
    STEP_LOSE_DISK,
    STEP_DAMAGE,
    STEP_REPAIR_LINKS,
    STEP_START,
    STEP_CATCH_UP,
    STEP_LOOK,
    STEP_LEAVE,
    STEP_RECOVER,
    STEP_ASK,
    STEP_GIVE_UP,
};
struct step {
    uint8_t kind;
    uint8_t a, b; /* hosts, or sets of hosts */
    uint8_t lost; /* the set of hosts in --lost */
};
/* A set of states that are split into two parts. The first is a node, which
 * stores its steps to other nodes. The second is a mark on that node. */
struct graph {
    struct node {
        uint64_t context; /* for the caller; 0 at first */
        uint32_t first_edge, edge_count;
    } * nodes;
    struct edge {
        struct step step;
        uint32_t node;
    } * edges;
    uint32_t node_count, edge_count;
    struct visited numbers, marks;
};
/* The number of the node with this hash. It is added if it is new. */
uint32_t graph_find(struct graph *g, uint64_t hash);
/* The edges of one node must be added in a row. */
void graph_add_edge(struct graph *g, uint32_t from, struct step step,
                    uint32_t to);
/* Returns whether the node did not have the mark yet. */
bool graph_mark(struct graph *g, uint32_t node, uint64_t mark);
void graph_clear(struct graph *g);

/* views.c: the calls of the real code. */
/* Everything that a host's view is built from. */
struct knowledge {
    struct sighting seen[HOSTS_MAX]; /* seen[host] is its own report */
    struct sighting claim;           /* one that is arriving; zeroed: none */
    struct history_state histories[HISTORIES_MAX];
    struct layout layout;
    uint8_t host;
    uint8_t peers; /* the set of hosts to which Raft is connected */
    uint8_t survivor, rejected_history, removal, is_store_denied;
    uint8_t request, declared_lost, is_late;
    uint8_t claimant, claim_lost;
};
/* A struct member_decision in the terms of the model. */
struct choice {
    uint8_t action, id;
    uint8_t source; /* the host whose report is the evidence; HOSTS_MAX: none */
    uint8_t history;      /* the one to follow or to reject */
    uint8_t advised_lost; /* the hosts that a refusal names for --lost */
};
struct choice model_choose(const struct knowledge *k);
/* Whether the view shows the other host as a separate cluster. */
bool model_sees_conflict(const struct knowledge *k, uint32_t other);
/* The memory for the lists of a report. */
struct member_list {
    struct member list[HOSTS_MAX];
    uint64_t removed[HOSTS_MAX];
};
/* The member that runs on a host, as a voter. */
struct member model_member(uint32_t host);
/* *r must be zeroed, or a result of an earlier call. It borrows from *all. */
void model_make_report(const struct history_state *histories, uint32_t host,
                       const struct sighting *s, struct member_list *all,
                       struct formation_report *r);

/* hosts.c: the steps of the hosts. */
/* What `from` learns by asking `host` now. */
struct sighting model_sight(const struct world *w, uint32_t from,
                            uint32_t host);
bool model_is_linked(const struct world *w, uint32_t a, uint32_t b);
bool model_has_leader(const struct world *w, uint32_t host);
/* Must follow every change of the links, the logs or the running hosts. */
void model_elect(struct world *w);
/* The hash of the state without the record, the budgets, and the results that
 * the host `skipped` has (HOSTS_MAX: none). */
uint64_t model_hash(const struct world *w, uint32_t skipped);
/* The hash of what the host would know if it asked all others now. */
uint64_t model_hash_context(const struct world *w, uint32_t host);
/* Stops the host, and deletes its data. */
void model_wipe(struct world *w, uint32_t host);
void model_stop(struct world *w, uint32_t host);
void model_start(struct world *w, uint32_t host);
void model_begin_request(struct world *w, uint32_t host,
                         enum member_request_kind kind, uint8_t declared_lost);
void model_end_request(struct world *w, uint32_t host);
/* A host with a request asks another one, and decides. `is_late`: the request
 * has waited long enough to be refused. Returns the hash of its actions, or 0
 * if it only waits. */
uint64_t model_ask(struct world *w, uint32_t host, uint32_t other,
                   bool is_late);
/* A host without a request asks all others, and decides. */
void model_look(struct world *w, uint32_t host);
/* Whether a member with an intact store is linked to the host. */
bool model_has_source(const struct world *w, uint32_t host);
/* The leader sends its log to the host, and a source its store. */
void model_catch_up(struct world *w, uint32_t host);
/* Whether the host reports the other one as a separate cluster. */
bool model_reports_conflict(struct world *w, uint32_t host, uint32_t other);
extern uint8_t model_advised_lost; /* by the last refusal */

/* steps.c */
void steps_apply(struct world *w, struct step s);
void steps_print(const struct step *s);
/* Whether a host asks all others in one step. */
bool steps_has_rounds(void);

/* checks.c */
void checks_action(struct world *w, uint32_t host, const struct choice *d);
void checks_note_state(struct world *w); /* after each step */
/* A rank for visited_add(), below bit CHECKS_RANK_BITS. With more of these
 * bits, a run fails every check that it fails with fewer. */
enum { CHECKS_RANK_BITS = (2 * HOSTS_MAX + 2) * HOSTS_MAX };
uint64_t checks_rank(const struct record *r);
void checks_remedy(const struct world *w);
void checks_begin_layout(void);

/* empty.c: checks what the running hosts without data would do. */
void empty_check_hosts(const struct world *w);

/* search.c: prints the steps that have led here, and exits. */
_Noreturn void model_fail(const char *text, uint32_t host);

#endif
