/* Connects health/ to the member: passes on the loss of the leader's
 * connections, and logs the module's findings and decisions. */
#include "health.h"
#include "base/log.h"
#include "server/member/node.h"

/* Until a member has started and published its name, it has none. */
static const char *node_health_name(void *ctx, uint64_t id)
{
    const struct node *n = ctx;
    const struct member *m = members_find(node_known_members(n), id);
    if (m == NULL || (m->name[0] == '\0' && m->peer_url_count == 0)) {
        return "an unknown member";
    }
    return m->name[0] ? m->name : m->peer_urls[0];
}

void node_health_describe(struct node *n, uint64_t id, struct buf *out)
{
    health_describe(replica_health(n->replica), id, node_health_name, n, out);
}

/* Each member logs about all, so that the log of any one names the cause. */
static void node_health_log_causes(struct node *n, const struct health *h)
{
    struct node_health *seen = &n->health;
    const struct members *ms = node_known_members(n);
    struct node_slow_member slow[MEMBERS_MAX];
    uint32_t count = 0;
    for (uint32_t i = 0; i < ms->count; i++) {
        uint64_t id = ms->list[i].id, us;
        enum health_cause before = HEALTH_CAUSE_NONE;
        for (uint32_t k = 0; k < seen->slow_count; k++) {
            before = seen->slow[k].id == id ? seen->slow[k].cause : before;
        }
        enum health_cause now =
            health_member(h, id) ? health_cause(h, id, &us) : before;
        if (now != HEALTH_CAUSE_NONE) {
            slow[count++] = (struct node_slow_member){id, now};
        }
        if (now != before && now == HEALTH_CAUSE_NONE) {
            log_info("a member is no longer slow", LOG_ID("member-id", id),
                     LOG_STR("name", node_health_name(n, id)));
        } else if (now != before) {
            struct buf text = BUF_INIT(SIZE_MAX);
            node_health_describe(n, id, &text);
            log_warn("a member is slow", LOG_ID("member-id", id),
                     LOG_SLICE("cause", buf_slice(&text)));
            buf_release(&text);
        }
    }
    memcpy(seen->slow, slow, count * sizeof *slow);
    seen->slow_count = count;
}

/* Each obstacle is logged once in the life of the process. */
static void node_health_log_obstacles(struct node *n,
                                      const struct health_status *now)
{
    static const char *const texts[HEALTH_OBSTACLES] = {
        [HEALTH_OBSTACLE_NO_REPORTS] =
            "a member runs etcd or an older version of cofre and reports no "
            "latency measurements; using the default timeouts",
        [HEALTH_OBSTACLE_FIXED_TIMING] =
            "a member has --heartbeat-interval, --election-timeout or "
            "--pre-vote=false set; the other members use the default timeouts",
        [HEALTH_OBSTACLE_BAD_TIMING] = "the leader's election timeout is out "
                                       "of range; using the default timeouts",
        [HEALTH_OBSTACLE_NO_PRIORITY] = "all voters have --leader-priority=0; "
                                        "any of them can become the leader",
    };
    for (int i = 0; i < HEALTH_OBSTACLES; i++) {
        if (now->obstacles & ~n->health.obstacles & 1u << i) {
            log_info(
                texts[i],
                LOG_STR("name", node_health_name(n, now->obstacle_members[i])));
        }
    }
    n->health.obstacles |= now->obstacles;
}

static void node_health_log_transfer(struct node *n, const struct health *h)
{
    const struct health_status *now = health_status(h);
    struct buf text = BUF_INIT(SIZE_MAX);
    if (now->transfer_reason != HEALTH_REASON_DISK) {
        buf_append_str(&text, "the transferee has a higher --leader-priority");
    } else if (health_member(h, n->id)->flush_lag) {
        buf_append_str(&text, "the disk cannot keep up with writes");
    } else {
        node_health_describe(n, n->id, &text);
    }
    log_info("transferring leadership to a better-suited member",
             LOG_ID("transferee-member-id", now->transferee),
             LOG_STR("name", node_health_name(n, now->transferee)),
             LOG_SLICE("cause", buf_slice(&text)));
    buf_release(&text);
}

void node_health_tick(struct node *n)
{
    struct health *h = replica_health(n->replica);
    const struct health_status *now = health_status(h);
    struct node_health *seen = &n->health;
    uint64_t leader = replica_status(n->replica)->leader;
    bool is_connected = leader != n->id && peer_is_active(n->peers, leader);
    if (leader && leader == seen->connected_leader && !is_connected) {
        health_leader_disconnected(h);
    }
    seen->connected_leader = is_connected ? leader : 0;

    if (seen->election_ms && now->election_ms != seen->election_ms) {
        log_info("adjusted the timeouts to the measured latency",
                 LOG_DURATION("heartbeat-interval",
                              now->heartbeat_ms * UINT64_C(1000000)),
                 LOG_DURATION("election-timeout",
                              now->election_ms * UINT64_C(1000000)));
    }
    seen->election_ms = now->election_ms;
    node_health_log_causes(n, h);
    node_health_log_obstacles(n, now);
    if (now->transfer_count != seen->transfer_count) {
        seen->transfer_count = now->transfer_count;
        node_health_log_transfer(n, h);
    }
}
