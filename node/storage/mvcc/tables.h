/* The tables of one open store, for the jobs and views that work on them. */
#ifndef MVCC_TABLES_H
#define MVCC_TABLES_H

#include "kvdb/kvdb.h"

struct mvcc_tables {
    const struct kvdb *db; /* only for writers; a view may outlive it */
    uint64_t serial;       /* differs for each store that this process opens */
    MDB_dbi rev;
    MDB_dbi index;
    MDB_dbi long_key;
    MDB_dbi lease_key;
    MDB_dbi state;
    MDB_dbi meta;
};

/* Estimates the pages that a transaction changes, from the addresses of rows.
 * LMDB does not tell the page, but the rows of one are less than a page's size
 * apart. All zeros at first. */
struct mvcc_pages {
    uint64_t bytes;
    uintptr_t lowest, highest; /* row addresses in the last page */
};

enum { MVCC_PAGE_SIZE = 4096 }; /* the unit of such estimates */

/* Counts the page of the cursor's row, unless the last row was in the same one.
 */
static inline void mvcc_pages_note(struct mvcc_pages *p, MDB_cursor *cursor)
{
    MDB_val k = {0}, v;
    mdb_cursor_get(cursor, &k, &v, MDB_GET_CURRENT);
    uintptr_t at = (uintptr_t)k.mv_data;
    p->lowest = at < p->lowest ? at : p->lowest;
    p->highest = at > p->highest ? at : p->highest;
    if (at == 0 || p->highest - p->lowest >= MVCC_PAGE_SIZE) {
        p->bytes += MVCC_PAGE_SIZE;
        p->lowest = p->highest = at;
    }
}

#endif
