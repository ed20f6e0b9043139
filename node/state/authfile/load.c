/* Reads the file, and the passwords in other files and in variables. */
#include <errno.h>
#include <stdlib.h>

#include "base/file.h"
#include "internal.h"

enum { PASSWORD_FILE_BYTES_MAX = 4096 };

/* Returns why there is no password, or NULL. */
static const char *authfile_read_password(struct arena *a,
                                          const char *directory,
                                          const struct authfile_user *u,
                                          struct buf *text)
{
    if (u->login == AUTHFILE_PASSWORD_ENV) {
        const char *value = getenv(u->secret);
        buf_printf(text, "%.*s", AUTH_PASSWORD_BYTES_MAX + 1,
                   value ? value : "");
        return text->size == 0 ? "the variable is empty or not set"
               : text->size > AUTH_PASSWORD_BYTES_MAX
                   ? "the password is longer than 72 bytes"
                   : NULL;
    }
    int number = file_read(u->secret[0] == '/'
                               ? u->secret
                               : arena_printf(a, "%s/%s", directory, u->secret),
                           text);
    return number ? strerror(number) : auth_trim_password(text);
}

static int authfile_resolve(struct arena *a, const char *directory,
                            struct authfile_user *u, struct buf *why)
{
    struct buf text = BUF_INIT(PASSWORD_FILE_BYTES_MAX);
    const char *reason = authfile_read_password(a, directory, u, &text);
    int err =
        reason
            ? authfile_fail(
                  why, &u->name,
                  arena_printf(a, "has no valid password in %s: %s",
                               authfile_quote(a, slice_str(u->secret)), reason))
            : 0;
    u->login = AUTHFILE_PASSWORD;
    u->secret = authfile_text(a, buf_slice(&text));
    buf_release(&text);
    return err;
}

int authfile_load(struct arena *a, const char *path, struct authfile *ret,
                  struct buf *why)
{
    struct buf text = BUF_INIT(AUTHFILE_BYTES_MAX);
    char *directory = file_directory_of(path);
    int number = file_read(path, &text);
    if (number) {
        buf_append_str(why, number == EFBIG ? "the file is larger than 16 MiB"
                                            : strerror(number));
    }
    int err =
        number ? ERR_INVALID : authfile_parse(a, buf_slice(&text), ret, why);
    for (size_t i = 0; err == 0 && i < ret->user_count; i++) {
        struct authfile_user *u = &ret->users[i];
        if (u->login == AUTHFILE_PASSWORD_FILE ||
            u->login == AUTHFILE_PASSWORD_ENV) {
            err = authfile_resolve(a, directory, u, why);
        }
    }
    free(directory);
    buf_release(&text);
    return err;
}
