/*
 * The cluster version, and the etcd release that this member follows while that
 * version is inherited. Loop thread only.
 */
#ifndef SERVER_VERSIONS_H
#define SERVER_VERSIONS_H

#include "api/call.h"
#include "base/version.h"

struct node;

/* The field of /version in which a cofre node names the release it follows. */
#define VERSIONS_FOLLOWED_FIELD "follows"

/* ---- version_rules.c: pure ---- */

/* A member's response to GET /version. All zeros: it has not responded. */
struct version_report {
    uint64_t member_id;
    struct version server, cluster;
    bool can_follow; /* it has VERSIONS_FOLLOWED_FIELD, which may be empty */
    struct version followed;
};

/* The responses of all other members. */
struct version_reports {
    const struct version_report *list;
    uint32_t count;
};

/* The lowest series among this member and those that have responded. */
struct version versions_lowest(struct version_reports reports);
/* The cluster version that the leader should propose; unknown: none. `origin`:
 * the followed release, or the series of a restored snapshot; may be unknown.
 */
struct version versions_decide(struct version_reports reports,
                               struct version cluster, struct version origin);
/* The release to follow instead of `followed`, which it may equal. */
struct version versions_choose_followed(struct version_reports reports,
                                        struct version followed);

/* ---- versions.c: requests the reports ---- */

/* Reads the followed release, or asks the other members for it. Call it before
 * the entries of the own log are applied. True: run the loop, which stops when
 * it is known or nobody knows it. */
bool node_versions_open(struct node *n);
void node_versions_start(struct node *n);
void node_versions_stop(struct node *n);
/* Requests new reports. Returns the argument for node_versions_since(). */
uint64_t node_versions_refresh(struct node *n);
/* False: the reports of that refresh have not arrived yet. They are valid until
 * the loop continues. */
bool node_versions_since(const struct node *n, uint64_t refresh,
                         struct version_reports *ret);
/* The callbacks of `peer`. They make the release known before a member's first
 * entry arrives, whereas a round may have failed just before it connected. */
void node_versions_met(void *node, uint64_t from, struct version server,
                       const struct version *followed);
struct version node_versions_followed(void *node);
/* For events that may change the versions: an election or a new member. */
void node_versions_changed(struct node *n);

/* ---- finalize.c: cofre.Migration, whose state is the node ---- */
extern const struct api_rpc node_migration_rpcs[];

#endif
