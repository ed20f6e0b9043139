/*
 * Sends this member's store to one that has lost its own, once every entry
 * before the other member's log is applied here. If some are missing here, the
 * other member sends them first (committed.c).
 */
#include <jansson.h>
#include <stdio.h>

#include "base/err.h"
#include "base/log.h"
#include "base/text.h"
#include "repair.h"
#include "server/member/node.h"
#include "server/snapshots/snapshots.h"

enum { TEXT_MAX = 128 };

int node_snapshot_request(struct node *n, uint64_t to, uint64_t index)
{
    if (n->repair.lacks_store || kvdb_damage()) {
        return ERR_CORRUPT;
    }
    if (to == n->id || members_is_removed(&n->members, to)) {
        return ERR_NOT_FOUND;
    }
    if (n->stopping) {
        return ERR_CLOSED;
    }
    /* An unknown member may have been added by an entry that is not applied
     * here yet. */
    if (members_find(&n->members, to) == NULL ||
        mvcc_applied_index(n->store.mvcc) < index) {
        return ERR_AGAIN;
    }
    struct raft_message m = {
        .type = RAFT_MSG_SNAP,
        .to = to,
        .from = n->id,
        .term = replica_status(n->replica)->term,
        .snapshot = mem_zalloc(sizeof *m.snapshot),
    };
    log_info("a member has no store; sending it a snapshot",
             LOG_ID("remote-peer-id", to));
    node_snapshot_send(n, &m);
    return 0;
}

void node_snapshot_answer(struct node *n, struct slice body,
                          struct peer_request *rq)
{
    char text[TEXT_MAX];
    struct kvdb_stats stats;
    json_t *root = json_loadb((const char *)body.data, body.size, 0, NULL);
    const char *member = json_string_value(json_object_get(root, "member"));
    uint64_t index =
        (uint64_t)json_integer_value(json_object_get(root, "index"));
    uint64_t id = 0;
    bool is_sound = member && text_parse_u64(member, 16, &id) == 0;
    json_decref(root);
    if (!is_sound) {
        peer_answer_text(rq, 400, "the request does not specify a member\n");
        return;
    }
    switch (node_snapshot_request(n, id, index)) {
    case 0:
        kvdb_get_stats(n->store.db, &stats);
        snprintf(text, sizeof text, NODE_SNAPSHOT_COMING " bytes\n",
                 stats.size_in_use_bytes);
        peer_answer_text(rq, 202, text);
        break;
    case ERR_CORRUPT:
        peer_answer_text(rq, 410, "this member has no store either\n");
        break;
    case ERR_NOT_FOUND:
        peer_answer_text(rq, 403,
                         "the cluster has no other member with this ID\n");
        break;
    case ERR_AGAIN:
        snprintf(text, sizeof text, NODE_SNAPSHOT_BEHIND "\n",
                 replica_status(n->replica)->commit);
        peer_answer_text(rq, 503, text);
        break;
    default:
        peer_answer_text(rq, 503, "this member is shutting down\n");
    }
}
