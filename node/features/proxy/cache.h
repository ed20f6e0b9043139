/*
 * Responses to ranges, kept for serializable requests. Pure. A response is
 * found by the client's credentials and the whole request. The least used
 * responses are removed when there are too many or they are too large together.
 *
 * A write through this proxy removes the responses of the current revision that
 * it overlaps, before it is sent and when it completes; a response that was in
 * flight at the time is not kept. Writes that bypass this proxy and expired
 * leases are not noticed: serializable allows that.
 */
#ifndef PROXY_CACHE_H
#define PROXY_CACHE_H

#include "base/bytes.h"
#include "base/list.h"
#include "proto/proto.h"

enum {
    CACHE_COUNT_MAX = 2048,
    CACHE_BYTES_MAX = 64 << 20,
    CACHE_ANSWER_BYTES_MAX = 1 << 20, /* a larger one is not kept */
};

struct cache;

struct cache_stats {
    uint64_t hits;
    uint64_t misses;
    uint32_t count;
    size_t bytes;
};

struct cache *cache_new(void);
void cache_free(struct cache *c); /* no fill may be open */

/* NULL: none is kept. Valid until the next call. */
struct bytes *cache_get(struct cache *c, struct slice token,
                        const struct proto_range *range);

/* A response that has been requested from a member; embedded by the caller. The
 * slices of token and range must live until cache_fill_end(). */
struct cache_fill {
    struct list link;
    struct slice token;
    struct proto_range range;
    bool is_stale;
};
void cache_fill_begin(struct cache *c, struct cache_fill *f, struct slice token,
                      const struct proto_range *range);
/* Keeps the response, which a member gave at `revision`, unless a write has
 * overtaken it or the member lags the newest write. `answer` without data:
 * there is none. */
void cache_fill_end(struct cache *c, struct cache_fill *f, struct slice answer,
                    int64_t revision);
/* A write of this revision has completed. Responses of older revisions come
 * from members that lag. */
void cache_written(struct cache *c, int64_t revision);

/* Removes responses for the keys from `key` to `end` (as in a request: empty,
 * "\0"), which were or will be written. */
void cache_invalidate(struct cache *c, struct slice key, struct slice end);
/* Removes responses for revisions below `revision`, which are compacted. */
void cache_compact(struct cache *c, int64_t revision);
/* Removes everything, because permissions may have changed. */
void cache_clear(struct cache *c);
void cache_get_stats(const struct cache *c, struct cache_stats *ret);

#endif
