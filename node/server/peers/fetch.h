/* HTTP requests to other members and hosts. Loop thread only. */
#ifndef SERVER_FETCH_H
#define SERVER_FETCH_H

#include "peer/peer.h"

#define NODE_REPORT_PATH "/cofre/report"

struct member;
struct node;

/* The URL at which a member was found, if that is not a listed one; otherwise
 * its listed URLs. Returns their number. */
uint32_t node_member_urls(const struct node *n, const struct member *m,
                          char *const **ret_urls);
/* The URL for requests to a member; of several, the one that Raft uses. False:
 * `m` is NULL or has no valid URL. */
bool node_member_url(const struct node *n, const struct member *m,
                     struct url *ret);

/* See peer_fetch(). */
struct peer_exchange *node_fetch_with(struct node *n, struct peer_pool *pool,
                                      const struct url *url, const char *method,
                                      const char *path,
                                      const char *content_type,
                                      struct slice body, uint64_t timeout_ms,
                                      peer_fetch_done *done, void *ctx);
/* The request has a connection of its own. */
struct peer_exchange *node_fetch(struct node *n, const struct url *url,
                                 const char *method, const char *path,
                                 const char *content_type, struct slice body,
                                 uint64_t timeout_ms, peer_fetch_done *done,
                                 void *ctx);
/* Sends a GET. False: the URL is invalid, and `done` is not called. */
bool node_get(struct node *n, const char *peer_url, const char *path,
              uint64_t timeout_ms, peer_fetch_done *done, void *ctx);

#endif
