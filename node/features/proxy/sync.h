/*
 * Updates the endpoints from the cluster's member list, at the start and then
 * every interval. Like a client of the cluster, it takes the client URLs of
 * members that have started (they have a name) and are not learners. Without a
 * response, or without a usable URL in it, the endpoints stay unchanged. Loop
 * thread only.
 */
#ifndef PROXY_SYNC_H
#define PROXY_SYNC_H

#include "upstream.h"

/* The endpoints of a MemberListResponse, in its order. */
struct sync_list {
    struct endpoint endpoints[UPSTREAM_ENDPOINTS_MAX];
    uint32_t count;
    uint32_t left_count; /* ignored: invalid URLs, or beyond the maximum */
};

/* Pure. ERR_INVALID: malformed. */
int sync_read(struct slice response, struct sync_list *ret_list);

struct sync;
/* Sends the first request immediately, and others `interval_ms` (> 0) after
 * each response, or sooner after a failure. The upstream must outlive it. */
struct sync *sync_new(struct upstream *u, uint64_t interval_ms);
void sync_free(struct sync *s); /* NULL is fine */

#endif
