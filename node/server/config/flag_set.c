/* Parses the text of a flag's value into its field. */
#include <stdlib.h>

#include "base/amount.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "internal.h"

const struct flag *flag_find(const char *name, size_t size)
{
    for (size_t i = 0; i < flag_count; i++) {
        if (strlen(flag_table[i].name) == size &&
            memcmp(flag_table[i].name, name, size) == 0) {
            return &flag_table[i];
        }
    }
    return NULL;
}

const char *config_default(const char *flag)
{
    return flag_find(flag, strlen(flag))->fallback;
}

static int set_bool(bool *to, const char *value, struct buf *why)
{
    int err = text_parse_bool(slice_str(value), to);
    if (err) {
        buf_append_str(why, "parse error");
    }
    return err;
}

static int set_uint(uint64_t *to, const char *value, uint64_t max,
                    uint64_t zero, struct buf *why)
{
    uint64_t v = 0;
    int err = text_parse_u64(value, 0, &v);
    if (err == ERR_INVALID) {
        buf_append_str(why, "parse error");
        return ERR_INVALID;
    }
    if (err || v > max) {
        if (max == UINT32_MAX) {
            buf_printf(why,
                       "strconv.ParseUint: parsing \"%s\": value out of "
                       "range",
                       value);
        } else {
            buf_append_str(why, "value out of range");
        }
        return ERR_INVALID;
    }
    *to = v == 0 ? zero : v;
    return 0;
}

static int set_int(int64_t *to, const char *value, uint64_t zero,
                   struct buf *why)
{
    int64_t v = 0;
    int err = text_parse_i64(value, 0, &v);
    if (err) {
        buf_append_str(why, err == ERR_INVALID ? "parse error"
                                               : "value out of range");
        return ERR_INVALID;
    }
    *to = v == 0 ? (int64_t)zero : v;
    return 0;
}

static int flag_set_size(int64_t *to, const char *value, uint64_t zero,
                         struct buf *why)
{
    int64_t bytes;
    if (text_parse_i64(value, 0, &bytes) != ERR_INVALID) {
        return set_int(to, value, zero, why);
    }
    int err = amount_parse_size(value, &bytes);
    if (err || bytes == AMOUNT_NO_LIMIT) {
        buf_append_str(why, err == ERR_TOO_LARGE
                                ? "value out of range"
                                : "parse error: expected a number of bytes, or "
                                  "a size such as 8GiB");
        return ERR_INVALID;
    }
    *to = bytes;
    return 0;
}

static int set_duration(int64_t *to, const char *value, uint64_t zero,
                        struct buf *why)
{
    int64_t v = 0;
    if (text_parse_duration(value, &v) != 0) {
        buf_append_str(why, "parse error");
        return ERR_INVALID;
    }
    *to = v == 0 ? (int64_t)zero : v;
    return 0;
}

static void set_string(char **to, const char *value)
{
    char *copy = mem_strdup(value);
    free(*to);
    *to = copy;
}

static int config_flag_set_urls(struct url_list *to, const char *value,
                                struct buf *why)
{
    if (value[0] == '\0') {
        return 0; /* keep the default */
    }
    struct url_list list;
    int err = config_parse_urls(value, &list, why);
    if (err == 0) {
        url_list_release(to);
        *to = list;
    }
    return err;
}

const struct flag *flag_successor(const struct flag *f)
{
    return flag_find(f->successor, strlen(f->successor));
}

/* The new name takes precedence, whichever is read first. Gates add up. */
static int flag_set_renamed(struct config *c, const struct flag *old,
                            const char *value, struct buf *why)
{
    const struct flag *f = flag_successor(old);
    if (old->implies) {
        bool is_on = false;
        int err = set_bool(&is_on, value, why);
        if (err || !is_on) {
            return err;
        }
        value = old->implies;
    }
    if (f->type == FLAG_GATES) {
        uint32_t gate = 0, named;
        int err = config_gates_parse(value, &gate, &named, why);
        c->old_gates |= gate;
        return err;
    }
    return c->origins[f - flag_table] == CONFIG_FROM_DEFAULT
               ? flag_set(c, f, value, why)
               : 0;
}

bool flag_forgive(const struct flag *f, const char *name, struct buf *why)
{
    bool is_old = flag_is_obsolete(f);
    if (!is_old && !f->is_lenient) {
        return false;
    }
    log_warn(is_old ? "ignored an obsolete setting with an invalid value"
                    : "ignored a setting with an invalid value",
             LOG_STR("name", name), LOG_STR("error", buf_text(why)));
    buf_reset(why, why->max);
    return true;
}

int flag_set(struct config *c, const struct flag *f, const char *value,
             struct buf *why)
{
    if (f->use == FLAG_RENAMED) {
        return flag_set_renamed(c, f, value, why);
    }
    void *field = (char *)c + f->offset;
    switch (f->type) {
    case FLAG_BOOL:
        return set_bool(field, value, why);
    case FLAG_UINT:
        return set_uint(field, value, UINT64_MAX, f->zero_means, why);
    case FLAG_UINT32:
        return set_uint(field, value, UINT32_MAX, f->zero_means, why);
    case FLAG_INT:
        return set_int(field, value, f->zero_means, why);
    case FLAG_SIZE:
        return flag_set_size(field, value, f->zero_means, why);
    case FLAG_DURATION:
        return set_duration(field, value, f->zero_means, why);
    case FLAG_URLS:
        return config_flag_set_urls(field, value, why);
    case FLAG_STATE:
        if (strcmp(value, "new") != 0 && strcmp(value, "existing") != 0 &&
            strcmp(value, "auto") != 0) {
            buf_append_str(why, "invalid value");
            return ERR_INVALID;
        }
        set_string(field, value);
        return 0;
    case FLAG_GATES:
        return config_gates_parse(value, field, &c->named_gates, why);
    case FLAG_STRING:
        set_string(field, value);
        return 0;
    }
    return ERR_INVALID;
}
