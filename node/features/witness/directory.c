/*
 * The witness in a directory that all members have mounted, such as a share of
 * a NAS. Each version of the state is a file of its own, whose name is the
 * number of the version. A new version is written under a temporary name,
 * synced, and then gets its number by link(), which fails if another member was
 * faster. NFS and local file systems execute this atomically.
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
 * A client of NFS may show an outdated list of the directory. So a read
 * continues with the following numbers until one does not exist, and a
 * replacement relies on the server alone. Old versions are deleted, so a member
 * that was suspended for long may get a number that has become free again; it
 * recognizes that by the much higher numbers in the directory.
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
#include <unistd.h>

#include "base/bug.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/file.h"
#include "base/rng.h"
#include "internal.h"

enum {
    DIRECTORY_VERSIONS_KEPT = 1000,
    /* A reader waits this often and this long for an empty version. */
    DIRECTORY_WAITS_MAX = 10,
    DIRECTORY_WAIT_US = 50000,
    DIRECTORY_TEMPORARY_S = 24 * 3600, /* age at which left files are deleted */
};

static const char directory_temporary[] = "new.";

/* One operation. Its thread uses nothing else, because it may outlive the
 * node. */
struct directory_work {
    struct lookup lookup;
    struct witness_directory *directory; /* only used on the loop */
    char *path;
    bool replaces, verifies;
    uint64_t version; /* read or seen; 0: nothing is stored */
    char temporary[32];
    struct buf bytes;
    int err;
    char *why;
};

struct witness_directory {
    struct witness_storage base;
    struct witness_storage_done done;
    struct loop *loop;
    char *path;
    struct rng names;            /* draws unique names for temporary files */
    struct directory_work *work; /* under way; NULL: none */
};

/* ---- on the thread of the operation ---- */

static void directory_fail(struct directory_work *k, const char *what)
{
    k->err = ERR_IO;
    k->why = mem_printf("%s: %s: %s", k->path, what, strerror(errno));
}

static char *directory_file(const struct directory_work *k, uint64_t version)
{
    return mem_printf("%s/%" PRIu64, k->path, version);
}

/* Deletes a temporary file that a member has left when it crashed. */
static void directory_clean(int dir, const char *name)
{
    struct stat st;
    if (fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
        st.st_mtime + DIRECTORY_TEMPORARY_S < clock_unix_s()) {
        unlinkat(dir, name, 0);
    }
}

/* The highest version in the list of the directory; 0: none. */
static int directory_newest(struct directory_work *k, uint64_t *ret_version)
{
    DIR *dir = opendir(k->path);
    if (dir == NULL) {
        directory_fail(k, "cannot be read");
        return ERR_IO;
    }
    uint64_t newest = 0;
    struct dirent *entry;
    while ((errno = 0, entry = readdir(dir)) != NULL) {
        char *end;
        uint64_t version = strtoull(entry->d_name, &end, 10);
        if (strncmp(entry->d_name, directory_temporary,
                    sizeof directory_temporary - 1) == 0) {
            directory_clean(dirfd(dir), entry->d_name);
        } else if (*end == '\0' && version > newest) {
            newest = version;
        }
    }
    if (errno) {
        directory_fail(k, "cannot be listed");
    }
    closedir(dir);
    *ret_version = newest;
    return k->err;
}

/* 0 or an errno. Replaces k->bytes only on success. */
static int directory_read_version(struct directory_work *k, uint64_t version)
{
    char *path = directory_file(k, version);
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
static int directory_create(const struct directory_work *k, const char *path)
{
    struct stat st;
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666);
    if (fd >= 0 && stat(k->path, &st) == 0) {
        fchmod(fd, st.st_mode & 0666); /* without effect on some shares */
    }
    return fd;
}

/* Writes k->bytes to a new file, and closes it. 0 or an errno. */
static int directory_fill(const struct directory_work *k, int fd)
{
    int number =
        file_write(fd, buf_slice(&k->bytes)) == 0 && fsync(fd) == 0 ? 0 : errno;
    return close(fd) != 0 && number == 0 ? errno : number;
}

/* Creates the empty file of a version. The descriptor, or -1 and errno. */
static int directory_claim(const struct directory_work *k, uint64_t version)
{
    char *path = directory_file(k, version);
    int fd = directory_create(k, path), number = errno;
    free(path);
    errno = number;
    return fd;
}

/* Fills the claimed `version`. 0 or an errno; EBUSY: a reader has superseded
 * it, with these bytes or with older ones. */
static int directory_fill_claim(const struct directory_work *k, int fd,
                                uint64_t version)
{
    char *next = directory_file(k, version + 1);
    int number = directory_fill(k, fd);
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
static int directory_supersede(struct directory_work *k)
{
    uint64_t claimed = k->version + 1;
    int number = 0, fd = directory_claim(k, claimed);
    if (fd < 0) {
        return errno;
    }
    for (uint64_t v = k->version; v > 0 && !number && !k->bytes.size; v--) {
        number = directory_read_version(k, v);
    }
    if (number) {
        close(fd);
        return number;
    }
    k->version = claimed;
    number = directory_fill_claim(k, fd, claimed);
    return number == 0 && file_sync_directory(k->path) != 0 ? errno : number;
}

static void directory_read(struct directory_work *k)
{
    uint64_t newest;
    if (directory_newest(k, &newest) != 0) {
        return;
    }
    int err = newest ? directory_read_version(k, newest) : 0;
    for (uint32_t waits = 0;; waits++) {
        while (err == 0) {
            err = directory_read_version(k, k->version + 1);
        }
        if (err != ENOENT || k->version == 0 || k->bytes.size) {
            break;
        }
        if (waits == DIRECTORY_WAITS_MAX) {
            err = directory_supersede(k);
            break;
        }
        usleep(DIRECTORY_WAIT_US); /* the writer usually fills it soon */
        err = directory_read_version(k, k->version);
    }
    if (err != ENOENT && err != 0) {
        errno = err;
        directory_fail(k, "the state cannot be read");
    }
}

/* Makes `temporary`, which has k->bytes, the file of `version`. 0 or an errno;
 * EEXIST: another member was faster. */
static int directory_name(const struct directory_work *k, const char *temporary,
                          uint64_t version)
{
    char *path = directory_file(k, version);
    int number = link(temporary, path) == 0 ? 0 : errno;
    bool has_no_links = number == EPERM || number == EOPNOTSUPP ||
                        number == ENOSYS || number == EMLINK;
    if (has_no_links && HAS_BUG(LIFE_RENAME_TRUSTED)) {
        number = renameat2(AT_FDCWD, temporary, AT_FDCWD, path,
                           RENAME_NOREPLACE) == 0
                     ? 0
                     : errno;
    } else if (has_no_links) {
        int fd = directory_claim(k, version);
        number = fd < 0 ? errno : directory_fill_claim(k, fd, version);
    }
    free(path);
    return number;
}

static void directory_drop_oldest(const struct directory_work *k)
{
    if (k->version > DIRECTORY_VERSIONS_KEPT) {
        char *old = directory_file(k, k->version - DIRECTORY_VERSIONS_KEPT);
        unlink(old);
        free(old);
    }
}

static void directory_replace(struct directory_work *k)
{
    char *temporary = mem_printf("%s/%s", k->path, k->temporary);
    uint64_t next = k->version + 1, newest;
    int fd = directory_create(k, temporary);
    int err = fd < 0 ? errno : directory_fill(k, fd);
    if (err) {
        errno = err;
        directory_fail(k, "cannot be written");
    } else if ((err = directory_name(k, temporary, next)) == EEXIST) {
        k->err = ERR_EXISTS;
    } else if (err) {
        errno = err;
        directory_fail(k, "cannot store a new version");
    } else if (file_sync_directory(k->path) != 0) {
        directory_fail(k, "cannot be synced");
    } else if (directory_newest(k, &newest) == 0 &&
               newest > next + DIRECTORY_VERSIONS_KEPT / 2) {
        k->err = ERR_EXISTS;
    }
    if (k->err == 0 && k->verifies && directory_name(k, temporary, next) == 0) {
        k->err = ERR_UNSUPPORTED;
        k->why = mem_printf("%s: the file system overwrites existing files in "
                            "an operation that must not overwrite them",
                            k->path);
    }
    unlink(temporary);
    if (k->err == 0) {
        directory_drop_oldest(k);
    }
    free(temporary);
}

static void directory_run(struct lookup *q)
{
    struct directory_work *k = container_of(q, struct directory_work, lookup);
    /* Only the directory itself is created: if its parent is missing, the share
     * is not mounted. */
    if (mkdir(k->path, 0777) != 0 && errno != EEXIST) {
        directory_fail(k, "cannot be created");
    } else if (k->replaces) {
        directory_replace(k);
    } else {
        directory_read(k);
    }
}

/* ---- on the loop ---- */

static void directory_work_free(struct directory_work *k)
{
    buf_release(&k->bytes);
    free(k->path);
    free(k->why);
    free(k);
}

static void directory_discard(struct lookup *q)
{
    directory_work_free(container_of(q, struct directory_work, lookup));
}

static void directory_done(struct lookup *q)
{
    struct directory_work *k = container_of(q, struct directory_work, lookup);
    const struct witness_storage_done *done = &k->directory->done;
    struct witness_version version = {""};
    k->directory->work = NULL;
    if (k->version) {
        snprintf(version.text, sizeof version.text, "%" PRIu64, k->version);
    }
    if (k->replaces) {
        done->replaced(done->ctx, k->err, k->why);
    } else {
        done->read(done->ctx, k->err, buf_slice(&k->bytes), &version, k->why);
    }
    directory_work_free(k);
}

static struct directory_work *directory_start(struct witness_directory *f)
{
    struct directory_work *k = mem_zalloc(sizeof *k);
    *k = (struct directory_work){
        .lookup = {.run = directory_run,
                   .done = directory_done,
                   .discard = directory_discard},
        .directory = f,
        .path = mem_strdup(f->path),
        .bytes = BUF_INIT(WITNESS_STATE_BYTES_MAX),
    };
    f->work = k;
    return k;
}

static void directory_on_read(struct witness_storage *s)
{
    struct witness_directory *f =
        container_of(s, struct witness_directory, base);
    lookup_start(f->loop, &directory_start(f)->lookup);
}

static void directory_on_replace(struct witness_storage *s,
                                 const struct witness_version *seen,
                                 struct slice bytes, bool verifies)
{
    struct witness_directory *f =
        container_of(s, struct witness_directory, base);
    struct directory_work *k = directory_start(f);
    k->replaces = true;
    k->verifies = verifies;
    k->version = strtoull(seen->text, NULL, 10);
    snprintf(k->temporary, sizeof k->temporary, "%s%016" PRIx64,
             directory_temporary, rng_next(&f->names));
    buf_append(&k->bytes, bytes.data, bytes.size);
    lookup_start(f->loop, &k->lookup);
}

static void directory_close(struct witness_storage *s)
{
    struct witness_directory *f =
        container_of(s, struct witness_directory, base);
    if (f->work) {
        lookup_cancel(f->loop, &f->work->lookup);
    }
    free(f->path);
    free(f);
}

int witness_directory_open(struct loop *loop, const char *path,
                           const struct witness_storage_done *done,
                           struct witness_storage **ret_storage, char **ret_why)
{
    struct witness_directory *f = mem_zalloc(sizeof *f);
    *f = (struct witness_directory){
        .base = {directory_on_read, directory_on_replace, directory_close},
        .done = *done,
        .loop = loop,
        .path = mem_strdup(path),
    };
    if (getrandom(&f->names.state, sizeof f->names.state, 0) < 0) {
        *ret_why =
            mem_printf("cannot generate random numbers: %s", strerror(errno));
        directory_close(&f->base);
        return ERR_IO;
    }
    *ret_storage = &f->base;
    return 0;
}
