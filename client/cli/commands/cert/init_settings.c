/* Reads the operator's settings.env. */
#include <ctype.h>
#include <stdio.h>

#include "config/config.h"
#include "init.h"

#define BLANKS " \t"
#define NAME_CHARACTERS \
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_"

/* systemd ignores a line that begins with `export`. */
static char *init_skip_export(char *line)
{
    static const char word[] = "export";
    line += strspn(line, BLANKS);
    size_t blanks = strncmp(line, word, strlen(word)) == 0
                        ? strspn(line + strlen(word), BLANKS)
                        : 0;
    return blanks ? line + strlen(word) + blanks : line;
}

/* Returns the position after the closing quote, which may be on a later line,
 * or NULL if there is none. */
static char *init_skip_quoted(char *at)
{
    char quote = *at++;
    for (; *at && *at != quote; at++) {
        at += quote == '"' && at[0] == '\\' && at[1];
    }
    return *at ? at + 1 : NULL;
}

static bool init_is_flag(struct slice variable)
{
    char flag[128] = "";
    for (size_t i = 0; i < variable.size && i < sizeof flag - 1; i++) {
        flag[i] =
            variable.data[i] == '_' ? '-' : (char)tolower(variable.data[i]);
    }
    return config_find_flag(flag + strlen("etcd-")) != NULL;
}

static bool init_is_unknown(struct slice name)
{
    static const char *const known[] = {
        "BACKUP_COMPRESS", "BACKUP_ENCRYPT_TO", "BACKUP_EVERY",
        "BACKUP_FOLLOW",   "BACKUP_KEEP",       "BACKUP_METRICS_PORT",
        "BACKUP_PROVE",    "BACKUP_TO",         "BACKUP_VOLUME",
        "BACKUP_LOCK",
    };
    bool is_unknown =
        slice_starts(name, slice_str("BACKUP_")) ||
        (slice_starts(name, slice_str("ETCD_")) && !init_is_flag(name));
    for (size_t i = 0; i < sizeof known / sizeof *known; i++) {
        is_unknown &= !slice_eq_str(name, known[i]);
    }
    return is_unknown;
}

/* `init` has always accepted such a file. */
static void init_object(const struct init *c, size_t line, const char *reason)
{
    if (c->declared) {
        cli_exit(CLI_EXIT_INVALID_INPUT, "operator/settings.env: line %zu: %s",
                 line, reason);
    }
    printf("Warning: settings.env: line %zu: %s\n", line, reason);
}

/* Appends the setting at `at` without its comment, which systemd would take for
 * a part of the value. Returns the end of its last line. */
static char *init_copy_setting(const struct init *c, char *at, size_t line,
                               struct buf *out)
{
    int name_size = (int)strspn(at, NAME_CHARACTERS);
    char *value = at + name_size + strspn(at + name_size, BLANKS);
    if (name_size && *value == '=') {
        value += 1 + strspn(value + 1, BLANKS);
    }
    if (init_is_unknown(slice_of(at, (size_t)name_size))) {
        init_object(
            c, line,
            arena_printf(c->arena, "unknown setting %.*s", name_size, at));
    }
    char *kept =
        *value == '"' || *value == '\'' ? init_skip_quoted(value) : value;
    if (kept == NULL) {
        init_object(c, line, "a quote is not closed");
        kept = value;
    }
    char *end = kept + strcspn(kept, "\n");
    while (kept < end &&
           !(*kept == '#' && kept > at && strchr(BLANKS, kept[-1]))) {
        kept++;
    }
    while (kept < end && strchr(BLANKS, kept[-1])) {
        kept--;
    }
    buf_append(out, at, (size_t)(kept - at));
    return end;
}

const char *init_read_settings(const struct init *c)
{
    struct buf out = BUF_INIT(SIZE_MAX);
    size_t line = 1;
    for (char *at = init_read_text(c, "settings.env"); *at;) {
        char *end;
        at = init_skip_export(at);
        if (*at == '#' || *at == ';') {
            end = at + strcspn(at, "\n");
            buf_append(&out, at, (size_t)(end - at));
        } else {
            end = init_copy_setting(c, at, line, &out);
        }
        if (*end) {
            buf_append_byte(&out, *end++);
        }
        for (; at < end; at++) {
            line += *at == '\n';
        }
    }
    const char *text = arena_strdup(c->arena, buf_text(&out));
    buf_release(&out);
    return text;
}
