#include "pairs.h"

#include <stdlib.h>
#include <strings.h>
#include <yaml.h>

#include "base/err.h"
#include "base/mem.h"
#include "base/text.h"
#include "cli.h"

static const char binary_tag[] = "tag:yaml.org,2002:binary";

/* ---- writing ---- */

struct pairs_writer {
    yaml_emitter_t emitter;
    struct buf *out;
};

static int pairs_on_output(void *ctx, unsigned char *bytes, size_t size)
{
    struct pairs_writer *w = ctx;
    return buf_append(w->out, bytes, size) == 0;
}

/* `is_made`: the result of the function that has made the event. */
static void pairs_emit(struct pairs_writer *w, yaml_event_t *event, int is_made)
{
    if (!is_made || !yaml_emitter_emit(&w->emitter, event)) {
        cli_exit(CLI_EXIT_ERROR, "no memory to write YAML");
    }
}

/* Whether other programs, too, read this text without quotes as a string. */
static bool pairs_is_word(struct slice s)
{
    static const char *const others[] = {"true", "false", "null", "yes", "no",
                                         "on",   "off",   "y",    "n"};
    static const char letters[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ/_";
    if (s.size == 0 || memchr(letters, s.data[0], sizeof letters - 1) == NULL) {
        return false;
    }
    for (size_t i = 0; i < s.size; i++) {
        if (!memchr(letters, s.data[i], sizeof letters - 1) &&
            !memchr("0123456789.-", s.data[i], 12)) {
            return false;
        }
    }
    for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
        if (s.size == strlen(others[i]) &&
            strncasecmp((const char *)s.data, others[i], s.size) == 0) {
            return false;
        }
    }
    return true;
}

bool pairs_is_unprintable(int32_t c)
{
    return (c < 0x20 && c != '\n' && c != '\t') || (c >= 0x7f && c < 0xa0) ||
           c == 0x2028 || c == 0x2029 || c == 0xfeff || c == 0xfffe ||
           c == 0xffff;
}

/* Whether the text can be written as indented lines: YAML would change other
 * line ends than "\n". */
static bool pairs_is_block(struct slice s)
{
    bool has_lines = false;
    while (s.size) {
        size_t size;
        int32_t c = text_utf8_decode(s, &size);
        has_lines |= c == '\n';
        if (pairs_is_unprintable(c)) {
            return false;
        }
        s = slice_from(s, size);
    }
    return has_lines;
}

static void pairs_put(struct pairs_writer *w, struct slice s)
{
    yaml_event_t event;
    struct buf base64 = BUF_INIT(SIZE_MAX);
    bool is_text = text_is_utf8(s);
    yaml_scalar_style_t style = pairs_is_word(s) ? YAML_PLAIN_SCALAR_STYLE
                                : is_text && pairs_is_block(s)
                                    ? YAML_LITERAL_SCALAR_STYLE
                                    : YAML_DOUBLE_QUOTED_SCALAR_STYLE;
    if (!is_text) {
        text_base64(&base64, s);
        s = buf_slice(&base64);
    }
    pairs_emit(w, &event,
               yaml_scalar_event_initialize(
                   &event, NULL,
                   is_text ? NULL : (const yaml_char_t *)binary_tag,
                   (const yaml_char_t *)(s.size ? (const char *)s.data : ""),
                   (int)s.size, is_text, is_text, style));
    buf_release(&base64);
}

struct pairs_writer *pairs_writer_new(struct buf *out)
{
    struct pairs_writer *w = mem_zalloc(sizeof *w);
    yaml_event_t event;
    w->out = out;
    if (!yaml_emitter_initialize(&w->emitter)) {
        cli_exit(CLI_EXIT_ERROR, "no memory to write YAML");
    }
    yaml_emitter_set_output(&w->emitter, pairs_on_output, w);
    yaml_emitter_set_unicode(&w->emitter, 1);
    yaml_emitter_set_width(&w->emitter, -1); /* no line is folded */
    pairs_emit(w, &event,
               yaml_stream_start_event_initialize(&event, YAML_UTF8_ENCODING));
    pairs_emit(
        w, &event,
        yaml_document_start_event_initialize(&event, NULL, NULL, NULL, 1));
    pairs_emit(w, &event,
               yaml_mapping_start_event_initialize(&event, NULL, NULL, 1,
                                                   YAML_BLOCK_MAPPING_STYLE));
    return w;
}

void pairs_write(struct pairs_writer *w, struct slice key, struct slice value)
{
    pairs_put(w, key);
    pairs_put(w, value);
}

void pairs_writer_end(struct pairs_writer *w)
{
    yaml_event_t event;
    pairs_emit(w, &event, yaml_mapping_end_event_initialize(&event));
    pairs_emit(w, &event, yaml_document_end_event_initialize(&event, 1));
    pairs_emit(w, &event, yaml_stream_end_event_initialize(&event));
    yaml_emitter_delete(&w->emitter);
    free(w);
}

/* ---- reading ---- */

struct pairs_reader {
    struct arena *arena;
    struct pair *list;
    size_t count, capacity;
    unsigned depth; /* number of open mappings */
    bool has_key;
    struct buf *why;
};

static int pairs_refuse(struct pairs_reader *r, const yaml_event_t *event,
                        const char *reason)
{
    buf_printf(r->why, "line %zu: %s", event->start_mark.line + 1, reason);
    return ERR_INVALID;
}

static int pairs_read_scalar(struct pairs_reader *r, const yaml_event_t *event,
                             struct slice *ret)
{
    const char *tag = (const char *)event->data.scalar.tag;
    struct slice text =
        slice_of(event->data.scalar.value, event->data.scalar.length);
    if (tag == NULL || strcmp(tag, binary_tag) != 0) {
        *ret = arena_slice(r->arena, text);
        return 0;
    }
    struct buf plain = BUF_INIT(SIZE_MAX), bytes = BUF_INIT(SIZE_MAX);
    for (size_t i = 0; i < text.size; i++) { /* long texts have line ends */
        if (!strchr(" \t\r\n", text.data[i])) {
            buf_append_byte(&plain, text.data[i]);
        }
    }
    int err = text_parse_base64(buf_slice(&plain), &bytes);
    *ret = arena_slice(r->arena, buf_slice(&bytes));
    buf_release(&plain);
    buf_release(&bytes);
    return err ? pairs_refuse(r, event, "!!binary needs base64") : 0;
}

static int pairs_add(struct pairs_reader *r, const yaml_event_t *event)
{
    struct slice text;
    if (r->depth == 0) {
        return event->data.scalar.length
                   ? pairs_refuse(r, event, "this is no list of \"key: value\"")
                   : 0;
    }
    int err = pairs_read_scalar(r, event, &text);
    if (err == 0 && r->has_key) {
        r->list[r->count++].value = text;
    } else if (err == 0 && text.size == 0) {
        err = pairs_refuse(r, event, "a key is empty");
    } else if (err == 0) {
        if (r->count == r->capacity) {
            r->capacity = r->capacity * 2 + 64;
            r->list = mem_realloc(r->list, r->capacity * sizeof *r->list);
        }
        r->list[r->count].key = text;
    }
    r->has_key = !r->has_key;
    return err;
}

static int pairs_take_event(struct pairs_reader *r, const yaml_event_t *event)
{
    switch (event->type) {
    case YAML_SCALAR_EVENT:
        return pairs_add(r, event);
    case YAML_MAPPING_START_EVENT:
        return r->depth++ == 0
                   ? 0
                   : pairs_refuse(r, event,
                                  "a value is text, not a mapping; write the "
                                  "whole key, as in \"app/color: blue\"");
    case YAML_MAPPING_END_EVENT:
        r->depth--;
        return 0;
    case YAML_SEQUENCE_START_EVENT:
        return pairs_refuse(r, event, "a value is text, not a list");
    case YAML_ALIAS_EVENT:
        return pairs_refuse(r, event, "aliases (*name) are not supported");
    default:
        return 0;
    }
}

static int pairs_order(const void *a, const void *b)
{
    return slice_cmp(((const struct pair *)a)->key,
                     ((const struct pair *)b)->key);
}

static int pairs_check_double(struct pairs_reader *r)
{
    if (r->count) {
        qsort(r->list, r->count, sizeof *r->list, pairs_order);
    }
    for (size_t i = 1; i < r->count; i++) {
        if (slice_eq(r->list[i - 1].key, r->list[i].key)) {
            buf_append_str(r->why, "the key ");
            text_quote(r->why, r->list[i].key);
            buf_append_str(r->why, " is there twice");
            return ERR_INVALID;
        }
    }
    return 0;
}

int pairs_read(struct slice text, struct arena *arena, struct pair **ret_list,
               size_t *ret_count, struct buf *why)
{
    struct pairs_reader r = {.arena = arena, .why = why};
    yaml_parser_t parser;
    yaml_event_t event;
    bool is_over = false;
    int err = 0;
    if (!yaml_parser_initialize(&parser)) {
        cli_exit(CLI_EXIT_ERROR, "no memory to read YAML");
    }
    yaml_parser_set_input_string(
        &parser, text.size ? text.data : (const yaml_char_t *)"", text.size);
    while (err == 0 && !is_over) {
        if (!yaml_parser_parse(&parser, &event)) {
            buf_printf(why, "line %zu: %s", parser.problem_mark.line + 1,
                       parser.problem ? parser.problem : "this is no YAML");
            err = ERR_INVALID;
            break;
        }
        err = pairs_take_event(&r, &event);
        is_over = event.type == YAML_STREAM_END_EVENT;
        yaml_event_delete(&event);
    }
    yaml_parser_delete(&parser);
    err = err ? err : pairs_check_double(&r);
    *ret_list = r.list;
    *ret_count = r.count;
    return err;
}
