/* Names and creates the member's directories, or refuses to start and names the
 * missing permission. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/err.h"
#include "base/file.h"
#include "node.h"

/* Logs which user lacks which permission, and the command that grants it. */
static int boot_directories_refuse(const char *path, int number)
{
    struct stat st;
    bool denied = number == EACCES || number == EPERM;
    char *what = mem_printf("cannot access data directory: %s (user %u)",
                            strerror(number), geteuid());
    char *help;
    if (!denied) {
        help = mem_strdup("choose another directory with --data-dir; in a "
                          "container, choose one on a volume");
    } else if (geteuid() == 0 && stat(path, &st) == 0) {
        help = mem_printf("run as the owner of the directory: --user %u:%u "
                          "(compose: user: \"%u:%u\")",
                          st.st_uid, st.st_gid, st.st_uid, st.st_gid);
    } else {
        help = mem_printf("chown -R %u:%u %s (for a container, use the host "
                          "directory that is mounted there)",
                          geteuid(), getegid(), path);
    }
    boot_refuse(what, path, help);
    free(help);
    free(what);
    return ERR_INVALID;
}

static int boot_directories_make(const char *path)
{
    bool is_made;
    return file_make_directory(path, &is_made) == 0 &&
                   access(path, R_OK | W_OK | X_OK) == 0
               ? 0
               : boot_directories_refuse(path, errno);
}

void boot_name_paths(struct node *n)
{
    const struct config *c = n->config;
    struct node_paths *p = &n->paths;
    p->member = mem_printf("%s/member", c->data_dir);
    p->wal = c->wal_dir[0] ? mem_strdup(c->wal_dir)
                           : mem_printf("%s/wal", p->member);
    p->store = mem_printf("%s/store.mdb", p->member);
    p->damaged = mem_printf("%s/store.damaged.mdb", p->member);
    p->blank = mem_printf("%s/store.new.blank.mdb", p->member);
    p->member_list = mem_printf("%s/members", p->member);
    p->epochs = mem_printf("%s/epochs", p->member);
    p->incoming = mem_printf("%s/store.new.mdb", p->member);
    p->auth_marker = mem_printf("%s/auth-enabled", p->member);
    p->snap = mem_printf("%s/snap", p->member);
    p->state = mem_printf("%s/" LIFECYCLE_FILE, p->member);
    p->early_state = mem_printf("%s/" LIFECYCLE_FILE, c->data_dir);
}

int boot_make_directories(struct node *n)
{
    int err = boot_directories_make(n->config->data_dir);
    if (err == 0) {
        err = boot_directories_make(n->paths.member);
    }
    if (err == 0) {
        err = boot_directories_make(n->paths.snap);
    }
    if (err == 0) {
        /* wal_create() creates the log's directory, but not its parent. */
        char *parent = file_directory_of(n->paths.wal);
        err = access(parent, F_OK) == 0 ? 0 : boot_directories_make(parent);
        free(parent);
    }
    /* An earlier start, perhaps in another container, may have run as another
     * user. */
    const char *const old[] = {n->paths.wal, n->paths.store};
    for (int i = 0; err == 0 && i < 2; i++) {
        if (access(old[i], R_OK | W_OK) != 0 && errno != ENOENT) {
            err = boot_directories_refuse(old[i], errno);
        }
    }
    return err;
}
