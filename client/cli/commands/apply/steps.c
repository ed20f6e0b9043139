/* Carries out the steps of a plan. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/file.h"
#include "base/text.h"
#include "run.h"

enum {
    PROGRAM_BYTES_MAX = 1 << 30,
    START_MS = 30000, /* until the node's process appears */
    POLL_US = 200000,
    LAUNCHES_MAX = 3,
    UPDATES_MAX = MEMBERS_MAX + 3, /* each revocation needs one */
    LOG_LINES = 8,
};

const char *const run_installed_files[] = {
    "id",       "trust.log",  "trusted.pem", CLI_CERT_CRL, "node.key",
    "node.pem", "users.yaml", "backup.pub",  "manage",     NULL};

const char *run_describe(struct run *r, const struct plan_step *s)
{
    static const char *const texts[PLAN_ACTIONS] = {
        [PLAN_UPDATE] = "update its files",
        [PLAN_START] = "start its node",
        [PLAN_CREATE] = "start a node of the new cluster",
        [PLAN_JOIN] = "start a node that joins the cluster",
        [PLAN_REPAIR] = "restart its node",
        [PLAN_RESTART] = "restart its node when that is safe",
        [PLAN_PROMOTE] = "promote it to a voter",
        [PLAN_DEMOTE] = "make it a standby",
        [PLAN_LEAVE] = "make it leave the cluster",
        [PLAN_REMOVE] = "remove its member, which is down",
        [PLAN_RETIRE] =
            "stop its node, delete its keys, and move its data aside",
        [PLAN_REVOKE] = "revoke its certificates",
        [PLAN_AWAIT] = "wait until its node serves",
        [PLAN_USERS] = "update the users and roles",
        [PLAN_RECOVER] = "recover from the surviving hosts",
    };
    const struct run_host *h = &r->hosts[s->host];
    bool installs = h->lacks_program && s->action >= PLAN_START &&
                    s->action <= PLAN_RESTART;
    return arena_printf(
        &r->round, "%s: %s%s", s->action >= PLAN_USERS ? "cluster" : h->name,
        installs
            ? arena_printf(&r->round, "install %s, and ",
                           r->spec.is_compose ? r->spec.image : r->spec.version)
            : "",
        texts[s->action]);
}

/* A session that is lost shows in the next plan. */
static bool run_succeeds(struct run *r, struct run_host *h, int status)
{
    if (status > 0) {
        cli_exit(CLI_EXIT_ERROR, "%s: %s", h->name, run_output(r, h));
    }
    return status == 0;
}

/* ---- files, packages and images ---- */

static bool run_put_file(struct run *r, struct run_host *h, const char *name,
                         const char *path)
{
    struct buf bytes = BUF_INIT(PROGRAM_BYTES_MAX);
    int number = file_read(path, &bytes);
    if (number) {
        cli_exit(CLI_EXIT_IO, "cannot read %s: %s", path, strerror(number));
    }
    int status = remote_put(&h->remote, name, buf_slice(&bytes));
    buf_release(&bytes);
    return run_succeeds(r, h, status);
}

bool run_stage(struct run *r, struct run_host *h)
{
    for (const char *const *name = run_installed_files; *name; name++) {
        run_put_file(r, h, *name, init_path(&r->dir, h->name, *name));
    }
    if (run_is_restoring(&r->restore)) {
        run_put_file(r, h, "restore.key", r->restore.identity);
    }
    return run_put_file(r, h, "compose.yml",
                        init_path(&r->dir, h->name, "compose.yml")) &&
           run_put_file(r, h, "cofre.env",
                        init_path(&r->dir, h->name, "cofre.env"));
}

/* Looks in `packages`, or else next to the file and next to this program. */
static const char *run_find_package(struct run *r, struct run_host *h)
{
    char program[PATH_MAX] = "";
    const char *end = run_value(r, h, "package");
    const char *name =
        arena_printf(&r->round, "cofre%c%s%s", *end, r->spec.version, end);
    const char *directory =
        run_path(r, *r->spec.packages ? r->spec.packages : ".");
    const char *path = arena_printf(&r->round, "%s/%s", directory, name);
    if (access(path, F_OK) != 0 && !*r->spec.packages &&
        readlink("/proc/self/exe", program, sizeof program - 1) > 0) {
        path = arena_printf(&r->round, "%s/%s", cli_directory_of(r->x, program),
                            name);
    }
    if (strchr(name, '/') || access(path, R_OK) != 0) {
        cli_exit(
            CLI_EXIT_INVALID_INPUT,
            "%s needs the package %s; put it next to %s, or set \"packages\" "
            "to its directory",
            h->name, name, r->file);
    }
    return path;
}

void run_check_packages(struct run *r)
{
    for (size_t i = 0; i < r->view.count && !r->spec.is_compose; i++) {
        const struct plan_host *p = &r->view.hosts[i];
        if (p->wanted && p->is_reachable && r->hosts[i].lacks_program) {
            run_find_package(r, &r->hosts[i]);
        }
    }
}

/* False: this machine has no Docker, or lacks the image. */
static bool run_save_image(struct run *r, struct buf *out)
{
    const char *const argv[] = {"docker", "save", r->spec.image, NULL};
    int null_fd = open("/dev/null", O_RDWR | O_CLOEXEC),
        fd = memfd_create("image", MFD_CLOEXEC);
    int status = -1;
    pid_t pid;
    bool is_saved = remote_spawn(argv, null_fd, fd, null_fd, &pid) == 0 &&
                    waitpid(pid, &status, 0) == pid && status == 0 &&
                    lseek(fd, 0, SEEK_SET) == 0 && file_read_rest(fd, out) == 0;
    close(null_fd);
    close(fd);
    return is_saved;
}

/* Has no effect on a running node. */
static bool run_send_program(struct run *r, struct run_host *h)
{
    if (!r->spec.is_compose) {
        const char *path = run_find_package(r, h);
        return run_put_file(
            r, h, text_ends_with(path, ".deb") ? "cofre.deb" : "cofre.rpm",
            path);
    }
    struct buf image = BUF_INIT(PROGRAM_BYTES_MAX);
    bool is_local = run_save_image(r, &image);
    if (is_local) {
        remote_put(&h->remote, "image.tar", buf_slice(&image));
    }
    buf_release(&image);
    int status = remote_run(&h->remote, is_local ? "load" : "pull");
    if (status > 0 && !is_local) {
        cli_exit(CLI_EXIT_ERROR,
                 "this machine lacks the image %s, and %s cannot pull it: %s",
                 r->spec.image, h->name, run_output(r, h));
    }
    return run_succeeds(r, h, status);
}

bool run_provide_program(struct run *r, struct run_host *h)
{
    /* An installation would restart a running node, and its version will do. */
    bool is_needed = h->lacks_program &&
                     (r->spec.is_compose || !r->view.hosts[h - r->hosts].runs);
    if (is_needed && !(run_send_program(r, h) &&
                       run_succeeds(r, h, remote_run(&h->remote, "install")))) {
        return false;
    }
    h->lacks_program &= !is_needed;
    return true;
}

/* ---- nodes ---- */

/* An old copy of the directory does not know that the cluster has existed. */
static bool run_check_no_backups(struct run *r, struct run_host *h)
{
    const char *place =
        *r->spec.backup_to ? r->spec.backup_to : INIT_LOCAL_BACKUPS;
    int status = run_provide_program(r, h)
                     ? remote_run(&h->remote, "list_backups")
                     : REMOTE_LOST;
    if (status > 0) {
        cli_exit(CLI_EXIT_ERROR, "%s cannot list the backups in %s: %s",
                 h->name, place, run_output(r, h));
    }
    if (status == 0 && strstr(remote_text(&h->remote), "cofre-2")) {
        cli_exit(CLI_EXIT_ERROR,
                 "no host has data, but %s finds backups in %s; run \"cluster "
                 "restore\", or, for "
                 "an empty cluster, choose another destination",
                 h->name, place);
    }
    return status == 0;
}

_Noreturn static void run_fail_to_start(struct run *r, struct run_host *h)
{
    remote_run(&h->remote, "logs %d node", LOG_LINES);
    cli_exit(CLI_EXIT_ERROR,
             "the node on %s does not keep running; correct the cause, and run "
             "the command again. Its log ends with:\n%s",
             h->name, run_output(r, h));
}

/* Returns NULL if the cluster grants the request, or else its reason. */
static const char *run_request(struct run *r, struct run_host *h,
                               const char *request)
{
    if (remote_run(&h->remote, "%s", request) == 0) {
        return NULL;
    }
    const char *text = run_output(r, h);
    return text + (strncmp(text, "Error: ", strlen("Error: "))
                       ? 0
                       : strlen("Error: "));
}

static const char *run_launch(struct run *r, struct run_host *h,
                              enum plan_action action)
{
    if (h->launches == LAUNCHES_MAX) {
        run_fail_to_start(r, h);
    }
    bool is_new = action == PLAN_CREATE && !r->view.restores;
    if (!run_stage(r, h) || (is_new && !run_check_no_backups(r, h)) ||
        (h->lacks_program && !h->has_program_sent && !run_send_program(r, h))) {
        return NULL;
    }
    h->has_program_sent = true;
    /* The verdict is the last thing before the stop, so that it is fresh. */
    const char *refusal =
        action == PLAN_RESTART
            ? run_request(r, r->serving, "ctl member ok-to-stop")
            : NULL;
    if (refusal) {
        return refusal;
    }
    h->launches++;
    h->has_job_started = true;
    h->has_program_sent = false;
    run_succeeds(
        r, h,
        remote_run(&h->remote, action == PLAN_START ? "start" : "restart"));
    uint64_t end_ms = clock_rough_ms() + START_MS;
    while (!run_observe_node(r, h) && h->remote.ssh) {
        if (clock_rough_ms() > end_ms) {
            run_fail_to_start(r, h);
        }
        usleep(POLL_US);
    }
    return NULL;
}

static void run_update(struct run *r, struct run_host *h,
                       const struct plan_host *p)
{
    if (++h->updates > UPDATES_MAX) {
        cli_exit(CLI_EXIT_ERROR, "the files in /etc/cofre on %s keep changing",
                 h->name);
    }
    h->has_job_started = true;
    if (run_stage(r, h)) {
        run_succeeds(r, h,
                     remote_run(&h->remote, "update%s",
                                p->is_outdated ? " keep-settings" : ""));
    }
}

/* ---- members and users ---- */

static const char *run_change_member(struct run *r, const char *verb,
                                     const struct run_host *h)
{
    return run_request(
        r, r->serving,
        arena_printf(&r->round, "ctl member %s %s", verb, h->member_id));
}

/* A removed node rejoins with its installed settings. Two voters never pass the
 * check, but the node still requires a quorum without the removed one. */
static const char *run_demote(struct run *r, const struct run_host *h)
{
    const char *refusal =
        r->view.has_no_spare
            ? NULL
            : run_request(r, r->serving, "ctl member ok-to-stop");
    return refusal ? refusal : run_change_member(r, "remove", h);
}

static const char *run_apply_users(struct run *r)
{
    struct run_host *h = r->serving;
    const char *refusal = run_request(r, h, "users");
    for (size_t i = 0; !refusal && i < r->dropped_users.count; i++) {
        remote_put(&h->remote, "user", slice_str(r->dropped_users.list[i]));
        refusal = run_request(r, h, "delete_user user");
        refusal =
            refusal && strstr(refusal, "user name not found") ? NULL : refusal;
    }
    if (!refusal) {
        run_forget_dropped_users(r);
    }
    return refusal;
}

const char *run_recover(struct run *r, bool is_confirmed)
{
    const char *lost = pflag_text(&r->x->flags, "lost"), *refusals = "";
    const char *request = arena_printf(&r->round, "run cofre-recover%s%s%s",
                                       is_confirmed ? " --yes" : "",
                                       *lost ? " --lost=" : "", lost);
    for (size_t i = 0; i < r->view.count; i++) {
        const struct plan_host *p = &r->view.hosts[i];
        struct run_host *h = &r->hosts[i];
        if (p->wanted != ROLE_VOTER || !p->has_data || !p->runs) {
            continue;
        }
        const char *refusal = run_request(r, h, request);
        if (refusal == NULL) {
            /* The rest names the host's own command. */
            const char *text = run_output(r, h),
                       *end = strstr(text, "\nNothing has been changed");
            printf("%s: %.*s\n", h->name, end ? (int)(end - text) : INT_MAX,
                   text);
            r->view.recovers = false;
            return NULL;
        }
        refusals =
            arena_printf(&r->round, "%s\n  %s: %s", refusals, h->name, refusal);
    }
    return *refusals
               ? arena_printf(&r->round, "no voter accepts the recovery:%s",
                              refusals)
               : "no running voter has data; to take over at the standby site, "
                 "list its hosts as the voters";
}

const char *run_take(struct run *r, const struct plan_step *s)
{
    struct run_host *h = &r->hosts[s->host];
    switch (s->action) {
    case PLAN_UPDATE:
        run_update(r, h, &r->view.hosts[s->host]);
        return NULL;
    case PLAN_PROMOTE:
        return run_change_member(r, "promote", h);
    case PLAN_DEMOTE:
        return run_demote(r, h);
    case PLAN_LEAVE:
        return run_request(r, h, "run cofre-leave");
    case PLAN_REMOVE:
        return run_change_member(r, "remove", h);
    case PLAN_RETIRE:
        if (run_succeeds(r, h, remote_run(&h->remote, "retire")) &&
            h->remote.output.size) {
            printf("%s: %s\n", h->name, run_output(r, h));
        }
        return NULL;
    case PLAN_REVOKE:
        r->view.hosts[s->host].is_revoked = true;
        run_render(r, "");
        return NULL;
    case PLAN_USERS:
        return run_apply_users(r);
    case PLAN_RECOVER:
        return run_recover(r, true);
    default:
        return run_launch(r, h, s->action);
    }
}
