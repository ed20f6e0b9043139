/*
 * The lag of standbys. A standby measures its own with a probe, a linearizable
 * read: once it has applied and synced the read index, it has every write that
 * was acknowledged before the probe began. This needs neither writes nor
 * synchronized clocks.
 */
#include <inttypes.h>
#include <sys/param.h>

#include "base/bug.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/text.h"
#include "state.h"

enum {
    PROBE_INTERVAL_MS = 200,
    /* Longer than an election, and shorter than the deadline of a login. */
    CUT_OFF_MS = 3000,
    SAVE_INTERVAL_S = 10,
    FILE_BYTES_MAX = 32,
};

bool standby_is(const struct node *n, uint64_t id)
{
    const struct member *m = members_find(node_known_members(n), id);
    return m && m->is_standby;
}

static int64_t standby_now_ms(const struct node *n)
{
    return (int64_t)loop_now_ms(n->loop);
}

/* 0: this member has no store. */
static int64_t standby_revision(const struct node *n)
{
    return n->store.mvcc && !n->repair.lacks_store
               ? mvcc_revision(n->store.mvcc)
               : 0;
}

/* -1: not known. */
static int64_t standby_lag_ms(const struct node *n)
{
    const struct survey_lag *l = &n->survey->lag;
    return l->is_known && n->has_joined && standby_revision(n)
               ? standby_now_ms(n) - l->current_ms
               : -1;
}

/* ---- <member>/standby: the Unix time at which it was last up to date ---- */

static int standby_decode(void *ctx, struct slice bytes)
{
    struct node *n = ctx;
    struct survey_lag *l = &n->survey->lag;
    char text[FILE_BYTES_MAX];
    uint64_t time_s;
    int64_t now_s = clock_unix_s();
    snprintf(text, sizeof text, "%.*s", (int)bytes.size,
             (const char *)bytes.data);
    if (text_parse_u64(text, 10, &time_s) != 0 || time_s > (uint64_t)now_s) {
        return ERR_CORRUPT;
    }
    l->is_known = true;
    /* Both times are rounded down, and the lag must not be understated. */
    l->current_ms = standby_now_ms(n) - (now_s + 1 - (int64_t)time_s) * 1000;
    return 0;
}

static bool standby_encode(void *ctx, int64_t now_s, struct buf *out)
{
    struct node *n = ctx;
    struct survey_lag *l = &n->survey->lag;
    int64_t time_s =
        clock_unix_s() - (standby_now_ms(n) - l->current_ms + 999) / 1000;
    if (l->is_known && time_s > l->saved_s + (now_s ? SAVE_INTERVAL_S : 0)) {
        l->saved_s = time_s;
        buf_printf(out, "%" PRId64, time_s);
    }
    return true;
}

static void standby_encode_again(void *ctx)
{
    struct node *n = ctx;
    n->survey->lag.saved_s = 0;
}

static const struct notes_kind standby_file = {
    .file = "standby",
    .name = "the standby's timestamps",
    .bytes_max = FILE_BYTES_MAX,
    .decode = standby_decode,
    .encode = standby_encode,
    .encode_again = standby_encode_again,
};

/* ---- the probe ---- */

/* A standby that is far behind reaches the index only after the read has timed
 * out. */
static bool standby_note_index(struct replica_read *rd, uint64_t index)
{
    container_of(rd, struct survey_lag, probe)->probe_index = index;
    return false;
}

static void standby_on_read(struct replica_read *rd, int err)
{
    struct survey_lag *l = container_of(rd, struct survey_lag, probe);
    l->is_reading = false;
    if (err == 0 || HAS_BUG(LIFE_LAG_UNDERSTATED)) {
        l->probe_index = replica_status(l->node->replica)->applied;
    }
    if (err == 0 || l->probe_index) {
        l->revisions = standby_revision(l->node) - l->probe_revision;
    }
}

/* Entries are applied before they are durable, but a takeover may follow a
 * power failure. */
static void standby_probe(struct node *n)
{
    struct survey_lag *l = &n->survey->lag;
    const struct raft_status *now = replica_status(n->replica);
    if (l->is_reading ||
        l->probe_index > MIN(now->applied, now->durable_index)) {
        return;
    }
    if (l->probe_index) {
        l->is_known = true;
        l->current_ms = l->probe_ms;
        l->probe_index = 0;
    }
    if (standby_now_ms(n) - l->probe_ms >= PROBE_INTERVAL_MS) {
        l->is_reading = true;
        l->probe_ms = standby_now_ms(n);
        l->probe_revision = standby_revision(n);
        l->probe.done = standby_on_read;
        replica_read_early(n->replica, &l->probe, standby_note_index);
    }
}

bool node_standby_is_cut_off(void *ctx)
{
    const struct node *n = ctx;
    int64_t lag_ms = standby_lag_ms(n);
    return n->has_joined && standby_is(n, n->id) &&
           (lag_ms < 0 || lag_ms > CUT_OFF_MS);
}

void node_standby_tick(struct node *n)
{
    if (n->stopping || !standby_is(n, n->id) || standby_revision(n) == 0) {
        return;
    }
    standby_probe(n);
    /* Clients that require a leader then learn that their watches are stale. */
    if (node_standby_is_cut_off(n)) {
        raft_forget_silent_leader(replica_raft(n->replica));
    }
    notes_save(&n->survey->lag.file, clock_unix_s());
}

/* ---- reports ---- */

static Pbf__Lag *standby_new_lag(int64_t ms, int64_t revisions,
                                 struct arena *arena)
{
    Pbf__Lag *lag = arena_alloc(arena, sizeof *lag);
    pbf__lag__init(lag);
    lag->ms = ms;
    lag->revisions = ms < 0 ? -1 : MAX(revisions, 0);
    return lag;
}

Pbf__Lag *standby_own_lag(struct node *n, struct arena *arena)
{
    const struct node_survey *s = n->survey;
    int64_t revisions = s->lag.revisions;
    if (!standby_is(n, n->id)) {
        return NULL;
    }
    for (uint32_t i = 0; i < s->peer_count; i++) {
        const Pbf__Report *r = s->peers[i]->report;
        revisions = MAX(revisions, r ? r->revision - standby_revision(n) : 0);
    }
    return standby_new_lag(standby_lag_ms(n), revisions, arena);
}

void standby_note_report(struct survey_peer *p, const Pbf__Report *r)
{
    if (r->lag && r->lag->ms >= 0) {
        p->standby_revision = r->revision;
        p->standby_current_ms = standby_now_ms(p->node) - r->lag->ms;
    }
}

Pbf__Lag *standby_peer_lag(const struct survey_peer *p, struct arena *arena)
{
    const struct node *n = p->node;
    if (!standby_is(n, p->id)) {
        return NULL;
    }
    if (survey_is_reachable(p) && p->report && p->report->lag) {
        return standby_new_lag(p->report->lag->ms, p->report->lag->revisions,
                               arena);
    }
    return standby_new_lag(
        p->standby_revision ? standby_now_ms(n) - p->standby_current_ms : -1,
        standby_revision(n) - p->standby_revision, arena);
}

/* ---- life cycle ---- */

void standby_start(struct node *n)
{
    n->survey->lag.node = n;
    notes_open(&n->survey->lag.file, n->loop, n->paths.member, &standby_file,
               n);
}

void standby_stop(struct node *n)
{
    notes_close(&n->survey->lag.file);
}
