/*
 * The sizes of the store. A row of KVDB_STATE has what LMDB cannot tell
 * (numbers are big endian, the CRC-32C covers all before it):
 *
 *   "size"  plain bytes 8 | excess 8 | size of the file with that excess 8 |
 *           crc 4
 */
#include <errno.h>
#include <sys/param.h>

#include "base/crc32c.h"
#include "base/endian.h"
#include "base/err.h"
#include "base/file.h"
#include "internal.h"

#define SIZE_KEY "size"

enum {
    SIZE_CRC_AT = 24,
    SIZE_ROW_SIZE = SIZE_CRC_AT + 4,
    /* Size of a store without rows. A commit copies at least one page of each
     * changed table and of the list of tables, and LMDB reuses the old pages
     * two commits later at the earliest. */
    EMPTY_PAGES = 3 * (KVDB_TABLE_COUNT + 1),
    FILE_PER_SIZE_MAX = 3, /* so that the quota also bounds the index */
};

struct kvdb_size_row {
    uint64_t plain_bytes;
    uint64_t excess_bytes, installed_bytes; /* see kvdb_exempt_excess() */
};

/* All zeros if the row is missing or damaged. */
static struct kvdb_size_row kvdb_size_read(const struct kvdb *db, MDB_txn *txn)
{
    MDB_val k = kvdb_val(slice_str(SIZE_KEY)), v;
    if (mdb_get(txn, db->dbi[KVDB_STATE], &k, &v) != 0) {
        return (struct kvdb_size_row){0};
    }
    const uint8_t *p = v.mv_data;
    if (v.mv_size != SIZE_ROW_SIZE ||
        get_be32(p + SIZE_CRC_AT) != crc32c(0, p, SIZE_CRC_AT)) {
        kvdb_note_damage(p, "the store's size does not match its checksum");
        return (struct kvdb_size_row){0};
    }
    return (struct kvdb_size_row){get_be64(p), get_be64(p + 8),
                                  get_be64(p + 16)};
}

static int kvdb_size_write(const struct kvdb *db, MDB_txn *txn,
                           struct kvdb_size_row row)
{
    uint8_t p[SIZE_ROW_SIZE];
    put_be64(p, row.plain_bytes);
    put_be64(p + 8, row.excess_bytes);
    put_be64(p + 16, row.installed_bytes);
    put_be32(p + SIZE_CRC_AT, crc32c(0, p, SIZE_CRC_AT));
    MDB_val k = kvdb_val(slice_str(SIZE_KEY)), v = {sizeof p, p};
    return kvdb_err(kvdb_row_put(txn, db->dbi[KVDB_STATE], &k, &v));
}

int kvdb_add_plain_bytes(const struct kvdb *db, MDB_txn *txn, int64_t change)
{
    struct kvdb_size_row row = kvdb_size_read(db, txn);
    row.plain_bytes = (uint64_t)MAX((int64_t)row.plain_bytes + change, 0);
    return kvdb_size_write(db, txn, row);
}

int kvdb_exempt_excess(const struct kvdb *db, MDB_txn *txn,
                       const struct kvdb_stats *now, uint64_t source_bytes)
{
    struct kvdb_size_row row = kvdb_size_read(db, txn);
    row.excess_bytes = now->filled_bytes - MIN(source_bytes, now->filled_bytes);
    row.installed_bytes = now->used_bytes;
    return kvdb_size_write(db, txn, row);
}

/* The exemption shrinks with the store, as the data that caused it is deleted.
 */
static uint64_t kvdb_size_exempt(struct kvdb_size_row row, uint64_t used_bytes)
{
    double share = used_bytes < row.installed_bytes
                       ? (double)used_bytes / (double)row.installed_bytes
                       : 1;
    return (uint64_t)((double)row.excess_bytes * share);
}

/* The size of the tables whose content etcd keeps in memory. LMDB has no figure
 * for the pages of duplicates, so the other tables are subtracted. 0 for the
 * old format, so that a store that fits its quota also does after a downgrade.
 */
static uint64_t kvdb_size_of_index(const struct kvdb *db, uint64_t used_bytes)
{
    for (int i = 0; i < KVDB_TABLE_COUNT; i++) {
        MDB_stat t;
        if (!kvdb_is_packed(db) || mdb_stat(db->reader, db->dbi[i], &t) != 0) {
            return 0;
        }
        if (i != KVDB_INDEX && i != KVDB_LONG_KEY && i != KVDB_LEASE_KEY) {
            used_bytes -=
                MIN(used_bytes, (uint64_t)t.ms_psize *
                                    (t.ms_branch_pages + t.ms_leaf_pages +
                                     t.ms_overflow_pages));
        }
    }
    return used_bytes;
}

/* Updates leave gaps in blocks and free pages between them, for some sizes of
 * values more than in etcd. So in the packed format a third of the file is
 * allowed for these. The records themselves count through their plain size. */
static uint64_t kvdb_size_counted(const struct kvdb *db, uint64_t bytes,
                                  uint64_t index, uint64_t exempt)
{
    uint64_t gaps = kvdb_is_packed(db) ? (bytes - index) / 3 : 0;
    bytes = MAX(bytes - index - gaps, bytes / FILE_PER_SIZE_MAX);
    return bytes - MIN(exempt, bytes);
}

static void kvdb_size_compute(struct kvdb *db)
{
    struct kvdb_stats *s = &db->stats;
    MDB_stat stat;
    mdb_env_stat(mdb_txn_env(db->reader), &stat);
    kvdb_measure(db->reader, &s->file_bytes, &s->used_bytes);
    struct kvdb_size_row row = kvdb_size_read(db, db->reader);
    uint64_t exempt = kvdb_size_exempt(row, s->used_bytes);
    uint64_t file = db->rewrite_count ? s->used_bytes : s->file_bytes;
    uint64_t empty = (uint64_t)EMPTY_PAGES * stat.ms_psize;
    uint64_t index =
        kvdb_size_of_index(db, s->used_bytes - MIN(empty, s->used_bytes));
    /* Rewriting the index frees up to as many pages as it has. */
    uint64_t freed = MIN(file - s->used_bytes, index);
    uint64_t counted = MAX(kvdb_size_counted(db, file, index + freed, exempt),
                           row.plain_bytes);
    s->size_in_use_bytes = MAX(
        kvdb_size_counted(db, s->used_bytes, index, exempt), row.plain_bytes);
    s->filled_bytes = MAX(counted - MIN(empty, counted), row.plain_bytes);
    s->filled_free_bytes = counted - MIN(s->size_in_use_bytes, counted);
    /* Clients take the difference of the two sizes for what a defragmentation
     * would free. So the size stays as high as free pages account for, but they
     * never raise it above the file's size: the uncompressed size is the same
     * on all members, whereas one that has received a snapshot has no free
     * pages. */
    uint64_t with_free = MIN(s->size_in_use_bytes + file - s->used_bytes, file);
    s->size_bytes = MAX(counted, MIN(s->size_bytes, with_free));
}

/* The sizes are computed once for each renewal of the transaction, because
 * counting the free pages reads a table. */
void kvdb_get_stats(struct kvdb *db, struct kvdb_stats *ret_stats)
{
    if (db->stats_reader != db->reader_number + 1) {
        kvdb_size_compute(db);
        db->stats_reader = db->reader_number + 1;
    }
    *ret_stats = db->stats;
    ret_stats->commit_count = atomic_load(&db->commit_count);
    ret_stats->commit_ns_total = atomic_load(&db->commit_ns_total);
    ret_stats->map_bytes = db->map_bytes;
    ret_stats->staged_bytes = db->staged_bytes;
}

void kvdb_rewrite_begin(struct kvdb *db)
{
    db->rewrite_count++;
    db->stats_reader = 0;
}

void kvdb_rewrite_end(struct kvdb *db)
{
    db->rewrite_count--;
    db->stats_reader = 0;
}

int kvdb_check_room(const struct kvdb *db, uint64_t bytes)
{
    if (file_has_room(db->path, bytes)) {
        return 0;
    }
    return errno ? ERR_IO : ERR_NO_SPACE;
}
