/*
 * Reads .env files, by the rules that shells, Compose and the dotenv libraries
 * have in common:
 *
 *   [export] NAME=value        # a comment begins after a blank
 *   NAME='taken literally, also over several lines'
 *   NAME="with \n, \r, \t, \", \\ and \$"
 *
 * Variables are not expanded, because they belong to another environment.
 */
#include <ctype.h>

#include "pairs_reader.h"

struct env_reading {
    struct pairs_reader *r;
    size_t at; /* offset of the next byte */
    struct buf value;
    bool has_variable; /* the value has $NAME or ${NAME} */
};

/* The byte `ahead` of the next one; 0: the text has ended. */
static uint8_t pairs_env_peek(const struct env_reading *e, size_t ahead)
{
    return e->at + ahead < e->r->text.size ? e->r->text.data[e->at + ahead] : 0;
}

static void pairs_env_skip_blanks(struct env_reading *e)
{
    while (isblank(pairs_env_peek(e, 0))) {
        e->at++;
    }
}

/* Skips blanks and a comment. Returns true if that ends the line. */
static bool pairs_env_end_line(struct env_reading *e)
{
    pairs_env_skip_blanks(e);
    if (!strchr("#\n", pairs_env_peek(e, 0))) {
        return false;
    }
    while (pairs_env_peek(e, 0) && e->r->text.data[e->at++] != '\n') {
    }
    return true;
}

static struct slice pairs_env_name(struct env_reading *e)
{
    size_t start = e->at;
    while (!strchr(" \t\n=\"'#", pairs_env_peek(e, 0))) {
        e->at++;
    }
    struct slice name = slice_of(e->r->text.data + start, e->at - start);
    pairs_env_skip_blanks(e);
    return name;
}

static void pairs_env_take_byte(struct env_reading *e, bool may_expand)
{
    uint8_t c = pairs_env_peek(e, 0), next = pairs_env_peek(e, 1);
    e->has_variable |=
        may_expand && c == '$' && (isalpha(next) || next == '_' || next == '{');
    buf_append_byte(&e->value, c);
    e->at++;
}

static int pairs_env_quoted(struct env_reading *e)
{
    static const char letters[] = "nrt\"\\$", bytes[] = "\n\r\t\"\\$";
    uint8_t quote = pairs_env_peek(e, 0);
    size_t start = e->at++;
    for (uint8_t c; (c = pairs_env_peek(e, 0)) != quote;) {
        const char *escape =
            quote == '"' && c == '\\'
                ? memchr(letters, pairs_env_peek(e, 1), sizeof letters - 1)
                : NULL;
        if (c == 0) {
            return pairs_refuse_at(e->r, start, "this quote is not closed");
        }
        if (escape) {
            buf_append_byte(&e->value, (uint8_t)bytes[escape - letters]);
            e->at += 2;
        } else {
            pairs_env_take_byte(e, quote == '"');
        }
    }
    e->at++;
    return pairs_env_end_line(e)
               ? 0
               : pairs_refuse_at(e->r, start,
                                 "text follows the end of this quoted value");
}

static void pairs_env_plain(struct env_reading *e)
{
    size_t size = 0; /* without blanks at the end */
    for (uint8_t c; (c = pairs_env_peek(e, 0)) != 0 && c != '\n';) {
        if (c == '#' && isblank(e->r->text.data[e->at - 1])) {
            break;
        }
        pairs_env_take_byte(e, true);
        size = isblank(c) ? size : e->value.size;
    }
    e->value.size = size;
    pairs_env_end_line(e);
}

static int pairs_env_assignment(struct env_reading *e)
{
    size_t line = pairs_line_at(e->r, e->at);
    struct slice name = pairs_env_name(e);
    if (slice_eq_str(name, "export") && pairs_env_peek(e, 0) != '=') {
        name = pairs_env_name(e);
    }
    if (pairs_env_peek(e, 0) != '=') {
        return pairs_refuse(e->r, line, "expected NAME=VALUE");
    }
    e->at++;
    e->value.size = 0;
    e->has_variable = false;
    pairs_env_skip_blanks(e);
    uint8_t c = pairs_env_peek(e, 0);
    if (c == '#' && isblank(e->r->text.data[e->at - 1]) &&
        !strchr(" \t\n", pairs_env_peek(e, 1))) {
        return pairs_refuse(
            e->r, line,
            "after a blank, # begins a comment; put the value in quotes");
    }
    if (c != '"' && c != '\'') {
        pairs_env_plain(e);
    } else if (pairs_env_quoted(e) != 0) {
        return ERR_INVALID;
    }
    if (e->has_variable) {
        pairs_note(e->r, line, name,
                   "is stored as it is written; $ is not expanded");
    }
    return pairs_add(e->r, line, name, buf_slice(&e->value));
}

int pairs_parse_env(struct pairs_reader *r)
{
    struct env_reading e = {.r = r, .value = BUF_INIT(SIZE_MAX)};
    int err = 0;
    while (err == 0 && e.at < r->text.size) {
        err = pairs_env_end_line(&e) ? 0 : pairs_env_assignment(&e);
    }
    buf_release(&e.value);
    return err;
}
