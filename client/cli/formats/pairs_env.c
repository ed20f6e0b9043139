/*
 * Reads .env files in the dialect of Docker Compose:
 *
 *   [export] NAME=value        # a comment begins after a blank
 *   NAME: value
 *   NAME='literal except for \', also over several lines'
 *   NAME='it'\''s'             # or 'it'"'"'s', as programs quote for a shell
 *   NAME="with \a \b \f \n \r \t \v \" \\ \$ and the octal \0101"
 *   NAME                       # has the value of the environment
 *
 * Variables are not expanded, because they belong to another environment.
 * Where Compose would store a comment, lose a character or reject a line that
 * a shell reads, the value is that of other readers, and gets a note.
 */
#include <ctype.h>

#include "base/text.h"
#include "cli/cli.h"
#include "pairs_reader.h"

#define ALPHANUMERIC \
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"

struct env_reading {
    struct pairs_reader *r;
    size_t at; /* offset of the next byte */
    /* The current assignment, and the reasons for its notes. */
    struct buf value;
    bool has_variable, has_odd_space, differs_in_shell, differs_in_compose;
};

/* The byte `ahead` of the next one; 0: the text has ended. */
static uint8_t pairs_env_peek(const struct env_reading *e, size_t ahead)
{
    return e->at + ahead < e->r->text.size ? e->r->text.data[e->at + ahead] : 0;
}

static bool pairs_env_is_in(uint8_t c, const char *set)
{
    return c != 0 && strchr(set, c) != NULL;
}

/* Bytes of the next character if it has Unicode's property White_Space and is
 * not "\n"; otherwise 0. */
static size_t pairs_env_space_size(const struct env_reading *e)
{
    size_t size = 0;
    int32_t c = pairs_env_peek(e, 0)
                    ? text_utf8_decode(slice_from(e->r->text, e->at), &size)
                    : 0;
    bool is_space = c == ' ' || c == '\t' || c == '\v' || c == '\f' ||
                    c == 0x85 || c == 0xa0 || c == 0x1680 ||
                    (c >= 0x2000 && c <= 0x200a) || c == 0x2028 ||
                    c == 0x2029 || c == 0x202f || c == 0x205f || c == 0x3000;
    return is_space ? size : 0;
}

static void pairs_env_skip_spaces(struct env_reading *e)
{
    for (size_t size; (size = pairs_env_space_size(e)) != 0; e->at += size) {
        e->has_odd_space |= !isblank(pairs_env_peek(e, 0));
    }
}

/* Skips spaces and a comment. Returns true if that ends the line. */
static bool pairs_env_end_line(struct env_reading *e)
{
    pairs_env_skip_spaces(e);
    if (!strchr("#\n", pairs_env_peek(e, 0))) {
        return false;
    }
    while (pairs_env_peek(e, 0) && e->r->text.data[e->at++] != '\n') {
    }
    return true;
}

/* ---- names ---- */

static struct slice pairs_env_word(struct env_reading *e, const char *ends)
{
    size_t start = e->at;
    while (!strchr(ends, pairs_env_peek(e, 0)) && !pairs_env_space_size(e)) {
        e->at += text_utf8_size(slice_from(e->r->text, e->at));
    }
    struct slice word = slice_of(e->r->text.data + start, e->at - start);
    pairs_env_skip_spaces(e);
    return word;
}

/* A colon ends the name, except in Section:Name=value, which .NET uses. */
static struct slice pairs_env_name(struct env_reading *e)
{
    size_t start = e->at;
    struct slice name = pairs_env_word(e, "\n=\"'#");
    if (memchr(name.data, ':', name.size) == NULL) {
        return name;
    }
    if (pairs_env_peek(e, 0) == '=' && name.data[name.size - 1] != ':') {
        e->differs_in_compose = true;
        return name;
    }
    e->at = start;
    return pairs_env_word(e, ":");
}

static bool pairs_env_consists_of(struct slice name, const char *set)
{
    for (size_t i = 0; i < name.size; i++) {
        if (!pairs_env_is_in(name.data[i], set)) {
            return false;
        }
    }
    return name.size > 0;
}

/* ---- values ---- */

/* Takes a byte outside of single quotes. */
static void pairs_env_take_byte(struct env_reading *e)
{
    uint8_t c = pairs_env_peek(e, 0);
    e->has_variable |= c == '$' && pairs_env_is_in(pairs_env_peek(e, 1),
                                                   ALPHANUMERIC "_{([$?!#*@-");
    e->differs_in_shell |= c == '`';
    buf_append_byte(&e->value, c);
    e->at++;
}

/* Takes a backslash in double quotes, with its escape sequence. */
static void pairs_env_take_escape(struct env_reading *e)
{
    static const char letters[] = "abfnrtv\"\\$",
                      bytes[] = "\a\b\f\n\r\t\v\"\\$";
    uint8_t c = pairs_env_peek(e, 1);
    if (pairs_env_is_in(c, letters)) {
        buf_append_byte(&e->value,
                        (uint8_t)bytes[strchr(letters, c) - letters]);
        e->differs_in_shell |= isalpha(c) != 0;
        e->at += 2;
        return;
    }
    uint32_t code = 0;
    size_t size = 2;
    while (c == '0' && size < 5 &&
           pairs_env_is_in(pairs_env_peek(e, size), "01234567")) {
        code = code * 8 + (uint32_t)(pairs_env_peek(e, size++) - '0');
    }
    if (size == 5 && code <= 0xff) {
        cli_append_utf16(&e->value, code, 0);
        e->differs_in_shell = true;
        e->at += size;
        return;
    }
    e->differs_in_compose |= c == '0'; /* Compose drops this 0 */
    e->differs_in_shell |= c == '\n';
    pairs_env_take_byte(e);
}

/* Reads a value with its quotes. Returns false if they are not closed. */
static bool pairs_env_take_quoted(struct env_reading *e, bool has_escapes)
{
    uint8_t quote = pairs_env_peek(e, 0);
    e->at++;
    for (uint8_t c; (c = pairs_env_peek(e, 0)) != quote;) {
        uint8_t next = pairs_env_peek(e, 1);
        if (c == 0) {
            return false;
        }
        if (quote == '"') {
            (c == '\\' ? pairs_env_take_escape : pairs_env_take_byte)(e);
            continue;
        }
        /* Two backslashes stay two, and do not escape a quote after them. */
        size_t size =
            has_escapes && c == '\\' && pairs_env_is_in(next, "\\'") ? 2 : 1;
        bool is_quote = size == 2 && next == quote;
        buf_append(&e->value, e->r->text.data + e->at + is_quote,
                   size - is_quote);
        e->differs_in_shell |= is_quote;
        e->at += size;
    }
    e->at++;
    return true;
}

/* After a closing quote: whether the line ends, or has another assignment. */
static bool pairs_env_end_quoted(struct env_reading *e)
{
    bool has_blank = isblank(pairs_env_peek(e, 0));
    e->differs_in_shell |= pairs_env_peek(e, 0) == '#';
    if (pairs_env_end_line(e)) {
        return true;
    }
    struct env_reading ahead = *e;
    return has_blank &&
           pairs_env_consists_of(pairs_env_word(&ahead, "\n="),
                                 ALPHANUMERIC "_") &&
           pairs_env_peek(&ahead, 0) == '=';
}

/* Reads single-quoted parts and the apostrophes between them, as a shell does.
 * Returns false if anything else follows on the line. */
static bool pairs_env_take_shell_word(struct env_reading *e)
{
    for (;;) {
        struct slice rest = slice_from(e->r->text, e->at);
        if (slice_starts(rest, slice_str("\\'"))) {
            buf_append_byte(&e->value, '\'');
            e->at += 2;
        } else if (slice_starts(rest, slice_str("\"'\""))) {
            buf_append_byte(&e->value, '\'');
            e->at += 3;
        } else if (pairs_env_peek(e, 0) != '\'') {
            return pairs_env_end_line(e);
        } else if (!pairs_env_take_quoted(e, false) ||
                   pairs_env_peek(e, 0) == '\'') {
            /* 'it''s' has an apostrophe in YAML, but none in a shell. */
            return false;
        }
    }
}

static int pairs_env_quoted(struct env_reading *e)
{
    size_t start = e->at;
    bool is_closed = pairs_env_take_quoted(e, true);
    if (is_closed && pairs_env_end_quoted(e)) {
        return 0;
    }
    /* Compose rejects 'C:\dir\' and 'it'\''s', which are unambiguous. */
    e->at = start;
    e->value.size = 0;
    if (pairs_env_peek(e, 0) == '\'' && pairs_env_take_shell_word(e)) {
        e->differs_in_compose = true;
        return 0;
    }
    return pairs_refuse_at(e->r, start,
                           is_closed ? "unexpected text after the quoted value"
                                     : "unterminated quote");
}

static void pairs_env_plain(struct env_reading *e)
{
    size_t size = 0, end = e->at; /* without spaces at the end */
    bool has_blank = false;
    for (uint8_t c; (c = pairs_env_peek(e, 0)) != 0 && c != '\n';) {
        uint8_t before = e->r->text.data[e->at - 1];
        if (c == '#' && isblank(before) &&
            (size > 0 || strchr(" \t\n", pairs_env_peek(e, 1)))) {
            /* Compose sees a comment only after a value and a space. */
            e->differs_in_compose |= size == 0 || before == '\t';
            break;
        }
        size_t space_size = pairs_env_space_size(e);
        if (space_size) {
            has_blank |= isblank(c) != 0;
            buf_append(&e->value, e->r->text.data + e->at, space_size);
            e->at += space_size;
            continue;
        }
        e->differs_in_shell |= has_blank || strchr("\\\"';&|<>()", c) ||
                               (c == '~' && (size == 0 || before == ':'));
        pairs_env_take_byte(e);
        size = e->value.size;
        end = e->at;
    }
    e->value.size = size;
    e->at = end;
    pairs_env_end_line(e);
}

/* ---- lines ---- */

static void pairs_env_note(struct env_reading *e, size_t line,
                           struct slice name)
{
    if (e->has_odd_space) {
        pairs_note(e->r, line, name,
                   "has a non-breaking or other unusual space around its name "
                   "or value, which is ignored");
    }
    if (e->differs_in_compose) {
        pairs_note(e->r, line, name,
                   "is parsed differently by Docker Compose; check its value");
    }
    if (e->has_variable) {
        pairs_note(e->r, line, name, "is stored literally; $ is not expanded");
    } else if (e->differs_in_shell && !e->differs_in_compose) {
        pairs_note(e->r, line, name,
                   "is parsed as in Docker Compose; a shell would parse it "
                   "differently");
    }
}

static int pairs_env_assignment(struct env_reading *e)
{
    size_t line = pairs_line_at(e->r, e->at);
    struct slice name = pairs_env_name(e);
    if (slice_eq_str(name, "export") &&
        !pairs_env_is_in(pairs_env_peek(e, 0), "=:")) {
        name = pairs_env_name(e);
    }
    if (!pairs_env_is_in(pairs_env_peek(e, 0), "=:")) {
        if (!pairs_env_consists_of(name, ALPHANUMERIC "_.-[]") ||
            !pairs_env_end_line(e)) {
            return pairs_refuse(e->r, line, "expected NAME=VALUE");
        }
        pairs_note(e->r, line, name, "has no =, so the line is skipped");
        return 0;
    }
    bool is_for_shell = pairs_env_consists_of(name, ALPHANUMERIC "_") &&
                        *slice_end(name) == '=';
    e->at++;
    bool has_blank = isblank(pairs_env_peek(e, 0));
    pairs_env_skip_spaces(e);
    if (!pairs_env_is_in(pairs_env_peek(e, 0), "\"'")) {
        pairs_env_plain(e);
    } else if (pairs_env_quoted(e) != 0) {
        return ERR_INVALID;
    }
    e->differs_in_shell =
        is_for_shell && (e->differs_in_shell || (has_blank && e->value.size));
    pairs_env_note(e, line, name);
    return pairs_add(e->r, line, name, buf_slice(&e->value));
}

int pairs_parse_env(struct pairs_reader *r)
{
    struct env_reading e = {.r = r, .value = BUF_INIT(SIZE_MAX)};
    int err = 0;
    r->is_last_used = true;
    while (err == 0 && e.at < r->text.size) {
        e = (struct env_reading){.r = r, .at = e.at, .value = e.value};
        e.value.size = 0;
        err = pairs_env_end_line(&e) ? 0 : pairs_env_assignment(&e);
    }
    buf_release(&e.value);
    return err;
}
