#include "leftovers.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/err.h"
#include "base/file.h"
#include "base/mem.h"
#include "scratch.h"

#define NOTE_PREFIX ".cofre-storing-"
enum {
    ABANDONED_S = 24 * 3600, /* older leftovers belong to no running command */
    NOTE_MAX_S =
        30 * 24 * 3600, /* the repository of an older note is not in use */
};

/* ---- the repository's files ---- */

struct leftovers_files {
    struct repository_backup *backups, *sums;
    size_t backup_count, sum_count;
};

static void leftovers_add(struct repository_backup **all, size_t *count,
                          const struct repository_backup *b)
{
    *all = mem_realloc(*all, (*count + 1) * sizeof **all);
    (*all)[(*count)++] = *b;
}

static void leftovers_add_file(void *ctx, const struct repository_file *f)
{
    struct leftovers_files *files = ctx;
    struct repository_backup b;
    size_t size = strlen(f->name), end = strlen(REPOSITORY_SUM_END);
    if (repository_parse_name(f->name, &b)) {
        leftovers_add(&files->backups, &files->backup_count, &b);
    } else if (size > end &&
               strcmp(f->name + size - end, REPOSITORY_SUM_END) == 0) {
        char *name = strndup(f->name, size - end);
        if (repository_parse_name(name, &b)) {
            b.made = f->stored;
            leftovers_add(&files->sums, &files->sum_count, &b);
        }
        free(name);
    }
}

/* Removes the checksum of `name`, or, if that is NULL, those that were stored
 * before `before`, unless the backup exists. */
static int leftovers_remove_sums(struct repository *d, const char *name,
                                 time_t before, struct buf *why)
{
    struct leftovers_files files = {0};
    int err = d->driver->list(d->ctx, leftovers_add_file, &files, why);
    for (size_t i = 0; !err && i < files.sum_count; i++) {
        const struct repository_backup *sum = &files.sums[i];
        bool is_chosen = name ? strcmp(sum->name, name) == 0
                              : sum->made && sum->made < before;
        if (is_chosen && !repository_has_backup(
                             files.backups, files.backup_count, sum->name)) {
            char *file = mem_printf("%s" REPOSITORY_SUM_END, sum->name);
            err = d->driver->remove(d->ctx, file, why);
            free(file);
        }
    }
    free(files.backups);
    free(files.sums);
    return err;
}

/* True if another attempt would have the same result. */
static bool leftovers_is_final(int err)
{
    return err == 0 || err == ERR_DENIED || err == ERR_UNSUPPORTED;
}

/* `name` NULL: those of all backups, stored before `before`. False: try again
 * later. */
static bool leftovers_remove(struct repository *d, const char *name,
                             time_t before)
{
    struct buf why = BUF_INIT(REPOSITORY_WHY_MAX);
    int err = d->driver->abort_uploads
                  ? d->driver->abort_uploads(d->ctx, name, before, &why)
                  : 0;
    int sum_err = leftovers_remove_sums(d, name, before, &why);
    buf_release(&why);
    return leftovers_is_final(err) && leftovers_is_final(sum_err);
}

/* ---- notes ---- */

/* Reads the name of a backup of this repository. False: the note has none. */
static bool leftovers_read_note(const struct repository *d, int fd,
                                struct repository_backup *ret)
{
    char text[4096];
    ssize_t size = read(fd, text, sizeof text - 1);
    text[size > 0 ? size : 0] = 0;
    size_t place = strlen(d->text);
    return strncmp(text, d->text, place) == 0 && text[place] == '\n' &&
           repository_parse_name(text + place + 1, ret);
}

/* Handles the notes of processes that have exited. */
static void leftovers_visit_notes(struct repository *d)
{
    struct dirent *e;
    struct stat st;
    struct repository_backup b;
    DIR *dir = opendir(d->scratch);
    while (dir && (e = readdir(dir))) {
        if (strncmp(e->d_name, NOTE_PREFIX, strlen(NOTE_PREFIX)) != 0) {
            continue;
        }
        int fd =
            openat(dirfd(dir), e->d_name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
        if (fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) == 0 &&
            fstat(fd, &st) == 0) {
            bool is_done = leftovers_read_note(d, fd, &b)
                               ? leftovers_remove(d, b.name, 0)
                               : st.st_mtime < clock_unix_s() - NOTE_MAX_S;
            if (is_done) {
                unlinkat(dirfd(dir), e->d_name, 0);
            }
        }
        if (fd >= 0) {
            close(fd);
        }
    }
    if (dir) {
        closedir(dir);
    }
}

/* The process has no time for many attempts, and the next command continues. */
static void leftovers_hurry(struct repository *d, bool is_hurried)
{
    if (d->driver->hurry) {
        d->driver->hurry(d->ctx, is_hurried);
    }
}

/* Called when a signal terminates the process. The checksum remains, because
 * the server may still complete a request of another thread. */
static void leftovers_on_signal(void *ctx)
{
    struct leftovers_note *n = ctx;
    struct buf why = BUF_INIT(REPOSITORY_WHY_MAX);
    leftovers_hurry(n->repository, true);
    n->repository->driver->abort_uploads(n->repository->ctx, n->name, 0, &why);
    buf_release(&why);
}

/* Without a note the leftovers of a crash are removed after a day. */
static void leftovers_write_note(struct leftovers_note *n)
{
    char *text = mem_printf("%s\n%s", n->repository->text, n->name);
    n->path = mem_printf("%s/" NOTE_PREFIX "XXXXXX", n->repository->scratch);
    n->fd = mkostemp(n->path, O_CLOEXEC);
    if (n->fd >= 0 && (flock(n->fd, LOCK_EX) != 0 ||
                       file_write(n->fd, slice_str(text)) != 0)) {
        unlink(n->path);
    }
    free(text);
}

void leftovers_begin(struct leftovers_note *n, struct repository *d,
                     const char *name)
{
    *n = (struct leftovers_note){.repository = d, .name = name, .fd = -1};
    leftovers_hurry(d, true);
    leftovers_remove(d, NULL, clock_unix_s() - ABANDONED_S);
    if (d->driver->abort_uploads) {
        leftovers_visit_notes(d);
        leftovers_write_note(n);
        scratch_at_signal(leftovers_on_signal, n);
    }
    leftovers_hurry(d, false);
}

void leftovers_end(struct leftovers_note *n, bool is_stored)
{
    scratch_at_signal(NULL, NULL);
    leftovers_hurry(n->repository, true);
    bool is_done = is_stored || leftovers_remove(n->repository, n->name, 0);
    leftovers_hurry(n->repository, false);
    if (n->fd >= 0) {
        if (is_done) {
            unlink(n->path);
        }
        close(n->fd);
    }
    free(n->path);
}
