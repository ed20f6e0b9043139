/* The zstd stream of a segment, see compress.h. */
#include "wal/compress.h"

#include <assert.h>

#include "base/crc32c.h"
#include "base/endian.h"
#include "base/err.h"
#include "base/mem.h"

enum {
    HEAD_SIZE = 8,
    PLAIN_SIZE_MIN = 256,
    PLAIN_SIZE_MAX = 16 << 20,
    KEPT_BYTES = 128 << 10, /* capacity of the output between two frames */
    /* Frames must shrink by half. Those with random values gain up to a third
     * from their keys and heads alone, which is not worth the CPU. */
    GAIN_DIVISOR = 2,
    LEVEL = 1,
    WINDOW_LOG = 19, /* 512 KiB, which hold some dozens of pods */
};

uint64_t wal_compress_after_bytes = 64 << 10;

bool wal_compress_wants(struct wal_compressor *c, size_t size)
{
    if (size < PLAIN_SIZE_MIN || size > PLAIN_SIZE_MAX) {
        return false;
    }
    c->offered_bytes += size;
    return c->offered_bytes > wal_compress_after_bytes &&
           compress_rule_allows(&c->rule, size);
}

size_t wal_compress_bound(size_t size)
{
    return (HEAD_SIZE + ZSTD_compressBound(size) + 7) & ~(size_t)7;
}

static void wal_compress_begin_stream(struct wal_compressor *c)
{
    if (c->zstd == NULL) {
        c->zstd = mem_check(ZSTD_createCCtx());
        ZSTD_CCtx_setParameter(c->zstd, ZSTD_c_compressionLevel, LEVEL);
        ZSTD_CCtx_setParameter(c->zstd, ZSTD_c_windowLog, WINDOW_LOG);
        buf_init(&c->out, SIZE_MAX);
    }
    ZSTD_CCtx_reset(c->zstd, ZSTD_reset_session_only);
    c->has_stream = true;
}

struct slice wal_compress(struct wal_compressor *c, const struct iovec *records,
                          int count, size_t size)
{
    bool begins = !c->has_stream;
    if (begins) {
        wal_compress_begin_stream(c);
    }
    buf_reset(&c->out, KEPT_BYTES);
    buf_reserve(&c->out, wal_compress_bound(size));
    uint8_t *body = c->out.data;
    ZSTD_outBuffer out = {body + HEAD_SIZE, ZSTD_compressBound(size), 0};
    for (int i = 0; i < count; i++) {
        bool is_last = i + 1 == count;
        ZSTD_inBuffer in = {records[i].iov_base, records[i].iov_len, 0};
        size_t left = ZSTD_compressStream2(
            c->zstd, &out, &in, is_last ? ZSTD_e_flush : ZSTD_e_continue);
        if (ZSTD_isError(left)) {
            mem_check(NULL); /* only an allocation can fail */
        }
        assert(in.pos == in.size && (left == 0 || !is_last));
    }
    size_t total = (HEAD_SIZE + out.pos + 7) & ~(size_t)7;
    memset(body + HEAD_SIZE + out.pos, 0, total - HEAD_SIZE - out.pos);
    put_le32(body + 4, (uint32_t)out.pos << 1 | begins);
    put_le32(body, crc32c(0, body + 4, total - 4));
    compress_rule_note(&c->rule, size, total, GAIN_DIVISOR);
    return slice_of(body, total);
}

void wal_compressor_release(struct wal_compressor *c)
{
    ZSTD_freeCCtx(c->zstd);
    buf_release(&c->out);
}

int wal_expand(struct wal_expander *x, struct slice body, size_t size,
               struct slice *ret_records)
{
    if (size > PLAIN_SIZE_MAX || body.size < HEAD_SIZE ||
        get_le32(body.data) != crc32c(0, body.data + 4, body.size - 4)) {
        return ERR_CORRUPT;
    }
    uint32_t field = get_le32(body.data + 4);
    ZSTD_inBuffer in = {body.data + HEAD_SIZE, field >> 1, 0};
    if (in.size > body.size - HEAD_SIZE) {
        return ERR_CORRUPT;
    }
    if (x->zstd == NULL) {
        x->zstd = mem_check(ZSTD_createDCtx());
        ZSTD_DCtx_setParameter(x->zstd, ZSTD_d_windowLogMax, WINDOW_LOG);
        buf_init(&x->out, SIZE_MAX);
    }
    if (field & 1) {
        ZSTD_DCtx_reset(x->zstd, ZSTD_reset_session_only);
    }
    /* The spare byte reveals a body that has more than the head says. */
    buf_reserve(&x->out, size + 1);
    ZSTD_outBuffer out = {x->out.data, size + 1, 0};
    if (ZSTD_isError(ZSTD_decompressStream(x->zstd, &out, &in)) ||
        in.pos != in.size || out.pos != size) {
        return ERR_CORRUPT;
    }
    *ret_records = slice_of(x->out.data, size);
    return 0;
}

void wal_expander_release(struct wal_expander *x)
{
    ZSTD_freeDCtx(x->zstd);
    buf_release(&x->out);
}
