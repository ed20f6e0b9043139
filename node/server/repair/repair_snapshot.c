/*
 * A member without a store requests a snapshot from another member. The
 * snapshot arrives like any other, and snapshot_in.c installs it.
 *
 *   POST /cofre/image {"member":"ID","index":N}
 *   POST /cofre/entries: see committed.c
 *
 * etcd and earlier versions of cofre do not support this request. They send
 * a snapshot only to a follower whose log ends before theirs begins. When no
 * connected member supports the request, this member therefore requests a
 * transfer of the leadership, and rejects the appends of the new leader, as a
 * follower with an empty log does.
 */
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>

#include "base/log.h"
#include "base/text.h"
#include "proto/proto.h"
#include "repair.h"
#include "server/member/node.h"
#include "server/membership/membership.h"
#include "server/peers/fetch.h"

enum {
    POLL_MS = 250,
    REQUEST_TIMEOUT_MS = 5000,
    PAUSE_MS = 1000, /* after a response other than 202 */
    /* from the 202 response to the first byte of the snapshot */
    SNAPSHOT_WAIT_MS = 5000,
    REJECT_MS = 30000, /* how long appends are rejected */
    LOG_INTERVAL_MS = 30000,
    BODY_MAX = 128,
};

/* Whether a snapshot is being received or installed. *ret_bytes: bytes
 * received; may be NULL. */
bool node_repair_receives_snapshot(const struct node *n, uint64_t *ret_bytes)
{
    struct peer_stats all[MEMBERS_MAX];
    uint32_t count = peer_get_stats(n->peers, all, MEMBERS_MAX);
    bool is_under_way = n->snapshots.install != NULL;
    for (uint32_t i = 0; i < count && i < MEMBERS_MAX; i++) {
        if (all[i].snapshots_under_way > 0) {
            is_under_way = true;
            if (ret_bytes) {
                *ret_bytes = all[i].snapshot_bytes;
            }
        }
    }
    return is_under_way;
}

/* Lists the connected members. The leader comes after the other voters, since
 * it has the most load, and before the standbys, which are far away. */
static uint32_t repair_snapshot_sources(struct node *n,
                                        const struct member **ret)
{
    uint64_t leader = replica_status(n->replica)->leader;
    uint32_t count = 0;
    for (int rank = 0; rank < 3; rank++) {
        for (uint32_t i = 0; i < n->joined.count; i++) {
            const struct member *m = &n->joined.list[i];
            if (rank == (m->is_standby ? 2 : m->id == leader) &&
                m->id != n->id && m->peer_url_count &&
                peer_is_active(n->peers, m->id)) {
                ret[count++] = m;
            }
        }
    }
    return count;
}

/* ---- members that do not support the request ---- */

static void repair_snapshot_provoke(struct node *n,
                                    const struct member *const *list,
                                    uint32_t count)
{
    struct node_repair *m = &n->repair;
    uint64_t now = loop_now_ms(n->loop);
    m->peers_without_support = 0;
    m->next_request_ms = now + REJECT_MS;
    /* The others must be a majority without this member's acknowledgements. */
    if (count < members_quorum(members_count_voters(&n->joined))) {
        return;
    }
    log_info("the other members send a snapshot only to a follower that is far "
             "behind; requesting a leadership transfer and rejecting entries "
             "to trigger one",
             LOG_ID("local-member-id", n->id));
    m->rejects_until_ms = m->next_request_ms;
    replica_transfer(n->replica, list[0]->id);
}

bool node_repair_rejects(struct node *n, struct raft_message *m)
{
    if (m->type != RAFT_MSG_APP ||
        loop_now_ms(n->loop) >= n->repair.rejects_until_ms) {
        return false;
    }
    struct raft_message answer = {
        .type = RAFT_MSG_APP_RESP,
        .to = m->from,
        .from = n->id,
        .term = m->term,
        .index = m->index,
        .reject = true,
    };
    peer_send(n->peers, &answer, 1);
    raft_message_release(m);
    return true;
}

/* ---- requests ---- */

static void repair_snapshot_post(struct node *n, const char *path,
                                 const char *type, struct slice body,
                                 void (*done)(void *ctx, int err, int status,
                                              const char *cluster_id,
                                              struct slice body))
{
    const struct member *source = members_find(&n->joined, n->repair.source_id);
    struct url url;
    if (!node_member_url(n, source, &url)) {
        return;
    }
    n->repair.is_requesting = true;
    node_fetch(n, &url, "POST", path, type, body, REQUEST_TIMEOUT_MS, done, n);
}

static void repair_snapshot_entries_answered(void *ctx, int err, int status,
                                             const char *cluster_id,
                                             struct slice body)
{
    struct node *n = ctx;
    n->repair.is_requesting = false;
    if (err == 0 && status == 204) {
        n->repair.next_source--; /* repeat the request: this source can send its
                                    store soon */
        n->repair.next_request_ms = 0;
    }
}

/* The source has not applied all entries before this member's log: see
 * repair_source.c. */
static void repair_snapshot_send_entries(struct node *n, uint64_t source_commit)
{
    struct raft_message m;
    struct buf body = BUF_INIT(NODE_COMMITTED_BYTES_MAX);
    if (!raft_give_committed(replica_raft(n->replica), source_commit, &m)) {
        return;
    }
    m.to = n->repair.source_id;
    log_info("sending committed entries to a member that is missing them",
             LOG_ID("remote-peer-id", m.to), LOG_UINT("after-index", m.index),
             LOG_UINT("entries", m.entry_count));
    node_committed_encode(n, &m, &body);
    raft_message_release(&m);
    repair_snapshot_post(n, PEER_ENTRIES_PATH, "application/octet-stream",
                         buf_slice(&body), repair_snapshot_entries_answered);
    buf_release(&body);
}

static void repair_snapshot_answered(void *ctx, int err, int status,
                                     const char *cluster_id, struct slice body)
{
    struct node *n = ctx;
    struct node_repair *m = &n->repair;
    uint64_t source_commit;
    m->is_requesting = false;
    if (err == 0) {
        m->peers_without_support =
            status == 404 ? m->peers_without_support + 1 : 0;
        m->peers_without_store = status == 410 ? m->peers_without_store + 1 : 0;
    }
    bool is_accepted = err == 0 && status == 202;
    m->next_request_ms =
        loop_now_ms(n->loop) + (is_accepted ? SNAPSHOT_WAIT_MS : PAUSE_MS);
    char text[BODY_MAX];
    snprintf(text, sizeof text, "%.*s", (int)body.size,
             (const char *)body.data);
    if (is_accepted) {
        m->expected_bytes = 0; /* earlier versions do not send the size */
        sscanf(text, NODE_SNAPSHOT_COMING, &m->expected_bytes);
    } else if (err == 0 && status == 503 &&
               sscanf(text, NODE_SNAPSHOT_BEHIND, &source_commit) == 1) {
        repair_snapshot_send_entries(n, source_commit);
    }
}

static void repair_snapshot_request(struct node *n, const struct member *source)
{
    struct node_repair *m = &n->repair;
    char body[BODY_MAX];
    int size = snprintf(body, sizeof body,
                        "{\"member\":\"%" PRIx64 "\",\"index\":%" PRIu64 "}",
                        n->id, m->log_base);
    m->source_id = source->id;
    log_info("requesting a snapshot from another member",
             LOG_ID("remote-peer-id", source->id));
    repair_snapshot_post(n, NODE_SNAPSHOT_PATH, "application/json",
                         slice_of(body, (size_t)size),
                         repair_snapshot_answered);
}

static void repair_snapshot_log_waiting(struct node *n, uint32_t connected)
{
    struct node_repair *m = &n->repair;
    uint64_t now = loop_now_ms(n->loop);
    if (now >= m->next_log_ms) {
        m->next_log_ms = now + LOG_INTERVAL_MS;
        log_warn("this member has no store; waiting for a snapshot from "
                 "another member",
                 LOG_ID("local-member-id", n->id),
                 LOG_UINT("members-connected", connected),
                 LOG_UINT("members", n->joined.count));
    }
}

static void repair_snapshot_poll(void *ctx)
{
    struct node *n = ctx;
    struct node_repair *m = &n->repair;
    const struct member *list[MEMBERS_MAX];
    uint32_t count = repair_snapshot_sources(n, list);
    if (count) {
        m->connected_ms = loop_now_ms(n->loop);
    }
    if (n->stopping || n->restarts || m->is_requesting ||
        node_repair_receives_snapshot(n, NULL) ||
        loop_now_ms(n->loop) < m->next_request_ms) {
        return;
    }
    if (m->next_source > 0) {
        repair_snapshot_log_waiting(n, count);
    }
    m->before_request(n, &(struct member_store_requests){
                             .denial_count = m->peers_without_store,
                             .waited_ms = loop_now_ms(n->loop) - m->started_ms,
                             .alone_ms = loop_now_ms(n->loop) - m->connected_ms,
                         });
    if (count == 0 || n->stopping || n->restarts) {
        return;
    }
    if (m->peers_without_support >= count) {
        repair_snapshot_provoke(n, list, count);
    } else {
        repair_snapshot_request(n, list[m->next_source++ % count]);
    }
}

void node_repair_request_start(
    struct node *n,
    void (*before_request)(struct node *n,
                           const struct member_store_requests *so_far))
{
    n->repair.before_request = before_request;
    n->repair.started_ms = n->repair.connected_ms = loop_now_ms(n->loop);
    n->repair.next_log_ms = n->repair.started_ms + LOG_INTERVAL_MS;
    n->repair.timer = timer_new(n->loop, repair_snapshot_poll, n);
    timer_start(n->repair.timer, POLL_MS, POLL_MS);
}

uint32_t node_repair_percent(const struct node *n)
{
    uint64_t bytes = 0;
    if (n->snapshots.install) {
        return 100;
    }
    if (!node_repair_receives_snapshot(n, &bytes) ||
        n->repair.expected_bytes == 0) {
        return 0;
    }
    /* The size of a snapshot differs a little from that of its store. */
    uint64_t percent = bytes * 100 / n->repair.expected_bytes;
    return percent < 99 ? (uint32_t)percent : 99;
}

const char *node_repair_state(struct node *n)
{
    struct node_repair *m = &n->repair;
    if (!m->lacks_store) {
        return kvdb_damage() || m->is_put_back ? "the store is damaged" : NULL;
    }
    if (n->snapshots.install) {
        return PROTO_REPAIR_PREFIX ": received a snapshot from another member";
    }
    if (!node_repair_receives_snapshot(n, NULL)) {
        return PROTO_REPAIR_PREFIX
            ": waiting for a snapshot from another member";
    }
    if (m->expected_bytes == 0) {
        return PROTO_REPAIR_PREFIX ": receiving a snapshot from another member";
    }
    snprintf(m->state, sizeof m->state,
             PROTO_REPAIR_PREFIX
             ", %u%%: receiving a snapshot from another member",
             node_repair_percent(n));
    return m->state;
}
