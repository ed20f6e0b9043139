/* Shared by lock and elect: signals and errors around the library's lock. */
#include "session.h"

#include <signal.h>
#include <unistd.h>

#include "net/net.h"

static void session_on_lock_state(void *ctx, enum cofre_lock_state state,
                                  const char *text)
{
    struct cli_session *s = ctx;
    if (state == COFRE_LOCK_LOST) {
        s->why = cli_format_error(cofre_lock_code(s->lock), text,
                                  &s->x->flags.arena);
    }
    cofre_stop(s->x->client);
}

static void session_on_signal(uv_signal_t *handle, int number)
{
    struct cli_session *s = handle->data;
    s->is_interrupted = true;
    cofre_stop(s->x->client);
}

static void session_on_deadline(void *ctx)
{
    struct cli_session *s = ctx;
    int64_t timeout_ns = pflag_int(&s->x->flags, "command-timeout");
    if (s->is_late) {
        s->is_unanswered = true;
        cofre_stop(s->x->client);
        return;
    }
    s->is_late = true;
    cofre_lock_stop_waiting(s->lock);
    timer_start(s->deadline,
                timeout_ns > 0 ? (uint64_t)timeout_ns / 1000000 : 0, 0);
}

_Noreturn static void session_fail(struct cli_session *s, const char *why)
{
    const char *text = arena_strdup(&s->x->flags.arena, why);
    cli_session_end(s);
    cli_exit(CLI_EXIT_ERROR, "%s", text);
}

void cli_session_take(struct cli_session *s, struct cli *x, const char *name,
                      int64_t ttl_s, const char *value,
                      struct cofre_reply **ret_reply)
{
    static const int signals[] = {SIGINT, SIGTERM};
    struct cofre_reply *reply = NULL;
    s->x = x;
    for (size_t i = 0; i < 2; i++) {
        uv_signal_init(loop_uv(cofre_loop(x->client)), &s->signals[i]);
        s->signals[i].data = s;
        uv_signal_start(&s->signals[i], session_on_signal, signals[i]);
    }
    s->lock = cofre_lock_new(x->client, COFRE_STR(name), COFRE_STR(value),
                             ttl_s, session_on_lock_state, s);
    s->deadline = timer_new(cofre_loop(x->client), session_on_deadline, s);
    if (s->is_limited) {
        uv_update_time(loop_uv(cofre_loop(x->client)));
        timer_start(s->deadline, s->wait_ms, 0);
    }
    while (!s->is_interrupted && !s->is_unanswered &&
           cofre_lock_state(s->lock) == COFRE_LOCK_WAITING) {
        cofre_run(x->client);
    }
    timer_free(s->deadline);
    if (cofre_lock_code(s->lock) == COFRE_ALREADY_EXISTS) {
        cli_session_end(s);
        if (!isatty(STDERR_FILENO)) {
            cli_quit(CLI_EXIT_LOCK_HELD); /* cron would mail any output */
        }
        cli_exit(CLI_EXIT_LOCK_HELD, "another client holds the lock");
    }
    if (s->is_unanswered) {
        const char *reason = cofre_retry_reason(x->client);
        session_fail(s, arena_printf(&x->flags.arena,
                                     "context deadline exceeded%s%s",
                                     *reason ? ": " : "", reason));
    }
    if (s->is_interrupted) {
        session_fail(s, "context canceled");
    }
    const char *lost = cli_session_check(s);
    if (lost) {
        session_fail(s, lost);
    }
    if (cofre_get(x->client, cofre_lock_key(s->lock), NULL, &reply) !=
        COFRE_OK) {
        session_fail(s, cli_error_text(x->client, &x->flags.arena));
    }
    if (cofre_reply_kv_count(reply) == 0) {
        session_fail(s, "session expired");
    }
    struct cofre_bytes key = cofre_lock_key(s->lock);
    s->key = arena_printf(&x->flags.arena, "%.*s", (int)key.size,
                          (const char *)key.data);
    s->header_revision = cofre_reply_header(reply).revision;
    *ret_reply = reply;
}

const char *cli_session_check(const struct cli_session *s)
{
    switch (cofre_lock_code(s->lock)) {
    case COFRE_OK:
        return NULL;
    case COFRE_ABORTED:
        return "its key was deleted";
    case COFRE_NOT_FOUND:
    case COFRE_DEADLINE_EXCEEDED:
        return "session expired";
    default:
        return s->why;
    }
}

const char *cli_session_hold(struct cli_session *s)
{
    const char *why = NULL;
    while (!s->is_interrupted && (why = cli_session_check(s)) == NULL) {
        cofre_run(s->x->client);
    }
    return why;
}

void cli_session_end(struct cli_session *s)
{
    cofre_lock_free(s->lock);
    cofre_close(s->x->client);
    s->x->client = NULL;
}
