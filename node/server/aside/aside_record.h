/* What a member knows about the data that it gives up; private to aside.c. */
#ifndef SERVER_ASIDE_RECORD_H
#define SERVER_ASIDE_RECORD_H

#include "lineage/lineage.h"

struct node;

struct aside_record {
    int64_t time_s;
    /* The last entry beyond the store that may change keys; 0: none. */
    uint64_t key_index;
    /* The last entry that may change users, roles, limits or leases, which
     * makes no revision; 0: none. */
    uint64_t other_index;
    struct lineage lineage; /* without epochs: the store was not readable */
};

/* See node_aside_record(). Leaves the time 0. */
void aside_record_make(struct node *n, bool with_log, struct aside_record *ret);
/* The three numbers in 8 bytes each, big endian, and then the lineage. */
void aside_record_encode(const struct aside_record *r, struct buf *out);
/* An invalid record is read as that of an unreadable store. */
void aside_record_decode(struct slice bytes, struct aside_record *ret);
/* Describes the writes of `r` that the cluster lacks, given the comparison of
 * the two. The caller frees the text; NULL: there are none. */
char *aside_record_describe(const struct aside_record *r,
                            const struct lineage_comparison *c);

#endif
