#include "findings.h"

#include <inttypes.h>
#include <unistd.h>

#include "base/clock.h"
#include "cli/commands/top/top.h"

enum { PAUSE_US = 100000, TEXT_COLUMNS = 1024 };

const Pbf__ListResponse *cli_findings_call(struct cofre *c, bool is_cached,
                                           struct cofre_reply **ret_reply)
{
    Pbf__ListRequest request = PBF__LIST_REQUEST__INIT;
    request.is_cached = is_cached;
    *ret_reply = NULL;
    /* A rejection by etcd is not reported as a failure. */
    cofre_set_failed(c, NULL, NULL);
    return cli_try_call(c, &request.base, ret_reply) == COFRE_OK
               ? CLI_MESSAGE(Pbf__ListResponse, *ret_reply)
               : NULL;
}

static void cli_findings_line(struct buf *out, const char *label,
                              const char *text)
{
    buf_append_str(out, label);
    top_text(out, slice_str(text), TEXT_COLUMNS);
    buf_append_byte(out, '\n');
}

static void cli_findings_standby(struct buf *out, const Pbf__Member *m)
{
    buf_append_str(out, "standby ");
    top_text(out, slice_str(m->name), TEXT_COLUMNS);
    if (m->lag->ms < 0) {
        buf_append_str(out, ": lag unknown\n");
    } else {
        buf_printf(out, ": %" PRId64 " revision%s and %.1f s behind\n",
                   m->lag->revisions, m->lag->revisions == 1 ? "" : "s",
                   (double)m->lag->ms / 1000);
    }
}

void cli_findings_print_list(const Pbf__ListResponse *list)
{
    struct buf out = BUF_INIT(SIZE_MAX);
    cli_findings_line(&out, "", list->summary);
    for (size_t i = 0; i < list->n_members; i++) {
        if (list->members[i]->lag) {
            cli_findings_standby(&out, list->members[i]);
        }
    }
    for (size_t i = 0; i < list->n_findings; i++) {
        const Pbf__Finding *f = list->findings[i];
        top_text(&out, slice_str(f->severity), TEXT_COLUMNS);
        buf_append_byte(&out, ' ');
        top_text(&out, slice_str(f->name), TEXT_COLUMNS);
        cli_findings_line(&out, ": ", f->cause);
        cli_findings_line(&out, "  consequence: ", f->consequence);
        cli_findings_line(&out, "  remedy: ", f->remedy);
    }
    fflush(stdout);
    fputs(buf_text(&out), stderr);
    buf_release(&out);
}

void cli_findings_print(struct cofre *c)
{
    struct cofre_reply *reply;
    const Pbf__ListResponse *list = cli_findings_call(c, false, &reply);
    if (list) {
        cli_findings_print_list(list);
    }
    cofre_reply_free(reply);
}

void cli_findings_json(struct buf *out, const Pbf__ListResponse *list)
{
    buf_append_str(out, ",\"summary\":");
    cli_json_string(out, slice_str(list->summary));
    buf_printf(out, ",\"tolerated_failures\":%d,\"findings\":[",
               list->tolerated_failures);
    for (size_t i = 0; i < list->n_findings; i++) {
        buf_append_str(out, i > 0 ? "," : "");
        cli_json_message(out, &list->findings[i]->base, true);
    }
    buf_append_byte(out, ']');
    size_t standby_count = 0;
    for (size_t i = 0; i < list->n_members; i++) {
        const Pbf__Member *m = list->members[i];
        if (m->lag) {
            buf_append_str(out, standby_count++ ? ",{\"name\":"
                                                : ",\"standbys\":[{\"name\":");
            cli_json_string(out, slice_str(m->name));
            buf_printf(out,
                       ",\"lag_revisions\":%" PRId64 ",\"lag_ms\":%" PRId64 "}",
                       m->lag->revisions, m->lag->ms);
        }
    }
    buf_append_str(out, standby_count ? "]" : "");
    if (list->last_backup) {
        buf_printf(out, ",\"last_backup_age_s\":%" PRIu64,
                   list->last_backup_age_s);
    }
    if (list->backup_jobs) {
        buf_append_str(out, ",\"backup_jobs\":");
        cli_json_message(out, &list->backup_jobs->base, true);
    }
}

bool cli_findings_await_witness(struct cofre *c, uint64_t timeout_ms)
{
    uint64_t began_ns = clock_now_ns();
    for (bool is_first = true;; is_first = false) {
        struct cofre_reply *reply;
        const Pbf__ListResponse *list = cli_findings_call(c, is_first, &reply);
        bool is_pending = false;
        for (size_t i = 0; list && i < list->n_findings; i++) {
            is_pending |= !strcmp(list->findings[i]->name, "witness_pending");
        }
        cofre_reply_free(reply);
        if (!is_pending ||
            (clock_now_ns() - began_ns) / 1000000 >= timeout_ms) {
            return !is_pending;
        }
        usleep(PAUSE_US);
    }
}
