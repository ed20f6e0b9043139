/* Unary calls and streams: their checks, waits and proposals. */
#ifndef API_CALL_INTERNAL_H
#define API_CALL_INTERNAL_H

#include "api/admission/internal.h"

enum {
    /* Longest wait until a lease or token is applied. */
    API_APPLIED_WAIT_MS = 1000,
};

struct api_calls {
    struct list unary; /* oldest first */
    struct list streams;
    struct list detached;  /* proposals without a waiting call */
    bool requires_auth;    /* see api_require_auth() */
    bool ignores_reserved; /* api_reserved_tick() has nothing to report */
    /* A write was admitted, but no longer fitted when it was applied. */
    bool has_exceeded_quota;
    uint64_t auth_revision; /* at the last check of the streams */
    /* Index and data of the entry whose proposal is being responded to. */
    uint64_t applying;
    struct slice applied_entry;
    struct api_tolerated_calls tolerated;
};

enum api_waiting { API_IDLE, API_PROPOSED, API_READING };

struct api_undo {
    /* Appends a Txn that takes back the applied entry, or nothing. */
    void (*encode)(struct api *a, const struct apply_out *out, int64_t note,
                   struct buf *ret_txn);
    int64_t note;
};

/*
 * A unary call that waits for a proposal, a read index or a condition, in the
 * call's memory. An RPC with more state has a struct of its own, which begins
 * with this one.
 */
struct api_call {
    struct api *api;
    struct grpc_call *call;
    struct list link;
    uint64_t began_ms;
    enum api_waiting waiting;
    /* proceed() is also called when apply returned an error. */
    bool handles_apply_errors;
    struct replica_proposal proposal;
    /* See api_call_propose_in_turn() and api_read_poll_renewal(). */
    struct waiter deferral;
    struct replica_read read;
    struct apply_out out;
    uint32_t proposed_bytes;
    struct api_reserved reserved;
    void (*dequeue)(struct api_call *c); /* set while `kept` is queued */
    struct api_queued_write *kept;       /* a copy of a waiting write */
    struct api_entry entry;              /* the last proposed entry */
    /* For api_explain_slow(): when the call proposed or requested a read index,
     * when it got the result, and the index of its entry. 0: not yet. */
    uint64_t requested_ms, ready_ms;
    uint64_t index;
    bool is_read;
    uint32_t guard_bytes; /* at the end of the request; see inherited.c */
    struct api_recheck *recheck; /* see propose.c */
    struct waiter wait;
    /* Called after the proposal was applied without an error, or when the read
     * index is confirmed. */
    void (*proceed)(struct api_call *c);
    /* Replaces api_fail(); may be NULL. */
    void (*failed)(struct api_call *c, int err);
    bool (*poll)(struct api_call *c);       /* see api_call_poll() */
    void (*with_peers)(struct api_call *c); /* see api_call_take_peers() */
    /* Releases what the RPC holds outside the call's memory; may be NULL. */
    void (*release)(struct api_call *c);
    /* Used if the call ends before its entry is applied; may be zero. */
    struct api_undo undo;
};

/* The part of a stream of watches. All zeros until its first request. */
struct api_tenant_stream {
    struct api_tenant *tenant;
    int64_t watch_count; /* this stream's part of the tenant's count */
};

/* Context of every stream, made by the interceptor. */
struct api_stream {
    struct list link;
    struct api *api;
    struct grpc_call *call;
    bool has_leader; /* end the stream without a leader */
    /* Watch: responses sent since the queue exceeded its limit. */
    uint32_t blocked_count;
    struct api_history *history; /* Watch: see catch_up.c; NULL until needed */
    void *state;                 /* private to the service */
    /* Only for streams that return keys: their user, and a function that ends
     * the stream or its watches if that user may no longer read the keys. */
    struct slice user;
    void (*recheck_user)(struct api_stream *s);
    struct api_tenant_stream counted; /* Watch */
};

/* ---- authenticate.c ---- */
/* Checks authentication before the method runs. ERR_AGAIN: hold the call with
 * api_hold() until this member has applied the entry that made its token. */
int api_admit(struct api *a, const struct grpc_call *call);
void api_hold(struct api *a, struct grpc_call *call);
/* Ends a call with an error of api_admit(). */
void api_refuse(struct api *a, struct grpc_call *call, int err);

/* ---- await.c ---- */
/* Passes c->proposal to the replica, deferred until the tenant's turn if the
 * window is closed. */
void api_call_propose_in_turn(struct api_call *c);
/* api_queue_add() for a unary call. */
void api_call_await(struct api_call *c, enum queue_kind need,
                    void (*proceed)(struct api_call *c));
/* Calls `proceed` now, or when it is the call's turn to take a slot. */
void api_call_await_slot(struct api_call *c, enum queue_kind need,
                         void (*proceed)(struct api_call *c));

/* ---- call.c ---- */
struct api_call *api_call_new(struct grpc_call *call);
/* The same for a struct that begins with an api_call; the rest is zeroed. */
void *api_call_new_sized(struct grpc_call *call, size_t size);
/* NULL: the method has made none. */
struct api_call *api_call_of(const struct grpc_call *call);
void api_call_fail(struct api_call *c, int err);
/* Sends the response that apply has encoded in c->out. */
void api_respond_applied(struct api_call *c);
/* A follower may not have applied the deletion that has made room. True: the
 * rejection `err` is withdrawn, and `again` is called after a linearizable
 * read, once for each call. */
bool api_tenant_confirms_refusal(struct api_call *c, int err,
                                 void (*again)(struct api_call *c));

/* ---- inherited.c ---- */
/* Checks a request while there are quirks, and may replace *message by one in
 * `arena`. API_BAD_ENCODING, and the errors of auth_check_keys(). */
int api_inherited_prepare(struct api_call *c, const struct auth_caller *caller,
                          uint32_t field, struct arena *arena,
                          struct slice *message);
/* Removes the guard's part from the response of a Txn that has one. */
void api_inherited_drop_guard(struct buf *response);

/* ---- intercept.c ---- */
/* For on_end of streams without state of their own. */
void api_stream_end(struct grpc_call *call);

/* ---- propose.c ---- */
void api_propose(struct api_call *c, uint32_t field, struct slice message,
                 void (*proceed)(struct api_call *c));
/* Proposes an entry of the member itself. `done` as in replica_proposal; p->out
 * receives the result of apply, NULL: not needed. */
int api_propose_own(struct api *a, struct replica_proposal *p, uint32_t field,
                    struct slice message,
                    void (*done)(struct replica_proposal *p, int err));
/* The same for an entry that only the leader may propose: ERR_NOT_LEADER if
 * this member has lost leadership; the entry is never forwarded to the new
 * leader. */
int api_propose_leading(struct api *a, struct replica_proposal *p,
                        uint32_t field, struct slice message,
                        void (*done)(struct replica_proposal *p, int err));
/* Like api_propose_own(), but the result is not reported. `call`: the client's
 * call that caused the entry, for the hooks; NULL: none. */
void api_propose_detached(struct api *a, const struct grpc_call *call,
                          uint32_t field, struct slice message);
void api_propose_detached_stop(struct api *a);
void api_call_detach(struct api_call *c);
/* api_propose() for a caller that is already known. */
void api_propose_as(struct api_call *c, const struct auth_caller *caller,
                    uint32_t field, struct slice message,
                    void (*proceed)(struct api_call *c));

/* ---- reauthorize.c ---- */
/* Stores the name of the stream's user. */
void api_stream_set_user(struct api_stream *s);
/* auth_check_keys() for the stream's user with current permissions. */
int api_stream_authorize(struct api_stream *s, struct slice key,
                         struct slice end);

/* ---- reserved.c ---- */
void api_reserved_tick(struct api *a);
/* ERR_DENIED: a request that is to become this entry changes keys that only
 * root may change. */
int api_check_reserved(struct api *a, const struct auth_caller *caller,
                       uint32_t field, struct slice message);

/* ---- tolerated.c ---- */
/* Returns `err`, the result of authorizing the call, or 0 if the etcd release
 * that this member follows would serve the call. */
int api_tolerate(struct api *a, const struct grpc_call *call, int err);

#endif
