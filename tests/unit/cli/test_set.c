/* The reconciler's next step for a StatefulSet, as a table of situations. */
#include "../test.h"

#include "cli/commands/kubernetes/set.h"

/* A pod is a word: its role (v, s, l or -), and then flags. Without flags, it
 * is ready, healthy and up to date. A bar follows the set's last replica.
 *
 *   o outdated   u running, but not ready   d down   a absent
 *   t terminating   n new   s running, but neither ready nor healthy
 *   c its node has crashed
 */
static struct set_pod pod_of(const char *word)
{
    static const char roles[] = "-lsv";
    const char *flags = word + 1;
    return (struct set_pod){
        .role = (enum plan_role)(strchr(roles, word[0]) - roles),
        .exists = !strchr(flags, 'a'),
        .runs = !strpbrk(flags, "ad"),
        .is_ready = !strpbrk(flags, "adus"),
        .is_healthy = !strpbrk(flags, "ads"),
        .is_terminating = strchr(flags, 't'),
        .is_outdated = strchr(flags, 'o'),
        .has_crashed = strchr(flags, 'c'),
        .is_new = strchr(flags, 'n'),
    };
}

struct row {
    const char *pods;
    size_t wanted;
    const char *options;
    const char *step; /* "": none can be taken */
};

static struct set_state state_of(const struct row *row)
{
    char copy[256], *rest = copy;
    struct set_state s = {
        .wanted = row->wanted,
        .may_restart = !strstr(row->options, "manual"),
        .has_claims = !strstr(row->options, "emptyDir"),
        .contact = strstr(row->options, "no-quorum") ? SET_NO_QUORUM
                   : strstr(row->options, "blind")   ? SET_READINESS_ONLY
                                                     : SET_ANSWERED,
        .is_split = strstr(row->options, "split"),
        .has_witness = strstr(row->options, "witness"),
        .other_voters = strstr(row->options, "main-site") ? 3 : 0,
    };
    snprintf(copy, sizeof copy, "%s", row->pods);
    for (const char *word; (word = strsep(&rest, " "));) {
        if (*word == '|') {
            s.replicas = s.recorded;
        } else {
            s.pods[s.recorded++] = pod_of(word);
        }
    }
    return s;
}

static const struct row rows[] = {
    /* Restarts */
    {"v v v |", 3, "", ""},
    {"vo vo vo |", 3, "", "restart 2"},
    {"vo vo vo |", 3, "manual", ""},
    {"vo vo vot |", 3, "", ""},
    {"vo vo vd |", 3, "", ""},
    {"vo vo v |", 3, "", "restart 1"},
    {"vod vo vo |", 3, "", "replace 0"},
    {"vd vo vo |", 3, "", ""},
    {"vo |", 1, "", "replace 0"},
    {"vo vo |", 2, "witness", "restart 1"},
    {"so so |", 2, "main-site", "replace 1"},
    {"so su |", 2, "main-site", ""},
    /* A corrected value repairs a cluster without a quorum. */
    {"-od -od -od |", 3, "no-quorum", "replace 2"},
    {"-od -od -u |", 3, "no-quorum", "replace 1"},
    {"-ou -u -u |", 3, "no-quorum", "replace 0"},
    {"-ou -u -u |", 3, "no-quorum emptyDir", ""},
    {"-odc -odc -d |", 3, "no-quorum", "replace 1"},
    /* A template that does not start spreads no further. */
    {"-ou -od -d |", 3, "no-quorum", ""},
    {"-ou -ou -uc |", 3, "no-quorum", ""},
    {"-ou -ou -out |", 3, "no-quorum", ""},
    /* New pods join before anything restarts. */
    {"vo loun -oun |", 3, "", ""},
    {"vo vosn -oun |", 3, "", ""},
    {"vo vodn -oun |", 3, "", ""},
    {"vo vo vo -oun -oun |", 5, "", "replace 4"},
    {"vo vos vo |", 3, "", "replace 1"},
    {"vo vo -od |", 3, "", "replace 2"},
    {"vo vo -d |", 3, "", ""},
    /* The member goes first, then the pod, and then its claim. */
    {"v v v |", 1, "", "leave 2"},
    {"v v -d |", 1, "", "retire 2"},
    {"v v | -dt", 1, "", "leave 1"},
    {"v | -a -dt", 1, "", ""},
    {"v | -a -a", 1, "", "forget 2"},
    {"v | -a -a", 1, "split", ""},
    {"vd v v |", 1, "", ""},
    {"v v v vd v |", 3, "", "remove 3"},
    {"v v v -d v |", 3, "", "leave 4"},
    {"s s |", 1, "main-site", "leave 1"},
    /* A new template is tried while there is a spare voter. */
    {"vo vo vo |", 1, "", "restart 2"},
    {"vo v v |", 1, "", "restart 0"},
    {"vo vo vd |", 1, "", ""},
    {"vo vo vod |", 1, "", "replace 2"},
    {"v -d -d |", 1, "", "retire 2"},
    {"vo -d -d |", 1, "", "replace 0"},
    {"vo vo vo vo vd |", 3, "", "remove 4"},
    /* Kubernetes has been told to delete members. */
    {"vo | vt vt", 1, "", "leave 2"},
    {"vo | -a -dt", 1, "", ""},
    {"vo | -a -a", 1, "", "forget 2"},
    {"vo vo vo | -dt", 3, "", "restart 2"},
    {"vod | vt vt", 1, "", "replace 0"},
    {"v v v | va", 3, "", "remove 3"},
    {"-d | -ut -ut", 1, "no-quorum", ""},
    {"-u | -a -a", 1, "no-quorum", "start 2"},
    /* No node can be asked. */
    {"-o -o -o |", 3, "blind", "restart 2"},
    {"-d -o -o |", 3, "blind", ""},
    {"- - - |", 1, "blind", "leave 2"},
    {"-d - - |", 1, "blind", ""},
};

static const char *const actions[PLAN_ACTIONS] = {
    [PLAN_START] = "start",     [PLAN_REPAIR] = "replace",
    [PLAN_RESTART] = "restart", [PLAN_LEAVE] = "leave",
    [PLAN_REMOVE] = "remove",   [PLAN_RETIRE] = "retire",
    [PLAN_REVOKE] = "forget",   [PLAN_AWAIT] = "await"};

static const struct plan *plan_of(const struct set_state *s)
{
    static struct plan plan;
    struct plan_view view;
    set_make_view(s, &view);
    plan_make(&view, &plan);
    return &plan;
}

static void each_situation_has_its_step(void **state)
{
    for (const struct row *r = rows; r < rows + sizeof rows / sizeof *r; r++) {
        const struct set_state s = state_of(r);
        const struct plan_step *next = plan_next(plan_of(&s));
        char step[32] = "";
        if (next) {
            snprintf(step, sizeof step, "%s %zu", actions[next->action],
                     set_ordinal_of(next));
        }
        if (strcmp(step, r->step) != 0) {
            fail_msg("%s, %zu wanted, %s: \"%s\" instead of \"%s\"", r->pods,
                     r->wanted, r->options, step, r->step);
        }
    }
}

/* A running voter stops without a verdict only if the others are a quorum, or
 * if the cluster is complete and still has no spare voter. */
static void check_unasked_stop(const struct set_state *s,
                               const struct set_pod *stopped)
{
    uint32_t voters = (uint32_t)s->other_voters, others = voters;
    bool is_complete = true;
    for (const struct set_pod *p = s->pods; p < s->pods + s->recorded; p++) {
        voters += p->role == ROLE_VOTER;
        others += p->role == ROLE_VOTER && p->is_healthy && p != stopped;
        is_complete &= p->role != ROLE_VOTER || p->is_ready;
    }
    assert_true(others >= members_quorum(voters) ||
                (is_complete && voters < 3));
}

static void check_plan(const struct set_state *s)
{
    const struct plan *plan = plan_of(s);
    for (size_t i = 0; i < plan->count; i++) {
        assert_non_null(actions[plan->steps[i].action]);
        assert_true(set_ordinal_of(&plan->steps[i]) < s->recorded);
    }
    const struct plan_step *next = plan_next(plan);
    if (next == NULL) {
        return;
    }
    size_t ordinal = set_ordinal_of(next);
    const struct set_pod *p = &s->pods[ordinal];
    if (next->action == PLAN_REPAIR && s->contact == SET_ANSWERED &&
        p->role == ROLE_VOTER && p->runs) {
        check_unasked_stop(s, p);
    }
    if (next->action == PLAN_REPAIR || next->action == PLAN_RESTART) {
        assert_true(p->is_outdated && ordinal < s->replicas);
    } else if (next->action == PLAN_START) {
        assert_true(s->contact == SET_NO_QUORUM && ordinal >= s->replicas);
    } else {
        assert_true(s->contact != SET_NO_QUORUM && ordinal >= s->wanted);
    }
    if (next->action == PLAN_RETIRE || next->action == PLAN_REVOKE) {
        assert_true(p->role == ROLE_NONE || s->contact != SET_ANSWERED);
    }
    if (next->action == PLAN_REVOKE) {
        assert_true(!p->exists && ordinal >= s->replicas &&
                    ordinal + 1 == s->recorded);
    }
}

static void no_state_of_three_pods_deletes_a_member(void **state)
{
    static const char *const words[] = {"v",  "vo",  "vot", "vou",  "vod",
                                        "va", "lu",  "so",  "-",    "-od",
                                        "-a", "-dt", "-u",  "-oun", "vos"};
    static const char *const options[] = {"", "no-quorum", "blind",
                                          "main-site"};
    const size_t n = sizeof words / sizeof *words;
    for (size_t i = 0; i < n * n * n * 4; i++) {
        char pods[32];
        snprintf(pods, sizeof pods, "%s %s %s", words[i % n], words[i / n % n],
                 words[i / n / n % n]);
        struct set_state s =
            state_of(&(struct row){pods, .options = options[i / n / n / n]});
        for (s.replicas = 1; s.replicas <= 3; s.replicas++) {
            for (s.wanted = 1; s.wanted <= s.replicas; s.wanted++) {
                check_plan(&s);
            }
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_situation_has_its_step),
        cmocka_unit_test(no_state_of_three_pods_deletes_a_member),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
