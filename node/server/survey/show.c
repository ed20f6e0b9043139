/* Shows the findings in the log, in /readyz?verbose and in /metrics. */
#include <stdlib.h>

#include "base/log.h"
#include "base/table.h"
#include "state.h"

/* A restart or an election takes less time, and is not logged. */
enum { LASTING_MS = 3000 };

/* ---- the log ---- */

/* The cause has times and sizes, which change while the finding lasts. Only
 * findings about links and settings differ by nothing else. Those about the
 * quota and open access name one member for all. */
static uint64_t show_finding_key(const Pbf__Finding *f, enum finding_kind kind)
{
    bool is_by_cause =
        kind == FINDING_LINK_DOWN || kind == FINDING_SETTINGS_DIFFER;
    bool is_single = kind == FINDING_QUOTA || kind == FINDING_OPEN_ACCESS;
    return is_by_cause ? table_hash(slice_str(f->cause))
           : is_single ? 0
                       : f->member_id;
}

/* Moves the entry of the last tick to the caller, or makes a new one. */
static struct survey_shown show_take(struct node_survey *s,
                                     enum finding_kind kind, uint64_t key,
                                     uint64_t now_ms)
{
    for (size_t i = 0; i < s->shown_count; i++) {
        struct survey_shown it = s->shown[i];
        if (it.kind == kind && it.key == key) {
            s->shown[i] = s->shown[--s->shown_count];
            return it;
        }
    }
    return (struct survey_shown){kind, key, now_ms, NULL};
}

bool show_log_changes(struct node *n, const Pbf__ListResponse *list,
                      uint64_t now_ms)
{
    struct node_survey *s = n->survey;
    size_t count = list->n_findings + 1;
    struct survey_shown *now = mem_alloc(count * sizeof *now);
    bool has_changed = false;
    for (size_t i = 0; i < count; i++) {
        const Pbf__Finding *f = i ? list->findings[i - 1] : NULL;
        enum finding_kind kind = f ? finding_kind_of(f) : FINDING_KINDS;
        uint64_t key = f ? show_finding_key(f, kind)
                         : table_hash(slice_str(list->summary));
        now[i] = show_take(s, kind, key, now_ms);
        has_changed |= now[i].since_ms == now_ms;
        if (now[i].logged || now_ms - now[i].since_ms < LASTING_MS) {
            continue;
        }
        now[i].logged = mem_strdup(f ? f->cause : list->summary);
        if (f) {
            enum log_level level = finding_rows[kind].severity == FINDING_INFO
                                       ? LOG_LEVEL_INFO
                                       : LOG_LEVEL_WARN;
            LOG_AT(level, NULL, "a finding has begun",
                   LOG_STR("finding", f->name), LOG_STR("cause", f->cause),
                   LOG_STR("consequence", f->consequence),
                   LOG_STR("what-to-do", f->remedy));
        } else if (list->n_members) {
            log_info("the fault tolerance of the cluster",
                     LOG_STR("summary", list->summary));
        }
    }
    for (size_t i = 0; i < s->shown_count; i++) {
        const struct survey_shown *gone = &s->shown[i];
        if (gone->logged && gone->kind != FINDING_KINDS) {
            log_info("a finding has ended",
                     LOG_STR("finding", finding_rows[gone->kind].name),
                     LOG_STR("cause", gone->logged));
        }
        has_changed = true;
    }
    show_stop(s);
    s->shown = now;
    s->shown_count = count;
    return has_changed;
}

void show_stop(struct node_survey *s)
{
    for (size_t i = 0; i < s->shown_count; i++) {
        free(s->shown[i].logged);
    }
    free(s->shown);
}

/* ---- HTTP ---- */

void node_findings_lines(void *node, struct buf *out)
{
    struct arena arena;
    arena_init(&arena);
    const Pbf__ListResponse *list = node_survey_list(node, 0, &arena);
    buf_printf(out, "[i]%s\n", list->summary);
    for (size_t i = 0; i < list->n_findings; i++) {
        const Pbf__Finding *f = list->findings[i];
        buf_printf(out, "[!]%s: %s. Consequence: %s. Remedy: %s\n", f->name,
                   f->cause, f->consequence, f->remedy);
    }
    arena_release(&arena);
}

void node_metrics_findings(struct node *n, struct buf *out)
{
    uint32_t counts[FINDING_KINDS] = {0};
    struct arena arena;
    arena_init(&arena);
    const Pbf__ListResponse *list = node_survey_list(n, 0, &arena);
    for (size_t i = 0; i < list->n_findings; i++) {
        counts[finding_kind_of(list->findings[i])]++;
    }
    node_gauge(out, "cofre_tolerated_failures",
               "Voters that may fail now without stopping writes; -1: the "
               "cluster accepts no writes.",
               list->tolerated_failures);
    node_metric(out, "gauge", "cofre_findings",
                "Findings of each kind that `cofrectl endpoint health "
                "--cluster` lists.");
    for (int kind = 0; kind < FINDING_KINDS; kind++) {
        const struct finding_row *row = &finding_rows[kind];
        buf_printf(out, "cofre_findings{finding=\"%s\",severity=\"%s\"} %u\n",
                   row->name, finding_severities[row->severity], counts[kind]);
    }
    arena_release(&arena);
}
