/*
 * The callers of changes made through this member: the user and the address of
 * the client. Pure: api records the callers and returns them to clients, the
 * server stores the encoded list.
 *
 * Records are kept in their encoded form, since most take one or two bytes
 * (see callers.c). They are in two generations, each readable without the
 * other. When the newer generation is full it replaces the older one, which is
 * dropped. So the oldest records are dropped first, and nothing is moved.
 */
#ifndef CALLERS_CALLERS_H
#define CALLERS_CALLERS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"

enum {
    CALLERS_GENERATION_BYTES_MAX = 2 << 20,
    CALLERS_DISTINCT_MAX = 8192, /* different callers in one generation */
    CALLERS_TEXT_MAX = 511,      /* bytes of a user's name or an address */
    CALLERS_BYTES_MAX = 2 * CALLERS_GENERATION_BYTES_MAX + (64 << 10),
};

struct callers;
struct caller {
    struct slice user; /* empty: auth was off */
    struct slice address;
};

struct callers *callers_new(void);
void callers_free(struct callers *c); /* NULL is fine */
/* The newest revision with a caller; 0: none. */
int64_t callers_revision(const struct callers *c);
/* Records the caller of the change with this revision. If `revision` is not
 * newer than all others, the store has lost those revisions, and their records
 * are dropped. Texts longer than CALLERS_TEXT_MAX are truncated. */
void callers_note(struct callers *c, int64_t revision, struct caller who);
/* Call when the store has nothing above `revision`. True: the list had newer
 * revisions and was cleared. */
bool callers_cut(struct callers *c, int64_t revision);
/* The caller of a change; borrowed until the next callers_note().
 * ERR_NOT_FOUND: the change was made through another member, or its record was
 * dropped. */
int callers_of(const struct callers *c, int64_t revision,
               struct caller *ret_who);

/* Appends the records since the last call. True: it appended the whole list,
 * which replaces everything encoded before. */
bool callers_encode(struct callers *c, struct buf *out);
/* Call when the encoded bytes could not be stored: the next callers_encode()
 * appends the whole list. */
void callers_encode_again(struct callers *c);
/* Decodes into an empty list. ERR_CORRUPT: the list has only the records before
 * the damage. */
int callers_decode(struct callers *c, struct slice bytes);

#endif
