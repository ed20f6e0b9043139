/* Creates the member's folders, or refuses to start and names the missing
 * permission; sets them aside. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/err.h"
#include "base/file.h"
#include "base/log.h"
#include "base/text.h"
#include "boot.h"
#include "server/history/aside.h"

/* Logs which user lacks which permission, and the command that grants it. */
static int boot_folders_refuse(const char *path, int number)
{
    struct stat st;
    bool denied = number == EACCES || number == EPERM;
    char *what = mem_printf("cannot access data directory: %s (user %u)",
                            strerror(number), geteuid());
    char *help;
    if (!denied) {
        help = mem_strdup("name another folder with --data-dir; in a "
                          "container, one on a volume");
    } else if (geteuid() == 0 && stat(path, &st) == 0) {
        help = mem_printf("start as its owner: --user %u:%u (compose: user: "
                          "\"%u:%u\")",
                          st.st_uid, st.st_gid, st.st_uid, st.st_gid);
    } else {
        help = mem_printf("chown -R %u:%u %s (of a container: the folder that "
                          "is mounted there)",
                          geteuid(), getegid(), path);
    }
    boot_refuse(what, path, help);
    free(help);
    free(what);
    return ERR_INVALID;
}

static int boot_folders_make(const char *path)
{
    bool is_made;
    return file_make_folder(path, &is_made) == 0 &&
                   access(path, R_OK | W_OK | X_OK) == 0
               ? 0
               : boot_folders_refuse(path, errno);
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
    p->snap = mem_printf("%s/snap", p->member);
    p->state = mem_printf("%s/" LIFECYCLE_FILE, p->member);
    p->early_state = mem_printf("%s/" LIFECYCLE_FILE, c->data_dir);
}

int boot_make_folders(struct node *n)
{
    int err = boot_folders_make(n->config->data_dir);
    if (err == 0) {
        err = boot_folders_make(n->paths.member);
    }
    if (err == 0) {
        err = boot_folders_make(n->paths.snap);
    }
    if (err == 0) {
        /* wal_create() creates the log's folder, but not its parent. */
        char *parent = file_folder_of(n->paths.wal);
        err = access(parent, F_OK) == 0 ? 0 : boot_folders_make(parent);
        free(parent);
    }
    /* An earlier start, perhaps in another container, may have run as another
     * user. */
    const char *const old[] = {n->paths.wal, n->paths.store};
    for (int i = 0; err == 0 && i < 2; i++) {
        if (access(old[i], R_OK | W_OK) != 0 && errno != ENOENT) {
            err = boot_folders_refuse(old[i], errno);
        }
    }
    return err;
}

/* ---- old data ---- */

static int boot_folders_rename(const char *path, const char *end)
{
    char *to = mem_printf("%s.%s", path, end);
    int number = rename(path, to) == 0 || errno == ENOENT ? 0 : errno;
    if (number) {
        log_error("cannot set old data aside", LOG_STR("path", path),
                  LOG_STR("error", strerror(number)),
                  LOG_STR("what-to-do", "move or delete the folder's files"));
    }
    free(to);
    return number ? ERR_IO : 0;
}

/* The member's folder is last, since it has the state that asks for this. */
int boot_set_aside(struct node *n, const char *why)
{
    char end[TEXT_STAMP_SIZE + 8] = "removed-";
    text_stamp(time(NULL), end + strlen(end));
    int err = n->config->wal_dir[0] ? node_aside_keep_log(n, end) : 0;
    unlink(n->paths.early_state);
    err = err ? err : boot_folders_rename(n->paths.member, end);
    if (err == 0) {
        char *to = mem_printf("%s.%s", n->paths.member, end);
        log_warn(why, LOG_STR("path", to));
        free(to);
        file_sync_folder(n->config->data_dir);
    }
    return err;
}

/* ---- the data directory of an etcd ---- */

/* The last two files remain if a crash interrupts a conversion. */
int boot_check_not_etcd(const struct node *n)
{
    static const char *const traces[] = {"/snap/db", ".new", "/cofre.new"};
    bool is_etcd = false;
    for (size_t i = 0; i < sizeof traces / sizeof *traces; i++) {
        char *path = mem_printf("%s%s", n->paths.member, traces[i]);
        is_etcd |= access(path, F_OK) == 0;
        free(path);
    }
    return is_etcd ? boot_refuse("this data directory belongs to an etcd",
                                 n->paths.member,
                                 "start the default build of cofre once, which "
                                 "converts it; this build cannot")
                   : 0;
}

void boot_note_conversion(struct node *n)
{
    n->has_taken_over = true;
}
