#include "base/container.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"

enum { FILE_BYTES_MAX = 1 << 20, PATH_BYTES_MAX = 4096 };

/* Docker and Kubernetes mount /etc/hosts from a directory whose name contains
 * the id of the container or pod. Field 4 of mountinfo is that directory, field
 * 5 the mount point. */
void container_id(struct buf *out)
{
    FILE *f = fopen("/proc/self/mountinfo", "re");
    char line[3 * PATH_BYTES_MAX], from[PATH_BYTES_MAX], at[PATH_BYTES_MAX];
    while (f && fgets(line, sizeof line, f)) {
        if (sscanf(line, "%*s %*s %*s %4095s %4095s", from, at) == 2 &&
            strcmp(at, "/etc/hosts") == 0) {
            buf_append_str(out, from);
        }
    }
    if (f) {
        fclose(f);
    }
}

static bool container_is_named_in(const char *data_dir, const char *name)
{
    char *path = mem_printf("%s/%s", data_dir, name);
    struct buf noted = BUF_INIT(FILE_BYTES_MAX), own = BUF_INIT(FILE_BYTES_MAX);
    bool is_named = false;
    container_id(&own);
    if (file_read(path, &noted) == 0) {
        while (noted.size && noted.data[noted.size - 1] == '\n') {
            noted.size--;
        }
        is_named = slice_eq(buf_slice(&noted), buf_slice(&own));
    }
    free(path);
    buf_release(&noted);
    buf_release(&own);
    return is_named;
}

static bool container_is_removed(const char *data_dir)
{
    char *path = mem_printf("%s/member/state", data_dir);
    struct buf state = BUF_INIT(SIZE_MAX);
    bool is_removed = file_read(path, &state) == 0 &&
                      strstr(buf_text(&state), "\"phase\":\"removed\"");
    free(path);
    buf_release(&state);
    return is_removed;
}

bool container_has_left(const char *data_dir)
{
    return container_is_named_in(data_dir, CONTAINER_LEFT) ||
           (container_is_named_in(data_dir, CONTAINER_LEAVING) &&
            container_is_removed(data_dir));
}

bool container_has_any_left(const char *data_dir)
{
    char *path = mem_printf("%s/" CONTAINER_LEFT, data_dir);
    bool has_left = access(path, F_OK) == 0;
    free(path);
    return has_left;
}
