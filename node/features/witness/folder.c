/*
 * The witness in a directory that all members have mounted, such as a share of a
 * NAS. Each version of the state is a file of its own, whose name is the number
 * of the version. A new version is written under a temporary name, synced, and
 * then gets its number by link(), which fails if another member was faster. NFS
 * and local file systems execute this atomically.
 *
 * Most SMB shares have no link(). Linux's client accepts RENAME_NOREPLACE, but
 * checks the name itself and asks the server to replace it; only O_EXCL is
 * atomic there. So a version is claimed by creating its file empty, and then
 * filled. A reader that finds an empty newest version, whose writer may have
 * crashed, supersedes it: the reader claims the next number first, and then
 * fills it with the newest version that is not empty. A writer fills its file
 * first, and then verifies that the next number is free. Thus either the reader
 * copies the writer's bytes, or the writer does not report a success.
 *
 * A client of NFS may show an outdated list of the directory. So a read continues
 * with the following numbers until one does not exist, and a replacement relies
 * on the server alone. Old versions are deleted, so a member that was suspended
 * for long may get a number that has become free again; it recognizes that by
 * the much higher numbers in the directory.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/bug.h"
#include "base/err.h"
#include "base/file.h"
#include "base/rng.h"
#include "internal.h"

enum {
    FOLDER_VERSIONS_KEPT = 1000,
    /* A reader waits this often and this long for an empty version. */
    FOLDER_WAITS_MAX = 10,
    FOLDER_WAIT_US = 50000,
    FOLDER_TEMPORARY_S = 24 * 3600, /* age at which left files are deleted */
};

static const char folder_temporary[] = "new.";

/* One operation. Its thread uses nothing else, because it may outlive the
 * node. */
struct folder_work {
    struct lookup lookup;
    struct witness_folder *folder; /* only used on the loop */
    char *path;
    bool replaces, verifies;
    uint64_t version; /* read or seen; 0: nothing is stored */
    char temporary[32];
    struct buf bytes;
    int err;
    char *why;
};

struct witness_folder {
    struct witness_storage base;
    struct witness_storage_done done;
    struct loop *loop;
    char *path;
    struct rng names;         /* draws unique names for temporary files */
    struct folder_work *work; /* under way; NULL: none */
};

/* ---- on the thread of the operation ---- */

static void folder_fail(struct folder_work *k, const char *what)
{
    k->err = ERR_IO;
    k->why = mem_printf("%s: %s: %s", k->path, what, strerror(errno));
}

static char *folder_file(const struct folder_work *k, uint64_t version)
{
    return mem_printf("%s/%" PRIu64, k->path, version);
}

/* Deletes a temporary file that a member has left when it crashed. */
static void folder_clean(int dir, const char *name)
{
    struct stat st;
    if (fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
        st.st_mtime + FOLDER_TEMPORARY_S < time(NULL)) {
        unlinkat(dir, name, 0);
    }
}

/* The highest version in the list of the directory; 0: none. */
static int folder_newest(struct folder_work *k, uint64_t *ret_version)
{
    DIR *dir = opendir(k->path);
    if (dir == NULL) {
        folder_fail(k, "cannot be read");
        return ERR_IO;
    }
    uint64_t newest = 0;
    struct dirent *entry;
    while ((errno = 0, entry = readdir(dir)) != NULL) {
        char *end;
        uint64_t version = strtoull(entry->d_name, &end, 10);
        if (strncmp(entry->d_name, folder_temporary,
                    sizeof folder_temporary - 1) == 0) {
            folder_clean(dirfd(dir), entry->d_name);
        } else if (*end == '\0' && version > newest) {
            newest = version;
        }
    }
    if (errno) {
        folder_fail(k, "cannot be listed");
    }
    closedir(dir);
    *ret_version = newest;
    return k->err;
}

/* 0 or an errno. Replaces k->bytes only on success. */
static int folder_read_version(struct folder_work *k, uint64_t version)
{
    char *path = folder_file(k, version);
    struct buf bytes = BUF_INIT(WITNESS_STATE_BYTES_MAX);
    int err = file_read(path, &bytes);
    free(path);
    if (err) {
        buf_release(&bytes);
        return err;
    }
    buf_release(&k->bytes);
    k->bytes = bytes;
    k->version = version;
    return 0;
}

/* Gives a file the permissions of the directory, because the members may run as
 * different users. The owner of the directory decides who may use it. */
static int folder_create(const struct folder_work *k, const char *path)
{
    struct stat st;
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666);
    if (fd >= 0 && stat(k->path, &st) == 0) {
        fchmod(fd, st.st_mode & 0666); /* without effect on some shares */
    }
    return fd;
}

/* Writes k->bytes to a new file, and closes it. 0 or an errno. */
static int folder_fill(const struct folder_work *k, int fd)
{
    int number =
        file_write(fd, buf_slice(&k->bytes)) == 0 && fsync(fd) == 0 ? 0 : errno;
    return close(fd) != 0 && number == 0 ? errno : number;
}

/* Creates the empty file of a version. The descriptor, or -1 and errno. */
static int folder_claim(const struct folder_work *k, uint64_t version)
{
    char *path = folder_file(k, version);
    int fd = folder_create(k, path), number = errno;
    free(path);
    errno = number;
    return fd;
}

/* Fills the claimed `version`. 0 or an errno; EBUSY: a reader has superseded
 * it, with these bytes or with older ones. */
static int folder_fill_claim(const struct folder_work *k, int fd,
                             uint64_t version)
{
    char *next = folder_file(k, version + 1);
    int number = folder_fill(k, fd);
    if (number == 0) {
        /* access(2) would ignore the capabilities of the process. */
        number = stat(next, &(struct stat){0}) == 0 ? EBUSY
                 : errno == ENOENT                  ? 0
                                                    : errno;
    }
    free(next);
    return number;
}

/* The newest version, k->version, is empty: makes the next one of the newest
 * that is not. 0 or an errno. */
static int folder_supersede(struct folder_work *k)
{
    uint64_t claimed = k->version + 1;
    int number = 0, fd = folder_claim(k, claimed);
    if (fd < 0) {
        return errno;
    }
    for (uint64_t v = k->version; v > 0 && !number && !k->bytes.size; v--) {
        number = folder_read_version(k, v);
    }
    if (number) {
        close(fd);
        return number;
    }
    k->version = claimed;
    number = folder_fill_claim(k, fd, claimed);
    return number == 0 && file_sync_folder(k->path) != 0 ? errno : number;
}

static void folder_read(struct folder_work *k)
{
    uint64_t newest;
    if (folder_newest(k, &newest) != 0) {
        return;
    }
    int err = newest ? folder_read_version(k, newest) : 0;
    for (uint32_t waits = 0;; waits++) {
        while (err == 0) {
            err = folder_read_version(k, k->version + 1);
        }
        if (err != ENOENT || k->version == 0 || k->bytes.size) {
            break;
        }
        if (waits == FOLDER_WAITS_MAX) {
            err = folder_supersede(k);
            break;
        }
        usleep(FOLDER_WAIT_US); /* the writer usually fills it soon */
        err = folder_read_version(k, k->version);
    }
    if (err != ENOENT && err != 0) {
        errno = err;
        folder_fail(k, "the state cannot be read");
    }
}

/* Makes `temporary`, which has k->bytes, the file of `version`. 0 or an errno;
 * EEXIST: another member was faster. */
static int folder_name(const struct folder_work *k, const char *temporary,
                       uint64_t version)
{
    char *path = folder_file(k, version);
    int number = link(temporary, path) == 0 ? 0 : errno;
    bool has_no_links = number == EPERM || number == EOPNOTSUPP ||
                        number == ENOSYS || number == EMLINK;
    if (has_no_links && HAS_BUG(LIFE_RENAME_TRUSTED)) {
        number = renameat2(AT_FDCWD, temporary, AT_FDCWD, path,
                           RENAME_NOREPLACE) == 0
                     ? 0
                     : errno;
    } else if (has_no_links) {
        int fd = folder_claim(k, version);
        number = fd < 0 ? errno : folder_fill_claim(k, fd, version);
    }
    free(path);
    return number;
}

static void folder_drop_oldest(const struct folder_work *k)
{
    if (k->version > FOLDER_VERSIONS_KEPT) {
        char *old = folder_file(k, k->version - FOLDER_VERSIONS_KEPT);
        unlink(old);
        free(old);
    }
}

static void folder_replace(struct folder_work *k)
{
    char *temporary = mem_printf("%s/%s", k->path, k->temporary);
    uint64_t next = k->version + 1, newest;
    int fd = folder_create(k, temporary);
    int err = fd < 0 ? errno : folder_fill(k, fd);
    if (err) {
        errno = err;
        folder_fail(k, "cannot be written");
    } else if ((err = folder_name(k, temporary, next)) == EEXIST) {
        k->err = ERR_EXISTS;
    } else if (err) {
        errno = err;
        folder_fail(k, "cannot store a new version");
    } else if (file_sync_folder(k->path) != 0) {
        folder_fail(k, "cannot be synced");
    } else if (folder_newest(k, &newest) == 0 &&
               newest > next + FOLDER_VERSIONS_KEPT / 2) {
        k->err = ERR_EXISTS;
    }
    if (k->err == 0 && k->verifies && folder_name(k, temporary, next) == 0) {
        k->err = ERR_UNSUPPORTED;
        k->why = mem_printf("%s: the file system overwrites existing files in an operation that must not overwrite them",
                            k->path);
    }
    unlink(temporary);
    if (k->err == 0) {
        folder_drop_oldest(k);
    }
    free(temporary);
}

static void folder_run(struct lookup *q)
{
    struct folder_work *k = container_of(q, struct folder_work, lookup);
    /* Only the directory itself is created: if its parent is missing, the share is
     * not mounted. */
    if (mkdir(k->path, 0777) != 0 && errno != EEXIST) {
        folder_fail(k, "cannot be created");
    } else if (k->replaces) {
        folder_replace(k);
    } else {
        folder_read(k);
    }
}

/* ---- on the loop ---- */

static void folder_work_free(struct folder_work *k)
{
    buf_release(&k->bytes);
    free(k->path);
    free(k->why);
    free(k);
}

static void folder_discard(struct lookup *q)
{
    folder_work_free(container_of(q, struct folder_work, lookup));
}

static void folder_done(struct lookup *q)
{
    struct folder_work *k = container_of(q, struct folder_work, lookup);
    const struct witness_storage_done *done = &k->folder->done;
    struct witness_version version = {""};
    k->folder->work = NULL;
    if (k->version) {
        snprintf(version.text, sizeof version.text, "%" PRIu64, k->version);
    }
    if (k->replaces) {
        done->replaced(done->ctx, k->err, k->why);
    } else {
        done->read(done->ctx, k->err, buf_slice(&k->bytes), &version, k->why);
    }
    folder_work_free(k);
}

static struct folder_work *folder_start(struct witness_folder *f)
{
    struct folder_work *k = mem_zalloc(sizeof *k);
    *k = (struct folder_work){
        .lookup = {.run = folder_run,
                   .done = folder_done,
                   .discard = folder_discard},
        .folder = f,
        .path = mem_strdup(f->path),
        .bytes = BUF_INIT(WITNESS_STATE_BYTES_MAX),
    };
    f->work = k;
    return k;
}

static void folder_on_read(struct witness_storage *s)
{
    struct witness_folder *f = container_of(s, struct witness_folder, base);
    lookup_start(f->loop, &folder_start(f)->lookup);
}

static void folder_on_replace(struct witness_storage *s,
                              const struct witness_version *seen,
                              struct slice bytes, bool verifies)
{
    struct witness_folder *f = container_of(s, struct witness_folder, base);
    struct folder_work *k = folder_start(f);
    k->replaces = true;
    k->verifies = verifies;
    k->version = strtoull(seen->text, NULL, 10);
    snprintf(k->temporary, sizeof k->temporary, "%s%016" PRIx64,
             folder_temporary, rng_next(&f->names));
    buf_append(&k->bytes, bytes.data, bytes.size);
    lookup_start(f->loop, &k->lookup);
}

static void folder_close(struct witness_storage *s)
{
    struct witness_folder *f = container_of(s, struct witness_folder, base);
    if (f->work) {
        lookup_cancel(f->loop, &f->work->lookup);
    }
    free(f->path);
    free(f);
}

int witness_folder_open(struct loop *loop, const char *path,
                        const struct witness_storage_done *done,
                        struct witness_storage **ret_storage, char **ret_why)
{
    struct witness_folder *f = mem_zalloc(sizeof *f);
    *f = (struct witness_folder){
        .base = {folder_on_read, folder_on_replace, folder_close},
        .done = *done,
        .loop = loop,
        .path = mem_strdup(path),
    };
    if (getrandom(&f->names.state, sizeof f->names.state, 0) < 0) {
        *ret_why = mem_printf("cannot generate random numbers: %s", strerror(errno));
        folder_close(&f->base);
        return ERR_IO;
    }
    *ret_storage = &f->base;
    return 0;
}
