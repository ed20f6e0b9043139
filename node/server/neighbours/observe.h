/*
 * The only poller of a running member. It requests the reports of the expected
 * hosts and of the members' hosts, and keeps the last result of each. Loop
 * thread only.
 */
#ifndef SERVER_OBSERVE_H
#define SERVER_OBSERVE_H

#include "member/member.h"

struct node;

struct node_observer {
    struct node *node;
    /* Empty without --initial-cluster-state=auto; see node_expected_hosts(). */
    struct members expected;
    /* The other expected hosts come first, and keep their positions. */
    struct member_host *hosts;
    struct observed {
        struct node_observer *observer;
        const struct member *expected; /* NULL: it is only listed */
        char *name;
        /* The list of hosts and the member list may differ in the scheme, so a
         * failure makes the next request use the other one. */
        bool uses_expected_url;
        struct peer_exchange *exchange; /* NULL: no request is under way */
        uint64_t result_ms;
    } slots[2 * MEMBERS_MAX]; /* parallel to `hosts` */
    uint32_t expected_count, count;
    bool needs_log_ends; /* also from older versions, with a second request */
    /* The operator's request, while the hosts are asked to agree to this
     * member's recovery; otherwise NULL. */
    const struct member_request *claim;
    void (*on_result)(struct node *n, uint32_t index);
    uint64_t tick_ms;           /* 0: there was none yet */
    uint64_t leader_doubted_ms; /* it reports no leader until this time */
};

/* Sets n->observer. `on_result` gets the index of a host whose request has
 * ended. */
void node_observe_start(struct node *n,
                        void (*on_result)(struct node *n, uint32_t index));
void node_observe_stop(struct node *n);
/* Every heartbeat interval, to notice pauses of the process. */
void node_observe_tick(struct node *n);
/* Adapts the hosts to the member list, and marks old results as unknown. */
void node_observe_update(struct node *n);
/* Sends a request to the host, unless one is under way. */
void node_observe_ask(struct node *n, uint32_t index);
/* The same for all hosts whose result is at least `age_ms` old. */
void node_observe_ask_all(struct node *n, uint64_t age_ms);
/* From now on, only the results of later requests count. With `keeps_failures`,
 * hosts that are silent stay so. */
void node_observe_forget(struct node *n, bool keeps_failures);

/* This member's report. It borrows from the node, and is not released. */
struct formation_report node_own_report(struct node *n);
/* Reads the body of a request that has a claim. ERR_INVALID: it has none. The
 * caller releases *ret_report after a success. */
int node_read_claim(struct slice body, struct member_request *ret_request,
                    struct formation_report *ret_report);

#endif
