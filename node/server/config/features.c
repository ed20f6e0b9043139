/* Adds the flags of features to the table, and rejects those of features that
 * this build lacks. */
#include <assert.h>

#include "base/err.h"
#include "internal.h"

enum { FEATURES_MAX = 32 };

struct config_feature config_features[FEATURES_MAX + 1];

void config_add_feature(const struct config_feature *feature)
{
    struct config_feature *end = config_features;
    while (end->name) {
        end++;
    }
    assert(end < config_features + FEATURES_MAX);
    *end = *feature;
    for (const struct flag *f = feature->flags; f && f->name; f++) {
        assert(flag_count < CONFIG_FLAGS_MAX);
        assert(f->type == FLAG_STRING || f->type == FLAG_BOOL);
        assert(flag_find(f->name, strlen(f->name)) == NULL);
        struct flag *row = &flag_table[flag_count];
        *row = *f;
        row->offset = offsetof(struct config, values) +
                      flag_count * sizeof(union config_value);
        row->feature = feature->name;
        if (!feature->is_built) {
            row->use = FLAG_OMITTED;
            row->fallback = f->off ? f->off : f->fallback;
        }
        flag_count++;
    }
}

static const union config_value *
config_value_of(const struct config *c, const char *flag, enum flag_type type)
{
    const struct flag *f = flag_find(flag, strlen(flag));
    assert(f && f->feature && f->type == type);
    return &c->values[f - flag_table];
}

const char *config_text(const struct config *c, const char *flag)
{
    return config_value_of(c, flag, FLAG_STRING)->text;
}

bool config_is_on(const struct config *c, const char *flag)
{
    return config_value_of(c, flag, FLAG_BOOL)->is_on;
}

const char *config_shared_flag(size_t i)
{
    for (size_t k = 0; k < flag_count; k++) {
        if (flag_table[k].is_shared && i-- == 0) {
            return flag_table[k].name;
        }
    }
    return NULL;
}

int config_check_word(const struct config *c, const char *flag,
                      const char *words, struct buf *why)
{
    const char *value = config_text(c, flag);
    size_t size = strchr(value, ',') ? 0 : strlen(value);
    for (const char *w = words; size && (w = strstr(w, value)) != NULL; w++) {
        if ((w == words || w[-1] == ' ') && (w[size] == ',' || !w[size])) {
            return 0;
        }
    }
    buf_printf(why, "--%s=%s is invalid; valid values are: %s", flag, value,
               words);
    return ERR_INVALID;
}

static bool config_has_default(const struct config *c, const struct flag *f)
{
    const char *text = f->type == FLAG_STRING     ? config_text(c, f->name)
                       : config_is_on(c, f->name) ? "true"
                                                  : "false";
    return strcmp(text, f->fallback) == 0;
}

int config_check_features(struct config *c, struct buf *why)
{
    for (const struct flag *f = flag_table; f < flag_table + flag_count; f++) {
        if (f->use == FLAG_OMITTED && !config_has_default(c, f)) {
            buf_printf(why,
                       "--%s requires the \"%s\" feature, which is not "
                       "included in this build of cofre; remove the setting or "
                       "use the default build",
                       f->name, f->feature);
            return ERR_UNSUPPORTED;
        }
    }
    int err = 0;
    for (const struct config_feature *f = config_features; f->name && !err;
         f++) {
        err = f->check ? f->check(c, why) : 0;
    }
    return err;
}
