/* member ok-to-stop: whether the cluster keeps serving without one more node.
 */
#include <unistd.h>

#include "base/clock.h"
#include "base/minmax.h"
#include "cli/commands/top/top.h"
#include "findings.h"

enum { PAUSE_US = 500000, FIRST_PAUSE_US = 20000, TEXT_COLUMNS = 1024 };
enum { STATUS_PENDING = -1 }; /* instead of an exit status: ask again */

static void member_stop_add_reason(struct buf *why, const char *reason)
{
    buf_append_str(why, "\n  ");
    top_text(why, slice_str(reason), TEXT_COLUMNS);
}

/* For a node before cofre 0.7, which sends no verdict. */
static int member_stop_judge_older(const Pbf__ListResponse *list,
                                   uint64_t waited_ms, struct buf *why)
{
    enum { WITNESS_WAIT_MS = 15000 };
    int status = list->tolerated_failures > 0 ? 0 : CLI_EXIT_UNMET;
    for (size_t i = 0; i < list->n_findings; i++) {
        if (strcmp(list->findings[i]->name, "corrupt") == 0) {
            status = CLI_EXIT_UNMET;
        }
    }
    if (status == 0 && list->witness_age_ms > waited_ms) {
        member_stop_add_reason(why, "the witness has not responded yet");
        status = waited_ms < WITNESS_WAIT_MS ? STATUS_PENDING : CLI_EXIT_UNMET;
    }
    for (size_t i = 0; status && i < list->n_findings; i++) {
        if (strcmp(list->findings[i]->severity, "info") != 0) {
            member_stop_add_reason(why, list->findings[i]->cause);
        }
    }
    return status;
}

/* Returns the exit status, and appends its reason. The linearizable member list
 * shows that the responding member knows all membership changes. */
static int member_stop_ask(struct cli *x, Pbf__StopCheck *check,
                           uint64_t *since_ns, struct buf *why)
{
    Pb__MemberListRequest request = PB__MEMBER_LIST_REQUEST__INIT;
    Pbf__ListRequest findings = PBF__LIST_REQUEST__INIT;
    struct cofre_reply *reply = NULL;
    request.linearizable = true;
    findings.probes_witness = true;
    findings.stop_check = check;
    int code = cli_try_call(x->client, &request.base, NULL);
    uint64_t now_ns = clock_now_ns();
    *since_ns = *since_ns ? *since_ns : now_ns;
    check->waited_ms = (now_ns - *since_ns) / 1000000;
    code = code ? code : cli_try_call(x->client, &findings.base, &reply);
    if (code == COFRE_UNIMPLEMENTED) {
        cli_exit(CLI_EXIT_ERROR,
                 "this server does not report its fault tolerance; set "
                 "--endpoints to a member that runs cofre 0.2 or later");
    }
    if (code == COFRE_PERMISSION_DENIED || code == COFRE_INVALID_ARGUMENT) {
        cli_check_call(x, code);
    }
    if (code != COFRE_OK) {
        buf_append_str(why, cofre_error_text(x->client));
        return CLI_EXIT_ERROR;
    }
    const Pbf__ListResponse *list = CLI_MESSAGE(Pbf__ListResponse, reply);
    const Pbf__StopVerdict *verdict = list->stop_verdict;
    int status;
    top_text(why, slice_str(list->summary), TEXT_COLUMNS);
    if (verdict) {
        check->probe_index = verdict->probe_index;
        status = verdict->is_safe      ? 0
                 : verdict->is_pending ? STATUS_PENDING
                                       : CLI_EXIT_UNMET;
        for (size_t i = 0; i < verdict->n_reasons; i++) {
            member_stop_add_reason(why, verdict->reasons[i]);
        }
    } else {
        status = member_stop_judge_older(list, check->waited_ms, why);
    }
    cofre_reply_free(reply);
    return status;
}

int member_stop_check(struct cli *x, struct buf *why)
{
    Pbf__StopCheck check = PBF__STOP_CHECK__INIT;
    uint64_t since_ns = 0;
    for (uint64_t pause_us = FIRST_PAUSE_US;;
         pause_us = min_u64(2 * pause_us, PAUSE_US)) {
        why->size = 0;
        int status = member_stop_ask(x, &check, &since_ns, why);
        if (status != STATUS_PENDING) {
            return status;
        }
        usleep((useconds_t)pause_us);
    }
}

static void member_stop_run(struct cli *x, int argc, char **argv)
{
    struct buf text = BUF_INIT(SIZE_MAX);
    cli_begin(x, CLI_SIMPLE);
    /* The endpoint may be restarting, so the login is retried too. */
    for (char **e = cli_endpoints(x, &(size_t){0}); *e; e++) {
        buf_printf(&text, "%s%s", text.size ? "," : "", *e);
    }
    x->client = cli_open_one(x, buf_text(&text));
    cofre_set_failed(x->client, NULL, NULL);
    uint64_t began_ns = clock_now_ns();
    for (int status; (status = member_stop_check(x, &text)); usleep(PAUSE_US)) {
        if ((int64_t)(clock_now_ns() - began_ns) >=
            pflag_int(&x->flags, "wait")) {
            cli_exit(status, "do not stop a node: %s", buf_text(&text));
        }
    }
    printf("It is safe to stop one node (%s).\n", buf_text(&text));
    buf_release(&text);
}

const struct cli_command cli_member_ok_to_stop = {
    .name = "ok-to-stop",
    .summary = "Checks that the cluster keeps serving if any one node stops",
    .details = "Exits with 0 if the cluster keeps serving without any one "
               "node, with 7 if it may not,\nand with 1 if that cannot be "
               "determined. Run it before each step of a rolling restart.",
    .flags = (const struct pflag[]){{"wait", PFLAG_DURATION, "0s",
                                     "keep checking for up to this long"},
                                    {NULL}},
    .parent = &cli_member,
    .run = member_stop_run,
};
