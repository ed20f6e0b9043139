/*
 * Reads nested JSON, and the JSON that consul and etcdctl print. Jansson parses
 * each string, number and record, and this file the objects and arrays around
 * them. A tree of the whole file would need many times its size, lose the text
 * of numbers (1.10), and reject keys with a zero byte.
 */
#include <jansson.h>

#include "base/text.h"
#include "pairs_reader.h"

struct json_reading {
    struct pairs_reader *r;
    size_t at;      /* offset of the next byte */
    unsigned depth; /* open objects and arrays */
    enum pairs_format format;
    bool is_guessed; /* the user has not named the format */
    /* For etcdctl: */
    size_t record_count, value_count;
    bool has_header, has_records, is_incomplete;
};

/* Reads the value of a member, or an element with the name 0, 1, ... */
typedef int pairs_json_visit(struct json_reading *j, struct slice name);

/* Skips white space and returns the next byte; 0: the text has ended. */
static uint8_t pairs_json_peek(struct json_reading *j)
{
    struct slice text = j->r->text;
    while (j->at < text.size && strchr(" \t\n", text.data[j->at])) {
        j->at++;
    }
    return j->at < text.size ? text.data[j->at] : 0;
}

static int pairs_json_expected(struct json_reading *j, const char *what)
{
    char reason[100];
    uint8_t c = pairs_json_peek(j);
    snprintf(reason, sizeof reason, "expected %s%s", what,
             c == '/' || c == '#' ? "; JSON does not allow comments"
             : c == 0             ? ", but reached the end of the input"
                                  : "");
    return pairs_refuse_at(j->r, j->at, reason);
}

/* Parses the next value, which the caller releases. NULL: it is rejected. */
static json_t *pairs_json_load(struct json_reading *j)
{
    json_error_t error;
    if (strchr("/#,]}", pairs_json_peek(j))) {
        pairs_json_expected(j, "a value");
        return NULL;
    }
    struct slice rest = slice_from(j->r->text, j->at);
    json_t *value =
        json_loadb((const char *)rest.data, rest.size,
                   JSON_DECODE_ANY | JSON_DISABLE_EOF_CHECK | JSON_ALLOW_NUL |
                       JSON_DECODE_INT_AS_REAL | JSON_REJECT_DUPLICATES,
                   &error);
    size_t size = error.position > 0 ? (size_t)error.position : 0;
    if (value == NULL) {
        pairs_refuse_at(j->r, j->at + size - (size > 0), error.text);
    }
    j->at += size;
    return value;
}

static struct slice pairs_json_text(const json_t *string)
{
    return slice_of(json_string_value(string), json_string_length(string));
}

static int pairs_json_member(struct json_reading *j, pairs_json_visit *visit)
{
    if (pairs_json_peek(j) != '"') {
        return pairs_json_expected(j, "a name in double quotes");
    }
    json_t *name = pairs_json_load(j);
    int err = ERR_INVALID;
    if (name && pairs_json_peek(j) != ':') {
        pairs_json_expected(j, "':'");
    } else if (name) {
        j->at++;
        err = visit(j, pairs_json_text(name));
    }
    json_decref(name);
    return err;
}

/* Visits each member of an object (`open` is '{') or element of an array. */
static int pairs_json_each(struct json_reading *j, char open,
                           pairs_json_visit *visit)
{
    char close = open == '{' ? '}' : ']', index[24];
    if (pairs_json_peek(j) != open) {
        return pairs_json_expected(j, open == '{' ? "'{'" : "'['");
    }
    j->at++;
    j->r->has_content = true;
    for (size_t i = 0; pairs_json_peek(j) != close; i++) {
        if (i > 0 && pairs_json_peek(j) != ',') {
            return pairs_json_expected(j, open == '{' ? "',' or '}'"
                                                      : "',' or ']'");
        }
        j->at += i > 0;
        if (pairs_json_peek(j) == close) {
            return pairs_refuse_at(j->r, j->at,
                                   "JSON does not allow a trailing comma");
        }
        snprintf(index, sizeof index, "%zu", i);
        if (open == '{' ? pairs_json_member(j, visit)
                        : visit(j, slice_str(index))) {
            return ERR_INVALID;
        }
    }
    j->at++;
    return 0;
}

/* ---- keys and values ---- */

/* Numbers, true, false and null are stored as they are written. */
static int pairs_json_nested(struct json_reading *j, struct slice name)
{
    struct pairs_reader *r = j->r;
    uint8_t c = pairs_json_peek(j);
    size_t start = j->at, line = pairs_line_at(r, start);
    size_t path_size = r->path.size, count = r->pairs->count;
    int err = ERR_INVALID;
    buf_append_slice(&r->path, name);
    if (c == '{' || c == '[') {
        err = pairs_descend(r, line, name, ++j->depth);
        err = err ? err : pairs_json_each(j, (char)c, pairs_json_nested);
        j->depth--;
        if (err == 0 && count == r->pairs->count) {
            pairs_note(r, line, slice_of(r->path.data, path_size + name.size),
                       PAIRS_NO_ENTRIES);
        }
    } else {
        json_t *value = pairs_json_load(j);
        if (value) {
            err = pairs_add(
                r, line, buf_slice(&r->path),
                c == '"' ? pairs_json_text(value)
                         : slice_of(r->text.data + start, j->at - start));
        }
        json_decref(value);
    }
    r->path.size = path_size;
    return err;
}

/* ---- records of consul and etcdctl ---- */

/* The HTTP API of Consul has the names of `kv export` with capitals. */
static json_t *pairs_json_field(json_t *record, const char *name,
                                const char *other)
{
    json_t *field = json_object_get(record, name);
    return field ? field : json_object_get(record, other);
}

/* A missing field and null are empty. */
static bool pairs_json_base64(const json_t *field, struct buf *out)
{
    return field == NULL || json_is_null(field) ||
           (json_is_string(field) &&
            text_parse_base64(pairs_json_text(field), out) == 0);
}

static int pairs_json_consul_record(struct json_reading *j, struct slice name)
{
    struct buf bytes = BUF_INIT(SIZE_MAX);
    pairs_json_peek(j);
    size_t line = pairs_line_at(j->r, j->at);
    json_t *record = pairs_json_load(j);
    if (record == NULL) {
        return ERR_INVALID;
    }
    json_t *key = pairs_json_field(record, "key", "Key");
    json_t *value = pairs_json_field(record, "value", "Value");
    json_t *flags = pairs_json_field(record, "flags", "Flags");
    int err;
    /* "flags" distinguishes a record from a list of plain keys and values, some
     * of which could be decoded as base64. */
    if (!json_is_string(key) || !value || (!flags && j->is_guessed) ||
        !pairs_json_base64(value, &bytes)) {
        err = pairs_refuse(j->r, line,
                           "expected an object of keys and values, or a list "
                           "in the format of \"consul kv export\", with "
                           "\"key\", \"flags\" and a base64-encoded \"value\"");
    } else {
        err = pairs_add(j->r, line, pairs_json_text(key), buf_slice(&bytes));
    }
    if (err == 0 && json_number_value(flags) != 0) {
        pairs_note(j->r, line, pairs_json_text(key),
                   "has flags, which are ignored");
    }
    buf_release(&bytes);
    json_decref(record);
    return err;
}

static int pairs_json_etcdctl_record(struct json_reading *j, struct slice name)
{
    struct buf key = BUF_INIT(SIZE_MAX), bytes = BUF_INIT(SIZE_MAX);
    pairs_json_peek(j);
    size_t line = pairs_line_at(j->r, j->at);
    json_t *record = pairs_json_load(j);
    if (record == NULL) {
        return ERR_INVALID;
    }
    json_t *lease = json_object_get(record, "lease");
    int err = 0;
    if (!pairs_json_base64(json_object_get(record, "key"), &key) ||
        !pairs_json_base64(json_object_get(record, "value"), &bytes)) {
        err = pairs_refuse(j->r, line,
                           "\"key\" and \"value\" must be base64-encoded");
    } else if (json_number_value(lease) != 0 ||
               (json_is_string(lease) &&
                !slice_eq_str(pairs_json_text(lease), "0"))) {
        pairs_note(j->r, line, buf_slice(&key),
                   "is skipped because it is attached to a lease");
    } else {
        err = pairs_add(j->r, line, buf_slice(&key), buf_slice(&bytes));
    }
    j->record_count++;
    j->value_count += bytes.size > 0;
    buf_release(&key);
    buf_release(&bytes);
    json_decref(record);
    return err;
}

static int pairs_json_etcdctl_member(struct json_reading *j, struct slice name)
{
    if (slice_eq_str(name, "kvs")) {
        return pairs_json_each(j, '[', pairs_json_etcdctl_record);
    }
    bool is_more = slice_eq_str(name, "more");
    if (!is_more && !slice_eq_str(name, "count") &&
        !slice_eq_str(name, "header")) {
        return pairs_refuse_at(
            j->r, j->at,
            "the output of \"etcdctl get -w json\" has no such field");
    }
    json_t *value = pairs_json_load(j);
    j->is_incomplete |= is_more && json_is_true(value);
    json_decref(value);
    return value ? 0 : ERR_INVALID;
}

static int pairs_json_etcdctl(struct json_reading *j)
{
    int err = pairs_json_each(j, '{', pairs_json_etcdctl_member);
    if (err == 0 && j->is_guessed && j->is_incomplete) {
        return pairs_refuse(
            j->r, 1,
            "this etcdctl output is incomplete, as when --limit is used; use "
            "--format etcdctl to import it anyway");
    }
    if (err == 0 && j->is_guessed && j->record_count && !j->value_count) {
        return pairs_refuse(
            j->r, 1,
            "this etcdctl output has no values, as when --keys-only is used; "
            "use --format etcdctl to import the keys with empty values");
    }
    return err;
}

/* ---- recognizing the format ---- */

static int pairs_json_skip(struct json_reading *j, struct slice name)
{
    json_t *value = pairs_json_load(j);
    json_decref(value);
    return value ? 0 : ERR_INVALID;
}

/* Stops at the first member that shows the format, and sets j->format. The
 * members may be in any order. An export of keys named header/... has only
 * strings, and no arrays. */
static int pairs_json_recognize(struct json_reading *j, struct slice name)
{
    int err = ERR_INVALID;
    bool has_numeric_id = false;
    if (slice_eq_str(name, "kvs") && pairs_json_peek(j) == '[') {
        j->has_records = true;
        err = j->has_header ? 0 : pairs_json_each(j, '[', pairs_json_skip);
    } else if (slice_eq_str(name, "header")) {
        json_t *header = pairs_json_load(j);
        json_t *id = json_object_get(header, "cluster_id");
        j->has_header |= id != NULL;
        has_numeric_id = json_is_number(id);
        err = header ? 0 : ERR_INVALID;
        json_decref(header);
    } else if (slice_eq_str(name, "count") || slice_eq_str(name, "more")) {
        err = pairs_json_skip(j, name);
    }
    if (has_numeric_id || (j->has_header && j->has_records)) {
        j->format = PAIRS_ETCDCTL;
        return ERR_INVALID;
    }
    return err;
}

int pairs_parse_json(struct pairs_reader *r, enum pairs_format format)
{
    struct json_reading j = {
        .r = r, .format = format, .is_guessed = format == PAIRS_ANY};
    if (j.is_guessed && pairs_json_peek(&j) == '[') {
        j.format = PAIRS_CONSUL;
    } else if (j.is_guessed) {
        j.format = PAIRS_JSON;
        pairs_json_each(&j, '{', pairs_json_recognize);
        j.at = 0;
    }
    int err = j.format == PAIRS_ETCDCTL ? pairs_json_etcdctl(&j)
              : j.format == PAIRS_CONSUL
                  ? pairs_json_each(&j, '[', pairs_json_consul_record)
                  : pairs_json_each(&j, '{', pairs_json_nested);
    return err == 0 && pairs_json_peek(&j)
               ? pairs_json_expected(&j, "the end of the input")
               : err;
}
