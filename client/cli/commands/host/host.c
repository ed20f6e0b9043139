/* The `host` commands, and how they find and ask the node of this host. */
#include "host.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/container.h"
#include "base/err.h"
#include "base/file.h"
#include "base/machine.h"
#include "cli/commands/backup/backup.h"
#include "lifecycle/lifecycle.h"

enum {
    LINE_MAX_BYTES = 2 << 20,
    POLL_MS = 50,
    /* for the node to take a request, and for its response */
    TAKE_MS = 20000,
    RESPONSE_MS = 90000,
};

/* ---- the running node ---- */

/* The value of --data-dir in the command line of a node; NULL: the process is
 * none, or cofre-start has not started it. */
static const char *host_data_dir_of(struct cli *x, const char *process)
{
    static const char flag[] = "--data-dir=";
    const char *path =
        arena_printf(&x->flags.arena, "/proc/%s/cmdline", process);
    struct buf line = BUF_INIT(LINE_MAX_BYTES);
    const char *found = NULL;
    if (file_read(path, &line) == 0 && strcmp(buf_text(&line), "cofre") == 0) {
        const char *word = buf_text(&line), *end = word + line.size;
        for (; word < end && found == NULL; word += strlen(word) + 1) {
            if (strncmp(word, flag, sizeof flag - 1) == 0) {
                found = arena_strdup(&x->flags.arena, word + sizeof flag - 1);
            }
        }
    }
    buf_release(&line);
    return found;
}

void host_find_process(struct cli *x, struct host_node *ret)
{
    const char *wanted = getenv("ETCD_DATA_DIR");
    int count = 0;
    DIR *directory = opendir("/proc");
    for (struct dirent *e; directory && (e = readdir(directory)) != NULL;) {
        const char *data_dir = isdigit((unsigned char)e->d_name[0])
                                   ? host_data_dir_of(x, e->d_name)
                                   : NULL;
        if (data_dir &&
            (!wanted || !*wanted || strcmp(data_dir, wanted) == 0)) {
            *ret = (struct host_node){.process = (pid_t)atol(e->d_name),
                                      .data_dir = data_dir};
            count++;
        }
    }
    if (directory) {
        closedir(directory);
    }
    if (count != 1) {
        cli_exit(
            CLI_EXIT_ERROR, "%s",
            count ? "several nodes are running on this host; set ETCD_DATA_DIR "
                    "to the data directory of one of them"
                  : "no running node on this host was started by cofre-start "
                    "with --initial-cluster-state=auto. cofre-start uses that "
                    "mode unless ETCD_CONFIG_FILE, ETCD_FORCE_NEW_CLUSTER or "
                    "ETCD_INITIAL_CLUSTER_STATE=existing is set; remove that "
                    "setting and restart the node");
    }
}

/* The ID of the data directory; 0: it has none. */
static uint64_t host_read_volume(struct cli *x, const struct host_node *h)
{
    struct buf json = BUF_INIT(LINE_MAX_BYTES);
    struct lifecycle state;
    bool is_read = file_read(host_path(x, h, "member/state"), &json) == 0 &&
                   lifecycle_decode(buf_slice(&json), &state) == 0;
    buf_release(&json);
    return is_read ? state.volume : 0;
}

/* Whether the node at `url` is this one: by the ID of its data directory, or by
 * the start of its process if it has none, is an older version or etcd. The
 * only endpoint is also accepted if it serves no metrics. */
static bool host_is_at(struct cli *x, const struct host_node *h,
                       const char *url, bool is_only)
{
    struct buf metrics = BUF_INIT(CLI_METRICS_MAX);
    const char *text =
        cli_read_metrics(x, url, &metrics) == 0 ? buf_text(&metrics) : "";
    uint64_t volume = cli_metric_id(text, "cofre_data_directory_info", "id");
    double start_s = cli_metric(text, "process_start_time_seconds");
    double apart_s = start_s - machine_start_time_s(h->process);
    buf_release(&metrics);
    if (volume != 0) {
        return volume == host_read_volume(x, h);
    }
    /* The kernel counts hundredths of a second. */
    return start_s > 0 ? apart_s > -0.005 && apart_s < 0.005 : is_only;
}

/* A shell often has the endpoints of the whole cluster. */
void host_find_endpoint(struct cli *x, const struct host_node *h)
{
    size_t count;
    char **urls = cli_endpoints(x, &count);
    for (size_t i = 0; i < count; i++) {
        if (host_is_at(x, h, urls[i], count == 1)) {
            pflag_find(&x->flags, "endpoints")->text = urls[i];
            return;
        }
    }
    cli_exit(CLI_EXIT_BAD_ARGS,
             "the node for %s is not responding at %s; set ETCDCTL_ENDPOINTS "
             "to that node's client URL",
             h->data_dir, pflag_text(&x->flags, "endpoints"));
}

const char *host_path(struct cli *x, const struct host_node *h,
                      const char *name)
{
    return arena_printf(&x->flags.arena, "%s/%s", h->data_dir, name);
}

/* Returns the error as a text; NULL: there was none. */
static const char *host_try_put(struct cli *x, const struct host_node *h,
                                const char *name, struct slice text)
{
    const char *path = host_path(x, h, name);
    struct stat directory;
    int number = file_put(path, text);
    if (number == 0 && geteuid() == 0 &&
        (stat(h->data_dir, &directory) != 0 ||
         lchown(path, directory.st_uid, directory.st_gid) != 0)) {
        number = errno;
    }
    return number
               ? arena_printf(&x->flags.arena, "%s: %s", path, strerror(number))
               : NULL;
}

void host_put(struct cli *x, const struct host_node *h, const char *name,
              struct slice text)
{
    const char *error = host_try_put(x, h, name, text);
    if (error) {
        cli_exit(CLI_EXIT_IO, "%s", error);
    }
}

/* ---- requests ---- */

/* NULL: the file does not have the response to `rq` yet. */
static const char *host_read_response(struct cli *x, const char *path,
                                      const struct member_request *rq,
                                      bool *ret_is_granted)
{
    struct buf text = BUF_INIT(LINE_MAX_BYTES);
    const char *result = NULL;
    char *rest;
    if (file_read(path, &text) == 0 &&
        strtoull(buf_text(&text), &rest, 16) == rq->id && strchr(rest, '\n')) {
        *ret_is_granted = strncmp(rest, " 0\n", 3) == 0;
        result = arena_strdup(&x->flags.arena, strchr(rest, '\n') + 1);
        unlink(path);
    }
    buf_release(&text);
    return result;
}

int host_ask(struct cli *x, const struct host_node *h,
             struct member_request *rq, const char **ret_text)
{
    const char *request = host_path(x, h, MEMBER_REQUEST_FILE);
    const char *response = host_path(x, h, MEMBER_RESPONSE_FILE);
    struct buf json = BUF_INIT(LINE_MAX_BYTES);
    /* Commands take turns. Without locks, the later one replaces the other. */
    flock(open(h->data_dir, O_RDONLY | O_CLOEXEC), LOCK_EX);
    rq->id = clock_now_ns();
    member_request_encode(rq, &json);
    *ret_text = host_try_put(x, h, MEMBER_REQUEST_FILE, buf_slice(&json));
    buf_release(&json);
    if (*ret_text) {
        return CLI_EXIT_IO;
    }
    for (int waited_ms = 0; waited_ms < RESPONSE_MS; waited_ms += POLL_MS) {
        bool is_taken = access(request, F_OK) != 0;
        /* A node that is still starting ignores the signal. */
        bool runs = kill(h->process, SIGURG) == 0;
        bool is_granted;
        *ret_text = host_read_response(x, response, rq, &is_granted);
        if (*ret_text) {
            return is_granted ? 0 : CLI_EXIT_ERROR;
        }
        if (!runs || (!is_taken && waited_ms >= TAKE_MS)) {
            break;
        }
        usleep(POLL_MS * 1000);
    }
    *ret_text = arena_printf(
        &x->flags.arena,
        unlink(request) == 0
            ? "the node for %s is not responding: it has no usable data, "
              "or still runs an older version of cofre; check its log"
            : "the node for %s has stopped or is not responding; check "
              "its log",
        h->data_dir);
    return CLI_EXIT_BAD_CONNECTION;
}

/* ---- has-left: for the start scripts ---- */

static void host_run_has_left(struct cli *x, int argc, char **argv)
{
    cli_begin_local(x, CLI_TEXT_ONLY);
    cli_quit(argc == 1 && container_has_left(argv[0]) ? 0 : CLI_EXIT_ERROR);
}

static const struct pflag data_dir_flags[] = {
    {"other-volume", PFLAG_BOOL, "false",
     "print only the directory on a volume mounted for another image, or an "
     "empty line if there is none"},
    {0}};

static const struct pflag leave_flags[] = {
    {"statefulset", PFLAG_STRING, "",
     "the pod's StatefulSet; pods with higher ordinals leave first"},
    {"replicas", PFLAG_INT, "0",
     "with --statefulset: the number of pods that remain"},
    {0}};

static const struct pflag recover_flags[] = {
    {"join", PFLAG_BOOL, "false",
     "abandon this node's separate cluster and join the cluster of the other "
     "hosts"},
    {"lost", PFLAG_STRING, "",
     "the members on which an earlier recovery has begun, if they are "
     "permanently lost too; separated by commas"},
    {"yes", PFLAG_BOOL, "false",
     "apply the change instead of only describing it"},
    {0}};

/* Help does not list commands without a group: the kit has cofre-leave and
 * cofre-recover. */
const struct cli_command cli_host = {
    .name = "host",
    .summary = "Manages the node running on this host",
    .group = "",
    .parent = &cli_root,
    .children = (const struct cli_command *const[]){
        CLI_COMMAND(&cli_host, "leave", "[options]",
                    "Removes this host's node from its cluster", leave_flags,
                    host_run_leave),
        CLI_COMMAND(
            &cli_host, "recover", "[options]",
            "Recovers the cluster from this host's node after quorum is lost",
            recover_flags, host_run_recover),
        CLI_COMMAND(
            &cli_host, "has-left", "<data-dir>",
            "Exits with status 0 if the node was removed by `host leave`", NULL,
            host_run_has_left),
        CLI_COMMAND(&cli_host, "data-dir", "[options]",
                    "Prints the default data directory for a node on this host",
                    data_dir_flags, host_run_data_dir),
        &cli_host_restorable, NULL}};
