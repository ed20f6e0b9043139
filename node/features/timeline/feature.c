/*
 * Records the time of each revision, and the client of each change that is made
 * through this member, in two files beside the store. Every heartbeat tick
 * reads the store's revision.
 *
 * A tick gives the exact time of a revision only while this member has applied
 * everything that the cluster has committed. After a start, without a leader,
 * and after a pause of the whole process, this is unknown until a linearizable
 * read has succeeded. Revisions applied until then were created at any time
 * since the last confirmation.
 */
#include "base/clock.h"
#include "base/log.h"
#include "internal.h"
#include "proto/features/rpcs.h"

enum {
    /* ticks further apart mean that the process or the clock has stopped */
    PAUSE_S = 2,
};

/* ---- the files ---- */

static int timeline_times_decode(void *list, struct slice bytes)
{
    return times_decode(list, bytes);
}

static bool timeline_times_encode(void *list, int64_t now_s, struct buf *out)
{
    return times_encode(list, now_s, out);
}

static void times_encode_again(void *list)
{
    struct times *t = list;
    t->is_patched = true;
    t->sealed = 0;
}

static int64_t times_revision_of(const void *list)
{
    return times_revision(list);
}

static const struct notes_kind times_kind = {
    .file = "times",
    .name = "the revision timestamps",
    .bytes_max = TIMES_BYTES_MAX,
    .decode = timeline_times_decode,
    .encode = timeline_times_encode,
    .encode_again = times_encode_again,
    .revision = times_revision_of,
};

static int timeline_callers_decode(void *list, struct slice bytes)
{
    return callers_decode(list, bytes);
}

static bool timeline_callers_encode(void *list, int64_t now_s, struct buf *out)
{
    return callers_encode(list, out);
}

static void timeline_callers_encode_again(void *list)
{
    callers_encode_again(list);
}

static int64_t callers_revision_of(const void *list)
{
    return callers_revision(list);
}

static const struct notes_kind callers_kind = {
    .file = "callers",
    .name = "the records of who made each change",
    .bytes_max = CALLERS_BYTES_MAX,
    .decode = timeline_callers_decode,
    .encode = timeline_callers_encode,
    .encode_again = timeline_callers_encode_again,
    .revision = callers_revision_of,
};

/* ---- the clock ---- */

/* Records that new revisions were created since the last confirmation.
 * `confirmed_s`: all revisions up to that time are applied here; 0: unknown. */
static void times_note(struct timeline *t, int64_t now_s, int64_t confirmed_s)
{
    int64_t revision = mvcc_revision(node_mvcc(t->node));
    if (confirmed_s) {
        times_cut(&t->times, revision);
        times_forget(&t->times, mvcc_compact_revision(node_mvcc(t->node)));
    }
    if (confirmed_s && t->callers && callers_cut(t->callers, revision)) {
        log_warn("the store has lost revisions; deleting the records of who "
                 "made each change",
                 LOG_INT("revision", revision));
    }
    if (revision > times_revision(&t->times)) {
        times_add(&t->times, revision, t->seen_s, now_s);
    }
    if (confirmed_s) {
        t->seen_s = confirmed_s;
    }
}

static void times_on_read(struct replica_read *rd, int err)
{
    struct timeline *t = container_of(rd, struct timeline, read);
    int64_t now_s = clock_unix_s();
    t->is_reading = false;
    t->is_current = err == 0 && now_s - t->asked_s <= PAUSE_S;
    if (err == 0) {
        times_note(t, now_s, t->asked_s);
    }
}

/* Whether this member is current. If that is unknown, starts a linearizable
 * read. */
static bool times_is_current(struct timeline *t, int64_t now_s)
{
    struct node *n = t->node;
    bool has_paused = now_s - t->ticked_s > PAUSE_S || now_s < t->ticked_s;
    t->ticked_s = now_s;
    if (has_paused || !replica_has_leader(node_replica(n))) {
        t->is_current = false;
    }
    if (!t->is_current && !t->is_reading &&
        replica_has_leader(node_replica(n))) {
        t->is_reading = true;
        t->asked_s = now_s;
        t->read = (struct replica_read){.done = times_on_read};
        replica_read(node_replica(n), &t->read);
    }
    return t->is_current;
}

static void timeline_tick(void *state)
{
    struct timeline *t = state;
    int64_t now_s = clock_unix_s();
    if (!t->is_recording || node_is_stopping(t->node)) {
        return;
    }
    if (now_s < t->ticked_s) {
        times_doubt(&t->times, now_s);
    }
    times_note(t, now_s, times_is_current(t, now_s) ? now_s : 0);
    notes_save(&t->times_file, now_s);
    /* Every write adds a few bytes to the file, so write once a second. */
    if (t->callers && now_s != t->callers_saved_s) {
        t->callers_saved_s = now_s;
        notes_save(&t->callers_file, now_s);
    }
}

/* Ticks first, since the last change may be newer than the last tick. */
static const struct times *timeline_times(void *state)
{
    struct timeline *t = state;
    timeline_tick(t);
    return t->is_recording ? &t->times : NULL;
}

/* ---- the life cycle ---- */

static void timeline_on_applied(void *callers, const struct api_change *change)
{
    if (change->out->has_changed && !change->is_own) {
        callers_note(callers, change->out->revision,
                     (struct caller){.user = change->out->user,
                                     .address = change->who.address});
    }
}

static int timeline_start(void *state)
{
    static const struct api_hooks hooks = {.applied = timeline_on_applied};
    struct timeline *t = state;
    struct node *n = t->node;
    t->is_recording = node_has_store(n);
    if (!t->is_recording) {
        return 0;
    }
    times_init(&t->times);
    notes_open(&t->times_file, node_loop(n), node_directory(n), &times_kind,
               &t->times);
    if (t->times.count) {
        t->seen_s = t->times.spans[t->times.count - 1].from_s;
    }
    if (config_is_on(node_config(n), "note-callers")) {
        t->callers = callers_new();
        notes_open(&t->callers_file, node_loop(n), node_directory(n),
                   &callers_kind, t->callers);
        api_add_hooks(node_api(n), &hooks, t->callers);
    } else {
        /* Addresses are personal data. */
        notes_delete(node_directory(n), &callers_kind);
    }
    return 0;
}

static void timeline_close(void *state)
{
    struct timeline *t = state;
    if (t->is_recording) {
        notes_close(&t->times_file);
        times_release(&t->times);
    }
    if (t->callers) {
        notes_close(&t->callers_file);
        callers_free(t->callers);
    }
}

static const struct api_rpc rpcs[] = {TIMELINE_RPCS(API_RPC){0}};

static const struct feature_peer_route peer_routes[] = {
    {TIMELINE_HISTORY_PATH, true, timeline_answer_history},
    {0},
};

const struct feature timeline_feature = {
    .state_bytes = sizeof(struct timeline),
    .rpcs = rpcs,
    .peer_routes = peer_routes,
    .start = timeline_start,
    .tick = timeline_tick,
    /* The earliest time of the new leader's revisions. */
    .leader_changed = timeline_tick,
    .close = timeline_close,
    .times = timeline_times,
};
