/* cofrectl edit: changes a value in the user's editor, and writes it if nobody
 * else has changed the key in the meantime. */
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/file.h"
#include "base/text.h"
#include "cli/cli.h"

enum { VALUE_BYTES_MAX = 1 << 30 };

static const char *edit_program(void)
{
    const char *names[] = {getenv("VISUAL"), getenv("EDITOR")};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (names[i] && *names[i]) {
            return names[i];
        }
    }
    return "vi";
}

/* The variable may contain arguments, as in "code --wait", so a shell splits
 * it. */
static void edit_run_editor(struct cli *x, const char *path)
{
    const char *editor = edit_program();
    const char *command = arena_printf(&x->flags.arena, "%s \"$0\"", editor);
    int status = -1;
    pid_t child = fork();
    if (child == 0) {
        execl("/bin/sh", "sh", "-c", command, path, (char *)NULL);
        _exit(127);
    }
    if (child < 0 || waitpid(child, &status, 0) != child || status != 0) {
        unlink(path);
        cli_exit(CLI_EXIT_ERROR,
                 "the editor \"%s\" failed, so nothing was changed; set EDITOR "
                 "to use a different editor",
                 editor);
    }
}

static char *edit_write_file(struct cli *x, struct slice value)
{
    const char *directory = getenv("TMPDIR");
    char *path = arena_printf(&x->flags.arena, "%s/cofre-edit-XXXXXX",
                              directory && *directory ? directory : "/tmp");
    int fd = mkstemp(path);
    FILE *f = fd < 0 ? NULL : fdopen(fd, "w");
    if (f == NULL || fwrite(value.data, 1, value.size, f) != value.size ||
        fclose(f) != 0) {
        cli_exit(CLI_EXIT_IO, "cannot write %s: %m", path);
    }
    return path;
}

static void edit_read_file(const char *path, struct slice before,
                           struct buf *ret)
{
    int number = file_read(path, ret);
    if (number) {
        cli_exit(CLI_EXIT_IO, "cannot read %s: %s", path, strerror(number));
    }
    /* Editors end the last line; the value is as before in this respect. */
    bool was_ended = before.size && before.data[before.size - 1] == '\n';
    if (!was_ended && ret->size && ret->data[ret->size - 1] == '\n') {
        ret->size--;
    }
}

static void edit_commit(struct cli *x, const char *key, struct slice value,
                        const struct cofre_kv *old, const char *path)
{
    struct cofre_txn *t = cofre_txn_new();
    bool is_written = false;
    cofre_txn_if_number(t, COFRE_STR(key), COFRE_TARGET_MOD_REVISION,
                        COFRE_EQUAL, old->mod_revision);
    cofre_txn_put(t, true, COFRE_STR(key),
                  (struct cofre_bytes){value.data, value.size}, old->lease);
    if (cofre_txn_commit(x->client, t, &is_written, NULL) != COFRE_OK) {
        cli_exit(CLI_EXIT_ERROR, "%s; your changes are saved in %s",
                 cli_error_text(x->client, &x->flags.arena), path);
    }
    if (!is_written) {
        cli_exit(CLI_EXIT_ERROR,
                 "%s was modified by another client, so it was not written; "
                 "your changes are saved in %s",
                 key, path);
    }
    cofre_txn_free(t);
}

static void run_edit(struct cli *x, int argc, char **argv)
{
    struct buf now = BUF_INIT(VALUE_BYTES_MAX);
    struct cofre_reply *reply;
    struct cofre_kv old = {0};
    if (argc != 1) {
        cli_exit(CLI_EXIT_BAD_ARGS, "edit requires one key");
    }
    cli_begin(x, CLI_SIMPLE);
    cli_connect(x, true);
    if (cofre_get(x->client, COFRE_STR(argv[0]), NULL, &reply) != COFRE_OK) {
        cli_exit(CLI_EXIT_ERROR, "%s",
                 cli_error_text(x->client, &x->flags.arena));
    }
    if (cofre_reply_kv_count(reply)) {
        old = cofre_reply_kv(reply, 0);
    }
    struct slice before = slice_of(old.value.data, old.value.size);
    if (!text_is_utf8(before) ||
        (before.size && memchr(before.data, 0, before.size))) {
        cli_exit(CLI_EXIT_ERROR,
                 "the value is not text; use \"get --raw\" to save it to a "
                 "file, and \"put\" to write it back");
    }
    char *path = edit_write_file(x, before);
    edit_run_editor(x, path);
    edit_read_file(path, before, &now);
    if (slice_eq(buf_slice(&now), before)) {
        puts("unchanged");
    } else {
        edit_commit(x, argv[0], buf_slice(&now), &old, path);
        puts("OK");
    }
    unlink(path);
    buf_release(&now);
    cofre_reply_free(reply);
}

const struct cli_command cli_edit = {
    .name = "edit",
    .arguments = "<key>",
    .summary = "Edits a value in $EDITOR",
    .details = "Opens the value in $VISUAL, $EDITOR or vi, and saves it unless "
               "another client has\nmodified the key in the meantime. If the "
               "key does not exist, it is created.",
    .group = "Key-value commands",
    .parent = &cli_root,
    .run = run_edit,
};
