/*
 * The limits of tenants. Anyone who can reach /metrics can read them, so
 * prefixes are named only while auth is disabled, and only the fullest ones.
 */
#include <stdlib.h>

#include "base/process_budget.h"
#include "metrics.h"
#include "server/member/node.h"

enum { PREFIXES = 10 };

static void metrics_limits_prefixes(const struct quota_book *b, struct buf *out)
{
    struct quota_account **list =
        mem_dup(b->accounts, b->count * sizeof(struct quota_account *));
    size_t count = quota_select_fullest(list, b->count, PREFIXES);
    metric_head(out, "gauge", "cofre_prefix_quota_used_ratio",
                "Fraction of its quota that a prefix uses, for the ten fullest "
                "prefixes.");
    for (size_t i = 0; i < count; i++) {
        buf_append_str(out, "cofre_prefix_quota_used_ratio{prefix=\"");
        metric_label(out, list[i]->prefix);
        buf_printf(out, "\"} %g\n", quota_fullness(list[i]));
    }
    free(list);
}

void node_metrics_limits(struct node *n, struct buf *out)
{
    const struct quota_book *b = limits_book(apply_limits(n->store.apply));
    struct api_limit_stats s;
    api_get_limit_stats(n->api, &s);
    metric_gauge(out, "cofre_prefix_quotas",
                 "Number of prefixes that have a quota.", (double)b->count);
    metric_gauge(out, "cofre_prefix_quotas_nearly_full",
                 "Number of prefixes that use 80% of their quota or more.",
                 s.nearly_full_count);
    metric_gauge(out, "cofre_prefix_quota_highest_ratio",
                 "Fraction of its quota that the fullest prefix uses.",
                 s.fullest);
    if (b->count && !auth_is_on(apply_auth(n->store.apply))) {
        metrics_limits_prefixes(b, out);
    }
    metric_head(out, "counter", "cofre_limit_refusals_total",
                "Number of requests rejected because of a tenant limit.");
    for (int i = 0; i < API_LIMIT_KINDS; i++) {
        buf_printf(out, "cofre_limit_refusals_total{limit=\"%s\"} %llu\n",
                   api_limit_names[i], (unsigned long long)s.refused_counts[i]);
    }
    process_budget_write_metrics(&n->budget, out);
    metric_gauge(out, "cofre_loop_pass_work_max_bytes",
                 "Maximum work done on the store in one event loop iteration: "
                 "bytes read or written, plus 256 for each key.",
                 (double)s.pass_work_max);
}
