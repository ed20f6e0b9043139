/* lock and elect. */
#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/mem.h"
#include "cli/cli.h"
#include "lock_list.h"
#include "net/net.h"
#include "session.h"

enum {
    ALL_BUT_TABLE = CLI_SIMPLE | CLI_FIELDS | CLI_JSON | CLI_PROTOBUF,
    ELECT_TTL_S = 60,
    KILLED_STATUS = 255,
};

static void lock_print_range(struct cli *x, const struct cofre_reply *reply,
                             bool with_count)
{
    Pb__RangeResponse m = *CLI_MESSAGE(Pb__RangeResponse, reply);
    if (!with_count) {
        m.count = 0;
    }
    if (!cli_print_raw(x, &m.base)) {
        cli_print_range(x, &m, false);
    }
    fflush(stdout);
}

/* ---- lock ---- */

struct command {
    struct cli_session *session;
    char **words;
    pid_t pid;
    struct waker *ended;
    int status;
    bool is_over;
};

/* Runs in a separate thread, so that the loop keeps the lease alive. */
static void wait_child(void *ctx)
{
    struct command *c = ctx;
    while (waitpid(c->pid, &c->status, 0) < 0 && errno == EINTR) {
    }
}

static void child_ended(void *ctx)
{
    struct command *c = ctx;
    c->is_over = true;
    cofre_stop(c->session->x->client);
}

_Noreturn static void lock_become(struct command *c, int report_fd)
{
    char revision[24];
    snprintf(revision, sizeof revision, "%" PRId64,
             c->session->header_revision);
    setenv("ETCD_LOCK_KEY", c->session->key, 1);
    setenv("ETCD_LOCK_REV", revision, 1);
    execvp(c->words[0], c->words);
    int error = errno;
    _exit(write(report_fd, &error, sizeof error) < 0 ? 126 : 127);
}

/* Starts the command. Returns 0, or the errno of the failure. */
static int begin_command(struct command *c)
{
    int report[2];
    int error = 0;
    fflush(stdout);
    if (pipe2(report, O_CLOEXEC) < 0) {
        return errno;
    }
    c->pid = fork();
    if (c->pid == 0) {
        lock_become(c, report[1]);
    }
    if (c->pid < 0) {
        error = errno;
    }
    close(report[1]);
    if (error == 0 && read(report[0], &error, sizeof error) < 0) {
        error = errno;
    }
    close(report[0]);
    return error;
}

static void lock_run_command(struct cli_session *s, char **words)
{
    struct command c = {.session = s, .words = words};
    int error = begin_command(&c);
    if (error != 0) {
        cli_session_end(s);
        cli_exit(CLI_EXIT_ERROR, "exec: \"%s\": %s", words[0],
                 error == ENOENT ? "executable file not found in $PATH"
                                 : strerror(error));
    }
    loop_offload(cofre_loop(s->x->client), wait_child, child_ended, &c);
    const char *lost = NULL;
    while (!c.is_over) {
        cofre_run(s->x->client);
        if (lost == NULL && (lost = cli_session_check(s)) != NULL) {
            fprintf(stderr,
                    "Warning: the lock was lost (%s), but the command is still "
                    "running\n",
                    lost);
        }
    }
    cli_session_end(s);
    if (lost) {
        cli_exit(CLI_EXIT_LOCK_LOST,
                 "the lock was lost while the command was running (%s)", lost);
    }
    if (WIFSIGNALED(c.status)) {
        char *name =
            arena_strdup(&s->x->flags.arena, strsignal(WTERMSIG(c.status)));
        name[0] = (char)tolower((unsigned char)name[0]); /* "killed" */
        cli_exit(KILLED_STATUS, "signal: %s", name);
    }
    if (WEXITSTATUS(c.status) != 0) {
        cli_exit(WEXITSTATUS(c.status), "exit status %d",
                 WEXITSTATUS(c.status));
    }
}

static void run_lock(struct cli *x, int argc, char **argv)
{
    static struct cli_session s;
    struct cofre_reply *reply = NULL;
    if (pflag_bool(&x->flags, "list")) {
        if (argc > 1) {
            cli_refuse_usage(x, "lock --list accepts at most one prefix");
        }
        cli_begin(x, CLI_SIMPLE);
        cli_connect(x, true);
        cli_lock_list(x, argc ? argv[0] : "");
        return;
    }
    if (argc < 1) {
        cli_exit(CLI_EXIT_BAD_ARGS, "lock takes a lock name argument and an "
                                    "optional command to execute");
    }
    int64_t ttl_s = pflag_int(&x->flags, "ttl");
    if (!cli_emulates_etcd(x)) {
        int64_t wait_ns = pflag_int(&x->flags, "timeout");
        if (wait_ns < 0 || (wait_ns && pflag_bool(&x->flags, "try"))) {
            cli_exit(CLI_EXIT_BAD_ARGS,
                     "--timeout must be a positive duration, and cannot be "
                     "combined with --try");
        }
        s.is_limited =
            pflag_bool(&x->flags, "try") || pflag_given(&x->flags, "timeout");
        s.wait_ms = (uint64_t)wait_ns / 1000000;
        ttl_s = cli_whole_seconds(ttl_s); /* it is a duration */
    }
    cli_begin(x, ALL_BUT_TABLE);
    cli_connect(x, false);
    cli_session_take(&s, x, argv[0], ttl_s, "", &reply);
    if (argc > 1) {
        char **words =
            arena_alloc(&x->flags.arena, (size_t)argc * sizeof *words);
        memcpy(words, argv + 1, (size_t)(argc - 1) * sizeof *words);
        words[argc - 1] = NULL;
        lock_run_command(&s, words);
        cli_quit(0);
    }
    lock_print_range(x, reply, true);
    const char *lost = cli_session_hold(&s);
    cli_session_end(&s);
    if (lost) {
        cli_exit(CLI_EXIT_ERROR, "%s", lost);
    }
    cli_quit(0);
}

/* ---- elect ---- */

/* Reads the key with the lowest create revision under the prefix: the leader's.
 */
static struct cofre_reply *leader_of(struct cli *x, const char *prefix)
{
    struct cofre_bytes from = COFRE_STR(prefix);
    uint8_t *end = arena_alloc(&x->flags.arena, from.size + 1);
    Pb__RangeRequest rq = PB__RANGE_REQUEST__INIT;
    rq.key = (ProtobufCBinaryData){from.size, (uint8_t *)(uintptr_t)prefix};
    rq.range_end = (ProtobufCBinaryData){cofre_prefix_end(from, end), end};
    rq.limit = 1;
    rq.sort_target = PB__RANGE_REQUEST__SORT_TARGET__CREATE;
    rq.sort_order = PB__RANGE_REQUEST__SORT_ORDER__ASCEND;
    return cli_call(x, &rq.base, NULL);
}

/* State of elect --listen, which prints each new leader. */
struct listening {
    struct cli *x;
    const char *prefix;
    bool is_changed; /* the leader must be read again */
    const char *key; /* the printed leader's key; NULL: none */
};

static void lock_on_news(void *ctx, const struct cofre_watch_news *n)
{
    struct listening *l = ctx;
    l->is_changed |= n->event_count > 0 || n->canceled;
    if (l->is_changed) {
        cofre_stop(l->x->client);
    }
}

/* Waits for a change of the leader's key or, if `all`, of any key with the
 * prefix. */
static void wait_change(struct listening *l, struct cofre_bytes key, bool all,
                        int64_t from)
{
    struct cofre_watch_options options = {.start_revision = from,
                                          .prefix = all};
    struct cofre_watcher *w = cofre_watcher_new(l->x->client, lock_on_news, l);
    l->is_changed = false;
    int code = cofre_watch_add(w, key, &options);
    while (code == COFRE_OK && !l->is_changed) {
        code = cofre_run(l->x->client);
    }
    cofre_watcher_free(w);
    if (code != COFRE_OK) {
        cli_exit(CLI_EXIT_ERROR, "%s",
                 cli_error_text(l->x->client, &l->x->flags.arena));
    }
}

_Noreturn static void lock_observe(struct cli *x, const char *name)
{
    struct listening l = {.x = x};
    l.prefix = arena_printf(&x->flags.arena, "%s/", name);
    int64_t shown = 0; /* mod revision of the last printed key */
    for (;;) {
        struct cofre_reply *reply = leader_of(x, l.prefix);
        int64_t next = cofre_reply_header(reply).revision + 1;
        if (cofre_reply_kv_count(reply) == 0) {
            wait_change(&l, COFRE_STR(l.prefix), true, next);
        } else {
            struct cofre_kv leader = cofre_reply_kv(reply, 0);
            if (leader.mod_revision != shown) {
                lock_print_range(x, reply, false);
            }
            shown = leader.mod_revision;
            wait_change(&l, leader.key, false, next);
        }
        cofre_reply_free(reply);
    }
}

static void run_elect(struct cli *x, int argc, char **argv)
{
    bool listen = pflag_bool(&x->flags, "listen");
    if (argc != 1 && argc != 2) {
        cli_exit(CLI_EXIT_BAD_ARGS, "elect takes one election name argument "
                                    "and an optional proposal argument");
    }
    if (argc == 1 && !listen) {
        cli_exit(CLI_EXIT_BAD_ARGS, "no proposal argument but -l not set");
    }
    if (argc == 2 && listen) {
        cli_exit(CLI_EXIT_BAD_ARGS, "proposal given but -l is set");
    }
    cli_begin(x, ALL_BUT_TABLE);
    cli_connect(x, false);
    if (listen) {
        lock_observe(x, argv[0]);
    }
    static struct cli_session s;
    struct cofre_reply *reply = NULL;
    cli_session_take(&s, x, argv[0], ELECT_TTL_S, argv[1], &reply);
    lock_print_range(x, reply, true);
    const char *lost = cli_session_hold(&s);
    cli_session_end(&s);
    if (lost) {
        cli_exit(CLI_EXIT_ERROR, "elect: %s", lost);
    }
    cli_quit(0);
}

#define LIST_HELP \
    "list the locks and elections with this prefix, and their holders"
static const struct pflag lock_own_flags[] = {
    {"list", PFLAG_BOOL, "false", LIST_HELP},
    {"timeout", PFLAG_DURATION, "0s",
     "give up after this long, with exit status 121"},
    {"try", PFLAG_BOOL, "false",
     "give up immediately if another client holds the lock, with exit status "
     "121"},
    {"ttl", PFLAG_DURATION, "10s",
     "time after which the lock is released if its holder fails"},
    {NULL}};
static const struct pflag lock_flags[] = {
    {"list", PFLAG_BOOL, "false", LIST_HELP},
    {"ttl", PFLAG_INT, "10",
     "seconds after which the lock is released if its holder fails"},
    {NULL}};
static const struct pflag elect_flags[] = {
    {"listen", PFLAG_BOOL, "false",
     "observe the leader without taking part in the election", 'l'},
    {NULL}};

const struct cli_command cli_lock = {
    .name = "lock",
    .arguments = "<lockname> [exec-command arg1 arg2 ...]",
    .summary = "Holds a lock, or runs a command while holding it",
    .details = "Holds a lock until interrupted, or runs a command while "
               "holding it. Exits with the\ncommand's status, or with 120 if "
               "the lock was lost while the command was running.\n\n  lock "
               "jobs/backup ./backup.sh\n  lock --list jobs/",
    .group = "Concurrency commands",
    .flags = lock_flags,
    .own_flags = lock_own_flags,
    .parent = &cli_root,
    .run = run_lock,
};
const struct cli_command cli_elect = {
    .name = "elect",
    .arguments = "<election-name> [proposal]",
    .summary = "Takes part in a leader election, or observes one",
    .group = "Concurrency commands",
    .flags = elect_flags,
    .parent = &cli_root,
    .run = run_elect,
};
