/*
 * The leader raises CORRUPT if members have different revisions at the same
 * applied index. Unlike a comparison of hashes, this reads no data, so it is
 * always on.
 */
#include "base/log.h"
#include "server/history/history.h"
#include "server/repair/corruption.h"
#include "state.h"
#include "survey.h"

/* 0: not known. */
static uint64_t revisions_epoch(struct node *n)
{
    const struct lineage *l = node_lineage(n);
    return l->count ? l->epochs[l->count - 1].id : 0;
}

static struct checkpoints *revisions_checkpoints(struct node *n)
{
    uint64_t index = mvcc_applied_index(n->store.mvcc);
    /* An idle member may have applied nothing since it opened this store. */
    if (index) {
        checkpoints_add(&n->repair.checkpoints, index,
                        mvcc_revision(n->store.mvcc));
    }
    return &n->repair.checkpoints;
}

static bool revisions_should_compare(const struct node *n)
{
    return !n->stopping && !n->repair.lacks_store && n->store.mvcc &&
           replica_status(n->replica)->role == RAFT_LEADER &&
           !apply_alarm_active(n->store.apply, PB__ALARM_TYPE__CORRUPT);
}

/* A member on another branch differs too, but is replaced automatically. An
 * older `store repair` drops the epochs. */
static bool revisions_has_same_log(struct node *n, const Pbf__Report *r)
{
    return r->leader == n->id && r->applied_term == replica_term(n->replica) &&
           (r->applied_epoch == 0 || r->applied_epoch == revisions_epoch(n));
}

void revisions_report(struct node *n, Pbf__Report *r)
{
    struct checkpoints *c = revisions_checkpoints(n);
    r->applied_epoch = revisions_epoch(n);
    r->applied_term = mvcc_applied_term(n->store.mvcc);
    r->checkpoint_indexes = c->indexes;
    r->checkpoint_revisions = c->revisions;
    r->n_checkpoint_indexes = r->n_checkpoint_revisions = CHECKPOINT_SLOTS;
}

enum survey_agreement revisions_compare(struct node *n, const Pbf__Report *r)
{
    enum survey_agreement result = SURVEY_UNCOMPARED;
    if (!revisions_should_compare(n) || !revisions_has_same_log(n, r) ||
        r->n_checkpoint_indexes != CHECKPOINT_SLOTS ||
        r->n_checkpoint_revisions != CHECKPOINT_SLOTS) {
        return result;
    }
    const struct checkpoints *c = revisions_checkpoints(n);
    for (int i = 0; i < CHECKPOINT_SLOTS; i++) {
        if (c->indexes[i] == 0 || c->indexes[i] != r->checkpoint_indexes[i]) {
            continue;
        }
        if (c->revisions[i] != r->checkpoint_revisions[i]) {
            log_error("a member has a different revision at the same log index",
                      LOG_ID("remote-peer-id", r->id),
                      LOG_UINT("index", c->indexes[i]),
                      LOG_INT("local-revision", c->revisions[i]),
                      LOG_INT("remote-revision", r->checkpoint_revisions[i]));
            return SURVEY_DIFFERS;
        }
        result = SURVEY_AGREES;
    }
    return result;
}

void revisions_tick(struct node *n)
{
    struct node_survey *s = n->survey;
    uint64_t differing[MEMBERS_MAX];
    uint32_t count = 0, agreeing = 1, all = 1;
    for (uint32_t i = 0; i < s->peer_count; i++) {
        all += s->peers[i]->agreement != SURVEY_UNCOMPARED ||
               !standby_is(n, s->peers[i]->id);
        agreeing += s->peers[i]->agreement == SURVEY_AGREES;
        if (s->peers[i]->agreement == SURVEY_DIFFERS) {
            differing[count++] = s->peers[i]->id;
        }
    }
    if (count == 0 || !revisions_should_compare(n)) {
        s->revisions_refresh = 0;
    } else if (s->revisions_refresh == 0) {
        /* Fresh reports of all members show which one is wrong. */
        s->revisions_refresh = node_survey_refresh(n);
    } else if (node_survey_has(n, s->revisions_refresh)) {
        if (agreeing <= all / 2) {
            differing[0] = count > all / 2 ? n->id : 0;
            count = 1;
        }
        s->revisions_refresh = 0;
        node_corruption_raise(n, differing, count);
    }
}
