/*
 * A view and a follower whose next events have been compacted: the server
 * cancels the watch, and a new range returns the changed keys.
 */
#include "server.h"

#include <stdatomic.h>

#include "cofre_recipes.h"
#include "proto/rpc.pb-c.h"

static atomic_int lists_seen;
static atomic_llong watched_from;

struct pair {
    const char *key;
    int64_t revision;
};

/* The list of revision 10, and that of revision 20. */
static const struct pair lists[][3] = {
    {{"k/a", 1}, {"k/b", 2}, {"k/d", 3}},
    {{"k/b", 2}, {"k/c", 15}, {"k/d", 16}},
};

static void on_range(struct grpc_call *c, struct slice message)
{
    int number =
        atomic_fetch_add(&lists_seen, 1) / 2; /* there are two readers */
    Pb__RangeResponse answer;
    Pb__ResponseHeader header;
    Pb__KeyValue kvs[3];
    Pb__KeyValue *pointers[3];
    pb__range_response__init(&answer);
    pb__response_header__init(&header);
    for (int i = 0; i < 3; i++) {
        const struct pair *p = &lists[number][i];
        pb__key_value__init(&kvs[i]);
        kvs[i].key = (ProtobufCBinaryData){3, (uint8_t *)(uintptr_t)p->key};
        kvs[i].mod_revision = p->revision;
        pointers[i] = &kvs[i];
    }
    header.revision = number == 0 ? 10 : 20;
    answer.header = &header;
    answer.kvs = pointers;
    answer.n_kvs = 3;
    grpc_reply(c, &answer.base);
}

static void on_watch(struct grpc_call *c, struct slice message)
{
    Pb__WatchRequest *m =
        grpc_unpack(c, &pb__watch_request__descriptor, message);
    Pb__WatchResponse answer;
    Pb__ResponseHeader header;
    int64_t from = m->create_request->start_revision;
    pb__watch_response__init(&answer);
    pb__response_header__init(&header);
    header.revision = 20;
    answer.header = &header;
    answer.created = true;
    grpc_send(c, &answer.base);
    atomic_store(&watched_from, from);
    if (from == 11) {
        answer.created = false;
        answer.canceled = true;
        answer.compact_revision = 18;
        grpc_send(c, &answer.base);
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

/* `text` has a word for each event: + for a put or - for a deletion, the key,
 * and an apostrophe if the event has the previous value. */
struct story {
    char text[256];
    int lists;
};

static void tell(void *ctx, const struct cofre_news *n)
{
    struct story *s = ctx;
    size_t at = strlen(s->text);
    for (size_t i = 0; i < n->event_count; i++) {
        const struct cofre_event *e = &n->events[i];
        at += (size_t)snprintf(s->text + at, sizeof s->text - at, "%c%.*s%s ",
                               e->is_delete ? '-' : '+', (int)e->kv.key.size,
                               (const char *)e->kv.key.data,
                               e->has_previous ? "'" : "");
    }
    s->lists += n->is_anew;
}

static void test_compacted(void **state)
{
    struct cofre *c = NULL;
    struct story view = {.lists = 0}, followed = {.lists = 0};
    assert_int_equal(
        cofre_open(&(struct cofre_config){.endpoints = endpoint}, &c), 0);
    struct cofre_view *v =
        cofre_view_new(c, COFRE_STR("k/"), tell, NULL, &view);
    struct cofre_follower *f =
        cofre_follower_new(c, COFRE_STR("k/"), tell, NULL, &followed);
    for (int waited_ms = 0; view.lists < 2 || followed.lists < 2 ||
                            atomic_load(&watched_from) != 21;
         waited_ms += 5) {
        assert_true(waited_ms < HANG_MS);
        assert_int_equal(cofre_run_for(c, 5), COFRE_OK);
    }
    assert_string_equal(view.text, "+k/a +k/b +k/d -k/a' +k/c +k/d' ");
    assert_string_equal(followed.text, "+k/a +k/b +k/d +k/b +k/c +k/d ");
    assert_int_equal(cofre_view_revision(v), 20);
    assert_int_equal(cofre_view_count(v), 3);
    cofre_view_free(v);
    cofre_follower_free(f);
    cofre_close(c);
}

/* Freed by its own callback, as a program does that has seen enough. */
static void free_it(void *ctx, const struct cofre_news *n)
{
    struct cofre_view **v = ctx;
    cofre_view_free(*v);
    *v = NULL;
}

static void test_freed_in_callback(void **state)
{
    struct cofre *c = NULL;
    struct cofre_view *v = NULL;
    atomic_store(&lists_seen, 0);
    assert_int_equal(
        cofre_open(&(struct cofre_config){.endpoints = endpoint}, &c), 0);
    v = cofre_view_new(c, COFRE_STR("k/"), free_it, NULL, &v);
    while (v) {
        assert_int_equal(cofre_run_for(c, 5), COFRE_OK);
    }
    cofre_close(c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_compacted),
        cmocka_unit_test(test_freed_in_callback),
    };
    return cmocka_run_group_tests(tests, start, stop);
}
