/*
 * A watch from now on whose stream ends before the server has confirmed it: the
 * next stream must not begin later, although a key has changed meanwhile.
 */
#include "server.h"

#include <stdatomic.h>

#include "cofre.h"
#include "proto/rpc.pb-c.h"

static atomic_llong revision, started_at;
static struct grpc_call *unconfirmed;

static void end_unconfirmed(void)
{
    atomic_fetch_add(&revision, 1);
    grpc_finish(unconfirmed, GRPC_UNAVAILABLE, "etcdserver: no leader");
    unconfirmed = NULL;
}

static void on_range(struct grpc_call *c, struct slice message)
{
    Pb__RangeRequest *m =
        grpc_unpack(c, &pb__range_request__descriptor, message);
    Pb__RangeResponse answer = PB__RANGE_RESPONSE__INIT;
    Pb__ResponseHeader header = PB__RESPONSE_HEADER__INIT;
    assert_true(slice_eq_str(slice_of(m->key.data, m->key.len), "k"));
    header.revision = atomic_load(&revision);
    answer.header = &header;
    grpc_reply(c, &answer.base);
    if (unconfirmed) {
        end_unconfirmed();
    }
}

/* Answers as a server that is compacted at revision 11. */
static void refuse_compacted(struct grpc_call *c, int64_t start)
{
    Pb__WatchResponse answer = PB__WATCH_RESPONSE__INIT;
    answer.created = true;
    grpc_send(c, &answer.base);
    if (start < 11) {
        answer.created = false;
        answer.canceled = true;
        answer.compact_revision = 11;
        grpc_send(c, &answer.base);
    } else {
        atomic_store(&started_at, start);
    }
}

/* The first stream ends without a response, after the revision was read. */
static void on_watch(struct grpc_call *c, struct slice message)
{
    static int number;
    Pb__WatchRequest *m =
        grpc_unpack(c, &pb__watch_request__descriptor, message);
    if (m->create_request->progress_notify) {
        refuse_compacted(c, m->create_request->start_revision);
        return;
    }
    if (number++ % 2 == 1) {
        atomic_store(&started_at, m->create_request->start_revision);
        return;
    }
    unconfirmed = c;
    if (m->create_request->start_revision > 0) {
        end_unconfirmed();
    }
}

static const struct grpc_method methods[] = {
    {.path = "/etcdserverpb.KV/Range", .on_message = on_range},
    {.path = "/etcdserverpb.Watch/Watch",
     .kind = GRPC_BIDI_STREAM,
     .on_message = on_watch},
};

static int start(void **state)
{
    return server_start(methods, sizeof methods / sizeof *methods);
}

static void on_news(void *ctx, const struct cofre_watch_news *n)
{
    assert_false(n->canceled);
}

static void watch_from_now_on(bool has_own_loop, bool progress_notify)
{
    struct cofre *c = NULL;
    atomic_store(&revision, 10);
    atomic_store(&started_at, 0);
    assert_int_equal(
        cofre_open(&(struct cofre_config){.endpoints = endpoint}, &c), 0);
    if (has_own_loop) {
        assert_true(cofre_fd(c) >= 0);
    }
    struct cofre_watcher *w = cofre_watcher_new(c, on_news, NULL);
    struct cofre_watch_options options = {.progress_notify = progress_notify};
    assert_int_equal(cofre_watch_add(w, COFRE_STR("k"), &options), COFRE_OK);
    while (atomic_load(&started_at) == 0) {
        assert_int_equal(cofre_run_for(c, 5), COFRE_OK);
    }
    assert_int_equal(atomic_load(&started_at), 11);
    cofre_watcher_free(w);
    cofre_close(c);
}

static void test_waiting(void **state)
{
    watch_from_now_on(false, false);
}

static void test_own_loop(void **state)
{
    watch_from_now_on(true, false);
}

/* A watch with notifications begins a revision early, unless that is gone. */
static void test_overlap_compacted(void **state)
{
    watch_from_now_on(false, true);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_waiting),
        cmocka_unit_test(test_own_loop),
        cmocka_unit_test(test_overlap_compacted),
    };
    return cmocka_run_group_tests(tests, start, stop);
}
