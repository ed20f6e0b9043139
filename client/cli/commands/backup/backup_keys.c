/* The keys of encrypted backups: --encrypt-to, --identity and backup keygen. */
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "backup.h"
#include "base/err.h"
#include "base/file.h"
#include "base/text.h"

enum { KEY_FILE_MAX = 256 << 10 };

static bool backup_is_private_key(const char *text)
{
    return strcasestr(text, "AGE-SECRET-KEY-") != NULL;
}

/* `has_more`: a later file may still supply a key. */
static void backup_read_keys(const char *flag, const char *path, bool has_more,
                             enum age_key_kind kind, struct age_keys *keys)
{
    struct buf text = BUF_INIT(KEY_FILE_MAX), why = BUF_INIT(1024);
    int number = strcmp(path, "-") == 0 ? file_read_rest(STDIN_FILENO, &text)
                                        : file_read(path, &text);
    int err =
        number ? ERR_IO : age_keys_parse(keys, kind, buf_slice(&text), &why);
    if (err && !(err == ERR_UNSUPPORTED && (has_more || keys->count))) {
        cli_exit(CLI_EXIT_INVALID_INPUT, "--%s %s: %s", flag, path,
                 number ? strerror(number) : buf_text(&why));
    }
    buf_release(&text);
    buf_release(&why);
}

const struct age_keys *backup_recipients(struct cli *x)
{
    static struct age_keys keys;
    const char *given = pflag_text(&x->flags, "encrypt-to");
    char *list = arena_strdup(&x->flags.arena, given);
    for (char *one; (one = strsep(&list, ",\n")) != NULL;) {
        struct buf why = BUF_INIT(1024);
        one += strspn(one, " \t\r");
        if (*one == 0) {
            continue;
        }
        if (access(one, F_OK) == 0 ||
            !(strncmp(one, "age1", 4) == 0 || strncmp(one, "ssh-", 4) == 0 ||
              backup_is_private_key(one))) {
            backup_read_keys("encrypt-to", one, false, AGE_RECIPIENT, &keys);
        } else if (age_keys_parse(&keys, AGE_RECIPIENT, slice_str(one), &why)) {
            cli_exit(CLI_EXIT_INVALID_INPUT, "--encrypt-to: %s",
                     buf_text(&why));
        }
    }
    /* An empty value is usually an unset variable. The kit's jobs, which run at
     * intervals, pass it for no encryption. */
    bool is_required = *given || (pflag_given(&x->flags, "encrypt-to") &&
                                  !pflag_given(&x->flags, "every"));
    if (is_required && keys.count == 0) {
        cli_exit(CLI_EXIT_INVALID_INPUT, "--encrypt-to: no key found");
    }
    if (keys.count == 0 && pflag_given(&x->flags, "encrypt-to")) {
        fputs("Warning: --encrypt-to is empty, so the backups are not "
              "encrypted.\n",
              stderr);
    }
    return keys.count ? &keys : NULL;
}

const struct age_keys *backup_identities(struct cli *x)
{
    static struct age_keys keys; /* standard input can be read only once */
    const struct pflag_value *flag = pflag_find(&x->flags, "identity");
    if (!flag || !*flag->text) {
        return NULL;
    }
    if (backup_is_private_key(flag->text)) {
        cli_exit(CLI_EXIT_INVALID_INPUT,
                 "--identity requires a file name, not the key itself, because "
                 "other users can see the command line");
    }
    char *list = keys.count ? NULL : arena_strdup(&x->flags.arena, flag->text);
    for (char *path; (path = strsep(&list, "\n")) != NULL;) {
        if (*path) {
            backup_read_keys("identity", path, list != NULL, AGE_IDENTITY,
                             &keys);
        }
    }
    return &keys;
}

bool backup_has_private_key(const char *path, bool includes_pem)
{
    struct buf file = BUF_INIT(KEY_FILE_MAX), text = BUF_INIT(KEY_FILE_MAX + 1);
    bool is_text = file_read(path, &file) == 0 && file.size >= 2;
    bool is_utf16 = is_text && file.data[0] >= 0xfe && file.data[1] >= 0xfe;
    for (size_t i = 0; is_text && i < file.size; i++) {
        /* A snapshot may have a key as a value, but it also has zero bytes. */
        is_text = file.data[i] || is_utf16;
        if (file.data[i]) {
            buf_append_byte(&text, file.data[i]);
        }
    }
    bool has_key =
        is_text &&
        (backup_is_private_key(buf_text(&text)) ||
         (includes_pem && strstr(buf_text(&text), "PRIVATE KEY-----")));
    buf_release(&file);
    buf_release(&text);
    return has_key;
}

void backup_protect_file(struct cli *x, const char *path)
{
    struct repository_backup named;
    if (!backup_is_file(path)) {
        return;
    }
    bool is_stored =
        repository_parse_name(basename(path), &named) &&
        backup_is_file(arena_printf(&x->flags.arena, "%s.sha256", path));
    const char *reason =
        is_stored                                  ? "is a stored backup"
        : text_ends_with(path, "member/store.mdb") ? "is a member's store"
        : backup_has_private_key(path, true)       ? "contains a private key"
                                                   : NULL;
    if (reason) {
        cli_exit(CLI_EXIT_ERROR,
                 "%s %s and will not be overwritten; specify a different file",
                 path, reason);
    }
}

const char *backup_generate_key(struct cli *x, const char *path)
{
    uint8_t private_key[AGE_KEY_SIZE], public_key[AGE_KEY_SIZE];
    struct buf recipient = BUF_INIT(256), text = BUF_INIT(1024);
    age_key_generate(private_key, public_key);
    age_key_encode(public_key, AGE_RECIPIENT, &recipient);
    buf_printf(&text, "# public key: %s\n", buf_text(&recipient));
    age_key_encode(private_key, AGE_IDENTITY, &text);
    buf_append_byte(&text, '\n');
    /* An existing file may have the only key of older backups. */
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0 || file_write(fd, buf_slice(&text)) != 0 || fsync(fd) != 0 ||
        file_sync_name(path) != 0) {
        int number = errno;
        if (fd >= 0) {
            unlink(path);
        }
        cli_exit(CLI_EXIT_ERROR, "%s: %s", path, strerror(number));
    }
    close(fd);
    const char *result = arena_strdup(&x->flags.arena, buf_text(&recipient));
    buf_release(&recipient);
    buf_release(&text);
    return result;
}

static void backup_run_keygen(struct cli *x, int argc, char **argv)
{
    if (argc != 1 || strcmp(argv[0], "-") == 0) {
        cli_refuse_usage(x, "backup keygen requires one argument: a new file "
                            "for the private key");
    }
    cli_begin_local(x, CLI_TEXT_ONLY);
    puts(backup_generate_key(x, argv[0]));
}

const struct cli_command cli_backup_keygen = {
    .name = "keygen",
    .arguments = "<file>",
    .summary = "Generates a key pair for encrypted backups",
    .details = "Writes a new private key to the file, for use with --identity, "
               "and prints the public\nkey, for use with \"backup save "
               "--encrypt-to\". Store the file separately from the\ncluster "
               "and its backups. The backups cannot be restored without it.",
    .parent = &cli_backup,
    .run = backup_run_keygen,
};
