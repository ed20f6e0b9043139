/*
 * The life cycle of the load summary, and its metrics: the ten prefixes with
 * the highest load. Anyone who can reach /metrics can read them, so they are
 * omitted while auth is enabled.
 */
#include <stdlib.h>

#include "base/metric.h"
#include "proto/features/rpcs.h"
#include "proto/load.pb-c.h"
#include "state.h"

enum { PREFIXES = 10 };

/* Moves the rows with the highest load to the front. */
static uint32_t load_metrics_sort(struct load_row *rows, uint32_t count)
{
    uint32_t picked = 0;
    for (; picked < PREFIXES && picked < count; picked++) {
        uint32_t best = picked;
        for (uint32_t i = picked + 1; i < count; i++) {
            best = rows[i].weight > rows[best].weight ? i : best;
        }
        struct load_row first = rows[picked];
        rows[picked] = rows[best];
        rows[best] = first;
    }
    return picked;
}

static double load_metrics_value_of(const struct load_sums *s, int metric)
{
    return metric == 0   ? (double)s->requests
           : metric == 1 ? (double)(s->bytes_in + s->bytes_out)
                         : (double)s->busy_ns / 1e9;
}

static void load_metrics(void *state, struct buf *out)
{
    const struct load_state *s = state;
    struct node *n = s->node;
    static const struct {
        const char *name, *help;
    } metrics[] = {
        {"cofre_prefix_requests",
         "Requests per second for the keys under a busy prefix."},
        {"cofre_prefix_bytes", "Bytes received and sent per second for the "
                               "keys under a busy prefix."},
        {"cofre_prefix_work", "Seconds of thread time spent per second on the "
                              "keys under a busy prefix."},
    };
    if (s->load == NULL || auth_is_on(node_auth(n))) {
        return;
    }
    struct load_row *rows = mem_alloc(LOAD_ROWS_MAX * sizeof *rows);
    uint32_t count =
        load_metrics_sort(rows, load_rows(s->load, LOAD_BY_PREFIX, rows));
    double seconds =
        (double)load_span_ms(s->load, loop_now_ms(node_loop(n))) / 1000;
    for (int m = 0; m < 3; m++) {
        metric_head(out, "gauge", metrics[m].name, metrics[m].help);
        for (uint32_t i = 0; i < count; i++) {
            buf_printf(out, "%s{prefix=\"", metrics[m].name);
            metric_label(out, rows[i].name);
            buf_printf(out, "\"} %g\n",
                       load_metrics_value_of(&rows[i].sums, m) / seconds);
        }
    }
    free(rows);
}

static int load_feature_start(void *state)
{
    struct load_state *s = state;
    if (config_is_on(node_config(s->node), "note-load")) {
        s->load = load_new(loop_now_ms(node_loop(s->node)), node_id(s->node));
        load_begin_measuring(s);
    }
    return 0;
}

static void load_feature_tick(void *state)
{
    const struct load_state *s = state;
    if (s->load) {
        load_tick(s->load, loop_now_ms(node_loop(s->node)));
    }
}

static void load_feature_close(void *state)
{
    const struct load_state *s = state;
    load_free(s->load);
}

static const struct api_rpc rpcs[] = {LOAD_RPCS(API_RPC){0}};

const struct feature load_feature = {
    .state_bytes = sizeof(struct load_state),
    .rpcs = rpcs,
    .start = load_feature_start,
    .tick = load_feature_tick,
    .close = load_feature_close,
    .serve_http = load_serve_requests,
    .metrics = load_metrics,
};
