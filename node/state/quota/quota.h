/*
 * The accounting of quotas: an account for each limited prefix, with the bytes
 * and keys under it. Prefixes may be nested; a key then counts for each of
 * them. The size of a key is that of its name and its value.
 *
 * On the path of a Put: api checks and reserves the growth -> the entry is
 * applied -> limit calls quota_change() -> api releases the reservation.
 *
 * Pure, and independent of the store: limit/ connects it. Loop thread only.
 */
#ifndef QUOTA_QUOTA_H
#define QUOTA_QUOTA_H

#include "base/buf.h"
#include "base/list.h"

#define QUOTA_NONE INT64_MAX /* no limit */

enum {
    QUOTA_NO_VALUE = -1, /* the size of a value: the key does not exist */
    /* Space that the store needs for a revision, besides key and value. */
    QUOTA_REVISION_BYTES = 100,
    QUOTA_SPANS = 8,
    QUOTA_SAMPLES = 12,
    QUOTA_SAMPLE_MS = 3600 * 1000 / QUOTA_SAMPLES,
    QUOTA_WARNING_PERCENT = 80,
    QUOTA_ROW_SIZE_MAX = 16 * (1 + QUOTA_SPANS) + 8,
};

struct quota_size {
    int64_t bytes, keys;
};

/* What a write does to an account. It is admitted by the present values of its
 * keys, but other writes may change them before it is applied. */
struct quota_claim {
    /* The change of the account, including the space that the write frees. */
    struct quota_size net;
    /* The growth of only those keys that the write adds or enlarges. */
    struct quota_size growth;
    /* The growth if all keys that the write puts are new. */
    struct quota_size worst;
    int64_t key_space; /* quota_key_space() of these keys */
};

/* Old versions that were replaced up to `revision`. A compaction at or above
 * that revision deletes all of them. */
struct quota_span {
    int64_t revision, bytes;
};

struct quota_account {
    struct slice prefix;
    uint64_t sort_key; /* eight bytes of the prefix, after `common_size` */
    struct quota_account *parent; /* the next shorter prefix; NULL: none */
    struct quota_size limit;
    struct quota_size used;
    int64_t key_space; /* quota_key_space() of the used keys */
    /* The worst case of the writes that are not applied yet, and how many of
     * them pay for one key with the space of another. */
    struct quota_size reserved;
    int64_t reserved_key_space;
    uint32_t trade_count;
    /* Until the existing keys are counted, `used` has only the keys before
     * `uncounted`. */
    bool is_counted;
    struct buf uncounted;
    struct list in_changed;               /* link in quota_book.changed */
    struct list in_counting;              /* link in quota_book.counting */
    struct quota_span spans[QUOTA_SPANS]; /* the oldest one is first */
    uint32_t span_count;
    int64_t samples[QUOTA_SAMPLES]; /* used.bytes, in a ring */
    uint32_t refs;
    uint32_t origins; /* the book's owner defines these bits */
};

struct quota_book {
    struct quota_account **accounts; /* sorted by prefix */
    size_t count, capacity;
    size_t common_size;   /* all prefixes are equal in so many first bytes */
    struct list changed;  /* accounts whose rows are outdated */
    struct list counting; /* accounts that are not counted yet */
    uint32_t oldest_sample;
    uint64_t next_sample_ms;
};

void quota_book_init(struct quota_book *b);
/* Removes all accounts. The book can be used again. */
void quota_book_release(struct quota_book *b);

/* The account of exactly this prefix; NULL: none. */
struct quota_account *quota_get(const struct quota_book *b,
                                struct slice prefix);
/* The same, but adds a missing account, without limits and not counted. */
struct quota_account *quota_add(struct quota_book *b, struct slice prefix);
void quota_remove(struct quota_book *b, struct quota_account *a);
/* The account with the longest prefix of the key; NULL: none. */
struct quota_account *quota_find(const struct quota_book *b, struct slice key);

/* The further space that the store needs for a key of this size: its copy in
 * the index, whose pages are about half full. A key that is too long for LMDB
 * also has a row of its own. A deletion needs up to as much again. */
static inline int64_t quota_key_space(size_t size)
{
    enum { SHORT_BYTES_MAX = 500, PAGES_BYTES = 8192 };
    size_t copies = size * (size <= SHORT_BYTES_MAX ? 2 : 4),
           most = size + PAGES_BYTES;
    return (int64_t)(copies < most ? copies : most);
}

/* A change of a key by an applied entry. */
struct quota_change {
    struct slice key;
    int64_t old_size, new_size; /* sizes of the value, or QUOTA_NO_VALUE */
    int64_t revision;
    int64_t compact_revision;
};
struct quota_size quota_growth_of(struct slice key, int64_t old_size,
                                  int64_t new_size);
/* `a` is quota_find() of the key. */
void quota_change(struct quota_book *b, struct quota_account *a,
                  const struct quota_change *c);

/* Counts an existing key: the first one at or after a->uncounted. */
void quota_count_key(struct quota_account *a, struct slice key,
                     size_t value_size);
/* There is no further key under the prefix. */
void quota_count_end(struct quota_book *b, struct quota_account *a);

enum quota_verdict { QUOTA_FITS, QUOTA_OVER_BYTES, QUOTA_OVER_KEYS };
/* Whether the write fits beside what is used and reserved, in any order of the
 * writes. One that does not grow also fits above the limit. */
enum quota_verdict quota_check(const struct quota_account *a,
                               const struct quota_claim *c);
/* Whether an eighth of each limit would remain after the growth. */
static inline bool quota_has_room(const struct quota_account *a,
                                  struct quota_size growth)
{
    return a->used.bytes + a->reserved.bytes + growth.bytes <=
               a->limit.bytes - (a->limit.bytes >> 3) &&
           a->used.keys + a->reserved.keys + growth.keys <
               a->limit.keys - (a->limit.keys >> 3);
}
/* Keeps the account in memory until quota_release(), even if it is removed. */
void quota_reserve(struct quota_account *a, const struct quota_claim *c);
void quota_release(struct quota_account *a, const struct quota_claim *c);

/* An upper bound of the space of old versions that were replaced since the
 * account has a limit in bytes, and are not compacted. */
int64_t quota_history_bytes(const struct quota_account *a,
                            int64_t compact_revision);
/* The higher part of a limit that is used; 1: full. */
double quota_fullness(const struct quota_account *a);
/* Moves the `most` fullest accounts to the front of the list, in order, and
 * returns their number. */
size_t quota_select_fullest(struct quota_account **list, size_t count,
                            size_t most);
/* Samples the use every QUOTA_SAMPLE_MS. */
void quota_tick(struct quota_book *b, uint64_t now_ms);
/* The growth in bytes since the oldest sample. */
int64_t quota_growth_bytes(const struct quota_book *b,
                           const struct quota_account *a);

/* The use of a counted account as a row: bytes, keys, revision and bytes of
 * each span, and key_space with its highest bit set, in 8 bytes each, big
 * endian. Returns its size. */
size_t quota_encode(const struct quota_account *a,
                    uint8_t to[QUOTA_ROW_SIZE_MAX]);
/* Makes the account a counted one. A malformed row is ignored. From a row
 * without that bit only the spans are taken, and the keys are counted
 * again. */
void quota_decode(struct quota_account *a, struct slice row);

#endif
