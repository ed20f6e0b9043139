/* Writes snapshots in etcd's format, record by record. */
#ifndef TESTS_UNIT_RESTORE_SNAPSHOTS_H
#define TESTS_UNIT_RESTORE_SNAPSHOTS_H

#include <stdio.h>

#include "../test.h"
#include "base/endian.h"
#include "base/err.h"
#include "snapshot/snapshot.h"

struct row {
    const char *bucket; /* rows are in order of their buckets' names */
    uint8_t key[600];
    size_t key_size; /* 0: no record, only its bucket */
    const char *value;
    size_t value_size;
};

struct made {
    const struct row *rows;
    size_t count;
    size_t next;
    const char *bucket;
};

static inline int made_rewind(void *ctx)
{
    struct made *m = ctx;
    m->next = 0;
    m->bucket = "";
    return 0;
}

static inline int made_bucket(void *ctx, struct slice *ret_name)
{
    struct made *m = ctx;
    while (m->next < m->count &&
           strcmp(m->rows[m->next].bucket, m->bucket) == 0) {
        m->next++;
    }
    if (m->next == m->count) {
        return ERR_NOT_FOUND;
    }
    m->bucket = m->rows[m->next].bucket;
    *ret_name = slice_str(m->bucket);
    return 0;
}

static inline int made_record(void *ctx, struct slice *ret_key,
                              struct slice *ret_value)
{
    struct made *m = ctx;
    if (m->next == m->count ||
        strcmp(m->rows[m->next].bucket, m->bucket) != 0) {
        return ERR_NOT_FOUND;
    }
    const struct row *r = &m->rows[m->next++];
    if (r->key_size == 0) {
        return made_record(ctx, ret_key, ret_value);
    }
    *ret_key = slice_of(r->key, r->key_size);
    *ret_value = slice_of(r->value, r->value_size);
    return 0;
}

static inline int to_file(void *ctx, struct slice bytes)
{
    return fwrite(bytes.data, 1, bytes.size, ctx) == bytes.size ? 0 : ERR_IO;
}

/* Closes the file. */
static inline void write_snapshot(FILE *f, const struct row *rows, size_t count)
{
    struct made m = {rows, count, 0, ""};
    const struct snapshot_source source = {made_rewind, made_bucket,
                                           made_record, &m};
    uint64_t bytes;

    const struct snapshot_sink sink = {to_file, f};
    assert_int_equal(snapshot_measure(&source, &bytes), 0);
    assert_int_equal(snapshot_write(&source, bytes, &sink), 0);
    assert_int_equal(fclose(f), 0);
}

static inline void make_snapshot(const char *path, const struct row *rows,
                                 size_t count)
{
    write_snapshot(fopen(path, "w"), rows, count);
}

static inline struct row text_row(const char *bucket, const char *key,
                                  const char *value)
{
    struct row r = {.bucket = bucket,
                    .key_size = strlen(key),
                    .value = value,
                    .value_size = strlen(value)};
    memcpy(r.key, key, r.key_size);
    return r;
}

static inline struct row rev_row(int64_t main, bool tombstone, const char *kv,
                                 size_t size)
{
    struct row r = {.bucket = "key",
                    .key_size = tombstone ? 18 : 17,
                    .value = kv,
                    .value_size = size};
    put_be64(r.key, (uint64_t)main);
    r.key[8] = '_';
    put_be64(r.key + 9, 0);
    r.key[17] = 't';
    return r;
}

static inline struct row number_row(const char *key, uint64_t number,
                                    char bytes[17])
{
    struct row r = text_row("meta", key, "");
    memset(bytes, 0, 17);
    put_be64((uint8_t *)bytes, number);
    bytes[8] = '_';
    r.value = bytes;
    r.value_size = strstr(key, "Compact") ? 17 : 8;
    return r;
}

#endif
