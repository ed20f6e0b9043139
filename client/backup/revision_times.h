/* Queries a server for the times of its revisions. */
#ifndef CLIENT_BACKUP_REVISION_TIMES_H
#define CLIENT_BACKUP_REVISION_TIMES_H

#include "cofre.h"
#include "lineage/lineage.h"
#include "times/times.h"

struct revision_times {
    struct times times; /* empty: the server does not record times */
    int64_t now_s;      /* the server's clock; without times, the local one */
    int64_t revision;   /* the newest */
    int64_t compact_revision; /* the oldest readable one; 0: unknown */
    struct lineage lineage;   /* empty as far as the server reports none */
};

/* Queries the times of the revisions after `after`. Returns a COFRE_* code; the
 * caller releases ret->times only after COFRE_OK. */
int revision_times_query(struct cofre *c, int64_t after,
                         struct revision_times *ret);

#endif
