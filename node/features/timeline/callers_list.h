/* One half of the list, and its encoded items. */
#ifndef CALLERS_INTERNAL_H
#define CALLERS_INTERNAL_H

#include "callers.h"

enum {
    /* Distance of marks: a query decodes about this many bytes. */
    CALLERS_MARK_BYTES = 512,
    CALLERS_MARKS_MAX = CALLERS_HALF_BYTES_MAX / CALLERS_MARK_BYTES + 1,
    CALLERS_SLOTS = 4 * CALLERS_PEOPLE_MAX, /* a power of two */
    /* Room for a person, a record and a seal. */
    CALLERS_ITEMS_MAX = 2048,
};

/* An item at which decoding may begin. */
struct callers_mark {
    int64_t revision; /* last revision before this item */
    uint32_t at;
};

struct callers_half {
    struct buf bytes;
    size_t sealed;    /* bytes covered by a checksum */
    size_t encoded;   /* bytes returned by callers_encode() */
    uint32_t crc;     /* checksum of the sealed bytes without the seals */
    int64_t revision; /* newest revision; 0: none */
    uint32_t people_count, mark_count;
    uint32_t people[CALLERS_PEOPLE_MAX]; /* offsets of their texts */
    /* Hash table of indices into `people`, plus 1. */
    uint16_t slots[CALLERS_SLOTS];
    struct callers_mark marks[CALLERS_MARKS_MAX];
};

struct callers {
    struct callers_half *newer, *older; /* NULL: none yet */
    int64_t revision;                   /* callers_revision() */
    /* First revision of the current record, which extends to `revision` and is
     * not encoded yet. 0: no current record. */
    int64_t first;
    uint32_t who;
    bool is_patched; /* the encoded list is invalid: encode everything again */
};

/* ---- callers.c ---- */
/* Replaces the older half by the newer one, and begins an empty newer one. */
void callers_begin_half(struct callers *c);
/* Adds the person whose item was appended last; their texts are at offset
 * `at`. */
void callers_add_person(struct callers_half *h, uint32_t at);
/* Call before a record is appended: sets a mark if one is due. */
void callers_add_mark(struct callers_half *h);

/* ---- encode.c ---- */
/* Bytes of the two sizes before a person's texts. */
enum { CALLERS_SIZES = 4 };
enum callers_kind {
    CALLERS_SEAL,
    CALLERS_PERSON,
    CALLERS_BEGIN, /* start of a half */
    CALLERS_RECORD,
};
struct callers_item {
    enum callers_kind kind;
    uint32_t crc;        /* SEAL */
    size_t text_size;    /* PERSON */
    uint64_t who;        /* RECORD */
    int64_t first, last; /* RECORD */
};
/* Decodes the item at `at`; `before`: the last revision before it. Returns the
 * end of the item; NULL: it is incomplete or invalid. */
const uint8_t *callers_read(const uint8_t *at, const uint8_t *end,
                            int64_t before, struct callers_item *ret);
void callers_write_begin(struct callers_half *h);
void callers_write_person(struct callers_half *h, struct caller who);
/* Encodes the current record, if there is one. */
void callers_write_record(struct callers *c);

#endif
