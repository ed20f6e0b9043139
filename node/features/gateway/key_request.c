/* Reads the head of a request for a key: path, query and headers. */
#include <stdlib.h>
#include <strings.h>

#include "base/text.h"
#include "key.h"

enum { SECOND_NS = 1000000000 };

/* Where a parameter of the query has a meaning. */
enum { READS = 1, PUTS = 2, POSTS = 4, DELETES = 8 };

/* Decodes %XX, and terminates the result with a zero. False: a % without two
 * digits. */
static bool key_decode(struct arena *arena, struct slice text,
                       struct slice *ret)
{
    if (text.size == 0) { /* a query may have thousands of these */
        *ret = slice_str("");
        return true;
    }
    uint8_t *to = arena_alloc(arena, text.size + 1), *end = to;
    for (size_t i = 0; i < text.size; i++) {
        uint8_t byte = text.data[i];
        if (byte == '%') {
            int high =
                i + 2 < text.size ? text_digit((char)text.data[i + 1]) : 99;
            int low =
                i + 2 < text.size ? text_digit((char)text.data[i + 2]) : 99;
            if (high > 15 || low > 15) {
                return false;
            }
            byte = (uint8_t)(high << 4 | low);
            i += 2;
        }
        *end++ = byte;
    }
    *end = 0;
    *ret = slice_of(to, (size_t)(end - to));
    return true;
}

/* ---- the query ---- */

static bool key_parse_flag(const char *value, bool *ret)
{
    *ret = true;
    return *value == 0 || text_parse_bool(slice_str(value), ret) == 0;
}

/* A lifetime: 30s, 5m, or a number of seconds. It is rounded up, since leases
 * last whole seconds. */
static bool key_parse_ttl(const char *value, int64_t *ret)
{
    int64_t ns;
    if (text_parse_i64(value, 10, ret) != 0) {
        if (text_parse_duration(value, &ns) != 0) {
            return false;
        }
        *ret = ns / SECOND_NS + (ns % SECOND_NS > 0);
    }
    return *ret > 0;
}

static bool key_set_wait(struct key_request *r, const char *value)
{
    bool is_on;
    bool is_valid = key_parse_flag(value, &is_on);
    r->action = is_on && r->action == KEY_READ ? KEY_WAIT : r->action;
    r->is_impatient = !is_on;
    return is_valid;
}

/* It implies `wait`. An EventSource reconnects with its first URL, so
 * Last-Event-ID takes precedence. */
static bool key_set_after(struct key_request *r, const char *value)
{
    struct key_position replaced;
    r->action = r->action == KEY_READ ? KEY_WAIT : r->action;
    return key_parse_position(value, r->is_resumed ? &replaced : &r->after);
}

static bool key_set_rev(struct key_request *r, const char *value)
{
    return text_parse_i64(value, 10, &r->revision) == 0 && r->revision > 0;
}

static bool key_set_at(struct key_request *r, const char *value)
{
    r->at = value;
    return *value != 0;
}

static bool key_set_recurse(struct key_request *r, const char *value)
{
    return key_parse_flag(value, &r->is_recursive);
}

static bool key_set_values(struct key_request *r, const char *value)
{
    return key_parse_flag(value, &r->has_values);
}

static bool key_set_ttl(struct key_request *r, const char *value)
{
    return key_parse_ttl(value, &r->ttl_s);
}

static bool key_set_increment(struct key_request *r, const char *value)
{
    r->action = KEY_INCREMENT;
    r->increment = 1;
    return *value == 0 || text_parse_i64(value, 10, &r->increment) == 0;
}

static bool key_set_lock(struct key_request *r, const char *value)
{
    bool is_on;
    bool is_valid = key_parse_flag(value, &is_on);
    r->action = is_on ? KEY_LOCK : r->action;
    return is_valid;
}

static bool key_set_renew(struct key_request *r, const char *value)
{
    r->action = KEY_RENEW;
    return *value == 0;
}

static const struct key_parameter {
    const char *name;
    int verbs;
    bool (*take)(struct key_request *r, const char *value);
} parameters[] = {
    {"wait", READS | POSTS, key_set_wait},
    {"after", READS, key_set_after},
    {"rev", READS, key_set_rev},
    {"at", READS, key_set_at},
    {"recurse", READS | DELETES, key_set_recurse},
    {"values", READS, key_set_values},
    {"ttl", PUTS | POSTS, key_set_ttl},
    {"increment", POSTS, key_set_increment},
    {"lock", POSTS, key_set_lock},
    {"renew", POSTS, key_set_renew},
};

static const struct key_parameter *key_find_parameter(struct slice name,
                                                      int verb)
{
    for (size_t i = 0; i < sizeof parameters / sizeof *parameters; i++) {
        if (slice_eq_str(name, parameters[i].name) &&
            parameters[i].verbs & verb) {
            return &parameters[i];
        }
    }
    return NULL;
}

/* Reads NAME=VALUE&NAME ... Returns the reason of an error; NULL: none. */
static const char *key_read_query(struct arena *arena, const char *query,
                                  int verb, const char *method,
                                  struct key_request *r)
{
    while (*query) {
        size_t size = strcspn(query, "&"), name_size = strcspn(query, "=&");
        struct slice name = slice_of(query, name_size);
        struct slice value = {NULL, 0};
        size_t from = name_size + (name_size < size);
        if (!key_decode(arena, slice_of(query + from, size - from), &value)) {
            return "the query has a % that is not followed by two hex digits";
        }
        const struct key_parameter *p = key_find_parameter(name, verb);
        if (size && p == NULL) {
            return arena_printf(arena,
                                "%s does not accept the parameter \"%.*s\"; if "
                                "the ? is part of the key, encode it as %%3F",
                                method, (int)name_size, query);
        }
        if (size && (strlen((const char *)value.data) != value.size ||
                     !p->take(r, (const char *)value.data))) {
            return arena_printf(arena, "invalid value for the parameter \"%s\"",
                                p->name);
        }
        query += size + (query[size] == '&');
    }
    return NULL;
}

/* ---- headers ---- */

/* Returns false if a list of ETags is malformed. */
static bool key_read_condition(struct arena *arena, const char *name,
                               const char *value, struct key_conditions *c)
{
    if (strcasecmp(name, "if-match") == 0) {
        return key_tags_add(arena, &c->match, value);
    }
    if (strcasecmp(name, "if-none-match") == 0) {
        return key_tags_add(arena, &c->none_match, value);
    }
    if (strcasecmp(name, "if-unmodified-since") == 0) {
        c->unmodified_since = arena_strdup(arena, value);
    } else if (strcasecmp(name, "if-modified-since") == 0) {
        c->modified_since = arena_strdup(arena, value);
    } else if (strcasecmp(name, "if-range") == 0) {
        c->range = arena_strdup(arena, value);
    }
    return true;
}

/* Whether a header Accept names the type, and does not exclude it by q=0. */
static bool key_accepts(const char *header, const char *type)
{
    const char *at = strcasestr(header, type);
    const char *weight = at ? strcasestr(at, "q=0") : NULL;
    if (!weight || weight > at + strcspn(at, ",")) {
        return at != NULL;
    }
    weight += strlen("q=0");
    weight += strspn(weight, ".0");
    return *weight >= '1' && *weight <= '9';
}

/* Returns 0 or the HTTP status of an error. */
static int key_read_header_line(struct arena *arena, const char *name,
                                const char *value, bool is_write,
                                struct key_request *r, const char **ret_why)
{
    static const char basic[] = "Basic ";
    if (!key_read_condition(arena, name, value, &r->conditions)) {
        *ret_why = "If-Match and If-None-Match must be * or ETags from earlier "
                   "responses, such as \"17\"";
        return 400;
    }
    if (strcasecmp(name, "last-event-id") == 0 && *value) {
        r->is_resumed = true;
        if (!key_parse_position(value, &r->after)) {
            *ret_why = "Last-Event-ID must be the ID of an event";
            return 400;
        }
    }
    if (strcasecmp(name, "accept") == 0) {
        r->is_json |= key_accepts(value, "application/json");
        if (key_accepts(value, "text/event-stream") && !is_write) {
            r->action = KEY_FOLLOW;
        }
    }
    if (strcasecmp(name, "range") == 0 && !r->is_head) {
        r->range = arena_strdup(arena, value);
    }
    if (strcasecmp(name, "authorization") == 0) {
        r->basic = strncasecmp(value, basic, sizeof basic - 1) == 0
                       ? arena_strdup(arena, value + sizeof basic - 1)
                       : NULL;
    }
    if (is_write && strcasecmp(name, "content-encoding") == 0 &&
        strcasecmp(value, "identity") != 0) {
        *ret_why = "values are stored as sent; send this one uncompressed, or "
                   "omit Content-Encoding";
        return 415;
    }
    if (is_write && strcasecmp(name, "content-range") == 0) {
        *ret_why = "partial writes are not supported; omit Content-Range";
        return 400;
    }
    if (is_write && strcasecmp(name, "content-type") == 0 &&
        strncasecmp(value, "multipart/", 10) == 0) {
        *ret_why = "form uploads are not supported; with curl, send the value "
                   "using -T FILE or --data-binary @FILE";
        return 415;
    }
    return 0;
}

/* ---- the whole head ---- */

static int key_read_method(const char *method, struct key_request *r)
{
    static const struct {
        const char *name;
        int verb;
        enum key_action action;
    } methods[] = {{"GET", READS, KEY_READ},
                   {"HEAD", READS, KEY_READ},
                   {"PUT", PUTS, KEY_WRITE},
                   {"POST", POSTS, KEY_WRITE},
                   {"DELETE", DELETES, KEY_DELETE}};
    for (size_t i = 0; i < sizeof methods / sizeof *methods; i++) {
        if (strcmp(method, methods[i].name) == 0) {
            r->action = methods[i].action;
            r->is_head = strcmp(method, "HEAD") == 0;
            return methods[i].verb;
        }
    }
    return 0;
}

/* Finds parts of a request that contradict each other. NULL: none. */
static const char *key_check(const struct key_request *r)
{
    bool is_primitive = r->action == KEY_INCREMENT || r->action == KEY_LOCK ||
                        r->action == KEY_RENEW;
    if (r->is_folder && (r->action == KEY_WRITE || is_primitive)) {
        return "the URL ends in a slash, so it does not name a key; if the "
               "slash is part of the key, encode it as %2F";
    }
    if (!r->is_folder && (r->is_recursive || r->has_values)) {
        return "recurse and values require a URL that ends in a slash";
    }
    if (r->is_folder && r->action == KEY_DELETE && !r->is_recursive) {
        return "add ?recurse to delete all keys under this URL";
    }
    if (key_has_conditions(&r->conditions) &&
        (is_primitive || (r->is_folder && r->action == KEY_DELETE))) {
        return "conditions are supported only for reads, and for writing or "
               "deleting a single key";
    }
    if (r->action == KEY_LOCK && r->ttl_s == 0) {
        return "a lock requires a TTL; add &ttl=60s";
    }
    if ((r->action == KEY_INCREMENT || r->action == KEY_RENEW) && r->ttl_s) {
        return "increment and renew keep the key's TTL, so they cannot be "
               "combined with ttl";
    }
    if ((r->revision || r->at) && r->action != KEY_READ) {
        return "rev and at read past revisions, so they cannot be combined "
               "with wait";
    }
    if (r->revision && r->at) {
        return "rev and at are mutually exclusive";
    }
    return NULL;
}

int key_request_read(struct arena *arena, const char *method,
                     const char *target, const char *const *headers,
                     struct key_request *ret, const char **ret_why)
{
    struct key_request *r = ret;
    *r = (struct key_request){.after.revision = -1};
    int verb = key_read_method(method, r);
    if (verb == 0) {
        *ret_why =
            "use GET to read a key, PUT to write it, or DELETE to delete it";
        return 405;
    }
    target += sizeof GATEWAY_KEY_PREFIX - 1;
    size_t size = strcspn(target, "?");
    r->is_folder = size == 0 || target[size - 1] == '/';
    if (!key_decode(arena, slice_of(target, size), &r->name)) {
        *ret_why = "the URL has a % that is not followed by two hex digits; "
                   "encode a literal % as %25";
        return 400;
    }
    for (size_t i = 0; headers[i]; i += 2) {
        int status = key_read_header_line(arena, headers[i], headers[i + 1],
                                          verb != READS, r, ret_why);
        if (status) {
            return status;
        }
    }
    const char *query = target + size + (target[size] == '?');
    *ret_why = key_read_query(arena, query, verb, method, r);
    if (*ret_why == NULL) {
        *ret_why = key_check(r);
    }
    return *ret_why ? 400 : 0;
}
