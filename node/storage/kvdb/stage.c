/*
 * A stage is a list of changes of rows that wait for a commit, encoded as
 *
 *   kind 1 | table 1 | key size 4 | value size 4 | key | value
 */
#include <assert.h>
#include <errno.h>
#include <stdlib.h>

#include "base/endian.h"
#include "base/mem.h"
#include "internal.h"

enum {
    ROW_HEADER_SIZE = 10,
    STAGE_SIZE_MIN = 256,
    /* A row from this size on replaces its last change in the stage. */
    LARGE_ROW_BYTES = 4096,
};

void kvdb_stage_add(struct kvdb_stage *s, enum kvdb_change change,
                    enum kvdb_table table, struct slice key, struct slice value)
{
    size_t more = ROW_HEADER_SIZE + key.size + value.size;
    assert(value.size <= UINT32_MAX);
    if (s->capacity - s->size < more) {
        size_t capacity = s->capacity ? s->capacity : STAGE_SIZE_MIN;
        while (capacity - s->size < more) {
            capacity *= 2;
        }
        s->data = mem_realloc(s->data, capacity);
        s->capacity = capacity;
    }
    uint8_t *p = s->data + s->size;
    p[0] = (uint8_t)change;
    p[1] = (uint8_t)table;
    put_le32(p + 2, (uint32_t)key.size);
    put_le32(p + 6, (uint32_t)value.size);
    if (key.size) {
        memcpy(p + ROW_HEADER_SIZE, key.data, key.size);
    }
    if (value.size) {
        memcpy(p + ROW_HEADER_SIZE + key.size, value.data, value.size);
    }
    s->size += more;
}

/* Adds a change to the loop's stage. */
static void kvdb_stage_append(struct kvdb *db, enum kvdb_change change,
                              enum kvdb_table table, struct slice key,
                              struct slice value)
{
    size_t before = db->stage.size;
    kvdb_stage_add(&db->stage, change, table, key, value);
    db->staged_bytes += db->stage.size - before;
}

/* Removes the last large row from the stage if it has this key: another put
 * follows. A role with thousands of permissions is written again with each
 * change. */
static void kvdb_stage_drop_last(struct kvdb *db, enum kvdb_table table,
                                 struct slice key)
{
    struct kvdb_stage *s = &db->stage;
    uint8_t *row = s->data + s->last_large;
    if (!s->has_large || row[1] != table ||
        !slice_eq(slice_of(row + ROW_HEADER_SIZE, get_le32(row + 2)), key)) {
        return;
    }
    size_t size = ROW_HEADER_SIZE + key.size + get_le32(row + 6);
    memmove(row, row + size, s->size - s->last_large - size);
    s->size -= size;
    db->staged_bytes -= size;
}

void kvdb_stage_put(struct kvdb *db, enum kvdb_table table, struct slice key,
                    struct slice value)
{
    assert(key.size > 0 && key.size <= KVDB_KEY_SIZE_MAX);
    if (value.size < LARGE_ROW_BYTES) {
        kvdb_stage_append(db, KVDB_CHANGE_PUT, table, key, value);
        return;
    }
    kvdb_stage_drop_last(db, table, key);
    db->stage.last_large = db->stage.size;
    db->stage.has_large = true;
    kvdb_stage_append(db, KVDB_CHANGE_PUT, table, key, value);
}

void kvdb_stage_del(struct kvdb *db, enum kvdb_table table, struct slice key)
{
    assert(key.size > 0 && key.size <= KVDB_KEY_SIZE_MAX);
    kvdb_stage_append(db, KVDB_CHANGE_DEL, table, key, (struct slice){0});
}

void kvdb_stage_clear(struct kvdb *db, enum kvdb_table table)
{
    kvdb_stage_append(db, KVDB_CHANGE_CLEAR, table, (struct slice){0},
                      (struct slice){0});
}

struct kvdb_stage *kvdb_stage_detach(struct kvdb *db)
{
    struct kvdb_stage *s = mem_dup(&db->stage, sizeof db->stage);
    db->stage = (struct kvdb_stage){0};
    return s;
}

void kvdb_stage_free(struct kvdb_stage *stage)
{
    if (stage) {
        free(stage->data);
        free(stage);
    }
}

static int write_row(MDB_txn *txn, enum kvdb_change change, MDB_dbi table,
                     MDB_val *key, MDB_val *value)
{
    int rc;
    switch (change) {
    case KVDB_CHANGE_PUT:
        return kvdb_row_put(txn, table, key, value);
    case KVDB_CHANGE_DEL:
    case KVDB_CHANGE_DEL_VALUE:
        rc = kvdb_row_del(txn, table, key,
                          change == KVDB_CHANGE_DEL ? NULL : value);
        return rc == MDB_NOTFOUND ? 0 : rc;
    case KVDB_CHANGE_CLEAR:
        return kvdb_table_clear(txn, table);
    }
    return EINVAL;
}

int kvdb_stage_write(struct kvdb *db, const struct kvdb_stage *stage,
                     MDB_txn *txn)
{
    int rc = 0;
    size_t at = 0;
    while (rc == 0 && at < stage->size) {
        uint8_t *p = stage->data + at;
        MDB_val key = {get_le32(p + 2), p + ROW_HEADER_SIZE};
        MDB_val value = {get_le32(p + 6), p + ROW_HEADER_SIZE + key.mv_size};
        rc = write_row(txn, p[0], db->dbi[p[1]], &key, &value);
        at += ROW_HEADER_SIZE + key.mv_size + value.mv_size;
    }
    return kvdb_err(rc);
}
