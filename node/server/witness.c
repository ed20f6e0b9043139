/*
 * The witness of --witness: passes Raft's requests to its storage, and adds or
 * removes it, which is a change of the configuration like any other. The leader
 * adds it when the number of voters is even and all of them respond, and
 * removes it when their number is odd, or when the storage has lost its state.
 * It never counts towards a majority before the change is applied.
 */
#include "witness/witness.h"

#include <inttypes.h>
#include <stdlib.h>
#include <time.h>

#include "base/err.h"
#include "base/log.h"
#include "base/table.h"
#include "base/text.h"
#include "internal.h"
#include "proto/proto.h"

enum {
    /* Election timeouts between two checks of the storage: a minute. After a
     * failure the pause begins at one, and doubles up to this number. */
    WITNESS_CHECK_INTERVAL = 60,
    WITNESS_TROUBLE_MAX = 600,
};

/* When a request to the storage is due. */
struct witness_schedule {
    uint64_t last_ms; /* time of the previous request */
    uint32_t pause;   /* election timeouts after it; 0: due at once */
    uint32_t failures_in_row;
};

struct node_witness {
    struct node *node;
    struct witness *storage; /* NULL: --witness is not set */
    struct replica_proposal proposal;
    bool is_proposing;
    bool is_creating;
    uint64_t next_ms; /* next call of witness_upkeep() */
    struct witness_schedule check, creation;
    uint64_t checked_id; /* the configured witness at the last check */
    /* Why this leader could not create a witness; NULL: it has not failed. */
    char *creation_error;
    /* The last check has found no state of the configured witness. */
    bool is_missing;
    bool is_reachable;
    struct raft_witness_request record; /* the last one that was granted */
    /* The state because of which the witness has refused its vote. */
    struct raft_witness_state newer;
    bool was_recommended; /* the log has recommended a witness */
    char *reported;       /* the trouble that was logged last; NULL: none */
    char *place;          /* --witness without a password */
    char trouble[WITNESS_TROUBLE_MAX]; /* see node_witness_trouble() */
};

/* Whether the request is due; if so, the caller must make it. */
static bool witness_schedule_take(struct witness_schedule *s,
                                  const struct node *n, uint64_t now_ms)
{
    if (now_ms < s->last_ms + s->pause * n->config->election_timeout_ms) {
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

bool node_witness_is_needed(const struct node *n)
{
    uint32_t voters = raft_conf(replica_raft(n->replica))->voter_count;
    return n->config->witness[0] && voters > 0 && voters % 2 == 0;
}

/* ---- Raft's requests ---- */

void node_witness_ask(void *ctx, const struct raft_witness_request *rq)
{
    struct node *n = ctx;
    if (n->witness && n->witness->storage) {
        witness_ask(n->witness->storage, rq);
    }
}

/* Why the witness could not complete a majority; NULL: no cause is known. */
static const char *witness_trouble(const struct node_witness *w)
{
    const struct node *n = w->node;
    if (w->storage == NULL) {
        return n->members.witness ? "--witness is not set here" : NULL;
    }
    if (n->members.witness == 0 && !node_witness_is_needed(n)) {
        return NULL;
    }
    if (!w->is_reachable) {
        const char *error = witness_error(w->storage);
        return error ? error : "no response";
    }
    if (n->members.witness == 0) {
        bool lacks_support =
            replica_status(n->replica)->role == RAFT_LEADER &&
            members_find(&n->members, n->witness_support.lacking);
        return lacks_support ? "a member is an etcd, or an older version of "
                               "cofre; the log names it"
                             : w->creation_error;
    }
    if (!w->is_missing) {
        return NULL;
    }
    return witness_is_revoked(w->storage)
               ? "its storage was restored from an older copy; it is replaced "
                 "when all members run"
               : "its state is missing; do all members, and no other cluster, "
                 "use the same storage?";
}

/* Logs each cause of trouble once, and its end. */
static void witness_log(struct node_witness *w)
{
    const char *trouble = witness_trouble(w);
    if (trouble && (w->reported == NULL || strcmp(trouble, w->reported) != 0)) {
        log_warn("the witness is not available: if a member fails now, the "
                 "cluster accepts no writes",
                 LOG_STR("witness", w->place), LOG_STR("error", trouble));
    } else if (trouble == NULL && w->reported) {
        log_info("the witness is available again",
                 LOG_STR("witness", w->place));
    }
    free(w->reported);
    w->reported = trouble ? mem_strdup(trouble) : NULL;
}

/* The names of the other voters that do not respond to this leader. */
static void witness_silent_names(const struct node *n, struct buf *out)
{
    struct raft_progress all[MEMBERS_MAX];
    uint32_t count = replica_progress(n->replica, all, MEMBERS_MAX);
    for (uint32_t i = 0; i < count; i++) {
        const struct member *m = members_find(&n->members, all[i].id);
        if (m && all[i].is_silent && !all[i].is_learner) {
            buf_printf(out, "%s%s", out->size ? ", " : "",
                       m->name[0] ? m->name : m->peer_urls[0]);
        }
    }
}

/* The names of the members that have newer data, since when, and how much. */
static void witness_explain_waiting(struct node_witness *w,
                                    const struct raft_status *now)
{
    const struct raft_witness_state *s = &w->newer;
    struct buf names = BUF_INIT(WITNESS_TROUBLE_MAX);
    char since[32] = "an unknown time";
    time_t at = (time_t)s->set_time_s;
    struct tm utc;
    for (uint32_t i = 0; i < s->set_count; i++) {
        const struct member *m = members_find(&w->node->members, s->set[i]);
        buf_printf(&names, "%s%s", i ? ", " : "",
                   m && m->name[0] ? m->name : "a removed member");
    }
    if (s->set_time_s > 0) {
        strftime(since, sizeof since, "%Y-%m-%dT%H:%M:%SZ",
                 gmtime_r(&at, &utc));
    }
    uint64_t entries =
        s->set_index > now->last_index ? s->set_index - now->last_index : 1;
    snprintf(w->trouble, sizeof w->trouble,
             "the witness makes this member wait for %s, which has newer data "
             "since %s or earlier, at least %" PRIu64
             " entries; if it is lost for good, cofre-recover continues here, "
             "and these writes are lost",
             names.size ? buf_text(&names) : "another member", since, entries);
    buf_release(&names);
}

/* Notes the result of a check, or of a request that has read the state. */
static void witness_note_storage(struct node_witness *w, bool is_reachable,
                                 bool is_missing)
{
    w->is_reachable = is_reachable;
    w->is_missing = is_missing;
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
    struct node_witness *w = ctx;
    bool is_record = rq->kind == RAFT_WITNESS_RECORD;
    if (answer == RAFT_WITNESS_OLD_LOG && !is_record) {
        w->newer = *state;
        witness_explain_waiting(w, replica_status(w->node->replica));
        log_warn("this member cannot lead", LOG_STR("reason", w->trouble));
    } else if (answer == RAFT_WITNESS_GRANTED && is_record) {
        w->record = *rq;
    }
    witness_note_storage(w, answer != RAFT_WITNESS_FAILED,
                         answer == RAFT_WITNESS_MISSING);
    replica_witness_answered(w->node->replica, rq, answer,
                             state ? state->term : 0);
}

/* cofrectl and the console recognize these texts by their first words. */
const char *node_witness_trouble(struct node *n)
{
    struct node_witness *w = n->witness;
    if (w == NULL) {
        return NULL;
    }
    const struct raft_status *now = replica_status(n->replica);
    const char *trouble = witness_trouble(w);
    if (now->waits_for_newer) {
        witness_explain_waiting(w, now);
    } else if (now->uses_witness) {
        struct buf names = BUF_INIT(WITNESS_TROUBLE_MAX);
        witness_silent_names(n, &names);
        snprintf(w->trouble, sizeof w->trouble,
                 "the witness replaces %s; writes stop if another member fails",
                 names.size ? buf_text(&names) : "a member that has returned");
        buf_release(&names);
    } else if (trouble) {
        snprintf(w->trouble, sizeof w->trouble,
                 "the witness is not available, so writes stop if a member "
                 "fails: %s",
                 trouble);
    } else {
        return NULL;
    }
    return w->trouble;
}

bool node_witness_is_available(const struct node *n)
{
    return n->members.witness != 0 && witness_trouble(n->witness) == NULL;
}

/* ---- changes of the configuration ---- */

static void witness_on_applied(struct replica_proposal *p, int err)
{
    struct node_witness *w = container_of(p, struct node_witness, proposal);
    w->is_proposing = false;
}

static void witness_propose(struct node_witness *w, uint64_t id)
{
    struct node *n = w->node;
    const struct member *self = members_find(&n->members, n->id);
    if (self == NULL || w->is_proposing) {
        return;
    }
    struct buf json = BUF_INIT(1 << 20);
    uint64_t request = node_next_request_id(n);
    member_change_witness_json(self, id, &json);
    w->proposal = (struct replica_proposal){
        .id = request,
        .type = RAFT_ENTRY_CONF_CHANGE,
        .data = proto_conf_change(request, RAFT_CONF_UPDATE_NODE, n->id,
                                  buf_slice(&json)),
        .done = witness_on_applied,
    };
    buf_release(&json);
    w->is_proposing = true;
    if (replica_propose_leading(n->replica, &w->proposal) != 0) {
        w->is_proposing = false; /* the next upkeep tries again */
    }
}

/* `error` is NULL after a success, and when this member stops leading. */
static void witness_note_creation(struct node_witness *w, const char *error)
{
    free(w->creation_error);
    w->creation_error = error ? mem_strdup(error) : NULL;
    if (error == NULL) {
        w->creation = (struct witness_schedule){0};
    }
    witness_log(w);
}

static void witness_on_created(void *ctx, uint64_t id, int err)
{
    struct node_witness *w = ctx;
    w->is_creating = false;
    if (err == 0) {
        w->is_reachable = true;
        witness_note_creation(w, NULL);
        witness_propose(w, id);
        return;
    }
    witness_schedule_retry(&w->creation);
    if (err == ERR_REFUSED) {
        log_warn("the storage has the witness of an earlier or another "
                 "cluster; it will be replaced",
                 LOG_STR("witness", w->place));
    } else {
        const char *error = witness_error(w->storage);
        witness_note_creation(w, error ? error : "no response");
    }
}

/* An odd number that no earlier witness of this cluster has had: a leader
 * creates at most one witness at the same last index. */
static uint64_t witness_new_id(const struct node *n)
{
    const struct raft_status *now = replica_status(n->replica);
    return table_hash_u64(n->id ^ now->term, now->last_index) | 1;
}

/* The number of voters; *ret_respond: all of them respond to this leader. */
static uint32_t witness_count_voters(const struct node *n, bool *ret_respond)
{
    struct raft_progress all[MEMBERS_MAX];
    uint32_t count = replica_progress(n->replica, all, MEMBERS_MAX);
    uint32_t voters = 0, silent = 0;
    for (uint32_t i = 0; i < count; i++) {
        voters += !all[i].is_learner;
        silent += !all[i].is_learner && all[i].is_silent;
    }
    *ret_respond = silent == 0;
    return voters;
}

static void witness_upkeep(struct node_witness *w, uint64_t now_ms)
{
    struct node *n = w->node;
    bool all_respond;
    uint32_t voters = witness_count_voters(n, &all_respond);
    bool is_wanted =
        node_witness_is_needed(n) && !replica_removes_witness(n->replica);
    /* A change needs a majority in which the witness may not count. */
    if (!all_respond || w->is_proposing || w->is_creating ||
        raft_conf_change_pending(replica_raft(n->replica))) {
        return;
    }
    if (n->members.witness != 0 && (!is_wanted || w->is_missing)) {
        log_info(is_wanted ? "the witness has lost its state; it is replaced"
                           : "the witness is removed from the cluster",
                 LOG_ID("witness-id", n->members.witness));
        witness_propose(w, 0);
    } else if (n->members.witness == 0 && voters == 2 && w->storage == NULL &&
               !w->was_recommended) {
        w->was_recommended = true;
        log_info("writes stop if one of the two members fails; a witness "
                 "prevents that",
                 LOG_STR("what-to-do", "set --witness on both to storage that "
                                       "both reach"));
    } else if (n->members.witness == 0 && is_wanted &&
               node_witness_is_supported(n) &&
               witness_schedule_take(&w->creation, n, now_ms)) {
        w->is_creating = true;
        witness_create(w->storage, witness_new_id(n),
                       replica_status(n->replica)->term);
    }
}

/* ---- checks ---- */

static void witness_on_checked(void *ctx, int err,
                               const struct raft_witness_state *state)
{
    struct node_witness *w = ctx;
    uint64_t id = w->checked_id;
    witness_note_storage(w, err == 0,
                         err == 0 && id != 0 &&
                             id == w->node->members.witness &&
                             (state == NULL || state->id != id));
}

static void witness_check_storage(struct node_witness *w, uint64_t now_ms)
{
    struct node *n = w->node;
    /* A new witness is checked at once, which shows a member whose storage is
     * not that of the leader. */
    if (w->checked_id != n->members.witness) {
        w->checked_id = n->members.witness;
        w->check = (struct witness_schedule){0};
        w->is_missing = false;
    }
    if (!witness_schedule_take(&w->check, n, now_ms)) {
        return;
    }
    const struct raft_status *now = replica_status(n->replica);
    if (now->uses_witness) {
        /* The other member reports by this index how much it lacks, should it
         * return alone. */
        w->record.index = now->last_index;
        witness_ask(w->storage, &w->record);
    } else {
        witness_check(w->storage, w->checked_id);
    }
}

void node_witness_tick(struct node *n, uint64_t now_ms)
{
    struct node_witness *w = n->witness;
    if (w == NULL) {
        return;
    }
    if (w->storage) {
        witness_tick(w->storage, now_ms);
        witness_check_storage(w, now_ms);
        node_witness_seen_save(n);
    }
    if (now_ms < w->next_ms) {
        return;
    }
    w->next_ms = now_ms + n->config->election_timeout_ms;
    if (replica_status(n->replica)->role == RAFT_LEADER) {
        witness_upkeep(w, now_ms);
    } else if (w->creation_error) {
        witness_note_creation(w, NULL);
    }
}

int node_witness_start(struct node *n)
{
    struct node_witness *w = mem_zalloc(sizeof *w);
    const struct witness_callbacks callbacks = {
        .answered = witness_on_answered,
        .created = witness_on_created,
        .checked = witness_on_checked,
        .ctx = w,
    };
    char *why = NULL;
    w->node = n;
    w->is_reachable = true;
    n->witness = w;
    if (n->config->witness[0] == '\0') {
        return 0;
    }
    w->place = text_url_without_user(n->config->witness);
    int err = witness_open(n->loop, n->config->witness, &callbacks, &w->storage,
                           &why);
    if (err) {
        log_error("the witness cannot be used", LOG_STR("witness", w->place),
                  LOG_STR("error", why));
        free(why);
        return err;
    }
    node_witness_seen_open(n, w->storage);
    return 0;
}

void node_witness_stop(struct node *n)
{
    if (n->witness) {
        node_witness_seen_close(n);
        witness_close(n->witness->storage);
        free(n->witness->creation_error);
        free(n->witness->reported);
        free(n->witness->place);
        free(n->witness);
        n->witness = NULL;
    }
}
