/* Deletes and compresses rotated files. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <zlib.h>

#include "base/file.h"
#include "base/mem.h"
#include "internal.h"

enum { PIECE = 64 << 10 };
static const int64_t day_ms = INT64_C(24) * 3600 * 1000;

struct old_file {
    char *name;
    int64_t time_ms;
    bool is_compressed;
};

struct old_files {
    struct old_file *items;
    size_t count;
};

/* Sorts by time, newest first; with equal times the compressed file is
 * second. */
static int logfile_tidy_newest_first(const void *a, const void *b)
{
    const struct old_file *x = a, *y = b;
    if (x->time_ms != y->time_ms) {
        return x->time_ms < y->time_ms ? 1 : -1;
    }
    return (int)x->is_compressed - (int)y->is_compressed;
}

static struct old_files logfile_list_old(const char *path,
                                         const char *directory, bool local_time)
{
    struct old_files list = {NULL, 0};
    DIR *dir = opendir(directory);
    const struct dirent *entry;
    while (dir && (entry = readdir(dir)) != NULL) {
        struct old_file one = {0};
        if (logfile_is_old(path, entry->d_name, local_time, &one.time_ms,
                           &one.is_compressed)) {
            one.name = mem_printf("%s/%s", directory, entry->d_name);
            list.items =
                mem_realloc(list.items, (list.count + 1) * sizeof *list.items);
            list.items[list.count++] = one;
        }
    }
    if (dir) {
        closedir(dir);
    }
    if (list.count) {
        qsort(list.items, list.count, sizeof *list.items,
              logfile_tidy_newest_first);
    }
    return list;
}

static bool logfile_tidy_copy_packed(int from, gzFile to,
                                     const atomic_bool *stop)
{
    char *piece = mem_alloc(PIECE);
    ssize_t n;
    while ((n = read(from, piece, PIECE)) > 0) {
        if (atomic_load(stop) || gzwrite(to, piece, (unsigned)n) != (int)n) {
            n = -1;
            break;
        }
    }
    free(piece);
    return n == 0;
}

/* Compresses a file, and replaces the partial result of an earlier attempt. */
static void logfile_compress(const char *name, const atomic_bool *stop)
{
    char *packed = mem_printf("%s.gz", name);
    int from = open(name, O_RDONLY | O_CLOEXEC), to = -1;
    struct stat st;
    if (from >= 0 && fstat(from, &st) == 0) {
        to = open(packed, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC,
                  st.st_mode & 0777);
    }
    gzFile gz = to >= 0 ? gzdopen(to, "wb") : NULL;
    if (gz) {
        bool is_whole =
            file_set_owner(to, st.st_uid, st.st_gid) == 0 || errno == EPERM;
        is_whole = is_whole && logfile_tidy_copy_packed(from, gz, stop);
        is_whole = gzclose(gz) == Z_OK && is_whole;
        unlink(is_whole ? name : packed);
    } else if (to >= 0) {
        close(to);
    }
    if (from >= 0) {
        close(from);
    }
    free(packed);
}

void logfile_tidy(const char *path, const struct logfile_rules *rules,
                  int64_t now_ms, const atomic_bool *stop)
{
    char *directory = file_directory_of(path);
    struct old_files list =
        logfile_list_old(path, directory, rules->local_time);
    uint64_t kept = 0;
    int64_t before = INT64_MIN;
    for (size_t i = 0; i < list.count; i++) {
        struct old_file *o = &list.items[i];
        /* A file and its compressed copy count once. */
        kept += i == 0 || o->time_ms != before;
        before = o->time_ms;
        bool is_late = rules->days_max &&
                       now_ms - o->time_ms > (int64_t)rules->days_max * day_ms;
        if (is_late || (rules->backups_max && kept > rules->backups_max)) {
            unlink(o->name);
        } else if (rules->compress && !o->is_compressed && !atomic_load(stop)) {
            logfile_compress(o->name, stop);
        }
        free(o->name);
    }
    free(list.items);
    free(directory);
}
