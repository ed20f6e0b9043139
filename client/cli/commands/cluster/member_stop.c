/* member ok-to-stop: whether the cluster keeps serving without one more node.
 */
#include <unistd.h>

#include "base/clock.h"
#include "cli/commands/top/top.h"
#include "findings.h"

enum { PAUSE_US = 500000, TEXT_COLUMNS = 1024 };
/* Instead of an exit status: the members have yet to check the witness. */
enum { STATUS_STALE = -1, STALE_TRIES_MAX = 30 };

/* Returns the exit status, and appends its reason. The linearizable member list
 * shows that the responding member knows all membership changes. Only checks of
 * the witness after `since_ns` count. */
static int member_stop_check(struct cli *x, uint64_t since_ns, struct buf *why)
{
    Pb__MemberListRequest request = PB__MEMBER_LIST_REQUEST__INIT;
    Pbf__ListRequest findings = PBF__LIST_REQUEST__INIT;
    struct cofre_reply *reply = NULL;
    request.linearizable = true;
    findings.probes_witness = true;
    int code = cli_try_call(x->client, &request.base, NULL);
    uint64_t waited_ms = (clock_now_ns() - since_ns) / 1000000;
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
    int status = list->tolerated_failures > 0 ? 0 : CLI_EXIT_UNMET;
    top_text(why, slice_str(list->summary), TEXT_COLUMNS);
    for (size_t i = 0; i < list->n_findings; i++) {
        if (strcmp(list->findings[i]->name, "corrupt") == 0) {
            status = CLI_EXIT_UNMET;
        }
    }
    if (status == 0 && list->witness_age_ms > waited_ms) {
        buf_append_str(why, "\n  the witness has not responded yet");
        status = STATUS_STALE;
    }
    for (size_t i = 0; status && i < list->n_findings; i++) {
        if (strcmp(list->findings[i]->severity, "info") != 0) {
            buf_append_str(why, "\n  ");
            top_text(why, slice_str(list->findings[i]->cause), TEXT_COLUMNS);
        }
    }
    cofre_reply_free(reply);
    return status;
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
    int stale_count = 0;
    uint64_t began_ns = clock_now_ns(), unsafe_ns = began_ns;
    for (;; usleep(PAUSE_US)) {
        text.size = 0;
        int status = member_stop_check(x, unsafe_ns, &text);
        if (status == STATUS_STALE && ++stale_count < STALE_TRIES_MAX) {
            continue;
        }
        if (status == 0) {
            break;
        }
        unsafe_ns = clock_now_ns();
        stale_count = 0;
        if ((int64_t)(unsafe_ns - began_ns) >= pflag_int(&x->flags, "wait")) {
            cli_exit(status == STATUS_STALE ? CLI_EXIT_UNMET : status,
                     "do not stop a node: %s", buf_text(&text));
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
