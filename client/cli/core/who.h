/*
 * Finds the clients that made changes. Each member records only its own
 * callers, so all members are queried. The caller stays unknown if its member
 * does not respond in time, or does not record callers, as etcd.
 */
#ifndef CLIENT_CLI_WHO_H
#define CLIENT_CLI_WHO_H

#include "cli/cli.h"

enum { WHO_CHANGES_MAX = 1000 }; /* in one request; members reject more */

struct who_change {
    struct slice key;
    int64_t revision;
    /* Set by who_query(); both empty: unknown. */
    struct slice user, address;
};

struct who;
/* Reads the member list, and opens a client for each endpoint. */
struct who *who_new(struct cli *x);
void who_free(struct who *w);
/* Sets user and address of the changes, which must be sorted by revision. Their
 * memory is in `arena`. */
void who_query(struct who *w, struct who_change *changes, size_t count,
               struct arena *arena);

#endif
