/* Logs which members to start while the cluster has no leader, because Raft's
 * own messages do not say it. */
#include "base/log.h"
#include "internal.h"
#include "plaintext.h"

enum { WAIT_MS = 3000, AGAIN_MS = 60000 };

/* Appends the names of the voters that do not answer. Returns whether the
 * others are no majority. */
static bool no_leader_find_missing(const struct node *n, struct buf *names)
{
    uint32_t voters = 0, missing = 0;
    for (uint32_t i = 0; i < n->members.count; i++) {
        const struct member *m = &n->members.list[i];
        if (m->is_learner) {
            continue;
        }
        voters++;
        if (m->id != n->id && !peer_is_active(n->peers, m->id)) {
            buf_printf(names, "%s%s", missing++ ? ", " : "",
                       m->name[0] ? m->name : m->peer_urls[0]);
        }
    }
    return (voters - missing) * 2 <= voters;
}

void node_no_leader_tick(struct node *n, uint64_t now_ms)
{
    if (replica_has_leader(n->replica) || n->repair.lacks_store) {
        n->no_leader_log_ms = now_ms + WAIT_MS;
        return;
    }
    if (now_ms < n->no_leader_log_ms) {
        return;
    }
    n->no_leader_log_ms = now_ms + AGAIN_MS;
    struct buf names = BUF_INIT(SIZE_MAX);
    if (!node_log_missing_tls(n) && no_leader_find_missing(n, &names)) {
        log_warn("the cluster has no leader, because a majority of its voters "
                 "does not answer",
                 LOG_STR("start-these", buf_text(&names)));
    }
    buf_release(&names);
}
