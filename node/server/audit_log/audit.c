/* Opens and closes the audit log, and has its metrics. */
#include "audit.h"

#include "base/err.h"
#include "base/log.h"

static int audit_refuse(const struct config *c, const char *why)
{
    log_error("the audit log cannot be used",
              LOG_STR("audit-log", c->audit_log), LOG_STR("error", why));
    return ERR_INVALID;
}

int node_audit_open(struct node *n)
{
    const struct config *c = n->config;
    if (c->audit_log[0] == '\0') {
        return 0;
    }
    struct audit_config ac = {
        .loop = n->loop,
        .place = c->audit_log,
        .methods = c->audit_log_methods,
        .prefixes = c->audit_log_prefix,
    };
    struct buf why = BUF_INIT(CONFIG_WHY_MAX);
    int err =
        logfile_rules_parse(c->audit_log_rotation_config_json, &ac.rules, &why);
    if (err) {
        err = audit_refuse(c, buf_text(&why));
    }
    buf_release(&why);
    if (err) {
        return err;
    }
    ac.rules.daily = ac.rules.days_max != 0;
    logfile_catch_hangup();
    int number = audit_new(&ac, &n->audit);
    return number ? audit_refuse(c, strerror(number)) : 0;
}

void node_audit_close(struct node *n)
{
    if (n->audit) {
        if (n->api) {
            api_end_audit(n->api);
        }
        audit_free(n->audit);
        n->audit = NULL;
    }
}

void node_metrics_audit(struct node *n, struct buf *out)
{
    if (n->audit) {
        struct audit_stats stats;
        audit_get_stats(n->audit, &stats);
        node_counter(out, "cofre_audit_log_lines_total",
                     "Lines for the audit log.", (double)stats.lines);
        node_counter(
            out, "cofre_audit_log_lost_lines_total",
            "Lines that the audit log did not take, and that are lost.",
            (double)stats.lost);
    }
}
