/*
 * Cluster membership changes (dissertation 4). As in etcd, a configuration
 * takes effect when its entry is applied, not when it is appended. Majorities
 * of any two configurations in use overlap, because only one change may be
 * pending, and because a member does not start an election before it has
 * applied all committed changes (election.c).
 */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/buf.h"
#include "base/err.h"
#include "internal.h"

static bool contains(const uint64_t *ids, uint32_t count, uint64_t id)
{
    for (uint32_t i = 0; i < count; i++) {
        if (ids[i] == id) {
            return true;
        }
    }
    return false;
}

static void raft_membership_insert(uint64_t *ids, uint32_t *count, uint64_t id)
{
    uint32_t at = *count;
    for (; at > 0 && ids[at - 1] > id; at--) {
        ids[at] = ids[at - 1];
    }
    ids[at] = id;
    (*count)++;
}

static void raft_membership_delete(uint64_t *ids, uint32_t *count, uint64_t id)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < *count; i++) {
        if (ids[i] != id) {
            ids[kept++] = ids[i];
        }
    }
    *count = kept;
}

bool raft_membership_votes(const struct raft_conf_state *conf, uint64_t id)
{
    return contains(conf->voters, conf->voter_count, id);
}

bool raft_membership_learns(const struct raft_conf_state *conf, uint64_t id)
{
    return contains(conf->learners, conf->learner_count, id);
}

bool raft_membership_has(const struct raft_conf_state *conf, uint64_t id)
{
    return raft_membership_votes(conf, id) || raft_membership_learns(conf, id);
}

static bool ascending(const uint64_t *ids, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        if (ids[i] == 0 || (i > 0 && ids[i - 1] >= ids[i])) {
            return false;
        }
    }
    return true;
}

bool raft_membership_valid(const struct raft_conf_state *conf)
{
    if (conf->voter_count > RAFT_MEMBERS_MAX ||
        conf->learner_count > RAFT_MEMBERS_MAX ||
        conf->voter_count + conf->learner_count > RAFT_MEMBERS_MAX ||
        !ascending(conf->voters, conf->voter_count) ||
        !ascending(conf->learners, conf->learner_count)) {
        return false;
    }
    for (uint32_t i = 0; i < conf->learner_count; i++) {
        if (raft_membership_votes(conf, conf->learners[i])) {
            return false;
        }
    }
    return true;
}

/* ---- the peers ---- */

static void raft_membership_add_peer(struct raft *r, struct raft_peer *to,
                                     uint64_t id, bool is_learner)
{
    struct raft_peer *known = raft_progress_find(r, id);
    if (known) {
        *to = *known;
        known->inflight = NULL; /* moved */
        to->is_learner = is_learner;
        return;
    }
    raft_progress_init(to, id, is_learner, raft_log_last(&r->log) + 1);
    if (id == r->config.id) {
        to->match = r->log.stable;
        to->state = RAFT_REPLICATE;
    }
}

static void rebuild_peers(struct raft *r)
{
    const struct raft_conf_state *c = &r->conf;
    uint32_t count = c->voter_count + c->learner_count;
    struct raft_peer *peers = mem_zalloc((count + 1) * sizeof *peers);
    uint32_t v = 0;
    uint32_t l = 0;
    for (uint32_t i = 0; i < count; i++) {
        bool voter = l == c->learner_count ||
                     (v < c->voter_count && c->voters[v] < c->learners[l]);
        raft_membership_add_peer(r, &peers[i],
                                 voter ? c->voters[v] : c->learners[l], !voter);
        v += voter;
        l += !voter;
    }
    for (uint32_t i = 0; i < r->peer_count; i++) {
        raft_progress_release(&r->peers[i]);
    }
    free(r->peers);
    r->peers = peers;
    r->peer_count = count;
}

static void print_ids(struct buf *b, const char *name, const uint64_t *ids,
                      uint32_t count)
{
    buf_printf(b, "%s=(", name);
    for (uint32_t i = 0; i < count; i++) {
        buf_printf(b, i ? " %" PRIx64 : "%" PRIx64, ids[i]);
    }
    buf_append_byte(b, ')');
}

static void note_switch(struct raft *r)
{
    struct buf b = BUF_INIT(4096);
    print_ids(&b, "voters", r->conf.voters, r->conf.voter_count);
    if (r->conf.learner_count) {
        buf_append_byte(&b, ' ');
        print_ids(&b, "learners", r->conf.learners, r->conf.learner_count);
    }
    raft_note(r, "%" PRIx64 " switched to configuration %.*s", r->config.id,
              (int)b.size, (const char *)b.data);
    buf_release(&b);
}

/*
 * The leader's part of a configuration change. With a smaller majority, waiting
 * entries may be committed, and reads confirmed, immediately.
 *
 * A leader that was removed continues to lead, without accepting requests,
 * until the others know that the removal is committed and one of them takes
 * over (4.2.2). If it stopped immediately, the others would still count
 * majorities in the old configuration, and might need the vote of the removed
 * member for ever.
 */
static void leader_conf_switched(struct raft *r)
{
    r->flush = true;
    if (!raft_membership_votes(&r->conf, r->transferee)) {
        r->transferee = 0;
    }
    if (!raft_membership_votes(&r->conf, r->config.id)) {
        r->leaving = true;
        raft_read_drop_all(r);
        raft_transfer_away(r);
        return;
    }
    raft_replication_commit(r);
    raft_read_confirm(r);
}

void raft_membership_switch(struct raft *r, const struct raft_conf_state *conf)
{
    r->conf = *conf;
    rebuild_peers(r);
    note_switch(r);
    if (r->role == RAFT_LEADER) {
        leader_conf_switched(r);
    } else if (r->role != RAFT_FOLLOWER &&
               !raft_membership_votes(&r->conf, r->config.id)) {
        raft_election_become_follower(r, r->term, 0);
    }
}

int raft_membership_init(struct raft *r, const struct raft_conf_state *conf)
{
    if (!raft_membership_valid(conf)) {
        return ERR_INVALID;
    }
    r->conf = *conf;
    rebuild_peers(r);
    return 0;
}

/* ---- changes ---- */

/* False when the change has no effect or is not allowed: the last voter must
 * stay, and the number of members is limited. */
static bool raft_membership_change(struct raft_conf_state *c,
                                   enum raft_conf_change_type type, uint64_t id)
{
    bool votes = raft_membership_votes(c, id);
    bool learns = contains(c->learners, c->learner_count, id);
    bool full = c->voter_count + c->learner_count == RAFT_MEMBERS_MAX;
    bool last_voter = votes && c->voter_count == 1;
    switch (type) {
    case RAFT_CONF_ADD_NODE:
        if (votes || (full && !learns)) {
            return false;
        }
        raft_membership_delete(c->learners, &c->learner_count, id);
        raft_membership_insert(c->voters, &c->voter_count, id);
        return true;
    case RAFT_CONF_ADD_LEARNER:
        if (learns || last_voter || (full && !votes)) {
            return false;
        }
        raft_membership_delete(c->voters, &c->voter_count, id);
        raft_membership_insert(c->learners, &c->learner_count, id);
        return true;
    case RAFT_CONF_REMOVE_NODE:
        if (!(votes || learns) || last_voter) {
            return false;
        }
        raft_membership_delete(c->voters, &c->voter_count, id);
        raft_membership_delete(c->learners, &c->learner_count, id);
        return true;
    case RAFT_CONF_UPDATE_NODE:
        break;
    }
    return false;
}

void raft_apply_conf_change(struct raft *r, enum raft_conf_change_type type,
                            uint64_t node_id, struct raft_conf_state *ret_conf)
{
    struct raft_conf_state next = r->conf;
    if (node_id != 0 && raft_membership_change(&next, type, node_id)) {
        raft_membership_switch(r, &next);
    }
    *ret_conf = r->conf;
}
