/* Compresses and expands the values of records; see compress.h. */
#include "compress.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdlib.h>

#include "base/crc32c.h"
#include "base/mem.h"
#include "base/varint.h"

enum { CRC_FRAME_SIZE = 12 }; /* magic number 4 | length 4 | CRC 4 */

/* The encoding before the length of the value. */
static struct slice mvcc_before_value(const struct mvcc_kv *kv)
{
    return slice_of(kv->encoded.data,
                    (size_t)(kv->value.data - kv->encoded.data) -
                        varint_size(kv->value.size));
}

static struct slice mvcc_after_value(const struct mvcc_kv *kv)
{
    return slice_from(kv->encoded, (size_t)(kv->value.data - kv->encoded.data) +
                                       kv->value.size);
}

/* Encodes `kv` into `to` with a value of `size` bytes, which the caller then
 * writes to the returned address. */
static uint8_t *mvcc_replace_value(struct mvcc_kv *kv, size_t size,
                                   struct buf *to)
{
    size_t head = mvcc_before_value(kv).size;
    struct slice tail = mvcc_after_value(kv);
    size_t total = head + varint_size(size) + size + tail.size;
    to->size = 0;
    to->max = SIZE_MAX;
    buf_reserve(to, total);
    uint8_t *value =
        varint_put(mempcpy(to->data, kv->encoded.data, head), size);
    memcpy(value + size, tail.data, tail.size);
    kv->value = slice_of(value, size);
    kv->encoded = slice_of(to->data, total);
    return value;
}

/* ---- reading ---- */

/* A thread's decompressor, and the dictionaries that it has used last. */
struct expander {
    ZSTD_DCtx *zstd;
    struct cached_dictionary {
        uint64_t serial; /* identifies the store; see struct mvcc_tables */
        uint32_t id;
        ZSTD_DDict *zstd;
    } cached[MVCC_DICTIONARIES_MAX + 1]; /* in order of their last use */
};

static pthread_key_t expander_key;

static void mvcc_expander_free(void *ctx)
{
    struct expander *x = ctx;
    for (size_t i = 0; i < sizeof x->cached / sizeof *x->cached; i++) {
        ZSTD_freeDDict(x->cached[i].zstd);
    }
    ZSTD_freeDCtx(x->zstd);
    free(x);
}

static void mvcc_expander_make_key(void)
{
    if (pthread_key_create(&expander_key, mvcc_expander_free) != 0) {
        mem_check(NULL);
    }
}

static struct expander *mvcc_expander_of_thread(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, mvcc_expander_make_key);
    struct expander *x = pthread_getspecific(expander_key);
    if (x == NULL) {
        x = mem_zalloc(sizeof *x);
        x->zstd = mem_check(ZSTD_createDCtx());
        pthread_setspecific(expander_key, x);
    }
    return x;
}

/* NULL: the dictionary is damaged. */
static ZSTD_DDict *mvcc_expander_find(struct expander *x, MDB_txn *txn,
                                      const struct mvcc_tables *t, uint32_t id)
{
    size_t at = 0, last = sizeof x->cached / sizeof *x->cached - 1;
    while (at < last &&
           (x->cached[at].id != id || x->cached[at].serial != t->serial)) {
        at++;
    }
    struct cached_dictionary found = x->cached[at];
    if (found.id != id || found.serial != t->serial || found.zstd == NULL) {
        struct slice bytes;
        struct buf scratch = BUF_INIT(SIZE_MAX);
        if (mvcc_dictionary_get(txn, t->state, id, &scratch, &bytes) != 0) {
            buf_release(&scratch);
            return NULL;
        }
        ZSTD_freeDDict(found.zstd);
        found = (struct cached_dictionary){
            t->serial, id, ZSTD_createDDict(bytes.data, bytes.size)};
        buf_release(&scratch);
    }
    memmove(x->cached + 1, x->cached, at * sizeof found);
    x->cached[0] = found;
    return found.zstd;
}

/* 0 if the frame states no size, or one that mvcc_compress() never writes. */
size_t mvcc_value_size_of(const struct mvcc_stored *s)
{
    if (!s->is_compressed) {
        return s->kv.value.size;
    }
    unsigned long long size =
        ZSTD_getFrameContentSize(s->kv.value.data, s->kv.value.size);
    return size <= MVCC_COMPRESS_SIZE_MAX ? (size_t)size : 0;
}

uint32_t mvcc_dictionary_of(const struct mvcc_stored *s)
{
    return s->is_compressed
               ? ZSTD_getDictID_fromFrame(s->kv.value.data, s->kv.value.size)
               : 0;
}

size_t mvcc_plain_bytes(const struct mvcc_stored *s)
{
    size_t size = MVCC_SNAPSHOT_OVERHEAD + s->kv.encoded.size;
    if (s->is_compressed) {
        size_t plain = mvcc_value_size_of(s), stored = s->kv.value.size;
        size += plain + varint_size(plain) - stored - varint_size(stored);
    }
    return size;
}

struct mvcc_kv mvcc_expand_sizes(const struct mvcc_stored *s)
{
    struct mvcc_kv kv = s->kv;
    kv.value = slice_of(NULL, mvcc_value_size_of(s));
    kv.encoded = slice_of(NULL, mvcc_plain_bytes(s) - MVCC_SNAPSHOT_OVERHEAD);
    return kv;
}

int mvcc_expand(MDB_txn *txn, const struct mvcc_tables *t,
                const struct mvcc_stored *s, struct buf *to,
                struct mvcc_kv *ret_kv)
{
    *ret_kv = s->kv;
    if (!s->is_compressed) {
        return 0;
    }
    ret_kv->is_expanded = true;
    struct slice frame = s->kv.value;
    struct expander *x = mvcc_expander_of_thread();
    size_t size = mvcc_value_size_of(s);
    uint32_t id = mvcc_dictionary_of(s);
    ZSTD_DDict *dictionary = id ? mvcc_expander_find(x, txn, t, id) : NULL;
    if (size == 0 || (id && dictionary == NULL) ||
        ZSTD_decompress_usingDDict(
            x->zstd, mvcc_replace_value(ret_kv, size, to), size, frame.data,
            frame.size, dictionary) != size) {
        return kvdb_note_damage(frame.data,
                                "the record of revision %" PRId64
                                " cannot be decompressed",
                                s->rev.main);
    }
    return 0;
}

static bool mvcc_has_crc_frame(const struct mvcc_stored *s)
{
    struct slice v = s->kv.value;
    return s->is_compressed && v.size > CRC_FRAME_SIZE &&
           get_le32(v.data + v.size - CRC_FRAME_SIZE) ==
               ZSTD_MAGIC_SKIPPABLE_START &&
           ZSTD_findFrameCompressedSize(v.data, v.size) ==
               v.size - CRC_FRAME_SIZE;
}

int mvcc_add_to_crc(MDB_txn *txn, const struct mvcc_tables *t,
                    const struct mvcc_stored *s, struct buf *scratch,
                    uint32_t *crc)
{
    /* A value whose dictionary is lost must not pass as intact. */
    uint32_t id = mvcc_dictionary_of(s);
    if (!mvcc_has_crc_frame(s) ||
        (id && !mvcc_expander_find(mvcc_expander_of_thread(), txn, t, id))) {
        struct mvcc_kv kv;
        int err = mvcc_expand(txn, t, s, scratch, &kv);
        *crc = err ? *crc : crc32c(*crc, kv.encoded.data, kv.encoded.size);
        return err;
    }
    struct slice head = mvcc_before_value(&s->kv),
                 tail = mvcc_after_value(&s->kv);
    uint32_t size = (uint32_t)mvcc_value_size_of(s);
    uint8_t length[VARINT_SIZE_MAX];
    varint_put(length, size);
    *crc = crc32c(*crc, head.data, head.size);
    *crc = crc32c(*crc, length, varint_size(size));
    *crc = crc32c_combine(
        *crc, get_le32(s->kv.value.data + s->kv.value.size - sizeof *crc),
        size);
    *crc = crc32c(*crc, tail.data, tail.size);
    return 0;
}

/* ---- writing ---- */

bool mvcc_may_compress(struct slice value)
{
    return value.size >= MVCC_COMPRESS_SIZE_MIN &&
           value.size <= MVCC_COMPRESS_SIZE_MAX &&
           !slice_starts(value, slice_str("k8s:enc:"));
}

/* If the dictionary is damaged, which is reported, values are compressed
 * without one. */
static void mvcc_compressor_start(struct mvcc_compressor *c)
{
    struct mvcc_dictionaries all;
    struct slice bytes;
    struct buf scratch = BUF_INIT(SIZE_MAX);
    c->zstd = mem_check(ZSTD_createCCtx());
    buf_init(&c->frame, SIZE_MAX);
    ZSTD_CCtx_setParameter(c->zstd, ZSTD_c_compressionLevel,
                           MVCC_COMPRESS_LEVEL);
    if (mvcc_dictionaries_read(c->txn, c->state, &all) == 0 && all.newest &&
        mvcc_dictionary_get(c->txn, c->state, all.newest, &scratch, &bytes) ==
            0 &&
        bytes.size) {
        c->dictionary = mem_check(
            ZSTD_createCDict(bytes.data, bytes.size, MVCC_COMPRESS_LEVEL));
        ZSTD_CCtx_refCDict(c->zstd, c->dictionary);
    }
    buf_release(&scratch);
}

/* Fills c->frame, or leaves it empty if the value does not shrink enough. */
static void mvcc_compress_value(struct mvcc_compressor *c, struct slice value)
{
    size_t most = ZSTD_compressBound(value.size);
    c->frame.size = 0;
    buf_reserve(&c->frame, most + CRC_FRAME_SIZE);
    size_t size =
        ZSTD_compress2(c->zstd, c->frame.data, most, value.data, value.size);
    if (!ZSTD_isError(size) && !mvcc_compress_gains(value.size, size)) {
        size = ZSTD_compressCCtx(c->zstd, c->frame.data, most, value.data,
                                 value.size, MVCC_COMPRESS_LEVEL_SECOND);
    }
    if (ZSTD_isError(size)) {
        mem_check(NULL); /* only an allocation can fail */
    }
    c->frame.size = mvcc_compress_gains(value.size, size) ? size : 0;
    if (c->frame.size && value.size >= MVCC_LARGE_VALUE_SIZE) {
        uint8_t *frame = c->frame.data + size;
        put_le32(frame, ZSTD_MAGIC_SKIPPABLE_START);
        put_le32(frame + 4, sizeof(uint32_t));
        put_le32(frame + 8, crc32c(0, value.data, value.size));
        c->frame.size += CRC_FRAME_SIZE;
    }
}

void mvcc_compress(struct mvcc_compressor *c, struct mvcc_stored *s)
{
    struct slice value = s->kv.value;
    /* A snapshot may encode the length with more bytes than needed, the last of
     * which is then 0. Expanding could not reproduce that. */
    if (!mvcc_may_compress(value) || value.data[-1] == 0 ||
        !compress_rule_allows(c->rule, value.size)) {
        return;
    }
    if (c->zstd == NULL) {
        mvcc_compressor_start(c);
    }
    if (!slice_eq(value, slice_of(c->previous, c->previous_size))) {
        mvcc_compress_value(c, value);
        c->previous_size = value.size <= sizeof c->previous ? value.size : 0;
        memcpy(c->previous, value.data, c->previous_size);
    }
    size_t size = c->frame.size;
    s->is_compressed = size > 0;
    compress_rule_note(c->rule, value.size, size ? size : value.size,
                       MVCC_GAIN_DIVISOR);
    if (s->is_compressed) {
        memcpy(mvcc_replace_value(&s->kv, size, &c->record), c->frame.data,
               size);
    }
}

void mvcc_compressor_release(struct mvcc_compressor *c)
{
    ZSTD_freeCCtx(c->zstd);
    ZSTD_freeCDict(c->dictionary);
    buf_release(&c->frame);
    buf_release(&c->record);
}
