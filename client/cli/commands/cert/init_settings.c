/* Reads the operator's settings.env. */
#include <stdio.h>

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

/* The node reports unknown variables of its own, but the backup job gets its
 * settings as flags, and never sees a misspelled one. */
static bool init_is_unknown(struct slice name)
{
    static const char *const known[] = {
        "BACKUP_COMPRESS", "BACKUP_ENCRYPT_TO", "BACKUP_EVERY",
        "BACKUP_FOLLOW",   "BACKUP_KEEP",       "BACKUP_METRICS_PORT",
        "BACKUP_PROVE",    "BACKUP_TO",         "BACKUP_VOLUME",
    };
    bool is_unknown = slice_starts(name, slice_str("BACKUP_"));
    for (size_t i = 0; i < sizeof known / sizeof *known; i++) {
        is_unknown &= !slice_eq_str(name, known[i]);
    }
    return is_unknown;
}

/* Appends the setting at `at` without its comment, which systemd would take for
 * a part of the value. Returns the end of its last line. */
static char *init_copy_setting(char *at, size_t line, struct buf *out)
{
    int name_size = (int)strspn(at, NAME_CHARACTERS);
    char *value = at + name_size + strspn(at + name_size, BLANKS);
    if (name_size && *value == '=') {
        value += 1 + strspn(value + 1, BLANKS);
    }
    if (init_is_unknown(slice_of(at, (size_t)name_size))) {
        printf("Warning: settings.env: line %zu: unknown setting %.*s\n", line,
               name_size, at);
    }
    char *kept =
        *value == '"' || *value == '\'' ? init_skip_quoted(value) : value;
    if (kept == NULL) {
        printf("Warning: settings.env: line %zu: a quote is not closed\n",
               line);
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
            end = init_copy_setting(at, line, &out);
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
