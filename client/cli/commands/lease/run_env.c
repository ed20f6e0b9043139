/* Converts keys to variables: under app/, the key app/db/host is DB_HOST. */
#include <ctype.h>
#include <stdlib.h>
#include <unistd.h>

#include "run.h"

/* Linux's MAX_ARG_STRLEN: the size of "NAME=VALUE" with its zero byte. */
enum { VARIABLE_BYTES_MAX = 128 << 10 };

struct variable {
    char *text;
    size_t source;    /* index + 1; 0: inherited */
    struct slice key; /* empty: inherited */
};

static int run_env_compare_names(const struct variable *a,
                                 const struct variable *b)
{
    return slice_cmp(slice_of(a->text, strcspn(a->text, "=")),
                     slice_of(b->text, strcspn(b->text, "=")));
}

static int run_env_order(const void *first, const void *second)
{
    const struct variable *a = first, *b = second;
    int order = run_env_compare_names(a, b);
    return order                    ? order
           : a->source != b->source ? (a->source > b->source ? 1 : -1)
                                    : slice_cmp(a->key, b->key);
}

static const char *run_env_convert(struct arena *a, struct cofre_kv kv,
                                   size_t skip, struct variable *ret)
{
    struct slice key = slice_of(kv.key.data, kv.key.size),
                 name = slice_from(key, skip);
    if (kv.value.size && memchr(kv.value.data, 0, kv.value.size)) {
        return arena_printf(a,
                            "%s contains a zero byte, which is not allowed in "
                            "an environment variable",
                            cli_quoted(a, key));
    }
    if (name.size + kv.value.size + 2 > VARIABLE_BYTES_MAX) {
        return arena_printf(
            a, "%s exceeds the 128 KiB limit for an environment variable",
            cli_quoted(a, key));
    }
    ret->key = key;
    ret->text =
        arena_printf(a, "%*s=%.*s", (int)name.size, "", (int)kv.value.size,
                     kv.value.size ? (const char *)kv.value.data : "");
    for (size_t i = 0; i < name.size; i++) {
        ret->text[i] =
            isalnum(name.data[i]) ? (char)toupper(name.data[i]) : '_';
    }
    return NULL;
}

const char *run_env_make(const struct run_source *sources, size_t count,
                         struct run_env *ret)
{
    struct arena *a = &ret->arena;
    size_t inherited = 0, most = 1, n = 0;
    arena_init(a);
    while (environ[inherited]) {
        inherited++;
    }
    for (size_t s = 0; s < count; s++) {
        most += cofre_view_count(sources[s].view);
    }
    struct variable *all = arena_zalloc(a, (inherited + most) * sizeof *all);
    for (; n < inherited; n++) {
        all[n].text = environ[n];
    }
    for (size_t s = 0; s < count; s++) {
        size_t skip = strlen(sources[s].prefix), before = n;
        for (size_t i = 0; i < cofre_view_count(sources[s].view); i++) {
            struct cofre_kv kv = cofre_view_at(sources[s].view, i);
            if (kv.key.size == skip) {
                continue; /* the folder itself, as Consul stores it */
            }
            all[n].source = s + 1;
            const char *error = run_env_convert(a, kv, skip, &all[n++]);
            if (error) {
                return error;
            }
        }
        if (n == before) {
            return arena_printf(a, "no keys with the prefix %s",
                                cli_quoted(a, slice_str(sources[s].prefix)));
        }
    }
    qsort(all, n, sizeof *all, run_env_order);
    char **end = ret->list = arena_zalloc(a, (n + 1) * sizeof *ret->list);
    for (size_t i = 0; i < n; i++) {
        if (i + 1 == n || run_env_compare_names(&all[i], &all[i + 1]) != 0) {
            *end++ = all[i].text;
        } else if (all[i].source && all[i].source == all[i + 1].source) {
            return arena_printf(a, "%s and %s both map to the variable %.*s",
                                cli_quoted(a, all[i].key),
                                cli_quoted(a, all[i + 1].key),
                                (int)strcspn(all[i].text, "="), all[i].text);
        }
    }
    return NULL;
}

bool run_env_equals(const struct run_env *a, const struct run_env *b)
{
    size_t i = 0;
    while (a->list[i] && b->list[i] && strcmp(a->list[i], b->list[i]) == 0) {
        i++;
    }
    return !a->list[i] && !b->list[i];
}
