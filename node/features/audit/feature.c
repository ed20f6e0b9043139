/* Opens and closes the audit log, and has its metrics. */
#include "audit.h"
#include "base/err.h"
#include "base/log.h"
#include "base/metric.h"

struct audit_state {
    struct node *node;
    struct audit *audit; /* NULL: --audit-log is not set */
};

static int audit_configure(struct config *c, struct buf *why)
{
    c->feature_needs_root |= config_text(c, "audit-log")[0] != '\0';
    return 0;
}

static int audit_feature_open(void *state)
{
    struct audit_state *s = state;
    const struct config *c = node_config(s->node);
    struct audit_config config = {
        .loop = node_loop(s->node),
        .place = config_text(c, "audit-log"),
        .methods = config_text(c, "audit-log-methods"),
        .prefixes = config_text(c, "audit-log-prefix"),
    };
    if (config.place[0] == '\0') {
        return 0;
    }
    struct buf why = BUF_INIT(CONFIG_WHY_MAX);
    if (logfile_rules_parse(config_text(c, "audit-log-rotation-config-json"),
                            &config.rules, &why) == 0) {
        config.rules.daily = config.rules.days_max != 0;
        logfile_catch_hangup();
        int number = audit_new(&config, &s->audit);
        buf_append_str(&why, number ? strerror(number) : "");
    }
    if (s->audit == NULL) {
        log_error("cannot use the audit log",
                  LOG_STR("audit-log", config.place),
                  LOG_STR("error", buf_text(&why)));
    }
    buf_release(&why);
    return s->audit ? 0 : ERR_INVALID;
}

static int audit_feature_start(void *state)
{
    const struct audit_state *s = state;
    if (s->audit) {
        api_add_hooks(node_api(s->node), &audit_hooks, s->audit);
    }
    return 0;
}

static void audit_feature_close(void *state)
{
    const struct audit_state *s = state;
    audit_free(s->audit);
}

static void audit_metrics(void *state, struct buf *out)
{
    const struct audit_state *s = state;
    if (s->audit) {
        struct audit_stats stats;
        audit_get_stats(s->audit, &stats);
        metric_counter(out, "cofre_audit_log_lines_total",
                       "Total number of lines generated for the audit log.",
                       (double)stats.lines);
        metric_counter(out, "cofre_audit_log_lost_lines_total",
                       "Total number of audit log lines that could not be "
                       "written and were lost.",
                       (double)stats.lost);
    }
}

const struct feature audit_feature = {
    .state_bytes = sizeof(struct audit_state),
    .configure = audit_configure,
    .open = audit_feature_open,
    .start = audit_feature_start,
    .close = audit_feature_close,
    .metrics = audit_metrics,
};
