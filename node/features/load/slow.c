/* A ring buffer of the last slow requests. */
#include <stdlib.h>

#include "base/mem.h"
#include "internal.h"

struct slow {
    struct api_slow what;
    uint8_t client[LOAD_TEXT_MAX], key[LOAD_TEXT_MAX];
};

struct load_slow_list {
    uint64_t count; /* total number recorded */
    struct slow items[LOAD_SLOW];
};

static struct slice load_slow_keep(uint8_t to[LOAD_TEXT_MAX], struct slice s)
{
    s.size = s.size < LOAD_TEXT_MAX ? s.size : LOAD_TEXT_MAX;
    if (s.size) {
        memcpy(to, s.data, s.size);
    }
    return slice_of(to, s.size);
}

void load_note_slow(struct load *l, const struct api_slow *slow)
{
    struct load_slow_list **list = load_slow_of(l);
    *list = *list ? *list : mem_zalloc(sizeof **list);
    struct slow *to = &(*list)->items[(*list)->count++ % LOAD_SLOW];
    to->what = *slow;
    to->what.client = load_slow_keep(to->client, slow->client);
    to->what.key = load_slow_keep(to->key, slow->key);
}

uint32_t load_slow_ones(struct load *l, uint64_t now_ms,
                        struct api_slow ret_slow[LOAD_SLOW])
{
    const struct load_slow_list *list = *load_slow_of(l);
    uint32_t count = 0;
    for (uint32_t i = 0; list && i < LOAD_SLOW && i < list->count; i++) {
        const struct api_slow *s = &list->items[i].what;
        if (now_ms - s->ended_ms < LOAD_SLOW_KEPT_MS) {
            ret_slow[count++] = *s;
        }
    }
    return count;
}
