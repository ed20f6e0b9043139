/*
 * In a container, a mounted directory mostly belongs to root. A node that
 * starts there as root gives its data to the user that COFRE_USER names (the
 * image sets it), and changes to that user. It stays root without that
 * variable, or without the capabilities that this needs.
 *
 * Other files, such as certificates and logs, keep their owners. If a setting
 * names one, the node keeps root's access to files.
 */
#include <errno.h>
#include <ftw.h>
#include <grp.h>
#include <linux/capability.h>
#include <linux/securebits.h>
#include <stdlib.h>
#include <sys/fsuid.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/err.h"
#include "base/file.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "features/feature.h"
#include "logfile/logfile.h"

enum {
    OPEN_DIRECTORIES_MAX = 16,
    GROUPS_MAX = 256,
    IMAGE_USER = 10001, /* COFRE_USER in the Dockerfile */
    CAPS_TO_CHANGE = 1 << CAP_SETUID | 1 << CAP_SETGID,
    CAPS_TO_KEEP = 1 << CAP_DAC_OVERRIDE | 1 << CAP_DAC_READ_SEARCH |
                   1 << CAP_FOWNER | 1 << CAP_NET_BIND_SERVICE,
};

static struct {
    uid_t uid;
    gid_t gid;
} owner;

/* ---- the user ---- */

/* Parses "UID:GID", or "ID" for both. */
static int user_parse(const char *text)
{
    char *copy = mem_strdup(text), *colon = strchr(copy, ':');
    uint64_t uid = 0, gid = 0;
    if (colon) {
        *colon = '\0';
    }
    int err = text_parse_u64(copy, 10, &uid);
    if (err == 0) {
        err = text_parse_u64(colon ? colon + 1 : copy, 10, &gid);
    }
    free(copy);
    owner.uid = (uid_t)uid;
    owner.gid = (gid_t)gid;
    return err || uid >= UINT32_MAX || gid >= UINT32_MAX ? ERR_INVALID : 0;
}

/* Follows only the links of root. The user can create others in its
 * directories, and would get the files to which they lead. */
static int user_stat(const char *path, struct stat *ret)
{
    int result = lstat(path, ret);
    return result == 0 && S_ISLNK(ret->st_mode) && ret->st_uid == 0
               ? stat(path, ret)
               : result;
}

/* Whether a user other than root owns the path; that user becomes the owner. */
static bool user_follow(const char *path)
{
    struct stat st;
    if (user_stat(path, &st) != 0 || st.st_uid == 0) {
        return false;
    }
    owner.uid = st.st_uid;
    owner.gid = st.st_uid == IMAGE_USER ? owner.gid : st.st_gid;
    return true;
}

/* An etcd server that ran as its own user must be able to return to its volume,
 * even if that is empty now. `needs_image_user`: other users may be unable to
 * read the files in the settings. */
static void user_follow_data(const char *data_dir, bool needs_image_user)
{
    char *path = mem_printf("%s/member", data_dir);
    bool is_closed = access(path, F_OK) != 0 && errno == EACCES;
    bool is_done = user_follow(path) || (needs_image_user && !is_closed);
    /* An operator may have changed the owner of the directory alone. */
    if (is_done && owner.uid == IMAGE_USER && !needs_image_user) {
        user_follow(data_dir);
    }
    while (!is_done) {
        char *parent = file_directory_of(path);
        is_done = user_follow(parent) || access(parent, F_OK) == 0 ||
                  strcmp(parent, path) == 0;
        free(path);
        path = parent;
    }
    free(path);
}

/* ---- its directories; these functions return 0 or an errno ---- */

/* Links stay root's, so that later starts follow them too. */
static int user_chown_entry(const char *path, const struct stat *st, int kind,
                            struct FTW *at)
{
    return kind == FTW_NS || S_ISLNK(st->st_mode) || st->st_uid == owner.uid ||
                   lchown(path, owner.uid, owner.gid) == 0
               ? 0
               : errno;
}

/* Creates the directory and its missing parents, and gives them to the user. */
static int user_make_directory(const char *path)
{
    struct stat st;
    bool is_made;
    if (user_stat(path, &st) != 0) {
        char *parent = file_directory_of(path);
        int number =
            access(parent, F_OK) == 0 ? 0 : user_make_directory(parent);
        free(parent);
        if (number || file_make_directory(path, &is_made) != 0 ||
            user_stat(path, &st) != 0) {
            return number ? number : errno;
        }
    }
    char *inside = mem_printf("%s/.", path);
    int number = user_chown_entry(inside, &st, FTW_D, NULL);
    free(inside);
    return number;
}

/* Whether `below` is a directory, reached by no link of the user. */
static bool user_is_directory(const char *directory, const char *below)
{
    struct stat st;
    bool is_directory = true;
    for (const char *end = below; is_directory; end = strchrnul(end + 1, '/')) {
        char *path = mem_printf("%s%.*s", directory, (int)(end - below), below);
        is_directory = user_stat(path, &st) == 0 && S_ISDIR(st.st_mode);
        free(path);
        if (*end == '\0') {
            break;
        }
    }
    return is_directory;
}

/* Gives the user everything under `below`, which may be a link to another disk.
 * Other files in the directory keep their owner. */
static int user_chown_tree(const char *directory, const char *below)
{
    char *path = mem_printf("%s%s/.", directory, below);
    int number =
        user_is_directory(directory, below)
            ? nftw(path, user_chown_entry, OPEN_DIRECTORIES_MAX, FTW_PHYS)
            : 0;
    free(path);
    return number < 0 ? errno : number;
}

/* A parent directory, such as /root, may be closed to the user. */
static int user_check_reach(const char *directory, const char *below)
{
    char *path = mem_printf("%s%s/.", directory, below);
    struct stat st;
    gid_t groups[GROUPS_MAX];
    int count = getgroups(GROUPS_MAX, groups);
    bool has_left_groups = count > 0 && setgroups(0, NULL) == 0;
    setfsgid(owner.gid);
    setfsuid(owner.uid);
    int number = stat(path, &st) != 0 && errno == EACCES ? EACCES : 0;
    setfsuid(0);
    setfsgid(getegid());
    if (has_left_groups && setgroups((size_t)count, groups) != 0) {
        number = errno;
    }
    free(path);
    return number;
}

static int user_hand_over(const char *directory, const char *const *trees)
{
    int number = user_make_directory(directory);
    for (; number == 0 && *trees; trees++) {
        number = user_chown_tree(directory, *trees);
        number = number ? number : user_check_reach(directory, *trees);
    }
    if (number) {
        /* Some network file systems reject chown(2), and serve only root. */
        log_warn("cannot change the owner of the directory to the image's "
                 "user; continuing as root",
                 LOG_STR("path", directory), LOG_UINT("user-id", owner.uid),
                 LOG_STR("error", strerror(number)));
    }
    return number;
}

/* ---- the change ---- */

static uint32_t user_get_capabilities(void)
{
    struct __user_cap_header_struct head = {_LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3] = {{0}};
    return syscall(SYS_capget, &head, sets) == 0 ? sets[0].effective : 0;
}

/* Ambient capabilities last when the node executes itself again. */
static void user_set_capabilities(uint32_t caps)
{
    struct __user_cap_header_struct head = {_LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3] = {
        {.effective = caps, .permitted = caps, .inheritable = caps}};
    if (syscall(SYS_capset, &head, sets) != 0) {
        log_fatal("cannot drop root capabilities",
                  LOG_STR("error", strerror(errno)));
    }
    for (unsigned long cap = 0; caps >> cap; cap++) {
        if (caps >> cap & 1 &&
            prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_RAISE, cap, 0, 0) != 0) {
            log_warn("the node will lose access to files owned by root when it "
                     "restarts itself",
                     LOG_STR("error", strerror(errno)));
            return;
        }
    }
}

/* False: the system denies it, as in user namespaces that map root alone. */
static bool user_change(uint32_t kept)
{
    if (setgroups(1, &owner.gid) != 0 ||
        setresgid(owner.gid, owner.gid, owner.gid) != 0) {
        log_warn("cannot switch to the image's user; continuing as root",
                 LOG_UINT("user-id", owner.uid),
                 LOG_STR("error", strerror(errno)));
        return false;
    }
    if (kept) {
        /* Makes access(2) consider the capabilities. It needs CAP_SETPCAP. */
        prctl(PR_SET_SECUREBITS, SECBIT_NO_SETUID_FIXUP, 0, 0, 0);
    }
    if (prctl(PR_SET_KEEPCAPS, 1, 0, 0, 0) != 0 ||
        setresuid(owner.uid, owner.uid, owner.uid) != 0 ||
        prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0) {
        log_fatal("cannot switch to another user",
                  LOG_UINT("user-id", owner.uid),
                  LOG_STR("error", strerror(errno)));
    }
    user_set_capabilities(kept);
    /* Otherwise /proc/self would belong to root. */
    prctl(PR_SET_DUMPABLE, 1, 0, 0, 0);
    return true;
}

/* The log was opened by root, so a lack of access would show only later. */
static void user_check_logs(void)
{
    const char *path = logfile_find_inaccessible();
    if (path) {
        log_fatal("the image's user cannot rotate or reopen the log file",
                  LOG_STR("path", path), LOG_UINT("user-id", owner.uid),
                  LOG_STR("what-to-do",
                          "make this user the owner of the log directory, or "
                          "give the container the DAC_OVERRIDE capability"));
    }
}

void process_drop_privileges(const char *data_dir, const char *wal_dir,
                             bool may_need_root)
{
    static const char *const data_trees[] = {"/member", "/member/wal",
                                             "/fixtures", NULL};
    static const char *const wal_trees[] = {"", NULL};
    const char *text = getenv("COFRE_USER");
    if (geteuid() != 0 || text == NULL || text[0] == '\0') {
        return;
    }
    if (user_parse(text) != 0) {
        log_fatal("COFRE_USER must have the form user-id:group-id",
                  LOG_STR("value", text));
    }
    uint32_t caps = user_get_capabilities();
    if ((caps & CAPS_TO_CHANGE) != CAPS_TO_CHANGE) {
        return;
    }
    if (data_dir && owner.uid == IMAGE_USER) {
        user_follow_data(data_dir,
                         may_need_root && !(caps & 1 << CAP_DAC_OVERRIDE));
    }
    if ((data_dir && user_hand_over(data_dir, data_trees) != 0) ||
        (wal_dir && wal_dir[0] && user_hand_over(wal_dir, wal_trees) != 0) ||
        !user_change(may_need_root ? caps & CAPS_TO_KEEP : 0)) {
        return;
    }
    user_check_logs();
    log_info("started as root; switched to the image's user",
             LOG_UINT("user-id", owner.uid),
             LOG_BOOL("keeps-access-to-files", may_need_root));
}
