/* Data that a start cannot use: it moves the member's old data aside, and
 * rejects etcd's data. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/err.h"
#include "base/file.h"
#include "base/log.h"
#include "base/text.h"
#include "boot.h"
#include "server/aside/aside.h"

static int boot_directories_rename(const char *path, const char *end)
{
    char *to = mem_printf("%s.%s", path, end);
    int number = rename(path, to) == 0 || errno == ENOENT ? 0 : errno;
    if (number) {
        log_error(
            "cannot move the old data aside", LOG_STR("path", path),
            LOG_STR("error", strerror(number)),
            LOG_STR("what-to-do", "move or delete the files in the directory"));
    }
    free(to);
    return number ? ERR_IO : 0;
}

/* The member's directory is last, since it has the state that asks for this. */
int boot_set_aside(struct node *n, const char *why)
{
    char end[TEXT_STAMP_SIZE + 8] = "removed-";
    text_stamp(clock_unix_s(), end + strlen(end));
    int err = n->config->wal_dir[0] ? node_aside_keep_log(n, end) : 0;
    unlink(n->paths.early_state);
    err = err ? err : boot_directories_rename(n->paths.member, end);
    if (err == 0) {
        char *to = mem_printf("%s.%s", n->paths.member, end);
        log_warn(why, LOG_STR("path", to));
        free(to);
        file_sync_directory(n->config->data_dir);
    }
    return err;
}

static bool boot_directories_has(const struct node *n, const char *suffix)
{
    char *path = mem_printf("%s%s", n->paths.member, suffix);
    bool exists = access(path, F_OK) == 0;
    free(path);
    return exists;
}

/* The last two cases remain if a crash interrupts a conversion. */
int boot_check_not_etcd(const struct node *n)
{
    bool is_etcd =
        boot_directories_has(n, "/snap/db") ||
        boot_directories_has(n, "/cofre.new") ||
        (boot_directories_has(n, ".new") && !boot_directories_has(n, ""));
    return is_etcd
               ? boot_refuse("this is an etcd data directory", n->paths.member,
                             "this build cannot convert it; start the default "
                             "build of cofre once to do so")
               : 0;
}
