/* The witness in Raft's configuration. Its ID is a row of the store, in
 * hexadecimal, which is absent if there is no witness. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/log.h"
#include "base/metric.h"
#include "membership.h"
#include "server/member/node.h"
#include "server/member/state.h"

#define WITNESS_ROW "cofreWitness"

uint64_t node_witness_row_read(struct kvdb *db)
{
    struct slice row;
    char text[24];
    if (kvdb_get(db, KVDB_META, slice_str(WITNESS_ROW), &row) != 0) {
        return 0;
    }
    snprintf(text, sizeof text, "%.*s", (int)row.size, (const char *)row.data);
    return strtoull(text, NULL, 16);
}

void node_witness_row_stage(struct kvdb *db, uint64_t id)
{
    kvdb_stage_del(db, KVDB_META, slice_str(WITNESS_ROW));
    if (id) {
        char text[24];
        snprintf(text, sizeof text, "%" PRIx64, id);
        kvdb_stage_put(db, KVDB_META, slice_str(WITNESS_ROW), slice_str(text));
    }
}

bool node_voters_respond(const struct node *n)
{
    struct raft_progress all[MEMBERS_MAX];
    uint32_t count = replica_progress(n->replica, all, MEMBERS_MAX);
    for (uint32_t i = 0; i < count; i++) {
        if (!all[i].is_learner && all[i].is_silent) {
            return false;
        }
    }
    return true;
}

bool node_propose_witness(struct node *n, uint64_t id,
                          struct replica_proposal *p)
{
    char text[24];
    snprintf(text, sizeof text, "%" PRIx64, id);
    return node_propose_setting(n, MEMBER_CHANGE_WITNESS, text, p);
}

uint64_t node_witness_probe_ms(const struct node *n)
{
    return n->host.witness_probe_ms;
}

uint64_t node_former_witness(const struct node *n)
{
    return n->state.revoked_witness;
}

void node_forget_former_witness(struct node *n)
{
    n->state.revoked_witness = 0;
    node_state_save(n);
}

void node_witness_ask(void *ctx, const struct raft_witness_request *rq)
{
    struct node *n = ctx;
    NODE_EACH_FEATURE(f, n, ask_witness) {
        f->is->ask_witness(f->state, rq);
        return;
    }
    replica_witness_answered(n->replica, rq, RAFT_WITNESS_FAILED, 0);
}

static void node_witness_on_removed(struct replica_proposal *p, int err)
{
    container_of(p, struct node, witness_removal)->is_removing_witness = false;
}

static bool node_witness_is_built(const struct node *n)
{
    NODE_EACH_FEATURE(f, n, ask_witness) {
        return true;
    }
    return false;
}

/* cofre-recover learns from this metric that the majority needs one more. */
void node_witness_metrics(struct node *n, struct buf *out)
{
    if (n->members.witness && !node_witness_is_built(n)) {
        metric_gauge(out, "cofre_witness_available",
                     "Whether the witness could replace a member that fails.",
                     0);
    }
}

void node_witness_start(struct node *n)
{
    if (n->state.revoked_witness && !node_witness_is_built(n)) {
        log_warn("cannot revoke the witness, because this build of cofre does "
                 "not support --witness; do not start the removed members, "
                 "which could use it to elect a leader");
    }
}

/* A change of the members waits for the removal, too. */
void node_witness_tick(struct node *n)
{
    if (n->members.witness == 0 || node_witness_is_built(n) ||
        n->is_removing_witness ||
        replica_status(n->replica)->role != RAFT_LEADER ||
        !node_voters_respond(n) ||
        raft_conf_change_pending(replica_raft(n->replica))) {
        return;
    }
    n->witness_removal.done = node_witness_on_removed;
    n->is_removing_witness = node_propose_witness(n, 0, &n->witness_removal);
    if (n->is_removing_witness) {
        log_warn("removing the witness from the cluster, because this build of "
                 "cofre does not support --witness",
                 LOG_ID("witness-id", n->members.witness));
    }
}
