/*
 * Whether one node may stop. The findings notice a hung disk only when a write
 * waits for it, and a lost witness only at its next check. So a voter counts
 * here only if it has synced an entry that is newer than the first request, and
 * the witness only if it has been checked since then.
 */
#include "base/bug.h"
#include "base/minmax.h"
#include "internal.h"

enum {
    /* By then, older versions report a voter that lacks the probe as stalled.
     */
    STOP_STALL_NOTICED_MS = (SURVEY_STALL_S + 2) * 1000,
    /* Evidence that takes longer counts as missing. */
    STOP_WAIT_MS = 15000,
};

/* The first index that neither this member nor the leader has. */
static uint64_t findings_next_index(const struct survey_view *v)
{
    uint64_t last = v->own->last_index;
    EACH_MEMBER(m, v) {
        if (m->report && m->report->leader == m->id) {
            last = max_u64(last, m->report->last_index);
        }
    }
    return last + 1;
}

/* A voter and its leader can each tell. If both are older versions, they only
 * report a stall; if both run etcd, there is nothing to wait for. */
static bool findings_has_synced(const struct survey_view *v,
                                const struct survey_member *voter,
                                uint64_t index, uint64_t waited_ms)
{
    bool is_listed = false, reports_stall = false;
    EACH_MEMBER(m, v) {
        const Pbf__Report *r = m->report;
        if (r == NULL || (m != voter && r->leader != m->id)) {
            continue;
        }
        reports_stall = true;
        for (size_t i = 0; i < r->n_synced; i++) {
            is_listed |= r->synced[i]->id == voter->id;
            /* The log of an earlier term may have other entries there. */
            if (r->synced[i]->id == voter->id && r->synced[i]->index >= index &&
                r->last_term >= v->own->last_term) {
                return true;
            }
        }
    }
    return !is_listed && (!reports_stall || waited_ms >= STOP_STALL_NOTICED_MS);
}

Pbf__StopVerdict *findings_judge_stop(const struct survey_view *v,
                                      const Pbf__ListResponse *list,
                                      const Pbf__StopCheck *check,
                                      struct arena *arena)
{
    Pbf__StopVerdict *it = arena_alloc(arena, sizeof *it);
    pbf__stop_verdict__init(it);
    it->probe_index =
        check->probe_index ? check->probe_index : findings_next_index(v);
    it->reasons = arena_alloc(arena, (v->member_count + list->n_findings + 1) *
                                         sizeof *it->reasons);
    int32_t spare = list->tolerated_failures;
    for (size_t i = 0; i < list->n_findings; i++) {
        if (finding_kind_of(list->findings[i]) == FINDING_CORRUPT) {
            spare = 0;
        }
    }
    if (spare > 0) {
        EACH_MEMBER(m, v) {
            const Pbf__Member *row = list->members[m - v->members];
            if (!m->is_learner && row->is_healthy &&
                !HAS_BUG(MEMBER_STOP_UNPROBED) &&
                !findings_has_synced(v, m, it->probe_index, check->waited_ms)) {
                spare--;
                it->reasons[it->n_reasons++] = arena_printf(
                    arena, "%s has not confirmed a write to its log",
                    row->name);
            }
        }
        bool awaits_witness = list->witness_age_ms > check->waited_ms;
        if (awaits_witness) {
            it->reasons[it->n_reasons++] =
                arena_strdup(arena, "the witness has not responded yet");
        }
        it->is_safe = spare > 0 && !awaits_witness;
        it->is_pending = !it->is_safe && check->waited_ms < STOP_WAIT_MS;
    }
    for (size_t i = 0; i < list->n_findings; i++) {
        const Pbf__Finding *f = list->findings[i];
        if (finding_rows[finding_kind_of(f)].severity != FINDING_INFO) {
            it->reasons[it->n_reasons++] = f->cause;
        }
    }
    it->n_reasons = it->is_safe ? 0 : it->n_reasons;
    return it;
}
