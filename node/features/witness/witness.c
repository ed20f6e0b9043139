#include "witness.h"

#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/err.h"
#include "internal.h"

enum {
    /* Replacements by other members, or failures of the storage, after which a
     * request fails. */
    WITNESS_ATTEMPTS_MAX = 5,
    /* Id of the state that replaces an older copy, so that members that cannot
     * recognize the copy do not use it either. Ids of witnesses are odd. */
    WITNESS_ID_REVOKED = 2,
};

/* In the order of priority. */
enum witness_job_kind {
    WITNESS_ASK,
    WITNESS_REVOKE,
    WITNESS_CREATE,
    WITNESS_STAMP,
    WITNESS_CHECK,
    WITNESS_JOBS
};

struct witness_job {
    bool is_set;
    struct raft_witness_request request; /* WITNESS_ASK */
    /* All other kinds have stamp.id; WITNESS_CHECK may have a nonce to find. */
    struct witness_stamp stamp;
    uint64_t term;    /* WITNESS_CREATE */
    bool was_missing; /* WITNESS_REVOKE: the storage had no such witness */
};

struct witness {
    struct witness_callbacks callbacks;
    struct witness_storage *storage;
    uint64_t now_ms;
    struct witness_job waiting[WITNESS_JOBS];
    /* The job under way; is_set false: none. */
    struct witness_job job;
    enum witness_job_kind kind;
    uint32_t attempts;
    /* The storage works, perhaps for a job that has already failed. */
    bool is_busy;
    uint64_t deadline_ms; /* of that operation */
    bool is_late;         /* ignore the result of the operation under way */
    /* The state to be reported once it is stored. */
    struct raft_witness_state next;
    /* The stored witness because of which the last creation was rejected, and
     * the term of this creation. */
    uint64_t refusing_id, refused_term;
    /* The newest state that this member has read or written; id 0: none. */
    struct raft_witness_state seen;
    bool is_seen_encoded; /* the host has received `seen` */
    bool is_revoked;      /* the last read has found WITNESS_ID_REVOKED */
    /* The witness whose state this member has replaced with `verifies`. */
    uint64_t verified_id;
    bool is_unsafe; /* the last verification has ended with ERR_UNSUPPORTED */
    char *error;
};

static void witness_begin(struct witness *w);

static void witness_report(struct witness *w, enum witness_job_kind kind,
                           const struct witness_job *job, int err,
                           enum raft_witness_answer answer,
                           const struct raft_witness_state *state)
{
    const struct witness_callbacks *c = &w->callbacks;
    switch (kind) {
    case WITNESS_ASK:
        c->answered(c->ctx, &job->request, err ? RAFT_WITNESS_FAILED : answer,
                    state);
        break;
    case WITNESS_CREATE:
        c->created(c->ctx, job->stamp.id, err);
        break;
    case WITNESS_STAMP:
        c->stamped(c->ctx, err, state);
        break;
    case WITNESS_REVOKE:
        c->revoked(c->ctx, err, job->was_missing);
        break;
    default:
        c->checked(c->ctx, err, state);
        break;
    }
}

static void witness_finish(struct witness *w, int err,
                           enum raft_witness_answer answer,
                           const struct raft_witness_state *state)
{
    struct witness_job job = w->job;
    w->job.is_set = false;
    witness_report(w, w->kind, &job, err, answer, state);
    witness_begin(w);
}

static void witness_clear_error(struct witness *w)
{
    free(w->error);
    w->error = NULL;
}

static void witness_note_error(struct witness *w, const char *why)
{
    free(w->error);
    w->error = mem_strdup(why ? why : "no response");
}

static void witness_read(struct witness *w)
{
    w->is_busy = true;
    w->deadline_ms = w->now_ms + WITNESS_TIMEOUT_MS;
    w->storage->read(w->storage);
}

static void witness_begin(struct witness *w)
{
    for (uint32_t i = 0; i < WITNESS_JOBS && !w->job.is_set && !w->is_busy;
         i++) {
        if (w->waiting[i].is_set) {
            w->job = w->waiting[i];
            w->waiting[i].is_set = false;
            w->kind = (enum witness_job_kind)i;
            w->attempts = 0;
            witness_read(w);
        }
    }
}

static void witness_add(struct witness *w, enum witness_job_kind kind,
                        const struct witness_job *job)
{
    w->waiting[kind] = *job;
    w->waiting[kind].is_set = true;
    witness_begin(w);
}

void witness_ask(struct witness *w, const struct raft_witness_request *rq)
{
    const struct witness_job job = {.request = *rq};
    witness_add(w, WITNESS_ASK, &job);
}

void witness_create(struct witness *w, const struct witness_stamp *stamp,
                    uint64_t term)
{
    const struct witness_job job = {.stamp = *stamp, .term = term};
    witness_add(w, WITNESS_CREATE, &job);
}

void witness_stamp(struct witness *w, const struct witness_stamp *stamp)
{
    const struct witness_job job = {.stamp = *stamp};
    witness_add(w, WITNESS_STAMP, &job);
}

void witness_find_nonce(struct witness *w, uint64_t id, uint64_t nonce)
{
    const struct witness_job job = {.stamp = {.id = id, .nonce = nonce}};
    witness_add(w, WITNESS_CHECK, &job);
}

void witness_check(struct witness *w, uint64_t id)
{
    witness_find_nonce(w, id, 0);
}

void witness_revoke(struct witness *w, uint64_t id)
{
    const struct witness_job job = {.stamp.id = id};
    witness_add(w, WITNESS_REVOKE, &job);
}

/* ---- older copies of the state ---- */

/* Terms only grow, so a lower term shows that the storage was restored from a
 * copy. */
static bool witness_is_older(const struct witness *w,
                             const struct raft_witness_state *s)
{
    return s->id == w->seen.id &&
           (s->term < w->seen.term || s->set_term < w->seen.set_term);
}

static void witness_note_state(struct witness *w,
                               const struct raft_witness_state *s)
{
    w->is_revoked = s->id == WITNESS_ID_REVOKED;
    if (!w->is_revoked && (s->id != w->seen.id || s->term > w->seen.term ||
                           s->set_term > w->seen.set_term)) {
        w->seen = *s;
        w->is_seen_encoded = false;
    }
}

bool witness_is_revoked(const struct witness *w)
{
    return w->is_revoked;
}

void witness_seen_encode(struct witness *w, struct buf *out)
{
    if (w->seen.id && !w->is_seen_encoded) {
        witness_state_encode(&w->seen, out);
        w->is_seen_encoded = true;
    }
}

void witness_seen_encode_again(struct witness *w)
{
    w->is_seen_encoded = false;
}

int witness_seen_decode(struct witness *w, struct slice bytes)
{
    w->is_seen_encoded = true;
    return witness_state_decode(bytes, &w->seen);
}

/* ---- results of the storage ---- */

static void witness_replace(struct witness *w,
                            const struct witness_version *seen)
{
    struct buf bytes = BUF_INIT(WITNESS_STATE_BYTES_MAX);
    witness_state_encode(&w->next, &bytes);
    w->is_busy = true;
    w->deadline_ms = w->now_ms + WITNESS_TIMEOUT_MS;
    bool is_verified = w->verified_id == w->next.id && !w->is_unsafe;
    w->storage->replace(w->storage, seen, buf_slice(&bytes),
                        w->kind == WITNESS_CHECK ? !is_verified
                                                 : w->kind != WITNESS_ASK);
    buf_release(&bytes);
}

static void witness_apply_stamp(struct raft_witness_state *s,
                                const struct witness_stamp *stamp)
{
    s->nonce = stamp->nonce;
    s->history_id = stamp->history_id;
    /* The stamp of a deposed leader may arrive late. */
    if (stamp->commit_term > s->commit_term ||
        (stamp->commit_term == s->commit_term &&
         stamp->commit_index > s->commit_index)) {
        s->commit_term = stamp->commit_term;
        s->commit_index = stamp->commit_index;
    }
}

/* In the following functions `state` is what was read; its id is 0 if nothing
 * is stored. w->next is a copy of it. */

static void witness_decide_creation(struct witness *w,
                                    const struct raft_witness_state *state,
                                    const struct witness_version *version)
{
    const struct witness_job *job = &w->job;
    if (state->id == job->stamp.id && (state->vote || state->set_term)) {
        /* An earlier attempt, whose response was lost, has succeeded. */
        witness_finish(w, 0, RAFT_WITNESS_GRANTED, state);
    } else if (state->term > job->term &&
               (state->id != w->refusing_id || job->term != w->refused_term)) {
        w->refusing_id = state->id;
        w->refused_term = job->term;
        witness_finish(w, ERR_REFUSED, RAFT_WITNESS_GRANTED, state);
    } else {
        w->next = (struct raft_witness_state){
            .id = job->stamp.id, .term = job->term, .revoked = state->revoked};
        witness_apply_stamp(&w->next, &job->stamp);
        witness_replace(w, version);
    }
}

/* A leader that already has a record continues if the state is merely missing,
 * so a missing state is replaced as well. The state of another witness is kept.
 */
static void witness_decide_revocation(struct witness *w,
                                      const struct raft_witness_state *state,
                                      const struct witness_version *version)
{
    uint64_t id = w->job.stamp.id;
    bool is_vacant = state->id == 0 || state->id == WITNESS_ID_REVOKED;
    w->job.was_missing |= state->id != id && state->revoked != id;
    if (state->id == id || (is_vacant && state->revoked != id)) {
        w->next = (struct raft_witness_state){.id = WITNESS_ID_REVOKED,
                                              .revoked = id};
        witness_replace(w, version);
    } else {
        witness_clear_error(w);
        witness_finish(w, 0, RAFT_WITNESS_GRANTED, state);
    }
}

/* WITNESS_CHECK and WITNESS_STAMP. */
static void witness_decide_upkeep(struct witness *w,
                                  const struct raft_witness_state *state,
                                  const struct witness_version *version)
{
    const struct witness_stamp *stamp = &w->job.stamp;
    bool writes = state->id != 0 && state->id == stamp->id;
    if (writes && w->kind == WITNESS_STAMP) {
        witness_apply_stamp(&w->next, stamp);
    } else if (writes) {
        writes = w->verified_id != state->id || stamp->nonce == 0 ||
                 stamp->nonce != state->nonce;
    } else {
        witness_clear_error(w); /* there is nothing that could be written */
    }
    if (writes) {
        witness_replace(w, version);
    } else {
        witness_finish(w, 0, RAFT_WITNESS_GRANTED, state->id ? state : NULL);
    }
}

static void witness_decide_request(struct witness *w,
                                   const struct raft_witness_state *state,
                                   const struct witness_version *version)
{
    if (w->is_unsafe) {
        witness_finish(w, ERR_UNSUPPORTED, RAFT_WITNESS_FAILED, NULL);
        return;
    }
    enum raft_witness_answer answer =
        raft_witness_decide(&w->next, &w->job.request);
    if (w->next.set_term != state->set_term) {
        w->next.set_time_s = clock_unix_s();
    }
    if (answer == RAFT_WITNESS_GRANTED &&
        memcmp(&w->next, state, sizeof *state) != 0) {
        witness_replace(w, version);
    } else {
        witness_finish(w, 0, answer, state->id ? state : NULL);
    }
}

static void witness_decide(struct witness *w,
                           const struct raft_witness_state *state,
                           const struct witness_version *version)
{
    if (state->id && witness_is_older(w, state)) {
        w->next = (struct raft_witness_state){.id = WITNESS_ID_REVOKED};
        witness_replace(w, version);
        return;
    }
    w->next = *state;
    w->is_revoked = false;
    if (state->id) {
        witness_note_state(w, state);
    }
    if (w->kind == WITNESS_ASK) {
        witness_decide_request(w, state, version);
    } else if (w->kind == WITNESS_CREATE) {
        witness_decide_creation(w, state, version);
    } else if (w->kind == WITNESS_REVOKE) {
        witness_decide_revocation(w, state, version);
    } else {
        witness_decide_upkeep(w, state, version);
    }
}

/* Reads again, since a replacement by another member or one whose response was
 * lost may have changed the state. A repeated request gets the same response.
 */
static void witness_retry(struct witness *w)
{
    if (++w->attempts < WITNESS_ATTEMPTS_MAX) {
        witness_read(w);
    } else {
        witness_finish(w, ERR_IO, RAFT_WITNESS_FAILED, NULL);
    }
}

/* True: the job of this operation has already failed. */
static bool witness_is_late(struct witness *w)
{
    bool is_late = w->is_late;
    w->is_busy = w->is_late = false;
    if (is_late) {
        witness_begin(w);
    }
    return is_late;
}

static void witness_on_read(void *ctx, int err, struct slice bytes,
                            const struct witness_version *version,
                            const char *why)
{
    struct witness *w = ctx;
    struct raft_witness_state state = {0};
    if (witness_is_late(w)) {
        return;
    }
    if (err == 0 && bytes.size) {
        err = witness_state_decode(bytes, &state);
        why = "the stored data is not a valid witness state";
    }
    /* Bytes that cannot be parsed may be replaced by a new witness. */
    if (err == 0 || (err == ERR_CORRUPT && w->kind == WITNESS_CREATE)) {
        witness_decide(w, &state, version);
        return;
    }
    witness_note_error(w, why);
    if (err == ERR_CORRUPT) {
        witness_finish(w, ERR_IO, RAFT_WITNESS_FAILED, NULL);
    } else {
        witness_retry(w);
    }
}

static void witness_on_replaced(void *ctx, int err, const char *why)
{
    struct witness *w = ctx;
    if (witness_is_late(w)) {
        return;
    }
    if (err == 0 && w->next.id == WITNESS_ID_REVOKED) {
        witness_retry(w); /* the job itself is still to be done */
        return;
    }
    if (err == 0) {
        struct raft_witness_state stored = w->next;
        witness_clear_error(w);
        witness_note_state(w, &stored);
        if (w->kind != WITNESS_ASK) {
            w->verified_id = stored.id;
            w->is_unsafe = false;
        }
        witness_finish(w, 0, RAFT_WITNESS_GRANTED, &stored);
        return;
    }
    witness_note_error(
        w, err == ERR_EXISTS
               ? "the storage rejects every conditional write as outdated"
               : why);
    if (err == ERR_UNSUPPORTED) {
        w->is_unsafe = true;
        witness_finish(w, err, RAFT_WITNESS_FAILED, NULL);
    } else {
        witness_retry(w);
    }
}

/* While the storage still works for a job that has failed, the following jobs
 * wait, and fail without having begun after each further timeout. */
void witness_tick(struct witness *w, uint64_t now_ms)
{
    w->now_ms = now_ms;
    if (!w->is_busy || now_ms < w->deadline_ms) {
        return;
    }
    w->deadline_ms = now_ms + WITNESS_TIMEOUT_MS;
    if (w->job.is_set) {
        w->is_late = true;
        witness_note_error(w, "no response");
        witness_finish(w, ERR_TIMEOUT, RAFT_WITNESS_FAILED, NULL);
        return;
    }
    for (uint32_t i = 0; i < WITNESS_JOBS; i++) {
        struct witness_job job = w->waiting[i];
        if (job.is_set) {
            w->waiting[i].is_set = false;
            witness_report(w, (enum witness_job_kind)i, &job, ERR_TIMEOUT,
                           RAFT_WITNESS_FAILED, NULL);
        }
    }
}

const char *witness_key_name(const struct witness *w)
{
    return w->storage->key_name;
}

uint64_t witness_id_in(struct slice bytes)
{
    struct raft_witness_state state;
    return witness_state_decode(bytes, &state) == 0 ? state.id : 0;
}

const char *witness_error(const struct witness *w)
{
    return w->error;
}

int witness_open(struct loop *loop, const char *place,
                 const struct witness_callbacks *callbacks,
                 struct witness **ret_witness, char **ret_why)
{
    struct witness *w = mem_zalloc(sizeof *w);
    w->callbacks = *callbacks;
    w->now_ms = loop_now_ms(loop);
    const struct witness_storage_done done = {
        .read = witness_on_read, .replaced = witness_on_replaced, .ctx = w};
    int err = witness_storage_open(loop, place, &done, &w->storage, ret_why);
    if (err) {
        free(w);
        return err;
    }
    *ret_witness = w;
    return 0;
}

void witness_close(struct witness *w)
{
    if (w) {
        w->storage->close(w->storage);
        free(w->error);
        free(w);
    }
}
