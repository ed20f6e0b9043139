/* A hub with one stream, whose responses are recorded as text. */
#ifndef TESTS_WATCH_HUB_H
#define TESTS_WATCH_HUB_H

#include "../store.h"
#include "watch/watch.h"

enum { SAID_MAX = 4000 };

static struct {
    struct test_store store;
    struct watch_hub *hub;
    struct watch_stream *stream;
    uint64_t index;
    char said[SAID_MAX][128];
    int count;
    bool full;
    struct bytes *last;
    int distinct; /* number of consecutive responses with different encodings */
} f;

/* "id@revision[ created][ canceled][ fragment] compact reason events" */
static inline bool emit(void *ctx, const struct watch_response *r)
{
    assert_true(f.count < SAID_MAX);
    snprintf(f.said[f.count++], sizeof f.said[0], "%lld@%lld%s%s%s %lld %u%s%s",
             (long long)r->watch_id, (long long)r->revision,
             r->created ? " created" : "", r->canceled ? " canceled" : "",
             r->fragment ? " fragment" : "", (long long)r->compact_revision,
             r->event_count, r->cancel_reason ? " " : "",
             r->cancel_reason ? r->cancel_reason : "");
    f.distinct += r->events && r->events != f.last;
    bytes_ref(r->events);
    bytes_unref(f.last);
    f.last = r->events;
    return !f.full;
}

static inline int begin(void **state)
{
    memset(&f, 0, sizeof f);
    store_new(&f.store);
    struct watch_config config = {
        .mvcc = &f.store.mvcc,
        .response_bytes_max = 400,
        .progress_interval_ms = 1000,
    };
    f.hub = watch_new(&config);
    f.stream = watch_stream_new(f.hub, 0, emit, NULL);
    return 0;
}

static inline int end(void **state)
{
    bytes_unref(f.last);
    watch_stream_free(f.stream);
    watch_free(f.hub);
    store_close(&f.store);
    return 0;
}

static inline void put(const char *key, const char *value)
{
    struct mvcc_stat stat;
    mvcc_begin(f.store.mvcc);
    int err = mvcc_stat(f.store.mvcc, slice_str(key), &stat);
    assert_int_equal(mvcc_put(f.store.mvcc, slice_str(key), slice_str(value), 0,
                              err ? NULL : &stat),
                     0);
    mvcc_end(f.store.mvcc, ++f.index, 1);
    watch_notify(f.hub);
}

static inline void create(struct watch_create c)
{
    watch_create(f.stream, &c);
}

static inline void expect(const char *want)
{
    assert_true(f.count > 0);
    assert_string_equal(f.said[0], want);
    memmove(f.said[0], f.said[1], sizeof f.said[0] * (size_t)(--f.count));
}

static inline bool catch_up(void)
{
    int err;
    bool more = watch_catch_up(f.hub, &err);
    assert_int_equal(err, 0);
    return more;
}

#define S(text)                                   \
    {                                             \
        (const uint8_t *)(text), sizeof(text) - 1 \
    }

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

#endif
