/*
 * Replacement of a member whose log is damaged, or is an older copy. Its votes
 * and acknowledgements are lost with the log, so it must not continue as the
 * same member.
 *
 *   a start cannot read the log
 *     -> it sends POST /cofre/replace to the other members
 *     -> one of them has the cluster remove the member, and add a learner with
 *        the same URLs and a new id
 *     -> the start moves log and store aside, and creates an empty log
 *     -> the leader sends the learner a snapshot, as to every new member
 *     -> the learner requests its promotion, if the member was a voter
 *     -> the files that were moved aside are deleted
 *
 * The other members agree only while they are a majority without this one, and
 * replace one member at a time. The phases of lifecycle/lifecycle.h record the
 * progress, so that the next start continues after a crash. A host that has
 * lost its volume is replaced in the same way.
 */
#ifndef SERVER_REPLACE_H
#define SERVER_REPLACE_H

#include "server/member/node.h"

#define NODE_REPLACE_PATH "/cofre/replace"

/* HTTP statuses of responses other than success. */
enum {
    /* nothing was changed: the cluster still has the member */
    REPLACE_REJECTED = 409,
    /* nothing was changed now; an earlier request may have been */
    REPLACE_UNAVAILABLE = 503,
    /* the change was proposed, and may still be committed */
    REPLACE_UNCERTAIN = 504,
};

/* Handles a request for a replacement. `is_retry`: an earlier request may have
 * succeeded although its response was lost. */
void node_replace_answer(struct node *n, bool is_retry, struct slice body,
                         struct peer_request *rq);

#endif
