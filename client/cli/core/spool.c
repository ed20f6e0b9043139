#include "spool.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>

#include "cli/commands/backup/backup.h"

enum { PIECE_BYTES = 8 << 20 };
#define RESERVED_BYTES_MAX ((size_t)1 << 38)

/* Takes as many addresses as the process may have. */
static void spool_reserve(struct spool *s)
{
    void *data = MAP_FAILED;
    s->reserved = 2 * RESERVED_BYTES_MAX;
    while (data == MAP_FAILED && s->reserved > PIECE_BYTES) {
        s->reserved /= 2;
        data = mmap(NULL, s->reserved, PROT_NONE,
                    MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    }
    if (data == MAP_FAILED ||
        mprotect(data, PIECE_BYTES, PROT_READ | PROT_WRITE) != 0) {
        cli_exit(CLI_EXIT_ERROR, "cannot allocate memory: %s", strerror(errno));
    }
    s->data = data;
    s->mapped = PIECE_BYTES;
}

/* The space is allocated first, because a write to a mapping of a full disk
 * would kill the process with a signal. */
static void spool_add_piece(struct spool *s)
{
    if (s->file.file == NULL) {
        backup_open_unnamed(&s->file, scratch_place());
    }
    int fd = fileno(s->file.file);
    off_t at = (off_t)(s->mapped - PIECE_BYTES);
    int number =
        s->mapped < s->reserved ? posix_fallocate(fd, at, PIECE_BYTES) : ENOMEM;
    if (number == 0 &&
        mmap(s->data + s->mapped, PIECE_BYTES, PROT_READ | PROT_WRITE,
             MAP_SHARED | MAP_FIXED, fd, at) == MAP_FAILED) {
        number = errno;
    }
    if (number) {
        cli_exit(CLI_EXIT_IO,
                 "cannot write a temporary file in %s (TMPDIR): %s",
                 scratch_place(), strerror(number));
    }
    s->mapped += PIECE_BYTES;
}

void *spool_append(struct spool *s, const void *data, size_t size)
{
    if (s->data == NULL) {
        spool_reserve(s);
    }
    while (s->mapped - s->size < size) {
        spool_add_piece(s);
    }
    uint8_t *copy = s->data + s->size;
    s->size += size;
    return size ? memcpy(copy, data, size) : copy;
}

void spool_release(struct spool *s)
{
    if (s->data) {
        munmap(s->data, s->reserved);
    }
    scratch_unnamed_close(&s->file);
    *s = (struct spool){0};
}
