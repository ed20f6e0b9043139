/* The files of a replacement: the member list, and the damaged log and store,
 * which are moved aside. */
#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/file.h"
#include "replace.h"
#include "server/start/state.h"

int replacement_write_members(const struct node *n, const struct members *ms)
{
    struct buf json = BUF_INIT(1 << 20);
    members_to_json(ms, &json);
    int number = file_put(n->paths.member_list, buf_slice(&json));
    buf_release(&json);
    return number ? boot_refuse("cannot write the member list",
                                n->paths.member_list, strerror(number))
                  : 0;
}

int replacement_note_added(struct node *n, const struct members *ms,
                           uint64_t id)
{
    int err = replacement_write_members(n, ms);
    n->state.member_id = id;
    n->state.cluster_id = ms->cluster_id;
    return err ? err : node_state_enter(n, LIFECYCLE_ADDED);
}

/* The log's files move into a sub-folder, because the log's folder itself may
 * be a mount point, which cannot be renamed. */
static char *replacement_log_path(const struct node *n)
{
    return mem_printf("%s/damaged", n->paths.wal);
}

static int replacement_move_log(const struct node *n, const char *damaged_dir)
{
    bool is_made;
    int number = file_make_folder(damaged_dir, &is_made) == 0 ? 0 : errno;
    DIR *folder = number ? NULL : opendir(n->paths.wal);
    struct dirent *item;
    while (folder && number == 0 && (item = readdir(folder)) != NULL) {
        if (strstr(item->d_name, ".wal") == NULL) {
            continue;
        }
        char *from = mem_printf("%s/%s", n->paths.wal, item->d_name);
        char *to = mem_printf("%s/%s", damaged_dir, item->d_name);
        number = rename(from, to) == 0 ? 0 : errno;
        free(from);
        free(to);
    }
    if (folder) {
        closedir(folder);
    }
    return number;
}

int replacement_move_files(const struct node *n)
{
    char *damaged_dir = replacement_log_path(n);
    int number = replacement_move_log(n, damaged_dir);
    free(damaged_dir);
    if (number == 0 && rename(n->paths.store, n->paths.damaged) != 0 &&
        errno != ENOENT) {
        number = errno;
    }
    if (number == 0 && (file_sync_folder(n->paths.wal) != 0 ||
                        file_sync_folder(n->paths.member) != 0)) {
        number = errno;
    }
    return number;
}

bool replacement_delete(const struct node *n)
{
    char *damaged_dir = replacement_log_path(n);
    DIR *folder = opendir(damaged_dir);
    struct dirent *item;
    bool had_log = false;
    while (folder && (item = readdir(folder)) != NULL) {
        had_log |= unlinkat(dirfd(folder), item->d_name, 0) == 0;
    }
    if (folder) {
        closedir(folder);
        rmdir(damaged_dir);
    }
    free(damaged_dir);
    return had_log;
}
