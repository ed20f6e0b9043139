/*
 * host recover: recovers a cluster that has permanently lost quorum. The node
 * of this host continues as a cluster of one member, which the others join.
 * With --join the node gives up the separate cluster that it belongs to, and
 * joins that of the other hosts. The kit has it as cofre-recover. Without --yes
 * it only prints what it would do.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/file.h"
#include "base/text.h"
#include "host.h"

/* Sets rq->serving. The node itself reaches only the peer ports. A node without
 * a member list refuses the recovery anyway. */
static void recover_find_serving(struct cli *x, const struct host_node *h,
                                 struct member_request *rq)
{
    static struct cli_metrics list[MEMBERS_MAX * MEMBER_URLS_MAX];
    static struct buf answers[MEMBERS_MAX * MEMBER_URLS_MAX];
    struct buf json = BUF_INIT(MEMBERS_JSON_MAX);
    struct members all = {0};
    size_t count = 0, size = 0;
    if (file_read(host_path(x, h, "member/members"), &json) == 0) {
        members_from_json(buf_slice(&json), &all);
    }
    for (const struct member *m = all.list; m < all.list + all.count; m++) {
        for (uint32_t k = 0; k < m->client_url_count; k++, count++) {
            buf_init(&answers[count], CLI_METRICS_MAX);
            list[count] =
                (struct cli_metrics){m->client_urls[k], &answers[count]};
        }
    }
    /* A lost site drops packets, and its standbys have already waited for it.
     */
    cli_read_all_metrics(x, list, count,
                         access(host_path(x, h, "member/standby"), F_OK) == 0
                             ? (uint64_t)pflag_int(&x->flags, "dial-timeout") /
                                   1000000
                             : cli_metrics_timeout_ms(x));
    for (size_t i = 0; i < count; i++) {
        uint64_t id =
            cli_metric_id(buf_text(&answers[i]), "etcd_server_id", "server_id");
        char text[24];
        snprintf(text, sizeof text, "%" PRIx64 ",", id);
        if (members_find(&all, id) && strstr(rq->serving, text) == NULL) {
            size += (size_t)sprintf(rq->serving + size, "%s", text);
        }
        buf_release(&answers[i]);
    }
    members_release(&all);
    buf_release(&json);
}

/* False: the node serves no snapshot, and x->client has the cause. */
static bool recover_save(struct cli *x, const char *path)
{
    Pb__StatusRequest request = PB__STATUS_REQUEST__INIT;
    x->client = cli_open_one(x, pflag_text(&x->flags, "endpoints"));
    if (cofre_login(x->client) != COFRE_OK ||
        cli_try_call(x->client, &request.base, NULL) != COFRE_OK) {
        return false;
    }
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0) {
        cli_exit(CLI_EXIT_IO, "%s: %s", path, strerror(errno));
    }
    cofre_stream_without_leader(x->client);
    cofre_set_call_timeout(x->client, 0);
    bool is_saved = cofre_snapshot(x->client, fd, NULL, NULL, NULL) == COFRE_OK;
    if (!is_saved) {
        unlink(path);
    } else if (fsync(fd) != 0) {
        cli_exit(CLI_EXIT_IO, "%s: %s", path, strerror(errno));
    }
    close(fd);
    return is_saved;
}

/* Prints the verdict, or exits with the refusal. */
static void recover_ask(struct cli *x, const struct host_node *h,
                        struct member_request *rq)
{
    const char *verdict;
    int status = host_ask(x, h, rq, &verdict);
    if (status) {
        cli_exit(status, "%s", verdict);
    }
    fputs(verdict, stdout);
}

/* The node may be one that cannot serve clients. Its next start keeps the old
 * files in any case. */
static void recover_join(struct cli *x)
{
    struct host_node h;
    char time_text[TEXT_STAMP_SIZE];
    host_find_process(x, &h);
    host_find_endpoint(x, &h);
    struct member_request rq = {.kind = MEMBER_JOIN,
                                .is_confirmed = pflag_bool(&x->flags, "yes")};
    if (!rq.is_confirmed) {
        recover_ask(x, &h, &rq);
        printf(
            "This node will abandon its own cluster and join the cluster of "
            "the other hosts.\nIts data will be saved in %s first.\nNothing "
            "has been changed. To proceed, run: cofre-recover --join --yes\n",
            h.data_dir);
        return;
    }
    text_stamp(clock_unix_s(), time_text);
    const char *backup = arena_printf(&x->flags.arena, "%s/separate-%s.db",
                                      h.data_dir, time_text);
    if (recover_save(x, backup)) {
        printf("The data has been saved to %s.\n", backup);
    } else {
        printf("No snapshot was saved: %s\nThe node will keep its old files in "
               "%s/member.removed-<time>.\n",
               cli_error_text(x->client, &x->flags.arena), h.data_dir);
    }
    recover_ask(x, &h, &rq);
    puts(
        "The node is restarting and will join the cluster of the other hosts.");
}

void host_run_recover(struct cli *x, int argc, char **argv)
{
    struct host_node h;
    struct member_request rq = {.kind = MEMBER_RECOVER};
    if (argc) {
        cli_refuse_usage(
            x,
            "this command takes no arguments, only --join, --lost and --yes");
    }
    cli_begin(x, CLI_TEXT_ONLY);
    if (pflag_bool(&x->flags, "join")) {
        recover_join(x);
        return;
    }
    rq.is_confirmed = pflag_bool(&x->flags, "yes");
    snprintf(rq.lost, sizeof rq.lost, "%s", pflag_text(&x->flags, "lost"));
    host_find_process(x, &h);
    recover_find_serving(x, &h, &rq);
    recover_ask(x, &h, &rq);
    if (rq.is_confirmed) {
        puts("The node is restarting. Nodes without data will join "
             "automatically.");
    } else {
        printf("Nothing has been changed. To proceed, run: cofre-recover "
               "--yes%s%s\n",
               rq.lost[0] ? " --lost " : "", rq.lost);
    }
}
