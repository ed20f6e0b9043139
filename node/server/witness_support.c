/* Before the leader adds a witness it queries each other voter: an etcd, or a
 * cofre of an older version, could not continue with the witness when the
 * leader fails. */
#include "base/log.h"
#include "internal.h"

enum { SUPPORT_TIMEOUT_MS = 2000 };

static bool witness_support_has(const struct node_witness_support *s,
                                uint64_t id)
{
    for (uint32_t i = 0; i < s->count; i++) {
        if (s->ids[i] == id) {
            return true;
        }
    }
    return false;
}

static void witness_support_answered(void *ctx, int err, int status,
                                     const char *cluster_id, struct slice body)
{
    struct node *n = ctx;
    struct node_witness_support *s = &n->witness_support;
    const struct member *m = members_find(&n->members, s->requested);
    s->requested = 0;
    if (err == 0 && status == 200 && m && s->count < MEMBERS_MAX) {
        s->ids[s->count++] = m->id;
        s->lacking = 0;
    } else if (err == 0 && status == 404 && m && s->lacking != m->id) {
        s->lacking = m->id;
        log_warn("the witness is not used, because a member does not support "
                 "it: it is an etcd, or an older version of cofre",
                 LOG_STR("member", m->name), LOG_ID("member-id", m->id));
    }
}

bool node_witness_is_supported(struct node *n)
{
    struct node_witness_support *s = &n->witness_support;
    for (uint32_t i = 0; i < n->members.count; i++) {
        const struct member *m = &n->members.list[i];
        if (m->id == n->id || m->is_learner || witness_support_has(s, m->id)) {
            continue;
        }
        if (s->requested == 0 &&
            node_get(n, m->peer_urls[0], NODE_WITNESS_PATH, SUPPORT_TIMEOUT_MS,
                     witness_support_answered, n)) {
            s->requested = m->id;
        }
        return false;
    }
    return true;
}
