/* snapshot save: writes FILE.part, and renames it to FILE after its checksum
 * was verified and fsync() has succeeded; or writes to a pipe. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "backup.h"
#include "base/clock.h"
#include "base/file.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "cli/cli.h"
#include "cli/core/progress.h"

static void log_opened(void *ctx)
{
    LOG_AT(LOG_LEVEL_INFO, "client", "opened snapshot stream; downloading");
    log_info("fetching snapshot", LOG_STR("endpoint", (const char *)ctx));
}

/* `part` NULL: the output is a stream. */
_Noreturn static void cli_snapshot_fail(const char *part, const char *why)
{
    if (part) {
        unlink(part);
    }
    cli_exit(CLI_EXIT_INTERRUPTED, "%s", why);
}

/* In a container the directory often belongs to another user: explain that. */
_Noreturn static void refuse_file(const char *path, int number)
{
    if (number == EACCES) {
        cli_exit(CLI_EXIT_INTERRUPTED,
                 "could not open %s (open %s: permission denied): user %u "
                 "needs write permission for that directory; run chown %u on "
                 "it, or run this command as its owner",
                 path, path, geteuid(), geteuid());
    }
    cli_exit(CLI_EXIT_INTERRUPTED, "could not open %s (open %s: %s)", path,
             path,
             number == ENOENT ? "no such file or directory" : strerror(number));
}

static void snapshot_fetch(struct cli *x, int fd, const char *part,
                           const char *endpoint, struct cofre_snapshot *ret)
{
    struct buf size = BUF_INIT(64);
    uint64_t start = clock_now_ns();
    cli_progress_begin(x, "receiving", 0);
    cli_progress_watch_file(fd);
    int code = cofre_snapshot(x->client, fd, log_opened,
                              (void *)(uintptr_t)endpoint, ret);
    cli_progress_end();
    if (code != COFRE_OK) {
        bool is_local = code == COFRE_DATA_LOSS || code == COFRE_UNKNOWN;
        cli_snapshot_fail(
            part, is_local ? cofre_error_text(x->client)
                           : cli_error_text(x->client, &x->flags.arena));
    }
    LOG_AT(LOG_LEVEL_INFO, "client", "completed snapshot read; closing");
    /* EINVAL: a pipe or a socket. */
    if ((fsync(fd) != 0 && (part || errno != EINVAL)) || close(fd) != 0) {
        cli_snapshot_fail(part, strerror(errno));
    }
    text_bytes(&size, ret->size);
    log_info("fetched snapshot", LOG_STR("endpoint", endpoint),
             LOG_SLICE("size", buf_slice(&size)),
             LOG_DURATION("took", (int64_t)(clock_now_ns() - start)),
             LOG_STR("etcd-version", ret->version));
    buf_release(&size);
}

static bool snapshot_links_to_stdout(const char *path)
{
    struct stat link, target, out;
    return lstat(path, &link) == 0 && S_ISLNK(link.st_mode) &&
           stat(path, &target) == 0 && fstat(STDOUT_FILENO, &out) == 0 &&
           target.st_dev == out.st_dev && target.st_ino == out.st_ino;
}

/* Returns the descriptor if the path names standard output, a pipe or a device,
 * which a rename would replace; else -1. */
static int snapshot_open_stream(const char *path)
{
    struct stat st;
    int fd = -1;
    if (strcmp(path, "-") == 0 || snapshot_links_to_stdout(path)) {
        fd = STDOUT_FILENO;
    } else if (stat(path, &st) == 0 && !S_ISDIR(st.st_mode) &&
               (!S_ISREG(st.st_mode) || strncmp(path, "/dev/fd/", 8) == 0 ||
                strncmp(path, "/proc/", 6) == 0)) {
        fd = open(path, O_WRONLY | O_TRUNC | O_NOCTTY | O_CLOEXEC);
        if (fd < 0) {
            refuse_file(path, errno);
        }
    }
    if (fd >= 0 && isatty(fd)) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "cannot write a snapshot to a terminal; redirect the output, "
                 "and run docker exec or kubectl exec without -t");
    }
    return fd;
}

static void snapshot_run_save(struct cli *x, int argc, char **argv)
{
    struct cofre_snapshot snapshot;
    size_t count = 0;
    if (argc != 1) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "snapshot save expects one argument <filename>");
    }
    cli_begin(x, CLI_TEXT_ONLY);
    const char *path = argv[0];
    backup_protect_file(x, path);
    char *part = arena_printf(&x->flags.arena, "%s.part", path);
    char **endpoints = cli_endpoints(x, &count);
    if (count != 1) {
        cli_exit(CLI_EXIT_INTERRUPTED,
                 "snapshot must be requested to one selected node, not "
                 "multiple [%s]",
                 pflag_text(&x->flags, "endpoints"));
    }
    cofre_stream_without_leader(
        cli_connect(x, pflag_given(&x->flags, "command-timeout")));
    int fd = snapshot_open_stream(path);
    if (fd >= 0) {
        snapshot_fetch(x, fd, NULL, endpoints[0], &snapshot);
        return;
    }
    fd = open(part, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0 || fchmod(fd, 0600) != 0) {
        refuse_file(part, errno);
    }
    log_info("created temporary db file", LOG_STR("path", part));
    snapshot_fetch(x, fd, part, endpoints[0], &snapshot);
    if (rename(part, path) != 0) {
        int error = errno;
        char *why =
            arena_printf(&x->flags.arena, "could not rename %s to %s (%s)",
                         part, path, strerror(error));
        cli_snapshot_fail(part, why);
    }
    /* The rename is durable only after fsync() of the directory. */
    if (file_sync_name(path) != 0) {
        cli_exit(CLI_EXIT_INTERRUPTED,
                 "%s was written, but its directory could not be synced (%s)",
                 path, strerror(errno));
    }
    log_info("saved", LOG_STR("path", path));
    printf("Snapshot saved at %s\n", path);
    if (*snapshot.version) {
        printf("Server version %s\n", snapshot.version);
    }
}

const struct cli_command cli_snapshot = {
    .name = "snapshot",
    .summary = "Commands for snapshots",
    .group = "Cluster maintenance commands",
    .parent = &cli_root,
    .children = (const struct cli_command *const[]){
        CLI_COMMAND(
            &cli_snapshot, "save", "<filename>",
            "Saves a snapshot of one node to a file (- for standard output)",
            NULL, snapshot_run_save),
        &cli_snapshot_status, &cli_snapshot_restore, &cli_snapshot_hashkv,
        NULL}};
