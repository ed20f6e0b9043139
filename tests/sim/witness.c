/*
 * The storage of the witness. Requests take time, get lost before or after they
 * have taken effect, and find the storage unreachable. Its content is deleted
 * at any time, and replaced by an older copy while no leader counts on it, or
 * when all members have seen a newer state.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/err.h"
#include "sim.h"
#include "witness/internal.h"
#include "witness/member.h"

enum {
    WITNESS_DELAY_MS = 40,
    WITNESS_LOST_PERMILLE = 60, /* requests, and responses */
    /* per tick: */
    WITNESS_OUTAGE_PERMILLE = 3,
    WITNESS_DELETED_PERMILLE = 2,
    WITNESS_RESTORED_PERMILLE = 5,
};

struct sim_storage {
    struct witness_storage base;
    struct witness_storage_done done;
    struct sim_storage *next;
    struct sim_member *member;
    /* The operation under way. */
    bool is_busy, is_executed, replaces;
    uint64_t execute_at, respond_at;
    uint64_t version;
    char *bytes;
    int err;
};

static uint64_t witness_delay(struct sim *s)
{
    return 1 + sim_pick(&s->shares, s->is_calm ? 3 : WITNESS_DELAY_MS);
}

static void witness_start(struct sim_storage *t)
{
    struct sim *s = sim_world();
    t->is_busy = true;
    t->is_executed = false;
    t->err = 0;
    t->execute_at = s->now + witness_delay(s);
    t->respond_at = t->execute_at + witness_delay(s);
    s->witness.requests++;
}

static void witness_read(struct witness_storage *base)
{
    struct sim_storage *t = container_of(base, struct sim_storage, base);
    t->replaces = false;
    witness_start(t);
}

static void witness_replace(struct witness_storage *base,
                            const struct witness_version *seen,
                            struct slice bytes, bool verifies)
{
    struct sim_storage *t = container_of(base, struct sim_storage, base);
    t->replaces = true;
    t->version = strtoull(seen->text, NULL, 10);
    t->bytes = mem_printf("%.*s", (int)bytes.size, (const char *)bytes.data);
    witness_start(t);
}

/* A request that was sent before the member crashed may still take effect. */
static void witness_execute(struct sim *s, struct sim_storage *t)
{
    struct sim_witness *w = &s->witness;
    struct raft_witness_state state;
    bool is_rough = !s->is_calm;
    t->is_executed = true;
    if (w->unreachable_until > s->now ||
        (is_rough && sim_chance(&s->shares, WITNESS_LOST_PERMILLE))) {
        t->err = ERR_IO;
    } else if (t->replaces && t->version != (w->bytes ? w->version : 0)) {
        t->err = ERR_EXISTS;
    } else if (t->replaces) {
        if (w->bytes && strcmp(w->bytes, t->bytes) == 0) {
            free(w->bytes);
        } else {
            free(w->older);
            w->older = w->bytes;
        }
        w->bytes = t->bytes;
        t->bytes = NULL;
        w->version++;
        if (witness_state_decode(slice_str(w->bytes), &state) != 0) {
            sim_fail(s, "the witness cannot be parsed: %s", w->bytes);
        } else if (state.set_term > w->record_term) {
            w->record_term = state.set_term;
        }
        /* Not the text itself, which has the time of the machine. */
        sim_trace(s,
                  "witness %" PRIu64 ": %" PRIx64 " term %" PRIu64
                  " vote %" PRIx64 " record %" PRIu64,
                  w->version, state.id, state.term, state.vote, state.set_term);
    } else {
        free(t->bytes);
        t->bytes = w->bytes ? mem_strdup(w->bytes) : NULL;
        t->version = w->version;
    }
    if (is_rough && sim_chance(&s->shares, WITNESS_LOST_PERMILLE)) {
        t->err = ERR_IO;
    }
}

static void witness_respond(struct sim *s, struct sim_storage *t)
{
    struct witness_version version = {""};
    char *bytes = t->bytes;
    t->bytes = NULL;
    t->is_busy = false;
    s->running = t->member;
    if (t->replaces) {
        t->done.replaced(t->done.ctx, t->err, "lost");
    } else {
        if (bytes) {
            snprintf(version.text, sizeof version.text, "%" PRIu64, t->version);
        }
        t->done.read(t->done.ctx, t->err, slice_str(bytes ? bytes : ""),
                     &version, "lost");
    }
    s->running = NULL;
    free(bytes);
}

static void witness_close_storage(struct witness_storage *base)
{
    struct sim *s = sim_world();
    struct sim_storage *t = container_of(base, struct sim_storage, base);
    struct sim_storage **at = &s->witness.storages;
    while (*at != t) {
        at = &(*at)->next;
    }
    *at = t->next;
    if (t->is_busy && !t->is_executed && sim_chance(&s->shares, 500)) {
        witness_execute(s, t);
    }
    free(t->bytes);
    free(t);
}

int witness_storage_open(struct loop *loop, const char *place,
                         const struct witness_storage_done *done,
                         struct witness_storage **ret_storage, char **ret_why)
{
    struct sim_witness *w = &sim_world()->witness;
    struct sim_storage *t = mem_zalloc(sizeof *t);
    *t = (struct sim_storage){
        .base = {witness_read, witness_replace, witness_close_storage},
        .done = *done,
        .next = w->storages,
        .member = loop->member,
    };
    w->storages = t;
    *ret_storage = &t->base;
    return 0;
}

/* ---- the members' files of features/witness/seen.c ---- */

void witness_open_seen(struct witness_member *w)
{
    struct sim_member *m = container_of(w->node, struct sim_member, node);
    m->witness = w->storage;
    witness_seen_decode(w->storage, slice_str(m->witness_seen));
}

void witness_save_seen(struct witness_member *w)
{
    struct sim_member *m = container_of(w->node, struct sim_member, node);
    struct buf bytes = BUF_INIT(sizeof m->witness_seen);
    witness_seen_encode(m->witness, &bytes);
    if (bytes.size) {
        snprintf(m->witness_seen, sizeof m->witness_seen, "%s",
                 buf_text(&bytes));
    }
    buf_release(&bytes);
}

void witness_close_seen(struct witness_member *w)
{
    container_of(w->node, struct sim_member, node)->witness = NULL;
}

/* ---- faults ---- */

/* Whether each member knows that the copy is older than the witness's state. */
static bool witness_copy_is_refused(const struct sim *s)
{
    struct raft_witness_state copy, seen;
    witness_state_decode(slice_str(s->witness.older), &copy);
    for (uint32_t i = 0; i < s->member_count; i++) {
        const struct sim_member *m = &s->members[i];
        if (m->exists && !m->is_gone &&
            (witness_state_decode(slice_str(m->witness_seen), &seen) != 0 ||
             seen.id != copy.id ||
             (seen.term <= copy.term && seen.set_term <= copy.set_term))) {
            return false;
        }
    }
    return true;
}

/* Whether the state may get lost: not once the removal of a member was
 * proposed. A single voter, whose other member was removed after a failure,
 * needs the witness until that is removed, too. */
static bool witness_may_go(const struct sim *s)
{
    return !s->witness.is_kept;
}

/* Whether an older copy may come back: each member has an entry of the current
 * term, of which the witness has no record. Otherwise the newer state may be
 * the only trace of entries that a member lacks, and no one could know. */
static bool witness_may_return(const struct sim *s)
{
    uint64_t term = 0;
    bool is_led = false;
    for (uint32_t i = 0; i < s->member_count; i++) {
        term = s->members[i].seen.term > term ? s->members[i].seen.term : term;
    }
    for (uint32_t i = 0; i < s->member_count; i++) {
        const struct sim_member *m = &s->members[i];
        struct raft_status now;
        if (!m->exists || m->is_gone) {
            continue;
        }
        if (!m->alive) {
            return false;
        }
        raft_get_status(replica_raft(m->node.replica), &now);
        if (now.term != term || now.last_term != term) {
            return false;
        }
        is_led |= now.role == RAFT_LEADER;
    }
    return is_led && s->witness.record_term < term;
}

static void witness_faults(struct sim *s)
{
    struct sim_witness *w = &s->witness;
    if (sim_chance(&s->shares, WITNESS_OUTAGE_PERMILLE)) {
        w->unreachable_until = s->now + sim_pick(&s->shares, 100 * SIM_TICK_MS);
        sim_trace(s, "witness unreachable until %" PRIu64,
                  w->unreachable_until);
    }
    if (w->bytes && sim_chance(&s->shares, WITNESS_DELETED_PERMILLE) &&
        witness_may_go(s)) {
        free(w->bytes);
        w->bytes = NULL;
        sim_trace(s, "witness deleted");
    }
    if (w->older && sim_chance(&s->shares, WITNESS_RESTORED_PERMILLE) &&
        witness_may_go(s) &&
        (witness_may_return(s) || witness_copy_is_refused(s))) {
        free(w->bytes);
        w->bytes = w->older;
        w->older = NULL;
        w->version++;
        sim_trace(s, "witness restored");
    }
}

void sim_witness_step(struct sim *s)
{
    if (!s->has_witness) {
        return;
    }
    if (!s->is_calm && s->now % SIM_TICK_MS == 0) {
        witness_faults(s);
    }
    if (s->is_calm) {
        s->witness.unreachable_until = 0;
    }
    struct sim_storage *next;
    for (struct sim_storage *t = s->witness.storages; t; t = next) {
        next = t->next;
        if (t->is_busy && !t->is_executed && t->execute_at <= s->now) {
            witness_execute(s, t);
        }
        if (t->is_busy && t->is_executed && t->respond_at <= s->now &&
            t->member->frozen_until <= s->now) {
            witness_respond(s, t);
        }
    }
}
