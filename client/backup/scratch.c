#include "scratch.h"

#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/err.h"
#include "base/file.h"
#include "base/mem.h"

/* Prefix of all names, by which a later command finds abandoned files. */
#define NAME_PREFIX ".cofre-tmp-"
/* Older files are abandoned: a running command writes far more often. */
enum { ABANDONED_S = 24 * 3600, REMOVE_TRIES_MAX = 1000 };

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static char *kept[SCRATCH_MAX];
static int locks[SCRATCH_MAX]; /* descriptor of a kept directory, or -1 */
/* The cleaner is a child process that waits for the end of a pipe, and then
 * removes the paths in `shared`, a copy of `kept`. NULL: it does not run. */
static char (*shared)[PATH_MAX];
static pid_t cleaner;
static pid_t child;
static void (*at_signal)(void *ctx);
static void *at_signal_ctx;
static bool is_sigterm_normal;
static sigset_t signals; /* signals that await_signal() handles */

/* ---- removal ---- */

/* Retries, because after a signal another thread may still be creating files in
 * the directory. */
static void remove_all(const char *path)
{
    struct stat st;
    for (int i = 0; i < REMOVE_TRIES_MAX && lstat(path, &st) == 0; i++) {
        file_remove_tree(path);
    }
}

/* A command holds a lock on its directories, and sets their sticky bit once it
 * has the lock. */
static bool scratch_is_abandoned(int directory, const char *name,
                                 const struct stat *st)
{
    if (!S_ISDIR(st->st_mode) || !(st->st_mode & S_ISVTX)) {
        return st->st_mtime < clock_unix_s() - ABANDONED_S;
    }
    int fd = openat(directory, name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    bool is_unlocked = fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) == 0;
    if (fd >= 0) {
        close(fd);
    }
    return is_unlocked;
}

/* Removes files that killed processes have left in the directory. */
static void remove_abandoned(const char *directory)
{
    struct dirent *e;
    struct stat st;
    DIR *dir = opendir(directory);
    while (dir && (e = readdir(dir))) {
        if (strncmp(e->d_name, NAME_PREFIX, strlen(NAME_PREFIX)) == 0 &&
            fstatat(dirfd(dir), e->d_name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
            st.st_uid == geteuid() &&
            scratch_is_abandoned(dirfd(dir), e->d_name, &st)) {
            char *path = mem_printf("%s/%s", directory, e->d_name);
            remove_all(path);
            free(path);
        }
    }
    if (dir) {
        closedir(dir);
    }
}

static void remove_kept(void)
{
    for (size_t i = 0; i < SCRATCH_MAX; i++) {
        if (kept[i]) {
            remove_all(kept[i]);
        }
    }
    if (cleaner > 0) {
        kill(cleaner, SIGKILL);
        waitpid(cleaner, NULL, 0);
    }
}

_Noreturn static void scratch_run_cleaner(int pipe_fd)
{
    enum { FDS_MAX = 1024 };
    char byte;
    setsid(); /* a signal to the command's process group does not reach it */
    dup2(pipe_fd, STDIN_FILENO);
    for (int fd = STDIN_FILENO + 1; fd < FDS_MAX; fd++) {
        close(fd);
    }
    while (read(STDIN_FILENO, &byte, 1) < 0 && errno == EINTR) {
    }
    for (size_t i = 0; i < SCRATCH_MAX; i++) {
        if (shared[i][0]) {
            remove_all(shared[i]);
        }
    }
    _exit(0);
}

/* Without the cleaner, files remain until the next command. */
static void scratch_start_cleaner(void)
{
    int ends[2];
    void *memory =
        mmap(NULL, SCRATCH_MAX * sizeof *shared, PROT_READ | PROT_WRITE,
             MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (memory == MAP_FAILED || pipe2(ends, O_CLOEXEC) != 0) {
        return;
    }
    shared = memory;
    cleaner = fork();
    if (cleaner == 0) {
        scratch_run_cleaner(ends[0]);
    }
    close(ends[0]);
}

/* ---- signals ---- */

/* Never releases the lock, so that no other thread creates a file while the
 * process exits. */
static void *await_signal(void *ctx)
{
    int number = 0;
    while (sigwait(&signals, &number) != 0) {
    }
    pthread_mutex_lock(&lock);
    if (child > 0) {
        kill(child, SIGKILL);
        waitpid(child, NULL, 0);
    }
    remove_kept();
    if (at_signal) {
        at_signal(at_signal_ctx);
    }
    _exit(number == SIGTERM && is_sigterm_normal ? 0 : 128 + number);
}

/* Signals that were ignored when the process started stay ignored, as with
 * nohup or a shell's `&`. */
static void choose_signals(void)
{
    static const int all[] = {SIGHUP, SIGINT, SIGTERM};
    struct sigaction now;
    sigemptyset(&signals);
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        if (sigaction(all[i], NULL, &now) == 0 && now.sa_handler != SIG_IGN) {
            sigaddset(&signals, all[i]);
        }
    }
}

void scratch_guard(bool is_service)
{
    static bool is_started;
    pthread_t thread;
    if (is_started) {
        return;
    }
    is_started = true;
    is_sigterm_normal = is_service;
    atexit(remove_kept);
    choose_signals();
    pthread_sigmask(SIG_BLOCK, &signals, NULL);
    scratch_start_cleaner();
    if (pthread_create(&thread, NULL, await_signal, NULL) != 0) {
        pthread_sigmask(SIG_UNBLOCK, &signals, NULL);
        return;
    }
    pthread_detach(thread);
}

void scratch_child(pid_t pid)
{
    pthread_mutex_lock(&lock);
    child = pid;
    pthread_mutex_unlock(&lock);
}

void scratch_at_signal(void (*act)(void *ctx), void *ctx)
{
    pthread_mutex_lock(&lock);
    at_signal = act;
    at_signal_ctx = ctx;
    pthread_mutex_unlock(&lock);
}

void scratch_free_signals(void)
{
    sigprocmask(SIG_UNBLOCK, &signals, NULL);
}

/* ---- files and directories ---- */

const char *scratch_place(void)
{
    const char *directory = getenv("TMPDIR");
    return directory && *directory ? directory : "/tmp";
}

/* Absolute: the working directory may change before the file is removed. */
static char *template_in(const char *directory, struct buf *why)
{
    char *whole = realpath(directory, NULL);
    if (!whole) {
        buf_printf(why, "%s: %s", directory, strerror(errno));
        return NULL;
    }
    remove_abandoned(whole);
    char *path = mem_printf("%s/" NAME_PREFIX "XXXXXX", whole);
    free(whole);
    return path;
}

static char *scratch_keep(char *path, bool is_made, struct buf *why)
{
    if (!is_made) {
        buf_printf(why, "%s: %s", path, strerror(errno));
        free(path);
        return NULL;
    }
    size_t i = 0;
    while (i < SCRATCH_MAX && kept[i]) {
        i++;
    }
    assert(i < SCRATCH_MAX);
    kept[i] = path;
    if (shared) {
        snprintf(shared[i], sizeof *shared, "%s", path);
    }
    locks[i] = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (locks[i] >= 0 && flock(locks[i], LOCK_EX) == 0) {
        fchmod(locks[i], S_ISVTX | S_IRWXU);
    }
    return path;
}

char *scratch_file_make(const char *directory, int *ret_fd, struct buf *why)
{
    char *path = template_in(directory, why);
    if (path) {
        pthread_mutex_lock(&lock);
        *ret_fd = mkostemp(path, O_CLOEXEC);
        path = scratch_keep(path, *ret_fd >= 0, why);
        pthread_mutex_unlock(&lock);
    }
    return path;
}

char *scratch_directory_make(struct buf *why)
{
    return scratch_directory_make_in(scratch_place(), why);
}

char *scratch_directory_make_in(const char *directory, struct buf *why)
{
    char *path = template_in(directory, why);
    if (path) {
        pthread_mutex_lock(&lock);
        path = scratch_keep(path, mkdtemp(path) != NULL, why);
        pthread_mutex_unlock(&lock);
    }
    return path;
}

void scratch_remove(char *path)
{
    pthread_mutex_lock(&lock);
    remove_all(path);
    for (size_t i = 0; i < SCRATCH_MAX; i++) {
        if (kept[i] != path) {
            continue;
        }
        kept[i] = NULL;
        if (shared) {
            shared[i][0] = 0;
        }
        if (locks[i] >= 0) {
            close(locks[i]);
        }
    }
    pthread_mutex_unlock(&lock);
    free(path);
}

int scratch_unnamed_open(struct scratch_unnamed *u, const char *directory,
                         struct buf *why)
{
    int fd = -1;
    char *path = scratch_file_make(directory, &fd, why);
    if (!path) {
        return ERR_IO;
    }
    scratch_remove(path);
    if (!(u->file = fdopen(fd, "w+"))) {
        abort(); /* no memory */
    }
    snprintf(u->path, sizeof u->path, "/proc/self/fd/%d", fd);
    return 0;
}

void scratch_unnamed_close(struct scratch_unnamed *u)
{
    if (u->file) {
        fclose(u->file);
        u->file = NULL;
    }
}
