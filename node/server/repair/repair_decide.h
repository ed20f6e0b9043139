/*
 * When a member gives up its damaged store, and when it takes it back. A store
 * that still serves its undamaged keys is better than none, so it is set aside
 * only while its replacement is available. Pure.
 */
#ifndef SERVER_REPAIR_DECIDE_H
#define SERVER_REPAIR_DECIDE_H

#include <stdbool.h>
#include <stdint.h>

enum {
    /* How long a member without a store waits for absent members. With the
     * damaged store it could serve only serializable reads. */
    REPAIR_ABSENT_MS = 60000,
    /* The same for the only voter, whose cluster is down while it waits. */
    REPAIR_ABSENT_SOLE_VOTER_MS = 5000,
};

enum repair_action {
    REPAIR_SET_ASIDE,
    REPAIR_AWAIT_QUORUM, /* serve the damaged store in the meantime */
    REPAIR_AWAIT_SOURCE, /* the same */
};

/* What a member knows that runs with a damaged store. */
struct repair_damaged {
    bool log_is_complete; /* the store can be rebuilt from it */
    bool peer_has_store;  /* by a response after the damage was found */
    bool others_have_quorum;
};

enum repair_action repair_decide(const struct repair_damaged *d);

/* What a member knows that waits for a store. */
struct repair_waiting {
    uint32_t peer_count, connected_count;
    uint32_t denial_count; /* consecutive responses "no store either" */
    uint64_t waited_ms;
    uint64_t alone_ms; /* since a peer was last connected */
    bool is_sole_voter;
    bool store_differs; /* it may have wrong values with valid checksums */
};

/* Whether it returns to its damaged store. */
bool repair_decide_put_back(const struct repair_waiting *w);

#endif
