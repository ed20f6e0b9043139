/* Decodes a file, recognizes its format, and collects the pairs of its parser.
 */
#include <stdarg.h>
#include <stdlib.h>
#include <strings.h>

#include "base/array.h"
#include "base/mem.h"
#include "base/text.h"
#include "cli/cli.h"
#include "pairs_reader.h"

enum {
    NOTES_MAX = 20,
    /* Keys and values may have GROWTH_MAX times the file's size, and
     * GROWTH_FREE_BYTES more. */
    GROWTH_MAX = 8,
    GROWTH_FREE_BYTES = 16 << 20,
};

static const char *const format_names[PAIRS_FORMATS] = {
    [PAIRS_YAML] = "yaml",     [PAIRS_JSON] = "json",
    [PAIRS_ENV] = "env",       [PAIRS_PROPERTIES] = "properties",
    [PAIRS_CONSUL] = "consul", [PAIRS_ETCDCTL] = "etcdctl"};

int pairs_find_format(const char *name, enum pairs_format *ret)
{
    for (enum pairs_format f = PAIRS_YAML; f < PAIRS_FORMATS; f++) {
        if (strcasecmp(name, format_names[f]) == 0) {
            *ret = f;
            return 0;
        }
    }
    return ERR_INVALID;
}

/* ---- functions for the parsers ---- */

size_t pairs_line_at(struct pairs_reader *r, size_t offset)
{
    if (offset < r->counted_offset) {
        r->counted_offset = r->counted_line = 0;
    }
    for (; r->counted_offset < offset && r->counted_offset < r->text.size;
         r->counted_offset++) {
        r->counted_line += r->text.data[r->counted_offset] == '\n';
    }
    return r->counted_line + 1;
}

bool pairs_is_fence(struct slice line)
{
    return (slice_starts(line, slice_str("```")) ||
            slice_starts(line, slice_str("~~~"))) &&
           !memchr(line.data, '=', line.size) &&
           !memchr(line.data, ':', line.size);
}

int pairs_refuse(struct pairs_reader *r, size_t line, const char *format, ...)
{
    char reason[1024];
    va_list args;
    va_start(args, format);
    vsnprintf(reason, sizeof reason, format, args);
    va_end(args);
    r->refused_line = line;
    r->pairs->why =
        arena_printf(&r->pairs->arena, "line %zu: %s", line, reason);
    return ERR_INVALID;
}

int pairs_refuse_at(struct pairs_reader *r, size_t offset, const char *reason)
{
    size_t column = 1;
    for (size_t i = offset; i > 0 && r->text.data[i - 1] != '\n'; i--) {
        column += (r->text.data[i - 1] & 0xc0) != 0x80;
    }
    r->refused_line = pairs_line_at(r, offset);
    r->pairs->why = arena_printf(&r->pairs->arena, "line %zu, column %zu: %s",
                                 r->refused_line, column, reason);
    return ERR_INVALID;
}

void pairs_note(struct pairs_reader *r, size_t line, struct slice key,
                const char *predicate)
{
    if (r->note_count++ < NOTES_MAX) {
        buf_printf(&r->pairs->notes, "line %zu: ", line);
        text_quote(&r->pairs->notes, key);
        buf_printf(&r->pairs->notes, " %s\n", predicate);
    }
}

int pairs_charge(struct pairs_reader *r, size_t line, size_t bytes)
{
    if (bytes > r->bytes_left) {
        return pairs_refuse(r, line,
                            "aliases or nesting expand the keys and values to "
                            "more than %d times the size of the file",
                            GROWTH_MAX);
    }
    r->bytes_left -= bytes;
    return 0;
}

int pairs_add(struct pairs_reader *r, size_t line, struct slice key,
              struct slice value)
{
    struct pairs *p = r->pairs;
    if (key.size == 0) {
        return pairs_refuse(r, line, "a key is empty");
    }
    if (pairs_charge(r, line, key.size + value.size) != 0) {
        return ERR_INVALID;
    }
    /* These come with text that is pasted from web pages, or concatenated. */
    if (memmem(key.data, key.size, PAIRS_NO_BREAK_SPACE, 2) ||
        memmem(key.data, key.size, "\xe2\x80\x8b", 3) ||
        memmem(key.data, key.size, "\xef\xbb\xbf", 3)) {
        pairs_note(r, line, key,
                   "has a non-breaking or zero-width space in its name");
    }
    uint8_t *bytes = arena_alloc(&p->arena, key.size + value.size);
    memcpy(bytes, key.data, key.size);
    if (value.size) {
        memcpy(bytes + key.size, value.data, value.size);
    }
    ARRAY_RESERVE(p->list, r->capacity, p->count + 1, 64);
    p->list[p->count++] =
        (struct pair){slice_of(bytes, key.size),
                      slice_of(bytes + key.size, value.size), line};
    return 0;
}

int pairs_descend(struct pairs_reader *r, size_t line, struct slice name,
                  unsigned depth)
{
    if (depth > PAIRS_DEPTH_MAX) {
        return pairs_refuse(r, line, "nesting is deeper than %d levels",
                            PAIRS_DEPTH_MAX);
    }
    r->has_content = true;
    if (depth > 0 && (name.size == 0 || name.data[name.size - 1] != '/')) {
        buf_append_byte(&r->path, '/');
    }
    return 0;
}

/* ---- encodings and line endings ---- */

/* A surrogate without its partner, or half a unit at the end, becomes a byte
 * that is not UTF-8. */
static void pairs_convert_utf16(struct buf *text)
{
    struct buf utf8 = BUF_INIT(SIZE_MAX);
    const uint8_t *d = text->data;
    size_t low = d[0] == 0xff ? 0 : 1, i = 2;
    for (; i + 1 < text->size; i += 2) {
        uint32_t c = (uint32_t)(d[i + low] | d[i + 1 - low] << 8);
        uint32_t next = i + 3 < text->size
                            ? (uint32_t)(d[i + 2 + low] | d[i + 3 - low] << 8)
                            : 0;
        i += cli_append_utf16(&utf8, c, next) == 2 ? 2 : 0;
    }
    if (i < text->size) {
        buf_append_byte(&utf8, 0xff);
    }
    buf_release(text);
    *text = utf8;
}

static int pairs_decode(struct pairs_reader *r, struct buf *text)
{
    if (slice_starts(buf_slice(text), slice_str("\xff\xfe")) ||
        slice_starts(buf_slice(text), slice_str("\xfe\xff"))) {
        pairs_convert_utf16(text);
    }
    size_t size = 0, step;
    size_t i = slice_starts(buf_slice(text), slice_str("\xef\xbb\xbf")) ? 3 : 0;
    for (; i < text->size; i++) {
        uint8_t c = text->data[i];
        i += c == '\r' && i + 1 < text->size && text->data[i + 1] == '\n';
        text->data[size++] = c == '\r' ? '\n' : c;
    }
    r->text = slice_of(size ? text->data : (const uint8_t *)"", size);
    for (i = 0; i < size; i += step) {
        int32_t c = text_utf8_decode(slice_from(r->text, i), &step);
        if (c <= 0) {
            return pairs_refuse_at(
                r, i,
                c ? "invalid UTF-8 byte; save the file as UTF-8"
                  : "found a zero byte, which suggests a binary file or UTF-16 "
                    "without a byte order mark; save the file as UTF-8");
        }
    }
    return 0;
}

/* ---- formats ---- */

/* Removes a line from `text`, and returns it without indentation. */
static struct slice pairs_next_line(struct slice *text)
{
    const uint8_t *end = memchr(text->data, '\n', text->size);
    struct slice line =
        slice_of(text->data, end ? (size_t)(end - text->data) : text->size);
    *text = slice_from(*text, line.size + (end != NULL));
    while (line.size && strchr(" \t\f", line.data[0])) {
        line = slice_from(line, 1);
    }
    return line;
}

/* The first line that is neither empty nor a comment, without indentation;
 * empty: there is none. "!" begins a comment of .properties, and "!!" a tag of
 * YAML. */
static struct slice pairs_first_line(struct slice text)
{
    while (text.size) {
        struct slice line = pairs_next_line(&text);
        bool is_comment = slice_starts(line, slice_str("#")) ||
                          slice_starts(line, slice_str("! ")) ||
                          slice_eq_str(line, "!");
        if (line.size && !is_comment) {
            return line;
        }
    }
    return text;
}

static enum pairs_format pairs_format_of_path(const char *path)
{
    const char *slash = strrchr(path, '/');
    const char *name = slash ? slash + 1 : path;
    const char *dot = strrchr(name, '.');
    enum pairs_format format = PAIRS_ANY;
    if (dot && strcasecmp(dot, ".yml") == 0) {
        return PAIRS_YAML;
    }
    if (dot && pairs_find_format(dot + 1, &format) == 0) {
        return format;
    }
    return strncasecmp(name, ".env.", 5) == 0 ? PAIRS_ENV : PAIRS_ANY;
}

/* PAIRS_ANY: the line is NAME=VALUE, as in both .env and .properties. */
static enum pairs_format pairs_format_of_line(struct slice line)
{
    if (strchr("{[", line.data[0])) {
        return PAIRS_JSON;
    }
    const uint8_t *equals = memchr(line.data, '=', line.size);
    if (!equals || strchr("\"'?!", line.data[0]) ||
        memmem(line.data, (size_t)(equals - line.data), ": ", 2)) {
        return PAIRS_YAML;
    }
    return slice_starts(line, slice_str("export ")) ? PAIRS_ENV : PAIRS_ANY;
}

static struct pairs_reader pairs_reader_of(struct slice text, struct pairs *p)
{
    *p = (struct pairs){.notes = BUF_INIT(SIZE_MAX)};
    arena_init(&p->arena);
    return (struct pairs_reader){.text = text,
                                 .pairs = p,
                                 .bytes_left =
                                     GROWTH_MAX * text.size + GROWTH_FREE_BYTES,
                                 .path = BUF_INIT(SIZE_MAX)};
}

/* Accepts the text if it has the same pairs in both formats. */
static int pairs_parse_env_or_properties(struct pairs_reader *r)
{
    struct pairs other, *own = r->pairs;
    struct pairs_reader second = pairs_reader_of(r->text, &other);
    int err = pairs_parse_env(r), other_err = pairs_parse_properties(&second);
    size_t same = 0;
    while (same < own->count && same < other.count &&
           slice_eq(own->list[same].key, other.list[same].key) &&
           slice_eq(own->list[same].value, other.list[same].value)) {
        same++;
    }
    const struct pairs *longer = same < own->count ? own : &other;
    bool is_same_error =
        err && other_err && r->refused_line == second.refused_line;
    if (!is_same_error && (same < longer->count || !err != !other_err)) {
        err = pairs_refuse(
            r, same < longer->count ? longer->list[same].line : 1,
            "the file parses differently as .env and as .properties; specify "
            "--format env or --format properties");
    }
    pairs_release(&other);
    return err;
}

/* Adds a likely cause to a parser's error: what comes with text that is copied
 * from a web page. A parser may fail in another line than that of the cause. */
static void pairs_explain_pasted(struct pairs_reader *r)
{
    struct slice rest = r->text;
    const char *cause = NULL;
    size_t cause_line = 0;
    for (size_t n = 1; rest.size && (n <= r->refused_line || !cause); n++) {
        const uint8_t *start = rest.data;
        struct slice line = pairs_next_line(&rest);
        bool is_refused = n == r->refused_line;
        if (pairs_is_fence(line) && is_refused) {
            pairs_refuse(r, n, PAIRS_FENCE);
            return;
        }
        /* An indented fence is probably part of a value. */
        if (pairs_is_fence(line) && line.data == start) {
            cause = "is a Markdown code fence; remove it";
            cause_line = n;
        }
        if (n > r->refused_line) {
            continue;
        }
        const char *space =
            is_refused ? PAIRS_NO_BREAK_SPACE : ":" PAIRS_NO_BREAK_SPACE;
        if (memmem(line.data, line.size, space, strlen(space)) ||
            slice_starts(line, slice_str(PAIRS_NO_BREAK_SPACE))) {
            cause = "has a non-breaking space (U+00A0); replace it with a "
                    "regular space";
            cause_line = n;
        }
    }
    if (cause) {
        r->pairs->why =
            arena_printf(&r->pairs->arena, "line %zu %s. The error is in %s",
                         cause_line, cause, r->pairs->why);
    }
}

static int pairs_parse(struct pairs_reader *r, const char *path,
                       enum pairs_format given)
{
    struct slice line = pairs_first_line(r->text);
    if (line.size == 0) {
        return 0;
    }
    enum pairs_format format = given ? given : pairs_format_of_path(path);
    bool is_guessed = format == PAIRS_ANY;
    int err;
    switch (format = is_guessed ? pairs_format_of_line(line) : format) {
    case PAIRS_ANY:
        err = pairs_parse_env_or_properties(r);
        break;
    case PAIRS_YAML:
        err = pairs_parse_yaml(r);
        break;
    case PAIRS_ENV:
        err = pairs_parse_env(r);
        break;
    case PAIRS_PROPERTIES:
        err = pairs_parse_properties(r);
        break;
    default:
        err = pairs_parse_json(r, given);
    }
    if (err && is_guessed && format != PAIRS_ANY && r->pairs->count == 0) {
        r->pairs->why = arena_printf(
            &r->pairs->arena,
            "%s (parsed as %s; --format accepts " PAIRS_FORMAT_NAMES ")",
            r->pairs->why, format_names[format]);
    }
    if (err) {
        pairs_explain_pasted(r);
    }
    return err;
}

static int pairs_order(const void *a, const void *b)
{
    const struct pair *x = a, *y = b;
    int order = slice_cmp(x->key, y->key);
    return order ? order : (x->line > y->line) - (x->line < y->line);
}

/* Sorts the pairs, and leaves one for each key. */
static int pairs_sort(struct pairs_reader *r)
{
    struct pairs *p = r->pairs;
    if (p->count) {
        qsort(p->list, p->count, sizeof *p->list, pairs_order);
    }
    size_t kept = 0;
    for (size_t i = 0; i < p->count; i++) {
        struct pair next = p->list[i];
        if (kept == 0 || !slice_eq(p->list[kept - 1].key, next.key)) {
            p->list[kept++] = next;
            continue;
        }
        size_t earlier = p->list[kept - 1].line;
        r->path.size = 0;
        /* Within one line the order is not known. */
        if (!r->is_last_used || earlier == next.line) {
            text_quote(&r->path, next.key);
            return pairs_refuse(
                r, next.line, "duplicate key %.500s, also defined on line %zu",
                buf_text(&r->path), earlier);
        }
        buf_printf(&r->path, "is set again, overriding the value on line %zu",
                   earlier);
        pairs_note(r, next.line, next.key, buf_text(&r->path));
        p->list[kept - 1] = next;
    }
    p->count = kept;
    return 0;
}

int pairs_read(struct buf *text, const char *path, enum pairs_format format,
               struct pairs *ret)
{
    struct pairs_reader r = pairs_reader_of(buf_slice(text), ret);
    int err = pairs_decode(&r, text);
    err = err ? err : pairs_parse(&r, path, format);
    err = err ? err : pairs_sort(&r);
    if (err == 0 && ret->count == 0 && !r.has_content) {
        /* The command before a pipe has probably failed. */
        err = pairs_refuse(
            &r, 1,
            "the input is empty; an export with no keys would contain {}");
    }
    if (r.note_count > NOTES_MAX) {
        buf_printf(&ret->notes, "and %zu more notes\n",
                   r.note_count - NOTES_MAX);
    }
    buf_release(&r.path);
    return err;
}

void pairs_release(struct pairs *p)
{
    free(p->list);
    buf_release(&p->notes);
    arena_release(&p->arena);
}
