#include "aside.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "aside_record.h"
#include "base/bug.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/file.h"
#include "base/log.h"
#include "base/text.h"
#include "server/history/history.h"
#include "server/process/restart.h"
#include "server/store/store.h"

#define FORMER "former"
/* The name "replaced" is taken: state_markers.c deletes that file. */
#define REPLACED "former.moved"
#define MISSING "missing-writes"
#define DIRECTORY_PREFIX "member.removed-"

enum { FILE_BYTES_MAX = 64 << 10 };

struct node_aside {
    bool is_compared;     /* no record is left */
    char *path, *missing; /* see node_aside_missing() */
};

static int aside_fail(const char *path, int number)
{
    log_error(
        "cannot move the old data aside", LOG_STR("path", path),
        LOG_STR("error", strerror(number)),
        LOG_STR("what-to-do", "move or delete the files in the directory"));
    return ERR_IO;
}

static bool aside_has(const char *dir, const char *name)
{
    char *path = mem_printf("%s/%s", dir, name);
    bool has = access(path, F_OK) == 0;
    free(path);
    return has;
}

static int aside_put(const char *dir, const char *name, struct slice content)
{
    char *path = mem_printf("%s/%s", dir, name);
    int number = file_put(path, content);
    int err = number ? aside_fail(path, number) : 0;
    free(path);
    return err;
}

static bool aside_get(const char *dir, const char *name, struct buf *out)
{
    char *path = mem_printf("%s/%s", dir, name);
    bool is_read = file_read(path, out) == 0;
    free(path);
    return is_read;
}

static void aside_unlink(const char *dir, const char *name)
{
    char *path = mem_printf("%s/%s", dir, name);
    unlink(path);
    free(path);
}

/* A file that does not exist was moved before a crash, or is optional. */
static int aside_rename(const char *from_dir, const char *from_name,
                        const char *to_dir, const char *to_name)
{
    char *from = mem_printf("%s/%s", from_dir, from_name);
    char *to = mem_printf("%s/%s", to_dir, to_name);
    int err = (rename(from, to) == 0 && file_sync_directory(to_dir) == 0 &&
               file_sync_directory(from_dir) == 0) ||
                      errno == ENOENT
                  ? 0
                  : aside_fail(from, errno);
    free(from);
    free(to);
    return err;
}

/* ---- records ---- */

static int aside_write(const struct node *n, struct aside_record *r)
{
    struct buf content = BUF_INIT(FILE_BYTES_MAX);
    r->time_s = clock_unix_s();
    aside_record_encode(r, &content);
    int err = aside_put(n->paths.member, FORMER, buf_slice(&content));
    buf_release(&content);
    return err;
}

static bool aside_read(const char *dir, const char *name,
                       struct aside_record *ret)
{
    struct buf content = BUF_INIT(FILE_BYTES_MAX);
    bool exists = aside_get(dir, name, &content);
    aside_record_decode(buf_slice(&content), ret);
    buf_release(&content);
    return exists;
}

int node_aside_record(struct node *n, bool with_log)
{
    struct aside_record r;
    aside_record_make(n, with_log, &r);
    return aside_write(n, &r);
}

int node_aside_record_store(struct node *n)
{
    if (aside_has(n->paths.member, FORMER) ||
        access(n->paths.store, F_OK) != 0) {
        return 0;
    }
    /* A damaged store may crash the process. The next start then goes on with
     * this record. */
    int err = aside_write(n, &(struct aside_record){0});
    if (err) {
        return err;
    }
    const struct kvdb_config kc = boot_kvdb_config(n);
    if (kvdb_open(&kc, &n->store.db) != 0 ||
        mvcc_open(&(struct mvcc_config){.db = n->store.db}, &n->store.mvcc) !=
            0) {
        /* The damage is noted for the whole process, and would count against
         * the next store. */
        log_flush(LOG_FLUSH_MS);
        restart_now();
    }
    node_lineage_load(n);
    err = node_aside_record(n, false);
    node_store_close(n);
    return err;
}

/* ---- the files of a replacement ---- */

/* The log's files move into a subdirectory, because the log's directory may be
 * a mount point, which cannot be renamed. The subdirectory is made only for a
 * file: after a crash, an empty one could not replace the one that has moved
 * on.
 */
static int aside_move_log(const struct node *n)
{
    char *to = mem_printf("%s/damaged", n->paths.wal);
    bool is_made;
    int err = 0;
    DIR *dir = opendir(n->paths.wal);
    for (struct dirent *it; dir && err == 0 && (it = readdir(dir));) {
        if (strstr(it->d_name, ".wal")) {
            err = file_make_directory(to, &is_made) == 0
                      ? aside_rename(n->paths.wal, it->d_name, to, it->d_name)
                      : aside_fail(to, errno);
        }
    }
    if (dir) {
        closedir(dir);
    }
    free(to);
    return err;
}

/* The member's directory is last, since it has the state that asks for this. */
int node_aside_directory(struct node *n, const char *why)
{
    const char *data = n->config->data_dir, *wal = n->paths.wal;
    char name[sizeof DIRECTORY_PREFIX + TEXT_STAMP_SIZE] = DIRECTORY_PREFIX;
    text_stamp(clock_unix_s(), name + strlen(name));
    int err = 0;
    if (n->config->wal_dir[0]) {
        err = aside_move_log(n);
        err = err ? err
                  : aside_rename(wal, "damaged", wal, strchr(name, '.') + 1);
    }
    unlink(n->paths.early_state);
    err = err ? err : aside_rename(data, "member", data, name);
    if (err == 0) {
        char *to = mem_printf("%s/%s", data, name);
        log_warn(why, LOG_STR("path", to));
        free(to);
    }
    return err;
}

int node_aside_take(const struct node *n, const char *data_dir)
{
    int err = aside_rename(data_dir, "member", n->config->data_dir, "member");
    /* Another node may have been faster. */
    return err || aside_has(n->config->data_dir, "member") ? err
                                                           : ERR_NOT_FOUND;
}

bool node_aside_delete_log(const struct node *n)
{
    char *path = mem_printf("%s/damaged", n->paths.wal);
    DIR *dir = opendir(path);
    bool had_log = false;
    for (struct dirent *it; dir && (it = readdir(dir));) {
        had_log |= unlinkat(dirfd(dir), it->d_name, 0) == 0;
    }
    if (dir) {
        closedir(dir);
        rmdir(path);
    }
    free(path);
    return had_log;
}

/* Makes a member's directory from the files of a replacement, so that they are
 * not deleted. The record moves last, and determines the name, so that a start
 * after a crash completes the same directory. */
static int aside_keep(struct node *n, const char *record_name)
{
    struct aside_record r;
    const char *member = n->paths.member, *wal = n->paths.wal;
    char name[TEXT_STAMP_SIZE + 8] = "removed-";
    bool is_made;
    if (!aside_read(member, record_name, &r)) {
        return 0;
    }
    text_stamp(r.time_s, name + strlen(name));
    char *to = mem_printf("%s.%s", member, name);
    int err =
        file_make_directory(to, &is_made) == 0 ? 0 : aside_fail(to, errno);
    err = err                     ? err
          : n->config->wal_dir[0] ? aside_rename(wal, "damaged", wal, name)
                                  : aside_rename(wal, "damaged", to, "wal");
    err =
        err ? err : aside_rename(member, "store.damaged.mdb", to, "store.mdb");
    err = err ? err : aside_rename(member, record_name, to, FORMER);
    if (err == 0) {
        n->repair.has_damaged_file = false;
        log_warn("moved this member's previous data", LOG_STR("path", to));
    }
    free(to);
    return err;
}

int node_aside_keep_replaced(struct node *n)
{
    return aside_keep(n, REPLACED);
}

int node_aside_move(struct node *n, bool keeps)
{
    const char *member = n->paths.member;
    int err = aside_has(member, FORMER) ? node_aside_keep_replaced(n) : 0;
    err = err ? err : aside_move_log(n);
    err = err ? err
              : aside_rename(member, "store.mdb", member, "store.damaged.mdb");
    if (HAS_BUG(LIFE_BRANCH_DELETED)) {
        node_aside_delete_log(n);
        aside_unlink(member, "store.damaged.mdb");
    }
    unlink(n->paths.epochs);
    /* Both describe the revisions of the other branch, even if another build
     * has written them. */
    if (keeps) {
        aside_unlink(member, "times");
        aside_unlink(member, "callers");
    }
    return err     ? err
           : keeps ? aside_keep(n, FORMER)
                   : aside_rename(member, FORMER, member, REPLACED);
}

void node_aside_read_members(const struct node *n, struct members *ret)
{
    *ret = (struct members){0};
    DIR *data = opendir(n->config->data_dir);
    for (struct dirent *it; data && !ret->count && (it = readdir(data));) {
        char *dir = mem_printf("%s/%s", n->config->data_dir, it->d_name);
        struct buf json = BUF_INIT(MEMBERS_JSON_MAX);
        if (slice_starts(slice_str(it->d_name), slice_str(DIRECTORY_PREFIX)) &&
            aside_has(dir, FORMER) && aside_get(dir, "members", &json) &&
            members_from_json(buf_slice(&json), ret) != 0) {
            *ret = (struct members){0};
        }
        buf_release(&json);
        free(dir);
    }
    if (data) {
        closedir(data);
    }
}

/* ---- the comparison ---- */

/* False: the record is still there, and is compared again later. */
static bool aside_compare(struct node *n, const char *dir)
{
    struct aside_record r;
    if (!aside_read(dir, FORMER, &r)) {
        return true;
    }
    const struct lineage_comparison c =
        lineage_compare(&r.lineage, node_lineage(n));
    char *missing = aside_record_describe(&r, &c);
    if (c.relation == LINEAGE_DESCENDANT ||
        (missing && aside_put(dir, MISSING, slice_str(missing)) != 0)) {
        free(missing);
        return false;
    }
    if (missing) {
        log_error(
            "this member's previous data contains writes that the cluster does "
            "not have",
            LOG_STR("path", dir), LOG_STR("writes", missing),
            LOG_STR(
                "what-to-do",
                "copy the keys that you need, as described in "
                "docs/guides/diverged-clusters.md, then delete the directory"));
    } else if (c.relation == LINEAGE_UNKNOWN || r.lineage.count == 0 ||
               r.lineage.epochs[r.lineage.count - 1].id == 0) {
        /* Entries without an epoch id were compared only by their terms. */
        log_warn("cannot determine whether this member's previous data "
                 "contains writes that the cluster does not have",
                 LOG_STR("path", dir));
    } else {
        log_info("the cluster has every write that is recorded as committed in "
                 "this member's previous data",
                 LOG_STR("path", dir));
    }
    aside_unlink(dir, FORMER);
    free(missing);
    return true;
}

/* The files of a replacement are deleted only if they add nothing, or cannot be
 * read. */
static bool aside_compare_replaced(struct node *n)
{
    struct aside_record r;
    if (!aside_read(n->paths.member, REPLACED, &r)) {
        return true;
    }
    const struct lineage_comparison c =
        lineage_compare(&r.lineage, node_lineage(n));
    char *missing = aside_record_describe(&r, &c);
    bool keeps =
        missing || (r.lineage.revision > 1 && c.relation == LINEAGE_UNKNOWN);
    free(missing);
    if (keeps || c.relation == LINEAGE_DESCENDANT) {
        return keeps && aside_keep(n, REPLACED) == 0;
    }
    aside_unlink(n->paths.member, REPLACED);
    return true;
}

/* Compares the records if `compares`, and notes the first directory that has
 * missing writes. */
static void aside_scan(struct node *n, bool compares)
{
    struct node_aside *a = n->aside;
    free(a->path);
    free(a->missing);
    *a = (struct node_aside){
        .is_compared = compares ? aside_compare_replaced(n)
                                : !aside_has(n->paths.member, REPLACED)};
    DIR *data = opendir(n->config->data_dir);
    for (struct dirent *it; data && (it = readdir(data));) {
        if (!slice_starts(slice_str(it->d_name), slice_str(DIRECTORY_PREFIX))) {
            continue;
        }
        char *dir = mem_printf("%s/%s", n->config->data_dir, it->d_name);
        struct buf text = BUF_INIT(FILE_BYTES_MAX);
        a->is_compared &=
            compares ? aside_compare(n, dir) : !aside_has(dir, FORMER);
        if (a->path == NULL && !HAS_BUG(LIFE_ASIDE_UNREPORTED) &&
            aside_get(dir, MISSING, &text)) {
            a->path = mem_strdup(dir);
            a->missing = mem_strdup(buf_text(&text));
        }
        buf_release(&text);
        free(dir);
    }
    if (data) {
        closedir(data);
    }
}

void node_aside_tick(struct node *n)
{
    const struct node_aside *a = n->aside;
    const struct raft_status *now = replica_status(n->replica);
    bool has_caught_up = now->leader && !n->repair.lacks_store &&
                         mvcc_applied_term(n->store.mvcc) == now->term;
    if (a->is_compared ? a->path && !aside_has(a->path, MISSING)
                       : has_caught_up) {
        aside_scan(n, has_caught_up);
    }
}

bool node_aside_is_compared(const struct node *n)
{
    return n->aside->is_compared;
}

const char *node_aside_missing(const struct node *n, const char **ret_path)
{
    *ret_path = n->aside ? n->aside->path : NULL;
    return n->aside ? n->aside->missing : NULL;
}

void node_aside_start(struct node *n)
{
    aside_unlink(n->paths.member, FORMER);
    n->aside = mem_zalloc(sizeof *n->aside);
    aside_scan(n, false);
}

void node_aside_stop(struct node *n)
{
    if (n->aside) {
        free(n->aside->path);
        free(n->aside->missing);
        free(n->aside);
        n->aside = NULL;
    }
}
