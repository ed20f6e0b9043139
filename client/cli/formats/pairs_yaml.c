/*
 * Reads nested YAML from libyaml's events. Scalars keep their text: 0.10 and
 * "yes" are not converted. The elements of a list are named 0, 1, ...
 *
 * YAML gives a meaning to characters with which passwords and colours begin.
 * Where that may have changed a value, the key gets a note.
 */
#include <jansson.h>
#include <stdlib.h>
#include <yaml.h>

#include "base/mem.h"
#include "base/text.h"
#include "cli/cli.h"
#include "pairs_reader.h"

#define QUOTE_IT "; put the value in quotes"
#define QUOTE_IF_MEANT "; if it is part of the value, use quotes"

enum { MERGES_MAX = 64 }; /* mappings after the "<<" of one mapping */

/* An entry of a mapping, and its pairs in the list. */
struct member {
    struct slice name;
    size_t first, end;
};

/* A node that can be repeated: one with "&name", or the value of "<<". */
struct anchor {
    yaml_event_type_t type;
    size_t line;
    size_t first, end; /* its pairs in the list */
    /* The pairs of a key or of the value of "<<" are not in the list, but
     * here, beginning with index `aside_first`. NULL: they are in the list. */
    const struct pair *aside;
    size_t aside_first;
    size_t path_size; /* bytes of their keys that name the node itself */
    struct member *members;
    size_t member_count;
    bool is_used;
};

struct yaml_reading {
    struct pairs_reader *r;
    yaml_parser_t parser;
    yaml_event_t event; /* the current one */
    struct arena arena;
    struct buf members;       /* struct member, of all open mappings */
    struct buf anchors;       /* struct anchor */
    json_t *anchor_indexes;   /* maps an anchor's name to its index */
    size_t line, line_offset; /* see pairs_yaml_hides_value() */
};

static size_t pairs_yaml_line(const struct yaml_reading *y)
{
    return y->event.start_mark.line + 1;
}

static int pairs_yaml_refuse(struct yaml_reading *y, const char *reason)
{
    return pairs_refuse(y->r, pairs_yaml_line(y), "%s", reason);
}

static int pairs_yaml_next(struct yaml_reading *y)
{
    const yaml_parser_t *p = &y->parser;
    yaml_event_delete(&y->event);
    if (yaml_parser_parse(&y->parser, &y->event)) {
        return 0;
    }
    const char *problem = p->problem ? p->problem : "out of memory";
    if (p->error == YAML_READER_ERROR) {
        return pairs_refuse_at(y->r, p->problem_offset, problem);
    }
    if (p->context && p->context_mark.line != p->problem_mark.line) {
        return pairs_refuse(y->r, p->problem_mark.line + 1,
                            "%s, %s that starts on line %zu", problem,
                            p->context, p->context_mark.line + 1);
    }
    return pairs_refuse(y->r, p->problem_mark.line + 1,
                        "%s in column %zu; indent with spaces, and put values "
                        "with special characters in quotes",
                        problem, p->problem_mark.column + 1);
}

/* ---- scalars ---- */

static int pairs_yaml_check_tag(struct yaml_reading *y, const yaml_char_t *tag)
{
    static const char prefix[] = "tag:yaml.org,2002:";
    static const char *const known[] = {"binary", "bool", "float", "int",
                                        "map",    "null", "omap",  "pairs",
                                        "seq",    "set",  "str",   "timestamp"};
    const char *text = (const char *)tag;
    if (text == NULL) {
        return 0;
    }
    for (size_t i = 0; i < sizeof known / sizeof *known; i++) {
        if (strncmp(text, prefix, sizeof prefix - 1) == 0 &&
            strcmp(text + sizeof prefix - 1, known[i]) == 0) {
            return 0;
        }
    }
    return pairs_yaml_refuse(y, "in YAML, ! starts a tag" QUOTE_IT);
}

/* Appends the bytes of the current scalar. */
static int pairs_yaml_scalar(struct yaml_reading *y, struct buf *out)
{
    const yaml_char_t *tag = y->event.data.scalar.tag;
    struct slice text =
        slice_of(y->event.data.scalar.value, y->event.data.scalar.length);
    if (pairs_yaml_check_tag(y, tag) != 0) {
        return ERR_INVALID;
    }
    if (tag == NULL || strcmp((const char *)tag, PAIRS_BINARY_TAG) != 0) {
        return buf_append_slice(out, text);
    }
    struct buf plain = BUF_INIT(SIZE_MAX);
    for (size_t i = 0; i < text.size; i++) { /* long texts have line endings */
        if (!memchr(" \t\r\n", text.data[i], 4)) {
            buf_append_byte(&plain, text.data[i]);
        }
    }
    int err = text_parse_base64(buf_slice(&plain), out);
    buf_release(&plain);
    return err ? pairs_yaml_refuse(y, "!!binary requires base64") : 0;
}

static bool pairs_yaml_is_missing(const yaml_event_t *e)
{
    return e->type == YAML_SCALAR_EVENT && e->data.scalar.length == 0 &&
           e->data.scalar.style == YAML_PLAIN_SCALAR_STYLE;
}

/* True if a missing value is followed by "#" and a word, as in "color: #f00".
 * Events have no byte offsets, so the line is found by counting. */
static bool pairs_yaml_hides_value(struct yaml_reading *y)
{
    struct slice text = y->r->text;
    size_t size;
    while (y->line < y->event.end_mark.line && y->line_offset < text.size) {
        int32_t c = text_utf8_decode(slice_from(text, y->line_offset), &size);
        y->line_offset += size;
        y->line += c == '\n' || c == 0x85 || c == 0x2028 || c == 0x2029;
    }
    size_t at = y->line_offset;
    for (size_t i = 0; i < y->event.end_mark.column && at < text.size; i++) {
        at += text_utf8_size(slice_from(text, at));
    }
    while (at < text.size && strchr(" \t", text.data[at])) {
        at++;
    }
    return at + 1 < text.size && text.data[at] == '#' &&
           !strchr(" \t\n", text.data[at + 1]);
}

/* Returns why the current scalar may not be what its author meant, or NULL. */
static const char *pairs_yaml_doubt(struct yaml_reading *y, bool is_in_braces)
{
    const yaml_event_t *e = &y->event;
    if (!pairs_yaml_is_missing(e)) {
        return e->data.scalar.style == YAML_PLAIN_SCALAR_STYLE &&
                       strstr((const char *)e->data.scalar.value,
                              ":" PAIRS_NO_BREAK_SPACE)
                   ? "has a non-breaking space after a colon in its value; the "
                     "text before a colon is a key only if a regular space "
                     "follows"
                   : NULL;
    }
    if (is_in_braces) {
        return "is empty because { starts a mapping in YAML" QUOTE_IF_MEANT;
    }
    return pairs_yaml_hides_value(y)
               ? "is empty because # starts a comment in YAML" QUOTE_IF_MEANT
               : NULL;
}

static int pairs_yaml_value(struct yaml_reading *y, bool is_in_braces)
{
    struct buf value = BUF_INIT(SIZE_MAX);
    struct slice key = buf_slice(&y->r->path);
    const char *doubt = pairs_yaml_doubt(y, is_in_braces);
    if (doubt) {
        pairs_note(y->r, pairs_yaml_line(y), key, doubt);
    }
    int err = pairs_yaml_scalar(y, &value);
    if (err == 0) {
        err = pairs_add(y->r, pairs_yaml_line(y), key, buf_slice(&value));
    }
    buf_release(&value);
    return err;
}

/* ---- aliases ---- */

static const char *pairs_yaml_anchor_name(struct yaml_reading *y)
{
    const yaml_event_t *e = &y->event;
    const yaml_char_t *name =
        e->type == YAML_SCALAR_EVENT           ? e->data.scalar.anchor
        : e->type == YAML_MAPPING_START_EVENT  ? e->data.mapping_start.anchor
        : e->type == YAML_SEQUENCE_START_EVENT ? e->data.sequence_start.anchor
                                               : NULL;
    return name ? arena_strdup(&y->arena, (const char *)name) : NULL;
}

static struct pair pairs_yaml_pair(const struct yaml_reading *y,
                                   const struct anchor *a, size_t index)
{
    return a->aside ? a->aside[index - a->aside_first]
                    : y->r->pairs->list[index];
}

static void pairs_yaml_add_anchor(struct yaml_reading *y, const char *name,
                                  const struct anchor *a)
{
    json_object_set_new_nocheck(
        y->anchor_indexes, name,
        json_integer((json_int_t)(y->anchors.size / sizeof *a)));
    buf_append(&y->anchors, a, sizeof *a);
}

static int pairs_yaml_find_anchor(struct yaml_reading *y, struct anchor *ret)
{
    json_t *index = json_object_get(y->anchor_indexes,
                                    (const char *)y->event.data.alias.anchor);
    if (index == NULL) {
        return pairs_yaml_refuse(y, "in YAML, * starts an alias, and this "
                                    "alias has no matching anchor" QUOTE_IT);
    }
    struct anchor *a =
        (struct anchor *)(void *)y->anchors.data + json_integer_value(index);
    a->is_used = true;
    *ret = *a;
    return 0;
}

/* Adds pairs of an anchor again, below the current path. */
static int pairs_yaml_copy(struct yaml_reading *y, const struct anchor *a,
                           size_t first, size_t end)
{
    struct pairs_reader *r = y->r;
    size_t path_size = r->path.size, line = pairs_yaml_line(y);
    int err = 0;
    for (size_t i = first; i < end && err == 0; i++) {
        struct pair p = pairs_yaml_pair(y, a, i);
        buf_append_slice(&r->path, slice_from(p.key, a->path_size));
        err = pairs_charge(r, line, sizeof p);
        err = err ? err : pairs_add(r, line, buf_slice(&r->path), p.value);
        r->path.size = path_size;
    }
    return err;
}

static int pairs_yaml_mapping(struct yaml_reading *y, unsigned depth,
                              struct anchor *ret_anchor);

/* Reads a mapping after "<<". Its pairs are set aside, because the mapping
 * that merges it may replace them, while aliases may still repeat them. */
static int pairs_yaml_read_aside(struct yaml_reading *y, unsigned depth,
                                 struct anchor *ret)
{
    struct pairs *p = y->r->pairs;
    const char *anchor = pairs_yaml_anchor_name(y);
    size_t inner = y->anchors.size / sizeof *ret;
    struct anchor a = {.type = YAML_MAPPING_START_EVENT,
                       .line = pairs_yaml_line(y),
                       .first = p->count,
                       .aside_first = p->count,
                       .path_size = y->r->path.size};
    /* The name "/" leaves the path as it is. */
    if (pairs_descend(y->r, a.line, slice_str("/"), depth + 1) != 0 ||
        pairs_yaml_mapping(y, depth + 1, &a) != 0) {
        return ERR_INVALID;
    }
    a.end = p->count;
    if (a.end > a.first) {
        a.aside = arena_dup(&y->arena, p->list + a.first,
                            (a.end - a.first) * sizeof *p->list);
    }
    p->count = a.first;
    for (; inner < y->anchors.size / sizeof a; inner++) {
        struct anchor *other = (struct anchor *)(void *)y->anchors.data + inner;
        if (other->aside == NULL) {
            other->aside = a.aside;
            other->aside_first = a.aside_first;
        }
    }
    if (anchor) {
        pairs_yaml_add_anchor(y, anchor, &a);
    }
    *ret = a;
    return 0;
}

/* Reads the value of "<<": a mapping or its alias, or a list of these. */
static int pairs_yaml_read_merges(struct yaml_reading *y, unsigned depth,
                                  struct buf *merges)
{
    bool is_list = y->event.type == YAML_SEQUENCE_START_EVENT;
    int err = is_list ? pairs_yaml_next(y) : 0;
    while (err == 0 && y->event.type != YAML_SEQUENCE_END_EVENT) {
        struct anchor a = {0};
        if (y->event.type == YAML_ALIAS_EVENT) {
            err = pairs_yaml_find_anchor(y, &a);
        } else if (y->event.type == YAML_MAPPING_START_EVENT) {
            err = pairs_yaml_read_aside(y, depth, &a);
        }
        if (err == 0 && (a.type != YAML_MAPPING_START_EVENT ||
                         buf_append(merges, &a, sizeof a) != 0)) {
            err = pairs_refuse(
                y->r, pairs_yaml_line(y),
                "<< accepts up to %d mappings or aliases of mappings",
                MERGES_MAX);
        }
        if (err || !is_list) {
            break;
        }
        err = pairs_yaml_next(y);
    }
    return err;
}

/* Adds the members of other mappings that the current one does not have. Its
 * own begin at `offset` in y->members. */
static int pairs_yaml_merge(struct yaml_reading *y, size_t offset,
                            const struct buf *merges)
{
    json_t *names = json_object();
    struct member m;
    struct anchor a;
    int err = 0;
    for (; offset < y->members.size; offset += sizeof m) {
        memcpy(&m, y->members.data + offset, sizeof m);
        json_object_setn_nocheck(names, (const char *)m.name.data, m.name.size,
                                 json_true());
    }
    for (size_t at = 0; at < merges->size; at += sizeof a) {
        json_int_t number = (json_int_t)(at / sizeof a) + 1;
        memcpy(&a, merges->data + at, sizeof a);
        for (size_t i = 0; i < a.member_count && err == 0; i++) {
            m = a.members[i];
            const char *name = (const char *)m.name.data;
            err =
                pairs_charge(y->r, pairs_yaml_line(y), sizeof m + m.name.size);
            /* A name that one mapping has twice is copied twice, so that it is
             * reported like other duplicates. */
            json_t *source = json_object_getn(names, name, m.name.size);
            if (err || (source && json_integer_value(source) != number)) {
                continue;
            }
            json_object_setn_new_nocheck(names, name, m.name.size,
                                         json_integer(number));
            m.first = y->r->pairs->count;
            err = pairs_yaml_copy(y, &a, a.members[i].first, a.members[i].end);
            m.end = y->r->pairs->count;
            buf_append(&y->members, &m, sizeof m);
        }
    }
    json_decref(names);
    return err;
}

/* ---- nodes ---- */

static int pairs_yaml_node(struct yaml_reading *y, struct slice name,
                           unsigned depth, bool is_in_braces);

/* Appends the current key, which may have an anchor or be an alias, to the
 * path. */
static int pairs_yaml_key(struct yaml_reading *y)
{
    struct buf *path = &y->r->path;
    const char *anchor = pairs_yaml_anchor_name(y);
    struct anchor a = {.type = y->event.type, .line = pairs_yaml_line(y)};
    size_t start = path->size;
    if (a.type == YAML_ALIAS_EVENT && pairs_yaml_find_anchor(y, &a) != 0) {
        return ERR_INVALID;
    }
    if (a.type != YAML_SCALAR_EVENT) {
        return pairs_yaml_refuse(y, "a key must be a string; quote keys and "
                                    "values that start with {, [ or *");
    }
    if (y->event.type == YAML_ALIAS_EVENT) {
        struct slice name = pairs_yaml_pair(y, &a, a.first).value;
        buf_append_slice(path, name);
        return pairs_charge(y->r, pairs_yaml_line(y), name.size);
    }
    if (pairs_yaml_scalar(y, path) != 0) {
        return ERR_INVALID;
    }
    if (anchor == NULL) {
        return 0;
    }
    struct pair p = {.key = path->size ? arena_slice(&y->arena, buf_slice(path))
                                       : slice_str("")};
    p.value = slice_from(p.key, start);
    a.aside = arena_dup(&y->arena, &p, sizeof p);
    a.end = 1;
    a.path_size = path->size;
    pairs_yaml_add_anchor(y, anchor, &a);
    return pairs_charge(y->r, a.line, path->size);
}

/* Reads the current key and its value. */
static int pairs_yaml_entry(struct yaml_reading *y, unsigned depth,
                            bool is_in_braces, struct buf *merges)
{
    struct pairs_reader *r = y->r;
    const yaml_event_t *e = &y->event;
    size_t path_size = r->path.size;
    if (e->type == YAML_SCALAR_EVENT &&
        e->data.scalar.style == YAML_PLAIN_SCALAR_STYLE &&
        strcmp((const char *)e->data.scalar.value, "<<") == 0) {
        if (merges->size) {
            pairs_note(r, pairs_yaml_line(y), slice_str("<<"),
                       "is repeated; the first one takes precedence, unlike in "
                       "some parsers");
        }
        return pairs_yaml_next(y) ? ERR_INVALID
                                  : pairs_yaml_read_merges(y, depth, merges);
    }
    if (pairs_yaml_key(y) != 0 || pairs_yaml_next(y) != 0) {
        return ERR_INVALID;
    }
    struct member m = {.name = slice_str(""), .first = r->pairs->count};
    if (r->path.size > path_size) {
        m.name =
            arena_slice(&y->arena, slice_from(buf_slice(&r->path), path_size));
    }
    int err = pairs_yaml_node(y, m.name, depth + 1, is_in_braces);
    m.end = r->pairs->count;
    buf_append(&y->members, &m, sizeof m);
    r->path.size = path_size;
    return err;
}

/* `ret_anchor` gets the members; NULL: nothing repeats the mapping. */
static int pairs_yaml_mapping(struct yaml_reading *y, unsigned depth,
                              struct anchor *ret_anchor)
{
    struct buf merges = BUF_INIT(MERGES_MAX * sizeof(struct anchor));
    size_t offset = y->members.size;
    bool is_in_braces =
        y->event.data.mapping_start.style == YAML_FLOW_MAPPING_STYLE;
    int err = pairs_yaml_check_tag(y, y->event.data.mapping_start.tag);
    while (err == 0 && (err = pairs_yaml_next(y)) == 0 &&
           y->event.type != YAML_MAPPING_END_EVENT) {
        err = pairs_yaml_entry(y, depth, is_in_braces, &merges);
    }
    if (err == 0 && merges.size) {
        err = pairs_yaml_merge(y, offset, &merges);
    }
    if (ret_anchor && y->members.size > offset) {
        size_t size = y->members.size - offset;
        ret_anchor->members =
            arena_dup(&y->arena, y->members.data + offset, size);
        ret_anchor->member_count = size / sizeof(struct member);
    }
    y->members.size = offset;
    buf_release(&merges);
    return err;
}

static int pairs_yaml_list(struct yaml_reading *y, unsigned depth)
{
    size_t path_size = y->r->path.size;
    int err = pairs_yaml_check_tag(y, y->event.data.sequence_start.tag);
    for (size_t i = 0; err == 0 && (err = pairs_yaml_next(y)) == 0 &&
                       y->event.type != YAML_SEQUENCE_END_EVENT;
         i++) {
        buf_printf(&y->r->path, "%zu", i);
        err = pairs_yaml_node(y, slice_str(""), depth + 1, false);
        y->r->path.size = path_size;
    }
    return err;
}

/* Reads the node that begins with the current event, whose key is r->path. */
static int pairs_yaml_node(struct yaml_reading *y, struct slice name,
                           unsigned depth, bool is_in_braces)
{
    struct pairs_reader *r = y->r;
    const char *anchor = pairs_yaml_anchor_name(y);
    struct anchor a = {.type = y->event.type,
                       .line = pairs_yaml_line(y),
                       .first = r->pairs->count};
    struct anchor source = a;
    size_t key_size = r->path.size;
    if ((a.type == YAML_ALIAS_EVENT && pairs_yaml_find_anchor(y, &source)) ||
        (source.type != YAML_SCALAR_EVENT &&
         pairs_descend(r, a.line, name, depth))) {
        return ERR_INVALID;
    }
    a.path_size = r->path.size;
    int err = a.type == YAML_SCALAR_EVENT ? pairs_yaml_value(y, is_in_braces)
              : a.type == YAML_ALIAS_EVENT
                  ? pairs_yaml_copy(y, &source, source.first, source.end)
              : a.type == YAML_MAPPING_START_EVENT
                  ? pairs_yaml_mapping(y, depth, anchor ? &a : NULL)
                  : pairs_yaml_list(y, depth);
    a.end = r->pairs->count;
    if (err == 0 && depth > 0 && a.first == a.end) {
        pairs_note(r, a.line, slice_of(r->path.data, key_size),
                   PAIRS_NO_ENTRIES);
    }
    if (anchor) {
        pairs_yaml_add_anchor(y, anchor, &a);
    }
    return err;
}

/* Several documents are read like one. */
static int pairs_yaml_documents(struct yaml_reading *y)
{
    int err = 0;
    while (err == 0 && (err = pairs_yaml_next(y)) == 0 &&
           y->event.type != YAML_STREAM_END_EVENT) {
        yaml_event_type_t type = y->event.type;
        if (type == YAML_MAPPING_START_EVENT) {
            err = pairs_yaml_node(y, slice_str(""), 0, false);
        } else if (type == YAML_SEQUENCE_START_EVENT ||
                   type == YAML_ALIAS_EVENT ||
                   (type == YAML_SCALAR_EVENT && y->event.data.scalar.length)) {
            err = pairs_yaml_refuse(
                y, "expected \"key: value\", not a list or a single value");
        }
    }
    struct anchor a;
    for (size_t at = 0; err == 0 && at < y->anchors.size; at += sizeof a) {
        memcpy(&a, y->anchors.data + at, sizeof a);
        if (a.type == YAML_SCALAR_EVENT && !a.is_used) {
            pairs_note(y->r, a.line, pairs_yaml_pair(y, &a, a.first).key,
                       "has an unused anchor (& starts an anchor in "
                       "YAML)" QUOTE_IF_MEANT);
        }
    }
    return err;
}

int pairs_parse_yaml(struct pairs_reader *r)
{
    struct yaml_reading y = {.r = r,
                             .members = BUF_INIT(SIZE_MAX),
                             .anchors = BUF_INIT(SIZE_MAX),
                             .anchor_indexes = json_object()};
    if (!y.anchor_indexes || !yaml_parser_initialize(&y.parser)) {
        cli_exit(CLI_EXIT_ERROR, "out of memory while reading YAML");
    }
    arena_init(&y.arena);
    yaml_parser_set_input_string(&y.parser, r->text.data, r->text.size);
    int err = pairs_yaml_documents(&y);
    yaml_event_delete(&y.event);
    yaml_parser_delete(&y.parser);
    json_decref(y.anchor_indexes);
    buf_release(&y.members);
    buf_release(&y.anchors);
    arena_release(&y.arena);
    return err;
}
