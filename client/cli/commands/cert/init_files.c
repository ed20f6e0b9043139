/* The files of init, which only their owner can read. */
#include <errno.h>
#include <openssl/sha.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "init.h"

enum { FILE_BYTES_MAX = 16 << 20 };

const char *init_path(const struct init *c, const char *owner, const char *name)
{
    return arena_printf(c->arena, "%s/%s/%s", c->root, owner, name);
}

bool init_has(const struct init *c, const char *owner, const char *name)
{
    return access(init_path(c, owner, name), F_OK) == 0 || errno != ENOENT;
}

void init_make_directory(const char *path)
{
    if (file_make_directory(path, &(bool){false}) != 0) {
        cli_exit(CLI_EXIT_IO, "cannot create %s: %s", path, strerror(errno));
    }
}

void init_retire(const struct init *c, const char *path)
{
    char *to =
        arena_strdup(c->arena, init_path(c, INIT_OPERATOR, "retired-XXXXXX"));
    if (access(path, F_OK) == 0 &&
        (!mkdtemp(to) || rename(path, arena_printf(c->arena, "%s/%s", to,
                                                   basename(path))) != 0)) {
        cli_exit(CLI_EXIT_IO, "cannot move %s: %s", path, strerror(errno));
    }
}

struct slice init_read(const struct init *c, const char *owner,
                       const char *name)
{
    struct buf bytes = BUF_INIT(FILE_BYTES_MAX);
    const char *path = init_path(c, owner, name);
    int number = file_read(path, &bytes);
    if (number) {
        cli_exit(CLI_EXIT_IO, "cannot read %s: %s", path, strerror(number));
    }
    text_drop_byte_order_mark(&bytes);
    struct slice copy = arena_slice(c->arena, buf_slice(&bytes));
    buf_release(&bytes);
    return copy;
}

char *init_read_text(const struct init *c, const char *name)
{
    struct slice bytes = init_has(c, INIT_OPERATOR, name)
                             ? init_read(c, INIT_OPERATOR, name)
                             : slice_str("");
    char *text = arena_zalloc(c->arena, bytes.size + 1), *end = text;
    for (size_t i = 0; i < bytes.size; i++) {
        if (bytes.data[i] == 0) {
            cli_exit(CLI_EXIT_INVALID_INPUT, "%s is not UTF-8 text",
                     init_path(c, INIT_OPERATOR, name));
        }
        if (bytes.data[i] != '\r') {
            *end++ = (char)bytes.data[i];
        } else if (i + 1 < bytes.size && bytes.data[i + 1] != '\n' &&
                   bytes.data[i + 1] != '\r') {
            *end++ = '\n';
        }
    }
    while (end > text && end[-1] == '\n') {
        *--end = 0;
    }
    return text;
}

void init_write(const struct init *c, const char *owner, const char *name,
                struct slice bytes)
{
    const char *path = init_path(c, owner, name);
    struct stat status;
    struct buf old = BUF_INIT(FILE_BYTES_MAX);
    bool is_current =
        file_read(path, &old) == 0 && slice_eq(buf_slice(&old), bytes) &&
        stat(path, &status) == 0 && !(status.st_mode & (S_IRWXG | S_IRWXO));
    buf_release(&old);
    int number = is_current ? 0 : file_put(path, bytes);
    if (number) {
        cli_exit(CLI_EXIT_IO, "cannot write %s: %s", path, strerror(number));
    }
}

void init_printf(const struct init *c, const char *owner, const char *name,
                 const char *format, ...)
{
    char *text;
    va_list args;
    va_start(args, format);
    text = mem_check(vasprintf(&text, format, args) < 0 ? NULL : text);
    va_end(args);
    init_write(c, owner, name, slice_str(text));
    free(text);
}

const char *init_digest(struct arena *a, struct slice bytes)
{
    uint8_t sum[SHA256_DIGEST_LENGTH];
    char *text = arena_zalloc(a, 2 * sizeof sum + 1);
    SHA256(bytes.data, bytes.size, sum);
    text_hex(sum, sizeof sum, text);
    return text;
}
