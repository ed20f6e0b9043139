/* What this member knows about the members of its cluster. */
#include "node.h"

void node_conf_of_members(const struct node *n, struct raft_conf_state *ret)
{
    *ret = (struct raft_conf_state){.witness = n->members.witness};
    for (uint32_t i = 0; i < n->members.count; i++) {
        const struct member *m = &n->members.list[i];
        if (m->is_learner) {
            ret->learners[ret->learner_count++] = m->id;
        } else {
            ret->voters[ret->voter_count++] = m->id;
        }
    }
}

const struct members *node_known_members(const struct node *n)
{
    return n->members.count ? &n->members : &n->joined;
}

void node_members_json(void *ctx, struct buf *out)
{
    struct node *n = ctx;
    members_to_json(node_known_members(n), out);
}

uint64_t node_connected_ms(const struct node *n, uint64_t id)
{
    struct peer_stats all[MEMBERS_MAX];
    uint32_t count = peer_get_stats(n->peers, all, MEMBERS_MAX);
    uint64_t now = loop_now_ms(n->loop);
    for (uint32_t i = 0; i < count && i < MEMBERS_MAX; i++) {
        if (all[i].id == id && all[i].active) {
            uint64_t since = now - all[i].active_since_ms;
            return since ? since : 1;
        }
    }
    return 0;
}

bool node_propose_setting(struct node *n, const char *key, const char *value,
                          struct replica_proposal *p)
{
    const struct member *self = members_find(&n->members, n->id);
    if (self == NULL) {
        return false;
    }
    struct buf json = BUF_INIT(1 << 20);
    uint64_t request = node_next_request_id(n);
    member_change_setting_json(self, key, value, &json);
    *p = (struct replica_proposal){
        .id = request,
        .type = RAFT_ENTRY_CONF_CHANGE,
        .data = proto_conf_change(request, RAFT_CONF_UPDATE_NODE, n->id,
                                  buf_slice(&json)),
        .done = p->done,
    };
    buf_release(&json);
    return replica_propose_leading(n->replica, p) == 0;
}
