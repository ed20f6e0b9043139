/* The planner of `cluster apply`, as a table of situations. */
#include "../test.h"

#include "cli/commands/apply/plan.h"

/* A host is a word: the wanted role (V, S, or X for none), the present one (v,
 * s, l or -), and then flags. Without flags, it is installed, has data, runs
 * and serves.
 *
 *   u unreachable   e empty   w without data, but running   t stopped
 *   n not serving   d down    l has left    F foreign
 *   f needs files   o outdated   c needs a certificate
 *   h has an old list of hosts
 */
static struct plan_host host_of(const char *word)
{
    static const char roles[] = "-lsv";
    struct plan_host h = {.wanted = word[0] == 'V'   ? ROLE_VOTER
                                    : word[0] == 'S' ? ROLE_STANDBY
                                                     : ROLE_NONE,
                          .role =
                              (enum plan_role)(strchr(roles, word[1]) - roles)};
    const char *flags = word + 2;
    h.is_reachable = !strpbrk(flags, "u");
    h.is_installed = !strpbrk(flags, "ue");
    h.has_data = !strpbrk(flags, "uew");
    h.runs = !strpbrk(flags, "uetl");
    h.serves = !strpbrk(flags, "uewtln");
    h.is_down = strchr(flags, 'd');
    h.has_left = strchr(flags, 'l');
    h.is_foreign = strchr(flags, 'F');
    h.needs_files = strpbrk(flags, "fc");
    h.needs_certificate = strchr(flags, 'c');
    h.is_outdated = strchr(flags, 'o');
    h.has_old_list = strchr(flags, 'h');
    return h;
}

static void view_of(const char *hosts, const char *options, struct plan_view *v)
{
    char copy[256], *rest = copy;
    snprintf(copy, sizeof copy, "%s", hosts);
    *v = (struct plan_view){.has_existed = strstr(options, "existed"),
                            .restores = strstr(options, "restore"),
                            .recovers = strstr(options, "recover"),
                            .allows_downtime = strstr(options, "downtime"),
                            .has_no_spare = strstr(options, "no-spare"),
                            .is_split = strstr(options, "split"),
                            .users_differ = strstr(options, "users")};
    for (const char *word; (word = strsep(&rest, " "));) {
        v->hosts[v->count] = host_of(word);
        v->has_quorum |= v->hosts[v->count++].serves;
    }
}

static void describe(const struct plan *p, struct buf *out)
{
    static const char *const actions[PLAN_ACTIONS] = {
        "update",  "start",   "create", "join",  "repair",
        "restart", "promote", "demote", "leave", "remove",
        "retire",  "revoke",  "await",  "users", "recover"};
    static const char *const obstacles[PLAN_OBSTACLES] = {"",
                                                          "*",
                                                          "*",
                                                          "(no quorum)",
                                                          "(still up)",
                                                          "(minority)",
                                                          "(no voter listed)",
                                                          "(no replacement)",
                                                          "(no spare)",
                                                          "foreign",
                                                          "split",
                                                          "unseen",
                                                          "data lost"};
    buf_append_str(out, obstacles[p->refusal]);
    for (const struct plan_step *s = p->steps; s < p->steps + p->count; s++) {
        buf_printf(out, "%s%s", out->size ? " " : "", actions[s->action]);
        if (s->action < PLAN_USERS) {
            buf_printf(out, "%zu", s->host + 1);
        }
        buf_append_str(out, obstacles[s->obstacle]);
    }
}

/* A star marks a step that waits for another one. */
static const char *const rows[][3] = {
    /* A new cluster */
    {"V-e V-e V-e S-e", "", "create1 create2* create3* join4*"},
    {"V-w V-e V-e", "", "create2 create3* await1*"},
    {"V-wh V-wh V-e X-u", "", "revoke4 create1* create2* create3*"},
    {"V-e V-e V-u", "", "unseen"},
    {"V-e V-e V-e S-u", "restore", "unseen"},
    {"V-e V-w V-e", "existed", "data lost"},
    {"V-e V-e V-e", "existed restore", "create1 create2* create3*"},
    {"V-e V-eF V-e", "", "foreign"},
    /* Nothing to do, or not here */
    {"Vv Vv Vv Ss", "", ""},
    {"Vvh Vvh Vvud", "", ""},
    {"Vv Vv Vv", "users", "users"},
    {"Vvf Vv Vv", "split", "split"},
    {"Vvn Vvc Vvc", "", "update2* update3* await1*"},
    {"Vvn Vvf Vvf", "", "update2 update3 await1*"},
    {"Vvnc Vvc Vvc", "", "update1 update2 update3 await1*"},
    /* Repairs */
    {"Vv Vv Vved V-e", "", "join3 join4*"},
    {"V-e Vv Vv Vved", "", "join4 join1*"},
    {"Vv Vv Vvtd", "", "start3"},
    {"V-t V-t V-t", "", "start1 start2 start3"},
    {"V-n V-e V-e", "", "await1* join2(no quorum) join3(no quorum)"},
    {"V-n V-t V-e", "recover", "start2 recover* await1* join3(no quorum)"},
    {"V-n V-u V-e", "recover", "recover await1* join3(no quorum)"},
    {"Vv Vv Vv V-l", "", "retire4"},
    /* Restarts */
    {"Vvo Vvo Vvo Sso", "", "restart1 restart2* restart3* repair4*"},
    {"Vvn Vvo Vvo", "", "await1* restart2* restart3*"},
    {"Vvo Vvo Vvond", "", "repair3 restart1* restart2*"},
    {"Vvo Vvo Vvon", "", "restart3 restart1* restart2*"},
    {"Vvof Vvof Vvud", "", "update1 update2 restart1* restart2*"},
    {"Vvo Vvu Vvu", "", "restart1(minority)"},
    {"V-on V-on V-u", "", "restart1(no quorum) restart2(no quorum)"},
    {"Vvo", "no-spare", "restart1(no spare)"},
    {"Vvo", "no-spare downtime", "repair1"},
    {"V-on", "downtime", "repair1"},
    /* Other hosts */
    {"Vv Vv Vv V-w V-e", "", "await4* join5*"},
    {"Vv Vv Vv Vl V-e", "", "await4* join5*"},
    {"Vv Vv V-e Xv", "", "join3 leave4*"},
    {"Vv Vv V-u Xv", "", "leave4(no replacement)"},
    {"Vv Vvud Vv Xv", "", "leave4(no replacement)"},
    {"Vv Vv V-e Xvud", "", "remove4 join3*"},
    {"Vv Vv Vv Xvu", "", "leave4(still up)"},
    {"Vv Vv Vv Xv X-l", "", "retire5 leave4*"},
    {"Vv Vv Vv X-u", "", "revoke4"},
    {"V-n V-u X-u", "", "await1* revoke3(no quorum)"},
    {"V-e V-e Xv Xv", "", "join1 join2* leave3* leave4*"},
    /* Sites */
    {"Vs Vs Sv Sv", "", "promote1 promote2 demote3* demote4*"},
    {"Vv Vv Ss Sv", "", "demote4"},
    {"V-e Sv Sv Sv", "", "join1(no voter listed) demote2* demote3* demote4*"},
    {"Vv Vv Vv S-nh", "", "repair4"},
};

static void each_situation_has_its_plan(void **state)
{
    static struct plan_view view;
    static struct plan plan;
    int failed = 0;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct buf text = BUF_INIT(SIZE_MAX);
        view_of(rows[i][0], rows[i][1], &view);
        plan_make(&view, &plan);
        describe(&plan, &text);
        if (strcmp(buf_text(&text), rows[i][2]) != 0) {
            printf("%s [%s]: \"%s\"\n", rows[i][0], rows[i][1],
                   buf_text(&text));
            failed++;
        }
        buf_release(&text);
    }
    assert_int_equal(failed, 0);
}

static void check_rules(const struct plan_view *v, const struct plan_step *s)
{
    const struct plan_host *h = &v->hosts[s->host];
    for (size_t i = 0; i < v->count; i++) {
        const struct plan_host *other = &v->hosts[i];
        assert_false(other->is_foreign);
        if (s->action == PLAN_CREATE) {
            assert_false(other->has_data && !other->has_left);
            assert_true(other->is_reachable);
        }
    }
    if (s->action == PLAN_REPAIR && !v->allows_downtime) {
        assert_true(v->has_quorum && (h->role != ROLE_VOTER || h->is_down));
    }
    if (s->action == PLAN_RETIRE || s->action == PLAN_REVOKE) {
        assert_true(h->role == ROLE_NONE || !v->has_quorum);
        assert_true(v->has_quorum || !h->has_data || h->has_left);
    }
    if (s->action == PLAN_JOIN || s->action == PLAN_REMOVE ||
        s->action == PLAN_LEAVE) {
        assert_true(v->has_quorum);
    }
}

static void no_situation_breaks_the_rules(void **state)
{
    static const char *const flags[] = {"",  "",   "u", "ud", "e",   "ed",
                                        "w", "wh", "t", "td", "n",   "nh",
                                        "l", "f",  "o", "on", "ond", "eF"};
    static const char *const options[] = {"", "existed", "existed restore",
                                          "recover", "downtime"};
    static struct plan_view view;
    static struct plan plan;
    unsigned seed = (unsigned)test_env_number("SEED", 1);
    for (int run = 0; run < 200000; run++) {
        char hosts[64] = "";
        for (int i = rand_r(&seed) % 5, at = 0; i >= 0; i--) {
            at += sprintf(hosts + at, "%s%c", at ? " " : "",
                          "VVSX"[rand_r(&seed) % 4]);
            at += sprintf(hosts + at, "%c", "-lsvv"[rand_r(&seed) % 5]);
            at += sprintf(
                hosts + at, "%s",
                flags[(size_t)rand_r(&seed) % (sizeof flags / sizeof *flags)]);
        }
        view_of(hosts, options[rand_r(&seed) % 5], &view);
        plan_make(&view, &plan);
        if (plan_next(&plan)) {
            check_rules(&view, plan_next(&plan));
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_situation_has_its_plan),
        cmocka_unit_test(no_situation_breaks_the_rules),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
