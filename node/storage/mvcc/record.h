/*
 * The format of mvcc's rows in LMDB and in an etcd snapshot. Sizes are in
 * bytes; integers are big endian.
 *
 * KVDB_REV: the records in order of revision, see block.h
 *
 * KVDB_INDEX: packs of several keys (pack.h), and rows with the versions of one
 * key as sorted duplicates (MDB_DUPSORT):
 *
 *   key    the user's key, or a substitute for a long one (longkey.h)
 *   value  main 8 | sub * 2 + tombstone 4 | create revision 8 | check 2 |
 *          version 6 | lease 8
 *
 *   check  low half of CRC-32C(key) ^ CRC-32C(value with check 0), or 1 if
 *          that is 0; rows of format 1 have 0 here and no checksum (seal.c)
 *
 * KVDB_LEASE_KEY: the newest version of each key that has a lease
 *
 *   key    lease 8 | main 8 | sub 8
 *   value  empty
 *
 * Bucket "key" of an etcd snapshot
 *
 *   key    main 8 | '_' | sub 8, and a 't' for a tombstone
 *   value  encoded KeyValue
 */
#ifndef MVCC_RECORD_H
#define MVCC_RECORD_H

#include "base/bytes.h"
#include "base/endian.h"
#include "base/varint.h"
#include "mvcc/mvcc.h"

enum {
    MVCC_REV_SIZE = 16,
    MVCC_VERSION_SIZE = 36,
    MVCC_VERSION_BITS = 48, /* size of `version`; `check` is above it */
    MVCC_VERSION_PUT_SIZE_MAX = 5 * VARINT_SIZE_MAX,
    MVCC_LEASE_KEY_SIZE = 24,
    MVCC_SNAPSHOT_REV_SIZE = 17,
    /* An etcd snapshot adds a key and bbolt's element header to a record. */
    MVCC_SNAPSHOT_OVERHEAD = MVCC_SNAPSHOT_REV_SIZE + 16,
    MVCC_SNAPSHOT_TOMBSTONE_SIZE = 18,
};

struct mvcc_rev {
    int64_t main;
    uint64_t sub;
};

static inline int mvcc_rev_cmp(struct mvcc_rev a, struct mvcc_rev b)
{
    if (a.main != b.main) {
        return a.main < b.main ? -1 : 1;
    }
    return a.sub < b.sub ? -1 : a.sub > b.sub;
}

/* One version of a key as the index has it. */
struct mvcc_version {
    int64_t main;
    uint32_t sub;
    bool tombstone;
    int64_t create_revision;
    int64_t version;
    int64_t lease;
};

static inline struct mvcc_rev mvcc_rev_of(const struct mvcc_version *v)
{
    return (struct mvcc_rev){v->main, v->sub};
}

/* Encodes a KeyValue as etcd does: fields in order, zeros omitted. kv->encoded
 * is ignored. The caller owns one reference. */
struct bytes *mvcc_record_new(const struct mvcc_kv *kv);
/* The record of a tombstone as a DELETE event has it: key and mod_revision. */
struct bytes *mvcc_record_new_tombstone(struct slice key, int64_t main);
/* The part of a record that is stored: of a tombstone only the key. */
struct slice mvcc_record_stored(struct slice encoded, size_t key_size,
                                bool tombstone);
/* The key within an encoded record. */
struct slice mvcc_record_key(const uint8_t *encoded, size_t key_size);
/* *ret_kv borrows its slices from `encoded`. ERR_CORRUPT: not a KeyValue. */
int mvcc_record_decode(struct slice encoded, struct mvcc_kv *ret_kv);

/* Writes the short form of a version, for packs and the pending index, and
 * returns its end. All numbers are varints:
 *
 *   main | sub * 4 + is short * 2 + tombstone |
 *   unless it is short: main - create revision | version | lease
 *
 * A tombstone is short, and so is the first version of a key without a lease.
 */
uint8_t *mvcc_version_put(uint8_t *to, const struct mvcc_version *v);
/* Takes one off the front of `rest`; false if there is none. */
bool mvcc_version_take(struct slice *rest, struct mvcc_version *ret_version);

/* For the following functions, `row` is the key in KVDB_INDEX. */
void mvcc_version_encode(struct slice row, const struct mvcc_version *v,
                         uint8_t *to);
/* ERR_CORRUPT, which is also reported to kvdb_note_damage(). */
int mvcc_version_decode(struct slice row, struct slice from,
                        struct mvcc_version *ret_version);
/* Adds the check to a row of format 1; false if the row has one already. */
bool mvcc_version_seal(struct slice row, uint8_t version[MVCC_VERSION_SIZE]);

static inline void mvcc_rev_encode(int64_t main, uint64_t sub, uint8_t *to)
{
    put_be64(to, (uint64_t)main);
    put_be64(to + 8, sub);
}

static inline struct mvcc_rev mvcc_rev_decode(const uint8_t *from)
{
    return (struct mvcc_rev){(int64_t)get_be64(from), get_be64(from + 8)};
}

static inline void mvcc_lease_key_encode(int64_t lease, int64_t main,
                                         uint64_t sub, uint8_t *to)
{
    put_be64(to, (uint64_t)lease);
    mvcc_rev_encode(main, sub, to + 8);
}

/* Writes up to MVCC_SNAPSHOT_TOMBSTONE_SIZE bytes; returns the key's size,
 * which is larger for a tombstone. */
size_t mvcc_snapshot_rev_encode(int64_t main, uint64_t sub, bool tombstone,
                                uint8_t *to);
int mvcc_snapshot_rev_decode(struct slice from, int64_t *ret_main,
                             uint64_t *ret_sub, bool *ret_tombstone);

#endif
