/* The identity of this host, and the expected hosts that are not members of its
 * cluster. Loop thread only. */
#ifndef SERVER_NEIGHBOURS_H
#define SERVER_NEIGHBOURS_H

#include "peer/peer.h"
#include "replica/replica.h"

struct node;

/* Identity and neighbours of this host; see formation/formation.h. */
struct node_host {
    uint64_t process; /* random, new at each start */
    /* The last entry of the log at the start that may have written data. It
     * counts as data until it is applied. */
    uint64_t last_write_index;
    /* NULL without --initial-cluster-state=auto. */
    struct node_neighbours *neighbours;
    /* For each expected host, the member that runs there although the member
     * list does not say so; id 0: none. */
    struct node_found {
        uint64_t id;
        char *url;
    } found[MEMBERS_MAX];
    /* When history/stranded.c has last asked the other members. */
    uint64_t stranded_poll_ms;
    uint64_t tick_ms; /* time of the last tick; 0: none yet */
    /* node_leader_is_current() is false until this time. */
    uint64_t leader_doubted_ms;
    /* The change of this member's own URLs. */
    struct {
        bool is_under_way;
        uint32_t requests_left;
        bool is_refused; /* a response forbids the change */
        uint64_t logged_ms;
    } move;
};

#define NODE_HOST_PATH PEER_HOST_PATH
void node_host_answer(struct node *n, struct peer_request *rq);
void node_neighbours_start(struct node *n);
void node_neighbours_stop(struct node *n);
/* A host that belongs to a separate cluster, or has a copy of the data; NULL:
 * none is known. */
const char *node_neighbours_trouble(struct node *n);
/* Whether another host runs with a copy of this member's data. */
bool node_neighbours_have_copy(const struct node *n);
/* Whether there is a list of hosts, and it lacks the member. */
bool node_neighbours_lack(const struct node *n, const struct member *m);
/* Whether the store or the log has keys, users or roles. */
bool node_was_written(const struct node *n);

/* move.c: every second. */
void node_move_tick(struct node *n);

#endif
