/*
 * Compresses and expands the records of frames; codec.h describes the format.
 * The compressed frames of a segment form one zstd stream, so that a value can
 * refer to similar ones in earlier frames, and no dictionary is needed. The log
 * is only ever read from the start of a segment. Both structs start as all
 * zeros, and allocate nothing before their first compressed frame.
 */
#ifndef WAL_COMPRESS_H
#define WAL_COMPRESS_H

#include <sys/uio.h>
#include <zstd.h>

#include "base/buf.h"
#include "base/compress_rule.h"

struct wal_compressor {
    ZSTD_CCtx *zstd;
    bool has_stream; /* false: the next frame begins one */
    uint64_t offered_bytes;
    struct compress_rule rule;
    struct buf out;
};

/* Tests lower it. The log of a quiet member stays plain up to this size, which
 * saves the compressor's memory. */
extern uint64_t wal_compress_after_bytes;

/* Whether to compress a frame with `size` bytes of records. */
bool wal_compress_wants(struct wal_compressor *c, size_t size);
/* The largest possible result for so many bytes. */
size_t wal_compress_bound(size_t size);
/* Returns the body of a frame with these records. The frame must be written,
 * since later ones refer to it. The bytes are borrowed until the next call. */
struct slice wal_compress(struct wal_compressor *c, const struct iovec *records,
                          int count, size_t size);
void wal_compressor_release(struct wal_compressor *c);

struct wal_expander {
    ZSTD_DCtx *zstd;
    struct buf out;
};

/* Returns the `size` bytes of records in a frame's body, borrowed until the
 * next call. ERR_CORRUPT. */
int wal_expand(struct wal_expander *x, struct slice body, size_t size,
               struct slice *ret_records);
void wal_expander_release(struct wal_expander *x);

#endif
