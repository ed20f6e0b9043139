/*
 * Reads the YAML (or JSON) configuration file: a map with a few nested maps, in
 * which each key sets a flag.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <yaml.h>

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "internal.h"

enum {
    FILE_SIZE_MAX = 1 << 20,
    DEPTH_MAX = 3, /* discovery-config: secure: cert: */
    /* Open brackets. No setting has more than a few; libyaml's time grows with
     * their square. */
    BRACKETS_MAX = 1000,
};

struct rename {
    const char *section;
    const char *key;
    const char *flag; /* NULL: `prefix` followed by the key */
    const char *prefix;
};

static const struct rename renames[] = {
    {"client-transport-security", "allowed-hostname",
     "client-cert-allowed-hostname", NULL},
    {"client-transport-security", NULL, NULL, ""},
    {"peer-transport-security", "allowed-hostname",
     "peer-cert-allowed-hostname", NULL},
    {"peer-transport-security", "allowed-cn", "peer-cert-allowed-cn", NULL},
    {"peer-transport-security", NULL, NULL, "peer-"},
    {"socket-options", NULL, NULL, "socket-"},
    {"discovery-config", NULL, NULL, "discovery-"},
    {"discovery-config.secure", NULL, NULL, "discovery-"},
    {"discovery-config.auth", "username", "discovery-user", NULL},
    {"discovery-config.auth", NULL, NULL, "discovery-"},
};

static bool config_file_is_section(const char *name)
{
    for (size_t i = 0; i < sizeof renames / sizeof *renames; i++) {
        if (strcasecmp(renames[i].section, name) == 0) {
            return true;
        }
    }
    return false;
}

static char *config_file_flag_name(const char *section, const char *key)
{
    if (section == NULL) {
        return mem_strdup(key);
    }
    for (size_t i = 0; i < sizeof renames / sizeof *renames; i++) {
        const struct rename *r = &renames[i];
        if (strcasecmp(r->section, section) != 0 ||
            (r->key && strcasecmp(r->key, key) != 0)) {
            continue;
        }
        return r->flag ? mem_strdup(r->flag)
                       : mem_printf("%s%s", r->prefix, key);
    }
    return mem_printf("%s.%s", section, key);
}

/* Keys are case-insensitive, as in Go's JSON. */
static const struct flag *config_file_find_flag(const char *name)
{
    for (size_t i = 0; i < flag_count; i++) {
        if (strcasecmp(flag_table[i].name, name) == 0) {
            return &flag_table[i];
        }
    }
    return NULL;
}

static const char *config_file_scalar(const yaml_node_t *n)
{
    return n->type == YAML_SCALAR_NODE ? (const char *)n->data.scalar.value
                                       : "";
}

static bool config_file_is_plain(const yaml_node_t *n)
{
    return n->type == YAML_SCALAR_NODE &&
           n->data.scalar.style == YAML_PLAIN_SCALAR_STYLE;
}

static bool config_file_is_null(const yaml_node_t *n)
{
    return config_file_is_plain(n) &&
           config_yaml_is_null(config_file_scalar(n));
}

/* Whether the flag's value is a comma-separated list, which the file may have
 * as a YAML list. */
static bool config_file_takes_list(const struct flag *f)
{
    f = f->use == FLAG_RENAMED && !f->implies ? flag_successor(f) : f;
    return f->is_list || f->type == FLAG_URLS || f->type == FLAG_GATES;
}

/* Joins the items with commas. NULL, with the reason in `why`: an item is not a
 * scalar, or YAML aliases make the list longer than FILE_SIZE_MAX. */
static char *config_file_join_list(yaml_document_t *doc,
                                   const yaml_node_t *list, const char *key,
                                   struct buf *why)
{
    struct buf b = BUF_INIT(FILE_SIZE_MAX);
    yaml_node_item_t *it = list->data.sequence.items.start;
    for (; it < list->data.sequence.items.top; it++) {
        const yaml_node_t *item = yaml_document_get_node(doc, *it);
        if (item->type != YAML_SCALAR_NODE || config_file_is_null(item)) {
            buf_printf(why,
                       "error unmarshaling JSON: an item in the %s list is not "
                       "a string",
                       key);
            buf_release(&b);
            return NULL;
        }
        if (buf_printf(&b, "%s%s", b.size ? "," : "",
                       config_file_scalar(item))) {
            buf_printf(why, "error unmarshaling JSON: the %s list is too long",
                       key);
            buf_release(&b);
            return NULL;
        }
    }
    return buf_detach_text(&b);
}

/* The value as text for flag_set(). NULL, with the reason in `why`: it is a
 * map, or a list where the flag has a single value. That is an error and not a
 * missing value, since a node without its data-dir would start empty. */
static char *config_file_value_text(yaml_document_t *doc, const yaml_node_t *n,
                                    const struct flag *f, const char *key,
                                    struct buf *why)
{
    if (n->type == YAML_SCALAR_NODE) {
        return config_file_is_plain(n)
                   ? config_yaml_value(config_file_scalar(n), f->type)
                   : mem_strdup(config_file_scalar(n));
    }
    if (n->type == YAML_SEQUENCE_NODE && config_file_takes_list(f)) {
        return config_file_join_list(doc, n, key, why);
    }
    buf_printf(
        why, "error unmarshaling JSON: %s is a %s, but must be a single value",
        key, n->type == YAML_SEQUENCE_NODE ? "list" : "map");
    return NULL;
}

static int config_file_set_one(struct config *c, const struct flag *f,
                               const char *key, char *value, struct buf *why)
{
    struct buf reason = BUF_INIT(CONFIG_WHY_MAX);
    char *text = f->type == FLAG_DURATION ? mem_printf("%sns", value)
                                          : mem_strdup(value);
    int err = flag_set(c, f, text, &reason);
    if (err && f->type == FLAG_URLS) {
        buf_printf(why, "unexpected error setting up %s: %.*s", key,
                   (int)reason.size, (const char *)reason.data);
    } else if (err) {
        buf_printf(
            why,
            "error unmarshaling JSON: invalid value \"%s\" for %s: "
            "%.*s%s",
            value, key, (int)reason.size, (const char *)reason.data,
            f->type == FLAG_DURATION
                ? " (durations in this file are integers, in nanoseconds)"
                : "");
    }
    free(text);
    buf_release(&reason);
    return err;
}

/* An empty text leaves the default, as in etcd, except for
 * initial-cluster-token, from which ids are derived. */
static bool config_file_keeps_default(const struct flag *f, const char *value)
{
    return value[0] == '\0' && strcmp(f->name, "initial-cluster-token") != 0;
}

static int config_file_read_value(struct config *c, yaml_document_t *doc,
                                  const yaml_node_t *node, const char *section,
                                  const char *key, struct buf *why)
{
    char *name = config_file_flag_name(section, key);
    const struct flag *f = config_file_find_flag(name);
    int err = 0;
    if (f == NULL) {
        log_warn("unknown key in the configuration file", LOG_STR("key", name));
    } else if (!config_file_is_null(node)) {
        char *value = config_file_value_text(doc, node, f, key, why);
        if (value == NULL) {
            err = ERR_INVALID;
        } else if (!config_file_keeps_default(f, value)) {
            err = config_file_set_one(c, f, key, value, why);
            if (err == 0) {
                c->origins[f - flag_table] = CONFIG_FROM_FILE;
            }
        }
        err = err && flag_forgive(f, name, why) ? 0 : err;
        free(value);
    }
    free(name);
    return err;
}

static int config_file_read_map(struct config *c, yaml_document_t *doc,
                                const yaml_node_t *map, const char *section,
                                int depth, struct buf *why);

/* The merge key `<<`: reads the keys of one or several other maps. Keys of the
 * map itself override them. */
static int config_file_merge(struct config *c, yaml_document_t *doc,
                             const yaml_node_t *from, const char *section,
                             int depth, struct buf *why)
{
    if (from->type == YAML_MAPPING_NODE) {
        return config_file_read_map(c, doc, from, section, depth + 1, why);
    }
    if (from->type == YAML_SEQUENCE_NODE) {
        int err = 0;
        yaml_node_item_t *it = from->data.sequence.items.top;
        while (err == 0 && it-- > from->data.sequence.items.start) {
            const yaml_node_t *one = yaml_document_get_node(doc, *it);
            err =
                one->type == YAML_MAPPING_NODE
                    ? config_file_read_map(c, doc, one, section, depth + 1, why)
                    : ERR_INVALID;
        }
        if (err == 0 || why->size) {
            return err;
        }
    }
    buf_append_str(why, "error converting YAML to JSON: yaml: map merge "
                        "requires map or sequence of maps as the value");
    return ERR_INVALID;
}

static int config_file_read_pair(struct config *c, yaml_document_t *doc,
                                 const yaml_node_pair_t *pair,
                                 const char *section, int depth,
                                 struct buf *why)
{
    const char *key =
        config_file_scalar(yaml_document_get_node(doc, pair->key));
    const yaml_node_t *node = yaml_document_get_node(doc, pair->value);
    char *path = section ? mem_printf("%s.%s", section, key) : mem_strdup(key);
    int err = 0;
    if (!config_file_is_section(path)) {
        err = config_file_read_value(c, doc, node, section, key, why);
    } else if (node->type == YAML_MAPPING_NODE) {
        err = config_file_read_map(c, doc, node, path, depth + 1, why);
    } else if (!config_file_is_null(node)) {
        buf_printf(why, "error unmarshaling JSON: %s is not a map", path);
        err = ERR_INVALID;
    }
    free(path);
    return err;
}

static int config_file_read_map(struct config *c, yaml_document_t *doc,
                                const yaml_node_t *map, const char *section,
                                int depth, struct buf *why)
{
    if (depth > DEPTH_MAX) {
        buf_append_str(why, "error unmarshaling JSON: maps are nested too "
                            "deeply");
        return ERR_INVALID;
    }
    int err = 0;
    for (int merged = 1; merged >= 0; merged--) {
        yaml_node_pair_t *pair = map->data.mapping.pairs.start;
        for (; err == 0 && pair < map->data.mapping.pairs.top; pair++) {
            const yaml_node_t *key = yaml_document_get_node(doc, pair->key);
            bool is_merge = config_file_is_plain(key) &&
                            strcmp(config_file_scalar(key), "<<") == 0;
            if (is_merge && merged) {
                err = config_file_merge(
                    c, doc, yaml_document_get_node(doc, pair->value), section,
                    depth, why);
            } else if (!is_merge && !merged) {
                err = config_file_read_pair(c, doc, pair, section, depth, why);
            }
        }
    }
    return err;
}

static bool begins_with_tab(struct slice text, size_t line)
{
    for (; line; line--) {
        const uint8_t *end =
            text.size ? memchr(text.data, '\n', text.size) : NULL;
        if (end == NULL) {
            return false;
        }
        text = slice_from(text, (size_t)(end + 1 - text.data));
    }
    while (text.size && text.data[0] == ' ') {
        text = slice_from(text, 1);
    }
    return text.size && text.data[0] == '\t';
}

/* No-break spaces come from text copied from web pages. YAML does not treat
 * them as white space. */
static void config_file_explain_no_break_spaces(struct slice text,
                                                struct buf *why)
{
    if (text.size && memmem(text.data, text.size, "\u00a0", 2)) {
        buf_append_str(why, " (the file contains non-breaking spaces; replace "
                            "them with regular spaces)");
    }
}

/* Appends the parser's error, and its most likely cause. */
static void config_file_explain(const yaml_parser_t *parser, struct slice text,
                                struct buf *why)
{
    buf_append_str(why, "error converting YAML to JSON: yaml: ");
    if (parser->error == YAML_READER_ERROR) {
        buf_printf(why, "%s at byte %zu: save the file as UTF-8",
                   parser->problem, parser->problem_offset);
        return;
    }
    size_t line = parser->problem_mark.line;
    buf_printf(why, "line %zu: %s", line + 1,
               parser->problem ? parser->problem : "unreadable");
    if (begins_with_tab(text, line)) {
        buf_append_str(why,
                       " (found a tab; YAML must be indented with spaces)");
    }
    config_file_explain_no_break_spaces(text, why);
}

static int config_file_read_document(struct config *c, yaml_parser_t *parser,
                                     struct slice text, struct buf *why)
{
    yaml_document_t doc;
    if (!yaml_parser_load(parser, &doc)) {
        config_file_explain(parser, text, why);
        return ERR_INVALID;
    }
    yaml_node_t *root = yaml_document_get_root_node(&doc);
    int err = 0;
    if (root && root->type == YAML_MAPPING_NODE) {
        err = config_file_read_map(c, &doc, root, NULL, 0, why);
    } else if (root && !config_file_is_null(root)) {
        buf_append_str(
            why, "error unmarshaling JSON: expected a map of keys and values");
        config_file_explain_no_break_spaces(text, why);
        err = ERR_INVALID;
    }
    yaml_document_delete(&doc);
    return err;
}

static int config_file_read_text(const char *path, struct buf *text,
                                 struct buf *why)
{
    FILE *file = fopen(path, "re");
    int err = 0;
    if (file) {
        uint8_t piece[4096];
        size_t n;
        while (err == 0 && (n = fread(piece, 1, sizeof piece, file)) > 0) {
            err = buf_append(text, piece, n);
        }
    }
    if (err) {
        buf_printf(why, "%s: larger than %d bytes", path, FILE_SIZE_MAX);
    } else if (file == NULL || ferror(file)) {
        buf_printf(why, file ? "read %s: %s" : "open %s: %s", path,
                   errno == ENOENT ? "no such file or directory"
                                   : strerror(errno));
        err = ERR_IO;
    }
    if (file) {
        fclose(file);
    }
    return err;
}

static bool config_file_is_nested_deeply(struct slice text)
{
    int open = 0;
    for (size_t i = 0; i < text.size && open <= BRACKETS_MAX; i++) {
        uint8_t byte = text.data[i];
        open += byte == '[' || byte == '{';
        open -= open > 0 && (byte == ']' || byte == '}');
    }
    return open > BRACKETS_MAX;
}

int config_read_file(struct config *c, const char *path, struct buf *why)
{
    struct buf text = BUF_INIT(FILE_SIZE_MAX);
    int err = config_file_read_text(path, &text, why);
    if (err) {
        buf_release(&text);
        return err;
    }
    log_info("loaded server configuration, other configuration command line "
             "flags and environment variables will be ignored if provided",
             LOG_STR("path", path));
    if (config_file_is_nested_deeply(buf_slice(&text))) {
        buf_printf(why, "brackets are nested more than %d levels deep",
                   BRACKETS_MAX);
        buf_release(&text);
        return ERR_INVALID;
    }
    yaml_parser_t parser;
    yaml_parser_initialize(&parser);
    yaml_parser_set_input_string(
        &parser, text.size ? text.data : (const uint8_t *)"", text.size);
    err = config_file_read_document(c, &parser, buf_slice(&text), why);
    yaml_parser_delete(&parser);
    buf_release(&text);
    return err;
}
