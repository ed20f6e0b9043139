/* Parses the file from libyaml's events. The first error ends all loops, so
 * deep nesting costs nothing. Errors quote no values, which may be secrets. */
#include <ctype.h>
#include <yaml.h>

#include "base/mem.h"
#include "internal.h"

struct parser {
    yaml_parser_t yaml;
    yaml_event_t event; /* the next one */
    struct slice text;
    struct arena *arena;
    struct authfile file;
    size_t line; /* of the last consumed event */
    int err;
    struct buf *why;
};

/* ---- YAML ---- */

static void authfile_require(struct parser *p, bool holds, const char *reason)
{
    if (!holds && p->err == 0) {
        p->err = ERR_INVALID;
        buf_printf(p->why, "line %zu: %s", p->line, reason);
    }
}

static void authfile_advance(struct parser *p)
{
    p->line = p->event.start_mark.line + 1;
    yaml_event_delete(&p->event);
    if (p->err == 0 && !yaml_parser_parse(&p->yaml, &p->event)) {
        p->line = p->yaml.problem_mark.line + 1;
        /* An encoding error has an offset instead of a line. */
        for (size_t i = 0; i < p->yaml.problem_offset && i < p->text.size;
             i++) {
            p->line += p->text.data[i] == '\n';
        }
        authfile_require(p, false,
                         p->yaml.problem ? p->yaml.problem : "out of memory");
    }
}

static bool authfile_accept(struct parser *p, yaml_event_type_t type)
{
    bool matches = p->err == 0 && p->event.type == type;
    if (matches) {
        authfile_advance(p);
    }
    return matches;
}

static bool authfile_expect(struct parser *p, yaml_event_type_t type,
                            const char *reason)
{
    p->line = p->event.start_mark.line + 1;
    authfile_require(p, p->event.type != YAML_ALIAS_EVENT,
                     "aliases are not supported");
    authfile_require(p, authfile_accept(p, type), reason);
    return p->err == 0;
}

static bool authfile_accept_null(struct parser *p)
{
    if (p->event.type != YAML_SCALAR_EVENT ||
        p->event.data.scalar.style != YAML_PLAIN_SCALAR_STYLE) {
        return false;
    }
    const char *text = (const char *)p->event.data.scalar.value;
    return (!text[0] || strcmp(text, "~") == 0 || strcmp(text, "null") == 0) &&
           authfile_accept(p, YAML_SCALAR_EVENT);
}

/* YAML allows white space anywhere in the base64. */
static int authfile_parse_binary(struct slice value, struct buf *out)
{
    struct buf digits = BUF_INIT(SIZE_MAX);
    for (size_t i = 0; i < value.size; i++) {
        if (!isspace(value.data[i])) {
            buf_append_byte(&digits, value.data[i]);
        }
    }
    int err = text_parse_base64(buf_slice(&digits), out);
    buf_release(&digits);
    return err;
}

static struct slice authfile_scalar(struct parser *p)
{
    struct slice value = slice_str("");
    /* `prefix:` must not grant access to all keys. */
    authfile_require(p, !authfile_accept_null(p), "the value is missing");
    if (p->event.type == YAML_SCALAR_EVENT) {
        const char *tag = (const char *)p->event.data.scalar.tag;
        struct buf binary = BUF_INIT(SIZE_MAX);
        value =
            slice_of(p->event.data.scalar.value, p->event.data.scalar.length);
        p->line = p->event.start_mark.line + 1;
        if (tag && strcmp(tag, YAML_STR_TAG) != 0) {
            authfile_require(
                p,
                strcmp(tag, AUTHFILE_BINARY_TAG) == 0 &&
                    authfile_parse_binary(value, &binary) == 0,
                "the only supported tag is !!binary, followed by base64");
            value = buf_slice(&binary);
        }
        value = slice_of(authfile_text(p->arena, value), value.size);
        buf_release(&binary);
    }
    authfile_expect(p, YAML_SCALAR_EVENT, "expected a single value");
    return value;
}

static char *authfile_string(struct parser *p)
{
    struct slice value = authfile_scalar(p);
    char *text = authfile_text(p->arena, value);
    authfile_require(p, value.size && strlen(text) == value.size,
                     "the value is empty, or contains a NUL byte");
    return text;
}

static struct authfile_name authfile_parse_name(struct parser *p)
{
    char *text = authfile_string(p);
    authfile_require(p, strlen(text) <= AUTHFILE_NAME_BYTES_MAX,
                     "the name is longer than 511 bytes");
    return (struct authfile_name){text, p->line};
}

/* Begins a mapping or a list. False: it is null, which counts as empty. */
static bool authfile_enter(struct parser *p, yaml_event_type_t type)
{
    return !authfile_accept_null(p) &&
           authfile_expect(p, type,
                           type == YAML_MAPPING_START_EVENT
                               ? "expected a mapping (NAME: VALUE)"
                               : "expected a list");
}

static bool authfile_has_item(struct parser *p)
{
    return p->err == 0 && !authfile_accept(p, YAML_MAPPING_END_EVENT) &&
           !authfile_accept(p, YAML_SEQUENCE_END_EVENT);
}

#define EACH_ITEM(p, type)                                            \
    for (bool is_open = authfile_enter(p, YAML_##type##_START_EVENT); \
         is_open && authfile_has_item(p);)

/* Reads one of `count` words that is not yet a bit of `seen`, and returns its
 * position. */
static unsigned authfile_word(struct parser *p, const char *const *words,
                              unsigned count, unsigned *seen)
{
    struct slice word = authfile_scalar(p);
    for (unsigned i = 0; i < count; i++) {
        if (slice_eq_str(word, words[i])) {
            authfile_require(p, !(*seen & 1u << i), "this field appears twice");
            *seen |= 1u << i;
            return i;
        }
    }
    const char *reason = "expected one of:";
    for (unsigned i = 0; i < count; i++) {
        reason =
            arena_printf(p->arena, "%s%s %s", reason, i ? "," : "", words[i]);
    }
    authfile_require(p, false, reason);
    return 0;
}

/* ---- users ---- */

/* $2b$10$, and 53 characters of salt and digest. */
static bool authfile_is_hash(const char *text)
{
    static const char alphabet[] =
        "./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
    return strlen(text) == 60 && strncmp(text, "$2", 2) == 0 &&
           strchr("aby", text[2]) && text[3] == '$' &&
           strspn(text + 4, "0123456789") == 2 &&
           strncmp(text + 4, "04", 2) >= 0 && strncmp(text + 4, "31", 2) <= 0 &&
           text[6] == '$' && strspn(text + 7, alphabet) == 53;
}

static void authfile_parse_login(struct parser *p, struct authfile_user *u,
                                 enum authfile_login login)
{
    char *value = authfile_string(p);
    bool is_set = true;
    authfile_require(p,
                     login != AUTHFILE_NO_PASSWORD ||
                         text_parse_bool(slice_str(value), &is_set) == 0,
                     "expected true or false");
    authfile_require(p, login != AUTHFILE_HASH || authfile_is_hash(value),
                     "expected a bcrypt hash, such as $2b$10$...");
    if (is_set) {
        authfile_require(p, u->login == AUTHFILE_UNCHANGED,
                         "a user can have only one password setting");
        u->login = login;
        u->secret = value;
    }
}

static void authfile_parse_user(struct parser *p)
{
    static const char *const fields[] = {"roles", "password-file",
                                         "password-env", "password-hash",
                                         "no-password"};
    static const enum authfile_login logins[] = {
        AUTHFILE_UNCHANGED, AUTHFILE_PASSWORD_FILE, AUTHFILE_PASSWORD_ENV,
        AUTHFILE_HASH, AUTHFILE_NO_PASSWORD};
    struct authfile_user *u =
        AUTHFILE_APPEND(p->arena, p->file.users, p->file.user_count);
    unsigned seen = 0;
    u->name = authfile_parse_name(p);
    EACH_ITEM(p, MAPPING) {
        unsigned field =
            authfile_word(p, fields, sizeof fields / sizeof *fields, &seen);
        if (field) {
            authfile_parse_login(p, u, logins[field]);
            continue;
        }
        bool has_roles = authfile_enter(p, YAML_SEQUENCE_START_EVENT);
        while (has_roles && authfile_has_item(p)) {
            *AUTHFILE_APPEND(p->arena, u->roles, u->role_count) =
                authfile_parse_name(p);
        }
    }
    bool lists_roles = seen & 1;
    if (!lists_roles && strcmp(u->name.text, AUTH_ROOT) == 0) {
        *AUTHFILE_APPEND(p->arena, u->roles, u->role_count) = u->name;
    }
}

/* ---- roles ---- */

static struct authfile_permission authfile_parse_permission(struct parser *p)
{
    enum { ACCESS, KEY, PREFIX, FROM_KEY, RANGE_END, FIELDS };
    static const char *const fields[FIELDS] = {"access", "key", "prefix",
                                               "from-key", "range-end"};
    const struct slice zero = slice_of("", 1);
    struct authfile_permission one = {slice_str(""), slice_str("")};
    size_t line = p->event.start_mark.line + 1;
    unsigned seen = 0;
    EACH_ITEM(p, MAPPING) {
        unsigned field = authfile_word(p, fields, FIELDS, &seen);
        if (field == ACCESS) {
            one.access = 1 + authfile_word(p, authfile_access_names + 1, 3,
                                           &(unsigned){0});
        } else {
            *(field == RANGE_END ? &one.end : &one.key) = authfile_scalar(p);
        }
    }
    p->line = line;
    switch (seen & ~(1u << ACCESS)) {
    case 1 << KEY:
        break;
    case 1 << KEY | 1 << RANGE_END:
        authfile_require(p, slice_cmp(one.key, one.end) < 0,
                         "range-end must sort after key");
        break;
    case 1 << PREFIX:
        one.end =
            one.key.size
                ? auth_prefix_end(one.key, arena_alloc(p->arena, one.key.size))
                : zero;
        one.key = one.key.size ? one.key : zero;
        break;
    case 1 << FROM_KEY:
        one.end = zero;
        break;
    default:
        authfile_require(p, false,
                         "a permission needs one of: prefix, key, key with "
                         "range-end, from-key");
    }
    authfile_require(p, one.access,
                     "a permission needs access: read, write or readwrite");
    authfile_require(p, one.key.size, "the key is empty");
    authfile_require(p, one.key.size + one.end.size <= 256 << 10,
                     "the key and the end of its range exceed 256 KiB");
    return one;
}

static void authfile_parse_role(struct parser *p)
{
    struct authfile_role *r =
        AUTHFILE_APPEND(p->arena, p->file.roles, p->file.role_count);
    r->name = authfile_parse_name(p);
    authfile_require(p, strcmp(r->name.text, AUTH_ROOT) != 0,
                     "the role root is built in, and cannot be declared");
    EACH_ITEM(p, SEQUENCE) {
        *AUTHFILE_APPEND(p->arena, r->permissions, r->permission_count) =
            authfile_parse_permission(p);
    }
}

/* ---- the file ---- */

static void authfile_parse_section(struct parser *p, unsigned *seen)
{
    static const char *const fields[] = {"users", "roles"};
    bool is_users = authfile_word(p, fields, 2, seen) == 0;
    EACH_ITEM(p, MAPPING) {
        (is_users ? authfile_parse_user : authfile_parse_role)(p);
    }
}

static int authfile_check_unique(const void *list, size_t count, size_t size,
                                 struct buf *why)
{
    const struct authfile_name *before = list;
    for (size_t i = 1; i < count; i++) {
        const struct authfile_name *name =
            (const void *)((const char *)list + i * size);
        if (strcmp(before->text, name->text) == 0) {
            return authfile_fail(why, name->line > before->line ? name : before,
                                 "appears twice");
        }
        before = name;
    }
    return 0;
}

static int authfile_check_roles(const struct authfile *f,
                                const struct authfile_user *u, struct buf *why)
{
    for (size_t i = 0; i < u->role_count; i++) {
        const char *role = u->roles[i].text;
        if (strcmp(role, AUTH_ROOT) != 0 &&
            !AUTHFILE_FIND(f->roles, f->role_count, role)) {
            return authfile_fail(why, &u->roles[i],
                                 "is not declared under roles");
        }
    }
    if (strcmp(u->name.text, AUTH_ROOT) == 0 &&
        !AUTHFILE_FIND(u->roles, u->role_count, AUTH_ROOT)) {
        return authfile_fail(why, &u->name, "must have the role root");
    }
    return authfile_check_unique(u->roles, u->role_count, sizeof *u->roles,
                                 why);
}

int authfile_parse(struct arena *a, struct slice text, struct authfile *ret,
                   struct buf *why)
{
    struct parser p = {
        .text = text.size ? text : slice_str(""), .arena = a, .why = why};
    struct authfile *f = &p.file;
    unsigned seen = 0;
    mem_check(yaml_parser_initialize(&p.yaml) ? &p : NULL);
    yaml_parser_set_input_string(&p.yaml, p.text.data, p.text.size);
    authfile_advance(&p);
    authfile_accept(&p, YAML_STREAM_START_EVENT);
    authfile_expect(&p, YAML_DOCUMENT_START_EVENT, "the file is empty");
    EACH_ITEM(&p, MAPPING) {
        authfile_parse_section(&p, &seen);
    }
    authfile_accept(&p, YAML_DOCUMENT_END_EVENT);
    authfile_expect(&p, YAML_STREAM_END_EVENT,
                    "the file has more than one document");
    yaml_event_delete(&p.event);
    yaml_parser_delete(&p.yaml);
    if (p.err) {
        return p.err;
    }
    authfile_sort(f);
    int err =
        authfile_check_unique(f->users, f->user_count, sizeof *f->users, why);
    err = err ? err
              : authfile_check_unique(f->roles, f->role_count, sizeof *f->roles,
                                      why);
    for (size_t i = 0; err == 0 && i < f->user_count; i++) {
        err = authfile_check_roles(f, &f->users[i], why);
    }
    if (err == 0) {
        *ret = *f;
    }
    return err;
}
