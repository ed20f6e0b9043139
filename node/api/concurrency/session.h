/*
 * What Lock and Election have in common: a lease, a key of its own under
 * "<name>/" whose create revision is its place in the queue, and waiting until
 * no older key is left. It uses the same transactions, reads and watches that a
 * client would send, without a socket.
 *
 *   begin (lease) -> enter (transaction) -> wait -> the service's response
 *
 * It is the context of the unary methods of both services. Every failure inside
 * reaches the client with code 2, as in etcd, where these services are clients
 * of their own server; only a deadline keeps its code.
 */
#ifndef API_SESSION_H
#define API_SESSION_H

#include "internal.h"

enum { API_SESSION_TTL_S = 60 };

struct api_session {
    struct api_call base;
    int64_t lease;
    struct slice name, value;
    struct slice prefix; /* "<name>/" */
    struct slice key;    /* "<name>/<lease in hex>" */
    int64_t create_revision;
    int64_t mod_revision; /* of this call's write to the key */
    int64_t header_revision;
    bool keeps_value; /* An existing key does not get `value`. */
    bool queued;      /* the key must be deleted when the call ends */
    bool has_waited;
    int gone; /* ERR_* of the call if its key is deleted while it waits */
    /* Watches the preceding key and the session's key. */
    struct watch_stream *watch;
    struct waiter wake;
    void (*proceed)(struct api_call *c); /* continuation of a proposal */
    void (*next)(struct api_session *s);
};

static inline struct api_session *api_session_of(struct api_call *c)
{
    return container_of(c, struct api_session, base);
}

/* Allocates a struct that begins with an api_session; the rest is zeroed. NULL:
 * the call was rejected. */
void *api_session_new(struct grpc_call *call, size_t size);
/* Uses `lease`, or grants a new one if it is 0, then calls `next`. */
void api_session_begin(struct api_session *s, int64_t lease,
                       void (*next)(struct api_session *s));
/* Sets prefix and key, writes the key, then calls `next`. An existing key is
 * written too, because an earlier call with this lease may have been canceled,
 * and its deletion of the key may still be on its way. */
void api_session_enter(struct api_session *s,
                       void (*next)(struct api_session *s));
/* Waits until no older key exists, then calls `next`. The call fails with
 * `gone` if its own key is deleted first, usually because the lease expired. If
 * the call ends before, its key is deleted. */
void api_session_wait(struct api_session *s, int gone,
                      void (*next)(struct api_session *s));

/* A session's key, as its call has written it. */
struct api_place {
    struct slice key;
    int64_t create_revision, mod_revision;
};
/* Appends a Txn that deletes the key of a call that has ended, or nothing. It
 * has no effect if a later call has written the key. If the key has existed
 * before, another call may be granted the lock with it, so the Txn also has no
 * effect once its predecessor is gone. */
void api_session_encode_leave(struct api *a, const struct api_place *p,
                              struct buf *ret_txn);

void api_session_fail(struct api_call *c, int err);
/* The response to Unlock, Proclaim and Resign: the header of the applied entry
 * alone. */
void api_session_respond_header(struct api_call *c);

/* Proposes a transaction; `proceed` examines c->out with api_txn_succeeded().
 * `cost`: for the quota, 0: not checked. */
void api_session_txn(struct api_session *s, const Pb__TxnRequest *txn,
                     uint64_t cost, void (*proceed)(struct api_call *c));
bool api_txn_succeeded(const struct api_call *c);

/* Returns "<name>/". */
struct slice api_session_prefix(struct arena *arena, struct slice name);
/* Whether the client may read all keys under the prefix: a waiting client and
 * the Leader method learn the keys of others. */
int api_session_may_read(struct api *a, const struct grpc_call *call,
                         struct slice prefix);
/* The first (`oldest`) or last created key under the prefix with a create
 * revision of at most `max`, with kv.encoded set. ERR_KEY_NOT_FOUND;
 * API_OVER_LIMIT: the search is more work than a write may be. */
int api_session_find(struct api *a, struct slice prefix, int64_t max,
                     bool oldest, struct mvcc_kv *ret_kv);

#endif
