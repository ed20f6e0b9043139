/* Finds the etcd processes of this host, and runs the node's check in the
 * place of one: with its arguments, variables, user, files and network. */
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <grp.h>
#include <limits.h>
#include <sched.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "migrate.h"

enum {
    PROC_FILE_BYTES_MAX = 4 << 20,
    CHECK_TIMEOUT_S = 300,
    GROUPS_MAX = 256,
    SIGNAL_STATUS_BASE = 128,
};

/* ---- finding them ---- */

static bool process_ends_with(const char *text, const char *end)
{
    return strlen(text) > strlen(end) &&
           strcmp(text + strlen(text) - strlen(end), end) == 0;
}

/* Returns the directory of a log segment that the process has open; NULL: none.
 * cofre may run under the name etcd too, but it has no snap/db. */
static char *process_find_log(int pid)
{
    char *pattern = mem_printf("/proc/%d/fd/*", pid), *found = NULL;
    char *root = mem_printf("/proc/%d/root", pid), prefix[PATH_MAX] = "";
    /* After chroot(2), the links begin with the path of the new root. */
    ssize_t size = readlink(root, prefix, sizeof prefix - 1);
    size_t skipped = size > 1 ? (size_t)size : 0;
    bool has_store = false;
    glob_t links = {0};
    glob(pattern, GLOB_NOSORT, NULL, &links);
    for (size_t i = 0; i < links.gl_pathc; i++) {
        char target[PATH_MAX] = "";
        if (readlink(links.gl_pathv[i], target, sizeof target - 1) <= 0) {
            continue;
        }
        has_store |= process_ends_with(target, "/snap/db");
        if (found == NULL && strncmp(target, prefix, skipped) == 0 &&
            process_ends_with(target, ".wal")) {
            *strrchr(target, '/') = '\0';
            found = mem_printf("%s%s", root, target + skipped);
        }
    }
    globfree(&links);
    free(pattern);
    free(root);
    if (!has_store) {
        free(found);
    }
    return has_store ? found : NULL;
}

void etcd_process_each(void (*found)(void *ctx, int pid, const char *log_dir),
                       void *ctx)
{
    glob_t all = {0};
    glob("/proc/[0-9]*/comm", 0, NULL, &all);
    for (size_t i = 0; i < all.gl_pathc; i++) {
        struct buf name = BUF_INIT(NAME_MAX);
        int pid = (int)strtol(all.gl_pathv[i] + strlen("/proc/"), NULL, 10);
        char *root = mem_printf("/proc/%d/root/.", pid), *log_dir = NULL;
        file_read(all.gl_pathv[i], &name);
        if (slice_eq_str(buf_slice(&name), "etcd\n") ||
            slice_starts(buf_slice(&name), slice_str("etcd-"))) {
            bool is_closed = access(root, F_OK) != 0 && errno == EACCES;
            log_dir = is_closed ? NULL : process_find_log(pid);
            if (is_closed || log_dir) {
                found(ctx, pid, log_dir);
            }
        }
        free(log_dir);
        free(root);
        buf_release(&name);
    }
    globfree(&all);
}

/* ---- the child process, whose memory ends with exec ---- */

static _Noreturn void process_fail(const char *what)
{
    dprintf(STDERR_FILENO, "cannot %s: %s\n", what, strerror(errno));
    _exit(1);
}

static struct buf process_read(const char *name)
{
    struct buf content = BUF_INIT(PROC_FILE_BYTES_MAX);
    errno = file_read(name, &content);
    if (errno) {
        process_fail("read the settings of the etcd process");
    }
    return content;
}

/* Splits a file of strings that end with a zero byte. The list has `spare`
 * unused places in front. */
static char **process_read_list(const char *name, size_t spare)
{
    struct buf content = process_read(name);
    size_t size = content.size, count = spare;
    char *text = buf_detach_text(&content);
    char **list = mem_zalloc((spare + size + 2) * sizeof *list);
    for (size_t at = 0; at < size; at += strlen(text + at) + 1) {
        list[count++] = text + at;
    }
    return list;
}

/* Reads the numbers in a line of the file `status`, and returns their count. */
static size_t process_read_ids(const char *status, const char *label,
                               unsigned ret_ids[GROUPS_MAX])
{
    const char *at = strstr(status, label);
    size_t count = 0;
    for (at = at ? at + strlen(label) : ""; count < GROUPS_MAX; count++) {
        char *end;
        at += strspn(at, " \t");
        if (*at < '0' || *at > '9') {
            break;
        }
        ret_ids[count] = (unsigned)strtoul(at, &end, 10);
        at = end;
    }
    return count;
}

static void process_become_user(const char *status)
{
    unsigned uids[GROUPS_MAX], gids[GROUPS_MAX], groups[GROUPS_MAX];
    size_t count = process_read_ids(status, "\nGroups:", groups);
    if (process_read_ids(status, "\nUid:", uids) == 0 ||
        process_read_ids(status, "\nGid:", gids) == 0 ||
        setgroups(count, groups) != 0 || setgid(gids[0]) != 0 ||
        setuid(uids[0]) != 0) {
        process_fail("switch to the user of the etcd process");
    }
}

static bool process_is_same_file(const char *a, const char *b)
{
    struct stat x, y;
    return stat(a, &x) == 0 && stat(b, &y) == 0 && x.st_dev == y.st_dev &&
           x.st_ino == y.st_ino;
}

/* The node next to cofrectl, or else in PATH. */
static int process_open_node(void)
{
    char own[PATH_MAX] = "";
    const char *search = getenv("PATH");
    if (readlink("/proc/self/exe", own, sizeof own - 1) > 0) {
        *strrchr(own, '/') = '\0';
    }
    char *directories = mem_printf("%s:%s", own, search ? search : "/usr/bin");
    for (char *dir; (dir = strsep(&directories, ":"));) {
        int fd =
            dir[0] ? open(mem_printf("%s/cofre", dir), O_PATH | O_CLOEXEC) : -1;
        if (fd >= 0) {
            return fd;
        }
    }
    process_fail("find the cofre executable next to cofrectl or in PATH");
}

/* A container has its own root directory, and may have its own network. */
static _Noreturn void process_run_check(int pid)
{
    static char program[] = "cofre", command[] = "check-takeover";
    int node = process_open_node();
    if (chdir(mem_printf("/proc/%d", pid)) != 0) {
        process_fail("find the etcd process");
    }
    char **words = process_read_list("cmdline", 1);
    char **environment = process_read_list("environ", 0);
    struct buf status = process_read("status");
    words[0] = program;
    words[1] = command;
    int cwd = open("cwd", O_PATH | O_CLOEXEC);
    if ((!process_is_same_file("ns/net", "/proc/self/ns/net") &&
         setns(open("ns/net", O_RDONLY | O_CLOEXEC), CLONE_NEWNET) != 0) ||
        (!(process_is_same_file("ns/mnt", "/proc/self/ns/mnt") &&
           process_is_same_file("root", "/")) &&
         chroot("root") != 0) ||
        fchdir(cwd) != 0) {
        process_fail("enter the container or sandbox of the etcd process");
    }
    if (geteuid() == 0) {
        process_become_user(buf_text(&status));
    }
    prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
    alarm(CHECK_TIMEOUT_S);
    fexecve(node, words, environment);
    process_fail("run cofre check-takeover");
}

int etcd_process_check(int pid, struct buf *ret_output)
{
    int ends[2], status;
    pid_t child = pipe2(ends, O_CLOEXEC) == 0 ? fork() : -1;
    if (child < 0) {
        cli_exit(CLI_EXIT_IO, "cannot start a process: %s", strerror(errno));
    }
    if (child == 0) {
        dup2(open("/dev/null", O_RDONLY | O_CLOEXEC), STDIN_FILENO);
        dup2(ends[1], STDOUT_FILENO);
        dup2(ends[1], STDERR_FILENO);
        process_run_check(pid);
    }
    close(ends[1]);
    char piece[4096];
    for (ssize_t size; (size = read(ends[0], piece, sizeof piece)) > 0;) {
        buf_append(ret_output, piece, (size_t)size);
    }
    close(ends[0]);
    if (waitpid(child, &status, 0) != child) {
        return 1;
    }
    return WIFEXITED(status) ? WEXITSTATUS(status)
                             : SIGNAL_STATUS_BASE + WTERMSIG(status);
}
