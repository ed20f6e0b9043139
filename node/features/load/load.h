/*
 * The load summary: the clients, prefixes and keys with the heaviest requests
 * of the last five to ten seconds. Pure: measure.c records each request, and
 * summary.c returns the summary to clients.
 *
 * Memory is constant for any number of clients and keys: a table keeps the
 * heaviest names with the Space-Saving algorithm (table.c). The weight of a
 * request is LOAD_WEIGHT, plus as much for each 4 KiB and for each 66
 * microseconds of work.
 *
 * Most requests are small, and recording each would cost more than some of
 * them. So measure.c records every large request, and the first LOAD_SPARED
 * small ones of each window. After those it samples one small request in
 * LOAD_SAMPLE, which then counts LOAD_SAMPLE times. Sums by kind of request are
 * exact.
 */
#ifndef LOAD_LOAD_H
#define LOAD_LOAD_H

#include <stdbool.h>
#include <stdint.h>

#include "features/feature.h"

enum {
    LOAD_SAMPLE = 16,
    LOAD_SPARED = 500,
    /* A request counts as large above either of these. */
    LOAD_LARGE_BYTES = 16 << 10,
    LOAD_LARGE_NS = 250000,
    LOAD_WINDOW_MS = 5000, /* a summary covers two windows */
    LOAD_WEIGHT = 64,      /* weight of one request */
    LOAD_TEXT_MAX = 255,   /* longer names are truncated */
    LOAD_CLIENTS = 128,    /* table sizes: clients, keys, prefixes */
    LOAD_KEYS = 128,
    LOAD_PREFIXES = 512,
    LOAD_LARGEST = 16, /* largest responses kept for each window */
    /* A prefix gets its own row if its weight is at least 1/64 of the total. */
    LOAD_PREFIX_PART = 64,
};

struct load;

struct load_sums {
    uint64_t requests;
    uint64_t events;    /* sent to watchers */
    uint64_t bytes_in;  /* size of request messages */
    uint64_t bytes_out; /* size of response messages */
    uint64_t busy_ns;   /* time that threads worked for the requests */
};

struct load_request {
    struct slice client; /* a user's name or an address */
    struct slice key;    /* no data: the request has no key */
    struct slice end;    /* range_end as in the API; empty: a single key */
    uint32_t kind;       /* below API_RPCS_MAX */
    /* A sample that represents LOAD_SAMPLE requests; `sums` is scaled
     * already. */
    bool is_sample;
    struct load_sums sums;
};

/* A row of the summary. The name is borrowed until the next call of a function
 * that takes a `struct load *`. */
struct load_row {
    struct slice name;
    uint32_t name_size; /* size before truncation */
    struct load_sums sums;
    uint64_t weight;
    uint64_t samples; /* number of samples in `sums` */
    uint64_t missed;  /* upper bound of the weight that was not counted */
};

/* The largest response of this kind to this client for this key. */
struct load_answer {
    struct slice client, key, end;
    uint32_t kind;
    uint64_t bytes;
    uint64_t busy_ns;
    uint64_t count; /* number of large responses */
};

struct load *load_new(uint64_t now_ms, uint64_t seed);
void load_free(struct load *l); /* NULL is fine */
/* Call at least twice a second: begins a new window when the current one is
 * over. */
void load_tick(struct load *l, uint64_t now_ms);

/* Exact counts, for every request and every response. */
void load_count(struct load *l, uint32_t kind, uint64_t bytes_in);
void load_count_answer(struct load *l, uint32_t kind, uint64_t events,
                       uint64_t bytes_out);
/* Decides whether to sample a small request: returns how many requests it
 * represents, 0: do not record it. */
uint32_t load_draw(struct load *l);
void load_note(struct load *l, const struct load_request *r);

/* ---- the summary ---- */
/* The time that the summary covers. */
uint64_t load_span_ms(const struct load *l, uint64_t now_ms);
void load_kind(const struct load *l, uint32_t kind, struct load_sums *ret);

enum load_table_id { LOAD_BY_CLIENT, LOAD_BY_PREFIX, LOAD_BY_KEY, LOAD_TABLES };
enum { LOAD_ROWS_MAX = 2 * LOAD_PREFIXES };
/* Writes at most LOAD_ROWS_MAX rows, unordered, and returns their number.
 * Prefixes are as deep as the load is concentrated, and each request counts for
 * one prefix only. */
uint32_t load_rows(const struct load *l, enum load_table_id id,
                   struct load_row *ret_rows);
/* Error bound of `sums.requests`: two standard errors of the sampling, plus
 * what was possibly not counted. */
uint64_t load_row_error(const struct load_row *row);
/* At most 2 * LOAD_LARGEST, unordered; borrowed like rows. */
uint32_t load_largest(const struct load *l, struct load_answer *ret_answers);

/* ---- slow requests ---- */
enum { LOAD_SLOW = 32, LOAD_SLOW_KEPT_MS = 600000 };
void load_note_slow(struct load *l, const struct api_slow *slow);
/* The most recent ones, unordered; borrowed like rows. */
uint32_t load_slow_ones(struct load *l, uint64_t now_ms,
                        struct api_slow ret_slow[LOAD_SLOW]);

/* ---- leases ---- */
enum { LOAD_OWNERS = 2048 }; /* leases whose owners are remembered */
struct load_owner {
    struct slice client; /* possibly truncated */
    uint64_t leases;
};
/* Records the client that was granted the lease or renews it. */
void load_own(struct load *l, int64_t lease, struct slice client);
/* The number of existing leases of each client; at most LOAD_OWNERS rows,
 * borrowed like `struct load_row`. */
uint32_t load_leases(struct load *l, bool (*exists)(void *ctx, int64_t lease),
                     void *ctx, struct load_owner *ret_owners);

#endif
