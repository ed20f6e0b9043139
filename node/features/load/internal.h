/* The table of the heaviest names, and functions shared by the files of
 * load/. */
#ifndef LOAD_INTERNAL_H
#define LOAD_INTERNAL_H

#include "base/rng.h"
#include "load.h"

enum { LOAD_NONE = UINT16_MAX };

/* The fields that a search reads come first. */
struct load_slot {
    uint64_t hash;
    uint16_t next;  /* next slot of the hash chain; LOAD_NONE: end */
    uint16_t place; /* index in the heap */
    uint32_t size;  /* size of the name before truncation */
    struct load_sums sums;
    uint64_t samples;
    uint64_t missed;
    uint8_t text[LOAD_TEXT_MAX];
};

struct load_place {
    uint64_t weight; /* including `missed` of the slot */
    uint16_t slot;
};

/*
 * Space-Saving (Metwally et al., 2005). A new name replaces the lightest one
 * and inherits its weight, since it may have had that much before. So every
 * name with more than 1/capacity of the total weight is in the table.
 */
struct load_table {
    uint32_t capacity, count;
    struct load_slot *slots;
    struct load_place *heap; /* min-heap by weight */
    uint16_t *chains;        /* heads of the 2 * capacity hash chains */
};

void load_table_init(struct load_table *t, uint32_t capacity);
void load_table_release(struct load_table *t);
void load_table_clear(struct load_table *t);
void load_table_add(struct load_table *t, struct slice name, uint64_t weight,
                    const struct load_sums *sums, bool is_sample);
/* NULL: not found. */
const struct load_slot *load_table_find(const struct load_table *t,
                                        struct slice name, uint64_t hash);
/* Upper bound of the weight of a name that is not in the table. */
uint64_t load_table_least(const struct load_table *t);
uint64_t load_name_hash(struct slice name);
void load_sums_add(struct load_sums *to, const struct load_sums *sums);

/* ---- load.c ---- */
struct load_owners;
/* The state of owners.c; *result is NULL before the first lease. */
struct load_owners **load_owners_of(struct load *l);
struct load_slow_list;
/* The state of slow.c. */
struct load_slow_list **load_slow_of(struct load *l);

/* ---- prefix.c ---- */
enum { LOAD_DEPTH_MAX = 8 };
/* The longest prefix that contains all keys of the request. It ends with a
 * separator or is empty. */
struct slice load_prefix_of(struct slice key, struct slice end);
/* The lengths of `prefix` and its parent prefixes, beginning with the empty
 * one; at most LOAD_DEPTH_MAX. */
uint32_t load_prefix_sizes(struct slice prefix,
                           size_t ret_sizes[LOAD_DEPTH_MAX]);
/* Subtracts from each prefix what its heavy sub-prefixes have, and keeps those
 * that are still heavy. Returns their number. */
uint32_t load_prefix_split(struct load_row *rows, uint32_t count);

#endif
