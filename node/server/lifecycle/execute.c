/* The view of a running member, and its actions. Each action that outlasts a
 * crash saves the state before it has any other effect. */
#include <assert.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/log.h"
#include "internal.h"
#include "proto/proto.h"
#include "server/aside/aside.h"
#include "server/history/history.h"
#include "server/leadership/stop.h"
#include "server/member/state.h"
#include "server/neighbours/neighbours.h"
#include "server/neighbours/observe.h"
#include "server/peers/forward.h"
#include "server/process/restart.h"
#include "server/repair/repair.h"
#include "server/store/store.h"

enum {
    DECIDE_INTERVAL_MS = 200,
    POLL_MS = 1000, /* while a rule lacks evidence */
    PROPOSAL_PAUSE_MS = 1000,
    ABANDONED_MS = 5000, /* without a signal from the command */
};

/* A proposal may end after the member has stopped, so this is never freed. */
struct node_lifecycle {
    struct member_request request;
    uint64_t request_began_ms, signaled_ms;
    char *copy_age;
    bool has_damage;
    bool is_proposing;
    uint32_t proposal_count;
    uint64_t next_proposal_ms, decided_ms;
    bool is_executing; /* an action may call back into this file */
};

/* ---- the view ---- */

/* *ret borrows from the node, and from *own. */
static void execute_make_view(struct node *n, struct formation_report *own,
                              struct member_view *ret)
{
    const struct node_lifecycle *l = n->lifecycle;
    const struct raft_status *raft = replica_status(n->replica);
    uint64_t now = loop_now_ms(n->loop);
    node_observe_update(n);
    *own = node_own_report(n);
    /* While a snapshot is being installed, the lineage is not the store's. */
    own->lacks_store |= n->store.mvcc == NULL;
    *ret = (struct member_view){
        .state = &n->state,
        .own = own,
        .hosts = n->observer->hosts,
        .host_count = n->observer->count,
        .has_joined = n->has_joined,
        .is_listed = members_find(&n->members, n->id) != NULL,
        .is_leader = raft->role == RAFT_LEADER,
        .leaderless_ms = replica_leaderless_ms(n->replica),
        .has_flushed = n->store.mvcc && mvcc_durable_index(n->store.mvcc),
        .has_compared = node_aside_is_compared(n),
        .has_lost_entries = raft->lost_index != 0,
        .superseded_by = raft->superseded_by,
        .superseded_term = raft->superseded_term,
        .removal = node_removal_state(n),
        .may_propose = !l->is_proposing && now >= l->next_proposal_ms,
        .proposal_count = l->proposal_count,
        .request_ms = now - l->request_began_ms,
        .copy_age = l->copy_age,
    };
    execute_view_store(n, ret);
}

/* ---- requests ---- */

static void execute_end_request(struct node *n, bool is_granted,
                                struct slice text)
{
    struct node_lifecycle *l = n->lifecycle;
    if (l->request.kind != MEMBER_NO_REQUEST) {
        node_request_respond(n, &l->request, is_granted, text);
    }
    l->request.kind = MEMBER_NO_REQUEST;
    if (n->observer) {
        n->observer->needs_log_ends = l->has_damage;
        /* The pledges must stay until the new history is reported. */
        n->observer->claim = n->state.recovers ? n->observer->claim : NULL;
    }
    free(l->copy_age);
    l->copy_age = NULL;
}

/* For an action after which the process does not continue. */
static void execute_abort_request(struct node *n, const char *why)
{
    execute_end_request(n, false, slice_str(why));
}

/* ---- actions that give up the data ---- */

static _Noreturn void execute_restart(struct node *n, int err)
{
    execute_abort_request(n, "this node is restarting to get the cluster's "
                             "data; check its log");
    log_flush(LOG_FLUSH_MS);
    if (err) {
        _exit(1);
    }
    restart_now();
}

static void execute_stop_removed(struct node *n, bool is_left_behind)
{
    log_warn("server error",
             LOG_STR("error", "the member has been permanently removed from "
                              "the cluster"));
    log_warn("data-dir used by this member must be removed",
             LOG_STR("data-dir", n->config->data_dir));
    execute_end_request(n, n->lifecycle->request.kind == MEMBER_LEAVE,
                        slice_str("the cluster has continued without this "
                                  "node, which will now join it again"));
    /* With --initial-cluster-state=auto the next start moves the data aside. */
    node_aside_record(n, is_left_behind);
    n->state.is_left_behind = is_left_behind;
    node_state_enter(n, LIFECYCLE_REMOVED);
    n->exit_status = 0;
    node_stop_clients(n);
}

static void execute_replace_self(struct node *n)
{
    const struct raft_status *now = replica_status(n->replica);
    log_error(
        "this member has acknowledged entries that are missing from its log: "
        "the data directory is an older copy, or the disk has lost writes",
        LOG_ID("local-member-id", n->id),
        LOG_UINT("last-index", now->last_index),
        LOG_UINT("acknowledged-index", now->lost_index),
        LOG_STR("path", n->config->data_dir));
    /* Nothing that was received in this pass gets a response. */
    int err = node_aside_record(n, false);
    execute_restart(n, err ? err : node_state_enter(n, LIFECYCLE_OUTDATED));
}

static void execute_supersede(struct node *n, const struct member_view *v,
                              const struct member_decision *d)
{
    const struct formation_report *r = d->host ? &d->host->report : NULL;
    log_error("this member's committed entries conflict with the cluster's, "
              "because the cluster continued from an older copy of a data "
              "directory or from a different snapshot; moving this member's "
              "data aside and requesting the cluster's data",
              LOG_ID("local-member-id", n->id), LOG_ID("remote-peer-id", d->id),
              LOG_INT("revision", node_lineage(n)->revision),
              LOG_STR("path", n->paths.member));
    const struct history theirs =
        r ? r->lineage.history : node_history_of_member(n, d->id);
    int err = node_aside_record(n, true);
    if (theirs.id) {
        n->state.history = theirs;
    }
    n->state.superseded_term =
        r && r->lineage.count ? r->lineage.epochs[r->lineage.count - 1].term
                              : v->superseded_term;
    n->state.survivor = 0;
    n->state.is_promoted |= !replica_is_learner(n->replica);
    const struct members *ms = r ? &r->members : node_known_members(n);
    execute_restart(n, err ? err : replacement_note_added(n, ms, n->id));
}

static void execute_yield(struct node *n, const struct member_host *to)
{
    log_warn(
        "this node was bootstrapped separately from an expected host, and its "
        "own cluster has no data; restarting to join that host's cluster",
        LOG_STR("host", to->name), LOG_ID("cluster-id", n->cluster_id));
    if (node_state_enter(n, LIFECYCLE_YIELDING) == 0) {
        n->restarts = true;
        node_stop(n);
    }
}

/* The service manager starts the node again, and cofre-start then looks for the
 * hosts again. */
static void execute_abandon(struct node *n, struct slice verdict)
{
    if (node_state_enter(n, LIFECYCLE_ABANDONED) != 0) {
        execute_abort_request(n, "cannot write to the data directory");
        return;
    }
    execute_end_request(n, true, verdict);
    node_request_await_exit(n);
    node_terminate(n, SIGTERM);
}

/* ---- recoveries ---- */

static void execute_claim(struct node *n)
{
    log_warn("asking the other members to agree to a recovery on this one");
    n->observer->claim = &n->lifecycle->request;
    /* An earlier report may show a pledge to an earlier claim. */
    node_observe_forget(n, true);
}

/* A pledge that cannot be saved is not reported. */
static void execute_pledge(struct node *n, uint64_t survivor)
{
    uint64_t before = n->state.survivor;
    n->state.survivor = survivor;
    if (survivor != before) {
        if (node_state_save(n) != 0 && survivor) {
            n->state.survivor = before;
            return;
        }
        log_warn(survivor ? "agreed to a recovery on another member"
                          : "the recovery on another member has ended",
                 LOG_ID("remote-peer-id", survivor ? survivor : before));
    }
    if (survivor) {
        n->observer->claim = NULL;
        /* An earlier report of the survivor lacks this claim. */
        node_observe_forget(n, true);
    }
}

static void execute_force(struct node *n, struct slice verdict)
{
    n->state.recovers = true;
    if (node_state_save(n) != 0) {
        n->state.recovers = false;
        execute_abort_request(n, "cannot write to the data directory");
        return;
    }
    log_warn("restarting to recover the cluster from this member");
    execute_end_request(n, true, verdict);
    n->restarts = true;
    node_stop_clients(n);
}

/* The connections and the store's rows depend on the history, so the process
 * begins again. */
static void execute_follow(struct node *n, const struct member_host *to)
{
    log_warn("the cluster has been recovered; this standby keeps its data and "
             "continues in the new history",
             LOG_STR("host", to->name),
             LOG_ID("history-id", to->report.lineage.history.id));
    n->state.followed_from = n->state.history.id;
    n->state.history = to->report.lineage.history;
    /* That host may go down again before this one has caught up. */
    n->state.survivor = to->report.member_id;
    execute_restart(n, node_state_save(n));
}

/* ---- membership ---- */

static void execute_on_proposed(void *ctx, int err)
{
    struct node *n = ctx;
    n->lifecycle->is_proposing = false;
    n->lifecycle->next_proposal_ms = loop_now_ms(n->loop) + PROPOSAL_PAUSE_MS;
}

static void execute_propose(struct node *n, const struct member_decision *d)
{
    assert(!n->lifecycle->is_proposing);
    n->lifecycle->is_proposing = true;
    n->lifecycle->proposal_count++;
    if (d->action == MEMBER_TRANSFER) {
        replica_move_leader(n->replica, d->id);
        execute_on_proposed(n, 0);
    } else if (d->action == MEMBER_REMOVE) {
        api_remove(n->api, d->id, execute_on_proposed, n);
    } else if (d->id == n->id) {
        node_forward_promote(n, d->id, "", execute_on_proposed, n);
    } else {
        api_promote(n->api, d->id, execute_on_proposed, n);
    }
}

static void execute_finish_join(struct node *n)
{
    log_info(node_aside_delete_log(n) ? "this member has been replaced "
                                        "successfully; deleted its damaged log"
                                      : "this member has joined the cluster",
             LOG_STR("path", n->paths.wal), LOG_ID("local-member-id", n->id));
    n->state.is_promoted = false;
    lifecycle_enter(&n->state, LIFECYCLE_NORMAL);
    node_state_save_async(n, NULL);
}

/* ---- decide and execute ---- */

/* Returns whether the view has changed, so that the next action may follow. */
static bool execute_action(struct node *n, const struct member_view *v,
                           const struct member_decision *d)
{
    switch (d->action) {
    case MEMBER_WAIT:
        return false;
    case MEMBER_STOP_REMOVED:
    case MEMBER_STOP_LEFT_BEHIND:
        execute_stop_removed(n, d->action == MEMBER_STOP_LEFT_BEHIND);
        return false;
    case MEMBER_REPLACE_SELF:
        execute_replace_self(n);
        return false;
    case MEMBER_SUPERSEDE:
        execute_supersede(n, v, d);
        return false;
    case MEMBER_YIELD:
        execute_yield(n, d->host);
        return false;
    case MEMBER_ABANDON:
        execute_abandon(n, buf_slice(&d->text));
        return false;
    case MEMBER_SET_STORE_ASIDE:
        execute_set_store_aside(n);
        return false;
    case MEMBER_PUT_STORE_BACK:
        execute_restart_with_damaged(n);
        return false;
    case MEMBER_FINISH_REPAIR:
        execute_finish_repair(n);
        break;
    case MEMBER_CLAIM:
        execute_claim(n);
        break;
    case MEMBER_PLEDGE:
        execute_pledge(n, d->id);
        return false;
    case MEMBER_FORCE:
        execute_force(n, buf_slice(&d->text));
        return false;
    case MEMBER_FOLLOW:
        execute_follow(n, d->host);
        return false;
    case MEMBER_REJECT_RECOVERY:
        /* After a failed write, this lasts until a restart. */
        n->state.rejected_history_id = d->id;
        node_state_save(n);
        break;
    case MEMBER_CONFIRM_REMOVAL:
        node_removal_confirm(n);
        break;
    case MEMBER_PROMOTE:
    case MEMBER_TRANSFER:
    case MEMBER_REMOVE:
        execute_propose(n, d);
        break;
    case MEMBER_FINISH_JOIN:
        execute_finish_join(n);
        break;
    case MEMBER_GRANT:
    case MEMBER_REFUSE:
        execute_end_request(n, d->action == MEMBER_GRANT, buf_slice(&d->text));
        break;
    default:
        assert(!"an action of a start");
    }
    return true;
}

/* The same fault may have damaged the other stores since their last reports.
 * Returns whether the damage is new. */
static bool execute_note_damage(struct node *n)
{
    bool is_new = !n->lifecycle->has_damage && !n->repair.lacks_store &&
                  node_repair_state(n);
    if (is_new) {
        n->lifecycle->has_damage = n->observer->needs_log_ends = true;
        node_observe_forget(n, true);
    }
    return is_new;
}

/* `event` has the fields of the view that hold only now. */
static void execute_decide(struct node *n, const struct member_view *event)
{
    struct node_lifecycle *l = n->lifecycle;
    if (n->observer == NULL || l->is_executing) {
        return;
    }
    l->is_executing = true;
    l->decided_ms = loop_now_ms(n->loop);
    for (bool continues = true; continues && !n->stopping && !n->restarts;) {
        struct formation_report own;
        struct member_view v;
        struct member_decision d;
        execute_note_damage(n);
        execute_make_view(n, &own, &v);
        v.told = event->told;
        if (event->request.kind != MEMBER_NO_REQUEST) {
            v.request = l->request; /* An action may have ended it. */
        }
        v.claim = event->claim;
        v.claim_lost = event->claim_lost;
        v.store_requests = event->store_requests;
        member_decide(&v, &d);
        if (d.repair_obstacle) {
            node_repair_log_damage(n, d.repair_obstacle);
        }
        continues = execute_action(n, &v, &d);
        if (d.needs_reports && !n->stopping) {
            node_observe_ask_all(n, POLL_MS);
        }
        buf_release(&d.text);
    }
    l->is_executing = false;
}

static const struct member_view no_event;

void node_lifecycle_pass(struct node *n)
{
    const struct raft_status *now = replica_status(n->replica);
    if (now->superseded_by || now->lost_index ||
        (n->observer && execute_note_damage(n))) {
        execute_decide(n, &no_event);
    }
}

void node_lifecycle_tick(struct node *n)
{
    node_observe_tick(n);
    if (n->lifecycle->request.kind != MEMBER_NO_REQUEST &&
        loop_now_ms(n->loop) - n->lifecycle->signaled_ms >= ABANDONED_MS) {
        execute_abort_request(n, "the command was interrupted; run it again");
    }
    if (loop_now_ms(n->loop) - n->lifecycle->decided_ms >= DECIDE_INTERVAL_MS) {
        execute_decide(n, &no_event);
    }
}

void node_lifecycle_told(struct node *n, enum member_told told)
{
    execute_decide(n, &(struct member_view){.told = told});
    /* The last reports may be older than the reason for the rejection. */
    if (n->observer && !n->stopping) {
        node_observe_ask_all(n, DECIDE_INTERVAL_MS);
    }
}

void node_lifecycle_lacks_store(struct node *n,
                                const struct member_store_requests *so_far)
{
    execute_decide(n, &(struct member_view){.store_requests = so_far});
}

void node_host_answer(struct node *n, struct slice body,
                      struct peer_request *rq)
{
    struct formation_report claim;
    struct member_request request;
    if (node_read_claim(body, &request, &claim) == 0) {
        execute_decide(n, &(struct member_view){.claim = &claim,
                                                .claim_lost = request.lost});
        formation_report_release(&claim);
    }
    struct buf json = BUF_INIT(SIZE_MAX);
    const struct formation_report own = node_own_report(n);
    formation_report_encode(&own, &json);
    peer_answer(rq, 200, "application/json", buf_slice(&json));
    buf_release(&json);
}

static void execute_on_result(struct node *n, uint32_t index)
{
    execute_decide(n, &no_event);
    if (index < n->observer->expected_count && !n->stopping && n->store.mvcc) {
        struct formation_report own;
        struct member_view v;
        execute_make_view(n, &own, &v);
        node_neighbours_note(n, index, member_relation(&v, &v.hosts[index]));
    }
}

static void execute_begin_request(struct node *n,
                                  const struct member_request *rq)
{
    struct node_lifecycle *l = n->lifecycle;
    execute_abort_request(n, "another command has replaced this one");
    l->request = *rq;
    l->request_began_ms = loop_now_ms(n->loop);
    if (rq->kind == MEMBER_RECOVER) {
        l->copy_age = node_describe_copy_age(n);
        n->observer->needs_log_ends = true;
    }
    node_observe_forget(n, false);
}

/* A node that has no usable data may wait indefinitely. */
static void execute_request_at_start(struct node *n,
                                     const struct member_request *rq)
{
    const struct member_view v = {
        .state = &n->state, .start = &(struct member_start){0}, .request = *rq};
    struct member_decision d;
    n->lifecycle->request = *rq;
    member_decide(&v, &d);
    execute_action(n, &v, &d);
    buf_release(&d.text);
}

static void execute_on_signal(void *ctx)
{
    struct node *n = ctx;
    struct member_request rq;
    if (n->stopping || n->restarts || n->signal) {
        return;
    }
    if (node_request_take(n, &rq)) {
        (n->observer ? execute_begin_request : execute_request_at_start)(n,
                                                                         &rq);
    }
    n->lifecycle->signaled_ms = loop_now_ms(n->loop);
    execute_decide(
        n, &(struct member_view){.request.kind = n->lifecycle->request.kind});
}

void execute_listen(struct node *n)
{
    n->lifecycle = mem_zalloc(sizeof *n->lifecycle);
    node_requests_listen(waker_new(n->loop, execute_on_signal, n));
}

void node_lifecycle_start(struct node *n)
{
    node_aside_start(n);
    node_observe_start(n, execute_on_result);
}

void node_lifecycle_stop(struct node *n)
{
    if (n->lifecycle) {
        node_requests_listen(NULL);
        execute_abort_request(n, "this node is stopping; check its log");
    }
    node_observe_stop(n);
    node_aside_stop(n);
}
