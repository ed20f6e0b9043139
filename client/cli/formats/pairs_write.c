/* Writes pairs as YAML or JSON, with whole keys or with a level for each "/".
 */
#include <stdlib.h>
#include <strings.h>
#include <yaml.h>

#include "base/err.h"
#include "base/mem.h"
#include "base/text.h"
#include "cli/cli.h"
#include "pairs.h"

struct pairs_writer {
    struct buf *out;
    bool is_json;
    yaml_emitter_t emitter;
    bool is_first; /* the JSON object has no member yet */
    size_t depth, depth_max;
    struct buf last; /* the last key */
    /* For each open level: the size of the prefix that its keys have. */
    size_t starts[PAIRS_DEPTH_MAX + 1];
    /* A byte for each byte of `last`; 1: a written key ends with this byte. */
    struct buf key_ends;
};

/* ---- YAML ---- */

static int pairs_on_output(void *ctx, unsigned char *bytes, size_t size)
{
    struct pairs_writer *w = ctx;
    return buf_append(w->out, bytes, size) == 0;
}

/* `is_made`: the result of the function that has made the event. */
static void pairs_emit(struct pairs_writer *w, yaml_event_t *event, int is_made)
{
    if (!is_made || !yaml_emitter_emit(&w->emitter, event)) {
        cli_exit(CLI_EXIT_ERROR, "out of memory while writing YAML");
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

/* Whether YAML keeps this character only as an escape sequence. */
static bool pairs_is_unprintable(int32_t c)
{
    return (c < 0x20 && c != '\n' && c != '\t') || (c >= 0x7f && c < 0xa0) ||
           c == 0x2028 || c == 0x2029 || c == 0xfeff || c == 0xfffe ||
           c == 0xffff;
}

/* Whether the text can be written as indented lines: YAML would change line
 * endings other than "\n". */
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
                   is_text ? NULL : (const yaml_char_t *)PAIRS_BINARY_TAG,
                   (const yaml_char_t *)(s.size ? (const char *)s.data : ""),
                   (int)s.size, is_text, is_text, style));
    buf_release(&base64);
}

/* ---- both formats ---- */

/* Escapes what YAML cannot read, so that the JSON is valid YAML, too. */
static void pairs_put_json(struct buf *out, struct slice text)
{
    struct buf json = BUF_INIT(SIZE_MAX);
    size_t size;
    text_json_string(&json, text);
    for (struct slice s = buf_slice(&json); s.size; s = slice_from(s, size)) {
        int32_t c = text_utf8_decode(s, &size);
        if (pairs_is_unprintable(c)) {
            buf_printf(out, "\\u%04x", (unsigned)c);
        } else {
            buf_append(out, s.data, size);
        }
    }
    buf_release(&json);
}

static void pairs_put_name(struct pairs_writer *w, struct slice name)
{
    if (!w->is_json) {
        pairs_put(w, name);
        return;
    }
    buf_printf(w->out, "%s\n%*s", w->is_first ? "" : ",",
               2 * ((int)w->depth + 1), "");
    pairs_put_json(w->out, name);
    buf_append_str(w->out, ": ");
    w->is_first = false;
}

static void pairs_open_level(struct pairs_writer *w)
{
    yaml_event_t event;
    if (w->is_json) {
        buf_append_byte(w->out, '{');
        w->is_first = true;
    } else {
        pairs_emit(w, &event,
                   yaml_mapping_start_event_initialize(
                       &event, NULL, NULL, 1, YAML_BLOCK_MAPPING_STYLE));
    }
}

static void pairs_close_level(struct pairs_writer *w)
{
    yaml_event_t event;
    if (w->is_json) {
        buf_printf(w->out, "%s%*s}", w->is_first ? "" : "\n", 2 * (int)w->depth,
                   "");
    } else {
        pairs_emit(w, &event, yaml_mapping_end_event_initialize(&event));
    }
}

struct pairs_writer *pairs_writer_new(struct buf *out, enum pairs_format format,
                                      bool is_nested)
{
    struct pairs_writer *w = mem_zalloc(sizeof *w);
    yaml_event_t event;
    w->out = out;
    w->is_json = format == PAIRS_JSON;
    w->depth_max = is_nested ? PAIRS_DEPTH_MAX : 0;
    buf_init(&w->last, SIZE_MAX);
    buf_init(&w->key_ends, SIZE_MAX);
    if (!w->is_json) {
        if (!yaml_emitter_initialize(&w->emitter)) {
            cli_exit(CLI_EXIT_ERROR, "out of memory while writing YAML");
        }
        yaml_emitter_set_output(&w->emitter, pairs_on_output, w);
        yaml_emitter_set_unicode(&w->emitter, 1);
        yaml_emitter_set_width(&w->emitter, -1); /* no line is folded */
        pairs_emit(
            w, &event,
            yaml_stream_start_event_initialize(&event, YAML_UTF8_ENCODING));
        pairs_emit(
            w, &event,
            yaml_document_start_event_initialize(&event, NULL, NULL, NULL, 1));
    }
    pairs_open_level(w);
    return w;
}

/* Closes and opens levels until the innermost one is that of `key`. */
static void pairs_move_to(struct pairs_writer *w, struct slice key)
{
    size_t same = 0;
    while (same < key.size && same < w->last.size &&
           key.data[same] == w->last.data[same]) {
        same++;
    }
    for (; w->starts[w->depth] > same; w->depth--) {
        pairs_close_level(w);
    }
    w->last.size = w->key_ends.size = same;
    buf_append_slice(&w->last, slice_from(key, same));
    while (w->key_ends.size < key.size) {
        buf_append_byte(&w->key_ends, w->key_ends.size + 1 == key.size);
    }
    for (size_t i = w->starts[w->depth];
         i < key.size && w->depth < w->depth_max; i++) {
        if (key.data[i] != '/') {
            continue;
        }
        /* A level keeps its "/" if it would have no name, or that of a key. */
        size_t start = w->starts[w->depth];
        bool keeps_slash = i == start || w->key_ends.data[i - 1];
        pairs_put_name(w, slice_of(key.data + start, i - start + keeps_slash));
        pairs_open_level(w);
        w->starts[++w->depth] = i + 1;
    }
}

int pairs_write(struct pairs_writer *w, struct slice key, struct slice value)
{
    if (w->is_json && (!text_is_utf8(key) || !text_is_utf8(value))) {
        return ERR_INVALID;
    }
    if (w->depth_max) {
        pairs_move_to(w, key);
    }
    pairs_put_name(w, slice_from(key, w->starts[w->depth]));
    if (w->is_json) {
        pairs_put_json(w->out, value);
    } else {
        pairs_put(w, value);
    }
    return 0;
}

void pairs_writer_end(struct pairs_writer *w)
{
    yaml_event_t event;
    for (; w->depth > 0; w->depth--) {
        pairs_close_level(w);
    }
    pairs_close_level(w);
    if (w->is_json) {
        buf_append_byte(w->out, '\n');
    } else {
        pairs_emit(w, &event, yaml_document_end_event_initialize(&event, 1));
        pairs_emit(w, &event, yaml_stream_end_event_initialize(&event));
        yaml_emitter_delete(&w->emitter);
    }
    buf_release(&w->last);
    buf_release(&w->key_ends);
    free(w);
}
