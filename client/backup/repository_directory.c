/* The driver for repositories in a directory. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/err.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/pace.h"
#include "repository.h"

struct directory {
    char *path;
};

static int repository_directory_explain(const char *path, const char *name,
                                        struct buf *why)
{
    int number = errno;
    bool is_denied = number == EACCES || number == EPERM;
    const char *slash = *name ? "/" : "";
    if (is_denied) {
        buf_printf(why,
                   "%s%s%s: %s: user %u needs read and write permission (run "
                   "chown %u on it)",
                   path, slash, name, strerror(number), geteuid(), geteuid());
    } else {
        buf_printf(why, "%s%s%s: %s", path, slash, name, strerror(number));
    }
    return number == ENOSPC || number == EDQUOT ? ERR_NO_SPACE
           : number == ENOENT                   ? ERR_NOT_FOUND
           : is_denied                          ? ERR_DENIED
                                                : ERR_IO;
}

int repository_directory_open(const char *path, bool for_writing,
                              void **ret_ctx, struct buf *why)
{
    struct stat st;
    if (for_writing && mkdir(path, 0700) != 0 && errno != EEXIST) {
        return repository_directory_explain(path, "", why);
    }
    if (stat(path, &st) != 0) {
        return repository_directory_explain(path, "", why);
    }
    if (!S_ISDIR(st.st_mode)) {
        errno = ENOTDIR;
        return repository_directory_explain(path, "", why);
    }
    if (for_writing && access(path, W_OK | X_OK) != 0) {
        return repository_directory_explain(path, "", why);
    }
    struct directory *f = mem_zalloc(sizeof *f);
    f->path = mem_strdup(path);
    *ret_ctx = f;
    return 0;
}

static void close_directory(void *ctx)
{
    struct directory *f = ctx;
    free(f->path);
    free(f);
}

static int
repository_directory_list(void *ctx,
                          void (*add)(void *repository_directory_list,
                                      const struct repository_file *f),
                          void *to, struct buf *why)
{
    struct directory *f = ctx;
    struct dirent *e;
    struct stat st;
    DIR *dir = opendir(f->path);
    if (!dir) {
        return repository_directory_explain(f->path, "", why);
    }
    while ((e = readdir(dir))) {
        if (fstatat(dirfd(dir), e->d_name, &st, 0) == 0 &&
            S_ISREG(st.st_mode)) {
            add(to, &(struct repository_file){e->d_name, (uint64_t)st.st_size,
                                              st.st_mtime});
        }
    }
    closedir(dir);
    return 0;
}

/* Only the owner of a file may date it; without the date nothing else fails. */
static void repository_directory_date(void *ctx, const char *name,
                                      time_t stored)
{
    struct directory *f = ctx;
    char *path = mem_printf("%s/%s", f->path, name);
    utimensat(AT_FDCWD, path,
              (struct timespec[]){{.tv_nsec = UTIME_OMIT}, {.tv_sec = stored}},
              0);
    free(path);
}

static int repository_directory_put(void *ctx, const char *name,
                                    const char *path, struct buf *why)
{
    struct directory *f = ctx;
    char *to = mem_printf("%s/%s", f->path, name);
    int err = 0;
    if (rename(path, to) != 0 || file_sync_name(to) != 0) {
        err = repository_directory_explain(f->path, name, why);
    }
    free(to);
    return err;
}

static int repository_directory_get(void *ctx, const char *name, FILE *into,
                                    struct buf *why)
{
    struct directory *f = ctx;
    char *path = mem_printf("%s/%s", f->path, name), block[1 << 16];
    FILE *from = fopen(path, "re");
    free(path);
    if (!from) {
        return repository_directory_explain(f->path, name, why);
    }
    int err = 0;
    struct pace pace = {0};
    for (size_t n; !err && (n = fread(block, 1, sizeof block, from)) > 0;) {
        if (fwrite(block, 1, n, into) != n ||
            pace_file(&pace, fileno(into)) != 0) {
            buf_printf(why, "cannot write the copy of %s: %s", name,
                       strerror(errno));
            err = errno == ENOSPC ? ERR_NO_SPACE : ERR_IO;
        }
    }
    if (!err && ferror(from)) {
        err = repository_directory_explain(f->path, name, why);
    }
    fclose(from);
    return err;
}

static int repository_directory_remove_file(void *ctx, const char *name,
                                            struct buf *why)
{
    struct directory *f = ctx;
    char *path = mem_printf("%s/%s", f->path, name);
    int err = unlink(path) == 0 || errno == ENOENT
                  ? 0
                  : repository_directory_explain(f->path, name, why);
    free(path);
    return err;
}

const struct repository_driver repository_directory_driver = {
    .list = repository_directory_list,
    .date = repository_directory_date,
    .put = repository_directory_put,
    .get = repository_directory_get,
    .remove = repository_directory_remove_file,
    .close = close_directory,
};
