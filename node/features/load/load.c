/* Keeps two windows: the current one and the one before. */
#include "load.h"

#include <math.h>
#include <stdlib.h>

#include "base/mem.h"
#include "internal.h"

/* `text` has client, key and end one after another. */
struct answer {
    uint64_t hash;
    uint32_t kind;
    uint16_t client_size, key_size, end_size;
    uint64_t bytes, busy_ns, count;
    uint8_t text[3 * LOAD_TEXT_MAX];
};

struct window {
    uint64_t began_ms;
    struct load_sums kinds[API_RPCS_MAX];
    struct load_table tables[LOAD_TABLES];
    uint32_t answer_count;
    struct answer answers[LOAD_LARGEST];
};

struct load {
    struct window windows[2];
    struct window *now, *before;
    /* Start of `before`, or of `now` if there is no window before. */
    uint64_t began_ms;
    /* Number of small requests that will still be recorded without sampling. */
    uint32_t unsampled_left;
    uint32_t skip_left; /* small requests to skip until the next sample */
    struct rng rng;
    struct load_owners *owners;
    struct load_slow_list *slow;
};

struct load_slow_list **load_slow_of(struct load *l)
{
    return &l->slow;
}

struct load_owners **load_owners_of(struct load *l)
{
    return &l->owners;
}

static const uint32_t capacities[LOAD_TABLES] = {
    [LOAD_BY_CLIENT] = LOAD_CLIENTS,
    [LOAD_BY_PREFIX] = LOAD_PREFIXES,
    [LOAD_BY_KEY] = LOAD_KEYS,
};

struct load *load_new(uint64_t now_ms, uint64_t seed)
{
    struct load *l = mem_zalloc(sizeof *l);
    for (int i = 0; i < 2 * LOAD_TABLES; i++) {
        load_table_init(&l->windows[i % 2].tables[i / 2], capacities[i / 2]);
    }
    l->now = &l->windows[0];
    l->before = &l->windows[1];
    l->now->began_ms = l->before->began_ms = l->began_ms = now_ms;
    l->rng.state = seed;
    l->unsampled_left = LOAD_SPARED;
    return l;
}

void load_free(struct load *l)
{
    for (int i = 0; l && i < 2 * LOAD_TABLES; i++) {
        load_table_release(&l->windows[i % 2].tables[i / 2]);
    }
    if (l) {
        free(l->owners);
        free(l->slow);
    }
    free(l);
}

void load_tick(struct load *l, uint64_t now_ms)
{
    if (now_ms - l->now->began_ms >= LOAD_WINDOW_MS) {
        struct window *old = l->before;
        l->before = l->now;
        l->now = old;
        l->began_ms = l->before->began_ms;
        old->began_ms = now_ms;
        memset(old->kinds, 0, sizeof old->kinds);
        for (int i = 0; i < LOAD_TABLES; i++) {
            load_table_clear(&old->tables[i]);
        }
        old->answer_count = 0;
        l->unsampled_left = LOAD_SPARED;
    }
}

uint64_t load_span_ms(const struct load *l, uint64_t now_ms)
{
    return now_ms > l->began_ms ? now_ms - l->began_ms : 1;
}

/* ---- requests ---- */

void load_count(struct load *l, uint32_t kind, uint64_t bytes_in)
{
    struct load_sums *s = &l->now->kinds[kind];
    s->requests++;
    s->bytes_in += bytes_in;
}

void load_count_answer(struct load *l, uint32_t kind, uint64_t events,
                       uint64_t bytes_out)
{
    struct load_sums *s = &l->now->kinds[kind];
    s->events += events;
    s->bytes_out += bytes_out;
}

/* The distance between samples is random, so that it cannot coincide with a
 * client's pattern. Its mean is LOAD_SAMPLE, and every request has the same
 * probability. */
uint32_t load_draw(struct load *l)
{
    if (l->unsampled_left) {
        l->unsampled_left--;
        return 1;
    }
    if (l->skip_left) {
        l->skip_left--;
        return 0;
    }
    l->skip_left = (uint32_t)rng_below(&l->rng, 2 * LOAD_SAMPLE - 1);
    return LOAD_SAMPLE;
}

static uint64_t load_weight(const struct load_sums *s)
{
    return (s->requests + s->events) * LOAD_WEIGHT +
           (s->bytes_in + s->bytes_out) / (4096 / LOAD_WEIGHT) +
           s->busy_ns / 1024;
}

static uint16_t load_put_text(struct answer *a, size_t at, struct slice s)
{
    size_t size = s.size < LOAD_TEXT_MAX ? s.size : LOAD_TEXT_MAX;
    if (size) {
        memcpy(a->text + at, s.data, size);
    }
    return (uint16_t)size;
}

/* The entry to update or replace: with the same hash, unused, or the smallest;
 * NULL: all entries are larger. */
static struct answer *answer_place(struct window *w, uint64_t hash,
                                   uint64_t bytes)
{
    struct answer *smallest = &w->answers[0];
    for (uint32_t i = 0; i < w->answer_count; i++) {
        struct answer *a = &w->answers[i];
        if (a->hash == hash) {
            return a;
        }
        smallest = a->bytes < smallest->bytes ? a : smallest;
    }
    if (w->answer_count < LOAD_LARGEST) {
        return &w->answers[w->answer_count];
    }
    return smallest->bytes < bytes ? smallest : NULL;
}

static void note_answer(struct window *w, const struct load_request *r)
{
    uint64_t hash = load_name_hash(r->client) + 3 * load_name_hash(r->key) +
                    5 * load_name_hash(r->end) + r->kind;
    struct answer *a = answer_place(w, hash, r->sums.bytes_out);
    if (a == NULL) {
        return;
    }
    if (a == &w->answers[w->answer_count] || a->hash != hash) {
        w->answer_count += a == &w->answers[w->answer_count];
        a->hash = hash;
        a->kind = r->kind;
        a->bytes = a->busy_ns = a->count = 0;
        a->client_size = load_put_text(a, 0, r->client);
        a->key_size = load_put_text(a, a->client_size, r->key);
        a->end_size =
            load_put_text(a, (size_t)a->client_size + a->key_size, r->end);
    }
    a->count++;
    if (r->sums.bytes_out > a->bytes) {
        a->bytes = r->sums.bytes_out;
        a->busy_ns = r->sums.busy_ns;
    }
}

void load_note(struct load *l, const struct load_request *r)
{
    uint64_t weight = load_weight(&r->sums);
    struct load_table *tables = l->now->tables;
    l->now->kinds[r->kind].busy_ns += r->sums.busy_ns;
    load_table_add(&tables[LOAD_BY_CLIENT], r->client, weight, &r->sums,
                   r->is_sample);
    if (r->sums.requests && !r->is_sample &&
        r->sums.bytes_out >= LOAD_LARGE_BYTES) {
        note_answer(l->now, r);
    }
    if (r->key.data == NULL) {
        return;
    }
    size_t sizes[LOAD_DEPTH_MAX];
    struct slice prefix = load_prefix_of(r->key, r->end);
    for (uint32_t i = load_prefix_sizes(prefix, sizes); i > 0; i--) {
        load_table_add(&tables[LOAD_BY_PREFIX],
                       slice_of(prefix.data, sizes[i - 1]), weight, &r->sums,
                       r->is_sample);
    }
    if (r->end.size == 0) {
        load_table_add(&tables[LOAD_BY_KEY], r->key, weight, &r->sums,
                       r->is_sample);
    }
}

/* ---- the summary ---- */

void load_kind(const struct load *l, uint32_t kind, struct load_sums *ret)
{
    *ret = l->now->kinds[kind];
    load_sums_add(ret, &l->before->kinds[kind]);
}

static struct load_row row_of(const struct load_table *t,
                              const struct load_slot *s)
{
    return (struct load_row){
        .name = slice_of(s->text,
                         s->size < LOAD_TEXT_MAX ? s->size : LOAD_TEXT_MAX),
        .name_size = s->size,
        .sums = s->sums,
        .weight = t->heap[s->place].weight - s->missed,
        .samples = s->samples,
        .missed = s->missed,
    };
}

/* The slot with the same name in another window's table. Compares only the
 * stored part of the name. */
static const struct load_slot *find_same(const struct load_table *t,
                                         const struct load_slot *s)
{
    return load_table_find(t, slice_of(s->text, s->size), s->hash);
}

uint32_t load_rows(const struct load *l, enum load_table_id id,
                   struct load_row *ret_rows)
{
    const struct load_table *now = &l->now->tables[id];
    const struct load_table *before = &l->before->tables[id];
    uint32_t count = 0;
    for (uint32_t i = 0; i < now->count; i++) {
        struct load_row r = row_of(now, &now->slots[i]);
        const struct load_slot *s = find_same(before, &now->slots[i]);
        if (s) {
            struct load_row old = row_of(before, s);
            load_sums_add(&r.sums, &old.sums);
            r.weight += old.weight;
            r.samples += old.samples;
        }
        r.missed += s ? s->missed : load_table_least(before);
        ret_rows[count++] = r;
    }
    for (uint32_t i = 0; i < before->count; i++) {
        if (find_same(now, &before->slots[i]) == NULL) {
            struct load_row r = row_of(before, &before->slots[i]);
            r.missed += load_table_least(now);
            ret_rows[count++] = r;
        }
    }
    return id == LOAD_BY_PREFIX ? load_prefix_split(ret_rows, count) : count;
}

uint64_t load_row_error(const struct load_row *row)
{
    /* Each sample counts for n requests and has a variance of n (n - 1). */
    double variance = (double)row->samples * LOAD_SAMPLE * (LOAD_SAMPLE - 1);
    return (uint64_t)(2 * sqrt(variance)) + row->missed / LOAD_WEIGHT;
}

static struct load_answer load_answer_of(const struct answer *a)
{
    const uint8_t *key = a->text + a->client_size;
    return (struct load_answer){
        .client = slice_of(a->text, a->client_size),
        .key = slice_of(key, a->key_size),
        .end = slice_of(key + a->key_size, a->end_size),
        .kind = a->kind,
        .bytes = a->bytes,
        .busy_ns = a->busy_ns,
        .count = a->count,
    };
}

static const struct answer *find_answer(const struct window *w, uint64_t hash)
{
    for (uint32_t i = 0; i < w->answer_count; i++) {
        if (w->answers[i].hash == hash) {
            return &w->answers[i];
        }
    }
    return NULL;
}

uint32_t load_largest(const struct load *l, struct load_answer *ret_answers)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < l->now->answer_count; i++) {
        const struct answer *a = &l->now->answers[i];
        const struct answer *old = find_answer(l->before, a->hash);
        struct load_answer *r = &ret_answers[count++];
        *r = load_answer_of(old && old->bytes > a->bytes ? old : a);
        r->count = a->count + (old ? old->count : 0);
    }
    for (uint32_t i = 0; i < l->before->answer_count; i++) {
        if (find_answer(l->now, l->before->answers[i].hash) == NULL) {
            ret_answers[count++] = load_answer_of(&l->before->answers[i]);
        }
    }
    return count;
}
