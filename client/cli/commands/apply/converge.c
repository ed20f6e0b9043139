/* The loop of `cluster apply`: observe, plan, take one step. */
#include <unistd.h>

#include "base/clock.h"
#include "base/minmax.h"
#include "run.h"

enum {
    POLL_US = 500000,
    QUIET_MS = 5000, /* a shorter wait is not explained */
    /* The wait for something that probably needs the operator. It covers an
     * election, and the move of the backup job to another host. */
    SHORT_WAIT_MS = 30000,
    REASON_COLUMNS = 80,
    STEPS_PER_HOST_MAX = 20,
};

static const char *run_obstacle_text(struct run *r, enum plan_obstacle o)
{
    static const char *const texts[PLAN_OBSTACLES] = {
        [PLAN_EARLIER_STEP] = "an earlier step has not finished",
        [PLAN_NOT_SERVING] =
            "it is not serving yet; \"cluster logs\" shows why",
        [PLAN_NO_QUORUM] = "the cluster has no quorum; if most voters are "
                           "permanently lost, run \"cluster recover\"",
        [PLAN_STILL_UP] = "the cluster still reaches its node, which must be "
                          "stopped, or be reachable over ssh",
        [PLAN_MINORITY] = "most voters cannot be reached over ssh",
        [PLAN_NO_VOTER_LISTED] = "none of the present voters remains one; add "
                                 "the new hosts as standbys first",
        [PLAN_NO_REPLACEMENT] =
            "some of the voters that remain are not running as voters",
        [PLAN_NO_SPARE] = "the cluster needs all its voters, so a restart "
                          "interrupts it; to accept that, use --allow-downtime",
        [PLAN_FOREIGN] = "some hosts cannot be used",
        [PLAN_SPLIT] =
            "the hosts serve separate clusters; stop the nodes of the "
            "one to give up, or run \"cofre-recover --join\" on them",
        [PLAN_UNSEEN] =
            "no reachable host has data, and the others may have a cluster",
        [PLAN_DATA_LOST] =
            "the cluster has existed, but no host has data now; run "
            "\"cluster restore\", or, for an empty cluster, delete ",
    };
    return o == PLAN_DATA_LOST
               ? arena_printf(&r->round, "%s%s/" INIT_OPERATOR "/" RUN_EXISTED,
                              texts[o], r->directory)
               : texts[o];
}

const char *run_unreachable(struct run *r)
{
    const char *all = "";
    for (size_t i = 0; i < r->view.count; i++) {
        struct run_host *h = &r->hosts[i];
        if (!h->remote.ssh && !r->view.hosts[i].is_revoked) {
            all = arena_printf(&r->round, "%s\n  cannot reach %s: %s", all,
                               h->name, run_output(r, h));
        }
    }
    return all;
}

void run_plan(struct run *r, struct plan *ret)
{
    r->view.restores = run_is_restoring(&r->restore);
    plan_make(&r->view, ret);
    const char *details = run_unreachable(r);
    for (size_t i = 0; i < r->view.count; i++) {
        if (r->view.hosts[i].is_foreign) {
            details = arena_printf(&r->round, "%s\n  %s: %s", details,
                                   r->hosts[i].name,
                                   run_value(r, &r->hosts[i], "refusal"));
        }
    }
    if (ret->refusal) {
        cli_exit(CLI_EXIT_ERROR, "%s%s", run_obstacle_text(r, ret->refusal),
                 details);
    }
    run_check_packages(r);
}

void run_print_plan(struct run *r, const struct plan *p)
{
    const char *unreachable = run_unreachable(r);
    if (*unreachable) {
        printf("Warning:%s\n", unreachable);
    }
    puts(p->count ? "Plan:" : "No changes.");
    for (const struct plan_step *s = p->steps; s < p->steps + p->count; s++) {
        bool is_blocked = s->obstacle > PLAN_NOT_SERVING;
        printf("  %s%s%s\n", run_describe(r, s),
               is_blocked ? "; not now: " : "",
               is_blocked ? run_obstacle_text(r, s->obstacle) : "");
        char *rest = arena_strdup(
            &r->round, s->action == PLAN_USERS ? r->health.user_changes : "");
        while (*rest) {
            printf("    %s\n", strsep(&rest, "\n"));
        }
    }
}

/* ---- waiting ---- */

struct run_progress {
    uint64_t since_ms; /* of the last step */
    bool has_launched; /* a step may still bring the quorum back */
    bool has_baseline; /* for the reports of backup jobs since the last step */
    int64_t worked_ms, failed_ms;
    const char *announced, *explained; /* the last lines of these kinds */
};

struct run_wait {
    const char *reason; /* NULL: nothing remains */
    uint64_t limit_ms;
};

static struct run_wait run_wait_for_plan(struct run *r, const struct plan *p,
                                         const struct run_progress *progress)
{
    const struct plan_step *s = p->steps;
    /* An obstacle that is not the result of another one explains the most. */
    while (s + 1 < p->steps + p->count && s->obstacle == PLAN_EARLIER_STEP) {
        s++;
    }
    if (!r->view.has_quorum && r->view.has_existed && !r->view.restores &&
        !progress->has_launched) {
        return (struct run_wait){run_obstacle_text(r, PLAN_NO_QUORUM),
                                 SHORT_WAIT_MS};
    }
    return (struct run_wait){arena_printf(&r->round, "%s: %s",
                                          run_describe(r, s),
                                          run_obstacle_text(r, s->obstacle)),
                             s->obstacle >= PLAN_MINORITY   ? QUIET_MS
                             : s->obstacle == PLAN_STILL_UP ? SHORT_WAIT_MS
                                                            : UINT64_MAX};
}

/* Only a report that a job has made after the last step says anything about the
 * present settings. */
static struct run_wait run_wait_for_backup(struct run *r,
                                           struct run_progress *progress)
{
    const struct run_health *h = &r->health;
    if (!progress->has_baseline) {
        progress->has_baseline = true;
        progress->worked_ms = h->job_worked_ms;
        progress->failed_ms = h->job_failed_ms;
    }
    if (h->backup_error) {
        return (struct run_wait){h->backup_error,
                                 h->job_failed_ms > progress->failed_ms
                                     ? SHORT_WAIT_MS
                                     : UINT64_MAX};
    }
    return (struct run_wait){
        h->job_worked_ms > progress->worked_ms
            ? NULL
            : "no backup job has confirmed a stored backup yet",
        UINT64_MAX};
}

static struct run_wait run_wait_for_health(struct run *r,
                                           struct run_progress *progress)
{
    const struct run_health *h = &r->health;
    if (!r->view.has_quorum || !h->summary) {
        return (struct run_wait){run_obstacle_text(r, PLAN_NO_QUORUM),
                                 SHORT_WAIT_MS};
    }
    if (*run_unreachable(r)) {
        return (struct run_wait){
            "the other hosts are up to date, but some are missing", 0};
    }
    return h->problem ? (struct run_wait){h->problem, SHORT_WAIT_MS}
                      : run_wait_for_backup(r, progress);
}

/* Exits when the time is up. */
static void run_pause(struct run *r, struct run_wait w,
                      struct run_progress *progress)
{
    const char *unreachable = run_unreachable(r);
    uint64_t waited_ms = clock_rough_ms() - progress->since_ms;
    uint64_t limit_ms = min_u64(
        w.limit_ms, (uint64_t)pflag_int(&r->x->flags, "wait") / 1000000);
    if (waited_ms >=
        (*unreachable ? min_u64(limit_ms, SHORT_WAIT_MS) : limit_ms)) {
        fputs(r->health.findings, stdout);
        cli_exit(CLI_EXIT_ERROR, "%s%s\nRun the command again to continue.",
                 w.reason, unreachable);
    }
    /* The end of a reason may have times that change. */
    if (waited_ms >= QUIET_MS &&
        strncmp(w.reason, progress->explained, REASON_COLUMNS) != 0) {
        printf("Waiting: %s\n", w.reason);
        progress->explained = arena_strdup(r->arena, w.reason);
    }
    usleep(POLL_US);
}

/* ---- the loop ---- */

static struct run_wait run_attempt(struct run *r, const struct plan_step *s,
                                   struct run_progress *progress)
{
    const char *text = run_describe(r, s);
    if (strcmp(text, progress->announced) != 0) {
        printf("==> %s\n", text);
        progress->announced = arena_strdup(r->arena, text);
    }
    const char *refusal = run_take(r, s);
    if (refusal) {
        return (struct run_wait){
            arena_printf(&r->round, "%s: %s", text, refusal),
            s->action >= PLAN_USERS ? SHORT_WAIT_MS : UINT64_MAX};
    }
    progress->since_ms = clock_rough_ms();
    progress->has_baseline = false;
    progress->has_launched |= s->action != PLAN_UPDATE;
    progress->explained = "";
    return (struct run_wait){NULL};
}

/* While only a backup is awaited, one member's report is enough. */
static void run_look_again(struct run *r, struct plan *p,
                           const struct run_progress *progress)
{
    if (p->count || !progress->has_baseline || !r->serving ||
        r->health.problem || !run_observe_health(r)) {
        run_observe(r);
        run_plan(r, p);
    }
}

void run_converge(struct run *r)
{
    struct plan *p = arena_alloc(r->arena, sizeof *p);
    struct run_progress progress = {clock_rough_ms(), .announced = "",
                                    .explained = ""};
    run_plan(r, p);
    run_print_plan(r, p);
    for (size_t count = 0;; run_look_again(r, p, &progress)) {
        const struct plan_step *next = plan_next(p);
        bool is_new = r->view.has_existed && !r->forbids_bootstrap;
        if (is_new) {
            run_render(r, "");
        }
        if (is_new || run_advance_restore(r)) {
            progress.has_baseline = false;
            continue;
        }
        struct run_wait w = next       ? run_attempt(r, next, &progress)
                            : p->count ? run_wait_for_plan(r, p, &progress)
                                       : run_wait_for_health(r, &progress);
        if (w.reason) {
            run_pause(r, w, &progress);
        } else if (!next) {
            break;
        } else if (++count > STEPS_PER_HOST_MAX * (r->view.count + 2)) {
            cli_exit(CLI_EXIT_ERROR, "the steps do not last; something else "
                                     "keeps changing the cluster");
        }
    }
    run_end_restore(r);
    printf("%sThe cluster is healthy (%s), and a backup is stored %s%s.\n",
           r->health.findings, r->health.summary,
           *r->spec.backup_to ? "in " : "only on the hosts' own disks",
           r->spec.backup_to);
}
