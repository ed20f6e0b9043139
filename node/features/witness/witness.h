/*
 * The witness of a cluster with two members, or another even number: a few
 * bytes on storage that all members reach. This module executes Raft's requests
 * on these bytes: it reads the state, applies raft_witness_decide(), and
 * replaces the state unless another member has replaced it in the meantime.
 * raft/witness.c explains the algorithm.
 *
 * The storage may be slow, full or unreachable. No function blocks. A request
 * fails when one read or replacement takes longer than WITNESS_TIMEOUT_MS. Loop
 * thread only.
 */
#ifndef WITNESS_WITNESS_H
#define WITNESS_WITNESS_H

#include "base/buf.h"
#include "net/net.h"
#include "raft/raft.h"

enum {
    WITNESS_TIMEOUT_MS = 15000,
    WITNESS_STATE_BYTES_MAX = 16 << 10,
};

struct witness;

struct witness_callbacks {
    /* See raft_witness_answered(). `state` is what the storage has; NULL:
     * nothing, or it did not respond. */
    void (*answered)(void *ctx, const struct raft_witness_request *rq,
                     enum raft_witness_answer answer,
                     const struct raft_witness_state *state);
    /* The result of witness_create(). 0: the storage has the state;
     * ERR_REFUSED: it has the state of a witness with a higher term, see
     * witness_create(); ERR_UNSUPPORTED: the storage replaces the
     * state without comparing its version; ERR_TIMEOUT; ERR_IO. */
    void (*created)(void *ctx, uint64_t id, int err);
    /* The result of witness_check() or witness_find_nonce(). `state` is NULL if
     * the storage has none. */
    void (*checked)(void *ctx, int err, const struct raft_witness_state *state);
    /* The same for witness_stamp(). */
    void (*stamped)(void *ctx, int err, const struct raft_witness_state *state);
    /* The result of witness_revoke(). `was_missing`: the storage had no state
     * of that witness, so it may not be the storage of the other members. */
    void (*revoked)(void *ctx, int err, bool was_missing);
    void *ctx;
};

/* What the leader stores beside the votes. */
struct witness_stamp {
    uint64_t id; /* of the witness */
    /* Random. A member that reads it uses the same storage, and not a copy. */
    uint64_t nonce;
    uint64_t history_id; /* 0: the cluster has none */
    /* A committed entry; see struct raft_witness_state. */
    uint64_t commit_term, commit_index;
};

/* `place` is the path of a directory, s3://BUCKET/NAME, or the URL of a key in
 * another cofre or etcd. ERR_INVALID: *ret_why, which the caller frees, is the
 * reason. */
int witness_open(struct loop *loop, const char *place,
                 const struct witness_callbacks *callbacks,
                 struct witness **ret_witness, char **ret_why);
/* Requests that are under way may still take effect; no callback follows. NULL
 * is fine. */
void witness_close(struct witness *w);

/* Requests are executed one after the other. A new request replaces one of the
 * same kind that has not begun. */
void witness_ask(struct witness *w, const struct raft_witness_request *rq);
/* Stores the first state of a new witness, in place of any other. A state with
 * a higher term is replaced only by a second call with the same `term`. It may
 * be that of a later leader; if the caller is still the leader afterwards, it
 * is one that an earlier cluster has left. */
void witness_create(struct witness *w, const struct witness_stamp *stamp,
                    uint64_t term);
/* Reads the state, and writes it back if it is that of the witness `id`, which
 * proves that this member could store a vote. The first check also proves that
 * the storage compares versions. If the storage does not, the check ends with
 * ERR_UNSUPPORTED, and Raft's requests fail until a later check succeeds. */
void witness_check(struct witness *w, uint64_t id);
/* As witness_check(), but stores `stamp` if the storage has this witness. */
void witness_stamp(struct witness *w, const struct witness_stamp *stamp);
/* As witness_check(), but after the first check only a state with another nonce
 * is written back. A read may be served from a cache, a replacement cannot;
 * so the state that is reported with another nonce is really the newest. */
void witness_find_nonce(struct witness *w, uint64_t id, uint64_t nonce);
/* Replaces the state of the witness `id`, or a missing one, by one that
 * responds to its requests with RAFT_WITNESS_REVOKED. */
void witness_revoke(struct witness *w, uint64_t id);
/* Ends a request after its timeout. To be called every heartbeat interval. */
void witness_tick(struct witness *w, uint64_t now_ms);
/* Why the storage has failed, for example "Permission denied"; NULL: it works.
 * A read does not prove that a write would succeed, so the error lasts until
 * one has, or until a check finds that the storage lacks its witness. */
const char *witness_error(const struct witness *w);
/* The name of the key, if the storage is another cluster; otherwise NULL. */
const char *witness_key_name(const struct witness *w);
/* The ID of the witness whose stored state this is; 0: it is none. */
uint64_t witness_id_in(struct slice bytes);

/* A member that reads a state with lower terms than an earlier state had
 * revokes the witness, which is then missing for all members. True: the last
 * request has found a revoked witness. */
bool witness_is_revoked(const struct witness *w);
/* Appends the newest state that this member has seen, if it has changed since
 * the last call, or after witness_seen_encode_again(). The host stores these
 * bytes, and passes them to witness_seen_decode() at the next start.
 * ERR_CORRUPT. */
void witness_seen_encode(struct witness *w, struct buf *out);
void witness_seen_encode_again(struct witness *w);
int witness_seen_decode(struct witness *w, struct slice bytes);

#endif
