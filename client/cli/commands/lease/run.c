/* Starts the command of `run`, passes signals on to it, and restarts or signals
 * it when its variables have changed. It keeps running through an outage. */
#include "run.h"

#include <ctype.h>
#include <signal.h>
#include <strings.h>
#include <unistd.h>
#include <uv.h>

enum {
    SETTLE_MS = 200, /* changes within this time cause one restart */
    STOP_MS = 10000, /* a restart waits this long between SIGTERM and SIGKILL */
    /* exit statuses, as in a shell */
    NOT_EXECUTABLE = 126,
    NOT_FOUND = 127,
    KILLED = 128, /* plus the signal */
};

static const int run_signals[] = {SIGHUP,  SIGINT,  SIGQUIT,
                                  SIGTERM, SIGUSR1, SIGUSR2};
enum { SIGNALS = sizeof run_signals / sizeof *run_signals };

static const struct pflag run_flags[] = {
    {"env", PFLAG_LINES, "",
     "prefix whose keys become environment variables; if repeated, later ones "
     "take precedence"},
    {"register", PFLAG_LINES, "",
     "KEY=VALUE to keep in the store while the command runs; may be repeated"},
    {"restart", PFLAG_BOOL, "false",
     "restart the command when a variable changes"},
    {"signal", PFLAG_STRING, "",
     "send this signal instead of restarting: HUP, INT, QUIT, TERM, USR1 or "
     "USR2"},
    {"ttl", PFLAG_DURATION, "10s",
     "time after which registered keys are deleted if this host fails"},
    {NULL}};

struct supervisor {
    struct cli *x;
    char **words; /* the command */
    struct run_source *sources;
    size_t source_count;
    struct run_env env;
    int change_signal; /* 0: changes are ignored */
    uv_process_t process;
    uv_signal_t signals[SIGNALS];
    struct timer *settle, *kill;
    bool is_settling;
    bool is_running;    /* false: `process` is closed */
    bool is_restarting; /* the command was told to stop, and starts again */
    bool is_stopping;   /* the user has told it to stop */
    int status;
};

/* ---- the command ---- */

static void run_on_closed(uv_handle_t *handle)
{
    struct supervisor *s = handle->data;
    s->is_running = false;
    cofre_stop(s->x->client);
}

static void run_on_exit(uv_process_t *process, int64_t status, int number)
{
    struct supervisor *s = process->data;
    s->status = number ? KILLED + number : (int)status;
    timer_stop(s->kill);
    uv_close((uv_handle_t *)process, run_on_closed);
}

static void run_start(struct supervisor *s)
{
    uv_stdio_container_t files[3];
    for (int fd = 0; fd < 3; fd++) {
        files[fd] =
            (uv_stdio_container_t){.flags = UV_INHERIT_FD, .data.fd = fd};
    }
    uv_process_options_t options = {.exit_cb = run_on_exit,
                                    .file = s->words[0],
                                    .args = s->words,
                                    .env = s->env.list,
                                    .stdio = files,
                                    .stdio_count = 3};
    int err =
        uv_spawn(loop_uv(cofre_loop(s->x->client)), &s->process, &options);
    s->process.data = s;
    s->is_running = true;
    s->is_restarting = false;
    if (err) {
        fprintf(stderr, "Error: cannot start %s: %s\n", s->words[0],
                uv_strerror(err));
        s->status = err == UV_ENOENT ? NOT_FOUND : NOT_EXECUTABLE;
        uv_close((uv_handle_t *)&s->process, run_on_closed);
    }
}

static void run_send(struct supervisor *s, int number)
{
    if (s->is_running && !uv_is_closing((uv_handle_t *)&s->process)) {
        uv_process_kill(&s->process, number);
    }
}

static void run_on_signal(uv_signal_t *handle, int number)
{
    struct supervisor *s = handle->data;
    bool is_from_keyboard = (number == SIGINT || number == SIGQUIT) &&
                            tcgetpgrp(STDIN_FILENO) == getpgrp();
    s->is_stopping |=
        s->is_restarting && (number == SIGINT || number == SIGQUIT);
    s->is_stopping |= number == SIGTERM;
    if (!is_from_keyboard) { /* the terminal sends that to the command, too */
        run_send(s, number);
    }
}

static void run_on_stop_timeout(void *ctx)
{
    run_send(ctx, SIGKILL);
}

/* ---- changes of keys ---- */

static void run_on_settled(void *ctx)
{
    struct supervisor *s = ctx;
    struct run_env now;
    const char *error = run_env_make(s->sources, s->source_count, &now);
    s->is_settling = false;
    if (error) {
        fprintf(stderr,
                "Warning: %s; the command keeps its current environment\n",
                error);
    }
    if (error || run_env_equals(&now, &s->env)) {
        arena_release(&now.arena);
        return;
    }
    arena_release(&s->env.arena);
    s->env = now;
    if (!s->is_running || s->is_restarting || s->is_stopping ||
        uv_is_closing((uv_handle_t *)&s->process)) {
        return;
    }
    if (pflag_bool(&s->x->flags, "restart")) {
        s->is_restarting = true;
        timer_start(s->kill, STOP_MS, 0);
    }
    run_send(s, s->change_signal);
}

static void run_on_news(void *ctx, const struct cofre_news *n)
{
    struct supervisor *s = ctx;
    if (s->env.list && n->event_count && !s->is_settling) {
        s->is_settling = true;
        timer_start(s->settle, SETTLE_MS, 0);
    }
}

static void run_on_view_end(void *ctx, int code, const char *text)
{
    struct supervisor *s = ctx;
    if (s->env.list) {
        fprintf(stderr,
                "Warning: no longer watching the keys for changes (%s)\n",
                text);
    }
}

static void run_close_views(struct supervisor *s)
{
    for (size_t i = 0; i < s->source_count; i++) {
        cofre_view_free(s->sources[i].view);
    }
    s->source_count = 0;
}

static void run_read_env(struct supervisor *s, char **prefixes)
{
    struct cli *x = s->x;
    s->sources = arena_alloc(&x->flags.arena,
                             (s->source_count + 1) * sizeof *s->sources);
    for (size_t i = 0; i < s->source_count; i++) {
        const char *prefix = prefixes[i];
        if (isalnum((unsigned char)prefix[strlen(prefix) - 1])) {
            prefix = arena_printf(&x->flags.arena, "%s/", prefix);
        }
        /* A call reports immediately why no server responds, and a view does
         * not. */
        cli_check_call(x, cofre_get(x->client, COFRE_STR(prefix), NULL, NULL));
        s->sources[i] = (struct run_source){
            prefix, cofre_view_new(x->client, COFRE_STR(prefix), run_on_news,
                                   run_on_view_end, s)};
        cli_check_call(x, cofre_view_wait(s->sources[i].view, 0, 0));
    }
    const char *error = run_env_make(s->sources, s->source_count, &s->env);
    if (error) {
        cli_exit(CLI_EXIT_UNMET, "%s", error);
    }
    if (!s->change_signal) {
        run_close_views(s);
    }
}

/* ---- the command line ---- */

/* The values of a flag that may be repeated; none may be empty. */
static char **run_values(struct cli *x, const char *flag, size_t *ret_count)
{
    char *rest = arena_strdup(&x->flags.arena, pflag_text(&x->flags, flag));
    char **values =
        arena_alloc(&x->flags.arena, (strlen(rest) + 1) * sizeof *values);
    for (*ret_count = 0; rest && pflag_given(&x->flags, flag);) {
        if (*(values[(*ret_count)++] = strsep(&rest, "\n")) == 0) {
            cli_exit(CLI_EXIT_BAD_ARGS, "--%s must not be empty", flag);
        }
    }
    return values;
}

static int run_change_signal(struct cli *x)
{
    const char *name = pflag_text(&x->flags, "signal");
    bool restarts = pflag_bool(&x->flags, "restart");
    if ((restarts && *name) ||
        ((restarts || *name) && !pflag_given(&x->flags, "env"))) {
        cli_exit(
            CLI_EXIT_BAD_ARGS,
            "--restart and --signal require --env, and are mutually exclusive");
    }
    if (!*name) {
        return restarts ? SIGTERM : 0;
    }
    name += strncasecmp(name, "SIG", 3) == 0 ? 3 : 0;
    for (size_t i = 0; i < SIGNALS; i++) {
        if (strcasecmp(name, sigabbrev_np(run_signals[i])) == 0) {
            return run_signals[i];
        }
    }
    cli_exit(CLI_EXIT_BAD_ARGS,
             "--signal must be HUP, INT, QUIT, TERM, USR1 or USR2");
}

static void run_supervise(struct cli *x, int argc, char **argv)
{
    static struct supervisor s; /* the loop points to it until its end */
    size_t pair_count;
    char **prefixes = run_values(x, "env", &s.source_count);
    char **pairs = run_values(x, "register", &pair_count);
    int64_t ttl_s = cli_whole_seconds(pflag_int(&x->flags, "ttl"));
    if (argc < 1 || s.source_count + pair_count == 0) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "run requires --env or --register, and a command after --");
    }
    for (size_t i = 0; i < pair_count; i++) {
        if (!strchr(pairs[i], '=') || ttl_s <= 0) {
            cli_exit(CLI_EXIT_BAD_ARGS, "--register requires KEY=VALUE on a "
                                        "single line, and a positive --ttl");
        }
    }
    s.x = x;
    s.change_signal = run_change_signal(x);
    s.words = arena_zalloc(&x->flags.arena, ((size_t)argc + 1) * sizeof *argv);
    memcpy(s.words, argv, (size_t)argc * sizeof *argv);
    cli_begin(x, CLI_TEXT_ONLY);
    struct loop *loop = cofre_loop(cli_connect(x, true));
    s.settle = timer_new(loop, run_on_settled, &s);
    s.kill = timer_new(loop, run_on_stop_timeout, &s);
    struct run_registration *registration = NULL;
    run_read_env(&s, prefixes);
    if (pair_count) {
        registration = run_register(x, pairs, pair_count, ttl_s);
    }
    for (size_t i = 0; i < SIGNALS; i++) {
        uv_signal_init(loop_uv(loop), &s.signals[i]);
        s.signals[i].data = &s;
        uv_signal_start(&s.signals[i], run_on_signal, run_signals[i]);
    }
    do {
        for (run_start(&s); s.is_running;) {
            cofre_run(x->client);
        }
    } while (s.is_restarting && !s.is_stopping);
    run_unregister(registration);
    run_close_views(&s);
    timer_free(s.settle);
    timer_free(s.kill);
    cofre_close(x->client);
    cli_quit(s.status);
}

const struct cli_command cli_run = {
    .name = "run",
    .arguments = "[options] -- <command> [arguments]",
    .summary = "Runs a command with keys as its environment, or registers it",
    .details =
        "Runs a command and exits with its status. With --env app/, the key "
        "app/db/host\nbecomes the environment variable DB_HOST: letters are "
        "converted to uppercase, and\ncharacters other than letters and digits "
        "are replaced with _.\nA restart sends SIGTERM, followed by SIGKILL "
        "after 10 seconds.\n\n  run --env app/ -- ./server\n  run --env "
        "common/ --env app/ --restart -- ./server\n  run --register "
        "services/web/$HOSTNAME=192.0.2.1:80 -- ./server",
    .group = "Key-value commands",
    .flags = run_flags,
    .parent = &cli_root,
    .run = run_supervise,
};
