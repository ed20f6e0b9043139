/* Reads and writes the files of notes.h. */
#include "notes.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/file.h"
#include "base/log.h"
#include "base/mem.h"

enum { RETRY_S = 60 }; /* after a failure to write */

static int notes_write_bytes(const char *path, int flags, struct slice bytes)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC | flags, 0600);
    bool is_written = fd >= 0 && file_write(fd, bytes) == 0 &&
                      (flags == O_APPEND || fdatasync(fd) == 0);
    int failure = is_written ? 0 : errno;
    if (fd >= 0) {
        close(fd);
    }
    return failure;
}

/* The temporary file for a whole list, which then replaces the file. */
static char *notes_temporary_path(const char *path)
{
    return mem_printf("%s.new", path);
}

/* On a thread of the pool. Appended records are not synced: a power failure may
 * lose those of the last seconds. */
static void notes_write_file(void *ctx)
{
    struct notes *f = ctx;
    if (f->is_whole) {
        char *temporary = notes_temporary_path(f->path);
        f->failure =
            notes_write_bytes(temporary, O_TRUNC, buf_slice(&f->bytes));
        if (f->failure == 0 && rename(temporary, f->path) != 0) {
            f->failure = errno;
        }
        free(temporary);
    } else {
        f->failure = notes_write_bytes(f->path, O_APPEND, buf_slice(&f->bytes));
    }
    sem_post(&f->written);
}

/* The message is `before`, the kind's name and `after`. */
static void notes_log(const char *path, const struct notes_kind *kind,
                      const char *before, const char *after,
                      struct log_field cause)
{
    char *text = mem_printf("%s%s%s", before, kind->name, after);
    log_warn(text, LOG_STR("path", path), cause);
    free(text);
}

static void notes_on_written(void *ctx)
{
    struct notes *f = ctx;
    sem_wait(&f->written);
    f->is_busy = false;
    buf_reset(&f->bytes, 4096);
    if (f->failure) {
        /* the file may end in a partial record */
        f->kind->encode_again(f->list);
        f->retry_s = f->begun_s + RETRY_S;
    }
    if (f->failure && !f->was_told) {
        notes_log(f->path, f->kind, "cannot save ", "",
                  LOG_STR("error", strerror(f->failure)));
    }
    f->was_told = f->failure != 0;
}

void notes_open(struct notes *f, struct loop *l, const char *directory,
                const struct notes_kind *kind, void *list)
{
    struct buf bytes = BUF_INIT(kind->bytes_max + (128 << 10));
    char *path = mem_printf("%s/%s", directory, kind->file);
    *f = (struct notes){.kind = kind, .list = list, .loop = l, .path = path};
    sem_init(&f->written, 0, 0);
    buf_init(&f->bytes, kind->bytes_max);
    int failure = file_read(path, &bytes);
    if (failure && failure != ENOENT) {
        notes_log(path, kind, "cannot read ", "; starting with an empty list",
                  LOG_STR("error", strerror(failure)));
    } else if (!failure && kind->decode(list, buf_slice(&bytes)) != 0) {
        if (kind->revision) {
            notes_log(path, kind, "",
                      " are damaged; keeping those before the damage",
                      LOG_INT("last-revision", kind->revision(list)));
        } else {
            notes_log(path, kind, "", " are damaged; ignoring the file",
                      LOG_UINT("bytes", bytes.size));
        }
    }
    buf_release(&bytes);
}

static bool notes_encode(struct notes *f, int64_t now_s)
{
    f->is_whole = f->kind->encode(f->list, now_s, &f->bytes);
    return f->bytes.size > 0;
}

void notes_save(struct notes *f, int64_t now_s)
{
    if (!f->is_busy && now_s >= f->retry_s && notes_encode(f, now_s)) {
        f->is_busy = true;
        f->begun_s = now_s;
        loop_offload(f->loop, notes_write_file, notes_on_written, f);
    }
}

void notes_close(struct notes *f)
{
    if (f->is_busy) {
        /* waits for the thread, since the loop has ended */
        notes_on_written(f);
    }
    if (notes_encode(f, 0)) {
        notes_write_file(f);
        notes_on_written(f);
    }
    buf_release(&f->bytes);
    sem_destroy(&f->written);
    free(f->path);
}

static void notes_delete_file(const char *path, const struct notes_kind *kind)
{
    if (unlink(path) != 0 && errno != ENOENT) {
        notes_log(path, kind, "cannot delete ", "",
                  LOG_STR("error", strerror(errno)));
    }
}

void notes_delete(const char *directory, const struct notes_kind *kind)
{
    char *path = mem_printf("%s/%s", directory, kind->file);
    char *temporary = notes_temporary_path(path);
    notes_delete_file(path, kind);
    notes_delete_file(temporary, kind);
    free(path);
    free(temporary);
}
