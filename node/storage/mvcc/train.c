/* Samples values, and trains and judges dictionaries; see train.h. */
#include "train.h"

#include <stdlib.h>
#include <sys/param.h>
#include <zdict.h>

#include "base/array.h"

enum {
    /* Each source is sampled at evenly spaced places. Training on the 2 MiB of
     * both takes about 0.1 s. */
    PLACES = 256,
    PLACE_BYTES = 4 << 10,
    PLACE_RECORDS_MAX = 64,
    SAMPLE_SIZE_MAX = 16 << 10, /* a larger value is truncated */
    SAMPLE_BYTES_PER_BYTE = 16, /* for each byte of the dictionary */
    HELD_OUT_EVERY = 5,         /* such samples judge the result */
    AHEAD_BYTES = 16 << 20, /* stored bytes that mvcc_train_ahead() samples */
    PROBE_BYTES = 64 << 10,
    INTERVAL_STEP = 4,
    INTERVAL_BYTES_RESTART = 16 << 20, /* if the store has a dictionary */
    INTERVAL_BYTES_MAX = 256 << 20,
};

size_t mvcc_train_bytes_min = 64 << 10;

struct sample_set {
    struct buf bytes;
    size_t *sizes;
    size_t count, capacity;
};

struct samples {
    struct sample_set training, held_out;
    /* What the current place may still add. It is negative after a large
     * sample, which then is paid for by the next places. */
    int64_t credit;
};

/* ---- sampling ---- */

static struct samples mvcc_train_no_samples(void)
{
    return (struct samples){.training.bytes = BUF_INIT(SIZE_MAX),
                            .held_out.bytes = BUF_INIT(SIZE_MAX)};
}

static void mvcc_train_add(struct samples *s, struct slice value)
{
    if (!mvcc_may_compress(value)) {
        return;
    }
    bool is_held_out =
        (s->training.count + s->held_out.count + 1) % HELD_OUT_EVERY == 0;
    struct sample_set *set = is_held_out ? &s->held_out : &s->training;
    size_t size = MIN(value.size, SAMPLE_SIZE_MAX);
    ARRAY_RESERVE(set->sizes, set->capacity, set->count + 1, 256);
    set->sizes[set->count++] = size;
    buf_append(&set->bytes, value.data, size);
    s->credit -= (int64_t)size;
}

static void mvcc_train_next_place(struct samples *s)
{
    s->credit = MIN(s->credit, 0) + PLACE_BYTES;
}

static void mvcc_train_sample_delta(struct samples *s,
                                    const struct mvcc_delta *d)
{
    for (size_t place = 0; place < PLACES; place++) {
        size_t at = d->rec_count * place / PLACES;
        size_t end =
            MIN(d->rec_count * (place + 1) / PLACES, at + PLACE_RECORDS_MAX);
        for (mvcc_train_next_place(s); at < end && s->credit > 0; at++) {
            struct mvcc_kv kv;
            if (mvcc_record_decode(bytes_slice(mvcc_delta_rec(d, at)->record),
                                   &kv) == 0) {
                mvcc_train_add(s, kv.value);
            }
        }
    }
}

/* Continues at the cursor if that is beyond `main` already, so that no record
 * is sampled twice, and the few that a compaction has left are all sampled. */
static int mvcc_train_sample_place(struct samples *s, struct mvcc_records *r,
                                   int64_t main, const struct mvcc_tables *t,
                                   struct buf *expanded)
{
    int err = r->rev.main < main
                  ? mvcc_records_seek(r, (struct mvcc_rev){main, 0})
                  : 0;
    mvcc_train_next_place(s);
    for (int i = 0; err == 0 && i < PLACE_RECORDS_MAX && s->credit > 0; i++) {
        struct mvcc_stored stored;
        struct mvcc_kv kv;
        err = mvcc_records_read(r, &stored);
        err = err ? err
                  : mvcc_expand(mdb_cursor_txn(r->cursor), t, &stored, expanded,
                                &kv);
        if (err == 0) {
            mvcc_train_add(s, kv.value);
            err = mvcc_records_next(r);
        }
    }
    return err;
}

/* Samples the records from `from` up to the revision `last`. Damage ends the
 * sampling; it is reported, and must not make a flush fail. */
static void mvcc_train_sample_store(struct samples *s, MDB_txn *txn,
                                    const struct mvcc_tables *t,
                                    struct mvcc_rev from, int64_t last,
                                    int places)
{
    struct mvcc_records r;
    struct buf expanded = BUF_INIT(SIZE_MAX);
    int err = mvcc_records_open(txn, t->rev, &r);
    err = err ? err : mvcc_records_last(&r);
    last = MIN(last, r.rev.main);
    err = err ? err : mvcc_records_seek(&r, from);
    int64_t first = r.rev.main;
    for (int place = 0;
         err == 0 && 0 <= first && r.rev.main <= last && place < places;
         place++) {
        err = mvcc_train_sample_place(
            s, &r, first + (last - first) / places * place, t, &expanded);
    }
    mvcc_records_close(&r);
    buf_release(&expanded);
}

/* The revision up to which the records from `from` on share a dictionary. */
static int64_t mvcc_train_end_of_run(MDB_txn *txn, const struct mvcc_tables *t,
                                     struct mvcc_rev from)
{
    struct mvcc_records r;
    struct mvcc_stored s;
    uint32_t shared = 0;
    int64_t last = from.main;
    int err = mvcc_records_open(txn, t->rev, &r);
    r.reads_ahead = true;
    err = err ? err : mvcc_records_seek(&r, from);
    for (size_t bytes = 0;
         err == 0 && bytes < AHEAD_BYTES && mvcc_records_read(&r, &s) == 0;
         err = mvcc_records_next(&r)) {
        uint32_t id = mvcc_dictionary_of(&s);
        if (id && shared && id != shared) {
            break;
        }
        shared = id ? id : shared;
        last = s.rev.main;
        bytes += s.kv.encoded.size;
    }
    mvcc_records_close(&r);
    return last;
}

/* ---- training ---- */

/* The size of the samples when each is compressed with the dictionary, which
 * may be empty. */
static size_t mvcc_train_measure(const struct sample_set *set,
                                 struct slice dictionary)
{
    ZSTD_CCtx *zstd = mem_check(ZSTD_createCCtx());
    ZSTD_CCtx_setParameter(zstd, ZSTD_c_compressionLevel, MVCC_COMPRESS_LEVEL);
    ZSTD_CCtx_loadDictionary(zstd, dictionary.data, dictionary.size);
    size_t total = 0, most = ZSTD_compressBound(PROBE_BYTES);
    uint8_t *out = mem_alloc(most);
    const uint8_t *sample = set->bytes.data;
    for (size_t i = 0; i < set->count; sample += set->sizes[i++]) {
        size_t size = ZSTD_compress2(zstd, out, most, sample, set->sizes[i]);
        total += ZSTD_isError(size) ? set->sizes[i] : MIN(size, set->sizes[i]);
    }
    free(out);
    ZSTD_freeCCtx(zstd);
    return total;
}

/* Whether the samples shrink when they are compressed together. That predicts
 * whether a dictionary can help, at a thousandth of the cost of training it. */
static bool mvcc_train_is_promising(const struct sample_set *set)
{
    size_t size = MIN(set->bytes.size, PROBE_BYTES);
    struct sample_set joined = {
        .bytes = set->bytes, .sizes = &size, .count = 1};
    return mvcc_compress_gains(size,
                               mvcc_train_measure(&joined, slice_of(NULL, 0)));
}

/* Trains a dictionary into `to`, and returns its size; 0 unless it is clearly
 * better than `rival`. */
static size_t mvcc_train(const struct samples *s, struct slice rival,
                         uint8_t *to)
{
    const struct sample_set *set = &s->training;
    size_t bytes = set->bytes.size + s->held_out.bytes.size;
    if (bytes < mvcc_train_bytes_min || s->held_out.count == 0 ||
        !mvcc_train_is_promising(&s->held_out)) {
        return 0;
    }
    size_t size = ZDICT_trainFromBuffer(
        to, MIN(bytes / SAMPLE_BYTES_PER_BYTE, MVCC_DICTIONARY_SIZE_MAX),
        set->bytes.data, set->sizes, (unsigned)set->count);
    return !ZDICT_isError(size) &&
                   mvcc_compress_gains(
                       mvcc_train_measure(&s->held_out, rival),
                       mvcc_train_measure(&s->held_out, slice_of(to, size)))
               ? size
               : 0;
}

/* Stores a dictionary if it is better than `rival`, and frees the samples. */
static int mvcc_train_and_store(MDB_txn *txn, const struct mvcc_tables *t,
                                struct mvcc_compression *c, struct samples s,
                                struct slice rival, bool *ret_is_better)
{
    uint8_t *dictionary = mem_alloc(MVCC_DICTIONARY_SIZE_MAX);
    size_t size = mvcc_train(&s, rival, dictionary);
    int err = size ? mvcc_dictionary_add(txn, t->state, dictionary, size) : 0;
    if (size) {
        c->rule =
            (struct compress_rule){0}; /* a pause was due to the old one */
    }
    *ret_is_better = size > 0;
    c->untrained_bytes = 0;
    free(dictionary);
    buf_release(&s.training.bytes);
    buf_release(&s.held_out.bytes);
    free(s.training.sizes);
    free(s.held_out.sizes);
    return err;
}

int mvcc_train_if_due(MDB_txn *txn, const struct mvcc_tables *t,
                      struct mvcc_compression *c,
                      const struct mvcc_delta *delta)
{
    struct mvcc_dictionaries all;
    struct slice newest = {0};
    c->untrained_bytes += delta->bytes;
    if (c->is_replacing ||
        c->untrained_bytes < MAX(c->interval_bytes, 2 * mvcc_train_bytes_min) ||
        mvcc_dictionaries_read(txn, t->state, &all) != 0 ||
        all.newest - all.oldest + 1 >= MVCC_DICTIONARIES_MAX) {
        return 0;
    }
    struct buf scratch = BUF_INIT(SIZE_MAX);
    int err = 0;
    if (all.newest) { /* Damage is reported by kvdb_damage(). */
        mvcc_dictionary_get(txn, t->state, all.newest, &scratch, &newest);
    }
    if (c->interval_bytes == 0 && newest.size) {
        c->interval_bytes = INTERVAL_BYTES_RESTART;
    } else {
        bool is_better;
        c->interval_bytes =
            MIN(INTERVAL_STEP * c->untrained_bytes, INTERVAL_BYTES_MAX);
        struct samples s = mvcc_train_no_samples();
        mvcc_train_sample_delta(&s, delta);
        mvcc_train_sample_store(&s, txn, t, (struct mvcc_rev){0, 0}, INT64_MAX,
                                PLACES);
        err = mvcc_train_and_store(txn, t, c, s, newest, &is_better);
    }
    buf_release(&scratch);
    return err;
}

int mvcc_train_anew(MDB_txn *txn, const struct mvcc_tables *t,
                    struct mvcc_compression *c, bool *ret_has_dictionary)
{
    c->interval_bytes = 0;
    struct samples s = mvcc_train_no_samples();
    mvcc_train_sample_store(&s, txn, t, (struct mvcc_rev){0, 0}, INT64_MAX,
                            PLACES);
    int err = mvcc_train_and_store(txn, t, c, s, slice_of(NULL, 0),
                                   ret_has_dictionary);
    return err || *ret_has_dictionary
               ? err
               : mvcc_dictionary_add(txn, t->state, NULL, 0);
}

int mvcc_train_ahead(MDB_txn *txn, const struct mvcc_tables *t,
                     struct mvcc_compression *c, struct mvcc_rev from,
                     uint32_t rival_id, bool *ret_is_better)
{
    struct buf scratch = BUF_INIT(SIZE_MAX);
    struct slice rival;
    int err = mvcc_dictionary_get(txn, t->state, rival_id, &scratch, &rival);
    if (err == 0) {
        struct samples s = mvcc_train_no_samples();
        mvcc_train_sample_store(
            &s, txn, t, from, mvcc_train_end_of_run(txn, t, from), 2 * PLACES);
        err = mvcc_train_and_store(txn, t, c, s, rival, ret_is_better);
    }
    buf_release(&scratch);
    return err;
}
