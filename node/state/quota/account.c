/* The use of one account: changes, the first count, history, growth, its row.
 */
#include "base/endian.h"
#include "quota.h"

/* ---- history ---- */

/* Frees the first span by joining the two smallest neighbors. A joined span has
 * the later revision, so always joining the oldest would keep it ahead of every
 * compaction. */
static void quota_join_spans(struct quota_span spans[QUOTA_SPANS])
{
    uint32_t at = 0;
    for (uint32_t i = 1; i + 1 < QUOTA_SPANS; i++) {
        if (spans[i].bytes + spans[i + 1].bytes <
            spans[at].bytes + spans[at + 1].bytes) {
            at = i;
        }
    }
    spans[at + 1].bytes += spans[at].bytes;
    memmove(spans + 1, spans, at * sizeof *spans);
}

/* A compaction in the middle of a span leaves all of it counted, so a span is
 * closed when it has an eighth of the limit. */
static void quota_add_history(struct quota_account *a,
                              const struct quota_change *c, int64_t bytes)
{
    struct quota_span *spans = a->spans;
    uint32_t count = a->span_count;
    if (count && spans[count - 1].revision > c->compact_revision &&
        spans[count - 1].bytes < a->limit.bytes / QUOTA_SPANS) {
        spans[count - 1].revision = c->revision;
        spans[count - 1].bytes += bytes;
        return;
    }
    uint32_t gone = 0;
    while (gone < count && spans[gone].revision <= c->compact_revision) {
        gone++;
    }
    if (gone == 0 && count == QUOTA_SPANS) {
        quota_join_spans(spans);
        gone = 1;
    }
    memmove(spans, spans + gone, (count - gone) * sizeof *spans);
    spans[count - gone] = (struct quota_span){c->revision, bytes};
    a->span_count = count - gone + 1;
}

int64_t quota_history_bytes(const struct quota_account *a,
                            int64_t compact_revision)
{
    int64_t bytes = 0;
    for (uint32_t i = 0; i < a->span_count; i++) {
        bytes +=
            a->spans[i].revision > compact_revision ? a->spans[i].bytes : 0;
    }
    return bytes;
}

/* ---- changes ---- */

struct quota_size quota_growth_of(struct slice key, int64_t old_size,
                                  int64_t new_size)
{
    bool was = old_size != QUOTA_NO_VALUE, is = new_size != QUOTA_NO_VALUE;
    return (struct quota_size){(is ? (int64_t)key.size + new_size : 0) -
                                   (was ? (int64_t)key.size + old_size : 0),
                               is - was};
}

void quota_change(struct quota_book *b, struct quota_account *a,
                  const struct quota_change *c)
{
    struct quota_size growth =
        quota_growth_of(c->key, c->old_size, c->new_size);
    int64_t revision_bytes = (int64_t)c->key.size + QUOTA_REVISION_BYTES;
    int64_t key_space = quota_key_space(c->key.size);
    /* A deletion also leaves a tombstone, and the key stays in the index. */
    int64_t history =
        c->old_size == QUOTA_NO_VALUE
            ? 0
            : revision_bytes + c->old_size +
                  (growth.keys < 0 ? revision_bytes + key_space : 0);
    for (; a; a = a->parent) {
        if (a->is_counted || slice_cmp(c->key, buf_slice(&a->uncounted)) < 0) {
            a->used.bytes += growth.bytes;
            a->used.keys += growth.keys;
            a->key_space += growth.keys * key_space;
        }
        if (history && a->limit.bytes != QUOTA_NONE) {
            quota_add_history(a, c, history);
        }
        if (list_empty(&a->in_changed)) {
            list_append(&b->changed, &a->in_changed);
        }
    }
}

static bool quota_exceeds(int64_t used, int64_t more, int64_t limit)
{
    return more > 0 && used + more > limit;
}

/* An overwrite that enlarges no key needs no room, unless a pending write
 * counts on the space of such a key. */
enum quota_verdict quota_check(const struct quota_account *a,
                               const struct quota_claim *c)
{
    if ((c->growth.bytes || a->trade_count) &&
        quota_exceeds(a->used.bytes, a->reserved.bytes + c->net.bytes,
                      a->limit.bytes)) {
        return QUOTA_OVER_BYTES;
    }
    return (c->growth.keys || a->trade_count) &&
                   quota_exceeds(a->used.keys, a->reserved.keys + c->net.keys,
                                 a->limit.keys)
               ? QUOTA_OVER_KEYS
               : QUOTA_FITS;
}

/* ---- the first count ---- */

void quota_count_key(struct quota_account *a, struct slice key,
                     size_t value_size)
{
    a->used.bytes += (int64_t)(key.size + value_size);
    a->used.keys++;
    a->key_space += quota_key_space(key.size);
    a->uncounted.size = 0;
    buf_append_slice(&a->uncounted, key);
    buf_append_byte(&a->uncounted, 0);
}

static void quota_set_counted(struct quota_account *a)
{
    a->is_counted = true;
    buf_release(&a->uncounted);
    list_remove(&a->in_counting);
    list_remove(&a->in_changed);
    for (int i = 0; i < QUOTA_SAMPLES; i++) {
        a->samples[i] = a->used.bytes;
    }
}

void quota_count_end(struct quota_book *b, struct quota_account *a)
{
    quota_set_counted(a);
    list_append(&b->changed, &a->in_changed);
}

/* ---- reports ---- */

double quota_fullness(const struct quota_account *a)
{
    double bytes = (double)a->used.bytes / (double)a->limit.bytes;
    double keys = (double)a->used.keys / (double)a->limit.keys;
    return bytes > keys ? bytes : keys;
}

size_t quota_select_fullest(struct quota_account **list, size_t count,
                            size_t most)
{
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        struct quota_account *a = list[i];
        double fullness = quota_fullness(a);
        size_t at = kept;
        list[i] = list[at];
        for (; at > 0 && quota_fullness(list[at - 1]) < fullness; at--) {
            list[at] = list[at - 1];
        }
        list[at] = a;
        kept += kept < most;
    }
    return kept;
}

void quota_tick(struct quota_book *b, uint64_t now_ms)
{
    if (now_ms < b->next_sample_ms) {
        return;
    }
    b->next_sample_ms = now_ms + QUOTA_SAMPLE_MS;
    for (size_t i = 0; i < b->count; i++) {
        b->accounts[i]->samples[b->oldest_sample] = b->accounts[i]->used.bytes;
    }
    b->oldest_sample = (b->oldest_sample + 1) % QUOTA_SAMPLES;
}

int64_t quota_growth_bytes(const struct quota_book *b,
                           const struct quota_account *a)
{
    return a->is_counted ? a->used.bytes - a->samples[b->oldest_sample] : 0;
}

/* ---- the row ---- */

enum { QUOTA_PAIR_SIZE = 16 };
/* Earlier versions store the space of long keys alone, without this bit. */
#define QUOTA_ALL_KEYS (UINT64_C(1) << 63)

size_t quota_encode(const struct quota_account *a,
                    uint8_t to[QUOTA_ROW_SIZE_MAX])
{
    put_be64(to, (uint64_t)a->used.bytes);
    put_be64(to + 8, (uint64_t)a->used.keys);
    for (uint32_t i = 0; i < a->span_count; i++) {
        uint8_t *pair = to + (i + 1) * QUOTA_PAIR_SIZE;
        put_be64(pair, (uint64_t)a->spans[i].revision);
        put_be64(pair + 8, (uint64_t)a->spans[i].bytes);
    }
    size_t size = (a->span_count + 1) * QUOTA_PAIR_SIZE;
    put_be64(to + size, (uint64_t)a->key_space | QUOTA_ALL_KEYS);
    return size + 8;
}

void quota_decode(struct quota_account *a, struct slice row)
{
    /* Higher numbers cannot be real, and their sums could overflow. */
    const uint64_t most = UINT64_C(1) << 58;
    bool is_valid = row.size >= QUOTA_PAIR_SIZE &&
                    row.size <= QUOTA_ROW_SIZE_MAX && row.size % 8 == 0 &&
                    get_be64(row.data) < most;
    for (size_t at = 8; is_valid && at < row.size; at += QUOTA_PAIR_SIZE) {
        is_valid = get_be64(row.data + at) < most;
    }
    if (!is_valid) {
        return;
    }
    a->span_count = (uint32_t)(row.size / QUOTA_PAIR_SIZE - 1);
    for (uint32_t i = 0; i < a->span_count; i++) {
        const uint8_t *pair = row.data + (i + 1) * QUOTA_PAIR_SIZE;
        a->spans[i] = (struct quota_span){(int64_t)get_be64(pair),
                                          (int64_t)get_be64(pair + 8)};
    }
    uint64_t key_space = get_be64(row.data + row.size - 8) ^ QUOTA_ALL_KEYS;
    if (row.size % QUOTA_PAIR_SIZE && key_space < most) {
        a->used = (struct quota_size){(int64_t)get_be64(row.data),
                                      (int64_t)get_be64(row.data + 8)};
        a->key_space = (int64_t)key_space;
        quota_set_counted(a);
    }
}
