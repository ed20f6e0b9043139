/*
 * Key-value pairs as YAML that people can review and edit: a mapping of keys to
 * values, sorted by key. Bytes that are not UTF-8 have the tag !!binary. JSON
 * is YAML, so a JSON object is read as well.
 */
#ifndef CLIENT_CLI_PAIRS_H
#define CLIENT_CLI_PAIRS_H

#include <stdio.h>

#include "base/arena.h"
#include "base/buf.h"

/* Whether YAML keeps this character only as an escape sequence. */
bool pairs_is_unprintable(int32_t c);

struct pairs_writer;
/* Appends to `out`, which the caller may empty between two calls. */
struct pairs_writer *pairs_writer_new(struct buf *out);
void pairs_write(struct pairs_writer *w, struct slice key, struct slice value);
/* Ends the mapping and frees the writer. */
void pairs_writer_end(struct pairs_writer *w);

struct pair {
    struct slice key;
    struct slice value;
};

/* Reads all pairs, sorted by key; keys and values are in the arena, and the
 * caller frees *ret_list. ERR_INVALID: `why` has the line and the reason. */
int pairs_read(struct slice text, struct arena *arena, struct pair **ret_list,
               size_t *ret_count, struct buf *why);

#endif
