/*
 * Packs: rows of KVDB_INDEX that hold several neighbouring keys with few
 * versions, at a sixth of the size of a row for each. Long keys and keys with
 * many versions keep their own rows (record.h), as all keys do up to format 3.
 * The keys of a pack lie after those of the row before it.
 *
 *   key       the last key of the pack
 *   value     crc 4 | entries in key order | a zero byte if the size would
 *             otherwise be MVCC_VERSION_SIZE, which identifies the other rows
 *
 *   crc       CRC-32C(key) ^ CRC-32C(rest of the value), little endian
 *   entry     bytes shared with the row's key 1 | size of the suffix 1 |
 *             size of the versions 1 | suffix | versions
 *   versions  newest first, each as of mvcc_version_put()
 */
#ifndef MVCC_PACK_H
#define MVCC_PACK_H

#include "record.h"
#include "tables.h"

enum {
    MVCC_PACK_SIZE_MAX = KVDB_KEY_SIZE_MAX, /* LMDB's limit for a duplicate */
    MVCC_PACKED_KEY_SIZE_MAX = 255,
    MVCC_PACKED_VERSIONS_SIZE_MAX = 200, /* about 20 versions */
    MVCC_PACK_ENTRY_HEAD_SIZE = 3,
    MVCC_PACK_WRITER_KEYS_MAX = 256,
};

static inline bool mvcc_is_pack(MDB_val value)
{
    return value.mv_size != MVCC_VERSION_SIZE;
}

/* Reads the entries of a pack, which are borrowed from its row. */
struct mvcc_pack {
    struct slice last; /* the row's key */
    struct slice rest; /* the entries after the current one */
    /* The current entry; its key is `shared` bytes of `last`, and `suffix`. */
    size_t shared;
    struct slice suffix;
    struct slice versions; /* empty: after the last entry */
};

/* Verifies the row, and moves to its first entry. ERR_CORRUPT, which is also
 * reported to kvdb_note_damage(). */
int mvcc_pack_open(MDB_val key, MDB_val value, struct mvcc_pack *ret_pack);
/* False after the last entry. */
bool mvcc_pack_next(struct mvcc_pack *p);
/* Moves on to the first entry with a key >= `key`, or to the end. True: the key
 * is equal. */
bool mvcc_pack_seek(struct mvcc_pack *p, struct slice key);
struct slice mvcc_pack_key(const struct mvcc_pack *p,
                           uint8_t to[MVCC_PACKED_KEY_SIZE_MAX]);
/* The current key's newest version with main <= revision. ERR_NOT_FOUND. */
int mvcc_pack_at(const struct mvcc_pack *p, int64_t revision,
                 struct mvcc_version *ret_version);

/* Gathers keys in ascending order, between which the table has no row, and
 * writes them as packs. The caller sets `cursor` and zeroes the rest. */
struct mvcc_pack_writer {
    MDB_cursor *cursor;
    struct mvcc_pages pages;
    struct buf bytes; /* each key, followed by its versions */
    struct mvcc_pack_item {
        uint32_t start;
        uint8_t key_size, versions_size;
    } items[MVCC_PACK_WRITER_KEYS_MAX];
    uint32_t count;
};

/* May write the keys gathered so far. */
int mvcc_pack_writer_add(struct mvcc_pack_writer *w, struct slice key,
                         struct slice versions);
/* Adds the pack's entries with keys below `end`, or all if that is empty. */
int mvcc_pack_writer_move(struct mvcc_pack_writer *w, struct mvcc_pack *p,
                          struct slice end);
int mvcc_pack_writer_flush(struct mvcc_pack_writer *w);
/* Forgets the gathered keys. */
void mvcc_pack_writer_reset(struct mvcc_pack_writer *w);

#endif
