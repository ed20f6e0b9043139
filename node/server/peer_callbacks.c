/* The callbacks of `peer`: messages, snapshots and connection events. */
#include "base/log.h"
#include "internal.h"
#include "server/history/history.h"
#include "server/lifecycle/executor.h"
#include "server/listeners/certificates.h"
#include "server/membership/membership.h"
#include "server/membership/versions.h"
#include "server/metrics/metrics.h"
#include "server/peers/plaintext.h"
#include "server/repair/repair.h"
#include "server/snapshots/snapshots.h"
#include "server/survey/survey.h"

static void peer_message(void *ctx, struct raft_message *m)
{
    struct node *n = ctx;
    if (n->state.phase == LIFECYCLE_REMOVED) {
        raft_message_release(m); /* it must not complete another's quorum */
    } else if (!node_repair_rejects(n, m)) {
        replica_step(n->replica, m);
    }
}

static void peer_unreachable(void *ctx, uint64_t id)
{
    struct node *n = ctx;
    raft_report_unreachable(replica_raft(n->replica), id);
}

static void peer_callbacks_snapshot(void *ctx, struct raft_message *m,
                                    const char *path, uint64_t bytes,
                                    struct peer_request *rq)
{
    node_measure_snapshot_arrived(ctx);
    node_snapshot_arrived(ctx, m, path, bytes, rq);
}

static void peer_snapshot_sent(void *ctx, uint64_t id, bool ok)
{
    node_measure_snapshot_sent(ctx, id, ok);
    node_snapshot_sent(ctx, id, ok);
}

/* Called when a peer has another cluster id. If that holds for a majority, and
 * no peer has ever accepted this member, the data directory here is the wrong
 * one; or a new cluster replaces the old one host by host, and this member is
 * one of the first. Such a member has not elected a leader yet, and waits. */
static void peer_other_cluster(void *ctx, uint64_t id)
{
    struct node *n = ctx;
    uint32_t refusals = 0;
    for (uint32_t i = 0; i < n->members.count; i++) {
        uint64_t peer = n->members.list[i].id;
        n->has_other_cluster[i] |= peer == id && !n->members.list[i].is_standby;
        refusals += n->has_other_cluster[i];
        n->was_accepted |= peer != n->id && peer_is_active(n->peers, peer);
    }
    uint32_t count = n->members.count - members_count_standbys(&n->members);
    if (n->was_accepted || n->stopping || refusals < members_quorum(count)) {
        return;
    }
    if (n->cluster_version == NULL) {
        log_warn("the peers belong to a different cluster; waiting for them to "
                 "be replaced",
                 LOG_ID("cluster-id", n->cluster_id));
        n->was_accepted = true; /* ends this check */
        return;
    }
    log_error("the peers and this data directory belong to different clusters",
              LOG_ID("cluster-id", n->cluster_id),
              LOG_STR("path", n->config->data_dir),
              LOG_STR("what-to-do",
                      "start this member with the data directory that "
                      "belongs to this cluster, or with the URLs of "
                      "the cluster that the data belongs to"));
    n->exit_status = 1;
    n->stopping = true;
    loop_stop(n->loop);
}

static bool peer_is_removed(void *ctx, uint64_t id)
{
    return node_is_removal_durable(ctx, id);
}

static bool peer_is_standby(void *ctx, uint64_t id)
{
    return standby_is(ctx, id);
}

void node_peers_start(struct node *n)
{
    struct peer_config pc = {
        .loop = n->loop,
        .self = n->id,
        .cluster_id = n->cluster_id,
        .own_urls = n->config->initial_advertise_peer_urls.text,
        .snapshot_dir = n->paths.snap,
        .election_timeout_ms = n->config->election_timeout_ms,
        .read_timeout_ms = (uint64_t)n->config->raft_read_timeout_ns / 1000000,
        .write_timeout_ms =
            (uint64_t)n->config->raft_write_timeout_ns / 1000000,
        .dials_plaintext = node_dials_plaintext(n),
        .callbacks = {.message = peer_message,
                      .snapshot = peer_callbacks_snapshot,
                      .unreachable = peer_unreachable,
                      .snapshot_sent = peer_snapshot_sent,
                      .removed = node_removal_reported,
                      .is_removed = peer_is_removed,
                      .is_standby = peer_is_standby,
                      .other_cluster = peer_other_cluster,
                      .history = node_history_text,
                      .compare_history = node_history_compare,
                      .met = node_versions_met,
                      .followed = node_versions_followed,
                      .members_json = node_members_json,
                      .version_json = node_version_json,
                      .request = node_peer_request,
                      .tls = node_dial_tls,
                      .ctx = n},
    };
    n->peers = peers_new(&pc);
    node_put_peers(n, node_known_members(n));
}
