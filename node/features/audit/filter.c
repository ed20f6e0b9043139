/* Filters events by method and by key prefix. */
#include <stdlib.h>
#include <strings.h>

#include "internal.h"

/* The next item of a comma-separated list, without surrounding blanks; false:
 * end of the list. */
static bool next_item(const char **list, struct slice *ret)
{
    while (**list == ',' || **list == ' ') {
        (*list)++;
    }
    size_t size = strcspn(*list, ",");
    *ret = slice_of(*list, size);
    *list += size;
    while (ret->size && ret->data[ret->size - 1] == ' ') {
        ret->size--;
    }
    return size > 0;
}

static bool is_word(struct slice item, const char *word, size_t size)
{
    return item.size == size &&
           strncasecmp((const char *)item.data, word, size) == 0;
}

/* "KV", "Put" and "KV/Put" are all names of KV/Put. */
bool audit_is_wanted_method(const char *list, const char *method)
{
    size_t service = strcspn(method, "/"), size = strlen(method);
    struct slice item;
    bool is_empty = true;
    while (next_item(&list, &item)) {
        is_empty = false;
        if (is_word(item, method, size) || is_word(item, method, service) ||
            is_word(item, method + service + 1, size - service - 1)) {
            return true;
        }
    }
    return is_empty;
}

/* ---- keys ---- */

struct prefix_search {
    const char *list;
    bool is_found;
};

/* Whether the range contains a key with the prefix: it begins with the prefix,
 * or it begins before the prefix and ends after it. */
static bool audit_range_has_prefix(const struct audit_op *op,
                                   struct slice prefix)
{
    bool is_open = op->end.size == 1 && op->end.data[0] == 0;
    return slice_starts(op->key, prefix) ||
           (op->end.size && slice_cmp(op->key, prefix) < 0 &&
            (is_open || slice_cmp(op->end, prefix) > 0));
}

static void audit_filter_see(void *ctx, const struct audit_op *op)
{
    struct prefix_search *s = ctx;
    const char *list = s->list;
    struct slice prefix;
    while (!s->is_found && next_item(&list, &prefix)) {
        s->is_found = audit_range_has_prefix(op, prefix);
    }
}

static bool is_about_keys(const char *method)
{
    static const char *const others[] = {"Auth/", "Cluster/", "Maintenance/"};
    for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
        if (strncmp(method, others[i], strlen(others[i])) == 0) {
            return false;
        }
    }
    return true;
}

bool audit_is_wanted_event(const char *list, const struct audit_event *e)
{
    struct prefix_search s = {.list = list};
    if (list[0] == '\0' || !is_about_keys(e->method)) {
        return true;
    }
    audit_each_op(e, audit_filter_see, &s);
    return s.is_found;
}
