/*
 * Verifies that all voters use one storage as the witness. On two copies, two
 * members could both win the same compare-and-set. The leader writes a random
 * nonce, and asks each other voter to read it:
 *
 *   GET /cofre/witness: the witness's id and the nonce, in hexadecimal
 *     200  the voter has read the nonce; cofre 0.1 always returns this
 *     202  the voter is reading; the leader asks again
 *     409  the voter has found this witness with another nonce
 *     503  the voter has not found this witness
 *     404  etcd, or a cofre node without support for a witness
 */
#include <inttypes.h>
#include <stdlib.h>

#include "base/bug.h"
#include "base/log.h"
#include "base/text.h"
#include "member.h"

enum {
    VERIFY_TIMEOUT_MS = 2000,
    VERIFY_PAUSE_MS = 200,
    VERIFY_TEXT_MAX = 48,
};

/* ---- the leader ---- */

static bool witness_verify_is_asked(const struct node *n,
                                    const struct member *m)
{
    return m->id != node_id(n) && !m->is_learner;
}

void witness_verify_begin(struct witness_member *w,
                          const struct witness_stamp *stamp, bool is_search)
{
    struct witness_verify *v = &w->verify;
    v->is_search = is_search;
    v->id = stamp->id;
    v->nonce = stamp->nonce;
    v->began_ms = loop_now_ms(node_loop(w->node));
    v->member_id = 0;
    v->is_confirmed = true;
    v->is_outdated = v->is_requesting;
    v->result = WITNESS_VERIFY_PENDING;
}

bool witness_verify_is_due(struct witness_member *w)
{
    uint64_t age_ms = loop_now_ms(node_loop(w->node)) - w->verify.began_ms;
    for (uint32_t i = 0; i < node_members(w->node)->count; i++) {
        const struct member *m = &node_members(w->node)->list[i];
        uint64_t connected_ms = node_connected_ms(w->node, m->id);
        if (witness_verify_is_asked(w->node, m) && connected_ms &&
            connected_ms < age_ms) {
            return true;
        }
    }
    return false;
}

static void witness_verify_on_answer(void *ctx, int err, int status,
                                     const char *cluster_id, struct slice body)
{
    struct witness_member *w = ctx;
    struct witness_verify *v = &w->verify;
    bool is_outdated = v->is_outdated;
    v->is_requesting = v->is_outdated = false;
    log_debug("asked a voter whether it can read this leader's nonce from the "
              "witness",
              LOG_ID("member-id", v->member_id), LOG_INT("status", status));
    if (is_outdated) {
        return;
    }
    if (status == 200 || (v->is_search && status == 503)) {
        v->is_confirmed = true;
    } else if (status == 202) {
        v->next_ms = loop_now_ms(node_loop(w->node)) + VERIFY_PAUSE_MS;
    } else {
        v->result = status == 409   ? WITNESS_VERIFY_COPY
                    : status == 404 ? WITNESS_VERIFY_UNSUPPORTED
                    : status == 503 ? WITNESS_VERIFY_MISSING
                                    : WITNESS_VERIFY_SILENT;
    }
}

/* Asks the voters one after the other, in the order of their ids. */
enum witness_verify_result witness_verify_poll(struct witness_member *w,
                                               uint64_t *ret_member)
{
    struct witness_verify *v = &w->verify;
    *ret_member = v->member_id;
    if (v->result != WITNESS_VERIFY_PENDING || v->is_requesting ||
        loop_now_ms(node_loop(w->node)) < v->next_ms) {
        return v->result;
    }
    for (uint32_t i = 0; i < node_members(w->node)->count; i++) {
        const struct member *m = &node_members(w->node)->list[i];
        if (!witness_verify_is_asked(w->node, m) ||
            m->id < v->member_id + v->is_confirmed) {
            continue;
        }
        *ret_member = v->member_id = m->id;
        v->is_confirmed = false;
        char text[VERIFY_TEXT_MAX];
        snprintf(text, sizeof text, "%" PRIx64 " %" PRIx64, v->id, v->nonce);
        v->is_requesting = node_ask_member(
            w->node, m, "GET", WITNESS_VERIFY_PATH, "text/plain",
            slice_str(text), VERIFY_TIMEOUT_MS, witness_verify_on_answer, w);
        return v->result = v->is_requesting ? WITNESS_VERIFY_PENDING
                                            : WITNESS_VERIFY_SILENT;
    }
    return v->result = WITNESS_VERIFY_SAME;
}

/* ---- the other voters ---- */

void witness_verify_checked(struct witness_member *w,
                            const struct raft_witness_state *state)
{
    struct witness_verify *v = &w->verify;
    if (v->read.status != 202) {
        return;
    }
    bool has_witness = state && state->id == v->read.id;
    if (has_witness && state->nonce == v->read.nonce) {
        v->read.status = 200;
    } else if (v->read.is_repeated) {
        v->read.status = has_witness ? 409 : 503;
    } else {
        /* This check may have begun before the leader's request. */
        v->read.is_repeated = true;
        witness_find_nonce(w->storage, v->read.id, v->read.nonce);
    }
}

void witness_verify_answer(void *state, struct slice body,
                           struct peer_request *rq)
{
    struct witness_member *w = state;
    struct witness_verify *v = &w->verify;
    struct witness *storage = w->storage;
    char text[VERIFY_TEXT_MAX], *rest = text;
    uint64_t id, nonce;
    snprintf(text, sizeof text, "%.*s", (int)body.size,
             body.size ? (const char *)body.data : "");
    const char *first = strsep(&rest, " ");
    if (body.size == 0 || HAS_BUG(LIFE_COPY_TRUSTED)) {
        peer_answer_text(rq, 200,
                         "supported\n"); /* the question of cofre 0.1 */
    } else if (rest == NULL || text_parse_u64(first, 16, &id) != 0 ||
               text_parse_u64(rest, 16, &nonce) != 0) {
        peer_answer_text(rq, 400, "which witness?\n");
    } else if (storage == NULL) {
        peer_answer_text(rq, 503, "--witness is not set here\n");
    } else {
        if (v->read.id != id || v->read.nonce != nonce || v->read.status == 0) {
            v->read = (struct witness_verify_read){id, nonce, .status = 202};
            witness_find_nonce(storage, id, nonce);
        }
        peer_answer_text(rq, v->read.status, "");
    }
}
