/*
 * cofrectl reconcile: carries out the plan of `cluster apply` on the pods of a
 * StatefulSet. Each round observes, plans, and takes at most one step, so the
 * process may be killed at any time.
 */
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/log.h"
#include "reconciler.h"

enum {
    IDLE_PAUSE_US = 2000000,
    BUSY_PAUSE_US = 500000,
    BUSY_MS = 20000,        /* after a step */
    SHRINK_WAIT_MS = 90000, /* for each step */
};

static const char reconcile_superseded[] =
    "the release has changed; its new reconciler takes over";

struct reconcile_outcome {
    const char *done;    /* NULL: no step was taken */
    const char *waiting; /* NULL: nothing remains to be done */
};

static const char *reconcile_describe(struct reconciler *r,
                                      const struct plan_step *step)
{
    static const char *const verbs[PLAN_ACTIONS] = {
        [PLAN_START] = "bring back",
        [PLAN_REPAIR] = "replace",
        [PLAN_RESTART] = "restart",
        [PLAN_LEAVE] = "remove the member",
        [PLAN_REMOVE] = "remove the stopped member",
        [PLAN_RETIRE] = "delete the pod",
        [PLAN_REVOKE] = "finish the removal of",
        [PLAN_AWAIT] = "wait for",
    };
    return arena_printf(&r->round, "%s %s", verbs[step->action],
                        r->pods[set_ordinal_of(step)].name);
}

static const char *reconcile_obstacle_text(enum plan_obstacle obstacle)
{
    switch (obstacle) {
    case PLAN_NOT_SERVING:
        return "it is not ready, or not a member yet";
    case PLAN_NO_QUORUM:
        return "the cluster has no quorum";
    case PLAN_NO_REPLACEMENT:
        return "some of the voters that remain are down";
    case PLAN_SPLIT:
        return "the pods serve separate clusters; run \"cofre-recover --join\" "
               "in those of the cluster to give up";
    default:
        return "the cluster is not ready for that";
    }
}

/* A removed node that is started again would join again, so its pod goes in the
 * same step. If the cluster cannot be asked, the pod's preStop hook leaves. */
static const char *reconcile_remove(struct reconciler *r, size_t ordinal)
{
    const struct set_state *s = &r->state;
    bool is_member = r->pods[ordinal].member_id != 0;
    const char *refusal =
        is_member ? reconciler_remove_member(r, ordinal) : NULL;
    if (refusal || ordinal + 1 != s->replicas) {
        return refusal;
    }
    /* Any other pod may yet join, so its hook must see the lower replicas. */
    if (is_member && r->pods[ordinal].is_scheduled) {
        refusal = reconciler_delete_pod(r, ordinal);
    }
    if (refusal) {
        return refusal;
    }
    bool is_shrinking = pflag_int(&r->x->flags, "shrink-to") != 0;
    return reconciler_scale(r, ordinal, is_shrinking ? ordinal : s->wanted);
}

static const char *reconcile_forget(struct reconciler *r, size_t ordinal)
{
    const char *error = pflag_bool(&r->x->flags, "delete-claims") &&
                                r->state.contact == SET_ANSWERED
                            ? reconciler_delete_claim(r, ordinal)
                            : NULL;
    return error ? error : reconciler_record(r, ordinal);
}

static const char *reconcile_take(struct reconciler *r,
                                  const struct plan_step *step)
{
    const struct set_state *s = &r->state;
    size_t ordinal = set_ordinal_of(step);
    const char *refusal;
    switch (step->action) {
    case PLAN_START:
        /* This cancels the scale-down that has cost the quorum. */
        return reconciler_scale(r, s->recorded, s->recorded);
    case PLAN_RESTART:
        refusal = s->contact == SET_ANSWERED ? reconciler_check_stop(r) : NULL;
        return refusal ? refusal : reconciler_replace_pod(r, ordinal);
    case PLAN_REPAIR:
        return reconciler_replace_pod(r, ordinal);
    case PLAN_LEAVE:
    case PLAN_REMOVE:
    case PLAN_RETIRE:
        return reconcile_remove(r, ordinal);
    case PLAN_REVOKE:
        return reconcile_forget(r, ordinal);
    default:
        abort(); /* set_make_view() gives no reason for another step */
    }
}

static struct reconcile_outcome reconcile_plan(struct reconciler *r)
{
    struct plan_view view;
    struct plan *plan = arena_alloc(&r->round, sizeof *plan);
    const char *error = reconciler_ask_cluster(r);
    if (error) {
        return (struct reconcile_outcome){.waiting = error};
    }
    set_make_view(&r->state, &view);
    plan_make(&view, plan);
    if (plan->count == 0) {
        return (struct reconcile_outcome){
            .waiting = plan->refusal ? reconcile_obstacle_text(plan->refusal)
                                     : "a pod has not stopped yet"};
    }
    const struct plan_step *next = plan_next(plan);
    const struct plan_step *step = next ? next : plan->steps;
    /* The new values may not work, which must show before a member leaves. */
    if (r->is_superseded && step->action != PLAN_START) {
        return (struct reconcile_outcome){.waiting = reconcile_superseded};
    }
    const char *text = reconcile_describe(r, step);
    const char *refusal = next ? reconcile_take(r, step)
                               : reconcile_obstacle_text(step->obstacle);
    if (refusal) {
        return (struct reconcile_outcome){
            .waiting = arena_printf(&r->round, "%s: %s", text, refusal)};
    }
    if (r->state.contact == SET_READINESS_ONLY) {
        log_warn("relying on the pods' readiness and preStop hooks",
                 LOG_STR("reason", r->unanswered));
    }
    return (struct reconcile_outcome){.done = text, .waiting = text};
}

static struct reconcile_outcome reconcile_act(struct reconciler *r)
{
    const struct set_state *s = &r->state;
    bool has_work = s->recorded > s->wanted, are_all_created = true;
    const char *unready = NULL;
    for (size_t i = 0; i < s->replicas; i++) {
        const struct set_pod *p = &s->pods[i];
        has_work |= s->may_restart && p->is_outdated;
        are_all_created &= p->exists && !p->is_terminating;
        unready = p->is_ready && !p->is_terminating ? unready : r->pods[i].name;
    }
    if (r->is_replacing && are_all_created) {
        const char *error = reconciler_hold_pods(r);
        return (struct reconcile_outcome){
            .waiting = error ? error : "a pod has just been replaced"};
    }
    if (r->is_superseded ? s->recorded > s->replicas : has_work) {
        return reconcile_plan(r);
    }
    r->unanswered_ms = 0;
    return (struct reconcile_outcome){
        .waiting = r->is_superseded ? reconcile_superseded
                   : unready
                       ? arena_printf(&r->round, "%s is not ready", unready)
                       : NULL};
}

static struct reconcile_outcome reconcile_round(struct reconciler *r)
{
    const char *error = reconciler_observe(r);
    /* Without replicas, all pods are stopped and remain members. */
    if (error || r->state.replicas == 0) {
        return (struct reconcile_outcome){.waiting = error};
    }
    return reconcile_act(r);
}

/* A round of the job that precedes a rollback to `count` pods. */
static struct reconcile_outcome reconcile_shrink_round(struct reconciler *r,
                                                       size_t count)
{
    struct set_state *s = &r->state;
    const char *error = reconciler_observe(r);
    if (r->is_missing) {
        return (struct reconcile_outcome){NULL};
    }
    if (error || s->replicas <= count) {
        return (struct reconcile_outcome){.waiting = error};
    }
    /* The running reconciler must not spread the values that a rollback is
     * about to undo to the pods that remain. */
    if (r->is_superseded) {
        error = reconciler_supersede(r);
        return (struct reconcile_outcome){
            .waiting = error ? error : "the reconciler has been paused"};
    }
    s->wanted = count;
    s->recorded = s->replicas; /* the claims are left to the reconciler */
    s->may_restart = r->is_replacing = false;
    return reconcile_act(r);
}

static void reconcile_end_round(struct reconciler *r)
{
    cofre_close(r->x->client);
    r->x->client = NULL;
    pflag_find(&r->x->flags, "password")->text = "";
    json_decref(r->set);
    arena_reset(&r->round);
    *r = (struct reconciler){.x = r->x,
                             .name = r->name,
                             .unanswered_ms = r->unanswered_ms,
                             .round = r->round};
}

/* Logs a change of the outcome. `last`: the previous one. */
static void reconcile_report(struct reconcile_outcome outcome, struct buf *last)
{
    const char *text = outcome.waiting ? outcome.waiting : "up to date";
    if (outcome.done) {
        log_info("took a step", LOG_STR("step", text));
    } else if (strcmp(text, buf_text(last)) != 0 && outcome.waiting) {
        log_info("waiting", LOG_STR("reason", text));
    } else if (strcmp(text, buf_text(last)) != 0) {
        log_info("all pods are up to date");
    }
    last->size = 0;
    buf_append_str(last, text);
    reconciler_set_ready(outcome.waiting == NULL);
}

/* Process 1 ignores signals that have no handler. */
static void reconcile_on_stop(int number)
{
    _exit(0);
}

static void reconcile_on_interruption(int number)
{
    _exit(CLI_EXIT_INTERRUPTED);
}

static void reconcile_run(struct cli *x, int argc, char **argv)
{
    if (argc != 1) {
        cli_refuse_usage(x, "reconcile requires the name of a StatefulSet");
    }
    struct reconciler r = {.x = x, .name = argv[0]};
    struct buf last = BUF_INIT(SIZE_MAX);
    size_t shrink_to = (size_t)pflag_int(&x->flags, "shrink-to");
    bool is_shrinking = shrink_to != 0;
    cli_begin(x, CLI_TEXT_ONLY);
    log_setup(LOG_LEVEL_INFO, LOG_JSON, STDERR_FILENO);
    signal(SIGTERM,
           is_shrinking ? reconcile_on_interruption : reconcile_on_stop);
    uint16_t port = (uint16_t)pflag_int(&x->flags, "ready-port");
    const char *error = port ? reconciler_serve_probe(port) : NULL;
    if (error) {
        cli_exit(CLI_EXIT_IO, "%s", error);
    }
    arena_init(&r.round);
    for (uint64_t step_ms = clock_rough_ms();; reconcile_end_round(&r)) {
        struct reconcile_outcome outcome =
            is_shrinking ? reconcile_shrink_round(&r, shrink_to)
                         : reconcile_round(&r);
        reconcile_report(outcome, &last);
        step_ms = outcome.done ? clock_rough_ms() : step_ms;
        uint64_t waited_ms = clock_rough_ms() - step_ms;
        if (is_shrinking && !outcome.waiting) {
            break;
        }
        if (is_shrinking && waited_ms > SHRINK_WAIT_MS) {
            cli_exit(CLI_EXIT_UNMET, "cannot remove pods now: %s",
                     outcome.waiting);
        }
        usleep(outcome.waiting && waited_ms < BUSY_MS ? BUSY_PAUSE_US
                                                      : IDLE_PAUSE_US);
    }
    reconcile_end_round(&r);
    arena_release(&r.round);
    buf_release(&last);
}

/* Only for the chart: help does not list commands without a group. */
const struct cli_command cli_reconcile = {
    .name = "reconcile",
    .arguments = "<statefulset>",
    .summary = "Restarts and removes the pods of a StatefulSet when it is safe",
    .group = "",
    .flags =
        (const struct pflag[]){
            KUBE_CREDENTIALS_FLAG,
            {"delete-claims", PFLAG_BOOL, "false",
             "delete the claim of a pod whose member has left"},
            {"domain", PFLAG_STRING, "", "DNS domain of the pods"},
            {"password-key", PFLAG_STRING, "",
             "key of the password in --password-secret"},
            {"password-secret", PFLAG_STRING, "",
             "Secret from which the password is read before each login"},
            {"ready-port", PFLAG_INT, "0",
             "HTTP port that responds with 200 while all pods are ready and up "
             "to date"},
            {"release", PFLAG_STRING, "",
             "restart and remove pods only while the "
             "annotation " RECONCILER_RELEASE " has this value"},
            {"shrink-to", PFLAG_INT, "0",
             "only remove pods until this many remain, and then exit"},
            {NULL}},
    .parent = &cli_root,
    .run = reconcile_run,
};
