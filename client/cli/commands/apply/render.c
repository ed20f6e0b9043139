/* Derives the hosts' directories from cluster.yaml, with the code of init. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "authfile/authfile.h"
#include "backup/scratch.h"
#include "base/file.h"
#include "run.h"

/* Users that a file has declared: those that may exist, and all others. */
#define DECLARED_USERS "users.declared"
#define DELETED_USERS "users.deleted"

const char *run_path(struct run *r, const char *path)
{
    return *path == '/' ? path
                        : arena_printf(r->arena, "%s/%s",
                                       cli_directory_of(r->x, r->file), path);
}

static void run_read_file(struct run *r)
{
    struct buf text = BUF_INIT(SPEC_BYTES_MAX), why = BUF_INIT(SIZE_MAX);
    int number = file_read(r->file, &text);
    if (number) {
        cli_exit(CLI_EXIT_IO, "cannot read %s: %s%s", r->file, strerror(number),
                 number == ENOENT
                     ? "; use --file, or create it with \"cluster init\""
                 : number == EFBIG ? " (the maximum is 1 MiB)"
                                   : "");
    }
    if (spec_parse(r->arena, buf_slice(&text), &r->spec, &why) != 0) {
        cli_exit(CLI_EXIT_INVALID_INPUT, "%s: %s", r->file, buf_text(&why));
    }
    buf_release(&text);
}

/* Links become files, which init accepts. */
static void run_copy_tree(struct run *r, const char *from, const char *to)
{
    DIR *directory = opendir(from);
    if (directory == NULL) {
        struct buf bytes = BUF_INIT(AUTHFILE_BYTES_MAX);
        int number = errno == ENOTDIR ? file_read(from, &bytes) : errno;
        int fd = number ? -1 : open(to, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
        if (number != ENOENT &&
            (fd < 0 || file_write(fd, buf_slice(&bytes)) != 0)) {
            cli_exit(CLI_EXIT_IO, "cannot copy %s: %s", from,
                     strerror(number ? number : errno));
        }
        close(fd);
        buf_release(&bytes);
        return;
    }
    mkdir(to, 0700);
    for (struct dirent *e; (e = readdir(directory));) {
        if (e->d_name[0] != '.' && strncmp(e->d_name, "retired-", 8) != 0) {
            run_copy_tree(r, arena_printf(r->arena, "%s/%s", from, e->d_name),
                          arena_printf(r->arena, "%s/%s", to, e->d_name));
        }
    }
    closedir(directory);
}

/* A dry run issues certificates too, so it works on a copy. */
static void run_open_directory(struct run *r, enum run_mode mode)
{
    struct buf why = BUF_INIT(SIZE_MAX);
    char root[PATH_MAX];
    const char *path = run_path(r, r->spec.directory);
    r->dir = (struct init){.x = r->x, .arena = r->arena, .root = path};
    if (!realpath(path, root) || !init_has(&r->dir, INIT_OPERATOR, "id")) {
        cli_exit(CLI_EXIT_INVALID_INPUT,
                 "%s does not have the cluster's keys; put your copy of that "
                 "directory there",
                 path);
    }
    r->dir.root = r->directory = arena_strdup(r->arena, root);
    if (mode == RUN_CHANGES) {
        if (flock(open(root, O_RDONLY | O_CLOEXEC), LOCK_EX | LOCK_NB) != 0 &&
            errno == EWOULDBLOCK) {
            cli_exit(CLI_EXIT_ERROR, "another command is using %s", root);
        }
        return;
    }
    scratch_guard(false);
    r->copy = scratch_directory_make(&why);
    if (r->copy == NULL) {
        cli_exit(CLI_EXIT_IO, "%s", buf_text(&why));
    }
    run_copy_tree(r, root, r->copy);
    r->dir.root = r->copy;
    r->dir.is_dry = true;
}

/* A host keeps the spelling that its directory has. */
static void run_add_hosts(struct run *r, const struct init_hosts *hosts,
                          const struct init_hosts *known, enum plan_role wanted)
{
    for (size_t i = 0; i < hosts->count; i++) {
        const char *name = hosts->list[i];
        size_t at = init_find_host(known, name);
        if (wanted == ROLE_NONE && (init_has_host(&r->spec.voters, name) ||
                                    init_has_host(&r->spec.standbys, name))) {
            continue;
        }
        if (r->view.count == MEMBERS_MAX) {
            cli_exit(CLI_EXIT_INVALID_INPUT,
                     "too many hosts at once; remove the old ones first");
        }
        r->hosts[r->view.count].name =
            at < known->count ? known->list[at] : name;
        r->view.hosts[r->view.count++].wanted = wanted;
    }
}

struct run *run_begin(struct cli *x, enum run_mode mode)
{
    struct run *r = arena_zalloc(&x->flags.arena, sizeof *r);
    struct init_hosts known = {0};
    cli_begin_local(x, CLI_TEXT_ONLY);
    setvbuf(stdout, NULL, _IOLBF, 0);
    r->x = x;
    r->arena = &x->flags.arena;
    r->file = pflag_text(&x->flags, "file");
    arena_init(&r->round);
    run_read_file(r);
    run_open_directory(r, mode);
    init_add_hosts(r->arena, &known, init_read_text(&r->dir, "hosts"));
    run_add_hosts(r, &r->spec.voters, &known, ROLE_VOTER);
    run_add_hosts(r, &r->spec.standbys, &known, ROLE_STANDBY);
    run_add_hosts(r, &known, &known, ROLE_NONE);
    run_load_restore(r);
    return r;
}

void run_end(struct run *r)
{
    for (size_t i = 0; i < r->view.count; i++) {
        remote_close(&r->hosts[i].remote);
    }
    if (r->copy) {
        scratch_remove(r->copy);
    }
    arena_release(&r->round);
}

/* ---- users ---- */

static struct authfile run_read_users(struct run *r)
{
    struct buf why = BUF_INIT(SIZE_MAX);
    struct authfile file;
    if (authfile_parse(r->arena,
                       init_read(&r->dir, INIT_OPERATOR, INIT_HASHED_USERS),
                       &file, &why) != 0) {
        cli_exit(CLI_EXIT_INVALID_INPUT, INIT_HASHED_USERS ": %s",
                 buf_text(&why));
    }
    return file;
}

static void run_write_declared(struct run *r, const struct init_names *dropped)
{
    const struct authfile file = run_read_users(r);
    struct buf text = BUF_INIT(SIZE_MAX);
    for (size_t i = 0; i < file.user_count; i++) {
        const char *name = file.users[i].name.text;
        /* Its parts could be the names of other users. */
        if (!strpbrk(name, "\r\n")) {
            buf_printf(&text, "%s\n", name);
        }
    }
    for (size_t i = 0; i < dropped->count; i++) {
        buf_printf(&text, "%s\n", dropped->list[i]);
    }
    init_write(&r->dir, INIT_OPERATOR, DECLARED_USERS, buf_slice(&text));
    buf_release(&text);
}

static void run_find_dropped_users(struct run *r)
{
    const struct authfile file = run_read_users(r);
    /* A backup may be older than a deletion. */
    struct init_names all = init_split_lines(
        r->arena, arena_printf(r->arena, "%s\n%s",
                               init_read_text(&r->dir, DECLARED_USERS),
                               r->restore.phase == RESTORE_DONE
                                   ? init_read_text(&r->dir, DELETED_USERS)
                                   : ""));
    r->dropped_users = (struct init_names){all.list};
    for (size_t i = 0; i < all.count; i++) {
        if (!authfile_find_user(&file, all.list[i]) &&
            !init_has_name(&r->dropped_users, all.list[i])) {
            all.list[r->dropped_users.count++] = all.list[i];
        }
    }
    run_write_declared(r, &r->dropped_users);
}

void run_forget_dropped_users(struct run *r)
{
    const char *text = init_read_text(&r->dir, DELETED_USERS);
    const struct init_names deleted = init_split_lines(r->arena, text);
    for (size_t i = 0; i < r->dropped_users.count; i++) {
        if (!init_has_name(&deleted, r->dropped_users.list[i])) {
            text = arena_printf(r->arena, "%s\n%s", text,
                                r->dropped_users.list[i]);
        }
    }
    init_printf(&r->dir, INIT_OPERATOR, DELETED_USERS, "%s\n", text);
    r->dropped_users.count = 0;
    run_write_declared(r, &r->dropped_users);
}

/* ---- the hosts' directories ---- */

static void run_place_host(struct run *r, size_t index,
                           const struct init_hosts *known,
                           const struct init_hosts *standbys,
                           struct init_sites *sites, struct init_hosts *removed)
{
    const struct plan_host *p = &r->view.hosts[index];
    struct run_host *h = &r->hosts[index];
    if (p->is_revoked) {
        if (init_has_host(known, h->name)) {
            removed->list[removed->count++] = h->name;
        }
        return;
    }
    bool is_standby = p->wanted ? p->wanted == ROLE_STANDBY
                                : init_has_host(standbys, h->name);
    struct init_hosts *site = is_standby ? &sites->standbys : &sites->main;
    site->list[site->count++] = sites->all.list[sites->all.count++] = h->name;
}

/* A host stays in the lists until it is revoked, so that new hosts find the
 * cluster even if all old ones are leaving. It also keeps its position, so that
 * the order in the file changes nothing. */
static void run_list_sites(struct run *r, struct init_sites *ret_sites,
                           struct init_hosts *ret_removed)
{
    struct init_hosts known = {0}, standbys = {0};
    init_add_hosts(r->arena, &known, init_read_text(&r->dir, "hosts"));
    init_add_hosts(r->arena, &standbys, init_read_text(&r->dir, "standbys"));
    for (size_t position = 0; position <= known.count; position++) {
        for (size_t i = 0; i < r->view.count; i++) {
            if (init_find_host(&known, r->hosts[i].name) == position) {
                run_place_host(r, i, &known, &standbys, ret_sites, ret_removed);
            }
        }
    }
}

void run_render(struct run *r, const char *rotation_step)
{
    const struct spec *s = &r->spec;
    const struct run_restore *restore = &r->restore;
    struct init_sites sites = {0};
    struct init_hosts removed = {0};
    struct init_declared declared = {
        .version = s->version,
        .users_path = *s->users ? run_path(r, s->users) : NULL,
        .variables = s->variables,
        .names = s->names,
        .clients = s->clients};
    if (run_is_restoring(restore)) {
        declared.variables = arena_printf(
            r->arena,
            "%sCOFRE_RESTORE='%s%s%s'\nCOFRE_RESTORE_IDENTITY=/etc/cofre/"
            "restore.key\n",
            s->variables, restore->from, *restore->at ? "@" : "", restore->at);
    }
    /* After a total loss, the hosts must not start an empty cluster by
     * themselves. */
    r->forbids_bootstrap = init_has(&r->dir, INIT_OPERATOR, RUN_EXISTED);
    if (r->forbids_bootstrap) {
        declared.variables = arena_printf(
            r->arena, "%sCOFRE_CLUSTER_EXISTS=true\n", declared.variables);
    }
    run_list_sites(r, &sites, &removed);
    init_printf(&r->dir, INIT_OPERATOR, INIT_MANAGED, "%s", "");
    r->dir.declared = &declared;
    init_write_all(&r->dir, &sites, &removed, s->backup_to, rotation_step);
    r->dir.declared = NULL;
    r->dir.is_repeated = true;
    run_find_dropped_users(r);
}
