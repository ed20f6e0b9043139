/*
 * Committed entries from a member that cannot lead. Two kinds of member may be
 * the only one that has certain entries, or that knows that they are committed:
 *
 *   - A member that has lost its store may have the newest log. Without a store
 *     it has no configuration to count votes by, so it cannot lead, and
 *     it votes for no member with an older log. The stores of the others may
 *     end before its log begins.
 *   - A member that was removed. Without the commit index, the others would use
 *     the old configuration, and might need the vote of this member for ever.
 *
 * It sends these entries to the others. That is safe, because committed entries
 * never change: see raft_take_committed().
 *
 *   POST /cofre/entries: the cluster ID in 8 bytes, big endian, and a MSG_APP
 *     204  appended
 *     409  the entries do not follow the log here
 *     410  the sender was removed, and the commit of that is durable here
 */
#include "base/bug.h"
#include "base/endian.h"
#include "base/err.h"
#include "membership.h"
#include "server/member/node.h"

enum { CLUSTER_ID_BYTES = 8 };

bool node_is_removal_durable(const struct node *n, uint64_t id)
{
    uint64_t durable = replica_status(n->replica)->durable_commit;
    return members_is_removed(&n->members, id) &&
           (n->conf_index <= durable || HAS_BUG(CONF_COMMIT_LOST));
}

int node_committed_receive(struct node *n, struct raft_message *m)
{
    int err = 0;
    if (m->type != RAFT_MSG_APP || m->to != n->id) {
        err = ERR_MISMATCH;
    } else if (node_is_removal_durable(n, m->from)) {
        err = ERR_REMOVED;
    }
    if (err) {
        raft_message_release(m);
        return err;
    }
    err = raft_take_committed(replica_raft(n->replica), m);
    return err == ERR_NOT_FOUND ? ERR_AGAIN : err;
}

void node_committed_encode(const struct node *n, const struct raft_message *m,
                           struct buf *out)
{
    uint8_t cluster_id[CLUSTER_ID_BYTES];
    put_be64(cluster_id, n->cluster_id);
    buf_append_slice(out, slice_of(cluster_id, sizeof cluster_id));
    peer_encode_message(m, out);
}

void node_committed_answer(struct node *n, struct slice body,
                           struct peer_request *rq)
{
    struct raft_message m;
    if (body.size < CLUSTER_ID_BYTES || get_be64(body.data) != n->cluster_id) {
        peer_answer_text(rq, 412, "cluster ID mismatch\n");
        return;
    }
    body = slice_of(body.data + CLUSTER_ID_BYTES, body.size - CLUSTER_ID_BYTES);
    if (peer_decode_message(body, &m) != 0) {
        peer_answer_text(rq, 400, "not a Raft message\n");
        return;
    }
    switch (node_committed_receive(n, &m)) {
    case 0:
        peer_answer_text(rq, 204, "");
        break;
    case ERR_AGAIN:
        peer_answer_text(
            rq, 409, "the entries are not contiguous with this member's log\n");
        break;
    case ERR_REMOVED:
        peer_answer_text(rq, 410, "the sender was removed from the cluster\n");
        break;
    default:
        peer_answer_text(rq, 400, "the message is not for this member\n");
    }
}
