/* Turns the hosts' responses into the planner's view. */
#include <jansson.h>
#include <stdlib.h>

#include "base/address.h"
#include "base/text.h"
#include "run.h"

enum { LOCK_WAIT_S = 45, OBSERVE_S = 60, MEMBER_COLUMNS = 6 };

const char *run_output(struct run *r, struct run_host *h)
{
    return run_printable(r, remote_text(&h->remote));
}

const char *run_printable(struct run *r, const char *text)
{
    struct buf escaped = BUF_INIT(SIZE_MAX);
    cli_put_escaped(&escaped, slice_str(text));
    text = arena_strdup(&r->round, buf_text(&escaped));
    buf_release(&escaped);
    return text;
}

/* ---- sessions ---- */

void run_open(struct run *r, struct run_host *h)
{
    remote_open(&h->remote, r->spec.ssh_user, h->name);
    remote_run(&h->remote, "kind %s",
               r->spec.is_compose ? "compose" : "systemd");
}

static int run_compare_hosts(const void *a, const void *b)
{
    return strcasecmp((*(struct run_host *const *)a)->name,
                      (*(struct run_host *const *)b)->name);
}

/* All operators lock in the same order, so one of them gets all locks. The wait
 * lets the last step of an interrupted run end. */
void run_connect(struct run *r)
{
    struct run_host *sorted[MEMBERS_MAX];
    const char *token = cli_random_password(r->arena);
    for (size_t i = 0; i < r->view.count; i++) {
        sorted[i] = &r->hosts[i];
    }
    qsort(sorted, r->view.count, sizeof *sorted, run_compare_hosts);
    for (size_t i = 0; i < r->view.count; i++) {
        struct run_host *h = sorted[i];
        run_open(r, h);
        if (r->copy || remote_run(&h->remote, "lock 0 %s", token) <= 0) {
            continue;
        }
        printf("Waiting for another command to finish on %s\n", h->name);
        if (remote_run(&h->remote, "lock %d %s", LOCK_WAIT_S, token) > 0) {
            cli_exit(CLI_EXIT_ERROR,
                     "another command is changing %s; try again when it has "
                     "finished%s%s",
                     h->name, h->remote.output.size ? ": " : "",
                     run_output(r, h));
        }
    }
}

/* ---- one host ---- */

/* The last value of NAME in lines of NAME=VALUE, without its quotes. */
static const char *run_find_value(struct run *r, const char *text,
                                  const char *name)
{
    const char *value = "";
    size_t size = strlen(name);
    for (const char *at = text; *at; at += *at == '\n') {
        const char *end = at + strcspn(at, "\n");
        if (strncmp(at, name, size) == 0 && at[size] == '=') {
            const char *from = at + size + 1;
            bool is_quoted =
                end - from > 1 && strchr("'\"", *from) && end[-1] == *from;
            value = arena_printf(&r->round, "%.*s",
                                 (int)(end - from) - 2 * is_quoted,
                                 from + is_quoted);
        }
        at = end;
    }
    return value;
}

const char *run_value(struct run *r, const struct run_host *h, const char *name)
{
    return run_find_value(r, h->report, name);
}

/* The operator's directory, whose files are read into the round's arena. */
static struct init run_round_directory(struct run *r)
{
    struct init dir = r->dir;
    dir.arena = &r->round;
    return dir;
}

static const char *run_setting(struct run *r, const struct run_host *h,
                               const char *name)
{
    const struct init dir = run_round_directory(r);
    struct slice text = init_read(&dir, h->name, "cofre.env");
    return run_find_value(
        r, arena_printf(&r->round, "%.*s", (int)text.size, text.data), name);
}

/* `files` are in the order of the agent's sum with this name. */
static bool run_has_files(struct run *r, const struct run_host *h,
                          const char *sum, const char *const *files)
{
    const struct init dir = run_round_directory(r);
    struct buf all = BUF_INIT(SIZE_MAX);
    for (; *files; files++) {
        buf_append_slice(&all, init_read(&dir, h->name, *files));
    }
    bool has = strcmp(run_value(r, h, sum),
                      init_digest(&r->round, buf_slice(&all))) == 0;
    buf_release(&all);
    return has;
}

/* A host gets no key and no secret before it is known to be ours. */
static void run_ask(struct run *r, struct run_host *h)
{
    static const char *const files[] = {"id", "trust.log", "manage"};
    static const char *const names[] = {
        "HostIP", "ETCD_DATA_DIR", "BACKUP_VOLUME", "ETCD_LISTEN_CLIENT_URLS",
        "COFRE_IMAGE"};
    const struct init dir = run_round_directory(r);
    const char *settings = "";
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        remote_put(&h->remote, files[i], init_read(&dir, h->name, files[i]));
    }
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        settings = arena_printf(&r->round, "%s%s=%s\n", settings, names[i],
                                run_setting(r, h, names[i]));
    }
    remote_put(&h->remote, "cofre.env", slice_str(settings));
    remote_send(&h->remote, "observe");
}

static bool run_has_started_with(struct run *r, const struct run_host *h,
                                 const char *name)
{
    return strcmp(run_value(r, h, name), run_setting(r, h, name)) == 0;
}

static void run_compare_host(struct run *r, struct run_host *h,
                             struct plan_host *p)
{
    static const char *const trust[] = {"trusted.pem", "node.pem", NULL};
    static const char *const settings[] = {"cofre.env", "compose.yml", NULL};
    h->lacks_program = r->spec.is_compose ? !*run_value(r, h, "has_image")
                                          : strcmp(run_value(r, h, "version"),
                                                   r->spec.version) != 0;
    p->needs_certificate = !run_has_files(r, h, "trust", trust);
    p->is_outdated =
        p->runs && ((h->lacks_program && !r->spec.is_compose) ||
                    *run_value(r, h, "is_replaced") ||
                    !run_has_started_with(r, h, "COFRE_SETTINGS_ID"));
    p->has_old_list =
        p->runs &&
        (!run_has_started_with(r, h, "COFRE_HOSTS") ||
         !run_has_started_with(r, h, "COFRE_STANDBY_OF") ||
         (!p->has_data && !run_has_started_with(r, h, "COFRE_CLUSTER_EXISTS") &&
          !r->forbids_bootstrap));
    bool lacks_job =
        !*run_value(r, h, "has_job") && !h->has_job_started &&
        (p->wanted == ROLE_VOTER || (p->wanted && !*r->spec.backup_to));
    p->needs_files =
        !run_has_files(r, h, "files", run_installed_files) ||
        (!p->is_outdated &&
         (lacks_job || !run_has_files(r, h, "settings", settings)));
}

static void run_read_report(struct run *r, struct run_host *h)
{
    struct plan_host *p = &r->view.hosts[h - r->hosts];
    *p = (struct plan_host){.wanted = p->wanted, .is_revoked = p->is_revoked};
    h->report = h->member_id = "";
    if (p->is_revoked || remote_receive(&h->remote, OBSERVE_S) == REMOTE_LOST) {
        return;
    }
    h->report = run_output(r, h);
    p->is_installed = *run_value(r, h, "is_installed");
    /* A machine that the file no longer lists may have another use by now. */
    p->is_reachable = p->wanted || p->is_installed;
    if (!p->is_reachable) {
        h->report = "";
        return;
    }
    p->is_foreign = *run_value(r, h, "refusal");
    p->has_data = *run_value(r, h, "has_data");
    p->has_left = *run_value(r, h, "has_left");
    p->runs = *run_value(r, h, "runs") && p->is_installed;
    p->serves = *run_value(r, h, "member");
    run_compare_host(r, h, p);
}

bool run_observe_node(struct run *r, struct run_host *h)
{
    run_ask(r, h);
    run_read_report(r, h);
    return r->view.hosts[h - r->hosts].runs;
}

/* ---- the members ---- */

static bool run_is_url_of(struct run *r, const char *url, const char *host)
{
    char *copy = arena_strdup(&r->round, address_after_scheme(url));
    char *port = strrchr(copy, ':');
    if (port) {
        *port = '\0';
    }
    copy += *copy == '[';
    copy[strcspn(copy, "]")] = '\0';
    return address_host_equal(copy, host);
}

/* A line of `member list`: ID, status, name, peer URLs, client URLs, learner.
 */
static void run_read_member(struct run *r, char *line)
{
    const char *columns[MEMBER_COLUMNS];
    for (size_t i = 0; i < MEMBER_COLUMNS; i++) {
        char *end = strstr(line, ", ");
        columns[i] = line;
        line = end ? end + 2 : line + strlen(line);
        if (end) {
            *end = '\0';
        }
    }
    for (size_t i = 0; i < r->view.count; i++) {
        if (run_is_url_of(r, columns[3], r->hosts[i].name)) {
            r->hosts[i].member_id = columns[0];
            r->view.hosts[i].role =
                strcmp(columns[1], "standby") == 0 ? ROLE_STANDBY
                : strcmp(columns[5], "true") == 0  ? ROLE_LEARNER
                                                   : ROLE_VOTER;
            return;
        }
    }
    r->health.problem = arena_printf(
        &r->round,
        "the member at %s is not in %s; list its host there, or remove it with "
        "\"member remove %s\"",
        columns[3], r->file, columns[0]);
}

static bool run_lists(struct run *r, const struct run_host *a,
                      const struct run_host *b)
{
    unsigned long long id = strtoull(run_value(r, b, "MemberID"), NULL, 10);
    return !id ||
           strstr(a->report, arena_printf(&r->round, "member=%llx, ", id));
}

static bool run_are_apart(struct run *r, const struct run_host *a,
                          const struct run_host *b)
{
    const char *first = run_value(r, a, "ClusterID"),
               *second = run_value(r, b, "ClusterID");
    return (*first && *second && strcmp(first, second) != 0) ||
           (!run_lists(r, a, b) && !run_lists(r, b, a));
}

static void run_read_members(struct run *r)
{
    struct plan_view *v = &r->view;
    r->serving = NULL;
    v->is_split = false;
    for (size_t i = 0; i < v->count; i++) {
        if (v->hosts[i].serves && r->serving) {
            v->is_split |= run_are_apart(r, r->serving, &r->hosts[i]);
        } else if (v->hosts[i].serves) {
            r->serving = &r->hosts[i];
        }
    }
    v->has_quorum = r->serving != NULL;
    char *rest = arena_strdup(&r->round, r->serving ? r->serving->report : "");
    for (char *line; (line = strsep(&rest, "\n"));) {
        if (strncmp(line, "member=", strlen("member=")) == 0) {
            run_read_member(r, line + strlen("member="));
        }
    }
    /* A standby rejects changes. */
    for (size_t i = v->count; i-- > 0;) {
        if (v->hosts[i].serves && v->hosts[i].role == ROLE_VOTER) {
            r->serving = &r->hosts[i];
        }
    }
}

/* ---- findings, backups and users ---- */

static const char *run_json_text(struct run *r, const json_t *object,
                                 const char *key)
{
    const char *text = json_string_value(json_object_get(object, key));
    return run_printable(r, text ? text : "");
}

static void run_read_finding(struct run *r, const json_t *f)
{
    struct run_health *health = &r->health;
    const char *name = run_json_text(r, f, "name"),
               *cause = run_json_text(r, f, "cause"),
               *severity = run_json_text(r, f, "severity");
    bool is_down = strcmp(name, "member_down") == 0 ||
                   strcmp(name, "member_unlisted") == 0;
    if (strcmp(severity, "info") != 0) {
        health->findings = arena_printf(
            &r->round, "%s%s %s: %s\n  remedy: %s\n", health->findings,
            severity, name, cause, run_json_text(r, f, "remedy"));
    }
    if (!health->problem && (strcmp(severity, "critical") == 0 || is_down ||
                             strcmp(name, "member_unready") == 0)) {
        health->problem = cause;
    }
    if (strcmp(name, "backup_failed") == 0) {
        health->backup_error = cause;
    }
    for (size_t i = 0; is_down && i < r->view.count; i++) {
        r->view.hosts[i].is_down |=
            strcmp(r->hosts[i].member_id, run_json_text(r, f, "member_id")) ==
            0;
    }
}

static void run_read_health(struct run *r, struct run_host *h)
{
    struct run_health *health = &r->health;
    remote_run(&h->remote,
               "ctl endpoint health --cluster -w json --command-timeout=2s");
    const char *text = strstr(remote_text(&h->remote), "[{\"endpoint\"");
    json_t *all = text ? json_loads(text, JSON_DISABLE_EOF_CHECK, NULL) : NULL;
    const json_t *first = json_array_get(all, 0);
    const json_t *findings = json_object_get(first, "findings"),
                 *age = json_object_get(first, "last_backup_age_s"),
                 *jobs = json_object_get(first, "backup_jobs");
    for (size_t i = 0; i < json_array_size(findings); i++) {
        run_read_finding(r, json_array_get(findings, i));
    }
    size_t voter_count = 0;
    for (size_t i = 0; i < r->view.count; i++) {
        voter_count += r->view.hosts[i].role == ROLE_VOTER;
    }
    if (findings) {
        health->summary = run_json_text(r, first, "summary");
        r->view.has_no_spare =
            json_integer_value(json_object_get(first, "tolerated_failures")) ==
                0 &&
            !health->problem && voter_count < 3;
    }
    health->backup_age_s = age ? json_integer_value(age) : -1;
    health->job_worked_ms =
        json_integer_value(json_object_get(jobs, "worked_ms"));
    health->job_failed_ms =
        json_integer_value(json_object_get(jobs, "failed_ms"));
    json_decref(all);
}

/* After an error, the step shows its cause. */
static void run_read_users_state(struct run *r, struct run_host *h)
{
    const struct init dir = run_round_directory(r);
    remote_put(&h->remote, "users.yaml",
               init_read(&dir, h->name, "users.yaml"));
    int status = remote_run(&h->remote, "users --dry-run");
    const char *changes = run_output(r, h);
    bool differs =
        status != 0 || strncmp(changes, "would ", strlen("would ")) == 0;
    r->view.users_differ = differs || r->dropped_users.count;
    r->health.user_changes =
        status == 0 && differs ? arena_printf(&r->round, "%s\n", changes) : "";
    for (size_t i = 0; i < r->dropped_users.count; i++) {
        r->health.user_changes = arena_printf(
            &r->round, "%swould delete user %s\n", r->health.user_changes,
            run_printable(r, r->dropped_users.list[i]));
    }
}

bool run_observe_health(struct run *r)
{
    r->health = (struct run_health){.findings = "", .user_changes = ""};
    run_read_health(r, r->serving);
    return r->health.summary && !r->health.problem;
}

void run_observe(struct run *r)
{
    struct plan_view *v = &r->view;
    struct run_host *asked = NULL;
    arena_reset(&r->round);
    const struct init dir = run_round_directory(r);
    r->health = (struct run_health){
        .findings = "", .user_changes = "", .backup_age_s = -1};
    v->has_no_spare = v->users_differ = false;
    for (size_t i = 0; i < v->count; i++) {
        if (!v->hosts[i].is_revoked) {
            run_ask(r, &r->hosts[i]);
        }
    }
    v->has_existed = init_has(&dir, INIT_OPERATOR, RUN_EXISTED);
    for (size_t i = 0; i < v->count; i++) {
        const struct plan_host *p = &v->hosts[i];
        run_read_report(r, &r->hosts[i]);
        if (p->has_data && p->is_installed && !v->has_existed) {
            init_printf(&dir, INIT_OPERATOR, RUN_EXISTED, "%s", "");
            v->has_existed = true;
        }
        asked = !asked && p->has_data && p->runs ? &r->hosts[i] : asked;
    }
    run_read_members(r);
    if (r->serving || asked) {
        run_read_health(r, r->serving ? r->serving : asked);
    }
    if (r->serving) {
        run_read_users_state(r, r->serving);
    }
}
