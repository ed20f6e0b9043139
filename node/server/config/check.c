/* Checks settings for a program that prepares them for nodes on other hosts. */
#include "base/err.h"
#include "internal.h"

/* A client has no features of its own to register their flags. */
static void config_add_feature_flags(void)
{
    if (config_features[0].name == NULL) {
        for (const struct flag *const *f = config_feature_flags; *f; f++) {
            config_add_feature(&(struct config_feature){(*f)->name, true, *f});
        }
    }
}

const struct flag *config_find_flag(const char *name)
{
    config_add_feature_flags();
    return flag_find(name, strlen(name));
}

static int config_check_setting(struct config *c,
                                const struct config_setting *s, struct buf *why)
{
    struct buf reason = BUF_INIT(CONFIG_WHY_MAX);
    const struct flag *f = config_find_flag(s->name);
    int err = f ? flag_set(c, f, s->value, &reason) : ERR_INVALID;
    if (f == NULL) {
        buf_printf(why,
                   "the node has no flag \"%s\"; \"cofre --help\" lists them",
                   s->name);
    } else if (err) {
        buf_printf(why, "invalid value for %s: %s", s->name, buf_text(&reason));
    }
    buf_release(&reason);
    return err;
}

int config_check_settings(const struct config_setting *list, size_t count,
                          size_t *ret_index, struct buf *why)
{
    struct config c = {0};
    size_t compaction = 0;
    int err = 0;
    config_add_feature_flags();
    config_set_defaults(&c);
    for (size_t i = 0; i < count && !err; i++) {
        err = config_check_setting(&c, &list[i], why);
        compaction = strncmp(list[i].name, "auto-compaction-",
                             strlen("auto-compaction-"))
                         ? compaction
                         : i;
        *ret_index = i;
    }
    if (!err && (err = config_compaction(&c, why)) != 0) {
        *ret_index = compaction;
    }
    config_release(&c);
    return err;
}
