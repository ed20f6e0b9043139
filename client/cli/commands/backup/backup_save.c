/* backup save: saves one backup, or one per interval. */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "backup.h"
#include "backup/follow_thread.h"
#include "backup/metrics.h"
#include "backup/reporter.h"
#include "backup/retention.h"
#include "backup/scratch.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/text.h"
#include "cli/core/at.h"
#include "cli/core/progress.h"

enum {
    /* The pause after a failure doubles between these. */
    RETRY_S_MIN = 2,
    RETRY_S_MAX = 60,
    PORT_MAX = 65535,
};

static const struct pflag save_flags[] = {
    {"compress", PFLAG_BOOL, "false", "compress each backup with zstd"},
    {"encrypt-to", PFLAG_LIST, "",
     "encrypt with age to these public keys (age1...), or to the keys in these "
     "files"},
    {"every", PFLAG_DURATION, "0s",
     "take a backup at this interval until SIGTERM (0: take one backup and "
     "exit)"},
    {"follow", PFLAG_BOOL, "false",
     "with --every: continuously save changes between backups, for "
     "point-in-time recovery"},
    {"keep", PFLAG_INT, "0",
     "number of backups to keep; older ones are removed (0: keep all)"},
    {"keep-for", PFLAG_STRING, "",
     "instead of --keep: keep what is needed to restore any state in this "
     "period, such as 7d or 12h"},
    {"lock", PFLAG_BOOL, "false",
     "with --every: wait until no other job with --lock writes to this "
     "destination, and exit if the lock is lost (or set BACKUP_LOCK=true)"},
    {"metrics-port", PFLAG_INT, "0",
     "with --every: serve Prometheus /metrics and /health on this port (0: "
     "disabled)"},
    {"prove", PFLAG_BOOL, "false",
     "verify each backup before accepting it, as \"backup prove\" does"},
    {"stream", PFLAG_BOOL, "false",
     "for S3: upload the backup as it is received, so that it needs no space "
     "in TMPDIR"},
    {NULL}};

struct save_job {
    struct cli *x;
    struct repository *repository;
    char **endpoints;
    size_t endpoint_count;
    size_t endpoint; /* the index of the one to try first */
    struct save_options options;
    struct retention_rule retention;
    int64_t every_s;
    bool wants_lock;
    struct follow_thread *follow; /* NULL: without --follow */
    /* The last backup has failed although the cluster responded. */
    bool has_failed;
    struct backup_metrics metrics;
};

/* ---- one backup ---- */

static struct source *backup_save_connect(struct cli *x, const char *endpoints)
{
    uint64_t timeout_ms =
        (uint64_t)pflag_int(&x->flags, "command-timeout") / 1000000;
    return source_new(cli_open_one(x, endpoints), timeout_ms);
}

static int backup_save_prove(void *ctx, const char *path,
                             const struct observation *o, struct buf *why)
{
    struct save_job *s = ctx;
    struct backup_facts facts;
    int err = backup_prove(s->x, path, o, &facts, why);
    if (!err && facts.uncompared_reason) {
        printf("Not compared with the cluster: %s\n", facts.uncompared_reason);
    }
    return err;
}

static void backup_save_on_stage(void *ctx, enum save_stage stage, int fd)
{
    struct save_job *s = ctx;
    /* The first backup may take long, and the job is healthy in the meantime.
     */
    backup_health_set(BACKUP_PART_FULL, !s->has_failed);
    cli_progress_end();
    cli_progress_begin(s->x,
                       stage == SAVE_RECEIVING   ? "receiving the backup"
                       : stage == SAVE_VERIFYING ? "verifying the backup"
                                                 : "storing the backup",
                       0);
    if (fd >= 0) {
        cli_progress_watch_file(fd);
    }
}

static void backup_save_print_result(const struct save_job *s,
                                     const struct save_result *r)
{
    struct buf text = BUF_INIT(256);
    if (r->key_count < 0) {
        buf_append_str(&text, " or later, ");
    } else {
        buf_printf(&text, ", %" PRId64 " keys, ", r->key_count);
    }
    text_bytes(&text, r->backup.size);
    printf("Saved %s/%s: revision %" PRId64 "%s%s\n",
           repository_text(s->repository), r->backup.name, r->backup.revision,
           buf_text(&text), s->options.prove ? ", proved" : "");
    fflush(stdout);
    if (r->unobserved_reason[0]) {
        fprintf(stderr,
                "Warning: cannot record the cluster's hash and leases: %s\n",
                r->unobserved_reason);
    }
    buf_release(&text);
}

/* Tries each endpoint. The caller releases ret->change. */
static int backup_save_one(struct save_job *s, struct save_result *ret,
                           struct buf *why)
{
    struct buf reason = BUF_INIT(REPOSITORY_WHY_MAX);
    int err = ERR_UNAVAILABLE;
    *ret = (struct save_result){0};
    for (size_t i = 0; i < s->endpoint_count && err == ERR_UNAVAILABLE &&
                       ret->stage <= SAVE_RECEIVING;
         i++) {
        const char *endpoint = s->endpoints[s->endpoint];
        struct source *source = backup_save_connect(s->x, endpoint);
        buf_release(&ret->change);
        buf_reset(&reason, reason.max);
        err = save_backup(s->repository, source, &s->options, ret, &reason);
        cli_progress_end();
        source_free(source);
        buf_append_str(why, why->size ? "; " : "");
        if (err == ERR_UNAVAILABLE && ret->stage <= SAVE_RECEIVING) {
            buf_printf(why, "%s: ", endpoint);
        }
        s->endpoint = (s->endpoint + (err != 0)) % s->endpoint_count;
        buf_append_slice(why, buf_slice(&reason));
    }
    buf_release(&reason);
    if (!err) {
        buf_reset(why, why->max);
        backup_save_print_result(s, ret);
    }
    return err;
}

static bool backup_save_is_needed(void *ctx)
{
    const struct save_job *s = ctx;
    return s->follow && follow_thread_needs_backup(s->follow);
}

static int backup_save_remove_old(struct save_job *s, const char *newest,
                                  struct buf *why)
{
    s->retention.now = clock_unix_s();
    s->retention.newest = newest;
    s->retention.yields = backup_save_is_needed;
    s->retention.ctx = s;
    return retention_apply(s->repository, &s->retention, why);
}

/* ---- backups at intervals ---- */

/* Prints the time of the next step, which follows in `wait_s` seconds. */
static void backup_save_print_next(const char *what, int64_t wait_s)
{
    printf("%s at %s\n", what, backup_time_text(clock_unix_s() + wait_s).text);
    fflush(stdout);
}

static void backup_save_print_error(const char *what, struct buf *why)
{
    fprintf(stderr, "Error: %s%.*s\n", what, (int)why->size,
            (const char *)why->data);
    buf_reset(why, why->max);
}

/* For reports, in which 0 means a failure. An empty store's snapshot has that
 * revision too. */
static int64_t backup_save_revision(int err, const struct save_result *r)
{
    return err ? 0 : r->backup.revision > 0 ? r->backup.revision : 1;
}

static void note_newest(struct save_job *s, const struct repository_backup *b)
{
    s->metrics.newest_s = b->made;
    s->metrics.newest_bytes = (int64_t)b->size;
    s->metrics.newest_revision = b->revision;
    backup_metrics_set(&s->metrics);
}

/* Returns the seconds from now until the backup after the one of `last` is due:
 * one interval at most, even when a wrong clock has dated `last` in the future.
 */
static int64_t seconds_until_due(const struct save_job *s, time_t last)
{
    int64_t wait = last + s->every_s - clock_unix_s();
    return wait < 0 ? 0 : wait > s->every_s ? s->every_s : wait;
}

/* Returns the seconds until the first backup: after a restart it is due one
 * interval after the newest one. */
static int64_t first_wait(struct save_job *s)
{
    struct repository_list list;
    struct buf why = BUF_INIT(REPOSITORY_WHY_MAX);
    int64_t wait = 0;
    if (repository_list(s->repository, &list, &why) != 0) {
        backup_save_print_error("", &why);
        return 0;
    }
    if (list.count) {
        const struct repository_backup *newest = &list.all[list.count - 1];
        wait = seconds_until_due(s, newest->made);
        note_newest(s, newest);
    }
    repository_list_release(&list);
    buf_release(&why);
    return wait;
}

static void pause_s(int64_t seconds)
{
    struct timespec left = {.tv_sec = seconds};
    while (nanosleep(&left, &left) != 0 && errno == EINTR) {
    }
}

/* Returns when the cluster serves this job, or at `deadline`. Without this, a
 * wrong password would go unnoticed until the next backup is due. */
static void backup_save_await_cluster(struct save_job *s, time_t deadline)
{
    struct buf why = BUF_INIT(REPOSITORY_WHY_MAX);
    for (size_t i = 0; clock_unix_s() < deadline; i++) {
        struct source *source =
            backup_save_connect(s->x, s->endpoints[i % s->endpoint_count]);
        struct source_state state;
        buf_reset(&why, why.max);
        int err = source_query(source, &state, &why);
        source_free(source);
        if (!err) {
            backup_health_set(BACKUP_PART_FULL, true);
            backup_health_confirm();
            break;
        }
        if (i + 1 == s->endpoint_count) {
            backup_save_print_error("cannot take a backup yet: ", &why);
        }
        pause_s(RETRY_S_MIN);
    }
    buf_release(&why);
}

_Noreturn static void save_at_intervals(struct save_job *s)
{
    struct buf why = BUF_INIT(REPOSITORY_WHY_MAX);
    int64_t wait = first_wait(s), retry_s = 0;
    bool awaits_cluster = false;
    if (wait > 0) {
        backup_save_print_next(
            "The latest backup is recent enough; next backup", wait);
        time_t due = clock_unix_s() + wait;
        /* The thread that follows the changes reports its own failures. */
        if (s->follow) {
            backup_health_set(BACKUP_PART_FULL, true);
        } else {
            backup_save_await_cluster(s, due);
        }
        wait = seconds_until_due(s, due - s->every_s);
    }
    for (;;) {
        struct save_result r;
        if (s->follow && retry_s == 0) {
            follow_thread_pause(s->follow, wait);
        } else {
            pause_s(wait);
        }
        time_t begin = clock_unix_s();
        backup_health_begin_saving();
        int err = backup_save_one(s, &r, &why);
        s->has_failed = err && (s->has_failed || r.stage > SAVE_CONNECTING);
        backup_health_set(BACKUP_PART_FULL, !err);
        if (s->has_failed) {
            backup_health_fail(BACKUP_PART_FULL, buf_text(&why));
        }
        backup_health_end_saving(backup_save_revision(err, &r));
        /* A cluster that returns may need a full backup before any of its
         * changes can be stored, so it is polled without a longer pause. */
        bool was_awaited = awaits_cluster;
        awaits_cluster = err && s->follow && r.stage == SAVE_CONNECTING;
        if (awaits_cluster && was_awaited) {
            buf_reset(&why, why.max);
            wait = RETRY_S_MIN;
        } else if (err) {
            s->metrics.failures++;
            backup_metrics_set(&s->metrics);
            backup_save_print_error("backup failed: ", &why);
            retry_s = retry_s && !awaits_cluster ? 2 * retry_s : RETRY_S_MIN;
            retry_s = retry_s < RETRY_S_MAX ? retry_s : RETRY_S_MAX;
            wait = s->every_s < retry_s ? s->every_s : retry_s;
            backup_save_print_next("Retrying", wait);
        } else {
            note_newest(s, &r.backup);
            if (s->follow) {
                follow_thread_on_backup(s->follow, &r);
            }
            if (backup_save_remove_old(s, r.backup.name, &why) != 0) {
                backup_save_print_error("cannot remove old backups: ", &why);
            }
            retry_s = 0;
            wait = seconds_until_due(s, begin);
            backup_save_print_next("Next backup", wait);
        }
        buf_release(&r.change);
    }
}

/* ---- the command ---- */

static void read_flags(struct save_job *s)
{
    struct pflag_set *f = &s->x->flags;
    int64_t every_ns = pflag_int(f, "every");
    int64_t port = pflag_int(f, "metrics-port");
    s->retention.keep = pflag_int(f, "keep");
    s->options = (struct save_options){
        .codec = {pflag_bool(f, "compress"), backup_recipients(s->x)},
        .streams = pflag_bool(f, "stream"),
        .prove = pflag_bool(f, "prove") ? backup_save_prove : NULL,
        .on_stage = backup_save_on_stage,
        .ctx = s,
    };
    s->every_s = every_ns / 1000000000;
    s->metrics.every_s = s->every_s;
    if (s->options.streams && s->options.prove) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "--prove needs the entire backup in TMPDIR; omit --stream, or "
                 "run \"backup prove\" separately");
    }
    if (s->retention.keep < 0) {
        cli_exit(CLI_EXIT_BAD_ARGS, "--keep must not be negative");
    }
    if (every_ns < 0 || (every_ns > 0 && s->every_s < 1)) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "--every must be at least one second, for example 1h or 30m");
    }
    const char *keep_for = pflag_text(f, "keep-for");
    int64_t keep_ns = 0;
    if (*keep_for) {
        /* Without a unit, 7 is more probably meant as days than as seconds. */
        if (!keep_for[strspn(keep_for, "0123456789.")] ||
            cli_parse_duration(keep_for, &keep_ns) != 0 || keep_ns < 1 ||
            s->retention.keep) {
            cli_exit(CLI_EXIT_BAD_ARGS,
                     "--keep-for requires a duration such as 7d or 12h, and "
                     "cannot be combined with --keep");
        }
        s->retention.keep_s = cli_whole_seconds(keep_ns);
    }
    if (pflag_bool(f, "follow") && !s->every_s) {
        cli_exit(CLI_EXIT_BAD_ARGS, "--follow requires --every, the interval "
                                    "between full backups (for example 1h)");
    }
    if (port < 0 || port > PORT_MAX || (port && !s->every_s)) {
        cli_exit(
            CLI_EXIT_BAD_ARGS,
            "--metrics-port must be between 1 and 65535, and requires --every");
    }
}

/* Unlike the flag, the variable does not stop an older version from starting.
 */
static bool backup_save_wants_lock(const struct save_job *s)
{
    const char *text = getenv("BACKUP_LOCK");
    bool wants = pflag_bool(&s->x->flags, "lock");
    if (wants && !s->every_s) {
        cli_exit(CLI_EXIT_BAD_ARGS, "--lock requires --every");
    }
    if (!pflag_given(&s->x->flags, "lock") && text && *text &&
        text_parse_bool(slice_str(text), &wants) != 0) {
        cli_exit(CLI_EXIT_BAD_ARGS, "BACKUP_LOCK must be true or false");
    }
    return wants;
}

static void backup_save_report(const struct save_job *s, int64_t revision,
                               const char *error)
{
    struct cofre *c = cli_open_one(s->x, pflag_text(&s->x->flags, "endpoints"));
    reporter_send(c, revision, error, s->every_s > 0);
    cofre_close(c);
}

static struct cofre *backup_save_open_leader(void *x, const char *url)
{
    return cli_try_open(x, url);
}

/* The metrics of a waiting job describe the backups of the one that works. */
static void backup_save_on_wait(void *job)
{
    first_wait(job);
}

static void backup_save_start_reporter(struct save_job *s)
{
    /* The thread needs flags with an arena of their own. */
    static struct cli own;
    struct cofre *c = cli_open_one(s->x, pflag_text(&s->x->flags, "endpoints"));
    own = *s->x;
    arena_init(&own.flags.arena);
    errno = reporter_start(&(struct reporter_config){
        c, backup_save_open_leader, &own,
        s->wants_lock ? repository_text(s->repository) : NULL,
        backup_save_on_wait, s});
    if (errno) {
        cli_exit(CLI_EXIT_ERROR, "cannot start a thread: %s", strerror(errno));
    }
}

static struct repository *backup_save_open(const struct save_job *s,
                                           const char *where)
{
    struct repository *d = NULL;
    struct buf why = BUF_INIT(REPOSITORY_WHY_MAX);
    if (repository_open(where, true, &d, &why) != 0) {
        backup_save_report(s, 0, buf_text(&why));
        cli_exit(CLI_EXIT_INVALID_INPUT, "%s", buf_text(&why));
    }
    repository_set_keys(d, s->options.codec.recipients, NULL);
    if (s->wants_lock) {
        repository_expect_others(d);
    }
    return d;
}

static void backup_save_run_save(struct cli *x, int argc, char **argv)
{
    struct save_job s = {.x = x};
    struct buf why = BUF_INIT(REPOSITORY_WHY_MAX);
    if (argc != 1) {
        cli_refuse_usage(x, "backup save requires one argument: a directory or "
                            "s3://bucket/prefix");
    }
    cli_begin(x, CLI_TEXT_ONLY);
    read_flags(&s);
    s.wants_lock = backup_save_wants_lock(&s);
    s.endpoints = cli_endpoints(x, &s.endpoint_count);
    scratch_guard(s.every_s > 0);
    s.repository = backup_save_open(&s, argv[0]);
    if (s.options.streams && !repository_takes_streams(s.repository)) {
        cli_exit(CLI_EXIT_BAD_ARGS, "--stream applies only to S3; saving to a "
                                    "directory needs no space in TMPDIR");
    }
    int64_t port = pflag_int(&x->flags, "metrics-port");
    backup_metrics_set(&s.metrics);
    backup_health_set(BACKUP_PART_FULL, false);
    if (port && backup_metrics_serve((uint16_t)port) != 0) {
        cli_exit(CLI_EXIT_ERROR, "--metrics-port %" PRId64 ": %s", port,
                 strerror(errno));
    }
    if (s.every_s) {
        backup_save_start_reporter(&s);
    }
    if (pflag_bool(&x->flags, "follow")) {
        s.retention.every_s = s.every_s;
        const char *all = pflag_text(&x->flags, "endpoints");
        s.follow = follow_thread_start(
            backup_save_open(&s, argv[0]), backup_save_open(&s, argv[0]),
            backup_save_connect(x, all), backup_save_connect(x, all));
        if (!s.follow) {
            cli_exit(CLI_EXIT_ERROR, "cannot start a thread: %s",
                     strerror(errno));
        }
    }
    if (s.every_s) {
        save_at_intervals(&s);
    }
    struct save_result r;
    int err = backup_save_one(&s, &r, &why);
    buf_release(&r.change);
    if (r.stage > SAVE_CONNECTING) {
        backup_save_report(&s, backup_save_revision(err, &r), buf_text(&why));
    }
    if (err) {
        cli_exit(CLI_EXIT_ERROR, "backup failed: %.*s", (int)why.size,
                 (const char *)why.data);
    }
    if (backup_save_remove_old(&s, r.backup.name, &why) != 0) {
        cli_exit(CLI_EXIT_ERROR, "cannot remove old backups: %.*s",
                 (int)why.size, (const char *)why.data);
    }
    repository_close(s.repository);
    buf_release(&why);
}

const struct cli_command cli_backup_save = {
    .name = "save",
    .arguments = "[options] <directory | s3://bucket/prefix>",
    .summary = "Saves a backup of the store, once or at regular intervals",
    .details = "Saves a backup of the store, along with its SHA-256 checksum. "
               "Use a separate directory\nor prefix for each cluster.\n\n  "
               "backup save /backups --every 1h --keep 48\n  backup save "
               "/backups --every 1h --follow --keep-for 7d\n  backup save "
               "s3://bucket/cofre --compress --encrypt-to age1...\n\nS3 is "
               "configured with the standard AWS environment variables: "
               "AWS_ACCESS_KEY_ID,\nAWS_SECRET_ACCESS_KEY, AWS_SESSION_TOKEN, "
               "AWS_REGION, AWS_ENDPOINT_URL and\nAWS_CA_BUNDLE. If no access "
               "key is set, a web identity or ~/.aws/credentials is used.",
    .flags = save_flags,
    .parent = &cli_backup,
    .run = backup_save_run_save,
    /* The kit's jobs pass their settings even if they are empty. */
    .allows_empty_switches = true,
};
