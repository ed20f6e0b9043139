/* The outcomes of flips.c, and its test of a whole data directory. */
#ifndef CRASH_FLIPS_MEMBER_H
#define CRASH_FLIPS_MEMBER_H

#include <stdint.h>

/* The exit status of a child that no signal has stopped. */
enum outcome {
    RIGHT,
    FOUND,
    FOUND_LATER,
    CUT_OFF,
    LISTED,
    UNNAMED,
    BEYOND_REPAIR,
    WRONG,
    OUTCOMES
};

enum { WAIT_S = 20 }; /* A child that takes longer is in an endless loop. */

struct kvdb;
struct mvcc;
/* The callback for a failed write; exits with FOUND. */
void storage_failed(void *ctx, int err, const char *text);
/* Opens the store in this directory. */
int open_store(const char *directory, struct kvdb **ret_db,
               struct mvcc **ret_m);
/* Removes the free pages, whose damage would make no difference. */
void pack_store(const char *directory);

/* Creates the store of a member that has crashed. */
void make_member(const char *directory);
/* Runs, repairs and verifies the damaged copy of that store in ./member. */
enum outcome try_member(uint64_t seed);

#endif
