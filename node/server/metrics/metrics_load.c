/*
 * The ten prefixes with the highest load, as in cofrectl top. Everybody who can
 * reach /metrics can read them, and with auth enabled the names of keys are not
 * public, so then they are omitted.
 */
#include <stdlib.h>

#include "auth/auth.h"
#include "server/internal.h"

enum { PREFIXES = 10 };

/* Moves the rows with the highest load to the front. */
static uint32_t metrics_load_sort(struct load_row *rows, uint32_t count)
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

static double metrics_load_value_of(const struct load_sums *s, int metric)
{
    return metric == 0   ? (double)s->requests
           : metric == 1 ? (double)(s->bytes_in + s->bytes_out)
                         : (double)s->busy_ns / 1e9;
}

void node_metrics_load(struct node *n, struct buf *out)
{
    static const struct {
        const char *name, *help;
    } metrics[] = {
        {"cofre_prefix_requests",
         "Requests a second about the keys of a prefix with much load."},
        {"cofre_prefix_bytes", "Bytes a second, in and out, likewise."},
        {"cofre_prefix_work",
         "Seconds a second that threads work for it, likewise."},
    };
    if (n->load == NULL || auth_is_on(apply_auth(n->store.apply))) {
        return;
    }
    struct load_row *rows = mem_alloc(LOAD_ROWS_MAX * sizeof *rows);
    uint32_t count =
        metrics_load_sort(rows, load_rows(n->load, LOAD_BY_PREFIX, rows));
    double seconds = (double)load_span_ms(n->load, loop_now_ms(n->loop)) / 1000;
    for (int m = 0; m < 3; m++) {
        node_metric(out, "gauge", metrics[m].name, metrics[m].help);
        for (uint32_t i = 0; i < count; i++) {
            buf_printf(out, "%s{prefix=\"", metrics[m].name);
            node_metric_label(out, rows[i].name);
            buf_printf(out, "\"} %g\n",
                       metrics_load_value_of(&rows[i].sums, m) / seconds);
        }
    }
    free(rows);
}
