/*
 * Tests a backup by starting a node on it. The node listens on Unix sockets in
 * a directory that only this user can access, so that it needs no port, and
 * other users cannot read the backup. Most compared values need no login: the
 * node's metrics, and the hash that members request from each other.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <jansson.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "backup.h"
#include "backup/http.h"
#include "backup/scratch.h"
#include "base/err.h"
#include "base/mem.h"
#include "restore/restore.h"

enum { START_MAX_S = 300, POLL_MS = 20, ANSWER_MAX = 4 << 20 };
enum { NO_PROGRAM = 127 }; /* exit status: cofre was not found */

/* The directory of the node. Socket paths are limited to 107 bytes, so they
 * lead through its descriptor. A chdir() would affect the other threads. */
struct backup_prove_place {
    int fd;
    char client[48], peer[48];
};

/* ---- the node ---- */

/* Executes cofre from this program's directory, or else from PATH. The node's
 * environment contains only PATH, because ETCD_* variables would change its
 * configuration, and a variable that stops webhooks: the targets of those in
 * the backup must get nothing from a test. Older versions of cofre ignore that
 * variable, but would reject the flag. */
_Noreturn static void become_node(int dir_fd, pid_t parent)
{
    char *const words[] = {"cofre",
                           "--name=prove",
                           "--data-dir=data",
                           "--listen-client-urls=unix://c",
                           "--advertise-client-urls=unix://c",
                           "--listen-peer-urls=unix://p",
                           "--initial-advertise-peer-urls=unix://p",
                           "--initial-cluster=prove=unix://p",
                           NULL};
    char path[4096];
    const char *search = getenv("PATH");
    char *search_path =
        mem_printf("PATH=%s", search ? search : "/usr/bin:/bin");
    char *const environment[] = {search_path, "ETCD_WEBHOOK_TARGETS=none",
                                 NULL};
    ssize_t size = readlink("/proc/self/exe", path, sizeof path - 16);
    int log = openat(dir_fd, "log", O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    int none = open("/dev/null", O_RDONLY | O_CLOEXEC);
    scratch_free_signals();
    dup2(none, STDIN_FILENO);
    dup2(log, STDOUT_FILENO);
    dup2(log, STDERR_FILENO);
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != parent || fchdir(dir_fd) != 0) {
        _exit(1);
    }
    if (size > 0) {
        path[size] = 0;
        char *slash = strrchr(path, '/');
        snprintf(slash + 1, 16, "cofre");
        execve(path, words, environment);
    }
    execvpe("cofre", words, environment);
    dprintf(STDERR_FILENO,
            "cannot find the cofre executable next to cofrectl or in PATH\n");
    _exit(NO_PROGRAM);
}

/* Appends the last line of the node's log. */
static void append_log(int dir_fd, struct buf *out)
{
    char text[4096];
    FILE *log = fdopen(openat(dir_fd, "log", O_RDONLY | O_CLOEXEC), "r");
    if (!log) {
        return;
    }
    fseek(log, -(long)sizeof text, SEEK_END);
    size_t size = fread(text, 1, sizeof text, log);
    fclose(log);
    while (size && text[size - 1] == '\n') {
        size--;
    }
    const char *end = memrchr(text, '\n', size);
    const char *line = end ? end + 1 : text;
    buf_printf(out, "%.*s", (int)(text + size - line), line);
}

/* ---- queries ---- */

/* Returns the node's revision; -1: it has no leader yet. */
static int64_t backup_prove_query_revision(const struct backup_prove_place *p)
{
    struct buf text = BUF_INIT(ANSWER_MAX);
    struct http_request r = {
        .method = "GET", .url = "http://prove/metrics", .socket = p->client};
    int64_t revision = -1;
    if (http_send(&r, &text) == 200 &&
        cli_metric(buf_text(&text), "etcd_server_has_leader") > 0) {
        revision = (int64_t)cli_metric(buf_text(&text),
                                       "etcd_debugging_mvcc_current_revision");
    }
    buf_release(&text);
    return revision;
}

/* Counts the node's keys at a revision. Sets -1 if authentication is enabled
 * and the flags name no user who may read all keys. */
static int backup_prove_query_count(struct cli *x,
                                    const struct backup_prove_place *p,
                                    int64_t revision, int64_t *ret_count,
                                    struct buf *why)
{
    static uint8_t zero[1];
    struct cofre_reply *reply = NULL;
    char *url = mem_printf("unix://%s", p->client);
    struct cofre *c = cli_open_one(x, url);
    free(url);
    Pb__RangeRequest request = PB__RANGE_REQUEST__INIT;
    request.key = request.range_end = (ProtobufCBinaryData){1, zero};
    request.revision = revision;
    request.count_only = true;
    cofre_set_failed(c, NULL, NULL);
    int code = cli_try_call(c, &request.base, &reply);
    bool needs_user = code == COFRE_PERMISSION_DENIED ||
                      code == COFRE_UNAUTHENTICATED ||
                      code == COFRE_INVALID_ARGUMENT;
    if (code == COFRE_OK) {
        *ret_count = CLI_MESSAGE(Pb__RangeResponse, reply)->count;
    } else if (needs_user) {
        *ret_count = -1;
    } else {
        buf_printf(why, "the node cannot count its keys: %s",
                   cofre_error_text(c));
    }
    cofre_reply_free(reply);
    cofre_close(c);
    return code == COFRE_OK || needs_user ? 0 : ERR_CORRUPT;
}

static int backup_prove_query_hash(const struct backup_prove_place *p,
                                   int64_t revision, uint32_t *ret_hash,
                                   struct buf *why)
{
    struct buf answer = BUF_INIT(ANSWER_MAX);
    char *body = mem_printf("{\"revision\":%" PRId64 "}", revision);
    struct http_request r = {.method = "GET",
                             .url = "http://prove/members/hashkv",
                             .socket = p->peer,
                             .body = slice_str(body)};
    int status = http_send(&r, &answer);
    json_t *root = json_loadb((const char *)answer.data, answer.size, 0, NULL);
    json_t *hash = json_object_get(root, "hash");
    int err = status == 200 && json_is_integer(hash) ? 0 : ERR_CORRUPT;
    if (err) {
        buf_printf(why, "the node has no hash for revision %" PRId64 ": %.*s",
                   revision, (int)answer.size, (const char *)answer.data);
    } else {
        *ret_hash = (uint32_t)json_integer_value(hash);
    }
    json_decref(root);
    free(body);
    buf_release(&answer);
    return err;
}

/* ---- the test ---- */

static int await_leader(const struct backup_prove_place *p, pid_t node,
                        int64_t *ret_revision, struct buf *why)
{
    static const struct timespec pause = {.tv_nsec = POLL_MS * 1000000L};
    struct timespec begin, now;
    siginfo_t end = {0};
    clock_gettime(CLOCK_MONOTONIC, &begin);
    do {
        *ret_revision = backup_prove_query_revision(p);
        if (*ret_revision >= 0) {
            return 0;
        }
        /* WNOWAIT: the node stays a zombie, so that its PID is not reused
         * before the later kill(). */
        if (waitid(P_PID, (id_t)node, &end, WEXITED | WNOHANG | WNOWAIT) == 0 &&
            end.si_pid == node) {
            buf_append_str(why, "the node started from it exited: ");
            append_log(p->fd, why);
            return end.si_code == CLD_EXITED && end.si_status != NO_PROGRAM
                       ? ERR_CORRUPT
                       : ERR_IO;
        }
        nanosleep(&pause, NULL);
        clock_gettime(CLOCK_MONOTONIC, &now);
    } while (now.tv_sec - begin.tv_sec < START_MAX_S);
    buf_printf(why, "the node started from it is not ready after %d s",
               START_MAX_S);
    return ERR_TIMEOUT;
}

/* Compares at the backup's revision, because leases that expire during the test
 * delete keys at later revisions. */
static int backup_prove_compare(struct cli *x,
                                const struct backup_prove_place *p,
                                const struct backup_facts *f, int64_t revision,
                                int64_t *ret_count, struct buf *why)
{
    uint32_t hash = 0;
    int err = 0;
    if (revision < f->revision) {
        buf_printf(why,
                   "it is at revision %" PRId64
                   ", but the node started from it is at %" PRId64,
                   f->revision, revision);
        return ERR_CORRUPT;
    }
    if ((err = backup_prove_query_hash(p, f->revision, &hash, why)) != 0 ||
        (err = backup_prove_query_count(x, p, f->revision, ret_count, why)) !=
            0) {
        return err;
    }
    if (hash != f->hash) {
        buf_printf(why,
                   "its hash is %" PRIx32
                   ", but the node started from it reports %" PRIx32,
                   f->hash, hash);
        return ERR_CORRUPT;
    }
    if (*ret_count >= 0 && *ret_count != f->key_count) {
        buf_printf(why,
                   "it has %" PRId64
                   " keys, but the node started from it has %" PRId64,
                   f->key_count, *ret_count);
        return ERR_CORRUPT;
    }
    return 0;
}

static int start_and_compare(struct cli *x, const struct backup_prove_place *p,
                             struct backup_facts *f, struct buf *why)
{
    int64_t revision, count = 0;
    pid_t parent = getpid(), node = fork();
    if (node == 0) {
        become_node(p->fd, parent);
    }
    if (node < 0) {
        buf_printf(why, "cannot start a process: %s", strerror(errno));
        return ERR_IO;
    }
    scratch_child(node);
    int err = await_leader(p, node, &revision, why);
    if (!err) {
        err = backup_prove_compare(x, p, f, revision, &count, why);
    }
    f->is_counted = count >= 0;
    scratch_child(0);
    kill(node, SIGKILL);
    waitpid(node, NULL, 0);
    return err;
}

static int read_facts(const char *path, const char *directory,
                      struct backup_facts *ret, struct buf *why)
{
    struct restore_status status;
    struct restore_hash hash;
    int err = restore_status_read(path, directory, &status);
    if (!err) {
        err = restore_hash_kv(path, directory, 0, &hash);
    }
    if (err) {
        buf_append_str(why, restore_error_text());
        return err;
    }
    ret->revision = status.store_revision;
    ret->compact_revision = status.compact_revision;
    ret->key_count = status.key_count - (status.bump_revision > 0);
    ret->hash = hash.hash;
    return 0;
}

struct backup_prove_leases {
    const struct observation *observed;
    size_t found_count;
};

static void backup_prove_find_lease(void *ctx, const struct restore_lease *l)
{
    struct backup_prove_leases *p = ctx;
    const struct restore_lease *o = observation_lease(p->observed, l->id);
    p->found_count += o && (o->ttl_s == 0 || o->ttl_s == l->ttl_s);
}

/* Compares the snapshot, which the node has been compared with, because leases
 * expire on the node, and a hash may need a compaction. */
static int backup_prove_observed(const char *path, const char *directory,
                                 const struct observation *o,
                                 struct backup_facts *f, struct buf *why)
{
    struct backup_prove_leases leases = {o};
    struct restore_hash hash = {f->hash, f->revision, f->compact_revision};
    int err = 0;
    if (!o->has_hash) {
        f->uncompared_reason =
            "the cluster's hash was not recorded with this backup";
        return 0;
    }
    if (o->revision != f->revision ||
        o->compact_revision != f->compact_revision) {
        err = restore_hash_kv_compacted(path, directory, o->compact_revision,
                                        o->revision, &hash);
    }
    bool is_further =
        err == ERR_COMPACTED ||
        (!err && hash.compact_revision > MAX(o->compact_revision, 1));
    if (is_further && f->compact_revision != o->revision) {
        buf_printf(why,
                   "it is compacted to revision %" PRId64
                   ", but the cluster was compacted only to %" PRId64,
                   f->compact_revision, o->compact_revision);
        return ERR_CORRUPT;
    }
    /* For the revision of a compaction, a member returns the hash from before
     * it. */
    if (is_further) {
        f->uncompared_reason = "the backup is compacted further than the store "
                               "whose hash was recorded";
        err = 0;
    }
    err =
        err ? err : restore_each_lease(path, backup_prove_find_lease, &leases);
    if (err) {
        buf_printf(why,
                   "cannot compare it with the cluster at revision %" PRId64
                   ": %s",
                   o->revision, restore_error_text());
    } else if (!is_further && hash.hash != o->hash) {
        buf_printf(why,
                   "at revision %" PRId64 " the cluster's hash was %" PRIx32
                   ", but the backup's is %" PRIx32,
                   o->revision, o->hash, hash.hash);
        err = ERR_CORRUPT;
    } else if (leases.found_count < o->lease_count) {
        buf_printf(why,
                   "it is missing %zu of the %zu leases that the cluster had",
                   o->lease_count - leases.found_count, o->lease_count);
        err = ERR_CORRUPT;
    }
    return err;
}

static int backup_prove_on_node(struct cli *x, const char *path,
                                const char *directory, struct backup_facts *f,
                                struct buf *why)
{
    char *data_dir = mem_printf("%s/data", directory);
    const struct restore_options o = {.snapshot = path,
                                      .data_dir = data_dir,
                                      .name = "prove",
                                      .initial_cluster = "prove=unix://p",
                                      .token = "prove",
                                      .advertise_peer_urls = "unix://p"};
    int err = restore_run(&o);
    free(data_dir);
    if (err) {
        buf_append_str(why, restore_error_text());
        return err;
    }
    struct backup_prove_place p = {
        .fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC)};
    if (p.fd < 0) {
        buf_printf(why, "%s: %s", directory, strerror(errno));
        return ERR_IO;
    }
    snprintf(p.client, sizeof p.client, "/proc/self/fd/%d/c", p.fd);
    snprintf(p.peer, sizeof p.peer, "/proc/self/fd/%d/p", p.fd);
    err = start_and_compare(x, &p, f, why);
    close(p.fd);
    return err;
}

int backup_prove(struct cli *x, const char *path,
                 const struct observation *observed, struct backup_facts *ret,
                 struct buf *why)
{
    char *directory = scratch_directory_make(why);
    if (!directory) {
        return ERR_IO;
    }
    *ret = (struct backup_facts){0};
    int err = read_facts(path, directory, ret, why);
    err =
        err ? err : backup_prove_observed(path, directory, observed, ret, why);
    err = err ? err : backup_prove_on_node(x, path, directory, ret, why);
    scratch_remove(directory);
    return err;
}
