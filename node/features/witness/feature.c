/*
 * The witness of --witness: passes Raft's requests to its storage, checks the
 * storage, and reports its trouble.
 *
 * Adding or removing the witness is a change of the configuration like any
 * other. The leader adds it when the number of voters is even, and all of them
 * respond and have found it in their storage. The leader removes it when their
 * number is odd, when no voter finds its state, when a voter uses a copy of the
 * storage, or when its state is obsolete because all members were restored from
 * an earlier time. The witness never counts towards a majority before the
 * change is applied.
 */
#include <inttypes.h>
#include <stdlib.h>
#include <time.h>

#include "base/bug.h"
#include "base/err.h"
#include "base/log.h"
#include "base/metric.h"
#include "base/table.h"
#include "base/text.h"
#include "member.h"

enum {
    /* Election timeouts between two checks of the storage: a minute. After a
     * failure the pause begins at one, and doubles up to this number. */
    WITNESS_CHECK_INTERVAL = 60,
    /* Long enough for a check of another cluster, and one of this member. */
    WITNESS_TAKEN_TIMEOUTS = 5 * WITNESS_CHECK_INTERVAL / 2,
};

static void witness_note_creation(struct witness_member *w, const char *error);
static const struct witness_stamp *witness_new_stamp(struct witness_member *w,
                                                     uint64_t id);
static void witness_continue_verifying(struct witness_member *w);
static void witness_on_created(void *ctx, uint64_t id, int err);
static bool witness_is_obsolete(const struct witness_member *w);
static void witness_upkeep(struct witness_member *w, uint64_t now_ms);
static void witness_on_stamped(void *ctx, int err,
                               const struct raft_witness_state *state);
static bool witness_is_unverified(struct witness_member *w);

/* Whether the request is due; if so, the caller must make it. */
static bool witness_schedule_take(struct witness_schedule *s,
                                  const struct node *n, uint64_t now_ms)
{
    if (now_ms < s->last_ms + s->pause * node_config(n)->election_timeout_ms) {
        return false;
    }
    s->last_ms = now_ms;
    s->pause = WITNESS_CHECK_INTERVAL;
    return true;
}

static void witness_schedule_retry(struct witness_schedule *s)
{
    s->pause = 1U << s->failures_in_row;
    if (s->pause < WITNESS_CHECK_INTERVAL) {
        s->failures_in_row++;
    } else {
        s->pause = WITNESS_CHECK_INTERVAL;
    }
}

/* Whether --witness is set and the number of voters is even. */
static bool witness_is_needed(const struct witness_member *w)
{
    const struct node *n = w->node;
    uint32_t voters = raft_conf(replica_raft(node_replica(n)))->voter_count;
    return w->storage && voters > 0 && voters % 2 == 0;
}

/* ---- Raft's requests ---- */

static void witness_feature_ask(void *state,
                                const struct raft_witness_request *rq)
{
    const struct witness_member *w = state;
    if (w->storage) {
        witness_ask(w->storage, rq);
    } else {
        replica_witness_answered(node_replica(w->node), rq, RAFT_WITNESS_FAILED,
                                 0);
    }
}

/* The store is searched because cluster IDs are not unique: all clusters that
 * began with the default URLs have the same ID. */
static bool witness_is_in_own_store(const struct witness_member *w)
{
    const struct node *n = w->node;
    const char *key = witness_key_name(w->storage);
    struct mvcc_kv kv;
    return key && node_members(n)->witness && node_mvcc(n) &&
           mvcc_get(node_mvcc(n), slice_str(key), &kv) == 0 &&
           witness_id_in(kv.value) == node_members(n)->witness;
}

/* Whether another cluster has overwritten the witness. It is then not replaced,
 * or the two would take turns, and neither would know when it has none. */
static bool witness_is_taken(const struct witness_member *w)
{
    const struct node *n = w->node;
    return w->is_missing && loop_now_ms(node_loop(n)) < w->taken_until_ms;
}

/* Why the witness could not complete a majority; NULL: no cause is known. */
static const char *witness_trouble(const struct witness_member *w)
{
    const struct node *n = w->node;
    if (w->storage == NULL) {
        return node_members(n)->witness ? "--witness is not set on this member"
                                        : NULL;
    }
    if (node_members(n)->witness == 0 && !witness_is_needed(w)) {
        return NULL;
    }
    if (witness_is_in_own_store(w)) {
        return "it is stored in this cluster, so it fails when the cluster "
               "does; set --witness to another cluster";
    }
    if (!w->is_reachable) {
        const char *error = witness_error(w->storage);
        return error ? error : "no response";
    }
    if (node_members(n)->witness == 0 || !w->is_missing) {
        return witness_is_obsolete(w)
                   ? "its state is ahead of the members; it is being replaced"
                   : w->creation_error;
    }
    if (w->is_recovered) {
        return "another member has continued alone after a forced recovery; "
               "this member will join it when they reconnect";
    }
    if (w->is_elsewhere) {
        return "its state is missing on this member, but another member can "
               "read it; check that the shared directory is mounted on this "
               "host";
    }
    if (witness_is_taken(w)) {
        return "another cluster, or this one before a recovery, has stored its "
               "witness there; give each cluster its own --witness";
    }
    return witness_is_revoked(w->storage)
               ? "its storage was restored from an older copy; it will be "
                 "replaced when all members are running"
               : "its state is missing; check that all members use the same "
                 "storage, and that no other cluster uses it";
}

/* Logs each cause of trouble once, and its end. */
static void witness_log(struct witness_member *w)
{
    const char *trouble = witness_trouble(w);
    if (trouble && (w->reported == NULL || strcmp(trouble, w->reported) != 0)) {
        log_warn("the witness is unavailable; if a member fails now, the "
                 "cluster will stop accepting writes",
                 LOG_STR("witness", w->place), LOG_STR("error", trouble));
    } else if (trouble == NULL && w->reported) {
        log_info("the witness is available again",
                 LOG_STR("witness", w->place));
    }
    free(w->reported);
    w->reported = trouble ? mem_strdup(trouble) : NULL;
}

static Pbf__NewerData *witness_newer_data(const struct witness_member *w,
                                          struct arena *arena)
{
    const struct raft_witness_state *s = &w->newer;
    uint64_t own = replica_status(node_replica(w->node))->last_index;
    uint64_t index =
        s->set_index > s->commit_index ? s->set_index : s->commit_index;
    const char *names = "";
    for (uint32_t i = 0; i < s->set_count; i++) {
        const struct member *m = members_find(node_members(w->node), s->set[i]);
        names = arena_printf(arena, "%s%s%s", names, i ? ", " : "",
                             m && m->name[0] ? m->name : "a removed member");
    }
    Pbf__NewerData *newer = arena_alloc(arena, sizeof *newer);
    pbf__newer_data__init(newer);
    newer->members = arena_strdup(arena, *names ? names : "another member");
    newer->since_s = s->set_time_s > 0 ? (int64_t)s->set_time_s : 0;
    newer->entries = index > own ? index - own : 1;
    return newer;
}

static char *witness_describe_newer(const Pbf__NewerData *newer,
                                    struct arena *arena)
{
    char since[32] = "an unknown time";
    time_t at = (time_t)newer->since_s;
    struct tm utc;
    if (at) {
        strftime(since, sizeof since, "%Y-%m-%dT%H:%M:%SZ",
                 gmtime_r(&at, &utc));
    }
    return arena_printf(
        arena,
        "%s, which has had newer data since %s or earlier (at least %" PRIu64
        " entries)",
        newer->members, since, newer->entries);
}

/* A cluster that runs changes its nonce at each check. A state of another
 * history that does not change is left over, or an old copy of this one's. */
static void witness_note_owner(struct witness_member *w,
                               const struct raft_witness_state *state)
{
    const struct node *n = w->node;
    uint64_t own = node_history_id(n), theirs = state ? state->history_id : 0;
    if (own == 0 || theirs == 0 || theirs == own) {
        w->taken_until_ms = 0;
    } else if (state->nonce != w->stored.nonce) {
        w->taken_until_ms =
            loop_now_ms(node_loop(n)) +
            WITNESS_TAKEN_TIMEOUTS * node_config(n)->election_timeout_ms;
    }
}

/* Notes the result of a request for the witness `id`; `state` NULL: the storage
 * has none. */
static void witness_note_storage(struct witness_member *w, bool is_reachable,
                                 uint64_t id,
                                 const struct raft_witness_state *state)
{
    if (is_reachable) {
        witness_note_owner(w, state);
    }
    w->stored = state ? *state : w->stored;
    is_reachable &= witness_error(w->storage) == NULL;
    bool is_missing = is_reachable && id != 0 &&
                      id == node_members(w->node)->witness &&
                      (state == NULL || state->id != id);
    w->is_recovered = is_missing && state && state->revoked == id;
    w->is_reachable = is_reachable;
    w->checked_ms = w->check.last_ms;
    w->is_missing = is_missing;
    w->is_elsewhere &= is_missing;
    w->lost_id = is_missing ? w->lost_id : 0;
    if (!is_reachable || is_missing) {
        witness_schedule_retry(&w->check);
    } else {
        w->check.failures_in_row = 0;
    }
    witness_log(w);
}

static void witness_on_answered(void *ctx,
                                const struct raft_witness_request *rq,
                                enum raft_witness_answer answer,
                                const struct raft_witness_state *state)
{
    struct witness_member *w = ctx;
    bool is_record = rq->kind == RAFT_WITNESS_RECORD;
    log_debug("witness request finished",
              LOG_STR("request", is_record ? "record" : "vote"),
              LOG_BOOL("granted", answer == RAFT_WITNESS_GRANTED),
              LOG_UINT("request-term", rq->term),
              LOG_UINT("current-term", replica_term(node_replica(w->node))),
              LOG_ID("witness-id", rq->witness),
              LOG_ID("stored-id", state ? state->id : 0));
    if (answer == RAFT_WITNESS_OLD_LOG && !is_record) {
        w->newer = *state;
        struct arena arena;
        arena_init(&arena);
        const char *newer =
            witness_describe_newer(witness_newer_data(w, &arena), &arena);
        log_warn(
            "this member cannot become the leader", LOG_STR("waits-for", newer),
            LOG_STR(
                "what-to-do",
                "start that member; if it is permanently lost, run "
                "cofre-recover on this host to continue without those writes"));
        arena_release(&arena);
    } else if (answer == RAFT_WITNESS_GRANTED && is_record) {
        w->record = *rq;
    }
    witness_note_storage(w, answer != RAFT_WITNESS_FAILED, rq->witness, state);
    replica_witness_answered(node_replica(w->node), rq, answer,
                             state ? state->term : 0);
}

/* Whether the state that was read last would give this member its vote. */
static bool witness_would_vote(const struct witness_member *w)
{
    const struct raft_status *now = replica_status(node_replica(w->node));
    struct raft_witness_state state = w->stored;
    const struct raft_witness_request rq = {
        .kind = RAFT_WITNESS_PRE_VOTE,
        .witness = node_members(w->node)->witness,
        .from = now->id,
        .term = state.term + 1,
        .log_term = now->last_term,
        .index = now->last_index,
        .member_count = 1,
        .members = {now->id},
    };
    return raft_witness_decide(&state, &rq) == RAFT_WITNESS_GRANTED;
}

static void witness_feature_report(void *state, Pbf__Report *r,
                                   struct arena *arena)
{
    const struct witness_member *w = state;
    const struct node *n = w->node;
    const struct raft_status *now = replica_status(node_replica(n));
    const char *trouble = witness_trouble(w);
    r->has_witness_flag = w->storage != NULL;
    r->witness_age_ms = r->witness_id && w->storage
                            ? loop_now_ms(node_loop(n)) - w->checked_ms
                            : 0;
    r->witness_error = arena_strdup(arena, trouble ? trouble : "");
    r->lacks_witness_vote = r->witness_id && !witness_would_vote(w);
    if (now->waits_for_newer) {
        r->newer = witness_newer_data(w, arena);
        r->newer_members = witness_describe_newer(r->newer, arena);
    }
}

static void witness_metrics(void *state, struct buf *out)
{
    const struct witness_member *w = state;
    const struct node *n = w->node;
    if (witness_is_needed(w) || node_members(n)->witness) {
        metric_gauge(out, "cofre_witness_available",
                     "Whether the witness could replace a member that fails.",
                     node_members(n)->witness && witness_trouble(w) == NULL &&
                         witness_would_vote(w));
        metric_gauge(out, "cofre_witness_in_use",
                     "Whether this leader is using the witness to commit "
                     "because a member is not responding.",
                     replica_status(node_replica(n))->uses_witness);
    }
}

/* ---- revocation by a forced recovery ---- */

static void witness_on_revoked(void *ctx, int err, bool was_missing)
{
    struct witness_member *w = ctx;
    struct node *n = w->node;
    w->is_revoking = false;
    if (err) {
        const char *error = witness_error(w->storage);
        witness_schedule_retry(&w->revocation);
        log_warn("cannot revoke the witness yet; do not start the removed "
                 "members, because they could use it to elect a leader",
                 LOG_STR("witness", w->place),
                 LOG_STR("error", error ? error : "no response"));
        return;
    }
    if (was_missing) {
        log_warn("the storage had no witness state to revoke; do not start the "
                 "removed members unless they use the same storage",
                 LOG_STR("witness", w->place));
    } else {
        log_info(
            "revoked the witness that the cluster used before the recovery",
            LOG_ID("witness-id", node_former_witness(n)));
    }
    node_forget_former_witness(n);
}

/* ---- checks ---- */

static void witness_on_checked(void *ctx, int err,
                               const struct raft_witness_state *state)
{
    struct witness_member *w = ctx;
    witness_note_storage(w, err == 0, w->checked_id, state);
    witness_verify_checked(w, state);
}

static void witness_check_storage(struct witness_member *w, uint64_t now_ms)
{
    struct node *n = w->node;
    /* A new witness is checked immediately, which shows a member whose storage
     * is not that of the leader. */
    if (w->checked_id != node_members(n)->witness) {
        w->checked_id = node_members(n)->witness;
        w->check = (struct witness_schedule){0};
        w->is_missing = false;
    }
    const struct raft_status *now = replica_status(node_replica(n));
    bool stamps = now->role == RAFT_LEADER && node_members(n)->witness != 0 &&
                  node_voters_respond(n) && !now->uses_witness;
    if (stamps && w->activity != WITNESS_IDLE) {
        return;
    }
    if (node_witness_probe_ms(n) > w->check.last_ms &&
        w->checked_ms == w->check.last_ms && w->check.pause > 1) {
        w->check.pause = 1;
    }
    if (stamps && witness_is_unverified(w)) {
        w->check.pause = 0;
    }
    if (!witness_schedule_take(&w->check, n, now_ms)) {
        return;
    }
    now = replica_status(node_replica(n));
    if (stamps) {
        witness_stamp(w->storage,
                      witness_new_stamp(w, node_members(n)->witness));
    } else if (now->uses_witness && w->is_reachable) {
        /* The other member reports by this index how much it lacks, should it
         * return alone. */
        w->record.index = now->last_index;
        witness_ask(w->storage, &w->record);
    } else {
        witness_check(w->storage, w->checked_id);
    }
}

static void witness_feature_tick(void *state)
{
    struct witness_member *w = state;
    struct node *n = w->node;
    uint64_t now_ms = loop_now_ms(node_loop(n));
    if (w->storage) {
        witness_tick(w->storage, now_ms);
        if (node_former_witness(n) && !w->is_revoking &&
            witness_schedule_take(&w->revocation, n, now_ms)) {
            w->is_revoking = true;
            witness_revoke(w->storage, node_former_witness(n));
        }
        witness_check_storage(w, now_ms);
        if (w->activity == WITNESS_VERIFYING) {
            witness_continue_verifying(w);
        }
        witness_save_seen(w);
    }
    if (now_ms < w->next_ms) {
        return;
    }
    w->next_ms = now_ms + node_config(n)->election_timeout_ms;
    bool leads = replica_status(node_replica(n))->role == RAFT_LEADER;
    if (leads) {
        witness_upkeep(w, now_ms);
    }
    if (w->creation_error &&
        !(leads && witness_is_needed(w) && node_voters_respond(n))) {
        witness_note_creation(w, NULL);
    }
}

static int witness_feature_start(void *state)
{
    struct witness_member *w = state;
    struct node *n = w->node;
    const char *place = config_text(node_config(n), "witness");
    const struct witness_callbacks callbacks = {
        .answered = witness_on_answered,
        .created = witness_on_created,
        .checked = witness_on_checked,
        .stamped = witness_on_stamped,
        .revoked = witness_on_revoked,
        .ctx = w,
    };
    char *why = NULL;
    w->is_reachable = true;
    if (place[0] == '\0') {
        if (node_former_witness(n)) {
            log_warn(
                "cannot revoke the witness without --witness; do not start the "
                "removed members, because they could use it to elect a leader");
        }
        return 0;
    }
    w->place = text_url_without_user(place);
    int err = witness_open(node_loop(n), place, &callbacks, &w->storage, &why);
    if (err) {
        log_error("cannot use the witness", LOG_STR("witness", w->place),
                  LOG_STR("error", why));
        free(why);
        return err;
    }
    witness_open_seen(w);
    return 0;
}

static void witness_feature_close(void *state)
{
    struct witness_member *w = state;
    witness_close_seen(w);
    witness_close(w->storage);
    free(w->creation_error);
    free(w->reported);
    free(w->place);
}

static int witness_configure(struct config *c, struct buf *why)
{
    c->feature_needs_root |= config_text(c, "witness")[0] != '\0';
    return 0;
}

static const struct feature_peer_route peer_routes[] = {
    {WITNESS_VERIFY_PATH, false, witness_verify_answer},
    {0},
};

/* ---- the leader adds and removes the witness ---- */

static void witness_on_applied(struct replica_proposal *p, int err)
{
    struct witness_member *w = container_of(p, struct witness_member, proposal);
    w->is_proposing = false;
}

static void witness_propose(struct witness_member *w, uint64_t id)
{
    w->proposal.done = witness_on_applied;
    /* After a failure the next upkeep tries again. */
    w->is_proposing = node_propose_witness(w->node, id, &w->proposal);
}

/* `error` is NULL after a success, and when this member cannot try again. */
static void witness_note_creation(struct witness_member *w, const char *error)
{
    free(w->creation_error);
    w->creation_error = error ? mem_strdup(error) : NULL;
    if (error == NULL) {
        w->creation = (struct witness_schedule){0};
    }
    witness_log(w);
}

/* Prepares w->stamp for the storage. */
static const struct witness_stamp *witness_new_stamp(struct witness_member *w,
                                                     uint64_t id)
{
    struct node *n = w->node;
    const struct raft_status *now = replica_status(node_replica(n));
    w->activity = WITNESS_STAMPING;
    w->stamp_term = now->term;
    w->is_stamp_new = id != node_members(n)->witness;
    w->stamp = (struct witness_stamp){
        .id = id,
        .nonce = node_random(),
        .history_id = node_history_id(n),
        .commit_term = raft_term_at(replica_raft(node_replica(n)), now->commit),
        .commit_index = now->commit,
    };
    return &w->stamp;
}

static void witness_begin_verifying(struct witness_member *w, bool is_search)
{
    w->activity = WITNESS_VERIFYING;
    witness_verify_begin(w, &w->stamp, is_search);
}

/* If another voter has the state, the storage of this leader is the wrong one,
 * such as the mount point of a share that is not mounted. */
static void witness_end_search(struct witness_member *w,
                               enum witness_verify_result result)
{
    w->is_elsewhere = result == WITNESS_VERIFY_COPY;
    if (!w->is_elsewhere && result != WITNESS_VERIFY_SILENT) {
        w->lost_id = w->stamp.id;
        w->next_ms = 0;
    }
    witness_log(w);
}

/* Runs each heartbeat interval in WITNESS_VERIFYING. */
static void witness_continue_verifying(struct witness_member *w)
{
    static const char *const causes[] = {
        [WITNESS_VERIFY_COPY] =
            "uses a copy of the storage; all members must use the same storage",
        [WITNESS_VERIFY_MISSING] =
            "reports that its state is missing; check that all members use the "
            "same storage, and that no other cluster uses it",
        [WITNESS_VERIFY_UNSUPPORTED] =
            "does not support a witness: it runs etcd, an older version of "
            "cofre or a build without --witness",
    };
    struct node *n = w->node;
    uint64_t id;
    /* A voter reads one nonce at a time, so a deposed leader would disturb its
     * successor. */
    if (replica_status(node_replica(n))->role != RAFT_LEADER) {
        w->activity = WITNESS_IDLE;
        return;
    }
    enum witness_verify_result result = witness_verify_poll(w, &id);
    const struct member *m = members_find(node_members(n), id);
    bool is_new = w->is_stamp_new;
    if (result == WITNESS_VERIFY_PENDING) {
        return;
    }
    w->activity = WITNESS_IDLE;
    if (w->verify.is_search) {
        witness_end_search(w, result);
        return;
    }
    if (result == WITNESS_VERIFY_SAME) {
        w->verified_id = is_new ? w->stamp.id : 0;
        w->next_ms = 0;
        witness_note_creation(w, NULL);
        return;
    }
    witness_schedule_retry(is_new ? &w->creation : &w->check);
    w->copied_id = result == WITNESS_VERIFY_COPY ? w->stamp.id : 0;
    if (m && result != WITNESS_VERIFY_SILENT) {
        char *error = mem_printf(
            "%s %s", m->name[0] ? m->name : m->peer_urls[0], causes[result]);
        witness_note_creation(w, error);
        free(error);
    }
}

static void witness_on_created(void *ctx, uint64_t id, int err)
{
    struct witness_member *w = ctx;
    w->activity = WITNESS_IDLE;
    if (err == 0) {
        w->is_reachable = true;
        witness_begin_verifying(w, false);
        return;
    }
    witness_schedule_retry(&w->creation);
    if (err == ERR_REFUSED) {
        log_warn("the storage contains the witness of an earlier or different "
                 "cluster; it will be replaced",
                 LOG_STR("witness", w->place));
    } else {
        const char *error = witness_error(w->storage);
        witness_note_creation(w, error ? error : "no response");
    }
}

/* Ids of witnesses are odd, see witness.c. */
static uint64_t witness_new_id(const struct node *n)
{
    const struct raft_status *now = replica_status(node_replica(n));
    return (HAS_BUG(LIFE_WITNESS_ID_DERIVED)
                ? table_hash_u64(node_id(n), now->term)
                : node_random()) |
           1;
}

/* A leader has every committed entry, so a state that names another one, or a
 * later term, comes from a log that this leader does not continue. */
static bool witness_state_is_foreign(const struct node *n,
                                     const struct raft_witness_state *s)
{
    const struct raft_status *now = replica_status(node_replica(n));
    const struct lineage stamped = {
        .index = s->commit_index,
        .count = s->commit_term != 0,
        .epochs[0] = {.term = s->commit_term, .index = s->commit_index}};
    enum lineage_relation relation =
        lineage_compare(&stamped, raft_lineage(replica_raft(node_replica(n))))
            .relation;
    return s->term > now->term || s->commit_term > now->term ||
           s->commit_index > now->last_index || relation == LINEAGE_DIVERGED;
}

/* Whether this member is the leader, all voters respond, and the stored state
 * would deny some of them their votes, however much they catch up. A record
 * whose response was lost excludes a voter, too: the leader does not know of
 * it, and so never begins the new term that would end it. */
static bool witness_is_obsolete(const struct witness_member *w)
{
    const struct node *n = w->node;
    const struct raft_status *now = replica_status(node_replica(n));
    return now->role == RAFT_LEADER && node_members(n)->witness != 0 &&
           w->stored.id == node_members(n)->witness && node_voters_respond(n) &&
           (witness_state_is_foreign(n, &w->stored) ||
            (w->stored.set_term == now->term && !now->uses_witness));
}

/* Runs each election timeout, on the leader. */
static void witness_upkeep(struct witness_member *w, uint64_t now_ms)
{
    struct node *n = w->node;
    bool is_wanted =
        witness_is_needed(w) && !replica_removes_witness(node_replica(n));
    /* A change needs a majority in which the witness may not count. */
    uint64_t verified_id = w->verified_id;
    w->verified_id = 0;
    if (!node_voters_respond(n) || w->is_proposing ||
        raft_conf_change_pending(replica_raft(node_replica(n)))) {
        if (is_wanted != (node_members(n)->witness != 0) && !w->is_proposing) {
            log_debug("the witness will be added or removed when all voters "
                      "respond and no other change is pending");
        }
        return;
    }
    bool is_copied = node_members(n)->witness == w->copied_id;
    bool is_lost = w->is_missing && !witness_is_taken(w) &&
                   (node_members(n)->witness == w->lost_id ||
                    witness_is_revoked(w->storage));
    if (node_members(n)->witness != 0 &&
        (!is_wanted || is_lost || is_copied || witness_is_obsolete(w))) {
        log_info(
            !is_wanted || is_copied ? "removing the witness from the cluster"
            : is_lost ? "the witness has lost its state; replacing it"
                      : "the witness is ahead of the members; replacing it",
            LOG_ID("witness-id", node_members(n)->witness));
        witness_propose(w, 0);
    } else if (node_members(n)->witness == 0 && is_wanted && verified_id &&
               w->stamp_term == replica_term(node_replica(n))) {
        witness_propose(w, verified_id);
    } else if (node_members(n)->witness == 0 && is_wanted &&
               w->activity == WITNESS_IDLE && !w->is_revoking &&
               witness_schedule_take(&w->creation, n, now_ms)) {
        witness_create(w->storage, witness_new_stamp(w, witness_new_id(n)),
                       replica_term(node_replica(n)));
    }
}

static void witness_on_stamped(void *ctx, int err,
                               const struct raft_witness_state *state)
{
    struct witness_member *w = ctx;
    w->activity = WITNESS_IDLE;
    witness_note_storage(w, err == 0, w->stamp.id, state);
    if (state && state->id == w->stamp.id) {
        witness_begin_verifying(w, false);
    } else if (w->is_missing) {
        witness_begin_verifying(w, true);
    }
}

/* Whether this leader has not verified the storage with its present voters. */
static bool witness_is_unverified(struct witness_member *w)
{
    struct node *n = w->node;
    return w->stamp_term != replica_term(node_replica(n)) ||
           (w->check.failures_in_row == 0 && witness_verify_is_due(w));
}

const struct feature witness_feature = {
    .state_bytes = sizeof(struct witness_member),
    .peer_routes = peer_routes,
    .configure = witness_configure,
    .start = witness_feature_start,
    .tick = witness_feature_tick,
    .close = witness_feature_close,
    .metrics = witness_metrics,
    .report = witness_feature_report,
    .ask_witness = witness_feature_ask,
};
