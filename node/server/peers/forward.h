/* Calls of clients that this member serves with the help of other members, and
 * its responses to such requests of theirs. Loop thread only. */
#ifndef SERVER_FORWARD_H
#define SERVER_FORWARD_H

#include "peer/peer.h"
#include "proto/rpc.pb-c.h"

struct lease_info;
struct node;

/* forward.c: forwards lease calls and promotions to the leader */
void node_forward_promote(void *ctx, uint64_t member, const char *token,
                          void (*done)(void *done_ctx, int err),
                          void *done_ctx);
void node_forward_keepalive(void *ctx, int64_t lease,
                            void (*done)(void *done_ctx, int err, int64_t ttl),
                            void *done_ctx);
#define NODE_LEASE_BATCH_PATH "/cofre/leases"
void node_forward_keepalives(void *ctx, const int64_t *leases, size_t count,
                             void (*done)(void *done_ctx,
                                          const int64_t *ttls_s),
                             void *done_ctx);
void node_forward_timetolive(void *ctx, int64_t lease,
                             void (*done)(void *done_ctx, int err,
                                          Pb__LeaseTimeToLiveResponse *r),
                             void *done_ctx);
#define NODE_LEASE_TIMES_PATH "/cofre/lease-times"
void node_forward_timetolives(void *ctx, const int64_t *leases, size_t count,
                              void (*done)(void *done_ctx,
                                           const struct lease_info *infos),
                              void *done_ctx);

/* lease_answers.c: responds to those lease calls. False: it is another path. */
bool node_lease_answer(struct node *n, bool is_post, const char *path,
                       struct slice body, struct peer_request *rq);

/* key_lease.c: asks the leader for the lease of a key, and responds to that */
#define NODE_KEY_LEASE_PATH "/cofre/key-lease"
void node_forward_key_lease(void *ctx, struct slice key,
                            void (*done)(void *done_ctx, int err,
                                         struct slice response),
                            void *done_ctx);
void node_key_lease_answer(struct node *n, struct slice key,
                           struct peer_request *rq);

/* logins.c: sends a login to the other standbys, and receives theirs */
#define NODE_LOGIN_PATH "/cofre/login"
void node_share_login(void *ctx, struct slice login,
                      void (*done)(void *done_ctx), void *done_ctx);
void node_login_answer(struct node *n, struct slice login,
                       struct peer_request *rq);

/* Errors that the leader returns for a forwarded promotion, as etcd does. */
#define FORWARD_NO_MEMBER_TEXT "membership: ID not found"
#define FORWARD_NOT_A_LEARNER_TEXT \
    "membership: can only promote a learner member"

#endif
