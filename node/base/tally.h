/*
 * Keeps a total for each client, which is the sum of that client's parts. A
 * client whose total is 0 uses no memory.
 */
#ifndef BASE_TALLY_H
#define BASE_TALLY_H

#include "table.h"

/* A tally begins as all zeros. */
struct tally {
    struct table by_client;
    uint64_t sum; /* This is the sum over all clients. */
};

/* A part begins as all zeros, and must end with an amount of 0. */
struct tally_part {
    struct tally_total *total;
    uint64_t amount;
};

void tally_release(struct tally *t);
/* `client` must be a hash, which alone identifies the client. */
uint64_t tally_get(const struct tally *t, uint64_t client);
/* Sets the part's amount, and returns its client's total. A part keeps its
 * client until its amount is 0 again, so `client` is ignored until then. */
uint64_t tally_set(struct tally *t, struct tally_part *p, uint64_t client,
                   uint64_t amount);

#endif
