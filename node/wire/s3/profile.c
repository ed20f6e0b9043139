#include "s3/profile.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"
#include "s3/place.h"

enum { FILE_MAX = 1 << 20 };

struct slice s3_trim(struct slice s)
{
    while (s.size && isspace(s.data[0])) {
        s = slice_from(s, 1);
    }
    while (s.size && isspace(s.data[s.size - 1])) {
        s.size--;
    }
    return s;
}

/* ---- the format ---- */

static struct slice s3_profile_unquote(struct slice s)
{
    return s.size > 1 && (s.data[0] == '"' || s.data[0] == '\'') &&
                   s.data[s.size - 1] == s.data[0]
               ? slice_of(s.data + 1, s.size - 2)
               : s;
}

/* Takes the next line from `rest`, without a comment, which begins a line or
 * follows a blank. */
static struct slice s3_profile_take_line(struct slice *rest)
{
    const uint8_t *end = memchr(rest->data, '\n', rest->size);
    struct slice line =
        slice_of(rest->data, end ? (size_t)(end - rest->data) : rest->size);
    *rest = slice_from(*rest, line.size + (end != NULL));
    for (size_t i = 0; i < line.size; i++) {
        if ((line.data[i] == '#' || line.data[i] == ';') &&
            (i == 0 || isspace(line.data[i - 1]))) {
            line.size = i;
        }
    }
    return line;
}

/* `head` is the text between the brackets: "KIND NAME", or only the name if
 * `kind` is empty. */
static bool s3_profile_is_section(struct slice head, const char *kind,
                                  const char *name)
{
    size_t size = strlen(kind);
    return slice_starts(head, slice_str(kind)) &&
           (size == 0 || (head.size > size && isspace(head.data[size]))) &&
           slice_eq_str(s3_profile_unquote(s3_trim(slice_from(head, size))),
                        name);
}

static bool s3_profile_is_word(struct slice word, const char *text, size_t size)
{
    return word.size == size &&
           (size == 0 || strncasecmp((const char *)word.data, text, size) == 0);
}

/* Sets *value if the section has the setting. False: there is no section. */
static bool s3_profile_scan(const struct buf *text, const char *kind,
                            const char *section, const char *setting,
                            struct slice *value)
{
    const char *dot = strchr(setting, '.'), *leaf = dot ? dot + 1 : setting;
    struct slice parent = {0};
    ptrdiff_t parent_indent = 0;
    bool is_inside = false, is_found = false;
    for (struct slice rest = buf_slice(text); rest.size;) {
        struct slice whole = s3_profile_take_line(&rest), line = s3_trim(whole);
        size_t at = 0;
        while (at < line.size && line.data[at] != '=' && line.data[at] != ':') {
            at++;
        }
        if (line.size > 1 && line.data[0] == '[' &&
            line.data[line.size - 1] == ']') {
            is_inside = s3_profile_is_section(
                s3_trim(slice_of(line.data + 1, line.size - 2)), kind, section);
            is_found |= is_inside;
            parent.size = 0;
        } else if (is_inside && at < line.size) {
            struct slice name = s3_trim(slice_of(line.data, at));
            struct slice given = s3_trim(slice_from(line, at + 1));
            if (line.data - whole.data <= parent_indent) {
                parent.size = 0;
            }
            if (s3_profile_is_word(parent, setting,
                                   dot ? (size_t)(dot - setting) : 0) &&
                s3_profile_is_word(name, leaf, strlen(leaf))) {
                *value = s3_profile_unquote(given);
            }
            if (given.size == 0 && parent.size == 0 &&
                !slice_starts(name, slice_str("aws_"))) {
                parent = name;
                parent_indent = line.data - whole.data;
            }
        }
    }
    return is_found;
}

/* ---- the profile ---- */

static bool s3_profile_find(const struct s3_profile *p, const char *setting,
                            struct slice *value)
{
    bool is_found =
        strcmp(p->name, "default") == 0 &&
        s3_profile_scan(&p->config.text, "", p->name, setting, value);
    is_found |=
        s3_profile_scan(&p->config.text, "profile", p->name, setting, value);
    is_found |=
        s3_profile_scan(&p->credentials.text, "", p->name, setting, value);
    return is_found;
}

static char *s3_profile_copy(struct slice value)
{
    return mem_printf("%.*s", (int)value.size,
                      value.size ? (const char *)value.data : "");
}

bool s3_profile_exists(const struct s3_profile *p)
{
    return s3_profile_find(p, "region", &(struct slice){0});
}

char *s3_profile_get(const struct s3_profile *p, const char *setting)
{
    struct slice value = {0};
    s3_profile_find(p, setting, &value);
    return s3_profile_copy(value);
}

/* The more specific settings come last. The second is that of the plugin
 * awscli-plugin-endpoint, which several providers document. */
char *s3_profile_endpoint(const struct s3_profile *p, const char *service)
{
    struct slice value = {0};
    char *nested = mem_printf("%s.endpoint_url", service);
    char *services = s3_profile_get(p, "services");
    s3_profile_find(p, "endpoint_url", &value);
    s3_profile_find(p, nested, &value);
    s3_profile_scan(&p->config.text, "services", services, nested, &value);
    free(services);
    free(nested);
    return s3_profile_copy(value);
}

static void s3_profile_read_file(struct s3_profile *p, const char *variable,
                                 const char *base_name,
                                 struct s3_profile_file *ret)
{
    const char *home = getenv("HOME");
    char *given = s3_place_variable(variable, NULL);
    ret->path = !*given ? mem_printf("%s/.aws/%s", home ? home : "", base_name)
                : home && strncmp(given, "~/", 2) == 0
                    ? mem_printf("%s%s", home, given + 1)
                    : mem_strdup(given);
    buf_init(&ret->text, FILE_MAX);
    bool must_exist = *given && ret == &p->credentials;
    /* As in Amazon's tools, a config that cannot be read counts as absent. */
    int number = file_read(ret->path, &ret->text);
    ret->text.size = number ? 0 : ret->text.size;
    bool is_needed =
        must_exist || (ret == &p->credentials && access(ret->path, F_OK) == 0);
    if (number && is_needed) {
        p->error = mem_printf("%s: %s", ret->path, strerror(number));
    }
    p->is_named |= must_exist;
    text_drop_byte_order_mark(&ret->text);
    free(given);
}

void s3_profile_read(struct s3_profile *ret)
{
    char *name = s3_place_variable("AWS_PROFILE", NULL);
    *ret = (struct s3_profile){.name = mem_strdup(*name ? name : "default"),
                               .is_named = *name};
    s3_profile_read_file(ret, "AWS_SHARED_CREDENTIALS_FILE", "credentials",
                         &ret->credentials);
    s3_profile_read_file(ret, "AWS_CONFIG_FILE", "config", &ret->config);
    free(name);
}

void s3_profile_release(struct s3_profile *p)
{
    free(p->name);
    free(p->credentials.path);
    free(p->config.path);
    buf_release(&p->credentials.text);
    buf_release(&p->config.text);
    free(p->error);
}
