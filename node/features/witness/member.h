/* The witness as a part of the running member: its requests, its place in the
 * configuration, and what operators see of it. */
#ifndef WITNESS_MEMBER_H
#define WITNESS_MEMBER_H

#include "features/feature.h"
#include "witness.h"

enum witness_verify_result {
    WITNESS_VERIFY_PENDING,
    WITNESS_VERIFY_SAME,        /* all voters have read the nonce */
    WITNESS_VERIFY_COPY,        /* one has this witness with another nonce */
    WITNESS_VERIFY_MISSING,     /* one has not found this witness */
    WITNESS_VERIFY_UNSUPPORTED, /* one runs etcd, or an older cofre version */
    WITNESS_VERIFY_SILENT,      /* one has not responded */
};

/* When a request to the storage is due. */
struct witness_schedule {
    uint64_t last_ms; /* time of the previous request */
    uint32_t pause;   /* election timeouts after it; 0: due immediately */
    uint32_t failures_in_row;
};

/* Private to verify.c. */
struct witness_verify {
    uint64_t id, nonce;
    uint64_t began_ms, next_ms;
    uint64_t member_id; /* the voter that was asked last; 0: none yet */
    bool is_confirmed;  /* the voter `member_id` has read the nonce */
    bool is_search;
    bool is_requesting;
    bool is_outdated; /* the request under way is for an earlier nonce */
    enum witness_verify_result result;
    /* The leader's last request to this member. */
    struct witness_verify_read {
        uint64_t id, nonce;
        int status; /* the response's HTTP status; 0: there was no request */
        bool is_repeated;
    } read;
};

struct witness_member {
    struct node *node;
    struct witness *storage; /* NULL: --witness is not set */
    struct notes *seen;      /* NULL: --witness is not set */
    struct witness_verify verify;
    struct replica_proposal proposal;
    bool is_proposing;
    /* The leader stores `stamp`, and then has the other voters read it. A stamp
     * with another id than the configured one creates a witness. */
    enum { WITNESS_IDLE, WITNESS_STAMPING, WITNESS_VERIFYING } activity;
    struct witness_stamp stamp;
    bool is_stamp_new; /* It creates a witness, and is not of a removed one. */
    uint64_t stamp_term;  /* term in which this member has stored it */
    uint64_t verified_id; /* a new witness that may be proposed; 0: none */
    uint64_t copied_id;   /* a witness of which a voter uses a copy; 0: none */
    bool is_revoking;
    uint64_t checked_ms; /* when the last finished check began */
    uint64_t next_ms;    /* next call of witness_upkeep() */
    struct witness_schedule check, creation, revocation;
    uint64_t checked_id; /* the configured witness at the last check */
    /* Why this leader could not create a witness, or a voter cannot use it;
     * NULL: it has not failed. */
    char *creation_error;
    /* The last check has found no state of the configured witness. */
    bool is_missing;
    bool is_recovered;       /* and a forced recovery has revoked it */
    bool is_elsewhere;       /* another voter has found the missing state */
    uint64_t lost_id;        /* a witness that no voter has found; 0: none */
    uint64_t taken_until_ms; /* see witness_is_taken() */
    bool is_reachable;
    struct raft_witness_state
        stored; /* the last one that was read; id 0: none */
    struct raft_witness_request record; /* the last one that was granted */
    /* The state because of which the witness has denied its vote. */
    struct raft_witness_state newer;
    char *reported; /* the trouble that was logged last; NULL: none */
    char *place;    /* --witness without a password */
};

/* seen.c: keeps the newest state of the witness that this member has
 * seen in a file, so that it rejects an older copy even after a restart. */
void witness_open_seen(struct witness_member *w);
void witness_save_seen(struct witness_member *w);
/* Does nothing if the file was not opened. */
void witness_close_seen(struct witness_member *w);

/* verify.c: whether all voters use the same storage. */
#define WITNESS_VERIFY_PATH "/cofre/witness"
/* The leader has stored `stamp`. With `is_search` it has not found the witness
 * instead; the result is then SAME if no voter finds it, and COPY if one does.
 */
void witness_verify_begin(struct witness_member *w,
                          const struct witness_stamp *stamp, bool is_search);
/* Continues the verification; every heartbeat interval. *ret_member: the voter
 * that the result is about. */
enum witness_verify_result witness_verify_poll(struct witness_member *w,
                                               uint64_t *ret_member);
/* Whether a voter has connected since the last verification began. It may have
 * been restarted with another storage. */
bool witness_verify_is_due(struct witness_member *w);
/* The leader's request, and the result of each check of the storage. */
void witness_verify_answer(void *state, struct slice body,
                           struct peer_request *rq);
void witness_verify_checked(struct witness_member *w,
                            const struct raft_witness_state *state);

#endif
