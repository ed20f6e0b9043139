/* endpoint log: prints term and index of the last entry of each member's Raft
 * log. After the loss of quorum, the survivor with the highest term, and
 * among equal terms the highest index, has the most acknowledged entries. The
 * values come from the metrics, because the gRPC API does not have them. */
#include <inttypes.h>
#include <stdio.h>

#include "cli/cli.h"
#include "net/net.h"

static bool print_log(struct cli *x, const char *endpoint, struct buf *answer)
{
    buf_reset(answer, answer->max);
    int err = cli_read_metrics(x, endpoint, answer);
    if (err) {
        fprintf(stderr, "%s: %s\n", endpoint, net_err_text(err));
        return false;
    }
    const char *text = buf_text(answer);
    double term = cli_metric(text, "cofre_raft_last_log_term");
    double index = cli_metric(text, "cofre_raft_last_log_index");
    double has_leader = cli_metric(text, "etcd_server_has_leader");
    if (term < 0 || index < 0 || has_leader < 0) {
        fprintf(stderr, "%s: does not report its last log position\n",
                endpoint);
        return false;
    }
    printf("%s, %" PRIu64 ", %" PRIu64 ", %s\n", endpoint, (uint64_t)term,
           (uint64_t)index, has_leader > 0 ? "true" : "false");
    return true;
}

static void endpoint_log_run_log(struct cli *x, int argc, char **argv)
{
    size_t count = 0;
    bool is_complete = true;
    struct buf answer = BUF_INIT(CLI_METRICS_MAX);
    cli_begin(x, CLI_SIMPLE);
    char **endpoints = cli_chosen_endpoints(x, &count);
    for (size_t i = 0; i < count; i++) {
        is_complete = print_log(x, endpoints[i], &answer) && is_complete;
    }
    buf_release(&answer);
    if (!is_complete) {
        cli_quit(CLI_EXIT_ERROR);
    }
}

const struct cli_command cli_endpoint_log = {
    .name = "log",
    .summary = "Prints the last Raft log position of the endpoints",
    .details = "Prints a line for each endpoint: the endpoint, the term and "
               "index of its last\nlog entry, and whether it has a leader. "
               "After a loss of quorum, the member with\nthe highest term, and "
               "then the highest index, has the most acknowledged writes.",
    .flags = cli_cluster_flag,
    .parent = &cli_endpoint,
    .run = endpoint_log_run_log,
};
