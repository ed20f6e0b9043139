/* Maps whole files into memory for reading. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/err.h"
#include "datadir.h"

int restore_map(const char *path, struct slice *ret_file)
{
    struct stat st;
    void *data = NULL;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    bool is_read = fd >= 0 && fstat(fd, &st) == 0;
    if (is_read && st.st_size) {
        data = mmap(NULL, (size_t)st.st_size, PROT_READ, MAP_PRIVATE, fd, 0);
        is_read = data != MAP_FAILED;
    }
    int number = errno;
    if (fd >= 0) {
        close(fd);
    }
    if (!is_read) {
        return restore_fail(number == ENOENT ? ERR_NOT_FOUND : ERR_IO, "%s: %s",
                            path, strerror(number));
    }
    *ret_file = slice_of(data, (size_t)st.st_size);
    return 0;
}

void restore_unmap(struct slice file)
{
    if (file.size) {
        munmap((void *)(uintptr_t)file.data, file.size);
    }
}
