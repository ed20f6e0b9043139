/* Reads committed rows for the loop, verifies tables, counts pages. */
#include "base/err.h"
#include "internal.h"

MDB_txn *kvdb_reader(struct kvdb *db)
{
    return db->reader;
}

uint64_t kvdb_reader_number(const struct kvdb *db)
{
    return db->reader_number;
}

MDB_dbi kvdb_dbi(struct kvdb *db, enum kvdb_table table)
{
    return db->dbi[table];
}

static const MDB_dbi free_table = 0; /* LMDB's own table of free pages */

static int kvdb_read_check_place(MDB_val key)
{
    return kvdb_is_in_place(key.mv_data)
               ? 0
               : kvdb_note_damage(key.mv_data,
                                  "a page is in the wrong location");
}

struct rows {
    MDB_txn *txn;
    MDB_dbi dbi;
    MDB_cursor *cursor;
    int (*row)(void *ctx, struct slice key, struct slice value); /* or NULL */
    void *ctx;
};

static int kvdb_read_rows(void *ctx)
{
    struct rows *r = ctx;
    MDB_stat stat;
    MDB_val k, v, before;
    size_t count = 0;
    int rc, err = 0;
    while ((rc = mdb_cursor_get(r->cursor, &k, &v, MDB_NEXT)) == 0) {
        err = kvdb_read_check_place(k);
        if (err == 0 && count++ > 0 &&
            mdb_cmp(r->txn, r->dbi, &before, &k) > 0) {
            err = kvdb_note_damage(k.mv_data, "the rows are out of order");
        }
        if (err == 0 && r->row) {
            err = r->row(r->ctx, kvdb_slice(k), kvdb_slice(v));
        }
        if (err) {
            return err;
        }
        before = k;
    }
    if (rc != MDB_NOTFOUND) {
        return kvdb_err(rc);
    }
    return mdb_stat(r->txn, r->dbi, &stat) != 0 || count == stat.ms_entries
               ? 0
               : kvdb_note_damage(NULL, "a table has %zu rows instead of %zu",
                                  count, stat.ms_entries);
}

static int check_rows(MDB_txn *txn, MDB_dbi dbi,
                      int (*row)(void *ctx, struct slice key,
                                 struct slice value),
                      void *ctx)
{
    struct rows r = {.txn = txn, .dbi = dbi, .row = row, .ctx = ctx};
    int rc = mdb_cursor_open(txn, dbi, &r.cursor);
    if (rc != 0) {
        return kvdb_err(rc);
    }
    int err = kvdb_try(kvdb_read_rows, &r);
    mdb_cursor_close(r.cursor);
    return err;
}

/* These tables have no checksums, so at least the page's position is verified.
 * If the row is missing, the whole table is, because a damaged page may hide
 * it. */
int kvdb_get(struct kvdb *db, enum kvdb_table table, struct slice key,
             struct slice *ret_value)
{
    MDB_val k = {key.size, (void *)(uintptr_t)key.data};
    MDB_val v;
    int rc = mdb_get(db->reader, db->dbi[table], &k, &v);
    if (rc == MDB_NOTFOUND) {
        int err = check_rows(db->reader, db->dbi[table], NULL, NULL);
        return err ? err : ERR_NOT_FOUND;
    }
    if (rc != 0) {
        return kvdb_err(rc);
    }
    *ret_value = kvdb_slice(v);
    return kvdb_read_check_place(v);
}

int kvdb_each(struct kvdb *db, enum kvdb_table table,
              int (*row)(void *ctx, struct slice key, struct slice value),
              void *ctx)
{
    return check_rows(db->reader, db->dbi[table], row, ctx);
}

int kvdb_check_tables(MDB_txn *txn)
{
    const MDB_dbi list_of_tables = 1;
    return check_rows(txn, list_of_tables, NULL, NULL);
}

int kvdb_read_txn_check(const struct kvdb_read_txn *l)
{
    int err = kvdb_check_tables(l->txn);
    for (int i = 0; err == 0 && i < KVDB_TABLE_COUNT; i++) {
        if (i != KVDB_REV && i != KVDB_INDEX) {
            err = check_rows(l->txn, l->dbi[i], NULL, NULL);
        }
    }
    return err ? err : check_rows(l->txn, free_table, NULL, NULL);
}

static int add_free_pages(void *ctx, struct slice key, struct slice value)
{
    uint64_t *total = ctx;
    size_t count = 0;
    memcpy(&count, value.data,
           value.size < sizeof count ? value.size : sizeof count);
    *total += count;
    return 0;
}

void kvdb_measure(MDB_txn *txn, uint64_t *ret_file_bytes,
                  uint64_t *ret_used_bytes)
{
    MDB_envinfo info;
    MDB_stat stat;
    mdb_env_info(mdb_txn_env(txn), &info);
    mdb_env_stat(mdb_txn_env(txn), &stat);
    uint64_t pages = (uint64_t)info.me_last_pgno + 1;
    uint64_t free_pages = 0;
    /* Each row of LMDB's table of free pages is a list of page numbers that
     * begins with their count. If the table is damaged, the damage is recorded,
     * and the number is too low. */
    check_rows(txn, free_table, add_free_pages, &free_pages);
    if (free_pages > pages) {
        free_pages = pages;
    }
    *ret_file_bytes = pages * stat.ms_psize;
    *ret_used_bytes = (pages - free_pages) * stat.ms_psize;
}
