/* Reads libyaml's events into flat entries, and checks each. The first error
 * ends the parser, so deep nesting costs nothing. */
#include "spec.h"

#include <ctype.h>
#include <stdarg.h>
#include <yaml.h>

#include "base/address.h"
#include "base/err.h"
#include "base/text.h"
#include "config/config.h"

enum { KEYS_MAX = CONFIG_FLAGS_MAX + 32, NAME_BYTES_MAX = 64 };

struct spec_parser {
    yaml_parser_t yaml;
    yaml_event_t event; /* the next one */
    struct slice text;
    struct arena *arena;
    struct spec spec;
    const char *keys[KEYS_MAX]; /* those seen so far, with their section */
    size_t key_count;
    struct config_setting flags[KEYS_MAX];
    size_t flag_lines[KEYS_MAX], flag_count;
    struct buf variables;
    size_t line; /* for errors */
    int err;
    struct buf *why;
};

/* ---- YAML ---- */

__attribute__((format(printf, 3, 4))) static bool
spec_require(struct spec_parser *p, bool holds, const char *format, ...)
{
    if (!holds && p->err == 0) {
        char reason[512];
        va_list args;
        va_start(args, format);
        vsnprintf(reason, sizeof reason, format, args);
        va_end(args);
        p->err = ERR_INVALID;
        buf_printf(p->why, "line %zu: %s", p->line, reason);
    }
    return p->err == 0;
}

static void spec_advance(struct spec_parser *p)
{
    yaml_event_delete(&p->event);
    if (p->err == 0 && !yaml_parser_parse(&p->yaml, &p->event)) {
        p->line = p->yaml.problem_mark.line + 1;
        /* An encoding error has an offset instead of a line. */
        for (size_t i = 0; i < p->yaml.problem_offset && i < p->text.size;
             i++) {
            p->line += p->text.data[i] == '\n';
        }
        spec_require(p, false, "%s",
                     p->yaml.problem ? p->yaml.problem : "out of memory");
    }
}

static bool spec_accept(struct spec_parser *p, yaml_event_type_t type)
{
    bool matches = p->err == 0 && p->event.type == type;
    if (p->err == 0) {
        p->line = p->event.start_mark.line + 1;
    }
    if (matches) {
        spec_advance(p);
    }
    return matches;
}

static bool spec_accept_null(struct spec_parser *p)
{
    return p->event.type == YAML_SCALAR_EVENT &&
           p->event.data.scalar.style == YAML_PLAIN_SCALAR_STYLE &&
           config_yaml_is_null((const char *)p->event.data.scalar.value) &&
           spec_accept(p, YAML_SCALAR_EVENT);
}

/* Values end up between single quotes in a file that three programs read. */
static const char *spec_scalar(struct spec_parser *p)
{
    const char *text = "";
    bool is_plain = true;
    if (spec_require(p, !spec_accept_null(p), "the value is missing") &&
        p->event.type == YAML_SCALAR_EVENT) {
        text = arena_strdup(p->arena, (const char *)p->event.data.scalar.value);
        for (size_t i = 0; i < p->event.data.scalar.length && is_plain; i++) {
            is_plain =
                !iscntrl((unsigned char)text[i]) && !strchr("'\\", text[i]);
        }
    }
    spec_require(p, spec_accept(p, YAML_SCALAR_EVENT),
                 "expected a single value");
    spec_require(p, is_plain,
                 "a value cannot contain single quotes, backslashes or control "
                 "characters");
    return text;
}

/* Returns the next key of a mapping; NULL: it has ended. */
static const char *spec_next_key(struct spec_parser *p, const char *section)
{
    if (spec_accept(p, YAML_MAPPING_END_EVENT)) {
        return NULL;
    }
    const char *key = spec_scalar(p),
               *whole = arena_printf(p->arena, "%s/%s", section, key);
    for (size_t i = 0; i < p->key_count; i++) {
        spec_require(p, strcmp(p->keys[i], whole) != 0, "%s is set twice", key);
    }
    if (!spec_require(p, p->key_count < KEYS_MAX, "too many keys")) {
        return NULL;
    }
    p->keys[p->key_count++] = whole;
    return key;
}

static void spec_mapping(struct spec_parser *p, const char *section,
                         void (*read)(struct spec_parser *p, const char *key))
{
    if (spec_accept_null(p) ||
        !spec_require(p, spec_accept(p, YAML_MAPPING_START_EVENT),
                      "expected a mapping (NAME: VALUE)")) {
        return;
    }
    for (const char *key; (key = spec_next_key(p, section));) {
        read(p, key);
    }
}

/* A single value counts as a list. */
static void spec_list(struct spec_parser *p,
                      void (*add)(struct spec_parser *p, const char *value))
{
    if (spec_accept_null(p)) {
        return;
    }
    if (!spec_accept(p, YAML_SEQUENCE_START_EVENT)) {
        add(p, spec_scalar(p));
        return;
    }
    while (p->err == 0 && !spec_accept(p, YAML_SEQUENCE_END_EVENT)) {
        add(p, spec_scalar(p));
    }
}

/* ---- hosts and names ---- */

/* A word for a command line or a file name, which cannot be an option. */
static bool spec_is_word(const char *text, const char *punctuation)
{
    bool is_word = isalnum((unsigned char)text[0]) || text[0] == '_';
    for (; *text; text++) {
        is_word &= isalnum((unsigned char)*text) || strchr(punctuation, *text);
    }
    return is_word;
}

static void spec_add_host(struct spec_parser *p, struct init_hosts *to,
                          const char *host)
{
    const struct spec *s = &p->spec;
    spec_require(p, init_is_host(host) && !address_host_is_loopback(host),
                 "\"%s\" is not a valid host; use an IP address or a host name "
                 "that the other hosts can reach, without a user or a port",
                 host);
    spec_require(p,
                 !init_has_host(&s->voters, host) &&
                     !init_has_host(&s->standbys, host),
                 "%s is listed twice", host);
    if (spec_require(p, s->voters.count + s->standbys.count < MEMBERS_MAX,
                     "too many hosts (the maximum is %d)", MEMBERS_MAX)) {
        to->list[to->count++] = host;
    }
}

static void spec_add_voter(struct spec_parser *p, const char *host)
{
    spec_add_host(p, &p->spec.voters, host);
}

static void spec_add_standby(struct spec_parser *p, const char *host)
{
    spec_add_host(p, &p->spec.standbys, host);
}

static void spec_add_to(struct spec_parser *p, struct init_names *to,
                        const char *name)
{
    spec_require(p, !init_has_name(to, name), "%s is listed twice", name);
    if (spec_require(p, to->count < SPEC_NAMES_MAX,
                     "too many names (the maximum is %d)", SPEC_NAMES_MAX)) {
        to->list[to->count++] = name;
    }
}

static void spec_add_name(struct spec_parser *p, const char *name)
{
    spec_require(p, init_is_host(name + (strncmp(name, "*.", 2) ? 0 : 2)),
                 "\"%s\" is not a valid host name or IP address", name);
    spec_add_to(p, &p->spec.names, name);
}

static void spec_add_client(struct spec_parser *p, const char *name)
{
    spec_require(p,
                 spec_is_word(name, "._-@") && strlen(name) <= NAME_BYTES_MAX,
                 "a client's name has up to %d letters, digits and . _ - @",
                 NAME_BYTES_MAX);
    spec_require(p, strcmp(name, INIT_MEMBER_NAME) != 0,
                 "%s is reserved for the hosts", name);
    spec_add_to(p, &p->spec.clients, name);
}

/* ---- settings ---- */

static void spec_add_variable(struct spec_parser *p, const char *prefix,
                              const char *key, const char *value)
{
    buf_append_str(&p->variables, prefix);
    for (; *key; key++) {
        buf_append_byte(&p->variables,
                        *key == '-' ? '_'
                                    : (uint8_t)toupper((unsigned char)*key));
    }
    buf_printf(&p->variables, "='%s'\n", value);
}

static bool spec_is_among(const char *key, const char *words)
{
    const char *at = *key && !strchr(key, ' ') ? strstr(words, key) : NULL;
    while (at && (at[-1] != ' ' || at[strlen(key)] != ' ')) {
        at = strstr(at + 1, key);
    }
    return at != NULL;
}

static void spec_read_backup(struct spec_parser *p, const char *key)
{
    if (!spec_require(
            p,
            spec_is_among(key,
                          " to every keep follow prove compress metrics-port "),
            "unknown backup setting \"%s\"; use to, every, keep, follow, "
            "prove, "
            "compress or metrics-port",
            key)) {
        return;
    }
    const char *value = spec_scalar(p);
    int64_t number = -1;
    bool is_on = false;
    if (strcmp(key, "to") == 0) {
        spec_require(
            p, init_is_destination(value),
            "the destination must be s3://BUCKET/PREFIX or an absolute path");
        p->spec.backup_to = value;
        return;
    }
    if (strcmp(key, "every") == 0) {
        spec_require(p,
                     cli_parse_duration(value, &number) == 0 &&
                         number >= CLI_NS_PER_S,
                     "every must be at least a second, such as 30m or 1h");
    } else if (spec_is_among(key, " keep metrics-port ")) {
        spec_require(p,
                     text_parse_i64(value, 10, &number) == 0 && number >= 0 &&
                         (*key == 'k' || number <= UINT16_MAX),
                     "\"%s\" is not a valid number for %s", value, key);
        value = arena_printf(p->arena, "%lld", (long long)number);
    } else {
        spec_require(p, text_parse_bool(slice_str(value), &is_on) == 0,
                     "%s must be true or false", key);
        value = is_on ? "true" : "false";
    }
    spec_add_variable(p, "BACKUP_", key, value);
}

static void spec_read_setting(struct spec_parser *p, const char *key)
{
    static const char managed[] =
        " name config-file force-new-cluster standby-of initial-cluster "
        "initial-cluster-state initial-advertise-peer-urls discovery-srv "
        "discovery-token discovery-endpoints cert-file key-file peer-cert-file "
        "peer-key-file peer-trusted-ca-file peer-crl-file member-cert-auth "
        "peer-cert-allowed-hostname auth-file ";
    spec_require(p, !spec_is_among(key, managed),
                 "%s cannot be set, because it follows from the hosts", key);
    p->flag_lines[p->flag_count] = p->line;
    p->flags[p->flag_count++] = (struct config_setting){key, spec_scalar(p)};
}

static void spec_check_settings(struct spec_parser *p)
{
    struct buf why = BUF_INIT(CONFIG_WHY_MAX);
    size_t at = 0;
    if (p->err == 0 &&
        config_check_settings(p->flags, p->flag_count, &at, &why) != 0) {
        p->line = p->flag_lines[at];
        spec_require(p, false, "%s", buf_text(&why));
    }
    for (size_t i = 0; i < p->flag_count && p->err == 0; i++) {
        const struct config_setting *s = &p->flags[i];
        p->line = p->flag_lines[i];
        spec_require(
            p, !config_find_flag(s->name)->is_secret,
            "%s is a secret; set its variable in operator/settings.env",
            s->name);
        spec_add_variable(p, "ETCD_", s->name, s->value);
    }
    buf_release(&why);
}

/* ---- the file ---- */

static const char *spec_word(struct spec_parser *p, const char *key,
                             const char *punctuation)
{
    const char *value = spec_scalar(p);
    spec_require(p, spec_is_word(value, punctuation),
                 "\"%s\" is not a valid %s", value, key);
    return value;
}

static void spec_read_version(struct spec_parser *p)
{
    const char *text = spec_word(p, "version", ".-+~");
    unsigned major = 0, minor = 0, patch = 0;
    text += *text == 'v';
    spec_require(p, sscanf(text, "%4u.%4u.%4u", &major, &minor, &patch) == 3,
                 "the version must have three numbers, such as " COFRE_VERSION);
    /* Earlier nodes cannot tell whether a backup has been stored. */
    spec_require(p, major > 0 || minor >= 7,
                 "the version must be at least 0.7.0");
    p->spec.version = text;
}

static void spec_read_key(struct spec_parser *p, const char *key)
{
    struct spec *s = &p->spec;
    if (strcmp(key, "runtime") == 0) {
        const char *value = spec_scalar(p);
        spec_require(p, spec_is_among(value, " systemd compose "),
                     "the runtime must be systemd or compose");
        s->is_compose = strcmp(value, "compose") == 0;
    } else if (strcmp(key, "version") == 0) {
        spec_read_version(p);
    } else if (strcmp(key, "image") == 0) {
        s->image = spec_word(p, key, "._-/:@");
    } else if (strcmp(key, "ssh-user") == 0) {
        s->ssh_user = spec_word(p, key, "._-@");
    } else if (strcmp(key, "directory") == 0) {
        s->directory = spec_scalar(p);
    } else if (strcmp(key, "packages") == 0) {
        s->packages = spec_scalar(p);
    } else if (strcmp(key, "users") == 0) {
        s->users = spec_scalar(p);
    } else if (strcmp(key, "voters") == 0) {
        spec_list(p, spec_add_voter);
    } else if (strcmp(key, "standbys") == 0) {
        spec_list(p, spec_add_standby);
    } else if (strcmp(key, "names") == 0) {
        spec_list(p, spec_add_name);
    } else if (strcmp(key, "clients") == 0) {
        spec_list(p, spec_add_client);
    } else if (strcmp(key, "backup") == 0) {
        spec_mapping(p, key, spec_read_backup);
    } else if (strcmp(key, "settings") == 0) {
        spec_mapping(p, key, spec_read_setting);
    } else {
        spec_require(
            p, false,
            "unknown key \"%s\"; use voters, standbys, runtime, version, "
            "image, packages, ssh-user, directory, names, clients, users, "
            "backup or settings",
            key);
    }
}

static void spec_finish(struct spec_parser *p)
{
    struct spec *s = &p->spec;
    const char *slash = strrchr(s->image, '/');
    spec_require(p, s->voters.count > 0, "the file must list the voters");
    spec_require(p, *s->version, "the file must set the version");
    spec_check_settings(p);
    if (!strchr(slash ? slash : s->image, ':')) {
        s->image = arena_printf(p->arena, "%s:%s", s->image, s->version);
    }
    if (s->is_compose) {
        spec_add_variable(p, "COFRE_", "image", s->image);
    }
    s->variables = arena_strdup(p->arena, buf_text(&p->variables));
}

int spec_parse(struct arena *a, struct slice text, struct spec *ret,
               struct buf *why)
{
    struct spec_parser *p = arena_zalloc(a, sizeof *p);
    p->text = text.size ? text : slice_str("");
    p->arena = a;
    p->why = why;
    p->spec = (struct spec){
        .version = "",
        .image = "cofre",
        .ssh_user = "",
        .directory = "cofre-cluster",
        .packages = "",
        .users = "",
        .backup_to = "",
        .names.list = arena_alloc(a, SPEC_NAMES_MAX * sizeof(char *)),
        .clients.list = arena_alloc(a, SPEC_NAMES_MAX * sizeof(char *))};
    buf_init(&p->variables, SIZE_MAX);
    yaml_parser_initialize(&p->yaml);
    yaml_parser_set_input_string(&p->yaml, p->text.data, p->text.size);
    spec_advance(p);
    spec_accept(p, YAML_STREAM_START_EVENT);
    if (spec_accept(p, YAML_DOCUMENT_START_EVENT)) {
        spec_mapping(p, "", spec_read_key);
        spec_accept(p, YAML_DOCUMENT_END_EVENT);
    }
    spec_require(p, spec_accept(p, YAML_STREAM_END_EVENT),
                 "the file must have only one document");
    spec_finish(p);
    yaml_event_delete(&p->event);
    yaml_parser_delete(&p->yaml);
    buf_release(&p->variables);
    if (p->err == 0) {
        *ret = p->spec;
    }
    return p->err;
}
