/* The ID of the cluster's witness is a row of the store, in hexadecimal. The
 * row is absent if there is no witness. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "kvdb/kvdb.h"
#include "witness.h"

#define WITNESS_ROW "cofreWitness"

uint64_t node_witness_row_read(struct kvdb *db)
{
    struct slice row;
    char text[24];
    if (kvdb_get(db, KVDB_META, slice_str(WITNESS_ROW), &row) != 0) {
        return 0;
    }
    snprintf(text, sizeof text, "%.*s", (int)row.size, (const char *)row.data);
    return strtoull(text, NULL, 16);
}

void node_witness_row_stage(struct kvdb *db, uint64_t id)
{
    kvdb_stage_del(db, KVDB_META, slice_str(WITNESS_ROW));
    if (id) {
        char text[24];
        snprintf(text, sizeof text, "%" PRIx64, id);
        kvdb_stage_put(db, KVDB_META, slice_str(WITNESS_ROW), slice_str(text));
    }
}
