/*
 * Aggregates load by key prefix. Keys are divided at '/' and ':'. The table has
 * every prefix of the recorded keys, so a prefix may be heavy although none of
 * its sub-prefixes is. The summary begins with the longest prefixes: each heavy
 * one keeps its load, and its parents get the rest.
 */
#include <stdlib.h>

#include "internal.h"

static bool is_separator(uint8_t c)
{
    return c == '/' || c == ':';
}

/* Truncates after the last separator. */
static struct slice load_prefix_cut(struct slice s)
{
    while (s.size && !is_separator(s.data[s.size - 1])) {
        s.size--;
    }
    return s;
}

/* Whether `end` is the range_end of a prefix of `key`. The range_end of "/a/"
 * is "/a0", with the last byte increased by one. A client that reads a prefix
 * in pages begins each page after the last key of the page before. */
static bool load_prefix_ends_at(struct slice key, struct slice end)
{
    size_t last = end.size - 1;
    return key.size >= end.size && memcmp(key.data, end.data, last) == 0 &&
           key.data[last] + 1 == end.data[last];
}

struct slice load_prefix_of(struct slice key, struct slice end)
{
    if (end.size == 0 || key.size == 0) {
        return load_prefix_cut(key);
    }
    if (load_prefix_ends_at(key, end)) {
        return load_prefix_cut(slice_of(key.data, end.size));
    }
    size_t same = 0;
    while (same < key.size && same < end.size &&
           key.data[same] == end.data[same]) {
        same++;
    }
    return load_prefix_cut(slice_of(key.data, same));
}

uint32_t load_prefix_sizes(struct slice prefix,
                           size_t ret_sizes[LOAD_DEPTH_MAX])
{
    uint32_t count = 0;
    ret_sizes[count++] = 0;
    size_t most = prefix.size < LOAD_TEXT_MAX ? prefix.size : LOAD_TEXT_MAX;
    /* A leading separator begins no prefix. */
    for (size_t i = 1; i < most && count < LOAD_DEPTH_MAX; i++) {
        if (is_separator(prefix.data[i])) {
            ret_sizes[count++] = i + 1;
        }
    }
    return count;
}

static uint64_t load_prefix_rest(uint64_t a, uint64_t b)
{
    return a > b ? a - b : 0;
}

static void load_prefix_subtract(struct load_row *above,
                                 const struct load_row *r)
{
    struct load_sums *to = &above->sums;
    to->requests = load_prefix_rest(to->requests, r->sums.requests);
    to->events = load_prefix_rest(to->events, r->sums.events);
    to->bytes_in = load_prefix_rest(to->bytes_in, r->sums.bytes_in);
    to->bytes_out = load_prefix_rest(to->bytes_out, r->sums.bytes_out);
    to->busy_ns = load_prefix_rest(to->busy_ns, r->sums.busy_ns);
    above->samples = load_prefix_rest(above->samples, r->samples);
    above->weight = load_prefix_rest(above->weight, r->weight);
}

static int load_prefix_by_size(const void *a, const void *b)
{
    const struct load_row *x = a, *y = b;
    return x->name.size < y->name.size   ? 1
           : x->name.size > y->name.size ? -1
                                         : 0;
}

uint32_t load_prefix_split(struct load_row *rows, uint32_t count)
{
    uint32_t kept = 0;
    uint64_t all = 0;
    qsort(rows, count, sizeof *rows, load_prefix_by_size);
    for (uint32_t i = 0; i < count; i++) {
        all = rows[i].weight > all ? rows[i].weight : all;
    }
    for (uint32_t i = 0; i < count; i++) {
        struct load_row r = rows[i];
        /* The rest belongs to the empty prefix, which is the whole store. */
        if (r.weight == 0 ||
            (r.name.size && r.weight < all / LOAD_PREFIX_PART)) {
            continue;
        }
        for (uint32_t k = i + 1; k < count; k++) {
            if (rows[k].name.size < r.name.size &&
                slice_starts(r.name, rows[k].name)) {
                load_prefix_subtract(&rows[k], &r);
            }
        }
        rows[kept++] = r;
    }
    return kept;
}
