/* Shows the findings: in the log, cofre.Findings/List, /readyz?verbose,
 * /metrics and the member's status. */
#include <inttypes.h>
#include <stdlib.h>

#include "base/log.h"
#include "base/metric.h"
#include "base/table.h"
#include "server/member/node.h"
#include "state.h"
#include "survey.h"

/* A restart or an election takes less time, and is not logged. */
enum { LASTING_MS = 3000 };

static Pbf__ListResponse *findings_of_view(struct node *n,
                                           const struct survey_view *view,
                                           struct arena *arena)
{
    struct findings_state *s = &n->survey->findings;
    uint64_t now_ms = loop_now_ms(n->loop);
    if (!findings_await_witness(view)) {
        s->witness_wait_ms = 0;
        return findings_compute(view, 0, arena);
    }
    s->witness_wait_ms = s->witness_wait_ms ? s->witness_wait_ms : now_ms;
    return findings_compute(view, (now_ms - s->witness_wait_ms) / 1000, arena);
}

static Pbf__ListResponse *findings_now(struct node *n, struct arena *arena)
{
    return findings_of_view(n, node_survey_view(n, 0, arena), arena);
}

void node_findings_forget(struct node *n)
{
    struct findings_state *s = &n->survey->findings;
    for (size_t i = 0; i < s->shown_count; i++) {
        free(s->shown[i].logged);
    }
    free(s->shown);
}

/* ---- the log ---- */

/* The cause has times and sizes, which change while the finding lasts. Only
 * findings about links and settings differ by nothing else. Those about the
 * quota and open access name one member for all. */
static uint64_t findings_show_finding_key(const Pbf__Finding *f,
                                          enum finding_kind kind)
{
    bool is_by_cause =
        kind == FINDING_LINK_DOWN || kind == FINDING_SETTINGS_DIFFER;
    bool is_single = kind == FINDING_QUOTA || kind == FINDING_OPEN_ACCESS ||
                     kind == FINDING_OPEN_PEER_PORT;
    return is_by_cause ? table_hash(slice_str(f->cause))
           : is_single ? 0
                       : f->member_id;
}

/* Moves the entry of the last tick to the caller, or makes a new one. */
static struct findings_shown findings_show_take(struct findings_state *s,
                                                enum finding_kind kind,
                                                uint64_t key, uint64_t now_ms)
{
    for (size_t i = 0; i < s->shown_count; i++) {
        struct findings_shown it = s->shown[i];
        if (it.kind == kind && it.key == key) {
            s->shown[i] = s->shown[--s->shown_count];
            return it;
        }
    }
    return (struct findings_shown){kind, key, now_ms, NULL};
}

/* True: the findings differ from those at the last survey. */
static bool findings_show_log_changes(struct node *n,
                                      const Pbf__ListResponse *list,
                                      uint64_t now_ms)
{
    struct findings_state *s = &n->survey->findings;
    size_t count = list->n_findings + 1;
    struct findings_shown *now = mem_alloc(count * sizeof *now);
    bool has_changed = false;
    for (size_t i = 0; i < count; i++) {
        const Pbf__Finding *f = i ? list->findings[i - 1] : NULL;
        enum finding_kind kind = f ? finding_kind_of(f) : FINDING_KINDS;
        uint64_t key = f ? findings_show_finding_key(f, kind)
                         : table_hash(slice_str(list->summary));
        now[i] = findings_show_take(s, kind, key, now_ms);
        has_changed |= now[i].since_ms == now_ms;
        if (now[i].logged || now_ms - now[i].since_ms < LASTING_MS) {
            continue;
        }
        now[i].logged = mem_strdup(f ? f->cause : list->summary);
        if (f) {
            enum log_level level = finding_rows[kind].severity == FINDING_INFO
                                       ? LOG_LEVEL_INFO
                                       : LOG_LEVEL_WARN;
            LOG_AT(level, NULL, "new health finding",
                   LOG_STR("finding", f->name), LOG_STR("cause", f->cause),
                   LOG_STR("consequence", f->consequence),
                   LOG_STR("what-to-do", f->remedy));
        } else if (list->n_members) {
            log_info("cluster fault tolerance",
                     LOG_STR("summary", list->summary));
        }
    }
    for (size_t i = 0; i < s->shown_count; i++) {
        const struct findings_shown *gone = &s->shown[i];
        if (gone->logged && gone->kind != FINDING_KINDS) {
            log_info("health finding resolved",
                     LOG_STR("finding", finding_rows[gone->kind].name),
                     LOG_STR("cause", gone->logged));
        }
        has_changed = true;
    }
    node_findings_forget(n);
    s->shown = now;
    s->shown_count = count;
    return has_changed;
}

bool node_findings_tick(struct node *n, const struct survey_view *view)
{
    struct arena arena;
    arena_init(&arena);
    bool has_changed = findings_show_log_changes(
        n, findings_of_view(n, view, &arena), loop_now_ms(n->loop));
    arena_release(&arena);
    return has_changed || n->survey->findings.witness_wait_ms;
}

/* ---- gRPC ---- */

/* Computing the findings takes about as long as reading so many bytes. */
enum { ANSWER_WORK = 16 << 10 };

/* Any user may ask for a probe, which bypasses the admission of writes. */
enum { PROBE_INTERVAL_MS = 50 };

struct findings_call {
    struct grpc_call *call;
    uint64_t refresh;
    bool checks_stop;
    Pbf__StopCheck stop_check;
};

/* A probe may be lost, so each request repeats it until it is in the log. */
static void findings_probe(struct node *n, uint64_t index)
{
    struct findings_state *s = &n->survey->findings;
    uint64_t now_ms = loop_now_ms(n->loop);
    if (replica_status(n->replica)->last_index < index &&
        now_ms >= s->next_probe_ms) {
        s->next_probe_ms = now_ms + PROBE_INTERVAL_MS;
        replica_probe(n->replica);
    }
}

static void findings_answer(struct api_call *c)
{
    const struct findings_call *q = api_call_data(c);
    struct arena arena; /* the call's would stay until the response is read */
    if (!api_call_reserve_response(c, ANSWER_WORK, findings_answer)) {
        return;
    }
    arena_init(&arena);
    struct node *n = api_rpc_state(q->call);
    const struct survey_view *view = node_survey_view(n, 0, &arena);
    Pbf__ListResponse *r = findings_of_view(n, view, &arena);
    if (q->checks_stop) {
        r->stop_verdict = findings_judge_stop(view, r, &q->stop_check, &arena);
        if (r->stop_verdict->is_pending) {
            findings_probe(n, r->stop_verdict->probe_index);
        }
    }
    r->header = api_new_header(q->call);
    grpc_reply(q->call, &r->base);
    arena_release(&arena);
}

static bool findings_poll(struct api_call *c)
{
    const struct findings_call *q = api_call_data(c);
    bool is_ready = node_survey_has(api_rpc_state(q->call), q->refresh);
    if (is_ready) {
        api_call_take_turn(c, findings_answer);
    }
    return is_ready;
}

static void findings_list(struct grpc_call *call, struct slice message)
{
    struct node *n = api_rpc_state(call);
    const Pbf__ListRequest *request =
        grpc_unpack(call, &pbf__list_request__descriptor, message);
    if (request) {
        struct api_call *c =
            api_call_new_with(call, sizeof(struct findings_call));
        const Pbf__StopCheck *stop = request->stop_check;
        struct findings_call *q = api_call_data(c);
        *q = (struct findings_call){
            call, request->is_cached && !stop ? 0 : node_survey_refresh(n)};
        if (stop) {
            q->checks_stop = true;
            q->stop_check.probe_index = stop->probe_index;
            q->stop_check.waited_ms = stop->waited_ms;
        }
        if ((request->probes_witness || stop) && n->members.witness) {
            n->host.witness_probe_ms = loop_now_ms(n->loop);
            n->survey->probe_refresh = n->survey->refresh;
        }
        api_call_poll(c, findings_poll);
    }
}

const struct api_rpc node_findings_rpcs[] = {RPCS_OF_FINDINGS(API_RPC){0}};

char *node_findings_status_error(void *node, struct arena *arena)
{
    struct node *n = node;
    const Pbf__ListResponse *list = findings_now(n, arena);
    for (size_t i = 0; i < list->n_findings; i++) {
        const Pbf__Finding *f = list->findings[i];
        if (f->member_id == node_id(n) &&
            finding_rows[finding_kind_of(f)].is_status_error) {
            return arena_printf(arena, "%s; %s", f->cause, f->consequence);
        }
    }
    return NULL;
}

/* ---- HTTP ---- */

void node_findings_explain_readiness(void *node, struct buf *out)
{
    struct arena arena;
    arena_init(&arena);
    const Pbf__ListResponse *list = findings_now(node, &arena);
    buf_printf(out, "[i]%s\n", list->summary);
    for (size_t i = 0; i < list->n_findings; i++) {
        const Pbf__Finding *f = list->findings[i];
        buf_printf(out, "[!]%s: %s. Consequence: %s. Remedy: %s\n", f->name,
                   f->cause, f->consequence, f->remedy);
    }
    arena_release(&arena);
}

static void findings_lag_metric(const Pbf__ListResponse *list, bool is_time,
                                struct buf *out)
{
    const char *name =
        is_time ? "cofre_standby_lag_seconds" : "cofre_standby_lag_revisions";
    metric_head(out, "gauge", name,
                is_time
                    ? "Age of the oldest write that a standby may lack; +Inf "
                      "if unknown."
                    : "Number of revisions that a standby is known to lack.");
    for (size_t i = 0; i < list->n_members; i++) {
        const Pbf__Lag *lag = list->members[i]->lag;
        if (lag && lag->ms >= 0) {
            buf_printf(out, "%s{member_id=\"%" PRIx64 "\"} %.15g\n", name,
                       list->members[i]->id,
                       is_time ? (double)lag->ms / 1000
                               : (double)lag->revisions);
        } else if (lag && is_time) {
            buf_printf(out, "%s{member_id=\"%" PRIx64 "\"} +Inf\n", name,
                       list->members[i]->id);
        }
    }
}

void node_findings_metrics(struct node *n, struct buf *out)
{
    uint32_t counts[FINDING_KINDS] = {0};
    struct arena arena;
    arena_init(&arena);
    const Pbf__ListResponse *list = findings_now(n, &arena);
    for (size_t i = 0; i < list->n_findings; i++) {
        counts[finding_kind_of(list->findings[i])]++;
    }
    metric_gauge(out, "cofre_tolerated_failures",
                 "Number of voters that can currently fail without stopping "
                 "writes; -1 if the cluster cannot accept writes.",
                 list->tolerated_failures);
    metric_gauge(
        out, "cofre_last_backup_timestamp_seconds",
        "Time of the cluster's last full backup, or 0 if none is known.",
        list->last_backup ? (double)list->last_backup->time_s : 0);
    metric_head(out, "gauge", "cofre_findings",
                "Number of findings of each kind, as listed by `cofrectl "
                "endpoint health --cluster`.");
    for (int kind = 0; kind < FINDING_KINDS; kind++) {
        const struct finding_row *row = &finding_rows[kind];
        buf_printf(out, "cofre_findings{finding=\"%s\",severity=\"%s\"} %u\n",
                   row->name, finding_severities[row->severity], counts[kind]);
    }
    findings_lag_metric(list, true, out);
    findings_lag_metric(list, false, out);
    arena_release(&arena);
}
