/*
 * Restores a member of a new cluster from a snapshot. First it writes
 *
 *   <data-dir>/member.part/store.mdb   the store
 *   <data-dir>/member.part/wal/        a log that begins after the store
 *   (or <wal-dir>.part/)
 *
 * When both are synced, they are renamed, the log first. After a crash between
 * the two renames there is a log without a store, which is rejected at startup.
 *
 * The log has no entries, only a snapshot record. Its index is one above that
 * of the configuration changes with which a new member begins. So a member of
 * the same cluster that was not restored lags behind, and the leader sends it a
 * snapshot. With equal indexes its empty store would remain unnoticed.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/address.h"
#include "base/err.h"
#include "base/file.h"
#include "base/mem.h"
#include "internal.h"
#include "mvcc/mvcc.h"
#include "replica/replica.h"
#include "snapshot/snapshot.h"
#include "wal/wal.h"

#define PART_NAME "member.part"

enum { FIRST_TERM = 1, HASH_SIZE = 32, WAIT_US = 1000 };

struct restore {
    const struct restore_options *o;
    struct members members;
    uint64_t own_id;
    char *part; /* temporary directory, which is renamed to `member` */
    char *member;
    char *store;    /* inside `part` */
    char *wal_part; /* inside `part`, or <wal-dir>.part */
    bool own_wal;   /* wal_dir was given */
    bool made;      /* the data directory did not exist */
    atomic_int failed;
};

static bool has_wal_dir(const struct restore_options *o)
{
    return o->wal_dir && o->wal_dir[0];
}

/* ---- the member ---- */

static bool restore_run_same_urls(const struct member *m, const char *list)
{
    char *text = mem_strdup(list), *rest = NULL;
    char *urls[MEMBER_URLS_MAX];
    uint32_t count = 0;
    bool same = true;
    for (char *u = strtok_r(text, ",", &rest); u;
         u = strtok_r(NULL, ",", &rest)) {
        if (count == MEMBER_URLS_MAX) {
            same = false;
            break;
        }
        urls[count++] = u;
    }
    same = same && address_urls_match(m->peer_urls, m->peer_url_count, urls,
                                      count, address_url_resolves_alike);
    free(text);
    return same;
}

static int restore_run_find_self(struct restore *r)
{
    const struct restore_options *o = r->o;
    const char *why = NULL;
    if (members_parse(o->initial_cluster, o->token, &r->members, &why) != 0) {
        return restore_fail(ERR_INVALID, "--initial-cluster=%s: %s",
                            o->initial_cluster, why);
    }
    const struct member *self = NULL;
    for (uint32_t i = 0; i < r->members.count; i++) {
        if (strcmp(r->members.list[i].name, o->name) == 0) {
            self = &r->members.list[i];
        }
    }
    if (self == NULL) {
        return restore_fail(ERR_INVALID,
                            "couldn't find local name \"%s\" in the initial "
                            "cluster configuration",
                            o->name);
    }
    if (!restore_run_same_urls(self, o->advertise_peer_urls)) {
        return restore_fail(ERR_INVALID,
                            "the URLs for %s in --initial-cluster do not match "
                            "--initial-advertise-peer-urls=%s",
                            o->name, o->advertise_peer_urls);
    }
    r->own_id = self->id;
    return 0;
}

/* ---- the snapshot ---- */

static char *hash_text(const uint8_t hash[HASH_SIZE])
{
    struct buf text = BUF_INIT(1024);
    for (int i = 0; i < HASH_SIZE; i++) {
        buf_printf(&text, "%s%u", i ? " " : "", hash[i]);
    }
    return buf_detach_text(&text);
}

static int restore_run_check_hash(const struct restore_options *o)
{
    uint8_t expected[HASH_SIZE], actual[HASH_SIZE];
    int err = snapshot_check_hash(o->snapshot, expected, actual);
    if (err == ERR_NOT_FOUND) {
        return restore_fail(ERR_INVALID, "snapshot missing hash but "
                                         "--skip-hash-check=false");
    }
    if (err != ERR_CORRUPT) {
        return err ? restore_fail_snapshot(err, o->snapshot) : 0;
    }
    char *wanted = hash_text(expected);
    char *got = hash_text(actual);
    restore_fail(err, "expected sha256 [%s], got [%s]", wanted, got);
    free(wanted);
    free(got);
    return err;
}

static int check_snapshot(const struct restore_options *o)
{
    int fd = open(o->snapshot, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0) {
        bool missing = errno == ENOENT;
        return restore_fail(
            missing ? ERR_NOT_FOUND : ERR_IO, "open %s: %s", o->snapshot,
            missing ? "no such file or directory" : strerror(errno));
    }
    close(fd);
    return o->skip_hash_check ? 0 : restore_run_check_hash(o);
}

/* ---- the store ---- */

static uint64_t first_index(const struct restore *r)
{
    return r->members.count + 1;
}

/* Sets the error text. If there is too little space for the store, different
 * calls may fail with different errors, so the free space is checked
 * afterwards. It is not checked before, because the store's size is unknown. */
static int restore_run_explain(const struct restore *r, int err)
{
    struct stat snapshot;
    unlink(r->store);
    if (stat(r->o->snapshot, &snapshot) == 0 &&
        (err == ERR_IO || err == ERR_NO_SPACE) &&
        restore_directory_check_room(r->part, (uint64_t)snapshot.st_size) !=
            0) {
        return ERR_NO_SPACE;
    }
    return restore_fail_snapshot(err, r->o->snapshot);
}

/* Writes a snapshot of the store file that was given in place of one. */
static int restore_run_export(const struct restore *r, const char *path)
{
    int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0) {
        return restore_fail(ERR_IO, "%s: %s", path, strerror(errno));
    }
    int err = restore_trim(r->o->snapshot, r->part, 0, NULL, NULL, fd);
    close(fd);
    return err;
}

static int restore_run_make_store(struct restore *r, const char *snapshot)
{
    const struct mvcc_restore how = {
        .index = first_index(r),
        .term = FIRST_TERM,
        .bump_revision = r->o->bump_revision,
    };
    struct mvcc_restored restored;
    int err = mvcc_restore(snapshot, r->store, &how, &restored);
    if (err != 0) {
        return restore_run_explain(r, err);
    }
    return restore_begin_history(r->part, &r->members, &restored);
}

static int restore_run_make_store_of_any(struct restore *r)
{
    if (!restore_is_store(r->o->snapshot)) {
        return restore_run_make_store(r, r->o->snapshot);
    }
    char *path = mem_printf("%s/export.db", r->part);
    int err = restore_run_export(r, path);
    err = err ? err : restore_run_make_store(r, path);
    unlink(path);
    free(path);
    return err;
}

/* ---- the log ---- */

/* Called on the log's writer thread. */
static void restore_run_log_failed(void *ctx, int err, const char *text)
{
    atomic_store((atomic_int *)ctx, err);
}

static int restore_run_make_log(struct restore *r)
{
    const struct wal_config config = {
        .dir = r->wal_part, .fatal = restore_run_log_failed, .ctx = &r->failed};
    const struct wal_identity who = {r->own_id, r->members.cluster_id};
    const uint8_t mark = WAL_MARK_INSTALL;
    struct wal *w;
    int err = wal_create(&config, &who, &w);
    if (err != 0) {
        return restore_fail(err, "%s", wal_error_text());
    }
    wal_snapshot(w, first_index(r), FIRST_TERM, slice_of(&mark, 1));
    wal_hard_state(w, FIRST_TERM, 0, first_index(r));
    uint64_t sequence = wal_submit(w, true);
    while (err == 0 && wal_durable(w) < sequence) {
        usleep(WAIT_US);
        err = atomic_load(&r->failed);
    }
    wal_close(w);
    return err ? restore_fail(err, "cannot write the log in %s: %s",
                              r->wal_part, err_text(err))
               : 0;
}

/* ---- the directories ---- */

static int check_directories(const struct restore_options *o)
{
    if (restore_directory_check_empty(o->data_dir, PART_NAME) != 0) {
        return restore_fail(ERR_EXISTS,
                            "data-dir \"%s\" not empty or could not be read",
                            o->data_dir);
    }
    if (has_wal_dir(o) && access(o->wal_dir, F_OK) == 0) {
        return restore_fail(ERR_EXISTS, "wal-dir \"%s\" exists", o->wal_dir);
    }
    return 0;
}

static int make_directories(struct restore *r)
{
    const struct restore_options *o = r->o;
    bool made;
    r->part = mem_printf("%s/" PART_NAME, o->data_dir);
    r->member = mem_printf("%s/member", o->data_dir);
    r->store = mem_printf("%s/store.mdb", r->part);
    r->own_wal = has_wal_dir(o);
    r->wal_part = r->own_wal ? mem_printf("%s.part", o->wal_dir)
                             : mem_printf("%s/wal", r->part);
    int err = restore_directory_make(o->data_dir, &r->made);
    if (err == 0) {
        file_remove_tree(r->part); /* left by an interrupted restore */
        err = restore_directory_make(r->part, &made);
    }
    if (err == 0 && r->own_wal) {
        file_remove_tree(r->wal_part);
        err = restore_directory_make(r->wal_part, &made);
    }
    return err;
}

static int restore_run_put_in_place(struct restore *r)
{
    const char *wal_dir = r->o->wal_dir;
    int err = restore_directory_sync(r->part);
    if (err == 0 && r->own_wal) {
        if (rename(r->wal_part, wal_dir) != 0) {
            return restore_fail(ERR_IO, "cannot rename %s to %s: %s",
                                r->wal_part, wal_dir, strerror(errno));
        }
        err = restore_directory_sync_above(wal_dir);
    }
    if (err == 0 && rename(r->part, r->member) != 0) {
        err = restore_fail(ERR_IO, "cannot rename %s to %s: %s", r->part,
                           r->member, strerror(errno));
    }
    if (err != 0 && r->own_wal) {
        file_remove_tree(wal_dir);
    }
    return err ? err : restore_directory_sync(r->o->data_dir);
}

static void remove_parts(struct restore *r)
{
    if (r->part == NULL) {
        return;
    }
    file_remove_tree(r->part);
    if (r->own_wal) {
        file_remove_tree(r->wal_part);
    }
    if (r->made) {
        rmdir(r->o->data_dir);
    }
}

static void report_members(const struct restore *r)
{
    for (uint32_t i = 0; r->o->on_member && i < r->members.count; i++) {
        const struct member *m = &r->members.list[i];
        struct buf urls = BUF_INIT(1 << 20);
        for (uint32_t k = 0; k < m->peer_url_count; k++) {
            buf_printf(&urls, "%s%s", k ? "," : "", m->peer_urls[k]);
        }
        r->o->on_member(r->o->ctx, r->members.cluster_id, m->id,
                        buf_text(&urls));
        buf_release(&urls);
    }
}

int restore_run(const struct restore_options *options)
{
    struct restore r = {.o = options};
    int err = restore_run_find_self(&r);
    if (err == 0) {
        err = check_directories(options);
    }
    if (err == 0) {
        err = check_snapshot(options);
    }
    if (err == 0) {
        err = make_directories(&r);
    }
    if (err == 0) {
        err = restore_run_make_store_of_any(&r);
    }
    if (err == 0) {
        err = restore_run_make_log(&r);
    }
    if (err == 0) {
        report_members(&r);
        err = restore_run_put_in_place(&r);
    }
    if (err != 0) {
        remove_parts(&r);
    }
    members_release(&r.members);
    free(r.part);
    free(r.member);
    free(r.store);
    free(r.wal_part);
    return err;
}
