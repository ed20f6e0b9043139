/*
 * The time of each revision, by this member's clock. Pure: the server provides
 * the time and stores the encoded list, api returns it to clients, and the
 * command line reads it with the same functions.
 *
 * A span says that all revisions after those of the previous span, up to its
 * own, were made between two seconds. These are one second apart at most while
 * the member is connected to the cluster, and further apart for revisions made
 * while it was away or its clock was wrong. When the list is full, pairs of
 * spans in its older half are merged, so the oldest times are the least exact.
 */
#ifndef TIMES_TIMES_H
#define TIMES_TIMES_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"

enum {
    TIMES_SPANS_MAX = 32768,
    TIMES_BYTES_MAX = TIMES_SPANS_MAX * 32, /* size of the encoded list */
};

struct times_span {
    int64_t revision; /* the last revision of the span */
    int64_t from_s, to_s;
};

struct times {
    struct times_span *spans;
    uint32_t count, capacity;
    uint32_t sealed; /* the first spans, which are encoded and do not change */
    uint32_t crc;    /* checksum of the encoded spans */
    bool is_patched; /* the encoded list is invalid: encode all spans again */
};

void times_init(struct times *t);
void times_release(struct times *t);
/* The newest revision; 0: none. */
int64_t times_revision(const struct times *t);
/* All new revisions up to this one were made between `from_s` and `to_s`.
 * `revision` must be above times_revision(). */
void times_add(struct times *t, int64_t revision, int64_t from_s, int64_t to_s);
/* Like times_add(), but never merges the span with the last one, and ignores it
 * unless it has new revisions. */
void times_append(struct times *t, struct times_span span);
/* Call when the clock was set back to `now_s`. Since it was wrong before or is
 * wrong now, later spans are extended to begin at the last time before
 * `now_s`. */
void times_doubt(struct times *t, int64_t now_s);
/* Drops the spans before `revision`, if they are at least half of the list. */
void times_forget(struct times *t, int64_t revision);
/* Drops revisions above `revision`, which the store no longer has. */
void times_cut(struct times *t, int64_t revision);

/* The time of a revision. ERR_NOT_FOUND: it is newer than the list. `from_s` 0:
 * only the latest possible time is known. */
int times_of(const struct times *t, int64_t revision,
             struct times_span *ret_span);
struct times_state {
    int64_t revision;        /* the last one that was certainly made before */
    int64_t revision_latest; /* the last one that may have been made before */
};
/* The revision of the store when second `at_s` began. ERR_NOT_FOUND: `at_s` is
 * before the first known time. */
int times_at(const struct times *t, int64_t at_s, struct times_state *ret);
/* Whether the cluster had only its first revision when `at_s` began. Also false
 * if that is unknown, as on a member that joined later. */
bool times_was_empty(const struct times *t, int64_t at_s);
/* The first second for which times_at() succeeds; 0: none. */
int64_t times_first_s(const struct times *t);

/* Appends the spans that are not encoded yet and end before `now_s`. True: it
 * appended the whole list, which replaces everything encoded before. */
bool times_encode(struct times *t, int64_t now_s, struct buf *out);
/* Decodes into an empty list. ERR_CORRUPT: the list has only the spans before
 * the damage. */
int times_decode(struct times *t, struct slice bytes);

#endif
